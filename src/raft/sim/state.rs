//! State of a simulated node: [`Memory`] in place of the database.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use quorate_machine::memory::Memory;
use quorate_machine::{Fault, ModIndex, Reply, Store, entry, next_due};
use quorate_storage::snapshot::SnapshotManifest;
use quorate_storage::state::{Applied, Pace};
use quorate_storage::{Kind, LogEntry, LogId, sim, watch};

use crate::sim::dice;
use crate::store::StateStore;

/// Size of every snapshot, so that the rate of a transfer decides how long it takes.
pub const SNAPSHOT_BYTES: usize = 48 << 10;

/// Value of a key, with the write that set it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// Value as text.
    pub text: String,
    /// Index of the write.
    pub tag: ModIndex,
}

/// State in memory. A crash loses everything that was not flushed. Clones share it.
#[derive(Clone)]
pub(crate) struct MemoryState {
    node: u64,
    inner: Arc<Mutex<Inner>>,
    checkpoints: Checkpoints,
}

/// The states of all snapshots by their last log index, which is all that their files contain. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Checkpoints(Arc<parking_lot::Mutex<BTreeMap<u64, Held>>>);

#[derive(Default)]
struct Inner {
    now: Held,
    /// State that the next process finds.
    flushed: Held,
    /// Index and digest after each entry applied since the last check.
    digests: Vec<(u64, [u8; 32])>,
}

/// Applied state, with all entries that led to it.
#[derive(Clone)]
struct Held {
    memory: Memory,
    applied: Applied,
    entries: Vec<LogEntry>,
}

impl Default for Held {
    fn default() -> Held {
        Held {
            memory: Memory::new(),
            applied: Applied::default(),
            entries: Vec::new(),
        }
    }
}

impl MemoryState {
    pub(crate) fn new(node: u64, checkpoints: Checkpoints) -> MemoryState {
        MemoryState {
            node,
            inner: Arc::default(),
            checkpoints,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("nobody panics holding it")
    }

    /// Returns the state as the next process finds it.
    pub(crate) fn after_crash(&self) -> MemoryState {
        let flushed = self.lock().flushed.clone();
        let inner = Inner {
            now: flushed.clone(),
            flushed,
            digests: Vec::new(),
        };
        MemoryState {
            inner: Arc::new(Mutex::new(inner)),
            ..self.clone()
        }
    }

    /// Returns a key's value with the write that set it, and the applied index of the read.
    pub(crate) fn look(&self, key: &str) -> (u64, Option<Value>) {
        let inner = self.lock();
        let value = inner.now.memory.value(key).map(|(meta, bytes)| Value {
            text: String::from_utf8_lossy(bytes).into_owned(),
            tag: meta.modified,
        });
        (inner.now.applied.log_id.map_or(0, |id| id.index), value)
    }

    /// Returns the digests after the entries that were applied since the last call.
    pub(crate) fn take_digests(&self) -> Vec<(u64, [u8; 32])> {
        std::mem::take(&mut self.lock().digests)
    }

    /// Returns every command that was applied, in the format of `quorate log export`.
    pub(crate) fn export(&self) -> Result<String, String> {
        let inner = self.lock();
        sim::export(&inner.now.entries, inner.now.memory.digest())
    }
}

impl Inner {
    fn apply(&mut self, entry: &LogEntry) -> Result<Vec<Reply>, Fault> {
        let now = &mut self.now;
        let index = entry.id.index;
        if now
            .applied
            .log_id
            .is_some_and(|last| index != last.index + 1)
        {
            let last = now.applied.log_id;
            return Err(Fault::new(format!(
                "log entry {index} is to be applied after {last:?}"
            )));
        }
        let mut replies = Vec::new();
        match entry.kind {
            Kind::Blank => {}
            Kind::Membership => now.applied.membership = Some(entry.body.clone()),
            Kind::Commands => {
                replies = now
                    .memory
                    .apply_in_term(entry.id.term, index, &entry.body)?
                    .replies
            }
        }
        now.applied.log_id = Some(entry.id);
        now.applied.time_ns = now.memory.time_ns();
        now.applied.digest = now.memory.digest();
        now.entries.push(entry.clone());
        self.digests.push((index, now.applied.digest));
        Ok(replies)
    }
}

impl StateStore for MemoryState {
    fn applied(&self) -> Applied {
        self.lock().now.applied.clone()
    }

