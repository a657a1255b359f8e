//! The window of the journal: clients see no change when transfers move to period files, and an exact error when a file is missing.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use quorate_storage::backup;
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::metrics::series;
use crate::nodes::{Answer, Nodes, run};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];
const LIST: &str = "/v1/accounts/a/transfers";

/// Sets the maximum age of the entries in the journal, as soon as the new cluster accepts that.
pub(crate) async fn set_age(nodes: &Nodes, age: &str) {
    let body = json!({ "age": age }).to_string();
    let set = || async { nodes.put(1, "/v1/history", &JSON, &body).await.status == 200 };
    nodes.wait_for(set).await;
}

/// Waits until node `id` has closed the entry that `written` names.
pub(crate) async fn wait_closed(nodes: &Nodes, id: u64, written: &Answer) {
    let index: u64 = written.header("quorate-index").parse().unwrap();
    let is_closed = || async {
        let history = nodes
            .get(id, "/v1/history?consistency=follower")
            .await
            .json();
        history["closed_index"]
            .as_str()
            .and_then(|text| text.parse().ok())
            >= Some(index)
    };
    nodes.wait_for(is_closed).await;
}

pub(crate) fn transfer(id: &str) -> Value {
    json!({ "id": id, "debit_account": "a", "credit_account": "b", "amount": "0.05", "metadata": { "order": id } })
}

/// Forms a cluster with the accounts `a` and `b` that closes its journal within seconds. Its nodes also look for files in `archive`.
pub(crate) async fn cluster(count: u64, archive: &tempfile::TempDir) -> Nodes {
    let nodes = Nodes::formed_with(count, |config| {
        config.raft.truncation_every = Duration::from_secs(1);
        config.raft.history_dirs = Some(archive.path().display().to_string());
    })
    .await;
    let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
    assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
    for id in ["a", "b"] {
        let account = json!({ "id": id, "ledger": "usd" });
        assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
    }
    nodes
}

/// Returns the place of the file with the transfer `id` on node 1, and its description.
pub(crate) async fn file_of(nodes: &Nodes, id: &str) -> (PathBuf, Value) {
    let time = nodes.get(1, &format!("/v1/transfers/{id}")).await.json()["created_at"].take();
    let periods = nodes.get(1, "/v1/periods").await.json();
    let mut periods = periods["periods"].as_array().unwrap().iter();
    let period = periods
        .find(|period| period["to"].as_str() > time.as_str())
        .unwrap();
    (period["path"].as_str().unwrap().into(), period.clone())
}

async fn csv(nodes: &Nodes, id: u64, target: &str) -> Answer {
    nodes
        .ask(id, "GET", target, &[("accept", "text/csv")], "")
        .await
}

