//! Application of log entries: the state machine executes the commands on the state in memory, and the results are written to the
//! tables in batches.
//!
//! The state in memory is locked for writing while one entry is applied, but not while the batch is built and written. Readers
//! therefore wait for at most one entry, and never see a partly applied entry. Results that are not in the tables yet are in the
//! overlay, a part of the state in memory. Readers may see these results before they are durable. This is safe, because the
//! entries are committed: results that are lost in a crash are computed again.
//!
//! The results of small entries stay in the overlay until enough of them fill a batch. Code that needs the results in the tables
//! calls [`Core::write_overlay`] first.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_machine::hold_state::{Hold, HoldChange, pending_row, timer_key};
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::row_write::{RowBefore, RowKey, RowValue, RowWrite};
use quorate_machine::store::timers_in_rows;
use quorate_machine::store::{KeyVisitor, parse_mark};
use quorate_machine::timers::{Clock, Upcoming};
use quorate_machine::{
    Account, AuxiliaryRow, Balance, COUNTER_KEY, DecodedEntry, Fault, KeyRange, KeyRecord, KvMeta,
    Ledger, Left, NewTransfer, OldReply, Outcome, Position, Record, Reply, Store, StoredReply,
    TransferStub, is_left_key, left_key,
};
use quorate_machine::{Referred, Sequel, next_due};

use super::ahead::Ahead;
use super::fetched_holds::FetchedHolds;
use super::index_flush::Flusher;
use super::key_scan::KeyScanner;
use super::old_ids::OldIds;
use crate::state::core::{ApplierState, Core};
use crate::state::db::anchors::Anchored;
use crate::state::db::journal::EntryRows;
use crate::state::db::layout::KvCell;
use crate::state::db::meta::{AppliedRow, MembershipRow, Origin, Tallies};
use crate::state::db::{DbBatch, Table, meta, wait_for_disk};
use crate::state::handle::State;
use crate::state::memory::cache::CachedKey;
use crate::state::memory::derive::Reach;
use crate::state::memory::gaps::OpenPause;
use crate::state::memory::live::Live;
use crate::state::memory::old_values::OpenHold;
use crate::state::memory::overlay::Overlay;
use crate::state::options::MARK_BYTES;
use crate::state::stubs::StubReader;
use crate::{Kind, LogEntry};

/// Approximate memory that an entry takes in the overlay in addition to its records, in bytes. Entries without records must count, too.
const ENTRY_BYTES: usize = 128;
/// Maximum size of a buffer for records that is kept for the next entries, in bytes.
const SPARE_BYTES_MAX: usize = 8 << 20;

impl State {
    /// Applies `entries` in order, and writes the results to the database once enough of them have accumulated. Returns one `Vec<Reply>` for each entry, which contains
    /// the replies to the entry's commands. The `Vec` is empty for an entry without commands. This call blocks the thread. Only
    /// one thread may apply entries at a time.
    ///
    /// When enough data has accumulated, this call starts an index flush. If the previous index
    /// flush is still running, entries are applied until twice that amount has accumulated. This
    /// call then waits until the previous index flush has finished. Before that, it [pauses](super::pacing).
    ///
    /// # Errors
    /// If an entry cannot be applied or its results cannot be written. The node must then stop.
    pub fn apply(&self, entries: &[LogEntry]) -> Result<Vec<Vec<Reply>>, Fault> {
        let engine = self.engine();
        let core = &engine.core;
        let mut writer = core.writer.lock();
        let before = engine.flusher.backlog(&writer, &*core.read()?);
        let applied = core.apply_all(&mut writer, &engine.flusher, entries);
        let replies = applied.map_err(|fault| core.fail(fault))?;
        let backlog = engine.flusher.backlog(&writer, &*core.read()?);
        // The index flush may need this lock.
        drop(writer);
        engine.flusher.yield_for(backlog.pause_since(before));
        Ok(replies)
    }

    /// Applies `entries` as [`State::apply`] does, if only the state in memory must change. Returns `None` without an effect otherwise.
    /// This call is quick, so async threads can use it. If the state must read an old row from the disk, the other tasks of the thread
    /// move to another thread first.
    pub fn apply_in_memory(&self, entries: &[LogEntry]) -> Option<Result<Vec<Vec<Reply>>, Fault>> {
        /// The journal records and the changed rows of small commands take about this many times the size of the commands.
        const GROWTH: usize = 4;
        /// More commands than this would keep other tasks from the thread for too long.
        const QUICK_BYTES_MAX: usize = 32 << 10;
        let bytes: usize = entries.iter().map(|entry| entry.body.len()).sum();
        if bytes >= QUICK_BYTES_MAX {
            return None;
        }
        let engine = self.engine();
        let core = &engine.core;
        let mut writer = core.writer.try_lock()?;
        {
            // A reader may hold the lock for long, for example to add up all balances.
            let live = core.try_write()?;
            let room = core.tuning.overlay_bytes_max.saturating_sub(GROWTH * bytes);
            if !live.overlay.fits(room) || engine.flusher.is_due(&writer, &live) {
                return None;
            }
        }
        let applied = core.check().and_then(|()| {
            let each = entries.iter().map(|entry| {
                // The entries before this one can have copied large values, however small they are.
                if core.read()?.overlay.bytes >= core.tuning.batch_bytes_max {
                    wait_for_disk(|| core.write_out(&mut writer))?;
                }
                core.apply_one(&mut writer, entry)
            });
            each.collect()
        });
        Some(applied.map_err(|fault| core.fail(fault)))
    }

