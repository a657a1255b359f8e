//! Writes transactions of keys and the commands for leases, for both the native API and that of etcd.

use std::time::Instant;

use quorate_machine::{Command, Done, Effort, KeyCommand, KeyRequest, Refusal, Reply};
use quorate_raft::{WriteError, Written};
use quorate_storage::state::View;

use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Cost, Result};
use crate::idempotency::{WriteTerms, write};
use crate::kv::leases;

/// Writes `command` as [`write()`] does.
pub async fn execute(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    command: KeyCommand,
) -> Result<Written> {
    command
        .check()
        .map_err(|detail| ApiError::new(Code::InvalidValue, detail))?;
    let sender = leases::sender(app, call, &command, terms.deadline).await?;
    let with_effort = |effort| {
        Command::KeysFrom(KeyRequest {
            sender: sender.clone(),
            effort,
            command: command.clone(),
        })
    };
    let mut written = write(app, call, terms, with_effort(Effort::Small)).await?;
    while written.reply == Reply::Refused(Refusal::Deferred) {
        let _turn = app.turn_for_large_write(terms.deadline).await?;
        written = write(app, call, terms, with_effort(Effort::Full)).await?;
    }
    if let KeyCommand::Revoke(id) = command {
        wait_for_last_key(app, id, &mut written, terms.deadline).await?;
    }
    Ok(written)
}

/// Waits until the lease `id`, which `written` has revoked or found ended, has no keys. If that takes further entries, `written` gets an
/// index and a revision after these, so that the client finds no key on a node that has reached them.
async fn wait_for_last_key(
    app: &Shared,
    id: u64,
    written: &mut Written,
    deadline: Instant,
) -> Result<()> {
    let mut had_keys_left = match &mut written.reply {
        Reply::Keys { results, .. } => results.pop_if(|done| *done == Done::KeysLeft).is_some(),
        _ => false,
    };
    let counter = loop {
        let read = move |view: &View| Ok((view.stored_lease(id)?, view.counter()?));
        let read = app.state.reader().read(Cost::Short, read).await;
        // The revocation is in effect, so no error may say that nothing was applied.
        let unfinished = || {
            WriteError::Unknown(
                "the lease has ended, but not all of its keys are removed yet".to_owned(),
            )
        };
        let (lease, counter) = read.map_err(|_| unfinished())?;
        // A living lease is a new one with the same id.
        if lease.value.is_none_or(|lease| lease.is_alive()) {
            break counter;
        }
        had_keys_left = true;
        if !app.raft.wait_applied(lease.index + 1, deadline).await {
            return Err(unfinished().into());
        }
    };
    if had_keys_left {
        written.index = counter.index;
        if let (Reply::Keys { revision, .. }, Some(counter)) = (&mut written.reply, counter.value) {
            *revision = counter.revision;
        }
    }
    Ok(())
}
