//! Gives the threads of continuous backups access to this node.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::{BackupCommand, BackupKeyId, BackupPolicy, Command, Fault};
use quorate_storage::snapshot::SnapshotManifest;
use quorate_storage::state::PeriodFiles;
use quorate_storage::state::ReadFault;
use quorate_storage::{Applied, LogEntry, now, now_ns};
use tokio::runtime::Handle;

use crate::backup::check_space;
use crate::core::{BackupStatus, ReadLevel, WriteError, epoch};
use crate::handle::RaftHandle;
use crate::store::SnapshotData;

/// Maximum time that a majority may take to confirm the leader.
const CONFIRM_MAX: Duration = Duration::from_secs(2);
/// Directory of the snapshot for a full backup. It is not that of [`RaftHandle::backup`], so that a
/// slow target does not keep an operator from saving a backup.
const SNAPSHOT_DIR: &str = "upload";

/// A node as the source of continuous backups. Its methods may block the thread.
pub struct BackupSource {
    raft: RaftHandle,
    runtime: Handle,
}

/// A snapshot that is deleted when this value is dropped.
pub struct BackupSnapshot(SnapshotData);

impl BackupSnapshot {
    /// Returns its directory.
    pub fn path(&self) -> &Path {
        &self.0.path
    }

    /// Returns its manifest.
    pub fn manifest(&self) -> &SnapshotManifest {
        &self.0.manifest
    }
}

impl BackupSource {
    /// Creates the source for the node `raft`, which runs on the current runtime.
    pub fn new(raft: RaftHandle) -> BackupSource {
        BackupSource {
            raft,
            runtime: Handle::current(),
        }
    }

    /// Makes the node show `status`, and keep the log entries that the target lacks.
    pub fn enable(&self, status: BackupStatus) {
        *self.raft.node.backup_status.lock() = Some(status);
    }

    /// Changes the status.
    pub fn update(&self, change: impl FnOnce(&mut BackupStatus)) {
        if let Some(status) = &mut *self.raft.node.backup_status.lock() {
            change(status);
        }
    }

    /// Returns the id of the cluster, once the node has entries of one.
    pub fn cluster(&self) -> Option<String> {
        self.applied().log_id?;
        self.raft.node.dir.identity().cluster_id
    }

    /// Returns the epoch of the cluster.
    pub fn epoch(&self) -> u64 {
        epoch(&self.raft.node.server.borrow_watched().membership_config)
    }

    /// Returns whether the node considers itself the leader.
    pub fn leads(&self) -> bool {
        self.raft.node.server.borrow_watched().state == ServerState::Leader
    }

    /// Returns the id of the node if it can become the leader, now or after it has got its vote.
    pub fn eligible_id(&self) -> Option<u64> {
        let server = self.raft.node.server.borrow_watched();
        let member = server.membership_config.get_node(&server.id)?;
        (!member.replica).then_some(server.id)
    }

    /// On the leader, returns the time on which most clocks agree, in nanoseconds since 1970.
    pub fn agreed_ns(&self) -> Option<u64> {
        self.raft.node.ticker.now()
    }

    /// Returns that time, or else the time of this node.
    pub fn now_ns(&self) -> u64 {
        self.agreed_ns().unwrap_or_else(now_ns)
    }

    /// Asks a majority whether this node leads. If so, returns a time in nanoseconds since 1970: the
    /// node has applied every write that was acknowledged before it.
    pub fn confirm_leadership(&self) -> Option<u64> {
        if !self.leads() {
            return None;
        }
        let (asked_ns, node) = (self.now_ns(), self.raft.node.clone());
        // A task ends with an error if the runtime stops, whereas a timer here would panic.
        let barrier = self.runtime.spawn(async move {
            node.barriers
                .read(ReadLevel::Leader, now() + CONFIRM_MAX)
                .await
                .is_ok()
        });
        self.runtime.block_on(barrier).ok()?.then_some(asked_ns)
    }

    /// Returns the backup policy as of the last applied entry.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn policy(&self) -> Result<Option<BackupPolicy>, Fault> {
        self.raft.view().backup_policy()
    }

    /// Records in the policy that this leader makes backups with `key`.
    ///
    /// # Errors
    /// Those of [`RaftHandle::write`].
    pub fn record_key(&self, key: Option<BackupKeyId>) -> Result<(), WriteError> {
        let (raft, command) = (self.raft.clone(), Command::Backups(BackupCommand::Use(key)));
        let writing = self
            .runtime
            .spawn(async move { raft.write(&command, now() + CONFIRM_MAX).await });
        let stopped = |_| WriteError::NotReady("this node is stopping".to_owned());
        self.runtime.block_on(writing).map_err(stopped)?.map(drop)
    }

    /// Returns whether the cluster has ever erased a value.
    pub fn has_erased(&self) -> bool {
        self.raft.node.health.condition.lock().wipes.erased > 0
    }

    /// Returns whether this node knows how far erased values have left the target.
    pub fn knows_clean_index(&self) -> bool {
        let status = self.raft.node.backup_status.lock();
        status
            .as_ref()
            .is_some_and(|status| status.clean_index.is_some())
    }

    /// Returns the last applied entry with its digest.
    pub fn applied(&self) -> Applied {
        self.raft.node.state.applied()
    }

    /// Returns the size of the applied entries after `index` in the log.
    pub fn bytes_after(&self, index: u64) -> u64 {
        let applied = self.applied().log_id.map(|id| id.index);
        let all = self.raft.log_bytes_after(Some(index));
        all.saturating_sub(self.raft.log_bytes_after(applied))
    }

    /// Reads the log as [`quorate_storage::log::Log::read`] does.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn entries(&self, range: Range<u64>, bytes_max: u64) -> io::Result<Vec<LogEntry>> {
        self.raft.node.log.read(range, bytes_max)
    }

    /// Returns the names of the period files for which `is_wanted` holds, and which this node lacks.
    ///
    /// # Errors
    /// If a folder cannot be read now.
    pub fn absent_periods(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<String>, Fault> {
        let (view, mut absent) = (self.raft.view(), Vec::new());
        for period in view.periods() {
            let path = period.name();
            let name = path.rsplit('/').next().unwrap_or_default();
            if is_wanted(name)
                && view
                    .find_period(&period)
                    .map_err(ReadFault::into_fault)?
                    .is_none()
            {
                absent.push(name.to_owned());
            }
        }
        Ok(absent)
    }

    /// Checks that the disk can afford to keep a snapshot.
    ///
    /// # Errors
    /// If the disk is nearly full.
    pub fn check_space(&self) -> io::Result<()> {
        check_space(&self.raft.node.health.space)
    }

    /// Makes a snapshot with all period files that the node can reach. Only one may exist at a time.
    ///
    /// # Errors
    /// If the state cannot be trusted, or the disk is nearly full or fails.
    pub fn snapshot(&self) -> io::Result<BackupSnapshot> {
        self.raft.check_backup().map_err(io::Error::other)?;
        self.check_space()?;
        let node = &self.raft.node;
        let made = node
            .snapshots
            .make_apart(SNAPSHOT_DIR, &node.state, PeriodFiles::Reachable);
        made.map(BackupSnapshot)
    }
}
