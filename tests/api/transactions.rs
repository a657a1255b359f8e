//! Transactions, as shops and their accountants use them.

use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Client};
use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::cli::{file, quorate};
use crate::holds::{funds, hold, ids, opened, send};
use crate::nodes::{Answer, Nodes, patient, run};
use crate::permissions;

fn posting(debit: &str, credit: &str, amount: &str) -> Value {
    json!({ "debit_account": debit, "credit_account": credit, "amount": cents(amount) })
}

fn transaction(id: &str, postings: &[Value]) -> Value {
    json!({ "id": id, "metadata": { "order": "77" }, "postings": postings })
}

/// The shop of [`opened`], and an account for fees.
async fn shop(count: u64) -> Nodes {
    let nodes = opened(count).await;
    let fees = json!({ "id": "fees", "ledger": "usd" });
    assert_eq!(nodes.post(1, "/v1/accounts", &fees).await.status, 201);
    nodes
}

async fn post(nodes: &Nodes, body: &Value) -> Answer {
    nodes.post(1, "/v1/transactions", body).await
}

/// The balances of Alice, the shop and the fees.
async fn balances(nodes: &Nodes) -> [String; 3] {
    let mut balances = [const { String::new() }; 3];
    for (balance, account) in balances.iter_mut().zip(["alice", "shop", "fees"]) {
        [*balance, _, _] = funds(nodes, account).await;
    }
    balances
}

/// Place and code of the only refusal in a problem, after checking that the problem has the same code.
#[track_caller]
fn refusal(answer: &Answer) -> (u16, String, String) {
    let (status, code) = answer.problem();
    let errors = &answer.json()["errors"];
    assert_eq!(errors.as_array().map(Vec::len), Some(1), "{answer:?}");
    assert_eq!(errors[0]["code"], code, "{answer:?}");
    let pointer = errors[0]["pointer"].as_str().unwrap().to_owned();
    (status, pointer, code)
}

fn refused(status: u16, pointer: &str, code: &str) -> (u16, String, String) {
    (status, pointer.to_owned(), code.to_owned())
}

#[test]
fn a_payment_and_its_fee_are_one_transaction() {
    run(async {
        let nodes = shop(3).await;
        let payment = transaction(
            "o77",
            &[
                posting("alice", "shop", "10000"),
                posting("shop", "fees", "300"),
            ],
        );
        for (node, status, result) in [(2, 201, "created"), (1, 200, "exists"), (3, 200, "exists")]
        {
            let answer = nodes.post(node, "/v1/transactions", &payment).await;
            assert_eq!(answer.status, status, "{answer:?}");
            assert_eq!(answer.header("location"), "/v1/transactions/o77");
            let answer = answer.json();
            assert_eq!(
                (&answer["id"], &answer["result"]),
                (&json!("o77"), &json!(result))
            );
            assert_eq!(balances(&nodes).await, ["5000", "9700", "300"]);
        }
        let shown = nodes.get(2, "/v1/transactions/o77").await.json();
        assert_eq!(
            (&shown["status"], &shown["metadata"]),
            (&json!("posted"), &json!({ "order": "77" }))
        );
        let postings = shown["postings"].as_array().unwrap();
        let amounts: Vec<_> = postings
            .iter()
            .map(|row| (&row["id"], &row["amount"]))
            .collect();
        assert_eq!(
            amounts,
            [
                (&json!("o77"), &json!("10000")),
                (&json!("o77/2"), &json!("300"))
            ]
        );
        assert_eq!(
            ids(&nodes, "/v1/accounts/shop/transfers").await,
            ["o77", "o77/2"]
        );
        let of_order = ids(&nodes, "/v1/transfers?metadata.order=77").await;
        assert_eq!(of_order, ["o77", "o77/2"]);
        let url = format!("http://{}", nodes.addresses[0]);
        let table = quorate(&url, &["transfer", "list", "--metadata", "order=77"]).await;
        assert!(table.out.contains(" 3.00 USD "), "{table:?}");
        // Each posting is a transfer, which can be read and refunded.
        let fee = nodes.get(1, "/v1/transfers/o77%2F2").await.json();
        assert_eq!(fee["credit_account"], "fees");
        let back = json!({ "id": "r1", "kind": "refund", "of": "o77/2" });
        assert_eq!(send(&nodes, &back).await.json()["of"], "o77/2");
        assert_eq!(balances(&nodes).await, ["5000", "10000", "0"]);
        nodes.end().await;
    });
}

