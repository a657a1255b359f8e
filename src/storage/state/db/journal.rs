//! Encoding of the journal. The records of an entry are stored in chunks of up to 64 records, each with its own checksum.
//!
//! A chunk consists of its version u8 (1), flags u8 (1 for the last chunk of an entry), the number of records u16, the log time
//! u64, the length u32 and the bytes of each record, and a CRC-32C of the row's key and value. Integers are little-endian. Every
//! entry with commands has at least one chunk. If the entry has no records, this chunk is empty. The digest of the state can
//! therefore be computed from the journal alone, and a missing entry is detected.

use std::ops::Range;

use quorate_machine::digest::Chain;
use quorate_machine::{Fault, Position, Record};

use super::layout::{as_index, journal_key, parse_journal_key, take};
use super::{Db, Table};

#[cfg(test)]
mod tests;

/// Maximum number of records in a chunk. This number is a compromise: with small chunks, less data must be read for a single
/// record, but the keys of the rows take more space.
pub const CHUNK_RECORDS: usize = 64;
/// Version of the chunk format.
const VERSION: u8 = 1;
/// Flag that marks the last chunk of an entry.
const LAST: u8 = 1;
/// Length of the header before the first record, in bytes.
const HEADER_LEN: usize = 12;
/// Length of the checksum after the last record, in bytes.
const CRC_LEN: usize = 4;

/// Journal records of one entry, in memory.
#[derive(Clone, Debug, Default)]
pub struct EntryRows {
    /// Log index of the entry.
    pub index: u64,
    /// Log time of the entry.
    pub time_ns: u64,
    /// All records, each preceded by its length (u32).
    framed: Vec<u8>,
    /// Offset in `framed` where each record begins.
    starts: Vec<u32>,
}

impl EntryRows {
    /// Removes all records and prepares the buffer for the entry at `index`. Keeps the allocated memory.
    pub fn restart(mut self, index: u64) -> EntryRows {
        self.framed.clear();
        self.starts.clear();
        EntryRows {
            index,
            time_ns: 0,
            ..self
        }
    }

    /// Makes room for the records of commands of this size. A buffer that grows in steps would copy each value again.
    pub fn reserve_for(&mut self, command_bytes: usize) {
        self.framed.reserve(command_bytes + command_bytes / 2);
    }

    /// Adds a record. Returns its journal position.
    #[inline]
    pub fn push(&mut self, record: &Record<'_>) -> Position {
        let at = Position {
            index: self.index,
            record: self.len(),
        };
        let start = self.framed.len();
        self.starts
            .push(u32::try_from(start).expect("an entry's records are far below 4 GiB"));
        self.framed.extend_from_slice(&[0; 4]);
        record.encode(&mut self.framed);
        let len =
            u32::try_from(self.framed.len() - start - 4).expect("a record is little over 1.5 MiB");
        self.framed[start..start + 4].copy_from_slice(&len.to_le_bytes());
        at
    }

    /// Returns the number of records.
    #[inline]
    pub fn len(&self) -> u32 {
        u32::try_from(self.starts.len()).expect("records of an entry are counted in a u32")
    }

    /// Returns the size of all records in bytes.
    pub fn bytes(&self) -> usize {
        self.framed.len()
    }

    /// Returns the bytes of record `number`, counted from 0.
    pub fn record(&self, number: u32) -> Option<&[u8]> {
        let start = *self.starts.get(as_index(number))?;
        let mut rest = self.framed.get(as_index(start)..)?;
        take_record(&mut rest)
    }

    /// Returns the bytes of each record, with its journal position.
    pub fn records(&self) -> impl Iterator<Item = (Position, &[u8])> {
        let index = self.index;
        (0..self.len())
            .filter_map(move |record| Some((Position { index, record }, self.record(record)?)))
    }

    /// Removes the last record.
    pub fn pop(&mut self) {
        let start = self.starts.pop().expect("the caller counted the records");
        self.framed.truncate(as_index(start));
    }

