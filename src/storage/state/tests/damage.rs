//! Damage is found: by what reads it, by opening, by `verify`.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_machine::Fault;
use quorate_machine::testing::{put, transfer};
use quorate_machine::{AccountRef, Command, KeyRecord, Position, Record};

use super::workload::Workload;
use super::{open, tuning};
use crate::state::db::dirs::MARK;
use crate::state::db::journal::EntryRows;
use crate::state::db::layout::{list_key, push_list};
use crate::state::db::{Access, Db, Range, Table, dirs};
use crate::state::handle::State;
use crate::state::{Journal, Order, Unusable};
use crate::testing::commands;

/// A state of 50 entries, the first `indexed` of them indexed, closed.
pub(crate) fn make(root: &Path, indexed: usize) {
    let entries = Workload::new(21).entries(50);
    let mut tuning = tuning(false);
    tuning.index_flush_journal_bytes = u64::MAX;
    tuning.balances_every = 1;
    let state = open(root, tuning, None);
    for some in [&entries[..20], &entries[20..indexed]] {
        state.apply(some).unwrap();
        state.flush_index().unwrap();
    }
    state.apply(&entries[indexed..]).unwrap();
    state.close().unwrap();
}

/// A closed state as [`make`] leaves it, and its directory.
fn made(indexed: usize) -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    make(&root, indexed);
    (dir, root)
}

/// Why the state in `root` is not opened.
fn refusal(root: &Path) -> String {
    State::open(root, super::StateOptions::default())
        .unwrap_err()
        .to_string()
}

/// Changes one row of a table: which, and what becomes of it.
fn change(root: &Path, table: Table, pick: usize, to: impl Fn(&[u8]) -> Option<Vec<u8>>) {
    let state = open(root, tuning(false), None);
    let core = state.core();
    let (key, value) = {
        let mut rows = core.db.rows(table, Range::whole(&[]), None);
        for _ in 0..pick {
            rows.next().unwrap();
        }
        let (key, value) = rows.next().unwrap().expect("there are so many rows");
        (key.to_vec(), value.to_vec())
    };
    let mut batch = core.db.batch();
    match to(&value) {
        Some(value) => batch.put(table, &key, &value),
        None => batch.delete(table, &key),
    }
    core.db.write(batch).unwrap();
    core.db.flush().unwrap();
}

fn flip(value: &[u8]) -> Option<Vec<u8>> {
    let mut value = value.to_vec();
    let middle = value.len() / 2;
    value[middle] ^= 4;
    Some(value)
}

#[test]
fn every_damaged_or_missing_row_is_found_by_verify() {
    for table in Table::ALL {
        for (pick, missing) in [(0, false), (0, true), (1, false), (1, true)] {
            // There is one page of balances; what is wrong with meta is opening's to say. Nothing reads the filter.
            if matches!(table, Table::Meta | Table::Filter)
                || (table == Table::Balances && pick == 1)
            {
                continue;
            }
            let (_dir, root) = made(50);
            assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
            change(
                &root,
                table,
                pick,
                |value| if missing { None } else { flip(value) },
            );
            let report = State::verify(&root).unwrap();
            assert!(
                !report.is_ok() && !report.problems.is_empty(),
                "{table:?} row {pick}, missing: {missing}"
            );
        }
    }
}

#[test]
fn journal_beyond_the_last_entry_applied_is_refused_at_open() {
    let (_dir, root) = made(40);
    let state = open(&root, tuning(false), None);
    let core = state.core();
    let mut rows = EntryRows::default().restart(50);
    rows.time_ns = u64::MAX;
    rows.push(&Record::Key(KeyRecord::Deleted {
        key: "k".as_bytes(),
        revision: 0,
        was: Default::default(),
    }));
    let mut value = Vec::new();
    let (key, _) = rows.chunk(0, &mut value);
    let mut batch = core.db.batch();
    batch.put(Table::Journal, &key, &value);
    core.db.write(batch).unwrap();
    core.db.flush().unwrap();
    drop((core, state));
    let refused = refusal(&root);
    assert!(
        refused.contains("entry 50 is after the last applied entry"),
        "{refused}"
    );
}

#[test]
fn balances_that_break_double_entry_are_refused_at_open() {
    let (_dir, root) = made(50);
    change(&root, Table::Balances, 0, |page| {
        let mut page = page.to_vec();
        page[0] ^= 1;
        Some(page)
    });
    let refused = refusal(&root);
    assert!(
        refused.contains("debits") && refused.contains("credits"),
        "{refused}"
    );
}

