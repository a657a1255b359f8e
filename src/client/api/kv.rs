//! Types of the key-value store.

use std::fmt;
use std::str::FromStr;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use quorate_machine::id::is_digits;
use quorate_machine::{KeyRow, ModIndex};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::{RefOr, Schema};

use super::schema;
use super::text::{self, Text};

/// The version of a value, such as `40.0`. An HTTP response contains the version in the header `ETag`, and a JSON record contains
/// it in the field `mod_index`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Tag(String);

impl FromStr for Tag {
    type Err = String;

    /// Parses a tag with or without quotes.
    fn from_str(text: &str) -> Result<Tag, String> {
        let bare = text.strip_prefix('"').and_then(|t| t.strip_suffix('"'));
        let bare = bare.unwrap_or(text);
        match bare.split_once('.') {
            Some((index, command)) if is_digits(index) && is_digits(command) => {
                Ok(Tag(bare.to_owned()))
            }
            _ => Err(format!(
                "{text:?} is not a mod_index such as 40.0, which every write of a key returns"
            )),
        }
    }
}

impl From<ModIndex> for Tag {
    fn from(at: ModIndex) -> Tag {
        Tag(at.to_string())
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A key with its value. The value is plain text if it is valid UTF-8, else base64.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Record {
    /// The key.
    #[schema(schema_with = schema::key)]
    pub key: String,
    value: String,
    #[schema(inline)]
    encoding: Encoding,
    /// Version tag of the write that created the key.
    #[schema(schema_with = schema::mod_index)]
    pub create_index: Tag,
    /// Version tag of the last write.
    #[schema(schema_with = schema::mod_index)]
    pub mod_index: Tag,
    /// Number of writes since the key was created, including the first.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub version: u64,
    /// Revision of the write that created the key. Keys that were last written before cluster version 3 have no revisions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::digits, required = false)]
    create_revision: Option<Text<u64>>,
    /// Revision of the last write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::digits, required = false)]
    mod_revision: Option<Text<u64>>,
    /// The lease, if the key has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::digits, required = false)]
    lease: Option<Text<u64>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Encoding {
    Utf8,
    Base64,
}

impl Record {
    /// Returns the record of `row`. `key` is its key as the response spells it.
    pub fn new(key: String, row: &KeyRow) -> Record {
        let (value, encoding) = match std::str::from_utf8(&row.value) {
            Ok(text) => (text.to_owned(), Encoding::Utf8),
            Err(_) => (BASE64_STANDARD.encode(&row.value), Encoding::Base64),
        };
        let revisions = Some(row.revisions).filter(|revisions| revisions.modified > 1);
        Record {
            key,
            value,
            encoding,
            create_index: row.created.into(),
            mod_index: row.modified.into(),
            version: row.version,
            create_revision: revisions.map(|revisions| Text(revisions.created)),
            mod_revision: revisions.map(|revisions| Text(revisions.modified)),
            lease: Some(Text(row.revisions.lease)).filter(|lease| lease.0 != 0),
        }
    }

    /// Returns the revision of the write that created the key. A key that was created later has a higher one.
    pub fn create_revision(&self) -> u64 {
        self.create_revision
            .as_ref()
            .map_or(1, |revision| revision.0)
    }

    /// Returns true if the key ends with a lease.
    pub fn has_lease(&self) -> bool {
        self.lease.is_some()
    }

    /// Returns the value as the API shows it: as text if it is valid UTF-8, else as base64.
    pub fn encoded(&self) -> &str {
        &self.value
    }

    /// Returns the bytes of the value, or `None` if the record contains invalid base64.
    pub fn bytes(&self) -> Option<Bytes> {
        match self.encoding {
            Encoding::Utf8 => Some(self.value.clone().into()),
            Encoding::Base64 => BASE64_STANDARD.decode(&self.value).ok().map(Bytes::from),
        }
    }
}

/// The result of a write.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Put)]
pub struct Stored {
    /// The log index of this write.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub index: u64,
    /// Version tag of this write.
    #[serde(rename = "mod_index")]
    #[schema(schema_with = schema::mod_index)]
    pub tag: Tag,
    /// Version tag of the write that created the key.
    #[schema(schema_with = schema::mod_index)]
    pub create_index: Tag,
    /// Number of writes since the key was created, including the first.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub version: u64,
}

/// The result of a deletion.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Deleted {
    /// The number of removed keys.
    #[schema(schema_with = schema::small)]
    pub deleted: u32,
    /// The modification index of the deleted value.
    #[schema(schema_with = schema::mod_index)]
    pub was: Tag,
    /// The log index of this write.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub index: u64,
}

/// The result of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = TxnResult)]
pub struct TxnBody {
    /// Whether all conditions held.
    pub succeeded: bool,
    pub results: Vec<OpResult>,
    /// The newest revision after the transaction.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub revision: u64,
    /// The log index of this write.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub index: u64,
}

/// The result of an operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OpResult {
    /// The new `mod_index` of the key.
    ModIndex(String),
    /// The number of removed keys.
    Deleted(u64),
    /// The keys that were read.
    Keys(Vec<Record>),
}

/// The result of an operation. It has exactly one of the fields.
#[derive(ToSchema)]
#[expect(
    dead_code,
    reason = "it only provides the schema of `OpResult`, which as an enum would be a `oneOf`"
)]
struct OpResultFields {
    /// The new `mod_index` of the key.
    #[schema(nullable = false)]
    mod_index: Option<String>,
    /// The number of removed keys.
    #[schema(nullable = false)]
    deleted: Option<u64>,
    /// The keys that were read.
    #[schema(nullable = false)]
    keys: Option<Vec<Record>>,
}

impl utoipa::PartialSchema for OpResult {
    fn schema() -> RefOr<Schema> {
        OpResultFields::schema()
    }
}

impl ToSchema for OpResult {
    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        OpResultFields::schemas(schemas);
    }
}

/// A lease.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Lease)]
pub struct LeaseBody {
    /// The id of the lease.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub id: u64,
    /// The time to live, such as `30s`.
    pub ttl: String,
    /// The part of it that is left. Only a read shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left: Option<String>,
    /// The keys. Only a read shows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<Vec<String>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_survive_base64() {
        let meta = quorate_machine::KvMeta {
            created: Default::default(),
            modified: Default::default(),
            version: 1,
            revisions: Default::default(),
        };
        for (bytes, text) in [(&b"foo"[..], "foo"), (&[0xff, 0xfe], "//4=")] {
            let record = Record::new(
                "key".to_owned(),
                &KeyRow::new(b"key".to_vec(), meta, bytes.into()),
            );
            assert_eq!(record.value, text);
            assert_eq!(record.bytes().as_deref(), Some(bytes));
        }
    }

    #[test]
    fn a_tag_is_read_with_and_without_quotes() {
        assert_eq!("\"40.2\"".parse::<Tag>().unwrap().to_string(), "40.2");
        assert_eq!("40.2".parse::<Tag>().unwrap().to_string(), "40.2");
        for bad in ["", "40", "40.", ".2", "a.b", "*", "W/\"40.0\"", "\"40.2"] {
            assert!(bad.parse::<Tag>().is_err(), "{bad}");
        }
    }
}
