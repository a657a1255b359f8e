//! The watch of keys and the feed of the ledger: every change once and in order, on every node, and an error instead of a gap.

use std::process::Stdio;
use std::time::Duration;

use quorate::program::Config;
use quorate_client::events::{Event, Events};
use quorate_client::{Client, Options};
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::timeout;

use crate::cli::prepared;
use crate::nodes::{Nodes, cpu_time, run, short_timers};
use crate::permissions::{ask, closed, create};
use crate::window::{cluster, file_of, set_age, transfer, wait_closed};

fn client(addresses: &[String]) -> Client {
    let urls: Vec<_> = addresses.iter().map(|at| format!("http://{at}")).collect();
    let options = Options {
        timeout: PATIENCE,
        ..Options::default()
    };
    Client::new(&urls, options).unwrap()
}

async fn change(events: &mut Events) -> Event {
    let next = async {
        loop {
            let event = events.next().await.unwrap();
            if !event.is_progress() {
                return event;
            }
        }
    };
    timeout(PATIENCE, next).await.expect("a change")
}

/// Reads all pages after `since`. `target` ends with the character before the next parameter.
async fn pages(nodes: &Nodes, id: u64, target: &str, since: &str) -> Vec<Value> {
    let (mut events, mut since) = (Vec::new(), since.to_owned());
    loop {
        let page = nodes
            .get(id, &format!("{target}since={since}"))
            .await
            .json();
        events.extend_from_slice(page["events"].as_array().unwrap());
        if page["has_more"] == false {
            return events;
        }
        page["since"].as_str().unwrap().clone_into(&mut since);
    }
}

/// Opens a stream of events with these header lines, and reads it up to the first event `progress`.
async fn open(address: &str, target: &str, headers: &str) -> (TcpStream, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let head = format!(
        "GET {target} HTTP/1.1\r\nhost: x\r\nconnection: close\r\naccept: text/event-stream\r\n{headers}\r\n"
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut seen = Vec::new();
    while !String::from_utf8_lossy(&seen).contains("event: progress") {
        let read = timeout(PATIENCE, stream.read_buf(&mut seen)).await;
        assert_ne!(read.unwrap().unwrap(), 0);
    }
    (stream, String::from_utf8(seen).unwrap())
}

/// Returns the rest of a stream that must end.
async fn rest(mut stream: TcpStream) -> String {
    let mut text = String::new();
    let read = timeout(PATIENCE, stream.read_to_string(&mut text)).await;
    read.expect("the stream ends").unwrap();
    text
}

#[test]
fn a_watch_gets_each_change_once_while_the_nodes_restart() {
    run(async {
        let mut nodes = Nodes::formed_with(3, short_timers).await;
        let client = client(&nodes.addresses);
        let put = async |key: &str, value: String| {
            let put = quorate_client::kv::Put::new(key, value);
            client.put(&put).await.unwrap();
        };
        put("app/before", String::new()).await;
        let mut events = client.watch("app/", None);
        assert!(events.next().await.unwrap().is_progress());
        for node in 1..=3 {
            // The large values span several frames and reads.
            let value = |number: usize| format!("{node}\n\n{number}").repeat(number * 5000);
            for number in 0..10 {
                put("app/k", value(number)).await;
                put("other", value(1)).await;
            }
            for number in 0..10 {
                let event = change(&mut events).await;
                assert!(
                    event.name == "put" && event.data["value"] == value(number),
                    "{}",
                    event.id
                );
                if number == 4 {
                    nodes.restart_with(node, short_timers).await;
                }
            }
        }
        client
            .delete(&quorate_client::kv::Delete::new("app/k"))
            .await
            .unwrap();
        let event = change(&mut events).await;
        assert_eq!(
            (&*event.name, event.data),
            ("delete", json!({ "key": "app/k" }))
        );
        nodes.end().await;
    });
}

#[test]
fn a_watch_that_is_too_late_gets_an_error_and_no_gap() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        let written = nodes.put(1, "/v1/kv/k", &[], "1").await;
        assert_eq!(pages(&nodes, 1, "/v1/kv-watch?", "0").await.len(), 1);
        set_age(&nodes, "1s").await;
        wait_closed(&nodes, 1, &written).await;
        set_age(&nodes, "forever").await;
        let mut nodes = nodes;
        nodes.restart(1).await;
        let late = nodes.get(1, "/v1/kv-watch?since=0").await;
        assert_eq!(late.problem(), (410, "history_compacted".to_owned()));
        let oldest: u64 = late.json()["oldest_index"]
            .as_str()
            .unwrap()
            .parse()
            .unwrap();
        assert!(oldest >= written.header("quorate-index").parse().unwrap());
        for since in ["", "x", "1.", "1.2.3", "-1", "2026-01-01"] {
            let wrong = nodes.get(1, &format!("/v1/kv-watch?since={since}")).await;
            assert_eq!(wrong.status, 400, "{since}");
        }
        let ahead = "/v1/kv-watch?since=18446744073709551615&timeout=50ms";
        assert_eq!(nodes.get(1, ahead).await.status, 412);
        nodes.end().await;
    });
}

