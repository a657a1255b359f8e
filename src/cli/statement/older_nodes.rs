//! Builds the statement by date for nodes up to release 0.1.5, which have only the one by time.

use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::{Account, StatementLine, path};
use quorate_client::transactions::TransferQuery;
use quorate_client::{AsOf, Ask};
use quorate_machine::day::Day;
use quorate_machine::decimal;
use quorate_machine::zone::Zone;
use serde::de::DeserializeOwned;

use super::lines::{cells, columns_by_date, note_unread_date};
use crate::cli::Global;
use crate::cli::format::{Format, WithJson, decode};
use crate::cli::list::{Length, list_with};
use crate::cli::output::{Failure, Result};
use crate::cli::past::{ClosedDays, ZoneOption, date_for_older_node};
use crate::cli::unit::{Unit, scale_of};

/// Prints the statement of the account `id`, from the day `from` until before the day `to`.
pub async fn print(
    global: &Global,
    id: &str,
    from: Option<String>,
    to: Option<String>,
    zone: ZoneOption,
) -> Result {
    if global.output == Format::Spreadsheet {
        return Err(Failure::usage(
            "this node is too old for a spreadsheet by date. Use -o csv, which has decimal amounts too",
        ));
    }
    let account = global.read(&path("accounts", id, ""));
    let account: Account = decode(&global.ask(&account).await?)?;
    let closed = ClosedDays::read(global, &account.ledger).await?;
    let mut sorter = ByDate {
        from,
        to,
        zone: zone.of_dates(closed),
        ..ByDate::default()
    };
    if let Some(closed) = closed.filter(|closed| closed.zone == sorter.zone) {
        return print_after_close(global, &account, closed.before, sorter).await;
    }
    // A transfer of any time can have a date in the period, so the request has no limits.
    let ask = global.read(&path("accounts", id, "/statement"));
    print_by_date(global, &ask, |line| sorter.add(line)).await
}

/// Prints the `lines` that follow from each row of the list `ask`. There are none if a sum is too large.
async fn print_by_date<T: DeserializeOwned>(
    global: &Global,
    ask: &Ask,
    mut lines: impl FnMut(T) -> Option<Vec<StatementLine>>,
) -> Result {
    let mut fits = true;
    let add = async |row: WithJson<T>| {
        let lines = fits.then(|| lines(row.value)).flatten();
        fits = lines.is_some();
        lines
            .into_iter()
            .flatten()
            .map(WithJson::<StatementLine>::from)
    };
    list_with(
        global,
        ask,
        &columns_by_date(),
        cells,
        &[],
        Length::ALL,
        add,
    )
    .await?;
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
        note_unread_date(&line);
        let date =
            date_for_older_node(self.zone, line.metadata.as_ref(), line.time.as_ref()?).to_string();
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
