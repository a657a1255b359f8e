//! Writes rows in key order, in the way that is cheapest for their number.

use quorate_machine::Fault;

use crate::state::core::Core;
use crate::state::db::{DbBatch, Sst, Table};

/// Destination of rows that are written in key order: a file that RocksDB ingests, or batches that are written to the memtables.
pub struct Sink<'a> {
    core: &'a Core,
    table: Table,
    /// Name of the file, if the rows go to one. It is created for the first row, because RocksDB refuses empty files.
    name: Option<&'static str>,
    file: Option<Sst<'a>>,
    batch: DbBatch<'a>,
}

impl<'a> Sink<'a> {
    /// Creates a destination in `table`. If there will be `many` rows, they go to a file with this `name`.
    pub fn new(core: &'a Core, table: Table, name: &'static str, many: bool) -> Sink<'a> {
        Sink {
            core,
            table,
            name: many.then_some(name),
            file: None,
            batch: core.db.batch(),
        }
    }

    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        let db = &self.core.db;
        if let Some(name) = self.name.take() {
            self.file = Some(db.sst(self.table, name)?);
        }
        if let Some(file) = &mut self.file {
            return file.put(key, value);
        }
        self.batch.put(self.table, key, value);
        if self.batch.bytes() < self.core.tuning.batch_bytes_max {
            return Ok(());
        }
        self.core.point("seal:rows")?;
        db.write(std::mem::replace(&mut self.batch, db.batch()))
    }

    pub fn end(self) -> Result<(), Fault> {
        match self.file {
            Some(file) => self.core.db.ingest(self.table, vec![file]),
            None => self.core.db.write(self.batch),
        }
    }
}
