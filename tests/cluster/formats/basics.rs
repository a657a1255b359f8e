//! The data that cluster version 4 already has, and the effects that it must keep.

use std::net::SocketAddr;

use quorate_machine::entry::CLUSTER_VERSION_MIN;
use quorate_test_support::cents;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response, request};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use super::responses::{amounts, check_repeated, post, post_step, response};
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
    json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": cents(amount), "code": 1 })
}

fn batch() -> [Value; 2] {
    [
        transfer("b1", "alice", "bank", "1"),
        transfer("b2", "bank", "alice", "2"),
    ]
}

/// Two holds, a void and a capture. In the end, the hold `open` still reserves 300.
fn holds() -> [Value; 4] {
    let hold = |id: &str| json!({ "id": id, "kind": "hold", "debit_account": "alice", "credit_account": "bank", "amount": "5.00", "expires_in": CENTURY });
    [
        hold("open"),
        hold("voided"),
        json!({ "id": "void", "kind": "void", "of": "voided" }),
        json!({ "id": "capture", "kind": "capture", "of": "open", "amount": "2.00", "keep": true, "metadata": { "invoice": "A1" } }),
    ]
}

fn order() -> Value {
    let postings = json!([
        { "kind": "refund", "of": "capture", "amount": "0.50" },
        { "debit_account": "bank", "credit_account": "alice", "amount": "0.03" },
    ]);
    json!({ "id": "order", "postings": postings })
}

