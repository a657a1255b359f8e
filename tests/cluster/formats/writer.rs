//! Lets a release write a new folder of `tests/formats`.

use std::fs;
use std::path::Path;

use quorate_test_support::cluster::{Cluster, PATIENCE, metric};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::{Fixture, copy, quorate, run, verified};
use super::marketplace::{self, Age};
use super::responses::response;
use super::{audits, basics, cards, disputes, encrypted, reversals, upgraded};
use crate::write_until_done;

/// Small and few files, and a truncation soon.
const TINY: &[&str] = &[
    "--log-segment-bytes=16KiB",
    "--log-keep-bytes=16KiB",
    "--cut-every=1s",
];

/// Waits until the target has a full backup and every applied entry.
fn wait_backed_up(cluster: &Cluster) {
    wait_for("the continuous backups", PATIENCE, || {
        let view = cluster.ask(1, "GET", "/v1/cluster", "").ok()?.json();
        (view["backup"]["restorable_index"] == view["applied_index"]).then_some(())
    });
}

/// Moves all transfers to period files. The retention then becomes unlimited, so that later entries
/// stay in the journal on any date.
fn archive(cluster: &Cluster) {
    let index = |name: &str| -> u64 {
        let retention = cluster
            .ask(1, "GET", "/v1/history", "")
            .expect("a response");
        retention.field(name).parse().expect("a log index")
    };
    let last = index("index");
    write_until_done(cluster, "PUT", "/v1/history", r#"{"age":"1s"}"#);
    wait_for("a period file", PATIENCE, || {
        (index("closed_index") >= last).then_some(())
    });
    write_until_done(cluster, "PUT", "/v1/history", r#"{"age":"forever"}"#);
}

fn wait_snapshot(cluster: &Cluster, last_index: u64) {
    wait_for("a snapshot", PATIENCE, || {
        metric(cluster, 1, "quorate_snapshot_index").filter(|index| *index >= last_index as f64)
    });
}

/// Causes an index flush, which moves balances and holds from the memory to the tables. The node
/// must be newly started, with frequent snapshots and a `seal_journal_bytes` of 16 KiB.
fn flush_index(cluster: &Cluster) {
    let filler = write_until_done(cluster, "PUT", "/v1/kv/filler", &"x".repeat(16 << 10));
    // The value counts once a snapshot has put it into the journal. The next entry starts the flush.
    wait_snapshot(cluster, filler.index());
    write_until_done(cluster, "DELETE", "/v1/kv/filler", "");
    wait_for("an index flush", PATIENCE, || {
        metric(cluster, 1, "quorate_seals_total").filter(|count| *count > 0.0)
    });
}

fn restart(cluster: &mut Cluster, settings: &[(&'static str, String)]) {
    cluster.set(1, settings.to_vec());
    assert!(cluster.terminate(1).success());
    cluster.start(1);
    cluster.wait_ready(1);
}

fn add_key(key_file: &Path) {
    run(&mut quorate(
        &["backup", "new-key", "--output", "json"],
        key_file,
    ));
}

/// Fills a new cluster and kills it, so that the directory has a log to be applied, too.
pub(super) fn write(fixture: &Fixture) {
    fs::create_dir(&fixture.dir).expect("a new folder, because each one is kept for ever");
    let target = tempfile::tempdir().expect("a temporary directory");
    let key_file = fixture.key_file();
    add_key(&key_file);
    let mut cluster = Cluster::formed_with(1, TINY);
    let etcd = cluster.addr(2);
    let settings = [
        ("QUORATE_ETCD_LISTEN", etcd.to_string()),
        // Some writes come without a token, so that they have no author.
        ("QUORATE_INSECURE_NO_AUTH", "true".to_owned()),
        ("QUORATE_BACKUP_TARGET", target.path().display().to_string()),
        ("QUORATE_BACKUP_KEY_FILE", key_file.display().to_string()),
    ];
    let with = |more: &[(&'static str, &str)]| -> Vec<_> {
        let more = more
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()));
        settings.iter().cloned().chain(more).collect()
    };

    // The first full backup is empty, so the uploaded log has every command.
    restart(&mut cluster, &settings);
    wait_backed_up(&cluster);
    basics::add_key_commands(&cluster, etcd);
    let lease = basics::add_early(&cluster);
    let token = marketplace::open(&cluster);
    let tokens = disputes::Tokens::create(&cluster, &token);
    disputes::open(&cluster, &tokens);
    reversals::open(&cluster);
    cards::open(&cluster);
    audits::open(&cluster);
    let add = |cluster: &Cluster, age: Age| {
        marketplace::add_order(cluster, &token, age);
        reversals::add_sale(cluster, age);
        disputes::add_cases(cluster, &tokens, age);
        cards::add_trip(cluster, age);
        audits::add_member(cluster, age);
    };
    add(&cluster, Age::Archived);
    archive(&cluster);
    add(&cluster, Age::Flushed);
    marketplace::add_restrictions(&cluster);
    let eager = [
        ("QUORATE_WIPE_EVERY", "1s"),
        ("QUORATE_SNAPSHOT_EVERY", "1s"),
        ("QUORATE_SEAL_JOURNAL_BYTES", "16KiB"),
    ];
    restart(&mut cluster, &with(&eager));
    flush_index(&cluster);
    audits::wait_wiped(&cluster);
    wait_snapshot(&cluster, marketplace::add_keys(&cluster));
    restart(&mut cluster, &settings);
    wait_backed_up(&cluster);

    // The full backup of the second key has the period file. Later writes are only in the logs.
    add_key(&key_file);
    wait_for("a full backup with the second key", PATIENCE, || {
        (encrypted::full_backups(target.path()).len() == 2).then_some(())
    });
    basics::add_recent(&cluster);
    add(&cluster, Age::Recent);
    wait_backed_up(&cluster);
    let paths = basics::QUESTIONS.iter().map(|path| (*path).to_owned());
    let paths = paths.chain([lease]).chain(marketplace::questions());
    let paths = paths
        .chain(reversals::questions())
        .chain(disputes::questions())
        .chain(cards::questions())
        .chain(audits::questions());
    let answers: Vec<Value> = paths.map(|path| response(&cluster, &path)).collect();
    cluster.kill(1);
    copy(&cluster.data_dir(1), &fixture.node());
    copy(target.path(), &fixture.target().path);

    // A backup would have flushed the state, so it comes after the copy.
    cluster.start(1);
    cluster.wait_ready(1);
    fixture.saved().save(&cluster);
    assert!(cluster.terminate(1).success());
    let state = verified(&cluster.data_dir(1))["state"].clone();
    fixture.keep_expected(&json!({
        "answers": answers,
        "transfers": state["transfers"],
        "keys": state["keys"],
        "refund_token": tokens.support,
        "backup": fixture.saved().verified(),
        "target": fixture.target().verified(),
    }));
    upgraded::write_extra(fixture);
}
