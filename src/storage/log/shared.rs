//! The state that the handles, the readers and the writer of the log share: the log as readers see it, the queue of operations
//! that are not yet written, and the places of the entries on the disk.
//!
//! One mutex protects this state. The mutex is never held during a disk access. The writer takes the whole queue, writes it
//! without holding the mutex, and then updates this state. During the write, callers can append entries and truncate the log any
//! number of times. The shared state therefore has two parts: `view` includes all submitted operations, and `index` includes only
//! the operations that are on the disk.

mod operations;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_machine::mutants::{self, Mutant};

use super::disk::File;
use super::scan::Index;
use super::shape::{Done, LogOptions, Op, Shape};
use super::wal::{RecoveredLog, WrittenGroup};
use crate::clock::now;
use crate::histogram::Histogram;
use crate::{LogEntry, LogId, watch};

/// The state that the handles, the readers and the writer of one log share.
pub struct Shared {
    inner: Mutex<Inner>,
    /// Wakes the writer thread.
    wake: Condvar,
    flushed: watch::Sender<Option<LogId>>,
    failure: watch::Sender<Option<String>>,
    options: LogOptions,
    /// Histogram of the time taken to write and sync each group of operations.
    pub writes: Histogram,
}

/// The fields that the mutex protects.
pub struct Inner {
    /// State of the log after all submitted operations.
    pub view: Shape,
    /// The newest entries, including all entries that are not yet on the disk.
    pub cache: Cache,
    /// Places of the entries on the disk, as of the last written operation. The place of an entry is valid if the entry is in
    /// `view` but not in `cache`. Such an entry is on the disk, and no later operation has truncated it.
    pub index: Index,
    /// The segments that `index` refers to, by number.
    pub files: BTreeMap<u32, Arc<dyn File>>,
    queue: Queue,
    in_flight: Queue,
    /// Number of the last submitted operation.
    submitted: u64,
    /// Number of the last written operation.
    written: u64,
    /// Time when the disk last finished a write or a sync.
    disk_finished: Instant,
    /// How long the last finished write has taken, without its wait for an earlier one.
    last_write: Duration,
    /// The latest value for the watch channel `flushed`.
    flushed: Option<LogId>,
    /// Id of the last entry in an installed snapshot. This entry counts as durable even if the log does not contain it.
    snapshot: Option<LogId>,
    failed: Option<(io::ErrorKind, String)>,
    stopping: bool,
    writer: WriterState,
}

/// State of the writer thread. Callers wake it only if necessary, because that takes a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriterState {
    /// It looks at the queue before it sleeps again.
    Awake,
    /// It wakes by itself before a new operation without a waiting caller is due.
    AsleepWithTimer,
    /// It sleeps until it is woken.
    Asleep,
}

/// Operations that were submitted, and the callers that wait for them.
#[derive(Default)]
struct Queue {
    ops: Vec<Op>,
    waiting: Vec<Done>,
    /// For each truncation in `ops`, the id of the last entry that it keeps.
    truncations: Vec<Option<LogId>>,
    /// True if the id of the last committed entry must be written, too. The id is written after `ops`.
    committed: bool,
    /// True if the disk must be written even if there is no operation.
    is_probe: bool,
    /// True if a new segment must begin before `ops` are written.
    begins_segment: bool,
    bytes: u64,
    /// Submission time of the first operation that must be written immediately. This is an operation with a waiting caller, or a
    /// purge.
    since: Option<Instant>,
    /// Submission time of the first operation that no caller waits for. Such an operation need not be written immediately, and
    /// can be written together with a later one.
    riding_since: Option<Instant>,
}

/// The operations that the writer has taken from the queue.
pub struct QueuedWork {
    pub ops: Vec<Op>,
    pub waiting: Vec<Done>,
    /// True if the disk must be written even if there is no operation.
    pub is_probe: bool,
    /// True if a new segment must begin before `ops` are written.
    pub begins_segment: bool,
    /// Number of the last submitted operation.
    upto: u64,
}

/// Reason why the writer wakes up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wake {
    /// An operation must be written immediately.
    Work,
    /// No operation must be written immediately, but an operation without a waiting caller has been
    /// queued long enough, or a sync of the sync mark is due.
    Idle,
    /// The log was closed.
    Stop,
}

