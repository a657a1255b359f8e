//! Reads the whole log without changing it, and checks that no acknowledged operation is missing.
//!
//! The segments form one stream of records. In an intact log, this stream has no break before the
//! position in the sync mark. If the stream ends at that position or later, data after its end is a
//! torn tail: an incomplete write that was never acknowledged. Any other damage is an error, which
//! is reported with file and offset.

use std::collections::VecDeque;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use quorate_machine::mutants::{self, Mutant};

use super::disk::{Disk, File, RealDisk, read_all};
use super::record::{
    BLOCK, BLOCK_LEN, Chain, Head, Position, Record, find_group, read_record, tag, trim_zeros,
};
use super::shape::{LogState, Op, Shape};
use super::sync_mark;
use super::sync_mark::SyncMark;
use crate::OpenError;

/// Name of the file that marks a log as fresh: no log was ever opened in the directory. All other files in such a directory may
/// be overwritten.
pub const FRESH: &str = "fresh";

/// Name of the file for the next segment while it is prepared in the background.
pub const SPARE: &str = "spare";

/// Name of the file for the next segment while the writer itself creates it.
pub const NEXT: &str = "next";

/// Name of the file that will replace the last segment, while the tail of the log is rewritten. The tail is rewritten if the log
/// was not closed cleanly.
pub const TAIL: &str = "tail";

/// Prefix of the names of files that contain a copy of a torn tail.
pub const TORN: &str = "torn-";

/// Returns the file name of segment `number`.
pub fn segment_name(number: u32) -> String {
    format!("{number:010}.log")
}

pub fn segment_number(name: &str) -> Option<u32> {
    let number = name.strip_suffix(".log")?.parse().ok()?;
    (segment_name(number) == name).then_some(number)
}

/// Returns the error for a damaged log. `what` must say where the log is damaged.
pub fn refusal(what: impl Display) -> OpenError {
    OpenError(format!(
        "the log is damaged: {what}. Entries or votes that this node acknowledged may be lost, so the node must not rejoin \
         with this data. Set this directory aside and rejoin with a new node id (quorate node replace)"
    ))
}

fn list<D: Disk>(disk: &D) -> Result<Vec<String>, OpenError> {
    let names = disk.list();
    names.map_err(|error| OpenError(format!("cannot list the log's directory: {error}")))
}

/// Returns whether no log was ever opened in the directory.
pub fn is_fresh<D: Disk>(disk: &D) -> Result<bool, OpenError> {
    let names = list(disk)?;
    Ok(names.is_empty() || names.iter().any(|name| name == FRESH))
}

/// A segment of the log.
pub struct LogSegment {
    pub number: u32,
    pub file: Arc<dyn File>,
    /// No entry in the segment has a higher index, unless it was truncated. `None` if the segment has no such entries.
    pub highest: Option<u64>,
    /// Length of the file, in bytes.
    pub length: u64,
}

/// Keeps the entries that a truncation has just removed from holding their segments. On a quiet cluster, no purge might ever reach them.
pub fn forget_truncated<'a>(segments: impl IntoIterator<Item = &'a mut LogSegment>, shape: &Shape) {
    for segment in segments {
        segment.highest = segment.highest.min(shape.state.last.map(|last| last.index));
    }
}

/// The data before and after the end of the intact stream of records.
#[derive(Default)]
pub struct Tail {
    /// Content of the last segment up to the end of the stream.
    pub intact: Vec<u8>,
    /// Data after the end of the stream, without trailing zeros.
    pub torn: Vec<u8>,
    /// Reason why no further record can be read.
    pub reason: &'static str,
}

/// Result of reading the whole log.
pub struct Scan {
    pub segments: Vec<LogSegment>,
    pub index: Index,
    pub shape: Shape,
    pub chain: Chain,
    /// Position where the stream of records ends.
    pub end: Position,
    pub tail: Tail,
    pub mark: SyncMark,
    /// Number of the slot in the sync mark for the next write.
    pub slot: usize,
    seen: bool,
    tag: [u8; 16],
}

