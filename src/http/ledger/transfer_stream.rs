//! Sends a whole list of transfers as CSV or NDJSON, and reads it meanwhile.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_interchange::record;
use quorate_machine::calendar::rfc3339;
use quorate_machine::id::named_transfer;
use quorate_machine::kinds::{Kind, Status};
use quorate_storage::state::{ReadFault, Reading, TransferRow, TransferScan};

use crate::core::{ApiError, Download, Permitted, Place, Response, Result, Scan, Shown};
use crate::ledger::spreadsheet::{CSV, CSV_WITH_HEADER, SURVEYED_ROWS, TransferColumns};
use crate::ledger::transfer_row::Details;

/// Number of transfers that a reader of a whole list takes at once.
pub const ROWS: usize = 1000;
pub const NDJSON: &str = "application/x-ndjson";
/// Header with the log time from which on a search is complete.
const COMPLETE_FROM: HeaderName = HeaderName::from_static("quorate-complete-from");

/// Columns of the CSV format. New columns can be added only at the end, because programs may read columns by their position.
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

/// Columns that follow [`COLUMNS`] if a list may have a capture or a refund.
const STEP_COLUMNS: [&str; 2] = ["kind", "of"];

/// A longer list is not searched for steps to its end, because its response would begin too late.
const SEARCHED_ROWS_MAX: usize = 100_000;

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
        Layout {
            media: NDJSON,
            beginning: String::new(),
            lines: Box::new(move |reading, _, rows| json_lines(reading, rows, details)),
            end: String::new(),
        }
    }

    /// Returns the layout for programs as CSV. A list that is short enough
    /// to be checked and has no steps lacks [`STEP_COLUMNS`].
    pub fn of_csv(has_steps: bool) -> Layout {
        let more = if has_steps { &STEP_COLUMNS[..] } else { &[] };
        Layout {
            media: CSV,
            beginning: record(COLUMNS.iter().chain(more).copied()),
            lines: Box::new(move |_, _, rows| {
                Ok(rows
                    .into_iter()
                    .map(|row| csv_line(row, has_steps))
                    .collect())
            }),
            end: String::new(),
        }
    }

    /// Returns the layout for people.
    pub fn of_spreadsheet(columns: TransferColumns) -> Layout {
        Layout {
            media: CSV,
            beginning: columns.header(),
            lines: Box::new(move |reading, scan, rows| {
                columns.lines(reading, Details::OF_EVENTS.of_list(scan), rows)
            }),
            end: String::new(),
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

    /// Reads the list up to its first step. Returns false if it certainly has none.
    pub async fn may_have_steps(mut self) -> Result<bool> {
        for _ in 0..SEARCHED_ROWS_MAX / ROWS {
            let has_step = self
                .next(|_, _, rows| Ok(rows.iter().any(|row| row.kind() != Kind::Transfer)))
                .await?;
            if has_step || !self.has_more {
                return Ok(has_step);
            }
        }
        Ok(true)
    }

    /// Reads the beginning of the list for the columns of its spreadsheet.
    pub async fn survey(mut self) -> Result<TransferColumns> {
        let (mut columns, mut count) = (TransferColumns::default(), 0);
        while self.has_more && count < SURVEYED_ROWS {
            let part = self.next(move |reading, _, rows| {
                Ok((count + rows.len(), columns.clone().with(reading, rows)?))
            });
            (count, columns) = part.await?;
        }
        columns.has_details |= self.has_more;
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

    /// Creates the answer with all transfers. The first ones are read before it begins, so that the client can still get an error
    /// response.
    ///
    /// If `needs_length` is set, the node reads a long list twice: first to count its bytes, and then to send them. If the node
    /// forgets the state in between and the lengths differ, the answer ends too early, so that the client notices it.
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
        let answer = with_start(
            Response::stream(content_type, body).read(&shown),
            complete_from,
        );
        Ok(match length {
            Some(length) => answer.of_length(length as u64),
            None => answer,
        })
    }
}

fn json_lines(
    reading: &Reading<'_>,
    rows: Vec<TransferRow>,
    details: Details,
) -> Result<String, ReadFault> {
    let bodies = details.bodies(reading, rows)?;
    let line = |body| serde_json::to_string(body).expect("our own types are JSON") + "\n";
    Ok(bodies.iter().map(line).collect())
}

fn csv_line(row: TransferRow, has_step_columns: bool) -> String {
    let kind = row.step.as_ref().and_then(|row| row.step.name());
    let of = row.step.and_then(|step| step.of).unwrap_or_default();
    // A later state can add a step to a search after its header was chosen. Its row is then
    // too long to be posted, instead of passing for an ordinary transfer.
    let step_cells = (has_step_columns || kind.is_some())
        .then(|| [kind.unwrap_or_default(), named_transfer(&of)]);
    let cells = [
        row.id,
        row.ledger.unwrap_or_default(),
        row.debit_account,
        row.credit_account,
        row.amount.to_string(),
        row.code.to_string(),
        row.linked.to_string(),
        row.metadata,
        row.debit_after.debits.to_string(),
        row.debit_after.credits.to_string(),
        row.credit_after.debits.to_string(),
        row.credit_after.credits.to_string(),
        rfc3339(row.time_ns),
        row.position.index.to_string(),
        row.position.record.to_string(),
        // A list never contains refused transfers.
        "posted".to_owned(),
    ];
    let cells = cells.iter().map(String::as_str);
    record(cells.chain(step_cells.into_iter().flatten()))
}

/// Adds the header with the time from which on the list is complete, if it does not have all older transfers.
pub fn with_start(answer: Response, complete_from: Option<String>) -> Response {
    let time = complete_from.and_then(|time| HeaderValue::try_from(time).ok());
    match time {
        Some(time) => answer.header(COMPLETE_FROM, time),
        None => answer,
    }
}
