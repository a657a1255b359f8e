//! Keeps a step for a whole from succeeding with only a part of it.

use std::collections::BTreeMap;

use super::shares::Refundable;
use super::terms::{Posting, Tie};
use crate::commands::lookup::account;
use crate::fault::Fault;
use crate::record::step::{Ending, Step};
use crate::reply::{Obstacle, Refusal};
use crate::store::Store;

/// The refusal of a group.
pub(super) struct RefusedPosting {
    /// The place in the group of the posting that causes it.
    pub place: usize,
    pub why: Refusal,
}

/// Returns the refusal of a `group` that captures several holds.
///
/// Each of their ledgers needs an open hold, or one side of an exchange would be paid without the other. A fixed fee or split is
/// meant once, but the group has a copy of it for each hold.
pub(super) fn capture_refusal<S: Store>(
    store: &mut S,
    group: &[Posting<'_>],
    time_ns: u64,
) -> Result<Option<RefusedPosting>, Fault> {
    let captures = group.iter().enumerate().filter_map(|(place, posting)| {
        let Step::Capture { of, .. } = posting.transfer.step else {
            return None;
        };
        Some((place, of))
    });
    if captures.clone().nth(1).is_none() {
        return Ok(None);
    }
    // For each ledger, its first hold if all of them have ended.
    let mut ledgers = BTreeMap::<_, Option<(usize, Ending)>>::new();
    let mut open = Vec::new();
    for (place, of) in captures {
        let hold = store.referred(of)?;
        // A refused transfer can lack its account. The rules of holds refuse its capture.
        if hold.accounts[0] == 0 {
            continue;
        }
        let ledger = account(store, hold.accounts[0])?.ledger;
        if let Some(how) = hold.ending(time_ns) {
            ledgers.entry(ledger).or_insert(Some((place, how)));
        } else {
            ledgers.insert(ledger, None);
            open.push(place);
        }
    }
    let left_out = ledgers.into_values().flatten();
    if let Some((place, how)) = left_out.min_by_key(|(place, _)| *place)
        && !open.is_empty()
    {
        let why = Refusal::LedgerLeftOut { how };
        return Ok(Some(RefusedPosting { place, why }));
    }
    let is_fixed_part =
        |posting: &Posting<'_>| posting.terms.tie == Tie::Part && posting.transfer.amount > 0;
    Ok(match open[..] {
        [place, _, ..] if group.iter().any(is_fixed_part) => Some(RefusedPosting {
            place,
            why: Refusal::FixedPartRepeated,
        }),
        _ => None,
    })
}

/// Returns why `payment` has no refund, although one of its `parts` could still be returned.
pub(super) fn obstacle_to_refund(payment: Refundable, parts: &[Refundable]) -> Option<Obstacle> {
    let has_only_parts = payment.left == 0 && parts.iter().any(|part| part.left > 0);
    has_only_parts.then_some(Obstacle::NothingForPayer)
}
