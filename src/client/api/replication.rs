//! The lag of each member behind the leader.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::status::{MemberState, NodeProblem, Tolerance, states};
use super::{schema, text};

/// Replication as the leader sees it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Replication, bound = "")]
pub struct ReplicationBody<R = MemberLag> {
    /// The id of the leader.
    pub leader: u64,
    /// The last log index of the leader.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub last_log_index: u64,
    /// The last log index that a majority has on disk.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub commit_index: u64,
    #[schema(value_type = Vec<MemberLag>)]
    pub members: Vec<R>,
    pub tolerance: Tolerance,
    /// The current problems of all members, as in the leader's view of the cluster.
    pub problems: Vec<NodeProblem>,
    /// The last log index that the leader has applied.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}

/// Replication to one member.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Replica)]
pub struct MemberLag {
    pub id: u64,
    /// The leader's judgement of the member: `leader`, `replicating` (a majority can rely on it), `catching_up`, `snapshot` (it receives
    /// one), `too_slow`, `unreachable`, or the cause of the problem that keeps it from storing or applying entries. Later versions can add
    /// names.
    #[schema(schema_with = states)]
    pub state: MemberState,
    /// The last log index on the member's disk.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub matched_index: Option<u64>,
    /// The last log index that the member has applied, as it reported.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub applied_index: Option<u64>,
    /// The number of log entries that the member lacks on its disk.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub lag_entries: u64,
    /// The size of these entries in bytes.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub lag_bytes: u64,
    /// The proven maximum age of the member's data in milliseconds. It grows between the reports of the member. Null if nothing is
    /// proven.
    pub staleness_ms: Option<u64>,
    /// The round-trip time of the last heartbeat in microseconds.
    pub round_trip_us: Option<u64>,
    /// Milliseconds since the member last acknowledged a message.
    pub last_ack_ms: Option<u64>,
    /// The percentage of a snapshot that the member already has; null if it receives none.
    pub snapshot_percent: Option<u64>,
}
