//! What every answer says of itself.

use std::sync::atomic::{AtomicBool, Ordering};

use quorate_test_support::cents;
use serde_json::json;

use crate::holds;
use crate::nodes::{Answer, Nodes, run};

#[test]
fn answers_say_who_answered_at_which_index_and_level() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let written = nodes
            .put(1, "/v1/kv/a", &[("x-request-id", "mine-7")], "1")
            .await;
        assert_eq!(written.header("x-request-id"), "mine-7");
        let url = format!("http://{}", nodes.addresses[0]);
        for (target, requested, effective) in [
            ("/v1/kv/a", "leader", "leader"),
            ("/v1/kv/a?consistency=linearizable", "leader", "leader"),
            ("/v1/kv/a?consistency=lease", "lease", ""),
            ("/v1/kv/a?consistency=follower", "follower", "follower"),
            ("/v1/kv/a?consistency=stale", "follower", "follower"),
            (
                "/v1/kv/a?consistency=follower-stale",
                "follower",
                "follower",
            ),
        ] {
            let read = nodes.get(1, target).await;
            assert_eq!(read.status, 200, "{target}: {read:?}");
            assert_eq!(read.header("consistency-requested"), requested);
            if !effective.is_empty() {
                assert_eq!(read.header("consistency-effective"), effective);
            }
            for (name, value) in [
                ("quorate-node", "1"),
                ("quorate-role", "leader"),
                ("quorate-served-by", "1"),
                ("quorate-leader", "1"),
                ("quorate-leader-url", url.as_str()),
            ] {
                assert_eq!(read.header(name), value, "{target} {name}");
            }
            let number = |name: &str| read.header(name).parse::<u64>().expect("a number");
            assert!(number("quorate-term") > 0);
            assert_eq!(
                read.header("quorate-index"),
                written.header("quorate-index")
            );
            assert!(number("quorate-applied-index") >= number("quorate-index"));
            assert!(number("quorate-commit-index") >= number("quorate-applied-index"));
            let staleness = read.header("quorate-staleness");
            assert!(
                staleness == "unknown" || staleness.ends_with("ms"),
                "{staleness}"
            );
            assert!(!read.header("x-request-id").is_empty());
        }
        let header = [("quorate-consistency", "stale")];
        let read = nodes.ask(1, "GET", "/v1/kv/a", &header, "").await;
        assert_eq!(read.header("consistency-requested"), "follower");
        let read = nodes
            .ask(1, "GET", "/v1/kv/a?consistency=leader", &header, "")
            .await;
        assert_eq!(read.header("consistency-requested"), "leader");
        let strange = [("x-request-id", "a b")];
        let read = nodes.ask(1, "GET", "/v1/kv/a", &strange, "").await;
        assert_ne!(read.header("x-request-id"), "a b");
        nodes.end().await;
    });
}

#[test]
fn any_node_answers_and_says_who_did_the_work() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let leader = nodes.leader().await;
        for id in 1..=3 {
            let target = format!("/v1/kv/from-{id}");
            let written = nodes
                .put(id, &target, &[("x-request-id", "mine")], "v")
                .await;
            assert_eq!(written.status, 201, "{written:?}");
            assert_eq!(written.header("x-request-id"), "mine");
            assert_eq!(written.header("quorate-node"), id.to_string());
            assert_eq!(written.header("quorate-served-by"), leader.to_string());
            for level in ["leader", "lease"] {
                let read = nodes
                    .get(id, &format!("{target}?consistency={level}"))
                    .await;
                assert_eq!(read.body, "v");
                assert_eq!(read.header("consistency-requested"), level);
                assert_eq!(read.header("quorate-node"), id.to_string());
                assert_eq!(read.header("quorate-served-by"), leader.to_string());
            }
            let role = if id == leader { "leader" } else { "follower" };
            assert_eq!(written.header("quorate-role"), role);
            nodes
                .wait_for(|| async {
                    let read = nodes
                        .get(id, &format!("{target}?consistency=follower"))
                        .await;
                    assert_eq!(read.header("quorate-served-by"), id.to_string());
                    read.body == "v"
                })
                .await;
            let refused = nodes.put(id, &target, &[("if-none-match", "*")], "w").await;
            assert_eq!(refused.problem(), (412, "precondition_failed".to_owned()));
            assert_eq!(refused.header("etag"), written.header("etag"));
        }
        nodes.end().await;
    });
}

