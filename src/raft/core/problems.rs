//! Problems that keep a node from serving writes, and the settings by which nodes choose their leader.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::core::warnings::{MemoryLimit, Warning};

/// Cause of a problem of one node. The most serious cause comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cause {
    /// A write to the log does not finish.
    DiskHangs,
    /// The disk is below [`SpaceOptions::full_bytes`](crate::SpaceOptions::full_bytes).
    DiskFull,
    /// Committed entries are not applied.
    ApplyStalls,
    /// A majority answers this leader, but its entries are not committed.
    CommitStalls,
    /// This follower answers the leader, but acknowledges no entries.
    ReplicationStalls,
    /// This follower cannot reach the client listener of the leader.
    ForwardingFails,
    /// Most followers cannot reach the client listener of this leader, or the leader that of this voter.
    Unreachable,
    /// The disk is below [`SpaceOptions::low_bytes`](crate::SpaceOptions::low_bytes).
    DiskLow,
    /// This leader has no majority with free disk space.
    MajorityFull,
    /// This leader has found no state that a majority shares.
    StateDisputed,
    /// This node cannot send its snapshot, and has not replaced it yet.
    SnapshotDamaged,
    /// A cause that only a later version knows.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// All causes of this version.
    pub const ALL: &[Cause] = &[
        Cause::DiskHangs,
        Cause::DiskFull,
        Cause::ApplyStalls,
        Cause::CommitStalls,
        Cause::ReplicationStalls,
        Cause::ForwardingFails,
        Cause::Unreachable,
        Cause::DiskLow,
        Cause::MajorityFull,
        Cause::StateDisputed,
        Cause::SnapshotDamaged,
    ];

    /// Returns the name of this cause in the API and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Cause::DiskHangs => "disk_hangs",
            Cause::DiskFull => "disk_full",
            Cause::ApplyStalls => "apply_stalls",
            Cause::CommitStalls => "commit_stalls",
            Cause::ReplicationStalls => "replication_stalls",
            Cause::ForwardingFails => "forwarding_fails",
            Cause::Unreachable => "unreachable",
            Cause::DiskLow => "disk_low",
            Cause::MajorityFull => "majority_full",
            Cause::StateDisputed => "state_disputed",
            Cause::SnapshotDamaged => "snapshot_damaged",
            Cause::Unknown => "unknown",
        }
    }

    /// Returns a description that follows the name of the node.
    pub fn description(self) -> &'static str {
        match self {
            Cause::DiskHangs => "has a disk that does not finish a write",
            Cause::DiskFull => "has a full disk",
            Cause::ApplyStalls => "does not apply its committed log entries",
            Cause::CommitStalls => "cannot commit its log entries",
            Cause::ReplicationStalls => "answers the leader, but acknowledges no log entries",
            Cause::ForwardingFails => "cannot forward requests to the client URL of the leader",
            Cause::Unreachable => "has a client URL that other nodes cannot reach",
            Cause::DiskLow => "has a nearly full disk",
            Cause::MajorityFull => "has no majority with free disk space",
            Cause::StateDisputed => "finds no state that a majority shares",
            Cause::SnapshotDamaged => "cannot send its damaged snapshot, and has no new one yet",
            Cause::Unknown => "has a problem that this version does not know",
        }
    }

    /// Returns whether a node with this problem cannot be trusted to serve any write that reaches it. A
    /// leader with such a problem serves no write for any node.
    pub fn stops_writes(self) -> bool {
        !matches!(
            self,
            Cause::DiskLow | Cause::Unreachable | Cause::SnapshotDamaged | Cause::Unknown
        )
    }

    /// Returns whether a leader with this problem has stopped making progress.
    pub(crate) fn is_stall(self) -> bool {
        matches!(
            self,
            Cause::DiskHangs | Cause::ApplyStalls | Cause::CommitStalls
        )
    }
}

/// A problem of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// Id of the node.
    pub node: u64,
    /// Cause of the problem.
    pub cause: Cause,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} {}", self.node, self.cause.description())
    }
}

/// The judgement of a member in one word. The command line, the API, the metrics and the console all show this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberState {
    /// The member is the one that judges. Its problems are listed apart.
    Leader,
    /// A majority can rely on the member.
    Replicating,
    /// The member receives the log, but is far behind.
    CatchingUp,
    /// The member receives a snapshot.
    Snapshot,
    /// The member could not keep pace under load.
    TooSlow,
    /// The member answers, but does not store or apply entries.
    Impaired(Cause),
    /// The member does not answer.
    Unreachable,
}

impl MemberState {
    /// Returns the name of this state in the API and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            MemberState::Leader => "leader",
            MemberState::Replicating => "replicating",
            MemberState::CatchingUp => "catching_up",
            MemberState::Snapshot => "snapshot",
            MemberState::TooSlow => "too_slow",
            MemberState::Impaired(cause) => cause.name(),
            MemberState::Unreachable => "unreachable",
        }
    }
}

/// The settings that a node tells its leader. They are not part of the membership, so a restart changes them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Profile {
    /// Name of the group of machines that can fail together with this one.
    pub zone: Option<String>,
    /// The leader hands over to a healthy voter with a higher priority.
    pub priority: u64,
    /// The settings that should be equal on all nodes, by name.
    pub settings: BTreeMap<String, String>,
    /// The memory limit of the node, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemoryLimit>,
}

/// The health of the cluster, as far as one node knows it. Only the leader hears from all members.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Health {
    /// The problems of this node, of its leader, and on the leader of all members.
    pub problems: Vec<Problem>,
    /// The problem of this node or of its leader that keeps this node from serving writes.
    pub obstacle: Option<Problem>,
    /// The obstacle, unless another node would serve no better.
    pub unshared_obstacle: Option<Problem>,
    /// The warnings about this node and its leader, and on the leader about all members.
    pub warnings: Vec<Warning>,
    /// On the leader: the state of each member.
    pub states: BTreeMap<u64, MemberState>,
    /// On the leader: the members on which a majority can rely.
    pub healthy: BTreeSet<u64>,
    /// On the leader: the members that work, but are too far behind for that.
    pub catching_up: BTreeSet<u64>,
    /// On the leader: how many more voters can fail before writes stop. `None` if the healthy ones are no majority.
    pub spare_voters: Option<u64>,
    /// The profile of each node that has reported one.
    pub profiles: BTreeMap<u64, Profile>,
    /// On the leader: the zones without which too few healthy voters would remain.
    pub critical_zones: Vec<String>,
    /// On the leader: the settings that should be equal and are not. Each has the nodes by their value.
    pub unequal_settings: BTreeMap<String, BTreeMap<String, Vec<u64>>>,
    /// On the leader: set if it stays because an operator has chosen it, although a voter has a higher priority.
    pub are_priorities_suspended: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_has_one_name_everywhere_and_a_later_one_is_read() {
        for cause in Cause::ALL {
            assert_eq!(serde_json::to_value(cause).unwrap(), cause.name());
        }
        let later: Cause = serde_json::from_str("\"overheats\"").unwrap();
        assert_eq!(later, Cause::Unknown);
    }
}
