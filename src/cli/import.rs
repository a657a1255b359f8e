//! The commands `quorate transfer batch`, which posts the transfers of a file in batches, `quorate account batch`, which creates the
//! accounts of a file, and `quorate journal import`, which posts the transactions of a journal.
//!
//! A command reads the whole file first, and reports each problem with its line number. It then reads the existing accounts that the
//! file refers to. Only then does it send anything.

mod accounts;
mod edits;
mod file;
mod journal;
mod known;
mod post;
mod preview;
mod selection;
mod transactions;
mod units;
mod whole;

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::ledgers::NewTransfer;
use quorate_interchange::journal::{DATE, is_day};
use quorate_interchange::{Amount, Transfer};
use quorate_machine::{BATCH_LEN_MAX, SCALE_MAX};

use super::Global;
use super::amount::Number;
use super::output::{Exit, Failure, Result, note};
use accounts::Accounts;
pub use accounts::find_accounts;
pub use file::message;
use file::{File, SourceFile, sent};
pub use journal::{ImportJournal, name_of};
pub use post::{CreateAll, create_account};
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

A CSV file has a heading with the columns id, debit_account, credit_account and amount, and optionally code, linked and
metadata.NAME. Each line of a JSONL file is a transfer as the API takes it. Files from `transfer list -o csv` and `-o jsonl` can be
posted too, unless they contain transactions, holds, captures, voids, refunds, names or forced transfers. Their dates are not kept:
`quorate books import` moves old books whole.

An amount with a decimal point, such as 12.50, is in the unit of the asset. Whole numbers are read as minor units, with a warning,
unless --decimal or --minor-units names their unit.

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
            quorate_interchange::read_transfers
        } else {
            quorate_interchange::read_any_transfers
        };
        let file = self.source.read(self.decimal.is_some(), read)?;
        file.warn_of_repeated_ids();
        file.warn_of_dates();
        file.warn(file.dropped.of_transfers());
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
        let transfers = self.in_minor_units(&file, &accounts)?;
        if !self.minor_units {
            file.warn_of_whole_numbers(&accounts);
        }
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
            new.push(sent(transfer, transfer.amount.minor(scale(transfer))?));
            Ok(())
        })
        .map_err(|why| Failure::usage(format!("nothing was sent\n{why}")))?;
        Ok(new)
    }
}

impl File<Transfer> {
    /// Warns about ids that stand in several rows, because only one transfer is posted for each id.
    fn warn_of_repeated_ids(&self) {
        let mut lines: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for transfer in &self.rows {
            lines.entry(&transfer.id).or_default().push(transfer.line);
        }
        let mut repeated = lines.iter().filter(|(_, lines)| lines.len() > 1);
        if let Some((id, lines)) = repeated.next() {
            let (first, second, count) = (lines[0], lines[1], lines.len());
            let others = match repeated.count() {
                0 => String::new(),
                more => format!(", and {more} more ids are repeated"),
            };
            note(&format!(
                "warning: {}: the id {id} stands in {count} rows, first in lines {first} and {second}{others}. Only one transfer is posted for each id. Different payments need different ids",
                self.name
            ));
        }
    }

    /// Shows how the first misleading whole number was read.
    fn warn_of_whole_numbers(&self, accounts: &Accounts) {
        for row in &self.rows {
            let Amount::Minor(minor) = row.amount else {
                continue;
            };
            let (number, unit) = (Number::Whole(minor), accounts.unit(&row.debit_account));
            if number.misleads(unit.as_ref()) {
                let place = format!("{}, line {}: amount", self.name, row.line);
                number.warn(&place, unit.as_ref());
                return note(
                    "--minor-units or --decimal names the unit of all amounts in the file",
                );
            }
        }
    }

    /// Warns about dates that statements do not read, such as those that a spreadsheet has formatted.
    fn warn_of_dates(&self) {
        let mut unread = self.rows.iter().filter_map(|transfer| {
            let mut pairs = transfer.metadata.iter();
            let exact = transfer.metadata.get_key_value(DATE);
            let (name, value) =
                exact.or_else(|| pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(DATE)))?;
            (name != DATE || !is_day(value)).then_some((transfer.line, name, value))
        });
        if let Some((line, name, value)) = unread.next() {
            note(&format!(
                "warning: {}, line {line}: metadata.{name} is {value:?}. Statements read only metadata.date, in lower case and as YYYY-MM-DD, so {} transfers count on the day of posting",
                self.name,
                1 + unread.count()
            ));
        }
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
