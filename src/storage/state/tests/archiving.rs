//! A state that archives its journal and has few accounts in memory, against the machine's memory,
//! which forgets nothing.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use quorate_machine::testing::{delete, put};
use quorate_machine::{Command, Fault, Memory, Record, Retention, Store as _, entry};

use super::present;
use super::workload::Workload;
use super::{memory, open, reads, tuning, unsynced_dir};
use crate::export::line;
use crate::state::StateChange;
use crate::state::core::Hook;
use crate::state::db::Table;
use crate::state::db::layout::journal_key;
use crate::state::options::Tuning;
use crate::state::{PeriodFiles, ReadFault, State};
use crate::{Kind, LogEntry, LogId, snapshot};

const HOUR_NS: u64 = 3_600_000_000_000;

/// Returns settings with room for five accounts.
pub(super) fn small(ingest: bool) -> Tuning {
    Tuning {
        accounts_bytes: 5 * 64,
        ..tuning(ingest)
    }
}

pub(super) fn with_truncations(seed: u64, count: u64) -> Vec<LogEntry> {
    let mut workload = Workload::new(seed);
    workload.has_truncations = true;
    workload.entries(count)
}

/// Archives the entries up to the last truncation.
pub(super) fn archive_all(state: &State) -> Result<(), Fault> {
    while state.view().retention()?.pending.is_some() {
        if !state.archive_next(&|| true)? {
            state.engine().flusher.join()?;
        }
    }
    Ok(())
}

/// Returns the dump of a memory without the records that `state` has archived.
pub(super) fn open_part(dump: &str, state: &State) -> String {
    let floor = state.core().floor();
    let is_archived = |line: &&str| {
        let index = line
            .strip_prefix("record ")
            .and_then(|rest| rest.split_once('.'));
        index.is_some_and(|(index, _)| index.parse::<u64>().unwrap() <= floor)
    };
    dump.split_inclusive('\n')
        .filter(|line| !is_archived(line))
        .collect()
}

/// Applies `entries` one by one, archives up to each truncation, and compares the replies. Calls
/// `after` after each entry.
fn run(state: &State, entries: &[LogEntry], after: impl Fn()) -> Memory {
    let mut memory = Memory::new();
    for entry in entries {
        let replies = state.apply(std::slice::from_ref(entry)).unwrap().remove(0);
        if entry.kind == Kind::Commands {
            let wanted = memory
                .apply_in_term(entry.id.term, entry.id.index, &entry.body)
                .unwrap()
                .replies;
            assert_eq!(replies, wanted, "entry {}", entry.id.index);
        }
        archive_all(state).unwrap();
        after();
    }
    assert_eq!(state.applied().digest, memory.digest());
    memory
}

/// Returns a state in `dir` after a workload with truncations, and the memory after the same
/// entries.
fn archived(dir: &Path, seed: u64, ingest: bool) -> (State, Memory) {
    let state = open(&dir.join("state"), small(ingest), None);
    let memory = run(&state, &with_truncations(seed, 90), || ());
    assert!(state.view().periods().len() > 5);
    (state, memory)
}

/// `QUORATE_CASES` sets the number of workloads, for a long run.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("QUORATE_CASES").map_or(2, |count| count.parse().unwrap())
}

#[test]
fn archiving_changes_no_reply_and_no_read() {
    for seed in seeds() {
        let (dir, ingest) = (unsynced_dir(), seed % 2 == 0);
        let (state, memory) = archived(dir.path(), seed, ingest);
        assert!(!state.core().read().unwrap().accounts.is_complete());
        reads::check(&state, &memory);
        state.close().unwrap();
        drop(state);
        let root = dir.path().join("state");
        let report = State::verify(&root).unwrap();
        assert_eq!(
            (&report.problems[..], &report.missing[..]),
            (&[][..], &[][..])
        );
        assert_eq!(report.digest, memory.digest());
        let summary = State::summarize(&State::first_dir(&root)).unwrap();
        assert_eq!(summary, report.summary());
        let state = open(&root, small(ingest), None);
        assert_eq!(state.dump().unwrap(), open_part(&memory.dump(), &state));
        reads::check(&state, &memory);
    }
}

