//! Wrapper around RocksDB. It reads, writes and flushes the state database, and reports its errors.
//!
//! The write-ahead log of RocksDB is off. After a crash, the database holds only flushed data, and the missing entries are
//! applied again from the Raft log. With the option `atomic_flush`, every flush covers *all* tables up to the same write. If a
//! write is on the disk, every earlier write is therefore on the disk, too. The crash safety of the state relies on this rule.
//! Ingested files are the only exception. These files are on the disk immediately, so the data that they refer to must be flushed
//! first.
//!
//! | file | content |
//! |---|---|
//! | `anchors.rs` | the index that leads into the past of keys |
//! | `dirs.rs` | the directories of databases, the pointer to the current one, and marks of damage |
//! | `ingest.rs` | files of sorted rows that are added to a table as a whole |
//! | `hold_rows.rs` | the pages of holds, with their timers and lists |
//! | `journal.rs` | the chunks in which the journal is stored |
//! | `layout.rs` | keys and values of the rows |
//! | `meta.rs` | the rows that describe the database itself |
//! | `old_data/` | what only certain stored data needs |
//! | `range.rs` | the rows that a cursor reads |
//! | `table_check.rs` | the comparison of a table with its checksum |
//! | `table_checksum.rs` | checksums over all rows of a table |
//! | `tables.rs` | the tables, and all settings of RocksDB |
//! | `wipe.rs` | the rewrite of the files that can have erased values |

pub mod anchors;
pub mod classes;
pub mod dirs;
pub mod hold_rows;
pub mod ingest;
pub mod journal;
pub mod layout;
pub mod meta;
pub mod old_data;
pub mod own_days;
mod range;
pub mod room;
pub mod table_check;
pub mod table_checksum;
mod tables;
pub mod wipe;

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::Fault;
use quorate_machine::mutants::{self, Mutant};
use rocksdb::{
    Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBPinnableSlice, DBRawIterator, ErrorKind,
    FlushOptions, Options, ReadOptions, ReadTier, Snapshot, WriteBatch, WriteOptions,
};
use tokio::runtime::{Handle, RuntimeFlavor};

use self::dirs::{Alarm, Cause};
pub use self::range::{Caching, Range};
pub use self::tables::{Access, Scale, Table};
use self::tables::{all_exist, database_options, table_options};
use crate::{OpenError, directory};

#[cfg(test)]
mod tests;

/// Size of the block cache, in bytes, for a database that does not serve requests.
pub const SCAN_CACHE_BYTES: u64 = 64 << 20;

/// Maximum time to wait until RocksDB has recovered from a full disk. It tries that every five seconds, and must then flush.
const RECOVERY_MAX: Duration = Duration::from_secs(30);
/// Pause between two attempts during that time.
const RECOVERY_POLL: Duration = Duration::from_millis(50);

/// Key and value of a row. Both are borrowed from a cursor, and are valid until the cursor moves.
pub type Row<'a> = (&'a [u8], &'a [u8]);

/// An open database.
pub struct Db {
    db: DB,
    path: PathBuf,
    write_options: WriteOptions,
    /// Options for a read that fails instead of waiting for the disk.
    cached_only: ReadOptions,
    /// Options for the files to ingest, in the order of [`Table::ALL`].
    sst_options: Vec<Options>,
    /// Alarm that is raised when damage is found or a write fails. `None` if failures must not raise an alarm.
    alarm: Mutex<Option<Arc<Alarm>>>,
}

