//! Implements openraft's state machine. It applies log entries that are committed and on the local disk, and makes and installs
//! snapshots.

use std::io;
use std::sync::Arc;

use futures_util::stream::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use quorate_storage::log::Log;
use quorate_storage::{LogEntry, LogId, crash, snapshot, watch};

use crate::core::{RaftLogId, RaftSnapshotMeta, RaftStoredMembership, Types, blocking, convert};
use crate::store::backlog::Refill;
use crate::store::{FlushGate, Marks, RaftSnapshot, SnapshotData, Snapshots, StateStore, meta_of};

/// A chunk of entries is full once it has this number of bytes. A full chunk is applied before more entries are collected.
/// Callers and health checks see progress only after a chunk, so a slow state with many batches in one would look stalled.
const CHUNK_BYTES_MAX: usize = 256 << 10;

/// Applies committed log entries to the state. Clones share the state.
#[derive(Clone)]
pub struct StateMachine {
    state: Arc<dyn StateStore>,
    flushed: FlushGate,
    snapshots: Snapshots,
    marks: Marks,
    applied: watch::Sender<Option<LogId>>,
    /// The source of the commands of a long backlog. A state machine in a test can have none.
    log: Option<Log>,
}

/// Snapshot builder for openraft.
pub struct Builder {
    machine: StateMachine,
    /// Snapshot that the node has already made. `None` if a new one must be made.
    made: Option<RaftSnapshot>,
}

/// Entries that are applied together, each with the responder for the caller that waits for its replies.
#[derive(Default)]
struct Chunk {
    entries: Vec<LogEntry>,
    responders: Vec<Option<ApplyResponder<Types>>>,
    bytes: usize,
}

impl StateMachine {
    /// Creates a state machine on `state`. It applies an entry only once `flushed` reports that the entry is on the local disk.
    /// It keeps its snapshots in `snapshots`.
    pub fn new(
        state: impl StateStore,
        flushed: FlushGate,
        snapshots: Snapshots,
        marks: Marks,
    ) -> StateMachine {
        let applied = state.applied();
        marks.note(&applied);
        let applied = watch::Sender::new(applied.log_id);
        StateMachine {
            state: Arc::new(state),
            flushed,
            snapshots,
            marks,
            applied,
            log: None,
        }
    }

    /// Lets the state machine read the commands of a [long backlog](super::backlog) from `log`.
    pub fn reading(self, log: Log) -> StateMachine {
        let log = Some(log);
        StateMachine { log, ..self }
    }

    /// Returns a receiver for the id of the last applied entry. When the receiver gets an entry, new views of the state already
    /// include that entry.
    pub fn watch_applied(&self) -> watch::Receiver<Option<LogId>> {
        self.applied.subscribe()
    }

    async fn apply_chunk(&self, chunk: Chunk) -> io::Result<()> {
        let Some(last) = chunk.entries.last().map(|entry| entry.id) else {
            return Ok(());
        };
        // Many small entries in a row must not keep other tasks from this thread.
        tokio::task::coop::consume_budget().await;
        let (state, entries) = (self.state.clone(), chunk.entries);
        // Most entries are small. To apply them costs less than two changes of the thread.
        let quick = blocking::here(|| {
            let replies = state.apply_in_memory(&entries).transpose();
            replies.map_err(io::Error::other)
        })?;
        let replies = match quick {
            Some(replies) => replies,
            None => blocking::io(move || state.apply(&entries).map_err(io::Error::other)).await?,
        };
        self.marks.note(&self.state.applied());
        assert_eq!(
            replies.len(),
            chunk.responders.len(),
            "one list of replies per entry"
        );
        // This releases the reads that wait for these entries, so it must not happen before the state has them.
        self.applied.send_replace(Some(last));
        for (responder, replies) in chunk.responders.into_iter().zip(replies) {
            if let Some(responder) = responder {
                responder.send(replies);
            }
        }
        Ok(())
    }
}

