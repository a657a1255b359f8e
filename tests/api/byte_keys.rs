//! Keys that are not UTF-8, and long ones, in the native API. `tests/compat/etcd.py` compares them with etcd.

use std::time::Duration;

use quorate_client::Client;
use quorate_client::events::EventKind;
use quorate_client::kv::{Delete, Put, escape_key};
use serde_json::{Value, json};

use crate::cli::{expect, prepared};
use crate::nodes::{Nodes, patient, run};
use crate::permissions::{ask, create};

const HOUR: Duration = Duration::from_secs(3600);

fn keys(rows: &Value) -> Vec<&str> {
    let rows = rows.as_array().unwrap().iter();
    rows.map(|row| row.get("data").unwrap_or(row)["key"].as_str().unwrap())
        .collect()
}

async fn put_all(nodes: &Nodes, keys: &[&str]) {
    let put = |key| json!({ "op": "put", "key": key, "value": "v" });
    let txn = json!({ "success": Vec::from_iter(keys.iter().map(put)) });
    let done = nodes.post(1, "/v1/kv-txn?escaped=true", &txn).await;
    assert_eq!(done.status, 200, "{done:?}");
}

#[test]
fn a_request_without_the_escaped_form_gets_no_such_key() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let since = nodes.get(1, "/v1/kv").await.json()["index"].clone();
        let all = [
            r"a\x00",
            r"a\\xff",
            r"a\x80",
            "a\u{e9}",
            r"a\xff",
            r"a\xff\xff",
        ];
        put_all(&nodes, &[&all[..], &["b", r"\xff"]].concat()).await;
        let text = ["a\0", r"a\xff", "a\u{e9}"];
        for (form, expected) in [("escaped=true", &all[..]), ("escaped=false", &text)] {
            let (mut listed, mut omitted, mut cursor) = (Vec::new(), 0, String::new());
            loop {
                let target = format!("/v1/kv?prefix=a&limit=1&{form}{cursor}");
                let page = nodes.get(1, &target).await.json();
                listed.extend(keys(&page["data"]).into_iter().map(str::to_owned));
                omitted += page["omitted"].as_u64().unwrap_or(0);
                let Some(next) = page["next_cursor"].as_str() else {
                    break;
                };
                cursor = format!("&cursor={next}");
            }
            assert_eq!(listed, expected);
            assert_eq!(omitted, (all.len() - expected.len()) as u64);
            let target = format!(
                "/v1/kv-watch?prefix=a&since={}&{form}",
                since.as_str().unwrap()
            );
            assert_eq!(
                keys(&nodes.get(1, &target).await.json()["events"]),
                expected
            );
            let get = json!({ "success": [{ "op": "get", "prefix": "a" }] });
            let got = nodes.post(1, &format!("/v1/kv-txn?{form}"), &get).await;
            assert_eq!(keys(&got.json()["results"][0]["keys"]), expected);
        }
        let delete = json!({ "success": [{ "op": "delete", "prefix": "a" }] });
        let deleted = nodes.post(1, "/v1/kv-txn", &delete).await.json();
        assert_eq!(deleted["results"][0]["deleted"], all.len());
        let left = nodes.get(1, "/v1/kv?escaped=true").await.json();
        assert_eq!(keys(&left["data"]), ["b", r"\xff"]);
        nodes.end().await;
    });
}

