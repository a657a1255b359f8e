//! A node opens what a node with far more memory has left without an index flush.

use std::path::Path;
use std::sync::Arc;

use super::crashes::{check_restart, crash_at};
use super::workload::Workload;
use super::{memory, open, tuning, unsynced_dir};
use crate::LogEntry;
use crate::state::core::Crash;
use crate::state::handle::State;
use crate::state::options::Tuning;

/// The points at which the large index flush of the writer has ended. It never passes the first one.
const INTERRUPTIONS: [&str; 3] = ["never", "index-flush:history", "index-flush:filters"];

/// Returns settings with room for the transfers of a few entries.
fn few_transfers(ingest: bool) -> Tuning {
    Tuning {
        index_flush_recents_bytes: 4 << 10,
        ..tuning(ingest)
    }
}

/// Returns settings with room for four accounts.
fn few_accounts(ingest: bool) -> Tuning {
    Tuning {
        accounts_bytes: 4 * 64,
        ..tuning(ingest)
    }
}

/// Leaves a state with all `entries` in `root`. Only the first of them have had a complete index flush, and one for the others
/// has ended at the point `interruption`. Returns the number of their transfers.
fn write_with_much_memory(root: &Path, entries: &[LogEntry], interruption: &'static str) -> usize {
    let large = Tuning {
        index_flush_journal_bytes: u64::MAX,
        balances_every: 1,
        ..tuning(false)
    };
    let (first, rest) = entries.split_at(12);
    let state = open(root, large, None);
    state.apply(first).unwrap();
    state.flush_index().unwrap();
    state.close().unwrap();
    drop(state);
    let hook = crash_at(0, Crash::Keep, interruption, &Arc::default());
    let state = open(root, large, Some(hook));
    state.apply(rest).unwrap();
    state.flush().unwrap();
    let unflushed = state.core().read().unwrap().transfer_index.len();
    if interruption != INTERRUPTIONS[0] {
        state.flush_index().unwrap_err();
    }
    unflushed
}

#[test]
fn the_replay_keeps_the_limits_of_its_own_node() {
    let workloads = [Workload::new(11), Workload::for_holds(5)];
    for (mut workload, ingest) in workloads.into_iter().zip([false, true]) {
        let entries = workload.entries(60);
        let last = memory(&entries).dump();
        for small in [few_transfers(ingest), few_accounts(ingest)] {
            for interruption in INTERRUPTIONS {
                let dir = unsynced_dir();
                let root = dir.path().join("state");
                let unflushed = write_with_much_memory(&root, &entries, interruption);
                let state = open(&root, small, None);
                assert!(state.stats().index_flushes >= 3, "{interruption}");
                let recent = state.core().read().unwrap().transfer_index.len();
                assert!(
                    recent < unflushed / 2,
                    "{interruption}: {recent} of {unflushed}"
                );
                assert_eq!(state.dump().unwrap(), last, "{interruption}");
                state.close().unwrap();
                drop(state);
                check_restart(&root, small, &entries, &last, interruption);
            }
        }
    }
}

#[test]
fn a_crash_amid_such_a_replay_leaves_a_state_for_any_memory() {
    let entries = Workload::for_holds(5).entries(50);
    let last = memory(&entries).dump();
    let is_complete = std::env::var_os("QUORATE_ALL_CRASHES").is_some();
    let step = if is_complete { 1 } else { 9 };
    for (crash, ingest) in [(Crash::Keep, false), (Crash::Lose, true)] {
        for at in (0..40).step_by(step) {
            let dir = unsynced_dir();
            let root = dir.path().join("state");
            write_with_much_memory(&root, &entries, "index-flush:filters");
            let hook = crash_at(at, crash, "index-flush:", &Arc::default());
            State::open_tuned(&root, few_transfers(ingest), Some(hook)).unwrap_err();
            let next = [tuning(ingest), few_transfers(ingest)][usize::from(at % 2 == 1)];
            check_restart(&root, next, &entries, &last, &format!("{crash:?} at {at}"));
        }
    }
}
