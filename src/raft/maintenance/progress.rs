//! Measures whether each step of a write makes progress on this node: the disk, the commit, the replication to
//! each member, and the state. The result is the [`Condition`](crate::health::Condition) of the node.
//!
//! This task must go on when any of these steps hangs, so it reads only values in memory, and waits for nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{LogId, now, pulse, watch};

use crate::core::{Cause, DiskLevel, Faults, RaftMetrics, is_quorum, times};
use crate::health::condition::{Facts, Stall};
use crate::health::{LastContact, PeerContext, Suspensions, contact};
use crate::maintenance::consistency_check::Compared;
use crate::maintenance::watchdog::report_unless_stopping;
use crate::store::Raft;
use crate::write::queue::Queue;

/// Task that measures the progress of this node.
pub struct ProgressWatch {
    pub context: Arc<PeerContext>,
    pub raft: Raft,
    pub queue: Arc<Queue>,
    /// The last entry that the state machine has applied.
    pub applied: watch::Receiver<Option<LogId>>,
    pub contact: LastContact,
    pub compared: Compared,
    pub faults: Faults,
}

/// The stalls that are being measured, each with the last log index that has passed its step.
#[derive(Default)]
struct Stalls {
    apply: Stall<Option<u64>>,
    commit: Stall<Option<u64>>,
    /// On the leader, for each member. The second number counts the bytes of a snapshot in transit.
    replication: BTreeMap<u64, Stall<(Option<u64>, u64)>>,
}

/// How the replication to one member goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replication {
    /// The member has all entries, or comes closer to that.
    Advances,
    /// The member answers, but acknowledges no entries.
    Stalls,
    /// The member does not answer.
    Silent,
}

impl ProgressWatch {
    /// Runs as long as the node. If the log has not finished a write for [`Options::flush_abort`](crate::Options::flush_abort),
    /// the node stops. Time during which the process was suspended does not count, because the work may have finished long
    /// before the process could notice it.
    pub async fn run(self) {
        let (options, log) = (&self.context.options, &self.context.log);
        let mut suspensions = Suspensions::new(now(), options.heartbeat, options.election_min);
        let (mut stalls, mut probed, mut last_leader) = (Stalls::default(), now(), now());
        loop {
            // The age is read before suspensions are detected. Otherwise, it could include a suspension that has not been detected
            // yet.
            let (oldest, now) = (log.oldest_unflushed(), now());
            suspensions.tick(now);
            let unflushed = suspensions.awake(now, oldest);
            if unflushed > options.flush_abort {
                let millis = unflushed.as_millis();
                let what = format!("the disk of the log has not finished a write for {millis} ms");
                return report_unless_stopping(&self.faults, &what).await;
            }
            if now - probed >= times::probe_every(options) && !mutants::on(Mutant::IdleDiskTrusted)
            {
                probed = now;
                // The watchdog of the log reports a failure.
                log.probe(Box::new(drop));
            }
            let seen = self.raft.metrics().borrow_watched().clone();
            let causes = self.measure(&mut stalls, &seen, unflushed);
            last_leader = last_leader.max(self.last_leader(&seen).unwrap_or(last_leader));
            self.publish(&causes, now.saturating_duration_since(last_leader));
            pulse(options.heartbeat).await;
        }
    }

    /// Returns the present problems of this node. `unflushed` is the age of the oldest unfinished write to the log. Each call counts
    /// as one heartbeat interval, so a suspension of the process is no stall.
    fn measure(
        &self,
        stalls: &mut Stalls,
        seen: &RaftMetrics,
        unflushed: Duration,
    ) -> BTreeSet<Cause> {
        let PeerContext {
            options,
            health,
            snapshots,
            ..
        } = &*self.context;
        let mut causes: BTreeSet<Cause> = health.space.room().cause().into_iter().collect();
        let committed = seen.local_committed.map(|id| id.index);
        let applied = self.applied.borrow().map(|id| id.index);
        // The installation of a snapshot has no steps that could be measured.
        let is_applying = committed > applied && snapshots.transfers().receiving().is_none();
        let unapplied = stalls
            .apply
            .observe(applied, is_applying, options.heartbeat);
        let (flush_hang, apply_stall) = (times::flush_hang(options), times::apply_stall(options));
        // The state waits for the disk, so a disk that hangs explains both.
        if unflushed > flush_hang {
            causes.insert(Cause::DiskHangs);
        } else if unapplied > apply_stall {
            causes.insert(Cause::ApplyStalls);
        }
        // The margin ensures that nodes with the same speed know themselves to be slow before their leader stalls.
        if unflushed > flush_hang / 2 || unapplied > apply_stall / 2 {
            health.condition.lock().slow_until = Some(now() + times::stall(options));
        }
        let leads = seen.state == ServerState::Leader;
        let is_committing = leads && seen.last_log_index > committed;
        let uncommitted = stalls
            .commit
            .observe(committed, is_committing, options.heartbeat);
        let replication = self.replication(stalls, seen);
        let mut facts = health.condition.lock();
        let lacking = replication
            .iter()
            .filter(|(_, how)| **how == Replication::Stalls);
        facts.lacking = lacking.map(|(id, _)| *id).collect();
        if leads {
            causes.extend(self.causes_of_leader(&facts, seen, &replication, uncommitted));
        }
        causes
    }

