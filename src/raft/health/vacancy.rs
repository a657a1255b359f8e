//! Lets a request wait for the end of an election, instead of failing just before a leader could serve it.

use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};
use quorate_storage::now;
use tokio::time::timeout_at;

use crate::core::{RaftMetrics, times};
use crate::health::contact::{self, LastContact};
use crate::health::context::PeerContext;
use crate::store::Raft;

/// The longest time between two looks at the lease and the last contact. They change too often to wake each waiting request.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The prospects of a request that has found no leader.
enum Prospect {
    /// A further attempt is worthwhile now.
    Led,
    /// A leader is likely to come soon.
    Vacant,
    /// The cluster has had the time to recover, and has not.
    Hopeless,
}

/// A request that waits for a leader.
pub struct Vacancy<'a> {
    pub context: &'a PeerContext,
    pub raft: &'a Raft,
    pub contact: &'a LastContact,
    /// The leader that the request has just failed to reach.
    pub unreached: Option<u64>,
}

impl Vacancy<'_> {
    /// Waits until a leader is worth another attempt, and returns whether there is one by `deadline`.
    pub async fn ends_by(&self, deadline: Instant) -> bool {
        let (began, mut server) = (now(), self.raft.server_metrics());
        loop {
            drop(server.borrow_and_update());
            match self.prospect(began) {
                Prospect::Led => return true,
                Prospect::Vacant if now() < deadline => {}
                Prospect::Vacant | Prospect::Hopeless => return false,
            }
            let until = deadline.min(now() + LOOK_EVERY);
            if let Ok(Err(_stopped)) = timeout_at(until.into(), server.changed()).await {
                return false;
            }
        }
    }

    fn prospect(&self, began: Instant) -> Prospect {
        let seen = self.raft.metrics().borrow_watched().clone();
        if seen.state == ServerState::Leader {
            return self.prospect_as_leader(&seen);
        }
        let contact = seen.last_leader_contact.as_ref();
        let is_alive = contact.is_some_and(|at| at.elapsed() < now() - began);
        if seen.current_leader.is_some() && (seen.current_leader != self.unreached || is_alive) {
            return Prospect::Led;
        }
        let led_at = self.context.health.condition.lock().led_at;
        if led_at.is_some_and(|at| now() - at < times::vacancy_max(&self.context.options)) {
            Prospect::Vacant
        } else {
            Prospect::Hopeless
        }
    }

    /// A majority can answer late for a moment, and no other node could serve the request then. The wait ends as soon as
    /// `/readyz` would fail.
    fn prospect_as_leader(&self, seen: &RaftMetrics) -> Prospect {
        let (facts, options) = (self.context.health.condition.lock(), &self.context.options);
        let acknowledged = contact::quorum_ack_age(seen);
        let silence = acknowledged.or_else(|| self.contact.leading(seen.current_term));
        if facts.causes.iter().any(|cause| cause.stops_writes())
            || silence.is_some_and(|silence| silence > times::silence_max(options))
        {
            Prospect::Hopeless
        } else if acknowledged.is_some_and(|age| age < times::lease(options)) {
            Prospect::Led
        } else {
            Prospect::Vacant
        }
    }
}
