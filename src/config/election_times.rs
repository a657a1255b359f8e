//! The three times of an election, which must fit together. One that is not set keeps its default. It moves only if it would
//! otherwise be closer to its neighbour than the defaults are.

use std::time::Duration;

use quorate_raft::Options;
use quorate_storage::millis;

/// The times that the user has set.
#[derive(Clone, Copy, Debug)]
pub(super) struct ElectionTimes {
    pub(super) heartbeat: Option<Duration>,
    pub(super) min: Option<Duration>,
    pub(super) max: Option<Duration>,
}

impl ElectionTimes {
    /// Fits the other times into `raft`, which has their defaults. Returns the name of each setting that has moved, with the name
    /// of the one that has moved it.
    pub(super) fn complete(self, raft: &mut Options) -> Vec<(&'static str, &'static str)> {
        let usual = Options::default();
        let mut moved = Vec::new();
        // The middle one comes first, because both others follow from it.
        if self.min.is_none() {
            let lowest = scaled(raft.heartbeat, usual.heartbeat, usual.election_min);
            let highest = scaled(raft.election_max, usual.election_max, usual.election_min);
            let mut cause = "heartbeat";
            raft.election_min = raft.election_min.max(lowest);
            if self.max.is_some() && raft.election_min > highest {
                // Between two times of the user, there may be room only for what the node demands.
                let demanded = self.heartbeat.unwrap_or_default() * 2;
                raft.election_min = highest.max(demanded);
                cause = if demanded > highest {
                    cause
                } else {
                    "election_max"
                };
            }
            if raft.election_min != usual.election_min {
                moved.push(("election_min", cause));
            }
        }
        if self.heartbeat.is_none() && raft.election_min < usual.election_min {
            raft.heartbeat = scaled(raft.election_min, usual.election_min, usual.heartbeat);
            moved.push(("heartbeat", "election_min"));
        }
        if self.max.is_none() && raft.election_min > usual.election_min {
            raft.election_max = scaled(raft.election_min, usual.election_min, usual.election_max);
            moved.push(("election_max", "election_min"));
        }
        moved
    }
}

/// Returns the whole milliseconds that relate to `time` as `to` does to `from`.
fn scaled(time: Duration, from: Duration, to: Duration) -> Duration {
    Duration::from_millis(millis(time) * millis(to) / millis(from))
}
