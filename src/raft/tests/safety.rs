//! What could lose or hide an acknowledged write, with the guard against it and without.

use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;

use crate::core::{Options, RaftVote, ReadError, ReadLevel, times};
use crate::start::Guards;
use crate::tests::cluster::{
    Cluster, PATIENCE, TestNode, eventually, fast, put, put_by_any, soon, until,
};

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

/// Times long enough that a restart fits into a lease.
fn long_lease() -> Options {
    lease_of(Duration::from_secs(5))
}

fn lease_of(lease: Duration) -> Options {
    Options {
        election_min: lease / 2,
        election_max: lease,
        quorum_loss_probe: lease * 2,
        ..fast()
    }
}

/// Node 1 leads with node 3's acknowledgements; node 2 has heard nothing for longer than the lease. Then node 3 loses node
/// 1 too, restarts with a much shorter lease, and node 2 stands for election.
async fn restart_a_voter_inside_the_lease(options: Options, guards: Guards) -> Cluster {
    let gate = times::vote_gate(&options);
    let mut cluster = Cluster::formed_with(3, options, guards).await;
    // Node 2 must have heard the leader, and needs the whole log to get the vote of node 3.
    cluster.converge().await;
    cluster.nodes[&2].raft().runtime_config().elect(false);
    cluster.net.partition(1, 2);
    let lease = cluster.options.election_max;
    eventually("node 2's promise is over", || {
        cluster
            .handle(2)
            .status()
            .last_contact
            .is_some_and(|age| age > lease)
    })
    .await;
    cluster.net.partition(1, 3);
    cluster.crash(3).await;
    let restarted = Instant::now();
    cluster.options = fast();
    cluster.start(3).await;
    let is_open = cluster.nodes[&3].context.gate.check().is_ok();
    let is_due = restarted.elapsed() >= gate;
    assert!(!is_open || is_due || !guards.vote_gate);
    cluster.nodes[&2]
        .raft()
        .trigger()
        .elect(false)
        .await
        .unwrap();
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_voter_keeps_the_promise_it_forgot() {
    let cluster = restart_a_voter_inside_the_lease(long_lease(), Guards::ALL).await;
    let old = cluster.handle(1).clone();
    // For as long as the old leader serves lease reads, nobody else leads.
    loop {
        let has_successor = cluster.nodes[&2].is_leader();
        let Ok(permit) = old.read(ReadLevel::Lease, Instant::now()).await else {
            break;
        };
        assert_eq!(permit.effective, ReadLevel::Lease);
        assert!(!has_successor, "two nodes serve reads");
        tokio::task::yield_now().await;
    }
    // And in the end the cluster goes on.
    cluster.nodes[&2].raft().runtime_config().elect(true);
    let leader = cluster.new_leader().await;
    cluster.put_until_done(leader, "new", "1").await;
    let deadline = Instant::now() + Duration::from_millis(100);
    let stale = old.read(ReadLevel::Lease, deadline).await.unwrap_err();
    assert!(
        matches!(stale, ReadError::Timeout | ReadError::NotLeader(_)),
        "{stale:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_vote_gate_a_lease_read_is_stale() {
    let guards = Guards {
        vote_gate: false,
        ..Guards::ALL
    };
    // A busy machine can need the whole lease for the restart and the election, so each attempt has a longer one.
    for seconds in [5, 10, 20, 30, 40] {
        let options = lease_of(Duration::from_secs(seconds));
        let cluster = restart_a_voter_inside_the_lease(options, guards).await;
        cluster.new_leader().await;
        put_by_any(&cluster.handles()[1..], "new", "1").await;
        let deadline = Instant::now() + Duration::from_millis(100);
        let permit = cluster.handle(1).read(ReadLevel::Lease, deadline).await;
        if permit.is_ok_and(|permit| permit.effective == ReadLevel::Lease) {
            assert_eq!(cluster.nodes[&1].get("new"), None);
            return;
        }
    }
    panic!("the test no longer shows what the guard prevents");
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
async fn a_gated_node_does_not_stand_for_election() {
    let mut cluster = Cluster::formed_with(3, long_lease(), Guards::ALL).await;
    cluster.converge().await;
    {
        // Node 2 abstains for the whole test.
        let mut facts = cluster.nodes[&2].context.health.condition.lock();
        facts.rests_until = Some(soon() + PATIENCE);
        facts.vacant_since = facts.rests_until;
    }
    cluster.crash(3).await;
    cluster.crash(1).await;
    let lease = cluster.options.election_max;
    eventually("node 2 would vote for anybody", || {
        let contact = cluster.handle(2).status().last_contact;
        contact.is_some_and(|age| age > lease)
    })
    .await;
    cluster.start(3).await;
    let restarted = &cluster.nodes[&3];
    eventually("the gate opens", || {
        // The gate is read last, because it can open between the two readings.
        let leads = restarted.is_leader();
        let gate = restarted.context.gate.check();
        assert!(gate.is_ok() || !leads, "{gate:?}");
        gate.is_ok()
    })
    .await;
    eventually("it leads", || restarted.is_leader()).await;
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
