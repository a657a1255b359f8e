//! 0.1.1 to 0.1.3 wrote no [anchors](crate::state::db::anchors), as in `tests/formats/0.1.3`. After a return to one of them, the row
//! [`Anchored`] is therefore outdated. Reads of the past scan the journal for the entries that have no anchors.

use quorate_machine::Fault;

use crate::state::db::anchors::Anchored;
use crate::state::db::{Db, meta};

/// Returns the log index after which `db` has all anchors. Its last entry is at `applied`.
pub fn complete_after(db: &Db, applied: u64) -> Result<u64, Fault> {
    Ok(match meta::get::<Anchored>(db)? {
        Some(row) if row.last == applied => row.after,
        // One of these releases has applied the last entries.
        _ => applied,
    })
}
