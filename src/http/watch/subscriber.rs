//! A client that follows changes: its position, and the portions in which it gets the events.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_machine::position::{Epoch, end_of};
use quorate_machine::{Fault, KeyRange, KeyRow, Position};
use quorate_raft::{ReadLevel, ReadTerms};
use quorate_storage::state::{KeyChange, View};
use tokio::time::{sleep_until, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use crate::app::Shared;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{ApiError, Code, Cost, Purpose, Result, Turn};
use crate::watch::batches;
use crate::watch::dispatch::{Ahead, Registration};
use crate::watch::hub::{Batch, Event, Interest};

/// Maximum time between two signs of life of a stream.
pub const PROGRESS: Duration = Duration::from_secs(5);
/// Size at which a portion should end, in bytes. With one more event and both its values, it stays
/// below the 4 MiB that clients of gRPC accept by default.
pub const PORTION_BYTES: usize = 768 << 10;
/// Size of the previous values after which the other changes of a portion come without them, in bytes.
pub const PREVIOUS_BYTES_MAX: usize = (16 << 20) + PORTION_BYTES;
/// Maximum size of rendered events that the limit on watches already allows for, in bytes.
const UNCOUNTED_BYTES_MAX: usize = 4 << 10;

/// The changes that a client follows.
#[derive(Clone, Debug)]
pub enum Topic {
    /// Those of these keys.
    Keys(KeyRange),
    /// Those of the ledger with this id, or of all ledgers.
    Ledger(Interest),
}

/// The way in which a protocol sends events.
pub trait Form: Send + 'static {
    type Message: Send + 'static;

    /// Returns whether the client wants this event of its topic.
    fn wants(&self, event: &Event) -> bool;

    /// Returns whether a portion that has this `size` with the event `last` leaves `next` to another one.
    fn ends_between(&self, size: Size, last: &Event, next: &Event) -> bool;

    fn render(&self, portion: Portion<'_>) -> Self::Message;
}

/// The bytes of a portion.
#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    pub total: usize,
    /// Only the previous values.
    pub previous: usize,
}

/// The events for one message.
pub struct Portion<'b> {
    /// Each comes with the previous state of its key, if the client wants that and this node has it.
    pub changes: Vec<(&'b Event, Option<KeyRow>)>,
    /// The first event of the next portion, if it is in the same batch.
    pub next: Option<&'b Event>,
    /// With this portion, the client has all changes up to here.
    pub end: Position,
    size: Size,
}

/// A client that follows changes.
pub struct Subscriber {
    pub app: Shared,
    /// Set if the client also wants the keys as they were before their changes.
    pub wants_previous: bool,
    /// Set if the stream must end when this node has lost touch with the leader.
    pub needs_leader: bool,
    topic: Topic,
    /// The client has all changes up to this position.
    at: Position,
    /// A stream of keys gets one when it first looks for changes. A single page needs none.
    registration: Option<Registration>,
}

impl Subscriber {
    /// Returns the beginning of the ids that this node gives out at present.
    pub fn epoch(&self) -> Epoch {
        self.app.positions().epoch
    }

    pub fn new(app: Shared, topic: Topic, at: Position) -> Subscriber {
        Subscriber {
            app,
            wants_previous: false,
            needs_leader: true,
            topic,
            at,
            registration: None,
        }
    }

    /// Returns the log index of the last entry of which the client has all changes.
    pub fn index(&self) -> u64 {
        if self.at == end_of(self.at.index) {
            self.at.index
        } else {
            self.at.index.saturating_sub(1)
        }
    }

    /// Moves past the entries that have nothing for the client. Returns whether there are entries to read.
    pub fn skip_to_changes(&mut self) -> bool {
        let (app, index) = (&self.app, self.index());
        let Topic::Keys(keys) = &self.topic else {
            return app.state.index() > index;
        };
        let registration = self.registration.get_or_insert_with(|| {
            app.key_watches
                .register(keys, app.state.index(), dispatch(app.clone()))
        });
        let ahead @ (Ahead::Changes(index) | Ahead::Nothing(index)) = registration.ahead(index);
        self.at = self.at.max(end_of(index));
        matches!(ahead, Ahead::Changes(_))
    }

    /// Waits until [`Subscriber::skip_to_changes`] may find entries, but only until `due`.
    pub async fn wait(&self, due: Instant) {
        if let Some(registration) = &self.registration {
            let _ = timeout_at(due.into(), registration.woken()).await;
        } else {
            wait_for_entry(&self.app, self.index() + 1, due).await;
        }
    }

    /// Checks that a stream without events may go on. On a partitioned node, silence would look as if
    /// nothing had changed.
    pub async fn check_leader(&self) -> Result<()> {
        let deadline = Instant::now() + self.app.silence_max;
        let terms = ReadTerms {
            level: ReadLevel::Follower,
            local: true,
            age_max: self.needs_leader.then_some(PROGRESS),
            index_min: 0,
            patience: deadline,
            deadline,
        };
        // The boxes in this type keep a waiting stream small.
        Box::pin(self.app.raft.read_with(&terms)).await?;
        Ok(())
    }

