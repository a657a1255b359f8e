//! The statement of an account: its balance at a first moment, the transfers until a second one with the balance after each, and the
//! balance then.

use quorate_client::api::answer::Page;
use quorate_client::api::schema;
use quorate_client::api::transfers::StatementLine;
use quorate_interchange::record;
use quorate_machine::calendar::{is_date, rfc3339};
use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::{Balance, Fault, decimal};
use quorate_storage::state::{AccountRow, Part, Reading, TransferQuery, TransferRow};

use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, EarlierState, JSON, Params, Response, Result, Rules, Shown,
    TIME_ZONE,
};
use crate::ledger::dates::describe_zone;
use crate::ledger::ledgers::{ACCOUNTS, balance_text};
use crate::ledger::metadata::metadata_pairs;
use crate::ledger::past::{self, Moment};
use crate::ledger::spreadsheet::{self, CSV, MetadataColumns};
use crate::ledger::transfer_list::{Asked, MADE, cursor};
use crate::ledger::transfer_row::visibility;
use crate::ledger::transfer_stream::{Layout, List, NDJSON};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let description = "Begins with the balance at `from`, continues with the transfers and the balance after each, and ends with the \
        balance at `to`. Amounts are decimal numbers. All pages show the same log index, and `limit` counts only the transfers. As CSV or \
        NDJSON, the answer is the whole statement, and `limit` and `cursor` are not allowed.";
    let time = "The format is RFC 3339, or a date, which means midnight.";
    Routes::default().route(
        "GET /v1/accounts/{id}/statement",
        Rules::read(READ_LEDGER),
        show,
        spreadsheet::describe(describe_zone(Operation::new(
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
            &format!("The beginning, by default that of the ledger. {time}"),
            schema::moment(),
        )
        .query(
            "to",
            &format!("The end, which is excluded, by default now. {time}"),
            schema::moment(),
        )
        .answers_also::<Page<StatementLine>>(
            200,
            "A page of the statement as JSON, or the whole statement as CSV or NDJSON.",
            &[(CSV, schema::text()), (NDJSON, schema::text())],
        ),
    )
}

/// The beginning and the end of a statement, in nanoseconds since 1970.
#[derive(Clone, Copy, Debug)]
struct Period {
    from: Option<u64>,
    to: Option<u64>,
}

fn period(params: &mut Params<'_>) -> Period {
    let (from, to) = (params.time("from"), params.time("to"));
    if let (Some(from), Some(to)) = (from, to)
        && from > to
    {
        params.wrong("to", "\"to\" is earlier than \"from\"");
    }
    Period { from, to }
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    let asked = Asked::read(
        call,
        "statement",
        &["from", "to", TIME_ZONE],
        |params, _| {
            let period = period(params);
            ((period, params.zone()), format!("{id}{period:?}"))
        },
    )?;
    call.check_access(Scope::Ledger, Access::Read, &id)?;
    let (terms, (Period { from, to }, zone)) = (asked.terms, asked.filter);
    let page = asked.begin.map(|(index, _)| index);
    let permit = app.permit(terms.after(page.unwrap_or(0))).await?;
    let end = past::find(
        app,
        &permit,
        terms,
        Moment::Before(to.unwrap_or(u64::MAX)),
        page,
    )
    .await?;
    app.take_turn(call).await?;

    // An account that is newer than the period has an empty statement, so its fixed fields come from the present.
    let wanted = id.clone();
    let read = permit.for_attempt().single(move |view| {
        let first = view.entry_since(from.unwrap_or(0))?.value;
        let start = first.map_or(end.index, |first| end.index.min(first - 1));
        let balance = |index| Ok::<_, Fault>(view.balance_at(&wanted, index)?.unwrap_or_default());
        let balances = [balance(start)?, balance(end.index)?];
        Ok(view
            .account(&wanted)?
            .map(|account| (account, start, balances)))
    });
    let ((account, start, balances), present) = read.await?;
    let account = account.ok_or_else(|| ApiError::absent(Code::AccountNotFound, &id, &present))?;
    let opening = line(&account, "opening", from, balances[0]);
    let closing = StatementLine {
        is_final: Some(end.is_final),
        ..line(&account, "closing", to, balances[1])
    };

    let query = TransferQuery {
        account: Some(id),
        zone,
        ..TransferQuery::default()
    };
    let (permit, is_seen) = (
        permit.of(EarlierState::Report(end.index)),
        visibility(&call.caller),
    );
    let scan = move |reading: &Reading<'_>, _: &Shown| {
        let mut scan = reading.scan(query.clone(), end.index, is_seen.clone())?;
        scan.after = Some(asked.begin.map_or(end_of(start), |(_, after)| after));
        Ok(scan)
    };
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
                CSV => record(StatementLine::NAMES) + &text(&opening, media),
                _ => text(&opening, media),
            },
            lines: Box::new(move |_, _, rows| {
                let line = |row| text(&transfer(&account, row), media);
                Ok(rows.into_iter().map(line).collect())
            }),
            end: text(&closing, media),
        };
        let list = List::begin(permit, scan).await?;
        return list.answer(layout, call.needs_length).await;
    }
    let limit = asked.range.limit;
    let read = permit.ledger(move |reading, shown| Ok(scan(reading, shown)?.next(reading, limit)?));
    let (Part { rows, more, .. }, shown) = read.await?;
    let opening = page.is_none().then_some(opening);
    let closing = more.is_none().then_some(closing);
    let transfers = rows.into_iter().map(|row| transfer(&account, row));
    let lines = opening.into_iter().chain(transfers).chain(closing);
    let next = more.map(|after| cursor(end.index, after));
    let page = asked.range.page_to(shown.index(), lines.collect(), next);
    Ok(Response::page(call, &page).read(&shown))
}

