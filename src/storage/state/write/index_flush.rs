//! An *index flush* writes the transfers since the previous index flush to the tables as sorted
//! rows, together with the holds and the balances that have changed. Index flushes run in the background, from
//! time to time.
//!
//! An index flush has the following steps. A crash between any two steps is harmless, for the
//! reasons that the list gives:
//! 1. *Freeze* the index of recent transfers after a log entry. Further entries are applied with a
//!    new index. The point between this entry and the next one is called the *flush point*. All
//!    journal records up to the flush point are already in the memtables.
//! 2. Write the row [`Indexing`], which contains the log index of the flush point. If any other row
//!    of this index flush survives a crash, this row survives, too, because it is written first: to
//!    the memtables before any other row, and to the disk before any file is ingested.
//! 3. If the index flush is large, flush all memtables. The index flush later ingests files, which
//!    are on the disk immediately. The rows in these files refer to the journal, so the journal up
//!    to the flush point must already be on the disk.
//! 4. Write the transfer ids and the transfer lists of accounts and metadata, in key order. These
//!    rows depend only on the flush point. After a crash, the interrupted index flush is repeated
//!    with the same flush point, so it overwrites the surviving rows with the same rows. Then write
//!    the holds and the pending sums: see `hold_flush.rs`.
//! 5. Write the pages of balances that have changed. A page contains the balances at the time when
//!    it is copied, not those at the flush point. The page may therefore include the effects of
//!    later entries, up to some log index E. The page is written to the memtables only after the
//!    journal records of entry E. Flushes of RocksDB are atomic, so if the page is on the disk,
//!    these records are on the disk, too. When the database is opened, the journal is replayed from
//!    the flush point at least up to E. Each record sets its accounts to the balances after that
//!    record. An account with a record after the flush point therefore gets the correct balance,
//!    even if its page contained a newer one. An account without such a record has not changed
//!    since the flush point, so the balance in its page is correct.
//! 6. Add the transfer ids to the filter and to its file. This must follow step 4: see `filter_builder.rs`.
//! 7. After all other rows, write the row [`Indexed`], which says up to which entry the tables are
//!    complete. Delete the row of step 2 in the same batch.
//! 8. Drop the frozen index. From now on, readers find its transfers in the tables. A reader that began before this step has read
//!    these transfers from memory, and ignores their rows in the tables.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use quorate_machine::Fault;
use quorate_machine::id::AccountNumber;

use super::filter_builder::FilterBuilder;
use super::filter_file::FilterFile;
use super::hold_flush::{write_holds, write_pending};
use super::ids::{RecentKeys, write_ids};
use super::interrupted::remove_rows_after;
use super::lists::write_transfer_lists;
use super::pacing::Backlog;
use super::sort_space::SortSpace;
use crate::state::core::{ApplierState, Core};
use crate::state::db::layout::{PAGE_ACCOUNTS, page_key, push_page_row};
use crate::state::db::meta::{BalancesTally, FlushPoint, IdsTally, Indexed, Indexing};
use crate::state::db::old_data::id_keys::IdKeyRule;
use crate::state::db::table_checksum::TableChecksum;
use crate::state::db::{Table, meta};
use crate::state::memory::live::Live;
use crate::state::memory::recent_holds::RecentHolds;
use crate::state::memory::transfer_index::TransferIndex;

/// After an index flush, no early one begins for this many times its duration. Early ones then take at most a twentieth of the time.
/// They become larger as the load grows or as they get dearer, for example with millions of accounts, and end under full load.
const REST_FACTOR: u32 = 19;

/// Runs the index flushes of one database, one at a time. Its thread, its crash points and its
/// messages have the name "seal".
pub struct Flusher {
    core: Arc<Core>,
    /// Held during a whole index flush.
    pub flush_state: Mutex<FlushState>,
    /// Thread of the running index flush, or of the last one.
    thread: Mutex<Option<JoinHandle<()>>>,
    /// Held while a caller waits for the thread. A second caller would otherwise find no thread, and
    /// go on while the index flush still runs.
    joining: Mutex<()>,
    /// No early index flush begins before this time.
    rested_at: Mutex<Instant>,
    pub filter_builder: FilterBuilder,
}

