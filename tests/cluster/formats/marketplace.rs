//! The data that cluster version 5 has added, and the effects that it must keep.

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use super::responses::response;
use crate::write_until_done;

/// The name of the token that writes the orders.
const AUTHOR: &str = "checkout";
/// The first day that is not closed.
const FIRST_OPEN_DAY: &str = "2026-02-01";
/// A key that is not UTF-8.
const BYTE_KEY: &str = "/v1/kv/hash/%5Cx00%5Cxff?escaped=true";

/// Where the data directory has an order.
#[derive(Clone, Copy)]
pub(super) enum Age {
    /// In a period file.
    Archived,
    /// In the tables, with its holds in pages.
    Flushed,
    /// Only in the log.
    Recent,
}

impl Age {
    pub(super) const ALL: [Age; 3] = [Age::Archived, Age::Flushed, Age::Recent];

    /// The id of a step of the order.
    pub(super) fn id(self, step: &str) -> String {
        match self {
            Age::Archived => format!("first-{step}"),
            Age::Flushed => format!("second-{step}"),
            Age::Recent => format!("third-{step}"),
        }
    }

    fn date(self) -> &'static str {
        match self {
            Age::Archived => "2026-01-15",
            Age::Flushed => "2026-01-31",
            Age::Recent => FIRST_OPEN_DAY,
        }
    }
}

/// The path of a key above 1 KiB.
fn long_key() -> String {
    format!("/v1/kv/long/{}", "k".repeat(1024))
}

pub(super) fn post(cluster: &Cluster, list: &str, body: &Value) -> Response {
    let response = cluster.ask(1, "POST", &format!("/v1/{list}"), &body.to_string());
    response.expect("a response")
}

/// Creates the ledger and its accounts. Returns the secret of the author's token.
pub(super) fn open(cluster: &Cluster) -> String {
    let create = |path, body: Value| write_until_done(cluster, "POST", path, &body.to_string());
    create(
        "/v1/ledgers",
        json!({ "id": "eur", "asset": "EUR", "scale": 2 }),
    );
    for id in ["ann", "fees", "courier", "suspect"] {
        create("/v1/accounts", json!({ "id": id, "ledger": "eur" }));
    }
    let limits = json!({ "debits_must_not_exceed_credits": true });
    for id in ["sellers:books", "sellers:bikes"] {
        create(
            "/v1/accounts",
            json!({ "id": id, "ledger": "eur", "limits": limits }),
        );
    }
    create("/v1/tokens", json!({ "name": AUTHOR, "scopes": ["admin"] })).field("secret")
}

/// The transactions of an order. In the end, the hold `bikes` still reserves 5,000.
fn order(age: Age) -> Vec<Value> {
    let hold = |name: &str, seller: &str, amount: &str| json!({ "name": name, "kind": "hold", "debit_account": "ann", "credit_account": seller, "amount": amount, "expires_in": CENTURY });
    let fee = json!({ "account": "fees", "share": "2.9%", "amount": "30", "remainder": "fee" });
    let splits = json!([{ "name": "delivery", "account": "courier", "share": "12.5%", "code": 7 }]);
    let steps = [
        (
            "cart",
            json!([
                hold("books", "sellers:books", "2999"),
                hold("bikes", "sellers:bikes", "7000"),
                hold("wrap", "sellers:books", "150")
            ]),
        ),
        (
            "paid",
            json!([{ "kind": "capture", "of": age.id("cart/books"), "fee": fee, "splits": splits }]),
        ),
        (
            "deposit",
            json!([{ "kind": "capture", "of": age.id("cart/bikes"), "amount": "2000", "keep": true, "fee": fee }]),
        ),
        (
            "unwrapped",
            json!([{ "kind": "void", "of": age.id("cart/wrap") }]),
        ),
        (
            "returned",
            json!([{ "kind": "refund", "of": age.id("paid/books"), "amount": "1000" }]),
        ),
        // The fee stays, so the seller gets into debt.
        (
            "chargeback",
            json!([{ "kind": "refund", "of": age.id("deposit"), "force": true, "keep_fee": true }]),
        ),
    ];
    let metadata = json!({ "date": age.date(), "cart": age.id("cart") });
    let transaction = |(step, postings)| json!({ "id": age.id(step), "postings": postings, "metadata": metadata });
    steps.map(transaction).into()
}

/// Adds an order, two refused transfers, and a hold that expires.
pub(super) fn add_order(cluster: &Cluster, token: &str, age: Age) {
    let ask = |method: &str, path: &str, body: &str| {
        let mut connection = Connection::open(cluster.addr(1)).expect("a connection");
        let header = format!("authorization: Bearer {token}\r\n");
        let sent = connection.send_with(method, path, &header, body.as_bytes());
        sent.and_then(|()| connection.receive())
            .expect("a response")
    };
    for transaction in order(age) {
        let created = ask("POST", "/v1/transactions", &transaction.to_string());
        assert_eq!(created.status, 201, "{}", created.text());
    }
    let payout = json!({ "id": age.id("payout"), "debit_account": "sellers:bikes", "credit_account": "ann", "amount": "1" });
    let again = json!({ "id": age.id("again"), "kind": "capture", "of": age.id("cart/wrap") });
    for (transfer, code) in [(payout, "exceeds_credits"), (again, "hold_ended")] {
        let refused = ask("POST", "/v1/transfers", &transfer.to_string());
        assert_eq!(refused.field("code"), code, "{}", refused.text());
    }
    let id = age.id("forgotten");
    let hold = json!({ "id": id, "kind": "hold", "debit_account": "ann", "credit_account": "courier", "amount": "5", "expires_in": "1s" });
    assert_eq!(ask("POST", "/v1/transfers", &hold.to_string()).status, 201);
    wait_for("the expiry of a hold", PATIENCE, || {
        let status = ask("GET", &format!("/v1/transfers/{id}"), "").field("status");
        (status == "expired").then_some(())
    });
}

