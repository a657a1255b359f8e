//! Starts an election as soon as the lease has ended, if the leader refuses connections or has made way.
//!
//! The core waits for the lease and then for a random election timeout. Only the lease is needed
//! for safety. The timeout gives a slow leader more time, and keeps the voters from standing at the
//! same moment. The machine of a slow or suspended leader still accepts connections, but that of a
//! dead process refuses them. In that case, the voters skip the timeout and stand in turns. They do
//! the same if the leader has announced its failure.
//!
//! A refused connection proves nothing, because a firewall or a proxy can cause it, too. This task
//! therefore only starts the pre-vote that the core would start later, under the same conditions.
//! No voter changes its rules for a response. If all turns fail, the timer of the core takes over.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::type_config::alias::InstantOf;
use quorate_storage::{now, pulse};
use tokio::time::{sleep, timeout};

use crate::core::{Member, Options, Types, times};
use crate::health::PeerContext;
use crate::network::ask_member;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Call, Readiness};

/// Number of turns of each voter. The first turn of the voter with the longest log can fail,
/// because the lease ends later on a voter that received the leader's last message later.
const ROUNDS: usize = 2;

/// Task that lets this node stand for election early.
pub struct EarlyElection {
    pub context: Arc<PeerContext>,
    pub raft: Raft,
    pub call: UnaryCall,
}

/// Lease that this node has granted to another node.
#[derive(PartialEq)]
struct GrantedLease {
    leader: u64,
    member: Member,
    /// Time of the last message from the leader.
    renewed: InstantOf<Types>,
    /// Voters other than the leader, in ascending order.
    successors: Vec<u64>,
}

impl EarlyElection {
    /// Runs as long as the node.
    pub async fn run(self) {
        // The watchdog of the core reports why the core has stopped.
        let Err(_stopped) = self.watch().await;
        std::future::pending().await
    }

    async fn watch(&self) -> Result<Infallible, Fatal<Types>> {
        let mut handled = None;
        loop {
            // A leader has granted no lease, so its core need not be woken.
            while self.leads() {
                pulse(self.context.options.heartbeat).await;
            }
            let current = self.lease().await?;
            if let Some(lease) = &current
                && current != handled
            {
                self.take_turns(lease).await?;
                handled = current;
            } else {
                pulse(self.context.options.heartbeat).await;
            }
        }
    }

    fn leads(&self) -> bool {
        let server = self.raft.server_metrics();
        server.borrow_watched().state.is_leader()
    }

    /// Returns the latest lease, even if it has ended. Returns `None` unless this node is a voter
    /// that follows a leader.
    async fn lease(&self) -> Result<Option<GrantedLease>, Fatal<Types>> {
        let me = self.context.dir.identity().node_id;
        let reading = self.raft.with_raft_state(move |state| {
            let (vote, members) = (state.vote_ref(), state.membership_state.effective());
            let leader = vote.leader_id.node_id;
            let lease = GrantedLease {
                leader,
                member: members.get_node(&leader)?.clone(),
                renewed: state.vote_last_modified()?,
                successors: members.voter_ids().filter(|id| *id != leader).collect(),
            };
            (vote.committed && lease.successors.contains(&me)).then_some(lease)
        });
        reading.await
    }

    /// Waits for each turn of this node after `lease`, and stands if the leader seems gone. Returns
    /// early if the leader has renewed the lease, or if this node has voted since.
    async fn take_turns(&self, lease: &GrantedLease) -> Result<(), Fatal<Types>> {
        let me = self.context.dir.identity().node_id;
        for turn in turns(&self.context.options, &lease.successors, me) {
            sleep(turn.saturating_sub(lease.renewed.elapsed())).await;
            if !self.is_latest(lease).await? {
                break;
            }
            // While this node tries to connect, it may vote for a candidate. It must not compete
            // with that candidate, so the lease is compared again.
            if (self.has_made_way(lease) || self.seems_dead(lease).await)
                && self.may_stand()
                && self.is_latest(lease).await?
            {
                tracing::info!(
                    leader = lease.leader,
                    "the leader refuses connections or has made way, so this node asks for votes"
                );
                let with_pre_vote = true;
                self.raft.trigger().elect(with_pre_vote).await?;
            }
        }
        Ok(())
    }

    async fn is_latest(&self, lease: &GrantedLease) -> Result<bool, Fatal<Types>> {
        Ok(self.lease().await?.as_ref() == Some(lease))
    }

    /// Returns whether the leader has announced its failure at about the time of its last message, or later.
    fn has_made_way(&self, lease: &GrantedLease) -> bool {
        let failed = self.context.health.condition.lock().failed_leaders;
        let age_max = lease.renewed.elapsed() + times::lease(&self.context.options);
        failed.is_some_and(|(_, at)| now() - at < age_max)
    }

    /// Returns whether a new connection to the leader fails at once. A proxy in front of a dead
    /// process accepts the connection and closes it. The content of a response does not matter.
    async fn seems_dead(&self, lease: &GrantedLease) -> bool {
        let PeerContext { dir, options, .. } = &*self.context;
        let (id, member) = (lease.leader, &lease.member);
        let asking = ask_member::<Readiness>(dir, &self.call, Call::CanLead, id, member, &[]);
        matches!(
            timeout(times::lease(options), asking).await,
            Ok(Err(CallError::Connect(_)
                | CallError::Certificate(_)
                | CallError::Lost(_)))
        )
    }

    /// Returns whether this node may vote for itself. For a triggered election, the core checks its
    /// own lease, but ignores that [`crate::health::vote_gate`] has disabled elections.
    fn may_stand(&self) -> bool {
        self.context.readiness() == Readiness::Ready && !self.context.abstains()
    }
}

/// Returns the times after the leader's last message at which node `me` stands.
///
/// The highest id is first, because the core prefers it among the candidates of one term. If an
/// election takes longer than a turn, the next voter therefore does not overrule it.
fn turns(options: &Options, successors: &[u64], me: u64) -> Vec<Duration> {
    // On a fast network, an election ends within this time.
    let step = options.heartbeat / 2;
    // The lease does not end at exactly the same moment on all voters.
    let first = times::lease(options) + step / 2;
    let order = (0..ROUNDS).flat_map(|_| successors.iter().rev());
    let mine = order.zip(0..).filter(|(id, _)| **id == me);
    mine.map(|(_, number)| first + step * number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_stand_one_after_the_other_once_the_lease_has_ended() {
        let of = |me| turns(&Options::default(), &[2, 7], me);
        assert_eq!(of(7), [725, 825].map(Duration::from_millis));
        assert_eq!(of(2), [775, 875].map(Duration::from_millis));
    }
}
