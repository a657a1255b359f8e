//! Tells each watch of keys which log entries concern it, so that a write wakes no other watch.
//!
//! A watch gets log indexes and no events, so one that does not read costs no memory.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_machine::KeyRange;
use tokio::sync::{Notify, watch};
use tokio_util::task::AbortOnDropHandle;

/// The watches of keys on a node.
#[derive(Debug, Default)]
pub struct Dispatcher {
    registry: Mutex<Registry>,
    /// The last entry that was dispatched. It changes only while `registry` is locked.
    dispatched: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct Registry {
    next_id: u64,
    /// The watches by the length and the bytes of the prefix that all their keys have.
    groups: BTreeMap<usize, HashMap<Vec<u8>, Group>>,
    /// The task that reads new entries. It runs only while there are watches.
    reader: Option<AbortOnDropHandle<()>>,
}

type Group = HashMap<u64, Slot>;

#[derive(Debug)]
struct Slot {
    keys: KeyRange,
    /// A watch at one of these log indexes must read. Other dispatched entries have nothing for it.
    unread: Range<u64>,
    wake: Arc<Notify>,
}

impl Slot {
    fn mark(&mut self, entries: &Range<u64>) {
        if self.unread.is_empty() {
            self.unread.start = entries.start;
        }
        self.unread.end = entries.end;
        self.wake.notify_one();
    }
}

/// What follows the position of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ahead {
    /// The watch must read the entries after this log index.
    Changes(u64),
    /// Nothing concerns the watch up to this log index.
    Nothing(u64),
}

/// Keeps a watch in the [`Dispatcher`] until this value is dropped.
#[derive(Debug)]
pub struct Registration {
    dispatcher: Arc<Dispatcher>,
    prefix: Vec<u8>,
    id: u64,
    wake: Arc<Notify>,
}

impl Dispatcher {
    /// Adds a watch of `keys`. For the first one, `reader` starts, and must dispatch the entries after
    /// the log index `applied`.
    pub fn register(
        self: &Arc<Self>,
        keys: &KeyRange,
        applied: u64,
        reader: impl Future<Output = ()> + Send + 'static,
    ) -> Registration {
        let mut registry = self.registry.lock();
        if registry.reader.is_none() {
            self.dispatched
                .send_modify(|last| *last = applied.max(*last));
            registry.reader = Some(AbortOnDropHandle::new(tokio::spawn(reader)));
        }
        registry.next_id += 1;
        let (id, prefix, wake) = (
            registry.next_id,
            keys.shared_prefix().to_vec(),
            Arc::default(),
        );
        let slot = Slot {
            keys: keys.clone(),
            unread: 0..self.dispatched(),
            wake: Arc::clone(&wake),
        };
        let of_length = registry.groups.entry(prefix.len()).or_default();
        of_length
            .entry(prefix.clone())
            .or_default()
            .insert(id, slot);
        Registration {
            dispatcher: Arc::clone(self),
            prefix,
            id,
            wake,
        }
    }

    /// Returns the log index of the last entry that was dispatched.
    pub fn dispatched(&self) -> u64 {
        *self.dispatched.borrow()
    }

    /// Waits until the entry at `index` was dispatched.
    pub async fn reach(&self, index: u64) {
        let mut dispatched = self.dispatched.subscribe();
        drop(dispatched.wait_for(|last| *last >= index).await);
    }

    /// Wakes the watches of the keys that the next entries, up to `last`, have `changed`.
    pub fn dispatch(&self, last: u64, mut changed: Vec<&[u8]>) {
        changed.sort_unstable();
        self.advance(last, |registry, entries| {
            for (&len, groups) in &mut registry.groups {
                for keys in changed.chunk_by(|a, b| a.get(..len) == b.get(..len)) {
                    let group = keys[0].get(..len).and_then(|prefix| groups.get_mut(prefix));
                    for slot in group.into_iter().flat_map(Group::values_mut) {
                        let first = keys.partition_point(|key| *key < &slot.keys.from[..]);
                        if keys.get(first).is_some_and(|key| slot.keys.includes(key)) {
                            slot.mark(entries);
                        }
                    }
                }
            }
        });
    }

