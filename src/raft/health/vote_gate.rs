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
//!
//! # Leaders of the first release
//!
//! While the process runs, the core keeps the promise of a voter for the lease in this node's settings. During an upgrade, the leader can be a node of the first
//! release, whose lease is longer by default. This module keeps the promise for the rest of that lease. It treats every leader as
//! one of the first release until the leader has answered a request that this release does not know.

use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use quorate_storage::pulse;
use tokio::time::Instant;

use crate::core::{Options, RaftVote, Types, times};
use crate::health::BootHistory;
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

/// Returns whether this node, whose core is `raft`, must not help to elect another leader yet. `heard` tells which leaders certainly
/// do not run the first release. `released_by` is the vote of a leader that has handed over, which ends only the promise to that leader.
pub async fn is_promised(
    raft: &Raft,
    options: &Options,
    heard: &BootHistory,
    released_by: Option<RaftVote>,
) -> Result<bool, Fatal<Types>> {
    let promise = times::vote_promise(options);
    if promise <= times::lease(options) {
        return Ok(false);
    }
    let (me, heard) = (raft.server_metrics().borrow_watched().id, heard.clone());
    raft.with_raft_state(move |state| {
        let (vote, renewed) = (state.vote_ref(), state.vote_last_modified());
        let is_recent = renewed.is_some_and(|renewed| renewed.elapsed() < promise);
        let leader = vote.leader_id.node_id;
        let is_given = vote.committed && is_recent && released_by != Some(*vote);
        is_given && leader != me && !heard.is_newer(leader)
    })
    .await
}

/// Returns whether the last vote of this node may be for a leader of the first release, without
/// waking the core. The result can lag behind a new vote, but the lease of the core covers that time.
fn may_follow_first_release(raft: &Raft, heard: &BootHistory) -> bool {
    let seen = raft.server_metrics().borrow_watched().clone();
    let leader = seen.vote.leader_id.node_id;
    leader != seen.id && !heard.is_newer(leader)
}

/// Keeps this node from standing for election while the promise holds, and while it abstains. Runs as long as the core.
pub async fn hold_back(
    raft: Raft,
    gate: Gate,
    options: Options,
    heard: BootHistory,
    abstains: impl Fn() -> bool,
) {
    let mut was_held = false;
    loop {
        let promised = if may_follow_first_release(&raft, &heard) {
            is_promised(&raft, &options, &heard, None).await
        } else {
            Ok(false)
        };
        let Ok(is_given) = promised else {
            return std::future::pending().await;
        };
        let is_held = is_given || abstains();
        if is_held || was_held {
            raft.runtime_config()
                .elect(!is_held && gate.check().is_ok());
        }
        was_held = is_held;
        pulse(options.heartbeat).await;
    }
}
