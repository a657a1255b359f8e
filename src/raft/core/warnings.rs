//! Conditions that only an operator can end. Unlike a [`Cause`](crate::Cause), they have no effect on the choice of the leader.

use std::fmt;
use std::time::Duration;

use quorate_machine::units::{self, DURATIONS, millis};
use serde::{Deserialize, Serialize};

use crate::core::{Options, times};

/// The election times are advised as a multiple of the defaults. With this factor, `heartbeat` has its largest valid value.
const FACTOR_MAX: u32 = 100;

/// A warning about one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Warning {
    /// The clock of the node is beyond `clock_tolerance`.
    WrongClock(WrongClock),
    /// The node is too far from a voter for its election times.
    LongRoundTrip(LongRoundTrip),
    /// The settings of the node with this id can need more memory than it may use.
    LowMemory(u64, MemoryLimit),
    /// The node with this id has not confirmed in time that erased values have left its files.
    LateWipe(u64),
    /// Erased values have not left the backup target of the leader with this id in time.
    LateBackupWipe(u64),
}

/// The memory that a node may use, beside the most that its settings need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MemoryLimit {
    /// The limit of the cgroup, or of the setting `memory_max`.
    pub limit_bytes: u64,
    /// The memory budget.
    pub budget_bytes: u64,
}

impl MemoryLimit {
    /// Creates the pair.
    pub fn new(limit_bytes: u64, budget_bytes: u64) -> MemoryLimit {
        MemoryLimit {
            limit_bytes,
            budget_bytes,
        }
    }

    /// Returns whether the node can exceed its limit.
    pub fn is_too_small(self) -> bool {
        self.budget_bytes > self.limit_bytes
    }
}

/// The warning for a limit that is too small, without its subject.
impl fmt::Display for MemoryLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "can need {} MiB of memory under load, but its limit is {} MiB: raise the limit, or unset the sizes of its caches",
            self.budget_bytes.div_ceil(1 << 20),
            self.limit_bytes >> 20
        )
    }
}

/// A clock that differs from the others, as the leader has read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WrongClock {
    /// Id of the node.
    pub node: u64,
    /// How far the clock is at least ahead. A clock that is behind has a negative number.
    pub ahead_ms: i64,
    /// Set if it is compared with the time of a majority. If there is none, it is compared with the clock of the leader.
    pub is_outvoted: bool,
}

/// The longest of the round trips from one node to the voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LongRoundTrip {
    /// Id of the node that has measured it.
    pub node: u64,
    /// Id of the voter.
    pub voter: u64,
    /// The length of the round trip.
    pub measured: Duration,
    /// The longest one that the settings of the node allow.
    pub allowed: Duration,
}

impl Warning {
    /// Returns the id of the node.
    pub fn node(self) -> u64 {
        match self {
            Warning::WrongClock(clock) => clock.node,
            Warning::LongRoundTrip(trip) => trip.node,
            Warning::LowMemory(node, _)
            | Warning::LateWipe(node)
            | Warning::LateBackupWipe(node) => node,
        }
    }

    /// Returns the name of this kind of warning in the API.
    pub fn name(self) -> &'static str {
        match self {
            Warning::WrongClock(_) => "wrong_clock",
            Warning::LongRoundTrip(_) => "long_round_trip",
            Warning::LowMemory(..) => "low_memory",
            Warning::LateWipe(_) | Warning::LateBackupWipe(_) => "late_wipe",
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} ", self.node())?;
        match self {
            Warning::LowMemory(_, limit) => limit.fmt(f),
            Warning::LateWipe(_) => {
                f.write_str("should have wiped erased values by now: see `quorate wipe status` and its log")
            }
            Warning::LateBackupWipe(_) => f.write_str(
                "should have removed the backups with erased values by now: see `quorate wipe status` and its log",
            ),
            Warning::WrongClock(clock) => {
                let distance = roughly(clock.ahead_ms.unsigned_abs());
                let direction = if clock.ahead_ms > 0 {
                    "ahead of"
                } else {
                    "behind"
                };
                let reference = if clock.is_outvoted {
                    "those of most voters"
                } else {
                    "that of the leader, and no majority agrees on the time, so nothing expires"
                };
                write!(
                    f,
                    "has a clock that is {distance} {direction} {reference}: synchronise the clocks"
                )
            }
            Warning::LongRoundTrip(trip) => {
                let advised = times_for(trip.measured);
                let text = |time| units::format(millis(time), DURATIONS);
                write!(
                    f,
                    "has a round trip of {} ms to node {}, but the election times allow only {} ms: set heartbeat = \"{}\", \
                     election_min = \"{}\" and election_max = \"{}\" on all nodes, and leave quorum_loss_probe unset",
                    millis(trip.measured),
                    trip.voter,
                    millis(trip.allowed),
                    text(advised.heartbeat),
                    text(advised.election_min),
                    text(advised.election_max),
                )
            }
        }
    }
}

/// Returns the smallest multiple of the default times with which `round_trip` could still grow by half.
fn times_for(round_trip: Duration) -> Options {
    let default = Options::default();
    let needed = millis(round_trip.saturating_add(round_trip / 2));
    let factor = needed.div_ceil(millis(times::round_trip_max(&default)));
    let factor = u32::try_from(factor).map_or(FACTOR_MAX, |factor| factor.clamp(1, FACTOR_MAX));
    Options {
        heartbeat: default.heartbeat * factor,
        election_min: default.election_min * factor,
        election_max: default.election_max * factor,
        ..default
    }
}

/// Rounds a time in milliseconds to the largest unit of which it has nearly two.
fn roughly(time_ms: u64) -> String {
    let rounded = |factor: u64| time_ms.saturating_add(factor / 2) / factor;
    let mut units = DURATIONS.iter();
    match units.find(|(_, factor)| time_ms >= factor * 19 / 10) {
        Some((name, factor)) => format!("{}{name}", rounded(*factor)),
        None => format!("{time_ms}ms"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_times_are_valid_and_fit_the_round_trip() {
        for round_trip in [1, 376, 500, 501, 1400, 20_000].map(Duration::from_millis) {
            let advised = times_for(round_trip);
            assert!(times::round_trip_max(&advised) >= round_trip * 3 / 2);
            assert!(advised.heartbeat * 2 <= advised.election_min);
            advised.check().unwrap();
        }
    }

    #[test]
    fn a_wrong_clock_is_named_with_its_direction_and_a_round_distance() {
        let text = |ahead_ms| {
            let clock = WrongClock {
                node: 3,
                ahead_ms,
                is_outvoted: true,
            };
            Warning::WrongClock(clock).to_string()
        };
        let behind =
            "node 3 has a clock that is 2d behind those of most voters: synchronise the clocks";
        assert_eq!(text(-172_799_990), behind);
        assert!(text(17_999_000).contains(" 5h ahead of "));
        assert!(text(90_000).contains(" 90s ahead of "));
    }
}
