//! A crash at every point, losing or keeping what was not flushed.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use quorate_machine::since;
use quorate_machine::{AccountRef, Command, entry, testing};

use super::archiving::{archive_all, open_part, small, with_truncations};
use super::workload::Workload;
use super::{memory, open, tuning, unsynced_dir, upto};
use crate::LogEntry;
use crate::state::core::{Core, Crash, Hook};
use crate::state::db::Table;
use crate::state::handle::State;
use crate::state::options::Tuning;
use crate::testing::commands;

/// Applies `entries` beyond what is applied, a few at a time, with a flush now and then. Ends early when the state stops.
fn drive(state: &State, entries: &[LogEntry]) {
    let done = state.applied().log_id.map_or(0, |id| id.index + 1);
    let rest = &entries[upto(entries, done).len() - usize::from(done < entries.len() as u64)..];
    for (round, some) in rest.chunks(3).enumerate() {
        let applied = state.apply(some).and_then(|_| archive_all(state));
        if applied.is_err() || (round % 5 == 4 && state.flush().is_err()) {
            return;
        }
    }
    let _ = state.flush_index();
}

/// A hook that crashes at the `at`-th point whose name begins with `prefix`, and notes the names of these points up to there.
pub(super) fn crash_at(
    at: u64,
    crash: Crash,
    prefix: &'static str,
    names: &Arc<Mutex<Vec<&'static str>>>,
) -> Hook {
    let (passed, names) = (AtomicU64::new(0), Arc::clone(names));
    Arc::new(move |name| {
        name.strip_prefix(prefix)?;
        names.lock().unwrap().push(name);
        (passed.fetch_add(1, Ordering::SeqCst) == at).then_some(crash)
    })
}

/// Crashes at every point of a run whose name begins with `prefix`, one run each. A plain
/// `cargo test` takes only every fifth point, and the complete test run all of them.
fn crash_everywhere(
    entries: &[LogEntry],
    tuning: Tuning,
    crash: Crash,
    prefix: &'static str,
    wanted: &[&str],
) {
    let last = memory(entries).dump();
    let mut seen = std::collections::BTreeSet::new();
    let is_sample = cfg!(debug_assertions) && std::env::var_os("QUORATE_ALL_CRASHES").is_none();
    for at in (0..).step_by(if is_sample { 5 } else { 1 }) {
        let dir = unsynced_dir();
        let root = dir.path().join("state");
        let names = Arc::default();
        let state = open(&root, tuning, Some(crash_at(at, crash, prefix, &names)));
        drive(&state, entries);
        drop(state);
        let names = names.lock().unwrap().clone();
        let crashed = names.get(usize::try_from(at).unwrap()).copied();
        check_restart(
            &root,
            tuning,
            entries,
            &last,
            &format!("{crash:?} at point {at}, {crashed:?} of {names:?}"),
        );
        seen.extend(names);
        if crashed.is_none() {
            break;
        }
    }
    for name in wanted {
        assert!(
            seen.contains(name),
            "the run never came by {name}: {seen:?}"
        );
    }
}

/// That a state on the disk is one the entries lead to, and that the rest of them leads on from it.
pub(super) fn check_restart(
    root: &Path,
    tuning: Tuning,
    entries: &[LogEntry],
    last: &str,
    what: &str,
) {
    let report = State::verify(root).unwrap();
    assert_eq!(report.problems, [""; 0], "{what}");
    let state = open(root, tuning, None);
    let applied = state.applied().log_id.map(|id| id.index);
    assert_eq!(report.applied.map(|id| id.index), applied, "{what}");
    let is_raised = applied.is_some_and(|applied| applied >= 9);
    let cluster_version = match is_raised {
        true => entry::CLUSTER_VERSION,
        false => since::FIRST,
    };
    assert_eq!(state.cluster_version(), cluster_version, "{what}");
    let expected = memory(applied.map_or(&[], |applied| upto(entries, applied)));
    assert_eq!(
        state.dump().unwrap(),
        open_part(&expected.dump(), &state),
        "{what}: after the restart"
    );
    drive(&state, entries);
    assert_eq!(
        state.dump().unwrap(),
        open_part(last, &state),
        "{what}: after the rest"
    );
    state.close().unwrap();
    drop(state);
    assert_eq!(
        State::verify(root).unwrap().problems,
        [""; 0],
        "{what}: after the rest"
    );
}

