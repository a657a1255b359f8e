//! The data that cluster version 7 has added, and the effects that it must keep.

use quorate_test_support::cents;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::Response;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use super::marketplace::Age;
use super::responses::{amounts, ask_as, check_repeated, post, post_step};

/// Each case is a payment with a chargeback, and is named after the end of its dispute.
const CASES: [&str; 4] = ["open", "won", "lost", "withdrawn"];

/// The secrets of the tokens that write this data.
pub(super) struct Tokens {
    office: String,
    /// It has only the scope `ledger:refund`.
    pub(super) support: String,
}

impl Tokens {
    pub(super) fn create(cluster: &Cluster, admin: &str) -> Tokens {
        let create = |name: &str, scopes: &[&str]| {
            let token = json!({ "name": name, "scopes": scopes });
            let created = send(cluster, admin, "POST tokens", &token);
            assert_eq!(created.status, 201, "{}", created.text());
            created.field("secret")
        };
        Tokens {
            office: create("office", &["admin"]),
            support: create("support", &["ledger:refund:buyer", "ledger:refund:market"]),
        }
    }
}

/// Sends a `request` such as `POST ledgers`.
fn send(cluster: &Cluster, token: &str, request: &str, body: &Value) -> Response {
    let (method, path) = request.split_once(' ').expect("a method");
    ask_as(
        cluster,
        token,
        method,
        &format!("/v1/{path}"),
        &body.to_string(),
    )
}

/// The same for a request that must succeed.
fn write(cluster: &Cluster, token: &str, request: &str, body: &Value) {
    let response = send(cluster, token, request, body);
    assert!(
        response.status < 300,
        "{request} {body}: {}",
        response.text()
    );
}

/// Creates the accounts, a ledger with a time zone, and one that gets its zone later.
pub(super) fn open(cluster: &Cluster, tokens: &Tokens) {
    let write = |request: &str, body: Value| write(cluster, &tokens.office, request, &body);
    write(
        "POST ledgers",
        json!({ "id": "gbp", "asset": "GBP", "scale": 2, "time_zone": "Europe/London" }),
    );
    write(
        "POST ledgers",
        json!({ "id": "nzd", "asset": "NZD", "scale": 2 }),
    );
    write(
        "PUT ledgers/nzd/time-zone",
        json!({ "time_zone": "Pacific/Auckland" }),
    );
    for id in ["buyer", "market", "acquirer", "loan"] {
        write("POST accounts", json!({ "id": id, "ledger": "gbp" }));
    }
    for id in ["seller", "wallet"] {
        write(
            "POST accounts",
            json!({ "id": id, "ledger": "gbp", "credit_limit": "0.00" }),
        );
    }
    for id in ["desk", "traveller"] {
        write("POST accounts", json!({ "id": id, "ledger": "nzd" }));
    }
}

fn transaction(age: Age, step: &str, postings: &[Value]) -> Value {
    json!({ "id": age.id(step), "postings": postings, "metadata": { "date": age.date() } })
}

fn payment() -> Value {
    let fee = json!({ "account": "market", "share": "10%" });
    json!({ "debit_account": "buyer", "credit_account": "seller", "amount": "10.00", "code": 3, "fee": fee })
}

/// The transactions of all cases. The dispute of the case `lost` is still open, and partly won.
fn disputes(age: Age) -> Vec<Value> {
    let bank_fee = json!({ "account": "acquirer", "amount": "1.50" });
    let mut all = Vec::new();
    for case in CASES {
        let paid = format!("{case}-paid");
        let claim = json!({ "kind": "refund", "of": age.id(&paid), "chargeback": true, "keep_fee": true, "bank_fee": bank_fee });
        all.push(transaction(age, &paid, &[payment()]));
        all.push(transaction(age, &format!("{case}-claim"), &[claim]));
    }
    let ends = [
        (
            "won-end",
            json!({ "kind": "refund", "of": age.id("won-claim"), "dispute": "won" }),
        ),
        (
            "lost-part",
            json!({ "kind": "refund", "of": age.id("lost-claim"), "dispute": "won", "amount": "3.00" }),
        ),
        (
            "withdrawn-end",
            json!({ "kind": "refund", "of": age.id("withdrawn-claim/1"), "reversal": true, "force": true, "chargeback": false }),
        ),
    ];
    all.extend(ends.map(|(step, posting)| transaction(age, step, &[posting])));
    all
}

