//! Keeps the log short. Makes a snapshot when the part of the log after the last snapshot is large or old, and purges entries
//! that are no longer needed. Also replaces a snapshot that keeps many *stale* files on the disk, which the state no longer uses.
//!
//! Each node does this by itself, whether it is the leader or not. A snapshot is durable without the log, so the log may be
//! purged up to the last entry in the snapshot. Only whole segments are deleted. Three parts of the log are kept longer:
//!
//! | part | for | up to |
//! |---|---|---|
//! | the newest entries (the tail) | a node that was away for a short time | `log_keep_bytes` |
//! | what a member [needs](crate::health::log_needs) | a member that catches up, under this leader or the next | [`lag_max`] |
//! | what a backup target lacks | a target that fails | the limit of its backlog |
//!
//! All three are given up on a nearly full disk. A member never takes more of the disk than stays free for writes, so it loses its
//! part well before that. Openraft postpones a purge while it sends those entries to a member, so the leader then ends that stream.
//! A [wipe](super::wipe) gives up only the tail, and waits for the others.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::log::Log;
use quorate_storage::{LogId, now, pulse};

use crate::core::{
    DiskLevel, Options, RaftMetrics, SharedBackupStatus, SnapshotOptions, blocking, convert,
};
use crate::health::log_needs::{Position, Purgeable};
use crate::health::{PeerContext, contact};
use crate::maintenance::shifts::{HEAVY_BYTES, Shifts};
use crate::store::{Raft, StateStore};

/// While the disk is nearly full, a snapshot is due as soon as the log has grown by the configured size divided by this number.
const SHORT_PART: u64 = 4;
/// In the shift of this node, a large snapshot is made when only this fraction of its limits is left.
const EARLY_PART: u32 = 8;
/// Pause after a failed attempt to make a snapshot.
const PAUSE: Duration = Duration::from_secs(10);
/// A search for stale files looks at each file of the snapshot, so a large snapshot is searched less often.
const PAUSE_PER_FILE: Duration = Duration::from_millis(1);
/// Shortest time between two searches. Each one needs a thread, however few the files are.
const SEARCH_PAUSE_MIN: Duration = Duration::from_secs(1);
/// A snapshot of this age is replaced for fewer stale bytes. Under load, the next regular snapshot usually comes earlier.
const SNAPSHOT_AGE: Duration = Duration::from_secs(60);
/// No snapshot is made to free fewer bytes.
const STALE_BYTES: u64 = 16 << 20;
/// The staged files of an abandoned transfer are kept for this number of stall timeouts, so that another transfer can reuse them.
const ABANDONED_STALLS: u32 = 10;

/// Makes snapshots and purges the log on one node.
pub struct LogCompactor {
    pub context: Arc<PeerContext>,
    pub raft: Raft,
    pub state: Arc<dyn StateStore>,
    pub backup_status: SharedBackupStatus,
    pub shifts: Shifts,
}

/// The consensus core has ended.
struct Stopped;

impl LogCompactor {
    /// Checks once per heartbeat interval whether there is work, for as long as the consensus core runs.
    pub async fn run(self) {
        // A snapshot can take minutes, and a member must not fill the disk meanwhile.
        tokio::select! {
            biased;
            Err(Stopped) = self.keep_making_snapshots() => {}
            Err(Stopped) = self.keep_purging() => {}
        }
        // Another task reports the end of the core.
        std::future::pending().await
    }

    async fn keep_making_snapshots(&self) -> Result<Infallible, Stopped> {
        let PeerContext {
            options, snapshots, ..
        } = &*self.context;
        let mut due = Due::new(&options.snapshots, now());
        let (mut is_stuck, mut installed) = (false, 0);
        loop {
            pulse(options.heartbeat).await;
            // A snapshot from the leader is as good as one that this node has made.
            if std::mem::replace(&mut installed, snapshots.counters().installed.get()) != installed
            {
                due.made(now());
            }
            self.snapshot(&mut due).await;
            let known = self.raft.metrics().borrow_watched().snapshot;
            if snapshots.last() > known.map(convert::log_id) {
                self.raft.trigger().snapshot().await.map_err(|_| Stopped)?;
            }
            self.clear_abandoned(&mut is_stuck).await;
        }
    }

