//! Keeps the journal within its window. The leader proposes *cuts* ([`State::next_cut`]), and each node then *closes* the entries up to
//! the cut ([`State::close_next`]). Old values of keys disappear. Ledger records move to a period file, and leave short rows behind.
//!
//! Closing has the following steps. A crash between any two steps is harmless, for the reasons that the list gives:
//! 1. Wait for a seal beyond the cut, because a start replays the journal from the last seal.
//! 2. Scan the entries and check their digests. Write the period file, the short rows and the kept answers. Nothing reads these while the
//!    floor is below them. After a crash, they are written again with the same bytes.
//! 3. Write the rows of the period and of the floor, and flush. Flushes are atomic, so if the floor is on the disk, the seal and the rows
//!    of step 2 are on the disk, too.
//! 4. Delete the journal up to the floor. This takes effect on the disk at once, so it must follow the flush. Rows that are left are
//!    ignored, and are deleted later.
//!
//! Readers look in the journal first, and then at the floor. Each place is filled before the previous one is emptied, so they need no lock.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Fault, Position, Record, WINDOW_KEY, Window, cuts_after, parse_cut_key};

use super::periods::{Block, Month, Period, Stored, Writer};
use super::rows::{Short, ShortRow, after, sealed};
use crate::state::core::{Core, MARK_BYTES, Swept};
use crate::state::db::journal::{Chunk, Trail};
use crate::state::db::layout::{FIRST, KEPT_ANSWERS, history_key, journal_key};
use crate::state::db::meta::{AppliedRow, Floor};
use crate::state::db::{Range, Table, meta};
use crate::state::handle::State;
use crate::state::read::View;
use crate::state::read::transfers::partition_point;
use crate::state::write::index_flush::Sink;

/// A cut is due when the journal has twice the size of its window, but at the latest when this many bytes are outside.
const CUT_BYTES: u64 = 256 << 20;
/// The same, while a disk is nearly full.
const SHORT_CUT_BYTES: u64 = 16 << 20;
/// A cut for size closes at least this many bytes or entries, so that a tiny window does not give a file each second.
const CUT_MIN: (u64, u64) = (64 << 10, 10_000);
/// Maximum size of the entries of one cut, in bytes. The journal of an earlier release is closed in such pieces, so that little free space
/// is needed.
const PIECE_BYTES: u64 = 1 << 30;
/// The same, while a disk is nearly full.
const SHORT_PIECE_BYTES: u64 = 64 << 20;
/// Entries of this age stay, unless the age of the window is lower or they exceed [`Tuning::stays_bytes`](crate::state::core::Tuning). In
/// nanoseconds.
const STAYS_NS: u64 = 60_000_000_000;
/// A log time below this one does not come from a clock. In nanoseconds.
const DATED_NS: u64 = 1_000_000_000;
/// Maximum number of records in a block of a period file.
const BLOCK_RECORDS: usize = 64;
/// Priority of the thread that closes entries, as for the command `nice`.
const NICE: i32 = 10;

/// The window of the journal, and how far a node has closed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// Log index of the state that these values describe.
    pub index: u64,
    /// Limits of the journal.
    pub window: Window,
    /// Log index of the last closed entry, or 0.
    pub floor: u64,
    /// Log time of the last closed entry, in nanoseconds since 1970, or 0.
    pub floor_ns: u64,
    /// Log index of the next cut that this node has yet to close.
    pub pending: Option<u64>,
    /// Approximate size of the open part of the journal in bytes, including the newest entries, which are still in memory.
    pub journal_bytes: u64,
}

impl Retention {
    /// Returns the number of bytes by which the journal exceeds its window.
    pub fn backlog_bytes(&self) -> u64 {
        match self.window.age_ns {
            Window::FOREVER => 0,
            _ => self.journal_bytes.saturating_sub(self.window.bytes),
        }
    }
}

impl View {
    /// Returns the window of the journal, and how far this node has closed it.
    pub fn history(&self) -> Result<Retention, Fault> {
        let core = &self.core;
        let floor = *core.floor.lock();
        let in_table =
            core.journal_bytes(floor.index, u64::MAX) + core.db.unflushed_bytes(Table::Journal)?;
        let live = core.read()?;
        let recent = live.overlay.entries.values();
        let journal_bytes = in_table + recent.map(|rows| rows.bytes() as u64).sum::<u64>();
        let [from, to] = cuts_after(floor.index);
        let next = core.small_rows(&live, &from, &to, 1)?;
        Ok(Retention {
            index: live.index,
            window: Window::of(core.small_row(&live, WINDOW_KEY)?.as_deref())?,
            floor: floor.index,
            floor_ns: floor.progress.time_ns,
            pending: next.first().and_then(|(key, _)| parse_cut_key(key)),
            journal_bytes,
        })
    }

