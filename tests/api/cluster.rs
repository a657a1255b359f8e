//! Forming a cluster, and the probes around it.

use std::cell::Cell;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use quorate_client::{Client, SendError};
use serde_json::json;

use crate::nodes::{Nodes, certify, patient, patient_hand_over, run, short_timers};

#[test]
fn a_node_of_no_cluster_is_alive_and_not_ready() {
    run(async {
        let nodes = Nodes::start_with(1, short_timers).await;
        assert_eq!(nodes.get(1, "/livez").await.status, 200);
        let ready = nodes.get(1, "/readyz").await;
        assert_eq!(ready.status, 503);
        let lines = String::from_utf8(ready.body.to_vec()).unwrap();
        assert!(
            lines.contains("[+]core ok") && lines.contains("[-]member"),
            "{lines}"
        );
        let alone = nodes.get(1, "/readyz?exclude=member,leader").await;
        let lines = String::from_utf8(alone.body.to_vec()).unwrap();
        assert!(lines.contains("[+]core ok"), "{lines}");
        assert!(
            !lines.contains("member") && !lines.contains("leader"),
            "{lines}"
        );
        assert_eq!(alone.status == 200, !lines.contains("[-]"), "{lines}");
        let balanced = nodes.get(1, "/readyz?exclude=shared").await;
        assert_eq!(balanced.status, 503, "a node without a cluster");
        let unknown = nodes.get(1, "/readyz?exclude=core").await;
        assert_eq!(unknown.problem(), (400, "invalid_value".to_owned()));
        let version = nodes.get(1, "/version").await.json();
        assert_eq!(version["version"], env!("CARGO_PKG_VERSION"));
        for answer in [
            nodes.put(1, "/v1/kv/a", &[], "1").await,
            nodes.get(1, "/v1/kv/a").await,
            nodes.get(1, "/v1/kv/a?consistency=lease").await,
        ] {
            assert_eq!(answer.problem().0, 503, "{answer:?}");
            assert_eq!(answer.json()["retryable"], true);
            assert!(!answer.header("retry-after").is_empty());
        }
        let cluster = nodes.get(1, "/v1/cluster").await;
        assert_eq!(
            (cluster.status, &cluster.json()["members"]),
            (200, &json!([]))
        );

        let unknown = nodes.put(1, "/v1/kv/a?timeout=200ms", &[], "1").await;
        assert_eq!(unknown.json()["outcome"], "not_applied");
        nodes.end().await;
    });
}

