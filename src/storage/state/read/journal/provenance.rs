//! When a record was written, and by whom.

use quorate_machine::{Fault, Position, Record};

use crate::state::archive::rows::{PackedStub, StubRow, StubRows, after};
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::journal_key;
use crate::state::db::{Range, Table};
use crate::state::read::reading::Reading;
use crate::state::read::{TransferRow, View};

/// The time and the author of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Provenance {
    /// Log time of its entry, in nanoseconds since 1970.
    pub time_ns: u64,
    /// See [`quorate_machine::authors`]. Expiries and requests without a credential have none.
    pub author: Option<String>,
}

impl View {
    /// Returns the time and the author of the record at `at`, unless its entry is archived. This
    /// call may wait for the disk.
    pub fn provenance(&self, at: Position) -> Result<Option<Provenance>, Fault> {
        let Some((time_ns, last)) = self.core.last_record(at)? else {
            return Ok(None);
        };
        let author = author_in(self.core.decode_last(last.as_deref())?, at);
        Ok(Some(Provenance { time_ns, author }))
    }
}

impl Reading<'_> {
    /// Returns the author of each of `rows`. This needs no period file.
    pub fn authors(&self, rows: &[TransferRow]) -> Result<Vec<Option<String>>, Fault> {
        let positions = Vec::from_iter(rows.iter().map(|row| row.position));
        self.core.with_last_records(&positions, author_in)
    }

    /// Returns the author of each record at `positions`, if its entry has a list of authors that archiving keeps.
    pub(crate) fn lasting_authors(
        &self,
        positions: &[Position],
    ) -> Result<Vec<Known<Option<String>>>, Fault> {
        self.core
            .with_last_records(positions, |last, at| match last {
                Some(Record::LedgerAuthors(_)) => Known::Is(author_in(last, at)),
                _ => Known::Unknown,
            })
    }
}

/// A value that an earlier cluster version may not have recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Known<T> {
    /// The recorded value.
    Is(T),
    /// No value was recorded.
    Unknown,
}

/// Returns the author of the record at `at`, whose entry ends with the record `last`.
fn author_in(last: Option<Record<'_>>, at: Position) -> Option<String> {
    match last? {
        Record::Authors(authors) | Record::LedgerAuthors(authors) => {
            authors.of(at.record).map(str::to_owned)
        }
        _ => None,
    }
}

/// The log time of an entry, and its last record if it has any.
type EntryEnd = (u64, Option<Vec<u8>>);

impl Core {
    /// Calls `read` for each of `positions` with the last record of its entry. Of an archived entry, it gets only the authors.
    fn with_last_records<T>(
        &self,
        positions: &[Position],
        read: impl Fn(Option<Record<'_>>, Position) -> T,
    ) -> Result<Vec<T>, Fault> {
        let (mut results, mut stubs) = (Vec::with_capacity(positions.len()), None);
        for of_entry in positions.chunk_by(|a, b| a.index == b.index) {
            let last = match self.last_record(of_entry[0])? {
                Some((_, last)) => last,
                None => self.archived_authors(of_entry[0], &mut stubs)?,
            };
            let last = self.decode_last(last.as_deref())?;
            results.extend(of_entry.iter().map(|at| read(last, *at)));
        }
        Ok(results)
    }

    fn decode_last<'a>(&self, last: Option<&'a [u8]>) -> Result<Option<Record<'a>>, Fault> {
        let record = last.map(Record::decode).transpose();
        record.map_err(|what| self.db.damaged(Table::Journal, what))
    }

    /// Returns the end of the entry with the record `at`, unless it is archived.
    fn last_record(&self, at: Position) -> Result<Option<EntryEnd>, Fault> {
        let index = at.index;
        let recent = self.read()?.overlay.entries.get(&index).cloned();
        if let Some(rows) = recent {
            let last = rows.record(rows.len().saturating_sub(1));
            return Ok(Some((rows.time_ns, last.map(<[u8]>::to_vec))));
        }
        let end_of = |chunk: &Chunk<'_>| {
            (
                chunk.time_ns,
                chunk.records().last().map(|(_, bytes)| bytes.to_vec()),
            )
        };
        // Most entries have one chunk, and a look-up costs far less than a cursor.
        match self.with_chunk(at, |chunk| chunk.last.then(|| end_of(chunk)))? {
            None => return Ok(None),
            Some(Some(end)) => return Ok(Some(end)),
            Some(None) => {}
        }
        let [from, to] = [index, index + 1].map(|index| journal_key(index, 0));
        let mut rows = self
            .db
            .rows(Table::Journal, Range::from(&from).to(&to).reversed(), None);
        // The floor is read last, because it rises before the rows below it are deleted.
        match rows.next()? {
            Some((key, value)) if index > self.floor() => {
                Ok(Some(end_of(&Chunk::read(&self.db, key, value)?)))
            }
            _ => Ok(None),
        }
    }

    /// Returns the record with the authors of the archived entry that has a record at `at`. `known` is the stub row of the
    /// previous call, because many small entries share one.
    fn archived_authors(
        &self,
        at: Position,
        known: &mut Option<StubRow>,
    ) -> Result<Option<Vec<u8>>, Fault> {
        let find = |row: &StubRow| {
            row.items.iter().find_map(|(other, _, stub)| match stub {
                PackedStub::Authors(record) if other.index == at.index => Some(record.clone()),
                _ => None,
            })
        };
        let has_end = |row: &StubRow| {
            let ends = row.items.first().zip(row.items.last());
            ends.is_some_and(|(first, last)| (first.0.index..last.0.index).contains(&at.index))
        };
        // The record is in the first stub row that goes beyond its entry, or ends the row before.
        if !known.as_ref().is_some_and(has_end) {
            *known = self.stub_row(after(at.index))?;
        }
        if let Some(row) = known.as_ref().filter(|row| has_end(row)) {
            return Ok(find(row));
        }
        let mut rows = StubRows::new(&self.db, [at, after(at.index)], |from| {
            Range::from(from).reversed()
        });
        Ok(rows.next()?.as_ref().and_then(find))
    }
}
