//! The plain command reveals no secret, and destroys nothing.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate_client::txn::{Operation, Txn};
use quorate_client::{Ask, Client, Connector, Options, SendError};
use quorate_net::tls::issue::Authority;
use serde_json::json;

use super::{expect, file, nobody, prepared, program};
use crate::nodes::{Nodes, run};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

fn url_of(nodes: &Nodes) -> String {
    format!("http://{}", nodes.addresses[0])
}

fn mode(path: impl AsRef<Path>) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// Creates an empty file as a shell does with the usual umask.
fn public_file(path: &Path) -> File {
    let created = File::create(path).unwrap();
    let public = Permissions::from_mode(0o644);
    created.set_permissions(public).unwrap();
    created
}

#[test]
fn no_command_with_an_authority_sends_its_token_in_plain_text() {
    run(async {
        let (dir, token) = file("token", "quorate_secret");
        Authority::open(dir.path()).unwrap();
        let ca = format!("--ca {}/ca.pem", dir.path().display());
        let url = nobody();
        let (bare, encrypted) = (url.replace("http://", ""), url.replace("http:", "https:"));
        for (endpoints, line) in [
            (url.clone(), format!("{ca} account list")),
            (bare, format!("{ca} status")),
            (format!("{encrypted},{url}"), format!("{ca} kv get a")),
            (url.clone(), format!("{ca} --insecure-plain-token status")),
            (url.clone(), format!("{ca} bench kv-put --force")),
            (
                url.clone(),
                format!(
                    "etcd export --listener {url} --etcd {url} --etcd-ca {}/ca.pem --etcd-user root --etcd-password-file {token}",
                    dir.path().display()
                ),
            ),
        ] {
            let line = format!("{line} --token-file {token} --timeout 1s");
            let ran = expect(&endpoints, 2, &line).await;
            assert!(ran.err.contains("in plain text"), "{ran:?}");
        }
    });
}

#[test]
fn an_address_from_the_cluster_gets_no_token_in_plain_text() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        Authority::open(dir.path()).unwrap();
        let connector = Connector::new(Some(&dir.path().join("ca.pem")), None).unwrap();
        let endpoint = nobody().replace("http:", "https:");
        let client = Client::encrypted(&[endpoint], Options::default(), connector).unwrap();
        let learned = nobody().replace("http://", "");
        let with_header = Ask::get("/livez").header("authorization", "Bearer quorate_secret");
        for (client, ask) in [
            (
                client.with_token("quorate_secret").unwrap(),
                Ask::get("/livez"),
            ),
            (client, with_header),
        ] {
            let sent = client.ask_one(&learned, &ask).await;
            let is_refused =
                matches!(&sent, Err(SendError::NotSent(why)) if why.contains("in plain text"));
            assert!(is_refused, "{sent:?}");
        }
    });
}

#[test]
fn a_token_for_another_machine_needs_encryption_or_the_word_of_the_user() {
    // A client connects only at its first request, and this test makes none.
    let client = Client::new(&["http://db.example:7001"], Options::default()).unwrap();
    let refusal = client.with_token("quorate_secret").unwrap_err();
    assert!(refusal.contains("write https://"), "{refusal}");
    client
        .insecure_plain_token()
        .with_token("quorate_secret")
        .unwrap();
}

#[test]
fn a_file_that_gets_a_secret_or_all_data_becomes_private() {
    run(async {
        let (nodes, url) = prepared().await;
        let dir = tempfile::tempdir().unwrap();
        let mut token = String::new();
        for (line, expected) in [
            ("account list", 0o644),
            ("backup save -", 0o600),
            ("log export", 0o600),
            ("journal export", 0o600),
            ("token create root --scope admin", 0o600),
            ("token rotate root -o json", 0o600),
        ] {
            let path = dir.path().join(line);
            let mut command = program(&url);
            command
                .args(line.split(' '))
                .env("QUORATE_TOKEN", token.trim());
            command.stdout(public_file(&path));
            let ended = tokio::task::spawn_blocking(move || command.output());
            let ended = ended.await.unwrap().unwrap();
            assert!(ended.status.success(), "{line}: {ended:?}");
            assert_eq!(mode(&path), expected, "{line}");
            if line.starts_with("token create") {
                token = fs::read_to_string(path).unwrap();
            }
        }
        let keys = dir.path().join("backup.key");
        public_file(&keys);
        expect(&url, 0, &format!("backup new-key {}", keys.display())).await;
        assert_eq!(mode(keys), 0o600);
        nodes.end().await;
    });
}

#[test]
fn a_node_with_a_key_sends_no_plain_backup() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        expect("", 0, &format!("backup new-key {}", path("key"))).await;
        let key = dir.path().join("key");
        let nodes =
            Nodes::formed_with(1, |config| config.backup.key_file = Some(key.clone())).await;
        let (url, with_key) = (url_of(&nodes), format!("--backup-key-file {}", path("key")));

        let downloaded = nodes.get(1, "/v1/backup").await;
        assert!(downloaded.body.starts_with(b"QUORENC"));
        fs::write(path("downloaded"), &downloaded.body).unwrap();
        let refused = expect(&url, 1, &format!("backup save {}", path("saved"))).await;
        assert!(refused.err.contains("--backup-key-file"), "{refused:?}");
        expect(
            &url,
            0,
            &format!("backup save {} {with_key}", path("saved")),
        )
        .await;
        for name in ["downloaded", "saved"] {
            expect(&url, 1, &format!("backup verify {}", path(name))).await;
            expect(&url, 0, &format!("backup verify {} {with_key}", path(name))).await;
        }

        fs::remove_file(key).unwrap();
        let problem = nodes.get(1, "/v1/backup").await.problem();
        assert_eq!(problem, (409, "backup_key_missing".to_owned()));
        nodes.end().await;
    });
}

