//! Tests of the senders whose snapshots are accepted, and of requests that must not wait behind a snapshot.

use std::path::Path;

use futures_util::FutureExt as _;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest};
use quorate_storage::state::Applied;
use tokio::task::JoinHandle;

use crate::fixtures::snapshot_up_to;
use crate::network::scenarios::*;
use crate::store::{RaftSnapshot, Snapshots};

/// Returns a snapshot that claims to be of `cluster` and to end at `last`. Its only file does not exist.
pub(crate) fn said_to_be(cluster: &str, last: Option<LogId>) -> RaftSnapshot {
    let tmp = tempfile::tempdir().unwrap();
    let snapshots = Snapshots::open(tmp.path().join("snapshots"), None, None).unwrap();
    let manifest = SnapshotManifest {
        cluster: Some(cluster.to_owned()),
        applied: Applied {
            log_id: last,
            ..Applied::default()
        },
        files: vec![FileEntry {
            name: "000001.sst".to_owned(),
            size: 1 << 20,
            hash: [1; 32],
        }],
    };
    snapshots
        .hold(snapshots.new_path(), manifest, false)
        .unwrap()
}

/// Returns the reason why `link` cannot send `snapshot` under the vote of node 1 in term 1.
pub async fn snapshot_error<C: Connect>(link: &mut Link<C>, snapshot: RaftSnapshot) -> String {
    let never = std::future::pending();
    let sending = link.full_snapshot(leader_vote(1, 1), snapshot, never, ttl());
    timeout(SOON, sending)
        .await
        .unwrap()
        .unwrap_err()
        .to_string()
}

pub async fn a_snapshot_that_cannot_be_of_its_sender_is_refused_with_the_reason(serve: Serve) {
    let node = follower(2, serve).await;
    let last = Some(log_id(1, 1, 9));
    let leader = Stranger::new(1, CLUSTER);
    for (snapshot, reason) in [
        (
            said_to_be(OTHER_CLUSTER, last),
            "the snapshot belongs to another cluster",
        ),
        (said_to_be(CLUSTER, None), "the snapshot is empty"),
        (
            said_to_be(CLUSTER, Some(log_id(2, 1, 9))),
            "later than the sender's term",
        ),
        (
            said_to_be(CLUSTER, Some(log_id(1, 2, 9))),
            "later than the sender's term",
        ),
        // The sender opens the files only when the receiver requests them.
        (said_to_be(CLUSTER, last), "000001.sst on this node"),
    ] {
        let mut link = node.link_to(2, &leader, Lane::Snapshot);
        let error = snapshot_error(&mut link, snapshot).await;
        assert!(error.contains(reason), "{error}");
    }
    assert_eq!(node.last_index(), None);
}

pub async fn a_snapshot_of_a_leader_that_was_replaced_is_answered_with_the_vote_of_now(
    serve: Serve,
) {
    let node = follower(2, serve).await;
    let newer = Stranger::new(3, CLUSTER);
    let mut link = node.link_to(2, &newer, Lane::Unary);
    let mut beat = append(0, 0, 0);
    beat.vote = leader_vote(4, 3);
    link.append_entries(beat, ttl()).await.unwrap().unwrap();
    let mut link = node.link_to(2, &Stranger::new(1, CLUSTER), Lane::Snapshot);
    let snapshot = said_to_be(CLUSTER, Some(log_id(1, 1, 9)));
    let never = std::future::pending();
    let response = link.full_snapshot(leader_vote(1, 1), snapshot, never, ttl());
    assert_eq!(response.await.unwrap().vote, leader_vote(4, 3));
}

