//! Reads the journal from its floor to its last entry. The rows come from the database of a stopped node, or from a running node.

use std::path::Path;

use bytes::Bytes;
use quorate_machine::{Fault, Record, text};
use serde::{Deserialize, Serialize};

use crate::state::archive::rows::{StubRows, after};
use crate::state::db::journal::{Chunk, Trail};
use crate::state::db::layout::{
    AccountFixed, FIRST, LedgerFixed, as_index, journal_key, parse_journal_key,
};
use crate::state::db::meta::{Floor, RepliesRow};
use crate::state::db::{Db, Range, Table, meta};
use crate::state::handle::State;
use crate::state::load::Stamps;
use crate::{Applied, OpenError};

/// The journal records of one log entry.
#[derive(Clone, Debug, Default)]
pub struct Journaled {
    /// Log index of the entry.
    pub index: u64,
    /// Log time of the entry, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Digest of the state after the entry, computed from the journal.
    pub digest: [u8; 32],
    rows: Vec<Vec<u8>>,
}

impl Journaled {
    /// Decodes the records of the entry, in order. The error describes the damage.
    pub fn records(&self) -> Result<Vec<Record<'_>>, String> {
        self.rows.iter().map(|row| Record::decode(row)).collect()
    }
}

/// Reader that combines the rows of a journal into entries, and computes the digest of the state after each entry.
#[derive(Clone, Debug)]
pub struct JournalReader {
    trail: Trail,
    entry: Journaled,
}

impl JournalReader {
    /// Creates a reader for the rows after an entry with this log time and digest.
    pub fn after(time_ns: u64, digest: [u8; 32]) -> JournalReader {
        JournalReader {
            trail: Trail::after(time_ns, digest),
            entry: Journaled::default(),
        }
    }

    /// Processes the next row. If the row completes an entry, calls `each` with that entry. The error describes the damage, or
    /// comes from `each`.
    pub fn row(
        &mut self,
        key: &[u8],
        value: &[u8],
        each: &mut impl FnMut(&Journaled) -> Result<(), String>,
    ) -> Result<(), String> {
        let chunk = Chunk::parse(key, value)?;
        self.trail.follow(&chunk)?;
        let entry = &mut self.entry;
        let records = chunk.records().map(|(_, bytes)| bytes.to_vec());
        entry.rows.extend(records);
        if chunk.last {
            (entry.index, entry.time_ns) = (chunk.index, chunk.time_ns);
            entry.digest = self.trail.digest;
            each(entry)?;
            entry.rows.clear();
        }
        Ok(())
    }

    /// Checks that the last entry is complete. Also checks that the digest and the log time after this entry equal `digest` and
    /// `time_ns`, the values that the node has stored.
    pub fn check(&self, digest: &[u8; 32], time_ns: u64) -> Result<(), String> {
        self.trail.end()?;
        if (&self.trail.digest, self.trail.time_ns) == (digest, time_ns) {
            return Ok(());
        }
        Err(format!(
            "the journal gives digest {} and log time {}, but the state has {} and {time_ns}",
            blake3::Hash::from_bytes(self.trail.digest),
            self.trail.time_ns,
            blake3::Hash::from_bytes(*digest),
        ))
    }
}

/// A row of the journal: its key and its value.
pub type JournalRow = (Bytes, Bytes);

/// The journal of a state that no process has open.
pub struct Journal {
    db: Db,
    applied: Applied,
    floor: Floor,
}

impl Journal {
    /// Opens the journal of the state in `dir`. This call blocks the thread.
    ///
    /// # Errors
    /// If there is no state or it cannot be read.
    pub fn open(dir: &Path) -> Result<Journal, OpenError> {
        Ok(Journal::of(Db::of_stopped(dir)?)?)
    }

    fn of(db: Db) -> Result<Journal, Fault> {
        let stamps = Stamps::read(&db)?;
        let (applied, floor) = (stamps.applied(), stamps.floor);
        Ok(Journal { db, applied, floor })
    }

    /// Returns the end of the archived part.
    pub fn floor(&self) -> Floor {
        self.floor
    }

    /// Returns the immutable fields of an account.
    pub fn account(&self, number: u64) -> Result<AccountFixed, Fault> {
        AccountFixed::read(&self.db, number)
    }

    /// Returns the last entry that the state includes, with the membership, log time and digest as of that entry.
    pub fn applied(&self) -> &Applied {
        &self.applied
    }

