//! The endpoints that fix the time zone of a ledger, and close it up to a day: see [`quorate_machine::closes`].
//!
//! Adding up a large ledger takes longer than a request may, so a task does it. The client repeats
//! its request until the close is complete, which also makes a new leader continue the work.

use std::iter::once;
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use quorate_client::api::answer::Indexed;
use quorate_client::api::schema;
use quorate_client::api::sums::LedgerClose;
use quorate_machine::close_file::FileDigest;
use quorate_machine::closes::{Boundary, Close, CloseCommand};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Command, Fault, Reply, since};
use quorate_raft::{ReadLevel, WriteError, Written};
use quorate_storage::state::{At, CloseFile, Closes, View};
use serde_json::json;
use tokio::time::timeout_at;

use crate::access::{Access, Need, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, Place, Repeat, Response, Result, Rules, halfway_to,
};
use crate::idempotency::{WriteTerms, write};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::dates::{ZONE_WANTED, day_schema, read_zone};
use crate::ledger::ledgers::LEDGERS;
use crate::listener::Phase;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Number of rows in one command. Other writes wait while it is applied.
const ROWS_AT_ONCE: usize = 512;
/// Time for each write of the task.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        Operation::new(id, "ledgers", summary, description).path("id", "The ledger.", schema::id())
    };
    let for_ever = || {
        Rules::write(
            Need::Whole(&[(Scope::Freeze, Access::Write)]),
            Repeat::ByState,
        )
        .audited()
    };
    Routes::default()
        .route(
            "PUT /v1/ledgers/{id}/time-zone",
            for_ever(),
            fix_zone,
            about(
                "setTimeZone",
                "Give a ledger its time zone",
                "For a ledger that was created without one, and has no close. Transfers without an own date then count on their day of \
                 posting in this zone, also the earlier ones. This cannot be undone. A repeated request changes nothing.",
            )
            .waits()
            .sends(&["Quorate-Index"])
            .takes(describe(read_new_zone), json!({ "time_zone": "Europe/Berlin" }))
            .answers::<Indexed<LedgerClose>>(200, "The time zone and the last close."),
        )
        .route(
            "PUT /v1/ledgers/{id}/close",
            for_ever(),
            close,
            about(
                "closeLedger",
                "Close a ledger up to a day",
                "No money moves with an earlier date any more, and this cannot be undone. The leader then stores the sums of the closed \
                 days, and the digest of their file. Repeat the request until `complete` is true. A day that is closed already changes nothing.",
            )
            .waits()
            .sends(&["Quorate-Index"])
            .takes(describe(read), json!({ "before": "2020-02-01", "time_zone": "Europe/Berlin" }))
            .answers::<Indexed<LedgerClose>>(200, "The close is complete.")
            .answers::<Indexed<LedgerClose>>(202, "The days are closed, but their sums or their digest are not stored yet."),
        )
        .route(
            "GET /v1/ledgers/{id}/close",
            Rules::read(READ_LEDGER),
            show,
            about("getClose", "Get the last close of a ledger", "`before` is null if the ledger was never closed.")
                .reads()
                .answers::<Indexed<LedgerClose>>(200, "The last close."),
        )
}

fn read(fields: &mut Fields<'_, '_>) -> (Day, Option<Zone>) {
    let before = fields
        .about("The first day that stays open. It must have begun.")
        .text(
            "before",
            "a day such as \"2026-02-01\"",
            day_schema,
            |text| Day::parse(text).is_some(),
        );
    let about = "The time zone of the days, by default that of the ledger. The first close of a ledger without one needs this field, and fixes it.";
    (
        Day::parse(&before).unwrap_or(Day::FIRST),
        read_zone(fields.about(about)),
    )
}

fn read_new_zone(fields: &mut Fields<'_, '_>) -> String {
    let is_zone = |name: &str| Zone::parse(name).is_some();
    let fields = fields.about("The time zone in which the days of the ledger begin.");
    fields
        .text("time_zone", ZONE_WANTED, schema::text, is_zone)
        .into_owned()
}

