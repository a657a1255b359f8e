//! Keeps the log short. Makes a snapshot when the part of the log after the last snapshot is large or old, and purges entries
//! that are no longer needed. Also replaces a snapshot that keeps many *stale* files on the disk, which the state no longer uses.
//!
//! Each node does this independently, whether it is the leader or not. A snapshot is durable without the log, so the log may be
//! purged up to the last entry in the snapshot. Two parts of the log are kept longer. The first is the newest part of the log
//! (the tail), so that a node that was away for a short time can catch up without a snapshot. The second consists of the entries
//! after a snapshot that is being sent, so that the receiver can continue from there. Openraft itself does not purge entries that
//! it is sending to a follower that keeps answering. Only whole segments of the log are deleted. The size of the log on the disk
//! is therefore about the sum of three sizes: the growth after which a snapshot is due, the tail, and one or two segments.
//! While a backup target fails, the entries that it lacks stay too, up to a limit.

use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use quorate_storage::log::Log;
use quorate_storage::{LogId, now, pulse};

use crate::core::{DiskLevel, Options, SharedBackupStatus, SnapshotOptions, blocking, convert};
use crate::health::Space;
use crate::store::{Raft, Snapshots, StateStore};

/// While the disk is nearly full, a snapshot is due as soon as the log has grown by the configured size divided by this number.
const SHORT_PART: u64 = 4;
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
    pub raft: Raft,
    pub log: Log,
    pub state: Arc<dyn StateStore>,
    pub snapshots: Snapshots,
    pub space: Space,
    pub options: Options,
    pub backup_status: SharedBackupStatus,
}

impl LogCompactor {
    /// Checks once per heartbeat interval whether there is work, for as long as the consensus core runs.
    pub async fn run(self) {
        let mut due = Due::new(&self.options.snapshots, now());
        let mut is_stuck = false;
        loop {
            pulse(self.options.heartbeat).await;
            self.uncache();
            self.snapshot(&mut due).await;
            if self.tend(&mut is_stuck).await.is_none() {
                // The core has ended. Another task reports that.
                return std::future::pending().await;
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
            self.log.uncache(
                last.index
                    .min(self.backups_need_after().unwrap_or(u64::MAX)),
            );
        }
    }

    /// Makes a snapshot if one is due.
    async fn snapshot(&self, due: &mut Due) {
        let last = self.snapshots.last();
        let applied = self.state.applied().log_id;
        let grown = self.log.bytes_from(last.map_or(0, |last| last.index + 1));
        let spare = if self.is_short() { SHORT_PART } else { 1 };
        let is_due = due.is_due(grown.saturating_mul(spare), now());
        let is_behind = applied > last && (is_due || self.snapshots.is_wanted(applied));
        if !is_behind && !self.is_stale(due).await {
            return;
        }
        let (snapshots, state) = (self.snapshots.clone(), self.state.clone());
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
        let Some(current) = self.snapshots.current().map(|current| current.snapshot) else {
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
        self.space.room() > DiskLevel::Enough
    }

    /// Returns the log index after which the backup target needs the entries, if this node can
    /// afford to keep them.
    fn backups_need_after(&self) -> Option<u64> {
        let status = self.backup_status.lock().clone()?;
        let backlog = self.log.bytes_from(status.uploaded_index + 1);
        (backlog <= status.backlog_bytes_max && !self.is_short()).then_some(status.uploaded_index)
    }

    /// Deletes the files of abandoned transfers, tells openraft about the newest snapshot, and makes openraft purge entries that
    /// are no longer needed. Returns `None` if openraft has stopped. `is_stuck` is set while the files cannot be deleted, so that
    /// this is logged only once.
    async fn tend(&self, is_stuck: &mut bool) -> Option<()> {
        let stall = self.options.snapshots.stall;
        self.snapshots.expire_transfers(stall);
        let cleared = self.snapshots.clear_abandoned(stall * ABANDONED_STALLS);
        let failed = cleared.await.err();
        let was_stuck = std::mem::replace(is_stuck, failed.is_some());
        if let Some(error) = failed.filter(|_| !was_stuck) {
            tracing::warn!("cannot delete a partly received snapshot: {error}");
        }
        let (known, purged) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            let id = |id: &Option<_>| id.map(convert::log_id);
            (id(&metrics.snapshot), id(&metrics.purged))
        };
        if self.snapshots.last() > known {
            self.raft.trigger().snapshot().await.ok()?;
        }
        // With the tail of the log, other nodes can catch up without a snapshot. But on a nearly full disk, free space is more
        // important.
        let keep = match self.is_short() {
            true => 0,
            false => self.options.snapshots.log_keep_bytes,
        };
        let needs = [
            self.snapshots.transfers().needs_after(),
            self.backups_need_after(),
        ];
        let upto = upto(
            known,
            self.log.purgeable(keep),
            needs.into_iter().flatten().min(),
        );
        if let Some(upto) = upto.filter(|upto| Some(*upto) > purged.map(|id| id.index)) {
            self.raft.trigger().purge_log(upto).await.ok()?;
        }
        Some(())
    }
}

/// Returns the log index up to which the log may be purged. `known` is the last entry in the snapshot that the core knows,
/// `purgeable` is the last index that can be purged without shortening the tail, and `needs_after` is the index after which
/// transfers and backups need the log.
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
    use super::*;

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
    fn the_log_is_purged_no_further_than_snapshot_tail_and_transfers_allow() {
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
