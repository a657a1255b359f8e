//! Snapshots of nodes that run: the log stays short, and who is too far behind for it gets the state.

use std::fs;
use std::path::Path;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use quorate_storage::snapshot;

use crate::core::{Cause, DiskLevel, Options};
use crate::handle::RaftHandle;
use crate::maintenance::scrub::ScrubCounters;
use crate::store::Snapshots;
use crate::tests::cluster::{
    Cluster, PATIENCE, TestNode, eventually, fast, put, put_by_any, short_log, soon, until,
};
use crate::tests::repair::{files, flip_each, flip_in_the_middle};

const MIB: u64 = 1 << 20;

/// What one write adds to the log, about.
const VALUE: usize = 64 << 10;

async fn cluster() -> Cluster {
    Cluster::formed_with(3, short_log()).await
}

impl TestNode {
    fn snapshots(&self) -> &Snapshots {
        &self.handle.node.snapshots
    }

    fn received_bytes(&self) -> u64 {
        self.snapshots().transfers().bytes().received.get()
    }

    fn purged(&self) -> u64 {
        let purged = self.handle.node.log.state().purged;
        purged.map_or(0, |purged| purged.index)
    }

    /// Returns whether the log has grown so much that the node will replace its snapshot.
    pub(crate) fn is_snapshot_due(&self) -> bool {
        let last = self.snapshots().last().map(|last| last.index);
        self.handle.log_bytes_after(last) >= self.context.options.snapshots.log_bytes
    }
}

/// Writes `count` large values under keys that begin with `name`.
async fn fill(handles: &[RaftHandle], name: &str, count: usize) {
    let value = "v".repeat(VALUE);
    for number in 0..count {
        put_by_any(handles, &format!("{name}-{number}"), &value).await;
    }
}

/// Stops node 3 and writes until the others have purged what it would need.
async fn leave_node_3_behind(cluster: &mut Cluster) {
    cluster.stop(3).await;
    let last = cluster.handle(1).status().last_log_index.unwrap();
    fill(&cluster.handles(), "missed", 160).await;
    eventually("what node 3 lacks is purged on both others", || {
        [1, 2].iter().all(|id| cluster.nodes[id].purged() > last)
    })
    .await;
    // The first snapshot suffices for that purge, although it can hold only a small part of the values.
    eventually("both others have made their last snapshot", || {
        [1, 2].iter().all(|id| !cluster.nodes[id].is_snapshot_due())
    })
    .await;
}

/// Bytes of snapshots that nodes 1 and 2 sent.
fn sent_bytes(cluster: &Cluster) -> u64 {
    let sent = |id| {
        cluster.nodes[&id]
            .snapshots()
            .transfers()
            .bytes()
            .sent
            .get()
    };
    sent(1) + sent(2)
}