#[test]
fn a_list_that_two_index_flushes_grouped_differently_is_counted_once() {
    let (_dir, root) = made(40);
    let state = open(&root, tuning(false), None);
    let core = state.core();
    let all = |order| core.positions_of(1, order, None, 1000).unwrap();
    let (rising, falling) = (all(Order::Ascending), all(Order::Descending));
    let indexed: Vec<Position> = rising.iter().copied().filter(|at| at.index < 40).collect();
    assert!(indexed.len() > 30);
    // The first added row overlaps two stored rows. The second has positions that are not indexed.
    // The third has positions of both kinds.
    let unindexed: Vec<Position> = rising.iter().copied().filter(|at| at.index >= 40).collect();
    let both = [&indexed[indexed.len() - 2..], &unindexed[..2]].concat();
    let mut batch = core.db.batch();
    for some in [&indexed[10..20], &unindexed[..2], &both] {
        let mut row = Vec::new();
        some.windows(2)
            .for_each(|pair| push_list(pair[0], pair[1], &mut row));
        batch.put(Table::History, &list_key(1, some[0]), &row);
    }
    core.db.write(batch).unwrap();
    assert_eq!(all(Order::Ascending), rising);
    assert_eq!(all(Order::Descending), falling);
    for limit in [1, 3, 7] {
        for order in [Order::Ascending, Order::Descending] {
            let (mut paged, mut after) = (Vec::new(), None);
            loop {
                let page = core.positions_of(1, order, after, limit).unwrap();
                let Some(last) = page.last() else { break };
                after = Some(*last);
                paged.extend(page);
            }
            assert_eq!(paged, all(order));
        }
    }
}

#[test]
fn bytes_that_are_no_entry_stop_the_state_without_an_effect() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let mut entry = commands(1, &[put("k", b"v"), put("k", b"v")]);
    entry.body.truncate(entry.body.len() - 1);
    assert!(state.apply(&[entry]).is_err());
    assert!(state.view().key(b"k").unwrap().value.is_none());
    assert!(state.apply(&[commands(2, &[put("k", b"v")])]).is_err());
}

#[test]
fn an_entry_that_fails_midway_stops_the_state_and_nothing_half_applied_is_read() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let unknown = transfer("t", AccountRef::Number(1), AccountRef::Number(2), 1);
    let entry = commands(1, &[put("k", b"v"), Command::Transfers(vec![unknown])]);
    assert!(state.apply(&[entry]).is_err());
    assert!(
        state.view().key(b"k").is_err(),
        "a fault, not half an entry"
    );
    assert!(
        state.flush().is_ok_and(|durable| durable.is_none()),
        "nothing of it is on the disk"
    );
}

#[test]
fn a_damaged_or_missing_chunk_is_refused_at_open_or_by_its_reader() {
    // Opening does not read a chunk before the flush point.
    let (_dir, root) = made(40);
    change(&root, Table::Journal, 3, flip);
    let found = open(&root, tuning(false), None)
        .dump()
        .unwrap_err()
        .to_string();
    assert!(found.contains("fails its checksum"), "{found}");
    // Opening reads the chunks after the last index flush.
    for is_missing in [false, true] {
        let (_dir, root) = made(40);
        let count = {
            let state = open(&root, tuning(false), None);
            let core = state.core();
            let mut rows = core.db.rows(Table::Journal, Range::whole(&[]), None);
            std::iter::from_fn(|| rows.next().unwrap().map(|_| ())).count()
        };
        let to = |chunk: &[u8]| if is_missing { None } else { flip(chunk) };
        change(&root, Table::Journal, count - 1, to);
        let refused = refusal(&root);
        let is_named =
            ["fails its checksum", "sets this state aside"].map(|part| refused.contains(part));
        assert!(is_missing || is_named == [true; 2], "{refused}");
    }
}

/// The largest table file of the state in `root`.
fn largest_table(root: &Path) -> PathBuf {
    let database = dirs::inspect(root).unwrap().unwrap();
    let files = fs::read_dir(database).unwrap();
    let paths = files.map(|entry| entry.unwrap().path());
    let tables = paths.filter(|path| path.extension().is_some_and(|end| end == "sst"));
    tables
        .max_by_key(|path| path.metadata().unwrap().len())
        .unwrap()
}

#[test]
fn a_damaged_block_is_found_by_who_reads_it_and_marks_the_state_for_good() {
    let (_dir, root) = made(40);
    let table = largest_table(&root);
    let mut bytes = fs::read(&table).unwrap();
    bytes[100] ^= 1;
    fs::write(&table, bytes).unwrap();
    let state = open(&root, tuning(false), None);
    let told = state.fault();
    assert!(told.borrow().is_none());
    let fault = state.dump().unwrap_err();
    assert!(matches!(fault, Fault::Corrupt(_)), "{fault}");
    let told = told.borrow().clone().unwrap().to_string();
    assert_eq!(told, fault.to_string());
    drop(state);
    let Err(Unusable::Damaged(why)) = State::open(&root, super::StateOptions::default()) else {
        panic!("it was opened again");
    };
    assert!(why.contains(&told), "{why}");
}

