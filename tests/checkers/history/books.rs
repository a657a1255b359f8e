//! Requests to ledgers, accounts and transfers, and their answers.
//!
//! A write is one command: a ledger, an account, or a list of transfers with one result for each
//! transfer or chain. Its `op` makes it idempotent. That is its idempotency key, or else the id of
//! the first object that it creates.
//!
//! | `f` | `value` of the invoke | `value` of the ok |
//! |---|---|---|
//! | `open-ledger`, `open-account` | `{"under", "ledger" or "account": {...}}` | a list of one fate |
//! | `set-credit` | `{"under", "credit": {"id", "credit_limit"}}` | a list of one fate |
//! | `post`, `batch`, `chain` | `{"under", "transfers": [...]}`: one, several, several of which some are linked | a fate each |
//! | `hold`, `adjust`, `capture`, `void`, `refund` | the same with one transfer of that kind | a fate |
//! | `transaction` | the same with its postings, whose ids are `q1`, `q1/2`, `q1/3` | a fate each |
//! | `show-ledger`, `show-account`, `show-transfer`, `show-key`, `trial` | `{"show-ledger": id}` and so on | [`Seen`], `"absent"` if there is none |
//! | `show-past` | `{"show-past": {"account", "index"}}` | the account as it was after that log index |
//! | `list-ledgers`, `list-accounts`, `list-transfers` | `"list-ledgers"`, `{"list-accounts": {...}}` and so on | [`Seen`]: the rows of one moment |
//!
//! `under` is the idempotency key. To test the refusal of a reused key, it can be the key of
//! another operation. Amounts and sums have 128 bits, so they are strings of digits, as in the API.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

/// The kind of a transfer that is not a plain payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Reserves money.
    Hold,
    /// Moves money that is held.
    Capture,
    /// Releases everything that is held.
    Void,
    /// Moves money back.
    Refund,
    /// Changes what a hold reserves, or its end.
    Adjust,
}

impl Kind {
    /// Returns the name in the field `f`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Hold => "hold",
            Kind::Capture => "capture",
            Kind::Void => "void",
            Kind::Refund => "refund",
            Kind::Adjust => "adjust",
        }
    }

    /// Returns true if a transfer of this kind moves money.
    pub fn moves(self) -> bool {
        matches!(self, Kind::Capture | Kind::Refund)
    }
}

/// A requested transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Item {
    /// The unique id.
    pub id: String,
    /// The account that is debited.
    pub from: String,
    /// The account that is credited.
    pub to: String,
    /// Amount in the smallest unit. In a capture, a void or a refund, 0 stands for all that is left. An adjustment has the size of its
    /// `change`, or else the new remainder.
    #[serde(with = "digits")]
    pub amount: u128,
    /// What an adjustment adds to its hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Change>,
    /// A capture may take more than its hold has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excess: bool,
    /// The transfer takes all that is available. `amount` is then its maximum, or 0 without one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sweep: bool,
    /// A sweep also takes what the credit limit allows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spendable: bool,
    /// A category that the client chooses.
    pub code: u32,
    /// Effect of the transfer. Absent for a plain transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    /// The earlier transfer that it adjusts, captures, voids or refunds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// A capture keeps holding the rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// The time from this hold or adjustment to the end of the hold, such as `1500ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
    /// The transfer succeeds or fails together with the next one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub linked: bool,
    /// The metadata of the client.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

impl Item {
    /// Returns true if the transfer moves money. Only such transfers are in the lists of their accounts.
    pub fn moves(&self) -> bool {
        self.kind.is_none_or(Kind::moves)
    }

    /// Returns the transfer as the API shows it after posting.
    pub fn shown(&self) -> Item {
        Item {
            keep: false,
            sweep: false,
            spendable: false,
            expires_in: None,
            ..self.clone()
        }
    }

    /// After how many nanoseconds a hold ends by itself, if it does.
    pub fn lasts_ns(&self) -> Option<u64> {
        let millis = self.expires_in.as_deref()?.strip_suffix("ms")?;
        millis.parse::<u64>().ok()?.checked_mul(1_000_000)
    }
}

/// A signed difference. In the file: a text such as `-30`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change(#[serde(with = "digits")] pub i128);

/// A requested ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewLedger {
    /// Its id.
    pub id: String,
    /// The currency or other unit.
    pub asset: String,
    /// Decimal places.
    pub scale: u8,
}

/// An account must not be debited beyond its credits.
pub const DEBITS_LIMITED: u8 = 1;
/// An account must not be credited beyond its debits.
pub const CREDITS_LIMITED: u8 = 2;

