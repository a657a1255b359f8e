//! Holds in pages, against the auxiliary rows of the machine's memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Barrier, Mutex};

use quorate_machine::Fault;
use quorate_machine::Referred;
use quorate_machine::store::{HELD, mark_key};
use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::timers::Clock;
use quorate_machine::{
    AccountRef, Command, Limits, Memory, NewTransfer, Position, Record, Step, Store as _, entry,
    holds_key, left_key, parse_hold_key, parse_pending,
};

use super::present;
use super::workload::{UPGRADE_INDEX, Workload};
use super::{memory, open, tuning, unsynced_dir};
use crate::state::core::{Crash, Hook};
use crate::state::db::journal::EntryRows;
use crate::state::db::layout::auxiliary_row_key;
use crate::state::db::meta::HoldsStamp;
use crate::state::db::{Range, Table, hold_rows, table_check};
use crate::state::handle::State;
use crate::state::options::{StateOptions, Tuning};
use crate::state::write::apply::Applier;
use crate::state::{Order, TransferQuery};
use crate::testing::commands;
use crate::{Kind, LogEntry};
use quorate_machine::kinds::Status;

fn open_holds(memory: &mut Memory, account: u64) -> Vec<Position> {
    let rows = memory.rows(&holds_key(account), &holds_key(account + 1), usize::MAX);
    let keys = rows.unwrap().into_iter();
    keys.map(|(key, _)| parse_hold_key(&key).unwrap()).collect()
}

/// Compares all that readers and commands can learn about holds. `seen` collects the holds, so that
/// they are still compared after their end.
fn compare(state: &State, memory: &mut Memory, seen: &mut BTreeSet<Position>) {
    let (view, core) = (state.view(), state.core());
    for number in 1..=memory.account_count() {
        let id = memory.account_id(number).unwrap();
        let pending = present::account(&view, &id).unwrap().pending;
        assert_eq!(pending, memory.pending(number).unwrap(), "{id}");
        let query = TransferQuery {
            status: Some(Status::Held),
            ..present::of_account(&id, Order::Ascending)
        };
        let found = present::positions(&present::transfers(&view, &query, None, 17));
        assert_eq!(found, open_holds(memory, number), "{id}");
        seen.extend(found);
    }
    for &at in seen.iter() {
        let bytes = memory.record(at).unwrap();
        let record = Record::decode(&bytes).unwrap();
        let hold = record.transfer().unwrap();
        let found = view.simple_holds(&["missing", hold.id]).unwrap().remove(1);
        let is_whole = memory.row(&left_key(at)).unwrap().is_none();
        let left = memory.referred(at).unwrap().left;
        let is_adjusted = left.ended.is_none() && left.adjusted_end_ns.is_some();
        let is_simple = at.index > UPGRADE_INDEX && (is_whole || is_adjusted) && !hold.linked;
        let accounts = [hold.debit, hold.credit].map(|number| memory.account_id(number).unwrap());
        assert_eq!(
            found.map(|found| (found.position, found.accounts, found.amount, found.code)),
            is_simple.then_some((at, accounts, hold.amount, hold.code))
        );
    }
    let holds = Vec::from_iter(seen.iter().copied());
    for row in present::read(&view, |reading| reading.transfers_at(&holds)) {
        let wanted = memory.referred(row.position).unwrap().left;
        assert_eq!(row.step.unwrap().left, Some(wanted), "{}", row.position);
    }
    let mut live = core.write().unwrap();
    let mut applier = Applier::new(&core, &mut live, EntryRows::default());
    for &at in seen.iter() {
        let wanted: Referred = memory.referred(at).unwrap();
        assert_eq!(applier.referred(at).unwrap(), wanted, "{at}");
    }
    for max in [1, 5, usize::MAX] {
        let wanted = memory.timers(Clock::Log, 0..u64::MAX, max).unwrap();
        let found = applier.timers(Clock::Log, 0..u64::MAX, max).unwrap();
        assert_eq!(found, wanted);
    }
}

