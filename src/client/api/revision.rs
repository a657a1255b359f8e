//! The revision of the keys, as an operator raises it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{schema, text};

/// The revision of the keys.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Revision)]
pub struct RevisionBody {
    /// The present revision. The next change of a key gets a higher one.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub revision: u64,
    /// The log index of this write.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}