    /// Returns the chain digest after this entry (see [`quorate_machine::digest`]). `before` is the digest before the entry.
    pub fn digest(&self, before: &[u8; 32]) -> [u8; 32] {
        let mut chain = Chain::start(before, self.index, self.time_ns);
        chain.framed(&self.framed);
        chain.finish()
    }

    /// Encodes the chunk that begins with record `from` into `value`, which is cleared first. Returns the key of the chunk, and
    /// the number of the first record in the next chunk, if there is one.
    pub fn chunk(&self, from: usize, value: &mut Vec<u8>) -> ([u8; 10], Option<usize>) {
        let chunk = u16::try_from(from / CHUNK_RECORDS)
            .expect("an entry holds far fewer than 4 million records");
        let to = self.starts.len().min(from + CHUNK_RECORDS);
        let offset = |number: usize| match self.starts.get(number) {
            Some(&start) => as_index(start),
            None => self.framed.len(),
        };
        let records = &self.framed[offset(from)..offset(to)];
        let more = to < self.starts.len();
        let key = journal_key(self.index, chunk);
        let count = u16::try_from(to - from).expect("a chunk has at most 64 records");
        value.clear();
        value.reserve(HEADER_LEN + records.len() + CRC_LEN);
        value.extend_from_slice(&[VERSION, if more { 0 } else { LAST }]);
        value.extend_from_slice(&count.to_le_bytes());
        value.extend_from_slice(&self.time_ns.to_le_bytes());
        value.extend_from_slice(records);
        let crc = crc32c::crc32c_append(crc32c::crc32c(&key), value);
        value.extend_from_slice(&crc.to_le_bytes());
        (key, more.then_some(to))
    }
}

/// Returns the number of the chunk that holds record `number` of an entry.
pub fn chunk_of(number: u32) -> Option<u16> {
    u16::try_from(as_index(number) / CHUNK_RECORDS).ok()
}

/// A chunk that was read from the journal. Its checksum has been verified.
#[derive(Clone, Copy, Debug)]
pub struct Chunk<'a> {
    /// Log index of the entry that the chunk belongs to.
    pub index: u64,
    /// Number of the chunk within the entry, counted from 0.
    pub number: u16,
    /// Set if this is the last chunk of the entry.
    pub last: bool,
    /// Log time of the entry.
    pub time_ns: u64,
    /// All records of the chunk, each preceded by its length. The digest is computed over these bytes.
    pub framed: &'a [u8],
    count: u16,
}

