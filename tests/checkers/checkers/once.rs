//! Checks that a repeated write gets its original result from every node.
//!
//! [`super::log_oracle`] checks that the repetition has no effect.

use std::collections::BTreeMap;

use crate::history::books::{CREATED, Fate, Item, What, Write};
use crate::history::{Answer, Call, Operation};
use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// A repeated write keeps its result.
pub(crate) const CHECKER: Checker = Checker {
    name: "once",
    says: "a write that is sent again under its name is answered as it was the first time",
    check,
};

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let operations = evidence.history.operations.iter();
    let first: BTreeMap<&str, &Operation> = operations
        .filter(|operation| operation.answer().is_some())
        .filter_map(|operation| Some((operation.id.as_deref()?, operation)))
        .collect();
    let again = evidence.history.again.iter();
    let answered: Vec<&Operation> = again
        .filter(|operation| operation.answer().is_some())
        .collect();
    let facts = answered.iter().filter_map(|again| {
        let first = first.get(again.id.as_deref()?)?;
        let is_alike = first.call == again.call && is_alike(first, again);
        let what = || {
            let (was, is) = (first.answer(), again.answer());
            format!(
                "{}, sent again, was answered {is:?} at node {} instead of {was:?}",
                first.told(),
                again.node.unwrap_or_default()
            )
        };
        (!is_alike).then(|| Fact::new(what()).about([*first, *again]))
    });
    Verdict::of(answered.len(), facts.collect())
}

/// Whether the second answer is the first one, or describes the same state.
fn is_alike(first: &Operation, again: &Operation) -> bool {
    let (Some(was), Some(is)) = (first.answer(), again.answer()) else {
        return true;
    };
    match (&first.call, was, is) {
        (Call::Book(Write { under: None, what }), Answer::Fates(was), Answer::Fates(is)) => {
            match what {
                What::Transfers(items) => are_transfers_alike(items, was, is),
                // The sums may have changed since.
                What::Ledger(_) | What::Account(_) | What::Credit { .. } => {
                    is_result_alike(&was[0], &is[0])
                }
            }
        }
        // The log oracle judges the sums of a later state.
        (_, Answer::Fates(was), Answer::Fates(is))
            if was.iter().chain(is).any(|fate| fate.shown_at.is_some()) =>
        {
            (&was[0].result, was[0].made_at) == (&is[0].result, is[0].made_at)
        }
        // Most refusals leave the id free. The log oracle knows which ones do not.
        (Call::Deal(_), Answer::Receipt(Err(_)), _) => true,
        _ => was == is,
    }
}

/// Compares the results of transfers chain by chain. A failed chain is evaluated again and may fail
/// at another member, but none of its transfers may be posted.
fn are_transfers_alike(items: &[Item], mut was: &[Fate], mut is: &[Fate]) -> bool {
    items.split_inclusive(|item| !item.linked).all(|chain| {
        let (first, again);
        (first, was) = was.split_at(chain.len());
        (again, is) = is.split_at(chain.len());
        let is_in = |result: &str| first.iter().chain(again).any(|fate| fate.result == result);
        let mut parts = first.iter().zip(again);
        match is_in("chain_failed") {
            true => !is_in(CREATED),
            false => parts.all(|(was, is)| is_result_alike(was, is) && was.sums == is.sums),
        }
    })
}

/// Returns true if both attempts succeeded or were refused for the same reason. A hold with too
/// little left may also have ended meanwhile.
fn is_result_alike(was: &Fate, is: &Fate) -> bool {
    let has_ended = was.result == "exceeds_remaining" && is.result == "hold_ended";
    was.result == is.result || was.is_done() && is.is_done() || has_ended
}
