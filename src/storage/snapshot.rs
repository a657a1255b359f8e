//! Snapshots. A snapshot is a directory that contains the state as of one log entry. If a follower needs entries that the leader
//! has purged from its log, it receives a snapshot instead.
//!
//! | path | content |
//! |---|---|
//! | `state/` | a checkpoint: the database as of one entry, its filter of ids, and the period files of the data directory; its large files are hard links |
//! | `manifest` | name, size and BLAKE3 hash of each file; written last, so a snapshot without it is incomplete |
//! | `installed-over` | only if the snapshot came from another node and was installed here: the end of the log at that time |
//!
//! The last entry, membership and digest in the manifest are read from the checkpoint, because the live state may already include
//! later entries. A node that receives a snapshot collects the files in a staging directory (see [`Staging`]). The node installs
//! the snapshot only if every file matches its hash in the manifest.
//!
//! The manifest is a text ([`crate::checksummed`]):
//!
//! ```text
//! quorate-snapshot 1
//! cluster 0123456789abcdef0123456789abcdef
//! last 3 1 4711
//! time 1700000000000000000
//! membership 0a0b
//! digest 00..ff
//! file 4096 00..ff 000012.sst
//! end 00..ff
//! ```
//!
//! `last` is the id of the last log entry: term, node and index. Files are sorted by name.

mod content;
mod staging;
#[cfg(test)]
mod tests;

pub use crate::checksummed::FileEntry;
pub use content::{Missing, SnapshotManifest, check_inside, state_dir};
pub use staging::Staging;

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

pub(crate) use super::file_check::damaged;

use quorate_machine::Fault;

use self::content::{MANIFEST, PERIOD, TABLE, check_listing, finish, names};
use super::directory::sync as sync_dir;
use super::file_check::check_file;
use super::log::disk::RealDisk;
use super::{Applied, LogId, directory};
use crate::checksummed::{self, TextFormat, log_id_text};
use crate::state::State;

const OVER: &str = "installed-over";
const OVER_TEXT: TextFormat = TextFormat::of_manifest("quorate-installed-over", 1);

/// Creates a snapshot in the directory `dir`, which must not exist. On return, the snapshot is durable. This call blocks the
/// thread, but the node can apply entries in the meantime.
///
/// `checkpoint` receives a path in `dir` and must create a checkpoint of the state there. `cluster` is the id of the cluster that
/// the node belongs to. `known` is an older snapshot with its manifest. If both snapshots share a table file, its hash is taken
/// from that manifest and not computed again.
///
/// # Errors
/// If the disk fails. The content of `dir` is then incomplete and must not be used.
pub fn make(
    checkpoint: impl FnOnce(&Path) -> Result<Applied, Fault>,
    dir: &Path,
    cluster: Option<String>,
    known: Option<(&Path, &SnapshotManifest)>,
) -> io::Result<SnapshotManifest> {
    fs::create_dir(dir)?;
    let at = state_dir(dir);
    let applied = checkpoint(&at).map_err(|fault| io::Error::other(fault.to_string()))?;
    let (names, mut files) = (names(&at)?, Vec::new());
    // Period files are not read here. They can be many and on slow storage, and a damaged one must not get a hash that fits.
    let periods = match names.iter().any(|name| name.ends_with(PERIOD)) {
        true => State::period_files(&at).map_err(|fault| io::Error::other(fault.to_string()))?,
        false => Default::default(),
    };
    for name in names {
        let path = at.join(&name);
        let metadata = path.metadata()?;
        let recorded = periods.get(&name).map(|file| file.hash);
        let hash = match recorded.or_else(|| known_hash(&metadata, &name, known)) {
            Some(hash) => hash,
            None => hash_of(&path)?,
        };
        // Table files are not synced again: RocksDB has already synced them, and there may be thousands of them.
        if !name.ends_with(TABLE) && !name.ends_with(PERIOD) {
            File::open(&path)?.sync_all()?;
        }
        files.push(FileEntry {
            name,
            size: metadata.len(),
            hash,
        });
    }
    let manifest = SnapshotManifest {
        cluster,
        applied,
        files,
    };
    finish(dir, &manifest)?;
    Ok(manifest)
}

/// Returns the hash of a file from the manifest of the older snapshot `known`, if that snapshot has a hard link to the same file.
/// This works only for table files, because they never change once they are written.
fn known_hash(
    metadata: &fs::Metadata,
    name: &str,
    known: Option<(&Path, &SnapshotManifest)>,
) -> Option<[u8; 32]> {
    let (dir, manifest) = known?;
    let entry = manifest.find(name)?;
    let old = state_dir(dir).join(name).metadata().ok()?;
    let same = (old.dev(), old.ino(), old.len()) == (metadata.dev(), metadata.ino(), entry.size);
    (same && name.ends_with(TABLE)).then_some(entry.hash)
}

