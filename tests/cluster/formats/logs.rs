//! The rules of a released cluster version never change, or a log would give another state than it
//! gave at first. These tests execute whole logs of the releases again, so they notice such a change.

use std::fs;
use std::path::Path;

use quorate_test_support::cluster::{Cluster, PATIENCE, said};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::encrypted::full_backups;
use super::fixture::{Fixture, copy, files, quorate, remove_derived, start, verified};
use super::responses::{amounts, check_repeated, check_responses, post, post_step, response};

fn period_files(node: &Path) -> Vec<Vec<u8>> {
    let folder = node.join("periods");
    let paths = if folder.exists() {
        files(&folder)
    } else {
        Vec::new()
    };
    paths
        .iter()
        .map(|path| fs::read(path).expect("a period file"))
        .collect()
}

/// Compares the responses and the period files of a node that has executed the log of `fixture`, and stops it.
fn check_result(cluster: &mut Cluster, fixture: &Fixture) {
    let released = period_files(&fixture.node());
    wait_for("the period files", PATIENCE, || {
        let listed = response(cluster, "/v1/periods");
        (listed["body"]["periods"].as_array()?.len() >= released.len()).then_some(())
    });
    check_responses(cluster, &fixture.dir, &fixture.expected());
    assert!(cluster.terminate(1).success());
    let own = cluster.data_dir(1);
    // Cluster version 2 has no setting for the retention, so its old transfers move to a new file.
    assert!(
        period_files(&own).starts_with(&released),
        "the period files differ"
    );
    verified(&own);
}

/// Restores the target from its first full backup, which is older than all data.
fn replay_target(fixture: &Fixture) {
    let (target, expected) = (fixture.target(), fixture.expected());
    let first = full_backups(&target.path)[0];
    assert!(first < 10, "the log begins only after the index {first}");
    assert!(
        !period_files(&fixture.node()).is_empty(),
        "the release has archived nothing"
    );
    let (report, mut cluster) = target.restore(&["--full", &first.to_string()]);
    assert_eq!(report["backup"]["full_backup"], first.to_string());
    assert_eq!(report["backup"]["digest"], expected["target"]["digest"]);
    check_result(&mut cluster, fixture);
}

/// Starts a node that has only the log of the directory. Returns its cluster, which is stopped.
fn replay_directory(fixture: &Fixture) -> Cluster {
    wait_for("a replay that keeps its journal", PATIENCE, || {
        try_replay(fixture)
    })
}

/// Returns `None` if the node has archived the entry whose digest is known. No setting keeps it from that in cluster version 2, and on
/// a busy machine it runs for long enough.
fn try_replay(fixture: &Fixture) -> Option<Cluster> {
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    copy(&fixture.node(), &own);
    remove_derived(&own);
    start(&mut cluster);
    check_result(&mut cluster, fixture);

    let backup = &fixture.expected()["backup"];
    let [index, digest] = ["index", "digest"].map(|name| backup[name].as_str().expect(name));
    let export = quorate(&["log", "export", "--until", index, "--data-dir"], &own).output();
    let export = export.expect("it runs");
    if said(&export).contains("the journal is closed up to") {
        return None;
    }
    let end = format!("applied up to log index {index}, digest {digest}");
    let is_same = export.status.success() && said(&export).contains(&end);
    assert!(is_same, "not {end:?}: {}", said(&export));
    Some(cluster)
}

/// Executes the extra log of a release, whose requests must then be recognized. Returns the running cluster.
fn replay_extra(fixture: &Fixture) -> Cluster {
    let extra = fixture.extra();
    let mut cluster = replay_directory(&extra);
    cluster.start(1);
    cluster.wait_ready(1);
    check_requests(&cluster, &extra);
    cluster
}

fn check_requests(cluster: &Cluster, fixture: &Fixture) {
    let expected = fixture.expected();
    let requests = expected["requests"].as_array().expect("requests");
    assert!(!requests.is_empty());
    for request in requests {
        check_repeated(
            cluster,
            request["list"].as_str().expect("a list"),
            &request["body"],
        );
    }
}

/// Up to cluster version 4, nothing marks the second posting of `sale` as the fee of the first one.
fn check_unmarked_fee(cluster: &Cluster) {
    let mut refund = json!({ "kind": "refund", "of": "sale", "keep_fee": true });
    let refused = post(
        cluster,
        "transactions",
        &json!({ "id": "kept", "postings": [refund] }),
    );
    assert!(
        refused.text().contains("does not mark its fees"),
        "{}",
        refused.text()
    );
    refund["keep_fee"] = Value::Bool(false);
    assert_eq!(
        amounts(&post_step(cluster, "sale-back", &refund)),
        ["1000", "100"]
    );
}

/// The hold `hour` was open when the release stopped, and its time has passed since.
fn check_expiry(cluster: &Cluster) {
    wait_for("the expiry of a hold", PATIENCE, || {
        (response(cluster, "/v1/transfers/hour")["body"]["status"] == "expired").then_some(())
    });
    assert_eq!(
        response(cluster, "/v1/accounts/card")["body"]["debits_pending"],
        "0"
    );
}

#[test]
fn the_logs_of_cluster_version_2_give_the_same_results() {
    for release in ["0.1.1", "0.1.2"] {
        replay_directory(&Fixture::of(release));
    }
}

#[test]
fn the_logs_of_cluster_version_3_give_the_same_results() {
    let fixture = Fixture::of("0.1.3");
    replay_directory(&fixture);
    let cluster = replay_extra(&fixture);
    check_unmarked_fee(&cluster);
    check_expiry(&cluster);
}

#[test]
fn the_logs_of_cluster_version_4_give_the_same_results() {
    let fixture = Fixture::of("0.1.4");
    replay_directory(&fixture);
    let cluster = replay_extra(&fixture);
    check_unmarked_fee(&cluster);
    check_expiry(&cluster);
}

#[test]
fn hashed_ids_are_found_and_a_prefix_keeps_its_fingerprint() {
    let fixture = Fixture::hashes();
    replay_directory(&fixture);
    let mut cluster = Cluster::empty();
    copy(&fixture.node(), &cluster.data_dir(1));
    start(&mut cluster);
    check_requests(&cluster, &fixture);
    check_responses(&cluster, &fixture.dir, &fixture.expected());
}

#[test]
fn the_log_of_cluster_version_5_gives_the_same_results() {
    replay_target(&Fixture::of("0.1.5"));
}

#[test]
fn the_log_of_cluster_version_6_gives_the_same_results() {
    replay_target(&Fixture::of("0.1.6"));
}

#[test]
fn the_log_of_cluster_version_7_gives_the_same_results() {
    replay_target(&Fixture::of("0.1.7"));
}

/// Release 0.1.6 began this log, and 0.1.7 continued it. Only such a log lists older chargebacks.
#[test]
fn the_log_of_an_upgrade_to_cluster_version_7_gives_the_same_results() {
    replay_extra(&Fixture::of("0.1.7"));
}

#[test]
fn the_log_of_cluster_version_8_gives_the_same_results() {
    replay_target(&Fixture::of("0.2.0"));
}

#[test]
fn the_log_of_an_upgrade_to_cluster_version_8_gives_the_same_results() {
    replay_extra(&Fixture::of("0.2.0"));
}
