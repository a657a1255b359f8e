//! The commands `quorate transfer batch`, which posts the transfers of a file in batches, `quorate account batch`, which creates the
//! accounts of a file, and `quorate journal import`, which posts the transactions of a journal.
//!
//! A command reads the whole file first, and reports each problem with its line number. It then reads the existing accounts that the
//! file refers to. Only then does it send anything.

mod edits;
mod journal;
mod known;
mod post;
mod preview;
mod selection;
mod transactions;
mod units;
mod whole;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::api::ledgers::{Account, AccountBody};
use quorate_client::ledgers::NewTransfer;
use quorate_client::{Ask, Client, Level, Page};
use quorate_interchange::journal::{DATE, is_day};
use quorate_interchange::{
    Amount, Dropped, Format, Options, Problem, Remedy, Transfer, Unreadable,
};
use quorate_machine::day::Day;
use quorate_machine::{BATCH_LEN_MAX, SCALE_MAX};

use super::Global;
use super::amount::Number;
use super::arguments::read as read_file;
use super::output::{Exit, Failure, Progress, Result, note};
use super::past::ClosedDays;
use super::unit::Unit;
pub use journal::{ImportJournal, name_of};
pub use post::{CreateAll, create_account};
pub use selection::Selection;
pub use transactions::{Gap, Posted, Sources, Transactions, set_date};
use whole::GROUP_LEN_MAX;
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
    source: Source,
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

/// Returns the transfer to send for a row of a file. `amount` is in minor units.
fn sent(transfer: &Transfer, amount: u128) -> NewTransfer {
    NewTransfer {
        id: transfer.id.clone(),
        debit_account: transfer.debit_account.clone(),
        credit_account: transfer.credit_account.clone(),
        amount,
        code: transfer.code,
        linked: transfer.linked,
        metadata: transfer.metadata.clone(),
    }
}

/// Maximum number of problems that an error message lists.
const LISTED_MAX: usize = 20;

/// The file that a command reads, and its form.
#[derive(Debug, Args)]
struct Source {
    /// The file, or - for standard input.
    file: PathBuf,
    /// Format of the file [default: by its name or content].
    #[arg(long, value_enum)]
    format: Option<Lines>,
    /// Encoding of a file that is not UTF-8, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
}

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Lines {
    /// A JSON object on each line.
    #[value(alias = "ndjson")]
    Jsonl,
    /// Values under a heading.
    Csv,
}

