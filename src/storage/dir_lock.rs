//! The lock that keeps other nodes and commands away from a data directory.

use std::fs::{File, TryLockError};
use std::path::Path;

use tokio::sync::watch;

use crate::directory::found;
use crate::{OpenError, io_error};

/// Name of the lock file.
pub const LOCK: &str = "lock";

/// Keeps a data directory locked until this value is dropped.
#[derive(Debug)]
pub struct DirLock {
    file: File,
    /// Sends no value. Its channel closes after the release of the lock.
    held: watch::Sender<()>,
}

impl DirLock {
    /// Locks the directory at `path` for writing. Creates the lock file if it does not exist.
    pub fn exclusive(path: &Path) -> Result<DirLock, OpenError> {
        let opened = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path.join(LOCK));
        DirLock::acquire(path, opened.map_err(io_error(path))?, File::try_lock)
    }

    /// Locks the directory at `path` without writing to it. Returns `None` if it has no lock file.
    ///
    /// A shared lock is enough to prevent a node from starting. NFS grants no exclusive lock on a
    /// file that is open only for reading.
    pub fn shared(path: &Path) -> Result<Option<DirLock>, OpenError> {
        let file = found(File::open(path.join(LOCK))).map_err(io_error(path))?;
        file.map(|file| DirLock::acquire(path, file, File::try_lock_shared))
            .transpose()
    }

    /// Returns whether a process has locked the directory at `path` for writing.
    pub fn is_held(path: &Path) -> bool {
        let Ok(file) = File::open(path.join(LOCK)) else {
            return false;
        };
        let is_held = matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
        // See `drop`.
        let _ = file.unlock();
        is_held
    }

    fn acquire(
        path: &Path,
        file: File,
        try_lock: fn(&File) -> Result<(), TryLockError>,
    ) -> Result<DirLock, OpenError> {
        match try_lock(&file) {
            Ok(()) => Ok(DirLock {
                file,
                held: watch::Sender::new(()),
            }),
            Err(TryLockError::WouldBlock) => Err(OpenError(format!(
                "data directory {} is in use by another process: stop that process first, or give \
                 this node its own directory",
                path.display()
            ))),
            Err(TryLockError::Error(error)) => Err(io_error(path)(error)),
        }
    }

    /// Returns a future that ends after this lock was dropped.
    pub fn released(&self) -> impl Future<Output = ()> + use<> {
        let mut held = self.held.subscribe();
        async move { while held.changed().await.is_ok() {} }
    }
}

impl Drop for DirLock {
    fn drop(&mut self) {
        // Closing the file is not always enough, because a child process has a copy of the
        // descriptor until its `exec`. If this call fails, the lock ends with the last copy.
        let _ = self.file.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let dir = tempfile::tempdir().unwrap();
        let lock = DirLock::exclusive(dir.path()).unwrap();
        let _inherited = lock.file.try_clone().unwrap();
        assert!(DirLock::exclusive(dir.path()).is_err());
        drop(lock);
        DirLock::exclusive(dir.path()).unwrap();
    }
}
