//! Sends a whole list of transfers as CSV or NDJSON, and reads it meanwhile.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::api::transfers::{BalancesAfter, LAST_COLUMNS, TransferBody};
use quorate_interchange::{metadata_json, record};
use quorate_machine::calendar::rfc3339;
use quorate_machine::kinds::Status;
use quorate_storage::state::{ReadFault, Reading, TransferRow, TransferScan};

use crate::core::{ApiError, Download, Permitted, Place, Response, Result, Scan, Shown};
use crate::ledger::spreadsheet::{CSV, CSV_WITH_HEADER, SURVEYED_ROWS, TransferColumns};
use crate::ledger::transfer_row::Details;

/// Number of transfers that a reader of a whole list takes at once.
pub const ROWS: usize = 1000;
pub const NDJSON: &str = "application/x-ndjson";
/// Header with the log time from which on a search is complete.
const COMPLETE_FROM: HeaderName = HeaderName::from_static("quorate-complete-from");

/// The columns of the CSV format before [`LAST_COLUMNS`].
const COLUMNS: [&str; 16] = [
    "id",
    "ledger",
    "debit_account",
    "credit_account",
    "amount",
    "code",
    "linked",
    "metadata",
    "debit_debits_posted",
    "debit_credits_posted",
    "credit_debits_posted",
    "credit_credits_posted",
    "created_at",
    "created_index",
    "seq",
    "status",
];

