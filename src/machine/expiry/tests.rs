#![expect(
    clippy::arithmetic_side_effects,
    reason = "an overflow would end the test"
)]

use super::*;
use crate::commands::clocks::first;
use crate::entry::assemble;
use crate::record::timers::TIMER;
use crate::testing::{account, ledger, transfer};
use crate::{
    AccountRef, Adjustment, Command, Ending, KeyCommand, Limits, Memory, NewTransfer, Refusal,
    Reply, Step, TransferResult,
};

const SECOND_NS: u64 = 1_000_000_000;

/// Applies an entry at this time.
fn at(store: &mut Memory, time_ns: u64, commands: &[Command<'_>]) {
    let index = store.applied() + 1;
    store.apply(index, &assemble(commands, time_ns)).unwrap();
}

fn two_accounts() -> Memory {
    let account = |id| account(id, "usd", Limits::default());
    let mut store = Memory::new();
    at(&mut store, 1, &[ledger("usd"), account("a"), account("b")]);
    store
}

fn hold(id: &str, lasts_ns: u64) -> Command<'_> {
    Command::Transfers(vec![NewTransfer {
        step: Step::Hold { lasts_ns },
        ..transfer(id, AccountRef::Id("a"), AccountRef::Id("b"), 1)
    }])
}

fn grant(ttl: u64) -> Command<'static> {
    Command::Keys(KeyCommand::Grant { id: 1, ttl })
}

/// Returns the number of timers.
fn count(store: &mut Memory) -> usize {
    store
        .rows(&[TIMER], &[TIMER + 1], usize::MAX)
        .unwrap()
        .len()
}

fn due(store: &mut Memory) -> Option<u64> {
    let time_ns = store.time_ns();
    next_due(store, time_ns).unwrap()
}

#[test]
fn a_timer_is_handled_at_its_time() {
    let mut store = two_accounts();
    assert_eq!(due(&mut store), None);
    at(&mut store, 100, &[hold("h1", 50), hold("h2", 100)]);
    assert_eq!(due(&mut store), Some(150));
    at(&mut store, 149, &[]);
    assert_eq!(count(&mut store), 2);
    at(&mut store, 150, &[]);
    assert_eq!((count(&mut store), due(&mut store)), (1, Some(200)));
    at(&mut store, 170, &[hold("h3", 5)]);
    assert_eq!(due(&mut store), Some(175), "a shorter time counts at once");
    at(&mut store, 1000, &[]);
    assert_eq!((count(&mut store), due(&mut store)), (0, None));
}

#[test]
fn a_renewed_lease_stays_when_its_timer_fires() {
    let mut store = Memory::new();
    let filed = |store: &mut Memory| first(store, Clock::Lease).unwrap();
    at(&mut store, SECOND_NS, &[grant(1)]);
    let due_ns = filed(&mut store).unwrap();
    at(
        &mut store,
        2 * SECOND_NS,
        &[Command::Keys(KeyCommand::Renew(1))],
    );
    at(&mut store, due_ns - 1, &[]);
    assert_eq!(filed(&mut store), Some(due_ns), "the timer did not move");
    at(&mut store, due_ns, &[]);
    assert_eq!(filed(&mut store), Some(due_ns + SECOND_NS));
    at(&mut store, due_ns + SECOND_NS, &[]);
    assert_eq!(filed(&mut store), None);
}

#[test]
fn an_entry_handles_a_limited_number_of_timers() {
    let mut store = two_accounts();
    let ids: Vec<String> = (0..2100).map(|number| format!("{number:04}")).collect();
    let holds: Vec<Command<'_>> = ids.iter().map(|id| hold(id, 5)).collect();
    at(&mut store, 2, &holds);
    at(&mut store, 10, &[]);
    assert_eq!(count(&mut store), 2100 - 1024);
    at(&mut store, 11, &[hold("h1", 0), hold("h2", 0)]);
    assert_eq!(count(&mut store), 2100 - 2 * 1024 - 2);
}

#[test]
fn a_hold_whose_timer_is_late_has_ended_for_adjustments_and_excess() {
    let mut store = two_accounts();
    let ids = Vec::from_iter((0..1100).map(|number| format!("{number:04}")));
    at(
        &mut store,
        2,
        &Vec::from_iter(ids.iter().map(|id| hold(id, 5))),
    );
    let of = store.find_transfer("1099").unwrap().unwrap();
    let adjust = |how| Step::Adjust {
        of,
        how,
        lasts_ns: 100,
    };
    let (keep, excess) = (false, true);
    let steps = [
        ("raise", adjust(Adjustment::Raise)),
        ("lower", adjust(Adjustment::Lower)),
        ("late", Step::Capture { of, keep, excess }),
    ];
    let batch = steps.map(|(id, step)| NewTransfer {
        step,
        ..transfer(id, AccountRef::Id("a"), AccountRef::Id("b"), 1)
    });
    let outcome = store.apply(3, &assemble(&[Command::Transfers(batch.to_vec())], 10));
    let Reply::Transfers(results) = outcome.unwrap().replies.remove(0) else {
        panic!("the command is a batch");
    };
    let how = Ending::Expired;
    assert_eq!(
        results[0],
        TransferResult::Refused(Refusal::HoldEnded { how })
    );
    assert!(
        results[1..]
            .iter()
            .all(|result| result.position().is_some())
    );
    // Only the timer releases the money, and so only once.
    assert_eq!(store.pending(1).unwrap().debits, 1100 - 1025);
    at(&mut store, 11, &[]);
    assert_eq!(
        (count(&mut store), store.pending(1).unwrap().debits),
        (0, 0)
    );
    assert_eq!(store.referred(of).unwrap().left.ended, Some(how));
    assert_eq!(store.account(1).unwrap().balance.debits, 1);
}

#[test]
fn a_lease_does_not_end_while_the_cluster_stands_still() {
    let mut store = Memory::new();
    let mut time_ns = 1;
    // A lease outlives its time to live by a second.
    at(&mut store, time_ns, &[grant(2)]);
    for _ in 0..2 {
        time_ns += 3600 * SECOND_NS;
        at(&mut store, time_ns, &[]);
        assert_eq!(count(&mut store), 1, "one second at most counts");
    }
    assert_eq!(due(&mut store), Some(time_ns + SECOND_NS / 2));
    at(&mut store, time_ns + SECOND_NS, &[]);
    assert_eq!(count(&mut store), 1);
    at(&mut store, time_ns + SECOND_NS + 1, &[]);
    assert_eq!((count(&mut store), due(&mut store)), (0, None));
    let journaled = store.journal().count();
    at(&mut store, time_ns + 3600 * SECOND_NS, &[]);
    assert_eq!(store.journal().count(), journaled, "nothing is recorded");
}
