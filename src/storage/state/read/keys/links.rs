//! Single changes of keys in the journal, and the links from each one to the write that it replaced.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use quorate_machine::{
    ACCESS_KEY, Fault, KeyRange, KeyRecord, KeyRow, KvPutRecord, ModIndex, Position, Record,
    Refusal,
};

use crate::state::core::Core;
use crate::state::db::journal::{CHUNK_RECORDS, Chunk, chunk_of};
use crate::state::db::layout::{as_index, journal_key};
use crate::state::db::{Caching, Table};

/// Size at which a reader drops the chunks that it has decoded, in bytes.
const DECODED_BYTES_MAX: usize = 4 << 20;
/// Looking up a chunk costs about as much as scanning this many bytes of the journal.
const LOOKUP_COST: usize = 1 << 10;

/// A change of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyChange {
    /// The key.
    pub key: Vec<u8>,
    /// Revision of the change. It is at most 1 if revisions had not begun.
    pub revision: u64,
    /// The key after the change, unless it was removed.
    pub new: Option<KeyRow>,
    /// The write that the change has replaced, if there is one.
    pub(crate) was: Option<ModIndex>,
    /// The key before the change, if the journal has a copy.
    pub(crate) copy: Option<KeyRow>,
}

impl KeyChange {
    /// Returns the size of the values, in bytes.
    pub fn bytes(&self) -> usize {
        let rows = self.new.iter().chain(&self.copy);
        rows.map(|row| row.key.len() + row.value.len()).sum()
    }

    /// Returns true if [`View::previous_row`](crate::state::View::previous_row) needs no read for this change.
    pub fn has_previous_in_memory(&self) -> bool {
        self.was.is_none() || self.copy.is_some()
    }

    /// Returns the approximate memory that the change takes, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<KeyChange>() + self.key.len() + self.bytes()
    }
}

/// The reason why a read of the past has no result.
#[derive(Debug)]
pub enum PastError {
    /// The read needs an entry that has left the journal.
    Truncated,
    Fault(Fault),
}

impl From<Fault> for PastError {
    fn from(fault: Fault) -> PastError {
        PastError::Fault(fault)
    }
}

/// The result of a read that can concern the past. The error says that this node does not have that state.
pub type Recalled<T> = Result<Result<T, Refusal>, Fault>;

/// Converts the result of a read to its public form.
pub fn recalled<T>(result: Result<T, PastError>) -> Recalled<T> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(PastError::Truncated) => Ok(Err(Refusal::Compacted)),
        Err(PastError::Fault(fault)) => Err(fault),
    }
}

/// Turns consecutive records into changes of keys.
#[derive(Debug, Default)]
pub struct ChangeDecoder {
    /// The copy of an old value, which belongs to the next record.
    copy: Option<KeyRow>,
}

impl ChangeDecoder {
    /// Returns the change in the next record, if it changes a key in `range`.
    pub fn decode(&mut self, range: &KeyRange, record: &Record<'_>) -> Option<KeyChange> {
        let is_wanted = |key: &[u8]| range.includes(key) && key != ACCESS_KEY.as_bytes();
        let row = |put: KvPutRecord<'_>| {
            KeyRow::new(
                put.key.to_vec(),
                put.meta,
                Bytes::copy_from_slice(put.value),
            )
        };
        let record = record.of_key().filter(|record| is_wanted(record.key()))?;
        let (key, revision, new, was) = match record {
            KeyRecord::Was(old) => {
                self.copy = Some(row(old));
                return None;
            }
            KeyRecord::Put(put) => (
                put.key,
                put.meta.revisions.modified,
                Some(row(put)),
                put.was,
            ),
            KeyRecord::Deleted { key, revision, was } => (key, revision, None, was),
        };
        Some(KeyChange {
            key: key.to_owned(),
            revision,
            new,
            was: (was != ModIndex::default()).then_some(was),
            copy: self.copy.take(),
        })
    }
}

/// A change with the position of its record.
pub type PlacedChange = (Position, KeyChange);

/// The changes that one chunk of the journal makes in a range.
#[derive(Debug, Default)]
struct DecodedChunk {
    changes: Vec<PlacedChange>,
    /// The decoder after the last record.
    decoder: ChangeDecoder,
    /// Set if the entry has a further chunk.
    has_next: bool,
}

/// Looks up changes of the keys in one range. It keeps the last chunks, because neighboring keys
/// are often written together.
pub struct LinkReader<'a> {
    core: &'a Core,
    range: &'a KeyRange,
    /// Chunks by log index and number.
    decoded: BTreeMap<(u64, u16), Rc<DecodedChunk>>,
    decoded_bytes: usize,
    /// The work so far, as the number of journal bytes that a scan reads in the same time.
    pub cost: usize,
}

