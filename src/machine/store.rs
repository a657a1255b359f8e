//! The interface between the state machine and its storage. Calls are dispatched statically, and the most frequent
//! lookups return small values without a heap allocation.
//!
//! There are two implementations. [`super::memory::Memory`] uses standard collections, and is meant
//! for tests and models. `quorate_storage::state` uses RocksDB.

pub use crate::fault::Fault;
pub use crate::record::accounts::{
    Account, CLOSED, FROZEN, HAS_ADDED_LIMITS, HAS_CHANGES, HAS_CREDIT_LIMIT, HAS_METADATA, HELD,
    mark_key, mark_range, parse_mark,
};
pub use crate::record::ledgers::Ledger;
pub use crate::record::transfers::{Side, sides};
pub use crate::row_write::RowChange;

use std::ops::Range;

use bytes::Bytes;

use crate::id::{AccountNumber, LedgerNumber};
use crate::key_range::KeyRange;
use crate::new_transfer::NewTransfer;
use crate::personal::VALUE_ROWS;
use crate::position::Position;
use crate::record::Record;
use crate::record::accounts::{Balance, mark_row_key};
use crate::record::holds::{Left, left_row_key, parse_pending};
use crate::record::keys::KvMeta;
use crate::record::timers::{Clock, Upcoming, timers_key};
use crate::row_write::RowKey;
use crate::stub::{Referred, TransferStub};

/// Decodes an auxiliary row that contains one amount, such as a credit limit.
pub fn parse_amount(row: Option<Vec<u8>>) -> Result<Option<u128>, Fault> {
    let amount = row.map(|row| row.try_into().map(u128::from_le_bytes));
    amount
        .transpose()
        .map_err(|_| Fault::damage("an auxiliary row with an amount has the wrong length"))
}

/// Decodes an auxiliary row that is encoded with `postcard`.
pub fn parse_row<T: serde::de::DeserializeOwned>(row: &[u8]) -> Result<T, Fault> {
    postcard::from_bytes(row)
        .map_err(|error| Fault::damage(format!("an auxiliary row cannot be read: {error}")))
}

/// Metadata of the reply that is stored under an idempotency key. The reply itself is in the
/// journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredReply {
    /// Position of the record that holds the reply.
    pub at: Position,
    /// Log time of the entry with the reply, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Fingerprint of the request that got the reply.
    pub fingerprint: [u8; crate::id::FINGERPRINT_LEN],
}

/// Metadata of a stored reply, with its idempotency key. [`Store::oldest_replies`] returns this
/// type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldReply {
    /// Position of the record that holds the reply.
    pub at: Position,
    /// Log time of the entry with the reply, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Idempotency key of the reply.
    pub key: String,
}

/// Key and value of an auxiliary row.
pub type AuxiliaryRow = (Vec<u8>, Vec<u8>);

/// Receives a key, its metadata and the length of its value. Returns whether it wants the next key.
pub type KeyVisitor<'a> = dyn FnMut(&[u8], KvMeta, usize) -> bool + 'a;

/// The state as the state machine sees it while it applies a log entry. It includes the changes of all earlier entries,
/// and the changes that this entry has made so far.
///
/// All changes are derived from records: [`Store::append`] journals a record and updates ids, balances, totals and
/// keys. There is no other way to change the state. An implementation must use the same code to derive the changes when
/// it applies new entries, when it reads the journal after a restart, and when it rebuilds the whole state.
///
/// | record | change |
/// |---|---|
/// | ledger created | adds the ledger under its number and id, with totals of zero |
/// | account created | adds the account under its number and id, with a balance of zero |
/// | transfer | maps its id to its position; if posted, updates both balances and the ledger's totals by [`post`] |
/// | key written | sets the key's value and [`KvMeta`] |
/// | key removed | removes the key |
/// | reply stored | adds the [`StoredReply`] under its idempotency key, as the newest |
/// | reply forgotten | removes the oldest reply |
/// | step | the same as a transfer if it moves money, otherwise only maps its id to its position; changes the auxiliary rows in [`Record::rows`] |
/// | any other record | sets and removes the auxiliary rows in [`Record::rows`] |
///
/// Auxiliary rows form one ordered map for everything that needs no structure of its own. A new
/// kind of record that changes only auxiliary rows therefore needs no code in the stores. If an
/// auxiliary row marks an account (see [`mark_key`]), the store also updates [`Account::marks`].
///
/// Only transfers, steps and auxiliary rows are ever undone: the store removes the ids of the
/// transfers, [`unpost`] restores the balances, and auxiliary rows get their old values again.
///
/// The totals of a ledger are computed from the *balances in the store*, not from the amount of the transfer. If the
/// debit and the credit of a record did not match, the total debits and the total credits of the ledger would differ,
/// and the check at the end of the entry would stop the node.
pub trait Store {
    /// Returns the number of ledgers. The next ledger to be created gets this number plus one.
    fn ledger_count(&self) -> LedgerNumber;
    /// Returns the ledger with this number.
    fn ledger(&self, number: LedgerNumber) -> Option<Ledger>;
    /// Returns the asset code of the ledger with this number.
    fn ledger_asset(&self, number: LedgerNumber) -> Option<&str>;
    /// Returns the number of the ledger with this id.
    fn find_ledger(&self, id: &str) -> Option<LedgerNumber>;

