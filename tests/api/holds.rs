//! Holds, captures, voids and refunds, as a shop and its customers use them.

use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::nodes::{Answer, Nodes, run};

pub(crate) fn hold(id: &str, amount: &str) -> Value {
    json!({
        "id": id, "kind": "hold", "debit_account": "alice", "credit_account": "shop", "amount": cents(amount),
    })
}

pub(crate) fn step(id: &str, kind: &str, of: &str) -> Value {
    json!({ "id": id, "kind": kind, "of": of })
}

pub(crate) fn part(id: &str, kind: &str, of: &str, amount: &str) -> Value {
    json!({ "id": id, "kind": kind, "of": of, "amount": cents(amount) })
}

/// A ledger with a bank, a shop, and Alice, who has 150.00 and cannot spend more.
pub(crate) async fn opened(count: u64) -> Nodes {
    let nodes = Nodes::formed(count).await;
    let usd = json!({ "id": "usd", "asset": "USD", "scale": 2 });
    assert_eq!(nodes.post(1, "/v1/ledgers", &usd).await.status, 201);
    for (id, is_wallet) in [("bank", false), ("shop", true), ("alice", true)] {
        let limits = json!({ "debits_must_not_exceed_credits": is_wallet });
        let account = json!({ "id": id, "ledger": "usd", "limits": limits });
        assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
    }
    let pay = json!({ "id": "pay", "debit_account": "bank", "credit_account": "alice", "amount": "150.00" });
    assert_eq!(send(&nodes, &pay).await.status, 201);
    nodes
}

pub(crate) async fn send(nodes: &Nodes, body: &Value) -> Answer {
    nodes.post(1, "/v1/transfers", body).await
}

/// Balance, held money and available money of an account.
pub(crate) async fn funds(nodes: &Nodes, account: &str) -> [String; 3] {
    let account = nodes.get(1, &format!("/v1/accounts/{account}")).await;
    assert_eq!(account.status, 200, "{account:?}");
    let account = account.json();
    let fields = ["/balance/balance", "/debits_pending", "/available"];
    fields.map(|field| account.pointer(field).unwrap().as_str().unwrap().to_owned())
}

pub(crate) async fn ids(nodes: &Nodes, list: &str) -> Vec<String> {
    let list = nodes.get(1, list).await.json();
    let rows = list["data"].as_array().unwrap_or_else(|| panic!("{list}"));
    let ids = rows.iter().map(|row| row["id"].as_str().unwrap());
    ids.map(str::to_owned).collect()
}

#[test]
fn an_order_is_held_captured_in_parts_and_partly_refunded() {
    run(async {
        let nodes = opened(3).await;
        let mut held = hold("h77", "10000");
        held["expires_in"] = json!("168h");
        let keeps =
            json!({ "id": "c1", "kind": "capture", "of": "h77", "amount": "60.00", "keep": true });
        // Any node takes the next step at once, also one that lags.
        for (node, body, expected) in [
            (1, &held, ["15000", "10000", "5000"]),
            (2, &keeps, ["9000", "4000", "5000"]),
            (3, &step("c2", "capture", "h77"), ["5000", "0", "5000"]),
            (
                2,
                &part("r1", "refund", "c1", "1500"),
                ["6500", "0", "6500"],
            ),
        ] {
            let answer = nodes.post(node, "/v1/transfers", body).await;
            assert_eq!(answer.status, 201, "{body}: {answer:?}");
            assert_eq!(funds(&nodes, "alice").await, expected, "{body}");
        }
        let h77 = nodes.get(1, "/v1/transfers/h77").await.json();
        assert_eq!(
            (&h77["status"], &h77["remaining"]),
            (&json!("captured"), &json!("0"))
        );
        let c2 = nodes.get(1, "/v1/transfers/c2").await.json();
        assert_eq!(
            (&c2["status"], &c2["of"], &c2["amount"]),
            (&json!("posted"), &json!("h77"), &json!("4000"))
        );
        // A program that got no answer sends the same again. What differs is a conflict.
        for (body, fields) in [
            (&held, json!(null)),
            (&keeps, json!(null)),
            (&step("c2", "capture", "h77"), json!(null)),
            (&hold("h77", "10000"), json!(["expires_in"])),
            (&part("c2", "capture", "h77", "4000"), json!(["amount"])),
            (&part("c1", "capture", "h77", "6000"), json!(["keep"])),
            (&part("r1", "refund", "pay", "1500"), json!(["of"])),
            (
                &hold("r1", "1500"),
                json!(["debit_account", "credit_account", "kind"]),
            ),
        ] {
            let again = send(&nodes, body).await;
            let status = if fields.is_null() { 200 } else { 409 };
            assert_eq!(
                (again.status, &again.json()["fields"]),
                (status, &fields),
                "{body}"
            );
        }
        assert_eq!(funds(&nodes, "alice").await, ["6500", "0", "6500"]);
        // Lists contain what was posted.
        let posted = ids(&nodes, "/v1/accounts/alice/transfers").await;
        assert_eq!(posted, ["pay", "c1", "c2", "r1"]);
        nodes.end().await;
    });
}

