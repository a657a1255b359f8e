//! The endpoints that tell clients about changes: the watch of keys, and the feed of the ledger.
//!
//! The id of an event is the position of its record in the journal, which is the same on every node. A client that resumes after this id
//! therefore misses nothing and gets nothing twice. A stream has no way to report an error. It ends instead, and the client gets the error
//! when it resumes. After a restore, the id begins with the epoch: see [`Positions`].

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use quorate_client::api::events::{EventBody, EventPage, KeyLog, KeyState, WithPrevious};
use quorate_client::api::schema;
use quorate_machine::bound;
use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_machine::position::{Epoch, end_of, parse_event_id};
use quorate_machine::{KeyRange, KeyRow, Position, leading_text};
use quorate_raft::ReadLevel;
use quorate_storage::state::KeyChange;
use quorate_storage::state::{At, View};
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};

use crate::access::{Access, READ_ALL_LEDGERS, READ_KEYS, Scope};
use crate::app::Shared;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, JSON, Params, Place, Positions, READ_PARAMS, Response,
    Result, Rules, choose_media,
};
use crate::kv::form::{ESCAPED, KeyForm};
use crate::ledger::fact_body::{CLOSE, DIGEST, TIME_ZONE};
use crate::listener::{Endless, Phase};
use crate::openapi::Operation;
use crate::routes::Routes;
use crate::streams::Holder;
use crate::watch::batches::key_event;
use crate::watch::hub::Event;
use crate::watch::subscriber::{Form, PORTION_BYTES, PROGRESS, Portion, Size, Subscriber, Topic};

const EVENTS: &str = "text/event-stream";
const MADE: &[&str] = &[JSON, EVENTS];
/// Maximum number of changes of one key in a response.
const LOG_MAX: usize = 1000;
/// Header that makes nginx pass each event on at once.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

pub fn routes() -> Routes {
    let keys = "Events `put` have the record of the key, and events `delete` its `key`.";
    let ledger = "The events are `ledger`, `account`, `transfer`, `hold`, `adjust`, `capture`, `void`, `refund`, `expired`, \
        `account_changed` and `transfer_changed`. Each has `time`, `author` and `changes`, which never change, and in `data` its object as it is when the \
        node reads the event. `since` may also be a time, but not a day.";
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
                )
                .has_keys(),
        )
        .route(
            "GET /v1/kv-history/{*key}",
            Rules::read(READ_KEYS),
            log,
            Operation::new(
                "getKeyHistory",
                "kv",
                "List the last changes of a key",
                keys,
            )
            .reads()
            .path("key", "The key, percent-encoded.", schema::key())
            .has_keys()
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
            .reads_header(
                "Prefer",
                "With `closes`, each close has the event `close`, and the time zone that an existing ledger gets has the event `time_zone`. \
                 Their `days` give the dates of the earlier transfers without an own one. With `digests`, the digest of a close has the \
                 event `digest`. With `changes`, the data of a server-sent event is the whole event, as in a page.",
                schema::text(),
            )
            .query("ledger", "Only changes of this ledger.", schema::id())
            .query(
                "author",
                "Only events about the transfers that the token with this name has posted.",
                schema::text(),
            ),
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
            "The `id` of the last event that the client has, the `since` of a page of events or keys, or `0`. Store it as text. One from \
             before a restore gets 410 `history_changed`. The default is the present.",
            schema::text(),
        )
        .reads_header("Last-Event-ID", "Replaces `since`.", schema::text())
        .answers_also::<EventPage>(200, "The changes.", &[(EVENTS, schema::text())])
        .sends(&["X-Accel-Buffering"])
}

async fn watch(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&[&["since", "prefix", "prev", ESCAPED], READ_PARAMS].concat());
    let form = KeyForm::read(&mut params);
    let prefix = form.prefix(&mut params);
    call.check_access(Scope::Keys, Access::Read, leading_text(&prefix))?;
    let topic = Topic::Keys(KeyRange::starting_with(&prefix));
    follow(
        app,
        call,
        params,
        topic,
        Wishes {
            author: None,
            has_closes: false,
            has_digests: false,
            has_whole_events: false,
            form,
            epoch: Epoch::Unnamed,
        },
    )
    .await
}

