//! The time that a leader gives to its uploads.
//!
//! A time in the future would promise writes that have not happened yet. While the clocks disagree,
//! the leader's own one may be ahead, so it counts on from the last time that is known to have passed.

use std::time::Instant;

use quorate_storage::nanos;

/// All times are in nanoseconds since 1970.
#[derive(Default)]
pub struct Dating {
    /// A time that had passed at this instant.
    known: Option<(u64, Instant)>,
}

impl Dating {
    fn estimate_ns(&self) -> Option<u64> {
        self.known
            .map(|(time_ns, at)| time_ns.saturating_add(nanos(at.elapsed())))
    }

    /// Takes note of the time of an earlier upload.
    pub fn note(&mut self, time_ns: u64) {
        if Some(time_ns) > self.estimate_ns() {
            self.known = Some((time_ns, Instant::now()));
        }
    }

    /// Returns the time on which most clocks agree, or else one that has passed.
    pub fn now_ns(&mut self, agreed_ns: Option<u64>, own_ns: u64) -> u64 {
        if let Some(time_ns) = agreed_ns {
            self.known = Some((time_ns, Instant::now()));
            return time_ns;
        }
        self.estimate_ns()
            .map_or(own_ns, |estimate_ns| estimate_ns.min(own_ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_clock_that_is_ahead_dates_no_upload() {
        const DAY: u64 = 86_400_000_000_000;
        let mut dating = Dating::default();
        dating.note(3 * DAY);
        dating.note(DAY);
        assert_eq!(dating.now_ns(None, 9 * DAY) / DAY, 3);
        assert_eq!(dating.now_ns(Some(2 * DAY), 9 * DAY), 2 * DAY);
        assert_eq!(dating.now_ns(None, 9 * DAY) / DAY, 2);
    }
}
