//! Counters of the writes, reads and elections of a node, and the names that serve as their labels.

use quorate_storage::Vote;
use quorate_storage::histogram::Histogram;
use quorate_storage::metrics::{CounterFamily, IntCounter, Metrics, counter};

use crate::core::{
    Agreement, FlushTimes, Permit, ReadError, ReadLevel, Role, Traffic, WriteError, Written,
};

impl Role {
    /// All roles.
    pub const ALL: [Role; 5] = [
        Role::Leader,
        Role::Follower,
        Role::Candidate,
        Role::Learner,
        Role::Stopped,
    ];

    /// Returns the name of the role in responses and metrics.
    #[inline]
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

    /// Returns the name of the level in responses and metrics.
    #[inline]
    pub fn name(self) -> &'static str {
        match self {
            ReadLevel::Leader => "leader",
            ReadLevel::Lease => "lease",
            ReadLevel::Follower => "follower",
        }
    }
}

impl Agreement {
    /// Returns the name of the result in responses and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Agreement::Agrees => "agrees",
            Agreement::Differs => "differs",
            Agreement::Disputed => "disputed",
            Agreement::Unknown => "unknown",
        }
    }
}

/// Writes by their outcome.
#[derive(Debug)]
struct WriteOutcomes {
    applied: IntCounter,
    not_leader: IntCounter,
    overloaded: IntCounter,
    expired: IntCounter,
    not_ready: IntCounter,
    too_large: IntCounter,
    unknown: IntCounter,
    no_room: IntCounter,
    family: CounterFamily<1>,
}

impl WriteOutcomes {
    fn new() -> WriteOutcomes {
        let mut family = CounterFamily::new(
            "quorate_proposals_total",
            "Writes that clients sent to this node for proposal, by outcome. Writes refused by the ledger count as applied.",
            ["outcome"],
        );
        WriteOutcomes {
            applied: family.create(["applied"]),
            not_leader: family.create(["not_leader"]),
            overloaded: family.create(["overloaded"]),
            expired: family.create(["expired"]),
            not_ready: family.create(["not_ready"]),
            too_large: family.create(["too_large"]),
            unknown: family.create(["unknown"]),
            no_room: family.create(["no_room"]),
            family,
        }
    }
}

/// Refused reads by reason.
#[derive(Debug)]
struct ReadRefusals {
    not_leader: IntCounter,
    timeout: IntCounter,
    not_ready: IntCounter,
    too_old: IntCounter,
    index_not_reached: IntCounter,
    family: CounterFamily<1>,
}

impl ReadRefusals {
    fn new() -> ReadRefusals {
        let mut family = CounterFamily::new(
            "quorate_reads_refused_total",
            "Reads that this node refused, by reason.",
            ["reason"],
        );
        ReadRefusals {
            not_leader: family.create(["not_leader"]),
            timeout: family.create(["timeout"]),
            not_ready: family.create(["not_ready"]),
            too_old: family.create(["too_old"]),
            index_not_reached: family.create(["index_not_reached"]),
            family,
        }
    }
}

/// Elections with this node as a candidate, by result.
#[derive(Debug)]
struct Elections {
    won: IntCounter,
    lost: IntCounter,
    family: CounterFamily<1>,
}

impl Elections {
    fn new() -> Elections {
        let mut family = CounterFamily::new(
            "quorate_raft_elections_total",
            "Finished elections with this node as a candidate, by result.",
            ["result"],
        );
        Elections {
            won: family.create(["won"]),
            lost: family.create(["lost"]),
            family,
        }
    }
}

/// Comparisons of this node's state with the states of the other nodes, by result.
#[derive(Debug)]
struct Comparisons {
    agrees: IntCounter,
    differs: IntCounter,
    disputed: IntCounter,
    unknown: IntCounter,
    family: CounterFamily<1>,
}

impl Comparisons {
    fn new() -> Comparisons {
        let mut family = CounterFamily::new(
            "quorate_state_hash_checks_total",
            "Comparisons of this node's state with the states of the other nodes, by result.",
            ["result"],
        );
        Comparisons {
            agrees: family.create([Agreement::Agrees.name()]),
            differs: family.create([Agreement::Differs.name()]),
            disputed: family.create([Agreement::Disputed.name()]),
            unknown: family.create([Agreement::Unknown.name()]),
            family,
        }
    }
}

/// One value for each read level.
#[derive(Debug)]
struct ByReadLevel<T> {
    leader: T,
    lease: T,
    follower: T,
}

impl<T> ByReadLevel<T> {
    fn new(mut create: impl FnMut(ReadLevel) -> T) -> ByReadLevel<T> {
        ByReadLevel {
            leader: create(ReadLevel::Leader),
            lease: create(ReadLevel::Lease),
            follower: create(ReadLevel::Follower),
        }
    }

    fn at(&self, level: ReadLevel) -> &T {
        match level {
            ReadLevel::Leader => &self.leader,
            ReadLevel::Lease => &self.lease,
            ReadLevel::Follower => &self.follower,
        }
    }
}

