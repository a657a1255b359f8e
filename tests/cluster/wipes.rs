//! Tests that erased values leave all files, that the status does not say so too early, and that a restore does not bring them back.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use quorate_test_support::cluster::{Cluster, PATIENCE, metric, said};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::{open_books, write_until_done};

/// The beginning of each value that a test erases.
const ERASED: &str = "Zq7-forget-";
/// A value that stays, and so proves that the search still works.
const KEPT: &str = "Zq7-keep-me";

/// Returns the files below `dir` that contain `text`. Files can disappear during the search.
fn files_with(dir: &Path, text: &str) -> Vec<PathBuf> {
    let grep = Command::new("grep")
        .args([
            "--recursive",
            "--files-with-matches",
            "--fixed-strings",
            text,
        ])
        .arg(dir)
        .output()
        .expect("grep runs");
    let errors = String::from_utf8_lossy(&grep.stderr);
    let is_gone = |line: &str| line.ends_with("No such file or directory");
    assert!(errors.lines().all(is_gone) && dir.is_dir(), "{errors}");
    let found = String::from_utf8_lossy(&grep.stdout);
    found.lines().map(PathBuf::from).collect()
}

/// Returns the folders directly below `dir` in which a file contains `text`.
fn folders_with(dir: &Path, text: &str) -> BTreeSet<String> {
    let folder = |path: PathBuf| {
        let first = path.strip_prefix(dir).ok()?.iter().next()?;
        Some(first.to_string_lossy().into_owned())
    };
    files_with(dir, text)
        .into_iter()
        .filter_map(folder)
        .collect()
}

fn write(cluster: &Cluster, request: &str, body: &Value) -> u64 {
    let (method, path) = request.split_once(' ').expect("a method");
    write_until_done(cluster, method, &format!("/v1/{path}"), &body.to_string()).index()
}

fn get(cluster: &Cluster, path: &str) -> Value {
    wait_for(path, PATIENCE, || {
        cluster.running().into_iter().find_map(|id| {
            let response = cluster.ask(id, "GET", &format!("/v1/{path}"), "").ok()?;
            (response.status == 200).then(|| response.json())
        })
    })
}

/// Creates the account and the transfer `id`, each with a value to erase and one to keep.
fn plant(cluster: &Cluster, id: &str) {
    let metadata = json!({ "personal.name": format!("{ERASED}{id}"), "personal.other": KEPT });
    let account = json!({ "id": id, "ledger": "usd", "metadata": metadata });
    write(cluster, "POST accounts", &account);
    let transfer = json!({
        "id": id, "debit_account": "debit", "credit_account": id, "amount_minor": "1", "metadata": metadata,
    });
    write(cluster, "POST transfers", &transfer);
}

fn erase(cluster: &Cluster, path: &str) -> u64 {
    let change = json!({ "metadata": { "personal.name": null } });
    write(cluster, &format!("PATCH {path}"), &change)
}

fn quorate(args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(args).output().expect("it runs")
}

#[track_caller]
fn succeeded(output: &Output) -> String {
    assert!(output.status.success(), "{}", said(output));
    said(output)
}

fn flag(name: &str, path: &Path) -> &'static str {
    format!("--{name}={}", path.display()).leak()
}

/// Waits until the status `is_enough`. Each place that a status calls clean is searched at once.
fn watch_wipes(cluster: &Cluster, target: &Path, is_enough: impl Fn(&Value) -> bool) -> Value {
    let mut searched = BTreeSet::new();
    wait_for("the wipes", PATIENCE, || {
        let status = get(cluster, "wipes");
        let nodes = status["nodes"].as_array().expect("a list").iter();
        let nodes = nodes.map(|node| (node, cluster.data_dir(node["id"].as_u64().expect("an id"))));
        for (place, dir) in nodes.chain([(&status["backups"], target.to_owned())]) {
            if place["clean"] == true && searched.insert(dir.clone()) {
                assert_eq!(files_with(&dir, ERASED), [] as [PathBuf; 0], "{status}");
            }
        }
        is_enough(&status).then_some(status)
    })
}

