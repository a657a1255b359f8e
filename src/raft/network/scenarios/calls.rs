//! Tests of votes, transfers, the vote gate and the handshake.

use crate::network::ask_member;
use crate::network::scenarios::*;
use crate::network::unary::UnaryCall;

pub async fn a_pre_vote_and_a_vote_are_decided_by_the_peer(serve: Serve) {
    let node = follower(2, serve).await;
    let mut candidate = node.link_from(&Stranger::new(3, CLUSTER), Lane::Stream, Tcp::default());
    let request = |term| VoteRequest::new(candidate_vote(term, 3), None);
    // No node leads, so the pre-vote is granted. It leaves no trace.
    let response = candidate.pre_vote(request(5), ttl()).await.unwrap();
    assert!(response.vote_granted);
    assert_eq!(node.vote(), None);
    // Node 1 leads, and its lease holds.
    let mut leader = node.link_from(&Stranger::new(1, CLUSTER), Lane::Unary, Tcp::default());
    leader
        .append_entries(append(0, 3, 8), ttl())
        .await
        .unwrap()
        .unwrap();
    let response = candidate.pre_vote(request(5), ttl()).await.unwrap();
    assert!(!response.vote_granted);
    // The core would delay its next attempt if it learned of the longer log.
    assert_eq!(response.last_log_id, request(5).last_log_id);
    let response = candidate.vote(request(6), ttl()).await.unwrap();
    assert!(!response.vote_granted);
    assert_eq!(response.vote, leader_vote(1, 1));
}

pub async fn a_node_tells_whether_it_can_lead_and_refuses_to_once_it_stops(serve: Serve) {
    let stranger = Stranger::new(1, CLUSTER);
    let over: UnaryCall = Arc::new(|(_, addr), call, body| {
        Box::pin(async move { unary_call(&addr, call, body).await })
    });
    let ask = async |node: &Node| -> rare::Readiness {
        let (dir, member) = (&stranger.dir, member(&node.addr));
        let response = ask_member(dir, &over, Call::CanLead, node.id, &member, &[]);
        response.await.unwrap()
    };
    let gate = Gate::closed_for(Instant::now(), SOON * 2);
    let restarted = Node::start(3, gate, serve).await;
    assert_eq!(ask(&restarted).await, rare::Readiness::Gated);
    let node = follower(2, serve).await;
    assert_eq!(ask(&node).await, rare::Readiness::Ready);
    node.context.stopping.store(true, Ordering::SeqCst);
    assert_eq!(ask(&node).await, rare::Readiness::Stopping);

    let mut link = node.link_from(&stranger, Lane::Unary, Tcp::default());
    let to = |target| TransferLeaderRequest::new(leader_vote(1, 1), target, None);
    let refused = link.transfer_leader(to(2), ttl()).await.unwrap_err();
    assert!(refused.to_string().contains("is stopping"), "{refused}");
    // A stopping node still helps another node to lead.
    link.transfer_leader(to(3), ttl()).await.unwrap().unwrap();
}

pub async fn behind_the_vote_gate_only_appends_pass(serve: Serve) {
    let gate = Gate::closed_for(Instant::now(), SOON * 2);
    let node = Node::start(2, gate, serve).await;
    let mut link = node.patient_link_from(&Stranger::new(1, CLUSTER), Lane::Stream, Tcp::default());
    let request = || VoteRequest::new(candidate_vote(5, 1), None);
    let transfer = TransferLeaderRequest::new(leader_vote(1, 1), 2, None);
    for refused in [
        link.vote(request(), ttl()).await.map(drop),
        link.pre_vote(request(), ttl()).await.map(drop),
        link.transfer_leader(transfer, ttl()).await.map(drop),
    ] {
        let error = refused.unwrap_err().to_string();
        assert!(error.contains("does not vote for another"), "{error}");
    }
    assert_eq!(node.vote(), None);
    let _open = open_stream(&mut link, append(0, 1, 8)).await;
    assert_eq!(node.last_index(), Some(0));
    let mut link = node.link_from(&Stranger::new(1, CLUSTER), Lane::Unary, Tcp::default());
    // Another directory of the same id would be refused while the stream is open.
    assert!(link.append_entries(append(1, 1, 8), ttl()).await.is_err());
    assert_eq!(node.last_index(), Some(0));
}

