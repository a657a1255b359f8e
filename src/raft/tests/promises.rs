//! Lease reads among nodes with different leases.

use std::time::{Duration, Instant};

use crate::core::{Options, ReadLevel};
use crate::health::{Ack, Gate};
use crate::tests::cluster::{Cluster, eventually, fast, patient, soon};

const HOUR: Duration = Duration::from_secs(3600);

fn with_lease(lease: Duration) -> Options {
    Options {
        election_min: lease / 2,
        election_max: lease,
        quorum_loss_probe: lease * 2,
        ..patient()
    }
}

async fn lease_read(cluster: &Cluster) -> ReadLevel {
    let permit = cluster.handle(1).read(ReadLevel::Lease, soon()).await;
    permit.unwrap().effective
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_uses_only_the_lease_that_a_majority_has_promised() {
    let cluster = Cluster::formed_with(3, with_lease(HOUR)).await;
    assert_eq!(lease_read(&cluster).await, ReadLevel::Lease);
    cluster.net.isolate(1);
    let (term, health) = (
        cluster.handle(1).status().term,
        &cluster.nodes[&1].context.health,
    );
    // No real confirmation is later than this time, so none replaces those of the test.
    let mut sent = Instant::now();
    let short = Duration::from_millis(20);
    for (promises, is_served) in [
        ([short, short], false),
        ([short, HOUR], true),
        ([Duration::ZERO, short], false),
    ] {
        sent += Duration::from_nanos(1);
        for (voter, promise) in [2, 3].into_iter().zip(promises) {
            health.confirmed.note(voter, term, Ack { sent, promise });
        }
        eventually("the short promise has ended", || sent.elapsed() > short).await;
        // A read that must ask the majority gets no response, however long it waits.
        let deadline = if is_served {
            soon()
        } else {
            Instant::now() + Duration::from_millis(300)
        };
        let read = cluster.handle(1).read(ReadLevel::Lease, deadline).await;
        assert_eq!(read.is_ok(), is_served, "{promises:?}");
    }
}

/// Returns whether `gate` is still closed after a promise of an hour that began before `stopped`.
fn outlasts_an_hour(gate: Gate, stopped: tokio::time::Instant) -> bool {
    gate.opens_at().is_some_and(|at| at > stopped + HOUR)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_keeps_a_long_promise_over_restarts_with_a_short_lease() {
    let mut cluster = Cluster::formed_with(3, with_lease(HOUR)).await;
    cluster.converge().await;
    cluster.options = fast();
    let stopped = tokio::time::Instant::now();
    for _ in 0..2 {
        cluster.stop(3).await;
        cluster.start(3).await;
        let voter = &cluster.nodes[&3].context;
        assert!(outlasts_an_hour(voter.gate, stopped));
        assert_eq!(voter.health.signs().promise, fast().election_max);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_forgets_a_promise_that_has_ended() {
    let mut cluster = Cluster::formed().await;
    let shorter = fast().election_max * 9 / 10;
    cluster.options.election_max = shorter;
    cluster.stop(3).await;
    cluster.start(3).await;
    let voter = &cluster.nodes[&3].context;
    eventually("the shorter promise is saved", || {
        voter.dir.promise() == Ok(shorter)
    })
    .await;
}
