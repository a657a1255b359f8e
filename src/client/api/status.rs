//! A node's view of its cluster, and the responses to changes of the cluster.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::Object;

use super::cluster::{Formed, Joining, Leader, Member};
use super::{schema, text};

/// This node's view of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Cluster, bound = "")]
pub struct View<R = Member> {
    /// The id of the cluster. Null if there is no cluster yet.
    pub cluster_id: Option<String>,
    /// The epoch of the cluster. It starts at 1 and increases with each recovery or restore. Null if there is no cluster yet.
    pub epoch: Option<u64>,
    /// The id of this node.
    pub node: u64,
    /// The version of the program that this node runs.
    pub version: String,
    /// The commit from which that program was built. Null if it is unknown.
    pub commit: Option<String>,
    /// The role of this node.
    #[schema(schema_with = roles)]
    pub role: NodeRole,
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub term: u64,
    pub leader: Option<Leader>,
    #[schema(value_type = Vec<Member>)]
    pub members: Vec<R>,
    /// The number of voters that form a majority.
    #[schema(value_type = usize)]
    pub quorum: u64,
    /// Whether the set of voters is changing. During the change, decisions need a majority of the old set and of the new set.
    pub changing: bool,
    /// The smallest id allowed for a new node. Ids are never reused. Null if there is no cluster yet.
    pub next_node_id: Option<u64>,
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub last_log_index: Option<u64>,
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub commit_index: Option<u64>,
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub applied_index: Option<u64>,
    /// On the leader: milliseconds since the last acknowledgement by a majority.
    pub quorum_ack_ms: Option<u64>,
    /// Milliseconds since the last contact with a leader; 0 on the leader.
    pub last_contact_ms: Option<u64>,
    /// Milliseconds without an answer after which a leader or its majority counts as missing.
    pub silence_max_ms: u64,
    /// Whether this node has applied all entries that were committed before its start.
    pub recovered: bool,
    /// The snapshot that this node is receiving; null if there is none.
    pub receiving_snapshot: Option<IncomingSnapshot>,
    /// On the leader: the reason why it refuses all writes, or all that add data. A disk is full, the nodes' states differ, or
    /// the leader makes no progress.
    pub writes_refused: Option<String>,
    /// How this node forms or joins a cluster by itself; null if it does not, or already belongs to one.
    pub joining: Option<Joining>,
    /// The reason why this node is no longer a member and stops; otherwise null.
    pub removed: Option<String>,
    /// The reason why this node cannot continue; otherwise null.
    pub fault: Option<String>,
    /// Problems that will stop this node unless an operator solves them, such as a certificate that expires soon. On the leader,
    /// also the reason why the cluster does not accept all requests of the new version after an upgrade, each zone whose loss
    /// would stop writes, and each setting that should be equal on all nodes and is not.
    pub warnings: Vec<String>,
    /// The current problems of this node and of its leader, and on the leader those of all members. The most serious one is first.
    pub problems: Vec<NodeProblem>,
    /// The leader's judgement of the members. Absent on other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub tolerance: Option<Tolerance>,
    /// On the leader: the state of each member. Empty on other nodes.
    pub states: Vec<NodeState>,
    /// The zone and the priority of this node, and on the leader those of all members that answer it. A node with neither is left out.
    pub placements: Vec<Placement>,
    /// The continuous backups. Absent if this node has no `backup_target`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub backup: Option<BackupBody>,
    /// The applied index of this node.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}

/// The members on which the cluster can rely, as its leader judges them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Tolerance {
    /// How many more voters can fail before writes stop. Null if the healthy voters are no majority.
    pub spare_voters: Option<u64>,
    /// The ids of the members that store and apply new entries without much delay.
    pub healthy: Vec<u64>,
    /// The ids of the members that make progress, but are far behind.
    pub catching_up: Vec<u64>,
}

/// The state of one member.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeState {
    /// The id of the node.
    pub node: u64,
    /// The leader's judgement of the member: `leader`, `replicating` (a majority can rely on it), `catching_up`, `snapshot` (it receives
    /// one), `too_slow`, `unreachable`, or the cause of the problem that keeps it from storing or applying entries. Later versions can add
    /// names.
    #[schema(schema_with = states)]
    pub state: MemberState,
}

/// The leader's judgement of a member, in one word.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MemberState {
    Leader,
    Replicating,
    CatchingUp,
    Snapshot,
    TooSlow,
    Unreachable,
    /// The cause of a problem, or a value of a newer node.
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

