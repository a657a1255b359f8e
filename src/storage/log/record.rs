//! Format of the log. The log is a stream of records, which is split into segments. Each record has checksums and is chained to
//! the previous record by a hash.
//!
//! ```text
//! segment: head block (4 KiB) | group | group | ... | zeros
//! group:   group record | records | pad record up to the next 4 KiB      (written at once, then synced)
//! record:  length u32 | kind u8 | 0 0 0 | CRC32C of payload | chain (16) | CRC32C of these 28 bytes | payload
//! ```
//!
//! The field `chain` of a record is a hash of the previous record's chain, and of the length, the kind and the payload checksum
//! of the record. The first chain is derived from the uuid of the node, and each group record contains the number of times that
//! the log was opened. An intact record therefore does not continue the chain if another node wrote it, if it was written at
//! another position, or if it is left over from before the log was last opened.
//!
//! Each group begins on a new block. Synced blocks are never written again, so a power cut can damage only the group that is
//! being written. A group is written only after the previous group is synced. A group record therefore proves that everything
//! before it was durable. If data before a group record is damaged, the damage is not a torn tail: acknowledged data is lost.

use bytes::Bytes;

use super::shape::{LogState, Op, Shape};
use crate::{Kind, LogEntry, LogId, Vote};

#[cfg(test)]
mod tests;

/// Size of a block in bytes. Each group begins on a new block.
pub const BLOCK: u64 = 4096;

/// [`BLOCK`] as a `usize`, for the lengths of buffers.
pub const BLOCK_LEN: usize = 4096;

/// Length of the header of a record, in bytes.
pub const HEADER_LEN: usize = 32;

/// Length of the fields before the body of an entry, in bytes. These fields and the body are the payload of an append record.
pub const ENTRY_LEN: usize = 25;

/// Length of the payload of a group record, in bytes.
pub const GROUP_LEN: usize = 40;

/// Chain hash: a hash of all records in the stream up to a certain record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chain(pub [u8; 16]);

impl Chain {
    /// Returns the initial chain hash for the log of node `uuid`, before the first record.
    pub fn seed(uuid: &str) -> Chain {
        Chain(short_hash(&[b"quorate log", uuid.as_bytes()]))
    }

    /// Returns the chain hash after the next record. `length` and `crc` are the length and the checksum of its payload.
    fn next(self, length: u32, kind: u8, crc: u32) -> Chain {
        let mut input = [0; 25];
        input[..16].copy_from_slice(&self.0);
        input[16..20].copy_from_slice(&length.to_le_bytes());
        input[20] = kind;
        input[21..].copy_from_slice(&crc.to_le_bytes());
        Chain(short_hash(&[&input]))
    }
}

/// Returns the tag that identifies node `uuid` in the group records of its log.
pub fn tag(uuid: &str) -> [u8; 16] {
    short_hash(&[b"quorate tag", uuid.as_bytes()])
}

fn short_hash(parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    let mut short = [0; 16];
    short.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    short
}

/// Position in the log stream. A later position in the stream is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Number of the segment, counted from 1.
    pub segment: u32,
    /// Offset in the segment, in bytes.
    pub offset: u64,
}

const GROUP: u8 = 1;
const VOTE: u8 = 2;
const APPEND: u8 = 3;
const TRUNCATE: u8 = 4;
const PURGE: u8 = 5;
const COMMITTED: u8 = 6;
const PAD: u8 = 7;

/// Payload of a group record, which is the first record of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Group {
    /// Identifies the node that wrote the group: see [`tag`].
    pub tag: [u8; 16],
    /// Position of the group.
    pub position: Position,
    /// Number of times that the log was opened, including this time.
    pub epoch: u64,
}

impl Group {
    fn encode(&self) -> Vec<u8> {
        [
            &self.tag[..],
            &u64::from(self.position.segment).to_le_bytes(),
            &self.position.offset.to_le_bytes(),
            &self.epoch.to_le_bytes(),
        ]
        .concat()
    }

