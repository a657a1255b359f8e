//! Tests the way of forwarded requests. They go to the client listener of the leader, which a
//! firewall or a wrong URL can block while the peer listener works.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, join_all};
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::{now, pulse};

use crate::core::{Member, Options, RaftMetrics, times};
use crate::health::condition::Condition;
use crate::health::contact::{self, LastContact};
use crate::store::Raft;

/// Function that sends a request to a member in the way of a forwarded request. It succeeds if that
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

/// The probe of a node, once it serves clients. Clones share it.
#[derive(Clone, Default)]
pub struct Forwarding(Arc<OnceLock<ClientProbe>>);

impl Forwarding {
    /// Sets the probe, unless there is one.
    pub fn set(&self, probe: ClientProbe) {
        self.0.get_or_init(|| probe);
    }

    /// Checks that this node reaches the client listener of member `id` within `limit`.
    pub async fn check(&self, id: u64, member: &Member, limit: Duration) -> Result<(), ProbeError> {
        match self.0.get() {
            Some(probe) => probe(id, member, now() + limit).await,
            None => Ok(()),
        }
    }

    /// Probes other nodes for as long as this one runs, and records in `condition` those for which that fails for a while.
    pub async fn watch(
        self,
        raft: Raft,
        contact: LastContact,
        condition: Condition,
        options: Options,
    ) {
        let interval = times::stall(&options) / 2;
        // The start of the first probe that failed, for each node whose last probe failed.
        let mut failing = BTreeMap::<u64, Instant>::new();
        loop {
            // A failure must be confirmed soon, and its end noticed soon.
            let pause = if failing.is_empty() {
                interval
            } else {
                options.heartbeat * 2
            };
            pulse(pause).await;
            let seen = raft.metrics().borrow_watched().clone();
            let targets = targets(&seen, &contact, &options);
            let own = seen.membership_config.get_node(&seen.id);
            let limit = times::for_member(interval, own.is_some_and(|own| own.replica));
            let began = now();
            let probes = targets
                .iter()
                .map(|(id, member)| self.check(*id, member, limit));
            let results = targets.iter().zip(join_all(probes).await);
            let failures = results.filter_map(|((id, _), result)| Some((*id, result.err()?)));
            let failures: BTreeMap<u64, ProbeError> = failures.collect();
            failing.retain(|id, _| failures.contains_key(id));
            let unreached = &mut condition.lock().unreached;
            unreached.retain(|id| failures.contains_key(id));
            for (id, why) in failures {
                let since = *failing.entry(id).or_insert(began);
                if now() - since >= times::stall(&options) && unreached.insert(id) {
                    tracing::warn!("cannot reach the client URL of node {id}: {why}");
                }
            }
        }
    }
}

/// Returns the nodes to probe: for a leader the voters that could succeed it, and for any other node the leader. A node
/// without contact is left out, because other checks report it.
fn targets(seen: &RaftMetrics, contact: &LastContact, options: &Options) -> Vec<(u64, Member)> {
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
