//! The retention of the journal, and the period files of a node.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::Object;

use super::{schema, text};

/// The window of the journal.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = History)]
pub struct RetentionBody {
    /// The maximum age of an entry. With `forever`, nothing is closed, whatever the other limits are.
    #[schema(schema_with = ages)]
    pub age: String,
    /// The maximum number of later log entries.
    #[schema(schema_with = schema::small)]
    pub entries: u64,
    /// The maximum size of the later part of the journal.
    #[schema(schema_with = sizes)]
    pub bytes: String,
    /// The log index of the last closed entry, or 0.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub closed_index: u64,
    /// The log time of this entry. Null if nothing is closed.
    #[schema(required = true)]
    pub closed_at: Option<String>,
    /// The approximate size of the journal in bytes, including the newest part, which is still in memory.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub journal_bytes: u64,
    /// The log index of this write, or the applied index of this read.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub index: u64,
}

/// Returns the schema of the maximum age.
pub fn ages() -> Object {
    schema::pattern("^(forever|[1-9][0-9]{0,5}(s|m|h)|[1-9][0-9]{0,3}d)$")
}

/// Returns the schema of the maximum size.
pub fn sizes() -> Object {
    schema::pattern("^[1-9][0-9]{0,5}(KiB|MiB|GiB|TiB)$")
}

/// The periods that a node has closed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Periods, bound = "")]
pub struct PeriodsBody<R = PeriodFile> {
    #[schema(value_type = Vec<PeriodFile>)]
    pub periods: Vec<R>,
}

/// The ledger records of a closed part of the journal.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PeriodFile {
    /// The number of the period, from 1.
    #[schema(schema_with = schema::small)]
    pub number: u32,
    /// The path below the folder for periods.
    pub file: String,
    /// The BLAKE3 hash of the file.
    pub hash: String,
    /// The size of the file in bytes.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub bytes: u64,
    /// The number of transfers, posted or refused.
    #[schema(schema_with = schema::digits)]
    #[serde(with = "text")]
    pub transfers: u64,
    /// The log time of the first record.
    #[schema(schema_with = schema::time)]
    pub from: String,
    /// The first log time after the last record.
    #[schema(schema_with = schema::time)]
    pub to: String,
    /// The place where this node has found the file. Null if it is missing.
    #[schema(required = true)]
    pub path: Option<String>,
}
