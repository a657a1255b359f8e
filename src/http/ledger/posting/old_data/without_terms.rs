//! The form that fees and steps for whole transactions have up to cluster version 4: plain linked
//! transfers, with the fee calculated by the leader, and with the steps in reverse order so that each
//! account has the money that it gives back.

use std::collections::BTreeSet;

use quorate_machine::id::named_transfer;
use quorate_machine::notes::{Label, Role};
use quorate_machine::postings::{Tie, divide};
use quorate_machine::{Fault, Position, Refusal, since};
use quorate_storage::state::ReadFault;

use crate::core::{Cost, Problem, Result};
use crate::ledger::fixed_data::{FixedData, Recordings};
use crate::ledger::posting::prepared::Prepared;
use crate::ledger::posting::prepared::renumber;

/// Gives this form to the transactions in `postings` whose ids are recorded in it.
pub async fn restore(fixed: FixedData<'_>, postings: &mut Vec<Prepared<'_>>) -> Result<()> {
    let chains = || postings.split_inclusive(|posting| !posting.linked);
    let is_batch = chains().nth(1).is_some();
    let possible = chains().filter(|chain| is_possible(chain, is_batch));
    let mut ids = BTreeSet::from_iter(possible.map(|chain| chain[0].id.to_string()));
    if !ids.is_empty() {
        ids = fixed
            .read(Cost::of_objects(ids.len()), move |recordings| {
                recorded_without_terms(recordings, &ids)
            })
            .await?;
    }
    if ids.is_empty() {
        return Ok(());
    }
    let mut converted = Vec::with_capacity(postings.len());
    for chain in Vec::from_iter(chains()) {
        if ids.contains(&*chain[0].id) && is_possible(chain, is_batch) {
            converted.extend(convert(fixed, chain).await?);
        } else {
            converted.extend_from_slice(chain);
        }
    }
    *postings = converted;
    Ok(())
}

/// Returns whether `chain` has terms that plain transfers can express.
fn is_possible(chain: &[Prepared<'_>], is_batch: bool) -> bool {
    if !chain.iter().any(|it| it.resolved.terms.is_some()) || chain.iter().any(needs_terms) {
        return false;
    }
    if chain
        .iter()
        .any(|posting| posting.resolved.tie() == Tie::Sibling)
    {
        return chain[1..]
            .iter()
            .all(|posting| posting.resolved.tie() == Tie::Sibling);
    }
    // The leader could not know what other steps of the same request would leave of a hold.
    !chain.windows(2).any(|two| {
        let is_shared = two[0]
            .resolved
            .earlier
            .as_ref()
            .is_some_and(|hold| is_batch || hold.is_shared);
        two[1].resolved.tie() == Tie::Part && two[0].amount == 0 && is_shared
    })
}

/// Returns whether the request for `posting` has no form without terms. Of all labels, only that of a new fee has one.
fn needs_terms(posting: &Prepared<'_>) -> bool {
    let (resolved, plain) = (&posting.resolved, Label::default());
    let options = resolved.requested.sent.options();
    options.keeps_fee
        || options.label != plain
        || options.parts.iter().any(|part| part.role == Role::Split)
        || (resolved.earlier.is_some() && resolved.label().is_some_and(|label| *label != plain))
}

fn recorded_without_terms(
    recordings: &Recordings<'_>,
    ids: &BTreeSet<String>,
) -> Result<BTreeSet<String>, ReadFault> {
    let mut recorded = BTreeSet::new();
    for id in ids {
        if recordings
            .transfer(id)?
            .is_some_and(|first| first.note.request.is_none())
        {
            recorded.insert(id.clone());
        }
    }
    Ok(recorded)
}

async fn convert<'a>(fixed: FixedData<'_>, chain: &[Prepared<'a>]) -> Result<Vec<Prepared<'a>>> {
    let mut plain: Vec<Prepared<'a>> = Vec::with_capacity(chain.len());
    for posting in chain {
        let mut next = posting.clone();
        next.resolved.terms = None;
        let number = plain.len();
        if let (Tie::Part, Some(terms), Some(payment)) = (
            posting.resolved.tie(),
            &posting.resolved.terms,
            plain.last_mut(),
        ) {
            if let (0, Some(at), Some(hold)) = (
                payment.amount,
                payment.resolved.step.of(),
                payment.resolved.reference(),
            ) {
                let (id, hold) = (
                    chain[number - 1].id.to_string(),
                    named_transfer(hold).to_owned(),
                );
                payment.amount = amount_to_capture(fixed, id, hold, at).await?;
            }
            let fee = divide(
                payment.amount,
                [(posting.amount, terms.share)].into_iter(),
                since::POSTING_TERMS - 1,
            );
            next.amount = fee.ok_or_else(|| Problem::from(Refusal::PartsExceedPayment))?[0];
            if next.amount == 0 {
                continue;
            }
        }
        plain.push(next);
    }
    if chain
        .iter()
        .any(|posting| posting.resolved.tie() == Tie::Sibling)
    {
        plain.reverse();
    }
    renumber(
        &mut plain,
        chain[0].id.clone(),
        chain[chain.len() - 1].linked,
    );
    Ok(plain)
}

/// Returns the amount for the capture `id` of all that is left of `hold`, whose position is `at`.
/// The command names this amount, so the fee always fits the payment.
async fn amount_to_capture(
    fixed: FixedData<'_>,
    id: String,
    hold: String,
    at: Position,
) -> Result<u128> {
    let read = fixed.read(Cost::Short, move |recordings| {
        // A repeated request must give the same command as the first one.
        if let Some(first) = recordings.transfer(&id)?
            && first.step.of() == Some(at)
        {
            return Ok(first.amount);
        }
        let hold = recordings.transfer(&hold)?;
        let hold = hold.ok_or_else(|| Fault::new("the hold of a capture is missing"))?;
        // The id belongs to another request, so the state machine refuses any amount.
        Ok(hold.amount)
    });
    read.await
}
