//! Flush gate: a node applies an entry only after its own log has the entry on the disk.
//!
//! An entry is committed once any majority of the voters has it on disk. A node can therefore learn that an entry is committed
//! while its own copy is still in memory. If the node applied the entry then, its state could reach the disk before its log.
//! After a crash, the log could lack an entry that the state contains, or have a different one in its place, and the node would
//! refuse to start. The node could also show data to clients and then lose it. The state machine therefore waits at this gate
//! before it applies an entry.

use std::io;

use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::log::Log;
use quorate_storage::{LogId, watch};

use crate::store::log_store::written;

/// Gate between the log of this node and its state machine. Clones share it.
#[derive(Clone)]
pub struct FlushGate {
    flushed: watch::Receiver<Option<LogId>>,
    failure: watch::Receiver<Option<String>>,
    log: Option<Log>,
}

impl FlushGate {
    /// Returns the gate for `log`.
    pub fn of(log: &Log) -> FlushGate {
        FlushGate {
            flushed: log.flushed(),
            failure: log.failure(),
            log: Some(log.clone()),
        }
    }

    /// Returns a gate that is always open. It is for tests that apply entries without a log, and for tests that show why the gate
    /// is needed.
    #[cfg(any(test, feature = "testing"))]
    pub fn off() -> FlushGate {
        let all = LogId {
            term: u64::MAX,
            node: u64::MAX,
            index: u64::MAX,
        };
        FlushGate {
            flushed: watch::channel(Some(all)).1,
            failure: watch::channel(None).1,
            log: None,
        }
    }

    /// Returns whether entry `id` is on the local disk. This is the case if the last entry on the disk has neither a smaller log
    /// id nor a smaller index. Both are compared, because they can contradict each other while the log replaces a conflicting
    /// tail: the last entry on the disk can then have a higher index but an older term, or the reverse.
    pub fn covers(&self, id: LogId) -> bool {
        covers(*self.flushed.borrow(), id)
    }

    /// Waits until entry `id` is on the local disk.
    ///
    /// # Errors
    /// If the log has failed or is closed, so that the entry will never reach the disk.
    pub async fn wait(&mut self, id: LogId) -> io::Result<()> {
        // A gate that is always open has no sender, so waiting would fail. This check returns first, because such a gate covers
        // every entry.
        if self.covers(id) {
            return Ok(());
        }
        let covers = |flushed: &Option<LogId>| covers(*flushed, id);
        tokio::select! {
            biased;
            flushed = self.flushed.wait_for(covers) => match flushed {
                Ok(_) => Ok(()),
                Err(_) => Err(io::Error::other("the log is closed")),
            },
            failure = self.failure.wait_for(Option::is_some) => {
                let what = failure.map(|what| what.clone().unwrap_or_default());
                Err(io::Error::other(what.unwrap_or_else(|_| "the log is closed".to_owned())))
            }
        }
    }

    /// Waits until all earlier changes of the log are on the disk. These changes include truncations, which no other code waits
    /// for. Returns the last entry of the log.
    ///
    /// # Errors
    /// If the log has failed or is closed.
    pub async fn settle(&self) -> io::Result<Option<LogId>> {
        let Some(log) = &self.log else {
            return Ok(None);
        };
        written(|done| log.append(Vec::new(), done)).await?;
        Ok(log.state().last)
    }

    /// Records that all entries up to `upto` are durable, because the state now contains a snapshot that ends there.
    pub fn raise(&self, upto: LogId) {
        if let Some(log) = &self.log {
            log.raise_flushed(upto);
        }
    }
}

fn covers(flushed: Option<LogId>, id: LogId) -> bool {
    flushed.is_some_and(|flushed| id <= flushed && id.index <= flushed.index)
        || mutants::on(Mutant::AckBeforeSync)
}
