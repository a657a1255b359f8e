//! Combines many client commands into one log entry.
//!
//! If no entry is in flight, all waiting commands that fit into one entry are proposed immediately. Otherwise, an entry is
//! proposed once it is full. An entry that is not full is proposed only once at least as many commands wait as are in flight, and
//! only while fewer than [`Options::batch_in_flight`] entries are in flight. The reason is cost: whatever its size, an entry
//! costs every node a sync, several thread wake-ups and two messages. Small entries that are in flight together with a large one
//! would be expensive and gain little. An idle cluster therefore answers a command after a single round of replication, and a
//! busy one replicates hundreds of commands in each round. The caller encodes each command once, and this module only
//! concatenates the encoded commands.
//!
//! The response to a caller depends on the progress of its command. A command that is still in the queue is certainly *not
//! applied*. After the batcher has taken a command from the queue, its outcome is *unknown* unless consensus reports it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use quorate_machine::mutants::Mutant;
use quorate_machine::{Reply, entry, mutants};
use quorate_storage::log::Log;
use quorate_storage::{LogId, now, watch};

use crate::core::{
    Commands, Completion, Counters, DirectResponder, DiskLevel, Member, Options, Types, WriteError,
    WriteStages, Written, blocking, convert, times,
};
use crate::health::{LogClock, Space};
use crate::store::{Raft, StateStore};
use crate::write::queue::{Backlog, Limits, Queue, Ticket, Waiting, full_bytes};

/// Maximum number of entries in flight that are not full, while answers arrive within [`SOON`]. Two are enough to keep the
/// processors busy while the disks sync, and fewer entries cost less CPU time for each command.
const ENTRIES_SOON: usize = 2;

/// A command that has waited this long is probably waiting for a distant node or a slow disk. More entries then make the commands
/// behind it wait for a shorter time.
const SOON: Duration = Duration::from_millis(10);

/// Returns the maximum number of entries in flight that are not full. `waits` is the result of [`Task::waits`], and `most` is the
/// maximum for a slow cluster.
fn entries_max(waits: Option<Duration>, most: usize) -> usize {
    match waits {
        Some(waits) if waits >= SOON => most,
        _ => most.min(ENTRIES_SOON),
    }
}

/// Number of entries and commands that were proposed and have no response yet.
#[derive(Default)]
struct InFlight {
    entries: AtomicUsize,
    commands: AtomicUsize,
}

impl InFlight {
    /// Returns whether an entry that is not full may be proposed now. If entries are already in flight, there must be fewer than
    /// `entries_max`, and at least as many commands must wait as are in flight.
    fn leaves_room(&self, backlog: &Backlog, entries_max: usize) -> bool {
        let entries = self.entries.load(Ordering::Acquire);
        let commands = self.commands.load(Ordering::Acquire);
        entries == 0 || (entries < entries_max && backlog.commands >= commands)
    }

    fn add(&self, commands: usize) {
        self.entries.fetch_add(1, Ordering::AcqRel);
        self.commands.fetch_add(commands, Ordering::AcqRel);
    }

