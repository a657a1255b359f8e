//! One write and one `fdatasync` after another: the least time that a durable write takes.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

/// Number of values in the file. The writes then start again at its beginning.
const SLOTS: u64 = 4096;

/// A temporary file.
#[derive(Debug)]
pub(crate) struct Disk {
    file: File,
    value: Vec<u8>,
}

impl Disk {
    /// Fails if `path` exists.
    pub(crate) fn create(path: &str, value_bytes: usize) -> io::Result<Disk> {
        let mut file = File::create_new(path)?;
        std::fs::remove_file(path)?;
        let value = vec![b'x'; value_bytes];
        // The file has its blocks in advance, as a log has, so that a sync writes no metadata.
        for _ in 0..SLOTS {
            file.write_all(&value)?;
        }
        file.sync_all()?;
        Ok(Disk { file, value })
    }

    /// Writes and syncs the value with this number.
    pub(crate) fn write(&self, number: u64) -> io::Result<()> {
        let offset = number % SLOTS * self.value.len() as u64;
        self.file.write_all_at(&self.value, offset)?;
        self.file.sync_data()
    }
}
