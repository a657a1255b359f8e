//! Leadership follows progress: a leader that cannot serve writes makes way for a voter that can.
//!
//! | the leader | does this |
//! |---|---|
//! | has a problem that another voter does not have | hands over to the best voter |
//! | makes no progress, and no voter has its whole log | falls silent, if the others are a healthy majority |
//! | is healthy, and so is a voter with a higher priority | hands over to that voter, unless an operator has chosen the leader |
//!
//! If the others are as slow as the leader, it stays. After a failure it rests: the others are chosen first,
//! and stand for election first. None of this changes a rule for votes, on which the leases depend.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{now, pulse};

use crate::core::{Cause, MemberError, RaftMetrics, is_quorum, times};
use crate::health::{PeerContext, overview};
use crate::members::leadership_transfer::{HandOver, Reason};
use crate::store::Raft;
use crate::wire::{MemberReport, Readiness};

/// The probation of a voter is doubled at most this many times.
const DOUBLINGS_MAX: u32 = 6;
/// A loss of the leadership is forgotten after this many probations without another one.
const LOSS_KEPT_FOR: u32 = 360;

/// Task that decides when this node gives up the leadership.
pub struct Succession {
    context: Arc<PeerContext>,
    raft: Raft,
    hand_over: HandOver,
    /// The last leader that this node has known.
    leader: Option<u64>,
    losses: Losses,
    /// On the leader: since when each voter with a higher priority has been healthy.
    healthy_since: BTreeMap<u64, Instant>,
    /// The problem that could not be escaped, and the time of the last attempt.
    tried: Option<(Cause, Instant)>,
}

/// How often each node has lately lost the leadership, and when it did so last.
#[derive(Default)]
struct Losses(BTreeMap<u64, (u32, Instant)>);

impl Losses {
    fn count(&self, id: u64, probation: Duration) -> u32 {
        let loss = self.0.get(&id);
        let recent = loss.filter(|(_, at)| now() - *at < probation * LOSS_KEPT_FOR);
        recent.map_or(0, |(count, _)| *count)
    }

    fn add(&mut self, id: u64, probation: Duration) {
        self.0.insert(id, (self.count(id, probation) + 1, now()));
    }

    /// Returns how long node `id` must be healthy. A node that crashes whenever it leads cannot remember that
    /// itself. The first loss does not count, because every restart causes one.
    fn probation(&self, id: u64, shortest: Duration) -> Duration {
        let doublings = self.count(id, shortest).saturating_sub(1);
        shortest * (1 << doublings.min(DOUBLINGS_MAX))
    }
}

impl Succession {
    pub fn new(context: Arc<PeerContext>, raft: Raft, hand_over: HandOver) -> Succession {
        Succession {
            context,
            raft,
            hand_over,
            leader: None,
            losses: Losses::default(),
            healthy_since: BTreeMap::new(),
            tried: None,
        }
    }

    /// Runs as long as the node.
    pub async fn run(mut self) {
        loop {
            pulse(self.context.options.heartbeat).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            self.note_leader(seen.current_leader);
            let health = &self.context.health;
            if seen.state != ServerState::Leader || health.silence.has_resigned(seen.current_term) {
                self.healthy_since.clear();
                self.tried = None;
                continue;
            }
            let worst = health.condition.lock().causes.first().copied();
            match worst {
                // Another leader would have the same problem.
                Some(Cause::MajorityFull | Cause::StateDisputed) => {}
                Some(_) if mutants::on(Mutant::FailedLeaderStays) => {}
                Some(cause) => self.escape(cause, &seen).await,
                None => {
                    self.tried = None;
                    self.follow_priority(&seen).await;
                }
            }
        }
    }

    fn note_leader(&mut self, leader: Option<u64>) {
        if let Some(new) = leader
            && let Some(old) = self.leader.replace(new)
            && old != new
        {
            let probation = times::probation(&self.context.options);
            self.losses.add(old, probation);
        }
    }

