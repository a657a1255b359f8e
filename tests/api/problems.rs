//! Requests that are wrong.

use serde_json::{Value, json};

use crate::nodes::{Nodes, run};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

#[test]
fn wrong_requests_are_named_and_change_nothing() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let before = nodes.get(1, "/v1/cluster").await.json()["last_log_index"].clone();
        let long = format!("/v1/kv/a?{}=1", "x".repeat(100));
        for (method, target, headers, body, status, code) in [
            ("GET", "/v1", &[][..], "", 404, "not_found"),
            ("GET", "/v1/ledgers/", &[], "", 404, "not_found"),
            ("GET", "/v1//ledgers", &[], "", 404, "not_found"),
            ("GET", "/v1/../v1/ledgers", &[], "", 404, "not_found"),
            ("DELETE", "/v1/ledgers", &[], "", 405, "method_not_allowed"),
            ("PATCH", "/v1/kv/a", &[], "", 405, "method_not_allowed"),
            (
                "POST",
                "/v1/ledgers",
                &[],
                "{}",
                415,
                "unsupported_media_type",
            ),
            (
                "POST",
                "/v1/transfers",
                &[("content-type", "text/plain")],
                "{}",
                415,
                "unsupported_media_type",
            ),
            ("POST", "/v1/transfers", &JSON, "{", 400, "malformed_json"),
            (
                "POST",
                "/v1/transfers",
                &JSON,
                "{} {}",
                400,
                "malformed_json",
            ),
            ("POST", "/v1/transfers", &JSON, "[]", 400, "invalid_value"),
            (
                "POST",
                "/v1/transfers/batch",
                &JSON,
                "{}",
                400,
                "missing_field",
            ),
            (
                "POST",
                "/v1/transfers?x=1",
                &JSON,
                "{}",
                400,
                "unknown_parameter",
            ),
            (
                "POST",
                "/v1/transfers?consistency=leader",
                &JSON,
                "{}",
                400,
                "unknown_parameter",
            ),
            (
                "GET",
                "/v1/ledgers?limit=1&limit=2",
                &[],
                "",
                400,
                "duplicate_parameter",
            ),
            ("GET", "/v1/ledgers?limit=0", &[], "", 400, "invalid_value"),
            (
                "GET",
                "/v1/ledgers?cursor=abc",
                &[],
                "",
                400,
                "invalid_cursor",
            ),
            (
                "GET",
                "/v1/accounts/a/transfers?sort=amount",
                &[],
                "",
                400,
                "unsupported_sort",
            ),
            (
                "GET",
                "/v1/accounts?ledger=%20",
                &[],
                "",
                400,
                "invalid_value",
            ),
            ("GET", "/v1/accounts/%20", &[], "", 400, "invalid_value"),
            (
                "GET",
                "/v1/kv/a?consistency=weak",
                &[],
                "",
                400,
                "invalid_value",
            ),
            (
                "GET",
                "/v1/kv/a",
                &[("quorate-consistency", "weak")],
                "",
                400,
                "invalid_value",
            ),
            ("GET", "/v1/kv/a?timeout=5", &[], "", 400, "invalid_value"),
            (
                "PUT",
                "/v1/kv/a",
                &[("quorate-timeout", "x")],
                "",
                400,
                "invalid_value",
            ),
            ("GET", &long, &[], "", 400, "unknown_parameter"),
            ("GET", "/readyz?verbose", &[], "", 400, "unknown_parameter"),
            (
                "POST",
                "/v1/cluster/init",
                &JSON,
                "{\"members\":[]}",
                422,
                "invalid_members",
            ),
        ] {
            let answer = nodes.ask(1, method, target, headers, body.to_owned()).await;
            assert_eq!(
                answer.problem(),
                (status, code.to_owned()),
                "{method} {target} {body}"
            );
        }
        let after = nodes.get(1, "/v1/cluster").await.json()["last_log_index"].clone();
        assert_eq!(before, after, "nothing was written");
        let allow = nodes.ask(1, "DELETE", "/v1/ledgers", &[], "").await;
        let mut methods: Vec<_> = allow.header("allow").split(',').collect();
        methods.sort_unstable();
        assert_eq!(methods, ["GET", "HEAD", "OPTIONS", "POST"]);
        nodes.end().await;
    });
}