async fn fix_zone(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(LEDGERS)?;
    let deadline = call.body_deadline()?;
    let time_zone = read_object(&call.body, read_new_zone)?;
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let ledger = closes_of(app, &id).await?.ledger;
    let command = Command::Close(CloseCommand::FixZone { ledger, time_zone });
    let pending = write(app, call, &WriteTerms::plain(deadline), command);
    let written = pending.await?;
    let closes = closes_of(app, &id).await?;
    if written.reply != Reply::Changed {
        return Err(ApiError::refused(&written).explained(other_zone(&id, &closes)));
    }
    let body = body_of(app, &id, &closes).await?;
    Ok(Response::at(closes.index, body).index(closes.index))
}

/// Explains why the ledger `id` refuses another time zone.
fn other_zone(id: &str, closes: &Closes) -> String {
    let own = closes.days.zone().name();
    if closes.all.is_empty() {
        format!("the days of {id} are in the time zone {own} for ever")
    } else {
        format!("the days of {id} are closed in the time zone {own}")
    }
}

async fn closes_of(app: &Shared, id: &str) -> Result<Closes> {
    let (reader, wanted) = (app.state.reader(), id.to_owned());
    let closes = reader
        .read(Cost::Short, move |view| Ok(view.closes(&wanted)?))
        .await?;
    closes.ok_or_else(|| ApiError::new(Code::LedgerNotFound, format!("{id:?} does not exist")))
}

async fn body_of(app: &Shared, id: &str, closes: &Closes) -> Result<LedgerClose> {
    let (reader, id, closes) = (app.state.reader(), id.to_owned(), closes.clone());
    let read = reader.read(Cost::Short, move |view| Ok(body(view, &id, &closes)?));
    read.await
}

fn body(view: &View, id: &str, closes: &Closes) -> Result<LedgerClose, Fault> {
    let mut body = LedgerClose::default();
    id.clone_into(&mut body.ledger);
    closes.days.zone().name().clone_into(&mut body.time_zone);
    body.has_time_zone = closes.zone_since.is_some();
    if let Some(last) = closes.all.last() {
        body.before = Some(last.before.to_string());
        body.complete = last.open_from.is_some();
        let digest = view.close_digest(closes, last.before)?;
        body.digest = digest.map(|digest| hex::encode(digest.sha256));
    }
    Ok(body)
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(LEDGERS)?;
    let permit = app.permit(call, call.only_read_terms()?).await?;
    let wanted = id.to_string();
    let (body, shown) = permit
        .single(Cost::Short, move |view| {
            // Ledgers are never removed, so an absence also holds for an earlier index.
            let (before, closes) = (view.index(), view.closes(&wanted)?);
            let index = closes.as_ref().map_or(before, |closes| closes.index);
            let value = closes
                .map(|closes| body(view, &wanted, &closes))
                .transpose()?;
            Ok(At { index, value })
        })
        .await?;
    Response::found(body, Code::LedgerNotFound, &id, &shown)
}

