//! Watches of etcd. A request creates one watch, whose messages are lines of JSON.

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::position::end_of;
use quorate_machine::{Counter, KEY_LEN_MAX, KvRow};
use quorate_storage::state::{At, KeyChange, When};
use serde_json::{Value, json};

use super::message::{
    EXHAUSTED, Message, UNIMPLEMENTED, body, catch_up, encoded, error, key_value, object,
    with_header,
};
use crate::access::{Access, Scope};
use crate::app::{Shared, blocking};
use crate::core::{ClientRequest, JSON, Response, Result};
use crate::streams::Holder;
use crate::watch::events::{Changes, Subscriber, Topic, endless};
use crate::watch::hub::Batch;

/// Number of quiet intervals after which a client gets a notice of progress without having asked. An idle connection would be closed.
const QUIET_MAX: u32 = 6;

/// A watch.
struct Watch {
    subscriber: Subscriber,
    form: Form,
    /// The client has all changes up to this revision.
    revision: u64,
    /// The revision of the node at the end of the last quiet interval.
    noted: Option<At<u64>>,
    wants_progress: bool,
}

/// Decides what the messages of a watch contain.
#[derive(Clone, Copy)]
struct Form {
    id: i64,
    /// The first wanted revision.
    start: u64,
    /// Whether the client leaves out writes, and removals.
    skips: [bool; 2],
}

pub async fn watch(app: &Shared, call: &ClientRequest) -> Result {
    let body = body(call)?;
    let request = Message(&body).message("create_request")?;
    let request =
        request.ok_or_else(|| error(UNIMPLEMENTED, "a request can only create a watch"))?;
    let (mut range, filters) = (
        request.range()?,
        request.choices("filters", &["NOPUT", "NODELETE"])?,
    );
    call.check_access(Scope::Keys, Access::Read, range.start())?;
    let counter = catch_up(app, call, false).await?;
    if range.from >= range.to {
        let why = "mvcc: watcher range is empty";
        let refused =
            json!({ "watch_id": "-1", "created": true, "canceled": true, "cancel_reason": why });
        return Ok(Response::json(
            &json!({ "result": with_header(app, counter.revision, refused) }),
        ));
    }
    let lot = app.watches.take(Holder::of(&call.caller));
    let lot = lot.map_err(|full| error(EXHAUSTED, &full.detail))?;
    // The watch keeps its bounds, and further bytes do not change their order with any key.
    for bound in [&mut range.from, &mut range.to] {
        bound.truncate(KEY_LEN_MAX + 1);
        bound.shrink_to_fit();
    }
    let start = match request.number("start_revision")? {
        0 => counter.revision + 1,
        start => u64::try_from(start).unwrap_or(0),
    };
    if start == counter.compacted {
        // The node may have to read the whole range.
        app.take_turn(call).await?;
    }
    let (view, keys) = (app.raft.view(), range.clone());
    let (after, compacted, puts) = blocking(move || {
        let ((after, is_complete), counter) = view.revision_start(start)?;
        let (mut compacted, mut puts) =
            (counter.map_or(0, |counter| counter.compacted), Vec::new());
        // Clients begin at the revision of their last read, even if nothing has changed for days. Like etcd, a node then still
        // knows the writes of this revision from the keys themselves. Removals leave no trace there.
        let only_wrote = counter.is_none_or(|counter| counter.only_wrote(compacted));
        if !is_complete && start == compacted && !only_wrote {
            compacted += 1;
        } else if !is_complete && start == compacted && start > 1 {
            let scanned = view.kv_scan(&keys, When::Revision(start), &mut |row| {
                puts.extend(Some(row).filter(|row| row.revisions.modified == start));
                true
            })?;
            compacted += u64::from(scanned.is_err());
        }
        Ok((after, compacted, puts))
    })
    .await?;
    let watch = Watch {
        subscriber: Subscriber {
            app: app.clone(),
            topic: Topic::Keys(range),
            at: end_of(after),
            wants_previous: request.flag("prev_kv")?,
            needs_leader: true,
        },
        form: Form {
            id: request.number("watch_id")?,
            start,
            skips: [0, 1].map(|filter| filters.contains(&filter)),
        },
        revision: counter.revision.min(start.saturating_sub(1)).max(1),
        noted: None,
        wants_progress: request.flag("progress_notify")?,
    };
    let mut first = watch
        .line(counter.revision, object([("created", true.into())]))
        .to_vec();
    if start < compacted {
        first.extend(watch.cancelled(compacted));
        return Ok(Response::bytes(JSON, first.into()));
    }
    if !puts.is_empty() && !watch.form.skips[0] {
        let events = puts.iter().map(|row| object([("kv", key_value(row))]));
        first.extend(watch.line(start, object([("events", events.collect())])));
    }
    let rest = futures_util::stream::unfold(Some(watch), |watch| async move {
        let mut watch = watch?;
        match watch.next().await {
            Some(line) => Some((line, Some(watch))),
            None => Some((watch.last().await?, None)),
        }
    });
    Ok(endless(app, lot, JSON, first.into(), rest))
}

