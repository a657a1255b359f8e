//! Types of the sums over the accounts whose ids share a prefix, and of closes.

use quorate_machine::{Balance, NormalSide, decimal};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::Object;

use super::ledgers::TrialBalance;
use super::{schema, text};

/// The sums over the accounts of a ledger whose ids start with a prefix, all at one log index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PrefixSums {
    /// Id of the ledger.
    #[schema(schema_with = schema::id)]
    pub ledger: String,
    /// Asset code, such as `USD`.
    #[schema(schema_with = schema::asset)]
    pub asset: String,
    /// Decimal places of the minor unit.
    #[schema(maximum = 38)]
    pub scale: u8,
    /// Only in answers about the past: false if a later transfer could still count.
    #[serde(rename = "final", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::flag, required = false)]
    pub is_final: Option<bool>,
    /// The sums for the requested prefix.
    #[serde(flatten)]
    pub total: Group,
}

/// The accounts whose ids start with a prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = AccountGroup)]
pub struct Group {
    /// The beginning that the ids share.
    #[schema(schema_with = schema::id_prefix)]
    pub prefix: String,
    /// The number of accounts, including those of `groups`.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub accounts: u64,
    /// The sum of all debits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub debits_posted: u128,
    /// The sum of all credits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub credits_posted: u128,
    /// The side that increases the balance. It is debit if all accounts have that normal side.
    #[serde(default = "credit")]
    #[schema(schema_with = side, required = true)]
    pub normal_side: NormalSide,
    /// The balance on that side, in minor units. It can exceed the range of an `i128`.
    #[schema(schema_with = schema::signed_minor_units)]
    pub balance: String,
    /// The balance as a decimal number, such as `12.50`.
    #[schema(schema_with = schema::display)]
    pub display: String,
    /// The longer prefixes that end with the next `:`, sorted. An account without a further `:` is
    /// in none of them.
    #[schema(no_recursion)]
    pub groups: Vec<Group>,
}

/// The trial balance of a ledger, now or in the past.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = TrialAtMoment)]
pub struct TrialBalanceBody {
    #[serde(flatten)]
    pub trial: TrialBalance,
    /// Only in answers about the past: false if a later transfer could still count.
    #[serde(rename = "final", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::flag, required = false)]
    pub is_final: Option<bool>,
}

/// The debits and credits of a period, for the accounts whose ids start with a prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Turnover {
    /// The sums by groups of accounts.
    #[serde(flatten)]
    pub sums: PrefixSums,
    /// The same total by the codes of the transfers, sorted.
    pub codes: Vec<CodeSums>,
}

impl Turnover {
    pub fn new(sums: PrefixSums, codes: Vec<CodeSums>) -> Turnover {
        Turnover { sums, codes }
    }
}

/// The debits and credits by the transfers with one code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CodeSums {
    /// The code of the transfers.
    #[schema(schema_with = schema::small)]
    pub code: u32,
    /// The sum of the debits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub debits_posted: u128,
    /// The sum of the credits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub credits_posted: u128,
    /// The side that increases the balance, which is that of the total.
    #[serde(default = "credit")]
    #[schema(schema_with = side, required = true)]
    pub normal_side: NormalSide,
    /// The balance on that side, in minor units.
    #[schema(schema_with = schema::signed_minor_units)]
    pub balance: String,
    /// The same as a decimal number, such as `12.50`.
    #[schema(schema_with = schema::display)]
    pub display: String,
}

impl CodeSums {
    pub fn new(code: u32, side: NormalSide, sums: Balance, scale: u8) -> CodeSums {
        CodeSums {
            code,
            debits_posted: sums.debits,
            credits_posted: sums.credits,
            normal_side: side,
            balance: net(side, sums, 0),
            display: net(side, sums, scale),
        }
    }
}

/// Formats the balance on `side` with `scale` decimal places.
pub fn net(side: NormalSide, sums: Balance, scale: u8) -> String {
    let (sign, size) = signed(side, sums);
    format!("{sign}{}", decimal::format(size, scale))
}

/// Returns the sign and the absolute value of a balance on `side`. That value does not always fit into an `i128`.
pub fn signed(side: NormalSide, sums: Balance) -> (&'static str, u128) {
    let (plus, minus) = match side {
        NormalSide::Debit => (sums.debits, sums.credits),
        NormalSide::Credit => (sums.credits, sums.debits),
    };
    (if plus < minus { "-" } else { "" }, plus.abs_diff(minus))
}

/// A node of 0.1.7 names no side, and always counts on this one.
fn credit() -> NormalSide {
    NormalSide::Credit
}

fn side() -> Object {
    let mut side = schema::one_of(&NormalSide::ALL.map(NormalSide::name));
    let about = "The side that increases the balance. It is `debit` if all accounts in the sum have that normal side.";
    side.description = Some(about.to_owned());
    side
}

/// The last close of a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct LedgerClose {
    /// Id of the ledger.
    #[schema(schema_with = schema::id)]
    pub ledger: String,
    /// The first open day, such as `2026-02-01`. Null if the ledger was never closed.
    #[schema(required = true)]
    pub before: Option<String>,
    /// The time zone of the days.
    pub time_zone: String,
    /// True once the ledger has its time zone for ever. Until then, its days are in UTC.
    pub has_time_zone: bool,
    /// True once the sums of all closed days are stored, so that reports need none of their transfers. The response to a close also
    /// waits for the digest.
    pub complete: bool,
    /// The SHA-256 of the file of this close, as 64 hexadecimal digits. Null until the leader has stored it, for which it needs cluster
    /// version 8 and the period files of the closed transfers.
    pub digest: Option<String>,
}

/// The data of the event `close`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CloseEvent {
    pub ledger: String,
    /// The first open day.
    pub before: String,
    pub time_zone: String,
    /// The days that were open until the close.
    pub days: Vec<DayTimes>,
}

/// The data of the event `digest`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DigestEvent {
    pub ledger: String,
    /// The first day that the close has left open.
    pub before: String,
    /// The SHA-256 of the file of the close, as 64 hexadecimal digits.
    pub digest: String,
}

/// The data of the event `time_zone`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ZoneEvent {
    pub ledger: String,
    pub time_zone: String,
    /// The days from the creation of the ledger until this event.
    pub days: Vec<DayTimes>,
}

/// The log times of the transfers that have a day as their date, unless their metadata names one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DayTimes {
    pub day: String,
    pub from: String,
    /// The end, which is excluded.
    pub to: String,
}
