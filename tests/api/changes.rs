//! Changes of metadata, searches for accounts, and closed accounts.

use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::holds::{funds, hold, ids, opened, send};
use crate::nodes::{Answer, Nodes, run};
use crate::permissions::{ask, closed, create};

async fn patch(nodes: &Nodes, path: &str, body: &Value) -> Answer {
    let headers = [("content-type", "application/json")];
    nodes
        .ask(1, "PATCH", path, &headers, body.to_string())
        .await
}

fn paid(id: &str, metadata: &Value) -> Value {
    json!({
        "id": id, "debit_account": "alice", "credit_account": "shop", "amount": "1.00", "metadata": metadata,
    })
}

#[test]
fn changed_metadata_is_in_every_answer_and_a_repetition_still_exists() {
    run(async {
        let nodes = opened(3).await;
        // Digits alone could be part of the nanoseconds of a time in the CSV.
        let phone = "555-SHOP";
        let first = paid("t1", &json!({ "order": "77", "phone": phone }));
        assert_eq!(send(&nodes, &first).await.status, 201);
        let change = json!({ "metadata": { "phone": null, "date": "2026-01-02" } });
        let changed = patch(&nodes, "/v1/transfers/t1", &change).await;
        let now = json!({ "order": "77", "date": "2026-01-02" });
        assert_eq!((changed.status, &changed.json()["metadata"]), (200, &now));
        assert_eq!(changed.json()["index"], changed.header("quorate-index"));
        assert_eq!(
            nodes.get(2, "/v1/transfers/t1").await.json()["metadata"],
            now
        );
        let transaction = nodes.get(3, "/v1/transactions/t1").await.json();
        assert_eq!(transaction["metadata"], now);
        let list = nodes.get(1, "/v1/accounts/shop/transfers").await.json();
        assert_eq!(list["data"][0]["metadata"], now);
        for path in ["transfers", "statement"] {
            let path = format!("/v1/accounts/alice/{path}");
            let csv = nodes
                .ask(1, "GET", &path, &[("accept", "text/csv")], "")
                .await;
            let csv = String::from_utf8_lossy(&csv.body).into_owned();
            assert!(csv.contains("2026-01-02") && !csv.contains(phone), "{csv}");
        }
        // The original metadata counts, and an error does not show it.
        let again = send(&nodes, &first).await;
        assert_eq!((again.status, &again.json()["metadata"]), (200, &now));
        let other = send(&nodes, &paid("t1", &now)).await;
        assert_eq!(other.json()["fields"], json!(["metadata"]));
        assert!(
            !other.json()["detail"].to_string().contains("555"),
            "{other:?}"
        );
        let mut amount = first.clone();
        amount["amount"] = json!("1.01");
        let detail = send(&nodes, &amount).await.json()["detail"].to_string();
        assert!(
            detail.contains("amount") && !detail.contains("metadata"),
            "{detail}"
        );

        let unknown = patch(&nodes, "/v1/transfers/t2", &change).await;
        assert_eq!(unknown.problem(), (404, "transfer_not_found".to_owned()));
        let refused = json!({ "id": "t3", "debit_account": "alice", "credit_account": "shop", "amount": "999.99" });
        assert_eq!(send(&nodes, &refused).await.status, 422);
        let refused = patch(&nodes, "/v1/transfers/t3", &change).await;
        assert_eq!(refused.problem(), (422, "wrong_kind".to_owned()));
        for (body, place) in [
            (json!({ "metadata": { "a": 1 } }), "/metadata"),
            (json!({ "closed": true }), "/closed"),
        ] {
            let invalid = patch(&nodes, "/v1/transfers/t1", &body).await;
            assert_eq!(
                (invalid.status, &invalid.json()["errors"][0]["pointer"]),
                (400, &json!(place))
            );
        }
        nodes.end().await;
    });
}