    async fn keep_purging(&self) -> Result<Infallible, Stopped> {
        // The log index of the last purge that the core was asked for.
        let mut asked = None;
        loop {
            pulse(self.context.options.heartbeat).await;
            self.uncache();
            let seen = self.raft.metrics().borrow_watched().clone();
            self.give_up_transfers(&seen);
            let purged = seen.purged.map(|id| id.index);
            // A member that keeps pace has passed these entries within the last interval.
            if let Some(overdue) = asked.filter(|_| asked > purged) {
                self.end_lagging_streams(overdue);
            }
            asked = asked.max(purged);
            if let Some(upto) = self.next_purge(&seen, asked) {
                let purging = self.raft.trigger().purge_log(upto).await;
                purging.map_err(|_| Stopped)?;
                asked = Some(upto);
            }
        }
    }

    /// Frees the memory of the entries that this node has applied, and that no other node or backup target will ask it for.
    fn uncache(&self) {
        let applied_and_sent = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            let sent = metrics.replication.iter().flat_map(|nodes| nodes.values());
            sent.fold(metrics.last_applied, |least, sent| least.min(*sent))
        };
        if let Some(last) = applied_and_sent {
            self.context.log.uncache(
                last.index
                    .min(self.backups_need_after().unwrap_or(u64::MAX)),
            );
        }
    }

    /// Makes a snapshot if one is due. In the shift of this node, also makes one that is nearly due or frees space.
    async fn snapshot(&self, due: &mut Due) {
        let PeerContext { log, snapshots, .. } = &*self.context;
        let last = snapshots.last();
        let applied = self.state.applied().log_id;
        let grown = applied_since(log, last, applied);
        let spare = if self.is_short() { SHORT_PART } else { 1 };
        let is_due = due.is_due(grown.saturating_mul(spare), now());
        let is_behind = applied > last && (is_due || snapshots.is_wanted(applied));
        let cannot_wait = is_behind || self.is_short();
        if !cannot_wait && !self.shifts.is_open() {
            return;
        }
        if !is_behind && !due.is_nearly_due(grown, now()) && !self.is_stale(due).await {
            return;
        }
        let shift = self.shifts.try_take();
        if !cannot_wait && shift.is_none() {
            return;
        }
        let (snapshots, state) = (snapshots.clone(), self.state.clone());
        let began = now();
        match blocking::io(move || snapshots.make(&*state)).await {
            Ok(made) => {
                let manifest = &made.snapshot.manifest;
                tracing::info!(
                    index = manifest.applied.log_id.map(|id| id.index),
                    bytes = manifest.bytes(),
                    log_bytes = grown,
                    "made a snapshot in {} ms",
                    now().duration_since(began).as_millis()
                );
                due.made(now());
            }
            Err(error) => {
                if due.failed(now()) {
                    tracing::warn!("cannot make a snapshot, so the log keeps growing: {error}");
                }
            }
        }
    }

    /// Returns whether the stale files of the current snapshot are worth a new one.
    async fn is_stale(&self, due: &mut Due) -> bool {
        let Some(current) = self
            .context
            .snapshots
            .current()
            .map(|current| current.snapshot)
        else {
            return false;
        };
        let bytes = current.manifest.bytes();
        let least = due.stale_bytes(bytes, self.is_short(), now());
        if bytes < least || !due.may_search(current.manifest.files.len(), now()) {
            return false;
        }
        let stale = blocking::run(move || current.manifest.stale_bytes(&current.path)).await;
        // A truncation frees its files in several steps. A snapshot in between would keep the last
        // of them, which may be too small for another replacement.
        stale.is_ok_and(|stale| stale >= least) && !self.state.is_freeing_files()
    }

    /// Returns whether the log must be kept as short as possible, because the disk is nearly full.
    fn is_short(&self) -> bool {
        self.context.health.space.room() > DiskLevel::Enough
    }

    /// Returns the log index after which the backup target needs the entries, if this node can
    /// afford to keep them.
    fn backups_need_after(&self) -> Option<u64> {
        let status = self.backup_status.lock().clone()?;
        let mut after = status.uploaded_index;
        // On a quiet cluster, the last uploaded entry would otherwise keep its whole segment for ever.
        if self.wipe_needs().is_some() {
            after = after.max(status.head_index);
        }
        let backlog = self.context.log.bytes_from(after + 1);
        (backlog <= status.backlog_bytes_max && !self.is_short()).then_some(after)
    }

    /// Returns the log index up to which a wipe needs the log purged.
    fn wipe_needs(&self) -> Option<u64> {
        self.context.health.condition.lock().wipes.purge_upto
    }

    /// Deletes the files of abandoned transfers. `is_stuck` is set while they cannot be deleted, so that this is logged only once.
    async fn clear_abandoned(&self, is_stuck: &mut bool) {
        let patience = self.context.options.snapshots.stall * ABANDONED_STALLS;
        let failed = self.context.snapshots.clear_abandoned(patience).await.err();
        let was_stuck = std::mem::replace(is_stuck, failed.is_some());
        if let Some(error) = failed.filter(|_| !was_stuck) {
            tracing::warn!("cannot delete a partly received snapshot: {error}");
        }
    }

    /// Ends the outgoing transfers that no member waits for, or whose outdated files take too much of the disk.
    fn give_up_transfers(&self, seen: &RaftMetrics) {
        let snapshots = &self.context.snapshots;
        snapshots.expire_transfers(self.context.options.snapshots.stall);
        snapshots.give_up_outdated(self.context.health.space.spare());
        let is_removed = |id, _: &_| seen.membership_config.get_node(&id).is_none();
        snapshots.transfers().give_up(is_removed);
    }

    /// Keeps a slow member from postponing the purge up to log index `overdue` for ever.
    fn end_lagging_streams(&self, overdue: u64) {
        if !mutants::on(Mutant::SlowMemberKeepsLog) {
            self.context.health.log_needs.end_streams_before(overdue);
        }
    }

    /// Returns the log index up to which the log can be purged now, if that is beyond `purged`.
    fn next_purge(&self, seen: &RaftMetrics, purged: Option<u64>) -> Option<u64> {
        let PeerContext {
            log,
            options,
            snapshots,
            health,
            ..
        } = &*self.context;
        let needs = self.needs(seen, purged.unwrap_or(0));
        let bytes_max = lag_max(options, snapshots.bytes()).min(health.space.spare());
        // A member that needs too much is left out altogether. A part of its entries would not spare it the snapshot.
        let affordable = needs
            .values()
            .copied()
            .filter(|after| log.bytes_from(after + 1) <= bytes_max);
        let needs_after = affordable.chain(self.backups_need_after()).min();
        // With the tail of the log, other nodes can catch up without a snapshot. But on a nearly full disk, free space is more
        // important.
        let keep = if self.is_short() {
            0
        } else {
            options.snapshots.log_keep_bytes
        };
        // There may be a newer snapshot on the disk, but the core purges only up to the one that it knows.
        let known = seen.snapshot.map(convert::log_id);
        let upto = upto(
            known,
            log.purgeable(keep).max(self.wipe_needs()),
            needs_after,
        );
        let upto = upto.filter(|upto| Some(*upto) > purged)?;
        for (id, after) in needs {
            if after < upto && seen.state == ServerState::Leader {
                tracing::warn!(
                    peer = id,
                    "node {id} lags by more than the {bytes_max} bytes of log that this node can keep for it, so it needs a snapshot"
                );
            }
        }
        Some(upto)
    }

    /// Returns the members for which this node should keep its log, each with the log index after which it needs the entries.
    fn needs(&self, seen: &RaftMetrics, purged: u64) -> BTreeMap<u64, u64> {
        let PeerContext {
            options, health, ..
        } = &*self.context;
        if seen.state == ServerState::Leader {
            let snapshot = self.context.snapshots.last().map_or(0, |last| last.index);
            let (members, log) = (self.positions(seen), Purgeable { purged, snapshot });
            health.log_needs.observe(&members, log, options, now());
            return health.log_needs.get(purged, now());
        }
        // Only a voter can become the leader.
        if !seen.membership_config.voter_ids().any(|id| id == seen.id) {
            return BTreeMap::new();
        }
        let mut needs = health.log_needs.get(purged, now());
        // Any member may soon receive the snapshot of the leader, which can be older than that of this node.
        // A wipe does not wait an hour for the next one because of this precaution.
        if self.wipe_needs().is_none()
            && let Some(of) = &health.condition.lock().of_leader
            && let Some(index) = of.report.snapshot_index.filter(|index| *index >= purged)
        {
            needs.insert(of.leader, index);
        }
        needs
    }

    /// Returns what this leader knows about the logs of the other members.
    fn positions(&self, seen: &RaftMetrics) -> BTreeMap<u64, Position> {
        let members = seen.membership_config.nodes();
        let others = members.filter(|(id, _)| **id != seen.id);
        let positions = others.map(|(&id, member)| {
            let matched = contact::matched(seen, id);
            let position = Position {
                matched,
                incoming: self.context.snapshot_of(id, matched).map(|of| of.index),
                silence: contact::last_response(seen, id),
                is_replica: member.replica,
            };
            (id, position)
        });
        positions.collect()
    }
}

