//! Log time is the time in the time stamps of the log entries. The clocks of a majority of the voters agree on it.
//!
//! Idempotency keys expire by log time, which the leader sets. If the leader's clock is wrong by a year, the keys must not all
//! expire. Every response to a leader therefore contains the wall-clock time of the answering node. The leader stamps an entry only
//! with a time on which a majority of the voters agrees, within a tolerance. If the leader's own clock is outside that tolerance,
//! the leader uses the time of the majority instead, and logs a warning at most once a minute. If no majority agrees on any time,
//! the entry gets no stamp. Log time then advances by only a nanosecond, so no key expires.
//!
//! This node knows the time of another node's clock only as an interval, because the other node read its clock at an unknown
//! moment between the request and the arrival of the response. This node measures both moments with its monotonic clock. Responses to
//! vote requests count too, so that a new leader knows the clocks of other nodes before it stamps its first entry.
//!
//! # Why clocks that are wrong in turn expire no keys
//!
//! After a clock was corrected, its last wrong reading still counts for a while. If the clock of another node then becomes wrong by
//! the same amount, the two clocks seem to agree, although they were never wrong together. A time therefore counts only if the
//! clocks of a majority showed it at one common moment. As long as fewer clocks are wrong at any single moment, one of them was
//! right at that moment, so the time was right. The monotonic clock of this node continues it from there.
//!
//! The common moment is found with the [`Run`] of each clock: its latest readings without a jump between them. During a run, the
//! clock showed one continuous time from its first reading to its last. This also holds for the clock of this node, which is read
//! whenever a response arrives. Clocks that are wrong in turn have no common moment in their runs. It does not matter which nodes
//! stop, pause or lead meanwhile. The only assumption is that a clock does not jump away and back between two readings.
//!
//! A new leader of three nodes needs only the vote of one other node, because its own run covers the moment of that answer. A new
//! leader of five nodes has read two other clocks once each, at different moments, and must read them again. [`LogClock::stamp_ns`]
//! waits for these responses. Without a time, the first entry could record a new idempotency key with the time of the last write,
//! which can be days ago.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::{nanos, now, now_ns};
use tokio::sync::Notify;

use crate::core::{Options, Types, WrongClock};
use crate::store::Raft;

/// Function that reads a wall clock, in nanoseconds since 1970.
pub type WallClock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// A reading of another node's clock is discarded after this time. Until then, the two clocks drift apart by only a few
/// milliseconds.
const HEARD_WITHIN: Duration = Duration::from_secs(30);
/// Maximum deviation between two successive readings that does not count as a jump. Small corrections are normal, and it takes
/// tens of thousands of them to expire a key.
const STEP_MAX: Duration = Duration::from_secs(1);
/// Minimum time between two warnings that the clocks of this node and of the others disagree.
const COMPLAIN_EVERY: Duration = Duration::from_secs(60);

/// The wall clock of this node, and its readings of the other nodes' clocks. Clones share them.
#[derive(Clone)]
pub struct Clocks {
    inner: Arc<Inner>,
}

struct Inner {
    wall: WallClock,
    runs: Mutex<Runs>,
    /// Notified when a response of another node has arrived.
    heard: Notify,
    /// Number of log entries that were not stamped with this node's time, because the clocks disagreed.
    disagreements: AtomicU64,
    complained: Mutex<Option<Instant>>,
}

/// The current run of each clock.
#[derive(Default)]
struct Runs {
    own: Option<Run>,
    others: BTreeMap<u64, Run>,
}

/// A reading of a clock. It was taken between two moments that this node's monotonic clock measured.
#[derive(Clone, Copy, Debug)]
struct ClockReading {
    wall_ns: u64,
    sent: Instant,
    received: Instant,
}

/// The latest readings of a clock without a jump between them.
#[derive(Clone, Copy, Debug)]
struct Run {
    first: ClockReading,
    last: ClockReading,
    /// The earliest and the latest time that the clock can have shown when the last reading arrived.
    range: (u64, u64),
}

