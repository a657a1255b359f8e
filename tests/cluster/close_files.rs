//! The file of a close: it never changes, and the checker of the manual finds every change.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL, VALUE, metric, said};
use quorate_test_support::load::Load;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::{open_books, write_once, write_until_done};

const CLOSE: &str = "/v1/ledgers/usd/close";
/// The first open day after each of three years.
const YEARS: [&str; 3] = ["2021-01-01", "2022-01-01", "2023-01-01"];
const NAME: &str = "Annabel Example";

/// Runs the words of `line` against node `id`.
fn quorate(cluster: &Cluster, id: u64, line: &str) -> Output {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .env("QUORATE_ENDPOINTS", format!("http://{}", cluster.addr(id)))
        .args(line.split_whitespace())
        .output()
        .expect("it runs");
    assert!(output.status.success(), "{line}: {}", said(&output));
    output
}

/// Returns the digest that a command prints.
fn digest(cluster: &Cluster, id: u64, line: &str) -> String {
    let output = quorate(cluster, id, &format!("{line} --timeout 60s -o json"));
    let printed: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    printed["digest"].as_str().expect("a digest").to_owned()
}

fn close(cluster: &Cluster, id: u64, before: &str) -> String {
    let line = format!("ledger close usd --time-zone UTC --before {before}");
    digest(cluster, id, &line)
}

/// Returns the digest and the text of the file that node `id` writes from its own state.
fn file(cluster: &Cluster, id: u64, before: &str) -> (String, String) {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("file").display().to_string();
    let line = format!("ledger close-file usd --before {before} {path} -c follower");
    let digest = digest(cluster, id, &line);
    (digest, fs::read_to_string(path).expect("a file"))
}

fn write(cluster: &Cluster, request: &str, body: &Value) -> u64 {
    let key = blake3::hash(format!("{request} {body}").as_bytes()).to_hex();
    let running = Vec::from_iter(cluster.running().into_iter().map(|id| cluster.addr(id)));
    write_once(&running, &key, request, body)
}

fn pay(id: &str, amount: &str, metadata: &Value) -> Value {
    json!({ "id": id, "debit_account": "debit", "credit_account": "credit", "amount": amount, "metadata": metadata })
}

/// Books three years. Each has two sales, which differ only in their ids and invoices.
fn book_years(cluster: &Cluster, amount: &str) {
    open_books(cluster);
    for year in 2020..2023 {
        for sale in ["a", "b"] {
            let id = format!("{year}-{sale}");
            let metadata =
                json!({ "date": format!("{year}-06-01"), "invoice": id, "personal.name": NAME });
            write(cluster, "POST transfers", &pay(&id, amount, &metadata));
        }
    }
}

/// Runs the checker of the manual. Returns its complaint, if it fails.
fn check(noted: &str, files: &[String]) -> Option<String> {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/audit.md");
    let page = fs::read_to_string(page).expect("the guide");
    let (_, rest) = page.split_once("```python\n").expect("a program");
    let (program, _) = rest.split_once("```").expect("its end");
    let dir = tempfile::tempdir().expect("a directory");
    let mut python = Command::new("python3");
    // Without the packages of the site, only the standard library is found.
    python
        .current_dir(dir.path())
        .args(["-I", "-S", "-c", program, noted]);
    for (year, text) in (2020..).zip(files) {
        fs::write(dir.path().join(format!("{year}")), text).expect("a file");
        python.arg(format!("{year}"));
    }
    let output = python.output().expect("python3 is installed");
    let complaint = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    assert!(!complaint.contains("Traceback"), "{complaint}");
    (!output.status.success()).then_some(complaint)
}

/// Returns the last digest and the files of three years with sales of this `amount`.
fn closed_years(amount: &str) -> (String, [String; 3]) {
    let cluster = Cluster::formed(1);
    book_years(&cluster, amount);
    let [.., noted] = YEARS.map(|before| close(&cluster, 1, before));
    (noted, YEARS.map(|before| file(&cluster, 1, before).1))
}

