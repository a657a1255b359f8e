//! The command `quorate account statement`.

use clap::Args;
use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::{Account, StatementLine, path};
use quorate_client::transactions::TransferQuery;
use quorate_client::{AsOf, Ask};
use quorate_interchange::journal::{DATE, is_day, short_id};
use quorate_machine::calendar::parse_time;
use quorate_machine::day::Day;
use quorate_machine::decimal;
use quorate_machine::zone::Zone;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::Global;
use super::format::{Cells, Column, Format, WithJson, decode, optional, seconds};
use super::list::{Length, list_with};
use super::output::{Failure, Result, note};
use super::past::{By, ClosedDays, ZoneOption};
use super::unit::{Unit, scale_of};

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
    /// Select, sort and sum the transfers by another value than the time at which they were posted. The command then reads all transfers of the account, except the closed ones before --from.
    #[arg(long, value_enum, conflicts_with = "limit")]
    by: Option<By>,
    #[command(flatten)]
    zone: ZoneOption,
    #[command(flatten)]
    length: Length,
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

/// Returns the same cells as the CSV of a node has.
fn cells(line: &WithJson<StatementLine>) -> Cells {
    let names = StatementLine::NAMES.map(str::to_owned);
    names.into_iter().zip(line.value.cells()).collect()
}

impl Statement {
    /// Prints the statement of the account `id`.
    pub async fn run(self, global: &Global, id: &str) -> Result {
        let ask = global.read(&format!("/v1/accounts/{id}/statement"));
        if self.by.is_none() {
            let ask = ask.param("from", self.from.as_deref());
            let ask = self.zone.of(ask.param("to", self.to.as_deref()));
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
            return Ok(());
        }
        if global.output == Format::Spreadsheet {
            return Err(Failure::usage(
                "with --by date, use -o csv: the CSV of a statement has decimal amounts too",
            ));
        }
        let mut sorter = ByDate {
            from: day("--from", self.from)?,
            to: day("--to", self.to)?,
            ..ByDate::default()
        };
        if sorter.to.is_some() && sorter.to < sorter.from {
            return Err(Failure::usage("--to is earlier than --from"));
        }
        let account = global.read(&path("accounts", id, ""));
        let account: Account = decode(&global.ask(&account).await?)?;
        let closed = ClosedDays::read(global, &account.ledger).await?;
        sorter.zone = self.zone.of_dates(closed);
        match closed.filter(|closed| closed.zone == sorter.zone) {
            Some(closed) => print_after_close(global, &account, closed.before, sorter).await,
            // A transfer of any time can have a date in the period, so the request has no limits.
            None => print_by_date(global, &ask, |line| sorter.add(line)).await,
        }
    }
}

/// Prints the `lines` that follow from each row of the list `ask`. There are none if a sum is too large.
async fn print_by_date<T: DeserializeOwned>(
    global: &Global,
    ask: &Ask,
    mut lines: impl FnMut(T) -> Option<Vec<StatementLine>>,
) -> Result {
    let mut columns = COLUMNS;
    columns[1] = ("DATE", |line| optional(line.date.as_ref()));
    let mut fits = true;
    let add = async |row: WithJson<T>| {
        let lines = fits.then(|| lines(row.value)).flatten();
        fits = lines.is_some();
        lines
            .into_iter()
            .flatten()
            .map(WithJson::<StatementLine>::from)
    };
    list_with(global, ask, &columns, cells, &[], Length::ALL, add).await?;
    fits.then_some(()).ok_or_else(too_large)
}

fn too_large() -> Failure {
    Failure::refused("--by date cannot add up amounts of 2^127 or more")
}

/// Prints a statement by date in a ledger that is closed `before` a day. It begins with the balance of
/// closed days, which cannot change between the requests, and needs none of their transfers.
async fn print_after_close(
    global: &Global,
    account: &Account,
    before: Day,
    mut sorter: ByDate,
) -> Result {
    let before = before.to_string();
    sorter.is_final = sorter.to.as_ref().is_some_and(|to| *to <= before);
    let start = sorter
        .from
        .clone()
        .map_or(Day::FIRST.to_string(), |from| from.min(before));
    let mut query = TransferQuery::default()
        .account(&account.id)
        .by_date()
        .from(start.as_str());
    if let Some(to) = &sorter.to {
        query = query.to(to.as_str());
    }
    let (client, ask) = (global.client()?, query.ask(global.level()));
    global.explain(&client.endpoints()[0], &ask);
    let mut transfers = client.rows(ask);
    while let Some(transfer) = transfers
        .next()
        .await
        .map_err(|error| Failure::of(error, &client))?
    {
        transfer_line(account, transfer)
            .and_then(|(line, change)| sorter.place(line, change))
            .ok_or_else(too_large)?;
    }
    sorter.opening = Some(blank_line(account, "opening"));
    let ask = global.read("/v1/accounts").param("ids", Some(&account.id));
    print_by_date(
        global,
        &AsOf::DatedBefore(start).of(ask),
        |past: Account| {
            sorter.earlier = sorter
                .earlier
                .checked_add(past.balance.balance.parse().ok()?)?;
            sorter.finish(blank_line(account, "closing"))
        },
    )
    .await
}

