//! A write is acknowledged only by nodes that have it on their disks. A leader whose disk hangs or fails gives way to another one.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_test_support::http::{LazyConnection, Request, Response};
use quorate_test_support::wait::try_wait_for;

use super::probe::{Target, ms};
use super::{Scenario, Stage, Tried};
use crate::PATIENCE;
use crate::errors::{Error, Place};
use crate::nodes::Nodes;
use crate::watch::metric;

/// How long a request may take: the write that waits is answered only at the end.
const ANSWERS: Duration = Duration::from_secs(70);
/// How long the leader may believe the node that installs. It offers a snapshot again within a fraction of a second.
const WAITS: Duration = Duration::from_secs(3);
/// Settings with short logs, so that a node returns by snapshot after a short absence. The node itself writes too little for a
/// snapshot of its own. Only the installation therefore waits for its disk.
const SNAPSHOTS: &[&str] = &[
    "--log-segment-bytes",
    "64KiB",
    "--log-keep-bytes",
    "0B",
    "--snapshot-log-bytes",
    "1MiB",
    // A busy node reports four times as often, and only then meets its broken connection.
    "--snapshot-stall",
    "2s",
];
/// The metric with the log index up to which a node has applied the log.
const APPLIED: &str = "quorate_raft_applied_index";
/// Size of the value in each write that fills the log.
const VALUE_BYTES: usize = 100_000;

/// A node returns by snapshot, and its connections break while it installs it.
///
/// The leader offers the snapshot again. A node that says that it has it, although it would return without it after a crash, makes
/// the leader count entries that are on no disk of that node.
pub(super) const SNAPSHOT_CUT: Scenario = Scenario {
    name: "snapshot-cut",
    says: "connections break while a node installs a snapshot, and a write waits until all voters have it",
    equip: |nodes| {
        nodes.set_snapshots(SNAPSHOTS);
        nodes.make_errors()
    },
    attempt: snapshot_cut,
    ..Scenario::PLAIN
};

fn snapshot_cut(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    let (away, target) = (others[0], stage.target(leader));
    let pairs = [leader, others[1]].map(|other| (away, other));
    let ways: Vec<_> = pairs
        .iter()
        .flat_map(|(a, b)| [(*a, *b), (*b, *a)])
        .collect();
    stage.probe(leader)?;
    stage.nodes.kill(away)?;
    // This write waits for the node that is away. It becomes a part of the snapshot, because later entries are confirmed one by one.
    let waiting = thread::spawn(move || put(target, "waiting?ack=all&timeout=60s", "y"));
    try_wait_for("the write is committed", PATIENCE, || {
        Ok(ask(target, "GET", "waiting", "").map(drop))
    })?;
    let lacks = stage.nodes.last_index().context("nobody answers")?;
    try_wait_for("the others purge what it lacks", PATIENCE, || {
        put(target, "filler", &"x".repeat(VALUE_BYTES));
        Ok(stage.nodes.all_purged(away, lacks).then_some(()))
    })?;

    stage.partition(&pairs);
    let since = Instant::now();
    stage.nodes.start(away)?;
    stage.back(&[away], since)?;
    // Its start would meet the disk first.
    try_wait_for("it has opened its state", PATIENCE, || {
        Ok(metric(stage.nodes.addr(away), APPLIED))
    })?;
    stage.nodes.fail_disk(away, Error::Held, Place::State, 0)?;
    stage.nodes.net.heal(&ways, true)?;
    let nodes = &stage.nodes;
    try_wait_for("it installs a snapshot", PATIENCE, || {
        Ok((nodes.met(away) > 0).then_some(()))
    })?;

    let cut = Instant::now();
    nodes.net.heal(&ways, true)?;
    let early = try_wait_for("the write is acknowledged", WAITS, || {
        Ok(waiting.is_finished().then(|| ms(cut.elapsed())))
    });
    let applied = metric(stage.nodes.addr(away), APPLIED);
    stage.nodes.mend_disk(away)?;
    let acknowledged = waiting.join().ok().flatten();
    stage.heal()?;
    Ok(Tried {
        skipped: None,
        is_set: acknowledged.as_deref() == Some("all"),
        is_reached: applied < Some(lacks),
        told: format!("acknowledged by {acknowledged:?}"),
        stale: early.ok().map(|after| {
            format!("a write was acknowledged by all voters {after} after the cut, but n{away} had applied {applied:?} and lacked {lacks}")
        }),
    })
}

/// Writes a value. Returns which nodes acknowledged it, if it was acknowledged.
fn put(target: Target, key: &str, value: &str) -> Option<String> {
    let response = ask(target, "PUT", key, value)?;
    response
        .header("quorate-acknowledged-by")
        .map(str::to_owned)
}

/// Sends a request for a key. Returns the answer, if the request succeeded.
fn ask((_, addr): Target, method: &'static str, key: &str, value: &str) -> Option<Response> {
    let request = Request {
        method,
        path: format!("/v1/kv/{key}"),
        body: value.to_owned(),
        ..Request::default()
    };
    let response = LazyConnection::default()
        .ask(addr, &request, ANSWERS)
        .ok()?;
    (response.status < 300).then_some(response)
}

