//! The synchronous part of the log. Each call writes several operations, and returns once they are durable.
//!
//! A [`Wal`] is used by one thread at a time. After an error, it is unknown which operations are durable, so every later call
//! fails and the files stay unchanged. When the log is opened again, its tail is rewritten. After that, it is certain which
//! operations are durable.

use std::collections::VecDeque;
use std::io;
use std::io::IoSlice;
use std::sync::Arc;

use super::disk::{Disk, File, preallocate};
use super::record::{
    BLOCK, Chain, Encoder, GROUP_LEN, Group, HEADER_LEN, Head, Position, UUID_LEN_MAX, padded,
    record_len, tag,
};
use super::scan::{
    FRESH, Index, LogSegment, NEXT, Place, SPARE, Scan, TAIL, TORN, forget_truncated, is_fresh,
    scan, segment_name,
};
use super::shape::{LogOptions, LogState, Op, Shape};
use super::sync_mark;
use super::sync_mark::{SyncMark, SyncMarkFile};
use crate::{OpenError, crash};

/// The log, open for writing.
pub struct Wal<D: Disk> {
    pub disk: D,
    pub options: LogOptions,
    pub uuid: String,
    pub tag: [u8; 16],
    pub epoch: u64,
    /// The segments in ascending order, without gaps. New groups are written to the last one.
    pub segments: VecDeque<LogSegment>,
    /// Position where the next group of operations will be written. This is always the beginning of a block in the last segment.
    pub end: Position,
    pub chain: Chain,
    /// State of the log after all durable operations.
    pub shape: Shape,
    pub mark: SyncMarkFile,
    pub mark_sequence: u64,
    /// State of the spare file that will become the next segment.
    pub next: Next,
    /// Moving average of the size of a group, in bytes.
    group_bytes: usize,
    /// Numbers of the segments that are no longer needed. The segments must be removed in this order.
    pub unneeded: Vec<u32>,
    /// Segments that were created since the last call of [`Wal::write_group`] returned.
    pub made: Vec<(u32, Arc<dyn File>)>,
    pub failed: bool,
}

/// Result of [`Wal::write_group`].
pub struct WrittenGroup {
    /// Places of the appended entries, in order.
    pub places: Vec<Place>,
    /// Segments that were created while the operations were written.
    pub files: Vec<(u32, Arc<dyn File>)>,
    /// Number of the first segment that is still needed.
    pub first_segment: u32,
    /// State of the log after all durable operations.
    pub shape: Shape,
}

impl LogOptions {
    fn bounded(self) -> LogOptions {
        let segment_bytes = self
            .segment_bytes
            .clamp(2 * BLOCK, 1 << 30)
            .next_multiple_of(BLOCK);
        LogOptions {
            segment_bytes,
            ..self
        }
    }
}

impl<D: Disk> Wal<D> {
    /// Writes `ops` in order. On return, they are durable, and the sync mark records this.
    ///
    /// # Errors
    /// If the disk fails. Some of the operations may then be written, so every later call fails.
    pub fn write_group(&mut self, ops: &[Op]) -> io::Result<WrittenGroup> {
        self.guarded(|wal| {
            let mut places = Vec::new();
            let mut rest = ops;
            while !rest.is_empty() {
                // A group never spans two segments, so the operations may become several groups. Each is synced before the next
                // one is written, because a start takes a group as proof that everything before it was durable.
                let count = wal.fitting(rest);
                if count == 0 {
                    wal.roll(group_len(&rest[..1]), Fill::Written)?;
                    continue;
                }
                let (part, later) = rest.split_at(count);
                wal.write_part(part, &mut places)?;
                rest = later;
            }
            Ok(WrittenGroup {
                places,
                files: std::mem::take(&mut wal.made),
                first_segment: wal.segments[0].number,
                shape: wal.shape,
            })
        })
    }

    /// Begins a new segment although the present one has room, so that all entries so far can leave the disk.
    ///
    /// # Errors
    /// If the disk fails. Every later call then fails, too.
    pub fn begin_segment(&mut self) -> io::Result<()> {
        self.guarded(|wal| {
            // The spare is rarely ready, and all writes would wait for its zeros.
            wal.roll(0, Fill::Reserved)?;
            wal.release_segments()
        })
    }

