//! Keeps a copy of the [filter of ids](crate::state::memory::filter) in a file, so that a node has it right after its start.
//!
//! The file is only a cache. Snapshots have a copy, backups lack it, and a crash can leave it behind its table. Each of its
//! [sections](super::filter_sections) therefore names the checksum of a table of ids, all of whose keys are in the file up to there.
//! The node uses the file only if an intact section names the checksum of its own table. Otherwise it scans that table.
//!
//! The first section has the words of the filter. Each index flush appends the hashes of its keys, which costs far less than the
//! whole filter.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use quorate_machine::Fault;

use super::filter_sections::{Coverage, SectionReader, SectionWriter};
use crate::directory;
use crate::state::core::Core;
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::memory::filter::Bloom;

/// Name of the file, in the directory of the database.
pub const NAME: &str = "id-filter";
/// Name of its successor until that is complete.
const NEW_NAME: &str = "id-filter.new";
/// The file is written anew before it has more than one hash for this many words. More hashes would slow down the start.
const WORDS_PER_HASH: usize = 2;
/// A checkpoint gets a copy only if the disk has this many times its size free. A snapshot is most needed when the disk is nearly full.
const FREE_SPACE_FACTOR: u64 = 4;

/// The file of one database.
pub struct FilterFile {
    dir: PathBuf,
    content: Mutex<Content>,
}

struct Content {
    /// Checksum of the ids that index flushes have added to the filter in memory.
    ids: TableChecksum,
    /// Present only while the file has all of these ids.
    end: Option<End>,
}

/// The end of a file that can be continued.
struct End {
    writer: SectionWriter,
    /// Number of hashes that may still be appended.
    room: usize,
}

impl FilterFile {
    /// Opens the file of the database in `dir`, whose table of ids has the checksum `ids`. Returns its filter, if that is complete and
    /// has at most `bytes_max`.
    pub fn open(
        dir: &Path,
        seed: Seed,
        ids: TableChecksum,
        bytes_max: usize,
    ) -> (FilterFile, Option<Bloom>) {
        let path = dir.join(NAME);
        let opened = directory::found(read(&path, seed, ids, bytes_max)).and_then(|found| {
            let Some((bloom, reader, room)) = found else {
                return Ok(None);
            };
            let writer = reader.continue_in(&path)?;
            Ok(Some((bloom, End { writer, room })))
        });
        let (bloom, end) = opened
            .inspect_err(|error| {
                let path = path.display();
                tracing::info!("the node builds its filter of ids again: {path}: {error}");
            })
            .unwrap_or_default()
            .unzip();
        // Files that cannot be used only take space.
        let _ = fs::remove_file(dir.join(NEW_NAME));
        if end.is_none() {
            let _ = fs::remove_file(&path);
        }
        let file = FilterFile {
            dir: dir.to_owned(),
            content: Mutex::new(Content { ids, end }),
        };
        (file, bloom)
    }

    /// Returns the filter that [`FilterFile::open`] would return, and changes no file.
    pub fn inspect(dir: &Path, seed: Seed, ids: TableChecksum, bytes_max: usize) -> Option<Bloom> {
        let (bloom, ..) = read(&dir.join(NAME), seed, ids, bytes_max).ok()?;
        Some(bloom)
    }

    /// Copies the file of the database in `from` to its checkpoint in `to`, whose table of ids has the checksum `ids`. The file
    /// changes, so a hard link would not do. A checkpoint does without the copy if the file does not fit or the disk fails.
    pub fn copy(from: &Path, to: &Path, seed: Seed, ids: TableChecksum) {
        let (source, target) = (from.join(NAME), to.join(NAME));
        if let Err(error) = directory::found(copy(&source, &target, seed, ids)) {
            let source = source.display();
            tracing::info!("the snapshot gets no filter of ids: {source}: {error}");
            let _ = fs::remove_file(target);
        }
    }

    /// Stores the filter in use, which the builder has just completed.
    pub fn replace(&self, core: &Core) -> Result<(), Fault> {
        let mut content = self.content.lock();
        let ids = content.ids;
        content.end = self.write(core, ids, |bloom| self.write_whole(core, bloom, ids))?;
        Ok(())
    }

