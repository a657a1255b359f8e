//! Finds the keys that the objects of a cluster need. It needs no key itself.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use quorate_machine::BackupKeyId;

use crate::catalog::{Catalog, period_keys};
use crate::error::Result;
use crate::objects::{HEAD, periods_folder};
use crate::read_ahead::read_ahead;
use crate::repository::Repository;

/// The objects that have one key, or that are plain text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyUse {
    /// Number of full backups.
    pub fulls: u64,
    /// Number of the objects that describe the log: its segments, its gaps and the head.
    pub log_objects: u64,
    /// Number of period files.
    pub periods: u64,
}

/// Returns the use of each key in `repository`. `progress` gets the objects so far and their total.
///
/// # Errors
/// If the target fails.
pub fn key_use(
    repository: &Repository<'_>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<BTreeMap<Option<BackupKeyId>, KeyUse>> {
    let catalog = Catalog::read(repository)?;
    let mut uses: BTreeMap<_, KeyUse> = BTreeMap::new();
    // A repaired segment has a newer key than its neighbors, so each one must be read.
    let mut paths: Vec<String> = catalog
        .fulls
        .iter()
        .map(|full| full.manifest_path())
        .collect();
    paths.extend(catalog.segments.keys().map(|name| name.path()));
    paths.extend(catalog.gaps.iter().map(|gap| gap.path()));
    paths.push(HEAD.to_owned());
    let places = (0..paths.len()).map(|place| (place, 0));
    read_ahead(
        places,
        |place| repository.key_of(&paths[place]),
        |place, key| {
            progress(place as u64 + 1, paths.len() as u64);
            match key {
                // The leader has removed it meanwhile, or no key can read it.
                Err(error) if error.is_loss() => {}
                key if place < catalog.fulls.len() => uses.entry(key?).or_default().fulls += 1,
                key => uses.entry(key?).or_default().log_objects += 1,
            }
            Ok(ControlFlow::Continue(()))
        },
    )?;
    for key in period_keys(repository)? {
        uses.entry(key).or_default().periods = repository.list(&periods_folder(key))?.len() as u64;
    }
    uses.retain(|_, used| *used != KeyUse::default());
    Ok(uses)
}
