//! New clusters made of a backup or of the last node that is left: they have what that held, and nothing to do with the old
//! one.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::thread;
use std::time::Instant;

use quorate_client::Session;
use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL, VALUE, metric, said};
use quorate_test_support::http::Connection;
use quorate_test_support::load::Load;
use quorate_test_support::wait::wait_for;
use serde_json::Value;

use crate::join::node;
use crate::{assert_books_agree, open_books, write_until_done};

/// Clients at work.
const CLIENTS: usize = 4;
/// Transfers that are acknowledged before the next step, at least.
const ACKS: u64 = 200;
/// The size of the values in bytes. The backup is then larger than the buffers of a connection that nobody reads.
const BALLAST_LEN: usize = 512 << 10;
const BALLAST: usize = 40;
/// Values written before a majority is lost, so that the log is short and its beginning is in a snapshot.
const SMALL_BALLAST: usize = 80;

fn quorate(args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(args).output().expect("it runs")
}

#[track_caller]
fn json(output: &Output) -> Value {
    assert!(output.status.success(), "{}", said(output));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path in ASCII")
}

/// Takes a backup of node `id`, into `file`.
fn save(cluster: &Cluster, id: u64, file: &Path, more: &[&str]) -> Output {
    let endpoint = format!("http://{}", cluster.addr(id));
    let mut args = vec![
        "backup",
        "save",
        text(file),
        "-o",
        "json",
        "--endpoint",
        &endpoint,
    ];
    args.extend(more);
    quorate(&args)
}

fn verify(file: &Path) -> Output {
    quorate(&["backup", "verify", text(file), "-o", "json"])
}

fn restore(file: &Path, dir: &Path, member: &str) -> Output {
    quorate(&[
        "restore",
        text(file),
        "--data-dir",
        text(dir),
        "--member",
        member,
        "-o",
        "json",
    ])
}

/// The files in `dir`, names and contents.
fn tree(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        match path.is_dir() {
            true => found.extend(tree(&path)),
            false => drop(found.insert(path.clone(), fs::read(&path).expect("a file"))),
        }
    }
    found
}

fn view(cluster: &Cluster, id: u64) -> Option<Value> {
    let answer = cluster.ask(id, "GET", "/v1/cluster", "").ok()?;
    serde_json::from_str(&answer.text()).ok()
}

/// Sums of the ledger as node `id` has them, as the summary of a backup tells them.
fn trial(cluster: &Cluster, id: u64) -> (String, String) {
    let path = "/v1/ledgers/usd/trial-balance?consistency=follower";
    let trial = cluster.ask(id, "GET", path, "").expect("an answer").json();
    let text = |name: &str| trial["summed"][name].as_str().expect("digits").to_owned();
    (text("debits_posted"), text("credits_posted"))
}

fn told(backup: &Value) -> (String, String) {
    let usd = &backup["summary"]["ledgers"][0];
    let text = |name: &str| usd[name].as_str().expect("digits").to_owned();
    (text("debits_posted"), text("credits_posted"))
}

