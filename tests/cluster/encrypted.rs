//! Encrypted connections between nodes, and between clients and nodes.

use std::path::Path;
use std::process::{Command, Output};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use quorate_client::kv::Put;
use quorate_client::{Ask, Client, Options};
use quorate_net::tls::Connector;
use quorate_net::tls::issue::Authority;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use tokio::runtime::{Builder, Runtime};

use crate::Ending;

fn runtime() -> Runtime {
    let runtime = Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime")
}

fn quorate(args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.args(args).output().expect("it runs");
    assert!(output.status.success(), "{args:?}: {output:?}");
    output
}

/// Creates the certificate of node `id` in `dir`.
fn certify(dir: &Path, id: u64, days: u32) {
    let dir = dir.to_str().expect("UTF-8");
    let (node, days) = (format!("{id}=127.0.0.1"), days.to_string());
    quorate(&["certs", "--dir", dir, "--days", &days, &node]);
}

/// Makes node `id` use its certificate in `dir` from its next start on. In the last step, it also requires encryption and tokens.
fn encrypt(cluster: &mut Cluster, dir: &Path, id: u64, is_last_step: bool) {
    let path = |name: &str| dir.join(name).display().to_string();
    let settings = vec![
        ("QUORATE_TLS_CERT", path(&format!("node-{id}.pem"))),
        ("QUORATE_TLS_KEY", path(&format!("node-{id}.key"))),
        ("QUORATE_TLS_CA", path("ca.pem")),
        ("QUORATE_TLS_ACCEPT_PLAIN", (!is_last_step).to_string()),
        ("QUORATE_INSECURE_NO_AUTH", (!is_last_step).to_string()),
        ("QUORATE_REQUIRE_TOKENS", is_last_step.to_string()),
    ];
    cluster.set(id, settings);
}

/// Gives node `id` a certificate that has already expired.
fn expire(dir: &Path, id: u64) {
    let authority = Authority::open(dir).expect("an authority");
    authority.issue(id, &[], 0).expect("a certificate");
}

/// Writes one value after the other with the client in `client`, until `stop` is set. Each write must succeed.
fn write_all_the_time(client: &Mutex<Client>, written: &AtomicU64, stop: &AtomicBool) {
    let runtime = runtime();
    while !stop.load(Ordering::Relaxed) {
        let client = client.lock().expect("no panic").clone();
        let number = written.load(Ordering::Relaxed) + 1;
        let put = Put::new("a", number.to_string());
        runtime.block_on(client.put(&put)).expect("a write");
        written.store(number, Ordering::Relaxed);
    }
}

