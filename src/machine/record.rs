//! Records: the rows of the journal, which contains every change to the state. Records stay on the disk, so their layout
//! can be extended but not changed. Numbers are little-endian, and the first byte is the kind of the record.
//!
//! | kind | bytes after it |
//! |---|---|
//! | 1 key written | key length u16, created 12, modified 12, version u64, key, value |
//! | 2 key removed | key |
//! | 3 ledger created | scale u8, id length u8, asset length u8, number u32, id, asset |
//! | 4 account created | limits u8, id length u8, reserved u8, ledger u32, number u64, code u32, id |
//! | 5 transfer | see `record/transfers.rs` |
//! | 6 reply stored | key length u8, log time u64, fingerprint 32, key, reply |
//! | 7 reply forgotten | entry u64, record u32, key |
//! | 8 step | see `record/holds.rs` |
//! | 9 hold expired | entry u64, record u32, debit account u64, credit account u64, due time u64, pending sums as in a step, and for an adjusted hold the released amount u128 |
//! | 10 changed | see `record/changes.rs` |
//! | 11 stood still | total time u64 |
//! | 12 key written in a revision | first revision u64, revision u64, lease u64, replaced write 12, then as kind 1 |
//! | 13 key removed in a revision | revision u64, replaced write 12, key |
//! | 14 copy of an old value | as kind 12 |
//! | 15 auxiliary row set | key length u16, key, value; of a row with personal values only its BLAKE3 hash |
//! | 16 auxiliary row removed | key |
//! | 18 retention | age u64, entries u64, bytes u64 |
//! | 19 truncation | last truncated log index u64 |
//! | 20 credit limit | 1 if the account is new u8, account u64, credit limit u128 |
//! | 21 authors | see `authors.rs` |
//! | 22 authors of an entry that changes the books | as kind 21 |
//! | 23, 24 auxiliary row of the books set, removed | as kinds 15 and 16 |
//!
//! A modification index has 12 bytes: entry u64, command u32.
//!
//! The files in `record/` have the records, and the values of which they consist. None of them knows a store or a rule.
//!
//! Each record has exactly one encoding. Decoding accepts any bytes, and returns an error if the bytes are not a valid
//! record.

#![deny(clippy::arithmetic_side_effects, clippy::float_arithmetic)]

pub(crate) mod accounts;
pub(crate) mod changes;
pub mod hold_state;
pub(crate) mod holds;
pub(crate) mod keys;
pub mod kinds;
pub(crate) mod ledgers;
pub(crate) mod limits;
pub mod notes;
pub mod refusal;
pub(crate) mod replies;
pub(crate) mod retention;
pub(crate) mod step;
#[cfg(test)]
mod tests;
pub mod timers;
pub(crate) mod transfers;

use self::accounts::{AccountRecord, CreditLimitRecord};
use self::changes::ChangeRecord;
use self::hold_state::HoldChange;
use self::holds::{EndedRecord, StepRecord};
use self::keys::{KeyRecord, KvPutRecord, ModIndex};
use self::ledgers::LedgerRecord;
use self::replies::{ForgottenRecord, ReplyRecord};
use self::retention::{Retention, truncation_key};
use self::timers::standstill_row;
use self::transfers::{Side, TransferRecord, sides};
use crate::authors::AuthorsRecord;
use crate::bytes::{DecodeError, Reader, push};
use crate::position::Position;
use crate::row_write::{RowChange, RowWrite};

