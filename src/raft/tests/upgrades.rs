//! New commands, which a cluster uses only once all of its nodes know them.

use std::time::Duration;

use quorate_machine::since;
use quorate_machine::{Command, KeyCommand, entry};

use crate::core::{Initialized, MemberChange, MemberError, Options, WriteError};
use crate::tests::cluster::{Cluster, eventually, fast, patient, soon};
use crate::tests::members::change;
use crate::tests::net;

const GRANT: Command<'_> = Command::Keys(KeyCommand::Grant { id: 0, ttl: 1 });

/// A node that knows [`GRANT`], and works beside nodes that do not.
fn upgraded(base: Options) -> Options {
    Options {
        cluster_version: entry::CLUSTER_VERSION,
        cluster_version_min: since::FIRST,
        tick: Duration::from_millis(20),
        ..base
    }
}

/// Starts node `id` with `options`. Later starts use the options of the cluster again.
pub(crate) async fn start_with(cluster: &mut Cluster, id: u64, options: Options) {
    let usual = std::mem::replace(&mut cluster.options, options);
    cluster.start(id).await;
    cluster.options = usual;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_is_not_truncated_while_a_node_is_old() {
    let mut cluster = Cluster::started(2, upgraded(patient())).await;
    start_with(&mut cluster, 3, patient()).await;
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    assert_eq!(formed.unwrap(), Initialized::Formed);
    let leader = cluster.handle(cluster.leader().await);
    let written = leader.write(&Command::Truncation { last: 1 }, soon()).await;
    assert!(
        matches!(written, Err(WriteError::UpgradePending(_))),
        "{written:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn new_commands_wait_until_every_node_knows_them() {
    let mut cluster = Cluster::started(2, upgraded(fast())).await;
    start_with(&mut cluster, 3, fast()).await;
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    assert_eq!(formed.unwrap(), Initialized::Formed);
    let leader = cluster.leader().await;
    cluster.put(leader, "a", "1").await;
    // Every node refuses the command, so that it never reaches a leader that would misunderstand it.
    for id in [1, 2] {
        // A follower that was not needed for the majority may not know whom to ask yet.
        eventually("it knows the members", || {
            cluster.handle(id).status().members.len() == 3
        })
        .await;
        let refused = cluster.handle(id).write(&GRANT, soon()).await.unwrap_err();
        assert!(
            matches!(&refused, WriteError::UpgradePending(why) if why.contains("node 3")),
            "{refused:?}"
        );
    }
    let told = || cluster.handle(leader).status().upgrade;
    eventually("it names the node", || {
        told().is_some_and(|why| why.contains("node 3"))
    })
    .await;
    let refused = cluster.handle(leader).finish_upgrade(soon()).await;
    assert!(matches!(refused, Err(MemberError::TooOld(_))));
    // All nodes are upgraded: nothing happens before the day is over, unless an operator wants it.
    cluster.restart_all().await;
    let leader = cluster.leader().await;
    let told = || cluster.handle(leader).status().upgrade;
    eventually("it names the command", || {
        told().is_some_and(|why| why.contains("quorate upgrade finish"))
    })
    .await;
    assert_eq!(
        cluster.nodes[&leader].state().cluster_version(),
        since::FIRST
    );
    for _ in 0..2 {
        let version = cluster.handle(leader).finish_upgrade(soon()).await;
        assert_eq!(version.unwrap(), entry::CLUSTER_VERSION);
    }
    cluster.handle(leader).write(&GRANT, soon()).await.unwrap();
    eventually("nothing is pending", || told().is_none()).await;
    cluster.converge().await;
    cluster.restart_all().await;
    let leader = cluster.leader().await;
    cluster.put(leader, "a", "2").await;
    cluster.handle(leader).write(&GRANT, soon()).await.unwrap();
    // This node could not apply the log.
    start_with(&mut cluster, 4, fast()).await;
    let (id, member) = (4, net::member(4));
    let refused = change(&cluster.handles(), MemberChange::Add { id, member }).await;
    assert!(matches!(refused, Err(MemberError::TooOld(why)) if why.contains("node 4")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_uses_what_all_its_nodes_know() {
    let cluster = Cluster::started(3, upgraded(patient())).await;
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    assert_eq!(formed.unwrap(), Initialized::Formed);
    let leader = cluster.leader().await;
    eventually("the cluster version is raised", || {
        cluster.nodes[&leader].state().cluster_version() == entry::CLUSTER_VERSION
    })
    .await;
    cluster.handle(leader).write(&GRANT, soon()).await.unwrap();
    let rows = || {
        let dump = cluster.nodes[&leader].state().dump().unwrap();
        dump.lines()
            .filter(|line| line.starts_with("row e"))
            .count()
    };
    // The lease is short, so this check does not wait for the followers.
    assert_eq!(rows(), 1);
    cluster.converge().await;
    let mut member = net::member(leader);
    member.client_url = "http://127.0.0.1:1".to_owned();
    let moved = MemberChange::Move { id: leader, member };
    change(&cluster.handles(), moved).await.unwrap();
    // Nobody writes any more, so the leader must end the lease.
    eventually("the lease ends", || rows() == 0).await;
    cluster.converge().await;
}
