//! Finds the postings that the field `of` stands for, and makes a step for each. One posting of a request thus becomes a *group*: see
//! [`quorate_machine::postings`].

use std::borrow::Cow;

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::Step;
use quorate_machine::id::{POSTINGS_MAX, posting, split_name};
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::notes::{Intent, Label, Role};
use quorate_machine::postings::Tie;
use quorate_storage::state::SimpleHold;

use super::parts::Part;
use super::resolved::{Earlier, Requested, Resolved, terms};
use super::sent::LaterStep;
use crate::access::{Caller, Scope};
use crate::core::{ApiError, ClientRequest, Code, Result};
use crate::input::amount::SentAmount;
use crate::ledger::fixed_data::Recorded;
use crate::ledger::transfer_row::{check_both_accounts, lacks_both_accounts};

/// Follows the number of a posting in a reference that includes its parts.
const WITH_PARTS: &str = ".all";
/// Maximum number of references that an error suggests.
const ADVISED_MAX: usize = 3;

/// A step with an `of` in a request.
#[derive(Clone, Copy)]
pub struct Selector<'s> {
    pub requested: Requested<'s>,
    pub of: &'s str,
    pub step: LaterStep,
}

/// Returns the scope without which no such `step` is permitted.
fn least_scope(step: LaterStep) -> Scope {
    match step {
        LaterStep::Refund | LaterStep::Void => Scope::Refund,
        LaterStep::Adjust { .. } | LaterStep::Capture { .. } => Scope::Ledger,
    }
}

impl<'s> Selector<'s> {
    /// Returns true if this is a step of a hold whose `of` can name a [`SimpleHold`].
    pub fn may_name_simple_hold(&self) -> bool {
        let parts = &self.requested.sent.options().parts;
        self.step != LaterStep::Refund && parts.len() < POSTINGS_MAX && !self.of.contains('/')
    }

