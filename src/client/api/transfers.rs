//! Types that describe transfers, transactions and statements.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::refusal;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{Object, Schema};
use utoipa::{PartialSchema, ToSchema};

use super::answer::{Existence, created_or_exists};
pub use super::batch::{BatchFate, SkippedPosting, Summary};
use super::ledgers::Sums;
use super::{schema, text};

/// A transfer that was posted or permanently refused.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Transfer)]
pub struct TransferBody {
    /// The id. `o77/2` is the second posting of the transaction `o77`.
    #[schema(schema_with = schema::transfer_id)]
    pub id: String,
    /// In the answer to a create: `created` by this request, or `exists` if it was posted earlier with the same fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = created_or_exists, required = false)]
    pub result: Option<Existence>,
    /// For a hold: `held` while it is open, and then the way in which it ended.
    #[schema(schema_with = statuses)]
    pub status: Cow<'static, str>,
    /// The reason for the refusal, if the transfer was refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = refusals, required = false)]
    pub refusal: Option<Cow<'static, str>>,
    /// The id of the ledger. Null in a refused transfer if an account did not exist.
    pub ledger: Option<String>,
    /// The id of the debited account.
    #[schema(schema_with = schema::id)]
    pub debit_account: String,
    /// The id of the credited account.
    #[schema(schema_with = schema::id)]
    pub credit_account: String,
    /// The amount in minor units. A hold keeps its first one. An adjustment has the size of its `change`, or else the remainder that it set.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub amount: u128,
    /// The amount in the unit of the asset, such as `12.50`. Every request takes this value. Absent if `ledger` is null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decimal_amount: Option<String>,
    /// The kind of the transfer, as a number chosen by the client.
    #[schema(schema_with = schema::small)]
    pub code: u32,
    /// Whether the transfer is linked to the next one in its batch. Linked transfers are posted together or not at all.
    pub linked: bool,
    /// Null if the transfer has metadata, and it is only in the file that `archived` names.
    #[schema(required = true)]
    pub metadata: Option<BTreeMap<String, String>>,
    /// The names in `metadata` whose values `null` erases. Absent if there are none, and in the feed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub erasable: Vec<String>,
    /// Null if the transfer is `archived`.
    #[schema(required = true)]
    pub balances_after: Option<BalancesAfter>,
    /// The period file with the whole transfer, if the node cannot reach it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub archived: Option<ArchivedIn>,
    /// The log time of the transfer. Log time never decreases from one log entry to the next.
    #[schema(schema_with = schema::time)]
    pub created_at: String,
    /// The day on which all reports count the transfer. Absent in the response to a create, and if `metadata` is null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub date: Option<String>,
    /// The log index of the entry that contains the transfer.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub created_index: u64,
    /// The name of the token that has posted the transfer. Absent in the response to a create.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
    /// The position of the transfer among the records of its log entry, from 0.
    #[schema(schema_with = schema::small)]
    pub seq: u32,
    /// Kind of the transfer. Absent for an ordinary transfer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = kinds, required = false)]
    pub kind: Option<Cow<'static, str>>,
    /// The earlier transfer that was adjusted, captured, voided or refunded. Absent if its period file is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::transfer_id, required = false)]
    pub of: Option<String>,
    /// The `id` of that transfer. For the first posting of a transaction, `of` has `/1` after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::transfer_id, required = false)]
    pub of_id: Option<String>,
    /// Only for a capture: whether the rest of its hold stays held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub keep: Option<bool>,
    /// True for a capture that was permitted to exceed its hold, and absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excess: bool,
    /// The difference that an adjustment has asked for, in minor units. Absent if it has named the new remainder instead.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::signed_minor_units, required = false)]
    pub change: Option<Difference>,
    /// What the hold of an adjustment reserved right before it, in minor units. Absent if the adjustment is refused or `archived`.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub held_before: Option<u128>,
    /// What that hold reserved right after the adjustment, in minor units.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub held_after: Option<u128>,
    /// The name of the posting, which its captures and refunds have too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// Set for a fee or a split, and for their refunds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = roles, required = false)]
    pub role: Option<Cow<'static, str>>,
    /// For a fee or a split, the `id` of the posting in the same transaction that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::transfer_id, required = false)]
    pub part_of: Option<String>,
    /// True if the transfer was posted with `force`, and absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forced: bool,
    /// True for a refund that has taken back a refund and made its payment refundable again. Absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reversal: bool,
    /// True for a payout, which the scope `ledger:refund` cannot undo. Only in reads by a token that has this scope for both accounts,
    /// and lacks `ledger:write` for one of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub payout: bool,
    /// Whether a forced refund is a chargeback. Present if its request has stated this, and wherever `dispute` can be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub chargeback: Option<bool>,
    /// For a chargeback that is not withdrawn: `open`, until it is `lost`, or `won` because all its money has come back.
    /// Absent in the response to a create.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = disputes, required = false)]
    pub dispute: Option<Cow<'static, str>>,
    /// The sum of the refunds so far less their reversals, in minor units. Only for transfers that moved money, and neither in
    /// events nor in the response to a create.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub refunded: Option<u128>,
    /// The amount that remains after `refunded`, in minor units. It is 0 for a reversal.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub refundable: Option<u128>,
    /// The amount that a hold still reserves, in minor units.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub remaining: Option<u128>,
    /// The log time at which a hold ends by itself. An adjustment has the end that it has set, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::time, required = false)]
    pub expires_at: Option<String>,
    /// In the response to a write: the postings that `of` stood for, but that got no step. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedPosting>,
    /// The log index of this write, or the applied index of this read. Absent in lists, where each page has one index.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::digits, required = false)]
    pub index: Option<u64>,
}

