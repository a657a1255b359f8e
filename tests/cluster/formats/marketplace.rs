//! The data that cluster version 5 has added, and the effects that it must keep.

use quorate_test_support::cents;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use super::responses::{amounts, ask_as, check_repeated, post, post_step, response};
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

    pub(super) fn date(self) -> &'static str {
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
    let hold = |name: &str, seller: &str, amount: &str| json!({ "name": name, "kind": "hold", "debit_account": "ann", "credit_account": seller, "amount": cents(amount), "expires_in": CENTURY });
    let fee = json!({ "account": "fees", "share": "2.9%", "amount": "0.30", "remainder": "fee" });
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
            json!([{ "kind": "capture", "of": age.id("cart/bikes"), "amount": "20.00", "keep": true, "fee": fee }]),
        ),
        (
            "unwrapped",
            json!([{ "kind": "void", "of": age.id("cart/wrap") }]),
        ),
        (
            "returned",
            json!([{ "kind": "refund", "of": age.id("paid/books"), "amount": "10.00" }]),
        ),
        // The fee stays, so the seller gets into debt.
        (
            "chargeback",
            json!([{ "kind": "refund", "of": age.id("deposit"), "force": true, "chargeback": true, "keep_fee": true }]),
        ),
    ];
    let metadata = json!({ "date": age.date(), "cart": age.id("cart") });
    let transaction = |(step, postings)| json!({ "id": age.id(step), "postings": postings, "metadata": metadata });
    steps.map(transaction).into()
}

/// Adds an order, two refused transfers, and a hold that expires.
pub(super) fn add_order(cluster: &Cluster, token: &str, age: Age) {
    let ask = |method: &str, path: &str, body: &str| ask_as(cluster, token, method, path, body);
    for transaction in order(age) {
        let created = ask("POST", "/v1/transactions", &transaction.to_string());
        assert_eq!(created.status, 201, "{}", created.text());
    }
    let payout = json!({ "id": age.id("payout"), "debit_account": "sellers:bikes", "credit_account": "ann", "amount": "0.01" });
    let again = json!({ "id": age.id("again"), "kind": "capture", "of": age.id("cart/wrap") });
    for (transfer, code) in [(payout, "exceeds_credits"), (again, "hold_ended")] {
        let refused = ask("POST", "/v1/transfers", &transfer.to_string());
        assert_eq!(refused.field("code"), code, "{}", refused.text());
    }
    let id = age.id("forgotten");
    let hold = json!({ "id": id, "kind": "hold", "debit_account": "ann", "credit_account": "courier", "amount": "0.05", "expires_in": "1s" });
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
        let transfer = json!({ "id": format!("{name}-{payer}"), "debit_account": payer, "credit_account": "fees", "amount": "0.01", "metadata": { "date": date } });
        let refused = post(cluster, "transfers", &transfer);
        assert_eq!(refused.field("code"), code, "{}", refused.text());
    }
}

/// The requests of the release are recognized, and its names, holds, fees, chargebacks and restrictions
/// decide about new ones.
pub(super) fn check_effects(cluster: &Cluster) {
    check_restrictions(cluster, "late");
    for age in Age::ALL {
        for transaction in Age::ALL.into_iter().flat_map(order) {
            check_repeated(cluster, "transactions", &transaction);
        }
        let step = |kind: &str, of: &str| {
            post_step(
                cluster,
                &age.id(kind),
                &json!({ "kind": kind, "of": age.id(of) }),
            )
        };
        assert_eq!(amounts(&step("capture", "cart/bikes")), ["5000"]);
        // Of 2,999 with a fee of 117 and a split of 374, a third has been returned.
        let refund = step("refund", "paid/books");
        assert_eq!(amounts(&refund), ["1999", "78", "250"]);
        assert_eq!(refund[2]["code"], 7, "the code of the split");
        check_chargeback(cluster, age);
    }
    let held = response(cluster, "/v1/transfers?account=ann&status=held");
    assert_eq!(held["body"]["data"], json!([]));
    let authored = response(cluster, &format!("/v1/transfers?author={AUTHOR}&limit=1"));
    assert_eq!(authored["body"]["data"][0]["id"], Age::Archived.id("paid"));
}

/// The forced refund of the release is a chargeback with an open dispute, although it does not say so.
fn check_chargeback(cluster: &Cluster, age: Age) {
    let rest = json!({ "kind": "refund", "of": age.id("deposit") });
    let only_fee = json!({ "id": age.id("only-fee"), "postings": [rest] });
    let refused = post(cluster, "transactions", &only_fee);
    assert_eq!(
        refused.field("code"),
        "exceeds_remaining",
        "{}",
        refused.text()
    );
    let win = json!({ "kind": "refund", "of": age.id("chargeback"), "dispute": "won" });
    assert_eq!(amounts(&post_step(cluster, &age.id("win"), &win)), ["2000"]);
    assert_eq!(
        amounts(&post_step(cluster, &age.id("goodwill"), &rest)),
        ["2000", "88"]
    );
}
