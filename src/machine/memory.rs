//! A [`Store`] that uses standard collections, for tests, models and benchmarks of the state machine and for
//! simulations of a cluster.
//!
//! It keeps the whole journal, so every record can be read at any time.

mod dump;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use crate::apply::{DecodedEntry, Outcome, apply};
use crate::digest;
use crate::fault::Fault;
use crate::id::{AccountNumber, LedgerNumber};
use crate::key_range::KeyRange;
use crate::mutants::{self, Mutant};
use crate::position::Position;
use crate::record::Record;
use crate::record::accounts::{Account, Balance};
use crate::record::holds::StepRecord;
use crate::record::keys::{KeyRecord, KvMeta};
use crate::record::ledgers::Ledger;
use crate::record::timers::Upcoming;
use crate::record::transfers::Side;
use crate::row_write::RowChange;
use crate::store::{self, AuxiliaryRow, KeyVisitor, OldReply, Store, StoredReply};

/// A [`Store`] in memory. A clone is an independent copy. If two stores are equal, they have the
/// same state and the same log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The ledger with number `n` is at index `n - 1`.
    ledgers: Vec<LedgerRow>,
    ledger_numbers: BTreeMap<String, LedgerNumber>,
    /// The account with number `n` is at index `n - 1`.
    accounts: Vec<AccountRow>,
    account_numbers: BTreeMap<String, AccountNumber>,
    transfers: BTreeMap<String, Position>,
    kv: BTreeMap<Vec<u8>, (KvMeta, Bytes)>,
    /// References to the stored replies, by idempotency key.
    replies: BTreeMap<String, StoredReply>,
    /// Idempotency keys by the position of their reply, the oldest first.
    reply_order: BTreeMap<Position, String>,
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
    upcoming: Upcoming,
    /// Auxiliary rows that the open entry has changed, with the number of the record and the old
    /// value.
    old_rows: Vec<(u32, RowChange)>,
    /// A number that is added to the count of stored replies, so that a test can reach the maximum
    /// without storing that many replies.
    #[cfg(test)]
    pub(super) replies_pretended: u64,
    /// The encoded records of each entry, by log index. Entries without records are absent.
    journal: BTreeMap<u64, Vec<Vec<u8>>>,
    /// Log index of the last finished entry.
    applied: u64,
    time_ns: u64,
    digest: [u8; 32],
    /// True if the records of keys are removed as soon as the digest contains them.
    drops_old_values: bool,
    /// Log index of the entry that is being applied, and the records that it has journaled so far.
    open: Option<(u64, Vec<Vec<u8>>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct LedgerRow {
    id: String,
    asset: String,
    ledger: Ledger,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct AccountRow {
    id: String,
    account: Account,
}

impl Memory {
    /// Creates an empty state.
    pub fn new() -> Memory {
        Memory {
            digest: digest::GENESIS,
            ..Memory::default()
        }
    }

    /// Creates an empty state that keeps only the present values of keys. It needs less memory, and has the same digests.
    pub fn without_old_values() -> Memory {
        Memory {
            drops_old_values: true,
            ..Memory::new()
        }
    }

    /// Does the same as [`Memory::apply_in_term`] for an entry of the first term.
    ///
    /// # Errors
    /// Those of [`Memory::apply_in_term`].
    pub fn apply(&mut self, index: u64, bytes: &[u8]) -> Result<Outcome, Fault> {
        self.apply_in_term(1, index, bytes)
    }

    /// Applies the log entry `bytes` of `term` at `index`. This method calls [`Memory::begin`], [`apply`] and [`Memory::finish`].
    ///
    /// # Errors
    /// Returns an error if `index` is not greater than the index of the last entry, or if the bytes are no valid entry. After an
    /// error, the state is undefined.
    pub fn apply_in_term(&mut self, term: u64, index: u64, bytes: &[u8]) -> Result<Outcome, Fault> {
        if index <= self.applied {
            return Err(Fault::new(format!(
                "entry {index} does not come after entry {}",
                self.applied
            )));
        }
        self.begin(index);
        let outcome = apply(&DecodedEntry::new(bytes, index)?, term, self.time_ns, self)?;
        self.finish(outcome.time_ns);
        Ok(outcome)
    }

    /// Begins the entry at `index`. All records that are appended before the call of [`Memory::finish`] belong to this
    /// entry.
    ///
    /// # Panics
    /// If another entry is open, or if `index` is not greater than the index of the last entry.
    pub fn begin(&mut self, index: u64) {
        assert!(self.open.is_none(), "an entry is open");
        assert!(
            index > self.applied,
            "entry {index} is not beyond entry {}",
            self.applied
        );
        self.open = Some((index, Vec::new()));
    }

    /// Ends the open entry, whose log time is `time_ns`.
    ///
    /// # Panics
    /// If no entry is open, or if `time_ns` is not later than the log time of the previous entry.
    pub fn finish(&mut self, time_ns: u64) {
        let (index, mut records) = self.open.take().expect("an entry is open");
        assert!(
            time_ns > self.time_ns,
            "log time {time_ns} is not beyond {}",
            self.time_ns
        );
        let mut chain = digest::Chain::start(&self.digest, index, time_ns);
        for record in &records {
            chain.record(record);
        }
        self.digest = chain.finish();
        for record in records.iter_mut().filter(|_| self.drops_old_values) {
            let of_key = Record::decode(record)
                .ok()
                .and_then(|record| record.of_key());
            if let Some(KeyRecord::Put(_) | KeyRecord::Was(_)) = of_key {
                *record = Vec::new();
            }
        }
        self.old_rows.clear();
        self.upcoming = Upcoming::default();
        self.time_ns = time_ns;
        self.applied = index;
        if !records.is_empty() {
            self.journal.insert(index, records);
        }
    }

    /// Adds the entry at `index` from the records that another state has journaled for it. `time_ns` is its log time.
    ///
    /// # Errors
    /// If the entry or one of its records contradicts the entries before it. After an error, the state is undefined.
    pub fn follow_records(
        &mut self,
        index: u64,
        time_ns: u64,
        records: &[Record<'_>],
    ) -> Result<(), String> {
        if index <= self.applied || time_ns <= self.time_ns {
            return Err(format!("does not come after entry {}", self.applied));
        }
        self.begin(index);
        for record in records {
            if !self.fits(record) {
                return Err(format!("the state before it contradicts {record:?}"));
            }
            self.append(record).map_err(|fault| fault.to_string())?;
        }
        self.finish(time_ns);
        Ok(())
    }

    /// Returns true if `record` is consistent with the state before it.
    fn fits(&self, record: &Record<'_>) -> bool {
        match record {
            Record::Row(..) | Record::ErasableRow(..) => true,
            Record::Key(change) => self.fits_key(*change),
            Record::LedgerCreated(new) => {
                new.number == self.ledger_count() + 1 && !self.ledger_numbers.contains_key(new.id)
            }
            Record::AccountCreated(new) => {
                new.number == self.account_count() + 1
                    && self.ledger(new.ledger).is_some()
                    && !self.account_numbers.contains_key(new.id)
            }
            Record::Transfer(new) => {
                !self.transfers.contains_key(new.id)
                    && new.check(|number| self.account(number)).is_ok()
            }
            Record::Step(new) => {
                !self.transfers.contains_key(new.transfer.id)
                    && new.check(|number| self.account(number)).is_ok()
            }
            Record::Ended(_)
            | Record::Changed(_)
            | Record::Authors(_)
            | Record::LedgerAuthors(_)
            | Record::LedgerRow(..) => true,
            Record::CreditLimit(new) => self.account(new.account).is_some(),
            Record::ReplyStored(new) => !self.replies.contains_key(new.key),
            Record::StoodStill { .. } | Record::Retention(_) | Record::Truncation { .. } => true,
            Record::ReplyForgotten(old) => self
                .reply_order
                .first_key_value()
                .is_some_and(|(at, key)| (*at, key.as_str()) == (old.at, old.key)),
        }
    }

    fn fits_key(&self, record: KeyRecord<'_>) -> bool {
        let present = self.kv.get(record.key());
        match record {
            KeyRecord::Put(_) => true,
            KeyRecord::Was(old) => {
                present.is_some_and(|(meta, value)| *meta == old.meta && value == old.value)
            }
            KeyRecord::Deleted { .. } => present.is_some(),
        }
    }

    /// Returns the log index of the last finished entry, or 0 if there is none.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the log time of the last entry, in nanoseconds since 1970.
    pub fn time_ns(&self) -> u64 {
        self.time_ns
    }

    /// Returns the chain digest after the last entry.
    pub fn digest(&self) -> [u8; 32] {
        self.digest
    }

    /// Returns the account with this number.
    pub fn account(&self, number: AccountNumber) -> Option<Account> {
        Some(self.accounts.get(slot(number)?)?.account)
    }

    /// Returns the metadata and the value of a key.
    pub fn value(&self, key: &str) -> Option<(KvMeta, &[u8])> {
        let (meta, value) = self.kv.get(key.as_bytes())?;
        Some((*meta, value))
    }

    /// Returns the position and the encoded form of every record in the journal, in order. Records of the open entry
    /// are not included.
    pub fn journal(&self) -> impl Iterator<Item = (Position, &[u8])> {
        self.journal.iter().flat_map(|(&index, records)| {
            records
                .iter()
                .zip(0..)
                .map(move |(bytes, record)| (Position { index, record }, bytes.as_slice()))
        })
    }

    fn records(&mut self) -> &mut Vec<Vec<u8>> {
        &mut self.open.as_mut().expect("an entry is open").1
    }

    /// Sets or removes an auxiliary row. Returns its old value.
    fn replace_row(&mut self, (key, value): RowChange) -> RowChange {
        let old = match value {
            Some(value) => self.rows.insert(key.clone(), value),
            None => self.rows.remove(&key),
        };
        if let Some((account, mark)) = store::parse_mark(&key)
            && let Some(row) = slot(account).and_then(|slot| self.accounts.get_mut(slot))
        {
            row.account.set_mark(mark, self.rows.contains_key(&key));
        }
        (key, old)
    }

    /// Updates the state according to `record`, which is at `position` in the journal.
    fn derive(&mut self, record: &Record<'_>, position: Position) {
        for change in record.rows(position) {
            let old = self.replace_row(change);
            self.old_rows.push((position.record, old));
        }
        match *record {
            Record::StoodStill { .. }
            | Record::Row(..)
            | Record::ErasableRow(..)
            | Record::Ended(_)
            | Record::Changed(_)
            | Record::CreditLimit(_)
            | Record::Authors(_)
            | Record::LedgerAuthors(_)
            | Record::LedgerRow(..)
            | Record::Retention(_)
            | Record::Truncation { .. } => {}
            Record::Key(KeyRecord::Put(put)) => {
                let row = (put.meta, Bytes::copy_from_slice(put.value));
                self.kv.insert(put.key.to_vec(), row);
            }
            Record::Key(KeyRecord::Deleted { key, .. }) => {
                self.kv
                    .remove(key)
                    .expect("only a key that exists is deleted");
            }
            Record::Key(KeyRecord::Was(_)) => {}
            Record::LedgerCreated(new) => {
                let ledger = Ledger {
                    scale: new.scale,
                    debits: 0,
                    credits: 0,
                };
                self.ledgers.push(LedgerRow {
                    id: new.id.to_owned(),
                    asset: new.asset.to_owned(),
                    ledger,
                });
                assert_eq!(
                    self.ledger_count(),
                    new.number,
                    "ledger numbers have no gaps"
                );
                let before = self.ledger_numbers.insert(new.id.to_owned(), new.number);
                assert_eq!(before, None, "a ledger id is used once");
            }
            Record::AccountCreated(new) => {
                let account = Account {
                    ledger: new.ledger,
                    code: new.code,
                    limits: new.limits,
                    balance: Balance::default(),
                    marks: 0,
                };
                self.accounts.push(AccountRow {
                    id: new.id.to_owned(),
                    account,
                });
                assert_eq!(
                    self.account_count(),
                    new.number,
                    "account numbers have no gaps"
                );
                let before = self.account_numbers.insert(new.id.to_owned(), new.number);
                assert_eq!(before, None, "an account id is used once");
            }
            Record::Transfer(ref transfer) | Record::Step(StepRecord { ref transfer, .. }) => {
                let before = self.transfers.insert(transfer.id.to_owned(), position);
                let is_new = before.is_none() || mutants::on(Mutant::TransferPostedAgain);
                assert!(is_new, "a transfer id is used once");
                self.each_side(record, store::post);
            }
            Record::ReplyStored(new) => {
                let stored = StoredReply {
                    at: position,
                    time_ns: new.time_ns,
                    fingerprint: new.fingerprint,
                };
                let before = self.replies.insert(new.key.to_owned(), stored);
                assert_eq!(before, None, "a key is answered once");
                self.reply_order.insert(position, new.key.to_owned());
            }
            Record::ReplyForgotten(old) => {
                let oldest = self.reply_order.pop_first();
                assert_eq!(
                    oldest,
                    Some((old.at, old.key.to_owned())),
                    "the oldest answer is forgotten first"
                );
                self.replies.remove(old.key).expect("it is in their order");
            }
        }
    }

    fn each_side(&mut self, record: &Record<'_>, step: fn(&Side, &mut Balance, &mut Ledger)) {
        for side in record.sides().iter().flatten() {
            let row = slot(side.account).and_then(|slot| self.accounts.get_mut(slot));
            let account = &mut row
                .expect("a posted transfer names accounts that exist")
                .account;
            let row = slot(account.ledger.into()).and_then(|slot| self.ledgers.get_mut(slot));
            step(
                side,
                &mut account.balance,
                &mut row.expect("an account's ledger exists").ledger,
            );
        }
    }
}

/// Converts `number`, which is counted from 1, to an index in a vector.
fn slot(number: u64) -> Option<usize> {
    usize::try_from(number).ok()?.checked_sub(1)
}

impl Store for Memory {
    fn ledger_count(&self) -> LedgerNumber {
        LedgerNumber::try_from(self.ledgers.len()).expect("ledgers are numbered in a u32")
    }

    fn ledger(&self, number: LedgerNumber) -> Option<Ledger> {
        Some(self.ledgers.get(slot(number.into())?)?.ledger)
    }

    fn ledger_asset(&self, number: LedgerNumber) -> Option<&str> {
        Some(&self.ledgers.get(slot(number.into())?)?.asset)
    }

    fn find_ledger(&self, id: &str) -> Option<LedgerNumber> {
        self.ledger_numbers.get(id).copied()
    }

    fn account_count(&self) -> AccountNumber {
        self.accounts.len() as AccountNumber
    }

    fn load_account(&self, number: AccountNumber) -> Result<Option<Account>, Fault> {
        Ok(self.account(number))
    }

    fn find_account(&mut self, id: &str) -> Result<Option<AccountNumber>, Fault> {
        Ok(self.account_numbers.get(id).copied())
    }

    fn account_id(&mut self, number: AccountNumber) -> Result<String, Fault> {
        let row = slot(number).and_then(|slot| self.accounts.get(slot));
        row.map(|row| row.id.clone())
            .ok_or_else(|| Fault::new(format!("account number {number} does not exist")))
    }

    fn find_transfer(&mut self, id: &str) -> Result<Option<Position>, Fault> {
        Ok(self.transfers.get(id).copied())
    }

    fn record(&mut self, at: Position) -> Result<Vec<u8>, Fault> {
        let records = match &self.open {
            Some((index, records)) if *index == at.index => Some(records),
            _ => self.journal.get(&at.index),
        };
        let bytes = records.and_then(|records| records.get(usize::try_from(at.record).ok()?));
        bytes
            .cloned()
            .ok_or_else(|| Fault::new(format!("record {at} does not exist")))
    }

    fn kv(&mut self, key: &str) -> Result<Option<KvMeta>, Fault> {
        Ok(self.value(key).map(|(meta, _)| meta))
    }

    fn key_value(&mut self, key: &[u8], len_max: usize) -> Result<Option<Bytes>, Fault> {
        let value = self.kv.get(key).map(|(_, value)| value.clone());
        Ok(value.filter(|value| value.len() <= len_max))
    }

    fn scan_keys(&mut self, range: &KeyRange, each: &mut KeyVisitor<'_>) -> Result<(), Fault> {
        for (key, (meta, value)) in range.within(&self.kv) {
            if !each(key, *meta, value.len()) {
                break;
            }
        }
        Ok(())
    }

    fn find_reply(&mut self, key: &str) -> Result<Option<StoredReply>, Fault> {
        Ok(self.replies.get(key).copied())
    }

    fn reply_count(&self) -> u64 {
        let held = self.replies.len() as u64;
        #[cfg(test)]
        let held = held + self.replies_pretended;
        held
    }

    fn oldest_reply_ns(&mut self) -> Result<Option<u64>, Fault> {
        let oldest = self.reply_order.first_key_value();
        Ok(oldest.map(|(_, key)| self.replies[key].time_ns))
    }

    fn oldest_replies(&mut self, until_ns: u64, max: u32) -> Result<Vec<OldReply>, Fault> {
        let max = usize::try_from(max).expect("a usize has 32 bits");
        let in_order = self.reply_order.iter().map(|(at, key)| OldReply {
            at: *at,
            time_ns: self.replies[key].time_ns,
            key: key.clone(),
        });
        let old = in_order.take_while(|stored| stored.time_ns <= until_ns);
        Ok(old.take(max).collect())
    }

    fn row(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.rows.get(key).cloned())
    }

    /// Returns times that are always zero, because this store reads the timers quickly.
    fn upcoming(&mut self) -> &mut Upcoming {
        self.upcoming = Upcoming::default();
        &mut self.upcoming
    }

    fn rows(&mut self, from: &[u8], to: &[u8], max: usize) -> Result<Vec<AuxiliaryRow>, Fault> {
        let range = (Bound::Included(from), Bound::Excluded(to));
        let rows = self.rows.range::<[u8], _>(range).take(max);
        Ok(rows
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect())
    }

    fn append(&mut self, record: &Record<'_>) -> Result<Position, Fault> {
        let (index, records) = self.open.as_mut().expect("an entry is open");
        let number =
            u32::try_from(records.len()).expect("records of an entry are counted in a u32");
        let position = Position {
            index: *index,
            record: number,
        };
        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        records.push(bytes);
        self.derive(record, position);
        Ok(position)
    }

    fn mark(&self) -> u32 {
        let records = self.open.as_ref().map_or(0, |(_, records)| records.len());
        u32::try_from(records).expect("records of an entry are counted in a u32")
    }

    fn undo_to(&mut self, mark: u32) -> Result<(), Fault> {
        while self.mark() > mark {
            let bytes = self.records().pop().expect("mark() counted it");
            let newest = self.mark();
            let record = Record::decode(&bytes).expect("append() encoded it");
            if let Some(transfer) = record.transfer() {
                self.transfers
                    .remove(transfer.id)
                    .expect("append() added it");
                self.each_side(&record, store::unpost);
            } else {
                let changes_rows = self.old_rows.last().is_some_and(|(of, _)| *of == newest);
                assert!(changes_rows, "{record:?} cannot be undone");
            }
            while let Some((_, old)) = self.old_rows.pop_if(|(record, _)| *record == newest) {
                self.replace_row(old);
            }
        }
        Ok(())
    }
}
