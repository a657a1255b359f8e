//! The proven age of a node's data, and sessions that move between nodes.

use std::time::{Duration, Instant};

use quorate_test_support::wait::PATIENCE;

use crate::nodes::{Answer, Nodes, run};

/// Returns the age that the answer proves, in milliseconds.
fn age(answer: &Answer) -> Option<u64> {
    answer
        .header("quorate-staleness")
        .strip_suffix("ms")?
        .parse()
        .ok()
}

/// Reads `target` from node `id` until the age of its data is proven.
async fn proven(nodes: &Nodes, id: u64, target: &str) -> Answer {
    let began = Instant::now();
    loop {
        let answer = nodes.get(id, target).await;
        if age(&answer).is_some() {
            return answer;
        }
        assert!(began.elapsed() < PATIENCE, "{answer:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test]
fn a_follower_proves_the_age_of_its_data() {
    run(async {
        let mut nodes = Nodes::formed(3).await;
        assert_eq!(nodes.put(1, "/v1/kv/a", &[], "0").await.status, 201);
        let leader = nodes.leader().await;
        let follower = leader % 3 + 1;
        proven(&nodes, follower, "/v1/kv/a?consistency=follower").await;
        let recent = nodes.get(follower, "/v1/kv/a?max_staleness=1h").await;
        assert_eq!(recent.header("consistency-requested"), "follower");
        assert_eq!(recent.header("quorate-served-by"), follower.to_string());
        assert!(
            age(&recent).is_some_and(|age| age <= 3_600_000),
            "{recent:?}"
        );
        for (round, target) in [
            "/v1/kv/a?max_staleness=0ms&on_stale=wait",
            "/v1/kv/a?consistency=leader&route=local",
        ]
        .iter()
        .cycle()
        .take(20)
        .enumerate()
        {
            let value = (round + 1).to_string();
            assert_eq!(nodes.put(leader, "/v1/kv/a", &[], &value).await.status, 200);
            let read = nodes.get(follower, target).await;
            assert_eq!(read.body, value, "{target}");
            assert_eq!(read.header("quorate-served-by"), follower.to_string());
            assert_eq!(read.header("consistency-effective"), "leader");
            assert_eq!(age(&read), Some(0));
        }
        let lease = "/v1/kv/a?consistency=lease&route=local";
        assert_eq!(
            nodes.get(follower, lease).await.problem(),
            (421, "not_leader".to_owned())
        );
        assert_eq!(nodes.get(leader, lease).await.status, 200);

        nodes.stop(leader).await;
        nodes.stop(6 - leader - follower).await;
        let stale = "/v1/kv/a?consistency=follower";
        let first = nodes.get(follower, stale).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        let second = nodes.get(follower, stale).await;
        assert!(
            age(&second) >= age(&first).map(|age| age + 50),
            "{first:?} {second:?}"
        );
        let exceeded = (412, "staleness_bound_exceeded".to_owned());
        for target in [
            "max_staleness=20ms&on_stale=error",
            "max_staleness=20ms&on_stale=wait&timeout=100ms",
        ] {
            let refused = nodes.get(follower, &format!("/v1/kv/a?{target}")).await;
            assert_eq!(refused.problem(), exceeded, "{target}");
        }
        let unconfirmed = (504, "read_timeout".to_owned());
        for target in ["kv-watch?timeout=100ms", "kv/a?route=local&timeout=100ms"] {
            let refused = nodes.get(follower, &format!("/v1/{target}")).await;
            assert_eq!(refused.problem(), unconfirmed, "{target}");
        }
        assert_eq!(
            nodes
                .get(follower, "/v1/kv/a?max_staleness=1h")
                .await
                .status,
            200
        );
        nodes.end().await;
    });
}

#[test]
fn a_node_whose_data_is_too_old_forwards_the_read() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let leader = nodes.leader().await;
        assert_eq!(nodes.put(leader, "/v1/kv/a", &[], "1").await.status, 201);
        // No state is younger than the question for its age.
        let target = "/v1/kv/a?max_staleness=0ms&on_stale=forward";
        let read = nodes.get(leader % 3 + 1, target).await;
        assert_eq!((read.status, &*read.body), (200, &b"1"[..]));
        assert_eq!(read.header("quorate-served-by"), leader.to_string());
        assert_eq!(read.header("consistency-requested"), "follower");
        assert_eq!(read.header("consistency-effective"), "leader");
        nodes.end().await;
    });
}

