//! Tells a dead connection from a slow peer.
//!
//! A firewall that has forgotten a connection drops its packets without a sign. No time limit can tell that from a slow link or
//! disk, and the limit for a slow peer is [long](super::growing_limit). A request that has had no response for a lease is
//! therefore *hedged*: it is repeated on a new connection, while the old one stays open. The repetition needs the same work and
//! begins later, so it loses the race on a slow peer. If it wins, the old connection is dead.
//!
//! Connections seldom die alone. All others to that peer that have been silent for as long are then closed too, on every lane.
//! Otherwise, each spare one would cost another lease.

use std::time::Instant;

use quorate_storage::watch;

use crate::network::unary::CallError;

/// Says which connections to one peer count as dead. Clones share this knowledge.
#[derive(Clone, Default)]
pub struct DeadConnections {
    /// A connection is dead if its last sign of life came before this time.
    silent_since: watch::Sender<Option<Instant>>,
}

impl DeadConnections {
    /// Declares all connections dead that have given no sign of life since `time`.
    pub fn declare(&self, time: Instant) {
        let newest = (*self.silent_since.borrow()).max(Some(time));
        self.silent_since.send_replace(newest);
    }

    /// Returns whether a connection is dead that was last `heard` at that time.
    pub fn contain(&self, heard: Instant) -> bool {
        Some(heard) < *self.silent_since.borrow()
    }

    /// Waits until that is the case, and returns the error for its exchange.
    pub async fn wait_for(&self, heard: Instant) -> CallError {
        let mut declared = self.silent_since.subscribe();
        // This cannot fail, because `self` has a sender.
        let _ = declared.wait_for(|since| Some(heard) < *since).await;
        dead_connection()
    }
}

pub fn dead_connection() -> CallError {
    CallError::Lost("it is silent, while a new connection answers".to_owned())
}
