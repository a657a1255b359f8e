//! A plain refund of a chargeback makes the payer pay again, but leaves the payment refunded. A later refund of the payment would
//! return only a kept fee, and its caller would believe that the payer has the money.

use quorate_machine::postings::Tie;
use quorate_machine::{Fault, Position, Step};
use quorate_storage::state::Reading;

use super::Draft;
use crate::app::{Shared, blocking};
use crate::core::Result;

/// Lets each such refund in `drafts` fail. Its first posting asks for more than any transfer has left, so the state machine
/// refuses its transaction like any other: with `exceeds_remaining`, also within a batch or under an idempotency key.
pub async fn stop_lone_fees(app: &Shared, drafts: &mut [Draft<'_>]) -> Result<()> {
    let (mut firsts, mut refunds) = (Vec::new(), Vec::new());
    for chain in drafts
        .split_inclusive_mut(|draft| !draft.linked)
        .filter(|chain| chain.len() > 1)
    {
        let transaction = chain[0].id.to_string();
        for group in chain.chunk_by_mut(|_, next| next.is_added) {
            let is_part = |draft: &Draft<'_>| draft.tie() == Tie::Part;
            if matches!(group[0].step, Step::Refund { .. })
                && group[0].amount == 0
                && group.iter().any(is_part)
            {
                let payments = group
                    .iter()
                    .filter(|draft| !is_part(draft))
                    .filter_map(|draft| draft.step.of());
                refunds.push(WholeRefund {
                    transaction: transaction.clone(),
                    payments: payments.collect(),
                });
                firsts.push(&mut group[0]);
            }
        }
    }
    if refunds.is_empty() {
        return Ok(());
    }
    let view = app.raft.view();
    let read = move |reading: &Reading<'_>| {
        refunds
            .iter()
            .map(|refund| refund.repayment(reading))
            .collect::<Result<Vec<_>, _>>()
    };
    let repayments = blocking(move || view.read(None, read)).await?.value;
    for (first, repayment) in firsts.into_iter().zip(repayments) {
        if let (Some(referred), Some(_)) = (&mut first.referred, &repayment) {
            (first.amount, referred.repaid_by) = (u128::MAX, repayment);
        }
    }
    Ok(())
}

/// A refund of all that is left of some payments and of their parts.
struct WholeRefund {
    transaction: String,
    payments: Vec<Position>,
}

impl WholeRefund {
    /// Returns the id of the transfer with which a payer has paid again, if the refund is new and no payment has anything left.
    fn repayment(&self, reading: &Reading<'_>) -> Result<Option<String>, Fault> {
        let mut found = None;
        for payment in &self.payments {
            found = found.or(reading.repayment_of(*payment)?);
        }
        if found.is_none() || reading.transfer(&self.transaction)?.is_some() {
            return Ok(None);
        }
        let rows = reading.transfers_at(&self.payments)?;
        let is_used_up = reading
            .refunded(&rows)?
            .into_iter()
            .eq(rows.iter().map(|row| Some(row.amount)));
        Ok(found.and_then(|row| is_used_up.then_some(row.id)))
    }
}
