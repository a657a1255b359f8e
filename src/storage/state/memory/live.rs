//! The live state: a *materialized view* of the journal, as in event sourcing, in front of a *write-back* cache for the tables.
//!
//! The journal is the only truth. [`Live::derive`] applies one of its records to this view, and is the same function when an
//! entry is applied, when the journal is replayed after a start, and when `quorate verify` rebuilds the state. For a new
//! entry, `write/apply.rs` changes the holds and the auxiliary rows itself, because it must save their old values. What the tables
//! lack waits here until enough has come together for one write.
//!
//! # Example
//! Entry 8 creates the account `shop`, and entry 9 posts the transfer `t1` of 50 from `bank` to `shop`:
//!
//! | after | `overlay` | `accounts` | `transfer_index` | the tables have |
//! |---|---|---|---|---|
//! | entry 8 | the records of 8, the row of `shop` | `shop`: 0 | | |
//! | entry 9 | also the records of 9 | `shop`: 50 | `t1` | |
//! | a write of the overlay | empty | `shop`: 50 | `t1` | both entries, the row of `shop` |
//! | an index flush | empty | `shop`: 50, may be evicted | empty | also the id `t1`, the lists, the balances |
//!
//! After a crash between the last two lines, the start derives the balances and `t1` from the journal again.
//!
//! This file has the view and its auxiliary rows. `derive.rs` has one function for each kind of record, and `overlay.rs` the
//! rows that wait for their write.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_machine::hold_state::{Hold, pending_row};
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::row_write::{RowBefore, RowKey, RowValue, RowWrite};
use quorate_machine::store::HELD;
use quorate_machine::timers::{Clock, Upcoming};
use quorate_machine::{
    Balance, COUNTER_KEY, Counter, Fault, Ledger, ModIndex, Position, parse_hold_key,
    parse_pending, since, store,
};

use super::accounts::{Accounts, slot};
use super::cache::{BoundedCache, CachedKey};
use super::filter::Filter;
use super::holds::Holds;
use super::lease_rows::LeaseRows;
use super::old_values::OldValues;
use super::overlay::Overlay;
use super::stored_rows::{AuxiliaryRowState, StoredRows};
use super::transfer_index::TransferIndex;
use crate::state::db::classes::ClassLists;
use crate::state::db::hold_rows::PagedHolds;
use crate::state::db::layout::{
    LedgerFixed, account_id_key, as_index, ledger_account_key, old_reply_row, reply_key,
    reply_order_key, reply_row,
};
use crate::state::db::meta::{Progress, RepliesRow, StepLists};
use crate::state::db::old_data::partial_indexes::Searchable;
use crate::state::db::own_days::OwnDays;
use crate::state::db::table_checksum::Seed;
use crate::state::db::{Db, Table};

/// A ledger in memory.
#[derive(Clone, Debug)]
pub struct LedgerState {
    pub fixed: LedgerFixed,
    pub ledger: Ledger,
}

impl LedgerState {
    /// Creates a ledger without accounts.
    pub fn new(fixed: LedgerFixed) -> LedgerState {
        let ledger = Ledger {
            scale: fixed.scale,
            debits: 0,
            credits: 0,
        };
        LedgerState { fixed, ledger }
    }
}

/// The stored replies to commands with idempotency keys. The replies themselves are in the journal. The tables have two rows for
/// each: one under its idempotency key, and one under its position, so that the first to expire come first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredReplies {
    /// Part of the summary that is stored in the table `meta`.
    pub row: RepliesRow,
    /// Log time of the oldest reply. `None` if there is no reply, or if a reply was removed and the
    /// oldest remaining reply has not been looked up since then.
    pub oldest_ns: Option<u64>,
}

