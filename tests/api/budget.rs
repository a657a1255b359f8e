//! The budget that all requests share, and limits whose refusal must change nothing. `tests/limits/limits.sh` tests every route under load.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::nodes::{Nodes, run};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

/// Starts a node with `bytes` for all requests.
async fn node_with_budget(bytes: usize) -> Nodes {
    Nodes::formed_with(1, |config| {
        config.etcd_listen = Some("127.0.0.1:0".parse().unwrap());
        let requests = &mut config.requests;
        requests.bodies_bytes_max = bytes;
        requests.batch_body_bytes_max = 1 << 20;
        requests.page_bytes_max = 1 << 20;
        requests.timeout_default = requests.timeout_max;
    })
    .await
}

/// Starts a node with 1 MiB for all requests, and stores 800 KB under `a/`.
async fn narrow_node() -> Nodes {
    let nodes = node_with_budget(1 << 20).await;
    for number in 0..4 {
        let (path, value) = (format!("/v1/kv/a/{number}"), "v".repeat(200_000));
        assert_eq!(nodes.put(1, &path, &[], &value).await.status, 201);
    }
    nodes
}

#[test]
fn every_page_of_the_ledger_ends_at_its_limit_in_bytes() {
    run(async {
        let nodes = node_with_budget(8 << 20).await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
        let pairs = (0..30).map(|line| (format!("line{line}"), json!("x".repeat(500))));
        let metadata = Value::Object(pairs.collect());
        let posting = json!({ "debit_account": "a0", "credit_account": "a1", "amount": "1.00" });
        for number in 0..90 {
            let account =
                json!({ "id": format!("a{number}"), "ledger": "usd", "metadata": metadata });
            assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
        }
        for (number, count) in [(0, 50), (1, 20), (2, 20), (3, 20)] {
            let order = json!({ "id": format!("o{number}"), "metadata": metadata, "postings": vec![&posting; count] });
            assert_eq!(nodes.post(1, "/v1/transactions", &order).await.status, 201);
        }
        let change = json!({ "metadata": { "paid": "yes" } }).to_string();
        let changed = nodes
            .ask(1, "PATCH", "/v1/transactions/o0", &JSON, change)
            .await;
        assert_eq!(changed.status, 200);

        for (list, count) in [
            ("accounts", 90),
            ("accounts/a1/transfers", 110),
            ("transactions", 4),
            ("accounts/a0/statement", 112),
            ("transfers/o0/history", 100),
        ] {
            let (mut target, mut rows, mut pages) =
                (format!("/v1/{list}?limit=1000"), Vec::new(), 0);
            loop {
                let answer = nodes.get(1, &target).await;
                // The last transaction is not split.
                assert!(answer.body.len() < 3 << 19, "{list}: {}", answer.body.len());
                let page = answer.json();
                rows.extend(
                    page["data"]
                        .as_array()
                        .unwrap()
                        .iter()
                        .map(Value::to_string),
                );
                pages += 1;
                match page["next_cursor"].as_str() {
                    Some(cursor) => target = format!("/v1/{list}?limit=1000&cursor={cursor}"),
                    None => break,
                }
            }
            let distinct = std::collections::BTreeSet::from_iter(&rows).len();
            assert_eq!(
                (rows.len(), distinct, pages > 1),
                (count, count, true),
                "{list}"
            );
        }
        let transaction = json!({ "id": "t", "postings": [posting] });
        let batch = json!({ "transactions": vec![transaction; 8191] });
        let refused = nodes.post(1, "/v1/transactions/batch", &batch).await;
        assert_eq!(refused.problem(), (413, "too_many_items".to_owned()));
        nodes.end().await;
    });
}