#[test]
fn a_backup_taken_under_load_becomes_a_new_cluster_that_has_what_it_says() {
    let files = tempfile::tempdir().expect("a directory");
    let file = |name: &str| files.path().join(name);
    let mut cluster = Cluster::formed(3);
    open_books(&cluster);
    let load = Load::start(&cluster.addrs(), CLIENTS);
    load.go_on(ACKS);
    let leader = cluster.wait_leader(&[1, 2, 3]);
    let follower = if leader == 1 { 2 } else { 1 };
    let mut known = Vec::new();
    for (name, id, level) in [
        ("leader.tar", leader, "leader"),
        ("follower.tar", follower, "leader"),
        ("stale.tar", follower, "follower"),
    ] {
        let before = load.acknowledged();
        let saved = json(&save(&cluster, id, &file(name), &["-c", level]));
        let checked = json(&verify(&file(name)));
        assert_eq!(checked["ok"], true, "{checked}");
        for member in ["cluster_id", "epoch", "index", "digest", "summary"] {
            assert_eq!(checked[member], saved[member], "{member}");
        }
        assert_eq!(
            (&saved["epoch"], told(&saved).0),
            (&1.into(), told(&saved).1)
        );
        let held = saved["summary"]["transfers"].as_str().expect("digits");
        if level == "leader" {
            // Every earlier acknowledged write is in it, whichever node is asked.
            assert!(
                held.parse::<u64>().expect("digits") >= before,
                "{held} of {before}"
            );
        }
        known.push(saved);
        load.go_on(ACKS);
    }
    let (backup, backup_file) = (&known[1], file("follower.tar"));

    // Nothing is put where something is.
    let again = save(&cluster, leader, &backup_file, &[]);
    assert_eq!(again.status.code(), Some(4), "{}", said(&again));
    cluster.kill(3);
    let before = tree(&cluster.data_dir(3));
    let refused = restore(&backup_file, &cluster.data_dir(3), &cluster.member(3));
    assert!(
        said(&refused).contains("empty or new directory"),
        "{}",
        said(&refused)
    );
    assert_eq!(
        tree(&cluster.data_dir(3)),
        before,
        "nothing is changed there"
    );
    let foreign = file("foreign");
    fs::create_dir(&foreign).expect("a directory");
    fs::write(foreign.join("letter"), "dear").expect("a file");
    assert!(
        !restore(&backup_file, &foreign, &cluster.member(3))
            .status
            .success()
    );
    assert_eq!(tree(&foreign).len(), 1);

    let book = load.finish();
    let old = view(&cluster, leader).expect("a view")["cluster_id"].clone();
    let seen = cluster
        .ask(leader, "GET", "/v1/ledgers", "")
        .expect("an answer");
    let session = seen
        .header("quorate-session")
        .expect("a session")
        .to_owned();
    for id in cluster.running() {
        cluster.kill(id);
    }

    // Its node is node 1 again, at the addresses at which the old nodes know one.
    let dir = file("restored");
    let made = json(&restore(&backup_file, &dir, &cluster.member(1)));
    assert_eq!((&made["epoch"], &made["node"]), (&2.into(), &1.into()));
    assert_ne!(made["cluster_id"], old);
    cluster.start_as(1, 1, &dir);
    cluster.wait_ready(1);
    let seen = view(&cluster, 1).expect("a view");
    assert_eq!(
        (&seen["cluster_id"], &seen["epoch"]),
        (&made["cluster_id"], &2.into())
    );
    assert_eq!(seen["members"].as_array().map(Vec::len), Some(1));
    assert_eq!(trial(&cluster, 1), told(backup));
    // A client of the old cluster has seen transfers that the backup lacks.
    let mut connection = Connection::open(cluster.addr(1)).expect("node 1 runs");
    let header = format!("quorate-session: {session}\r\n");
    connection
        .send_with("GET", "/v1/ledgers", &header, b"")
        .expect("the request is sent");
    let refused = connection.receive().expect("an answer");
    assert_eq!(
        (refused.status, &*refused.field("code")),
        (410, "history_changed")
    );

    // An old node comes back and means the cluster that it knew.
    cluster.start(3);
    for (id, says) in [(1, "belongs to another cluster"), (3, "refused")] {
        wait_for(&format!("node {id} to say {says:?}"), PATIENCE, || {
            cluster.log(id).contains(says).then_some(())
        });
    }
    cluster.kill(3);

    for id in [4, 5] {
        cluster.join(id);
        let added = node(&cluster, &["add", &cluster.member(id)]);
        assert!(added.status.success(), "{}", said(&added));
        let voted = node(&cluster, &["promote", &id.to_string()]);
        assert!(voted.status.success(), "{}", said(&voted));
    }
    for id in [1, 4, 5] {
        assert_eq!(trial(&cluster, id), told(backup), "node {id}");
        let shown = view(&cluster, id).expect("a view");
        assert_eq!(shown["epoch"], 2, "node {id}");
    }
    // Repeated transfers stay done, and new ones are done once.
    let moved: u64 = book.moved();
    for (id, amount) in &book.acked {
        let body = format!(
            r#"{{"id":"{id}","debit_account":"debit","credit_account":"credit","amount_minor":"{amount}","code":1}}"#
        );
        write_until_done(&cluster, "POST", "/v1/transfers", &body);
    }
    assert_eq!(trial(&cluster, 1).0, moved.to_string());
    digests_match(&mut cluster, &dir, backup);
}