impl Watch {
    fn line(&self, revision: u64, message: Value) -> Bytes {
        self.form.line(&self.subscriber.app, revision, message)
    }

    fn cancelled(&self, compacted: u64) -> Bytes {
        self.line(
            0,
            object([
                ("canceled", true.into()),
                ("compact_revision", compacted.into()),
            ]),
        )
    }

    /// Waits for the next message. Returns `None` if the watch must end.
    async fn next(&mut self) -> Option<Bytes> {
        for _ in 0..if self.wants_progress { 1 } else { QUIET_MAX } {
            let due = Subscriber::due();
            while let Some(batch) = self.subscriber.wait(due).await.ok()? {
                if let Some(line) = self.take(&batch).await.ok()? {
                    return Some(line);
                }
            }
            self.follow_counter().await?;
        }
        Some(self.line(self.revision, object([])))
    }

    /// Moves on to the revision of the node if no change before it is missing, because a revision can have no event. Returns the counter.
    async fn follow_counter(&mut self) -> Option<Counter> {
        let view = self.subscriber.app.raft.view();
        let At { index, value } = blocking(move || view.counter()).await.ok()?;
        let counter = value?;
        // On a busy node, the watch may have reached only the state of the last call.
        let earlier = self.noted.replace(At {
            index,
            value: counter.revision,
        });
        for noted in earlier.iter().chain(&self.noted) {
            if noted.index <= self.subscriber.at.index {
                self.revision = self.revision.max(noted.value);
            }
        }
        Some(counter)
    }

    /// Returns the last message of a watch that has fallen out of the journal. Other watches end without one, and their clients resume.
    async fn last(&mut self) -> Option<Bytes> {
        let counter = self.follow_counter().await?;
        (self.revision < counter.compacted).then(|| self.cancelled(counter.compacted + 1))
    }

    /// Returns the message with the wanted events of `batch`, if there are any.
    async fn take(&mut self, batch: &Arc<Batch>) -> Result<Option<Bytes>> {
        let last = batch.events.last().and_then(|event| event.change.as_ref());
        let revision = self.revision.max(last.map_or(0, |change| change.revision));
        let (app, form) = (self.subscriber.app.clone(), self.form);
        let render = move |changes: Changes<'_>| {
            let events = changes
                .into_iter()
                .filter_map(|(event, previous)| form.event(event.change.as_ref()?, previous));
            let events: Vec<Value> = events.collect();
            (!events.is_empty())
                .then(|| form.line(&app, revision, object([("events", events.into())])))
        };
        let line = self.subscriber.take(batch, render).await?;
        self.revision = revision;
        Ok(line)
    }
}

impl Form {
    fn line(&self, app: &Shared, revision: u64, mut message: Value) -> Bytes {
        if self.id != 0 {
            message["watch_id"] = self.id.to_string().into();
        }
        let result = with_header(app, revision, message);
        format!("{{\"result\":{result}}}\n").into()
    }

    fn event(&self, change: &KeyChange, previous: Option<KvRow>) -> Option<Value> {
        let is_delete = change.new.is_none();
        if change.revision < self.start || self.skips[usize::from(is_delete)] {
            return None;
        }
        let deleted = || {
            object([
                ("key", encoded(&change.key)),
                ("mod_revision", change.revision.into()),
            ])
        };
        Some(object([
            ("type", is_delete.then_some("DELETE").into()),
            ("kv", change.new.as_ref().map_or_else(deleted, key_value)),
            ("prev_kv", previous.map(|row| key_value(&row)).into()),
        ]))
    }
}