    /// Returns the log time at which the next entry is needed, even if it has no commands, because something ends by itself. Returns
    /// `None` if there is no such time, or if the state is in use now.
    pub fn next_due(&self) -> Result<Option<u64>, Fault> {
        self.try_next_due().unwrap_or(Ok(None))
    }

    /// Does the same as [`State::next_due`], but returns no result if the state is in use now.
    pub fn try_next_due(&self) -> Option<Result<Option<u64>, Fault>> {
        let core = self.core();
        let time_ns = core.applied.lock().time_ns;
        // The caller asks regularly, and must not make readers wait.
        let mut live = core.try_write()?;
        let mut applier = Applier::new(&core, &mut live, EntryRows::default());
        Some(next_due(&mut applier, time_ns))
    }
}

impl Core {
    /// Writes all results that are only in memory to the tables. After a fault, these results cannot be trusted, and are applied again
    /// at the next start.
    pub fn write_overlay(&self) -> Result<(), Fault> {
        if self.check().is_err() {
            return Ok(());
        }
        let index = self.read()?.index;
        self.wait_written(index)
    }

    /// Returns once the tables contain the results of all entries up to `index`, which must already be applied. Writes these
    /// results if no other thread does.
    pub fn wait_written(&self, index: u64) -> Result<(), Fault> {
        /// Pause between two checks for a fault, while another thread applies entries.
        const CHECK: Duration = Duration::from_millis(100);
        // The index is that of the state in memory. The last applied entry, which is recorded a little later, must not decide.
        let is_written = || {
            let written = *self.written.lock();
            written.map_or_else(
                || self.applied.lock().log_id.is_none(),
                |written| written.index >= index,
            )
        };
        while !is_written() {
            self.check()?;
            self.point("wait")?;
            // The thread that applies entries may hold this lock while it waits for the thread of
            // an index flush, which calls this function. It has written all results by then, so the
            // next check of the index ends the loop.
            if let Some(mut writer) = self.writer.try_lock_for(CHECK) {
                self.write_out(&mut writer)
                    .map_err(|fault| self.fail(fault))?;
            }
        }
        Ok(())
    }

    fn apply_all(
        &self,
        writer: &mut ApplierState,
        flusher: &Arc<Flusher>,
        entries: &[LogEntry],
    ) -> Result<Vec<Vec<Reply>>, Fault> {
        self.check()?;
        let mut replies = Vec::with_capacity(entries.len());
        for entry in entries {
            replies.push(self.apply_one(writer, entry)?);
            // A node that catches up with the leader applies thousands of entries in one call. The results are therefore written
            // whenever they are large enough for a batch.
            if self.read()?.overlay.bytes >= self.tuning.batch_bytes_max {
                self.write_out(writer)?;
            }
        }
        if !self.read()?.overlay.fits(self.tuning.overlay_bytes_max) {
            self.write_out(writer)?;
        }
        flusher.start_if_due(writer)?;
        Ok(replies)
    }

    fn apply_one(&self, writer: &mut ApplierState, entry: &LogEntry) -> Result<Vec<Reply>, Fault> {
        let index = entry.id.index;
        let (last, last_time_ns, digest) = {
            let applied = self.applied.lock();
            (applied.log_id, applied.time_ns, applied.digest)
        };
        if last.is_some_and(|last| index <= last.index) {
            return Err(Fault::new(format!(
                "log entry {index} cannot be applied after entry {last:?}"
            )));
        }
        let (mut replies, mut progress) = (Vec::new(), None);
        match entry.kind {
            Kind::Blank | Kind::Membership => {
                self.write()?.index = index;
                self.index.store(index, Ordering::Release);
            }
            Kind::Commands => {
                let mut rows = writer.spare.pop().unwrap_or_default().restart(index);
                rows.reserve_for(entry.body.len());
                let start = Instant::now();
                let (outcome, rows) = self.decide(entry, rows, last_time_ns, &mut writer.pause)?;
                let decided = self.counters.decide_ns.since(start);
                if outcome.cluster_version > self.cluster_version.load(Ordering::Acquire) {
                    self.cluster_version
                        .store(outcome.cluster_version, Ordering::Release);
                    writer.version_raised = true;
                }
                replies = outcome.replies;
                progress = Some((outcome.time_ns, rows.digest(&digest)));
                self.counters.digest_ns.since(decided);
                self.counters.entries.add(1);
            }
        }
        // Everything changes under one lock, so that no reader combines the digest of one entry with the id of another.
        let mut applied = self.applied.lock();
        applied.log_id = Some(entry.id);
        if let Some((time_ns, digest)) = progress {
            (applied.time_ns, applied.digest) = (time_ns, digest);
        }
        if entry.kind == Kind::Membership {
            writer.membership_changed = true;
            applied.membership = Some(entry.body.clone());
        }
        Ok(replies)
    }