#[test]
fn all_that_is_wrong_with_a_body_is_listed() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let body =
            json!({ "id": "", "debit_account": 1, "amount": "1,5", "code": -1, "more": null });
        let answer = nodes.post(1, "/v1/transfers", &body).await;
        assert_eq!(answer.problem().0, 400);
        let mut pointers: Vec<_> = answer.json()["errors"]
            .as_array()
            .unwrap()
            .iter()
            .map(|wrong| wrong["pointer"].as_str().unwrap().to_owned())
            .collect();
        pointers.sort();
        assert_eq!(
            pointers,
            [
                "/amount",
                "/code",
                "/credit_account",
                "/debit_account",
                "/id",
                "/more"
            ]
        );

        let query = nodes
            .get(1, "/v1/kv/a?consistency=weak&timeout=1&x=2")
            .await
            .json();
        let allowed = query["errors"]
            .as_array()
            .unwrap()
            .iter()
            .find(|wrong| !wrong["allowed"].is_null());
        assert_eq!(allowed.unwrap()["allowed"][0], "leader");
        assert_eq!(query["errors"].as_array().unwrap().len(), 3);
        nodes.end().await;
    });
}

#[test]
fn an_invalid_amount_is_not_also_called_missing() {
    run(async {
        let nodes = Nodes::formed(1).await;
        for name in ["amount", "amount_minor", "decimal_amount"] {
            let fee = json!({ "account": "fees", "amount_minor": 1 });
            let transfer = json!({ "id": "t", "debit_account": "a", "credit_account": "b", name: 12, "fee": fee });
            let refused = nodes
                .ask(1, "POST", "/v1/transfers", &JSON, transfer.to_string())
                .await
                .json();
            let errors = refused["errors"].as_array().unwrap().iter();
            let mut pointers =
                Vec::from_iter(errors.map(|error| error["pointer"].as_str().unwrap()));
            pointers.sort_by_key(|pointer| pointer.contains("fee"));
            assert_eq!(pointers, [&format!("/{name}"), "/fee/amount_minor"]);
        }
        nodes.end().await;
    });
}

#[test]
fn bodies_have_limits() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let padded = |len: usize| format!("{{}}{}", " ".repeat(len - 2));
        let large = nodes
            .ask(1, "POST", "/v1/transfers", &JSON, padded(1 << 20))
            .await;
        assert_eq!(large.problem(), (400, "missing_field".to_owned()));
        let larger = nodes
            .ask(1, "POST", "/v1/transfers", &JSON, padded((1 << 20) + 1))
            .await;
        assert_eq!(larger.problem(), (413, "body_too_large".to_owned()));
        let batch = nodes
            .ask(1, "POST", "/v1/transfers/batch", &JSON, padded(8 << 20))
            .await;
        assert_eq!(batch.problem(), (400, "missing_field".to_owned()));
        let larger = nodes
            .ask(
                1,
                "POST",
                "/v1/transfers/batch",
                &JSON,
                padded((8 << 20) + 1),
            )
            .await;
        assert_eq!(larger.problem(), (413, "body_too_large".to_owned()));
        let many = vec![Value::Null; 8191];
        let batch = nodes
            .post(1, "/v1/transfers/batch", &json!({ "transfers": many }))
            .await;
        assert_eq!(batch.problem(), (413, "too_many_items".to_owned()));
        assert_eq!(batch.json()["limit"], 8190);
        assert_eq!(nodes.get(1, "/readyz").await.status, 200, "it lives on");
        nodes.end().await;
    });
}

