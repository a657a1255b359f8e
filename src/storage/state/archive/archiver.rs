//! Keeps the journal within its retention limits. The leader proposes truncations
//! ([`State::next_truncation`](crate::state::State::next_truncation)), and the [`Archiver`] of each node then
//! archives the entries up to there. Old values of keys disappear. Ledger records move to a period
//! file, and leave transfer stubs behind.
//!
//! Archiving has the following steps. A crash between any two steps is harmless, for the reasons
//! that the list gives:
//! 1. Wait for an index flush beyond the truncation, because a start replays the journal from the
//!    last index flush.
//! 2. Scan the entries and check their digests. Write the period file, the stub rows and the kept
//!    replies. Nothing reads these while the floor is below them. After a crash, they are written
//!    again with the same bytes.
//! 3. Write the rows of the period and of the floor, and flush the memtables. Flushes of RocksDB
//!    are atomic, so if the floor is on the disk, the index flush and the rows of step 2 are on the
//!    disk, too.
//! 4. Delete the journal up to the floor. This takes effect on the disk at once, so it must follow the flush. Rows that are left are
//!    ignored, and are deleted later.
//!
//! Readers look in the journal first, and then at the floor. Each place is filled before the previous one is emptied, so they need no lock.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{
    Fault, Position, RETENTION_KEY, Record, Retention, parse_truncation_key, since,
    truncations_after,
};

use super::periods::{Block, Period, Stored, Writer};
use super::rows::{NewStub, StubRow, after, checksummed};
use crate::state::core::Core;
use crate::state::db::journal::{Chunk, Trail};
use crate::state::db::layout::{FIRST, KEPT_REPLIES, journal_key, list_key};
use crate::state::db::meta::{AppliedRow, Floor};
use crate::state::db::{Range, Table, anchors, meta};
use crate::state::options::MARK_BYTES;
use crate::state::write::index_flush::Flusher;
use crate::state::write::sink::Sink;

/// A truncation is due when the journal has twice the size of its limit, but at the latest when
/// this many bytes exceed the limit.
pub const TRUNCATION_BYTES: u64 = 256 << 20;
/// Maximum number of records in a block of a period file.
const BLOCK_RECORDS: usize = 64;
/// Priority of the thread that archives entries, as for the command `nice`.
const NICE: i32 = 10;

/// The retention limits of the journal, and how far a node has archived it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionStatus {
    /// Log index of the state that these values describe.
    pub index: u64,
    /// Limits of the journal.
    pub limits: Retention,
    /// Log index of the last archived entry, or 0.
    pub floor: u64,
    /// Log time of the last archived entry, in nanoseconds since 1970, or 0.
    pub floor_ns: u64,
    /// Log index of the next truncation whose entries this node has yet to archive.
    pub pending: Option<u64>,
    /// Approximate size of the retained part of the journal in bytes, including the newest entries,
    /// which are still in memory.
    pub journal_bytes: u64,
}

impl RetentionStatus {
    /// Returns the number of bytes by which the journal exceeds its size limit.
    pub fn backlog_bytes(&self) -> u64 {
        match self.limits.age_ns {
            Retention::FOREVER => 0,
            _ => self.journal_bytes.saturating_sub(self.limits.bytes),
        }
    }
}

impl Core {
    /// Returns the retention limits, and how far this node has archived the journal.
    pub fn retention(&self) -> Result<RetentionStatus, Fault> {
        let floor = self.catalog.floor();
        let in_table =
            self.journal_bytes(floor.index, u64::MAX) + self.db.unflushed_bytes(Table::Journal)?;
        let live = self.read()?;
        let recent = live.overlay.entries.values();
        let journal_bytes = in_table + recent.map(|rows| rows.bytes() as u64).sum::<u64>();
        let [from, to] = truncations_after(floor.index);
        let next = self.auxiliary_rows(&live, &from, &to, 1)?;
        Ok(RetentionStatus {
            index: live.index,
            limits: Retention::of(self.auxiliary_row(&live, RETENTION_KEY)?.as_deref())?,
            floor: floor.index,
            floor_ns: floor.progress.time_ns,
            pending: next.first().and_then(|(key, _)| parse_truncation_key(key)),
            journal_bytes,
        })
    }

    /// Returns the approximate size of the entries after `after` and up to `last` on the disk, in bytes.
    pub fn journal_bytes(&self, after: u64, last: u64) -> u64 {
        let [from, to] =
            [after, last.max(after)].map(|index| journal_key(index.saturating_add(1), 0));
        self.db.bytes_between(Table::Journal, &from, &to)
    }
}