    /// Syncs the sync mark.
    ///
    /// # Errors
    /// If the disk fails. Every later call then fails, too.
    pub fn persist_mark(&mut self) -> io::Result<()> {
        crash::at("sync-mark:begin");
        self.guarded(|wal| wal.mark.sync())
    }

    /// Writes the sync mark again and syncs it, as a test of the disk.
    ///
    /// # Errors
    /// If the disk fails. Every later call then fails, too.
    pub fn renew_mark(&mut self) -> io::Result<()> {
        self.guarded(|wal| {
            let mark = wal.next_mark(false);
            wal.mark.write(&mark)?;
            wal.mark.sync()
        })
    }

    /// Closes the log, and records durably that it was closed cleanly. The tail then need not be rewritten when the log is opened
    /// again.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn close(mut self) -> io::Result<()> {
        self.guarded(|wal| {
            let mark = wal.next_mark(true);
            wal.mark.write(&mark)?;
            wal.mark.sync()
        })
    }

    /// Returns the background work that is due in the log directory, if there is any. The caller must run this work and pass its
    /// result to [`Wal::chores_done`].
    pub fn take_chores(&mut self) -> Option<Chores<D>> {
        if self.failed {
            return None;
        }
        let (offset, length) = (self.end.offset, self.active().length);
        let prepare = self
            .next
            .due(offset, length, self.options.segment_bytes, self.group_bytes);
        if prepare.is_none() && self.unneeded.is_empty() {
            return None;
        }
        let previous = self.segments.iter().nth_back(1);
        Some(Chores {
            disk: self.disk.clone(),
            prepare,
            fill: Fill::for_groups_of(self.group_bytes),
            previous: previous.map(|segment| segment.file.clone()),
            remove: std::mem::take(&mut self.unneeded),
        })
    }

    /// Accepts the result of [`Chores::run`].
    ///
    /// # Errors
    /// If the background work has failed. Every later call then fails, too.
    pub fn chores_done(&mut self, result: io::Result<Option<Next>>) -> io::Result<()> {
        self.guarded(|wal| {
            if let Some(next) = result? {
                assert!(
                    matches!(wal.next, Next::Away),
                    "only one spare file is prepared at a time"
                );
                wal.next = next;
            }
            Ok(())
        })
    }

    fn guarded<T>(&mut self, run: impl FnOnce(&mut Self) -> io::Result<T>) -> io::Result<T> {
        if self.failed {
            return Err(io::Error::other("the log has already failed"));
        }
        // The flag is set during the call, so that a panic counts as a failure, too.
        self.failed = true;
        let result = run(self);
        self.failed = result.is_err();
        result
    }

    fn active(&self) -> &LogSegment {
        self.segments
            .back()
            .expect("there is always a segment to write")
    }

    /// Returns the number of operations at the beginning of `ops` that fit into the active segment as one group.
    fn fitting(&self, ops: &[Op]) -> usize {
        let room = self.active().length - self.end.offset;
        let mut bytes = HEADER_LEN + GROUP_LEN;
        ops.iter()
            .take_while(|op| {
                bytes += record_len(op);
                padded(bytes) as u64 <= room
            })
            .count()
    }

    fn write_part(&mut self, ops: &[Op], places: &mut Vec<Place>) -> io::Result<()> {
        // A write into a synced block could tear it in a power cut, and destroy acknowledged records.
        assert!(
            self.end.offset.is_multiple_of(BLOCK),
            "each group begins on a new block"
        );
        assert_eq!(
            self.end.segment,
            self.active().number,
            "only the last segment is written"
        );
        let mut head = Vec::with_capacity(2 * HEADER_LEN * (ops.len() + 2));
        let mut encoder = Encoder {
            out: &mut head,
            chain: self.chain,
        };
        encoder.group(&Group {
            tag: self.tag,
            position: self.end,
            epoch: self.epoch,
        });
        // For each entry, the offset in `head` where its body must be inserted, and the index of the entry in `ops`.
        let mut bodies = Vec::new();
        let mut bytes = encoder.out.len();
        for (n, op) in ops.iter().enumerate() {
            let length = record_len(op);
            if let Op::Append(_) = op {
                let offset = self.end.offset + bytes as u64;
                let segment = self.end.segment;
                places.push(Place::new(Position { segment, offset }, length));
                encoder.op(op);
                bodies.push((encoder.out.len(), n));
            } else {
                encoder.op(op);
            }
            bytes += length;
        }
        encoder.pad(bytes);
        let chain = encoder.chain;
        let parts = interleave(&head, ops, &bodies);
        debug_assert_eq!(
            parts.iter().map(|part| part.len()).sum::<usize>(),
            padded(bytes),
            "a group has the length from which the places of its entries were computed"
        );
        let file = &self.active().file;
        crash::at("log:begin");
        file.write(self.end.offset, &parts)?;
        crash::at("log:written");
        file.sync()?;
        crash::at("log:synced");
        self.chain = chain;
        self.end.offset += padded(bytes) as u64;
        self.group_bytes = (self.group_bytes * 15 + bytes) / 16;
        for op in ops {
            self.shape.apply(op);
            // The order matters, because entries can follow a truncation in its own group.
            match op {
                Op::Append(entry) => {
                    let active = self.segments.back_mut().expect("there is always one");
                    active.highest = active.highest.max(Some(entry.id.index));
                }
                Op::Truncate(_) => forget_truncated(&mut self.segments, &self.shape),
                Op::Vote(_) | Op::Purge(_) | Op::Committed(_) => {}
            }
        }
        // The sync mark must follow the sync: if it were ahead of the log, a harmless power cut would look like a loss. It must
        // precede the acknowledgement, or damage to this group could pass for a torn tail.
        self.mark_now()?;
        crash::at("log:marked");
        // Segments are released only now that the purge is durable. A start would otherwise miss their entries, and refuse the
        // log.
        if ops
            .iter()
            .any(|op| matches!(op, Op::Purge(_) | Op::Truncate(_)))
        {
            self.release_segments()?;
        }
        Ok(())
    }

    fn mark_now(&mut self) -> io::Result<()> {
        let mark = self.next_mark(false);
        self.mark.write(&mark)
    }

    pub fn next_mark(&mut self, clean: bool) -> SyncMark {
        self.mark_sequence += 1;
        SyncMark {
            uuid: self.uuid.clone(),
            sequence: self.mark_sequence,
            epoch: self.epoch,
            clean,
            position: self.end,
            chain: self.chain,
            state: LogState {
                committed: None,
                ..self.shape.state
            },
        }
    }

    /// Starts a new segment, which has room for a group of `bytes` bytes. `fill` applies to the part that is not prepared yet.
    fn roll(&mut self, bytes: usize, fill: Fill) -> io::Result<()> {
        let needed = BLOCK + bytes as u64;
        let mut spare = match self.next.take(needed) {
            Some(spare) => spare,
            None => Spare::begin(&self.disk, NEXT, self.options.segment_bytes.max(needed))?,
        };
        spare.prepare(spare.length, fill)?;
        let Spare {
            file, length, name, ..
        } = spare;
        let number = self.active().number + 1;
        // The head repeats the whole state, because a purge may delete the segment with the record of the last vote.
        let head = Head {
            uuid: self.uuid.clone(),
            segment: number,
            chain: self.chain,
            shape: self.shape,
        };
        // The head is durable before the file gets its name, because a start refuses a segment without a head. The name is
        // durable before the first group is written, or a power cut could take the file away with acknowledged entries in it.
        file.write(0, &[IoSlice::new(&head.encode())])?;
        file.sync()?;
        crash::at("roll:headed");
        self.disk.rename(name, &segment_name(number))?;
        crash::at("roll:renamed");
        self.disk.sync_dir()?;
        crash::at("roll:named");
        self.made.push((number, file.clone()));
        self.segments.push_back(LogSegment {
            number,
            file,
            highest: None,
            length,
        });
        self.end = Position {
            segment: number,
            offset: BLOCK,
        };
        // The sync mark is synced immediately, so that the loss of the new segment is detected even
        // after a power cut.
        self.mark_now()?;
        self.mark.sync()
    }

    /// Marks the oldest segments for removal if they have no entries left.
    pub fn release_segments(&mut self) -> io::Result<()> {
        let first = self.shape.first;
        let before = self.unneeded.len();
        // The search ends at the first segment that is needed, even if a later one is not. A start takes a gap for a lost file.
        while self.segments.len() > 1
            && self.segments[0]
                .highest
                .is_none_or(|highest| highest < first)
        {
            let gone = self.segments.pop_front().expect("there is more than one");
            self.unneeded.push(gone.number);
        }
        if self.unneeded.len() > before {
            crash::at("purge:released");
            // The sync mark is synced before the removal, because its copy on the disk must not
            // refer to a removed segment.
            self.mark.sync()?;
        }
        Ok(())
    }
}

