//! Reads of the state. Each call of a [`View`] shows one state, but the next call can show a later one. A read of the
//! ledger in several steps therefore uses a [`Reading`], whose log index is fixed.
//!
//! Data that can change is read while the state in memory is locked. All other data is read from the tables after the
//! lock is released. Readers therefore make `apply` wait for the disk only for auxiliary rows, holds, and accounts that are not
//! in the cache.
//!
//! Readers must search the overlay before the tables. The overlay contains results that are not in the tables yet. The overlay is
//! emptied only after its results are written to the tables. A row that is in neither place therefore does not exist.
//!
//! | file | content |
//! |---|---|
//! | `mod.rs` | ledgers, ids of accounts, stored replies, and the types of the results |
//! | `reading.rs` | the ledger at one log index |
//! | `released.rs` | the released reads of the ledger |
//! | `times.rs` | the entries at a log time |
//! | `balances.rs` | the balances of many accounts at one log index |
//! | `selection.rs`, `movements.rs` | sums over a period, and the debits and credits for them |
//! | `closes.rs` | the closes of a ledger |
//! | `accounts.rs` | single accounts, and their lists |
//! | `transfers.rs` | single transfers, and the transfer lists of accounts |
//! | `holds.rs` | the holds that steps name, and the open holds of an account |
//! | `query.rs`, `plan.rs`, `scan.rs` | a list of transfers: its conditions, its indexes, and its parts |
//! | `sources.rs`, `search.rs` | its candidates from an index, and from the journal |
//! | `inheritance.rs`, `calendars.rs` | inherited metadata, and the dates of transfers |
//! | `provenance.rs` | the authors of records |
//! | `facts.rs`, `history.rs` | what a record has set, and the records of one account or payment |
//! | `steps.rs` | the steps of payments, and refunded amounts |
//! | `keys.rs` | single keys and leases |
//! | `key_ranges.rs` | scans and counts of keys, now and in the past |
//! | `key_history.rs` | the changes of a key or a range |
//! | `key_snapshot.rs`, `links.rs` | the sources of these two: rows with anchors, and linked changes |
//! | `text_keys.rs` | the released reads of keys, which know only text |
//! | `changes.rs` | changes in the order of the log, for watches and the feed |
//! | `first_changes.rs` | the first change of each key after a past state |
//! | `retention.rs` | retention limits, periods, and the next truncation |

pub mod accounts;
pub mod balances;
pub mod by_date;
mod calendars;
pub mod changes;
pub mod closes;
mod disputes;
pub mod facts;
mod first_changes;
pub mod history;
pub mod holds;
pub mod inheritance;
pub mod key_history;
pub mod key_ranges;
mod key_snapshot;
pub mod keys;
pub mod links;
mod movements;
mod past_metadata;
mod plan;
pub mod provenance;
pub mod query;
pub mod reading;
pub mod released;
pub mod retention;
pub mod scan;
pub mod search;
pub mod selection;
pub mod sources;
pub mod steps;
pub mod text_keys;
mod times;
pub mod transfers;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_machine::id::FINGERPRINT_LEN;
use quorate_machine::rows::{LedgerRow, TrialBalance};
use quorate_machine::{
    Account, Archived, Balance, Fault, Freeze, Left, Limits, Position, Record, Reply, ReplyRecord,
    Step,
};

use self::reading::Reading;
use super::archive::rows::{EachRecord, Found};
use super::core::Core;
use super::db::journal::chunk_of;
use super::db::layout::{
    AccountFixed, PAGE_ACCOUNTS, account_id_key, after_prefix, as_index, ledger_account_key,
    page_key, parse_page, reply_key,
};
use super::db::{Range, Table, wait_for_disk};
use super::handle::State;
use super::memory::accounts::slot;
use super::memory::live::{LedgerState, Live};

impl View {
    /// Returns the log index of the last applied entry.
    #[inline]
    pub fn index(&self) -> u64 {
        self.core.index.load(Ordering::Acquire)
    }

    /// Returns a ledger by id.
    pub fn ledger(&self, id: &str) -> Result<At<Option<LedgerRow>>, Fault> {
        let live = self.core.read()?;
        let value = live
            .ledger_numbers
            .get(id)
            .and_then(|&number| live.ledger(number))
            .map(ledger_row);
        Ok(live.at(value))
    }

