//! Takes back an interrupted index flush that is too large for the memory of this node.
//!
//! Usually, such an index flush is repeated, which overwrites its rows. Several smaller ones divide the transfer lists into other
//! rows, so the surviving ones would list transfers twice.

use quorate_machine::{Fault, Position};

use crate::state::core::Core;
use crate::state::db::layout::{parse_list_key, parse_position};
use crate::state::db::{Range, Table, hold_rows};

/// Removes the ids and the rows of transfer lists that belong to entries after `indexed`, the end of the last finished index flush.
/// Only a scan of both tables can find them. A crash meanwhile is harmless, because the row `Indexing` stays.
pub fn remove_rows_after(core: &Core, indexed: u64) -> Result<(), Fault> {
    let lists = Range::whole(&[]).to(&hold_rows::PAGES);
    remove(core, (Table::History, lists), indexed, |key, _| {
        parse_list_key(key).map(|(_, first)| first)
    })?;
    let ids = Range::whole(&[]);
    remove(core, (Table::Ids, ids), indexed, |_, value| {
        parse_position(value)
    })
}

fn remove(
    core: &Core,
    (table, range): (Table, Range<'_>),
    indexed: u64,
    position_of: fn(&[u8], &[u8]) -> Option<Position>,
) -> Result<(), Fault> {
    let db = &core.db;
    let (mut rows, mut batch) = (db.rows(table, range, None), db.batch());
    while let Some((key, value)) = rows.next()? {
        if position_of(key, value).is_some_and(|at| at.index > indexed) {
            batch.delete(table, key);
        }
        if batch.bytes() >= core.tuning.batch_bytes_max {
            db.write(std::mem::replace(&mut batch, db.batch()))?;
        }
    }
    db.write(batch)?;
    core.point("index-flush:removed")
}
