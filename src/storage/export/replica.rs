//! The state in which an export applies the entries again.

use quorate_machine::{Fault, Memory};

use super::line::{self, Line};
use crate::LogEntry;
use crate::state::{Journaled, Scratch};

/// A copy of the state of a node. It is empty when an export begins.
pub trait Replica {
    /// Adds an entry whose commands are purged, from its records.
    fn follow(&mut self, entry: &Journaled) -> Result<(), String>;
    /// Applies an entry, and returns the lines for its commands.
    fn apply(&mut self, entry: &LogEntry) -> Result<Vec<Line>, Fault>;
    /// Returns the chain digest after the last entry.
    fn digest(&self) -> [u8; 32];
}

impl Replica for Memory {
    fn follow(&mut self, entry: &Journaled) -> Result<(), String> {
        self.follow_records(entry.index, entry.time_ns, &entry.records()?)
    }

    fn apply(&mut self, entry: &LogEntry) -> Result<Vec<Line>, Fault> {
        line::apply(self, entry)
    }

    fn digest(&self) -> [u8; 32] {
        Memory::digest(self)
    }
}

impl Replica for Scratch {
    fn follow(&mut self, entry: &Journaled) -> Result<(), String> {
        self.add(entry).map_err(|fault| fault.to_string())
    }

    fn apply(&mut self, entry: &LogEntry) -> Result<Vec<Line>, Fault> {
        let replies = self.execute(entry)?;
        let time_ns = self.applied().time_ns;
        self.read(|state| line::replied(state, entry, time_ns, &replies))
    }

    fn digest(&self) -> [u8; 32] {
        self.applied().digest
    }
}