    /// Returns up to `limit` ledgers in the order of their ids, beginning after the id `after`.
    pub fn ledgers(&self, after: Option<&str>, limit: usize) -> Result<At<Vec<LedgerRow>>, Fault> {
        let live = self.core.read()?;
        let ids = live
            .ledger_numbers
            .iter()
            .skip_while(|(id, _)| after.is_some_and(|after| id.as_str() <= after));
        let value = ids
            .take(limit)
            .filter_map(|(_, &number)| live.ledger(number))
            .map(ledger_row)
            .collect();
        Ok(live.at(value))
    }
}

impl Reading<'_> {
    /// Returns the asset and the scale of the ledger `id`, if it exists.
    pub fn unit(&self, id: &str) -> Result<Option<(String, u8)>, Fault> {
        let ledger = self.view.ledger(id)?.value;
        Ok(ledger
            .filter(|row| row.created.index <= self.index)
            .map(|row| (row.asset, row.scale)))
    }
}

fn ledger_row(ledger: &LedgerState) -> LedgerRow {
    LedgerRow {
        id: ledger.fixed.id.clone(),
        asset: ledger.fixed.asset.clone(),
        scale: ledger.fixed.scale,
        created: ledger.fixed.created,
        created_ns: ledger.fixed.created_ns,
        totals: Balance {
            debits: ledger.ledger.debits,
            credits: ledger.ledger.credits,
        },
    }
}

/// Returns the ledger of an account, which must exist.
pub fn ledger_of(core: &Core, live: &Live, account: &AccountFixed) -> Result<LedgerState, Fault> {
    let row = format_args!("of account {:?} names no ledger", account.id);
    core.db
        .intact(Table::Accounts, row, live.ledger(account.ledger).cloned())
}

impl Live {
    /// Returns `value` as of the last applied entry.
    pub fn at<T>(&self, value: T) -> At<T> {
        At {
            index: self.index,
            value,
        }
    }
}

impl State {
    /// Returns a view for reading the applied state. Installing a snapshot replaces the database, but an existing view continues
    /// to read the old one. Callers must therefore take a new view for each request.
    #[inline]
    pub fn view(&self) -> View {
        View { core: self.core() }
    }

    /// Returns the number of each account in `ids`, or `None` for an unknown id. The leader looks the numbers up before it
    /// proposes an entry.
    pub fn resolve<'a>(
        &self,
        ids: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<Option<u64>>, Fault> {
        let core = self.core();
        let mut missing = Vec::new();
        let mut numbers: Vec<Option<u64>> = {
            let mut names = core.names.lock();
            let look = |(place, id)| {
                names
                    .get(id)
                    .or_else(|| (missing.push((id, place)), None).1)
            };
            ids.enumerate().map(look).collect()
        };
        if missing.is_empty() {
            return Ok(numbers);
        }
        {
            let live = core.read()?;
            if !live.overlay.accounts.is_empty() {
                for (id, place) in &missing {
                    numbers[*place] = live.overlay.accounts.get(*id).copied();
                }
                missing.retain(|(_, place)| numbers[*place].is_none());
            }
        }
        missing.sort_unstable();
        let keys: Vec<Vec<u8>> = missing.iter().map(|(id, _)| account_id_key(id)).collect();
        let found = core
            .db
            .get_sorted(Table::AccountIds, keys.iter().map(Vec::as_slice))?;
        let mut names = core.names.lock();
        for ((id, place), value) in missing.into_iter().zip(found) {
            if let Some(value) = value {
                let number = core.parse_number(&value)?;
                names.set(id, number);
                numbers[place] = Some(number);
            }
        }
        Ok(numbers)
    }
}

impl Core {
    /// Returns the number of the account with this id, from memory or the tables.
    pub fn account_number(&self, id: &str) -> Result<Option<u64>, Fault> {
        let recent = self.read()?.overlay.accounts.get(id).copied();
        recent.map_or_else(|| self.find_account(id), |number| Ok(Some(number)))
    }

