//! The endpoints that tell clients about changes: the watch of keys, and the feed of the ledger.
//!
//! The id of an event is the position of its record in the journal, which is the same on every node. A client that resumes after this id
//! therefore misses nothing and gets nothing twice. A stream has no way to report an error. It ends instead, and the client gets the error
//! when it resumes.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use utoipa::ToSchema;

use crate::api::ledgers::Ledger;
use crate::api::schema;
use crate::http::access::{Access, READ_ALL_LEDGERS, READ_KEYS, Scope};
use crate::http::app::{Shared, blocking};
use crate::http::core::time::parse_time;
use crate::http::core::{
    Answer, ApiError, ClientRequest, Code, JSON, Params, Place, Problem, READ_PARAMS, Result,
    Rules, choose_media,
};
use crate::http::data::kv;
use crate::http::data::ledgers::Account;
use crate::http::data::transfers::Transfer;
use crate::http::doc::Operation;
use crate::http::hub::{Batch, Notice};
use crate::http::listener::{Endless, Phase};
use crate::http::routes::Routes;
use crate::machine::id::is_digits;
use crate::machine::{Position, Step};
use crate::raft::{self, Happened, ReadLevel, TransferRow};

const EVENTS: &str = "text/event-stream";
const MADE: &[&str] = &[JSON, EVENTS];
/// Maximum time between two events of a stream.
const PROGRESS: Duration = Duration::from_secs(5);
/// Header that makes nginx pass each event on at once.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

pub fn routes() -> Routes {
    let keys = "Events `put` have the record of the key, and events `delete` its `key`.";
    let ledger = "The events are `ledger`, `account`, `transfer`, `hold`, `capture`, `void`, `refund`, `expired`, `account_changed` and \
        `transfer_changed`. Each has its object as it is when the node reads the event. `since` may also be a time.";
    Routes::default()
        .route(
            "GET /v1/kv-watch",
            Rules::read(READ_KEYS),
            watch,
            about("watchKeys", "kv", "Follow the changes of keys", keys).query(
                "prefix",
                "Only keys that start with this prefix.",
                schema::text(),
            ),
        )
        .route(
            "GET /v1/feed",
            Rules::read(READ_ALL_LEDGERS),
            feed,
            about(
                "getFeed",
                "transfers",
                "Follow the changes of the ledger",
                ledger,
            )
            .query("ledger", "Only changes of this ledger.", schema::id()),
        )
}

fn about(id: &'static str, tag: &'static str, summary: &'static str, events: &str) -> Operation {
    let description = format!(
        "Returns the changes after `since` in the order of the log: a page as JSON, or server-sent events without an end. The node that is \
         asked always answers itself. {events}"
    );
    Operation::new(id, tag, summary, description)
        .reads()
        .makes(MADE)
        .query(
            "since",
            "The id of the last event that the client has, or a log index, such as the one of a list. The default is the present.",
            schema::text(),
        )
        .reads_header("Last-Event-ID", "Replaces `since`.", schema::text())
        .answers_also::<EventPage>(200, "The changes.", &[(EVENTS, schema::text())])
        .sends(&["X-Accel-Buffering"])
}

/// The next changes.
#[derive(Debug, Serialize, ToSchema)]
struct EventPage {
    events: Vec<Event>,
    /// The value of the parameter `since` for the next page.
    since: String,
    /// Whether the node already has more log entries.
    has_more: bool,
}

/// A change.
#[derive(Debug, Serialize, ToSchema)]
struct Event {
    /// The position of the change in the log, such as `4213.7`. It is not a `mod_index`.
    id: String,
    /// The kind of the change.
    event: &'static str,
    /// The object that has changed.
    #[schema(value_type = Object)]
    data: Box<RawValue>,
}

/// The changes that a client follows.
#[derive(Clone, Debug)]
enum Topic {
    /// Those of the keys with this prefix.
    Keys(String),
    /// Those of the ledger with this id, or of all ledgers.
    Ledger(Option<String>),
}

async fn watch(app: &Shared, call: &ClientRequest) -> Result {
    let params = call.params(&[&["since", "prefix"], READ_PARAMS].concat());
    let prefix = params.get("prefix").unwrap_or_default().into_owned();
    call.check_access(Scope::Keys, Access::Read, &prefix)?;
    follow(app, call, params, Topic::Keys(prefix)).await
}

async fn feed(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&[&["since", "ledger"], READ_PARAMS].concat());
    let ledger = params.id("ledger").map(Into::into);
    follow(app, call, params, Topic::Ledger(ledger)).await
}

/// The place where a client begins.
#[derive(Clone, Copy, Debug)]
enum Since {
    Now,
    After(Position),
    /// The first entry with at least this log time.
    Time(u64),
}

