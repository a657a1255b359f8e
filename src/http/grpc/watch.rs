//! A call that has many watches. They take turns.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{AbortHandle, Abortable, BoxFuture, abortable};
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use quorate_etcd::watch_request::RequestUnion;
use quorate_etcd::{WatchCreateRequest, WatchRequest, WatchResponse};
use quorate_storage::state::At;
use tonic::{Code, Status};

use super::call::{Messages, Sender, interrupted};
use super::frames::Received;
use crate::etcd::method::unsigned;
use crate::etcd::watch::{NO_WATCH, Opened, Update, Watch, present, refused, response_at};
use crate::streams::{Holder, Lot};

/// Maximum number of watches in one call.
const WATCHES_MAX: usize = 10_000;

/// The state that the call keeps for one watch.
struct Known {
    /// Ends the wait for the next update, and thus the watch.
    end: Option<AbortHandle>,
    /// The client has all changes up to this revision.
    revision: u64,
    /// The first wanted revision, or 0.
    start: u64,
    wants_progress: bool,
    /// Counts the watch for its connection. The watch counts itself for the token and the node.
    _lot: Lot,
}

impl Known {
    /// Returns whether the client may hear of the progress. It resumes after that revision, which must not be before its start.
    fn has_begun(&self) -> bool {
        self.revision + 1 >= self.start
    }
}

/// A watch with its next update.
struct Updated {
    id: i64,
    watch: Box<Watch>,
    update: Option<Update>,
}

/// A request for progress that has no response yet.
struct Progress {
    /// The watches that have not reached the revision of that moment.
    behind: BTreeSet<i64>,
    /// Set if the client has asked again. If that moved the goal, steady writes would keep it out of reach.
    is_repeated: bool,
}

struct Watches {
    sender: Sender,
    /// The requests, until the client has sent its last one.
    requests: Option<Messages<Received<WatchRequest>>>,
    watches: BTreeMap<i64, Known>,
    updates: FuturesUnordered<Abortable<BoxFuture<'static, Updated>>>,
    /// The update that must come before anything else.
    continued: Option<BoxFuture<'static, Updated>>,
    next_id: i64,
    progress: Option<Progress>,
    /// The revision of the node at the last request for progress.
    goal: tokio::sync::watch::Sender<At<u64>>,
    /// Responses that must be sent before any further event.
    notices: Vec<WatchResponse>,
}

/// Returns the responses to `requests`.
pub fn watches(
    sender: Sender,
    requests: Messages<Received<WatchRequest>>,
) -> Messages<WatchResponse> {
    let watches = Watches {
        sender,
        requests: Some(requests),
        watches: BTreeMap::new(),
        updates: FuturesUnordered::new(),
        continued: None,
        next_id: 0,
        progress: None,
        goal: tokio::sync::watch::Sender::new(At { index: 0, value: 0 }),
        notices: Vec::new(),
    };
    let responses = stream::try_unfold(watches, |mut watches| async move {
        // Java's client closes a watch by cancelling it and ending its own half of the call.
        while watches.requests.is_some() || !watches.watches.is_empty() {
            if let Some(response) = watches.step().await? {
                return Ok(Some((response, watches)));
            }
        }
        Ok(None)
    });
    responses.boxed()
}

impl Watches {
    /// Handles the next request or update. Returns the response for the client, if there is one.
    async fn step(&mut self) -> Result<Option<WatchResponse>, Status> {
        if let Some(continued) = self.continued.take() {
            return self.pass(continued.await);
        }
        if let Some(notice) = self.notices.pop() {
            return Ok(Some(notice));
        }
        if let Some(progress) = self.progress.take_if(|progress| progress.behind.is_empty()) {
            self.notices = self.notices();
            if progress.is_repeated {
                self.ask_for_progress()?;
            }
            return Ok(None);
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
            Some(updated) = self.updates.next() => match updated {
                Ok(updated) => self.pass(updated),
                Err(_cancelled) => Ok(None),
            },
            else => Err(interrupted()),
        }
    }

    fn response(&self, watch_id: i64, revision: u64) -> WatchResponse {
        WatchResponse {
            watch_id,
            ..response_at(self.sender.origin.service.app(), revision)
        }
    }

    fn present(&self) -> Result<At<u64>, Status> {
        present(self.sender.origin.service.app()).map_err(|_| interrupted())
    }

    /// Returns the responses to a request for progress. A client resumes after the revision of such a
    /// response, so a watch must get its own one. One serves them all if they have the same revision.
    fn notices(&self) -> Vec<WatchResponse> {
        let first = self.watches.values().next();
        let first = first.map_or(self.goal.borrow().value, |watch| watch.revision);
        if self
            .watches
            .values()
            .all(|watch| watch.has_begun() && watch.revision == first)
        {
            return vec![self.response(NO_WATCH, first)];
        }
        let begun = self.watches.iter().filter(|(_, watch)| watch.has_begun());
        begun
            .map(|(id, watch)| self.response(*id, watch.revision))
            .collect()
    }