/// A signed number of minor units, such as `-3000`. No integer type has the whole range of amounts and a sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    pub is_negative: bool,
    /// The number without its sign.
    pub size: u128,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad_integral(!self.is_negative, "", &self.size.to_string())
    }
}

impl FromStr for Difference {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Difference, ParseIntError> {
        let digits = text.strip_prefix('-');
        Ok(Difference {
            is_negative: digits.is_some(),
            size: digits.unwrap_or(text).parse()?,
        })
    }
}

/// A period file that the operator has deleted or moved out of reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ArchivedIn {
    /// The path below the folder for periods.
    pub file: String,
    /// The BLAKE3 hash of the file.
    pub hash: String,
}

/// The kinds of transfers that are not ordinary ones.
pub const KINDS: &[&str; 5] = &[
    Kind::Hold.name(),
    Kind::Capture.name(),
    Kind::Void.name(),
    Kind::Refund.name(),
    Kind::Adjust.name(),
];

/// A column of CSV: its name, and the function that returns its cell.
pub type Column = (&'static str, fn(&TransferBody) -> String);

/// The last columns of every CSV with transfers for programs. A new one goes to the end, because programs may count columns.
pub const LAST_COLUMNS: &[Column] = &[
    ("kind", |row| cell(row.kind.as_ref())),
    // The column must equal an `id`, or a join would find nothing.
    ("of", |row| cell(row.of_id.as_ref())),
    ("forced", |row| row.forced.to_string()),
    ("decimal_amount", |row| cell(row.decimal_amount.as_ref())),
    ("date", |row| cell(row.date.as_ref())),
    ("author", |row| cell(row.author.as_ref())),
    ("name", |row| cell(row.name.as_ref())),
    ("role", |row| cell(row.role.as_ref())),
    ("part_of", |row| cell(row.part_of.as_ref())),
    ("keep", |row| cell(row.keep)),
    ("remaining", |row| cell(row.remaining)),
    ("expires_at", |row| cell(row.expires_at.as_ref())),
    ("refunded", |row| cell(row.refunded)),
    ("refundable", |row| cell(row.refundable)),
    ("reversal", |row| row.reversal.to_string()),
    ("chargeback", |row| cell(row.chargeback)),
    ("dispute", |row| cell(row.dispute.as_ref())),
    ("refusal", |row| cell(row.refusal.as_ref())),
    ("change", |row| cell(row.change)),
    ("held_before", |row| cell(row.held_before)),
    ("held_after", |row| cell(row.held_after)),
    ("excess", |row| row.excess.to_string()),
];

/// Returns the cell for an optional field.
pub fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(String::new, |value| value.to_string())
}

impl TransferBody {
    /// Returns the kind of the transfer. One that only a newer node knows counts as ordinary.
    pub fn kind(&self) -> Kind {
        self.kind
            .as_deref()
            .and_then(Kind::named)
            .unwrap_or(Kind::Transfer)
    }
}

fn statuses() -> Object {
    schema::one_of(Status::NAMES)
}

