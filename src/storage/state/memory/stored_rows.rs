//! Look-ups of auxiliary rows as they are in the tables, from memory where possible.
//!
//! Each transfer needs the credit limits of its accounts, if they have any. These rows are therefore
//! cached. The cache is equal to the tables, and changes only together with the overlay.

use quorate_machine::Fault;
use quorate_machine::row_write::RowValue;
use quorate_machine::store::{HAS_ADDED_LIMITS, HAS_CREDIT_LIMIT, HELD, parse_mark};

use super::accounts::Accounts;
use super::cache::BoundedCache;
use super::lease_rows::LeaseRows;
use crate::state::db::layout::auxiliary_row_key;
use crate::state::db::table_checksum::Seed;
use crate::state::db::{Db, Table};
use crate::state::stats::Counter;

/// Approximate memory that a cached row takes, in bytes.
const ROW_BYTES: usize = 128;

/// The auxiliary rows of the tables that are also in memory.
#[derive(Debug)]
pub struct StoredRows {
    pub leases: LeaseRows,
    /// Credit limits that entries have used lately.
    amounts: BoundedCache<RowValue, [u8]>,
    /// Number of look-ups that went to RocksDB. Tests compare it, because times vary.
    pub misses: Counter,
}

impl StoredRows {
    /// Combines `leases` with an empty cache of `amounts_bytes` bytes.
    pub fn new(seed: Seed, leases: LeaseRows, amounts_bytes: usize) -> StoredRows {
        StoredRows {
            leases,
            amounts: BoundedCache::new(seed, amounts_bytes, |_, _| ROW_BYTES),
            misses: Counter::default(),
        }
    }

    /// Returns the value of the row `key`. The overlay must not have this row, because the marks
    /// of `accounts` include the changes in the overlay.
    pub fn get(&self, db: &Db, accounts: &Accounts, key: &[u8]) -> Result<Option<RowValue>, Fault> {
        if let Some((account, mark)) = parse_amount_key(key) {
            if (1..=accounts.count()).contains(&account) && accounts.marks(account) & mark == 0 {
                return Ok(None);
            }
            if let Some(value) = self.amounts.peek(key) {
                return Ok(Some(value.clone()));
            }
        } else if let Some(stored) = self.leases.get(key) {
            return Ok(stored.map(RowValue::new));
        }
        self.misses.add(1);
        let stored = db.get(Table::KeyedCommand, &auxiliary_row_key(key))?;
        Ok(stored.as_deref().map(RowValue::new))
    }

    /// Takes over a row of the overlay, after the overlay was written to the tables.
    pub fn update(&mut self, key: &[u8], row: &AuxiliaryRowState) {
        // The pending sums have a cache of their own, because index flushes also write them.
        if let Some((_, HAS_CREDIT_LIMIT | HAS_ADDED_LIMITS)) = parse_amount_key(key) {
            match &row.value {
                Some(value) => self.amounts.set(key, value.clone()),
                None => self.amounts.remove(key),
            }
        } else if row.is_changed() {
            self.leases.set(key, row.value.as_deref());
        }
    }
}

/// Returns the account and the mark if `key` is that of pending sums, a credit limit or added limits.
fn parse_amount_key(key: &[u8]) -> Option<(u64, u8)> {
    parse_mark(key).filter(|(_, mark)| matches!(*mark, HELD | HAS_CREDIT_LIMIT | HAS_ADDED_LIMITS))
}

/// An auxiliary row in the overlay.
#[derive(Clone, Debug)]
pub struct AuxiliaryRowState {
    /// Value in the table, which the table checksum covers.
    pub stored: Option<RowValue>,
    /// Current value, or `None` if the row does not exist.
    pub value: Option<RowValue>,
}

impl AuxiliaryRowState {
    /// Returns true if the row must be written to the table.
    pub fn is_changed(&self) -> bool {
        self.value != self.stored
    }
}
