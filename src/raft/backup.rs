//! Makes backups of this node's state while the node serves requests.
//!
//! A backup reads from a checkpoint, which consists of hard links to the files of the state. The state itself can therefore
//! change during the backup. Only one backup runs at a time, because its checkpoint keeps files on the disk that would otherwise
//! be deleted. These files are released as soon as the backup ends, even if the backup fails. If the disk becomes nearly full,
//! the backup fails immediately.

use std::io;
use std::io::Write;

use quorate_storage::backup;
use quorate_storage::state::PeriodFiles;
use quorate_storage::state::State;
use tokio::sync::OwnedMutexGuard;

use crate::core::{DiskLevel, blocking, epoch};
use crate::handle::RaftHandle;
use crate::health::Space;
use crate::store::{SnapshotData, meta_of};

/// A backup that is ready to be written out. When it is dropped, its disk space is released.
pub struct Backup {
    backup: backup::Backup,
    space: Space,
    /// This field must be dropped before `_turn`, because the next backup puts its checkpoint in the same directory.
    _checkpoint: SnapshotData,
    _turn: OwnedMutexGuard<()>,
}

/// Reason why a backup could not be made.
#[derive(Clone, Debug, thiserror::Error)]
pub enum BackupError {
    /// This node is already making or sending another backup.
    #[error("this node is already making a backup, and it makes only one at a time")]
    Busy,
    /// The state cannot be backed up now. The node is starting, stopping or not a member, or its state is damaged, or the nodes
    /// have different states.
    #[error("not ready: {0}")]
    NotReady(String),
    /// Too little disk space is free.
    #[error("{0}")]
    NoRoom(String),
    /// The checkpoint could not be made or read.
    #[error("{0}")]
    Failed(String),
}

impl Backup {
    /// Returns the log index of the last entry in the backup.
    pub fn index(&self) -> u64 {
        self.backup.manifest.index()
    }

    /// Returns the size of the whole backup in bytes.
    pub fn size(&self) -> u64 {
        self.backup.size()
    }

    /// Writes the whole backup to `out`. Blocks for as long as writing to `out` takes.
    ///
    /// # Errors
    /// If writing to `out` fails, a file does not match the manifest, or the disk becomes nearly full in the meantime. The output
    /// is then an incomplete backup, which cannot be restored.
    pub fn write(self, out: impl Write) -> io::Result<()> {
        let space = &self.space;
        self.backup.write(Watching { out, space })
    }
}

/// Fails if the disk is nearly full.
pub(crate) fn check_space(space: &Space) -> io::Result<()> {
    if space.room() != DiskLevel::Enough {
        let what = "the disk is low on space, and a backup prevents the deletion of old files";
        return Err(io::Error::new(io::ErrorKind::StorageFull, what));
    }
    Ok(())
}

/// Writer that fails as soon as the disk is nearly full.
struct Watching<'a, W> {
    out: W,
    space: &'a Space,
}

impl<W: Write> Write for Watching<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        check_space(self.space)?;
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl<A> RaftHandle<State, A> {
    /// Makes a backup of everything that this node has applied so far, with these period `files`. The backup reads the whole state while the node continues
    /// to serve requests.
    ///
    /// # Errors
    /// If the state cannot be backed up now, another backup is running, too little disk space is free, or the disk fails.
    pub async fn backup(&self, files: PeriodFiles) -> Result<Backup, BackupError> {
        let node = &self.node;
        let turn = node.backups.clone().try_lock_owned();
        let turn = turn.map_err(|_| BackupError::Busy)?;
        let cluster = self.check_backup()?;
        let space = node.health.space.clone();
        let disk = space.get();
        if disk.room != DiskLevel::Enough {
            return Err(BackupError::NoRoom(format!(
                "the disk of this node has only {} free bytes, and a backup prevents the deletion of old files",
                disk.free
            )));
        }
        let (snapshots, state) = (node.snapshots.clone(), node.state.clone());
        // A single task does all the work and owns the results, so they are cleaned up even if the caller stops waiting.
        let making = move || {
            let checkpoint = snapshots.make_apart("backup", &state, files)?;
            let membership = meta_of(&checkpoint.manifest.applied)?.last_membership;
            let (path, held) = (&checkpoint.path, &checkpoint.manifest);
            let backup = backup::Backup::of(path, held, cluster, epoch(&membership))?;
            Ok(Backup {
                backup,
                space,
                _checkpoint: checkpoint,
                _turn: turn,
            })
        };
        blocking::io(making)
            .await
            .map_err(|error| BackupError::Failed(error.to_string()))
    }

    /// Checks that this node's state can be backed up now, and returns the id of the cluster.
    pub(crate) fn check_backup(&self) -> Result<String, BackupError> {
        let node = &self.node;
        node.check_runs().map_err(BackupError::NotReady)?;
        if let Some(fault) = &*node.state.fault().borrow() {
            return Err(BackupError::NotReady(fault.to_string()));
        }
        node.compared
            .lock()
            .check()
            .map_err(BackupError::NotReady)?;
        let status = self.status();
        if let Some(why) = status.removed {
            return Err(BackupError::NotReady(why));
        }
        if !status.recovered {
            return Err(BackupError::NotReady(
                "this node has not caught up since it started".to_owned(),
            ));
        }
        status.cluster_id.ok_or_else(|| {
            BackupError::NotReady("this node is not a member of a cluster yet".to_owned())
        })
    }
}