    /// Returns the immutable fields of account `number`, from memory or the tables.
    pub fn fixed(&self, number: u64) -> Result<AccountFixed, Fault> {
        /// The cache of these fields has one account for this many in the cache of ids.
        const SHARE: usize = 32;
        // The response to each single transfer needs both of its accounts.
        if let Some(fixed) = self.shown.lock().get(&number) {
            return Ok(fixed.clone());
        }
        let overlaid = self.read()?.overlay.account_rows.get(&number).cloned();
        let fixed = overlaid.map_or_else(|| self.account_fixed(number), Ok)?;
        let mut shown = self.shown.lock();
        if shown.len() > self.tuning.names_max / SHARE {
            shown.clear();
        }
        shown.insert(number, fixed.clone());
        Ok(fixed)
    }

    /// Reads the ledger records at `positions`, from memory, the journal or period files, and calls `each` for every record.
    /// Neighbours in `positions` are often in the same chunk. The chunk is then read and checked only once.
    pub fn records(
        &self,
        mut positions: &[Position],
        each: &mut EachRecord<'_>,
    ) -> Result<(), Fault> {
        let chunk = |at: &Position| (at.index, chunk_of(at.record));
        while let Some(some) = positions.chunk_by(|a, b| chunk(a) == chunk(b)).next() {
            let mut whole = |at: Position, time_ns, bytes: &[u8]| {
                let wrong = |what| {
                    self.db
                        .damaged(Table::Journal, format_args!("record {at}: {what}"))
                };
                each(
                    at,
                    time_ns,
                    Found::Whole(Record::decode(bytes).map_err(wrong)?),
                )
            };
            let mut done = some.len();
            let recent = self
                .read()?
                .overlay
                .entries
                .get(&some[0].index)
                .map(Arc::clone);
            if let Some(rows) = recent {
                for at in some {
                    let missing = || Fault::new(format!("record {at} does not exist"));
                    whole(
                        *at,
                        rows.time_ns,
                        rows.record(at.record).ok_or_else(missing)?,
                    )?;
                }
            } else if some[0].index <= self.floor() || !self.journal_records(some, &mut whole)? {
                done = wait_for_disk(|| self.archived_records(positions, each))?;
            }
            positions = &positions[done..];
        }
        Ok(())
    }
}

// Results of reads from the applied state. Every result contains the log index of the last entry that was applied when the
// result was read.
//
// Reads may wait for the disk if a row is not in memory. Async code must therefore read lists and old transfers on a thread that
// may block.

/// A value, and the log index of the state when the value was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At<T> {
    /// Log index of the last entry that was applied when the value was read, or 0 if there was none.
    pub index: u64,
    /// The value as of `index`.
    pub value: T,
}

impl<T> At<T> {
    /// Converts the value, which keeps its log index.
    #[doc(hidden)]
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> At<U> {
        At {
            index: self.index,
            value: convert(self.value),
        }
    }
}

/// An account with its current balance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountRow {
    /// Id, chosen by the client.
    pub id: String,
    /// Id of the account's ledger.
    pub ledger: String,
    /// Asset code of the account's ledger.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
    /// Code for the kind of account, chosen by the client.
    pub code: u32,
    /// Limits that the balance of the account must respect.
    pub limits: Limits,
    /// Total debits and total credits of the account.
    pub balance: Balance,
    /// Debits and credits of the account that open holds reserve.
    pub pending: Balance,
    /// Metadata as a canonical JSON object. Empty if there is none.
    pub metadata: String,
    /// Set if the account is closed.
    pub is_closed: bool,
    /// Journal position of the record that created the account.
    pub created: Position,
    /// Log time when the account was created, in nanoseconds since 1970.
    pub created_ns: u64,
}

/// An account with its credit limit and its freeze, as of the same log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountWithCredit {
    /// The account.
    pub row: AccountRow,
    /// How far the balance may go below zero, in minor units. `None` if it was never set.
    pub credit_limit: Option<u128>,
    /// The frozen sides.
    pub freeze: Option<Freeze>,
}

impl From<AccountRow> for AccountWithCredit {
    fn from(row: AccountRow) -> AccountWithCredit {
        AccountWithCredit {
            row,
            credit_limit: None,
            freeze: None,
        }
    }
}