    /// Does the work of [`Selector::select`] if `of` names this `hold`.
    pub fn step_for_hold(self, call: &ClientRequest, hold: SimpleHold) -> Result<Resolved<'s>> {
        let [debit, credit] = &hold.accounts;
        check_both_accounts(call, least_scope(self.step), self.of, [debit, credit])?;
        let earlier = Earlier {
            reference: self.of.into(),
            // No refusal names the duration.
            step: Step::Hold { lasts_ns: 0 },
            amount: hold.amount,
            ..Earlier::default()
        };
        let step = self.step.of(hold.position);
        Ok(Resolved {
            code: self.requested.sent.code.unwrap_or(hold.code),
            earlier: Some(Box::new(earlier)),
            ..self.requested.between(hold.accounts.map(Cow::from), step)
        })
    }

    /// Appends a step to `out` for each posting that `of` stands for. `found` has the transfer or all postings of the transaction in
    /// `of`. `wrong` creates the error for a field.
    pub fn select(
        self,
        call: &ClientRequest,
        found: &[Recorded],
        wrong: impl Fn(&str, String) -> ApiError,
        out: &mut Vec<Resolved<'s>>,
    ) -> Result<()> {
        let Selector {
            requested,
            of,
            step,
        } = self;
        let options = requested.sent.options();
        let label = &options.label;
        let (id, name) = split_name(of);
        let is_selection = found.len() > 1 || name.is_some();
        let mut targets = targets_named(found, name);
        let scope = least_scope(step);
        // This check comes before the filters below, which would show what kind a foreign posting is. A wrong guess of a name
        // and a right one get the same response, or it would show who has been paid.
        let is_foreign = |row: &Recorded| check_scope(call, scope, row).is_err();
        let mut meant = targets.iter().take(name.map_or(usize::MAX, |_| 1));
        if found.iter().any(is_foreign) && meant.all(|target| is_foreign(target.row)) {
            return Err(lacks_both_accounts(call, scope, of));
        }
        if targets.is_empty() {
            let is_payee = |row: &&Recorded| Some(&*row.credit_account) == name;
            let to_payee = (1..).zip(found).filter(|(_, row)| is_payee(row));
            let references = to_payee.take(ADVISED_MAX);
            let references = references.map(|(number, _)| reference_to(id, found, number));
            let references = Vec::from_iter(references).join(" or ");
            if !references.is_empty() {
                let detail =
                    format!("{of} names an account, and not a posting: write {references}");
                return Err(wrong("of", detail));
            }
            let detail = format!(
                "Transfer {of}, which \"of\" names, does not exist: an earlier request must have posted it"
            );
            return Err(ApiError::new(Code::TransferNotFound, detail));
        }
        if label.intent == Some(Intent::Win) {
            keep_chargebacks(&mut targets);
        }
        // The response names what the step leaves out of a whole transaction, so that its success cannot mislead.
        let passed_over = if name.is_none() {
            others_than(&targets, found, &call.caller)
        } else {
            Vec::new()
        };
        if options.keeps_fee {
            targets.retain(|target| target.row.note.label.role != Some(Role::Fee));
        }
        targets
            .iter()
            .try_for_each(|target| check_scope(call, scope, target.row))?;
        let payments = || targets.iter().filter(|target| !target.is_part);
        let count = payments().count();
        if count == 0 {
            return Err(wrong("keep_fee", format!("{of} is only a fee")));
        }
        let rows = targets.iter().map(|target| target.row);
        if options.keeps_fee && count > 1 && may_have_unmarked_fee(rows, &found[0]) {
            let detail = format!(
                "{of} does not mark its fees: refund only the payment, such as {}",
                reference_to(id, found, targets[0].number)
            );
            return Err(wrong("keep_fee", detail));
        }
        // An amount, a name or a bank's fee is meant once, so it cannot be copied to the steps for several payments.
        let takes_all = requested.sent.amount.is_zero()
            && !matches!(
                step,
                LaterStep::Adjust { .. } | LaterStep::Capture { keep: true, .. }
            );
        if count > 1
            && (name.is_some() || label.name.is_some() || options.bank_fee.is_some() || !takes_all)
        {
            let shown = payments()
                .take(ADVISED_MAX)
                .map(|target| reference_to(id, found, target.number));
            let shown = Vec::from_iter(shown).join(" or ");
            return Err(wrong(
                "of",
                format!("{of} stands for {count} postings: name one of them, such as {shown}"),
            ));
        }
        if targets.len() + count * options.parts.len() > POSTINGS_MAX {
            return Err(too_many_postings(of));
        }
        let is_refund = |target: &&Selected<'_>| matches!(target.row.step, Step::Refund { .. });
        let reversible = payments()
            .find(is_refund)
            .filter(|_| label.is_reversal && count > 1);
        let reversible = reversible.map(|refund| reference_to(id, found, refund.number));

        let (first, mut of_group) = (out.len(), Some((passed_over, reversible)));
        for (place, target) in targets.iter().enumerate() {
            let row = target.row;
            let reference = match &row.note.label.name {
                _ if !is_selection => Cow::from(of),
                Some(name) => format!("{id}/{name}").into(),
                None => posting(id, target.number).into(),
            };
            let first_part = targets
                .get(place + 1)
                .filter(|next| next.is_part && !target.is_part);
            let (passed_over, reversible) = of_group.take().unwrap_or_default();
            let earlier = Earlier {
                reference,
                step: row.step,
                amount: row.amount,
                is_refused: row.is_refused,
                is_reversal: row.note.label.is_reversal,
                is_chargeback: row.is_chargeback,
                is_lone_part: row.note.label.role.is_some() && !target.is_part,
                first_part: first_part.map(|part| reference_to(id, found, part.number)),
                posting: is_selection.then(|| as_skipped(row)),
                passed_over,
                reversible,
                ..Earlier::default()
            };
            out.push(self.step_for(target, place, earlier));
        }
        let bank_fee = options.bank_fee.as_ref();
        out.extend(bank_fee.map(|fee| bank_fee_for(&out[first], fee)));
        Ok(())
    }

    /// Returns the step for `target`, which has this `place` in the group.
    fn step_for(self, target: &Selected<'_>, place: usize, earlier: Earlier<'s>) -> Resolved<'s> {
        let (sent, row) = (self.requested.sent, target.row);
        let (own, recorded) = (&sent.options().label, &row.note.label);
        // The name and the intent of the request are meant for the payment. Its fee and its splits keep their own names.
        let for_payment = (!target.is_part).then_some(own);
        let label = Label {
            name: for_payment
                .and_then(|own| own.name.clone())
                .or_else(|| recorded.name.clone()),
            role: recorded.role,
            is_forced: own.is_forced,
            is_reversal: own.is_reversal,
            intent: for_payment.and_then(|own| own.intent),
            ..Label::default()
        };
        let is_refund = self.step == LaterStep::Refund;
        let tie = match place {
            _ if target.is_part && is_refund => Tie::Part,
            0 => Tie::First,
            _ => Tie::Sibling,
        };
        let mut accounts =
            [&row.debit_account, &row.credit_account].map(|id| Cow::from(id.clone()));
        if is_refund {
            accounts.reverse();
        }
        let loses_code = mutants::on(Mutant::CodeLost) && recorded.role.is_some();
        let mut step = Resolved {
            code: sent.code.unwrap_or(if loses_code { 0 } else { row.code }),
            terms: terms(label, tie),
            earlier: Some(Box::new(earlier)),
            ..self.requested.between(accounts, self.step.of(row.position))
        };
        // Only the state machine knows what is left of a part, and so which fraction of it returns.
        if target.is_part {
            (step.amount, step.parts) = (&SentAmount::ZERO, &[]);
        }
        step
    }
}

