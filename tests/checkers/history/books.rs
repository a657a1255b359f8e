//! Requests to ledgers, accounts and transfers, and their answers.
//!
//! A write is one command: a ledger, an account, or transfers in order, of which each has its own fate or shares that of its
//! chain. It is named in one of two ways, so that sending it again does nothing: under an idempotency key, then its `op` is that
//! key; or by the id of what it makes, then its `op` is that id, of several transfers that of the first.
//!
//! | `f` | `value` of the invoke | `value` of the ok |
//! |---|---|---|
//! | `open-ledger`, `open-account` | `{"under", "ledger" or "account": {...}}` | a list of one fate |
//! | `post`, `batch`, `chain` | `{"under", "transfers": [...]}`: one, several, several of which some are linked | a fate each |
//! | `hold`, `capture`, `void`, `refund` | the same with one transfer of that kind | a fate |
//! | `transaction` | the same with its postings, whose ids are `q1`, `q1/2`, `q1/3` | a fate each |
//! | `show-ledger`, `show-account`, `show-transfer`, `show-key`, `trial` | `{"show-ledger": id}` and so on | [`Seen`], `"absent"` if there is none |
//! | `show-past` | `{"show-past": {"account", "index"}}` | the account as it was after that log index |
//! | `list-ledgers`, `list-accounts`, `list-transfers` | `"list-ledgers"`, `{"list-accounts": {...}}` and so on | [`Seen`]: the rows of one moment |
//!
//! `under` is the idempotency key; it is another operation's where a key is used for another request, which must be refused.
//! Amounts and sums are texts of digits, as in the API: they have 128 bits.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

/// What a transfer does that does not simply move money.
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
}

impl Kind {
    /// As it is in `f`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Hold => "hold",
            Kind::Capture => "capture",
            Kind::Void => "void",
            Kind::Refund => "refund",
        }
    }

    /// Returns true if a transfer of this kind moves money.
    pub fn moves(self) -> bool {
        matches!(self, Kind::Capture | Kind::Refund)
    }
}

/// A transfer as it is asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Item {
    /// Its id, unique for ever.
    pub id: String,
    /// The account that is debited.
    pub from: String,
    /// The account that is credited.
    pub to: String,
    /// Amount in the smallest unit. With `of`, 0 stands for all that is left.
    #[serde(with = "digits")]
    pub amount: u128,
    /// A kind, of the client's choice.
    pub code: u32,
    /// Effect of the transfer. Absent for a plain transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    /// The earlier transfer that it captures, voids or refunds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// A capture keeps holding the rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// A hold ends after so many milliseconds: `1500ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
    /// Shares the fate of the next one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub linked: bool,
    /// Texts of the client's.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

impl Item {
    /// Returns true if the transfer moves money. Only such transfers are in the lists of their accounts.
    pub fn moves(&self) -> bool {
        self.kind.is_none_or(Kind::moves)
    }

    /// As a transfer is shown that was posted.
    pub fn shown(&self) -> Item {
        Item {
            keep: false,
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

/// A ledger as it is asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewLedger {
    /// Its id.
    pub id: String,
    pub asset: String,
    /// Decimal places.
    pub scale: u8,
}

/// An account must not be debited beyond its credits.
pub const DEBITS_LIMITED: u8 = 1;
/// An account must not be credited beyond its debits.
pub const CREDITS_LIMITED: u8 = 2;

/// An account as it is asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAccount {
    /// Its id.
    pub id: String,
    /// Its ledger.
    pub ledger: String,
    /// A kind, of the client's choice.
    pub code: u32,
    /// [`DEBITS_LIMITED`] and [`CREDITS_LIMITED`], added up.
    pub limits: u8,
}

/// The change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum What {
    /// A ledger is opened.
    Ledger(NewLedger),
    /// An account is.
    Account(NewAccount),
    /// Transfers are posted, in order.
    Transfers(Vec<Item>),
}

/// A write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The idempotency key it is sent under, if it is not named by an id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under: Option<String>,
    #[serde(flatten)]
    pub what: What,
}

