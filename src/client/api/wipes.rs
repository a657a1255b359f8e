//! How far erased values have left the files of the nodes and the backups.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{schema, text};

/// The wipes of the cluster, as the leader knows them.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Wipes)]
pub struct WipesBody {
    /// Whether all erased values have left all members and the backup target.
    pub clean: bool,
    /// The values that were erased up to this log index have left all of them.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub clean_index: u64,
    /// The log index of the newest erasure, or 0 if there was none.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub erased_index: u64,
    pub nodes: Vec<NodeWipe>,
    /// Null if the cluster has no continuous backups.
    pub backups: Option<BackupWipe>,
    /// The last log index that the leader has applied.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}

/// The files of one member.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeWipe {
    pub id: u64,
    /// Whether all erased values have left them.
    pub clean: bool,
    /// The values that were erased up to this log index have left them. Null while the member does not answer.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub clean_index: Option<u64>,
}

/// The objects of this cluster in its backup target.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct BackupWipe {
    /// Whether all erased values have left them.
    pub clean: bool,
    /// The values that were erased up to this log index have left them. Null until the leader has listed them after an erasure.
    #[schema(schema_with = schema::maybe_digits)]
    #[serde(default, with = "text::option")]
    pub clean_index: Option<u64>,
}
