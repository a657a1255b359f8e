//! Nodes that come, go, and take each other's place.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, EntryPayload};

use crate::core::{Changed, Member, MemberChange, MemberError, RaftMembership, api};
use crate::handle::RaftHandle;
use crate::tests::cluster::{Cluster, eventually, fast, patient, put_by_any, soon, until};
use crate::tests::net;

fn add(id: u64) -> MemberChange {
    let member = net::member(id);
    MemberChange::Add { id, member }
}

fn promote(id: u64) -> MemberChange {
    MemberChange::Promote {
        id,
        lag_max: None,
        force: false,
    }
}

pub(crate) fn remove(id: u64) -> MemberChange {
    MemberChange::Remove { id, force: false }
}

fn replace(old: u64, new: u64) -> MemberChange {
    MemberChange::Replace {
        old,
        new,
        lag_max: None,
        force: false,
    }
}

/// Asks whoever leads, until somebody says yes or a no that stays.
pub(crate) async fn change(
    handles: &[RaftHandle],
    change: MemberChange,
) -> Result<Changed, MemberError> {
    let deadline = soon();
    loop {
        for handle in handles {
            match handle.change_members(change.clone(), deadline).await {
                Err(
                    MemberError::NotLeader(_)
                    | MemberError::InProgress(_)
                    | MemberError::NotCaughtUp(_)
                    | MemberError::NoHeir(_),
                ) => {}
                verdict => return verdict,
            }
        }
        assert!(Instant::now() < deadline, "{change:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Voters and others, as node `id` sees them.
fn seen(cluster: &Cluster, id: u64) -> (Vec<u64>, Vec<u64>) {
    let members = cluster.handle(id).status().members;
    let (voters, others): (Vec<_>, Vec<_>) = members.iter().partition(|member| member.voter);
    let ids = |members: Vec<&api::MemberStatus>| members.iter().map(|m| m.id).collect();
    (ids(voters), ids(others))
}

async fn wait_seen(cluster: &Cluster, ids: &[u64], voters: &[u64], others: &[u64]) {
    let expected = (voters.to_vec(), others.to_vec());
    eventually(&format!("{ids:?} see {expected:?}"), || {
        ids.iter().all(|id| {
            let changing = cluster.handle(*id).status().changing;
            !changing && seen(cluster, *id) == expected
        })
    })
    .await;
}

async fn wait_removed(cluster: &Cluster, id: u64) {
    let why = until("it knows that it was removed", || {
        cluster.handle(id).status().removed
    })
    .await;
    assert!(why.contains("was removed from the cluster"), "{why}");
}

/// Has nodes 1 to 3 purge their logs to the last entry.
async fn purge_all(cluster: &Cluster) {
    cluster.converge().await;
    for id in 1..=3 {
        let raft = cluster.nodes[&id].raft();
        let metrics = || raft.metrics().borrow_watched().clone();
        // The metrics can lack an entry that is already applied.
        let last = cluster.nodes[&id].state().applied().log_id.unwrap().index;
        let held = || metrics().snapshot.is_some_and(|held| held.index >= last);
        eventually("a snapshot holds the last entry", held).await;
        raft.trigger().purge_log(last).await.unwrap();
        let purged = || metrics().purged.map(|purged| purged.index) == Some(last);
        eventually("no entry is left", purged).await;
    }
}

/// Where nothing is written, nothing but a snapshot can bring a newcomer up: there is no entry that could be sent.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_come_to_an_idle_cluster_whose_log_is_purged_to_its_last_entry() {
    let mut options = patient();
    options.snapshots.every = Duration::from_millis(100);
    let mut cluster = Cluster::formed_with(3, options).await;
    purge_all(&cluster).await;
    cluster.start(4).await;
    change(&cluster.handles(), add(4)).await.unwrap();
    cluster.converge().await;
    assert_eq!(cluster.nodes[&4].get("first").as_deref(), Some("1"));
    // One that was away for a single entry, too.
    cluster.stop(4).await;
    put_by_any(&cluster.handles(), "missed", "1").await;
    purge_all(&cluster).await;
    cluster.start(4).await;
    cluster.converge().await;
    assert_eq!(cluster.nodes[&4].get("missed").as_deref(), Some("1"));
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_is_replaced_in_one_change_and_its_id_never_comes_back() {
    let mut cluster = Cluster::formed().await;
    cluster.converge().await;
    cluster.crash(3).await;
    cluster.start(4).await;
    let handles = cluster.handles();
    change(&handles, add(4)).await.unwrap();
    change(&handles, replace(3, 4)).await.unwrap();
    wait_seen(&cluster, &[1, 2, 4], &[1, 2, 4], &[]).await;
    assert_eq!(
        change(&handles, replace(3, 4)).await.unwrap(),
        Changed::Before
    );
    // Back with all it had, it is told, and nobody listens to it.
    cluster.start(3).await;
    wait_removed(&cluster, 3).await;
    let again = change(&handles, add(3)).await.unwrap_err();
    assert!(matches!(again, MemberError::IdUsed(_)), "{again}");
    cluster.stop(3).await;
    // Nor after the memory of all processes is gone.
    drop(handles);
    for id in [1, 2, 4] {
        cluster.stop(id).await;
    }
    for id in [1, 2, 4] {
        cluster.start(id).await;
    }
    put_by_any(&cluster.handles(), "after", "1").await;
    let again = change(&cluster.handles(), add(3)).await.unwrap_err();
    assert!(matches!(again, MemberError::IdUsed(_)), "{again}");
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_removed_while_it_is_partitioned_learns_of_it() {
    let cluster = Cluster::formed().await;
    let leader = cluster.leader().await;
    let rest: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    for id in &rest {
        cluster.net.partition(leader, *id);
    }
    let others: Vec<RaftHandle> = rest.iter().map(|id| cluster.handle(*id).clone()).collect();
    change(&others, remove(leader)).await.unwrap();
    cluster.net.heal();
    wait_removed(&cluster, leader).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_goes_to_a_voter_that_has_just_started_once_that_helps_to_elect() {
    let mut cluster = Cluster::formed().await;
    cluster.crash(2).await;
    cluster.start(2).await;
    let heard = cluster.nodes[&1].context.health.heard.clone();
    let long = Duration::from_secs(60);
    eventually("node 1 hears of the start", || heard.is_new(2, long)).await;
    let before = cluster.handle(1).status().term;
    let deadline = soon();
    let moved = loop {
        match cluster.handle(1).transfer(Some(2), deadline).await {
            // On a busy machine, node 2 can be slow to answer. Any other refusal fails the test.
            Err(MemberError::NoHeir(why)) if why.contains("has not answered recently") => {
                assert!(Instant::now() < deadline, "{why}");
            }
            moved => break moved.unwrap(),
        }
    };
    assert_eq!((moved.leader, moved.term), (2, before + 1));
    assert_eq!(cluster.faults(), [""; 0]);
}

/// Leaves voters 1, 2, 3 and 1, 3, 4 deciding together, and the leader dead.
async fn left_half_done(cluster: &mut Cluster, leaving: bool) -> u64 {
    cluster.start(4).await;
    let handles = cluster.handles();
    change(&handles, add(4)).await.unwrap();
    cluster.converge().await;
    let leader = cluster.leader().await;
    let raft = cluster.nodes[&leader].raft().clone();
    let stored = raft.metrics().borrow_watched().membership_config.clone();
    let gone = Member {
        leaving,
        ..stored.get_node(&2).unwrap().clone()
    };
    let marked = ChangeMembers::SetNodes(BTreeMap::from([(2, gone)]));
    let marked_at = raft.change_membership(marked, true).await.unwrap().log_id;
    let stored = until("the metrics show the mark", || {
        let stored = raft.metrics().borrow_watched().membership_config.clone();
        let is_shown = stored.log_id().as_ref() >= Some(&marked_at);
        is_shown.then_some(stored)
    })
    .await;
    let nodes: BTreeMap<u64, Member> = stored
        .nodes()
        .map(|(id, member)| (*id, member.clone()))
        .collect();
    let voters = vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])];
    let joint = RaftMembership::new(voters, nodes).unwrap();
    raft.append_membership(joint, EntryPayload::Blank, [])
        .await
        .unwrap();
    cluster.converge().await;
    leader
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replacement_whose_leader_died_half_way_is_finished_by_the_next_one() {
    let mut cluster = Cluster::formed().await;
    let leader = left_half_done(&mut cluster, true).await;
    cluster.crash(leader).await;
    let rest: Vec<u64> = [1, 3, 4].into_iter().filter(|id| *id != leader).collect();
    wait_seen(&cluster, &rest, &[1, 3, 4], &[]).await;
    if leader != 2 {
        wait_removed(&cluster, 2).await;
    }
    put_by_any(&cluster.handles(), "after", "1").await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_was_to_stay_stays_when_its_demotion_is_finished_by_another_leader() {
    let mut cluster = Cluster::formed().await;
    left_half_done(&mut cluster, false).await;
    wait_seen(&cluster, &[1, 2, 3, 4], &[1, 3, 4], &[2]).await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_finishes_its_own_demotion_hands_over() {
    let mut cluster = Cluster::formed().await;
    // A target that lacks entries does not stand for election.
    cluster.converge().await;
    let moved = cluster.handle(1).transfer(Some(2), soon()).await.unwrap();
    assert_eq!(moved.leader, 2);
    assert_eq!(left_half_done(&mut cluster, false).await, 2);
    wait_seen(&cluster, &[1, 2, 3, 4], &[1, 3, 4], &[2]).await;
    eventually("node 2 leads no more", || !cluster.nodes[&2].is_leader()).await;
    assert_ne!(cluster.leader().await, 2);
    put_by_any(&cluster.handles(), "after", "1").await;
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_wiped_does_not_come_back_under_its_id() {
    let mut cluster = Cluster::without_elections().await;
    cluster.converge().await;
    cluster.crash(2).await;
    cluster.wipe(2);
    cluster.start(2).await;
    let handles = cluster.handles();
    let refused = change(&handles, add(2)).await.unwrap_err();
    assert!(
        matches!(&refused, MemberError::IdUsed(why) if why.contains("another data directory")),
        "{refused}"
    );
    let moved = net::member(2);
    let refused = change(
        &handles,
        MemberChange::Move {
            id: 2,
            member: moved,
        },
    )
    .await;
    let why = refused.unwrap_err().to_string();
    assert!(why.contains("another data directory"), "{why}");
    let formed = cluster.handle(2).initialize(cluster.members()).await;
    assert!(formed.is_err(), "{formed:?}");
    assert_eq!(cluster.handle(2).status().last_log_index, None);
}

/// Node 1 led and was partitioned from the rest. The other nodes elected a new leader, which demoted node 5. Node 1 still considers itself the
/// leader, because no message of the new leader has reached it.
#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_leader_confirms_no_change() {
    let cluster = Cluster::formed_with(5, fast()).await;
    for other in 2..=5 {
        cluster.net.partition(1, other);
    }
    let handles: Vec<RaftHandle> = (2..=5).map(|id| cluster.handle(id).clone()).collect();
    let demote = MemberChange::Demote {
        id: 5,
        force: false,
    };
    let demoted = change(&handles, demote).await;
    assert!(matches!(demoted, Ok(Changed::Now(_))), "{demoted:?}");
    let (deposed, shortly) = (cluster.handle(1), || {
        Instant::now() + Duration::from_millis(500)
    });
    assert_eq!(
        seen(&cluster, 1).0,
        [1, 2, 3, 4, 5],
        "it has not heard of it"
    );
    let told = deposed.change_members(promote(5), shortly()).await;
    assert!(
        matches!(
            told,
            Err(MemberError::NotLeader(_) | MemberError::NotReady(_))
        ),
        "{told:?}"
    );
    let told = deposed.transfer(Some(1), shortly()).await;
    assert!(
        matches!(
            told,
            Err(MemberError::NotLeader(_) | MemberError::NotReady(_))
        ),
        "{told:?}"
    );
    assert_eq!(cluster.faults(), [""; 0]);
}