/// A transfer that was posted or permanently refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferRow {
    /// Id, chosen by the client.
    pub id: String,
    /// Id of the debit account.
    pub debit_account: String,
    /// Id of the credit account.
    pub credit_account: String,
    /// Id of the ledger of the debit account. `None` if the transfer was refused because one of its accounts did not exist.
    pub ledger: Option<String>,
    /// Amount in minor units.
    pub amount: u128,
    /// Code for the kind of transfer, chosen by the client.
    pub code: u32,
    /// Set if the transfer is linked to the next transfer of its batch. Either all linked transfers are posted, or none.
    pub linked: bool,
    /// Present metadata as a canonical JSON object. Empty if there is none.
    pub metadata: String,
    /// Set if the metadata was changed after the transfer was posted.
    pub is_changed: bool,
    /// Log index of the state in which the fields that can change were read. It is 0 if the transfer has only its first values.
    pub index: u64,
    /// 0 if the transfer was posted. Otherwise, the reason for the refusal, as a number from `quorate_machine::refusal`.
    pub refusal: u16,
    /// Balance of the debit account right after the transfer.
    pub debit_after: Balance,
    /// Balance of the credit account right after the transfer.
    pub credit_after: Balance,
    /// Position of the transfer's record in the journal.
    pub position: Position,
    /// Log time of the transfer, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Effect of the transfer. `None` for an ordinary transfer.
    pub step: Option<StepRow>,
    /// Set if the transfer is in a period file that this node cannot reach. The balances and the original metadata are then unknown.
    /// So is the id, unless the caller has asked for it.
    pub archived: Option<Box<Archived>>,
    /// Set if the transfer has metadata that is not known for this reason.
    pub lacks_metadata: bool,
}

/// A hold, or a step that refers to an earlier transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepRow {
    /// Effect of the transfer.
    pub step: Step,
    /// Id of the earlier transfer. `None` if there is none, or if its period file is missing.
    pub of: Option<String>,
    /// Set if the client left the amount out, which means all that was left.
    pub all: bool,
    /// Log time at which the hold ends by itself, in nanoseconds since 1970, or 0.
    pub ends_ns: u64,
    /// Remainder of a hold. `None` for other steps.
    pub left: Option<Left>,
}

impl TransferRow {
    /// Returns the balance of `account` right after the transfer. `account` must be one of the transfer's two accounts.
    #[inline]
    pub fn balance_of(&self, account: &str) -> &Balance {
        match self.debit_account == account {
            true => &self.debit_after,
            false => &self.credit_after,
        }
    }
}

/// Stored reply to a command with an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplyRow {
    /// Log index of the entry with the command.
    pub index: u64,
    /// Log time of the entry with the command, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Fingerprint of the request.
    pub fingerprint: [u8; FINGERPRINT_LEN],
    /// Reply to the command.
    pub reply: Reply,
}

/// Direction of a list of transfers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Oldest first.
    #[default]
    Ascending,
    /// Newest first.
    Descending,
}

/// View for reading the applied state. Its methods are in the `read` module.
#[derive(Clone, Debug)]
pub struct View {
    pub(crate) core: Arc<Core>,
}

// Reads of accounts.

/// Selects the accounts for a list.
#[derive(Clone, Copy, Debug, Default)]
struct Wanted<'a> {
    ledger: Option<u32>,
    prefix: &'a str,
    ids: Option<&'a BTreeSet<String>>,
    after: Option<&'a str>,
    limit: usize,
}

impl<'a> Wanted<'a> {
    /// Returns the range of ids that begins after `after`, or with the prefix.
    fn range(&self) -> (Bound<&'a str>, Bound<&'a str>) {
        let after = self.after.filter(|after| *after >= self.prefix);
        let from = after.map_or(Bound::Included(self.prefix), Bound::Excluded);
        (from, Bound::Unbounded)
    }

    /// Returns those of `ids` that can be in the list.
    fn named(&self, ids: &'a BTreeSet<String>) -> impl Iterator<Item = &'a String> + use<'a> {
        let prefix = self.prefix;
        let ids = ids.range::<str, _>(self.range());
        ids.take_while(move |id| id.starts_with(prefix))
    }
}

/// The numbers of accounts, by id.
type Listed = BTreeMap<String, u64>;

