//! Commands whose input or output is a pipe.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use super::{file, prepared, program, quorate};
use crate::nodes::run;

/// More rows than a page of a list has.
const ROWS: usize = 1100;

/// Runs a command in the directory `dir` with `input` on standard input.
async fn piped(url: &str, dir: &Path, args: &[&str], input: Vec<u8>) -> Output {
    let mut command = program(url);
    command
        .args(args)
        .current_dir(dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let ran = tokio::task::spawn_blocking(move || {
        let mut child = command.spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        // A command may end before it has read everything.
        let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
        let output = child.wait_with_output().unwrap();
        writer.join().unwrap();
        output
    });
    ran.await.unwrap()
}

#[test]
fn a_list_in_a_pipe_has_all_rows() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows = (0..ROWS).map(|id| format!("t{id},bank,users:alice,1\n"));
        let rows: String = rows.collect();
        let (_dir, path) = file(
            "rows.csv",
            format!("id,debit_account,credit_account,amount_minor\n{rows}"),
        );
        let posted = quorate(&url, &["transfer", "batch", &path]).await;
        assert_eq!(posted.code, 0, "{posted:?}");
        let list = async |more: &[&str]| {
            let args = [&["transfer", "list", "--account", "bank"], more].concat();
            let ran = quorate(&url, &args).await;
            assert_eq!((ran.code, &*ran.err), (0, ""), "{args:?}");
            ran
        };
        for (format, headings) in [("csv", 1), ("jsonl", 0), ("table", 1)] {
            let lines = list(&["-o", format]).await.out.lines().count();
            assert_eq!(lines, ROWS + headings, "{format}");
            let limited = list(&["-o", format, "--limit", "7"]).await;
            assert_eq!(limited.out.lines().count(), 7 + headings, "{format}");
        }
        let json = list(&["-o", "json"]).await.json();
        assert_eq!(json["data"].as_array().map(Vec::len), Some(ROWS));
        assert_eq!(json["has_more"], false);
        let none = ["account", "list", "--prefix", "x", "-o", "json"];
        let none = quorate(&url, &none).await.json();
        assert_eq!(none["data"], serde_json::json!([]));
        nodes.end().await;
    });
}

#[test]
fn a_backup_goes_through_pipes() {
    run(async {
        let (nodes, url) = prepared().await;
        let dir = tempfile::tempdir().unwrap();
        let run = async |args: &[&str], input: &[u8]| {
            let ran = piped(&url, dir.path(), args, input.to_vec()).await;
            let told = String::from_utf8_lossy(&ran.stderr).into_owned();
            assert_eq!(ran.status.code(), Some(0), "{args:?}: {told}");
            (ran.stdout, told)
        };
        let (backup, told) = run(&["backup", "save", "-"], b"").await;
        assert!(told.contains("as of log index"), "{told}");
        let (same, told) = run(&["backup", "save", "/dev/stdout", "-o", "json"], b"").await;
        assert!(told.contains("\"cluster_id\""), "{told}");
        assert_eq!(same.len(), backup.len());
        for command in ["inspect", "verify"] {
            let (text, _) = run(&["backup", command, "-"], &backup).await;
            let text = String::from_utf8(text).unwrap();
            let mut lines = text
                .lines()
                .map(|line| line.split_once(' ').unwrap_or_default());
            let accounts = lines.find(|(name, _)| *name == "summary.accounts");
            assert_eq!(accounts.map(|(_, count)| count.trim()), Some("2"), "{text}");
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        let member = "1=127.0.0.1:1,http://127.0.0.1:2";
        let restore = ["restore", "-", "--data-dir", "node1", "--member", member];
        run(&restore, &backup).await;
        assert!(dir.path().join("node1/identity").exists());
        let cut = piped(
            &url,
            dir.path(),
            &["backup", "verify", "-"],
            backup[..4096].to_vec(),
        );
        assert_eq!(cut.await.status.code(), Some(1));
        nodes.end().await;
    });
}

#[test]
fn a_value_and_settings_come_through_pipes() {
    run(async {
        let (nodes, url) = prepared().await;
        let dir = tempfile::tempdir().unwrap();
        for value in ["-", "@-"] {
            let put = piped(&url, dir.path(), &["kv", "put", "a", value], value.into()).await;
            assert!(put.status.success(), "{put:?}");
            assert_eq!(quorate(&url, &["kv", "get", "a"]).await.out, value);
        }
        let check = ["config", "check", "-"];
        let wrong = piped(&url, dir.path(), &check, b"\nheartbeat = 5".to_vec()).await;
        let told = String::from_utf8_lossy(&wrong.stderr);
        assert!(told.contains("standard input:2: heartbeat"), "{told}");
        let session = ["--session", "-", "kv", "get", "a"];
        let refused = piped(&url, dir.path(), &session, Vec::new()).await;
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        nodes.end().await;
    });
}