pub async fn heartbeats_pass_a_snapshot_that_is_stuck_and_its_end_can_be_asked_for(serve: Serve) {
    let node = follower(2, serve).await;
    let (leader, faults) = (Stranger::new(1, CLUSTER), Faulty::default());
    faults.set(&node.addr, Lane::Snapshot, Fault::HangIn);
    let mut sending = node.link_from(&leader, Lane::Snapshot, faults.clone());
    let (stop, stopped) = tokio::sync::oneshot::channel();
    let cancel = async {
        stopped.await.unwrap();
        openraft::errors::ReplicationClosed::new("the test says so")
    };
    let snapshot = said_to_be(CLUSTER, Some(log_id(1, 1, 9)));
    let stuck = tokio::spawn(async move {
        let option = RPCOption::new(SOON * 10);
        let sent = sending.full_snapshot(leader_vote(1, 1), snapshot, cancel, option);
        sent.await.unwrap_err().to_string()
    });
    let mut link = node.link_from(&leader, Lane::Unary, faults);
    for _ in 0..20 {
        link.append_entries(append(0, 0, 0), ttl())
            .await
            .unwrap()
            .unwrap();
    }
    assert!(!stuck.is_finished());
    stop.send(()).unwrap();
    let ended = timeout(SOON, stuck).await.unwrap().unwrap();
    assert!(ended.contains("the test says so"), "{ended}");
}

/// Returns a snapshot of the test cluster that ends at index `last` of term 2.
async fn sendable(root: &Path, last: u64) -> RaftSnapshot {
    let root = root.join(last.to_string());
    std::fs::create_dir(&root).unwrap();
    let made = snapshot_up_to(&root, last).await;
    let manifest = SnapshotManifest {
        cluster: Some(CLUSTER.to_owned()),
        ..made.snapshot.manifest.clone()
    };
    let snapshots = Snapshots::open(root.join("snapshots"), None, None).unwrap();
    let path = snapshots.new_path();
    std::fs::rename(&made.snapshot.path, &path).unwrap();
    snapshots.hold(path, manifest, false).unwrap()
}

pub async fn a_snapshot_counts_as_delivered_only_once_it_is_installed(serve: Serve) {
    let root = tempfile::tempdir().unwrap();
    let snapshot = sendable(root.path(), 5).await;
    let last = snapshot.meta.last_log_id;

    let node = follower(2, serve).await;
    let (leader, health) = (Stranger::new(1, CLUSTER), PeerHealth::healthy());
    let mut beat = append(0, 0, 0);
    beat.vote = leader_vote(2, 1);
    let mut link = node.link_from(&leader, Lane::Unary, Tcp::default());
    link.append_entries(beat, ttl()).await.unwrap().unwrap();
    // An installation waits until earlier changes of the log are on the disk.
    let hung = node.disk.hang();
    node.log.save_vote(node.vote().unwrap(), Box::new(drop));
    let send = || {
        let dir = leader.dir.clone();
        let network = Network::with_connect(dir, &options(), health.clone(), Faulty::default());
        let mut link = network.link(node.id, &member(&node.addr), Lane::Snapshot);
        let snapshot = snapshot.clone();
        tokio::spawn(async move {
            let never = std::future::pending();
            let sending = link.full_snapshot(leader_vote(2, 1), snapshot, never, ttl());
            sending.await.map(|response| response.vote)
        })
    };
    // The connection is lost while node 2 installs the snapshot, so the leader offers the snapshot again.
    let mut first = send();
    let begun = |now: &RaftMetrics<Types>| now.local_committed.is_some();
    let wait = node.raft.wait(Some(SOON));
    tokio::select! {
        sent = &mut first => panic!("the transfer ended before the installation: {sent:?}"),
        begun = wait.metrics(begun, "the installation begins") => drop(begun.unwrap()),
    }
    snapshot.snapshot.transfers.give_up(|_, _| true);
    let again = send();
    for _ in 0..100 {
        say_hello(&node, 2).await.unwrap();
    }
    assert!(
        !again.is_finished(),
        "confirmed before the installation ended"
    );
    drop(hung);
    let vote = timeout(SOON, again).await.unwrap().unwrap().unwrap();
    assert_eq!(vote, leader_vote(2, 1));
    let (vote, last) = (convert::vote(&vote), convert::log_id(last.unwrap()));
    assert_eq!(node.state.applied().log_id, Some(last));
    // If node 2 lost the snapshot now, the leader would refuse its responses.
    assert!(health.heard.lost(2, vote, last).is_some());
}