#[test]
fn archived_holds_are_adjusted_and_captured_as_in_memory() {
    for seed in seeds() {
        let mut workload = Workload::for_holds(seed);
        (workload.has_truncations, workload.batch_max) = (true, 8);
        let (dir, tuning) = (unsynced_dir(), small(seed % 2 == 0));
        let root = dir.path().join("state");
        let state = open(&root, tuning, None);
        let memory = run(&state, &workload.entries(70), || ());
        state.close().unwrap();
        drop(state);
        assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
        let state = open(&root, tuning, None);
        assert_eq!(state.dump().unwrap(), open_part(&memory.dump(), &state));
        reads::check(&state, &memory);
    }
}

#[test]
fn credit_limits_and_sweeps_survive_archiving_and_a_restart() {
    let mut workload = Workload::new(1);
    (workload.has_truncations, workload.has_credit) = (true, true);
    let dir = unsynced_dir();
    let root = dir.path().join("state");
    let state = open(&root, small(false), None);
    let mut memory = run(&state, &workload.entries(90), || ());
    state.close().unwrap();
    drop(state);
    assert_eq!(State::verify(&root).unwrap().problems, Vec::<String>::new());
    let state = open(&root, small(false), None);
    assert_eq!(state.dump().unwrap(), open_part(&memory.dump(), &state));
    reads::check(&state, &memory);

    let (view, mut limits) = (state.view(), BTreeMap::new());
    for (at, bytes) in memory.journal() {
        if let Record::CreditLimit(new) = Record::decode(bytes).unwrap()
            && !new.is_new
        {
            limits.insert(new.account, new.credit_limit);
            let feed = present::read(&view, |reading| {
                reading.changes_of_ledgers(at.index - 1, None)
            })
            .0
            .value;
            let event = feed.iter().find(|(position, _)| *position == at);
            assert!(
                matches!(event, Some((_, StateChange::AccountChanged(_)))),
                "{at}"
            );
        }
    }
    assert!(!limits.is_empty());
    for (number, limit) in limits {
        let id = memory.account_id(number).unwrap();
        let account = view.read(None, |reading| reading.account(&id));
        assert_eq!(account.unwrap().value.unwrap().credit_limit, Some(limit));
    }
}

#[test]
fn no_reply_needs_a_period_file() {
    for seed in seeds() {
        let dir = unsynced_dir();
        let (root, periods) = (dir.path().join("state"), dir.path().join("periods"));
        let state = open(&root, small(seed % 2 == 0), None);
        let delete = || drop(fs::remove_dir_all(&periods));
        let memory = run(&state, &with_truncations(seed, 150), delete);
        let (view, mut archived) = (state.view(), 0);
        for (at, bytes) in memory.journal() {
            let record = Record::decode(bytes).unwrap();
            let Some(wanted) = record.transfer() else {
                continue;
            };
            let row = present::transfer(&view, wanted.id).unwrap();
            assert_eq!(
                (
                    &row.id[..],
                    row.position,
                    row.amount,
                    row.code,
                    row.refusal,
                    row.linked
                ),
                (
                    wanted.id,
                    at,
                    wanted.amount,
                    wanted.code,
                    wanted.refusal,
                    wanted.linked
                )
            );
            assert_eq!(row.archived.is_some(), at.index <= view.core.floor());
            let is_lost = row.archived.is_some() && !row.is_changed && !wanted.metadata.is_empty();
            assert_eq!(row.lacks_metadata, is_lost);
            archived += u32::from(row.archived.is_some());
        }
        assert!(archived > 100, "{archived}");
        let count = view.periods().len();
        state.close().unwrap();
        drop((state, view));
        let report = State::verify(&root).unwrap();
        assert_eq!(
            (&report.problems[..], report.missing.len()),
            (&[][..], count)
        );
        assert_eq!(
            State::summarize(&State::first_dir(&root)).unwrap(),
            report.summary()
        );
    }
}