impl Flusher {
    /// Creates the flusher of `core`. It starts no thread yet.
    pub fn new(core: Arc<Core>, flush_state: FlushState, filter_file: FilterFile) -> Flusher {
        Flusher {
            core,
            flush_state: Mutex::new(flush_state),
            thread: Mutex::new(None),
            joining: Mutex::new(()),
            rested_at: Mutex::new(Instant::now()),
            filter_builder: FilterBuilder::new(filter_file),
        }
    }

    /// Starts an index flush if enough data has accumulated since the previous one began. If the
    /// previous index flush is still running, does nothing until twice that amount has accumulated,
    /// and then waits until the previous index flush has finished.
    pub fn start_if_due(self: &Arc<Flusher>, writer: &mut ApplierState) -> Result<(), Fault> {
        {
            let live = self.core.read()?;
            let must_wait =
                || self.backlog(writer, &live) >= Backlog::LIMIT || live.accounts.is_full();
            if !self.is_due(writer, &live) || (self.is_running() && !must_wait()) {
                return Ok(());
            }
        }
        let start = Instant::now();
        self.start(writer)?;
        self.core.counters.stall_ns.since(start);
        Ok(())
    }

    /// Returns whether there is enough work for the next index flush.
    #[inline]
    pub fn is_due(&self, writer: &ApplierState, live: &Live) -> bool {
        self.backlog(writer, live) >= Backlog::DUE || live.accounts.is_crowded()
    }