#[test]
fn held_money_is_captured_together_with_a_fee() {
    run(async {
        let nodes = shop(1).await;
        assert_eq!(send(&nodes, &hold("h78", "10000")).await.status, 201);
        let capture = json!({ "kind": "capture", "of": "h78", "amount": "95.00" });
        let order = transaction("o78", &[capture, posting("shop", "fees", "300")]);
        assert_eq!(post(&nodes, &order).await.status, 201);
        assert_eq!(post(&nodes, &order).await.status, 200);
        assert_eq!(balances(&nodes).await, ["5500", "9200", "300"]);
        assert_eq!(funds(&nodes, "alice").await[1], "0");
        // A transaction can also reserve money for two shops, and each hold ends on its own.
        let mut both = [hold("", "1000"), hold("", "2000")];
        for hold in &mut both {
            hold.as_object_mut().unwrap().remove("id");
        }
        assert_eq!(post(&nodes, &transaction("o79", &both)).await.status, 201);
        assert_eq!(funds(&nodes, "alice").await, ["5500", "3000", "2500"]);
        let second = json!({ "id": "c79", "kind": "capture", "of": "o79/2" });
        assert_eq!(send(&nodes, &second).await.status, 201);
        assert_eq!(funds(&nodes, "alice").await, ["3500", "1000", "2500"]);
        nodes.end().await;
    });
}

fn step(id: &str, kind: &str, of: &str) -> Value {
    json!({ "id": id, "kind": kind, "of": of })
}

/// The payment `o77` of Alice, with a fee.
fn payment() -> Value {
    let postings = [
        posting("alice", "shop", "10000"),
        posting("shop", "fees", "300"),
    ];
    transaction("o77", &postings)
}

#[test]
fn a_whole_payment_is_refunded_and_its_refund_too() {
    run(async {
        let nodes = shop(3).await;
        let before = balances(&nodes).await;
        assert_eq!(before, ["15000", "0", "0"]);
        assert_eq!(post(&nodes, &payment()).await.status, 201);
        let paid = balances(&nodes).await;
        let mut refund = step("r77", "refund", "o77");
        (refund["code"], refund["metadata"]) = (json!(7), json!({ "why": "broken" }));
        for (node, status, result) in [(3, 201, "created"), (1, 200, "exists"), (2, 200, "exists")]
        {
            let answer = nodes.post(node, "/v1/transfers", &refund).await;
            assert_eq!(answer.status, status, "{answer:?}");
            assert_eq!(answer.header("location"), "/v1/transactions/r77");
            assert_eq!(answer.json()["result"], result);
            let shown = nodes.get(1, "/v1/transactions/r77").await.json();
            for shown in [&answer.json(), &shown] {
                assert_eq!(shown["metadata"], json!({ "why": "broken" }));
                // The shop can pay only because it also gets the fee back.
                let rows = shown["postings"].as_array().unwrap().iter();
                let rows = rows.map(|row| [&row["id"], &row["of"], &row["amount"], &row["code"]]);
                assert_eq!(
                    json!(rows.collect::<Vec<_>>()),
                    json!([["r77", "o77/1", "10000", 7], ["r77/2", "o77/2", "300", 7]])
                );
            }
            assert_eq!(balances(&nodes).await, before);
        }
        // Nothing is refunded twice, and the id stands for this refund.
        let twice = send(&nodes, &step("r78", "refund", "o77")).await;
        assert_eq!(refusal(&twice), refused(422, "/of", "exceeds_remaining"));
        let other = send(&nodes, &step("r77", "refund", "o77/1")).await;
        assert_eq!(other.status, 409);
        refund["metadata"] = json!({});
        let other = send(&nodes, &refund).await;
        assert_eq!(
            refusal(&other),
            refused(409, "/metadata", "exists_with_different_fields")
        );
        let again = json!({ "id": "rr77", "kind": "refund", "of": "r77", "reversal": false });
        let mistake = send(&nodes, &again).await;
        assert_eq!(mistake.status, 201, "{mistake:?}");
        assert_eq!(balances(&nodes).await, paid);
        nodes.end().await;
    });
}