    /// Lets the state machine apply an entry with commands, and makes the result visible to readers.
    fn decide(
        &self,
        entry: &LogEntry,
        rows: EntryRows,
        last_time_ns: u64,
        pause: &mut OpenPause,
    ) -> Result<(Outcome, Arc<EntryRows>), Fault> {
        let index = entry.id.index;
        if index == 0 {
            return Err(Fault::new(
                "log entry 0 has commands; it must be a membership",
            ));
        }
        let decoded = DecodedEntry::new(&entry.body, index)?;
        let mut old_ids = OldIds::look_up(self, &decoded)?;
        let mut live = self.write()?;
        old_ids.keep_notes(&mut live.overlay)?;
        let slots_before = live.transfer_index.next_slot();
        let mut applier = Applier::new(self, &mut live, rows);
        applier.old_ids = old_ids;
        let decided = quorate_machine::apply(&decoded, entry.id.term, last_time_ns, &mut applier);
        let is_of_ledger = applier.first_of_ledger.is_some();
        let (refused, mut rows) = (applier.refused, applier.into_rows());
        match decided {
            Ok(outcome) => {
                assert!(
                    outcome.time_ns > last_time_ns,
                    "log time rises with each entry"
                );
                rows.time_ns = outcome.time_ns;
                let rows = Arc::new(rows);
                let transfers = live.transfer_index.next_slot() - slots_before;
                self.counters.posted.add(transfers - refused);
                self.counters.refused.add(refused);
                if is_of_ledger {
                    *pause = OpenPause::default();
                } else if let Some(entries) = pause.extend(index, rows.bytes()) {
                    self.ledger_pauses.lock().add(entries, 0);
                }
                live.end_entry(index, outcome.time_ns);
                live.begin_version(outcome.cluster_version, index, outcome.time_ns);
                self.index.store(index, Ordering::Release);
                // A batch of repetitions has no records, but keeps the room that was reserved for them.
                live.overlay.bytes += ENTRY_BYTES + rows.bytes().max(entry.body.len());
                live.overlay.entries.insert(index, Arc::clone(&rows));
                Ok((outcome, rows))
            }
            Err(fault) => {
                // Half of the entry may be applied. The flag is set before the lock is released, so no reader sees that half.
                live.broken = true;
                Err(fault)
            }
        }
    }

