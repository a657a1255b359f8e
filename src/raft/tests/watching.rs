//! Disks that hang or fail, and late completions.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use quorate_machine::Fault;
use quorate_storage::log::Log;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::{Vote, watch};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::core::{Cause, Faults, Member, Options, ReadError, ReadLevel, WriteError};
use crate::health::forwarding::Delivery;
use crate::health::{Gate, PeerContext, PeerHealth};
use crate::maintenance::progress::ProgressWatch;
use crate::maintenance::watchdog;
use crate::tests::cluster::{Cluster, PATIENCE, eventually, patient, put, put_unanswered, soon};

#[tokio::test(flavor = "multi_thread")]
async fn failed_requests_count_although_each_probe_passes() {
    let cluster = Cluster::formed().await;
    let is_named_after = |delivery| {
        cluster.handles().iter().any(|handle| {
            handle.note_forwarded(delivery);
            let obstacle = handle.health().obstacle;
            obstacle.is_some_and(|problem| problem.cause == Cause::ForwardingFails)
        })
    };
    eventually("a follower is named", || is_named_after(Delivery::Failed)).await;
    eventually("it recovers", || !is_named_after(Delivery::Answered)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_completions_hold_back_answers_and_nothing_else() {
    let cluster = Cluster::without_elections().await;
    let term = cluster.handle(1).status().term;
    let hung = cluster.nodes[&1].disk.hang();
    let writes: Vec<_> = (0..50)
        .map(|number| tokio::spawn(put(cluster.handle(1), &format!("k{number}"), "1", soon())))
        .collect();
    eventually("the others have applied some", || {
        [2, 3]
            .iter()
            .all(|id| cluster.nodes[id].get("k0").is_some())
    })
    .await;
    // The core does not wait for the disk: heartbeats are acknowledged all the while.
    let mut acknowledged = 0;
    let mut before = Duration::MAX;
    eventually("ten heartbeats are acknowledged", || {
        let age = cluster.handle(1).status().quorum_ack_age.unwrap();
        acknowledged += u32::from(age < before);
        before = age;
        acknowledged > 10
    })
    .await;
    assert!(
        writes.iter().all(|write| !write.is_finished()),
        "answered before it was on the disk"
    );
    assert_eq!(
        cluster.nodes[&1].get("k0"),
        None,
        "applied before it was on the disk"
    );
    drop(hung);
    for write in writes {
        write.await.unwrap().unwrap();
    }
    assert_eq!(
        cluster.handle(1).status().term,
        term,
        "nobody stood for election"
    );
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_committed_before_a_majority_has_it_on_the_disk() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    let hung = [2, 3].map(|id| cluster.nodes[&id].disk.hang());
    let outcome = put_unanswered(cluster.handle(1), "a").await;
    assert!(matches!(outcome, WriteError::Unknown(_)), "{outcome:?}");
    eventually("the others have it in memory", || {
        let index = |id| cluster.handle(id).status().last_log_index;
        index(2) == index(1) && index(3) == index(1)
    })
    .await;
    assert_eq!(cluster.nodes[&1].get("a"), None);
    drop(hung);
    eventually("it is applied", || cluster.nodes[&1].get("a").is_some()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_more_is_proposed_while_too_much_waits_for_the_disk() {
    let options = Options {
        unflushed_bytes_max: 1000,
        ..patient()
    };
    let cluster = Cluster::formed_with(3, options).await;
    let hung = cluster.nodes[&1].disk.hang();
    let large = "x".repeat(2000);
    let proposed = tokio::spawn(put(cluster.handle(1), "large", &large, soon()));
    let node = &cluster.handle(1).node;
    eventually("the log holds more than allowed", || {
        node.log.unflushed_bytes() > 1000
    })
    .await;
    let deadline = Instant::now() + Duration::from_millis(300);
    let waiting = put(cluster.handle(1), "waiting", "1", deadline).await;
    assert!(matches!(waiting, Err(WriteError::Expired)), "{waiting:?}");
    let later = tokio::spawn(put(cluster.handle(1), "later", "1", soon()));
    drop(hung);
    proposed.await.unwrap().unwrap();
    later.await.unwrap().unwrap();
    assert_eq!(cluster.nodes[&1].get("waiting"), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_hangs_hands_over_and_invents_no_outcome() {
    let cluster = Cluster::formed().await;
    let hung = cluster.nodes[&1].disk.hang();
    let stuck = tokio::spawn(put(cluster.handle(1), "stuck", "1", soon()));
    let leader = cluster.new_leader().await;
    cluster.put_until_done(leader, "on", "1").await;
    drop(hung);
    // It was committed by the others before the disk answered: told so, or told that it is not known.
    match stuck.await.unwrap() {
        Ok(_) | Err(WriteError::Unknown(_)) => {}
        Err(other) => panic!("{other:?}"),
    }
    cluster.converge().await;
    assert!(cluster.faults().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_hangs_hands_over_as_soon_as_somebody_can_take_over() {
    const FULL: u64 = 1 << 20;
    let cluster = Cluster::formed().await;
    for id in [2, 3] {
        cluster.set_free(id, FULL);
    }
    let node = &cluster.handle(1).node;
    eventually("node 1 has heard of both full disks", || {
        [2, 3].iter().all(|id| node.health.space.is_full(*id))
    })
    .await;
    let hung = cluster.nodes[&1].disk.hang();
    // It takes no writes now, so the log is given something that it has.
    let vote = node.log.state().vote.unwrap();
    node.log.save_vote(vote, Box::new(drop));
    // Longer than it looks for an heir at first.
    let looked = cluster.options.election_min + cluster.options.election_max * 3;
    eventually("the disk hangs for long", || {
        node.log.oldest_unflushed() > looked
    })
    .await;
    assert!(cluster.nodes[&1].is_leader());
    cluster.set_free(2, 50 << 30);
    eventually("node 2 leads", || cluster.nodes[&2].is_leader()).await;
    drop(hung);
    assert!(cluster.faults().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_that_hangs_for_too_long_stops_the_node() {
    let mut cluster = Cluster::without_elections().await;
    // Only this node gets the short limit, so that load cannot stop the others.
    cluster.stop(2).await;
    cluster.options.flush_abort = Duration::from_millis(700);
    cluster.start(2).await;
    let hung = cluster.nodes[&2].disk.hang();
    cluster.put(1, "a", "1").await;
    eventually("node 2 gives up", || {
        !cluster.nodes[&2].faults.lock().unwrap().is_empty()
    })
    .await;
    let fault = cluster.handle(2).status().fault.unwrap();
    assert!(fault.contains("has not finished a write"), "{fault}");
    let refused = put(cluster.handle(2), "b", "1", soon()).await;
    assert!(
        matches!(refused, Err(WriteError::NotReady(_))),
        "{refused:?}"
    );
    let refused = cluster.handle(2).read(ReadLevel::Follower, soon()).await;
    assert!(
        matches!(refused, Err(ReadError::NotReady(_))),
        "{refused:?}"
    );
    drop(hung);
}

/// Returns a further watch of the core of node 1, which has a condition of its own, and sees no entry applied.
fn second_watch(cluster: &Cluster, options: &Options, log: &Log, faults: &Faults) -> ProgressWatch {
    let node = &cluster.handle(1).node;
    let context = PeerContext {
        dir: node.dir.clone(),
        me: Member::default(),
        gate: Gate::open(),
        stopping: false.into(),
        health: PeerHealth::healthy(),
        options: options.clone(),
        raft: Default::default(),
        read_queue: Default::default(),
        log: log.clone(),
        marks: Default::default(),
        snapshots: node.snapshots.clone(),
        filter_bytes_max: 0,
    };
    ProgressWatch {
        context: Arc::new(context),
        raft: node.raft.clone(),
        queue: node.queue.clone(),
        applied: watch::channel(None).1,
        contact: node.contact.clone(),
        compared: node.compared.clone(),
        faults: faults.clone(),
    }
}

#[tokio::test]
async fn a_state_that_applies_no_committed_entry_is_a_problem() {
    let options = Options {
        heartbeat: Duration::from_millis(10),
        election_min: Duration::from_millis(20),
        ..patient()
    };
    let cluster = Cluster::formed_with(1, patient()).await;
    let (log, faults) = (&cluster.handle(1).node.log, Faults::new(Arc::new(|_| {})));
    let progress = second_watch(&cluster, &options, log, &faults);
    let condition = progress.context.health.condition.clone();
    let watching = tokio::spawn(progress.run());
    // The node counts as slow for only 80 ms after a delay.
    eventually("the stall is found, and the node is slow", || {
        let facts = condition.lock();
        facts.causes.contains(&Cause::ApplyStalls) && facts.is_slow(&options)
    })
    .await;
    watching.abort();
}

/// A frozen process, or one on a machine that was: nothing of it runs for longer than a disk may take, while a write is under
/// way.
#[tokio::test]
async fn time_in_which_nothing_ran_is_not_the_disks() {
    let options = Options {
        heartbeat: Duration::from_millis(10),
        election_min: Duration::from_millis(20),
        flush_abort: Duration::from_millis(200),
        ..patient()
    };
    let cluster = Cluster::formed_with(1, patient()).await;
    let disk = ModelDisk::default();
    let log = Log::start(disk.clone(), "a node", crate::fixtures::log_options()).unwrap();
    let faults = Faults::new(Arc::new(|_| {}));
    let progress = second_watch(&cluster, &options, &log, &faults);
    // This watchdog runs only while the test polls it.
    let mut watching = Box::pin(progress.run());
    assert_eq!((&mut watching).now_or_never(), None);
    let _hung = disk.hang();
    log.save_vote(Vote::default(), Box::new(drop));
    eventually("the write is older than the limit", || {
        log.oldest_unflushed() > options.flush_abort
    })
    .await;
    // Timers expire in order, so the overdue one of the watchdog comes before this one.
    tokio::time::sleep(options.heartbeat).await;
    assert_eq!((&mut watching).now_or_never(), None, "{:?}", faults.get());
    // A disk that goes on hanging is found, though.
    tokio::time::timeout(PATIENCE, watching).await.unwrap();
    let fault = faults.get().unwrap();
    assert!(fault.contains("has not finished a write"), "{fault}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_sync_stops_the_node_at_once() {
    let cluster = Cluster::formed().await;
    let model = &cluster.nodes[&1].disk;
    model.fail_at(model.operations());
    let outcome = put(cluster.handle(1), "a", "1", soon()).await;
    assert!(
        matches!(outcome, Err(WriteError::Unknown(_))),
        "{outcome:?}"
    );
    eventually("the fault is reported", || {
        !cluster.nodes[&1].faults.lock().unwrap().is_empty()
    })
    .await;
    assert!(cluster.handle(1).status().fault.is_some());
    assert_eq!(cluster.nodes[&1].faults.lock().unwrap().len(), 1, "once");
    let leader = cluster.new_leader().await;
    cluster.put_until_done(leader, "b", "1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_fails_while_consensus_waits_for_nothing_stops_the_node() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    let node = &cluster.nodes[&3];
    let log = &node.handle.node.log;
    let vote = log.state().vote.unwrap();
    node.disk.fail_at(node.disk.operations());
    // A write that the core does not know of: nobody tells it.
    log.save_vote(vote, Box::new(drop));
    eventually("the fault is reported", || {
        !node.faults.lock().unwrap().is_empty()
    })
    .await;
    let fault = node.handle.status().fault.unwrap();
    assert!(fault.starts_with("the log failed"), "{fault}");
}

async fn told_soon(told: &mut UnboundedReceiver<String>) -> String {
    let told = tokio::time::timeout(PATIENCE, told.recv()).await;
    told.expect("nobody was told").unwrap()
}

#[tokio::test]
async fn a_task_that_panics_or_ends_is_a_fault_unless_the_node_stops() {
    let (send, mut told) = tokio::sync::mpsc::unbounded_channel();
    let new = || {
        let send = send.clone();
        Faults::new(Arc::new(move |what| send.send(what.to_owned()).unwrap()))
    };
    let faults = new();
    faults.supervise("panicking", async { panic!("on purpose") });
    let what = told_soon(&mut told).await;
    assert!(what.contains("the panicking task failed"), "{what}");
    assert_eq!(faults.get(), Some(what));
    faults.report("and another");
    let faults = new();
    faults.supervise("ending", async {});
    let what = told_soon(&mut told).await;
    assert_eq!(
        what, "the ending task failed: it ended",
        "only the first counts"
    );

    let faults = new();
    let (held, ended) = tokio::sync::oneshot::channel::<()>();
    faults.supervise("waiting", async move {
        let _held = held;
        std::future::pending().await
    });
    faults.stop();
    let ended = tokio::time::timeout(PATIENCE, ended).await;
    ended.expect("it ends").unwrap_err();
    assert_eq!(faults.get(), None);
    assert!(told.try_recv().is_err());
}

#[tokio::test]
async fn a_log_that_ends_is_no_fault_of_a_node_that_stops_on_purpose() {
    let disk = ModelDisk::default();
    let log = Log::start(disk.clone(), "a node", crate::fixtures::log_options()).unwrap();
    disk.fail_at(disk.operations());
    let (send, failed) = tokio::sync::oneshot::channel();
    log.save_vote(
        Vote::default(),
        Box::new(|result| send.send(result).unwrap()),
    );
    failed.await.unwrap().unwrap_err();
    for stops in [true, false] {
        let faults = Faults::new(Arc::new(|_| {}));
        if stops {
            faults.stop();
        }
        let watched = watchdog::watch_log(log.clone(), faults.clone()).now_or_never();
        assert_eq!((watched.is_none(), faults.get().is_none()), (stops, stops));
    }
}

/// Runs `watching` for at most `time`. Returns `None` if it did not end.
fn ending_within(time: Duration, watching: impl Future<Output = ()>) -> Option<()> {
    let watching = async { tokio::time::timeout(time, watching).await };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(watching).ok()
}

#[test]
fn a_core_that_is_gone_without_a_word_is_a_fault() {
    let ending = tokio::runtime::Runtime::new().unwrap();
    let cluster = ending.block_on(Cluster::started(1, patient()));
    let raft = cluster.nodes[&1].raft().clone();
    // Its tasks end where they stand, as one that panics does.
    ending.shutdown_timeout(PATIENCE);
    let faults = Faults::new(Arc::new(|_| {}));
    let state = watch::Sender::new(Some(Fault::damage("a table")));
    // A fault of the state has its own message.
    let watching = watchdog::watch_core(raft.clone(), state.subscribe(), faults.clone());
    assert_eq!(ending_within(Duration::from_millis(300), watching), None);
    assert_eq!(faults.get(), None);
    state.send_replace(None);
    let watching = watchdog::watch_core(raft, state.subscribe(), faults.clone());
    ending_within(PATIENCE, watching).expect("it notices");
    let fault = faults.get().unwrap();
    assert!(fault.contains("consensus core has stopped"), "{fault}");
}
