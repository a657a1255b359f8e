//! Explains in words why the ledger refused a transfer. A request that is repeated with its idempotency key must get the same text, so the
//! texts describe the moment of the refusal and not the present state. The exception is the credit limit, which has
//! no history.

use quorate_machine::kinds::Kind;
use quorate_machine::notes::{Intent, Source};
use quorate_machine::postings::Tie;
use quorate_machine::reply::{Obstacle, fields};
use quorate_machine::{
    Adjustment, Balance, Ending, Exceeded, NO_MAXIMUM, Permanence, Position, Refusal, Step,
    decimal, id,
};
use quorate_storage::state::{AccountWithCredit, ReadFault, Reading, TransferRow};

use super::prepared::Prepared;
use super::resolved::{Earlier, Resolved};
use crate::app::Shared;
use crate::core::{Cost, Result, describe_refusal};
use crate::ledger::describe_differences;
use crate::ledger::metadata::{original_metadata, shown};

/// Maximum number of later transfers that one request reads of each side, to find the amounts of its refused refunds.
const LATER_MAX: usize = 1000;

/// The unit of the amounts in a ledger, and the credit limit of the account that refused them.
#[derive(Debug)]
struct Unit {
    asset: String,
    scale: u8,
    /// Set if the balance of the account is debits minus credits.
    counts_debits: bool,
    credit_limit: Option<u128>,
}

/// The part of a reason that neither the posting nor its refusal has.
#[derive(Debug, Default)]
struct Grounds {
    unit: Option<Unit>,
    /// The amount that a refund without an amount would have moved.
    left: Option<u128>,
    /// The id of the transfer with which the payer has paid again.
    repaid_by: Option<String>,
}

/// The reads that give the [`Grounds`] of one refusal.
enum Question {
    None,
    Unit {
        account: String,
        /// The result of [`Prepared::whole_refund`].
        whole_refund: Option<(String, u128)>,
    },
    Repayment(Position),
}

