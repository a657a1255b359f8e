//! Tests the way of forwarded requests. They go to the client listener of the leader, which a
//! firewall or a wrong URL can block while the peer listener works.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use quorate_storage::{next_pulse, now};
use tokio::time::sleep_until;

use crate::core::{Member, Options, RaftMetrics, times};
use crate::health::condition::{Condition, Symptoms};
use crate::health::contact::{self, LastContact};
use crate::store::Raft;

/// Function that sends a request to a member in the way of a forwarded request, on a new connection. It succeeds if that
/// member answers by the deadline, with any status.
pub type ClientProbe =
    Box<dyn Fn(u64, &Member, Instant) -> BoxFuture<'static, Result<(), ProbeError>> + Send + Sync>;

/// The reason why a [`ClientProbe`] has failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProbeError {
    /// No member of any cluster answers at the client URL.
    #[error("{0}")]
    NoMember(String),
    /// The client URL leads to another node.
    #[error("{0}")]
    WrongNode(String),
}

/// The outcome of a forwarded request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Delivery {
    /// The leader has answered.
    Answered,
    /// The request has certainly not reached the leader.
    Failed,
}

/// The probe of a node, and the fate of its forwarded requests. Clones share them.
#[derive(Clone, Default)]
pub struct Forwarding(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// The probe is set once the node serves clients.
    probe: OnceLock<ClientProbe>,
    /// Set if the latest forwarded request has failed since the last probe.
    has_request_failed: AtomicBool,
    /// When this node last refused a request as overloaded.
    overloaded_at: Mutex<Option<Instant>>,
}

impl Forwarding {
    /// Sets the probe, unless there is one.
    pub fn set(&self, probe: ClientProbe) {
        self.0.probe.get_or_init(|| probe);
    }

    pub fn note(&self, delivery: Delivery) {
        let has_failed = delivery == Delivery::Failed;
        // Most requests change nothing, and so need not write to memory that all threads share.
        if self.0.has_request_failed.load(Ordering::Relaxed) != has_failed {
            self.0
                .has_request_failed
                .store(has_failed, Ordering::Relaxed);
        }
    }

    pub fn note_overload(&self) {
        *self.0.overloaded_at.lock() = Some(now());
    }

    /// Returns whether the load of this node can explain the failures that its followers report at present.
    pub fn was_overloaded(&self, options: &Options) -> bool {
        // A follower learns of the end only with a later probe.
        let memory = times::probe(options) + times::stall(options);
        self.0
            .overloaded_at
            .lock()
            .is_some_and(|at| now() - at < memory)
    }

    /// Checks that this node reaches the client listener of member `id` within `limit`.
    pub async fn check(&self, id: u64, member: &Member, limit: Duration) -> Result<(), ProbeError> {
        match self.0.probe.get() {
            Some(probe) => probe(id, member, now() + limit).await,
            None => Ok(()),
        }
    }

    /// Probes other nodes for as long as this one runs, and records the failures in `condition`. The probes overlap, so that a
    /// slow one has its whole time, and a lost one does not hide that the next has passed.
    pub async fn watch(
        self,
        raft: Raft,
        contact: LastContact,
        condition: Condition,
        options: Options,
    ) {
        let interval = times::stall(&options) / 2;
        let (mut running, mut due) = (FuturesUnordered::new(), next_pulse(interval));
        // For each node, when the newest probe began that has ended.
        let mut newest = BTreeMap::<u64, Instant>::new();
        loop {
            let ended = tokio::select! {
                biased;
                Some(ended) = running.next() => Some(ended),
                () = sleep_until(due.into()) => None,
            };
            let seen = raft.metrics().borrow_watched().clone();
            let targets = targets(&seen, &contact, &options);
            let mut facts = condition.lock();
            match ended {
                Some((id, began, result)) => {
                    let is_newest = newest.get(&id).is_none_or(|other| *other < began);
                    if is_newest && targets.contains_key(&id) {
                        newest.insert(id, began);
                        let result = self.with_requests(result, id, &seen);
                        record(&mut facts, (id, began), result, &options);
                    }
                }
                None => {
                    let own = seen.membership_config.get_node(&seen.id);
                    let is_replica = own.is_some_and(|own| own.replica);
                    let limit = times::for_member(times::probe(&options), is_replica);
                    // The failures of a candidate are kept for a while, because it may become the leader.
                    facts.client_failures.retain(|id, span| {
                        targets.contains_key(id) || now() - span.end < times::stall(&options)
                    });
                    let probes = targets.into_iter();
                    running.extend(probes.map(|(id, member)| self.probe(id, member, limit)));
                    due = next_pulse(interval);
                }
            }
            // A failure must be confirmed soon, and its end noticed soon.
            if running.is_empty() && !facts.client_failures.is_empty() {
                due = due.min(next_pulse(options.heartbeat * 2));
            }
        }
    }

    /// Probes node `id`. Returns its id and the beginning of the probe with the result.
    async fn probe(
        &self,
        id: u64,
        member: Member,
        limit: Duration,
    ) -> (u64, Instant, Result<(), ProbeError>) {
        (id, now(), self.check(id, &member, limit).await)
    }

    /// Returns the result of a probe of node `id`, or a failure if that node leads and the last request to it has failed.
    fn with_requests(
        &self,
        probed: Result<(), ProbeError>,
        id: u64,
        seen: &RaftMetrics,
    ) -> Result<(), ProbeError> {
        let has_request_failed = self.0.has_request_failed.swap(false, Ordering::Relaxed);
        if has_request_failed && seen.current_leader == Some(id) {
            let why = "forwarded requests fail".to_owned();
            return probed.and(Err(ProbeError::NoMember(why)));
        }
        probed
    }
}

/// Records the `result` of a probe of node `id` that `began` at that time.
pub fn record(
    facts: &mut Symptoms,
    (id, began): (u64, Instant),
    result: Result<(), ProbeError>,
    options: &Options,
) {
    let Err(why) = result else {
        facts.client_failures.remove(&id);
        return;
    };
    let was_unreached = facts.is_unreached(id, options);
    facts.client_failures.entry(id).or_insert(began..began).end = now();
    if facts.is_unreached(id, options) && !was_unreached {
        tracing::warn!("cannot reach the client URL of node {id}: {why}");
    }
}

/// Returns the nodes to probe: for a leader the voters that could succeed it, and for any other node the leader. A node
/// without contact is left out, because other checks report it.
fn targets(seen: &RaftMetrics, contact: &LastContact, options: &Options) -> BTreeMap<u64, Member> {
    let is_recent = |age: Option<Duration>| age.is_some_and(|age| age < times::lease(options));
    if seen.state != ServerState::Leader {
        let leader = contact::leader(seen).filter(|_| is_recent(contact.get()));
        return leader.into_iter().collect();
    }
    let members = &seen.membership_config;
    let others = members.voter_ids().filter(|id| *id != seen.id);
    let heard = others.filter(|id| is_recent(contact::last_response(seen, *id)));
    heard
        .filter_map(|id| Some((id, members.get_node(&id)?.clone())))
        .collect()
}