    /// Returns whether an index flush before it is due would shorten the next start at little cost. Does not wait.
    pub fn is_worth_starting_early(&self) -> bool {
        let has_enough = |writer: MutexGuard<'_, ApplierState>| {
            writer.journal_bytes >= self.core.tuning.early_flush_journal_bytes
        };
        !self.is_running()
            && Instant::now() >= *self.rested_at.lock()
            && self.core.writer.try_lock().is_some_and(has_enough)
    }

    /// Lets an early index flush begin, however recent the last one is.
    #[cfg(test)]
    pub fn end_rest(&self) {
        *self.rested_at.lock() = Instant::now();
    }

    /// Returns how much data has accumulated since the previous index flush began.
    pub fn backlog(&self, writer: &ApplierState, live: &Live) -> Backlog {
        let tuning = &self.core.tuning;
        let journal = Backlog::of(writer.journal_bytes, tuning.index_flush_journal_bytes);
        journal.max(Backlog::of_recents(live, tuning))
    }

    /// Waits for the time `pause`, but only while an index flush is running.
    pub fn yield_for(&self, pause: Duration) {
        /// A thread cannot be joined with a time limit.
        const POLL: Duration = Duration::from_millis(2);
        let start = Instant::now();
        while start.elapsed() < pause && self.is_running() {
            std::thread::sleep(POLL.min(pause));
        }
        self.core.counters.stall_ns.since(start);
    }

    /// Returns whether no start of the node will need the journal up to `index`, once the tables
    /// are flushed. Otherwise, starts an index flush unless one is running.
    pub fn catch_up_to(self: &Arc<Flusher>, index: u64) -> Result<bool, Fault> {
        // A start replays from the stored balances, which lag behind `indexed` if `balances_every` is above 1.
        if self.core.read()?.balanced >= index {
            return Ok(true);
        }
        self.start_unless_running().map(|()| false)
    }

    /// Starts an index flush for all entries applied so far, unless one is running.
    pub fn start_unless_running(self: &Arc<Flusher>) -> Result<(), Fault> {
        let mut writer = self.core.writer.lock();
        if self.is_running() {
            return Ok(());
        }
        self.start(&mut writer)
            .map_err(|fault| self.core.fail(fault))
    }

    pub fn is_running(&self) -> bool {
        let thread = self.thread.lock();
        thread.as_ref().is_some_and(|thread| !thread.is_finished())
    }

    /// Runs an index flush for all entries applied so far, and waits until it has finished.
    pub fn run_now(self: &Arc<Flusher>) -> Result<(), Fault> {
        self.core.check()?;
        {
            let mut writer = self.core.writer.lock();
            self.start(&mut writer)
                .map_err(|fault| self.core.fail(fault))?;
        }
        self.join()
    }

    /// Begins the background work after a start: the filter of ids, and an index flush that a crash has interrupted.
    pub fn resume(self: &Arc<Flusher>) -> Result<(), Fault> {
        self.filter_builder.start_if_due(&self.core, 0)?;
        let again = self.flush_state.lock().again.take();
        again.map_or(Ok(()), |job| self.spawn(job))
    }

    /// Makes an index flush in the middle of the replay of the journal, and waits for it.
    ///
    /// The tables may already have balances, pending sums and holds of later entries. The first two are overwritten, and the rest
    /// of the replay corrects them, as after step 5. The replay leaves the holds up to their stamp alone.
    pub fn flush_replayed(self: &Arc<Flusher>, overflow: Overflow) -> Result<(), Fault> {
        let (again, indexed) = {
            let mut flush_state = self.flush_state.lock();
            (flush_state.again.take(), flush_state.indexed)
        };
        if overflow.splits_interrupted {
            remove_rows_after(&self.core, indexed.transfers.index)?;
        }
        if let Some(job) = again {
            self.spawn(job)?;
            self.join()?;
        }
        let job = {
            let mut flush_state = self.flush_state.lock();
            freeze(
                &mut *self.core.write()?,
                &mut flush_state,
                overflow.flush_point,
            )
        };
        self.spawn(job)?;
        self.join()
    }

    /// Waits until the running index flush has finished, if there is one.
    pub fn join(&self) -> Result<(), Fault> {
        let _joining = self.joining.lock();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread
            && thread.join().is_err()
        {
            return Err(self.core.fail(Fault::new("the seal thread panicked")));
        }
        self.core.check()
    }

    /// Waits for the threads after [`Core::halt`], which stops each at its next crash point.
    pub fn join_halted(&self) {
        let _joining = self.joining.lock();
        let thread = self.thread.lock().take();
        // A panic of the thread no longer matters, because nothing is written afterwards.
        let _ = thread.map(JoinHandle::join);
        self.filter_builder.join();
    }

    fn start(self: &Arc<Flusher>, writer: &mut ApplierState) -> Result<(), Fault> {
        // A running index flush may wait for these results. The index that is frozen next must not
        // refer to results that are only in memory.
        self.core.write_out(writer)?;
        self.join()?;
        let applied = self.core.applied.lock().clone();
        let job = {
            let mut flush_state = self.flush_state.lock();
            let mut live = self.core.write()?;
            assert!(
                live.overlay.entries.is_empty(),
                "the journal up to the flush point is in the memtables"
            );
            let flush_point = FlushPoint {
                index: live.index,
                progress: live.progress(applied.time_ns, applied.digest),
            };
            freeze(&mut live, &mut flush_state, flush_point)
        };
        writer.journal_bytes = 0;
        self.spawn(job)
    }

    fn spawn(self: &Arc<Flusher>, job: Job) -> Result<(), Fault> {
        let flusher = Arc::clone(self);
        let run = move || {
            let core = &flusher.core;
            let start = Instant::now();
            match flusher.run(&job) {
                Ok(()) => {
                    flusher.flush_state.lock().spare = spare_of(job.transfer_index);
                    core.counters.index_flushes.add(1);
                }
                Err(fault) => {
                    // The rows take about as much as their index in memory.
                    let bytes = job.transfer_index.bytes() + job.holds.bytes();
                    core.db.note_lack_of_space(&fault, bytes as u64);
                    core.fail(fault);
                }
            }
            let end = core.counters.index_flush_ns.since(start);
            *flusher.rested_at.lock() = end + (end - start) * REST_FACTOR;
        };
        let thread = std::thread::Builder::new()
            .name("seal".to_owned())
            .spawn(run)
            .map_err(|error| Fault::new(format!("cannot start the seal thread: {error}")))?;
        *self.thread.lock() = Some(thread);
        Ok(())
    }

    fn run(&self, job: &Job) -> Result<(), Fault> {
        let mut flush_state = self.flush_state.lock();
        let flush_state = &mut *flush_state;
        let large = job.size() >= self.core.tuning.ingest_transfers_min;
        self.core.point("index-flush:begin")?;
        self.filter_builder
            .start_if_due(&self.core, job.transfer_index.len())?;
        let mut batch = self.core.db.batch();
        meta::put(
            &mut batch,
            &Indexing {
                to: job.flush_point.index,
            },
        );
        self.core.db.write(batch)?;
        self.core.point("index-flush:noted")?;
        if large {
            self.core.flush()?;
            self.core.point("index-flush:flushed")?;
        }
        let mut ids = flush_state.ids;
        let space = &mut flush_state.sort_space;
        let keys = RecentKeys {
            transfers: &job.transfer_index,
            rule: IdKeyRule::read(&self.core.db)?,
        };
        ids.merge(write_ids(&self.core, keys, large, space)?);
        self.core.point("index-flush:ids")?;
        write_transfer_lists(&self.core, &job.transfer_index, large, space)?;
        space.trim();
        self.core.point("index-flush:history")?;
        write_holds(&self.core, &job.holds, job.flush_point.index, large)?;
        self.core.point("index-flush:holds")?;
        write_pending(&self.core, &job.pending)?;
        let mut indexed = Indexed {
            transfers: job.flush_point,
            index_flushes: flush_state.indexed.index_flushes + 1,
            ..flush_state.indexed
        };
        if indexed
            .index_flushes
            .is_multiple_of(self.core.tuning.balances_every)
        {
            let dirty = std::mem::take(&mut flush_state.dirty);
            write_balances(&self.core, &dirty, &mut flush_state.pages)?;
            indexed.balances = job.flush_point;
            self.core.point("index-flush:balances")?;
        }
        let mut batch = self.core.db.batch();
        let file = &self.filter_builder.file;
        add_to_filter(&self.core, keys, file, ids)?;
        indexed.filter = indexed.filter.discard(&mut batch);
        self.core.point("index-flush:filters")?;
        meta::put(&mut batch, &indexed);
        meta::put(&mut batch, &IdsTally(ids));
        meta::delete::<Indexing>(&mut batch);
        self.core.db.write(batch)?;
        self.core.point("index-flush:stamped")?;
        (flush_state.indexed, flush_state.ids) = (indexed, ids);
        {
            // `indexed` and `frozen` change under one lock. A reader in between could find the transfers twice, or not at all.
            let mut live = self.core.write()?;
            let frozen = live.frozen.as_ref();
            assert!(
                frozen.is_some_and(|frozen| Arc::ptr_eq(frozen, &job.transfer_index)),
                "the index that is dropped is the one that was written"
            );
            live.indexed_ids = ids.rows();
            live.indexed = job.flush_point.index;
            live.frozen = None;
            live.holds.end_flush(job.flush_point.index);
            // An account that left memory before its page is written would come back with an old balance.
            if indexed.balances == job.flush_point {
                live.balanced = job.flush_point.index;
                live.accounts.unpin();
            }
        }
        self.core.point("index-flush:published")?;
        // Until RocksDB flushes again, a start would replay the journal of this index flush, too.
        if large {
            self.core.flush()?;
        }
        Ok(())
    }
}