impl Drop for LogCompactor {
    /// Ends the transfers that have outlasted the leadership of this node, because it stops.
    fn drop(&mut self) {
        self.context.snapshots.transfers().give_up(|_, _| true);
    }
}

/// Returns the size of the entries after the `snapshot`, up to the `applied` one. A node that catches up has many more, but no
/// snapshot can replace those yet.
fn applied_since(log: &Log, snapshot: Option<LogId>, applied: Option<LogId>) -> u64 {
    let after = |id: Option<LogId>| log.bytes_from(id.map_or(0, |id| id.index + 1));
    after(snapshot).saturating_sub(after(applied))
}

/// Returns by how many bytes of log a member may lag, if the snapshot has `snapshot_bytes` bytes.
///
/// A snapshot can be `log_bytes` old when its transfer begins. If it arrives faster than the log grows, the log then grows by less
/// than its size, so one snapshot is enough. A longer log would be dearer than another snapshot. Beside a small state, a member that
/// keeps pace can still lack all writes that are in flight.
fn lag_max(options: &Options, snapshot_bytes: u64) -> u64 {
    let in_transit = snapshot_bytes.max(options.queue_bytes_max as u64);
    let SnapshotOptions {
        log_bytes,
        log_keep_bytes,
        ..
    } = options.snapshots;
    log_bytes
        .saturating_add(log_keep_bytes)
        .saturating_add(in_transit)
}

