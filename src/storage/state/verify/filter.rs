//! Checks the file with the filter of ids against the table.

use quorate_machine::Fault;

use crate::state::db::layout::parse_position;
use crate::state::db::meta::{self, IdsTally};
use crate::state::db::{Db, Table};
use crate::state::load::Stamps;
use crate::state::write::filter_file::{self, FilterFile};

/// Returns a problem if a node would load a filter that lacks ids. A damaged or outdated file is none, because the node ignores it.
pub fn check(db: &Db, stamps: &Stamps) -> Result<Option<String>, Fault> {
    let IdsTally(ids) = meta::get(db)?.unwrap_or_default();
    let Some(bloom) = FilterFile::inspect(db.path(), stamps.origin.seed, ids) else {
        return Ok(None);
    };
    let (mut rows, mut missing) = (db.all(Table::Ids), 0u64);
    while let Some((key, value)) = rows.next()? {
        // The start derives the ids of an interrupted index flush from the journal.
        let is_flushed =
            parse_position(value).is_some_and(|at| at.index <= stamps.indexed.transfers.index);
        missing += u64::from(is_flushed && !bloom.has_key(key));
    }
    let path = db.path().join(filter_file::NAME);
    Ok((missing > 0).then(|| {
        format!(
            "{} lacks {missing} ids of the table: delete it, and the node builds it again",
            path.display()
        )
    }))
}
