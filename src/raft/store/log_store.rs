//! Implements openraft's log storage with this crate's log.
//!
//! An append passes the entries to the log's writer thread and returns immediately. The writer thread calls back once the entries
//! are on the disk. A callback also confirms all earlier appends, so consensus need not wait for each one. In contrast, the call
//! that saves a vote returns only when the vote is on the disk, because a node may act on a vote only after the vote is durable.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use futures_util::{Stream, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::log::{Done, Log};
use quorate_storage::{LogEntry, LogId, crash, now};
use tokio::sync::oneshot;

use crate::core::{Counters, RaftEntry, RaftLogId, RaftVote, Types, blocking, convert};
use crate::store::{StateStore, backlog};

/// Maximum size, in bytes, of the entries that are read at once for a peer. A read may exceed this limit by one entry of at most
/// 4 MiB. The request to the peer still fits into a frame.
pub const READ_BYTES_MAX: u64 = 2 << 20;
/// Maximum size, in bytes, of the entries that are read at once for the state machine.
const APPLY_BYTES_MAX: u64 = 8 << 20;

/// Waits until the data that `write` passes to the log is on the disk.
///
/// # Errors
/// If the write fails, or if the log is closed.
pub async fn written(write: impl FnOnce(Done)) -> io::Result<()> {
    let (done, waits) = oneshot::channel();
    write(Box::new(move |result| drop(done.send(result))));
    let written = waits.await;
    written.unwrap_or_else(|_| Err(io::Error::other("the log is closed")))
}

/// Adapter through which openraft uses this crate's log. Clones share the log.
#[derive(Clone)]
pub struct LogStore {
    log: Log,
    /// The state that must be durable before a purge. A store in a test can have none.
    state: Option<Arc<dyn StateStore>>,
    /// Id of this node, and the counters for the votes that it saves. `None` if votes are not counted.
    counted: Option<(u64, Arc<Counters>)>,
}

impl LogStore {
    /// Creates a store for `log`. It purges an entry only after the effects of that entry are durable in `state`.
    pub fn new(log: Log, state: impl StateStore) -> LogStore {
        LogStore {
            log,
            state: Some(Arc::new(state)),
            counted: None,
        }
    }

    /// Makes the store count the votes that this node saves. `me` is the id of this node, and `counters` holds the counts.
    pub fn counting(self, me: u64, counters: Arc<Counters>) -> LogStore {
        LogStore {
            counted: Some((me, counters)),
            ..self
        }
    }

    /// Creates a store that can be purged up to any entry, for tests without a state.
    #[cfg(test)]
    pub fn without_state(log: Log) -> LogStore {
        LogStore {
            log,
            state: None,
            counted: None,
        }
    }

    /// Reads the entries of `range`. If some of them must be read from the disk, this happens on a blocking thread.
    async fn read(&self, range: Range<u64>, bytes_max: u64) -> io::Result<Vec<RaftEntry>> {
        let entries = self.read_stored(range, bytes_max).await?;
        entries.into_iter().map(to_raft).collect()
    }

    async fn read_stored(&self, range: Range<u64>, bytes_max: u64) -> io::Result<Vec<LogEntry>> {
        if self.log.is_cached(range.clone()) {
            return self.log.read(range, bytes_max);
        }
        let log = self.log.clone();
        blocking::io(move || log.read(range, bytes_max)).await
    }

    /// Reads the first entries of `range` for the state machine, without their commands if the [`backlog`] is long.
    async fn read_to_apply(&self, range: Range<u64>) -> io::Result<Vec<RaftEntry>> {
        let mut entries = self.read_stored(range, APPLY_BYTES_MAX).await?;
        if let Some(state) = &self.state
            && backlog::is_long(&self.log, state.applied().log_id)
        {
            entries.iter_mut().for_each(backlog::strip);
        }
        entries.into_iter().map(to_raft).collect()
    }

    /// Returns the part of `range` that the log still contains.
    fn clip(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let state = self.log.state();
        let end_held = state.last.map_or(0, |last| last.index + 1);
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let first_held = state.purged.map_or(0, |purged| purged.index + 1);
        start.max(first_held)..end.min(end_held)
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<RaftEntry>>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let range = self.clip(&range);
        if range.is_empty() {
            return Ok(Vec::new());
        }
        self.read(range, u64::MAX).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<RaftEntry>> {
        self.read(start..end, READ_BYTES_MAX).await
    }

    /// Streams the entries that are to be applied. They are read in pieces, so that a node that catches up after a restart does
    /// not need memory for the whole log.
    async fn entries_stream<R>(
        &mut self,
        range: R,
    ) -> impl Stream<Item = io::Result<RaftEntry>> + OptionalSend
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let pieces = Pieces {
            store: self.clone(),
            left: self.clip(&range),
            piece: Vec::new().into_iter(),
        };
        stream::unfold(pieces, |mut pieces| async move {
            let item = pieces.next().await?;
            Some((item, pieces))
        })
    }

