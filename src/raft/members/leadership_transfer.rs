//! Transfers leadership to another voter.
//!
//! Once a transfer has started, the core of the old leader accepts no writes, serves no reads and sends no heartbeats. If the
//! chosen node is down or stopping, lags behind, or must still refuse votes ([`crate::health::vote_gate`]), the cluster has no
//! leader until an election. This node therefore first asks all other voters whether they can take over.
//!
//! Nodes of the first release do not support that request, so this node estimates their response. If it learned of a node's latest
//! process start only recently, it assumes that the node must still refuse votes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::now;
use tokio::sync::Mutex;
use tokio::time::timeout_at;

use crate::core::{
    Cause, DiskLevel, Member, MemberError, RaftMetrics as Metrics, Transferred, is_removed, times,
};
use crate::health::{PeerContext, contact, overview};
use crate::members::reports::Reporter;
pub use crate::members::successor::Reason;
use crate::members::successor::{Ability, Waits, check_target, choose, judge};
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Candidacy, LeaderReport, MemberReport, Readiness};

/// Handle for leadership transfers. Clones share its state.
#[derive(Clone)]
pub struct HandOver {
    context: Arc<PeerContext>,
    raft: Raft,
    reporter: Reporter,
    waits: Waits,
    /// Held during a transfer, so that only one runs at a time. A second transfer would mistake the result of the first one for
    /// its own.
    running: Arc<Mutex<()>>,
}

impl HandOver {
    pub fn new(context: Arc<PeerContext>, raft: Raft, call: UnaryCall) -> HandOver {
        let lease = times::lease(&context.options);
        let waits = Waits {
            lease,
            gate: times::vote_gate(&context.options) + lease / 2,
        };
        HandOver {
            reporter: Reporter {
                context: context.clone(),
                call,
            },
            context,
            raft,
            waits,
            running: Arc::default(),
        }
    }

    /// See [`crate::handle::RaftHandle::hand_over`].
    pub async fn stop(&self, deadline: Instant) -> Result<(), MemberError> {
        // The flag is set first. Otherwise, another stopping node could still transfer its leadership to this one.
        self.context.stopping.store(true, Ordering::SeqCst);
        self.run(deadline).await
    }

