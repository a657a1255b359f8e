//! Tests of the positions, cursors and tokens that clients have kept from before a restore or a recovery.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use quorate_client::ledgers::Range;
use quorate_client::{Client, Options};
use quorate_test_support::cluster::{Cluster, PATIENCE, said};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::{is_acknowledged_by_all, open_books, write_until_done};

fn quorate(args: &[&str], path: &Path) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(args).arg(path).output().expect("it runs")
}

#[track_caller]
fn succeeded(output: &Output) -> String {
    assert!(output.status.success(), "{}", said(output));
    said(output)
}

fn ask(cluster: &Cluster, node: u64, headers: &str, request: &str, body: &str) -> Response {
    let (method, path) = request.split_once(' ').expect("a method and a path");
    let mut connection = Connection::open(cluster.addr(node)).expect("the node runs");
    let sent = connection.send_with(method, &format!("/v1/{path}"), headers, body.as_bytes());
    sent.and_then(|()| connection.receive())
        .expect("a response")
}

fn get(cluster: &Cluster, path: &str) -> Response {
    ask(cluster, 1, "", &format!("GET {path}"), "")
}

fn bearer(token: &str) -> String {
    format!("authorization: Bearer {token}\r\n")
}

fn save(cluster: &Cluster, headers: &str) -> PathBuf {
    let file = cluster.data_dir(1).with_extension("tar");
    let backup = ask(cluster, 1, headers, "GET backup", "");
    assert_eq!(backup.status, 200);
    fs::write(&file, backup.body).expect("a file");
    file
}

/// Stops node 1, and restores `file` in the place of its data.
fn restore(cluster: &mut Cluster, file: &Path, options: &[&str]) -> Output {
    if cluster.running().contains(&1) {
        cluster.kill(1);
        fs::remove_dir_all(cluster.data_dir(1)).expect("it had a directory");
    }
    let (member, dir) = (cluster.member(1), cluster.data_dir(1));
    let dir = dir.to_string_lossy();
    let args = ["restore", "--member", &member, "--data-dir", &dir];
    quorate(&[&args, options].concat(), file)
}

fn start(cluster: &mut Cluster, node: u64) {
    cluster.start(node);
    cluster.wait_ready(node);
}

/// Posts `count` transfers and writes as many keys. Their names begin with `name`.
fn write(cluster: &Cluster, name: &str, count: usize) {
    for number in 0..count {
        let id = format!("{name}-{number}");
        let transfer = json!({ "id": id, "debit_account": "debit", "credit_account": "credit", "amount_minor": "1" });
        write_until_done(cluster, "POST", "/v1/transfers", &transfer.to_string());
        write_until_done(cluster, "PUT", &format!("/v1/kv/{id}"), "");
    }
}

/// Returns the id of the first event in the stream at `path`.
fn first_streamed_id(cluster: &Cluster, path: &str) -> String {
    let mut socket = TcpStream::connect(cluster.addr(1)).expect("the node runs");
    socket.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let head = "HTTP/1.1\r\nhost: localhost\r\naccept: text/event-stream\r\n\r\n";
    write!(socket, "GET /v1/{path} {head}").expect("sent");
    let mut lines = BufReader::new(socket)
        .lines()
        .map(|line| line.expect("a line"));
    let id = lines.find_map(|line| Some(line.strip_prefix("id: ")?.to_owned()));
    id.expect("an event")
}

/// Returns a target and its headers for each kind of request that resumes from a present position or cursor of the cluster.
fn continuations(cluster: &Cluster) -> Vec<(String, String)> {
    let text = |path: &str, pointer: &str| {
        let body = get(cluster, path).json();
        let found = body.pointer(pointer).and_then(Value::as_str);
        found.unwrap_or_else(|| panic!("{path}: {body}")).to_owned()
    };
    let positions = [
        ("feed", text("feed?since=0", "/since")),
        ("feed", text("feed?since=0", "/events/3/id")),
        ("feed", text("accounts/debit/history", "/data/0/id")),
        ("feed", first_streamed_id(cluster, "feed")),
        ("feed", first_streamed_id(cluster, "feed?since=0")),
        ("kv-watch", text("kv", "/since")),
        ("kv-watch", text("kv-watch", "/since")),
        ("kv-watch", text("kv-history/kept-0", "/events/0/id")),
        ("kv-watch", first_streamed_id(cluster, "kv-watch")),
    ];
    let mut requests = Vec::new();
    for (path, position) in positions {
        requests.push((format!("GET {path}?since={position}"), String::new()));
        let header = format!("last-event-id: {position}\r\n");
        requests.push((format!("GET {path}?since=0"), header));
    }
    for list in [
        "kv?",
        "accounts?",
        "transfers?account=debit&",
        "accounts/debit/statement?",
    ] {
        let first = format!("{list}limit=1");
        let cursor = text(&first, "/next_cursor");
        requests.push((format!("GET {first}&cursor={cursor}"), String::new()));
    }
    requests
}