impl Write {
    /// As it is in `f`.
    pub fn name(&self) -> &'static str {
        match &self.what {
            What::Ledger(_) => "open-ledger",
            What::Account(_) => "open-account",
            What::Transfers(items) if is_transaction(items) => "transaction",
            What::Transfers(items) if items.len() == 1 => items[0].kind.map_or("post", Kind::name),
            What::Transfers(items) if items.iter().any(|item| item.linked) => "chain",
            What::Transfers(_) => "batch",
        }
    }

    /// How many fates it has.
    pub fn parts(&self) -> usize {
        match &self.what {
            What::Ledger(_) | What::Account(_) => 1,
            What::Transfers(items) => items.len(),
        }
    }

    /// Short, for facts.
    pub fn told(&self) -> String {
        match &self.what {
            What::Ledger(new) => format!("opening of ledger {}", new.id),
            What::Account(new) => format!("opening of account {} in {}", new.id, new.ledger),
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
                    format!("{id} {kind} {of} of {amount} from {from} to {to}{link}")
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
pub const STEPS: [&str; 5] = ["hold", "capture", "void", "refund", "transaction"];

/// Whether a write has that name.
pub fn is_write(name: &str) -> bool {
    WRITES.contains(&name) || STEPS.contains(&name)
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
    pub account: String,
    pub index: u64,
}

/// Which accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accounts {
    /// Of this ledger.
    pub ledger: String,
    /// Whose ids come after this one: where the page before ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Of this kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u32>,
    /// So many at most.
    pub limit: usize,
}

/// Which transfers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Transfers {
    /// Of this account.
    pub account: String,
    /// `debit`, `credit` or `any`.
    pub side: String,
    /// Of this kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u32>,
    /// The newest first.
    pub newest_first: bool,
    /// So many a page.
    pub limit: usize,
    /// So many pages at most.
    pub pages: usize,
}

impl Look {
    /// As it is in `f`.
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

    /// Short, for facts.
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
    /// [`CREATED`], [`EXISTS`], or the code of the refusal.
    pub result: String,
    /// Fields in which what exists differs, as far as the answer names them. Of a step that is refused: how the hold ended, or how
    /// much is left.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The sums right after: of the account or the ledger; of the debited and the credited account. Of a refusal, those of the
    /// account whose limit it is about. As far as it tells them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sums: Vec<Sums>,
    /// Log index of its making, as far as it is told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<u64>,
}

/// It was made by this write.
pub const CREATED: &str = "created";
/// It was made before, with the same fields.
pub const EXISTS: &str = "exists";

impl Fate {
    /// Nothing but its result.
    pub fn of(result: &str) -> Fate {
        Fate {
            result: result.to_owned(),
            ..Fate::default()
        }
    }

    /// Whether it is there now.
    pub fn is_done(&self) -> bool {
        self.result == CREATED || self.result == EXISTS
    }
}

/// The answer to a read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Seen {
    /// There is no such thing.
    Absent,
    /// A ledger.
    Ledger {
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
        /// A fate each: its result, of transfers also their place.
        fates: Vec<Fate>,
    },
    /// A trial balance.
    Trial {
        /// How many accounts were added up.
        accounts: u64,
        /// As they are kept.
        totals: Sums,
        /// As they were added up.
        summed: Sums,
        /// Whether it says that they are equal.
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
        /// The index that each page said to be of.
        indexes: Vec<u64>,
    },
}

/// A ledger of a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LedgerRow {
    /// As it was asked for.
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
    /// As it was asked for.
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
    /// Status of a hold or a void, and the amount that a hold still reserves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// Why it was refused, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The ledger; of a refusal for want of an account there is none.
    pub ledger: Option<String>,
    /// The debited account right after.
    pub debit: Sums,
    /// The credited account right after.
    pub credit: Sums,
    /// Log index of its entry.
    pub created: u64,
}

impl Seen {
    /// From the `value` of an ok, if it is one that `look` can be answered with.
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

/// As it stands in the file.
pub fn value(plain: &impl Serialize) -> Value {
    json!(plain)
}

/// Numbers of 128 bits as texts of digits.
mod digits {
    use super::*;

    pub(super) fn serialize<S: Serializer>(number: &u128, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(number)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<u128, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
