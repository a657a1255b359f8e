//! Requests to the key-value store.

use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;

use super::Client;
use super::answer::{Answer, Error, Read, Written};
use super::events::Event;
use super::pages::Rows;
use super::request::{Ask, Key, Repeat, escaped};
use super::time::duration_text;
use crate::api::events::KeyLog;
use crate::api::revision::RevisionBody;

pub use crate::api::kv::{Deleted, Record, Stored, Tag};
pub use quorate_machine::escaped::{escape_key, unescape_key};

/// The condition that must hold for a write to be executed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Condition {
    /// The write is always executed.
    #[default]
    Any,
    /// The key does not exist.
    Absent,
    /// The key exists.
    Present,
    /// The current value of the key has this version tag (compare and set).
    At(Tag),
}

impl Condition {
    fn of(&self, ask: Ask) -> Ask {
        match self {
            Condition::Any => ask,
            Condition::Absent => ask.header("if-none-match", "*"),
            Condition::Present => ask.header("if-match", "*"),
            Condition::At(tag) => ask.header("if-match", format!("\"{tag}\"")),
        }
    }
}

/// A request to write the value of a key.
#[derive(Clone, Debug)]
pub struct Put {
    /// The key: 1 to 4096 bytes.
    pub key: String,
    /// The value: up to 1.5 MiB.
    pub value: Bytes,
    /// The condition of the write.
    pub condition: Condition,
    /// Idempotency key of the write. The write is executed only once under this key, and every retry gets the same
    /// response.
    pub idempotency_key: Key,
}

impl Put {
    /// Creates a write without a condition and with a new idempotency key.
    pub fn new(key: impl Into<String>, value: impl Into<Bytes>) -> Put {
        Put {
            key: key.into(),
            value: value.into(),
            condition: Condition::Any,
            idempotency_key: Key::make(),
        }
    }

    /// Sets the condition of the write.
    #[must_use]
    pub fn only_if(mut self, condition: Condition) -> Put {
        self.condition = condition;
        self
    }

    /// Builds the HTTP request for this write.
    ///
    /// # Errors
    /// If the key is empty.
    pub fn ask(&self) -> Result<Ask, Error> {
        let repeat = Repeat::ByKey(self.idempotency_key.clone());
        let ask = Ask::put(path(&self.key)?, self.value.clone(), repeat);
        Ok(self.condition.of(ask))
    }
}

/// A request to delete a key.
#[derive(Clone, Debug)]
pub struct Delete {
    /// The key to delete.
    pub key: String,
    /// The condition of the deletion.
    pub condition: Condition,
    /// Idempotency key of the deletion. The deletion is executed only once under this key, and every retry gets the
    /// same response.
    pub idempotency_key: Key,
}

impl Delete {
    /// Creates a deletion without a condition and with a new idempotency key.
    pub fn new(key: impl Into<String>) -> Delete {
        Delete {
            key: key.into(),
            condition: Condition::Any,
            idempotency_key: Key::make(),
        }
    }

    /// Builds the HTTP request for this deletion.
    ///
    /// # Errors
    /// If the key is empty.
    pub fn ask(&self) -> Result<Ask, Error> {
        let repeat = Repeat::ByKey(self.idempotency_key.clone());
        Ok(self.condition.of(Ask::delete(path(&self.key)?, repeat)))
    }
}

/// A value and its version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// The bytes of the value.
    pub value: Bytes,
    /// Version tag, which changes with every write.
    pub tag: Tag,
    /// Number of writes since the key was created, including the first.
    pub version: u64,
}

/// The last changes of a key.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "KeyLog")]
#[non_exhaustive]
pub struct KeyHistory {
    /// The events `put` and `delete`, the newest first.
    pub events: Vec<Event>,
    /// The list has all changes after this position.
    pub since: String,
}

impl From<KeyLog> for KeyHistory {
    fn from(body: KeyLog) -> KeyHistory {
        KeyHistory {
            events: body.events.into_iter().map(Event::from).collect(),
            since: body.since,
        }
    }
}

/// The result that the cluster keeps under an idempotency key.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct StoredReply {
    /// Log index of the write.
    #[serde(with = "crate::api::text")]
    pub written_index: u64,
    /// The result, whose fields depend on the kind of the write.
    pub result: serde_json::Value,
}

/// Builds the request of [`Client::raise_revision`].
pub fn revision_ask(at_least: u64) -> Ask {
    let body = serde_json::json!({ "at_least": at_least.to_string() });
    Ask::put("/v1/kv-revision", body.to_string().into(), Repeat::ById)
        .header("content-type", "application/json")
}

/// Returns the API path of the changes of a key.
#[doc(hidden)]
pub fn history_path(key: &str) -> Result<String, Error> {
    Ok(path(key)?.replacen("/kv/", "/kv-history/", 1))
}

