//! One watch of etcd: its start, its events, and the revision that it has reached.

use std::time::Instant;

use bytes::Bytes;
use futures_util::future::OptionFuture;
use quorate_etcd::event::EventType;
use quorate_etcd::watch_create_request::FilterType;
use quorate_etcd::{KeyValue, Message, WatchCreateRequest, WatchResponse};
use quorate_machine::position::end_of;
use quorate_machine::{Fault, KEY_LEN_MAX, KeyRange, KeyRow};
use quorate_raft::ReadLevel;
use quorate_storage::state::{At, KeyChange, View, When};
use tokio::sync::watch::Receiver;

use super::error::error;
use super::method::{
    EtcdMethod, READ, ReadMethod, catch_up, header, key_range, key_value, known, unsigned,
};
use crate::access::{Access, Caller, Scope};
use crate::app::{Served, Shared};
use crate::core::{ApiError, ClientRequest, Code, Cost, Purpose, Result, Share, deadline};
use crate::streams::{Holder, Lot};
use crate::watch::hub::Event;
use crate::watch::subscriber::{
    Form, PORTION_BYTES, PREVIOUS_BYTES_MAX, PROGRESS, Portion, Size, Subscriber, Topic,
};

/// The id in a response that belongs to no single watch.
pub const NO_WATCH: i64 = -1;

/// The response to a request for a watch.
pub struct Opened {
    pub created: WatchResponse,
    /// The watch, unless it was refused.
    pub watch: Option<Box<Watch>>,
}

/// A watch. Its responses have no id, which the front adds.
pub struct Watch {
    /// The permissions with which it was created.
    pub caller: Caller,
    subscriber: Subscriber,
    filter: Filter,
    /// The client has all changes up to this revision.
    revision: u64,
    /// A response that comes before the changes from the journal, with its memory.
    first: Option<(WatchResponse, Share)>,
    is_within_revision: bool,
    /// The end of the present interval without events.
    due: Instant,
    /// The revision of the node at the end of the last such interval, until the watch has reached it.
    quiet_until: Option<At<u64>>,
    /// The revision of the node at each request for progress.
    requests: Option<Receiver<At<u64>>>,
    /// The last of these, until the watch has reached it.
    requested: Option<At<u64>>,
    _lot: Lot,
}

/// A report of a watch to its call.
pub enum Update {
    /// Events, or the cancellation after which the watch must be dropped.
    Response(WatchResponse),
    /// An interval has passed without events.
    Quiet,
    /// The watch has reached the revision of a request for progress.
    Reached,
}

/// Returns the response for a watch that was not created.
pub fn refused(why: String) -> WatchResponse {
    WatchResponse {
        header: Some(Default::default()),
        watch_id: NO_WATCH,
        created: true,
        canceled: true,
        cancel_reason: why,
        ..Default::default()
    }
}

/// Returns a response with only a header. As it is, it tells a client that it has all changes up to `revision`.
pub fn response_at(app: &Served, revision: u64) -> WatchResponse {
    WatchResponse {
        header: header(app, revision),
        ..Default::default()
    }
}

fn compacted_before(app: &Served, revision: u64) -> WatchResponse {
    WatchResponse {
        canceled: true,
        compact_revision: revision.cast_signed(),
        ..response_at(app, 0)
    }
}

/// Returns the revision of this node.
pub fn present(app: &Served) -> Result<At<u64>> {
    let At { index, value } = app.state.point(|view| view.counter())?;
    let value = value.map_or(1, |counter| counter.revision);
    Ok(At { index, value })
}