#[cfg(test)]
thread_local! {
    /// Number of rows that this thread has asked for. Tests compare it, because times vary.
    pub static ROWS_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

#[inline]
fn count_rows(_count: usize) {
    #[cfg(test)]
    ROWS_READ.set(ROWS_READ.get() + _count);
}

impl Db {
    /// Opens the database in `path` with a block cache of `cache_bytes` bytes.
    ///
    /// # Errors
    /// If the database cannot be opened. [`Fault::Corrupt`] says that it is damaged.
    pub fn open(path: &Path, access: Access, cache_bytes: u64) -> Result<Db, Fault> {
        Db::open_scaled(path, access, cache_bytes, Scale::FULL)
    }

    /// Does the same as [`Db::open`], with files and levels of this `scale` for the indexes of transfers.
    pub fn open_scaled(
        path: &Path,
        access: Access,
        cache_bytes: u64,
        scale: Scale,
    ) -> Result<Db, Fault> {
        let cache = Cache::new_lru_cache(usize::try_from(cache_bytes).unwrap_or(usize::MAX));
        let failed = |error: rocksdb::Error| told(&error, about(path, &error));
        dirs::check_manifest(path).map_err(|what| Fault::damage(about(path, what)))?;
        let options = database_options(access).map_err(failed)?;
        let mut tables = Vec::with_capacity(Table::ALL.len() + 1);
        tables.push(ColumnFamilyDescriptor::new(
            "default",
            table_options(Table::Meta, &cache, scale).map_err(failed)?,
        ));
        let mut sst_options = Vec::with_capacity(Table::ALL.len());
        for table in Table::ALL {
            let options = table_options(table, &cache, scale).map_err(failed)?;
            sst_options.push(options.clone());
            tables.push(ColumnFamilyDescriptor::new(table.name(), options));
        }
        // A table can be missing only in a database of format 1.
        if access != Access::Create && !all_exist(path).map_err(failed)? {
            let what = format_args!("open: {}", obsolete_format(1));
            return Err(Fault::new(about(path, what)));
        }
        let db = match access {
            Access::ReadOnly => DB::open_cf_descriptors_read_only(&options, path, tables, false),
            Access::Create | Access::Existing => DB::open_cf_descriptors(&options, path, tables),
        }
        .map_err(failed)?;
        let mut write_options = WriteOptions::default();
        write_options.disable_wal(true);
        let mut cached_only = ReadOptions::default();
        cached_only.set_read_tier(ReadTier::BlockCache);
        let db = Db {
            db,
            path: path.to_owned(),
            write_options,
            cached_only,
            sst_options,
            alarm: Mutex::default(),
        };
        if access == Access::Existing {
            db.remove_stale_files()?;
        }
        Ok(db)
    }

    /// Opens a database for reading only. Its block cache is small, because nearly all reads of such a database are scans.
    ///
    /// # Errors
    /// The same as for [`Db::open`].
    pub fn read_only(path: &Path) -> Result<Db, Fault> {
        Db::open(path, Access::ReadOnly, SCAN_CACHE_BYTES)
    }

    /// Opens the current database of the state directory `root` for reading only. No process may have the state open.
    ///
    /// # Errors
    /// If there is no state, or it cannot be opened.
    pub fn of_stopped(root: &Path) -> Result<Db, OpenError> {
        let path = dirs::inspect(root)?;
        let path = path.ok_or_else(|| OpenError(dirs::about(root, "contains no state")))?;
        Ok(Db::read_only(&path)?)
    }

    /// Sets the alarm that is raised when damage is found in this database or a write fails. With `None`, no alarm is raised.
    pub fn set_alarm(&self, alarm: Option<Arc<Alarm>>) {
        *self.alarm.lock() = alarm;
    }

    /// Creates the fault for a failed operation. `tried` names the operation. Raises the alarm if `error` means that stored data
    /// is damaged.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "callers pass temporary values"
    )]
    pub fn fault(&self, tried: impl Display, error: impl Cause) -> Fault {
        let what = about(&self.path, format_args!("{tried}: {error}"));
        self.note(told(&error, what))
    }

    /// Raises the alarm if `fault` reports damage. Returns `fault` unchanged.
    fn note(&self, fault: Fault) -> Fault {
        if let Fault::Corrupt(_) = fault {
            self.raise(&fault);
        }
        fault
    }

    /// If the disk is the reason for `fault`, makes the next start wait for [`room`] for the memtables and `other_bytes`.
    pub fn note_lack_of_space(&self, fault: &Fault, other_bytes: u64) {
        if lacks_space(fault) {
            let tables = Table::ALL.into_iter();
            let unflushed = tables.filter_map(|table| self.unflushed_bytes(table).ok());
            room::note(&self.path, unflushed.sum::<u64>() + other_bytes);
        }
    }

    /// Raises the alarm, if one is set, because this database can no longer be used.
    pub fn raise(&self, fault: &Fault) {
        self.note_lack_of_space(fault, 0);
        let alarm = self.alarm.lock();
        if let Some(alarm) = &*alarm {
            alarm.raise(fault);
        }
    }

    /// Raises the alarm for damaged data in `table`, and returns the fault. `what` describes the damage.
    pub fn damaged(&self, table: Table, what: impl Display) -> Fault {
        self.damaged_file(format_args!("table {} is damaged: {what}", table.name()))
    }

    /// Returns `parsed`. If it is `None`, raises the alarm for a damaged row, and returns the fault. `row` says which row it is.
    pub fn intact<T>(
        &self,
        table: Table,
        row: impl Display,
        parsed: Option<T>,
    ) -> Result<T, Fault> {
        parsed.ok_or_else(|| self.damaged(table, format_args!("row {row}")))
    }

    /// Returns the value of `key` in `table`, or `None` if there is no such row. If the row may be on the disk, the other tasks of an
    /// async thread move to another thread first ([`wait_for_disk`]).
    pub fn get(&self, table: Table, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, Fault> {
        let handle = self.handle(table);
        let cached = self.db.get_pinned_cf_opt(handle, key, &self.cached_only);
        self.end_read(table, cached, || self.db.get_pinned_cf(handle, key))
    }

    /// Does the same as [`Db::get`], but does not fill the block cache.
    pub fn get_uncached(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<DBPinnableSlice<'_>>, Fault> {
        let read =
            |options: &ReadOptions| self.db.get_pinned_cf_opt(self.handle(table), key, options);
        let mut uncached = ReadOptions::default();
        uncached.fill_cache(false);
        self.end_read(table, read(&self.cached_only), || read(&uncached))
    }

    /// Returns the result of a read that does not wait for the disk. If it is incomplete, calls `read`, which waits.
    fn end_read<T>(
        &self,
        table: Table,
        cached: Result<T, rocksdb::Error>,
        read: impl FnOnce() -> Result<T, rocksdb::Error>,
    ) -> Result<T, Fault> {
        count_rows(1);
        let found = match cached {
            Err(error) if error.kind() == ErrorKind::Incomplete => wait_for_disk(read),
            found => found,
        };
        found.map_err(|error| self.fault(format_args!("read of {}", table.name()), error))
    }

    /// Returns the value for each of `keys`, in the same order. `keys` must be sorted.
    pub fn get_sorted<'k>(
        &self,
        table: Table,
        keys: impl IntoIterator<Item = &'k [u8]>,
    ) -> Result<Vec<Option<Vec<u8>>>, Fault> {
        self.map_sorted(table, keys, None, |_, value| value.map(<[u8]>::to_vec))
    }

    /// Returns the results of `take` for the place and the value of each of the sorted `keys`.
    pub fn map_sorted<'k, T>(
        &self,
        table: Table,
        keys: impl IntoIterator<Item = &'k [u8]>,
        at: Option<&Snapshot<'_>>,
        take: impl Fn(usize, Option<&[u8]>) -> T,
    ) -> Result<Vec<T>, Fault> {
        /// A value that is not copied keeps its whole block in memory, even beyond the size of the cache.
        const KEYS_AT_ONCE: usize = 256;
        let keys: Vec<&[u8]> = keys.into_iter().collect();
        count_rows(keys.len());
        let (rows, options) = (self.handle(table), read_options(at));
        let read = |keys| self.db.batched_multi_get_cf_opt(rows, keys, true, &options);
        let values = keys.chunks(KEYS_AT_ONCE).flat_map(read).enumerate();
        let taken = values.map(|(place, value)| value.map(|value| take(place, value.as_deref())));
        wait_for_disk(|| taken.collect::<Result<_, _>>())
            .map_err(|error| self.fault(format_args!("read of {}", table.name()), error))
    }

    /// Writes a batch to RocksDB's memtables. Readers see the changes when this call returns. The changes are durable after the
    /// next flush.
    pub fn write(&self, batch: DbBatch<'_>) -> Result<(), Fault> {
        // An attempt consumes its batch. Only a database that has had an error pays for a copy.
        if self.background_errors()? == 0 {
            return self.write_once(batch.batch);
        }
        self.despite_recovery(|| self.write_once(WriteBatch::from_data(batch.batch.data())))
    }

    /// Repeats `attempt` while it fails for lack of space although the disk has room, for at most [`RECOVERY_MAX`].
    ///
    /// A compaction can need more space than the disk has, and frees its files when it fails. RocksDB keeps the error until there is room
    /// for that compaction. Meanwhile, any atomic flush fails with it, and RocksDB then refuses all writes. From that state, it recovers by
    /// itself as soon as there is room for a flush.
    fn despite_recovery(&self, attempt: impl Fn() -> Result<(), Fault>) -> Result<(), Fault> {
        let needed = Table::Journal.write_buffer_bytes() as u64;
        let has_room = || {
            directory::free_space(&self.path)
                .is_ok_and(|free| free.bytes >= needed && free.files > 0)
        };
        let (mut result, mut deadline) = (attempt(), None);
        while result.as_ref().is_err_and(lacks_space) && has_room() {
            let now = Instant::now();
            if now >= *deadline.get_or_insert(now + RECOVERY_MAX) {
                break;
            }
            std::thread::sleep(RECOVERY_POLL);
            // An empty write shows whether the recovery has ended. Each request for a flush before that would delay it by a second.
            result = self
                .write_once(WriteBatch::default())
                .and_then(|()| attempt());
        }
        result
    }

    fn write_once(&self, batch: WriteBatch) -> Result<(), Fault> {
        self.db
            .write_opt(batch, &self.write_options)
            .map_err(|error| self.fault("write", error))
    }

    /// Creates an empty batch.
    pub fn batch(&self) -> DbBatch<'_> {
        self.batch_for(0)
    }

    /// Creates an empty batch for about `bytes` of data. A batch that outgrows its memory must be copied.
    pub fn batch_for(&self, bytes: usize) -> DbBatch<'_> {
        DbBatch {
            db: self,
            batch: WriteBatch::with_capacity_bytes(bytes + bytes / 2),
            last: None,
        }
    }

    /// Returns a cursor over all rows of `table`, for a long scan.
    pub fn all(&self, table: Table) -> Cursor<'_> {
        self.rows(table, Range::whole(&[]), None)
    }

    /// Returns a cursor over the rows of `table` in `range`. If `at` is given, the cursor reads the rows as of that snapshot.
    pub fn rows<'a>(
        &'a self,
        table: Table,
        range: Range<'_>,
        at: Option<&Snapshot<'a>>,
    ) -> Cursor<'a> {
        self.cursor(table, range, read_options(at))
    }

    /// Returns the results of `take` for the first rows in `range`, but at most `max` of them. Waits for the disk as [`Db::get`] does.
    pub fn first_rows<T>(
        &self,
        table: Table,
        range: Range<'_>,
        max: usize,
        take: impl Fn(Row<'_>) -> Option<T>,
    ) -> Result<Vec<T>, Fault> {
        let scan = |tier| {
            let mut options = ReadOptions::default();
            options.set_read_tier(tier);
            let (mut cursor, mut taken) = (self.cursor(table, range, options), Vec::new());
            while taken.len() < max
                && let Some(row) = cursor.step()?
            {
                taken.extend(take(row));
            }
            Ok(taken)
        };
        self.end_read(table, scan(ReadTier::BlockCache), || scan(ReadTier::All))
    }

    /// Returns whether `table` has a row with a key from `first` to `last`, both inclusive.
    pub fn has_row_between(&self, table: Table, first: &[u8], last: &[u8]) -> Result<bool, Fault> {
        let end = [last, &[0]].concat();
        let rows = self.first_rows(table, Range::from(first).to(&end), 1, |_| Some(()))?;
        Ok(!rows.is_empty())
    }

    fn cursor(&self, table: Table, range: Range<'_>, mut options: ReadOptions) -> Cursor<'_> {
        options.set_verify_checksums(!mutants::on(Mutant::DamageBelieved));
        options.set_iterate_lower_bound(range.from);
        if let Some(to) = range.to {
            options.set_iterate_upper_bound(to);
        }
        options.fill_cache(range.caching == Caching::Fill);
        if range.reads_ahead {
            options.set_readahead_size(2 << 20);
        }
        let mut raw = self.db.raw_iterator_cf_opt(self.handle(table), options);
        if range.reverse {
            raw.seek_to_last()
        } else {
            raw.seek_to_first()
        }
        Cursor {
            db: self,
            table,
            raw,
            reverse: range.reverse,
            fresh: true,
        }
    }

    /// Returns a snapshot of the database, for reads that must not see later writes.
    pub fn snapshot(&self) -> Snapshot<'_> {
        self.db.snapshot()
    }

    /// Returns whether any snapshot is in use. A compaction keeps the deleted rows that it can see.
    pub fn has_snapshots(&self) -> Result<bool, Fault> {
        Ok(self.database_property("rocksdb.num-snapshots")? > 0)
    }

    /// Returns the value of a key as of the snapshot `at`. Waits for the disk as [`Db::get`] does.
    pub fn get_at<'a>(
        &'a self,
        at: &'a Snapshot<'a>,
        table: Table,
        key: &[u8],
    ) -> Result<Option<DBPinnableSlice<'a>>, Fault> {
        let handle = self.handle(table);
        let mut cached_only = ReadOptions::default();
        cached_only.set_read_tier(ReadTier::BlockCache);
        let cached = at.get_pinned_cf_opt(handle, key, cached_only);
        self.end_read(table, cached, || at.get_pinned_cf(handle, key))
    }

    /// Writes a copy of the database to `path`, which must not exist. Flushes the database first. The table files of the copy are
    /// hard links.
    pub fn checkpoint(&self, path: &Path) -> Result<(), Fault> {
        rocksdb::checkpoint::Checkpoint::new(&self.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(path))
            .map_err(|error| self.fault(format_args!("checkpoint to {}", path.display()), error))
    }

    /// Returns the approximate size of the rows with keys from `from` (inclusive) to `to` (exclusive), in bytes. Rows that are only
    /// in the memtables do not count.
    pub fn bytes_between(&self, table: Table, from: &[u8], to: &[u8]) -> u64 {
        let range = [rocksdb::Range::new(from, to)];
        let sizes = self.db.get_approximate_sizes_cf(self.handle(table), &range);
        sizes.into_iter().sum()
    }

    /// Returns the approximate size of the rows of `table` that are only in the memtables, in bytes.
    pub fn unflushed_bytes(&self, table: Table) -> Result<u64, Fault> {
        self.property(table, "rocksdb.cur-size-all-mem-tables")
    }

    /// Removes most files that contain only keys below `to`. This takes effect at once and durably, and rewrites nothing. Other rows
    /// with such keys stay.
    pub fn drop_files(&self, table: Table, to: &[u8]) -> Result<(), Fault> {
        let dropped = self
            .db
            .delete_file_in_range_cf(self.handle(table), &[][..], to);
        dropped.map_err(|error| self.fault("removal of files", error))
    }

    /// Rewrites the files that contain keys below `to`, so that deleted rows leave the disk.
    pub fn compact(&self, table: Table, to: &[u8]) {
        let handle = self.handle(table);
        self.db.compact_range_cf(handle, None::<&[u8]>, Some(to));
    }

    /// Raises the alarm if an error in the background has made RocksDB refuse all writes for good. It would otherwise report this only
    /// at the next write, which may come much later. A full disk is the only error from which RocksDB recovers.
    pub fn probe(&self) {
        if self.background_errors().is_ok_and(|errors| errors > 0)
            && let Err(fault) = self.write_once(WriteBatch::default())
            && !lacks_space(&fault)
        {
            self.raise(&fault);
        }
    }

    /// Returns the directory of the database.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Waits until all flushes and compactions are done.
    pub fn settle(&self) -> Result<(), Fault> {
        self.db
            .wait_for_compact(&rocksdb::WaitForCompactOptions::default())
            .map_err(|error| self.fault("wait for compaction", error))
    }

    fn handle(&self, table: Table) -> &ColumnFamily {
        self.db
            .cf_handle(table.name())
            .expect("open names every table")
    }
}

