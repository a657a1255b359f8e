//! Transactions of keys, leases, the past of keys, and locks.

mod disturbances;
mod programs;

use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate::program::Config;
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::cli::quorate;
use crate::nodes::{Nodes, patient, run, short_timers};
use crate::permissions::{ask, closed, create};
use crate::window::{cluster, set_age, wait_closed};

/// Returns the nodes of a new cluster, and their URLs.
async fn formed(count: u64) -> (Nodes, String) {
    formed_with(count, |_| {}).await
}

async fn formed_with(count: u64, change: fn(&mut Config)) -> (Nodes, String) {
    let nodes = Nodes::formed_with(count, change).await;
    let urls: Vec<_> = nodes
        .addresses
        .iter()
        .map(|at| format!("http://{at}"))
        .collect();
    (nodes, urls.join(","))
}

/// A command that goes on in the background.
struct Running {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Running {
    fn new(urls: &str, args: &[&str]) -> Running {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        Running::of(urls, command.args(args).stdin(Stdio::null()))
    }

    fn of(urls: &str, command: &mut Command) -> Running {
        let mut child = command
            .env("QUORATE_ENDPOINTS", urls)
            .kill_on_drop(true)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Running { child, lines }
    }

    /// Returns the next line, or `None` once every process with this output has ended.
    async fn line(&mut self) -> Option<String> {
        timeout(PATIENCE, self.lines.next_line())
            .await
            .expect("a line")
            .unwrap()
    }
}

#[test]
fn a_transaction_takes_one_branch_and_is_executed_once() {
    run(async {
        let (nodes, urls) = formed(3).await;
        let tag = nodes.put(1, "/v1/kv/old/1", &[], "x").await.json()["mod_index"].clone();
        let txn = json!({
            "compare": [{ "key": "a", "exists": false }, { "key": "old/1", "mod_index": tag }, { "key": "old/1", "value": "x" }],
            "success": [{ "op": "put", "key": "a", "value": "/w==", "encoding": "base64" }, { "op": "delete", "prefix": "old/" }],
            "failure": [{ "op": "get", "prefix": "" }],
        })
        .to_string();
        let once = ["kv", "txn", &txn, "--idempotency-key", "k"];
        let (first, again) = (quorate(&urls, &once).await, quorate(&urls, &once).await);
        assert_eq!((first.code, &first.out), (0, &again.out), "{first:?}");
        assert_eq!(first.json()["results"][1], json!({ "deleted": 1 }));
        let failed = quorate(&urls, &once[..3]).await;
        let keys = &failed.json()["results"][0]["keys"];
        assert_eq!(
            (failed.code, &keys[0]["value"], &keys[1]),
            (4, &json!("/w=="), &Value::Null)
        );
        assert_eq!(keys[0]["mod_revision"], first.json()["revision"]);
        let put = json!({ "op": "put", "key": "b", "value": "" });
        for (wrong, code) in [
            (json!([put, put]), "duplicate_key"),
            (
                json!([put, { "op": "put", "key": "c", "value": "", "lease": "5" }]),
                "lease_not_found",
            ),
            (
                json!([put, { "op": "put", "key": "\0quorate.access", "value": "" }]),
                "invalid_value",
            ),
            (json!([put, { "op": "delete" }]), "invalid_value"),
            (
                json!([put, { "op": "delete", "key": "a", "prefix": "" }]),
                "invalid_value",
            ),
        ] {
            let refused = nodes
                .post(2, "/v1/kv-txn", &json!({ "success": wrong }))
                .await;
            assert_eq!(refused.problem().1, code);
        }
        assert_eq!(nodes.get(3, "/v1/kv/b").await.status, 404);
        nodes.end().await;
    });
}

#[test]
fn a_key_ends_after_its_time_to_live_or_with_its_lease() {
    run(async {
        let (nodes, _) = formed(3).await;
        let sent = Instant::now();
        let absent = [("if-none-match", "*")];
        assert_eq!(
            nodes.put(2, "/v1/kv/own?ttl=1s", &absent, "").await.status,
            201
        );
        let lease = nodes
            .post(3, "/v1/leases", &json!({ "ttl": "1h" }))
            .await
            .json();
        let id = lease["id"].as_str().unwrap();
        let (key, lease) = (
            format!("/v1/kv/leased?lease={id}"),
            format!("/v1/leases/{id}"),
        );
        let tag = nodes.put(1, &key, &absent, "").await.json()["mod_index"].clone();
        let refused = nodes.put(1, &key, &absent, "").await;
        assert_eq!((refused.status, &refused.json()["current"]), (412, &tag));
        for wrong in ["ttl=0s", "ttl=1500ms", "lease=0", "ttl=1s&lease=1"] {
            assert_eq!(
                nodes
                    .put(1, &format!("/v1/kv/a?{wrong}"), &[], "")
                    .await
                    .status,
                400
            );
        }
        nodes
            .wait_for(|| async { nodes.get(1, "/v1/kv/own").await.status == 404 })
            .await;
        assert!(sent.elapsed() > Duration::from_secs(1));
        let client =
            quorate_client::Client::new(&[format!("http://{}", nodes.addresses[0])], patient());
        let put = quorate_client::kv::Put::new("session", "");
        client
            .unwrap()
            .put_for(&put, Duration::from_secs(600))
            .await
            .unwrap();
        let record = nodes.get(1, "/v1/kv?prefix=session").await.json();
        let own = format!(
            "/v1/leases/{}",
            record["data"][0]["lease"].as_str().unwrap()
        );
        assert_eq!(nodes.get(1, &own).await.json()["ttl"], "600s");
        let renew = format!("{lease}/renew");
        assert_eq!(
            nodes.ask(2, "POST", &renew, &[], "").await.json()["ttl"],
            "3600s"
        );
        assert_eq!(nodes.get(2, &lease).await.json()["keys"], json!(["leased"]));
        assert_eq!(nodes.ask(2, "DELETE", &lease, &[], "").await.status, 200);
        assert_eq!(nodes.get(2, "/v1/kv/leased").await.status, 404);
        assert_eq!(
            nodes.ask(2, "POST", &renew, &[], "").await.problem().1,
            "lease_not_found"
        );
        nodes.end().await;
    });
}

#[test]
fn a_token_with_a_prefix_reaches_no_other_key_through_transactions_or_leases() {
    run(async {
        let (nodes, admin) = closed().await;
        let app = create(&nodes, Some(&admin), "app", &["keys:write:app/"]).await;
        let lease = ask(
            &nodes,
            1,
            Some(&admin),
            "POST",
            "/v1/leases",
            json!({ "ttl": "1h" }),
        )
        .await
        .json();
        let id = lease["id"].as_str().unwrap();
        let secret = format!("/v1/kv/secret?lease={id}");
        assert_eq!(
            ask(&nodes, 1, Some(&admin), "PUT", &secret, json!(1))
                .await
                .status,
            201
        );
        let txn =
            |field: &str, item: Value| ("POST", "/v1/kv-txn".to_owned(), json!({ field: [item] }));
        let plain = |method, target| (method, target, Value::Null);
        for (method, target, body) in [
            txn("compare", json!({ "key": "secret", "exists": true })),
            txn("failure", json!({ "op": "get", "prefix": "app" })),
            txn(
                "success",
                json!({ "op": "delete", "prefix": "", "force": true }),
            ),
            txn(
                "success",
                json!({ "op": "put", "key": "other", "value": "" }),
            ),
            plain("PUT", format!("/v1/kv/app/a?lease={id}")),
            plain("GET", format!("/v1/leases/{id}")),
            plain("POST", format!("/v1/leases/{id}/renew")),
            plain("DELETE", format!("/v1/leases/{id}")),
            plain("GET", "/v1/kv-history/secret".to_owned()),
        ] {
            let answer = ask(&nodes, 2, Some(&app), method, &target, body).await;
            assert_eq!(answer.status, 403, "{method} {target}");
            assert!(!target.contains("lease") || !answer.json().to_string().contains("secret"));
        }
        for (token, prefix, deleted) in [(&app, "app/", 0), (&admin, "", 1), (&app, "app/", 0)] {
            let (method, target, body) = txn(
                "success",
                json!({ "op": "delete", "prefix": prefix, "force": prefix.is_empty() }),
            );
            let answer = ask(&nodes, 3, Some(token), method, &target, body).await;
            assert_eq!(answer.json()["results"][0]["deleted"], deleted);
        }
        nodes.end().await;
    });
}

#[test]
fn all_nodes_show_the_same_past_and_refuse_the_same() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(3, &archive).await;
        let first = nodes.put(1, "/v1/kv/a", &[], "one").await;
        let index = first.header("quorate-index");
        nodes.put(1, "/v1/kv/a", &[], "two").await;
        nodes.put(1, "/v1/kv/b", &[], "new").await;
        let last = nodes.ask(1, "DELETE", "/v1/kv/a", &[], "").await;
        let list = format!("/v1/kv?consistency=follower&route=local&at_index={index}");
        for id in 1..=3 {
            let page = nodes.get(id, &list).await.json();
            assert_eq!(
                (&page["data"][0]["value"], &page["data"][1]),
                (&json!("one"), &Value::Null)
            );
        }
        let url = format!("http://{}", nodes.addresses[1]);
        assert_eq!(
            quorate(&url, &["kv", "get", "a", "--at-index", index])
                .await
                .out,
            "one"
        );
        let log = quorate(&url, &["kv", "log", "a", "--limit", "2"]).await.out;
        let events: Vec<_> = log
            .lines()
            .map(|line| {
                let (change, time) = line.rsplit_once("  ").unwrap();
                assert!(
                    quorate_machine::calendar::parse_time(time).is_some(),
                    "{line}"
                );
                change.split_once("  ").unwrap().1
            })
            .collect();
        assert_eq!(events, ["delete  \"a\"", "put  \"a\"  \"two\""]);
        let page = nodes
            .get(3, &format!("/v1/kv-watch?prev=true&since={index}"))
            .await
            .json();
        let previous =
            [0, 1, 2].map(|event| page["events"][event]["data"]["prev"]["value"].clone());
        assert_eq!(previous, [json!("one"), Value::Null, json!("two")]);
        let print = "echo \"$QUORATE_EVENT $QUORATE_KEY $(cat)\"";
        let mut watch = Running::new(
            &url,
            &["kv", "watch", "a", "--since", index, "--exec", print],
        );
        assert_eq!(
            [watch.line().await.unwrap(), watch.line().await.unwrap()],
            ["put a two", "delete a "]
        );

