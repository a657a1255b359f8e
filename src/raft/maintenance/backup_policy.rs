//! Finds out whether the cluster expects backups, so that a node without a target can report that.
//! A request for the status must not read the state itself, because the disk may hang.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_storage::pulse;
use quorate_storage::state::State;

use crate::core::blocking;

const EVERY: Duration = Duration::from_secs(1);

/// Keeps `expects_backups` current for as long as the node runs.
pub async fn follow(state: State, expects_backups: Arc<AtomicBool>) {
    let mut read_at = None;
    loop {
        // Only an entry can change the policy.
        let applied = state.applied().log_id;
        if read_at != Some(applied) {
            let state = state.clone();
            // Damage raises the alarm of the state. Any other failed read is repeated.
            if let Ok(Ok(policy)) = blocking::run(move || state.view().backup_policy()).await {
                expects_backups.store(policy.is_some(), Ordering::Relaxed);
                read_at = Some(applied);
            }
        }
        pulse(EVERY).await;
    }
}
