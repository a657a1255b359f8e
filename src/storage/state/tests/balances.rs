//! Balances at an earlier log index, against what single reads returned at that index.

use std::collections::BTreeMap;

use quorate_machine::Balance;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;

use super::archiving::{archive_all, small};
use super::present;
use super::workload::Workload;
use super::{open, unsynced_dir};
use crate::state::ReadFault;
use crate::state::{Order, Span, State, View};

const LEDGER: &str = "ledger-1";

type ById = BTreeMap<String, Balance>;

fn end() -> Day {
    Day::parse("1970-01-06").unwrap()
}

/// The workload sets and changes the dates.
fn counts(metadata: &str, time_ns: u64) -> bool {
    Zone::default().date_of(metadata, time_ns) < end()
}

/// The balances after one entry.
struct Expected {
    index: u64,
    all: ById,
    selected: ById,
}

fn expected(view: &View) -> Expected {
    let accounts = present::accounts_of(view, Some(LEDGER));
    let (index, mut all, mut selected) = (accounts.index, ById::new(), ById::new());
    for account in accounts.value {
        let rows = present::transfers(
            view,
            &present::of_account(&account.id, Order::Ascending),
            None,
            1000,
        );
        let sum = selected.entry(account.id.clone()).or_default();
        for row in rows.iter().filter(|row| counts(&row.metadata, row.time_ns)) {
            if row.debit_account == account.id {
                sum.debits += row.amount;
            } else {
                sum.credits += row.amount;
            }
        }
        all.insert(account.id, account.balance);
    }
    Expected {
        index,
        all,
        selected,
    }
}

fn read(state: &State, index: u64, is_selective: bool) -> Result<ById, ReadFault> {
    let found = state.view().read(None, |reading| {
        let mut reader = reading.balances(index)?;
        if is_selective {
            reader.select(
                Span::Before {
                    to: end(),
                    zone: None,
                },
                None,
            );
        }
        let found = present::sums_of_each(&mut reader, reading, LEDGER)?;
        assert!(found.is_sorted_by(|one, next| one.0 < next.0));
        // Groups must have the sums of their accounts.
        let (mut wanted, mut groups) = ([Balance::default(); 2], [0, 1].into_iter().cycle());
        for ((_, sum), group) in found.iter().zip(groups.clone()) {
            wanted[group as usize].debits += sum.debits;
            wanted[group as usize].credits += sum.credits;
        }
        let sums =
            reader.add_up::<ReadFault>(reading, LEDGER, "", |_, _| Ok(groups.next().unwrap()))?;
        assert_eq!(sums, wanted[..found.len().min(2)]);
        Ok(ById::from_iter(found))
    });
    found.map(|found| found.value)
}

#[test]
fn later_entries_and_missing_files_never_change_a_balance() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(false), None);
    let check = |then: &Expected| {
        assert_eq!(read(&state, then.index, false).unwrap(), then.all);
        assert_eq!(read(&state, then.index, true).unwrap(), then.selected);
    };
    let mut history = Vec::new();
    for entry in Workload::for_reports(3).entries(90) {
        state.apply(&[entry]).unwrap();
        history.last().into_iter().for_each(check);
        archive_all(&state).unwrap();
        history.push(expected(&state.view()));
    }
    history.iter().for_each(check);

    state.close().unwrap();
    drop(state);
    std::fs::remove_dir_all(dir.path().join("periods")).unwrap();
    let state = open(&dir.path().join("state"), small(false), None);
    let now = history.last().unwrap();
    assert_eq!(read(&state, now.index, false).unwrap(), now.all);
    assert!(read(&state, now.index, true).is_err());
    for then in &history {
        for (is_selective, wanted) in [(false, &then.all), (true, &then.selected)] {
            match read(&state, then.index, is_selective) {
                Ok(found) => assert_eq!(&found, wanted),
                Err(fault) => assert!(matches!(fault, ReadFault::Archived(_)), "{fault}"),
            }
        }
    }
}
