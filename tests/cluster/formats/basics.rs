//! Writes the data that cluster version 4 already has.

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use crate::write_until_done;

/// The requests whose responses are kept beside a new directory.
pub(super) const QUESTIONS: &[&str] = &[
    "/v1/ledgers",
    "/v1/ledgers/usd/trial-balance",
    "/v1/accounts/bank",
    "/v1/accounts/alice",
    "/v1/transfers/t1",
    "/v1/transfers/refused",
    "/v1/transfers?account=alice",
    "/v1/kv/kept",
    "/v1/kv/deleted",
    "/v1/accounts/closed",
    "/v1/accounts?metadata.customer=9",
    "/v1/transfers/t2",
    "/v1/transfers/open",
    "/v1/transfers/voided",
    "/v1/transfers/capture",
    "/v1/transfers?account=alice&status=held",
    "/v1/transfers?metadata.invoice=A1",
    "/v1/transactions/order",
    "/v1/kv",
    "/v1/kv-history/changed",
    "/v1/periods",
    "/v1/accounts/borrower",
    "/v1/transfers/archived-hold",
    "/v1/transfers/archived-refund/steps",
    "/v1/transfers/archived-sweep",
    "/v1/transactions/archived-capture",
    "/v1/transfers/recent-hold",
    "/v1/transfers/recent-refund/steps",
    "/v1/transfers/recent-sweep",
    "/v1/transactions/recent-capture",
    "/v1/transfers?metadata.order=archived&steps=true",
];

/// A write under an idempotency key. Such a key expires after a day, so no node is asked for it
/// later. The summary of the backup counts it.
fn once(cluster: &Cluster, key: &str, path: &str) -> Response {
    wait_for("a write under a key", PATIENCE, || {
        let mut connection = Connection::open(cluster.addr(1)).ok()?;
        let answer = connection.once(key, "PUT", path, b"value").ok()?;
        (answer.status < 429).then_some(answer)
    })
}

fn transfer(id: &str, debit: &str, credit: &str, amount: &str) -> Value {
    json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": amount, "code": 1 })
}

/// Adds holds, metadata and a closed account, and a key with a lease. Returns the path of the lease.
fn add_auxiliary_rows(cluster: &Cluster) -> String {
    let write = |method: &str, path: &str, body: Value| {
        write_until_done(cluster, method, path, &body.to_string())
    };
    for id in ["open", "voided"] {
        let hold = json!({ "id": id, "kind": "hold", "debit_account": "alice", "credit_account": "bank", "amount": "500", "expires_in": CENTURY });
        write("POST", "/v1/transfers", hold);
    }
    for transfer in [
        json!({ "id": "void", "kind": "void", "of": "voided" }),
        json!({ "id": "capture", "kind": "capture", "of": "open", "amount": "200", "keep": true, "metadata": { "invoice": "A1" } }),
    ] {
        write("POST", "/v1/transfers", transfer);
    }
    write(
        "PATCH",
        "/v1/transfers/t2",
        json!({ "metadata": { "invoice": "A1" } }),
    );
    write(
        "POST",
        "/v1/accounts",
        json!({ "id": "closed", "ledger": "usd", "metadata": { "customer": "9" } }),
    );
    write("PATCH", "/v1/accounts/closed", json!({ "closed": true }));
    let lease = write("POST", "/v1/leases", json!({ "ttl": CENTURY })).field("id");
    write_until_done(
        cluster,
        "PUT",
        &format!("/v1/kv/leased?lease={lease}"),
        "value",
    );
    format!("/v1/leases/{lease}")
}

