//! The memory and the temporary files of `quorate log export`.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_test_support::cluster::Cluster;
use rustix::process::{Pid, Signal, kill_process};

use crate::write_until_done;

/// A line with such a value does not fit into a pipe, so the export waits for its reader.
const VALUE: usize = 512 << 10;

fn put(cluster: &Cluster, keys: std::ops::Range<usize>) {
    let value = "v".repeat(VALUE);
    for key in keys {
        write_until_done(cluster, "PUT", &format!("/v1/kv/{key}"), &value);
    }
}

fn start(source: &str, temporary: &Path) -> Child {
    Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["log", "export", "--timeout=60s", source])
        .env("TMPDIR", temporary)
        .stdout(Stdio::piped())
        .spawn()
        .expect("it starts")
}

fn endpoint(cluster: &Cluster) -> String {
    format!("--endpoint=http://{}", cluster.addr(1))
}

/// Returns the largest resident memory, in bytes, that an export of `keys` values has between two of its lines.
fn memory(source: &str, keys: usize) -> usize {
    let temporary = tempfile::tempdir().expect("a directory");
    let mut export = start(source, temporary.path());
    let (mut peak, mut values) = (0, 0);
    for line in BufReader::new(export.stdout.take().expect("a pipe")).lines() {
        values += usize::from(line.expect("a line").len() > VALUE);
        let status = fs::read_to_string(format!("/proc/{}/status", export.id())).expect("a status");
        let kib = status.lines().find_map(|line| {
            let amount = line.strip_prefix("RssAnon:")?.strip_suffix("kB")?;
            amount.trim().parse::<usize>().ok()
        });
        peak = peak.max(kib.unwrap_or(0) << 10);
    }
    assert!(export.wait().expect("it ends").success());
    assert!(values >= keys, "only {values} values");
    assert_eq!(temporary.path().read_dir().expect("a list").count(), 0);
    peak
}

#[test]
fn an_export_needs_less_memory_than_the_data() {
    const KEYS: usize = 256;
    let mut cluster = Cluster::formed(1);
    put(&cluster, 0..KEYS);
    let running = memory(&endpoint(&cluster), KEYS);
    assert!(cluster.terminate(1).success());
    let stopped = memory(
        &format!("--data-dir={}", cluster.data_dir(1).display()),
        KEYS,
    );
    eprintln!("{running} bytes for a running node, {stopped} for a stopped one");
    for bytes in [running, stopped] {
        assert!((1..KEYS * VALUE).contains(&bytes), "{bytes} bytes");
    }
}

#[test]
fn an_export_leaves_no_files_after_a_signal_and_works_without_a_place_for_them() {
    let cluster = Cluster::formed(1);
    put(&cluster, 0..4);
    let temporary = tempfile::tempdir().expect("a directory");
    let files = || temporary.path().read_dir().expect("a list").count();
    let mut export = start(&endpoint(&cluster), temporary.path());
    let output = export.stdout.as_mut().expect("a pipe");
    output.read_exact(&mut [0]).expect("the first line");
    assert_eq!(files(), 1);
    kill_process(Pid::from_child(&export), Signal::TERM).expect("it runs");
    assert_eq!(export.wait().expect("it ends").code(), Some(143));
    assert_eq!(files(), 0);

    let [on_disk, in_memory] = ["", "missing"].map(|name| {
        let export = start(&endpoint(&cluster), &temporary.path().join(name));
        let output = export.wait_with_output().expect("it ends");
        assert!(output.status.success());
        output.stdout
    });
    assert!(on_disk.len() > 4 * VALUE && in_memory.starts_with(&on_disk));
}
