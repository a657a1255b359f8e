//! The description of the API, held against the API. Each request here also passes the check in `described.rs`.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::nodes::{Nodes, run};

const METHODS: [&str; 6] = ["GET", "HEAD", "POST", "PUT", "DELETE", "PATCH"];

/// The document, and every path with its operations.
async fn document(nodes: &Nodes) -> (Value, Vec<(String, Map<String, Value>)>) {
    let answer = nodes.get(1, "/openapi.json").await;
    assert_eq!(answer.header("content-type"), "application/json");
    let document = answer.json();
    let paths = document["paths"].as_object().expect("paths");
    let paths = paths
        .iter()
        .map(|(path, item)| (path.clone(), item.as_object().expect("an item").clone()))
        .collect();
    (document, paths)
}

/// A path with something in place of its parameter.
fn filled(path: &str) -> String {
    path.replace("{id}", "some:id")
        .replace("{key}", "some/key")
        .replace("{number}", "1")
        .replace("{code}", "internal")
        .replace("{file}", "app.js")
}

#[test]
fn every_path_takes_the_methods_that_are_described_and_no_other() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let (document, paths) = document(&nodes).await;
        for (path, mut operations) in paths {
            // `batch` is also a valid id.
            if let Some(list) = path.strip_suffix("/batch") {
                let of_id = &document["paths"][format!("{list}/{{id}}")];
                operations.extend(of_id.as_object().expect("an item").clone());
            }
            let target = filled(&path);
            let mut allowed = BTreeSet::from(["OPTIONS".to_owned()]);
            for method in METHODS {
                let what = format!("{method} {path}");
                let answer = nodes.ask(1, method, &target, &[], "").await;
                // HEAD stands for GET without the body.
                let described = method.to_lowercase().replace("head", "get");
                if operations.contains_key(&described) {
                    allowed.insert(method.to_owned());
                    if answer.status == 404 && method != "HEAD" {
                        assert_ne!(answer.problem().1, "not_found", "{what}");
                    }
                } else if method == "HEAD" {
                    assert_eq!(answer.status, 405, "{what}");
                } else {
                    assert_eq!(
                        answer.problem(),
                        (405, "method_not_allowed".to_owned()),
                        "{what}"
                    );
                }
            }
            let options = nodes.ask(1, "OPTIONS", &target, &[], "").await;
            assert_eq!((options.status, options.body.len()), (204, 0), "{path}");
            let listed = options.header("allow").split(',').map(str::to_owned);
            assert_eq!(listed.collect::<BTreeSet<_>>(), allowed, "{path}");
        }
        nodes.end().await;
    });
}

#[test]
fn every_example_of_a_body_is_understood() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let (_, paths) = document(&nodes).await;
        let bank = json!({ "id": "bank", "ledger": "usd" });
        let mut met = 0;
        // What later examples need comes first.
        for path in [
            "/v1/ledgers",
            "/v1/accounts",
            "/v1/transfers",
            "/v1/transfers/batch",
            "/v1/transactions",
            "/v1/transactions/batch",
            "/v1/requests",
            "/v1/kv-txn",
            "/v1/leases",
        ] {
            let operation = &paths.iter().find(|(known, _)| known == path).expect("it").1["post"];
            let example = &operation["requestBody"]["content"]["application/json"]["example"];
            if path == "/v1/transfers" {
                assert_eq!(nodes.post(1, "/v1/accounts", &bank).await.status, 201);
            }
            let answer = nodes.post(1, path, example).await;
            assert!(answer.status < 300, "{path}: {answer:?}");
            met += 1;
        }
        let bodies = paths.iter().filter(|(_, item)| {
            let content = item.get("post").map(|post| &post["requestBody"]["content"]);
            content.is_some_and(|content| content["application/json"].is_object())
        });
        // The examples that form a cluster, move its leadership and change its members name nodes that do not run. Other tests
        // send such bodies, and those about tokens, backups and upgrades.
        let others: Vec<_> = bodies.map(|(path, _)| path.as_str()).collect();
        assert_eq!(others.len(), met + 11, "{others:?}");
        nodes.end().await;
    });
}