/// A payment on credit with all kinds of steps, whose hold stays open, and a transfer of all that is
/// available. Each request comes with its list. The ids begin with `name`.
fn payment_on_credit(name: &str) -> [(&'static str, Value); 4] {
    let id = |step: &str| format!("{name}-{step}");
    let fee = json!({ "account": "bank", "share": "2.9%", "amount": "0.30" });
    let capture =
        json!({ "kind": "capture", "of": id("hold"), "amount": "6.00", "keep": true, "fee": fee });
    [
        (
            "transfers",
            json!({ "id": id("hold"), "kind": "hold", "debit_account": "borrower", "credit_account": "shop", "amount": "10.00", "expires_in": CENTURY, "metadata": { "order": name } }),
        ),
        (
            "transactions",
            json!({ "id": id("capture"), "postings": [capture] }),
        ),
        (
            "transfers",
            json!({ "id": id("refund"), "kind": "refund", "of": id("capture/1"), "amount": "1.00" }),
        ),
        (
            "transfers",
            json!({ "id": id("sweep"), "debit_account": "shop", "credit_account": "bank", "amount": "available" }),
        ),
    ]
}

/// Adds holds, metadata and a closed account, and a key with a lease. Returns the path of the lease.
fn add_auxiliary_rows(cluster: &Cluster) -> String {
    let write = |method: &str, path: &str, body: Value| {
        write_until_done(cluster, method, path, &body.to_string())
    };
    for transfer in holds() {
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

fn add_payment_on_credit(cluster: &Cluster, name: &str, credit_limit: &str) {
    let write = |method: &str, path: &str, body: Value| {
        write_until_done(cluster, method, path, &body.to_string())
    };
    write(
        "PATCH",
        "/v1/accounts/borrower",
        json!({ "credit_limit": cents(credit_limit) }),
    );
    for (list, body) in payment_on_credit(name) {
        write("POST", &format!("/v1/{list}"), body);
    }
    let path = format!("/v1/transactions/{name}-capture");
    write("PATCH", &path, json!({ "metadata": { "parcel": "1" } }));
}

/// Adds the commands for keys and leases that the other data does not need. `etcd` is where the node
/// serves the API of etcd.
pub(super) fn add_key_commands(cluster: &Cluster, etcd: SocketAddr) {
    let write = |method: &str, path: &str, body: Value| {
        write_until_done(cluster, method, path, &body.to_string())
    };
    write("PUT", "/v1/kv-revision", json!({ "at_least": "1000" }));
    let lease = write("POST", "/v1/leases", json!({ "ttl": CENTURY })).field("id");
    let success = json!([
        { "op": "put", "key": "a", "value": "value", "lease": lease },
        { "op": "put", "key": "b", "value": "value" },
        { "op": "get", "key": "a" },
    ]);
    let compare = json!([{ "key": "a", "exists": false }]);
    write(
        "POST",
        "/v1/kv-txn",
        json!({ "compare": compare, "success": success }),
    );
    write("POST", &format!("/v1/leases/{lease}/renew"), json!({}));
    let call = |method: &str, body: Value| {
        let path = format!("/v3/kv/{method}");
        let response =
            request(etcd, "POST", &path, body.to_string().as_bytes()).expect("a response");
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()
    };
    // In Base64, the keys are `a`, `b` and `c`.
    let success = json!([
        { "request_range": { "key": "YQ==", "range_end": "Yw==", "limit": 1, "sort_order": "DESCEND" } },
        { "request_delete_range": { "key": "Yg==" } },
    ]);
    let done = call("txn", json!({ "success": success }));
    call(
        "compaction",
        json!({ "revision": done["header"]["revision"] }),
    );
    write_until_done(cluster, "DELETE", &format!("/v1/leases/{lease}"), "");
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
        json!({ "id": "borrower", "ledger": "usd", "credit_limit": "1.00" }),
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
    post("/v1/transfers/batch", json!({ "transfers": batch() }));
    post("/v1/transactions", order());
    for value in ["first", "second"] {
        write_until_done(cluster, "PUT", "/v1/kv/changed", value);
    }
    add_payment_on_credit(cluster, "recent", "2000");
}

/// The requests of a release with this cluster version are recognized, and its payments can be refunded.
pub(super) fn check_effects(cluster: &Cluster, cluster_version: u8, expected: &Value) {
    let plain = transfer("t1", "bank", "alice", "1250");
    for transfer in batch().iter().chain([&plain]) {
        check_repeated(cluster, "transfers", transfer);
    }
    let other = post(
        cluster,
        "transfers",
        &transfer("t1", "bank", "alice", "1251"),
    );
    assert_eq!(other.status, 409, "{}", other.text());
    let refund = post_step(cluster, "t3-back", &json!({ "kind": "refund", "of": "t3" }));
    assert_eq!(amounts(&refund), ["1250"]);
    assert_eq!(refund[0]["code"], 1);
    if cluster_version >= 3 {
        check_holds(cluster);
        check_lease(cluster, expected);
    }
    if cluster_version >= 4 {
        check_payments_on_credit(cluster, cluster_version);
    }
}

fn check_holds(cluster: &Cluster) {
    for transfer in holds() {
        check_repeated(cluster, "transfers", &transfer);
    }
    check_repeated(cluster, "transactions", &order());
    for (kind, of, rest) in [("capture", "open", "300"), ("refund", "capture", "150")] {
        let step = post_step(
            cluster,
            &format!("{of}-rest"),
            &json!({ "kind": kind, "of": of }),
        );
        assert_eq!(amounts(&step), [rest]);
    }
}

fn check_payments_on_credit(cluster: &Cluster, cluster_version: u8) {
    let spend = |id: &str, amount: &str| {
        post(
            cluster,
            "transfers",
            &transfer(id, "borrower", "shop", amount),
        )
    };
    // Of the limit of 2,000, each of the two payments has spent 500 and still holds 400.
    assert_eq!(spend("too-much", "201").field("code"), "exceeds_credits");
    assert_eq!(spend("the-rest", "200").status, 201);
    for name in ["archived", "recent"] {
        for (list, body) in payment_on_credit(name) {
            check_repeated(cluster, list, &body);
        }
        let id = |step: &str| format!("{name}-{step}");
        let capture = json!({ "kind": "capture", "of": id("hold") });
        assert_eq!(amounts(&post_step(cluster, &id("rest"), &capture)), ["400"]);
        let steps = response(cluster, &format!("/v1/transfers/{}/steps", id("hold")));
        let steps = steps["body"]["data"].as_array().expect("steps");
        assert_eq!(steps.len(), 5, "hold, capture, fee, refund and the rest");
        // A sixth was refunded without the fee of 47. In cluster version 4, that fee is a payment of its own. The previous release
        // keeps its rules until its upgrade is finished.
        let returns_all = cluster_version == 4 || cluster_version == CLUSTER_VERSION_MIN;
        let fee = if returns_all { "47" } else { "40" };
        let refund = json!({ "kind": "refund", "of": id("capture") });
        assert_eq!(
            amounts(&post_step(cluster, &id("back"), &refund)),
            ["500", fee]
        );
    }
}

fn check_lease(cluster: &Cluster, expected: &Value) {
    let answers = expected["answers"].as_array().expect("responses").iter();
    let mut paths = answers.filter_map(|answer| answer["path"].as_str());
    let lease = paths.find(|path| path.starts_with("/v1/leases/"));
    assert_eq!(response(cluster, "/v1/kv/leased")["status"], 200);
    write_until_done(cluster, "DELETE", lease.expect("a lease"), "");
    assert_eq!(response(cluster, "/v1/kv/leased")["status"], 404);
}
