//! The lines and columns in which people see ledgers, accounts, transfers and transactions.

use std::collections::BTreeMap;

use quorate_client::answer::{Created, Existence};
use quorate_client::api::ledgers::{AccountState, Ledger, LedgerBody, Limits, NormalSide};
use quorate_client::api::transfers::{
    Difference, LAST_COLUMNS, SkippedPosting, TransactionBody, TransferBody,
};
use quorate_client::books::LedgerClose;
use quorate_machine::decimal;
use quorate_machine::id::transaction_of;
use quorate_machine::kinds::Kind;
use serde_json::json;

use crate::cli::format::{Cells, Column, cells_of, nonzero, optional, record_lines, seconds};
use crate::cli::unit::Unit;

/// Columns of `quorate ledger list`.
pub const LEDGERS: &[Column<Ledger>] = &[
    ("ID", |row| row.id.clone()),
    ("ASSET", |row| row.asset.clone()),
    ("SCALE", |row| row.scale.to_string()),
    ("DEBITS", |row| {
        decimal::format(row.totals.debits_posted, row.scale)
    }),
    ("CREDITS", |row| {
        decimal::format(row.totals.credits_posted, row.scale)
    }),
    ("CREATED", |row| seconds(&row.created_at)),
];

/// Describes a ledger.
pub fn ledger(
    LedgerBody { ledger, time_zone }: &LedgerBody,
    close: Option<&LedgerClose>,
) -> String {
    let is_unfinished = close.is_some_and(|close| close.before.is_some() && !close.complete);
    let unit = Unit::of_ledger(ledger);
    record_lines(&[
        ("ledger", ledger.id.clone()),
        ("asset", ledger.asset.clone()),
        ("scale", ledger.scale.to_string()),
        ("debits", unit.text(ledger.totals.debits_posted)),
        ("credits", unit.text(ledger.totals.credits_posted)),
        ("created", seconds(&ledger.created_at)),
        (
            "closed before",
            optional(close.and_then(|close| close.before.as_ref())),
        ),
        ("time zone", optional(time_zone.as_ref())),
        (
            "digest",
            optional(close.and_then(|close| close.digest.as_ref())),
        ),
        (
            "close",
            optional(is_unfinished.then_some("not complete: repeat `quorate ledger close`")),
        ),
    ])
}

/// Describes a ledger that the command has created.
pub fn new_ledger(created: &Created<LedgerBody>) -> String {
    let LedgerBody { ledger, time_zone } = &created.row;
    record_lines(&[
        ("ledger", ledger.id.clone()),
        ("result", result(created.existence)),
        ("asset", ledger.asset.clone()),
        ("scale", ledger.scale.to_string()),
        ("time zone", optional(time_zone.as_ref())),
    ])
}

/// Columns of `quorate account list`.
pub const ACCOUNTS: &[Column<AccountState>] = &[
    ("ID", |row| row.account.id.clone()),
    ("LEDGER", |row| row.account.ledger.clone()),
    ("CODE", |row| row.account.code.to_string()),
    ("BALANCE", |row| row.account.balance.display.clone()),
    ("ASSET", |row| row.account.balance.asset.clone()),
    ("DEBITS", |row| {
        Unit::of_account(&row.account).number(row.account.balance.sums.debits_posted)
    }),
    ("CREDITS", |row| {
        Unit::of_account(&row.account).number(row.account.balance.sums.credits_posted)
    }),
    ("STATUS", |row| {
        let closed = row.closed.then(|| "closed".to_owned());
        let frozen = row.frozen.as_ref().map(|sides| format!("frozen ({sides})"));
        Vec::from_iter(closed.into_iter().chain(frozen)).join(", ")
    }),
];

/// Describes an account.
pub fn account(body: &AccountState) -> String {
    let (account, balance) = (&body.account, &body.account.balance);
    let unit = Unit::of_account(account);
    let mut lines = vec![
        ("account", account.id.clone()),
        ("ledger", account.ledger.clone()),
        ("balance", format!("{} {}", balance.display, balance.asset)),
        ("debits", unit.text(balance.sums.debits_posted)),
        ("credits", unit.text(balance.sums.credits_posted)),
    ];
    let debits = body.debits_pending.unwrap_or(0);
    let credits = body.credits_pending.unwrap_or(0);
    // Most accounts have no holds.
    if debits > 0 || credits > 0 {
        lines.extend([
            ("debits pending", unit.text(debits)),
            ("credits pending", unit.text(credits)),
            (
                "available",
                optional(signed(body.available.as_deref(), &unit)),
            ),
        ]);
    }
    lines.extend([
        (
            "normal side",
            optional(account.named_side().map(NormalSide::name)),
        ),
        ("limit", limits(account.limits)),
        ("credit limit", credit_limit(body)),
        (
            "spendable",
            optional(signed(body.spendable.as_deref(), &unit)),
        ),
        ("code", nonzero(account.code)),
        ("metadata", pairs(&body.metadata)),
        ("closed", optional(body.closed.then_some(true))),
        ("frozen", optional(body.frozen.as_ref())),
        ("created", seconds(&account.created_at)),
        ("final", optional(body.is_final)),
    ]);
    record_lines(&lines)
}

