//! The endpoints for the retention of the journal and for period files. Each node has its own
//! copies of the files, so requests for them are never forwarded.

use std::io::{self, Read as _};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use quorate_client::api::retention::{PeriodFile, PeriodsBody, RetentionBody, ages, sizes};
use quorate_client::api::schema;
use quorate_machine::calendar::rfc3339;
use quorate_machine::units::{self, Units};
use quorate_machine::{Command, Retention};
use quorate_raft::ReadLevel;
use quorate_storage::state::{At, Period, RetentionStatus, View};
use serde_json::json;

use crate::access::{BACKUP, CHANGE_CLUSTER, READ_CLUSTER};
use crate::app::Shared;
use crate::core::{
    ApiError, BYTES, ClientRequest, Code, Cost, Place, Repeat, Response, Result, Rules,
};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Length of one piece of a file in a response, in bytes.
const PIECE_LEN: u64 = 256 << 10;
/// The age that keeps the whole journal.
const FOREVER: &str = "forever";

/// Units of the age, in nanoseconds.
const AGES: Units = &[
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
];
/// A further unit of the age in requests. Responses state it in hours.
const DAYS: Units = &[("d", 86_400_000_000_000)];
const SIZES: Units = &[
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
];

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "node", summary, description);
    Routes::default()
        .route(
            "GET /v1/history",
            Rules::read(READ_CLUSTER),
            show,
            about(
                "getHistory",
                "Get the window of the journal",
                "An entry stays in the journal while it is within all three limits. Later, old values of keys disappear, and ledger \
                 records move to period files.",
            )
            .reads()
            .answers::<RetentionBody>(200, "The window, and how far the node that answers has closed the journal."),
        )
        .route(
            "PUT /v1/history",
            Rules::change(CHANGE_CLUSTER, Repeat::ByState),
            set,
            about(
                "setHistory",
                "Set the window of the journal",
                "Sets all three limits for the whole cluster. A limit that is left out gets its default, unless that would lower \
                 it: the request is then refused. A larger window brings nothing back that was already closed.",
            )
            .waits()
            .takes(describe(read), json!({ "age": "24h", "entries": 1_000_000, "bytes": "1GiB" }))
            .answers::<RetentionBody>(200, "The new window."),
        )
        .route(
            "GET /v1/periods",
            Rules::read(BACKUP),
            list,
            about(
                "listPeriods",
                "List the period files of this node",
                "Lists every period that this node has closed, the oldest first, with the place of its file.",
            )
            .answers::<PeriodsBody>(200, "The periods."),
        )
        .route(
            "GET /v1/periods/{number}",
            Rules::read(BACKUP).audited(),
            send,
            about(
                "getPeriod",
                "Download a period file of this node",
                "Returns the file as it is on the disk. It has the same bytes on every node, so it can replace a lost or damaged one.",
            )
            .path("number", "The number of the period.", schema::pattern("^[0-9]{1,9}$"))
            .makes(&[BYTES])
            .answers_in(200, "The file.", &[(BYTES, schema::bytes())]),
        )
}

fn retention_body(retention: RetentionStatus) -> RetentionBody {
    let Retention {
        age_ns,
        entries,
        bytes,
    } = retention.limits;
    RetentionBody {
        age: match age_ns {
            Retention::FOREVER => FOREVER.to_owned(),
            _ => units::format(age_ns, AGES),
        },
        entries,
        bytes: units::format(bytes, SIZES),
        closed_index: retention.floor,
        closed_at: (retention.floor > 0).then(|| rfc3339(retention.floor_ns)),
        journal_bytes: retention.journal_bytes,
        index: retention.index,
    }
}

/// Parses a number of at most six digits with one of `units`.
fn parse(text: &str, units: Units) -> Option<u64> {
    let (digits, _) = units::split(text);
    if digits.len() > 6 || digits.starts_with('0') {
        return None;
    }
    units::parse(text, units).ok()
}

/// Parses an age, and returns it in nanoseconds.
fn age(text: &str) -> Option<u64> {
    match text.strip_suffix('d') {
        _ if text == FOREVER => Some(Retention::FOREVER),
        // The same age in hours must not have more than six digits.
        Some(digits) if digits.len() <= 4 => parse(text, DAYS),
        _ => parse(text, AGES),
    }
}

/// The limits that a request names.
struct NamedLimits {
    age_ns: Option<u64>,
    entries: Option<u64>,
    bytes: Option<u64>,
}