#[test]
fn every_node_says_whether_the_states_are_the_same() {
    run(async {
        let nodes = Nodes::formed(3).await;
        assert_eq!(nodes.put(1, "/v1/kv/a", &[], "1").await.status, 201);
        for id in 1..=3 {
            // A member that answers too late is unknown in that comparison, even if it agreed in the one before.
            let last = Cell::new((serde_json::Value::Null, String::new()));
            let all_agree = || async {
                let seen = nodes.get(id, "/v1/cluster/consistency").await.json();
                assert_ne!(seen["agree"], false, "{seen}");
                let metrics = nodes.get(id, "/metrics").await;
                let text = String::from_utf8(metrics.body.to_vec()).unwrap();
                let agree = seen["agree"] == true
                    && text.contains("quorate_consistency_nodes{agreement=\"agrees\"} 3");
                last.set((seen, text));
                agree
            };
            nodes.wait_for(all_agree).await;
            let (seen, text) = last.take();
            let of = |id: usize| &seen["nodes"][id - 1];
            assert_eq!(of(3)["agreement"], "agrees");
            assert_eq!(of(3)["digest"].as_str().unwrap().len(), 64);
            assert_eq!(seen["disputed"], serde_json::Value::Null);
            let checks = "quorate_state_hash_checks_total{result=\"agrees\"} ";
            let agreed = text.lines().find_map(|line| line.strip_prefix(checks));
            assert!(agreed.is_some_and(|count| count != "0"), "{text}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_cluster_is_formed_once() {
    run(async {
        let nodes = Nodes::start(3).await;
        let members = nodes.members();
        let formed = nodes.post(1, "/v1/cluster/init", &members).await;
        assert_eq!(
            (formed.status, &formed.json()["result"]),
            (201, &json!("formed"))
        );
        for id in 1..=3 {
            let again = nodes.post(id, "/v1/cluster/init", &members).await;
            assert_eq!(
                (again.status, &again.json()["result"]),
                (200, &json!("exists")),
                "{again:?}"
            );
        }
        let mut fewer = members.clone();
        fewer["members"].as_array_mut().unwrap().pop();
        let other = nodes.post(1, "/v1/cluster/init", &fewer).await;
        assert_eq!(other.problem(), (409, "already_initialized".to_owned()));
        nodes.wait_ready().await;

        let leader = nodes.leader().await;
        let cluster = nodes.get(leader, "/v1/cluster").await.json();
        assert_eq!(
            (&cluster["node"], &cluster["quorum"]),
            (&json!(leader), &json!(2))
        );
        assert_eq!(cluster["members"].as_array().unwrap().len(), 3);
        for member in cluster["members"].as_array().unwrap() {
            assert_eq!(member["role"], "voter");
        }
        assert!(cluster["cluster_id"].is_string());
        nodes.end().await;
    });
}

#[test]
fn a_cluster_is_not_formed_with_a_member_that_is_not_there() {
    run(async {
        let nodes = Nodes::start(1).await;
        let mut members = nodes.members();
        let nobody =
            json!({ "id": 2, "peer_addr": "127.0.0.1:1", "client_url": "http://127.0.0.1:1" });
        members["members"].as_array_mut().unwrap().push(nobody);
        let refused = nodes.post(1, "/v1/cluster/init", &members).await;
        assert_eq!(refused.problem(), (422, "peer_unreachable".to_owned()));
        assert_eq!(refused.json()["retryable"], true);
        let alone = nodes.post(1, "/v1/cluster/init", &nodes.members()).await;
        assert_eq!(alone.status, 201, "nothing was left behind: {alone:?}");
        nodes.end().await;
    });
}

#[test]
fn leadership_moves_to_the_node_that_is_named_whoever_is_asked() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let path = "/v1/cluster/leader/transfer";
        for via in 1..=3 {
            let leader = nodes.leader().await;
            let heir = leader % 3 + 1;
            nodes.put(via, "/v1/kv/a", &[], "1").await;
            let mut moved = nodes.post(via, path, &json!({ "to": heir })).await;
            // A leader that was just elected may not have heard of everyone yet.
            while moved.status == 409 {
                assert_eq!(moved.problem().1, "no_heir");
                moved = nodes.post(via, path, &json!({ "to": heir })).await;
            }
            assert_eq!(moved.status, 200, "{moved:?}");
            assert_eq!(
                (&moved.json()["result"], &moved.json()["leader"]),
                (&json!("moved"), &json!(heir))
            );
            nodes
                .wait_for(|| async { nodes.leader().await == heir })
                .await;
            let again = nodes.post(heir, path, &json!({ "to": heir })).await;
            assert_eq!(again.json()["result"], "unchanged", "{again:?}");
            assert_eq!(again.json()["term"], moved.json()["term"]);
        }
        let leader = nodes.leader().await;
        nodes.put(leader, "/v1/kv/a", &[], "2").await;
        let mut any = nodes.post(leader, path, &json!({})).await;
        while any.status == 409 {
            any = nodes.post(leader, path, &json!({})).await;
        }
        assert_eq!(any.json()["result"], "moved", "{any:?}");
        assert_ne!(any.json()["leader"], leader);
        nodes.end().await;
    });
}

#[test]
fn leadership_stays_where_nobody_can_take_it_over() {
    run(async {
        let mut nodes = Nodes::formed(3).await;
        let path = "/v1/cluster/leader/transfer";
        let leader = nodes.leader().await;
        let stranger = nodes.post(leader, path, &json!({ "to": 9 })).await;
        assert_eq!(stranger.problem(), (422, "member_not_found".to_owned()));
        let typo = nodes.post(leader, path, &json!({ "node": 2 })).await;
        assert_eq!(typo.problem(), (400, "unknown_field".to_owned()));
        let gone = leader % 3 + 1;
        nodes.stop(gone).await;
        nodes
            .wait_for(|| async {
                let refused = nodes.post(leader, path, &json!({ "to": gone })).await;
                // Right after it stopped it counts as one that answered lately; asking it then only costs an election.
                refused.status == 409 && refused.problem().1 == "no_heir"
            })
            .await;
        nodes
            .wait_for(|| async { nodes.put(leader, "/v1/kv/a", &[], "1").await.status < 300 })
            .await;
        nodes.end().await;
    });
}

#[test]
fn a_cluster_is_formed_within_the_deadline_of_the_request() {
    run(async {
        let nodes = Nodes::start_with(1, short_timers).await;
        // It takes connections and says nothing.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let silent = silent.local_addr().unwrap().to_string();
        let mut members = nodes.members();
        let member = json!({ "id": 2, "peer_addr": silent, "client_url": "http://127.0.0.1:1" });
        members["members"].as_array_mut().unwrap().push(member);
        let headers = [
            ("content-type", "application/json"),
            ("quorate-timeout", "1ms"),
        ];
        let late = nodes
            .ask(1, "POST", "/v1/cluster/init", &headers, members.to_string())
            .await;
        // Long before the default deadline, the member would count as unreachable.
        assert_eq!(late.problem(), (504, "commit_timeout".to_owned()));
        nodes.end().await;
    });
}

#[test]
fn a_longer_deadline_than_the_longest_one_is_reduced() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| {
            config.requests.timeout_default = Duration::from_secs(58);
            config.requests.timeout_max = Duration::from_secs(59);
        })
        .await;
        let client = Client::new(&nodes.addresses, patient()).unwrap();
        let put = quorate_client::kv::Put::new("a", "1");
        client.put(&put).await.expect("it is written");
        let read = nodes.get(1, "/v1/kv/a?timeout=1h").await;
        assert_eq!(read.body, "1");
        let document = nodes.get(1, "/openapi.json").await;
        let text = String::from_utf8(document.body.to_vec()).unwrap();
        assert!(text.contains("The longest one is 59s"), "{text}");
        nodes.end().await;
    });
}

