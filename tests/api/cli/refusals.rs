//! Refusals of nodes, and during the handshake of encrypted connections. Each is certain, names its cause, and has
//! the right exit code.

use std::path::Path;
use std::process::Command;

use quorate_net::tls::TlsFiles;
use quorate_net::tls::issue::Authority;
use quorate_test_support::skip;
use rustix::process::{Pid, Signal, geteuid, kill_process_group};

use super::{Ran, file, prepared, quorate};
use crate::market::{Market, pay};
use crate::nodes::{Nodes, run};

#[track_caller]
fn assert_refused(ran: &Ran, code: i32, parts: &[&str]) {
    assert_eq!(ran.code, code, "{ran:?}");
    for part in parts {
        assert!(ran.err.contains(part), "{part}: {ran:?}");
    }
    for wrong in ["not known whether", "Is a node running there"] {
        assert!(!ran.err.contains(wrong), "{wrong}: {ran:?}");
    }
}

#[test]
fn a_payment_outside_a_prefix_names_the_scope_for_writes() {
    run(async {
        let mut market = Market::open().await;
        market.post("p", &[pay("ann", "bob", "9.00")]).await;
        market.act_as("shop", &["ledger:write:s:"]).await;
        let url = format!("http://{}", market.nodes.addresses[0]);
        let (_dir, token) = file("token", market.token.clone());
        let command = async |line: &str| {
            let words = line.split(' ').chain(["--token-file", &token]);
            quorate(&url, &Vec::from_iter(words)).await
        };
        for line in [
            "transfer send --debit ann --credit s:books --amount 5.00",
            "transfer hold --debit ann --credit bob --amount 5.00",
            "transfer refund p --amount 5.00",
        ] {
            let ran = command(line).await;
            assert_refused(&ran, 8, &["does not have the scope ledger:write for"]);
        }
        command("token whoami")
            .await
            .assert_shows("name shop permits ledger:write:s: ledger:refund:s: ledger:read:s:");
        market.nodes.end().await;
    });
}

#[test]
fn commands_without_a_valid_token_say_so() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| config.require_tokens = true).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let (_dir, wrong) = file("token", "qt_wrong");
        for args in [
            &["status"][..],
            &["node", "list"],
            &["leader", "show"],
            &["lag"],
            &["kv", "get", "a"],
            &["bench", "kv-put", "--ops", "3"],
            &["bench", "kv-get", "--ops", "3"],
        ] {
            let ran = quorate(&url, args).await;
            assert_refused(&ran, 8, &["has no token", "--token-file"]);
            let ran = quorate(&url, &[args, &["--token-file", &wrong]].concat()).await;
            assert_refused(&ran, 8, &["--token-file"]);
        }
        // A node that does not answer hides no refusal.
        let both = format!("{},{url}", super::nobody());
        let ran = quorate(&both, &["status"]).await;
        assert_refused(&ran, 8, &["--token-file"]);

        let admin = quorate(&url, &["token", "create", "admin", "--scope", "admin"]).await;
        let (_dir, token) = file("token", &admin.out);
        let bench = ["bench", "kv-put", "--ops", "3", "--token-file", &token];
        let ran = quorate(&url, &bench).await;
        assert_eq!((ran.code, &*ran.err), (0, ""), "{ran:?}");
        nodes.end().await;
    });
}

/// Issues a certificate that has just expired for a user.
fn expired(authority: &Authority) -> String {
    let cert = authority.issue_user("old", 0).unwrap();
    cert.to_str().unwrap().to_owned()
}