#[test]
fn all_holds_of_a_transaction_are_captured_or_voided() {
    run(async {
        let nodes = shop(1).await;
        let held = |account: &str, amount: &str| {
            let mut held = posting("alice", account, amount);
            held["kind"] = json!("hold");
            held
        };
        for id in ["h1", "h2", "h3"] {
            let both = transaction(id, &[held("shop", "1000"), held("fees", "20")]);
            assert_eq!(post(&nodes, &both).await.status, 201);
        }
        let partly =
            json!({ "id": "c0", "kind": "capture", "of": "h3/1", "amount": "0.01", "keep": true });
        for (body, status, expected) in [
            (step("c1", "capture", "h1"), 201, ["13980", "2040", "11940"]),
            (step("v2", "void", "h2"), 201, ["13980", "1020", "12960"]),
            (step("c1", "capture", "h1"), 200, ["13980", "1020", "12960"]),
            (partly, 201, ["13979", "1019", "12960"]),
            (step("c3", "capture", "h3"), 201, ["12960", "0", "12960"]),
        ] {
            let answer = send(&nodes, &body).await;
            assert_eq!(answer.status, status, "{body}: {answer:?}");
            assert_eq!(funds(&nodes, "alice").await, expected, "{body}");
        }
        assert_eq!(balances(&nodes).await, ["12960", "2000", "40"]);
        nodes.end().await;
    });
}

#[test]
fn a_step_that_does_not_fit_every_posting_names_the_posting_and_changes_nothing() {
    run(async {
        let nodes = shop(1).await;
        assert_eq!(post(&nodes, &payment()).await.status, 201);
        let mut held = posting("alice", "shop", "1000");
        held["kind"] = json!("hold");
        let mixed = transaction("o78", &[posting("alice", "fees", "20"), held]);
        assert_eq!(post(&nodes, &mixed).await.status, 201);
        let before = balances(&nodes).await;
        let with = |mut step: Value, name: &str, value: Value| {
            step[name] = value;
            step
        };
        let refund = step("x", "refund", "o77");
        let posting_of = |mut step: Value| {
            step.as_object_mut().unwrap().remove("id");
            json!({ "id": "x", "postings": [posting("alice", "shop", "1"), step] })
        };
        for (target, body, expected, names) in [
            (
                "transfers",
                step("x", "refund", "o78"),
                refused(422, "/of", "wrong_kind"),
                "o78/2",
            ),
            (
                "transfers",
                step("x", "void", "o78"),
                refused(422, "/of", "wrong_kind"),
                "o78/1",
            ),
            (
                "transfers",
                with(refund.clone(), "amount", json!("0.05")),
                refused(400, "/of", "invalid_value"),
                "o77/1 or o77/2",
            ),
            (
                "transfers",
                with(step("x", "capture", "o78"), "keep", json!(true)),
                refused(400, "/of", "invalid_value"),
                "o78/1 or o78/2",
            ),
            (
                "transfers/batch",
                json!({ "transfers": [refund] }),
                refused(400, "/transfers/0/of", "invalid_value"),
                "a batch of transactions",
            ),
            (
                "transactions",
                posting_of(with(refund.clone(), "amount", json!("0.05"))),
                refused(400, "/postings/1/of", "invalid_value"),
                "o77/1 or o77/2",
            ),
        ] {
            let answer = nodes.post(1, &format!("/v1/{target}"), &body).await;
            assert_eq!(refusal(&answer), expected, "{body}");
            let detail = answer.json()["detail"].to_string();
            assert!(detail.contains(names), "{detail}");
            assert_eq!(nodes.get(1, "/v1/transfers/x").await.status, 404);
            assert_eq!(balances(&nodes).await, before);
        }
        let chain = with(refund, "linked", json!(true));
        assert_eq!(send(&nodes, &chain).await.problem().1, "chain_open");
        // The shop has spent the money, so only the fee could be given back.
        let spend = json!({ "id": "t1", "debit_account": "shop", "credit_account": "bank", "amount": "90.00" });
        assert_eq!(send(&nodes, &spend).await.status, 201);
        for _ in 0..2 {
            let answer = send(&nodes, &step("r77", "refund", "o77")).await;
            assert_eq!(refusal(&answer), refused(422, "/of", "exceeds_credits"));
            let detail = answer.json()["detail"].to_string();
            assert!(detail.contains("o77/1: "), "{detail}");
        }
        // Each posting can be named alone, also the first one.
        let first = with(step("r1", "refund", "o77/1"), "amount", json!("5.00"));
        assert_eq!(send(&nodes, &first).await.json()["of"], "o77/1");
        let first = nodes.get(1, "/v1/transfers/o77%2F1").await.json();
        assert_eq!(
            (&first["id"], &first["amount"]),
            (&json!("o77"), &json!("10000"))
        );
        nodes.end().await;
    });
}

