//! Removes old backups, and the files of interrupted uploads. Period files always stay.

use std::collections::BTreeSet;

use crate::catalog::Catalog;
use crate::error::Result;
use crate::full_upload::is_complete;
use crate::objects::{DONE, FULL, GAPS, LOG, PERIODS, Point, STATE};
use crate::repository::Repository;

/// This many complete full backups stay whatever their age, in case the newest one is damaged.
const FULLS_MIN: usize = 2;

/// Removes the objects that no restore to `oldest_ns` or a later time needs.
///
/// The caller must have led at the log index `led_at`, and must not upload a full backup meanwhile.
/// A later leader begins with a new entry, so its unfinished upload has a higher index and stays.
pub fn clean_up(repository: &Repository<'_>, oldest_ns: u64, led_at: u64) -> Result {
    let (target, catalog) = (repository.target, Catalog::read(repository)?);
    let first = first_needed(repository, &catalog.fulls, oldest_ns)?;
    let (old, kept) = catalog.fulls.split_at(first);
    let folders = target.folders(&repository.name(STATE))?;
    let begun = folders.iter().filter_map(|name| Point::parse(name));
    let begun = begun.chain(catalog.finished.iter().copied());
    let unusable = begun.filter(|full| full.index <= led_at && !catalog.fulls.contains(full));
    for full in unusable
        .chain(old.iter().copied())
        .collect::<BTreeSet<Point>>()
    {
        // In this order, an interrupted clean-up leaves no backup that seems whole.
        target.delete(vec![repository.name(&full.marker_path())])?;
        target.delete(vec![repository.name(&full.manifest_path())])?;
        target.delete_folder(&repository.name(&full.state_folder()))?;
    }
    let begin = kept.first().map_or(0, |full| full.index);
    let segments = catalog.segments.keys().filter(|name| name.last < begin);
    let gaps = catalog.gaps.iter().filter(|gap| gap.end.index < begin);
    let paths = segments
        .map(|name| name.path())
        .chain(gaps.map(|gap| gap.path()));
    target.delete(paths.map(|path| repository.name(&path)).collect())?;
    for folder in ["", DONE, FULL, GAPS, LOG, PERIODS] {
        target.delete_leftovers(&repository.name(folder))?;
    }
    Ok(())
}

/// Returns the position of the oldest of `fulls` that must stay.
fn first_needed(repository: &Repository<'_>, fulls: &[Point], oldest_ns: u64) -> Result<usize> {
    let mut complete = 0;
    for (position, &full) in fulls.iter().enumerate().rev() {
        let is_old = full.time_ns <= oldest_ns;
        if (is_old || complete < FULLS_MIN) && is_complete(repository, full)? {
            complete += 1;
            if is_old && complete >= FULLS_MIN {
                return Ok(position);
            }
        }
    }
    Ok(0)
}