/// Returns the size of a group that consists of `ops`, in bytes.
fn group_len(ops: &[Op]) -> usize {
    padded(HEADER_LEN + GROUP_LEN + ops.iter().map(record_len).sum::<usize>())
}

/// Returns the buffers of a group in the order in which they must be written: the pieces of `head`, with the bodies of the
/// entries between them. `bodies` has the offset in `head` and the index in `ops` for each body.
fn interleave<'a>(head: &'a [u8], ops: &'a [Op], bodies: &[(usize, usize)]) -> Vec<IoSlice<'a>> {
    let mut parts = Vec::with_capacity(2 * bodies.len() + 1);
    let mut from = 0;
    for (to, n) in bodies {
        parts.push(IoSlice::new(&head[from..*to]));
        if let Op::Append(entry) = &ops[*n] {
            parts.push(IoSlice::new(&entry.body));
        }
        from = *to;
    }
    parts.push(IoSlice::new(&head[from..]));
    parts
}

// Background work on the directory of the log: creating the next segment in advance, and removing old segments. This work takes
// milliseconds, so it would delay acknowledgements if the writer did it itself.
//
// The file for the next segment is called the *spare*. The spare is created in small steps, while the active segment fills up
// from one quarter to three quarters of its size. Creating the file in a single step would keep a CPU core and the disk busy for
// a tenth of a second. All nodes would be slow at the same time, because they write the same entries.

