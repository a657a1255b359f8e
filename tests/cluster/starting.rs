//! Nodes that start, stop, move and report about themselves.

use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Output};

use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL};
use quorate_test_support::http::Connection;
use quorate_test_support::process::Signal;
use quorate_test_support::wait::wait_for;
use serde_json::Value;

use crate::write_until_done;

/// The answer of `/readyz` on node 1, once it contains `line`.
fn ready_says(cluster: &Cluster, line: &str) -> String {
    wait_for(line, PATIENCE, || {
        let answer = cluster.ask(1, "GET", "/readyz", "").ok()?;
        let text = answer.text();
        (answer.status == 503 && text.contains(line)).then_some(text)
    })
}

#[test]
fn a_node_whose_start_hangs_lives_says_so_and_can_be_stopped() {
    let mut cluster = Cluster::unformed(1);
    ready_says(&cluster, "[-]member");
    assert!(cluster.terminate(1).success());
    // Reading it waits for ever, as on a disk that does not answer.
    let current = cluster.data_dir(1).join("state/CURRENT");
    std::fs::remove_file(&current).expect("it was made");
    let made = Command::new("mkfifo").arg(&current).status();
    assert!(made.expect("mkfifo").success());
    cluster.start(1);
    let text = ready_says(&cluster, "[-]started it opens its state");
    assert!(text.starts_with("[+]core ok\n"), "{text}");
    let alive = cluster.ask(1, "GET", "/livez", "").expect("an answer");
    assert_eq!(alive.status, 200);
    let refused = cluster.ask(1, "PUT", "/v1/kv/a", "1").expect("an answer");
    assert_eq!(refused.status, 503, "{}", refused.text());
    assert_eq!(refused.json()["code"], "not_ready");
    let stopped = cluster.terminate(1);
    assert!(stopped.success(), "it did as it was told: {stopped}");
}

#[test]
fn a_second_signal_ends_a_node_that_waits_for_its_clients() {
    let mut cluster = Cluster::formed_with(1, &["--stop-polite", "10m"]);
    let _idle = Connection::open(cluster.addr(1)).expect("a connection");
    cluster.signal(1, Signal::TERM);
    // It takes no more connections, and waits for the one there is.
    wait_for("the listener to close", PATIENCE, || {
        Connection::open(cluster.addr(1)).err()
    });
    let killed = cluster.terminate(1);
    assert_eq!(killed.signal(), Some(9), "{killed:?}");
}

