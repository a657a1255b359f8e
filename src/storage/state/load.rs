//! Loads the state into memory when a database is opened: reads the stored balances, then replays the later part of
//! the journal.
//!
//! That part was limited by the settings of its writer, which may have had far more memory: the sender of a snapshot, the source
//! of a backup, or this node before a change of its settings. The [`Replay`] therefore pauses for an index flush whenever it has
//! more in memory than this node would ever collect itself.

use std::panic::resume_unwind;
use std::sync::mpsc;
use std::thread::ScopedJoinHandle;

use quorate_machine::store::{HELD, mark_range};
use quorate_machine::{
    ACCESS_KEY, Account, Balance, COUNTER_KEY, Fault, ModIndex, Position, Record, holds_key,
};

use super::core::{ApplierState, Loaded};
use super::db::classes::ClassLists;
use super::db::hold_rows::{self, HoldList, PagedHolds};
use super::db::journal::{CHUNK_RECORDS, Chunk, Trail};
use super::db::layout::{
    KvCell, LedgerFixed, as_index, auxiliary_row_key, journal_key, page_key,
    parse_auxiliary_row_key, parse_page,
};
use super::db::meta::{
    AppliedRow, BalancesTally, Floor, FlushPoint, IdsTally, Indexed, Indexing, MembershipRow,
    Origin, RepliesRow, StepLists,
};
use super::db::old_data::own_days;
use super::db::old_data::partial_indexes::Searchable;
use super::db::own_days::OwnDays;
use super::db::table_checksum::Seed;
use super::db::{Db, Range, Table, meta, table_check};
use super::memory::accounts::slot;
use super::memory::derive::Reach;
use super::memory::filter::{Bloom, Filter};
use super::memory::holds::Holds;
use super::memory::live::{LedgerState, Live};
use super::memory::old_values::OldValues;
use super::options::Tuning;
use super::write::index_flush::{BalancePages, FlushState, Overflow};
use super::write::pacing::Backlog;
use crate::Applied;

/// Rows of the table `meta`: metadata of the database, such as its format version and the last applied entry.
#[derive(Clone, Debug)]
pub struct Stamps {
    pub origin: Origin,
    /// Cluster version, which follows from the format version.
    pub cluster_version: u8,
    pub applied: AppliedRow,
    pub membership: Option<MembershipRow>,
    pub replies: RepliesRow,
    pub searchable: Option<Searchable>,
    pub step_lists: Option<StepLists>,
    pub class_lists: Option<ClassLists>,
    pub paged_holds: Option<PagedHolds>,
    pub indexed: Indexed,
    pub indexing: Option<Indexing>,
    pub floor: Floor,
    /// See [`Live::anchored_after`].
    pub anchored_after: u64,
}

impl Stamps {
    /// Reads these rows from `db`. Fails if the database has another format version.
    pub fn read(db: &Db) -> Result<Stamps, Fault> {
        let origin: Origin = db.intact(Table::Meta, "origin", meta::get(db)?)?;
        let cluster_version = meta::cluster_version(origin.format)
            .ok_or_else(|| db.fault("open", meta::refusal(origin.format)))?;
        let applied: AppliedRow = meta::get(db)?.unwrap_or_default();
        Ok(Stamps {
            origin,
            cluster_version,
            applied,
            membership: meta::get(db)?,
            replies: meta::get(db)?.unwrap_or_default(),
            searchable: meta::get(db)?,
            step_lists: meta::get(db)?,
            class_lists: meta::get(db)?,
            paged_holds: meta::get(db)?,
            indexed: meta::get(db)?.unwrap_or_default(),
            indexing: meta::get(db)?,
            floor: meta::get(db)?.unwrap_or_default(),
            anchored_after: super::db::old_data::anchors::complete_after(
                db,
                applied.log_id.map_or(0, |id| id.index),
            )?,
        })
    }

    /// Returns the last applied entry, with the membership, log time and digest as of that entry.
    pub fn applied(&self) -> Applied {
        Applied {
            log_id: self.applied.log_id,
            membership: self.membership.as_ref().map(|row| row.0.clone().into()),
            time_ns: self.applied.progress.time_ns,
            digest: self.applied.progress.digest,
        }
    }
}

