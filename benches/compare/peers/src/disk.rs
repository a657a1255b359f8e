//! One write and one `fdatasync` after another: the least time that a durable write takes.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

use serde_json::Value;

use crate::drive;
use crate::options::Options;

/// Number of values in the file. The writes then start again at its beginning.
const SLOTS: u64 = 4096;

/// Measures writes to a temporary file, whose path is the first endpoint.
///
/// # Errors
/// If the file exists, or the disk fails.
pub(crate) fn run(options: &Options) -> io::Result<Value> {
    let path = &options.endpoints[0];
    let mut file = File::create_new(path)?;
    std::fs::remove_file(path)?;
    let value = vec![b'x'; options.value_bytes];
    // The file has its blocks in advance, as a log has, so that a sync writes no metadata.
    for _ in 0..SLOTS {
        file.write_all(&value)?;
    }
    file.sync_all()?;
    drive::run_blocking(options, |number| {
        file.write_all_at(&value, number % SLOTS * value.len() as u64)?;
        file.sync_data()
    })
}