#[test]
fn a_refused_posting_is_named_and_nothing_is_posted() {
    run(async {
        let nodes = shop(1).await;
        let before = balances(&nodes).await;
        let pay = posting("alice", "shop", "10000");
        let fee = posting("shop", "fees", "10001");
        let tip = posting("alice", "fees", "1");
        let order = transaction("o77", &[pay.clone(), fee.clone(), tip.clone()]);
        let first = post(&nodes, &order).await;
        assert_eq!(
            refusal(&first),
            refused(422, "/postings/1", "exceeds_credits")
        );
        let detail = first.json()["detail"].to_string();
        assert!(detail.contains("only 100.00 USD available"), "{detail}");
        assert_eq!(balances(&nodes).await, before);

        // The shop has enough money now, but its customer was told that the order failed.
        let fund = json!({ "id": "f1", "debit_account": "bank", "credit_account": "shop", "amount": "5.00" });
        assert_eq!(send(&nodes, &fund).await.status, 201);
        let before = balances(&nodes).await;
        let again = post(&nodes, &order).await;
        assert_eq!(
            refusal(&again),
            refused(422, "/postings/1", "exceeds_credits")
        );
        assert_eq!(again.header("quorate-refused-earlier"), "true");
        for (postings, expected) in [
            (
                &[pay.clone()][..],
                refused(409, "/postings", "exists_with_different_fields"),
            ),
            (
                &[pay.clone(), fee.clone()],
                refused(409, "/postings", "exists_with_different_fields"),
            ),
            (
                &[pay.clone(), posting("shop", "fees", "1"), tip.clone()],
                refused(409, "/postings/1", "exists_with_different_fields"),
            ),
            (
                &[tip.clone(), fee.clone(), tip.clone()],
                refused(409, "/postings/0", "exists_with_different_fields"),
            ),
        ] {
            let answer = post(&nodes, &transaction("o77", postings)).await;
            assert_eq!(refusal(&answer), expected, "{postings:?}");
        }
        let mut single = pay.clone();
        single["id"] = json!("o77");
        assert_eq!(send(&nodes, &single).await.status, 409);
        assert_eq!(balances(&nodes).await, before);
        let shown = nodes.get(1, "/v1/transactions/o77").await.json();
        assert_eq!(shown["status"], "refused");
        let reasons: Vec<_> = shown["postings"]
            .as_array()
            .unwrap()
            .iter()
            .map(|row| &row["refusal"])
            .collect();
        assert_eq!(reasons, [&json!("chain_failed"), &json!("exceeds_credits")]);
        assert_eq!(
            post(&nodes, &transaction("o77b", &[pay, fee, tip]))
                .await
                .status,
            201
        );

        // A refusal that does not depend on the balances leaves the id free for a corrected request.
        let same = transaction(
            "o80",
            &[posting("bank", "alice", "1"), posting("fees", "fees", "1")],
        );
        assert_eq!(
            refusal(&post(&nodes, &same).await),
            refused(422, "/postings/1", "accounts_must_differ")
        );
        assert_eq!(nodes.get(1, "/v1/transactions/o80").await.status, 404);
        let corrected = transaction("o80", &[posting("bank", "alice", "1")]);
        assert_eq!(post(&nodes, &corrected).await.status, 201);
        nodes.end().await;
    });
}