/// Returns the posting with which the payee pays the `fee` for the `chargeback`. It is no part, so that a win does not return it.
fn bank_fee_for<'s>(chargeback: &Resolved<'s>, fee: &'s Part<'s>) -> Resolved<'s> {
    let label = Label {
        name: fee.name.clone(),
        role: Some(fee.role),
        is_forced: true,
        ..Label::default()
    };
    Resolved {
        requested: chargeback.requested,
        debit: chargeback.debit.clone(),
        credit: Cow::from(&*fee.account),
        step: Step::Transfer,
        code: fee.code,
        amount: &fee.amount,
        parts: &[],
        terms: terms(label, Tie::First),
        earlier: None,
    }
}

/// Returns whether a payee passes money on in `postings`, although their transaction has no terms. Such a posting can be a fee that a
/// refund would not recognize. `first` is the first posting of the transaction.
fn may_have_unmarked_fee<'a>(
    postings: impl Iterator<Item = &'a Recorded> + Clone,
    first: &Recorded,
) -> bool {
    let mut pairs = postings.clone().zip(postings.skip(1));
    first.note.request.is_none()
        && pairs.any(|(payment, next)| next.debit_account == payment.credit_account)
}

fn check_scope(call: &ClientRequest, scope: Scope, row: &Recorded) -> Result<()> {
    check_both_accounts(
        call,
        scope,
        &row.id,
        [&row.debit_account, &row.credit_account],
    )
}

fn as_skipped(row: &Recorded) -> SkippedPosting {
    SkippedPosting::new(row.id.clone(), row.note.label.name.clone())
}

/// A posting that a step is taken for.
struct Selected<'f> {
    row: &'f Recorded,
    /// Its number in its transaction.
    number: usize,
    /// Set if it is a part of an earlier target.
    is_part: bool,
}

/// Keeps only the chargebacks in `targets` and their parts. If there is none, the state machine refuses the win with the reason.
fn keep_chargebacks(targets: &mut Vec<Selected<'_>>) {
    if targets.iter().any(|target| target.row.is_chargeback) {
        let mut is_kept = false;
        targets.retain(|target| {
            is_kept = target.row.is_chargeback || (is_kept && target.is_part);
            is_kept
        });
    }
}

/// Returns the postings in `found` that are not among `targets`, as far as `caller` may see them.
fn others_than(
    targets: &[Selected<'_>],
    found: &[Recorded],
    caller: &Caller,
) -> Vec<SkippedPosting> {
    let is_other = |number: &usize| {
        targets
            .binary_search_by_key(number, |target| target.number)
            .is_err()
    };
    let is_seen = |row: &Recorded| caller.sees_transfer([&row.debit_account, &row.credit_account]);
    let others = (1..)
        .zip(found)
        .filter(|(number, row)| is_other(number) && is_seen(row));
    others.map(|(_, row)| as_skipped(row)).collect()
}

/// Returns the postings in `found` with this `name` and their parts, or all without a name. The name can also be a number
/// [`WITH_PARTS`]. Voids and adjustments are left out, because they have nothing for a step. If there is nothing else, the state machine refuses the
/// step with the reason.
fn targets_named<'f>(found: &'f [Recorded], name: Option<&str>) -> Vec<Selected<'f>> {
    let wanted_number = name.and_then(|name| name.strip_suffix(WITH_PARTS)?.parse().ok());
    let (mut targets, mut payment) = (Vec::new(), None);
    for (number, row) in (1..).zip(found) {
        let note = &row.note;
        let is_part = payment.is_some() && note.part_of == payment;
        let is_meant = note.label.name.as_deref() == name || Some(number) == wanted_number;
        if is_part || name.is_none() || is_meant {
            payment = if is_part { payment } else { Some(number) };
            targets.push(Selected {
                row,
                number,
                is_part,
            });
        }
    }
    let has_nothing =
        |target: &Selected<'_>| matches!(target.row.step, Step::Void { .. } | Step::Adjust { .. });
    if !targets.iter().all(has_nothing) {
        targets.retain(|target| !has_nothing(target));
    }
    targets
}

/// Returns a value for `of` that stands for the posting with this `number` and its parts, and for no other posting in `found`.
fn reference_to(id: &str, found: &[Recorded], number: usize) -> String {
    let name = &found[number - 1].note.label.name;
    let mut namesakes = found.iter().filter(|row| row.note.label.name == *name);
    if let Some(name) = name
        && namesakes.nth(1).is_none()
    {
        return format!("{id}/{name}");
    }
    let has_parts = found.iter().any(|row| row.note.part_of == Some(number));
    posting(id, number) + if has_parts { WITH_PARTS } else { "" }
}

pub fn too_many_postings(id: &str) -> ApiError {
    let detail = format!("with its fees and splits, {id} has more than {POSTINGS_MAX} postings");
    ApiError::new(Code::InvalidValue, detail)
}
