//! Public types of the consensus layer: members, the status of a node, requested changes, their results and errors, and the reports of
//! background tasks.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use quorate_machine::Reply;
use quorate_storage::LogId;

/// A member of the cluster and its addresses.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub struct Member {
    /// Address of the member's peer listener, as `host:port`.
    pub peer_addr: String,
    /// Base URL of the member's client listener, such as `http://127.0.0.1:7001`.
    pub client_url: String,
    /// Random id of the member's data directory ([`Identity::node_uuid`](quorate_storage::identity::Identity::node_uuid)). Empty
    /// until a node has asked the member for it.
    pub uuid: String,
    /// All node ids up to this one count as used, so a new node must have a larger id. When the member with the largest id is
    /// removed, this field of a remaining member stores that id, so that no new node can get it.
    pub ids_upto: u64,
    /// Set while the member is being removed. If the leader fails during the removal, the next leader sees this mark and
    /// completes the removal.
    pub leaving: bool,
    /// Epoch of the cluster; zero stands for the first epoch. See [`crate::core::types::epoch`]. Nodes do not send the
    /// epoch to each other as part of a `Member`, because it describes the cluster and not the node.
    #[serde(skip)]
    pub epoch: u64,
    /// Set if the member is a permanent replica, which never gets a vote. Only the membership in the log contains this field.
    #[serde(skip)]
    pub replica: bool,
}

impl Member {
    /// Returns whether `other` has the same addresses.
    pub fn is_reached_as(&self, other: &Member) -> bool {
        (&self.peer_addr, &self.client_url) == (&other.peer_addr, &other.client_url)
    }
}

/// Time that each stage of a write took. The stages `fsync` and `replicate` overlap, because this node writes the entry to its
/// disk while the other nodes receive it.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteStages {
    /// Time from the arrival of the command until it was proposed.
    pub queue: Duration,
    /// Time from the proposal until this node had the entry on its disk.
    pub fsync: Duration,
    /// Time from the proposal until a majority had the entry on disk.
    pub replicate: Duration,
    /// Time between the moment when a majority had the entry on disk and the moment when this node had applied the entry.
    pub apply: Duration,
}

/// A committed and applied command.
#[derive(Clone, Debug)]
pub struct Written {
    /// Id of the log entry that contains the command.
    pub log_id: LogId,
    /// Log index of the entry through which the command took effect. This is the index of `log_id`, or an earlier one if
    /// `replayed` is set.
    pub index: u64,
    /// Set if an earlier command with the same idempotency key had already been applied. `reply` is then the reply to that
    /// command.
    pub replayed: bool,
    /// Position of the command within the entry.
    pub command: u32,
    /// Reply of the state machine to the command.
    pub reply: Reply,
    /// Time that each stage took.
    pub stages: WriteStages,
}

/// Reason why a write has no reply. The variant tells the caller whether the command may have been applied.
#[derive(Clone, Debug, thiserror::Error)]
pub enum WriteError {
    /// This node is not the leader, so the command is not applied. Contains the leader, if known.
    #[error("this node is not the leader")]
    NotLeader(Option<(u64, Member)>),
    /// A limit on waiting writes was reached, so the command is not applied.
    #[error("too many writes are waiting: {limit}")]
    Overloaded {
        /// Limit that was reached, with the name and value of its setting.
        limit: String,
    },
    /// The deadline passed before the command was proposed, so the command is not applied.
    #[error("the deadline passed before the command was proposed")]
    Expired,
    /// The command is not applied, because the node is stopping, is not a member yet, or refuses proposals. A node refuses
    /// proposals if the states of the nodes differ, for example.
    #[error("not ready: {0}")]
    NotReady(String),
    /// Too little disk space is free, so the command is not applied. The text names the nodes concerned.
    #[error("{0}")]
    NoRoom(String),
    /// The command is newer than some of the nodes, so it is not applied. The text names these nodes.
    #[error("{0}")]
    UpgradePending(String),
    /// The command exceeds the maximum size of a log entry, so it is not applied.
    #[error("the command needs {len} bytes, but a log entry can have at most {max}")]
    TooLarge {
        /// Size that the log entry would have, in bytes.
        len: usize,
        /// Maximum size of a log entry, in bytes.
        max: usize,
    },
    /// The command was proposed, but its outcome is unknown: it may be applied now, later or never.
    #[error("outcome unknown: {0}")]
    Unknown(String),
}