/// Minimum number of steps to create a spare file.
const STEPS: u64 = 64;
/// Approximate maximum size of a step, in groups. A sync of the log waits for a running step, so a
/// large step would multiply the latency of a small write.
const STEP_GROUPS: u64 = 32;

/// How the blocks of a spare file are prepared. Reads return zeros in both cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fill {
    /// Zeros are written, so that later syncs need not write metadata.
    Written,
    /// The space is only reserved.
    Reserved,
}

impl Fill {
    /// Written zeros save a fixed time for each group, but double the bytes that go to the disk.
    /// They pay only for small groups.
    fn for_groups_of(bytes: usize) -> Fill {
        const LARGE_GROUP_BYTES: usize = 64 << 10;
        if bytes < LARGE_GROUP_BYTES {
            Fill::Written
        } else {
            Fill::Reserved
        }
    }
}

/// A file of zeros that will become a segment.
pub struct Spare {
    pub file: Arc<dyn File>,
    /// Length of the file, in bytes.
    pub length: u64,
    pub name: &'static str,
    /// Number of bytes at the beginning of the file that are prepared.
    ready: u64,
}

impl Spare {
    /// Creates the file `name` with `length` zero bytes. Syncs the content of the file, but not the directory.
    pub fn make<D: Disk>(disk: &D, name: &'static str, length: u64) -> io::Result<Spare> {
        let mut spare = Spare::begin(disk, name, length)?;
        spare.complete()?;
        Ok(spare)
    }

    fn begin<D: Disk>(disk: &D, name: &'static str, length: u64) -> io::Result<Spare> {
        let file = disk.create(name)?;
        file.reserve(length)?;
        Ok(Spare {
            file,
            length,
            name,
            ready: 0,
        })
    }

    /// Prepares the rest of the file.
    pub fn complete(&mut self) -> io::Result<()> {
        self.prepare(self.length, Fill::Written)
    }

    /// Returns the number of bytes that are prepared.
    #[cfg(test)]
    pub fn ready(&self) -> u64 {
        self.ready
    }

