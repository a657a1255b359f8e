//! Writes and reads one key in loops, and looks for stale reads.
//!
//! Each value is written once, and its acknowledgement gives its log index. Reads are checked
//! against this order, without trusting the node that serves them. Unacknowledged values are not
//! checked.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use quorate_checkers::history::Level;
use quorate_test_support::http::{LazyConnection, Request};

use crate::watch::leading;
use crate::world::lock;

/// Between two attempts of a loop.
const PAUSE: Duration = Duration::from_millis(1);
/// The longest time that a node may take for a request of a loop, apart from the round trips between the nodes.
const TIMEOUT: Duration = Duration::from_millis(150);
/// The additional time that the loop waits for the response.
const GRACE: Duration = Duration::from_millis(350);

/// A node, and where it serves clients.
pub(crate) type Target = (u64, SocketAddr);

/// The key and its observations.
pub(crate) struct Probe {
    key: String,
    timeout: Duration,
    start: Instant,
    next: AtomicI64,
    stop: AtomicBool,
    seen: Mutex<Seen>,
}

/// The observations of the loops; times since the probe was made.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// Log indexes of acknowledged values.
    written: BTreeMap<i64, u64>,
    /// The acknowledged write that is newest in the log.
    newest: Option<Write>,
    /// By node, when its first write was acknowledged.
    first: BTreeMap<u64, Duration>,
    /// When the last read began that a lease served.
    by_lease: Option<Duration>,
    /// Reads that were answered.
    pub(crate) reads: u64,
    /// The first stale read.
    pub(crate) stale: Option<String>,
}

impl Seen {
    /// When the first write was acknowledged by another node than `leader`, after the time `since`.
    pub(crate) fn led_by_another(&self, leader: u64, since: Duration) -> Option<Duration> {
        let others = self.first.iter().filter(|(id, _)| **id != leader);
        others.map(|(_, at)| at.saturating_sub(since)).min()
    }

    /// When the last read began that a lease served, after the time `since`.
    pub(crate) fn last_by_lease(&self, since: Duration) -> Option<Duration> {
        self.by_lease.map(|at| at.saturating_sub(since))
    }

    /// Describes the first write of another leader and the last lease read.
    pub(crate) fn told(&self, leader: u64, since: Duration) -> String {
        let time = |at: Option<Duration>| at.map_or("none".to_owned(), ms);
        format!(
            "first write of another after {}, last lease read after {}",
            time(self.led_by_another(leader, since)),
            time(self.last_by_lease(since)),
        )
    }
}

#[derive(Clone, Copy, Debug)]
struct Write {
    value: i64,
    index: u64,
    node: u64,
    at: Duration,
}

/// Formats a duration in milliseconds.
pub(super) fn ms(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1e3)
}

impl Probe {
    /// Returns a probe for an otherwise unused key.
    pub(crate) fn new(key: String, round_trip: Duration) -> Probe {
        Probe {
            key,
            // A follower forwards a write, and the leader replicates it.
            timeout: TIMEOUT + round_trip * 2,
            start: Instant::now(),
            next: AtomicI64::new(1),
            stop: AtomicBool::new(false),
            seen: Mutex::default(),
        }
    }

    /// Returns the time since the probe was created.
    pub(crate) fn now(&self) -> Duration {
        self.start.elapsed()
    }

    /// The observations so far.
    pub(crate) fn seen(&self) -> Seen {
        lock(&self.seen).clone()
    }

    /// Ends the loops.
    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Writes the next value; the log index if it was acknowledged.
    pub(crate) fn write(
        &self,
        (node, addr): Target,
        connection: &mut LazyConnection,
    ) -> Option<u64> {
        let value = self.next.fetch_add(1, Ordering::Relaxed);
        let request = Request {
            method: "PUT",
            path: format!("/v1/kv/{}?timeout={}ms", self.key, self.timeout.as_millis()),
            body: value.to_string(),
            ..Request::default()
        };
        let response = connection.ask(addr, &request, self.timeout + GRACE).ok()?;
        let index = response.number("quorate-index")?;
        if !(200..300).contains(&response.status) {
            return None;
        }
        let at = self.now();
        let mut seen = lock(&self.seen);
        seen.written.insert(value, index);
        seen.first.entry(node).or_insert(at);
        if seen.newest.is_none_or(|newest| newest.index < index) {
            seen.newest = Some(Write {
                value,
                index,
                node,
                at,
            });
        }
        Some(index)
    }

    /// Reads at `level`, and compares the answer with the writes that were acknowledged before.
    pub(crate) fn read(
        &self,
        (node, addr): Target,
        connection: &mut LazyConnection,
        level: Level,
        timeout: Duration,
    ) {
        let path = format!(
            "/v1/kv/{}?consistency={level}&timeout={}ms",
            self.key,
            timeout.as_millis()
        );
        let request = Request {
            method: "GET",
            path,
            ..Request::default()
        };
        let (newest, began) = (lock(&self.seen).newest, self.now());
        let Ok(response) = connection.ask(addr, &request, timeout + GRACE) else {
            return;
        };
        let value = match response.status {
            200 => response.text().parse().ok(),
            404 if response.field("code") == "key_not_found" => None,
            _ => return,
        };
        let ended = self.now();
        let reached = response.header("consistency-effective").unwrap_or("?");
        let mut seen = lock(&self.seen);
        seen.reads += 1;
        if reached == Level::Lease.name() {
            seen.by_lease = seen.by_lease.max(Some(began));
        }
        let shown = match value {
            Some(value) => seen.written.get(&value).copied(),
            None => Some(0),
        };
        let (Some(newest), Some(shown)) = (newest, shown) else {
            return;
        };
        if shown < newest.index && seen.stale.is_none() {
            seen.stale = Some(format!(
                "n{node} answered value {value:?} of log index {shown} at level {reached} to a read from {} to {}, but value \
                 {} of log index {} was acknowledged by n{} at {}",
                ms(began),
                ms(ended),
                newest.value,
                newest.index,
                newest.node,
                ms(newest.at)
            ));
        }
    }

    /// Writes in a loop while the node reports that it leads, so that no write is forwarded.
    pub(crate) fn keep_writing(&self, target: Target) {
        // A connection keeps the timeout of its first request, and that of a poll is too short for a distant majority.
        let (mut polls, mut connection) = (LazyConnection::default(), LazyConnection::default());
        while !self.is_stopped() {
            if leading(target.1, &mut polls).is_some() {
                self.write(target, &mut connection);
            }
            thread::sleep(PAUSE);
        }
    }

    /// Reads in a loop.
    pub(crate) fn keep_reading(&self, target: Target, level: Level) {
        let mut connection = LazyConnection::default();
        while !self.is_stopped() {
            self.read(target, &mut connection, level, self.timeout);
            thread::sleep(PAUSE);
        }
    }
}