/// Returns the reason for each of these refusals.
pub async fn describe(app: &Shared, refused: &[(&Prepared<'_>, Refusal)]) -> Result<Vec<String>> {
    let questions = Vec::from_iter(
        refused
            .iter()
            .map(|(posting, why)| Question::new(posting, why)),
    );
    let reads = questions
        .iter()
        .filter(|it| !matches!(it, Question::None))
        .count();
    let mut grounds = Vec::new();
    if reads > 0 {
        let is_refund = |it: &&Question| {
            matches!(
                it,
                Question::Unit {
                    whole_refund: Some(_),
                    ..
                }
            )
        };
        let limit = LATER_MAX / questions.iter().filter(is_refund).count().max(1);
        let (reader, cost) = (app.state.reader(), Cost::of_objects(reads).max(Cost::Short));
        let read = reader.ledger(cost, move |reading| {
            questions
                .iter()
                .map(|it| Ok(it.read(reading, limit)?))
                .collect()
        });
        grounds = read.await?;
    }
    grounds.resize_with(refused.len(), Grounds::default);
    let pairs = refused.iter().zip(&grounds);
    Ok(pairs
        .map(|((posting, why), grounds)| posting.reason(why, grounds))
        .collect())
}

impl Question {
    fn new(posting: &Prepared<'_>, refusal: &Refusal) -> Question {
        let Resolved { debit, credit, .. } = &posting.resolved;
        let account = match (refusal, refusal.exceeded()) {
            (
                _,
                Some(Exceeded {
                    is_debit: false, ..
                }),
            ) => credit,
            (_, Some(_)) | (Refusal::ExceedsRemaining { .. } | Refusal::ExceedsHold { .. }, _) => {
                debit
            }
            (
                Refusal::OnlyPartsLeft {
                    obstacle: Obstacle::Repayment(Some(at)),
                },
                _,
            ) => return Question::Repayment(*at),
            _ => return Question::None,
        };
        Question::Unit {
            account: account.to_string(),
            whole_refund: posting.whole_refund(),
        }
    }

    /// Reads at most `limit` later transfers.
    fn read(&self, reading: &Reading<'_>, limit: usize) -> Result<Grounds, ReadFault> {
        let mut grounds = Grounds::default();
        match self {
            Question::None => {}
            Question::Unit {
                account,
                whole_refund,
            } => {
                // Both accounts of such a transfer are in one ledger.
                grounds.unit = reading.account(account)?.map(
                    |AccountWithCredit {
                         row, credit_limit, ..
                     }| Unit {
                        asset: row.asset,
                        scale: row.scale,
                        counts_debits: row.limits.has_debit_as_normal_side(),
                        credit_limit,
                    },
                );
                if let (Some((id, paid)), 1..) = (whole_refund, limit) {
                    grounds.left = reading.left_at_refusal(id, *paid, limit)?;
                }
            }
            Question::Repayment(at) => {
                let id = reading.transfer_at(*at, "")?.id;
                // The id is missing with its period file.
                grounds.repaid_by = (!id.is_empty()).then_some(id);
            }
        }
        Ok(grounds)
    }
}

impl Prepared<'_> {
    /// Explains why this step does not fit the transfer that it refers to.
    fn wrong_kind(&self, earlier: &Earlier<'_>, of: &str) -> String {
        match (self.resolved.intent(), &earlier.reversible) {
            _ if earlier.is_refused => misfit(earlier, of),
            (Some(Intent::Win), _) if earlier.is_chargeback => format!("The chargeback {of} was withdrawn"),
            (Some(Intent::Win), _) => format!(
                "{of} is no chargeback, so no dispute about it can be won: name the chargeback, or take an ordinary refund back with a reversal"
            ),
            (Some(Intent::Chargeback), _) if earlier.step.moves() => {
                format!("{of} is a refund, a fee or a split: a chargeback must name the payment")
            }
            (_, Some(refund)) => format!(
                "A reversal takes back only refunds, and this transaction has other postings too: name the refund, such as {refund}"
            ),
            _ if self.resolved.is_reversal() => {
                "A reversal takes back only refunds: name the chargeback or the refund, and not its payment".to_owned()
            }
            _ => misfit(earlier, of),
        }
    }

    /// Explains why this refund must not return only the parts of the payment `of`.
    fn only_parts_left(&self, obstacle: Obstacle, of: &str, repaid_by: Option<&str>) -> String {
        let earlier = self.resolved.earlier.as_deref();
        let part = earlier.and_then(|earlier| earlier.first_part.as_ref());
        let example = part.map_or_else(String::new, |part| format!(", such as {part}"));
        let advice = format!("To return only a fee or a split, name it{example}");
        match (obstacle, repaid_by) {
            (Obstacle::Repayment(_), Some(id)) => paid_again(of, id),
            (Obstacle::Repayment(_), None) => paid_again(of, "a refund of its refund"),
            (Obstacle::OpenDispute, _) => {
                format!(
                    "Nothing is left of {of} while its dispute is open, so the payer would get nothing. {advice}"
                )
            }
            _ => format!("Nothing is left of {of}, so the payer would get nothing. {advice}"),
        }
    }

    /// Returns the id of this transfer and the amount of a payment, if the transfer refunds all that the state has left of it.
    fn whole_refund(&self) -> Option<(String, u128)> {
        let payment = self.resolved.earlier.as_ref()?;
        let is_whole = matches!(self.resolved.step, Step::Refund { .. })
            && self.amount == 0
            && !payment.is_shared;
        is_whole.then(|| (self.id.to_string(), payment.amount))
    }

    /// Returns whether every copy of the request is refused, if this transfer has got `refusal`.
    pub fn is_refused_for_ever(&self, refusal: &Refusal) -> bool {
        // A refund of a whole order is refused for its open hold, but skips that hold once it has ended.
        let is_one_of_several = self
            .resolved
            .earlier
            .as_ref()
            .is_some_and(|it| it.posting.is_some());
        let is_optional = self.resolved.label().is_some_and(|label| label.is_optional);
        // An earlier step of the request may have ended the hold, which it need not do once that hold has been raised.
        let follows_own_step = self
            .resolved
            .earlier
            .as_ref()
            .is_some_and(|it| it.is_shared);
        match refusal.permanence() {
            _ if follows_own_step
                && matches!(
                    refusal,
                    Refusal::HoldEnded { .. } | Refusal::LedgerLeftOut { .. }
                ) =>
            {
                false
            }
            Permanence::Passing => false,
            Permanence::OfPosting => {
                !is_one_of_several && !is_optional && self.resolved.tie() != Tie::Part
            }
            Permanence::OfRequest => true,
        }
    }

    /// Returns a human-readable reason why the ledger refused this transfer.
    fn reason(&self, refusal: &Refusal, grounds: &Grounds) -> String {
        let (
            Resolved {
                debit,
                credit,
                step,
                ..
            },
            Grounds { unit, .. },
        ) = (&self.resolved, grounds);
        let source = self.resolved.source();
        let shown = |amount: u128| match unit {
            Some(Unit { asset, scale, .. }) => {
                format!("{} {asset}", decimal::format(amount, *scale))
            }
            None => amount.to_string(),
        };
        let earlier = self.resolved.earlier.as_deref();
        let amount = match (self.amount, earlier) {
            _ if step.is_sweep() => format!("all that was {}", source_text(source)),
            _ if self.resolved.tie() == Tie::Part => "its part of the payment".to_owned(),
            (0, Some(payment)) => match grounds.left {
                Some(left) => shown(left),
                None => format!("all that was left of {}", shown(payment.amount)),
            },
            (amount, _) => shown(amount),
        };
        // The refusal has undone these steps, so the earlier transfer does not show them.
        let after = if earlier.is_some_and(|earlier| earlier.is_shared) {
            " after the earlier steps of this request"
        } else {
            ""
        };
        let of = self.resolved.reference().unwrap_or_default();
        if let Some(Exceeded {
            is_debit,
            balance: Balance { debits, credits },
            pending,
        }) = refusal.exceeded()
        {
            let (has, used) = if is_debit {
                (credits, debits)
            } else {
                (debits, credits)
            };
            let used = used.saturating_add(pending);
            let sign = if has < used { "-" } else { "" };
            let left = format!("{sign}{}", shown(has.abs_diff(used)));
            let held = match (pending, is_debit) {
                (0, _) => String::new(),
                (_, true) => format!(", because {} are held", shown(pending)),
                (_, false) => format!(", because {} are held for it", shown(pending)),
            };
            let request = match step {
                Step::Adjust {
                    how: Adjustment::To,
                    ..
                } => format!("the raise of {of} to {amount}"),
                Step::Adjust { .. } => format!("the raise of {of} by {amount}"),
                Step::Capture { .. } => format!("the part of {amount} beyond the hold {of}"),
                _ => format!("the transfer of {amount}"),
            };
            if !is_debit && source.is_bound_by_debt() {
                return format!("Account {credit} owed nothing{held}");
            }
            if is_debit && step.is_sweep() && source != Source::Owed {
                if unit.as_ref().is_some_and(|unit| unit.counts_debits) {
                    return format!(
                        "The amount {} takes credits beyond the debits, and account {debit} has debit as its normal side: name an amount",
                        if source.uses_credit() {
                            "spendable"
                        } else {
                            "available"
                        }
                    );
                }
                if source.uses_credit() {
                    return format!(
                        "Account {debit} could spend nothing, even with its credit limit{held}"
                    );
                }
                return format!("Account {debit} had nothing available{held}");
            }
            if let Some(limit) = unit.as_ref().and_then(|unit| unit.credit_limit) {
                let (account, limit) = (if is_debit { debit } else { credit }, shown(limit));
                return format!(
                    "Account {account} had {left} available{held}: {request} would have exceeded its credit limit, \
                     which is now {limit}"
                );
            }
            return match is_debit {
                true => format!(
                    "Account {debit} had only {left} available for {request}{held}: its debits must not exceed its \
                     credits"
                ),
                false => format!(
                    "Account {credit} could receive only {left} of {request}{held}: its credits must not exceed its \
                     debits"
                ),
            };
        }
        match refusal {
            Refusal::DebitAccountNotFound => format!("Debit account {debit} does not exist"),
            Refusal::CreditAccountNotFound => format!("Credit account {credit} does not exist"),
            Refusal::AccountsMustDiffer => format!("Debit and credit account are both {debit}"),
            Refusal::LedgerMismatch => {
                format!("Accounts {debit} and {credit} belong to different ledgers")
            }
            Refusal::ExceedsRemaining { remaining: 0 } => match earlier {
                Some(Earlier {
                    is_reversal: true, ..
                }) => {
                    format!(
                        "{of} is a reversal, which has made its payment refundable again: refund the payment"
                    )
                }
                _ => format!("Nothing is left of {of}{after}"),
            },
            Refusal::OnlyPartsLeft { obstacle } => {
                self.only_parts_left(*obstacle, of, grounds.repaid_by.as_deref())
            }
            Refusal::DisputeEnded { how } => {
                format!("The dispute about {of} is already {}", how.name())
            }
            Refusal::ExceedsRemaining { remaining } | Refusal::ExceedsHold { remaining } => {
                format!(
                    "Only {} are left of {of}{after}, less than {amount}",
                    shown(*remaining)
                )
            }
            Refusal::HoldEnded {
                how: Ending::Expired,
            } => format!("The hold {of} has expired"),
            Refusal::LedgerLeftOut { how } => format!(
                "The hold {of} is {}, so the capture would leave out its ledger. To capture the other holds nevertheless, give each \
                 of them a posting of its own, with its name or its number in \"of\"",
                how.name()
            ),
            Refusal::FixedPartRepeated => format!(
                "Each hold would pay the fixed amount of the fee or the split. Capture each of them in a posting of its own, such as \
                 {of}, and give that amount to one of these"
            ),
            Refusal::AccountClosed { is_debit } => {
                let account = if *is_debit { debit } else { credit };
                format!("Account {account} is closed")
            }
            Refusal::AccountFrozen { is_debit: true }
            | Refusal::FrozenForHold { is_debit: true } => {
                format!("Account {debit} is frozen for debits")
            }
            Refusal::AccountFrozen { is_debit: false }
            | Refusal::FrozenForHold { is_debit: false } => {
                format!("Account {credit} is frozen for credits")
            }
            Refusal::HoldEnded { how } => {
                format!("The hold {of} was already {}{after}", how.name())
            }
            Refusal::WrongKind => match earlier {
                Some(earlier) => self.wrong_kind(earlier, of),
                None => describe_refusal(refusal),
            },
            Refusal::ExistsWithDifferentFields {
                fields: fields::LINKED,
            } if self.linked => format!(
                "Transfer {} exists already, but is not linked to the next transfer of this request",
                self.id
            ),
            _ => describe_refusal(refusal),
        }
    }

    /// Describes the differences between this transfer and an existing one. They are in `bits`: see [`fields`].
    pub fn differences(&self, row: &TransferRow, bits: u16) -> String {
        let resolved = &self.resolved;
        if bits == fields::LINKED && (resolved.terms.is_some() || !(row.linked || self.linked)) {
            return format!(
                "Transfer {} already exists with other postings, or without the same force, reversal or name",
                row.id
            );
        }
        let step = row.step.as_ref();
        let metadata = match row.lacks_metadata {
            true => "in an archived file",
            false => &row.metadata,
        };
        let exists = step.map_or_else(
            || describe_step(Step::Transfer, None),
            |step| describe_step(step.step, step.of.as_deref().map(id::named_transfer)),
        );
        // A name and a number can stand for the same posting.
        let same_of = step
            .filter(|step| step.step.of() == resolved.step.of())
            .and_then(|step| step.of.as_deref());
        let sent = describe_step(
            resolved.step.recorded(),
            same_of.or(resolved.reference()).map(id::named_transfer),
        );
        let [stored_amount, sent_amount] = self.compare_amounts(row, bits);
        describe_differences(
            "Transfer",
            &row.id,
            &[
                ("debit_account", &row.debit_account, &resolved.debit),
                ("credit_account", &row.credit_account, &resolved.credit),
                ("amount", &stored_amount, &sent_amount),
                ("code", &row.code, &resolved.code),
                ("linked", &row.linked, &self.linked),
                (
                    "metadata",
                    &original_metadata(metadata, resolved.requested.metadata, bits),
                    &shown(resolved.requested.metadata),
                ),
                ("kind", &exists, &sent),
            ],
        )
    }

    /// Describes the amounts of the existing transfer `row` and of this one, if they differ.
    fn compare_amounts(&self, row: &TransferRow, bits: u16) -> [String; 2] {
        const LEFT: &str = "all that is left";
        if bits & fields::AMOUNT == 0 {
            return Default::default();
        }
        let sent = match (self.resolved.step.is_sweep(), self.amount) {
            _ if matches!(self.resolved.step, Step::Adjust { .. }) => self.amount.to_string(),
            (true, NO_MAXIMUM) => format!("all that is {}", source_text(self.resolved.source())),
            (true, max) => format!(
                "all that is {} up to {max}",
                source_text(self.resolved.source())
            ),
            (false, 0) => LEFT.to_owned(),
            (false, amount) => amount.to_string(),
        };
        let stored = match &row.step {
            Some(step) if step.all && step.step.of().is_some() => LEFT.to_owned(),
            // The description of an adjustment says what its number means.
            _ if row.kind() == Kind::Adjust => row.amount.to_string(),
            // The same number differs only if the first request had the amount `available`.
            _ if row.amount.to_string() == sent => "all that was available".to_owned(),
            _ => row.amount.to_string(),
        };
        [stored, sent]
    }
}

fn paid_again(of: &str, repayment: &str) -> String {
    format!(
        "Nothing is left of {of}, but the payer has paid again with {repayment}: refund that transfer"
    )
}

fn source_text(source: Source) -> &'static str {
    match source {
        Source::Available => "available",
        Source::Owed => "owed",
        Source::AvailableAndOwed => "available and owed",
        Source::Spendable => "spendable",
        Source::SpendableAndOwed => "spendable and owed",
    }
}