/// One row of the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Record<'a> {
    /// A key was written or removed, or its old value was copied.
    Key(KeyRecord<'a>),
    /// An auxiliary row got this key and value, or was removed.
    Row(&'a [u8], Option<&'a [u8]>),
    /// An auxiliary row got a value that must be erasable. The journal can stay for ever, so this is encoded as a [`Record::Row`] with
    /// the [hash](erasable_hash) of the value, and no decoding gives it.
    ErasableRow(&'a [u8], &'a [u8]),
    /// A ledger was created.
    LedgerCreated(LedgerRecord<'a>),
    /// An account was created.
    AccountCreated(AccountRecord<'a>),
    /// A transfer was posted or permanently refused.
    Transfer(TransferRecord<'a>),
    /// A hold, adjustment, capture, void, refund or sweep was executed or permanently refused.
    Step(StepRecord<'a>),
    /// A hold has expired.
    Ended(EndedRecord),
    /// An account or a transfer was changed, or an account was created with metadata.
    Changed(ChangeRecord<'a>),
    /// A command with an idempotency key was executed. The records of its changes precede this one.
    ReplyStored(ReplyRecord<'a>),
    /// The oldest idempotency key had expired and was removed.
    ReplyForgotten(ForgottenRecord<'a>),
    /// The cluster stood still while a lease existed.
    StoodStill {
        /// Total time in which the cluster stood still, in nanoseconds.
        total_ns: u64,
    },
    /// The retention limits of the journal were set.
    Retention(Retention),
    /// The journal was truncated up to an entry.
    Truncation {
        /// Log index of the last truncated entry.
        last: u64,
    },
    /// An account got a new credit limit.
    CreditLimit(CreditLimitRecord),
    /// The authors of the earlier records. It is the last record of its entry.
    Authors(AuthorsRecord<'a>),
    /// The same as [`Record::Authors`], as a part of the books.
    LedgerAuthors(AuthorsRecord<'a>),
    /// The same as [`Record::Row`], as a part of the books.
    LedgerRow(&'a [u8], Option<&'a [u8]>),
}

const PUT: u8 = 1;
const DELETED: u8 = 2;
const LEDGER: u8 = 3;
const ACCOUNT: u8 = 4;
const TRANSFER: u8 = 5;
const STORED_REPLY: u8 = 6;
const FORGOTTEN: u8 = 7;
const STEP: u8 = 8;
const ENDED: u8 = 9;
const CHANGED: u8 = 10;
const STOOD_STILL: u8 = 11;
const REVISED_PUT: u8 = 12;
const REVISED_DELETED: u8 = 13;
const WAS: u8 = 14;
const ROW_SET: u8 = 15;
const ROW_REMOVED: u8 = 16;
const RETENTION: u8 = 18;
const TRUNCATION: u8 = 19;
const CREDIT_LIMIT: u8 = 20;
const AUTHORS: u8 = 21;
const LEDGER_AUTHORS: u8 = 22;
const LEDGER_ROW_SET: u8 = 23;
const LEDGER_ROW_REMOVED: u8 = 24;

impl<'a> Record<'a> {
    /// Appends the encoded record to `out`.
    ///
    /// # Panics
    /// If a text is longer than its limit, or if a transfer has both a number and an id for the same account, or
    /// neither. Such a record could not be decoded.
    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Record::Transfer(transfer) => transfer.encode(push(TRANSFER, out)),
            Record::Key(change) => encode_key(*change, out),
            Record::LedgerAuthors(authors) => {
                push(LEDGER_AUTHORS, out).extend_from_slice(authors.0)
            }
            Record::LedgerRow(key, Some(value)) => {
                encode_row(key, value, push(LEDGER_ROW_SET, out))
            }
            Record::LedgerRow(key, None) => push(LEDGER_ROW_REMOVED, out).extend_from_slice(key),
            Record::Row(key, Some(value)) => encode_row(key, value, push(ROW_SET, out)),
            Record::ErasableRow(key, value) => {
                encode_row(key, &erasable_hash(value), push(ROW_SET, out))
            }
            Record::Row(key, None) => push(ROW_REMOVED, out).extend_from_slice(key),
            Record::LedgerCreated(ledger) => ledger.encode(push(LEDGER, out)),
            Record::AccountCreated(account) => account.encode(push(ACCOUNT, out)),
            Record::Step(step) => step.encode(push(STEP, out)),
            Record::Ended(ended) => ended.encode(push(ENDED, out)),
            Record::Changed(change) => change.encode(push(CHANGED, out)),
            Record::CreditLimit(limit) => limit.encode(push(CREDIT_LIMIT, out)),
            Record::Authors(authors) => push(AUTHORS, out).extend_from_slice(authors.0),
            Record::ReplyStored(stored) => stored.encode(push(STORED_REPLY, out)),
            Record::ReplyForgotten(stored) => stored.encode(push(FORGOTTEN, out)),
            Record::StoodStill { total_ns } => {
                push(STOOD_STILL, out).extend_from_slice(&total_ns.to_le_bytes());
            }
            Record::Retention(retention) => retention.encode(push(RETENTION, out)),
            Record::Truncation { last } => {
                push(TRUNCATION, out).extend_from_slice(&last.to_le_bytes())
            }
        }
    }

    /// Returns the record if it is about a key.
    #[inline]
    pub fn of_key(&self) -> Option<KeyRecord<'a>> {
        if let Record::Key(change) = self {
            return Some(*change);
        }
        None
    }

    /// Returns the transfer in the record of a transfer or a step.
    #[inline]
    pub fn transfer(&self) -> Option<&TransferRecord<'a>> {
        if let Record::Transfer(transfer) | Record::Step(StepRecord { transfer, .. }) = self {
            return Some(transfer);
        }
        None
    }

    /// Returns true if the record belongs to the books. Such a record moves to a period file when
    /// the journal is truncated.
    #[inline]
    pub fn is_of_ledger(&self) -> bool {
        matches!(
            self,
            Record::LedgerCreated(_)
                | Record::AccountCreated(_)
                | Record::Transfer(_)
                | Record::Step(_)
                | Record::Ended(_)
                | Record::Changed(_)
                | Record::CreditLimit(_)
                | Record::LedgerAuthors(_)
                | Record::LedgerRow(..)
        )
    }

    /// Returns the effects of the record on the balances of two accounts: see [`sides`].
    #[inline]
    pub fn sides(&self) -> Option<[Side; 2]> {
        if let Record::Step(step) = self {
            return step.sides();
        }
        sides(self.transfer()?)
    }

    /// Returns the auxiliary rows that the record sets or removes. They follow from the record and
    /// its position `at` alone, so deriving them again after a restart changes nothing.
    #[inline]
    pub fn rows(&self, at: Position) -> Vec<RowChange> {
        let writes = self.row_writes(at).into_iter();
        writes
            .map(|write| (write.key.to_vec(), write.value.map(|value| value.to_vec())))
            .collect()
    }

    /// Returns the same changes as [`Record::rows`], each with the earlier state of its row.
    pub fn row_writes(&self, at: Position) -> Vec<RowWrite> {
        let of_hold = self.hold_change(at).map(|change| change.row_writes());
        let mut writes = of_hold.unwrap_or_default();
        writes.extend(self.other_row_writes(at));
        writes
    }

    /// Returns the effect of the record at `at` on a hold, if it has one.
    #[inline]
    pub fn hold_change(&self, at: Position) -> Option<HoldChange> {
        if let Record::Step(step) = self {
            return HoldChange::of_step(step, at);
        }
        if let Record::Ended(ended) = self {
            return Some(HoldChange::of_expiry(ended, at));
        }
        None
    }

    /// Returns the part of [`Record::row_writes`] that does not follow from [`Record::hold_change`].
    pub fn other_row_writes(&self, at: Position) -> Vec<RowWrite> {
        let copied = |changes: &[RowChange]| {
            changes
                .iter()
                .map(|(key, value)| RowWrite::copied(key, value.as_deref()))
                .collect()
        };
        match self {
            Record::Transfer(_)
            | Record::Key(_)
            | Record::LedgerCreated(_)
            | Record::AccountCreated(_)
            | Record::Ended(_)
            | Record::Authors(_)
            | Record::LedgerAuthors(_)
            | Record::ReplyStored(_)
            | Record::ReplyForgotten(_) => Vec::new(),
            Record::Row(key, value) => vec![RowWrite::copied(key, *value)],
            Record::ErasableRow(key, value) => vec![RowWrite::copied(key, Some(value))],
            Record::LedgerRow(key, value) => vec![RowWrite {
                before: notes::row_before(key, at),
                ..RowWrite::copied(key, *value)
            }],
            Record::Step(step) => step.other_rows(at),
            Record::Changed(change) => copied(&change.rows()),
            Record::CreditLimit(limit) => copied(&limit.rows()),
            Record::StoodStill { total_ns } => copied(&[standstill_row(*total_ns)]),
            Record::Retention(retention) => copied(&[retention.row()]),
            Record::Truncation { last } => copied(&[(truncation_key(*last), Some(Vec::new()))]),
        }
    }

    /// Decodes a record that [`Record::encode`] has encoded. `bytes` must contain the record and nothing else. An `Err`
    /// describes the problem.
    pub fn decode(bytes: &'a [u8]) -> Result<Record<'a>, String> {
        let mut reader = Reader::new(bytes);
        Ok(match reader.u8("record kind")? {
            TRANSFER => Record::Transfer(TransferRecord::decode(bytes)?),
            STEP => Record::Step(StepRecord::decode(bytes)?),
            ENDED => Record::Ended(EndedRecord::decode(&mut reader)?),
            CHANGED => Record::Changed(ChangeRecord::decode(&mut reader)?),
            CREDIT_LIMIT => Record::CreditLimit(CreditLimitRecord::decode(&mut reader)?),
            AUTHORS => Record::Authors(AuthorsRecord::decode(reader.remainder())?),
            PUT => Record::Key(KeyRecord::Put(KvPutRecord::decode(&mut reader)?)),
            DELETED => Record::Key(KeyRecord::Deleted {
                key: reader.remainder(),
                revision: 0,
                was: ModIndex::default(),
            }),
            REVISED_PUT => {
                let put = KvPutRecord::decode_revised(&mut reader)?;
                check_revision(put.meta.revisions.modified)?;
                Record::Key(KeyRecord::Put(put))
            }
            REVISED_DELETED => Record::Key(KeyRecord::Deleted {
                revision: check_revision(reader.u64("revision")?)?,
                was: ModIndex::decode(&mut reader)?,
                key: reader.remainder(),
            }),
            WAS => Record::Key(KeyRecord::Was(KvPutRecord::decode_revised(&mut reader)?)),
            ROW_SET => {
                let len = reader.u16("key length")?;
                Record::Row(reader.take(len.into(), "key")?, Some(reader.remainder()))
            }
            LEDGER_ROW_SET => {
                let len = reader.u16("key length")?;
                Record::LedgerRow(reader.take(len.into(), "key")?, Some(reader.remainder()))
            }
            LEDGER_ROW_REMOVED => Record::LedgerRow(reader.remainder(), None),
            LEDGER_AUTHORS => Record::LedgerAuthors(AuthorsRecord::decode(reader.remainder())?),
            ROW_REMOVED => Record::Row(reader.remainder(), None),
            LEDGER => Record::LedgerCreated(LedgerRecord::decode(&mut reader)?),
            ACCOUNT => Record::AccountCreated(AccountRecord::decode(&mut reader)?),
            STORED_REPLY => Record::ReplyStored(ReplyRecord::decode(&mut reader)?),
            FORGOTTEN => Record::ReplyForgotten(ForgottenRecord::decode(&mut reader)?),
            STOOD_STILL => {
                let total_ns = reader.u64("total time")?;
                reader.end("the record")?;
                Record::StoodStill { total_ns }
            }
            RETENTION => Record::Retention(Retention::decode(&mut reader)?),
            TRUNCATION => {
                let last = reader.u64("last closed index")?;
                reader.end("the record")?;
                Record::Truncation { last }
            }
            kind => return Err(format!("unknown record kind {kind}")),
        })
    }
}

#[inline]
fn encode_key(record: KeyRecord<'_>, out: &mut Vec<u8>) {
    match record {
        KeyRecord::Put(put) if put.meta.revisions.modified > 1 => {
            put.encode_revised(push(REVISED_PUT, out));
        }
        KeyRecord::Put(put) => put.encode(push(PUT, out)),
        KeyRecord::Deleted {
            key, revision: 0, ..
        } => push(DELETED, out).extend_from_slice(key),
        KeyRecord::Deleted { key, revision, was } => {
            push(REVISED_DELETED, out).extend_from_slice(&revision.to_le_bytes());
            was.encode(out);
            out.extend_from_slice(key);
        }
        KeyRecord::Was(old) => old.encode_revised(push(WAS, out)),
    }
}

/// Returns what the journal has instead of the `value` of an erasable row. The value has a salt, so the hash confirms no guess.
pub fn erasable_hash(value: &[u8]) -> [u8; 32] {
    blake3::hash(value).into()
}

fn encode_row(key: &[u8], value: &[u8], out: &mut Vec<u8>) {
    let len = u16::try_from(key.len()).expect("the key of an auxiliary row is short");
    out.extend_from_slice(&len.to_le_bytes());
    out.extend_from_slice(key);
    out.extend_from_slice(value);
}

fn check_revision(revision: u64) -> Result<u64, DecodeError> {
    match revision {
        0 | 1 => Err(DecodeError::new(format!(
            "no change has revision {revision}"
        ))),
        _ => Ok(revision),
    }
}