    /// Writes the results in the overlay to the tables in one batch, and empties the overlay.
    pub fn write_out(&self, writer: &mut ApplierState) -> Result<(), Fault> {
        // After a failed write, the checksums in memory already include these results. They must not be written again.
        self.check()?;
        let membership_changed = std::mem::take(&mut writer.membership_changed);
        let version_raised = std::mem::take(&mut writer.version_raised);
        let start = Instant::now();
        // The overlay counts each value twice, as the batch stores it: in the journal and in its row.
        let mut batch = self.db.batch_for(self.read()?.overlay.bytes);
        let (journal_bytes, hashes) = {
            // A read lock is enough, because the state in memory does not change here. Other readers can therefore continue.
            let live = self.read()?;
            let tallies = writer.tallies;
            let hashes = put_rows(&mut batch, &live, &mut writer.tallies);
            if writer.tallies != tallies {
                meta::put(&mut batch, &writer.tallies);
            }
            let journal_bytes = put_journal(&mut batch, &live.overlay);
            put_anchors(&mut batch, &live);
            live.own_days.lock().put(&mut batch, live.index);
            if !live.overlay.replies.in_order.is_empty() {
                meta::put(&mut batch, &live.replies.row);
            }
            let applied = self.applied.lock();
            // This row must be in the batch of the results. Otherwise, a start after a crash could skip entries or apply them
            // twice.
            let row = AppliedRow {
                log_id: applied.log_id,
                progress: live.progress(applied.time_ns, applied.digest),
            };
            meta::put(&mut batch, &row);
            if mutants::on(Mutant::StateNotAtomic) {
                let mut early = self.db.batch();
                meta::put(&mut early, &row);
                self.db.write(early)?;
                self.db.flush()?;
            }
            if let (true, Some(membership)) = (membership_changed, &applied.membership) {
                meta::put(&mut batch, &MembershipRow(membership.to_vec()));
            }
            if version_raised {
                let format = meta::format(self.cluster_version.load(Ordering::Acquire));
                let seed = live.seed;
                meta::put(&mut batch, &Origin { format, seed });
                if let Some(searchable) = &live.searchable {
                    meta::put(&mut batch, searchable);
                }
            }
            if let Some(lists) = &live.step_lists
                && live.overlay.entries.contains_key(&lists.0.after)
            {
                meta::put(&mut batch, lists);
            }
            if let Some(lists) = &live.class_lists
                && live.overlay.entries.contains_key(&lists.0.after)
            {
                meta::put(&mut batch, lists);
            }
            if let Some(paged) = &live.holds.paged
                && live.overlay.entries.contains_key(&paged.after)
            {
                meta::put(&mut batch, paged);
            }
            (journal_bytes, hashes)
        };
        let encoded = self.counters.encode_ns.since(start);
        self.point("apply:decided")?;
        self.db.write(batch)?;
        self.counters.write_ns.since(encoded);
        self.counters.journal_bytes.add(journal_bytes);
        self.point("apply:written")?;
        let before = writer.journal_bytes;
        writer.journal_bytes += journal_bytes;
        if before / MARK_BYTES < writer.journal_bytes / MARK_BYTES {
            let applied = self.applied.lock();
            if let Some(id) = applied.log_id {
                self.catalog.add_mark(id.index, applied.digest);
            }
        }
        // The overlay is emptied only now that the tables have its rows, so a reader always finds a row in one of the two.
        let overlay = {
            let mut live = self.write()?;
            let mut overlay = std::mem::take(&mut live.overlay);
            let cells = Arc::unwrap_or_clone(std::mem::take(&mut overlay.kv));
            assert_eq!(cells.len(), hashes.len(), "each changed key has one hash");
            for ((key, cell), hash) in cells.into_iter().zip(hashes) {
                match cell {
                    Some(cell) => live.keys.set(&key, CachedKey::unread(cell, hash)),
                    None => live.keys.remove(&key),
                }
            }
            for (key, row) in &overlay.rows {
                live.stored_rows.update(key, row);
            }
            if let Some(row) = overlay.rows.remove(COUNTER_KEY) {
                live.stored_counter = row.value.map(|value| value.to_vec());
            }
            // Under the same lock, so that no reader puts an older row into the cache.
            let applied = self.applied.lock().log_id;
            let last = applied.map_or(0, |id| id.index);
            assert_eq!(
                last, live.index,
                "no entry is applied while the overlay is written"
            );
            *self.written.lock() = applied;
            overlay
        };
        let mut names = self.names.lock();
        overlay
            .accounts
            .iter()
            .for_each(|(id, number)| names.set(id, *number));
        writer.spare.extend(
            overlay
                .entries
                .into_values()
                .filter_map(Arc::into_inner)
                .filter(|rows| rows.bytes() <= SPARE_BYTES_MAX)
                .take(2),
        );
        writer.spare.truncate(2);
        Ok(())
    }
}

/// Adds the changed rows of accounts, ledgers and keys to `batch`. Also updates the table checksums, although the batch is written
/// later. This is safe, because the node writes nothing more if that write fails. Returns the hash of the row of each changed key, or 0
/// for a removed key.
fn put_rows(batch: &mut DbBatch<'_>, live: &Live, tallies: &mut Tallies) -> Vec<u64> {
    let (seed, overlay) = (live.seed, &live.overlay);
    tallies.merge(&overlay.tallies);
    overlay.put_auxiliary_rows(batch, seed, &mut tallies.replies);
    let mut hashes = Vec::with_capacity(overlay.kv.len());
    live.changed_rows(|table, key, value| {
        batch.set(table, key, value);
        // The checksum changes of replies are already in the overlay.
        if table == Table::KeyedCommand {
            return;
        }
        let hash = value.map_or(0, |value| seed.row(key, value));
        if table == Table::Kv {
            hashes.push(hash);
        }
        if let (Some(tally), Some(_)) = (tallies.of(table), value) {
            tally.add(hash);
        }
    });
    hashes
}

/// Adds the new anchors to `batch`, and the row that says for which entries they are complete.
fn put_anchors(batch: &mut DbBatch<'_>, live: &Live) {
    for (key, value) in live.overlay.anchor_rows() {
        batch.put(Table::Meta, &key, &value);
    }
    let (after, last) = (live.anchored_after, live.index);
    meta::put(batch, &Anchored { after, last });
}

/// Adds the journal rows of the overlay to `batch`. Returns the size of these rows in bytes.
fn put_journal(batch: &mut DbBatch<'_>, overlay: &Overlay) -> u64 {
    let mut value = Vec::new();
    let mut bytes = 0;
    for rows in overlay.entries.values() {
        let mut from = Some(0);
        while let Some(start) = from {
            let (key, next) = rows.chunk(start, &mut value);
            batch.put(Table::Journal, &key, &value);
            bytes += (key.len() + value.len()) as u64;
            from = next;
        }
    }
    bytes
}

