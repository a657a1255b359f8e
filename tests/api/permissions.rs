//! Tokens and permissions: each request with each kind of token, against the table in the manual.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::etcd;
use crate::nodes::{Answer, Nodes, run};

/// The permissions in the manual: each request with the columns that say `yes`.
fn manual() -> BTreeMap<String, Vec<&'static str>> {
    let text = include_str!("../../docs/permissions.md");
    let mut rows = text
        .lines()
        .filter(|line| line.starts_with("| "))
        .map(|line| line.trim_matches('|').split('|').map(str::trim));
    let heading: Vec<_> = rows
        .by_ref()
        .find(|cells| cells.clone().any(|cell| cell == "no token"))
        .expect("a table of permissions")
        .collect();
    let mut requests = BTreeMap::new();
    for mut cells in rows {
        let request = cells.next().unwrap().trim_matches('`');
        if !request.contains(" /") {
            continue;
        }
        let columns = heading.iter().skip(1).zip(cells);
        let allowed = columns.filter(|(_, cell)| *cell == "yes");
        requests.insert(request.to_owned(), allowed.map(|(name, _)| *name).collect());
    }
    requests
}

/// Three nodes that require tokens, and the first token, which may do everything.
pub(crate) async fn closed() -> (Nodes, String) {
    let nodes = Nodes::formed_with(3, |config| config.require_tokens = true).await;
    let admin = create(&nodes, None, "admin", &["admin"]).await;
    (nodes, admin)
}

pub(crate) async fn ask(
    nodes: &Nodes,
    node: u64,
    token: Option<&str>,
    method: &str,
    target: &str,
    body: Value,
) -> Answer {
    let bearer = format!("Bearer {}", token.unwrap_or_default());
    let mut headers = vec![("content-type", "application/json")];
    if token.is_some() {
        headers.push(("authorization", &bearer));
    }
    let body = match body {
        Value::Null => String::new(),
        body => body.to_string(),
    };
    nodes.ask(node, method, target, &headers, body).await
}

/// Creates a token and returns its secret.
pub(crate) async fn create(nodes: &Nodes, by: Option<&str>, name: &str, scopes: &[&str]) -> String {
    let body = json!({ "name": name, "scopes": scopes });
    let created = ask(nodes, 1, by, "POST", "/v1/tokens", body).await;
    assert_eq!(created.status, 201, "{created:?}");
    created.json()["secret"].as_str().unwrap().to_owned()
}

#[test]
fn each_request_needs_the_permission_in_the_manual() {
    run(async {
        let (nodes, admin) = closed().await;
        let manual = manual();
        let scopes = [
            "admin",
            "ledger:write",
            "ledger:refund",
            "ledger:read",
            "keys:write",
            "keys:read",
            "cluster:write",
            "cluster:read",
            "backup",
            "metrics",
        ];
        let mut tokens = Vec::new();
        for scope in scopes {
            let name = scope.replace(':', "-") + "-only";
            // This scope needs a prefix, and the table shows it with the reads that it includes.
            let granted = match scope {
                "ledger:refund" => &["ledger:refund:77", "ledger:read"][..],
                _ => &[scope],
            };
            tokens.push((scope, create(&nodes, Some(&admin), &name, granted).await));
        }
        let revoked = create(&nodes, Some(&admin), "revoked", &["admin"]).await;
        let target = "/v1/tokens/revoked";
        let answer = ask(&nodes, 2, Some(&admin), "DELETE", target, Value::Null).await;
        assert_eq!(answer.status, 200);
        let short = json!({ "name": "short", "scopes": ["admin"], "valid_for": "1ms" });
        let short = ask(&nodes, 1, Some(&admin), "POST", "/v1/tokens", short).await;
        let expired = short.json()["secret"].as_str().unwrap().to_owned();

        let leader = ask_leader(&nodes, &admin).await;
        let (mut count, mut invalid) = (0, Vec::new());
        for (request, allowed) in &manual {
            let (listed, path) = request.split_once(' ').unwrap();
            let target = path
                .replace("{id}", "77")
                .replace("{key}", "a")
                .replace("{name}", "nobody")
                .replace("{code}", "internal");
            let methods = match listed {
                "GET" => vec!["GET", "HEAD"],
                other => vec![other],
            };
            for method in methods {
                count += 1;
                let mut senders = vec![("no token", None)];
                senders.extend(tokens.iter().map(|(scope, token)| (*scope, Some(&**token))));
                for (sender, token) in senders {
                    let answer = ask(&nodes, leader, token, method, &target, Value::Null).await;
                    let expected = allowed.contains(&sender) || allowed.contains(&"no token");
                    let refused = if token.is_some() { 403 } else { 401 };
                    assert_eq!(
                        answer.status != refused,
                        expected,
                        "{method} {path} with {sender}: {answer:?}"
                    );
                    assert!(answer.status != 401 || token.is_none(), "{answer:?}");
                }
                let is_public = allowed.contains(&"no token");
                invalid.extend([&revoked, &expired].map(|token| {
                    let target = target.clone();
                    let nodes = &nodes;
                    async move {
                        let answer = ask(nodes, leader, Some(token), method, &target, Value::Null);
                        assert_eq!(answer.await.status == 401, !is_public, "{method} {target}");
                    }
                }));
            }
        }
        // The answers to invalid tokens are slow, so they are awaited together.
        join_all(invalid).await;
        assert!(count >= 60, "{count}");
        nodes.end().await;
    });
}

