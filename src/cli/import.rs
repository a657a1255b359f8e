//! The commands `quorate transfer batch`, which posts the transfers of a file in batches, `quorate account batch`, which creates the
//! accounts of a file, and `quorate journal import`, which posts the transactions of a journal.
//!
//! A command reads the whole file first, and reports each problem with its line number. It then reads the existing accounts that the
//! file refers to. Only then does it send anything.

mod accounts;
mod dates;
mod edits;
mod file;
mod journal;
mod known;
mod new_accounts;
mod post;
mod preview;
mod selection;
mod transactions;
mod units;
mod whole;

use clap::Args;
use quorate_client::ledgers::NewTransfer;
use quorate_interchange::{Amount, Transfer, read_transfers, read_transfers_in_minor_units};
use quorate_machine::{BATCH_LEN_MAX, SCALE_MAX};

use super::Global;
use super::output::{Exit, Failure, Result};
use accounts::Accounts;
pub use accounts::find_accounts;
pub use file::message;
use file::{File, SourceFile, sent};
pub use journal::{ImportJournal, name_of};
pub use new_accounts::CreateAll;
pub use post::create_account;
pub use selection::Selection;
pub use transactions::{Gap, Posted, Sources, Transactions, set_date};
pub use whole::{AT_ONCE, Pages, each, find, list as whole_list};

/// Post the transfers in a file, in batches.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate transfer batch transfers.csv --dry-run
  quorate transfer batch transfers.csv
  quorate transfer batch from-a-spreadsheet.csv --decimal
  generate | quorate transfer batch - -o jsonl >results.jsonl

A CSV file has a heading with the columns id, debit_account, credit_account and amount, and optionally code, linked, date and
metadata.NAME. Each line of a JSONL file is a transfer as the API takes it. Files from `transfer list -o csv` and `-o jsonl` can be
posted too, unless they contain transactions, holds, captures, voids, refunds, names or forced transfers. Their rows keep their dates.

An amount such as 12.50 is in the unit of the asset, and needs its point unless the scale is 0. For a file with whole numbers, name
their unit: --decimal if 12 means 12.00, and --minor-units or the column amount_minor if it means 0.12.

Nothing is sent if a row cannot be read or an account does not exist. Batches follow each other in order, and linked transfers stay
in one batch. The command stops at the first batch that fails. It is safe to run it again: transfers that were posted are found by
their ids. The exit code is 5 if any transfer was refused, and 10 if the command stopped after some batches.")]
pub struct Import {
    #[command(flatten)]
    source: SourceFile,
    /// All amounts are in the unit of the asset, also 12 and 12,50. Their decimal places are those of the ledger. PLACES is only for
    /// ledgers of scale 0 that count a smaller unit, such as cents.
    #[arg(
        long,
        value_name = "PLACES",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "ledger",
        value_parser = scale
    )]
    decimal: Option<Scale>,
    /// All amounts are in minor units, such as cents.
    #[arg(long, conflicts_with = "decimal")]
    minor_units: bool,
    /// Show new transfers, refusals, and the sums of each account and ledger, and post nothing.
    #[arg(long)]
    dry_run: bool,
    /// Send transfers that were refused by an earlier run again, as ID.retry-1, ID.retry-2 and so on.
    #[arg(long, conflicts_with = "dry_run")]
    retry_refused: bool,
    /// Maximum number of transfers in a request.
    #[arg(
        long,
        default_value_t = BATCH_LEN_MAX as u64,
        value_parser = clap::value_parser!(u64).range(1..=BATCH_LEN_MAX as u64)
    )]
    batch: u64,
}

/// The number of decimal places of the amounts in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scale {
    OfLedger,
    Given(u8),
}

fn scale(text: &str) -> Result<Scale, String> {
    if text == "ledger" {
        return Ok(Scale::OfLedger);
    }
    let places = text.parse().ok().filter(|places| *places <= SCALE_MAX);
    places
        .map(Scale::Given)
        .ok_or_else(|| format!("not a number from 0 to {SCALE_MAX}"))
}

impl Import {
    /// Reads the file, sends its transfers, and prints the results.
    pub async fn run(self, global: &Global) -> Result {
        let read = if self.minor_units {
            read_transfers_in_minor_units
        } else {
            read_transfers
        };
        let mut file = self
            .source
            .read(self.decimal.is_some(), |bytes, options, _| {
                read(bytes, options)
            })?;
        let client = global.client()?;
        let accounts = Accounts::of(&file.rows, global, &client).await?;
        // The scale of a decimal amount is found through its accounts, so they must then exist even
        // for a dry run.
        let is_decimal = |row: &Transfer| matches!(row.amount, Amount::Major(_));
        let has_scale = matches!(self.decimal, Some(Scale::Given(_)));
        if !self.dry_run || !has_scale && file.rows.iter().any(is_decimal) {
            file.check(|transfer| accounts.check_exist(transfer))
                .map_err(|why| {
                    let advice = "nothing was sent, and all ids are free. Correct the file or create the accounts, then run the command again";
                    Failure::new(Exit::NotFound, format!("{why}\n{advice}"))
                })?;
        }
        file.check(|transfer| accounts.check_ledger(transfer))
            .map_err(|why| Failure::usage(format!("nothing was sent\n{why}")))?;
        if let Some(Scale::Given(places)) = self.decimal {
            accounts.check_places(places)?;
        }
        dates::keep_dates(global, &client, &accounts, &mut file.rows)
            .await
            .map_err(|failure| failure.within("nothing was sent"))?;
        let transfers = self.in_minor_units(&file, &accounts)?;
        let max = usize::try_from(self.batch).expect("bounded above");
        let ends = post::ends(&transfers, max)
            .map_err(|why| Failure::usage(format!("nothing was sent\n{}: {why}", file.name)))?;
        if self.dry_run {
            let ids = transfers.iter().map(|transfer| transfer.id.as_str());
            let known = find(global, &client, "transfers", ids).await;
            let known = known.map_err(|failure| failure.within("nothing was sent"))?;
            return preview::run(&file, &transfers, &ends, &accounts, &known, 0, global).await;
        }
        let mut post = post::Post::new(global, &client, &transfers, max);
        post.all(&ends).await?;
        if self.retry_refused {
            post.refused_again().await?;
        }
        post.end()
    }

    /// Returns the transfers to send, with amounts in minor units.
    fn in_minor_units(
        &self,
        file: &File<Transfer>,
        accounts: &Accounts,
    ) -> Result<Vec<NewTransfer>> {
        // Only an amount in minor units can lack its account, and it needs no scale.
        let scale = |transfer: &Transfer| match self.decimal {
            Some(Scale::Given(places)) => places,
            Some(Scale::OfLedger) | None => accounts
                .unit(&transfer.debit_account)
                .map_or(0, |unit| unit.scale),
        };
        let mut new = Vec::with_capacity(file.rows.len());
        file.check(|transfer| {
            let amount = transfer.amount.minor(scale(transfer)).map_err(|why| {
                if transfer.amount.lacks_point() {
                    format!("{why}. --decimal or --minor-units names the unit of the whole file")
                } else {
                    why
                }
            })?;
            new.push(sent(transfer, amount));
            Ok(())
        })
        .map_err(|why| Failure::usage(format!("nothing was sent\n{why}")))?;
        Ok(new)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn decimal_places_are_those_of_the_ledger_or_a_number() {
        assert_eq!(scale("ledger"), Ok(Scale::OfLedger));
        assert_eq!(scale("2"), Ok(Scale::Given(2)));
        assert!(scale("39").is_err() && scale("x").is_err());
    }
}