const APPLY: [&str; 3] = ["apply:decided", "apply:written", "flush"];
const INDEX_FLUSH: [&str; 10] = [
    "index-flush:begin",
    "index-flush:noted",
    "index-flush:ids",
    "index-flush:history",
    "index-flush:holds",
    "balances:copied",
    "balances:written",
    "index-flush:filters",
    "index-flush:stamped",
    "index-flush:published",
];

#[test]
fn a_crash_at_any_point_leaves_a_state_to_go_on_from() {
    let points = [
        &APPLY[..],
        &INDEX_FLUSH,
        &[
            "index-flush:rows",
            "filter:begun",
            "filter:built",
            "filter:storing",
            "filter:stored",
        ],
    ]
    .concat();
    for crash in [Crash::Lose, Crash::Keep] {
        crash_everywhere(
            &Workload::new(11).entries(42),
            tuning(false),
            crash,
            "",
            &points,
        );
    }
}

#[test]
fn a_crash_amid_ingested_index_flushes_leaves_a_state_to_go_on_from() {
    let points = [&APPLY[..], &INDEX_FLUSH, &["index-flush:flushed"]].concat();
    for crash in [Crash::Lose, Crash::Keep] {
        crash_everywhere(
            &Workload::new(11).entries(42),
            tuning(true),
            crash,
            "",
            &points,
        );
    }
}

#[test]
fn a_crash_amid_the_flush_of_holds_leaves_a_state_to_go_on_from() {
    let entries = Workload::for_holds(5).entries(30);
    for (ingest, crash, point) in [
        (true, Crash::Lose, "index-flush:holds"),
        (false, Crash::Keep, "index-flush:holds"),
        (true, Crash::Keep, "holds:built"),
        (true, Crash::Keep, "pending:copied"),
        (true, Crash::Keep, "index-flush:filters"),
    ] {
        crash_everywhere(&entries, tuning(ingest), crash, point, &[point]);
    }
}

#[test]
fn a_crash_while_the_journal_is_archived_leaves_a_state_to_go_on_from() {
    let points = [
        "close:file",
        "close:rows",
        "close:floor",
        "close:flushed",
        "close:dropped",
    ];
    for (ingest, crash) in [(true, Crash::Lose), (false, Crash::Keep)] {
        let tuning = Tuning {
            index_flush_journal_bytes: u64::MAX,
            ..small(ingest)
        };
        crash_everywhere(&with_truncations(11, 24), tuning, crash, "close:", &points);
    }
}

#[test]
fn a_file_to_ingest_that_a_crash_left_is_not_written_to() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let entries = Workload::new(11).entries(42);
    let index_flushes = AtomicU64::new(0);
    // The second index flush has ingested what it had to, and is done again.
    let hook: Hook = Arc::new(move |name| {
        let passes =
            index_flushes.fetch_add(u64::from(name == "index-flush:history"), Ordering::SeqCst);
        (name == "index-flush:history" && passes == 1).then_some(Crash::Keep)
    });
    let state = open(&root, tuning(true), Some(hook));
    drive(&state, &entries);
    let live = state.core().db.live().unwrap();
    drop(state);
    let database = root.join("state-0");
    let mut tables = Vec::new();
    for table in [Table::Ids, Table::History] {
        let file = live.iter().find(|file| file.table == table).unwrap();
        let (table_file, kept) = (database.join(&file.file), dir.path().join(table.name()));
        // A power cut before the second name was taken away for good.
        let left = database.join(format!("{}.ingest", table.name()));
        std::fs::hard_link(&table_file, left).unwrap();
        std::fs::hard_link(&table_file, &kept).unwrap();
        tables.push((std::fs::read(&kept).unwrap(), kept));
    }
    let unused = database.join("ids-99.ingest");
    std::fs::write(&unused, "no later file has this name").unwrap();
    let last = memory(&entries).dump();
    check_restart(&root, tuning(true), &entries, &last, "after the crash");
    assert!(!unused.exists());
    for (bytes, path) in tables {
        assert!(std::fs::read(&path).unwrap() == bytes, "it was written to");
    }
}

