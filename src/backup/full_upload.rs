//! Uploads a full backup, and finds out whether the newest one still serves.

use std::path::Path;

use bytes::Bytes;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest, state_dir};
use quorate_storage::state::State;

use crate::catalog::{Catalog, fulls, period_keys};
use crate::error::{Error, Result};
use crate::files::{Files, MayGoOn};
use crate::objects::{Head, Point, periods_folder};
use crate::repository::Repository;

/// Uploads the snapshot in `dir` as the full backup at the point `full`. It asks `may_go_on` before
/// each request.
pub fn upload_full(
    repository: &Repository<'_>,
    full: Point,
    dir: &Path,
    manifest: &SnapshotManifest,
    may_go_on: &MayGoOn<'_>,
) -> Result {
    let uploaded = upload_files(repository, full, &state_dir(dir), manifest, may_go_on);
    if uploaded.is_err() {
        // These files may have filled the target, and the log needs the space. If they stay, the
        // next clean-up removes them. While log time is ahead of the clock, an idle cluster repeats
        // its point, so the folder can be that of a finished backup.
        if is_unfinished(repository, full) == Ok(true) {
            let _ = repository
                .target
                .delete_folder(&repository.name(&full.state_folder()));
        }
    }
    let mut files = uploaded?;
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

/// Uploads the files of the checkpoint in `dir` that the target lacks. Returns all files of the backup.
fn upload_files(
    repository: &Repository<'_>,
    full: Point,
    dir: &Path,
    manifest: &SnapshotManifest,
    may_go_on: &MayGoOn<'_>,
) -> Result<Vec<FileEntry>> {
    let place = Files::new(repository, full);
    let shared = repository.list_usable(&periods_folder(place.key))?;
    let mut files = manifest.files.clone();
    for file in &files {
        if !(file.is_period() && place.is_listed(file, &shared)) {
            place.upload(file, dir, may_go_on)?;
        }
    }
    // An uploaded period file belongs to the backup even if this node no longer has it.
    let periods = State::period_files(dir)?.into_values();
    for file in periods.filter(|file| manifest.find(&file.name).is_none()) {
        if place.is_listed(&file, &shared) || take_over(repository, place, &file, may_go_on)? {
            files.push(file);
        }
    }
    Ok(files)
}

/// Copies the period `file` from the backups with another key. Returns whether it has found an intact one.
fn take_over(
    repository: &Repository<'_>,
    place: Files<'_>,
    file: &FileEntry,
    may_go_on: &MayGoOn<'_>,
) -> Result<bool> {
    for old in period_keys(repository)?
        .into_iter()
        .filter(|key| *key != place.key)
    {
        // A damaged source is skipped, whereas a failed copy must fail the backup.
        let source = place.with_key(old);
        match source.check(file, may_go_on) {
            Err(Error::Missing(_)) => {}
            Err(error) if error.is_loss() => tracing::warn!("{error}"),
            Err(error) => return Err(error),
            Ok(()) => return place.copy(file, source, may_go_on).map(|()| true),
        }
    }
    Ok(false)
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
    let (files, manifest) = match Files::open(repository, full) {
        Err(error) if error.is_loss() => return Ok(false),
        opened => opened?,
    };
    let mut sizes = repository.list_usable(&periods_folder(files.key))?;
    sizes.append(&mut repository.list_usable(&full.state_folder())?);
    Ok(manifest
        .files
        .iter()
        .all(|file| files.is_listed(file, &sizes)))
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
            // The backup can be newer than the round that records it.
            Coverage::Current { full } => (Some(full), Some(head.end.max(full))),
        };
    }
}
