//! Follows the changes of keys or of the ledger, from one node to the next.

use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use quorate_machine::bound;
use quorate_machine::position::Epoch;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::timeout;

use super::Client;
use super::accounts::AccountState;
use super::answer::{Error, parsed};
use super::pool::Content;
use super::request::{Ask, LEVEL};
use super::session::{SESSION_HEADER, Session};
use super::transactions::TransferState;
use crate::api::events::{EventBody, EventPage};
use crate::api::history::ObjectChange;
use crate::api::kv::Record;
use crate::api::ledgers::Ledger;
use crate::api::sums::{CloseEvent, DigestEvent};
use crate::api::text;

/// A node sends an event at least every five seconds. After this time without data, the client asks another one.
const SILENCE_MAX: Duration = Duration::from_secs(12);

/// A change, or the news that the client has all changes up to a log index. [`Event::kind`] tells
/// which. An event is serialized as the JSON of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Event {
    /// Position in the log. A later watch can begin after it, on any node. Store it as text.
    pub id: String,
    /// The name of the kind, as the node sent it.
    #[serde(rename = "event")]
    pub name: String,
    /// The object that has changed, as the node sent it.
    pub data: Value,
    /// Log time of the change, as RFC 3339. The feed and the history of a key have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,
    /// Beside `time`: the name of the token that has made the change, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The changes, as the node sent them.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub changes: Value,
    /// What the cluster has not recorded or cannot read, such as `author` or `before.credit_limit`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
}

impl From<EventBody> for Event {
    fn from(body: EventBody) -> Event {
        let changes = body.changes.map(|text| serde_json::from_str(text.get()));
        Event {
            id: body.id,
            name: body.event.into_owned(),
            data: serde_json::from_str(body.data.get()).unwrap_or_default(),
            time: body.time,
            author: body.author,
            changes: changes.and_then(Result::ok).unwrap_or_default(),
            unknown: body.unknown,
        }
    }
}

/// The kind of an event, with its object. The feed shows each object as it is when the node reads
/// the event. [`Event::changes`] has the values at the time of the event.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum EventKind {
    /// A key was written.
    Put(Record),
    /// A key was deleted.
    #[non_exhaustive]
    Delete {
        /// The key.
        key: String,
    },
    /// A ledger was created.
    Ledger(Ledger),
    /// An account was opened.
    Account(AccountState),
    /// An account was changed.
    AccountChanged(AccountState),
    /// An ordinary transfer was posted.
    Transfer(TransferState),
    /// Money was reserved.
    Hold(TransferState),
    /// A hold was raised or lowered, or its end was moved.
    Adjust(TransferState),
    /// Held money was moved.
    Capture(TransferState),
    /// Held money was released.
    Void(TransferState),
    /// Money was moved back.
    Refund(TransferState),
    /// A hold has ended by itself.
    Expired(TransferState),
    /// The metadata of a transfer was changed.
    TransferChanged(TransferState),
    /// Days of a ledger were closed, which can change the dates of transfers: see [`Events::with_closes`].
    Close(CloseEvent),
    /// A close has got its digest: see [`Events::with_digests`].
    Digest(DigestEvent),
    /// No change. It follows the changes of whole log entries, and is repeated while nothing changes.
    #[non_exhaustive]
    Progress {
        /// The subscriber has all changes up to this log index.
        index: u64,
    },
    /// A kind that only a newer node knows.
    Other,
}

#[derive(Deserialize)]
struct DeletedKey {
    key: String,
}

#[derive(Deserialize)]
struct Progress {
    #[serde(with = "text")]
    index: u64,
}

impl Event {
    /// Decodes the kind of the event and its object.
    ///
    /// # Errors
    /// [`Error::Protocol`] if the object does not have the format of its kind.
    pub fn kind(&self) -> Result<EventKind, Error> {
        Ok(match self.name.as_str() {
            "put" => EventKind::Put(self.object()?),
            "delete" => EventKind::Delete {
                key: self.object::<DeletedKey>()?.key,
            },
            "ledger" => EventKind::Ledger(self.object()?),
            "account" => EventKind::Account(self.object()?),
            "account_changed" => EventKind::AccountChanged(self.object()?),
            "transfer" => EventKind::Transfer(self.object()?),
            "hold" => EventKind::Hold(self.object()?),
            "adjust" => EventKind::Adjust(self.object()?),
            "capture" => EventKind::Capture(self.object()?),
            "void" => EventKind::Void(self.object()?),
            "refund" => EventKind::Refund(self.object()?),
            "expired" => EventKind::Expired(self.object()?),
            "transfer_changed" => EventKind::TransferChanged(self.object()?),
            "close" => EventKind::Close(self.object()?),
            "digest" => EventKind::Digest(self.object()?),
            "progress" => EventKind::Progress {
                index: self.object::<Progress>()?.index,
            },
            _ => EventKind::Other,
        })
    }