    /// Returns the size of the files of all tables, in bytes.
    pub fn disk_bytes(&self) -> Result<u64, Fault> {
        Ok(self
            .core
            .db
            .table_bytes()?
            .iter()
            .map(|(_, bytes)| bytes)
            .sum())
    }

    /// Returns the periods that this node has closed, the oldest first.
    pub fn periods(&self) -> Vec<Period> {
        self.core.periods.lock().clone()
    }

    /// Returns the place of a period file, or `None` if this node cannot reach it. This call may wait for the disk.
    pub fn period_path(&self, period: &Period) -> Option<PathBuf> {
        self.core.folders.find(period)
    }
}

impl State {
    /// Returns the log index for the next cut, if one is due at the time `now_ns`. Entries that are too old are collected for the length
    /// of the window, but at least for `pause_ns`. If `is_short` is set, a disk is nearly full, and the window shrinks to a minute. This
    /// call blocks the thread.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn next_cut(
        &self,
        now_ns: u64,
        pause_ns: u64,
        is_short: bool,
    ) -> Result<Option<u64>, Fault> {
        let view = self.view();
        let Retention {
            index,
            window,
            floor,
            floor_ns,
            pending,
            ..
        } = view.history()?;
        let core = &view.core;
        if window.age_ns == Window::FOREVER || pending.is_some() {
            return Ok(None);
        }
        // The first entries of a cluster can precede any agreement of the clocks. They are as old as the next entry, and not from 1970.
        let dated = match floor_ns < DATED_NS {
            true => view
                .entry_since(DATED_NS)?
                .value
                .map_or(index, |dated| dated - 1),
            false => floor,
        };
        let Some((first, first_ns)) = core.first_open(dated)? else {
            return Ok(None);
        };
        let (cut_bytes, piece_bytes) = match is_short {
            true => (SHORT_CUT_BYTES, SHORT_PIECE_BYTES),
            false => (CUT_BYTES, PIECE_BYTES),
        };
        let cut_bytes = window.bytes.clamp(CUT_MIN.0, cut_bytes);
        let cut_entries = window.entries.max(CUT_MIN.1);
        let overdue_ns = window.age_ns.saturating_add(window.age_ns.max(pause_ns));
        let is_overdue = now_ns.saturating_sub(first_ns) >= overdue_ns;
        let journal_bytes = core.journal_bytes(floor, u64::MAX);
        // This check spares most calls the searches below.
        if !is_overdue && journal_bytes < cut_bytes && index - floor < cut_entries {
            return Ok(None);
        }
        let before = |time_ns| {
            let later = view.entry_since(time_ns)?.value;
            Ok::<_, Fault>(later.map_or(index, |later| later - 1))
        };
        // A clock that was once far ahead has left the log time in the future. Entries then get no older, but the other limits still apply.
        let mut last = match core.applied.lock().time_ns > now_ns.saturating_add(STAYS_NS) {
            true => index,
            false => 0,
        };
        let beyond =
            |bytes| partition_point(index, |last| Ok(core.journal_bytes(last, u64::MAX) > bytes));
        last = last.max(before(now_ns.saturating_sub(window.age_ns.min(STAYS_NS)))?);
        // A fast disk can write many gigabytes in a minute.
        last = last.max(beyond(core.tuning.stays_bytes)?);
        if !is_short {
            let by_size = beyond(window.bytes)?;
            let by_age = before(now_ns.saturating_sub(window.age_ns))?;
            last = last.min(
                by_age
                    .max(by_size)
                    .max(index.saturating_sub(window.entries)),
            );
        }
        let is_due = is_overdue
            || core.journal_bytes(floor, last) >= cut_bytes
            || last.saturating_sub(floor) >= cut_entries;
        // No file spans two months, so that an operator can move whole months.
        let piece = partition_point(last, |last| {
            Ok(core.journal_bytes(floor, last) < piece_bytes)
        })?;
        let last = last.min(piece).min(before(Month::of(first_ns).end_ns)?);
        Ok((is_due && last >= first).then_some(last))
    }

    /// Closes the entries up to the next cut. Returns false if there is none, if a seal must end first, if the work must begin again
    /// with a higher priority, or if `goes_on` has returned false. This call blocks the thread.
    ///
    /// # Errors
    /// If a file cannot be written, or if the state is damaged. In the first case, a later call can succeed.
    pub fn close_next(&self, goes_on: &(dyn Fn() -> bool + Sync)) -> Result<bool, Fault> {
        let view = self.view();
        let core = &view.core;
        let mut swept = core.closing.lock();
        core.db.probe();
        core.check()?;
        let history = view.history()?;
        let is_closed = match history.pending {
            Some(last) if core.is_sealed(last)? || mutants::on(Mutant::FloorBeforeSeal) => {
                core.close(last, history.backlog_bytes(), goes_on)?
            }
            _ => false,
        };
        // A crash or a snapshot can leave closed rows behind, so they are also deleted once after each start.
        core.sweep(&mut swept)?;
        Ok(is_closed)
    }
}

