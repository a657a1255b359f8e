//! Estimates how long the state needs for the commands in the queue, from the large entries that it has applied lately.
//!
//! A large ledger, a cold cache or a compaction can make the state many times slower. A limit on bytes alone would then accept writes
//! that reach their deadline in the log, where their outcome is unknown.

use std::ops::Range;
use std::time::{Duration, Instant};

/// The time for fewer bytes is mostly a fixed cost, and says nothing about the rate.
const LARGE_BYTES: usize = 64 << 10;

/// The speed of the state.
#[derive(Default)]
pub struct ApplyRate {
    seconds_per_byte: f64,
    last_applied: Option<Instant>,
}

impl ApplyRate {
    /// Records an entry of this size. The `time` lasts from its commit until it was applied.
    pub fn note(&mut self, bytes: usize, time: Range<Instant>) {
        // The state begins an entry only after the one before it.
        let before = self.last_applied.replace(time.end);
        let began = before.map_or(time.start, |before| before.max(time.start));
        if bytes >= LARGE_BYTES {
            let latest = time.end.saturating_duration_since(began).as_secs_f64() / bytes as f64;
            // One slow entry is a warning, but one quick entry is no proof.
            self.seconds_per_byte = latest.max(latest.midpoint(self.seconds_per_byte));
        }
    }

    /// Returns the time until a command of `own` bytes is applied behind `ahead` bytes. Returns `None` if little is ahead. Such
    /// a command must be accepted, or an outdated estimate would last for ever.
    pub fn time_for(&self, ahead: usize, own: usize) -> Option<Duration> {
        let seconds = || self.seconds_per_byte * (ahead + own) as f64;
        (ahead >= LARGE_BYTES).then(|| Duration::from_secs_f64(seconds()))
    }
}