/// Role of a node in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Leads the cluster.
    Leader,
    /// Follows the leader and has a vote.
    Follower,
    /// Stands for election as leader.
    Candidate,
    /// Follows the leader without a vote.
    Learner,
    /// The consensus core of the node has stopped.
    Stopped,
}

/// A member as this node sees it.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    /// Node id.
    pub id: u64,
    /// Addresses and other attributes of the member.
    pub member: Member,
    /// Set if the member has a vote.
    pub voter: bool,
    /// On the leader: last log index that is known to be on the member's disk.
    pub matched: Option<u64>,
    /// On the leader: time since the member last acknowledged a message.
    pub last_ack: Option<Duration>,
    /// Snapshot transfer from this node to the member, if one is running.
    pub snapshot: Option<Progress>,
    /// On the leader: last log index that the member has applied, as it reported.
    pub applied: Option<u64>,
    /// On the leader: proven upper bound on the age of the member's state.
    pub staleness: Option<Duration>,
    /// On the leader: round-trip time of the last heartbeat that the member answered.
    pub round_trip: Option<Duration>,
}

impl MemberStatus {
    /// Returns the name of the member's role: `voter`, `learner`, or `replica` for a permanent replica.
    pub fn role(&self) -> &'static str {
        match (self.voter, self.member.replica) {
            (true, _) => "voter",
            (false, false) => "learner",
            (false, true) => "replica",
        }
    }
}

/// The id and the epoch of a cluster. A restore or a recovery begins a new lineage, which can lack some writes that were
/// acknowledged earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lineage {
    /// First four bytes of the cluster id.
    pub cluster: u32,
    /// Epoch of the cluster.
    pub epoch: u64,
}

/// Summary of the [`Status`] of a node, included in every response to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// Node id of this node.
    pub node: u64,
    /// Role of this node.
    pub role: Role,
    /// Current leader, if known, and the base URL of its client listener.
    pub leader: Option<(u64, String)>,
    /// Current term of this node.
    pub term: u64,
    /// Last log index that this node knows to be committed.
    pub committed_index: Option<u64>,
    /// Lineage of the cluster; `None` if this node belongs to no cluster yet.
    pub history: Option<Lineage>,
}

/// This node's view of itself and of the cluster. Reading it does not slow down consensus.
#[derive(Clone, Debug)]
pub struct Status {
    /// Node id of this node.
    pub node: u64,
    /// Id of the cluster; `None` if this node belongs to no cluster yet.
    pub cluster_id: Option<String>,
    /// Epoch of the cluster. It is 1 in a cluster that was formed from new nodes, and grows by one with each recovery or restore.
    /// Zero if this node belongs to no cluster yet.
    pub epoch: u64,
    /// Role of this node.
    pub role: Role,
    /// Current leader, if known.
    pub leader: Option<(u64, Member)>,
    /// Current term of this node.
    pub term: u64,
    /// Last index in this node's log.
    pub last_log_index: Option<u64>,
    /// Last log index that this node knows to be committed.
    pub committed_index: Option<u64>,
    /// Last log index that this node has applied.
    pub applied_index: Option<u64>,
    /// Last index that was purged from this node's log. A node that lacks this entry needs a snapshot.
    pub purged_index: Option<u64>,
    /// On a leader: time since a quorum last acknowledged its leadership.
    pub quorum_ack_age: Option<Duration>,
    /// On a leader: time since it became leader in this term.
    pub leading: Option<Duration>,
    /// Time since the last contact with a leader. Zero on the leader itself, `None` if there was no contact since the start.
    pub last_contact: Option<Duration>,
    /// Set once this node has applied all entries that were committed before it started. Reads are served only from then on.
    pub recovered: bool,
    /// All members of the cluster, both voters and learners, in the order of their ids.
    pub members: Vec<MemberStatus>,
    /// Number of log entries since the start that this node, as the leader, could not stamp with the time of its own clock. The
    /// leader cannot use its own time if no majority of the voters agrees with it. If a majority agrees on another time, the
    /// entry carries that time. If no majority agrees on any time, the time in the log stands still, and no idempotency key
    /// expires.
    pub clock_disputes: u64,
    /// Snapshot transfer from a leader to this node, if one is running.
    pub receiving: Option<Progress>,
    /// Set while a change of voters is in progress. Until the change is complete, a decision needs a majority of the old voters
    /// and a majority of the new ones.
    pub changing: bool,
    /// Smallest id that a new node may have; zero if this node belongs to no cluster yet.
    pub next_id: u64,
    /// On a leader: reason why it refuses all writes, or only those that add data. `None` if it accepts all writes.
    pub writes_refused: Option<String>,
    /// On a leader: reason why the cluster cannot use new commands yet, although this node knows them.
    pub upgrade: Option<String>,
    /// Reason why this node is not a member, set once this is certain. Either this node was removed, or its id belongs to a
    /// member with another data directory.
    pub removed: Option<String>,
    /// Fault that forces this node to stop, if there is one.
    pub fault: Option<String>,
}

