//! The output of the command line for people: short records, clear messages, and quick answers while nodes are down.

use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;

use super::{BRIEF, nobody, overheard, prepared, program, quorate, silent};
use crate::nodes::{Nodes, run, short_timers};

#[test]
fn a_message_names_the_problem_and_the_remedy() {
    run(async {
        let (nodes, url) = prepared().await;
        let (silent, two) = (silent().await, format!("{},{}", nobody(), nobody()));
        let (nobody, peer) = (nobody(), format!("http://{}", nodes.peers[0]));
        let send = |id, amount| {
            let accounts = ["--debit", "bank", "--credit", "users:alice"];
            [
                &["transfer", "send", "--id", id, "--amount", amount][..],
                &accounts,
            ]
            .concat()
        };
        assert_eq!(quorate(&url, &send("p1", "25.00")).await.code, 0);
        let put = &["kv", "put", "a", "1", "--timeout", BRIEF][..];
        let get = &["kv", "get", "a", "--timeout", BRIEF][..];
        let (taken, mine) = (send("p1", "0.05"), send("p2", "12,50"));
        let usd = ["ledger", "create", "usd", "--asset", "EUR", "--scale", "3"];
        let no_node = format!("no node answers at {nobody}: connection refused");
        let no_client_port = format!("{peer} is not a client port of Quorate");
        // A decimal amount would end at the read of its account.
        let mut doubtful = [&send("p3", "5")[..], &["--timeout", BRIEF]].concat();
        doubtful[4] = "--minor-units";
        for (endpoint, args, code, parts) in [
            (
                &silent,
                &doubtful[..],
                7,
                &["not known", "with the id p3"][..],
            ),
            (
                &two,
                put,
                6,
                &[
                    "no node answers at any of http://127.0.0.1:",
                    "`quorate dev`",
                ],
            ),
            (
                &nobody,
                put,
                6,
                &[&*no_node, "`quorate dev`", "QUORATE_ENDPOINTS"][..],
            ),
            (&nobody, &["status"], 6, &[&no_node, "`quorate dev`"]),
            (&peer, put, 6, &[&no_client_port, "peer port"]),
            (&peer, get, 6, &[&no_client_port, "peer port"]),
            (&peer, &["status"], 6, &[&no_client_port, "peer port"]),
            (
                &url,
                &taken,
                4,
                &["transfer p1 already exists with different values: amount is 25.00, not 0.05\n"],
            ),
            (
                &url,
                &usd,
                4,
                &[
                    "ledger usd already exists with different values: asset is USD, not EUR; scale is 2, not 3\n",
                ],
            ),
            (
                &url,
                &mine,
                2,
                &["a number with a decimal point, such as 12.50"],
            ),
            (
                &url,
                &["kv", "cas", "a", "7", "8"],
                2,
                &["\"7\" is not a mod_index such as 40.0"],
            ),
            (
                &url,
                &["account", "show", "x"],
                3,
                &["\"x\" does not exist", "`quorate account list`"],
            ),
            (
                &url,
                &["help", "kv", "pit"],
                2,
                &["no command `quorate kv pit`", "`quorate help`"],
            ),
        ] {
            let mut ran = quorate(endpoint, args).await;
            // A command repeats its request until its deadline. If that ends an attempt on the peer
            // port, the command rightly reports a timeout instead.
            for _ in 0..10 {
                if *endpoint != peer || !ran.err.contains("does not answer in time") {
                    break;
                }
                ran = quorate(endpoint, args).await;
            }
            assert_eq!(ran.code, code, "{args:?}: {ran:?}");
            for part in parts {
                assert!(ran.err.contains(part), "{args:?}: {part}: {ran:?}");
            }
            assert!(!ran.err.contains("os error"), "{ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn amounts_have_one_unit_and_records_are_short() {
    run(async {
        let (nodes, url) = prepared().await;
        let table = async |args: &[&str]| {
            let ran = quorate(&url, args).await;
            assert_eq!((ran.code, &*ran.err), (0, ""), "{args:?}");
            ran.out
        };
        let send = [
            "transfer",
            "send",
            "--id",
            "t1",
            "--debit",
            "bank",
            "--credit",
            "users:alice",
        ];
        let send = [
            &send[..],
            &["--minor-units", "1250", "--metadata", "order=77"],
        ]
        .concat();
        let sent = "transfer  t1\nresult    created\namount    12.50 USD\ndebit     bank\ncredit    users:alice\n";
        assert_eq!(table(&send).await, sent);
        assert_eq!(table(&send).await, sent.replace("created", "exists"));
        let accounts = table(&["account", "list"]).await;
        let alice = accounts.lines().last().unwrap();
        let alice: Vec<_> = alice.split_whitespace().collect();
        assert_eq!(
            alice,
            ["users:alice", "usd", "0", "12.50", "USD", "0.00", "12.50"]
        );
        let shown = table(&["account", "show", "users:alice"]).await;
        assert!(shown.starts_with("account  users:alice\n"), "{shown}");
        assert!(shown.contains("\ncredits  12.50 USD\n"), "{shown}");
        assert!(shown.lines().count() < 9, "{shown}");
        for args in [
            &["transfer", "list", "--account", "bank"][..],
            &["transfer", "show", "t1"],
            &["ledger", "list"],
            &["ledger", "show", "usd"],
            &["trial-balance", "usd"],
        ] {
            let shown = table(args).await;
            assert!(shown.contains("12.50"), "{args:?}: {shown}");
            assert!(!shown.contains("1250"), "{args:?}: {shown}");
            // A fraction of a second has nine digits in the API.
            assert!(
                !shown.split(['.', 'Z']).any(|part| part.len() == 9),
                "{shown}"
            );
        }
        nodes.end().await;
    });
}

#[test]
fn a_value_may_be_negative_and_endpoints_may_have_spaces() {
    run(async {
        let (nodes, url) = prepared().await;
        let spaced = format!(" {} , {url} ", nobody());
        for value in ["-100", "-1.5"] {
            let put = quorate(&spaced, &["kv", "put", "k", value]).await;
            assert_eq!(put.code, 0, "{put:?}");
            assert!(put.out.starts_with("mod_index "), "{put:?}");
            assert_eq!(quorate(&spaced, &["kv", "get", "k"]).await.out, value);
        }
        nodes.end().await;
    });
}

#[test]
fn a_node_with_a_short_longest_deadline_serves_all_commands() {
    run(async {
        let max = Duration::from_secs(1);
        let mut nodes = Nodes::formed(1).await;
        nodes
            .restart_with(1, |config| {
                config.requests.timeout_default = max;
                config.requests.timeout_max = max;
            })
            .await;
        let url = format!("http://{}", nodes.addresses[0]);
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("backup.tar");
        for args in [
            &["kv", "put", "a", "1"][..],
            &["kv", "get", "a"],
            &["ledger", "create", "usd", "--asset", "USD", "--scale", "2"],
            &["node", "list"],
            &["log", "export"],
            &["backup", "save", file.to_str().unwrap()],
        ] {
            let ran = quorate(&url, args).await;
            assert_eq!(ran.code, 0, "{args:?}: {ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_frozen_first_endpoint_delays_no_command() {
    run(async {
        let (nodes, url) = prepared().await;
        let (frozen, mut heard) = overheard().await;
        let both = format!("{frozen},{url}");
        let commands = [
            &["kv", "put", "a", "1"][..],
            &["kv", "get", "a"],
            &["leader", "show"],
            &["status"],
        ];
        for args in commands {
            assert_eq!(quorate(&both, args).await.code, 0, "{args:?}");
        }
        // A command asks all endpoints for their view side by side. It would wait for any other request.
        assert!(!heard.is_empty());
        while let Ok(request) = heard.try_recv() {
            let is_probe = request.is_empty() || request.starts_with("GET /v1/cluster");
            assert!(is_probe, "{request}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_first_attempt_gets_the_time_that_the_user_chooses() {
    run(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let args = "kv get a --timeout 3h --attempt-timeout 2h".split(' ');
        let mut command = program(&url).args(args).spawn().unwrap();
        let mut request = BufReader::new(listener.accept().await.unwrap().0).lines();
        let header = loop {
            let line = request.next_line().await.unwrap().unwrap();
            if line.is_empty() || line.starts_with("quorate-timeout") {
                break line;
            }
        };
        command.kill().unwrap();
        command.wait().unwrap();
        // No node grants more than an hour.
        assert_eq!(header, "quorate-timeout: 3600000ms");
    });
}

#[test]
fn status_shows_a_lost_majority_and_other_clusters() {
    run(async {
        let (other, stranger) = prepared().await;
        let mut nodes = Nodes::formed_with(3, short_timers).await;
        let endpoints = |nodes: &Nodes| format!("http://{}", nodes.addresses.join(",http://"));
        let all = endpoints(&nodes);
        let healthy = quorate(&all, &["status"]).await;
        assert_eq!((healthy.code, &*healthy.err), (0, ""), "{healthy:?}");
        let two = quorate(&format!("{all},{stranger}"), &["status"]).await;
        assert_eq!(two.code, 9, "{two:?}");
        assert!(two.err.contains("belongs to another cluster"), "{two:?}");
        let leader = nodes.leader().await;
        for id in (1..=3).filter(|id| *id != leader) {
            nodes.stop(id).await;
        }
        let lost = quorate(&all, &["status"]).await;
        assert_eq!(lost.code, 9, "{lost:?}");
        assert!(
            ["no majority", "no leader answers"]
                .iter()
                .any(|why| lost.err.contains(why)),
            "{lost:?}"
        );
        nodes.end().await;
        other.end().await;
    });
}

#[test]
fn no_output_for_people_has_the_control_characters_of_a_user() {
    run(async {
        let (nodes, url) = prepared().await;
        let text = "\u{9b}2J\u{202e}txet";
        let transfer = json!({
            "id": "t", "debit_account": "bank", "credit_account": "users:alice", "amount": "0.01", "metadata": { "note": text },
        });
        assert_eq!(nodes.post(1, "/v1/transfers", &transfer).await.status, 201);
        for line in [
            "transfer show t",
            "transaction show t",
            &format!("kv get {text}"),
        ] {
            let ran = quorate(&url, &Vec::from_iter(line.split(' '))).await;
            let printed = ran.out + &ran.err;
            assert!(
                !printed.contains(['\u{9b}', '\u{202e}']),
                "{line}: {printed:?}"
            );
            assert!(printed.contains("2J"), "{line}: {printed:?}");
        }
        // Programs get the exact text.
        let ran = quorate(&url, &["transfer", "show", "t", "--output", "json"]).await;
        assert_eq!(ran.json()["metadata"]["note"], text);
        nodes.end().await;
    });
}