impl Chunk {
    fn push(&mut self, entry: LogEntry, responder: Option<ApplyResponder<Types>>) {
        self.bytes += entry.body.len();
        self.entries.push(entry);
        self.responders.push(responder);
    }

    fn is_full(&self) -> bool {
        let ends_at_mark = |entry: &LogEntry| Marks::is_due(entry.id.index);
        self.bytes >= CHUNK_BYTES_MAX || self.entries.last().is_some_and(ends_at_mark)
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        if let Some(made) = self.made.take() {
            return Ok(made);
        }
        let (snapshots, state) = (self.machine.snapshots.clone(), self.machine.state.clone());
        blocking::io(move || snapshots.make(&*state)).await
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<RaftLogId>, RaftStoredMembership)> {
        let meta = meta_of(&self.state.applied())?;
        Ok((meta.last_log_id, meta.last_membership))
    }

    /// Applies committed entries in chunks. If the next entry is not on the local disk yet, the entries before it are applied and
    /// answered first.
    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let (mut chunk, mut refill) = (Chunk::default(), Refill::new(self.log.clone()));
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let id = convert::log_id(entry.log_id);
            if chunk.is_full() || !self.flushed.covers(id) {
                self.apply_chunk(std::mem::take(&mut chunk)).await?;
                self.flushed.wait(id).await?;
            }
            chunk.push(refill.restore(convert::entry(entry)).await?, responder);
        }
        self.apply_chunk(chunk).await
    }

    /// Returns a builder that gives openraft the snapshot that [`crate::maintenance::log_compactor`] has already made. The
    /// builder makes a new snapshot only if `force` is set, because openraft stops the node if the builder fails.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        let made = self.snapshots.current().filter(|_| !force);
        if made.is_none() && !force {
            return None;
        }
        let machine = self.clone();
        Some(Builder { machine, made })
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (machine, made) = (self.clone(), None);
        Builder { machine, made }
    }

    async fn install_snapshot(
        &mut self,
        meta: &RaftSnapshotMeta,
        snapshot: SnapshotData,
    ) -> io::Result<()> {
        let held = meta_of(&snapshot.manifest.applied)?;
        if held.last_log_id != meta.last_log_id {
            return Err(io::Error::other(format!(
                "the snapshot should end at {:?}, but it ends at {:?}",
                meta.last_log_id, held.last_log_id
            )));
        }
        // Openraft has truncated the log entries that contradict the snapshot. The truncation must reach the disk first.
        // Otherwise, a crash could bring these entries back although the state is already ahead of them, and the node would not
        // start again.
        let log_end = self.flushed.settle().await?;
        let (state, marks, from) = (self.state.clone(), self.marks.clone(), snapshot.clone());
        blocking::io(move || {
            crash::at("install:settled");
            if !from.verified {
                snapshot::verify(&from.path, &from.manifest)?;
            }
            let dir = snapshot::state_dir(&from.path);
            marks.clear();
            // From here on, the snapshot may replace the state even if this call fails. For example, the process may stop midway,
            // or the disk may fail after the rename. The next start accepts a state that is ahead of the log only if it finds the
            // snapshot that the state came from. The snapshot is therefore kept. If it did not replace the state, the next start
            // deletes it.
            from.keep();
            snapshot::note_log(&from.path, log_end)?;
            state.install(&dir).map_err(io::Error::other)?;
            marks.note(&state.applied());
            crash::at("install:done");
            Ok(())
        })
        .await?;
        let last = held.last_log_id.map(convert::log_id);
        if let Some(last) = last {
            self.flushed.raise(last);
        }
        self.applied.send_replace(last);
        self.snapshots.installed(RaftSnapshot {
            meta: held,
            snapshot,
        });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        Ok(self.snapshots.current())
    }
}

/// Openraft's core with this crate's state machine.
pub type Raft = openraft::Raft<Types, StateMachine>;
