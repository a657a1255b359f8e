//! An index flush that falls behind slows the state down before it stops it. One that is cheap can begin early.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::workload::Workload;
use super::{open, tuning};
use crate::state::core::Hook;

#[test]
fn the_state_pauses_and_goes_on_while_an_index_flush_hangs() {
    const AMOUNT: u64 = 256 << 10;
    let dir = tempfile::tempdir().unwrap();
    let gate = Arc::new(Mutex::new(()));
    let hook: Hook = {
        let gate = Arc::clone(&gate);
        Arc::new(move |name| {
            if name == "index-flush:ids" {
                drop(gate.lock());
            }
            None
        })
    };
    let (mut workload, mut tuning) = (Workload::new(11), tuning(false));
    (workload.batch_max, tuning.index_flush_journal_bytes) = (1, AMOUNT);
    let state = open(&dir.path().join("state"), tuning, Some(hook));
    let closed = gate.lock();

    let entries = workload.entries(5000);
    let mut entries = entries.chunks(1);
    let mut apply_up_to = |backlog: u64| {
        while state.core().writer.lock().journal_bytes < backlog {
            state
                .apply(entries.next().expect("enough entries"))
                .unwrap();
        }
        state.stats().stall
    };
    // The first index flush takes the backlog away, so only the second amount gets this far.
    let before = apply_up_to(AMOUNT * 14 / 10);
    let after = apply_up_to(AMOUNT * 16 / 10);
    // These pauses add up to 1.2 s. A slow machine can only make them longer.
    assert!(after >= before + Duration::from_millis(900), "{after:?}");

    drop(closed);
    state.close().unwrap();
}

#[test]
fn an_early_index_flush_needs_enough_journal_and_a_rest_after_a_slow_one() {
    const AMOUNT: u64 = 16 << 10;
    let dir = tempfile::tempdir().unwrap();
    let gate = Arc::new(Mutex::new(()));
    let hook: Hook = {
        let gate = Arc::clone(&gate);
        Arc::new(move |name| {
            if name == "index-flush:ids" {
                drop(gate.lock());
                // The rest then lasts for 19 s.
                std::thread::sleep(Duration::from_secs(1));
            }
            None
        })
    };
    let (mut workload, mut tuning) = (Workload::new(11), tuning(false));
    (
        tuning.index_flush_journal_bytes,
        tuning.early_flush_journal_bytes,
    ) = (u64::MAX, AMOUNT);
    workload.batch_max = 1;
    let state = open(&dir.path().join("state"), tuning, Some(hook));
    let entries = workload.entries(1000);
    let mut entries = entries.chunks(1);
    let mut apply_amount = || {
        while state.core().writer.lock().journal_bytes < AMOUNT {
            assert!(!state.is_index_flush_cheap());
            let entry = entries.next().expect("enough entries");
            state.apply(entry).unwrap();
        }
    };
    apply_amount();
    assert!(state.is_index_flush_cheap());

    let closed = gate.lock();
    state.start_index_flush().unwrap();
    apply_amount();
    assert!(state.is_flushing_index() && !state.is_index_flush_cheap());
    // This call would hang if it waited for the running index flush.
    state.start_index_flush().unwrap();
    drop(closed);

    let flusher = &state.engine().flusher;
    flusher.join().unwrap();
    assert_eq!(state.stats().index_flushes, 1);
    assert!(!state.is_index_flush_cheap());
    flusher.end_rest();
    assert!(state.is_index_flush_cheap());
}
