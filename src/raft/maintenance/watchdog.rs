//! Watchdogs of a node: they detect a log or state that failed, and a core that died.
//!
//! A node that cannot continue must not keep running. It could delay an election, or serve reads from a state that makes no
//! progress. The process therefore logs the reason and ends immediately. Its supervisor starts it again, and the start checks the
//! log.
//!
//! Another watchdog measures the free disk space regularly. [`crate::maintenance::progress`] detects a disk that hangs.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use quorate_machine::Fault;
use quorate_storage::log::Log;
use quorate_storage::state::State;
use quorate_storage::watch;

use crate::core::{DiskLevel, DiskSpace, Faults, blocking, stops_for};
use crate::health::Space;
use crate::health::disk_space::LOOK_EVERY;
use crate::store::Raft;

/// Reports a fault if the consensus core fails or ends. A fault of the state also ends the core. In that case, [`watch_state`]
/// makes the report, because its message explains what the next start does.
pub async fn watch_core(raft: Raft, of_state: watch::Receiver<Option<Fault>>, faults: Faults) {
    // The core drops this channel when it ends. Without the pause, each entry would wake this task.
    let mut server = raft.server_metrics();
    while server.changed().await.is_ok() {
        tokio::time::sleep(PROBE_EVERY).await;
    }
    let verdict = raft.metrics().borrow_watched().running_state.clone();
    let what = match verdict {
        Err(fatal) => format!("consensus stopped: {fatal}"),
        Ok(()) => "the consensus core has stopped".to_owned(),
    };
    if of_state.borrow().is_some() {
        return std::future::pending().await;
    }
    report_unless_stopping(&faults, &what).await;
}

/// Reports a fault if the log fails. After a failed write, the log cannot be used any more.
pub async fn watch_log(log: Log, faults: Faults) {
    let mut failure = log.failure();
    let failed = failure.wait_for(Option::is_some).await;
    let what = failed.map_or_else(
        |_| "it was closed".to_owned(),
        |failure| failure.clone().unwrap_or_default(),
    );
    report_unless_stopping(&faults, &format!("the log failed: {what}")).await;
}

/// Reports any fault of the state. A damaged state must not serve reads or provide snapshots. A state that cannot be written
/// makes no progress, and this must be reported even if there is nothing to apply for a while.
pub async fn watch_state(mut found: watch::Receiver<Option<Fault>>, faults: Faults) {
    let Ok(Some(fault)) = found
        .wait_for(Option::is_some)
        .await
        .map(|found| found.clone())
    else {
        // The sender is gone, so no fault can be reported any more. Either the state was dropped with the node, or it is kept in
        // memory and never fails.
        return std::future::pending().await;
    };
    let what = match fault {
        Fault::Corrupt(what) => stops_for(&what),
        Fault::Fatal(what) => what,
    };
    report_unless_stopping(&faults, &what).await;
}

/// Time between two checks for failures that no caller reports, such as those of the database in the background.
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// Lets the state look regularly for a failed flush or compaction, which [`watch_state`] then reports.
pub async fn probe_state(state: State) {
    blocking::repeat(PROBE_EVERY, move || state.probe()).await;
}

/// Reports `what` as a fault, unless the node is being stopped on purpose. While a node is being stopped, it is normal that the
/// core and the log end, so this task only waits until it is aborted.
pub async fn report_unless_stopping(faults: &Faults, what: &str) {
    if faults.is_stopping() {
        return std::future::pending().await;
    }
    faults.report(what);
}

/// Measures the free disk space regularly, and logs changes of the disk level.
pub async fn watch_space(space: Space) {
    let mut before = space.room();
    let look = move || {
        match space.look() {
            Ok(seen) => say(&mut before, seen),
            // This error is not reported as a fault, because other checks detect a disk that hangs or fails.
            Err(error) => tracing::debug!("cannot read the free disk space: {error}"),
        }
    };
    blocking::repeat(LOOK_EVERY, look).await;
}

fn say(before: &mut DiskLevel, seen: DiskSpace) {
    if seen.room == *before {
        return;
    }
    let (free, size) = (seen.free, seen.size);
    match seen.room {
        DiskLevel::Enough => tracing::info!(free, size, "the disk has enough free space again"),
        DiskLevel::Low => tracing::warn!(
            free,
            size,
            "the disk is nearly full: only deletes are accepted"
        ),
        DiskLevel::Full => tracing::error!(free, size, "the disk is full: no data is accepted"),
    }
    *before = seen.room;
}
