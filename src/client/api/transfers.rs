//! Types that describe transfers and the results of a batch.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::schema::{Object, Type};

use super::ledgers::Sums;
use super::schema;

/// The debits and credits of both accounts right after the transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = After)]
pub struct BalancesAfter {
    /// The sums of the debited account.
    pub debit: Sums,
    /// The sums of the credited account.
    pub credit: Sums,
}

/// A line of a statement: the opening balance, a transfer, or the closing balance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatementLine {
    /// `opening`, `transfer` or `closing`.
    #[serde(rename = "type")]
    #[schema(schema_with = line_kinds)]
    pub kind: String,
    /// The log time of the transfer. In the other lines, the requested beginning or end.
    pub time: Option<String>,
    /// The value of `date` in the metadata of the transfer, such as the day when the payment was really made.
    pub date: Option<String>,
    /// Id of the transfer.
    pub id: Option<String>,
    /// The other account of the transfer.
    pub other_account: Option<String>,
    /// The amount as a decimal number, if the transfer debits the account.
    pub debit: Option<String>,
    /// The amount as a decimal number, if the transfer credits the account.
    pub credit: Option<String>,
    /// The balance after this line as a decimal number.
    #[schema(schema_with = schema::display)]
    pub balance: String,
    /// Asset code, such as `USD`.
    #[schema(schema_with = schema::asset)]
    pub asset: String,
    /// Metadata of the transfer.
    pub metadata: Option<BTreeMap<String, String>>,
    /// Only in the line `closing`: false if a later transfer could still get a log time before the requested end.
    #[serde(rename = "final")]
    pub is_final: Option<bool>,
}

impl StatementLine {
    /// Names of the fields, in the order of the columns in a CSV file. New columns can be added only at the end, because programs may
    /// read columns by their position.
    pub const NAMES: [&str; 11] = [
        "type",
        "time",
        "date",
        "id",
        "other_account",
        "debit",
        "credit",
        "balance",
        "asset",
        "metadata",
        "final",
    ];
}

fn line_kinds() -> Object {
    schema::one_of(&["opening", "transfer", "closing"])
}

/// The number of transfers with each result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Summary {
    /// Number of transfers that this batch posted.
    #[schema(schema_with = count)]
    pub created: u64,
    /// Number of transfers that were posted earlier, with the same fields.
    #[schema(schema_with = count)]
    pub exists: u64,
    /// Number of transfers that were refused.
    #[schema(schema_with = count)]
    pub refused: u64,
}

fn count() -> Object {
    schema::object(Type::Integer).minimum(Some(0u64)).build()
}

/// The kind of result of one transfer in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BatchFate {
    /// The transfer was posted by this batch.
    Created,
    /// The transfer was posted earlier, with the same fields.
    Exists,
    /// The transfer was refused.
    Refused,
}
