//! What a request must know of the transfers that the releases 0.1.1 to 0.1.7 have stored. A repetition must give the same command as
//! the first request, whichever release took that, and a payment of any release can be refunded.
//!
//! | File | Data | Written by | Folder in `tests/formats` |
//! |---|---|---|---|
//! | [`without_terms`] | fees and steps for whole transactions as plain chains | 0.1.3, 0.1.4 | `0.1.4` |
//! | [`codes`] | steps that have not inherited a code | 0.1.3 to 0.1.5 | `0.1.5` |
//! | [`claims`] | chargebacks and repayments that their payment does not list | 0.1.3 to 0.1.6 | `0.1.6` |
//! | [`intents`] | steps of disputes that do not say so | 0.1.5 to 0.1.7 | `0.1.6`, `0.1.7/extra` |
//! | [`kept_fees`] | refunds that return only a fee | 0.1.5 to 0.1.7 | none: this is a rule of the upgrade |
//!
//! `tests/api/old_data.rs` and `tests/api/chargebacks.rs` write the cases that these folders lack.
//!
//! The next releases wrote the same until the end of an upgrade.

mod claims;
mod codes;
mod intents;
mod kept_fees;
mod without_terms;

use std::time::Instant;

use quorate_machine::{Position, since};
use quorate_raft::ReadLevel;

use super::prepared::Prepared;
use crate::access::Caller;
use crate::app::Shared;
use crate::core::{Cost, Result};
use crate::ledger::fixed_data::FixedData;

/// Gives each repetition in `postings` the form in which it was recorded, and tells the state machine what it needs to decide about
/// the others.
pub async fn adapt(
    app: &Shared,
    caller: &Caller,
    postings: &mut Vec<Prepared<'_>>,
    deadline: Instant,
) -> Result<()> {
    // Ordinary transfers have always had the same form.
    if postings
        .iter()
        .all(|it| it.resolved.requested.sent.is_ordinary())
    {
        return Ok(());
    }
    let fixed = FixedData::new(app, deadline);
    kept_fees::check(app, caller, postings, deadline).await?;
    intents::restore(fixed, postings).await?;
    if !may_exist(app, deadline).await? {
        return Ok(());
    }
    without_terms::restore(fixed, postings).await?;
    codes::restore(fixed, postings).await?;
    let payments = claims::payments_in_question(postings, fixed.cluster_version());
    claims::recall(app, payments, deadline).await
}

/// Tells the state machine what it needs to end the disputes about these `payments` as lost.
pub async fn recall_claims(app: &Shared, payments: Vec<Position>, deadline: Instant) -> Result<()> {
    if may_exist(app, deadline).await? {
        claims::recall(app, payments, deadline).await?;
    }
    Ok(())
}

/// Returns whether the cluster had a ledger before cluster version 7. This node has then applied all that was written in that time.
async fn may_exist(app: &Shared, deadline: Instant) -> Result<bool> {
    if let Some(known) = app.has_old_ledgers.get() {
        return Ok(*known);
    }
    let Some(start) = FixedData::new(app, deadline)
        .read(Cost::Point, |recordings| {
            recordings.start_of_version(since::DISPUTES)
        })
        .await?
    else {
        // A leader accepts no write before it has raised the cluster version, so only those of its predecessors can be missing.
        app.raft.read(ReadLevel::Leader, deadline).await?;
        return Ok(true);
    };
    let reader = app.state.reader();
    let ledgers = reader.read(Cost::Short, |view| Ok(view.ledgers(None, usize::MAX)?));
    let ledgers = ledgers.await?.value;
    let has_any = ledgers.iter().any(|ledger| ledger.created.index < start);
    Ok(*app.has_old_ledgers.get_or_init(|| has_any))
}