impl ReadMethod for WatchCreateRequest {
    type Response = Opened;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/watch", READ);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Opened> {
        let mut range = key_range(&self.key, &self.range_end);
        let filters = self.filters.iter().map(|filter| known(*filter, "filters"));
        let filters: Vec<FilterType> = filters.collect::<Result<_>>()?;
        call.check_access(Scope::Keys, Access::Read, range.start())?;
        let counter = catch_up(app, call, ReadLevel::Leader).await?;
        if range.from >= range.to {
            let created = WatchResponse {
                header: header(app, counter.revision),
                ..refused("mvcc: watcher range is empty".to_owned())
            };
            return Ok(Opened {
                created,
                watch: None,
            });
        }
        let lot = app.watches.take(Holder::of_watch(call));
        let lot = lot.map_err(|full| error(tonic::Code::ResourceExhausted, &full.detail))?;
        // The watch keeps its bounds, and further bytes do not change their order with any key.
        for bound in [&mut range.from, &mut range.to] {
            bound.truncate(KEY_LEN_MAX + 1);
            bound.shrink_to_fit();
        }
        let start = match self.start_revision {
            0 => counter.revision + 1,
            start => unsigned(start),
        };
        let filter = Filter {
            start,
            wants_puts: !filters.contains(&FilterType::Noput),
            wants_deletes: !filters.contains(&FilterType::Nodelete),
            wants_fragments: self.fragment,
        };
        // At this revision, the node may have to read the whole range.
        let cost = if start == counter.compacted {
            Cost::Long
        } else {
            Cost::Short
        };
        let (reader, keys) = (app.state.reader_for(call, deadline(call)), range.clone());
        let found = reader
            .read(cost, move |view| Ok(Start::find(view, &keys, start)?))
            .await?;
        let first = if start < found.compacted {
            Some(compacted_before(app, found.compacted))
        } else if filter.wants_puts && !found.puts.is_empty() {
            let events = found.puts.into_iter().map(|row| quorate_etcd::Event {
                kv: Some(key_value(row)),
                ..Default::default()
            });
            Some(WatchResponse {
                events: events.collect(),
                ..response_at(app, start)
            })
        } else {
            None
        };
        // A client that does not read would keep this response in memory.
        let mut share = app.budget.share();
        if !share.cover(
            first.as_ref().map_or(0, Message::encoded_len),
            Purpose::Stream,
        ) {
            return Err(app.budget.exhausted().into());
        }
        let mut subscriber = Subscriber::new(app.clone(), Topic::Keys(range), end_of(found.after));
        subscriber.wants_previous = self.prev_kv;
        let watch = Watch {
            caller: call.caller.clone(),
            subscriber,
            filter,
            revision: counter.revision.min(start.saturating_sub(1)).max(1),
            first: first.map(|first| (first, share)),
            is_within_revision: false,
            due: Instant::now() + PROGRESS,
            quiet_until: None,
            requests: None,
            requested: None,
            _lot: lot,
        };
        Ok(Opened {
            created: WatchResponse {
                created: true,
                ..response_at(app, counter.revision)
            },
            watch: Some(Box::new(watch)),
        })
    }
}

/// The place of a revision in the journal.
struct Start {
    /// The log index after which a watch reads.
    after: u64,
    /// The oldest revision at which a watch can begin.
    compacted: u64,
    /// The writes of the revision, if they have left the journal.
    puts: Vec<KeyRow>,
}

impl Start {
    fn find(view: &View, keys: &KeyRange, start: u64) -> Result<Start, Fault> {
        let ((after, is_complete), counter) = view.revision_start(start)?;
        let (mut compacted, mut puts) =
            (counter.map_or(0, |counter| counter.compacted), Vec::new());
        // Clients begin at the revision of their last read, even if nothing has changed for days. Like etcd, a node then still
        // knows the writes of this revision from the keys themselves. Removals leave no trace there.
        let only_wrote = counter.is_none_or(|counter| counter.only_wrote(compacted));
        if !is_complete && start == compacted && !only_wrote {
            compacted += 1;
        } else if !is_complete && start == compacted && start > 1 {
            let scanned = view.scan_keys(keys, When::Revision(start), &mut |row| {
                puts.extend(Some(row).filter(|row| row.revisions.modified == start));
                true
            })?;
            compacted += u64::from(scanned.is_err());
        }
        Ok(Start {
            after,
            compacted,
            puts,
        })
    }
}

impl Watch {
    /// Returns the revision up to which the client has all changes.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns whether the next response follows at once, and no other may come before it. Clients
    /// join only fragments that are adjacent, and a first response must not wait in memory.
    pub fn must_continue(&self) -> bool {
        self.is_within_revision || self.first.is_some()
    }

    /// Makes the watch report when it has reached each further revision in `requests`.
    pub fn report_progress(&mut self, requests: Receiver<At<u64>>) {
        self.requests = Some(requests);
    }

    /// Waits for the next update. Returns `None` if the client must resume, perhaps on another node.
    pub async fn next(&mut self) -> Option<Update> {
        match self.advance().await {
            Ok(update) => Some(update),
            Err(ApiError::Problem(problem)) if problem.code == Code::HistoryCompacted => {
                let app = &self.subscriber.app;
                let compacted = app
                    .state
                    .point(|view| view.counter())
                    .ok()?
                    .value?
                    .compacted;
                (self.revision < compacted)
                    .then(|| Update::Response(compacted_before(app, compacted + 1)))
            }
            Err(_) => None,
        }
    }

