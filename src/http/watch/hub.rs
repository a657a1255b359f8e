//! Reads the changes of the state once for all clients that follow them.
//!
//! A client has a log index and no queue, so a slow one costs no memory. Clients at the same index get the same [`Batch`]. Each read is a
//! task of its own, because the stream of a client that does not read is not polled, and must therefore hold nothing that others need.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_machine::{KeyRange, Position};
use quorate_storage::state::KeyChange;
use serde_json::value::RawValue;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::core::Result;

/// Minimum time between two reads of new changes. A batch wakes a client once, so its work does not grow with the number of entries.
const PAUSE: Duration = Duration::from_millis(10);
/// Maximum number of batches that a cache keeps.
const KEPT_MAX: usize = 64;
/// Maximum size of the events in these batches, in bytes.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// A change as clients get it.
#[derive(Debug)]
pub struct Event {
    /// Position of its record in the journal.
    pub at: Position,
    /// Kind of the change, such as `put`.
    pub name: &'static str,
    /// The id of the ledger. It is empty for a key.
    pub subject: String,
    /// The object of the event. For a key, the first client that wants it as text makes it.
    pub data: OnceLock<Box<RawValue>>,
    /// The change of a key.
    pub change: Option<Box<KeyChange>>,
    /// The author of the transfer that the event is about.
    pub author: Option<String>,
    /// The part of an event of the ledger that never changes.
    pub fact: Option<Box<EventFact>>,
}

/// The fields of [`quorate_client::api::history::Fact`] that an event lacks otherwise. The changes are encoded once for all clients.
#[derive(Clone, Debug)]
pub struct EventFact {
    pub time: String,
    pub author: Option<String>,
    pub changes: Box<RawValue>,
    pub unknown: Vec<String>,
}

impl Event {
    /// Returns the key that has changed, if the event is about one.
    pub fn key(&self) -> Option<&[u8]> {
        self.change.as_ref().map(|change| &change.key[..])
    }

    /// Returns the approximate size of the event in a response, in bytes.
    pub fn bytes(&self) -> usize {
        /// Room for the numbers and the names of the fields.
        const FIXED_BYTES: usize = 128;
        match &self.change {
            Some(change) => {
                FIXED_BYTES
                    + change.key.len()
                    + change.new.as_ref().map_or(0, |row| row.value.len())
            }
            None => {
                let fact = self.fact.as_ref();
                self.data.get().map_or(0, |data| data.get().len())
                    + fact.map_or(0, |fact| FIXED_BYTES + fact.changes.get().len())
            }
        }
    }
}

/// The only subject whose changes a client wants, or `None` for all subjects.
pub type Interest = Arc<Option<String>>;

/// The only subjects whose changes are read, or `None` for all subjects.
pub type Subjects = Option<BTreeSet<String>>;

/// All changes of `subjects` in the entries after `after` and up to `last`.
#[derive(Debug, Default)]
pub struct Batch {
    pub after: u64,
    pub last: u64,
    /// Set if the node had applied later entries when it read these.
    pub has_more: bool,
    pub subjects: Subjects,
    /// The only keys whose changes were read, or `None` for all keys.
    pub keys: Option<KeyRange>,
    pub events: Vec<Event>,
}

impl Batch {
    /// Returns the memory of the changes, in bytes.
    pub fn bytes(&self) -> usize {
        let size = |event: &Event| {
            size_of::<Event>()
                + event.subject.len()
                + event.bytes()
                + event.change.as_deref().map_or(0, KeyChange::bytes)
        };
        self.events.iter().map(size).sum()
    }

    fn covers(&self, wanted: &Wanted) -> bool {
        match wanted {
            Wanted::All => self.subjects.is_none() && self.keys.is_none(),
            Wanted::Subject(one) => self.subjects.as_ref().is_none_or(|all| all.contains(one)),
            Wanted::Keys { from, to } => self
                .keys
                .as_ref()
                .is_none_or(|read| read.from <= *from && *to <= read.to),
        }
    }
}

/// The changes that a batch must have for a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Wanted {
    All,
    Subject(String),
    Keys { from: Vec<u8>, to: Vec<u8> },
}

/// The changes of one kind.
#[derive(Debug)]
pub struct Hub {
    /// The newest changes.
    new: Arc<BatchCache>,
    /// Older changes. Clients that catch up thus neither displace the batches of the others nor delay their reads.
    old: Arc<BatchCache>,
    /// What the clients want. The newest changes are read once for all of them.
    interests: Mutex<BTreeSet<Interest>>,
}

/// The log index after which a read begins, and the changes that its clients want.
type ReadKey = (u64, Wanted);

/// The result of a read, once it has ended.
type Read = watch::Sender<Option<Result<Arc<Batch>>>>;

#[derive(Debug, Default)]
struct BatchCache {
    /// Batches with their sizes, in the order in which they were read.
    kept: Mutex<VecDeque<(Arc<Batch>, usize)>>,
    /// The reads that have not ended.
    reads: Mutex<HashMap<ReadKey, Read>>,
    /// Held during a read. The value is the time of the last one, if it has reached the present.
    turn: tokio::sync::Mutex<Option<Instant>>,
    /// Minimum time from such a read to the next one.
    pause: Option<Duration>,
}

