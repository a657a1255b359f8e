//! Small stores and snapshots, for the tests of this crate and for the scenarios between peers.

use std::path::Path;
use std::time::Duration;

use futures_util::stream;
use openraft::entry::RaftEntry as _;
use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine};
use quorate_storage::log;
use quorate_storage::state::{self, State};
use quorate_storage::testing::log_id as id;

use crate::core::{RaftEntry, convert};
use crate::store::{FlushGate, Marks, RaftSnapshot, Snapshots, StateMachine};

/// Smaller than the default, so that tests of many nodes stay small.
pub(crate) fn log_options() -> log::LogOptions {
    log::LogOptions {
        segment_bytes: 1 << 20,
        cache_bytes: 1 << 20,
        mark_sync: Duration::from_millis(50),
    }
}

pub(crate) fn state_options() -> state::StateOptions {
    state::StateOptions {
        index_flush_journal_bytes: 64 << 20,
        cache_bytes: 8 << 20,
        accounts_bytes: 1 << 20,
        ..state::StateOptions::default()
    }
}

pub(crate) fn machine(state: State, gate: FlushGate, root: &Path) -> StateMachine {
    let applied = state.applied().log_id;
    let snapshots = Snapshots::open(root.join("snapshots"), None, applied).unwrap();
    StateMachine::new(state, gate, snapshots, Marks::default())
}

pub(crate) fn blank(term: u64, index: u64) -> RaftEntry {
    RaftEntry::new_blank(convert::raft_log_id(id(term, index)))
}

/// A snapshot of T1-0 to T1-3, and of the entries of term 2 up to index `last`.
pub(crate) async fn snapshot_up_to(root: &Path, last: u64) -> RaftSnapshot {
    let state = State::open(&root.join("other/state"), state_options()).unwrap();
    let mut other = machine(state, FlushGate::off(), &root.join("other"));
    let old = (0..4).map(|index| Ok((blank(1, index), None)));
    let new = (4..=last).map(|index| Ok((blank(2, index), None)));
    other.apply(stream::iter(old.chain(new))).await.unwrap();
    let built = other.get_snapshot_builder().await.build_snapshot().await;
    built.unwrap()
}
