//! The files of every release stay readable. `tests/formats` has a data directory and a backup of
//! each state format, with the responses of the release that wrote them. A node must give the same
//! responses on a copy of the directory, and after a restore of the backup. From format 5 on, there
//! is a target of continuous backups too.
//!
//! `QUORATE_RENEW=1` adds a folder with the name in `QUORATE_FORMATS`. `QUORATE_BIN` selects the
//! release that writes it. A folder is never written again: that would only prove that a version
//! can read its own files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_test_support::cluster::{Cluster, PATIENCE, metric};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::process::program;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::write_until_done;

/// Small files, and a snapshot and a truncation soon.
const TINY: &[&str] = &[
    "--log-segment-bytes",
    "16KiB",
    "--snapshot-every",
    "1s",
    "--cut-every",
    "1s",
];

/// A hundred years, so that no hold or lease expires before a run of this test.
const CENTURY: &str = "876000h";

/// The requests whose responses are kept beside a new directory.
const QUESTIONS: &[&str] = &[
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

/// The name of the backup beside its directory.
const BACKUP: &str = "backup.tar";

/// The name of the target of continuous backups beside the directory.
const TARGET: &str = "continuous";

/// Where the directories are kept.
fn kept() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats")
}

/// Every file and folder below `from`, except for locks and the log files of RocksDB.
fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type().expect("a type").is_dir() {
            copy(&entry.path(), &target);
        } else if !name.eq_ignore_ascii_case("lock") && !name.starts_with("LOG") {
            fs::copy(entry.path(), target).expect("a copy");
        }
    }
}

/// A write under an idempotency key. Such a key expires after a day, so no node is asked for it
/// later. The summary of the backup counts it.
fn once(cluster: &Cluster, key: &str, path: &str) -> Response {
    wait_for("a write under a key", PATIENCE, || {
        let mut connection = Connection::open(cluster.addr(1)).ok()?;
        let answer = connection.once(key, "PUT", path, b"value").ok()?;
        (answer.status < 429).then_some(answer)
    })
}

/// The output of a command about a path; it must succeed.
fn quorate(args: &[&str], path: &Path) -> String {
    let mut command = Command::new(program());
    let output = command.args(args).arg(path).output().expect("it runs");
    let told = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{args:?}: {told}{errors}");
    told
}

/// The output of `quorate verify` for a directory.
fn verified(dir: &Path) -> Value {
    serde_json::from_str(&quorate(&["verify", "--complete", "--output", "json"], dir))
        .expect("JSON")
}

/// The output of `quorate backup verify` for a backup or a target.
fn verified_backup(source: &Path) -> Value {
    let mut arguments = vec!["backup", "verify", "--output", "json"];
    if source.is_dir() {
        // A frozen target only gets older.
        arguments.extend(["--age-max", CENTURY]);
    }
    let output = quorate(&arguments, source);
    serde_json::from_str(&output).expect("JSON")
}

