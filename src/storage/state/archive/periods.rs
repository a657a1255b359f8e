//! Period files: the ledger records of an archived part of the journal. A file never changes, and
//! has the same bytes on every node. Applying entries never reads it, so an operator may move or
//! delete it at any time. The node therefore opens the file anew for each read.
//!
//! A file consists of a header and blocks. The header is `QUORPER` and a zero byte, the format u32, the number of the period u32, the log
//! index before its first entry u64, the log index of its last entry u64, and the BLAKE3 hash of the previous file (zeros for the first
//! one). Each block is its length u32 and up to 64 records, as a [`Block`] of [`Stored`]. Numbers are little-endian.
//!
//! The file has neither an index nor checksums. The database has the hash of the file, and the place and the checksum of each block. A
//! file of another cluster is therefore never mistaken for the right one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use postcard::ser_flavors::Flavor;
use quorate_machine::calendar::Month;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Balance, Fault, Position, Record, TransferRecord};
use serde::{Deserialize, Serialize};

use super::other_folder::OtherFolder;
use crate::checksummed::FileEntry;
use crate::file_check::{check_slowly, damaged};
use crate::state::db::layout::{FIRST, as_index};
use crate::state::db::{Db, Range, Table, meta};
use crate::state::read_fault::{Archived, ReadFault};
use crate::{Pace, directory};

/// Version of the format. A later version must begin at the same truncation on all nodes, because
/// their files must stay equal.
const FORMAT: u32 = 1;
/// Beginning of the keys of the periods in the table `meta`. The number follows.
const KEY: &[u8] = b"period/";

/// An archived part of the journal that has ledger records, and therefore a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// Number of the period. The first one has the number 1.
    pub number: u32,
    /// Log index before the first entry.
    pub after: u64,
    /// Log index of the last entry.
    pub last: u64,
    /// Log times of the first and of the last record, in nanoseconds since 1970.
    pub times_ns: [u64; 2],
    /// Number of transfers, posted or refused.
    pub transfers: u64,
    /// Number of all accounts at the end of the period.
    pub accounts: u64,
    /// Number of all ledgers at the end of the period.
    pub ledgers: u32,
    /// Size of the file in bytes.
    pub bytes: u64,
    /// BLAKE3 hash of the file.
    pub hash: [u8; 32],
}

impl Period {
    /// Reads all periods, the oldest first.
    pub(in crate::state) fn all(db: &Db) -> Result<Vec<Period>, Fault> {
        let mut rows = db.rows(Table::Meta, Range::from(KEY).to(b"period0"), None);
        let mut periods = Vec::new();
        while let Some((_, value)) = rows.next()? {
            let number = periods.len() + 1;
            let period = meta::decode::<Period>(value).ok();
            let period = period.filter(|period| as_index(period.number) == number);
            periods.push(db.intact(Table::Meta, format_args!("of period {number}"), period)?);
        }
        Ok(periods)
    }

    /// Returns the key and the value of the row in the table `meta`.
    pub(in crate::state) fn row(&self) -> (Vec<u8>, Vec<u8>) {
        let value = postcard::to_allocvec(self).expect("a period is plain data");
        ([KEY, &self.number.to_be_bytes()].concat(), value)
    }

    /// Returns the name of the file without its month.
    pub(in crate::state) fn file_name(&self) -> String {
        format!("{:06}.ledger", self.number)
    }

    /// Returns the path of the file below a folder for periods, such as `2026-03/000123.ledger`.
    pub fn name(&self) -> String {
        let Month { year, month, .. } = Month::of(self.times_ns[1]);
        format!("{year}-{month:02}/{}", self.file_name())
    }

    /// Describes the file for a reader that cannot have it.
    pub fn archived(&self) -> Archived {
        Archived {
            file: self.name(),
            hash: self.hash,
            times_ns: self.times_ns,
        }
    }

    /// Returns the header of the file. `previous` is the period before this one.
    pub(in crate::state) fn header(&self, previous: Option<&Period>) -> Vec<u8> {
        [
            &b"QUORPER\0"[..],
            &FORMAT.to_le_bytes(),
            &self.number.to_le_bytes(),
            &self.after.to_le_bytes(),
            &self.last.to_le_bytes(),
            &previous.map_or([0; 32], |previous| previous.hash),
        ]
        .concat()
    }