impl<'a> Chunk<'a> {
    /// Parses a row of the journal and verifies its checksum. The error describes the damage.
    pub fn parse(key: &[u8], value: &'a [u8]) -> Result<Chunk<'a>, String> {
        let Some((index, number)) = parse_journal_key(key) else {
            return Err(format!(
                "key {} is not a valid journal key",
                key.escape_ascii()
            ));
        };
        let wrong = |what: &str| format!("entry {index} chunk {number} {what}");
        let (body, crc) = value
            .split_last_chunk::<CRC_LEN>()
            .ok_or_else(|| wrong("is too short"))?;
        if crc32c::crc32c_append(crc32c::crc32c(key), body) != u32::from_le_bytes(*crc) {
            return Err(wrong("fails its checksum"));
        }
        let mut rest = body;
        let header = take::<HEADER_LEN>(&mut rest).ok_or_else(|| wrong("is too short"))?;
        if header[0] != VERSION {
            return Err(wrong(&format!(
                "has version {}, but this program supports {VERSION}",
                header[0]
            )));
        }
        let (count, time) = header[2..].split_at(2);
        Ok(Chunk {
            index,
            number,
            last: header[1] & LAST != 0,
            time_ns: u64::from_le_bytes(time.try_into().expect("8 of 12 bytes are left")),
            framed: rest,
            count: u16::from_le_bytes(count.try_into().expect("split at 2")),
        })
    }

    /// Parses a row of the journal in `db`, as [`Chunk::parse`] does.
    pub fn read(db: &Db, key: &[u8], value: &'a [u8]) -> Result<Chunk<'a>, Fault> {
        Chunk::parse(key, value).map_err(|what| db.damaged(Table::Journal, what))
    }

    /// Returns the bytes of each record, with its journal position.
    pub fn records(&self) -> impl Iterator<Item = (Position, &'a [u8])> + use<'a> {
        let (index, mut rest) = (self.index, self.framed);
        let first = u32::from(self.number) * u32::try_from(CHUNK_RECORDS).expect("64 fits");
        (first..first + u32::from(self.count))
            .map_while(move |record| Some((Position { index, record }, take_record(&mut rest)?)))
    }

    /// Checks that the number of records matches the header, and that the records fill the chunk exactly.
    pub fn check(&self) -> Result<(), String> {
        let (count, bytes) = self
            .records()
            .fold((0u16, 0), |(count, bytes), (_, record)| {
                (count + 1, bytes + 4 + record.len())
            });
        if count != self.count || bytes != self.framed.len() {
            return Err(format!(
                "entry {} chunk {} does not match its header",
                self.index, self.number
            ));
        }
        Ok(())
    }
}

/// A copy of one chunk, so that the neighbors of a record need no further read.
#[derive(Debug, Default)]
pub struct ChunkCopy {
    bytes: Vec<u8>,
    /// Position of each record, and its place in `bytes`.
    records: Vec<(Position, Range<usize>)>,
}

impl ChunkCopy {
    /// Replaces the records with those of `chunk`.
    pub fn set(&mut self, chunk: &Chunk<'_>) {
        self.bytes.clear();
        self.records.clear();
        self.bytes.reserve(chunk.framed.len());
        for (at, record) in chunk.records() {
            let start = self.bytes.len();
            self.bytes.extend_from_slice(record);
            self.records.push((at, start..self.bytes.len()));
        }
    }

    /// Returns the bytes of the record at `at`, if it is in this chunk.
    pub fn record(&self, at: Position) -> Option<&[u8]> {
        let (found, place) = self.records.get(as_index(at.record) % CHUNK_RECORDS)?;
        (*found == at).then(|| &self.bytes[place.clone()])
    }
}

fn take_record<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = u32::from_le_bytes(*take(rest)?);
    let (record, after) = rest.split_at_checked(as_index(len))?;
    *rest = after;
    Some(record)
}

/// Checks a sequence of journal chunks: detects missing chunks and chunks in the wrong order, and computes the digest after the
/// last entry.
#[derive(Clone, Debug)]
pub struct Trail {
    /// Digest of the state after the last complete entry.
    pub digest: [u8; 32],
    /// Log time of the last entry that was checked, even if it is not complete yet.
    pub time_ns: u64,
    open: Option<(u64, u16, Chain)>,
}

impl Trail {
    /// Begins to check the chunks that follow an entry with this log time and digest.
    pub fn after(time_ns: u64, digest: [u8; 32]) -> Trail {
        Trail {
            digest,
            time_ns,
            open: None,
        }
    }

    /// Checks the next chunk. The error describes the damage.
    pub fn follow(&mut self, chunk: &Chunk<'_>) -> Result<(), String> {
        chunk.check()?;
        let wrong = |what: &str| {
            Err(format!(
                "entry {} chunk {} {what}",
                chunk.index, chunk.number
            ))
        };
        let mut chain = match self.open.take() {
            Some((index, number, chain)) => {
                if (chunk.index, chunk.number) != (index, number + 1)
                    || chunk.time_ns != self.time_ns
                {
                    return wrong("does not follow the chunk before it");
                }
                chain
            }
            None => {
                if chunk.number != 0 || chunk.time_ns <= self.time_ns {
                    return wrong("does not begin a new entry with a later time");
                }
                self.time_ns = chunk.time_ns;
                Chain::start(&self.digest, chunk.index, chunk.time_ns)
            }
        };
        chain.framed(chunk.framed);
        if chunk.last {
            self.digest = chain.finish();
        } else {
            self.open = Some((chunk.index, chunk.number, chain));
        }
        Ok(())
    }

    /// Checks that the last entry is complete.
    pub fn end(&self) -> Result<(), String> {
        match &self.open {
            Some((index, number, _)) => Err(format!("entry {index} ends after chunk {number}")),
            None => Ok(()),
        }
    }
}
