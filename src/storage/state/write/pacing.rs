//! Slows the state down when an index flush falls behind.
//!
//! The memory allows data for two index flushes to accumulate while one is running. At that limit, the state stands still until
//! the index flush ends. Writes that were accepted would then miss their deadlines, and the leader would count as failed. The state
//! therefore pauses before the limit, for longer as it comes closer. The pauses give the CPU to the index flush, and the queue of
//! writes grows, so the leader refuses writes before it has accepted them.

use std::time::Duration;

use crate::state::memory::live::Live;
use crate::state::options::Tuning;

/// The sum of the pauses before the limit, if none of them is cut to [`PAUSE_MAX`].
const PAUSES_TOTAL: Duration = Duration::from_secs(30);
/// A longer pause would look like a state that hangs.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The data since the last index flush began, in thousandths of the amount that starts an index flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Backlog(u64);

impl Backlog {
    /// The next index flush can begin.
    pub const DUE: Backlog = Backlog(1000);
    /// The pauses begin.
    const BEHIND: Backlog = Backlog(1500);
    /// The state must wait until the running index flush has ended.
    pub const LIMIT: Backlog = Backlog(2000);
    /// Only a node with more memory collects this much. A single entry can take the backlog beyond the limit, but not so far.
    pub const FOREIGN: Backlog = Backlog(2500);

    /// Returns the backlog of `bytes`, if `amount` bytes start an index flush.
    pub fn of(bytes: u64, amount: u64) -> Backlog {
        Backlog(bytes.saturating_mul(Backlog::DUE.0) / amount.max(1))
    }

    /// Returns the backlog of the recent transfers and holds in `live`.
    pub fn of_recents(live: &Live, tuning: &Tuning) -> Backlog {
        let bytes = live.transfer_index.bytes() + live.holds.recent_bytes();
        Backlog::of(bytes as u64, tuning.index_flush_recents_bytes as u64)
    }

    /// Returns the pause for entries that have raised the backlog from `before` to this one.
    pub fn pause_since(self, before: Backlog) -> Duration {
        let pause = self.pauses().saturating_sub(before.pauses());
        pause.min(PAUSE_MAX)
    }

    /// Returns the sum of the pauses up to this backlog. It is quadratic, so that the first pauses are hardly noticed.
    fn pauses(self) -> Duration {
        let (first, last) = (Backlog::BEHIND.0, Backlog::LIMIT.0);
        let squared = |backlog: u64| u32::try_from((backlog - first).pow(2)).expect("it is small");
        PAUSES_TOTAL * squared(self.0.clamp(first, last)) / squared(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_begin_late_and_grow_until_the_limit() {
        let step = |to| Backlog(to).pause_since(Backlog(to - 1));
        assert!((1..=1500).all(|to| step(to).is_zero()));
        assert!((1501..=2000).map(step).is_sorted_by(|a, b| a < b));
        assert_eq!((1..=3000).map(step).sum::<Duration>(), PAUSES_TOTAL);
        assert_eq!(Backlog::LIMIT.pause_since(Backlog::DUE), PAUSE_MAX);
        // A new index flush has begun.
        assert_eq!(Backlog(0).pause_since(Backlog(1900)), Duration::ZERO);
    }
}