/// The node that leads.
async fn ask_leader(nodes: &Nodes, token: &str) -> u64 {
    let answer = ask(nodes, 1, Some(token), "GET", "/v1/cluster", Value::Null).await;
    answer.json()["leader"]["id"].as_u64().expect("a leader")
}

#[test]
fn a_scope_with_a_prefix_permits_only_its_accounts_and_keys() {
    run(async {
        let (nodes, admin) = closed().await;
        let post = |token, target, body| ask(&nodes, 2, token, "POST", target, body);
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        assert_eq!(post(Some(&admin), "/v1/ledgers", ledger).await.status, 201);
        for id in ["bank", "bank2", "shop:1", "shop:2"] {
            let account = json!({ "id": id, "ledger": "usd" });
            assert_eq!(
                post(Some(&admin), "/v1/accounts", account).await.status,
                201
            );
        }
        let scopes = ["ledger:write:shop:", "keys:write:shop/"];
        let token = create(&nodes, Some(&admin), "shop", &scopes).await;
        let shop = Some(&*token);
        let transfer = |id, debit, credit| json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": "0.05" });
        let bank = transfer("t1", "bank", "bank2");
        assert_eq!(post(Some(&admin), "/v1/transfers", bank).await.status, 201);
        let own = transfer("t2", "shop:1", "shop:2");
        assert_eq!(post(shop, "/v1/transfers", own.clone()).await.status, 201);
        let foreign = transfer("t3", "bank", "shop:1");
        let refused = post(shop, "/v1/transfers", foreign.clone()).await;
        assert_eq!(refused.problem(), (403, "forbidden".to_owned()));
        let batch = json!({ "transfers": [transfer("t4", "shop:1", "shop:2"), foreign] });
        assert_eq!(post(shop, "/v1/transfers/batch", batch).await.status, 403);
        // The id of another transfer is taken, but its content stays hidden.
        let taken = transfer("t1", "shop:1", "shop:2");
        let batch = json!({ "transfers": [taken] });
        let batch = post(shop, "/v1/transfers/batch", batch).await;
        let taken = post(shop, "/v1/transfers", taken).await;
        assert_eq!((taken.status, batch.status), (409, 422));
        let hidden = ask(&nodes, 1, shop, "GET", "/v1/transfers/t1", Value::Null).await;
        let row = "id,ledger,debit_account,credit_account,amount\nt5,eur,bank,shop:1,5\n";
        let bearer = format!("Bearer {}", token);
        let headers = [("content-type", "text/csv"), ("authorization", &*bearer)];
        let file = nodes
            .ask(1, "POST", "/v1/transfers/batch", &headers, row)
            .await;
        assert_eq!(file.status, 403);
        for answer in [taken, batch, hidden] {
            let text = String::from_utf8_lossy(&answer.body);
            assert!(
                !text.contains("bank") && !text.contains("credit_account"),
                "{text}"
            );
        }

        for (method, target, expected) in [
            ("GET", "/v1/accounts/shop:1", 200),
            ("GET", "/v1/accounts/bank", 403),
            ("GET", "/v1/accounts?prefix=shop:", 200),
            ("GET", "/v1/accounts?prefix=shop", 403),
            ("GET", "/v1/accounts", 403),
            ("GET", "/v1/accounts?first_of=ledger", 403),
            ("GET", "/v1/accounts?first_of=ledger&ids=shop:1", 400),
            ("GET", "/v1/accounts?first_of=ledger&prefix=shop:", 200),
            ("GET", "/v1/accounts/shop:1/transfers", 200),
            ("GET", "/v1/accounts/bank/transfers", 403),
            ("GET", "/v1/transfers?account=shop:1", 200),
            ("GET", "/v1/transfers?account=bank", 403),
            ("GET", "/v1/transfers/t2", 200),
            ("GET", "/v1/transfers/t1", 403),
            ("GET", "/v1/transfers/t4", 404),
            ("GET", "/v1/ledgers", 403),
            ("GET", "/v1/backup", 403),
            ("PUT", "/v1/kv/shop/a", 201),
            ("PUT", "/v1/kv/shop", 403),
            ("GET", "/v1/kv/shop/a", 200),
            ("GET", "/v1/kv/other", 403),
            ("GET", "/v1/kv?prefix=shop/", 200),
            ("GET", "/v1/kv", 403),
            ("DELETE", "/v1/kv/other", 403),
            ("DELETE", "/v1/kv/shop/a", 200),
        ] {
            for node in 1..=3 {
                if method != "GET" && node > 1 {
                    continue;
                }
                let answer = ask(&nodes, node, shop, method, target, Value::Null).await;
                assert_eq!(answer.status, expected, "{method} {target}: {answer:?}");
            }
        }
        nodes.end().await;
    });
}