/// Result of comparing this node's clock with the clocks of the voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Now {
    /// A majority of the voters agrees with this node's clock. Contains the time of that clock, in nanoseconds since 1970.
    Agreed(u64),
    /// A majority of the voters agrees on a time that differs from this node's clock. Contains a lower bound of that time, in
    /// nanoseconds since 1970.
    Outvoted(u64),
    /// The clocks of a majority of the voters are known, but as far as this node knows, no majority showed the same time at one
    /// moment.
    Disputed,
    /// Fewer than a majority of the voters have recently reported their clocks.
    Unknown,
}

impl Clocks {
    /// Creates the clocks of a node that uses the clock of this machine as its wall clock.
    pub fn system() -> Clocks {
        Clocks::around(Arc::new(now_ns))
    }

    /// Creates the clocks of a node whose wall clock is `wall`.
    pub fn around(wall: WallClock) -> Clocks {
        let clocks = Clocks {
            inner: Arc::new(Inner {
                wall,
                runs: Mutex::default(),
                heard: Notify::new(),
                disagreements: AtomicU64::new(0),
                complained: Mutex::default(),
            }),
        };
        // The run of this clock begins here.
        clocks.wall_ns();
        clocks
    }

    /// Returns the time of this node's wall clock.
    pub fn wall_ns(&self) -> u64 {
        self.read_own(&mut self.inner.runs.lock(), now).last.wall_ns
    }

    /// Reads this node's wall clock and returns its run. `now` reads the monotonic clock.
    fn read_own(&self, runs: &mut Runs, now: impl Fn() -> Instant) -> Run {
        let reading = ClockReading {
            sent: now(),
            wall_ns: (self.inner.wall)(),
            received: now(),
        };
        *runs.own.insert(reading.after(runs.own))
    }

    /// Records that a response of `peer`, which arrived just now, contains the wall clock time `wall_ns`. The request was sent at
    /// `sent`.
    pub fn hear(&self, peer: u64, sent: Instant, wall_ns: u64) {
        self.hear_by(now, peer, sent, wall_ns);
    }

    fn hear_by(&self, now: impl Fn() -> Instant, peer: u64, sent: Instant, wall_ns: u64) {
        let reading = ClockReading {
            wall_ns,
            sent,
            received: now(),
        };
        let mut runs = self.inner.runs.lock();
        self.read_own(&mut runs, now);
        let before = runs.others.get(&peer).copied();
        runs.others.insert(peer, reading.after(before));
        drop(runs);
        self.inner.heard.notify_one();
    }

    /// Compares the clock of this node, `me`, with the clocks of the voters. A majority of each voter set in `configs` must
    /// agree.
    pub fn now(&self, me: u64, configs: &[BTreeSet<u64>], tolerance: Duration) -> Now {
        self.now_by(now, me, configs, tolerance)
    }

    fn now_by(
        &self,
        now: impl Fn() -> Instant,
        me: u64,
        configs: &[BTreeSet<u64>],
        tolerance: Duration,
    ) -> Now {
        let mut all = self.inner.runs.lock();
        let own = self.read_own(&mut all, now);
        all.compare((me, own), configs, tolerance)
    }

    /// Returns the clocks of this node, `me`, and of its peers that are certainly more than `tolerance` away from the time of a majority.
    /// If no majority agrees, they are compared with the clock of this node.
    pub fn wrong(
        &self,
        me: u64,
        configs: &[BTreeSet<u64>],
        tolerance: Duration,
    ) -> Vec<WrongClock> {
        self.wrong_by(now, me, configs, tolerance)
    }

    fn wrong_by(
        &self,
        now: impl Fn() -> Instant,
        me: u64,
        configs: &[BTreeSet<u64>],
        tolerance: Duration,
    ) -> Vec<WrongClock> {
        // One lock and one reading serve both steps, so that a pause between them cannot look like a difference.
        let mut all = self.inner.runs.lock();
        let own = self.read_own(&mut all, now);
        let (right_ns, is_outvoted) = match all.compare((me, own), configs, tolerance) {
            Now::Agreed(time_ns) | Now::Outvoted(time_ns) => (time_ns, true),
            Now::Disputed => (own.last.wall_ns, false),
            Now::Unknown => return Vec::new(),
        };
        let others = all.others.iter().map(|(node, run)| (*node, *run));
        let wrong = others.chain([(me, own)]).filter_map(|(node, run)| {
            let (earliest, latest) = run.at(own.last.received)?;
            let ahead_ns = i128::from(right_ns.clamp(earliest, latest)) - i128::from(right_ns);
            (ahead_ns.unsigned_abs() > tolerance.as_nanos()).then_some(WrongClock {
                node,
                ahead_ms: i64::try_from(ahead_ns / 1_000_000).ok()?,
                is_outvoted,
            })
        });
        wrong.collect()
    }