#[test]
fn a_certificate_that_expires_soon_is_a_warning() {
    run(async {
        let certs = tempfile::tempdir().unwrap();
        let nodes = Nodes::formed_with(2, |config| {
            let days = if config.node_id == 1 { 13 } else { 99 };
            certify(config, certs.path(), days);
        })
        .await;
        let seen = nodes.get(1, "/v1/cluster").await.json();
        let warning = seen["warnings"][0].as_str().expect("a warning").to_owned();
        assert!(warning.contains("node-1.pem expires on 20"), "{warning}");
        assert!(warning.contains("`quorate certs`"), "{warning}");
        let seen = nodes.get(2, "/v1/cluster").await.json();
        assert_eq!(seen["warnings"], json!([]));
        nodes.end().await;
    });
}

// Stopping a node in good order.

/// Writes to a key through every node in turn until told to stop, as a client would that may never send twice: only what was
/// certainly not applied is asked of the next node. Gives how many writes there were.
async fn write(nodes: &Nodes, client: u64, done: &AtomicBool, gone: &AtomicU64) -> u64 {
    let mut writes = 0;
    let mut id = client % 3 + 1;
    while !done.load(Ordering::SeqCst) {
        let value = writes.to_string();
        let target = format!("/v1/kv/client-{client}");
        loop {
            let sent = nodes
                .try_ask(id, "PUT", &target, &[], Bytes::from(value.clone()))
                .await;
            match sent {
                Ok(answer) if answer.status < 300 => break,
                Ok(answer) => {
                    assert_eq!(answer.json()["outcome"], "not_applied", "{answer:?}");
                }
                Err(SendError::NotSent(_)) => {}
                Err(SendError::NoAnswer(why)) => panic!("write {writes} of {client}: {why}"),
            }
            id = id % 3 + 1;
            if id == gone.load(Ordering::SeqCst) {
                id = id % 3 + 1;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        writes += 1;
    }
    writes
}

#[test]
fn no_request_fails_while_the_leader_stops() {
    run(async {
        let mut nodes = Nodes::formed_with(3, patient_hand_over).await;
        let leader = nodes.leader().await;
        let place = usize::try_from(leader).unwrap() - 1;
        let node = nodes.nodes[place].take().unwrap();
        let nodes = Arc::new(nodes);
        let (done, gone) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU64::new(0)),
        );
        let clients: Vec<_> = (0..8)
            .map(|client| {
                let (nodes, done, gone) = (nodes.clone(), done.clone(), gone.clone());
                tokio::spawn(async move { write(&nodes, client, &done, &gone).await })
            })
            .collect();
        let written = || async { nodes.get(leader % 3 + 1, "/v1/kv/client-0").await.status == 200 };
        nodes.wait_for(written).await;
        node.stop().await.expect("it stops");
        gone.store(leader, Ordering::SeqCst);
        let successor = nodes.leader().await;
        assert_ne!(successor, leader);
        done.store(true, Ordering::SeqCst);
        let mut total = 0;
        for (client, task) in clients.into_iter().enumerate() {
            let writes = task.await.expect("no write failed");
            assert!(writes > 0);
            total += writes;
            let last = nodes
                .get(successor, &format!("/v1/kv/client-{client}"))
                .await;
            assert_eq!(last.body, (writes - 1).to_string(), "client {client}");
            assert_eq!(
                last.header("kv-version"),
                writes.to_string(),
                "client {client}"
            );
        }
        println!("{total} writes");
        let nodes = Arc::into_inner(nodes).expect("the clients are done");
        nodes.end().await;
    });
}