/// The work up to the next truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextArchiving {
    /// Approximate size of its entries in the journal, or 0 if there is no such truncation.
    pub bytes: u64,
    /// Set if the journal is so far beyond its limit that the work must not wait.
    pub is_urgent: bool,
}

/// Progress of the removal of archived entries from the journal, since the database was opened.
#[derive(Debug, Default)]
struct Swept {
    /// Floor below which whole files were last dropped.
    dropped: u64,
    /// Floor up to which the remaining files need no rewrite.
    rewritten: u64,
    /// Time of the last rewrite.
    rewritten_at: Option<Instant>,
}

/// Archives the truncated entries of one database, and deletes them from its journal.
pub struct Archiver {
    core: Arc<Core>,
    flusher: Arc<Flusher>,
    /// Held during all steps, so that one period is archived at a time.
    swept: Mutex<Swept>,
    /// Set during step 4.
    is_sweeping: AtomicBool,
}

impl Archiver {
    /// Creates the archiver of `core`, whose index flushes `flusher` runs.
    pub fn new(core: Arc<Core>, flusher: Arc<Flusher>) -> Archiver {
        Archiver {
            core,
            flusher,
            swept: Mutex::default(),
            is_sweeping: AtomicBool::new(false),
        }
    }

    /// Describes the work of the next call of [`Archiver::archive_next`].
    pub fn next(&self) -> Result<NextArchiving, Fault> {
        let retention = self.core.retention()?;
        let bytes_up_to = |last| self.core.journal_bytes(retention.floor, last);
        Ok(NextArchiving {
            bytes: retention.pending.map_or(0, bytes_up_to),
            is_urgent: retention.backlog_bytes() >= self.core.tuning.urgent_bytes,
        })
    }

    /// Does the work of [`State::archive_next`](crate::state::State::archive_next).
    pub fn archive_next(&self, goes_on: &(dyn Fn() -> bool + Sync)) -> Result<bool, Fault> {
        let mut swept = self.swept.lock();
        self.core.db.probe();
        self.core.check()?;
        let retention = self.core.retention()?;
        let is_archived = match retention.pending {
            Some(last)
                if self.flusher.catch_up_to(last)?
                    || mutants::on(Mutant::FloorBeforeIndexFlush) =>
            {
                self.archive(last, retention.backlog_bytes(), goes_on)?
            }
            _ => false,
        };
        // A crash or a snapshot can leave archived rows behind, so they are also deleted once after
        // each start.
        self.is_sweeping.store(true, Ordering::SeqCst);
        let result = self.sweep(&mut swept);
        self.is_sweeping.store(false, Ordering::SeqCst);
        result.map(|()| is_archived)
    }

    /// Returns whether the archiver is deleting archived entries from the journal.
    pub fn is_sweeping(&self) -> bool {
        self.is_sweeping.load(Ordering::SeqCst)
    }

    /// Gives a running step a moment to end, so that the files of a closed state stay as they are.
    /// A longer step can safely be cut off.
    pub fn wait_briefly(&self) {
        drop(self.swept.try_lock_for(Duration::from_secs(2)));
    }

    /// Lets the next sweep rewrite the journal, however recent the last rewrite is.
    #[cfg(test)]
    pub fn end_rewrite_pause(&self) {
        self.swept.lock().rewritten_at = None;
    }