pub(super) fn states() -> Object {
    schema::one_of(&[
        "leader",
        "replicating",
        "catching_up",
        "snapshot",
        "too_slow",
        "unreachable",
        "disk_hangs",
        "disk_full",
        "apply_stalls",
        "replication_stalls",
    ])
}

/// A problem of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeProblem {
    /// The id of the node.
    pub node: u64,
    /// A name for programs, such as `disk_hangs`. Later versions can add names.
    pub cause: String,
    /// A description for people, which begins with the node.
    pub detail: String,
    /// Whether the problem keeps that node from serving writes.
    pub stops_writes: bool,
}

/// The settings `zone` and `leader_priority` of one node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Placement {
    /// The id of the node.
    pub node: u64,
    pub zone: Option<String>,
    pub priority: u64,
}

/// The continuous backups, as this node last saw them in the target.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Backups)]
pub struct BackupBody {
    /// The directory or the bucket. Empty if the cluster has had backups, but this node has no target.
    pub target: String,
    /// A restore has every write that was acknowledged before this time. Null if none is possible, or only one by log index.
    pub restorable_at: Option<String>,
    /// The log index of that state.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub restorable_index: Option<u64>,
    /// Milliseconds since `restorable_at`.
    pub age_ms: Option<u64>,
    /// The time of the newest full backup.
    pub full_at: Option<String>,
    /// Its log index.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub full_index: Option<u64>,
    /// The id of the key with which the backups are encrypted. Null if they are plain text.
    pub key_id: Option<String>,
    /// Before this node belongs to a cluster: the clusters whose backups are in the target.
    pub earlier_clusters: Vec<String>,
    /// Null unless the backups fail, are late, or do not exist yet.
    pub warning: Option<String>,
}

/// A change of what the cluster remembers about its backups.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = BackupChange)]
pub struct BackupChangeBody {
    /// The log index of the change.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}

/// The role of a node in consensus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeRole {
    Leader,
    Follower,
    Candidate,
    Learner,
    Stopped,
    /// A value of a newer node.
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for NodeRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn roles() -> Object {
    schema::one_of(&["leader", "follower", "candidate", "learner", "stopped"])
}

/// The role that the membership gives a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    Voter,
    Learner,
    /// A permanent learner.
    Replica,
    /// A value of a newer node.
    Other,
}

impl MemberRole {
    /// Returns the role of `member`.
    pub fn of(member: &Member) -> MemberRole {
        match member.role.as_str() {
            "voter" => MemberRole::Voter,
            "learner" => MemberRole::Learner,
            "replica" => MemberRole::Replica,
            _ => MemberRole::Other,
        }
    }
}

/// A snapshot that this node is receiving because its log is too far behind.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Incoming)]
pub struct IncomingSnapshot {
    /// The id of the leader that sends the snapshot.
    pub from: u64,
    /// The number of bytes that this node already has.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub done_bytes: u64,
    /// The size of the whole snapshot in bytes.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub total_bytes: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Formed)]
pub struct Formation {
    #[schema(inline)]
    pub result: Formed,
    /// True if requests to this node need a token.
    pub requires_tokens: bool,
    #[serde(flatten)]
    pub view: View,
}

/// Tells whether a request has changed the members or moved the leadership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    Changed,
    Moved,
    Unchanged,
    /// A value of a newer node.
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The result of a membership change, with this node's current view of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MembersChanged {
    /// `changed` by this request, or `unchanged` if the change was already in effect.
    #[schema(schema_with = changed_or_not)]
    pub result: Effect,
    /// Log index of the change; null if nothing was changed.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub membership_index: Option<u64>,
    #[serde(flatten)]
    pub view: View,
}

fn changed_or_not() -> Object {
    schema::one_of(&["changed", "unchanged"])
}

/// The result of a leadership transfer.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Moved {
    /// `moved` if the leader changed, or `unchanged` if the named node was already the leader.
    #[schema(schema_with = moved_or_not)]
    pub result: Effect,
    /// The id of the current leader.
    pub leader: u64,
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub term: u64,
    /// Milliseconds from the request to this answer.
    pub took_ms: u64,
}

fn moved_or_not() -> Object {
    schema::one_of(&["moved", "unchanged"])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_role_keeps_its_name_even_if_it_is_unknown() {
        let unknown = NodeRole::Other("observer".to_owned());
        for (name, role) in [("leader", NodeRole::Leader), ("observer", unknown)] {
            assert_eq!(NodeRole::deserialize(json!(name)).unwrap(), role);
            assert_eq!(role.to_string(), name);
        }
    }
}