/// Returns a request of node 1, which leads in `term`, with entries of the log from which [`sendable`] makes its snapshots.
fn uncommitted(term: u64, indexes: std::ops::Range<u64>) -> AppendEntriesRequest<Types> {
    let id = |index| log_id(if index < 4 { 1 } else { 2 }, 1, index);
    AppendEntriesRequest {
        vote: leader_vote(term, 1),
        prev_log_id: indexes
            .start
            .checked_sub(1)
            .map(id)
            .map(convert::raft_log_id),
        entries: indexes
            .map(|index| entry(id(index), EntryPayload::Blank))
            .collect(),
        leader_commit: None,
    }
}

/// Sends a snapshot as the leader of term 3.
fn offer(node: &Node, leader: &Stranger, snapshot: RaftSnapshot) -> JoinHandle<()> {
    let mut link = node.patient_link_from(leader, Lane::Snapshot, Tcp::default());
    tokio::spawn(async move {
        let never = std::future::pending();
        let sending = link.full_snapshot(leader_vote(3, 1), snapshot, never, ttl());
        sending.await.unwrap();
    })
}

/// Returns whether the core accepts the snapshot that ends at `last` within `limit`.
async fn accepts(node: &Node, last: u64, limit: Duration) -> bool {
    let accepted =
        |now: &RaftMetrics<Types>| now.local_committed.is_some_and(|id| id.index == last);
    let wait = node.raft.wait(Some(limit));
    wait.metrics(accepted, "it is accepted").await.is_ok()
}

pub async fn no_entry_is_applied_before_a_snapshot_that_waits_for_the_disk(serve: Serve) {
    let root = tempfile::tempdir().unwrap();
    let snapshot = sendable(root.path(), 20).await;
    let (node, leader) = (follower(2, serve).await, Stranger::new(1, CLUSTER));
    for request in [uncommitted(2, 0..6), uncommitted(3, 3..3)] {
        node.raft.append_entries(request).await.unwrap().unwrap();
    }
    let hung = node.disk.hang();
    for indexes in [3..4, 4..5, 5..9, 9..9] {
        node.raft
            .append_entries(uncommitted(3, indexes))
            .now_or_never();
    }
    let sent = offer(&node, &leader, snapshot);
    assert!(accepts(&node, 20, SOON).await);
    assert_eq!(node.state.applied().log_id, None);
    drop(hung);
    timeout(SOON, sent).await.unwrap().unwrap();
    assert_eq!(node.state.applied().log_id, Some(log_id(2, 1, 20)));
}

pub async fn no_entry_is_applied_before_a_snapshot_that_waits_for_another(serve: Serve) {
    let root = tempfile::tempdir().unwrap();
    let (older, newer) = (
        sendable(root.path(), 5).await,
        sendable(root.path(), 20).await,
    );
    let (node, leader) = (follower(2, serve).await, Stranger::new(1, CLUSTER));
    for request in [uncommitted(2, 0..9), uncommitted(3, 0..0)] {
        node.raft.append_entries(request).await.unwrap().unwrap();
    }
    let hung = node.disk.hang();
    node.log.save_vote(node.vote().unwrap(), Box::new(drop));
    let transfers = older.snapshot.transfers.clone();
    let given_up = offer(&node, &leader, older);
    assert!(accepts(&node, 5, SOON).await);
    given_up.abort();
    transfers.give_up(|_, _| true);
    // The node has these entries already. After the installation, the core pauses between the two requests, and applies what it can.
    for indexes in [6..7, 7..8] {
        node.raft
            .append_entries(uncommitted(3, indexes))
            .now_or_never();
    }
    let sent = offer(&node, &leader, newer);
    let is_early = accepts(&node, 20, Duration::from_secs(2)).await;
    drop(hung);
    timeout(SOON, sent).await.unwrap().unwrap();
    assert!(!is_early, "the core had two snapshots at once");
    assert_eq!(node.state.applied().log_id, Some(log_id(2, 1, 20)));
}
