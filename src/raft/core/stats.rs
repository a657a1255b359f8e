//! Counters of a node, and the text format in which it reports its metrics.

use std::fmt::Display;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate_storage::Vote;
use quorate_storage::histogram::{BOUNDS_US, Counted, Histogram};

use crate::core::{
    Agreement, FlushTimes, Permit, Progress, ReadError, ReadLevel, Role, Traffic, WriteError,
    Written,
};

/// A page of metrics in the text format of Prometheus. A metric has a name, a help text, a type and one or more series, which differ
/// in the values of their labels. A metric without any series is left out.
#[derive(Debug, Default)]
pub struct Metrics(String);

/// The value of a series. Without a value, the series is left out.
pub trait Value {
    /// Returns the value as a decimal number.
    fn text(self) -> Option<String>;
}

impl Value for u64 {
    fn text(self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for usize {
    fn text(self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for bool {
    fn text(self) -> Option<String> {
        u64::from(self).text()
    }
}

/// A duration in seconds.
impl Value for Duration {
    fn text(self) -> Option<String> {
        Some(self.as_secs_f64().to_string())
    }
}

impl<V: Value> Value for Option<V> {
    fn text(self) -> Option<String> {
        self?.text()
    }
}

impl Metrics {
    /// Adds a metric without labels.
    pub fn value(&mut self, name: &str, help: &str, value: impl Value) {
        self.series(name, help, [], [([""; 0], value)]);
    }

    /// Adds a metric with one series for each element of `rows`, which contains the values of the `labels`. The name of a counter,
    /// which only goes up, ends with `_total`. All other metrics are gauges.
    pub fn series<const N: usize, L: Display, V: Value>(
        &mut self,
        name: &str,
        help: &str,
        labels: [&str; N],
        rows: impl IntoIterator<Item = ([L; N], V)>,
    ) {
        let kind = match name.ends_with("_total") {
            true => "counter",
            false => "gauge",
        };
        let mut head = format!("# HELP {name} {help}\n# TYPE {name} {kind}\n");
        for (values, value) in rows {
            if let Some(value) = value.text() {
                self.0.push_str(&std::mem::take(&mut head));
                self.add(name, &pairs(labels, values), value);
            }
        }
    }

    /// Adds a histogram of durations with one series for each element of `rows`, which contains the values of the `labels`.
    pub fn histogram<const N: usize, L: Display>(
        &mut self,
        name: &str,
        help: &str,
        labels: [&str; N],
        rows: impl IntoIterator<Item = ([L; N], Counted)>,
    ) {
        let mut head = format!("# HELP {name} {help}\n# TYPE {name} histogram\n");
        for (values, counted) in rows {
            self.0.push_str(&std::mem::take(&mut head));
            let labels = pairs(labels, values);
            let seconds = |bound: u64| Duration::from_micros(bound).as_secs_f64().to_string();
            let buckets = BOUNDS_US.map(seconds).into_iter().zip(counted.up_to);
            for (bound, count) in buckets.chain([("+Inf".to_owned(), counted.count)]) {
                let labels = [&labels[..], &pairs(["le"], [bound])].concat();
                self.add(&format!("{name}_bucket"), &labels, count);
            }
            let sum = counted.sum.as_secs_f64();
            self.add(&format!("{name}_sum"), &labels, sum);
            self.add(&format!("{name}_count"), &labels, counted.count);
        }
    }

    fn add(&mut self, name: &str, labels: &[String], value: impl Display) {
        let line = match labels {
            [] => format!("{name} {value}\n"),
            _ => format!("{name}{{{}}} {value}\n", labels.join(",")),
        };
        self.0.push_str(&line);
    }

    /// Returns the whole page.
    pub fn text(self) -> String {
        self.0
    }
}

/// Returns the labels with their values. Prometheus escapes quotes and backslashes as Rust does.
fn pairs<const N: usize, L: Display>(labels: [&str; N], values: [L; N]) -> Vec<String> {
    let pairs = labels.iter().zip(values);
    pairs
        .map(|(label, value)| format!("{label}={:?}", value.to_string()))
        .collect()
}

/// Returns a row for each of `counters`. The elements of `names` are the values of their label.
pub fn rows<const N: usize>(
    names: [&'static str; N],
    counters: &[AtomicU64; N],
) -> impl Iterator<Item = ([&'static str; 1], u64)> {
    let counts = counters.iter().map(|counter| counter.load(Relaxed));
    names.map(|name| [name]).into_iter().zip(counts)
}

impl Role {
    /// All roles.
    pub const ALL: [Role; 5] = [
        Role::Leader,
        Role::Follower,
        Role::Candidate,
        Role::Learner,
        Role::Stopped,
    ];

    /// Returns the name of the role in answers and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Learner => "learner",
            Role::Stopped => "stopped",
        }
    }
}

impl ReadLevel {
    const ALL: [ReadLevel; 3] = [ReadLevel::Leader, ReadLevel::Lease, ReadLevel::Follower];

    /// Returns the name of the level in answers and metrics.
    pub fn name(self) -> &'static str {
        match self {
            ReadLevel::Leader => "leader",
            ReadLevel::Lease => "lease",
            ReadLevel::Follower => "follower",
        }
    }
}

impl Agreement {
    /// Returns the name of the result in answers and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Agreement::Agrees => "agrees",
            Agreement::Differs => "differs",
            Agreement::Disputed => "disputed",
            Agreement::Unknown => "unknown",
        }
    }
}

/// Counters of the requests to this node and of the node's own actions. [`Counters::show`] names the positions in the arrays. All
/// accesses use relaxed ordering, because the values are used only for monitoring.
#[derive(Debug, Default)]
pub struct Counters {
    /// Writes by their result.
    writes: [AtomicU64; 8],
    /// Writes that had no effect, because an earlier one had the same idempotency key.
    replays: AtomicU64,
    /// Permitted reads, by requested level and then by the level at which the read was permitted.
    reads: [[AtomicU64; 3]; 3],
    /// Refused reads by reason.
    reads_refused: [AtomicU64; 5],
    /// Leaders that this node has seen.
    leaders: AtomicU64,
    /// Elections with this node as a candidate: those that it won, and the others.
    elections: [AtomicU64; 2],
    /// Comparisons between the state of this node and the states of the other nodes, by result.
    comparisons: [AtomicU64; Agreement::ALL.len()],
    pub flushes: FlushTimes,
    /// Waiting time of the first command in each log entry, until the entry was proposed.
    pub queued: Histogram,
    /// Time from the proposal of an entry until it was committed and applied.
    pub committed: Histogram,
    /// Traffic with each peer.
    pub peers: Traffic,
}

impl Counters {
    /// Counts a write by its result.
    pub fn wrote(&self, result: &Result<Written, WriteError>) {
        if result.as_ref().is_ok_and(|written| written.replayed) {
            self.replays.fetch_add(1, Relaxed);
        }
        let place = match result {
            Ok(_) => 0,
            Err(WriteError::NotLeader(_)) => 1,
            Err(WriteError::Overloaded { .. }) => 2,
            Err(WriteError::Expired) => 3,
            Err(WriteError::NotReady(_) | WriteError::UpgradePending(_)) => 4,
            Err(WriteError::TooLarge { .. }) => 5,
            Err(WriteError::Unknown(_)) => 6,
            Err(WriteError::NoRoom(_)) => 7,
        };
        self.writes[place].fetch_add(1, Relaxed);
    }

