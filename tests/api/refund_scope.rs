//! The scope `ledger:refund` gives payers their money back, and changes nothing else.

use std::collections::BTreeSet;

use quorate::program::Config;
use quorate_machine::kinds::Kind;
use serde_json::{Value, json};

use crate::etcd;
use crate::market::{Market, pay, pay_minor_units, step, with};
use crate::nodes::{Answer, run};
use crate::permissions::{ask, closed, create};

/// The routes that post transfers.
const POSTING: [&str; 4] = [
    "/v1/transfers",
    "/v1/transfers/batch",
    "/v1/transactions",
    "/v1/transactions/batch",
];

/// The scope for refunds between all accounts of the market.
pub(crate) const STAFF: [&str; 5] = [
    "ledger:read",
    "ledger:refund:ann",
    "ledger:refund:bob",
    "ledger:refund:fees",
    "ledger:refund:s:",
];

/// The status of gRPC.
const PERMISSION_DENIED: u8 = 7;

fn document() -> Value {
    serde_json::from_str(include_str!("../openapi.json")).unwrap()
}

/// Returns the body with which `route` posts `posting`.
fn body(route: &str, id: &str, mut posting: Value) -> Value {
    if route.contains("transfers") {
        let transfer = with(posting, json!({ "id": id }));
        return if route.ends_with("batch") {
            json!({ "transfers": [transfer] })
        } else {
            transfer
        };
    }
    let metadata = posting.as_object_mut().unwrap().remove("metadata");
    let transaction =
        json!({ "id": id, "metadata": metadata.unwrap_or(json!({})), "postings": [posting] });
    if route.ends_with("batch") {
        json!({ "transactions": [transaction] })
    } else {
        transaction
    }
}

async fn post(market: &Market, route: &str, id: &str, posting: Value) -> Answer {
    let path = route.strip_prefix("/v1/").unwrap();
    market.ask("POST", path, body(route, id, posting)).await
}

/// Returns all accounts, and all transfers with their metadata.
async fn books(market: &Market) -> [Value; 2] {
    let transactions = market.get("transactions?limit=1000").await;
    let transactions = transactions["data"].as_array().unwrap().iter();
    let postings = transactions.map(|transaction| transaction["postings"].clone());
    [
        market.get("accounts").await["data"].take(),
        postings.collect(),
    ]
}

#[track_caller]
fn assert_lacks(answer: &Answer, scope: &str) {
    assert_eq!(
        answer.problem(),
        (403, "forbidden".to_owned()),
        "{answer:?}"
    );
    let detail = answer.json()["detail"].take();
    let wanted = format!("does not have the scope {scope}");
    assert!(detail.as_str().unwrap().contains(&wanted), "{detail}");
}

/// Returns a market with one transfer of each sort that a step can refer to.
async fn with_history() -> Market {
    let market = Market::open().await;
    let plain = || pay("ann", "bob", "100.00");
    let parts = json!({ "fee": { "account": "fees", "share": "10%" }, "splits": [{ "account": "s:books", "share": "5%", "name": "tip" }] });
    let bank_fee = json!({ "chargeback": true, "amount": "1.00", "bank_fee": { "account": "fees", "amount": "1.00" } });
    let refund = |of, more| with(step("refund", of), more);
    for (id, posting) in [
        ("plain", plain()),
        ("hold", with(plain(), json!({ "kind": "hold" }))),
        ("sale", with(plain(), parts.clone())),
        ("back", refund("plain", json!({ "amount": "1.00" }))),
        ("disputed", refund("plain", bank_fee)),
        ("kept", with(plain(), parts)),
        ("kept-back", refund("kept", json!({ "keep_fee": true }))),
    ] {
        market.post(id, &[posting]).await;
    }
    market
}