    /// Wakes all watches, because the changes in the next entries, up to `last`, are not known.
    pub fn dispatch_unknown(&self, last: u64) {
        self.advance(last, |registry, entries| {
            let groups = registry.groups.values_mut().flat_map(HashMap::values_mut);
            for slot in groups.flat_map(Group::values_mut) {
                slot.mark(entries);
            }
        });
    }

    fn advance(&self, last: u64, mark: impl FnOnce(&mut Registry, &Range<u64>)) {
        let mut registry = self.registry.lock();
        let entries = self.dispatched()..last;
        // A reader that was just replaced can be behind its successor.
        if !entries.is_empty() {
            mark(&mut registry, &entries);
            self.dispatched.send_replace(last);
        }
    }
}

impl Registration {
    /// Returns what follows if the watch has all changes up to the log index `at`.
    pub fn ahead(&self, at: u64) -> Ahead {
        let mut registry = self.dispatcher.registry.lock();
        let groups = registry.groups.get_mut(&self.prefix.len());
        let slot = groups.and_then(|groups| groups.get_mut(&self.prefix)?.get_mut(&self.id));
        let unread = &mut slot.expect("the watch is registered").unread;
        unread.start = unread.start.max(at);
        if Range::is_empty(unread) {
            Ahead::Nothing(self.dispatcher.dispatched().max(at))
        } else {
            Ahead::Changes(unread.start)
        }
    }

    /// Waits until [`Registration::ahead`] may have new changes.
    pub async fn woken(&self) {
        self.wake.notified().await;
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut registry = self.dispatcher.registry.lock();
        let groups = registry.groups.entry(self.prefix.len()).or_default();
        if let Some(group) = groups.get_mut(&self.prefix) {
            group.remove(&self.id);
            if group.is_empty() {
                groups.remove(&self.prefix);
            }
        }
        if groups.is_empty() {
            registry.groups.remove(&self.prefix.len());
        }
        if registry.groups.is_empty() {
            registry.reader = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_write_wakes_exactly_the_watches_of_its_key() {
        let keys: [&[u8]; 9] = [
            b"a",
            b"a/",
            b"a/1",
            b"a/2",
            b"a0",
            b"b",
            b"\xc3\xa4",
            b"a\xff",
            b"\xff\xff",
        ];
        let bounds = [&keys[..], &[b"", b"a\0", b"\xc3", b"\xff", KeyRange::END]].concat();
        let (dispatcher, mut watches) = (Arc::<Dispatcher>::default(), Vec::new());
        for from in &bounds {
            for to in &bounds {
                let (from, to) = (from.to_vec(), to.to_vec());
                let range = KeyRange { from, to };
                watches.push((dispatcher.register(&range, 0, pending()), range));
            }
        }
        let pairs = keys.iter().flat_map(|a| keys.map(|b| [*a, b]));
        for (index, changed) in (1..).zip(pairs) {
            dispatcher.dispatch(index, changed.to_vec());
            for (watch, range) in &watches {
                let is_wanted = changed.iter().any(|key| range.includes(key));
                let is_woken = watch.woken().now_or_never().is_some();
                assert_eq!(is_woken, is_wanted, "{range:?} {changed:?}");
                assert_eq!(
                    watch.ahead(index - 1) == Ahead::Changes(index - 1),
                    is_wanted
                );
            }
        }
        drop(watches);
        assert!(dispatcher.registry.lock().reader.is_none());
    }

    #[tokio::test]
    async fn a_watch_skips_only_entries_that_are_known_to_have_nothing_for_it() {
        let dispatcher = Arc::<Dispatcher>::default();
        let watch = dispatcher.register(&KeyRange::key("a"), 10, pending());
        assert_eq!(watch.ahead(4), Ahead::Changes(4));
        dispatcher.dispatch(20, vec![b"b"]);
        assert_eq!(watch.ahead(10), Ahead::Nothing(20));
        for (last, key) in [(30, "b"), (40, "a"), (50, "a"), (60, "b")] {
            dispatcher.dispatch(last, vec![key.as_bytes()]);
        }
        assert_eq!(watch.ahead(20), Ahead::Changes(30));
        assert_eq!(watch.ahead(50), Ahead::Nothing(60));
        dispatcher.dispatch_unknown(70);
        assert_eq!(watch.ahead(60), Ahead::Changes(60));
    }
}