#[test]
fn files_have_the_same_bytes_on_every_node_and_are_found_where_they_were_moved() {
    let (one, other, archive) = (unsynced_dir(), unsynced_dir(), unsynced_dir());
    let ((state, memory), (twin, _)) = (
        archived(one.path(), 3, true),
        archived(other.path(), 3, false),
    );
    let periods = state.view().periods();
    assert_eq!(periods, twin.view().periods());
    for period in periods.iter().step_by(2) {
        let path = state.view().period_path(period).unwrap();
        assert_eq!(blake3::hash(&fs::read(&path).unwrap()), period.hash);
        fs::rename(&path, archive.path().join(path.file_name().unwrap())).unwrap();
    }
    let folders = vec![archive.path().to_owned()];
    state.look_in(folders.clone());
    reads::check(&state, &memory);
    state.close().unwrap();
    drop(state);
    let root = one.path().join("state");
    for (folders, missing) in [(&folders[..], 0), (&[], periods.len().div_ceil(2))] {
        let report = State::verify_with(&root, folders).unwrap();
        assert_eq!(
            (&report.problems[..], report.missing.len()),
            (&[][..], missing)
        );
    }
}

#[test]
fn a_file_that_cannot_be_opened_is_not_taken_for_a_missing_one() {
    let dir = unsynced_dir();
    let (state, memory) = archived(dir.path(), 3, true);
    let period = state.view().periods()[0];
    let path = state.view().period_path(&period).unwrap();
    let records = memory.journal();
    let mut records = records.map(|(_, bytes)| Record::decode(bytes).unwrap());
    let id = records.find_map(|record| record.transfer().map(|transfer| transfer.id));
    let read = || {
        state
            .view()
            .read(None, |reading| reading.transfer(id.unwrap()))
    };
    let moved = dir.path().join(period.name().replace('/', "-"));
    fs::rename(&path, &moved).unwrap();
    assert!(read().unwrap().value.unwrap().archived.is_some());
    // A link to itself gives an error that says nothing about the file, even to root.
    std::os::unix::fs::symlink(&path, &path).unwrap();
    for fault in [
        read().unwrap_err(),
        state.view().find_period(&period).unwrap_err(),
    ] {
        assert!(
            matches!(&fault, ReadFault::Unavailable(file, _) if **file == period.archived()),
            "{fault}"
        );
    }
    assert!(state.fault().borrow().is_none());
    fs::rename(moved, path).unwrap();
    assert!(read().unwrap().value.unwrap().archived.is_none());
}

#[test]
fn a_changed_or_exchanged_file_is_named_and_never_read() {
    let (dir, other) = (unsynced_dir(), unsynced_dir());
    let ((state, memory), (stranger, _)) = (
        archived(dir.path(), 3, true),
        archived(other.path(), 4, true),
    );
    let period = state.view().periods()[0];
    let path = state.view().period_path(&period).unwrap();
    let good = fs::read(&path).unwrap();
    let mut records = memory
        .journal()
        .map(|(_, bytes)| Record::decode(bytes).unwrap());
    let id = records
        .find_map(|record| record.transfer().map(|transfer| transfer.id))
        .unwrap();
    let mut changed = good.clone();
    changed[good
        .windows(id.len())
        .position(|part| part == id.as_bytes())
        .unwrap()] ^= 1;
    let exchanged = fs::read(
        stranger
            .view()
            .period_path(&stranger.view().periods()[0])
            .unwrap(),
    )
    .unwrap();
    state.close().unwrap();
    drop(state);
    let root = dir.path().join("state");
    for wrong in [changed, exchanged] {
        fs::write(&path, wrong).unwrap();
        let problems = State::verify(&root).unwrap().problems;
        let state = open(&root, small(true), None);
        let row = present::transfer(&state.view(), id).unwrap();
        assert_eq!(
            (&row.id[..], row.archived.as_deref()),
            (id, Some(&period.archived()))
        );
        assert!(
            matches!(&problems[..], [only] if only.contains(&period.name())),
            "{problems:?}"
        );
        let found = state.scrub(None, &mut |_| true).unwrap();
        assert!(
            matches!(&found[..], [only] if only.contains(&period.name())),
            "{found:?}"
        );
        assert!(!path.exists() && state.fault().borrow().is_none());
    }
    fs::write(&path, good).unwrap();
    reads::check(&open(&root, small(true), None), &memory);
}