    /// Steps 2 and 3 for the entries up to `last`. The journal exceeds its size limit by `backlog`
    /// bytes. Returns false if the work has ended early.
    fn archive(
        &self,
        last: u64,
        backlog: u64,
        goes_on: &(dyn Fn() -> bool + Sync),
    ) -> Result<bool, Fault> {
        let core = &*self.core;
        // The removal of these replies must reach the tables before the floor does. Otherwise, a
        // crash could bring their keys back.
        let mut forgotten = core.read()?.replies.row.forgotten;
        // The same holds for the cluster version that permits newer stubs.
        let keeps_ids = core.cluster_version.load(Ordering::Acquire) >= since::LASTING_DETAILS;
        core.write_overlay()?;
        if mutants::on(Mutant::AnswerNotKept) {
            forgotten = Some(after(last));
        }
        let before = core.catalog.floor();
        // On a busy machine, a scan with low priority would take minutes. It therefore pauses when
        // the work becomes urgent. A thread cannot get its priority back, so another one goes on.
        let written = &core.counters.journal_bytes;
        let urgent_at = written.get() + core.tuning.urgent_bytes.saturating_sub(backlog);
        let is_urgent = || written.get() >= urgent_at;
        let mut scan = PeriodScan::new(core, before, last, forgotten, keeps_ids);
        let mut is_scanned = false;
        if !is_urgent() {
            is_scanned = on_own_thread(core, || {
                // On Linux, this changes only the calling thread. If it fails, the scan merely competes with other work.
                let _ = rustix::process::setpriority_process(None, NICE);
                scan.run(&|| goes_on() && !is_urgent())
            })?;
        }
        if !is_scanned && is_urgent() {
            is_scanned = on_own_thread(core, || scan.run(goes_on))?;
        }
        if !is_scanned {
            return Ok(false);
        }
        let (floor, period) = scan.finish()?;
        core.point("close:rows")?;
        // The floor and its period share a batch. A floor without the period would hide the entries, and name no file that has
        // them.
        let mut batch = core.db.batch();
        meta::put(&mut batch, &floor);
        if let Some((key, value)) = period.as_ref().map(Period::row) {
            batch.put(Table::Meta, &key, &value);
        }
        // Most of these replies were never kept. The removal is skipped unless some can be, because
        // it slows down later reads.
        let oldest_kept = before.replies.forgotten.unwrap_or(FIRST);
        if let Some(forgotten) =
            forgotten.filter(|at| before.replies.count > 0 && *at > oldest_kept)
        {
            let [from, to] = [FIRST, forgotten].map(|at| list_key(KEPT_REPLIES, at));
            batch.delete_range(Table::History, &from, &[&to[..], &[0]].concat());
        }
        core.db.write(batch)?;
        core.catalog.publish(floor, period);
        core.point("close:floor")?;
        Ok(true)
    }

    /// Deletes the journal and its anchors up to the floor, as far as `swept` says that this is
    /// still needed.
    fn sweep(&self, swept: &mut Swept) -> Result<(), Fault> {
        let core = &*self.core;
        let floor = core.floor();
        let end = journal_key(floor + 1, 0);
        let is_left = || {
            let mut rows = core
                .db
                .rows(Table::Journal, Range::from(&[]).to(&end), None);
            Ok::<_, Fault>(rows.next()?.is_some())
        };
        if swept.dropped < floor && is_left()? {
            // Files are dropped on the disk at once, while the floor and the stubs may still be only in the memtables.
            core.flush()?;
            core.point("close:flushed")?;
            // RocksDB includes the end of this range, so `end` could drop the first row of a retained entry.
            core.db
                .drop_files(Table::Journal, &journal_key(floor, u16::MAX))?;
            core.point("close:dropped")?;
        }
        if swept.dropped < floor {
            anchors::trim(&core.db, floor)?;
        }
        swept.dropped = floor;
        let is_recent = |at: Instant| at.elapsed() < core.tuning.rewrite_pause;
        if swept.rewritten >= floor || swept.rewritten_at.is_some_and(is_recent) {
            return Ok(());
        }
        // Some files have both archived and retained entries. While the journal is large, a later
        // truncation drops them whole. A small journal is rewritten instead, so that deleted values
        // leave the disk even if no truncation follows.
        if core.journal_bytes(floor, u64::MAX) > TRUNCATION_BYTES {
            swept.rewritten = floor;
            return Ok(());
        }
        // A rewrite keeps the rows that a reader's snapshot can see, so it is repeated after that read.
        let is_stored = || core.db.stores_key_below(Table::Journal, &end);
        if is_left()? || (!core.db.has_snapshots()? && is_stored()?) {
            let mut batch = core.db.batch();
            batch.delete_range(Table::Journal, &[], &end);
            core.db.write(batch)?;
            core.flush()?;
            core.db.compact(Table::Journal, &end);
            swept.rewritten_at = Some(Instant::now());
        }
        if !is_stored()? {
            swept.rewritten = floor;
        }
        Ok(())
    }
}

/// Runs `scan` on a new thread, and returns its result.
fn on_own_thread(
    core: &Core,
    scan: impl FnOnce() -> Result<bool, Fault> + Send,
) -> Result<bool, Fault> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("close".to_owned());
        let thread = thread.spawn_scoped(scope, scan).map_err(failed)?;
        let panicked = |_| core.fail(Fault::new("the thread that closes the journal panicked"));
        thread.join().map_err(panicked)?
    })
}

