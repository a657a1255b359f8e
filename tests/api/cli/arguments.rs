//! Arguments and settings that a command must refuse before it does anything, and the amounts in refusals.

use std::fs;

use super::{file, prepared, quorate};
use crate::nodes::run;

#[test]
fn a_name_that_is_given_twice_is_refused() {
    run(async {
        let (nodes, url) = prepared().await;
        let dir = tempfile::tempdir().unwrap();
        let certs = dir.path().join("certs");
        let certs = certs.to_str().unwrap();
        let send = "transfer send --id t1 --debit bank --credit users:alice --amount 0.05 \
                    --metadata order=77 --metadata order=78";
        for (args, says) in [
            (send.to_owned(), "metadata order is given twice"),
            (
                format!("certs --dir {certs} 1=a.example 1=b.example"),
                "node 1 is given twice",
            ),
            (
                format!("certs --dir {certs} --user shop --user shop"),
                "user shop is given twice",
            ),
            (
                "node move 1=127.0.0.1:1,http://127.0.0.1:2 1=127.0.0.1:3,http://127.0.0.1:4"
                    .to_owned(),
                "node 1 is given twice",
            ),
        ] {
            let args: Vec<&str> = args.split_whitespace().collect();
            let ran = quorate(&url, &args).await;
            assert_eq!(ran.code, 2, "{ran:?}");
            assert!(ran.err.contains(says), "{ran:?}");
        }
        assert_eq!(quorate(&url, &["transfer", "show", "t1"]).await.code, 3);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        nodes.end().await;
    });
}

#[test]
fn a_decimal_amount_is_posted_and_a_refusal_names_its_unit() {
    run(async {
        let (nodes, url) = prepared().await;
        let send = async |debit, credit, amount| {
            let accounts = ["--debit", debit, "--credit", credit];
            let args = [&["transfer", "send", "--amount", amount], &accounts[..]].concat();
            quorate(&url, &args).await
        };
        let sent = send("bank", "users:alice", "5.00").await;
        assert!(sent.out.contains("amount    5.00 USD\n"), "{sent:?}");
        let whole = send("bank", "users:alice", "5").await;
        assert!(
            whole.code == 2 && whole.err.contains("write 5.00, or 0.05"),
            "{whole:?}"
        );
        let poor = send("users:alice", "bank", "50.00").await;
        let why = "users:alice had only 5.00 USD available for the transfer of 50.00 USD";
        assert_eq!(poor.code, 5, "{poor:?}");
        assert!(poor.err.contains(why), "{poor:?}");
        let finer = send("bank", "users:alice", "5.001").await;
        assert_eq!(finer.code, 2, "{finer:?}");
        let nobody = send("nobody", "users:alice", "5.00").await;
        assert_eq!(nobody.code, 3, "{nobody:?}");
        assert!(nobody.err.contains("nothing was posted"), "{nobody:?}");
        let rows = "id,debit_account,credit_account,amount\nb1,users:alice,bank,50.00\n";
        let (_dir, path) = file("rows.csv", rows);
        let dry = quorate(&url, &["transfer", "batch", &path, "--dry-run"]).await;
        let sums = "debits of 0.00 USD and credits of 5.00";
        assert!(dry.out.contains(sums), "{dry:?}");
        let alice = dry.out.lines().find(|line| line.starts_with("users:alice"));
        assert!(alice.is_some_and(|line| line.ends_with(" 5.00")), "{dry:?}");
        let batch = quorate(&url, &["transfer", "batch", &path, "-o", "jsonl"]).await;
        assert!(batch.out.contains("only 5.00 USD available"), "{batch:?}");
        nodes.end().await;
    });
}

#[test]
fn settings_that_no_node_can_use_are_refused_by_the_check_and_the_start() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let data = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
        let (client, peer) = ("127.0.0.1:7001", "127.0.0.1:7101");
        for (setting, name, listen, says) in [
            (
                "advertise_client_url",
                "http://127.0.0.1:7001/quorate",
                client,
                "--advertise-client-url",
            ),
            ("advertise_peer", "127.0.0.1", client, "HOST:PORT"),
            ("log_format", "text", peer, "different ports"),
        ] {
            let text = format!(
                "node_id = 1\ndata_dir = {:?}\nlisten = {listen:?}\npeer_listen = {peer:?}\n{setting} = {name:?}\n",
                data("node1")
            );
            let (_dir, path) = file("node.toml", text);
            let checked = quorate("", &["config", "check", &path]).await;
            assert_eq!(checked.code, 1, "{checked:?}");
            assert!(checked.err.contains(says), "{checked:?}");
            let served = quorate("", &["serve", "--config", &path]).await;
            assert_eq!(served.code, 2, "{served:?}");
            assert!(served.err.contains(says), "{served:?}");
        }
        let member = ["--member", "1=127.0.0.1:1,http://127.0.0.1:2"];
        for args in [
            &["serve", "--data-dir", &data("node1\r")][..],
            &[
                &["restore", "-", "--data-dir", &data("node1\r")],
                &member[..],
            ]
            .concat(),
            &["backup", "save", &data("monday.tar\r")],
            &["--session", &data("session\r"), "kv", "get", "a"],
        ] {
            let ran = quorate("", args).await;
            assert_eq!(ran.code, 2, "{ran:?}");
            assert!(ran.err.contains("invisible character"), "{ran:?}");
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    });
}

#[test]
fn a_backup_is_saved_as_a_file_and_not_as_a_directory() {
    run(async {
        // The name is refused before the command asks a node.
        let (nodes, url) = prepared().await;
        nodes.end().await;
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
        for (file, code, says) in [
            (path(""), 4, "not a regular file"),
            (path("new/"), 1, "ot a directory"),
        ] {
            for force in [&[][..], &["--force"]] {
                let args = [&["backup", "save", &file][..], force].concat();
                let ran = quorate(&url, &args).await;
                assert_eq!(ran.code, code, "{ran:?}");
                assert!(ran.err.contains(says), "{ran:?}");
            }
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    });
}

#[test]
fn the_columns_of_a_list_of_tokens_are_fixed() {
    run(async {
        let (nodes, url) = prepared().await;
        let created = quorate(&url, &["token", "create", "admin", "--scope", "admin"]).await;
        let (_dir, path) = file("admin.token", &created.out);
        let run = async |args: &[&str]| {
            let ran = quorate(&url, &[&["--token-file", &path], args].concat()).await;
            assert_eq!(ran.code, 0, "{ran:?}");
            ran.out
        };
        let heading = "created_at,expires_at,name,scopes";
        let one = run(&["token", "list", "-o", "csv"]).await;
        assert_eq!(one.lines().next(), Some(heading));
        run(&[
            "token",
            "create",
            "shop",
            "--scope",
            "metrics",
            "--valid-for",
            "24h",
        ])
        .await;
        let two = run(&["token", "list", "-o", "csv"]).await;
        assert_eq!(two.lines().next(), Some(heading));
        let shop = two.lines().last().unwrap();
        assert!(
            shop.split(',').nth(1).is_some_and(|end| end.ends_with('Z')),
            "{two}"
        );
        nodes.end().await;
    });
}
