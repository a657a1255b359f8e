//! A data directory that is being created from a backup. No node can start on it until it is complete.
//!
//! The file `restoring` marks such a directory. This file is created before any other content, and prevents nodes from starting
//! on the directory. The identity file is written last, by a rename, and completes the data directory. If a restore crashes, the
//! next restore deletes the files that were left behind.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::file::{IDENTITY, IDENTITY_NEW, Identity, new_uuid, write};
use super::layout::{LOST_AND_FOUND, SNAPSHOTS, STATE, create_log};
use crate::dir_lock::{DirLock, LOCK};
use crate::directory::{LOG, PERIODS};
use crate::log::disk::{Disk, RealDisk};
use crate::{LogId, OpenError, directory, io_error};

/// Name of the file that marks an incomplete directory.
pub const RESTORING: &str = "restoring";

/// A locked data directory that is being created from a backup. If this value is dropped before [`Restoring::finish`] is called,
/// the content of the directory is deleted.
#[derive(Debug)]
pub struct Restoring {
    path: PathBuf,
    node_id: u64,
    node_uuid: String,
    /// True if this restore has created the directory.
    is_new: bool,
    is_done: bool,
    _lock: DirLock,
}

impl Restoring {
    /// Begins to create a data directory for node `node_id` at `path`. The directory must be absent, empty, or left over from an
    /// interrupted restore.
    ///
    /// # Errors
    /// If the directory contains anything else, if it is locked, or if the disk fails. Files that were not created by a restore
    /// stay unchanged.
    pub fn begin(path: &Path, node_id: u64) -> Result<Restoring, OpenError> {
        let here = io_error(path);
        let is_new = !path.exists();
        directory::make(path).map_err(here)?;
        let disk = RealDisk::new(path);
        check(path, &disk)?;
        let lock = DirLock::exclusive(path)?;
        // The check is repeated, because a node may have used the directory before this process got the lock.
        check(path, &disk)?;
        let restoring = Restoring {
            path: path.to_owned(),
            node_id,
            node_uuid: new_uuid(),
            is_new,
            is_done: false,
            _lock: lock,
        };
        restoring.prepare(&disk).map_err(here)?;
        Ok(restoring)
    }

    /// Marks the directory as incomplete, and then deletes the files of an interrupted restore. Also creates the log directory,
    /// with a file that marks the log as never opened.
    fn prepare(&self, disk: &RealDisk) -> io::Result<()> {
        File::create(self.path.join(RESTORING))?.sync_all()?;
        disk.sync_dir()?;
        self.clear()?;
        create_log(&self.path)
    }

    /// Returns the random id of the directory, which becomes [`Identity::node_uuid`].
    pub fn node_uuid(&self) -> &str {
        &self.node_uuid
    }

    /// Returns the path of the log directory.
    pub fn log_dir(&self) -> PathBuf {
        self.path.join(LOG)
    }

    /// Returns the path of the state directory.
    pub fn state_dir(&self) -> PathBuf {
        self.path.join(STATE)
    }

    /// Returns the path of a directory that the restore may create for temporary files.
    pub fn scratch_dir(&self) -> PathBuf {
        self.path.join(SNAPSHOTS)
    }

    /// Completes the data directory durably. The node becomes the only member of a new cluster, which has the data of cluster
    /// `from` and begins with log entry `at`. The log and the state must be durable before this call. Returns the id of the new
    /// cluster.
    ///
    /// # Errors
    /// If a write fails. The directory is then either complete, or still marked as incomplete. In the second case, the next
    /// restore deletes its content.
    pub fn finish(mut self, from: &str, at: LogId) -> Result<String, OpenError> {
        let disk = RealDisk::new(&self.path);
        let old = Identity {
            cluster_id: Some(from.to_owned()),
            node_id: self.node_id,
            node_uuid: self.node_uuid.clone(),
            recovered: None,
        };
        let identity = old.recovered(at).map_err(OpenError)?;
        // `is_done` is set before the writes. Even if a write fails, the directory may already be complete, and a complete
        // directory must not be deleted.
        self.is_done = true;
        disk.sync_dir()
            .and_then(|()| write(&disk, &identity))
            .and_then(|()| clear_mark(&disk))
            .map_err(io_error(&self.path))?;
        Ok(identity.cluster_id.unwrap_or_default())
    }

    /// Deletes all content of the directory except the lock file and the file `restoring`.
    fn clear(&self) -> io::Result<()> {
        for name in [STATE, LOG, SNAPSHOTS, PERIODS] {
            directory::remove(&self.path.join(name))?;
        }
        RealDisk::new(&self.path).remove(IDENTITY_NEW)
    }
}

impl Drop for Restoring {
    fn drop(&mut self) {
        if self.is_done {
            return;
        }
        // If the deletion fails, the file `restoring` prevents nodes from starting until the next restore deletes the rest.
        let disk = RealDisk::new(&self.path);
        let cleared = self
            .clear()
            .and_then(|()| disk.remove(RESTORING))
            .and_then(|()| disk.remove(LOCK));
        if cleared.is_ok() && self.is_new {
            let _ = fs::remove_dir(&self.path);
        }
    }
}

/// Removes the file that marks the directory as incomplete, if this file exists. The directory must be complete.
pub fn clear_mark(disk: &RealDisk) -> io::Result<()> {
    disk.remove(RESTORING)?;
    disk.sync_dir()
}

