//! The events of watches and of the feed.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::history::ObjectChange;
use super::kv::Record;
use super::ledgers::{AccountState, Ledger};
use super::transfers::TransferBody;

/// A change.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Event)]
pub struct EventBody {
    /// The position of the change, such as `4213.7`, or `e2-c7c89869-4213.7` after a restore. It is not a `mod_index`.
    pub id: String,
    /// The kind of the change.
    pub event: Cow<'static, str>,
    /// The object that has changed. The feed shows it as it is when the node reads the event.
    #[schema(value_type = Object)]
    pub data: Box<RawValue>,
    /// The log time. Only in the feed, and in the history of a key with `Prefer: authors`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub time: Option<String>,
    /// Beside `time`: the name of the token that has made the change, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
    /// Only in the feed: the objects that the event has created or changed, with their values at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<ObjectChange>>, nullable = false)]
    pub changes: Option<Box<RawValue>>,
    /// What the cluster has not recorded or cannot read, such as `author` or `before.credit_limit`. Absent if nothing is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
}

/// The next changes.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EventPage {
    pub events: Vec<EventBody>,
    /// The value of the parameter `since` for the next page.
    pub since: String,
    /// Whether the node already has more log entries.
    pub has_more: bool,
}

/// The last changes of a key.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct KeyLog {
    /// The newest change comes first.
    pub events: Vec<EventBody>,
    /// The list has all changes after this position.
    pub since: String,
}

/// The data of an event of a watch: the key after the change.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum KeyState {
    /// The key was written.
    Written(Record),
    /// The key was deleted.
    Removed {
        /// The key.
        key: String,
    },
}

impl KeyState {
    /// Returns the key.
    pub fn key(&self) -> &str {
        match self {
            KeyState::Written(Record { key, .. }) | KeyState::Removed { key } => key,
        }
    }
}

/// The data of an event of a watch with `prev=true`, if the node has the previous value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WithPrevious {
    /// The key after the change.
    #[serde(flatten)]
    pub state: KeyState,
    /// The key before the change.
    pub prev: Record,
}

/// The data of an event of the feed.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub enum FeedObject {
    /// A transfer of any kind.
    Transfer(Box<TransferBody>),
    /// An account.
    Account(Box<AccountState>),
    /// A ledger.
    Ledger(Ledger),
}

impl FeedObject {
    /// Returns the log time at which the object was created.
    pub fn created_at(&self) -> &str {
        match self {
            FeedObject::Transfer(transfer) => &transfer.created_at,
            FeedObject::Account(account) => &account.created_at,
            FeedObject::Ledger(ledger) => &ledger.created_at,
        }
    }
}
