//! Interface between consensus and the replicated state. With this interface, consensus can run on the database or on a state in
//! memory.

use std::path::Path;

use quorate_machine::{Fault, Reply};
use quorate_storage::snapshot::{FileEntry, SnapshotManifest};
use quorate_storage::state::{Applied, Pace, State};
use quorate_storage::{LogEntry, LogId, watch};

/// The state to which log entries are applied. The methods of [`State`] with the same names document the exact guarantees.
pub trait StateStore: Send + Sync + 'static {
    /// Returns the last applied entry, with the membership and the digest as of that entry.
    fn applied(&self) -> Applied;

    /// Returns the cluster version as of the last applied entry.
    fn cluster_version(&self) -> u8;

    /// Applies `entries` in order. Returns one list per entry, with the replies to the commands of that entry. Blocking. Only one
    /// caller at a time may call this.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn apply(&self, entries: &[LogEntry]) -> Result<Vec<Vec<Reply>>, Fault>;

    /// Applies `entries` as [`StateStore::apply`] does, if that is quick enough for an async thread. Returns `None` without an effect
    /// otherwise.
    fn apply_in_memory(&self, entries: &[LogEntry]) -> Option<Result<Vec<Vec<Reply>>, Fault>>;

    /// Returns the account number for each of `ids`, or `None` if this node does not know the account.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn resolve(&self, ids: &mut dyn Iterator<Item = &str>) -> Result<Vec<Option<u64>>, Fault>;

    /// Returns the log time at which the next entry is needed, even if it has no commands.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn next_due(&self) -> Result<Option<u64>, Fault>;

    /// Does the same as [`StateStore::next_due`], but returns no result if the state is in use now.
    /// A result is valid until the next entry is applied.
    fn try_next_due(&self) -> Option<Result<Option<u64>, Fault>> {
        Some(self.next_due())
    }

    /// Returns the last entry whose effects would survive a crash even without the log.
    fn durable(&self) -> Option<LogId>;

    /// Makes the effects of all applied entries durable, and returns the last of these entries. Blocking.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn flush(&self) -> Result<Option<LogId>, Fault>;

    /// Writes a copy of the state to `dir`. Blocking.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn checkpoint(&self, dir: &Path) -> Result<Applied, Fault>;

    /// Returns whether the state is deleting files, some of which a new checkpoint would keep.
    fn is_freeing_files(&self) -> bool {
        false
    }

    /// Returns the size of the largest filter of ids that the state takes from a copy, in bytes.
    fn filter_bytes_max(&self) -> usize {
        0
    }

    /// Replaces the state with the copy in `dir`. Blocking.
    ///
    /// # Errors
    /// If a fault occurs. The node must then stop.
    fn install(&self, dir: &Path) -> Result<(), Fault>;

    /// Reads the whole state and the given snapshot of this node again to find damage. Returns a description of each problem that
    /// affects only the snapshot. Blocks for a long time.
    ///
    /// # Errors
    /// If a fault occurs, for example because the state is damaged. The node must then stop.
    fn scrub(
        &self,
        snapshot: Option<(&Path, &SnapshotManifest)>,
        pace: &mut Pace<'_>,
    ) -> Result<Vec<String>, Fault>;

    /// Checks the file `entry` of the snapshot in `dir`, if the state uses the same file. Blocking.
    ///
    /// # Errors
    /// If the state is damaged. The node must then stop.
    fn check_shared(&self, _dir: &Path, _entry: &FileEntry) -> Result<(), Fault> {
        Ok(())
    }

    /// Returns a receiver that gets the fault as soon as the state becomes unusable for any reason.
    fn fault(&self) -> watch::Receiver<Option<Fault>>;

    /// Marks the state as damaged, because it differs from the state of a majority of the nodes. `how` describes the difference.
    fn mark_damaged(&self, how: &str);

    /// Prepares for a clean shutdown by flushing the state to the disk. Blocking.
    ///
    /// # Errors
    /// If a fault occurs. Entries whose effects were not flushed are then applied again from the log at the next start.
    fn close(&self) -> Result<Option<LogId>, Fault>;
}

impl StateStore for State {
    #[inline]
    fn applied(&self) -> Applied {
        State::applied(self)
    }

    #[inline]
    fn cluster_version(&self) -> u8 {
        State::cluster_version(self)
    }

    fn apply(&self, entries: &[LogEntry]) -> Result<Vec<Vec<Reply>>, Fault> {
        State::apply(self, entries)
    }

    fn apply_in_memory(&self, entries: &[LogEntry]) -> Option<Result<Vec<Vec<Reply>>, Fault>> {
        State::apply_in_memory(self, entries)
    }

    #[inline]
    fn resolve(&self, ids: &mut dyn Iterator<Item = &str>) -> Result<Vec<Option<u64>>, Fault> {
        State::resolve(self, ids)
    }

    fn next_due(&self) -> Result<Option<u64>, Fault> {
        State::next_due(self)
    }

    fn try_next_due(&self) -> Option<Result<Option<u64>, Fault>> {
        State::try_next_due(self)
    }

    fn durable(&self) -> Option<LogId> {
        State::durable(self)
    }

    fn flush(&self) -> Result<Option<LogId>, Fault> {
        State::flush(self)
    }

    fn checkpoint(&self, dir: &Path) -> Result<Applied, Fault> {
        State::checkpoint(self, dir)
    }

    fn is_freeing_files(&self) -> bool {
        State::is_freeing_files(self)
    }

    fn filter_bytes_max(&self) -> usize {
        State::filter_bytes_max(self)
    }

    fn install(&self, dir: &Path) -> Result<(), Fault> {
        State::install(self, dir)
    }

    fn scrub(
        &self,
        snapshot: Option<(&Path, &SnapshotManifest)>,
        pace: &mut Pace<'_>,
    ) -> Result<Vec<String>, Fault> {
        State::scrub(self, snapshot, pace)
    }

    fn check_shared(&self, dir: &Path, entry: &FileEntry) -> Result<(), Fault> {
        State::check_shared(self, dir, entry)
    }

    fn fault(&self) -> watch::Receiver<Option<Fault>> {
        State::fault(self)
    }

    fn mark_damaged(&self, how: &str) {
        State::mark_damaged(self, how);
    }

    fn close(&self) -> Result<Option<LogId>, Fault> {
        State::close(self)
    }
}
