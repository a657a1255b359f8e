//! What is believed of a node that is to be added, by a leader that asks it.

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::entry;

use crate::core::{Changed, MemberChange, MemberError};
use crate::handle::RaftHandle;
use crate::health::PeerHealth;
use crate::members::Members;
use crate::network::unary::UnaryCall;
use crate::tests::cluster::{Cluster, soon};
use crate::tests::net;
use crate::wire::{
    AboutYou, AdoptResponse, Call, HelloResponse, PROTOCOL, PeerResponse, Segments, rare,
};

const NEW: u64 = 9;

fn add() -> MemberChange {
    let member = net::member(NEW);
    MemberChange::Add { id: NEW, member }
}

/// What a new node says of itself.
fn new_node() -> HelloResponse {
    HelloResponse {
        protocol: PROTOCOL,
        node_id: NEW,
        node_uuid: "9".repeat(32),
        cluster_id: None,
        pristine: true,
        me: net::member(NEW),
        about_you: AboutYou::Unknown,
    }
}

/// Whoever is asked says `hello`, and agrees to everything; before that, `handle` removes node 4, if one is given.
fn says(hello: HelloResponse, handle: Option<RaftHandle>) -> UnaryCall {
    Arc::new(move |_, call, _| {
        let (hello, handle) = (hello.clone(), handle.clone());
        Box::pin(async move {
            let response = match call {
                Call::Hello => postcard::to_stdvec(&hello),
                Call::Adopt => {
                    if let Some(handle) = handle {
                        let gone = MemberChange::Remove {
                            id: 4,
                            force: false,
                        };
                        handle.change_members(gone, soon()).await.unwrap();
                    }
                    postcard::to_stdvec(&AdoptResponse::Adopted)
                }
                Call::ClusterVersion => {
                    let mut out = Segments::default();
                    let level = PeerResponse::Rare(rare::encode(&entry::CLUSTER_VERSION).into());
                    level.encode(0, PeerHealth::healthy().signs(), &mut out);
                    return Ok(out.into_bytes());
                }
                other => panic!("{other:?}"),
            };
            Ok(Bytes::from(response.unwrap()))
        })
    })
}

/// Changes members as node `id` does, but asks through `call`.
fn asking(cluster: &Cluster, id: u64, call: UnaryCall) -> Members {
    let node = &cluster.nodes[&id];
    let hand_over = node.handle.node.hand_over.clone();
    let raft = node.raft().clone();
    Members::new(
        node.context.clone(),
        Arc::new(node.state().clone()),
        raft,
        call,
        hand_over,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_must_be_the_expected_node_and_free_to_join() {
    let cluster = Cluster::without_elections().await;
    let leader = cluster.leader().await;
    let other_node = HelloResponse {
        node_id: 8,
        ..new_node()
    };
    let other_version = HelloResponse {
        protocol: PROTOCOL + 1,
        ..new_node()
    };
    let other_cluster = HelloResponse {
        cluster_id: Some("8".repeat(32)),
        pristine: false,
        ..new_node()
    };
    for hello in [other_node, other_version] {
        let members = asking(&cluster, leader, says(hello, None));
        let why = members.change(add(), soon()).await.unwrap_err();
        assert!(matches!(why, MemberError::PeerUnreachable(_)), "{why}");
    }
    let members = asking(&cluster, leader, says(other_cluster, None));
    let why = members.change(add(), soon()).await.unwrap_err();
    assert!(matches!(why, MemberError::PeerInOtherCluster(_)), "{why}");
    assert_eq!(cluster.handle(leader).status().members.len(), 3);
    let members = asking(&cluster, leader, says(new_node(), None));
    let added = members.change(add(), soon()).await;
    assert!(matches!(added, Ok(Changed::Now(_))));
    let members = cluster.handle(leader).status().members;
    assert_eq!(members[3].member.uuid, new_node().node_uuid);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_planned_for_other_members_is_not_made() {
    let mut cluster = Cluster::without_elections().await;
    cluster.start(4).await;
    let leader = cluster.leader().await;
    let joining = MemberChange::Add {
        id: 4,
        member: net::member(4),
    };
    let handle = cluster.handle(leader).clone();
    handle.change_members(joining, soon()).await.unwrap();
    let members = asking(&cluster, leader, says(new_node(), Some(handle.clone())));
    let why = members.change(add(), soon()).await.unwrap_err();
    assert!(
        matches!(&why, MemberError::InProgress(why) if why.contains("in the meantime")),
        "{why}"
    );
    let left = handle.status().members;
    let left: Vec<u64> = left.iter().map(|member| member.id).collect();
    assert_eq!(left, [1, 2, 3]);
}