/// Returns the log index up to which the log may be purged. `known` is the last entry in the snapshot that the core knows,
/// `purgeable` is the last index that can be purged without shortening the tail, and `needs_after` is the index after which
/// members and backups need the log.
fn upto(known: Option<LogId>, purgeable: Option<u64>, needs_after: Option<u64>) -> Option<u64> {
    let upto = known?.index.min(purgeable?);
    Some(upto.min(needs_after.unwrap_or(u64::MAX)))
}

/// Decides when the next snapshot is due.
struct Due {
    log_bytes: u64,
    every: Duration,
    last: Instant,
    not_before: Option<Instant>,
    /// Time of the last search for stale files.
    searched: Instant,
}

impl Due {
    fn new(options: &SnapshotOptions, now: Instant) -> Due {
        Due {
            log_bytes: options.log_bytes,
            every: options.every,
            last: now,
            not_before: None,
            searched: now,
        }
    }

    /// Returns whether a snapshot is due. `grown` is the number of bytes by which the log has grown since the last snapshot. The
    /// caller must check that entries were applied since then.
    fn is_due(&self, grown: u64, now: Instant) -> bool {
        !self.is_paused(now)
            && (grown >= self.log_bytes || now.duration_since(self.last) >= self.every)
    }

    /// Returns whether a snapshot will soon be due that is large enough to slow the node down.
    fn is_nearly_due(&self, grown: u64, now: Instant) -> bool {
        let grown_soon = grown.saturating_add(self.log_bytes / u64::from(EARLY_PART));
        grown >= HEAVY_BYTES
            && !self.is_paused(now)
            && self.is_due(grown_soon, now + self.every / EARLY_PART)
    }

    fn is_paused(&self, now: Instant) -> bool {
        self.not_before.is_some_and(|until| now < until)
    }

    /// Returns the size of the stale files at which a snapshot of `bytes` bytes is replaced. A snapshot must read all new files, so the
    /// space that it frees must pay for that. `is_short` says whether the disk is nearly full.
    fn stale_bytes(&self, bytes: u64, is_short: bool, now: Instant) -> u64 {
        let is_old = now.duration_since(self.last) >= SNAPSHOT_AGE;
        let least = match (is_old, is_short) {
            (false, _) => (self.log_bytes / 2).max(bytes / 4),
            (true, false) => bytes / 10,
            (true, true) => 0,
        };
        least.max(STALE_BYTES)
    }

    /// Returns whether a snapshot with this number of `files` may be searched for stale ones now, and then records the search.
    fn may_search(&mut self, files: usize, now: Instant) -> bool {
        let pause = PAUSE_PER_FILE.saturating_mul(files.try_into().unwrap_or(u32::MAX));
        let pause = pause.max(SEARCH_PAUSE_MIN);
        let may = !self.is_paused(now) && now.duration_since(self.searched) >= pause;
        if may {
            self.searched = now;
        }
        may
    }

