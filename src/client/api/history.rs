//! The values before and after a change of the ledger. The feed and the history of an account or a payment share these types.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ledgers::Limits;
use super::transfers::{ArchivedIn, Difference};
use super::{schema, text};

/// An event in the history of an account or a payment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Fact {
    /// The id of the same event in the feed, such as `4213.7`.
    pub id: String,
    /// The name that the feed has in `event`.
    pub kind: String,
    /// The log time.
    #[schema(schema_with = schema::time)]
    pub time: String,
    /// The name of the token that has made the change. Absent for an expiry, and for a request without a token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
    /// The objects that the event has created or changed.
    pub changes: Vec<ObjectChange>,
    /// The names of the values that this event lacks, because the cluster has not recorded them or cannot read them, such as `author` or
    /// `before.credit_limit`. Absent if the event is complete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
    /// The period file with the `changes`, if the node cannot reach it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub archived: Option<ArchivedIn>,
}

/// The effect of an event on one ledger, account or transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ObjectChange {
    /// `ledger`, `account` or `transfer`.
    pub object: String,
    /// The id of the object. Absent for an earlier transfer whose period file is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub id: Option<String>,
    /// The id of the event that has created the object, without the epoch that ids begin with after a restore.
    pub origin: String,
    /// The id of its ledger.
    #[schema(schema_with = schema::id)]
    pub ledger: String,
    /// Decimal places of the minor unit.
    #[schema(maximum = 38)]
    pub scale: u8,
    /// The values that were replaced. A field that had no value is absent. A new object has no `before`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub before: Option<FieldValues>,
    /// The values that were set.
    pub after: FieldValues,
}

/// Some fields of a ledger, an account or a transfer. Unless they say otherwise, they have the same meaning as in these objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FieldValues {
    /// The asset of a ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub asset: Option<String>,
    /// The decimal places of a ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, maximum = 38)]
    pub scale: Option<u8>,
    /// The time zone of a ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub time_zone: Option<String>,
    /// The first open day of a ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub closed_before: Option<String>,
    /// The digest that a close of a ledger has got.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub digest: Option<String>,
    /// The normal side of an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub normal_side: Option<String>,
    /// The limits of an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub limits: Option<Limits>,
    /// The credit limit of an account, in minor units.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub credit_limit: Option<u128>,
    /// Whether an account is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub closed: Option<bool>,
    /// The frozen sides of an account: `debits`, `credits`, `both` or `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub frozen: Option<String>,
    /// The kind of a transfer: `transfer`, `hold`, `adjust`, `capture`, `void` or `refund`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub kind: Option<String>,
    /// The status of a transfer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status: Option<String>,
    /// The debited account.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub debit_account: Option<String>,
    /// The credited account.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub credit_account: Option<String>,
    /// The amount of a transfer, in minor units.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub amount: Option<u128>,
    /// The amount that a hold still reserves, in minor units.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::minor_units, required = false)]
    pub remaining: Option<u128>,
    /// The log time at which a hold ends by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub expires_at: Option<String>,
    /// The `id` of the transfer that was adjusted, captured, voided or refunded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub of: Option<String>,
    /// Whether a capture keeps the rest held.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub keep: Option<bool>,
    /// True if a capture was permitted to exceed its hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub excess: Option<bool>,
    /// The difference that an adjustment has asked for, in minor units.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::signed_minor_units, required = false)]
    pub change: Option<Difference>,
    /// True if a transfer is linked to the next one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub linked: Option<bool>,
    /// The name of a posting.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// `fee` or `split`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub role: Option<String>,
    /// The `id` of the posting that a fee or a split belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub part_of: Option<String>,
    /// True if a transfer was forced.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub forced: Option<bool>,
    /// True if a refund is a reversal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reversal: Option<bool>,
    /// The state of a chargeback: `open`, `won`, `lost` or `withdrawn`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub dispute: Option<String>,
    /// The code of an account or a transfer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::small, required = false)]
    pub code: Option<u32>,
    /// All pairs of the metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub metadata: Option<BTreeMap<String, String>>,
}
