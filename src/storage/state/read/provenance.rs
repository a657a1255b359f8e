//! When a record was written, and by whom.

use quorate_machine::{Fault, Position, Record};

use super::reading::Reading;
use super::{TransferRow, View};
use crate::state::archive::rows::{Stub, StubRow, StubRows, after};
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::journal_key;
use crate::state::db::{Range, Table};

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
        let author = self.core.author_in(last.as_deref(), at)?;
        Ok(Some(Provenance { time_ns, author }))
    }
}

impl Reading<'_> {
    /// Returns the author of each of `rows`. This needs no period file.
    pub fn authors(&self, rows: &[TransferRow]) -> Result<Vec<Option<String>>, Fault> {
        let positions = Vec::from_iter(rows.iter().map(|row| row.position));
        let mut authors = Vec::with_capacity(positions.len());
        for of_entry in positions.chunk_by(|a, b| a.index == b.index) {
            let last = match self.core.last_record(of_entry[0])? {
                Some((_, last)) => last,
                None => self.core.archived_authors(of_entry[0])?,
            };
            for at in of_entry {
                authors.push(self.core.author_in(last.as_deref(), *at)?);
            }
        }
        Ok(authors)
    }
}

/// The log time of an entry, and its last record if it has any.
type EntryEnd = (u64, Option<Vec<u8>>);

impl Core {
    /// Returns the author of the record at `at`, whose entry ends with the record `last`.
    fn author_in(&self, last: Option<&[u8]>, at: Position) -> Result<Option<String>, Fault> {
        let record = last.map(Record::decode).transpose();
        Ok(
            match record.map_err(|what| self.db.damaged(Table::Journal, what))? {
                Some(Record::Authors(authors) | Record::LedgerAuthors(authors)) => {
                    authors.of(at.record).map(str::to_owned)
                }
                _ => None,
            },
        )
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

    /// Returns the record with the authors of the archived entry that has a transfer at `at`.
    fn archived_authors(&self, at: Position) -> Result<Option<Vec<u8>>, Fault> {
        let find = |row: Option<StubRow>| {
            row?.items
                .into_iter()
                .find_map(|(other, _, stub)| match stub {
                    Stub::Authors(record) if other.index == at.index => Some(record),
                    _ => None,
                })
        };
        // The record is in the first stub row that goes beyond its entry, or ends the row before.
        if let Some(record) = find(self.stub_row(after(at.index))?) {
            return Ok(Some(record));
        }
        let mut rows = StubRows::new(&self.db, [at, after(at.index)], |from| {
            Range::from(from).reversed()
        });
        Ok(find(rows.next()?))
    }
}
