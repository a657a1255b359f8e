//! The time and the token of each change.

use serde_json::{Value, json};

use crate::nodes::run;
use crate::permissions::{ask, closed, create};

#[test]
fn changes_name_their_token() {
    run(async {
        let (nodes, admin) = closed().await;
        let shop = create(
            &nodes,
            Some(&admin),
            "shop",
            &["ledger:write", "keys:write"],
        )
        .await;
        let send = async |node, token: &str, method, path, body| {
            let answer = ask(&nodes, node, Some(token), method, path, body).await;
            assert!(answer.status < 300, "{answer:?}");
            answer
        };
        send(1, &admin, "POST", "/v1/cluster/upgrade", json!({})).await;
        send(
            1,
            &admin,
            "POST",
            "/v1/ledgers",
            json!({ "id": "usd", "asset": "USD", "scale": 2 }),
        )
        .await;
        for id in ["a", "b"] {
            send(
                1,
                &admin,
                "POST",
                "/v1/accounts",
                json!({ "id": id, "ledger": "usd" }),
            )
            .await;
        }
        // The batch fills several chunks of the journal.
        let transfer = |n| json!({ "id": format!("t{n}"), "debit_account": "a", "credit_account": "b", "amount": "0.01" });
        let batch = json!({ "transfers": Vec::from_iter((0..200).map(transfer)) });
        send(1, &shop, "POST", "/v1/transfers/batch", batch).await;
        // Two of these are forwarded.
        send(1, &admin, "PUT", "/v1/kv/k", json!(1)).await;
        send(2, &shop, "PUT", "/v1/kv/k", json!(2)).await;
        send(3, &admin, "DELETE", "/v1/kv/k", Value::Null).await;

        let bearer = format!("Bearer {admin}");
        let headers = [("authorization", &*bearer), ("prefer", "authors")];
        for node in 1..=3 {
            let read = async |path| nodes.ask(node, "GET", path, &headers, "").await.json();
            let transfer = read("/v1/transfers/t3").await;
            assert_eq!(transfer["author"], "shop");
            assert_eq!(
                read("/v1/transactions/t199").await["postings"][0]["author"],
                "shop"
            );
            let log = read("/v1/kv-history/k").await;
            let field = |name: &str| [2, 1, 0].map(|n| log["events"][n][name].as_str().unwrap());
            assert_eq!(field("author"), ["admin", "shop", "admin"]);
            assert!(field("time").is_sorted_by(|earlier, later| earlier < later));
            assert!(transfer["created_at"].as_str().unwrap() < field("time")[0]);
            // This moves the entries from memory to the tables.
            send(1, &admin, "PUT", "/v1/kv/large", json!("x".repeat(600_000))).await;
        }
        let plain = send(1, &admin, "GET", "/v1/transfers/t3", Value::Null).await;
        assert_eq!(plain.json()["author"], "shop");
        nodes.end().await;
    });
}