/// Result of forming a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initialized {
    /// The cluster was formed by this request.
    Formed,
    /// The cluster had been formed before, with the same members.
    Already,
}

/// Result of a leadership transfer: the leader after the transfer, and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transferred {
    /// Node id of the leader.
    pub leader: u64,
    /// Term of that leader.
    pub term: u64,
    /// Set if leadership moved to another node.
    pub moved: bool,
}

/// A change of the membership. Changes are idempotent: a request for a change that is already in effect succeeds and changes
/// nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a new node as a learner. The node must never have been a member before.
    Add {
        /// Id of the new node, larger than any id used before.
        id: u64,
        /// Addresses of the new node.
        member: Member,
    },
    /// Changes the addresses of a member.
    Move {
        /// Node id of the member.
        id: u64,
        /// New addresses of the member.
        member: Member,
    },
    /// Makes a learner a voter.
    Promote {
        /// Node id of the learner.
        id: u64,
        /// Maximum number of log entries that the learner may lack; `None` for the default.
        lag_max: Option<u64>,
        /// Skips the checks that the learner has caught up and that a majority of the new voters is healthy.
        force: bool,
    },
    /// Makes a voter a learner.
    Demote {
        /// Node id of the voter.
        id: u64,
        /// Skips the check that a majority of the remaining voters is healthy.
        force: bool,
    },
    /// Removes a member from the cluster for good.
    Remove {
        /// Node id of the member.
        id: u64,
        /// Skips the check that a majority of the remaining voters is healthy.
        force: bool,
    },
    /// Makes a learner a voter and removes an old voter from the cluster, in a single change.
    Replace {
        /// Node id of the voter to be removed.
        old: u64,
        /// Node id of the learner that replaces the voter.
        new: u64,
        /// Maximum number of log entries that the learner may lack; `None` for the default.
        lag_max: Option<u64>,
        /// Skips the checks that the learner has caught up and that a majority of the new voters is healthy.
        force: bool,
    },
}

impl fmt::Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberChange::Add { id, member } if member.replica => {
                write!(f, "add the permanent replica {id} at {member}")
            }
            MemberChange::Add { id, member } => write!(f, "add node {id} at {member}"),
            MemberChange::Move { id, member } => {
                write!(f, "set the addresses of node {id} to {member}")
            }
            MemberChange::Promote { id, .. } => write!(f, "give node {id} a vote"),
            MemberChange::Demote { id, .. } => write!(f, "remove the vote of node {id}"),
            MemberChange::Remove { id, .. } => write!(f, "remove node {id}"),
            MemberChange::Replace { old, new, .. } => {
                write!(f, "replace node {old} with node {new}")
            }
        }
    }
}

/// Result of a [`MemberChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changed {
    /// The membership was changed by this request. Contains the log index of the new membership.
    Now(u64),
    /// Nothing was changed, because the requested membership was already in effect.
    Before,
}