#[test]
fn a_session_sees_its_own_writes_on_every_node_and_never_goes_back() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let mut token = String::new();
        for round in 0..60_u64 {
            let value = round.to_string();
            let session: &[_] = &[("quorate-session", &*token)];
            let session = if round == 0 { &[] } else { session };
            let written = nodes.put(round % 3 + 1, "/v1/kv/a", session, &value).await;
            assert!(written.status < 300, "{written:?}");
            token = written.header("quorate-session").to_owned();
            let reader = (round / 3) % 3 + 1;
            let session = [("quorate-session", &*token)];
            let read = nodes
                .ask(reader, "GET", "/v1/kv/a?consistency=follower", &session, "")
                .await;
            assert_eq!(read.body, value, "round {round}, node {reader}");
            let index = written.header("quorate-index");
            let target = format!("/v1/kv/a?consistency=follower&min_index={index}");
            assert_eq!(nodes.get(round % 3 + 1, &target).await.body, value);
            token = read.header("quorate-session").to_owned();
        }
        nodes.end().await;
    });
}

#[test]
fn a_log_index_that_was_never_reached_is_refused() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let refused = (412, "index_not_reached".to_owned());
        for id in 1..=3 {
            for target in [
                "on_stale=error",
                "on_stale=forward",
                "on_stale=auto&consistency=follower",
                "consistency=lease",
            ] {
                let target = format!("/v1/ledgers?min_index=1000000&{target}");
                assert_eq!(
                    nodes.get(id, &target).await.problem(),
                    refused,
                    "{id} {target}"
                );
            }
        }
        // A session that has seen more than a node has applied is not served from the state of that node.
        let seen = nodes.get(1, "/v1/ledgers").await;
        let (history, _) = seen.header("quorate-session").rsplit_once('.').unwrap();
        let session = [("quorate-session", &*format!("{history}.1000000"))];
        let target = "/v1/ledgers?consistency=follower&on_stale=error";
        for id in 1..=3 {
            let answer = nodes.ask(id, "GET", target, &session, "").await;
            assert_eq!(answer.problem(), refused, "node {id}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_session_of_another_history_ends() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let token = nodes
            .get(1, "/v1/ledgers")
            .await
            .header("quorate-session")
            .to_owned();
        let parts: Vec<&str> = token.split('.').collect();
        let ask = async |token: &str| {
            let session = [("quorate-session", token)];
            let read = nodes.ask(1, "GET", "/v1/ledgers", &session, "").await;
            let written = nodes.put(1, "/v1/kv/a", &session, "1").await;
            assert_eq!(read.problem(), written.problem(), "{token}");
            read.problem()
        };
        let changed = (410, "history_changed".to_owned());
        assert_eq!(
            ask(&format!("v1.00000000.{}.{}", parts[2], parts[3])).await,
            changed
        );
        assert_eq!(
            ask(&format!("v1.{}.0.{}", parts[1], parts[3])).await,
            changed
        );
        assert_eq!(ask(&format!("v1.{}.2.{}", parts[1], parts[3])).await.0, 503);
        assert_eq!(ask("mine").await, (400, "invalid_value".to_owned()));
        assert_eq!(
            nodes.get(1, "/v1/kv/a").await.status,
            404,
            "nothing was written"
        );
        nodes.end().await;
    });
}

#[test]
fn any_node_shows_how_far_each_member_is_behind() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let leader = nodes.leader().await;
        assert_eq!(nodes.put(leader, "/v1/kv/a", &[], "1").await.status, 201);
        let began = Instant::now();
        for id in 1..=3 {
            let seen = loop {
                let answer = nodes.get(id, "/v1/cluster/replication").await;
                assert_eq!(answer.status, 200, "{answer:?}");
                let seen = answer.json();
                let members = seen["members"].as_array().unwrap().clone();
                let is_known = |name: &str| members.iter().all(|member| !member[name].is_null());
                if is_known("staleness_ms") && is_known("applied_index") {
                    break seen;
                }
                assert!(began.elapsed() < PATIENCE, "{seen}");
                tokio::time::sleep(Duration::from_millis(20)).await;
            };
            assert_eq!(seen["leader"], leader);
            for member in seen["members"].as_array().unwrap() {
                let state = if member["id"] == leader {
                    "leader"
                } else {
                    "replicating"
                };
                assert_eq!(member["state"], state, "{seen}");
                assert!(member["lag_bytes"].is_string(), "{seen}");
                assert_eq!(
                    member["round_trip_us"].is_null(),
                    member["id"] == leader,
                    "{seen}"
                );
            }
        }
        nodes.end().await;
    });
}
