//! In cluster version 7, a refund can return a kept fee alone, unless a claim of its payment lasts. The log of `tests/formats/0.1.7`
//! has such refusals.

use super::{claims_key, state_with};
use crate::fault::Fault;
use crate::position::Position;
use crate::record::kinds::Dispute;
use crate::reply::Obstacle;
use crate::store::Store;

/// Maximum number of claims of one payment that a refund examines. It bounds the work of an entry.
const CLAIMS_MAX: usize = 64;

/// Returns the first listed claim of `payment` that lasts. `left` gives the remainder of a transfer.
pub(in crate::commands) fn lasting_claim<S: Store>(
    store: &mut S,
    payment: Position,
    left: impl Fn(&mut S, Position) -> Result<u128, Fault>,
) -> Result<Option<Obstacle>, Fault> {
    let from = claims_key(payment);
    let to = [&from[..], &[u8::MAX; 13]].concat();
    let rows = store.rows(&from, &to, CLAIMS_MAX.saturating_add(1))?;
    if rows.len() > CLAIMS_MAX {
        return Ok(Some(Obstacle::ManyClaims));
    }
    for (key, _) in rows {
        let at = Position::from_key_bytes(&key[from.len()..]);
        let at = at.ok_or_else(|| Fault::damage("the key of a claim has no position"))?;
        let left = left(store, at)?;
        if left == 0 {
            continue;
        }
        if store.stub(at)?.step.of() != Some(payment) {
            return Ok(Some(Obstacle::Repayment(Some(at))));
        }
        if state_with(store, at, left)? == Some(Dispute::Open) {
            return Ok(Some(Obstacle::OpenDispute));
        }
    }
    Ok(None)
}
