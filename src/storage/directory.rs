//! Directories on the disk: their durable creation, their free space, and who may read them.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::Mode;
use rustix::process::{getegid, umask};

/// Name of the log directory in a data directory.
pub(super) const LOG: &str = "log";
/// Name of the folder for period files in a data directory.
pub(super) const PERIODS: &str = "periods";
/// Permissions of the group and of all other users.
const OTHERS: u32 = 0o077;
/// Permissions of all users outside the group.
const EVERYONE: u32 = 0o007;

/// A large file is synced after each part of this size. One sync at its end would keep the disk busy for long, and the syncs of the log
/// would wait behind it.
pub(crate) const SYNC_BYTES: usize = 2 << 20;

/// Returns whether a file must be synced that has grown from `before` to `after` bytes.
pub(crate) fn is_sync_due(before: u64, after: u64) -> bool {
    before / (SYNC_BYTES as u64) < after / (SYNC_BYTES as u64)
}

/// Creates the directory at `path` and its missing parents. On return, all their names are durable: a new name survives a power cut
/// only after the parent directory is synced.
///
/// # Errors
/// If a directory cannot be created or synced.
pub fn make(path: &Path) -> io::Result<()> {
    let holders = holders_of_missing(path);
    fs::create_dir_all(path)?;
    holders.iter().try_for_each(|holder| sync(holder))
}

/// Creates a directory as [`make`] does, but always syncs its parent, even if the directory exists. An earlier process may have
/// created the directory and crashed before it synced the parent. The parent must be a directory that this program has created.
///
/// # Errors
/// The same as for [`make`].
pub fn make_in_ours(path: &Path) -> io::Result<()> {
    make(path)?;
    sync(holder(path))
}

/// Syncs the directory at `path`. On return, all earlier creations, renames and removals in this directory are durable.
///
/// # Errors
/// If the directory cannot be opened or synced.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Deletes the directory at `path` with its content. Does nothing if it does not exist.
///
/// # Errors
/// If the disk fails. Some of the content may then be left.
pub fn remove(path: &Path) -> io::Result<()> {
    found(fs::remove_dir_all(path)).map(drop)
}

/// Returns `None` instead of an error if a file or directory does not exist.
///
/// # Errors
/// If `result` is any other error.
pub fn found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the directories that get a new entry when `path` and its missing parents are created. The topmost directory comes
/// first.
fn holders_of_missing(path: &Path) -> Vec<PathBuf> {
    let missing = path.ancestors().take_while(|level| {
        // The last ancestor of a relative path is the empty path. The empty path stands for the current directory, which exists.
        !level.as_os_str().is_empty() && !level.exists()
    });
    let mut holders: Vec<PathBuf> = missing.map(|level| holder(level).to_owned()).collect();
    holders.reverse();
    holders
}

/// Returns the paths of all entries of the directory `dir`.
///
/// # Errors
/// If the directory cannot be read.
pub fn paths(dir: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

/// Returns the directory that contains `path`.
pub fn holder(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => path,
    }
}

/// Free space on the file system of a directory. Only space that this process may use is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreeSpace {
    /// Free space in bytes.
    pub bytes: u64,
    /// Size of the file system in bytes.
    pub size: u64,
    /// Number of files that can still be created; [`u64::MAX`] if the file system has no limit.
    pub files: u64,
}

/// Returns the free space on the file system of `dir`. This call blocks the thread, possibly for a long time if the disk does not
/// respond.
///
/// # Errors
/// If the operating system cannot determine the free space, for example because `dir` does not exist.
pub fn free_space(dir: &Path) -> io::Result<FreeSpace> {
    let stat = rustix::fs::statvfs(dir)?;
    // Some file systems, such as btrfs, have no fixed number of inodes and report zero.
    let files = if stat.f_files == 0 {
        u64::MAX
    } else {
        stat.f_favail
    };
    Ok(FreeSpace {
        bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
        size: stat.f_blocks.saturating_mul(stat.f_frsize),
        files,
    })
}

/// Makes this process create only files and directories that their owner alone can use, because a data directory contains all data
/// of the cluster. If other users can already read the log in the data directory at `path`, they can also read its new files: an
/// operator may have permitted it, for example for a backup program.
///
/// Call this function before the process creates files in the data directory.
pub fn keep_private(path: &Path) {
    let mode = |path: &Path| fs::metadata(path).map_or(0, |found| found.permissions().mode());
    let permitted = mode(&path.join(LOG)) & OTHERS;
    let hidden = Mode::from_bits_truncate(OTHERS & !permitted);
    // The previous mask is known only after it is replaced. It may hide more.
    let before = umask(hidden);
    umask(before | hidden);
    if permitted & mode(path) & EVERYONE != 0 {
        let path = path.display();
        tracing::warn!(
            "every user of this machine can read the data directory {path}: `chmod -R go= {path}` makes it private"
        );
    }
}

/// Does for an open file what [`keep_private`] does for new ones. Call it before a secret is written to a file that another program
/// may have created, such as a shell. Pipes and terminals stay as they are.
///
/// # Errors
/// If other users can use the file, and this process may not change that.
pub fn make_private(file: &File) -> io::Result<()> {
    let found = file.metadata()?;
    // An operator has given the file to the group of a service, which must go on reading it after a rotation.
    let is_shared = found.gid() != getegid().as_raw() && found.mode() & EVERYONE == 0;
    if !found.is_file() || is_shared || found.mode() & OTHERS == 0 {
        return Ok(());
    }
    file.set_permissions(Permissions::from_mode(found.mode() & !OTHERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_directory_that_gets_a_name_is_synced() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        let path = root.join("a/b/c");
        let holders = [root.to_owned(), root.join("a"), root.join("a/b")];
        assert_eq!(holders_of_missing(&path), holders);
        make(&path).unwrap();
        assert!(path.is_dir());
        assert_eq!(holders_of_missing(&path), [""; 0].map(PathBuf::from));
        assert_eq!(holders_of_missing(&root.join("a/x")), [root.join("a")]);
        make_in_ours(&path).unwrap();
        let here = [".", "absent"].map(PathBuf::from);
        assert_eq!(holders_of_missing(Path::new("absent/too")), here);
        assert!(make(&root.join("a/b/c/\0")).is_err());
    }

    #[test]
    fn a_directory_is_on_a_disk_and_what_is_not_there_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let free = free_space(dir.path()).unwrap();
        assert!(free.size > 0 && free.bytes <= free.size, "{free:?}");
        assert!(free_space(&dir.path().join("absent")).is_err());
    }
}