async fn feed(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&[&["since", "ledger", "author"], READ_PARAMS].concat());
    let ledger = params.id("ledger").map(Into::into);
    let wishes = Wishes {
        author: params.get("author").map(Into::into),
        has_closes: call.prefers("closes"),
        has_digests: call.prefers("digests"),
        has_whole_events: call.prefers("changes"),
        form: KeyForm::Text,
        epoch: Epoch::Unnamed,
    };
    let topic = Topic::Ledger(app.ledger_changes.register(ledger));
    follow(app, call, params, topic, wishes).await
}

/// Which events of its topic a client gets, and in which form.
#[derive(Clone)]
struct Wishes {
    /// Only events about the transfers of this author are wanted.
    author: Option<Arc<str>>,
    /// A client must ask for closes, because a program can fail at an event that it does not expect.
    has_closes: bool,
    /// The same for their digests.
    has_digests: bool,
    /// A server-sent event has only one field for data, which has only the object unless the client asks for more.
    has_whole_events: bool,
    form: KeyForm,
    /// The beginning of the ids. It is renewed after each read, because a node can catch up or end an upgrade meanwhile.
    epoch: Epoch,
}

/// The place where a client begins.
#[derive(Clone, Copy, Debug)]
enum Since {
    Now,
    After(Epoch, Position),
    /// The first entry with at least this log time.
    Time(u64),
}

impl Since {
    /// Checks that the client continues in the history that it has seen so far.
    fn check(self, positions: Positions, topic: &Topic) -> Result<()> {
        // Every history begins with the log index 0.
        let Since::After(sent, Position { index: 1.., .. }) = self else {
            return Ok(());
        };
        let begin = match topic {
            Topic::Keys(_) => "List the keys again, and watch from the `since` of that list",
            Topic::Ledger(_) => {
                "Events that you have received may be lost: compare them with the books. Then begin at the time up to which the \
                 restore is complete, or at 0"
            }
        };
        let remedy = match positions.epoch {
            Epoch::Unnamed => begin.to_owned(),
            own @ Epoch::Named { .. } => format!(
                "{begin}. To begin after the log index N of the present history, write {own}N"
            ),
        };
        positions.check(sent, "the position", &remedy)
    }
}

fn read_since(call: &ClientRequest, params: &mut Params<'_>, topic: &Topic) -> Since {
    // A browser resumes with the same URL, so the header has precedence.
    let header = call.header("last-event-id", &mut params.problems);
    let (text, place) = match (header, params.get("since")) {
        (Some(text), _) => (text.into(), Place::Header("Last-Event-ID")),
        (None, Some(text)) => (text, Place::parameter("since")),
        (None, None) => return Since::Now,
    };
    if let (Topic::Ledger(_), Err(detail)) = (topic, bound::check_moment(&text)) {
        params.problems.add(place, Code::InvalidValue, detail);
        return Since::Now;
    }
    // The archived part of the journal has no times for changes of keys, so a gap could go unnoticed.
    let time = parse_time(&text).filter(|_| matches!(topic, Topic::Ledger(_)));
    let (epoch, at) = Epoch::split(&text);
    let since = parse_event_id(at)
        .ok()
        .map(|at| Since::After(epoch, at))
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
    mut wishes: Wishes,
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
    // The present history may never reach the position, so the check precedes the wait for it.
    since.check(app.positions(), &topic)?;
    let seen = match since {
        Since::After(_, at) => at.index,
        Since::Now | Since::Time(_) => 0,
    };
    let permit = app.permit(call, terms.after(seen)).await?;
    // A new node applies the log from its beginning, and may have passed a restore during that wait.
    since.check(app.positions(), &topic)?;
    let reader = permit.reader().clone();
    let index = reader.point(View::index);
    if let Topic::Ledger(interest) = &topic
        && let Some(id) = interest.as_deref()
        && reader.point(|view| view.ledger(id))?.value.is_none()
    {
        return Err(ApiError::absent(
            Code::LedgerNotFound,
            id,
            &permit.up_to(index),
        ));
    }
    let at = match since {
        Since::Now => end_of(index),
        Since::After(_, at) => at,
        Since::Time(time_ns) => {
            let first = reader
                .read(Cost::Short, move |view| Ok(view.entry_since(time_ns)?))
                .await?;
            end_of(
                first
                    .value
                    .map_or(first.index, |first| first.saturating_sub(1)),
            )
        }
    };
    let mut subscriber = Subscriber::new(app.clone(), topic, at);
    subscriber.wants_previous = wants_previous;
    subscriber.needs_leader = terms.level != ReadLevel::Follower;
    // The first changes are read before the response begins, so that a client that is too late gets an error response.
    let batch = subscriber.read().await?;
    wishes.epoch = app.positions().epoch;
    if batch.bytes() > SMALL_BYTES_MAX || (wants_previous && !batch.events.is_empty()) {
        reader.take_turn().await?;
    }
    let (events, last) = subscriber
        .take(
            batch,
            AsJson {
                wishes: wishes.clone(),
                message: |events, last, _| (events, last),
            },
        )
        .await?;
    // The node can have applied further entries while the changes were read.
    let index = index.max(last);
    if choose_media(&call.headers, MADE)? == JSON {
        let page = EventPage {
            events,
            since: format!("{}{last}", wishes.epoch),
            has_more: last < index,
        };
        return Ok(Response::json(&page).read(&permit.up_to(index)));
    }
    let first = event_text(&events, last, &wishes);
    let lot = app
        .watches
        .take(Holder::of_watch(call))
        .map_err(ApiError::Problem)?;
    let rest = stream::unfold(
        (subscriber, wishes, lot),
        |(mut subscriber, mut wishes, lot)| async move {
            Some((
                next_piece(&mut subscriber, &mut wishes).await.ok()?,
                (subscriber, wishes, lot),
            ))
        },
    );
    Ok(endless(app, EVENTS, first, rest).read(&permit.up_to(index)))
}