#[test]
fn no_command_replaces_a_file_of_the_user_unasked() {
    run(async {
        let (nodes, url) = prepared().await;
        let old = "\nthe only copy\n";
        for (name, code, line) in [
            ("ledgers.jsonl", 4, "books export DIR"),
            ("accounts.jsonl", 4, "books export DIR"),
            ("transfers.jsonl", 4, "books export DIR"),
            ("node-1.key", 4, "certs --dir DIR 1=127.0.0.1"),
            ("user-ann.pem", 4, "certs --dir DIR --user ann"),
            ("notes", 2, "--session DIR/notes account list"),
        ] {
            let (dir, path) = file(name, old);
            let line = line.replace("DIR", dir.path().to_str().unwrap());
            expect(&url, code, &line).await;
            assert_eq!(fs::read_to_string(&path).unwrap(), old, "{line}");
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "{line}");
        }

        let (dir, path) = file("accounts.jsonl", old);
        let forced = format!("books export --force {}", dir.path().display());
        expect(&url, 0, &forced).await;
        assert!(fs::read_to_string(&path).unwrap().contains("users:alice"));
        assert_eq!(mode(path), 0o600);
        nodes.end().await;
    });
}

#[test]
fn the_empty_prefix_deletes_every_key_only_with_force() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = url_of(&nodes);
        expect(&url, 0, "kv put a 1").await;
        for branch in ["success", "failure"] {
            let txn = json!({ branch: [{ "op": "delete", "prefix": "" }] });
            let refused = expect(&url, 2, &format!("kv txn {txn}")).await;
            assert!(refused.err.contains("\"force\": true"), "{refused:?}");
        }
        let client = Client::new(&[&url], Options::default()).unwrap();
        let all = Operation::delete_prefix("");
        client
            .txn(&Txn::default().then(all.clone()))
            .await
            .unwrap_err();
        expect(&url, 0, "kv get a").await;
        client.txn(&Txn::default().then(all.force())).await.unwrap();
        expect(&url, 3, "kv get a").await;
        nodes.end().await;
    });
}

#[test]
fn an_omitted_limit_shortens_no_history() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let set = async |body: &str| nodes.put(1, "/v1/history", &JSON, body).await.status;
        assert_eq!(set(r#"{"age":"forever"}"#).await, 200);
        assert_eq!(set(r#"{"bytes":"2GiB"}"#).await, 400);
        assert_eq!(nodes.get(1, "/v1/history").await.json()["age"], "forever");
        assert_eq!(set(r#"{"age":"1h","bytes":"2GiB"}"#).await, 200);
        assert_eq!(set(r#"{"age":"1h"}"#).await, 400);
        nodes.end().await;
    });
}

#[test]
fn a_benchmark_spares_a_cluster_with_other_data() {
    run(async {
        let benches = ["transfer --accounts 2", "kv-put --keys 2"]
            .map(|workload| format!("bench {workload} --clients 1 --ops 2"));
        for other in [
            "ledger create usd --asset USD --scale 2",
            "kv put config/fee 1",
            "kv put bench/notes 1",
            r"kv --escaped put \xff 1",
        ] {
            let nodes = Nodes::formed(1).await;
            let url = url_of(&nodes);
            // Its own data does not stop a benchmark.
            for bench in &benches {
                expect(&url, 0, bench).await;
            }
            expect(&url, 0, other).await;
            let index = async || nodes.get(1, "/v1/ledgers").await.json()["index"].clone();
            let before = index().await;
            for bench in &benches {
                let refused = expect(&url, 4, bench).await;
                assert!(refused.err.contains("--force"), "{refused:?}");
            }
            assert_eq!(index().await, before, "{other}");
            expect(&url, 0, &format!("{} --force", benches[0])).await;
            nodes.end().await;
        }
    });
}

#[test]
fn dev_ignores_no_setting() {
    let (_dir, config) = file("node.toml", "data_dir = \"kept\"");
    for (name, value, remedy) in [
        ("QUORATE_DATA_DIR", "kept", "--data-dir"),
        ("QUORATE_CONFIG", &config, "--data-dir"),
        ("QUORATE_LISTEN", "127.0.0.1:1", "--listen"),
        ("QUORATE_PEER_LISTEN", "127.0.0.1:1", "--port"),
        ("QUORATE_NODE_ID", "2", "quorate serve"),
        ("QUORATE_JOIN", "1=127.0.0.1:1", "quorate serve"),
    ] {
        let mut dev = program("");
        // Without this directory, a command that accepts the setting ends too, instead of running a node.
        dev.arg("dev")
            .env(name, value)
            .env("TMPDIR", format!("{config}/absent"));
        let ended = dev.output().unwrap();
        let error = String::from_utf8(ended.stderr).unwrap();
        assert_eq!(ended.status.code(), Some(2), "{name}: {error}");
        assert!(error.contains(remedy), "{name}: {error}");
    }
}
