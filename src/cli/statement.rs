//! The command `quorate account statement`.

use clap::Args;
use quorate_client::ledgers::StatementLine;

use super::Global;
use super::format::{Cells, Column, WithJson, optional, seconds};
use super::list::{Length, list_with};
use super::output::Result;
use super::past::ReportPeriod;

/// The period and the order of a statement.
#[derive(Debug, Args)]
// Clap names a group of arguments after its type, and the subcommand already has this name.
#[group(skip)]
pub struct Statement {
    #[command(flatten)]
    period: ReportPeriod,
    #[command(flatten)]
    length: Length,
}

impl Statement {
    /// Prints the statement of the account `id`.
    pub async fn run(self, global: &Global, id: &str) -> Result {
        let ask = global.read(&format!("/v1/accounts/{id}/statement"));
        let ask = self.period.of(ask)?;
        let columns = if self.period.is_by_date() {
            columns_by_date()
        } else {
            COLUMNS
        };
        let all = async |line| Some(line);
        list_with(global, &ask, &columns, cells, &[], self.length, all).await?;
        Ok(())
    }
}

/// Columns of the table.
const COLUMNS: [Column<StatementLine>; 9] = [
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

fn columns_by_date() -> [Column<StatementLine>; COLUMNS.len()] {
    let mut columns = COLUMNS;
    columns[1] = ("DATE", |line| optional(line.date.as_ref()));
    columns
}

/// Returns the same cells as the CSV of a node has.
fn cells(line: &WithJson<StatementLine>) -> Cells {
    let names = StatementLine::NAMES.map(str::to_owned);
    names.into_iter().zip(line.value.cells()).collect()
}