#[test]
fn a_write_that_failed_is_reported_at_once_and_the_next_start_finds_the_state_in_order() {
    let (_dir, root) = made(40);
    let state = open(&root, tuning(false), None);
    let told = state.fault();
    // The next table cannot be written: in its place there is a directory.
    let database = dirs::inspect(&root).unwrap().unwrap();
    let tables = (0..200).map(|number| database.join(format!("{number:06}.sst")));
    let blocked: Vec<_> = tables.filter(|table| !table.exists()).collect();
    blocked
        .iter()
        .for_each(|table| fs::create_dir(table).unwrap());
    let entries = Workload::new(21).entries(51);
    state.apply(&entries[50..]).unwrap();
    assert!(told.borrow().is_none());
    let fault = state.flush().unwrap_err();
    let told = told.borrow().clone().expect("told at once");
    assert_eq!(told, Fault::Fatal(fault.to_string()));
    drop(state);
    assert!(!root.join(MARK).exists());
    blocked
        .iter()
        .for_each(|table| fs::remove_dir(table).unwrap());
    State::open(&root, super::StateOptions::default()).unwrap();
}

#[test]
fn a_state_that_lost_a_file_is_damaged_and_one_that_is_in_use_is_not() {
    for name in ["CURRENT", "MANIFEST", "sst"] {
        let (_dir, root) = made(40);
        let database = dirs::inspect(&root).unwrap().unwrap();
        for entry in fs::read_dir(&database).unwrap() {
            let path = entry.unwrap().path();
            if path.to_string_lossy().contains(name) {
                fs::remove_file(path).unwrap();
            }
        }
        let opened = State::open(&root, super::StateOptions::default());
        assert!(
            matches!(&opened, Err(Unusable::Damaged(_))),
            "{name}: {opened:?}"
        );
    }
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let _used = open(&root, tuning(false), None);
    let opened = State::open(&root, super::StateOptions::default());
    assert!(matches!(&opened, Err(Unusable::Refused(_))), "{opened:?}");
}

#[test]
fn the_last_two_states_that_were_set_aside_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    assert_eq!(State::aside(&root).unwrap().len(), 0);
    for number in 1..=4 {
        drop(open(&root, tuning(false), None));
        let aside = State::set_aside(&root, "of a test").unwrap();
        assert_eq!(aside, dir.path().join(format!("state.damaged-{number}")));
        assert!(!root.exists() && aside.join("DAMAGED").exists());
        assert_eq!(State::aside(&root).unwrap().len(), number.min(2));
    }
    let mut kept: Vec<_> = fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    kept.sort();
    assert_eq!(kept, ["state.damaged-3", "state.damaged-4"]);
    // The same directory can be named in several ways.
    let expected = State::aside(&root).unwrap();
    for name in ["state/.", "state/", "./state"] {
        assert_eq!(
            State::aside(&dir.path().join(name)).unwrap(),
            expected,
            "{name}"
        );
    }
}

#[test]
fn a_type_that_no_record_of_the_manifest_has_is_damage_and_not_an_opening_without_end() {
    let (_dir, root) = made(50);
    let path = dirs::inspect(&root).unwrap().expect("a state");
    let current = fs::read_to_string(path.join("CURRENT")).unwrap();
    let manifest = path.join(current.trim_end());
    let whole = fs::read(&manifest).unwrap();
    let (mut at, mut records) = (0, 0);
    while at + 7 <= whole.len() {
        for bit in [2, 3, 7] {
            let mut harmed = whole.clone();
            harmed[at + 6] ^= 1 << bit;
            fs::write(&manifest, &harmed).unwrap();
            let refused = Db::open(&path, Access::Existing, 1 << 20)
                .map(drop)
                .unwrap_err();
            assert!(matches!(refused, Fault::Corrupt(_)), "{refused}");
            let refused = Journal::open(&root).map(drop).unwrap_err();
            assert!(refused.0.contains("the invalid type"), "{refused}");
        }
        at += 7 + usize::from(u16::from_le_bytes([whole[at + 4], whole[at + 5]]));
        records += 1;
    }
    assert!(records > 10, "{records} records are too few");
    fs::write(&manifest, &whole).unwrap();
    assert!(State::verify(&root).unwrap().is_ok());
}

#[test]
fn the_next_start_learns_what_a_full_disk_has_kept_from_being_written() {
    let dir = tempfile::tempdir().unwrap();
    for (what, is_for_space) in [
        ("Input/output error", false),
        ("No space left on device", true),
    ] {
        let state = open(dir.path(), tuning(false), None);
        state.apply(&Workload::new(21).entries(3)).unwrap();
        state.core().fail(Fault::new(what));
        drop(state);
        assert_eq!(State::room_needed(dir.path()) > 0, is_for_space);
    }
    drop(open(dir.path(), tuning(false), None));
    assert_eq!(State::room_needed(dir.path()), 0);
}
