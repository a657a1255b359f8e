//! Permanent replicas: they have the data and never a vote.

use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_storage::now;
use tokio::sync::mpsc;

use crate::core::{Member, MemberChange, Options, times};
use crate::tests::cluster::{Cluster, patient, soon};
use crate::tests::members::change;
use crate::tests::net;

fn add_replica(id: u64) -> MemberChange {
    let member = Member {
        replica: true,
        ..net::member(id)
    };
    MemberChange::Add { id, member }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_voters_count_for_a_stricter_acknowledgement_and_replicas_do_not() {
    let mut cluster = Cluster::without_elections().await;
    cluster.start(4).await;
    change(&cluster.handles(), add_replica(4)).await.unwrap();
    cluster.crash(4).await;
    let written = cluster.put(1, "a", "1").await;
    let handle = cluster.handle(1);
    assert!(handle.is_on_all_voters(written.index, soon()).await);
    cluster.crash(3).await;
    let written = cluster.put(1, "a", "2").await;
    let handle = cluster.handle(1);
    let patience = now() + Duration::from_millis(100);
    assert!(!handle.is_on_all_voters(written.index, patience).await);
    // Once the node is back, a caller that still waits gets its response.
    let (handle, index) = (handle.clone(), written.index);
    let waiting = tokio::spawn(async move { handle.is_on_all_voters(index, soon()).await });
    cluster.start(3).await;
    assert!(waiting.await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_gives_its_probe_more_time_than_the_election_timeouts_allow() {
    let options = Options {
        election_min: Duration::from_millis(200),
        ..patient()
    };
    let mut cluster = Cluster::formed_with(1, options.clone()).await;
    cluster.start(2).await;
    let (sender, mut limits) = mpsc::unbounded_channel();
    cluster
        .handle(2)
        .set_client_probe(Box::new(move |_, _, deadline| {
            // The test needs only the first limit.
            let _ = sender.send(deadline.saturating_duration_since(now()));
            std::future::ready(Ok(())).boxed()
        }));
    change(&cluster.handles(), add_replica(2)).await.unwrap();
    assert!(limits.recv().await.unwrap() > times::stall(&options));
}
