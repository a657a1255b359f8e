//! `quorate dev`: a cluster with one command, as a user of a terminal sees it.

use std::fs;
use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, ExitStatus, Output, Stdio};

use quorate_test_support::cluster::PATIENCE;
use quorate_test_support::http::{Response, request};
use quorate_test_support::ports::Ports;
use quorate_test_support::process::{self, Signal};
use quorate_test_support::wait::wait_for;

const BINARY: &str = env!("CARGO_BIN_EXE_quorate");

/// A running `quorate dev`.
pub(crate) struct Dev {
    child: Child,
    notes: BufReader<ChildStderr>,
    /// The process of each node, in the order in which they were started.
    processes: Vec<u32>,
    endpoints: String,
    /// Keeps the ports reserved.
    ports: Option<Ports>,
}

impl Dev {
    /// Starts it on free ports and waits until it says that the cluster is ready.
    pub(crate) fn start(nodes: u16, dir: &Path) -> Dev {
        wait_for("free ports, the peers' too", PATIENCE, || {
            let ports = Ports::reserve();
            Dev::start_at(nodes, dir, ports)
        })
    }

    fn start_at(nodes: u16, dir: &Path, ports: Ports) -> Option<Dev> {
        let port = ports.client(1);
        let mut child = Command::new(BINARY)
            .args(["dev", "--nodes", &nodes.to_string()])
            .args(["--port", &port.to_string(), "--data-dir"])
            .arg(dir)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("it runs");
        let stdout = child.stdout.take().expect("a pipe");
        let notes = BufReader::new(child.stderr.take().expect("a pipe"));
        let lines: Vec<String> = BufReader::new(stdout)
            .lines()
            .map_while(Result::ok)
            .take_while(|line| !line.contains("transfer send"))
            .collect();
        if lines.is_empty() {
            child.wait().expect("it ended");
            return None;
        }
        let urls = (port..port + nodes).map(|port| format!("http://127.0.0.1:{port}"));
        let urls: Vec<String> = urls.collect();
        assert!(lines[0].ends_with(&urls.join(" ")), "{lines:?}");
        let mut dev = Dev {
            child,
            notes,
            processes: Vec::new(),
            endpoints: urls.join(","),
            ports: Some(ports),
        };
        while dev.processes.len() < usize::from(nodes) {
            dev.note("is process");
        }
        Some(dev)
    }

    /// Reads its notes up to one with `text`.
    pub(crate) fn note(&mut self, text: &str) -> String {
        loop {
            let mut line = String::new();
            let read = self.notes.read_line(&mut line).expect("text");
            assert!(read > 0, "it ended without a note that has {text:?}");
            if let Some((_, process)) = line.trim_end().split_once(" is process ") {
                self.processes.push(process.parse().expect("a process id"));
            }
            if line.contains(text) {
                return line;
            }
        }
    }

    /// Runs another command against its nodes.
    fn quorate(&self, arguments: &[&str]) -> Output {
        Command::new(BINARY)
            .args(arguments)
            .env("QUORATE_ENDPOINTS", &self.endpoints)
            .output()
            .expect("it runs")
    }

    /// Sends a request to node `id`.
    pub(crate) fn ask(
        &self,
        id: u16,
        method: &str,
        path: &str,
        body: &str,
    ) -> io::Result<Response> {
        let mut urls = self.endpoints.split(',');
        let url = urls.nth(usize::from(id) - 1).expect("a node");
        let address = url.trim_start_matches("http://").parse();
        request(address.expect("an address"), method, path, body.as_bytes())
    }

    fn succeed(&self, arguments: &[&str]) -> String {
        let output = self.quorate(arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// The process of the node that leads.
    fn leader(&self) -> u32 {
        let shown = self.succeed(&["leader", "show", "-o", "json"]);
        let shown: serde_json::Value = serde_json::from_str(&shown).expect("JSON");
        let id = shown["leader"]["id"].as_u64().expect("an id");
        let is_leader = |process: &&u32| {
            let arguments = fs::read_to_string(format!("/proc/{process}/cmdline"));
            let wanted = format!("--node-id={id}");
            arguments.is_ok_and(|text| text.split('\0').any(|argument| argument == wanted))
        };
        *self.processes.iter().rfind(is_leader).expect("it runs")
    }

    /// Sends a signal, waits for the end, and demands that no node is left.
    pub(crate) fn end(&mut self, signal: Signal) -> ExitStatus {
        process::signal(self.child.id(), signal).expect("it runs");
        let status = wait_for("the end of quorate dev", PATIENCE, || {
            self.child.try_wait().expect("a child")
        });
        wait_for("the end of its nodes", PATIENCE, || {
            let is_gone = |process: &u32| !PathBuf::from(format!("/proc/{process}/exe")).exists();
            self.processes.iter().all(is_gone).then_some(())
        });
        status
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // Its nodes end with it.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_cluster_with_tokens_starts_again_and_requires_them() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(1, dir.path());
    dev.succeed(&["token", "create", "admin", "--scope", "admin"]);
    assert!(dev.end(Signal::INT).success());

    let ports = dev.ports.take().expect("its ports");
    let mut again = Dev::start_at(1, dir.path(), ports).expect("it starts on the same ports");
    let refused = again.ask(1, "PUT", "/v1/kv/a", "1").expect("a response");
    assert_eq!(refused.status, 401);
    assert!(again.end(Signal::TERM).success());
}

#[test]
fn a_killed_leader_is_replaced_and_comes_back_and_the_data_is_kept() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(3, dir.path());
    dev.succeed(&["kv", "put", "greeting", "hello"]);
    let leader = dev.leader();
    process::signal(leader, Signal::KILL).expect("it runs");
    dev.note("killed by signal 9");
    dev.succeed(&["kv", "put", "greeting", "still here"]);
    dev.note("is process");
    wait_for("three healthy nodes", PATIENCE, || {
        dev.quorate(&["status"]).status.success().then_some(())
    });
    assert!(dev.end(Signal::INT).success());

    let ports = dev.ports.take().expect("its ports");
    let mut again = Dev::start_at(3, dir.path(), ports).expect("it starts on the same ports");
    assert_eq!(again.succeed(&["kv", "get", "greeting"]), "still here");
    assert!(again.end(Signal::TERM).success());
}

#[test]
fn a_taken_port_is_refused_before_anything_is_started() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("an address").port();
    let output = Command::new(BINARY)
        .args(["dev", "--port", &port.to_string()])
        .output()
        .expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{errors}");
    assert!(errors.contains(&format!("127.0.0.1:{port}")), "{errors}");
    assert!(errors.contains("--port"), "{errors}");
}