/// Returns a response with the piece `first` and then the `rest`. It ends when this node stops.
pub fn endless(
    app: &Shared,
    media: &'static str,
    first: Bytes,
    rest: impl Stream<Item = Bytes> + Send + 'static,
) -> Response {
    let mut phase = app.phase.clone();
    let stops = async move {
        drop(phase.wait_for(|phase| *phase > Phase::Serving).await);
    };
    let pieces = stream::iter([first]).chain(rest.take_until(stops));
    let mut response = Response::stream(media, Body::from_stream(pieces.map(Ok::<_, Infallible>)));
    response.response.extensions_mut().insert(Endless);
    response.header(BUFFERING, HeaderValue::from_static("no"))
}

/// Events as JSON.
struct AsJson<T> {
    wishes: Wishes,
    /// Makes a message of the events and the log index that they complete.
    message: fn(Vec<EventBody>, u64, &Wishes) -> T,
}

impl<T: Send + 'static> Form for AsJson<T> {
    type Message = T;

    fn wants(&self, event: &Event) -> bool {
        let Wishes {
            author,
            has_closes,
            has_digests,
            form,
            ..
        } = &self.wishes;
        if [CLOSE, TIME_ZONE].contains(&event.name) {
            return *has_closes;
        }
        if event.name == DIGEST {
            return *has_digests;
        }
        (author.is_none() || author.as_deref() == event.author.as_deref())
            && event.key().is_none_or(|key| form.shows(key))
    }

    fn ends_between(&self, size: Size, last: &Event, next: &Event) -> bool {
        // Pages and the event `progress` name whole entries.
        size.previous >= PORTION_BYTES && last.at.index < next.at.index
    }

    fn render(&self, portion: Portion<'_>) -> T {
        let changes = portion.changes.into_iter();
        let bodies = changes.map(|(event, previous)| {
            event_body(event, previous, self.wishes.form, self.wishes.epoch)
        });
        (self.message)(bodies.collect(), portion.end.index, &self.wishes)
    }
}

