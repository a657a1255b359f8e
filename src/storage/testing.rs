//! Short forms of log entries, for tests.

use quorate_machine::{Command, entry};

use crate::{Kind, LogEntry, LogId};

/// Returns the id of an entry that node 1 wrote.
pub fn log_id(term: u64, index: u64) -> LogId {
    let node = 1;
    LogId { term, node, index }
}

/// Returns an entry without a command.
pub fn blank(term: u64, index: u64) -> LogEntry {
    LogEntry {
        id: log_id(term, index),
        kind: Kind::Blank,
        body: bytes::Bytes::new(),
    }
}

/// Returns an entry of term 1 with `commands`. Its time is its index, in nanoseconds.
pub fn commands(index: u64, commands: &[Command<'_>]) -> LogEntry {
    LogEntry {
        id: log_id(1, index),
        kind: Kind::Commands,
        body: entry::assemble(commands, index).into(),
    }
}
