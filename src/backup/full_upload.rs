//! Uploads a full backup, and finds out whether the newest one still serves.

use std::path::Path;

use bytes::Bytes;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest, state_dir};
use quorate_storage::state::State;

use crate::catalog::{Catalog, fulls};
use crate::error::{Error, Result};
use crate::objects::{Head, PERIODS, Point};
use crate::repository::Repository;

/// Uploads the snapshot in `dir` as the full backup at the point `full`. It asks `may_go_on` before
/// each request.
pub fn upload_full(
    repository: &Repository<'_>,
    full: Point,
    dir: &Path,
    manifest: &SnapshotManifest,
    may_go_on: &dyn Fn() -> Result,
) -> Result {
    let dir = state_dir(dir);
    // An uploaded period file belongs to the backup even if this node no longer has it.
    let sizes = repository.list_usable(PERIODS)?;
    let mut shared = State::period_files(&dir)?;
    shared.retain(|name, file| sizes.get(name) == Some(&file.size));
    let is_new = |file: &&FileEntry| !shared.contains_key(&file.name);
    let mut files: Vec<FileEntry> = manifest.files.iter().filter(is_new).cloned().collect();
    let mut uploads = files.iter();
    let uploaded = uploads.try_for_each(|file| repository.upload(full, file, &dir, may_go_on));
    if uploaded.is_err() {
        // These files may have filled the target, and the log needs the space. If they stay, the
        // next clean-up removes them. While log time is ahead of the clock, an idle cluster repeats
        // its point, so the folder can be that of a finished backup.
        if is_unfinished(repository, full) == Ok(true) {
            let _ = repository
                .target
                .delete_folder(&repository.name(&full.state_folder()));
        }
        return uploaded;
    }
    files.extend(shared.into_values());
    files.sort_by(|one, other| one.name.cmp(&other.name));
    // The manifest follows the files, because it makes the backup count.
    may_go_on()?;
    let manifest = SnapshotManifest {
        files,
        ..manifest.clone()
    };
    repository.write(&full.manifest_path(), &manifest.encode())?;
    repository
        .target
        .put(&repository.name(&full.marker_path()), &Bytes::new())
}

/// Returns whether the target itself says that the full backup `full` has neither a manifest nor a
/// marker. Its upload or its removal was interrupted then.
pub fn is_unfinished(repository: &Repository<'_>, full: Point) -> Result<bool> {
    for path in [full.manifest_path(), full.marker_path()] {
        match repository.target.size(&repository.name(&path)) {
            Err(Error::Missing(_)) => {}
            found => return found.map(|_| false),
        }
    }
    Ok(true)
}

/// Returns whether all files of the full backup `full` exist with the right size, and none is known
/// to be damaged.
pub fn is_complete(repository: &Repository<'_>, full: Point) -> Result<bool> {
    let manifest = match repository.manifest(full) {
        Err(error) if error.is_loss() => return Ok(false),
        manifest => manifest?,
    };
    let mut sizes = repository.list_usable(PERIODS)?;
    sizes.append(&mut repository.list_usable(&full.state_folder())?);
    Ok(manifest
        .files
        .iter()
        .all(|file| sizes.get(&file.name) == Some(&file.size)))
}

/// How far the newest full backup and the log after it reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// There is no full backup, or the newest one lacks files.
    Nothing,
    /// Entries after `end` are missing.
    Interrupted { full: Point, end: Point },
    /// Each further segment extends the states that can be restored.
    Current { full: Point },
}

impl Coverage {
    /// Lists the objects that a restore up to the log index `index` needs.
    pub fn find(repository: &Repository<'_>, index: u64) -> Result<Coverage> {
        let full = match fulls(repository)?.pop() {
            Some(full) if is_complete(repository, full)? => full,
            _ => return Ok(Coverage::Nothing),
        };
        let mut catalog = Catalog::read_from(repository, full.index)?;
        catalog
            .segments
            .retain(|name, _| !repository.is_damaged(&name.path()));
        let end = catalog.chain(full).end;
        if end.index < index {
            return Ok(Coverage::Interrupted { full, end });
        }
        Ok(Coverage::Current { full })
    }

    pub fn record_in(self, head: &mut Head) {
        (head.full, head.restorable) = match self {
            Coverage::Nothing => (None, None),
            Coverage::Interrupted { full, end } => (Some(full), Some(end)),
            Coverage::Current { full } => (Some(full), Some(head.end)),
        };
    }
}
