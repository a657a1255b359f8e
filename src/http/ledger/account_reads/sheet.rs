//! A whole list of accounts as a spreadsheet. All balances are those of one log index, and the
//! accounts are read while the answer is being sent.

use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_machine::{Fault, decimal};
use quorate_storage::state::{AccountRow, BalanceReader, View};

use super::{CHUNK, Found, account_body, with_balances};
use crate::app::blocking;
use crate::core::{ApiError, ClientRequest, Permitted, Place, Response, Result, deadline};
use crate::ledger::past::{Cutoff, Past, in_time};
use crate::ledger::spreadsheet::{CSV_WITH_HEADER, LAYOUT, MetadataColumns, SURVEYED_ROWS};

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

/// Function that returns up to [`CHUNK`] accounts of the list, beginning after an id.
type Source = Box<dyn Fn(&View, Option<String>) -> Result<Found, Fault> + Send>;

/// Creates the answer with all accounts of `source`.
pub(super) async fn answer(
    call: &ClientRequest,
    view: View,
    source: Source,
    cutoff: Cutoff,
    past: Option<Past>,
    permit: &Permitted,
) -> Result {
    let timeout = deadline(call).saturating_duration_since(call.received);
    let sheet = blocking(move || {
        let mut sheet = Sheet {
            reader: cutoff.reader(&view, past)?,
            columns: MetadataColumns::default(),
            view,
            source,
            past,
            timeout,
        };
        sheet.survey()?;
        Ok(sheet.check_files().map(|()| sheet))
    })
    .await??;
    let (index, header) = (sheet.reader.index(), sheet.columns.header(&COLUMNS));
    let (first, rest) = sheet.part(None).await?;
    if rest.is_none() {
        let whole = Bytes::from(header + &first);
        return Ok(Response::bytes(CSV_WITH_HEADER, whole).read(index, permit));
    }
    // Without chunks or a length, a client could not tell whether the list is complete.
    if call.needs_length {
        let detail = format!("a spreadsheet that reads more than {CHUNK} accounts needs HTTP/1.1");
        return Err(ApiError::invalid(Place::parameter(LAYOUT), detail));
    }
    let rest = stream::try_unfold(rest, |rest| async move {
        match rest {
            Some((sheet, after)) => sheet.part(Some(after)).await.map(Some),
            None => Ok(None),
        }
    });
    // After an error, the body ends without its last chunk, so that the client notices it.
    let rest = rest.map_err(|_| std::io::Error::other("a read failed"));
    let body = Body::from_stream(stream::iter([Ok(header), Ok(first)]).chain(rest));
    Ok(Response::stream(CSV_WITH_HEADER, body).read(index, permit))
}

struct Sheet {
    view: View,
    source: Source,
    reader: BalanceReader,
    past: Option<Past>,
    columns: MetadataColumns,
    /// Time for each part. The time of the whole answer depends on the client.
    timeout: Duration,
}

impl Sheet {
    /// Chooses the columns for metadata.
    fn survey(&mut self) -> Result<(), Fault> {
        let mut after = None;
        for _ in 0..SURVEYED_ROWS / CHUNK {
            let found = (self.source)(&self.view, after)?;
            for row in &found.rows {
                self.columns.add(&row.metadata);
            }
            after = found.more;
            if after.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Fails if the list needs a missing period file. Later, no error could name the file.
    fn check_files(&mut self) -> Result<()> {
        let is_there = |period| self.view.period_path(&period).is_some();
        if self.past.is_none() || self.view.periods().into_iter().all(is_there) {
            return Ok(());
        }
        let (mut after, deadline) = (None, Instant::now() + self.timeout);
        while let Some(last) = self.read(after, deadline)?.more {
            in_time(deadline)()?;
            after = Some(last);
        }
        Ok(())
    }

    fn read(&mut self, after: Option<String>, deadline: Instant) -> Result<Found> {
        let found = (self.source)(&self.view, after)?;
        let rows = with_balances(&mut self.reader, found.rows, deadline)?;
        Ok(Found { rows, ..found })
    }

    /// Returns the text of the next accounts after an id, and the arguments for the next part.
    async fn part(mut self, after: Option<String>) -> Result<(String, Option<(Sheet, String)>)> {
        blocking(move || {
            let found = self.read(after, Instant::now() + self.timeout);
            Ok(found.map(|Found { rows, more, .. }| {
                let text = rows.into_iter().map(|row| self.line(row)).collect();
                (text, more.map(|last| (self, last)))
            }))
        })
        .await?
    }

    fn line(&self, mut row: AccountRow) -> String {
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
            self.past
                .map_or_else(String::new, |past| past.is_final.to_string()),
        ];
        self.columns.row(&cells, &metadata)
    }
}