#[test]
fn a_running_cluster_switches_to_encryption_and_tokens_without_a_failed_request() {
    let certs = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::formed(3);
    for id in cluster.ids() {
        certify(certs.path(), id, 9);
    }
    let ca = certs.path().join("ca.pem");
    let connector = Connector::new(Some(&ca), None).expect("an authority");
    let options = Options {
        timeout: PATIENCE,
        // Nodes must also reach each other, to forward requests to the leader.
        follow_leader: false,
        ..Options::default()
    };
    let addrs = cluster.addrs();
    let urls = |scheme: &str| -> Vec<String> {
        let url = |addr| format!("{scheme}://{addr}");
        addrs.iter().map(url).collect()
    };
    let plain = Client::new(&urls("http"), options).expect("addresses");
    let encrypted = Client::encrypted(&urls("https"), options, connector.clone());
    let encrypted = encrypted.expect("addresses");
    // Asks one node over an encrypted connection.
    let ask = |id: usize, target: &str| {
        let url = urls("https").swap_remove(id - 1);
        let client = Client::encrypted(&[url], options, connector.clone()).expect("an address");
        let address = client.endpoints()[0].clone();
        let ask = Ask::get(target);
        runtime().block_on(client.ask_one(&address, &ask))
    };
    let ready = |id: usize| {
        wait_for("an encrypted node to be ready", PATIENCE, || {
            let answer = ask(id, "/readyz").ok()?;
            (answer.status == 200).then_some(())
        });
    };

    let (client, written, stop) = (Mutex::new(plain), AtomicU64::new(0), AtomicBool::new(false));
    thread::scope(|scope| {
        let writing = scope.spawn(|| write_all_the_time(&client, &written, &stop));
        let _ending = Ending(&stop);
        let go_on = || {
            let before = written.load(Ordering::Relaxed);
            wait_for("more writes", PATIENCE, || {
                (written.load(Ordering::Relaxed) > before + 20).then_some(())
            });
            assert!(!writing.is_finished(), "a write failed");
        };
        go_on();
        for id in 1..=3 {
            encrypt(&mut cluster, certs.path(), id, false);
            cluster.terminate(id);
            cluster.start(id);
            cluster.wait_ready(id);
            go_on();
        }
        let endpoints = urls("https").join(",");
        let ca = ca.to_str().expect("UTF-8");
        for id in 1..=3 {
            let member = cluster.member(id).replace("http://", "https://");
            quorate(&[
                "--endpoint",
                &endpoints,
                "--ca",
                ca,
                "node",
                "move",
                &member,
            ]);
        }
        *client.lock().expect("no panic") = encrypted.clone();
        go_on();
        let dir = certs.path().to_str().expect("UTF-8");
        quorate(&["certs", "--dir", dir, "--user", "admin"]);
        let admin = format!("{dir}/user-admin.pem");
        let by_admin = ["--endpoint", &endpoints, "--ca", ca, "--cert", &admin];
        let create = |name, scope| {
            let command = ["token", "create", name, "--scope", scope];
            let output = quorate(&[&by_admin[..], &command].concat());
            String::from_utf8(output.stdout).expect("UTF-8")
        };
        let token = create("writer", "keys:write");
        let with_token = encrypted.with_token(token.trim()).expect("a token");
        *client.lock().expect("no panic") = with_token;
        go_on();
        for id in 1..=3 {
            encrypt(&mut cluster, certs.path(), id, true);
            cluster.terminate(id);
            cluster.start(id);
            ready(usize::try_from(id).expect("small"));
            go_on();
        }
        let refused = cluster.ask(1, "GET", "/livez", "").expect("an answer");
        assert_eq!(
            (refused.status, &*refused.field("code")),
            (426, "tls_required")
        );

        // Only clients with a token or a certificate get in.
        let refused = ask(2, "/v1/kv/a").expect("an answer");
        assert_eq!(refused.status, 401);
        let metrics = create("monitor", "metrics");
        quorate(&[&by_admin[..], &["status"]].concat());

        // A node uses a new certificate without a restart.
        let days = || {
            let url = urls("https").swap_remove(0);
            let client = Client::encrypted(&[url], options, connector.clone()).ok()?;
            let client = client.with_token(metrics.trim()).ok()?;
            let answer = runtime().block_on(client.ask(&Ask::get("/metrics")));
            let metrics = answer.ok()?.text().to_owned();
            let left = metrics.lines().find_map(|line| {
                let seconds = line.strip_prefix("quorate_certificate_valid_seconds ")?;
                seconds.parse::<f64>().ok()
            });
            Some(left.expect("the metric") / 86_400.0)
        };
        certify(certs.path(), 1, 99);
        wait_for("the new certificate", PATIENCE, || {
            days().filter(|days| *days > 98.0)
        });
        go_on();
    });
}

#[test]
fn an_expired_certificate_is_named_as_the_cause_and_can_be_replaced() {
    let certs = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::empty_without_elections();
    for id in 1..=3 {
        certify(certs.path(), id, 9);
        encrypt(&mut cluster, certs.path(), id, false);
        cluster.join(id);
    }
    assert_eq!(cluster.init(1, 3).status, 201);
    cluster.wait_all_ready();
    cluster.terminate(3);
    expire(certs.path(), 3);
    cluster.start(3);
    let leader = cluster.wait_leader(&[1, 2]);
    for (id, cause) in [
        (3, "node-3.pem expired on 20"),
        (leader, "its certificate expired on 20"),
    ] {
        wait_for(cause, PATIENCE, || {
            cluster.log(id).contains(cause).then_some(())
        });
    }
    let ca = certs.path().join("ca.pem");
    let refused = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .arg("--ca")
        .arg(ca)
        .args(["--endpoint", &format!("https://{}", cluster.addr(3))])
        .args(["ledger", "list"])
        .output()
        .expect("it runs");
    let why = String::from_utf8_lossy(&refused.stderr);
    assert!(why.contains("its certificate expired on 20"), "{why}");
    assert!(why.contains("`quorate certs` creates a new"), "{why}");
    // The node loads the new certificate by itself.
    certify(certs.path(), 3, 9);
    cluster.wait_ready(3);
}
