//! A copy in memory of all auxiliary rows that belong to leases.
//!
//! Ids of leases are random, so the end of a lease would search RocksDB in several distant places. When many leases end together, these
//! searches would delay the writes of clients. The copy is complete, so it also answers scans and look-ups of absent rows. Like the
//! [cache of keys](super::cache), it is equal to the tables, and changes only together with the overlay.

use std::collections::BTreeMap;
use std::ops::Bound;

use quorate_machine::{Fault, LEASE_ROWS};

use crate::state::db::layout::{auxiliary_row_key, parse_auxiliary_row_key};
use crate::state::db::{Db, Range, Table};

#[cfg(test)]
mod tests;

/// Approximate memory that a row takes in addition to its key and its value, in bytes.
const ROW_BYTES: usize = 72;

type Rows = BTreeMap<Box<[u8]>, Box<[u8]>>;

/// The copy. If it outgrows its limit, it is given up until the next start, and callers read the tables.
#[derive(Debug, Default)]
pub struct LeaseRows {
    rows: Option<Rows>,
    /// Memory that further rows may take, in bytes.
    room: usize,
}

impl LeaseRows {
    /// Creates the copy of tables without leases. It may take `bytes_max` bytes.
    fn new(bytes_max: usize) -> LeaseRows {
        LeaseRows {
            rows: Some(Rows::new()),
            room: bytes_max,
        }
    }

    /// Copies the rows from `db`, if they fit into `bytes_max` bytes.
    pub fn load(db: &Db, bytes_max: usize) -> Result<LeaseRows, Fault> {
        let mut copy = LeaseRows::new(bytes_max);
        for prefix in LEASE_ROWS {
            let (from, mut to) = (
                auxiliary_row_key(prefix),
                auxiliary_row_key(prefix).to_vec(),
            );
            *to.last_mut().expect("a prefix is not empty") += 1;
            let mut rows = db.rows(Table::KeyedCommand, Range::whole(&from).to(&to), None);
            while copy.rows.is_some()
                && let Some((key, value)) = rows.next()?
            {
                let key =
                    parse_auxiliary_row_key(key).expect("the range contains only auxiliary rows");
                copy.set(key, Some(value));
            }
        }
        Ok(copy)
    }

    /// Takes into account that the auxiliary row `key` was set or removed in the tables.
    pub fn set(&mut self, key: &[u8], value: Option<&[u8]>) {
        let Some(rows) = self.rows.as_mut().filter(|_| covers([key, key])) else {
            return;
        };
        let size = |value: &[u8]| ROW_BYTES + key.len() + value.len();
        let old = match value {
            Some(value) => rows.insert(key.into(), value.into()),
            None => rows.remove(key),
        };
        self.room += old.as_deref().map_or(0, size);
        match self.room.checked_sub(value.map_or(0, size)) {
            Some(room) => self.room = room,
            None => self.rows = None,
        }
    }

    /// Returns the value of the auxiliary row `key`. The outer `None` means that the caller must
    /// read the tables.
    pub fn get(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        let rows = self.rows.as_ref().filter(|_| covers([key, key]))?;
        Some(rows.get(key).map(|value| &**value))
    }

    /// Returns the auxiliary rows from `from` (inclusive) to `to` (exclusive). `None` means that
    /// the caller must read the tables.
    pub fn range<'a>(
        &'a self,
        [from, to]: [&[u8]; 2],
    ) -> Option<impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a>> {
        let rows = self.rows.as_ref().filter(|_| covers([from, to]))?;
        let range = rows.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        Some(range.map(|(key, value)| (&**key, &**value)))
    }
}

/// Returns true if all keys between these two belong to leases.
fn covers(keys: [&[u8]; 2]) -> bool {
    // Every changed row comes here, and the first byte rules out most of them without a call.
    let begins_both = |prefix: &&[u8]| {
        keys.iter()
            .all(|key| key.first() == prefix.first() && key.starts_with(prefix))
    };
    LEASE_ROWS.iter().any(begins_both)
}
