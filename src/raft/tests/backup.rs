//! Who gives a backup, of what, and what it leaves behind.

use std::io;

use quorate_storage::backup;
use quorate_storage::state::PeriodFiles;

use crate::backup::BackupError;
use crate::core::{DiskLevel, ReadLevel};
use crate::tests::cluster::{Cluster, eventually, patient, soon};

/// Free bytes that are little by the marks that are set by default, and plenty.
const LOW: u64 = 1024 << 20;
const PLENTY: u64 = 50_000 << 20;

/// Why node `id` gives none.
async fn refusal(cluster: &Cluster, id: u64) -> BackupError {
    match cluster.handle(id).backup(PeriodFiles::Reachable).await {
        Ok(backup) => panic!("a backup of index {}", backup.index()),
        Err(why) => why,
    }
}

/// Waits until node `id` knows that it has what was committed before it started.
async fn caught_up(cluster: &Cluster, id: u64) {
    let read = cluster.handle(id).read(ReadLevel::Follower, soon());
    read.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_of_its_moment_and_there_is_one_at_a_time() {
    let cluster = Cluster::without_elections().await;
    cluster.converge().await;
    caught_up(&cluster, 2).await;
    caught_up(&cluster, 3).await;
    let made = cluster
        .handle(2)
        .backup(PeriodFiles::Reachable)
        .await
        .unwrap();
    let applied = cluster.nodes[&2].state().applied();
    assert_eq!(made.index(), applied.log_id.unwrap().index);
    assert!(matches!(refusal(&cluster, 2).await, BackupError::Busy));
    // Another node does not mind, and life goes on.
    drop(
        cluster
            .handle(3)
            .backup(PeriodFiles::Reachable)
            .await
            .unwrap(),
    );
    cluster.put(1, "later", "1").await;
    cluster.converge().await;
    let checkpoint = cluster.dir(2).join("snapshots/backup");
    assert!(checkpoint.exists());
    let (len, mut bytes) = (made.size(), Vec::new());
    made.write(&mut bytes).unwrap();
    assert!(!checkpoint.exists(), "it is given back");
    assert_eq!(bytes.len() as u64, len);
    let (manifest, summary) = backup::read(&bytes[..], |_| Ok(())).unwrap();
    assert_eq!((manifest.applied, manifest.epoch), (applied, 1));
    assert_eq!(
        Some(manifest.cluster),
        cluster.handle(2).status().cluster_id
    );
    assert_eq!(summary.keys, 1);
    let next = cluster
        .handle(2)
        .backup(PeriodFiles::Reachable)
        .await
        .unwrap();
    drop(next);
    assert!(!checkpoint.exists(), "so it is if nobody takes it");
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_with_little_room_gives_none_and_gives_up_the_one_it_is_at() {
    let cluster = Cluster::formed_with(1, patient()).await;
    let space = cluster.handle(1).node.health.space.clone();
    caught_up(&cluster, 1).await;
    let made = cluster
        .handle(1)
        .backup(PeriodFiles::Reachable)
        .await
        .unwrap();
    cluster.set_free(1, LOW);
    eventually("it is noticed", || space.room() == DiskLevel::Low).await;
    let mut bytes = Vec::new();
    let error = made.write(&mut bytes).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    assert!(backup::read(&bytes[..], |_| Ok(())).is_err());
    assert!(!cluster.dir(1).join("snapshots/backup").exists());
    let why = refusal(&cluster, 1).await;
    assert!(matches!(why, BackupError::NoRoom(_)), "{why}");
    cluster.set_free(1, PLENTY);
    eventually("there is room again", || space.room() == DiskLevel::Enough).await;
    cluster
        .handle(1)
        .backup(PeriodFiles::Reachable)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_no_member_or_cannot_trust_its_state_gives_none() {
    let cluster = Cluster::started(1, patient()).await;
    let why = refusal(&cluster, 1).await;
    assert!(matches!(why, BackupError::NotReady(_)), "{why}");
    let formed = cluster.handle(1).initialize(cluster.members()).await;
    formed.unwrap();
    let ready = cluster.handle(1).read(ReadLevel::Leader, soon());
    ready.await.unwrap();
    drop(
        cluster
            .handle(1)
            .backup(PeriodFiles::Reachable)
            .await
            .unwrap(),
    );
    cluster.nodes[&1].state().mark_damaged("as a test has it");
    let why = refusal(&cluster, 1).await;
    assert!(matches!(why, BackupError::NotReady(_)), "{why}");
}