/// Creates a token, uses it, revokes it, and tries to use it again.
async fn revoke_one(nodes: &Nodes, admin: &str, round: u32) {
    let name = format!("t{round}");
    let token = create(nodes, Some(admin), &name, &["keys:write"]).await;
    let get = |node, target| ask(nodes, node, Some(&token), "GET", target, Value::Null);
    // The token is valid everywhere, although the other nodes may not have applied its creation yet.
    for node in 1..=3 {
        let answer = get(node, "/v1/kv/a?consistency=follower").await;
        assert_eq!(answer.status, 404, "{answer:?}");
    }
    let target = format!("/v1/tokens/{name}");
    let revoked = ask(nodes, 3, Some(admin), "DELETE", &target, Value::Null).await;
    assert_eq!(revoked.status, 200, "{revoked:?}");
    let targets = [
        "/v1/kv/a",
        "/v1/kv/a?route=local",
        "/v1/kv/a?consistency=lease",
        "/v1/kv/a?max_staleness=0ms",
    ];
    let reads = (1..=3).flat_map(|node| targets.map(|target| get(node, target)));
    for answer in join_all(reads).await {
        assert_eq!(answer.status, 401, "{answer:?}");
    }
    let write = ask(nodes, 2, Some(&token), "PUT", "/v1/kv/a", Value::Null).await;
    assert_eq!(write.status, 401, "{write:?}");
}

#[test]
fn a_revoked_token_is_refused_at_once_by_the_leader() {
    run(async {
        let (nodes, admin) = closed().await;
        // The answers to invalid tokens are slow, so all tokens are tried together.
        join_all((0..20).map(|round| revoke_one(&nodes, &admin, round))).await;
        nodes.end().await;
    });
}

