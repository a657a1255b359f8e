//! The files of every release stay readable. `tests/formats` has a folder for each release, with a data
//! directory, a backup, and the responses of that release. A node must give the same responses on a
//! copy of the directory, and after a restore of the backup. From 0.1.4 on, there is a target of
//! continuous backups too. From 0.1.5 on, both backups are encrypted.
//!
//! To add a release, list it in `formats/fixture.rs`, and let `formats/writer.rs` and `formats/upgraded.rs`
//! send the commands of its cluster version. Then run the test `the_data_of_every_release_can_be_read` with its number in
//! `QUORATE_FORMATS` and its program in `QUORATE_BIN`. A folder is never written again: that would only
//! prove that a version can read its own files.

mod adjustments;
mod audits;
mod basics;
mod cards;
mod disputes;
mod encrypted;
mod fixture;
mod logs;
mod marketplace;
mod responses;
mod reversals;
mod upgraded;
mod writer;

use std::thread;

use quorate_test_support::cluster::Cluster;
use serde_json::{Value, json};

use crate::write_until_done;
use fixture::{Backup, Fixture, copy, start, verified};
use responses::{check_responses, remove_new, response};

/// Verifies a backup or a target of a release, restores it, and starts a node on the result. `summary`
/// is the output of the verification by that release.
fn check_backup(backup: &Backup, summary: &Value, expected: &Value) {
    let mut found = backup.verified();
    remove_new(&mut found, summary);
    assert_eq!(&found, summary, "{}", backup.path.display());
    let (_, mut cluster) = backup.restore(&[]);
    check_responses(&cluster, &backup.path, expected);
    assert!(cluster.terminate(1).success());
    verified(&cluster.data_dir(1));
}

/// Starts a node on a copy of a release's directory, and sends old and new requests to it.
fn check_directory(fixture: &Fixture, expected: &Value) {
    let dir = &fixture.dir;
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    copy(&fixture.node(), &own);
    verified(&own);
    start(&mut cluster);
    check_responses(&cluster, dir, expected);
    assert!(cluster.terminate(1).success());
    let state = verified(&own)["state"].clone();
    for count in ["transfers", "keys"] {
        assert_eq!(state[count], expected[count], "{}: {count}", dir.display());
    }
    cluster.start(1);
    cluster.wait_ready(1);
    check_responses(&cluster, dir, expected);
    check_effects(&cluster, fixture.cluster_version, expected);
    assert!(cluster.terminate(1).success());
    if let Some(token) = expected["refund_token"].as_str() {
        cluster.set(1, vec![("QUORATE_REQUIRE_TOKENS", "true".to_owned())]);
        cluster.start(1);
        cluster.wait_ready(1);
        disputes::check_refund_token(&cluster, token);
        assert!(cluster.terminate(1).success());
    }
    verified(&own);
}

/// A release has written the data of its own cluster version, and that of all earlier ones.
fn check_effects(cluster: &Cluster, cluster_version: u8, expected: &Value) {
    match cluster_version {
        2 => check_search(cluster),
        3 => check_old_steps(cluster),
        _ => check_lists_by_class(cluster),
    }
    basics::check_effects(cluster, cluster_version, expected);
    if cluster_version >= 5 {
        marketplace::check_effects(cluster);
    }
    if cluster_version >= 6 {
        reversals::check_effects(cluster);
    }
    if cluster_version >= 7 {
        disputes::check_effects(cluster);
    }
    if cluster_version >= 8 {
        cards::check_effects(cluster);
        audits::check_effects(cluster);
    }
}

/// Cluster version 2 has no index of metadata. A search says from when on it is complete.
fn check_search(cluster: &Cluster) {
    let search = |filter: &str| {
        let found = response(cluster, &format!("/v1/transfers?metadata.order=77{filter}"));
        let count = found["body"]["data"].as_array().expect("rows").len();
        (count, found["body"]["complete_from"].clone())
    };
    let pay = json!({ "id": "after", "debit_account": "bank", "credit_account": "alice", "amount": "0.01", "metadata": { "order": "77" } });
    write_until_done(cluster, "POST", "/v1/transfers", &pay.to_string());
    let (count, complete_from) = search("");
    assert_eq!(count, 1, "only the new transfer is in the index");
    let time = complete_from.as_str().expect("the time of the upgrade");
    assert_eq!(search(&format!("&from={time}")), (1, Value::Null));
    assert_eq!(
        search("&account=alice"),
        (2, Value::Null),
        "the list of an account is complete"
    );
}

/// Cluster version 3 has no lists of steps. A response says so if a step can be missing.
fn check_old_steps(cluster: &Cluster) {
    for (target, count, is_complete) in [
        ("/v1/transfers/voided/steps", 1, false),
        ("/v1/transfers/order/steps", 4, false),
        ("/v1/transfers/t1/steps", 1, true),
        ("/v1/transfers?metadata.order=none&steps=true", 0, false),
    ] {
        let found = cluster.ask(1, "GET", target, "").expect("an answer").json();
        assert_eq!(
            found["data"].as_array().map(Vec::len),
            Some(count),
            "{found}"
        );
        assert_eq!(found["complete_from"].is_null(), is_complete, "{found}");
    }
}

/// The lists by status and kind have the transfers of cluster version 4 too, which lacks their index.
fn check_lists_by_class(cluster: &Cluster) {
    for (filter, wanted) in [
        ("status=held", "recent-hold"),
        ("kind=refund", "recent-refund"),
    ] {
        let page = response(cluster, &format!("/v1/transactions?ledger=usd&{filter}"));
        let found = page["body"]["data"].as_array().expect("transactions");
        assert!(found.iter().any(|one| one["id"] == wanted), "{page}");
    }
}

fn check(fixture: &Fixture) {
    let expected = fixture.expected();
    check_directory(fixture, &expected);
    // Holds came with cluster version 3.
    if fixture.cluster_version >= 3 {
        adjustments::check(fixture);
    }
    check_backup(&fixture.saved(), &expected["backup"], &expected);
    if fixture.cluster_version >= 4 {
        check_backup(&fixture.target(), &expected["target"], &expected);
    }
}

#[test]
fn the_data_of_every_release_can_be_read() {
    if let Ok(release) = std::env::var("QUORATE_FORMATS") {
        writer::write(&Fixture::of(&release));
    }
    // Most of the time goes into waiting for starts and stops.
    thread::scope(|scope| {
        for fixture in Fixture::all() {
            let named = thread::Builder::new().name(fixture.dir.display().to_string());
            named
                .spawn_scoped(scope, move || check(&fixture))
                .expect("a thread");
        }
    });
}