/// A second cluster of the same backup, which nobody wrote to: its digest, counts and sums are those of the manifest.
fn digests_match(cluster: &mut Cluster, dir: &Path, backup: &Value) {
    for id in cluster.running() {
        assert!(cluster.terminate(id).success());
    }
    let second = dir.with_extension("second");
    let file = dir.with_file_name("follower.tar");
    json(&restore(&file, &second, "9=127.0.0.1:1,http://127.0.0.1:2"));
    let checked = json(&quorate(&["verify", text(&second), "-o", "json"]));
    assert_eq!(
        (&checked["ok"], &checked["node"]),
        (&true.into(), &9.into())
    );
    assert_eq!(checked["state"]["digest"], backup["digest"]);
    let count = |value: &Value| {
        value
            .as_str()
            .expect("digits")
            .parse::<u64>()
            .expect("digits")
    };
    let summary = &backup["summary"];
    assert_eq!(
        count(&checked["state"]["transfers"]),
        count(&summary["transfers"]) + count(&summary["refused"])
    );
    assert_eq!(
        count(&checked["state"]["applied_index"]),
        count(&backup["index"]) + 1
    );
    let first = json(&quorate(&["verify", text(dir), "-o", "json"]));
    assert_ne!(
        first["cluster_id"], checked["cluster_id"],
        "each is a cluster of its own"
    );
}

#[test]
fn a_backup_that_does_not_come_to_its_end_leaves_no_file_and_no_checkpoint() {
    let files = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::formed(1);
    for key in 0..BALLAST {
        let value = "x".repeat(BALLAST_LEN - key);
        write_until_done(&cluster, "PUT", &format!("/v1/kv/key-{key}"), &value);
    }
    let checkpoint = cluster.data_dir(1).join("snapshots/backup");

    // Somebody asks for one and does not read it: meanwhile there is no other.
    let mut idle = TcpStream::connect(cluster.addr(1)).expect("a connection");
    idle.write_all(b"GET /v1/backup HTTP/1.1\r\nhost: x\r\n\r\n")
        .expect("sent");
    let mut first = [0; 12];
    idle.read_exact(&mut first).expect("an answer begins");
    assert_eq!(&first, b"HTTP/1.1 200");
    assert!(checkpoint.exists());
    let second = cluster.ask(1, "GET", "/v1/backup", "").expect("an answer");
    assert_eq!(
        (second.status, second.field("code").as_str()),
        (429, "backup_in_progress")
    );
    assert!(second.header("retry-after").is_some());
    // It goes away, and its disk space is free again.
    drop(idle);
    wait_for("the checkpoint to go", PATIENCE, || {
        (!checkpoint.exists()).then_some(())
    });

    // The node dies half way.
    let file = files.path().join("cut.tar");
    // The node permits the next backup only after it has removed the checkpoint.
    let _idle = wait_for("the end of the first backup", PATIENCE, || {
        let mut idle = TcpStream::connect(cluster.addr(1)).expect("a connection");
        idle.write_all(b"GET /v1/backup HTTP/1.1\r\nhost: x\r\n\r\n")
            .expect("sent");
        idle.read_exact(&mut first).expect("an answer begins");
        (first != *b"HTTP/1.1 429").then_some(idle)
    });
    assert_eq!(&first, b"HTTP/1.1 200");
    cluster.kill(1);
    assert!(checkpoint.exists());
    cluster.start(1);
    cluster.wait_ready(1);
    assert!(!checkpoint.exists(), "a start clears it away");

    // An unfinished download leaves no file.
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let through = proxy.local_addr().expect("an address");
    let to = cluster.addr(1);
    thread::spawn(move || cut_after(&proxy, to, 4 << 20));
    let saved = quorate(&[
        "backup",
        "save",
        text(&file),
        "--endpoint",
        &format!("http://{through}"),
    ]);
    assert_eq!(saved.status.code(), Some(6), "{}", said(&saved));
    assert_eq!(tree(files.path()).len(), 0, "nothing is left of it");
    wait_for("the checkpoint to go", PATIENCE, || {
        (!checkpoint.exists()).then_some(())
    });

    // A truncated or changed file is detected.
    let saved = save(&cluster, 1, &file, &[]);
    json(&saved);
    let whole = fs::read(&file).expect("a file");
    fs::write(&file, &whole[..whole.len() - 1024]).expect("written");
    let cut = verify(&file);
    assert_eq!(cut.status.code(), Some(1), "{}", said(&cut));
    assert!(said(&cut).contains("it is incomplete"), "{}", said(&cut));
    let dir = files.path().join("dir");
    let refused = restore(&file, &dir, "1=127.0.0.1:1,http://127.0.0.1:2");
    assert_eq!(refused.status.code(), Some(1), "{}", said(&refused));
    assert!(!dir.exists(), "nothing was made of it");
    assert_eq!(
        tree(files.path()).len(),
        1,
        "and nothing is left of the attempts"
    );
}