#[test]
fn such_a_key_has_conditions_repetitions_and_a_past_that_outlasts_a_restart() {
    run(async {
        let mut nodes = Nodes::formed(1).await;
        let path = "/v1/kv/%5Cxff%5Cxfe?escaped=true";
        let once = [("idempotency-key", "once"), ("if-none-match", "*")];
        let first = nodes.put(1, path, &once, "1").await;
        assert_eq!(first.status, 201, "{first:?}");
        assert_eq!(nodes.put(1, path, &once, "1").await.json(), first.json());
        let refused = nodes.put(1, path, &once[1..], "1").await;
        assert_eq!(refused.json()["current"], first.json()["mod_index"]);
        // The 64th version is an anchor, and so is the removal.
        let mut last = first.json();
        for version in 2..=70 {
            last = nodes.put(1, path, &[], &version.to_string()).await.json();
        }
        let stale = [("if-match", first.header("etag"))];
        assert_eq!(nodes.ask(1, "DELETE", path, &stale, "").await.status, 412);
        let deleted = nodes.ask(1, "DELETE", path, &[], "").await;
        assert_eq!(deleted.json()["was"], last["mod_index"]);
        let again = nodes.ask(1, "DELETE", path, &[], "").await;
        assert_eq!(again.problem(), (404, "key_not_found".to_owned()));
        let longest = format!("/v1/kv/{}?escaped=true", "%5Cxff".repeat(4096));
        assert_eq!(nodes.put(1, &longest, &[], "long").await.status, 201);

        nodes.restart(1).await;
        nodes.wait_ready().await;
        let past = format!(
            "{path}&at_index={}",
            first.json()["index"].as_str().unwrap()
        );
        let json = [("accept", "application/json")];
        let then = nodes.ask(1, "GET", &past, &json, "").await.json();
        assert_eq!(
            (&then["key"], &then["value"]),
            (&json!(r"\xff\xfe"), &json!("1"))
        );
        let history = nodes.get(1, &path.replace("/kv/", "/kv-history/")).await;
        assert_eq!(keys(&history.json()["events"]), [r"\xff\xfe"; 71]);
        let left = nodes.get(1, "/v1/kv?escaped=true").await.json();
        assert_eq!(keys(&left["data"]), [r"\xff".repeat(4096)]);
        for invalid in [
            "/v1/kv/a%5Cn?escaped=true",
            "/v1/kv?escaped=true&prefix=%5Cx4",
        ] {
            assert_eq!(nodes.get(1, invalid).await.problem().0, 400, "{invalid}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_scope_covers_exactly_the_keys_that_begin_with_its_prefix() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| config.require_tokens = true).await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let app = create(&nodes, Some(&admin), "app", &["keys:write:\u{e9}/"]).await;
        for (key, is_allowed) in [
            ("%C3%A9/%5Cxff", true),
            ("%5Cxc3", false),
            ("%5Cxff", false),
        ] {
            for (method, route) in [
                ("PUT", "kv/KEY?"),
                ("GET", "kv/KEY?"),
                ("GET", "kv?prefix=KEY&"),
                ("GET", "kv-watch?prefix=KEY&"),
                ("GET", "kv-history/KEY?"),
                ("DELETE", "kv/KEY?"),
            ] {
                let target = format!("/v1/{}escaped=true", route.replace("KEY", key));
                let answer = ask(&nodes, 1, Some(&app), method, &target, Value::Null).await;
                let expected = if is_allowed { 200..=201 } else { 403..=403 };
                assert!(expected.contains(&answer.status), "{target}: {answer:?}");
            }
        }
        // A transaction has its keys in the body, where only the check of the command sees them.
        for (key, expected) in [("\u{e9}/\\xff", 200), (r"\xc3", 403), (r"\xff", 403)] {
            let txn = json!({ "success": [{ "op": "put", "key": key, "value": "v" }] });
            let target = "/v1/kv-txn?escaped=true";
            let answer = ask(&nodes, 1, Some(&app), "POST", target, txn).await;
            assert_eq!(answer.status, expected, "{key}: {answer:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_rust_client_the_command_line_and_backups_have_such_keys() {
    run(async {
        let (nodes, url) = prepared().await;
        let text = Client::new(&[&url], patient()).unwrap();
        let (q, key) = (text.with_escaped_keys(), escape_key(b"k/\xff"));
        let lease = q.create_lease(HOUR).await.unwrap();
        let put = Put::new(&key, "v");
        q.put_with_lease(&put, lease.value.id).await.unwrap();
        assert_eq!(q.get(&key).await.unwrap().unwrap().value.value, "v");
        assert!(text.get(&key).await.unwrap().is_none());
        for (client, count) in [(&q, 1), (&text, 0)] {
            assert_eq!(client.all_keys("k/").collect().await.unwrap().len(), count);
            let read = client.lease(lease.value.id).await.unwrap().unwrap();
            assert_eq!(read.value.keys.unwrap().len(), count);
        }
        let mut watch = q.watch("k/", Some(&lease.index.to_string()));
        let event = watch.next().await.unwrap().kind().unwrap();
        assert!(matches!(event, EventKind::Put(record) if record.key == key));
        let lock = q.lock(r"\xFF\x41", HOUR).await.unwrap();
        assert!(lock.key().starts_with(r"\xffA/"));
        lock.release().await.unwrap();

        expect(&url, 0, r"kv put --escaped k/\xfe other").await;
        assert_eq!(expect(&url, 0, r"kv get --escaped k/\xff").await.out, "v");
        let listed = expect(&url, 0, "kv list --escaped -o json").await;
        assert_eq!(keys(&listed.json()["data"]), [r"k/\xfe", r"k/\xff"]);
        let listed = expect(&url, 0, "kv list -o json").await;
        assert!(listed.err.contains("left out (2)"), "{listed:?}");
        assert_eq!(listed.json()["omitted"], 2);
        q.delete(&Delete::new(r"k/\xfe")).await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("backup.tar").display().to_string();
        expect(&url, 0, &format!("backup save {file}")).await;
        expect(&url, 0, &format!("backup verify {file}")).await;
        nodes.end().await;
    });
}