/// The other transactions. In the end, the loan is paid off, and the forced hold is open.
fn others(age: Age) -> Vec<Value> {
    let forced = json!({ "kind": "refund", "of": age.id("bought"), "amount": "4.00", "force": true, "chargeback": false });
    // The second posting has enough to refund only after the first one.
    let corrected = [
        json!({ "kind": "refund", "of": age.id("forced"), "reversal": true, "force": true, "chargeback": false }),
        json!({ "kind": "refund", "of": age.id("bought"), "amount": "7.00", "force": true, "chargeback": false }),
    ];
    let pay = |debit: &str, credit: &str, amount: &str| json!({ "debit_account": debit, "credit_account": credit, "amount": cents(amount) });
    let paid_off = [
        json!({ "debit_account": "buyer", "credit_account": "loan", "amount": "owed", "max_amount": "2.00" }),
        json!({ "debit_account": "acquirer", "credit_account": "loan", "amount": "available", "max_amount": "owed" }),
        json!({ "debit_account": "buyer", "credit_account": "loan", "amount": "owed" }),
        json!({ "debit_account": "buyer", "credit_account": "loan", "amount": "owed", "optional": true }),
    ];
    let seized = json!({ "kind": "hold", "debit_account": "wallet", "credit_account": "market", "amount": "900.00", "force": true, "expires_in": CENTURY });
    vec![
        transaction(age, "bought", &[payment()]),
        transaction(age, "forced", &[forced]),
        transaction(age, "redone", &corrected),
        transaction(age, "lent", &[pay("loan", "buyer", "5000")]),
        transaction(age, "paid-off", &paid_off),
        transaction(age, "seized", &[seized]),
        transaction(age, "gift", &[pay("buyer", "market", "80")]),
    ]
}

/// A refund that the scope `ledger:refund` permits. It has no date, which that scope refuses.
fn refund_by_support(age: Age, step: &str) -> Value {
    json!({ "id": age.id(step), "kind": "refund", "of": age.id("gift"), "amount": "0.30" })
}

/// Adds the cases and the other transactions, some refusals, and changes that replace values.
pub(super) fn add_cases(cluster: &Cluster, tokens: &Tokens, age: Age) {
    let office = |request: &str, body: Value| write(cluster, &tokens.office, request, &body);
    for transaction in disputes(age).into_iter().chain(others(age)) {
        office("POST transactions", transaction);
    }
    office(
        &format!("PUT transfers/{}/dispute", age.id("lost-claim")),
        json!({ "dispute": "lost" }),
    );
    write(
        cluster,
        &tokens.support,
        "POST transfers",
        &refund_by_support(age, "helped"),
    );
    let limit = 100 * (age as u32 + 1);
    office(
        "PATCH accounts/wallet",
        json!({ "credit_limit": cents(limit) }),
    );
    office(
        "PATCH accounts/wallet",
        json!({ "metadata": { "last": age.id("seized") } }),
    );
    for side in ["credits", "none"] {
        office("PUT accounts/wallet/freeze", json!({ "frozen": side }));
    }
    office(
        &format!("PATCH transactions/{}", age.id("lost-paid")),
        json!({ "metadata": { "case": "closed" } }),
    );

    let hold = |debit: &str, credit: &str, expires_in: &str| json!({ "kind": "hold", "debit_account": debit, "credit_account": credit, "amount": "0.20", "expires_in": expires_in });
    let exchange = [
        hold("buyer", "market", CENTURY),
        hold("desk", "traveller", "1s"),
    ];
    office("POST transactions", transaction(age, "exchange", &exchange));
    let short = format!("/v1/transfers/{}%2F2", age.id("exchange"));
    wait_for("the expiry of a hold", PATIENCE, || {
        let status = ask_as(cluster, &tokens.office, "GET", &short, "").field("status");
        (status == "expired").then_some(())
    });
    check_refusals(age, "early", |body| {
        send(cluster, &tokens.office, "POST transactions", body)
    });
}