#[test]
fn accounts_have_metadata_and_are_found_by_it() {
    run(async {
        let nodes = opened(1).await;
        let eur = json!({ "id": "eur", "asset": "EUR", "scale": 2 });
        assert_eq!(nodes.post(1, "/v1/ledgers", &eur).await.status, 201);
        let account =
            |id: &str, metadata: Value| json!({ "id": id, "ledger": "usd", "metadata": metadata });
        for number in 0..5 {
            let metadata = json!({ "customer": "9", "number": number.to_string() });
            let new = nodes
                .post(
                    1,
                    "/v1/accounts",
                    &account(&format!("u:{number}"), metadata),
                )
                .await;
            assert_eq!(
                (new.status, &new.json()["metadata"]["customer"]),
                (201, &json!("9"))
            );
        }
        let first = account("u:1", json!({ "customer": "9", "number": "1" }));
        let moved = json!({ "metadata": { "customer": "10" } });
        assert_eq!(patch(&nodes, "/v1/accounts/u:1", &moved).await.status, 200);
        assert_eq!(
            nodes.post(1, "/v1/accounts", &first).await.json()["result"],
            "exists"
        );
        for other in [json!({}), json!({ "customer": "10", "number": "1" })] {
            let other = nodes.post(1, "/v1/accounts", &account("u:1", other)).await;
            assert_eq!(other.json()["fields"], json!(["metadata"]));
        }
        for (query, found) in [
            ("metadata.customer=9", &["u:0", "u:2", "u:3", "u:4"][..]),
            ("metadata.customer=10", &["u:1"]),
            ("metadata.customer=9&metadata.number=3", &["u:3"]),
            ("metadata.customer=9&prefix=u:4", &["u:4"]),
            ("metadata.customer=9&ids=u:1,u:2", &["u:2"]),
            ("metadata.customer=9&ledger=eur", &[]),
            ("metadata.other=9", &[]),
        ] {
            assert_eq!(
                ids(&nodes, &format!("/v1/accounts?{query}")).await,
                found,
                "{query}"
            );
        }
        let (mut found, mut next) = (Vec::new(), String::new());
        loop {
            let path = format!("/v1/accounts?metadata.customer=9&limit=3{next}");
            let page = nodes.get(1, &path).await.json();
            found.extend(
                page["data"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|row| row["id"].clone()),
            );
            let Some(cursor) = page["next_cursor"].as_str() else {
                break;
            };
            next = format!("&cursor={cursor}");
        }
        assert_eq!(found, ["u:0", "u:2", "u:3", "u:4"]);

        let many = (0..31).map(|name| (format!("n{name}"), json!("")));
        let many = json!({ "metadata": Value::Object(many.collect()) });
        let full = patch(&nodes, "/v1/accounts/u:1", &many).await;
        assert_eq!(full.problem(), (422, "metadata_too_large".to_owned()));
        assert_eq!(
            nodes.get(1, "/v1/accounts/u:1").await.json()["metadata"]["customer"],
            "10"
        );
        let unknown = patch(&nodes, "/v1/accounts/nobody", &moved).await;
        assert_eq!(unknown.problem(), (404, "account_not_found".to_owned()));
        nodes.end().await;
    });
}

