//! Sends a whole list of transfers as CSV or NDJSON, and reads it meanwhile.

use std::sync::Arc;
use std::{io, mem};

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::api::transfers::{LAST_COLUMNS, TransferBody};
use quorate_interchange::{CsvText, record};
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
    /// Returns the text after the last transfer.
    pub end: Box<dyn Fn(&TransferScan) -> String + Send + Sync>,
}

impl Layout {
    /// Returns the layout for programs as NDJSON.
    pub fn of_json_lines(details: Details) -> Layout {
        Layout::of_parts(NDJSON, String::new(), move |reading, scan, rows| {
            let mut text = Vec::new();
            for body in details.of_list(scan).bodies(reading, rows)? {
                serde_json::to_writer(&mut text, &body).expect("our own types are JSON");
                text.push(b'\n');
            }
            Ok(String::from_utf8(text).expect("JSON is text"))
        })
    }

    /// Returns the layout for programs as CSV.
    pub fn of_csv(details: Details) -> Layout {
        let last = LAST_COLUMNS.iter().map(|(name, _)| *name);
        let header = record(COLUMNS.into_iter().chain(last));
        Layout::of_parts(CSV, header, move |reading, scan, mut rows| {
            let mut text = CsvText::default();
            let dates = scan.dates(reading, &rows)?;
            reading.fill_transfers(&mut rows)?;
            // The cell has the text of the row, which need not be parsed.
            let metadata = Vec::from_iter(rows.iter_mut().map(|row| mem::take(&mut row.metadata)));
            let bodies = details.dated_bodies(reading, rows, dates)?;
            for (body, metadata) in bodies.iter().zip(metadata) {
                push_record(&mut text, body, &metadata);
            }
            Ok(text.into_string())
        })
    }

    /// Returns the layout for people.
    pub fn of_spreadsheet(columns: TransferColumns, details: Details) -> Layout {
        Layout::of_parts(CSV, columns.header(), move |reading, scan, rows| {
            let mut text = CsvText::default();
            for body in details.of_list(scan).bodies(reading, rows)? {
                columns.push(&mut text, reading, body)?;
            }
            Ok(text.into_string())
        })
    }

    fn of_parts(
        media: &'static str,
        beginning: String,
        lines: impl Fn(&Reading<'_>, &mut TransferScan, Vec<TransferRow>) -> Result<String, ReadFault>
        + Send
        + Sync
        + 'static,
    ) -> Layout {
        Layout {
            media,
            beginning,
            lines: Box::new(lines),
            end: Box::new(|_| String::new()),
        }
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
            let filled = self.next(|reading, _, mut rows| {
                reading.fill_transfers(&mut rows)?;
                Ok(rows)
            });
            let rows = filled.await?;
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
            text += &(layout.end)(&self.download.scan);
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

fn push_record(text: &mut CsvText, row: &TransferBody, metadata: &str) {
    let last = Vec::from_iter(LAST_COLUMNS.iter().map(|(_, cell)| cell(row)));
    let after = row.balances_after.as_ref();
    let sides = [
        after.and_then(|after| after.debit.as_ref()),
        after.and_then(|after| after.credit.as_ref()),
    ];
    let [debit, credit] =
        sides.map(|side| side.map(|sums| [sums.debits_posted, sums.credits_posted]));
    let mut buffers = [itoa::Buffer::new(); 8];
    let mut buffers = buffers.iter_mut();
    let mut digits = |number: u128| {
        buffers
            .next()
            .expect("a row has eight numbers")
            .format(number)
    };
    let [debit, credit] =
        [debit, credit].map(|sums| sums.map_or([""; 2], |sums| sums.map(&mut digits)));
    let cells: [&str; COLUMNS.len()] = [
        &row.id,
        row.ledger.as_deref().unwrap_or_default(),
        &row.debit_account,
        &row.credit_account,
        digits(row.amount),
        digits(row.code.into()),
        if row.linked { "true" } else { "false" },
        metadata,
        debit[0],
        debit[1],
        credit[0],
        credit[1],
        &row.created_at,
        digits(row.created_index.into()),
        digits(row.seq.into()),
        &row.status,
    ];
    text.push(cells.into_iter().chain(last.iter().map(String::as_str)));
}

/// Adds the header with the time from which on the list is complete, if it does not have all older transfers.
pub fn with_start(response: Response, complete_from: Option<String>) -> Response {
    let time = complete_from.and_then(|time| HeaderValue::try_from(time).ok());
    match time {
        Some(time) => response.header(COMPLETE_FROM, time),
        None => response,
    }
}
