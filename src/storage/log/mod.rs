//! The write-ahead log. A node writes votes and entries to it durably before it acknowledges them.
//!
//! **Guarantees.** After any crash, either the log holds all acknowledged votes and entries, or it refuses to open and reports
//! where it is damaged. Operations become durable in order: if an operation survives a crash, all earlier operations survive it,
//! too. After a disk error, the log acknowledges no further operation.
//!
//! **Data flow.** [`Log`] puts each operation in a queue and each entry in a cache ([`shared`]), so the consensus core never waits
//! for the disk when it writes. The [`writer`] takes the whole queue. [`wal`] writes the operations as one group to the current
//! segment, syncs the segment once, and then writes the [`sync_mark`]. After that, the writer notifies the waiting callers. The
//! format is described in [`record`]. When the log is opened, [`scan`] checks that nothing is missing, and [`wal`] makes the
//! entries durable. All file access goes through [`disk`]. Tests replace the disk with [`model`], which simulates crashes.
//!
//! | file | content |
//! |---|---|
//! | `0000000001.log` ... | segments; the oldest are deleted once all their entries are purged |
//! | `witness` | the sync mark: the position up to which the log is known to be durable |
//! | `fresh` | mark of a directory in which no log was opened yet; created with the data directory |
//! | `spare`, `next`, `tail` | unfinished files, deleted when the log is opened |
//! | `torn-...` | copies of the last two torn tails that were cut off, for diagnosis |

pub mod disk;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub mod model;
mod read;
mod record;
mod scan;
mod scrub;
mod shape;
mod shared;
mod sync_mark;
#[cfg(test)]
pub(crate) mod tests;
mod wal;
mod writer;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use parking_lot::Mutex;

pub use read::Entries;
pub(crate) use scan::FRESH;
pub use scan::{Report, verify};
pub use shape::{Done, LogOptions, LogState};
pub use writer::LogWriter;

use self::disk::{Disk, File, RealDisk};
use self::scan::Place;
use self::shared::Shared;
use self::wal::Wal;
use super::LogEntry;
use super::histogram::Counted;
use crate::OpenError;

/// Name of the file of the sync mark. This file exists in every directory where a log was ever
/// opened.
pub(crate) const SYNC_MARK: &str = sync_mark::NAME;

/// Handle to the log. All clones refer to the same log. Dropping the last clone closes the log, as [`Log::close`] does.
#[derive(Clone)]
pub struct Log {
    handle: Arc<Handle>,
}

struct Handle {
    shared: Arc<Shared>,
    writer: Mutex<Option<JoinHandle<()>>>,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("state", &self.state())
            .finish_non_exhaustive()
    }
}

impl Log {
    /// Opens the log of node `node_uuid` in the directory `dir`. Creates the log if the directory is absent or empty, or contains
    /// the file `fresh`. The caller must hold the lock of the data directory.
    ///
    /// # Errors
    /// If acknowledged entries or votes may be missing, if the log belongs to another node or has a newer format, or if the disk
    /// fails. The message says where the problem is, and how to proceed.
    pub fn open(dir: &Path, node_uuid: &str, options: LogOptions) -> Result<Log, OpenError> {
        let made = std::fs::create_dir_all(dir);
        made.map_err(|error| {
            OpenError(format!(
                "cannot create directory {}: {error}",
                dir.display()
            ))
        })?;
        Log::start(RealDisk::new(dir), node_uuid, options)
            .map_err(|OpenError(text)| OpenError(format!("{}: {text}", dir.display())))
    }

    /// Opens a log as [`Log::open`] does, but on any [`Disk`].
    ///
    /// # Errors
    /// The same as for [`Log::open`].
    pub fn start<D: Disk>(disk: D, node_uuid: &str, options: LogOptions) -> Result<Log, OpenError> {
        let (log, writer) = Log::with_writer(disk, node_uuid, options)?;
        let thread = writer.spawn();
        let thread =
            thread.map_err(|error| OpenError(format!("cannot start the log's thread: {error}")))?;
        *log.handle.writer.lock() = Some(thread);
        Ok(log)
    }

    /// Opens a log as [`Log::start`] does, but starts no thread for the writer. Nothing is written until the caller runs the
    /// writer that this function returns.
    ///
    /// # Errors
    /// The same as for [`Log::open`].
    pub fn with_writer<D: Disk>(
        disk: D,
        node_uuid: &str,
        options: LogOptions,
    ) -> Result<(Log, LogWriter<D>), OpenError> {
        let (wal, recovered) = Wal::open(disk, node_uuid, options)?;
        if recovered.torn_bytes > 0 {
            let bytes = recovered.torn_bytes;
            tracing::info!(
                bytes,
                "removed an incomplete write from the end of the log; it was never acknowledged, and a copy is kept"
            );
        }
        let shared = Arc::new(Shared::new(recovered, options));
        read::warm(&shared, options.cache_bytes)
            .map_err(|error| OpenError(format!("cannot read the log: {error}")))?;
        let writer = LogWriter::new(wal, shared.clone());
        let handle = Handle {
            shared,
            writer: Mutex::new(None),
        };
        let handle = Arc::new(handle);
        Ok((Log { handle }, writer))
    }

    #[inline]
    fn shared(&self) -> &Shared {
        &self.handle.shared
    }