    /// Adds the `hashes` of the keys of an index flush, which the filter in memory already has. With them, the table has the
    /// checksum `ids`.
    pub fn extend(
        &self,
        core: &Core,
        hashes: impl ExactSizeIterator<Item = u64>,
        ids: TableChecksum,
    ) -> Result<(), Fault> {
        if hashes.len() == 0 {
            return Ok(());
        }
        let mut content = self.content.lock();
        let before = std::mem::replace(&mut content.ids, ids);
        // A file that misses one index flush must never be continued, so only a complete write puts its end back.
        let end = content.end.take().filter(|end| hashes.len() <= end.room);
        content.end = self.write(core, ids, |bloom| match end {
            Some(End { mut writer, room }) => {
                let room = room - hashes.len();
                writer.append(hashes, Coverage::of(bloom, ids), || goes_on(core))?;
                Ok(End { writer, room })
            }
            None => {
                // A crash can still undo this index flush, so the file must also fit the table before it.
                let mut end = self.write_whole(core, bloom, before)?;
                let coverage = Coverage::of(bloom, ids);
                end.writer.append([].into_iter(), coverage, || Ok(()))?;
                Ok(end)
            }
        })?;
        Ok(())
    }

    /// Calls `write` with the filter in use, if there is one and a table with the checksum `ids` is worth a file. A failed write is
    /// no fault, because the node can do without the file.
    fn write(
        &self,
        core: &Core,
        ids: TableChecksum,
        write: impl FnOnce(&Bloom) -> io::Result<End>,
    ) -> Result<Option<End>, Fault> {
        let bloom = core.read()?.filter.in_use();
        let Some(bloom) = bloom.filter(|_| ids.rows() >= core.tuning.filter_file_ids_min) else {
            return Ok(None);
        };
        let written = write(&bloom);
        core.point("filter:stored")?;
        if let Err(error) = &written {
            let dir = self.dir.display();
            tracing::warn!(
                "cannot store the filter of ids in {dir}, so the next start may be slow: {error}"
            );
            let _ = fs::remove_file(self.dir.join(NEW_NAME));
        }
        Ok(written.ok())
    }

    /// Replaces the file with `bloom`, which has the keys of a table with the checksum `ids`.
    fn write_whole(&self, core: &Core, bloom: &Bloom, ids: TableChecksum) -> io::Result<End> {
        let new = self.dir.join(NEW_NAME);
        let mut writer = SectionWriter::create(&new, bloom.seed())?;
        writer.append(bloom.words(), Coverage::of(bloom, ids), || goes_on(core))?;
        fs::rename(new, self.dir.join(NAME))?;
        directory::sync(&self.dir)?;
        let room = bloom.words().len() / WORDS_PER_HASH;
        Ok(End { writer, room })
    }
}

/// A stop of the node does not wait for a large file.
fn goes_on(core: &Core) -> io::Result<()> {
    core.point("filter:storing").map_err(io::Error::other)
}

/// Copies the file `source` up to the section that names the checksum `ids`. An index flush may append to the file or replace it
/// meanwhile, but changes none of these bytes.
fn copy(source: &Path, target: &Path, seed: Seed, ids: TableChecksum) -> io::Result<()> {
    let mut reader = SectionReader::open(source, seed)?;
    loop {
        let count = reader.begin()?;
        if reader.finish(count, |_| ())?.ids == ids {
            break;
        }
    }
    if directory::free_space(directory::holder(target))?.bytes / FREE_SPACE_FACTOR < reader.offset()
    {
        return Err(io::ErrorKind::StorageFull.into());
    }
    reader.copy_to(target)
}

/// Reads the file at `path` up to the section that names the checksum `ids`. Returns the filter, the reader at the end of that
/// section, and the number of hashes for which the file still has room.
fn read(
    path: &Path,
    seed: Seed,
    ids: TableChecksum,
    bytes_max: usize,
) -> io::Result<(Bloom, SectionReader, usize)> {
    let mut reader = SectionReader::open(path, seed)?;
    let count = reader.begin()?;
    if !(1..=bytes_max / size_of::<u64>()).contains(&count) {
        return Err(io::Error::other("its size does not suit id_filter_bytes"));
    }
    let mut words = Vec::with_capacity(count);
    let mut coverage = reader.finish(count, |word| words.push(AtomicU64::new(word)))?;
    let (bloom, mut room) = (Bloom::of_words(seed, words), count / WORDS_PER_HASH);
    while coverage.ids != ids {
        let (count, mut adder) = (reader.begin()?, bloom.adder());
        coverage = reader.finish(count, |hash| adder.add_hash(hash))?;
        room = room.saturating_sub(count);
    }
    if coverage.has_digests {
        bloom.note_digest();
    }
    Ok((bloom, reader, room))
}