#[test]
fn answers_stay_the_same_on_every_node_when_the_journal_is_closed() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(3, &archive).await;
        set_age(&nodes, "forever").await;
        let key = [("idempotency-key", "once")];
        let first = nodes.put(1, "/v1/kv/k", &key, "1").await;
        let batch: Vec<_> = (0..300)
            .map(|number| transfer(&format!("t{number}")))
            .collect();
        let written = nodes
            .post(1, "/v1/transfers/batch", &json!({ "transfers": batch }))
            .await;
        let targets = [
            LIST,
            "/v1/transfers?ledger=usd&sort=-created_at",
            "/v1/transfers?metadata.order=t7",
            "/v1/accounts/a/statement",
        ];
        let mut before = Vec::new();
        for target in targets {
            before.push(csv(&nodes, 1, target).await.body);
        }
        set_age(&nodes, "1s").await;
        let mut hashes = Vec::new();
        for id in 1..=3 {
            wait_closed(&nodes, id, &written).await;
            for (target, before) in targets.iter().zip(&before) {
                let glue = if target.contains('?') { '&' } else { '?' };
                let after = csv(&nodes, id, &format!("{target}{glue}consistency=follower")).await;
                assert_eq!(after.body, before, "node {id}: {target}");
            }
            let listed = nodes.get(id, "/v1/periods").await.json();
            let hash = blake3::hash(&nodes.get(id, "/v1/periods/1").await.body).to_string();
            assert_eq!(listed["periods"][0]["hash"], hash);
            hashes.push(hash);
        }
        assert!(hashes.iter().all(|hash| *hash == hashes[0]));
        let members = nodes.members();
        let url = members["members"][0]["client_url"].as_str().unwrap();
        for (format, line) in [("jsonl", 0), ("csv", 1)] {
            let listed = quorate(url, &["period", "list", "-o", format]).await.out;
            let first = listed.lines().nth(line).unwrap();
            assert!(
                first.contains(&hashes[0]) && !first.contains('['),
                "{listed}"
            );
        }
        let again = nodes.put(1, "/v1/kv/k", &key, "1").await;
        assert_eq!((again.status, again.body), (first.status, first.body));
        assert_eq!(
            nodes.get(1, "/v1/periods/99").await.problem(),
            (404, "period_not_found".to_owned())
        );
        for (query, has_files) in [("", true), ("?periods=none", false)] {
            let saved = nodes.get(1, &format!("/v1/backup{query}")).await.body;
            let dir = tempfile::tempdir().unwrap();
            let root = dir.path().join("state");
            let (manifest, summary) = backup::unpack(&saved[..], &root).unwrap();
            assert_eq!(
                manifest.files.iter().any(|file| file.is_period()),
                has_files
            );
            assert_eq!(summary.transfers, 300);
            assert_eq!(backup::check(&root, &manifest, &summary).unwrap(), [""; 0]);
        }
        nodes.end().await;
    });
}

#[test]
fn a_missing_file_is_named_and_never_shortens_a_list() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        set_age(&nodes, "1s").await;
        // The first part of a CSV is sent before the node reaches the missing file.
        let batch: Vec<_> = (0..1500)
            .map(|number| transfer(&format!("t{number}")))
            .collect();
        let written = nodes
            .post(1, "/v1/transfers/batch", &json!({ "transfers": batch }))
            .await;
        wait_closed(&nodes, 1, &written).await;
        let gone = nodes.post(1, "/v1/transfers", &transfer("gone")).await;
        wait_closed(&nodes, 1, &gone).await;
        assert_eq!(
            nodes
                .post(1, "/v1/transfers", &transfer("new"))
                .await
                .status,
            201
        );
        let whole = csv(&nodes, 1, LIST).await.body;
        let (path, period) = file_of(&nodes, "gone").await;
        let bytes = fs::read(&path).unwrap();
        fs::remove_file(&path).unwrap();

        let is_gap = |answer: Answer| {
            assert_eq!(answer.problem(), (410, "history_archived".to_owned()));
            for field in ["file", "hash", "from", "to"] {
                assert_eq!(answer.json()[field], period[field], "{field}");
            }
        };
        is_gap(csv(&nodes, 1, LIST).await);
        let newest = format!("{LIST}?sort=-created_at");
        let page = nodes.get(1, &newest).await.json();
        assert_eq!(
            (page["data"].as_array().unwrap().len(), &page["has_more"]),
            (1, &json!(true))
        );
        let cursor = page["next_cursor"].as_str().unwrap();
        is_gap(nodes.get(1, &format!("{newest}&cursor={cursor}")).await);
        for (name, time, count) in [("from", "to", 1), ("to", "from", 1500)] {
            let beside = csv(
                &nodes,
                1,
                &format!("{LIST}?{name}={}", period[time].as_str().unwrap()),
            )
            .await;
            assert_eq!(
                beside.body.iter().filter(|byte| **byte == b'\n').count(),
                1 + count
            );
        }
        let at = gone.header("quorate-index");
        // The next transfer has recorded this balance too.
        let past = nodes.get(1, &format!("/v1/accounts/a?at_index={at}")).await;
        let recorded = &gone.json()["balances_after"]["debit"]["debits_posted"];
        assert_eq!(
            past.json()["balance"]["debits_posted"].as_str().unwrap(),
            recorded
        );
        let statement = format!(
            "/v1/accounts/a/statement?from={}",
            period["to"].as_str().unwrap()
        );
        is_gap(nodes.get(1, &statement).await);
        let change = json!({ "metadata": { "note": "late" } }).to_string();
        is_gap(
            nodes
                .ask(1, "PATCH", "/v1/transfers/gone", &JSON, change.clone())
                .await,
        );

        let again = nodes
            .post(1, "/v1/transfers", &transfer("gone"))
            .await
            .json();
        assert_eq!(
            (&again["id"], &again["result"], &again["amount"]),
            (&json!("gone"), &json!("exists"), &json!("5"))
        );
        assert_eq!(
            (&again["metadata"], &again["balances_after"]),
            (&Value::Null, &Value::Null)
        );
        assert_eq!(
            (&again["archived"]["file"], &again["created_at"]),
            (&period["file"], &gone.json()["created_at"])
        );
        let mut other = transfer("gone");
        other["metadata"]["order"] = json!("other");
        assert_eq!(
            nodes.post(1, "/v1/transfers", &other).await.json()["fields"],
            json!(["metadata"])
        );

        fs::write(archive.path().join(path.file_name().unwrap()), bytes).unwrap();
        assert_eq!(csv(&nodes, 1, LIST).await.body, whole);
        let changed = nodes
            .ask(1, "PATCH", "/v1/transfers/gone", &JSON, change)
            .await
            .json();
        assert_eq!(
            changed["metadata"],
            json!({ "note": "late", "order": "gone" })
        );
        let saved = nodes.get(1, "/v1/backup").await.body;
        let (manifest, _) = backup::read(&saved[..], |_| Ok(())).unwrap();
        assert!(manifest.files.iter().any(|file| path.ends_with(&file.name)));
        drop(archive);
        let refund = json!({ "id": "back", "kind": "refund", "of": "gone" });
        assert_eq!(
            nodes.post(1, "/v1/transfers", &refund).await.json()["amount"],
            "5"
        );
        nodes.end().await;
    });
}

