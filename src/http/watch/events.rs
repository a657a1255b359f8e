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
use futures_util::{Stream, StreamExt, stream};
use quorate_client::api::events::{EventBody, EventPage, KeyLog, KeyState, WithPrevious};
use quorate_client::api::kv::Record;
use quorate_client::api::ledgers::Ledger;
use quorate_client::api::schema;
use quorate_machine::calendar::parse_time;
use quorate_machine::position::{end_of, parse_event_id};
use quorate_machine::{Fault, KeyRange, KvRow, Position, Step};
use quorate_raft::ReadLevel;
use quorate_storage::state::{KeyChange, StateChange, TransferRow, View};
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use tokio_util::task::AbortOnDropHandle;

use crate::access::{Access, READ_ALL_LEDGERS, READ_KEYS, Scope};
use crate::app::{Shared, blocking};
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{
    ApiError, ClientRequest, Code, JSON, Params, Place, Problem, Purpose, READ_PARAMS, Response,
    Result, Rules, Turn, choose_media,
};
use crate::kv::keys;
use crate::ledger::ledgers::account_body;
use crate::ledger::transfer_row::transfer_body;
use crate::listener::{Endless, Phase};
use crate::openapi::Operation;
use crate::routes::Routes;
use crate::streams::{Holder, Lot};
use crate::watch::hub::{Batch, Event, Interest, Subjects};

const EVENTS: &str = "text/event-stream";
const MADE: &[&str] = &[JSON, EVENTS];
/// Maximum time between two events of a stream.
const PROGRESS: Duration = Duration::from_secs(5);
/// Size of the previous values after which the other changes of a batch come without them, in bytes.
const PREVIOUS_BYTES_MAX: usize = 16 << 20;
/// Maximum size of rendered events that the limit on watches already allows for, in bytes.
const UNCOUNTED_BYTES_MAX: usize = 4 << 10;
/// Maximum number of changes of one key in a response.
const LOG_MAX: usize = 1000;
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
            about("watchKeys", "kv", "Follow the changes of keys", keys)
                .query(
                    "prefix",
                    "Only keys that start with this prefix.",
                    schema::text(),
                )
                .query(
                    "prev",
                    "Adds `prev`, the record before the change, if the node still has it.",
                    schema::flag(),
                ),
        )
        .route(
            "GET /v1/kv-history/{*key}",
            Rules::read(READ_KEYS),
            log,
            Operation::new(
                "getKeyHistory",
                "kv",
                "List the last changes of a key",
                format!("The node reads its whole journal. {keys}"),
            )
            .reads()
            .path("key", "The key, percent-encoded.", schema::key())
            .query(
                "limit",
                "The maximum number of changes. The default is 100.",
                schema::integer(1, LOG_MAX),
            )
            .answers::<KeyLog>(200, "The changes."),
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

/// The changes that a client follows.
#[derive(Clone, Debug)]
pub enum Topic {
    /// Those of these keys.
    Keys(KeyRange),
    /// Those of the ledger with this id, or of all ledgers.
    Ledger(Interest),
}

async fn watch(app: &Shared, call: &ClientRequest) -> Result {
    let params = call.params(&[&["since", "prefix", "prev"], READ_PARAMS].concat());
    let prefix = params.get("prefix").unwrap_or_default().into_owned();
    call.check_access(Scope::Keys, Access::Read, &prefix)?;
    follow(app, call, params, Topic::Keys(KeyRange::prefix(&prefix))).await
}

async fn feed(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&[&["since", "ledger"], READ_PARAMS].concat());
    let ledger = params.id("ledger").map(Into::into);
    follow(
        app,
        call,
        params,
        Topic::Ledger(app.ledger_changes.register(ledger)),
    )
    .await
}

/// The place where a client begins.
#[derive(Clone, Copy, Debug)]
enum Since {
    Now,
    After(Position),
    /// The first entry with at least this log time.
    Time(u64),
}