#[test]
fn a_closed_account_keeps_its_promises_and_takes_part_in_nothing_new() {
    run(async {
        let nodes = opened(1).await;
        assert_eq!(send(&nodes, &hold("h1", "5000")).await.status, 201);
        let close = patch(&nodes, "/v1/accounts/alice", &json!({ "closed": true })).await;
        assert_eq!((close.status, &close.json()["closed"]), (200, &json!(true)));
        let refund = json!({ "id": "r1", "kind": "refund", "of": "pay", "amount": "0.01" });
        let closed = [paid("t1", &json!({})), hold("h2", "1"), refund];
        for body in &closed {
            for _ in 0..2 {
                let refused = send(&nodes, body).await;
                assert_eq!(
                    refused.problem(),
                    (422, "account_closed".to_owned()),
                    "{body}"
                );
                let detail = refused.json()["detail"].to_string();
                assert!(detail.contains("Account alice is closed"), "{detail}");
            }
        }
        let capture =
            json!({ "id": "c1", "kind": "capture", "of": "h1", "amount": "20.00", "keep": true });
        assert_eq!(send(&nodes, &capture).await.status, 201);
        let void = json!({ "id": "v1", "kind": "void", "of": "h1" });
        assert_eq!(send(&nodes, &void).await.status, 201);
        let open = patch(&nodes, "/v1/accounts/alice", &json!({ "closed": false })).await;
        assert_eq!(open.json()["closed"], false);
        for body in &closed {
            // The client may have acted on the refusal.
            assert_eq!(send(&nodes, body).await.problem().1, "account_closed");
            let mut new = body.clone();
            new["id"] = json!(format!("{}-new", body["id"].as_str().unwrap()));
            assert_eq!(send(&nodes, &new).await.status, 201, "{new}");
        }
        assert_eq!(funds(&nodes, "alice").await[0], "12899");
        nodes.end().await;
    });
}

#[test]
fn a_repeated_create_with_a_key_gets_the_first_answer_after_changes() {
    run(async {
        let nodes = opened(3).await;
        let account = json!({ "id": "new", "ledger": "usd", "metadata": { "phone": "555" } });
        let transfer = paid("t1", &json!({ "phone": "555" }));
        let creates = [("/v1/accounts", account), ("/v1/transfers", transfer)];
        let create = async |number: usize| {
            let (path, body) = &creates[number];
            let key = format!("key-{number}");
            let headers = [
                ("content-type", "application/json"),
                ("idempotency-key", &key),
            ];
            let answer = nodes.ask(1, "POST", path, &headers, body.to_string()).await;
            assert_eq!(answer.status, 201, "{answer:?}");
            answer.json()
        };
        let first = [create(0).await, create(1).await];
        let fund = json!({ "id": "t2", "debit_account": "shop", "credit_account": "new", "amount": "0.50" });
        assert_eq!(send(&nodes, &fund).await.status, 201);
        let hold = json!({ "id": "h1", "kind": "hold", "debit_account": "new", "credit_account": "shop", "amount": "0.20" });
        assert_eq!(send(&nodes, &hold).await.status, 201);
        let change = json!({ "metadata": { "phone": null }, "closed": true });
        assert_eq!(patch(&nodes, "/v1/accounts/new", &change).await.status, 200);
        let change = json!({ "metadata": { "phone": null } });
        // The first posting of a transaction has this name too, and a transfer is a transaction with one posting.
        assert_eq!(
            patch(&nodes, "/v1/transfers/t1%2F1", &change).await.status,
            200
        );
        assert_eq!([create(0).await, create(1).await], first);
        nodes.end().await;
    });
}

#[test]
fn a_refund_of_too_much_keeps_its_id_free_after_the_account_is_closed() {
    run(async {
        let nodes = opened(3).await;
        assert_eq!(send(&nodes, &paid("t1", &json!({}))).await.status, 201);
        let refund = |amount: &str| json!({ "id": "r1", "kind": "refund", "of": "t1", "amount": cents(amount) });
        let too_much = send(&nodes, &refund("101")).await;
        assert_eq!(too_much.json()["code"], "exceeds_remaining");
        let close = |closed: bool| json!({ "closed": closed });
        assert_eq!(
            patch(&nodes, "/v1/accounts/shop", &close(true))
                .await
                .status,
            200
        );
        let again = send(&nodes, &refund("101")).await;
        assert_eq!(again.json()["code"], "exceeds_remaining");
        assert_eq!(
            patch(&nodes, "/v1/accounts/shop", &close(false))
                .await
                .status,
            200
        );
        assert_eq!(send(&nodes, &refund("100")).await.status, 201);
        nodes.end().await;
    });
}

