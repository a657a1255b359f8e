//! The statement of an account: its balance at a first moment, the transfers until a second one with the balance after each, and the
//! balance then.

mod period;

use quorate_client::api::answer::Page;
use quorate_client::api::schema;
use quorate_client::api::transfers::StatementLine;
use quorate_interchange::{CsvText, record};
use quorate_machine::calendar::rfc3339;
use quorate_machine::day::Day;
use quorate_machine::{Balance, decimal};
use quorate_storage::state::{AccountRow, Part, ReadFault, Reading, TransferRow, TransferScan};

use self::period::{Frame, StatementPeriod};
use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{ClientRequest, JSON, Response, Result, Rules, Shown, TIME_ZONE, encode_row};
use crate::ledger::dates::{self, BY, IN_REPORT};
use crate::ledger::ledgers::{ACCOUNTS, balance_text};
use crate::ledger::metadata::metadata_pairs;
use crate::ledger::spreadsheet::{self, CSV, MetadataColumns};
use crate::ledger::transfer_list::{Asked, MADE};
use crate::ledger::transfer_row::visibility;
use crate::ledger::transfer_stream::{Layout, List, NDJSON};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let description = "Begins with the balance at `from`, continues with the transfers and the balance after each, and ends with the \
        balance at `to`. Amounts are decimal numbers. All pages show the same log index, and `limit` counts only the transfers. As CSV or \
        NDJSON, the answer is the whole statement, and `limit` and `cursor` are not allowed. Between days, the transfers are sorted by \
        date, and the statement of closed days shows the state of their close.";
    Routes::default().route(
        "GET /v1/accounts/{id}/statement",
        Rules::read(READ_LEDGER),
        show,
        spreadsheet::describe(dates::describe(Operation::new(
            "getStatement",
            "accounts",
            "Get the statement of an account",
            description,
        )))
        .reads()
        .pages()
        .makes(MADE)
        .sends(&["Quorate-Metadata-Index"])
        .path("id", "The account.", schema::id())
        .query(
            "from",
            &format!("The beginning, by default that of the ledger. {IN_REPORT}"),
            schema::moment(),
        )
        .query(
            "to",
            "The end, which is excluded. By default there is none. It is a day if `from` is one.",
            schema::moment(),
        )
        .answers_also::<Page<StatementLine>>(
            200,
            "A page of the statement as JSON, or the whole statement as CSV or NDJSON.",
            &[(CSV, schema::text()), (NDJSON, schema::text())],
        ),
    )
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    let asked = Asked::read(
        app,
        call,
        "statement",
        &["from", "to", BY, TIME_ZONE],
        |params, _| {
            let period = StatementPeriod::read(params);
            (period, format!("{id}{}", period.fingerprint()))
        },
    )?;
    call.check_access(Scope::Ledger, Access::Read, &id)?;
    let (permit, frame) = Frame::find(app, call, &asked, id).await?;
    let (account, end) = (frame.account.clone(), frame.end);
    let [opening, closing] = [("opening", 0), ("closing", 1)].map(|(kind, side)| {
        let (time_ns, day) = asked.filter.limits()[side];
        line(&account, kind, time_ns, day, frame.balances[side])
    });
    let own = account.clone();
    // By date, the lines themselves add up the closing balance.
    let closing = move |scan: &TransferScan| StatementLine {
        is_final: Some(end.is_final),
        balance: scan.date_place().map_or_else(
            || closing.balance.clone(),
            |place| balance_text(&own, place.balance),
        ),
        ..closing.clone()
    };
    let is_seen = visibility(&call.caller);
    let scan = move |reading: &Reading<'_>, _: &Shown| frame.scan(reading, is_seen.clone());
    if asked.is_spreadsheet {
        let list = List::begin(permit, scan).await?;
        let columns = list.clone().survey().await?.metadata;
        let layout = spreadsheet_layout(account, columns, opening, closing);
        return list.answer(layout, call.needs_length).await;
    }
    if asked.media != JSON {
        let media = asked.media;
        let layout = Layout {
            media,
            beginning: match media {
                CSV => record(StatementLine::NAMES) + &text(&[opening], media),
                _ => text(&[opening], media),
            },
            lines: Box::new(move |reading, scan, rows| {
                let lines = transfers(reading, scan, &account, rows)?;
                Ok(text(&lines, media))
            }),
            end: Box::new(move |scan| text(&[closing(scan)], media)),
        };
        let list = List::begin(permit, scan).await?;
        return list.answer(layout, call.needs_length).await;
    }
    let limit = asked.range.limit;
    let read = permit.page(app.limits.page_bytes_max, move |reading, shown, room| {
        let mut scan = scan(reading, shown)?;
        let (mut lines, more) = room.fill(limit, |_, count| {
            let Part { rows, more, .. } = scan.next(reading, count)?;
            Ok((transfers(reading, &mut scan, &account, rows)?, more))
        })?;
        if more.is_none() {
            lines.push(encode_row(&closing(&scan)));
        }
        Ok((
            lines,
            more.map(|after| period::cursor(end.index, after, scan.date_place())),
        ))
    });
    let ((lines, next), shown) = read.await?;
    let lines = asked
        .begin
        .is_none()
        .then(|| encode_row(&opening))
        .into_iter()
        .chain(lines);
    let page = asked.range.page_to(shown.index(), lines.collect(), next);
    Ok(Response::page(call, &page).read(&shown))
}