fn apply(state: &State, memory: &mut Memory, entry: &LogEntry) {
    let replies = state.apply(std::slice::from_ref(entry)).unwrap();
    if entry.kind == Kind::Commands {
        let wanted = memory.apply_in_term(entry.id.term, entry.id.index, &entry.body);
        assert_eq!(replies[0], wanted.unwrap().replies, "{:?}", entry.id);
    }
}

#[test]
fn holds_equal_the_model_after_every_entry_and_every_start() {
    for (seed, ingest) in [(5, true), (6, false)] {
        let dir = unsynced_dir();
        let root = dir.path().join("state");
        let (mut memory, mut seen) = (Memory::new(), BTreeSet::new());
        for some in Workload::for_holds(seed).entries(75).chunks(15) {
            let state = open(&root, tuning(ingest), None);
            compare(&state, &mut memory, &mut seen);
            for entry in some {
                apply(&state, &mut memory, entry);
                compare(&state, &mut memory, &mut seen);
            }
            assert_eq!(state.dump().unwrap(), memory.dump());
            state.close().unwrap();
        }
        assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
        let older = seen.iter().filter(|at| at.index < UPGRADE_INDEX).count();
        assert!(older > 0 && seen.len() > older + 100, "{older} of {seen:?}");
    }
}

#[test]
fn the_workload_changes_holds_in_every_way() {
    let memory = memory(&Workload::for_holds(5).entries(60));
    // The present end of each open hold.
    let (mut ends, mut met) = (BTreeMap::new(), BTreeSet::new());
    for (at, bytes) in memory.journal() {
        let step = match Record::decode(bytes).unwrap() {
            Record::Step(step) if step.transfer.refusal == 0 => step,
            Record::Ended(ended) => {
                ends.remove(&ended.hold);
                continue;
            }
            _ => continue,
        };
        let hold = step.step.of().unwrap_or(at);
        met.insert(match (step.step, ends.remove(&hold)) {
            (Step::Adjust { .. }, None) => "adjusted after its end",
            (Step::Adjust { .. }, _) if step.left == 0 => "lowered to zero",
            (Step::Adjust { .. }, _) if hold.index < UPGRADE_INDEX => "from before the pages",
            (Step::Adjust { .. }, Some(0)) if step.ends_ns > 0 => "first end",
            (Step::Adjust { .. }, Some(end)) if step.ends_ns < end => "earlier end",
            (Step::Adjust { .. }, Some(end)) if step.ends_ns > end => "later end",
            (Step::Capture { .. }, None) => "captured after its end",
            _ => "other",
        });
        if step.left > 0 {
            ends.insert(hold, step.ends_ns);
        }
    }
    assert_eq!(met.len(), 8, "{met:?}");
}

#[test]
fn holds_equal_the_model_while_an_index_flush_stands_still() {
    let entries = Workload::for_holds(5).entries(60);
    for point in [
        "holds:built",
        "index-flush:holds",
        "pending:copied",
        "index-flush:stamped",
    ] {
        let gate = Arc::new(Mutex::new(()));
        let (arrive, arrived) = std::sync::mpsc::channel();
        let waits = Arc::clone(&gate);
        let hook: Hook = Arc::new(move |name| {
            if name == point {
                arrive.send(()).unwrap();
                drop(waits.lock());
            }
            None
        });
        let dir = unsynced_dir();
        let tuning = Tuning {
            index_flush_journal_bytes: u64::MAX,
            ..tuning(true)
        };
        let state = open(&dir.path().join("state"), tuning, Some(hook));
        let (mut memory, mut seen) = (Memory::new(), BTreeSet::new());
        for entry in &entries[..40] {
            apply(&state, &mut memory, entry);
            if entry.id.index == 25 {
                state.flush_index().unwrap();
                arrived.try_iter().for_each(drop);
            }
        }
        std::thread::scope(|scope| {
            let closed = gate.lock().unwrap();
            scope.spawn(|| state.flush_index().unwrap());
            arrived.recv().unwrap();
            for entry in &entries[40..] {
                compare(&state, &mut memory, &mut seen);
                apply(&state, &mut memory, entry);
            }
            drop(closed);
        });
        compare(&state, &mut memory, &mut seen);
        assert_eq!(state.dump().unwrap(), memory.dump(), "{point}");
        state.close().unwrap();
    }
}