#[test]
fn an_operator_changes_one_limit_and_keeps_the_others() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        set_age(&nodes, "48h").await;
        let url = nodes.members()["members"][0]["client_url"]
            .as_str()
            .unwrap()
            .to_owned();
        let set = quorate(&url, &["history", "set", "--bytes", "2048MiB"]).await;
        assert_eq!(set.code, 0, "{}", set.err);
        for wrong in [
            ["--age", "0s"],
            ["--age", "1w"],
            ["--bytes", "1GB"],
            ["--bytes", "9999999TiB"],
        ] {
            let refused = quorate(&url, &[&["history", "set"], &wrong[..]].concat()).await;
            assert_ne!(refused.code, 0, "{wrong:?}");
        }
        let shown = quorate(&url, &["history", "show", "-o", "json"]).await.out;
        let shown: Value = serde_json::from_str(&shown).unwrap();
        assert_eq!(
            json!([shown["age"], shown["entries"], shown["bytes"]]),
            json!(["48h", 1_000_000, "2GiB"])
        );
        assert_eq!(
            quorate(&url, &["period", "list", "-o", "json"])
                .await
                .out
                .trim(),
            "[]"
        );
        nodes.end().await;
    });
}

#[test]
fn a_snapshot_does_not_keep_old_values_on_the_disk() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| {
            config.raft.truncation_every = Duration::from_secs(1);
            config.raft.snapshots.log_bytes = 32 << 20;
        })
        .await;
        set_age(&nodes, "forever").await;
        let bytes = || async {
            let page = nodes.get(1, "/metrics").await.body;
            series(std::str::from_utf8(&page).unwrap())["quorate_snapshot_bytes"]
        };
        let value = "x".repeat(500_000);
        for _ in 0..80 {
            assert!(nodes.put(1, "/v1/kv/k", &[], &value).await.status < 300);
        }
        // One truncation must take all values. A second one could free too little for a new snapshot.
        let written = std::time::Instant::now();
        let are_old = || written.elapsed() > Duration::from_secs(1);
        nodes
            .wait_for(|| async { bytes().await > 30e6 && are_old() })
            .await;
        set_age(&nodes, "1s").await;
        nodes.wait_for(|| async { bytes().await < 10e6 }).await;
        nodes.end().await;
    });
}
