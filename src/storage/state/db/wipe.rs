//! Removes erased values from the files of a database. RocksDB only marks a row as deleted, and may never merge the file with its value.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_machine::Fault;
use quorate_machine::personal::{VALUE_ROWS, WipeDue};
use quorate_machine::store::parse_row;
use rocksdb::{BottommostLevelCompaction, CompactOptions};
use serde::{Deserialize, Serialize};

use super::layout::{after_prefix, auxiliary_row_key};
use super::meta::{self, MetaRow};
use super::{Access, Db, SCAN_CACHE_BYTES, Table};
use crate::directory::found;

/// Pause between two checks whether the readers have ended.
const READERS_POLL: Duration = Duration::from_millis(20);
/// The files that RocksDB creates when it opens a database, and that a checkpoint lacks.
const OF_PROCESS: [&str; 3] = ["IDENTITY", "LOCK", "LOG"];

/// The last complete wipe. The row travels with each copy of the tables, so an installed snapshot replaces it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wiped {
    /// The tables lack all values that were erased up to this log index.
    pub index: u64,
    /// The uuid of the data directory whose other files lack them, too.
    pub node_uuid: String,
    /// When the wipe began, in nanoseconds since 1970.
    pub time_ns: u64,
}

impl MetaRow for Wiped {
    const KEY: &'static str = "wiped";
}

/// Returns whether the files of `db` can have erased values.
pub fn is_due(db: &Db) -> Result<bool, Fault> {
    let row = db.get(Table::KeyedCommand, &auxiliary_row_key(WipeDue::ROW))?;
    let due: Option<WipeDue> = row.as_deref().map(parse_row).transpose()?;
    let wiped: Option<Wiped> = meta::get(db)?;
    Ok(due.map(|due| due.index) > wiped.map(|wiped| wiped.index))
}

/// Replaces all files that can have personal values by files without the erased ones. The old files stay on the disk while a cursor reads
/// them. Returns false if `goes_on` has ended the wait for older readers.
///
/// # Errors
/// If the disk fails or is too full. A later call can succeed.
pub fn rewrite_values(db: &Db, goes_on: &dyn Fn() -> bool) -> Result<bool, Fault> {
    let (table, from) = (Table::KeyedCommand, auxiliary_row_key(VALUE_ROWS));
    let to = after_prefix(&from).expect("the prefix is text");
    // RocksDB skips a range without keys, which would look like a failure below. No row has this key.
    let mut batch = db.batch();
    batch.delete(table, &from);
    db.write(batch)?;
    let sequence = db.db.latest_sequence_number();
    db.flush()?;
    // A compaction keeps each deleted row that a snapshot can still see. Zero means that there is no snapshot.
    while (1..sequence).contains(&db.database_property("rocksdb.oldest-snapshot-sequence")?) {
        if !goes_on() {
            return Ok(false);
        }
        std::thread::sleep(READERS_POLL);
    }
    let files = || -> Result<BTreeSet<String>, Fault> {
        let live = db.live()?.into_iter();
        let of_values =
            live.filter(|of| of.table == table && of.first < to && of.last[..] >= from[..]);
        Ok(of_values.map(|of| of.file).collect())
    };
    let (old, errors) = (files()?, db.background_errors()?);
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    // Otherwise a file that only moves to the last level would keep a value together with its deletion.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    db.db
        .compact_range_cf_opt(db.handle(table), Some(&from[..]), Some(&to[..]), &options);
    // That call reports no error.
    if db.background_errors()? > errors || !old.is_disjoint(&files()?) {
        return Err(db.fault("rewrite of personal values", "the compaction has failed"));
    }
    Ok(true)
}

/// Removes all erased values from the checkpoint in `dir`. The database from which it was made keeps its files.
pub fn wipe_checkpoint(dir: &Path) -> Result<(), Fault> {
    let db = Db::open(dir, Access::Existing, SCAN_CACHE_BYTES)?;
    rewrite_values(&db, &|| true)?;
    drop(db);
    for name in OF_PROCESS {
        let path = dir.join(name);
        let failed = |error| Fault::new(format!("cannot delete {}: {error}", path.display()));
        found(fs::remove_file(&path)).map_err(failed)?;
    }
    Ok(())
}
