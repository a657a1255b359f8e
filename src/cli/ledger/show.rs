//! Prints transfers and transactions, and reads the units of their amounts for this.

use quorate_client::Answer;
use quorate_client::api::transfers::{TransactionBody, TransferBody};

use super::layout::{self, ShownTransfer};
use crate::cli::Global;
use crate::cli::format::{Column, Csv, Format, decode, print_body, tabulate};
use crate::cli::output::{print, print_for_people};
use crate::cli::unit::UnitCache;

/// Prepares a transfer for printing. Only a table needs its unit.
pub async fn shown(global: &Global, units: &mut UnitCache, body: TransferBody) -> ShownTransfer {
    let unit = if global.output == Format::Table {
        units.of(global, &body).await
    } else {
        None
    };
    ShownTransfer { body, unit }
}

/// Prints a transfer. If the format is a table, `text` describes it.
pub async fn print_transfer(
    global: &Global,
    units: &mut UnitCache,
    answer: &Answer,
    text: fn(&ShownTransfer) -> String,
) {
    if global.output == Format::Table
        && let Ok(body) = decode(answer)
    {
        print_for_people(&text(&shown(global, units, body).await));
    } else {
        print_body(global.output, answer);
    }
}

/// Prints a transaction, with its postings as a table. As CSV, each posting is a row.
pub async fn print_transaction(global: &Global, units: &mut UnitCache, answer: &Answer) {
    match (global.output, decode::<TransactionBody>(answer)) {
        (Format::Table, Ok(transaction)) => {
            print_for_people(&layout::transaction(&transaction));
            print_below(global, units, layout::POSTINGS, transaction.postings).await;
        }
        (Format::Csv, Ok(transaction)) => {
            let mut csv = Csv::default();
            let line = |posting| csv.row(&layout::posting_cells(posting));
            print(&transaction.postings.iter().map(line).collect::<String>());
        }
        (format, _) => print_body(format, answer),
    }
}

/// Prints `transfers` as a table below a record, without the columns that would be empty.
pub async fn print_below(
    global: &Global,
    units: &mut UnitCache,
    columns: &[Column<ShownTransfer>],
    transfers: Vec<TransferBody>,
) {
    let mut rows = Vec::new();
    for body in transfers {
        rows.push(shown(global, units, body).await);
    }
    let mut columns = columns.to_vec();
    columns.retain(|(_, cell)| rows.iter().any(|row| !cell(row).is_empty()));
    print(&format!("\n{}", tabulate(&columns, &rows)));
}