#[test]
fn the_id_of_a_transaction_stands_for_its_postings_for_ever() {
    run(async {
        let nodes = shop(1).await;
        let [a, b, c] = [
            posting("alice", "shop", "100"),
            posting("alice", "shop", "200"),
            posting("alice", "fees", "300"),
        ];
        assert_eq!(
            post(&nodes, &transaction("o1", &[a.clone(), b.clone()]))
                .await
                .status,
            201
        );
        let before = balances(&nodes).await;
        for (postings, pointer) in [
            (&[a.clone()][..], "/postings"),
            (&[a.clone(), b.clone(), c.clone()], "/postings"),
            (&[a.clone(), c.clone()], "/postings/1"),
            (&[b.clone(), a.clone()], "/postings/0"),
        ] {
            let answer = post(&nodes, &transaction("o1", postings)).await;
            assert_eq!(
                refusal(&answer),
                refused(409, pointer, "exists_with_different_fields"),
                "{postings:?}"
            );
        }
        let mut other = transaction("o1", &[a.clone(), b.clone()]);
        other["metadata"]["order"] = json!("78");
        let answer = post(&nodes, &other).await;
        assert_eq!(answer.json()["fields"], json!(["metadata"]));
        assert_eq!(balances(&nodes).await, before);

        // A transfer and a batch have used these ids, so no transaction can add postings to them.
        let named = |id: &str, linked: bool| {
            let mut transfer = a.clone();
            (transfer["id"], transfer["linked"]) = (json!(id), json!(linked));
            transfer
        };
        assert_eq!(send(&nodes, &named("t1", false)).await.status, 201);
        let batch = json!({ "transfers": [named("t2", true), named("t3", false)] });
        assert_eq!(
            nodes.post(1, "/v1/transfers/batch", &batch).await.status,
            200
        );
        // A batch cannot add a transfer to the transaction either, although its first transfer looks like the first posting.
        let mut first = named("o1", true);
        first["metadata"] = json!({ "order": "77" });
        let batch = json!({ "transfers": [first, named("t4", false)] });
        let answer = nodes.post(1, "/v1/transfers/batch", &batch).await;
        assert_eq!(answer.status, 422);
        let results = &answer.json()["results"];
        let codes = [&results[0]["code"], &results[1]["code"]];
        assert_eq!(codes, ["exists_with_different_fields", "chain_failed"]);
        let detail = results[0]["detail"].to_string();
        assert!(detail.contains("not linked to the next"), "{detail}");
        assert_eq!(nodes.get(1, "/v1/transfers/t4").await.status, 404);
        let before = balances(&nodes).await;
        for id in ["t1", "t2"] {
            let body = json!({ "id": id, "postings": [a, b] });
            let answer = post(&nodes, &body).await;
            assert_eq!(
                refusal(&answer),
                refused(409, "/postings", "exists_with_different_fields"),
                "{id}"
            );
        }
        assert_eq!(balances(&nodes).await, before);
        let plain = nodes.get(1, "/v1/transactions/t1").await.json();
        assert_eq!(plain["postings"].as_array().unwrap().len(), 1);
        let linked = nodes.get(1, "/v1/transactions/t2").await;
        assert_eq!(linked.problem(), (404, "transfer_not_found".to_owned()));
        assert!(
            linked.json()["detail"]
                .to_string()
                .contains("/v1/transfers/t2")
        );
        assert_eq!(nodes.get(1, "/v1/transactions/o2").await.problem().0, 404);
        nodes.end().await;
    });
}

#[test]
fn money_is_exchanged_between_two_ledgers_or_in_neither() {
    run(async {
        let nodes = shop(1).await;
        let eur = json!({ "id": "eur", "asset": "EUR", "scale": 2 });
        assert_eq!(nodes.post(1, "/v1/ledgers", &eur).await.status, 201);
        for (id, ledger) in [("fx-usd", "usd"), ("fx-eur", "eur"), ("alice-eur", "eur")] {
            let account = json!({ "id": id, "ledger": ledger });
            assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
        }
        let exchange = |id, dollars| {
            let euros = posting("fx-eur", "alice-eur", "9200");
            transaction(id, &[euros, posting("alice", "fx-usd", dollars)])
        };
        let answer = post(&nodes, &exchange("fx1", "15001")).await;
        assert_eq!(
            refusal(&answer),
            refused(422, "/postings/1", "exceeds_credits")
        );
        assert_eq!(funds(&nodes, "alice-eur").await[0], "0");
        let answer = post(&nodes, &exchange("fx2", "10000")).await.json();
        let ledgers = [0, 1].map(|place| &answer["postings"][place]["ledger"]);
        assert_eq!(ledgers, [&json!("eur"), &json!("usd")]);
        assert_eq!(funds(&nodes, "alice-eur").await[0], "9200");
        assert_eq!(funds(&nodes, "alice").await[0], "5000");
        nodes.end().await;
    });
}

