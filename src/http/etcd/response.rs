//! The answers of etcd that contain keys. They can be large, so their JSON is written directly from the rows.
//!
//! Fields with their default value are left out, and numbers are strings.

use std::fmt::Display;

use base64::display::Base64Display;
use base64::prelude::BASE64_STANDARD;
use quorate_machine::KvRow;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::core::{JSON, Response};

/// An answer, or the answer to one operation of a transaction.
#[derive(Debug, Serialize)]
pub struct KvResponse {
    pub header: Value,
    #[serde(flatten)]
    pub content: Content,
}

/// The fields of a [`KvResponse`] beside its header.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Content {
    Range {
        #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "rows")]
        kvs: Vec<KvRow>,
        #[serde(skip_serializing_if = "is_default")]
        more: bool,
        #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
        count: usize,
    },
    Put {
        #[serde(skip_serializing_if = "Option::is_none", serialize_with = "row")]
        prev_kv: Option<Box<KvRow>>,
    },
    Delete {
        #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
        deleted: u64,
        #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "rows")]
        prev_kvs: Vec<KvRow>,
    },
    Txn {
        #[serde(skip_serializing_if = "is_default")]
        succeeded: bool,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        responses: Vec<OpResponse>,
    },
}

impl Content {
    /// Returns the keys that a range has read, or that a deletion has removed.
    pub fn rows(&self) -> &[KvRow] {
        match self {
            Content::Range { kvs: rows, .. } | Content::Delete { prev_kvs: rows, .. } => rows,
            Content::Put { .. } | Content::Txn { .. } => &[],
        }
    }
}

/// A response within a transaction, where it is the only field of an object.
#[derive(Debug)]
pub struct OpResponse(pub KvResponse);

impl Serialize for OpResponse {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = match self.0.content {
            Content::Range { .. } => "response_range",
            Content::Put { .. } => "response_put",
            Content::Delete { .. } => "response_delete_range",
            Content::Txn { .. } => "response_txn",
        };
        serializer.collect_map([(name, &self.0)])
    }
}

impl KvResponse {
    pub fn into_response(self) -> Response {
        /// Room for the fields beside the keys, in bytes.
        const OTHER_LEN: usize = 256;
        // A buffer that doubles could take twice the memory that a range has drawn.
        let rows_len: usize = self.content.rows().iter().map(json_len_max).sum();
        let mut json = Vec::with_capacity(OTHER_LEN + rows_len);
        serde_json::to_writer(&mut json, &self).expect("our own types are JSON");
        json.push(b'\n');
        json.shrink_to_fit();
        Response::bytes(JSON, json.into())
    }
}

/// Returns an upper bound on the length of the JSON of `row`.
pub fn json_len_max(row: &KvRow) -> usize {
    /// The names of the fields, four numbers of 20 digits, and the padding of base64.
    const FIXED_LEN: usize = 176;
    FIXED_LEN + (row.key.len() + row.value.len()) * 4 / 3
}

/// A key with its value.
#[derive(Debug, Serialize)]
pub struct KeyValue<'a> {
    #[serde(serialize_with = "encoded")]
    key: &'a [u8],
    #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
    create_revision: u64,
    #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
    mod_revision: u64,
    #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
    version: u64,
    #[serde(skip_serializing_if = "is_default", serialize_with = "encoded")]
    value: &'a [u8],
    #[serde(skip_serializing_if = "is_default", serialize_with = "text")]
    lease: i64,
}

impl<'a> From<&'a KvRow> for KeyValue<'a> {
    fn from(row: &'a KvRow) -> KeyValue<'a> {
        KeyValue {
            key: row.key.as_bytes(),
            create_revision: row.revisions.created,
            mod_revision: row.revisions.modified,
            version: row.version,
            value: &row.value,
            lease: row.revisions.lease.cast_signed(),
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn text<S: Serializer>(number: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(number)
}

fn encoded<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&Base64Display::new(bytes, &BASE64_STANDARD))
}

fn row<S: Serializer>(row: &Option<Box<KvRow>>, serializer: S) -> Result<S::Ok, S::Error> {
    row.as_deref().map(KeyValue::from).serialize(serializer)
}

fn rows<S: Serializer>(rows: &[KvRow], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(rows.iter().map(KeyValue::from))
}
