//! The command `quorate transaction list`. A table has a row for each payment, and CSV one for each
//! posting.

use std::collections::BTreeMap;

use quorate_client::Ask;
use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_machine::kinds::Kind;
use serde_json::Value;

use super::layout::{ShownTransfer, posting_cells};
use super::show::shown;
use crate::cli::Global;
use crate::cli::format::{Column, Format, WithJson, optional, seconds};
use crate::cli::list::{Length, list_with};
use crate::cli::output::Result;
use crate::cli::past::By;
use crate::cli::unit::UnitCache;

/// Prints the transactions that `ask` requests.
pub async fn list_payments(global: &Global, ask: &Ask, by: Option<By>, length: Length) -> Result {
    if global.output == Format::Csv {
        return list_postings(global, ask, length).await;
    }
    let mut units = UnitCache::default();
    let payment = async |WithJson { value, json }: WithJson<TransactionBody>| {
        let mut postings = Vec::new();
        for body in value.postings {
            postings.push(shown(global, &mut units, body).await);
        }
        let value = TransactionRow {
            id: value.id,
            postings,
        };
        Some(WithJson { value, json })
    };
    let mut columns = COLUMNS.to_vec();
    columns.extend(by.map(|By::Date| DATE));
    let rare = [
        "NAMES", "FEES", "SPLITS", "REFUNDED", "AUTHOR", "REFUSAL", "DISPUTE", "DATE",
    ];
    list_with(
        global,
        ask,
        &columns,
        WithJson::cells,
        &rare,
        length,
        payment,
    )
    .await
    .map(drop)
}

async fn list_postings(global: &Global, ask: &Ask, length: Length) -> Result {
    let postings = async |row: WithJson<TransactionBody>| {
        row.value.postings.into_iter().map(|value| WithJson {
            value,
            json: Value::Null,
        })
    };
    let cells = |row: &WithJson<TransferBody>| posting_cells(&row.value);
    list_with(global, ask, &[], cells, &[], length, postings)
        .await
        .map(drop)
}

const COLUMNS: &[Column<TransactionRow>] = &[
    ("ID", |row| row.id.clone()),
    ("NAMES", |row| {
        row.each(|own| optional(own.body.name.as_ref()))
    }),
    ("KIND", |row| row.each(ShownTransfer::kind)),
    ("DEBIT", |row| {
        row.each(|own| own.body.debit_account.clone())
    }),
    ("CREDIT", |row| {
        row.each(|own| own.body.credit_account.clone())
    }),
    ("AMOUNT", TransactionRow::amount),
    ("FEES", |row| row.parts("fee")),
    ("SPLITS", |row| row.parts("split")),
    ("REFUNDED", |row| row.total(|own| own.refunded.unwrap_or(0))),
    ("STATUS", |row| row.each(|own| own.body.status.to_string())),
    ("CREATED", |row| {
        row.each(|own| seconds(&own.body.created_at))
    }),
    ("AUTHOR", |row| {
        row.each(|own| optional(own.body.author.as_ref()))
    }),
    // The last posting of a refused transaction has the cause.
    ("REFUSAL", |row| {
        optional(
            row.postings
                .last()
                .and_then(|last| last.body.refusal.as_ref()),
        )
    }),
    ("DISPUTE", |row| {
        row.each(|own| optional(own.body.dispute.as_ref()))
    }),
];

/// The further column of a list by date.
const DATE: Column<TransactionRow> = ("DATE", |row| {
    row.each(|own| optional(own.body.date.as_ref()))
});

struct TransactionRow {
    id: String,
    postings: Vec<ShownTransfer>,
}

impl TransactionRow {
    /// Returns true if `posting` belongs to another one. A token may see a fee without its payment.
    fn is_part(&self, posting: &ShownTransfer) -> bool {
        let is_listed = |id: &String| self.postings.iter().any(|other| other.body.id == *id);
        posting.body.part_of.as_ref().is_some_and(is_listed)
    }

    /// Returns the postings that give the payment its amount and its state. This function and
    /// [`moved`] have the rules of `src/http/console/static/ledger/postings.js`.
    fn principal(&self) -> Vec<&ShownTransfer> {
        let mut own = Vec::from_iter(self.postings.iter().filter(|row| !self.is_part(row)));
        // The node keeps only the first posting and the cause of a refused transaction.
        if own.iter().any(|row| row.body.status == "refused") {
            return Vec::from_iter(own.pop());
        }
        // Beside other postings, a void or an adjustment only prepares the money for them.
        for kind in [Kind::Adjust, Kind::Void] {
            if own.iter().any(|row| row.body.kind() != kind) {
                own.retain(|row| row.body.kind() != kind);
            }
        }
        own
    }

    /// Returns the total amount, or the effect of each adjustment.
    fn amount(&self) -> String {
        let own = self.principal();
        if own.iter().all(|row| row.body.kind() == Kind::Adjust) {
            return Vec::from_iter(own.into_iter().map(ShownTransfer::amount)).join(", ");
        }
        self.total(|own| own.amount)
    }

    /// Returns the total of an `amount` of the principal postings.
    fn total(&self, amount: fn(&TransferBody) -> u128) -> String {
        by_ledger(self.principal(), |own| moved(own, amount))
    }

    /// Returns the total of the parts with this `role`.
    fn parts(&self, role: &str) -> String {
        let is_wanted =
            |own: &&ShownTransfer| own.body.role.as_deref() == Some(role) && self.is_part(own);
        by_ledger(self.postings.iter().filter(is_wanted), |own| {
            let amounts = own.iter().map(|row| row.body.amount);
            amounts.fold(0, u128::saturating_add)
        })
    }

    /// Joins the different texts of the principal postings.
    fn each(&self, text: fn(&ShownTransfer) -> String) -> String {
        let mut texts = Vec::new();
        for text in self.principal().into_iter().map(text) {
            if !text.is_empty() && !texts.contains(&text) {
                texts.push(text);
            }
        }
        texts.join(", ")
    }
}

/// Joins the `total` of the `postings` of each ledger, unless it is 0.
fn by_ledger<'a>(
    postings: impl IntoIterator<Item = &'a ShownTransfer>,
    total: impl Fn(&[&ShownTransfer]) -> u128,
) -> String {
    let mut ledgers: BTreeMap<_, Vec<&ShownTransfer>> = BTreeMap::new();
    for row in postings {
        ledgers.entry(&row.body.ledger).or_default().push(row);
    }
    let texts = ledgers.values().filter_map(|own| {
        let sum = total(own.as_slice());
        (sum > 0).then(|| own[0].text(sum))
    });
    Vec::from_iter(texts).join(", ")
}

/// Adds up an `amount` of `postings`. Money that an account passes on counts once, such as a fee
/// without its role. Money that goes in a circle would not count at all, so the total is at least
/// the largest posting.
fn moved(postings: &[&ShownTransfer], amount: fn(&TransferBody) -> u128) -> u128 {
    let mut gains: BTreeMap<&str, u128> = BTreeMap::new();
    for row in postings {
        let gain = gains.entry(&row.body.credit_account).or_default();
        *gain = gain.saturating_add(amount(&row.body));
    }
    for row in postings {
        let gain = gains.entry(&row.body.debit_account).or_default();
        *gain = gain.saturating_sub(amount(&row.body));
    }
    let gained = gains.into_values().fold(0, u128::saturating_add);
    let amounts = postings.iter().map(|row| amount(&row.body));
    amounts.fold(gained, u128::max)
}