#[test]
fn a_request_without_an_acceptable_format_is_not_carried_out() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let (_, paths) = document(&nodes).await;
        for (path, operations) in &paths {
            for method in operations.keys() {
                let method = method.to_uppercase();
                let headers = [
                    ("accept", "image/png"),
                    ("content-type", "application/json"),
                ];
                let answer = nodes.ask(1, &method, &filled(path), &headers, "{}").await;
                assert_eq!(
                    answer.problem(),
                    (406, "not_acceptable".to_owned()),
                    "{method} {path}"
                );
                assert!(answer.json()["available"].is_array());
            }
        }
        assert_eq!(nodes.get(1, "/v1/kv/some/key").await.status, 404);
        let either = [("accept", "image/png, application/json;q=0.5, */*;q=0.1")];
        nodes.put(1, "/v1/kv/some/key", &either, "v").await;
        let read = nodes.ask(1, "GET", "/v1/kv/some/key", &either, "").await;
        assert_eq!(read.json()["value"], "v");
        nodes.end().await;
    });
}

#[test]
fn every_get_may_be_asked_without_the_body() {
    run(async {
        let nodes = Nodes::formed(1).await;
        nodes.put(1, "/v1/kv/some/key", &[], "value").await;
        let (_, paths) = document(&nodes).await;
        for (path, operations) in &paths {
            if !operations.contains_key("get") {
                continue;
            }
            let target = filled(path);
            let get = nodes.get(1, &target).await;
            let head = nodes.ask(1, "HEAD", &target, &[], "").await;
            assert_eq!((head.status, head.body.len()), (get.status, 0), "{path}");
            let length = head.header("content-length");
            assert!(length.is_empty() || length != "0", "{path}");
            for name in ["content-type", "etag", "quorate-index", "kv-version"] {
                assert_eq!(head.header(name), get.header(name), "{path} {name}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn the_type_of_a_problem_leads_to_its_page() {
    run(async {
        let nodes = Nodes::start(1).await;
        let problem = nodes.get(1, "/v1/kv/a?timeout=100ms").await;
        let page = nodes
            .get(1, problem.json()["type"].as_str().expect("a path"))
            .await;
        let text = String::from_utf8(page.body.to_vec()).expect("text");
        assert_eq!(page.status, 200);
        assert!(
            text.contains(problem.json()["title"].as_str().expect("a title")),
            "{text}"
        );
        let list = nodes.get(1, "/errors").await;
        let list = String::from_utf8(list.body.to_vec()).expect("text");
        for line in list.lines() {
            let code = line.split(' ').next().expect("a code");
            assert_eq!(
                nodes.get(1, &format!("/errors/{code}")).await.status,
                200,
                "{code}"
            );
        }
        let unknown = nodes.get(1, "/errors/no_such_code").await;
        assert_eq!(unknown.problem(), (404, "not_found".to_owned()));
        nodes.end().await;
    });
}

#[test]
fn a_browser_finds_the_description_of_the_api() {
    run(async {
        let nodes = Nodes::start(1).await;
        let browser = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
        let page = nodes.ask(1, "GET", "/", &[("accept", browser)], "").await;
        assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
        let text = String::from_utf8(page.body.to_vec()).expect("text");
        let links: Vec<_> = text.split("href=\"").skip(1).collect();
        for first in ["/console\"", "/docs\"", "/openapi.json\""] {
            assert!(
                links[..3].iter().any(|link| link.starts_with(first)),
                "{text}"
            );
        }
        for link in links {
            let path = link.split('"').next().expect("a path");
            let answer = nodes.get(1, path).await;
            assert!(answer.status == 200 || path == "/readyz", "{path}");
        }
        let other = nodes.get(1, "/").await.json();
        assert_eq!(other["api"], "/openapi.json");
        nodes.end().await;
    });
}