#[test]
fn a_repeated_change_with_a_key_undoes_nothing() {
    run(async {
        let nodes = opened(1).await;
        let headers = [
            ("content-type", "application/json"),
            ("idempotency-key", "k1"),
        ];
        let change = |value: &str| json!({ "metadata": { "a": value } });
        let first = || {
            nodes.ask(
                1,
                "PATCH",
                "/v1/accounts/alice",
                &headers,
                change("1").to_string(),
            )
        };
        let changed = first().await;
        assert_eq!(
            (changed.status, &changed.json()["metadata"]["a"]),
            (200, &json!("1"))
        );
        let newer = patch(&nodes, "/v1/accounts/alice", &change("2")).await;
        assert_eq!(newer.json()["metadata"]["a"], "2");
        let again = first().await;
        assert_eq!(again.header("idempotency-replayed"), "true");
        assert_eq!(again.json(), changed.json());
        let account = nodes.get(1, "/v1/accounts/alice").await;
        assert_eq!(account.json()["metadata"]["a"], "2");
        let stored = nodes.get(1, "/v1/idempotency/k1").await.json();
        assert_eq!(stored["result"]["result"], "changed");
        nodes.end().await;
    });
}

#[test]
fn a_change_needs_write_access_to_all_accounts_of_its_object() {
    run(async {
        let (nodes, admin) = closed().await;
        let post = |path, body| ask(&nodes, 1, Some(&admin), "POST", path, body);
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        assert_eq!(post("/v1/ledgers", ledger).await.status, 201);
        for id in ["bank", "shop:1", "shop:2"] {
            let account = json!({ "id": id, "ledger": "usd" });
            assert_eq!(post("/v1/accounts", account).await.status, 201);
        }
        for (id, debit) in [("own", "shop:1"), ("half", "bank")] {
            let transfer = json!({ "id": id, "debit_account": debit, "credit_account": "shop:2", "amount": "0.05" });
            assert_eq!(post("/v1/transfers", transfer).await.status, 201);
        }
        let writer = create(&nodes, Some(&admin), "shop", &["ledger:write:shop:"]).await;
        let reader = create(&nodes, Some(&admin), "reader", &["ledger:read"]).await;
        for (token, target, status) in [
            (&writer, "/v1/accounts/shop:1", 200),
            (&writer, "/v1/accounts/bank", 403),
            (&writer, "/v1/transfers/own", 200),
            (&writer, "/v1/transfers/half", 403),
            (&reader, "/v1/accounts/shop:1", 403),
            (&reader, "/v1/transfers/own", 403),
        ] {
            let change = json!({ "metadata": { "a": "1" } });
            let answer = ask(&nodes, 2, Some(token), "PATCH", target, change).await;
            assert_eq!(answer.status, status, "{target}: {answer:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_command_line_changes_accounts_and_transfers() {
    run(async {
        let nodes = opened(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        assert_eq!(
            send(&nodes, &paid("t1", &json!({ "phone": "555" })))
                .await
                .status,
            201
        );
        for (args, shown) in [
            (
                "account create bob --ledger usd --metadata customer=9",
                "customer=9",
            ),
            (
                "account create bob --ledger usd --metadata customer=9",
                "exists",
            ),
            (
                "account set bob customer=10 city=Bern",
                "city=Bern customer=10",
            ),
            ("account set bob city=", "customer=10"),
            ("account list --metadata customer=10", "bob"),
            ("account close bob", "closed"),
            ("transfer set t1 phone= order=77", "order=77"),
        ] {
            let args: Vec<&str> = args.split(' ').collect();
            let ran = quorate(&url, &args).await;
            assert!(
                ran.code == 0 && ran.out.contains(shown),
                "{args:?}: {ran:?}"
            );
        }
        let ran = quorate(&url, &["account", "reopen", "bob"]).await;
        assert!(ran.code == 0 && !ran.out.contains("closed"), "{ran:?}");
        let account = nodes.get(1, "/v1/accounts/bob").await.json();
        assert_eq!(account["metadata"], json!({ "customer": "10" }));
        nodes.end().await;
    });
}