impl Default for Hub {
    fn default() -> Hub {
        Hub {
            new: Arc::new(BatchCache {
                pause: Some(PAUSE),
                ..BatchCache::default()
            }),
            old: Arc::default(),
            interests: Mutex::default(),
        }
    }
}

impl Hub {
    /// Makes the reads of the newest changes include `subject`, or all subjects, until the result is dropped.
    pub fn register(&self, subject: Option<String>) -> Interest {
        let mut interests = self.interests.lock();
        let interest = interests
            .get(&subject)
            .cloned()
            .unwrap_or_else(|| Arc::new(subject));
        interests.retain(|interest| Arc::strong_count(interest) > 1);
        interests.insert(Arc::clone(&interest));
        interest
    }

    /// Returns `wanted` together with the subjects of all other clients.
    fn with_others(&self, wanted: Option<&str>) -> Subjects {
        let interests = self.interests.lock();
        let others = interests
            .iter()
            .filter(|interest| Arc::strong_count(interest) > 1);
        let all = others.map(|interest| interest.as_deref()).chain([wanted]);
        all.map(|subject| subject.map(str::to_owned)).collect()
    }

    /// Returns a batch with the entry after `index`, unless that entry is not applied yet. The batch can begin earlier, and can have more
    /// than the wanted `subject`. `read` reads the batch after `index`, and runs only if no other client has asked for it.
    pub async fn after<F>(
        &self,
        index: u64,
        subject: Option<&str>,
        read: impl Fn(Subjects) -> F,
    ) -> Result<Arc<Batch>>
    where
        F: Future<Output = Result<Batch>> + Send + 'static,
    {
        let wanted = &subject.map_or(Wanted::All, |one| Wanted::Subject(one.to_owned()));
        if let Some(batch) = self.find(index, wanted) {
            return Ok(batch);
        }
        let is_behind = self
            .new
            .kept
            .lock()
            .iter()
            .any(|(batch, _)| batch.last > index);
        if !is_behind {
            let batch = self
                .new
                .join((index, Wanted::All), wanted, || {
                    read(self.with_others(subject))
                })
                .await?;
            // The read may have begun before this client came.
            if batch.covers(wanted) {
                return Ok(batch);
            }
        }
        let own = subject.map(|one| BTreeSet::from([one.to_owned()]));
        self.old
            .join((index, wanted.clone()), wanted, || read(own))
            .await
    }

    /// Does the same as [`Hub::after`] for a client that wants these `keys`. `read` reads only them.
    pub async fn after_in<F>(
        &self,
        index: u64,
        keys: &KeyRange,
        read: impl FnOnce() -> F,
    ) -> Result<Arc<Batch>>
    where
        F: Future<Output = Result<Batch>> + Send + 'static,
    {
        let KeyRange { from, to } = keys.clone();
        let wanted = &Wanted::Keys { from, to };
        match self.find(index, wanted) {
            Some(batch) => Ok(batch),
            None => self.old.join((index, wanted.clone()), wanted, read).await,
        }
    }

    fn find(&self, index: u64, wanted: &Wanted) -> Option<Arc<Batch>> {
        self.new
            .find(index, wanted)
            .or_else(|| self.old.find(index, wanted))
    }
}

impl BatchCache {
    /// Returns the result of the read with this `key`, and begins it if necessary.
    async fn join<F>(
        self: &Arc<BatchCache>,
        key: ReadKey,
        wanted: &Wanted,
        read: impl FnOnce() -> F,
    ) -> Result<Arc<Batch>>
    where
        F: Future<Output = Result<Batch>> + Send + 'static,
    {
        let mut result = {
            let mut reads = self.reads.lock();
            let begin = |key: &ReadKey| {
                tokio::spawn(Arc::clone(self).read(key.clone(), wanted.clone(), read()));
                Read::default()
            };
            reads.entry(key).or_insert_with_key(begin).subscribe()
        };
        let result = result.wait_for(Option::is_some).await.ok();
        let result = result.and_then(|result| result.clone());
        result.expect("a read with clients has a result")
    }

    /// Serves the clients that wait for the read with this `key`. The first of them has asked for `wanted`.
    async fn read(
        self: Arc<BatchCache>,
        key: ReadKey,
        wanted: Wanted,
        read: impl Future<Output = Result<Batch>>,
    ) {
        let mut turn = self.turn.lock().await;
        {
            // Clients that come and go must not leave a queue of reads behind.
            let mut reads = self.reads.lock();
            if reads[&key].is_closed() {
                reads.remove(&key);
                return;
            }
        }
        let result = match self.find(key.0, &wanted) {
            Some(batch) => Ok(batch),
            None => {
                if let Some((last, pause)) = turn.zip(self.pause) {
                    sleep_until(last + pause).await;
                }
                let result = read.await.map(|batch| self.keep(batch));
                *turn = matches!(&result, Ok(batch) if !batch.has_more).then(Instant::now);
                result
            }
        };
        if let Some(read) = self.reads.lock().remove(&key) {
            read.send_replace(Some(result));
        }
    }

