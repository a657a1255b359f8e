//! The sources of lists and the authors of transfers, against the whole journal of a memory.

use std::collections::BTreeMap;

use quorate_machine::{Ending, Memory, Position, Record};

use super::archiving::{archive_all, small};
use super::workload::Workload;
use super::{open, unsynced_dir};
use crate::Kind;
use crate::state::{Order, Recorded, Source, Standing, State, Stretch, TransferRow, View};

/// Checks that `source` has the rows of `all` that `belongs` accepts, once each and in order.
fn check(view: &View, all: &[TransferRow], source: Source, belongs: impl Fn(&TransferRow) -> bool) {
    let positions = |rows: &[TransferRow]| {
        Vec::from_iter(
            rows.iter()
                .filter(|row| belongs(row))
                .map(|row| row.position),
        )
    };
    let (mut wanted, sources) = (positions(all), [source]);
    assert!(!wanted.is_empty(), "{sources:?}");
    for order in [Order::Ascending, Order::Descending] {
        for limit in [2, 50] {
            let mut stretch = Stretch {
                ledger: None,
                recorded: Recorded::All,
                order,
                entries: 0..=u64::MAX,
                after: None,
                limit,
            };
            let mut found = Vec::new();
            loop {
                let part = view.candidates(&sources, &stretch).unwrap().value;
                found.extend(positions(&part.rows));
                stretch.after = part.more;
                if part.more.is_none() {
                    break;
                }
            }
            assert_eq!(found, wanted, "{sources:?} {stretch:?}");
        }
        wanted.reverse();
    }
}

fn check_all(view: &View, authors: &BTreeMap<Position, Option<String>>) {
    let positions = Vec::from_iter(authors.keys().copied());
    assert!(
        view.authors(&positions)
            .unwrap()
            .iter()
            .eq(authors.values())
    );
    let all = view.transfers_at(&positions).unwrap();
    let ending = |row: &TransferRow| Some(row.step.as_ref()?.left?.ended);
    for kind in ["hold", "refund"] {
        check(view, &all, Source::Kind(kind), |row| {
            row.step.as_ref().and_then(|step| step.step.name()) == Some(kind)
        });
    }
    check(view, &all, Source::Refused, |row| row.refusal != 0);
    check(view, &all, Source::Held, |row| ending(row) == Some(None));
    check(view, &all, Source::Expired, |row| {
        ending(row) == Some(Some(Ending::Expired))
    });
    check(view, &all, Source::Author("ann".to_owned()), |row| {
        authors[&row.position].as_deref() == Some("ann")
    });
    for prefix in ["account:0", "account:"] {
        check(
            view,
            &all,
            view.source_of_prefix(prefix).unwrap().unwrap(),
            |row| row.debit_account.starts_with(prefix) || row.credit_account.starts_with(prefix),
        );
    }

    let accounts = view.core.read().unwrap().account_count();
    let account = |number| {
        view.core
            .read()
            .unwrap()
            .accounts
            .get(&view.core.db, number)
            .unwrap()
            .unwrap()
    };
    let negative = view.accounts_in(Standing::Negative, 0, 1000).unwrap().value;
    assert!(
        negative
            .iter()
            .map(|(number, _)| *number)
            .eq((1..=accounts).filter(|number| account(*number).is_below_zero()))
    );
}

#[test]
fn each_source_is_complete_across_an_upgrade_archiving_and_a_restart() {
    let (dir, mut memory) = (unsynced_dir(), Memory::new());
    let path = dir.path().join("state");
    let state = open(&path, small(false), None);
    for entry in Workload::for_reports(5).entries(70) {
        if entry.kind == Kind::Commands {
            memory
                .apply_in_term(entry.id.term, entry.id.index, &entry.body)
                .unwrap();
        }
        state.apply(&[entry]).unwrap();
    }
    let mut authors = BTreeMap::<Position, _>::new();
    for (at, bytes) in memory.journal() {
        match Record::decode(bytes).unwrap() {
            Record::LedgerAuthors(list) => {
                for (own, author) in authors.range_mut(Position { record: 0, ..at }..) {
                    *author = list.of(own.record).map(str::to_owned);
                }
            }
            record => authors.extend(record.transfer().map(|_| (at, None))),
        }
    }
    assert!(
        state
            .core()
            .read()
            .unwrap()
            .class_lists
            .unwrap()
            .0
            .complete_ns
            > 0
    );
    check_all(&state.view(), &authors);
    archive_all(&state).unwrap();
    state.close().unwrap();
    drop(state);
    assert_eq!(State::verify(&path).unwrap().problems, [""; 0]);
    check_all(&open(&path, small(false), None).view(), &authors);
}
