//! Decimal amounts, credit limits, the amount `available`, and fees.

use serde_json::{Value, json};

use crate::holds::{funds, hold, opened, part, send, step};
use crate::nodes::{Answer, Nodes, run};
use crate::permissions::{ask, closed, create};

fn posting(debit: &str, credit: &str, amount: &str) -> Value {
    json!({ "debit_account": debit, "credit_account": credit, "amount": amount })
}

fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
    object[name] = value.into();
    object
}

fn pay(id: &str, amount: &str) -> Value {
    with(posting("alice", "shop", amount), "id", id)
}

/// Checks the status of `answer`, and its value at `pointer`.
#[track_caller]
fn check(answer: &Answer, status: u16, pointer: &str, wanted: &str) {
    assert_eq!(answer.status, status, "{answer:?}");
    assert_eq!(
        answer.json().pointer(pointer),
        Some(&json!(wanted)),
        "{answer:?}"
    );
}

#[track_caller]
fn check_invalid(answer: &Answer, field: &str) {
    check(answer, 400, "/errors/0/pointer", field);
}

async fn transact(nodes: &Nodes, id: &str, postings: &[&Value]) -> Answer {
    let body = json!({ "id": id, "postings": postings });
    nodes.post(1, "/v1/transactions", &body).await
}

#[test]
fn a_decimal_amount_is_the_same_as_its_minor_units() {
    run(async {
        let nodes = opened(1).await;
        let keyed = [
            ("content-type", "application/json"),
            ("idempotency-key", "k"),
        ];
        let mut minor = with(pay("t", ""), "amount_minor", "1250");
        minor.as_object_mut().unwrap().remove("amount");
        for body in [pay("t", "12.50").to_string(), minor.to_string()] {
            check(
                &nodes.ask(1, "POST", "/v1/transfers", &keyed, body).await,
                201,
                "/amount",
                "1250",
            );
        }
        check(
            &send(&nodes, &pay("t", "12.5000")).await,
            200,
            "/result",
            "exists",
        );
        // These are refused in a repetition too.
        for unclear in [json!("1250"), json!(1250), json!("12.500")] {
            let body = with(pay("t", ""), "amount", unclear);
            check_invalid(&send(&nodes, &body).await, "/amount");
        }
        check_invalid(&send(&nodes, &pay("u", "12.505")).await, "/amount");
        // Zero must not stand for all that is left.
        check_invalid(
            &send(&nodes, &part("r", "refund", "t", "0.00")).await,
            "/amount",
        );
        check(
            &send(&nodes, &part("r", "refund", "t", "2.5")).await,
            201,
            "/amount",
            "250",
        );

        let file = async |amount: &str| {
            let text = format!("id,debit_account,credit_account,amount\nf,alice,shop,{amount}\n");
            nodes
                .ask(
                    1,
                    "POST",
                    "/v1/transfers/batch",
                    &[("content-type", "text/csv")],
                    text,
                )
                .await
        };
        assert_eq!(file("0.001").await.json()["errors"][0]["line"], 2);
        assert_eq!(file("5.0").await.status, 400);
        assert_eq!(file("5").await.status, 400);
        assert_eq!(file("5.00").await.status, 200);
        let mut rows = vec![with(pay("lost", "1.00"), "debit_account", "nobody")];
        rows.extend((0..10).map(|number| pay(&format!("b{number}"), "0.1")));
        let batch = nodes
            .post(1, "/v1/transfers/batch", &json!({ "transfers": rows }))
            .await;
        check(&batch, 422, "/results/0/code", "debit_account_not_found");
        assert_eq!(funds(&nodes, "shop").await[0], "1600");
        nodes.end().await;
    });
}

#[test]
fn an_amount_without_a_known_scale_does_not_use_up_its_id() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let early = send(&nodes, &pay("t", "12.0")).await;
        check(&early, 422, "/code", "debit_account_not_found");
        assert_eq!(early.json().get("index"), None);
        let account = |id| json!({ "id": id, "ledger": "jpy", "credit_limit": "12.0" });
        check(
            &nodes.post(1, "/v1/accounts", &account("alice")).await,
            422,
            "/code",
            "ledger_not_found",
        );
        let jpy = json!({ "id": "jpy", "asset": "JPY", "scale": 0 });
        assert_eq!(nodes.post(1, "/v1/ledgers", &jpy).await.status, 201);
        for (node, id) in [(2, "alice"), (3, "shop")] {
            check(
                &nodes.post(node, "/v1/accounts", &account(id)).await,
                201,
                "/credit_limit",
                "12",
            );
        }
        check(&send(&nodes, &pay("t", "12.0")).await, 201, "/amount", "12");
        nodes.end().await;
    });
}