impl Core {
    /// Returns the approximate size of the entries after `after` and up to `last` on the disk, in bytes.
    fn journal_bytes(&self, after: u64, last: u64) -> u64 {
        let [from, to] =
            [after, last.max(after)].map(|index| journal_key(index.saturating_add(1), 0));
        self.db.bytes_between(Table::Journal, &from, &to)
    }

    /// Returns the log index and the log time of the first entry after `floor`. Entries that only contain a cut do not count, or each cut
    /// would cause another one.
    fn first_open(&self, floor: u64) -> Result<Option<(u64, u64)>, Fault> {
        let mut from = floor + 1;
        while let Some((index, time_ns)) = self.next_entry(from, u64::MAX - 1)? {
            let recent = self.read()?.overlay.entries.get(&index).map(Arc::clone);
            let is_cut = match recent {
                Some(rows) => is_only_cut(rows.records()),
                None => {
                    let key = journal_key(index, 0);
                    let Some(value) = self.db.get(Table::Journal, &key)? else {
                        // The entry was closed meanwhile.
                        return Ok(None);
                    };
                    let chunk = Chunk::read(&self.db, &key, &value)?;
                    chunk.last && is_only_cut(chunk.records())
                }
            };
            if !is_cut {
                return Ok(Some((index, time_ns)));
            }
            from = index + 1;
        }
        Ok(None)
    }