impl View {
    /// Adds up the balances of all accounts in a ledger. Returns `None` if there is no such ledger. No entry is applied while
    /// the accounts in memory are read, which takes about 10 ms per million, because all balances must be from the same point in the
    /// log. The other accounts are read afterwards, from a snapshot of the tables.
    pub fn trial_balance(&self, ledger: &str) -> Result<At<Option<TrialBalance>>, Fault> {
        let live = self.core.read()?;
        let Some((&number, ledger)) = live
            .ledger_numbers
            .get(ledger)
            .and_then(|number| Some((number, live.ledger(*number)?)))
        else {
            return Ok(live.at(None));
        };
        let mut trial = TrialBalance {
            ledger: ledger_row(ledger),
            summed: Balance::default(),
            accounts: 0,
        };
        let mut add = |account: &Account| {
            if account.ledger == number {
                // The sums cannot overflow, because they are at most the totals of the ledger.
                let (sums, own) = (&mut trial.summed, account.balance);
                sums.debits = sums.debits.saturating_add(own.debits);
                sums.credits = sums.credits.saturating_add(own.credits);
                trial.accounts += 1;
            }
        };
        // For each page, the accounts that are not in memory, as one bit for each account.
        let mut missing = Vec::new();
        if !live.accounts.is_complete() {
            missing = vec![u32::MAX; as_index(live.account_count()).div_ceil(PAGE_ACCOUNTS)];
        }
        for (number, account) in live.accounts.all_cached() {
            add(account);
            if let Some(page) = missing.get_mut(slot(number) / PAGE_ACCOUNTS) {
                *page &= !(1 << (slot(number) % PAGE_ACCOUNTS));
            }
        }
        let db = &self.core.db;
        let (index, snapshot) = (live.index, db.snapshot());
        drop(live);
        let end = page_key(missing.len());
        let mut pages = db.rows(Table::Balances, Range::whole(&[]).to(&end), Some(&snapshot));
        let mut missing = missing.into_iter();
        while let Some(((key, page), bits)) = pages.next()?.zip(missing.next()) {
            let page = db.intact(Table::Balances, key.escape_ascii(), parse_page(page))?;
            let rows = (0..).zip(&page).filter(|(row, _)| bits >> row & 1 == 1);
            rows.for_each(|(_, account)| add(account));
        }
        let value = Some(trial);
        Ok(At { index, value })
    }
}

impl Core {
    /// Returns the numbers of the first accounts that match `wanted`.
    fn account_numbers(&self, wanted: Wanted<'_>) -> Result<Listed, Fault> {
        let mut listed = overlaid(&*self.read()?, wanted);
        listed.append(&mut list_tables(self, wanted)?);
        Ok(listed.into_iter().take(wanted.limit).collect())
    }

    /// Does the same as [`Core::fixed`] for the accounts of a list, which would displace all others from the cache.
    fn fixed_of(&self, numbers: Vec<u64>) -> Result<Vec<(u64, AccountFixed)>, Fault> {
        let live = self.read()?;
        let recent = Vec::from_iter(
            numbers
                .iter()
                .map(|number| live.overlay.account_rows.get(number).cloned()),
        );
        drop(live);
        let complete = |(number, fixed): (u64, Option<_>)| {
            Ok((
                number,
                fixed.map_or_else(|| self.account_fixed(number), Ok)?,
            ))
        };
        numbers.into_iter().zip(recent).map(complete).collect()
    }
}

/// Returns the accounts that match `wanted` and are not in the tables yet.
fn overlaid(live: &Live, wanted: Wanted<'_>) -> Listed {
    let all = &live.overlay.accounts;
    let accounts: Box<dyn Iterator<Item = (&String, &u64)>> = match wanted.ids {
        Some(ids) => Box::new(wanted.named(ids).filter_map(|id| all.get_key_value(id))),
        None => Box::new(all.range::<str, _>(wanted.range())),
    };
    accounts
        .take_while(|(id, _)| id.starts_with(wanted.prefix))
        .filter_map(|(id, number)| Some((id, *number, live.overlay.account_rows.get(number)?)))
        .filter(|(_, _, fixed)| wanted.ledger.is_none_or(|ledger| fixed.ledger == ledger))
        .take(wanted.limit)
        .map(|(id, number, _)| (id.clone(), number))
        .collect()
}

