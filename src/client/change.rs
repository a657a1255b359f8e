//! The fields of an account or a transfer that can change.

use std::collections::BTreeMap;

use serde::Serialize;

use super::paths::path;
use super::request::{Ask, Key, Repeat};

/// A change of an account or a transfer. Fields that are not given stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Change {
    /// Metadata to set. `None` removes a name with its value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, Option<String>>,
    /// True closes an account for new transfers, holds and refunds. False opens it again. Transfers do not have this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed: Option<bool>,
}

impl Change {
    /// Builds the request to change the object `id` in the collection `resource`, which is `accounts` or `transfers`. It has a new
    /// idempotency key, so that a retry cannot undo the change of another client.
    pub fn ask(&self, resource: &str, id: &str) -> Ask {
        Ask::patch(path(resource, id, ""), self, Repeat::ByKey(Key::make()))
    }
}
