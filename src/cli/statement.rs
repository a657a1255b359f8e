//! The command `quorate account statement`.

mod lines;
mod older_nodes;

use clap::Args;
use quorate_client::Ask;
use quorate_client::ledgers::StatementLine;
use quorate_interchange::journal::{is_day, short_id};

use super::Global;
use super::format::WithJson;
use super::list::{Length, list_with};
use super::output::{Exit, Failure, Result, note};
use super::past::{By, ZoneOption};
use lines::{COLUMNS, cells, columns_by_date, note_unread_date};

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
                .print_by_date(global, id, &ask.param("by", Some("date")))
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

    async fn print_by_date(self, global: &Global, id: &str, ask: &Ask) -> Result {
        self.check_days()?;
        let mut has_begun = false;
        let look = async |line: WithJson<StatementLine>| {
            has_begun = true;
            note_unread_date(&line.value);
            Some(line)
        };
        let printed = list_with(
            global,
            ask,
            &columns_by_date(),
            cells,
            &[],
            Length::ALL,
            look,
        )
        .await;
        match printed {
            Err(failure)
                if failure.exit() == Exit::Usage
                    && !has_begun
                    && is_too_old(global, id).await? =>
            {
                older_nodes::print(global, id, self.from, self.to, self.zone).await
            }
            printed => printed.map(drop),
        }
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

/// Returns true if the node has no statements by date. The request has no days, because an older node refuses those before 1970 for
/// another reason.
async fn is_too_old(global: &Global, id: &str) -> Result<bool> {
    let ask = global.read(&format!("/v1/accounts/{id}/statement?by=date"));
    let answer = global.try_ask(&global.client()?, &ask).await;
    Ok(answer.is_err_and(|error| error.code() == Some("unknown_parameter")))
}