#[test]
fn a_transaction_has_up_to_1000_postings() {
    run(async {
        let nodes = shop(1).await;
        let wages = |count| vec![posting("bank", "alice", "3"); count];
        for count in [0, 1001] {
            let answer = post(&nodes, &transaction("wages", &wages(count))).await;
            assert_eq!(refusal(&answer), refused(400, "/postings", "invalid_value"));
        }
        let mut long = transaction("wages", &wages(1000));
        long["id"] = json!("w".repeat(128));
        for status in [201, 200] {
            let answer = post(&nodes, &long).await;
            assert_eq!(answer.status, status);
            assert_eq!(answer.json()["postings"].as_array().unwrap().len(), 1000);
            assert_eq!(funds(&nodes, "alice").await[0], "18000");
        }
        // The last posting fails, and so do the 999 before it.
        let mut wages = wages(1000);
        wages[999] = posting("shop", "alice", "1");
        let answer = post(&nodes, &transaction("wages", &wages)).await;
        assert_eq!(
            refusal(&answer),
            refused(422, "/postings/999", "exceeds_credits")
        );
        assert_eq!(funds(&nodes, "alice").await[0], "18000");
        let shown = nodes.get(1, "/v1/transactions/wages").await.json();
        assert_eq!(shown["postings"][1]["id"], "wages/1000");
        nodes.end().await;
    });
}

#[test]
fn each_transaction_of_a_batch_has_its_own_result() {
    run(async {
        let nodes = shop(3).await;
        assert_eq!(send(&nodes, &hold("h1", "1000")).await.status, 201);
        let (pay, fee) = (
            posting("alice", "shop", "100"),
            posting("shop", "fees", "3"),
        );
        let paid = transaction(
            "o1",
            &[json!({ "kind": "capture", "of": "h1" }), fee.clone()],
        );
        let all = [
            paid.clone(),
            transaction(
                "o2",
                &[pay.clone(), fee.clone(), posting("alice", "shop", "99999")],
            ),
            transaction("o3", std::slice::from_ref(&pay)),
            paid,
            transaction("o3", &[pay.clone(), fee.clone()]),
        ];
        let post = async |query: &str, all: &[Value]| {
            let target = format!("/v1/transactions/batch{query}");
            nodes
                .post(2, &target, &json!({ "transactions": all }))
                .await
        };
        for (first, earlier) in [("created", ""), ("exists", "true")] {
            let answer = post("", &all).await;
            assert_eq!(answer.status, 422, "{answer:?}");
            assert_eq!(answer.header("quorate-refused-earlier"), earlier);
            let results = answer.json()["results"].take();
            let brief =
                |row: &Value| json!([row["id"], row["result"], row["code"], row["posting"]]);
            assert_eq!(
                Value::from_iter(results.as_array().unwrap().iter().map(brief)),
                json!([
                    ["o1", first, null, null],
                    ["o2", "refused", "exceeds_credits", 2],
                    ["o3", first, null, null],
                    ["o1", "exists", null, null],
                    ["o3", "refused", "exists_with_different_fields", null],
                ])
            );
            assert_eq!(answer.json()["summary"]["refused"], 2);
            let found = ids(&nodes, "/v1/transfers?metadata.order=77").await;
            assert_eq!(found, ["o1", "o1/2", "o3"]);
            assert!(
                results[1]["detail"].to_string().contains("999.99 USD"),
                "{results}"
            );
            assert_eq!(balances(&nodes).await, ["13900", "1097", "3"]);
        }
        assert_eq!(post("", &all[..1]).await.status, 200);
        let nothing = post("?on_refusal=error", &all[1..2]).await;
        assert_eq!(nothing.problem(), (422, "nothing_posted".to_owned()));

        let good = transaction("x", &[pay.clone(), fee.clone()]);
        let wrong = |last| [good.clone(), transaction("y", &[fee.clone(), last])];
        for (all, pointer) in [
            (&[][..], "/transactions"),
            (
                &wrong(posting("alice", "shop", "1.505")),
                "/transactions/1/postings/1/amount",
            ),
            (
                &wrong(json!({ "kind": "refund", "of": "o1", "amount": "0.01" })),
                "/transactions/1/postings/1/of",
            ),
        ] {
            let answer = post("", all).await;
            assert_eq!(answer.status, 400, "{answer:?}");
            assert_eq!(answer.json()["errors"][0]["pointer"], pointer);
        }
        let large = |number| {
            transaction(
                &format!("z{number}"),
                &vec![posting("fees", "alice", "1"); 910],
            )
        };
        let mut most: Vec<Value> = (0..9).map(large).collect();
        most.push(good);
        assert_eq!(post("", &most).await.problem().1, "too_many_items");
        let mut described = large(0);
        described["metadata"] =
            Value::from_iter((0..10).map(|name| (name.to_string(), "x".repeat(500))));
        let copied = post("", &[described]).await;
        assert_eq!(copied.problem(), (413, "body_too_large".to_owned()));
        assert!(
            copied.json()["detail"].to_string().contains("metadata"),
            "{copied:?}"
        );
        assert_eq!(balances(&nodes).await, ["13900", "1097", "3"]);
        assert_eq!(post("", &most[..9]).await.json()["summary"]["created"], 9);
        nodes.end().await;
    });
}