fn credit_limit(body: &AccountState) -> String {
    let unit = Unit::of_account(&body.account);
    optional(body.credit_limit.map(|minor| unit.text(minor)))
}

/// Formats minor units that can be negative. With their sign, they do not fit into an integer type.
fn signed(minor: Option<&str>, unit: &Unit) -> Option<String> {
    let minor = minor?;
    let (sign, digits) = minor.split_at(usize::from(minor.starts_with('-')));
    Some(format!("{sign}{}", unit.text(digits.parse().ok()?)))
}

/// Describes an account that the command has created.
pub fn new_account(created: &Created<AccountState>) -> String {
    let account = &created.row.account;
    record_lines(&[
        ("account", account.id.clone()),
        ("result", result(created.existence)),
        ("ledger", account.ledger.clone()),
        (
            "normal side",
            optional(account.named_side().map(NormalSide::name)),
        ),
        ("limit", limits(account.limits)),
        ("credit limit", credit_limit(&created.row)),
        ("code", nonzero(account.code)),
        ("metadata", pairs(&created.row.metadata)),
    ])
}

/// A transfer, and the unit of its amounts if it is known.
#[derive(Debug)]
pub struct ShownTransfer {
    pub body: TransferBody,
    pub unit: Option<Unit>,
}

impl ShownTransfer {
    pub fn text(&self, minor: u128) -> String {
        match &self.unit {
            Some(unit) => unit.text(minor),
            None => format!("{minor} minor units"),
        }
    }

    /// Returns a text such as `capture`, `fee` or `forced split refund`.
    pub fn kind(&self) -> String {
        let kind = if self.body.reversal {
            Some("reversal")
        } else {
            self.body.kind.as_deref()
        };
        let kind = match (self.body.role.as_deref(), kind) {
            _ if is_fee_return(&self.body) => "fee return".to_owned(),
            _ if self.body.excess => "capture with excess".to_owned(),
            (Some(role), Some(kind)) => format!("{role} {kind}"),
            (role, kind) => role.or(kind).unwrap_or("transfer").to_owned(),
        };
        if self.body.forced {
            format!("forced {kind}")
        } else {
            kind
        }
    }

    fn refunded(&self) -> String {
        let refunded = self.body.refunded.filter(|minor| *minor > 0);
        optional(refunded.map(|minor| self.text(minor)))
    }

    /// Returns the amount. That of an adjustment is its signed effect, or its request if it has had none that the node knows.
    pub fn amount(&self) -> String {
        let body = &self.body;
        let effect = body.held_before.zip(body.held_after);
        let effect = effect.map(|(before, after)| Difference {
            is_negative: after < before,
            size: after.abs_diff(before),
        });
        match effect.or(body.change) {
            Some(difference) => self.signed(difference),
            None if body.kind() == Kind::Adjust => format!("to {}", self.text(body.amount)),
            None => self.text(body.amount),
        }
    }

    fn signed(&self, Difference { is_negative, size }: Difference) -> String {
        let sign = match size {
            0 => "",
            _ if is_negative => "-",
            _ => "+",
        };
        format!("{sign}{}", self.text(size))
    }

    /// Returns the line for the amount as it was requested.
    fn requested(&self) -> (&'static str, String) {
        match self.body.change {
            Some(change) => ("change", self.signed(change)),
            None => ("amount", self.text(self.body.amount)),
        }
    }

    fn held_before(&self) -> String {
        optional(self.body.held_before.map(|minor| self.text(minor)))
    }

    fn held_after(&self) -> String {
        optional(self.body.held_after.map(|minor| self.text(minor)))
    }

    /// Returns the end that an adjustment has given its hold.
    fn new_end(&self) -> String {
        optional((self.body.kind() == Kind::Adjust).then(|| self.expires()))
    }

    fn remaining(&self) -> String {
        let left = self.body.remaining.or(self.body.refundable);
        optional(left.map(|minor| self.text(minor)))
    }

    fn expires(&self) -> String {
        optional(self.body.expires_at.as_deref().map(seconds))
    }
}

