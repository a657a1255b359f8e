//! Reads records by their positions, or in the order of the log. A record is in the overlay, in the journal or in a period file.

use std::sync::Arc;

use quorate_machine::{Fault, Position, Record};

use crate::state::archive::rows::{EachRecord, Found, StubRows, after, stored_records};
use crate::state::core::Core;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::journal_key;
use crate::state::db::{Caching, Range, Table, wait_for_disk};
use crate::state::read_fault::ReadFault;

/// A read ends with the entry in which it has passed this many bytes of records.
pub const PART_BYTES: usize = 256 << 10;
/// Number of consecutive blocks for which a period file is opened once.
const BLOCKS_AT_ONCE: usize = 8;

/// Function that receives the records of the journal, each with its position and its log time.
pub type Each<'a> = dyn FnMut(Position, u64, Record<'_>) -> Result<(), ReadFault> + 'a;

impl Core {
    /// Reads the ledger records at `positions`, from memory, the journal or period files, and calls `each` for every record.
    /// Neighbours in `positions` are often in the same chunk. The chunk is then read and checked only once.
    pub fn records(
        &self,
        mut positions: &[Position],
        each: &mut EachRecord<'_>,
    ) -> Result<(), ReadFault> {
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

    /// Does the same as [`Core::follow_retained`], and takes archived entries from their period file.
    pub(crate) fn follow_ledger(
        &self,
        entries: [u64; 2],
        bytes_max: usize,
        caching: Caching,
        each: &mut Each<'_>,
    ) -> Result<u64, ReadFault> {
        match self.follow_retained(entries, bytes_max, caching, each)? {
            Some(last) => Ok(last),
            None => self.follow_archived(entries, bytes_max, each),
        }
    }

    /// Calls `each` with the records of the next entries after `index` and up to `last`. Returns
    /// the log index of the last of these entries. Returns `None` instead if the next entry is
    /// archived. The read ends with the entry in which it has passed `bytes_max` bytes of the table.
    pub fn follow_retained<E: From<Fault>>(
        &self,
        [index, last]: [u64; 2],
        bytes_max: usize,
        caching: Caching,
        each: &mut dyn FnMut(Position, u64, Record<'_>) -> Result<(), E>,
    ) -> Result<Option<u64>, E> {
        let (applied, end, recent) = {
            let live = self.read()?;
            let entries = &live.overlay.entries;
            let applied = live.index.min(last);
            let recent = entries
                .range(index + 1..)
                .take_while(|(at, _)| **at <= last);
            let recent = recent.map(|(_, rows)| Arc::clone(rows));
            // Entries that are only in memory are later than those in the table.
            let end = entries.keys().next().map_or(live.index + 1, |first| *first);
            (applied, end.min(applied + 1), recent.collect::<Vec<_>>())
        };
        let damaged = |what: String| self.db.damaged(Table::Journal, what);
        let [from, to] = [index + 1, end.max(index + 1)].map(|index| journal_key(index, 0));
        let range = Range::from(&from).to(&to).caching(caching);
        let mut rows = self.db.rows(Table::Journal, range, None);
        // A cursor keeps the rows that existed when it was created, and the floor rises before rows are deleted.
        if index < self.floor() {
            return Ok(None);
        }
        let mut bytes = 0;
        while let Some((key, value)) = rows.next()? {
            let chunk = Chunk::read(&self.db, key, value)?;
            for (at, record) in chunk.records() {
                each(at, chunk.time_ns, Record::decode(record).map_err(damaged)?)?;
            }
            bytes += value.len();
            self.counters.read_cost.add(value.len() as u64);
            if chunk.last && bytes >= bytes_max {
                return Ok(Some(chunk.index));
            }
        }
        for rows in recent {
            for (at, record) in rows.records() {
                each(at, rows.time_ns, Record::decode(record).map_err(damaged)?)?;
            }
        }
        Ok(Some(applied.max(index)))
    }

    /// Does the same as [`Core::follow_retained`] for archived entries, with the records of one
    /// period file.
    fn follow_archived(
        &self,
        [index, last]: [u64; 2],
        bytes_max: usize,
        each: &mut Each<'_>,
    ) -> Result<u64, ReadFault> {
        let floor = self.floor();
        let next = self.catalog.period_from(index + 1);
        let Some(period) = next.filter(|period| period.last <= floor && period.after < last) else {
            return Ok(floor.min(last));
        };
        let range = [after(index), after(period.last)];
        let mut rows = StubRows::new(&self.db, range, |from| Range::from(from));
        let (mut bytes, mut reached) = (0, index);
        loop {
            let places = rows.next_places(BLOCKS_AT_ONCE)?;
            if places.is_empty() {
                return Ok(period.last.min(last));
            }
            let blocks = self.catalog.folders.read(&period, places)?;
            for block in blocks.ok_or_else(|| period.archived())? {
                for (at, time_ns, stored) in stored_records(&self.db, &block)? {
                    if at.index <= index {
                        continue;
                    }
                    if at.index > last || (at.index > reached && bytes >= bytes_max) {
                        return Ok(last.min(at.index - 1));
                    }
                    reached = at.index;
                    let record = self.db.intact(Table::History, at, stored.record())?;
                    each(at, time_ns, record)?;
                }
                bytes += block.len();
            }
        }
    }
}