#[test]
fn invalid_input_changes_nothing() {
    run(async {
        let nodes = shop(1).await;
        let before = balances(&nodes).await;
        let good = posting("alice", "shop", "1");
        let with = |name: &str, value: Value| {
            let mut bad = good.clone();
            bad[name] = value;
            transaction("x", &[good.clone(), bad])
        };
        for (body, pointer) in [
            (json!({ "id": "x" }), "/postings"),
            (json!({ "id": "x", "postings": "all" }), "/postings"),
            (json!({ "id": "x", "postings": [good, 5] }), "/postings/1"),
            (json!({ "postings": [good] }), "/id"),
            (transaction("x/2", std::slice::from_ref(&good)), "/id"),
            (with("amount", json!("12.505")), "/postings/1/amount"),
            (with("amount", Value::Null), "/postings/1/amount"),
            (with("id", json!("y")), "/postings/1/id"),
            (with("linked", json!(true)), "/postings/1/linked"),
            (with("metadata", json!({})), "/postings/1/metadata"),
            (with("of", json!("pay")), "/postings/1/of"),
            (with("kind", json!("gift")), "/postings/1/kind"),
        ] {
            let answer = post(&nodes, &body).await;
            assert_eq!(answer.status, 400, "{body}: {answer:?}");
            assert_eq!(answer.json()["errors"][0]["pointer"], pointer, "{body}");
        }
        let unknown = json!({ "kind": "refund", "of": "nothing" });
        let answer = post(&nodes, &transaction("x", &[good.clone(), unknown])).await;
        assert_eq!(answer.problem(), (404, "transfer_not_found".to_owned()));
        // No other request can choose the id of a posting.
        let mut transfer = good.clone();
        transfer["id"] = json!("x/2");
        assert_eq!(send(&nodes, &transfer).await.status, 400);
        let batch = json!({ "transfers": [transfer] });
        assert_eq!(
            nodes.post(1, "/v1/transfers/batch", &batch).await.status,
            400
        );
        let account = json!({ "id": "x/2", "ledger": "usd" });
        assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 400);
        assert_eq!(nodes.get(1, "/v1/transactions/x").await.status, 404);
        assert_eq!(balances(&nodes).await, before);
        nodes.end().await;
    });
}

