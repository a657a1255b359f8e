//! The content of a snapshot, whether this node has made or received it: its manifest, and the checks of its files against it.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_machine::Fault;
use quorate_machine::mutants::{self, Mutant};

use crate::checksummed::{self, ABSENT, FileEntry, TextFormat, applied_lines, file_lines};
use crate::directory::sync as sync_dir;
use crate::file_check::{check_size, damaged};
use crate::log::disk::{Disk as _, RealDisk};
use crate::state::State;
use crate::{Applied, crash};

pub(super) const MANIFEST: &str = "manifest";
const MANIFEST_TEXT: TextFormat = TextFormat::of_manifest("quorate-snapshot", 1);
const STATE: &str = "state";
/// Suffix of table files. RocksDB never changes a table file once it is written.
pub(super) const TABLE: &str = ".sst";
/// Suffix of period files, which never change either.
pub(super) const PERIOD: &str = ".ledger";

/// Decoded manifest of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotManifest {
    /// Id of the cluster that the node belonged to when it created the snapshot.
    pub cluster: Option<String>,
    /// Last applied entry, and the log time, the membership and the digest as of that entry. These values come from the
    /// checkpoint.
    pub applied: Applied,
    /// Files of the state, sorted by name.
    pub files: Vec<FileEntry>,
}

/// A file that the sender must still send, either the whole file or only its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missing {
    /// Index of the file in [`SnapshotManifest::files`].
    pub file: usize,
    /// Number of bytes that this node already has. The sender must begin at this offset.
    pub offset: u64,
}

impl FileEntry {
    /// Returns true if this is a period file, and not a file of the database.
    pub fn is_period(&self) -> bool {
        self.name.ends_with(PERIOD)
    }
}

impl SnapshotManifest {
    /// Returns the total size of the table files and period files that only the snapshot in `dir` still uses, in bytes. A new snapshot
    /// would free this space. This call blocks the thread.
    pub fn stale_bytes(&self, dir: &Path) -> u64 {
        let is_stale = |file: &&FileEntry| {
            let links = state_dir(dir).join(&file.name).metadata();
            (file.name.ends_with(TABLE) || file.is_period())
                && links.is_ok_and(|file| file.nlink() == 1)
        };
        self.files
            .iter()
            .filter(is_stale)
            .map(|file| file.size)
            .sum()
    }

    /// Returns the total size of the files in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum()
    }

    /// Returns the entry of the file called `name`.
    pub fn find(&self, name: &str) -> Option<&FileEntry> {
        let at = self
            .files
            .binary_search_by(|file| file.name.as_str().cmp(name));
        at.ok().map(|at| &self.files[at])
    }

    /// Returns the file with the index `file`, if it has `offset` bytes or more.
    pub fn file_from(&self, file: u32, offset: u64) -> Option<&FileEntry> {
        let entry = self.files.get(usize::try_from(file).ok()?)?;
        (offset <= entry.size).then_some(entry)
    }

    /// Returns the number of bytes that a node with the missing files `missing` lacks.
    pub fn lacks(&self, missing: &[Missing]) -> u64 {
        let lacks = |missing: &Missing| self.files[missing.file].size - missing.offset;
        missing.iter().map(lacks).sum()
    }

    /// Encodes the manifest as text.
    pub fn encode(&self) -> String {
        let cluster = self.cluster.as_deref().unwrap_or(ABSENT);
        let (applied, files) = (applied_lines(&self.applied), file_lines(&self.files));
        MANIFEST_TEXT.checksummed(1, &format!("cluster {cluster}\n{applied}{files}"))
    }

    /// Decodes a manifest that [`SnapshotManifest::encode`] has encoded. If `bytes` are not a valid manifest, `Err` holds the
    /// reason.
    ///
    /// # Errors
    /// If the manifest is damaged, has a newer format, or contains an invalid file name.
    pub fn decode(bytes: &[u8]) -> Result<SnapshotManifest, String> {
        let (_, mut lines) = MANIFEST_TEXT.open(bytes)?;
        Ok(SnapshotManifest {
            cluster: lines.field("cluster")?.present()?.map(str::to_owned),
            applied: lines.applied()?,
            files: lines.files()?,
        })
    }
}