    async fn read_vote(&mut self) -> io::Result<Option<RaftVote>> {
        let mut vote = self.log.state().vote;
        // The core renews its promise to the leader in a committed vote, which would hide this bug.
        if mutants::on(Mutant::NoVoteGate)
            && let Some(vote) = &mut vote
        {
            vote.committed = false;
        }
        Ok(vote.map(convert::raft_vote))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.log.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(convert::raft_log_id),
            last_log_id: state.last.map(convert::raft_log_id),
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> io::Result<()> {
        if mutants::on(Mutant::VoteNotSaved) {
            return Ok(());
        }
        let vote = convert::vote(vote);
        if let Some((me, counters)) = &self.counted {
            counters.voted(*me, self.log.state().vote, vote);
        }
        if mutants::on(Mutant::VoteNotSynced) {
            self.log.save_vote(vote, Box::new(drop));
            return Ok(());
        }
        let save = |done: Done| {
            let saved = move |result| {
                crash::at("vote:saved");
                done(result);
            };
            self.log.save_vote(vote, Box::new(saved));
        };
        written(save).await
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> io::Result<()> {
        self.log.save_committed(committed.map(convert::log_id));
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<RaftLogId>> {
        Ok(self.log.state().committed.map(convert::raft_log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().map(convert::entry).collect();
        let counters = self.counted.as_ref().map(|(_, counters)| counters.clone());
        let last = entries.last().map(|last| last.id.index);
        let done = move |result: io::Result<()>| {
            if let (Some(counters), Some(last), true) = (counters, last, result.is_ok()) {
                counters.flushes.add(last, now());
            }
            callback.io_completed(result);
        };
        self.log.append(entries, Box::new(done));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> io::Result<()> {
        // No wait is needed. Operations become durable in order, so no new entry is acknowledged before this truncation is
        // durable.
        self.log.truncate_after(last.map(convert::log_id));
        Ok(())
    }

    async fn purge(&mut self, upto: RaftLogId) -> io::Result<()> {
        let upto = convert::log_id(upto);
        if mutants::on(Mutant::PurgeBeyondSnapshot) {
            let committed = self.log.state().committed;
            self.log.purge(committed.max(Some(upto)).unwrap_or(upto));
            return Ok(());
        }
        // The core sends no heartbeat while it waits here, and the snapshot has usually made the state durable.
        if let Some(state) = self.state.clone()
            && state.durable() < Some(upto)
        {
            blocking::io(move || make_durable(&*state, upto)).await?;
        }
        // Only now may the entries go. After a crash, the log is the source of everything that the state had not flushed.
        crash::at("purge:checked");
        self.log.purge(upto);
        Ok(())
    }
}

/// Range of entries that are read piece by piece for the state machine.
struct Pieces {
    store: LogStore,
    left: Range<u64>,
    piece: std::vec::IntoIter<RaftEntry>,
}

impl Pieces {
    async fn next(&mut self) -> Option<io::Result<RaftEntry>> {
        if let Some(entry) = self.piece.next() {
            return Some(Ok(entry));
        }
        if self.left.is_empty() {
            return None;
        }
        let read = self.store.read_to_apply(self.left.clone()).await;
        let first = match read {
            Ok(piece) => {
                self.left.start += piece.len() as u64;
                self.piece = piece.into_iter();
                self.piece.next()
            }
            Err(error) => {
                self.left = 0..0;
                return Some(Err(error));
            }
        };
        // A missing entry is an error, because committed entries are never truncated, and are purged only after they were
        // applied.
        Some(first.ok_or_else(|| {
            let missing = self.left.start;
            self.left = 0..0;
            io::Error::other(format!("entry {missing} is not in the log"))
        }))
    }
}

fn to_raft(entry: LogEntry) -> io::Result<RaftEntry> {
    convert::raft_entry(entry).map_err(|what| io::Error::new(io::ErrorKind::InvalidData, what))
}

/// Flushes `state`, and checks that the effects of all entries up to `upto` are then durable, so that these entries may be purged.
fn make_durable(state: &dyn StateStore, upto: LogId) -> io::Result<()> {
    let durable = state.flush().map_err(io::Error::other)?;
    if durable >= Some(upto) {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "cannot purge the log up to {upto:?}: the state is durable only up to {durable:?}"
    )))
}
