//! Starts index flushes before they are due, in the shifts of this node and while they are cheap. A start then has little to replay, and
//! each index flush is short. Under full load, the state starts its index flushes by itself, when they are due.

use std::time::Duration;

use quorate_storage::pulse;
use quorate_storage::state::State;

use crate::core::{DiskLevel, Faults, blocking};
use crate::health::Space;
use crate::maintenance::shifts::Shifts;

/// Time between two checks.
const EVERY: Duration = Duration::from_millis(500);

/// Starts the early index flushes of one node.
pub struct EarlyFlush {
    pub state: State,
    pub shifts: Shifts,
    pub space: Space,
    pub faults: Faults,
}

impl EarlyFlush {
    /// Works for as long as the node runs.
    pub async fn run(self) {
        loop {
            pulse(EVERY).await;
            let can_write = self.space.room() == DiskLevel::Enough && !self.faults.is_stopping();
            if can_write
                && self.state.is_index_flush_cheap()
                && let Some(_shift) = self.shifts.try_take()
            {
                self.flush().await;
            }
        }
    }

    async fn flush(&self) {
        let state = self.state.clone();
        // A failure has raised the alarm of the state, which stops the node.
        let _ = blocking::run(move || state.start_index_flush()).await;
        while self.state.is_flushing_index() {
            pulse(EVERY).await;
        }
    }
}