    /// Decodes what an event of the feed has set and replaced. This never changes. Other events have none.
    ///
    /// # Errors
    /// [`Error::Protocol`] if the changes do not have their format.
    pub fn changes(&self) -> Result<Option<Vec<ObjectChange>>, Error> {
        self.decode(&self.changes)
    }

    fn object<'a, T: Deserialize<'a>>(&'a self) -> Result<T, Error> {
        self.decode(&self.data)
    }

    fn decode<'a, T: Deserialize<'a>>(&self, part: &'a Value) -> Result<T, Error> {
        T::deserialize(part).map_err(|why| Error::Protocol(format!("the event {}: {why}", self.id)))
    }

    /// Returns true if the event is not a change.
    pub fn is_progress(&self) -> bool {
        self.name == "progress"
    }
}

/// Reads server-sent events, in every form that the HTML standard permits. A proxy can add comments or change the line ends.
#[derive(Debug, Default)]
struct Parser {
    unread: BytesMut,
    /// The number of unread bytes that are known not to end a line.
    searched: usize,
    /// Set if the last line ended with a carriage return, to which a line feed may still belong.
    follows_return: bool,
    id: Option<String>,
    name: Option<String>,
    data: Option<String>,
}

impl Parser {
    /// Takes the next event, if all of it has arrived. Every event of a node has an id, a name and data.
    fn event(&mut self) -> Result<Option<EventBody>, Error> {
        let unreadable = || Error::Protocol("it is not an event".to_owned());
        while let Some(line) = self.line() {
            let line = std::str::from_utf8(&line).map_err(|_| unreadable())?;
            let line = line.trim_start_matches('\u{feff}');
            if !line.is_empty() {
                self.read_field(line);
            } else if let (Some(id), Some(name), Some(data)) =
                (self.id.take(), self.name.take(), self.data.take())
            {
                // A change of the feed is a whole event. A change of a key and a progress have only their object.
                if let Ok(whole) = serde_json::from_str(&data) {
                    return Ok(Some(whole));
                }
                let data = serde_json::from_str(&data).map_err(|_| unreadable())?;
                return Ok(Some(EventBody {
                    id,
                    event: name.into(),
                    data,
                    time: None,
                    author: None,
                    changes: None,
                    unknown: Vec::new(),
                }));
            }
        }
        Ok(None)
    }

    fn read_field(&mut self, line: &str) {
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "id" => self.id = Some(value.to_owned()),
            "event" => self.name = Some(value.to_owned()),
            "data" => self.data.get_or_insert_default().extend([value, "\n"]),
            _ => {}
        }
    }

    fn line(&mut self) -> Option<BytesMut> {
        let first = *self.unread.first()?;
        if std::mem::take(&mut self.follows_return) && first == b'\n' {
            self.unread.advance(1);
        }
        let mut rest = self.unread[self.searched..].iter();
        let Some(end) = rest.position(|byte| matches!(byte, b'\r' | b'\n')) else {
            self.searched = self.unread.len();
            return None;
        };
        let line = self
            .unread
            .split_to(std::mem::take(&mut self.searched) + end);
        self.follows_return = self.unread.get_u8() == b'\r';
        Some(line)
    }
}

/// Changes in the order of the log, each of them once.
#[derive(Debug)]
pub struct Events {
    client: Client,
    ask: Ask,
    /// The kinds of events that a feed has only on request.
    preferred: Vec<&'static str>,
    since: Option<String>,
    /// The address of the node that sends the events, and its answer.
    stream: Option<(String, Incoming)>,
    parser: Parser,
    /// Names the lineage that `since` belongs to. Another call can take the client into that of a restored cluster.
    session: Option<Session>,
}

impl Client {
    /// Follows the changes of the keys that start with `prefix`. `since` is the id of an event, or the
    /// [`watch_since`](crate::answer::Page::watch_since) of a list. Without it, the changes begin with the first call of [`Events::next`].
    pub fn watch(&self, prefix: &str, since: Option<&str>) -> Events {
        self.events(
            self.in_form(Ask::get("/v1/kv-watch").param("prefix", Some(prefix))),
            since,
        )
    }

    /// Follows the changes of one ledger, or of all. `since` is as in [`Client::watch`], or a time.
    pub fn feed(&self, ledger: Option<&str>, since: Option<&str>) -> Events {
        let ask = Ask::get("/v1/feed").param("ledger", ledger);
        let ask = ask.checked(since.map_or(Ok(()), bound::check_moment));
        self.events(ask.header("prefer", "changes"), since)
    }