/// Returns whether readers need the old values of the auxiliary rows that `record` writes. Notes and the sums of a close
/// are written once, and leases are read under one lock.
fn has_rows_for_readers(record: &Record<'_>) -> bool {
    match record {
        Record::Changed(_) | Record::CreditLimit(_) | Record::Step(_) => true,
        Record::LedgerRow(key, _) => parse_mark(key).is_some() || is_left_key(key),
        _ => false,
    }
}

/// The reversal of one change to an auxiliary row, a hold or pending sums.
enum Undo {
    Row(RowWrite),
    /// The arguments of [`Holds::undo`](crate::state::memory::holds::Holds::undo).
    Hold(Hold, Option<Hold>),
    Pending(AccountNumber, Balance),
}

/// Gives the state machine access to the state while it applies an entry. Recent data is in memory, and old data is in the
/// tables.
pub(in crate::state) struct Applier<'a> {
    core: &'a Core,
    live: &'a mut Live,
    /// Journal records of this entry so far.
    rows: EntryRows,
    /// Number of refused transfers in `rows`. This number never decreases, because refused transfers are never undone.
    refused: u64,
    /// The latest mark of the state machine. Earlier records are never undone.
    mark: Cell<Option<u32>>,
    /// The reversals of the later changes. Each has the number of its record.
    undos: Vec<(u32, Undo)>,
    fetched: FetchedHolds,
    /// Number of the first record in `rows` that belongs to the books.
    first_of_ledger: Option<u32>,
    stubs: StubReader,
    ahead: Ahead,
    old_ids: OldIds<'a>,
    scanner: KeyScanner,
}