    /// Calls `each` with every entry after the floor, in order. This call blocks the thread.
    ///
    /// # Errors
    /// If the journal cannot be read, if its digest differs from the one that the node stored, or if `each` fails.
    pub fn follow(
        &self,
        mut each: impl FnMut(&Journaled) -> Result<(), String>,
    ) -> Result<(), OpenError> {
        let Floor {
            index, progress, ..
        } = self.floor;
        let mut follower = JournalReader::after(progress.time_ns, progress.digest);
        let from = journal_key(index + 1, 0);
        let mut rows = self.db.rows(Table::Journal, Range::whole(&from), None);
        let damaged = |what: String| OpenError(format!("the journal: {what}"));
        while let Some((key, value)) = rows.next()? {
            follower.row(key, value, &mut each).map_err(damaged)?;
        }
        let check = follower.check(&self.applied.digest, self.applied.time_ns);
        check.map_err(OpenError)
    }
}

impl State {
    /// Returns the journal rows of the log entries from `from` to `to` (inclusive), the log index
    /// of the last entry that the result covers, and the floor. Leaves out entries that are
    /// archived or not applied yet. Once the rows have reached `bytes_max` bytes, the result ends
    /// with the current entry, so the rows of an entry are never split. This call blocks the
    /// thread.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub(crate) fn journal(
        &self,
        from: u64,
        to: u64,
        bytes_max: usize,
    ) -> Result<(Vec<JournalRow>, u64, Floor), Fault> {
        let core = self.core();
        let floor = core.catalog.floor();
        let from = from.max(floor.index + 1);
        let applied = core.applied.lock().log_id.map_or(0, |id| id.index);
        let to = to.min(applied);
        if from > to {
            return Ok((Vec::new(), to, floor));
        }
        core.wait_written(to)?;
        let (begin, end) = (journal_key(from, 0), journal_key(to + 1, 0));
        let mut found = core
            .db
            .rows(Table::Journal, Range::whole(&begin).to(&end), None);
        // A cursor keeps the rows that existed when it was created.
        if core.floor() != floor.index {
            return self.journal(from, to, bytes_max);
        }
        let (mut rows, mut bytes, mut last) = (Vec::new(), 0, None);
        while let Some((key, value)) = found.next()? {
            let index = journal_index(key);
            if last.is_some_and(|last| last < index) && bytes >= bytes_max {
                return Ok((rows, index - 1, floor));
            }
            last = Some(index);
            bytes += key.len() + value.len();
            rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
        }
        Ok((rows, to, floor))
    }

    /// Returns the id of an account.
    pub(crate) fn account_id(&self, number: u64) -> Result<String, Fault> {
        Ok(self.core().fixed(number)?.id.clone())
    }
}

/// Returns the log index of the entry that a journal row belongs to, or 0 for an invalid key. [`JournalReader::row`] refuses such
/// a key.
pub fn journal_index(key: &[u8]) -> u64 {
    parse_journal_key(key).map_or(0, |(index, _)| index)
}

// Summary of a state: the numbers of accounts, transfers and keys, and the totals of the ledgers. Operators read the summary.
// Checks compare the summary with results that were computed from the same state in another way.
//
// Transfers are counted and added up one by one, without using balances. The totals therefore equal the sums over the balances
// of all accounts only if every transfer was posted exactly once to both of its accounts.

/// Numbers of objects in a state, and the totals of its ledgers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    /// Number of accounts.
    #[serde(with = "text")]
    pub accounts: u64,
    /// Number of posted transfers.
    #[serde(with = "text")]
    pub transfers: u64,
    /// Number of permanently refused transfers.
    #[serde(with = "text")]
    pub refused: u64,
    /// Number of keys in the key-value store.
    #[serde(with = "text")]
    pub keys: u64,
    /// Number of idempotency keys with a stored reply.
    #[serde(with = "text")]
    pub idempotency_keys: u64,
    /// All ledgers, in the order of their creation.
    pub ledgers: Vec<LedgerSummary>,
}

/// The trial balance of a ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LedgerSummary {
    /// Id of the ledger.
    pub id: String,
    /// Asset code of the ledger.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
    /// Number of accounts in the ledger.
    #[serde(with = "text")]
    pub accounts: u64,
    /// Sum of all debits, in minor units.
    #[serde(with = "text")]
    pub debits_posted: u128,
    /// Sum of all credits, in minor units.
    #[serde(with = "text")]
    pub credits_posted: u128,
}

impl LedgerSummary {
    /// Creates the trial balance of a ledger without accounts.
    pub(crate) fn new(id: &str, asset: &str, scale: u8) -> LedgerSummary {
        LedgerSummary {
            id: id.to_owned(),
            asset: asset.to_owned(),
            scale,
            accounts: 0,
            debits_posted: 0,
            credits_posted: 0,
        }
    }
}

impl Summary {
    /// Encodes the summary as JSON. The text has no indentation, which saves space if there are millions of ledgers.
    pub fn encode(&self) -> Vec<u8> {
        let mut text = serde_json::to_vec(self).expect("our own types are JSON");
        text.push(b'\n');
        text
    }

