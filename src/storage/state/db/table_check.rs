//! Reads all rows of a table, and compares them with its [checksum](super::table_checksum).

use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Fault, Position};
use rocksdb::Snapshot;

use super::layout::parse_position;
use super::meta::{BalancesTally, IdsTally, Indexed, Origin, PendingTally, Tallies};
use super::table_checksum::TableChecksum;
use super::{Db, Range, Table, hold_rows, meta};
use crate::Pace;

/// Number of bytes that are read between two calls of `pace`, which limits the read rate. A new cursor is opened after each call,
/// because an open cursor prevents RocksDB from deleting old files and memtables.
const PIECE_BYTES: u64 = 1 << 20;

/// Bugs that tests inject to prove that other checks find them. While one of these bugs is active, table checksums are not
/// compared.
const UNSEEN: [Mutant; 5] = [
    Mutant::DamageBelieved,
    Mutant::FilterBitLost,
    Mutant::KeysNotInSnapshot,
    Mutant::FlushedForgotten,
    Mutant::TransferPostedAgain,
];

/// Returns the part of a row's value that the table checksum covers. This is the whole value,
/// except in the two rows of a reply. In these rows, the log time and the fingerprint of the
/// request are not covered.
fn counted<'a>(table: Table, key: &[u8], value: &'a [u8]) -> &'a [u8] {
    let part = match (table, key.first()) {
        (Table::KeyedCommand, Some(b'k')) => value.get(..position_len()),
        (Table::KeyedCommand, Some(b'o')) => value.get(size_of::<u64>()..),
        _ => None,
    };
    part.unwrap_or(value)
}

/// Returns the length of an encoded position, in bytes.
const fn position_len() -> usize {
    size_of::<u64>() + size_of::<u32>()
}

/// Returns the stored checksum of `table` as of the snapshot `at`, or `None` if this table has no checksum.
fn stored(
    db: &Db,
    at: Option<&Snapshot<'_>>,
    table: Table,
) -> Result<Option<TableChecksum>, Fault> {
    let mut tallies: Tallies = meta::get_at(db, at)?.unwrap_or_default();
    Ok(match table {
        Table::Balances => {
            let BalancesTally(tally) = meta::get_at(db, at)?.unwrap_or_default();
            Some(tally)
        }
        Table::Ids => {
            let IdsTally(tally) = meta::get_at(db, at)?.unwrap_or_default();
            Some(tally)
        }
        Table::KeyedCommand => {
            let PendingTally(change) = meta::get_at(db, at)?.unwrap_or_default();
            tallies.replies.merge(change);
            Some(tallies.replies)
        }
        Table::History => Some(hold_rows::stamp(db, at)?.tally),
        _ => tallies.of(table).copied(),
    })
}

/// Checks that the rows of `table` match its stored checksum. Reads the rows as of the RocksDB snapshot `at`, or the current rows
/// if `at` is `None`. `pace` limits the read rate. Returns false if `pace` ended the check early. A table without a checksum is
/// not read. This call blocks until the table is read.
///
/// # Errors
/// If the rows differ from those that were written, or cannot be read.
pub fn check<'a>(
    db: &'a Db,
    at: Option<&'a Snapshot<'a>>,
    table: Table,
    pace: &mut Pace<'_>,
) -> Result<bool, Fault> {
    check_and_visit(db, at, table, pace, |_| ())
}

/// Does the same as [`check`], and passes the key of each row that the checksum covers to `visit`.
///
/// # Errors
/// The same as for [`check`].
pub fn check_and_visit<'a>(
    db: &'a Db,
    at: Option<&'a Snapshot<'a>>,
    table: Table,
    pace: &mut Pace<'_>,
    mut visit: impl FnMut(&[u8]),
) -> Result<bool, Fault> {
    let Some(wanted) = stored(db, at, table)? else {
        return Ok(true);
    };
    let Origin { seed, .. } = db.intact(Table::Meta, "origin", meta::get_at(db, at)?)?;
    let indexed: Indexed = meta::get_at(db, at)?.unwrap_or_default();
    let (mut from, to) = match table {
        Table::History => (hold_rows::PAGES.to_vec(), Some(&hold_rows::STAMP[..])),
        _ => (Vec::new(), None),
    };
    let mut found = TableChecksum::default();
    loop {
        let (mut bytes, mut next) = (0, None);
        let mut rows = db.rows(
            table,
            Range {
                to,
                ..Range::whole(&from)
            },
            at,
        );
        while let Some((key, value)) = rows.next()? {
            // Rows of transfers after the last finished index flush do not count. A damaged row
            // does, so that the damage is detected.
            let is_indexed = |at: Position| at.index <= indexed.transfers.index;
            if table != Table::Ids || parse_position(value).is_none_or(is_indexed) {
                found.add(seed.row(key, counted(table, key, value)));
                visit(key);
            }
            bytes += (key.len() + value.len()) as u64;
            if bytes >= PIECE_BYTES {
                next = Some([key, &[0]].concat());
                break;
            }
        }
        drop(rows);
        if !pace(bytes) {
            return Ok(false);
        }
        match next {
            Some(next) => from = next,
            None => return compare(db, table, found, wanted).map(|()| true),
        }
    }
}

/// Runs [`check`] for every table of a database. Nothing may write to the database at the same time.
///
/// # Errors
/// The same as for [`check`].
pub fn check_all(db: &Db) -> Result<(), Fault> {
    let mut tables = Table::ALL.into_iter();
    tables.try_for_each(|table| check(db, None, table, &mut |_| true).map(drop))
}

/// Returns whether one of the injected bugs in [`UNSEEN`] is active.
pub fn is_left_to_other_checks() -> bool {
    UNSEEN.into_iter().any(mutants::on)
}

/// Checks that `found`, the checksum computed from the rows of `table`, equals `wanted`, the stored checksum.
///
/// # Errors
/// If the checksums differ, which means that the table is damaged.
pub fn compare(
    db: &Db,
    table: Table,
    found: TableChecksum,
    wanted: TableChecksum,
) -> Result<(), Fault> {
    if found == wanted || is_left_to_other_checks() {
        return Ok(());
    }
    let (found, wanted) = (found.rows(), wanted.rows());
    Err(db.damaged(
        table,
        format_args!("its {found} rows do not match the {wanted} rows that were written"),
    ))
}