    fn find(&self, index: u64, wanted: &Wanted) -> Option<Arc<Batch>> {
        let kept = self.kept.lock();
        let mut batches = kept.iter().rev().map(|(batch, _)| batch);
        batches
            .find(|batch| (batch.after..batch.last).contains(&index) && batch.covers(wanted))
            .cloned()
    }

    fn keep(&self, batch: Batch) -> Arc<Batch> {
        let batch = Arc::new(batch);
        let mut kept = self.kept.lock();
        kept.push_back((Arc::clone(&batch), batch.bytes()));
        let bytes =
            |kept: &VecDeque<(_, usize)>| kept.iter().map(|(_, bytes)| bytes).sum::<usize>();
        // The newest batch always stays, because the other clients are waiting for it.
        while kept.len() > KEPT_MAX || (kept.len() > 1 && bytes(&kept) > KEPT_BYTES_MAX) {
            kept.pop_front();
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    /// Returns the end of the batch after `after`. Each read has five entries, and counts in `reads`.
    async fn ask(hub: &Hub, reads: &Arc<AtomicU32>, after: u64) -> u64 {
        ask_for(hub, reads, after, None).await.last
    }

    async fn ask_for(
        hub: &Hub,
        reads: &Arc<AtomicU32>,
        after: u64,
        wanted: Option<&str>,
    ) -> Arc<Batch> {
        let read = |subjects| {
            let reads = Arc::clone(reads);
            async move {
                reads.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
                Ok(Batch {
                    after,
                    last: after + 5,
                    has_more: true,
                    subjects,
                    keys: None,
                    events: Vec::new(),
                })
            }
        };
        hub.after(after, wanted, read).await.unwrap()
    }

    #[tokio::test]
    async fn a_read_has_only_the_subjects_that_clients_want() {
        let (hub, reads) = (Hub::default(), Arc::default());
        let ask = async |after, wanted| {
            let subjects = ask_for(&hub, &reads, after, wanted).await.subjects.clone();
            subjects.map_or_else(|| "all".to_owned(), String::from_iter)
        };
        let [_a, b] = ["a", "b"].map(|subject| hub.register(Some(subject.to_owned())));
        // The last two clients come after the read has begun.
        let asking = [Some("a"), Some("b"), Some("c"), None].map(|wanted| ask(100, wanted));
        assert_eq!(join_all(asking).await, ["ab", "ab", "c", "all"]);
        assert_eq!(reads.load(Ordering::Relaxed), 3);
        assert_eq!(ask(0, Some("b")).await, "b");
        drop(b);
        assert_eq!(ask(105, Some("a")).await, "a");
    }

    #[tokio::test]
    async fn a_read_of_some_keys_serves_only_clients_of_these_keys() {
        let hub = Hub::default();
        for (prefix, served_by) in [("b/", "b/"), ("b/1", "b/"), ("b", "b"), ("c", "c")] {
            let keys = KeyRange::prefix(prefix);
            let batch = Batch {
                keys: Some(keys.clone()),
                last: 5,
                ..Batch::default()
            };
            let found = hub.after_in(0, &keys, || async { Ok(batch) }).await;
            assert_eq!(found.unwrap().keys, Some(KeyRange::prefix(served_by)));
        }
        assert_eq!(ask_for(&hub, &Arc::default(), 0, None).await.keys, None);
    }

    #[tokio::test]
    async fn clients_share_a_read_and_those_that_are_behind_displace_nothing() {
        let (hub, reads) = (Hub::default(), Arc::default());
        let ask = |after| ask(&hub, &reads, after);
        assert_eq!(join_all([1000, 1000, 1004].map(ask)).await, [1005; 3]);
        assert_eq!(reads.swap(0, Ordering::Relaxed), 1);
        for after in (0..500).step_by(5) {
            assert_eq!(join_all([after; 3].map(ask)).await, [after + 5; 3]);
        }
        assert_eq!([ask(1002).await, ask(1005).await], [1005, 1010]);
        assert_eq!(reads.load(Ordering::Relaxed), 101);
        // This client leaves before its read has begun.
        assert_eq!(ask(1500).now_or_never(), None);
        join_all((0..100).map(|step| ask(2000 + 5 * step))).await;
        assert_eq!(hub.new.kept.lock().len(), KEPT_MAX);
        assert_eq!(reads.load(Ordering::Relaxed), 201);
    }

    #[tokio::test]
    async fn a_client_that_is_no_longer_polled_delays_no_other() {
        let (hub, reads) = (Hub::default(), Arc::default());
        let mut stalled = Box::pin(ask(&hub, &reads, 0));
        assert_eq!((&mut stalled).now_or_never(), None);
        let others = join_all([0, 5].map(|after| ask(&hub, &reads, after)));
        let others = tokio::time::timeout(Duration::from_secs(30), others).await;
        assert_eq!(others.expect("the others wait"), [5, 10]);
        assert_eq!(stalled.await, 5);
    }
}
