//! One posting of a request can become several: see [`quorate_machine::postings`]. This file expands
//! a step to the postings that it refers to, and keeps the ids of a transaction in order.

use std::borrow::Cow;

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::id::{POSTINGS_MAX, posting, split_name};
use quorate_machine::notes::{Label, Role, Statement};
use quorate_machine::postings::{Posting, PostingTerms, Tie};
use quorate_machine::{Command, Step, TransferResult};

use super::Draft;
use super::old_data::unmarked_fees;
use crate::access::{Caller, Scope};
use crate::core::{ApiError, ClientRequest, Code, Place, Result};
use crate::ledger::facts::Recorded;
use crate::ledger::transfer_row::{check_both_accounts, lacks_both_accounts};

/// Follows the number of a posting in a reference that includes its parts.
const WITH_PARTS: &str = ".all";
/// Maximum number of references that an error suggests.
const ADVISED_MAX: usize = 3;

impl<'a> Draft<'a> {
    /// Appends this step to `out`, once for each posting that `of` stands for. `found` has the
    /// transfer or all postings of the transaction in `of`. `pointer` returns the JSON pointer to the step.
    pub fn expand(
        mut self,
        call: &ClientRequest,
        found: &[Recorded],
        pointer: impl Fn() -> String,
        out: &mut Vec<Draft<'a>>,
    ) -> Result<()> {
        let of = self.of.clone().unwrap_or_default();
        let wrong = |field: &str, detail: String| {
            ApiError::invalid(Place::Pointer(format!("{}/{field}", pointer())), detail)
        };
        let (id, name) = split_name(&of);
        let is_selection = found.len() > 1 || name.is_some();
        let mut targets = select(found, name);
        let scope = self.least_scope();
        // This check comes before the filters below, which would show what kind a foreign posting is. A wrong guess of a name
        // and a right one get the same answer, or it would show who has been paid.
        let is_foreign = |row: &Recorded| check_scope(call, scope, row).is_err();
        let mut meant = targets.iter().take(name.map_or(usize::MAX, |_| 1));
        if found.iter().any(is_foreign) && meant.all(|target| is_foreign(target.row)) {
            return Err(lacks_both_accounts(call, scope, &of));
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
        if self.statement() == Some(Statement::Win) {
            keep_chargebacks(&mut targets);
        }
        let passed_over = if name.is_none() {
            others_than(&targets, found, &call.caller)
        } else {
            Vec::new()
        };
        if self.keeps_fee {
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
        if self.keeps_fee && count > 1 && unmarked_fees::may_be_among(rows, &found[0]) {
            let detail = format!(
                "{of} does not mark its fees: refund only the payment, such as {}",
                reference_to(id, found, targets[0].number)
            );
            return Err(wrong("keep_fee", detail));
        }
        if count > 1
            && (name.is_some()
                || self.name().is_some()
                || self.bank_fee.is_some()
                || !self.takes_all())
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
        if targets.len() + count * self.part_count() > POSTINGS_MAX {
            return Err(too_many_postings(&of));
        }
        let is_refund = |target: &&Target<'_>| matches!(target.row.step, Step::Refund { .. });
        let reversible = payments()
            .find(is_refund)
            .filter(|_| self.is_reversal() && count > 1);
        let reversible = reversible.map(|refund| reference_to(id, found, refund.number));
        // Only the first posting of a transaction needs the metadata so far.
        let (first, metadata) = (out.len(), std::mem::take(&mut self.metadata));
        let (is_linked, bank_fee) = (
            std::mem::replace(&mut self.linked, true),
            self.bank_fee.take(),
        );
        for (place, mut step) in std::iter::repeat_n(self, targets.len()).enumerate() {
            step.is_added = out.len() > first;
            step.aim_at(&targets[place], is_selection.then_some(id));
            if let (Some(referred), Some(next)) = (&mut step.referred, targets.get(place + 1))
                && next.is_part
                && !targets[place].is_part
            {
                referred.first_part = Some(reference_to(id, found, next.number));
            }
            out.push(step);
        }
        if let Some(referred) = &mut out[first].referred {
            (referred.passed_over, referred.reversible) = (passed_over, reversible);
        }
        let bank_fee = bank_fee.map(|fee| out[first].bank_fee(*fee));
        out.extend(bank_fee);
        out[first].metadata = metadata;
        out.last_mut().expect("there was a target").linked = is_linked;
        Ok(())
    }

    /// Makes this the step for `target`. `transaction` is the id of the transaction from which `of` has selected it.
    fn aim_at(&mut self, target: &Target<'_>, transaction: Option<&str>) {
        let earlier = &target.row.note.label;
        if let Some(id) = transaction {
            let by_name = earlier.name.as_ref().map(|name| format!("{id}/{name}"));
            self.of = Some(by_name.unwrap_or_else(|| posting(id, target.number)).into());
        }
        let (own_name, statement) = if target.is_part {
            (self.amount, self.unresolved) = (0, None);
            (None, None)
        } else {
            (self.name().map(str::to_owned), self.statement())
        };
        let label = Label {
            name: own_name.or_else(|| earlier.name.clone()),
            role: earlier.role,
            is_forced: self.is_forced(),
            is_reversal: self.is_reversal(),
            statement,
            ..Label::default()
        };
        self.needs_terms |= label != Label::default();
        let tie = if target.is_part && matches!(self.step, Step::Refund { .. }) {
            Tie::Part
        } else if self.is_added {
            Tie::Sibling
        } else {
            Tie::First
        };
        self.set_terms(PostingTerms {
            label,
            tie,
            ..PostingTerms::default()
        });
        self.refer_to(target.row);
        if let Some(referred) = &mut self.referred {
            referred.posting = transaction.map(|_| as_skipped(target.row));
            referred.is_lone_part = earlier.role.is_some() && !target.is_part;
        }
    }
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
struct Target<'f> {
    row: &'f Recorded,
    /// Its number in its transaction.
    number: usize,
    /// Set if it is a part of an earlier target.
    is_part: bool,
}

/// Keeps only the chargebacks in `targets` and their parts. If there is none, the state machine refuses the win with the reason.
fn keep_chargebacks(targets: &mut Vec<Target<'_>>) {
    if targets.iter().any(|target| target.row.is_chargeback) {
        let mut is_kept = false;
        targets.retain(|target| {
            is_kept = target.row.is_chargeback || (is_kept && target.is_part);
            is_kept
        });
    }
}

/// Returns the postings in `found` that are not among `targets`, as far as `caller` may see them.
fn others_than(targets: &[Target<'_>], found: &[Recorded], caller: &Caller) -> Vec<SkippedPosting> {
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
/// [`WITH_PARTS`]. Voids are left out, because they have nothing for a step. If there is nothing else, the state machine refuses the
/// step with the reason.
fn select<'f>(found: &'f [Recorded], name: Option<&str>) -> Vec<Target<'f>> {
    let wanted_number = name.and_then(|name| name.strip_suffix(WITH_PARTS)?.parse().ok());
    let (mut targets, mut payment) = (Vec::new(), None);
    for (number, row) in (1..).zip(found) {
        let note = &row.note;
        let is_part = payment.is_some() && note.part_of == payment;
        let is_meant = note.label.name.as_deref() == name || Some(number) == wanted_number;
        if is_part || name.is_none() || is_meant {
            payment = if is_part { payment } else { Some(number) };
            targets.push(Target {
                row,
                number,
                is_part,
            });
        }
    }
    let is_void = |target: &Target<'_>| matches!(target.row.step, Step::Void { .. });
    if !targets.iter().all(is_void) {
        targets.retain(|target| !is_void(target));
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

fn too_many_postings(id: &str) -> ApiError {
    let detail = format!("with its fees and splits, {id} has more than {POSTINGS_MAX} postings");
    ApiError::new(Code::InvalidValue, detail)
}

/// Makes `chain` the postings of the transaction `id`.
pub fn link<'a>(chain: &mut [Draft<'a>], id: Cow<'a, str>, metadata: Cow<'a, str>) {
    let count = chain.len();
    for (number, draft) in (1..).zip(&mut *chain) {
        if number > 1 {
            draft.id = posting(&id, number).into();
        }
        draft.linked = number < count;
    }
    if let Some(first) = chain.first_mut() {
        (first.id, first.metadata) = (id, metadata);
    }
}

/// Gives new ids to the postings of each transaction to which the node has added some.
pub fn renumber(drafts: &mut [Draft<'_>]) -> Result<()> {
    let chains = drafts.split_inclusive_mut(|draft| !draft.linked);
    for chain in chains.filter(|chain| chain.iter().any(|draft| draft.is_added)) {
        if chain.len() > POSTINGS_MAX {
            return Err(too_many_postings(&chain[0].id));
        }
        for place in 1..chain.len() {
            chain[place].id = posting(&chain[0].id, place + 1).into();
        }
    }
    Ok(())
}

/// Returns the command that posts `drafts`.
pub fn command<'d>(drafts: &'d [Draft<'_>]) -> Command<'d> {
    if !drafts.iter().any(Draft::has_terms) {
        return Command::Transfers(drafts.iter().map(Draft::command).collect());
    }
    let postings = drafts.iter().map(|draft| Posting {
        transfer: draft.command(),
        terms: draft.terms.as_deref().cloned().unwrap_or_default(),
    });
    Command::Postings(postings.collect())
}

/// Removes the postings that the state machine has skipped from the transactions in `drafts`, and
/// gives the others their final ids. Returns the `results` of those.
pub fn drop_skipped(
    drafts: &mut Vec<Draft<'_>>,
    results: &[TransferResult],
) -> Vec<TransferResult> {
    let is_skipped = |result: &TransferResult| *result == TransferResult::Skipped;
    if results.iter().any(is_skipped) {
        let (all, mut results) = (std::mem::take(drafts), results.iter());
        for chain in all.split_inclusive(|draft| !draft.linked) {
            let (start, mut groups_begun) = (drafts.len(), 0);
            for (draft, result) in chain.iter().zip(&mut results) {
                groups_begun += u16::from(!draft.is_added);
                if !is_skipped(result) {
                    let begun = std::mem::take(&mut groups_begun);
                    drafts.push(Draft {
                        is_added: begun == 0,
                        skipped_before: begun.saturating_sub(1),
                        ..draft.clone()
                    });
                }
            }
            link(
                &mut drafts[start..],
                chain[0].id.clone(),
                chain[0].metadata.clone(),
            );
        }
    }
    results
        .iter()
        .copied()
        .filter(|result| !is_skipped(result))
        .collect()
}

/// Returns the place in the request of the posting at `place` in `chain`.
pub fn place_in_request(chain: &[Draft<'_>], place: usize) -> usize {
    let requested =
        |draft: &Draft<'_>| usize::from(!draft.is_added) + usize::from(draft.skipped_before);
    chain[..=place].iter().map(requested).sum::<usize>() - 1
}