/// Loads the whole state from `db` into memory, however much that takes, and writes nothing.
pub fn load(db: &Db, tuning: &Tuning) -> Result<Loaded, Fault> {
    let tuning = Tuning {
        index_flush_recents_bytes: usize::MAX,
        accounts_bytes: u64::MAX,
        ..*tuning
    };
    let (mut loaded, mut flush_state, mut replay) = load_stored(db, &tuning)?;
    let overflow = replay.advance(db, &mut loaded.live, &mut flush_state)?;
    assert!(overflow.is_none(), "there is no limit");
    Ok(loaded)
}

/// Loads what the tables of `db` have as of the last index flush. The state can be used once the [`Replay`] has ended.
pub fn load_stored(db: &Db, tuning: &Tuning) -> Result<(Loaded, FlushState, Replay), Fault> {
    let stamps = Stamps::read(db)?;
    let mut live = Live::new(stamps.origin.seed, tuning.accounts_bytes);
    live.balanced = stamps.indexed.balances.index;
    live.replies.row = stamps.replies;
    live.searchable = stamps.searchable;
    live.step_lists = stamps.step_lists;
    live.class_lists = stamps.class_lists;
    live.anchored_after = stamps.anchored_after;
    let applied = stamps.applied.log_id.map_or(0, |id| id.index);
    *live.own_days.get_mut() = OwnDays::load(db, own_days::coverage(db, applied)?)?;
    live.holds = load_holds(db, tuning)?;
    live.holds.paged = stamps.paged_holds;
    let counter = db.get(Table::KeyedCommand, &auxiliary_row_key(COUNTER_KEY))?;
    live.stored_counter = counter.map(|row| row.to_vec());
    load_ledgers(db, &stamps.indexed.balances, &mut live)?;
    let pages = load_balances(db, &stamps.indexed.balances, &mut live)?;
    if db
        .rows(Table::Ids, Range::default(), None)
        .next()?
        .is_none()
    {
        live.filter = Filter::of(Bloom::new(live.seed, 0));
    }
    live.indexed = stamps.indexed.transfers.index;
    let IdsTally(ids) = meta::get(db)?.unwrap_or_default();
    live.indexed_ids = ids.rows();
    let flush_state = FlushState::new(stamps.indexed, pages, ids);
    let loaded = Loaded {
        live,
        cluster_version: stamps.cluster_version,
        applied: stamps.applied(),
        writer: ApplierState {
            tallies: meta::get(db)?.unwrap_or_default(),
            ..ApplierState::default()
        },
    };
    Ok((loaded, flush_state, Replay::new(stamps, *tuning)))
}

/// Returns the modification index of [`ACCESS_KEY`], if the key exists.
fn load_access(db: &Db) -> Result<Option<ModIndex>, Fault> {
    let Some(row) = db.get(Table::Kv, ACCESS_KEY.as_bytes())? else {
        return Ok(None);
    };
    let cell = db.intact(Table::Kv, "of the access list", KvCell::decode(&row))?;
    Ok(Some(cell.meta.modified))
}

/// Loads the set of the open holds in pages, as of their stamp.
fn load_holds(db: &Db, tuning: &Tuning) -> Result<Holds, Fault> {
    let mut holds = Holds::new(tuning.pending_max);
    holds.stored_to = hold_rows::stamp(db, None)?.to;
    // Unlike the pages, the lists have nothing of the holds that have ended.
    let range = Range::whole(&hold_rows::LISTS).to(&hold_rows::STAMP);
    let mut rows = db.rows(Table::History, range, None);
    while let Some((key, value)) = rows.next()? {
        for at in HoldList::read(db, key, value)?.holds {
            holds.open.set(at, true);
        }
    }
    Ok(holds)
}

/// Derives the effect of the `record` at `at` on a hold again, as far as the tables lack it. They
/// have the pending sums up to the log entry `indexed`.
fn replay_hold(live: &mut Live, record: &Record<'_>, at: Position, indexed: u64) {
    let Some(change) = record.hold_change(at).filter(|_| live.holds.is_paged(at)) else {
        return;
    };
    if at.index > live.holds.stored_to && live.holds.is_paged(change.hold.at) {
        live.holds.set(change.hold);
    }
    if at.index > indexed {
        for (account, sums) in change.sums() {
            live.write_pending(account, sums);
        }
    }
}