fn read_since(call: &ClientRequest, params: &mut Params<'_>, topic: &Topic) -> Since {
    // A browser resumes with the same URL, so the header has precedence.
    let header = call.header("last-event-id", &mut params.problems);
    let (text, place) = match (header, params.get("since")) {
        (Some(text), _) => (text.into(), Place::Header("Last-Event-ID")),
        (None, Some(text)) => (text, Place::parameter("since")),
        (None, None) => return Since::Now,
    };
    // The archived part of the journal has no times for changes of keys, so a gap could go unnoticed.
    let time = parse_time(&text).filter(|_| matches!(topic, Topic::Ledger(_)));
    let since = parse_event_id(&text)
        .ok()
        .map(Since::After)
        .or(time.map(Since::Time));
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
    let wants_previous = params.choice(
        "prev",
        Code::InvalidValue,
        &["false", "true"],
        [false, true],
    ) == Some(true);
    params.problems.finish()?;
    let seen = match since {
        Since::After(at) => at.index,
        Since::Now | Since::Time(_) => 0,
    };
    let permit = app.permit(terms.after(seen)).await?;
    let view = app.raft.view();
    let index = view.index();
    if let Topic::Ledger(interest) = &topic
        && let Some(id) = interest.as_deref()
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
    let mut subscriber = Subscriber {
        app: app.clone(),
        topic,
        at,
        wants_previous,
        needs_leader: terms.level != ReadLevel::Follower,
    };
    // The first changes are read before the answer begins, so that a client that is too late gets an error response.
    let batch = subscriber.read().await?;
    if batch.bytes() > SMALL_BYTES_MAX || (wants_previous && !batch.events.is_empty()) {
        app.take_turn(call).await?;
    }
    let events = subscriber.take(&batch, event_bodies).await?;
    if choose_media(&call.headers, MADE)? == JSON {
        let page = EventPage {
            events,
            since: batch.last.to_string(),
            has_more: batch.last < index,
        };
        return Ok(Response::json(&page).read(index, &permit));
    }
    let first = event_text(&events, batch.last);
    let rest = stream::unfold(subscriber, |mut subscriber| async move {
        Some((subscriber.next().await.ok()?, subscriber))
    });
    let lot = app
        .watches
        .take(Holder::of(&call.caller))
        .map_err(ApiError::Problem)?;
    Ok(endless(app, lot, EVENTS, first, rest).read(index, &permit))
}

/// Returns an answer with the piece `first` and then the `rest`. It ends when this node stops, and keeps `lot` until then.
pub fn endless(
    app: &Shared,
    lot: Lot,
    media: &'static str,
    first: Bytes,
    rest: impl Stream<Item = Bytes> + Send + 'static,
) -> Response {
    let mut phase = app.phase.clone();
    let stops = async move {
        drop(phase.wait_for(|phase| *phase > Phase::Serving).await);
        drop(lot);
    };
    let pieces = stream::iter([first]).chain(rest.take_until(stops));
    let mut answer = Response::stream(media, Body::from_stream(pieces.map(Ok::<_, Infallible>)));
    answer.response.extensions_mut().insert(Endless);
    answer.header(BUFFERING, HeaderValue::from_static("no"))
}

/// A client that follows changes.
pub struct Subscriber {
    pub app: Shared,
    pub topic: Topic,
    /// The client has all changes up to this position.
    pub at: Position,
    /// Set if the client also wants the keys as they were before their changes.
    pub wants_previous: bool,
    /// Set if the stream must end when this node has lost touch with the leader.
    pub needs_leader: bool,
}