/// An index flush that must interrupt the replay of the journal, because the memory is full.
#[derive(Clone, Copy, Debug)]
pub struct Overflow {
    pub flush_point: FlushPoint,
    /// Set if it ends before an index flush that a crash has interrupted, and so replaces that one.
    pub splits_interrupted: bool,
}

/// Data that is kept in memory from one index flush to the next.
#[derive(Debug, Default)]
pub struct FlushState {
    /// Row that the last finished index flush stored. The row says up to which log entry the tables
    /// are complete.
    indexed: Indexed,
    /// Pages of balances that changed before the last index flush began and are not written yet, as
    /// one bit for each page.
    dirty: Vec<u64>,
    /// Hashes of the pages in the table of balances, and the checksum of this table.
    pages: BalancePages,
    /// Checksum of the rows that finished index flushes have written to the table of transfer ids.
    ids: TableChecksum,
    /// Interrupted index flush that must be repeated after a crash.
    again: Option<Job>,
    /// Empty transfer index with the memory of an earlier one. It becomes the next index.
    spare: Option<TransferIndex>,
    sort_space: SortSpace,
}

impl FlushState {
    /// Continues after the index flush that has stored `indexed`.
    pub fn new(indexed: Indexed, pages: BalancePages, ids: TableChecksum) -> FlushState {
        FlushState {
            indexed,
            pages,
            ids,
            ..FlushState::default()
        }
    }