/// Reads the log on `disk`. If `uuid` is given, the log must belong to that node.
pub fn scan<D: Disk>(disk: &D, uuid: Option<&str>) -> Result<Scan, OpenError> {
    let numbers = segment_numbers(disk)?;
    let (mark, slot) = sync_mark::load(disk)
        .map_err(|reason| refusal(format_args!("file {}: {reason}", sync_mark::NAME)))?;
    let uuid = uuid.unwrap_or(&mark.uuid).to_owned();
    if mark.uuid != uuid {
        return Err(foreign(sync_mark::NAME, &mark.uuid, &uuid));
    }
    check_present(&numbers, &mark)?;
    let mut scan = Scan {
        segments: Vec::new(),
        index: Index::default(),
        shape: Shape::default(),
        chain: Chain::seed(&uuid),
        end: Position {
            segment: 0,
            offset: 0,
        },
        tail: Tail::default(),
        mark,
        slot,
        seen: false,
        tag: tag(&uuid),
    };
    for number in numbers {
        scan.segment(disk, number, &uuid)?;
    }
    scan.check_end()?;
    Ok(scan)
}

fn segment_numbers<D: Disk>(disk: &D) -> Result<Vec<u32>, OpenError> {
    let names = list(disk)?;
    let mut numbers: Vec<u32> = names
        .iter()
        .filter_map(|name| segment_number(name))
        .collect();
    numbers.sort_unstable();
    Ok(numbers)
}

/// Fails if a segment is missing. `numbers` are the numbers of the segments in the directory. The
/// numbers must not have a gap, and must include the segment that the sync mark refers to.
fn check_present(numbers: &[u32], mark: &SyncMark) -> Result<(), OpenError> {
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else {
        return Err(refusal("the witness file exists, but no log segment does"));
    };
    let named = mark.position.segment;
    let missing =
        (*first..=*last.max(&named)).find(|number| numbers.binary_search(number).is_err());
    match missing {
        Some(missing) => Err(refusal(format_args!(
            "file {} is missing",
            segment_name(missing)
        ))),
        None if named < *first => Err(refusal(format_args!(
            "file {} is missing",
            segment_name(named)
        ))),
        None => Ok(()),
    }
}

fn foreign(file: &str, found: &str, wanted: &str) -> OpenError {
    OpenError(format!(
        "file {file} of the log belongs to node {found}, but this is node {wanted}. Restore the log that belongs to the \
         identity file of this node, or rejoin with a new node id (quorate node replace)"
    ))
}

impl Scan {
    /// Returns a description of where the stream ends, and why, for error messages.
    fn end_text(&self) -> String {
        format!(
            "file {}, offset {}: {}",
            segment_name(self.end.segment),
            self.end.offset,
            self.tail.reason
        )
    }

    fn segment<D: Disk>(&mut self, disk: &D, number: u32, uuid: &str) -> Result<(), OpenError> {
        let name = segment_name(number);
        let unreadable = |error| OpenError(format!("cannot read file {name} of the log: {error}"));
        let file = disk.open(&name).map_err(unreadable)?;
        let bytes = read_all(&*file).map_err(unreadable)?;
        let head = Head::decode(&bytes)
            .map_err(|reason| refusal(format_args!("file {name}, offset 0: {reason}")))?;
        if head.uuid != uuid {
            return Err(foreign(&name, &head.uuid, uuid));
        }
        if head.segment != number {
            return Err(refusal(format_args!(
                "file {name}, offset 0: the file contains segment {}",
                head.segment
            )));
        }
        // The segments before the first one may be deleted, so its head must be believed. Each later head must match, which is
        // how the loss of the last records of a full segment is noticed.
        if self.segments.is_empty() {
            self.shape = head.shape;
            self.chain = head.chain;
            self.index = Index::new(head.shape.end());
        } else if head.chain != self.chain || head.shape != self.shape {
            return Err(refusal(format_args!(
                "{}, but file {name} does not continue from there",
                self.end_text()
            )));
        }
        let length = bytes.len() as u64;
        self.segments.push(LogSegment {
            number,
            file,
            highest: None,
            length,
        });
        self.walk(number, bytes)
    }

    /// Reads the records in `bytes`, the content of segment `number`, until the stream ends.
    fn walk(&mut self, number: u32, bytes: Vec<u8>) -> Result<(), OpenError> {
        let mut at = BLOCK_LEN;
        let reason = loop {
            self.end = Position {
                segment: number,
                offset: at as u64,
            };
            // The sync mark can lag after a power cut, so its position may lie anywhere in the stream, and not only at the end.
            self.compare_sync_mark()?;
            match read_record(&bytes, at, self.chain) {
                Err(reason) => break reason,
                Ok((record, end, chain)) => {
                    if let Err(reason) = self.take(&record, end - at) {
                        break reason;
                    }
                    self.chain = chain;
                    at = end;
                }
            }
        };
        let torn = trim_zeros(&bytes[at..]).to_vec();
        self.tail = Tail {
            intact: Vec::new(),
            torn,
            reason,
        };
        if !self.tail.torn.is_empty() && !mutants::on(Mutant::LogDamageSkipped) {
            self.check_torn(&bytes)?;
        }
        self.tail.intact = bytes;
        self.tail.intact.truncate(at);
        Ok(())
    }