#[test]
fn a_start_derives_no_more_again_than_one_index_flush() {
    for ingest in [false, true] {
        let tuning = Tuning {
            balances_every: 1,
            ..tuning(ingest)
        };
        let entries = Workload::new(13).entries(90);
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("state");
        let (mut most_rolled, mut largest) = (0, 0);
        for some in entries.chunks(6) {
            let state = open(&root, tuning, None);
            let before = state.stats();
            most_rolled = most_rolled.max(before.rolled_bytes);
            state.apply(some).unwrap();
            largest = largest.max(state.stats().journal_bytes);
            // An index flush that is under way is finished; what comes after it is not indexed.
            // Then all is lost but what was flushed.
            state.close().unwrap();
        }
        // The journal counts once it is in the tables, so the last results in memory come on top.
        let held = tuning.overlay_bytes_max as u64;
        assert!(
            most_rolled > 0 && most_rolled < tuning.index_flush_journal_bytes + largest + held,
            "{most_rolled}, {largest}"
        );
    }
}

#[test]
fn a_flush_is_over_when_everything_written_before_is_on_the_disk() {
    // Tables that are flushed at different rates number their memory tables differently, which is when RocksDB's own wait ends
    // too early: see `Db::flush`.
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let entries = Workload::new(17).entries(120);
    for some in entries.chunks(2) {
        let state = open(&root, tuning(true), None);
        for entry in some {
            state.apply(std::slice::from_ref(entry)).unwrap();
            let flushing = {
                let state = state.clone();
                std::thread::spawn(move || state.flush().unwrap())
            };
            assert_eq!(state.flush().unwrap(), Some(entry.id));
            flushing.join().unwrap();
        }
        drop(state);
        let state = open(&root, tuning(true), None);
        assert_eq!(state.applied().log_id, some.last().map(|entry| entry.id));
    }
}

/// What two threads tell each other at crash points.
#[derive(Default)]
struct Meeting {
    reached: Mutex<std::collections::BTreeSet<&'static str>>,
    more: std::sync::Condvar,
}

impl Meeting {
    fn reach(&self, name: &'static str) {
        self.reached.lock().unwrap().insert(name);
        self.more.notify_all();
    }

    fn is_reached(&self, name: &'static str) -> bool {
        self.reached.lock().unwrap().contains(name)
    }

    /// Waits until one of `names` is reached.
    fn wait(&self, names: &[&'static str]) {
        let reached = self.reached.lock().unwrap();
        let long = std::time::Duration::from_secs(60);
        let missing = |reached: &mut std::collections::BTreeSet<&'static str>| {
            !names.iter().any(|name| reached.contains(name))
        };
        let waited = self.more.wait_timeout_while(reached, long, missing);
        assert!(!waited.unwrap().1.timed_out(), "waited in vain: {names:?}");
    }
}

/// Entry `index`: one transfer between two accounts.
pub(crate) fn transfer(index: u64, debit: u64, credit: u64) -> LogEntry {
    let id = format!("by-hand-{index}");
    let (debit, credit) = (AccountRef::Number(debit), AccountRef::Number(credit));
    let transfer = testing::transfer(&id, debit, credit, 1);
    commands(index, &[Command::Transfers(vec![transfer])])
}

