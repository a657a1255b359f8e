//! Finds out what became of the tokens after the moment of a restore.

use quorate_machine::access_row::AccessRow;

use crate::catalog::fulls;
use crate::error::{Error, Result};
use crate::later_log::follow_later_log;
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
    let mut row = restored.clone();
    follow_later_log(repository, index, |index, body| row.follow(index, body))?;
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