fn disputes() -> Object {
    schema::one_of(&[
        Dispute::Open.name(),
        Dispute::Won.name(),
        Dispute::Lost.name(),
    ])
}

fn roles() -> Object {
    schema::one_of(&["fee", "split"])
}

fn kinds() -> Object {
    schema::one_of(KINDS)
}

fn refusals() -> Object {
    let mut names: Vec<_> = (1..=refusal::LAST).filter_map(refusal::name).collect();
    names.dedup();
    schema::one_of(&names)
}

/// A transaction that was posted or permanently refused.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Transaction)]
pub struct TransactionBody {
    /// The id, which is also that of the first posting.
    #[schema(schema_with = schema::id)]
    pub id: String,
    /// In the answer to a create: `created` by this request, or `exists` if it was posted earlier with the same fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = created_or_exists, required = false)]
    pub result: Option<Existence>,
    /// `posted` or `refused`.
    #[schema(schema_with = transaction_statuses)]
    pub status: Cow<'static, str>,
    /// Null if the metadata is only in a period file that the node cannot reach.
    #[schema(required = true)]
    pub metadata: Option<BTreeMap<String, String>>,
    /// The postings as transfers. If the transaction was refused, these are the first posting and the one that caused the refusal.
    pub postings: Vec<TransferBody>,
    /// In the response to a write: the postings that `of` stood for, but that got no step. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedPosting>,
    /// In a list with `Prefer: steps`: all steps of the payment, the oldest first. Only the first transaction of a payment in a page
    /// has them. Absent if `postings` are the only steps, if there are more than 200, or if a period file is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<TransferBody>,
    /// The log time of the transaction.
    #[schema(schema_with = schema::time)]
    pub created_at: String,
    /// The log index of the entry that contains the transaction.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub created_index: u64,
    /// The log index of this write, or the applied index of this read.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub index: u64,
}

fn transaction_statuses() -> Object {
    schema::one_of(&["posted", "refused"])
}

/// The answer to a transfer.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub enum PostedBody {
    Transfer(Box<TransferBody>),
    /// A step that was taken for each posting of a transaction.
    Transaction(TransactionBody),
}

impl PartialSchema for PostedBody {
    fn schema() -> RefOr<Schema> {
        let about = "The transfer. If `postings` is present, it is a transaction: a step was taken for each posting of an earlier one.";
        schema::either(TransferBody::schema(), TransactionBody::schema())
            .description(Some(about))
            .into()
    }
}

impl ToSchema for PostedBody {
    fn name() -> Cow<'static, str> {
        "Posted".into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        TransactionBody::schemas(schemas);
    }
}

/// The debits and credits of both accounts right after the transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = After)]
pub struct BalancesAfter {
    /// The sums of the debited account. Absent if the token may not read that account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub debit: Option<Sums>,
    /// The sums of the credited account. Absent if the token may not read that account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub credit: Option<Sums>,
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
    /// The date of the transfer. In the other lines of a statement by date, the requested beginning or end.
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
    /// Only in the line `closing`: false if a later transfer could still get a log time or a date before the requested end.
    #[serde(rename = "final")]
    pub is_final: Option<bool>,
}

/// The kind of a line of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LineKind {
    /// The balance at the beginning.
    Opening,
    /// A transfer.
    Transfer,
    /// The balance at the end.
    Closing,
    /// A kind that only a newer node knows.
    Other,
}

impl StatementLine {
    /// Returns the kind that the field `kind` names.
    pub fn kind(&self) -> LineKind {
        match self.kind.as_str() {
            "opening" => LineKind::Opening,
            "transfer" => LineKind::Transfer,
            "closing" => LineKind::Closing,
            _ => LineKind::Other,
        }
    }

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

    /// Returns the cells of this line in a CSV file, in the order of [`StatementLine::NAMES`].
    pub fn cells(&self) -> [String; 11] {
        let line = self.clone();
        let cells = [
            Some(line.kind),
            line.time,
            line.date,
            line.id,
            line.other_account,
            line.debit,
            line.credit,
            Some(line.balance),
            Some(line.asset),
            line.metadata.map(|pairs| json!(pairs).to_string()),
            line.is_final.map(|is_final| is_final.to_string()),
        ];
        cells.map(Option::unwrap_or_default)
    }
}

fn line_kinds() -> Object {
    schema::one_of(&["opening", "transfer", "closing"])
}