    fn remove(&self, commands: usize) {
        self.commands.fetch_sub(commands, Ordering::AcqRel);
        self.entries.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Task that takes commands from the queue and proposes them as log entries.
pub struct Task {
    queue: Arc<Queue>,
    raft: Raft,
    counters: Arc<Counters>,
    log: Log,
    flushed: watch::Receiver<Option<LogId>>,
    in_flight: Arc<InFlight>,
    clock: Arc<LogClock>,
    state: Arc<dyn StateStore>,
    space: Space,
    options: Options,
}

/// Creates the queue of commands and the task that serves it, which the caller must run. The task proposes entries to `raft` and
/// stamps them with the time of `clock`. It records in `counters` how long the entries take.
pub fn new(
    raft: Raft,
    counters: Arc<Counters>,
    log: Log,
    clock: Arc<LogClock>,
    state: Arc<dyn StateStore>,
    space: Space,
    options: &Options,
) -> (Arc<Queue>, Task) {
    let queue = Queue::new(Limits::from(options));
    let task = Task {
        queue: queue.clone(),
        raft,
        counters,
        flushed: log.flushed(),
        log,
        in_flight: Arc::default(),
        clock,
        state,
        space,
        options: options.clone(),
    };
    (queue, task)
}

/// Waits for the response to a queued command.
pub async fn answer(mut ticket: Ticket, deadline: Instant) -> Result<Written, WriteError> {
    tokio::select! {
        biased;
        response = &mut ticket.answer => response.unwrap_or_else(|_| Err(lost())),
        () = tokio::time::sleep_until(deadline.into()) => {
            if ticket.withdraw() {
                return Err(WriteError::Expired);
            }
            // The batcher has already taken the command. If the response has arrived in the meantime, it is returned instead of
            // "unknown".
            match ticket.answer.try_recv() {
                Ok(response) => response,
                Err(_) if mutants::on(Mutant::TimeoutNotApplied) => Err(WriteError::Expired),
                Err(_) => Err(WriteError::Unknown(
                    "the deadline passed after the command was proposed".to_owned(),
                )),
            }
        }
    }
}

fn lost() -> WriteError {
    WriteError::Unknown("this node stopped after the command was proposed".to_owned())
}

impl Task {
    /// Proposes batches of commands for as long as the consensus core runs.
    pub async fn run(mut self) {
        // The commands are meant for this cluster version or a later one. It never falls, so one wait is enough.
        while self.state.cluster_version() < self.options.lowest_version() {
            if self.queue.backlog().commands == 0 {
                self.queue.changed().await;
            } else {
                tokio::time::sleep(SOON).await;
            }
        }
        let mut last_len = 0;
        loop {
            if self.queue.backlog().commands == 0 {
                self.queue.changed().await;
                continue;
            }
            if self.log.unflushed_bytes() > self.options.unflushed_bytes_max {
                self.wait_for_disk().await;
                continue;
            }
            let waits = self.waits();
            if !self.may_send(waits) {
                self.wait_for_room(waits).await;
                continue;
            }
            // Requests that have already arrived at this node join the entry. A larger entry costs hardly more than a small one.
            // A lone writer would only wait. The command of a second one finds that of the first in the queue or in flight.
            if last_len > 1 || self.queue.pending() > 1 {
                blocking::let_others_run().await;
            }
            // This can wait, so it precedes `take`. A command whose deadline passes in the queue is certainly not applied,
            // while a taken one would be unknown. All commands may therefore be gone afterwards.
            let stamp_ns = self.clock.stamp_ns(times::lease(&self.options)).await;
            let batch = self
                .queue
                .take(self.options.batch_commands_max, full_bytes(&self.options));
            last_len = batch.len();
            if !batch.is_empty() {
                self.propose(batch, stamp_ns).await;
            }
        }
    }

    /// Returns whether a batch may be proposed now. It must be pointless to wait for more commands.
    /// Waiting is pointless in three cases: few enough entries and commands are in flight ([`InFlight::leaves_room`]), the batch
    /// is full, or a proposed command has had no response for the duration of a lease. In the last case there is no quorum, and
    /// consensus immediately refuses the new proposal for that reason. `waits` is the result of [`Task::waits`].
    fn may_send(&self, waits: Option<Duration>) -> bool {
        let backlog = self.queue.backlog();
        let entries_max = entries_max(waits, self.options.batch_in_flight);
        self.in_flight.leaves_room(&backlog, entries_max)
            || backlog.commands >= self.options.batch_commands_max
            || backlog.bytes >= full_bytes(&self.options)
            || waits.is_some_and(|waits| waits >= times::lease(&self.options))
    }

    /// Returns how long the oldest proposed command has waited for its response.
    fn waits(&self) -> Option<Duration> {
        let since = self.queue.unanswered_since()?;
        Some(now().saturating_duration_since(since))
    }

    /// Waits until a command arrives, or an entry is answered or has waited long for its response.
    async fn wait_for_room(&self, waits: Option<Duration>) {
        // The response of [`Task::may_send`] can change when the oldest command reaches one of these ages.
        let next = waits.and_then(|waits| {
            let ages = [SOON, times::lease(&self.options)];
            ages.into_iter()
                .find_map(|age| age.checked_sub(waits).filter(|left| !left.is_zero()))
        });
        let aged = async {
            match next {
                Some(left) => tokio::time::sleep(left).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = aged => {}
            () = self.queue.changed() => {}
        }
    }

    /// Waits until the disk makes progress or the queue changes.
    async fn wait_for_disk(&mut self) {
        tokio::select! {
            biased;
            () = self.queue.changed() => {}
            changed = self.flushed.changed() => {
                if changed.is_err() {
                    // The log is gone, so this node no longer takes part in consensus.
                    std::future::pending::<()>().await;
                }
            }
        }
    }

    async fn propose(&self, batch: Vec<Waiting>, stamp_ns: u64) {
        let proposed = now();
        if let Some(first) = batch.first() {
            let queued = proposed.saturating_duration_since(first.since);
            self.counters.queued.record(queued);
        }
        let (batch, mut bytes) = assemble(batch, stamp_ns);
        // A larger entry could enter the log of this node, but never reach another node, and would block all entries after it.
        assert!(
            bytes.len() <= entry::ENTRY_LEN_MAX,
            "every entry can be sent to the other nodes"
        );
        if self.space.room() > DiskLevel::Enough {
            entry::save_space(&mut bytes, self.state.cluster_version());
        }
        let (commands, len) = (batch.len(), bytes.len());
        // The entry is counted before it is proposed, because the responder can run before that call returns.
        self.in_flight.add(commands);
        let (queue, in_flight) = (self.queue.clone(), self.in_flight.clone());
        let counters = self.counters.clone();
        let responder = DirectResponder::new(move |done| {
            let (committed, answers) = match done {
                Some(Completion { committed, result }) => {
                    (committed.unwrap_or(proposed), outcome(result))
                }
                None => (proposed, Err(lost())),
            };
            if answers.is_ok() {
                let applied = now();
                counters.committed.record(applied - proposed);
                queue.note_applied(len, committed..applied);
            }
            let stages = |(log_id, replies): (LogId, Vec<Reply>)| {
                let flushed = counters.flushes.of(log_id.index).unwrap_or(proposed);
                let stages = WriteStages {
                    queue: Duration::ZERO,
                    fsync: flushed.saturating_duration_since(proposed),
                    replicate: committed - proposed,
                    apply: now() - committed,
                };
                (log_id, replies, stages)
            };
            // This precedes `wake`. The task could otherwise find no room, and sleep again with nothing left to wake it.
            in_flight.remove(commands);
            hand_out(&queue, batch, proposed, answers.map(stages));
            queue.wake();
        });
        // A core that has stopped drops the responder, which then reports an unknown outcome.
        let _ = self
            .raft
            .client_write_ff(Commands(bytes.into()), Some(responder))
            .await;
    }
}

/// Combines the commands of a batch into the bytes of one log entry. Returns the batch and these bytes.
fn assemble(mut batch: Vec<Waiting>, stamp_ns: u64) -> (Vec<Waiting>, Vec<u8>) {
    let count = u32::try_from(batch.len()).expect("a batch is bounded by batch_commands_max");
    let mut bytes = std::mem::take(&mut batch[0].bytes);
    let rest: usize = batch.iter().map(|waiting| waiting.bytes.len()).sum();
    bytes.reserve_exact(rest);
    for waiting in &mut batch[1..] {
        bytes.extend_from_slice(&std::mem::take(&mut waiting.bytes)[entry::HEADER_LEN..]);
    }
    entry::write_header(&mut bytes, count, stamp_ns);
    (batch, bytes)
}

/// Returns the log id of an entry and the replies to its commands, or the error for the callers of these commands.
fn outcome(result: ClientWriteResult<Types>) -> Result<(LogId, Vec<Reply>), WriteError> {
    match result {
        Ok(response) => Ok((convert::log_id(response.log_id), response.data)),
        Err(error) => Err(write_error(error)),
    }
}

/// Converts an error of consensus into one that tells callers whether the command may have been applied. Openraft has a helper
/// that returns the leader named in an error. It is not used here, because it does not distinguish an entry that was never
/// appended from one that was appended and then replaced. In the second case, a retry could apply a command twice.
fn write_error(error: ClientWriteError<Types>) -> WriteError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => WriteError::NotLeader(leader(forward)),
        ClientWriteError::LogEntryDiscarded(_) => WriteError::Unknown(
            "a new leader replaced this log entry; the command may still be committed by that leader"
                .to_owned(),
        ),
        // Openraft returns these errors only for membership changes. "Unknown" would still be correct if that changed.
        other @ (ClientWriteError::ChangeMembershipError(_)
        | ClientWriteError::PreconditionFailed(_)) => WriteError::Unknown(other.to_string()),
    }
}

/// Returns the leader that openraft's error names, if it names one.
pub fn leader(forward: ForwardToLeader<Types>) -> Option<(u64, Member)> {
    Some((forward.leader_id?, forward.leader_node?))
}

/// Sends the responses for the commands of an entry to their callers. The entry was proposed at the time `proposed`.
fn hand_out(
    queue: &Queue,
    batch: Vec<Waiting>,
    proposed: Instant,
    answers: Result<(LogId, Vec<Reply>, WriteStages), WriteError>,
) {
    match answers {
        Ok((log_id, mut replies, stages)) => {
            assert_eq!(replies.len(), batch.len(), "one reply per command");
            if mutants::on(Mutant::AnswersSwapped) {
                replies.reverse();
            }
            for (command, (waiting, reply)) in (0..).zip(batch.into_iter().zip(replies)) {
                let queued = proposed.saturating_duration_since(waiting.since);
                let stages = WriteStages {
                    queue: queued,
                    ..stages
                };
                queue.finish(waiting, Ok(written(log_id, command, reply, stages)));
            }
        }
        Err(error) => {
            for waiting in batch {
                queue.finish(waiting, Err(error.clone()));
            }
        }
    }
}

fn written(log_id: LogId, command: u32, reply: Reply, stages: WriteStages) -> Written {
    let (index, replayed, reply) = match reply {
        Reply::Replayed(before) => (before.index, true, *before.reply),
        reply => (log_id.index, false, reply),
    };
    Written {
        log_id,
        index,
        replayed,
        command,
        reply,
        stages,
    }
}

#[cfg(test)]
mod tests {
    use openraft::errors::ForwardReason;
    use quorate_machine::{Command, Expect, KvDelete};

