//! Types of ledgers and accounts.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;

pub use quorate_machine::NormalSide;
use quorate_machine::calendar::rfc3339;
use quorate_machine::rows::{self, LedgerRow};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{schema, text};

/// The total debits and credits of an account or a ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Sums {
    /// The sum of all debits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub debits_posted: u128,
    /// The sum of all credits, in minor units.
    #[serde(with = "text")]
    #[schema(schema_with = schema::minor_units)]
    pub credits_posted: u128,
}

impl From<quorate_machine::Balance> for Sums {
    fn from(balance: quorate_machine::Balance) -> Sums {
        Sums {
            debits_posted: balance.debits,
            credits_posted: balance.credits,
        }
    }
}

/// A ledger with its totals.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Ledger {
    /// Id of the ledger.
    #[schema(schema_with = schema::id)]
    pub id: String,
    /// Asset code, such as `USD`.
    #[schema(schema_with = schema::asset)]
    pub asset: String,
    /// Decimal places of the minor unit.
    #[schema(maximum = 38)]
    pub scale: u8,
    /// Sums over all accounts of the ledger.
    pub totals: Sums,
    /// Time of the log entry that created the ledger, in the format of RFC 3339.
    #[schema(schema_with = schema::time)]
    pub created_at: String,
    /// Index of the log entry that created the ledger.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub created_index: u64,
}

/// A ledger with its time zone.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = LedgerWithZone)]
pub struct LedgerBody {
    #[serde(flatten)]
    pub ledger: Ledger,
    /// The time zone in which the days of the ledger begin. Absent until it is fixed, and the days are in UTC meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub time_zone: Option<String>,
}

impl From<LedgerRow> for Ledger {
    fn from(row: LedgerRow) -> Ledger {
        Ledger {
            id: row.id,
            asset: row.asset,
            scale: row.scale,
            totals: row.totals.into(),
            created_at: rfc3339(row.created_ns),
            created_index: row.created.index,
        }
    }
}

/// The trial balance of a ledger: its stored totals, and the sums over its accounts.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Trial)]
pub struct TrialBalance {
    /// Id of the ledger.
    #[schema(schema_with = schema::id)]
    pub ledger: String,
    /// Asset code, such as `USD`.
    #[schema(schema_with = schema::asset)]
    pub asset: String,
    /// Decimal places of the minor unit.
    #[schema(maximum = 38)]
    pub scale: u8,
    /// The number of accounts that `summed` includes.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub accounts: u64,
    /// The stored sums of the ledger, which every transfer updates.
    pub totals: Sums,
    /// The sums over all accounts, calculated when this trial balance was read.
    pub summed: Sums,
    /// Whether `totals` equals `summed`, and the debits equal the credits.
    pub balanced: bool,
}

impl From<rows::TrialBalance> for TrialBalance {
    fn from(trial: rows::TrialBalance) -> TrialBalance {
        let (totals, summed) = (trial.ledger.totals, trial.summed);
        TrialBalance {
            ledger: trial.ledger.id,
            asset: trial.ledger.asset,
            scale: trial.ledger.scale,
            accounts: trial.accounts,
            totals: totals.into(),
            summed: summed.into(),
            balanced: totals == summed && summed.debits == summed.credits,
        }
    }
}

/// The balance limits of an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = AccountLimits)]
pub struct Limits {
    /// Whether debits that would exceed the credits are refused, as for a wallet.
    pub debits_must_not_exceed_credits: bool,
    /// Whether credits that would exceed the debits are refused, as for a loan or a cash box.
    pub credits_must_not_exceed_debits: bool,
}

impl From<quorate_machine::Limits> for Limits {
    fn from(limits: quorate_machine::Limits) -> Limits {
        Limits {
            debits_must_not_exceed_credits: limits.debits_must_not_exceed_credits,
            credits_must_not_exceed_debits: limits.credits_must_not_exceed_debits,
        }
    }
}

/// The result has the normal side that the limits imply.
impl From<Limits> for quorate_machine::Limits {
    fn from(limits: Limits) -> quorate_machine::Limits {
        quorate_machine::Limits {
            debits_must_not_exceed_credits: limits.debits_must_not_exceed_credits,
            credits_must_not_exceed_debits: limits.credits_must_not_exceed_debits,
            is_side_reversed: false,
        }
    }
}

