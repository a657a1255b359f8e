//! The command `quorate account statement`.

use clap::{Args, ValueEnum};
use quorate_client::ledgers::StatementLine;
use quorate_interchange::journal::{DATE, is_day, short_id};
use serde_json::Value;

use super::Global;
use super::format::{Csv, Length, list_with, signed};
use super::output::{Failure, Result, note};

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
    length: Length,
}

/// The value that says when a transfer counts.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum By {
    /// The metadata `date` (YYYY-MM-DD), or else the day of posting. The command reads all transfers of the account.
    Date,
}

/// Columns of the table.
const COLUMNS: [(&str, &str); 9] = [
    ("TYPE", "/type"),
    ("TIME", "/time"),
    ("ID", "/id"),
    ("OTHER ACCOUNT", "/other_account"),
    ("DEBIT", "/debit"),
    ("CREDIT", "/credit"),
    ("BALANCE", "/balance"),
    ("ASSET", "/asset"),
    ("FINAL", "/final"),
];

impl Statement {
    /// Prints the statement of the account `id`.
    pub async fn run(self, global: &Global, id: &str) -> Result {
        let ask = global.read(&format!("/v1/accounts/{id}/statement"));
        let (csv, mut columns) = (Csv::of(&StatementLine::NAMES), COLUMNS);
        if self.by.is_none() {
            let ask = ask.param("from", self.from.as_deref());
            let ask = ask.param("to", self.to.as_deref());
            let mut is_imported = false;
            let look = |line: Value| {
                is_imported |= line["asset"]
                    .as_str()
                    .is_some_and(|asset| short_id(id, asset) != id);
                Some(line)
            };
            list_with(global, &ask, &columns, csv, self.length, None, look).await?;
            if is_imported && (self.from.is_some() || self.to.is_some()) {
                note(
                    "the period selects transfers by their time of posting: --by date uses the dates of an imported journal",
                );
            }
            return Ok(());
        }
        columns[1] = ("DATE", "/date");
        let mut sorter = ByDate {
            from: day("--from", self.from)?,
            to: day("--to", self.to)?,
            ..ByDate::default()
        };
        if sorter.to.is_some() && sorter.to < sorter.from {
            return Err(Failure::usage("--to is earlier than --from"));
        }
        // A transfer of any time can have a date in the period, so the request has no limits.
        let mut fits = true;
        let add = |line| {
            let lines = fits.then(|| sorter.add(line)).flatten();
            fits = lines.is_some();
            lines.unwrap_or_default()
        };
        list_with(global, &ask, &columns, csv, Length::ALL, None, add).await?;
        match fits {
            true => Ok(()),
            false => Err(Failure::refused(
                "--by date cannot add up amounts of 2^127 or more",
            )),
        }
    }
}

/// Checks that the value of `option` is a date. The texts of dates have the order of the days.
fn day(option: &str, text: Option<String>) -> Result<Option<String>> {
    match text.as_deref().is_none_or(is_day) {
        true => Ok(text),
        false => Err(Failure::usage(format!(
            "with --by date, {option} must be a date, such as 2026-01-31"
        ))),
    }
}

/// Converts the whole statement of an account to one by date.
#[derive(Default)]
struct ByDate {
    from: Option<String>,
    to: Option<String>,
    opening: Value,
    /// Balance in the last line that was read, in minor units.
    booked: i128,
    /// Sum of the transfers before `from`.
    earlier: i128,
    /// The transfers of the period, each with its change of the balance.
    transfers: Vec<(Value, i128)>,
}

impl ByDate {
    /// Takes the next line. Returns all new lines after the closing line, and none before it. Returns `None` if a sum is too large.
    fn add(&mut self, mut line: Value) -> Option<Vec<Value>> {
        let balance = line["balance"].as_str()?;
        let places = balance
            .split_once('.')
            .map_or(0, |(_, places)| places.len());
        // The difference has the right sign also for accounts whose balance is debits minus credits.
        let booked: i128 = balance.replace('.', "").parse().ok()?;
        let change = booked.checked_sub(self.booked)?;
        self.booked = booked;
        match line["type"].as_str()? {
            "opening" => self.opening = line,
            "closing" => return self.finish(line, places.try_into().ok()?),
            _ => {
                // The column `date` is empty for days before 1970, which old books have.
                let given = line["metadata"].get(DATE);
                let date = given.and_then(Value::as_str).filter(|text| is_day(text));
                if let (None, Some(other)) = (date, given) {
                    let id = line["id"].as_str()?;
                    note(&format!(
                        "{id} counts on the day of posting, because its date {other} is not YYYY-MM-DD"
                    ));
                }
                let date = date.or(line["time"].as_str())?;
                let date = date.split('T').next()?.to_owned();
                if self.from.as_ref().is_some_and(|from| date < *from) {
                    self.earlier = self.earlier.checked_add(change)?;
                } else if self.to.as_ref().is_none_or(|to| date < *to) {
                    line["date"] = date.into();
                    self.transfers.push((line, change));
                }
            }
        }
        Some(Vec::new())
    }

    fn finish(&mut self, mut closing: Value, scale: u8) -> Option<Vec<Value>> {
        let (mut opening, mut transfers) =
            (self.opening.take(), std::mem::take(&mut self.transfers));
        (opening["date"], closing["date"]) = (self.from.take().into(), self.to.take().into());
        // A later transfer can have any date.
        closing["final"] = false.into();
        // The transfers of a day stay in the order of their times.
        transfers.sort_by(|(a, _), (b, _)| a["date"].as_str().cmp(&b["date"].as_str()));
        let mut balance = self.earlier;
        let lines = [(opening, 0)]
            .into_iter()
            .chain(transfers)
            .chain([(closing, 0)]);
        let lines = lines.map(|(mut line, change)| {
            balance = balance.checked_add(change)?;
            line["balance"] = signed(balance, scale).into();
            Some(line)
        });
        lines.collect()
    }
}
