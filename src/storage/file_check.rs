//! Checks files against their size and hash.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use super::Pace;
use crate::checksummed::FileEntry;

/// Number of bytes that a background check reads between two calls of `pace`.
const SLOW_LEN: usize = 256 << 10;

/// Checks the size and hash of the file at `path` against `entry`.
pub fn check_file(path: &Path, entry: &FileEntry) -> io::Result<()> {
    check_slowly(path, entry, &mut |_| true).map(drop)
}

/// Checks a file as [`check_file`] does. `pace` limits the rate of the reads. Returns false if `pace` has stopped the check before
/// the end of the file.
///
/// # Errors
/// If the file differs from `entry` (`InvalidData`), if it is missing, or if the disk fails.
pub fn check_slowly(path: &Path, entry: &FileEntry, pace: &mut Pace<'_>) -> io::Result<bool> {
    check_size(path, entry)?;
    let mut file = File::open(path)?;
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; SLOW_LEN];
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            break;
        }
        hasher.update(&buffer[..read]);
        if !pace(read as u64) {
            return Ok(false);
        }
    }
    let hash = hasher.finalize();
    match hash == entry.hash {
        true => Ok(true),
        false => Err(damaged(format!(
            "file {} has hash {hash} instead of {}",
            path.display(),
            blake3::Hash::from_bytes(entry.hash)
        ))),
    }
}

/// Checks only the size of a file.
pub fn check_size(path: &Path, entry: &FileEntry) -> io::Result<()> {
    let named = |error: io::Error| {
        io::Error::new(error.kind(), format!("file {}: {error}", path.display()))
    };
    let size = path.metadata().map_err(named)?.len();
    if size != entry.size {
        return Err(damaged(format!(
            "file {} has {size} bytes instead of {}",
            path.display(),
            entry.size
        )));
    }
    Ok(())
}

/// Returns the error for data that is not what it must be.
pub fn damaged(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.into())
}
