//! Finds out what became of the tokens after the moment of a restore.

use std::ops::ControlFlow;

use quorate_machine::Fault;
use quorate_machine::access_row::AccessRow;
use quorate_storage::Kind;

use crate::catalog::{Catalog, continuation, fulls};
use crate::error::{Error, Result};
use crate::read_ahead::read_segments;
use crate::repository::Repository;

/// Returns the access list at the end of the backups. `restored` is the list after the entry at `index`.
///
/// # Errors
/// If the backups cannot tell, because a part of the later log is missing or cannot be read.
pub fn last_access(
    repository: &Repository<'_>,
    index: u64,
    restored: &AccessRow,
) -> Result<AccessRow> {
    let catalog = Catalog::read_from(repository, index)?;
    // Without the head, the end of the log is unknown.
    if let Some(error) = catalog.fork.clone().or(catalog.head.clone().err()) {
        return Err(error);
    }
    let (mut row, mut reached) = (restored.clone(), index);
    let names = continuation(&catalog.segments, index).into_iter();
    let segments = names.map(|name| (name, catalog.segments[&name]));
    read_segments(repository, segments, |_, read| {
        let entries = match read {
            // A leader uploads the entries again if it finds its last segment damaged.
            Err(error) if error.is_loss() => Vec::new(),
            read => read?.entries,
        };
        for entry in entries {
            // Segments can overlap.
            if entry.id.index != reached + 1 {
                continue;
            }
            reached = entry.id.index;
            if entry.kind == Kind::Commands {
                row.follow(reached, &entry.body).map_err(Fault::new)?;
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if reached < catalog.last_index() {
        return Err(Error::NotCovered(format!(
            "the log in the backups is interrupted after log index {reached}"
        )));
    }
    Ok(row)
}

/// Fails if another cluster in the target has run later. It may have continued this one, and has its own log.
///
/// # Errors
/// Also if the target fails.
pub fn check_no_successor(repository: &Repository<'_>) -> Result {
    // The names of the full backups can be read without the key of the other cluster.
    let last_ns = |of: &Repository<'_>| -> Result<Option<u64>> {
        Ok(fulls(of)?.last().map(|full| full.time_ns))
    };
    let own_ns = last_ns(repository)?;
    for other in Repository::all(repository.target)? {
        if other.cluster != repository.cluster && last_ns(&other)? > own_ns {
            return Err(Error::NotCovered(format!(
                "the target also has the later cluster {}",
                other.cluster
            )));
        }
    }
    Ok(())
}
