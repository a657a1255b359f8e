//! The command `quorate transaction list`. A table has a row for each payment, and CSV one for each
//! posting.

use std::collections::BTreeMap;

use quorate_client::Ask;
use quorate_client::api::transfers::{TransactionBody, TransferBody};
use serde_json::{Value, json};

use super::layout::{POSTINGS_CSV, ShownTransfer, of_id};
use super::show::shown;
use crate::cli::Global;
use crate::cli::format::{Column, Format, WithJson, cells_of, optional, seconds};
use crate::cli::list::{Length, list_with};
use crate::cli::output::Result;
use crate::cli::unit::UnitCache;

/// Prints the transactions that `ask` requests.
pub async fn list_payments(global: &Global, ask: &Ask, length: Length) -> Result {
    if global.output == Format::Csv {
        return list_postings(global, ask, length).await;
    }
    let mut units = UnitCache::default();
    let payment = async |WithJson { value, json }: WithJson<TransactionBody>| {
        let mut postings = Vec::new();
        for body in value.postings {
            postings.push(shown(global, &mut units, body).await);
        }
        let value = Payment {
            id: value.id,
            postings,
        };
        Some(WithJson { value, json })
    };
    let rare = ["NAMES", "FEES", "SPLITS", "REFUNDED", "AUTHOR", "REFUSAL"];
    list_with(
        global,
        ask,
        COLUMNS,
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
    let cells = |row: &WithJson<TransferBody>| {
        [
            cells_of(POSTINGS_CSV, &row.value),
            cells_of(MORE_CSV, &row.value),
        ]
        .concat()
    };
    list_with(global, ask, &[], cells, &[], length, postings)
        .await
        .map(drop)
}

/// The columns that follow those of a single transaction.
const MORE_CSV: &[Column<TransferBody>] = &[
    ("transaction", |row| optional(row.id.split('/').next())),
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

const COLUMNS: &[Column<Payment>] = &[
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
    ("AMOUNT", |row| total(row.main(), |own| own.amount)),
    ("FEES", |row| row.parts("fee")),
    ("SPLITS", |row| row.parts("split")),
    ("REFUNDED", |row| {
        total(row.main(), |own| own.refunded.unwrap_or(0))
    }),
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
];

struct Payment {
    id: String,
    postings: Vec<ShownTransfer>,
}

impl Payment {
    /// Returns true if `posting` belongs to another one. A token may see a fee without its payment.
    fn is_part(&self, posting: &ShownTransfer) -> bool {
        let is_listed = |id: &String| self.postings.iter().any(|other| other.body.id == *id);
        posting.body.part_of.as_ref().is_some_and(is_listed)
    }

    fn main(&self) -> impl Iterator<Item = &ShownTransfer> {
        self.postings
            .iter()
            .filter(|posting| !self.is_part(posting))
    }

    /// Returns the total of the parts with this `role`.
    fn parts(&self, role: &str) -> String {
        let is_wanted =
            |own: &&ShownTransfer| own.body.role.as_deref() == Some(role) && self.is_part(own);
        total(self.postings.iter().filter(is_wanted), |own| own.amount)
    }

    /// Joins the different texts of the main postings.
    fn each(&self, text: fn(&ShownTransfer) -> String) -> String {
        let mut texts = Vec::new();
        for text in self.main().map(text) {
            if !text.is_empty() && !texts.contains(&text) {
                texts.push(text);
            }
        }
        texts.join(", ")
    }
}

/// Adds up an `amount` of `postings` for each ledger.
fn total<'a>(
    postings: impl Iterator<Item = &'a ShownTransfer>,
    amount: fn(&TransferBody) -> u128,
) -> String {
    let mut sums = BTreeMap::new();
    for posting in postings.filter(|posting| amount(&posting.body) > 0) {
        let (_, sum) = sums
            .entry(&posting.body.ledger)
            .or_insert((posting, 0_u128));
        *sum = sum.saturating_add(amount(&posting.body));
    }
    Vec::from_iter(sums.values().map(|(first, sum)| first.text(*sum))).join(", ")
}