impl Shared {
    pub fn new(recovered: RecoveredLog, options: LogOptions) -> Shared {
        let inner = Inner {
            view: recovered.shape,
            cache: Cache::default(),
            index: recovered.index,
            files: recovered.files.into_iter().collect(),
            queue: Queue::default(),
            in_flight: Queue::default(),
            submitted: 0,
            written: 0,
            disk_finished: now(),
            last_write: Duration::ZERO,
            flushed: recovered.shape.state.last,
            snapshot: None,
            failed: None,
            stopping: false,
            writer: WriterState::Awake,
        };
        Shared {
            flushed: watch::Sender::new(inner.flushed),
            failure: watch::Sender::new(None),
            inner: Mutex::new(inner),
            wake: Condvar::new(),
            options,
            writes: Histogram::default(),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner
            .lock()
            .expect("no thread panics while it holds the lock")
    }

    fn submit(&self, done: Done, change: impl FnOnce(&mut Inner) -> Result<(), String>) {
        let mut inner = self.lock();
        if let Some(error) = inner.refusal() {
            drop(inner);
            return done(Err(error));
        }
        if let Err(misuse) = change(&mut inner) {
            // The mutex is released before the panic. Otherwise, other threads could no longer use the log.
            drop(inner);
            panic!("{misuse}");
        }
        inner.queue.since.get_or_insert_with(now);
        if mutants::on(Mutant::AckBeforeSync) {
            self.wake_writer(inner);
            return done(Ok(()));
        }
        inner.queue.waiting.push(done);
        self.wake_writer(inner);
    }

    /// Records that an operation without a waiting caller has been queued, and ensures that the
    /// writer is awake when the operation is due.
    fn ride(&self, mut inner: MutexGuard<'_, Inner>) {
        inner.queue.riding_since.get_or_insert_with(now);
        if inner.writer == WriterState::Asleep {
            self.wake_writer(inner);
        }
    }

    fn wake_writer(&self, mut inner: MutexGuard<'_, Inner>) {
        let before = std::mem::replace(&mut inner.writer, WriterState::Awake);
        drop(inner);
        if before != WriterState::Awake {
            self.wake.notify_one();
        }
    }

    /// Updates the watch channel `flushed`. The caller must not hold the mutex. Otherwise, a deadlock could occur with a thread
    /// that borrows the value of the channel and waits for the mutex. This function reads the new value only during the update.
    /// Even if two threads update the channel at the same time, the channel therefore has the latest value afterwards.
    fn publish_flushed(&self) {
        self.flushed.send_if_modified(|flushed| {
            let latest = self.lock().flushed;
            std::mem::replace(flushed, latest) != latest
        });
    }

    /// Tells the writer to stop as soon as it has written all queued operations.
    pub fn stop(&self) {
        let mut inner = self.lock();
        inner.stopping = true;
        self.wake_writer(inner);
    }

    /// Waits until the writer has something to do. An operation without a waiting caller is due
    /// once it has been queued for `patience`. The next sync of the sync mark is due at `mark_due`,
    /// which must be at most `patience` from now.
    pub fn wait(&self, mark_due: Option<Instant>, patience: Duration) -> Wake {
        let mut inner = self.lock();
        loop {
            inner.writer = WriterState::Awake;
            if inner.queue.since.is_some() {
                return Wake::Work;
            }
            if inner.stopping {
                return Wake::Stop;
            }
            let queue_due = inner.queue.riding_since.map(|since| since + patience);
            let Some(due) = queue_due.into_iter().chain(mark_due).min() else {
                inner.writer = WriterState::Asleep;
                inner = self
                    .wake
                    .wait(inner)
                    .expect("no thread panics while it holds the lock");
                continue;
            };
            let left = due.saturating_duration_since(now());
            if left.is_zero() {
                return Wake::Idle;
            }
            inner.writer = WriterState::AsleepWithTimer;
            let waited = self.wake.wait_timeout(inner, left);
            (inner, _) = waited.expect("no thread panics while it holds the lock");
        }
    }

    /// Returns whether an operation is due, by the same rules as in [`Shared::wait`]. Syncs of the
    /// sync mark are not considered.
    pub fn is_due(&self, patience: Duration) -> bool {
        let inner = self.lock();
        let riding = inner.queue.riding_since;
        inner.queue.since.is_some() || riding.is_some_and(|since| now() >= since + patience)
    }

    /// Takes all queued operations. The writer writes them and then calls [`Shared::complete`].
    pub fn take(&self) -> QueuedWork {
        let mut inner = self.lock();
        let Queue {
            mut ops,
            waiting,
            committed,
            is_probe,
            begins_segment,
            bytes,
            since,
            ..
        } = std::mem::take(&mut inner.queue);
        // The id of the last committed entry is added last, with its current value. This id must not be greater than the id of
        // the last entry that is written with it.
        ops.extend(committed.then_some(Op::Committed(inner.view.state.committed)));
        inner.in_flight = Queue {
            bytes,
            since,
            ..Queue::default()
        };
        let upto = inner.submitted;
        QueuedWork {
            ops,
            waiting,
            is_probe,
            begins_segment,
            upto,
        }
    }

    /// Updates the shared state after the operations of `batch` have become durable, and publishes the new last durable entry.
    /// Afterwards, the writer notifies the waiting callers.
    pub fn complete(&self, batch: &QueuedWork, written: WrittenGroup) {
        let mut inner = self.lock();
        inner.files.extend(written.files);
        // The order matters: one batch can append an entry, truncate it, and append another one with the same index.
        let mut places = written.places.into_iter();
        for op in &batch.ops {
            match op {
                Op::Append(entry) => {
                    let place = places.next().expect("every entry has a place");
                    inner.index.append(entry.id.index, place);
                }
                Op::Truncate(upto) => inner.index.truncate(upto.map_or(0, |upto| upto.index + 1)),
                Op::Purge(upto) => inner.index.purge(upto.index + 1),
                Op::Vote(_) | Op::Committed(_) => {}
            }
        }
        inner.files = inner.files.split_off(&written.first_segment);
        let finished = now();
        if let Some(queued) = inner.in_flight.since {
            inner.last_write = finished - queued.max(inner.disk_finished);
        }
        inner.in_flight = Queue::default();
        debug_assert!(
            inner.written <= batch.upto,
            "batches are completed in order"
        );
        // This lets the entries leave the cache. It happens under the same lock as the update of `index`, so a reader always
        // finds an entry in one of the two.
        inner.written = batch.upto;
        inner.disk_finished = finished;
        inner.cache.evict(self.options.cache_bytes, batch.upto);
        // If entries of this batch were truncated during the write, they do not count as durable, even if new entries have the
        // same indexes.
        let truncations = inner.queue.truncations.iter();
        let durable = truncations.fold(written.shape.state.last, |durable, truncation| {
            lower(durable, *truncation)
        });
        inner.flushed = durable.max(inner.snapshot);
        drop(inner);
        self.publish_flushed();
    }

    /// Records that the disk has finished a sync that belongs to no operation.
    pub fn note_sync(&self) {
        self.lock().disk_finished = now();
    }

    /// Marks the log as failed, which makes all queued and later operations fail. The callers in `waiting` and those that wait for
    /// queued operations get the error.
    pub fn fail(&self, error: &io::Error, waiting: Vec<Done>) {
        let mut inner = self.lock();
        let text = error.to_string();
        inner.failed.get_or_insert((error.kind(), text.clone()));
        let queue = std::mem::take(&mut inner.queue);
        inner.in_flight = Queue::default();
        drop(inner);
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            failure.get_or_insert_with(|| text.clone());
            first
        });
        for done in waiting.into_iter().chain(queue.waiting) {
            done(Err(io::Error::new(error.kind(), text.clone())));
        }
    }
}