/// A function of [`quorate_interchange`] that reads a file.
type ReadRows<T> = fn(&[u8], &Options<'_>, &mut Dropped) -> Result<Vec<T>, Unreadable>;

/// A file that was read successfully.
struct File<T> {
    /// Name of the file, for messages.
    name: String,
    /// The transfers, in posting order, or the accounts.
    rows: Vec<T>,
    dropped: Dropped,
}

impl<T> File<T> {
    fn warn(&self, warning: Option<String>) {
        if let Some(warning) = warning {
            note(&format!("warning: {}: {warning}", self.name));
        }
    }
}

impl Source {
    /// Reads the file with `read`. `major_units` tells whether amounts are in major units.
    fn read<T>(&self, major_units: bool, read: ReadRows<T>) -> Result<File<T>> {
        let name = match self.file.as_os_str() == "-" {
            true => "standard input".to_owned(),
            false => self.file.display().to_string(),
        };
        let bytes =
            read_file(&self.file).map_err(|why| Failure::usage(format!("{name}: {why}")))?;
        let extension = self.file.extension().map(|end| end.to_ascii_lowercase());
        let format = self
            .format
            .or(match extension.as_ref().and_then(|end| end.to_str()) {
                Some("csv" | "tsv") => Some(Lines::Csv),
                Some("jsonl" | "ndjson" | "json") => Some(Lines::Jsonl),
                _ => None,
            });
        let options = Options {
            format: format.map(|format| match format {
                Lines::Jsonl => Format::Jsonl,
                Lines::Csv => Format::Csv,
            }),
            encoding: self.encoding.as_deref(),
            major_units,
        };
        let mut dropped = Dropped::default();
        let rows = read(&bytes, &options, &mut dropped).map_err(|why| {
            let why = message(&name, &why);
            Failure::usage(format!("nothing was sent\n{why}"))
        })?;
        if rows.is_empty() {
            // A program that fails at the beginning of a pipe leaves such input.
            if quorate_interchange::is_blank(&bytes, &options) {
                return Err(Failure::usage(format!(
                    "nothing was sent\n{name} is empty: it has neither a row nor a heading"
                )));
            }
            note(&format!("{name} has no rows to send"));
        }
        Ok(File {
            name,
            rows,
            dropped,
        })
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

    /// Calls `check` for every transfer. The error lists the first transfers that failed the check, with their line
    /// numbers.
    fn check(&self, mut check: impl FnMut(&Transfer) -> Result<(), String>) -> Result<(), String> {
        let mut wrong = Vec::new();
        for transfer in &self.rows {
            if let Err(why) = check(transfer) {
                wrong.push(format!("{}, line {}: {why}", self.name, transfer.line));
            }
        }
        let count = wrong.len();
        wrong.truncate(LISTED_MAX);
        match count {
            0 => Ok(()),
            _ => Err(listed(&wrong, count)),
        }
    }
}

/// Joins `lines`, the first of `count` lines in total. If `lines` does not contain all of them, adds the number of the
/// missing ones.
fn listed(lines: &[String], count: usize) -> String {
    let text = lines.join("\n");
    match count - lines.len() {
        0 => text,
        more => format!("{text}\nand {more} more"),
    }
}

/// Describes the problems of the file `name`.
pub fn message(name: &str, why: &Unreadable) -> String {
    let line = |problem: &Problem| {
        let option = match problem.remedy {
            None => String::new(),
            Some(Remedy::Encoding(label)) => format!(", or name its encoding: --encoding {label}"),
            Some(Remedy::MajorUnits) => ", or use --decimal".to_owned(),
        };
        format!("{name}, {problem}{option}")
    };
    let lines: Vec<String> = why.problems.iter().map(line).collect();
    listed(&lines, why.count)
}

/// Maximum length of the ids in one request. Nodes and proxies accept URLs of 8 KiB.
const GROUP_BYTES_MAX: usize = 6000;

/// The accounts that a file refers to and that exist in the cluster.
struct Accounts(BTreeMap<String, AccountBody>);

impl Accounts {
    /// Reads the accounts of all `transfers` from the cluster.
    async fn of(transfers: &[Transfer], global: &Global, client: &Client) -> Result<Accounts> {
        let sides = transfers
            .iter()
            .flat_map(|t| [&t.debit_account, &t.credit_account]);
        let ids: BTreeSet<&str> = sides.map(String::as_str).collect();
        let ids: Vec<&str> = ids.into_iter().collect();
        let (mut progress, mut done) = (Progress::new("accounts", ids.len() as u64), 0);
        let groups = stream::iter(groups(&ids)).map(|group| async move {
            let found = together(global, client, group).await;
            let found = found.map_err(|failure| failure.within("nothing was sent"))?;
            Ok::<_, Failure>((group.len(), found))
        });
        let mut groups = groups.buffer_unordered(AT_ONCE);
        let mut accounts = BTreeMap::new();
        while let Some((count, found)) = groups.try_next().await? {
            accounts.extend(found);
            done += count;
            progress.at(done as u64);
        }
        Ok(Accounts(accounts))
    }

    /// Returns the existing accounts.
    fn all(&self) -> impl Iterator<Item = &Account> + Clone {
        self.0.values().map(|body| &body.posted)
    }

    /// Reads the first open day of each closed ledger among those of the accounts.
    async fn first_open_days(&self, global: &Global) -> Result<BTreeMap<&str, Day>> {
        let mut days = BTreeMap::new();
        for ledger in BTreeSet::from_iter(self.all().map(|account| account.ledger.as_str())) {
            days.extend(
                ClosedDays::read(global, ledger)
                    .await?
                    .map(|closed| (ledger, closed.before)),
            );
        }
        Ok(days)
    }

    /// Fails if one of the transfers in `file` has a closed date.
    async fn check_dates(&self, file: &File<Transfer>, global: &Global) -> Result {
        let open = self.first_open_days(global).await?;
        let mut date = None;
        let checked = file.check(|transfer| {
            // Only the first posting of a transaction has the metadata.
            date = transfer
                .metadata
                .get(DATE)
                .map_or(date, |text| Day::parse(text));
            let before = transfer.ledger.as_deref().and_then(|id| open.get(id));
            match date.zip(before) {
                Some((date, before)) if date < *before => Err(format!("the date {date} is closed")),
                _ => Ok(()),
            }
        });
        checked.map_err(|why| Failure::new(Exit::Refused, format!("nothing was sent\n{why}")))
    }

    /// Returns the unit of the amounts in the account `id`, if it exists.
    fn unit(&self, id: &str) -> Option<Unit> {
        self.0.get(id).map(|body| Unit::of_account(&body.posted))
    }

    /// Fails if `--decimal=PLACES` would multiply or divide amounts. If all ledgers have the scale 0,
    /// the user may want that, so it only warns.
    fn check_places(&self, places: u8) -> Result {
        let scale = |account: &Account| Unit::of_account(account).scale;
        let Some(account) = self.all().find(|account| scale(account) != places) else {
            return Ok(());
        };
        let why = format!(
            "--decimal={places} turns 1 into 1{} minor units, but the ledger {} has {} decimal places. --decimal alone takes those of each ledger",
            "0".repeat(places.into()),
            account.ledger,
            scale(account)
        );
        if self.all().any(|account| scale(account) > 0) {
            return Err(Failure::usage(format!("nothing was sent\n{why}")));
        }
        note(&format!("warning: {why}"));
        Ok(())
    }

    /// Checks that both accounts of `transfer` exist.
    fn check_exist(&self, transfer: &Transfer) -> Result<(), String> {
        let sides = [&transfer.debit_account, &transfer.credit_account];
        match sides.iter().find(|id| !self.0.contains_key(**id)) {
            None => Ok(()),
            Some(id) => Err(format!("the account {id} does not exist")),
        }
    }

    /// If the file names a ledger for `transfer`, checks that both accounts belong to this ledger.
    fn check_ledger(&self, transfer: &Transfer) -> Result<(), String> {
        let Some(ledger) = &transfer.ledger else {
            return Ok(());
        };
        let sides = [&transfer.debit_account, &transfer.credit_account];
        let mut accounts = sides.iter().filter_map(|id| Some(&self.0.get(*id)?.posted));
        match accounts.find(|account| account.ledger != *ledger) {
            None => Ok(()),
            Some(Account {
                id, ledger: own, ..
            }) => Err(format!(
                "the account {id} belongs to the ledger {own}, not {ledger}"
            )),
        }
    }
}

/// Reads the accounts with these `ids`, as far as they exist.
pub async fn find_accounts(global: &Global, ids: &[&str]) -> Result<BTreeMap<String, AccountBody>> {
    let (client, mut accounts) = (global.client()?, BTreeMap::new());
    for group in groups(ids) {
        accounts.extend(together(global, &client, group).await?);
    }
    Ok(accounts)
}

/// Divides `ids` into groups that fit into the URL of one request.
fn groups<'a, 'i>(mut ids: &'a [&'i str]) -> Vec<&'a [&'i str]> {
    let mut groups = Vec::new();
    while !ids.is_empty() {
        let mut bytes = 0;
        let fitting = ids.iter().take(GROUP_LEN_MAX).take_while(|id| {
            bytes += id.len() + 1;
            bytes <= GROUP_BYTES_MAX
        });
        let (group, rest) = ids.split_at(fitting.count());
        groups.push(group);
        ids = rest;
    }
    groups
}

