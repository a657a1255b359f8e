//! Log time, what it forgets, and what makes it stand still.

use std::time::Duration;

use futures_util::FutureExt;
use quorate_machine::idempotency::{RETENTION_NS, fingerprint};
use quorate_machine::{Command, KeyedCommand, Reply, testing};

use crate::core::{Options, Warning, WriteError, Written, times};
use crate::handle::RaftHandle;
use crate::tests::cluster::{Cluster, eventually, patient, soon};

const DAY: Duration = Duration::from_nanos(RETENTION_NS);

/// Looks often whether something is due.
fn ticking() -> Options {
    Options {
        tick: Duration::from_millis(10),
        ..patient()
    }
}

/// Writes `value` to a key of the store, under the idempotency key `key`.
async fn put_once(handle: &RaftHandle, key: &str, value: &str) -> Written {
    try_once(handle, key, value).await.unwrap()
}

async fn try_once(handle: &RaftHandle, key: &str, value: &str) -> Result<Written, WriteError> {
    let put = testing::put("a", value.as_bytes());
    let once = Command::Keyed(KeyedCommand {
        key,
        fingerprint: fingerprint("test", &put),
        command: Box::new(put),
    });
    handle.write(&once, soon()).await
}

fn holds(handle: &RaftHandle, key: &str) -> bool {
    handle.view().answer(key).unwrap().value.is_some()
}