/// State in memory as of the last applied entry. While an entry is being applied, this state also includes the changes that the
/// entry has made so far.
#[derive(Debug)]
pub struct Live {
    /// Log index of the last applied entry; 0 before the first.
    pub index: u64,
    /// Ledgers. The ledger with number `n` is at index `n - 1`.
    pub ledgers: Vec<LedgerState>,
    pub ledger_numbers: BTreeMap<String, u32>,
    /// Balances and marks. An account that an index flush has yet to write is always here.
    pub accounts: Accounts,
    /// Index of the transfers since the last index flush began.
    pub transfer_index: TransferIndex,
    /// Index of the transfers that a running index flush is writing to the tables.
    pub frozen: Option<Arc<TransferIndex>>,
    /// Transfers that can be found by their metadata. `None` until the cluster has the version for
    /// this search.
    pub searchable: Option<Searchable>,
    /// Steps that can be found. `None` until the cluster has the version for their lists.
    pub step_lists: Option<StepLists>,
    /// The same for the lists of classes.
    pub class_lists: Option<ClassLists>,
    /// The days in the metadata of transfers. Readers and the write of the overlay change it under a shared lock of this state.
    pub own_days: Mutex<OwnDays>,
    /// The set of open holds, the recently changed holds, and pending sums.
    pub holds: Holds,
    /// The undo log for readers of earlier states.
    pub old: OldValues,
    /// Log index of the last entry whose transfers are all in the tables.
    pub indexed: u64,
    /// Filter over the ids of the transfers that are in the tables.
    pub filter: Filter,
    /// Number of these transfers.
    pub indexed_ids: u64,
    /// Log index of the last entry whose balances are all in the tables. A start replays the journal from there.
    pub balanced: u64,
    /// Summary of the stored replies to commands with idempotency keys.
    pub replies: StoredReplies,
    pub overlay: Overlay,
    /// Times before which no timer is due.
    pub upcoming: Upcoming,
    /// Rows of the key-value store, as they are in the tables.
    pub keys: BoundedCache<CachedKey, [u8]>,
    /// Auxiliary rows, as they are in the tables.
    pub stored_rows: StoredRows,
    /// Counter of revisions, as it is in the tables.
    pub stored_counter: Option<Vec<u8>>,
    /// Log index after which all changes of keys have their links and anchors. Readers must scan
    /// the journal for earlier changes.
    pub anchored_after: u64,
    /// Modification index of [`ACCESS_KEY`](quorate_machine::ACCESS_KEY), if the key exists.
    pub access: Option<ModIndex>,
    /// Key of the hash function, as stored in the database.
    pub seed: Seed,
    /// Set if an entry failed while it was being applied. The state in memory is then inconsistent and must not be read.
    pub broken: bool,
}

impl Live {
    /// Creates the state of an empty database, with a cache of `accounts_bytes` bytes for accounts.
    pub fn new(seed: Seed, accounts_bytes: u64) -> Live {
        Live {
            index: 0,
            ledgers: Vec::new(),
            ledger_numbers: BTreeMap::new(),
            accounts: Accounts::new(accounts_bytes),
            transfer_index: TransferIndex::new(1),
            frozen: None,
            searchable: None,
            step_lists: None,
            class_lists: None,
            own_days: Mutex::default(),
            holds: Holds::new(0),
            old: OldValues::new(0, 0),
            indexed: 0,
            filter: Filter::default(),
            indexed_ids: 0,
            balanced: 0,
            replies: StoredReplies::default(),
            overlay: Overlay::default(),
            upcoming: Upcoming::unread(),
            keys: BoundedCache::new(seed, 0, CachedKey::size),
            stored_rows: StoredRows::new(seed, LeaseRows::default(), 0),
            stored_counter: None,
            anchored_after: 0,
            access: None,
            seed,
            broken: false,
        }
    }

    /// Returns the counter of revisions, or `None` if they have not begun.
    pub fn counter(&self) -> Result<Option<Counter>, Fault> {
        let newer = self.overlay.rows.get(COUNTER_KEY);
        let row = newer.map_or(self.stored_counter.as_deref(), |row| row.value.as_deref());
        Counter::of(row.map(<[u8]>::to_vec))
    }