/// An account with its limits and its balance.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Account {
    /// Id of the account.
    #[schema(schema_with = schema::id)]
    pub id: String,
    /// Id of the ledger that the account belongs to.
    #[schema(schema_with = schema::id)]
    pub ledger: String,
    /// The kind of the account, as a number that was chosen at its creation.
    #[schema(schema_with = schema::small)]
    pub code: u32,
    /// The side on which the balance grows: `debit` or `credit`.
    #[schema(schema_with = sides)]
    pub normal_side: String,
    /// Balance limits of the account.
    pub limits: Limits,
    /// Current balance of the account.
    pub balance: Balance,
    /// Time of the log entry that created the account, in the format of RFC 3339.
    #[schema(schema_with = schema::time)]
    pub created_at: String,
    /// Index of the log entry that created the account.
    #[serde(with = "text")]
    #[schema(schema_with = schema::digits)]
    pub created_index: u64,
}

impl Account {
    /// Returns the normal side if it is not the one that the limits imply, so that a copy of the account must name it.
    pub fn named_side(&self) -> Option<NormalSide> {
        let implied = quorate_machine::Limits::from(self.limits).normal_side();
        NormalSide::parse(&self.normal_side).filter(|side| *side != implied)
    }
}

fn freezes() -> utoipa::openapi::Object {
    schema::one_of(&["debits", "credits", "both"])
}

fn sides() -> utoipa::openapi::Object {
    schema::one_of(&["debit", "credit"])
}

/// An account with the money that open holds reserve.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AccountWithHolds)]
pub struct AccountState {
    #[serde(flatten)]
    pub account: Account,
    /// The present metadata, also in answers about the past.
    pub metadata: BTreeMap<String, String>,
    /// The names in `metadata` whose values `null` erases. Absent if there are none, and in the feed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub erasable: Vec<String>,
    /// Whether the account is closed now. It then takes part in no new transfers.
    pub closed: bool,
    /// The frozen sides. Absent if there are none, and in answers about the past.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = freezes, required = false)]
    pub frozen: Option<Freeze>,
    /// The debits that open holds reserve, in minor units. Null in answers about the past.
    #[serde(default, with = "text::option")]
    #[schema(schema_with = schema::maybe_digits, required = true)]
    pub debits_pending: Option<u128>,
    /// The credits that open holds reserve, in minor units. Null in answers about the past.
    #[serde(default, with = "text::option")]
    #[schema(schema_with = schema::maybe_digits, required = true)]
    pub credits_pending: Option<u128>,
    /// The balance without the money that is held, in minor units. Money that is held for the account is not part of it. Null in
    /// answers about the past.
    #[schema(required = true)]
    pub available: Option<String>,
    /// How far the balance may go below zero, in minor units. Absent if the account has no credit
    /// limit, and in answers about the past.
    #[serde(
        default,
        with = "text::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub credit_limit: Option<u128>,
    /// The sum of `available` and `credit_limit`. Absent without `credit_limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::signed_minor_units, required = false)]
    pub spendable: Option<String>,
    /// Only in answers about the past: false if a later transfer could still get a log time before the requested moment.
    #[serde(rename = "final", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::flag, required = false)]
    pub is_final: Option<bool>,
}

impl Deref for AccountState {
    type Target = Account;

    fn deref(&self) -> &Account {
        &self.account
    }
}

/// The sides of an account that take part in no transfer, unless it is forced. It is displayed as its name in the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Freeze {
    /// The account cannot be debited.
    Debits,
    /// The account cannot be credited.
    Credits,
    /// It can be neither debited nor credited.
    Both,
    /// A freeze that only a newer node knows.
    #[serde(other)]
    Other,
}

impl From<quorate_machine::Freeze> for Freeze {
    fn from(sides: quorate_machine::Freeze) -> Freeze {
        match sides {
            quorate_machine::Freeze::Debits => Freeze::Debits,
            quorate_machine::Freeze::Credits => Freeze::Credits,
            quorate_machine::Freeze::Both => Freeze::Both,
        }
    }
}

impl fmt::Display for Freeze {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The balance of an account.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AccountBalance)]
pub struct Balance {
    /// The sum of the account's debits and the sum of its credits.
    #[serde(flatten)]
    pub sums: Sums,
    /// The balance in minor units. It is positive if the sum on the normal side of the account is the larger one. The type is a
    /// string, because a balance can exceed the range of every integer type.
    #[schema(schema_with = schema::signed_minor_units)]
    pub balance: String,
    /// The balance as a decimal number, such as `12.50`.
    #[schema(schema_with = schema::display)]
    pub display: String,
    /// Asset code, such as `USD`.
    #[schema(schema_with = schema::asset)]
    pub asset: String,
}