    /// Checks that `path` is the file of this period. Returns false if `pace` has ended the check early.
    pub(in crate::state) fn check(&self, path: &Path, pace: &mut Pace<'_>) -> io::Result<bool> {
        let entry = FileEntry {
            name: self.name(),
            size: self.bytes,
            hash: self.hash,
        };
        check_slowly(path, &entry, pace)
    }

    /// Checks that `path` has the size of the file.
    fn check_size(&self, path: &Path) -> io::Result<()> {
        let size = path.metadata()?.len();
        if size != self.bytes {
            return Err(damaged(format!(
                "it has {size} bytes instead of {}",
                self.bytes
            )));
        }
        Ok(())
    }

    /// Returns the paths at which the file can be in another `folder`. The operator may have moved a whole month, or single files.
    fn places_in(&self, folder: &Path) -> [PathBuf; 2] {
        [folder.join(self.name()), folder.join(self.file_name())]
    }
}

/// Selects the period files that a checkpoint gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeriodFiles {
    /// No file.
    None,
    /// The files in the data directory.
    Local,
    /// All files that the node can reach.
    Reachable,
}

/// The folders in which period files can be.
#[derive(Debug)]
pub struct Folders {
    /// The folder in the data directory. The node writes only here.
    local: PathBuf,
    /// Folders to which the operator has moved files.
    others: Mutex<Arc<[OtherFolder]>>,
}

impl Folders {
    /// Returns the folders for the state directory `root`.
    pub fn beside(root: &Path, others: Vec<PathBuf>) -> Folders {
        Folders {
            local: directory::holder(root).join(directory::PERIODS),
            others: Mutex::new(others.into_iter().map(OtherFolder::new).collect()),
        }
    }

    /// Replaces the list of folders to which the operator has moved files.
    pub fn set_others(&self, others: Vec<PathBuf>) {
        *self.others.lock() = others.into_iter().map(OtherFolder::new).collect();
    }

    /// Returns the path of the file in the data directory.
    pub fn local(&self, period: &Period) -> PathBuf {
        self.local.join(period.name())
    }

    /// Returns the existing files with the name of this period. This waits for a folder that hangs.
    pub fn places(&self, period: &Period) -> Vec<PathBuf> {
        let others = self.others.lock().clone();
        let others = others
            .iter()
            .flat_map(|folder| period.places_in(&folder.path));
        let all = std::iter::once(self.local(period)).chain(others);
        all.filter(|path| path.is_file()).collect()
    }

