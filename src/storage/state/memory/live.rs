//! State in memory, which is derived from the journal. A single function, [`Live::derive`], updates this state. It is called for
//! each journal record when an entry is applied, when the journal is replayed after a start, and when `quorate verify` rebuilds
//! the state. When an entry is applied, its auxiliary rows go to [`Live::write_row`] directly.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::hold_state::{Hold, pending_row};
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::row_write::{RowBefore, RowKey, RowValue, RowWrite};
use quorate_machine::store::{HELD, Side};
use quorate_machine::timers::{Clock, Upcoming};
use quorate_machine::{
    ACCESS_KEY, Account, Balance, COUNTER_KEY, Counter, Fault, ForgottenRecord, KeyRecord,
    KvPutRecord, Ledger, ModIndex, OldReply, Position, Record, ReplyRecord, StoredReply,
    TransferRecord, metadata, parse_hold_key, parse_pending, since, store,
};

use super::accounts::{ACCOUNTS_MAX, AccountState, Accounts, slot};
use super::cache::{BoundedCache, Held};
use super::filter::Filter;
use super::holds::Holds;
use super::lease_rows::LeaseRows;
use super::old_values::OldValues;
use super::stored_rows::{AuxiliaryRowState, StoredRows};
use super::transfer_index::TransferIndex;
use crate::state::db::anchors::{Anchor, ChangeSummary};
use crate::state::db::classes::ClassLists;
use crate::state::db::hold_rows::PagedHolds;
use crate::state::db::journal::EntryRows;
use crate::state::db::layout::{
    AccountFixed, KvCell, LedgerFixed, account_id_key, as_index, auxiliary_row_key,
    ledger_account_key, old_reply_row, reply_key, reply_order_key, reply_row,
};
use crate::state::db::meta::{AnswersRow, Progress, Searchable, StepLists, Tallies};
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::db::{Db, DbBatch, Table, table_checksum};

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

/// Number of auxiliary rows at which the overlay is written to the tables. These rows lie at
/// scattered places, so they are slow to write. No entry is applied meanwhile. Hundreds of them
/// would therefore delay the writes of clients, for example when many leases end.
pub const HELD_ROWS_MAX: usize = 64;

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

/// Selects the parts of the state that [`Live::derive`] updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reach {
    /// Set if changed rows of accounts, ledgers, keys and replies are collected for the tables. Not
    /// set if the tables already contain them.
    pub rows: bool,
    /// Set if changed auxiliary rows are collected, without their old values. A caller that needs
    /// these values uses [`Live::write_row`] instead.
    pub auxiliary_rows: bool,
    /// Set if transfers are added to the index of recent transfers. Not set if the tables already contain them.
    pub transfer_index: bool,
    /// Set if the balances in memory must equal the balances before the record. Not set when the
    /// journal is replayed after a start. The balances that were loaded from the tables may then be
    /// newer than the record, because an index flush does not copy all pages at the same time. In
    /// this case, the balance after the record replaces the balance in memory.
    pub exact: bool,
}

impl Reach {
    /// Selects all parts of the state.
    pub const ALL: Reach = Reach {
        rows: true,
        auxiliary_rows: true,
        transfer_index: true,
        exact: true,
    };

