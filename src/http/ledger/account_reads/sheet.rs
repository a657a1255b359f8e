//! A whole list of accounts as a spreadsheet. The accounts are read while the answer is being sent.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_machine::{Fault, Freeze, decimal};
use quorate_storage::state::{AccountPage, AccountRow, BalanceReader, Reading};

use super::{Report, account_body};
use crate::app::blocking;
use crate::core::{ClientRequest, Download, Response, Result, deadline};
use crate::ledger::past::in_time;
use crate::ledger::spreadsheet::{CSV_WITH_HEADER, MetadataColumns, SURVEYED_ROWS};

/// The columns before those of the metadata.
const COLUMNS: [&str; 11] = [
    "account",
    "debits",
    "credits",
    "balance",
    "asset",
    "normal_side",
    "ledger",
    "code",
    "closed",
    "created_at",
    "final",
];

/// Number of accounts that are read together.
const CHUNK: usize = 1000;

/// Creates the answer with all accounts of `report`.
pub(super) async fn answer(call: &ClientRequest, mut download: Download, report: Report) -> Result {
    let timeout = deadline(call).saturating_duration_since(call.received);
    let (report, needs_length) = (Arc::new(report), call.needs_length);
    let begin = download.part(move |reading, shown| {
        let mut sheet = Sheet {
            balances: report.cutoff.select(reading.balances(shown.index())?),
            columns: survey(reading, &report)?,
            report: report.clone(),
            timeout,
        };
        // Once the answer has begun, no error could name a missing period file.
        let may_need_missing_file = report.past.is_some() && sheet.balances.lacks_files();
        let length = (needs_length || may_need_missing_file).then(|| sheet.length(reading));
        let length = length.transpose()?;
        Ok((sheet.lines(reading, None)?, sheet, length))
    });
    let ((first, sheet, length), shown) = begin.await?;
    let text = sheet.columns.header() + &first.rows.concat();
    if first.more.is_none() {
        return Ok(Response::bytes(CSV_WITH_HEADER, text.into()).read(&shown));
    }
    let rest = stream::try_unfold(
        (sheet, download, first.more),
        |(mut sheet, mut download, after)| async move {
            if after.is_none() {
                return Ok(None);
            }
            let read = move || {
                let part = download.part_here(|reading, _| sheet.lines(reading, after.clone()));
                Ok(part.map(|part| Some((part.rows.concat(), (sheet, download, part.more)))))
            };
            blocking(read).await?
        },
    );
    // After an error, the body ends without its last chunk, so that the client notices it.
    let rest = rest.map_err(|_| std::io::Error::other("a read failed"));
    let body = Body::from_stream(stream::iter([Ok(text)]).chain(rest));
    let answer = Response::stream(CSV_WITH_HEADER, body).read(&shown);
    Ok(match length {
        Some(length) if needs_length => answer.of_length(length as u64),
        _ => answer,
    })
}

/// The columns that follow [`COLUMNS`].
#[derive(Default)]
struct OptionalColumns {
    has_frozen: bool,
    metadata: MetadataColumns,
}

impl OptionalColumns {
    fn header(&self) -> String {
        let frozen = self.has_frozen.then_some("frozen");
        self.metadata
            .header(&Vec::from_iter(COLUMNS.into_iter().chain(frozen)))
    }
}

/// Chooses the columns that the list may need.
fn survey(reading: &Reading<'_>, report: &Report) -> Result<OptionalColumns, Fault> {
    let (mut columns, mut after) = (OptionalColumns::default(), None);
    for _ in 0..SURVEYED_ROWS / CHUNK {
        let found = reading.accounts(&report.query, after, CHUNK)?;
        for row in &found.rows {
            columns.metadata.add(row.metadata());
        }
        columns.has_frozen |= !reading.freezes(&found.rows)?.is_empty();
        after = found.more;
        if after.is_none() {
            break;
        }
    }
    // The freezes of the past are not known.
    columns.has_frozen = report.past.is_none() && (columns.has_frozen || after.is_some());
    Ok(columns)
}

struct Sheet {
    report: Arc<Report>,
    /// All balances are those of one log index, however long the download takes.
    balances: BalanceReader,
    columns: OptionalColumns,
    /// Time for each part. The time of the whole answer depends on the client.
    timeout: Duration,
}

impl Sheet {
    /// Reads the whole list, and returns the number of its bytes.
    fn length(&mut self, reading: &Reading<'_>) -> Result<usize> {
        let (mut after, proceed) = (None, in_time(Instant::now() + self.timeout));
        let mut length = self.columns.header().len();
        loop {
            let AccountPage { rows, more } = self.lines(reading, after)?;
            length += rows.iter().map(String::len).sum::<usize>();
            if more.is_none() {
                return Ok(length);
            }
            proceed()?;
            after = more;
        }
    }

    /// Returns the lines of the next accounts.
    fn lines(
        &mut self,
        reading: &Reading<'_>,
        after: Option<String>,
    ) -> Result<AccountPage<String>> {
        let AccountPage { rows, more } = reading.accounts(&self.report.query, after, CHUNK)?;
        let freezes = reading.freezes(&rows)?;
        let rows = self
            .balances
            .of(rows, &in_time(Instant::now() + self.timeout))?;
        let is_final = self.report.is_final(reading);
        let line = |row: AccountRow| {
            let freeze = freezes.get(&row.id).copied();
            self.line(row, freeze, is_final)
        };
        let rows = Vec::from_iter(rows.into_iter().map(line));
        Ok(AccountPage { rows, more })
    }

    fn line(&self, mut row: AccountRow, freeze: Option<Freeze>, is_final: Option<bool>) -> String {
        let metadata = std::mem::take(&mut row.metadata);
        let debits = decimal::format(row.balance.debits, row.scale);
        let credits = decimal::format(row.balance.credits, row.scale);
        let body = account_body(row.into());
        let cells: [String; COLUMNS.len()] = [
            body.posted.id,
            debits,
            credits,
            body.posted.balance.display,
            body.posted.balance.asset,
            body.posted.normal_side,
            body.posted.ledger,
            body.posted.code.to_string(),
            body.closed.to_string(),
            body.posted.created_at,
            is_final.map_or_else(String::new, |is_final| is_final.to_string()),
        ];
        let mut cells = Vec::from(cells);
        if self.columns.has_frozen {
            cells.push(freeze.map_or("", Freeze::name).to_owned());
        }
        self.columns.metadata.row(&cells, &metadata)
    }
}