    /// Returns the current state of the log, including operations that are not yet durable.
    #[inline]
    pub fn state(&self) -> LogState {
        self.shared().lock().view.state
    }

    /// Reads the entries with the indexes `range`, in order and without gaps. The result begins with the first entry of the range
    /// that is not purged. The result ends early if the bodies would exceed about `bytes_max` bytes in total, but contains at
    /// least one entry if the log has any entry of the range. Old entries are read from the disk, which blocks the thread: see
    /// [`Log::is_cached`].
    ///
    /// # Errors
    /// If the disk fails, or if an entry on it is damaged.
    pub fn read(&self, range: Range<u64>, bytes_max: u64) -> io::Result<Vec<LogEntry>> {
        read::read(self.shared(), range, bytes_max)
    }

    /// Returns whether [`Log::read`] can read the entries of `range` from memory.
    #[inline]
    pub fn is_cached(&self, range: Range<u64>) -> bool {
        read::is_cached(&self.shared().lock(), &range)
    }

    /// Returns a histogram of the time taken to write and sync each group of operations since the log was opened.
    pub fn writes(&self) -> Counted {
        self.shared().writes.read()
    }

    /// Returns the size of all segments on the disk, in bytes. This is more than the size of the entries, because each write
    /// begins a new block and because the space of a segment is allocated in advance.
    pub fn disk_bytes(&self) -> u64 {
        let files: Vec<_> = self.shared().lock().files.values().cloned().collect();
        files.iter().map(length).sum()
    }

    /// Returns the disk space from the beginning of the entry at `index` to the end of the last entry, in bytes. If the entry at
    /// `index` is purged, begins with the first remaining entry.
    pub fn bytes_from(&self, index: u64) -> u64 {
        let (from, end, files) = {
            let inner = self.shared().lock();
            let from = inner.index.get(index.max(inner.index.start()));
            let last = inner.index.end().checked_sub(1);
            let end = last.and_then(|last| inner.index.get(last));
            (from, end, inner.files.clone())
        };
        let (Some(from), Some(end)) = (from, end) else {
            return 0;
        };
        let between = files.range(from.segment()..end.segment());
        let whole: u64 = between.map(|(_, file)| length(file)).sum();
        (whole + end.end()).saturating_sub(from.start())
    }

    /// Returns the index of the last entry that can be purged if at least `keep` bytes of the newest entries must be kept. This
    /// is always the last entry of a segment, because only whole segments can be deleted. Returns `None` if no segment can be
    /// deleted.
    pub fn purgeable(&self, keep: u64) -> Option<u64> {
        let (end, files) = {
            let inner = self.shared().lock();
            let last = inner.index.end().checked_sub(1)?;
            (inner.index.get(last)?, inner.files.clone())
        };
        let first_kept = first_kept(end, &files, keep);
        let first = self.shared().lock().index.first_in(first_kept)?;
        first.checked_sub(1)
    }

    /// Returns the number of the segment that is being written.
    pub fn last_segment(&self) -> u32 {
        let inner = self.shared().lock();
        inner
            .files
            .last_key_value()
            .map_or(0, |(number, _)| *number)
    }

    /// Returns the index of the last entry before the `segment` with this number, unless it is purged.
    pub fn last_before(&self, segment: u32) -> Option<u64> {
        self.shared().lock().index.first_in(segment)?.checked_sub(1)
    }

    /// Writes all queued operations and closes the log cleanly, so that it can be opened faster the next time. Later writes fail.
    /// This call waits for the disk. If the log has no thread of its own (see [`Log::with_writer`]), this call only refuses later
    /// writes.
    pub fn close(&self) {
        self.handle.close();
    }
}

impl Handle {
    fn close(&self) {
        self.shared.stop();
        let writer = self.writer.lock().take();
        // The last handle may be dropped by a callback on the writer thread, and a thread cannot join itself.
        if let Some(writer) = writer
            && writer.thread().id() != thread::current().id()
            && writer.join().is_err()
        {
            tracing::error!("the log's writer panicked");
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.close();
    }
}

/// Deletes the copies of torn tails in the log directory `dir`. Returns whether all segments before `segment` are durably deleted, too.
///
/// # Errors
/// If the disk fails.
pub fn wipe_before(dir: &Path, segment: u32) -> io::Result<bool> {
    let disk = RealDisk::new(dir);
    let names = disk.list()?;
    for name in names.iter().filter(|name| name.starts_with(scan::TORN)) {
        disk.remove(name)?;
    }
    let mut numbers = names.iter().filter_map(|name| scan::segment_number(name));
    if numbers.any(|number| number < segment) {
        return Ok(false);
    }
    disk.sync_dir().map(|()| true)
}

/// Returns the number of the first segment that must be kept, so that at least `keep` bytes before `end` remain. `end` is the
/// place of the last entry.
fn first_kept(end: Place, files: &BTreeMap<u32, Arc<dyn File>>, keep: u64) -> u32 {
    let mut kept = end.end();
    let mut first = end.segment();
    for (number, file) in files.range(..end.segment()).rev() {
        if kept >= keep {
            break;
        }
        kept += length(file);
        first = *number;
    }
    first
}

fn length(file: &Arc<dyn File>) -> u64 {
    file.length().unwrap_or(0)
}