/// Reads the manifest of the snapshot in `dir`, and checks the names and sizes of the files against it. The hashes of the files
/// are checked only by [`verify`].
///
/// # Errors
/// If the manifest is missing, which means that the snapshot is unfinished, or if a file does not match it. The message names the
/// file.
pub fn read(dir: &Path) -> io::Result<SnapshotManifest> {
    let manifest = manifest(dir)?;
    check_listing(dir, &manifest)?;
    Ok(manifest)
}

/// Reads the manifest of the snapshot in `dir`. Does not check the other files.
///
/// # Errors
/// If the manifest is missing or damaged.
pub fn manifest(dir: &Path) -> io::Result<SnapshotManifest> {
    let path = dir.join(MANIFEST);
    let bytes = fs::read(&path)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
    SnapshotManifest::decode(&bytes).map_err(|what| damaged(format!("{}: {what}", path.display())))
}

/// Deletes the snapshot in `dir`. The manifest goes first, so that a reader can tell the removal from damage: see [`is_removed`].
///
/// # Errors
/// If the disk fails.
pub fn remove(dir: &Path) -> io::Result<()> {
    directory::found(fs::remove_file(dir.join(MANIFEST)))?;
    fs::remove_dir_all(dir)
}

/// Returns true if the removal of the snapshot in `dir` has begun.
pub fn is_removed(dir: &Path) -> bool {
    dir.join(MANIFEST).try_exists().is_ok_and(|exists| !exists)
}

/// Deletes the state files of the snapshot in `dir` durably, so that the snapshot no longer counts as complete. The manifest
/// stays. This call blocks the thread.
///
/// # Errors
/// If the disk fails.
pub fn empty(dir: &Path) -> io::Result<()> {
    directory::remove(&state_dir(dir))?;
    sync_dir(dir)
}

/// Checks every file of the snapshot in `dir` against `manifest`, and then the checkpoint itself: see [`check_inside`]. This call
/// blocks the thread while it reads all files.
///
/// # Errors
/// If a file is missing, has another size or content, or is not in the manifest (the message names the file), or if
/// [`check_inside`] fails.
pub fn verify(dir: &Path, manifest: &SnapshotManifest) -> io::Result<()> {
    check_listing(dir, manifest)?;
    let at = state_dir(dir);
    for entry in &manifest.files {
        check_file(&at.join(&entry.name), entry)?;
    }
    check_inside(dir, manifest)
}

/// Result of [`verify_all`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotReport {
    /// Number of complete snapshots, both intact and damaged.
    pub count: u64,
    /// Total size of the files in the intact snapshots, in bytes.
    pub bytes: u64,
    /// Id of the last log entry in the newest intact snapshot.
    pub last: Option<LogId>,
    /// Descriptions of the damaged snapshots.
    pub problems: Vec<String>,
}

/// Verifies every complete snapshot in `dir`, the `snapshots` directory of a node. The directory may be absent. Unfinished
/// snapshots, which have no manifest, are ignored.
///
/// # Errors
/// If `dir` cannot be read.
pub fn verify_all(dir: &Path) -> io::Result<SnapshotReport> {
    let mut found = SnapshotReport::default();
    if !dir.try_exists()? {
        return Ok(found);
    }
    for name in names(dir)? {
        let path = dir.join(name);
        if !path.join(MANIFEST).exists() {
            continue;
        }
        let verified = read(&path).and_then(|held| verify(&path, &held).map(|()| held));
        found.count += 1;
        match verified {
            Ok(held) => {
                found.bytes += held.bytes();
                found.last = found.last.max(held.applied.log_id);
            }
            Err(error) => found.problems.push(format!(
                "{error}; the node does not need this snapshot: delete {}",
                path.display()
            )),
        }
    }
    Ok(found)
}

fn hash_of(path: &Path) -> io::Result<[u8; 32]> {
    let mut hasher = blake3::Hasher::new();
    hasher.update_reader(File::open(path)?)?;
    Ok(hasher.finalize().into())
}

/// Records durably that the snapshot in `dir` is about to be installed on a node whose log ends with `last`.
///
/// After the installation, the state is ahead of the log until the log is purged. The state is also ahead of the log if the log
/// has lost its last entries. Only this record distinguishes the two cases. A snapshot that ends at the same entry as the state
/// is no proof of an installation, because the node may have created this snapshot itself.
///
/// # Errors
/// If the disk fails.
pub fn note_log(dir: &Path, last: Option<LogId>) -> io::Result<()> {
    let text = OVER_TEXT.checksummed(1, &format!("last {}\n", log_id_text(last)));
    checksummed::replace(&RealDisk::new(dir), OVER, text.as_bytes())
}

/// Returns whether [`note_log`] has recorded `last` for the snapshot in `dir`. Returns false if there is no valid record, because
/// the installation then never began.
pub fn is_over_log(dir: &Path, last: Option<LogId>) -> bool {
    let read = || {
        let bytes = fs::read(dir.join(OVER)).map_err(|error| error.to_string())?;
        OVER_TEXT.open(&bytes)?.1.field("last")?.log_id()
    };
    read() == Ok(last)
}
