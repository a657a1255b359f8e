//! A state that cannot be trusted is set aside, and the node gets it back.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use futures_util::stream;
use openraft::storage::{RaftLogStorageExt, RaftSnapshotBuilder, RaftStateMachine};
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::state::State;
use quorate_storage::{Vote, snapshot};

use crate::core::{MemberChange, ReadError, ReadLevel, ScrubOptions};
use crate::fixtures::{blank, log_options, machine, state_options};
use crate::maintenance::scrub::{ScrubCounters, Scrubber};
use crate::network::unary::CallError;
use crate::recovery::repair::Opening;
use crate::store::{FlushGate, LogStore};
use crate::tests::cluster::{
    Cluster, PATIENCE, eventually, fast, put_by_any, short_log, soon, until,
};
use crate::tests::install::snapshot_of_another;
use crate::tests::storage::{UUID, id};

/// Three nodes whose logs are purged, node 3 stopped.
async fn node_3_stopped() -> Cluster {
    let mut cluster = Cluster::formed_with(3, short_log()).await;
    let value = "v".repeat(64 << 10);
    for number in 0..100 {
        put_by_any(&cluster.handles(), &format!("k-{number}"), &value).await;
    }
    eventually("every log is purged", || {
        let mut nodes = cluster.nodes.values();
        nodes.all(|node| node.handle.node.log.state().purged.is_some())
    })
    .await;
    cluster.converge().await;
    cluster.stop(3).await;
    cluster
}

/// The database in a state's directory.
fn database(state: &Path) -> PathBuf {
    let mut databases = fs::read_dir(state)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let found = databases.find(|path| path.join("CURRENT").exists());
    found.expect("a state has a database")
}

/// The files in `dir` whose names end so.
pub(crate) fn files(dir: &Path, ending: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    all.filter(|path| path.to_string_lossy().ends_with(ending))
        .collect()
}