/// Reads the log of node 1 itself, because the metrics can lack an entry that is already answered.
fn last_index(cluster: &Cluster) -> Option<u64> {
    let last = cluster.handle(1).node.log.state().last;
    last.map(|last| last.index)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_sent_again_is_done_once_through_failing_leaders_and_power_cuts() {
    let mut cluster = Cluster::formed().await;
    let first = put_once(cluster.handle(1), "k", "1").await;
    assert!(!first.replayed);
    cluster.put(1, "a", "2").await;
    cluster.crash(1).await;
    let leader = cluster.leader().await;
    let again = put_once(cluster.handle(leader), "k", "1").await;
    assert!(again.replayed);
    assert_eq!((again.index, &again.reply), (first.index, &first.reply));
    for id in [2, 3] {
        cluster.crash(id).await;
    }
    for id in 1..=3 {
        cluster.start(id).await;
    }
    let leader = cluster.leader().await;
    let again = put_once(cluster.handle(leader), "k", "1").await;
    assert!(again.replayed);
    assert_eq!((again.index, &again.reply), (first.index, &first.reply));
    let other = put_once(cluster.handle(leader), "k", "3").await;
    assert!(matches!(other.reply, Reply::Refused(_)), "{other:?}");
    assert_eq!(cluster.nodes[&leader].get("a").as_deref(), Some("2"));
    cluster.converge().await;
    assert!(cluster.faults().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_is_a_year_ahead_forgets_nothing_and_counts_it() {
    let cluster = Cluster::formed_with(3, ticking()).await;
    put_once(cluster.handle(1), "k", "1").await;
    let before = cluster.nodes[&1].state().applied().time_ns;
    assert_eq!(cluster.handle(1).status().clock_disputes, 0);
    cluster.set_ahead(1, DAY * 365);
    for value in ["2", "3"] {
        cluster.put(1, "b", value).await;
    }
    let applied = cluster.nodes[&1].state().applied();
    assert!(applied.time_ns > before + 2, "log time goes on");
    assert!(applied.time_ns < before + RETENTION_NS, "by the others'");
    assert_eq!(cluster.handle(1).status().clock_disputes, 2);
    assert!(put_once(cluster.handle(1), "k", "1").await.replayed);
    // Under a leader whose clock is right, time goes on; that one of the three is wrong does not matter.
    cluster.handle(1).hand_over(soon()).await.unwrap();
    let leader = cluster.leader().await;
    assert_ne!(leader, 1);
    cluster.put(leader, "b", "4").await;
    let applied = cluster.nodes[&leader].state().applied();
    assert!(applied.time_ns > before + 3);
    assert!(applied.time_ns < before + RETENTION_NS);
    assert_eq!(cluster.handle(leader).status().clock_disputes, 0);
    assert!(holds(cluster.handle(leader), "k"));
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_used_under_a_leader_whose_clock_was_wrong_from_the_start_is_kept() {
    let cluster = Cluster::started(3, ticking()).await;
    cluster.set_ahead(1, DAY * 365);
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    formed.unwrap();
    let leader = cluster.leader().await;
    if leader != 1 {
        let raft = cluster.nodes[&leader].raft();
        raft.trigger().transfer_leader(1).await.unwrap();
    }
    eventually("node 1 leads", || cluster.nodes[&1].is_leader()).await;
    // Until it has heard of the clocks of both others nobody is outvoted.
    while cluster.nodes[&1].state().applied().time_ns < RETENTION_NS {
        cluster.put(1, "b", "1").await;
    }
    put_once(cluster.handle(1), "k", "1").await;
    cluster.handle(1).hand_over(soon()).await.unwrap();
    let leader = cluster.leader().await;
    assert_ne!(leader, 1);
    cluster.put(leader, "b", "2").await;
    assert!(put_once(cluster.handle(leader), "k", "1").await.replayed);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_write_under_a_new_leader_is_remembered_after_days_without_writes() {
    let cluster = Cluster::formed_with(5, patient()).await;
    cluster.put(1, "b", "1").await;
    for id in 1..=5 {
        cluster.set_ahead(id, DAY * 2);
    }
    // Without pre-votes, the new leader has read each of the other clocks only once.
    let raft = cluster.nodes[&1].raft();
    raft.trigger().transfer_leader(2).await.unwrap();
    // The new leader is asked at once, before its first heartbeat.
    let mut ids = (2..=5).cycle();
    let leader = loop {
        let id = ids.next().unwrap();
        if try_once(cluster.handle(id), "k", "1").await.is_ok() {
            break id;
        }
        tokio::task::yield_now().await;
    };
    cluster.put(leader, "b", "2").await;
    let applied = cluster.nodes[&leader].state().applied();
    assert!(
        put_once(cluster.handle(leader), "k", "1").await.replayed,
        "{applied:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn clocks_that_never_agree_delay_only_the_first_writes() {
    let cluster = Cluster::formed().await;
    // The test needs a short lease, but no other leader.
    for id in [2, 3] {
        cluster.nodes[&id].raft().runtime_config().elect(false);
    }
    for (id, years) in [(1, 1), (2, 2)] {
        cluster.set_ahead(id, DAY * 365 * years);
    }
    let (clock, lease) = (
        &cluster.handle(1).node.ticker.clock,
        times::lease(&cluster.options),
    );
    // The clock gives no time once it has waited in vain for a whole lease.
    while clock.stamp_ns(lease).await != 0 {
        cluster.put_until_done(1, "b", "1").await;
    }
    assert_ne!(cluster.handle(1).status().clock_disputes, 0);
    // Without the memory of that wait, each write would wait as long.
    for _ in 0..8 {
        assert_eq!(clock.stamp_ns(lease).now_or_never(), Some(0));
        cluster.put_until_done(1, "b", "2").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_leader_writes_only_when_something_is_due() {
    let cluster = Cluster::formed_with(3, ticking()).await;
    // Ten times as long as the leader needs to look: with nothing that could expire, time is worth no entry.
    let idle = last_index(&cluster);
    for id in 1..=3 {
        cluster.set_ahead(id, DAY / 2);
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(last_index(&cluster), idle);
    // Stamped with the time before or after, as soon as the leader has heard of a majority's clocks: not due either way.
    put_once(cluster.handle(1), "k", "1").await;
    let idle = last_index(&cluster);
    // Nor while nothing is due.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(last_index(&cluster), idle);
    for id in 1..=3 {
        cluster.set_ahead(id, DAY * 2 + Duration::from_secs(1));
    }
    for id in 1..=3 {
        eventually("the key is forgotten", || !holds(cluster.handle(id), "k")).await;
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    let ticked = last_index(&cluster);
    assert_eq!(ticked, idle.map(|index| index + 1), "one tick did it");
    assert!(!put_once(cluster.handle(1), "k", "1").await.replayed);
    cluster.converge().await;
    assert!(cluster.faults().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_writes_no_tick_that_full_disks_would_refuse() {
    let cluster = Cluster::formed_with(3, ticking()).await;
    let handle = cluster.handle(1);
    put_once(handle, "k", "1").await;
    cluster.converge().await;
    for id in [2, 3] {
        cluster.set_free(id, 1 << 20);
    }
    let space = &handle.node.health.space;
    eventually("the leader knows of the full disks", || {
        space.is_full(2) && space.is_full(3)
    })
    .await;
    let before = last_index(&cluster);
    for id in 1..=3 {
        cluster.set_ahead(id, DAY * 2);
    }
    // The call returns after the tick, if there is one.
    let time_ns = handle.node.state.applied().time_ns + 1;
    handle.pass(time_ns, soon()).await;
    assert_eq!(last_index(&cluster), before);
    for id in [2, 3] {
        cluster.set_free(id, 50 << 30);
    }
    eventually("the key is forgotten", || !holds(handle, "k")).await;
    assert!(cluster.faults().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_clock_is_named_by_its_node_and_by_the_leader_until_it_is_corrected() {
    let cluster = Cluster::without_elections().await;
    let named_by = |id| -> Vec<u64> {
        let warnings = cluster.handle(id).health().warnings.into_iter();
        let clocks = warnings.filter(|warning| matches!(warning, Warning::WrongClock(_)));
        clocks.map(Warning::node).collect()
    };
    let named = || [1, 2, 3].map(named_by);
    cluster.set_ahead(3, DAY);
    eventually("node 3 is named", || named() == [vec![3], vec![], vec![3]]).await;
    cluster.set_ahead(3, Duration::ZERO);
    // A client may be unable to ask this leader, which refuses its certificate.
    cluster.set_ahead(1, DAY);
    eventually("all name the leader", || named() == [[1]; 3]).await;
    cluster.set_ahead(1, Duration::ZERO);
    eventually("nobody is named", || named().iter().all(Vec::is_empty)).await;
}