/// Forwards each connection to `to`, and closes it after the given number of response bytes.
/// The command asks whether the cluster is encrypted before it begins the download.
fn cut_after(proxy: &std::net::TcpListener, to: std::net::SocketAddr, most: u64) {
    for client in proxy.incoming() {
        let client = client.expect("a connection");
        let server = TcpStream::connect(to).expect("a connection");
        let mut asking = client.try_clone().expect("a handle");
        let mut asked = server.try_clone().expect("a handle");
        thread::spawn(move || std::io::copy(&mut asking, &mut asked));
        thread::spawn(move || {
            // Either side may have closed the connection already.
            let _ = std::io::copy(&mut (&server).take(most), &mut &client);
            let _ = client.shutdown(std::net::Shutdown::Both);
            let _ = server.shutdown(std::net::Shutdown::Both);
        });
    }
}

fn recover(cluster: &Cluster, id: u64, confirm: Option<&str>) -> Output {
    let dir = cluster.data_dir(id);
    let mut args = vec!["recover", "--force-new-cluster"];
    args.extend(confirm.map(|_| "--confirm"));
    args.extend(confirm);
    args.push(text(&dir));
    quorate(&args)
}

fn verify_node(cluster: &Cluster, id: u64) -> Output {
    quorate(&["verify", text(&cluster.data_dir(id))])
}

fn succeeds(output: &Output) -> String {
    assert!(output.status.success(), "{}", said(output));
    said(output)
}

/// Names the losses, and does nothing until the right cluster is named; then does it once.
fn recovered(cluster: &Cluster, old: &str) {
    let told = recover(cluster, 1, None);
    assert_eq!(told.status.code(), Some(2), "{}", said(&told));
    for says in ["node 2", "node 3", "LOST: every write", "--confirm"] {
        assert!(said(&told).contains(says), "{}", said(&told));
    }
    let other = "0".repeat(32);
    let wrong = recover(cluster, 1, Some(&other));
    assert_eq!(wrong.status.code(), Some(2), "{}", said(&wrong));
    let verified = succeeds(&verify_node(cluster, 1));
    assert!(verified.contains(old), "nothing was to be done: {verified}");
    let first = succeeds(&recover(cluster, 1, Some(old)));
    let again = succeeds(&recover(cluster, 1, Some(old)));
    assert_eq!(first.lines().next(), again.lines().next());
    assert!(!first.contains(old), "{first}");
    // Without naming it there is nothing left to do.
    let alone = recover(cluster, 1, None);
    assert!(said(&alone).contains("the only vote"), "{}", said(&alone));
}

