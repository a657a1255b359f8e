//! The way from the transfers of a request to its command. Every endpoint that posts takes it, by calling [`prepare`].
//!
//! | Stage | Type | Made by | A refund of 10.00 for `o77`, which had a fee |
//! |---|---|---|---|
//! | as it was sent | [`Sent`] | [`sent`], [`parts`] | one step with `of` and the text `10.00` |
//! | with what it refers to | [`Resolved`](resolved::Resolved) | [`resolve`], [`selection`] | two refunds with accounts and positions: of the payment, and of its fee |
//! | as the command has it | [`Prepared`] | [`prepared`] | `r1` of 1000 minor units, linked to `r1/2`, whose amount the state machine calculates |
//!
//! Last, [`old_data`] gives a repetition the form in which its first request was recorded. The state machine can still skip postings,
//! and then moves the ids up.
//!
//! No stage decides about money. They know only the [`FixedData`] of the state, except to refuse a token: see [`permission`]. After the
//! write, [`results`] and [`reasons`] describe what the state machine has replied.

mod intent;
pub mod old_data;
pub mod origins;
mod parts;
mod payouts;
pub mod permission;
pub mod prepared;
pub mod reasons;
mod resolve;
mod resolved;
pub mod results;
mod selection;
pub mod sent;

use std::time::Instant;

pub use self::prepared::Prepared;
pub use self::resolve::Chains;
pub use self::sent::Sent;
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Place, Result};
use crate::input::amount::SentAmount;
use crate::ledger::fixed_data::FixedData;

/// Returns the postings of the command for `sent`. `pointer` returns the JSON pointer to the transfer at a place of that list.
pub async fn prepare<'s>(
    app: &Shared,
    call: &ClientRequest,
    (sent, chains): (&'s mut [Sent<'_>], Chains),
    pointer: impl Fn(usize) -> String,
    deadline: Instant,
) -> Result<Vec<Prepared<'s>>> {
    if sent.iter().all(needs_no_state) {
        return Ok(prepare_without_state(sent, chains).expect("no transfer needs the state"));
    }
    // The box keeps the futures of those requests small.
    Box::pin(async move {
        let wrong = |place, field: &str, detail: String| {
            ApiError::invalid(
                Place::Pointer(format!("{}/{field}", pointer(place))),
                detail,
            )
        };
        let strangers = origins::follow_origins(app, call, sent, deadline).await?;
        if let Some((place, why)) = strangers.into_iter().next() {
            return Err(wrong(place, "ledger", why));
        }
        let fixed = FixedData::new(app, deadline);
        let mut resolved = resolve::resolve(fixed, call, (&*sent, chains), &wrong).await?;
        payouts::mark(app, &call.caller, &mut resolved).await?;
        permission::check_before_scales(&call.caller, &resolved)?;
        let mut postings = prepared::complete(fixed, call, resolved, &wrong).await?;
        old_data::adapt(app, &call.caller, &mut postings, deadline).await?;
        Ok(postings)
    })
    .await
}

fn needs_no_state(sent: &Sent<'_>) -> bool {
    sent.is_ordinary() && matches!(sent.amount, SentAmount::Minor(_))
}

/// Does the work of [`prepare`] if all transfers are ordinary and have minor units. Otherwise, returns `None`.
pub fn prepare_without_state<'s>(
    sent: &'s [Sent<'s>],
    chains: Chains,
) -> Option<Vec<Prepared<'s>>> {
    let mut postings = Vec::with_capacity(sent.len());
    for requested in resolve::requested(sent, chains) {
        let (true, SentAmount::Minor(amount)) =
            (requested.sent.is_ordinary(), requested.sent.amount)
        else {
            return None;
        };
        postings.push(Prepared::new(
            resolve::resolve_alone(requested).ok()?,
            amount,
        ));
    }
    Some(postings)
}
