//! The bytes of the [file with the filter of ids](super::filter_file).
//!
//! The file consists of little-endian 64-bit numbers: [`MAGIC`], and then sections. A section has the count of its values, the values,
//! the three numbers of its [`Coverage`], and a CRC-32C of the file up to there. A section is therefore intact only behind the sections
//! that were written before it.
//!
//! The CRC leaves out the stored CRCs. The CRC of any data with its own CRC is a constant, so each of them would break the chain.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;

use crate::directory::SYNC_BYTES;
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::memory::filter::Bloom;

/// A change of the layout, or of the bits that a hash sets in the filter, needs another version here.
const MAGIC: u64 = u64::from_le_bytes(*b"QUORIDS2");
/// Number of the values in one write. Each write is synced.
const WRITTEN_AT_ONCE: usize = SYNC_BYTES / size_of::<u64>();
/// Number of the values in one read. They fit into the caches of the processor.
const READ_AT_ONCE: usize = 32 << 10;

/// The ids that a file contains up to the end of a section.
#[derive(Clone, Copy, Debug)]
pub struct Coverage {
    /// The file has each key of a table of ids with this checksum.
    pub ids: TableChecksum,
    /// Some of these keys may be digest keys.
    pub has_digests: bool,
}

impl Coverage {
    /// Returns the coverage of a table with the checksum `ids`, whose keys are all in `bloom`.
    pub fn of(bloom: &Bloom, ids: TableChecksum) -> Coverage {
        let has_digests = bloom.has_digests();
        Coverage { ids, has_digests }
    }
}

/// Returns the CRC before the first byte. It ties the file to the `seed`, without which its values mean nothing.
fn first_crc(seed: Seed) -> u32 {
    crc32c::crc32c(&seed.hash(&MAGIC.to_le_bytes()).to_le_bytes())
}

/// Appends sections to a file. It must not be used after an error.
pub struct SectionWriter {
    file: File,
    crc: u32,
}

impl SectionWriter {
    /// Creates a file without sections, or empties the one at `path`.
    pub fn create(path: &Path, seed: Seed) -> io::Result<SectionWriter> {
        let (file, crc) = (File::create(path)?, first_crc(seed));
        let mut writer = SectionWriter { file, crc };
        writer.write([MAGIC].into_iter())?;
        Ok(writer)
    }

    /// Appends a section durably. An error of `goes_on` interrupts it.
    pub fn append(
        &mut self,
        mut values: impl ExactSizeIterator<Item = u64>,
        coverage: Coverage,
        goes_on: impl Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        self.write([values.len() as u64].into_iter())?;
        while values.len() > 0 {
            self.write(values.by_ref().take(WRITTEN_AT_ONCE))?;
            goes_on()?;
            self.file.sync_data()?;
        }
        let [rows, sum] = coverage.ids.into();
        self.write([rows, sum, coverage.has_digests.into()].into_iter())?;
        self.file.write_all(&u64::from(self.crc).to_le_bytes())?;
        self.file.sync_data()
    }

    fn write(&mut self, numbers: impl Iterator<Item = u64>) -> io::Result<()> {
        let bytes = Vec::from_iter(numbers.map(u64::to_le_bytes));
        self.crc = crc32c::crc32c_append(self.crc, bytes.as_flattened());
        self.file.write_all(bytes.as_flattened())
    }
}

/// Reads the sections of a file in order.
pub struct SectionReader {
    file: File,
    crc: u32,
    len: u64,
    offset: u64,
}

impl SectionReader {
    pub fn open(path: &Path, seed: Seed) -> io::Result<SectionReader> {
        let file = File::open(path)?;
        let mut reader = SectionReader {
            len: file.metadata()?.len(),
            file,
            crc: first_crc(seed),
            offset: 0,
        };
        if reader.numbers()? != [MAGIC] {
            return Err(io::Error::other("it has another format"));
        }
        Ok(reader)
    }

    /// Begins the next section, and returns the count of its values. The file is long enough for them.
    pub fn begin(&mut self) -> io::Result<usize> {
        if self.offset == self.len {
            return Err(io::Error::other("it does not fit the table of ids"));
        }
        let [count] = self.numbers()?;
        let left = self.len.saturating_sub(self.offset) / size_of::<u64>() as u64;
        let count = usize::try_from(count).ok().filter(|_| count <= left);
        count.ok_or_else(|| io::Error::other("it ends within a section"))
    }

    /// Passes the `count` values of the section to `each`. The caller may trust them only if this call succeeds.
    pub fn finish(&mut self, count: usize, mut each: impl FnMut(u64)) -> io::Result<Coverage> {
        let mut buffer = vec![[0; 8]; count.min(READ_AT_ONCE)];
        for done in (0..count).step_by(READ_AT_ONCE) {
            let part = &mut buffer[..READ_AT_ONCE.min(count - done)];
            self.fill(part)?;
            for bytes in part {
                each(u64::from_le_bytes(*bytes));
            }
        }
        let [rows, sum, digests] = self.numbers()?;
        let crc = self.crc;
        if self.numbers()? != [u64::from(crc)] {
            return Err(io::Error::other("its checksum does not match"));
        }
        // The stored CRC is no part of the next one.
        self.crc = crc;
        Ok(Coverage {
            ids: [rows, sum].into(),
            has_digests: digests != 0,
        })
    }

    /// Returns a writer whose sections replace those that were not read. `path` must be the one of [`SectionReader::open`].
    pub fn continue_in(self, path: &Path) -> io::Result<SectionWriter> {
        let file = OpenOptions::new().append(true).open(path)?;
        file.set_len(self.offset)?;
        let crc = self.crc;
        Ok(SectionWriter { file, crc })
    }

    /// Returns the size of the file up to the end of the sections that were read.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Durably copies that part of the file to the new file `path`.
    pub fn copy_to(mut self, path: &Path) -> io::Result<()> {
        let mut copy = File::create_new(path)?;
        self.file.rewind()?;
        let mut source = self.file.take(self.offset);
        while io::copy(&mut source.by_ref().take(SYNC_BYTES as u64), &mut copy)? > 0 {
            copy.sync_data()?;
        }
        Ok(())
    }

    fn numbers<const COUNT: usize>(&mut self) -> io::Result<[u64; COUNT]> {
        let mut bytes = [[0; 8]; COUNT];
        self.fill(&mut bytes)?;
        Ok(bytes.map(u64::from_le_bytes))
    }

    fn fill(&mut self, numbers: &mut [[u8; 8]]) -> io::Result<()> {
        let bytes = numbers.as_flattened_mut();
        self.file.read_exact(bytes)?;
        self.crc = crc32c::crc32c_append(self.crc, bytes);
        self.offset += bytes.len() as u64;
        Ok(())
    }
}
