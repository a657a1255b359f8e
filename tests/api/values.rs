//! How values are read and written: text in CSV files, amounts with their units, days, and the size of the journal.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::cli::{file, quorate};
use crate::holds::opened;
use crate::nodes::{Nodes, run};
use crate::permissions::create;

fn url(nodes: &Nodes) -> String {
    format!("http://{}", nodes.addresses[0])
}

/// Runs a command that must succeed, and returns its output.
async fn output(url: &str, command: &str) -> String {
    let ran = quorate(url, &command.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(ran.code, 0, "{command}: {ran:?}");
    ran.out
}

fn cells(text: &str) -> Vec<String> {
    let mut reader = csv::Reader::from_reader(text.as_bytes());
    let rows = reader.deserialize::<Vec<String>>();
    rows.flat_map(Result::unwrap).collect()
}

#[test]
fn no_csv_file_has_a_formula() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = url(&nodes);
        let guarded = [
            "=1+1", "+1", "-1+1", "-1.2.3", "@A1", " =1", "\n=1", "\tx", "\rx", "'x",
        ];
        let plain = ["-12.50", "-7", "a=1", "a;=1+1"];
        for (number, value) in guarded.iter().chain(&plain).enumerate() {
            nodes
                .put(1, &format!("/v1/kv/=A{number}"), &[], value)
                .await;
        }
        let list = output(&url, "kv list -o csv").await;
        for cell in guarded
            .map(|text| format!("'{text}"))
            .into_iter()
            .chain(plain.map(str::to_owned))
        {
            assert!(cells(&list).contains(&cell), "{cell:?}: {list}");
        }
        assert!(
            list.contains("\"a;=1+1\""),
            "a semicolon must not begin a cell: {list}"
        );

        output(&url, "ledger create l --asset=-A1 --scale 2").await;
        output(&url, "account create a --ledger l").await;
        let has_text = |csv: &str, text: &str| {
            let cells = cells(csv);
            assert!(
                cells.contains(&format!("'{text}")) && !cells.contains(&text.to_owned()),
                "{csv}"
            );
        };
        for (command, text) in [
            ("kv list", "=A0"),
            ("kv get =A0", "=1+1"),
            (r#"kv txn {"success":[{"op":"get","key":"=A0"}]}"#, "=1+1"),
            ("ledger list", "-A1"),
            ("account list", "-A1"),
            ("account statement a", "-A1"),
            ("trial-balance l", "-A1"),
        ] {
            has_text(&output(&url, &format!("{command} -o csv")).await, text);
        }
        let statement = nodes
            .ask(
                1,
                "GET",
                "/v1/accounts/a/statement",
                &[("accept", "text/csv")],
                "",
            )
            .await;
        has_text(str::from_utf8(&statement.body).unwrap(), "-A1");
        nodes.end().await;
    });
}

/// Returns the URL of a proxy that delays each read of one ledger or account, as a busy machine does.
async fn slow_proxy(node: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut requests, mut to_client) = client.into_split();
            let (mut answers, mut to_node) = TcpStream::connect(&node).await.unwrap().into_split();
            tokio::spawn(async move { tokio::io::copy(&mut answers, &mut to_client).await });
            tokio::spawn(async move {
                let mut bytes = Vec::new();
                while requests.read_buf(&mut bytes).await? > 0 {
                    if bytes.starts_with(b"GET /v1/ledgers/")
                        || bytes.starts_with(b"GET /v1/accounts/")
                    {
                        tokio::time::sleep(Duration::from_millis(1200)).await;
                    }
                    to_node.write_all(&bytes).await?;
                    bytes.clear();
                }
                std::io::Result::Ok(())
            });
        }
    });
    url
}

#[test]
fn amounts_have_their_unit_when_the_node_is_slow() {
    run(async {
        let nodes = opened(1).await;
        let url = &slow_proxy(nodes.addresses[0].clone()).await;
        let commands = [
            (
                "transfer send --debit bank --credit shop --amount 12.0",
                "12.00 USD",
            ),
            (
                "transfer send --debit bank --credit shop --minor-units 1200",
                "12.00 USD",
            ),
            ("transfer list --account alice", "150.00"),
            ("transaction show pay", "150.00"),
        ];
        let checks = commands.map(|(command, amount)| async move {
            let out = output(url, &format!("{command} --timeout 60s")).await;
            assert!(out.contains(amount), "{command}: {out}");
        });
        futures_util::future::join_all(checks).await;
        nodes.end().await;
    });
}

#[test]
fn amounts_have_their_unit_for_a_token_that_cannot_read_the_ledger() {
    run(async {
        let mut nodes = opened(1).await;
        nodes
            .restart_with(1, |config| config.require_tokens = true)
            .await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let token = create(&nodes, Some(&admin), "alice", &["ledger:read:alice"]).await;
        let (_dir, path) = file("token", token);
        for command in [
            "transfer show pay",
            "transaction show pay",
            "transfer list --ledger usd",
        ] {
            let out = output(&url(&nodes), &format!("{command} --token-file {path}")).await;
            assert!(out.contains("150.00"), "{command}: {out}");
        }
        nodes.end().await;
    });
}

#[test]
fn settings_and_the_window_take_days() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = url(&nodes);
        let node = "--node-id 1 --data-dir unused --listen 127.0.0.1:1 --peer-listen 127.0.0.1:2";
        let settings = output(&url, &format!("config show {node} --cut-every 9d")).await;
        assert!(settings.contains("216h"), "{settings}");
        for (age, shown) in [("7d", "168h"), ("9999d", "239976h")] {
            output(&url, &format!("history set --age {age}")).await;
            // This command sends the age back as the node has shown it.
            assert!(
                output(&url, "history set --entries 5000")
                    .await
                    .contains(shown)
            );
        }
        for age in ["0d", "999999d", "d", "1w"] {
            let ran = quorate(&url, &["history", "set", "--age", age]).await;
            assert!(ran.code != 0 && ran.err.contains("7d"), "{ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_size_of_the_journal_includes_its_newest_entries() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let mut written = 0;
        for bytes in [10_000, 500_000, 500_000] {
            let put = nodes
                .put(1, &format!("/v1/kv/{written}"), &[], &"x".repeat(bytes))
                .await;
            assert_eq!(put.status, 201);
            written += bytes;
            let history = nodes.get(1, "/v1/history").await.json();
            let shown: usize = history["journal_bytes"].as_str().unwrap().parse().unwrap();
            assert!(
                (written..3 * written).contains(&shown),
                "{written}: {history}"
            );
        }
        nodes.end().await;
    });
}

#[test]
fn the_largest_value_passes_the_command_line_a_follower_and_a_backup() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let follower = usize::try_from(nodes.leader().await % 3).unwrap();
        let url = format!("http://{}", nodes.addresses[follower]);
        let value = "v".repeat(3 << 19);
        let (_dir, path) = file("value", &value);
        output(&url, &format!("kv put large @{path}")).await;
        for command in ["kv get large", "kv list -o json", "kv log large -o json"] {
            assert!(output(&url, command).await.contains(&value), "{command}");
        }
        output(&url, &format!("backup save {path}.tar")).await;
        output(&url, &format!("backup verify {path}.tar")).await;
        nodes.end().await;
    });
}