#[test]
fn a_checkpoint_brings_its_files_and_takes_none_away() {
    let (dir, other) = (unsynced_dir(), unsynced_dir());
    let (state, memory) = archived(dir.path(), 5, true);
    let periods = state.view().periods();
    let behind = open(&other.path().join("state"), small(true), None);
    run(&behind, &with_truncations(5, 90)[..45], || ());
    // Only the node that is behind has the first file.
    fs::remove_file(state.view().period_path(&periods[0]).unwrap()).unwrap();
    for (name, files) in [("live", PeriodFiles::None), ("whole", PeriodFiles::Local)] {
        state
            .checkpoint_with(&dir.path().join(name), files)
            .unwrap();
        behind.install(&dir.path().join(name)).unwrap();
        let last = behind.view().period_path(periods.last().unwrap());
        assert_eq!(last.is_some(), files == PeriodFiles::Local);
    }
    reads::check(&behind, &memory);
}

#[test]
fn a_state_reports_when_it_has_freed_only_some_files_of_a_truncation() {
    let dir = unsynced_dir();
    let root = Arc::new(Mutex::new(Weak::new()));
    let seen = Arc::new(Mutex::new(BTreeMap::new()));
    let hook: Hook = {
        let (root, seen) = (Arc::clone(&root), Arc::clone(&seen));
        Arc::new(move |point| {
            if point.starts_with("close:") {
                let root = root.lock().upgrade().unwrap();
                seen.lock().insert(point, State { root }.is_freeing_files());
            }
            None
        })
    };
    let state = open(&dir.path().join("state"), small(true), Some(hook));
    *root.lock() = Arc::downgrade(&state.root);
    let is_idle = || assert!(!state.is_freeing_files());
    run(&state, &with_truncations(5, 45), is_idle);
    assert!(!seen.lock()["close:rows"], "a long scan delays no snapshot");
    assert!(seen.lock()["close:dropped"]);
}

/// Returns the entry at `index` with these commands and this log time.
fn at(index: u64, time_ns: u64, commands: &[Command<'_>]) -> LogEntry {
    LogEntry {
        id: LogId {
            index,
            ..LogId::default()
        },
        kind: Kind::Commands,
        body: entry::assemble(commands, time_ns).into(),
    }
}

#[test]
fn a_truncation_is_due_by_age_and_by_size_and_ends_with_a_month() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(true), None);
    // One entry an hour, from 00:00 on the 30th of January.
    let hour = |number: u64| (29 * 24 + number - 1) * HOUR_NS;
    let value = vec![7; 10_000];
    for index in 1..=60 {
        state
            .apply(&[at(index, hour(index), &[put("k", &value)])])
            .unwrap();
    }
    state.flush().unwrap();
    let next = |now_ns, is_disk_low| state.next_truncation(now_ns, HOUR_NS, is_disk_low).unwrap();
    assert_eq!(
        next(hour(48), false),
        None,
        "no entry is twice as old as the window"
    );
    assert_eq!(next(hour(49), false), Some(24));
    assert_eq!(next(hour(100), false), Some(48), "January ends there");
    let set = |index, limits| {
        state
            .apply(&[at(index, hour(60), &[Command::Retention(limits)])])
            .unwrap()
    };
    let mut limits = Retention {
        age_ns: 1000 * HOUR_NS,
        bytes: 205_000,
        ..Retention::default()
    };
    set(61, limits);
    assert!(
        matches!(next(hour(60), false), Some(39..=41)),
        "twenty entries fit"
    );
    assert_eq!(next(hour(60), true), Some(48), "a disk is nearly full");
    limits.age_ns = Retention::FOREVER;
    set(62, limits);
    assert_eq!(next(hour(5000), true), None);
    set(63, Retention::default());
    state
        .apply(&[at(64, hour(61), &[Command::Truncation { last: 63 }])])
        .unwrap();
    assert_eq!(
        next(hour(5000), false),
        None,
        "the last cut is not closed yet"
    );
    archive_all(&state).unwrap();
    assert_eq!(next(hour(5000), false), None, "a cut causes no other one");
}

#[test]
fn entries_without_a_time_are_as_old_as_the_next_one() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(true), None);
    let day = |number: u64| (1000 + number) * 24 * HOUR_NS;
    let next = |now_ns| state.next_truncation(now_ns, HOUR_NS, false).unwrap();
    state
        .apply(&[at(1, 0, &[]), at(2, 0, &[put("k", b"v")])])
        .unwrap();
    assert_eq!(next(day(0)), None);
    state.apply(&[at(3, day(0), &[put("k", b"v")])]).unwrap();
    assert_eq!((next(day(1)), next(day(2))), (None, Some(3)));
}