    /// Steps 2 and 3 for the entries up to `last`. The journal exceeds its window by `backlog` bytes. Returns false if the work has ended
    /// early.
    fn close(
        &self,
        last: u64,
        backlog: u64,
        goes_on: &(dyn Fn() -> bool + Sync),
    ) -> Result<bool, Fault> {
        // The removal of these answers must reach the tables before the floor does. Otherwise, a crash could bring their keys back.
        let mut forgotten = self.read()?.answers.row.forgotten;
        self.write_held()?;
        if mutants::on(Mutant::AnswerNotKept) {
            forgotten = Some(after(last));
        }
        let before = *self.floor.lock();
        // A thread cannot get its priority back, so the scan has a thread of its own. On a busy machine, a scan with low priority would
        // take minutes. It therefore ends when the work becomes urgent, and the next call begins again.
        let is_urgent = backlog >= self.tuning.urgent_bytes;
        let written = &self.counters.journal_bytes;
        let urgent_at = written.get() + self.tuning.urgent_bytes.saturating_sub(backlog);
        let goes_on = || goes_on() && (is_urgent || written.get() < urgent_at);
        let scan = || {
            if !is_urgent {
                // On Linux, this changes only the calling thread. If it fails, the scan merely competes with other work.
                let _ = rustix::process::setpriority_process(None, NICE);
            }
            Closing::new(self, before, last, forgotten).run(&goes_on)
        };
        let scanned = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name("close".to_owned());
            let thread = thread.spawn_scoped(scope, scan).map_err(failed)?;
            let panicked = |_| self.fail(Fault::new("the thread that closes the journal panicked"));
            thread.join().map_err(panicked)?
        });
        let Some((floor, period)) = scanned? else {
            return Ok(false);
        };
        self.point("close:rows")?;
        let mut batch = self.db.batch();
        meta::put(&mut batch, &floor);
        if let Some((key, value)) = period.as_ref().map(Period::row) {
            batch.put(Table::Meta, &key, &value);
        }
        // Most of these answers were never kept. The removal is skipped unless some can be, because it slows down later reads.
        let oldest_kept = before.answers.forgotten.unwrap_or(FIRST);
        if let Some(forgotten) =
            forgotten.filter(|at| before.answers.count > 0 && *at > oldest_kept)
        {
            let [from, to] = [FIRST, forgotten].map(|at| history_key(KEPT_ANSWERS, at));
            batch.delete_range(Table::History, &from, &[&to[..], &[0]].concat());
        }
        self.db.write(batch)?;
        self.periods.lock().extend(period);
        *self.floor.lock() = floor;
        self.point("close:floor")?;
        Ok(true)
    }

    /// Checks that no entry up to `last` is missing or changed. `trail` has followed these entries. It goes on to the nearest entry whose
    /// digest is known from its application. Returns false if `goes_on` has ended the check.
    fn confirm(
        &self,
        mut trail: Trail,
        last: u64,
        goes_on: &dyn Fn() -> bool,
    ) -> Result<bool, Fault> {
        let damaged = |what: String| self.db.damaged(Table::Journal, what);
        let mark = self
            .marks
            .lock()
            .range(last..)
            .next()
            .map(|(at, digest)| (*at, *digest));
        let (end, digest) = match mark {
            Some(mark) => mark,
            None => {
                let row: AppliedRow = meta::get(&self.db)?.unwrap_or_default();
                (row.log_id.map_or(0, |id| id.index), row.progress.digest)
            }
        };
        let [from, to] = [last, end].map(|index| journal_key(index + 1, 0));
        let mut rows = self
            .db
            .rows(Table::Journal, Range::whole(&from).to(&to), None);
        // After a start there are no marks, so this scan reads the whole journal. It leaves marks for the later cuts.
        let (mut found, mut bytes) = (Vec::new(), 0);
        while let Some((key, value)) = rows.next()? {
            if !goes_on() {
                return Ok(false);
            }
            let chunk = Chunk::read(&self.db, key, value)?;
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
        let mut marks = self.marks.lock();
        marks.extend(found);
        *marks = marks.split_off(&last);
        Ok(true)
    }

    /// Deletes the journal up to the floor, as far as `swept` says that this is still needed.
    fn sweep(&self, swept: &mut Swept) -> Result<(), Fault> {
        let floor = self.floor();
        let end = journal_key(floor + 1, 0);
        let is_left = || {
            let mut rows = self
                .db
                .rows(Table::Journal, Range::from(&[]).to(&end), None);
            Ok::<_, Fault>(rows.next()?.is_some())
        };
        if swept.dropped < floor && is_left()? {
            self.flush()?;
            self.point("close:flushed")?;
            self.db
                .drop_files(Table::Journal, &journal_key(floor, u16::MAX))?;
            self.point("close:dropped")?;
        }
        swept.dropped = floor;
        let is_recent = |at: Instant| at.elapsed() < self.tuning.rewrite_pause;
        if swept.rewritten >= floor || swept.rewritten_at.is_some_and(is_recent) {
            return Ok(());
        }
        // Some files have both closed and open entries. While the window is large, a later cut drops them whole. A small window is
        // rewritten instead, so that deleted values leave the disk even if no cut follows.
        if self.journal_bytes(floor, u64::MAX) <= CUT_BYTES && is_left()? {
            let mut batch = self.db.batch();
            batch.delete_range(Table::Journal, &[], &end);
            self.db.write(batch)?;
            self.flush()?;
            self.db.compact(Table::Journal, &end);
            swept.rewritten_at = Some(Instant::now());
        }
        swept.rewritten = floor;
        Ok(())
    }
}

/// Returns true if `records` are a cut and the small rows that it changes.
fn is_only_cut<'a>(records: impl Iterator<Item = (Position, &'a [u8])>) -> bool {
    let mut records = records.map(|(_, bytes)| Record::decode(bytes));
    matches!(records.next(), Some(Ok(Record::Cut { .. })))
        && records.all(|record| matches!(record, Ok(Record::Row(..))))
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "callers use it with `map_err`"
)]
fn failed(error: io::Error) -> Fault {
    Fault::new(format!("cannot write a period file: {error}"))
}

/// The scan of the entries that one cut closes.
struct Closing<'a> {
    core: &'a Core,
    /// The new floor. Its counts include the records so far.
    floor: Floor,
    period: Period,
    /// Answers up to this position have expired.
    forgotten: Option<Position>,
    /// The file, from the first block on.
    file: Option<Writer>,
    /// The next block of the file, and the items of its short row.
    blocks: [Block; 2],
    /// Number of records in this block, and their bytes in the journal.
    originals: (usize, Vec<u8>),
    short_rows: Sink<'a>,
    answers: Sink<'a>,
}