    fn decode(payload: &[u8]) -> Option<Group> {
        let mut reader = Reader(payload);
        let tag = reader.array()?;
        let segment = u32::try_from(reader.u64()?).ok()?;
        let offset = reader.u64()?;
        let epoch = reader.u64()?;
        reader.end()?;
        let position = Position { segment, offset };
        Some(Group {
            tag,
            position,
            epoch,
        })
    }
}

/// Appends encoded records to a buffer, but leaves out the bodies of entries. The bodies are written to the disk directly from
/// their own buffers, which saves a copy.
pub struct Encoder<'a> {
    pub out: &'a mut Vec<u8>,
    pub chain: Chain,
}

impl Encoder<'_> {
    /// Appends a group record.
    pub fn group(&mut self, group: &Group) {
        self.record(GROUP, &group.encode(), &[]);
    }

    /// Appends the record of an operation. If the operation appends an entry, the caller must write the body of the entry after
    /// this record.
    pub fn op(&mut self, op: &Op) {
        let mut payload = Vec::with_capacity(ENTRY_LEN);
        match op {
            Op::Vote(vote) => {
                put_vote(&mut payload, Some(*vote));
                self.record(VOTE, &payload, &[]);
            }
            Op::Append(entry) => {
                for number in [entry.id.term, entry.id.node, entry.id.index] {
                    payload.extend_from_slice(&number.to_le_bytes());
                }
                payload.push(entry.kind as u8);
                self.record(APPEND, &payload, &entry.body);
            }
            Op::Truncate(upto) => {
                put_log_id(&mut payload, *upto);
                self.record(TRUNCATE, &payload, &[]);
            }
            Op::Purge(upto) => {
                put_log_id(&mut payload, Some(*upto));
                self.record(PURGE, &payload, &[]);
            }
            Op::Committed(committed) => {
                put_log_id(&mut payload, *committed);
                self.record(COMMITTED, &payload, &[]);
            }
        }
    }

    /// Appends a padding record if necessary, so that the group ends at the end of a block. `written` is the length of the group
    /// so far.
    pub fn pad(&mut self, written: usize) {
        let total = padded(written);
        if total > written {
            self.record(PAD, &ZEROS[..total - written - HEADER_LEN], &[]);
        }
    }

    /// Appends a record of this kind. `body` is the end of the payload, which the caller writes.
    pub fn record(&mut self, kind: u8, payload: &[u8], body: &[u8]) {
        let length = u32::try_from(payload.len() + body.len()).expect("an entry is below 4 GiB");
        let crc = crc32c::crc32c_append(crc32c::crc32c(payload), body);
        self.chain = self.chain.next(length, kind, crc);
        let start = self.out.len();
        self.out.extend_from_slice(&length.to_le_bytes());
        self.out.extend_from_slice(&[kind, 0, 0, 0]);
        self.out.extend_from_slice(&crc.to_le_bytes());
        self.out.extend_from_slice(&self.chain.0);
        let crc = crc32c::crc32c(&self.out[start..]);
        self.out.extend_from_slice(&crc.to_le_bytes());
        self.out.extend_from_slice(payload);
    }
}

static ZEROS: [u8; 2 * BLOCK_LEN] = [0; 2 * BLOCK_LEN];

/// Returns the length of a group with its padding. `bytes` is its length without padding.
pub fn padded(bytes: usize) -> usize {
    match bytes % BLOCK_LEN {
        0 => bytes,
        // If the rest of the block is too short for the header of a padding record, the record extends to the end of the next
        // block.
        used if BLOCK_LEN - used < HEADER_LEN => bytes - used + 2 * BLOCK_LEN,
        used => bytes - used + BLOCK_LEN,
    }
}

/// Returns the length of the record of `op`, including the body of an entry.
pub fn record_len(op: &Op) -> usize {
    HEADER_LEN
        + match op {
            Op::Vote(_) => 18,
            Op::Append(entry) => ENTRY_LEN + entry.body.len(),
            Op::Truncate(_) | Op::Purge(_) | Op::Committed(_) => 25,
        }
}

/// A decoded record.
#[derive(Debug)]
pub enum Record<'a> {
    Group(Group),
    Append(LogId, Kind, &'a [u8]),
    /// Any other operation.
    Op(Op),
    Pad,
}