impl Subscriber {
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
                subjects: None,
                events: Vec::new(),
            }));
        }
        let is_of_keys = matches!(self.topic, Topic::Keys(_));
        let (hub, wanted) = match &self.topic {
            Topic::Keys(_) => (&self.app.key_changes, None),
            Topic::Ledger(id) => (&self.app.ledger_changes, id.as_deref()),
        };
        let read = |subjects| read_batch(self.app.raft.view(), is_of_keys, after, subjects);
        // The box keeps a waiting stream small.
        Box::pin(hub.after(after, wanted, read)).await
    }

    /// Returns the time by which a client must get a sign of life.
    pub fn due() -> Instant {
        Instant::now() + PROGRESS
    }

    /// Waits for the next changes, but only until `due`.
    ///
    /// # Errors
    /// If the stream must end.
    pub async fn wait(&self, due: Instant) -> Result<Option<Arc<Batch>>> {
        if Instant::now() < due && self.app.raft.wait_applied(self.at.index + 1, due).await {
            return self.read().await.map(Some);
        }
        // On a partitioned node, silence would look as if nothing had changed.
        let deadline = Instant::now() + self.app.silence_max;
        let terms = quorate_raft::ReadTerms {
            level: ReadLevel::Follower,
            local: true,
            age_max: self.needs_leader.then_some(PROGRESS),
            index_min: 0,
            patience: deadline,
            deadline,
        };
        self.app.raft.read_with(&terms).await?;
        Ok(None)
    }

    /// Passes the changes in `batch` that the client lacks to `render`, and moves on to the end of the batch. Large changes are rendered
    /// in a turn.
    pub async fn take<T: Send + 'static>(
        &mut self,
        batch: &Arc<Batch>,
        render: impl FnOnce(Changes<'_>) -> T + Send + 'static,
    ) -> Result<T> {
        let is_wanted = |place: &usize| {
            let event = &batch.events[*place];
            let is_of_topic = match &self.topic {
                Topic::Keys(range) => range.contains(&event.subject),
                Topic::Ledger(id) => id.as_deref().is_none_or(|id| id == event.subject),
            };
            is_of_topic && event.at > self.at
        };
        let places: Vec<usize> = (0..batch.events.len()).filter(is_wanted).collect();
        let wanted = places.iter().map(|place| &batch.events[*place]);
        let bytes: usize = wanted.clone().map(|event| event.data.get().len()).sum();
        let wants_previous = self.wants_previous;
        self.at = end_of(batch.last);
        if places.is_empty() || (bytes <= SMALL_BYTES_MAX && !wants_previous) {
            return Ok(render(wanted.map(|event| (event, None)).collect()));
        }
        let (view, batch) = (self.app.raft.view(), batch.clone());
        let work = move || {
            let mut changes =
                Vec::from_iter(places.iter().map(|place| (&batch.events[*place], None)));
            let previous_bytes = if wants_previous {
                add_previous(&view, &mut changes)?
            } else {
                0
            };
            Ok((render(changes), bytes + previous_bytes))
        };
        // The box keeps a waiting stream small.
        Box::pin(in_turn(self.app.clone(), work)).await
    }

    /// Waits for the next events.
    async fn next(&mut self) -> Result<Bytes> {
        let due = Subscriber::due();
        while let Some(batch) = self.wait(due).await? {
            let last = batch.last;
            let render = move |changes: Changes<'_>| {
                (!changes.is_empty()).then(|| event_text(&event_bodies(changes), last))
            };
            if let Some(text) = self.take(&batch, render).await? {
                return Ok(text);
            }
        }
        Ok(event_text(&[], self.at.index))
    }
}

/// Changes for a client. Each comes with the previous state of its key, if the client wants that and this node still has it.
pub type Changes<'b> = Vec<(&'b Event, Option<KvRow>)>;

/// Returns `events` as text. The event `progress` follows, which tells the client that it has all changes up to the log `index`.
fn event_text(events: &[EventBody], index: u64) -> Bytes {
    let mut text = String::new();
    for EventBody { id, event, data } in events {
        let _ = write!(text, "id: {id}\nevent: {event}\ndata: {data}\n\n");
    }
    let _ = write!(
        text,
        "id: {index}\nevent: progress\ndata: {{\"index\":\"{index}\"}}\n\n"
    );
    text.into()
}

/// Reads the keys as they were before these `changes`, up to [`PREVIOUS_BYTES_MAX`]. Returns their memory, in bytes.
fn add_previous(view: &View, changes: &mut Changes<'_>) -> Result<usize, Fault> {
    let (mut value_bytes, mut other_bytes) = (0, 0);
    for (event, previous) in changes {
        if value_bytes < PREVIOUS_BYTES_MAX
            && let Some(change) = &event.change
            && let Ok(Some(row)) = view.previous(change, 0)?
        {
            value_bytes += row.value.len();
            other_bytes += size_of::<KvRow>() + row.key.len();
            *previous = Some(row);
        }
    }
    Ok(value_bytes + other_bytes)
}

/// Runs `work`, which returns a result and its size, in a turn. It gets a task of its own, because the stream of a client that does not
/// read is not polled, and would keep the turn. For the same reason, the result is counted until the caller takes it.
async fn in_turn<T: Send + 'static>(
    app: Shared,
    work: impl FnOnce() -> Result<(T, usize), Fault> + Send + 'static,
) -> Result<T> {
    if Turn::current().is_some() {
        return Ok(work()?.0);
    }
    let task = tokio::spawn(async move {
        let turn = app.budget.turn().await;
        let (result, bytes) = blocking(move || {
            let _turn = turn;
            work()
        })
        .await?;
        let mut share = app.budget.share();
        // Thousands of small shares would take the room of small writes, so this one counts as large.
        if bytes > UNCOUNTED_BYTES_MAX
            && !share.cover(bytes.max(SMALL_BYTES_MAX + 1), Purpose::Stream)
        {
            return Err(ApiError::from(app.budget.exhausted()));
        }
        Ok((result, share))
    });
    let finished = AbortOnDropHandle::new(task).await;
    let (result, _share) =
        finished.map_err(|_| ApiError::new(Code::ShuttingDown, "this node stops"))??;
    Ok(result)
}