#[test]
fn a_token_can_be_replaced_without_a_gap() {
    run(async {
        let (nodes, admin) = closed().await;
        let old = create(&nodes, Some(&admin), "shop", &["metrics"]).await;
        let status = |token: String| {
            let nodes = &nodes;
            async move {
                ask(nodes, 1, Some(&token), "GET", "/metrics", Value::Null)
                    .await
                    .status
            }
        };
        let rotate = |body| {
            ask(
                &nodes,
                2,
                Some(&admin),
                "POST",
                "/v1/tokens/shop/rotate",
                body,
            )
        };
        let secret = |answer: Answer| answer.json()["secret"].as_str().unwrap().to_owned();
        let new = secret(rotate(json!({ "overlap": "1h" })).await);
        assert_eq!(
            (status(old.clone()).await, status(new.clone()).await),
            (200, 200)
        );
        let newest = secret(rotate(json!({})).await);
        for (token, expected) in [(old, 401), (new, 401), (newest, 200)] {
            assert_eq!(status(token).await, expected);
        }
        let listed = ask(&nodes, 3, Some(&admin), "GET", "/v1/tokens", Value::Null).await;
        let names: Vec<_> = listed.json()["tokens"]
            .as_array()
            .unwrap()
            .iter()
            .map(|token| token["name"].clone())
            .collect();
        assert_eq!(names, ["admin", "shop"]);
        assert!(!String::from_utf8_lossy(&listed.body).contains("hash"));
        // The list is stored under a key that clients neither see nor reach.
        let keys = ask(&nodes, 1, Some(&admin), "GET", "/v1/kv", Value::Null).await;
        assert_eq!(keys.json()["data"], json!([]));
        let target = "/v1/kv/%00quorate.access";
        for method in ["GET", "PUT", "DELETE"] {
            let answer = ask(&nodes, 1, Some(&admin), method, target, Value::Null).await;
            assert_eq!(answer.status, 400, "{answer:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn only_the_first_token_needs_no_token() {
    run(async {
        let (nodes, admin) = closed().await;
        let body = json!({ "name": "second", "scopes": ["admin"] });
        let refused = ask(&nodes, 1, None, "POST", "/v1/tokens", body.clone()).await;
        assert_eq!(refused.problem(), (401, "unauthenticated".to_owned()));
        assert!(refused.header("www-authenticate").starts_with("Bearer"));
        for (wrong, code) in [
            (json!({ "name": "admin", "scopes": ["admin"] }), 409),
            (json!({ "name": "x", "scopes": ["all"] }), 400),
            (json!({ "name": "x", "scopes": [] }), 400),
            (json!({ "name": "x y", "scopes": ["admin"] }), 400),
            (
                json!({ "name": "x", "scopes": ["admin"], "valid_for": "soon" }),
                400,
            ),
        ] {
            let answer = ask(&nodes, 1, Some(&admin), "POST", "/v1/tokens", wrong.clone()).await;
            assert_eq!(answer.status, code, "{wrong}: {answer:?}");
        }
        let audit = std::fs::read_to_string(nodes.data_dir(1).join("audit.jsonl")).unwrap();
        let last: Value = serde_json::from_str(audit.lines().last().unwrap()).unwrap();
        assert_eq!(last["subject"], "admin");
        assert!(!audit.contains(&admin));
        nodes.end().await;
    });
}

#[test]
fn a_token_that_is_revoked_while_the_body_arrives_is_refused() {
    run(async {
        let (nodes, admin) = closed().await;
        let token = create(&nodes, Some(&admin), "slow", &["admin"]).await;
        let body = "a long value";
        let head = format!(
            "PUT /v1/kv/slow HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {token}\r\n\
             content-length: {}\r\nconnection: close\r\n\r\n",
            body.len()
        );
        let mut stream = TcpStream::connect(&nodes.addresses[0]).await.unwrap();
        // After the first half of the body, the node has checked the token.
        stream.write_all(head.as_bytes()).await.unwrap();
        stream.write_all(&body.as_bytes()[..9]).await.unwrap();
        let is_read = || async {
            let sent = ask(&nodes, 1, Some(&token), "GET", "/v1/cluster", Value::Null);
            sent.await.status == 200
        };
        nodes.wait_for(is_read).await;
        let revoked = ask(
            &nodes,
            2,
            Some(&admin),
            "DELETE",
            "/v1/tokens/slow",
            Value::Null,
        );
        assert_eq!(revoked.await.status, 200);
        stream.write_all(&body.as_bytes()[9..]).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 401 "), "{answer}");
        nodes.end().await;
    });
}

#[test]
fn a_revoked_token_creates_no_other_token() {
    run(async {
        let (nodes, admin) = closed().await;
        let index = |answer: &Answer| -> u64 { answer.header("quorate-index").parse().unwrap() };
        for round in 0..5 {
            let token = create(&nodes, Some(&admin), "old", &["admin"]).await;
            let send = |number| {
                let body = json!({ "name": format!("{round}-{number}"), "scopes": ["admin"] });
                ask(&nodes, 1, Some(&token), "POST", "/v1/tokens", body)
            };
            let target = "/v1/tokens/old";
            let revoke = ask(&nodes, 1, Some(&admin), "DELETE", target, Value::Null);
            // The node changes one token after the other, so some requests wait for the revocation.
            let (early, revoked, late) = tokio::join!(
                join_all((0..8).map(send)),
                revoke,
                join_all((8..16).map(send))
            );
            assert_eq!(revoked.status, 200, "{revoked:?}");
            for answer in early.iter().chain(&late) {
                match answer.status {
                    201 => assert!(index(answer) < index(&revoked), "{answer:?}"),
                    status => assert_eq!(status, 401, "{answer:?}"),
                }
            }
        }
        nodes.end().await;
    });
}

/// Returns the status of a write through `node`, and the code of the same write in etcd's API.
async fn write_as(nodes: &Nodes, node: u64, token: Option<&str>) -> (u16, Value) {
    let own = ask(nodes, node, token, "PUT", "/v1/kv/a", json!(1)).await;
    let header = token.map_or_else(String::new, |token| format!("authorization: {token}\r\n"));
    let put = json!({ "key": etcd::bytes("a") });
    let mut other = etcd::call(&nodes.etcd_address(node), &header, "kv/put", put).await;
    (own.status, other["code"].take())
}

#[test]
fn a_token_that_exists_is_enforced_without_a_setting() {
    run(async {
        let nodes = Nodes::formed_with(3, etcd::listen).await;
        assert_eq!(write_as(&nodes, 1, None).await, (201, Value::Null));
        let stray = ask(&nodes, 2, Some("stray"), "GET", "/v1/kv", Value::Null).await;
        assert_eq!(stray.status, 401);
        assert!(stray.json()["detail"].to_string().contains("has no tokens"));

        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let reader = create(&nodes, Some(&admin), "reader", &["keys:read"]).await;
        let gone = create(&nodes, Some(&admin), "gone", &["keys:write"]).await;
        let revoke = |target| ask(&nodes, 1, Some(&admin), "DELETE", target, Value::Null);
        assert_eq!(revoke("/v1/tokens/gone").await.status, 200);
        for node in 1..=3 {
            assert_eq!(write_as(&nodes, node, None).await, (401, json!(3)));
            assert_eq!(write_as(&nodes, node, Some(&reader)).await, (403, json!(7)));
            assert_eq!(
                write_as(&nodes, node, Some(&admin)).await,
                (200, Value::Null)
            );
            let read = ask(
                &nodes,
                node,
                None,
                "GET",
                "/v1/kv/a?route=local",
                Value::Null,
            );
            assert_eq!(read.await.status, 401);
        }
        assert_eq!(write_as(&nodes, 2, Some(&gone)).await, (401, json!(16)));
        let login = json!({ "name": "reader", "password": reader });
        let login = etcd::call(&nodes.etcd_address(1), "", "auth/authenticate", login).await;
        assert_eq!(login["token"], json!(reader));

        // Without tokens, the cluster is open again, but not to the last of them.
        assert_eq!(revoke("/v1/tokens/reader").await.status, 200);
        assert_eq!(revoke("/v1/tokens/admin").await.status, 200);
        let leader = nodes.leader().await;
        assert_eq!(write_as(&nodes, leader, None).await, (200, Value::Null));
        assert_eq!(write_as(&nodes, leader, Some(&admin)).await.0, 401);
        nodes.end().await;
    });
}

#[test]
fn an_insecure_node_checks_the_tokens_that_it_gets() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| {
            etcd::listen(config);
            config.insecure_no_auth = true;
        })
        .await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let reader = create(&nodes, Some(&admin), "reader", &["keys:read"]).await;
        assert_eq!(write_as(&nodes, 1, None).await, (201, Value::Null));
        assert_eq!(write_as(&nodes, 1, Some(&reader)).await, (403, json!(7)));
        assert_eq!(write_as(&nodes, 1, Some("stray")).await.0, 401);
        let rotate = |token| {
            ask(
                &nodes,
                1,
                token,
                "POST",
                "/v1/tokens/admin/rotate",
                json!({}),
            )
        };
        assert_eq!(rotate(None).await.status, 401);
        assert_eq!(rotate(Some(&admin)).await.status, 200);
        nodes.end().await;
    });
}

