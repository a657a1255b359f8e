//! 0.1.7 and earlier releases wrote no [own days](crate::state::db::own_days), as in `tests/formats/0.1.7`. Their entries are a gap in
//! that index, also after a return to one of them, or in a snapshot that one has sent. `read/old_data/own_days.rs` closes the gap.

use quorate_machine::Fault;

use crate::state::db::own_days::DayCoverage;
use crate::state::db::{Db, meta};

/// Returns the entries whose days `db` has. Its last entry is at `applied`.
pub fn coverage(db: &Db, applied: u64) -> Result<DayCoverage, Fault> {
    let stored: DayCoverage = meta::get(db)?.unwrap_or_default();
    if stored.last == applied {
        return Ok(stored);
    }
    let start = stored.gap.map_or(stored.last, |[start, _]| start);
    Ok(DayCoverage {
        last: applied,
        gap: Some([start.min(applied), applied]),
    })
}