#[test]
fn a_token_must_permit_writes_to_every_account() {
    run(async {
        let (nodes, admin) = permissions::closed().await;
        let ask =
            |token, method, target, body| permissions::ask(&nodes, 1, token, method, target, body);
        let usd = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        assert_eq!(
            ask(Some(&*admin), "POST", "/v1/ledgers", usd).await.status,
            201
        );
        for id in ["shop:cash", "shop:sales", "fees"] {
            let account = json!({ "id": id, "ledger": "usd" });
            assert_eq!(
                ask(Some(&*admin), "POST", "/v1/accounts", account)
                    .await
                    .status,
                201
            );
        }
        let scopes = ["ledger:write:shop:"];
        let token = permissions::create(&nodes, Some(&admin), "shop", &scopes).await;
        let sale = posting("shop:cash", "shop:sales", "100");
        let own = transaction("o1", &[sale.clone(), sale.clone()]);
        let foreign = transaction("o2", &[sale, posting("shop:cash", "fees", "1")]);
        let post = |token, body: &Value| ask(token, "POST", "/v1/transactions", body.clone());
        let refused = post(Some(&*token), &foreign).await;
        assert_eq!(refused.problem(), (403, "forbidden".to_owned()));
        let both = json!({ "transactions": [own, foreign] });
        let refused = ask(Some(&*token), "POST", "/v1/transactions/batch", both).await;
        assert_eq!(refused.problem(), (403, "forbidden".to_owned()));
        let shown = ask(Some(&*admin), "GET", "/v1/transactions/o2", Value::Null).await;
        assert_eq!(shown.status, 404);
        // A new cluster takes transactions as soon as it has checked that all of its nodes know them.
        nodes
            .wait_for(|| async { post(Some(&*token), &own).await.status == 201 })
            .await;
        assert_eq!(post(Some(&*admin), &foreign).await.status, 201);
        // A reader must see all postings.
        let reader = permissions::create(&nodes, Some(&admin), "fees", &["ledger:read:fees"]).await;
        for (token, target, status) in [
            (&token, "/v1/transactions/o2", 200),
            (&reader, "/v1/transactions/o2", 403),
            (&reader, "/v1/transfers/o2%2F2", 200),
        ] {
            let answer = ask(Some(&**token), "GET", target, Value::Null).await;
            assert_eq!(answer.status, status, "{answer:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_command_line_and_the_client_post_transactions() {
    run(async {
        let nodes = shop(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let payment = [
            posting("alice", "shop", "1250"),
            posting("shop", "fees", "30"),
        ];
        let (_dir, path) = file("o77.json", transaction("o77", &payment).to_string());
        for result in ["created", "exists"] {
            let ran = quorate(&url, &["transaction", "post", &format!("@{path}")]).await;
            assert_eq!(ran.code, 0, "{ran:?}");
            assert!(
                ran.out.contains(result) && ran.out.contains("12.50"),
                "{ran:?}"
            );
        }
        let shown = quorate(&url, &["transaction", "show", "o77", "-o", "json"]).await;
        assert_eq!(shown.json()["postings"][1]["id"], "o77/2");
        let rows = quorate(&url, &["transaction", "show", "o77", "-o", "csv"]).await;
        let fee = rows.out.lines().nth(2).unwrap();
        assert!(
            fee.starts_with("o77/2,,shop,fees,30,usd,posted,,o77,"),
            "{fee}"
        );
        let fee = quorate(&url, &["transfer", "refund", "o77/2", "--amount", "0.10"]).await;
        assert_eq!(fee.code, 0, "{fee:?}");
        assert_eq!(balances(&nodes).await, ["13750", "1230", "20"]);
        let twice = r#"{"id":"o78","postings":[{"debit_account":"alice","credit_account":"shop","amount":"0.01","amount":"0.02"}]}"#;
        let ran = quorate(&url, &["transaction", "post", twice]).await;
        assert!(ran.code != 0 && ran.err.contains("twice"), "{ran:?}");

        let client = Client::new(std::slice::from_ref(&url), patient()).unwrap();
        let back = NewPosting::refund("o77/1").amount(Amount::minor_units(250));
        let fee = NewPosting::transfer("alice", "fees", Amount::minor_units(5));
        let new = TransactionTerms::new("o79", back.code(7)).and(fee);
        assert!(client.post(&new).await.unwrap().is_new());
        assert!(!client.post(&new).await.unwrap().is_new());
        let found = client.transaction_state("o79").await.unwrap().unwrap();
        assert_eq!((found.postings.len(), found.postings[0].code), (2, 7));
        assert!(client.transaction_state("o80").await.unwrap().is_none());
        assert_eq!(balances(&nodes).await, ["13995", "980", "25"]);

        // A whole transaction is refunded in one request.
        let order = transaction("o80", &payment);
        assert_eq!(post(&nodes, &order).await.status, 201);
        let whole = quorate(&url, &["transfer", "refund", "o80", "--id", "r80"]).await;
        assert!(whole.code == 0 && whole.out.contains("r80/2"), "{whole:?}");
        let refund = TransactionTerms::new("r80", NewPosting::refund("o80"));
        let refunded = client.post(&refund).await.unwrap();
        assert!(!refunded.is_new());
        assert_eq!(refunded.postings.len(), 2);
        assert_eq!(balances(&nodes).await, ["13995", "980", "25"]);
        nodes.end().await;
    });
}
