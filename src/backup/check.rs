//! Reads every object of a cluster. A restore reads only those that its moment needs.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use crate::catalog::{Catalog, fulls};
use crate::error::{Error, Result};
use crate::files::Files;
use crate::read_ahead::read_segments;
use crate::repository::Repository;

/// Returns the objects in `catalog` that are missing or wrong. `progress` gets the bytes so far and
/// their total.
///
/// # Errors
/// If the target fails.
pub fn check_objects(
    repository: &Repository<'_>,
    catalog: &Catalog,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Vec<Error>> {
    let mut findings = Findings::default();
    let (mut files, mut paths) = (Vec::new(), BTreeSet::new());
    // A shared file counts for the newest full backup, which stays the longest.
    for &full in catalog.fulls.iter().rev() {
        if let Some((place, manifest)) = findings.note(full.index, Files::open(repository, full))? {
            let new = manifest
                .files
                .into_iter()
                .filter(|file| paths.insert(place.path(file)));
            files.extend(new.map(|file| (place, file)));
        }
    }
    let sizes = files
        .iter()
        .map(|(_, file)| &file.size)
        .chain(catalog.segments.values());
    let (mut done, total) = (0, sizes.sum());
    let mut advance = |bytes: u64| {
        done += bytes;
        progress(done, total);
    };
    for (place, file) in &files {
        let read = place.download(file, &mut |part| {
            advance(part.len() as u64);
            Ok(())
        });
        findings.note(place.full.index, read)?;
    }
    let segments = catalog.segments.iter().map(|(name, size)| (*name, *size));
    read_segments(repository, segments, |name, read| {
        findings.note(name.last, read)?;
        advance(catalog.segments[&name]);
        Ok(ControlFlow::Continue(()))
    })?;
    for gap in &catalog.gaps {
        findings.note(gap.end.index, repository.read::<()>(&gap.path()))?;
    }
    // The leader may have removed old backups meanwhile.
    let begin = fulls(repository)?.first().map_or(0, |full| full.index);
    findings
        .0
        .retain(|(index, error)| *index >= begin || !matches!(error, Error::Missing(_)));
    let mut problems = catalog.survey().missing;
    problems.extend(findings.0.into_iter().map(|(_, error)| error));
    // One missing key can concern a week of segments.
    let mut reasons = BTreeSet::new();
    problems.retain(|error| match error {
        Error::WrongKey { why, .. } => reasons.insert(why.clone()),
        _ => true,
    });
    Ok(problems)
}

/// Faults of objects, each with the last log index that needs the object.
#[derive(Default)]
struct Findings(Vec<(u64, Error)>);

impl Findings {
    fn note<T>(&mut self, index: u64, read: Result<T>) -> Result<Option<T>> {
        match read {
            Ok(content) => Ok(Some(content)),
            Err(error @ Error::Target(_)) => Err(error),
            Err(error) => {
                self.0.push((index, error));
                Ok(None)
            }
        }
    }
}
