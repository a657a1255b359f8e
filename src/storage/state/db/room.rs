//! Remembers how much disk space a database has lacked when it failed.
//!
//! The next start must write the same data again. Without this knowledge, it would fail in the same way, again and again.
//!
//! A full disk has no block for the number. It is therefore the length of a sparse file, which takes only an inode.

use std::fs::{self, File};
use std::path::Path;

/// Name of the file, in the directory of the database.
const NAME: &str = "needs-room";

/// Returns the bytes that the database in `dir` needs, or 0 if its last process has not failed for lack of space.
pub fn needed(dir: &Path) -> u64 {
    dir.join(NAME).metadata().map_or(0, |file| file.len())
}

/// Records that the database in `dir` needs at least this number of `bytes`.
pub fn note(dir: &Path, bytes: u64) {
    let bytes = bytes.max(needed(dir));
    // Without a free inode, the next start waits anyway.
    let _ = File::create(dir.join(NAME)).and_then(|file| file.set_len(bytes));
}

/// Forgets the need, because the database is in use again.
pub fn forget(dir: &Path) {
    // Usually, there is no such file.
    let _ = fs::remove_file(dir.join(NAME));
}