/// Counters of the requests to this node and of the node's own actions.
#[derive(Debug)]
pub struct Counters {
    writes: WriteOutcomes,
    replays: IntCounter,
    /// Permitted reads, by requested level and then by effective level.
    reads: ByReadLevel<ByReadLevel<IntCounter>>,
    reads_refused: ReadRefusals,
    leaders: IntCounter,
    elections: Elections,
    comparisons: Comparisons,
    pub flushes: FlushTimes,
    /// Waiting time of the first command in each log entry, until the entry was proposed.
    pub queued: Histogram,
    /// Time from the proposal of an entry until it was committed and applied.
    pub committed: Histogram,
    /// Traffic with each peer.
    pub peers: Traffic,
}

impl Default for Counters {
    fn default() -> Counters {
        let mut reads = CounterFamily::new(
            "quorate_reads_total",
            "Reads that this node permitted, by requested and effective consistency level.",
            ["consistency_requested", "consistency_effective"],
        );
        let replays = counter(
            "quorate_idempotency_replays_total",
            "Applied writes that had no effect, because an earlier write had the same idempotency key.",
        );
        let leaders = counter(
            "quorate_raft_leader_changes_total",
            "Leaders seen by this node, including itself. A node that is elected again counts again.",
        );
        Counters {
            writes: WriteOutcomes::new(),
            replays,
            reads: ByReadLevel::new(|requested| {
                ByReadLevel::new(|effective| reads.create([requested.name(), effective.name()]))
            }),
            reads_refused: ReadRefusals::new(),
            leaders,
            elections: Elections::new(),
            comparisons: Comparisons::new(),
            flushes: FlushTimes::default(),
            queued: Histogram::default(),
            committed: Histogram::default(),
            peers: Traffic::default(),
        }
    }
}

impl Counters {
    /// Counts a write by its result.
    #[inline]
    pub fn wrote(&self, result: &Result<Written, WriteError>) {
        if result.as_ref().is_ok_and(|written| written.replayed) {
            self.replays.inc();
        }
        let counter = match result {
            Ok(_) => &self.writes.applied,
            Err(WriteError::NotLeader(_)) => &self.writes.not_leader,
            Err(WriteError::Overloaded { .. }) => &self.writes.overloaded,
            Err(WriteError::Expired) => &self.writes.expired,
            Err(WriteError::NotReady(_) | WriteError::UpgradePending(_)) => &self.writes.not_ready,
            Err(WriteError::TooLarge { .. }) => &self.writes.too_large,
            Err(WriteError::Unknown(_)) => &self.writes.unknown,
            Err(WriteError::NoRoom(_)) => &self.writes.no_room,
        };
        counter.inc();
    }

    /// Counts a read that was requested at `level`, by its result.
    #[inline]
    pub fn read(&self, level: ReadLevel, result: &Result<Permit, ReadError>) {
        let counter = match result {
            Ok(permit) => self.reads.at(level).at(permit.effective),
            Err(ReadError::NotLeader(_)) => &self.reads_refused.not_leader,
            Err(ReadError::Timeout) => &self.reads_refused.timeout,
            Err(ReadError::NotReady(_)) => &self.reads_refused.not_ready,
            Err(ReadError::TooOld { .. }) => &self.reads_refused.too_old,
            Err(ReadError::IndexNotReached { .. }) => &self.reads_refused.index_not_reached,
        };
        counter.inc();
    }

    /// Counts leaders and elections when node `me` saves `vote`. `before` is the vote that `me` had saved until then. A committed
    /// vote means that the node in it has become the leader. An uncommitted vote for `me` means that `me` stands for election.
    /// The core saves each vote only once, so no event is counted twice.
    pub fn voted(&self, me: u64, before: Option<Vote>, vote: Vote) {
        if vote.committed {
            self.leaders.inc();
        }
        if vote.committed && vote.node == me {
            self.elections.won.inc();
        } else if before.is_some_and(|before| before.node == me && !before.committed) {
            self.elections.lost.inc();
        }
    }

    /// Counts a comparison between the state of this node and the states of the other nodes, by its result.
    pub fn compared(&self, agreement: Agreement) {
        let counter = match agreement {
            Agreement::Agrees => &self.comparisons.agrees,
            Agreement::Differs => &self.comparisons.differs,
            Agreement::Disputed => &self.comparisons.disputed,
            Agreement::Unknown => &self.comparisons.unknown,
        };
        counter.inc();
    }

    /// Adds the counters to `page`, except the traffic with the peers.
    pub fn show(&self, page: &mut Metrics) {
        page.add(self.writes.family.all());
        page.add([&self.replays]);
        page.histogram(
            "quorate_write_stage_seconds",
            "Time that the first write of an entry waited to be proposed, and time from the proposal until the entry was applied.",
            ["stage"],
            [(["queue"], self.queued.read()), (["commit"], self.committed.read())],
        );
        let mut reads = Vec::new();
        for requested in ReadLevel::ALL {
            for effective in ReadLevel::ALL {
                let counter = self.reads.at(requested).at(effective);
                // Most pairs of different levels never occur.
                if requested == effective || counter.get() > 0 {
                    reads.push(counter);
                }
            }
        }
        page.add(reads);
        page.add(self.reads_refused.family.all());
        page.add([&self.leaders]);
        page.add(self.elections.family.all());
        page.add(self.comparisons.family.all());
    }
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
}