/// Freezes an account and closes a month. The log then also gets the commands that they refuse.
pub(super) fn add_restrictions(cluster: &Cluster) {
    let freeze = r#"{"frozen":"debits"}"#;
    write_until_done(cluster, "PUT", "/v1/accounts/suspect/freeze", freeze);
    let close = json!({ "before": FIRST_OPEN_DAY, "time_zone": "Europe/Berlin" }).to_string();
    wait_for("the sums of the close", PATIENCE, || {
        let response = cluster
            .ask(1, "PUT", "/v1/ledgers/eur/close", &close)
            .ok()?;
        (response.json()["complete"] == true).then_some(())
    });
    check_restrictions(cluster, "early");
}

/// Adds keys that earlier cluster versions refuse. Returns the log index of the last one.
pub(super) fn add_keys(cluster: &Cluster) -> u64 {
    write_until_done(cluster, "PUT", BYTE_KEY, "value");
    write_until_done(cluster, "PUT", &long_key(), "value").index()
}

/// The requests whose responses are kept.
pub(super) fn questions() -> Vec<String> {
    let mut paths = Vec::from(
        [
            "/v1/accounts/ann",
            "/v1/accounts?status=frozen",
            "/v1/accounts?status=negative",
            "/v1/transfers?account=ann&status=held",
            "/v1/transactions?ledger=eur&status=expired",
            "/v1/transactions?ledger=eur&status=refused",
            "/v1/transactions?kind=refund&forced=true",
            "/v1/ledgers/eur/close",
            BYTE_KEY,
        ]
        .map(String::from),
    );
    paths.extend([
        format!("/v1/ledgers/eur/sums?prefix=sellers:&depth=1&by=date&at={FIRST_OPEN_DAY}"),
        format!("/v1/ledgers/eur/turnover?by=date&from=2026-01-01&to={FIRST_OPEN_DAY}"),
        format!("/v1/transactions?author={AUTHOR}&kind=capture"),
        long_key(),
    ]);
    paths.extend(Age::ALL.map(|age| format!("/v1/transfers/{}/steps", age.id("cart"))));
    paths
}

/// The freeze and the close refuse transfers, whose ids begin with `name`.
fn check_restrictions(cluster: &Cluster, name: &str) {
    for (payer, date, code) in [
        ("suspect", FIRST_OPEN_DAY, "account_frozen"),
        ("ann", Age::Flushed.date(), "date_closed"),
    ] {
        let transfer = json!({ "id": format!("{name}-{payer}"), "debit_account": payer, "credit_account": "fees", "amount": "1", "metadata": { "date": date } });
        let refused = post(cluster, "transfers", &transfer);
        assert_eq!(refused.field("code"), code, "{}", refused.text());
    }
}

/// The requests of the release are recognized, and its names, holds, fees and restrictions decide
/// about new ones. `split_codes` are the codes that the refund of the split must get in each order.
pub(super) fn check_effects(cluster: &Cluster, split_codes: [u16; 3]) {
    check_restrictions(cluster, "late");
    let amounts = |age: Age, kind: &str, of: &str| -> Vec<Value> {
        let postings = json!([{ "kind": kind, "of": age.id(of) }]);
        let transaction = json!({ "id": age.id(kind), "postings": postings });
        let created = post(cluster, "transactions", &transaction);
        assert_eq!(created.status, 201, "{}", created.text());
        let postings = created.json()["postings"].take();
        let postings = postings.as_array().expect("postings").iter();
        postings.map(|posting| posting["amount"].clone()).collect()
    };
    for age in Age::ALL {
        for transaction in Age::ALL.into_iter().flat_map(order) {
            let repeated = post(cluster, "transactions", &transaction);
            assert_eq!(repeated.field("result"), "exists", "{}", repeated.text());
        }
        assert_eq!(amounts(age, "capture", "cart/bikes"), ["5000"]);
        // Of 2,999 with a fee of 117 and a split of 374, a third has been returned.
        assert_eq!(amounts(age, "refund", "paid/books"), ["1999", "78", "250"]);
        write_until_done(cluster, "POST", "/v1/cluster/upgrade", "{}");
    }
    check_restrictions(cluster, "upgraded");
    let code_of_split = |age: Age| {
        response(cluster, &format!("/v1/transactions/{}", age.id("refund")))["body"]["postings"][2]
            ["code"]
            .take()
    };
    assert_eq!(Age::ALL.map(code_of_split), split_codes);
    let held = response(cluster, "/v1/transfers?account=ann&status=held");
    assert_eq!(held["body"]["data"], json!([]));
    let authored = response(cluster, &format!("/v1/transfers?author={AUTHOR}&limit=1"));
    assert_eq!(authored["body"]["data"][0]["id"], Age::Archived.id("paid"));
}
