//! Erased values leave the files, whatever readers do meanwhile.

use std::fs;

use quorate_machine::{Change, ChangeOf, Command, Limits, PersonalCommand, entry, personal};

use super::*;
use crate::state::db::Range;
use crate::state::db::layout::auxiliary_row_key;
use crate::state::{PeriodFiles, Wiped};

const VALUE: &str = "Zq7-forget";

fn has_value(path: &Path) -> bool {
    if path.is_dir() {
        return directory::paths(path)
            .unwrap()
            .iter()
            .any(|path| has_value(path));
    }
    let bytes = fs::read(path).unwrap_or_default();
    bytes
        .windows(VALUE.len())
        .any(|part| part == VALUE.as_bytes())
}

fn change(metadata: &str) -> Command<'_> {
    let (id, closed) = ("a", None);
    let of = ChangeOf::Account { id, closed };
    Command::Change(Change { of, metadata })
}

/// Returns a state in `dir` whose account has the value.
fn planted(dir: &Path) -> State {
    let state = open(&dir.join("state"), tuning(false), None);
    let switch = LogEntry {
        body: entry::switch(entry::CLUSTER_VERSION).into(),
        ..commands(1, &[])
    };
    let metadata = format!(r#"{{"personal.name":"{VALUE}"}}"#);
    let planting = [
        testing::ledger("l"),
        testing::account("a", "l", Limits::default()),
        Command::Personal(PersonalCommand {
            seed: [7; 16],
            plain_fingerprint: [0; 32],
            command: Box::new(change(&metadata)),
        }),
    ];
    state.apply(&[switch, commands(2, &planting)]).unwrap();
    state.flush().unwrap();
    assert!(has_value(dir));
    state
}

fn erase(state: &State) {
    state
        .apply(&[commands(3, &[change(r#"{"personal.name":null}"#)])])
        .unwrap();
}

#[test]
fn a_wipe_waits_for_the_readers_that_keep_a_value() {
    let dir = tempfile::tempdir().unwrap();
    let state = planted(dir.path());
    let core = state.core();
    let snapshot = core.db.snapshot();
    erase(&state);
    assert!(state.wipe(&|| false).unwrap().is_none());
    drop(snapshot);
    let cursor = core.db.rows(Table::KeyedCommand, Range::whole(&[]), None);
    let mut wipe = state.wipe(&|| false).unwrap().unwrap();
    assert!(!wipe.is_complete().unwrap() && has_value(dir.path()));
    drop(cursor);
    state.settle().unwrap();
    assert!(wipe.is_complete().unwrap() && !has_value(dir.path()));
}

#[test]
fn a_snapshot_that_brings_a_value_back_voids_the_wipe() {
    let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (state, snapshot) = (planted(dir.path()), other.path().join("snapshot"));
    erase(&state);
    state.checkpoint(&snapshot).unwrap();
    let wipe = state.wipe(&|| true).unwrap().unwrap();
    let wiped = Wiped {
        index: 3,
        node_uuid: "me".to_owned(),
        time_ns: 1,
    };
    wipe.record(&wiped).unwrap();
    assert!(!wipe.is_void(&state));
    assert_eq!(state.view().wiped().unwrap(), Some(wiped));
    state.install(&snapshot).unwrap();
    assert!(wipe.is_void(&state) && has_value(dir.path()));
    assert_eq!(state.view().wiped().unwrap(), None);

    // A reader keeps the replaced database on the disk.
    let view = state.view();
    state.install(&snapshot).unwrap();
    let mut wipe = state.wipe(&|| true).unwrap().unwrap();
    assert!(!wipe.is_complete().unwrap());
    drop(view);
    state.settle().unwrap();
    assert!(wipe.is_complete().unwrap() && !has_value(dir.path()));
}

#[test]
fn the_checkpoint_of_a_backup_lacks_erased_values_and_looks_like_any_other() {
    let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (state, backup) = (planted(dir.path()), other.path().join("backup"));
    erase(&state);
    state.checkpoint_with(&backup, PeriodFiles::None).unwrap();
    assert!(!has_value(&backup) && has_value(dir.path()));
    State::count_checkpoint(&backup).unwrap();
    assert!(!backup.join("LOG").exists() && !backup.join("IDENTITY").exists());
}

#[test]
fn a_verification_compares_a_value_with_its_hash_in_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    planted(dir.path()).close().unwrap();
    assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
    let state = open(&root, tuning(false), None);
    let core = state.core();
    let key = auxiliary_row_key(&personal::account_key(1));
    let mut batch = core.db.batch();
    batch.put(Table::KeyedCommand, &key, b"another value");
    core.db.write(batch).unwrap();
    state.close().unwrap();
    drop((core, state));
    let problems = State::verify(&root).unwrap().problems;
    assert!(
        problems[0].contains("does not match the journal"),
        "{problems:?}"
    );
}