#[test]
fn the_sender_of_invalid_tokens_waits_longer_and_longer() {
    run(async {
        let (nodes, _) = closed().await;
        let begun = Instant::now();
        for _ in 0..8 {
            let answer = ask(&nodes, 1, Some("wrong"), "GET", "/v1/kv", Value::Null).await;
            assert_eq!(answer.status, 401);
        }
        // The last three answers wait 100, 200 and 400 ms.
        assert!(begun.elapsed() >= Duration::from_millis(700));
        nodes.end().await;
    });
}

// Requests that a node refuses because of their sender: without a valid token, through a foreign host name, or because they would
// lock everybody out.

#[test]
fn some_token_can_always_change_the_tokens() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let reader = json!({ "name": "reader", "scopes": ["ledger:read"] });
        let refused = ask(&nodes, 1, None, "POST", "/v1/tokens", reader).await;
        assert_eq!(refused.problem(), (422, "no_admin_token".to_owned()));
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        create(&nodes, Some(&admin), "reader", &["ledger:read"]).await;
        let revoke = async |token: &str, name: &str| {
            let target = format!("/v1/tokens/{name}");
            let revoked = ask(&nodes, 1, Some(token), "DELETE", &target, Value::Null);
            revoked.await.status
        };
        assert_eq!(revoke(&admin, "admin").await, 422);
        let other = create(&nodes, Some(&admin), "other", &["admin"]).await;
        assert_eq!(revoke(&admin, "admin").await, 200);
        assert_eq!(revoke(&other, "other").await, 422);
        assert_eq!(revoke(&other, "reader").await, 200);
        // Without any token, the first one can be created again.
        assert_eq!(revoke(&other, "other").await, 200);
        let short = json!({ "name": "short", "scopes": ["admin"], "valid_for": "1ms" });
        let short = ask(&nodes, 1, None, "POST", "/v1/tokens", short).await;
        assert_eq!(short.status, 201, "{short:?}");
        nodes
            .wait_for(|| async {
                let body = json!({ "name": "late", "scopes": ["admin"] });
                let late = ask(&nodes, 1, None, "POST", "/v1/tokens", body).await;
                assert_eq!(late.status, 401, "{late:?}");
                let detail = late.json()["detail"].as_str().unwrap().to_owned();
                detail.contains("quorate certs --user admin")
            })
            .await;
        nodes.end().await;
    });
}

