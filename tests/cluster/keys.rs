//! The promises about watches, leases, fencing tokens and transactions of keys, at their edges.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use quorate_test_support::cluster::{Cluster, PATIENCE, said};
use quorate_test_support::http::{Connection, Response, request};
use quorate_test_support::skip;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::write_until_done;

/// A single node serves the API of etcd at the address that this node would have.
const ETCD: u64 = 2;

/// Returns a cluster with one node for each list of environment variables.
fn formed(settings: Vec<Vec<(&'static str, String)>>, mut cluster: Cluster) -> Cluster {
    let size = settings.len() as u64;
    for (id, settings) in (1..).zip(settings) {
        cluster.set(id, settings);
        cluster.join(id);
    }
    assert_eq!(cluster.init(1, size).status, 201);
    cluster.wait_all_ready();
    write_until_done(&cluster, "POST", "/v1/kv-txn", "{}");
    cluster
}

fn single() -> Cluster {
    let cluster = Cluster::empty_without_elections();
    let settings = vec![
        ("QUORATE_ETCD_LISTEN", cluster.addr(ETCD).to_string()),
        ("QUORATE_CUT_EVERY", "1s".to_owned()),
    ];
    formed(vec![settings], cluster)
}

fn bytes(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// Returns `fields` together with the range of all keys below `k/`.
fn all(mut fields: Value) -> Value {
    (fields["key"], fields["range_end"]) = (bytes("k/").into(), bytes("k0").into());
    fields
}

fn etcd(cluster: &Cluster, path: &str, body: &Value) -> Value {
    let (path, body) = (format!("/v3/{path}"), body.to_string());
    request(cluster.addr(ETCD), "POST", &path, body.as_bytes())
        .expect("an answer")
        .json()
}

fn revision(answer: &Value) -> u64 {
    let digits = answer["header"]["revision"].as_str();
    digits
        .and_then(|digits| digits.parse().ok())
        .unwrap_or_else(|| panic!("no revision in {answer}"))
}

fn put(cluster: &Cluster, key: &str) -> u64 {
    revision(&etcd(cluster, "kv/put", &json!({ "key": bytes(key) })))
}

/// Returns the first message after the creation of a watch of `k/` from the revision `start`.
fn watched(cluster: &Cluster, start: u64) -> Value {
    watch(cluster, start).next().expect("a message")
}

/// Returns all such messages.
fn watch(cluster: &Cluster, start: u64) -> impl Iterator<Item = Value> + use<> {
    let body = json!({ "create_request": all(json!({ "start_revision": start, "progress_notify": true })) }).to_string();
    let mut stream = TcpStream::connect(cluster.addr(ETCD)).expect("a connection");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let head = "POST /v3/watch HTTP/1.1\r\nhost: localhost\r\ncontent-length";
    write!(stream, "{head}: {}\r\n\r\n{body}", body.len()).expect("a request");
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let mut messages = lines.filter(|line| line.starts_with('{'));
    messages.next().expect("the watch is created");
    messages.map(|line| serde_json::from_str::<Value>(&line).expect("JSON")["result"].take())
}

#[test]
fn a_watch_that_would_miss_a_removal_is_cancelled_and_can_start_after_a_new_read() {
    let cluster = single();
    let removal = json!({ "op": "delete", "key": "k/leader" });
    let write = json!({ "op": "put", "key": "k/next", "value": "" });
    for ops in [json!([removal]), json!([write, removal])] {
        let seen = put(&cluster, "k/leader");
        let open = watch(&cluster, seen + 1);
        let missed = write_until_done(
            &cluster,
            "POST",
            "/v1/kv-txn",
            &json!({ "success": ops }).to_string(),
        );
        write_until_done(&cluster, "PUT", "/v1/history", r#"{"age":"1s"}"#);
        wait_for("a cut", PATIENCE, || {
            let closed = cluster
                .ask(1, "GET", "/v1/history", "")
                .ok()?
                .field("closed_index");
            (closed.parse::<u64>().ok()? >= missed.index()).then_some(())
        });
        write_until_done(&cluster, "PUT", "/v1/history", r#"{"age":"1h"}"#);
        let read = revision(&etcd(&cluster, "kv/range", &all(json!({}))));
        assert!(
            open.take(6).any(|message| revision(&message) == read),
            "no progress to {read}"
        );
        put(&cluster, "k/other");
        write_until_done(&cluster, "DELETE", "/v1/kv/k/other", "");
        assert_eq!(watched(&cluster, seen + 1)["canceled"], true, "{ops}");
        assert_eq!(
            watched(&cluster, read)["events"][0]["kv"]["key"],
            bytes("k/other")
        );
    }
}

#[test]
fn a_lease_lives_its_time_while_the_leadership_moves_to_clocks_that_are_ahead() {
    let library = format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1",
        std::env::consts::ARCH
    );
    if !Path::new(&library).exists() {
        return skip("a test of leases needs libfaketime");
    }
    let ahead = |seconds| {
        vec![
            ("LD_PRELOAD", library.clone()),
            ("FAKETIME", format!("+{seconds}")),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ]
    };
    let cluster = formed(
        (0..5).map(ahead).collect(),
        Cluster::empty_without_elections(),
    );
    let lead = |to: u64| {
        let body = json!({ "to": to }).to_string();
        wait_for("a new leader", PATIENCE, || {
            (cluster
                .ask(to, "POST", "/v1/cluster/leader/transfer", &body)
                .ok()?
                .status
                == 200)
                .then_some(())
        });
    };
    lead(1);
    let sent = Instant::now();
    write_until_done(&cluster, "PUT", "/v1/kv/lock?ttl=8s", "");
    for id in 2..=5 {
        lead(id);
        write_until_done(&cluster, "PUT", "/v1/kv/other", "");
    }
    wait_for("the end of the lease", PATIENCE, || {
        (cluster.ask(5, "GET", "/v1/kv/lock", "").ok()?.status == 404).then_some(())
    });
    assert!(
        sent.elapsed() >= Duration::from_secs(8),
        "{:?}",
        sent.elapsed()
    );
}

#[test]
fn a_revoked_lease_has_no_keys_when_the_answer_comes() {
    let cluster = single();
    for is_native in [false, true] {
        assert_eq!(
            etcd(&cluster, "lease/grant", &json!({ "ID": 7, "TTL": 600 }))["ID"],
            "7"
        );
        for part in 0..35 {
            let op = |key| json!({ "op": "put", "key": format!("k/{part}/{key}"), "value": "", "lease": "7" });
            let txn = json!({ "success": Vec::from_iter((0..100).map(op)) });
            write_until_done(&cluster, "POST", "/v1/kv-txn", &txn.to_string());
        }
        let shown = etcd(
            &cluster,
            "lease/timetolive",
            &json!({ "ID": 7, "keys": true }),
        );
        assert_eq!(shown["keys"].as_array().map(Vec::len), Some(3500));
        if is_native {
            let index = write_until_done(&cluster, "DELETE", "/v1/leases/7", "").index();
            let left = cluster.ask(1, "GET", &format!("/v1/kv?limit=1&at_index={index}"), "");
            assert_eq!(left.expect("an answer").json()["data"], json!([]));
        } else {
            let at = revision(&etcd(&cluster, "lease/revoke", &json!({ "ID": 7 })));
            let left = etcd(
                &cluster,
                "kv/range",
                &all(json!({ "count_only": true, "revision": at })),
            );
            assert_eq!((revision(&left), &left["count"]), (at, &Value::Null));
        }
    }
}

#[test]
fn a_lease_belongs_to_the_token_that_created_it() {
    let mut cluster = single();
    let [admin, a, b, colleague] = [
        ("admin", "admin"),
        ("a", "keys:write:a/"),
        ("b", "keys:write:b/"),
        ("colleague", "keys:write:b/"),
    ]
    .map(|(name, scope)| json!({ "name": name, "scopes": [scope] }).to_string());
    let admin = write_until_done(&cluster, "POST", "/v1/tokens", &admin).field("secret");
    cluster.terminate(1);
    cluster.set(1, vec![("QUORATE_REQUIRE_TOKENS", "true".to_owned())]);
    cluster.start(1);
    cluster.wait_ready(1);
    let ask = |token: &str, method: &str, path: &str, body: &str| -> Response {
        let mut connection = Connection::open(cluster.addr(1)).expect("a connection");
        let header = format!("authorization: Bearer {token}\r\n");
        connection
            .send_with(method, path, &header, body.as_bytes())
            .expect("a request");
        connection.receive().expect("an answer")
    };
    let [a, b, colleague] =
        [a, b, colleague].map(|token| ask(&admin, "POST", "/v1/tokens", &token).field("secret"));
    let id = ask(&b, "POST", "/v1/leases", r#"{"ttl":"1h"}"#).field("id");
    for (step, (token, method, path, status)) in [
        (&a, "DELETE", "/v1/leases/ID", 403),
        (&a, "POST", "/v1/leases/ID/renew", 403),
        (&a, "PUT", "/v1/kv/a/1?lease=ID", 403),
        // The key of another client does not lock the owner out.
        (&admin, "PUT", "/v1/kv/a/1?lease=ID", 201),
        (&b, "PUT", "/v1/kv/b/1?lease=ID", 201),
        (&b, "POST", "/v1/leases/ID/renew", 200),
        (&b, "GET", "/v1/leases/ID", 403),
        (&admin, "PUT", "/v1/kv/a/1", 200),
        // A token that could remove the key of a lock can also break the lock.
        (&a, "DELETE", "/v1/leases/ID", 403),
        (&colleague, "DELETE", "/v1/leases/ID", 200),
    ]
    .into_iter()
    .enumerate()
    {
        let answer = ask(token, method, &path.replace("ID", &id), "");
        assert_eq!(answer.status, status, "step {step}: {}", answer.text());
    }
}

#[test]
fn a_transaction_is_limited_in_what_it_reads() {
    let cluster = single();
    for key in 0..4 {
        write_until_done(
            &cluster,
            "PUT",
            &format!("/v1/kv/k/{key}"),
            &"v".repeat(1 << 20),
        );
    }
    for target in ["VALUE", "VERSION"] {
        let condition = all(json!({ "target": target, "result": "NOT_EQUAL" }));
        let txn = |conditions| {
            let put = json!({ "request_put": { "key": bytes(target) } });
            etcd(
                &cluster,
                "kv/txn",
                &json!({ "compare": vec![&condition; conditions], "success": [put] }),
            )
        };
        assert_eq!(txn(128)["code"], 3, "{target}");
        assert_eq!(txn(16)["succeeded"], true, "{target}");
        let written = etcd(&cluster, "kv/range", &json!({ "key": bytes(target) }));
        assert_eq!(written["kvs"][0]["version"], "1");
    }
}

#[test]
fn a_range_in_a_transaction_counts_only_the_keys_that_it_returns() {
    let cluster = single();
    for (key, value) in [(2, "a"), (1, "c"), (3, "b")] {
        write_until_done(
            &cluster,
            "PUT",
            &format!("/v1/kv/k/{key}"),
            &value.repeat(800_000),
        );
    }
    for fields in [
        json!({ "limit": 1 }),
        json!({ "min_mod_revision": 99 }),
        json!({ "max_create_revision": 2 }),
        json!({ "limit": 1, "sort_order": "ASCEND", "sort_target": "CREATE" }),
        json!({ "sort_order": "DESCEND", "sort_target": "VALUE", "keys_only": true }),
        json!({ "count_only": true }),
    ] {
        let range = all(fields);
        let alone = etcd(&cluster, "kv/range", &range);
        let txn = etcd(
            &cluster,
            "kv/txn",
            &json!({ "success": [{ "request_range": range }] }),
        );
        let within = &txn["responses"][0]["response_range"];
        assert_eq!(within["count"], "3", "{range}: {}", txn["error"]);
        assert!(
            within["kvs"] == alone["kvs"] && within["more"] == alone["more"],
            "{range}"
        );
    }
}

fn quorate(args: &[&str], path: &Path) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(args)
        .arg(path)
        .output()
        .expect("it runs");
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
fn revisions_grow_through_every_restore_of_a_backup() {
    let mut cluster = single();
    let (dir, url) = (cluster.data_dir(1), format!("http://{}", cluster.addr(1)));
    let backup = dir.with_extension("tar");
    put(&cluster, "k/kept");
    quorate(&["backup", "save", "--endpoint", &url], &backup);
    for _ in 0..2 {
        let lost = put(&cluster, "k/lost");
        cluster.kill(1);
        std::fs::remove_dir_all(&dir).expect("the directory exists");
        quorate(
            &[
                "restore",
                "--member",
                &cluster.member(1),
                "--data-dir",
                &dir.to_string_lossy(),
            ],
            &backup,
        );
        cluster.start(1);
        cluster.wait_ready(1);
        let read = etcd(&cluster, "kv/range", &all(json!({})));
        assert_eq!(read["count"], "1");
        let new = put(&cluster, "k/new");
        assert!(lost < new && new < 1 << 53, "{new} after {lost}");
        assert_eq!(watched(&cluster, lost + 1)["canceled"], true);
        assert_eq!(
            watched(&cluster, revision(&read))["events"][0]["kv"]["key"],
            bytes("k/new")
        );
        cluster.kill(1);
        cluster.start(1);
        cluster.wait_ready(1);
        assert_eq!(put(&cluster, "k/new"), new + 1, "a restart skips nothing");
    }
    cluster.terminate(1);
    quorate(&["verify"], &dir);
}

#[test]
fn revisions_grow_when_a_node_that_was_behind_continues_alone() {
    let mut cluster = formed(vec![Vec::new(); 3], Cluster::empty_without_elections());
    let write = |cluster: &Cluster| {
        let txn = r#"{"success":[{"op":"put","key":"k","value":""}]}"#;
        let written = write_until_done(cluster, "POST", "/v1/kv-txn", txn);
        written
            .field("revision")
            .parse::<u64>()
            .expect("a revision")
    };
    let id = cluster
        .ask(3, "GET", "/v1/cluster", "")
        .expect("an answer")
        .field("cluster_id");
    cluster.kill(3);
    let lost = write(&cluster);
    cluster.kill(1);
    cluster.kill(2);
    quorate(
        &["recover", "--force-new-cluster", "--confirm", &id],
        &cluster.data_dir(3),
    );
    cluster.start(3);
    assert!(write(&cluster) > lost);
}
