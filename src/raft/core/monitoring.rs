//! Data for monitoring: the traffic between this node and each of its peers, the times of the latest flushes, and which problems with
//! peers have been logged.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_storage::histogram::{Counted, Histogram};
use quorate_storage::{nanos, now};

/// Traffic counters by node id of the peer.
#[derive(Debug, Default)]
pub struct Traffic(Mutex<BTreeMap<u64, Arc<Line>>>);

/// Traffic counters for one peer.
#[derive(Debug, Default)]
pub struct Line {
    /// Round-trip times of answered heartbeats.
    heartbeats: Histogram,
    /// Round-trip time of the last answered heartbeat, in nanoseconds. Zero if there is none.
    last_ns: AtomicU64,
    sent: AtomicU64,
    received: AtomicU64,
}

/// Traffic between this node and a peer since this node started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStats {
    /// Node id of the peer.
    pub peer: u64,
    /// Round-trip times of the heartbeats that the peer answered.
    pub heartbeats: Counted,
    /// Bytes of append requests that this node sent to the peer on streams. Snapshots and heartbeats are not included.
    pub sent_bytes: u64,
    /// Bytes of append requests that this node received from the peer on streams.
    pub received_bytes: u64,
}

impl Traffic {
    /// Returns the counters for `peer`. A caller that counts often should keep the returned value, because each call takes a
    /// lock.
    pub fn with(&self, peer: u64) -> Arc<Line> {
        Arc::clone(self.0.lock().entry(peer).or_default())
    }

    /// Returns the round-trip time of the last heartbeat that `peer` answered.
    pub fn round_trip(&self, peer: u64) -> Option<Duration> {
        let last_ns = self.0.lock().get(&peer)?.last_ns.load(Relaxed);
        (last_ns > 0).then(|| Duration::from_nanos(last_ns))
    }

    /// Returns the traffic with each peer since this node started.
    pub fn read(&self) -> Vec<PeerStats> {
        let lines = self.0.lock();
        let stats = lines.iter().map(|(peer, line)| PeerStats {
            peer: *peer,
            heartbeats: line.heartbeats.read(),
            sent_bytes: line.sent.load(Relaxed),
            received_bytes: line.received.load(Relaxed),
        });
        stats.collect()
    }
}

impl Line {
    /// Counts a heartbeat that the peer answered after `time`.
    pub fn answered(&self, time: Duration) {
        self.heartbeats.record(time);
        self.last_ns.store(nanos(time), Relaxed);
    }

    /// Counts the bytes of an append request that is sent to the peer.
    pub fn sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Relaxed);
    }

    /// Counts the bytes of an append request that was received from the peer.
    pub fn received(&self, bytes: usize) {
        self.received.fetch_add(bytes as u64, Relaxed);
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
pub struct Noise {
    /// Blocking lock, held only for one map operation and never across an await.
    reports: Mutex<BTreeMap<Key, Report>>,
}

#[derive(Clone, Copy, Debug)]
struct Report {
    at: Instant,
    /// Set until requests on this lane succeed again.
    is_open: bool,
}

impl Noise {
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
        let noise = Noise::default();
        let start = now();
        let is_new = |seconds: u64, peer, lane| {
            noise.is_new_at(start + Duration::from_secs(seconds), (peer, lane, "silent"))
        };
        assert!(is_new(0, 2, "stream"));
        assert!(!is_new(3600, 2, "stream"), "it was never over");
        assert!(is_new(0, 3, "stream"));
        assert!(is_new(0, 2, "call"));
        assert!(noise.recovered(2, "stream"));
        assert!(!noise.recovered(2, "stream"));
        assert!(!is_new(59, 2, "stream"), "a minute has not passed");
        assert!(!noise.recovered(2, "stream"), "its end is not reported");
        assert!(is_new(60, 2, "stream"));
        assert!(!is_new(60, 2, "call"));
    }
}