#[test]
fn a_refusal_tells_a_library_what_is_wrong_with_the_token() {
    run(async {
        let (nodes, admin) = closed().await;
        let reader = create(&nodes, Some(&admin), "reader", &["ledger:read"]).await;
        for (token, target, expected) in [
            (None, "/v1/kv", "Bearer realm=\"quorate\""),
            (
                Some("wrong"),
                "/v1/kv",
                "Bearer realm=\"quorate\", error=\"invalid_token\"",
            ),
            (
                Some(&*reader),
                "/v1/kv",
                "Bearer realm=\"quorate\", error=\"insufficient_scope\"",
            ),
            (Some(&*admin), "/v1/kv", ""),
        ] {
            for node in 1..=3 {
                let answer = ask(&nodes, node, token, "GET", target, Value::Null).await;
                assert_eq!(answer.header("www-authenticate"), expected, "{answer:?}");
            }
        }
        nodes.end().await;
    });
}

/// Sends a request with the header `Host: HOST`. Returns the status.
async fn as_host(nodes: &Nodes, host: &str, request: &str, headers: &str) -> u16 {
    let head = format!("{request} HTTP/1.1\r\nhost: {host}\r\n{headers}connection: close\r\n");
    let body = "{\"name\":\"x\",\"scopes\":[\"admin\"]}";
    let length = body.len();
    let request =
        format!("{head}content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}");
    let answer = nodes.raw(1, &request).await;
    let status = answer.split(' ').nth(1).unwrap_or_default();
    status.parse().expect("a status")
}

