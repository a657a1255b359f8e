//! Collects the files of a snapshot that this node receives from another node.
//!
//! The name of a staged file is its hash. The node can therefore reuse a file from an earlier transfer, even if the file had
//! another name in that snapshot. Once all files are complete and verified, they are hard linked into a snapshot directory. The
//! manifest is written last. A snapshot without a manifest counts as incomplete, so even after a crash, an incomplete snapshot
//! never looks complete.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::checksummed::FileEntry;
use crate::directory::{found, sync as sync_dir};
use crate::file_check::{check_file, damaged};
use crate::snapshot::content::{
    Missing, SnapshotManifest, check_listing, check_received, finish, names, state_dir,
};
use crate::{crash, directory};

/// The receiving side of a snapshot transfer. Every method blocks the thread.
#[derive(Debug)]
pub struct Staging {
    dir: PathBuf,
    manifest: SnapshotManifest,
    /// The file that is being received: its index in the manifest, the open file, and its current length.
    open: Option<(usize, File, u64)>,
}

impl Staging {
    /// Begins or continues the transfer of the snapshot that `manifest` describes. Returns the transfer and the files that are
    /// still missing. The files are staged in `dir`. Staged files that this snapshot does not need are deleted. `own` is a
    /// snapshot of this node. If a file is the same in both snapshots, it is hard linked from `own`, so that the sender need not
    /// send it.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn begin(
        dir: &Path,
        manifest: SnapshotManifest,
        own: Option<(&Path, &SnapshotManifest)>,
    ) -> io::Result<(Staging, Vec<Missing>)> {
        fs::create_dir_all(dir)?;
        let wanted: BTreeSet<String> = manifest.files.iter().map(staged_name).collect();
        for name in names(dir)? {
            if !wanted.contains(&name) {
                fs::remove_file(dir.join(name))?;
            }
        }
        let staging = Staging {
            dir: dir.to_owned(),
            manifest,
            open: None,
        };
        let mut missing = Vec::new();
        let mut seen = BTreeSet::new();
        for (file, entry) in staging.manifest.files.iter().enumerate() {
            // Files with the same content share one staged file, which must be requested only once.
            if !seen.insert(entry.hash) {
                continue;
            }
            if let Some(offset) = staging.lacks(entry, own)? {
                missing.push(Missing { file, offset });
            }
        }
        Ok((staging, missing))
    }

    /// Returns the offset of the first missing byte of the file `entry`, or `None` if the staged file is complete and intact.
    fn lacks(
        &self,
        entry: &FileEntry,
        own: Option<(&Path, &SnapshotManifest)>,
    ) -> io::Result<Option<u64>> {
        let path = self.dir.join(staged_name(entry));
        if entry.size == 0 {
            File::create(&path)?.sync_all()?;
            return check_file(&path, entry).map(|()| None);
        }
        if !path.exists() {
            let same = |other: &&FileEntry| (other.size, other.hash) == (entry.size, entry.hash);
            let twin = own.and_then(|(dir, own)| Some((dir, own.files.iter().find(same)?)));
            if let Some((dir, twin)) = twin {
                // If the link cannot be created, the sender sends the file instead.
                let _ = fs::hard_link(state_dir(dir).join(&twin.name), &path);
            }
        }
        let Some(metadata) = found(path.metadata())? else {
            return Ok(Some(0));
        };
        // The node never writes to a file with several links, because the file would then also change in the state or in other
        // snapshots.
        if metadata.len() < entry.size && metadata.nlink() == 1 {
            return Ok(Some(metadata.len()));
        }
        match check_file(&path, entry) {
            // An earlier process may have crashed before it synced the file.
            Ok(()) => synced(&File::open(&path)?, &path).map(|()| None),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                tracing::warn!("cannot use a received file: {error}");
                fs::remove_file(&path)?;
                Ok(Some(0))
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the manifest of the snapshot.
    pub fn manifest(&self) -> &SnapshotManifest {
        &self.manifest
    }

    /// Appends `bytes` to the file with the index `file` in the manifest. `offset` must be the number of bytes that this node
    /// already has. When the last bytes have arrived, the file is synced and verified. Returns whether the file is complete.
    ///
    /// # Errors
    /// If the disk fails, if `offset` is wrong, if the file becomes longer than the manifest says, or if its hash is wrong. In
    /// the last case, the file is deleted and must be sent again.
    pub fn put(&mut self, file: usize, offset: u64, bytes: &[u8]) -> io::Result<bool> {
        let entry = self.manifest.files.get(file);
        let entry = entry
            .ok_or_else(|| damaged(format!("file number {file} does not exist")))?
            .clone();
        let path = self.dir.join(staged_name(&entry));
        let (mut out, at) = match self.open.take() {
            Some((open, out, at)) if open == file => (out, at),
            _ => {
                let out = File::options().append(true).create(true).open(&path)?;
                let at = out.metadata()?.len();
                (out, at)
            }
        };
        if at != offset {
            return Err(damaged(format!(
                "file {}: received bytes for offset {offset} instead of offset {at}",
                entry.name
            )));
        }
        let end = offset + bytes.len() as u64;
        if end > entry.size {
            return Err(damaged(format!(
                "file {}: received {end} bytes, but the manifest says {}",
                entry.name, entry.size
            )));
        }
        out.write_all(bytes)?;
        if end < entry.size {
            if directory::is_sync_due(offset, end) {
                synced(&out, &path)?;
            }
            self.open = Some((file, out, end));
            return Ok(false);
        }
        synced(&out, &path)?;
        crash::at("staging:file");
        // The whole file is read again, because its beginning may come from an earlier transfer or from another node.
        match check_file(&path, &entry) {
            Ok(()) => Ok(true),
            Err(error) => {
                fs::remove_file(&path)?;
                Err(io::Error::new(
                    error.kind(),
                    format!("file {}: {error}", entry.name),
                ))
            }
        }
    }

    /// Creates the snapshot in the directory `to`, which must not exist, by linking the staged files there. On return, the
    /// snapshot is durable and matches its manifest. The staged files are kept until [`Staging::clear`] is called.
    /// `filter_bytes_max` is the limit of this node for its filter of ids.
    ///
    /// # Errors
    /// If the disk fails, or the checkpoint does not match the manifest. An incomplete snapshot is deleted.
    pub fn assemble(&self, to: &Path, filter_bytes_max: usize) -> io::Result<()> {
        fs::create_dir(to)?;
        self.fill(to, filter_bytes_max).inspect_err(|_| {
            let _ = fs::remove_dir_all(to);
        })
    }

    fn fill(&self, to: &Path, filter_bytes_max: usize) -> io::Result<()> {
        let at = state_dir(to);
        fs::create_dir(&at)?;
        for entry in &self.manifest.files {
            fs::hard_link(self.dir.join(staged_name(entry)), at.join(&entry.name))?;
        }
        check_listing(to, &self.manifest)?;
        check_received(to, &self.manifest, filter_bytes_max)?;
        crash::at("staging:linked");
        finish(to, &self.manifest)
    }

    /// Deletes the staged files in `dir`.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn clear(dir: &Path) -> io::Result<()> {
        directory::remove(dir)?;
        dir.parent().map_or(Ok(()), sync_dir)
    }
}

/// Syncs a staged file, and deletes it if the sync fails. After a failed sync, the content may exist only in the page cache, even
/// if reads return it and another sync reports success.
fn synced(file: &File, path: &Path) -> io::Result<()> {
    let failed = match file.sync_all() {
        Ok(()) => return Ok(()),
        Err(error) => error,
    };
    fs::remove_file(path)?;
    Err(failed)
}

fn staged_name(entry: &FileEntry) -> String {
    blake3::Hash::from_bytes(entry.hash).to_string()
}