#[test]
fn a_credit_limit_counts_holds_and_can_fall_below_the_debt() {
    run(async {
        let nodes = opened(1).await;
        let set = async |id: &str, limit: &str| {
            let body = json!({ "credit_limit": limit });
            ask(
                &nodes,
                1,
                None,
                "PATCH",
                &format!("/v1/accounts/{id}"),
                body,
            )
            .await
        };
        check(&set("bank", "1.00").await, 422, "/code", "wrong_kind");
        check(
            &set("nobody", "1.00").await,
            404,
            "/code",
            "account_not_found",
        );
        check_invalid(&set("alice", "0.001").await, "/credit_limit");
        check(&set("alice", "50.00").await, 200, "/spendable", "20000");
        assert_eq!(send(&nodes, &hold("h", "170.00")).await.status, 201);
        let why = "Account alice had -20.00 USD available, because 170.00 USD are held: the transfer of 30.01 USD would have \
                   exceeded its credit limit, which is now 50.00 USD";
        let refused = send(&nodes, &pay("t", "30.01")).await;
        check(&refused, 422, "/detail", why);
        check(&set("alice", "5.00").await, 200, "/spendable", "-1500");
        let feed = format!("/v1/feed?since={}", refused.header("quorate-index"));
        for (target, account) in [
            ("/v1/accounts/alice", ""),
            ("/v1/accounts", "/data/0"),
            (&feed, "/events/0/data"),
        ] {
            check(
                &nodes.get(1, target).await,
                200,
                &format!("{account}/credit_limit"),
                "500",
            );
        }
        assert_eq!(send(&nodes, &step("c", "capture", "h")).await.status, 201);

        let open = async |body: &Value| nodes.post(1, "/v1/accounts", body).await;
        let bob = json!({ "id": "bob", "ledger": "usd", "credit_limit": "1.00" });
        assert_eq!(
            open(&bob).await.json()["limits"]["debits_must_not_exceed_credits"],
            true
        );
        set("bob", "2.00").await;
        check(&open(&bob).await, 200, "/credit_limit", "200");
        let other = open(&with(bob, "credit_limit", "2.00")).await.json();
        assert!(
            other["detail"].to_string().contains("credit_limit"),
            "{other}"
        );
        nodes.end().await;
    });
}

#[test]
fn available_takes_what_is_there_once() {
    run(async {
        let nodes = opened(1).await;
        let held = with(hold("h", "available"), "max_amount", "100.00");
        check(&send(&nodes, &held).await, 201, "/amount", "10000");
        let some = with(posting("alice", "shop", "available"), "max_amount", "1.00");
        let batch = json!({ "transactions": [{ "id": "o", "postings": [posting("bank", "shop", "0.01"), some] }] });
        check(
            &nodes.post(1, "/v1/transactions/batch", &batch).await,
            200,
            "/results/0/amount",
            "100",
        );
        let batch = json!({ "transfers": [pay("all", "available"), pay("none", "available")] });
        for result in ["created", "exists"] {
            let answer = nodes.post(1, "/v1/transfers/batch", &batch).await;
            check(&answer, 422, "/results/0/result", result);
            check(&answer, 422, "/results/0/amount", "4900");
            check(&answer, 422, "/results/1/code", "exceeds_credits");
        }
        let fixed = send(&nodes, &pay("all", "49.00")).await.json();
        assert!(
            fixed["detail"]
                .to_string()
                .contains("all that was available, not 4900"),
            "{fixed}"
        );
        for (body, field) in [
            (with(pay("x", "1.00"), "max_amount", "1.00"), "/max_amount"),
            (
                with(pay("x", "available"), "max_amount", Value::Null),
                "/max_amount",
            ),
            (part("x", "capture", "h", "available"), "/amount"),
        ] {
            check_invalid(&send(&nodes, &body).await, field);
        }
        nodes.end().await;
    });
}