/// Sends steps that only the rules of cluster version 7 refuse. Their ids contain `name`.
fn check_refusals(age: Age, name: &str, post: impl Fn(&Value) -> Response) {
    for (code, posting) in [
        (
            "dispute_ended",
            json!({ "kind": "refund", "of": age.id("lost-claim"), "dispute": "won" }),
        ),
        (
            "exceeds_remaining",
            json!({ "kind": "refund", "of": age.id("open-paid") }),
        ),
        (
            "hold_ended",
            json!({ "kind": "capture", "of": age.id("exchange") }),
        ),
        (
            "exceeds_debits",
            json!({ "debit_account": "buyer", "credit_account": "loan", "amount": "owed" }),
        ),
    ] {
        let refused = post(&transaction(age, &format!("{name}-{code}"), &[posting]));
        assert_eq!(refused.field("code"), code, "{}", refused.text());
    }
}

/// The requests whose responses are kept.
pub(super) fn questions() -> Vec<String> {
    let of_age = |age: Age| {
        [
            format!("/v1/transfers/{}/history", age.id("lost-paid")),
            format!("/v1/transactions/{}", age.id("withdrawn-claim")),
            format!("/v1/transactions/{}", age.id("paid-off")),
            format!("/v1/transfers/{}", age.id("bought")),
            format!("/v1/transfers/{}", age.id("seized")),
        ]
    };
    let lists = [
        "/v1/accounts/wallet/history",
        "/v1/ledgers/gbp/trial-balance",
        "/v1/feed?since=0&ledger=nzd",
        "/v1/transfers?author=support",
        "/v1/transfers?ledger=gbp&dispute=open",
        "/v1/transfers?ledger=gbp&dispute=won",
        "/v1/transfers?ledger=gbp&dispute=lost",
    ];
    let of_ages = Age::ALL.into_iter().flat_map(of_age);
    of_ages.chain(lists.map(String::from)).collect()
}

/// The requests of the release are recognized, and its disputes, holds and time zones decide about new ones.
pub(super) fn check_effects(cluster: &Cluster) {
    for age in Age::ALL {
        for transaction in disputes(age).into_iter().chain(others(age)) {
            check_repeated(cluster, "transactions", &transaction);
        }
        check_repeated(cluster, "transfers", &refund_by_support(age, "helped"));
        check_refusals(age, "late", |body| post(cluster, "transactions", body));
        let win = json!({ "kind": "refund", "of": age.id("open-claim"), "dispute": "won" });
        assert_eq!(
            amounts(&post_step(cluster, &age.id("open-end"), &win)),
            ["1000"]
        );
        let capture = json!({ "kind": "capture", "of": age.id("seized") });
        assert_eq!(
            amounts(&post_step(cluster, &age.id("taken"), &capture)),
            ["90000"]
        );
    }
    for ledger in ["gbp", "nzd"] {
        let path = format!("/v1/ledgers/{ledger}/time-zone");
        let refused = cluster.ask(1, "PUT", &path, r#"{"time_zone":"Asia/Tokyo"}"#);
        assert_eq!(refused.expect("a response").status, 409, "{ledger}");
    }
}

/// The token with the scope `ledger:refund` can refund, but not pay. The node must require tokens.
pub(super) fn check_refund_token(cluster: &Cluster, token: &str) {
    write(
        cluster,
        token,
        "POST transfers",
        &refund_by_support(Age::Archived, "helped-again"),
    );
    let theft = json!({ "id": "theft", "debit_account": "market", "credit_account": "buyer", "amount": "0.01" });
    assert_eq!(send(cluster, token, "POST transfers", &theft).status, 403);
}
