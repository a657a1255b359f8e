//! Transactions of keys: conditions, and operations that take effect together.

use std::ops::Not;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};

use super::Client;
use super::answer::{Error, Written};
use super::kv::Tag;
use super::request::{Ask, Key, Repeat};
use super::time::duration_text;
pub use crate::api::kv::OpResult;
use crate::api::kv::TxnBody;
use crate::api::text;

/// A transaction of keys. Each operation sees the changes before it.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Txn {
    compare: Vec<Comparison>,
    success: Vec<Operation>,
    failure: Vec<Operation>,
    #[serde(skip)]
    idempotency_key: Key,
}

#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
enum Comparison {
    Exists { key: String, exists: bool },
    At { key: String, mod_index: Tag },
    Equals(Entry),
}

/// A key with a value.
#[derive(Clone, Debug, Serialize)]
struct Entry {
    key: String,
    value: String,
    encoding: &'static str,
}

impl Entry {
    fn new(key: &str, value: &[u8]) -> Entry {
        Entry {
            key: key.to_owned(),
            value: BASE64_STANDARD.encode(value),
            encoding: "base64",
        }
    }
}

/// An empty transaction with a new idempotency key.
impl Default for Txn {
    fn default() -> Txn {
        Txn {
            compare: Vec::new(),
            success: Vec::new(),
            failure: Vec::new(),
            idempotency_key: Key::make(),
        }
    }
}

impl Txn {
    /// Adds the condition that `key` exists.
    pub fn if_present(mut self, key: &str) -> Txn {
        self.compare.push(Comparison::Exists {
            key: key.to_owned(),
            exists: true,
        });
        self
    }

    /// Adds the condition that `key` does not exist.
    pub fn if_absent(mut self, key: &str) -> Txn {
        self.compare.push(Comparison::Exists {
            key: key.to_owned(),
            exists: false,
        });
        self
    }

    /// Adds the condition that `key` has this version tag.
    pub fn if_at(mut self, key: &str, mod_index: Tag) -> Txn {
        self.compare.push(Comparison::At {
            key: key.to_owned(),
            mod_index,
        });
        self
    }

    /// Adds the condition that `key` has this value.
    pub fn if_value(mut self, key: &str, value: &[u8]) -> Txn {
        self.compare
            .push(Comparison::Equals(Entry::new(key, value)));
        self
    }

    /// Adds an operation for the case that all conditions hold.
    pub fn then(mut self, operation: Operation) -> Txn {
        self.success.push(operation);
        self
    }

    /// Adds an operation for the case that a condition does not hold.
    pub fn otherwise(mut self, operation: Operation) -> Txn {
        self.failure.push(operation);
        self
    }

    /// Replaces the idempotency key, under which the transaction is executed only once.
    pub fn idempotency_key(mut self, key: Key) -> Txn {
        self.idempotency_key = key;
        self
    }
}

/// An operation of a [`Txn`].
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Operation {
    #[serde(flatten)]
    action: Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<String>,
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
    lease: Option<u64>,
    #[serde(skip_serializing_if = "Not::not")]
    force: bool,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "op", rename_all = "snake_case")]
enum Action {
    Put(Entry),
    Get(Target),
    Delete(Target),
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum Target {
    Key(String),
    Prefix(String),
}

impl Operation {
    fn new(action: Action) -> Operation {
        Operation {
            action,
            ttl: None,
            lease: None,
            force: false,
        }
    }

    /// Writes the value of a key.
    pub fn put(key: &str, value: &[u8]) -> Operation {
        Operation::new(Action::Put(Entry::new(key, value)))
    }

    /// Reads a key.
    pub fn get(key: &str) -> Operation {
        Operation::new(Action::Get(Target::Key(key.to_owned())))
    }

    /// Reads all keys that start with `prefix`.
    pub fn get_prefix(prefix: &str) -> Operation {
        Operation::new(Action::Get(Target::Prefix(prefix.to_owned())))
    }

    /// Deletes a key.
    pub fn delete(key: &str) -> Operation {
        Operation::new(Action::Delete(Target::Key(key.to_owned())))
    }

    /// Deletes all keys that start with `prefix`. The empty prefix needs [`Operation::force`].
    pub fn delete_prefix(prefix: &str) -> Operation {
        Operation::new(Action::Delete(Target::Prefix(prefix.to_owned())))
    }

    /// Lets a deletion take the empty prefix, and so delete every key.
    pub fn force(mut self) -> Operation {
        self.force = true;
        self
    }

    /// Lets the written key expire after `ttl`, which is in whole seconds.
    pub fn ttl(mut self, ttl: Duration) -> Operation {
        self.ttl = Some(duration_text(ttl));
        self
    }

    /// Lets the written key end with a lease.
    pub fn lease(mut self, id: u64) -> Operation {
        self.lease = Some(id);
        self
    }
}

/// The result of a [`Txn`].
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "TxnBody")]
#[non_exhaustive]
pub struct TxnResult {
    /// Set if all conditions held.
    pub succeeded: bool,
    /// One result for each operation that was executed.
    pub results: Vec<OpResult>,
    /// The newest revision after the transaction.
    pub revision: u64,
}

impl From<TxnBody> for TxnResult {
    fn from(body: TxnBody) -> TxnResult {
        TxnResult {
            succeeded: body.succeeded,
            results: body.results,
            revision: body.revision,
        }
    }
}

impl Client {
    /// Executes a transaction of keys. A condition that does not hold is a result, not an error.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn txn(&self, txn: &Txn) -> Result<Written<TxnResult>, Error> {
        let repeat = Repeat::ByKey(txn.idempotency_key.clone());
        self.write(&self.in_form(Ask::post("/v1/kv-txn", txn, repeat)))
            .await
    }
}