    fn ask_for_progress(&mut self) -> Result<(), Status> {
        if let Some(progress) = &mut self.progress {
            progress.is_repeated = true;
            return Ok(());
        }
        let goal = self.present()?;
        let behind = self
            .watches
            .iter()
            .filter(|(_, watch)| watch.revision < goal.value);
        self.progress = Some(Progress {
            behind: behind.map(|(id, _)| *id).collect(),
            is_repeated: false,
        });
        self.goal.send_replace(goal);
        Ok(())
    }

    fn pass(
        &mut self,
        Updated { id, watch, update }: Updated,
    ) -> Result<Option<WatchResponse>, Status> {
        // If a watch ends by itself, the client must resume all of them, perhaps on another node.
        let update = update.ok_or_else(interrupted)?;
        // The check follows the read, so the access list is never older than the events.
        if !self.sender.origin.is_still(&watch.caller) {
            return Err(interrupted());
        }
        let known = self.watches.get_mut(&id).ok_or_else(interrupted)?;
        known.revision = watch.revision();
        if let Some(progress) = &mut self.progress
            && known.revision >= self.goal.borrow().value
        {
            progress.behind.remove(&id);
        }
        let response = match update {
            Update::Response(response) => Some(WatchResponse {
                watch_id: id,
                ..response
            }),
            Update::Quiet if known.wants_progress && known.has_begun() => {
                Some(self.response(id, watch.revision()))
            }
            Update::Quiet | Update::Reached => None,
        };
        if response.as_ref().is_some_and(|response| response.canceled) {
            self.remove(id);
        } else {
            self.follow(id, watch);
        }
        Ok(response)
    }

    /// Begins to wait for the next update of a watch.
    fn follow(&mut self, id: i64, mut watch: Box<Watch>) {
        let must_continue = watch.must_continue();
        let updated = async move {
            let update = watch.next().await;
            Updated { id, watch, update }
        };
        if must_continue {
            self.continued = Some(updated.boxed());
        } else if let Some(known) = self.watches.get_mut(&id) {
            let (updated, end) = abortable(updated.boxed());
            known.end = Some(end);
            self.updates.push(updated);
        }
    }

    fn remove(&mut self, id: i64) {
        if let Some(progress) = &mut self.progress {
            progress.behind.remove(&id);
        }
        if let Some(end) = self.watches.remove(&id).and_then(|known| known.end) {
            end.abort();
        }
    }

    async fn handle(&mut self, request: &WatchRequest) -> Result<Option<WatchResponse>, Status> {
        match &request.request_union {
            Some(RequestUnion::CreateRequest(create)) => self.create(create).await.map(Some),
            Some(RequestUnion::ProgressRequest(_)) => self.ask_for_progress().map(|()| None),
            Some(RequestUnion::CancelRequest(cancel))
                if self.watches.contains_key(&cancel.watch_id) =>
            {
                self.remove(cancel.watch_id);
                Ok(Some(WatchResponse {
                    canceled: true,
                    ..self.response(cancel.watch_id, self.present()?.value)
                }))
            }
            Some(RequestUnion::CancelRequest(_)) | None => Ok(None),
        }
    }

    async fn create(&mut self, create: &WatchCreateRequest) -> Result<WatchResponse, Status> {
        let asked = Some(create.watch_id).filter(|id| *id != 0);
        if asked.is_some_and(|id| self.watches.contains_key(&id)) {
            return Ok(refused(
                "mvcc: duplicate watch ID provided on the WatchStream".to_owned(),
            ));
        }
        if self.watches.len() >= WATCHES_MAX {
            return Ok(refused(format!(
                "the watches of this call have reached their limit of {WATCHES_MAX}"
            )));
        }
        let origin = &self.sender.origin;
        let holders = vec![Holder::Connection(origin.remote.address)];
        let lot = match origin.service.app().watches.take(holders) {
            Ok(lot) => lot,
            Err(full) => return Ok(refused(full.detail)),
        };
        let Opened { created, watch } = match self.sender.read(create).await {
            Err(full) if full.code() == Code::ResourceExhausted => {
                return Ok(refused(full.message().to_owned()));
            }
            Err(denied) if denied.code() == Code::PermissionDenied => {
                let why = denied.message();
                return Ok(refused(format!(
                    "rpc error: code = PermissionDenied desc = {why}"
                )));
            }
            opened => opened?,
        };
        let Some(mut watch) = watch else {
            return Ok(created);
        };
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        let watch_id = asked.unwrap_or(self.next_id);
        self.next_id += i64::from(asked.is_none());
        let known = Known {
            end: None,
            revision: watch.revision(),
            start: unsigned(create.start_revision),
            wants_progress: create.progress_notify,
            _lot: lot,
        };
        self.watches.insert(watch_id, known);
        watch.report_progress(self.goal.subscribe());
        self.follow(watch_id, watch);
        Ok(WatchResponse {
            watch_id,
            ..created
        })
    }
}