/// Adds what cluster version 4 has: a payment on credit with all kinds of steps, whose hold stays
/// open, and a transfer of all that is available. The ids begin with `name`.
fn add_payment_on_credit(cluster: &Cluster, name: &str, credit_limit: &str) {
    let write = |method: &str, path: &str, body: Value| {
        write_until_done(cluster, method, path, &body.to_string())
    };
    let id = |step: &str| format!("{name}-{step}");
    let limit = json!({ "credit_limit": credit_limit });
    write("PATCH", "/v1/accounts/borrower", limit);
    let hold = json!({ "id": id("hold"), "kind": "hold", "debit_account": "borrower", "credit_account": "shop", "amount": "1000", "expires_in": CENTURY, "metadata": { "order": name } });
    write("POST", "/v1/transfers", hold);
    let fee = json!({ "account": "bank", "share": "2.9%", "amount": "30" });
    let capture =
        json!({ "kind": "capture", "of": id("hold"), "amount": "600", "keep": true, "fee": fee });
    let capture = json!({ "id": id("capture"), "postings": [capture] });
    write("POST", "/v1/transactions", capture);
    let path = format!("/v1/transactions/{}", id("capture"));
    write("PATCH", &path, json!({ "metadata": { "parcel": "1" } }));
    let refund =
        json!({ "id": id("refund"), "kind": "refund", "of": id("capture/1"), "amount": "100" });
    write("POST", "/v1/transfers", refund);
    let sweep = json!({ "id": id("sweep"), "debit_account": "shop", "credit_account": "bank", "amount": "available" });
    write("POST", "/v1/transfers", sweep);
}

/// Adds what is going to be archived. Returns the path of a lease.
pub(super) fn add_early(cluster: &Cluster) -> String {
    let post = |path: &str, body: Value| write_until_done(cluster, "POST", path, &body.to_string());
    post(
        "/v1/ledgers",
        json!({ "id": "usd", "asset": "USD", "scale": 2 }),
    );
    post(
        "/v1/accounts",
        json!({ "id": "bank", "ledger": "usd", "code": 1 }),
    );
    let limits = json!({ "debits_must_not_exceed_credits": true });
    post(
        "/v1/accounts",
        json!({ "id": "alice", "ledger": "usd", "code": 2, "limits": limits }),
    );
    for n in 1..=20 {
        post(
            "/v1/transfers",
            transfer(&format!("t{n}"), "bank", "alice", "1250"),
        );
    }
    let refused = transfer(
        "refused",
        "alice",
        "bank",
        "340282366920938463463374607431768211455",
    );
    let answer = cluster
        .ask(1, "POST", "/v1/transfers", &refused.to_string())
        .expect("an answer");
    assert_eq!(answer.status, 422, "{}", answer.text());
    assert_eq!(once(cluster, "key-1", "/v1/kv/deleted").status, 201);
    let lease = add_auxiliary_rows(cluster);
    post(
        "/v1/accounts",
        json!({ "id": "borrower", "ledger": "usd", "credit_limit": "100" }),
    );
    post("/v1/accounts", json!({ "id": "shop", "ledger": "usd" }));
    add_payment_on_credit(cluster, "archived", "1500");
    lease
}

/// Adds what stays in the log.
pub(super) fn add_recent(cluster: &Cluster) {
    write_until_done(cluster, "DELETE", "/v1/kv/deleted", "");
    assert_eq!(once(cluster, "key-2", "/v1/kv/kept").status, 201);
    let post = |path: &str, body: Value| write_until_done(cluster, "POST", path, &body.to_string());
    post(
        "/v1/transfers/batch",
        json!({ "transfers": [transfer("b1", "alice", "bank", "1"), transfer("b2", "bank", "alice", "2")] }),
    );
    let postings = json!([
        { "kind": "refund", "of": "capture", "amount": "50" },
        { "debit_account": "bank", "credit_account": "alice", "amount": "3" },
    ]);
    post(
        "/v1/transactions",
        json!({ "id": "order", "postings": postings }),
    );
    for value in ["first", "second"] {
        write_until_done(cluster, "PUT", "/v1/kv/changed", value);
    }
    add_payment_on_credit(cluster, "recent", "2000");
}
