//! Data directories that are not what they were: put back from a copy, run twice, swapped, or of another cluster. Each is refused
//! with the reason, and the cluster goes on.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;

use crate::{is_acknowledged_by_all, write_until_done};

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status();
    assert!(copied.expect("cp").success());
}

fn put(cluster: &Cluster, key: &str) -> u64 {
    write_until_done(cluster, "PUT", &format!("/v1/kv/{key}"), "1").index()
}

/// Waits until the log of node `id` holds `says`.
fn wait_says(cluster: &Cluster, id: u64, says: &str) {
    wait_for(&format!("node {id} to say {says:?}"), PATIENCE, || {
        cluster.log(id).contains(says).then_some(())
    });
}

/// Lets three nodes write something, led by another one than node 3.
fn followed(cluster: Cluster) -> Cluster {
    if cluster.wait_leader(&[1, 2, 3]) == 3 {
        let moved = cluster.ask(3, "POST", "/v1/cluster/leader/transfer", r#"{"to":1}"#);
        assert!(moved.expect("an answer").status < 300);
    }
    cluster.wait_leader(&[1, 2]);
    let index = put(&cluster, "before");
    cluster.wait_applied(index);
    cluster
}

/// Such nodes, and a copy of the directory of node 3, made while it was down.
fn with_copy(cluster: Cluster) -> (Cluster, PathBuf) {
    let mut cluster = followed(cluster);
    cluster.kill(3);
    let kept = cluster.data_dir(9);
    copy(&cluster.data_dir(3), &kept);
    cluster.start(3);
    cluster.wait_ready(3);
    (cluster, kept)
}

/// Has node 3 acknowledge more, puts the directory `kept` in the place of its own and starts it: it must end, having said `says`,
/// and not start again, while the leader goes on.
fn put_back(cluster: &mut Cluster, kept: &Path, says: &str) {
    // A node can apply an entry before the leader has its acknowledgement.
    wait_for("the acknowledgement of node 3", PATIENCE, || {
        let answer = write_until_done(cluster, "PUT", "/v1/kv/after?ack=all", "1");
        is_acknowledged_by_all(&answer).then_some(())
    });
    let leader = cluster.wait_leader(&[1, 2]);
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.data_dir(3)).expect("it had a directory");
    std::fs::rename(kept, cluster.data_dir(3)).expect("a rename");
    for says in [says, "was refused by its cluster"] {
        cluster.start(3);
        assert!(!cluster.wait_end(3).success());
        let log = cluster.log(3);
        assert!(
            log.contains(says) && log.contains("quorate node replace"),
            "{log}"
        );
    }
    put(cluster, "later");
    assert_eq!(cluster.wait_leader(&[1, 2]), leader);
    let log = cluster.log(leader);
    assert!(!log.contains("panicked"), "{log}");
}

#[test]
fn a_directory_that_was_put_back_from_a_copy_is_refused_and_the_leader_lives_on() {
    let (mut cluster, kept) = with_copy(Cluster::formed(3));
    // Its starts tell, or else its log: whichever is seen first.
    put_back(&mut cluster, &kept, "was restored from an older copy");
}

#[test]
fn a_copy_is_refused_after_every_process_that_knew_better_has_ended() {
    let (mut cluster, kept) = with_copy(Cluster::formed(3));
    let index = put(&cluster, "after");
    cluster.wait_applied(index);
    for id in [1, 2] {
        let starts = cluster.data_dir(id).join("starts");
        wait_for("the later start to be written down", PATIENCE, || {
            let starts = std::fs::read_to_string(&starts).ok()?;
            starts.contains("node 3 start 2 ").then_some(())
        });
    }
    for id in [1, 2, 3] {
        cluster.kill(id);
    }
    std::fs::remove_dir_all(cluster.data_dir(3)).expect("it had a directory");
    std::fs::rename(kept, cluster.data_dir(3)).expect("a rename");
    for id in [1, 2] {
        cluster.start(id);
    }
    put(&cluster, "later");
    cluster.start(3);
    assert!(!cluster.wait_end(3).success());
    let log = cluster.log(3);
    assert!(log.contains("restored from an older copy"), "{log}");
}

#[test]
fn a_node_that_lacks_what_it_acknowledged_is_refused_and_the_leader_lives_on() {
    let mut cluster = followed(Cluster::formed(3));
    // The copy is as of the same start, so that only the log tells.
    cluster.pause(3);
    let kept = cluster.data_dir(9);
    copy(&cluster.data_dir(3), &kept);
    cluster.resume(3);
    put_back(&mut cluster, &kept, "which it had on its disk");
}