#[test]
fn the_last_minute_stays_unless_the_log_time_is_ahead() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(true), None);
    let limits = Command::Retention(Retention {
        entries: 100,
        ..Retention::default()
    });
    let entries = [
        at(1, 9 * HOUR_NS, &[limits]),
        at(20_000, HOUR_NS, &[put("k", b"v")]),
    ];
    state.apply(&entries).unwrap();
    let next = |seconds: u64| {
        state
            .next_truncation(seconds * 1_000_000_000, 0, false)
            .unwrap()
    };
    assert_eq!(
        [9 * 3600 + 59, 9 * 3600 + 61, 3600].map(next),
        [None, Some(19_900), Some(19_900)]
    );
}

#[test]
fn only_a_limited_part_of_the_last_minute_stays() {
    let dir = unsynced_dir();
    let tuning = Tuning {
        stays_bytes: 205_000,
        ..small(true)
    };
    let state = open(&dir.path().join("state"), tuning, None);
    let limits = Command::Retention(Retention {
        bytes: 1,
        ..Retention::default()
    });
    state.apply(&[at(1, HOUR_NS, &[limits])]).unwrap();
    let value = vec![7; 10_000];
    for index in 2..=60 {
        let entry = at(index, HOUR_NS, &[put("k", &value)]);
        state.apply(&[entry]).unwrap();
    }
    state.flush().unwrap();
    for is_disk_low in [false, true] {
        let next = state
            .next_truncation(HOUR_NS, HOUR_NS, is_disk_low)
            .unwrap();
        assert!(
            matches!(next, Some(39..=41)),
            "twenty entries fit: {next:?}"
        );
    }
}

#[test]
fn a_journal_that_lacks_an_entry_is_not_archived() {
    // The large values leave marks, and a start forgets them.
    for (bytes, restarts) in [(1, false), (300_000, false), (300_000, true)] {
        let dir = unsynced_dir();
        let tuning = Tuning {
            index_flush_journal_bytes: 64 << 20,
            ..small(true)
        };
        let (root, value) = (dir.path().join("state"), vec![7; bytes]);
        let mut state = open(&root, tuning, None);
        for index in 1..=50 {
            let command = match index {
                48 => Command::Truncation { last: 5 },
                49 => Command::Truncation { last: 20 },
                _ => put("k", &value),
            };
            state.apply(&[at(index, index, &[command])]).unwrap();
        }
        state.flush_index().unwrap();
        if restarts {
            state.close().unwrap();
            drop(state);
            state = open(&root, tuning, None);
        }
        assert!(state.archive_next(&|| true).unwrap());
        let core = state.core();
        assert_eq!(core.catalog.mark_from(0).is_none(), bytes == 1);
        let mut batch = core.db.batch();
        batch.delete(Table::Journal, &journal_key(10, 0));
        core.db.write(batch).unwrap();
        let fault = state.archive_next(&|| true).unwrap_err();
        assert!(
            matches!(fault, Fault::Corrupt(_)) && fault.to_string().contains("missing"),
            "{fault}"
        );
        assert_eq!(core.floor(), 5);
    }
}

#[test]
fn a_snapshot_knows_the_right_hash_of_a_damaged_file() {
    let dir = unsynced_dir();
    let (state, _) = archived(dir.path(), 5, true);
    let paths = [0, 1].map(|place| {
        state
            .view()
            .period_path(&state.view().periods()[place])
            .unwrap()
    });
    let mut changed = fs::read(&paths[0]).unwrap();
    changed[70] ^= 1;
    fs::write(&paths[0], changed).unwrap();
    fs::write(&paths[1], "half a copy").unwrap();
    let to = dir.path().join("snapshot");
    let manifest = snapshot::make(|at| state.checkpoint(at), &to, None, None).unwrap();
    assert!(manifest.find("000002.ledger").is_none());
    let error = snapshot::verify(&to, &manifest).unwrap_err().to_string();
    assert!(error.contains("000001.ledger"), "{error}");
    // The operator moves both files away, but the snapshot still has one of them.
    paths.iter().for_each(|path| fs::remove_file(path).unwrap());
    let found = state.scrub(Some((&to, &manifest)), &mut |_| true).unwrap();
    assert!(
        matches!(&found[..], [only] if only.contains("000001.ledger")),
        "{found:?}"
    );
}