/// Returns the position after all records of the entry at `index`.
fn end_of(index: u64) -> Position {
    Position {
        index,
        record: u32::MAX,
    }
}

fn parse_id(text: &str) -> Option<Position> {
    let (index, record) = match text.split_once('.') {
        Some((index, record)) => (index, record.parse().ok().filter(|_| is_digits(record))?),
        None => (text, u32::MAX),
    };
    let index = index.parse().ok().filter(|_| is_digits(index))?;
    Some(Position { index, record })
}

fn read_since(call: &ClientRequest, params: &mut Params<'_>, topic: &Topic) -> Since {
    // A browser resumes with the same URL, so the header has precedence.
    let header = call.header("last-event-id", &mut params.problems);
    let (text, place) = match (header, params.get("since")) {
        (Some(text), _) => (text.into(), Place::Header("Last-Event-ID")),
        (None, Some(text)) => (text, Place::parameter("since")),
        (None, None) => return Since::Now,
    };
    // The closed part of the journal has no times for changes of keys, so a gap could go unnoticed.
    let time = parse_time(&text).filter(|_| matches!(topic, Topic::Ledger(_)));
    let since = parse_id(&text).map(Since::After).or(time.map(Since::Time));
    since.unwrap_or_else(|| {
        let detail =
            format!("{text:?} is neither the id of an event, such as 4213.7, nor a log index");
        params.problems.add(place, Code::InvalidValue, detail);
        Since::Now
    })
}

async fn follow(
    app: &Shared,
    call: &ClientRequest,
    mut params: Params<'_>,
    topic: Topic,
) -> Result {
    let terms = call.read_terms(&mut params).here();
    let since = read_since(call, &mut params, &topic);
    params.problems.finish()?;
    let seen = match since {
        Since::After(at) => at.index,
        Since::Now | Since::Time(_) => 0,
    };
    let permit = app.permit(terms.after(seen)).await?;
    let view = app.raft.view();
    let index = view.index();
    if let Topic::Ledger(Some(id)) = &topic
        && view.ledger(id)?.value.is_none()
    {
        return Err(ApiError::absent(Code::LedgerNotFound, id, index, &permit));
    }
    let at = match since {
        Since::Now => end_of(index),
        Since::After(at) => at,
        Since::Time(time_ns) => {
            let first = blocking(move || view.entry_since(time_ns)).await?;
            end_of(
                first
                    .value
                    .map_or(first.index, |first| first.saturating_sub(1)),
            )
        }
    };
    let mut follower = Follower {
        app: app.clone(),
        topic,
        at,
        needs_leader: terms.level != ReadLevel::Follower,
    };
    // The first changes are read before the answer begins, so that a client that is too late gets an error response.
    let batch = follower.read().await?;
    if choose_media(&call.headers, MADE)? == JSON {
        let event = |notice: &Notice| Event {
            id: notice.at.to_string(),
            event: notice.name,
            data: notice.data.clone(),
        };
        let page = EventPage {
            events: follower.wanted(&batch).map(event).collect(),
            since: batch.last.to_string(),
            has_more: batch.last < index,
        };
        return Ok(Answer::json(&page).read(index, &permit));
    }
    let first = follower.take(&batch);
    let first = follower.end(first);
    let rest = stream::unfold(follower, |mut follower| async move {
        Some((follower.next().await?, follower))
    });
    let mut phase = app.phase.clone();
    let stops = async move { drop(phase.wait_for(|phase| *phase > Phase::Serving).await) };
    let events = stream::iter([first]).chain(rest.take_until(stops));
    let body = Body::from_stream(events.map(Ok::<_, Infallible>));
    let mut answer = Answer::stream(EVENTS, body).read(index, &permit);
    answer.response.extensions_mut().insert(Endless);
    Ok(answer.header(BUFFERING, HeaderValue::from_static("no")))
}

/// A client that follows changes.
struct Follower {
    app: Shared,
    topic: Topic,
    /// The client has all changes up to this position.
    at: Position,
    /// Set if the stream must end when this node has lost touch with the leader.
    needs_leader: bool,
}

impl Follower {
    /// Returns the next changes that this node has applied, which may be none.
    async fn read(&self) -> Result<Arc<Batch>> {
        let after = match self.at.record {
            u32::MAX => self.at.index,
            _ => self.at.index.saturating_sub(1),
        };
        // Clients that connect to an idle node must not each take a turn in the hub.
        if after >= self.app.raft.view().index() {
            return Ok(Arc::new(Batch {
                after,
                last: after,
                has_more: false,
                notices: Vec::new(),
            }));
        }
        let is_of_keys = matches!(self.topic, Topic::Keys(_));
        let hub = if is_of_keys {
            &self.app.key_changes
        } else {
            &self.app.ledger_changes
        };
        hub.after(after, read_batch(&self.app, is_of_keys, after))
            .await
    }