    /// Returns the next changes that this node has applied, which may be none.
    pub async fn read(&self) -> Result<Arc<Batch>> {
        let (app, after) = (&self.app, self.index());
        // Clients that connect to an idle node must not each take a turn in the hub.
        if after >= app.state.index() {
            return Ok(Arc::new(Batch {
                after,
                last: after,
                ..Batch::default()
            }));
        }
        match &self.topic {
            Topic::Keys(keys) => {
                let read = || batches::of_keys(app.state.reader(), after, Some(keys.clone()));
                Box::pin(app.key_changes.after_in(after, keys, read)).await
            }
            Topic::Ledger(id) => {
                let read = |subjects| batches::of_ledgers(app.state.reader(), after, subjects);
                Box::pin(app.ledger_changes.after(after, id.as_deref(), read)).await
            }
        }
    }

    /// Renders the first portion of `batch` that the client lacks, and moves on to its end. Large
    /// changes, and those that need a read, are rendered in a turn.
    pub async fn take<F: Form>(&mut self, batch: Arc<Batch>, form: F) -> Result<F::Message> {
        let is_wanted = |place: &usize| {
            let event = &batch.events[*place];
            let is_of_topic = match &self.topic {
                Topic::Keys(range) => event.key().is_some_and(|key| range.includes(key)),
                Topic::Ledger(id) => id.as_deref().is_none_or(|id| id == event.subject),
            };
            is_of_topic && event.at > self.at && form.wants(event)
        };
        let places: Vec<usize> = (0..batch.events.len()).filter(is_wanted).collect();
        let is_light = self.is_light(places.iter().map(|place| &batch.events[*place]));
        let wants_previous = self.wants_previous;
        let work = move |view: &View| {
            let events = places.iter().map(|place| &batch.events[*place]);
            let portion = portion(events, batch.last, wants_previous.then_some(view), &form)?;
            let (end, bytes) = (portion.end, portion.size.total);
            Ok(((form.render(portion), end), bytes))
        };
        let (message, end) = if is_light || Turn::current().is_some() {
            self.app.state.point(work)?.0
        } else {
            Box::pin(in_turn(self.app.clone(), work)).await?
        };
        self.at = self.at.max(end);
        Ok(message)
    }

    fn is_light<'b>(&self, mut events: impl Iterator<Item = &'b Event>) -> bool {
        let mut bytes = 0;
        events.all(|event| {
            let with_previous = event.change.as_deref().filter(|_| self.wants_previous);
            bytes += event.bytes() + with_previous.map_or(0, KeyChange::bytes);
            bytes <= SMALL_BYTES_MAX && with_previous.is_none_or(KeyChange::has_previous_in_memory)
        })
    }
}

/// Returns the first portion of `events`, which are all up to the log index `last`. The previous
/// values come from `past`, if the client wants them.
fn portion<'b>(
    events: impl Iterator<Item = &'b Event>,
    last: u64,
    past: Option<&View>,
    form: &impl Form,
) -> Result<Portion<'b>, Fault> {
    let mut portion = Portion {
        changes: Vec::new(),
        next: None,
        end: end_of(last),
        size: Size::default(),
    };
    for event in events {
        if let Some((before, _)) = portion.changes.last()
            && form.ends_between(portion.size, before, event)
        {
            portion.next = Some(event);
            portion.end = before.at.max(end_of(event.at.index - 1));
            break;
        }
        let previous = match (past, &event.change) {
            (Some(view), Some(change)) if portion.size.previous < PREVIOUS_BYTES_MAX => {
                view.previous_row(change, 0)?.unwrap_or_default()
            }
            _ => None,
        };
        if let Some(row) = &previous {
            portion.size.previous += row.value.len();
            portion.size.total += size_of::<KeyRow>() + row.key.len() + row.value.len();
        }
        portion.size.total += event.bytes();
        portion.changes.push((event, previous));
    }
    Ok(portion)
}

/// Waits until this node has applied the entry at `index`, or until `due`. Returns whether it has.
async fn wait_for_entry(app: &Shared, index: u64, due: Instant) -> bool {
    let is_applied = app.raft.wait_applied(index, due).await;
    if !is_applied {
        // Once consensus has stopped, the wait fails at once, and the caller would spin.
        sleep_until(due.into()).await;
    }
    is_applied
}

/// Reads new entries once for all watches of keys, and wakes those that they concern.
async fn dispatch(app: Shared) {
    loop {
        let after = app.key_watches.dispatched();
        if !wait_for_entry(&app, after + 1, Instant::now() + PROGRESS).await {
            continue;
        }
        let read = |_| batches::of_keys(app.state.reader(), after, None);
        match app.key_changes.after(after, None, read).await {
            Ok(batch) => {
                let changed = batch.events.iter().filter_map(Event::key);
                app.key_watches.dispatch(batch.last, changed.collect());
            }
            // Each watch then meets the error in a read of its own, and reports it.
            Err(_) => app.key_watches.dispatch_unknown(app.state.index()),
        }
    }
}

/// Runs `work`, which returns a result and its size, in a turn. It gets a task of its own, because the stream of a client that does not
/// read is not polled, and would keep the turn. For the same reason, the result is counted until the caller takes it.
async fn in_turn<T: Send + 'static>(
    app: Shared,
    work: impl FnOnce(&View) -> Result<(T, usize)> + Send + 'static,
) -> Result<T> {
    let task = tokio::spawn(async move {
        let (result, bytes) = app.state.reader().read(Cost::Long, work).await?;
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
