//! The rules of a released cluster version never change, or a log would give another state than it
//! gave at first. These tests execute whole logs of the releases again, so they notice such a change.

use std::fs;
use std::path::Path;

use quorate_test_support::cluster::{Cluster, PATIENCE, said};
use quorate_test_support::wait::wait_for;

use super::encrypted::full_backups;
use super::fixture::{Fixture, copy, files, quorate, start, verified};
use super::responses::{check_responses, response};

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
    let mut cluster = Cluster::empty();
    let own = cluster.data_dir(1);
    copy(&fixture.node(), &own);
    for derived in ["state", "snapshots", "periods"].map(|name| own.join(name)) {
        if derived.exists() {
            fs::remove_dir_all(derived).expect("removed");
        }
    }
    start(&mut cluster);
    check_result(&mut cluster, fixture);

    let backup = &fixture.expected()["backup"];
    let [index, digest] = ["index", "digest"].map(|name| backup[name].as_str().expect(name));
    let export = quorate(&["log", "export", "--until", index, "--data-dir"], &own).output();
    let export = export.expect("it runs");
    let end = format!("applied up to log index {index}, digest {digest}");
    let is_same = export.status.success() && said(&export).contains(&end);
    assert!(is_same, "not {end:?}: {}", said(&export));
    cluster
}

#[test]
fn the_logs_of_cluster_version_2_give_the_same_results() {
    replay_directory(&Fixture::of("0.1.2"));
}

#[test]
fn the_logs_of_cluster_version_3_give_the_same_results() {
    let fixture = Fixture::of("0.1.3");
    replay_directory(&fixture);
}

#[test]
fn the_logs_of_cluster_version_4_give_the_same_results() {
    let fixture = Fixture::of("0.1.4");
    replay_directory(&fixture);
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