    fn made(&mut self, now: Instant) {
        self.last = now;
        self.not_before = None;
    }

    /// Records that a snapshot could not be made. Returns whether this is the first failure since the last snapshot.
    fn failed(&mut self, now: Instant) -> bool {
        self.not_before.replace(now + PAUSE).is_none()
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::log::model::ModelDisk;
    use quorate_storage::testing::{blank, log_id};

    use super::*;
    use crate::fixtures::log_options;
    use crate::store::log_store::written;

    #[tokio::test]
    async fn entries_that_are_not_applied_make_no_snapshot_due() {
        let log = Log::start(ModelDisk::new(), &"0".repeat(32), log_options()).unwrap();
        let append = |index| {
            let log = &log;
            written(move |done| log.append(vec![blank(1, index)], done))
        };
        let size = |applied| applied_since(&log, Some(log_id(1, 0)), Some(log_id(1, applied)));
        for index in 0..4 {
            append(index).await.unwrap();
        }
        let of_two = size(2);
        for index in 4..20 {
            append(index).await.unwrap();
        }
        assert_eq!(size(2), of_two);
        assert!(size(0) == 0 && of_two > 0 && size(19) > 8 * of_two);
    }

    #[test]
    fn a_snapshot_is_due_by_bytes_or_by_time_and_not_right_after_a_failure() {
        let options = SnapshotOptions {
            log_bytes: 100,
            every: Duration::from_secs(60),
            ..SnapshotOptions::default()
        };
        let start = Instant::now();
        let mut due = Due::new(&options, start);
        assert!(!due.is_due(99, start));
        assert!(due.is_due(100, start));
        assert!(due.is_due(0, start + Duration::from_secs(60)));
        due.made(start + Duration::from_secs(60));
        assert!(!due.is_due(0, start + Duration::from_secs(61)));
        assert!(due.failed(start + Duration::from_secs(61)));
        assert!(!due.is_due(100, start + Duration::from_secs(62)));
        let later = start + Duration::from_secs(61) + PAUSE;
        assert!(due.is_due(100, later));
        assert!(!due.failed(later), "it is not reported again");
    }

    #[test]
    fn only_a_large_snapshot_is_nearly_due_before_its_limits() {
        let start = Instant::now();
        let mut due = Due::new(&SnapshotOptions::default(), start);
        let after = |minutes: u64| start + Duration::from_secs(60 * minutes);
        let nearly = |mib: u64, minutes| due.is_nearly_due(mib << 20, after(minutes));
        assert_eq!([nearly(895, 0), nearly(896, 0)], [false, true]);
        assert_eq!([nearly(100, 52), nearly(100, 53)], [false, true]);
        assert!(!nearly(1, 59));
        due.failed(after(53));
        assert!(!due.is_nearly_due(1000 << 20, after(53)));
    }

    #[test]
    fn an_old_snapshot_is_replaced_for_less_space_and_for_the_least_on_a_nearly_full_disk() {
        let start = Instant::now();
        let mut due = Due::new(&SnapshotOptions::default(), start);
        let (young, old) = (start + SNAPSHOT_AGE / 2, start + SNAPSHOT_AGE);
        let mib = |snapshot: u64, is_short, at| due.stale_bytes(snapshot << 20, is_short, at) >> 20;
        assert_eq!([1000, 4000].map(|of| mib(of, true, young)), [512, 1000]);
        assert_eq!([100, 4000].map(|of| mib(of, false, old)), [16, 400]);
        assert_eq!(mib(4000, true, old), 16);
        assert!(due.may_search(1000, young));
        assert!(!due.may_search(2000, young + Duration::from_millis(1999)));
        assert!(!due.may_search(1, young + Duration::from_millis(999)));
        due.failed(old);
        assert!(!due.may_search(1000, old));
        assert!(due.may_search(1000, old + PAUSE));
    }

    #[test]
    fn the_log_is_purged_no_further_than_snapshot_tail_and_members_allow() {
        let known = |index| {
            Some(LogId {
                index,
                ..LogId::default()
            })
        };
        assert_eq!(upto(known(50), Some(70), None), Some(50));
        assert_eq!(upto(known(50), Some(30), None), Some(30));
        assert_eq!(upto(known(50), Some(70), Some(20)), Some(20));
        assert_eq!(upto(known(50), Some(30), Some(40)), Some(30));
        assert_eq!(upto(None, Some(70), None), None);
        assert_eq!(upto(known(50), None, None), None);
    }
}