/// Returns whether `body` returns a fee without its payment.
fn is_fee_return(body: &TransferBody) -> bool {
    body.kind() == Kind::Refund
        && !body.reversal
        && body.role.as_deref() == Some("fee")
        && body.part_of.is_none()
}

/// Returns the `id` of the earlier transfer.
pub fn of_id(body: &TransferBody) -> String {
    optional(body.of_id.as_ref())
}

const NAME: Column<ShownTransfer> = ("NAME", |row| optional(row.body.name.as_ref()));
const DISPUTE: Column<ShownTransfer> = ("DISPUTE", |row| optional(row.body.dispute.as_ref()));
const AUTHOR: Column<ShownTransfer> = ("AUTHOR", |row| optional(row.body.author.as_ref()));

/// Columns of `quorate transfer list`.
pub const TRANSFERS: &[Column<ShownTransfer>] = &[
    ("ID", |row| row.body.id.clone()),
    NAME,
    ("KIND", ShownTransfer::kind),
    ("DEBIT", |row| row.body.debit_account.clone()),
    ("CREDIT", |row| row.body.credit_account.clone()),
    ("AMOUNT", ShownTransfer::amount),
    ("REFUNDED", ShownTransfer::refunded),
    ("CODE", |row| row.body.code.to_string()),
    ("CREATED", |row| seconds(&row.body.created_at)),
    AUTHOR,
    DISPUTE,
];

/// The further column of `quorate transfer list --by date`.
pub const DATE_COLUMN: Column<ShownTransfer> = ("DATE", |row| optional(row.body.date.as_ref()));

/// Columns of the steps of a payment, and of other lists that can have any status.
pub const STEPS: &[Column<ShownTransfer>] = &[
    ("ID", |row| row.body.id.clone()),
    NAME,
    ("KIND", ShownTransfer::kind),
    ("OF", |row| of_id(&row.body)),
    ("DEBIT", |row| row.body.debit_account.clone()),
    ("CREDIT", |row| row.body.credit_account.clone()),
    ("AMOUNT", ShownTransfer::amount),
    ("THEN HELD", ShownTransfer::held_after),
    ("NEW END", ShownTransfer::new_end),
    ("REFUNDED", ShownTransfer::refunded),
    ("STATUS", |row| row.body.status.to_string()),
    ("CREATED", |row| seconds(&row.body.created_at)),
    AUTHOR,
    DISPUTE,
];

/// Columns of `quorate transfer list --status held`.
pub const HOLDS: &[Column<ShownTransfer>] = &[
    ("ID", |row| row.body.id.clone()),
    NAME,
    ("DEBIT", |row| row.body.debit_account.clone()),
    ("CREDIT", |row| row.body.credit_account.clone()),
    ("HELD", ShownTransfer::remaining),
    ("AT FIRST", ShownTransfer::amount),
    ("EXPIRES", ShownTransfer::expires),
    ("CREATED", |row| seconds(&row.body.created_at)),
    AUTHOR,
];

/// Describes a transfer.
pub fn transfer(shown: &ShownTransfer) -> String {
    let body = &shown.body;
    record_lines(&[
        ("transfer", body.id.clone()),
        ("status", body.status.to_string()),
        ("refusal", optional(body.refusal.as_ref())),
        ("kind", optional(body.kind.as_ref())),
        ("of", of_id(body)),
        ("name", optional(body.name.as_ref())),
        ("role", optional(body.role.as_ref())),
        ("forced", optional(body.forced.then_some(true))),
        ("excess", optional(body.excess.then_some(true))),
        ("reversal", optional(body.reversal.then_some(true))),
        ("dispute", optional(body.dispute.as_ref())),
        ("part of", optional(body.part_of.as_ref())),
        shown.requested(),
        ("held before", shown.held_before()),
        ("held after", shown.held_after()),
        ("refunded", shown.refunded()),
        ("remaining", shown.remaining()),
        ("expires", shown.expires()),
        ("debit", body.debit_account.clone()),
        ("credit", body.credit_account.clone()),
        ("ledger", optional(body.ledger.as_ref())),
        ("code", nonzero(body.code)),
        ("metadata", optional(body.metadata.as_ref().map(pairs))),
        ("date", optional(body.date.as_ref())),
        ("created", seconds(&body.created_at)),
        ("author", optional(body.author.as_ref())),
        ("index", body.created_index.to_string()),
    ])
}