/// The sentence about a refusal.
async fn detail(nodes: &Nodes, path: &str, body: Value) -> String {
    let refused = nodes.post(1, path, &body).await;
    assert!(refused.status >= 400, "{refused:?}");
    let detail = refused.json()["detail"].as_str().map(str::to_owned);
    detail.unwrap_or_default()
}

#[test]
fn a_refusal_names_the_values_that_caused_it() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let ledger = |scale: u8| json!({ "id": "usd", "asset": "USD", "scale": scale });
        nodes.post(1, "/v1/ledgers", &ledger(2)).await;
        let limits = json!({ "debits_must_not_exceed_credits": true });
        for account in [
            json!({ "id": "bank", "ledger": "usd" }),
            json!({ "id": "alice", "ledger": "usd", "limits": limits }),
        ] {
            assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
        }
        let transfer = |id: &str, debit: &str, credit: &str, amount: Value| json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": amount });
        let paid = transfer("p1", "bank", "alice", json!("25.00"));
        assert_eq!(nodes.post(1, "/v1/transfers", &paid).await.status, 201);
        for (path, body, expected) in [
            (
                "/v1/ledgers",
                ledger(3),
                "Ledger usd already exists with different values: scale is 2, not 3",
            ),
            (
                "/v1/accounts",
                json!({ "id": "bank", "ledger": "usd", "code": 7 }),
                "Account bank already exists with different values: code is 0, not 7",
            ),
            (
                "/v1/accounts",
                json!({ "id": "bob", "ledger": "eur" }),
                "Ledger eur does not exist",
            ),
            (
                "/v1/transfers",
                transfer("p1", "bank", "alice", json!("0.05")),
                "Transfer p1 already exists with different values: amount is 2500, not 5",
            ),
            (
                "/v1/transfers",
                transfer("p2", "alice", "bank", json!("99.99")),
                "Account alice had only 25.00 USD available for the transfer of 99.99 USD: its debits must not exceed its credits",
            ),
            (
                "/v1/transfers",
                transfer("p3", "alice", "nobody", json!("0.01")),
                "Credit account nobody does not exist",
            ),
            (
                "/v1/transfers",
                transfer("p4", "alice", "bank", json!("0")),
                "The amount must be greater than 0",
            ),
            (
                "/v1/transfers",
                transfer("p5", "alice", "bank", json!(12.5)),
                "\"amount\" must be a number in a string, such as \"12.50\"",
            ),
        ] {
            assert_eq!(detail(&nodes, path, body).await, expected);
        }
        nodes.end().await;
    });
}

#[test]
fn a_plus_in_a_query_is_explained() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let path = "/v1/accounts/a/transfers?from=2026-01-31T09:08:07";
        let refused = nodes.get(1, &format!("{path}+01:00")).await;
        assert_eq!(refused.problem(), (400, "invalid_value".to_owned()));
        let detail = refused.json()["detail"].as_str().unwrap().to_owned();
        assert!(detail.contains("%2B"), "{detail}");
        let understood = nodes.get(1, &format!("{path}%2B01:00")).await;
        assert_eq!(understood.problem(), (404, "account_not_found".to_owned()));
        nodes.end().await;
    });
}

#[test]
fn json_ends_with_a_line_and_null_stands_for_an_absent_field() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let ledger = "\u{feff}{\"id\":\"usd\",\"asset\":\"USD\",\"scale\":2}";
        let created = nodes.ask(1, "POST", "/v1/ledgers", &JSON, ledger).await;
        assert_eq!(created.status, 201, "{created:?}");
        let account = json!({ "id": "a", "ledger": "usd", "code": null, "limits": null });
        let account = nodes.post(1, "/v1/accounts", &account).await;
        assert_eq!((account.status, &account.json()["code"]), (201, &json!(0)));
        let found = nodes.get(1, "/v1/accounts/a").await;
        let absent = nodes.get(1, "/v1/accounts/b").await;
        let document = nodes.get(1, "/openapi.json").await;
        for answer in [created, account, found, absent, document] {
            assert!(answer.body.ends_with(b"}\n"), "{answer:?}");
        }
        nodes.end().await;
    });
}