/// Returns the options for a read of the snapshot `at`, or else of the present rows.
fn read_options(at: Option<&Snapshot<'_>>) -> ReadOptions {
    let mut options = ReadOptions::default();
    if let Some(at) = at {
        options.set_snapshot(at);
    }
    options
}

/// Returns a message about the database in `path`.
fn about(path: &Path, what: impl Display) -> String {
    format!("state database {}: {what}", path.display())
}

/// Returns the reason why a database of too low a `format` is refused, and the remedy.
fn obsolete_format(format: u32) -> String {
    format!(
        "it has format {format}, which no release wrote. Set the data directory aside and rejoin with a new node id \
         (quorate node replace)"
    )
}

/// Returns whether `fault` reports a full disk.
fn lacks_space(fault: &Fault) -> bool {
    fault.to_string().contains(dirs::NO_SPACE)
}

/// Runs `read`, which may wait for the disk. The thread can be one on which a runtime runs its tasks. The runtime then continues its
/// other tasks on another thread.
pub fn wait_for_disk<T>(read: impl FnOnce() -> T) -> T {
    let (mut read, mut result) = (Some(read), None);
    leave_runtime(&mut || result = read.take().map(|read| read()));
    result.expect("the read has run once")
}

/// The closure has no type of its own, so that the compiler generates tokio's part once and not for each read.
fn leave_runtime(read: &mut dyn FnMut()) {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(read),
        _ => read(),
    }
}

