//! The rules of cluster version 7 for a step for a whole, which the log of `tests/formats/0.1.7` needs. In that version, a refund
//! without an amount returns all that is left of each part, and only an expiry keeps a capture from leaving out a ledger.

use std::collections::BTreeMap;

use super::terms::Posting;
use super::unwritten::Unwritten;
use crate::commands::lookup::account;
use crate::fault::Fault;
use crate::record::notes::{Intent, Role};
use crate::record::step::{Ending, Step};
use crate::reply::Obstacle;
use crate::store::Store;

/// Returns why the refund of `family` must not return these `amounts` of its parts, although nothing is left of its payment.
///
/// A refund pays the payer. The one exception is a kept fee, which returns if the payer is done with the payment.
pub(super) fn obstacle_to_parts<S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    family: &[Posting<'_>],
    amounts: &[u128],
) -> Result<Option<Obstacle>, Fault> {
    let (refund, parts) = (&family[0], &family[1..]);
    let mut moving = parts.iter().zip(amounts).filter(|(_, amount)| **amount > 0);
    let (Step::Refund { of }, Some(_)) = (refund.transfer.step, moving.clone().next()) else {
        return Ok(None);
    };
    let is_of_dispute = matches!(
        refund.terms.label.intent,
        Some(Intent::Chargeback | Intent::Win)
    );
    if is_of_dispute || moving.any(|(part, _)| part.terms.label.role != Some(Role::Fee)) {
        return Ok(Some(Obstacle::NothingForPayer));
    }
    unwritten.lasting_claim(store, of)
}

/// What the captures of a group find in one ledger.
#[derive(Default)]
struct Holds {
    /// Set if the group captures a hold, or an earlier request has done so.
    has_capture: bool,
    /// The place in the group of the first capture whose hold has expired.
    expired: Option<usize>,
}

/// Returns the place of a capture in `group` whose ledger would be left out because its holds have expired. One side of an
/// exchange would otherwise be paid without the other.
pub(super) fn expired_ledger<S: Store>(
    store: &mut S,
    group: &[Posting<'_>],
    time_ns: u64,
) -> Result<Option<usize>, Fault> {
    let captures = group.iter().enumerate().filter_map(|(place, posting)| {
        let Step::Capture { of, .. } = posting.transfer.step else {
            return None;
        };
        Some((place, of))
    });
    if captures.clone().nth(1).is_none() {
        return Ok(None);
    }
    let mut ledgers = BTreeMap::<_, Holds>::new();
    for (place, of) in captures {
        let hold = store.referred(of)?;
        // A refused transfer can lack its account. The rules of holds refuse its capture.
        if hold.accounts[0] == 0 {
            continue;
        }
        let ledger = account(store, hold.accounts[0])?.ledger;
        let holds = ledgers.entry(ledger).or_default();
        match hold.ending(time_ns) {
            None | Some(Ending::Captured) => holds.has_capture = true,
            Some(Ending::Expired) => holds.expired = holds.expired.or(Some(place)),
            Some(Ending::Voided) => {}
        }
    }
    let left_out = ledgers.values().filter(|holds| !holds.has_capture);
    Ok(left_out.filter_map(|holds| holds.expired).min())
}
