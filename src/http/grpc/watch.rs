//! A call that has many watches. Each of them is a watch of the gateway, and they take turns.

use std::collections::BTreeMap;

use futures_util::stream::{self, AbortHandle, BoxStream, SelectAll};
use futures_util::{StreamExt, TryStreamExt};
use serde_json::{Value, json};

use super::call::{DENIED, EXHAUSTED, Messages, Sender, Status, next, number};
use super::frames::Requests;
use crate::streams::{Holder, Lot};

/// Maximum number of watches in one call.
const WATCHES_MAX: usize = 10_000;

/// One watch.
struct Watch {
    end: AbortHandle,
    /// The client has all changes up to this revision.
    revision: i64,
    /// The first wanted revision, or 0.
    start: i64,
    wants_progress: bool,
    /// Counts the watch for its connection. The gateway counts it for the token and the node.
    _lot: Lot,
}

impl Watch {
    /// Returns whether the client may hear of the progress. It resumes after that revision, which must not be before its start.
    fn has_begun(&self) -> bool {
        self.revision + 1 >= self.start
    }
}

struct Watches {
    sender: Sender,
    /// The requests, until the client has sent its last one.
    requests: Option<Requests>,
    watches: BTreeMap<i64, Watch>,
    messages: SelectAll<BoxStream<'static, Result<(i64, Value), Status>>>,
    next_id: i64,
    /// The header at the time of a request for progress, until all watches have reached its revision.
    progress: Option<Value>,
    /// Answers that must be sent before any further event.
    notices: Vec<Value>,
}

/// Returns the answers to `requests`.
pub fn watches(sender: Sender, requests: Requests) -> Messages {
    let watches = Watches {
        sender,
        requests: Some(requests),
        watches: BTreeMap::new(),
        messages: SelectAll::new(),
        next_id: 0,
        progress: None,
        notices: Vec::new(),
    };
    let answers = stream::try_unfold(watches, |mut watches| async move {
        // Java's client closes a watch by cancelling it and ending its own half of the call.
        while watches.requests.is_some() || !watches.watches.is_empty() {
            if let Some(answer) = watches.step().await? {
                return Ok(Some((answer, watches)));
            }
        }
        Ok(None)
    });
    answers.boxed()
}

/// Returns the answers to a request for progress. A client resumes after the revision of such an answer, so a watch must get its own one.
/// One answer with the id -1 serves them all if they have the same revision.
fn notices(watches: &BTreeMap<i64, Watch>, header: &Value) -> Vec<Value> {
    let notice = |id: i64, revision: i64| {
        let mut header = header.clone();
        header["revision"] = revision.to_string().into();
        json!({ "header": header, "watch_id": id.to_string() })
    };
    let first = watches.values().next();
    let first = first.map_or(number(&header["revision"]), |watch| watch.revision);
    if watches
        .values()
        .all(|watch| watch.has_begun() && watch.revision == first)
    {
        return vec![notice(-1, first)];
    }
    let begun = watches.iter().filter(|(_, watch)| watch.has_begun());
    begun
        .map(|(id, watch)| notice(*id, watch.revision))
        .collect()
}

impl Watches {
    /// Handles the next request or message. Returns the answer for the client, if there is one.
    async fn step(&mut self) -> Result<Option<Value>, Status> {
        let watches = &self.watches;
        let is_reached = |header: &mut Value| {
            let revision = number(&header["revision"]);
            watches.values().all(|watch| watch.revision >= revision)
        };
        if let Some(header) = self.progress.take_if(is_reached) {
            self.notices.extend(notices(watches, &header));
        }
        if let Some(notice) = self.notices.pop() {
            return Ok(Some(notice));
        }
        let request = async { Some(self.requests.as_mut()?.next().await) };
        tokio::select! {
            Some(request) = request => match request {
                Some(request) => self.handle(&request?.message).await,
                None => {
                    self.requests = None;
                    Ok(None)
                }
            },
            Some(message) = self.messages.next() => message.map(|(id, message)| self.pass(id, message)),
            else => Err(Status::interrupted()),
        }
    }

    fn pass(&mut self, id: i64, mut message: Value) -> Option<Value> {
        let watch = self.watches.get_mut(&id)?;
        watch.revision = number(&message["header"]["revision"]);
        if message["canceled"] == true {
            self.watches.remove(&id)?.end.abort();
        } else if message["events"].is_null() && !(watch.wants_progress && watch.has_begun()) {
            return None;
        }
        message["watch_id"] = id.to_string().into();
        Some(message)
    }

    async fn handle(&mut self, request: &Value) -> Result<Option<Value>, Status> {
        if let Some(create) = request.get("create_request") {
            return self.create(create.clone()).await.map(Some);
        }
        let header = self.sender.ask("maintenance/status", &json!({})).await?["header"].take();
        if request.get("progress_request").is_some() {
            self.progress = Some(header.clone());
        }
        let id = request
            .get("cancel_request")
            .map(|cancel| cancel["watch_id"].as_i64().unwrap_or(0));
        Ok(id
            .and_then(|id| self.watches.remove_entry(&id))
            .map(|(id, watch)| {
                watch.end.abort();
                json!({ "header": header, "watch_id": id.to_string(), "canceled": true })
            }))
    }

    async fn create(&mut self, mut create: Value) -> Result<Value, Status> {
        let refused = |why: &str| json!({ "header": {}, "watch_id": "-1", "created": true, "canceled": true, "cancel_reason": why });
        let asked = create["watch_id"].as_i64().filter(|id| *id != 0);
        if asked.is_some_and(|id| self.watches.contains_key(&id)) {
            return Ok(refused(
                "mvcc: duplicate watch ID provided on the WatchStream",
            ));
        }
        if self.watches.len() >= WATCHES_MAX {
            return Ok(refused(&format!(
                "the watches of this call have reached their limit of {WATCHES_MAX}"
            )));
        }
        let origin = &self.sender.origin;
        let lot = match origin
            .service
            .watches()
            .take(vec![Holder::Connection(origin.remote.address)])
        {
            Ok(lot) => lot,
            Err(full) => return Ok(refused(&full.detail)),
        };
        // A request for progress needs the progress of every watch.
        let wants_progress = std::mem::replace(&mut create["progress_notify"], true.into()) == true;
        let mut messages = match self
            .sender
            .open("watch", &json!({ "create_request": create }))
            .await
        {
            Err(Status(EXHAUSTED, why)) => return Ok(refused(&why)),
            Err(Status(DENIED, why)) => {
                return Ok(refused(&format!(
                    "rpc error: code = PermissionDenied desc = {why}"
                )));
            }
            opened => opened?,
        };
        let mut created = next(&mut messages).await?;
        if created["canceled"] == true {
            return Ok(created);
        }
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        let id = asked.unwrap_or(self.next_id);
        self.next_id += i64::from(asked.is_none());
        // If a watch ends by itself, the client must resume all of them, perhaps on another node.
        let messages = messages.chain(stream::iter([Err(Status::interrupted())]));
        let (messages, end) = stream::abortable(messages.map_ok(move |message| (id, message)));
        self.messages.push(messages.boxed());
        let start = create["start_revision"].as_i64().unwrap_or(0);
        let revision = match start {
            0 => number(&created["header"]["revision"]),
            _ => 0,
        };
        self.watches.insert(
            id,
            Watch {
                end,
                revision,
                start,
                wants_progress,
                _lot: lot,
            },
        );
        created["watch_id"] = id.to_string().into();
        Ok(created)
    }
}