    /// Counts a log entry that was not stamped with this node's time, because the clocks of the nodes disagreed. Logs a warning
    /// at most once a minute.
    pub fn dispute(&self) {
        self.inner.disagreements.fetch_add(1, Ordering::Relaxed);
        let mut complained = self.inner.complained.lock();
        if complained.is_none_or(|before| now() - before >= COMPLAIN_EVERY) {
            *complained = Some(now());
            tracing::warn!(
                wall_ns = self.wall_ns(),
                "the clock of this node differs from the clocks of most other nodes. Log time follows the other clocks; if \
                 those differ too, log time stops and nothing expires. Check the clocks"
            );
        }
    }

    /// Records that the clocks agree again, so that the next disagreement is logged immediately.
    pub fn settle(&self) {
        *self.inner.complained.lock() = None;
    }

    /// Returns the number of log entries since the start that were not stamped with this node's time, because the clocks
    /// disagreed.
    pub fn disputes(&self) -> u64 {
        self.inner.disagreements.load(Ordering::Relaxed)
    }
}

impl Runs {
    /// Compares the clock of node `me`, whose run has just become `own`, with the clocks of the voters.
    fn compare(
        &self,
        (me, own): (u64, Run),
        configs: &[BTreeSet<u64>],
        tolerance: Duration,
    ) -> Now {
        let ClockReading {
            wall_ns,
            received: at,
            ..
        } = own.last;
        let of = |voter: &u64| {
            let run = if *voter == me {
                own
            } else {
                *self.others.get(voter)?
            };
            Some((run, run.at(at)?))
        };
        let tolerance = nanos(tolerance);
        let agree = |time_ns: u64| {
            let allows = |(earliest, latest): (u64, u64)| {
                (earliest.saturating_sub(tolerance)..=latest.saturating_add(tolerance))
                    .contains(&time_ns)
            };
            configs.iter().all(|voters| {
                let agreeing = voters.iter().filter_map(of);
                let agreeing = agreeing.filter(|(_, range)| allows(*range));
                most_at_once(&agreeing.map(|(run, _)| run).collect::<Vec<_>>()) >= majority(voters)
            })
        };
        let known = |voters: &BTreeSet<u64>| voters.iter().filter_map(of).count();
        if configs
            .iter()
            .any(|voters| known(voters) < majority(voters))
        {
            return Now::Unknown;
        }
        if agree(wall_ns) {
            return Now::Agreed(wall_ns);
        }
        let others = configs.iter().flatten().filter_map(of);
        let shown = others.map(|(_, (earliest, _))| earliest);
        match shown.filter(|time_ns| agree(*time_ns)).min() {
            Some(time_ns) => Now::Outvoted(time_ns),
            None => Now::Disputed,
        }
    }
}

/// Clock that provides the time stamps for the log entries of a leader.
pub struct LogClock {
    clocks: Clocks,
    server: WatchReceiverOf<Types, RaftServerMetrics<Types>>,
    tolerance: Duration,
    /// Term in which this node led without knowing the time, and the moment when it first noticed that.
    lost: Mutex<Option<(u64, Instant)>>,
}

impl LogClock {
    /// Returns the log clock of the node whose core is `raft`.
    pub fn new(clocks: Clocks, raft: &Raft, options: &Options) -> LogClock {
        LogClock {
            clocks,
            server: raft.server_metrics(),
            tolerance: options.clock_tolerance,
            lost: Mutex::default(),
        }
    }

    /// Returns whether this node leads.
    pub fn leads(&self) -> bool {
        self.server.borrow_watched().state == ServerState::Leader
    }

