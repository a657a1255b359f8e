//! Keeps a long backlog of committed entries out of memory.
//!
//! Openraft reads all committed entries ahead of the state machine, however large they are. A node that catches up receives entries
//! faster than it applies them, and would hold gigabytes. While the backlog is long, openraft therefore gets entries without their
//! commands, and the state machine reads these again in their turn. The log still has them, because only applied entries are purged.

use std::collections::VecDeque;
use std::io;

use quorate_storage::log::Log;
use quorate_storage::{Kind, LogEntry, LogId};

use crate::core::blocking;

/// A backlog is long if it exceeds both this size in bytes and the cache of the log.
const HELD_BYTES_MAX: u64 = 32 << 20;
/// Size of the entries that are read again at once, in bytes.
const READ_BYTES: u64 = 4 << 20;

/// Returns whether the entries of `log` after `applied` are too large to be held in memory.
pub fn is_long(log: &Log, applied: Option<LogId>) -> bool {
    let next = applied.map_or(0, |id| id.index + 1);
    // The first test is cheap, and decides while the node keeps up.
    !log.is_cached(next..u64::MAX) && log.bytes_from(next) > HELD_BYTES_MAX
}

/// Removes the commands from `entry`. Any real entry with commands has at least a header.
pub fn strip(entry: &mut LogEntry) {
    if entry.kind == Kind::Commands {
        entry.body = bytes::Bytes::new();
    }
}

/// Restores the stripped entries of one ascending sequence.
pub struct Refill {
    log: Option<Log>,
    ahead: VecDeque<LogEntry>,
}

impl Refill {
    /// Creates a reader of `log`. Without one, no entry may be stripped.
    pub fn new(log: Option<Log>) -> Refill {
        let ahead = VecDeque::new();
        Refill { log, ahead }
    }

    /// Returns `entry` with its commands.
    ///
    /// # Errors
    /// If the log cannot be read, or lacks the entry.
    pub async fn restore(&mut self, entry: LogEntry) -> io::Result<LogEntry> {
        if entry.kind != Kind::Commands || !entry.body.is_empty() {
            return Ok(entry);
        }
        let id = entry.id;
        if let Some(whole) = self.take(id) {
            return Ok(whole);
        }
        if let Some(log) = self.log.clone() {
            let read = blocking::io(move || log.read(id.index..u64::MAX, READ_BYTES));
            self.ahead = read.await?.into();
        }
        let whole = self.take(id);
        whole.ok_or_else(|| io::Error::other(format!("entry {id:?} is not in the log")))
    }

    /// Drops the entries before `id`, and returns that one if it was read.
    fn take(&mut self, id: LogId) -> Option<LogEntry> {
        std::iter::from_fn(|| self.ahead.pop_front()).find(|read| read.id == id)
    }
}
