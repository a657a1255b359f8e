//! The operations of the log, and their effect on its state.

use std::io;
use std::time::Duration;

use crate::{LogEntry, LogId, Vote};

/// An operation of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Saves a vote.
    Vote(Vote),
    /// Appends an entry, which must follow the last one.
    Append(LogEntry),
    /// Removes every entry after this one. `None` removes all entries.
    Truncate(Option<LogId>),
    /// Removes every entry up to and including this one.
    Purge(LogId),
    /// Saves the id of the last committed entry.
    Committed(Option<LogId>),
}

/// State of the log after an operation. The log contains the entries `first..=last.index`. It contains no entries if `last` is
/// absent or its index is below `first`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shape {
    /// The part of the state that the consensus core sees.
    pub state: LogState,
    /// Index of the first entry. If the log is empty, this is the index of the next entry.
    pub first: u64,
}

impl Shape {
    /// Returns whether the log has no entries.
    pub fn is_empty(&self) -> bool {
        self.state.last.is_none_or(|last| last.index < self.first)
    }

    /// Returns the index that follows the last entry.
    pub fn end(&self) -> u64 {
        self.state.last.map_or(self.first, |last| last.index + 1)
    }

    /// Returns whether an entry with this id can be appended after the last entry. A log that has never had an entry accepts any
    /// id.
    pub fn takes(&self, id: LogId) -> bool {
        self.state
            .last
            .is_none_or(|last| id.index == last.index + 1 && id.term >= last.term)
    }

    /// Appends an entry with this id. [`Shape::takes`] must return true for the id.
    pub fn append(&mut self, id: LogId) {
        if self.state.last.is_none() {
            self.first = id.index;
        }
        self.state.last = Some(id);
    }

    /// Removes every entry after `upto`.
    pub fn truncate_after(&mut self, upto: Option<LogId>) {
        let Some(last) = self.state.last else {
            return;
        };
        let purged = self.state.purged;
        let upto = if upto.map(|id| id.index) < purged.map(|id| id.index) {
            purged
        } else {
            upto
        };
        match upto {
            Some(upto) if upto.index >= last.index => return,
            Some(upto) => self.state.last = Some(upto),
            None => (self.state.last, self.first) = (None, 0),
        }
        self.note_committed(self.state.committed);
    }

    /// Removes every entry up to and including `upto`. If `upto` is beyond the last entry, the log is then empty.
    pub fn purge(&mut self, upto: LogId) {
        if self.state.purged.is_some_and(|p| p.index >= upto.index) {
            return;
        }
        if self.state.last.is_none_or(|last| last.index < upto.index) {
            self.state.last = Some(upto);
        }
        self.state.purged = Some(upto);
        self.first = upto.index + 1;
    }

    /// Sets the id of the last committed entry. If `committed` is beyond the last entry, uses the last entry instead.
    pub fn note_committed(&mut self, committed: Option<LogId>) {
        let beyond = match (committed, self.state.last) {
            (Some(committed), Some(last)) => committed.index > last.index,
            (committed, None) => committed.is_some(),
            (None, Some(_)) => false,
        };
        self.state.committed = if beyond { self.state.last } else { committed };
    }

    /// Applies an operation.
    pub fn apply(&mut self, op: &Op) {
        match op {
            Op::Vote(vote) => self.state.vote = Some(*vote),
            Op::Append(entry) => self.append(entry.id),
            Op::Truncate(upto) => self.truncate_after(*upto),
            Op::Purge(upto) => self.purge(*upto),
            Op::Committed(committed) => self.note_committed(*committed),
        }
    }
}

/// Current state of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogState {
    /// Id of the last purged entry.
    pub purged: Option<LogId>,
    /// Id of the last entry, even if this entry is not yet durable. If all entries are purged, this is the id of the last purged
    /// entry.
    pub last: Option<LogId>,
    /// Last saved vote.
    pub vote: Option<Vote>,
    /// Id of the last committed entry, as most recently saved. After a restart, it is never beyond the last durable entry.
    pub committed: Option<LogId>,
}

// Settings of the log.

/// Settings of the log.
#[derive(Clone, Copy, Debug)]
pub struct LogOptions {
    /// Size of a new segment file in bytes, from 8 KiB to 1 GiB. It is rounded up to a multiple of 4 KiB.
    pub segment_bytes: u64,
    /// Maximum size of the entry cache in bytes. An entry counts as the length of its body plus 64 bytes. Entries that are not
    /// yet on the disk stay in the cache even beyond this limit.
    pub cache_bytes: u64,
    /// Interval between two syncs of the sync mark in the background. The mark records up to which
    /// position the log is durable. After a power cut, the file can be out of date by about this
    /// interval. The interval is also the maximum delay of an operation that no caller waits for.
    pub mark_sync: Duration,
}

impl Default for LogOptions {
    fn default() -> LogOptions {
        LogOptions {
            segment_bytes: 64 << 20,
            cache_bytes: 64 << 20,
            mark_sync: Duration::from_millis(150),
        }
    }
}

/// Callback that receives the result of a write. The writer thread calls it once, so the callback must not block or wait for the
/// log. If the log has already failed or is closed, the callback is called on the thread of the caller and receives the error.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;