    /// Compares this node's clock with the clocks of the current voters.
    pub fn now(&self) -> Now {
        let server = self.server.borrow_watched();
        let configs = server.membership_config.get_joint_config();
        self.clocks.now(server.id, configs, self.tolerance)
    }

    /// Returns the time stamp for a new log entry: the time on which a majority agrees, or zero if there is none. An entry with
    /// stamp zero advances log time by only a nanosecond.
    ///
    /// Without such a time, first waits for the next responses of the voters, which may end the disagreement. The wait ends `limit`
    /// after the agreement was lost. A lasting disagreement therefore delays only the first entries.
    pub async fn stamp_ns(&self, limit: Duration) -> u64 {
        loop {
            let now_ns = match self.now() {
                Now::Agreed(now_ns) => {
                    self.clocks.settle();
                    now_ns
                }
                // Log time must continue to advance here. Otherwise, new idempotency keys would be recorded with an old time, and
                // would later expire too early.
                Now::Outvoted(now_ns) => {
                    self.clocks.dispute();
                    now_ns
                }
                unknown => {
                    let heard = self.clocks.inner.heard.notified();
                    if self.leads()
                        && let until = self.lost_since() + limit
                        && tokio::time::timeout_at(until.into(), heard).await.is_ok()
                    {
                        continue;
                    }
                    if let Now::Disputed = unknown {
                        self.clocks.dispute();
                    }
                    return 0;
                }
            };
            *self.lost.lock() = None;
            return now_ns;
        }
    }

    /// Returns when this leader first noticed that it does not know the time, which is the case now.
    fn lost_since(&self) -> Instant {
        let term = self.server.borrow_watched().vote.leader_id.term;
        let mut lost = self.lost.lock();
        let known = lost.filter(|(under, _)| *under == term);
        lost.insert(known.unwrap_or_else(|| (term, now()))).1
    }
}

impl ClockReading {
    /// Returns the run of a clock after this reading. `before` is its run until then.
    fn after(self, before: Option<Run>) -> Run {
        let width = nanos(self.received - self.sent);
        let range = (self.wall_ns, self.wall_ns.saturating_add(width));
        let new = Run {
            first: self,
            last: self,
            range,
        };
        let Some((run, (earliest, latest))) =
            before.and_then(|run| Some((run, run.at(self.received)?)))
        else {
            return new;
        };
        // The clock showed a time in both ranges, unless it was changed in between.
        let both = (earliest.max(range.0), latest.min(range.1));
        if both.0 > both.1.saturating_add(nanos(STEP_MAX)) {
            return new;
        }
        Run {
            first: run.first,
            range: if both.0 <= both.1 { both } else { range },
            ..new
        }
    }
}

impl Run {
    /// Returns the earliest and the latest time that the clock can show at `at`; `None` if the last reading is too old.
    fn at(&self, at: Instant) -> Option<(u64, u64)> {
        if at.saturating_duration_since(self.last.sent) >= HEARD_WITHIN {
            return None;
        }
        let passed = nanos(at.saturating_duration_since(self.last.received));
        let (earliest, latest) = self.range;
        Some((
            earliest.saturating_add(passed),
            latest.saturating_add(passed),
        ))
    }

    /// Returns whether the clock certainly showed the time of this run from `begin` to `end`.
    fn covers(&self, begin: Instant, end: Instant) -> bool {
        self.first.received <= begin && end <= self.last.sent
    }
}

/// Returns the largest number of runs that certainly have a common moment. If some runs have one, the first end among them is such
/// a moment. A clock that was read only once showed its time at an unknown moment, so the other runs must cover the whole time of
/// that reading.
fn most_at_once(runs: &[Run]) -> usize {
    if mutants::on(Mutant::ClocksInTurn) {
        return runs.len();
    }
    let at_end_of = |run: &Run| {
        let (begin, end) = (run.last.sent, run.last.sent.max(run.first.received));
        let others = runs.iter().filter(|other| !std::ptr::eq(*other, run));
        1 + others.filter(|other| other.covers(begin, end)).count()
    };
    runs.iter().map(at_end_of).max().unwrap_or(0)
}

fn majority(voters: &BTreeSet<u64>) -> usize {
    voters.len() / 2 + 1
}

#[cfg(test)]
mod tests;
