//! Estimates how long the state needs for the commands in the queue, from the large entries that it has applied lately.
//!
//! A large ledger, a cold cache or a compaction can make the state many times slower. A limit on bytes alone would then accept writes
//! that reach their deadline in the log, where their outcome is unknown.

use std::ops::Range;
use std::time::{Duration, Instant};

/// The time for fewer bytes is mostly a fixed cost, and says nothing about the rate.
const LARGE_BYTES: usize = 64 << 10;
/// An estimate ends after this time, because its refusals can prevent the large entry that would correct it.
const VALID_FOR: Duration = Duration::from_secs(3);

/// The speed of the state.
#[derive(Default)]
pub struct ApplyRate {
    seconds_per_byte: f64,
    /// The time at which the last large entry was applied.
    last_applied: Option<Instant>,
}

impl ApplyRate {
    /// Records an entry of this size. The `time` lasts from its commit until it was applied.
    pub fn note(&mut self, bytes: usize, time: Range<Instant>) {
        // A small entry can be reported together with the large one after it, whose time it must not hide.
        if bytes < LARGE_BYTES {
            return;
        }
        // The state begins an entry only after the one before it.
        let began = self
            .last_applied
            .map_or(time.start, |before| before.max(time.start));
        let latest = time.end.saturating_duration_since(began).as_secs_f64() / bytes as f64;
        // One slow entry is a warning, but one quick entry is no proof.
        self.seconds_per_byte = latest.max(latest.midpoint(self.at(began).unwrap_or(0.0)));
        self.last_applied = Some(time.end);
    }

    /// Returns the time until a command of `own` bytes is applied behind `ahead` bytes. Returns `None` if little is ahead, so that
    /// even a very slow state accepts a command of any size.
    pub fn time_for(&self, ahead: usize, own: usize, now: Instant) -> Option<Duration> {
        if ahead < LARGE_BYTES {
            return None;
        }
        Some(Duration::from_secs_f64(
            self.at(now)? * (ahead + own) as f64,
        ))
    }

    fn at(&self, now: Instant) -> Option<f64> {
        let age = now.saturating_duration_since(self.last_applied?);
        (age < VALID_FOR).then_some(self.seconds_per_byte)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_estimate_ignores_small_entries_and_expires() {
        let (mut rate, start, took) =
            (ApplyRate::default(), Instant::now(), Duration::from_secs(2));
        let end = start + took;
        rate.note(100, start..end);
        assert_eq!(rate.time_for(LARGE_BYTES, 0, end), None);
        rate.note(LARGE_BYTES, start..end);
        assert_eq!(rate.time_for(LARGE_BYTES, 0, end), Some(took));
        assert_eq!(rate.time_for(LARGE_BYTES, 0, end + VALID_FOR), None);
    }
}