/// Returns the path of the checkpoint that the snapshot in `dir` contains.
pub fn state_dir(dir: &Path) -> PathBuf {
    dir.join(STATE)
}

/// Checks that the checkpoint of the snapshot in `dir` ends at the log entry in `manifest`, and that its tables contain exactly
/// the rows that they must contain. The hashes of the files cannot show this, because rows may already have been wrong or missing
/// when the snapshot was created. This call blocks the thread.
///
/// # Errors
/// If the checkpoint cannot be opened, if it ends at another entry, or if rows are wrong or missing.
pub fn check_inside(dir: &Path, manifest: &SnapshotManifest) -> io::Result<()> {
    check_checkpoint(dir, manifest, State::count_checkpoint)
}

/// Does the same as [`check_inside`], and also tests the filter of ids, which only the receiver of a snapshot uses, and only up to
/// `filter_bytes_max`.
pub(super) fn check_received(
    dir: &Path,
    manifest: &SnapshotManifest,
    filter_bytes_max: usize,
) -> io::Result<()> {
    check_checkpoint(dir, manifest, |at| {
        State::count_checkpoint_and_test_filter(at, filter_bytes_max)
    })
}

fn check_checkpoint(
    dir: &Path,
    manifest: &SnapshotManifest,
    check_rows: impl FnOnce(&Path) -> Result<(), Fault>,
) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if manifest.find(crate::sim::STATE_FILE).is_some() {
        return Ok(());
    }
    let held =
        State::inspect_checkpoint(&state_dir(dir)).map_err(|fault| damaged(fault.to_string()))?;
    if held != manifest.applied && !mutants::on(Mutant::SnapshotMislabelled) {
        return Err(damaged(format!(
            "snapshot {} ends at {:?}, but its manifest says {:?}",
            dir.display(),
            held.log_id,
            manifest.applied.log_id
        )));
    }
    check_rows(&state_dir(dir)).map_err(|fault| damaged(fault.to_string()))
}

/// Checks that the snapshot in `dir` has exactly the files that `manifest` lists, with the same sizes.
pub(super) fn check_listing(dir: &Path, manifest: &SnapshotManifest) -> io::Result<()> {
    let at = state_dir(dir);
    for name in names(&at)? {
        if manifest.find(&name).is_none() {
            return Err(damaged(format!(
                "file {} is not in the manifest",
                at.join(name).display()
            )));
        }
    }
    for entry in &manifest.files {
        check_size(&at.join(&entry.name), entry)?;
    }
    Ok(())
}

/// Returns the names of the files in `dir`, sorted.
pub(super) fn names(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().into_string();
        names.push(name.map_err(|name| damaged(format!("the file name {name:?} is not valid")))?);
    }
    names.sort_unstable();
    Ok(names)
}

/// Completes the snapshot in `dir`: syncs the directory of the state files, and then writes the manifest.
pub(super) fn finish(dir: &Path, manifest: &SnapshotManifest) -> io::Result<()> {
    // The manifest declares the snapshot complete, so the names of all its files must be durable first.
    sync_dir(&state_dir(dir))?;
    let disk = RealDisk::new(dir);
    let new = checksummed::write_beside(&disk, MANIFEST, manifest.encode().as_bytes())?;
    crash::at("manifest:written");
    disk.rename(&new, MANIFEST)?;
    crash::at("manifest:renamed");
    disk.sync_dir()?;
    // The log is purged on the strength of this snapshot, so its own name must survive a power cut, too.
    dir.parent().map_or(Ok(()), sync_dir)
}
