//! An *index flush* writes the transfers since the previous index flush to the tables as sorted
//! rows, together with the balances that have changed. Index flushes run in the background, from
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
//!    with the same flush point, so it overwrites the surviving rows with the same rows.
//! 5. Write the pages of balances that have changed. A page contains the balances at the time when
//!    it is copied, not those at the flush point. The page may therefore include the effects of
//!    later entries, up to some log index E. The page is written to the memtables only after the
//!    journal records of entry E. Flushes of RocksDB are atomic, so if the page is on the disk,
//!    these records are on the disk, too. When the database is opened, the journal is replayed from
//!    the flush point at least up to E. Each record sets its accounts to the balances after that
//!    record. An account with a record after the flush point therefore gets the correct balance,
//!    even if its page contained a newer one. An account without such a record has not changed
//!    since the flush point, so the balance in its page is correct.
//! 6. Add the transfer ids to the filters.
//! 7. After all other rows, write the row [`Indexed`], which says up to which entry the tables are
//!    complete. Delete the row of step 2 in the same batch.
//! 8. Drop the frozen index. From now on, readers find its transfers in the tables. A reader that began before this step has read
//!    these transfers from memory, and ignores their rows in the tables.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::{Fault, Position};

use super::pacing::Backlog;
use crate::state::core::{ApplierState, Core};
use crate::state::db::layout::{
    IdKey, PAGE_ACCOUNTS, list_key, page_key, position, push_list, push_page_row,
};
use crate::state::db::meta::{BalancesTally, FlushPoint, IdsTally, Indexed, Indexing};
use crate::state::db::table_checksum::TableChecksum;
use crate::state::db::{DbBatch, Sst, Table, meta};
use crate::state::memory::filter::Filter;
use crate::state::memory::live::Live;
use crate::state::memory::transfer_index::TransferIndex;

/// Runs the index flushes of one database, one at a time. Its thread, its crash points and its
/// messages have the released name "seal".
pub struct Flusher {
    core: Arc<Core>,
    /// Held during a whole index flush.
    flush_state: Mutex<FlushState>,
    /// Thread of the running index flush, or of the last one.
    thread: Mutex<Option<JoinHandle<()>>>,
    /// Held while a caller waits for the thread. A second caller would otherwise find no thread, and
    /// go on while the index flush still runs.
    joining: Mutex<()>,
}

