//! These tests check that restarts and elections neither lose nor hide an acknowledged write.

use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;

use crate::core::{RaftVote, ReadLevel};
use crate::tests::cluster::{Cluster, TestNode, eventually, put, soon, until};

/// Node 1 leads, writes `b` which its own disk never gets, and loses its power; it is back at once. Then `c` is written
/// through whoever leads. Gives what the three nodes hold for `b` and `c`.
async fn restart_a_leader_that_lost_its_tail() -> Vec<[Option<String>; 2]> {
    let mut cluster = Cluster::formed().await;
    let _hung = cluster.nodes[&1].disk.hang();
    let lost = tokio::spawn(put(cluster.handle(1), "b", "1", soon()));
    eventually("the others have committed and applied it", || {
        [2, 3].iter().all(|id| cluster.nodes[id].get("b").is_some())
    })
    .await;
    cluster.crash(1).await;
    assert!(
        lost.await.unwrap().is_err(),
        "a leader answers what its own disk has"
    );
    cluster.start(1).await;
    until_written(&cluster, "c").await;
    eventually("all nodes applied as much", || {
        let index = |node: &TestNode| node.state().applied().log_id.map(|id| id.index);
        let mut indexes = cluster.nodes.values().map(index);
        let first = indexes.next().unwrap();
        indexes.all(|other| other == first)
    })
    .await;
    let held = |node: &TestNode| [node.get("b"), node.get("c")];
    cluster.nodes.values().map(held).collect()
}

async fn until_written(cluster: &Cluster, key: &str) {
    loop {
        for node in cluster.nodes.values() {
            let deadline = Instant::now() + Duration::from_millis(500);
            if put(&node.handle, key, "1", deadline).await.is_ok() {
                return;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_lost_its_tail_does_not_reuse_a_log_id() {
    let held = restart_a_leader_that_lost_its_tail().await;
    let all = [Some("1".to_owned()), Some("1".to_owned())];
    assert!(held.iter().all(|node| *node == all), "{held:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_receives_no_answers_lets_the_others_elect_another_one() {
    let cluster = Cluster::formed().await;
    assert!(cluster.nodes[&1].is_leader());
    for id in [2, 3] {
        cluster.net.partition_one_way(id, 1);
    }
    // Each write and each read makes the leader send a message, and each message that arrives renews its lease.
    let handle = cluster.handle(1).clone();
    let writing = tokio::spawn(put(&handle, "a", "1", soon()));
    let reading = tokio::spawn(async move {
        let within = || Instant::now() + Duration::from_millis(50);
        while handle.read(ReadLevel::Leader, within()).await.is_err() {}
    });
    eventually("another node leads", || {
        [2, 3].iter().any(|id| cluster.nodes[id].is_leader())
    })
    .await;
    writing.abort();
    reading.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_leader_itself_gets_a_vote_within_its_lease() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    let voter = cluster.nodes[&2].raft();
    // The core publishes its metrics after the state has applied an entry. With an older log id, no candidate gets a vote.
    let applied = cluster.nodes[&2].state().applied().log_id.unwrap().index;
    let (term, last) = until("the metrics show the last entry", || {
        let seen = voter.metrics().borrow_watched().clone();
        let last = seen.last_applied.filter(|last| last.index == applied)?;
        Some((seen.current_term, Some(last)))
    })
    .await;
    for (candidate, is_granted) in [(3, false), (1, true)] {
        let request = VoteRequest::new(RaftVote::new(term + 1, candidate), last);
        let response = voter.vote(request).await.unwrap();
        assert_eq!(response.vote_granted, is_granted, "node {candidate}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_starts_alone_shows_what_it_knew_to_be_committed() {
    let mut cluster = Cluster::without_elections().await;
    cluster.put(1, "a", "1").await;
    cluster.converge().await;
    // What comes after it takes along to the disk that it is committed.
    cluster.put(1, "b", "1").await;
    cluster.converge().await;
    for id in [1, 2, 3] {
        cluster.crash(id).await;
    }
    cluster.start(3).await;
    let alone = &cluster.nodes[&3];
    eventually("it is applied again", || alone.get("a").is_some()).await;
}