#[track_caller]
fn assert_all_get(cluster: &Cluster, requests: &[(String, String)], status: u16) {
    for (request, headers) in requests {
        let response = ask(cluster, 1, headers, request, "");
        let text = response.text();
        assert_eq!(response.status, status, "{request} {headers}: {text}");
        assert_eq!(status == 410, text.contains("history_changed"), "{text}");
    }
}

#[test]
fn no_position_or_cursor_outlasts_a_restore() {
    let mut cluster = Cluster::without_elections(1);
    open_books(&cluster);
    write(&cluster, "kept", 2);
    let file = save(&cluster, "");
    let mut old = Vec::new();
    // Both restores of the backup have the epoch 2.
    for _ in 0..2 {
        write(&cluster, "lost", 3);
        let present = continuations(&cluster);
        assert_all_get(&cluster, &present, 200);
        old.extend(present);
        succeeded(&restore(&mut cluster, &file, &[]));
        start(&mut cluster, 1);
        // First the positions are beyond the end of the log, and then within it.
        assert_all_get(&cluster, &old, 410);
        let since = get(&cluster, "feed").field("since");
        write(&cluster, "new", 10);
        assert_all_get(&cluster, &old, 410);
        let page = get(&cluster, &format!("feed?since={since}")).json();
        assert_eq!(page["events"].as_array().map(Vec::len), Some(10), "{page}");
    }

    let present = continuations(&cluster);
    cluster.kill(1);
    start(&mut cluster, 1);
    assert_all_get(&cluster, &present, 200);
    let other = Cluster::without_elections(1);
    assert_all_get(&other, &present, 410);
}

#[test]
fn the_client_and_the_commands_follow_a_restored_cluster() {
    let mut cluster = Cluster::without_elections(1);
    open_books(&cluster);
    let (file, old) = (save(&cluster, ""), get(&cluster, "feed").field("since"));
    succeeded(&restore(&mut cluster, &file, &[]));
    start(&mut cluster, 1);
    let url = format!("http://{}", cluster.addr(1));

    let feed = quorate(&["feed", "--endpoint", &url, "--since"], old.as_ref());
    assert_eq!(feed.status.code(), Some(1), "{}", said(&feed));
    assert!(
        said(&feed).contains("compare them with the books"),
        "{}",
        said(&feed)
    );
    let export = ["books", "export", "--endpoint", &url];
    succeeded(&quorate(&export, &file.with_file_name("books")));

    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let client = Client::new(&[&url], Options::default()).expect("a client");
        let page = client.all_keys("").page(&Range::default()).await;
        let since = page.expect("a page").watch_since();
        write(&cluster, "new", 1);
        let event = client.watch("", Some(&since)).next().await;
        assert_eq!(event.expect("an event").data["key"], "new-0");
    });
}

/// Creates the tokens `operator` and `leaked` through node 1. Returns the header of each.
fn create_tokens(cluster: &Cluster) -> [String; 2] {
    let token = |name: &str| json!({ "name": name, "scopes": ["admin"] }).to_string();
    let first = write_until_done(cluster, "POST", "/v1/tokens", &token("operator"));
    let operator = bearer(&first.field("secret"));
    let second = ask(cluster, 1, &operator, "POST tokens", &token("leaked"));
    [operator, bearer(&second.field("secret"))]
}

