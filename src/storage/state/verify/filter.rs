//! Checks the file with the filter of ids against the table.

use std::path::Path;

use quorate_machine::Fault;

use crate::state::db::layout::parse_position;
use crate::state::db::meta::{self, IdsTally};
use crate::state::db::{Db, Table, table_check};
use crate::state::handle::State;
use crate::state::load::Stamps;
use crate::state::write::filter_file::{self, FilterFile};

impl State {
    /// Does the same as [`State::count_checkpoint`], and tests each id against the filter that a node would load from the checkpoint.
    /// The checksums of that file cannot show a bit that was lost in the memory of its writer. A filter of more than `bytes_max`
    /// is not read, because the node will not use it.
    pub(crate) fn count_checkpoint_and_test_filter(
        dir: &Path,
        bytes_max: usize,
    ) -> Result<(), Fault> {
        let db = Db::read_only(dir)?;
        let IdsTally(ids) = meta::get(&db)?.unwrap_or_default();
        let bloom = FilterFile::inspect(dir, Stamps::read(&db)?.origin.seed, ids, bytes_max);
        let mut missing = 0u64;
        for table in Table::ALL {
            let bloom = bloom.as_ref().filter(|_| table == Table::Ids);
            let test = |key: &[u8]| {
                missing += u64::from(bloom.is_some_and(|bloom| !bloom.has_key(key)));
            };
            table_check::check_and_visit(&db, None, table, &mut |_| true, test)?;
        }
        if missing > 0 && !table_check::is_left_to_other_checks() {
            let what = format_args!("its filter lacks {missing} of its ids");
            return Err(db.damaged(Table::Ids, what));
        }
        Ok(())
    }
}

/// Returns a problem if a node would load a filter that lacks ids. A damaged or outdated file is none, because the node ignores it.
pub fn check(db: &Db, stamps: &Stamps) -> Result<Option<String>, Fault> {
    let IdsTally(ids) = meta::get(db)?.unwrap_or_default();
    let Some(bloom) = FilterFile::inspect(db.path(), stamps.origin.seed, ids, usize::MAX) else {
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