    fn compare_sync_mark(&mut self) -> Result<(), OpenError> {
        if self.end != self.mark.position {
            return Ok(());
        }
        if !self.mark.agrees(self.chain, &self.shape) {
            let Position { segment, offset } = self.end;
            let name = segment_name(segment);
            return Err(refusal(format_args!(
                "file {name}, offset {offset}: the log up to this offset does not match the witness file"
            )));
        }
        self.seen = true;
        Ok(())
    }

    /// Applies the next record of the stream, which has `length` bytes.
    fn take(&mut self, record: &Record<'_>, length: usize) -> Result<(), &'static str> {
        match record {
            Record::Pad => {}
            Record::Group(group) => {
                if group.tag != self.tag || group.position != self.end {
                    return Err("a group of records from another place");
                }
            }
            Record::Append(id, _, _) => {
                if !self.shape.takes(*id) {
                    return Err("an entry that does not follow the previous one");
                }
                self.index.append(id.index, Place::new(self.end, length));
                self.shape.append(*id);
                let segment = self.segments.last_mut().expect("the one being read");
                segment.highest = segment.highest.max(Some(id.index));
            }
            Record::Op(op) => {
                self.shape.apply(op);
                match op {
                    Op::Truncate(_) => {
                        self.index.truncate(self.shape.end());
                        forget_truncated(&mut self.segments, &self.shape);
                    }
                    Op::Purge(_) => self.index.purge(self.shape.first),
                    Op::Append(_) | Op::Vote(_) | Op::Committed(_) => {}
                }
            }
        }
        Ok(())
    }

    /// Fails if there is a group record after the end of the stream. Such a record proves that everything before it was synced.
    /// The data at the end of the stream is then damaged, and not the remains of an incomplete write.
    fn check_torn(&self, bytes: &[u8]) -> Result<(), OpenError> {
        let end = usize::try_from(self.end.offset).expect("it is an offset in memory");
        let blocks = (end.next_multiple_of(BLOCK_LEN)..bytes.len()).step_by(BLOCK_LEN);
        for at in blocks.filter(|at| *at > end) {
            let found = find_group(bytes, at);
            // The body of an entry can contain bytes that look like a group record. Only one that names this log and this very
            // position is a proof.
            let proof = found.is_some_and(|group| {
                let here = (self.end.segment, at as u64);
                group.tag == self.tag && (group.position.segment, group.position.offset) == here
            });
            if proof {
                return Err(refusal(format_args!(
                    "{}, but the records at offset {at} prove that this place was synced",
                    self.end_text()
                )));
            }
        }
        Ok(())
    }

    /// Fails if the stream ends before the position in the sync mark, or if entries are missing at
    /// the beginning of the log.
    fn check_end(&self) -> Result<(), OpenError> {
        if !self.seen && !mutants::on(Mutant::LogDamageSkipped) {
            let Position { segment, offset } = self.mark.position;
            return Err(refusal(format_args!(
                "{}, but the log was acknowledged up to file {}, offset {offset}",
                self.end_text(),
                segment_name(segment)
            )));
        }
        if !self.shape.is_empty() && self.index.start() != self.shape.first {
            return Err(refusal(format_args!(
                "entries {} to {} are missing before file {}",
                self.shape.first,
                self.index.start().saturating_sub(1),
                segment_name(self.segments[0].number)
            )));
        }
        Ok(())
    }

    /// Returns whether the log was closed cleanly and has not been written since.
    pub fn is_clean(&self) -> bool {
        self.mark.clean
            && self.mark.position == self.end
            && self.tail.torn.is_empty()
            && self.end.offset.is_multiple_of(BLOCK)
    }
}

// Maps the indexes of log entries to their places on the disk.

/// Place of an entry's record on the disk. A place takes only 12 bytes, because the log keeps one in memory for each entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    segment: u32,
    offset: u32,
    length: u32,
}

impl Place {
    /// Creates the place of a record of `length` bytes at `position`.
    pub fn new(position: Position, length: usize) -> Place {
        Place {
            segment: position.segment,
            offset: u32::try_from(position.offset).expect("a segment is below 4 GiB"),
            length: u32::try_from(length).expect("a segment is below 4 GiB"),
        }
    }