async fn close(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(LEDGERS)?;
    let deadline = call.body_deadline()?;
    let (before, zone) = read_object(&call.body, read)?;
    let wrong = |field: &str, detail: String| {
        ApiError::invalid(Place::Pointer(format!("/{field}")), detail)
    };
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let closes = closes_of(app, &id).await?;
    if zone.is_none() && closes.zone_since.is_none() {
        let detail = format!(
            "is missing: the first close of {id} fixes its time zone for ever. Name it, such as \"Europe/Berlin\" or \"UTC\""
        );
        return Err(wrong("time_zone", detail));
    }
    let mut dating = Dating::clone(&closes.dating(zone));
    let zone = dating.zone();
    let days = dating.days_to_fix(closes.created_ns, before);
    dating.fix(zone.starts(once(before)));

    // Once an entry lies in the first open day, no later transfer can get a closed day from the clock.
    let (reader, start_ns) = (app.state.reader(), dating.start_ns(before));
    app.raft.pass(start_ns, deadline).await;
    let first_entry = reader
        .ledger(Cost::Short, move |reading| {
            Ok(reading.entry_since(start_ns)?)
        })
        .await?;
    let first_entry = first_entry.ok_or_else(|| {
        wrong(
            "before",
            format!("{before} has not begun yet in {}", zone.name()),
        )
    })?;
    if closes.all.last().is_none_or(|last| last.before < before) {
        check_files(app, closes.clone(), before, halfway_to(deadline)).await?;
    }
    let boundary = Boundary {
        before,
        last_entry: first_entry.saturating_sub(1),
    };
    let begin = CloseCommand::BeginWithDays {
        ledger: closes.ledger,
        boundary,
        time_zone: zone.name().to_owned(),
        days: zone.starts(days),
    };
    if write(
        app,
        call,
        &WriteTerms::plain(deadline),
        Command::Close(begin),
    )
    .await?
    .reply
        != Reply::Changed
    {
        return Err(wrong(
            "time_zone",
            other_zone(&id, &closes_of(app, &id).await?),
        ));
    }

    // The response must reach the client before its deadline.
    let finished = timeout_at(halfway_to(deadline).into(), complete_in_task(app, &id))
        .await
        .unwrap_or(Ok(None))?;
    let closes = closes_of(app, &id).await?;
    let (index, mut body) = (closes.index, body_of(app, &id, &closes).await?);
    // A client stops at `complete`, so it must not get that while the digest can still come.
    body.complete &= body.digest.is_some() || finished == closes.all.last().map(|last| last.before);
    let status = if body.complete {
        StatusCode::OK
    } else {
        StatusCode::ACCEPTED
    };
    Ok(Response::at(index, body).status(status).index(index))
}

/// Refuses a new close that could not be completed, as far as this is known at the time `until`.
async fn check_files(app: &Shared, closes: Closes, before: Day, until: Instant) -> Result<()> {
    let reader = app.state.reader().until(Some(until));
    // The check takes no turn, because a wait behind long reads would use up its time.
    let check = reader.read(Cost::Short, move |view| {
        Ok(view.check_close(&closes, before)?)
    });
    match check.await {
        // A ledger that is too large for the check could otherwise never be closed.
        Err(ApiError::Problem(problem)) if matches!(problem.code, Code::ReadTimeout) => Ok(()),
        Err(ApiError::Problem(mut problem)) => {
            problem.detail = format!("the close has not begun: {}", problem.detail);
            Err(ApiError::Problem(problem))
        }
        other => other,
    }
}

/// Runs [`complete`] in a task that outlasts the request, unless an earlier task has left a result to
/// report. Returns the day of the last close for which the task has done all that it can.
async fn complete_in_task(app: &Shared, id: &str) -> Result<Option<Day>> {
    let mut results = app.closing.clone().lock_owned().await;
    if let Some(result) = results.remove(id) {
        return result.map(Some);
    }
    let (node, ledger) = (app.clone(), id.to_owned());
    tokio::spawn(async move {
        let result = match complete(&node, &ledger).await {
            Ok(Some(before)) => Ok(before),
            Err(ApiError::Problem(mut problem)) if !problem.code.retryable() => {
                problem.detail = format!(
                    "the days are closed, but their sums or their digest are not stored: {}",
                    problem.detail
                );
                Err(ApiError::Problem(problem))
            }
            // After a passing failure, the close is merely not complete, and the next request continues it.
            Ok(None) | Err(_) => return,
        };
        results.insert(ledger, result);
    });
    app.closing.lock().await.remove(id).transpose()
}

