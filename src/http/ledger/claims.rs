//! Tells the state machine of the claims that are older than its lists: see [`quorate_machine::disputes`].

use std::time::Instant;

use quorate_machine::disputes::DisputeCommand;
use quorate_machine::{Command, Position, since};

use crate::app::Shared;
use crate::core::Cost;
use crate::core::Result;
use crate::ledger::facts::Facts;

/// Number of claims in one command. Other writes wait while it is applied.
const CLAIMS_AT_ONCE: usize = 512;

/// Returns once the state machine knows all claims of these `payments`.
pub async fn recall(app: &Shared, mut payments: Vec<Position>, deadline: Instant) -> Result<()> {
    if payments.is_empty() {
        return Ok(());
    }
    let facts = Facts::new(app, deadline);
    let start = facts
        .read(Cost::Point, |history| {
            history.start_of_version(since::DISPUTES)
        })
        .await?;
    payments.retain(|payment| start.is_some_and(|start| payment.index < start));
    payments.sort_unstable();
    payments.dedup();
    if payments.is_empty() {
        return Ok(());
    }
    let read = facts.read(Cost::Short, move |history| {
        let mut claims = Vec::new();
        for payment in &payments {
            claims.extend(history.unlisted_claims(*payment)?);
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
