//! The form that fees and steps for whole transactions have up to cluster version 4: plain linked
//! transfers, with the fee calculated by the leader, and with the steps in reverse order so that each
//! account has the money that it gives back.
//!
//! A node needs this form during an upgrade, and for ever to recognize the repetition of such a request.

use std::collections::BTreeSet;
use std::time::Instant;

use quorate_machine::id::named_transfer;
use quorate_machine::postings::{Tie, divide};
use quorate_machine::{Fault, Position, Rejection, since};
use quorate_raft::ReadLevel;
use quorate_storage::state::View;

use super::Draft;
use super::groups::link;
use crate::app::{Shared, blocking};
use crate::core::{Problem, Result};

/// Maximum number of ids that are looked up on the thread of the request.
const LIGHT_MAX: usize = 8;

/// Gives the transactions in `drafts` this form, as far as they need it and have one.
pub async fn as_version4<'a>(
    app: &Shared,
    drafts: Vec<Draft<'a>>,
    deadline: Instant,
) -> Result<Vec<Draft<'a>>> {
    let chains = || drafts.split_inclusive(|draft| !draft.linked);
    let is_batch = chains().nth(1).is_some();
    let possible = chains().filter(|chain| is_possible(chain, is_batch));
    let mut ids = BTreeSet::from_iter(possible.map(|chain| chain[0].id.to_string()));
    if app.raft.cluster_version() >= since::POSTING_TERMS {
        let view = app.raft.view();
        ids = if ids.len() <= LIGHT_MAX {
            recorded_without_terms(&view, ids)?
        } else {
            blocking(move || recorded_without_terms(&view, ids)).await?
        };
    }
    if ids.is_empty() {
        return Ok(drafts);
    }
    let mut converted = Vec::with_capacity(drafts.len());
    for chain in Vec::from_iter(chains()) {
        if ids.contains(&*chain[0].id) && is_possible(chain, is_batch) {
            converted.extend(convert(app, chain, deadline).await?);
        } else {
            converted.extend_from_slice(chain);
        }
    }
    Ok(converted)
}

/// Returns whether `chain` has terms that plain transfers can express.
fn is_possible(chain: &[Draft<'_>], is_batch: bool) -> bool {
    if !chain.iter().any(Draft::has_terms) || chain.iter().any(|draft| draft.needs_terms) {
        return false;
    }
    if chain.iter().any(|draft| draft.tie() == Tie::Sibling) {
        return chain[1..].iter().all(|draft| draft.tie() == Tie::Sibling);
    }
    // The leader cannot know what other steps of the same request leave of a hold.
    !chain.windows(2).any(|two| {
        let is_shared = two[0]
            .referred
            .as_ref()
            .is_some_and(|hold| is_batch || hold.is_shared);
        two[1].tie() == Tie::Part && two[0].amount == 0 && is_shared
    })
}

fn recorded_without_terms(view: &View, ids: BTreeSet<String>) -> Result<BTreeSet<String>, Fault> {
    let mut recorded = BTreeSet::new();
    for id in ids {
        let notes = view.read(None, |reading| {
            reading.notes(reading.transfer(&id)?.as_slice())
        })?;
        if notes.value.iter().any(|note| note.request.is_none()) {
            recorded.insert(id);
        }
    }
    Ok(recorded)
}

async fn convert<'a>(
    app: &Shared,
    chain: &[Draft<'a>],
    deadline: Instant,
) -> Result<Vec<Draft<'a>>> {
    let mut plain: Vec<Draft<'a>> = Vec::with_capacity(chain.len());
    for draft in chain {
        let mut next = Draft {
            terms: None,
            ..draft.clone()
        };
        let number = plain.len();
        if let (Tie::Part, Some(terms), Some(payment)) =
            (draft.tie(), &draft.terms, plain.last_mut())
        {
            if let (0, Some(at), Some(hold)) =
                (payment.amount, payment.step.of(), payment.of.as_deref())
            {
                // An outdated rest of a hold would get the id refused for good.
                app.raft.read(ReadLevel::Leader, deadline).await?;
                let (view, id, hold) = (
                    app.raft.view(),
                    chain[number - 1].id.to_string(),
                    hold.to_owned(),
                );
                payment.amount = blocking(move || amount_to_capture(&view, &id, &hold, at)).await?;
            }
            let fee = divide(
                payment.amount,
                [(draft.amount, terms.share)].into_iter(),
                since::POSTING_TERMS - 1,
            );
            next.amount = fee.ok_or_else(|| Problem::from(Rejection::PartsExceedPayment))?[0];
            if next.amount == 0 {
                continue;
            }
        }
        plain.push(next);
    }
    if chain.iter().any(|draft| draft.tie() == Tie::Sibling) {
        plain.reverse();
        (0..)
            .zip(&mut plain)
            .for_each(|(place, draft)| draft.is_added = place > 0);
    }
    link(&mut plain, chain[0].id.clone(), chain[0].metadata.clone());
    // The ledger refuses a chain without an end.
    let last = plain.len() - 1;
    plain[last].linked = chain[chain.len() - 1].linked;
    Ok(plain)
}

/// Returns the amount for the capture `id` of all that is left of `hold`, whose position is `at`.
/// The command names this amount, so the fee always fits the payment.
fn amount_to_capture(view: &View, id: &str, hold: &str, at: Position) -> Result<u128, Fault> {
    // The hold is read first. If it shows the effect of this capture, the next read finds the capture.
    let hold = view.transfer(named_transfer(hold))?.value;
    let hold = hold.ok_or_else(|| Fault::new("the hold of a capture is missing"))?;
    // A repeated request must give the same command as the first one.
    if let Some(first) = view.transfer(id)?.value
        && first.step.is_some_and(|step| step.step.of() == Some(at))
    {
        return Ok(first.amount);
    }
    let left = hold.step.and_then(|step| step.left);
    // Without an open hold, the state machine refuses the capture and gives the reason.
    Ok(left
        .filter(|left| left.ended.is_none())
        .map_or(hold.amount, |left| left.amount))
}