/// A record whose checksums are verified. Its chain hash is not verified yet.
struct Frame<'a> {
    kind: u8,
    crc: u32,
    chain: Chain,
    payload: &'a [u8],
    end: usize,
}

/// Decodes the header of the record at offset `at`: the length of the payload, the kind, the checksum of the payload and the chain
/// hash. If the header is missing or damaged, `Err` holds the reason.
fn header(bytes: &[u8], at: usize) -> Result<(usize, u8, u32, Chain), &'static str> {
    let Some(header) = bytes.get(at..at + HEADER_LEN) else {
        return Err("too few bytes for a record");
    };
    let mut reader = Reader(&header[..HEADER_LEN - 4]);
    let fields = (|| {
        let length = reader.u32()?;
        let kind = reader.u8()?;
        let zeros: [u8; 3] = reader.array()?;
        let crc = reader.u32()?;
        Some((length, kind, zeros, crc, Chain(reader.array()?)))
    })();
    let (length, kind, zeros, crc, chain) = fields.expect("a header is as long as its fields");
    if header.iter().all(|byte| *byte == 0) {
        return Err("no record");
    }
    if crc32c::crc32c(&header[..HEADER_LEN - 4]).to_le_bytes() != header[HEADER_LEN - 4..]
        || zeros != [0; 3]
    {
        return Err("a damaged record header");
    }
    let length = usize::try_from(length).expect("usize holds 32 bits");
    Ok((length, kind, crc, chain))
}

/// Returns the length of the first record in `bytes`. If the header of this record is damaged, returns the length of a header.
pub fn first_len(bytes: &[u8]) -> usize {
    HEADER_LEN + header(bytes, 0).map_or(0, |(length, ..)| length)
}

/// Verifies the checksums of the record at offset `at`. If the record is incomplete or damaged, `Err` holds the reason.
fn frame(bytes: &[u8], at: usize) -> Result<Frame<'_>, &'static str> {
    let (length, kind, crc, chain) = header(bytes, at)?;
    let start = at + HEADER_LEN;
    let Some(payload) = bytes.get(start..start + length) else {
        return Err("a record longer than the file");
    };
    if crc32c::crc32c(payload) != crc {
        return Err("a damaged record");
    }
    Ok(Frame {
        kind,
        crc,
        chain,
        payload,
        end: start + length,
    })
}

/// Decodes the record at offset `at`, which must continue the chain hash `chain`. Returns the record, the offset after it, and
/// the chain hash after it.
pub fn read_record(
    bytes: &[u8],
    at: usize,
    chain: Chain,
) -> Result<(Record<'_>, usize, Chain), &'static str> {
    let frame = frame(bytes, at)?;
    let length = u32::try_from(frame.payload.len()).expect("it came from 32 bits");
    if frame.chain != chain.next(length, frame.kind, frame.crc) {
        return Err("a record that does not continue this log");
    }
    let record = parse(frame.kind, frame.payload).ok_or("a record of an unknown kind")?;
    Ok((record, frame.end, frame.chain))
}

/// Returns the group record at offset `at`, if there is one. Does not check its chain hash. A group record proves that everything
/// before it was durable.
pub fn find_group(bytes: &[u8], at: usize) -> Option<Group> {
    let frame = frame(bytes, at).ok()?;
    match parse(frame.kind, frame.payload)? {
        Record::Group(group) => Some(group),
        _ => None,
    }
}

/// Decodes the entry whose record is at offset `at`. The body of the entry shares the memory of `bytes`. Returns the entry and
/// the offset after the record.
pub fn read_entry(bytes: &Bytes, at: usize) -> Result<(LogEntry, usize), &'static str> {
    let frame = frame(bytes, at)?;
    let Some(Record::Append(id, kind, body)) = parse(frame.kind, frame.payload) else {
        return Err("a record of another kind");
    };
    let body = bytes.slice_ref(body);
    Ok((LogEntry { id, kind, body }, frame.end))
}

