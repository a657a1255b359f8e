//! Bounded queue of commands that wait to be proposed.
//!
//! A command passes through three stages. While it is *waiting*, it is in this queue and certainly not applied. Once it is
//! *handed over*, the batcher has taken it, and its outcome is open. It is *done* when its outcome is known. At its deadline, a
//! command can be withdrawn only while it is waiting. A mutex ensures that it is not handed over at the same time, so a caller
//! gets the response "not applied" only if the command can no longer be proposed. A command that was handed over counts against the
//! limits until it is done, even if its caller is gone, because the limits bound memory and the data that waits for the disk.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::entry;
use quorate_storage::now;
use tokio::sync::{Notify, oneshot};

use crate::core::{Options, WriteError, Written};
use crate::write::apply_rate::ApplyRate;

/// Answer to one command.
pub type CommandOutcome = Result<Written, WriteError>;

/// A command that has no response yet.
pub struct Waiting {
    /// Space for the header of a log entry, followed by the encoded command.
    pub bytes: Vec<u8>,
    number: u64,
    /// Size in bytes that counts against the limits.
    weight: usize,
    /// Time when the command entered the queue.
    pub since: Instant,
    answer: oneshot::Sender<CommandOutcome>,
}

/// Limits of the queue. [`Options`] describes the settings.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub commands: usize,
    pub bytes: usize,
    /// Maximum time that the oldest command may wait for its response. This limit applies only while the commands without a response
    /// have more than `wait_bytes` bytes in total, and are at least `wait_commands`.
    pub wait: Duration,
    pub wait_commands: usize,
    pub wait_bytes: usize,
}

/// Commands that fill at most this number of log entries may wait for any length of time, because a disk can be slow for a
/// moment. The node counts as overloaded only if more commands than that have waited too long.
const WAIT_ENTRIES: usize = 4;

impl From<&Options> for Limits {
    fn from(options: &Options) -> Limits {
        Limits {
            commands: options.queue_commands_max,
            bytes: options.queue_bytes_max,
            wait: options.queue_wait_max,
            wait_commands: WAIT_ENTRIES,
            wait_bytes: options.batch_bytes_max.saturating_mul(WAIT_ENTRIES),
        }
    }
}

/// A short queue uses at most one part in this many of its limit on bytes. With the default limit, that is enough for sixteen full
/// entries, which keep disks and network busy.
const SHORT_BYTES_PART: usize = 16;
/// The state applies a short queue within one part in this many of [`Limits::wait`]. The rest of that time is for the large commands
/// that have had their turn and are still being parsed.
const SHORT_WAIT_PART: u32 = 4;

fn permits(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// Returns the total size of the commands in a full entry, in bytes. This is [`Options::batch_bytes_max`], but at most the
/// maximum size of an entry. This node could append a larger entry to its own log, but could not send it to other nodes.
pub fn full_bytes(options: &Options) -> usize {
    options
        .batch_bytes_max
        .min(entry::ENTRY_LEN_MAX - entry::HEADER_LEN)
}

/// Queue that the callers and the batcher share. The documentation of this module explains it.
pub struct Queue {
    limits: Limits,
    inner: Mutex<Inner>,
    /// Notified when the queue grows and when an entry has been answered.
    changed: Notify,
    /// Callers with large commands take this lock in the order of their arrival: see [`Queue::wait_for_turn`].
    turns: tokio::sync::Mutex<()>,
    /// One permit for each byte that may wait for a turn.
    turn_room: tokio::sync::Semaphore,
    /// Notified when a command leaves the queue.
    shortened: Notify,
}

#[derive(Default)]
struct Inner {
    waiting: BTreeMap<u64, Waiting>,
    waiting_bytes: usize,
    /// Arrival time of the first command in each batch that was handed over, by the command's number. The time is removed when
    /// that command is answered.
    handed_over: BTreeMap<u64, Instant>,
    next: u64,
    /// Number of commands that are waiting or handed over.
    commands: usize,
    bytes: usize,
    /// Number of tickets held by callers that wait for a response or have not read it yet.
    callers: usize,
    /// Error for new commands. `None` while the queue is open.
    closed: Option<WriteError>,
    apply_rate: ApplyRate,
}

/// Number and total size of the commands that are waiting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    pub commands: usize,
    pub bytes: usize,
}

/// Ticket for a queued command. The caller of the command holds it, and receives the response through it.
pub struct Ticket {
    queue: Arc<Queue>,
    number: u64,
    pub answer: oneshot::Receiver<CommandOutcome>,
}

