//! A transfer id is known for ever, however its row was written and however it is looked up.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_machine::Fault;
use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::{AccountRef, Command, Limits, Memory, entry};
use tempfile::TempDir;

use super::archiving::archive_all;
use super::present;
use super::{open, tuning, unsynced_dir};
use crate::LogEntry;
use crate::state::core::Hook;
use crate::state::db::meta::{self, Indexed};
use crate::state::db::old_data::id_keys::is_digest;
use crate::state::db::{ROWS_READ, Range, Row, Table};
use crate::state::options::Tuning;
use crate::state::write::filter_file;
use crate::state::{State, StateOptions, scaled};
use crate::testing::commands;

mod file;
mod snapshots;

/// The machine's memory, which gets the same entries as a state, and the directory of that state.
struct Model {
    memory: Memory,
    dir: TempDir,
}

impl Model {
    fn new(tuning: Tuning) -> (Model, State) {
        Model::with_hook(tuning, None)
    }

    fn with_hook(tuning: Tuning, hook: Option<Hook>) -> (Model, State) {
        let mut model = Model {
            memory: Memory::new(),
            dir: unsynced_dir(),
        };
        let state = open(&model.root(), tuning, hook);
        let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
        model.apply(&state, &[ledger("usd"), a, b]);
        (model, state)
    }

    fn root(&self) -> PathBuf {
        self.dir.path().join("state")
    }