    /// Upgrades are not simulated.
    fn cluster_version(&self) -> u8 {
        entry::CLUSTER_VERSION
    }

    fn apply(&self, entries: &[LogEntry]) -> Result<Vec<Vec<Reply>>, Fault> {
        let mut inner = self.lock();
        let replies = entries.iter().map(|entry| inner.apply(entry)).collect();
        // The database flushes in the background now and then, so this state does so, too.
        if dice::roll(|dice| dice.below(200)) == Some(0) {
            inner.flushed = inner.now.clone();
        }
        replies
    }

    /// The simulation delays each call of `apply`, as another thread would.
    fn apply_in_memory(&self, _: &[LogEntry]) -> Option<Result<Vec<Vec<Reply>>, Fault>> {
        None
    }

    fn resolve(&self, ids: &mut dyn Iterator<Item = &str>) -> Result<Vec<Option<u64>>, Fault> {
        let mut inner = self.lock();
        ids.map(|id| inner.now.memory.find_account(id)).collect()
    }

    fn next_due(&self) -> Result<Option<u64>, Fault> {
        let mut inner = self.lock();
        let time_ns = inner.now.memory.time_ns();
        next_due(&mut inner.now.memory, time_ns)
    }

    fn durable(&self) -> Option<LogId> {
        self.lock().flushed.applied.log_id
    }

    fn flush(&self) -> Result<Option<LogId>, Fault> {
        let mut inner = self.lock();
        inner.flushed = inner.now.clone();
        Ok(inner.flushed.applied.log_id)
    }

    fn checkpoint(&self, dir: &Path) -> Result<Applied, Fault> {
        let index = self.flush()?.map_or(0, |id| id.index);
        let held = self.lock().now.clone();
        let applied = held.applied.clone();
        self.checkpoints.0.lock().insert(index, held);
        // As with a database, the files of two nodes differ, so a new leader begins a transfer again.
        let mut bytes = format!("{index} of node {}", self.node).into_bytes();
        bytes.resize(SNAPSHOT_BYTES, b' ');
        let written =
            fs::create_dir(dir).and_then(|()| fs::write(dir.join(sim::STATE_FILE), bytes));
        written.map_err(|error| Fault::new(error.to_string()))?;
        Ok(applied)
    }

    fn install(&self, dir: &Path) -> Result<(), Fault> {
        let read = fs::read_to_string(dir.join(sim::STATE_FILE));
        let text = read.map_err(|error| Fault::new(error.to_string()))?;
        let index = text.split(' ').next().and_then(|index| index.parse().ok());
        let held = index.and_then(|index| self.checkpoints.0.lock().get(&index).cloned());
        self.lock().now = held.ok_or_else(|| Fault::new("no node has made this snapshot"))?;
        self.flush().map(drop)
    }

    fn scrub(
        &self,
        _snapshot: Option<(&Path, &SnapshotManifest)>,
        _pace: &mut Pace<'_>,
    ) -> Result<Vec<String>, Fault> {
        Ok(Vec::new())
    }

    fn fault(&self) -> watch::Receiver<Option<Fault>> {
        // A state in memory never reports a fault.
        watch::channel(None).1
    }

    fn mark_damaged(&self, how: &str) {
        // The invariants check every digest themselves, so this call is always an error.
        panic!("{how}");
    }

    fn close(&self) -> Result<Option<LogId>, Fault> {
        self.flush()
    }
}
