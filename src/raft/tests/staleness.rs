//! The proven age of a follower's state.

use std::time::{Duration, Instant};

use crate::core::{Permit, ReadError, ReadLevel, ReadTerms};
use crate::tests::cluster::{Cluster, PATIENCE, eventually, fast, put_by_any, soon};

/// Reads from node `id` data that is at most `age_max` old.
async fn read(
    cluster: &Cluster,
    id: u64,
    age_max: Duration,
    wait: Duration,
) -> Result<Permit, ReadError> {
    let deadline = Instant::now() + wait;
    let terms = ReadTerms {
        level: ReadLevel::Follower,
        local: true,
        age_max: Some(age_max),
        index_min: 0,
        patience: deadline,
        deadline,
    };
    cluster.handle(id).read_with(&terms).await
}

/// Returns the age that node `id` reports.
async fn age(cluster: &Cluster, id: u64) -> Option<Duration> {
    let permit = cluster
        .handle(id)
        .read(ReadLevel::Follower, soon())
        .await
        .unwrap();
    permit.staleness(cluster.nodes[&id].state().view().index())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_leader_proves_no_age() {
    let cluster = Cluster::formed_with(5, fast()).await;
    eventually("node 2 knows its age", || {
        cluster.handle(2).status().recovered
    })
    .await;
    put_by_any(&cluster.handles(), "key", "old").await;
    let current = read(&cluster, 2, Duration::ZERO, PATIENCE).await.unwrap();
    assert_eq!(current.effective, ReadLevel::Leader);
    assert_eq!(cluster.nodes[&2].get("key").as_deref(), Some("old"));
    // Node 2 still hears the old leader, and the others elect a new one.
    for id in [3, 4, 5] {
        cluster.net.partition(1, id);
        cluster.net.partition(2, id);
    }
    let others: Vec<_> = [3, 4, 5].map(|id| cluster.handle(id).clone()).into();
    put_by_any(&others, "key", "new").await;
    let written = Instant::now();
    while written.elapsed() < Duration::from_millis(500) {
        let missing = written.elapsed();
        let known = age(&cluster, 2).await.unwrap();
        assert!(
            known >= missing,
            "{known:?} although a write is missing for {missing:?}"
        );
        assert_eq!(cluster.nodes[&2].get("key").as_deref(), Some("old"));
    }
    for age_max in [Duration::ZERO, Duration::from_millis(100)] {
        let refused = read(&cluster, 2, age_max, Duration::from_millis(200)).await;
        assert!(
            matches!(refused, Err(ReadError::TooOld { .. })),
            "{refused:?}"
        );
    }
    cluster.net.heal();
    read(&cluster, 2, Duration::ZERO, PATIENCE).await.unwrap();
    assert_eq!(cluster.nodes[&2].get("key").as_deref(), Some("new"));
}