#[test]
fn of_two_processes_on_copies_of_one_directory_the_second_is_refused() {
    let (mut cluster, kept) = with_copy(Cluster::without_elections(3));
    cluster.start_as(3, 7, &kept);
    assert!(!cluster.wait_end(7).success());
    let log = cluster.log(7);
    assert!(
        log.contains("two processes claim to be start 2 of node 3"),
        "{log}"
    );
    let index = put(&cluster, "after");
    cluster.wait_applied(index);
}

#[test]
fn directories_that_were_swapped_are_refused_before_anything_is_served() {
    let mut cluster = Cluster::without_elections(3);
    for id in [2, 3] {
        cluster.kill(id);
    }
    let aside = cluster.data_dir(9);
    let swaps = [(2, 9), (3, 2)];
    for (from, to) in swaps {
        std::fs::rename(cluster.data_dir(from), cluster.data_dir(to)).expect("a rename");
    }
    std::fs::rename(aside, cluster.data_dir(3)).expect("a rename");
    for (id, other) in [(2, 3), (3, 2)] {
        cluster.start(id);
        assert!(!cluster.wait_end(id).success());
        wait_says(
            &cluster,
            id,
            &format!("belongs to node {other}, not to node {id}"),
        );
    }
}

#[test]
fn nodes_at_swapped_addresses_refuse_what_is_meant_for_the_other_and_lose_nothing() {
    let mut cluster = followed(Cluster::without_elections(3));
    for id in [2, 3] {
        cluster.kill(id);
    }
    for (id, place) in [(2, 3), (3, 2)] {
        let dir = cluster.data_dir(id);
        cluster.start_as(id, place, &dir);
    }
    for (id, place) in [(2, 3), (3, 2)] {
        let says = format!("sent a request for node {place}, but this is node {id}");
        wait_says(&cluster, place, &says);
    }
    for place in [2, 3] {
        cluster.kill(place);
    }
    for id in [2, 3] {
        cluster.start(id);
    }
    put(&cluster, "after");
    cluster.wait_all_ready();
    let answer = cluster
        .ask(2, "GET", "/v1/kv/before", "")
        .expect("an answer");
    assert_eq!(answer.status, 200);
}

#[test]
fn a_directory_that_was_wiped_is_refused_by_what_it_was() {
    let mut cluster = Cluster::formed(3);
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.data_dir(3)).expect("it had a directory");
    let leader = cluster.wait_leader(&[1, 2]);
    cluster.start(3);
    wait_says(&cluster, leader, "the node was wiped");
    wait_says(&cluster, leader, "quorate node replace");
    put(&cluster, "after");
}

/// The permissions that the group and other users have for anything in `dir`, and those that they have for all of it.
fn permissions(dir: &Path) -> (u32, u32) {
    read_permissions(dir).expect("a directory")
}

fn read_permissions(path: &Path) -> io::Result<(u32, u32)> {
    let metadata = std::fs::metadata(path)?;
    let mode = metadata.permissions().mode() & 0o077;
    let mut found = (mode, mode);
    if metadata.is_dir() {
        for entry in std::fs::read_dir(path)? {
            match read_permissions(&entry?.path()) {
                Ok((any, all)) => found = (found.0 | any, found.1 & all),
                // A running node renames and deletes files in the background.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(found)
}

#[test]
fn only_the_owner_reads_a_data_directory_unless_the_operator_permits_more() {
    let mut cluster = Cluster::formed(1);
    put(&cluster, "secret");
    let dir = cluster.data_dir(1);
    assert_eq!(permissions(&dir), (0, 0));
    assert!(cluster.terminate(1).success());
    let permitted = Command::new("chmod")
        .args(["-R", "g+rX"])
        .arg(&dir)
        .status();
    assert!(permitted.expect("chmod").success());
    cluster.start(1);
    cluster.wait_ready(1);
    put(&cluster, "other");
    let (any, all) = permissions(&dir);
    assert_eq!(
        (any & 0o007, all & 0o040),
        (0, 0o040),
        "the group reads everything"
    );
    assert!(!cluster.log(1).contains("every user of this machine"));
    // The first release created directories that every user can read.
    assert!(cluster.terminate(1).success());
    let permitted = Command::new("chmod")
        .args(["-R", "a+rX"])
        .arg(&dir)
        .status();
    assert!(permitted.expect("chmod").success());
    cluster.start(1);
    cluster.wait_ready(1);
    assert_eq!(permissions(&dir).1 & 0o044, 0o044);
    wait_says(&cluster, 1, "every user of this machine can read");
}