#[test]
fn a_node_that_nobody_leads_serves_no_reads_and_gives_its_applied_log() {
    let mut cluster = Cluster::formed(3);
    let written = write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
    cluster.wait_applied(written.index());
    for id in cluster.ids() {
        assert!(cluster.terminate(id).success());
    }
    cluster.start(1);
    ready_says(&cluster, "[-]leader");
    let read = "/v1/kv/a?consistency=follower&timeout=100ms";
    let refused = cluster.ask(1, "GET", read, "").expect("an answer");
    assert_eq!(refused.status, 503, "{}", refused.text());
    let endpoint = format!("http://{}", cluster.addr(1));
    let exported = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["log", "export", "--consistency", "follower", "--endpoint"])
        .arg(endpoint)
        .output()
        .expect("it runs");
    let lines = String::from_utf8_lossy(&exported.stdout);
    assert!(exported.status.success() && lines.contains(r#""key":"a""#));
}

#[test]
fn a_node_waits_for_a_busy_address_and_names_it_if_that_lasts() {
    let mut cluster = Cluster::unformed(1);
    ready_says(&cluster, "[-]member");
    assert!(cluster.terminate(1).success());
    let busy = TcpListener::bind(cluster.addr(1)).expect("a free port");
    cluster.start(1);
    let waiting = format!(
        "--listen {}: another process uses this address",
        cluster.addr(1)
    );
    wait_for("the node to wait", PATIENCE, || {
        cluster.log(1).contains(&waiting).then_some(())
    });
    drop(busy);
    ready_says(&cluster, "[-]member");
    assert!(cluster.terminate(1).success());

    let _busy = TcpListener::bind(cluster.addr(1)).expect("a free port");
    cluster.start(1);
    assert!(!cluster.wait_end(1).success());
    let log = cluster.log(1);
    let remedy = "choose another address with --listen";
    assert!(log.contains(remedy), "{log}");
}

// Nodes that are told to stop: one after the other, or all at once.

#[test]
fn nodes_that_are_stopped_together_do_not_wait_for_each_other() {
    // A leader that waits for a node that is stopping too would wait longer than this test does.
    let mut cluster = Cluster::without_elections_with(3, &["--stop-hand-over", "10m"]);
    for id in cluster.ids() {
        cluster.signal(id, Signal::TERM);
    }
    for id in cluster.ids() {
        let status = cluster.wait_end(id);
        assert!(status.success(), "node {id} ended with {status}");
    }
}

#[test]
fn a_leader_hands_over_to_the_follower_that_was_not_just_restarted() {
    let mut cluster = Cluster::without_elections(3);
    let leader = cluster.wait_leader(&cluster.ids());
    let followers: Vec<u64> = cluster
        .ids()
        .into_iter()
        .filter(|id| *id != leader)
        .collect();
    // With equal logs the highest id would be chosen.
    let (other, restarted) = (followers[0], followers[1]);
    assert!(cluster.terminate(restarted).success());
    cluster.start(restarted);
    cluster.wait_ready(restarted);
    assert!(cluster.terminate(leader).success());
    assert_eq!(cluster.wait_leader(&followers), other);
    write_until_done(&cluster, "PUT", "/v1/kv/after", "1");
}

// Tests of `quorate status` and similar commands on a cluster with missing nodes.

/// Runs a command, and gives its exit code, its output and its messages.
fn quorate(endpoint: &str, args: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let ran = command.args(["--endpoint", endpoint]).args(args).output();
    let ran = ran.expect("it runs");
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    (ran.status.code(), text(ran.stdout), text(ran.stderr))
}

#[test]
fn a_dead_leader_is_not_named_and_each_missing_node_is_with_the_reason() {
    let mut cluster = Cluster::formed(3);
    let leader = cluster.wait_leader(&cluster.ids());
    let last = cluster.ids().into_iter().find(|id| *id != leader);
    let last = last.expect("there are three");
    let dead: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != last).collect();
    for id in &dead {
        cluster.kill(*id);
    }
    let url = |id| format!("http://{}", cluster.addr(id));
    let reasons = dead.iter().map(|id| {
        let url = url(*id);
        format!("n{id} is unreachable: no node answers at {url}: connection refused")
    });
    let reasons: Vec<String> = reasons.collect();

    // The first command runs before the last node has noticed anything.
    for _ in 0..2 {
        let (code, out, err) = quorate(&url(last), &["status"]);
        assert_eq!(code, Some(9), "{err}");
        assert!(out.contains("leader none"), "{out}");
        assert!(!out.contains(" leader  "), "{out}");
        for reason in &reasons {
            assert!(err.contains(reason), "{err}");
        }
    }
    let (_, json, _) = quorate(&url(last), &["status", "-o", "json"]);
    assert!(json.contains(r#""leader":null"#), "{json}");
    let (code, _, err) = quorate(&url(last), &["leader", "show", "--timeout", "1s"]);
    assert_eq!(code, Some(9), "{err}");
    let (code, _, err) = quorate(&url(last), &["lag", "--timeout", "1s"]);
    assert_eq!(code, Some(6), "{err}");
    for reason in &reasons {
        assert!(err.contains(reason), "{err}");
    }
}

// The log messages of the nodes.

/// Reads at level `leader`, each of which has the leader ask its followers.
const READS: usize = 200;

#[test]
fn a_leader_reports_once_that_a_follower_is_gone_and_once_that_it_is_back() {
    // A peer is reported after some heartbeats without an answer, which load must not cause.
    let mut cluster = Cluster::without_elections_with(3, &[SMALL, &["--heartbeat=500ms"]].concat());
    write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
    let leader = cluster.wait_leader(&cluster.ids());
    let gone = cluster.ids().into_iter().find(|id| *id != leader);
    let gone = gone.expect("three nodes");
    wait_for("the last line of the start", PATIENCE, || {
        cluster
            .log(leader)
            .contains("this node serves writes")
            .then_some(())
    });
    let before = cluster.log(leader).lines().count();
    cluster.kill(gone);
    let reported = |says: &str| {
        wait_for(says, PATIENCE, || {
            cluster.log(leader).contains(says).then_some(())
        });
    };
    reported(&format!("node {gone} does not answer"));
    for _ in 0..READS {
        let read = cluster.ask(leader, "GET", "/v1/kv/a", "");
        assert_eq!(read.expect("an answer").status, 200);
    }
    cluster.start(gone);
    let back = format!("node {gone} answers again");
    wait_for(&back, PATIENCE, || {
        cluster.log(leader).contains(&back).then_some(())
    });
    let log = cluster.log(leader);
    let lines: Vec<&str> = log.lines().skip(before).collect();
    assert_eq!(lines.len(), 2, "{}", lines.join("\n"));
}

#[test]
fn a_log_in_json_has_one_object_a_line_with_all_fields() {
    let mut cluster = Cluster::formed_with(1, &["--log-format", "json"]);
    assert!(cluster.terminate(1).success());
    let log = cluster.log(1);
    let lines: Result<Vec<Value>, _> = log.lines().map(serde_json::from_str).collect();
    let lines = lines.unwrap_or_else(|error| panic!("{error}: {log}"));
    let serving = lines.iter().find(|line| {
        let message = line["message"].as_str();
        message.is_some_and(|message| message.starts_with("serving clients at http://"))
    });
    let serving = serving.unwrap_or_else(|| panic!("{log}"));
    assert_eq!(serving["node"], 1);
    assert_eq!(serving["level"], "INFO");
    assert_eq!(serving["target"], "quorate::node");
    assert!(serving["timestamp"].is_string());
}

// The log of requests.

/// The lines that node 1 logged about requests for a key.
fn lines(cluster: &Cluster) -> Vec<String> {
    let log = cluster.log(1);
    let lines = log.lines().filter(|line| line.contains("/v1/kv/"));
    lines.map(str::to_owned).collect()
}

#[test]
fn each_request_leaves_a_line_without_its_values_if_that_is_wanted() {
    let cluster = Cluster::formed_with(1, &["--request-log"]);
    let put = cluster.ask(1, "PUT", "/v1/kv/name?timeout=59s", "secret");
    let put = put.expect("an answer");
    let id = put.header("x-request-id").expect("an id").to_owned();
    let line = wait_for("the line", PATIENCE, || lines(&cluster).pop());
    for part in ["PUT", "/v1/kv/name", "201", "duration_ms", &id] {
        assert!(line.contains(part), "{part}: {line}");
    }
    for secret in ["secret", "timeout=59s"] {
        assert!(!cluster.log(1).contains(secret), "{secret}");
    }
    assert_eq!(lines(&cluster).len(), 1);

    let quiet = Cluster::formed(1);
    let put = quiet.ask(1, "PUT", "/v1/kv/name", "secret");
    assert_eq!(put.expect("an answer").status, 201);
    assert_eq!(lines(&quiet), [""; 0]);
}

// All nodes of a cluster return with new addresses.

/// Where node `id` returns: in the place of another one.
fn place(id: u64) -> u64 {
    id + 3
}

/// Tells the stopped node `id` the new addresses of `members`.
fn relocate(cluster: &Cluster, id: u64, members: &[String]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let command = command.args(["node", "move", "--data-dir"]);
    let output = command.arg(cluster.data_dir(id)).args(members).output();
    output.expect("it runs")
}

fn recorded(cluster: &Cluster, via: u64) -> Option<Vec<String>> {
    let answer = cluster.ask(via, "GET", "/v1/cluster", "").ok()?;
    let members = answer.json()["members"].as_array()?.clone();
    let addresses = members.iter().map(|member| {
        let text = |name: &str| member[name].as_str().unwrap_or_default().to_owned();
        format!(
            "{}={},{}",
            member["id"],
            text("peer_addr"),
            text("client_url")
        )
    });
    Some(addresses.collect())
}

#[test]
fn nodes_that_all_return_with_new_addresses_go_on_as_the_same_cluster() {
    let mut cluster = Cluster::formed_with(3, SMALL);
    let written = write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
    cluster.wait_applied(written.index());
    let view = |cluster: &Cluster, via| {
        let answer = cluster
            .ask(via, "GET", "/v1/cluster", "")
            .expect("an answer");
        answer.field("cluster_id")
    };
    let (id, old) = (view(&cluster, 1), cluster.ids());
    let running = relocate(&cluster, 1, &[cluster.member(2)]);
    assert!(!running.status.success(), "the node runs");
    for id in &old {
        assert!(cluster.terminate(*id).success());
    }
    let members: Vec<String> = old
        .iter()
        .map(|id| cluster.member_at(*id, place(*id)))
        .collect();
    let stranger = relocate(&cluster, 1, &[cluster.member(7)]);
    let why = String::from_utf8_lossy(&stranger.stderr).into_owned();
    assert!(why.contains("node 7 is not a member"), "{why}");
    for id in &old {
        let told = relocate(&cluster, *id, &members);
        let why = String::from_utf8_lossy(&told.stderr).into_owned();
        assert!(told.status.success(), "{why}");
    }

    let places: Vec<u64> = old.iter().map(|id| place(*id)).collect();
    for id in &old {
        let dir = cluster.data_dir(*id);
        cluster.start_as(*id, place(*id), &dir);
    }
    cluster.wait_leader(&places);
    for via in &places {
        wait_for("the new addresses to be recorded", PATIENCE, || {
            recorded(&cluster, *via).filter(|recorded| *recorded == members)
        });
        assert_eq!(view(&cluster, *via), id, "it is the same cluster");
    }
    // Every node forwards to the leader again.
    for via in &places {
        let path = format!("/v1/kv/from-{via}");
        let written = cluster.ask(*via, "PUT", &path, "2").expect("an answer");
        assert_eq!(written.status, 201, "{}", written.text());
        let read = cluster.ask(*via, "GET", "/v1/kv/a", "").expect("an answer");
        assert_eq!(read.text(), "1");
    }
    for id in &old {
        let file = cluster.data_dir(*id).join("moved");
        wait_for("the new addresses to be forgotten", PATIENCE, || {
            (!file.exists()).then_some(())
        });
    }
}