/// Loads the marks of all accounts and the open holds that are not in pages. Both follow from
/// auxiliary rows.
fn load_marks(db: &Db, live: &mut Live) -> Result<(), Fault> {
    let holds = [0, u64::MAX].map(|account| auxiliary_row_key(&holds_key(account)));
    for [from, to] in [mark_range().map(auxiliary_row_key), holds] {
        let mut rows = db.rows(Table::KeyedCommand, Range::from(&from).to(&to), None);
        while let Some((key, _)) = rows.next()? {
            live.mark(parse_auxiliary_row_key(key).unwrap_or_default(), true);
        }
    }
    // The pending sums that the replay has derived are newer than their rows.
    for (account, sums) in live.holds.pending.pinned() {
        let is_held = sums != Balance::default();
        live.accounts.set_mark(account, HELD, is_held);
    }
    Ok(())
}

fn load_ledgers(db: &Db, flush_point: &FlushPoint, live: &mut Live) -> Result<(), Fault> {
    let mut rows = db.all(Table::Ledgers);
    for number in 1..=flush_point.progress.ledgers {
        let row = rows.next()?.filter(|(key, _)| *key == number.to_be_bytes());
        let fixed = row.and_then(|(_, value)| LedgerFixed::decode(value));
        let fixed = db.intact(Table::Ledgers, format_args!("of ledger {number}"), fixed)?;
        live.ledger_numbers.insert(fixed.id.clone(), number);
        live.ledgers.push(LedgerState::new(fixed));
    }
    Ok(())
}

/// Returns one bit for each account that existed at `flush_point`. The bit is set if the journal
/// after `flush_point` changes the balance. The search ends when it has found about `found_max` accounts.
fn changed_after(db: &Db, flush_point: &FlushPoint, found_max: usize) -> Result<Vec<u64>, Fault> {
    let count = flush_point.progress.accounts;
    let mut changed = vec![0; as_index(count.div_ceil(64))];
    let from = journal_key(flush_point.index + 1, 0);
    let mut rows = db.rows(Table::Journal, Range::whole(&from), None);
    let mut found = 0;
    while found < found_max
        && let Some((key, value)) = rows.next()?
    {
        // The replay reports damaged records.
        let records = Chunk::read(db, key, value)?.records();
        let sides = records.filter_map(|(_, bytes)| Record::decode(bytes).ok()?.sides());
        let numbers = sides.flatten().map(|side| side.account);
        for place in numbers.filter(|of| (1..=count).contains(of)).map(slot) {
            let (word, bit) = (&mut changed[place / 64], 1 << (place % 64));
            found += usize::from(*word & bit == 0);
            *word |= bit;
        }
    }
    Ok(changed)
}

/// Number of accounts that [`scan_balances`] passes on at once.
const ACCOUNTS_AT_ONCE: usize = 4096;
/// Number of such parts that may wait for the cache.
const PARTS_AHEAD: usize = 64;

/// Loads the accounts that existed at `flush_point`, a point in the log, as far as they fit into
/// the cache. Returns the hashes of all stored pages and the checksum of the table.
fn load_balances(
    db: &Db,
    flush_point: &FlushPoint,
    live: &mut Live,
) -> Result<BalancePages, Fault> {
    let (count, seed) = (flush_point.progress.accounts, live.seed);
    let (accounts, ledgers) = (&mut live.accounts, &mut live.ledgers);
    // Reading the table, reading the journal and filling the cache each take seconds if there are many accounts, so they overlap.
    std::thread::scope(|scope| {
        let (sender, parts) = mpsc::sync_channel(PARTS_AHEAD);
        let scan = scope.spawn(move || scan_balances(db, count, seed, ledgers, &sender));
        let pinned_max = accounts.pinned_max();
        let changed = (!accounts.has_room(count))
            .then(|| scope.spawn(move || changed_after(db, flush_point, pinned_max)));
        let mut stored = parts.into_iter().flatten();
        while accounts.has_room(accounts.count() + 1)
            && let Some(account) = stored.next()
        {
            accounts.push_stored(account, false);
        }
        // The accounts that the replay changes must stay. It would otherwise read a page for each, which takes many times as long.
        let changed = changed.map_or(Ok(Vec::new()), joined)?;
        let will_change = |number: &u64| {
            let bits = changed.get(slot(*number) / 64).copied().unwrap_or(0);
            bits >> (slot(*number) % 64) & 1 == 1
        };
        accounts.fetch(db, (1..=accounts.count()).filter(will_change))?;
        for account in stored {
            accounts.push_stored(account, will_change(&(accounts.count() + 1)));
        }
        joined(scan)
    })
}

/// Returns the result of `thread`, or continues its panic.
pub fn joined<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}