/// Creates a fault with the description `what`. `error` is the cause of the fault, and determines whether the fault reports
/// damage to stored data.
fn told(error: &impl Cause, what: String) -> Fault {
    match error.is_damage() {
        true => Fault::damage(what),
        false => Fault::new(what),
    }
}

/// Cursor over rows, in ascending or descending order of their keys.
pub struct Cursor<'a> {
    db: &'a Db,
    table: Table,
    raw: DBRawIterator<'a>,
    reverse: bool,
    fresh: bool,
}

impl Cursor<'_> {
    /// Returns the next row, or `None` after the last one. A read error is returned as a fault, and is never mistaken for the end
    /// of the rows.
    pub fn next(&mut self) -> Result<Option<Row<'_>>, Fault> {
        let (db, table) = (self.db, self.table);
        self.step()
            .map_err(|error| db.fault(format_args!("scan of {}", table.name()), error))
    }

    /// Makes the first row at or after `key` the next one. The cursor must be ascending.
    pub fn seek(&mut self, key: &[u8]) {
        self.raw.seek(key);
        self.fresh = true;
    }

    fn step(&mut self) -> Result<Option<Row<'_>>, rocksdb::Error> {
        count_rows(1);
        if !self.fresh && self.raw.valid() {
            if self.reverse {
                self.raw.prev()
            } else {
                self.raw.next()
            }
        }
        self.fresh = false;
        self.raw.status()?;
        Ok(self.raw.item())
    }
}