impl<'a> LinkReader<'a> {
    pub fn new(core: &'a Core, range: &'a KeyRange) -> LinkReader<'a> {
        LinkReader {
            core,
            range,
            decoded: BTreeMap::new(),
            decoded_bytes: 0,
            cost: 0,
        }
    }

    /// Returns the change of `key` whose record is at `at`.
    pub fn change_at(&mut self, key: &[u8], at: Position) -> Result<PlacedChange, PastError> {
        let number = chunk_of(at.record).unwrap_or(u16::MAX);
        let chunk = self.chunk(at.index, number)?;
        let found = chunk
            .changes
            .iter()
            .find(|(other, change)| *other == at && change.key == key);
        let found = found.ok_or_else(|| self.missing(key, at.index))?;
        self.with_copy(found.clone(), number)
    }

    /// Returns the write that gave `key` the modification index `modified`.
    pub fn write(&mut self, key: &[u8], modified: ModIndex) -> Result<PlacedChange, PastError> {
        let is_wanted = |(_, change): &&PlacedChange| {
            change
                .new
                .as_ref()
                .is_some_and(|row| row.modified == modified && row.key == key)
        };
        let mut decoded = self
            .decoded
            .range((modified.index, 0)..=(modified.index, u16::MAX));
        let known =
            decoded.find(|(_, chunk)| chunk.changes.iter().any(|change| is_wanted(&change)));
        let known = known.map(|((_, number), _)| *number);
        // Most commands have at least one record, so the earlier chunks are searched last.
        let likely = known.or(chunk_of(modified.position())).unwrap_or(0);
        for numbers in [likely..u16::MAX, 0..likely] {
            for number in numbers {
                let chunk = self.chunk(modified.index, number)?;
                if let Some(found) = chunk.changes.iter().find(is_wanted) {
                    return self.with_copy(found.clone(), number);
                }
                if !chunk.has_next {
                    break;
                }
            }
        }
        Err(self.missing(key, modified.index).into())
    }

    /// Returns the write that `change` has replaced, if it is in an entry after `after`.
    pub fn replaced(
        &mut self,
        change: &KeyChange,
        after: u64,
    ) -> Result<Option<PlacedChange>, PastError> {
        let was = change.was.filter(|was| was.index > after);
        was.map(|was| self.write(&change.key, was)).transpose()
    }

    fn missing(&self, key: &[u8], index: u64) -> Fault {
        let key = key.escape_ascii();
        let what = format_args!("entry {index} lacks a change of \"{key}\"");
        self.core.db.damaged(Table::Journal, what)
    }

    /// Completes a change in chunk `number` whose copy may be the last record of the chunk before.
    fn with_copy(
        &mut self,
        (at, mut change): PlacedChange,
        number: u16,
    ) -> Result<PlacedChange, PastError> {
        if number > 0 && change.was.is_some() && as_index(at.record).is_multiple_of(CHUNK_RECORDS) {
            change.copy = self.chunk(at.index, number - 1)?.decoder.copy.clone();
        }
        Ok((at, change))
    }

    /// Returns a chunk of the entry at `index`. A chunk beyond its end is empty.
    fn chunk(&mut self, index: u64, number: u16) -> Result<Rc<DecodedChunk>, PastError> {
        if let Some(chunk) = self.decoded.get(&(index, number)) {
            return Ok(Rc::clone(chunk));
        }
        // Two chunks can stay whatever their size: one with changes, and one with the replaced writes.
        if self.decoded_bytes >= DECODED_BYTES_MAX && self.decoded.len() > 1 {
            self.decoded.clear();
            self.decoded_bytes = 0;
        }
        let chunk = Rc::new(self.read(index, number)?);
        self.decoded.insert((index, number), Rc::clone(&chunk));
        Ok(chunk)
    }

    fn read(&mut self, index: u64, number: u16) -> Result<DecodedChunk, PastError> {
        let core = self.core;
        // Old entries need no lock on the live state, for which each link could have to wait.
        let is_written = core.written.lock().is_some_and(|last| last.index >= index);
        let recent = if is_written {
            None
        } else {
            core.read()?.overlay.entries.get(&index).cloned()
        };
        if let Some(rows) = recent {
            let first = usize::from(number) * CHUNK_RECORDS;
            let numbers = (0..rows.len()).skip(first).take(CHUNK_RECORDS);
            let records = numbers
                .filter_map(|record| Some((Position { index, record }, rows.record(record)?)));
            return Ok(self.decode(records, first + CHUNK_RECORDS < as_index(rows.len()))?);
        }
        let key = journal_key(index, number);
        let value = match Caching::for_past_of(self.range) {
            Caching::Fill => core.db.get(Table::Journal, &key)?,
            Caching::Bypass => core.db.get_uncached(Table::Journal, &key)?,
        };
        // The floor is read last, because it rises before the rows below it are deleted.
        if index <= core.floor() {
            return Err(PastError::Truncated);
        }
        let Some(value) = value else {
            return Ok(DecodedChunk::default());
        };
        let chunk = Chunk::read(&core.db, &key, &value)?;
        Ok(self.decode(chunk.records(), !chunk.last)?)
    }

    fn decode<'r>(
        &mut self,
        records: impl Iterator<Item = (Position, &'r [u8])>,
        has_next: bool,
    ) -> Result<DecodedChunk, Fault> {
        let (mut changes, mut decoder) = (Vec::new(), ChangeDecoder::default());
        let mut cost = LOOKUP_COST;
        for (at, bytes) in records {
            cost += bytes.len();
            let record =
                Record::decode(bytes).map_err(|what| self.core.db.damaged(Table::Journal, what))?;
            changes.extend(
                decoder
                    .decode(self.range, &record)
                    .map(|change| (at, change)),
            );
        }
        self.cost += cost;
        self.decoded_bytes += cost + changes.capacity() * size_of::<PlacedChange>();
        self.core.counters.read_cost.add(cost as u64);
        Ok(DecodedChunk {
            changes,
            decoder,
            has_next,
        })
    }
}

impl Core {
    /// Does the same as [`Core::follow_retained`] for readers of keys, which need no chunk twice.
    pub(crate) fn follow_keys(
        &self,
        [index, last]: [u64; 2],
        bytes_max: usize,
        each: &mut dyn FnMut(Position, &Record<'_>),
    ) -> Result<u64, PastError> {
        if index >= last {
            return Ok(index);
        }
        let mut each = |at, _, record: Record<'_>| {
            each(at, &record);
            Ok::<_, Fault>(())
        };
        let reached = self.follow_retained([index, last], bytes_max, Caching::Bypass, &mut each)?;
        reached.ok_or(PastError::Truncated)
    }
}
