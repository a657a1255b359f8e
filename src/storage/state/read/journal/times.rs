//! Finds the entries at a log time.

use quorate_machine::position::end_of;
use quorate_machine::{Fault, Position, Record};

use crate::state::archive::rows::{StubRow, StubRows};
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::{FIRST, journal_key};
use crate::state::db::{Caching, Range, Table};
use crate::state::memory::gaps::PAUSE_BYTES;
use crate::state::read::reading::Reading;
use crate::state::read::{At, View};
use crate::state::read_fault::ReadFault;

impl View {
    /// Returns the log index of the first entry whose log time is at least `time_ns`, or `None` if
    /// no entry is that late yet. Log time never goes back, so a binary search over the journal
    /// finds this entry. Of the archived entries, only those with ledger records count.
    pub fn entry_since(&self, time_ns: u64) -> Result<At<Option<u64>>, Fault> {
        let last = self.index();
        let value = self.core.entry_since(time_ns, last)?;
        Ok(At { index: last, value })
    }

    /// Returns the log time of the first entry after the log index `index`, counted as in [`View::entry_since`].
    pub fn time_after(&self, index: u64) -> Result<Option<u64>, Fault> {
        let next = self
            .core
            .next_entry(index.saturating_add(1), self.index())?;
        Ok(next.map(|(_, time_ns)| time_ns))
    }
}

impl Reading<'_> {
    /// Does the same as [`View::entry_since`] in this state.
    pub fn entry_since(&self, time_ns: u64) -> Result<Option<u64>, Fault> {
        self.core.entry_since(time_ns, self.index)
    }

    /// Returns the log index of the last entry up to `last` that has ledger records, or 0. The archive keeps the times of only
    /// these entries, so all nodes can name a past state of the ledger by them.
    ///
    /// The search goes backwards through the journal, and skips the known [pauses](crate::state::memory::gaps) of the ledger.
    pub fn last_ledger_entry(&self, mut last: u64) -> Result<u64, ReadFault> {
        let core = self.core;
        loop {
            if let Some(pause) = core.ledger_pauses.lock().around(last, self.index) {
                last = pause.start - 1;
            }
            match core.search_ledger_entry(last)? {
                Searched::Found(index) => return Ok(index),
                // The floor is read last, because it rises before the rows below it are deleted.
                Searched::All => return Ok(core.last_archived_entry(last.min(core.floor()))?),
                Searched::DownTo(first) => {
                    core.ledger_pauses.lock().add(first..last + 1, 0);
                    last = first - 1;
                }
            }
            self.check_deadline()?;
        }
    }
}

/// The result of one search for an entry with ledger records.
enum Searched {
    Found(u64),
    /// There is none from this log index on, and the rest of the journal was not read.
    DownTo(u64),
    /// The journal has none.
    All,
}

impl Core {
    /// Does the same as [`View::entry_since`] for the entries up to `last`.
    pub(crate) fn entry_since(&self, time_ns: u64, last: u64) -> Result<Option<u64>, Fault> {
        let first = partition_point(last, |from| {
            Ok::<_, Fault>(
                self.next_entry(from, last)?
                    .is_some_and(|(_, time)| time < time_ns),
            )
        })?;
        Ok(self.next_entry(first, last)?.map(|(index, _)| index))
    }

    /// Returns the log index and the log time of the first entry from log index `from` to `last`,
    /// or `None` if there is none. Of the archived entries, only those with ledger records count.
    pub fn next_entry(&self, from: u64, last: u64) -> Result<Option<(u64, u64)>, Fault> {
        let floor = self.floor();
        if from <= floor {
            let row = self.stub_row(Position {
                index: from,
                ..FIRST
            })?;
            let mut items = row.into_iter().flat_map(|row| row.items);
            if let Some((at, time_ns, _)) = items.find(|(at, ..)| at.index >= from) {
                return Ok((at.index <= last).then_some((at.index, time_ns)));
            }
        }
        let retained = from.max(floor + 1);
        if retained > last {
            return Ok(None);
        }
        let recent = {
            let live = self.read()?;
            let mut entries = live.overlay.entries.range(retained..=last);
            entries.next().map(|(&index, rows)| (index, rows.time_ns))
        };
        let (begin, end) = (journal_key(retained, 0), journal_key(last + 1, 0));
        let mut rows = self
            .db
            .rows(Table::Journal, Range::from(&begin).to(&end), None);
        // A cursor keeps the rows that existed when it was created.
        if self.floor() != floor {
            return self.next_entry(from, last);
        }
        // Entries that are only in memory are later than those in the table.
        let Some((key, value)) = rows.next()? else {
            return Ok(recent);
        };
        let chunk = Chunk::read(&self.db, key, value)?;
        Ok(Some((chunk.index, chunk.time_ns)))
    }

    /// Reads about [`PAUSE_BYTES`] of the journal, backwards from the entry at `last`.
    fn search_ledger_entry(&self, last: u64) -> Result<Searched, Fault> {
        let is_of_ledger = |(_, bytes): (Position, &[u8])| {
            Record::decode(bytes).is_ok_and(|record| record.is_of_ledger())
        };
        let live = self.read()?;
        let mut recent = live.overlay.entries.range(..=last).rev();
        if let Some((index, _)) = recent.find(|(_, rows)| rows.records().any(is_of_ledger)) {
            return Ok(Searched::Found(*index));
        }
        drop(live);
        let [from, to] = [0, last + 1].map(|index| journal_key(index, 0));
        let range = Range::from(&from)
            .to(&to)
            .reversed()
            .caching(Caching::Bypass);
        let mut rows = self.db.rows(Table::Journal, range, None);
        let (floor, mut bytes) = (self.floor(), 0);
        while let Some((key, value)) = rows.next()?
            && let chunk = Chunk::read(&self.db, key, value)?
            && chunk.index > floor
        {
            if chunk.records().any(is_of_ledger) {
                return Ok(Searched::Found(chunk.index));
            }
            bytes += value.len();
            if bytes >= PAUSE_BYTES && key == journal_key(chunk.index, 0) {
                return Ok(Searched::DownTo(chunk.index));
            }
        }
        Ok(Searched::All)
    }

    fn last_archived_entry(&self, last: u64) -> Result<u64, Fault> {
        let find = |row: Option<StubRow>| {
            row?.items
                .iter()
                .map(|(at, ..)| at.index)
                .rfind(|index| *index <= last)
        };
        // The entry is in the first stub row that goes beyond `last`, or ends the row before.
        if let Some(index) = find(self.stub_row(end_of(last))?) {
            return Ok(index);
        }
        let mut rows = StubRows::new(&self.db, [FIRST, end_of(last)], |from| {
            Range::from(from).reversed()
        });
        Ok(find(rows.next()?).unwrap_or(0))
    }
}

/// Returns the smallest log index up to `last` for which `is_before` is false, or `last + 1` if there is none. `is_before` must be
/// true for all smaller indexes, and false for all larger ones.
pub fn partition_point<E>(last: u64, is_before: impl Fn(u64) -> Result<bool, E>) -> Result<u64, E> {
    let (mut low, mut high) = (0, last + 1);
    while low < high {
        let middle = low.midpoint(high);
        if is_before(middle)? {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}