/// Atomic batch of writes. Readers see either all of these writes or none, and a crash loses either all of them or none.
pub struct DbBatch<'a> {
    db: &'a Db,
    batch: WriteBatch,
    /// The table of the last write, so that its handle is not searched by name for each row.
    last: Option<(Table, &'a ColumnFamily)>,
}

impl<'a> DbBatch<'a> {
    fn handle(&mut self, table: Table) -> &'a ColumnFamily {
        match self.last {
            Some((last, handle)) if last == table => handle,
            _ => self.last.insert((table, self.db.handle(table))).1,
        }
    }

    /// Writes a row. If the table already has a row with this key, replaces its value.
    pub fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        let handle = self.handle(table);
        self.batch.put_cf(handle, key, value);
    }

    /// Deletes the row with this key, if there is one.
    pub fn delete(&mut self, table: Table, key: &[u8]) {
        let handle = self.handle(table);
        self.batch.delete_cf(handle, key);
    }

    /// Writes a row, or deletes it if `value` is `None`.
    pub fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        match value {
            Some(value) => self.put(table, key, value),
            None => self.delete(table, key),
        }
    }

    /// Deletes all rows with keys from `from` (inclusive) to `to` (exclusive).
    pub fn delete_range(&mut self, table: Table, from: &[u8], to: &[u8]) {
        self.batch.delete_range_cf(self.db.handle(table), from, to);
    }

    /// Returns the current size of the batch, in bytes.
    pub fn bytes(&self) -> usize {
        self.batch.size_in_bytes()
    }
}