    use super::*;

    #[test]
    fn an_entry_that_was_replaced_is_unknown_and_one_never_appended_is_not_applied() {
        let forward = ForwardToLeader::<Types>::empty();
        let replaced = write_error(ClientWriteError::LogEntryDiscarded(forward.clone()));
        assert!(matches!(replaced, WriteError::Unknown(_)), "{replaced:?}");
        let refused = write_error(ClientWriteError::ForwardToLeader(
            forward.with_reason(ForwardReason::LeaseExpired),
        ));
        assert!(
            matches!(refused, WriteError::NotLeader(None)),
            "{refused:?}"
        );
    }

    #[test]
    fn an_entry_goes_beside_others_once_it_is_as_large_as_they_are() {
        let in_flight = InFlight::default();
        let waiting = |commands| Backlog { commands, bytes: 0 };
        assert!(
            in_flight.leaves_room(&waiting(1), 3),
            "nothing is under way"
        );
        in_flight.add(5);
        assert!(!in_flight.leaves_room(&waiting(4), 3));
        assert!(in_flight.leaves_room(&waiting(5), 3));
        in_flight.add(5);
        assert!(!in_flight.leaves_room(&waiting(9), 3));
        assert!(in_flight.leaves_room(&waiting(10), 3));
        assert!(!in_flight.leaves_room(&waiting(10), 2), "enough entries");
        in_flight.remove(5);
        in_flight.remove(5);
        assert!(in_flight.leaves_room(&waiting(1), 3));
    }