    /// Returns the epoch that turns a log index of the present history into a position of the feed.
    #[doc(hidden)]
    pub async fn feed_epoch(&self) -> Result<Epoch, Error> {
        let response = self.ask(&Ask::read("/v1/feed", self.options.level)).await?;
        let page: EventPage = response.decode().map_err(Error::Protocol)?;
        Ok(Epoch::split(&page.since).0)
    }

    fn events(&self, ask: Ask, since: Option<&str>) -> Events {
        let ask = ask.param(LEVEL, Some(self.options.level.name()));
        Events {
            client: self.clone(),
            ask: ask.header("accept", "text/event-stream"),
            preferred: Vec::new(),
            since: since.map(str::to_owned),
            stream: None,
            parser: Parser::default(),
            session: None,
        }
    }
}

impl Events {
    /// Limits a feed to the transfers that the token with this name has posted. Call it before the
    /// first [`Events::next`].
    pub fn author(mut self, name: &str) -> Events {
        self.ask = self.ask.param("author", Some(name));
        self
    }

    /// Adds the events `close` and `time_zone` to a feed. Call it before the first [`Events::next`].
    pub fn with_closes(self) -> Events {
        self.preferring("closes")
    }

    /// Adds the events `digest` to a feed. Call it before the first [`Events::next`].
    pub fn with_digests(self) -> Events {
        self.preferring("digests")
    }

    /// A header replaces an earlier one with its name, so the new one repeats all preferences.
    fn preferring(mut self, events: &'static str) -> Events {
        self.preferred.push(events);
        let all = format!("changes, {}", self.preferred.join(", "));
        self.ask = self.ask.header("prefer", all);
        self
    }

    /// Accepts only the lineage of `session`. By default, the first answer decides.
    pub fn within(mut self, session: Session) -> Events {
        self.session = Some(session);
        self
    }

    /// Waits for the next event. If a node fails, another one continues after the last event.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if no node answers in time. The next call then tries again. A rejection with the code `history_compacted`
    /// or `history_archived` means that the node no longer has the next change, and `history_changed` that the cluster was restored
    /// after the last event. Earlier events may then be lost, so compare your data with the cluster, and begin anew.
    pub async fn next(&mut self) -> Result<Event, Error> {
        self.next_body().await.map(Event::from)
    }

    /// Does the same as [`Events::next`], but leaves the objects of the event as text.
    #[doc(hidden)]
    pub async fn next_body(&mut self) -> Result<EventBody, Error> {
        loop {
            if let Some(event) = self.parser.event()? {
                self.since = Some(event.id.clone());
                return Ok(event);
            }
            let Some((address, body)) = &mut self.stream else {
                self.stream = Some(self.connect().await?);
                continue;
            };
            match timeout(SILENCE_MAX, body.frame()).await {
                Ok(Some(Ok(frame))) => {
                    self.parser
                        .unread
                        .extend_from_slice(&frame.into_data().unwrap_or_default());
                }
                _ => {
                    self.client.whom.failed(address, None);
                    (self.stream, self.parser) = Default::default();
                }
            }
        }
    }

    async fn connect(&mut self) -> Result<(String, Incoming), Error> {
        let mut ask = self.ask.clone().param("since", self.since.as_deref());
        if let Some(session) = self.session {
            ask = ask.header(SESSION_HEADER, session.to_string());
        }
        let (response, address, _) = self.client.call(&ask, true).await?;
        self.session = parsed(response.headers(), SESSION_HEADER).or(self.session);
        match response.into_body() {
            Content::Stream(body) => Ok((address, body)),
            Content::Whole(_) => Err(Error::Protocol("it has no events".to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(name: &str, data: &str) -> Event {
        let text = format!("id: 7.0\nevent: {name}\ndata: {data}\n\n");
        let mut parser = Parser {
            unread: text.as_bytes().into(),
            ..Parser::default()
        };
        parser.event().unwrap().unwrap().into()
    }

    #[test]
    fn a_newer_kind_or_field_is_no_error_but_a_wrong_object_is() {
        let newer = event("dispute", "[]").kind();
        assert!(matches!(newer, Ok(EventKind::Other)), "{newer:?}");
        let deleted = event("delete", r#"{"key": "a", "newer": 1}"#).kind();
        assert!(matches!(deleted, Ok(EventKind::Delete { key }) if key == "a"));
        let wrong = event("refund", r#"{"key": "a"}"#).kind();
        assert!(matches!(wrong, Err(Error::Protocol(_))), "{wrong:?}");
    }
}