/// Returns a line with a balance of `account`.
fn line(
    account: &AccountRow,
    kind: &str,
    time_ns: Option<u64>,
    day: Option<Day>,
    balance: Balance,
) -> StatementLine {
    StatementLine {
        kind: kind.to_owned(),
        time: time_ns.map(rfc3339),
        date: day.map(|day| day.to_string()),
        id: None,
        other_account: None,
        debit: None,
        credit: None,
        balance: balance_text(account, balance),
        asset: account.asset.clone(),
        metadata: None,
        is_final: None,
    }
}

fn transfers(
    reading: &Reading<'_>,
    scan: &mut TransferScan,
    account: &AccountRow,
    mut rows: Vec<TransferRow>,
) -> Result<Vec<StatementLine>, ReadFault> {
    reading.fill_transfers(&mut rows)?;
    let dated = scan.dates(reading, &rows)?.into_iter().zip(rows);
    Ok(dated
        .map(|(date, row)| transfer(account, row, date))
        .collect())
}

fn transfer(account: &AccountRow, row: TransferRow, date: Option<Day>) -> StatementLine {
    let balance = *row.balance_of(&account.id);
    let amount = Some(decimal::format(row.amount, account.scale));
    let (other, debit, credit) = match row.debit_account == account.id {
        true => (row.credit_account, amount, None),
        false => (row.debit_account, None, amount),
    };
    let metadata = Some(metadata_pairs(&row.metadata)).filter(|pairs| !pairs.is_empty());
    StatementLine {
        id: Some(row.id),
        other_account: Some(other),
        debit,
        credit,
        metadata,
        ..line(account, "transfer", Some(row.time_ns), date, balance)
    }
}

/// The fixed columns of the layout for people.
const SPREADSHEET_COLUMNS: [&str; 10] = [
    "type",
    "date",
    "id",
    "other_account",
    "debit",
    "credit",
    "balance",
    "asset",
    "time",
    "final",
];

fn spreadsheet_layout(
    account: AccountRow,
    columns: MetadataColumns,
    opening: StatementLine,
    closing: impl Fn(&TransferScan) -> StatementLine + Send + Sync + 'static,
) -> Layout {
    let beginning = columns.header(&SPREADSHEET_COLUMNS) + &spreadsheet_text(&columns, [opening]);
    let same = columns.clone();
    Layout {
        media: CSV,
        beginning,
        end: Box::new(move |scan| spreadsheet_text(&same, [closing(scan)])),
        lines: Box::new(move |reading, scan, rows| {
            let lines = transfers(reading, scan, &account, rows)?;
            Ok(spreadsheet_text(&columns, lines))
        }),
    }
}

fn spreadsheet_text(
    columns: &MetadataColumns,
    lines: impl IntoIterator<Item = StatementLine>,
) -> String {
    let mut text = CsvText::default();
    for mut line in lines {
        let metadata = line.metadata.take().unwrap_or_default();
        columns.push(&mut text, &cells(line), metadata);
    }
    text.into_string()
}

fn cells(line: StatementLine) -> [String; SPREADSHEET_COLUMNS.len()] {
    let cells = [
        Some(line.kind),
        line.date,
        line.id,
        line.other_account,
        line.debit,
        line.credit,
        Some(line.balance),
        Some(line.asset),
        line.time,
        line.is_final.map(|is_final| is_final.to_string()),
    ];
    cells.map(Option::unwrap_or_default)
}

/// Returns the text of `lines` in the format `media`.
fn text(lines: &[StatementLine], media: &str) -> String {
    if media != CSV {
        let json = |line| serde_json::to_string(line).expect("our own types are JSON") + "\n";
        return lines.iter().map(json).collect();
    }
    let mut text = CsvText::default();
    for line in lines {
        text.push(line.cells().iter().map(String::as_str));
    }
    text.into_string()
}