impl Queue {
    pub fn new(limits: Limits) -> Arc<Queue> {
        Arc::new(Queue {
            limits,
            inner: Mutex::default(),
            changed: Notify::new(),
            turns: tokio::sync::Mutex::new(()),
            turn_room: tokio::sync::Semaphore::new(permits(limits.bytes) as usize),
            shortened: Notify::new(),
        })
    }

    /// Adds a command to the queue. `bytes` contains [`entry::HEADER_LEN`] bytes of space for the header of the log entry, and then
    /// the encoded command.
    ///
    /// # Errors
    /// If the command is too large, the queue is full or closed, or the deadline would pass while the command waits in the
    /// queue. The command is certainly not applied.
    #[inline]
    pub fn submit(
        self: &Arc<Queue>,
        bytes: Vec<u8>,
        deadline: Instant,
    ) -> Result<Ticket, WriteError> {
        let (len, max) = (bytes.len(), entry::ENTRY_LEN_MAX);
        if len > max {
            return Err(WriteError::TooLarge { len, max });
        }
        self.enter(bytes, len - entry::HEADER_LEN, deadline)
    }

    /// Adds a command to the queue. It counts as `weight` bytes.
    ///
    /// # Errors
    /// [`WriteError::Overloaded`] if a limit is reached, or the error with which the queue was closed. The command is certainly
    /// not applied.
    pub fn enter(
        self: &Arc<Queue>,
        bytes: Vec<u8>,
        weight: usize,
        deadline: Instant,
    ) -> Result<Ticket, WriteError> {
        let (answer, receiver) = oneshot::channel();
        let now = now();
        let mut inner = self.inner.lock();
        inner.check(self.limits, weight, deadline, now)?;
        let number = inner.next;
        inner.next += 1;
        inner.commands += 1;
        inner.callers += 1;
        inner.bytes += weight;
        inner.waiting_bytes += weight;
        let waiting = Waiting {
            bytes,
            number,
            weight,
            since: now,
            answer,
        };
        inner.waiting.insert(number, waiting);
        drop(inner);
        self.changed.notify_one();
        Ok(Ticket {
            queue: self.clone(),
            number,
            answer: receiver,
        })
    }

    /// Checks whether a command of about `weight` bytes would be accepted now. If no command is waiting or handed over, any
    /// weight is accepted.
    ///
    /// # Errors
    /// The same errors as [`Queue::enter`].
    pub fn check(&self, weight: usize, deadline: Instant) -> Result<(), WriteError> {
        let inner = self.inner.lock();
        let weight = if inner.commands == 0 { 0 } else { weight };
        inner.check(self.limits, weight, deadline, now())
    }

    /// Waits until the queue is short and all earlier callers have had their turn. A caller does this before it spends much
    /// CPU time on a large command of about `weight` bytes.
    ///
    /// Without turns, a burst of large requests would be parsed all at once. Heartbeats would wait for a thread meanwhile, and the
    /// last commands of the burst would reach their deadline after they were proposed, so their outcome would be unknown. Small
    /// commands need no turn, so they pass the callers that wait here.
    ///
    /// # Errors
    /// The errors of [`Queue::check`], and [`WriteError::Overloaded`] if the callers that wait would exceed the limits of the queue by
    /// themselves, or once half of the time until `deadline` has passed.
    pub async fn wait_for_turn(&self, weight: usize, deadline: Instant) -> Result<(), WriteError> {
        self.check(weight, deadline)?;
        let _room = self.count_waiting(weight)?;
        let patience = deadline.saturating_duration_since(now()) / 2;
        let why_long = || self.inner.lock().why_long(self.limits, now());
        let turn = async {
            let _turn = self.turns.lock().await;
            while why_long().is_some() {
                self.shortened.notified().await;
            }
        };
        if tokio::time::timeout(patience, turn).await.is_err()
            && let Some(why) = why_long()
        {
            let waited = patience.as_millis();
            let limit = format!("this large write has waited {waited} ms for its turn: {why}");
            return Err(WriteError::Overloaded { limit });
        }
        self.check(weight, deadline)
    }

