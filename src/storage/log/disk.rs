//! The interface between the log and the disk, and its implementation for a real disk.
//!
//! All file access of the log goes through [`Disk`] and [`File`]. The same code can therefore also use the simulated disk of
//! [`super::model`], which shows the effects of a crash. A write is durable only after [`File::sync`]. The creation, renaming or
//! removal of a file is durable only after [`Disk::sync_dir`]. The log never retries a failed operation, because it is unknown
//! which data is on the disk after a failed sync.

use std::fs::OpenOptions;
use std::io::IoSlice;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use quorate_machine::mutants::{self, Mutant};

use crate::directory::found;

/// Maximum number of buffers that one system call can write (`IOV_MAX` on Linux).
const SLICES_MAX: usize = 1024;

/// Number of zeros in one write to a new file. Linux sizes the units of its page cache by the
/// write that creates them, and each later write and sync walks all blocks of its unit.
const ZEROS_BYTES: usize = 64 << 10;
/// Number of these writes between two syncs. A sync of the log at the same time waits for at most
/// this many.
const ZERO_WRITES_PER_SYNC: usize = 16;

/// A directory on a disk. All names are file names in this directory, without a path.
pub trait Disk: Clone + Send + Sync + 'static {
    /// Creates a file and opens it for reading and writing. Fails if the name exists.
    fn create(&self, name: &str) -> io::Result<Arc<dyn File>>;

    /// Opens a file for reading.
    fn open(&self, name: &str) -> io::Result<Arc<dyn File>>;

    /// Opens a file for reading and writing.
    fn open_to_write(&self, name: &str) -> io::Result<Arc<dyn File>>;

    /// Renames a file. An existing file with the new name is replaced atomically.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes the name of a file. Does nothing if the file does not exist. Processes that have the file open can still read it.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Returns the names in the directory, in any order.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Makes all creations, renames and removals of files in the directory durable.
    fn sync_dir(&self) -> io::Result<()>;
}

/// An open file, which several threads can use at the same time.
pub trait File: Send + Sync {
    /// Sets the length of a new file to `bytes`, and reserves this space on the disk. Reads of the file then return zeros.
    fn reserve(&self, bytes: u64) -> io::Result<()>;

    /// Writes zeros from offset `from` to offset `to`, and syncs them. Later syncs of data in this range are then faster, because
    /// they need not write metadata.
    fn zero(&self, from: u64, to: u64) -> io::Result<()>;

    /// Writes all `parts`, one after another, beginning at `offset`.
    fn write(&self, offset: u64, parts: &[IoSlice<'_>]) -> io::Result<()>;

    /// Makes all written data and the length of the file durable.
    fn sync(&self) -> io::Result<()>;

    /// Fills `buffer` with the data at `offset`. Returns the number of bytes read, which is smaller than the buffer only at the
    /// end of the file.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize>;

    /// Returns the length of the file in bytes.
    fn length(&self) -> io::Result<u64>;

    /// Lets the system drop the first `bytes` bytes from its page cache. The content stays.
    fn evict(&self, _bytes: u64) {}
}

/// Reserves `bytes` bytes for the new file `file`, and fills it with zeros.
pub(crate) fn preallocate(file: &dyn File, bytes: u64) -> io::Result<()> {
    file.reserve(bytes)?;
    file.zero(0, bytes)
}

/// Reads the whole content of `file`.
pub(crate) fn read_all(file: &dyn File) -> io::Result<Vec<u8>> {
    let length = usize::try_from(file.length()?).map_err(io::Error::other)?;
    let mut bytes = vec![0; length];
    let read = file.read(0, &mut bytes)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// The real implementation of [`Disk`]: a directory in the file system.
#[derive(Clone, Debug)]
pub struct RealDisk {
    dir: PathBuf,
}

impl RealDisk {
    /// Returns a disk that keeps its files in the directory `dir`, which must exist.
    pub fn new(dir: impl Into<PathBuf>) -> RealDisk {
        RealDisk { dir: dir.into() }
    }

    /// Opens a file for reading and writing.
    fn open_with(&self, name: &str, options: &mut OpenOptions) -> io::Result<Arc<dyn File>> {
        let file = options.read(true).write(true).open(self.dir.join(name))?;
        Ok(Arc::new(RealFile(file)))
    }
}

impl Disk for RealDisk {
    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.open_with(name, OpenOptions::new().create_new(true))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RealFile(fs::File::open(self.dir.join(name))?)))
    }

    fn open_to_write(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.open_with(name, &mut OpenOptions::new())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.dir.join(from), self.dir.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        found(fs::remove_file(self.dir.join(name))).map(drop)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    fn sync_dir(&self) -> io::Result<()> {
        fs::File::open(&self.dir)?.sync_all()
    }
}

struct RealFile(fs::File);

impl File for RealFile {
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        use rustix::fs::{FallocateFlags, fallocate};
        let reserve = || fallocate(&self.0, FallocateFlags::empty(), 0, bytes);
        match rustix::io::retry_on_intr(reserve) {
            Ok(()) => Ok(()),
            // Some file systems cannot reserve space. Such file systems allocate the space when the zeros are written.
            Err(rustix::io::Errno::OPNOTSUPP) => self.0.set_len(bytes),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes actual zeros, although the space is already reserved. When data is written to a reserved block for the first time,
    /// the next sync must also record in the metadata that the block now contains data. Such a sync takes 50% longer (measured on
    /// ext4: 132 us instead of 88 us).
    fn zero(&self, from: u64, to: u64) -> io::Result<()> {
        let zeros = vec![0; ZEROS_BYTES];
        for start in (from..to).step_by(ZEROS_BYTES * ZERO_WRITES_PER_SYNC) {
            for offset in (start..to).step_by(ZEROS_BYTES).take(ZERO_WRITES_PER_SYNC) {
                let left = usize::try_from(to - offset).unwrap_or(usize::MAX);
                self.0
                    .write_all_at(&zeros[..left.min(ZEROS_BYTES)], offset)?;
            }
            self.0.sync_data()?;
        }
        Ok(())
    }

    fn write(&self, mut offset: u64, parts: &[IoSlice<'_>]) -> io::Result<()> {
        let mut parts = parts.to_vec();
        let mut rest: &mut [IoSlice<'_>] = &mut parts;
        // This call removes empty parts at the beginning. Otherwise, `pwritev` could return zero for a write of empty parts,
        // which would look like a full disk.
        IoSlice::advance_slices(&mut rest, 0);
        while !rest.is_empty() {
            let count = rest.len().min(SLICES_MAX);
            match rustix::io::pwritev(&self.0, &rest[..count], offset) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    offset += written as u64;
                    IoSlice::advance_slices(&mut rest, written);
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        match self.0.sync_data() {
            Err(_) if mutants::on(Mutant::SyncErrorIgnored) => Ok(()),
            synced => synced,
        }
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut read = 0;
        while read < buffer.len() {
            match self.0.read_at(&mut buffer[read..], offset + read as u64) {
                Ok(0) => break,
                Ok(more) => read += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(read)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn evict(&self, bytes: u64) {
        use rustix::fs::{Advice, fadvise};
        // Without a length, the advice would cover the whole file.
        if let Some(bytes) = NonZeroU64::new(bytes) {
            // After a failure, the pages only stay in memory for longer.
            let _ = fadvise(&self.0, 0, Some(bytes), Advice::DontNeed);
        }
    }
}