/// Waits for the next piece of a stream.
async fn next_piece(subscriber: &mut Subscriber, wishes: &mut Wishes) -> Result<Bytes> {
    let due = Instant::now() + PROGRESS;
    while Instant::now() < due {
        if subscriber.skip_to_changes() {
            let batch = subscriber.read().await?;
            wishes.epoch = subscriber.epoch();
            let form = AsJson {
                wishes: wishes.clone(),
                message: |events, last, wishes| {
                    (!events.is_empty()).then(|| event_text(&events, last, wishes))
                },
            };
            if let Some(text) = subscriber.take(batch, form).await? {
                return Ok(text);
            }
        } else {
            subscriber.wait(due).await;
        }
    }
    subscriber.check_leader().await?;
    subscriber.skip_to_changes();
    wishes.epoch = subscriber.epoch();
    Ok(event_text(&[], subscriber.index(), wishes))
}

/// Returns `events` as text. The event `progress` follows, which tells the client that it has all changes up to the log `index`.
fn event_text(events: &[EventBody], index: u64, wishes: &Wishes) -> Bytes {
    let mut text = String::new();
    for body in events {
        let whole = wishes.has_whole_events.then(|| to_raw_value(body));
        let whole = whole.transpose().expect("our own types are JSON");
        let (id, event, data) = (&body.id, &body.event, whole.as_ref().unwrap_or(&body.data));
        let _ = write!(text, "id: {id}\nevent: {event}\ndata: {data}\n\n");
    }
    let epoch = wishes.epoch;
    let _ = write!(
        text,
        "id: {epoch}{index}\nevent: progress\ndata: {{\"index\":\"{index}\"}}\n\n"
    );
    text.into()
}

fn event_body(event: &Event, previous: Option<KeyRow>, form: KeyForm, epoch: Epoch) -> EventBody {
    let data = match (&event.change, previous) {
        (Some(change), None) if form == KeyForm::Text => event
            .data
            .get_or_init(|| key_data(change, None, form))
            .clone(),
        (Some(change), previous) => key_data(change, previous, form),
        (None, _) => event.data.get().cloned().unwrap_or_default(),
    };
    let fact = event.fact.as_deref();
    EventBody {
        id: format!("{epoch}{}", event.at),
        event: event.name.into(),
        data,
        time: fact.map(|fact| fact.time.clone()),
        author: fact.and_then(|fact| fact.author.clone()),
        changes: fact.map(|fact| fact.changes.clone()),
        unknown: fact.map(|fact| fact.unknown.clone()).unwrap_or_default(),
    }
}

/// Returns the object of the event for a change of a key that `form` shows.
fn key_data(change: &KeyChange, previous: Option<KeyRow>, form: KeyForm) -> Box<RawValue> {
    let state = match &change.new {
        Some(row) => form.record(row.clone()).map(KeyState::Written),
        None => form
            .text(change.key.clone())
            .map(|key| KeyState::Removed { key }),
    };
    let state = state.expect("the form shows the key");
    let data = match previous.and_then(|row| form.record(row)) {
        None => to_raw_value(&state),
        // The fields of such an event are sorted by name, as those of a JSON value are.
        Some(prev) => to_raw_value(&json!(WithPrevious { state, prev })),
    };
    data.expect("our own types are JSON")
}

async fn log(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&[&["limit", ESCAPED], READ_PARAMS].concat());
    let form = KeyForm::read(&mut params);
    let key = form.key_after(call, "/v1/kv-history/")?.into_owned();
    let terms = call.read_terms(&mut params);
    let limit = params.digits("limit", 1..=LOG_MAX, "a number from 1 to 1000");
    params.problems.finish()?;
    call.check_access(Scope::Keys, Access::Read, leading_text(&key))?;
    let permit = app.permit(call, terms).await?;
    let (bytes_max, epoch) = (app.limits.page_bytes_max, app.positions().epoch);
    let (log, shown) = permit
        .single(Cost::Long, move |view| {
            let found = view.key_log(&key, limit.unwrap_or(LOG_MAX / 10), bytes_max)?;
            let (changes, since) = found.value;
            let mut events = Vec::with_capacity(changes.len());
            for (at, change) in changes {
                let mut event = event_body(&key_event(at, change), None, form, epoch);
                if let Some(provenance) = view.provenance(at)? {
                    event.time = Some(rfc3339(provenance.time_ns));
                    event.author = provenance.author;
                }
                events.push(event);
            }
            let since = format!("{epoch}{since}");
            Ok(At {
                index: found.index,
                value: KeyLog { events, since },
            })
        })
        .await?;
    Ok(Response::json(&log).read(&shown))
}