#[test]
fn a_forwarded_request_goes_no_further() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let leader = nodes.leader().await;
        let forwarded = [("quorate-forwarded", "1")];
        for id in 1..=3 {
            let answer = nodes.put(id, "/v1/kv/a", &forwarded, "v").await;
            if id == leader {
                assert!(answer.status < 300, "{answer:?}");
            } else {
                assert_eq!(answer.problem(), (503, "no_leader".to_owned()));
                assert!(!answer.header("retry-after").is_empty());
            }
        }
        nodes.end().await;
    });
}

/// Paths below `/v1` that read the state, each with something that does not exist.
const ABSENT: [&str; 7] = [
    "/v1/kv/none",
    "/v1/ledgers/none",
    "/v1/ledgers/none/trial-balance",
    "/v1/accounts/none",
    "/v1/accounts/none/transfers",
    "/v1/transfers/none",
    "/v1/idempotency/none",
];

#[test]
fn missing_keys_are_dated_like_existing_ones() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let written = nodes.put(1, "/v1/kv/a", &[], "1").await;
        let written: u64 = written.header("quorate-index").parse().unwrap();
        for path in ABSENT {
            for level in ["follower", "leader"] {
                let target = format!("{path}?consistency={level}");
                let absent = nodes.get(1, &target).await;
                assert_eq!(absent.problem().0, 404, "{target}");
                let index = absent.header("quorate-index").parse::<u64>();
                assert!(index.expect("an index") >= written, "{target}");
                assert_eq!(absent.header("consistency-requested"), level);
                assert_eq!(absent.header("consistency-effective"), level);
                assert!(!absent.header("quorate-staleness").is_empty(), "{target}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_cache_asks_again_each_time() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let put = nodes.put(1, "/v1/kv/a", &[], "1").await;
        assert_eq!(put.header("cache-control"), "no-store");
        for target in ["/v1/kv/none", "/v1/kv", "/v1/cluster", "/readyz", "/x"] {
            let answer = nodes.get(1, target).await;
            assert_eq!(answer.header("cache-control"), "no-store", "{target}");
        }
        let json = [("accept", "application/json")];
        let value = nodes.get(1, "/v1/kv/a").await;
        let record = nodes.ask(1, "GET", "/v1/kv/a", &json, "").await;
        assert_ne!(value.header("etag"), record.header("etag"));
        for (answer, accept) in [(&value, &[][..]), (&record, &json)] {
            assert_eq!(answer.header("cache-control"), "no-cache");
            assert_eq!(answer.header("vary"), "Accept");
            let known = [accept, &[("if-none-match", answer.header("etag"))][..]].concat();
            let same = nodes.ask(1, "GET", "/v1/kv/a", &known, "").await;
            assert_eq!((same.status, same.header("content-type")), (304, ""));
            for name in ["etag", "cache-control", "vary"] {
                assert_eq!(same.header(name), answer.header(name), "{name}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn an_answer_over_http_1_0_says_where_it_ends() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        nodes.post(1, "/v1/ledgers", &ledger).await;
        for id in ["a", "b"] {
            let account = json!({ "id": id, "ledger": "usd" });
            nodes.post(1, "/v1/accounts", &account).await;
        }
        let transfers: Vec<_> = (0..2500)
            .map(|n| json!({ "id": format!("t{n}"), "debit_account": "a", "credit_account": "b", "amount": cents(n + 1) }))
            .collect();
        let posted = nodes
            .post(1, "/v1/transfers/batch", &json!({ "transfers": transfers }))
            .await;
        assert_eq!(posted.status, 200, "{posted:?}");
        for media in ["text/csv", "application/x-ndjson"] {
            let accept = [("accept", media)];
            let path = "/v1/accounts/a/transfers";
            let whole = nodes.ask(1, "GET", path, &accept, "").await;
            for id in 1..=3 {
                let request = format!("GET {path} HTTP/1.0\r\naccept: {media}\r\n\r\n");
                let answer = nodes.raw(id, &request).await;
                let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
                let length = format!("content-length: {}", whole.body.len());
                assert!(head.contains(&length), "{media} from {id}: {head}");
                assert_eq!(body.as_bytes(), whole.body, "{media} from {id}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_list_of_open_holds_over_http_1_0_is_whole_although_they_change() {
    run(async {
        let nodes = holds::opened(1).await;
        let path = "/v1/transfers?account=alice&status=held";
        let request = format!("GET {path} HTTP/1.0\r\naccept: application/x-ndjson\r\n\r\n");
        let is_read = AtomicBool::new(false);
        let change = async {
            let mut number = 0;
            while !is_read.load(Ordering::Relaxed) {
                number += 1;
                let hold = holds::hold(&format!("h{number}"), "1");
                assert_eq!(holds::send(&nodes, &hold).await.status, 201);
                let void = json!({ "id": format!("v{number}"), "kind": "void", "of": hold["id"] });
                assert_eq!(holds::send(&nodes, &void).await.status, 201);
            }
        };
        let read = async {
            for _ in 0..300 {
                let answer = nodes.raw(1, &request).await;
                let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
                let length = format!("content-length: {}\r\n", body.len());
                assert!(format!("{head}\r\n").contains(&length), "{answer}");
            }
            is_read.store(true, Ordering::Relaxed);
        };
        tokio::join!(change, read);
        // The length of a longer list would be known only after it was read.
        let holds: Vec<_> = (0..=1000)
            .map(|number| holds::hold(&format!("many{number}"), "1"))
            .collect();
        let batch = json!({ "transfers": holds });
        assert_eq!(
            nodes.post(1, "/v1/transfers/batch", &batch).await.status,
            200
        );
        let refused = nodes.raw(1, &request).await;
        assert!(
            refused.contains(" 400 ") && refused.contains("use HTTP/1.1"),
            "{refused}"
        );
        nodes.end().await;
    });
}

#[test]
fn a_head_through_another_node_has_the_length_of_the_value() {
    run(async {
        let nodes = Nodes::formed(3).await;
        nodes.put(1, "/v1/kv/a", &[], "four").await;
        for id in 1..=3 {
            let head = nodes.ask(id, "HEAD", "/v1/kv/a", &[], "").await;
            assert_eq!(head.header("content-length"), "4", "node {id}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_request_names_one_host_and_may_be_about_the_whole_server() {
    run(async {
        let nodes = Nodes::formed(1).await;
        for (head, status) in [
            ("GET /livez HTTP/1.1\r\nhost: a.example:1", 200),
            ("GET /livez HTTP/1.0", 200),
            // How some proxies look whether a server runs.
            ("OPTIONS * HTTP/1.1\r\nhost: a", 204),
            ("OPTIONS / HTTP/1.0", 204),
            ("GET /livez HTTP/1.1", 400),
            ("GET /livez HTTP/1.1\r\nhost: a\r\nhost: b", 400),
            ("GET /livez HTTP/1.1\r\nhost: a/b", 400),
        ] {
            let request = format!("{head}\r\nconnection: close\r\n\r\n");
            let answer = nodes.raw(1, &request).await;
            let code = answer.split(' ').nth(1).unwrap_or_default();
            assert_eq!(code, status.to_string(), "{head}: {answer}");
        }
        nodes.end().await;
    });
}

#[test]
fn an_accept_header_that_java_sends_is_understood() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let java = "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2";
        let accept = [("accept", java)];
        assert_eq!(nodes.put(1, "/v1/kv/a", &accept, "1").await.status, 201);
        for target in ["/v1/kv/a", "/readyz", "/v1/accounts"] {
            let answer = nodes.ask(1, "GET", target, &accept, "").await;
            assert_eq!(answer.status, 200, "{target}");
        }
        nodes.end().await;
    });
}

#[test]
fn each_stage_of_a_forwarded_request_has_a_name_of_its_own() {
    run(async {
        let nodes = Nodes::formed(3).await;
        for id in 1..=3 {
            for answer in [
                nodes.put(id, "/v1/kv/a", &[], "v").await,
                nodes.get(id, "/v1/kv/a").await,
            ] {
                let timing = answer.header("server-timing");
                let stages = timing.split(", ").map(|stage| stage.split(';').next());
                let mut stages: Vec<_> = stages.collect();
                let count = stages.len();
                stages.sort_unstable();
                stages.dedup();
                assert_eq!(stages.len(), count, "{timing}");
                assert!(stages.contains(&Some("total")), "{timing}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_page_is_found_with_a_slash_at_its_end() {
    run(async {
        let nodes = Nodes::start(1).await;
        for page in ["console", "docs"] {
            let moved = nodes.get(1, &format!("/{page}/")).await;
            assert_eq!(moved.status, 308);
            // A proxy may serve the node below another path.
            assert_eq!(moved.header("location"), format!("../{page}"));
        }
        for other in ["/v1/kv/", "/livez/", "//"] {
            assert_eq!(nodes.get(1, other).await.status, 404, "{other}");
        }
        assert_eq!(nodes.put(1, "/docs/", &[], "").await.status, 404);
        nodes.end().await;
    });
}

// The pages for the browser: which sites may read the answers of a node, and what a page may do.

async fn from_site(nodes: &Nodes, method: &str, target: &str, site: &str) -> Answer {
    let headers = [
        ("origin", site),
        ("access-control-request-method", "PUT"),
        (
            "access-control-request-headers",
            "authorization,content-type",
        ),
    ];
    nodes.ask(2, method, target, &headers, "").await
}

#[test]
fn only_pages_of_the_members_may_read_the_answers() {
    run(async {
        let nodes = Nodes::formed(2).await;
        let members = nodes.get(1, "/v1/cluster").await.json();
        let member = members["members"][0]["client_url"].as_str().unwrap();
        // The second answer comes from the leader, which also adds the headers.
        for (method, target) in [("OPTIONS", "/v1/kv/a"), ("GET", "/v1/ledgers")] {
            let answer = from_site(&nodes, method, target, member).await;
            assert!(answer.status < 300, "{answer:?}");
            let all = |name| answer.headers.get_all(name).iter().collect::<Vec<_>>();
            assert_eq!(all("access-control-allow-origin"), [member]);
            assert_eq!(
                answer.header("access-control-allow-headers"),
                "*, authorization"
            );
            assert!(all("vary").iter().any(|value| *value == "Origin"));
        }
        for other in [
            "https://example.com",
            "null",
            &member.replace("http:", "https:"),
        ] {
            let answer = from_site(&nodes, "GET", "/v1/ledgers", other).await;
            assert_eq!(
                answer.headers.get("access-control-allow-origin"),
                None,
                "{other}"
            );
        }
        nodes.end().await;
    });
}

#[test]
fn a_page_runs_only_scripts_of_its_node() {
    run(async {
        let nodes = Nodes::formed(1).await;
        for page in ["/console", "/docs"] {
            let answer = nodes.get(1, page).await;
            let policy = answer.header("content-security-policy");
            assert!(
                policy.starts_with("default-src 'none'; script-src 'self';"),
                "{policy}"
            );
            assert!(!policy.contains("unsafe"), "{policy}");
            let text = String::from_utf8(answer.body.to_vec()).unwrap();
            let files = text
                .split(['"', '\''])
                .filter(|part| part.starts_with("console/"));
            let files: Vec<_> = files.collect();
            assert!(files.len() >= 2, "{text}");
            for file in files {
                assert_eq!(
                    nodes.get(1, &format!("/{file}")).await.status,
                    200,
                    "{file}"
                );
            }
        }
        nodes.end().await;
    });
}