    fn wanted<'b>(&self, batch: &'b Batch) -> impl Iterator<Item = &'b Notice> {
        batch.notices.iter().filter(|notice| {
            let is_of_topic = match &self.topic {
                Topic::Keys(prefix) => notice.subject.starts_with(prefix),
                Topic::Ledger(id) => id.as_ref().is_none_or(|id| *id == notice.subject),
            };
            is_of_topic && notice.at > self.at
        })
    }

    /// Returns the events in `batch` that the client lacks, and moves on to the end of the batch.
    fn take(&mut self, batch: &Batch) -> String {
        let mut text = String::new();
        for Notice { at, name, data, .. } in self.wanted(batch) {
            let _ = write!(text, "id: {at}\nevent: {name}\ndata: {data}\n\n");
        }
        self.at = end_of(batch.last);
        text
    }

    /// Adds the event `progress`, which tells the client that it has all changes up to a log index.
    fn end(&self, mut text: String) -> Bytes {
        let index = self.at.index;
        let _ = write!(
            text,
            "id: {index}\nevent: progress\ndata: {{\"index\":\"{index}\"}}\n\n"
        );
        text.into()
    }

    /// Waits for the next events. Returns `None` if the stream must end.
    async fn next(&mut self) -> Option<Bytes> {
        let due = Instant::now() + PROGRESS;
        while Instant::now() < due {
            if !self.app.raft.wait_applied(self.at.index + 1, due).await {
                break;
            }
            let batch = self.read().await.ok()?;
            let text = self.take(&batch);
            if !text.is_empty() {
                return Some(self.end(text));
            }
        }
        // On a node that is cut off, silence would look as if nothing had changed.
        let deadline = Instant::now() + self.app.silence_max;
        let terms = raft::ReadTerms {
            level: ReadLevel::Follower,
            local: true,
            age_max: self.needs_leader.then_some(PROGRESS),
            index_min: 0,
            patience: deadline,
            deadline,
        };
        self.app.raft.read_with(&terms).await.ok()?;
        Some(self.end(String::new()))
    }
}

/// Reads the changes of keys, or else those of the ledger, after the entry at `after`.
async fn read_batch(app: &Shared, is_of_keys: bool, after: u64) -> Result<Batch> {
    let view = app.raft.view();
    let read = blocking(move || {
        let applied = view.index();
        let found = match is_of_keys {
            true => view.key_changes(after)?,
            false => Some(view.ledger_changes(after)?),
        };
        Ok(match found {
            Some(found) => Ok(Batch {
                after,
                last: found.index,
                has_more: found.index < applied,
                notices: found.value.into_iter().map(notice).collect(),
            }),
            None => Err(view.history()?.floor),
        })
    });
    read.await?.map_err(|floor| {
        let detail = format!("this node has the changes of keys only after log index {floor}");
        let problem = Problem::new(Code::HistoryCompacted, detail);
        problem.with("oldest_index", floor.to_string()).into()
    })
}

fn notice((at, happened): (Position, Happened)) -> Notice {
    let of_transfer = |name, row: TransferRow| {
        let ledger = row.ledger.clone().unwrap_or_default();
        (name, ledger, to_raw_value(&Transfer::from(row)))
    };
    let (name, subject, data) = match happened {
        Happened::Put(row) => ("put", row.key.clone(), to_raw_value(&kv::record(row))),
        Happened::Deleted(key) => ("delete", key.clone(), to_raw_value(&json!({ "key": key }))),
        Happened::Ledger(row) => ("ledger", row.id.clone(), to_raw_value(&Ledger::from(row))),
        Happened::Account(row) => (
            "account",
            row.ledger.clone(),
            to_raw_value(&Account::from(row)),
        ),
        Happened::AccountChanged(row) => (
            "account_changed",
            row.ledger.clone(),
            to_raw_value(&Account::from(row)),
        ),
        Happened::Transfer(row) => match row.step.as_ref().map(|step| step.step) {
            None | Some(Step::Transfer) => of_transfer("transfer", row),
            Some(Step::Hold { .. }) => of_transfer("hold", row),
            Some(Step::Capture { .. }) => of_transfer("capture", row),
            Some(Step::Void { .. }) => of_transfer("void", row),
            Some(Step::Refund { .. }) => of_transfer("refund", row),
        },
        Happened::TransferChanged(row) => of_transfer("transfer_changed", row),
        Happened::Expired(row) => of_transfer("expired", row),
    };
    Notice {
        at,
        name,
        subject,
        data: data.expect("our own types are JSON"),
    }
}