/// Returns the API path of a key.
///
/// # Errors
/// If the key is empty.
pub fn path(key: &str) -> Result<String, Error> {
    match key.is_empty() {
        true => Err(Error::Invalid(
            "the key is empty: it needs at least one byte".to_owned(),
        )),
        false => Ok(format!("/v1/kv/{}", escaped(key, "/"))),
    }
}

impl Client {
    /// Returns a clone of this client whose keys, prefixes and names of locks are all in the escaped
    /// form, which [`escape_key`] and [`unescape_key`] convert. Only such a client sees the keys
    /// that are not UTF-8.
    #[must_use]
    pub fn with_escaped_keys(&self) -> Client {
        Client {
            escapes_keys: true,
            ..self.clone()
        }
    }

    /// Makes a request with keys use their form of this client.
    pub(super) fn in_form(&self, ask: Ask) -> Ask {
        ask.escaping_keys(self.escapes_keys)
    }

    /// Reads the value of a key. Returns `None` if the key does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&self, key: &str) -> Result<Option<Read<Value>>, Error> {
        let ask = Ask::read(path(key)?, self.options().level);
        self.read_value(ask).await
    }

    /// Reads a key as it was after the log entry at `index`. Returns `None` if it did not exist then.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_at(&self, key: &str, index: u64) -> Result<Option<Read<Value>>, Error> {
        let ask = Ask::read(path(key)?, self.options().level);
        self.read_value(ask.param("at_index", Some(&index.to_string())))
            .await
    }

    async fn read_value(&self, ask: Ask) -> Result<Option<Read<Value>>, Error> {
        match self.ask(&self.in_form(ask)).await {
            Ok(answer) => {
                let value = value(&answer).ok_or_else(|| {
                    Error::Protocol("the value has no ETag or Kv-Version".to_owned())
                })?;
                Ok(Some(answer.read_as(value)))
            }
            Err(Error::Rejection(rejection)) if rejection.problem.code == "key_not_found" => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Writes the value of a key.
    ///
    /// # Errors
    /// See [`Error`]. If the condition does not hold, the error is a rejection with the code `precondition_failed`.
    pub async fn put(&self, put: &Put) -> Result<Written<Stored>, Error> {
        self.write(&self.in_form(put.ask()?)).await
    }

    /// Writes the value of a key, which is removed after `ttl` unless it is written again. `ttl` is in whole seconds.
    ///
    /// # Errors
    /// See [`Client::put`].
    pub async fn put_for(&self, put: &Put, ttl: Duration) -> Result<Written<Stored>, Error> {
        let ttl = duration_text(ttl);
        self.write(&self.in_form(put.ask()?).param("ttl", Some(&ttl)))
            .await
    }

    /// Deletes a key.
    ///
    /// # Errors
    /// See [`Error`]. If the key does not exist, the error is a rejection with the code `key_not_found`.
    pub async fn delete(&self, delete: &Delete) -> Result<Written<Deleted>, Error> {
        self.write(&self.in_form(delete.ask()?)).await
    }

    /// Lists the keys that start with `prefix`, with their values, in byte order.
    pub fn all_keys(&self, prefix: &str) -> Rows<Record> {
        let prefix = (!prefix.is_empty()).then_some(prefix);
        let ask = Ask::read("/v1/kv", self.options().level).param("prefix", prefix);
        self.rows(self.in_form(ask))
    }

    /// Reads the last `limit` changes of a key.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn key_history(&self, key: &str, limit: u32) -> Result<Read<KeyHistory>, Error> {
        let ask = Ask::read(history_path(key)?, self.options().level).with_details();
        self.read(&self.in_form(ask).param("limit", Some(&limit.to_string())))
            .await
    }

    /// Raises the revision of the keys, as a move from etcd needs. Returns the present revision.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn raise_revision(&self, at_least: u64) -> Result<u64, Error> {
        let raised = self.write::<RevisionBody>(&revision_ask(at_least)).await?;
        Ok(raised.value.revision)
    }

    /// Reads the result of the write with this idempotency key. Returns `None` if none is stored,
    /// which does not rule out a write that is still on its way.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn stored_reply(&self, key: &str) -> Result<Option<Read<StoredReply>>, Error> {
        let path = format!("/v1/idempotency/{}", escaped(key, ""));
        let ask = Ask::read(path, self.options().level);
        self.find(&ask, "idempotency_key_not_found").await
    }
}

fn value(answer: &Answer) -> Option<Value> {
    Some(Value {
        value: answer.body.clone(),
        tag: answer.header("etag")?.parse().ok()?,
        version: answer.header("kv-version")?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_a_path() {
        assert_eq!(path("a/b").unwrap(), "/v1/kv/a/b");
        assert_eq!(
            path("a b?c#d%\u{e9}").unwrap(),
            "/v1/kv/a%20b%3Fc%23d%25%C3%A9"
        );
        assert!(path("").is_err());
    }
}
