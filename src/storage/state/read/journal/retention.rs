//! Reads for the retention of the journal: its limits, the archived periods, and the truncation
//! that the leader should propose next.

use std::path::PathBuf;
use std::sync::Arc;

use quorate_machine::calendar::Month;
use quorate_machine::{Fault, Position, Record, Retention};

use super::times::partition_point;
use crate::state::archive::archiver::{RetentionStatus, TRUNCATION_BYTES};
use crate::state::archive::periods::Period;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::journal_key;
use crate::state::handle::State;
use crate::state::read::View;
use crate::state::read_fault::ReadFault;

/// [`TRUNCATION_BYTES`] while a disk is nearly full.
const LOW_DISK_TRUNCATION_BYTES: u64 = 16 << 20;
/// A truncation for size covers at least this many bytes or entries, so that a tiny limit does not
/// give a file each second.
const TRUNCATION_MIN: (u64, u64) = (64 << 10, 10_000);
/// Maximum size of the entries of one truncation, in bytes. A journal far beyond its limits is
/// archived in such pieces, so that little free space is needed.
const PIECE_BYTES: u64 = 1 << 30;
/// The same, while a disk is nearly full.
const LOW_DISK_PIECE_BYTES: u64 = 64 << 20;
/// Entries of this age stay, unless the age limit is lower or they exceed
/// [`Tuning::stays_bytes`](crate::state::options::Tuning). In nanoseconds.
const STAYS_NS: u64 = 60_000_000_000;
/// A log time below this one does not come from a clock. In nanoseconds.
const DATED_NS: u64 = 1_000_000_000;

impl View {
    /// Returns the retention limits of the journal, and how far this node has archived it.
    pub fn retention(&self) -> Result<RetentionStatus, Fault> {
        self.core.retention()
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

    /// Returns the periods that this node has archived, the oldest first.
    pub fn periods(&self) -> Vec<Period> {
        self.core.catalog.periods()
    }

    /// Returns the place of a period file, or `None` if this node cannot reach it. This call may wait for the disk.
    pub fn period_path(&self, period: &Period) -> Option<PathBuf> {
        self.find_period(period).ok().flatten()
    }

    /// Does the same as [`View::period_path`], but returns `None` only if the file is absent or damaged.
    ///
    /// # Errors
    /// If the file may be at a place that cannot be read now.
    pub fn find_period(&self, period: &Period) -> Result<Option<PathBuf>, ReadFault> {
        self.core.catalog.folders.find(period)
    }

    /// Opens the file of `period`.
    ///
    /// # Errors
    /// If the file is missing, or cannot be opened now.
    pub fn open_period(&self, period: &Period) -> Result<std::fs::File, ReadFault> {
        let file = self.core.catalog.folders.open(period)?;
        file.ok_or_else(|| period.archived().into())
    }
}

impl State {
    /// Returns the log index for the next truncation, if one is due at the time `now_ns`. Entries
    /// that are too old are collected for the length of the age limit, but at least for `pause_ns`.
    /// If `is_disk_low` is set, a disk is nearly full, and the retention shrinks to a minute. This
    /// call blocks the thread.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn next_truncation(
        &self,
        now_ns: u64,
        pause_ns: u64,
        is_disk_low: bool,
    ) -> Result<Option<u64>, Fault> {
        let view = self.view();
        let RetentionStatus {
            index,
            limits,
            floor,
            floor_ns,
            pending,
            ..
        } = view.retention()?;
        let core = &view.core;
        if limits.age_ns == Retention::FOREVER || pending.is_some() {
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
        let Some((first, first_ns)) = core.first_retained(dated)? else {
            return Ok(None);
        };
        let (truncation_bytes, piece_bytes) = match is_disk_low {
            true => (LOW_DISK_TRUNCATION_BYTES, LOW_DISK_PIECE_BYTES),
            false => (TRUNCATION_BYTES, PIECE_BYTES),
        };
        let truncation_bytes = limits.bytes.clamp(TRUNCATION_MIN.0, truncation_bytes);
        let truncation_entries = limits.entries.max(TRUNCATION_MIN.1);
        let overdue_ns = limits.age_ns.saturating_add(limits.age_ns.max(pause_ns));
        let is_overdue = now_ns.saturating_sub(first_ns) >= overdue_ns;
        let journal_bytes = core.journal_bytes(floor, u64::MAX);
        // This check spares most calls the searches below.
        if !is_overdue && journal_bytes < truncation_bytes && index - floor < truncation_entries {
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
        let beyond = |bytes| {
            partition_point(index, |last| {
                Ok::<_, Fault>(core.journal_bytes(last, u64::MAX) > bytes)
            })
        };
        last = last.max(before(now_ns.saturating_sub(limits.age_ns.min(STAYS_NS)))?);
        // A fast disk can write many gigabytes in a minute.
        last = last.max(beyond(core.tuning.stays_bytes)?);
        if !is_disk_low {
            let by_size = beyond(limits.bytes)?;
            let by_age = before(now_ns.saturating_sub(limits.age_ns))?;
            last = last.min(
                by_age
                    .max(by_size)
                    .max(index.saturating_sub(limits.entries)),
            );
        }
        let is_due = is_overdue
            || core.journal_bytes(floor, last) >= truncation_bytes
            || last.saturating_sub(floor) >= truncation_entries;
        // No file spans two months, so that an operator can move whole months.
        let piece = partition_point(last, |last| {
            Ok::<_, Fault>(core.journal_bytes(floor, last) < piece_bytes)
        })?;
        let last = last.min(piece).min(before(Month::of(first_ns).end_ns)?);
        Ok((is_due && last >= first).then_some(last))
    }
}

impl Core {
    /// Returns the log index and the log time of the first entry after `floor`. Entries that only
    /// contain a truncation do not count, or each truncation would cause another one.
    fn first_retained(&self, floor: u64) -> Result<Option<(u64, u64)>, Fault> {
        let mut from = floor + 1;
        while let Some((index, time_ns)) = self.next_entry(from, u64::MAX - 1)? {
            let recent = self.read()?.overlay.entries.get(&index).map(Arc::clone);
            let is_truncation = match recent {
                Some(rows) => is_only_truncation(rows.records()),
                None => {
                    let key = journal_key(index, 0);
                    let Some(value) = self.db.get(Table::Journal, &key)? else {
                        // The entry was archived meanwhile.
                        return Ok(None);
                    };
                    let chunk = Chunk::read(&self.db, &key, &value)?;
                    chunk.last && is_only_truncation(chunk.records())
                }
            };
            if !is_truncation {
                return Ok(Some((index, time_ns)));
            }
            from = index + 1;
        }
        Ok(None)
    }
}

/// Returns true if `records` are a truncation and the auxiliary rows that it changes.
fn is_only_truncation<'a>(records: impl Iterator<Item = (Position, &'a [u8])>) -> bool {
    let mut records = records.map(|(_, bytes)| Record::decode(bytes));
    matches!(records.next(), Some(Ok(Record::Truncation { .. })))
        && records.all(|record| matches!(record, Ok(Record::Row(..))))
}