async fn wait_installed(cluster: &Cluster) {
    eventually("node 3 has installed a snapshot", || {
        cluster.nodes[&3].snapshots().counters().installed.get() > 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_too_far_behind_catches_up_by_snapshot_while_writes_go_on() {
    let mut cluster = cluster().await;
    leave_node_3_behind(&mut cluster).await;
    cluster.start(3).await;
    let writing = tokio::spawn({
        let handles = cluster.handles();
        async move { fill(&handles, "during", 100).await }
    });
    wait_installed(&cluster).await;
    writing.await.unwrap();
    cluster.converge().await;
    assert_eq!(cluster.faults(), [""; 0]);
    let (one, three) = (&cluster.nodes[&1], &cluster.nodes[&3]);
    for key in ["missed-0", "missed-159", "during-99"] {
        assert!(
            three.get(key).is_some() && three.get(key) == one.get(key),
            "{key}"
        );
    }
    assert!(three.purged() > 0, "its log begins after the snapshot");
    assert!(sent_bytes(&cluster) > 0 && three.received_bytes() > 0);
    // It starts again from what it installed.
    cluster.crash(3).await;
    put_by_any(&cluster.handles(), "meanwhile", "1").await;
    cluster.start(3).await;
    cluster.converge().await;
    assert!(cluster.nodes[&3].get("missed-0").is_some());
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_that_breaks_again_and_again_goes_on_where_it_was() {
    let mut cluster = cluster().await;
    leave_node_3_behind(&mut cluster).await;
    let whole = cluster.nodes[&1].snapshots().bytes();
    assert!(whole > 4 * MIB, "{whole}");
    // No connection carries half of it, so it arrives only if each goes on where the one before was.
    cluster.net.break_after(Some(2 << 20));
    cluster.start(3).await;
    wait_installed(&cluster).await;
    cluster.converge().await;
    let broken = cluster.net.failures();
    assert!(broken.len() >= 2, "{broken:?}");
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_takes_no_snapshot_and_no_more_of_one_until_it_has_room() {
    /// Too little to take anything, enough to start.
    const FULL: u64 = 300 * MIB;
    /// Any byte more, and it were full.
    const NEARLY: u64 = 512 * MIB;
    let mut options = short_log();
    options.snapshots.rate = 2 * MIB;
    let mut cluster = Cluster::formed_with(3, options).await;
    leave_node_3_behind(&mut cluster).await;
    let refused_for = |cluster: &Cluster, reason: &str| {
        let failures = cluster.net.failures().into_iter();
        failures.filter(|why| why.contains(reason)).count()
    };
    let refusals = |cluster: &Cluster| refused_for(cluster, "the disk is full");
    cluster.set_free(3, NEARLY);
    // Everything fits before the first measurement, which only a real start waits for.
    cluster.net.partition(1, 3);
    cluster.start(3).await;
    cluster.handle(3).node.health.space.look().unwrap();
    cluster.net.heal();
    let too_large = "more bytes on the disk";
    eventually("it does not fit", || refused_for(&cluster, too_large) > 0).await;
    cluster.set_free(3, FULL);
    eventually("it is refused", || refusals(&cluster) > 0).await;
    assert_eq!(cluster.nodes[&3].received_bytes(), 0);
    cluster.set_free(3, 50_000 * MIB);
    eventually("some of it came", || cluster.nodes[&3].received_bytes() > 0).await;
    let before = refusals(&cluster);
    cluster.set_free(3, FULL);
    eventually("the rest is refused", || refusals(&cluster) > before).await;
    assert_eq!(cluster.nodes[&3].snapshots().counters().installed.get(), 0);
    cluster.set_free(3, 50_000 * MIB);
    wait_installed(&cluster).await;
    cluster.converge().await;
    assert_eq!(cluster.faults(), [""; 0]);
}

/// A leader that nobody follows any more keeps what it took. The snapshot it gets later ends in the middle of that.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_takes_the_place_of_a_tail_that_was_never_committed() {
    /// Entries of that tail: more than the others write meanwhile.
    const TAIL: u64 = 300;
    let options = Options {
        batch_commands_max: 1,
        ..short_log()
    };
    let cluster = Cluster::formed_with(3, options).await;
    cluster.converge().await;
    let last = |id| cluster.handle(id).status().last_log_index.unwrap();
    let common = last(1);
    let before = cluster.nodes[&1].raft().metrics().borrow_watched().clone();
    cluster.net.isolate(1);
    let lost = (0..TAIL).map(|number| format!("lost-{number}"));
    let lost: Vec<_> = lost
        .map(|key| tokio::spawn(put(cluster.handle(1), &key, "1", soon())))
        .collect();
    eventually("node 1 has a tail", || last(1) >= common + TAIL).await;
    // Node 2 takes over without waiting for the end of the lease.
    let transfer = TransferLeaderRequest::new(before.vote, 2, before.last_applied);
    let taken = cluster.nodes[&2]
        .raft()
        .handle_transfer_leader(transfer)
        .await;
    taken.unwrap().unwrap();
    let others = [2, 3].map(|id| cluster.handle(id).clone());
    fill(&others, "kept", 100).await;
    eventually("what node 1 lacks is purged on both others", || {
        [2, 3].iter().all(|id| cluster.nodes[id].purged() > common)
    })
    .await;
    assert!(last(2).max(last(3)) < last(1), "the tail is longer");
    cluster.net.heal();
    eventually("node 1 has installed a snapshot", || {
        cluster.nodes[&1].snapshots().counters().installed.get() > 0
    })
    .await;
    for write in lost {
        let outcome = write.await.unwrap();
        assert!(outcome.is_err(), "{outcome:?}");
    }
    cluster.converge().await;
    let one = &cluster.nodes[&1];
    assert!(one.get("kept-0").is_some() && one.get("kept-99").is_some());
    assert_eq!((one.get("lost-0"), one.get("lost-299")), (None, None));
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_whose_log_was_purged_start_again_after_a_power_cut() {
    let options = Options {
        snapshots: short_log().snapshots,
        ..fast()
    };
    let mut cluster = Cluster::formed_with(3, options).await;
    fill(&cluster.handles(), "k", 100).await;
    eventually("every node has purged", || {
        cluster.nodes.values().all(|node| node.purged() > 0)
    })
    .await;
    cluster.converge().await;
    let before = cluster.nodes[&1].state().applied();
    cluster.restart_all().await;
    put_by_any(&cluster.handles(), "after", "1").await;
    cluster.converge().await;
    for node in cluster.nodes.values() {
        assert!(node.state().applied().log_id > before.log_id);
        assert!(node.get("k-0").is_some() && node.get("k-99").is_some());
        assert!(
            node.snapshots().last().is_some(),
            "the snapshot outlives the process"
        );
    }
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_snapshot_has_rotted_learns_of_it_when_it_sends_it() {
    let mut cluster = cluster().await;
    leave_node_3_behind(&mut cluster).await;
    let leader = cluster.leader().await;
    let held = cluster.nodes[&leader].handle.node.snapshots.current();
    // It would be deleted if the node made another one meanwhile.
    let held = held.unwrap();
    // The state has the same files.
    for table in files(&snapshot::state_dir(&held.snapshot.path), ".sst") {
        flip_each(&table, 64 << 10);
    }
    drop(held);
    cluster.start(3).await;
    let told = until("the leader stops", || cluster.faults().pop()).await;
    assert!(told.contains("sets this state aside"), "{told}");
}

/// Lets `damage` change the directory of the snapshot on nodes 1 and 2, and starts node 3, which needs one of them.
async fn behind_damaged_snapshots(damage: fn(&Path)) -> Cluster {
    let mut cluster = cluster().await;
    leave_node_3_behind(&mut cluster).await;
    for id in [1, 2] {
        let held = cluster.nodes[&id].snapshots().current().unwrap();
        damage(&held.snapshot.path);
    }
    cluster.start(3).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_replaces_a_snapshot_that_it_cannot_send() {
    let damages: [fn(&Path); 3] = [
        |dir| fs::write(snapshot::state_dir(dir).join("CURRENT"), "M").unwrap(),
        |dir| flip_in_the_middle(&files(&snapshot::state_dir(dir), "CURRENT")[0]),
        |dir| fs::remove_dir_all(dir.parent().unwrap()).unwrap(),
    ];
    for damage in damages {
        let cluster = behind_damaged_snapshots(damage).await;
        wait_installed(&cluster).await;
        eventually("the sender has checked the rest", || {
            let counters = [1, 2].map(|id| &cluster.nodes[&id].handle.node.scrubbed);
            let has_checked = |of: &&ScrubCounters| of.findings.get() > 0 && of.rounds.get() > 0;
            counters.iter().any(has_checked)
        })
        .await;
        assert_eq!(cluster.faults(), [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_cannot_replace_its_snapshot_names_itself_and_tries_again() {
    let cluster = behind_damaged_snapshots(|dir| {
        let all = dir.parent().unwrap();
        fs::remove_dir_all(all).unwrap();
        fs::write(all, "no directory").unwrap();
    })
    .await;
    eventually("the leader names itself, and no other node", || {
        [1, 2].iter().any(|id| {
            let problems = cluster.handle(*id).status_and_health().1.problems;
            let named = problems.iter().map(|of| (of.node, of.cause));
            named.eq([(*id, Cause::SnapshotDamaged)])
        })
    })
    .await;
    for id in [1, 2] {
        fs::remove_file(cluster.dir(id).join("snapshots")).unwrap();
    }
    wait_installed(&cluster).await;
    assert_eq!(cluster.faults(), [""; 0]);
}

/// Returns a cluster in which the snapshot from node 1 to node 3 waits in the middle of a chunk, and the log index of that snapshot.
/// Nodes 1 and 2 have made newer ones meanwhile.
async fn in_mid_transfer(mut options: Options) -> (Cluster, u64) {
    options.snapshots.stall = PATIENCE * 2;
    let mut cluster = Cluster::formed_with(3, options).await;
    leave_node_3_behind(&mut cluster).await;
    cluster.net.hold_snapshots(Some((1, 3 << 19)));
    cluster.start(3).await;
    let transfers = cluster.nodes[&3].snapshots().transfers();
    let index = until("the transfer begins", || transfers.received()).await;
    fill(&cluster.handles(), "during", 100).await;
    eventually("both others have made their last snapshot", || {
        [1, 2].iter().all(|id| !cluster.nodes[id].is_snapshot_due())
    })
    .await;
    (cluster, index.index)
}

async fn hand_over_to_node_2(cluster: &Cluster) {
    cluster.handle(1).transfer(Some(2), soon()).await.unwrap();
    cluster.put_until_done(2, "after", "1").await;
}

/// Waits until node `leader` shows exactly the bytes that node 3 has of its snapshot.
async fn wait_for_progress(cluster: &Cluster, leader: u64) {
    eventually(&format!("node {leader} knows what has arrived"), || {
        let members = cluster.handle(leader).status().members;
        let shown = members[2].snapshot.as_ref().map(|shown| shown.done);
        let arrived = cluster.handle(3).status().receiving.map(|of| of.done);
        shown == arrived && arrived > Some(cluster.nodes[&3].received_bytes())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_snapshot_is_enough_although_the_leader_changes_in_the_middle_of_it() {
    let (cluster, _) = in_mid_transfer(short_log()).await;
    wait_for_progress(&cluster, 1).await;
    hand_over_to_node_2(&cluster).await;
    wait_for_progress(&cluster, 2).await;
    cluster.net.hold_snapshots(None);
    cluster.converge().await;
    let sent = &cluster.nodes[&2].snapshots().transfers().bytes().sent;
    let installed = &cluster.nodes[&3].snapshots().counters().installed;
    assert_eq!((installed.get(), sent.get()), (1, 0));
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_does_not_wait_for_a_transfer_that_stalls() {
    let options = Options {
        election_min: Duration::from_millis(500),
        ..short_log()
    };
    let (cluster, _) = in_mid_transfer(options).await;
    // With this election timeout, a leader on a busy machine may find no voter fit enough for an ordinary hand-over.
    let trigger = cluster.nodes[&1].raft().trigger();
    while !cluster.nodes[&2].is_leader() {
        trigger.transfer_leader(2).await.unwrap();
        put_by_any(&cluster.handles(), "after", "1").await;
    }
    cluster.converge().await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_loses_its_log_before_a_disk_is_low_and_its_outdated_snapshot_then() {
    let (cluster, index) = in_mid_transfer(short_log()).await;
    let low = cluster.options.space.low_bytes;
    for id in [2, 1] {
        let node = &cluster.nodes[&id];
        assert!(node.purged() <= index, "node {id} keeps the log");
        cluster.set_free(id, low + MIB);
        eventually("it gives the log up", || node.purged() > index).await;
    }
    cluster.put(1, "still", "accepted").await;
    cluster.set_free(2, low - 1);
    let space = &cluster.handle(1).node.health.space;
    eventually("node 2 is no successor", || {
        space.heard_of(2) == DiskLevel::Low
    })
    .await;
    cluster.set_free(1, low - 1);
    eventually("the transfer is given up", || {
        let mut failures = cluster.net.failures().into_iter();
        failures.any(|why| why.contains("cannot keep that snapshot"))
    })
    .await;
    cluster.net.hold_snapshots(None);
    cluster.converge().await;
    assert_eq!(cluster.faults(), [""; 0]);
}