    /// Judges the replication to each member, if this node leads.
    fn replication(&self, stalls: &mut Stalls, seen: &RaftMetrics) -> BTreeMap<u64, Replication> {
        let options = &self.context.options;
        let members = seen.membership_config.nodes();
        // A distant replica may be slower than any limit.
        let watched = members.filter(|(id, member)| {
            seen.state == ServerState::Leader && **id != seen.id && !member.replica
        });
        let watched: BTreeSet<u64> = watched.map(|(id, _)| *id).collect();
        stalls.replication.retain(|id, _| watched.contains(id));
        let sending = self.context.snapshots.transfers().sending();
        let mut judge = |id: &u64| {
            let matched = contact::matched(seen, *id);
            let snapshot = sending.iter().find(|transfer| transfer.peer == *id);
            let installs = snapshot.is_some_and(|snapshot| snapshot.done >= snapshot.total);
            // The stall of a member that was away begins with its return.
            let answers =
                contact::last_response(seen, *id).is_some_and(|ago| ago < times::stall(options));
            let is_waiting = matched < seen.last_log_index && answers && !installs;
            let done = (matched, snapshot.map_or(0, |snapshot| snapshot.done));
            let stall = stalls.replication.entry(*id).or_default();
            if stall.observe(done, is_waiting, options.heartbeat) >= times::stall(options) {
                Replication::Stalls
            } else if answers {
                Replication::Advances
            } else {
                Replication::Silent
            }
        };
        watched.iter().map(|id| (*id, judge(id))).collect()
    }

    /// Returns the problems that only a leader can have. `uncommitted` is the time without a commit.
    fn causes_of_leader(
        &self,
        facts: &Facts,
        seen: &RaftMetrics,
        replication: &BTreeMap<u64, Replication>,
        uncommitted: Duration,
    ) -> Vec<Cause> {
        let PeerContext {
            options, health, ..
        } = &*self.context;
        let configs = seen.membership_config.get_joint_config();
        let heard = |id| facts.of_member(id, times::report_age_max(options));
        let cannot_forward = |id| {
            let report = heard(id).and_then(|heard| heard.report.as_ref());
            report.is_some_and(|report| report.causes.contains(&Cause::ForwardingFails))
        };
        // Without any contact, the majority is missing, which has its own checks.
        let has_contact = is_quorum(configs, |id| id == seen.id || heard(id).is_some());
        // A commit can wait long for a voter that receives a snapshot. Another leader would begin that snapshot again.
        let advances = |id| id == seen.id || replication.get(&id) == Some(&Replication::Advances);
        let is_stalled = has_contact
            && !is_quorum(configs, advances)
            && uncommitted >= times::stall(options)
            && !mutants::on(Mutant::ContactIsProgress);
        let is_majority_full = health.space.room() != DiskLevel::Full
            && health.space.check(false, seen.id, configs).is_err();
        let checks = [
            (Cause::CommitStalls, is_stalled && !is_majority_full),
            (Cause::Unreachable, is_quorum(configs, cannot_forward)),
            (Cause::MajorityFull, is_majority_full),
            (
                Cause::StateDisputed,
                self.compared.lock().disputed.is_some(),
            ),
        ];
        let failed = checks.into_iter().filter(|(_, has_failed)| *has_failed);
        failed.map(|(cause, _)| cause).collect()
    }

    /// Returns when this node last knew a leader with a majority.
    fn last_leader(&self, seen: &RaftMetrics) -> Option<Instant> {
        let age = match seen.state {
            ServerState::Leader => contact::quorum_ack_age(seen),
            _ => self.contact.get(),
        };
        now().checked_sub(age?)
    }

    /// Records `causes`, and acts on their changes. `leaderless` is the time since this node last knew a leader.
    fn publish(&self, causes: &BTreeSet<Cause>, leaderless: Duration) {
        let context = &self.context;
        let hangs = causes.contains(&Cause::DiskHangs);
        let mut facts = context.health.condition.lock();
        let is_poor_choice = facts.is_resting()
            || causes.contains(&Cause::ApplyStalls)
            || context.stopping.load(Ordering::SeqCst);
        // A poor leader is better than none. A node whose disk hangs could not even save its own vote.
        facts.abstains =
            hangs || (is_poor_choice && leaderless < times::abstention(&context.options));
        let before = std::mem::replace(&mut facts.causes, causes.clone());
        drop(facts);
        // Changes of the disk level and of the comparison have their own messages.
        for cause in causes.difference(&before).filter(|cause| cause.is_stall()) {
            tracing::warn!("this node {}", cause.description());
        }
        if before.iter().any(|cause| cause.is_stall())
            && !causes.iter().any(|cause| cause.is_stall())
        {
            tracing::info!("this node makes progress again");
        }
        match (before.contains(&Cause::DiskHangs), hangs) {
            (false, true) => self
                .queue
                .close("the disk of the log does not finish a write"),
            (true, false) if !self.faults.is_stopping() => self.queue.open(),
            _ => {}
        }
    }
}
