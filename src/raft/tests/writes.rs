//! What writers are told.

use std::time::{Duration, Instant};

use openraft::raft::TransferLeaderRequest;
use quorate_machine::{KvMeta, Reply};

use crate::core::{Options, RaftVote, Role, WriteError};
use crate::tests::cluster::{
    Cluster, PATIENCE, eventually, fast, patient, put, put_unanswered, soon,
};
use crate::tests::net;

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_wait_share_an_entry_and_each_gets_its_own_reply() {
    let options = Options {
        batch_in_flight: 1,
        ..patient()
    };
    let cluster = Cluster::formed_with(3, options).await;
    let writes: Vec<_> = (0..200)
        .map(|number| put(cluster.handle(1), &format!("k{number}"), "v", soon()))
        .collect();
    let mut entries = std::collections::BTreeSet::new();
    for write in writes {
        let written = write.await.unwrap();
        let Reply::KvPut(KvMeta { modified, .. }) = written.reply else {
            panic!("{written:?}");
        };
        assert_eq!(
            (modified.index, modified.command),
            (written.log_id.index, written.command)
        );
        entries.insert(modified.index);
    }
    assert!(
        entries.len() < 100,
        "{} entries for 200 commands",
        entries.len()
    );
    cluster.converge().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_refuses_and_names_the_leader() {
    let cluster = Cluster::without_elections().await;
    eventually("node 2 knows the leader", || {
        cluster.handle(2).status().leader.is_some()
    })
    .await;
    let refused = put(cluster.handle(2), "a", "1", soon()).await.unwrap_err();
    let WriteError::NotLeader(Some((leader, member))) = refused else {
        panic!("{refused:?}");
    };
    assert_eq!(leader, 1);
    assert!(member.is_reached_as(&net::member(1)), "{member:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_replaced_by_another_leader_has_an_unknown_outcome() {
    // With a short lease, node 1 could refuse the write instead of appending it.
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    let log = &cluster.handle(1).node.log;
    let common = log.state().last.unwrap();
    cluster.net.isolate(1);
    let lost = tokio::spawn(put(cluster.handle(1), "lost", "1", soon()));
    eventually("node 1 has appended it", || {
        log.state().last != Some(common)
    })
    .await;
    // Node 2 takes over without waiting for the end of the lease.
    let transfer = TransferLeaderRequest::new(RaftVote::new_committed(common.term, 1), 2, None);
    let taken = cluster.nodes[&2]
        .raft()
        .handle_transfer_leader(transfer)
        .await;
    taken.unwrap().unwrap();
    let leader = cluster.new_leader().await;
    // It refuses writes until a quorum answered it.
    cluster.put_until_done(leader, "kept", "1").await;
    cluster.net.heal();
    let outcome = lost.await.unwrap().unwrap_err();
    assert!(matches!(outcome, WriteError::Unknown(_)), "{outcome:?}");
    eventually("node 1 follows", || cluster.nodes[&1].get("kept").is_some()).await;
    assert_eq!(cluster.nodes[&1].get("lost"), None);
    eventually("its metrics say so", || {
        cluster.handle(1).status().role == Role::Follower
    })
    .await;
}

/// Waits until node 1 has handed over everything it was asked for, of which some has no response.
async fn all_handed_over(cluster: &Cluster) {
    let batcher = &cluster.handle(1).node.queue;
    eventually("everything is handed over", || {
        batcher.backlog().commands == 0 && batcher.pending() > 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_write_expires_and_a_proposed_one_is_unknown() {
    let options = Options {
        batch_in_flight: 1,
        ..patient()
    };
    let cluster = Cluster::formed_with(3, options).await;
    cluster.net.isolate(1);
    let proposed = put_unanswered(cluster.handle(1), "proposed").await;
    assert!(matches!(proposed, WriteError::Unknown(_)), "{proposed:?}");
    let deadline = Instant::now() + Duration::from_millis(200);
    let waiting = put(cluster.handle(1), "waiting", "1", deadline).await;
    assert!(matches!(waiting, Err(WriteError::Expired)), "{waiting:?}");
    cluster.net.heal();
    cluster.leader().await;
    cluster.converge().await;
    assert_eq!(
        cluster.nodes[&2].get("waiting"),
        None,
        "it was told: not applied"
    );
}

/// What was proposed before the quorum was gone has no response and takes every place in flight; what comes later must not wait
/// behind it.
#[tokio::test(flavor = "multi_thread")]
async fn behind_what_has_no_answer_nothing_waits_for_its_deadline() {
    let options = Options {
        batch_in_flight: 1,
        ..fast()
    };
    let cluster = Cluster::formed_with(3, options).await;
    cluster.net.isolate(1);
    let proposed = tokio::spawn(put(cluster.handle(1), "proposed", "1", soon()));
    all_handed_over(&cluster).await;
    // It comes back as soon as openraft is asked, which knows that there is no quorum.
    let late = put(cluster.handle(1), "late", "1", soon()).await;
    assert!(matches!(late, Err(WriteError::NotLeader(_))), "{late:?}");
    cluster.net.heal();
    let _either = proposed.await.unwrap();
    cluster.converge().await;
    assert_eq!(cluster.nodes[&2].get("late"), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_larger_than_an_entry_is_refused() {
    let cluster = Cluster::without_elections().await;
    let metadata = "x".repeat(16 << 10);
    let transfers: Vec<_> = (0..300)
        .map(|_| quorate_machine::NewTransfer {
            id: "t",
            debit: quorate_machine::AccountRef::Id("a"),
            credit: quorate_machine::AccountRef::Id("b"),
            amount: 1,
            code: 1,
            linked: false,
            metadata: &metadata,
            step: quorate_machine::Step::Transfer,
        })
        .collect();
    let command = quorate_machine::Command::Transfers(transfers);
    let refused = cluster.handle(1).write(&command, soon()).await.unwrap_err();
    assert!(
        matches!(refused, WriteError::TooLarge { .. }),
        "{refused:?}"
    );
}

/// Without a quorum nothing that was proposed gets a response, and those who asked have long been told that it is unknown.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_stops_waits_for_no_answer_that_nobody_waits_for() {
    let cluster = Cluster::without_elections().await;
    cluster.net.isolate(1);
    let handle = cluster.handle(1);
    let proposed = put_unanswered(handle, "proposed").await;
    assert!(matches!(proposed, WriteError::Unknown(_)), "{proposed:?}");
    let an_hour = Instant::now() + Duration::from_secs(3600);
    let stopped = tokio::time::timeout(PATIENCE, handle.shutdown(an_hour)).await;
    stopped.expect("it waited for the deadline").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_node_answers_what_it_took_and_refuses_the_rest() {
    let mut cluster = Cluster::formed().await;
    let handle = cluster.handle(1).clone();
    let taken: Vec<_> = (0..50)
        .map(|number| put(&handle, &format!("k{number}"), "v", soon()))
        .collect();
    cluster.shut_down(1).await;
    for write in taken {
        write.await.unwrap();
    }
    let refused = put(&handle, "late", "1", soon()).await.unwrap_err();
    assert!(matches!(refused, WriteError::NotReady(_)), "{refused:?}");
    drop(handle);
    cluster.start(1).await;
    cluster.leader().await;
    cluster.converge().await;
    assert_eq!(cluster.nodes[&1].get("k49").as_deref(), Some("v"));
}