impl Inner {
    fn push(&mut self, op: Op) {
        self.submitted += 1;
        self.queue.ops.push(op);
    }

    /// Returns the error that new operations get if the log has failed or is closed. Returns `None` if the log works.
    fn refusal(&self) -> Option<io::Error> {
        if let Some((kind, text)) = &self.failed {
            return Some(io::Error::new(*kind, text.clone()));
        }
        self.stopping.then(|| io::Error::other("the log is closed"))
    }

    /// Adds to the cache an entry that is already on the disk. The entry must follow the last entry in the cache.
    pub fn keep(&mut self, entry: LogEntry) {
        self.cache.append(entry, 0);
    }
}

/// Returns `id`, or `truncation` if `id` is beyond `truncation`. `truncation` is the last entry
/// after a truncation.
fn lower(id: Option<LogId>, truncation: Option<LogId>) -> Option<LogId> {
    match (id, truncation) {
        (Some(id), Some(truncation)) if id.index <= truncation.index => Some(id),
        (None, _) => None,
        (Some(_), truncation) => truncation,
    }
}

// Cache of the newest entries of the log.

/// Approximate size of an entry without its body, in bytes. The size is about the same in memory and on the disk. This overhead
/// counts towards the size of the cache. Otherwise, the cache could contain any number of entries with empty bodies.
pub const ENTRY_OVERHEAD: u64 = 64;

