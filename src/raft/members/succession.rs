//! Leadership follows progress: a leader that cannot serve writes makes way for a voter that can.
//!
//! | the leader | does this |
//! |---|---|
//! | has a problem, and another voter is clearly better | hands over to the best voter |
//! | has a problem other than space, and that voter lacks entries | falls silent, if the others are a healthy majority |
//! | is healthy, and so is a voter with a higher priority | hands over to that voter, unless an operator has chosen the leader |
//!
//! If the others are as slow as the leader, it stays. After a failure it rests: the others are chosen first,
//! and stand for election first. If its successor fails too, the problem is probably not that of one node, so
//! each further leader waits twice as long. None of this changes a rule for votes, on which the leases depend.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{now, pulse};

use crate::core::{Cause, RaftMetrics, times};
use crate::health::{PeerContext, overview};
use crate::members::leadership_transfer::{Escape, HandOver, Reason};
use crate::store::Raft;
use crate::wire::Readiness;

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
    /// On the leader: its recent problems.
    trouble: Option<Trouble>,
}

/// A time in which this leader has problems, perhaps with pauses.
struct Trouble {
    /// The number of leaders in a row that have made way just before it.
    predecessors: u32,
    next_attempt: Instant,
    last_seen: Instant,
    /// The problem for which the log says that no voter can take over.
    logged: Option<Cause>,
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
            trouble: None,
        }
    }

    /// Runs as long as the node.
    pub async fn run(mut self) {
        let mut term = 0;
        loop {
            pulse(self.context.options.heartbeat).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            self.note_leader(seen.current_leader);
            // A leader whose transfer has failed can win the next term itself.
            if std::mem::replace(&mut term, seen.current_term) != seen.current_term {
                self.trouble = None;
            }
            let health = &self.context.health;
            if seen.state != ServerState::Leader || health.silence.has_resigned(seen.current_term) {
                self.healthy_since.clear();
                self.trouble = None;
                continue;
            }
            let worst = health.condition.lock().causes.first().copied();
            match worst {
                // Another leader would have the same problem.
                Some(Cause::MajorityFull | Cause::StateDisputed) => {}
                // It is being replaced. If commits wait for it, they stall, which is the worse problem.
                Some(Cause::SnapshotDamaged) => {}
                Some(_) if mutants::on(Mutant::FailedLeaderStays) => {}
                Some(cause) => self.escape(cause).await,
                None => {
                    // A problem that comes and goes keeps its record. Each pause would otherwise restart the backoff, and this
                    // leader might never make way.
                    let memory = times::probation(&self.context.options);
                    self.trouble
                        .take_if(|trouble| now() - trouble.last_seen > memory);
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

    /// Makes way for a voter that does not have the problem `cause`, if there is one and an attempt is due.
    async fn escape(&mut self, cause: Cause) {
        let options = &self.context.options;
        let trouble = self.trouble.get_or_insert_with(|| {
            let failed = self.context.health.condition.lock().failed_leaders;
            let recent = failed.filter(|(_, at)| now() - *at < times::probation(options));
            let predecessors = recent.map_or(0, |(count, _)| count);
            Trouble {
                predecessors,
                next_attempt: now() + times::backoff(options, predecessors),
                last_seen: now(),
                logged: None,
            }
        });
        trouble.last_seen = now();
        if now() < trouble.next_attempt && !mutants::on(Mutant::NoBackoff) {
            return;
        }
        let problem = cause.description();
        match self.hand_over.escape(cause, trouble.predecessors).await {
            Ok(Escape::HandedOver(to)) => {
                tracing::info!("node {to} leads now, because this node {problem}");
            }
            Ok(Escape::Resigned) => {
                tracing::warn!("this node {problem}, so it lets the others elect another leader");
            }
            Ok(Escape::Recovered) => {}
            Err(why) => {
                if trouble.logged.replace(cause) != Some(cause) {
                    tracing::warn!("cannot transfer leadership: {why}");
                }
            }
        }
        trouble.next_attempt = now() + times::report_every(options);
    }

    /// Returns the priority of voter `id`, if it has no problem at all.
    fn priority_if_flawless(&self, seen: &RaftMetrics, id: u64) -> Option<u64> {
        let options = &self.context.options;
        let member = overview::observe(&self.context, seen, id);
        let facts = self.context.health.condition.lock();
        let heard = facts.of_member(id, options)?;
        let report = heard.report.as_ref()?;
        let is_flawless = member.is_flawless(options)
            && heard.readiness == Readiness::Ready
            && !report.is_slow
            && !report.is_resting;
        is_flawless.then_some(report.profile.priority)
    }

    /// Hands over to the voter with the highest priority above that of this node, once it has passed its probation.
    async fn follow_priority(&mut self, seen: &RaftMetrics) {
        let condition = &self.context.health.condition;
        if condition.lock().chosen_for == Some(seen.current_term) {
            return;
        }
        let own = condition.profile.get().map_or(0, |own| own.priority);
        let priority_if_better = |id| {
            let priority = self.priority_if_flawless(seen, id)?;
            (priority > own).then_some((id, priority))
        };
        let voters = seen.membership_config.voter_ids();
        let better: BTreeMap<u64, u64> = voters.filter_map(priority_if_better).collect();
        // A probation must be unbroken, so a voter with any flaw begins again.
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
            // An attempt can interrupt the writes, so a voter that keeps failing to take over is tried ever more rarely.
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