/// The response of the node to a `GET`. Of the headers, it has the version of a key.
fn response(cluster: &Cluster, path: &str) -> Value {
    let response = cluster.ask(1, "GET", path, "").expect("a response");
    // These fields depend on the request, the length of the log, the time or the directory.
    let mut body = response.json();
    if let Some(body) = body.as_object_mut() {
        for volatile in ["request_id", "raft", "index", "left"] {
            body.remove(volatile);
        }
    }
    if let Some(Value::Array(periods)) = body.get_mut("periods") {
        for period in periods {
            period["path"] = period["path"].is_string().into();
        }
    }
    let etag = response.header("etag");
    json!({ "path": path, "status": response.status, "etag": etag, "body": body, "text": response.text().starts_with("value") })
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

/// Waits until the target has a full backup and every applied entry.
fn wait_backed_up(cluster: &Cluster) {
    wait_for("the continuous backups", PATIENCE, || {
        let view = cluster.ask(1, "GET", "/v1/cluster", "").ok()?.json();
        (view["backup"]["restorable_index"] == view["applied_index"]).then_some(())
    });
}

/// Moves all transfers to period files. The retention then becomes unlimited, so that later entries
/// stay in the journal on any date.
fn archive(cluster: &Cluster) {
    let index = |name: &str| -> u64 {
        let retention = cluster
            .ask(1, "GET", "/v1/history", "")
            .expect("a response");
        retention.field(name).parse().expect("a log index")
    };
    let last = index("index");
    write_until_done(cluster, "PUT", "/v1/history", r#"{"age":"1s"}"#);
    wait_for("a period file", PATIENCE, || {
        (index("closed_index") >= last).then_some(())
    });
    write_until_done(cluster, "PUT", "/v1/history", r#"{"age":"forever"}"#);
}

/// Fills a new cluster, has it make a snapshot, goes on, and is killed: so the directory has a log to be applied, too.
fn make(name: &str) {
    let mut cluster = Cluster::formed_with(1, TINY);
    let post =
        |path: &str, body: Value| write_until_done(&cluster, "POST", path, &body.to_string());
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
    let transfer = |id: &str, debit: &str, credit: &str, amount: &str| json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": amount, "code": 1 });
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
    assert_eq!(once(&cluster, "key-1", "/v1/kv/deleted").status, 201);
    let lease = add_auxiliary_rows(&cluster);
    post(
        "/v1/accounts",
        json!({ "id": "borrower", "ledger": "usd", "credit_limit": "100" }),
    );
    post("/v1/accounts", json!({ "id": "shop", "ledger": "usd" }));
    add_payment_on_credit(&cluster, "archived", "1500");
    archive(&cluster);
    // The full backup then has the period file, and all later writes are in the uploaded log.
    let target = tempfile::tempdir().expect("a temporary directory");
    let setting = target.path().display().to_string();
    cluster.set(1, vec![("QUORATE_BACKUP_TARGET", setting)]);
    assert!(cluster.terminate(1).success());
    cluster.start(1);
    cluster.wait_ready(1);
    wait_backed_up(&cluster);
    wait_for("a snapshot", PATIENCE, || {
        metric(&cluster, 1, "quorate_snapshot_index").filter(|index| *index > 25.0)
    });
    write_until_done(&cluster, "DELETE", "/v1/kv/deleted", "");
    assert_eq!(once(&cluster, "key-2", "/v1/kv/kept").status, 201);
    let post =
        |path: &str, body: Value| write_until_done(&cluster, "POST", path, &body.to_string());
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
        write_until_done(&cluster, "PUT", "/v1/kv/changed", value);
    }
    add_payment_on_credit(&cluster, "recent", "2000");
    wait_backed_up(&cluster);
    let paths = QUESTIONS.iter().copied().chain([lease.as_str()]);
    let answers: Vec<Value> = paths.map(|path| response(&cluster, path)).collect();
    let to = kept().join(name);
    assert!(!to.exists(), "{} is kept for ever", to.display());
    fs::create_dir_all(&to).expect("a directory");
    let endpoint = format!("http://{}", cluster.addr(1));
    let backup = to.join(BACKUP);
    quorate(&["backup", "save", "--endpoint", &endpoint], &backup);
    cluster.kill(1);
    copy(&cluster.data_dir(1), &to.join("node"));
    copy(target.path(), &to.join(TARGET));
    cluster.start(1);
    cluster.wait_ready(1);
    assert!(cluster.terminate(1).success());
    let state = verified(&cluster.data_dir(1))["state"].clone();
    let expected = json!({ "answers": answers, "transfers": state["transfers"], "keys": state["keys"], "backup": verified_backup(&backup), "target": verified_backup(&to.join(TARGET)) });
    let text = serde_json::to_string_pretty(&expected).expect("JSON");
    fs::write(to.join("expected.json"), text + "\n").expect("written");
}

/// Removes the members that an answer did not have in the earlier version. New versions may add members.
fn remove_new(answer: &mut Value, earlier: &Value) {
    match (answer, earlier) {
        (Value::Object(members), Value::Object(earlier)) => {
            members.retain(|name, _| earlier.contains_key(name));
            for (name, member) in members {
                remove_new(member, &earlier[name]);
            }
        }
        (Value::Array(items), Value::Array(earlier)) => {
            for (item, earlier) in items.iter_mut().zip(earlier) {
                remove_new(item, earlier);
            }
        }
        _ => {}
    }
}

/// Compares the responses of the node with those of the earlier version.
fn check_responses(cluster: &Cluster, dir: &Path, expected: &Value) {
    for earlier in expected["answers"].as_array().expect("responses") {
        let mut found = response(cluster, earlier["path"].as_str().expect("a path"));
        remove_new(&mut found, earlier);
        assert_eq!(&found, earlier, "{}", dir.display());
    }
}

/// Verifies a backup or a target of an earlier version, restores it, and starts a node on the
/// result. `summary` is the output of the verification by that version.
fn check_backup(source: &Path, summary: Option<&Value>, expected: &Value) {
    let mut found = verified_backup(source);
    // The folder of format 3 has no summary of its backup.
    if let Some(earlier) = summary {
        remove_new(&mut found, earlier);
        assert_eq!(&found, earlier, "{}", source.display());
    }
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    let (to, member) = (own.to_str().expect("UTF-8"), cluster.member(1));
    quorate(&["restore", "--data-dir", to, "--member", &member], source);
    cluster.join(1);
    cluster.wait_ready(1);
    check_responses(&cluster, source, expected);
    assert!(cluster.terminate(1).success());
    verified(&own);
}

/// Starts a node on a copy of an earlier version's directory, and then finishes the upgrade.
fn check_directory(dir: &Path, expected: &Value) {
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    copy(&dir.join("node"), &own);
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
    if dir.ends_with("3") {
        check_search(&cluster);
    } else if dir.ends_with("4") {
        check_old_steps(&cluster);
        write_until_done(&cluster, "POST", "/v1/cluster/upgrade", "{}");
        check_responses(&cluster, dir, expected);
        check_old_steps(&cluster);
    } else {
        check_open_promises(&cluster, expected);
        check_repetitions(&cluster);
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

#[test]
fn data_of_earlier_versions_can_be_read() {
    if std::env::var_os("QUORATE_RENEW").is_some() {
        let name =
            std::env::var("QUORATE_FORMATS").expect("QUORATE_FORMATS names the new directory");
        make(&name);
    }
    let kept = fs::read_dir(kept()).expect("tests/formats");
    let dirs: Vec<PathBuf> = kept.map(|entry| entry.expect("an entry").path()).collect();
    assert!(!dirs.is_empty(), "nothing is kept");
    for dir in dirs {
        let expected = fs::read_to_string(dir.join("expected.json")).expect("what to expect");
        let expected: Value = serde_json::from_str(&expected).expect("JSON");
        check_directory(&dir, &expected);
        check_backup(&dir.join(BACKUP), expected.get("backup"), &expected);
        if let Some(summary) = expected.get("target") {
            check_backup(&dir.join(TARGET), Some(summary), &expected);
        }
    }
}