pub(crate) fn flip_in_the_middle(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// Changes a bit in every `step` bytes of a table's rows, whose end stays whole, so that it can be opened: some of the blocks may
/// be in memory, where nothing is wrong with them. A table that was merged into others meanwhile is left out.
pub(crate) fn flip_each(path: &Path, step: usize) {
    let mut bytes = match fs::read(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return,
        read => read.unwrap(),
    };
    let rows = bytes.len() / 4 * 3;
    for byte in bytes[..rows].iter_mut().skip(step / 2).step_by(step) {
        *byte ^= 1;
    }
    fs::write(path, bytes).unwrap();
}

/// Writes once more and checks that node 3 has everything, as the others do.
async fn check_back(cluster: &Cluster) {
    put_by_any(&cluster.handles(), "after", "1").await;
    cluster.converge().await;
    let three = &cluster.nodes[&3];
    for key in ["first", "k-0", "k-99", "after"] {
        assert_eq!(three.get(key), cluster.nodes[&1].get(key), "{key}");
    }
    let same = three.state().dump().unwrap() == cluster.nodes[&1].state().dump().unwrap();
    assert!(same, "they hold different rows");
    assert_eq!(cluster.faults(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_state_comes_back_from_the_nodes_own_snapshot_and_its_log() {
    let mut cluster = node_3_stopped().await;
    let dir = cluster.dir(3);
    fs::remove_file(database(&dir.join("state")).join("CURRENT")).unwrap();
    // Nobody else is needed.
    cluster.net.partition(3, 1);
    cluster.net.partition(3, 2);
    cluster.start(3).await;
    let read = cluster.handle(3).read(ReadLevel::Follower, Instant::now());
    assert!(
        matches!(read.await, Err(ReadError::NotReady(_))),
        "it may be older than what this node has shown"
    );
    assert!(dir.join("state.damaged-1/DAMAGED").exists());
    cluster.net.heal();
    check_back(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_whose_snapshots_are_damaged_too_comes_back_from_a_peer() {
    let mut cluster = node_3_stopped().await;
    let dir = cluster.dir(3);
    // Files that a snapshot and the state share are damaged in both.
    fs::remove_file(database(&dir.join("state")).join("CURRENT")).unwrap();
    for path in fs::read_dir(dir.join("snapshots")).unwrap() {
        let held = snapshot::state_dir(&path.unwrap().path());
        files(&held, ".sst")
            .iter()
            .for_each(|file| flip_in_the_middle(file));
    }
    cluster.start(3).await;
    let own = cluster.nodes[&3].handle.node.snapshots.current().unwrap();
    assert_eq!(
        own.snapshot.manifest.cluster,
        cluster.nodes[&1].context.dir.identity().cluster_id
    );
    check_back(&cluster).await;
    assert!(dir.join("state.damaged-1").exists());
    assert!(!dir.join("state.damaged-2").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_removed_meanwhile_does_not_ask_for_a_state_for_ever() {
    let cluster = node_3_stopped().await;
    let gone = MemberChange::Remove {
        id: 3,
        force: false,
    };
    let deadline = soon();
    'removing: loop {
        for handle in cluster.handles() {
            match handle.change_members(gone.clone(), deadline).await {
                Ok(_) => break 'removing,
                Err(why) => assert!(Instant::now() < deadline, "{why}"),
            }
        }
    }
    let dir = cluster.dir(3);
    fs::remove_dir_all(dir.join("state")).unwrap();
    for path in fs::read_dir(dir.join("snapshots")).unwrap() {
        snapshot::empty(&path.unwrap().path()).unwrap();
    }
    let dir = Arc::new(DataDir::open(&dir, 3).unwrap());
    let uuid = dir.identity().node_uuid;
    let disk = cluster.disk(3).clone();
    let opening = Opening {
        dir,
        log: Log::start(disk, &uuid, log_options()).unwrap(),
        state: state_options(),
        options: short_log(),
        call: cluster.net.unary(3),
        is_alone: false,
    };
    let opened = tokio::time::timeout(PATIENCE, opening.open()).await;
    let refused = opened.expect("it asks on and on").map(drop).unwrap_err();
    let refused = refused.to_string();
    assert!(refused.contains("node 3 was removed"), "{refused}");
}

/// Reads what node 3 has on its disk through, at once.
async fn scrub(cluster: &Cluster) -> ScrubCounters {
    let node = &cluster.nodes[&3].handle.node;
    let scrubber = Scrubber {
        log: node.log.clone(),
        state: Arc::new(node.state.clone()),
        snapshots: node.snapshots.clone(),
        options: ScrubOptions {
            rate: u64::MAX,
            ..ScrubOptions::default()
        },
        faults: node.faults.clone(),
        counters: node.scrubbed.clone(),
    };
    let counters = scrubber.counters.clone();
    tokio::task::spawn_blocking(move || scrubber.round())
        .await
        .unwrap();
    counters
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_reads_everything_and_finds_a_cold_damaged_table_for_the_next_start_to_repair() {
    let mut cluster = node_3_stopped().await;
    cluster.start(3).await;
    check_back(&cluster).await;
    let whole = scrub(&cluster).await;
    assert_eq!((whole.rounds.get(), whole.findings.get()), (1, 0));
    assert!(whole.state_bytes.get() > 6 << 20, "{whole:?}");
    let dir = cluster.dir(3);
    for table in files(&database(&dir.join("state")), ".sst") {
        flip_each(&table, 64 << 10);
    }
    assert_eq!(scrub(&cluster).await.findings.get(), 1);
    let told = until("the node stops", || cluster.faults().pop()).await;
    assert!(told.contains("sets this state aside"), "{told}");
    cluster.crash(3).await;
    cluster.start(3).await;
    assert!(dir.join("state.damaged-1").exists());
    check_back(&cluster).await;
    assert_eq!(scrub(&cluster).await.rounds.get(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_had_rotted_before_its_first_snapshot_is_not_believed_for_its_hash() {
    // If the database is compacting just then, it finds the damage itself and no snapshot is made. Then the test starts
    // again.
    for _ in 0..5 {
        let mut cluster = node_3_stopped().await;
        cluster.start(3).await;
        let node = cluster.nodes[&3].handle.node.clone();
        for table in files(&database(&cluster.dir(3).join("state")), ".sst") {
            flip_each(&table, 16 << 10);
        }
        let making = move || node.snapshots.make_afresh(&node.state).map(drop);
        if tokio::task::spawn_blocking(making).await.unwrap().is_err() {
            continue;
        }
        assert_eq!(scrub(&cluster).await.findings.get(), 1);
        let told = until("the node stops", || cluster.faults().pop()).await;
        assert!(told.contains("sets this state aside"), "{told}");
        return;
    }
    panic!("no snapshot was made of a damaged table");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_open_and_could_not_be_opened_again_is_found_by_the_next_snapshot() {
    let mut cluster = node_3_stopped().await;
    cluster.start(3).await;
    check_back(&cluster).await;
    // A compaction can replace the damaged file before the snapshot is made. Nothing is wrong then.
    for attempt in 1.. {
        let node = cluster.nodes[&3].handle.node.clone();
        let tables = files(&database(&cluster.dir(3).join("state")), ".sst");
        let mut bytes = fs::read(&tables[0]).unwrap();
        // In its footer, which is read when it is opened.
        let end = bytes.len() - 20;
        bytes[end] ^= 1;
        fs::write(&tables[0], bytes).unwrap();
        let making = move || node.snapshots.make(&node.state).map(drop);
        if tokio::task::spawn_blocking(making).await.unwrap().is_err() {
            break;
        }
        let is_replaced = !tables[0].exists();
        assert!(is_replaced && attempt < 5, "the damage was not found");
    }
    let told = until("the node stops", || cluster.faults().pop()).await;
    assert!(told.contains("sets this state aside"), "{told}");
    cluster.crash(3).await;
    cluster.start(3).await;
    check_back(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_alone_is_damaged_is_made_anew() {
    let mut cluster = node_3_stopped().await;
    cluster.start(3).await;
    check_back(&cluster).await;
    // A regular snapshot would replace the damaged one before the damage is found.
    eventually("no snapshot is due", || {
        !cluster.nodes[&3].is_snapshot_due()
    })
    .await;
    let held = cluster.nodes[&3].handle.node.snapshots.current().unwrap();
    // Of its own in the snapshot, unlike the tables.
    let list = files(&snapshot::state_dir(&held.snapshot.path), "CURRENT");
    flip_in_the_middle(&list[0]);
    drop(held);
    let mended = scrub(&cluster).await;
    assert_eq!((mended.rounds.get(), mended.findings.get()), (1, 1));
    let whole = scrub(&cluster).await;
    assert_eq!((whole.rounds.get(), whole.findings.get()), (2, 1));
    assert_eq!(cluster.faults(), [""; 0]);
}

/// What opens the state of a node with `log`, which reaches nobody.
fn opening(root: &Path, log: Log) -> Opening {
    Opening {
        dir: Arc::new(DataDir::open(&root.join("node"), 1).unwrap()),
        log,
        state: state_options(),
        options: fast(),
        call: Arc::new(|_, _, _| Box::pin(async { Err(CallError::Connect("nobody".to_owned())) })),
        is_alone: false,
    }
}

/// A log of T1-0 to T1-8.
async fn nine_entries() -> Log {
    let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
    let mut store = LogStore::without_state(log.clone());
    let entries = (0..9).map(|index| blank(1, index));
    store.blocking_append(entries).await.unwrap();
    log
}

#[tokio::test(flavor = "multi_thread")]
async fn only_what_contradicts_a_snapshot_is_truncated_from_the_log() {
    let root = tempfile::tempdir().unwrap();
    let other = snapshot_of_another(root.path()).await;
    let log = nine_entries().await;
    let vote = |term, node| Vote {
        term,
        node,
        committed: true,
    };
    // Node 0 led in the same term, until node 1 did.
    log.save_vote(vote(2, 0), Box::new(drop));
    let opening = opening(root.path(), log.clone());
    let manifest = &other.snapshot.manifest;
    assert_eq!(opening.make_way(manifest).await.unwrap(), id(2, 5));
    assert_eq!(
        log.state().last,
        Some(id(1, 4)),
        "what may be committed stays"
    );
    // Whoever led before is not to be followed any more: what he still sends contradicts the snapshot.
    assert_eq!(log.state().vote, Some(vote(2, 1)));
    assert_eq!(opening.make_way(manifest).await.unwrap(), id(2, 5));
    assert_eq!(log.state().last, Some(id(1, 4)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_that_does_not_fit_the_log_is_not_used() {
    let root = tempfile::tempdir().unwrap();
    let other = snapshot_of_another(root.path()).await;
    let held = snapshot::state_dir(&other.snapshot.path);
    let opening = opening(root.path(), nine_entries().await);
    let dir = opening.dir.state_dir();
    // It ends at T2-5, where the log has T1-5.
    State::open(&dir, state_options())
        .unwrap()
        .install(&held)
        .unwrap();
    let state = opening.open().await.unwrap();
    assert_eq!(
        state.applied().log_id,
        None,
        "the log has everything since its first entry"
    );
    let why = fs::read_to_string(root.path().join("node/state.damaged-1/DAMAGED")).unwrap();
    assert!(why.contains("the state belongs to another log"), "{why}");
}

/// The start that sets such a state aside ends before it has another one, and so does the one after it.
#[tokio::test(flavor = "multi_thread")]
async fn snapshots_of_an_outvoted_state_are_not_reused() {
    let root = tempfile::tempdir().unwrap();
    let log = nine_entries().await;
    log.purge(id(1, 5));
    let opening = opening(root.path(), log);
    let dir = opening.dir.state_dir();
    let state = State::open(&dir, state_options()).unwrap();
    let mut machine = machine(state.clone(), FlushGate::off(), &root.path().join("node"));
    let committed = (0..8).map(|index| Ok((blank(1, index), None)));
    machine.apply(stream::iter(committed)).await.unwrap();
    let mut builder = machine.get_snapshot_builder().await;
    builder.build_snapshot().await.unwrap();
    assert_eq!(opening.own_snapshots().unwrap().len(), 1);
    state.mark_damaged("its digest differs at index 7");
    drop((builder, machine, state));
    for start in ["the first", "the next"] {
        // No membership is in log or snapshot, so there is nobody to ask.
        let refused = opening.open().await.map(|state| state.applied().log_id);
        let refused = refused.unwrap_err().to_string();
        assert!(
            refused.contains("all snapshots are lost"),
            "{start}: {refused}"
        );
    }
    assert!(root.path().join("node/state.damaged-1").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_ends_before_the_state_is_refused_unless_a_snapshot_says_why() {
    let root = tempfile::tempdir().unwrap();
    let other = snapshot_of_another(root.path()).await;
    let held = snapshot::state_dir(&other.snapshot.path);
    let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
    let mut store = LogStore::without_state(log.clone());
    store.blocking_append([blank(1, 0)]).await.unwrap();
    let opening = opening(root.path(), log);
    State::open(&opening.dir.state_dir(), state_options())
        .unwrap()
        .install(&held)
        .unwrap();
    let refused = opening.open().await.unwrap_err().to_string();
    assert!(refused.contains("quorate node replace"), "{refused}");
    let snapshots = opening.dir.snapshots_dir();
    fs::create_dir_all(&snapshots).unwrap();
    let path = snapshots.join("0000000001");
    fs::rename(&other.snapshot.path, &path).unwrap();
    // Such a one this node may have made itself, before its log lost its end.
    let refused = opening.open().await.unwrap_err().to_string();
    assert!(refused.contains("quorate node replace"), "{refused}");
    snapshot::note_log(&path, Some(id(1, 1))).unwrap();
    assert!(opening.open().await.is_err(), "over another log");
    snapshot::note_log(&path, Some(id(1, 0))).unwrap();
    let state = opening.open().await.unwrap();
    assert_eq!(state.applied().log_id, Some(id(2, 5)));
}
