//! Pipelines the heartbeats to one peer: each is sent on time, even if earlier ones have no response yet.
//!
//! Openraft waits for the response to a heartbeat before it sends the next one. The newest confirmation would then be up to two
//! round trips and a heartbeat interval old, and the lease would lapse on a link with a round trip of less than half a lease.
//! A call of openraft therefore waits here for only one heartbeat interval. The heartbeat goes on in a task of its own, and the
//! next one uses another connection.
//!
//! ```text
//! call of openraft   |1 fails |2 fails |3 gets A1 |4 gets A2 |
//! heartbeats          1-------------------A1
//!                              2--------------------A2
//! ```
//!
//! Openraft thus takes the response to an earlier heartbeat for that to its present one, and considers it up to a round trip newer
//! than it is. That only lets a leader accept writes, which still need a majority to be committed. Reads count each response from
//! the time when its own request was sent: see [`crate::health::contact`].
//!
//! Each heartbeat that arrives keeps the peer from electing another leader, even if this one can no longer hear it. If the recent
//! round trips do not explain a missing response, the next heartbeat is therefore sent only after the peer has answered a ping.

use std::time::{Duration, Instant};

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use quorate_storage::now;
use tokio::task::JoinSet;
use tokio::time::timeout_at;

use crate::core::Types;
use crate::health::gauges::Peak;
use crate::network::caller::{Appended, Caller};
use crate::network::connect::Connect;
use crate::network::unary::CallError;

/// With this many heartbeats under way, the peer is probably gone. Each further one costs a connection, so they become rare.
const UNDER_WAY_MAX: usize = 8;

/// A round trip explains a late response for this many leases.
const ROUND_TRIP_KEPT_FOR: u32 = 4;

/// The heartbeats of one leader to one peer.
pub struct Heartbeats {
    /// Each task returns the number of its call with the outcome.
    under_way: JoinSet<(u64, Result<Appended, CallError>)>,
    last_sent: Instant,
    /// When the first heartbeat after the last response was sent.
    unanswered_since: Option<Instant>,
    round_trip: Peak,
    /// The age up to which the response to an earlier heartbeat counts.
    age_max: Duration,
}

impl Heartbeats {
    pub fn new(age_max: Duration) -> Heartbeats {
        Heartbeats {
            under_way: JoinSet::new(),
            last_sent: now(),
            unanswered_since: None,
            round_trip: Peak::default(),
            age_max,
        }
    }

    /// Returns whether the peer may have received a heartbeat that it has not answered yet.
    pub fn is_any_under_way(&self) -> bool {
        !self.under_way.is_empty()
    }

    /// Sends `request` with `caller`, and returns its outcome. If there is none within `interval`, returns that of an earlier
    /// heartbeat that has ended since the last call, or else `None`.
    pub async fn beat<C: Connect>(
        &mut self,
        caller: Caller<C>,
        request: AppendEntriesRequest<Types>,
        interval: Duration,
    ) -> Option<Result<AppendResult<Types>, CallError>> {
        let (own, began) = (caller.seq, now());
        if self.under_way.len() < UNDER_WAY_MAX || began - self.last_sent >= self.age_max / 2 {
            self.last_sent = began;
            let unanswered = began - *self.unanswered_since.get_or_insert(began);
            let is_overdue = unanswered > self.round_trip.get() * 2;
            let sending = async move {
                if is_overdue {
                    let was_silent = caller.shared.health.silence.is_on();
                    caller.ping(&request.vote).await?;
                    // The leader may have lost its majority while it waited.
                    if caller.shared.health.silence.is_on() && !was_silent {
                        return Err(CallError::Timeout(now() - began));
                    }
                }
                caller.append(request).await
            };
            self.under_way.spawn(async move { (own, sending.await) });
        }
        let (mut confirmed, mut failure) = (None, None);
        let until = (began + interval).into();
        while let Ok(Some(Ok((seq, outcome)))) = timeout_at(until, self.under_way.join_next()).await
        {
            if let Ok(Appended { sent, .. }) = &outcome {
                self.unanswered_since = None;
                let window = self.age_max * ROUND_TRIP_KEPT_FOR;
                self.round_trip.note(now() - *sent, now(), window);
            }
            match outcome {
                Ok(Appended { result, .. }) if seq == own => return Some(Ok(result)),
                Ok(Appended { sent, result }) => match result {
                    Ok(_) if now() - sent < self.age_max => confirmed = Some(Ok(result)),
                    Err(AppendError::HigherVote(_)) => return Some(Ok(result)),
                    // Openraft would relate a conflict to the log id in its present request.
                    Ok(_) | Err(AppendError::Conflict { .. }) => {}
                },
                Err(error) => failure = Some(Err(error)),
            }
            if seq == own {
                break;
            }
        }
        confirmed.or(failure)
    }
}