/// The syncs of both followers hang while a client writes. The leader must not acknowledge the write before one of them returns.
pub(super) const HELD_SYNCS: Scenario = Scenario {
    name: "held-syncs",
    says: "the disks of both followers hang, and a write must wait until one of them works again",
    equip: Nodes::make_errors,
    attempt: held_syncs,
    ..Scenario::PLAIN
};

fn held_syncs(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    stage.probe(leader)?;
    let target = stage.target(leader);
    for id in &others {
        stage.nodes.fail_disk(*id, Error::Held, Place::Log, 0)?;
    }
    let waiting = thread::spawn(move || ask(target, "PUT", "held", "x").is_some());
    let nodes = &stage.nodes;
    try_wait_for("both followers sync their logs", PATIENCE, || {
        Ok(others.iter().all(|id| nodes.met(*id) > 0).then_some(()))
    })?;
    // An acknowledgement takes a few milliseconds. The leader gives up only after its lease.
    thread::sleep(stage.part(25));
    let is_early = waiting.is_finished();
    for id in &others {
        stage.nodes.mend_disk(*id)?;
    }
    let is_acknowledged = waiting.join().unwrap_or(false);
    stage.heal()?;
    Ok(Tried {
        skipped: None,
        is_set: is_acknowledged,
        is_reached: true,
        told: format!("acknowledged in the end: {is_acknowledged}"),
        stale: (is_early && is_acknowledged)
            .then(|| "a write was acknowledged before any follower had it on its disk".to_owned()),
    })
}

/// The syncs of the leader hang. Another node must lead and acknowledge writes.
pub(super) const HUNG_DISK: Scenario = Scenario {
    name: "hung-disk",
    says: "the disk of the leader hangs, and another node must lead and acknowledge writes",
    equip: |nodes| {
        // The leader does not end in time, so only a transfer can make another node lead.
        nodes.set_snapshots(&["--flush-abort", "10m", "--log-keep-bytes", "1TiB"]);
        nodes.make_errors()
    },
    attempt: hung_disk,
    ..Scenario::PLAIN
};

fn hung_disk(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    stage.probe(leader)?;
    let (hung, next) = (stage.target(leader), stage.target(others[0]));
    stage.nodes.fail_disk(leader, Error::Held, Place::Log, 0)?;
    let began = Instant::now();
    let waiting = thread::spawn(move || ask(hung, "PUT", "hung", "x"));
    let nodes = &mut stage.nodes;
    let led = try_wait_for("another node leads", PATIENCE, || {
        let led = nodes.leader().filter(|(id, _)| *id != leader);
        Ok(led.map(|_| began.elapsed()))
    })?;
    try_wait_for("a write is acknowledged", PATIENCE, || {
        Ok(ask(next, "PUT", "next", "x").map(drop))
    })?;
    let served = began.elapsed();
    nodes.mend_disk(leader)?;
    // The outcome of this write is unknown.
    let _ = waiting.join();
    stage.heal()?;
    Ok(Tried {
        skipped: None,
        is_set: true,
        is_reached: true,
        told: format!(
            "another node led after {}, and served after {}",
            ms(led),
            ms(served)
        ),
        stale: None,
    })
}

/// The syncs of the leader hang for longer than `flush_abort`, so it must end.
pub(super) const DEAD_DISK: Scenario = Scenario {
    name: "dead-disk",
    says: "the disk of the leader hangs and does not return, and the node must end",
    equip: |nodes| {
        nodes.set_snapshots(&["--flush-abort", "5s", "--log-keep-bytes", "1TiB"]);
        nodes.make_errors()
    },
    attempt: |stage| leader_ends(stage, Error::Held),
    ..Scenario::PLAIN
};

/// A sync of the leader's log fails once. The leader cannot know what is on its disk after that, so it must end.
pub(super) const FAILED_SYNC: Scenario = Scenario {
    name: "failed-sync",
    says: "a sync of the leader's log fails, and the leader must end",
    equip: Nodes::make_errors,
    attempt: |stage| leader_ends(stage, Error::SyncOnce),
    ..Scenario::PLAIN
};

/// Lets a write meet `error` in the log of the leader, which must end for it.
fn leader_ends(stage: &mut Stage, error: Error) -> anyhow::Result<Tried> {
    let (leader, _) = stage.cast()?;
    stage.probe(leader)?;
    let target = stage.target(leader);
    let nodes = &mut stage.nodes;
    nodes.fail_disk(leader, error, Place::Log, 0)?;
    let began = Instant::now();
    let waiting = thread::spawn(move || ask(target, "PUT", "failed", "x"));
    let ended = try_wait_for("the node ends", PATIENCE, || {
        let dead = nodes.look_for_dead()?;
        anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
        Ok((!nodes.is_running(leader)).then(|| began.elapsed()))
    });
    let is_met = nodes.mend_disk(leader)? > 0;
    // The write may be lost with its node.
    let _ = waiting.join();
    stage.heal()?;
    Ok(Tried {
        skipped: None,
        is_set: is_met,
        is_reached: is_met,
        told: match &ended {
            Ok(after) => format!("ended after {}", ms(*after)),
            Err(_) => "went on".to_owned(),
        },
        stale: ended.err().map(|why| {
            format!(
                "n{leader} went on after this of its log: {}: {why:#}",
                error.says()
            )
        }),
    })
}