    /// Transfers leadership to the most suitable voter. Does nothing if this node is not the leader.
    pub async fn run(&self, deadline: Instant) -> Result<(), MemberError> {
        match self.transfer(Reason::Leaving, None, deadline).await {
            Ok(_) | Err(MemberError::NotLeader(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// See [`crate::handle::RaftHandle::transfer`].
    pub async fn transfer(
        &self,
        reason: Reason,
        to: Option<u64>,
        deadline: Instant,
    ) -> Result<Transferred, MemberError> {
        let Ok(_running) = timeout_at(deadline.into(), self.running.lock()).await else {
            let why = "another leadership transfer is in progress".to_owned();
            return Err(MemberError::NoHeir(why));
        };
        let seen = self.raft.metrics().borrow_watched().clone();
        if seen.state == ServerState::Leader && to == Some(seen.id) {
            self.context.health.condition.lock().chosen_for = Some(seen.current_term);
            return Ok(Transferred {
                leader: seen.id,
                term: seen.current_term,
                moved: false,
            });
        }
        let mut target = self.find_target(reason, to, deadline).await?;
        if reason == Reason::Request {
            self.announce_choice(target, &seen).await;
        }
        loop {
            tracing::info!("transferring leadership to node {target}");
            let triggered = self.raft.trigger().transfer_leader(target).await;
            triggered.map_err(|fatal| MemberError::Unknown(fatal.to_string()))?;
            if let Some(transferred) = self
                .wait_successor(target, seen.current_term, deadline)
                .await?
            {
                return Ok(transferred);
            }
            tracing::warn!("node {target} can no longer take over leadership");
            // This node has already stopped acting as the leader, so any voter is now a better leader than none, even if the
            // caller requested a particular one.
            let next = self.find_target(Reason::Leaving, None, deadline).await;
            target = next.map_err(|error| match error {
                MemberError::NoHeir(why) => MemberError::Unknown(why),
                other => other,
            })?;
        }
    }

    /// Tells `target` that an operator has chosen it, so that it does not hand over to a voter with a higher priority.
    async fn announce_choice(&self, target: u64, seen: &Metrics) {
        let Some(member) = seen.membership_config.get_node(&target) else {
            return;
        };
        let report = LeaderReport {
            chosen_for: Some(seen.current_term + 1),
            ..self.reporter.report_for(target)
        };
        let told = self
            .reporter
            .exchange((target, member), &report, self.waits.lease / 2);
        if let Err(error) = told.await {
            tracing::debug!("node {target} does not know that it was chosen: {error}");
        }
    }

    /// Returns a voter that can take over leadership now. If `to` is given, only that node is considered. If there is no such
    /// voter yet, but there may be one soon, waits for it. For example, the vote gate of a restarted voter may open, or a new
    /// leader may hear from the other voters.
    async fn find_target(
        &self,
        reason: Reason,
        to: Option<u64>,
        deadline: Instant,
    ) -> Result<u64, MemberError> {
        let began = now();
        let mut is_waiting = false;
        loop {
            let seen = self.raft.metrics().borrow_watched().clone();
            check_target(&seen, to)?;
            let abilities = self.ask_voters(&seen, reason).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            check_target(&seen, to)?;
            let can_vote = reason != Reason::Failure(Cause::DiskHangs);
            let obstacle = match choose(&seen, to, self.waits, &abilities, can_vote) {
                Ok(target) => return Ok(target),
                Err(obstacle) => obstacle,
            };
            // A leader with a problem tries again by itself, and has another way if no voter can take over.
            let is_patient = !matches!(reason, Reason::Failure(_));
            if !is_patient || now() >= deadline.min(began + obstacle.patience) {
                return Err(MemberError::NoHeir(obstacle.why));
            }
            if !is_waiting {
                tracing::debug!("leadership is not transferred yet: {}", obstacle.why);
                is_waiting = true;
            }
            tokio::time::sleep(self.poll()).await;
        }
    }

    /// Waits until a node leads in a term after `term`. Returns `None` if `target` can no longer take over, so that another voter must be chosen.
    async fn wait_successor(
        &self,
        target: u64,
        term: u64,
        deadline: Instant,
    ) -> Result<Option<Transferred>, MemberError> {
        let mut metrics = self.raft.metrics();
        let leads = metrics.wait_until(|now| {
            let is_new = |leader| leader != now.id || now.current_term > term;
            now.current_leader.is_some_and(is_new)
        });
        let led = tokio::select! {
            // Without an order, the choice would be random if both are ready, and a simulation could not be repeated.
            biased;
            led = timeout_at(deadline.into(), leads) => led,
            () = self.wait_unable(target) => return Ok(None),
        };
        match led {
            // The core stands for election itself if its successor does not.
            Ok(Ok(now)) if now.current_leader == Some(now.id) => {
                let why = format!("node {target} did not take over, so this node leads again");
                Err(MemberError::NoHeir(why))
            }
            Ok(Ok(now)) => Ok(Some(Transferred {
                leader: now.current_leader.unwrap_or(target),
                term: now.current_term,
                moved: true,
            })),
            Ok(Err(_)) => Err(MemberError::Unknown("this node stopped".to_owned())),
            Err(_) => {
                let why = format!("node {target} did not take over in time");
                Err(MemberError::Unknown(why))
            }
        }
    }

    /// Waits until node `target` reports that it is stopping, no longer accepts connections, or is removed from the cluster.
    /// Other nodes may already have voted for it by then, so the cluster may have no leader.
    ///
    /// Any other answer is ignored, and so is a missing one. `target` may still win the election, and a second candidate would
    /// take votes from it. A stopping node never becomes able to lead again, so this node never returns to an earlier candidate.
    async fn wait_unable(&self, target: u64) {
        loop {
            tokio::time::sleep(self.poll()).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            let Some(member) = seen.membership_config.get_node(&target) else {
                return;
            };
            if let Ability::Stopping | Ability::Gone =
                self.ask(target, member, Reason::Leaving).await
            {
                return;
            }
        }
    }

    /// Returns the pause between two checks of the voters' ability to take over.
    fn poll(&self) -> Duration {
        self.context.options.heartbeat / 4
    }

    /// Asks all other voters whether they can take over leadership now. A voter that has stopped answering this leader is not
    /// asked.
    async fn ask_voters(&self, seen: &Metrics, reason: Reason) -> BTreeMap<u64, Ability> {
        let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
        let members = seen.membership_config.nodes();
        let others = members.filter(|(id, _)| **id != seen.id && voters.contains(id));
        // After a leader has completed its own removal, it still leads, but the other nodes no longer answer it. Their abilities
        // are therefore estimated.
        let is_gone = is_removed(&seen.committed_membership_config, seen.id);
        let asked = others.map(|(id, member)| async move {
            let is_silent =
                contact::last_response(seen, *id).is_some_and(|ago| ago >= self.waits.lease);
            let ability = match () {
                () if is_silent => Ability::Unable(format!("node {id} has not answered recently")),
                () if is_gone => self.estimate(*id, reason),
                () => self.ask(*id, member, reason).await,
            };
            (*id, ability)
        });
        join_all(asked).await.into_iter().collect()
    }

    async fn ask(&self, id: u64, member: &Member, reason: Reason) -> Ability {
        let report = LeaderReport {
            wants_disk_test: reason == Reason::Failure(Cause::DiskHangs),
            ..self.reporter.report_for(id)
        };
        let limit = self.waits.lease / 2;
        let ability = match self.reporter.exchange((id, member), &report, limit).await {
            Ok(Candidacy { readiness, report }) => match readiness {
                Readiness::Ready => self.judge(id, &report.unwrap_or_default(), reason),
                Readiness::Gated => Ability::Gated,
                Readiness::Stopping => Ability::Stopping,
            },
            Err(CallError::Unsupported) => self.estimate(id, reason),
            Err(CallError::Connect(_) | CallError::Certificate(_)) => Ability::Gone,
            Err(why) => Ability::Unable(format!("node {id} does not answer ({why})")),
        };
        // If no node reaches the client URL of any other, the leadership must not move in circles.
        let must_be_reached = matches!(
            reason,
            Reason::Priority | Reason::Failure(Cause::Unreachable)
        );
        if must_be_reached
            && matches!(ability, Ability::Able(_))
            && let Err(why) = self
                .context
                .health
                .forwarding
                .check(id, member, limit)
                .await
        {
            return Ability::Unfit(format!("the client URL of node {id} does not work: {why}"));
        }
        ability
    }

    fn judge(&self, id: u64, report: &MemberReport, reason: Reason) -> Ability {
        let causes = overview::causes_of_member(&self.context, id, &report.causes);
        let has_room = self.context.health.space.room() == DiskLevel::Enough;
        judge((id, &causes), report, reason, has_room)
    }

    /// Estimates whether node `id` can take over leadership, without asking that node.
    fn estimate(&self, id: u64, reason: Reason) -> Ability {
        let gate = times::vote_gate(&self.context.options);
        if self.context.health.heard.is_new(id, gate) {
            return Ability::Gated;
        }
        self.judge(id, &MemberReport::default(), reason)
    }
}