impl<'a> Applier<'a> {
    pub(in crate::state) fn new(
        core: &'a Core,
        live: &'a mut Live,
        rows: EntryRows,
    ) -> Applier<'a> {
        Applier {
            core,
            live,
            rows,
            refused: 0,
            mark: Cell::new(None),
            undos: Vec::new(),
            fetched: FetchedHolds::default(),
            first_of_ledger: None,
            stubs: StubReader::default(),
            ahead: Ahead::default(),
            old_ids: OldIds::default(),
            scanner: KeyScanner::default(),
        }
    }

    /// Returns the journal records of the entry.
    pub(in crate::state) fn into_rows(self) -> EntryRows {
        self.rows
    }

    /// Returns the record at `at` if it is not in the tables yet.
    fn recent(&self, at: Position) -> Option<&[u8]> {
        match at.index == self.rows.index {
            true => self.rows.record(at.record),
            false => self.live.overlay.entries.get(&at.index)?.record(at.record),
        }
    }

    /// Reads what is left of the transfers that the steps in `batch` refer to. Reading these rows
    /// together and in order costs less than reading them one by one.
    fn fetch_remainders(&mut self, batch: &[NewTransfer<'_>]) -> Result<(), Fault> {
        /// Fewer rows do not pay for the change of thread in [`wait_for_disk`].
        const STEPS_MIN: usize = 32;
        let mut earlier = Vec::from_iter(batch.iter().filter_map(|transfer| transfer.step.of()));
        if earlier.len() < STEPS_MIN {
            return Ok(());
        }
        earlier.sort_unstable();
        earlier.dedup();
        let holds = &self.live.holds;
        let is_in_page = |at: &Position| holds.is_paged(*at) && holds.open.contains(*at);
        let (in_pages, earlier): (Vec<_>, Vec<_>) = earlier.into_iter().partition(is_in_page);
        self.fetched.fetch(&self.core.db, holds, in_pages)?;
        let keys = Vec::from_iter(earlier.into_iter().map(|of| RowKey::new(&left_key(of))));
        for (key, stored) in self.core.stored_auxiliary_rows(keys)? {
            self.live.overlay.keep_row(key, |_| Ok(stored))?;
        }
        Ok(())
    }

    /// Makes the changes of the `record` at `at` to holds and auxiliary rows.
    fn change_rows(&mut self, record: &Record<'_>, at: Position) -> Result<(), Fault> {
        if let Some(change) = record.hold_change(at) {
            self.change_hold(&change, at)?;
        }
        let keeps_old = has_rows_for_readers(record);
        for write in record.other_row_writes(at) {
            let old = self.live.write_row(&self.core.db, write)?;
            if keeps_old {
                let bytes = old.key.len() + old.value.as_deref().map_or(0, <[u8]>::len);
                let (key, value) = (old.key.clone(), old.value.clone());
                self.live.old.rows.push(at.index, key, value, bytes);
            }
            self.note_undo(at, Undo::Row(old));
        }
        Ok(())
    }

    fn write_row(&mut self, write: RowWrite, at: Position) -> Result<(), Fault> {
        let undo = self.live.write_row(&self.core.db, write)?;
        self.note_undo(at, Undo::Row(undo));
        Ok(())
    }

    /// Makes the `change` of the record at `at`. Once holds have pages, it stays in memory until the next index flush.
    fn change_hold(&mut self, change: &HoldChange, at: Position) -> Result<(), Fault> {
        let hold = change.hold;
        let pending = |side: usize| self.core.pending(self.live, hold.accounts[side]);
        let before = [pending(0)?, pending(1)?];
        if !hold.is_whole() {
            // The record can lack the earlier remainder, but the pending debits have changed by as much as the remainder.
            let other_holds = change.pending[0].debits.saturating_sub(hold.amount);
            let old = OpenHold {
                accounts: hold.accounts,
                left: Left {
                    ended: None,
                    amount: before[0].debits.saturating_sub(other_holds),
                    adjusted_end_ns: hold.is_adjusted().then_some(change.old_end_ns),
                },
            };
            self.live.old.holds.push(at.index, hold.at, old, 0);
        }
        if self.live.holds.is_paged(hold.at) {
            let recent = self.live.write_hold(hold);
            self.note_undo(at, Undo::Hold(hold, recent));
        } else {
            for write in hold.row_writes(change.old_end_ns) {
                self.write_row(write, at)?;
            }
        }
        for ((account, sums), before) in change.sums().zip(before) {
            self.live.old.pending.push(at.index, account, before, 0);
            if self.live.holds.is_paged(at) {
                self.note_undo(at, Undo::Pending(account, before));
                self.live.write_pending(account, sums);
            } else {
                self.write_row(pending_row(account, sums), at)?;
            }
        }
        Ok(())
    }

    #[inline]
    fn note_undo(&mut self, at: Position, undo: Undo) {
        if let Some(mark) = self.mark.get() {
            if self.undos.last().is_some_and(|(record, _)| *record < mark) {
                self.undos.clear();
            }
            self.undos.push((at.record, undo));
        }
    }

    fn undo(&mut self, undo: Undo) -> Result<(), Fault> {
        match undo {
            Undo::Row(old) => drop(self.live.write_row(&self.core.db, old)?),
            Undo::Hold(hold, before) => self.live.holds.undo(&hold, before),
            Undo::Pending(account, sums) => self.live.write_pending(account, sums),
        }
        Ok(())
    }

    /// Returns the hold at `at` if it is open and belongs in a page.
    fn open_hold(&self, at: Position) -> Result<Option<Hold>, Fault> {
        let holds = &self.live.holds;
        if !holds.is_paged(at) {
            return Ok(None);
        }
        let hold = match self.fetched.get(holds, at) {
            None if holds.open.contains(at) => self.core.paged_hold(self.live, at)?,
            known => known,
        };
        Ok(hold.filter(Hold::is_open))
    }

    /// Returns a `part` of the row of `key`, as it is in the tables. Returns `None` if the tables do not contain the key. Most callers
    /// need no copy of the value, which would cost an allocation.
    fn cached_key<T>(
        &mut self,
        key: &[u8],
        part: impl Fn(&CachedKey) -> T,
    ) -> Result<Option<T>, Fault> {
        if let Some(found) = self.live.keys.read(key, &part) {
            return Ok(Some(found));
        }
        let Some(row) = self.core.db.get(Table::Kv, key)? else {
            return Ok(None);
        };
        let cell = KvCell::read(&self.core.db, key, &row)?;
        let cached = CachedKey::new(cell, self.live.seed.row(key, &row));
        let found = part(&cached);
        self.live.keys.set(key, cached);
        Ok(Some(found))
    }

    /// Prepares the `change` of a key.
    fn before_change(&mut self, change: &KeyRecord<'_>) -> Result<(), Fault> {
        match *change {
            // The first version of a key does not replace a row.
            KeyRecord::Put(put) if put.meta.version > 1 => self.replace(put.key)?,
            KeyRecord::Put(put) => self.scanner.note_created(put.key),
            KeyRecord::Deleted { key, .. } => self.replace(key)?,
            KeyRecord::Was(_) => {}
        }
        Ok(())
    }

    /// Removes the old row of `key` from the table checksum before the key changes. If the overlay already contains a change of
    /// the key, does nothing, because that change has already removed the old row. This function finds the hash of the old row in
    /// the cache, because every command that changes a key has just looked it up.
    fn replace(&mut self, key: &[u8]) -> Result<(), Fault> {
        if self.live.overlay.kv.contains_key(key) {
            return Ok(());
        }
        if let Some(hash) = self.cached_key(key, |cached| cached.hash)? {
            self.live.overlay.tallies.keys.remove(hash);
        }
        Ok(())
    }
}