fn event_bodies(changes: Changes<'_>) -> Vec<EventBody> {
    let bodies = changes
        .into_iter()
        .map(|(event, previous)| event_body(event, previous));
    bodies.collect()
}

fn event_body(event: &Event, previous: Option<KvRow>) -> EventBody {
    let data = event.change.as_ref().zip(previous);
    let data = data.and_then(|(change, previous)| key_data(change, Some(previous)).ok());
    EventBody {
        id: event.at.to_string(),
        event: event.name.into(),
        data: data.unwrap_or_else(|| event.data.clone()),
    }
}

/// Returns the object of the event for a change of a key.
fn key_data(change: &KeyChange, previous: Option<KvRow>) -> serde_json::Result<Box<RawValue>> {
    let state = match &change.new {
        Some(row) => KeyState::Written(row.clone().into()),
        None => KeyState::Removed {
            key: change.key.clone(),
        },
    };
    match previous.map(Record::from) {
        None => to_raw_value(&state),
        // The fields of such an event are sorted by name, as those of a JSON value are.
        Some(prev) => to_raw_value(&json!(WithPrevious { state, prev })),
    }
}

async fn log(app: &Shared, call: &ClientRequest) -> Result {
    let key = keys::key_after(call, "/v1/kv-history/")?.into_owned();
    let mut params = call.params(&[&["limit"], READ_PARAMS].concat());
    let terms = call.read_terms(&mut params);
    let limit = params.digits("limit", 1..=LOG_MAX, "a number from 1 to 1000");
    params.problems.finish()?;
    call.check_access(Scope::Keys, Access::Read, &key)?;
    let permit = app.permit(terms).await?;
    app.take_turn(call).await?;
    let (view, bytes_max) = (app.raft.view(), app.limits.page_bytes_max);
    let found =
        blocking(move || view.kv_log(&key, limit.unwrap_or(LOG_MAX / 10), bytes_max)).await?;
    let (changes, since) = found.value;
    let event = |(at, change)| event_body(&event_of((at, StateChange::Key(change))), None);
    let log = KeyLog {
        events: changes.into_iter().map(event).collect(),
        since: since.to_string(),
    };
    Ok(Response::json(&log).read(found.index, &permit))
}

/// Reads the changes of keys, or else those of the ledgers in `subjects`, after the entry at `after`.
async fn read_batch(view: View, is_of_keys: bool, after: u64, subjects: Subjects) -> Result<Batch> {
    let read = blocking(move || {
        let applied = view.index();
        let found = match is_of_keys {
            true => view.key_changes(after)?,
            false => Some(view.changes_of_ledgers(after, subjects.as_ref())?),
        };
        Ok(match found {
            Some(found) => Ok(Batch {
                after,
                last: found.index,
                has_more: found.index < applied,
                subjects,
                events: found.value.into_iter().map(event_of).collect(),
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

fn event_of((at, state_change): (Position, StateChange)) -> Event {
    let of_transfer = |name, row: TransferRow| {
        let ledger = row.ledger.clone().unwrap_or_default();
        (name, ledger, to_raw_value(&transfer_body(row)))
    };
    let mut change = None;
    let (name, subject, data) = match state_change {
        StateChange::Key(of_key) => {
            let name = if of_key.new.is_some() {
                "put"
            } else {
                "delete"
            };
            let of_key = change.insert(Arc::new(of_key));
            (name, of_key.key.clone(), key_data(of_key, None))
        }
        StateChange::Ledger(row) => ("ledger", row.id.clone(), to_raw_value(&Ledger::from(row))),
        StateChange::Account(row) => (
            "account",
            row.ledger.clone(),
            to_raw_value(&account_body(row)),
        ),
        StateChange::AccountChanged(row) => (
            "account_changed",
            row.ledger.clone(),
            to_raw_value(&account_body(row)),
        ),
        StateChange::Transfer(row) => match row.step.as_ref().map(|step| step.step) {
            None | Some(Step::Transfer) => of_transfer("transfer", row),
            Some(Step::Hold { .. }) => of_transfer("hold", row),
            Some(Step::Capture { .. }) => of_transfer("capture", row),
            Some(Step::Void { .. }) => of_transfer("void", row),
            Some(Step::Refund { .. }) => of_transfer("refund", row),
        },
        StateChange::TransferChanged(row) => of_transfer("transfer_changed", row),
        StateChange::Expired(row) => of_transfer("expired", row),
    };
    Event {
        at,
        name,
        subject,
        data: data.expect("our own types are JSON"),
        change,
    }
}
