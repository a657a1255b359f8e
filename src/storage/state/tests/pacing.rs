//! An index flush that falls behind slows the state down before it stops it.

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
            if name == "seal:ids" {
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