#[test]
fn a_node_that_is_left_alone_goes_on_as_a_new_cluster_with_all_it_held() {
    let mut cluster = Cluster::formed_with(3, SMALL);
    open_books(&cluster);
    for key in 0..SMALL_BALLAST {
        let path = format!("/v1/kv/key-{key}");
        write_until_done(&cluster, "PUT", &path, &" ".repeat(VALUE));
    }
    let load = Load::start(&cluster.addrs(), CLIENTS);
    load.go_on(ACKS);
    let mut book = load.finish();
    cluster.wait_applied(book.last_index);
    let old = view(&cluster, 1).expect("a view")["cluster_id"].clone();
    let old = old.as_str().expect("an id").to_owned();
    for id in [1, 2, 3] {
        cluster.kill(id);
    }
    fs::remove_dir_all(cluster.data_dir(2)).expect("it had a directory");
    recovered(&cluster, &old);

    cluster.start(1);
    cluster.wait_ready(1);
    let alone = view(&cluster, 1).expect("a view");
    assert_ne!(alone["cluster_id"], *old);
    assert_eq!(alone["members"].as_array().map(Vec::len), Some(1));
    assert_eq!(alone["epoch"], 2, "it is the second cluster");
    assert_books_agree(&cluster, &book);

    // One of the old nodes comes back after all, and still means the cluster that it knew.
    cluster.start(3);
    for (id, says) in [(1, "belongs to another cluster"), (3, "refused")] {
        wait_for(&format!("node {id} to say {says:?}"), PATIENCE, || {
            cluster.log(id).contains(says).then_some(())
        });
    }
    let back = node(&cluster, &["add", &cluster.member(3)]);
    assert!(
        said(&back).contains("all ids below 4 are used up"),
        "{}",
        said(&back)
    );
    cluster.kill(3);

    // A new node first gets the state of the old cluster.
    let first = format!("http://{}", cluster.addr(1));
    let change = |args: [&str; 2]| {
        let by_first = ["--endpoint", &first, "--timeout", "60s", "node"];
        succeeds(&quorate(&[&by_first[..], &args].concat()));
    };
    for id in [4, 5] {
        cluster.join(id);
        thread::scope(|scope| {
            scope.spawn(|| change(["add", &cluster.member(id)]));
            // The test asks without a pause, because the node is only briefly in the first epoch.
            let begun = Instant::now();
            let token = loop {
                assert!(
                    begun.elapsed() < PATIENCE,
                    "node {id} gives no session token"
                );
                let answer = cluster.ask(id, "GET", "/livez", "").ok();
                let token =
                    answer.and_then(|answer| answer.header("quorate-session")?.parse().ok());
                if let Some(token) = token {
                    break token;
                }
            };
            let Session { epoch, .. } = token;
            assert_eq!(epoch, 2, "node 1 would refuse the first token of node {id}");
        });
        change(["promote", &id.to_string()]);
    }
    for id in [4, 5] {
        let installed = metric(&cluster, id, "quorate_snapshots_installed_total");
        assert!(installed >= Some(1.0), "node {id} caught up from the log");
    }
    for number in 0..50 {
        let id = format!("after-{number}");
        let body = format!(
            r#"{{"id":"{id}","debit_account":"debit","credit_account":"credit","amount":"0.02","code":1}}"#
        );
        let done = write_until_done(&cluster, "POST", "/v1/transfers", &body);
        book.acked.insert(id, 2);
        book.last_index = done.index();
    }
    assert_books_agree(&cluster, &book);
    for id in [1, 4, 5] {
        assert!(cluster.terminate(id).success());
        succeeds(&verify_node(&cluster, id));
        let dir = cluster.data_dir(id);
        succeeds(&quorate(&["log", "export", "--data-dir", text(&dir)]));
    }
}
