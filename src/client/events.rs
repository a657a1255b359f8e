//! Follows the changes of keys or of the ledger, from one node to the next.

use std::time::Duration;

use bytes::BytesMut;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde::Serialize;
use serde_json::Value;
use tokio::time::timeout;

use super::Client;
use super::answer::Error;
use super::pool::Content;
use super::request::{Ask, LEVEL};

/// A node sends an event at least every five seconds. After this time without data, the client asks another one.
const SILENCE_MAX: Duration = Duration::from_secs(12);

/// A change, or the news that the client has all changes up to a log index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Event {
    /// Position in the log. A later watch can begin after it, on any node.
    pub id: String,
    /// Kind of the event, such as `put` or `transfer`. `progress` follows the changes of whole log entries, and is repeated while nothing
    /// changes.
    #[serde(rename = "event")]
    pub name: String,
    /// The object that has changed.
    pub data: Value,
}

impl Event {
    /// Returns true if the event is not a change.
    pub fn is_progress(&self) -> bool {
        self.name == "progress"
    }

    fn parse(bytes: &[u8]) -> Option<Event> {
        let text = std::str::from_utf8(bytes).ok()?;
        let field = |name| text.split('\n').find_map(|line| line.strip_prefix(name));
        Some(Event {
            id: field("id: ")?.to_owned(),
            name: field("event: ")?.to_owned(),
            data: serde_json::from_str(field("data: ")?).ok()?,
        })
    }
}

/// Changes in the order of the log, each of them once.
#[derive(Debug)]
pub struct Events {
    client: Client,
    ask: Ask,
    since: Option<String>,
    /// The address of the node that sends the events, and its answer.
    stream: Option<(String, Incoming)>,
    /// Bytes that do not form a whole event yet, and how many of them are known not to end one.
    unread: (BytesMut, usize),
}

impl Client {
    /// Follows the changes of the keys that start with `prefix`. `since` is the id of an event or a log index, such as the one of a list.
    /// Without it, the changes begin with the first call of [`Events::next`].
    pub fn watch(&self, prefix: &str, since: Option<&str>) -> Events {
        self.events(
            Ask::get("/v1/kv-watch").param("prefix", Some(prefix)),
            since,
        )
    }

    /// Follows the changes of one ledger, or of all. `since` is as in [`Client::watch`], or a time.
    pub fn feed(&self, ledger: Option<&str>, since: Option<&str>) -> Events {
        self.events(Ask::get("/v1/feed").param("ledger", ledger), since)
    }

    fn events(&self, ask: Ask, since: Option<&str>) -> Events {
        let ask = ask.param(LEVEL, Some(self.options.level.name()));
        Events {
            client: self.clone(),
            ask: ask.header("accept", "text/event-stream"),
            since: since.map(str::to_owned),
            stream: None,
            unread: Default::default(),
        }
    }
}

impl Events {
    /// Waits for the next event. If a node fails, another one continues after the last event.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if no node answers in time. The next call then tries again. A rejection with the code `history_compacted`
    /// or `history_archived` means that the node no longer has the next change.
    pub async fn next(&mut self) -> Result<Event, Error> {
        loop {
            if let Some(bytes) = self.split() {
                let unreadable = || Error::Protocol("it is not an event".to_owned());
                let event = Event::parse(&bytes).ok_or_else(unreadable)?;
                self.since = Some(event.id.clone());
                return Ok(event);
            }
            let Some((address, body)) = &mut self.stream else {
                self.stream = Some(self.connect().await?);
                continue;
            };
            match timeout(SILENCE_MAX, body.frame()).await {
                Ok(Some(Ok(frame))) => {
                    self.unread
                        .0
                        .extend_from_slice(&frame.into_data().unwrap_or_default());
                }
                _ => {
                    self.client.whom.failed(address, None);
                    (self.stream, self.unread) = Default::default();
                }
            }
        }
    }

    async fn connect(&self) -> Result<(String, Incoming), Error> {
        let ask = self.ask.clone().param("since", self.since.as_deref());
        let (response, address, _) = self.client.call(&ask, true).await?;
        match response.into_body() {
            Content::Stream(body) => Ok((address, body)),
            Content::Whole(_) => Err(Error::Protocol("it has no events".to_owned())),
        }
    }

    /// Takes the bytes of the next event, if all of them have arrived.
    fn split(&mut self) -> Option<BytesMut> {
        let (bytes, searched) = &mut self.unread;
        let mut pairs = bytes[*searched..].windows(2);
        let Some(end) = pairs.position(|pair| pair == b"\n\n") else {
            *searched = bytes.len().saturating_sub(1);
            return None;
        };
        Some(bytes.split_to(std::mem::take(searched) + end + 2))
    }
}