/// A requested account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAccount {
    /// Its id.
    pub id: String,
    /// Its ledger.
    pub ledger: String,
    /// A category that the client chooses.
    pub code: u32,
    /// [`DEBITS_LIMITED`] and [`CREDITS_LIMITED`], added up.
    pub limits: u8,
    /// How far the balance may go below zero. An [`AccountRow`] has the present credit limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credit_limit: Option<CreditLimit>,
}

/// A credit limit. In the file: a text of digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreditLimit(#[serde(with = "digits")] pub u128);

/// The change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum What {
    /// A ledger is opened.
    Ledger(NewLedger),
    /// An account is opened.
    Account(NewAccount),
    /// An account gets a new credit limit.
    Credit {
        /// The id of the account.
        id: String,
        /// The new credit limit.
        credit_limit: CreditLimit,
    },
    /// Transfers are posted, in order.
    Transfers(Vec<Item>),
}

/// A write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The idempotency key it is sent under, if it is not named by an id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under: Option<String>,
    /// The change.
    #[serde(flatten)]
    pub what: What,
}

impl Write {
    /// Returns the name in the field `f`.
    pub fn name(&self) -> &'static str {
        match &self.what {
            What::Ledger(_) => "open-ledger",
            What::Account(_) => "open-account",
            What::Credit { .. } => SET_CREDIT,
            What::Transfers(items) if is_transaction(items) => "transaction",
            What::Transfers(items) if items.len() == 1 => items[0].kind.map_or("post", Kind::name),
            What::Transfers(items) if items.iter().any(|item| item.linked) => "chain",
            What::Transfers(_) => "batch",
        }
    }

    /// Returns the number of results.
    pub fn parts(&self) -> usize {
        match &self.what {
            What::Ledger(_) | What::Account(_) | What::Credit { .. } => 1,
            What::Transfers(items) => items.len(),
        }
    }

    /// Returns a short description for reports.
    pub fn told(&self) -> String {
        match &self.what {
            What::Ledger(new) => format!("opening of ledger {}", new.id),
            What::Account(new) => format!("opening of account {} in {}", new.id, new.ledger),
            What::Credit { id, credit_limit } => {
                format!("credit limit of {} for {id}", credit_limit.0)
            }
            What::Transfers(items) => {
                let told = items.iter().map(|item| {
                    let link = if item.linked { ", linked" } else { "" };
                    let Item {
                        id,
                        from,
                        to,
                        amount,
                        ..
                    } = item;
                    let kind = item.kind.map_or("", Kind::name);
                    let of = item.of.as_deref().unwrap_or_default();
                    let sweep = if item.sweep { "all up to " } else { "" };
                    let amount = item
                        .change
                        .map_or(amount.to_string(), |change| format!("{:+}", change.0));
                    format!("{id} {kind} {of} of {sweep}{amount} from {from} to {to}{link}")
                });
                format!("{}: {}", self.name(), told.collect::<Vec<_>>().join("; "))
            }
        }
    }
}

/// Returns true if the transfers are the postings of one transaction.
pub fn is_transaction(items: &[Item]) -> bool {
    items.last().is_some_and(|last| last.id.contains('/'))
}

/// Names of the writes.
pub const WRITES: [&str; 5] = ["open-ledger", "open-account", "post", "batch", "chain"];
/// Names of the writes that need holds, refunds and transactions.
pub const STEPS: [&str; 6] = ["hold", "adjust", "capture", "void", "refund", "transaction"];
/// Name of the write that changes a credit limit.
pub const SET_CREDIT: &str = "set-credit";

/// Whether a write has that name.
pub fn is_write(name: &str) -> bool {
    WRITES.contains(&name) || STEPS.contains(&name) || name == SET_CREDIT
}

/// Names of the reads.
pub const LOOKS: [&str; 9] = [
    "show-ledger",
    "show-account",
    "show-past",
    "show-transfer",
    "show-key",
    "trial",
    "list-ledgers",
    "list-accounts",
    "list-transfers",
];

/// The request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Look {
    /// One ledger, with its totals.
    ShowLedger(String),
    /// One account, with its balance.
    ShowAccount(String),
    /// One account, with its balance of the past.
    ShowPast(Past),
    /// One transfer.
    ShowTransfer(String),
    /// The result of a write, by its idempotency key. A client whose answer was lost asks for it.
    ShowKey(String),
    /// The trial balance of a ledger.
    Trial(String),
    /// Every ledger, by id.
    ListLedgers,
    /// A page of the accounts of a ledger, by id.
    ListAccounts(Accounts),
    /// The transfers of an account, several pages of one moment.
    ListTransfers(Transfers),
}