/// Checks that no entry up to `last` is missing or changed. `trail` has followed these entries. It goes on to the nearest entry whose
/// digest is known from its application. Returns false if `goes_on` has ended the check.
fn confirm(
    core: &Core,
    mut trail: Trail,
    last: u64,
    goes_on: &dyn Fn() -> bool,
) -> Result<bool, Fault> {
    let damaged = |what: String| core.db.damaged(Table::Journal, what);
    let (end, digest) = match core.catalog.mark_from(last) {
        Some(mark) => mark,
        None => {
            let row: AppliedRow = meta::get(&core.db)?.unwrap_or_default();
            (row.log_id.map_or(0, |id| id.index), row.progress.digest)
        }
    };
    let [from, to] = [last, end].map(|index| journal_key(index + 1, 0));
    let mut rows = core
        .db
        .rows(Table::Journal, Range::whole(&from).to(&to), None);
    // After a start there are no marks, so this scan reads the whole journal. It leaves marks for
    // the later truncations.
    let (mut found, mut bytes) = (Vec::new(), 0);
    while let Some((key, value)) = rows.next()? {
        if !goes_on() {
            return Ok(false);
        }
        let chunk = Chunk::read(&core.db, key, value)?;
        trail.follow(&chunk).map_err(damaged)?;
        bytes += value.len() as u64;
        if chunk.last && bytes >= MARK_BYTES {
            found.push((chunk.index, trail.digest));
            bytes = 0;
        }
    }
    if trail.digest != digest {
        let what = format!("an entry up to log index {end} is missing or changed");
        return Err(damaged(what));
    }
    core.catalog.renew_marks(found, last);
    Ok(true)
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "callers use it with `map_err`"
)]
fn failed(error: io::Error) -> Fault {
    Fault::new(format!("cannot write a period file: {error}"))
}

/// The scan of the entries that one truncation removes from the journal.
struct PeriodScan<'a> {
    core: &'a Core,
    /// The new floor. Its counts include the records so far.
    floor: Floor,
    period: Period,
    /// Key at which the scan of the journal goes on.
    next: Vec<u8>,
    /// Has followed the chunks before that key.
    trail: Trail,
    /// Replies up to this position have expired.
    forgotten: Option<Position>,
    /// Set if the stubs of holds get their ids.
    keeps_ids: bool,
    /// The file, from the first block on.
    file: Option<Writer>,
    /// The next block of the file, and the items of its stub row.
    blocks: [Block; 2],
    /// Number of records in this block, and their bytes in the journal.
    originals: (usize, Vec<u8>),
    /// Buffer for these bytes as the block gives them.
    read_back: Vec<u8>,
    stub_rows: Sink<'a>,
    replies: Sink<'a>,
}