    fn filter_file(&self) -> PathBuf {
        State::first_dir(&self.root()).join(filter_file::NAME)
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
        state.flush_index().unwrap();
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
fn no_id_is_posted_again_with_a_crowded_filter() {
    for slow_id_reads in [Duration::ZERO, Duration::MAX] {
        let mut crowded = Tuning {
            slow_id_reads,
            ..by_hand()
        };
        crowded.filter.bytes_max = 64;
        let (mut model, state) = Model::new(crowded);
        let long = "l".repeat(50);
        model.post(&state, &counted("old", 0..1500));
        model.post(&state, &counted(&long, 0..10));
        // Each size has its own way to look up ids.
        for count in [3, 40, 300] {
            let ids = |numbers| counted(&format!("x{count}-"), numbers);
            // The only old id in the range of a batch is its first, a middle or its last one.
            for (start, old) in [(0, 0), (1000, 1), (2000, count - 1)] {
                model.post(&state, &ids(start + old..start + old + 1));
                state.flush_index().unwrap();
                model.post(&state, &ids(start..start + count));
            }
            // These ids are in an unused range of the table, but come twice and are then recent.
            let twice = [ids(3000..3000 + count), ids(3000..3000 + count)].concat();
            model.post(&state, &twice);
            model.post(&state, &twice);
            for prefix in ["old", long.as_str()] {
                model.post(&state, &counted(prefix, 0..count));
            }
            model.post(&state, &counted("old", 1499..1499 + count));
        }
        assert_eq!(filter_bytes(&state), Some(64));
        assert!(state.is_id_filter_full().unwrap());
        model.close(state);
    }
}

fn filter_bytes(state: &State) -> Option<u64> {
    state.settle().unwrap();
    state.id_filter_bytes().unwrap()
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
    state.flush_index().unwrap();
    ids
}

#[test]
fn a_scrub_finds_an_id_that_the_filter_lacks() {
    let (mut model, state) = Model::new(by_hand());
    let ids = flush_scattered(&mut model, &state, "a", 20);
    flush_scattered(&mut model, &state, &"l".repeat(40), 5);
    state.settle().unwrap();
    // The ids of recent transfers are in no filter yet, and each index flush during the scrub can replace the filter.
    model.post(&state, &counted("recent", 0..10));
    let mut flush = |_| {
        flush_scattered(&mut model, &state, "b", 10);
        true
    };
    assert_eq!(state.scrub(None, &mut flush).unwrap(), [""; 0]);

    state.settle().unwrap();
    let filter = state.core().read().unwrap().filter.in_use().unwrap();
    filter.lose_bit(ids[0].as_bytes());
    let fault = state.scrub(None, &mut |_| true).unwrap_err();
    assert!(matches!(fault, Fault::Corrupt(_)), "{fault}");
    assert!(
        fault.to_string().contains("the filter in memory lacks"),
        "{fault}"
    );
    assert!(state.fault().borrow().is_some(), "the node goes on");
}

#[test]
fn the_filter_doubles_up_to_its_limit_and_follows_a_new_limit() {
    let (mut model, state) = Model::new(by_hand());
    let mut ids = Vec::new();
    for (count, bytes) in [(40, 64), (40, 128), (400, 1024), (5000, 4096)] {
        ids.extend(flush_scattered(&mut model, &state, "a", count));
        assert_eq!(filter_bytes(&state), Some(bytes));
    }
    assert_eq!(state.id_filter_max_bytes(), 4096);
    model.close(state);
    for (bytes_max, bytes, passes) in [(1 << 20, 16 << 10, 0..30), (2048, 2048, 150..400)] {
        let mut tuning = by_hand();
        tuning.filter.bytes_max = bytes_max;
        let state = open(&model.root(), tuning, None);
        assert_eq!(filter_bytes(&state), Some(bytes));
        model.post(&state, &counted(&format!("new-{bytes}-"), 0..1000));
        assert!(passes.contains(&scaled::passed_ids(&state)));
        model.post(&state, &ids);
        model.close(state);
    }
}

#[test]
fn the_limit_of_the_filter_is_a_setting() {
    let mut settings = StateOptions::default();
    assert_eq!(Tuning::new(settings).filter.bytes_max, 512 << 20);
    for (bytes, limit) in [(0, 8 << 20), (1 << 30, 1 << 30)] {
        settings.id_filter_bytes = bytes;
        assert_eq!(Tuning::new(settings).filter.bytes_max, limit);
    }
}

/// The stopped thread goes on when this is dropped.
type Stopped = Sender<()>;

/// Stops the next thread that reaches a crash point.
#[derive(Clone, Default)]
struct Stops(Arc<Mutex<BTreeMap<&'static str, Sender<Stopped>>>>);

impl Stops {
    fn hook(&self) -> Option<Hook> {
        let stops = self.clone();
        Some(Arc::new(move |name| {
            let arrived = stops.0.lock().unwrap().remove(name)?;
            let (hold, released) = channel();
            arrived.send(hold).ok()?;
            released.recv().ok().and(None)
        }))
    }

    /// Returns a function that waits for the thread.
    fn at(&self, point: &'static str) -> impl FnOnce() -> Stopped + use<> {
        let (arrived, arrival) = channel();
        self.0.lock().unwrap().insert(point, arrived);
        move || arrival.recv_timeout(Duration::from_secs(60)).expect(point)
    }
}

#[derive(Clone, Copy, Debug)]
enum Occasion {
    Start,
    Doubling,
    Snapshot,
}

#[test]
fn no_id_is_posted_again_while_a_filter_is_built() {
    for occasion in [Occasion::Start, Occasion::Doubling, Occasion::Snapshot] {
        for point in [
            "filter:allocated",
            "filter:begun",
            "filter:scanning",
            "filter:built",
        ] {
            let stops = Stops::default();
            let (mut model, mut state) = Model::with_hook(by_hand(), stops.hook());
            let mut ids = flush_scattered(&mut model, &state, "a", 345);
            ids.extend(flush_scattered(&mut model, &state, &"l".repeat(40), 5));
            assert_eq!(filter_bytes(&state), Some(1024));
            let arrival = stops.at(point);
            let meanwhile = match occasion {
                Occasion::Start => {
                    model.close(state);
                    std::fs::remove_file(model.filter_file()).unwrap();
                    state = open(&model.root(), by_hand(), stops.hook());
                    None
                }
                Occasion::Doubling => {
                    ids.extend(flush_scattered(&mut model, &state, "a", 350));
                    Some(1024)
                }
                Occasion::Snapshot => {
                    let copy = model.dir.path().join("checkpoint");
                    state.checkpoint(&copy).unwrap();
                    state.install_without_filter(&copy).unwrap();
                    None
                }
            };
            let builder = arrival();
            ids.extend(flush_scattered(&mut model, &state, "a", 100));
            model.post(&state, &ids);
            assert_eq!(state.id_filter_bytes().unwrap(), meanwhile);
            drop(builder);
            assert!(filter_bytes(&state) > meanwhile, "{occasion:?} at {point}");
            model.post(&state, &ids);
        }
    }
}

#[test]
fn a_filter_that_is_built_within_an_index_flush_gets_its_ids() {
    for point in [
        "index-flush:noted",
        "index-flush:ids",
        "index-flush:filters",
    ] {
        let stops = Stops::default();
        let (mut model, state) = Model::with_hook(by_hand(), stops.hook());
        let ids = counted("a", 0..100);
        model.post(&state, &ids);
        let arrivals = ["filter:allocated", point].map(|point| stops.at(point));
        std::thread::scope(|scope| {
            scope.spawn(|| state.flush_index().unwrap());
            let [builder, _flush] = arrivals.map(|arrival| arrival());
            drop(builder);
            assert_eq!(filter_bytes(&state), Some(256));
        });
        model.post(&state, &ids);
    }
}

#[test]
fn an_index_flush_that_ends_between_a_look_up_and_its_entry_hides_no_id() {
    let (stops, mut crowded) = (Stops::default(), by_hand());
    crowded.filter.bytes_max = 64;
    let (mut model, state) = Model::with_hook(crowded, stops.hook());
    let old = flush_scattered(&mut model, &state, "a", 1000);
    let recent = counted("b", 0..50);
    model.post(&state, &recent);
    let [flush, apply] = ["index-flush:noted", "apply:looked-up"].map(|point| stops.at(point));
    std::thread::scope(|scope| {
        let seal = scope.spawn(|| state.flush_index().unwrap());
        let flush = flush();
        scope.spawn(|| model.post(&state, &[&recent, &old[..1]].concat()));
        let _apply = apply();
        assert!(
            present::transfer(&state.view(), &old[0]).is_some(),
            "readers go on"
        );
        drop(flush);
        seal.join().unwrap();
    });
    model.close(state);
}

#[test]
fn repeated_archived_ids_are_read_before_the_state_is_locked() {
    let hook: Hook = Arc::new(|point| {
        if point == "apply:looked-up" {
            ROWS_READ.set(0);
        }
        None
    });
    let (mut model, state) = Model::with_hook(by_hand(), Some(hook));
    model.upgrade(&state);
    let ids = flush_scattered(&mut model, &state, "a", 2000);
    let last = state.view().index();
    model.apply(&state, &[Command::Truncation { last }]);
    archive_all(&state).unwrap();
    assert_eq!(state.core().floor(), last);
    model.post(&state, &ids);
    assert!(ROWS_READ.get() < 5, "{} rows", ROWS_READ.get());
}

#[test]
fn a_stop_while_the_filter_is_built_is_no_fault() {
    let (mut model, state) = Model::new(by_hand());
    flush_scattered(&mut model, &state, "a", 100);
    model.close(state);
    std::fs::remove_file(model.filter_file()).unwrap();
    let stops = Stops::default();
    let arrival = stops.at("filter:begun");
    let state = open(&model.root(), by_hand(), stops.hook());
    let builder = arrival();
    state.close().unwrap();
    state.core().halt();
    drop(builder);
    assert_eq!(filter_bytes(&state), None);
    assert!(state.fault().borrow().is_none());
}

#[test]
fn long_ids_keep_their_order_from_cluster_version_6_on_and_hashed_ones_stay_known() {
    let (mut model, state) = Model::new(by_hand());
    let ids = counted(&"long-".repeat(24), 0..200);
    model.post(&state, &ids[..50]);
    state.flush_index().unwrap();
    // One index flush has both forms of keys.
    model.post(&state, &ids[50..100]);
    model.upgrade(&state);
    model.post(&state, &ids);
    state.flush_index().unwrap();
    let whole =
        |(key, _): Row<'_>| (!is_digest(key)).then(|| String::from_utf8(key.to_vec()).unwrap());
    let keys = state
        .core()
        .db
        .first_rows(Table::Ids, Range::default(), 999, whole);
    assert_eq!(keys.unwrap(), ids[100..]);
    model.post(&state, &ids);
    model.close(state);
    let state = open(&model.root(), by_hand(), None);
    assert!(filter_bytes(&state).is_some());
    model.post(&state, &ids[99..101]);
    model.post(&state, &ids);
    model.close(state);
}

#[test]
fn an_index_flush_empties_the_table_filter() {
    let (mut model, state) = Model::new(by_hand());
    flush_scattered(&mut model, &state, "a", 3);
    let core = state.core();
    let mut stamp: Indexed = meta::get(&core.db).unwrap().unwrap();
    stamp.filter.segments_full = 1;
    let mut batch = core.db.batch();
    batch.put(Table::Filter, b"s\0\0\0\0\0\0\0\0", &[0xff; 32]);
    meta::put(&mut batch, &stamp);
    core.db.write(batch).unwrap();
    drop(core);
    model.close(state);
    let state = open(&model.root(), by_hand(), None);
    let is_empty = || state.core().db.all(Table::Filter).next().unwrap().is_none();
    assert!(!is_empty());
    flush_scattered(&mut model, &state, "a", 3);
    assert!(is_empty());
}