#[test]
fn held_money_cannot_be_spent_and_nothing_is_taken_twice() {
    run(async {
        let nodes = opened(1).await;
        for (id, amount) in [("h1", "10000"), ("h2", "3000")] {
            assert_eq!(send(&nodes, &hold(id, amount)).await.status, 201);
        }
        let held = ids(&nodes, "/v1/transfers?account=alice&status=held&limit=1").await;
        assert_eq!(held, ["h1"]);
        for account in ["alice", "shop"] {
            let list = format!("/v1/transfers?account={account}&status=held");
            assert_eq!(ids(&nodes, &list).await, ["h1", "h2"]);
        }
        let spend = json!({ "id": "t1", "debit_account": "alice", "credit_account": "bank", "amount": "20.01" });
        for _ in 0..2 {
            let refused = send(&nodes, &spend).await;
            assert_eq!(refused.problem(), (422, "exceeds_credits".to_owned()));
            let detail = refused.json()["detail"].to_string();
            assert!(detail.contains("only 20.00 USD available"), "{detail}");
            assert_eq!(refused.json()["debits_pending"], "13000");
        }
        // Money that is only held for the shop is not the shop's money yet.
        let early = json!({ "id": "t2", "debit_account": "shop", "credit_account": "bank", "amount": "0.01" });
        assert_eq!(send(&nodes, &early).await.problem().1, "exceeds_credits");
        for (body, code, member, value) in [
            (
                part("x1", "capture", "h1", "10001"),
                "exceeds_remaining",
                "remaining",
                "10000",
            ),
            (step("c1", "capture", "h1"), "", "status", "posted"),
            (
                step("x2", "capture", "h1"),
                "hold_ended",
                "ended",
                "captured",
            ),
            (step("x3", "void", "h1"), "hold_ended", "ended", "captured"),
            (step("v2", "void", "h2"), "", "amount", "3000"),
            (step("x4", "capture", "h2"), "hold_ended", "ended", "voided"),
            (part("r1", "refund", "c1", "9999"), "", "status", "posted"),
            (
                part("x5", "refund", "c1", "2"),
                "exceeds_remaining",
                "remaining",
                "1",
            ),
            (step("r2", "refund", "c1"), "", "amount", "1"),
            (
                step("x6", "refund", "c1"),
                "exceeds_remaining",
                "remaining",
                "0",
            ),
            (
                step("x7", "refund", "h2"),
                "wrong_kind",
                "code",
                "wrong_kind",
            ),
            (
                step("x8", "capture", "pay"),
                "wrong_kind",
                "code",
                "wrong_kind",
            ),
            (
                step("x9", "refund", "nobody"),
                "transfer_not_found",
                "code",
                "transfer_not_found",
            ),
            // The shop has nothing left, so a mistaken refund comes back only from Alice.
            (
                json!({ "id": "r3", "kind": "refund", "of": "r1", "reversal": false }),
                "",
                "amount",
                "9999",
            ),
        ] {
            let answer = send(&nodes, &body).await;
            if code.is_empty() {
                assert_eq!(answer.status, 201, "{body}: {answer:?}");
            } else {
                assert_eq!(answer.problem().1, code, "{body}");
            }
            assert_eq!(answer.json()[member], value, "{body}");
        }
        assert_eq!(funds(&nodes, "alice").await, ["5001", "0", "5001"]);
        assert_eq!(funds(&nodes, "shop").await, ["9999", "0", "9999"]);
        nodes.end().await;
    });
}

#[test]
fn a_request_with_a_key_gets_the_first_answer_although_the_hold_has_changed() {
    run(async {
        let nodes = opened(1).await;
        let mut posting = hold("", "50");
        posting.as_object_mut().unwrap().remove("id");
        let both = json!({ "id": "o1", "postings": [posting, posting] });
        let requests = [
            ("k1", "/v1/transfers", hold("h1", "100")),
            ("k2", "/v1/transactions", both),
        ];
        let ask = |key, target, body: &Value| {
            let headers = [
                ("content-type", "application/json"),
                ("idempotency-key", key),
            ];
            let body = body.to_string();
            let nodes = &nodes;
            async move { nodes.ask(1, "POST", target, &headers, body).await }
        };
        let mut first = Vec::new();
        for (key, target, body) in &requests {
            first.push(ask(*key, *target, body).await);
            // The hold changes before the next request, which has another key.
            let id = body["id"].as_str().unwrap();
            let mut capture = part(&format!("c-{key}"), "capture", &format!("{id}/1"), "10");
            capture["keep"] = json!(true);
            assert_eq!(send(&nodes, &capture).await.status, 201);
        }
        assert_eq!(send(&nodes, &step("v1", "void", "h1")).await.status, 201);
        for ((key, target, body), first) in requests.iter().zip(first) {
            let again = ask(*key, *target, body).await;
            assert_eq!(again.header("idempotency-replayed"), "true");
            assert_eq!((again.status, again.json()), (first.status, first.json()));
        }
        // To another request, the answer shows the hold as it is now.
        let now = ask("k3", "/v1/transfers", &hold("h1", "100")).await.json();
        assert_eq!(
            (&now["result"], &now["status"]),
            (&json!("exists"), &json!("voided"))
        );
        nodes.end().await;
    });
}