    /// Returns the auxiliary row `key`, and keeps it in the overlay. The tables are read only
    /// if `before` is [`RowBefore::Unknown`].
    #[inline]
    pub fn load_row(
        &mut self,
        db: &Db,
        key: RowKey,
        before: RowBefore,
    ) -> Result<&mut AuxiliaryRowState, Fault> {
        self.overlay.keep_row(key, |key| match before {
            RowBefore::Unknown => {
                let sums = account_of_pending_row(key)
                    .and_then(|of| Some((of, self.holds.pending.get(of)?)));
                match sums {
                    Some((account, sums)) => Ok(pending_row(account, sums).value),
                    None => self.stored_rows.get(db, &self.accounts, key),
                }
            }
            RowBefore::Absent => Ok(None),
            RowBefore::Empty => Ok(Some(RowValue::new(&[]))),
        })
    }

    /// Sets or removes an auxiliary row, and the mark that follows from it. Returns the write that
    /// rolls the change back.
    #[inline]
    pub fn write_row(&mut self, db: &Db, write: RowWrite) -> Result<RowWrite, Fault> {
        let RowWrite { key, value, before } = write;
        let is_set = value.is_some();
        self.overlay.bytes += value.as_deref().map_or(0, <[u8]>::len);
        let sums =
            account_of_pending_row(&key).map(|account| (account, parse_pending(value.as_deref())));
        let row = self.load_row(db, key.clone(), before)?;
        let old = std::mem::replace(&mut row.value, value);
        // The mark and the cached sums change last, because the look-up relies on them.
        if let Some((account, sums)) = sums {
            self.holds.pending.keep(account, sums);
        }
        self.mark(&key, is_set);
        self.upcoming.note(&key);
        Ok(RowWrite::new(key, old))
    }

    /// Adds or changes a hold that belongs in a page of holds (`db/hold_rows.rs`). Returns what [`Holds::undo`] needs.
    #[inline]
    pub fn write_hold(&mut self, hold: Hold) -> Option<Hold> {
        if hold.is_open() && hold.ends_ns != 0 {
            self.upcoming.note_due(Clock::Log, hold.ends_ns);
        }
        self.holds.set(hold)
    }

    /// Changes the pending sums of an account and its mark. The next index flush writes them.
    #[inline]
    pub fn write_pending(&mut self, account: AccountNumber, sums: Balance) {
        self.holds.pending.change(account, sums);
        let is_held = sums != Balance::default();
        self.accounts.set_mark(account, HELD, is_held);
    }

    /// Sets or removes the mark of an account, or an open hold, if the auxiliary row `key` stands for one.
    pub fn mark(&mut self, key: &[u8], is_set: bool) {
        if let Some((account, mark)) = store::parse_mark(key) {
            self.accounts.set_mark(account, mark, is_set);
        } else if let Some(hold) = parse_hold_key(key) {
            self.holds.open.set(hold, is_set);
        }
    }

    /// Begins the lists and the pages of holds of `cluster_version` after the entry at `index`, whose log
    /// time is `time_ns`. Does nothing if they have begun.
    pub fn begin_version(&mut self, cluster_version: u8, index: u64, time_ns: u64) {
        let later = Searchable {
            after: index,
            complete_ns: if self.has_transfers() { time_ns } else { 0 },
        };
        if cluster_version >= since::METADATA_SEARCH {
            self.searchable.get_or_insert(later);
        }
        if cluster_version >= since::STEP_LISTS {
            self.step_lists.get_or_insert(StepLists(later));
        }
        if cluster_version >= since::CLASS_LISTS {
            self.class_lists.get_or_insert(ClassLists(later));
        }
        if cluster_version >= since::HOLD_PAGES {
            self.holds.paged.get_or_insert(PagedHolds { after: index });
        }
    }