impl Store for Applier<'_> {
    fn ledger_count(&self) -> LedgerNumber {
        self.live.ledger_count()
    }

    #[inline]
    fn ledger(&self, number: LedgerNumber) -> Option<Ledger> {
        Some(self.live.ledger(number)?.ledger)
    }

    fn ledger_asset(&self, number: LedgerNumber) -> Option<&str> {
        Some(&self.live.ledger(number)?.fixed.asset)
    }

    fn find_ledger(&self, id: &str) -> Option<LedgerNumber> {
        self.live.ledger_numbers.get(id).copied()
    }

    fn account_count(&self) -> AccountNumber {
        self.live.account_count()
    }

    #[inline]
    fn load_account(&self, number: AccountNumber) -> Result<Option<Account>, Fault> {
        self.live.accounts.get(&self.core.db, number)
    }

    fn find_account(&mut self, id: &str) -> Result<Option<AccountNumber>, Fault> {
        match self.live.overlay.accounts.get(id) {
            Some(number) => Ok(Some(*number)),
            None => self.core.find_account(id),
        }
    }

    fn account_id(&mut self, number: AccountNumber) -> Result<String, Fault> {
        match self.live.overlay.account_rows.get(&number) {
            Some(row) => Ok(row.id.clone()),
            None => Ok(self.core.account_fixed(number)?.id),
        }
    }

    fn expect(&mut self, batch: &[NewTransfer<'_>]) -> Result<(), Fault> {
        self.fetch_remainders(batch)?;
        self.ahead.expect(self.live, batch);
        if self.live.accounts.is_complete() {
            return Ok(());
        }
        self.live
            .accounts
            .fetch(&self.core.db, self.ahead.accounts())
    }

    #[inline]
    fn find_transfer(&mut self, id: &str) -> Result<Option<Position>, Fault> {
        self.core.counters.id_check(|| {
            let hash = self.live.seed.hash(id.as_bytes());
            self.ahead.asked(self.live, hash);
            // Recent ids reach the filter only with their index flush. If it were asked first, a repetition would be posted
            // again.
            if let Some(at) = self.live.find_recent(hash, id) {
                return Ok(Some(at));
            }
            if !self.live.filter.may_contain(hash, id) {
                return Ok(None);
            }
            match self.old_ids.get(hash, id) {
                Some(at) => Ok(at),
                None => self.core.find_indexed(id, self.live.filter.keys_of(id)),
            }
        })
    }

    fn record(&mut self, at: Position) -> Result<Vec<u8>, Fault> {
        let found = match self.recent(at) {
            Some(record) => Some(record.to_vec()),
            None => self.core.reply_record(at)?,
        };
        let row = format_args!("of the answer at {at}");
        self.core.db.intact(Table::History, row, found)
    }

    fn stub(&mut self, at: Position) -> Result<TransferStub, Fault> {
        if let Some(record) = self.recent(at) {
            return TransferStub::decode(record, at);
        }
        match self.old_ids.stub(at) {
            Some(stub) => Ok(stub.clone()),
            None => self.stubs.read(self.core, at),
        }
    }

    fn kv(&mut self, key: &str) -> Result<Option<KvMeta>, Fault> {
        if let Some(cell) = self.live.overlay.kv.get(key.as_bytes()) {
            return Ok(cell.as_ref().map(|cell| cell.meta));
        }
        self.cached_key(key.as_bytes(), |cached| cached.meta)
    }

    fn key_value(&mut self, key: &[u8], len_max: usize) -> Result<Option<Bytes>, Fault> {
        if let Some(cell) = self.live.overlay.kv.get(key) {
            let value = cell.as_ref().map(|cell| cell.value.clone());
            return Ok(value.filter(|value| value.len() <= len_max));
        }
        let Some(cached) = self
            .cached_key(key, CachedKey::clone)?
            .filter(|cached| cached.len <= len_max)
        else {
            return Ok(None);
        };
        if let Some(cell) = cached.cell() {
            return Ok(Some(cell.value));
        }
        // The value is usually about to be replaced.
        let row = self.core.db.get_uncached(Table::Kv, key)?;
        let row = row.as_deref().unwrap_or_default();
        Ok(Some(KvCell::read(&self.core.db, key, row)?.value))
    }

    fn scan_keys(&mut self, range: &KeyRange, each: &mut KeyVisitor<'_>) -> Result<(), Fault> {
        let Some(key) = range.single() else {
            let (db, newer) = (&self.core.db, &self.live.overlay.kv);
            return wait_for_disk(|| self.scanner.scan(db, newer, range, each));
        };
        let found = match self.live.overlay.kv.get(key) {
            Some(cell) => cell.as_ref().map(|cell| (cell.meta, cell.value.len())),
            None => self.cached_key(key, |cached| (cached.meta, cached.len))?,
        };
        if let Some((meta, value_len)) = found {
            each(key, meta, value_len);
        }
        Ok(())
    }

    fn find_reply(&mut self, key: &str) -> Result<Option<StoredReply>, Fault> {
        self.core.find_reply(self.live, key)
    }

    fn reply_count(&self) -> u64 {
        self.live.replies.row.count
    }

    fn oldest_reply_ns(&mut self) -> Result<Option<u64>, Fault> {
        let live = &mut *self.live;
        if live.replies.row.count > 0 && live.replies.oldest_ns.is_none() {
            let oldest = wait_for_disk(|| self.core.oldest_replies(live, u64::MAX, 1))?;
            live.replies.oldest_ns = oldest.first().map(|oldest| oldest.time_ns);
        }
        Ok(live.replies.oldest_ns)
    }

    fn oldest_replies(&mut self, until_ns: u64, max: u32) -> Result<Vec<OldReply>, Fault> {
        wait_for_disk(|| self.core.oldest_replies(self.live, until_ns, max))
    }

    fn row(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let key = RowKey::new(key);
        let row = self.live.load_row(&self.core.db, key, RowBefore::Unknown)?;
        Ok(row.value.as_deref().map(<[u8]>::to_vec))
    }

    fn referred(&mut self, at: Position) -> Result<Referred, Fault> {
        if let Some(hold) = self.open_hold(at)? {
            return Ok(hold.into());
        }
        let stub = self.stub(at)?;
        let left = if stub.sequel() == Sequel::OfHold && self.live.holds.is_paged(at) {
            self.core.left_of_hold(self.live, at, stub.amount)?
        } else {
            Left::of(self.row(&left_key(at))?.as_deref(), stub.amount)
        };
        Ok(Referred::new(&stub, left))
    }

    #[inline]
    fn pending(&mut self, account: AccountNumber) -> Result<Balance, Fault> {
        if let Some(sums) = self.live.holds.pending.get(account) {
            return Ok(sums);
        }
        let sums = self.core.pending(self.live, account)?;
        self.live.holds.pending.keep(account, sums);
        Ok(sums)
    }

    fn timers(
        &mut self,
        clock: Clock,
        due_ns: Range<u64>,
        max: usize,
    ) -> Result<Vec<RowKey>, Fault> {
        let mut keys = timers_in_rows(self, clock, due_ns.clone(), max)?;
        if clock == Clock::Log {
            let ending = self.core.ending_holds(&mut self.live.holds, due_ns, max)?;
            keys.extend(ending.into_iter().map(|(due_ns, at)| timer_key(due_ns, at)));
            keys.sort();
            keys.truncate(max);
        }
        Ok(keys)
    }

    fn upcoming(&mut self) -> &mut Upcoming {
        &mut self.live.upcoming
    }

    fn rows(&mut self, from: &[u8], to: &[u8], max: usize) -> Result<Vec<AuxiliaryRow>, Fault> {
        let rows = self.core.auxiliary_rows(self.live, from, to, max)?;
        for (key, value) in &rows {
            let stored = |_: &[u8]| Ok(Some(RowValue::new(value)));
            self.live.overlay.keep_row(RowKey::new(key), stored)?;
        }
        Ok(rows)
    }

    #[inline]
    fn append(&mut self, record: &Record<'_>) -> Result<Position, Fault> {
        let at = self.rows.push(record);
        if self.first_of_ledger.is_none() && record.is_of_ledger() {
            self.first_of_ledger = Some(at.record);
        }
        match record {
            Record::Transfer(transfer) => self.refused += u64::from(transfer.refusal != 0),
            // This must precede `derive`. Once the key is in the overlay, its old row would stay in the table checksum.
            Record::Key(change) => self.before_change(change)?,
            _ => {
                self.refused += u64::from(record.transfer().is_some_and(|new| new.refusal != 0));
                self.change_rows(record, at)?;
            }
        }
        self.live.derive(&self.core.db, record, at, Reach::APPLY)?;
        Ok(at)
    }

    fn record_count(&self) -> u32 {
        self.rows.len()
    }

    fn mark(&self) -> u32 {
        self.mark.set(Some(self.rows.len()));
        self.rows.len()
    }

    fn undo_to(&mut self, mark: u32) -> Result<(), Fault> {
        assert_eq!(Some(mark), self.mark.get(), "only the latest mark is valid");
        self.first_of_ledger.take_if(|first| *first >= mark);
        // A reversal restores the value from just before its record, so the newest record must be reversed first.
        while self.rows.len() > mark {
            let newest = self.rows.len() - 1;
            let bytes = self
                .rows
                .record(newest)
                .expect("records are counted without gaps");
            let record = Record::decode(bytes).expect("the applier has encoded it");
            match record.transfer() {
                Some(transfer) => self.live.roll_back(transfer, record.sides()),
                None => {
                    let changes_rows = self.undos.last().is_some_and(|(of, _)| *of == newest);
                    assert!(changes_rows, "{record:?} cannot be undone");
                }
            }
            while let Some((_, undo)) = self.undos.pop_if(|(record, _)| *record == newest) {
                if !mutants::on(Mutant::RowSurvivesChain) {
                    self.undo(undo)?;
                }
            }
            self.rows.pop();
        }
        Ok(())
    }
}