/// Returns the accounts that match `wanted` and are in the tables.
fn list_tables(core: &Core, wanted: Wanted<'_>) -> Result<Listed, Fault> {
    let key = |id: &str| match wanted.ledger {
        Some(ledger) => ledger_account_key(ledger, id),
        None => account_id_key(id),
    };
    if let Some(ids) = wanted.ids {
        let ids: Vec<&String> = wanted.named(ids).collect();
        let keys: Vec<Vec<u8>> = ids.iter().map(|id| key(id)).collect();
        let keys = keys.iter().map(Vec::as_slice);
        let found = core.db.get_sorted(Table::AccountIds, keys)?;
        let found = ids.into_iter().zip(found);
        let numbers = found.filter_map(|(id, value)| Some((id, value?)));
        return numbers
            .map(|(id, value)| Ok((id.clone(), core.parse_number(&value)?)))
            .collect();
    }
    let start = key("").len();
    let from = match wanted.after.filter(|after| *after >= wanted.prefix) {
        // The next possible key after `after` is `after` with a zero byte appended.
        Some(after) => [&key(after)[..], &[0]].concat(),
        None => key(wanted.prefix),
    };
    let to = after_prefix(&key(wanted.prefix)).expect("the key starts with a letter");
    let mut rows = core
        .db
        .rows(Table::AccountIds, Range::from(&from).to(&to), None);
    let mut listed = BTreeMap::new();
    while listed.len() < wanted.limit
        && let Some((key, value)) = rows.next()?
    {
        let id = std::str::from_utf8(&key[start..])
            .map_err(|error| core.db.damaged(Table::AccountIds, error))?;
        listed.insert(id.to_owned(), core.parse_number(value)?);
    }
    Ok(listed)
}

// Reads of stored replies to commands with idempotency keys.

impl View {
    /// Returns the stored reply for an idempotency key.
    pub fn answer(&self, key: &str) -> Result<At<Option<ReplyRow>>, Fault> {
        self.first_answer(&[key])
    }

    /// Returns the stored reply for the first of `keys` that has one. All keys are looked up as of the same log index.
    #[doc(hidden)]
    pub fn first_answer(&self, keys: &[&str]) -> Result<At<Option<ReplyRow>>, Fault> {
        let core = &self.core;
        let (index, in_overlay, snapshot) = {
            let live = core.read()?;
            let replies = &live.overlay.replies.by_key;
            let in_overlay = Vec::from_iter(keys.iter().map(|key| replies.get(*key).copied()));
            // While the lock is held, the tables contain nothing newer than `live.index`.
            (live.index, in_overlay, core.db.snapshot())
        };
        let in_tables = |key: &str| {
            let row = core
                .db
                .get_at(&snapshot, Table::KeyedCommand, &reply_key(key))?;
            row.map(|row| core.parse_reply(key, &row)).transpose()
        };
        let mut found = None;
        for (key, recent) in keys.iter().zip(in_overlay) {
            let stored = match recent {
                Some(stored) => stored,
                None => in_tables(key)?,
            };
            if let Some(stored) = stored {
                found = Some((key, stored));
                break;
            }
        }
        let Some((key, stored)) = found else {
            return Ok(At { index, value: None });
        };
        let (at, damaged) = (stored.at, |what: String| {
            core.db.damaged(Table::Journal, what)
        });
        let recent = core.read()?.overlay.entries.get(&at.index).map(Arc::clone);
        let record = match recent {
            Some(rows) => rows.record(at.record).map(<[u8]>::to_vec),
            None => core.reply_record(at)?,
        };
        // The key may have expired since it was looked up, and its reply may be gone.
        if record.is_none() && core.read()?.replies.row.forgotten >= Some(at) {
            return self.first_answer(keys);
        }
        let record = record.unwrap_or_default();
        let Ok(Record::Answered(ReplyRecord { reply, .. })) = Record::decode(&record) else {
            return Err(damaged(format!("no answer to {key:?} at {at:?}")));
        };
        let value = Some(ReplyRow {
            index: at.index,
            time_ns: stored.time_ns,
            fingerprint: stored.fingerprint,
            reply: Reply::from_bytes(reply).map_err(damaged)?,
        });
        Ok(At { index, value })
    }
}