#[test]
fn the_feed_is_the_same_from_the_journal_and_from_files_and_names_a_missing_file() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let mut nodes = cluster(1, &archive).await;
        set_age(&nodes, "forever").await;
        for round in 0..3 {
            let batch: Vec<_> = (0..3000)
                .map(|number| transfer(&format!("t{round}-{number}")))
                .collect();
            let posted = nodes
                .post(1, "/v1/transfers/batch", &json!({ "transfers": batch }))
                .await;
            assert_eq!(posted.status, 200);
        }
        let mut events = client(&nodes.addresses).feed(Some("usd"), None);
        assert!(events.next().await.unwrap().is_progress());
        let hold = |id| json!({ "id": id, "kind": "hold", "debit_account": "a", "credit_account": "b", "amount": "0.09" });
        let mut short = hold("short");
        short["expires_in"] = "1s".into();
        let steps = [
            json!({ "id": "refused", "debit_account": "a", "credit_account": "nobody", "amount": "0.01" }),
            hold("h"),
            json!({ "id": "c", "kind": "capture", "of": "h", "amount": "0.04", "keep": true }),
            json!({ "id": "v", "kind": "void", "of": "h" }),
            json!({ "id": "r", "kind": "refund", "of": "c" }),
            short,
        ];
        for step in &steps {
            nodes.post(1, "/v1/transfers", step).await;
        }
        for (name, id) in [
            ("hold", "h"),
            ("capture", "c"),
            ("void", "v"),
            ("refund", "r"),
            ("hold", "short"),
            ("expired", "short"),
        ] {
            let event = change(&mut events).await;
            assert_eq!((&*event.name, &event.data["id"]), (name, &json!(id)));
        }
        let patch = json!({ "metadata": { "note": "x" } });
        ask(&nodes, 1, None, "PATCH", "/v1/transfers/r", patch.clone()).await;
        let last = ask(&nodes, 1, None, "PATCH", "/v1/accounts/a", patch).await;
        assert_eq!(change(&mut events).await.name, "transfer_changed");
        assert_eq!(change(&mut events).await.data["metadata"]["note"], "x");

        // A restart empties the memory that clients share.
        let cuts = |config: &mut Config| config.raft.truncation_every = Duration::from_secs(1);
        nodes.restart_with(1, cuts).await;
        let open = pages(&nodes, 1, "/v1/feed?", "0").await;
        assert_eq!(open.len(), 3 + 9000 + 8);
        set_age(&nodes, "1s").await;
        wait_closed(&nodes, 1, &last).await;
        nodes.restart(1).await;
        let middle = open[4000]["id"].as_str().unwrap();
        assert!(pages(&nodes, 1, "/v1/feed?", middle).await == open[4001..]);
        assert!(pages(&nodes, 1, "/v1/feed?", "0").await == open);
        let time = open[3003]["data"]["created_at"].as_str().unwrap();
        assert!(pages(&nodes, 1, "/v1/feed?", time).await == open[3003..]);
        assert_eq!(nodes.get(1, "/v1/feed?ledger=eur").await.status, 404);
        let (path, period) = file_of(&nodes, "t1-0").await;
        std::fs::remove_file(path).unwrap();
        nodes.restart(1).await;
        let gap = nodes.get(1, &format!("/v1/feed?since={middle}")).await;
        assert_eq!((gap.status, &gap.json()["file"]), (410, &period["file"]));
        nodes.end().await;
    });
}

