//! Openraft's contracts with our stores.

use std::path::Path;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use openraft::entry::RaftEntry as _;
use openraft::storage::{IOFlushed, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{RaftLogReader, StorageError, StorageHelper};
use quorate_machine::{entry, testing};
use quorate_storage::LogId;
use quorate_storage::log::Log;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::state::State;

use crate::core::{Commands, RaftEntry, RaftVote, Types, convert};
use crate::fixtures::{blank, log_options, machine, state_options};
use crate::store::{FlushGate, LogStore, StateMachine};
use crate::tests::cluster;
use crate::tests::cluster::PATIENCE;

pub(crate) use quorate_storage::testing::log_id as id;

pub(crate) const UUID: &str = "00000000-0000-4000-8000-000000000001";

struct Builder;

impl StoreBuilder<Types, LogStore, StateMachine, tempfile::TempDir> for Builder {
    async fn build(
        &self,
    ) -> Result<(tempfile::TempDir, LogStore, StateMachine), StorageError<Types>> {
        let root = tempfile::tempdir().unwrap();
        let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
        let state = State::open(&root.path().join("state"), state_options()).unwrap();
        // The suite applies entries that no log holds.
        let machine = machine(state, FlushGate::off(), root.path());
        Ok((root, LogStore::without_state(log), machine))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stores_keep_openrafts_contracts() {
    Suite::test_all(Builder).await.unwrap();
}

fn put(term: u64, index: u64, key: &str) -> RaftEntry {
    let bytes = entry::assemble(&[testing::put(key, b"1")], index);
    RaftEntry::new_normal(
        convert::raft_log_id(id(term, index)),
        Commands(bytes.into()),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_backlog_waits_without_its_commands_and_gives_the_same_state() {
    let root = tempfile::tempdir().unwrap();
    let open = |name: &str| State::open(&root.path().join(name), state_options()).unwrap();
    let (state, expected) = (open("state"), open("expected"));
    let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
    let mut store = LogStore::new(log.clone(), state.clone());
    let (mut entries, value) = (Vec::new(), vec![7; 60_000]);
    for index in 0..600 {
        let bytes = entry::assemble(&[testing::put(&format!("k{index}"), &value)], index);
        let log_id = convert::raft_log_id(id(1, index));
        let entry = if index % 100 == 0 {
            blank(1, index)
        } else {
            RaftEntry::new_normal(log_id, Commands(bytes.into()))
        };
        store.blocking_append([entry.clone()]).await.unwrap();
        entries.push(convert::entry(entry));
    }
    expected.apply(&entries).unwrap();

    // Openraft collects the whole stream before it applies the first entry.
    let waiting = store.entries_stream(0..600).await;
    let waiting: Vec<RaftEntry> = waiting.map(Result::unwrap).collect().await;
    let size = |entry: &RaftEntry| convert::entry(entry.clone()).body.len();
    assert_eq!(waiting.iter().map(size).sum::<usize>(), 0);
    let mut machine = machine_on(&log, state.clone(), root.path()).reading(log.clone());
    let waiting = waiting.into_iter().map(|entry| Ok((entry, None)));
    machine.apply(stream::iter(waiting)).await.unwrap();
    assert_eq!(state.applied().log_id, Some(id(1, 599)));
    assert_eq!(state.applied().digest, expected.applied().digest);
}

/// What a crash left: the log holds T1-4 and, from another leader, uncommitted entries up to T1-8 on the disk. A new leader's
/// T2-5 replaced them in memory, is committed through others, and is given to apply. The state is flushed; the log is not.
/// Gives how far the state was, and whether the node starts again.
async fn apply_before_the_log_is_flushed(with_gate: bool) -> (Option<LogId>, Result<(), String>) {
    let root = tempfile::tempdir().unwrap();
    let disk = ModelDisk::default();
    let log = Log::start(disk.clone(), UUID, log_options()).unwrap();
    let state = State::open(&root.path().join("state"), state_options()).unwrap();
    let mut store = LogStore::new(log.clone(), state.clone());
    let gate = match with_gate {
        true => FlushGate::of(&log),
        false => FlushGate::off(),
    };
    let mut machine = machine(state.clone(), gate, root.path());
    store
        .save_vote(&RaftVote::new_committed(1, 1))
        .await
        .unwrap();
    store
        .blocking_append((0..9).map(|index| blank(1, index)))
        .await
        .unwrap();
    let committed = (0..5).map(|index| Ok((blank(1, index), None)));
    machine.apply(stream::iter(committed)).await.unwrap();

    let _hung = disk.hang();
    store
        .truncate_after(Some(convert::raft_log_id(id(1, 4))))
        .await
        .unwrap();
    store
        .append([put(2, 5, "a")], IOFlushed::noop())
        .await
        .unwrap();
    let replaced = stream::iter([Ok((put(2, 5, "a"), None))]);
    // The limit is short only where it must expire.
    let limit = if with_gate {
        Duration::from_millis(100)
    } else {
        PATIENCE
    };
    let applying = tokio::time::timeout(limit, machine.apply(replaced));
    assert_eq!(
        applying.await.is_err(),
        with_gate,
        "the gate holds apply back"
    );
    let applied = state.applied().log_id;
    state.flush().unwrap();

    drop((store, machine, state));
    let disk = disk.cut_power();
    drop(log);
    let log = Log::start(disk, UUID, log_options()).unwrap();
    let state = reopen(&root.path().join("state")).await;
    let mut store = LogStore::new(log.clone(), state.clone());
    let mut machine = machine_on(&log, state, root.path());
    let started = StorageHelper::new(&mut store, &mut machine)
        .with_id(1)
        .get_initial_state()
        .await;
    (
        applied,
        started.map(|_| ()).map_err(|error| error.to_string()),
    )
}

pub(crate) fn machine_on(log: &Log, state: State, root: &Path) -> StateMachine {
    machine(state, FlushGate::of(log), root)
}

pub(crate) async fn reopen(dir: &Path) -> State {
    cluster::until("the state is free", || {
        State::open(dir, state_options()).ok()
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_applied_before_the_local_log_has_it_and_the_node_starts_again() {
    let (applied, started) = apply_before_the_log_is_flushed(true).await;
    assert_eq!(applied, Some(id(1, 4)));
    started.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn without_that_gate_a_node_cannot_start_again() {
    let (applied, started) = apply_before_the_log_is_flushed(false).await;
    assert_eq!(applied, Some(id(2, 5)));
    let error = started.expect_err("the test no longer shows what the gate prevents");
    assert!(error.contains("corrupted"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gate_compares_whole_log_ids_while_a_tail_is_replaced() {
    let disk = ModelDisk::default();
    let log = Log::start(disk.clone(), UUID, log_options()).unwrap();
    let mut store = LogStore::without_state(log.clone());
    store
        .blocking_append((0..9).map(|index| blank(1, index)))
        .await
        .unwrap();
    let gate = FlushGate::of(&log);
    assert!(gate.covers(id(1, 8)) && !gate.covers(id(1, 9)));
    let hung = disk.hang();
    // Before the truncation is known, the flushed id has the higher index and the older term.
    assert!(!gate.covers(id(2, 5)));
    store
        .truncate_after(Some(convert::raft_log_id(id(1, 4))))
        .await
        .unwrap();
    assert!(
        gate.covers(id(1, 4)) && !gate.covers(id(1, 5)),
        "truncation lowers it at once"
    );
    store
        .append([blank(2, 5)], IOFlushed::noop())
        .await
        .unwrap();
    assert!(!gate.covers(id(2, 5)));
    drop(hung);
    let mut waiting = gate.clone();
    tokio::time::timeout(PATIENCE, waiting.wait(id(2, 5)))
        .await
        .unwrap()
        .unwrap();
    // What was replaced is not there, though its id is older.
    assert!(gate.covers(id(2, 5)) && !gate.covers(id(1, 8)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vote_is_saved_when_it_is_on_the_disk() {
    let disk = ModelDisk::default();
    let log = Log::start(disk.clone(), UUID, log_options()).unwrap();
    let mut store = LogStore::without_state(log);
    let hung = disk.hang();
    let vote = RaftVote::new(2, 1);
    let mut saving = Box::pin(store.save_vote(&vote));
    let early = tokio::time::timeout(Duration::from_millis(100), &mut saving);
    assert!(early.await.is_err(), "saved while the disk hangs");
    drop(hung);
    let saved = tokio::time::timeout(PATIENCE, saving).await;
    saved.unwrap().unwrap();
    assert_eq!(store.read_vote().await.unwrap(), Some(vote));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_is_not_purged_beyond_the_durable_state() {
    let root = tempfile::tempdir().unwrap();
    let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
    let state = State::open(&root.path().join("state"), state_options()).unwrap();
    let mut store = LogStore::new(log.clone(), state.clone());
    let mut machine = machine_on(&log, state.clone(), root.path());
    store
        .blocking_append((0..9).map(|index| blank(1, index)))
        .await
        .unwrap();
    let committed = (0..5).map(|index| Ok((blank(1, index), None)));
    machine.apply(stream::iter(committed)).await.unwrap();
    store
        .purge(convert::raft_log_id(id(1, 5)))
        .await
        .unwrap_err();
    assert_eq!(log.state().purged, None);
    store.purge(convert::raft_log_id(id(1, 4))).await.unwrap();
    assert_eq!(log.state().purged, Some(id(1, 4)));
    assert!(
        state.durable() >= Some(id(1, 4)),
        "purging made it durable first"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_for_a_peer_is_bounded_by_bytes_and_never_empty() {
    let log = Log::start(ModelDisk::default(), UUID, log_options()).unwrap();
    let mut store = LogStore::without_state(log);
    let big = |index| {
        let bytes = vec![0; 1 << 20];
        RaftEntry::new_normal(convert::raft_log_id(id(1, index)), Commands(bytes.into()))
    };
    store.blocking_append((0..6).map(big)).await.unwrap();
    assert_eq!(store.limited_get_log_entries(0, 6).await.unwrap().len(), 2);
    assert_eq!(store.try_get_log_entries(0..6).await.unwrap().len(), 6);
}