    /// Counts a read that was requested at `level`, by its result.
    pub fn read(&self, level: ReadLevel, result: &Result<Permit, ReadError>) {
        let counter = match result {
            Ok(permit) => &self.reads[level as usize][permit.effective as usize],
            Err(ReadError::NotLeader(_)) => &self.reads_refused[0],
            Err(ReadError::Timeout) => &self.reads_refused[1],
            Err(ReadError::NotReady(_)) => &self.reads_refused[2],
            Err(ReadError::TooOld { .. }) => &self.reads_refused[3],
            Err(ReadError::IndexNotReached { .. }) => &self.reads_refused[4],
        };
        counter.fetch_add(1, Relaxed);
    }

    /// Counts leaders and elections when node `me` saves `vote`. `before` is the vote that `me` had saved until then. A committed
    /// vote means that the node in it has become the leader. An uncommitted vote for `me` means that `me` stands for election.
    /// The core saves each vote only once, so no event is counted twice.
    pub fn voted(&self, me: u64, before: Option<Vote>, vote: Vote) {
        if vote.committed {
            self.leaders.fetch_add(1, Relaxed);
        }
        if vote.committed && vote.node == me {
            self.elections[0].fetch_add(1, Relaxed);
        } else if before.is_some_and(|before| before.node == me && !before.committed) {
            self.elections[1].fetch_add(1, Relaxed);
        }
    }

    /// Counts a comparison between the state of this node and the states of the other nodes, by its result.
    pub fn compared(&self, agreement: Agreement) {
        self.comparisons[agreement as usize].fetch_add(1, Relaxed);
    }

