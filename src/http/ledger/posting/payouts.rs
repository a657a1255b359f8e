//! Recognizes payouts, which the scope `ledger:refund` must not undo.
//!
//! The money of a payout has left the bank. A refund or a void brings none of it back, but credits the seller again. In the ledger, a
//! payout is a payment into an account that stands for money outside the books.

use quorate_machine::{Position, Step};
use quorate_storage::state::{ReadFault, Reading};

use super::resolved::Resolved;
use crate::access::Caller;
use crate::app::Shared;
use crate::core::{Cost, Result};
use crate::ledger::transfer_row::is_payout;

/// Marks the refunds and voids in `postings` that would undo a payout, unless `caller` may post anything between their accounts.
pub async fn mark(app: &Shared, caller: &Caller, postings: &mut [Resolved<'_>]) -> Result<()> {
    if caller.is_unlimited() {
        return Ok(());
    }
    let (mut steps, mut payments) = (Vec::new(), Vec::new());
    for posting in postings {
        if let Step::Refund { of } | Step::Void { of } = posting.step
            && caller.check_posting(posting.accounts(), false).is_err()
            && let Some(earlier) = &mut posting.earlier
        {
            steps.push(earlier);
            payments.push(of);
        }
    }
    if payments.is_empty() {
        return Ok(());
    }
    let (reader, cost) = (app.state.reader(), Cost::of_objects(payments.len()));
    let read = reader.ledger(cost.max(Cost::Short), move |reading| {
        Ok(which_are_payouts(reading, &payments)?)
    });
    for (earlier, is_payout) in steps.into_iter().zip(read.await?) {
        earlier.is_payout = is_payout;
    }
    Ok(())
}

fn which_are_payouts(reading: &Reading<'_>, payments: &[Position]) -> Result<Vec<bool>, ReadFault> {
    let rows = reading.transfers_at(payments)?;
    rows.iter().map(|row| is_payout(reading, row)).collect()
}
