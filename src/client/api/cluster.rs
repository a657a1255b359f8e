//! Types that describe a cluster: its leader, its members and its formation.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::Object;

use super::{schema, text};

/// The leader of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Leader {
    /// Id of the leader.
    pub id: u64,
    /// URL of the leader's client listener.
    pub client_url: String,
}

/// A member of the cluster. Only the leader knows the progress of a member.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MemberView)]
pub struct Member {
    /// Id of the member.
    pub id: u64,
    /// Role of the member: `voter`, `learner`, or `replica`, which never gets a vote.
    #[schema(schema_with = roles)]
    pub role: String,
    /// `host:port` of the member's peer listener.
    pub peer_addr: String,
    /// URL of the member's client listener.
    pub client_url: String,
    /// Index of the last entry of the leader's log that the member is known to have.
    #[serde(default, with = "text::option")]
    #[schema(schema_with = schema::maybe_digits)]
    pub matched_index: Option<u64>,
    /// Number of entries that the member lacks at the end of the leader's log.
    #[serde(default, with = "text::option")]
    #[schema(schema_with = schema::maybe_digits)]
    pub lag_entries: Option<u64>,
    /// Milliseconds since the member last acknowledged a message.
    pub last_ack_ms: Option<u64>,
    /// The percentage of a snapshot that the member already has; null if no snapshot is being sent to it.
    #[serde(default)]
    pub snapshot_percent: Option<u64>,
}

fn roles() -> Object {
    schema::one_of(&["voter", "learner", "replica"])
}

/// Tells whether a request formed a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum Formed {
    /// Formed by this request.
    #[serde(rename = "formed")]
    Now,
    /// Formed earlier with the same members.
    #[serde(rename = "exists")]
    Before,
}

/// A new node that forms a cluster with other hosts, or joins their cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Joining {
    /// The hosts in the setting `join`, each as `ID=HOST:PORT`.
    pub hosts: Vec<String>,
    /// `host:port` of the peer listener of this node.
    pub peer_addr: String,
    /// URL of the client listener of this node.
    pub client_url: String,
    /// The condition that this node is waiting for.
    pub waits_for: String,
}
