//! Tables against their tallies: alike after whatever is applied, and not after a change beneath the state.

use quorate_machine::Fault;
use quorate_machine::testing::delete;
use quorate_machine::{Command, testing};

use super::crashes::transfer;
use super::damage::make;
use super::workload::Workload;
use super::{open, tuning};
use crate::state::Unusable;
use crate::state::db::meta::Tallies;
use crate::state::db::{Range, Table, meta, table_check};
use crate::state::handle::State;
use crate::testing::commands;
use crate::{LogEntry, snapshot};

/// The tables that have a tally.
const COUNTED: [Table; 7] = [
    Table::Ledgers,
    Table::Accounts,
    Table::AccountIds,
    Table::Kv,
    Table::KeyedCommand,
    Table::Balances,
    Table::Ids,
];

/// What is done to a row.
#[derive(Clone, Copy, Debug)]
enum Harm {
    Changed,
    Removed,
    Added,
}

/// Counts the rows while an index flush may run.
fn count(state: &State, what: &str) {
    let core = state.core();
    for table in Table::ALL {
        let at = core.db.snapshot();
        let counted = table_check::check(&core.db, Some(&at), table, &mut |_| true);
        assert!(counted.expect(what), "{what}: nothing ended it");
    }
}

/// Does something to the first row of `table`, beneath the state.
fn harm(state: &State, table: Table, harm: Harm) {
    let core = state.core();
    let mut rows = core.db.rows(table, Range::whole(&[]), None);
    let (key, value) = rows.next().unwrap().expect("it has a row");
    let mut batch = core.db.batch();
    match harm {
        Harm::Changed => {
            let mut value = value.to_vec();
            value[0] ^= 4;
            batch.put(table, key, &value);
        }
        Harm::Removed => batch.delete(table, key),
        Harm::Added => batch.put(table, &[key, b"+"].concat(), value),
    }
    core.db.write(batch).unwrap();
}

fn put<'a>(key: &'a str, value: &'a str) -> Command<'a> {
    testing::put(key, value.as_bytes())
}

/// Entries of these commands, from index 1.
fn entries(all: &[&[Command<'_>]]) -> Vec<LogEntry> {
    (1..)
        .zip(all)
        .map(|(index, some)| commands(index, some))
        .collect()
}

#[test]
fn tables_hold_what_their_tallies_say_after_every_entry_and_every_start() {
    for (seed, ingest) in [(51, false), (52, true), (53, false), (54, true)] {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("state");
        let entries = Workload::new(seed).entries(160);
        for (some, several) in entries.chunks(40).zip([1, 3, 1, 7]) {
            let state = open(&root, tuning(ingest), None);
            count(&state, "after a start");
            for some in some.chunks(several) {
                state.apply(some).unwrap();
                let last = some.last().unwrap().id.index;
                count(&state, &format!("seed {seed}, entry {last}"));
            }
            state.flush_index().unwrap();
            count(&state, "after a seal");
            state.close().unwrap();
        }
        assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
    }
}

#[test]
fn of_a_key_that_changes_again_and_again_only_the_row_that_stays_is_counted() {
    let entries = entries(&[
        &[put("a", "1"), put("a", "2"), put("b", "3"), delete("b")],
        &[put("b", "4"), put("a", "5"), delete("a"), put("a", "6")],
        &[delete("a"), put("b", "7"), put("b", "8"), put("c", "9")],
        &[put("a", "10"), delete("b"), delete("c"), put("b", "11")],
        &[delete("a"), delete("b")],
    ]);
    for at_once in 1..=entries.len() {
        let dir = tempfile::tempdir().unwrap();
        let state = open(&dir.path().join("state"), tuning(false), None);
        for some in entries.chunks(at_once) {
            state.apply(some).unwrap();
            count(&state, &format!("{at_once} entries at once"));
        }
        // There is no row left, so that no hash may be left either.
        state.flush().unwrap();
        let held: Option<Tallies> = meta::get(&state.core().db).unwrap();
        assert_eq!(held.unwrap_or_default(), Tallies::default());
    }
}

#[test]
fn a_scrub_finds_a_row_that_was_changed_removed_or_added_beneath_the_state() {
    for table in COUNTED {
        for how in [Harm::Changed, Harm::Removed, Harm::Added] {
            let dir = tempfile::tempdir().unwrap();
            let root = dir.path().join("state");
            make(&root, 50);
            let state = open(&root, tuning(false), None);
            let told = state.fault();
            assert_eq!(state.scrub(None, &mut |_| true).unwrap(), [""; 0]);
            harm(&state, table, how);
            let fault = state.scrub(None, &mut |_| true).unwrap_err();
            let what = format!("{table:?} {how:?}: {fault}");
            assert!(matches!(fault, Fault::Corrupt(_)), "{what}");
            assert!(fault.to_string().contains("that were written"), "{what}");
            assert!(fault.to_string().contains(table.name()), "{what}");
            assert!(told.borrow().is_some(), "{what}");
            drop(state);
            let opened = State::open(&root, super::StateOptions::default());
            assert!(matches!(opened, Err(Unusable::Damaged(_))), "{what}");
        }
    }
}

#[test]
fn a_snapshot_with_a_row_too_few_is_refused_though_its_files_are_whole() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    make(&root, 40);
    let state = open(&root, tuning(false), None);
    let make = |name: &str| {
        let to = dir.path().join(name);
        let made = snapshot::make(|at| state.checkpoint(at), &to, None, None);
        (to, made.unwrap())
    };
    let (whole, manifest) = make("whole");
    snapshot::verify(&whole, &manifest).unwrap();
    harm(&state, Table::Ids, Harm::Removed);
    let (short, manifest) = make("short");
    let refused = snapshot::verify(&short, &manifest).unwrap_err();
    assert_eq!(refused.kind(), std::io::ErrorKind::InvalidData);
    assert!(
        refused.to_string().contains("that were written"),
        "{refused}"
    );
}

#[test]
fn a_page_of_balances_that_is_an_older_one_is_refused_at_open_though_debits_equal_credits() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let mut tuning = tuning(false);
    (tuning.balances_every, tuning.index_flush_journal_bytes) = (1, u64::MAX);
    let state = open(&root, tuning, None);
    let page = |state: &State| {
        let key = 0u64.to_be_bytes();
        let core = state.core();
        let page = core.db.get(Table::Balances, &key).unwrap();
        page.expect("a page").to_vec()
    };
    state.apply(&Workload::new(19).entries(3)).unwrap();
    state.apply(&[transfer(3, 1, 3)]).unwrap();
    state.flush_index().unwrap();
    let older = page(&state);
    state.apply(&[transfer(4, 1, 3)]).unwrap();
    state.flush_index().unwrap();
    assert_ne!(page(&state), older);
    let core = state.core();
    let mut batch = core.db.batch();
    batch.put(Table::Balances, &0u64.to_be_bytes(), &older);
    core.db.write(batch).unwrap();
    drop(core);
    state.close().unwrap();
    drop(state);
    let opened = State::open(&root, super::StateOptions::default());
    let Err(Unusable::Damaged(why)) = opened else {
        panic!("it was opened");
    };
    assert!(why.contains("that were written"), "{why}");
}
