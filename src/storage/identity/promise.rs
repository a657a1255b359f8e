//! The file `promise`: the longest time for which this node may have promised a leader to vote for
//! no other node. The next process needs it, because its own settings may give a shorter time.

use std::io;
use std::time::Duration;

use super::DataDir;
use crate::checksummed::{self, TextFormat, exact};
use crate::log::disk::RealDisk;
use crate::millis;

const PROMISE: &str = "promise";
const TEXT: TextFormat = TextFormat::of_record("quorate promise", 1);

impl DataDir {
    /// Returns the time that [`DataDir::save_promise`] has saved last, or zero if there is none.
    ///
    /// # Errors
    /// If the file cannot be read or is damaged. The returned text describes the reason.
    pub fn promise(&self) -> Result<Duration, String> {
        let bytes = checksummed::read(&RealDisk::new(&self.path), PROMISE);
        let Some(bytes) = bytes.map_err(|error| error.to_string())? else {
            return Ok(Duration::ZERO);
        };
        let (_, mut lines) = TEXT.open(&bytes)?;
        let time = Duration::from_millis(lines.field("milliseconds")?.number()?);
        exact(time, &bytes, |time| encode(*time))
    }

    /// Saves the whole milliseconds of `time` durably.
    ///
    /// # Errors
    /// If the write fails. The file then has the previous time or the new one.
    pub fn save_promise(&self, time: Duration) -> io::Result<()> {
        checksummed::replace(&RealDisk::new(&self.path), PROMISE, encode(time).as_bytes())
    }
}

fn encode(time: Duration) -> String {
    TEXT.checksummed(1, &format!("milliseconds {}\n", millis(time)))
}
