//! A marketplace with fees, splits, refunds of parts, reversals, disputes, codes, sweeps, adjustments, force, freezes and
//! closes: its requests, a [`model`] of their effects, and a way to [`draw`] them.
//!
//! `tests/machine` includes this folder too, so it uses nothing else of this crate.

mod disputes;
pub mod draw;
pub mod model;

use serde::{Deserialize, Serialize};

/// The only ledger.
pub const LEDGER: &str = "market";
/// The accounts, each with the side that must not exceed the other one.
pub const ACCOUNTS: [(&str, Option<Side>); 6] = [
    ("bank:eur", None),
    ("ann:eur", Some(Side::Debits)),
    ("bikes:eur", Some(Side::Debits)),
    ("books:eur", Some(Side::Debits)),
    ("fees:eur", Some(Side::Debits)),
    ("loan:eur", Some(Side::Credits)),
];

/// Returns how far the debits of `account` may exceed its credits, if it has a credit limit.
pub fn credit_limit(account: &str) -> Option<i64> {
    (account == "ann:eur").then_some(40)
}

/// The rules of a cluster version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rules {
    /// Version 5 has no reversals, no optional postings, no disputes and no amount `owed`. A fee that is rounded up takes its unit
    /// from the next split, and a closed payee passes no parts on.
    Version5,
    /// In version 7, a refund without an amount returns all that is left of each part, and can return a kept fee alone. A capture of
    /// several holds takes a fixed part for each. A request need not say what it means for a dispute. There are no adjustments,
    /// no excess and no amount `spendable`. A freeze, or a capture above its hold, leaves the id free.
    Version7,
    /// The newest version.
    #[default]
    Newest,
}

/// A side of an account. It is also the place in a pair of accounts or of sums.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Side {
    /// Money leaves the account.
    Debits,
    /// Money arrives.
    Credits,
}

/// A write. Dates have the form `1971-01-28`, and so sort as text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Deal {
    /// Posts a transaction.
    Post(Transaction),
    /// Sets the frozen sides of an account.
    Freeze(String, Vec<Side>),
    /// Closes an account, or opens it again.
    SetClosed(String, bool),
    /// Closes the days before a date.
    Close(String),
    /// Ends the disputes about the chargebacks of a transaction as lost.
    Lose(String),
    /// Changes the date of all postings of a transaction.
    Redate {
        /// The transaction.
        id: String,
        /// Its new date.
        date: String,
    },
}

/// A requested transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// Its id.
    pub id: String,
    /// The date in its metadata.
    pub date: String,
    /// Its requested postings.
    pub orders: Vec<Order>,
}

/// A requested posting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// Its effect.
    pub kind: Kind,
    /// Its accounts, or the earlier postings.
    pub subject: Subject,
    /// `None` is all that is left. A capture with an amount keeps the rest of its hold.
    pub amount: Option<i64>,
    /// The fee, if there is one, and then the splits.
    pub parts: Vec<Part>,
    /// Whether limits, freezes and closed accounts are ignored.
    pub force: bool,
    /// Whether a refund leaves out the fees.
    pub keep_fee: bool,
    /// Whether a refund of a refund makes the payment refundable again.
    pub reversal: bool,
    /// Without a code, a step has that of each earlier posting.
    pub code: Option<u32>,
    /// Set if the posting takes what its `source` gives, up to its amount.
    pub sweep: Option<Sweep>,
    /// What a sweep takes.
    #[serde(default)]
    pub source: Source,
    /// Whether a refund is a chargeback, is none, or wins a dispute. The API implies `force` for a chargeback, and also `reversal`
    /// for a win, so the caller must set those flags too.
    #[serde(default)]
    pub statement: Option<Intent>,
    /// What an adjustment does with its amount.
    #[serde(default)]
    pub adjustment: Adjustment,
    /// Whether a capture may take more than its hold has.
    #[serde(default)]
    pub excess: bool,
}

impl Order {
    /// Returns an order without parts and options.
    pub fn plain(kind: Kind, subject: Subject, amount: Option<i64>) -> Order {
        Order {
            kind,
            subject,
            amount,
            parts: Vec::new(),
            force: false,
            keep_fee: false,
            reversal: false,
            code: None,
            sweep: None,
            source: Source::Available,
            statement: None,
            adjustment: Adjustment::Raise,
            excess: false,
        }
    }
}

/// What an adjustment does with its amount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Adjustment {
    /// The hold reserves so much more.
    #[default]
    Raise,
    /// It reserves so much less, or nothing.
    Lower,
    /// It reserves just so much.
    To,
}

/// What a sweep takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// What the debit account has.
    #[default]
    Available,
    /// What the credit account owes.
    Owed,
    /// The smaller of the two. A request has no third bound, so the amount of its order must be the largest number.
    Both,
    /// What the debit account has, and its credit limit.
    Spendable,
    /// The smaller of that and of what the credit account owes. The amount is as for [`Source::Both`].
    SpendableAndOwed,
}

/// What a refund says about a dispute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Intent {
    /// It opens one.
    Chargeback,
    /// It is no part of one.
    NoChargeback,
    /// It wins one.
    Win,
}

/// The outcome of a sweep from an empty account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Sweep {
    /// It refuses its transaction.
    Required,
    /// It is skipped.
    Optional,
}

/// What an [`Order`] is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    /// A new posting with this name, debit account and credit account.
    New(String, [String; 2]),
    /// An earlier transaction, or its posting with this name.
    Earlier(String, Option<String>),
}

/// The effect of a posting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Moves money.
    #[default]
    Transfer,
    /// Reserves money.
    Hold,
    /// Moves reserved money.
    Capture,
    /// Releases reserved money.
    Void,
    /// Moves money back.
    Refund,
    /// Reserves more or less money.
    Adjust,
}

impl Kind {
    fn moves(self) -> bool {
        !matches!(self, Kind::Hold | Kind::Void | Kind::Adjust)
    }
}

/// A requested fee or split.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Which of the two it is.
    pub role: Role,
    /// The account that gets it.
    pub account: String,
    /// Its fixed amount.
    pub fixed: i64,
    /// Its share of the payment.
    pub percent: i64,
    /// Whether a fee gets the fraction of a minor unit.
    pub rounds_up: bool,
    /// Its code.
    pub code: u32,
}

impl Part {
    /// Returns the name that this part of `payment` gets.
    pub fn name(&self, payment: &Posting) -> Option<String> {
        let name = payment.name.as_ref()?;
        (self.role == Role::Fee).then(|| format!("{name}.fee"))
    }
}

/// The role of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The fee.
    Fee,
    /// The part of a further payee.
    Split,
}

/// An accepted posting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posting {
    /// Its id, with its number from the second posting on.
    pub id: String,
    /// Its effect.
    pub kind: Kind,
    /// The debit account and the credit account.
    pub accounts: [String; 2],
    /// What it has moved, reserved or released. An adjustment has the requested amount.
    pub amount: i64,
    /// Its name. Splits have none.
    pub name: Option<String>,
    /// Its role, unless it is a payment.
    pub role: Option<Role>,
    /// Whether it was forced.
    pub forced: bool,
    /// Set if the refund is a reversal.
    pub reversal: bool,
    /// Its code.
    pub code: u32,
}

/// The postings of a deal, or the code of its refusal.
pub type Receipt = Result<Vec<Posting>, String>;

/// Returns the id of the posting at `place`, from 0, in the transaction `id`.
pub fn posting_id(id: &str, place: usize) -> String {
    match place {
        0 => id.to_owned(),
        _ => format!("{id}/{}", place + 1),
    }
}