impl<'a> Closing<'a> {
    /// Prepares to close the entries from the floor `before` up to `last`.
    fn new(core: &'a Core, before: Floor, last: u64, forgotten: Option<Position>) -> Closing<'a> {
        let many = core.journal_bytes(before.index, last) >= core.tuning.ingest_closed_min;
        let number = core.periods.lock().last().map_or(0, |last| last.number) + 1;
        Closing {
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
            forgotten,
            file: None,
            blocks: Default::default(),
            originals: Default::default(),
            short_rows: Sink::new(core, Table::History, "short-rows", many),
            answers: Sink::new(core, Table::History, "answers", many),
        }
    }

    /// Writes the file and the rows. Returns the new floor, and the period if it has a file. Returns `None` if `goes_on` has ended the
    /// scan.
    fn run(mut self, goes_on: &dyn Fn() -> bool) -> Result<Option<(Floor, Option<Period>)>, Fault> {
        let (core, progress) = (self.core, self.floor.progress);
        let damaged = |what: String| core.db.damaged(Table::Journal, what);
        let mut trail = Trail::after(progress.time_ns, progress.digest);
        let [from, to] =
            [self.period.after, self.period.last].map(|index| journal_key(index + 1, 0));
        let mut rows = core
            .db
            .rows(Table::Journal, Range::whole(&from).to(&to), None);
        while let Some((key, value)) = rows.next()? {
            if !goes_on() {
                return Ok(None);
            }
            let chunk = Chunk::read(&core.db, key, value)?;
            trail.follow(&chunk).map_err(damaged)?;
            for (at, bytes) in chunk.records() {
                let record = Record::decode(bytes).map_err(damaged)?;
                self.add(at, chunk.time_ns, &record, bytes)?;
            }
        }
        trail.end().map_err(damaged)?;
        self.end_block()?;
        let Closing {
            mut floor,
            mut period,
            file,
            ..
        } = self;
        (floor.progress.time_ns, floor.progress.digest) = (trail.time_ns, trail.digest);
        if !core.confirm(trail, period.last, goes_on)? {
            return Ok(None);
        }
        (period.accounts, period.ledgers) = (floor.progress.accounts, floor.progress.ledgers);
        let has_file = file.is_some();
        if let Some(file) = file {
            file.finish(&mut period, &core.folders).map_err(failed)?;
            core.point("close:file")?;
        }
        self.short_rows.end()?;
        self.answers.end()?;
        Ok(Some((floor, has_file.then_some(period))))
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
            progress, answers, ..
        } = &mut self.floor;
        match record {
            Record::Answered(_) => {
                answers.count += 1;
                if self.forgotten < Some(at) {
                    let key = history_key(KEPT_ANSWERS, at);
                    self.answers.put(&key, &sealed(&key, &[bytes]))?;
                }
            }
            Record::AnswerForgotten(old) => {
                (answers.count, answers.forgotten) =
                    (answers.count.saturating_sub(1), Some(old.at));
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
        self.blocks[1].push(at, time_ns, &Short::of(record));
        self.originals.0 += 1;
        self.originals.1.extend_from_slice(bytes);
        match self.originals.0 {
            BLOCK_RECORDS => self.end_block(),
            _ => Ok(()),
        }
    }

    /// Writes the records since the last block.
    fn end_block(&mut self) -> Result<(), Fault> {
        let [stored, short] = std::mem::take(&mut self.blocks);
        if stored.bytes.is_empty() {
            return Ok(());
        }
        // The journal is deleted afterwards, so the block must prove that it gives the same records again.
        let mut again = Vec::with_capacity(self.originals.1.len());
        let items = Block::read::<Stored<'_>>(&stored.bytes).unwrap_or_default();
        let records = items.into_iter().filter_map(|(_, _, item)| item.record());
        records.for_each(|record| record.encode(&mut again));
        if again != self.originals.1 {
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
                let header = self.period.header(self.core.periods.lock().last());
                none.insert(Writer::create(&self.core.path, &header).map_err(failed)?)
            }
        };
        let (key, value) = ShortRow::encode(file.push(&stored.bytes).map_err(failed)?, &short);
        self.short_rows.put(&key, &value)
    }
}
