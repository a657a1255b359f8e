//! Shows the lines of a statement.

use quorate_client::ledgers::StatementLine;
use quorate_interchange::journal::{DATE, is_day};
use serde_json::json;

use crate::cli::format::{Cells, Column, WithJson, optional, seconds};
use crate::cli::output::note;

/// Columns of the table.
pub(super) const COLUMNS: [Column<StatementLine>; 9] = [
    ("TYPE", |line| line.kind.clone()),
    ("TIME", |line| optional(line.time.as_deref().map(seconds))),
    ("ID", |line| optional(line.id.as_ref())),
    ("OTHER ACCOUNT", |line| {
        optional(line.other_account.as_ref())
    }),
    ("DEBIT", |line| optional(line.debit.as_ref())),
    ("CREDIT", |line| optional(line.credit.as_ref())),
    ("BALANCE", |line| line.balance.clone()),
    ("ASSET", |line| line.asset.clone()),
    ("FINAL", |line| optional(line.is_final)),
];

pub(super) fn columns_by_date() -> [Column<StatementLine>; COLUMNS.len()] {
    let mut columns = COLUMNS;
    columns[1] = ("DATE", |line| optional(line.date.as_ref()));
    columns
}

/// Returns the same cells as the CSV of a node has.
pub(super) fn cells(line: &WithJson<StatementLine>) -> Cells {
    let names = StatementLine::NAMES.map(str::to_owned);
    names.into_iter().zip(line.value.cells()).collect()
}

/// Tells the user if the metadata of a transfer has a `date` that does not count.
pub(super) fn note_unread_date(line: &StatementLine) {
    let given = line.metadata.as_ref().and_then(|pairs| pairs.get(DATE));
    if let (Some(id), Some(text)) = (&line.id, given.filter(|text| !is_day(text))) {
        note(&format!(
            "{id} counts on the day of posting, because its date {} is not YYYY-MM-DD",
            json!(text)
        ));
    }
}