    /// Counts a command of about `weight` bytes among those that wait for their turn, until the result is dropped.
    ///
    /// # Errors
    /// If these commands would exceed the limits of the queue by themselves.
    pub fn count_waiting(
        &self,
        weight: usize,
    ) -> Result<tokio::sync::SemaphorePermit<'_>, WriteError> {
        // A small command takes an equal share of the bytes, so that the limit on commands holds as well.
        let (commands, bytes) = (self.limits.commands, self.limits.bytes);
        let share = weight.max(bytes / commands.max(1)).min(bytes);
        self.turn_room.try_acquire_many(permits(share)).map_err(|_| {
            let limit = format!(
                "too many large writes wait for their turn, queue_commands_max is {commands}, queue_bytes_max is {bytes}"
            );
            WriteError::Overloaded { limit }
        })
    }

    /// Takes the oldest waiting commands: as many as both limits allow, but at least one if any is waiting.
    pub fn take(&self, commands_max: usize, bytes_max: usize) -> Vec<Waiting> {
        let mut inner = self.inner.lock();
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some(first) = inner.waiting.first_entry() {
            let weight = first.get().weight;
            let fits = taken.len() < commands_max && bytes + weight <= bytes_max;
            if !fits && !taken.is_empty() {
                break;
            }
            bytes += weight;
            taken.push(first.remove());
        }
        inner.waiting_bytes -= bytes;
        debug_assert!(
            !inner.waiting.is_empty() || inner.waiting_bytes == 0,
            "only waiting commands count as waiting bytes"
        );
        if let Some(first) = taken.first() {
            inner.handed_over.insert(first.number, first.since);
        }
        taken
    }

    /// Returns the number and total size of the waiting commands.
    pub fn backlog(&self) -> Backlog {
        let inner = self.inner.lock();
        Backlog {
            commands: inner.waiting.len(),
            bytes: inner.waiting_bytes,
        }
    }

    /// Returns the arrival time of the oldest command that was handed over and has no response yet.
    pub fn unanswered_since(&self) -> Option<Instant> {
        let inner = self.inner.lock();
        inner.handed_over.first_key_value().map(|(_, since)| *since)
    }

    /// Returns the number of commands without a response, both waiting and handed over.
    pub fn pending(&self) -> usize {
        self.inner.lock().commands
    }

    /// Waits until a command arrives or an entry is answered. Returns immediately if that has happened since the last call.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Wakes the task that waits in [`Queue::changed`].
    pub fn wake(&self) {
        self.changed.notify_one();
    }

    /// Records the speed of the state: see [`ApplyRate::note`].
    pub fn note_applied(&self, bytes: usize, time: Range<Instant>) {
        self.inner.lock().apply_rate.note(bytes, time);
    }

    /// Sends `answer` to the caller of a command that was handed over.
    pub fn finish(&self, waiting: Waiting, answer: CommandOutcome) {
        let mut inner = self.inner.lock();
        self.release(&mut inner, waiting.weight);
        inner.handed_over.remove(&waiting.number);
        drop(inner);
        // An error is ignored, because the caller may no longer wait for the response.
        let _ = waiting.answer.send(answer);
    }

    /// Refuses the commands that have not been proposed yet.
    pub fn refuse_waiting(&self, why: &str) {
        for waiting in self.take(usize::MAX, usize::MAX) {
            self.finish(waiting, Err(WriteError::NotReady(why.to_owned())));
        }
    }

    /// Refuses new commands from now on. Waiting commands are still proposed.
    pub fn close(&self, why: &str) {
        self.inner.lock().closed = Some(WriteError::NotReady(why.to_owned()));
    }

    /// Returns whether any caller still waits for a response. Callers that gave up do not count, because a command that was handed
    /// over may stay unanswered for any length of time if there is no quorum.
    pub fn is_awaited(&self) -> bool {
        let inner = self.inner.lock();
        inner.commands > 0 && inner.callers > 0
    }

    /// Removes a waiting command from the queue. Returns `false` if the command was already handed over.
    fn withdraw(&self, number: u64) -> bool {
        let mut inner = self.inner.lock();
        let Some(waiting) = inner.waiting.remove(&number) else {
            return false;
        };
        self.release(&mut inner, waiting.weight);
        inner.waiting_bytes -= waiting.weight;
        true
    }

    /// Stops counting a command of `weight` bytes against the limits.
    fn release(&self, inner: &mut Inner, weight: usize) {
        inner.commands -= 1;
        inner.bytes -= weight;
        debug_assert!(
            inner.commands > 0 || inner.bytes == 0,
            "each command gives back the weight with which it entered"
        );
        self.shortened.notify_one();
    }
}