    /// Returns the number of the segment that contains the record.
    pub fn segment(self) -> u32 {
        self.segment
    }

    /// Returns the offset of the record in its segment.
    pub fn start(self) -> u64 {
        u64::from(self.offset)
    }

    /// Returns the offset in the segment where the record ends.
    pub fn end(self) -> u64 {
        u64::from(self.offset) + u64::from(self.length)
    }
}

/// The places of contiguous log entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Index {
    /// Log index of the first entry in `places`.
    start: u64,
    places: VecDeque<Place>,
}

impl Index {
    /// Creates an index without entries. `start` is the log index of the next entry.
    pub fn new(start: u64) -> Index {
        Index {
            start,
            places: VecDeque::new(),
        }
    }

    /// Returns the log index of the first entry whose place is known. If there is none, returns the log index of the next entry.
    pub fn start(&self) -> u64 {
        self.start
    }

    /// Returns the log index that follows the last entry.
    pub fn end(&self) -> u64 {
        self.start + self.places.len() as u64
    }

    /// Adds the entry with log index `index`, which must follow the last entry.
    pub fn append(&mut self, index: u64, place: Place) {
        if self.places.is_empty() {
            self.start = index;
        }
        assert_eq!(index, self.end(), "entries are written in order");
        self.places.push_back(place);
    }

    /// Removes the entry with log index `end` and all later entries.
    pub fn truncate(&mut self, end: u64) {
        let left = end.saturating_sub(self.start);
        self.places
            .truncate(usize::try_from(left).unwrap_or(usize::MAX));
        self.start = self.start.min(end);
    }

    /// Removes the entries before log index `start`.
    pub fn purge(&mut self, start: u64) {
        let gone = start
            .saturating_sub(self.start)
            .min(self.places.len() as u64);
        self.places
            .drain(..usize::try_from(gone).expect("it is at most a length"));
        self.start += gone;
        if self.places.is_empty() {
            self.start = self.start.max(start);
        }
    }

    /// Returns the log index of the first entry that is in `segment` or in a later segment. Returns `None` if there are no
    /// entries in earlier segments.
    pub fn first_in(&self, segment: u32) -> Option<u64> {
        let before = self
            .places
            .partition_point(|place| place.segment() < segment);
        (before > 0).then_some(self.start + before as u64)
    }

    /// Returns the place of the entry with log index `index`.
    pub fn get(&self, index: u64) -> Option<Place> {
        let at = index.checked_sub(self.start)?;
        self.places.get(usize::try_from(at).ok()?).copied()
    }
}

// Checks a log without changing it.

/// Result of [`verify`] for a log that can be opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Uuid of the node that the log belongs to, or `None` if no log was ever opened in the directory.
    pub node_uuid: Option<String>,
    /// Number of segment files.
    pub segments: u64,
    /// Size of the segment files in bytes.
    pub segment_bytes: u64,
    /// Number of entries.
    pub entries: u64,
    /// Index of the first entry. If the log is empty, this is the index of the next entry.
    pub first: u64,
    /// State that the log will have when it is opened.
    pub state: LogState,
    /// True if the log was closed cleanly.
    pub is_clean: bool,
    /// Length of the torn tail, in bytes. A torn tail is an incomplete write that was never acknowledged. The tail is cut off
    /// when the log is opened.
    pub torn_bytes: u64,
}

/// Reads and checks the whole log in the directory `dir`, without changing it. No process may have the log open.
///
/// # Errors
/// If the log cannot be opened. The message is the same as when the log is opened.
pub fn verify(dir: &Path) -> Result<Report, OpenError> {
    verify_on(&RealDisk::new(dir))
}

/// Checks a log as [`verify`] does, but on any [`Disk`].
pub fn verify_on<D: Disk>(disk: &D) -> Result<Report, OpenError> {
    if is_fresh(disk)? {
        return Ok(Report::default());
    }
    let scan = scan(disk, None)?;
    Ok(Report {
        segments: scan.segments.len() as u64,
        segment_bytes: scan.segments.iter().map(|segment| segment.length).sum(),
        entries: scan.shape.end().saturating_sub(scan.shape.first),
        first: scan.shape.first,
        state: scan.shape.state,
        is_clean: scan.is_clean(),
        torn_bytes: scan.tail.torn.len() as u64,
        node_uuid: Some(scan.mark.uuid),
    })
}