    /// Decodes the result of [`Summary::encode`].
    ///
    /// # Errors
    /// If `bytes` is not a summary. The returned text describes the error.
    pub fn decode(bytes: &[u8]) -> Result<Summary, String> {
        serde_json::from_slice(bytes).map_err(|error| error.to_string())
    }
}

impl State {
    /// Computes the summary of the checkpoint in `dir` by reading its stub rows and its journal
    /// from beginning to end. This function needs little memory: mainly four bytes for each
    /// account. This call blocks the thread.
    ///
    /// # Errors
    /// If the checkpoint cannot be read, or if the digest of its journal differs from the stored one.
    pub fn summarize(dir: &Path) -> Result<Summary, Fault> {
        let journal = Journal::of(Db::read_only(dir)?)?;
        let mut counting = Counting::default();
        counting.archived(&journal)?;
        let counted = journal.follow(|entry| counting.entry(entry));
        counted.map_err(|error| Fault::damage(error.0))?;
        let mut summary = counting.summary;
        let replies: RepliesRow = meta::get(&journal.db)?.unwrap_or_default();
        summary.idempotency_keys = replies.count;
        let mut rows = journal.db.all(Table::Kv);
        while rows.next()?.is_some() {
            summary.keys += 1;
        }
        Ok(summary)
    }
}

/// Counters that are updated with each record of the journal.
#[derive(Default)]
struct Counting {
    summary: Summary,
    /// Ledger number of each account. The account with number `n` is at index `n - 1`.
    ledger_of: Vec<u32>,
}

impl Counting {
    /// Counts the archived part of the journal, without reading a period file.
    fn archived(&mut self, journal: &Journal) -> Result<(), Fault> {
        let (
            db,
            Floor {
                index, progress, ..
            },
        ) = (&journal.db, journal.floor);
        let mut rows = db.all(Table::Ledgers);
        for number in 1..=progress.ledgers {
            let fixed = rows.next()?.and_then(|(_, row)| LedgerFixed::decode(row));
            let fixed = db.intact(Table::Ledgers, number, fixed)?;
            let ledger = LedgerSummary::new(&fixed.id, &fixed.asset, fixed.scale);
            self.summary.ledgers.push(ledger);
        }
        let mut rows = db.all(Table::Accounts);
        for number in 1..=progress.accounts {
            let fixed = rows.next()?.and_then(|(_, row)| AccountFixed::decode(row));
            db.intact(
                Table::Accounts,
                number,
                fixed.and_then(|fixed| self.account(fixed.ledger)),
            )?;
        }
        let mut rows = StubRows::new(db, [FIRST, after(index)], |from| Range::whole(from));
        while let Some(row) = rows.next()? {
            for (at, _, stub) in row.items {
                let counted = stub
                    .unpack()
                    .map_or(Some(()), |unpacked| self.record(&unpacked.as_record()));
                db.intact(Table::History, at, counted)?;
            }
        }
        Ok(())
    }

    fn account(&mut self, ledger: u32) -> Option<()> {
        self.ledger(ledger)?.accounts += 1;
        self.ledger_of.push(ledger);
        self.summary.accounts += 1;
        Some(())
    }

    fn entry(&mut self, entry: &Journaled) -> Result<(), String> {
        for record in entry.records()? {
            self.record(&record).ok_or_else(|| {
                format!("entry {} contradicts the entries before it", entry.index)
            })?;
        }
        Ok(())
    }

    fn record(&mut self, record: &Record<'_>) -> Option<()> {
        match record {
            Record::LedgerCreated(new) => {
                let ledger = LedgerSummary::new(new.id, new.asset, new.scale);
                self.summary.ledgers.push(ledger);
            }
            Record::AccountCreated(new) => self.account(new.ledger)?,
            _ => {
                let Some(transfer) = record.transfer() else {
                    return Some(());
                };
                if transfer.refusal != 0 {
                    self.summary.refused += 1;
                    return Some(());
                }
                let amount = match record {
                    Record::Step(step) if !step.step.moves() => 0,
                    _ => transfer.amount,
                };
                let debited = self.ledger_of(transfer.debit)?;
                debited.debits_posted = debited.debits_posted.checked_add(amount)?;
                let credited = self.ledger_of(transfer.credit)?;
                credited.credits_posted = credited.credits_posted.checked_add(amount)?;
                self.summary.transfers += 1;
            }
        }
        Some(())
    }

    fn ledger(&mut self, number: u32) -> Option<&mut LedgerSummary> {
        let at = as_index(number).checked_sub(1)?;
        self.summary.ledgers.get_mut(at)
    }

    fn ledger_of(&mut self, account: u64) -> Option<&mut LedgerSummary> {
        let at = as_index(account).checked_sub(1)?;
        let ledger = *self.ledger_of.get(at)?;
        self.ledger(ledger)
    }
}
