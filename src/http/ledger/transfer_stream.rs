//! Sends a whole list of transfers as CSV or NDJSON, and reads it meanwhile.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, header};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_interchange::record;
use quorate_machine::Fault;
use quorate_machine::calendar::rfc3339;
use quorate_machine::id::named_transfer;
use quorate_storage::state::TransferRow;

use crate::app::blocking;
use crate::core::{ApiError, Code, Permitted, Place, Response, Result};
use crate::ledger::spreadsheet::{CSV, CSV_WITH_HEADER, SURVEYED_ROWS, TransferColumns};
use crate::ledger::transfer_row::Details;
use crate::ledger::transfer_scan::{Found, ROWS, Scan, step};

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
type Lines = dyn Fn(&Scan, Vec<TransferRow>) -> Result<String, Fault> + Send + Sync;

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
            lines: Box::new(move |scan, rows| json_lines(scan, rows, details)),
            end: String::new(),
        }
    }

    /// Returns the layout for programs as CSV, and the scan that fits it. A list that is short enough
    /// to be checked and has no steps lacks [`STEP_COLUMNS`], which some released programs refuse.
    pub async fn of_csv(scan: Scan) -> Result<(Scan, Layout)> {
        let (ahead, has_steps) = may_have_steps(scan.clone()).await?;
        let more = if has_steps { &STEP_COLUMNS[..] } else { &[] };
        let layout = Layout {
            media: CSV,
            beginning: record(COLUMNS.iter().chain(more).copied()),
            lines: Box::new(move |_, rows| {
                Ok(rows
                    .into_iter()
                    .map(|row| csv_line(row, has_steps))
                    .collect())
            }),
            end: String::new(),
        };
        Ok((scan.pinned(ahead.pin()), layout))
    }

    /// Returns the layout for people.
    pub fn of_spreadsheet(columns: TransferColumns) -> Layout {
        Layout {
            media: CSV,
            beginning: columns.header(),
            lines: Box::new(move |scan, rows| {
                let dates = scan.dates(&rows)?;
                columns.lines(scan.view(), rows, dates)
            }),
            end: String::new(),
        }
    }
}

/// Reads a list up to its first step. Returns the scan at that place, and false if the list certainly has no step.
async fn may_have_steps(mut scan: Scan) -> Result<(Scan, bool)> {
    for _ in 0..SEARCHED_ROWS_MAX / ROWS {
        let (next, found) = step(scan, ROWS).await?;
        let found = found.unwrap_or_default();
        let has_step = found.rows.iter().any(|row| kind(row).is_some());
        if has_step || found.more.is_none() {
            return Ok((next, has_step));
        }
        scan = next;
    }
    Ok((scan, true))
}

/// Reads the beginning of a list for the columns of its spreadsheet.
pub async fn survey(mut scan: Scan) -> Result<TransferColumns> {
    let (mut columns, mut count) = (TransferColumns::default(), 0);
    loop {
        let (next, found) = step(scan, ROWS).await?;
        let (Found { rows, more }, view) = (found.unwrap_or_default(), next.view().clone());
        count += rows.len();
        columns = blocking(move || columns.add(&view, rows).map(|()| columns)).await?;
        if more.is_none() || count >= SURVEYED_ROWS {
            columns.has_details |= more.is_some();
            return Ok(columns);
        }
        scan = next;
    }
}

/// A part of the body.
#[derive(Default)]
struct Piece {
    text: String,
    has_more: bool,
}

/// Reads the next part of the body. There is none if the account does not exist.
async fn next_piece(mut scan: Scan, layout: Arc<Layout>) -> Result<(Scan, Option<Piece>)> {
    blocking(move || {
        let Some(found) = scan.next(ROWS)? else {
            return Ok((scan, None));
        };
        let has_more = found.more.is_some();
        let mut text = (layout.lines)(&scan, found.rows)?;
        if !has_more {
            text += &layout.end;
        }
        Ok((scan, Some(Piece { text, has_more })))
    })
    .await
}