/// Returns a line whose balance only shows the scale.
fn blank_line(account: &Account, kind: &str) -> StatementLine {
    let unit = Unit::of_account(account);
    StatementLine {
        kind: kind.to_owned(),
        time: None,
        date: None,
        id: None,
        other_account: None,
        debit: None,
        credit: None,
        balance: unit.number(0),
        asset: unit.asset,
        metadata: None,
        is_final: None,
    }
}

/// Returns the line of a transfer, and its change of the balance.
fn transfer_line(account: &Account, transfer: TransferBody) -> Option<(StatementLine, i128)> {
    let change = i128::try_from(transfer.amount).ok()?;
    let amount = Some(Unit::of_account(account).number(transfer.amount));
    let (side, other, debit, credit) = if transfer.debit_account == account.id {
        ("debit", transfer.credit_account, amount, None)
    } else {
        ("credit", transfer.debit_account, None, amount)
    };
    let line = StatementLine {
        time: Some(transfer.created_at),
        id: Some(transfer.id),
        other_account: Some(other),
        debit,
        credit,
        metadata: transfer.metadata.filter(|pairs| !pairs.is_empty()),
        ..blank_line(account, "transfer")
    };
    let grows = side == account.normal_side;
    Some((line, if grows { change } else { -change }))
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

/// Builds the statement of an account by date.
#[derive(Default)]
struct ByDate {
    from: Option<String>,
    to: Option<String>,
    zone: Zone,
    /// Set if all days are closed. Otherwise, a later transfer can have any of them as its date.
    is_final: bool,
    opening: Option<StatementLine>,
    /// Balance in the last line that was read, in minor units.
    booked: i128,
    /// Sum of the transfers before `from`.
    earlier: i128,
    /// The transfers of the period, each with its change of the balance.
    transfers: Vec<(StatementLine, i128)>,
}

impl ByDate {
    /// Takes the next line. Returns all new lines after the closing line, and none before it. Returns `None` if a sum is too large.
    fn add(&mut self, line: StatementLine) -> Option<Vec<StatementLine>> {
        // The difference has the right sign also for accounts whose balance is debits minus credits.
        let booked = decimal::parse_signed(&line.balance, scale_of(&line.balance)).ok()?;
        let change = booked.checked_sub(self.booked)?;
        self.booked = booked;
        match line.kind.as_str() {
            "opening" => self.opening = Some(line),
            "closing" => return self.finish(line),
            _ => self.place(line, change)?,
        }
        Some(Vec::new())
    }

    /// Takes the line of a transfer with its `change` of the balance.
    fn place(&mut self, mut line: StatementLine, change: i128) -> Option<()> {
        // The column `date` is empty for days before 1970, which old books have.
        let given = line.metadata.as_ref().and_then(|pairs| pairs.get(DATE));
        let date = given.filter(|text| is_day(text));
        if let (None, Some(other)) = (date, given) {
            let (id, other) = (line.id.as_ref()?, json!(other));
            note(&format!(
                "{id} counts on the day of posting, because its date {other} is not YYYY-MM-DD"
            ));
        }
        let date = match date {
            Some(date) => date.clone(),
            None => self.zone.day(parse_time(line.time.as_ref()?)?).to_string(),
        };
        if self.from.as_ref().is_some_and(|from| date < *from) {
            self.earlier = self.earlier.checked_add(change)?;
        } else if self.to.as_ref().is_none_or(|to| date < *to) {
            line.date = Some(date);
            self.transfers.push((line, change));
        }
        Some(())
    }

    fn finish(&mut self, mut closing: StatementLine) -> Option<Vec<StatementLine>> {
        let (mut opening, mut transfers) =
            (self.opening.take()?, std::mem::take(&mut self.transfers));
        (opening.date, closing.date) = (self.from.take(), self.to.take());
        closing.is_final = Some(self.is_final);
        // The transfers of a day stay in the order of their times.
        transfers.sort_by(|(a, _), (b, _)| a.date.cmp(&b.date));
        let mut balance = self.earlier;
        let lines = [(opening, 0)]
            .into_iter()
            .chain(transfers)
            .chain([(closing, 0)]);
        let lines = lines.map(|(mut line, change)| {
            balance = balance.checked_add(change)?;
            line.balance = decimal::format_signed(balance, scale_of(&line.balance));
            Some(line)
        });
        lines.collect()
    }
}