async fn etcd(nodes: &Nodes, path: &str, body: &Value) -> Value {
    let mut stream = TcpStream::connect(nodes.etcd_address(1)).await.unwrap();
    let (body, mut answer) = (body.to_string(), String::new());
    let request = format!(
        "POST /v3/{path} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_string(&mut answer).await.unwrap();
    serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn stored_keys() -> Value {
    json!({ "key": BASE64_STANDARD.encode("a/"), "range_end": BASE64_STANDARD.encode("a0") })
}

#[test]
fn reads_that_do_not_fit_together_are_served_one_after_the_other() {
    run(async {
        let (nodes, range) = (narrow_node().await, stored_keys());
        let (ranges, pages, write) = tokio::join!(
            join_all((0..6).map(|_| etcd(&nodes, "kv/range", &range))),
            join_all((0..6).map(|_| nodes.get(1, "/v1/kv?prefix=a/"))),
            nodes.put(1, "/v1/kv/b", &[], "small"),
        );
        for range in ranges {
            assert_eq!(range["kvs"].as_array().map(Vec::len), Some(4), "{range}");
        }
        for page in pages {
            assert_eq!(page.json()["data"].as_array().map(Vec::len), Some(4));
        }
        assert_eq!(write.status, 201);
        nodes.end().await;
    });
}

#[test]
fn a_stalled_download_keeps_its_memory_until_its_client_leaves() {
    const UNSORTED: &str = "/v1/accounts/a/statement";
    const SORTED: &str = "/v1/accounts/a/statement?by=date&from=2020-01-01&to=2020-02-01";
    const NDJSON: &str = "application/x-ndjson";
    const BATCHES: usize = 24;
    const BATCH_LEN: usize = 1000;
    run(async {
        let nodes = node_with_budget(4 << 20).await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        nodes.post(1, "/v1/ledgers", &ledger).await;
        for id in ["a", "b"] {
            let account = json!({ "id": id, "ledger": "usd" });
            nodes.post(1, "/v1/accounts", &account).await;
        }
        // Two sorted lists of these transfers exceed a quarter of the budget, and their text exceeds the buffers of a socket.
        let metadata = json!({ "date": "2020-01-31", "text": "t".repeat(100) });
        let transfer = |number| json!({ "id": format!("t{number}"), "debit_account": "a", "credit_account": "b", "amount": "0.01", "metadata": metadata });
        for batch in 0..BATCHES {
            let numbers = batch * BATCH_LEN..(batch + 1) * BATCH_LEN;
            let body = json!({ "transfers": Vec::from_iter(numbers.map(transfer)) });
            let posted = nodes.post(1, "/v1/transfers/batch", &body).await;
            assert_eq!(posted.status, 200);
        }

        let mut stalled = TcpStream::connect(&nodes.addresses[0]).await.unwrap();
        let request =
            format!("GET {SORTED} HTTP/1.1\r\nhost: localhost\r\naccept: {NDJSON}\r\n\r\n");
        stalled.write_all(request.as_bytes()).await.unwrap();
        let mut status = [0; "HTTP/1.1 200".len()];
        stalled.read_exact(&mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");

        let download = |target| nodes.ask(1, "GET", target, &[("accept", NDJSON)], "");
        // There is still memory to read, so only the limit of the downloads can refuse the sorted one.
        assert_eq!(download(UNSORTED).await.status, 200);
        let refused = download(SORTED).await;
        assert_eq!(refused.status, 429);
        let detail = refused.json()["detail"].to_string();
        assert!(detail.contains("bodies_bytes_max"), "{detail}");

        drop(stalled);
        nodes
            .wait_for(|| async { download(SORTED).await.status == 200 })
            .await;
        nodes.end().await;
    });
}

#[test]
fn the_postings_that_a_short_request_refers_to_count_for_the_budget() {
    run(async {
        let nodes = node_with_budget(4 << 20).await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        nodes.post(1, "/v1/ledgers", &ledger).await;
        for id in ["a", "b"] {
            let account = json!({ "id": id, "ledger": "usd" });
            nodes.post(1, "/v1/accounts", &account).await;
        }
        let posting = json!({ "debit_account": "a", "credit_account": "b", "amount": "0.01" });
        let order = json!({ "id": "order", "postings": vec![posting; 1000] });
        assert_eq!(nodes.post(1, "/v1/transactions", &order).await.status, 201);

        let refund = |number| json!({ "path": "/v1/transfers", "body": { "id": format!("r{number}"), "kind": "refund", "of": "order" } });
        let joined = json!({ "requests": Vec::from_iter((0..32).map(refund)) });
        let answer = nodes.post(1, "/v1/requests", &joined).await.json();
        let responses = answer["responses"].as_array().unwrap();
        let count =
            |is_meant: fn(&Value) -> bool| responses.iter().filter(|it| is_meant(it)).count();
        assert_eq!(count(|response| response["status"] == 201), 1);
        assert!(
            count(|response| response["status"] == 429
                && response["body"]["setting"] == "bodies_bytes_max")
                > 0
        );
        nodes.end().await;
    });
}

#[test]
fn joined_requests_leave_a_quarter_of_the_writes_to_others() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| config.requests.writes_max = 16).await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        nodes.post(1, "/v1/ledgers", &ledger).await;
        let account = |number| json!({ "path": "/v1/accounts", "body": { "id": format!("a{number}"), "ledger": "usd" } });
        let joined = json!({ "requests": Vec::from_iter((0..16).map(account)) });
        let answer = nodes.post(1, "/v1/requests", &joined).await.json();
        let (created, refused): (Vec<_>, Vec<_>) = (answer["responses"].as_array().unwrap().iter())
            .partition(|response| response["status"] == 201);
        // The whole has one of the twelve places.
        assert_eq!(created.len(), 11);
        for response in refused {
            assert_eq!(response["status"], 429);
            assert_eq!(response["body"]["setting"], "writes_max");
            assert_eq!(response["body"]["outcome"], "not_applied");
        }
        nodes.end().await;
    });
}