    /// Returns the result of `access` at the first place where it succeeds, or `None` if the file is absent or damaged at all places.
    ///
    /// # Errors
    /// If the file may be at a place that cannot be read now.
    fn search<T: Send + 'static>(
        &self,
        period: &Period,
        access: impl Fn(&Path) -> io::Result<T> + Clone + Send + 'static,
    ) -> Result<Option<T>, ReadFault> {
        let (others, period) = (self.others.lock().clone(), *period);
        let local = std::iter::once(if_intact(&self.local(&period), &access));
        let others = others.iter().map(|folder| {
            let access = access.clone();
            folder.access(move |folder| {
                let places = period.places_in(folder);
                first_found(places.iter().map(|path| if_intact(path, &access)))
            })
        });
        let found = first_found(local.chain(others));
        found.map_err(|error| ReadFault::Unavailable(Box::new(period.archived()), error))
    }

    /// Returns the first place at which the file has the right size.
    ///
    /// # Errors
    /// If the file may be at a place that cannot be read now.
    pub fn find(&self, period: &Period) -> Result<Option<PathBuf>, ReadFault> {
        let wanted = *period;
        self.search(period, move |path| {
            wanted.check_size(path).map(|()| path.to_owned())
        })
    }

    /// Opens the file that [`Folders::find`] names. The errors are the same.
    pub fn open(&self, period: &Period) -> Result<Option<File>, ReadFault> {
        let wanted = *period;
        self.search(period, move |path| {
            wanted.check_size(path).and_then(|()| File::open(path))
        })
    }

    /// Reads blocks. Returns `None` if no file has them with the right checksums. The errors are those of [`Folders::find`].
    pub fn read(
        &self,
        period: &Period,
        places: Vec<BlockAt>,
    ) -> Result<Option<Vec<Vec<u8>>>, ReadFault> {
        self.search(period, move |path| {
            let file = File::open(path)?;
            places.iter().map(|place| place.read(&file)).collect()
        })
    }

    /// Puts the selected files of `periods` into the checkpoint `dir`.
    pub fn link(&self, dir: &Path, periods: &[Period], files: PeriodFiles) -> io::Result<()> {
        for period in periods.iter().filter(|_| files != PeriodFiles::None) {
            let (local, to) = (self.local(period), dir.join(period.file_name()));
            // The operator may move the file meanwhile, or may have put the folder on another file system. A snapshot then does without it.
            let is_linked = period.check_size(&local).is_ok() && fs::hard_link(local, &to).is_ok();
            // Only backups take the files of other folders, and read them at once. A snapshot never waits for slow storage.
            if !is_linked
                && files == PeriodFiles::Reachable
                && let Some(path) = self.find(period).map_err(io::Error::other)?
            {
                symlink(std::path::absolute(path)?, to)?;
            }
        }
        Ok(())
    }

    /// Moves the files that a snapshot or a backup has brought from the database directory `dir` to their folder. The files that this
    /// node already has stay, unless they are wrong.
    pub fn adopt(&self, dir: &Path, periods: &[Period]) -> io::Result<()> {
        for period in periods {
            let brought = dir.join(period.file_name());
            if !brought.try_exists()? {
                continue;
            }
            let wanted = *period;
            let found = self.search(period, move |path| wanted.check(path, &mut |_| true));
            // If a folder cannot be read now, a second copy is better than none.
            if !matches!(found, Ok(Some(_))) {
                directory::found(self.set_aside(period))?;
                self.put(&brought, period)?;
            }
            // A rename leaves both names if they refer to the same file.
            directory::found(fs::remove_file(brought))?;
        }
        Ok(())
    }

    /// Renames the local file of `period`, because it is wrong. It then gets into no snapshot and no backup.
    pub fn set_aside(&self, period: &Period) -> io::Result<()> {
        let path = self.local(period);
        fs::rename(&path, path.with_extension("damaged"))
    }

    /// Durably makes the file at `from` the local file of `period`.
    fn put(&self, from: &Path, period: &Period) -> io::Result<()> {
        let to = self.local(period);
        directory::make_in_ours(&self.local)?;
        directory::make_in_ours(directory::holder(&to))?;
        fs::rename(from, &to)?;
        directory::sync(directory::holder(&to))
    }
}

/// Returns the result of `access` to the file at `path`, or `None` if that file is absent or damaged.
fn if_intact<T>(path: &Path, access: impl Fn(&Path) -> io::Result<T>) -> io::Result<Option<T>> {
    use io::ErrorKind::{InvalidData, IsADirectory, NotADirectory, NotFound, UnexpectedEof};

    match access(path) {
        Ok(result) => Ok(Some(result)),
        Err(error) => match error.kind() {
            NotFound | NotADirectory | IsADirectory => Ok(None),
            InvalidData | UnexpectedEof => {
                tracing::warn!("cannot use period file {}: {error}", path.display());
                Ok(None)
            }
            kind => Err(io::Error::new(kind, format!("{}: {error}", path.display()))),
        },
    }
}

/// Returns the first result that has a value. If there is none, an error counts more than an absence.
fn first_found<T>(results: impl Iterator<Item = io::Result<Option<T>>>) -> io::Result<Option<T>> {
    let mut outcome = Ok(None);
    for result in results {
        match result {
            Ok(None) => {}
            Ok(found) => return Ok(found),
            Err(error) => outcome = Err(error),
        }
    }
    outcome
}

/// Place of a block in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockAt {
    offset: u64,
    len: u32,
    /// CRC-32C of the block.
    checksum: u32,
}

impl BlockAt {
    /// Reads the block from `file`, and checks it.
    pub fn read(self, file: &File) -> io::Result<Vec<u8>> {
        let mut block = vec![0; as_index(self.len)];
        file.read_exact_at(&mut block, self.offset)?;
        match crc32c::crc32c(&block) == self.checksum || mutants::on(Mutant::FileUnchecked) {
            true => Ok(block),
            false => Err(damaged(format!(
                "the block at byte {} is wrong",
                self.offset
            ))),
        }
    }
}

/// A file is hashed and written in pieces of this size. BLAKE3 is several times as fast for large,
/// aligned pieces as for single blocks.
const PIECE_BYTES: usize = 256 << 10;

/// A period file that is being written.
pub struct Writer {
    path: PathBuf,
    file: File,
    hasher: blake3::Hasher,
    /// The bytes after the last whole piece.
    pending: Vec<u8>,
}

