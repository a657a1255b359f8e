//! The leader reads the objects of the newest restore again, some in each step.
//!
//! It replaces a damaged segment while it has the entries. Any other damaged object no longer counts
//! for the [`Coverage`](crate::full_upload::Coverage), so a full backup follows.

use std::collections::BTreeMap;

use quorate_storage::snapshot::FileEntry;

use crate::catalog::{fulls, segments};
use crate::error::{Error, Result};
use crate::files::{Files, MayGoOn};
use crate::log_upload::{ReadLog, SEGMENT_BYTES};
use crate::objects::{Segment, SegmentName};
use crate::repository::Repository;

/// So many steps read all objects once.
const STEPS: u64 = 72;
/// A step may read this much, so the first one covers a small backup.
const STEP_BYTES_MIN: u64 = 32 << 20;
/// A small object counts with this size, because its request takes time too.
const OBJECT_BYTES_MIN: u64 = 128 << 10;

#[derive(Default)]
pub struct Scrub {
    step: u64,
    /// The step that has last read an object, by its path and size.
    read_in: BTreeMap<(String, u64), u64>,
}

enum Object {
    File(FileEntry),
    Segment(SegmentName),
}

impl Scrub {
    /// Reads the objects that have waited the longest. It asks `may_go_on` between the requests.
    pub fn step(
        &mut self,
        repository: &Repository<'_>,
        log: &ReadLog<'_>,
        may_go_on: &MayGoOn<'_>,
    ) -> Result {
        let Some((place, files)) = newest_files(repository)? else {
            return Ok(());
        };
        let files = files
            .into_iter()
            .map(|file| ((place.path(&file), file.size), Object::File(file)));
        let segments = segments(repository, place.full.index + 1)?.into_iter();
        let segments = segments.map(|(name, size)| ((name.path(), size), Object::Segment(name)));
        let objects: BTreeMap<(String, u64), Object> = files.chain(segments).collect();

        self.step += 1;
        self.read_in.retain(|key, _| objects.contains_key(key));
        let weight = |(_, size): &(String, u64)| OBJECT_BYTES_MIN.max(*size);
        let mut budget = STEP_BYTES_MIN.max(objects.keys().map(weight).sum::<u64>() / STEPS);
        let is_due = |key: &(String, u64)| {
            self.read_in
                .get(key)
                .is_none_or(|step| step + STEPS <= self.step)
        };
        let mut due: Vec<_> = objects.into_iter().filter(|(key, _)| is_due(key)).collect();
        // Small objects come first, because those that were cut off are among them.
        due.sort_by_key(|(key, _)| (self.read_in.get(key).copied(), key.1));
        for (key, object) in due {
            may_go_on()?;
            let read = match &object {
                Object::File(file) => place.check(file, may_go_on),
                Object::Segment(name) => repository.segment(*name).map(drop),
            };
            match (read, object) {
                (
                    Err(error @ (Error::Damaged { .. } | Error::WrongKey { .. })),
                    Object::Segment(name),
                ) => {
                    tracing::warn!("{error}");
                    replace(repository, name, log)?;
                }
                (Err(error), _) if error.is_loss() => tracing::warn!("{error}"),
                (read, _) => read?,
            }
            budget = budget.saturating_sub(weight(&key));
            self.read_in.insert(key, self.step);
            if budget == 0 {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the files of the newest full backup, unless its manifest is lost.
fn newest_files<'a>(repository: &'a Repository<'a>) -> Result<Option<(Files<'a>, Vec<FileEntry>)>> {
    let Some(full) = fulls(repository)?.pop() else {
        return Ok(None);
    };
    match Files::open(repository, full) {
        Err(error) if error.is_loss() => Ok(None),
        opened => opened.map(|(place, manifest)| Some((place, manifest.files))),
    }
}

/// Reads all period files that the next full backup would share, so that it replaces damaged ones.
pub fn check_periods(repository: &Repository<'_>, may_go_on: &MayGoOn<'_>) -> Result {
    let newest = newest_files(repository)?;
    let Some((place, files)) = newest.filter(|(place, _)| place.key == repository.encryption.key)
    else {
        return Ok(());
    };
    for file in files.iter().filter(|file| file.is_period()) {
        match place.check(file, may_go_on) {
            Err(error) if error.is_loss() => tracing::warn!("{error}"),
            read => read?,
        }
    }
    Ok(())
}

/// Uploads the entries of the segment `damaged` again, if `log` has all of them.
fn replace(repository: &Repository<'_>, damaged: SegmentName, log: &ReadLog<'_>) -> Result {
    let range = damaged.after.saturating_add(1)..damaged.last.saturating_add(1);
    let entries = log(range.clone(), 2 * SEGMENT_BYTES)?;
    if !entries.iter().map(|entry| entry.id.index).eq(range) {
        return Ok(());
    }
    // A node knows only its present digest. That of a later segment proves these entries, too.
    let name = SegmentName {
        time_ns: None,
        ..damaged
    };
    repository.write(
        &name.path(),
        &Segment {
            entries,
            digest: None,
        },
    )?;
    if name != damaged {
        repository
            .target
            .delete(&[repository.name(&damaged.path())])?;
    }
    tracing::info!("uploaded {} again", name.path());
    Ok(())
}
