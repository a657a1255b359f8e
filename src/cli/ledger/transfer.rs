//! The command `quorate transfer`, and its lists.

use clap::{Args, Subcommand};
use quorate_client::Ask;
use quorate_client::answer::SearchPage;
use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::path;
use quorate_client::transactions::TransferQuery;

use super::layout::{self, ShownTransfer};
use super::pay::Pay;
use super::show::{print_below, print_transfer};
use crate::cli::Global;
use crate::cli::arguments::{check_once, checked_id, checked_transfer};
use crate::cli::changes::{Pairs, pair};
use crate::cli::format::{Column, Format, WithJson, decode, footer};
use crate::cli::import::Import;
use crate::cli::list::{Length, list_with};
use crate::cli::output::{Result, note};
use crate::cli::past::By;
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
    /// List posted transfers by account, ledger or metadata.
    #[command(after_help = "Examples:
  quorate transfer list --account users:alice --newest-first --limit 10
  quorate transfer list --metadata order=77 --steps
  quorate transfer list --ledger usd --from 2026-01-31 --to 2026-02-01 -o spreadsheet >january-31.csv")]
    List(Search),
    /// List the hold, captures, void, refunds and fees of a payment.
    #[command(after_help = "Example:\n  quorate transfer steps order-77 -o spreadsheet")]
    Steps {
        /// Id of any of the steps.
        #[arg(value_parser = checked_transfer)]
        id: String,
        #[command(flatten)]
        length: Length,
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
                list_transfers(global, &steps(global, &id), layout::STEPS, length).await
            }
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
    global.read(&path("transfers", id, "/steps"))
}

/// Prints the first page of the steps of a payment, if it has several. A failure is only noted,
/// because the transfer itself was shown, and older nodes have no such list.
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

/// The filters of a list of transfers.
#[derive(Debug, Args)]
pub struct Search {
    /// Only transfers of this account.
    #[arg(long, value_parser = checked_id, required_unless_present_any = ["ledger", "metadata"])]
    account: Option<String>,
    /// Only transfers of this ledger.
    #[arg(long, value_parser = checked_id)]
    ledger: Option<String>,
    /// Only transfers with this metadata. The option can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    metadata: Vec<(String, String)>,
    /// Only transfers from this time or date on.
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only transfers before this time or date.
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// List the newest transfers first.
    #[arg(long)]
    newest_first: bool,
    /// List the open holds instead.
    #[arg(long, conflicts_with = "newest_first", requires = "account")]
    held: bool,
    /// Also find holds by their metadata, and list all steps of each payment that is found.
    #[arg(long, requires = "metadata", conflicts_with = "held")]
    steps: bool,
    /// Compare --from and --to with another time than that of posting.
    #[arg(long, value_enum)]
    by: Option<By>,
    #[command(flatten)]
    length: Length,
}

impl Search {
    fn query(&self) -> TransferQuery {
        let mut query = TransferQuery::default();
        if let Some(id) = &self.account {
            query = query.account(id);
        }
        if let Some(id) = &self.ledger {
            query = query.ledger(id);
        }
        for (name, value) in &self.metadata {
            query = query.metadata(name, value);
        }
        if let Some(time) = &self.from {
            query = query.from(time.as_str());
        }
        if let Some(time) = &self.to {
            query = query.to(time.as_str());
        }
        if let Some(By::Date) = self.by {
            query = query.by_date();
        }
        if self.newest_first {
            query = query.newest_first();
        }
        if self.held {
            query = query.held();
        }
        if self.steps {
            query = query.steps();
        }
        query
    }

    async fn run(self, global: &Global) -> Result {
        check_once("metadata", self.metadata.iter().map(|(name, _)| name))?;
        let ask = self.query().ask(global.level());
        let mut columns = if self.held {
            layout::HOLDS.to_vec()
        } else if self.steps {
            layout::STEPS.to_vec()
        } else {
            layout::TRANSFERS.to_vec()
        };
        columns.extend(self.by.map(|By::Date| layout::DATE_COLUMN));
        list_transfers(global, &ask, &columns, self.length).await?;
        let is_for_people = matches!(global.output, Format::Table | Format::Spreadsheet);
        if is_for_people && !self.metadata.is_empty() && !self.steps && !self.held {
            note(
                "holds are not listed, nor captures and refunds without this metadata: --steps finds them too",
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
    let with_unit = async |WithJson { value: body, json }| {
        let unit = if global.output == Format::Table {
            units.of(global, &body).await
        } else {
            None
        };
        let value = ShownTransfer { body, unit };
        Some(WithJson { value, json })
    };
    // Without these, a capture or a refund could be posted again as an ordinary transfer.
    let rare = ["kind", "of"];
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