/// Reads the accounts with these `ids` in one request. If the node does not know such requests yet, reads them one by one.
async fn together(
    global: &Global,
    client: &Client,
    ids: &[&str],
) -> Result<BTreeMap<String, AccountBody>> {
    let target = format!("/v1/accounts?ids={}&limit={GROUP_LEN_MAX}", ids.join(","));
    let ask = Ask::read(target, Level::Leader);
    global.explain(&client.endpoints()[0], &ask);
    match client.ask(&ask).await {
        Ok(answer) => {
            let page: Result<Page<AccountBody>, _> = serde_json::from_slice(&answer.body);
            let wrong = |error| Failure::refused(format!("the answer on accounts: {error}"));
            let accounts = page.map_err(wrong)?.data.into_iter();
            Ok(accounts
                .map(|account| (account.posted.id.clone(), account))
                .collect())
        }
        Err(error) if error.code() == Some("unknown_parameter") => {
            find(global, client, "accounts", ids.iter().copied()).await
        }
        Err(error) => Err(Failure::of(error, client)),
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

    #[test]
    fn a_message_names_file_line_value_and_option() {
        let text = b"id,debit_account,credit_account,amount\nt,a,b,12.50\n";
        let why = quorate_interchange::read(text, &Options::default()).unwrap_err();
        assert_eq!(
            message("t.csv", &why),
            "t.csv, line 2: amount \"12.50\" is not a whole number of minor units: write 1250 for 12.50, or use --decimal"
        );
        let many = "t,a,b,-1\n".repeat(30);
        let text = format!("id,debit_account,credit_account,amount\n{many}");
        let why = quorate_interchange::read(text.as_bytes(), &Options::default()).unwrap_err();
        assert!(message("t.csv", &why).ends_with("\nand 10 more"));
    }

    #[test]
    fn the_ids_of_a_group_fit_into_a_page_and_into_a_url() {
        let short: Vec<String> = (0..2500).map(|number| format!("{number}")).collect();
        let long: Vec<String> = (0..100).map(|number| format!("{number:0128}")).collect();
        for ids in [&short, &long] {
            let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
            let groups = groups(&ids);
            assert_eq!(groups.concat(), ids);
            assert_eq!(groups.len(), 3);
            for group in groups {
                let (len, bytes) = (group.len(), group.join(",").len());
                assert!(len <= 1000 && bytes <= 6000, "{len} ids, {bytes} bytes");
            }
        }
    }
}