/// Returns a line with a balance of `account`.
fn line(account: &AccountRow, kind: &str, time_ns: Option<u64>, balance: Balance) -> StatementLine {
    StatementLine {
        kind: kind.to_owned(),
        time: time_ns.map(rfc3339),
        date: None,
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

fn transfer(account: &AccountRow, row: TransferRow) -> StatementLine {
    let balance = *row.balance_of(&account.id);
    let amount = Some(decimal::format(row.amount, account.scale));
    let (other, debit, credit) = match row.debit_account == account.id {
        true => (row.credit_account, amount, None),
        false => (row.debit_account, None, amount),
    };
    let metadata = Some(metadata_pairs(&row.metadata)).filter(|pairs| !pairs.is_empty());
    StatementLine {
        date: metadata
            .as_ref()
            .and_then(|pairs| pairs.get("date"))
            // Any text may stand in the metadata, also a formula for a spreadsheet.
            .filter(|date| is_date(date))
            .cloned(),
        id: Some(row.id),
        other_account: Some(other),
        debit,
        credit,
        metadata,
        ..line(account, "transfer", Some(row.time_ns), balance)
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
    closing: StatementLine,
) -> Layout {
    Layout {
        media: CSV,
        beginning: columns.header(&SPREADSHEET_COLUMNS) + &columns.row(&cells(opening), ""),
        end: columns.row(&cells(closing), ""),
        lines: Box::new(move |reading, scan, rows| {
            let dates = scan.dates(reading, &rows)?;
            let line = |(mut row, date): (TransferRow, Day)| {
                let metadata = std::mem::take(&mut row.metadata);
                let line = StatementLine {
                    date: Some(date.to_string()),
                    ..transfer(&account, row)
                };
                columns.row(&cells(line), &metadata)
            };
            Ok(rows.into_iter().zip(dates).map(line).collect())
        }),
    }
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

/// Returns the text of a line in the format `media`.
fn text(line: &StatementLine, media: &str) -> String {
    if media == CSV {
        record(line.cells().iter().map(String::as_str))
    } else {
        serde_json::to_string(line).expect("our own types are JSON") + "\n"
    }
}