/// Returns postings that an administrator can send, each with the scope that staff lacks for it.
fn forbidden() -> Vec<(Value, &'static str)> {
    let (write, force) = ("ledger:write", "ledger:force");
    let plain = |more| with(pay("ann", "bob", "1.00"), more);
    let refund = |of, more| with(with(step("refund", of), json!({ "amount": "0.01" })), more);
    let adjust = |more| with(step("adjust", "hold"), more);
    let bank_fee = json!({ "account": "fees", "amount": "0.01" });
    vec![
        (pay("ann", "bob", "1"), write),
        (plain(json!({})), write),
        (pay_minor_units("ann", "bob", 1), write),
        (
            with(
                pay_minor_units("ann", "bob", 1),
                json!({ "decimal_amount": "0.01" }),
            ),
            write,
        ),
        (
            with(
                pay("bob", "ann", "available"),
                json!({ "max_amount_minor": "1" }),
            ),
            write,
        ),
        (plain(json!({ "kind": "hold", "expires_in": "1h" })), write),
        (plain(json!({ "force": true })), force),
        (
            plain(json!({ "fee": { "account": "fees", "amount": "0.01" } })),
            write,
        ),
        (
            plain(json!({ "splits": [{ "account": "fees", "amount": "0.01" }] })),
            write,
        ),
        (
            with(
                pay("bob", "ann", "available"),
                json!({ "max_amount": "0.01" }),
            ),
            write,
        ),
        (
            with(
                pay("bob", "ann", "owed"),
                json!({ "max_amount": "0.01", "optional": true }),
            ),
            write,
        ),
        (
            with(
                step("capture", "hold"),
                json!({ "amount": "0.01", "keep": true }),
            ),
            write,
        ),
        (
            with(
                step("capture", "hold"),
                json!({ "amount": "0.01", "keep": true, "excess": true }),
            ),
            write,
        ),
        (adjust(json!({ "change": "-0.01" })), write),
        (adjust(json!({ "change_minor": "1" })), write),
        (refund("back", json!({ "reversal": false })), write),
        (refund("back", json!({ "reversal": true })), write),
        (
            refund(
                "disputed/1",
                json!({ "reversal": true, "chargeback": false }),
            ),
            write,
        ),
        (refund("disputed/1", json!({ "dispute": "won" })), force),
        (refund("disputed/bank_fee", json!({})), write),
        (
            refund("plain", json!({ "force": true, "chargeback": false })),
            force,
        ),
        (
            refund("plain", json!({ "chargeback": true, "bank_fee": bank_fee })),
            force,
        ),
        (
            refund("plain", json!({ "metadata": { "date": "2020-01-31" } })),
            write,
        ),
        (refund("sale/fee", json!({})), write),
        (refund("sale/tip", json!({})), write),
        (refund("sale/2", json!({})), write),
        (refund("sale/3.all", json!({})), write),
        (step("refund", "kept/fee"), write),
    ]
}

/// A new field or a new kind fails here, until it is known whether staff may send it.
#[test]
fn each_field_and_each_kind_of_a_posting_is_judged() {
    let harmless = ["id", "code", "linked", "name", "keep_fee"].map(str::to_owned);
    let cases = Vec::from_iter(forbidden().into_iter().map(|(posting, _)| posting));
    let tried = cases
        .iter()
        .flat_map(|posting| posting.as_object().unwrap().keys().cloned());
    let document = document();
    let fields = |route: &str, within: &str| {
        let body = &document["paths"][route]["post"]["requestBody"]["content"]["application/json"]
            ["schema"];
        let resolve = |schema: &Value| match schema["$ref"].as_str() {
            Some(target) => document.pointer(&target[1..]).unwrap().clone(),
            None => schema.clone(),
        };
        let object = resolve(resolve(body).pointer(within).unwrap());
        Vec::from_iter(object["properties"].as_object().unwrap().keys().cloned())
    };
    let described = [
        fields(POSTING[0], ""),
        fields(POSTING[2], "/properties/postings/items"),
    ]
    .concat();
    assert_eq!(
        BTreeSet::from_iter(described),
        tried.chain(harmless).collect()
    );
    let kinds = cases
        .iter()
        .map(|posting| posting["kind"].as_str().unwrap_or("transfer"));
    assert_eq!(
        BTreeSet::from_iter(kinds.chain(["void"])),
        BTreeSet::from(*Kind::NAMES)
    );
}