/// Fails if the directory contains files that were not created by a restore.
fn check(path: &Path, disk: &RealDisk) -> Result<(), OpenError> {
    let names = disk.list().map_err(io_error(path))?;
    let has = |wanted: &str| names.iter().any(|name| name == wanted);
    let is_ours = |name: &str| match name {
        LOCK | LOST_AND_FOUND | RESTORING => true,
        STATE | LOG | SNAPSHOTS | PERIODS | IDENTITY_NEW => has(RESTORING),
        _ => false,
    };
    match names.iter().find(|name| !is_ours(name)) {
        None => Ok(()),
        Some(name) => Err(OpenError(format!(
            "{} contains {name:?}: a backup can be restored only into an empty or new directory. Nothing was changed{}",
            path.display(),
            match has(IDENTITY) {
                true => ". It is the data directory of a node",
                false => "",
            }
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::DataDir;
    use super::*;

    const FROM: &str = "0123456789abcdef0123456789abcdef";

    fn at() -> LogId {
        LogId {
            term: 3,
            node: 7,
            index: 70,
        }
    }

    fn names(path: &Path) -> Vec<String> {
        let mut names = RealDisk::new(path).list().unwrap();
        names.sort();
        names
    }

    #[test]
    fn it_is_a_directory_of_a_new_cluster_once_it_is_finished_and_nothing_before() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("a/b");
        let restoring = Restoring::begin(&path, 7).unwrap();
        let uuid = restoring.node_uuid().to_owned();
        fs::create_dir(restoring.state_dir()).unwrap();
        let busy = DataDir::open(&path, 7).unwrap_err().0;
        assert!(busy.contains("quorate restore"), "{busy}");
        assert!(DataDir::inspect(&path).is_err());
        assert!(Restoring::begin(&path, 7).unwrap_err().0.contains("in use"));
        let made = restoring.finish(FROM, at()).unwrap();
        assert_ne!(made, FROM);
        assert!(!names(&path).contains(&RESTORING.to_owned()));
        let identity = DataDir::open(&path, 7).unwrap().identity();
        let wanted = Identity {
            cluster_id: Some(made),
            node_id: 7,
            node_uuid: uuid,
            recovered: Some(crate::identity::Recovered {
                from: FROM.to_owned(),
                at: at(),
            }),
        };
        assert_eq!(identity, wanted);
        let refused = Restoring::begin(&path, 7).unwrap_err().0;
        assert!(refused.contains("data directory of a node"), "{refused}");
    }

    #[test]
    fn one_that_is_given_up_leaves_nothing_and_one_that_was_cut_off_is_begun_again() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("new");
        drop(Restoring::begin(&path, 7).unwrap());
        assert!(!path.exists());
        drop(Restoring::begin(temp.path(), 7).unwrap());
        assert_eq!(names(temp.path()), [""; 0]);
        // Leaves the directory as a crash would.
        let restoring = Restoring::begin(&path, 7).unwrap();
        fs::create_dir(restoring.state_dir()).unwrap();
        fs::write(restoring.state_dir().join("half"), "x").unwrap();
        fs::write(path.join(IDENTITY_NEW), "x").unwrap();
        std::mem::forget(restoring);
        let left = temp.path().join("left");
        fs::create_dir(&left).unwrap();
        for name in [STATE, LOG, IDENTITY_NEW, RESTORING] {
            fs::rename(path.join(name), left.join(name)).unwrap();
        }
        for name in [SNAPSHOTS, PERIODS] {
            fs::create_dir(left.join(name)).unwrap();
        }
        let refused = DataDir::open(&left, 7).unwrap_err().0;
        assert!(refused.contains("was interrupted"), "{refused}");
        let restoring = Restoring::begin(&left, 8).unwrap();
        assert!(!restoring.state_dir().exists());
        assert!(!restoring.scratch_dir().exists() && !left.join(PERIODS).exists());
        restoring.finish(FROM, at()).unwrap();
        assert_eq!(DataDir::open(&left, 8).unwrap().identity().node_id, 8);
    }

    #[test]
    fn a_mark_that_a_crash_left_on_a_complete_one_goes_with_its_first_start() {
        let temp = tempfile::tempdir().unwrap();
        let restoring = Restoring::begin(temp.path(), 7).unwrap();
        restoring.finish(FROM, at()).unwrap();
        fs::write(temp.path().join(RESTORING), "").unwrap();
        drop(DataDir::open(temp.path(), 7).unwrap());
        assert!(!temp.path().join(RESTORING).exists());
    }

    #[test]
    fn what_holds_anything_else_is_refused_and_left_alone() {
        for name in ["letter.txt", STATE, LOG, "boot", IDENTITY] {
            let temp = tempfile::tempdir().unwrap();
            fs::write(temp.path().join(name), "dear").unwrap();
            let refused = Restoring::begin(temp.path(), 7).unwrap_err().0;
            assert!(refused.contains(name), "{refused}");
            assert_eq!(names(temp.path()), [name]);
        }
        let temp = tempfile::tempdir().unwrap();
        fs::create_dir(temp.path().join(LOST_AND_FOUND)).unwrap();
        Restoring::begin(temp.path(), 7)
            .unwrap()
            .finish(FROM, at())
            .unwrap();
    }
}