/// Describes for an error message what a transfer does. `of` is the earlier transfer.
fn describe_step(step: Step, of: Option<&str>) -> String {
    let kind = Kind::of(&step).name();
    let of = of.map(|of| format!(" of {of}")).unwrap_or_default();
    let manner = match step {
        Step::Adjust {
            how: Adjustment::Raise,
            ..
        } => " up by its amount",
        Step::Adjust {
            how: Adjustment::Lower,
            ..
        } => " down by its amount",
        Step::Adjust {
            how: Adjustment::To,
            ..
        } => " to its amount",
        Step::Capture { excess: true, .. } => " with excess",
        _ => "",
    };
    let more = match step {
        Step::Hold { lasts_ns } | Step::Adjust { lasts_ns, .. } if lasts_ns != 0 => {
            format!(" that expires in {} ms", lasts_ns / 1_000_000)
        }
        Step::Capture { keep: true, .. } => " that keeps the rest".to_owned(),
        _ => String::new(),
    };
    format!("{kind}{of}{manner}{more}")
}

/// Returns the error message for a step that names the wrong kind of transfer, such as a void of a
/// payment. `of` is the id of the named transfer.
fn misfit(earlier: &Earlier<'_>, of: &str) -> String {
    let why = match earlier.step {
        _ if earlier.is_refused => "was refused, so it has neither held nor moved money",
        Step::Hold { .. } | Step::SweepHold { .. } => {
            "is a hold, which moves no money itself: name its capture in a refund, or void the hold while it is open"
        }
        Step::Void { .. } => "is a void, which neither holds nor moves money",
        Step::Adjust { .. } => {
            "is an adjustment, which neither holds nor moves money itself: name its hold"
        }
        Step::Capture { .. } => {
            "is not a hold, but a capture: name its hold, or refund the capture"
        }
        Step::Transfer | Step::Sweep | Step::Refund { .. } => {
            "is not a hold: its money has moved, and only a refund moves it back"
        }
    };
    format!("Transfer {of} {why}")
}