#[test]
fn staff_sends_no_other_posting_by_any_route() {
    run(async {
        let mut market = with_history().await;
        let admin = market.token.clone();
        let before = books(&market).await;
        market.act_as("staff", &STAFF).await;
        for (posting, scope) in forbidden() {
            for route in POSTING {
                let answer = post(&market, route, "x", posting.clone()).await;
                // Only a transaction has parts, optional postings, or several postings for one step.
                if answer.status != 400 || route.contains("transactions") {
                    assert_lacks(&answer, scope);
                }
            }
            // A permitted posting opens no door for its neighbor.
            let mut pair = body(POSTING[2], "x", posting);
            let postings = pair["postings"].as_array_mut().unwrap();
            postings.insert(0, step("void", "hold"));
            let key = ("idempotency-key", "k");
            let answer = market
                .ask_with(key, "POST", "transactions", &pair.to_string())
                .await;
            assert_lacks(&answer, scope);
        }
        // A linked transfer loses its terms.
        let linked = with(
            step("refund", "sale/2"),
            json!({ "id": "x", "linked": true }),
        );
        let batch =
            json!({ "transfers": [linked, with(step("void", "hold"), json!({ "id": "y" }))] });
        assert_lacks(
            &market.ask("POST", "transfers/batch", batch).await,
            "ledger:write",
        );
        let bearer = format!("Bearer {}", market.token);
        for (media, file) in [
            (
                "text/csv",
                "id,debit_account,credit_account,amount\nx,ann,bob,5\n".to_owned(),
            ),
            (
                "application/x-ndjson",
                body(POSTING[0], "x", pay("ann", "bob", "5")).to_string(),
            ),
        ] {
            let headers = [("content-type", media), ("authorization", &bearer)];
            let answer = market
                .nodes
                .ask(1, "POST", POSTING[1], &headers, file)
                .await;
            assert_lacks(&answer, "ledger:write");
        }
        for (more, status) in [
            (json!({ "credit_account": "fees" }), 400),
            (json!({ "amount": "98.01" }), 422),
        ] {
            let answer = post(
                &market,
                POSTING[0],
                "x",
                with(step("refund", "plain"), more),
            )
            .await;
            assert_eq!(answer.status, status, "{answer:?}");
        }
        // The scope for force adds only to the one for writes.
        market
            .act_as("both", &[&STAFF[..], &["ledger:force"]].concat())
            .await;
        for (posting, _) in forbidden() {
            assert_lacks(
                &post(&market, POSTING[2], "x", posting).await,
                "ledger:write",
            );
        }
        let lost = json!({ "dispute": "lost" });
        assert_lacks(
            &market.ask("PUT", "transfers/disputed/dispute", lost).await,
            "ledger:write",
        );
        assert_eq!(books(&market).await, before);

        // The token was the only reason for the refusals.
        market.token = admin;
        for (number, (posting, _)) in forbidden().into_iter().enumerate() {
            let answer = post(&market, POSTING[2], &format!("x{number}"), posting).await;
            assert_eq!(answer.status, 201, "{answer:?}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn staff_is_refused_every_other_write() {
    run(async {
        let mut market = with_history().await;
        market.act_as("staff", &STAFF).await;
        let document = document();
        let mut writes = Vec::new();
        for (path, operations) in document["paths"].as_object().unwrap() {
            let methods = ["post", "put", "patch", "delete"].into_iter();
            let methods = methods.filter(|method| operations.get(method).is_some());
            writes.extend(methods.map(|method| (method.to_uppercase(), path.clone())));
        }
        writes.retain(|(method, path)| method != "POST" || !POSTING.contains(&path.as_str()));
        writes.retain(|(_, path)| path != "/v1/requests");
        assert!(writes.len() >= 25, "{writes:?}");
        let account = json!({ "path": "/v1/accounts", "body": { "id": "new", "ledger": "usd" } });
        let joined = json!({ "requests": [account] });
        let joined = market.must("POST", "requests", joined).await;
        assert_eq!(joined["responses"][0]["status"], 403);
        for (method, path) in writes {
            let target = path.replace(['{', '}'], "");
            let answer = ask(
                &market.nodes,
                1,
                Some(&market.token),
                &method,
                &target,
                json!({}),
            )
            .await;
            assert_eq!(answer.status, 403, "{method} {path}: {answer:?}");
        }
        let listen = |config: &mut Config| {
            config.require_tokens = true;
            etcd::listen(config);
        };
        market.nodes.restart_with(1, listen).await;
        let (address, header) = (
            market.nodes.etcd_address(1),
            format!("authorization: {}\r\n", market.token),
        );
        for path in [
            "kv/range",
            "kv/put",
            "kv/txn",
            "kv/deleterange",
            "kv/compaction",
            "lease/grant",
        ] {
            let answer = etcd::call(&address, &header, path, json!({})).await;
            assert_eq!(answer["code"], PERMISSION_DENIED, "{path}: {answer}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn staff_refunds_and_voids_by_each_route_under_its_own_name() {
    run(async {
        let mut market = with_history().await;
        for number in 0..POSTING.len() {
            let hold = with(pay("ann", "bob", "1.00"), json!({ "kind": "hold" }));
            market.post(&format!("h{number}"), &[hold]).await;
        }
        market.act_as("staff:4711", &STAFF).await;
        for (number, route) in POSTING.into_iter().enumerate() {
            let details = json!({ "amount": "1.00", "code": 7, "metadata": { "reason": "late" } });
            let steps = [
                with(step("refund", "plain"), details),
                step("void", &format!("h{number}")),
            ];
            for (name, posting) in ["r", "v"].into_iter().zip(steps) {
                let answer = post(&market, route, &format!("{name}{number}"), posting).await;
                assert!(answer.status <= 201, "{answer:?}");
            }
        }
        let part = with(
            step("refund", "sale"),
            json!({ "amount": "20.00", "keep_fee": true, "name": "part" }),
        );
        assert_eq!(market.send("part", &[part]).await, "created");
        for result in ["created", "exists"] {
            assert_eq!(market.send("rest", &[step("refund", "sale")]).await, result);
        }
        assert_eq!(
            market.send("more", &[step("refund", "sale")]).await,
            "exceeds_remaining"
        );
        let own = market
            .ids("transactions?author=staff:4711&status=posted")
            .await;
        assert_eq!(own, ["r0", "r1", "r2", "r3", "part", "rest"]);
        market.nodes.end().await;
    });
}

#[test]
fn prefixes_keep_staff_from_deposits_and_payouts() {
    run(async {
        let mut market = Market::open().await;
        // `bob` stands for the bank.
        let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
        for (id, posting) in [
            ("deposit", pay("bob", "ann", "50.00")),
            ("sale", with(pay("ann", "s:books", "50.00"), fee)),
            ("payout", pay("s:books", "bob", "5.00")),
            (
                "pending",
                with(pay("s:books", "bob", "5.00"), json!({ "kind": "hold" })),
            ),
        ] {
            market.post(id, &[posting]).await;
        }
        market
            .act_as(
                "staff",
                &["ledger:refund:ann", "ledger:refund:s:", "ledger:read"],
            )
            .await;
        let sale = with(step("refund", "sale"), json!({ "amount": "1.00" }));
        for posting in [
            step("refund", "deposit"),
            step("refund", "payout"),
            step("void", "pending"),
            sale.clone(),
        ] {
            let answer = post(&market, POSTING[0], "x", posting).await;
            assert_lacks(&answer, "ledger:write for both accounts");
        }
        assert_eq!(
            market
                .send("x", &[with(sale, json!({ "keep_fee": true }))])
                .await,
            "created"
        );
        let identity = market.get("whoami").await;
        let text = |one: &Value| {
            format!(
                "{} {}",
                one["scope"].as_str().unwrap(),
                one["prefix"].as_str().unwrap()
            )
        };
        let permissions =
            Vec::from_iter(identity["permissions"].as_array().unwrap().iter().map(text));
        assert_eq!(identity["name"], "staff");
        assert_eq!(
            permissions.join(", "),
            "ledger:refund ann, ledger:refund s:, ledger:read "
        );
        market.nodes.end().await;
    });
}

#[test]
fn staff_undoes_no_payout_even_within_its_prefixes() {
    run(async {
        let mut market = Market::open().await;
        let unprefixed = json!({ "name": "all", "scopes": ["ledger:refund"] });
        let refused = market.ask("POST", "tokens", unprefixed).await;
        assert_eq!(refused.problem(), (400, "invalid_value".to_owned()));
        let banks = [
            json!({ "id": "s:asset", "limits": { "credits_must_not_exceed_debits": true } }),
            json!({ "id": "s:side", "normal_side": "debit" }),
            json!({ "id": "s:plain" }),
        ];
        let mut undoing = Vec::new();
        for bank in banks {
            let id = bank["id"].as_str().unwrap().to_owned();
            let account = with(bank, json!({ "ledger": "usd" }));
            market.must("POST", "accounts", account).await;
            let [sale, held, pending, captured, split, paid] =
                ["sale", "held", "pending", "captured", "split", "paid"]
                    .map(|name| format!("{id}-{name}"));
            let payout = || pay("s:books", &id, "10.00");
            let hold = || with(payout(), json!({ "kind": "hold" }));
            let to_bank = json!({ "splits": [{ "account": id, "amount": "10.00" }] });
            for (name, posting) in [
                (&sale, pay(&id, "s:books", "50.00")),
                (&held, hold()),
                (&pending, hold()),
                (&captured, step("capture", &held)),
                (&split, with(pay("ann", "s:books", "10.00"), to_bank)),
                (&paid, payout()),
            ] {
                market.post(name, &[posting]).await;
            }
            undoing.push(step("void", &pending));
            undoing.extend([captured, split, paid].map(|of| step("refund", &of)));
        }
        // A seller in debt is no bank.
        let debt = with(pay("s:bikes", "fees", "5.00"), json!({ "force": true }));
        market.post("debt", &[debt]).await;
        market
            .post("order", &[pay("ann", "s:bikes", "20.00")])
            .await;
        market.act_as("staff", &STAFF).await;
        let before = books(&market).await;
        for (id, is_payout) in [
            ("s:plain-paid", true),
            ("s:side-pending", true),
            ("order", false),
        ] {
            let shown = market.get(&format!("transfers/{id}")).await;
            assert_eq!(shown["payout"] == true, is_payout, "{shown}");
        }
        for posting in undoing {
            for route in &POSTING[2..] {
                let answer = post(&market, route, "x", posting.clone()).await;
                assert_lacks(&answer, "ledger:write");
                assert!(
                    answer.json()["detail"].to_string().contains("payout"),
                    "{answer:?}"
                );
            }
        }
        assert_eq!(books(&market).await, before);
        for of in ["s:asset-sale", "s:plain-sale", "order"] {
            let refund = with(step("refund", of), json!({ "amount": "1.00" }));
            assert_eq!(
                market.send(&format!("{of}-back"), &[refund]).await,
                "created"
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn each_node_applies_the_scope() {
    run(async {
        let (nodes, admin) = closed().await;
        let account = |id| ("/v1/accounts", json!({ "id": id, "ledger": "usd" }));
        for (path, body) in [
            ("/v1/cluster/upgrade", json!({})),
            (
                "/v1/ledgers",
                json!({ "id": "usd", "asset": "USD", "scale": 2 }),
            ),
            account("ann"),
            account("bob"),
            (POSTING[0], body(POSTING[0], "p", pay("ann", "bob", "9.00"))),
        ] {
            let answer = ask(&nodes, 1, Some(&admin), "POST", path, body).await;
            assert!(answer.status <= 201, "{answer:?}");
        }
        let staff = create(&nodes, Some(&admin), "staff", &STAFF).await;
        for node in 1..=3 {
            let id = format!("r{node}");
            let send = |id: &str, posting| {
                ask(
                    &nodes,
                    node,
                    Some(&staff),
                    "POST",
                    POSTING[0],
                    body(POSTING[0], id, posting),
                )
            };
            let refund = with(step("refund", "p"), json!({ "amount": "1.00" }));
            assert_eq!(send(&id, refund).await.status, 201);
            let again = with(step("refund", &id), json!({ "reversal": false }));
            for posting in [pay("ann", "bob", "1"), again] {
                assert_lacks(&send("x", posting).await, "ledger:write");
            }
        }
        nodes.end().await;
    });
}