#[test]
fn a_snapshot_may_be_removed_while_it_is_scrubbed() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(true), None);
    state.apply(&[at(1, 1, &[put("k", b"v")])]).unwrap();
    let to = dir.path().join("snapshot");
    let manifest = snapshot::make(|at| state.checkpoint(at), &to, None, None).unwrap();
    let mut remove = |_| snapshot::is_removed(&to) || snapshot::remove(&to).is_ok();
    let found = state.scrub(Some((&to, &manifest)), &mut remove).unwrap();
    assert_eq!((found, to.exists()), (Vec::new(), false));
}

#[test]
fn archiving_waits_for_the_index_flush() {
    let (dir, gate) = (unsynced_dir(), Arc::new(Mutex::new(())));
    let (waits, held) = (Arc::clone(&gate), gate.lock());
    let hook: Hook = Arc::new(move |name| {
        drop((name == "index-flush:history").then(|| waits.lock()));
        None
    });
    let state = open(&dir.path().join("state"), small(true), Some(hook));
    let entries = [
        at(1, 1, &[put("k", b"v")]),
        at(2, 2, &[Command::Truncation { last: 1 }]),
    ];
    state.apply(&entries).unwrap();
    let is_archived = state.archive_next(&|| true).unwrap();
    drop(held);
    archive_all(&state).unwrap();
    assert_eq!((is_archived, state.core().floor()), (false, 1));
}

/// Returns a state whose journal has large values of a deleted key, and a truncation after them.
fn with_old_values(dir: &Path) -> State {
    let state = open(&dir.join("state"), small(true), None);
    let value = vec![7; 100_000];
    for index in 1..=40 {
        state
            .apply(&[at(index, index, &[put("k", &value)])])
            .unwrap();
        state.flush().unwrap();
    }
    let last = [
        at(41, 41, &[delete("k")]),
        at(42, 42, &[Command::Truncation { last: 41 }]),
    ];
    state.apply(&last).unwrap();
    state
}

/// Returns the files of the journal with their sizes, once all compactions have ended.
fn journal_files(state: &State) -> BTreeMap<String, usize> {
    state.settle().unwrap();
    let files = state.core().db.live().unwrap().into_iter();
    let files = files.filter(|file| file.table == Table::Journal);
    files.map(|file| (file.file, file.bytes)).collect()
}

#[test]
fn old_values_leave_the_disk() {
    let dir = unsynced_dir();
    let state = with_old_values(dir.path());
    archive_all(&state).unwrap();
    state.settle().unwrap();
    let tables = state.table_bytes().unwrap();
    assert!(matches!(tables[0], ("journal", 1..10_000)), "{tables:?}");
    assert!(!dir.path().join("periods").exists(), "keys need no file");
}

#[test]
fn old_values_that_a_reader_has_kept_leave_the_disk_after_its_end() {
    let dir = unsynced_dir();
    let state = with_old_values(dir.path());
    let core = state.core();
    // These deletions span all files, so that the compaction merges them. The result has retained entries, and cannot be dropped whole.
    state.flush().unwrap();
    let mut batch = core.db.batch();
    batch.delete(Table::Journal, &journal_key(0, 0));
    batch.delete(Table::Journal, &journal_key(u64::MAX, 0));
    core.db.write(batch).unwrap();
    core.db.flush().unwrap();
    core.db.compact(Table::Journal, &journal_key(u64::MAX, 1));
    let sweep = || {
        state.engine().archiver.end_rewrite_pause();
        state.archive_next(&|| true).unwrap();
        journal_files(&state)
    };

    let reader = core.db.snapshot();
    archive_all(&state).unwrap();
    let kept = journal_files(&state);
    assert!(kept.values().sum::<usize>() > 1_000_000, "{kept:?}");
    assert_eq!(sweep(), kept, "a rewrite beside the reader frees nothing");
    drop(reader);
    let left = sweep();
    assert!(left.values().sum::<usize>() < 10_000, "{left:?}");
    assert_eq!(sweep(), left);
}