#[test]
fn a_hold_ends_by_itself_at_its_time() {
    run(async {
        let nodes = opened(1).await;
        let mut short = hold("short", "100");
        short["expires_in"] = json!("300ms");
        assert_eq!(send(&nodes, &hold("long", "200")).await.status, 201);
        assert_eq!(send(&nodes, &short).await.json()["status"], "held");
        let nodes_ = &nodes;
        // Nobody writes, so the leader must end the hold.
        nodes
            .wait_for(|| async move { funds(nodes_, "alice").await == ["15000", "200", "14800"] })
            .await;
        let late = send(&nodes, &step("late", "capture", "short")).await;
        assert_eq!(late.problem(), (422, "hold_ended".to_owned()));
        assert_eq!(late.json()["ended"], "expired");
        assert_eq!(
            ids(&nodes, "/v1/transfers?account=alice&status=held").await,
            ["long"]
        );
        nodes.end().await;
    });
}

#[test]
fn steps_in_batches_are_linked_like_other_transfers() {
    run(async {
        let nodes = opened(1).await;
        assert_eq!(send(&nodes, &hold("h1", "5000")).await.status, 201);
        let linked = |mut step: Value| {
            step["linked"] = json!(true);
            step
        };
        let fee = json!({ "id": "fee", "debit_account": "shop", "credit_account": "bank", "amount": "50.01" });
        let batch = json!({ "transfers": [
            linked(part("c1", "capture", "h1", "5000")), fee,
            hold("h2", "10000"), part("r1", "refund", "pay", "1"),
        ]});
        let answer = nodes.post(1, "/v1/transfers/batch", &batch).await.json();
        let codes: Vec<&Value> = answer["results"]
            .as_array()
            .unwrap()
            .iter()
            .map(|result| &result["code"])
            .collect();
        assert_eq!(
            codes,
            [
                &json!("chain_failed"),
                &json!("exceeds_credits"),
                &json!(null),
                &json!("exceeds_credits")
            ]
        );
        // The capture was undone, so everything is still held.
        assert_eq!(funds(&nodes, "alice").await, ["15000", "15000", "0"]);
        let fee = json!({ "id": "fee2", "debit_account": "shop", "credit_account": "bank", "amount": "3.00" });
        let batch = json!({ "transfers": [linked(step("c2", "capture", "h1")), fee] });
        let answer = nodes.post(1, "/v1/transfers/batch", &batch).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        assert_eq!(funds(&nodes, "shop").await[0], "4700");
        nodes.end().await;
    });
}

#[test]
fn fields_that_do_not_belong_together_are_named_and_change_nothing() {
    run(async {
        let nodes = opened(1).await;
        let with = |mut body: Value, name: &str, value: Value| {
            body[name] = value;
            body
        };
        let before = nodes.get(1, "/v1/accounts/alice").await.json();
        for (body, pointer) in [
            (json!({ "id": "x", "kind": "capture" }), "/of"),
            (json!({ "id": "x", "kind": "hold" }), "/debit_account"),
            (json!({ "id": "x", "of": "pay" }), "/debit_account"),
            (json!({ "id": "x", "kind": "reserve" }), "/kind"),
            (with(hold("x", "1"), "of", json!("pay")), "/of"),
            (with(hold("x", "1"), "keep", json!(true)), "/keep"),
            (
                with(hold("x", "1"), "expires_in", json!("0s")),
                "/expires_in",
            ),
            (
                with(step("x", "refund", "pay"), "expires_in", json!("5s")),
                "/expires_in",
            ),
            (
                with(step("x", "refund", "pay"), "debit_account", json!("bank")),
                "/debit_account",
            ),
            (part("x", "refund", "pay", "0"), "/amount"),
            (part("x", "void", "pay", "5"), "/amount"),
            (
                with(step("x", "refund", "pay"), "amount", Value::Null),
                "/amount",
            ),
        ] {
            let refused = send(&nodes, &body).await;
            assert_eq!(refused.status, 400, "{body}: {refused:?}");
            assert_eq!(refused.json()["errors"][0]["pointer"], pointer, "{body}");
        }
        assert_eq!(nodes.get(1, "/v1/transfers/x").await.status, 404);
        let after = nodes.get(1, "/v1/accounts/alice").await.json();
        assert_eq!(before["balance"], after["balance"]);
        nodes.end().await;
    });
}