    /// Selects the parts for a new entry, whose auxiliary rows need their old values.
    pub const APPLY: Reach = Reach {
        auxiliary_rows: false,
        ..Reach::ALL
    };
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
    pub holds: Holds,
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
    pub keys: BoundedCache<Held, [u8]>,
    /// Auxiliary rows, as they are in the tables.
    pub stored_rows: StoredRows,
    /// Counter of revisions, as it is in the tables.
    pub stored_counter: Option<Vec<u8>>,
    /// Log index after which all changes of keys have their links and anchors. Readers must scan
    /// the journal for earlier changes.
    pub anchored_after: u64,
    /// Modification index of [`ACCESS_KEY`], if the key exists.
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
            holds: Holds::new(0),
            old: OldValues::new(0, 0),
            indexed: 0,
            filter: Filter::default(),
            indexed_ids: 0,
            balanced: 0,
            replies: StoredReplies::default(),
            overlay: Overlay::default(),
            upcoming: Upcoming::unread(),
            keys: BoundedCache::new(seed, 0, Held::size),
            stored_rows: StoredRows::new(seed, LeaseRows::default(), 0),
            stored_counter: None,
            anchored_after: 0,
            access: None,
            seed,
            broken: false,
        }
    }

    /// Applies all changes that follow from `record`, which is at journal position `at`. The creation times of new accounts and
    /// ledgers are set later, by [`Live::end_entry`]. Accounts that are not in memory come from `db`.
    pub fn derive(
        &mut self,
        db: &Db,
        record: &Record<'_>,
        at: Position,
        reach: Reach,
    ) -> Result<(), Fault> {
        if !self.accounts.is_complete()
            && let Some(sides) = record.sides()
        {
            let numbers = sides.iter().map(|side| side.account);
            self.accounts.fetch(db, numbers)?;
        }
        match record {
            Record::Transfer(transfer) => {
                self.derive_transfer(transfer, store::sides(transfer), at, reach);
            }
            Record::Step(step) => {
                self.derive_transfer(&step.transfer, step.sides(), at, reach);
                if let Some(lists) = self.step_lists.filter(|_| reach.transfer_index) {
                    let is_in_page = self
                        .holds
                        .paged
                        .is_some_and(|paged| paged.has_step(record, at));
                    lists.each_of(self.seed, step, at, is_in_page, |list| {
                        self.transfer_index.push_pair(list)
                    });
                }
            }
            Record::AccountCreated(new) => {
                let row = AccountFixed {
                    created: at,
                    created_ns: 0,
                    ledger: new.ledger,
                    code: new.code,
                    limits: new.limits,
                    id: new.id.to_owned(),
                };
                return self.derive_account(new.number, row, reach);
            }
            Record::LedgerCreated(new) => {
                let fixed = LedgerFixed {
                    created: at,
                    created_ns: 0,
                    scale: new.scale,
                    asset: new.asset.to_owned(),
                    id: new.id.to_owned(),
                };
                self.derive_ledger(new.number, fixed, reach);
            }
            Record::KvPut(_) | Record::KvDeleted { .. } | Record::ByteKey(_) if reach.rows => {
                self.derive_key(record);
                self.derive_anchor(record, at);
            }
            Record::Answered(reply) if reach.rows => self.add_reply(reply, at),
            Record::AnswerForgotten(old) if reach.rows => self.forget_reply(old),
            // All other records only change auxiliary rows.
            _ => {}
        }
        if reach.transfer_index
            && let Some(lists) = self.class_lists
        {
            lists.each_of(record, at, |class| {
                // An entry with authors has no transfer if all of them existed.
                if self.transfer_index.newest_entry() == Some(at.index) {
                    self.transfer_index.push_pair(class.list(self.seed));
                }
            });
        }
        if reach.auxiliary_rows {
            for write in record.row_writes(at) {
                let before = RowBefore::Absent;
                self.write_row(db, RowWrite { before, ..write })?;
            }
        }
        Ok(())
    }

    #[inline]
    fn derive_key(&mut self, record: &Record<'_>) {
        let (key, cell) = match record.of_key() {
            Some(KeyRecord::Put(KvPutRecord {
                key, value, meta, ..
            })) => {
                let value = Bytes::copy_from_slice(value);
                (key, Some(KvCell { meta, value }))
            }
            Some(KeyRecord::Deleted { key, .. }) => (key, None),
            Some(KeyRecord::Was(_)) | None => return,
        };
        if key == ACCESS_KEY.as_bytes() {
            self.access = cell.as_ref().map(|cell| cell.meta.modified);
        }
        self.overlay.bytes += key.len() + cell.as_ref().map_or(0, |cell| cell.value.len());
        Arc::make_mut(&mut self.overlay.kv).insert(key.to_vec(), cell);
    }

    #[inline]
    fn derive_anchor(&mut self, record: &Record<'_>, at: Position) {
        let Some(change) = ChangeSummary::of(record) else {
            return;
        };
        if !change.is_linked() {
            self.anchored_after = at.index;
        } else if change.is_anchor() {
            let ChangeSummary { key, revision, .. } = change;
            self.overlay.bytes += key.len() + size_of::<Anchor>();
            let anchors = Arc::make_mut(&mut self.overlay.anchors).entry(key.to_owned());
            anchors.or_default().push(Anchor { at, revision });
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
                let sums = held_account(key).and_then(|of| Some((of, self.holds.pending.get(of)?)));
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
    /// undoes the change.
    #[inline]
    pub fn write_row(&mut self, db: &Db, write: RowWrite) -> Result<RowWrite, Fault> {
        let RowWrite { key, value, before } = write;
        let is_set = value.is_some();
        self.overlay.bytes += value.as_deref().map_or(0, <[u8]>::len);
        let sums = held_account(&key).map(|account| (account, parse_pending(value.as_deref())));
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

    /// Adds or changes a hold that belongs in a page. Returns what [`Holds::undo`] needs.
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

    fn derive_ledger(&mut self, number: u32, fixed: LedgerFixed, reach: Reach) {
        let before = self.ledger_numbers.insert(fixed.id.clone(), number);
        assert_eq!(before, None, "a ledger id is used once");
        self.ledgers.push(LedgerState::new(fixed));
        assert_eq!(
            self.ledgers.len() as u64,
            u64::from(number),
            "ledger numbers have no gaps"
        );
        if reach.rows {
            self.overlay.ledgers_from.get_or_insert(number);
        }
    }

    fn derive_account(
        &mut self,
        number: u64,
        row: AccountFixed,
        reach: Reach,
    ) -> Result<(), Fault> {
        if number > ACCOUNTS_MAX {
            return Err(Fault::new(format!(
                "account number {number} is beyond the limit of {ACCOUNTS_MAX}"
            )));
        }
        let account = Account {
            ledger: row.ledger,
            code: row.code,
            limits: row.limits,
            balance: Balance::default(),
            marks: 0,
        };
        self.accounts.push_new(account);
        assert_eq!(
            self.accounts.count(),
            number,
            "account numbers have no gaps"
        );
        if reach.rows {
            self.overlay.bytes += 2 * row.id.len() + size_of::<AccountFixed>();
            let before = self.overlay.accounts.insert(row.id.clone(), number);
            assert_eq!(before, None, "an account id is used once");
            self.overlay.account_rows.insert(number, row);
        }
        Ok(())
    }

    #[inline]
    fn derive_transfer(
        &mut self,
        transfer: &TransferRecord<'_>,
        sides: Option<[Side; 2]>,
        at: Position,
        reach: Reach,
    ) {
        let next = 2 * self.transfer_index.next_slot();
        // The newest posting of each account before this transfer.
        let mut heads = [0; 2];
        for ((side, head), posting) in sides.iter().flatten().zip(&mut heads).zip(next..) {
            let (account, ledger) = held(&mut self.accounts, &mut self.ledgers, side.account);
            if reach.exact {
                store::post(side, &mut account.account.balance, ledger);
            } else {
                let before = account.account.balance;
                let side = Side { before, ..*side };
                store::post(&side, &mut account.account.balance, ledger);
            }
            if reach.transfer_index {
                *head = std::mem::replace(&mut account.head, posting);
            }
            let is_below_zero = account.account.is_below_zero();
            let was_below_zero = self.accounts.below_zero.set(side.account, is_below_zero);
            if was_below_zero != is_below_zero {
                self.old
                    .below_zero
                    .push(at.index, side.account, was_below_zero, 0);
            }
        }
        if reach.transfer_index {
            let floor = self
                .frozen
                .as_deref()
                .unwrap_or(&self.transfer_index)
                .floor();
            let posted = sides.map(|[debit, credit]| {
                let postings = [
                    (debit.account, heads[0], next),
                    (credit.account, heads[1], next + 1),
                ];
                postings.map(|(account, head, posting)| {
                    let back = if head < floor { 0 } else { posting - head };
                    let back = u32::try_from(back)
                        .expect("recents are sealed long before 4 billion postings");
                    (
                        u32::try_from(account).expect("checked when it was created"),
                        back,
                    )
                })
            });
            self.transfer_index.push(
                self.seed.hash(transfer.id.as_bytes()),
                transfer.id,
                at,
                posted,
            );
            if !transfer.metadata.is_empty() && posted.is_some() {
                self.derive_pairs(transfer.metadata, at);
            }
        }
    }

    /// Adds the transfer at `at`, which is the newest one, to the transfer lists of the pairs in
    /// its metadata.
    fn derive_pairs(&mut self, metadata: &str, at: Position) {
        if self
            .searchable
            .is_some_and(|searchable| searchable.covers(at))
        {
            let lists = metadata::pairs(metadata).map(|pair| self.seed.list(pair));
            lists.for_each(|list| self.transfer_index.push_pair(list));
        }
    }

    /// Reverts the changes that [`Live::derive`] made for `transfer`, which must be the newest transfer of the entry that is
    /// being applied. `sides` are its effects on the balances.
    pub fn undo(&mut self, transfer: &TransferRecord<'_>, sides: Option<[Side; 2]>) {
        let back = self
            .transfer_index
            .pop(self.seed.hash(transfer.id.as_bytes()));
        for (side, back) in sides.iter().flatten().zip(back) {
            let (account, ledger) = held(&mut self.accounts, &mut self.ledgers, side.account);
            store::unpost(side, &mut account.account.balance, ledger);
            account.head = if back == 0 {
                0
            } else {
                account.head - u64::from(back)
            };
            let is_below_zero = account.account.is_below_zero();
            self.accounts.below_zero.set(side.account, is_below_zero);
        }
    }

    /// Begins the lists and the pages of `cluster_version` after the entry at `index`, whose log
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
}

/// Returns the account whose pending sums are in the auxiliary row `key`, if it is such a row.
#[inline]
fn held_account(key: &[u8]) -> Option<AccountNumber> {
    let (account, mark) = store::parse_mark(key)?;
    (mark == HELD).then_some(account)
}

/// Returns an account and its ledger. Both exist, because the account number comes from a journal record.
#[inline]
fn held<'a>(
    accounts: &'a mut Accounts,
    ledgers: &'a mut [LedgerState],
    number: u64,
) -> (&'a mut AccountState, &'a mut Ledger) {
    let account = accounts.change(number);
    let ledger = &mut ledgers[slot(account.account.ledger.into())].ledger;
    (account, ledger)
}

// Stored replies to commands with idempotency keys. The replies themselves are in the journal. The
// table of idempotency keys has two rows for each reply. The key of the first row is the
// idempotency key. The key of the second row is the journal position of the reply. In the order of
// their positions, the oldest replies come first. The oldest replies are also the first to expire.
// Both rows are written in the same batch as the journal records.
//
// Memory contains only three values: the number of replies, the position of the reply that was
// removed last, and the log time of the oldest reply.

/// In-memory summary of the stored replies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredReplies {
    /// Part of the summary that is stored in the table `meta`.
    pub row: AnswersRow,
    /// Log time of the oldest reply. `None` if there is no reply, or if a reply was removed and the
    /// oldest remaining reply has not been looked up since then.
    pub oldest_ns: Option<u64>,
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
    const REPLY_BYTES: usize = 2 * (size_of::<OldReply>() + size_of::<StoredReply>());
}

