//! The directories in a data directory, which both a new node and a restore create.

use std::path::Path;
use std::{fs, io};

use crate::directory::{self, LOG};
use crate::log;
use crate::log::disk::{Disk, RealDisk};

pub(super) const STATE: &str = "state";
pub(super) const SNAPSHOTS: &str = "snapshots";

/// Directory that some file systems create in their root. A new data directory may contain this directory, because it may be the
/// root of a file system.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

/// Creates the log directory in the data directory at `path`, with a file that marks the log as never opened.
pub(super) fn create_log(path: &Path) -> io::Result<()> {
    let log_dir = path.join(LOG);
    fs::create_dir_all(&log_dir)?;
    let log_disk = RealDisk::new(&log_dir);
    if log_disk.list()?.is_empty() {
        log_disk.create(log::FRESH)?;
    }
    log_disk.sync_dir()?;
    let path = path.canonicalize()?;
    directory::sync(&path)?;
    path.parent().map_or(Ok(()), directory::sync)
}
