//! Nodes that answer but make no progress: who leads, and what the nodes report.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;

use crate::core::{Cause, Options, Problem, Profile};
use crate::health::forwarding::ProbeError;
use crate::start::Guards;
use crate::tests::cluster::{Cluster, eventually, fast, patient, put, soon};

/// Times at which stalls are found soon, while no lease ends. Only a transfer can change the leader.
fn watchful() -> Options {
    Options {
        election_min: Duration::from_millis(500),
        ..patient()
    }
}

impl Cluster {
    /// Waits until node `id` names `cause` on node `node` as the reason why it serves no writes.
    async fn wait_obstacle(&self, id: u64, node: u64, cause: Cause) {
        let expected = Some(Problem { node, cause });
        let what = format!("node {id} reports {expected:?}");
        eventually(&what, || self.handle(id).health().obstacle == expected).await;
    }

    async fn wait_healthy(&self) {
        eventually("no node knows a problem", || {
            let mut nodes = self.nodes.values();
            nodes.all(|node| node.handle.health().problems.is_empty())
        })
        .await;
    }

    /// Returns the ids of the nodes whose client URLs no node reaches. The test can change them.
    fn probe_clients(&self) -> Arc<Mutex<BTreeSet<u64>>> {
        let blocked = Arc::new(Mutex::new(BTreeSet::new()));
        for node in self.nodes.values() {
            let blocked = blocked.clone();
            node.handle.set_client_probe(Box::new(move |id, _, _| {
                let is_open = !blocked.lock().unwrap().contains(&id);
                let refused = || ProbeError::NoMember("refused".to_owned());
                let result = is_open.then_some(()).ok_or_else(refused);
                std::future::ready(result).boxed()
            }));
        }
        blocked
    }

