//! Stands in for the rules about disputes that the state machine lacks up to cluster version 6, as far as the leaders of
//! release 0.1.6 do. A node needs this only during an upgrade.

use quorate_machine::notes::Statement;
use quorate_machine::postings::Tie;
use quorate_machine::{Position, Rejection, Step};
use quorate_storage::state::{ReadFault, Reading};

use super::Draft;
use crate::core::{ApiError, Problem, Result};
use crate::ledger::facts::Upgrade;

/// Gives `drafts` the form of cluster version 6, as far as they have one.
pub async fn as_version6(upgrade: Upgrade<'_>, drafts: &mut [Draft<'_>]) -> Result<()> {
    check_wins(upgrade, drafts).await?;
    for terms in drafts.iter_mut().filter_map(|draft| draft.terms.as_mut()) {
        terms.label = terms.label.without_condition();
    }
    stop_lone_fees(upgrade, drafts).await
}

/// Refuses the win of a transfer that is no chargeback. No dispute is lost yet, so any other win is a forced reversal.
async fn check_wins(upgrade: Upgrade<'_>, drafts: &[Draft<'_>]) -> Result<()> {
    let chains = Vec::from_iter(drafts.split_inclusive(|draft| !draft.linked));
    for chain in chains {
        let Some(win) = chain.iter().find(|draft| wins_no_chargeback(draft)) else {
            continue;
        };
        // Release 0.1.6 has accepted such wins. A recorded id moves nothing again, and the state machine gives its result.
        let id = chain[0].id.to_string();
        let read = move |reading: &Reading<'_>| reading.transfer(&id);
        let is_new = upgrade.read(read).await?.is_none();
        if is_new {
            let error = ApiError::from(Problem::from(Rejection::WrongKind));
            return Err(error.explained(win.refusal(&Rejection::WrongKind)));
        }
    }
    Ok(())
}

fn wins_no_chargeback(draft: &Draft<'_>) -> bool {
    let referred = draft.referred.as_ref();
    draft.statement() == Some(Statement::Win)
        && !referred.is_some_and(|referred| referred.is_chargeback)
}

/// Lets each refund fail that would return only a kept fee, although the payer has paid again. Its first posting asks for more
/// than any transfer has left, so the state machine refuses its transaction like any other.
async fn stop_lone_fees(upgrade: Upgrade<'_>, drafts: &mut [Draft<'_>]) -> Result<()> {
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
    let read = move |reading: &Reading<'_>| {
        refunds
            .iter()
            .map(|refund| refund.repayment(reading))
            .collect::<Result<Vec<_>, _>>()
    };
    let repayments = upgrade.read(read).await?;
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
    fn repayment(&self, reading: &Reading<'_>) -> Result<Option<String>, ReadFault> {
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
