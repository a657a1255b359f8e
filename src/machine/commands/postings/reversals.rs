//! Reversals. A *reversal* is a refund of a refund that makes the payment refundable again, as a won dispute does.
//!
//! The right to a refund passes from the reversed refund to its payment, and nothing is left of the reversal itself. No
//! sequence of steps can therefore return more than was paid.
//!
//! | key | value |
//! |---|---|
//! | `V`, position of a transfer (big-endian) | the number of reversals of its refunds, encoded with `postcard` |

use crate::bytes::to_postcard;
use crate::fault::Fault;
use crate::mutants::{self, Mutant};
use crate::position::Position;
use crate::record::Record;
use crate::record::holds::Left;
use crate::record::notes::ByPosition;
use crate::record::step::Step;
use crate::store::{Store, parse_row};

/// Returns the payment that `step` restores as a reversal, or `None` if it is no refund of a refund.
pub(super) fn payment_of<S: Store>(store: &mut S, step: Step) -> Result<Option<Position>, Fault> {
    if let Step::Refund { of: refund } = step
        && let Step::Refund { of: payment } = store.stub(refund)?.step
    {
        return Ok(Some(payment));
    }
    Ok(None)
}

/// Returns how many reversals have restored the transfer at `payment`.
pub(super) fn count<S: Store>(store: &mut S, payment: Position) -> Result<u128, Fault> {
    store
        .row(&ByPosition::Reversals.key(payment))?
        .as_deref()
        .map_or(Ok(0), parse_row)
}

/// Passes the amount of the posted reversal at `at` on to its payment. `lacking` gets that payment and that amount, and returns
/// how much the stored remainder of the payment lacks.
pub(super) fn restore<S: Store>(
    store: &mut S,
    at: Position,
    lacking: impl FnOnce(Position, u128) -> u128,
) -> Result<(), Fault> {
    let reversal = store.stub(at)?;
    let payment =
        payment_of(store, reversal.step)?.ok_or_else(|| Fault::new("a reversal has no payment"))?;
    let left = store.referred(payment)?.left.amount;
    set_left(
        store,
        payment,
        left.saturating_add(lacking(payment, reversal.amount)),
    )?;
    if !mutants::on(Mutant::ReversalRefundable) {
        set_left(store, at, 0)?;
    }
    let count = to_postcard(&count(store, payment)?.saturating_add(1));
    store.set_ledger_row(&ByPosition::Reversals.key(payment), &count)
}

fn set_left<S: Store>(store: &mut S, at: Position, amount: u128) -> Result<(), Fault> {
    let row = Left::of(None, amount).row(at);
    store.append(&Record::LedgerRow(&row.key, row.value.as_deref()))?;
    Ok(())
}