#[test]
fn a_read_for_the_metrics_rewrites_no_file_of_the_journal() {
    let dir = unsynced_dir();
    let state = with_old_values(dir.path());
    let before = journal_files(&state);
    assert!(before.len() > 10, "{before:?}");
    state.view().lease_count().unwrap();
    assert_eq!(journal_files(&state), before);
}

#[test]
fn a_rewrite_of_the_journal_waits_for_its_pause_and_is_not_forgotten() {
    let dir = unsynced_dir();
    let tuning = Tuning {
        rewrite_pause: std::time::Duration::MAX,
        ..small(true)
    };
    let state = open(&dir.path().join("state"), tuning, None);
    let core = state.core();
    let is_there = |index| {
        let row = core.db.get(Table::Journal, &journal_key(index, 0));
        row.unwrap().is_some()
    };
    for last in [1, 3] {
        let entries = [
            at(last, last, &[put("k", b"v")]),
            at(last + 1, last + 1, &[Command::Truncation { last }]),
        ];
        state.apply(&entries).unwrap();
        archive_all(&state).unwrap();
    }
    assert_eq!([1, 3].map(is_there), [false, true]);
    state.engine().archiver.end_rewrite_pause();
    assert!(!state.archive_next(&|| true).unwrap());
    assert_eq!([3, 4].map(is_there), [false, true]);
}

#[test]
fn lines_from_records_alone_never_contradict_those_from_the_state() {
    let (mut memory, mut told) = (Memory::new(), 0);
    for entry in with_truncations(6, 300)
        .iter()
        .filter(|entry| entry.kind == Kind::Commands)
    {
        let exact = line::apply(&mut memory, entry).unwrap();
        let records = memory
            .journal()
            .filter(|(at, _)| at.index == entry.id.index);
        let records: Vec<_> = records
            .map(|(_, bytes)| Record::decode(bytes).unwrap())
            .collect();
        let name = |number| Ok(format!("account {number}"));
        let paired = line::pair(entry, memory.time_ns(), &records, &name).unwrap();
        assert_eq!(paired.len(), exact.len());
        for (paired, exact) in paired.iter().zip(&exact) {
            assert_eq!(
                (&paired.at, paired.f, &paired.key, &paired.op),
                (&exact.at, exact.f, &exact.key, &exact.op)
            );
            if paired.result.is_some() {
                assert_eq!(
                    (paired.result, paired.dup),
                    (exact.result, exact.dup),
                    "{paired:?}"
                );
                assert!(
                    exact.code.is_none() || paired.code == exact.code,
                    "{paired:?}"
                );
                told += 1;
            }
        }
    }
    assert!(told > 1000, "{told}");
}

#[test]
fn readers_find_every_transfer_while_it_moves_to_a_file() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(true), None);
    let entries = with_truncations(8, 90);
    let memory = memory(&entries);
    state.apply(&entries).unwrap();
    std::thread::scope(|scope| {
        let archiving = scope.spawn(|| archive_all(&state).unwrap());
        loop {
            reads::check(&state, &memory);
            if archiving.is_finished() {
                break;
            }
        }
    });
}

#[test]
fn another_thread_continues_a_scan_with_low_priority_when_the_journal_has_grown_much() {
    let dir = unsynced_dir();
    let tuning = Tuning {
        urgent_bytes: 1,
        ..small(false)
    };
    let state = open(&dir.path().join("state"), tuning, None);
    let entries = with_truncations(1, 90);
    let mut entries = entries.chunks(1);
    let pending = || state.view().retention().unwrap().pending;
    while pending().is_none() {
        state.apply(entries.next().unwrap()).unwrap();
    }
    state.engine().flusher.run_now().unwrap();
    let truncation = pending();
    let callers = Mutex::new(Vec::new());
    // The first chunk is scanned by then, and must not be archived twice.
    let grow = || {
        let mut callers = callers.lock();
        callers.push(std::thread::current().id());
        let growth = u64::from(callers.len() == 2);
        state.core().counters.journal_bytes.add(growth);
        true
    };
    assert!(state.archive_next(&grow).unwrap());
    assert_eq!(Some(state.core().floor()), truncation);
    let callers = callers.into_inner();
    assert!(callers[0] == callers[1] && callers[1] != callers[2]);
    state.close().unwrap();
    drop(state);
    let report = State::verify(&dir.path().join("state")).unwrap();
    assert_eq!(report.problems, [""; 0]);
}
