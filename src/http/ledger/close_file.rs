//! The endpoint that sends the [file of a close](quorate_machine::close_file).

use std::io;

use axum::body::Body;
use futures_util::{TryStreamExt, stream};
use quorate_client::api::schema;
use quorate_machine::close_file::FileDigest;
use quorate_machine::day::Day;
use quorate_storage::state::{CloseFile, Closes, Reading};

use crate::access::READ_ALL_LEDGERS;
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Download, Place, Response, Result, Rules, Scan, Shown,
};
use crate::ledger::dates::day_schema;
use crate::ledger::ledgers::LEDGERS;
use crate::ledger::transfer_stream::NDJSON;
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    Routes::default().route(
        "GET /v1/ledgers/{id}/closes/{before}",
        Rules::read(READ_ALL_LEDGERS),
        send,
        Operation::new(
            "getCloseFile",
            "ledgers",
            "Download the file of a close",
            "The file has the transfers of the closed days, the sums of their accounts, and the digest of the previous close. Its \
             SHA-256 is the `digest` of the close, so its bytes never change. The node needs the period files of these transfers.",
        )
        .path("id", "The ledger.", schema::id())
        .path("before", "The first day that the close has left open.", day_schema())
        .reads()
        .makes(&[NDJSON])
        .answers_in(200, "The file.", &[(NDJSON, schema::text())]),
    )
}

/// A file with the digest that it must have.
#[derive(Clone)]
struct Checked {
    file: CloseFile,
    stored: FileDigest,
}

impl Scan for Checked {
    fn kept_bytes(&self) -> usize {
        CloseFile::KEPT_BYTES
    }
}

async fn send(app: &Shared, call: &ClientRequest) -> Result {
    call.refuse_range()?;
    let id = call.path_id(LEDGERS)?.into_owned();
    let day = call.uri.path().rsplit('/').next().unwrap_or_default();
    let before = Day::parse(day).ok_or_else(|| {
        let detail = format!("{day:?} is not a day such as 2026-02-01");
        ApiError::invalid(Place::parameter("before"), detail)
    })?;
    let permit = app.permit(call, call.only_read_terms()?).await?;
    let download = permit.download(move |reading, shown| begin(reading, shown, &id, before));
    let download = download.await?;
    let (shown, len) = (download.shown.clone(), download.scan.stored.len);
    // After an error, the body lacks its end, so that the client notices it.
    let parts = stream::try_unfold(download, next).map_err(|_| io::Error::other("a read failed"));
    let response = Response::stream(NDJSON, Body::from_stream(parts));
    Ok(response.read(&shown).of_length(len))
}

fn begin(reading: &Reading<'_>, shown: &Shown, id: &str, before: Day) -> Result<Checked> {
    let closes = reading.closes(id)?;
    let closes = closes.ok_or_else(|| ApiError::absent(Code::LedgerNotFound, id, shown))?;
    let Some(close) = closes.all.iter().find(|close| close.before == before) else {
        return Err(no_close(id, &closes, before));
    };
    let stored = reading.close_digest(&closes, before)?.ok_or_else(|| {
        let detail = format!("the close of {id} before {before} has no digest, and so no file");
        ApiError::new(Code::CloseNotFound, detail)
    })?;
    let file = reading.close_file(&closes, close)?;
    Ok(Checked { file, stored })
}

/// Explains that no close ends at `before`, and names the nearest ones.
fn no_close(id: &str, closes: &Closes, before: Day) -> ApiError {
    let next = closes.all.partition_point(|close| close.before < before);
    let near = closes
        .all
        .iter()
        .take(next + 1)
        .skip(next.saturating_sub(1));
    let near = Vec::from_iter(near.map(|close| close.before.to_string()));
    let detail = if near.is_empty() {
        format!("{id} was never closed")
    } else {
        let near = near.join(" and before ");
        format!("{id} has no close before {before}, but before {near}")
    };
    ApiError::new(Code::CloseNotFound, detail)
}

async fn next(mut download: Download<Checked>) -> Result<Option<(Vec<u8>, Download<Checked>)>> {
    if download.scan.file.digest().is_some() {
        return Ok(None);
    }
    let lines = download.part(|reading, Checked { file, stored }| {
        let lines = file.next(reading)?;
        if file.digest().is_some_and(|digest| digest != *stored) {
            let wanted = hex::encode(stored.sha256);
            tracing::error!(wanted, "the file of a close does not have its digest");
            return Err(ApiError::new(Code::Internal, "the file has changed"));
        }
        Ok(lines)
    });
    Ok(Some((lines.await?, download)))
}