        set_age(&nodes, "1s").await;
        for id in 1..=3 {
            wait_closed(&nodes, id, &last).await;
            assert_eq!(
                nodes.get(id, &list).await.problem(),
                (410, "history_compacted".to_owned())
            );
        }
        nodes.end().await;
    });
}

#[test]
fn programs_hold_a_lock_in_turns_while_the_leader_changes() {
    run(async {
        let (mut nodes, urls) = formed_with(3, short_timers).await;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().to_str().unwrap();
        let script = "cd \"$0\" && mkdir held && echo $QUORATE_LOCK_REVISION >>order && echo && until rm go 2>/dev/null; do sleep 0.02; done; rmdir held; exit 3";
        let args = ["lock", "job", "--", "sh", "-c", script, path];
        let mut all: Vec<_> = (0..3).map(|_| Running::new(&urls, &args)).collect();
        nodes
            .wait_for(|| async {
                nodes.get(1, "/v1/kv?prefix=job/").await.json()["data"][2].is_object()
            })
            .await;
        assert_eq!(
            quorate(&urls, &["lock", "job", "--wait", "0s", "--", "true"])
                .await
                .code,
            75
        );
        while !all.is_empty() {
            let lines = all.iter_mut().map(|running| Box::pin(running.line()));
            let (line, place, _) = futures_util::future::select_all(lines).await;
            assert!(line.is_some(), "a second holder has found the directory");
            nodes.restart_with(nodes.leader().await, short_timers).await;
            std::fs::write(dir.path().join("go"), "").unwrap();
            assert_eq!(
                all.remove(place).child.wait().await.unwrap().code(),
                Some(3)
            );
        }
        let order = std::fs::read_to_string(dir.path().join("order")).unwrap();
        assert_eq!(order, "2\n3\n4\n");
        // The oldest key holds the lock, although it is the last one in the list.
        nodes.put(1, "/v1/kv/job/~", &[], "").await;
        assert_eq!(
            quorate(&urls, &["lock", "job", "--wait", "0s", "--", "true"])
                .await
                .code,
            75
        );
        nodes.ask(1, "DELETE", "/v1/kv/job/~", &[], "").await;
        assert_eq!(
            quorate(&urls, &["lock", "job", "--wait", "0s", "--", "true"])
                .await
                .code,
            0
        );
        nodes.end().await;
    });
}