/// Sends the first `count` accounts of the table to `parts`, and adds their balances to the totals of their `ledgers`. Returns the hashes
/// and the checksum of all pages. Later accounts count only for these, because the replay of the journal creates them.
fn scan_balances(
    db: &Db,
    count: u64,
    seed: Seed,
    ledgers: &mut [LedgerState],
    parts: &mpsc::SyncSender<Vec<Account>>,
) -> Result<BalancePages, Fault> {
    let mut rows = db.all(Table::Balances);
    let mut pages = BalancePages::default();
    let (mut part, mut left) = (Vec::new(), as_index(count));
    for page in 0.. {
        let damaged = |what| db.damaged(Table::Balances, format_args!("page {page} {what}"));
        let row = rows.next()?;
        if row.is_none() && left == 0 {
            break;
        }
        let row = row.filter(|(key, _)| *key == page_key(page));
        let accounts = row
            .and_then(|(key, value)| {
                pages.set(page, seed.row(key, value));
                parse_page(value)
            })
            .ok_or_else(|| damaged("is missing or invalid"))?;
        let accounts = &accounts[..left.min(accounts.len())];
        for row in accounts {
            let number = as_index(row.ledger).checked_sub(1);
            let ledger = number.and_then(|number| ledgers.get_mut(number));
            let ledger = &mut ledger
                .ok_or_else(|| damaged("names a ledger that does not exist"))?
                .ledger;
            let total = |total: u128, part| {
                total
                    .checked_add(part)
                    .ok_or_else(|| damaged("overflows its ledger"))
            };
            ledger.debits = total(ledger.debits, row.balance.debits)?;
            ledger.credits = total(ledger.credits, row.balance.credits)?;
        }
        part.extend_from_slice(accounts);
        left -= accounts.len();
        if part.len() >= ACCOUNTS_AT_ONCE || left == 0 {
            let next = Vec::with_capacity(left.min(ACCOUNTS_AT_ONCE));
            // The receiver is gone only after an error of its own, which it reports.
            if parts.send(std::mem::replace(&mut part, next)).is_err() {
                break;
            }
        }
    }
    Ok(pages)
}

/// The replay of the part of the journal that the stored balances do not include.
pub struct Replay {
    stamps: Stamps,
    tuning: Tuning,
    trail: Trail,
    /// Log index of the last entry that has been replayed.
    index: u64,
    /// The end of an index flush that a crash has interrupted, until the replay has reached it.
    interrupted: Option<u64>,
    /// Size of the replayed journal, in bytes.
    pub bytes: u64,
    /// The part of this size that no index flush covers.
    pub unflushed_bytes: u64,
}

impl Replay {
    fn new(stamps: Stamps, tuning: Tuning) -> Replay {
        let FlushPoint { index, progress } = stamps.indexed.balances;
        Replay {
            trail: Trail::after(progress.time_ns, progress.digest),
            index,
            interrupted: stamps.indexing.map(|indexing| indexing.to),
            bytes: 0,
            unflushed_bytes: 0,
            stamps,
            tuning,
        }
    }

    /// Replays the journal up to its end, and completes `live`. If the memory is full before that, returns the index flush that the
    /// caller must make before it calls again.
    ///
    /// If a crash has interrupted an index flush, prepares to repeat it with the same transfers, unless they are too many.
    pub fn advance(
        &mut self,
        db: &Db,
        live: &mut Live,
        flush_state: &mut FlushState,
    ) -> Result<Option<Overflow>, Fault> {
        let (from, resumed_at) = (journal_key(self.index + 1, 0), self.index);
        // The tables already have the transfers up to this entry, and each call must make progress.
        let no_flush_until = resumed_at.max(self.stamps.indexed.transfers.index);
        let mut rows = db.rows(Table::Journal, Range::whole(&from), None);
        while let Some((key, value)) = rows.next()? {
            let chunk = Chunk::read(db, key, value)?;
            // A flush point lies before this chunk, so the chunk is derived afterwards. An entry can have several chunks, and
            // `trail.end` keeps a flush point from splitting it.
            if let Some(to) = self.interrupted.take_if(|to| chunk.index > *to) {
                let flush_point = self.cut(live, to);
                flush_state.prepare_repeat(live, flush_point);
            } else if self.index > no_flush_until && self.is_full(live) && self.trail.end().is_ok()
            {
                return Ok(Some(Overflow {
                    flush_point: self.cut(live, self.index),
                    splits_interrupted: self.interrupted.take().is_some(),
                }));
            }
            self.derive(db, live, &chunk, (key.len() + value.len()) as u64)?;
        }
        self.finish(db, live, flush_state).map(|()| None)
    }