/// Describes a transfer that the command has posted.
pub fn new_transfer(shown: &ShownTransfer) -> String {
    let body = &shown.body;
    record_lines(&[
        ("transfer", body.id.clone()),
        ("result", optional(body.result.map(result))),
        ("kind", optional(body.kind.as_ref())),
        ("of", of_id(body)),
        ("name", optional(body.name.as_ref())),
        ("role", optional(body.role.as_ref())),
        ("forced", optional(body.forced.then_some(true))),
        ("excess", optional(body.excess.then_some(true))),
        ("reversal", optional(body.reversal.then_some(true))),
        shown.requested(),
        ("held before", shown.held_before()),
        ("held after", shown.held_after()),
        ("expires", shown.new_end()),
        ("debit", body.debit_account.clone()),
        ("credit", body.credit_account.clone()),
        ("skipped", skipped(&body.skipped)),
    ])
}

/// Lists the postings that a step has left out.
fn skipped(postings: &[SkippedPosting]) -> String {
    let describe = |posting: &SkippedPosting| match &posting.name {
        Some(name) => format!("{} ({name})", posting.id),
        None => posting.id.clone(),
    };
    Vec::from_iter(postings.iter().map(describe)).join(", ")
}

/// Describes a transaction without its postings.
pub fn transaction(body: &TransactionBody) -> String {
    record_lines(&[
        ("transaction", body.id.clone()),
        ("result", optional(body.result.map(result))),
        ("status", body.status.to_string()),
        ("skipped", skipped(&body.skipped)),
        ("metadata", optional(body.metadata.as_ref().map(pairs))),
        ("created", seconds(&body.created_at)),
        (
            "author",
            optional(
                body.postings
                    .first()
                    .and_then(|first| first.author.as_ref()),
            ),
        ),
    ])
}

/// Columns of the postings of a transaction.
pub const POSTINGS: &[Column<ShownTransfer>] = &[
    ("ID", |row| row.body.id.clone()),
    NAME,
    ("KIND", ShownTransfer::kind),
    ("DEBIT", |row| row.body.debit_account.clone()),
    ("CREDIT", |row| row.body.credit_account.clone()),
    ("AMOUNT", ShownTransfer::amount),
    ("REFUNDED", ShownTransfer::refunded),
    ("LEDGER", |row| optional(row.body.ledger.as_ref())),
    ("STATUS", |row| row.body.status.to_string()),
    ("REFUSAL", |row| optional(row.body.refusal.as_ref())),
    DISPUTE,
];

/// The first columns of postings as CSV, which has the names and the amounts of the API.
const POSTINGS_CSV: &[Column<TransferBody>] = &[
    ("id", |row| row.id.clone()),
    ("kind", |row| optional(row.kind.as_ref())),
    ("debit_account", |row| row.debit_account.clone()),
    ("credit_account", |row| row.credit_account.clone()),
    ("amount", |row| row.amount.to_string()),
    ("ledger", |row| optional(row.ledger.as_ref())),
    ("status", |row| row.status.to_string()),
    ("refusal", |row| optional(row.refusal.as_ref())),
    ("transaction", |row| transaction_of(&row.id).to_owned()),
    ("of", of_id),
    ("name", |row| optional(row.name.as_ref())),
    ("role", |row| optional(row.role.as_ref())),
    ("part_of", |row| optional(row.part_of.as_ref())),
    ("forced", |row| row.forced.to_string()),
    ("author", |row| optional(row.author.as_ref())),
    ("code", |row| row.code.to_string()),
    ("created_at", |row| row.created_at.clone()),
    ("metadata", |row| {
        optional(row.metadata.as_ref().map(|pairs| json!(pairs)))
    }),
];

/// Returns the cells of a posting of a transaction in CSV.
pub fn posting_cells(posting: &TransferBody) -> Cells {
    let is_new =
        |(name, _): &Column<TransferBody>| POSTINGS_CSV.iter().all(|(known, _)| known != name);
    let last = Vec::from_iter(LAST_COLUMNS.iter().copied().filter(is_new));
    [cells_of(POSTINGS_CSV, posting), cells_of(&last, posting)].concat()
}

fn result(existence: Existence) -> String {
    match existence {
        Existence::Created => "created".to_owned(),
        Existence::Existed => "exists".to_owned(),
    }
}

/// Returns the limits that apply, separated by commas.
fn limits(limits: Limits) -> String {
    let mut names = Vec::new();
    if limits.credits_must_not_exceed_debits {
        names.push("credits must not exceed debits");
    }
    if limits.debits_must_not_exceed_credits {
        names.push("debits must not exceed credits");
    }
    names.join(", ")
}

fn pairs(metadata: &BTreeMap<String, String>) -> String {
    let pairs = metadata
        .iter()
        .map(|(name, value)| format!("{name}={value}"));
    pairs.collect::<Vec<_>>().join(" ")
}
