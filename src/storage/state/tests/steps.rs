//! The steps of payments and their refunded amounts, against all records of the machine's memory.

use std::collections::BTreeMap;

use quorate_machine::testing::{account, ledger, transfer};
use quorate_machine::{
    AccountRef, Command, Limits, Memory, NewTransfer, Position, Record, Step, entry,
};

use super::archiving::archive_all;
use super::present;
use super::{open, tuning, unsynced_dir};
use crate::state::{PaymentSteps, ReadFault, State, View};
use crate::testing::commands;

/// Checks all payments of a workload, which has no transactions.
pub(super) fn check(view: &View, memory: &Memory) {
    let middle = view.index() / 2;
    let lists = view.core.read().unwrap().step_lists;
    let is_listed = |at| lists.is_some_and(|lists| lists.0.covers(at));
    let (mut firsts, mut refunds) = (BTreeMap::new(), Vec::new());
    let mut payments: BTreeMap<Position, Vec<Position>> = BTreeMap::new();
    for (at, bytes) in memory.journal() {
        if let Record::Step(step) = Record::decode(bytes).unwrap()
            && let Some(of) = step.step.of().filter(|_| step.transfer.refusal == 0)
        {
            let first = firsts.get(&of).copied().unwrap_or(of);
            firsts.insert(at, first);
            payments
                .entry(first)
                .or_insert_with(|| vec![first])
                .push(at);
            if matches!(step.step, Step::Refund { .. }) {
                refunds.push((of, at, step.transfer.amount));
            }
        }
    }
    for payment in payments.values() {
        for known in payment {
            let found = steps(view, *known);
            assert_eq!(found.complete_ns == 0, is_listed(payment[0]));
            if is_listed(payment[1]) {
                assert_eq!(&found.positions, payment, "from {known}");
            }
        }
        let rows = present::read(view, |reading| reading.transfers_at(payment));
        for last in [middle, view.index()] {
            let found = view
                .read(Some(last), |reading| reading.refunded(&rows))
                .unwrap();
            let wanted = rows.iter().map(|row| {
                let own = refunds
                    .iter()
                    .filter(|(of, at, _)| *of == row.position && at.index <= found.index);
                row.is_posted()
                    .then(|| own.map(|(.., amount)| amount).sum())
            });
            let wanted: Vec<Option<u128>> = wanted.collect();
            assert_eq!(found.value, wanted);
        }
    }
}

fn steps(view: &View, known: Position) -> PaymentSteps {
    view.read(None, |reading| reading.steps(&[known], u64::MAX, 100))
        .unwrap()
        .value
        .unwrap()
}

/// Applies one entry. Returns the position of its first record.
fn apply(state: &State, all: &[Command<'_>]) -> Position {
    let index = state.view().index() + 1;
    state.apply(&[commands(index, all)]).unwrap();
    Position { index, record: 0 }
}

fn switch(state: &State, cluster_version: u8) {
    let mut entry = commands(state.view().index() + 1, &[ledger("usd")]);
    entry.body = entry::switch(cluster_version).into();
    state.apply(&[entry]).unwrap();
}

fn prepare(state: &State, cluster_version: u8) {
    let [a, b] = ["a", "b"].map(|id| account(id, "usd", Limits::default()));
    apply(state, &[ledger("usd"), a, b]);
    switch(state, cluster_version);
}

fn new(id: &str, step: Step, amount: u128) -> NewTransfer<'_> {
    let [a, b] = ["a", "b"].map(AccountRef::Id);
    NewTransfer {
        step,
        ..transfer(id, a, b, amount)
    }
}

fn post(state: &State, id: &str, step: Step, amount: u128) -> Position {
    let at = apply(state, &[Command::Transfers(vec![new(id, step, amount)])]);
    // An entry can begin with other records.
    let row = present::transfer(&state.view(), id).unwrap();
    assert_eq!((row.position.index, row.refusal), (at.index, 0));
    row.position
}

const HOLD: Step = Step::Hold { lasts_ns: 0 };

#[test]
fn steps_without_postings_survive_an_index_flush_and_archiving() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), tuning(true), None);
    prepare(&state, 4);
    let of = post(&state, "hold", HOLD, 9);
    let void = post(&state, "void", Step::Void { of }, 0);
    state.flush_index().unwrap();
    assert_eq!(steps(&state.view(), of).positions, [of, void]);
    apply(&state, &[Command::Truncation { last: void.index }]);
    archive_all(&state).unwrap();
    assert_eq!(steps(&state.view(), of).positions, [of, void]);
    state.close().unwrap();
    drop(state);
    std::fs::remove_dir_all(dir.path().join("periods")).unwrap();
    let state = open(&dir.path().join("state"), tuning(true), None);
    let fault = state
        .view()
        .read(None, |reading| reading.steps(&[of], u64::MAX, 9))
        .unwrap_err();
    assert!(matches!(fault, ReadFault::Archived(_)), "{fault:?}");
}

#[test]
fn a_payment_from_before_an_upgrade_says_that_steps_may_be_missing() {
    let dir = unsynced_dir();
    let root = dir.path().join("state");
    let state = open(&root, tuning(false), None);
    prepare(&state, 3);
    let plain = post(&state, "plain", Step::Transfer, 1);
    let of = post(&state, "hold", HOLD, 9);
    let early = post(
        &state,
        "early",
        Step::Capture {
            of,
            keep: true,
            excess: false,
        },
        1,
    );
    assert!(steps(&state.view(), of).complete_ns > state.applied().time_ns);
    switch(&state, 4);
    let upgraded_ns = state.applied().time_ns;
    let late = post(&state, "late", Step::Void { of }, 0);
    state.close().unwrap();
    drop(state);
    let state = open(&root, tuning(false), None);
    let view = state.view();
    let found = steps(&view, of);
    assert_eq!(
        (found.positions, found.complete_ns),
        (vec![of, late], upgraded_ns)
    );
    assert_eq!(steps(&view, early).positions, [of, early, late]);
    assert_eq!(steps(&view, plain).complete_ns, 0);
}

#[test]
fn other_transfers_of_the_accounts_add_no_work() {
    let cost = |others: usize| {
        let dir = unsynced_dir();
        let state = open(&dir.path().join("state"), tuning(false), None);
        prepare(&state, 4);
        let of = post(&state, "hold", HOLD, 9);
        let ids: Vec<String> = (0..others).map(|number| format!("t{number}")).collect();
        let batch = ids.iter().map(|id| new(id, Step::Transfer, 1));
        apply(&state, &[Command::Transfers(batch.collect())]);
        let capture = post(
            &state,
            "capture",
            Step::Capture {
                of,
                keep: false,
                excess: false,
            },
            0,
        );
        state.flush_index().unwrap();
        let view = state.view();
        assert_eq!(
            view.read(None, |reading| reading.steps(&[of], u64::MAX, 1))
                .unwrap()
                .value,
            None
        );
        let before = view.core.counters.read_cost.get();
        assert_eq!(steps(&view, of).positions, [of, capture]);
        view.core.counters.read_cost.get() - before
    };
    let (few, many) = (cost(1), cost(2000));
    assert!(few > 0 && many == few, "{few}, {many}");
}
