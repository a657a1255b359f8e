//! The results of applied entries that are not in the tables yet. They are written in one batch with their journal records.
//!
//! Among them are the auxiliary rows: the ordered map of the state machine for everything that needs no structure of its own, such as
//! credit limits and leases. These are stored in `Table::KeyedCommand`, after the replies to idempotency keys.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use quorate_machine::row_write::{RowKey, RowValue};
use quorate_machine::{Fault, OldReply, Position, StoredReply};

use super::stored_rows::AuxiliaryRowState;
use crate::state::db::anchors::Anchor;
use crate::state::db::journal::EntryRows;
use crate::state::db::layout::{AccountFixed, KvCell, auxiliary_row_key};
use crate::state::db::meta::Tallies;
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::db::{DbBatch, Table};

/// Number of auxiliary rows at which the overlay is written to the tables. These rows lie at
/// scattered places, so they are slow to write. No entry is applied meanwhile. Hundreds of them
/// would therefore delay the writes of clients, for example when many leases end.
pub const OVERLAY_ROWS_MAX: usize = 64;

/// Results of applied entries that are not in the tables yet.
#[derive(Debug, Default)]
pub struct Overlay {
    /// Journal records of each entry, by log index.
    pub entries: BTreeMap<u64, Arc<EntryRows>>,
    /// Changed keys of the key-value store. The value is `None` for a removed key.
    /// Scans can share this map and the next one, which are then copied on write.
    pub kv: Arc<BTreeMap<Vec<u8>, Option<KvCell>>>,
    /// New anchors of each key, the oldest first.
    pub anchors: Arc<BTreeMap<Vec<u8>, Vec<Anchor>>>,
    /// Numbers of the new accounts, by account id.
    pub accounts: BTreeMap<String, u64>,
    /// Immutable fields of the new accounts, by account number.
    pub account_rows: BTreeMap<u64, AccountFixed>,
    /// Number of the first new ledger, if any.
    pub ledgers_from: Option<u32>,
    /// Added and removed replies to commands with idempotency keys.
    pub replies: RepliesOverlay,
    /// Auxiliary rows that were changed or looked up.
    pub rows: BTreeMap<RowKey, AuxiliaryRowState>,
    /// Changes of the table checksums that are already known before the results are written. New rows of accounts, ledgers and
    /// keys are not included, because they are added to the checksums when the batch is built.
    pub tallies: Tallies,
    /// Approximate size of the entries and values in this overlay, in bytes.
    pub bytes: usize,
}

/// Added and removed replies that are not written to the tables yet.
#[derive(Debug, Default)]
pub struct RepliesOverlay {
    /// Replies by idempotency key. `None` if the reply was removed.
    pub by_key: BTreeMap<String, Option<StoredReply>>,
    /// Replies by journal position. `None` if the reply was removed.
    pub in_order: BTreeMap<Position, Option<OldReply>>,
}

impl RepliesOverlay {
    /// Approximate memory that one reply takes in the overlay, in bytes, without its idempotency
    /// key.
    pub const REPLY_BYTES: usize = 2 * (size_of::<OldReply>() + size_of::<StoredReply>());
}

impl Overlay {
    /// Returns true if the overlay may stay in memory: it has less than `bytes_max` bytes, and few
    /// auxiliary rows.
    pub fn fits(&self, bytes_max: usize) -> bool {
        self.bytes < bytes_max && self.rows.len() < OVERLAY_ROWS_MAX
    }

    /// Returns the auxiliary row `key`. If the overlay lacks it, `stored` gives its value in the
    /// tables. The overlay then keeps the row, because it may be changed next.
    #[inline]
    pub fn keep_row(
        &mut self,
        key: RowKey,
        stored: impl FnOnce(&[u8]) -> Result<Option<RowValue>, Fault>,
    ) -> Result<&mut AuxiliaryRowState, Fault> {
        Ok(match self.rows.entry(key) {
            Entry::Occupied(row) => row.into_mut(),
            Entry::Vacant(place) => {
                let stored = stored(place.key())?;
                self.bytes += size_of::<(RowKey, AuxiliaryRowState)>()
                    + place.key().len()
                    + stored.as_deref().map_or(0, <[u8]>::len);
                let value = stored.clone();
                place.insert(AuxiliaryRowState { stored, value })
            }
        })
    }

    /// Returns the rows of the new anchors.
    pub fn anchor_rows(&self) -> impl Iterator<Item = (Vec<u8>, [u8; 8])> {
        let keys = self.anchors.iter();
        keys.flat_map(|(key, anchors)| anchors.iter().map(|anchor| anchor.row(key)))
    }

    /// Adds the changed rows to `batch`, and updates the checksum of their table.
    pub fn put_auxiliary_rows(
        &self,
        batch: &mut DbBatch<'_>,
        seed: Seed,
        tally: &mut TableChecksum,
    ) {
        for (key, row) in self.rows.iter().filter(|(_, row)| row.is_changed()) {
            let key = auxiliary_row_key(key);
            if let Some(stored) = &row.stored {
                tally.remove(seed.row(&key, stored));
            }
            if let Some(value) = &row.value {
                tally.add(seed.row(&key, value));
            }
            batch.set(Table::KeyedCommand, &key, row.value.as_deref());
        }
    }
}