impl NamedLimits {
    /// Returns the window that replaces `present`. Fails if a default would lower a limit, because the next cut would then delete old
    /// values that the operator has chosen to keep.
    fn replacing(&self, present: Retention) -> Result<Retention> {
        let limit = |name: &str, named: Option<u64>, of: fn(Retention) -> u64| {
            let default = of(Retention::default());
            if named.is_none() && default < of(present) {
                let detail = format!(
                    "{name:?} is left out, and its default is below the present limit: name it, as GET /v1/history shows it"
                );
                return Err(ApiError::invalid(
                    Place::Pointer(format!("/{name}")),
                    detail,
                ));
            }
            Ok(named.unwrap_or(default))
        };
        Ok(Retention {
            age_ns: limit("age", self.age_ns, |limits| limits.age_ns)?,
            entries: limit("entries", self.entries, |limits| limits.entries)?,
            bytes: limit("bytes", self.bytes, |limits| limits.bytes)?,
        })
    }
}

fn read(fields: &mut Fields<'_, '_>) -> NamedLimits {
    NamedLimits {
        age_ns: fields
            .about("The maximum age of an entry. `forever` keeps the whole journal. The default is `24h`.")
            .parsed("age", ages, "\"forever\" or a duration, such as \"90s\", \"30m\", \"24h\" or \"7d\"", age),
        entries: fields
            .about("The maximum number of later log entries. The default is a million. A cut for this limit waits for at least 10,000 more.")
            .node("entries"),
        bytes: fields
            .about("The maximum size of the later part of the journal. The default is `1GiB`. A cut waits for at least 64 KiB more.")
            .parsed("bytes", sizes, "a size, such as \"512MiB\"", |text| parse(text, SIZES)),
    }
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let permit = app.permit(call, call.only_read_terms()?).await?;
    let read = |view: &View| {
        view.retention().map(|value| At {
            index: value.index,
            value,
        })
    };
    let (retention, shown) = permit.single(Cost::Short, read).await?;
    Ok(Response::json(&retention_body(retention)).read(&shown))
}

async fn set(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let named = read_object(&call.body, read)?;
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let reader = app.state.reader();
    let present = reader
        .read(Cost::Short, |view| Ok(view.retention()?))
        .await?;
    let limits = named.replacing(present.limits)?;
    let written = app
        .raft
        .write(&Command::Retention(limits), deadline)
        .await?;
    let retention = reader
        .read(Cost::Short, |view| Ok(view.retention()?))
        .await?;
    let retention = RetentionStatus {
        limits,
        index: written.index,
        ..retention
    };
    Ok(Response::json(&retention_body(retention)))
}

async fn list(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    let reader = app.state.reader();
    let periods = reader.read(Cost::Short, |view| {
        let described = |period: Period| {
            Ok(PeriodFile {
                number: period.number,
                file: period.name(),
                hash: hex::encode(period.hash),
                bytes: period.bytes,
                transfers: period.transfers,
                from: rfc3339(period.times_ns[0]),
                to: rfc3339(period.times_ns[1] + 1),
                path: view
                    .find_period(&period)?
                    .map(|path| path.display().to_string()),
            })
        };
        view.periods().into_iter().map(described).collect()
    });
    let periods = periods.await?;
    Ok(Response::json(&PeriodsBody { periods }))
}

async fn send(app: &Shared, call: &ClientRequest) -> Result {
    call.refuse_range()?;
    call.no_params()?;
    let (reader, number) = (app.state.reader(), call.path_tail("/v1/periods/")?);
    let mut periods = reader.point(View::periods).into_iter();
    let period = periods.find(|period| number.parse() == Ok(period.number));
    let absent = || {
        ApiError::new(
            Code::PeriodNotFound,
            format!("this node has not closed a period {number:?}"),
        )
    };
    let period = period.ok_or_else(absent)?;
    let open = reader.read(Cost::Short, move |view| Ok(view.open_period(&period)?));
    let pieces = stream::try_unfold(open.await?, |file| async move {
        let read = move || {
            let mut piece = Vec::new();
            (&file).take(PIECE_LEN).read_to_end(&mut piece)?;
            Ok::<_, io::Error>((!piece.is_empty()).then(|| (Bytes::from(piece), file)))
        };
        tokio::task::spawn_blocking(read).await?
    });
    let response = Response::stream(BYTES, Body::from_stream(pieces));
    Ok(response.of_length(period.bytes))
}