// Flushes RocksDB's memtables to the disk.

/// Interval between two checks of the progress of a flush.
const FLUSH_POLL: Duration = Duration::from_millis(1);

/// Maximum time to wait for a flush to start after a background error. RocksDB starts a flush within milliseconds, or not at all.
const IDLE_MAX: Duration = Duration::from_secs(2);

impl Db {
    /// Flushes all tables. When this call returns, everything that was written before the call is on the disk.
    ///
    /// RocksDB's own flush call may return too early. In RocksDB 11.8.1, `DBImpl::AtomicFlushMemTables` waits for the tables in
    /// one order, but takes the numbers of their memtables from a hash map, which has another order. RocksDB may therefore
    /// compare a table with the number of another table, and treat the table as flushed although it is not. However, RocksDB's
    /// call always makes all memtables with earlier writes immutable, and an immutable memtable disappears only when its file is
    /// listed in the manifest. This function therefore waits until no table has an immutable memtable.
    ///
    /// RocksDB's own wait may also fail without a reason. After two compactions have failed for lack of space, it returns their error
    /// until there is room for them, even if there is nothing to flush.
    pub fn flush(&self) -> Result<(), Fault> {
        self.despite_recovery(|| {
            let errors = self.background_errors()?;
            self.begin_flush()?;
            self.await_flush(errors)
        })
    }