    /// Makes way for a voter that does not have the problem `cause`, if there is one.
    async fn escape(&mut self, cause: Cause, seen: &RaftMetrics) {
        let options = &self.context.options;
        let last = self.tried.filter(|(tried, _)| *tried == cause);
        if last.is_some_and(|(_, at)| now() - at < times::report_every(options)) {
            return;
        }
        // The rest begins before the transfer, or this node would stand again if the transfer failed. Free space needs no
        // rest, because the others see exactly when it has returned.
        if !matches!(cause, Cause::DiskLow | Cause::DiskFull) {
            self.context.health.condition.lock().rests_until = Some(now() + times::rest(options));
        }
        let deadline = now() + times::abstention(options);
        let transfer = self
            .hand_over
            .transfer(Reason::Failure(cause), None, deadline);
        let problem = cause.description();
        match transfer.await {
            Ok(to) => tracing::info!("node {} leads now, because this node {problem}", to.leader),
            Err(MemberError::NoHeir(_)) if cause.is_stall() && self.others_can_elect(seen) => {
                tracing::warn!("this node {problem}, so it lets the others elect another leader");
                let silence = &self.context.health.silence;
                silence.resign(seen.current_term, options);
            }
            Err(why) if last.is_none() => tracing::warn!("cannot transfer leadership: {why}"),
            Err(_) => {}
        }
        self.tried = Some((cause, now()));
    }

    /// Returns the report of member `id` if it is younger than `age_max`, and that member can stand for election.
    fn report_of(&self, id: u64, age_max: Duration) -> Option<MemberReport> {
        let facts = self.context.health.condition.lock();
        let heard = facts.of_member(id, age_max)?;
        let is_ready = heard.readiness == Readiness::Ready;
        is_ready.then(|| heard.report.clone().unwrap_or_default())
    }

    /// Returns whether a majority without this node could commit entries. Its members may lack entries of this
    /// leader, which is the reason for the silence.
    fn others_can_elect(&self, seen: &RaftMetrics) -> bool {
        let options = &self.context.options;
        // With a long lease, a report counts for longer than a stall takes. One from before the
        // stall can be that of a member which has stopped since.
        let age_max = times::report_age_max(options).min(times::stall(options));
        let is_able = |id| {
            self.report_of(id, age_max).is_some_and(|report| {
                let causes = overview::causes_of_member(&self.context, id, &report.causes);
                let is_own = |cause: &Cause| cause.is_stall() || *cause == Cause::DiskFull;
                !report.is_slow && !causes.iter().any(is_own)
            })
        };
        let configs = seen.membership_config.get_joint_config();
        is_quorum(configs, |id| id != seen.id && is_able(id))
    }

    /// Hands over to the voter with the highest priority above that of this node, once it has passed its probation.
    async fn follow_priority(&mut self, seen: &RaftMetrics) {
        let condition = &self.context.health.condition;
        if condition.lock().chosen_for == Some(seen.current_term) {
            return;
        }
        let own = condition.profile.get().map_or(0, |own| own.priority);
        let age_max = times::report_age_max(&self.context.options);
        let priority_if_better = |id| {
            let report = self.report_of(id, age_max)?;
            let is_healthy = !report.is_slow
                && !report.is_resting
                && overview::causes_of_member(&self.context, id, &report.causes).is_empty();
            let priority = report.profile.priority;
            (is_healthy && priority > own).then_some((id, priority))
        };
        let voters = seen.membership_config.voter_ids();
        let better: BTreeMap<u64, u64> = voters.filter_map(priority_if_better).collect();
        self.healthy_since.retain(|id, _| better.contains_key(id));
        let probation = times::probation(&self.context.options);
        let mut best = None;
        for (id, priority) in better {
            let since = *self.healthy_since.entry(id).or_insert_with(now);
            if now() - since >= self.losses.probation(id, probation) {
                best = best.max(Some((priority, id)));
            }
        }
        let Some((_, id)) = best else { return };
        tracing::info!("node {id} has a higher priority, and is healthy");
        let deadline = now() + times::abstention(&self.context.options);
        let transfer = self
            .hand_over
            .transfer(Reason::Priority, Some(id), deadline);
        if let Err(why) = transfer.await {
            tracing::warn!("cannot transfer leadership to node {id}: {why}");
            self.losses.add(id, probation);
        }
        self.healthy_since.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_keeps_losing_the_leadership_waits_longer_each_time() {
        let (mut losses, shortest) = (Losses::default(), Duration::from_secs(10));
        let waits = [(); 9].map(|()| {
            let wait = losses.probation(1, shortest).as_secs();
            losses.add(1, shortest);
            wait
        });
        assert_eq!(waits, [10, 10, 20, 40, 80, 160, 320, 640, 640]);
        assert_eq!(losses.probation(2, shortest), shortest);
    }
}