    /// Returns the checksum of the stored pages of balances.
    pub fn balances_checksum(&self) -> TableChecksum {
        self.pages.tally
    }

    /// Freezes the transfer index at `flush_point` again, so that [`Flusher::resume`] repeats the
    /// index flush that a crash has interrupted.
    pub fn prepare_repeat(&mut self, live: &mut Live, flush_point: FlushPoint) {
        self.again = Some(freeze(live, self, flush_point));
    }
}

/// An index flush that still has to run. The index flush must write the transfers in
/// `transfer_index`, which are all before the point `flush_point` in the log.
#[derive(Clone, Debug)]
struct Job {
    transfer_index: Arc<TransferIndex>,
    holds: Arc<RecentHolds>,
    /// The accounts whose pending sums have changed.
    pending: Vec<AccountNumber>,
    flush_point: FlushPoint,
}

impl Job {
    /// Returns the size of the rows to write, as a number of transfers.
    fn size(&self) -> usize {
        /// One hold can rewrite a whole page. Holds also expire without any transfer.
        const TRANSFERS_PER_HOLD: usize = 16;
        let of_holds = self.holds.len() * TRANSFERS_PER_HOLD;
        self.transfer_index.len().max(of_holds)
    }
}

/// Takes the index of recent transfers out of `live`, for an index flush that covers all entries up
/// to `flush_point`. Replaces the index with an empty one.
fn freeze(live: &mut Live, flush_state: &mut FlushState, flush_point: FlushPoint) -> Job {
    assert!(live.frozen.is_none(), "one seal at a time");
    let base = live.transfer_index.next_slot();
    let fresh = match flush_state.spare.take() {
        Some(spare) => spare.rebased(base),
        None => TransferIndex::new(base),
    };
    let transfer_index = Arc::new(std::mem::replace(&mut live.transfer_index, fresh));
    live.frozen = Some(Arc::clone(&transfer_index));
    let dirty = live.accounts.end_round();
    flush_state
        .dirty
        .resize(flush_state.dirty.len().max(dirty.len()), 0);
    // The bits of earlier rounds stay, because `balances_every` can let an index flush skip the balances.
    let pages = flush_state.dirty.iter_mut().zip(dirty);
    pages.for_each(|(into, bits)| *into |= bits);
    Job {
        transfer_index,
        holds: live.holds.freeze(),
        pending: live.holds.pending.end_round(),
        flush_point,
    }
}

/// Empties a `flushed` index for reuse, unless it is still in use or has far more memory than it needed. Emptying or freeing a large
/// index takes too long for [`freeze`], which runs while the state is locked.
fn spare_of(flushed: Arc<TransferIndex>) -> Option<TransferIndex> {
    const SPARE_FACTOR_MAX: usize = 4;
    let flushed = Arc::into_inner(flushed)?;
    (flushed.capacity() / SPARE_FACTOR_MAX <= flushed.len()).then(|| flushed.cleared())
}