#[test]
fn a_page_of_balances_is_never_on_the_disk_before_the_journal_it_reflects() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let mut tuning = tuning(false);
    (tuning.balances_every, tuning.index_flush_journal_bytes) = (1, u64::MAX);
    // Every entry is written at once, so that the index flush meets one that is being written.
    tuning.overlay_bytes_max = 0;
    // Each pair of accounts is in one ledger, as the setup has it. The last entry changes a balance on the page that is copied
    // which no entry before it would set right again.
    let mut entries = Workload::new(19).entries(3);
    entries.extend([transfer(3, 1, 3), transfer(4, 1, 3), transfer(5, 5, 7)]);
    let (indexed, rest) = entries.split_at(4);
    let (before, after) = rest.split_at(1);
    let meeting = Arc::new(Meeting::default());
    // Set once an index flush is finished: before that no page counts.
    let crashing = Arc::new(OnceLock::<Weak<Core>>::new());
    let hook: Hook = {
        let (meeting, crashing) = (Arc::clone(&meeting), Arc::clone(&crashing));
        Arc::new(move |name| {
            let core = crashing.get().and_then(Weak::upgrade)?;
            meeting.reach(name);
            match name {
                // The index flush waits until more was applied in memory, and copies that.
                "index-flush:history" => meeting.wait(&["late apply:decided"]),
                // That is written once the copy waits for it; or never, if the copy was written and got to the disk without.
                "apply:decided" if meeting.is_reached("index-flush:begin") => {
                    meeting.reach("late apply:decided");
                    meeting.wait(&["wait", "balances:written"]);
                    while !meeting.is_reached("wait") && core.point("probe").is_ok() {
                        std::thread::yield_now();
                    }
                }
                "balances:written" => return Some(Crash::Keep),
                _ => {}
            }
            None
        })
    };
    let state = open(&root, tuning, Some(hook));
    state.apply(indexed).unwrap();
    state.flush_index().unwrap();
    crashing.set(Arc::downgrade(&state.core())).unwrap();
    state.apply(before).unwrap();
    let indexing = {
        let state = state.clone();
        std::thread::spawn(move || state.flush_index())
    };
    meeting.wait(&["index-flush:history"]);
    let _ = state.apply(after);
    let crashed = indexing.join().unwrap().expect_err("it crashed");
    assert!(crashed.to_string().contains("stopped at"), "{crashed:?}");
    drop(state);
    check_restart(
        &root,
        tuning,
        &entries,
        &memory(&entries).dump(),
        "after the crash",
    );
}

#[test]
fn a_flush_promises_only_what_was_written_before_it() {
    for seed in 0..12 {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("state");
        let mut tuning = tuning(false);
        tuning.index_flush_journal_bytes = u64::MAX;
        let entries = Workload::new(seed).entries(400);
        let state = open(&root, tuning, None);
        let enough = Arc::new(AtomicBool::new(false));
        let applying = {
            let (state, enough) = (state.clone(), Arc::clone(&enough));
            std::thread::spawn(move || {
                let mut parts = entries.chunks(20);
                while let Some(some) = parts.next().filter(|_| !enough.load(Ordering::SeqCst)) {
                    state.apply(some).unwrap();
                }
            })
        };
        // While entries are decided in memory, and written after the flush has begun.
        let durable = loop {
            let durable = state.flush().unwrap();
            if durable.is_some_and(|id| id.index > 20) {
                break durable;
            }
        };
        assert_eq!(state.durable(), durable);
        enough.store(true, Ordering::SeqCst);
        applying.join().unwrap();
        drop(state);
        let applied = open(&root, tuning, None).applied().log_id;
        assert!(
            applied >= durable,
            "seed {seed}: {applied:?}, though {durable:?} was durable"
        );
    }
}

#[test]
fn index_flushes_of_several_callers_take_turns() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let entries = Workload::new(1).entries(20);
    state.apply(&entries).unwrap();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| (0..200).for_each(|_| state.flush_index().unwrap()));
        }
    });
    assert_eq!(state.dump().unwrap(), memory(&entries).dump());
}
