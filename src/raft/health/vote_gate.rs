//! Vote gate: for a while after its restart, a voter helps no node to become the leader, because it has forgotten its promise to
//! the current leader.
//!
//! A leader can serve lease reads because a majority of the voters has promised to elect no other leader before its lease ends. A
//! voter keeps this promise only in memory. Without the gate, a restarted voter could help to elect a second leader at once. The
//! second leader could acknowledge a write while the first one still answered lease reads from the old state. As long as its gate
//! is closed, a node therefore refuses votes, pre-votes and leadership transfers, and does not stand for election. The gate opens
//! once the process has run for [`VOTE_GATE_FACTOR`](crate::core::times::VOTE_GATE_FACTOR) times the duration of the
//! promise, or of a longer one that it has [saved](crate::health::promise) before. In the meantime, the node accepts appends and
//! follows an existing leader.
//!
//! The core also renews its promise at a start. That does not suffice, because it knows only the lease in the present settings.

use std::time::Duration;

use quorate_storage::pulse;
use tokio::time::Instant;

use crate::core::Options;
use crate::store::Raft;

/// Gate that decides whether this node may help to elect a leader. All clones open at the same time.
#[derive(Clone, Copy, Debug)]
pub struct Gate {
    opens_at: Option<Instant>,
}

impl Gate {
    /// Creates an open gate, for a node that has never voted or is the only voter.
    pub fn open() -> Gate {
        Gate { opens_at: None }
    }

    /// Creates a gate that opens `wait` after `start`.
    pub fn closed_for(start: Instant, wait: Duration) -> Gate {
        Gate {
            opens_at: Some(start + wait),
        }
    }

    /// Checks whether the gate is open, so that this node may answer votes, pre-votes and leadership transfers. `Err` gives the
    /// reason if it is closed.
    pub fn check(&self) -> Result<(), String> {
        let Some(opens_at) = self.opens_at else {
            return Ok(());
        };
        let left = opens_at.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        Err(format!(
            "this node restarted and does not vote for another {} ms",
            left.as_millis()
        ))
    }

    /// Returns the time when the gate opens, unless it was never closed.
    #[cfg(test)]
    pub fn opens_at(&self) -> Option<Instant> {
        self.opens_at
    }

    /// Waits until the gate is open.
    pub async fn opened(&self) {
        if let Some(opens_at) = self.opens_at {
            tokio::time::sleep_until(opens_at).await;
        }
    }
}

/// Keeps this node from standing for election while it abstains. Runs as long as the node.
pub async fn hold_back(raft: Raft, gate: Gate, options: Options, abstains: impl Fn() -> bool) {
    let mut was_held = false;
    loop {
        let is_held = abstains();
        if is_held || was_held {
            raft.runtime_config()
                .elect(!is_held && gate.check().is_ok());
        }
        was_held = is_held;
        pulse(options.heartbeat).await;
    }
}
