//! A tick is a log entry without commands that only advances log time. Log time stands still while nothing is written, so
//! idempotency keys would never expire, and nothing else would end by itself. When something is due, the leader therefore proposes a
//! tick, and applying the tick ends it. If nothing is due, nothing is written.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use quorate_machine::{Command, entry};
use quorate_storage::{LogId, pulse};

use crate::core::{Commands, DirectResponder, DiskLevel, Faults, Options, blocking};
use crate::health::{LogClock, Now, Space};
use crate::store::{Raft, StateStore};

/// Time without an entry before the next tick while more is due. When many leases end together, the writes of clients thus keep most of
/// the processor and of the disk.
const PAUSE: Duration = Duration::from_millis(10);

/// Proposes ticks while this node is the leader.
pub struct Ticker {
    pub raft: Raft,
    pub state: Arc<dyn StateStore>,
    pub clock: Arc<LogClock>,
    pub space: Space,
    pub faults: Faults,
    pub options: Options,
    /// Held while a reader waits for a tick, so that concurrent readers share it.
    pub passing: tokio::sync::Mutex<()>,
}

impl Ticker {
    /// Checks at regular intervals whether something is due, for as long as the consensus core runs. If one tick does not end
    /// everything that is due, the next one follows after a [`PAUSE`].
    pub async fn run(self: Arc<Ticker>) {
        let mut known = None;
        loop {
            if self.clock.leads() {
                // For leases, a tick is due a whole number of these pauses after the last one. A
                // pulse would often come just before that.
                tokio::time::sleep(self.options.tick).await;
            } else {
                pulse(self.options.tick).await;
            }
            while let Some(now_ns) = self.due(&mut known).await {
                let is_written = self.propose(&[], now_ns).await;
                if !is_written || self.due(&mut known).await.is_none() {
                    break;
                }
                self.wait_for_pause().await;
            }
        }
    }

    /// Returns once no entry was applied for a [`PAUSE`]. Until then, the entries of clients do the work of ticks.
    async fn wait_for_pause(&self) {
        loop {
            let last = self.state.applied().log_id;
            tokio::time::sleep(PAUSE).await;
            if self.state.applied().log_id == last {
                return;
            }
        }
    }

    /// Writes a tick if the clocks have passed `time_ns`, but log time has not, because the cluster is idle. After the tick, no entry
    /// can get a time before `time_ns`. Readers cause at most one tick per [`Options::tick`].
    pub async fn pass(&self, time_ns: u64) {
        let _shared = self.passing.lock().await;
        let last_ns = self.state.applied().time_ns;
        if let Some(now_ns) = self.now()
            && (last_ns + 1..=now_ns).contains(&time_ns)
            && Duration::from_nanos(now_ns - last_ns) >= self.options.tick
        {
            self.propose(&[], now_ns).await;
        }
    }

    /// Writes ticks until log time has reached `time_ns`, and nothing is left that is due by then. Returns the index of the entry
    /// after which that holds. Waits for as long as this node does not lead, or the clocks have not reached that time.
    pub async fn end_all_due(&self, time_ns: u64) -> u64 {
        let mut known = None;
        loop {
            let applied = self.state.applied();
            // This updates `known`, unless the state is in use.
            self.due(&mut known).await;
            if let Some(next) = known.as_ref().filter(|next| next.applied == applied.log_id)
                && applied.time_ns >= time_ns
                && next.due_ns.is_none_or(|due_ns| due_ns > time_ns)
            {
                return applied.log_id.map_or(0, |id| id.index);
            }
            let is_written = match self.now() {
                Some(now_ns) if now_ns >= time_ns => self.propose(&[], now_ns).await,
                _ => false,
            };
            if !is_written {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Proposes an entry with `commands`, as [`propose`] does.
    pub async fn propose(&self, commands: &[Command<'_>], now_ns: u64) -> bool {
        let mut bytes = entry::assemble(commands, now_ns);
        // Leases can end in any entry.
        if self.space.room() > DiskLevel::Enough {
            entry::save_space(&mut bytes, self.state.cluster_version());
        }
        propose(&self.raft, bytes).await
    }

    /// Returns the time for a tick, if this node is the leader, the disks of a majority have room, and the clocks of a majority agree
    /// on a time. Nodes with full disks refuse a tick and all entries after it, even a change of the members. While the clocks
    /// disagree, a tick would not advance log time.
    pub fn now(&self) -> Option<u64> {
        let server = self.raft.server_metrics().borrow_watched().clone();
        let configs = server.membership_config.membership().get_joint_config();
        self.space.check(false, server.id, configs).ok()?;
        match self.clock.now() {
            Now::Agreed(now_ns) | Now::Outvoted(now_ns) if self.clock.leads() => Some(now_ns),
            _ => None,
        }
    }

    /// Returns the time for a tick, if something ends by that time. Only entries change what is
    /// due, so the state is not read again while `known` is current.
    async fn due(&self, known: &mut Option<NextDue>) -> Option<u64> {
        let now_ns = self.now()?;
        // This is read first, so that an entry which is applied meanwhile causes another read.
        let applied = self.state.applied().log_id;
        if known.as_ref().is_none_or(|next| next.applied != applied) {
            let state = self.state.clone();
            let due = blocking::run(move || state.try_next_due()).await;
            match due.expect("a read does not panic")? {
                Ok(due_ns) => *known = Some(NextDue { applied, due_ns }),
                Err(fault) => {
                    self.faults.report(&fault.to_string());
                    return None;
                }
            }
        }
        let due_ns = known.as_ref()?.due_ns?;
        (due_ns <= now_ns).then_some(now_ns)
    }
}

/// The log time at which the next entry is needed, as of the entry `applied`.
struct NextDue {
    applied: Option<LogId>,
    due_ns: Option<u64>,
}

/// Proposes an entry that no client has asked for. Returns whether it was committed and applied on this node.
pub async fn propose(raft: &Raft, entry: Vec<u8>) -> bool {
    let (sender, done) = tokio::sync::oneshot::channel();
    let responder = DirectResponder::new(|done| drop(sender.send(done)));
    let sent = raft.client_write_ff(Commands(entry.into()), Some(responder));
    sent.await.is_ok() && matches!(done.await, Ok(Some(done)) if done.result.is_ok())
}