#[test]
fn a_transaction_that_reads_too_much_of_the_past_changes_nothing() {
    run(async {
        let (nodes, mut range) = (narrow_node().await, stored_keys());
        range["revision"] =
            etcd(&nodes, "maintenance/status", &json!({})).await["header"]["revision"].take();
        let read = json!({ "request_range": range });
        let put = json!({ "request_put": { "key": BASE64_STANDARD.encode("b") } });
        let refused = etcd(
            &nodes,
            "kv/txn",
            &json!({ "success": [put, read, read, read] }),
        )
        .await;
        assert_eq!(refused["code"], 3);
        assert!(refused["error"].to_string().contains("2 MiB"), "{refused}");
        assert_eq!(nodes.get(1, "/v1/kv/b").await.status, 404);
        let done = etcd(&nodes, "kv/txn", &json!({ "success": [put, read, read] })).await;
        assert_eq!(done["responses"][2]["response_range"]["count"], "4");
        assert_eq!(nodes.get(1, "/v1/kv/b").await.status, 200);
        nodes.end().await;
    });
}

#[test]
fn a_duration_can_have_days_and_its_error_names_the_units() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let lease = nodes
            .ask(1, "POST", "/v1/leases?timeout=1d", &JSON, r#"{"ttl":"7d"}"#)
            .await;
        assert_eq!(lease.json()["ttl"], "604800s");
        let hold = async |expires_in: &str| {
            let hold = json!({
                "id": "h", "kind": "hold", "debit_account": "a", "credit_account": "b", "amount": "0.01", "expires_in": expires_in,
            });
            nodes
                .ask(1, "POST", "/v1/transfers", &JSON, hold.to_string())
                .await
                .json()
        };
        let refused = hold("1w").await;
        let detail = refused["detail"].as_str().unwrap();
        assert!(
            detail.ends_with("ms, s, m, h or d), not \"1w\""),
            "{detail}"
        );
        let parsed = hold("7d").await;
        assert!(
            parsed["code"].to_string().contains("account_not_found"),
            "{parsed}"
        );
        nodes.end().await;
    });
}