impl Inner {
    /// Returns the reason why large commands must wait for their turn, or `None` if the queue is short.
    fn why_long(&self, limits: Limits, now: Instant) -> Option<String> {
        let (bytes, max) = (self.bytes, limits.bytes);
        if bytes > max / SHORT_BYTES_PART {
            return Some(format!(
                "{bytes} bytes of commands are unanswered, queue_bytes_max is {max}"
            ));
        }
        // Some commands cost the state many times more than others of the same size.
        let needed = self.apply_rate.time_for(bytes, 0, now)?;
        (needed > limits.wait / SHORT_WAIT_PART).then(|| {
            let (needed, max) = (needed.as_millis(), limits.wait.as_millis());
            format!("the leader needs about {needed} ms to apply the writes before it, queue_wait_max is {max} ms")
        })
    }

    fn check(
        &self,
        limits: Limits,
        weight: usize,
        deadline: Instant,
        now: Instant,
    ) -> Result<(), WriteError> {
        if let Some(error) = &self.closed {
            return Err(error.clone());
        }
        let limit = self
            .limit_reached(limits, weight)
            .or_else(|| self.answered_too_late(limits, now))
            .or_else(|| self.wait_too_long(deadline, now))
            .or_else(|| self.applied_too_late(weight, deadline, now));
        match limit {
            Some(limit) => Err(WriteError::Overloaded { limit }),
            None => Ok(()),
        }
    }

    /// Returns the reason to refuse a command that would expire in the queue. Commands are taken in the order of their arrival,
    /// so a new one waits about as long as the oldest one has already waited. If it cannot be proposed before its deadline, it
    /// would only take space from others.
    fn wait_too_long(&self, deadline: Instant, now: Instant) -> Option<String> {
        let (_, first) = self.waiting.first_key_value()?;
        let wait = now.saturating_duration_since(first.since);
        let left = deadline.saturating_duration_since(now);
        (wait >= left).then(|| {
            let (wait, left) = (wait.as_millis(), left.as_millis());
            format!("writes wait {wait} ms before they are proposed, but the deadline of this one is in {left} ms")
        })
    }

    /// Returns the reason to refuse a command that would miss its deadline if the state became twice as slow.
    fn applied_too_late(&self, weight: usize, deadline: Instant, now: Instant) -> Option<String> {
        let needed = self.apply_rate.time_for(self.bytes, weight, now)?;
        let left = deadline.saturating_duration_since(now);
        (needed > left / 2).then(|| {
            let (needed, left) = (needed.as_millis(), left.as_millis());
            format!("the leader needs about {needed} ms to apply the writes up to this one, but its deadline is in {left} ms")
        })
    }

    /// Returns the reason to refuse a command if answers take too long. Commands are answered in order, so a new one waits at
    /// least as long for its response as the oldest one has already waited.
    fn answered_too_late(&self, limits: Limits, now: Instant) -> Option<String> {
        // A command is never split, so it fills one entry however large it is.
        if self.bytes <= limits.wait_bytes || self.commands < limits.wait_commands {
            return None;
        }
        let handed_over = self.handed_over.first_key_value().map(|(_, since)| *since);
        let waiting = self.waiting.first_key_value().map(|(_, first)| first.since);
        let oldest = handed_over.or(waiting)?;
        let wait = now.saturating_duration_since(oldest);
        (wait > limits.wait).then(|| {
            let (wait, max) = (wait.as_millis(), limits.wait.as_millis());
            format!(
                "the oldest write has waited {wait} ms for its answer, queue_wait_max is {max} ms"
            )
        })
    }

    fn limit_reached(&self, limits: Limits, weight: usize) -> Option<String> {
        if self.commands >= limits.commands {
            return Some(format!(
                "{} commands are waiting or in flight, queue_commands_max is {}",
                self.commands, limits.commands
            ));
        }
        if self.bytes + weight > limits.bytes {
            return Some(format!(
                "{} bytes of commands are waiting or in flight and this one has {weight}, queue_bytes_max is {}",
                self.bytes, limits.bytes
            ));
        }
        None
    }
}

impl Ticket {
    /// Withdraws the command. Returns `true` if it is certainly not applied, or `false` if it was already handed over and its
    /// outcome is open.
    pub fn withdraw(&self) -> bool {
        self.queue.withdraw(self.number)
    }
}

impl Drop for Ticket {
    /// Withdraws the command if it is still waiting, because its caller is gone.
    fn drop(&mut self) {
        self.queue.withdraw(self.number);
        self.queue.inner.lock().callers -= 1;
    }
}

#[cfg(test)]
mod tests;
