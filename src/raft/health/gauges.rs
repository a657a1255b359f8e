//! Instruments that measure progress in time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Measures how long work has waited without any progress.
#[derive(Debug, Default)]
pub struct Stall<T> {
    done: T,
    length: Duration,
}

impl<T: PartialEq> Stall<T> {
    /// Returns the length of the stall. `done` describes the finished work, `is_waiting` tells whether there
    /// is more, and `passed` is the time since the last call.
    pub fn observe(&mut self, done: T, is_waiting: bool, passed: Duration) -> Duration {
        self.length = if is_waiting && done == self.done {
            self.length + passed
        } else {
            Duration::ZERO
        };
        self.done = done;
        self.length
    }
}

/// The longest of the recent delays.
#[derive(Debug, Default)]
pub struct Peak {
    /// Delays with their times. Each is shorter than the one before it.
    candidates: VecDeque<(Duration, Instant)>,
}

impl Peak {
    /// Records `delay`, and forgets those that are older than `window`.
    pub fn note(&mut self, delay: Duration, at: Instant, window: Duration) {
        let candidates = &mut self.candidates;
        candidates.retain(|(earlier, noted)| *earlier > delay && at - *noted < window);
        candidates.push_back((delay, at));
    }

    pub fn get(&self) -> Duration {
        let longest = self.candidates.front();
        longest.map_or(Duration::ZERO, |(delay, _)| *delay)
    }
}

/// The times at which a log index has grown. It converts a lag into time, because entries can have any size.
#[derive(Debug, Default)]
pub struct Timeline {
    steps: VecDeque<(u64, Instant)>,
}

impl Timeline {
    /// Records the present index. Lags above `horizon` are no longer told apart.
    pub fn note(&mut self, index: Option<u64>, at: Instant, horizon: Duration) {
        let steps = &mut self.steps;
        // A new leader can truncate the log.
        steps.truncate(steps.partition_point(|(step, _)| Some(*step) <= index));
        if index > steps.back().map(|(step, _)| *step) {
            steps.extend(index.map(|index| (index, at)));
        }
        while steps.get(1).is_some_and(|(_, noted)| at - *noted > horizon) {
            steps.pop_front();
        }
    }

    /// Returns how long before `now` the index went beyond `reached`.
    pub fn lag(&self, reached: Option<u64>, now: Instant) -> Duration {
        let steps = &self.steps;
        let first_missing = steps.get(steps.partition_point(|(step, _)| Some(*step) <= reached));
        first_missing.map_or(Duration::ZERO, |(_, at)| now - *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn only_work_that_waits_without_any_progress_stalls() {
        let mut stall = Stall::default();
        let mut observe = |done: u64, is_waiting| stall.observe(done, is_waiting, SECOND).as_secs();
        assert_eq!([observe(0, false), observe(0, false)], [0, 0], "idle");
        assert_eq!([observe(0, true), observe(0, true)], [1, 2]);
        assert_eq!([observe(1, true), observe(2, true)], [0, 0], "slow");
        assert_eq!([observe(2, true), observe(2, false)], [1, 0]);
    }

    #[test]
    fn a_peak_gives_way_to_the_next_longest_delay() {
        let (mut peak, mut seen, mut now) = (Peak::default(), Vec::new(), Instant::now());
        for delay in [1, 9, 0, 5, 0, 0, 0] {
            peak.note(SECOND * delay, now, SECOND * 3);
            seen.push(peak.get().as_secs());
            now += SECOND;
        }
        assert_eq!(seen, [1, 9, 9, 9, 5, 5, 0]);
    }

    #[test]
    fn a_lag_is_the_age_of_the_first_missing_entry() {
        let (mut timeline, mut now) = (Timeline::default(), Instant::now());
        for index in [1, 2, 3, 5000, 5000, 5001] {
            timeline.note(Some(index), now, SECOND * 2);
            now += SECOND;
        }
        let lags = [5001, 5000, 3, 2, 0].map(|reached| timeline.lag(Some(reached), now).as_secs());
        assert_eq!(lags, [0, 1, 3, 4, 4]);
        timeline.note(Some(5000), now, SECOND * 2);
        assert_eq!(timeline.lag(Some(5000), now), Duration::ZERO, "truncated");
    }
}