/// Creates the answer with all transfers that `scan` finds. The first transfers are read before the answer begins. If the account
/// does not exist or a period file is missing, the client can therefore still get an error response.
///
/// If `needs_length` is set, the node reads a long list twice: first to count the bytes of the answer, and then to send them. Both
/// times, the list has the same length, unless the metadata of a transfer has changed in between. The answer then ends too early, so that
/// the client notices it. Open holds change all the time, so a long list of them is refused.
pub async fn answer_stream(
    scan: Scan,
    mut layout: Layout,
    needs_length: bool,
    permit: Permitted,
) -> Result {
    let begin = scan.clone();
    let beginning = Bytes::from(std::mem::take(&mut layout.beginning));
    let layout = Arc::new(layout);
    let (scan, first) = next_piece(scan, layout.clone()).await?;
    let (pin, complete_from) = (scan.pin(), scan.complete_from());
    let absent = || ApiError::absent(Code::AccountNotFound, scan.account(), pin, &permit);
    let first = first.ok_or_else(absent)?;
    if first.has_more {
        let rest = scan.clone();
        blocking(move || rest.check_files()).await?;
    }
    let length = match needs_length {
        false => None,
        true if !first.has_more => Some(first.text.len() as u64),
        true if scan.is_of_open_holds() => {
            let detail = format!(
                "HTTP/1.0 allows at most {ROWS} open holds in one answer: use HTTP/1.1, or read them in pages as JSON"
            );
            return Err(ApiError::invalid(Place::parameter("status"), detail));
        }
        true => Some(length(begin.pinned(pin), &layout).await?),
    };
    let length = length.map(|length| beginning.len() as u64 + length);
    let content_type = match layout.media {
        CSV => CSV_WITH_HEADER,
        media => media,
    };
    let chunks = stream::try_unfold(Some((scan, layout, Some(first))), |state| async move {
        let Some((scan, layout, read)) = state else {
            return Ok::<_, ApiError>(None);
        };
        let (scan, piece) = match read {
            Some(_) => (scan, read),
            None => next_piece(scan, layout.clone()).await?,
        };
        let Piece { text, has_more } = piece.unwrap_or_default();
        let rest = has_more.then_some((scan, layout, None));
        Ok(Some((Bytes::from(text), rest)))
    });
    // If an error occurs, the body ends without its last chunk, so that the client notices the error.
    let chunks = chunks.map_err(|_| std::io::Error::other("a read failed"));
    let mut left = length.map_or(u64::MAX, |length| length - beginning.len() as u64);
    let chunks = chunks.map(move |chunk| {
        let chunk = chunk?;
        let longer = || std::io::Error::other("the metadata of a transfer has changed");
        left = left.checked_sub(chunk.len() as u64).ok_or_else(longer)?;
        Ok::<_, std::io::Error>(chunk)
    });
    let body = stream::iter([Ok(beginning)]).chain(chunks);
    let answer = Response::stream(content_type, Body::from_stream(body)).read(pin, &permit);
    let answer = with_start(answer, complete_from);
    Ok(match length {
        Some(length) => answer.header(header::CONTENT_LENGTH, length.into()),
        None => answer,
    })
}

/// Returns the number of bytes that all transfers of `scan` need in the body. The transfers are read in parts, so that the work
/// stops when the client disconnects.
async fn length(mut scan: Scan, layout: &Arc<Layout>) -> Result<u64> {
    let mut length = 0;
    loop {
        let (next, piece) = next_piece(scan, layout.clone()).await?;
        let piece = piece.unwrap_or_default();
        length += piece.text.len() as u64;
        if !piece.has_more {
            return Ok(length);
        }
        scan = next;
    }
}

fn json_lines(scan: &Scan, rows: Vec<TransferRow>, details: Details) -> Result<String, Fault> {
    let bodies = details.bodies(scan.view(), rows, scan.pin())?;
    let line = |body| serde_json::to_string(body).expect("our own types are JSON") + "\n";
    Ok(bodies.iter().map(line).collect())
}

/// Returns the kind of a transfer that is not an ordinary one.
fn kind(row: &TransferRow) -> Option<&'static str> {
    row.step.as_ref()?.step.name()
}

fn csv_line(row: TransferRow, has_step_columns: bool) -> String {
    let kind = kind(&row);
    let of = row.step.and_then(|step| step.of).unwrap_or_default();
    // A change of metadata can add a step to a search after its header was chosen. Its row is then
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
