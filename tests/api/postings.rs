//! Requests that name a whole transaction, or one of its postings.

use quorate_client::Client;
use quorate_client::ledgers::Change;
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::holds::{ids, opened, send};
use crate::nodes::{Answer, Nodes, patient, run};
use crate::permissions::{ask, closed, create};

async fn set(nodes: &Nodes, path: &str, metadata: Value) -> Answer {
    let body = json!({ "metadata": metadata });
    ask(nodes, 1, None, "PATCH", path, body).await
}

async fn post(nodes: &Nodes, id: &str, count: usize) -> Answer {
    let posting = json!({ "debit_account": "bank", "credit_account": "shop", "amount": "0.01" });
    let body = json!({ "id": id, "metadata": { "order": "7", "phone": "555" }, "postings": vec![posting; count] });
    let answer = nodes.post(1, "/v1/transactions", &body).await;
    assert!(answer.status < 300, "{answer:?}");
    answer
}

/// The value of `name` in the metadata of each posting of `o7`.
async fn values(nodes: &Nodes, name: &str) -> Vec<Value> {
    let transaction = nodes.get(1, "/v1/transactions/o7").await.json();
    let postings = transaction["postings"].as_array().unwrap().iter();
    postings.map(|row| row["metadata"][name].clone()).collect()
}

fn pairs(count: usize, value: &str) -> Value {
    (0..count).map(|name| (format!("n{name}"), value)).collect()
}

#[test]
fn the_id_of_a_transaction_changes_the_metadata_of_all_postings() {
    run(async {
        let mut nodes = opened(1).await;
        post(&nodes, "o7", 3).await;
        set(
            &nodes,
            "/v1/transfers/o7%2F1",
            json!({ "order": "1", "own": "x" }),
        )
        .await;
        assert_eq!(values(&nodes, "order").await, ["1", "7", "7"]);

        let changed = set(
            &nodes,
            "/v1/transfers/o7",
            json!({ "order": "8", "phone": null }),
        )
        .await;
        assert_eq!(
            changed.json()["metadata"],
            json!({ "order": "8", "own": "x" })
        );
        nodes.restart(1).await;
        assert_eq!(values(&nodes, "order").await, ["8"; 3]);
        assert_eq!(json!(values(&nodes, "own").await), json!(["x", null, null]));
        let search = async |pair| ids(&nodes, &format!("/v1/transfers?metadata.{pair}")).await;
        assert_eq!(search("order=8").await, ["o7", "o7/2", "o7/3"]);
        assert_eq!(search("phone=555").await, [""; 0]);
        assert_eq!(post(&nodes, "o7", 3).await.json()["result"], "exists");

        let url = format!("http://{}", nodes.addresses[0]);
        for command in ["transaction", "transfer"] {
            let pair = format!("order={command}");
            let ran = quorate(&url, &[command, "set", "o7", &pair]).await;
            assert!(ran.out.contains(&pair), "{ran:?}");
            assert_eq!(values(&nodes, "order").await, [command; 3]);
        }
        let change = Change {
            metadata: [("order".to_owned(), None)].into(),
            closed: None,
        };
        let client = Client::new(&[url], patient()).unwrap();
        client.update_transaction("o7", &change).await.unwrap();
        assert!(values(&nodes, "order").await.iter().all(Value::is_null));
        nodes.end().await;
    });
}

#[test]
fn a_repeated_change_of_a_transaction_with_a_key_undoes_nothing() {
    run(async {
        let nodes = opened(1).await;
        post(&nodes, "o7", 2).await;
        let headers = [
            ("content-type", "application/json"),
            ("idempotency-key", "k"),
        ];
        let body = r#"{"metadata":{"order":"8"}}"#;
        let first = || nodes.ask(1, "PATCH", "/v1/transactions/o7", &headers, body);
        assert_eq!(
            first().await.json()["postings"][1]["metadata"]["order"],
            "8"
        );
        set(&nodes, "/v1/transactions/o7", json!({ "order": "9" })).await;
        assert_eq!(first().await.header("idempotency-replayed"), "true");
        assert_eq!(values(&nodes, "order").await, ["9"; 2]);
        nodes.end().await;
    });
}

#[test]
fn metadata_that_does_not_fit_changes_no_posting() {
    run(async {
        let nodes = opened(1).await;
        post(&nodes, "o7", 300).await;
        let is_refused = async |mut metadata: Value, limit: &str| {
            metadata["order"] = json!("8");
            let answer = set(&nodes, "/v1/transfers/o7", metadata).await;
            assert_eq!(answer.problem(), (422, "metadata_too_large".to_owned()));
            assert!(
                answer.json()["detail"].to_string().contains(limit),
                "{answer:?}"
            );
            assert_eq!(values(&nodes, "order").await, ["7"; 300]);
        };
        is_refused(pairs(29, &"x".repeat(512)), "4 MiB").await;
        let last = set(&nodes, "/v1/transfers/o7%2F300", pairs(30, "x")).await;
        assert_eq!(last.status, 200);
        is_refused(json!({ "invoice": "A1" }), "32 pairs").await;
        let fits = set(&nodes, "/v1/transactions/o7", json!({ "order": "8" })).await;
        assert_eq!(fits.json()["postings"][299]["metadata"]["order"], "8");
        nodes.end().await;
    });
}

#[test]
fn a_change_of_a_transaction_needs_access_to_all_postings() {
    run(async {
        let (nodes, admin) = closed().await;
        let post = |path, body| ask(&nodes, 1, Some(&admin), "POST", path, body);
        post(
            "/v1/ledgers",
            json!({ "id": "usd", "asset": "USD", "scale": 2 }),
        )
        .await;
        for id in ["bank", "shop:1", "shop:2"] {
            post("/v1/accounts", json!({ "id": id, "ledger": "usd" })).await;
        }
        let from =
            |debit| json!({ "debit_account": debit, "credit_account": "shop:2", "amount": "0.05" });
        post(
            "/v1/transactions",
            json!({ "id": "o7", "postings": [from("shop:1"), from("bank")] }),
        )
        .await;
        let shop = create(&nodes, Some(&admin), "shop", &["ledger:write:shop:"]).await;
        for (token, target, status) in [
            (&shop, "/v1/transfers/o7", 403),
            (&shop, "/v1/transactions/o7", 403),
            (&shop, "/v1/transfers/o7%2F1", 200),
            (&shop, "/v1/transfers/o7%2F*", 400),
            (&admin, "/v1/transactions/o7", 200),
            (&admin, "/v1/transactions/o8", 404),
        ] {
            let change = json!({ "metadata": { "a": "1" } });
            let answer = ask(&nodes, 2, Some(token), "PATCH", target, change).await;
            assert_eq!(answer.status, status, "{target}: {answer:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_id_batch_is_an_id_like_any_other() {
    run(async {
        let nodes = opened(1).await;
        let posted = post(&nodes, "batch", 2).await;
        for path in [posted.header("location"), "/v1/transfers/batch"] {
            assert_eq!(nodes.get(1, path).await.json()["id"], "batch", "{path}");
            let changed = set(&nodes, path, json!({ "via": path })).await;
            assert_eq!(changed.json()["metadata"]["via"], path);
        }
        let refund = json!({ "id": "r", "kind": "refund", "of": "batch" });
        assert_eq!(send(&nodes, &refund).await.status, 201);
        nodes.end().await;
    });
}