#[test]
fn a_program_ends_with_its_lock_and_with_its_killed_command() {
    run(async {
        let (nodes, urls) = formed(1).await;
        // The program ignores SIGTERM, and has a child.
        let script = "trap 'echo warned' TERM; echo $QUORATE_LOCK_KEY; (trap '' TERM; sleep 600) & wait; wait";
        let start = async |name| {
            let mut running = Running::new(
                &urls,
                &["elect", name, "me", "--ttl", "6s", "--", "sh", "-c", script],
            );
            (running.line().await.unwrap(), running)
        };
        let ((_, mut killed), (key, mut broken), (_, mut alone)) =
            (start("a").await, start("b").await, start("c").await);
        assert_eq!(quorate(&urls, &["elect", "a"]).await.out, "me\n");
        killed.child.kill().await.unwrap();
        assert_eq!(killed.line().await, None);
        assert_eq!(quorate(&urls, &["kv", "delete", &key]).await.code, 0);
        let is_ended = async |running: &mut Running| {
            assert_eq!(
                [running.line().await, running.line().await],
                [Some("warned".to_owned()), None]
            );
            assert_eq!(running.child.wait().await.unwrap().code(), Some(76));
        };
        is_ended(&mut broken).await;
        nodes
            .wait_for(|| async { quorate(&urls, &["elect", "a"]).await.code == 3 })
            .await;
        assert!(alone.child.try_wait().unwrap().is_none());
        nodes.end().await;
        is_ended(&mut alone).await;
    });
}
