//! `scripts/cluster.sh`, as a user runs it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

use quorate_test_support::cluster::{ELECTIONS, PATIENCE, said};
use quorate_test_support::http::{Response, request};
use quorate_test_support::ports::{BLOCK, Ports};
use quorate_test_support::wait::wait_for;
use tempfile::TempDir;

use crate::is_acknowledged_by_all;

/// How far the script puts the peers' ports above the clients'.
const GAP: u16 = 100;

/// A cluster that the script manages, in a directory of its own.
struct Script {
    dir: TempDir,
    port: u16,
    _ports: Vec<Ports>,
}

impl Script {
    fn new() -> Script {
        let (port, ports) = reserve();
        Script {
            dir: tempfile::tempdir().expect("a temporary directory"),
            port,
            _ports: ports,
        }
    }

    fn data(&self) -> PathBuf {
        self.dir.path().join("cluster")
    }

    fn command(&self, args: &[&str]) -> Command {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/cluster.sh");
        let mut command = Command::new(script);
        command
            .args(args)
            .env("QUORATE_DIR", self.data())
            .env("QUORATE_PORT", self.port.to_string())
            .env("QUORATE_BIN", env!("CARGO_BIN_EXE_quorate"))
            .env("QUORATE_FLAGS", ELECTIONS.join(" "));
        command
    }

    fn run(&self, args: &[&str]) -> Output {
        self.command(args).output().expect("the script runs")
    }

    /// Runs a command that must succeed. Returns its output.
    fn done(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(output.status.success(), "{args:?}: {}", said(&output));
        said(&output)
    }

    fn addr(&self, id: u16) -> SocketAddr {
        ([127, 0, 0, 1], self.port + id).into()
    }

    fn ask(&self, id: u16, method: &str, path: &str, body: &str) -> Response {
        request(self.addr(id), method, path, body.as_bytes()).expect("an answer")
    }

    fn is_up(&self, id: u16) -> bool {
        request(self.addr(id), "GET", "/livez", b"").is_ok()
    }

    /// The ids of the members, as node `id` sees them.
    fn members(&self, id: u16) -> Vec<u64> {
        let view = self.ask(id, "GET", "/v1/cluster", "").json();
        let members = view["members"].as_array().cloned().unwrap_or_default();
        let ids = members.iter().filter_map(|member| member["id"].as_u64());
        ids.collect()
    }

    /// Runs the binary that the script runs, in the directory above the data.
    fn quorate(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.current_dir(self.dir.path()).args(args);
        command
    }
}

/// A process that does not outlive its test.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        drop(self.command(&["wipe"]).output());
    }
}

/// A value for `QUORATE_PORT`, and the blocks of ports that belong to it.
fn reserve() -> (u16, Vec<Ports>) {
    loop {
        let clients = Ports::reserve();
        let port = clients.client(1) - 1;
        // The gap is no multiple of a block, so the peers' ports lie in two.
        let peers = port + GAP / BLOCK * BLOCK;
        if let [Some(low), Some(high)] = [peers, peers + BLOCK].map(Ports::take) {
            return (port, vec![clients, low, high]);
        }
    }
}

#[test]
fn after_a_recovery_only_the_new_cluster_is_started() {
    let script = Script::new();
    script.done(&["up", "3"]);
    // The recovery keeps only what node 1 has, and a majority need not include that node.
    wait_for("a write that all nodes have", PATIENCE, || {
        let answer = script.ask(1, "PUT", "/v1/kv/a?ack=all", "1");
        is_acknowledged_by_all(&answer).then_some(())
    });
    let old = script.ask(1, "GET", "/v1/cluster", "").field("cluster_id");
    script.done(&["down"]);
    assert!((1..=3).all(|id| !script.is_up(id)));
    let recover = ["recover", "cluster/node1", "--force-new-cluster"];
    let recovered = script.quorate(&recover).args(["--confirm", &old]).output();
    let recovered = recovered.expect("it runs");
    assert!(recovered.status.success(), "{}", said(&recovered));

    for _ in 0..2 {
        let told = script.done(&["up"]);
        for id in [2, 3] {
            let left = format!("node {id} is not started: it belongs to cluster {old}");
            assert!(told.contains(&left), "{told}");
            assert!(!script.is_up(id));
        }
        assert_eq!(script.members(1), [1]);
    }
    let refused = script.run(&["restart", "2"]);
    assert!(!refused.status.success() && !script.is_up(2));
    script.done(&["add"]);
    assert_eq!(script.members(4), [1, 4]);
    assert_eq!(script.ask(4, "GET", "/v1/kv/a", "").text(), "1");
}

#[test]
fn nodes_that_joined_later_are_managed_like_the_first_ones() {
    let script = Script::new();
    script.done(&["up", "3"]);
    script.done(&["replace", "2"]);
    assert_eq!(script.members(1), [1, 3, 4]);
    assert!(!script.is_up(2), "a removed node ends");

    // A node that a user starts and adds by hand, with a relative path.
    let listens = [script.port + 5, script.port + GAP + 5].map(|port| format!("127.0.0.1:{port}"));
    let [client, peer] = &listens;
    let serve = [
        "serve",
        "--node-id",
        "5",
        "--data-dir",
        "cluster/node5",
        "--listen",
        client,
        "--peer-listen",
        peer,
    ];
    let mut serve = script.quorate(&serve);
    let serve = serve
        .args(ELECTIONS)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut fifth = Process(serve.spawn().expect("the binary starts"));
    wait_for("node 5", PATIENCE, || script.is_up(5).then_some(()));
    let endpoint = format!("http://{}", script.addr(1));
    let replaced = script.quorate(&["node", "replace", "3", "--endpoint", &endpoint, "--with"]);
    let replaced = { replaced }
        .arg(format!("5={peer},http://{client}"))
        .output();
    let replaced = replaced.expect("it runs");
    assert!(replaced.status.success(), "{}", said(&replaced));

    let status = script.done(&["status"]);
    assert!(status.contains("node 5: running"), "{status}");
    script.done(&["down"]);
    fifth.0.wait().expect("it ended");
    assert!((1..=5).all(|id| !script.is_up(id)));
    let told = script.done(&["up"]);
    assert!(told.contains("node 3 was removed"), "{told}");
    assert_eq!(script.members(5), [1, 4, 5]);
    assert!([1, 4, 5].into_iter().all(|id| script.is_up(id)));
    script.done(&["wipe"]);
    assert!((1..=5).all(|id| !script.is_up(id)));
    assert!(!script.data().exists());
}
