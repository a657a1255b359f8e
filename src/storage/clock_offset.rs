//! The time by which tests have moved the wall clock of a cluster of `quorate dev` forward.
//!
//! The nodes of such a cluster share one file with this offset, and read it with each reading of the wall clock. Their clocks thus
//! move together, also those of paused and restarted nodes. All other nodes have no such file, and an offset of zero.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::directory;

static SHARED: OnceLock<ClockOffset> = OnceLock::new();

/// An offset in a file, which contains it in decimal nanoseconds. An absent file stands for zero.
#[derive(Debug)]
pub struct ClockOffset {
    path: PathBuf,
    /// The largest offset that was read. The clock must not go back while the file cannot be read.
    known_ns: AtomicU64,
}

impl ClockOffset {
    /// Makes the wall clock of this process follow the file at `path`. Only the first call has an effect.
    ///
    /// # Errors
    /// If the file exists, but cannot be read or has no number.
    pub fn follow(path: PathBuf) -> io::Result<()> {
        let known_ns = AtomicU64::new(0);
        let offset = ClockOffset { path, known_ns };
        offset.read()?;
        SHARED.get_or_init(|| offset);
        Ok(())
    }

    /// Returns the offset that this process follows, if there is one.
    #[inline]
    pub fn of_process() -> Option<&'static ClockOffset> {
        SHARED.get()
    }

    /// Returns the offset in nanoseconds.
    pub fn nanos(&self) -> u64 {
        let read_ns = self.read().unwrap_or(0);
        read_ns.max(self.known_ns.fetch_max(read_ns, Ordering::Relaxed))
    }

    /// Raises the offset. Callers must take turns.
    ///
    /// # Errors
    /// If the file cannot be replaced. The offset is then unchanged.
    pub fn add(&self, step_ns: u64) -> io::Result<()> {
        // The other nodes must never read half a number.
        let new = self.path.with_extension("new");
        let mut file = File::create(&new)?;
        writeln!(file, "{}", self.nanos().saturating_add(step_ns))?;
        file.sync_all()?;
        fs::rename(new, &self.path)
    }

    fn read(&self) -> io::Result<u64> {
        match directory::found(fs::read_to_string(&self.path))? {
            Some(text) => text.trim().parse().map_err(io::Error::other),
            None => Ok(0),
        }
    }
}
