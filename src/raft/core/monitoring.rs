//! Data for monitoring: the traffic between this node and each of its peers, the times of the latest flushes, and which problems with
//! peers have been logged.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_storage::histogram::Histogram;
use quorate_storage::metrics::{CounterFamily, IntCounter, Metrics};
use quorate_storage::{nanos, now};

use crate::core::MemberStatus;

/// Traffic counters by node id of the peer.
#[derive(Debug, Default)]
pub struct Traffic(Mutex<BTreeMap<u64, Arc<Line>>>);

/// Traffic counters for one peer.
#[derive(Debug)]
pub struct Line {
    /// Round-trip times of answered heartbeats.
    heartbeats: Histogram,
    /// Round-trip time of the last answered heartbeat, in nanoseconds. Zero if there is none.
    last_ns: AtomicU64,
    sent: IntCounter,
    received: IntCounter,
}

impl Traffic {
    /// Returns the counters for `peer`. A caller that counts often should keep the returned value, because each call takes a
    /// lock.
    pub fn with(&self, peer: u64) -> Arc<Line> {
        let create = || Arc::new(Line::new(peer));
        Arc::clone(self.0.lock().entry(peer).or_insert_with(create))
    }

    /// Returns the round-trip time of the last heartbeat that `peer` answered.
    pub fn round_trip(&self, peer: u64) -> Option<Duration> {
        let last_ns = self.0.lock().get(&peer)?.last_ns.load(Relaxed);
        (last_ns > 0).then(|| Duration::from_nanos(last_ns))
    }

    /// Adds the traffic with each member to `page`. Former members are left out, because their
    /// series would otherwise remain until this node restarts.
    pub fn show(&self, page: &mut Metrics, members: &[MemberStatus]) {
        let mut lines = self.0.lock().clone();
        lines.retain(|peer, _| members.iter().any(|member| member.id == *peer));
        let round_trips = lines
            .iter()
            .map(|(peer, line)| ([peer], line.heartbeats.read()));
        page.histogram(
            "quorate_peer_rtt_seconds",
            "On the current leader and earlier ones, time until a peer answered a heartbeat.",
            ["peer"],
            round_trips.filter(|(_, counted)| counted.count > 0),
        );
        page.add(lines.values().flat_map(|line| [&line.sent, &line.received]));
    }
}

impl Line {
    fn new(peer: u64) -> Line {
        let mut bytes = CounterFamily::new(
            "quorate_peer_bytes_total",
            "Bytes of the log sent to a peer and received from it, without snapshots.",
            ["peer", "direction"],
        );
        let peer = peer.to_string();
        Line {
            heartbeats: Histogram::default(),
            last_ns: AtomicU64::new(0),
            sent: bytes.create([&peer, "out"]),
            received: bytes.create([&peer, "in"]),
        }
    }

    /// Counts a heartbeat that the peer answered after `time`.
    pub fn answered(&self, time: Duration) {
        self.heartbeats.record(time);
        self.last_ns.store(nanos(time), Relaxed);
    }

    /// Counts the bytes of an append request that is sent to the peer.
    pub fn sent(&self, bytes: usize) {
        self.sent.inc_by(bytes as u64);
    }

    /// Counts the bytes of an append request that was received from the peer.
    pub fn received(&self, bytes: usize) {
        self.received.inc_by(bytes as u64);
    }
}

/// Maximum number of flushes that are remembered. This is enough, because a write is normally answered within a few flushes.
const KEPT_MAX: usize = 64;

/// Last log index and time of each recent flush.
#[derive(Debug, Default)]
pub struct FlushTimes(Mutex<VecDeque<(u64, Instant)>>);

impl FlushTimes {
    /// Records that all entries up to `index` are on the disk at `time`.
    pub fn add(&self, index: u64, time: Instant) {
        let mut known = self.0.lock();
        if known.len() == KEPT_MAX {
            known.pop_front();
        }
        known.push_back((index, time));
    }

    /// Returns the time when the entry at `index` reached the disk. For an entry older than all remembered flushes, returns the
    /// time of the oldest remembered flush. Returns `None` if no remembered flush includes the entry.
    pub fn of(&self, index: u64) -> Option<Instant> {
        let known = self.0.lock();
        let flush = known.iter().find(|(last, _)| *last >= index);
        flush.map(|(_, time)| *time)
    }
}

/// Minimum time between two log messages about the same problem.
const REPORT_EVERY: Duration = Duration::from_secs(60);

/// Node id of the peer, lane (the kind of connection, such as `stream`), and kind of problem.
type Key = (u64, &'static str, &'static str);

/// Records which problems with peers have been reported.
#[derive(Debug, Default)]
pub struct ReportedProblems {
    /// Blocking lock, held only for one map operation and never across an await.
    reports: Mutex<BTreeMap<Key, Report>>,
}

#[derive(Clone, Copy, Debug)]
struct Report {
    at: Instant,
    /// Set until requests on this lane succeed again.
    is_open: bool,
}

impl ReportedProblems {
    /// Returns whether `problem` with `peer` on `lane` must be logged now. If so, the caller must log it, because this call has
    /// recorded it as logged.
    pub fn is_new(&self, peer: u64, lane: &'static str, problem: &'static str) -> bool {
        self.is_new_at(now(), (peer, lane, problem))
    }

    fn is_new_at(&self, now: Instant, key: Key) -> bool {
        let mut reports = self.reports.lock();
        let is_known = |report: &Report| {
            report.is_open || now.saturating_duration_since(report.at) < REPORT_EVERY
        };
        if reports.get(&key).is_some_and(is_known) {
            return false;
        }
        let report = Report {
            at: now,
            is_open: true,
        };
        reports.insert(key, report);
        true
    }

    /// Records that requests to `peer` on `lane` succeed. Returns whether this ends a problem that was reported.
    pub fn recovered(&self, peer: u64, lane: &'static str) -> bool {
        let mut is_over = false;
        for ((of, on, _), report) in self.reports.lock().iter_mut() {
            if (*of, *on) == (peer, lane) {
                is_over |= std::mem::take(&mut report.is_open);
            }
        }
        is_over
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_reported_once_until_it_is_over_and_once_a_minute_at_most() {
        let reported = ReportedProblems::default();
        let start = now();
        let is_new = |seconds: u64, peer, lane| {
            reported.is_new_at(start + Duration::from_secs(seconds), (peer, lane, "silent"))
        };
        assert!(is_new(0, 2, "stream"));
        assert!(!is_new(3600, 2, "stream"), "it was never over");
        assert!(is_new(0, 3, "stream"));
        assert!(is_new(0, 2, "call"));
        assert!(reported.recovered(2, "stream"));
        assert!(!reported.recovered(2, "stream"));
        assert!(!is_new(59, 2, "stream"), "a minute has not passed");
        assert!(!reported.recovered(2, "stream"), "its end is not reported");
        assert!(is_new(60, 2, "stream"));
        assert!(!is_new(60, 2, "call"));
    }
}
