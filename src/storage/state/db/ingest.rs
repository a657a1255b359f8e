//! Files of sorted rows that RocksDB adds to a table as a whole. Their rows bypass the memtables,
//! and are on the disk at once.

use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_machine::Fault;
use rocksdb::{IngestExternalFileOptions, SstFileWriter};

use super::{Db, Table};
use crate::directory;

/// A file of sorted rows that is being written. Keys must be added in ascending order.
pub struct Sst<'a> {
    db: &'a Db,
    table: Table,
    path: PathBuf,
    writer: SstFileWriter<'a>,
    is_empty: bool,
}

impl Sst<'_> {
    /// Adds a row.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        self.is_empty = false;
        let added = self.writer.put(key, value);
        added.map_err(|error| self.db.fault(WRITE, error))
    }

    /// Adds the removal of the row with this key.
    pub fn delete(&mut self, key: &[u8]) -> Result<(), Fault> {
        self.is_empty = false;
        let added = self.writer.delete(key);
        added.map_err(|error| self.db.fault(WRITE, error))
    }

    /// Completes the file, and returns its path. Removes an empty file, which RocksDB would refuse.
    fn finish(mut self) -> Result<Option<PathBuf>, Fault> {
        if self.is_empty {
            return self.db.remove_name(&self.path).map(|()| None);
        }
        let finished = self.writer.finish();
        finished.map_err(|error| self.db.fault(WRITE, error))?;
        Ok(Some(self.path))
    }
}

/// Name of the operation in the message of a fault.
const WRITE: &str = "write of a file to ingest";

impl Db {
    /// Creates a file for sorted rows. [`Db::ingest`] later adds the whole file to `table`. Files
    /// that exist at the same time need different names.
    ///
    /// A file with the same name may exist after a crash. To ingest a file, RocksDB gives it a second name as a table file and
    /// removes the first name, but does not sync the directory. After a power cut, the first name may therefore still refer to a
    /// file that the table uses. This function removes the old name, so that it never writes to such a file.
    pub fn sst(&self, table: Table, name: &str) -> Result<Sst<'_>, Fault> {
        let path = self.path.join(format!("{name}.ingest"));
        self.remove_name(&path)?;
        let place = Table::ALL.iter().position(|other| *other == table);
        let options = &self.sst_options[place.expect("all tables are listed")];
        let writer = SstFileWriter::create(options);
        writer
            .open(&path)
            .map_err(|error| self.fault("creation of a file to ingest", error))?;
        Ok(Sst {
            db: self,
            table,
            path,
            writer,
            is_empty: true,
        })
    }

    /// Completes `files` and adds their rows to `table`. Readers see either all of these rows or
    /// none, and so does a start after a crash. The rows are on the disk when this call returns,
    /// without a flush. Files may be empty. Their ranges of keys should not overlap, because
    /// RocksDB must then merge them.
    pub fn ingest(&self, table: Table, files: Vec<Sst<'_>>) -> Result<(), Fault> {
        let mut paths = Vec::with_capacity(files.len());
        for file in files {
            assert_eq!(file.table, table, "the file was made for another table");
            paths.extend(file.finish()?);
        }
        if paths.is_empty() {
            return Ok(());
        }
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        self.despite_recovery(|| {
            self.db
                .ingest_external_file_cf_opts(self.handle(table), &options, paths.clone())
                .map_err(|error| self.fault(format_args!("ingest into {}", table.name()), error))
        })
    }

    /// Removes the files that a crash has left before they were ingested.
    pub(super) fn remove_stale_files(&self) -> Result<(), Fault> {
        let failed = |error: io::Error| self.fault("list of files to ingest", error.to_string());
        for entry in fs::read_dir(&self.path).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path
                .extension()
                .is_some_and(|extension| extension == "ingest")
            {
                self.remove_name(&path)?;
            }
        }
        Ok(())
    }

    fn remove_name(&self, path: &Path) -> Result<(), Fault> {
        directory::found(fs::remove_file(path))
            .map_err(|error| self.fault("removal of a file to ingest", error.to_string()))?;
        Ok(())
    }
}