    /// Returns whether any transfer was recorded.
    pub fn has_transfers(&self) -> bool {
        self.transfer_index.next_slot() > 1 || self.indexed_ids > 0
    }

    /// Completes the entry at `index`. Its new accounts and ledgers get the log time `time_ns` as their creation time.
    pub fn end_entry(&mut self, index: u64, time_ns: u64) {
        self.index = index;
        for ledger in self
            .ledgers
            .iter_mut()
            .rev()
            .take_while(|ledger| ledger.fixed.created.index == index)
        {
            ledger.fixed.created_ns = time_ns;
        }
        for row in self
            .overlay
            .account_rows
            .values_mut()
            .rev()
            .take_while(|row| row.created.index == index)
        {
            row.created_ns = time_ns;
        }
    }

    /// Returns the progress after the last entry, which has this log time and digest.
    pub fn progress(&self, time_ns: u64, digest: [u8; 32]) -> Progress {
        Progress {
            time_ns,
            digest,
            accounts: self.account_count(),
            ledgers: self.ledger_count(),
        }
    }

    /// Returns the number of ledgers created so far.
    pub fn ledger_count(&self) -> LedgerNumber {
        LedgerNumber::try_from(self.ledgers.len()).expect("ledgers are numbered in a u32")
    }

    /// Returns the number of accounts created so far.
    pub fn account_count(&self) -> AccountNumber {
        self.accounts.count()
    }

    /// Returns a ledger by number.
    #[inline]
    pub fn ledger(&self, number: u32) -> Option<&LedgerState> {
        self.ledgers.get(as_index(number).checked_sub(1)?)
    }

    /// Looks for the transfer `id` among the recent transfers in memory, and returns its journal position. `hash` is the hash of
    /// the id.
    #[inline]
    pub fn find_recent(&self, hash: u64, id: &str) -> Option<Position> {
        let frozen = || self.frozen.as_ref()?.find(hash, id);
        self.transfer_index.find(hash, id).or_else(frozen)
    }

    /// Calls `each` with every row of accounts, ledgers, keys and replies that the results in the
    /// overlay change: its table, its key, and its new value, or `None` if the row is removed.
    pub fn changed_rows(&self, mut each: impl FnMut(Table, &[u8], Option<&[u8]>)) {
        let overlay = &self.overlay;
        for (number, row) in &overlay.account_rows {
            each(Table::Accounts, &number.to_be_bytes(), Some(&row.encode()));
            let by_ledger = ledger_account_key(row.ledger, &row.id);
            for key in [account_id_key(&row.id), by_ledger] {
                each(Table::AccountIds, &key, Some(&number.to_le_bytes()));
            }
        }
        if let Some(first) = overlay.ledgers_from {
            for (ledger, number) in self.ledgers[slot(first.into())..].iter().zip(first..) {
                let row = ledger.fixed.encode();
                each(Table::Ledgers, &number.to_be_bytes(), Some(&row));
            }
        }
        let mut buffer = Vec::new();
        for (key, cell) in overlay.kv.iter() {
            let row = cell.as_ref().map(|cell| cell.encode(&mut buffer));
            each(Table::Kv, key, row);
        }
        for (key, reply) in &overlay.replies.by_key {
            let row = reply.as_ref().map(reply_row);
            each(
                Table::KeyedCommand,
                &reply_key(key),
                row.as_ref().map(|row| &row[..]),
            );
        }
        for (at, old) in &overlay.replies.in_order {
            let row = old.as_ref().map(old_reply_row);
            each(Table::KeyedCommand, &reply_order_key(*at), row.as_deref());
        }
    }
}

/// Returns the account whose pending sums are in the auxiliary row `key`, if it is such a row.
#[inline]
fn account_of_pending_row(key: &[u8]) -> Option<AccountNumber> {
    let (account, mark) = store::parse_mark(key)?;
    (mark == HELD).then_some(account)
}