/// Returns the size of an entry in the cache, in bytes.
pub fn weight(entry: &LogEntry) -> u64 {
    entry.body.len() as u64 + ENTRY_OVERHEAD
}

/// The newest entries of the log, without gaps. Entries that are not yet on the disk always stay in the cache. Other entries stay
/// until they are released, or the cache exceeds its maximum size.
#[derive(Debug, Default)]
pub struct Cache {
    /// The entries, each with the number of the operation that appended it.
    entries: VecDeque<(LogEntry, u64)>,
    bytes: u64,
}

impl Cache {
    /// Adds an entry after the last one. `op` is the number of the operation that appends it, or 0 if the entry is already on the
    /// disk.
    pub fn append(&mut self, entry: LogEntry, op: u64) {
        debug_assert!(
            self.entries
                .back()
                .is_none_or(|(last, _)| last.id.index + 1 == entry.id.index),
            "the cache has no gaps"
        );
        self.bytes += weight(&entry);
        self.entries.push_back((entry, op));
    }

    /// Removes the entry with log index `end` and all later entries.
    pub fn truncate(&mut self, end: u64) {
        while self
            .entries
            .back()
            .is_some_and(|(entry, _)| entry.id.index >= end)
        {
            let gone = self.entries.pop_back();
            self.forget(gone);
        }
    }

    /// Removes the entries before log index `start`.
    pub fn purge(&mut self, start: u64) {
        while self
            .entries
            .front()
            .is_some_and(|(entry, _)| entry.id.index < start)
        {
            let gone = self.entries.pop_front();
            self.forget(gone);
        }
    }

    /// Removes the oldest entries until the cache has at most `bytes_max` bytes. `done` is the number of the last operation that
    /// is on the disk. Entries of later operations stay in the cache.
    pub fn evict(&mut self, bytes_max: u64, done: u64) {
        while self.bytes > bytes_max && self.entries.front().is_some_and(|(_, op)| *op <= done) {
            let gone = self.entries.pop_front();
            self.forget(gone);
        }
    }

    /// Removes the entries before log index `end`, except those of operations after `done`.
    pub fn release(&mut self, end: u64, done: u64) {
        let is_needless = |(entry, op): &(LogEntry, u64)| entry.id.index < end && *op <= done;
        while self.entries.front().is_some_and(is_needless) {
            let gone = self.entries.pop_front();
            self.forget(gone);
        }
    }

    fn forget(&mut self, gone: Option<(LogEntry, u64)>) {
        self.bytes -= gone.map_or(0, |(entry, _)| weight(&entry));
    }

    /// Returns the log index of the first entry in the cache.
    pub fn start(&self) -> Option<u64> {
        self.entries.front().map(|(entry, _)| entry.id.index)
    }

    /// Returns the entry with log index `index` if it is in the cache.
    pub fn get(&self, index: u64) -> Option<&LogEntry> {
        let at = index.checked_sub(self.start()?)?;
        let (entry, _) = self.entries.get(usize::try_from(at).ok()?)?;
        Some(entry)
    }

    /// Returns the total size of the entries in the cache, in bytes.
    #[cfg(test)]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}