    fn prepare(&mut self, upto: u64, fill: Fill) -> io::Result<()> {
        if upto <= self.ready {
            return Ok(());
        }
        if fill == Fill::Written {
            self.file.zero(self.ready, upto)?;
        }
        if upto == self.length {
            self.file.sync()?;
        }
        self.ready = upto;
        Ok(())
    }
}

/// State of the spare file that will become the next segment.
pub enum Next {
    /// The preparation of the spare file has not begun.
    Missing,
    /// The next step of the preparation is running in the background.
    Away,
    /// The preparation has begun and may be complete. No step is running.
    Here(Spare),
    /// The spare file could not be created, so the writer creates the next segment itself.
    GivenUp,
}

impl Next {
    /// Returns the next step of the preparation if it is due. `length` is the length of the active segment, and `offset` is the
    /// end of the data in it. A new spare file gets a length of `spare_bytes`. `group_bytes` is the usual size of a group.
    pub fn due(
        &mut self,
        offset: u64,
        length: u64,
        spare_bytes: u64,
        group_bytes: usize,
    ) -> Option<Prepare> {
        let quarter = length / 4;
        if offset <= quarter {
            return None;
        }
        // The size is rounded, so that a small change of the average does not cause another step.
        let group = (group_bytes as u64).max(BLOCK).next_power_of_two();
        let step = (spare_bytes / STEPS)
            .min(group * STEP_GROUPS)
            .next_multiple_of(BLOCK);
        // The preparation advances twice as fast as the active segment fills up.
        let share = (offset - quarter).saturating_mul(2) / step;
        let upto = ((share + 1) * step).min(spare_bytes);
        match self {
            Next::Missing => {}
            Next::Here(spare) if spare.ready < upto.min(spare.length) => {}
            Next::Here(_) | Next::Away | Next::GivenUp => return None,
        }
        let begun = match std::mem::replace(self, Next::Away) {
            Next::Here(spare) => Some(spare),
            Next::Missing | Next::Away | Next::GivenUp => None,
        };
        Some(Prepare {
            begun,
            length: spare_bytes,
            upto,
        })
    }

    /// Takes the spare file if it exists and has at least `bytes` bytes.
    pub fn take(&mut self, bytes: u64) -> Option<Spare> {
        match std::mem::replace(self, Next::Missing) {
            Next::Here(spare) if spare.length >= bytes => Some(spare),
            // The state is now `Missing`, so a later call can try to create another spare.
            Next::GivenUp => None,
            other => {
                *self = other;
                None
            }
        }
    }
}

/// One step in the preparation of a spare file.
pub struct Prepare {
    begun: Option<Spare>,
    length: u64,
    upto: u64,
}

impl Prepare {
    pub fn run<D: Disk>(self, disk: &D, fill: Fill) -> io::Result<Spare> {
        let mut spare = match self.begun {
            Some(spare) => spare,
            None => Spare::begin(disk, SPARE, self.length)?,
        };
        spare.prepare(self.upto.min(spare.length), fill)?;
        Ok(spare)
    }
}

/// Background work on the directory of the log, as requested by a [`Wal`].
pub struct Chores<D: Disk> {
    pub disk: D,
    /// The next step in the preparation of the spare file, if it is due.
    pub prepare: Option<Prepare>,
    fill: Fill,
    /// The segment before the active one.
    previous: Option<Arc<dyn File>>,
    /// Numbers of the segments to remove, in this order.
    pub remove: Vec<u32>,
}