    /// Returns the number of accounts. The next account to be created gets this number plus one.
    fn account_count(&self) -> AccountNumber;
    /// Returns the account with this number. The store may have to read it from the disk.
    fn load_account(&self, number: AccountNumber) -> Result<Option<Account>, Fault>;
    /// Returns the number of the account with this id.
    fn find_account(&mut self, id: &str) -> Result<Option<AccountNumber>, Fault>;
    /// Returns the id of the account with this number. An unknown number is a fault, because the numbers come from the
    /// journal, which contains only numbers of existing accounts.
    fn account_id(&mut self, number: AccountNumber) -> Result<String, Fault>;

    /// Announces that the ids and accounts of `batch` will be looked up next. This is only a hint and changes nothing.
    /// A store with slow lookups can then fetch all of them at once.
    fn expect(&mut self, batch: &[NewTransfer<'_>]) -> Result<(), Fault> {
        let _ = batch;
        Ok(())
    }
    /// Returns the position of the record of the transfer with this id. Returns `None` if no such transfer was posted
    /// or permanently refused.
    fn find_transfer(&mut self, id: &str) -> Result<Option<Position>, Fault>;
    /// Returns the encoded record at this position. A missing or damaged record is a fault.
    /// Commands may ask only for stored replies, because other records leave the journal.
    fn record(&mut self, at: Position) -> Result<Vec<u8>, Fault>;
    /// Returns the stub of the transfer at this position. A position without a transfer is a fault.
    fn stub(&mut self, at: Position) -> Result<TransferStub, Fault> {
        TransferStub::decode(&self.record(at)?, at)
    }

    /// Returns the metadata of a key, or `None` if the key does not exist.
    fn kv(&mut self, key: &str) -> Result<Option<KvMeta>, Fault>;
    /// Returns the value of a key, unless the key does not exist or the value has more than `len_max` bytes.
    fn key_value(&mut self, key: &[u8], len_max: usize) -> Result<Option<Bytes>, Fault>;
    /// Calls `each` with the keys in `range` in order, until it returns false.
    fn scan_keys(&mut self, range: &KeyRange, each: &mut KeyVisitor<'_>) -> Result<(), Fault>;

    /// Returns the stored reply for an idempotency key.
    fn find_reply(&mut self, key: &str) -> Result<Option<StoredReply>, Fault>;
    /// Returns the number of stored replies.
    fn reply_count(&self) -> u64;
    /// Returns the log time of the oldest stored reply. This is called for every entry, so it
    /// should not read from the disk.
    fn oldest_reply_ns(&mut self) -> Result<Option<u64>, Fault>;
    /// Returns the stored replies whose log time is not later than `until_ns`, the oldest first,
    /// but at most `max` of them.
    fn oldest_replies(&mut self, until_ns: u64, max: u32) -> Result<Vec<OldReply>, Fault>;

    /// Returns the value of the auxiliary row with this key.
    fn row(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault>;
    /// Returns the auxiliary rows with keys from `from` (inclusive) to `to` (exclusive), in the
    /// order of their keys, but at most `max` of them.
    fn rows(&mut self, from: &[u8], to: &[u8], max: usize) -> Result<Vec<AuxiliaryRow>, Fault>;

    /// Returns the transfer at `at` for a step that refers to it. Commands read the remainders of
    /// holds, pending sums and timers only through this method and the next two, so a store may keep
    /// them in a form of its own.
    fn referred(&mut self, at: Position) -> Result<Referred, Fault> {
        let stub = self.stub(at)?;
        let left = Left::of(self.row(&left_row_key(at))?.as_deref(), stub.amount);
        Ok(Referred::new(&stub, left))
    }
    /// Returns the pending sums of an account that has the mark [`HELD`].
    fn pending(&mut self, account: AccountNumber) -> Result<Balance, Fault> {
        let row = self.row(&mark_row_key(HELD, account))?;
        Ok(parse_pending(row.as_deref()))
    }
    /// Returns the keys of the first `max` timers of `clock` that are due within `due_ns`, in order.
    /// None is due before this range.
    fn timers(
        &mut self,
        clock: Clock,
        due_ns: Range<u64>,
        max: usize,
    ) -> Result<Vec<RowKey>, Fault> {
        timers_in_rows(self, clock, due_ns, max)
    }

    /// Returns the times before which no timer is due. The store keeps them in memory, and calls
    /// [`Upcoming::note`] for each auxiliary row that a record sets.
    fn upcoming(&mut self) -> &mut Upcoming;

    /// Journals `record` as the next record of this entry, and makes the changes that it describes. Returns the
    /// position of the record.
    fn append(&mut self, record: &Record<'_>) -> Result<Position, Fault>;
    /// Journals a record that only sets or removes this auxiliary row.
    fn set_row(&mut self, (key, value): RowChange) -> Result<(), Fault> {
        let record = match value.as_deref() {
            Some(value) if key.starts_with(VALUE_ROWS) => Record::ErasableRow(&key, value),
            value => Record::Row(&key, value),
        };
        self.append(&record).map(drop)
    }
    /// Journals a record that only sets this auxiliary row, as a part of the books.
    fn set_ledger_row(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        self.append(&Record::LedgerRow(key, Some(value))).map(drop)
    }
    /// Returns the number of records that this entry has journaled so far, as a mark for [`Store::undo_to`].
    /// The state machine returns only to its latest mark.
    fn mark(&self) -> u32;
    /// Returns the same number as [`Store::mark`] to a caller that undoes nothing.
    fn record_count(&self) -> u32 {
        self.mark()
    }
    /// Removes the records of this entry from number `mark` on, the newest first, and undoes their
    /// changes. These records contain only transfers and changes of auxiliary rows, because only
    /// linked chains of transfers are undone.
    fn undo_to(&mut self, mark: u32) -> Result<(), Fault>;
}

/// Changes `held`, the balance in the store, from `side.before` to `side.after`, and adjusts the totals of `ledger`,
/// the ledger of the account.
///
/// # Panics
/// If `held` differs from `side.before`. In that case, the record does not belong to this state.
#[inline]
pub fn post(side: &Side, held: &mut Balance, ledger: &mut Ledger) {
    move_balance(held, ledger, side.before, side.after);
}

/// Reverses [`post`].
///
/// # Panics
/// If `held` differs from `side.after`. The caller must undo the newest record first.
#[inline]
pub fn unpost(side: &Side, held: &mut Balance, ledger: &mut Ledger) {
    move_balance(held, ledger, side.after, side.before);
}

#[inline]
fn move_balance(held: &mut Balance, ledger: &mut Ledger, from: Balance, to: Balance) {
    assert_eq!(
        *held, from,
        "the balance of an account differs from the old balance in its record"
    );
    let total = |total: u128, from: u128, to: u128| {
        let others = total
            .checked_sub(from)
            .expect("a ledger's total holds each of its accounts");
        others
            .checked_add(to)
            .expect("a ledger's total was checked before the transfer was posted")
    };
    ledger.debits = total(ledger.debits, from.debits, to.debits);
    ledger.credits = total(ledger.credits, from.credits, to.credits);
    *held = to;
}

/// Does the work of [`Store::timers`] for the timers that are auxiliary rows.
pub fn timers_in_rows<S: Store + ?Sized>(
    store: &mut S,
    clock: Clock,
    due_ns: Range<u64>,
    max: usize,
) -> Result<Vec<RowKey>, Fault> {
    let rows = store.rows(
        &timers_key(clock, due_ns.start),
        &timers_key(clock, due_ns.end),
        max,
    )?;
    Ok(rows.iter().map(|(key, _)| RowKey::new(key)).collect())
}
