//! Reads the log after the moment of a restore, without applying it.

use std::ops::ControlFlow;

use quorate_machine::Fault;
use quorate_storage::Kind;

use crate::catalog::{Catalog, continuation};
use crate::error::{Error, Result};
use crate::objects::Point;
use crate::read_ahead::read_segments;
use crate::repository::Repository;

/// Calls `each` with the log index and the body of each entry with commands after `index`, in order. Returns the end of the log.
///
/// # Errors
/// If a part of that log is missing or cannot be read. `each` has then got the entries before this part.
pub fn follow_later_log(
    repository: &Repository<'_>,
    index: u64,
    mut each: impl FnMut(u64, &[u8]) -> std::result::Result<(), String>,
) -> Result<Point> {
    let catalog = Catalog::read_from(repository, index)?;
    if let Some(error) = catalog.fork.clone() {
        return Err(error);
    }
    // Without the head, the end of the log is unknown.
    let end = catalog.head.clone()?.end;
    let mut reached = index;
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
                each(reached, &entry.body).map_err(Fault::new)?;
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if reached < catalog.last_index() {
        return Err(Error::NotCovered(format!(
            "the log in the backups is interrupted after log index {reached}"
        )));
    }
    Ok(end)
}