#[test]
fn the_feed_of_a_small_ledger_does_not_pay_for_a_large_one() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        nodes
            .post(
                1,
                "/v1/ledgers",
                &json!({ "id": "eur", "asset": "EUR", "scale": 2 }),
            )
            .await;
        for id in ["c", "d"] {
            nodes
                .post(1, "/v1/accounts", &json!({ "id": id, "ledger": "eur" }))
                .await;
        }
        let first = pages(&nodes, 1, "/v1/feed?ledger=eur&", "0").await;
        assert_eq!(first.len(), 3);
        let (mut since, mut times) = (
            first[2]["id"]
                .as_str()
                .unwrap()
                .split('.')
                .next()
                .unwrap()
                .to_owned(),
            Vec::new(),
        );
        for round in 0..3 {
            let mut transfers: Vec<_> = (0..2000)
                .map(|n| transfer(&format!("t{round}-{n}")))
                .collect();
            transfers.push(json!({ "id": format!("e{round}"), "debit_account": "c", "credit_account": "d", "amount": "0.01" }));
            let posted = nodes
                .post(1, "/v1/transfers/batch", &json!({ "transfers": transfers }))
                .await;
            let read = async |ledger: &str, count: usize| {
                let target = format!("/v1/feed?ledger={ledger}&since={since}");
                let before = cpu_time().await;
                let page = nodes.get(1, &target).await;
                let took = cpu_time().await.saturating_sub(before);
                assert_eq!(page.json()["events"].as_array().unwrap().len(), count);
                took
            };
            // If the first read made the events of both ledgers, the second one would find them ready.
            times.push((read("eur", 1).await, read("usd", 2000).await));
            since = posted.header("quorate-index").into();
        }
        assert!(
            times.iter().any(|(small, large)| *small * 2 < *large),
            "{times:?}"
        );
        nodes.end().await;
    });
}

#[test]
fn a_stream_shows_only_permitted_keys_and_ends_with_its_token() {
    run(async {
        let (nodes, admin) = closed().await;
        let admin = Some(&*admin);
        let reader = create(&nodes, admin, "reader", &["keys:read:app/"]).await;
        for target in ["/v1/kv-watch", "/v1/kv-watch?prefix=ap", "/v1/feed"] {
            let refused = ask(&nodes, 2, Some(&reader), "GET", target, Value::Null).await;
            assert_eq!(refused.status, 403, "{target}");
        }
        ask(&nodes, 1, admin, "PUT", "/v1/kv/app/seen", json!(1)).await;
        let all = ask(&nodes, 2, admin, "GET", "/v1/kv-watch?since=0", Value::Null).await;
        let first = &all.json()["events"][0]["data"];
        assert_eq!(first["key"], "app/seen", "the access list is hidden");
        // The header replaces the parameter.
        let headers = format!("authorization: Bearer {reader}\r\nlast-event-id: 0\r\n");
        let (stream, seen) = open(
            &nodes.addresses[1],
            "/v1/kv-watch?prefix=app/&since=9999",
            &headers,
        )
        .await;
        assert!(
            seen.contains("event: put") && seen.contains("app/seen"),
            "{seen}"
        );
        ask(&nodes, 1, admin, "DELETE", "/v1/tokens/reader", Value::Null).await;
        ask(&nodes, 1, admin, "PUT", "/v1/kv/app/secret", json!(2)).await;
        assert!(!rest(stream).await.contains("secret"));
        nodes.end().await;
    });
}

#[test]
fn a_stream_ends_when_its_node_has_lost_the_majority() {
    run(async {
        let mut nodes = Nodes::formed_with(2, short_timers).await;
        let (stream, _) = open(&nodes.addresses[0], "/v1/kv-watch", "").await;
        nodes.stop(2).await;
        assert!(rest(stream).await.ends_with("0\r\n\r\n"));
        nodes.end().await;
    });
}

#[test]
fn the_sql_of_the_feed_commits_whole_entries_with_their_position() {
    run(async {
        let (nodes, url) = prepared().await;
        let mut odd = json!({ "id": "odd", "debit_account": "bank", "credit_account": "users:alice", "amount": "0.05" });
        odd["metadata"] = json!({ "note": "it's\n\0" });
        let posted = nodes.post(1, "/v1/transfers", &odd).await;
        let index: u64 = posted.header("quorate-index").parse().unwrap();
        let mut feed = Command::new(env!("CARGO_BIN_EXE_quorate"));
        feed.args([
            "feed",
            "--sql",
            "--endpoint",
            &url,
            "--since",
            &(index - 1).to_string(),
        ]);
        let mut feed = feed
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(feed.stdout.take().unwrap()).lines();
        let mut sql = Vec::new();
        while sql.last().is_none_or(|line| line != "commit;") {
            sql.push(
                timeout(PATIENCE, lines.next_line())
                    .await
                    .unwrap()
                    .unwrap()
                    .unwrap(),
            );
        }
        let [stop, .., begin, _, _, _, row, end_of_rows, _, position, _] = &sql[..] else {
            panic!("{sql:?}");
        };
        assert_eq!(
            [stop, begin, end_of_rows],
            ["\\set ON_ERROR_STOP on", "begin;", "\\."]
        );
        assert!(row.starts_with(&format!("{index}\t0\ttransfer\t")), "{row}");
        // The text is in the data and in the changes.
        assert_eq!(row.matches("it's\\\\n\u{fffd}").count(), 2, "{row}");
        let position: u64 = position.split('\'').nth(1).unwrap().parse().unwrap();
        assert!(position >= index);
        feed.kill().await.unwrap();
        nodes.end().await;
    });
}
