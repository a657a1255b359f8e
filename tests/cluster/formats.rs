//! The files of every release stay readable. `tests/formats` has a data directory and a backup of
//! each state format, with the responses of the release that wrote them. A node must give the same
//! responses on a copy of the directory, and after a restore of the backup. From format 5 on, there
//! is a target of continuous backups too. From format 6 on, both backups are encrypted.
//!
//! With `QUORATE_RENEW=1`, the test `data_of_earlier_versions_can_be_read` first adds a folder for
//! the format in `QUORATE_FORMATS`. `QUORATE_BIN` selects the release that writes it. A folder is
//! never written again: that would only prove that a version can read its own files.

mod basics;
mod encrypted;
mod fixture;
mod marketplace;
mod responses;
mod reversals;
mod writer;

use std::thread;

use quorate_test_support::cluster::Cluster;
use serde_json::{Value, json};

use crate::write_until_done;
use fixture::{Backup, Fixture, copy, verified};
use responses::{check_responses, remove_new, response};

/// Verifies a backup or a target of an earlier version, restores it, and starts a node on the
/// result. `summary` is the output of the verification by that version.
fn check_backup(backup: &Backup, summary: Option<&Value>, expected: &Value) {
    let mut found = backup.verified();
    // The folder of format 3 has no summary of its backup.
    if let Some(earlier) = summary {
        remove_new(&mut found, earlier);
        assert_eq!(&found, earlier, "{}", backup.path.display());
    }
    let (_, mut cluster) = backup.restore(&[]);
    check_responses(&cluster, &backup.path, expected);
    assert!(cluster.terminate(1).success());
    verified(&cluster.data_dir(1));
}

/// Starts a node on a copy of an earlier version's directory, and then finishes the upgrade.
fn check_directory(fixture: &Fixture, expected: &Value) {
    let dir = &fixture.dir;
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    copy(&fixture.node(), &own);
    verified(&own);
    cluster.join(1);
    cluster.wait_ready(1);
    check_responses(&cluster, dir, expected);
    let exists = json!({ "id": "t1", "debit_account": "bank", "credit_account": "alice", "amount": "1250", "code": 1 });
    let exists = write_until_done(&cluster, "POST", "/v1/transfers", &exists.to_string());
    assert_eq!(exists.field("result"), "exists");
    assert!(cluster.terminate(1).success());
    let state = verified(&own)["state"].clone();
    for count in ["transfers", "keys"] {
        assert_eq!(state[count], expected[count], "{}: {count}", dir.display());
    }
    cluster.start(1);
    cluster.wait_ready(1);
    match fixture.format() {
        3 => check_search(&cluster),
        4 => {
            check_old_steps(&cluster);
            write_until_done(&cluster, "POST", "/v1/cluster/upgrade", "{}");
            check_responses(&cluster, dir, expected);
            check_old_steps(&cluster);
        }
        5 => {
            check_open_promises(&cluster, expected);
            check_repetitions(&cluster);
        }
        6 => {
            check_open_promises(&cluster, expected);
            // Only the first refund comes before the end of the upgrade.
            marketplace::check_effects(&cluster, [0, 7, 7]);
        }
        _ => {
            check_open_promises(&cluster, expected);
            marketplace::check_effects(&cluster, [7, 7, 7]);
            reversals::check_effects(&cluster);
        }
    }
    assert!(cluster.terminate(1).success());
    verified(&own);
}

/// The credit limit, the open holds and the lease of the earlier version still have their effects.
fn check_open_promises(cluster: &Cluster, expected: &Value) {
    let post = |body: Value| {
        let response = cluster.ask(1, "POST", "/v1/transfers", &body.to_string());
        response.expect("a response")
    };
    let spend = |id: &str, amount: &str| {
        post(
            json!({ "id": id, "debit_account": "borrower", "credit_account": "shop", "amount": amount }),
        )
    };
    // Of the limit of 2,000, each of the two payments has spent 500 and still holds 400.
    assert_eq!(spend("too-much", "201").field("code"), "exceeds_credits");
    assert_eq!(spend("the-rest", "200").status, 201);
    for name in ["archived", "recent"] {
        let (id, hold) = (format!("{name}-rest"), format!("{name}-hold"));
        let capture = post(json!({ "id": id, "kind": "capture", "of": hold }));
        assert_eq!(capture.field("amount"), "400", "{}", capture.text());
        let steps = response(cluster, &format!("/v1/transfers/{hold}/steps"));
        let steps = steps["body"]["data"].as_array().expect("steps");
        assert_eq!(steps.len(), 5, "hold, capture, fee, refund and the rest");
    }
    let answers = expected["answers"].as_array().expect("responses").iter();
    let mut paths = answers.filter_map(|answer| answer["path"].as_str());
    let lease = paths.find(|path| path.starts_with("/v1/leases/"));
    assert_eq!(response(cluster, "/v1/kv/leased")["status"], 200);
    write_until_done(cluster, "DELETE", lease.expect("a lease"), "");
    assert_eq!(response(cluster, "/v1/kv/leased")["status"], 404);
}