/// Reason why a cluster was not formed, its membership was not changed, or its leadership was not transferred.
#[derive(Clone, Debug, thiserror::Error)]
pub enum MemberError {
    /// The cluster had been formed before, with other members.
    #[error("this node already belongs to {0}")]
    AlreadyInitialized(String),
    /// The list of members is invalid. For example, it is empty, does not contain this node, or contains an address twice.
    #[error("{0}")]
    Invalid(String),
    /// The cluster could not be formed because of a fault of this node, or no leader was elected in time.
    #[error("{0}")]
    Failed(String),
    /// This node is not the leader. Contains the leader, if known.
    #[error("this node is not the leader")]
    NotLeader(Option<(u64, Member)>),
    /// The node to be changed, or to become the leader, is not a member of the cluster.
    #[error("node {0} is not a member of this cluster")]
    NoSuchMember(u64),
    /// The node to be replaced, or to become the leader, is not a voter.
    #[error("node {0} is not a voter")]
    NoVoter(u64),
    /// The node is a permanent replica, which never gets a vote.
    #[error(
        "node {0} is a permanent replica, which never gets a vote: remove it, and add a new node without the mark `replica`"
    )]
    Replica(u64),
    /// A node does not know the cluster version that it would need.
    #[error("{0}")]
    TooOld(String),
    /// The node is already a member with other addresses, another member has one of the addresses, or the replacement is already
    /// a voter.
    #[error("{0}")]
    Exists(String),
    /// The id was used before, or it is much larger than all used ids. New ids must be larger than all used ones, so the skipped
    /// ids could never be used.
    #[error("{0}")]
    IdUsed(String),
    /// The change would leave the cluster without a voter.
    #[error("node {0} is the only voter")]
    LastVoter(u64),
    /// Another membership change is not complete yet, so this one was not made.
    #[error("{0}")]
    InProgress(String),
    /// The node lacks too many log entries to become a voter, so nothing was changed.
    #[error("{0}")]
    NotCaughtUp(String),
    /// After the change, no majority of the voters would be available. Nothing was changed.
    #[error("{0}")]
    QuorumLost(String),
    /// The node does not answer at its address, or another node answers there.
    #[error("{0}")]
    PeerUnreachable(String),
    /// The node belongs to another cluster.
    #[error("{0}")]
    PeerInOtherCluster(String),
    /// No other node can take over leadership now. Nothing was changed.
    #[error("{0}")]
    NoHeir(String),
    /// This node is stopping, has a fault, or could not confirm that it still leads. Nothing was changed.
    #[error("not ready: {0}")]
    NotReady(String),
    /// The change was started, but its outcome is not known.
    #[error("{0}")]
    Unknown(String),
}

/// Progress of a snapshot transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Node id of the other node in the transfer.
    pub peer: u64,
    /// Number of bytes of the snapshot that the receiver has, including those that it had before the transfer.
    pub done: u64,
    /// Size of the whole snapshot in bytes.
    pub total: u64,
}

/// Result of comparing the state of one node with the states of the other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// The node was compared with another one at the same log index. Its state is neither wrong nor in dispute.
    Agrees,
    /// At some log index, a majority of the voters has a digest that differs from the node's.
    Differs,
    /// At some log index, the node and another node have different digests, and no digest has a majority.
    Disputed,
    /// The node did not answer, or reported no log index that another node reported too.
    Unknown,
}

impl Agreement {
    /// All possible results.
    pub const ALL: [Agreement; 4] = [
        Agreement::Agrees,
        Agreement::Differs,
        Agreement::Disputed,
        Agreement::Unknown,
    ];
}

/// Dispute between nodes: their states differ, and no majority has the same state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispute {
    /// Description of the dispute, with the nodes and the log index.
    pub why: String,
    /// First log index at which the states differ.
    pub from: u64,
}

/// Result of comparing the states of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consistency {
    /// Time of the comparison; `None` before the first one.
    pub at: Option<Instant>,
    /// Last known digest of each member, and its agreement with the other nodes.
    pub nodes: BTreeMap<u64, NodeDigest>,
    /// The open dispute between the nodes' states, if there is one. As long as it is open, this node accepts no writes.
    pub disputed: Option<Dispute>,
}

/// Digest of one node's state, and its agreement with the other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeDigest {
    /// Last log index that the node reported, and the digest of all entries up to that index. `None` if the node did not answer
    /// or has applied nothing.
    pub mark: Option<(u64, [u8; 32])>,
    /// Agreement of the node's state with the states of the other nodes.
    pub agreement: Agreement,
}

/// Level of free space on the disk of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskLevel {
    /// Enough free space for all writes.
    #[default]
    Enough,
    /// Less free space than the threshold `low_bytes`: writes that add data are refused.
    Low,
    /// Less free space than the threshold `full_bytes`: all client writes are refused, even deletes.
    Full,
}

impl DiskLevel {
    /// All levels, from best to worst.
    pub const ALL: [DiskLevel; 3] = [DiskLevel::Enough, DiskLevel::Low, DiskLevel::Full];

    /// Returns the name of this level in metrics and messages.
    pub fn name(self) -> &'static str {
        match self {
            DiskLevel::Enough => "enough",
            DiskLevel::Low => "low",
            DiskLevel::Full => "full",
        }
    }
}

/// Free space on a node's disk, and the level that follows from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// Free bytes that this node may use.
    pub free: u64,
    /// Size of the disk in bytes.
    pub size: u64,
    /// Level that follows from the free space.
    pub room: DiskLevel,
}