    async fn advance(&mut self) -> Result<Update> {
        if let Some((first, _share)) = self.first.take() {
            if !first.canceled {
                self.revision = self.filter.start;
            }
            return Ok(Update::Response(first));
        }
        loop {
            if Instant::now() >= self.due {
                self.subscriber.check_leader().await?;
                self.quiet_until
                    .get_or_insert(present(&self.subscriber.app)?);
                self.due = Instant::now() + PROGRESS;
            }
            let has_changes = self.subscriber.skip_to_changes();
            if !self.is_within_revision
                && let Some(update) = self.progress()
            {
                return Ok(update);
            }
            if !has_changes && !self.is_within_revision {
                self.wait().await;
            } else if let Some(response) = self.take_events().await? {
                (self.due, self.quiet_until) = (Instant::now() + PROGRESS, None);
                return Ok(Update::Response(response));
            }
        }
    }

    /// Moves on to a revision of the node once no change before it is missing. Most revisions have
    /// no event for this watch, so the events cannot tell that.
    fn progress(&mut self) -> Option<Update> {
        if let Some(requests) = &mut self.requests
            && requests.has_changed().unwrap_or(false)
        {
            self.requested = Some(*requests.borrow_and_update());
        }
        let is_reached = |goal: &mut At<u64>| goal.index <= self.subscriber.index();
        let (goal, update) = match self.requested.take_if(is_reached) {
            Some(goal) => (goal, Update::Reached),
            None => (self.quiet_until.take_if(is_reached)?, Update::Quiet),
        };
        self.revision = self.revision.max(goal.value);
        Some(update)
    }

    async fn wait(&mut self) {
        let goal = self.requested.or(self.quiet_until);
        let reached = goal.map(|goal| self.subscriber.app.key_watches.reach(goal.index));
        let requested = async {
            let requests = self.requests.as_mut()?;
            requests.changed().await.ok()?;
            Some(*requests.borrow_and_update())
        };
        tokio::select! {
            () = self.subscriber.wait(self.due) => {}
            Some(()) = OptionFuture::from(reached) => {}
            Some(goal) = requested => self.requested = Some(goal),
        }
    }

    /// Reads the next changes. Returns the wanted ones, if there are any.
    async fn take_events(&mut self) -> Result<Option<WatchResponse>> {
        let batch = self.subscriber.read().await?;
        let mut response = self.subscriber.take(batch, self.filter).await?;
        self.is_within_revision = response.fragment;
        let Some(last) = response.events.last().and_then(|event| event.kv.as_ref()) else {
            return Ok(None);
        };
        let last = unsigned(last.mod_revision);
        self.revision = self
            .revision
            .max(last.saturating_sub(response.fragment.into()));
        response.header = header(&self.subscriber.app, last.max(self.revision));
        Ok(Some(response))
    }
}

/// Decides what the responses of a watch contain.
#[derive(Clone, Copy)]
struct Filter {
    /// The first wanted revision.
    start: u64,
    wants_puts: bool,
    wants_deletes: bool,
    wants_fragments: bool,
}

impl Form for Filter {
    type Message = WatchResponse;

    fn wants(&self, event: &Event) -> bool {
        event.change.as_ref().is_some_and(|change| {
            let wants_kind = if change.new.is_some() {
                self.wants_puts
            } else {
                self.wants_deletes
            };
            wants_kind && change.revision >= self.start
        })
    }

    fn ends_between(&self, size: Size, last: &Event, next: &Event) -> bool {
        if self.wants_fragments || !share_revision(last, next) {
            size.total >= PORTION_BYTES
        } else {
            // The previous values of one removal can be larger than the memory.
            size.previous >= PREVIOUS_BYTES_MAX
        }
    }

    fn render(&self, portion: Portion<'_>) -> WatchResponse {
        let around_end = portion.changes.last().zip(portion.next);
        let fragment = around_end.is_some_and(|((last, _), next)| share_revision(last, next));
        let changes = portion.changes.into_iter();
        let events = changes
            .filter_map(|(event, previous)| Some(event_of(event.change.as_ref()?, previous)));
        WatchResponse {
            events: events.collect(),
            fragment,
            ..Default::default()
        }
    }
}

fn share_revision(one: &Event, other: &Event) -> bool {
    let revision = |event: &Event| event.change.as_ref().map(|change| change.revision);
    // All changes from before the first revision have the same number.
    one.at.index == other.at.index && revision(one) == revision(other)
}

fn event_of(change: &KeyChange, previous: Option<KeyRow>) -> quorate_etcd::Event {
    let (kind, kv) = match &change.new {
        Some(row) => (EventType::Put, key_value(row.clone())),
        None => {
            let removed = KeyValue {
                key: Bytes::from(change.key.clone()),
                mod_revision: change.revision.cast_signed(),
                ..Default::default()
            };
            (EventType::Delete, removed)
        }
    };
    quorate_etcd::Event {
        r#type: kind.into(),
        kv: Some(kv),
        prev_kv: previous.map(key_value),
    }
}