    fn begin_flush(&self) -> Result<(), Fault> {
        let handles: Vec<&ColumnFamily> =
            Table::ALL.iter().map(|&table| self.handle(table)).collect();
        let mut options = FlushOptions::default();
        options.set_wait(false);
        self.db
            .flush_cfs_opt(&handles, &options)
            .map_err(|error| self.fault("flush", error))
    }

    /// Waits until no table has an immutable memtable. `errors` is the number of background errors before the flush.
    ///
    /// # Errors
    /// If an error has stopped the flush.
    fn await_flush(&self, errors: u64) -> Result<(), Fault> {
        let mut idle_since = None;
        for table in Table::ALL {
            while self.property(table, "rocksdb.num-immutable-mem-table")? > 0 {
                // This empty write detects severe errors: after such an error, RocksDB refuses every write and returns the error.
                self.write_once(WriteBatch::default())?;
                if self.background_errors()? > errors {
                    self.check_progress(&mut idle_since)?;
                }
                std::thread::sleep(FLUSH_POLL);
            }
        }
        Ok(())
    }

    /// Fails if RocksDB has not been flushing any memtable for at least [`IDLE_MAX`]. `idle_since` is the time when this function
    /// first found that no flush was running. A background error alone is no reason to fail: after a failed compaction, flushes
    /// continue and RocksDB repeats the compaction.
    fn check_progress(&self, idle_since: &mut Option<Instant>) -> Result<(), Fault> {
        if self.database_property("rocksdb.num-running-flushes")? > 0 {
            *idle_since = None;
            return Ok(());
        }
        let now = Instant::now();
        match now.duration_since(*idle_since.get_or_insert(now)) < IDLE_MAX {
            true => Ok(()),
            false => Err(self.fault("flush", "a background error")),
        }
    }

