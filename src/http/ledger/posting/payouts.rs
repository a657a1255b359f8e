//! Recognizes payouts, which the scope `ledger:refund` must not undo.
//!
//! The money of a payout has left the bank. A refund or a void brings none of it back, but credits the seller again. In the ledger, a
//! payout is a payment into an account that stands for money outside the books.

use quorate_machine::{Balance, Limits, Position, Step};
use quorate_storage::state::{ReadFault, Reading};

use super::resolved::Resolved;
use crate::access::Caller;
use crate::app::Shared;
use crate::core::{Cost, Result};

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
    let mut answers = Vec::with_capacity(payments.len());
    for row in reading.transfers_at(payments)? {
        // The record has the sums after the payment. A hold has not changed them.
        let has_moved = row.refusal == 0 && row.step.as_ref().is_none_or(|own| own.step.moves());
        let received = if has_moved { row.amount } else { 0 };
        let before = Balance {
            credits: row.credit_after.credits.saturating_sub(received),
            ..row.credit_after
        };
        let payee = reading.account(&row.credit_account)?;
        answers.push(payee.is_some_and(|payee| is_outside(payee.row.limits, before)));
    }
    Ok(answers)
}

/// Returns whether an account with these `limits`, and with these sums `before` a payment, stands for money outside the books.
///
/// An asset account does. Many books give their bank neither a side nor a limit, but it shows what it is by having paid in more than
/// it has received. The present balance would not do, because a repeated request must get the same response.
fn is_outside(limits: Limits, before: Balance) -> bool {
    limits.has_debit_as_normal_side()
        || !limits.debits_must_not_exceed_credits && before.debits > before.credits
}