/// Fees and steps for whole transactions have another form from cluster version 5 on. Requests in the
/// older form are still recognized, and the new lists have their transfers.
fn check_repetitions(cluster: &Cluster) {
    let fee = json!({ "account": "bank", "share": "2.9%", "amount": "30" });
    let hold = json!({ "kind": "hold", "debit_account": "bank", "credit_account": "shop", "amount": "500" });
    let released = json!({ "kind": "capture", "of": "recent-hold", "amount": "600", "keep": true, "fee": fee });
    let requests = [
        (
            "transactions",
            json!({ "id": "cart", "postings": [hold, hold] }),
        ),
        (
            "transactions",
            json!({ "id": "paid", "postings": [{ "kind": "capture", "of": "cart/2", "fee": fee }] }),
        ),
        (
            "transfers",
            json!({ "id": "back", "kind": "refund", "of": "paid" }),
        ),
    ];
    let post = |list: &str, body: &Value| {
        cluster
            .ask(1, "POST", &format!("/v1/{list}"), &body.to_string())
            .expect("a response")
            .json()
    };
    let forced =
        json!({ "id": "forced", "kind": "refund", "of": "t1", "amount": "1", "force": true });
    assert_eq!(post("transfers", &forced)["code"], "upgrade_pending");
    for result in ["created", "exists"] {
        for (list, body) in &requests {
            assert_eq!(post(list, body)["result"], result, "{body}");
        }
        assert_eq!(
            post(
                "transactions",
                &json!({ "id": "recent-capture", "postings": [released] })
            )["result"],
            "exists"
        );
        write_until_done(cluster, "POST", "/v1/cluster/upgrade", "{}");
    }
    assert_eq!(
        response(cluster, "/v1/transfers/back")["body"]["amount"],
        "44"
    );
    assert_eq!(post("transfers", &forced)["forced"], true);
    for (filter, wanted) in [("status=held", "cart"), ("kind=refund", "recent-refund")] {
        let page = response(cluster, &format!("/v1/transactions?{filter}"));
        let found = page["body"]["data"].as_array().expect("transactions");
        assert!(found.iter().any(|one| one["id"] == wanted), "{page}");
    }
}

/// Format 4 has no lists of steps. An answer says so if a step can be missing.
fn check_old_steps(cluster: &Cluster) {
    for (target, count, is_complete) in [
        ("/v1/transfers/voided/steps", 1, false),
        ("/v1/transfers/order/steps", 4, false),
        ("/v1/transfers/t1/steps", 1, true),
        ("/v1/transfers?metadata.order=none&steps=true", 0, false),
    ] {
        let found = cluster.ask(1, "GET", target, "").expect("an answer").json();
        assert_eq!(
            found["data"].as_array().map(Vec::len),
            Some(count),
            "{found}"
        );
        assert_eq!(found["complete_from"].is_null(), is_complete, "{found}");
    }
}

/// Finishes the upgrade from format 3, which has no index of metadata. Later transfers can then be
/// found in that index.
fn check_search(cluster: &Cluster) {
    let search = |from: &str| {
        let target = format!("/v1/transfers?metadata.order=77{from}");
        let found = cluster.ask(1, "GET", &target, "").expect("an answer");
        let found = found.json();
        (
            found["data"].as_array().expect("rows").len(),
            found["complete_from"].clone(),
        )
    };
    let pay = |id: &str| {
        let metadata = json!({ "order": "77" });
        let pay = json!({ "id": id, "debit_account": "bank", "credit_account": "alice", "amount": "1", "metadata": metadata });
        write_until_done(cluster, "POST", "/v1/transfers", &pay.to_string());
    };
    pay("before");
    assert_eq!(search(""), (1, Value::Null), "the search reads the journal");
    write_until_done(cluster, "POST", "/v1/cluster/upgrade", "{}");
    pay("after");
    let (count, complete_from) = search("");
    assert_eq!(count, 1, "only the new transfer is in the index");
    let time = complete_from.as_str().expect("the time of the upgrade");
    assert_eq!(search(&format!("&from={time}")), (1, Value::Null));
    assert_eq!(
        search("&account=alice"),
        (2, Value::Null),
        "the list of an account is complete"
    );
}

fn check(fixture: &Fixture) {
    let expected = fixture.expected();
    check_directory(fixture, &expected);
    check_backup(&fixture.saved(), expected.get("backup"), &expected);
    if let Some(summary) = expected.get("target") {
        check_backup(&fixture.target(), Some(summary), &expected);
    }
}

#[test]
fn data_of_earlier_versions_can_be_read() {
    if std::env::var_os("QUORATE_RENEW").is_some() {
        let name =
            std::env::var("QUORATE_FORMATS").expect("QUORATE_FORMATS names the new directory");
        writer::write(&Fixture::named(&name));
    }
    let fixtures = Fixture::all();
    assert!(!fixtures.is_empty(), "nothing is kept");
    // Most of the time goes into waiting for starts and stops.
    thread::scope(|scope| {
        for fixture in &fixtures {
            scope.spawn(|| check(fixture));
        }
    });
}
