//! Up to cluster version 6, a payment has no list of its claims: see [`quorate_machine::disputes`]. The state machine is told of them
//! when it first needs them.

use std::time::Instant;

use quorate_machine::disputes::DisputeCommand;
use quorate_machine::notes::Intent;
use quorate_machine::postings::Tie;
use quorate_machine::{Command, Position, Step, since};

use crate::app::Shared;
use crate::core::{Cost, Result};
use crate::ledger::fixed_data::FixedData;
use crate::ledger::posting::prepared::Prepared;

/// Number of claims in one command. Other writes wait while it is applied.
const CLAIMS_AT_ONCE: usize = 512;

/// Returns the payments whose claims the state machine needs to decide about `postings`: those of wins, and those of refunds that
/// could return only a fee.
pub fn payments_in_question(postings: &[Prepared<'_>], cluster_version: u8) -> Vec<Position> {
    let returns_kept_fees = cluster_version < since::WHOLE_STEPS;
    let payment =
        |family: &[Prepared<'_>]| match (family[0].resolved.step, family[0].resolved.intent()) {
            (_, Some(Intent::Win)) => family[0].resolved.earlier.as_ref()?.step.of(),
            (Step::Refund { of }, _)
                if returns_kept_fees && family.len() > 1 && family[0].amount == 0 =>
            {
                Some(of)
            }
            _ => None,
        };
    let families = postings.chunk_by(|_, next| next.resolved.tie() == Tie::Part);
    families.filter_map(payment).collect()
}

/// Returns once the state machine knows all claims of these `payments`.
pub async fn recall(app: &Shared, mut payments: Vec<Position>, deadline: Instant) -> Result<()> {
    if payments.is_empty() {
        return Ok(());
    }
    let fixed = FixedData::new(app, deadline);
    let start = fixed
        .read(Cost::Point, |recordings| {
            recordings.start_of_version(since::DISPUTES)
        })
        .await?;
    payments.retain(|payment| start.is_none_or(|start| payment.index < start));
    payments.sort_unstable();
    payments.dedup();
    if payments.is_empty() {
        return Ok(());
    }
    let read = fixed.read(Cost::Short, move |recordings| {
        let mut claims = Vec::new();
        for payment in &payments {
            claims.extend(recordings.unlisted_claims(*payment)?);
        }
        Ok(claims)
    });
    for claims in read.await?.chunks(CLAIMS_AT_ONCE) {
        let pending = app.raft.write(
            &Command::Dispute(DisputeCommand::Recall(claims.to_vec())),
            deadline,
        );
        pending.await?;
    }
    Ok(())
}