pub async fn a_peer_that_is_away_is_unreachable_and_found_again(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    let stranger = Stranger::new(1, CLUSTER);
    let mut link = node.link_from(&stranger, Lane::Unary, faults.clone());
    for round in 0..2 {
        faults.set(&node.addr, Lane::Unary, Fault::Refuse);
        if round > 0 {
            // The kept connection still works. It now hangs, so the link gives it up.
            faults.set(&node.addr, Lane::Unary, Fault::Hang);
            let error = link
                .append_entries(append(0, 0, 0), ttl())
                .await
                .unwrap_err();
            assert!(matches!(error, RPCError::Timeout(_)), "{error}");
            // The new connection hangs as well.
            let error = link
                .append_entries(append(0, 0, 0), ttl())
                .await
                .unwrap_err();
            assert!(matches!(error, RPCError::Timeout(_)), "{error}");
            faults.set(&node.addr, Lane::Unary, Fault::Refuse);
        }
        let error = link
            .append_entries(append(0, 0, 0), ttl())
            .await
            .unwrap_err();
        assert!(matches!(error, RPCError::Unreachable(_)), "{error}");
        faults.set(&node.addr, Lane::Unary, Fault::None);
        link.append_entries(append(0, 0, 0), ttl())
            .await
            .unwrap()
            .unwrap();
        let connected = faults.connected();
        link.append_entries(append(0, 0, 0), ttl())
            .await
            .unwrap()
            .unwrap();
        assert_eq!(faults.connected(), connected, "the connection is kept");
    }
}

/// Sends a handshake from node 1 to `node`, which is addressed as node `to`.
pub(crate) async fn say_hello(node: &Node, to: u64) -> Result<Bytes, CallError> {
    let request = rare::HelloRequest {
        protocol: crate::wire::PROTOCOL,
        from: 1,
        to,
        uuid: "a directory".to_owned(),
        cluster_id: Some(CLUSTER.to_owned()),
        boot: (1, 1),
    };
    unary_call(&node.addr, Call::Hello, rare::encode(&request).into()).await
}

pub async fn a_node_says_who_it_is_and_joins_a_cluster_once(serve: Serve) {
    let node = follower(2, serve).await;
    let hello = |to| say_hello(&node, to);
    let response: rare::HelloResponse = rare::decode(&hello(2).await.unwrap()).unwrap();
    let me = node.context.dir.identity();
    assert_eq!((response.node_id, &response.node_uuid), (2, &me.node_uuid));
    assert_eq!(
        (response.cluster_id.as_deref(), response.pristine),
        (Some(CLUSTER), true)
    );
    assert_eq!(response.about_you, rare::AboutYou::Unknown);
    assert!(matches!(hello(3).await, Err(CallError::Refused(_))));

    let adopt_as = async |to, node_uuid: &str, cluster: &str| {
        let request = rare::AdoptRequest {
            to,
            node_uuid: node_uuid.to_owned(),
            cluster_id: cluster.to_owned(),
        };
        let response = unary_call(&node.addr, Call::Adopt, rare::encode(&request).into()).await;
        rare::decode::<rare::AdoptResponse>(&response.unwrap()).unwrap()
    };
    let adopt = async |cluster: &str| adopt_as(2, &me.node_uuid, cluster).await;
    for (to, node_uuid) in [(3, &*me.node_uuid), (2, "of another directory")] {
        let response = adopt_as(to, node_uuid, OTHER_CLUSTER).await;
        assert!(
            matches!(&response, rare::AdoptResponse::Refused(why) if why.contains("the request is for node")),
            "{response:?}"
        );
    }
    assert_eq!(adopt(OTHER_CLUSTER).await, rare::AdoptResponse::Adopted);
    assert_eq!(
        node.context.dir.identity().cluster_id.as_deref(),
        Some(OTHER_CLUSTER)
    );
    let leader = Stranger::new(1, OTHER_CLUSTER);
    let mut link = node.link_from(&leader, Lane::Unary, Tcp::default());
    link.append_entries(append(0, 1, 8), ttl())
        .await
        .unwrap()
        .unwrap();
    let response = adopt(CLUSTER).await;
    assert!(
        matches!(response, rare::AdoptResponse::Refused(_)),
        "{response:?}"
    );
    assert_eq!(
        node.context.dir.identity().cluster_id.as_deref(),
        Some(OTHER_CLUSTER)
    );
}