impl Flusher {
    /// Creates the flusher of `core`. It starts no thread yet.
    pub fn new(core: Arc<Core>, flush_state: FlushState) -> Flusher {
        Flusher {
            core,
            flush_state: Mutex::new(flush_state),
            thread: Mutex::new(None),
            joining: Mutex::new(()),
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

    /// Returns how much data has accumulated since the previous index flush began.
    pub fn backlog(&self, writer: &ApplierState, live: &Live) -> Backlog {
        let tuning = &self.core.tuning;
        let journal = Backlog::of(writer.journal_bytes, tuning.index_flush_journal_bytes);
        let recents = live.transfer_index.bytes() as u64;
        journal.max(Backlog::of(
            recents,
            tuning.index_flush_recents_bytes as u64,
        ))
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
        if self.core.read()?.balanced >= index {
            return Ok(true);
        }
        let mut writer = self.core.writer.lock();
        if !self.is_running() {
            self.start(&mut writer)
                .map_err(|fault| self.core.fail(fault))?;
        }
        Ok(false)
    }

    fn is_running(&self) -> bool {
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

    /// If a crash has interrupted an index flush, repeats this index flush in the background.
    pub fn resume(self: &Arc<Flusher>) -> Result<(), Fault> {
        let again = self.flush_state.lock().again.take();
        again.map_or(Ok(()), |job| self.spawn(job))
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

    /// Waits for the thread after [`Core::halt`], which stops it at its next crash point.
    pub fn join_halted(&self) {
        let _joining = self.joining.lock();
        let thread = self.thread.lock().take();
        // A panic of the thread no longer matters, because nothing is written afterwards.
        let _ = thread.map(JoinHandle::join);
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
                    // A later index can reuse the memory of the frozen index, unless another reference to the frozen index
                    // exists.
                    flusher.flush_state.lock().spare = Arc::into_inner(job.transfer_index);
                    core.counters.index_flushes.add(1);
                }
                Err(fault) => drop(core.fail(fault)),
            }
            core.counters.index_flush_ns.since(start);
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
        let large = job.transfer_index.len() >= self.core.tuning.ingest_transfers_min;
        self.core.point("seal:begin")?;
        let mut batch = self.core.db.batch();
        meta::put(
            &mut batch,
            &Indexing {
                to: job.flush_point.index,
            },
        );
        self.core.db.write(batch)?;
        self.core.point("seal:noted")?;
        if large {
            self.core.flush()?;
            self.core.point("seal:flushed")?;
        }
        let mut ids = flush_state.ids;
        ids.merge(write_ids(&self.core, &job.transfer_index, large)?);
        self.core.point("seal:ids")?;
        write_transfer_lists(&self.core, &job.transfer_index, large)?;
        self.core.point("seal:history")?;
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
            self.core.point("seal:balances")?;
        }
        let mut batch = self.core.db.batch();
        write_filter(
            &self.core,
            &job.transfer_index,
            &mut flush_state.filter,
            &mut indexed,
            &mut batch,
        )?;
        self.core.point("seal:filters")?;
        meta::put(&mut batch, &indexed);
        meta::put(&mut batch, &IdsTally(ids));
        meta::delete::<Indexing>(&mut batch);
        self.core.db.write(batch)?;
        self.core.point("seal:stamped")?;
        (flush_state.indexed, flush_state.ids) = (indexed, ids);
        {
            let mut live = self.core.write()?;
            live.filter = flush_state.filter.clone();
            live.indexed = job.flush_point.index;
            live.frozen = None;
            if indexed.balances == job.flush_point {
                live.balanced = job.flush_point.index;
                live.accounts.unpin();
            }
        }
        self.core.point("seal:published")?;
        // Until RocksDB flushes again, a start would replay the journal of this index flush, too.
        if large {
            self.core.flush()?;
        }
        Ok(())
    }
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
    /// Filter over the ids of the transfers in the tables.
    filter: Filter,
    /// Hashes of the pages in the table of balances, and the checksum of this table.
    pages: BalancePages,
    /// Checksum of the rows that finished index flushes have written to the table of transfer ids.
    ids: TableChecksum,
    /// Interrupted index flush that must be repeated after a crash.
    again: Option<Job>,
    /// Transfer index of an earlier index flush. The next index reuses its memory.
    spare: Option<TransferIndex>,
}

impl FlushState {
    /// Continues after the index flush that has stored `indexed`.
    pub fn new(
        indexed: Indexed,
        filter: Filter,
        pages: BalancePages,
        ids: TableChecksum,
    ) -> FlushState {
        FlushState {
            indexed,
            filter,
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
    flush_point: FlushPoint,
}

/// Takes the index of recent transfers out of `live`, for an index flush that covers all entries up
/// to `flush_point`. Replaces the index with an empty one.
fn freeze(live: &mut Live, flush_state: &mut FlushState, flush_point: FlushPoint) -> Job {
    assert!(live.frozen.is_none(), "one seal at a time");
    let base = live.transfer_index.next_slot();
    // The next transfer index will be about as large as this one. The memory is reserved now, so that the index need not be moved
    // when it grows.
    let expected = live.transfer_index.len();
    let fresh = match flush_state.spare.take() {
        // If the spare index is far larger than needed, its memory is freed instead.
        Some(spare) if spare.capacity() / SPARE_FACTOR_MAX <= expected => spare.reused(base),
        _ => TransferIndex::new(base, expected),
    };
    let transfer_index = Arc::new(std::mem::replace(&mut live.transfer_index, fresh));
    live.frozen = Some(Arc::clone(&transfer_index));
    let dirty = live.accounts.end_round();
    flush_state
        .dirty
        .resize(flush_state.dirty.len().max(dirty.len()), 0);
    let pages = flush_state.dirty.iter_mut().zip(dirty);
    pages.for_each(|(into, bits)| *into |= bits);
    Job {
        transfer_index,
        flush_point,
    }
}

/// Maximum capacity of a spare transfer index that is reused, as a multiple of the expected size.
const SPARE_FACTOR_MAX: usize = 4;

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

// Steps of an index flush that write the transfer ids and the transfer lists of the accounts to
// their tables, as sorted rows.

/// Number of rows that are read from memory before they are written together. Rows that follow each other in key order are far
/// apart in memory, so each read is a cache miss. The processor can handle several misses at the same time, but only if there is
/// no other work between the reads.
const GATHERED: usize = 64;

/// Destination of rows that are written in key order: a file that RocksDB ingests, or batches that are written to the memtables.
pub struct Sink<'a> {
    core: &'a Core,
    table: Table,
    /// Name of the file, if the rows go to one. It is created for the first row, because RocksDB refuses empty files.
    name: Option<&'static str>,
    file: Option<Sst<'a>>,
    batch: DbBatch<'a>,
}

impl<'a> Sink<'a> {
    /// Creates a destination in `table`. If there will be `many` rows, they go to a file with this `name`.
    pub fn new(core: &'a Core, table: Table, name: &'static str, many: bool) -> Sink<'a> {
        Sink {
            core,
            table,
            name: many.then_some(name),
            file: None,
            batch: core.db.batch(),
        }
    }

    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        let db = &self.core.db;
        if let Some(name) = self.name.take() {
            self.file = Some(db.sst(self.table, name)?);
        }
        if let Some(file) = &mut self.file {
            return file.put(key, value);
        }
        self.batch.put(self.table, key, value);
        if self.batch.bytes() < self.core.tuning.batch_bytes_max {
            return Ok(());
        }
        self.core.point("seal:rows")?;
        db.write(std::mem::replace(&mut self.batch, db.batch()))
    }