    /// Waits until node 1, the leader, has had `count` more reports of node 2. It has decided about each of them.
    async fn wait_reports(&self, count: usize) {
        let condition = &self.nodes[&1].context.health.condition;
        let last = || condition.lock().of_members.get(&2).map(|of| of.received);
        for _ in 0..count {
            let before = last();
            eventually("a report arrives", || {
                assert!(self.nodes[&1].is_leader(), "node 1 has handed over");
                last() > before
            })
            .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_large_packets_are_lost_lets_the_others_elect_and_rests() {
    let cluster = Cluster::formed().await;
    cluster.net.lose_large_packets(1);
    let stuck = tokio::spawn(put(cluster.handle(1), "large", &"x".repeat(4000), soon()));
    let leader = cluster.new_leader().await;
    cluster.put_until_done(leader, "small", "1").await;
    assert!(stuck.await.unwrap().is_err());
    let condition = &cluster.nodes[&1].context.health.condition;
    assert!(condition.lock().is_resting());
    eventually("node 1 abstains", || condition.lock().abstains).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_commits_nothing_stays_and_says_so_if_the_others_are_no_majority() {
    let mut cluster = Cluster::formed_with(3, watchful(), Guards::ALL).await;
    // The last report of node 3 says that it is healthy.
    let condition = cluster.nodes[&1].context.health.condition.clone();
    eventually("node 3 has reported", || {
        condition.lock().of_members.contains_key(&3)
    })
    .await;
    cluster.crash(3).await;
    cluster.net.lose_large_packets(1);
    let stuck = tokio::spawn(put(cluster.handle(1), "large", &"x".repeat(4000), soon()));
    for id in [1, 2] {
        cluster.wait_obstacle(id, 1, Cause::CommitStalls).await;
    }
    let refused = cluster.handle(1).status().writes_refused.unwrap();
    assert!(refused.starts_with("node 1 cannot commit"), "{refused}");
    cluster.wait_reports(4).await;
    assert!(!cluster.nodes[&1].context.health.silence.is_on());
    cluster.net.heal();
    stuck.await.unwrap().unwrap();
    cluster.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_gets_no_entries_is_named_and_does_not_take_over() {
    let cluster = Cluster::formed_with(3, watchful(), Guards::ALL).await;
    cluster.net.lose_large_packets(3);
    cluster.put(1, "large", &"x".repeat(4000)).await;
    cluster.wait_obstacle(3, 3, Cause::ReplicationStalls).await;
    let refused = cluster.handle(1).transfer(Some(3), soon()).await;
    let why = refused.unwrap_err().to_string();
    assert!(why.contains("acknowledges no log entries"), "{why}");
    cluster.net.heal();
    cluster.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_leader_finds_that_its_disk_hangs_and_hands_over() {
    let cluster = Cluster::formed_with(3, watchful(), Guards::ALL).await;
    cluster.converge().await;
    let _hung = cluster.nodes[&1].disk.hang();
    let leader = cluster.new_leader().await;
    cluster.put_until_done(leader, "k", "v").await;
    cluster.wait_obstacle(1, 1, Cause::DiskHangs).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_hands_over_if_all_disks_hang() {
    let cluster = Cluster::formed_with(3, watchful(), Guards::ALL).await;
    cluster.converge().await;
    let hung = [3, 2, 1].map(|id| cluster.nodes[&id].disk.hang());
    cluster.wait_obstacle(1, 1, Cause::DiskHangs).await;
    cluster.wait_reports(4).await;
    let silence = &cluster.nodes[&1].context.health.silence;
    assert!(!silence.is_on());
    // The leader gets its disk back first, or the others would rightly take over.
    hung.into_iter().rev().for_each(drop);
    cluster.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_the_others_cannot_forward_to_hands_over_only_to_one_that_is_reached() {
    let cluster = Cluster::formed_with(3, watchful(), Guards::ALL).await;
    let blocked = cluster.probe_clients();
    blocked.lock().unwrap().extend([1, 2, 3]);
    cluster.wait_obstacle(2, 2, Cause::ForwardingFails).await;
    eventually("the leader knows", || {
        let problems = cluster.handle(1).health().problems;
        let (node, cause) = (1, Cause::Unreachable);
        problems.contains(&Problem { node, cause })
    })
    .await;
    cluster.wait_reports(4).await;
    assert_eq!(cluster.handle(1).health().obstacle, None);
    blocked.lock().unwrap().remove(&2);
    assert_eq!(cluster.new_leader().await, 2);
    blocked.lock().unwrap().clear();
    cluster.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preferred_voter_leads_unless_an_operator_has_chosen_another() {
    // The probation is 4 s, or 14 reports.
    let options = Options {
        election_min: Duration::from_millis(200),
        ..watchful()
    };
    let cluster = Cluster::formed_with(3, options, Guards::ALL).await;
    cluster.handle(2).set_profile(Profile {
        priority: 1,
        ..Profile::default()
    });
    eventually("node 2 leads", || cluster.nodes[&2].is_leader()).await;
    cluster.put_until_done(2, "k", "v").await;
    cluster.converge().await;
    cluster.handle(2).transfer(Some(1), soon()).await.unwrap();
    // Node 2 can hear of the new leader before that one has published its metrics.
    eventually("node 1 leads", || cluster.nodes[&1].is_leader()).await;
    cluster.wait_reports(30).await;
    assert!(cluster.handle(1).health().are_priorities_suspended);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resting_voter_stands_if_no_other_one_does() {
    let mut cluster = Cluster::formed_with(3, fast(), Guards::ALL).await;
    cluster.converge().await;
    cluster.nodes[&3].raft().runtime_config().elect(false);
    let condition = cluster.nodes[&2].context.health.condition.clone();
    condition.lock().rests_until = Some(soon() + Duration::from_secs(1000));
    eventually("node 2 abstains", || condition.lock().abstains).await;
    cluster.crash(1).await;
    assert_eq!(cluster.new_leader().await, 2);
}
