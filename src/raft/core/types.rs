//! Types that this crate passes to openraft as its configuration, and short names for openraft's own types. Files and messages do
//! not contain openraft's types. They contain this crate's types for log ids, votes and entries, so a new version of openraft
//! does not change their formats.
//!
//! The functions at the end read facts from a membership: the node ids used so far, how often the cluster was re-created, and which
//! nodes are a majority.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use quorate_machine::Reply;

use crate::core::Member;

/// Encoded commands of one log entry ([`quorate_machine::entry`]). Each command is encoded only once, and clones share the bytes.
#[derive(Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Commands(pub Bytes);

impl fmt::Debug for Commands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Commands({} bytes)", self.0.len())
    }
}

impl fmt::Display for Commands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.peer_addr, self.client_url)
    }
}

/// Replies to the commands of one log entry, in the order of the commands.
pub type Replies = Vec<Reply>;

/// Runtime that provides timers, tasks and random numbers to openraft.
#[cfg(not(feature = "simulation"))]
pub use openraft::TokioRuntime as Runtime;

#[cfg(feature = "simulation")]
pub use crate::sim::Runtime;

openraft::declare_raft_types!(
    /// Type configuration of openraft in this crate.
    pub Types:
        D = Commands,
        R = Replies,
        NodeId = u64,
        Node = Member,
        Responder<T> = super::responder::DirectResponder<T>,
        AsyncRuntime = Runtime,
);

/// Openraft's metrics.
pub(crate) type RaftMetrics = openraft::RaftMetrics<Types>;
/// Openraft's log id.
pub(crate) type RaftLogId = openraft::type_config::alias::LogIdOf<Types>;
/// Openraft's leader id.
pub(crate) type RaftLeaderId = openraft::type_config::alias::LeaderIdOf<Types>;
/// Openraft's vote.
pub(crate) type RaftVote = openraft::type_config::alias::VoteOf<Types>;
/// Openraft's log entry.
pub(crate) type RaftEntry = openraft::type_config::alias::EntryOf<Types>;
/// Openraft's membership, with the log id of the entry that contains it.
pub(crate) type RaftStoredMembership = openraft::type_config::alias::StoredMembershipOf<Types>;
/// Openraft's membership.
pub(crate) type RaftMembership = openraft::Membership<u64, Member>;
/// Openraft's metadata of a snapshot.
pub(crate) type RaftSnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<Types>;

/// Returns the largest node id that any past or present member has had, according to `stored`.
pub(crate) fn upto(stored: &RaftStoredMembership) -> u64 {
    let known = stored.nodes().map(|(id, member)| member.ids_upto.max(*id));
    known.max().unwrap_or(0)
}

/// Maximum difference between the id of a new node and the smallest id that it may have. A much larger id is probably a mistake.
/// It would make all smaller ids unusable, because new ids must be larger than all used ones.
pub(crate) const LEAP_MAX: u64 = 1000;

/// Returns the smallest id that a new node may have, or zero if there is no cluster.
pub(crate) fn next_id(stored: &RaftStoredMembership) -> u64 {
    match stored.nodes().next() {
        Some(_) => upto(stored).saturating_add(1),
        None => 0,
    }
}

/// Returns the epoch of the cluster, or zero if there is no cluster. A cluster formed from new nodes has epoch 1. The epoch grows
/// by one whenever the cluster is re-created from a remaining node or from a backup. The records of all members contain the
/// epoch, so it is kept when members are removed.
#[inline]
pub(crate) fn epoch(stored: &RaftStoredMembership) -> u64 {
    match stored.nodes().next() {
        Some(_) => epoch_carried(stored).max(1),
        None => 0,
    }
}

/// Returns the epoch that the records of the members contain. In a cluster formed from new nodes, the records contain zero,
/// although the cluster's epoch is 1.
#[inline]
pub(crate) fn epoch_carried(stored: &RaftStoredMembership) -> u64 {
    let known = stored.nodes().map(|(_, member)| member.epoch);
    known.max().unwrap_or(0)
}

/// Returns whether node `id` was a member in the past and is not a member in `stored`. New ids are always larger than all used
/// ones. An id that is larger than all ids used in `stored` therefore belongs to a node that joined later.
pub(crate) fn is_removed(stored: &RaftStoredMembership, id: u64) -> bool {
    stored.get_node(&id).is_none() && id <= upto(stored)
}

/// Returns whether a majority of each voter set in `configs` consists of nodes that `counts` accepts.
pub(crate) fn is_quorum(configs: &[BTreeSet<u64>], counts: impl Fn(u64) -> bool) -> bool {
    let mut configs = configs.iter();
    configs.all(|voters| voters.iter().filter(|id| counts(**id)).count() * 2 > voters.len())
}
