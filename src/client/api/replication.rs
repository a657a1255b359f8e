//! The lag of each member behind the leader.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::Object;

use super::status::Tolerance;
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
    /// Absent if the leader runs version 0.1.5 or earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub tolerance: Option<Tolerance>,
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
    /// `leader`, `replicating`, `catching_up` (the member lacks entries, and is not healthy), `snapshot` (the member
    /// receives a snapshot), or `unreachable`.
    #[schema(schema_with = states)]
    pub state: ReplicationState,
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

/// The state of the replication to a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplicationState {
    Leader,
    Replicating,
    CatchingUp,
    Snapshot,
    Unreachable,
    /// A value of another version.
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for ReplicationState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn states() -> Object {
    schema::one_of(&[
        "leader",
        "replicating",
        "catching_up",
        "snapshot",
        "unreachable",
    ])
}