    /// Returns the number of background errors since the database was opened. This number never decreases.
    fn background_errors(&self) -> Result<u64, Fault> {
        self.database_property("rocksdb.background-errors")
    }

    /// Returns the size of each table's files, in bytes.
    pub fn table_bytes(&self) -> Result<Vec<(&'static str, u64)>, Fault> {
        let size = |table: Table| {
            let bytes = self.property(table, "rocksdb.total-sst-files-size")?;
            Ok((table.name(), bytes))
        };
        Table::ALL.into_iter().map(size).collect()
    }

    /// Returns a numeric property of the whole database.
    fn database_property(&self, name: &str) -> Result<u64, Fault> {
        let value = self.db.property_int_value(name);
        let value = value.map_err(|error| self.fault(name, error))?;
        value.ok_or_else(|| self.fault(name, "unknown"))
    }

    /// Returns a numeric property of one table.
    pub fn property(&self, table: Table, name: &str) -> Result<u64, Fault> {
        let value = self
            .db
            .property_int_value_cf(self.handle(table), name)
            .map_err(|error| self.fault(name, error))?;
        value.ok_or_else(|| self.fault(name, "unknown"))
    }
}

// Lists the files of the tables. A scrub, which reads all stored data again, uses this list.

/// Number of attempts to read RocksDB's list of files. One failed attempt does not mean damage, because RocksDB may be replacing
/// the list at that moment.
const LIST_TRIES: usize = 5;
/// Pause between two attempts to read the list.
const LIST_PAUSE: Duration = Duration::from_millis(200);

/// A table file of the database, with the range of its keys.
pub struct TableFile {
    pub table: Table,
    /// Name of the file.
    pub file: String,
    /// Size of the file.
    pub bytes: usize,
    /// First key in the file.
    pub first: Vec<u8>,
    /// Last key in the file.
    pub last: Vec<u8>,
}

impl Db {
    /// Returns the table files that RocksDB currently uses.
    pub fn live(&self) -> Result<Vec<TableFile>, Fault> {
        let files = self.db.live_files();
        let files = files.map_err(|error| self.fault("list of files", error))?;
        let live = files.into_iter().filter_map(|file| {
            let mut tables = Table::ALL.into_iter();
            Some(TableFile {
                table: tables.find(|table| table.name() == file.column_family_name)?,
                file: file.name.trim_start_matches('/').to_owned(),
                bytes: file.size,
                first: file.start_key.unwrap_or_default(),
                last: file.end_key.unwrap_or_default(),
            })
        });
        Ok(live.collect())
    }

    /// Returns whether a file of `table` has a key below `to`, even if its row is deleted.
    pub fn stores_key_below(&self, table: Table, to: &[u8]) -> Result<bool, Fault> {
        let is_below = |file: &TableFile| file.table == table && file.first.as_slice() < to;
        Ok(self.live()?.iter().any(is_below))
    }

    /// Checks that RocksDB's list of files can be read. Repeats a failed check, because RocksDB may replace the list at the same
    /// time. This call blocks the thread.
    pub fn check_list(&self) -> Result<(), Fault> {
        let mut tries = 1;
        loop {
            let listed = match dirs::check_manifest(&self.path) {
                Err(what) => Err(self.damage(what)),
                Ok(()) => all_exist(&self.path).map_err(|error| {
                    let what = format_args!("list of files: {error}");
                    told(&error, about(&self.path, what))
                }),
            };
            match listed {
                Err(_) if tries < LIST_TRIES => {
                    tries += 1;
                    std::thread::sleep(LIST_PAUSE);
                }
                Err(fault) => return Err(self.note(fault)),
                Ok(_) => return Ok(()),
            }
        }
    }

    /// Raises the alarm for a damaged file, and returns the fault. `what` describes the damage.
    pub fn damaged_file(&self, what: impl Display) -> Fault {
        self.note(self.damage(what))
    }

    fn damage(&self, what: impl Display) -> Fault {
        Fault::damage(about(&self.path, what))
    }
}
