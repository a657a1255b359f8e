//! The work of a page of a history, counted at two lengths.

use quorate_machine::testing::{account, ledger};
use quorate_machine::{Change, ChangeOf, Command, Limits, Memory, entry};

use super::keys::apply;
use super::{commands, open, tuning, unsynced_dir};
use crate::state::{Effect, HistoryQuery, Known, Order};

/// Returns the bytes of the journal that the newest page reads, after this `count` of credit limits.
fn cost_of_a_page(count: u64) -> u64 {
    let dir = unsynced_dir();
    let root = dir.path().join("state");
    let state = open(&root, tuning(false), None);
    let switch = entry::switch(entry::CLUSTER_VERSION);
    apply(&state, &mut Memory::new(), switch);
    let write = |some: &[Command<'_>]| {
        let index = state.view().index() + 1;
        state.apply(&[commands(index, some)]).unwrap();
    };
    let limits = Limits::from_bits(1).unwrap();
    write(&[ledger("l"), account("a", "l", limits)]);
    for credit_limit in 1..=count.into() {
        let of = ChangeOf::CreditLimit {
            id: "a",
            closed: None,
            credit_limit,
        };
        write(&[Command::Change(Change { of, metadata: "" })]);
    }
    state.close().unwrap();
    drop(state);

    let state = open(&root, tuning(false), None);
    let (view, core) = (state.view(), state.core());
    let query = HistoryQuery {
        order: Order::Descending,
        after: None,
        last: view.index(),
        limit: 5,
    };
    let before = core.counters.read_cost.get();
    let page = view.read(None, |reading| reading.account_history("a", query));
    let facts = page.unwrap().value.unwrap().facts;
    assert_eq!(facts.len(), 5);
    let Effect::CreditLimit { before: old, after } = facts[0].effect else {
        panic!("{facts:?}");
    };
    assert_eq!((old, after), (Known::Is(Some(after - 1)), count.into()));
    core.counters.read_cost.get() - before
}

#[test]
fn a_page_of_a_long_history_costs_as_much_as_one_of_a_short_history() {
    let short = cost_of_a_page(10);
    assert!(short > 0);
    assert_eq!(cost_of_a_page(500), short);
}