fn parse(kind: u8, payload: &[u8]) -> Option<Record<'_>> {
    let mut reader = Reader(payload);
    let op = match kind {
        GROUP => return Group::decode(payload).map(Record::Group),
        PAD => return trim_zeros(payload).is_empty().then_some(Record::Pad),
        APPEND => {
            let (term, node, index) = (reader.u64()?, reader.u64()?, reader.u64()?);
            let kind = entry_kind(reader.u8()?)?;
            let id = LogId { term, node, index }.checked()?;
            return Some(Record::Append(id, kind, reader.0));
        }
        VOTE => Op::Vote(reader.vote()??),
        TRUNCATE => Op::Truncate(reader.log_id()?),
        PURGE => Op::Purge(reader.log_id()??),
        COMMITTED => Op::Committed(reader.log_id()?),
        _ => return None,
    };
    reader.end()?;
    Some(Record::Op(op))
}

fn entry_kind(number: u8) -> Option<Kind> {
    [Kind::Blank, Kind::Commands, Kind::Membership]
        .into_iter()
        .find(|kind| *kind as u8 == number)
}

// Binary encoding of small values in the log. The layout is fixed, and numbers are little-endian.

/// Appends an optional log id: one byte (1 if there is an id, otherwise 0), then the fields `term`, `node` and `index` (zeros if
/// there is no id).
pub fn put_log_id(out: &mut Vec<u8>, id: Option<LogId>) {
    out.push(u8::from(id.is_some()));
    let LogId { term, node, index } = id.unwrap_or_default();
    for number in [term, node, index] {
        out.extend_from_slice(&number.to_le_bytes());
    }
}

/// Appends an optional vote: one byte (1 if there is a vote, otherwise 0), then the fields `term`, `node` and `committed` (zeros
/// if there is no vote).
pub fn put_vote(out: &mut Vec<u8>, vote: Option<Vote>) {
    out.push(u8::from(vote.is_some()));
    let vote = vote.unwrap_or_default();
    out.extend_from_slice(&vote.term.to_le_bytes());
    out.extend_from_slice(&vote.node.to_le_bytes());
    out.push(u8::from(vote.committed));
}

/// Appends a string of at most 255 bytes: its length as one byte, then its bytes.
pub fn put_text(out: &mut Vec<u8>, text: &str) {
    out.push(u8::try_from(text.len()).expect("callers bound the length"));
    out.extend_from_slice(text.as_bytes());
}

/// Returns `bytes` without the zeros at the end. Compares 256 bytes at a time. This is fast for a new file, which consists almost
/// entirely of zeros.
pub fn trim_zeros(bytes: &[u8]) -> &[u8] {
    const ZEROS: [u8; 256] = [0; 256];
    let mut length = bytes.len();
    for piece in bytes.rchunks(ZEROS.len()) {
        length -= piece.len();
        if *piece != ZEROS[..piece.len()] {
            let last = piece.iter().rposition(|byte| *byte != 0);
            return &bytes[..length + last.map_or(0, |last| last + 1)];
        }
    }
    &[]
}

/// Decodes values that [`put_log_id`], [`put_vote`] and [`put_text`] have encoded. Every method returns `None` if the bytes are
/// not a valid encoding.
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.bytes(N)?.try_into().ok()
    }

    pub fn u8(&mut self) -> Option<u8> {
        Some(self.array::<1>()?[0])
    }

    pub fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_le_bytes)
    }

    pub fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    pub fn flag(&mut self) -> Option<bool> {
        match self.u8()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }

    pub fn log_id(&mut self) -> Option<Option<LogId>> {
        let some = self.flag()?;
        let id = LogId {
            term: self.u64()?,
            node: self.u64()?,
            index: self.u64()?,
        };
        match some {
            true => id.checked().map(Some),
            false => (id == LogId::default()).then_some(None),
        }
    }

    pub fn vote(&mut self) -> Option<Option<Vote>> {
        let some = self.flag()?;
        let vote = Vote {
            term: self.u64()?,
            node: self.u64()?,
            committed: self.flag()?,
        };
        match some {
            true => Some(Some(vote)),
            false => (vote == Vote::default()).then_some(None),
        }
    }

    pub fn text(&mut self) -> Option<&'a str> {
        let length = self.u8()?;
        std::str::from_utf8(self.bytes(usize::from(length))?).ok()
    }

    /// Checks that all bytes were read. Returns `None` if any bytes are left.
    pub fn end(&self) -> Option<()> {
        self.0.is_empty().then_some(())
    }
}

