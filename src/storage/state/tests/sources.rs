//! The sources of lists and the authors of transfers, against the whole journal of a memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_machine::kinds::{self, Status};
use quorate_machine::{Memory, Position, Record};

use super::archiving::{archive_all, small};
use super::workload::Workload;
use super::{open, unsynced_dir};
use crate::Kind;
use crate::state::{
    AccountQuery, Listed, Order, ReadFault, Reading, Standing, State, TransferQuery, TransferRow,
    View,
};

/// Checks that a list with one `condition` has the rows of `all` that `belongs` accepts, once each and in order.
fn check(
    reading: &Reading<'_>,
    all: &[TransferRow],
    condition: impl Fn(&mut TransferQuery),
    belongs: impl Fn(&TransferRow) -> bool,
) {
    let mut wanted = Vec::from_iter(
        all.iter()
            .filter(|row| belongs(row))
            .map(|row| row.position),
    );
    for order in [Order::Ascending, Order::Descending] {
        let mut query = TransferQuery {
            listed: Listed::Transactions,
            order,
            ..TransferQuery::default()
        };
        condition(&mut query);
        assert!(!wanted.is_empty(), "{query:?}");
        for limit in [2, 50] {
            let mut scan = reading
                .scan(query.clone(), reading.index(), Arc::new(|_| true))
                .unwrap();
            let mut found = Vec::new();
            loop {
                let part = scan.next(reading, limit).unwrap();
                found.extend(part.rows.iter().map(|row| row.position));
                if part.more.is_none() {
                    break;
                }
            }
            assert_eq!(found, wanted, "{query:?} {limit}");
        }
        wanted.reverse();
    }
}

fn check_lists(
    reading: &Reading<'_>,
    authors: &BTreeMap<Position, Option<String>>,
) -> Result<(), ReadFault> {
    let all = reading.transfers_at(&Vec::from_iter(authors.keys().copied()))?;
    assert!(reading.authors(&all)?.iter().eq(authors.values()));
    for kind in [kinds::Kind::Hold, kinds::Kind::Refund] {
        check(
            reading,
            &all,
            |of| of.kind = Some(kind),
            |row| row.kind() == kind,
        );
    }
    for status in [Status::Refused, Status::Held, Status::Expired] {
        check(
            reading,
            &all,
            |of| of.status = Some(status),
            |row| row.status() == status,
        );
    }
    check(
        reading,
        &all,
        |of| of.author = Some("ann".into()),
        |row| authors[&row.position].as_deref() == Some("ann"),
    );
    for prefix in ["account:0", "account:"] {
        check(
            reading,
            &all,
            |of| of.prefix = Some(prefix.into()),
            |row| row.debit_account.starts_with(prefix) || row.credit_account.starts_with(prefix),
        );
    }
    Ok(())
}

fn check_all(view: &View, authors: &BTreeMap<Position, Option<String>>) {
    view.read(None, |reading| check_lists(reading, authors))
        .unwrap();
    let core = &view.core;
    let count = core.read().unwrap().account_count();
    let account = |number| {
        core.read()
            .unwrap()
            .accounts
            .get(&core.db, number)
            .unwrap()
            .unwrap()
    };
    let wanted = (1..=count).filter(|number| account(*number).is_below_zero());
    let query = AccountQuery {
        standing: Some(Standing::Negative),
        ..AccountQuery::default()
    };
    let found = view.read(None, |reading| {
        reading.with_sums(reading.accounts(&query, None, 1000)?.rows)
    });
    let ids = found
        .unwrap()
        .value
        .into_iter()
        .map(|account| account.row.id);
    assert!(ids.eq(wanted.map(|number| core.fixed(number).unwrap().id.clone())));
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
