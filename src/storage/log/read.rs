//! Reads entries of the log: new entries from memory, and older entries from the disk.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use super::disk::{File, RealDisk};
use super::record::{ENTRY_LEN, HEADER_LEN, read_entry};
use super::scan::{Index, Place, is_fresh, scan, segment_name};
use super::shared::{Inner, Shared};
use crate::{LogEntry, OpenError};

/// Maximum number of bytes in one read from the disk. Entries that are close together on the disk are read together, up to this
/// size.
const RUN_BYTES_MAX: u64 = 4 << 20;

/// Maximum gap in bytes between two records that are read together. Larger gaps contain truncated entries, which are not worth
/// reading.
const GAP_BYTES_MAX: u64 = 64 << 10;

/// Entries that are read from the disk together: the index of the first entry, their places, and the file that contains them.
struct Run {
    first: u64,
    places: Vec<Place>,
    file: Arc<dyn File>,
}

/// A plan for reading a range of entries. The plan is made while the mutex of the log is held. The disk is read after the mutex
/// is released.
struct ReadPlan {
    runs: Vec<Run>,
    cached: Vec<LogEntry>,
}

/// Implements [`Log::read`](super::Log::read).
pub fn read(shared: &Shared, range: Range<u64>, bytes_max: u64) -> io::Result<Vec<LogEntry>> {
    let plan = plan(&shared.lock(), range, bytes_max);
    let mut entries = Vec::new();
    for run in &plan.runs {
        read_run(run, &mut entries)?;
    }
    entries.extend(plan.cached);
    Ok(entries)
}

/// Returns whether all entries of `range` that the log contains are in memory.
pub fn is_cached(inner: &Inner, range: &Range<u64>) -> bool {
    let range = clip(inner, range);
    range.is_empty()
        || inner
            .cache
            .start()
            .is_some_and(|start| start <= range.start)
}

/// Loads the newest entries into the cache, up to `bytes_max` bytes. This function must return before the log is used in any
/// other way, because the last entries may be missing from the cache until then.
pub fn warm(shared: &Shared, bytes_max: u64) -> io::Result<()> {
    let range = {
        let inner = shared.lock();
        let (mut start, mut bytes) = (inner.view.end(), 0);
        while start > inner.view.first {
            let place = inner
                .index
                .get(start - 1)
                .expect("a recovered entry has a place");
            bytes += place.end() - place.start() + super::shared::ENTRY_OVERHEAD;
            if bytes > bytes_max {
                break;
            }
            start -= 1;
        }
        start..inner.view.end()
    };
    let mut next = range.start;
    while next < range.end {
        let entries = read(shared, next..range.end, RUN_BYTES_MAX)?;
        next += entries.len() as u64;
        let mut inner = shared.lock();
        entries.into_iter().for_each(|entry| inner.keep(entry));
    }
    Ok(())
}

/// Reads the entry with log index `index`, which is at `place` in `file`.
pub fn read_at(file: &Arc<dyn File>, place: Place, index: u64) -> io::Result<LogEntry> {
    let run = Run {
        first: index,
        places: vec![place],
        file: file.clone(),
    };
    let mut entries = Vec::new();
    read_run(&run, &mut entries)?;
    Ok(entries.swap_remove(0))
}

fn clip(inner: &Inner, range: &Range<u64>) -> Range<u64> {
    range.start.max(inner.view.first)..range.end.min(inner.view.end())
}

fn plan(inner: &Inner, range: Range<u64>, bytes_max: u64) -> ReadPlan {
    let range = clip(inner, &range);
    let mut plan = ReadPlan {
        runs: Vec::new(),
        cached: Vec::new(),
    };
    let mut bytes: u64 = 0;
    for index in range {
        // The cache must be asked first. Until a truncation is written, `index` still has the place of the entry that was
        // replaced.
        let found = inner.cache.get(index);
        let place = match found {
            Some(_) => None,
            None => Some(
                inner
                    .index
                    .get(index)
                    .expect("an entry that is not in memory is on the disk"),
            ),
        };
        let on_disk = |place: Place| place.end() - place.start() - (HEADER_LEN + ENTRY_LEN) as u64;
        let length =
            found.map_or_else(|| place.map_or(0, on_disk), |entry| entry.body.len() as u64);
        if bytes > 0 && bytes + length > bytes_max {
            break;
        }
        // An empty body counts as one byte, so that `bytes_max` also limits the number of entries with empty bodies.
        bytes += length.max(1);
        match (found, place) {
            (Some(entry), _) => plan.cached.push(entry.clone()),
            (None, Some(place)) => plan.add(inner, index, place),
            (None, None) => unreachable!("an entry without a place was found"),
        }
    }
    plan
}

