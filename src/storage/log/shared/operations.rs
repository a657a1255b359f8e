//! The methods by which callers put operations into the queue of the log, and follow their progress.

use std::time::Duration;

use super::{ENTRY_OVERHEAD, lower, weight};
use crate::clock::now;
use crate::log::Log;
use crate::log::shape::{Done, Op};
use crate::{LogEntry, LogId, Vote, watch};

impl Log {
    /// Appends `entries`, which must be contiguous and follow the last entry. A log that has never had an entry accepts any first
    /// index. On return, the entries can be read. `done` is called once the entries and all earlier operations are durable. The
    /// callbacks are called in the order of the operations. This call never waits for the disk.
    ///
    /// # Panics
    /// If the entries do not follow the last one.
    pub fn append(&self, entries: Vec<LogEntry>, done: Done) {
        let shared = self.shared();
        shared.submit(done, |inner| {
            // All entries are checked on a copy first. Other threads go on after the panic, and must not find half of the
            // append.
            let mut after = inner.view;
            for entry in &entries {
                if !after.takes(entry.id) {
                    return Err(format!(
                        "entry {:?} cannot follow entry {:?}",
                        entry.id, after.state.last
                    ));
                }
                after.append(entry.id);
            }
            inner.view = after;
            for entry in entries {
                inner.queue.bytes += weight(&entry);
                inner.push(Op::Append(entry.clone()));
                // This follows `push`, which gives the operation its number. With the previous number, the entry could leave
                // the cache before it is on the disk.
                inner.cache.append(entry, inner.submitted);
            }
            inner.cache.evict(shared.options.cache_bytes, inner.written);
            Ok(())
        });
    }

    /// Tests the disk. `done` is called once the writer has written and synced something, and until then the test counts for
    /// [`Log::oldest_unflushed`]. The log does not grow by it.
    pub fn probe(&self, done: Done) {
        self.shared().submit(done, |inner| {
            inner.queue.is_probe = true;
            Ok(())
        });
    }

    /// Begins a new segment, so that a purge can delete all entries that are on the disk now. `done` is called once it exists.
    pub fn begin_segment(&self, done: Done) {
        self.shared().submit(done, |inner| {
            inner.queue.begins_segment = true;
            Ok(())
        });
    }

    /// Saves a vote. `done` is called once the vote and all earlier operations are durable.
    pub fn save_vote(&self, vote: Vote, done: Done) {
        self.shared().submit(done, |inner| {
            inner.view.state.vote = Some(vote);
            inner.queue.bytes += ENTRY_OVERHEAD;
            inner.push(Op::Vote(vote));
            Ok(())
        });
    }

    /// Removes every entry after `upto`, or all entries if `upto` is `None`. On return, readers no longer see these entries, and
    /// the value of [`Log::flushed`] is not beyond `upto`. The truncation becomes durable with the next write. If the node
    /// crashes before that, the removed entries may reappear.
    pub fn truncate_after(&self, upto: Option<LogId>) {
        let shared = self.shared();
        let mut inner = shared.lock();
        let before = inner.view.state.last;
        inner.view.truncate_after(upto);
        let last = inner.view.state.last;
        if last == before {
            return;
        }
        let end = inner.view.end();
        inner.cache.truncate(end);
        // The writer may be writing the removed entries right now. It must not report them as durable when it has finished.
        inner.queue.truncations.push(last);
        inner.snapshot = lower(inner.snapshot, last);
        inner.push(Op::Truncate(last));
        inner.flushed = lower(inner.flushed, last);
        shared.ride(inner);
        shared.publish_flushed();
    }

    /// Removes every entry up to and including `upto`, and deletes the segments that have no entries left. If `upto` is beyond
    /// the last entry, the log is then empty, and its next entry must follow `upto`.
    pub fn purge(&self, upto: LogId) {
        let shared = self.shared();
        let mut inner = shared.lock();
        let before = inner.view.state.purged;
        inner.view.purge(upto);
        if inner.view.state.purged == before {
            return;
        }
        let first = inner.view.first;
        inner.cache.purge(first);
        inner.push(Op::Purge(upto));
        inner.queue.since.get_or_insert_with(now);
        shared.wake_writer(inner);
    }

    /// Frees the memory of the entries before log index `end`, as far as they are on the disk.
    pub fn uncache(&self, end: u64) {
        let mut inner = self.shared().lock();
        let written = inner.written;
        inner.cache.release(end, written);
    }

    /// Saves the id of the last committed entry. The id is written to the disk together with a later operation, or after a short
    /// delay.
    pub fn save_committed(&self, committed: Option<LogId>) {
        let shared = self.shared();
        let mut inner = shared.lock();
        let before = inner.view.state.committed;
        inner.view.note_committed(committed);
        if inner.view.state.committed != before {
            inner.queue.committed = true;
            shared.ride(inner);
        }
    }

    /// Returns a receiver for the id of the last durable entry of this node. The id grows when entries become durable and when
    /// [`Log::raise_flushed`] is called. The id can become lower when the log is truncated. While a caller borrows the value of
    /// the receiver, it must not call any method of the log, because this could cause a deadlock.
    pub fn flushed(&self) -> watch::Receiver<Option<LogId>> {
        self.shared().flushed.subscribe()
    }

    /// Raises the value of [`Log::flushed`] to `upto`, the last entry of a snapshot that was installed.
    pub fn raise_flushed(&self, upto: LogId) {
        let shared = self.shared();
        let mut inner = shared.lock();
        inner.snapshot = inner.snapshot.max(Some(upto));
        inner.flushed = inner.flushed.max(Some(upto));
        drop(inner);
        shared.publish_flushed();
    }

    /// Returns the size of all operations that are not yet durable, in bytes. Callers use this size for back-pressure. An entry
    /// counts as the length of its body plus 64 bytes.
    pub fn unflushed_bytes(&self) -> u64 {
        let inner = self.shared().lock();
        inner.queue.bytes + inner.in_flight.bytes
    }

    /// Returns the age of the oldest write that is not yet finished, or zero if there is none.
    pub fn oldest_unflushed(&self) -> Duration {
        let inner = self.shared().lock();
        let since = inner.in_flight.since.or(inner.queue.since);
        since.map_or(Duration::ZERO, |since| now() - since)
    }

    /// Returns the time since the disk last finished a write.
    pub fn since_last_write(&self) -> Duration {
        now().saturating_duration_since(self.shared().lock().disk_finished)
    }

    /// Returns how long the disk has needed for the last finished write.
    pub fn last_write_duration(&self) -> Duration {
        self.shared().lock().last_write
    }

    /// Returns a receiver that reports a failure of the log. Its value is `None` until the log fails, and the reason for the
    /// failure afterwards.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.shared().failure.subscribe()
    }

    /// Returns the reason for the failure if the log has failed. A failed log never recovers, so the process must be aborted.
    pub fn poisoned(&self) -> Option<String> {
        self.failure().borrow().clone()
    }
}
