//! Writes rows in key order, in the way that is cheapest for their number.

use quorate_machine::Fault;

use crate::state::core::Core;
use crate::state::db::ingest::Sst;
use crate::state::db::{DbBatch, Table};

/// Destination of rows that are written in key order: files that RocksDB ingests, or batches that are written to the memtables.
pub struct Sink<'a> {
    core: &'a Core,
    table: Table,
    /// Name of the first file, if the rows go to files.
    name: Option<&'static str>,
    files: Vec<Sst<'a>>,
    /// Set if the next row begins a file. No file is created before it has a row.
    begins_file: bool,
    batch: DbBatch<'a>,
}

impl<'a> Sink<'a> {
    /// Creates a destination in `table`. If there will be `many` rows, they go to a file with this `name`.
    pub fn new(core: &'a Core, table: Table, name: &'static str, many: bool) -> Sink<'a> {
        Sink {
            core,
            table,
            name: many.then_some(name),
            files: Vec::new(),
            begins_file: true,
            batch: core.db.batch(),
        }
    }

    /// Lets the following rows go to another file. All files are ingested together.
    pub fn begin_file(&mut self) {
        self.begins_file = true;
    }

    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        let db = &self.core.db;
        if std::mem::take(&mut self.begins_file)
            && let Some(name) = self.name
        {
            let name = match self.files.len() {
                0 => name.to_owned(),
                number => format!("{name}-{number}"),
            };
            self.files.push(db.sst(self.table, &name)?);
        }
        if let Some(file) = self.files.last_mut() {
            return file.put(key, value);
        }
        self.batch.put(self.table, key, value);
        if self.batch.bytes() < self.core.tuning.batch_bytes_max {
            return Ok(());
        }
        self.core.point("index-flush:rows")?;
        db.write(std::mem::replace(&mut self.batch, db.batch()))
    }

    pub fn end(self) -> Result<(), Fault> {
        if self.files.is_empty() {
            return self.core.db.write(self.batch);
        }
        self.core.db.ingest(self.table, self.files)
    }
}
