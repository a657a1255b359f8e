//! The command `quorate transfer`, and its lists.

use clap::{Args, Subcommand};
use quorate_client::Ask;
use quorate_client::answer::SearchPage;
use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::path;
use quorate_machine::kinds::Status;

use super::filters::Filters;
use super::layout::{self, ShownTransfer};
use super::pay::Pay;
use super::show::{print_below, print_transfer, shown};
use crate::cli::Global;
use crate::cli::arguments::checked_transfer;
use crate::cli::changes::Pairs;
use crate::cli::format::{Column, Format, WithJson, decode, footer};
use crate::cli::history::HistoryOptions;
use crate::cli::import::Import;
use crate::cli::list::{Length, list_with};
use crate::cli::output::{Result, note};
use crate::cli::unit::UnitCache;

/// Post and show transfers.
#[derive(Debug, Subcommand)]
pub enum Transfer {
    #[command(flatten)]
    Pay(Box<Pay>),
    /// Post the transfers of a file, many in one request.
    #[command(visible_alias = "import")]
    Batch(Import),
    /// Set or remove metadata of a transfer.
    #[command(after_help = "Example:\n  quorate transfer set order-77 invoice=A1 coupon=")]
    Set {
        /// Id of the transfer, or of a transaction for all of its postings.
        #[arg(value_parser = checked_transfer)]
        id: String,
        #[command(flatten)]
        pairs: Pairs,
    },
    /// List transfers, by default those that moved money.
    #[command(after_help = "Examples:
  quorate transfer list --account users:alice --newest-first --limit 10
  quorate transfer list --metadata order=77 --inherit
  quorate transfer list --prefix users:ann: --author billing
  quorate transfer list --ledger usd --by date --from 2026-01-31 --to 2026-02-01 -o spreadsheet >january-31.csv")]
    List(Search),
    /// List the hold, adjustments, captures, void, refunds and fees of a payment.
    #[command(after_help = "Example:\n  quorate transfer steps order-77 -o spreadsheet")]
    Steps {
        /// Id of any of the steps.
        #[arg(value_parser = checked_transfer)]
        id: String,
        #[command(flatten)]
        length: Length,
    },
    /// List who posted each step of a payment, and who changed its metadata or its dispute.
    #[command(after_help = "Example:\n  quorate transfer history order-77")]
    History {
        /// Id of any of the steps.
        #[arg(value_parser = checked_transfer)]
        id: String,
        #[command(flatten)]
        options: HistoryOptions,
    },
    /// Show a transfer, posted or refused, with the steps of its payment.
    #[command(
        visible_alias = "get",
        after_help = "Example:\n  quorate transfer show order-77"
    )]
    Show {
        /// Id of the transfer.
        #[arg(value_parser = checked_transfer)]
        id: String,
    },
}

impl Transfer {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let units = &mut UnitCache::default();
        match self {
            Transfer::Pay(pay) => pay.run(global).await,
            Transfer::Batch(import) => import.run(global).await,
            Transfer::Set { id, pairs } => {
                let ask = pairs.into_change()?.ask("transfers", &id);
                print_transfer(global, units, &global.ask(&ask).await?, layout::transfer).await;
                Ok(())
            }
            Transfer::List(search) => search.run(global).await,
            Transfer::Steps { id, length } => {
                let ask = steps(global, &id);
                list_transfers(global, &ask, layout::STEPS, length).await
            }
            Transfer::History { id, options } => options.print(global, "transfers", &id).await,
            Transfer::Show { id } => {
                let answer = global
                    .ask(&global.read(&path("transfers", &id, "")).with_details())
                    .await?;
                print_transfer(global, units, &answer, layout::transfer).await;
                if global.output == Format::Table {
                    print_steps(global, units, &id).await;
                }
                footer(&answer);
                Ok(())
            }
        }
    }
}

fn steps(global: &Global, id: &str) -> Ask {
    global.read(&path("transfers", id, "/steps")).with_details()
}

/// Prints the first page of the steps of a payment, if it has several. A failure is only noted,
/// because the transfer itself was shown.
async fn print_steps(global: &Global, units: &mut UnitCache, id: &str) {
    let answer = global.ask(&steps(global, id)).await;
    let Ok(found) = answer.and_then(|answer| decode::<SearchPage<TransferBody>>(&answer)) else {
        return note(&format!(
            "the steps could not be read: `quorate transfer steps {id}` shows why"
        ));
    };
    if found.page.data.len() > 1 {
        print_below(global, units, layout::STEPS, found.page.data).await;
    }
    if found.page.has_more {
        note(&format!(
            "there are more steps: use `quorate transfer steps {id} --all`"
        ));
    }
    if let Some(time) = found.complete_from {
        note(&format!(
            "steps before the upgrade at {time} can be missing"
        ));
    }
}

/// A list of transfers needs `--account` or one of these options.
const SELECTING: [&str; 8] = [
    "ledger", "metadata", "prefix", "kind", "status", "author", "forced", "dispute",
];

/// The options of a list of transfers.
#[derive(Debug, Args)]
#[command(mut_arg("account", |account| account.required_unless_present_any(SELECTING)))]
pub struct Search {
    #[command(flatten)]
    filters: Filters,
    /// Also find holds by their metadata, and the adjustments, captures, voids, refunds, fees and splits that follow from a match.
    #[arg(long, requires = "metadata")]
    inherit: bool,
    /// The same as --status held.
    #[arg(long, conflicts_with_all = ["newest_first", "status"], requires = "account")]
    held: bool,
    /// Like --inherit, but with all steps of each match, whatever the other filters are.
    #[arg(long, requires = "metadata", conflicts_with_all = ["held", "inherit"])]
    steps: bool,
    #[command(flatten)]
    length: Length,
}

impl Search {
    async fn run(self, global: &Global) -> Result {
        let mut filters = self.filters;
        if self.held {
            filters.status = Some(Status::Held);
        }
        let mut query = filters.query()?;
        if self.inherit {
            query = query.inherit();
        }
        if self.steps {
            query = query.steps();
        }
        let has_steps = self.inherit || self.steps;
        let is_held = filters.status == Some(Status::Held);
        let mut columns = if is_held {
            layout::HOLDS.to_vec()
        } else if has_steps || filters.status.is_some() || filters.kind.is_some() {
            layout::STEPS.to_vec()
        } else {
            layout::TRANSFERS.to_vec()
        };
        if filters.by.is_some() && global.output == Format::Table {
            columns.push(layout::DATE_COLUMN);
        }
        let ask = query.ask(global.level());
        list_transfers(global, &ask, &columns, self.length).await?;
        let is_for_people = matches!(global.output, Format::Table | Format::Spreadsheet);
        if is_for_people && !filters.metadata.is_empty() && !has_steps && !is_held {
            note(
                "--inherit also finds holds, and their captures and refunds without this metadata",
            );
        }
        Ok(())
    }
}

/// Prints the transfers that `ask` requests.
async fn list_transfers(
    global: &Global,
    ask: &Ask,
    columns: &[Column<ShownTransfer>],
    length: Length,
) -> Result {
    let mut units = UnitCache::default();
    let with_unit = async |row: WithJson<TransferBody>| {
        let (value, json) = (shown(global, &mut units, row.value).await, row.json);
        Some(WithJson { value, json })
    };
    let rare = ["NAME", "THEN HELD", "NEW END", "AUTHOR", "DISPUTE"];
    list_with(
        global,
        ask,
        columns,
        WithJson::cells,
        &rare,
        length,
        with_unit,
    )
    .await?;
    Ok(())
}