pub async fn a_distant_peer_is_reached_although_each_step_takes_many_heartbeats(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    // Openraft gives a heartbeat a tenth of the time that connecting takes, and then the response.
    let option = RPCOption::new(Duration::from_millis(30));
    for lane in [Lane::Unary, Lane::Stream] {
        faults.set(&node.addr, lane, Fault::Far(option.hard_ttl() * 10));
        let mut link = node.patient_link_from(&Stranger::new(1, CLUSTER), lane, faults.clone());
        let deadline = Instant::now() + SOON;
        loop {
            let input = stream::iter([append(0, 1, 8)]);
            let mut responses = link
                .stream_append(Box::pin(input), option.clone())
                .await
                .unwrap();
            let response = responses.next().await;
            if let Some(Ok(Ok(_))) = response {
                break;
            }
            assert!(Instant::now() < deadline, "{lane:?}: {response:?}");
        }
    }
}

pub async fn a_late_response_confirms_the_leader_only_as_of_its_own_heartbeat(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    let stranger = Stranger::new(1, CLUSTER);
    let mut link = node.patient_link_from(&stranger, Lane::Unary, faults.clone());
    let confirmed = link.shared.health.confirmed.clone();
    let since = |at| confirmed.by_majority((1, 1), &[[1, 2].into()], |ack| ack.sent >= at);
    let mut beat = async |option| {
        let responses = link.stream_append(stream::iter([append(0, 0, 0)]), option);
        responses.await.unwrap().next().await.unwrap().is_ok()
    };
    assert!(beat(ttl()).await);
    faults.set(&node.addr, Lane::Unary, Fault::HangIn);
    let short = || RPCOption::new(Duration::from_millis(20));
    let before = std::time::Instant::now();
    assert!(!beat(short()).await);
    let after = std::time::Instant::now();
    assert!(!since(before));
    // The response now passes, while the next heartbeats do not.
    faults.set(&node.addr, Lane::Unary, Fault::HangOut);
    timeout(SOON, async { while !beat(short()).await {} })
        .await
        .unwrap();
    assert!(since(before) && !since(after));
}

pub async fn a_late_vote_of_a_transfer_does_not_end_the_lease_of_a_newer_leader(serve: Serve) {
    // Node 1 led in term 1, and handed over to node 4. Node 3 was elected before the request of node 4 arrives.
    let last = convert::raft_log_id(log_id(1, 1, 2));
    let mut request = VoteRequest::new(candidate_vote(2, 4), Some(last));
    request.leadership_transfer_from = Some(leader_vote(1, 1));
    for newer in [leader_vote(1, 3), leader_vote(2, 3)] {
        let node = follower(2, serve).await;
        node.raft
            .append_entries(append(0, 3, 0))
            .await
            .unwrap()
            .unwrap();
        let candidate = Stranger::new(4, CLUSTER);
        let mut link = node.patient_link_from(&candidate, Lane::Unary, Tcp::default());
        let mut beat = append(3, 0, 0);
        beat.vote = newer;
        let lease_end = Instant::now() + options().election_max;
        node.raft.append_entries(beat).await.unwrap().unwrap();
        let response = link.vote(request.clone(), ttl()).await.unwrap();
        assert!(
            !response.vote_granted || Instant::now() >= lease_end,
            "{newer}"
        );
    }
}