/// An account after a log index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Past {
    /// The id of the account.
    pub account: String,
    /// The log index.
    pub index: u64,
}

/// A query for accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accounts {
    /// The ledger of the accounts.
    pub ledger: String,
    /// The last id of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Selects only this code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u32>,
    /// The size of a page.
    pub limit: usize,
}

/// A query for transfers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Transfers {
    /// The account of the transfers.
    pub account: String,
    /// `debit`, `credit` or `any`.
    pub side: String,
    /// Selects only this code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u32>,
    /// The newest first.
    pub newest_first: bool,
    /// The size of a page.
    pub limit: usize,
    /// The maximum number of pages.
    pub pages: usize,
}

impl Look {
    /// Returns the name in the field `f`.
    pub fn name(&self) -> &'static str {
        match self {
            Look::ShowLedger(_) => "show-ledger",
            Look::ShowAccount(_) => "show-account",
            Look::ShowPast(_) => "show-past",
            Look::ShowTransfer(_) => "show-transfer",
            Look::ShowKey(_) => "show-key",
            Look::Trial(_) => "trial",
            Look::ListLedgers => "list-ledgers",
            Look::ListAccounts(_) => "list-accounts",
            Look::ListTransfers(_) => "list-transfers",
        }
    }

    /// Returns a short description for reports.
    pub fn told(&self) -> String {
        match self {
            Look::ShowLedger(id)
            | Look::ShowAccount(id)
            | Look::ShowTransfer(id)
            | Look::ShowKey(id)
            | Look::Trial(id) => format!("{} of {id}", self.name()),
            Look::ShowPast(past) => format!("show-past of {} at {}", past.account, past.index),
            Look::ListLedgers => self.name().to_owned(),
            Look::ListAccounts(list) => {
                let after = list.after.as_deref().map(|id| format!(" after {id}"));
                format!(
                    "list-accounts of {}{}",
                    list.ledger,
                    after.unwrap_or_default()
                )
            }
            Look::ListTransfers(list) => format!("list-transfers of {}", list.account),
        }
    }
}

/// Debits and credits. In the file: two texts of digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sums(
    #[serde(with = "digits")] pub u128,
    #[serde(with = "digits")] pub u128,
);

impl Sums {
    fn is_zero(&self) -> bool {
        *self == Sums::default()
    }
}

/// The outcome of one part of a write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fate {
    /// [`CREATED`], [`EXISTS`], [`CHANGED`], or the code of the refusal.
    pub result: String,
    /// The fields in which the existing object differs, if the response names them. For a refused
    /// step: how the hold ended, or the remaining amount.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The sums after the write, if the response gives them: of the new account or ledger, of both
    /// accounts of a transfer, or of the account whose limit caused a refusal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sums: Vec<Sums>,
    /// The log index of the creation, if the response gives it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<u64>,
    /// The log index of `sums`, if it is later than the write. A node that has forgotten the state after a repeated write
    /// shows the present account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown_at: Option<u64>,
}

/// This write created the object.
pub const CREATED: &str = "created";
/// The object already existed with the same fields.
pub const EXISTS: &str = "exists";
/// The object has the new values.
pub const CHANGED: &str = "changed";

impl Fate {
    /// Returns an outcome without details.
    pub fn of(result: &str) -> Fate {
        Fate {
            result: result.to_owned(),
            ..Fate::default()
        }
    }

    /// Returns true if the object exists after the write.
    pub fn is_done(&self) -> bool {
        self.result == CREATED || self.result == EXISTS || self.result == CHANGED
    }
}

/// The answer to a read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Seen {
    /// The object does not exist.
    Absent,
    /// A ledger.
    Ledger {
        /// The currency or other unit.
        asset: String,
        /// Decimal places.
        scale: u8,
        /// All its debits and credits.
        totals: Sums,
        /// Log index of its opening.
        created: u64,
    },
    /// An account.
    Account(AccountRow),
    /// A transfer.
    Transfer(TransferRow),
    /// The result of the write with an idempotency key.
    Key {
        /// Its log index.
        written: u64,
        /// The result of each part, for transfers with their log index.
        fates: Vec<Fate>,
    },
    /// A trial balance.
    Trial {
        /// How many accounts were added up.
        accounts: u64,
        /// The stored totals.
        totals: Sums,
        /// The sums over all accounts.
        summed: Sums,
        /// Whether the node reports both as equal.
        balanced: bool,
    },
    /// Ledgers, in the order of their ids.
    Ledgers(Vec<LedgerRow>),
    /// Accounts.
    Accounts {
        /// In the order of their ids.
        rows: Vec<AccountRow>,
        /// Whether there are more.
        more: bool,
    },
    /// Transfers.
    Transfers {
        /// In the order asked for.
        rows: Vec<TransferRow>,
        /// Whether there are more.
        more: bool,
        /// The log index that each page reported.
        indexes: Vec<u64>,
    },
}

