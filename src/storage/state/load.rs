//! Loads the state into memory when a database is opened: reads the stored balances, then replays the later part of
//! the journal.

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
    AnswersRow, AppliedRow, BalancesTally, Floor, FlushPoint, IdsTally, Indexed, Indexing,
    MembershipRow, Origin, StepLists,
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
use super::write::index_flush::{BalancePages, FlushState};
use crate::Applied;

/// Rows of the table `meta`: metadata of the database, such as its format version and the last applied entry.
#[derive(Clone, Debug)]
pub struct Stamps {
    pub origin: Origin,
    /// Cluster version, which follows from the format version.
    pub cluster_version: u8,
    pub applied: AppliedRow,
    pub membership: Option<MembershipRow>,
    pub replies: AnswersRow,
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

/// Loads the state from `db` into memory. First reads the stored balances, then replays the later entries of the journal.
pub fn load(db: &Db, tuning: &Tuning) -> Result<(Loaded, FlushState), Fault> {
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
    let mut flush_state = FlushState::new(stamps.indexed, pages, ids);
    let mut loaded = Loaded {
        live,
        cluster_version: stamps.cluster_version,
        applied: stamps.applied(),
        writer: ApplierState {
            tallies: meta::get(db)?.unwrap_or_default(),
            ..ApplierState::default()
        },
        rolled_bytes: 0,
    };
    roll_forward(db, &stamps, &mut loaded, &mut flush_state)?;
    load_marks(db, &mut loaded.live)?;
    loaded.live.index = applied;
    loaded.live.old = OldValues::new(loaded.live.index, tuning.old_values_bytes);
    loaded.live.access = load_access(db)?;
    check(db, &loaded.live)?;
    let BalancesTally(wanted) = meta::get(db)?.unwrap_or_default();
    table_check::compare(db, Table::Balances, flush_state.balances_checksum(), wanted)?;
    Ok((loaded, flush_state))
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
/// after `flush_point` changes the balance.
fn changed_after(db: &Db, flush_point: &FlushPoint) -> Result<Vec<u64>, Fault> {
    let count = flush_point.progress.accounts;
    let mut changed = vec![0; as_index(count.div_ceil(64))];
    let from = journal_key(flush_point.index + 1, 0);
    let mut rows = db.rows(Table::Journal, Range::whole(&from), None);
    while let Some((key, value)) = rows.next()? {
        // The replay reports damaged records.
        let records = Chunk::read(db, key, value)?.records();
        let sides = records.filter_map(|(_, bytes)| Record::decode(bytes).ok()?.sides());
        let numbers = sides.flatten().map(|side| side.account);
        for place in numbers.filter(|of| (1..=count).contains(of)).map(slot) {
            changed[place / 64] |= 1 << (place % 64);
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
        let changed =
            (!accounts.has_room(count)).then(|| scope.spawn(|| changed_after(db, flush_point)));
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

/// Replays the part of the journal that the stored balances do not include. If a crash has
/// interrupted an index flush, prepares to repeat it with the same transfers.
fn roll_forward(
    db: &Db,
    stamps: &Stamps,
    loaded: &mut Loaded,
    flush_state: &mut FlushState,
) -> Result<(), Fault> {
    let Indexed {
        transfers,
        balances,
        ..
    } = stamps.indexed;
    let damaged = |what: String| db.damaged(Table::Journal, what);
    let last = stamps.applied.log_id.map_or(0, |id| id.index);
    let mut again = stamps.indexing.map(|indexing| indexing.to);
    let mut trail = Trail::after(balances.progress.time_ns, balances.progress.digest);
    let from = journal_key(balances.index + 1, 0);
    let mut rows = db.rows(Table::Journal, Range::whole(&from), None);
    while let Some((key, value)) = rows.next()? {
        let chunk = Chunk::read(db, key, value)?;
        if chunk.index > last {
            return Err(damaged(format!(
                "entry {} is after the last applied entry, {last}",
                chunk.index
            )));
        }
        if again.is_some_and(|to| chunk.index > to) {
            freeze_again(
                loaded,
                flush_state,
                &trail,
                again.take().expect("it is some"),
            );
        }
        trail.follow(&chunk).map_err(damaged)?;
        let reach = Reach {
            rows: false,
            auxiliary_rows: false,
            transfer_index: chunk.index > transfers.index,
            exact: false,
        };
        let mut records = Vec::with_capacity(CHUNK_RECORDS);
        for (at, bytes) in chunk.records() {
            records.push((at, Record::decode(bytes).map_err(damaged)?));
        }
        // The accounts are far apart in memory. The processor waits for several of them at once if they are read together.
        let sides = records.iter().filter_map(|(_, record)| record.sides());
        let numbers: Vec<u64> = sides.flatten().map(|side| side.account).collect();
        loaded.live.accounts.fetch(db, numbers.into_iter())?;
        for (at, record) in &records {
            loaded.live.derive(db, record, *at, reach)?;
            replay_hold(&mut loaded.live, record, *at, transfers.index);
        }
        let bytes = (key.len() + value.len()) as u64;
        loaded.rolled_bytes += bytes;
        loaded.writer.journal_bytes += if reach.transfer_index { bytes } else { 0 };
        loaded.live.end_entry(chunk.index, chunk.time_ns);
    }
    trail.end().map_err(damaged)?;
    if let Some(to) = again {
        freeze_again(loaded, flush_state, &trail, to);
    }
    let (found, wanted) = (
        loaded.live.progress(trail.time_ns, trail.digest),
        stamps.applied.progress,
    );
    if found != wanted {
        return Err(damaged(format!(
            "it does not match the state at entry {last}: {found:?} instead of {wanted:?}"
        )));
    }
    Ok(())
}

fn freeze_again(loaded: &mut Loaded, flush_state: &mut FlushState, trail: &Trail, to: u64) {
    let live = &mut loaded.live;
    let flush_point = FlushPoint {
        index: to,
        progress: live.progress(trail.time_ns, trail.digest),
    };
    flush_state.prepare_repeat(live, flush_point);
    loaded.writer.journal_bytes = 0;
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
