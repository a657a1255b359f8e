//! Disks that fill up: what is refused meanwhile, who leads, and that all goes on when there is room again.

use quorate_machine::{entry, testing};

use crate::core::{DiskLevel, Options, ReadLevel, SnapshotOptions, WriteError};
use crate::tests::cluster::{Cluster, eventually, patient, put, put_by_any, soon};

const MIB: u64 = 1 << 20;
/// Free bytes that are little, and as good as none, by the marks that are set by default.
const LOW: u64 = 1024 * MIB;
const FULL: u64 = 100 * MIB;
const PLENTY: u64 = 50_000 * MIB;

impl Cluster {
    async fn wait_room(&self, id: u64, room: DiskLevel) {
        eventually("its disk is looked at", || {
            self.nodes[&id].handle.node.health.space.room() == room
        })
        .await;
    }

    /// Waits until node 1 knows the disk level of node `id`.
    async fn wait_heard(&self, id: u64, room: DiskLevel) {
        let space = &self.handle(1).node.health.space;
        eventually("the leader has heard", || space.heard_of(id) == room).await;
    }

    /// Why node `id` has no room for a value.
    async fn no_room(&self, id: u64) -> Option<String> {
        match put(self.handle(id), "k", "v", soon()).await {
            Err(WriteError::NoRoom(why)) => Some(why),
            Ok(_) => None,
            Err(other) => panic!("{other}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_little_room_hands_over_to_a_voter_with_more_and_not_back() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    cluster.set_free(3, LOW);
    cluster.wait_heard(3, DiskLevel::Low).await;
    cluster.set_free(1, LOW);
    assert_eq!(cluster.new_leader().await, 2);
    cluster.put_until_done(2, "k", "v").await;
    // The write may have needed only the response of node 1.
    let space = &cluster.handle(2).node.health.space;
    eventually("node 2 has heard", || space.heard_of(3) == DiskLevel::Low).await;
    let refused = cluster.handle(2).transfer(Some(3), soon()).await;
    let why = refused.unwrap_err().to_string();
    assert_eq!(why, "node 3 has a nearly full disk");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_leader_prefers_the_voter_with_room() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    // Among equal voters, the higher id would be chosen.
    cluster.set_free(3, LOW);
    cluster.wait_heard(3, DiskLevel::Low).await;
    cluster.handle(1).hand_over(soon()).await.unwrap();
    assert_eq!(cluster.new_leader().await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_little_room_takes_deletes_only_until_it_has_more() {
    let cluster = Cluster::without_elections().await;
    let leader = cluster.leader().await;
    cluster.put(leader, "k", "v").await;
    for id in [2, 3] {
        cluster.set_free(id, LOW);
        cluster.wait_heard(id, DiskLevel::Low).await;
    }
    cluster.set_free(leader, LOW);
    cluster.wait_room(leader, DiskLevel::Low).await;
    let before = cluster.handle(leader).status().last_log_index;
    let why = cluster.no_room(leader).await.unwrap();
    assert!(why.contains("disk_low_bytes"), "{why}");
    assert_eq!(cluster.handle(leader).status().last_log_index, before);
    let delete = testing::delete("k");
    let deleted = cluster.handle(leader).write(&delete, soon()).await;
    deleted.unwrap();
    assert_eq!(cluster.nodes[&leader].get("k"), None);
    cluster.set_free(leader, PLENTY);
    cluster.wait_room(leader, DiskLevel::Enough).await;
    cluster.put(leader, "k", "v").await;
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_disk_is_full_hands_over_to_who_has_room() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    let first = cluster.leader().await;
    let other = first % 3 + 1;
    cluster.set_free(other, FULL);
    cluster.wait_heard(other, DiskLevel::Full).await;
    cluster.set_free(first, FULL);
    let third = 6 - first - other;
    eventually("the third leads", || cluster.nodes[&third].is_leader()).await;
    // Two of three have no room: whoever leads takes nothing.
    eventually("it has heard of both", || {
        let space = &cluster.nodes[&third].handle.node.health.space;
        space.is_full(first) && space.is_full(other)
    })
    .await;
    let why = cluster.no_room(third).await.unwrap();
    assert!(why.contains("no majority"), "{why}");
    let permit = cluster.handle(third).read(ReadLevel::Leader, soon()).await;
    assert_eq!(permit.unwrap().effective, ReadLevel::Leader);
    cluster.set_free(other, PLENTY);
    eventually("it has heard of room", || {
        !cluster.nodes[&third]
            .handle
            .node
            .health
            .space
            .is_full(other)
    })
    .await;
    put_by_any(&cluster.handles(), "after", "1").await;
    cluster.set_free(first, PLENTY);
    cluster.converge().await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_little_room_the_log_keeps_no_tail() {
    let options = Options {
        snapshots: SnapshotOptions {
            log_bytes: 8 * MIB,
            log_keep_bytes: 1 << 40,
            ..SnapshotOptions::default()
        },
        ..patient()
    };
    let cluster = Cluster::formed_with(3, options).await;
    let value = "v".repeat(64 << 10);
    for number in 0..100 {
        put_by_any(&cluster.handles(), &format!("k{number}"), &value).await;
    }
    let purged = |id: u64| cluster.nodes[&id].handle.node.log.state().purged;
    assert_eq!([1, 2, 3].map(purged), [None; 3]);
    for id in [1, 2, 3] {
        cluster.set_free(id, LOW);
    }
    eventually("every log was purged", || {
        [1, 2, 3].iter().all(|id| purged(*id).is_some())
    })
    .await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_save_space_only_while_the_leader_has_little_room() {
    let options = Options {
        cluster_version: entry::CLUSTER_VERSION,
        ..patient()
    };
    let cluster = Cluster::formed_with(1, options).await;
    let leader = cluster.handle(1);
    leader.finish_upgrade(soon()).await.unwrap();
    let last_saves_space = || {
        let log = &leader.node.log;
        let last = log.state().last.unwrap().index;
        let body = log.read(last..last + 1, MIB).unwrap().remove(0).body;
        let mut marked = body.to_vec();
        entry::save_space(&mut marked, entry::CLUSTER_VERSION);
        marked == body
    };
    for (free, room) in [(LOW, DiskLevel::Low), (PLENTY, DiskLevel::Enough)] {
        cluster.set_free(1, free);
        cluster.wait_room(1, room).await;
        leader.write(&testing::delete("k"), soon()).await.unwrap();
        assert_eq!(last_saves_space(), room == DiskLevel::Low);
        assert!(leader.node.ticker.propose(&[], 0).await);
        assert_eq!(last_saves_space(), room == DiskLevel::Low);
    }
}