impl<D: Disk> Chores<D> {
    /// Removes the segments, and then runs the next step in the preparation of the spare file. Returns the new state of the
    /// spare file if a step was due.
    ///
    /// # Errors
    /// If a segment cannot be removed. A failure to create the spare file is not an error yet. The writer then creates the next
    /// segment itself when it is needed, and reports an error if that fails, too.
    pub fn run(self) -> io::Result<Option<Next>> {
        for number in self.remove {
            self.disk.remove(&segment_name(number))?;
            crash::at("purge:removed");
            // The directory is synced after each removal, because a crash must not leave a gap between the segments.
            self.disk.sync_dir()?;
        }
        let Some(prepare) = self.prepare else {
            return Ok(None);
        };
        // A full segment is rarely read again, so the spare gets its share of the page cache. The
        // log then neither displaces the tables nor needs fresh memory, which is slow to get in a
        // virtual machine.
        if let Some(previous) = self.previous {
            previous.evict(prepare.upto);
        }
        match prepare.run(&self.disk, self.fill) {
            Ok(spare) => Ok(Some(Next::Here(spare))),
            Err(error) => {
                tracing::warn!(%error, "cannot prepare the log's next segment");
                // The unfinished spare file may have taken the last free space, so it is removed. If the removal fails, the next
                // start repeats it.
                let _ = self.disk.remove(SPARE);
                Ok(Some(Next::GivenUp))
            }
        }
    }
}

// Opens the log. If the directory is empty, or an earlier creation of the log was interrupted, a new log is created first. The
// log is then scanned. If the log was not closed cleanly, its tail is rewritten before the log is used.
//
// The tail must be rewritten because the data at the end of the log may exist only in the page cache. After a failed sync, the
// operating system marks pages as clean although it has never written them. Another sync of the same file would therefore prove
// nothing. If the same bytes are written to a new file, they are durable once that file is synced.

/// The data of an opened log that its readers need.
pub struct RecoveredLog {
    /// State of the log.
    pub shape: Shape,
    /// Length of the torn tail that was cut off, in bytes. A copy of the tail stays in the directory.
    pub torn_bytes: u64,
    pub index: Index,
    pub files: Vec<(u32, Arc<dyn File>)>,
}

impl<D: Disk> Wal<D> {
    /// Opens the log of node `uuid` on `disk`, or creates it if no log was ever opened in the directory. On return, all content
    /// of the log is durable.
    ///
    /// # Errors
    /// If acknowledged entries or votes may be missing, if the log belongs to another node, or if the disk fails.
    pub fn open(
        disk: D,
        uuid: &str,
        options: LogOptions,
    ) -> Result<(Wal<D>, RecoveredLog), OpenError> {
        if uuid.is_empty() || uuid.len() > UUID_LEN_MAX {
            return Err(OpenError(format!(
                "a node uuid has 1 to {UUID_LEN_MAX} bytes, not {}",
                uuid.len()
            )));
        }
        let options = options.bounded();
        let failed = |error: io::Error| OpenError(format!("cannot open the log: {error}"));
        if is_fresh(&disk)? {
            create(&disk, uuid, &options).map_err(failed)?;
        }
        let scan = scan(&disk, Some(uuid))?;
        recover(disk, uuid, options, scan).map_err(failed)
    }
}

/// Creates a log in a directory where no log was ever opened. The file [`FRESH`] is removed last. If the node crashes before
/// that, the next start creates the log again. No data is lost, because nothing was acknowledged yet.
fn create<D: Disk>(disk: &D, uuid: &str, options: &LogOptions) -> io::Result<()> {
    // The marker is durable before any other file exists. Without it, a half-created log would look like one that has lost
    // files.
    if disk.list()?.is_empty() {
        disk.create(FRESH)?;
        disk.sync_dir()?;
    }
    for name in [segment_name(1).as_str(), sync_mark::NAME, SPARE, NEXT, TAIL] {
        disk.remove(name)?;
    }
    let head = Head {
        uuid: uuid.to_owned(),
        segment: 1,
        chain: Chain::seed(uuid),
        shape: Shape::default(),
    };
    let file = disk.create(&segment_name(1))?;
    preallocate(&*file, options.segment_bytes)?;
    file.write(0, &[IoSlice::new(&head.encode())])?;
    file.sync()?;
    let mark = SyncMark {
        uuid: uuid.to_owned(),
        sequence: 0,
        epoch: 0,
        clean: true,
        position: Position {
            segment: 1,
            offset: BLOCK,
        },
        chain: head.chain,
        state: LogState::default(),
    };
    SyncMarkFile::create(disk, &mark)?;
    // This sync cannot be merged with the last one. A power cut could then keep the removal of the marker, and lose the new
    // files.
    disk.sync_dir()?;
    disk.remove(FRESH)?;
    disk.sync_dir()
}

