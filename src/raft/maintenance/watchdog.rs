//! Watchdogs of a node: they detect a disk that hangs, a log or state that failed, and a core that died.
//!
//! A node that cannot continue must not keep running. It could delay an election, or serve reads from a state that makes no
//! progress. The process therefore logs the reason and ends immediately. Its supervisor starts it again, and the start checks the
//! log.
//!
//! Another watchdog measures the free disk space regularly, and acts when the disk is full.

use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::{Fault, FaultKind};
use quorate_storage::log::Log;
use quorate_storage::state::State;
use quorate_storage::{now, watch};
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use crate::core::{DiskLevel, DiskSpace, Faults, Options, blocking, stops_for, times};
use crate::health::disk_space::LOOK_EVERY;
use crate::health::{Space, Suspensions};
use crate::members::leadership_transfer::HandOver;
use crate::store::Raft;
use crate::write::queue::Queue;

/// Reports a fault if the consensus core fails or ends. A fault of the state also ends the core. In that case, [`watch_state`]
/// makes the report, because its message explains what the next start does.
pub async fn watch_core(raft: Raft, of_state: watch::Receiver<Option<Fault>>, faults: Faults) {
    // The core drops this channel when it ends. Its other metrics change several times for each
    // entry, and would wake this task as often.
    let mut server = raft.server_metrics();
    while server.changed().await.is_ok() {}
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
    let what = match fault.kind() {
        FaultKind::Corrupt => stops_for(&fault.what),
        FaultKind::Fatal | FaultKind::Archived(_) => fault.what,
    };
    report_unless_stopping(&faults, &what).await;
}

/// Time between two checks for errors of the database in the background.
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// Lets the state look regularly for a failed flush or compaction, which [`watch_state`] then reports.
pub async fn probe_state(state: State) {
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        let state = state.clone();
        // A check that cannot run is repeated in the next round.
        let _ = blocking::run(move || state.probe()).await;
    }
}

/// Reports `what` as a fault, unless the node is being stopped on purpose. While a node is being stopped, it is normal that the
/// core and the log end, so this task only waits until it is aborted.
async fn report_unless_stopping(faults: &Faults, what: &str) {
    if faults.is_stopping() {
        return std::future::pending().await;
    }
    faults.report(what);
}

/// Watches for a disk that hangs. If the log has not finished a write for [`times::flush_hang`], this node accepts no new writes,
/// and transfers leadership as soon as another node can lead. If the log has not finished a write for [`Options::flush_abort`],
/// the node stops. Time during which the process was suspended does not count, because the disk may have finished long before the
/// process could notice it.
pub async fn watch_disk(
    log: Log,
    queue: Arc<Queue>,
    hand_over: HandOver,
    options: Options,
    faults: Faults,
) {
    let tick = options.heartbeat / 2;
    let mut ticks = tokio::time::interval(tick);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut suspensions = Suspensions::new(now(), tick, options.election_min);
    let mut is_hung = false;
    let mut handing_over: Option<JoinHandle<()>> = None;
    loop {
        ticks.tick().await;
        // The age is read before suspensions are detected. Otherwise, it could include a suspension that has not been detected
        // yet.
        let oldest = log.oldest_unflushed();
        let now = now();
        suspensions.tick(now);
        let oldest = suspensions.awake(now, oldest);
        if oldest > options.flush_abort {
            return report_unless_stopping(&faults, &hung(oldest)).await;
        }
        let hangs = oldest > times::flush_hang(&options);
        if hangs && !is_hung {
            tracing::warn!("{}; new writes are refused", hung(oldest));
            queue.close(&hung(oldest));
        }
        // The transfer is attempted again while the disk hangs, because a node that could not take over leadership before may be
        // able to do so now.
        if hangs && handing_over.as_ref().is_none_or(JoinHandle::is_finished) {
            let handing = give_up_leadership(hand_over.clone(), options.flush_abort);
            handing_over = Some(tokio::spawn(handing));
        }
        if !hangs && is_hung && !faults.is_stopping() {
            tracing::info!("the disk of the log works again");
            queue.open();
        }
        is_hung = hangs;
    }
}

fn hung(oldest: Duration) -> String {
    format!(
        "the disk of the log has not finished a write for {} ms",
        oldest.as_millis()
    )
}

async fn give_up_leadership(hand_over: HandOver, wait: Duration) {
    let deadline = now() + wait;
    if let Err(why) = hand_over.run(deadline).await {
        tracing::warn!("cannot transfer leadership: {why}");
    }
}

/// Time between two attempts of a leader with a full disk to transfer leadership.
const HAND_OVER_EVERY: Duration = Duration::from_secs(5);

/// Measures the free disk space regularly. Logs changes of the disk level, and transfers leadership while the disk is full.
pub async fn watch_space(space: Space, raft: Raft, hand_over: HandOver, faults: Faults) {
    let mut tried: Option<Instant> = None;
    let mut before = space.room();
    loop {
        let looking = space.clone();
        match blocking::io(move || looking.look()).await {
            Ok(seen) => say(&mut before, seen),
            // This error is not reported as a fault, because other checks detect a disk that hangs or fails.
            Err(error) => tracing::debug!("cannot read the free disk space: {error}"),
        }
        if before != DiskLevel::Full {
            tried = None;
        }
        let leads = raft.server_metrics().borrow_watched().state == ServerState::Leader;
        let rests = tried.is_some_and(|at| now().duration_since(at) < HAND_OVER_EVERY);
        if before == DiskLevel::Full && leads && !rests && !faults.is_stopping() {
            let is_first = tried.replace(now()).is_none();
            let hand_over = hand_over.clone();
            tokio::spawn(async move {
                if let Err(why) = hand_over.run(now() + HAND_OVER_EVERY).await
                    && is_first
                {
                    tracing::warn!("cannot transfer leadership: {why}");
                }
            });
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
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
