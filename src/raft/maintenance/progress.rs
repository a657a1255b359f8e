//! Measures whether each step of a write makes progress on this node: the disk, the commit, the replication to
//! each member, and the state. The result is the [`Condition`](crate::health::Condition) of the node.
//!
//! This task must go on when any of these steps hangs, so it reads only values in memory, and waits for nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{LogId, now, pulse, watch};

use crate::core::{Cause, DiskLevel, Faults, RaftMetrics, is_quorum, times};
use crate::health::gauges::Stall;
use crate::health::{Fitness, LastContact, PeerContext, Suspensions, contact, overview};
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
    lease: Stall<()>,
    /// The received bytes of an incoming snapshot.
    snapshot: Stall<u64>,
    /// On the leader, for each member. The second number counts the bytes of a snapshot in transit.
    replication: BTreeMap<u64, Stall<(Option<u64>, u64)>>,
}

impl ProgressWatch {
    /// Runs as long as the node. If the log has not finished a write for [`Options::flush_abort`](crate::Options::flush_abort),
    /// the node stops. Time during which the process was suspended does not count, because the work may have finished long
    /// before the process could notice it.
    pub async fn run(self) {
        let (options, log) = (&self.context.options, &self.context.log);
        let mut suspensions = Suspensions::new(now(), options.heartbeat, options.election_min);
        let (mut stalls, mut probed) = (Stalls::default(), now());
        self.context.health.condition.lock().vacant_since = Some(now());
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
            // A write also waits for the one before it, which says nothing about the speed of the disk.
            let disk_delay = unflushed.min(log.since_last_write());
            let mut causes = self.measure(&mut stalls, &seen, disk_delay);
            self.measure_replication(&mut stalls, &seen);
            if seen.state == ServerState::Leader {
                causes.extend(self.causes_of_leader(&seen));
            }
            self.publish(&causes, &seen);
            pulse(options.heartbeat).await;
        }
    }

    /// Returns the problems that any node can have. `disk_delay` is how long the present write to the log has taken. Each call counts
    /// as one heartbeat interval, so a suspension of the process is no stall.
    fn measure(
        &self,
        stalls: &mut Stalls,
        seen: &RaftMetrics,
        disk_delay: Duration,
    ) -> BTreeSet<Cause> {
        let PeerContext {
            options,
            health,
            snapshots,
            ..
        } = &*self.context;
        let (stall, passed) = (times::stall(options), options.heartbeat);
        let mut causes: BTreeSet<Cause> = health.space.room().cause().into_iter().collect();
        causes.extend(snapshots.damaged().map(|_| Cause::SnapshotDamaged));
        let committed = seen.local_committed.map(|id| id.index);
        let last_applied = *self.applied.borrow();
        let applied = last_applied.map(|id| id.index);
        // The writes that wait for a new leader have already waited for its election.
        let is_new_leader = seen.state == ServerState::Leader
            && last_applied.is_none_or(|id| id.term < seen.current_term);
        let apply_max = times::apply_stall(options) / if is_new_leader { 2 } else { 1 };
        let incoming = snapshots.transfers().receiving();
        // An entry that is not yet in the log of this node waits for the disk, and not for the state.
        let flushed = self.context.log.flushed().borrow().map(|id| id.index);
        // The installation of a snapshot has no steps that could be measured.
        let is_applying = committed.min(flushed) > applied && incoming.is_none();
        let unapplied = stalls.apply.observe(applied, is_applying, passed);
        let (done, total) = incoming.map_or((0, 0), |snapshot| (snapshot.done, snapshot.total));
        let unreceived = stalls.snapshot.observe(done, done < total, passed);
        // The state and a snapshot wait for the disk, so a disk that hangs explains all of them.
        if disk_delay > times::flush_hang(options) {
            causes.insert(Cause::DiskHangs);
        } else if unapplied > apply_max {
            causes.insert(Cause::ApplyStalls);
        } else if unreceived >= stall {
            causes.insert(Cause::ReplicationStalls);
        }
        let uncommitted = self.measure_commit(stalls, seen);
        let last_write = self.context.log.last_write_duration();
        let (mut facts, now) = (health.condition.lock(), now());
        // A pause between two writes does not show that the disk has become faster. The last write raises no delay, because it
        // may include a suspension of the process.
        let unrefuted = last_write.min(facts.disk_delay.get());
        facts.disk_delay.note(disk_delay.max(unrefuted), now, stall);
        facts.apply_delay.note(unapplied, now, stall);
        facts.appended.note(seen.last_log_index, now, stall);
        facts.committed.note(committed, now, stall);
        facts.apply_lag = facts.committed.lag(applied, now);
        facts.commit_wait = if self.is_leading(seen) {
            facts.appended.lag(committed, now)
        } else {
            Duration::ZERO
        };
        // Behind narrow links, a late commit is no progress, so the stall goes on.
        facts.uncommitted = if facts.has_narrow_links {
            (facts.uncommitted + passed).max(facts.commit_wait)
        } else {
            uncommitted
        };
        causes
    }

    /// Returns whether this node leads. The silence of a leader that has resigned is no reason to resign again.
    fn is_leading(&self, seen: &RaftMetrics) -> bool {
        let silence = &self.context.health.silence;
        seen.state == ServerState::Leader && !silence.has_resigned(seen.current_term)
    }

    /// Returns how long this leader has committed no entry, or has had no lease for new ones. Behind a congested link, old
    /// entries are still committed while their acknowledgements come too late for a lease.
    fn measure_commit(&self, stalls: &mut Stalls, seen: &RaftMetrics) -> Duration {
        let (leads, options) = (self.is_leading(seen), &self.context.options);
        let committed = seen.local_committed.map(|id| id.index);
        let is_committing = leads && seen.last_log_index > committed;
        let lacks_lease =
            leads && contact::quorum_ack_age(seen).is_some_and(|age| age > times::lease(options));
        let passed = options.heartbeat;
        let uncommitted = stalls.commit.observe(committed, is_committing, passed);
        uncommitted.max(stalls.lease.observe((), lacks_lease, passed))
    }

    /// Finds the members that answer this leader, but acknowledge no entries.
    fn measure_replication(&self, stalls: &mut Stalls, seen: &RaftMetrics) {
        let options = &self.context.options;
        let members = seen.membership_config.nodes();
        // A distant replica may be slower than any limit.
        let watched = members.filter(|(id, member)| {
            seen.state == ServerState::Leader && **id != seen.id && !member.replica
        });
        let mut watched: BTreeSet<u64> = watched.map(|(id, _)| *id).collect();
        stalls.replication.retain(|id, _| watched.contains(id));
        watched.retain(|id| {
            let matched = contact::matched(seen, *id);
            let snapshot = self.context.snapshot_of(*id, matched);
            let installs = snapshot.is_some_and(|snapshot| snapshot.done >= snapshot.total);
            // The stall of a member that was away begins with its return.
            let answers =
                contact::last_response(seen, *id).is_some_and(|ago| ago < times::stall(options));
            let is_waiting = matched < seen.last_log_index
                && answers
                && !installs
                && !self.waits_for_new_snapshot(seen, *id);
            let done = (matched, snapshot.map_or(0, |snapshot| snapshot.done));
            let stall = stalls.replication.entry(*id).or_default();
            let facts = self.context.health.condition.lock();
            let disk_ms = facts
                .report_of(*id, options)
                .map_or(0, |of| of.disk_delay_ms);
            let explained = Duration::from_millis(disk_ms).saturating_mul(times::WRITES_PER_ENTRY);
            stall.observe(done, is_waiting, options.heartbeat)
                >= times::stall(options).max(explained)
        });
        self.context.health.condition.lock().lacking = watched;
    }

    /// Returns whether member `id` needs a snapshot while that of this leader is damaged. That is not the fault of the member.
    fn waits_for_new_snapshot(&self, seen: &RaftMetrics, id: u64) -> bool {
        contact::matched(seen, id) < seen.purged.map(|purged| purged.index)
            && self.context.snapshots.damaged().is_some()
    }

    /// Returns the problems that only a leader can have.
    fn causes_of_leader(&self, seen: &RaftMetrics) -> Vec<Cause> {
        let health = &self.context.health;
        let configs = seen.membership_config.get_joint_config();
        let is_majority_full = health.space.room() != DiskLevel::Full
            && health.space.check(false, seen.id, configs).is_err();
        let checks = [
            (
                Cause::CommitStalls,
                !is_majority_full && self.is_commit_stalled(seen),
            ),
            (Cause::Unreachable, self.is_unreachable(seen)),
            (Cause::MajorityFull, is_majority_full),
            (
                Cause::StateDisputed,
                self.compared.lock().disputed.is_some(),
            ),
        ];
        let failed = checks.into_iter().filter(|(_, has_failed)| *has_failed);
        failed.map(|(cause, _)| cause).collect()
    }

    fn is_commit_stalled(&self, seen: &RaftMetrics) -> bool {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        // A leader that has resigned commits nothing, so `/readyz` must fail.
        if self.context.health.silence.has_resigned(seen.current_term) {
            return true;
        }
        let configs = seen.membership_config.get_joint_config();
        // Without any contact, the majority is missing, which has its own checks.
        let has_contact = |id| id == seen.id || condition.lock().of_member(id, options).is_some();
        let (uncommitted, has_narrow_links) = {
            let facts = condition.lock();
            (facts.uncommitted, facts.has_narrow_links)
        };
        // A commit can wait long for a voter that receives a snapshot. Another leader would begin that snapshot again.
        let advances = |id| {
            let fitness = overview::fitness(&self.context, seen, id);
            if fitness.counts() {
                // A heartbeat that gets through now and then is no progress.
                return contact::matched(seen, id).is_some();
            }
            fitness.advances()
                && !self.waits_for_new_snapshot(seen, id)
                && !mutants::on(Mutant::SnapshotIsStall)
        };
        // A voter that catches up fills its own link, so a failed test counts only if the commit does not need that voter.
        let counts = |id| id == seen.id || overview::fitness(&self.context, seen, id).counts();
        let is_held_by_links = || has_narrow_links && is_quorum(configs, counts);
        uncommitted >= times::stall(options)
            && is_quorum(configs, has_contact)
            && (is_held_by_links() || !is_quorum(configs, |id| id == seen.id || advances(id)))
            && !mutants::on(Mutant::ContactIsProgress)
    }

    /// Returns whether most of the voters that follow this leader cannot forward requests to it.
    fn is_unreachable(&self, seen: &RaftMetrics) -> bool {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        // In a flood, probes wait behind the clients. The clients would follow another leader, which would fare no better.
        if self.context.health.forwarding.was_overloaded(options) {
            return false;
        }
        let voters = BTreeSet::from_iter(seen.membership_config.voter_ids());
        let (mut asked, mut failing) = (0, 0);
        for &id in &voters {
            let is_silent = overview::fitness(&self.context, seen, id) == Fitness::Silent;
            if let Some(report) = condition
                .lock()
                .report_of(id, options)
                .filter(|_| !is_silent)
            {
                asked += 1;
                failing += usize::from(report.causes.contains(&Cause::ForwardingFails));
            }
        }
        if mutants::on(Mutant::DeadFollowersCount) {
            asked = voters.len();
        }
        failing * 2 > asked
    }

    /// Returns when this node last knew a leader with a majority.
    fn last_leader(&self, seen: &RaftMetrics) -> Option<Instant> {
        let age = match seen.state {
            ServerState::Leader => contact::quorum_ack_age(seen),
            _ => self.contact.get(),
        };
        now().checked_sub(age?)
    }

    /// Records `causes`, and acts on them.
    fn publish(&self, causes: &BTreeSet<Cause>, seen: &RaftMetrics) {
        let last_leader = self.last_leader(seen);
        let open_vote = self.context.log.state().vote.filter(|vote| !vote.committed);
        let mut facts = self.context.health.condition.lock();
        facts.led_at = facts.led_at.max(last_leader);
        facts.vacant_since = facts.vacant_since.max(last_leader);
        if facts.open_vote.map(|(vote, _)| vote) != open_vote {
            facts.open_vote = open_vote.map(|vote| (vote, now()));
        }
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
        // Writes wait for a slow leader, because no other node can serve them. Once another one leads, they need not.
        if causes.contains(&Cause::DiskHangs) && seen.state != ServerState::Leader {
            let why = "the disk of the log does not finish a write";
            self.queue.refuse_waiting(why);
        }
    }
}