    fn is_full(&self, live: &Live) -> bool {
        Backlog::of_recents(live, &self.tuning) >= Backlog::FOREIGN || live.accounts.is_overfull()
    }

    /// Returns the flush point after the entry at `index`. No later entry may have been replayed.
    fn cut(&mut self, live: &Live, index: u64) -> FlushPoint {
        self.unflushed_bytes = 0;
        let progress = live.progress(self.trail.time_ns, self.trail.digest);
        FlushPoint { index, progress }
    }

    fn last_applied(&self) -> u64 {
        self.stamps.applied.log_id.map_or(0, |id| id.index)
    }

    /// Replays one `chunk`, whose row has this number of `bytes`.
    fn derive(
        &mut self,
        db: &Db,
        live: &mut Live,
        chunk: &Chunk<'_>,
        bytes: u64,
    ) -> Result<(), Fault> {
        let damaged = |what: String| db.damaged(Table::Journal, what);
        let (last, indexed) = (self.last_applied(), self.stamps.indexed.transfers.index);
        if chunk.index > last {
            return Err(damaged(format!(
                "entry {} is after the last applied entry, {last}",
                chunk.index
            )));
        }
        self.trail.follow(chunk).map_err(damaged)?;
        // The rows were written in one batch with their journal records, so the tables have them. The replay begins at the
        // stored balances, which can be older than the last index flush. The transfers in between would otherwise be listed
        // twice.
        let reach = Reach {
            rows: false,
            auxiliary_rows: false,
            transfer_index: chunk.index > indexed,
            exact: false,
        };
        let mut records = Vec::with_capacity(CHUNK_RECORDS);
        for (at, bytes) in chunk.records() {
            records.push((at, Record::decode(bytes).map_err(damaged)?));
        }
        // The accounts are far apart in memory. The processor waits for several of them at once if they are read together.
        let sides = records.iter().filter_map(|(_, record)| record.sides());
        let numbers: Vec<u64> = sides.flatten().map(|side| side.account).collect();
        live.accounts.fetch(db, numbers.into_iter())?;
        for (at, record) in &records {
            live.derive(db, record, *at, reach)?;
            replay_hold(live, record, *at, indexed);
        }
        self.bytes += bytes;
        self.unflushed_bytes += if reach.transfer_index { bytes } else { 0 };
        self.index = chunk.index;
        live.end_entry(chunk.index, chunk.time_ns);
        Ok(())
    }

    /// Checks the result of the replay, and loads what depends on it.
    fn finish(
        &mut self,
        db: &Db,
        live: &mut Live,
        flush_state: &mut FlushState,
    ) -> Result<(), Fault> {
        let damaged = |what: String| db.damaged(Table::Journal, what);
        self.trail.end().map_err(damaged)?;
        if let Some(to) = self.interrupted.take() {
            let flush_point = self.cut(live, to);
            flush_state.prepare_repeat(live, flush_point);
        }
        let found = live.progress(self.trail.time_ns, self.trail.digest);
        let (wanted, last) = (self.stamps.applied.progress, self.last_applied());
        if found != wanted {
            return Err(damaged(format!(
                "it does not match the state at entry {last}: {found:?} instead of {wanted:?}"
            )));
        }
        load_marks(db, live)?;
        // The last entries may have left nothing in the journal, such as a change of the members.
        live.index = last;
        live.old = OldValues::new(last, self.tuning.old_values_bytes);
        live.access = load_access(db)?;
        check(db, live)?;
        let BalancesTally(wanted) = meta::get(db)?.unwrap_or_default();
        table_check::compare(db, Table::Balances, flush_state.balances_checksum(), wanted)
    }
}

/// Checks that total debits and total credits are equal in every ledger. This check must succeed before the node uses the state.
fn check(db: &Db, live: &Live) -> Result<(), Fault> {
    let is_wrong = |state: &&LedgerState| state.ledger.debits != state.ledger.credits;
    let Some(LedgerState { fixed, ledger }) = live.ledgers.iter().find(is_wrong) else {
        return Ok(());
    };
    let (id, debits, credits) = (&fixed.id, ledger.debits, ledger.credits);
    let what = format_args!("ledger {id:?}: debits {debits}, credits {credits}");
    Err(db.damaged(Table::Balances, what))
}