#[test]
fn the_checker_of_the_manual_catches_changed_dropped_and_swapped_lines_and_a_replaced_year() {
    let (noted, files) = closed_years("10.00");
    assert_eq!(check(&noted, &files), None);
    assert_eq!(check(&noted, &files[1..]), None);
    let complaint = |year: usize, text: String| {
        let mut files = files.clone();
        assert_ne!(files[year], text);
        files[year] = text;
        check(&noted, &files).expect("the checker has missed a change")
    };
    let (_, others) = closed_years("20.00");
    for (year, text) in files.iter().enumerate() {
        // The head, two transfers and two accounts.
        let lines = Vec::from_iter(text.split_inclusive('\n'));
        assert_eq!(lines.len(), 5);
        let in_other_order = |order: [usize; 5]| order.map(|place| lines[place]).concat();
        // These changes keep all sums, so only a digest shows them.
        let wanted = [
            "2021: does not follow the file before it",
            "2022: does not follow the file before it",
            "the last file does not have the noted digest",
        ];
        for changed in [
            text.replacen(r#""invoice":"20"#, r#""invoice":"19"#, 1),
            in_other_order([0, 2, 1, 3, 4]),
            in_other_order([0, 1, 2, 4, 3]),
        ] {
            assert_eq!(complaint(year, changed), wanted[year]);
        }
        let amount = text.replacen(r#""amount":"1000""#, r#""amount":"1001""#, 1);
        assert!(complaint(year, amount).ends_with("are not the sum of the transfers"));
        for dropped in &lines[1..] {
            complaint(year, text.replace(dropped, ""));
        }
        // This year is right in itself, because a node has written it.
        assert!(
            complaint(year, others[year].clone()).ends_with("does not follow the file before it")
        );
    }
    let [first, second, third] = files;
    assert!(check(&noted, &[first.clone(), third]).is_some());
    assert!(check(&noted, &[first, second]).is_some());
    assert!(check(&noted, &others).is_some());
    assert!(check(&noted, &[]).is_some());
}

/// Posts so many transfers into the last year that its file has several parts.
fn fill_last_year(cluster: &Cluster) {
    let metadata = json!({ "date": "2022-12-31", "note": "a \"b\"\n\u{e9}" });
    let rows = (0..1500).map(|number| pay(&format!("many-{number}"), "0.01", &metadata));
    let batch = json!({ "transfers": Vec::from_iter(rows) });
    write_until_done(cluster, "POST", "/v1/transfers/batch", &batch.to_string());
}

#[test]
fn the_file_is_the_same_on_each_node_whatever_happens_later() {
    let mut cluster = Cluster::formed_with(3, &[SMALL, &["--cut-every=1s"]].concat());
    book_years(&cluster, "10.00");
    fill_last_year(&cluster);
    let corrected = json!({ "metadata": { "invoice": "corrected" } });
    write(&cluster, "PATCH transfers/2020-b", &corrected);
    let load = Load::start(&cluster.addrs(), 1);
    close(&cluster, 1, YEARS[0]);
    close(&cluster, 2, YEARS[1]);

    // The first of these requests end before the close is complete. Their time grows, so that a slow machine gets there too.
    let (body, mut millis) = (json!({ "before": YEARS[2] }).to_string(), 10);
    let mut ask_briefly = |cluster: &Cluster, id| {
        millis += 2;
        cluster.ask(id, "PUT", &format!("{CLOSE}?timeout={millis}ms"), &body)
    };
    let leader = cluster.wait_leader(&[1, 2, 3]);
    wait_for("the beginning of the close", PATIENCE, || {
        drop(ask_briefly(&cluster, leader));
        let shown = cluster.ask(leader, "GET", CLOSE, "").ok()?;
        (shown.json()["before"] == YEARS[2]).then_some(())
    });
    cluster.kill(leader);
    let next = cluster.wait_leader(&cluster.running());
    let completed = wait_for("the end of the close", PATIENCE, || {
        let close = ask_briefly(&cluster, next).ok()?.json();
        (close["complete"] == true).then_some(close)
    });
    let noted = completed["digest"].as_str().expect("a digest").to_owned();
    cluster.start(leader);
    cluster.wait_all_ready();

    let wanted = YEARS.map(|before| file(&cluster, next, before));
    let texts = wanted.clone().map(|(_, text)| text);
    assert_eq!((&wanted[2].0, check(&noted, &texts)), (&noted, None));
    assert_eq!(
        texts.each_ref().map(|text| text.lines().count()),
        [5, 5, 1505]
    );
    assert!(texts[0].contains(r#""invoice":"corrected","personal.name":"sha256:"#));
    assert!(!texts.concat().contains(NAME));
    let assert_same = |cluster: &Cluster, after: &str| {
        cluster.wait_applied(write(cluster, "PUT kv/after", &json!(after)));
        for id in cluster.running() {
            let found = YEARS.map(|before| file(cluster, id, before));
            assert!(found == wanted, "node {id} after {after}");
        }
    };
    assert_same(&cluster, "the close, while others write");
    load.finish();

    for step in [
        json!({ "id": "back", "kind": "refund", "of": "2020-a", "amount": "1.00" }),
        json!({ "id": "won", "kind": "refund", "of": "2021-a", "force": true, "chargeback": true }),
        json!({ "id": "win", "kind": "refund", "of": "won", "dispute": "won" }),
        json!({ "id": "open", "kind": "refund", "of": "2022-a", "force": true, "chargeback": true }),
    ] {
        write(&cluster, "POST transfers", &step);
    }
    assert_same(&cluster, "refunds and disputes");

    let erasure = json!({ "metadata": { "personal.name": null } });
    let erase = |cluster: &Cluster, id: &str| {
        let path = format!("/v1/transfers/{id}");
        assert!(
            write_until_done(cluster, "GET", &path, "")
                .text()
                .contains(NAME)
        );
        let index = write(cluster, &format!("PATCH transfers/{id}"), &erasure);
        assert!(
            !write_until_done(cluster, "GET", &path, "")
                .text()
                .contains(NAME)
        );
        index
    };
    let index = erase(&cluster, "2020-a");
    assert_same(&cluster, "an erasure");

    write_until_done(&cluster, "PUT", "/v1/history", r#"{"age":"1s"}"#);
    for id in cluster.running() {
        wait_for("archiving", PATIENCE, || {
            let history = cluster.ask(id, "GET", "/v1/history?consistency=follower", "");
            let floor: u64 = history.ok()?.json()["closed_index"]
                .as_str()?
                .parse()
                .ok()?;
            (floor >= index).then_some(())
        });
    }
    erase(&cluster, "2020-b");
    assert_same(&cluster, "archiving, and a further erasure");

    // The log has lost its beginning by then, so the new node gets a snapshot.
    for number in 0..80 {
        let path = format!("/v1/kv/ballast-{number}");
        write_until_done(&cluster, "PUT", &path, &"x".repeat(VALUE));
    }
    let leader = cluster.wait_leader(&[1, 2, 3]);
    wait_for("a short log", PATIENCE, || {
        (metric(&cluster, leader, "quorate_raft_purged_index")? > 1.0).then_some(())
    });
    cluster.join(4);
    quorate(
        &cluster,
        1,
        &format!("node add {} --timeout 60s", cluster.member(4)),
    );
    assert_same(&cluster, "a snapshot");
    assert!(metric(&cluster, 4, "quorate_snapshots_installed_total") >= Some(1.0));

    let dir = tempfile::tempdir().expect("a directory");
    let [backup, data] = ["backup.tar", "data"].map(|name| dir.path().join(name));
    quorate(&cluster, 4, &format!("backup save {}", backup.display()));
    for id in cluster.running() {
        cluster.kill(id);
    }
    let (from, to, member) = (backup.display(), data.display(), cluster.member(1));
    quorate(&cluster, 1, &format!("backup verify {from}"));
    quorate(
        &cluster,
        1,
        &format!("restore {from} --data-dir {to} --member {member}"),
    );
    cluster.start_as(1, 1, &data);
    cluster.wait_ready(1);
    assert_same(&cluster, "a restore");
    assert_eq!(close(&cluster, 1, YEARS[2]), noted);
}
