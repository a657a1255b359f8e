//! A client URL that leads to a wrong node.

use serde_json::json;

use crate::nodes::{Nodes, run, short_timers};

/// Forms a cluster of two nodes, whose client URLs lead to the nodes of `others` with the same ids.
async fn misled_to(others: &Nodes) -> Nodes {
    let wrong = others.members();
    let url_of = |place: usize| wrong["members"][place]["client_url"].clone();
    let nodes = Nodes::start_with(2, |config| {
        short_timers(config);
        let url = url_of(usize::from(config.node_id == 2));
        config.advertise_client_url = url.as_str().map(str::to_owned);
    })
    .await;
    let mut members = nodes.members();
    for place in 0..2 {
        members["members"][place]["client_url"] = url_of(place);
    }
    let formed = nodes.post(1, "/v1/cluster/init", &members).await;
    assert_eq!(formed.status, 201, "{formed:?}");
    nodes
}

#[test]
fn another_cluster_executes_no_forwarded_write_and_passes_no_probe() {
    run(async {
        let others = Nodes::formed(2).await;
        let nodes = misled_to(&others).await;
        let is_refused = || async {
            let follower = 3 - nodes.leader().await;
            let put = nodes.put(follower, "/v1/kv/payment", &[], "v").await;
            let ready = nodes.get(follower, "/readyz").await;
            assert_eq!(others.get(1, "/v1/kv/payment").await.status, 404);
            put.status == 503
                && put.json()["detail"].to_string().contains("another cluster")
                && String::from_utf8_lossy(&ready.body).contains("cannot forward")
        };
        nodes.wait_for(is_refused).await;
        nodes.end().await;
        others.end().await;
    });
}

#[test]
fn the_leader_refuses_a_write_that_is_meant_for_another_node() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let meant_for = |id| [("quorate-forwarded", "1"), ("quorate-addressee", id)];
        let refused = nodes.put(1, "/v1/kv/a", &meant_for("2"), "v").await;
        assert_eq!(refused.problem(), (503, "no_leader".to_owned()));
        let written = nodes.put(1, "/v1/kv/a", &meant_for("1"), "v").await;
        assert_eq!(written.status, 201, "{written:?}");
        nodes.end().await;
    });
}

#[test]
fn a_member_gets_no_client_url_that_leads_to_another_cluster() {
    run(async {
        let (nodes, others) = (Nodes::formed(2).await, Nodes::formed(2).await);
        let body = json!({
            "peer_addr": nodes.members()["members"][1]["peer_addr"],
            "client_url": others.members()["members"][1]["client_url"],
        });
        let headers = [("content-type", "application/json")];
        let moving = nodes.ask(
            1,
            "PUT",
            "/v1/cluster/members/2",
            &headers,
            body.to_string(),
        );
        let detail = moving.await.json()["detail"].to_string();
        assert!(detail.contains("leads to another cluster"), "{detail}");
        nodes.end().await;
        others.end().await;
    });
}
