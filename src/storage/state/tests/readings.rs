//! A reading of an earlier log index shows what a reading of the present showed then.

use std::sync::Arc;

use quorate_machine::Record;
use quorate_machine::kinds::Status;

use super::archiving::{archive_all, small, with_truncations};
use super::workload::Workload;
use super::{memory, open, unsynced_dir};
use crate::state::options::Tuning;
use crate::state::{
    AccountQuery, Listed, Order, ReadFault, Reading, Standing, State, TransferQuery,
};

const PAIR: &str = r#"{"n":"1"}"#;

fn transfers(
    reading: &Reading<'_>,
    change: &dyn Fn(&mut TransferQuery),
) -> Result<String, ReadFault> {
    let (mut query, mut rows) = (TransferQuery::default(), Vec::new());
    change(&mut query);
    let mut scan = reading.scan(query, reading.index(), Arc::new(|_| true))?;
    loop {
        let mut part = scan.next(reading, 20)?;
        // The old value of a hold that was adjusted later states the first end as an adjusted one.
        for step in part.rows.iter_mut().filter_map(|row| row.step.as_mut()) {
            if let Some(left) = &mut step.left {
                left.adjusted_end_ns.get_or_insert(step.ends_ns);
            }
        }
        rows.extend(reading.refunded(&part.rows)?.into_iter().zip(part.rows));
        if part.more.is_none() {
            return Ok(format!("{rows:?}"));
        }
    }
}

fn accounts(
    reading: &Reading<'_>,
    standing: Option<Standing>,
    metadata: &str,
) -> Result<String, ReadFault> {
    let query = AccountQuery {
        standing,
        metadata: metadata.to_owned(),
        ..AccountQuery::default()
    };
    let (mut rows, mut after) = (Vec::new(), None);
    loop {
        let page = reading.accounts(&query, after, 2)?;
        rows.extend(reading.with_sums(page.rows)?);
        after = page.more;
        if after.is_none() {
            return Ok(format!("{rows:?}"));
        }
    }
}

/// Returns lists that together need each kind of old value.
fn lists(reading: &Reading<'_>) -> Result<[String; 9], ReadFault> {
    let first = reading.accounts(&AccountQuery::default(), None, 1)?.rows;
    let first = reading.with_sums(first)?.pop().map(|first| first.row.id);
    let held = Some(Status::Held);
    Ok([
        transfers(reading, &|of| of.listed = Listed::Transactions)?,
        transfers(reading, &|of| {
            (of.status, of.order) = (held, Order::Descending)
        })?,
        transfers(reading, &|of| {
            (of.status, of.account) = (held, first.clone())
        })?,
        transfers(reading, &|of| of.metadata = PAIR.into())?,
        transfers(reading, &|of| {
            (of.metadata, of.inherits) = (PAIR.into(), true)
        })?,
        accounts(reading, None, "")?,
        accounts(reading, None, PAIR)?,
        accounts(reading, Some(Standing::Negative), "")?,
        accounts(reading, Some(Standing::Closed), "")?,
    ])
}

/// Reads every fifth state of a workload when it is the present one, and again at the end. Returns how many were forgotten.
fn forgotten_of(mut workload: Workload, tuning: Tuning) -> usize {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), tuning, None);
    workload.batch_max = workload.batch_max.min(8);
    let apply = |entries| {
        state.apply(entries).unwrap();
        state.view().read(None, lists).unwrap()
    };
    let entries = workload.entries(80);
    let states = Vec::from_iter(entries.chunks(5).map(apply));
    let mut forgotten = 0;
    for first in &states {
        let again = state.view().read(Some(first.index), lists).unwrap();
        let named = states
            .iter()
            .find(|state| state.index == again.index)
            .unwrap();
        for (place, list) in again.value.iter().enumerate() {
            assert!(
                *list == named.value[place],
                "list {place} at {}",
                named.index
            );
        }
        forgotten += usize::from(again.index != first.index);
    }
    forgotten
}

#[test]
fn later_entries_change_no_list_of_an_earlier_state() {
    for workload in [Workload::new(7), Workload::for_holds(3)] {
        assert_eq!(forgotten_of(workload, small(false)), 0);
    }
}

#[test]
fn beyond_the_memory_for_old_values_a_read_names_the_state_that_it_shows() {
    let tuning = Tuning {
        old_values_bytes: 16 << 10,
        ..small(false)
    };
    let forgotten = forgotten_of(Workload::for_holds(3), tuning);
    assert!((1..15).contains(&forgotten), "{forgotten}");
}

#[test]
fn the_last_ledger_entry_does_not_depend_on_the_archive() {
    let (dir, entries) = (unsynced_dir(), with_truncations(5, 70));
    let memory = memory(&entries);
    let of_ledger = memory
        .journal()
        .filter(|(_, bytes)| Record::decode(bytes).unwrap().is_of_ledger());
    let indexes = Vec::from_iter(of_ledger.map(|(at, _)| at.index));
    let check = |state: &State| {
        for last in (0..70).chain((0..70).rev()) {
            let wanted = indexes.iter().copied().rfind(|index| *index <= last);
            assert_eq!(
                state
                    .view()
                    .read(None, |reading| reading.last_ledger_entry(last))
                    .unwrap()
                    .value,
                wanted.unwrap_or(0)
            );
        }
    };
    let state = open(&dir.path().join("state"), small(false), None);
    state.apply(&entries).unwrap();
    check(&state);
    archive_all(&state).unwrap();
    assert!(state.core().floor() > 10);
    check(&state);
}
