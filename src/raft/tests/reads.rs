//! What readers are told.

use std::time::{Duration, Instant};

use crate::core::times::LEASE_READ_FRACTION;
use crate::core::{ReadError, ReadLevel};
use crate::tests::cluster::{Cluster, eventually, put, soon, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_serves_no_linearizable_read() {
    let cluster = Cluster::without_elections().await;
    eventually("node 2 has recovered", || {
        cluster.handle(2).status().recovered
    })
    .await;
    for level in [ReadLevel::Leader, ReadLevel::Lease] {
        let refused = cluster.handle(2).read(level, soon()).await.unwrap_err();
        assert!(matches!(refused, ReadError::NotLeader(_)), "{refused:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_read_becomes_a_leader_read_when_the_lease_is_old() {
    let cluster = Cluster::formed().await;
    cluster.net.isolate(1);
    let old = cluster.options.election_max.mul_f64(LEASE_READ_FRACTION);
    eventually("the acknowledgement is old", || {
        cluster
            .handle(1)
            .status()
            .quorum_ack_age
            .is_some_and(|age| age > old)
    })
    .await;
    let handle = cluster.handle(1).clone();
    let read = tokio::spawn(async move { handle.read(ReadLevel::Lease, soon()).await });
    // A heartbeat would renew the lease, so the node stays cut off until a later read has failed.
    let brief = Instant::now() + Duration::from_millis(100);
    let later = cluster.handle(1).read(ReadLevel::Lease, brief).await;
    assert!(later.is_err(), "{later:?}");
    // Healed within the lease: nobody else leads yet.
    cluster.net.heal();
    match read.await.unwrap() {
        Ok(permit) => assert_eq!(permit.effective, ReadLevel::Leader),
        // The machine was so slow that another node led first: refused is right as well.
        Err(error) => assert!(matches!(error, ReadError::NotLeader(_)), "{error:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_read_waits_for_a_quorum_that_answers_after_it_came() {
    let cluster = Cluster::without_elections().await;
    cluster.net.isolate(1);
    // The lease is fresh, and that is not enough.
    let lease = cluster
        .handle(1)
        .read(ReadLevel::Lease, soon())
        .await
        .unwrap();
    assert_eq!(lease.effective, ReadLevel::Lease);
    let deadline = Instant::now() + Duration::from_millis(200);
    let refused = cluster.handle(1).read(ReadLevel::Leader, deadline).await;
    assert!(matches!(refused, Err(ReadError::Timeout)), "{refused:?}");
    cluster.net.heal();
    cluster
        .handle(1)
        .read(ReadLevel::Leader, soon())
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_only_the_core_takes_for_confirmed_serves_no_reads() {
    let cluster = Cluster::formed().await;
    // The test needs a short lease, but no other leader.
    for id in [2, 3] {
        cluster.nodes[&id].raft().runtime_config().elect(false);
    }
    cluster.net.forget_confirmations();
    let handle = cluster.handle(1);
    let soon = || Instant::now() + Duration::from_millis(200);
    // What was noted before still counts for a lease, and for no longer.
    let lease_end = Instant::now() + cluster.options.election_max.mul_f64(LEASE_READ_FRACTION);
    while Instant::now() < lease_end {
        if let Ok(permit) = handle.read(ReadLevel::Lease, soon()).await {
            assert_eq!(permit.effective, ReadLevel::Lease);
        }
    }
    for level in [ReadLevel::Lease, ReadLevel::Leader] {
        let refused = handle.read(level, soon()).await;
        assert!(matches!(refused, Err(ReadError::Timeout)), "{refused:?}");
    }
    assert_eq!(cluster.leader().await, 1, "the core counts it as confirmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_waits_until_what_was_committed_is_applied_here() {
    let cluster = Cluster::without_elections().await;
    // Until then, reads are refused for another reason.
    eventually("node 1 has recovered", || {
        cluster.handle(1).status().recovered
    })
    .await;
    let hung = cluster.nodes[&1].disk.hang();
    let write = tokio::spawn(put(cluster.handle(1), "a", "1", soon()));
    eventually("the others have applied it", || {
        [2, 3].iter().all(|id| cluster.nodes[id].get("a").is_some())
    })
    .await;
    // Committed, shown to readers elsewhere, and held back here until the disk has it.
    for level in [ReadLevel::Leader, ReadLevel::Lease] {
        let deadline = Instant::now() + Duration::from_millis(300);
        let refused = cluster.handle(1).read(level, deadline).await;
        assert!(matches!(refused, Err(ReadError::Timeout)), "{refused:?}");
    }
    let reads = [ReadLevel::Leader, ReadLevel::Lease].map(|level| {
        let handle = cluster.handle(1).clone();
        tokio::spawn(async move { handle.read(level, soon()).await })
    });
    drop(hung);
    for read in reads {
        read.await.unwrap().unwrap();
        assert_eq!(cluster.nodes[&1].get("a").as_deref(), Some("1"));
    }
    write.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_is_served_before_recovery() {
    let mut cluster = Cluster::formed().await;
    cluster.put(1, "a", "1").await;
    for id in [1, 2, 3] {
        cluster.stop(id).await;
    }
    // Alone it cannot know whether it has everything that was committed.
    cluster.start(1).await;
    for level in [ReadLevel::Leader, ReadLevel::Lease, ReadLevel::Follower] {
        let deadline = Instant::now() + Duration::from_millis(50);
        let refused = cluster.handle(1).read(level, deadline).await.unwrap_err();
        assert!(matches!(refused, ReadError::NotReady(_)), "{refused:?}");
    }
    cluster.start(2).await;
    until("node 1 has recovered", || {
        cluster.handle(1).status().recovered.then_some(())
    })
    .await;
    cluster
        .handle(1)
        .read(ReadLevel::Follower, soon())
        .await
        .unwrap();
    assert_eq!(cluster.nodes[&1].get("a").as_deref(), Some("1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_handed_over_serves_no_lease_read() {
    let cluster = Cluster::without_elections().await;
    cluster
        .handle(1)
        .read(ReadLevel::Lease, soon())
        .await
        .unwrap();
    cluster.handle(1).hand_over(soon()).await.unwrap();
    let leader = cluster.new_leader().await;
    let refused = cluster
        .handle(1)
        .read(ReadLevel::Lease, soon())
        .await
        .unwrap_err();
    assert!(matches!(refused, ReadError::NotLeader(_)), "{refused:?}");
    assert_eq!(cluster.leader().await, leader);
    cluster.put(leader, "after", "1").await;
}