impl<'a> PeriodScan<'a> {
    /// Prepares to archive the entries from the floor `before` up to `last`.
    fn new(
        core: &'a Core,
        before: Floor,
        last: u64,
        forgotten: Option<Position>,
        keeps_ids: bool,
    ) -> PeriodScan<'a> {
        let many = core.journal_bytes(before.index, last) >= core.tuning.ingest_archived_min;
        let number = core.catalog.last_period().map_or(0, |last| last.number) + 1;
        PeriodScan {
            core,
            floor: Floor {
                index: last,
                ..before
            },
            period: Period {
                number,
                after: before.index,
                last,
                ..Period::default()
            },
            next: journal_key(before.index + 1, 0).to_vec(),
            trail: Trail::after(before.progress.time_ns, before.progress.digest),
            forgotten,
            keeps_ids,
            file: None,
            blocks: Default::default(),
            originals: Default::default(),
            read_back: Vec::new(),
            stub_rows: Sink::new(core, Table::History, "short-rows", many),
            replies: Sink::new(core, Table::History, "answers", many),
        }
    }

    /// Scans and checks the entries. Returns false if `goes_on` has ended the scan. Another call
    /// then continues it.
    fn run(&mut self, goes_on: &dyn Fn() -> bool) -> Result<bool, Fault> {
        let core = self.core;
        let damaged = |what: String| core.db.damaged(Table::Journal, what);
        let to = journal_key(self.period.last + 1, 0);
        let range = Range::whole(&self.next).to(&to);
        let mut rows = core.db.rows(Table::Journal, range, None);
        while let Some((key, value)) = rows.next()? {
            if !goes_on() {
                return Ok(false);
            }
            let chunk = Chunk::read(&core.db, key, value)?;
            self.trail.follow(&chunk).map_err(damaged)?;
            for (at, bytes) in chunk.records() {
                let record = Record::decode(bytes).map_err(damaged)?;
                self.add(at, chunk.time_ns, &record, bytes)?;
            }
            // This is the smallest key after `key`. A scan that goes on after a pause must not archive a chunk twice.
            self.next.clear();
            self.next.extend_from_slice(key);
            self.next.push(0);
        }
        self.trail.end().map_err(damaged)?;
        self.end_block()?;
        confirm(core, self.trail.clone(), self.period.last, goes_on)
    }

    /// Completes the file and the rows after the scan. Returns the new floor, and the period if it
    /// has a file.
    fn finish(self) -> Result<(Floor, Option<Period>), Fault> {
        assert_eq!(
            self.originals.0, 0,
            "all scanned records are written before the floor rises"
        );
        let PeriodScan {
            core,
            mut floor,
            mut period,
            trail,
            file,
            ..
        } = self;
        (floor.progress.time_ns, floor.progress.digest) = (trail.time_ns, trail.digest);
        (period.accounts, period.ledgers) = (floor.progress.accounts, floor.progress.ledgers);
        let has_file = file.is_some();
        if let Some(file) = file {
            file.finish(&mut period, &core.catalog.folders)
                .map_err(failed)?;
            core.point("close:file")?;
        }
        self.stub_rows.end()?;
        self.replies.end()?;
        Ok((floor, has_file.then_some(period)))
    }

    /// Takes the next record, whose encoding is `bytes`.
    fn add(
        &mut self,
        at: Position,
        time_ns: u64,
        record: &Record<'_>,
        bytes: &[u8],
    ) -> Result<(), Fault> {
        let Floor {
            progress, replies, ..
        } = &mut self.floor;
        match record {
            Record::ReplyStored(_) => {
                replies.count += 1;
                // An idempotency key can outlive the retention of its entry, and a repetition must still get the same reply.
                if self.forgotten < Some(at) {
                    let key = list_key(KEPT_REPLIES, at);
                    self.replies.put(&key, &checksummed(&key, &[bytes]))?;
                }
            }
            Record::ReplyForgotten(old) => {
                (replies.count, replies.forgotten) =
                    (replies.count.saturating_sub(1), Some(old.at));
            }
            Record::LedgerCreated(new) => progress.ledgers = new.number,
            Record::AccountCreated(new) => progress.accounts = new.number,
            _ => {}
        }
        if !record.is_of_ledger() {
            return Ok(());
        }
        let first_ns = Some(self.period.times_ns[0]).filter(|first_ns| *first_ns > 0);
        self.period.times_ns = [first_ns.unwrap_or(time_ns), time_ns];
        self.period.transfers += u64::from(record.transfer().is_some());
        self.blocks[0].push(at, time_ns, &Stored::of(record, bytes));
        let stub = NewStub::of(record, bytes, self.keeps_ids);
        self.blocks[1].push(at, time_ns, &stub);
        self.originals.0 += 1;
        self.originals.1.extend_from_slice(bytes);
        match self.originals.0 {
            BLOCK_RECORDS => self.end_block(),
            _ => Ok(()),
        }
    }

    /// Writes the records since the last block.
    fn end_block(&mut self) -> Result<(), Fault> {
        let [stored, stub] = &mut self.blocks;
        if stored.bytes.is_empty() {
            return Ok(());
        }
        // The journal is deleted afterwards, so the block must prove that it gives the same records again.
        let again = &mut self.read_back;
        again.clear();
        let read = Block::each::<Stored<'_>>(&stored.bytes, |(_, _, item)| {
            if let Some(record) = item.record() {
                record.encode(again);
            }
        });
        if read.is_none() || self.read_back != self.originals.1 {
            let at = stored.last;
            return Err(Fault::new(format!(
                "the records up to {at} cannot be read back"
            )));
        }
        self.originals.0 = 0;
        self.originals.1.clear();
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let previous = self.core.catalog.last_period();
                let header = self.period.header(previous.as_ref());
                none.insert(Writer::create(&self.core.path, &header).map_err(failed)?)
            }
        };
        let (key, value) = StubRow::encode(file.push(&stored.bytes).map_err(failed)?, stub);
        stored.clear();
        stub.clear();
        self.stub_rows.put(&key, &value)
    }
}
