//! Transfers leadership to another voter.
//!
//! Once a transfer has started, the core of the old leader accepts no writes, serves no reads and sends no heartbeats. If the
//! chosen node is down or stopping, lags behind, or must still refuse votes ([`crate::health::vote_gate`]), the cluster has no
//! leader until an election. This node therefore first asks all other voters whether they can take over.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::now;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::timeout_at;

use crate::core::{
    Cause, DiskLevel, Member, MemberError, RaftMetrics as Metrics, Transferred, is_quorum,
    is_removed, times,
};
use crate::health::{Fitness, PeerContext, contact, overview};
use crate::members::reports::Reporter;
pub use crate::members::successor::Reason;
use crate::members::successor::{
    Ability, Candidate, Leader, Poll, Voter, Waits, check_target, judge,
};
use crate::members::trial::last_call;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Candidacy, LeaderReport, MemberReport, Readiness};

/// The result of the attempt of a leader to make way.
#[derive(Clone, Copy, Debug)]
pub enum Escape {
    /// This node leads now.
    HandedOver(u64),
    /// No voter has the whole log, so the leader is silent until the others have elected one.
    Resigned,
    /// The problem has ended while the voters were asked, so the leader stays.
    Recovered,
}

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
        let _running = self.take_turn(deadline).await?;
        let seen = self.raft.metrics().borrow_watched().clone();
        if seen.state == ServerState::Leader && to == Some(seen.id) {
            self.context.health.condition.lock().chosen_for = Some(seen.current_term);
            return Ok(Transferred {
                leader: seen.id,
                term: seen.current_term,
                moved: false,
            });
        }
        let target = self.find_target(reason, to, deadline).await?;
        // The target is told before it leads, or it could hand over to a voter with a higher priority first.
        if reason == Reason::Request {
            tracing::info!("an operator has asked for another leader");
            self.announce_choice(target, &seen).await;
        }
        self.move_to(target, seen.current_term, deadline).await
    }

    /// Makes way for a voter that is clearly better than this leader, which has the problem `cause`. `predecessors` is the number of
    /// leaders in a row that have made way before it. The call does not wait for such a voter.
    pub async fn escape(&self, cause: Cause, predecessors: u32) -> Result<Escape, MemberError> {
        let (health, options) = (&self.context.health, &self.context.options);
        let _running = self.take_turn(now() + times::abstention(options)).await?;
        let (poll, seen) = self.ask_voters(Reason::Failure(cause), None).await?;
        if !self.still_has(cause) {
            return Ok(Escape::Recovered);
        }
        let lacks_space = matches!(cause, Cause::DiskLow | Cause::DiskFull);
        let target = match poll.choose(&seen, None, self.waits) {
            Ok(target) => Some(target),
            Err(_) if !lacks_space && poll.can_others_elect(&seen) => None,
            Err(obstacle) => return Err(MemberError::NoHeir(obstacle.why)),
        };
        let count = predecessors.saturating_add(1);
        {
            let mut facts = health.condition.lock();
            facts.failed_leaders = Some((count, now()));
            // The rest begins before the transfer, or this node would stand again if the transfer failed. Free space needs no
            // rest, because the others see exactly when it has returned.
            if !lacks_space {
                facts.rests_until = Some(now() + times::rest(options));
            }
        }
        let Some(target) = target else {
            health.silence.resign(seen.current_term, options);
            self.reporter.announce_failure(&seen, count);
            return Ok(Escape::Resigned);
        };
        self.reporter.announce_failure(&seen, count);
        let deadline = now() + times::abstention(options);
        let moved = self.move_to(target, seen.current_term, deadline).await?;
        Ok(Escape::HandedOver(moved.leader))
    }

    fn still_has(&self, cause: Cause) -> bool {
        let PeerContext {
            health,
            log,
            options,
            ..
        } = &*self.context;
        // A slow disk counts as hanging only towards the end of each write.
        let is_disk_slow = log.last_write_duration() > times::flush_hang(options);
        health.condition.lock().causes.contains(&cause)
            || (cause == Cause::DiskHangs && is_disk_slow)
    }

    async fn take_turn(&self, deadline: Instant) -> Result<MutexGuard<'_, ()>, MemberError> {
        let turn = timeout_at(deadline.into(), self.running.lock()).await;
        let why = "another leadership transfer is in progress";
        turn.map_err(|_| MemberError::NoHeir(why.to_owned()))
    }

    /// Ends the leadership of this node in `term`, and waits until `target` or another voter leads.
    async fn move_to(
        &self,
        mut target: u64,
        term: u64,
        deadline: Instant,
    ) -> Result<Transferred, MemberError> {
        loop {
            tracing::info!("transferring leadership to node {target}");
            let triggered = self.raft.trigger().transfer_leader(target).await;
            triggered.map_err(|fatal| MemberError::Unknown(fatal.to_string()))?;
            if let Some(transferred) = self.wait_successor(target, term, deadline).await? {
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
            .exchange((target, member), &report, self.waits.lease);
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
            let (poll, seen) = self.ask_voters(reason, to).await?;
            let obstacle = match poll.choose(&seen, to, self.waits) {
                Ok(target) => return Ok(target),
                Err(obstacle) => obstacle,
            };
            if now() >= deadline.min(began + obstacle.patience) {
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
                self.ask(target, member, Reason::Leaving).await.ability
            {
                return;
            }
        }
    }

    /// Returns the pause between two checks of the voters' ability to take over.
    fn poll(&self) -> Duration {
        self.context.options.heartbeat / 4
    }

    /// Asks all other voters whether they can take over leadership now. Also returns the metrics after their responses.
    async fn ask_voters(
        &self,
        reason: Reason,
        to: Option<u64>,
    ) -> Result<(Poll, Metrics), MemberError> {
        let seen = &self.raft.metrics().borrow_watched().clone();
        check_target(seen, to)?;
        let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
        let members = seen.membership_config.nodes();
        let others = members.filter(|(id, _)| **id != seen.id && voters.contains(id));
        // After a leader has completed its own removal, it still leads, but the other nodes no longer answer it. Their abilities
        // are therefore estimated.
        let is_gone = is_removed(&seen.committed_membership_config, seen.id);
        let asked = others.map(|(&id, member)| async move {
            let voter = if !self.is_worth_asking(seen, id, reason) {
                Ability::Unable(Fitness::Silent.describe(id)).into()
            } else if is_gone {
                self.estimate(id, reason)
            } else {
                self.ask(id, member, reason).await
            };
            (id, voter)
        });
        let unanswered = |id| {
            (
                id,
                Ability::Unable(format!("node {id} does not answer")).into(),
            )
        };
        let mut asked = FuturesUnordered::from_iter(asked);
        let others = voters.iter().copied().filter(|id| *id != seen.id);
        let mut poll = Poll {
            voters: BTreeMap::from_iter(others.map(unanswered)),
            can_leader_vote: reason != Reason::Failure(Cause::DiskHangs),
        };
        let began = now();
        let mut until = began + self.limit(reason);
        while let Ok(Some((id, voter))) = timeout_at(until.into(), asked.next()).await {
            poll.voters.insert(id, voter);
            let may_resign = matches!(reason, Reason::Failure(_)) && poll.can_others_elect(seen);
            if may_resign || poll.choose(seen, to, self.waits).is_ok() {
                until = until.min(last_call(began, self.waits.lease));
            }
        }
        // The responses have taken time, in which this node may have lost the leadership, or the target its vote.
        let seen = self.raft.metrics().borrow_watched().clone();
        check_target(&seen, to)?;
        Ok((poll, seen))
    }

    /// Returns false if voter `id` has stopped answering. Behind a congested link, a voter can miss all heartbeats, and still answer
    /// the reports. A leader with a problem needs that voter, while one that leaves must not wait for it.
    fn is_worth_asking(&self, seen: &Metrics, id: u64, reason: Reason) -> bool {
        let facts = self.context.health.condition.lock();
        let has_reported = facts.of_member(id, &self.context.options).is_some();
        // A leader that has had the time to stall has also had the time to hear from each voter.
        let may_be_new = !matches!(reason, Reason::Failure(cause) if cause.is_stall());
        contact::last_response(seen, id).map_or(may_be_new, |ago| ago < self.waits.lease)
            || (has_reported && matches!(reason, Reason::Failure(_)))
    }

    /// Returns how long a voter may need for its response.
    fn limit(&self, reason: Reason) -> Duration {
        if reason.needs_trial() {
            self.waits.lease + times::trial(&self.context.options)
        } else {
            self.waits.lease
        }
    }

    async fn ask(&self, id: u64, member: &Member, reason: Reason) -> Voter {
        let members = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        let report = LeaderReport {
            wants_disk_test: reason == Reason::Failure(Cause::DiskHangs),
            trial_among: reason
                .needs_trial()
                .then(|| members.get_joint_config().clone()),
            ..self.reporter.report_for(id)
        };
        let limit = self.limit(reason);
        let ability = match self.reporter.exchange((id, member), &report, limit).await {
            Ok(Candidacy { readiness, report }) => match readiness {
                Readiness::Ready => return self.judge(id, report.unwrap_or_default(), reason),
                Readiness::Gated => Ability::Gated,
                Readiness::Stopping => Ability::Stopping,
            },
            Err(CallError::Connect(_) | CallError::Certificate(_)) => Ability::Gone,
            Err(why) => Ability::Unable(format!("node {id} does not answer ({why})")),
        };
        ability.into()
    }

    fn judge(&self, id: u64, report: MemberReport, reason: Reason) -> Voter {
        let (context, seen) = (&self.context, self.raft.metrics().borrow_watched().clone());
        let member = overview::observe(context, &seen, id);
        let configs = seen.membership_config.get_joint_config();
        let voters = BTreeSet::from_iter(seen.membership_config.voter_ids());
        let is_linked = |id: &&u64| overview::fitness(context, &seen, **id).is_linked();
        let linked_voters = voters.iter().filter(is_linked).count();
        let has_room = context.health.space.room() == DiskLevel::Enough;
        let facts = context.health.condition.lock();
        let is_reached = match &report.support {
            Some(support) => is_quorum(configs, |id| support.forwarders.contains(&id)),
            None => !facts.client_failures.contains_key(&id),
        };
        let candidate = Candidate {
            id,
            fitness: member.judge(&context.options),
            causes: &member.causes,
            report: &report,
            is_reached,
        };
        let leader = Leader {
            reason,
            has_room,
            linked_voters,
            delay: facts
                .delay()
                .max(facts.uncommitted / times::WRITES_PER_ENTRY),
            disk_delay_max: times::successor_disk(&context.options),
        };
        Voter {
            ability: judge(candidate, leader),
            support: report.support,
        }
    }

    /// Estimates whether node `id` can take over leadership, without asking that node. One that has just started must still
    /// refuse votes.
    fn estimate(&self, id: u64, reason: Reason) -> Voter {
        let gate = times::vote_gate(&self.context.options);
        if self.context.health.heard.is_new(id, gate) {
            return Ability::Gated.into();
        }
        self.judge(id, MemberReport::default(), reason)
    }
}