#[test]
fn a_refused_certificate_is_named_and_nothing_was_applied() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let authority = Authority::open(dir.path()).unwrap();
        authority.issue(1, &["127.0.0.1".to_owned()], 9).unwrap();
        let files = TlsFiles {
            cert: path("node-1.pem"),
            key: path("node-1.key"),
            ca: path("ca.pem"),
        };
        let nodes = Nodes::formed_with(1, |config| {
            config.tls = files.clone();
            config.tls_accept_plain = true;
        })
        .await;
        // The certificate of the node ends soon.
        let status = quorate(&format!("http://{}", nodes.addresses[0]), &["status"]).await;
        assert_eq!(status.code, 0, "{status:?}");
        let warning = "warning: n1: the certificate in ";
        assert!(status.err.starts_with(warning), "{status:?}");

        let url = format!("https://{}", nodes.addresses[0]);
        let ca = path("ca.pem").to_str().unwrap().to_owned();
        let foreign = Authority::open(&path("other")).unwrap();
        let foreign = foreign.issue_user("other", 9).unwrap();
        let foreign = foreign.to_str().unwrap().to_owned();
        let old = expired(&authority);
        let run = async |cert: &str, args: &[&str]| {
            let options = ["--ca", &ca, "--cert", cert];
            quorate(&url, &[&options[..], args].concat()).await
        };
        // The certificate is valid until the end of this second.
        let list = ["kv", "list"];
        nodes
            .wait_for(|| async { run(&old, &list).await.err.contains("it expired on") })
            .await;
        // The node ends the connection while the client still sends a long value.
        let (_dir, long) = file("value", "x".repeat(1 << 20));
        let long = format!("@{long}");
        for args in [
            &["kv", "get", "a"][..],
            &["kv", "put", "a", "1"],
            &["kv", "put", "a", &long],
            &["status"],
            &["bench", "kv-put", "--ops", "3"],
        ] {
            for (cert, cause) in [(&old, "it expired on"), (&foreign, "authority")] {
                let ran = run(cert, args).await;
                let parts = ["refuses the certificate of this client", cause];
                assert_refused(&ran, 8, &[&parts[..], &["`quorate certs"]].concat());
            }
        }
        let status = nodes.get(1, "/v1/kv/a").await.status;
        assert_eq!(status, 404, "it was applied");
        nodes.end().await;
    });
}

#[test]
fn a_member_that_was_added_earlier_is_described_as_it_is() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let member = format!("1={},{url}", nodes.peers[0]);
        let ran = quorate(&url, &["node", "add", &member]).await;
        assert_eq!(ran.out, "node 1 is a member with a vote (as before)\n");
        nodes.end().await;
    });
}

/// A command that runs `program` as process 1, as a container does. `None` if this machine does not permit it.
fn as_first_process(program: &Path) -> Option<Command> {
    let command = |program: &Path| {
        let mut command = Command::new("unshare");
        if !geteuid().is_root() {
            command.args(["--user", "--map-root-user"]);
        }
        command.args(["--pid", "--fork", "--"]).arg(program);
        command
    };
    let tried = command(Path::new("true")).output().ok()?;
    tried.status.success().then(|| command(program))
}

#[test]
fn a_signal_ends_a_command_that_is_process_1() {
    use std::io::{BufRead, BufReader};
    use std::os::unix::process::{CommandExt, ExitStatusExt};
    use std::process::Stdio;

    run(async {
        let (nodes, url) = prepared().await;
        for (signal, code) in [(Signal::TERM, 143), (Signal::INT, 130)] {
            let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
            let Some(mut command) = as_first_process(program) else {
                skip("a test of signals needs a PID namespace (unshare)");
                break;
            };
            let mut child = command
                .args(["lag", "--watch", "--endpoint", &url])
                .process_group(0)
                .stdout(Stdio::piped())
                .spawn()
                .unwrap();
            let mut out = BufReader::new(child.stdout.take().unwrap());
            let ended = tokio::task::spawn_blocking(move || {
                out.read_line(&mut String::new()).unwrap();
                // `unshare` itself ignores both signals, and ends with the exit code of its child.
                let group = Pid::from_child(&child);
                kill_process_group(group, signal).unwrap();
                child.wait().unwrap()
            });
            let ended = ended.await.unwrap();
            assert_eq!((ended.code(), ended.signal()), (Some(code), None));
        }
        nodes.end().await;
    });
}