fn kill_and_start_leader(cluster: &mut Cluster) {
    let leader = cluster.wait_leader(&cluster.running());
    cluster.kill(leader);
    cluster.start(leader);
}

#[test]
fn no_file_has_an_erased_value_once_the_status_says_so() {
    let target = tempfile::tempdir().unwrap();
    let flags = [
        flag("backup-target", target.path()),
        "--backup-log-every=200ms",
        "--backup-full-every=3s",
        "--backup-keep=3s",
        "--wipe-every=2s",
    ];
    let mut cluster = Cluster::formed_with(3, &flags);
    write_until_done(&cluster, "PUT", "/v1/history", r#"{"age":"forever"}"#);
    open_books(&cluster);
    plant(&cluster, "ann");
    // The wipe for another value brings those of Ann into the tables and the snapshots. Those of Bob are in the logs.
    let account =
        json!({ "id": "first", "ledger": "usd", "metadata": { "personal.name": "First" } });
    write(&cluster, "POST accounts", &account);
    erase(&cluster, "accounts/first");
    wait_for("the first wipes", PATIENCE, || {
        let status = get(&cluster, "wipes");
        let mut nodes = status["nodes"].as_array()?.iter();
        nodes.all(|node| node["clean"] == true).then_some(())
    });
    plant(&cluster, "bob");
    let backups = target
        .path()
        .join(get(&cluster, "cluster")["cluster_id"].as_str().unwrap());
    let mut places = Vec::from_iter(
        cluster
            .ids()
            .into_iter()
            .map(|id| (cluster.data_dir(id), "log snapshots state")),
    );
    places.push((backups, "log state"));
    for (dir, wanted) in places {
        wait_for(&format!("the values in {wanted}"), PATIENCE, || {
            folders_with(&dir, ERASED)
                .iter()
                .eq(wanted.split(' '))
                .then_some(())
        });
    }

    let absent = cluster.wait_leader(&cluster.ids()) % 3 + 1;
    cluster.kill(absent);
    for path in ["accounts/ann", "transfers/ann", "accounts/bob"] {
        erase(&cluster, path);
        kill_and_start_leader(&mut cluster);
    }
    // Nothing is written after this erasure.
    let last = erase(&cluster, "transfers/bob").to_string();
    let status = watch_wipes(&cluster, target.path(), |status| {
        let nodes = status["nodes"].as_array().unwrap().iter();
        nodes.filter(|node| node["clean"] == true).count() == 2
            && status["backups"]["clean"] == true
    });
    assert_eq!(status["erased_index"], last);
    assert_eq!(
        (&status["clean"], &status["clean_index"]),
        (&json!(false), &json!("0"))
    );
    let leader = cluster.wait_leader(&cluster.running());
    wait_for("the warning", PATIENCE, || {
        let problems = get(&cluster, "cluster/replication")["problems"].clone();
        let mut problems = problems.as_array()?.iter();
        problems
            .any(|of| of["cause"] == "late_wipe" && of["node"] == absent)
            .then_some(())
    });
    assert_eq!(metric(&cluster, leader, "quorate_wipe_late"), Some(1.0));
    assert_eq!(folders_with(&cluster.data_dir(absent), ERASED).len(), 3);

    // The absent node gets a snapshot that calls itself clean, but still has its own log. The snapshot of a wipe
    // precedes its record, so the others need a later one.
    for id in cluster.running() {
        cluster.kill(id);
        cluster.set(id, vec![("QUORATE_SNAPSHOT_EVERY", "1s".to_owned())]);
        cluster.start(id);
    }
    for id in cluster.running() {
        wait_for("a later snapshot", PATIENCE, || {
            metric(&cluster, id, "quorate_snapshots_made_total").filter(|made| *made > 0.0)
        });
    }
    cluster.start(absent);
    watch_wipes(&cluster, target.path(), |status| status["clean"] == true);
    assert_eq!(
        metric(&cluster, absent, "quorate_snapshots_installed_total"),
        Some(1.0)
    );
    wait_for("the end of the warning", PATIENCE, || {
        let leader = cluster.wait_leader(&cluster.ids());
        (metric(&cluster, leader, "quorate_wipe_late")? == 0.0).then_some(())
    });
    assert_eq!(
        get(&cluster, "transfers/ann")["metadata"],
        json!({ "personal.other": KEPT })
    );
    let backup = get(&cluster, "cluster")["backup"].clone();
    assert_eq!(backup["warning"], Value::Null, "{backup}");
    for id in cluster.ids() {
        cluster.kill(id);
        assert!(!cluster.log(id).contains(ERASED));
        assert!(!cluster.log(id).contains("have a gap"));
    }
    let dirs = cluster.ids().into_iter().map(|id| cluster.data_dir(id));
    for dir in dirs.chain([target.path().to_owned()]) {
        assert_eq!(files_with(&dir, ERASED), [] as [PathBuf; 0]);
        assert!(!files_with(&dir, KEPT).is_empty(), "{dir:?}");
    }
    let (target, scratch) = (
        target.path().to_string_lossy(),
        tempfile::tempdir().unwrap(),
    );
    succeeded(&quorate(&[
        "backup",
        "verify",
        &target,
        flag("scratch", scratch.path()),
    ]));
}

#[test]
fn a_quiet_node_with_the_default_settings_wipes_itself_and_remembers_it() {
    let mut cluster = Cluster::without_elections(1);
    let (url, dir) = (
        format!("--endpoint=http://{}", cluster.addr(1)),
        cluster.data_dir(1),
    );
    let status = || quorate(&["wipe", "status", &url]);
    assert_eq!(succeeded(&status()), "no value was ever erased\n");
    open_books(&cluster);
    plant(&cluster, "ann");
    // A clean stop writes the tables, and the copy stands for a state that was found damaged.
    cluster.terminate(1);
    let aside = dir.join("state.damaged-1");
    let mut copy = Command::new("cp");
    succeeded(
        &copy
            .arg("-r")
            .arg(dir.join("state"))
            .arg(&aside)
            .output()
            .unwrap(),
    );
    fs::write(aside.join("DAMAGED"), "a test").unwrap();
    fs::write(dir.join("log/torn-1-4096-1"), ERASED).unwrap();
    cluster.start(1);
    erase(&cluster, "accounts/ann");
    erase(&cluster, "transfers/ann");
    let pending = status();
    assert_eq!(pending.status.code(), Some(10), "{}", said(&pending));
    assert!(said(&pending).contains("pending"), "{}", said(&pending));
    assert!(
        folders_with(&dir, ERASED)
            .iter()
            .eq(["log", "state", "state.damaged-1"])
    );

    succeeded(&quorate(&[
        "wipe",
        "status",
        &url,
        "--wait",
        "--timeout=100s",
    ]));
    assert_eq!(files_with(&dir, ERASED), [] as [PathBuf; 0]);
    assert!(aside.join("DAMAGED").exists());
    cluster.kill(1);
    cluster.start(1);
    succeeded(&quorate(&[
        "wipe",
        "status",
        &url,
        "--wait",
        "--timeout=100s",
    ]));
    assert_eq!(
        metric(&cluster, 1, "quorate_snapshots_made_total"),
        Some(0.0)
    );

    // The next wipe is a day away, but a saved backup does not wait for it.
    let change = json!({ "metadata": { "personal.other": null } });
    for path in ["PATCH accounts/ann", "PATCH transfers/ann"] {
        write(&cluster, path, &change);
    }
    let saved = tempfile::tempdir().unwrap();
    let file = saved
        .path()
        .join("backup.tar")
        .to_string_lossy()
        .into_owned();
    succeeded(&quorate(&["backup", "save", &file, &url]));
    assert_eq!(files_with(saved.path(), KEPT), [] as [PathBuf; 0]);
    assert!(!files_with(&dir.join("state"), KEPT).is_empty());
    succeeded(&quorate(&["backup", "verify", &file]));

    // The export cannot apply these changes again, because the journal lacks the values that they have erased.
    write(
        &cluster,
        "POST transfers",
        &json!({ "id": "later", "debit_account": "debit", "credit_account": "ann", "amount_minor": "1" }),
    );
    let exported = succeeded(&quorate(&["log", "export", &url]));
    assert!(exported.contains("later"), "{exported}");
}

#[test]
fn a_restore_repeats_the_later_erasures_and_names_those_that_it_cannot_know() {
    let target = tempfile::tempdir().unwrap();
    let flags = [
        flag("backup-target", target.path()),
        "--backup-log-every=100ms",
    ];
    let mut cluster = Cluster::without_elections_with(1, &flags);
    let url = format!("--endpoint=http://{}", cluster.addr(1));
    open_books(&cluster);
    plant(&cluster, "ann");
    plant(&cluster, "bob");
    let posting = json!({ "debit_account": "debit", "credit_account": "ann", "amount_minor": "1" });
    let order = json!({ "id": "order", "postings": [posting, posting], "metadata": { "personal.name": ERASED } });
    write(&cluster, "POST transactions", &order);
    succeeded(&quorate(&["backup", "now", &url]));
    let moment = write(&cluster, "PUT kv/moment", &json!(1));
    let file = cluster.data_dir(1).with_extension("tar");
    succeeded(&quorate(&["backup", "save", &file.to_string_lossy(), &url]));

    // After this change, the command of the erasure lacks the original metadata, which the restored state needs.
    write(
        &cluster,
        "PATCH transfers/ann",
        &json!({ "metadata": { "invoice": "7" } }),
    );
    write(
        &cluster,
        "PATCH accounts/bob",
        &json!({ "metadata": { "personal.name": "a mistake" } }),
    );
    plant(&cluster, "cem");
    for path in [
        "accounts/ann",
        "transfers/ann",
        "transactions/order",
        "accounts/cem",
    ] {
        erase(&cluster, path);
    }
    let last = write(&cluster, "PUT kv/end", &json!(1)).to_string();
    wait_for("the upload", PATIENCE, || {
        (get(&cluster, "cluster")["backup"]["restorable_index"] == last).then_some(())
    });
    let old = get(&cluster, "cluster")["cluster_id"]
        .as_str()
        .unwrap()
        .to_owned();

    let mut restore = |source: &Path, options: &[&str]| {
        cluster.kill(1);
        let (member, dir) = (cluster.member(1), cluster.data_dir(1));
        fs::remove_dir_all(&dir).unwrap();
        let args = [
            "restore",
            &source.to_string_lossy(),
            "--member",
            &member,
            flag("data-dir", &dir),
        ];
        let output = succeeded(&quorate(&[&args, options].concat()));
        cluster.start(1);
        let paths = [
            "accounts/ann",
            "transfers/ann",
            "transfers/order",
            "transfers/order%2F2",
            "accounts/bob",
        ];
        let has_value = |path| get(&cluster, path)["metadata"].to_string().contains(ERASED);
        (output, paths.map(has_value))
    };
    let at = [&format!("--at-index={moment}")[..], "--cluster", &old];
    let (output, values) = restore(target.path(), &at);
    assert_eq!(values, [false, false, false, false, true], "{output}");
    assert!(
        output.contains("repeated erasures of personal values: 4"),
        "{output}"
    );
    let (output, values) = restore(target.path(), &[&at[..], &["--revive-erased"]].concat());
    assert_eq!(values, [true; 5], "{output}");
    let (output, values) = restore(&file, &[]);
    assert_eq!(values, [true; 5]);
    assert!(output.contains("on are back: erase them again"), "{output}");
}