    pub fn end(self) -> Result<(), Fault> {
        match self.file {
            Some(file) => file.ingest(),
            None => self.core.db.write(self.batch),
        }
    }
}

/// Writes one row for each transfer: its id as the key, and its journal position as the value. Returns the checksum of these
/// rows.
fn write_ids(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
) -> Result<TableChecksum, Fault> {
    let mut tally = TableChecksum::default();
    if transfer_index.len() == 0 {
        return Ok(tally);
    }
    let seed = core.read()?.seed;
    let mut sink = Sink::new(core, Table::Ids, "ids", large);
    let mut rows = Vec::with_capacity(GATHERED);
    for numbers in slots_by_key(transfer_index).chunks(GATHERED) {
        rows.clear();
        rows.extend(numbers.iter().map(|&number| {
            (
                key_of(transfer_index, number),
                transfer_index.position(number),
            )
        }));
        for (key, at) in &rows {
            let (key, value) = (key.as_bytes(), position(*at));
            tally.add(seed.row(key, &value));
            sink.put(key, &value)?;
        }
    }
    sink.end()?;
    Ok(tally)
}

fn key_of(transfer_index: &TransferIndex, number: u32) -> IdKey {
    IdKey::new(transfer_index.id(number))
}

/// Returns the slot numbers of all transfers, sorted by the keys of their ids ([`IdKey`]). For speed, this function first sorts
/// integers. Each integer consists of the 12 bytes that follow the common prefix of all ids, and the slot number. The few slots
/// with the same 12 bytes are then sorted by their whole keys.
fn slots_by_key(transfer_index: &TransferIndex) -> Vec<u32> {
    let skip = common_prefix(transfer_index);
    let mut packed: Vec<u128> = (0u32..)
        .zip(transfer_index.ids())
        .map(|(number, (id, _))| {
            let mut bytes = [0; 16];
            // The key of an id with more than 40 bytes contains only the first 8 bytes of the id. The rest of the key is a hash.
            // Without computing the hash, only these 8 bytes can be compared.
            let part = if id.len() > 40 {
                &id[skip.min(8)..8]
            } else {
                &id[skip..]
            };
            let len = part.len().min(12);
            bytes[..len].copy_from_slice(&part[..len]);
            u128::from_be_bytes(bytes) | u128::from(number)
        })
        .collect();
    packed.sort_unstable();
    let mut slots: Vec<u32> = packed.iter().map(|packed| low(*packed)).collect();
    let mut start = 0;
    for run in packed.chunk_by(|a, b| a >> 32 == b >> 32) {
        let end = start + run.len();
        if run.len() > 1 {
            slots[start..end]
                .sort_by_cached_key(|&slot| key_of(transfer_index, slot).as_bytes().to_vec());
        }
        start = end;
    }
    slots
}