impl Live {
    fn add_reply(&mut self, reply: &ReplyRecord<'_>, at: Position) {
        let (replies, overlay) = (&mut self.replies, &mut self.overlay);
        let (key, time_ns) = (reply.key.to_owned(), reply.time_ns);
        if replies.row.count == 0 {
            replies.oldest_ns = Some(time_ns);
        }
        replies.row.count += 1;
        for row in table_checksum::reply(self.seed, &key, at) {
            overlay.tallies.replies.add(row);
        }
        overlay.bytes += 2 * key.len() + RepliesOverlay::REPLY_BYTES;
        let reply = StoredReply {
            at,
            time_ns,
            fingerprint: reply.fingerprint,
        };
        overlay.replies.by_key.insert(key.clone(), Some(reply));
        let old = OldReply { at, time_ns, key };
        overlay.replies.in_order.insert(at, Some(old));
    }

    fn forget_reply(&mut self, &ForgottenRecord { key, at }: &ForgottenRecord<'_>) {
        let (replies, overlay) = (&mut self.replies, &mut self.overlay);
        let left = replies.row.count.checked_sub(1);
        replies.row = AnswersRow {
            count: left.expect("only stored answers are deleted"),
            forgotten: Some(at),
        };
        replies.oldest_ns = None;
        for row in table_checksum::reply(self.seed, key, at) {
            overlay.tallies.replies.remove(row);
        }
        overlay.bytes += 2 * key.len() + RepliesOverlay::REPLY_BYTES;
        overlay.replies.by_key.insert(key.to_owned(), None);
        overlay.replies.in_order.insert(at, None);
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

// Auxiliary rows: the ordered map of the state machine for everything that needs no structure of
// its own. They are stored in the table of idempotency keys, after the replies, and are written in
// the same batch as the journal records that change them.

impl Overlay {
    /// Returns true if the overlay may stay in memory: it has less than `bytes_max` bytes, and few
    /// auxiliary rows.
    pub fn fits(&self, bytes_max: usize) -> bool {
        self.bytes < bytes_max && self.rows.len() < HELD_ROWS_MAX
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