impl Writer {
    /// Begins a file in the database directory `dir`. The file gets its name only when it is complete.
    pub fn create(dir: &Path, header: &[u8]) -> io::Result<Writer> {
        let path = dir.join("period.new");
        // After a power cut, this name may still refer to a finished file.
        directory::found(fs::remove_file(&path))?;
        let mut writer = Writer {
            file: File::create_new(&path)?,
            path,
            hasher: blake3::Hasher::new(),
            pending: Vec::new(),
        };
        writer.write(header)?;
        Ok(writer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.pending.extend_from_slice(bytes);
        match self.pending.len() / PIECE_BYTES {
            0 => Ok(()),
            pieces => self.write_pending(pieces * PIECE_BYTES),
        }
    }

    /// Hashes and writes the first `len` pending bytes.
    fn write_pending(&mut self, len: usize) -> io::Result<()> {
        let before = self.hasher.count();
        self.hasher.update(&self.pending[..len]);
        self.file.write_all(&self.pending[..len])?;
        self.pending.drain(..len);
        if directory::is_sync_due(before, self.hasher.count()) {
            self.file.sync_data()?;
        }
        Ok(())
    }

    /// Appends a block, and returns its place.
    pub fn push(&mut self, block: &[u8]) -> io::Result<BlockAt> {
        let len = u32::try_from(block.len()).expect("64 records have a few megabytes at most");
        self.write(&len.to_le_bytes())?;
        let offset = self.hasher.count() + self.pending.len() as u64;
        self.write(block)?;
        Ok(BlockAt {
            offset,
            len,
            checksum: crc32c::crc32c(block),
        })
    }

    /// Syncs the file, reads it back, and gives it its name. Sets the size and the hash in `period`.
    pub fn finish(mut self, period: &mut Period, folders: &Folders) -> io::Result<()> {
        self.write_pending(self.pending.len())?;
        self.file.sync_all()?;
        (period.bytes, period.hash) = (self.hasher.count(), self.hasher.finalize().into());
        period.check(&self.path, &mut |_| true)?;
        folders.put(&self.path, period)
    }
}

impl Drop for Writer {
    /// Removes an unfinished file, because the disk may be full.
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// An item of a [`Block`] with its journal position and its log time.
pub type Item<T> = (Position, u64, T);

/// Items in the order of their journal positions, encoded with `postcard`. Each item follows the increase of the record number. If the item
/// belongs to a later entry, this is 0, and the increases of log index and log time and the record number come next.
#[derive(Debug)]
pub struct Block {
    /// The encoded items.
    pub bytes: Vec<u8>,
    /// Position of the last item.
    pub last: Position,
    time_ns: u64,
}

impl Default for Block {
    fn default() -> Block {
        Block {
            bytes: Vec::with_capacity(4 << 10),
            last: FIRST,
            time_ns: 0,
        }
    }
}

impl Block {
    /// Removes all items, and keeps the memory.
    pub fn clear(&mut self) {
        self.bytes.clear();
        (self.last, self.time_ns) = (FIRST, 0);
    }

    /// Appends an item.
    pub fn push(&mut self, at: Position, time_ns: u64, item: &impl Serialize) {
        let bytes = Appending(&mut self.bytes);
        let rises = (at.index - self.last.index, time_ns - self.time_ns);
        let pushed = match rises {
            (0, _) => postcard::serialize_with_flavor(&(at.record - self.last.record, item), bytes),
            _ => postcard::serialize_with_flavor(&(0u32, rises, at.record, item), bytes),
        };
        pushed.expect("plain data into memory");
        (self.last, self.time_ns) = (at, time_ns);
    }

    /// Decodes all items of a block. Returns `None` if the bytes are not a block.
    pub fn read<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<Vec<Item<T>>> {
        let mut items = Vec::with_capacity(64);
        Block::each::<T>(bytes, |item| items.push(item))?;
        Some(items)
    }

