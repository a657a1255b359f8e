//! Tells whether the round trip to a peer is lastingly too long for the election times.
//!
//! A single response can be late for many reasons, such as a pause or a new connection. Only the network explains that all of them are.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use crate::core::{Options, times};

/// Number of late responses in a row that are needed, and kept.
const SAMPLES: usize = 4;

/// The latest round trips to each peer.
#[derive(Debug, Default)]
pub struct RoundTrips(BTreeMap<u64, Latest>);

#[derive(Debug)]
enum Latest {
    /// A response came in time, at this moment.
    Short(Instant),
    /// All responses have been late from the moment `since` to `until`.
    Long {
        since: Instant,
        until: Instant,
        samples: VecDeque<Duration>,
    },
}

impl RoundTrips {
    /// Records that `peer` has answered a request that was `sent` then. The response was `received` just now.
    pub fn note(&mut self, peer: u64, (sent, received): (Instant, Instant), options: &Options) {
        let round_trip = received - sent;
        let latest = self.0.entry(peer).or_insert(Latest::Short(received));
        match latest {
            _ if round_trip <= times::round_trip_max(options) => *latest = Latest::Short(received),
            Latest::Short(_) => {
                *latest = Latest::Long {
                    since: received,
                    until: received,
                    samples: VecDeque::from([round_trip]),
                };
            }
            Latest::Long { until, samples, .. } => {
                *until = received;
                samples.truncate(SAMPLES - 1);
                samples.push_front(round_trip);
            }
        }
    }

    /// Forgets the peers that `is_kept` rejects.
    pub fn retain(&mut self, is_kept: impl Fn(u64) -> bool) {
        self.0.retain(|peer, _| is_kept(*peer));
    }

    /// Returns whether `peer` has answered in time shortly before `now`.
    pub fn is_short(&self, peer: u64, now: Instant, options: &Options) -> bool {
        matches!(self.0.get(&peer), Some(Latest::Short(at)) if now - *at < times::report_age_max(options))
    }

    /// Returns whether the latest response of `peer` was late.
    pub fn is_long(&self, peer: u64) -> bool {
        matches!(self.0.get(&peer), Some(Latest::Long { .. }))
    }

    /// Returns the shortest of the latest round trips to `peer`, if they have been too long for a while.
    pub fn lasting(&self, peer: u64, options: &Options) -> Option<Duration> {
        let Some(Latest::Long {
            since,
            until,
            samples,
        }) = self.0.get(&peer)
        else {
            return None;
        };
        let is_lasting = samples.len() == SAMPLES && *until - *since >= times::stall(options);
        samples.iter().min().copied().filter(|_| is_lasting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the lasting round trip after requests that follow each other, with these round trips in milliseconds.
    fn lasting(round_trips: &[u64]) -> Option<u128> {
        let (mut seen, options, mut sent) =
            (RoundTrips::default(), Options::default(), Instant::now());
        for round_trip in round_trips {
            let received = sent + Duration::from_millis(*round_trip);
            seen.note(2, (sent, received), &options);
            sent = received;
        }
        seen.lasting(2, &options).map(|time| time.as_millis())
    }

    #[test]
    fn only_many_late_responses_in_a_row_show_a_long_round_trip() {
        assert_eq!(lasting(&[2400, 800, 810, 820]), Some(800));
        assert_eq!(
            lasting(&[400, 900, 900, 900, 900]),
            Some(900),
            "it has grown"
        );
        assert_eq!(lasting(&[9000, 9000]), None, "two pauses");
        assert_eq!(lasting(&[400, 400, 400, 400]), None, "a busy moment");
        assert_eq!(lasting(&[800, 800, 800, 800, 100, 800]), None);
        assert_eq!(lasting(&[300; 20]), None);
    }
}