    /// Adds the counters to `page`, except the traffic with the peers.
    pub fn show(&self, page: &mut Metrics) {
        let outcomes = [
            "applied",
            "not_leader",
            "overloaded",
            "expired",
            "not_ready",
            "too_large",
            "unknown",
            "no_room",
        ];
        page.series(
            "quorate_proposals_total",
            "Writes that clients sent to this node for proposal, by outcome. Writes refused by the ledger count as applied.",
            ["outcome"],
            rows(outcomes, &self.writes),
        );
        page.value(
            "quorate_idempotency_replays_total",
            "Applied writes that had no effect, because an earlier write had the same idempotency key.",
            self.replays.load(Relaxed),
        );
        page.histogram(
            "quorate_write_stage_seconds",
            "Time that the first write of an entry waited to be proposed, and time from the proposal until the entry was applied.",
            ["stage"],
            [(["queue"], self.queued.read()), (["commit"], self.committed.read())],
        );
        let pairs = ReadLevel::ALL
            .into_iter()
            .flat_map(|asked| ReadLevel::ALL.map(|reached| (asked, reached)));
        let reads = pairs.map(|(asked, reached)| {
            let count = self.reads[asked as usize][reached as usize].load(Relaxed);
            let count = Some(count).filter(|count| asked == reached || *count > 0);
            ([asked.name(), reached.name()], count)
        });
        page.series(
            "quorate_reads_total",
            "Reads that this node permitted, by requested and effective consistency level.",
            ["consistency_requested", "consistency_effective"],
            reads,
        );
        let reasons = [
            "not_leader",
            "timeout",
            "not_ready",
            "too_old",
            "index_not_reached",
        ];
        page.series(
            "quorate_reads_refused_total",
            "Reads that this node refused, by reason.",
            ["reason"],
            rows(reasons, &self.reads_refused),
        );
        page.value(
            "quorate_raft_leader_changes_total",
            "Leaders seen by this node, including itself. A node that is elected again counts again.",
            self.leaders.load(Relaxed),
        );
        page.series(
            "quorate_raft_elections_total",
            "Finished elections with this node as a candidate, by result.",
            ["result"],
            rows(["won", "lost"], &self.elections),
        );
        page.series(
            "quorate_state_hash_checks_total",
            "Comparisons of this node's state with the states of the other nodes, by result.",
            ["result"],
            rows(Agreement::ALL.map(Agreement::name), &self.comparisons),
        );
    }
}

/// Statistics of a node's snapshots and snapshot transfers.
#[derive(Clone, Debug, Default)]
pub struct SnapshotStats {
    /// Snapshots that this node made.
    pub made: u64,
    /// Failed attempts to make a snapshot.
    pub failed: u64,
    /// Snapshots that this node received from a leader and installed.
    pub installed: u64,
    /// Total time that this node took to make snapshots.
    pub took: Duration,
    /// Time that this node took to make its last snapshot.
    pub last_took: Duration,
    /// Log index of the last entry in the current snapshot.
    pub index: Option<u64>,
    /// Size of the current snapshot's files, in bytes. Most of these files are shared with the state and take no extra disk
    /// space.
    pub bytes: u64,
    /// Progress of the transfers to other nodes.
    pub sending: Vec<Progress>,
    /// Progress of the transfer from another node, if one is running.
    pub receiving: Option<Progress>,
    /// Bytes of snapshot files that this node has sent since it started.
    pub sent_bytes: u64,
    /// Bytes of snapshot files that this node has received since it started.
    pub received_bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn votes_that_are_written_down_tell_of_elections_and_leaders() {
        let counters = Counters::default();
        let mut before = None;
        // Node 1 wins the election in term 1, follows node 2, loses two elections, votes for node 3, and follows node 3.
        for (term, node, committed) in [
            (1, 1, false),
            (1, 1, true),
            (2, 2, false),
            (2, 2, true),
            (3, 1, false),
            (4, 1, false),
            (5, 3, false),
            (5, 3, true),
        ] {
            let vote = Vote {
                term,
                node,
                committed,
            };
            counters.voted(1, before, vote);
            before = Some(vote);
        }
        let mut page = Metrics::default();
        counters.show(&mut page);
        let page = page.text();
        for line in [
            "quorate_raft_elections_total{result=\"won\"} 1",
            "quorate_raft_elections_total{result=\"lost\"} 2",
            "quorate_raft_leader_changes_total 3",
        ] {
            assert!(page.lines().any(|known| known == line), "{line}\n{page}");
        }
    }

    #[test]
    fn metrics_are_written_as_prometheus_reads_them() {
        let mut page = Metrics::default();
        page.value("a_bytes", "Some \"help\".", 3_u64);
        page.series("b_total", "More.", ["kind"], [(["x\"y"], true)]);
        page.value("c", "The value is unknown.", None::<u64>);
        let mut counted = Counted {
            count: 2,
            sum: Duration::from_millis(1500),
            ..Counted::default()
        };
        counted.up_to[15] = 1;
        page.histogram("d_seconds", "Times.", ["route"], [(["/"], counted)]);
        let text = page.text();
        for line in [
            "# HELP a_bytes Some \"help\".",
            "# TYPE a_bytes gauge",
            "a_bytes 3",
            "# TYPE b_total counter",
            "b_total{kind=\"x\\\"y\"} 1",
            "# TYPE d_seconds histogram",
            "d_seconds_bucket{route=\"/\",le=\"0.0001\"} 0",
            "d_seconds_bucket{route=\"/\",le=\"10\"} 1",
            "d_seconds_bucket{route=\"/\",le=\"+Inf\"} 2",
            "d_seconds_sum{route=\"/\"} 1.5",
            "d_seconds_count{route=\"/\"} 2",
        ] {
            assert!(text.lines().any(|known| known == line), "{line}\n{text}");
        }
        assert!(!text.contains(" c "), "{text}");
    }
}