    #[test]
    fn an_entry_holds_the_commands_of_its_batch_in_order() {
        let queue = Queue::new(Limits {
            commands: 10,
            bytes: 1000,
            wait: Duration::MAX,
            wait_commands: 0,
            wait_bytes: 1000,
        });
        let commands = ["a", "b", "c"].map(|key| {
            Command::KvDelete(KvDelete {
                key,
                expect: Expect::Any,
            })
        });
        let _tickets: Vec<_> = commands
            .iter()
            .map(|command| {
                let mut bytes = vec![0; entry::HEADER_LEN];
                entry::encode_command(command, &mut bytes);
                let weight = bytes.len();
                queue
                    .enter(bytes, weight, Instant::now() + Duration::from_secs(60))
                    .unwrap()
            })
            .collect();
        let (batch, bytes) = assemble(queue.take(10, 1000), 7);
        assert_eq!(batch.len(), 3);
        let entry = entry::Entry::parse(&bytes).unwrap();
        assert_eq!((entry.count, entry.stamp_ns), (3, 7));
        let read: Vec<_> = entry.commands().map(Result::unwrap).collect();
        assert_eq!(read, commands);
    }

    #[test]
    fn more_than_two_small_entries_are_in_flight_only_in_a_slow_cluster() {
        let millis = |waits| Some(Duration::from_millis(waits));
        assert_eq!([None, millis(9)].map(|waits| entries_max(waits, 4)), [2; 2]);
        assert_eq!(entries_max(millis(10), 4), 4);
        assert_eq!([9, 10].map(|waits| entries_max(millis(waits), 1)), [1; 2]);
    }
}