/// Completes all closes of the ledger `id`, the earliest first. Returns the day of the last one, unless another leader has interfered.
async fn complete(app: &Shared, id: &str) -> Result<Option<Day>> {
    let closes = closes_of(app, id).await?;
    for close in &*closes.all {
        if close.open_from.is_none() {
            add_up(app, &closes, close).await?;
        }
    }
    // Below this version, the metadata of a closed transfer can still change.
    if app.raft.cluster_version() >= since::CLOSE_DIGESTS {
        for place in first_without_digest(app, &closes).await?..closes.all.len() {
            match digest(app, id, place).await {
                Ok(step) => {
                    if propose(app, step).await?.reply != Reply::Changed {
                        return Ok(None);
                    }
                }
                // The file may be gone for good, and the later days must be closed all the same.
                Err(ApiError::Problem(problem))
                    if matches!(problem.code, Code::HistoryArchived) =>
                {
                    let (before, why) = (closes.all[place].before, problem.detail);
                    tracing::warn!("the close of {id} before {before} gets no digest: {why}");
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(closes.all.last().map(|last| last.before))
}

/// Returns the place among `closes` from which on none has a digest.
async fn first_without_digest(app: &Shared, closes: &Closes) -> Result<usize> {
    let (reader, closes) = (app.state.reader(), closes.clone());
    let read = reader.read(Cost::Short, move |view| {
        for (place, close) in closes.all.iter().enumerate().rev() {
            if view.close_digest(&closes, close.before)?.is_some() {
                return Ok(place + 1);
            }
        }
        Ok(0)
    });
    read.await
}

/// Reads the file of the close at `place`, and returns the step that stores its digest.
async fn digest(app: &Shared, id: &str, place: usize) -> Result<CloseCommand> {
    // The previous close has just got its digest.
    let closes = closes_of(app, id).await?;
    let (ledger, before) = (closes.ledger, closes.all[place].before);
    let from = closes.all[..place].last().map(|earlier| earlier.before);
    let reader = app.state.reader();
    let begun = reader.ledger(Cost::Short, move |reading| {
        Ok(reading.close_file(&closes, &closes.all[place])?)
    });
    let file = begun.await?;
    Ok(CloseCommand::Digest {
        ledger,
        before,
        from,
        previous: file.previous(),
        file: read_to_end(app, file).await?,
    })
}

async fn read_to_end(app: &Shared, mut file: CloseFile) -> Result<FileDigest> {
    loop {
        if let Some(digest) = file.digest() {
            return Ok(digest);
        }
        check_running(app)?;
        let reader = app.state.reader();
        let part = reader.ledger(Cost::Short, move |reading| {
            let mut rest = file.clone();
            rest.next(reading)?;
            Ok(rest)
        });
        file = part.await?;
    }
}

/// Ends the work of the task if the node is stopping.
fn check_running(app: &Shared) -> Result<()> {
    if app.phase() > Phase::Serving {
        return Err(WriteError::NotReady("the node is stopping".to_owned()).into());
    }
    Ok(())
}

async fn propose(app: &Shared, step: CloseCommand) -> Result<Written> {
    let (command, deadline) = (Command::Close(step), Instant::now() + WRITE_TIMEOUT);
    Ok(app.raft.write(&command, deadline).await?)
}

async fn add_up(app: &Shared, closes: &Closes, close: &Close) -> Result<()> {
    let (mut after, mut open_from) = (None, end_of(close.index));
    loop {
        let (node, closes, close) = (app.clone(), closes.clone(), close.clone());
        // Only one close is added up at a time. It takes no turn, so that readers cannot delay it for ever.
        let reader = app.state.reader();
        let part = reader
            .read(Cost::Short, move |view| {
                view.add_up_close(&closes, &close, after.as_ref(), &|| check_running(&node))
            })
            .await?;
        for rows in part.rows.chunks(ROWS_AT_ONCE) {
            propose(app, CloseCommand::Store(rows.to_vec())).await?;
        }
        open_from = part
            .first_open
            .map_or(open_from, |first| first.min(open_from));
        after = part.more;
        if after.is_none() {
            break;
        }
    }
    let step = CloseCommand::Complete {
        ledger: closes.ledger,
        before: close.before,
        open_from,
    };
    propose(app, step).await?;
    Ok(())
}
