//! Tests of requests that a node refuses because of their sender.

use crate::network::scenarios::snapshots::{said_to_be, snapshot_error};
use crate::network::scenarios::*;

/// Returns an append of `node`, which leads in `term`. It holds only the membership `members`, which is committed.
fn membership(
    term: u64,
    node: u64,
    prev: Option<LogId>,
    members: &[u64],
) -> AppendEntriesRequest<Types> {
    let id = log_id(term, node, prev.map_or(0, |prev| prev.index + 1));
    // Three ids are used up so far.
    let of = Member {
        ids_upto: 3,
        ..member("nowhere")
    };
    let nodes: BTreeMap<_, _> = members.iter().map(|id| (*id, of.clone())).collect();
    let voters = vec![members.iter().copied().collect()];
    let membership = RaftMembership::new(voters, nodes).unwrap();
    AppendEntriesRequest {
        vote: leader_vote(term, node),
        prev_log_id: prev.map(convert::raft_log_id),
        entries: vec![entry(id, EntryPayload::Membership(membership))],
        leader_commit: Some(convert::raft_log_id(id)),
    }
}

/// Opens a stream over `link` and returns its error.
async fn stream_error<C: Connect>(link: &mut Link<C>) -> String {
    let mut responses = link
        .stream_append(stream::iter([append(0, 1, 8)]), ttl())
        .await
        .unwrap();
    let response = timeout(SOON, responses.next()).await.unwrap();
    match response {
        Some(Err(RPCError::Unreachable(error))) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

/// Sends a heartbeat as a call and returns its error.
async fn call_error<C: Connect>(link: &mut Link<C>) -> String {
    match link.append_entries(append(0, 0, 0), ttl()).await {
        Err(RPCError::Unreachable(error)) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

/// Sends a request of node 1 on `lane` and returns its error.
async fn error_on<C: Connect>(lane: Lane, link: &mut Link<C>) -> String {
    match lane {
        Lane::Stream => stream_error(link).await,
        Lane::Unary => call_error(link).await,
        Lane::Snapshot => {
            let last = Some(log_id(1, 1, 9));
            snapshot_error(link, said_to_be(CLUSTER, last)).await
        }
    }
}

pub async fn a_request_that_is_not_for_this_node_is_refused_with_the_reason(serve: Serve) {
    let node = follower(2, serve).await;
    let cases = [
        (Stranger::new(1, OTHER_CLUSTER), 2, "another cluster"),
        (
            Stranger::new(1, CLUSTER),
            9,
            "sent a request for node 9, but this is node 2",
        ),
        (Stranger::new(2, CLUSTER), 2, "another node has the same id"),
        (Stranger::new(7, CLUSTER), 2, "with the vote of node 1"),
    ];
    for (stranger, target, reason) in &cases {
        for lane in [Lane::Stream, Lane::Unary, Lane::Snapshot] {
            let mut link = node.link_to(*target, stranger, lane);
            let error = error_on(lane, &mut link).await;
            assert!(error.contains(reason), "{error}");
        }
    }
    assert_eq!((node.last_index(), node.vote()), (None, None));
}

pub async fn one_id_from_two_directories_is_refused_while_the_first_is_connected(serve: Serve) {
    let node = follower(2, serve).await;
    let (first, second) = (Stranger::new(1, CLUSTER), Stranger::new(1, CLUSTER));
    let mut link = node.patient_link_from(&first, Lane::Stream, Tcp::default());
    let live = open_stream(&mut link, append(0, 1, 8)).await;
    for lane in [Lane::Stream, Lane::Unary, Lane::Snapshot] {
        let mut link = node.patient_link_from(&second, lane, Tcp::default());
        let error = error_on(lane, &mut link).await;
        assert!(error.contains("another data directory"), "{error}");
    }
    drop(live);
    drop(link);
    let mut link = node.link_from(&second, Lane::Unary, Tcp::default());
    timeout(SOON, async {
        while link.append_entries(append(0, 0, 0), ttl()).await.is_err() {
            tokio::task::yield_now().await;
        }
    })
    .await
    .expect("heard once the first is gone");
}

pub async fn a_node_with_the_certificate_of_another_is_refused(serve: Serve) {
    let accepting = async |certificate| {
        let accept = move |listener, peer: Peer| serve(listener, peer.only_from(certificate));
        Node::start(2, Gate::open(), accept).await
    };
    let stranger = Stranger::new(1, CLUSTER);
    let node = accepting(3).await;
    for lane in [Lane::Stream, Lane::Unary, Lane::Snapshot] {
        let mut link = node.patient_link_from(&stranger, lane, Tcp::default());
        let error = error_on(lane, &mut link).await;
        let why = "node 1 uses the certificate of node 3";
        assert!(error.contains(why), "{error}");
    }
    let node = accepting(1).await;
    let mut link = node.link_from(&stranger, Lane::Unary, Tcp::default());
    assert!(link.append_entries(append(0, 0, 0), ttl()).await.is_ok());
}

pub async fn an_outdated_member_is_refused_also_on_its_open_stream(serve: Serve) {
    let node = follower(2, serve).await;
    let (leader, outdated) = (Stranger::new(1, CLUSTER), &node.context.health.outdated);
    let mut link = node.patient_link_from(&leader, Lane::Stream, Tcp::default());
    let (more, input) = tokio::sync::mpsc::unbounded_channel();
    let input = stream::unfold(input, async |mut input| Some((input.recv().await?, input)));
    let mut responses = link.stream_append(Box::pin(input), ttl()).await.unwrap();
    more.send(append(0, 1, 8)).unwrap();
    assert!(matches!(responses.next().await, Some(Ok(Ok(_)))));

    outdated.set(1, true);
    more.send(append(1, 1, 8)).unwrap();
    let on_stream = responses.next().await.unwrap().unwrap_err().to_string();
    let mut calls = node.link_from(&leader, Lane::Unary, Tcp::default());
    for error in [on_stream, call_error(&mut calls).await] {
        assert!(error.contains("stop all nodes"), "{error}");
    }
    outdated.set(1, false);
    assert!(calls.append_entries(append(0, 0, 0), ttl()).await.is_ok());
}

pub async fn a_newer_stream_of_a_peer_takes_over(serve: Serve) {
    let node = follower(2, serve).await;
    let stranger = Stranger::new(1, CLUSTER);
    let mut older = node.patient_link_from(&stranger, Lane::Stream, Tcp::default());
    let mut older = open_stream(&mut older, append(0, 1, 8)).await;
    let mut newer = node.link_from(&stranger, Lane::Stream, Tcp::default());
    let mut newer = open_stream(&mut newer, append(1, 1, 8)).await;
    let ended = timeout(SOON, older.next()).await.unwrap().unwrap();
    assert!(ended.contains("newer stream"), "{ended}");
    assert!(
        timeout(Duration::from_millis(300), newer.next())
            .await
            .is_err()
    );
    // The older stream ended after the newer one came, and did not remove the newer one from the roster.
    let mut other = node.link_from(&Stranger::new(1, CLUSTER), Lane::Unary, Tcp::default());
    let error = call_error(&mut other).await;
    assert!(error.contains("another data directory"), "{error}");
}

pub async fn a_committed_removal_closes_the_stream_of_the_removed(serve: Serve) {
    let node = follower(2, serve).await;
    let (removed, leader) = (Stranger::new(3, CLUSTER), Stranger::new(1, CLUSTER));
    let mut link = node.patient_link_from(&removed, Lane::Stream, Tcp::default());
    let with = membership(1, 3, None, &[1, 2, 3]);
    let mut live = open_stream(&mut link, with).await;

    let mut link = node.patient_link_from(&leader, Lane::Stream, Tcp::default());
    let without = membership(2, 1, Some(log_id(1, 3, 0)), &[1, 2]);
    let _leading = open_stream(&mut link, without).await;
    let ended = timeout(SOON, live.next()).await.unwrap().unwrap();
    assert!(ended.contains("node 3 was removed"), "{ended}");
    let mut link = node.link_from(&removed, Lane::Unary, Tcp::default());
    let mut beat = append(0, 0, 0);
    beat.vote = leader_vote(1, 3);
    let error = link.append_entries(beat, ttl()).await.unwrap_err();
    assert!(error.to_string().contains("node 3 was removed"), "{error}");
}

pub async fn a_candidate_that_is_no_member_is_refused_unless_its_log_says_more(serve: Serve) {
    let node = follower(2, serve).await;
    let mut link = node.link_from(&Stranger::new(1, CLUSTER), Lane::Unary, Tcp::default());
    link.append_entries(membership(1, 1, None, &[1, 2, 3]), ttl())
        .await
        .unwrap()
        .unwrap();
    // The node checks candidates against its metrics, which it can publish after its response.
    let is_shown = |now: &RaftMetrics<Types>| now.membership_config.log_id().is_some();
    let wait = node.raft.wait(Some(SOON));
    wait.metrics(is_shown, "the members are known")
        .await
        .unwrap();
    let mut link = node.link_from(&Stranger::new(8, CLUSTER), Lane::Unary, Tcp::default());
    let vote = candidate_vote(9, 8);
    let at = |index| Some(convert::raft_log_id(log_id(1, 1, index)));
    let error = link
        .vote(VoteRequest::new(vote, at(0)), ttl())
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("node 8 is not a member"),
        "{error}"
    );
    // The candidate may know a later membership, so the core decides. It refuses, because the lease of node 1 holds.
    let response = link
        .vote(VoteRequest::new(vote, at(1)), ttl())
        .await
        .unwrap();
    assert!(!response.vote_granted);
}