impl ReadPlan {
    fn add(&mut self, inner: &Inner, index: u64, place: Place) {
        assert!(
            self.cached.is_empty(),
            "the entries on the disk precede those in the cache"
        );
        if let Some(run) = self.runs.last_mut() {
            let (first, last) = (run.places[0], run.places[run.places.len() - 1]);
            let near =
                last.segment() == place.segment() && place.start() - last.end() <= GAP_BYTES_MAX;
            if near && place.end() - first.start() <= RUN_BYTES_MAX {
                run.places.push(place);
                return;
            }
        }
        // The plan keeps the file open, so a purge may delete the segment before it is read.
        let file = inner
            .files
            .get(&place.segment())
            .expect("an entry's segment is open");
        self.runs.push(Run {
            first: index,
            places: vec![place],
            file: file.clone(),
        });
    }
}

fn read_run(run: &Run, entries: &mut Vec<LogEntry>) -> io::Result<()> {
    let (first, last) = (run.places[0], run.places[run.places.len() - 1]);
    let length = usize::try_from(last.end() - first.start()).map_err(io::Error::other)?;
    let mut buffer = vec![0; length];
    let read = run.file.read(first.start(), &mut buffer)?;
    buffer.truncate(read);
    let buffer = Bytes::from(buffer);
    for (place, index) in run.places.iter().zip(run.first..) {
        let at = usize::try_from(place.start() - first.start()).map_err(io::Error::other)?;
        let entry = match read_entry(&buffer, at) {
            Ok((entry, _)) if entry.id.index == index => Ok(entry),
            Ok(_) => Err("a different entry"),
            Err(reason) => Err(reason),
        };
        entries.push(entry.map_err(|reason| {
            let name = segment_name(place.segment());
            let text = format!(
                "entry {index} is damaged on the disk: file {name}, offset {}: {reason}",
                place.start()
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        })?);
    }
    Ok(())
}

// Reads the entries of a log that no process has open. The log is not changed.

/// The entries of a log that no process has open.
#[derive(Default)]
pub struct Entries {
    index: Index,
    files: BTreeMap<u32, Arc<dyn File>>,
}

impl Entries {
    /// Reads and checks the whole log in `dir`, as [`verify`](super::verify()) does.
    ///
    /// # Errors
    /// If the log cannot be opened.
    pub fn open(dir: &Path) -> Result<Entries, OpenError> {
        let disk = RealDisk::new(dir);
        if is_fresh(&disk)? {
            return Ok(Entries::default());
        }
        let scan = scan(&disk, None)?;
        let files = scan.segments.iter();
        Ok(Entries {
            index: scan.index,
            files: files.map(|s| (s.number, s.file.clone())).collect(),
        })
    }

    /// Returns the index of the first entry that is not purged. If the log is empty, returns the index of the next entry.
    pub fn first(&self) -> u64 {
        self.index.start()
    }

    /// Returns the index that follows the last entry.
    pub fn end(&self) -> u64 {
        self.index.end()
    }

    /// Returns the entry at `index`, or `None` if this entry is purged or was never written.
    ///
    /// # Errors
    /// If the disk fails, or if the file with the entry has changed since [`Entries::open`].
    pub fn get(&self, index: u64) -> io::Result<Option<LogEntry>> {
        let Some(place) = self.index.get(index) else {
            return Ok(None);
        };
        let file = self.files.get(&place.segment());
        let file = file.expect("an entry's segment was scanned");
        read_at(file, place, index).map(Some)
    }
}