#[test]
fn a_web_page_cannot_use_an_open_node_through_its_own_name() {
    run(async {
        let own = "http://quorate.example:7001";
        let nodes = Nodes::formed_with(1, |config| {
            config.advertise_client_url = Some(own.to_owned());
        })
        .await;
        let foreign = "rebind.example:7001";
        for request in [
            "PUT /v1/kv/a",
            "GET /v1/kv/a",
            "GET /v1/backup",
            "POST /v1/tokens",
            "POST /v1/cluster/leader/transfer",
        ] {
            assert_eq!(
                as_host(&nodes, foreign, request, "").await,
                421,
                "{request}"
            );
        }
        assert_eq!(as_host(&nodes, foreign, "GET /livez", "").await, 200);
        for host in [
            "127.0.0.1:7001",
            "localhost",
            "quorate-1",
            "quorate.example",
        ] {
            let status = as_host(&nodes, host, "PUT /v1/kv/a", "").await;
            assert!(status < 300, "{host}: {status}");
        }
        // A web page has no token.
        let token = create(&nodes, None, "admin", &["admin"]).await;
        let bearer = format!("authorization: Bearer {token}\r\n");
        assert_eq!(as_host(&nodes, foreign, "GET /v1/kv/a", &bearer).await, 200);
        assert_eq!(
            as_host(&nodes, foreign, "POST /v1/tokens", &bearer).await,
            201
        );
        nodes.end().await;

        let nodes = Nodes::formed_with(1, |config| config.insecure_no_auth = true).await;
        assert_eq!(as_host(&nodes, foreign, "PUT /v1/kv/a", "").await, 201);
        nodes.end().await;
        // Before the first token, a node that requires tokens trusts everyone on its machine, too.
        let nodes = Nodes::formed_with(1, |config| config.require_tokens = true).await;
        assert_eq!(as_host(&nodes, foreign, "POST /v1/tokens", "").await, 421);
        nodes.end().await;
    });
}

#[test]
fn a_prefix_learns_nothing_of_foreign_postings_and_ledgers() {
    run(async {
        let (nodes, admin) = closed().await;
        let post = async |token: &str, target: &str, body| {
            ask(&nodes, 1, Some(token), "POST", target, body).await
        };
        for (ledger, accounts) in [
            ("usd", &["ann", "ben", "fees", "shop:1"][..]),
            ("gold", &[]),
        ] {
            let body = json!({ "id": ledger, "asset": "XAU", "scale": 2 });
            assert_eq!(post(&admin, "/v1/ledgers", body).await.status, 201);
            for id in accounts {
                let body = json!({ "id": id, "ledger": ledger });
                assert_eq!(post(&admin, "/v1/accounts", body).await.status, 201);
            }
        }
        let fee = json!({ "account": "fees", "amount": "1.00" });
        let payment = json!({ "debit_account": "ann", "credit_account": "ben", "amount": "5.00", "fee": fee });
        let paid = json!({ "id": "paid", "postings": [payment] });
        assert_eq!(post(&admin, "/v1/transactions", paid).await.status, 201);
        let shop = create(&nodes, Some(&admin), "shop", &["ledger:write:shop:"]).await;

        let mut details = Vec::new();
        for of in ["paid", "paid/1", "paid/2"] {
            for keep_fee in [false, true] {
                let refund = json!({ "id": "r", "kind": "refund", "of": of, "keep_fee": keep_fee });
                let refused = post(&shop, "/v1/transfers", refund).await;
                assert_eq!(refused.status, 403, "{refused:?}");
                details.push(refused.json()["detail"].to_string().replace(of, ""));
            }
        }
        details.dedup();
        assert_eq!(details.len(), 1, "{details:?}");

        for (report, status) in [
            ("gold/sums?prefix=shop:", 403),
            ("gold/turnover?prefix=shop:", 403),
            ("absent/sums?prefix=shop:", 403),
            // In its own ledger, the token also gets empty sums.
            ("usd/sums?prefix=shop:none", 200),
            ("usd/sums?prefix=shop:&at_index=1", 200),
            ("usd/turnover?prefix=shop:", 200),
        ] {
            let target = format!("/v1/ledgers/{report}");
            let answer = ask(&nodes, 1, Some(&shop), "GET", &target, Value::Null).await;
            assert_eq!(answer.status, status, "{report}: {answer:?}");
        }
        nodes.end().await;
    });
}
