//! The command `quorate account statement`.

use clap::Args;
use quorate_client::Ask;
use quorate_client::ledgers::StatementLine;
use quorate_interchange::journal::{DATE, is_day, short_id};
use serde_json::json;

use super::Global;
use super::format::{Cells, Column, WithJson, optional, seconds};
use super::list::{Length, list_with};
use super::output::{Failure, Result, note};
use super::past::{By, ZoneOption};

/// The period and the order of a statement.
#[derive(Debug, Args)]
// Clap names a group of arguments after its type, and the subcommand already has this name.
#[group(skip)]
pub struct Statement {
    /// Time or date of the beginning [default: the beginning of the ledger].
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Time or date of the end, which is excluded [default: now].
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Select, sort and sum the transfers by another value than the time at which they were posted.
    #[arg(long, value_enum, conflicts_with = "limit")]
    by: Option<By>,
    #[command(flatten)]
    zone: ZoneOption,
    #[command(flatten)]
    length: Length,
}

impl Statement {
    /// Prints the statement of the account `id`.
    pub async fn run(self, global: &Global, id: &str) -> Result {
        let ask = global.read(&format!("/v1/accounts/{id}/statement"));
        let ask = ask.param("from", self.from.as_deref());
        let ask = self.zone.of(ask.param("to", self.to.as_deref()));
        if let Some(By::Date) = self.by {
            return self
                .print_by_date(global, &ask.param("by", Some("date")))
                .await;
        }
        let mut is_imported = false;
        let look = async |line: WithJson<StatementLine>| {
            is_imported |= short_id(id, &line.value.asset) != id;
            Some(line)
        };
        list_with(global, &ask, &COLUMNS, cells, &[], self.length, look).await?;
        if is_imported && (self.from.is_some() || self.to.is_some()) {
            note(
                "the period selects transfers by their time of posting: --by date uses the dates of an imported journal",
            );
        }
        Ok(())
    }

    async fn print_by_date(self, global: &Global, ask: &Ask) -> Result {
        self.check_days()?;
        let look = async |line: WithJson<StatementLine>| {
            note_unread_date(&line.value);
            Some(line)
        };
        let columns = columns_by_date();
        list_with(global, ask, &columns, cells, &[], Length::ALL, look).await?;
        Ok(())
    }

    fn check_days(&self) -> Result {
        for (option, text) in [("--from", &self.from), ("--to", &self.to)] {
            if !text.as_deref().is_none_or(is_day) {
                return Err(Failure::usage(format!(
                    "with --by date, {option} must be a date, such as 2026-01-31"
                )));
            }
        }
        if self.to.is_some() && self.to < self.from {
            return Err(Failure::usage("--to is earlier than --from"));
        }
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

/// Tells the user if the metadata of a transfer has a `date` that does not count.
fn note_unread_date(line: &StatementLine) {
    let given = line.metadata.as_ref().and_then(|pairs| pairs.get(DATE));
    if let (Some(id), Some(text)) = (&line.id, given.filter(|text| !is_day(text))) {
        note(&format!(
            "{id} counts on the day of posting, because its date {} is not YYYY-MM-DD",
            json!(text)
        ));
    }
}