// The header block of a segment, and the encoding of such blocks. The sync mark uses the same
// encoding.

/// Version of the format of segments and of the sync mark.
pub const FORMAT: u32 = 1;

/// Maximum length of a node uuid, in bytes.
pub const UUID_LEN_MAX: usize = 64;

/// Content of the first block of a segment: the node, the number of the segment, and the state of the log before this segment.
/// Because the block contains this state, the previous segments can be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    pub uuid: String,
    pub segment: u32,
    pub chain: Chain,
    pub shape: Shape,
}

/// Reason why a block cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BlockError {
    /// The block is intact, but has another format version.
    #[error(
        "a file of a newer version of Quorate: its format is {0}, but this version supports {FORMAT}"
    )]
    Newer(u32),
    /// The file ends within the block.
    #[error("a truncated file")]
    Short,
    /// The magic bytes or the checksum are wrong.
    #[error("a damaged file header")]
    Damaged,
    /// The content is invalid although the checksum is correct.
    #[error("an invalid file header")]
    Unreadable,
}

const HEAD_MAGIC: [u8; 8] = *b"QUORLOG\0";

impl Head {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(BLOCK_LEN);
        out.extend_from_slice(&self.segment.to_le_bytes());
        out.extend_from_slice(&self.chain.0);
        out.extend_from_slice(&self.shape.first.to_le_bytes());
        let state = self.shape.state;
        for id in [state.purged, state.last, state.committed] {
            put_log_id(&mut out, id);
        }
        put_vote(&mut out, state.vote);
        put_text(&mut out, &self.uuid);
        checksummed_block(HEAD_MAGIC, &out, BLOCK_LEN)
    }

    pub fn decode(block: &[u8]) -> Result<Head, BlockError> {
        let mut reader = open_block(HEAD_MAGIC, block, BLOCK_LEN)?;
        let head = (|| {
            let segment = reader.u32()?;
            let chain = Chain(reader.array()?);
            let first = reader.u64()?;
            let state = LogState {
                purged: reader.log_id()?,
                last: reader.log_id()?,
                committed: reader.log_id()?,
                vote: reader.vote()?,
            };
            let uuid = reader.text()?.to_owned();
            let shape = Shape { state, first };
            Some(Head {
                uuid,
                segment,
                chain,
                shape,
            })
        })();
        head.ok_or(BlockError::Unreadable)
    }
}

/// Encodes a block of `length` bytes. The block consists of `magic`, the format version, `content`, zeros, and a checksum of
/// everything before it.
pub fn checksummed_block(magic: [u8; 8], content: &[u8], length: usize) -> Vec<u8> {
    assert!(content.len() + 16 <= length, "a block's content fits");
    let mut block = Vec::with_capacity(length);
    block.extend_from_slice(&magic);
    block.extend_from_slice(&FORMAT.to_le_bytes());
    block.extend_from_slice(content);
    block.resize(length - 4, 0);
    let crc = crc32c::crc32c(&block);
    block.extend_from_slice(&crc.to_le_bytes());
    block
}

/// Checks a block that [`checksummed_block`] has encoded. Returns a reader for its content. After
/// the content, the reader also returns the zeros that fill the block.
pub fn open_block(magic: [u8; 8], block: &[u8], length: usize) -> Result<Reader<'_>, BlockError> {
    let Some(block) = block.get(..length) else {
        return Err(BlockError::Short);
    };
    let mut reader = Reader(&block[..length - 4]);
    if reader.array() != Some(magic) {
        return Err(BlockError::Damaged);
    }
    let format = reader.u32().expect("a block is longer than that");
    if crc32c::crc32c(&block[..length - 4]).to_le_bytes() != block[length - 4..] {
        return Err(BlockError::Damaged);
    }
    if format != FORMAT {
        return Err(BlockError::Newer(format));
    }
    Ok(reader)
}
