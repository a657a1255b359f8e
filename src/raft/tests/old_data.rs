//! A cluster whose data is below the lowest cluster version, as the releases before 0.1.7 left it.

use std::time::{Duration, Instant};

use quorate_machine::since;
use quorate_machine::{Command, KeyCommand, entry};

use crate::core::{Options, WriteError};
use crate::tests::cluster::{Cluster, eventually, fast, put, put_by_any, soon};
use crate::tests::members::{change, remove};
use crate::tests::upgrades::start_with;

fn current() -> Options {
    Options {
        cluster_version: entry::CLUSTER_VERSION,
        ..fast()
    }
}

/// Three stopped nodes that hold a key at the first cluster version.
async fn stopped() -> Cluster {
    let mut cluster = Cluster::formed_with(3, fast()).await;
    put_by_any(&cluster.handles(), "key", "old").await;
    cluster.converge().await;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    cluster.options = current();
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn the_version_is_raised_although_a_member_is_gone_for_good() {
    let mut cluster = stopped().await;
    for id in [1, 2] {
        cluster.start(id).await;
    }
    let leader = cluster.leader().await;
    // The state machine would stop at this command if it came before the raise.
    let grant = Command::Keys(KeyCommand::Grant { id: 0, ttl: 60 });
    cluster.handle(leader).write(&grant, soon()).await.unwrap();
    let node = &cluster.nodes[&leader];
    assert_eq!(node.state().cluster_version(), entry::CLUSTER_VERSION_MIN);
    assert_eq!(node.get("key").as_deref(), Some("old"));
    change(&cluster.handles(), remove(3)).await.unwrap();
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_or_raised_until_the_last_old_node_has_stopped() {
    let mut cluster = stopped().await;
    // It never stands for election, so that an upgraded node leads.
    let passive = Options {
        election_min: Duration::from_secs(500),
        election_max: Duration::from_secs(600),
        ..fast()
    };
    start_with(&mut cluster, 3, passive).await;
    for id in [1, 2] {
        cluster.start(id).await;
    }
    let leader = cluster.leader().await;
    let names_the_way = |why: &str| why.contains("node 3") && why.contains("stop all nodes");
    for id in [1, 2] {
        eventually("the status names the way", || {
            let told = cluster.handle(id).status().upgrade;
            told.is_some_and(|why| names_the_way(&why))
        })
        .await;
    }
    let refused = put(cluster.handle(leader), "key", "new", soon()).await;
    assert!(
        matches!(&refused, Err(WriteError::UpgradePending(why)) if names_the_way(why)),
        "{refused:?}"
    );
    // The leader has the time for several more rounds, in which it must not raise the version.
    let (handle, last) = (
        cluster.handle(leader),
        cluster.handle(leader).status().last_log_index,
    );
    let rounds = Instant::now() + fast().heartbeat * 5;
    assert!(!handle.wait_applied(last.unwrap() + 1, rounds).await);
    assert_eq!(
        cluster.nodes[&leader].state().cluster_version(),
        since::FIRST
    );

    cluster.crash(3).await;
    eventually("the version is raised", || {
        cluster.nodes[&leader].state().cluster_version() >= entry::CLUSTER_VERSION_MIN
    })
    .await;
    cluster.start(3).await;
    put_by_any(&cluster.handles(), "key", "new").await;
    cluster.converge().await;
    assert_eq!(cluster.nodes[&3].get("key").as_deref(), Some("new"));
}
