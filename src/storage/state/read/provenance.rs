//! When a record was written, and by whom.

use quorate_machine::{Fault, Position, Record};

use super::View;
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
        let db = &self.core.db;
        let of_last_record = |time_ns, bytes: Option<&[u8]>| {
            let record = bytes.map(Record::decode).transpose();
            let author = match record.map_err(|what| db.damaged(Table::Journal, what))? {
                Some(Record::Authors(authors)) => authors.of(at.record).map(str::to_owned),
                _ => None,
            };
            Ok(Some(Provenance { time_ns, author }))
        };
        let recent = self.core.read()?.overlay.entries.get(&at.index).cloned();
        if let Some(rows) = recent {
            return of_last_record(rows.time_ns, rows.record(rows.len().saturating_sub(1)));
        }
        let [from, to] = [at.index, at.index + 1].map(|index| journal_key(index, 0));
        let mut rows = db.rows(Table::Journal, Range::from(&from).to(&to).reversed(), None);
        // The floor is read last, because it rises before the rows below it are deleted.
        match rows.next()? {
            Some((key, value)) if at.index > self.core.floor() => {
                let chunk = Chunk::read(db, key, value)?;
                of_last_record(
                    chunk.time_ns,
                    chunk.records().last().map(|(_, bytes)| bytes),
                )
            }
            _ => Ok(None),
        }
    }
}