/// Returns the last 32 bits of a number.
fn low(packed: u128) -> u32 {
    u32::try_from(packed & u128::from(u32::MAX)).expect("32 bits are left")
}

/// Returns the length of the common prefix of all ids, in bytes. If an id has more than 40 bytes, the result is at most 8,
/// because the key of such an id contains only its first 8 bytes.
fn common_prefix(transfer_index: &TransferIndex) -> usize {
    let mut ids = transfer_index.ids().map(|(id, _)| id);
    let first = ids.next().unwrap_or_default();
    let mut common = first.len();
    let mut has_long = first.len() > 40;
    for id in ids {
        has_long |= id.len() > 40;
        common = id
            .iter()
            .zip(&first[..common])
            .take_while(|(a, b)| a == b)
            .count();
    }
    if has_long { common.min(8) } else { common }
}

/// Writes the transfer lists of the accounts, and then those of the pairs of metadata. A transfer
/// list consists of the journal positions of its transfers. The key of a row contains the number of
/// the transfer list and the first position. The value contains the following positions.
fn write_transfer_lists(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
) -> Result<(), Fault> {
    // Each integer consists of an account number and a slot number. Sorting the integers groups the transfers by account and
    // keeps their order.
    let mut postings: Vec<u64> = transfer_index
        .posted()
        .flat_map(|(number, accounts)| {
            accounts.map(|account| u64::from(account) << 32 | u64::from(number))
        })
        .collect();
    let mut pairs: Vec<(u64, u32)> = transfer_index.pairs().collect();
    // Holds and voids are in lists although they have no postings.
    if postings.is_empty() && pairs.is_empty() {
        return Ok(());
    }
    postings.sort_unstable();
    let mut sink = Sink::new(core, Table::History, "history", large);
    let (mut row, mut positions) = (Vec::new(), Vec::new());
    let mut put = |list, positions: &[Position]| {
        row.clear();
        for two in positions.windows(2) {
            push_list(two[0], two[1], &mut row);
        }
        let key = list_key(list, positions[0]);
        sink.put(&key, &row)
    };
    let max = core.tuning.list_row_max;
    for account in postings.chunk_by(|a, b| a >> 32 == b >> 32) {
        for part in account.chunks(max) {
            let slots = part.iter().map(|posting| low((*posting).into()));
            positions.clear();
            positions.extend(slots.map(|slot| transfer_index.position(slot)));
            put(account[0] >> 32, &positions)?;
        }
    }
    pairs.sort_unstable();
    for pair in pairs.chunk_by(|a, b| a.0 == b.0) {
        for part in pair.chunks(max) {
            positions.clear();
            positions.extend(part.iter().map(|(_, slot)| transfer_index.position(*slot)));
            put(pair[0].0, &positions)?;
        }
    }
    sink.end()
}

/// Adds the ids in `transfer_index` to `filter`, and stores its new rows: see [`Filter::add`].
fn write_filter(
    core: &Core,
    transfer_index: &TransferIndex,
    filter: &mut Filter,
    indexed: &mut Indexed,
    stamp: &mut DbBatch<'_>,
) -> Result<(), Fault> {
    let seed = core.read()?.seed;
    let hashes = transfer_index.ids().map(|(id, _)| seed.hash(id));
    filter.add(hashes, core.tuning.filter, indexed, stamp, |key, value| {
        core.point("filters:part")?;
        let mut batch = core.db.batch();
        batch.put(Table::Filter, key, value);
        core.db.write(batch)
    })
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
            live.index
        };
        core.point("balances:copied")?;
        core.wait_written(newest)?;
        core.db.write(batch)?;
        core.point("balances:written")?;
    }
    Ok(())
}
