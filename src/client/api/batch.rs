//! The results of a batch of transfers or transactions.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use utoipa::openapi::schema::{Object, Schema, Type};
use utoipa::openapi::{Array, Ref, RefOr};
use utoipa::{PartialSchema as _, ToSchema};

use super::{schema, text};

/// The response to a batch. `R` is a [`BatchResult`], or another type that is decoded from one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BatchResults<R = BatchResult<'static>> {
    /// The log index of this write.
    #[serde(with = "text")]
    pub index: u64,
    /// The number of results of each kind.
    pub summary: Summary,
    /// The results, in the order of the request.
    pub results: Vec<R>,
}

impl<R: ToSchema> utoipa::PartialSchema for BatchResults<R> {
    fn schema() -> RefOr<Schema> {
        let mut results = Array::new(Ref::from_schema_name(R::name()));
        let about = "The results of the transfers or transactions, in the order of the request.";
        results.description = Some(about.to_owned());
        schema::with_fields([("index", schema::digits())])
            .property("summary", Ref::from_schema_name(Summary::name()))
            .property("results", results)
            .required("summary")
            .required("results")
            .into()
    }
}

impl<R: ToSchema> ToSchema for BatchResults<R> {
    fn name() -> Cow<'static, str> {
        "Results".into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((Summary::name().into_owned(), Summary::schema()));
        schemas.push((R::name().into_owned(), R::schema()));
        R::schemas(schemas);
    }
}

/// The result of one transfer or transaction.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Fate)]
pub struct BatchResult<'a> {
    /// The id of the transfer or transaction.
    #[schema(schema_with = schema::id)]
    pub id: Cow<'a, str>,
    #[schema(inline)]
    pub result: BatchFate,
    /// The reason for the refusal, if the transfer was refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = refusals, required = false)]
    pub code: Option<Cow<'static, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub detail: Option<String>,
    /// In a refusal, true if no copy of this request can ever post the transfer.
    #[serde(rename = "final", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub is_final: Option<bool>,
    /// The place of the posting that was refused in its transaction, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::small, required = false)]
    pub posting: Option<usize>,
    /// The log index of the existing transfer, if `result` is `exists`.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::digits, required = false)]
    pub created_index: Option<u64>,
    /// The log time of the first refusal, if the transfer was refused before this request. The id stays refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::time, required = false)]
    pub refused_at: Option<String>,
    /// The log index of the first refusal, if the transfer was refused before this request.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::digits, required = false)]
    pub refused_index: Option<u64>,
    /// The position of the transfer among the records of its log entry, from 0. Absent if the transfer was refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::small, required = false)]
    pub seq: Option<u32>,
    /// The minor units that were moved or held for the amount `available` or `owed`. For a transaction, they
    /// belong to its first such posting.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub amount: Option<u128>,
    /// The postings that `of` stood for, but that got no step. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedPosting>,
}

/// A posting that a step for its whole transaction has left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct SkippedPosting {
    /// The `id` of the posting.
    #[schema(schema_with = schema::transfer_id)]
    pub id: String,
    /// Its name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
}

impl SkippedPosting {
    pub fn new(id: String, name: Option<String>) -> SkippedPosting {
        SkippedPosting { id, name }
    }
}

impl<'a> BatchResult<'a> {
    /// Creates a result without the optional fields.
    #[inline]
    pub fn new(id: impl Into<Cow<'a, str>>, result: BatchFate) -> BatchResult<'a> {
        BatchResult {
            id: id.into(),
            result,
            code: None,
            detail: None,
            is_final: None,
            posting: None,
            created_index: None,
            refused_at: None,
            refused_index: None,
            seq: None,
            amount: None,
            skipped: Vec::new(),
        }
    }
}

fn refusals() -> Object {
    schema::one_of(&[
        "exists_with_different_fields",
        "amount_must_not_be_zero",
        "accounts_must_differ",
        "debit_account_not_found",
        "credit_account_not_found",
        "ledger_mismatch",
        "amount_overflow",
        "exceeds_credits",
        "exceeds_debits",
        "account_closed",
        "account_frozen",
        "date_closed",
        "invalid_value",
        "wrong_kind",
        "exceeds_remaining",
        "hold_ended",
        "dispute_ended",
        "chain_open",
        "chain_failed",
    ])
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