    /// Calls `take` for each item of a block. Returns `None` if the bytes are not a block.
    pub fn each<'a, T: Deserialize<'a>>(
        mut rest: &'a [u8],
        mut take: impl FnMut(Item<T>),
    ) -> Option<()> {
        let (mut at, mut time_ns) = (FIRST, 0u64);
        while !rest.is_empty() {
            let (rise, item): (u32, T);
            (rise, rest) = postcard::take_from_bytes(rest).ok()?;
            at.record = at.record.checked_add(rise)?;
            if rise == 0 {
                let (index, later_ns);
                ((index, later_ns, at.record), rest) = postcard::take_from_bytes(rest).ok()?;
                at.index = at.index.checked_add(index)?;
                time_ns = time_ns.checked_add(later_ns)?;
            }
            (item, rest) = postcard::take_from_bytes(rest).ok()?;
            take((at, time_ns, item));
        }
        Some(())
    }
}

/// Lets `postcard` append to a vector. Its own way to do this copies each number with a loop or a
/// call that is made for long texts.
struct Appending<'a>(&'a mut Vec<u8>);

impl Flavor for Appending<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        match *bytes {
            [a] => self.0.push(a),
            [a, b] => self.0.extend_from_slice(&[a, b]),
            [a, b, c] => self.0.extend_from_slice(&[a, b, c]),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// A record in a period file.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Stored<'a> {
    /// A posted transfer that is not linked and has no metadata.
    Plain(#[serde(borrow)] Posted<'a>),
    /// Another posted transfer, with its flag `linked` and its metadata.
    Described(#[serde(borrow)] Posted<'a>, bool, &'a str),
    /// Any other record, as it was in the journal.
    Other(&'a [u8]),
}

/// The fields that every posted transfer has.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Posted<'a> {
    id: &'a str,
    accounts: [u64; 2],
    amount: u128,
    code: u32,
    after: [Balance; 2],
}

impl<'a> Stored<'a> {
    /// Converts `record`, whose encoding in the journal is `bytes`.
    pub fn of(record: &Record<'a>, bytes: &'a [u8]) -> Stored<'a> {
        let Record::Transfer(transfer @ TransferRecord { refusal: 0, .. }) = record else {
            return Stored::Other(bytes);
        };
        let posted = Posted {
            id: transfer.id,
            accounts: [transfer.debit, transfer.credit],
            amount: transfer.amount,
            code: transfer.code,
            after: [transfer.debit_after, transfer.credit_after],
        };
        match (transfer.linked, transfer.metadata) {
            (false, "") => Stored::Plain(posted),
            (linked, metadata) => Stored::Described(posted, linked, metadata),
        }
    }

    /// Returns the record, or `None` if it is invalid.
    pub fn record(self) -> Option<Record<'a>> {
        let (posted, linked, metadata) = match self {
            Stored::Plain(posted) => (posted, false, ""),
            Stored::Described(posted, linked, metadata) => (posted, linked, metadata),
            Stored::Other(bytes) => return Record::decode(bytes).ok(),
        };
        Some(Record::Transfer(TransferRecord {
            id: posted.id,
            debit: posted.accounts[0],
            credit: posted.accounts[1],
            debit_id: "",
            credit_id: "",
            amount: posted.amount,
            code: posted.code,
            linked,
            metadata,
            refusal: 0,
            debit_after: posted.after[0],
            credit_after: posted.after[1],
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_at_their_places_in_a_file_of_several_pieces() {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = Writer::create(dir.path(), b"header").unwrap();
        let lens = [1, PIECE_BYTES - 15, 7, 2 * PIECE_BYTES + 3, 100];
        let blocks = lens.map(|len| Vec::from_iter((0..251_u8).cycle().take(len)));
        let places = blocks.each_ref().map(|block| writer.push(block).unwrap());
        let folders = Folders::beside(&dir.path().join("state"), Vec::new());
        let mut period = Period::default();
        writer.finish(&mut period, &folders).unwrap();
        assert!(folders.read(&period, places.into()).unwrap() == Some(blocks.into()));
    }

    #[test]
    fn months_end_where_the_calendar_says() {
        for (seconds, year, month, end) in [
            (0u64, 1970, 1, 2_678_400u64),
            (951_868_799, 2000, 2, 951_868_800),
            (951_868_800, 2000, 3, 954_547_200),
            (1_798_761_599, 2026, 12, 1_798_761_600),
            (4_107_542_399, 2100, 2, 4_107_542_400),
        ] {
            let end_ns = end * 1_000_000_000;
            let wanted = Month {
                year,
                month,
                end_ns,
            };
            assert_eq!(Month::of(seconds * 1_000_000_000), wanted);
        }
        let last = Month::of(u64::MAX);
        assert_eq!((last.year, last.month, last.end_ns), (2554, 7, u64::MAX));
    }
}
