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

/// Function that sends a request to a client URL in the way of a forwarded request. It succeeds if a
/// node answers by the deadline, with any status.
pub type ClientProbe =
    Box<dyn Fn(&str, Instant) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// The probe of a node, once it serves clients. Clones share it.
#[derive(Clone, Default)]
pub struct Forwarding(Arc<OnceLock<ClientProbe>>);

impl Forwarding {
    /// Sets the probe, unless there is one.
    pub fn set(&self, probe: ClientProbe) {
        self.0.get_or_init(|| probe);
    }

    /// Checks that this node reaches the client listener of `member` within `limit`.
    pub async fn check(&self, member: &Member, limit: Duration) -> Result<(), String> {
        match self.0.get() {
            Some(probe) => probe(&member.client_url, now() + limit).await,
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
        let limit = times::stall(&options) / 2;
        // The start of the first probe that failed, for each node whose last probe failed.
        let mut failing = BTreeMap::<u64, Instant>::new();
        loop {
            // A failure must be confirmed soon, and its end noticed soon.
            let pause = if failing.is_empty() {
                limit
            } else {
                options.heartbeat * 2
            };
            pulse(pause).await;
            let targets = targets(&raft.metrics().borrow_watched(), &contact, &options);
            let began = now();
            let probes = targets.iter().map(|(_, member)| self.check(member, limit));
            let results = targets.iter().zip(join_all(probes).await);
            let failures = results.filter_map(|((id, _), result)| Some((*id, result.err()?)));
            let failures: BTreeMap<u64, String> = failures.collect();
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
