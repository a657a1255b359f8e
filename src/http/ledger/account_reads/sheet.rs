//! A whole list of accounts as a spreadsheet. The accounts are read while the response is being sent.

use std::sync::Arc;

use axum::body::Body;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_interchange::CsvText;
use quorate_machine::{Freeze, decimal};
use quorate_storage::state::{AccountPage, AccountRow, BalanceReader, ReadFault, Reading};

use super::report::Report;
use crate::core::{ApiError, Permitted, Response, Result, Scan};
use crate::ledger::ledgers::account_body;
use crate::ledger::metadata::metadata_pairs;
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

/// Creates the response with all accounts of `report`.
pub(super) async fn answer(permit: Permitted<'_>, report: Report, needs_length: bool) -> Result {
    let report = Arc::new(report);
    let begin = permit.download(move |reading, shown| {
        let mut sheet = Sheet {
            balances: report
                .cutoff
                .select(reading.balances(shown.index())?.for_download()),
            columns: Arc::new(survey(reading, &report)?),
            report: report.clone(),
            more: None,
            length: None,
        };
        // Once the response has begun, no error could name a missing period file.
        if needs_length || (report.past.is_some() && reading.lacks_files()) {
            sheet.length = Some(sheet.clone().measure(reading)?);
        }
        Ok(sheet)
    });
    let mut download = begin.await?;
    let (shown, length) = (download.shown.clone(), download.scan.length);
    let text = download.scan.header() + &download.part(Sheet::next).await?;
    if download.scan.more.is_none() {
        return Ok(Response::bytes(CSV_WITH_HEADER, text.into()).read(&shown));
    }
    let rest = stream::try_unfold(download, |mut download| async move {
        if download.scan.more.is_none() {
            return Ok::<_, ApiError>(None);
        }
        Ok(Some((download.part(Sheet::next).await?, download)))
    });
    // After an error, the body ends without its last chunk, so that the client notices it.
    let rest = rest.map_err(|_| std::io::Error::other("a read failed"));
    let body = Body::from_stream(stream::iter([Ok(text)]).chain(rest));
    let response = Response::stream(CSV_WITH_HEADER, body).read(&shown);
    Ok(match length {
        Some(length) if needs_length => response.of_length(length as u64),
        _ => response,
    })
}

/// Chooses the names of metadata that get a column.
fn survey(reading: &Reading<'_>, report: &Report) -> Result<MetadataColumns, ReadFault> {
    let (mut columns, mut after) = (MetadataColumns::default(), None);
    for _ in 0..SURVEYED_ROWS / CHUNK {
        let found = reading.accounts(&report.query, after, CHUNK)?;
        for row in &found.rows {
            columns.add(row.metadata());
        }
        after = found.more;
        if after.is_none() {
            break;
        }
    }
    Ok(columns)
}

#[derive(Clone)]
struct Sheet {
    report: Arc<Report>,
    /// All balances are those of one log index, however long the download takes.
    balances: BalanceReader,
    columns: Arc<MetadataColumns>,
    /// The place after which the next part begins.
    more: Option<String>,
    /// Number of bytes of the whole list, if it was measured.
    length: Option<usize>,
}

impl Scan for Sheet {
    fn kept_bytes(&self) -> usize {
        self.report
            .query
            .ids
            .iter()
            .flatten()
            .map(String::len)
            .sum()
    }
}

impl Sheet {
    /// The freezes of the past are not known.
    fn has_freezes(&self) -> bool {
        self.report.past.is_none()
    }

    fn header(&self) -> String {
        let frozen = self.has_freezes().then_some("frozen");
        self.columns
            .header(&Vec::from_iter(COLUMNS.into_iter().chain(frozen)))
    }

    /// Reads the whole list, and returns the number of its bytes.
    fn measure(mut self, reading: &Reading<'_>) -> Result<usize> {
        let mut length = self.header().len();
        loop {
            length += Sheet::next(reading, &mut self)?.len();
            if self.more.is_none() {
                return Ok(length);
            }
            reading.check_deadline()?;
        }
    }

    /// Returns the lines of the next accounts of `sheet`.
    fn next(reading: &Reading<'_>, sheet: &mut Sheet) -> Result<String> {
        let (query, after) = (&sheet.report.query, sheet.more.take());
        let page = reading.accounts(query, after.clone(), CHUNK)?;
        let freezes = reading.freezes(&page.rows)?;
        let AccountPage { rows, more } = sheet.balances.of_page(reading, query, after, page)?;
        sheet.more = more;
        let is_final = sheet.report.is_final(reading);
        let mut text = CsvText::default();
        for mut row in rows {
            reading.fill_account(&mut row)?;
            let freeze = freezes.get(&row.id).copied();
            sheet.push(&mut text, row, freeze, is_final);
        }
        Ok(text.into_string())
    }

    fn push(
        &self,
        text: &mut CsvText,
        mut row: AccountRow,
        freeze: Option<Freeze>,
        is_final: Option<bool>,
    ) {
        let metadata = std::mem::take(&mut row.metadata);
        let debits = decimal::format(row.balance.debits, row.scale);
        let credits = decimal::format(row.balance.credits, row.scale);
        let body = account_body(row.into());
        let cells: [String; COLUMNS.len()] = [
            body.account.id,
            debits,
            credits,
            body.account.balance.display,
            body.account.balance.asset,
            body.account.normal_side,
            body.account.ledger,
            body.account.code.to_string(),
            body.closed.to_string(),
            body.account.created_at,
            is_final.map_or_else(String::new, |is_final| is_final.to_string()),
        ];
        let mut cells = Vec::from(cells);
        if self.has_freezes() {
            cells.push(freeze.map_or("", Freeze::name).to_owned());
        }
        self.columns.push(text, &cells, metadata_pairs(&metadata));
    }
}
