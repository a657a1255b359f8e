//! Explains in words why the ledger refused a transfer. A request that is repeated with its idempotency key must get the same text, so the
//! texts describe the moment of the refusal and not the present state. The exception is the credit limit, which has
//! no history.

use quorate_machine::notes::{Source, Statement};
use quorate_machine::postings::Tie;
use quorate_machine::reply::{Obstacle, fields};
use quorate_machine::{
    Balance, Ending, Exceeded, Permanence, Rejection, Step, TransferResult, decimal,
};
use quorate_storage::state::{AccountWithCredit, Reading};

use super::referred::Referred;
use super::{Draft, Unit};
use crate::app::Shared;
use crate::core::{Cost, Result, describe_refusal};

/// Maximum number of later transfers that one request reads of each side, to find the amounts of its refused refunds.
const LATER_MAX: usize = 1000;

fn paid_again(of: &str, repayment: &str) -> String {
    format!(
        "Nothing is left of {of}, but the payer has paid again with {repayment}: refund that transfer"
    )
}

/// Finds the units for the descriptions of the refusals in `results` that name amounts, and the amounts that the client left out.
pub async fn find_units(
    app: &Shared,
    drafts: &mut [Draft<'_>],
    results: &[TransferResult],
) -> Result<()> {
    find_repayments(app, drafts, results).await?;
    let names_amounts = |result: &TransferResult| match result {
        TransferResult::Refused(rejection) => {
            rejection.exceeded().is_some()
                || matches!(rejection, Rejection::ExceedsRemaining { .. })
        }
        TransferResult::Created(_) | TransferResult::Exists(_) | TransferResult::Skipped => false,
    };
    let pairs = drafts.iter_mut().zip(results);
    let drafts: Vec<_> = pairs.filter(|(_, result)| names_amounts(result)).collect();
    if drafts.is_empty() {
        return Ok(());
    }
    let wanted: Vec<_> = drafts
        .iter()
        .map(|(draft, result)| {
            (
                draft.refusing_account(result).to_owned(),
                draft.whole_refund(),
            )
        })
        .collect();
    let refunds = wanted.iter().filter(|(_, refund)| refund.is_some()).count();
    let (reader, limit) = (app.state.reader(), LATER_MAX / refunds.max(1));
    let find = move |reading: &Reading<'_>,
                     (account, refund): &(String, Option<(String, u128)>)| {
        // Both accounts of such a transfer are in one ledger.
        let account = reading.account(account)?;
        let unit = account.map(
            |AccountWithCredit {
                 row, credit_limit, ..
             }| Unit {
                asset: row.asset,
                scale: row.scale,
                counts_debits: row.limits.has_debit_as_normal_side(),
                credit_limit,
            },
        );
        let left = match refund {
            Some((id, paid)) if limit > 0 => reading.left_at_refusal(id, *paid, limit)?,
            _ => None,
        };
        Ok((unit, left))
    };
    let cost = Cost::of_objects(wanted.len()).max(Cost::Short);
    let read = reader.ledger(cost, move |reading| {
        wanted.iter().map(|one| find(reading, one)).collect()
    });
    let found: Vec<_> = read.await?;
    for ((draft, _), (unit, left)) in drafts.into_iter().zip(found) {
        draft.unit = unit.map(Box::new);
        if let Some(referred) = &mut draft.referred {
            referred.left = left;
        }
    }
    Ok(())
}

/// Finds the ids of the repayments that the refusals in `results` name.
async fn find_repayments(
    app: &Shared,
    drafts: &mut [Draft<'_>],
    results: &[TransferResult],
) -> Result<()> {
    for (draft, result) in drafts.iter_mut().zip(results) {
        if let TransferResult::Refused(Rejection::OnlyPartsLeft {
            obstacle: Obstacle::Repayment(Some(at)),
        }) = *result
            && let Some(referred) = &mut draft.referred
        {
            let reader = app.state.reader();
            let id = reader
                .ledger(Cost::Short, move |reading| {
                    Ok(reading.transfer_at(at, "")?.id)
                })
                .await?;
            // The id is missing with its period file.
            referred.repaid_by = (!id.is_empty()).then_some(id);
        }
    }
    Ok(())
}

impl Draft<'_> {
    /// Explains why this step does not fit the transfer that it refers to.
    fn wrong_kind(&self, referred: &Referred, of: &str) -> String {
        match (self.statement(), &referred.reversible) {
            _ if referred.is_refused => referred.wrong_kind(of),
            (Some(Statement::Win), _) if referred.is_chargeback => format!("The chargeback {of} was withdrawn"),
            (Some(Statement::Win), _) => format!(
                "{of} is no chargeback, so no dispute about it can be won: name the chargeback, or take an ordinary refund back with a reversal"
            ),
            (Some(Statement::Chargeback), _) if referred.step.moves() => {
                format!("{of} is a refund, a fee or a split: a chargeback must name the payment")
            }
            (_, Some(refund)) => format!(
                "A reversal takes back only refunds, and this transaction has other postings too: name the refund, such as {refund}"
            ),
            _ if self.is_reversal() => {
                "A reversal takes back only refunds: name the chargeback or the refund, and not its payment".to_owned()
            }
            _ => referred.wrong_kind(of),
        }
    }

    /// Explains why this refund must not return only the parts of the payment `of`.
    fn only_parts_left(&self, obstacle: Obstacle, of: &str) -> String {
        let referred = self.referred.as_deref();
        let repaid_by = referred.and_then(|referred| referred.repaid_by.as_ref());
        let part = referred.and_then(|referred| referred.first_part.as_ref());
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

    /// Returns the account whose limit has caused `result`, or else the debit account.
    fn refusing_account(&self, result: &TransferResult) -> &str {
        match result {
            TransferResult::Refused(why) if why.exceeded().is_some_and(|it| !it.is_debit) => {
                &self.credit
            }
            _ => &self.debit,
        }
    }

    /// Returns the id of this transfer and the amount of a payment, if the transfer refunds all that the state has left of it.
    fn whole_refund(&self) -> Option<(String, u128)> {
        let payment = self.referred.as_ref()?;
        let is_whole =
            matches!(self.step, Step::Refund { .. }) && self.amount == 0 && !payment.is_shared;
        is_whole.then(|| (self.id.to_string(), payment.amount))
    }

    /// Returns whether every copy of the request is refused, if this transfer has got `rejection`.
    pub fn is_refused_for_ever(&self, rejection: &Rejection) -> bool {
        // A refund of a whole order is refused for its open hold, but skips that hold once it has ended.
        let is_one_of_several = self
            .referred
            .as_ref()
            .is_some_and(|it| it.posting.is_some());
        let is_optional = self.terms.as_ref().is_some_and(|it| it.label.is_optional);
        match rejection.permanence() {
            Permanence::Passing => false,
            Permanence::OfPosting => !is_one_of_several && !is_optional && self.tie() != Tie::Part,
            Permanence::OfRequest => true,
        }
    }

    /// Returns a human-readable reason why the ledger refused this transfer.
    pub fn refusal(&self, rejection: &Rejection) -> String {
        let Draft {
            debit,
            credit,
            amount,
            unit,
            ..
        } = self;
        let shown = |amount: u128| match unit.as_deref() {
            Some(Unit { asset, scale, .. }) => {
                format!("{} {asset}", decimal::format(amount, *scale))
            }
            None => amount.to_string(),
        };
        let referred = self.referred.as_deref();
        let amount = match (*amount, referred) {
            _ if self.is_sweep() => format!("all that was {}", self.source_text()),
            _ if self.tie() == Tie::Part => "its part of the payment".to_owned(),
            (0, Some(payment)) => match payment.left {
                Some(left) => shown(left),
                None => format!("all that was left of {}", shown(payment.amount)),
            },
            (amount, _) => shown(amount),
        };
        // The refusal has undone these steps, so the earlier transfer does not show them.
        let after = if referred.is_some_and(|referred| referred.is_shared) {
            " after the earlier steps of this request"
        } else {
            ""
        };
        let of = self.of.as_deref().unwrap_or_default();
        if let Some(Exceeded {
            is_debit,
            balance: Balance { debits, credits },
            pending,
        }) = rejection.exceeded()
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
            if !is_debit && self.takes_owed() {
                return format!("Account {credit} owed nothing{held}");
            }
            if is_debit && self.is_sweep() && self.source() != Source::Owed {
                if unit.as_ref().is_some_and(|unit| unit.counts_debits) {
                    return format!(
                        "The amount available takes credits beyond the debits, and account {debit} has debit as its normal side: name an amount"
                    );
                }
                return format!("Account {debit} had nothing available{held}");
            }
            if let Some(limit) = unit.as_ref().and_then(|unit| unit.credit_limit) {
                let (account, limit) = (if is_debit { debit } else { credit }, shown(limit));
                return format!(
                    "Account {account} had {left} available{held}: the transfer of {amount} would have exceeded its credit limit, \
                     which is now {limit}"
                );
            }
            return match is_debit {
                true => format!(
                    "Account {debit} had only {left} available for the transfer of {amount}{held}: its debits must not exceed its \
                     credits"
                ),
                false => format!(
                    "Account {credit} could receive only {left} of the transfer of {amount}{held}: its credits must not exceed its \
                     debits"
                ),
            };
        }
        match rejection {
            Rejection::DebitAccountNotFound => format!("Debit account {debit} does not exist"),
            Rejection::CreditAccountNotFound => format!("Credit account {credit} does not exist"),
            Rejection::AccountsMustDiffer => format!("Debit and credit account are both {debit}"),
            Rejection::LedgerMismatch => {
                format!("Accounts {debit} and {credit} belong to different ledgers")
            }
            Rejection::ExceedsRemaining { remaining: 0 } => match referred {
                Some(Referred {
                    is_reversal: true, ..
                }) => {
                    format!(
                        "{of} is a reversal, which has made its payment refundable again: refund the payment"
                    )
                }
                _ => format!("Nothing is left of {of}{after}"),
            },
            Rejection::OnlyPartsLeft { obstacle } => self.only_parts_left(*obstacle, of),
            Rejection::DisputeEnded { how } => {
                format!("The dispute about {of} is already {}", how.name())
            }
            Rejection::ExceedsRemaining { remaining } => {
                format!(
                    "Only {} are left of {of}{after}, less than {amount}",
                    shown(*remaining)
                )
            }
            Rejection::HoldEnded {
                how: Ending::Expired,
            } => format!("The hold {of} has expired"),
            Rejection::LedgerLeftOut { how } => format!(
                "The hold {of} is {}, so the capture would leave out its ledger. To capture the other holds nevertheless, give each \
                 of them a posting of its own, with its name or its number in \"of\"",
                how.name()
            ),
            Rejection::FixedPartRepeated => format!(
                "Each hold would pay the fixed amount of the fee or the split. Capture each of them in a posting of its own, such as \
                 {of}, and give that amount to one of these"
            ),
            Rejection::AccountClosed { is_debit } => {
                let account = if *is_debit { debit } else { credit };
                format!("Account {account} is closed")
            }
            Rejection::AccountFrozen { is_debit: true } => {
                format!("Account {debit} is frozen for debits")
            }
            Rejection::AccountFrozen { is_debit: false } => {
                format!("Account {credit} is frozen for credits")
            }
            Rejection::HoldEnded { how } => {
                format!("The hold {of} was already {}{after}", how.name())
            }
            Rejection::WrongKind => match referred {
                Some(referred) => self.wrong_kind(referred, of),
                None => describe_refusal(rejection),
            },
            Rejection::ExistsWithDifferentFields {
                fields: fields::LINKED,
            } if self.linked => format!(
                "Transfer {} exists already, but is not linked to the next transfer of this request",
                self.id
            ),
            _ => describe_refusal(rejection),
        }
    }
}