fn recover<D: Disk>(
    disk: D,
    uuid: &str,
    options: LogOptions,
    mut scan: Scan,
) -> io::Result<(Wal<D>, RecoveredLog)> {
    for name in [SPARE, NEXT, TAIL] {
        disk.remove(name)?;
    }
    // An earlier process may have removed the file `fresh` and crashed before it synced the directory. The file must not reappear
    // after a power cut, because the node would then create a new log and overwrite this one.
    disk.sync_dir()?;
    let torn_bytes = scan.tail.torn.len() as u64;
    if scan.is_clean() {
        let last = scan.segments.last_mut().expect("a scan has a segment");
        last.file = disk.open_to_write(&segment_name(last.number))?;
    } else {
        keep_torn(&disk, &scan)?;
        rewrite_tail(&disk, &mut scan)?;
    }
    let files = scan
        .segments
        .iter()
        .map(|s| (s.number, s.file.clone()))
        .collect();
    let recovered = RecoveredLog {
        shape: scan.shape,
        torn_bytes,
        index: scan.index,
        files,
    };
    let mut wal = Wal {
        mark: SyncMarkFile::open(&disk, scan.slot)?,
        disk,
        options,
        uuid: uuid.to_owned(),
        tag: tag(uuid),
        epoch: scan.mark.epoch + 1,
        segments: scan.segments.into(),
        end: scan.end,
        chain: scan.chain,
        shape: scan.shape,
        mark_sequence: scan.mark.sequence,
        next: Next::Missing,
        group_bytes: 0,
        unneeded: Vec::new(),
        made: Vec::new(),
        failed: false,
    };
    // From now on, the recovered operations count as acknowledged, so the position in the sync mark
    // must include them.
    let mark = wal.next_mark(false);
    wal.mark.write(&mark)?;
    wal.mark.sync()?;
    wal.release_segments()?;
    Ok((wal, recovered))
}

/// Number of copies of torn tails to keep.
const TORN_KEPT: usize = 2;

/// Saves a copy of the torn tail, if there is one, for diagnosis. Deletes older copies.
fn keep_torn<D: Disk>(disk: &D, scan: &Scan) -> io::Result<()> {
    if scan.tail.torn.is_empty() {
        return Ok(());
    }
    let Position { segment, offset } = scan.end;
    let name = format!("{TORN}{segment}-{offset}-{}", scan.mark.epoch);
    // If an earlier attempt to open the log was interrupted, it may have left a file with this name.
    disk.remove(&name)?;
    let file = disk.create(&name)?;
    file.write(0, &[IoSlice::new(&scan.tail.torn)])?;
    file.sync()?;
    let mut kept = disk.list()?;
    kept.retain(|name| name.starts_with(TORN));
    // The name ends with the epoch, which grows each time the log is opened.
    let epoch = |name: &String| name.rsplit('-').next()?.parse::<u64>().ok();
    kept.sort_by_key(|name| std::cmp::Reverse(epoch(name)));
    let mut older = kept.iter().skip(TORN_KEPT);
    older.try_for_each(|name| disk.remove(name))
}

/// Writes the intact part of the last segment to a new file, which then replaces the old file of the segment.
fn rewrite_tail<D: Disk>(disk: &D, scan: &mut Scan) -> io::Result<()> {
    let last = scan.segments.last_mut().expect("a scan has a segment");
    let mut bytes = std::mem::take(&mut scan.tail.intact);
    let written = bytes.len();
    let mut encoder = Encoder {
        out: &mut bytes,
        chain: scan.chain,
    };
    // The stream can end in the middle of a group. The records before that point stay, and the next group needs a new block.
    encoder.pad(written);
    scan.chain = encoder.chain;
    let length = last.length.max(bytes.len() as u64);
    // The old file has acknowledged entries, so it is never changed. A crash leaves either that file or the complete new one.
    let Spare { file, .. } = Spare::make(disk, TAIL, length)?;
    file.write(0, &[IoSlice::new(&bytes)])?;
    file.sync()?;
    disk.rename(TAIL, &segment_name(last.number))?;
    disk.sync_dir()?;
    last.file = file;
    last.length = length;
    scan.end.offset = bytes.len() as u64;
    Ok(())
}