#[test]
fn a_fee_becomes_a_posting_and_stays_repeatable() {
    run(async {
        let nodes = opened(1).await;
        let fee = json!({ "account": "bank", "share": "2.9%", "amount": "0.30" });
        let paying = |amount| with(posting("alice", "shop", amount), "fee", fee.clone());
        let free = with(
            paying("1.00"),
            "fee",
            json!({ "account": "bank", "share": "0%" }),
        );
        send(&nodes, &hold("h", "100.00")).await;
        send(
            &nodes,
            &with(part("c", "capture", "h", "40.00"), "keep", true),
        )
        .await;
        let rest = json!({ "kind": "capture", "of": "h", "fee": fee });
        let batch = json!({ "transactions": [
            { "id": "a", "postings": [free] },
            { "id": "b", "postings": [free, paying("0.29")] },
        ]});
        let answer = nodes.post(1, "/v1/transactions/batch", &batch).await;
        check_invalid(&answer, "/transactions/1/postings/1/fee");
        for status in [201, 200] {
            let answer = transact(&nodes, "o", &[&free, &paying("19.99"), &rest]).await;
            for (place, amount) in ["100", "1999", "87", "6000", "204"].iter().enumerate() {
                check(
                    &answer,
                    status,
                    &format!("/postings/{place}/amount"),
                    amount,
                );
            }
            check(&answer, status, "/postings/4/id", "o/5");
            check(&answer, status, "/postings/4/debit_account", "shop");
        }
        check(
            &transact(&nodes, "late", &[&rest]).await,
            422,
            "/code",
            "hold_ended",
        );
        check_invalid(
            &send(&nodes, &part("r", "refund", "o", "0.01")).await,
            "/of",
        );
        for wrong in [
            paying("0.29"),
            paying("available"),
            with(paying("1.00"), "kind", "hold"),
        ] {
            check_invalid(&transact(&nodes, "x", &[&wrong]).await, "/postings/0/fee");
        }
        let (small, large) = (paying("1.00"), paying("999.00"));
        assert_eq!(transact(&nodes, "x", &[&small; 501]).await.status, 400);
        check(
            &transact(&nodes, "x", &[&small, &large]).await,
            422,
            "/errors/0/pointer",
            "/postings/1",
        );
        let batch = json!({ "transactions": [
            { "id": "y", "postings": [small, large] },
            { "id": "z", "postings": [small], "metadata": { "order": "7" } },
        ]});
        let answer = nodes.post(1, "/v1/transactions/batch", &batch).await;
        assert_eq!(answer.json()["results"][0]["posting"], 1);
        check(
            &nodes.get(1, "/v1/transactions/z").await,
            200,
            "/postings/1/metadata/order",
            "7",
        );
        nodes.end().await;
    });
}

#[test]
fn a_token_for_some_accounts_gets_no_credit_and_reaches_no_others() {
    run(async {
        let (nodes, admin) = closed().await;
        let own = create(
            &nodes,
            Some(&admin),
            "own",
            &["ledger:write:alice", "ledger:write:shop"],
        )
        .await;
        let account = json!({ "id": "alice", "ledger": "usd", "credit_limit": "1.00" });
        let raise = json!({ "credit_limit": "9.00" });
        let fee = with(
            posting("alice", "shop", "1.00"),
            "fee",
            json!({ "account": "fees", "share": "1%" }),
        );
        for (token, method, path, body, status) in [
            (
                &admin,
                "POST",
                "ledgers",
                json!({ "id": "usd", "asset": "USD", "scale": 2 }),
                201,
            ),
            (&own, "POST", "accounts", account.clone(), 403),
            (&admin, "POST", "accounts", account, 201),
            (&own, "PATCH", "accounts/alice", raise.clone(), 403),
            (&admin, "PATCH", "accounts/alice", raise, 200),
            (
                &own,
                "POST",
                "transactions",
                json!({ "id": "o", "postings": [fee] }),
                403,
            ),
            (
                &own,
                "POST",
                "transfers",
                with(posting("x", "y", "1.00"), "id", "t"),
                403,
            ),
        ] {
            let answer = ask(&nodes, 1, Some(token), method, &format!("/v1/{path}"), body).await;
            assert_eq!(answer.status, status, "{path}: {answer:?}");
        }
        nodes.end().await;
    });
}
