//! Removes old backups, and the files of interrupted uploads. One copy of each period file always stays.
//!
//! A list only proposes what to remove. That it lacks an object proves nothing, because the lists of
//! some stores and network file systems are outdated.

use std::collections::BTreeSet;

use crate::catalog::{Catalog, period_keys};
use crate::error::Result;
use crate::files::Files;
use crate::full_upload::{is_complete, is_unfinished};
use crate::objects::{DONE, FULL, GAPS, LOG, Point, STATE, periods_folder};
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
    let begun = begun_fulls(repository, &catalog)?;
    for full in begun.into_iter().filter(|full| full.index <= led_at) {
        let is_replaced = first.is_some_and(|first| full < first);
        if is_replaced || (!catalog.fulls.contains(&full) && is_unfinished(repository, full)?) {
            // In this order, an interrupted clean-up leaves no backup that seems whole.
            target.delete(&[repository.name(&full.marker_path())])?;
            target.delete(&[repository.name(&full.manifest_path())])?;
            target.delete_folder(&repository.name(&full.state_folder()))?;
        }
    }
    let begin = first.map_or(0, |full| full.index);
    // On a quiet cluster, the segment that ends with the full backup would otherwise keep its erased values for ever.
    let segments = catalog.segments.keys().filter(|name| name.last <= begin);
    let gaps = catalog.gaps.iter().filter(|gap| gap.end.index < begin);
    let paths = segments
        .map(|name| name.path())
        .chain(gaps.map(|gap| gap.path()));
    target.delete(&paths.map(|path| repository.name(&path)).collect::<Vec<_>>())?;
    if let Some(first) = first {
        remove_old_periods(repository, first, &catalog.fulls)?;
    }
    let folders = ["", DONE, FULL, GAPS, LOG].map(str::to_owned).into_iter();
    for folder in folders.chain(period_keys(repository)?.into_iter().map(periods_folder)) {
        target.delete_leftovers(
            &repository.name(&folder),
            first.map_or(0, |full| full.time_ns),
        )?;
    }
    Ok(())
}

/// Returns the log index up to which erased values have left all objects. The log is uploaded up to the index `uploaded`, so later
/// segments begin after it. A full backup has no value that was erased up to its own index.
pub fn clean_index(repository: &Repository<'_>, uploaded: u64) -> Result<u64> {
    let catalog = Catalog::read(repository)?;
    let fulls = begun_fulls(repository, &catalog)?
        .into_iter()
        .map(|full| full.index);
    let segments = catalog.segments.keys().map(|name| name.after);
    Ok(fulls.chain(segments).fold(uploaded, u64::min))
}

/// Returns the full backups of which any object exists.
fn begun_fulls(repository: &Repository<'_>, catalog: &Catalog) -> Result<BTreeSet<Point>> {
    let folders = repository.target.folders(&repository.name(STATE))?;
    let mut begun: BTreeSet<Point> = folders
        .iter()
        .filter_map(|name| Point::parse(name))
        .collect();
    begun.extend(catalog.finished.iter().chain(&catalog.fulls));
    Ok(begun)
}

/// Removes the period files of which the complete full backup `first` has a copy with a newer key.
/// No earlier one of `fulls` may be needed any longer.
fn remove_old_periods(repository: &Repository<'_>, first: Point, fulls: &[Point]) -> Result {
    let (files, manifest) = Files::open(repository, first)?;
    let mut old = period_keys(repository)?;
    // An operator can have returned to an older key.
    old.retain(|key| *key < files.key && *key != repository.encryption.key);
    if old.is_empty() {
        return Ok(());
    }
    for later in fulls.iter().filter(|full| **full > first) {
        match repository.key_of(&later.manifest_path()) {
            Ok(used) => old.retain(|key| *key != used),
            Err(error) if error.is_loss() => {}
            Err(error) => return Err(error),
        }
    }
    for folder in old.into_iter().map(periods_folder) {
        let copied = repository
            .list(&folder)?
            .into_keys()
            .filter(|name| manifest.find(name).is_some());
        let names = copied.map(|name| repository.name(&format!("{folder}/{name}")));
        repository.target.delete(&names.collect::<Vec<_>>())?;
    }
    Ok(())
}

/// Returns the newest of `fulls` that is proven to replace all earlier objects: it is complete, it
/// is not after `oldest_ns`, and enough complete backups stay with it.
fn first_needed(
    repository: &Repository<'_>,
    fulls: &[Point],
    oldest_ns: u64,
) -> Result<Option<Point>> {
    let mut complete = 0;
    for &full in fulls.iter().rev() {
        let is_old = full.time_ns <= oldest_ns;
        if (is_old || complete < FULLS_MIN) && is_complete(repository, full)? {
            complete += 1;
            if is_old && complete >= FULLS_MIN {
                return Ok(Some(full));
            }
        }
    }
    Ok(None)
}
