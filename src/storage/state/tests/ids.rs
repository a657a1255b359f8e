//! A transfer id is known for ever, however its row was written and however it is looked up.

use std::path::PathBuf;

use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::{AccountRef, Command, Limits, Memory, entry};
use tempfile::TempDir;

use super::{open, tuning, unsynced_dir};
use crate::LogEntry;
use crate::state::db::Table;
use crate::state::options::Tuning;
use crate::state::{State, StateOptions, StateSettings};
use crate::testing::commands;

/// The machine's memory, which gets the same entries as a state, and the directory of that state.
struct Model {
    memory: Memory,
    dir: TempDir,
}

impl Model {
    fn new(tuning: Tuning) -> (Model, State) {
        let mut model = Model {
            memory: Memory::new(),
            dir: unsynced_dir(),
        };
        let state = open(&model.root(), tuning, None);
        let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
        model.apply(&state, &[ledger("usd"), a, b]);
        (model, state)
    }

    fn root(&self) -> PathBuf {
        self.dir.path().join("state")
    }

    fn apply(&mut self, state: &State, all: &[Command<'_>]) {
        self.apply_entry(state, commands(state.view().index() + 1, all));
    }

    fn upgrade(&mut self, state: &State) {
        let entry = LogEntry {
            body: entry::switch(entry::CLUSTER_VERSION).into(),
            ..commands(state.view().index() + 1, &[])
        };
        self.apply_entry(state, entry);
    }

    fn apply_entry(&mut self, state: &State, entry: LogEntry) {
        let (term, index) = (entry.id.term, entry.id.index);
        let wanted = self.memory.apply_in_term(term, index, &entry.body);
        let replies = state.apply(&[entry]).unwrap().remove(0);
        assert!(replies == wanted.unwrap().replies, "entry {index}");
    }

    fn post(&mut self, state: &State, ids: &[String]) {
        let [a, b] = ["a", "b"].map(AccountRef::Id);
        let batch = ids.iter().map(|id| transfer(id, a, b, 1)).collect();
        self.apply(state, &[Command::Transfers(batch)]);
    }

    /// Closes and verifies `state`.
    fn close(&self, state: State) {
        assert!(state.dump().unwrap() == self.memory.dump());
        state.close().unwrap();
        drop(state);
        assert_eq!(State::verify(&self.root()).unwrap().problems, [""; 0]);
    }
}

/// Returns settings with which only the test starts index flushes.
fn by_hand() -> Tuning {
    Tuning {
        index_flush_journal_bytes: u64::MAX,
        ..tuning(true)
    }
}

fn counted(prefix: &str, numbers: std::ops::Range<u32>) -> Vec<String> {
    numbers
        .map(|number| format!("{prefix}{number:06}"))
        .collect()
}

#[test]
fn the_ids_of_clients_that_count_go_to_the_last_level_at_once() {
    let (mut model, state) = Model::new(by_hand());
    for round in 0..3 {
        for client in ["c", "a", "b"] {
            model.post(&state, &counted(client, round * 200..round * 200 + 100));
        }
        for client in ["c", "a", "b"] {
            let later = round * 200 + 100..(round + 1) * 200;
            model.post(&state, &counted(client, later));
        }
        state.seal().unwrap();
    }
    let core = state.core();
    let files = core.db.live().unwrap().into_iter();
    let files = files.filter(|file| file.table == Table::Ids);
    let mut ranges = Vec::from_iter(files.map(|file| (file.first, file.last)));
    ranges.sort_unstable();
    assert_eq!(ranges.len(), 9);
    assert!(ranges.windows(2).all(|two| two[0].1 < two[1].0));
    drop(core);
    model.post(&state, &counted("b", 0..600));
    model.close(state);
}

#[test]
fn no_id_is_posted_again_after_the_filter_is_given_up() {
    let (mut model, mut state) = Model::new(by_hand());
    let long = "l".repeat(50);
    let cache_bytes = |state: &State| {
        let core = state.core();
        let bytes = core.db.property(Table::Ids, "rocksdb.block-cache-capacity");
        bytes.unwrap()
    };
    model.post(&state, &counted("filtered", 0..1000));
    state.seal().unwrap();
    assert!(state.id_filter_bytes().unwrap() >= Some(2000));
    assert_eq!(cache_bytes(&state), by_hand().cache_bytes);
    model.post(&state, &counted("unfiltered", 0..1500));
    model.post(&state, &counted(&long, 0..10));
    for round in 0..2 {
        state.seal().unwrap();
        assert_eq!(state.id_filter_bytes().unwrap(), None);
        assert!(cache_bytes(&state) > by_hand().cache_bytes);
        assert!(state.core().read().unwrap().has_transfers());
        // Each size has its own way to look up ids.
        for count in [3, 40, 300] {
            let ids = |numbers| counted(&format!("x{round}-{count}-"), numbers);
            // The only old id in the range of a batch is its first, a middle or its last one.
            for (start, old) in [(0, 0), (1000, 1), (2000, count - 1)] {
                model.post(&state, &ids(start + old..start + old + 1));
                state.seal().unwrap();
                model.post(&state, &ids(start..start + count));
            }
            // These ids are in an unused range of the table, but come twice and are then recent.
            let twice = [ids(3000..3000 + count), ids(3000..3000 + count)].concat();
            model.post(&state, &twice);
            model.post(&state, &twice);
            for prefix in ["filtered", "unfiltered", long.as_str()] {
                model.post(&state, &counted(prefix, 0..count));
            }
            model.post(&state, &counted("unfiltered", 1499..1499 + count));
        }
        model.close(state);
        // A higher limit must not bring back a filter that lacks ids.
        let mut roomy = by_hand();
        roomy.filter.bytes_max = 1 << 20;
        state = open(&model.root(), roomy, None);
    }
}

/// Returns the number of files of ids whose Bloom filter has no partitions.
fn whole_filters(state: &State) -> usize {
    // RocksDB names the blocks of a file at its end.
    const BLOCK_NAME: &[u8] = b"fullfilter.";
    let core = state.core();
    let files = core.db.live().unwrap().into_iter();
    files
        .filter(|file| file.table == Table::Ids)
        .map(|file| std::fs::read(core.db.path().join(file.file)).unwrap())
        .filter(|bytes| {
            bytes
                .windows(BLOCK_NAME.len())
                .any(|part| part == BLOCK_NAME)
        })
        .count()
}

/// Posts and flushes `count` ids, in an order like that of random ones. Ids with the same `prefix`
/// span each other.
fn flush_scattered(model: &mut Model, state: &State, prefix: &str, count: u64) -> Vec<String> {
    let first = state.view().index() << 32;
    let id = |number: u64| {
        format!(
            "{prefix}{:016x}",
            number.wrapping_mul(0x9e37_79b9_7f4a_7c15)
        )
    };
    let ids = Vec::from_iter((first..first + count).map(id));
    model.post(state, &ids);
    state.seal().unwrap();
    ids
}

#[test]
fn without_the_filter_in_memory_only_files_that_will_be_merged_get_whole_filters() {
    let (mut model, state) = Model::new(by_hand());
    model.upgrade(&state);
    for count in [100, 100, 3000] {
        flush_scattered(&mut model, &state, "a", count);
    }
    assert_eq!(state.id_filter_bytes().unwrap(), None);
    assert_eq!(whole_filters(&state), 0, "the filter in memory was in use");
    flush_scattered(&mut model, &state, "b", 300);
    assert_eq!(whole_filters(&state), 0, "this file spans no older id");
    let ids = flush_scattered(&mut model, &state, "a", 300);
    assert_eq!(whole_filters(&state), 1);
    model.close(state);
    let state = open(&model.root(), by_hand(), None);
    for count in [3, 40, 300] {
        model.post(&state, &ids[..count]);
    }
    state.core().db.compact(Table::Ids, b"z");
    assert_eq!(whole_filters(&state), 0);
    model.post(&state, &ids);
    model.close(state);
}

#[test]
fn no_file_gets_a_whole_filter_while_an_older_release_may_read_it() {
    let (mut model, state) = Model::new(by_hand());
    for count in [3000, 300] {
        flush_scattered(&mut model, &state, "a", count);
    }
    assert_eq!(whole_filters(&state), 0);
    model.upgrade(&state);
    flush_scattered(&mut model, &state, "a", 300);
    assert_eq!(whole_filters(&state), 1);
}

#[test]
fn the_limit_of_the_filter_is_a_setting_that_leaves_room_for_one_segment() {
    let mut settings = StateSettings::from(StateOptions::default());
    assert_eq!(Tuning::new(settings).filter.bytes_max, 512 << 20);
    for (bytes, limit) in [(0, 8 << 20), (1 << 30, 1 << 30)] {
        settings.id_filter_bytes = bytes;
        assert_eq!(Tuning::new(settings).filter.bytes_max, limit);
    }
}

/// The alert depends on this, also with a limit that lies between two steps.
#[test]
fn the_filter_reaches_its_announced_size_before_it_is_given_up() {
    for bytes_max in [1000, 2500, 4096] {
        let mut tuning = by_hand();
        tuning.filter.bytes_max = bytes_max;
        let (mut model, state) = Model::new(tuning);
        let mut largest = 0;
        while let Some(bytes) = state.id_filter_bytes().unwrap() {
            assert!(bytes <= bytes_max as u64);
            largest = bytes;
            flush_scattered(&mut model, &state, "a", 50);
        }
        assert_eq!(largest, state.id_filter_max_bytes(), "limit {bytes_max}");
    }
}

#[test]
fn a_limit_that_is_raised_in_time_keeps_the_filter() {
    let (mut model, state) = Model::new(by_hand());
    let old_max = state.id_filter_max_bytes();
    let mut ids = Vec::new();
    while state.id_filter_bytes().unwrap().unwrap() < old_max {
        ids.extend(flush_scattered(&mut model, &state, "a", 50));
    }
    model.close(state);
    let mut roomy = by_hand();
    roomy.filter.bytes_max = 1 << 20;
    let state = open(&model.root(), roomy, None);
    ids.extend(flush_scattered(&mut model, &state, "a", 3000));
    assert!(state.id_filter_bytes().unwrap() > Some(old_max));
    model.post(&state, &ids);
    model.close(state);
}
