//! Reads what stays of earlier transfers. This needs no period file.

use quorate_machine::{Fault, Position, TransferStub};

use crate::state::archive::rows::StubRow;
use crate::state::core::Core;
use crate::state::db::journal::ChunkCopy;
use crate::state::db::{Table, wait_for_disk};

/// A reader of transfers that are in the tables. It keeps the last row, because a batch often names the neighbors of a transfer.
#[derive(Debug, Default)]
pub struct StubReader {
    chunk: ChunkCopy,
    stubs: Option<StubRow>,
}

impl StubReader {
    /// Returns the transfer at `at`, from the journal or from its stub.
    pub fn read(&mut self, core: &Core, at: Position) -> Result<TransferStub, Fault> {
        let stub = self.find(core, at)?;
        core.db
            .intact(Table::History, format_args!("of transfer {at}"), stub)
    }

    /// Does the same as [`StubReader::read`], but returns `None` if the archive has no transfer there.
    pub fn find(&mut self, core: &Core, at: Position) -> Result<Option<TransferStub>, Fault> {
        if self.chunk.record(at).is_none() && at.index > core.floor() {
            core.with_chunk(at, |chunk| self.chunk.set(chunk))?;
        }
        if let Some(record) = self.chunk.record(at) {
            return TransferStub::decode(record, at).map(Some);
        }
        if self.stubs.as_ref().is_none_or(|row| row.find(at).is_none()) {
            self.stubs = wait_for_disk(|| core.stub_row(at))?;
        }
        let row = self.stubs.as_ref();
        Ok(row.and_then(|row| row.items[row.find(at)?].2.unpack()))
    }
}