/// A ledger of a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LedgerRow {
    /// The fields of the request.
    pub new: NewLedger,
    /// All its debits and credits.
    pub totals: Sums,
    /// Log index of its opening.
    pub created: u64,
}

/// An account that was read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccountRow {
    /// The fields of the request.
    pub new: NewAccount,
    /// Everything debited and credited.
    pub sums: Sums,
    /// The difference, counted on the side on which it grows.
    pub balance: String,
    /// Everything that open holds reserve.
    #[serde(default, skip_serializing_if = "Sums::is_zero")]
    pub pending: Sums,
    /// The balance without what is held, if that is less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available: Option<String>,
    /// Log index of its opening.
    pub created: u64,
}

/// A transfer that was read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransferRow {
    /// As it was asked for, without `keep` and `expires_in`, and with the amount that was left if none was named.
    pub item: Item,
    /// Status of a hold, a void or an adjustment. Then the amount that a hold still reserves, or what the hold of an adjustment has
    /// reserved before and after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// Why it was refused, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The ledger. It is absent if the transfer was refused because of a missing account.
    pub ledger: Option<String>,
    /// The debited account right after.
    pub debit: Sums,
    /// The credited account right after.
    pub credit: Sums,
    /// Log index of its entry.
    pub created: u64,
}

impl Seen {
    /// Parses the `value` of an ok. Fails if it does not fit `look`.
    pub fn parse(look: &Look, value: &Value) -> Result<Seen, String> {
        let seen = Seen::deserialize(value).map_err(|e| format!("what was seen: {e}"))?;
        let fits = match (&seen, look) {
            (Seen::Absent, _) => !matches!(look, Look::ListLedgers | Look::ListAccounts(_)),
            (Seen::Ledger { .. }, Look::ShowLedger(_)) => true,
            (Seen::Account(_), Look::ShowAccount(_) | Look::ShowPast(_)) => true,
            (Seen::Transfer(_), Look::ShowTransfer(_)) => true,
            (Seen::Key { .. }, Look::ShowKey(_)) => true,
            (Seen::Trial { .. }, Look::Trial(_)) => true,
            (Seen::Ledgers(_), Look::ListLedgers) => true,
            (Seen::Accounts { .. }, Look::ListAccounts(_)) => true,
            (Seen::Transfers { .. }, Look::ListTransfers(_)) => true,
            _ => false,
        };
        match fits {
            true => Ok(seen),
            false => Err(format!("a {} is not answered {value}", look.name())),
        }
    }
}

/// The fates of a write, from the `value` of an ok.
pub fn parse_fates(write: &Write, value: &Value) -> Result<Vec<Fate>, String> {
    let fates: Vec<Fate> = Vec::deserialize(value).map_err(|e| format!("fates: {e}"))?;
    match fates.len() == write.parts() {
        true => Ok(fates),
        false => Err(format!("{} fates of {} parts", fates.len(), write.parts())),
    }
}

/// A write, from `f` and `value` of an invoke.
pub fn parse_write(f: &str, value: &Value) -> Result<Write, String> {
    let write = Write::deserialize(value).map_err(|e| format!("a {f}: {e}"))?;
    match write.name() == f && write.parts() > 0 {
        true => Ok(write),
        false => Err(format!("{value} is no {f}")),
    }
}

/// A read, from `f` and `value` of an invoke.
pub fn parse_look(f: &str, value: &Value) -> Result<Look, String> {
    let look = Look::deserialize(value).map_err(|e| format!("a {f}: {e}"))?;
    match look.name() == f {
        true => Ok(look),
        false => Err(format!("{value} is no {f}")),
    }
}

/// Returns the JSON value for the history.
pub fn value(plain: &impl Serialize) -> Value {
    json!(plain)
}

/// Numbers of 128 bits as texts of digits.
mod digits {
    use std::fmt::Display;
    use std::str::FromStr;

    use super::*;

    pub(super) fn serialize<S: Serializer>(
        number: &impl Display,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_str(number)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>, N: FromStr<Err: Display>>(
        from: D,
    ) -> Result<N, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