/// Returns the text of some transfers that a scan has found. It may wait for the disk.
type Lines = dyn Fn(&Reading<'_>, &mut TransferScan, Vec<TransferRow>) -> Result<String, ReadFault>
    + Send
    + Sync;

/// The text of a list that is sent as a whole.
pub struct Layout {
    /// `text/csv` or `application/x-ndjson`.
    pub media: &'static str,
    /// Text before the first transfer.
    pub beginning: String,
    pub lines: Box<Lines>,
    /// Text after the last transfer.
    pub end: String,
}

impl Layout {
    /// Returns the layout for programs as NDJSON.
    pub fn of_json_lines(details: Details) -> Layout {
        Layout::of_lines(NDJSON, String::new(), details, |_, body| {
            Ok(serde_json::to_string(&body).expect("our own types are JSON") + "\n")
        })
    }

    /// Returns the layout for programs as CSV.
    pub fn of_csv(details: Details) -> Layout {
        let last = LAST_COLUMNS.iter().map(|(name, _)| *name);
        Layout::of_lines(
            CSV,
            record(COLUMNS.into_iter().chain(last)),
            details,
            |_, body| Ok(csv_line(body)),
        )
    }

    fn of_lines(
        media: &'static str,
        beginning: String,
        details: Details,
        line: impl Fn(&Reading<'_>, TransferBody) -> Result<String, ReadFault> + Send + Sync + 'static,
    ) -> Layout {
        Layout {
            media,
            beginning,
            lines: Box::new(move |reading, scan, rows| {
                let bodies = details.of_list(scan).bodies(reading, rows)?;
                bodies.into_iter().map(|body| line(reading, body)).collect()
            }),
            end: String::new(),
        }
    }

    /// Returns the layout for people.
    pub fn of_spreadsheet(columns: TransferColumns, details: Details) -> Layout {
        Layout::of_lines(CSV, columns.header(), details, move |reading, body| {
            columns.line(reading, body)
        })
    }
}

/// A list that is read in parts, so that the work stops when the client disconnects.
#[derive(Clone)]
pub struct List {
    download: Download<TransferScan>,
    has_more: bool,
}

impl Scan for TransferScan {
    fn kept_bytes(&self) -> usize {
        self.memory_bytes()
    }
}

impl List {
    pub async fn begin(
        permit: Permitted<'_>,
        scan: impl FnMut(&Reading<'_>, &Shown) -> Result<TransferScan> + Send + 'static,
    ) -> Result<List> {
        Ok(List {
            download: permit.download(scan).await?,
            has_more: true,
        })
    }

    /// Returns the result of `convert` for the next transfers.
    async fn next<T: Send + 'static>(
        &mut self,
        convert: impl Fn(&Reading<'_>, &mut TransferScan, Vec<TransferRow>) -> Result<T, ReadFault>
        + Send
        + 'static,
    ) -> Result<T> {
        let part = self.download.part(move |reading, scan| {
            let found = scan.next(reading, ROWS)?;
            Ok((convert(reading, scan, found.rows)?, found.more.is_some()))
        });
        let converted;
        (converted, self.has_more) = part.await?;
        Ok(converted)
    }

    /// Reads the beginning of the list for the columns of its spreadsheet.
    pub async fn survey(mut self) -> Result<TransferColumns> {
        let (mut columns, mut count) = (TransferColumns::default(), 0);
        while self.has_more && count < SURVEYED_ROWS {
            let rows = self.next(|_, _, rows| Ok(rows)).await?;
            count += rows.len();
            rows.iter()
                .for_each(|row| columns.metadata.add(&row.metadata));
        }
        Ok(columns)
    }

    async fn next_text(&mut self, layout: &Arc<Layout>) -> Result<String> {
        let own = layout.clone();
        let mut text = self
            .next(move |reading, scan, rows| (own.lines)(reading, scan, rows))
            .await?;
        if !self.has_more {
            text += &layout.end;
        }
        Ok(text)
    }

    /// Returns the number of bytes of the rest of the list. Open holds change all the time, so a long list of them is refused.
    async fn length(mut self, layout: &Arc<Layout>) -> Result<usize> {
        if self.has_more && self.download.scan.query().status == Some(Status::Held) {
            let detail = format!(
                "HTTP/1.0 and Quorate-Length allow at most {ROWS} open holds in one answer: use HTTP/1.1 without that header, or read them in pages as JSON"
            );
            return Err(ApiError::invalid(Place::parameter("status"), detail));
        }
        let mut length = 0;
        while self.has_more {
            length += self.next_text(layout).await?.len();
        }
        Ok(length)
    }

    /// Creates the response with all transfers. The first ones are read before it begins, so that the client can still get an error
    /// response.
    ///
    /// If `needs_length` is set, the node reads a long list twice: first to count its bytes, and then to send them. If the node
    /// forgets the state in between and the lengths differ, the response ends too early, so that the client notices it.
    pub async fn answer(mut self, layout: Layout, needs_length: bool) -> Result {
        let layout = Arc::new(layout);
        let first = layout.beginning.clone() + &self.next_text(&layout).await?;
        let shown = self.download.shown.clone();
        if self.has_more {
            let mut ahead = self.download.clone();
            ahead
                .part(|reading, rest| Ok(rest.check_files(reading)?))
                .await?;
        }
        let length = if needs_length {
            Some(first.len() + self.clone().length(&layout).await?)
        } else {
            None
        };
        let complete_from = self.download.scan.complete_ns().map(rfc3339);
        let content_type = match layout.media {
            CSV => CSV_WITH_HEADER,
            media => media,
        };
        let rest = stream::try_unfold((self, layout), |(mut list, layout)| async move {
            if !list.has_more {
                return Ok::<_, ApiError>(None);
            }
            Ok(Some((list.next_text(&layout).await?, (list, layout))))
        });
        // If an error occurs, the body ends without its last chunk, so that the client notices the error.
        let rest = rest.map_err(|_| io::Error::other("a read failed"));
        let body = Body::from_stream(stream::iter([Ok(first)]).chain(rest));
        let response = with_start(
            Response::stream(content_type, body).read(&shown),
            complete_from,
        );
        Ok(match length {
            Some(length) => response.of_length(length as u64),
            None => response,
        })
    }
}

fn csv_line(row: TransferBody) -> String {
    let last = Vec::from_iter(LAST_COLUMNS.iter().map(|(_, cell)| cell(&row)));
    let BalancesAfter { debit, credit } = row.balances_after.unwrap_or_default();
    let [
        [debit_debits, debit_credits],
        [credit_debits, credit_credits],
    ] = [debit, credit].map(|side| {
        let sums = side.map(|sums| [sums.debits_posted, sums.credits_posted]);
        sums.map(|sums| sums.map(|sum| sum.to_string()))
            .unwrap_or_default()
    });
    let cells: [String; COLUMNS.len()] = [
        row.id,
        row.ledger.unwrap_or_default(),
        row.debit_account,
        row.credit_account,
        row.amount.to_string(),
        row.code.to_string(),
        row.linked.to_string(),
        metadata_json(&row.metadata.unwrap_or_default()),
        debit_debits,
        debit_credits,
        credit_debits,
        credit_credits,
        row.created_at,
        row.created_index.to_string(),
        row.seq.to_string(),
        row.status.into_owned(),
    ];
    record(cells.iter().chain(&last).map(String::as_str))
}

/// Adds the header with the time from which on the list is complete, if it does not have all older transfers.
pub fn with_start(response: Response, complete_from: Option<String>) -> Response {
    let time = complete_from.and_then(|time| HeaderValue::try_from(time).ok());
    match time {
        Some(time) => response.header(COMPLETE_FROM, time),
        None => response,
    }
}