#[test]
fn pending_sums_reach_the_disk_only_with_the_records_that_they_include() {
    let dir = unsynced_dir();
    let root = dir.path().join("state");
    let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
    let hold = |index, id| {
        let step = Step::Hold { lasts_ns: 0 };
        let hold = transfer(id, AccountRef::Id("a"), AccountRef::Id("b"), 5);
        commands(
            index,
            &[Command::Transfers(vec![NewTransfer { step, ..hold }])],
        )
    };
    let raise = LogEntry {
        body: entry::switch(entry::CLUSTER_VERSION).into(),
        ..commands(2, &[ledger("usd")])
    };
    let first = commands(1, &[ledger("usd"), a, b]);
    let entries = [first, raise, hold(3, "early"), hold(4, "late")];
    // The index flush waits for the late hold before it copies the sums, and ends soon after.
    let meeting = Arc::new(Barrier::new(2));
    let other = Arc::clone(&meeting);
    let hook: Hook = Arc::new(move |name| {
        if name == "index-flush:holds" {
            other.wait();
            other.wait();
        }
        (name == "index-flush:filters").then_some(Crash::Keep)
    });
    // Writing the balances would also write the records.
    let tuning = Tuning {
        balances_every: u64::MAX,
        ..Tuning::new(StateOptions::default())
    };
    let state = open(&root, tuning, Some(hook));
    state.apply(&entries[..3]).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| state.flush_index().unwrap_err());
        meeting.wait();
        state.apply(&entries[3..]).unwrap();
        meeting.wait();
    });
    drop(state);
    let state = open(&root, tuning, None);
    let applied = state.applied().log_id.unwrap().index;
    let stored = state
        .core()
        .db
        .get(Table::KeyedCommand, &auxiliary_row_key(&mark_key(HELD, 1)))
        .unwrap()
        .map(|row| row.to_vec());
    assert_eq!((applied, parse_pending(stored.as_deref()).debits), (4, 10));
}

/// Returns a state with open holds in pages, and the first row whose key begins with `kind`.
fn with_stored_holds(root: &std::path::Path, kind: &[u8]) -> (State, Vec<u8>, Vec<u8>) {
    let entries = Workload::for_holds(5).entries(30);
    let state = open(root, tuning(true), None);
    state.apply(&entries).unwrap();
    state.flush_index().unwrap();
    assert_eq!(state.dump().unwrap(), memory(&entries).dump());
    let core = state.core();
    let mut rows = core.db.rows(Table::History, Range::from(kind), None);
    let (key, value) = rows.next().unwrap().unwrap();
    assert!(key.starts_with(kind));
    let (key, value) = (key.to_vec(), value.to_vec());
    (state, key, value)
}

#[test]
fn a_lost_row_of_holds_is_found_by_the_checksum_and_without_it() {
    for kind in [hold_rows::PAGES, hold_rows::TIMERS, hold_rows::LISTS] {
        let dir = unsynced_dir();
        let root = dir.path().join("state");
        let (state, key, value) = with_stored_holds(&root, &kind);
        let core = state.core();
        let mut batch = core.db.batch();
        batch.delete(Table::History, &key);
        core.db.write(batch).unwrap();
        core.db.set_alarm(None);
        assert!(matches!(
            table_check::check_all(&core.db).unwrap_err(),
            Fault::Corrupt(_)
        ));
        // A bug of the index flush would leave a checksum that fits the wrong rows.
        let mut stamp: HoldsStamp = hold_rows::stamp(&core.db, None).unwrap();
        stamp
            .tally
            .remove(core.read().unwrap().seed.row(&key, &value));
        let mut batch = core.db.batch();
        let row = postcard::to_allocvec(&stamp).unwrap();
        batch.put(Table::History, &hold_rows::STAMP, &row);
        core.db.write(batch).unwrap();
        table_check::check_all(&core.db).unwrap();
        drop(core);
        state.close().unwrap();
        drop(state);
        assert!(!State::verify(&root).unwrap().is_ok(), "{kind:?}");
    }
}