/// Checks that only the token in the data directory of `node` opens it, and none of the `old` ones.
fn assert_only_new_admin(cluster: &Cluster, node: u64, old: &[String]) {
    let file = cluster.data_dir(node).join("admin.token");
    let mode = fs::metadata(&file).expect("a file").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let admin = bearer(fs::read_to_string(file).expect("a secret").trim());
    let tokens = ask(cluster, node, &admin, "GET tokens", "").json();
    assert_eq!(
        tokens["tokens"].as_array().map(Vec::len),
        Some(1),
        "{tokens}"
    );
    for headers in old.iter().map(String::as_str).chain([""]) {
        for request in ["GET tokens", "PUT kv/key"] {
            let status = ask(cluster, node, headers, request, "").status;
            assert_eq!(status, 401, "{request} with {headers:?}");
        }
    }
}

#[test]
fn a_file_with_tokens_is_restored_only_with_a_choice_about_them() {
    let mut cluster = Cluster::without_elections(1);
    let tokens = create_tokens(&cluster);
    let file = save(&cluster, &tokens[0]);

    let refused = restore(&mut cluster, &file, &[]);
    assert_eq!(refused.status.code(), Some(2), "{}", said(&refused));
    assert!(
        said(&refused).contains("--tokens revoke"),
        "{}",
        said(&refused)
    );
    assert!(!cluster.data_dir(1).exists());

    succeeded(&restore(&mut cluster, &file, &["--tokens", "keep"]));
    start(&mut cluster, 1);
    assert_eq!(ask(&cluster, 1, &tokens[1], "PUT kv/key", "").status, 201);

    let told = succeeded(&restore(&mut cluster, &file, &["--tokens", "revoke"]));
    assert!(told.contains("revoked tokens: leaked, operator"), "{told}");
    start(&mut cluster, 1);
    assert_only_new_admin(&cluster, 1, &tokens);
    assert!(cluster.terminate(1).success());
    succeeded(&quorate(&["verify"], &cluster.data_dir(1)));
}

#[test]
fn a_node_that_has_missed_a_revocation_is_recovered_only_with_a_choice() {
    let mut cluster = Cluster::without_elections(3);
    let old = get(&cluster, "cluster").field("cluster_id");
    let tokens = create_tokens(&cluster);
    let operator = &tokens[0];
    wait_for("a write that all nodes have", PATIENCE, || {
        let response = ask(&cluster, 1, operator, "PUT kv/kept?ack=all", "");
        is_acknowledged_by_all(&response).then_some(())
    });
    let leader = ask(&cluster, 1, operator, "GET cluster", "").number("quorate-leader");
    let (alive, behind) = if leader == Some(3) { (3, 1) } else { (1, 3) };
    cluster.kill(behind);
    let on_majority = |request| ask(&cluster, alive, operator, request, "");
    assert_eq!(on_majority("DELETE tokens/leaked").status, 200);
    let position = on_majority("GET kv-watch").field("since");
    cluster.kill(alive);
    cluster.kill(2);

    let dir = cluster.data_dir(behind);
    let recover = ["recover", "--force-new-cluster", "--confirm", &old];
    let refused = quorate(&recover, &dir);
    assert_eq!(refused.status.code(), Some(2), "{}", said(&refused));
    assert!(
        said(&refused).contains("--tokens revoke"),
        "{}",
        said(&refused)
    );
    assert!(succeeded(&quorate(&["verify"], &dir)).contains(&old));
    // The first run leaves what a crash before the revocation would leave.
    for choice in ["keep", "revoke", "revoke"] {
        succeeded(&quorate(
            &[&recover[..], &["--tokens", choice]].concat(),
            &dir,
        ));
    }
    start(&mut cluster, behind);
    assert_only_new_admin(&cluster, behind, &tokens);

    let admin = bearer(
        fs::read_to_string(dir.join("admin.token"))
            .expect("a secret")
            .trim(),
    );
    let watch = format!("GET kv-watch?since={position}");
    assert_eq!(ask(&cluster, behind, &admin, &watch, "").status, 410);
    // The revocation has not taken the place of the entry that raises the revisions.
    let txn = ask(&cluster, behind, &admin, "POST kv-txn", "{}");
    assert!(txn.field("revision").len() > 15, "{}", txn.text());
}