/// Hashes of the pages in the table of balances, and the checksum of this table.
#[derive(Debug, Default)]
pub struct BalancePages {
    /// Hash of each page, by page number.
    hashes: Vec<Option<u64>>,
    /// Checksum over all pages.
    tally: TableChecksum,
}

impl BalancePages {
    /// Stores the new hash of a page, and replaces the old hash in the checksum.
    pub fn set(&mut self, page: usize, hash: u64) {
        if page >= self.hashes.len() {
            self.hashes.resize(page + 1, None);
        }
        if let Some(before) = self.hashes[page].replace(hash) {
            self.tally.remove(before);
        }
        self.tally.add(hash);
    }
}

/// Adds `keys` to the filter in memory and to its `file`. With these keys, the table has the checksum `ids`.
fn add_to_filter(
    core: &Core,
    keys: RecentKeys<'_>,
    file: &FilterFile,
    ids: TableChecksum,
) -> Result<(), Fault> {
    let (seed, receivers) = {
        let live = core.read()?;
        (live.seed, live.filter.receivers())
    };
    let count = u32::try_from(keys.transfers.len()).expect("slot numbers have 32 bits");
    for bloom in receivers {
        let mut adder = bloom.adder();
        (0..count).for_each(|slot| adder.add(keys.key(slot).as_bytes()));
    }
    let of_keys = (0..count).map(|slot| seed.hash(keys.key(slot).as_bytes()));
    file.extend(core, of_keys, ids)
}

// Step of an index flush that writes the changed balances to their table, in pages of 32 accounts.
// A page contains the balances as they are when the page is copied from memory.

/// Number of pages that are copied each time the state in memory is locked. Copying their 2,048 accounts takes tens of
/// microseconds.
const PAGES_AT_ONCE: usize = 64;

/// Writes the pages whose bits are set in `dirty`. A page may include the effects of entries that were applied only just before
/// it was copied. The page is written only after the journal records of these entries. Step 5 at the top of this file explains the reason.
fn write_balances(core: &Core, dirty: &[u64], pages: &mut BalancePages) -> Result<(), Fault> {
    let changed: Vec<usize> = (0..dirty.len() * 64)
        .filter(|page| dirty[page / 64] >> (page % 64) & 1 == 1)
        .collect();
    for some in changed.chunks(PAGES_AT_ONCE) {
        let mut batch = core.db.batch();
        let keys: Vec<_> = some.iter().map(|page| page_key(*page)).collect();
        let read = || {
            core.db
                .get_sorted(Table::Balances, keys.iter().map(|key| &key[..]))
        };
        let newest = {
            let mut live = core.read()?;
            let mut stored = Vec::new();
            // The pages have the accounts that are not in memory. Only this thread changes pages, so it can read them without the lock.
            if !live.accounts.is_complete() {
                drop(live);
                stored = read()?;
                live = core.read()?;
            }
            let mut value = Vec::new();
            for (place, (&page, key)) in some.iter().zip(&keys).enumerate() {
                let first = (page * PAGE_ACCOUNTS) as u64;
                let last = live.accounts.count().min(first + PAGE_ACCOUNTS as u64);
                let stored = stored.get(place).and_then(Option::as_deref);
                value.clear();
                for number in first + 1..=last {
                    let account = match live.accounts.cached(number) {
                        Some(state) => state.account,
                        None => live.accounts.parse(&core.db, number, stored)?,
                    };
                    push_page_row(&account, &mut value);
                }
                pages.set(page, live.seed.row(key, &value));
                batch.put(Table::Balances, key, &value);
            }
            meta::put(&mut batch, &BalancesTally(pages.tally));
            // This is read under the same lock as the balances, so no page includes a later entry.
            live.index
        };
        core.point("balances:copied")?;
        core.wait_written(newest)?;
        core.db.write(batch)?;
        core.point("balances:written")?;
    }
    Ok(())
}
