//! Elections after a leader has begun to refuse connections, whether it is dead or not.

use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;

use crate::core::{Options, ReadLevel, times};
use crate::start::Guards;
use crate::tests::cluster::{Cluster, eventually, fast};

/// Turns off the election timers of `voters`, so that every election is an early one.
async fn stop_timers(cluster: &Cluster, voters: &[u64]) {
    for id in voters {
        cluster.nodes[id].raft().runtime_config().elect(false);
        eventually("the contact is recorded", || {
            cluster.handle(*id).status().last_contact.is_some()
        })
        .await;
    }
}

/// Returns three nodes led by node 1, whose followers have no election timers.
async fn without_timers() -> Cluster {
    let cluster = Cluster::formed().await;
    cluster.converge().await;
    stop_timers(&cluster, &[2, 3]).await;
    cluster
}

fn term(cluster: &Cluster, id: u64) -> u64 {
    let metrics = cluster.nodes[&id].raft().metrics();
    metrics.borrow_watched().current_term
}

/// Checks that node `id` keeps its term until it has had no contact with a leader for `silence`.
async fn assert_no_election(cluster: &Cluster, id: u64, silence: Duration) {
    let before = term(cluster, id);
    eventually("the leader is silent for long enough", || {
        assert_eq!(term(cluster, id), before);
        cluster.handle(id).status().last_contact > Some(silence)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_voter_with_the_longest_log_replaces_a_dead_leader_in_one_term() {
    let mut cluster = without_timers().await;
    let before = term(&cluster, 2);
    // Node 3 has the first turn, but lacks an entry.
    cluster.net.reject(1, 3);
    cluster.put(1, "a", "1").await;
    cluster.net.reject(1, 2);
    cluster.crash(1).await;
    assert_eq!(cluster.new_leader().await, 2);
    assert_eq!(term(&cluster, 2), before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_behind_a_firewall_is_replaced_only_after_its_lease() {
    let cluster = without_timers().await;
    cluster.net.reject(1, 2);
    cluster.net.reject(1, 3);
    cluster.new_leader().await;
    let read = cluster.handle(1).read(ReadLevel::Lease, Instant::now());
    assert!(read.await.is_err(), "two nodes serve reads");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_rejected_voter_does_not_disturb_the_leader() {
    let cluster = without_timers().await;
    cluster.net.reject(1, 3);
    assert_no_election(&cluster, 3, times::silence_max(&cluster.options)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_only_silent_gets_the_whole_election_timeout() {
    let cluster = without_timers().await;
    cluster.net.suspend(1);
    assert_no_election(&cluster, 3, times::silence_max(&cluster.options)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_voter_does_not_stand_early() {
    let mut cluster = without_timers().await;
    let before = term(&cluster, 3);
    cluster.net.partition(1, 2);
    cluster.net.reject(1, 3);
    cluster.crash(3).await;
    cluster.start(3).await;
    eventually("the gate opens", || {
        let has_stood = term(&cluster, 3) > before;
        let is_open = cluster.nodes[&3].context.gate.check().is_ok();
        assert!(is_open || !has_stood);
        is_open
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_of_the_first_release_keeps_its_longer_lease() {
    let options = Options {
        election_max: Options::default().election_max,
        ..fast()
    };
    let cluster = Cluster::started(3, options, Guards::ALL).await;
    for id in [1, 2, 3] {
        cluster.net.make_old(id);
    }
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    formed.unwrap();
    let leader = cluster.leader().await;
    cluster.put(leader, "a", "1").await;
    cluster.converge().await;
    let voters: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    stop_timers(&cluster, &voters).await;
    for id in &voters {
        cluster.net.reject(leader, *id);
    }
    assert_no_election(&cluster, voters[0], times::vote_promise(&cluster.options)).await;
}
