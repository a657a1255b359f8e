//! Up to cluster version 7, a refund without an amount can return a kept fee alone. A cluster has this rule until the end of its upgrade.

use std::time::Instant;

use quorate_machine::postings::Tie;
use quorate_machine::{Position, Step, since};
use quorate_raft::ReadLevel;
use quorate_storage::state::{ReadFault, Reading};

use crate::access::Caller;
use crate::app::Shared;
use crate::core::{ApiError, Code, Cost, Result};
use crate::ledger::posting::permission::{LONE_PART, explain};
use crate::ledger::posting::prepared::Prepared;

/// A refund of all that is left of a payment and of its parts, by a caller who may not return a part alone.
struct WholeRefund {
    transaction: String,
    /// The payment, and then its parts.
    earlier: Vec<Position>,
    /// Names the scope that the caller lacks.
    missing: String,
}

impl WholeRefund {
    fn moves_only_parts(&self, reading: &Reading<'_>) -> Result<bool, ReadFault> {
        let rows = reading.transfers_at(&self.earlier)?;
        let refunded = reading.refunded(&rows)?;
        let mut has_rest = rows
            .iter()
            .zip(refunded)
            .map(|(row, refunded)| refunded.is_some_and(|refunded| refunded < row.amount));
        let is_only_parts = has_rest.next() == Some(false) && has_rest.any(|has_rest| has_rest);
        // A repeated request moves nothing.
        Ok(is_only_parts && reading.transfer(&self.transaction)?.is_none())
    }
}

/// Refuses `ledger:refund` a refund of a payment of which only a kept fee is left, because it would return this fee alone.
///
/// This needs the present state. If another refund comes between this read and the command, the accounts end as if this one had
/// been the first, which is permitted.
pub async fn check(
    app: &Shared,
    caller: &Caller,
    postings: &[Prepared<'_>],
    deadline: Instant,
) -> Result<()> {
    if caller.is_unlimited() || app.raft.cluster_version() >= since::WHOLE_STEPS {
        return Ok(());
    }
    let mut refunds = Vec::new();
    for chain in postings.split_inclusive(|posting| !posting.linked) {
        let families = chain.chunk_by(|_, next| next.resolved.tie() == Tie::Part);
        let is_whole = |family: &&[Prepared<'_>]| {
            family.len() > 1
                && family[0].amount == 0
                && matches!(family[0].resolved.step, Step::Refund { .. })
        };
        for family in families.filter(is_whole) {
            let mut parts = family[1..].iter();
            if let Some(missing) =
                parts.find_map(|part| caller.check_posting(part.resolved.accounts(), false).err())
            {
                refunds.push(WholeRefund {
                    transaction: chain[0].id.to_string(),
                    earlier: family
                        .iter()
                        .filter_map(|posting| posting.resolved.step.of())
                        .collect(),
                    missing,
                });
            }
        }
    }
    if refunds.is_empty() {
        return Ok(());
    }
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let cost = Cost::of_objects(refunds.len()).max(Cost::Short);
    let find = move |reading: &Reading<'_>| {
        for refund in &refunds {
            if refund.moves_only_parts(reading)? {
                return Ok(Some(explain(&refund.missing, LONE_PART)));
            }
        }
        Ok(None)
    };
    match app.state.reader().ledger(cost, find).await? {
        Some(detail) => Err(ApiError::new(Code::Forbidden, detail)),
        None => Ok(()),
    }
}
