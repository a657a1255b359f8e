//! Sums by date with closes, against the same sums from the transfers.

use std::collections::BTreeMap;

use quorate_machine::closes::{Boundary, CloseCommand, ClosedRow};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Command, entry};

use super::archiving::{archive_all, small};
use super::workload::Workload;
use super::{open, unsynced_dir};
use crate::state::{ReadFault, Reading, Span, State};
use crate::{Kind, LogEntry, LogId};

const LEDGER: &str = "ledger-1";

fn day(number: u32) -> Day {
    Day::parse(&format!("1970-01-{number:02}")).unwrap()
}

fn apply(state: &State, command: CloseCommand) {
    let id = LogId {
        term: 9,
        node: 1,
        index: state.view().index() + 1,
    };
    let body = entry::assemble(&[Command::Close(command)], 0).into();
    state
        .apply(&[LogEntry {
            id,
            kind: Kind::Commands,
            body,
        }])
        .unwrap();
}

/// Returns sums by account and by code for many periods.
fn reports(state: &State) -> Vec<(Vec<Balance>, BTreeMap<u32, Balance>)> {
    let spans = [2, 4, 5, 7, 20].into_iter().flat_map(|to| {
        let (from, to, zone) = (day(to / 2), day(to), None);
        [Span::Before { to, zone }, Span::Dates { from, to, zone }]
    });
    let report = |span| {
        let read = |reading: &Reading<'_>| {
            let mut reader = reading.balances(reading.index())?;
            reader.select(span, None);
            let sums = super::present::sums_of_each(&mut reader, reading, LEDGER)?;
            let sums = Vec::from_iter(sums.into_iter().map(|(_, sum)| sum));
            Ok::<_, ReadFault>((reader, sums))
        };
        let (reader, sums) = state.view().read(None, read).unwrap().value;
        (
            sums,
            if matches!(span, Span::Dates { .. }) {
                reader.into_codes()
            } else {
                BTreeMap::new()
            },
        )
    };
    spans.map(report).collect()
}

/// Returns a command with other sums for the days in `rows`. With a `code_offset`, they have new keys.
fn spoiled(rows: &[(u64, ClosedRow)], code_offset: u32) -> CloseCommand {
    let mut rows = rows.to_vec();
    for (_, row) in &mut rows {
        if let ClosedRow::Sum(sum) = row {
            sum.own.debits += 1;
            sum.code += code_offset;
        }
    }
    CloseCommand::Store(rows)
}

#[test]
fn a_close_changes_no_sum_even_if_it_is_interrupted_or_stored_again() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(false), None);
    state.apply(&Workload::for_reports(3).entries(70)).unwrap();
    archive_all(&state).unwrap();
    let (view, wanted) = (state.view(), reports(&state));
    assert!(wanted.windows(2).skip(1).all(|two| two[0].0 != two[1].0));
    let mut stored = Vec::new();
    for before in [4, 6, 20].map(day) {
        let boundary = Boundary {
            before,
            last_entry: 0,
        };
        apply(
            &state,
            CloseCommand::BeginWithDays {
                days: Zone::default().starts(day(1).through(before)),
                ledger: 1,
                boundary,
                time_zone: "UTC".to_owned(),
            },
        );
        let closes = view.closes(LEDGER).unwrap().unwrap();
        // The first attempt stores only half of the rows of each part.
        for divisor in [2, 1] {
            let mut after = None;
            loop {
                let mut part = view
                    .add_up_close::<ReadFault>(
                        &closes,
                        closes.all.last().unwrap(),
                        after.as_ref(),
                        &|| Ok(()),
                    )
                    .unwrap();
                part.rows.truncate(part.rows.len() / divisor);
                apply(&state, CloseCommand::Store(part.rows.clone()));
                apply(&state, spoiled(&part.rows, 0));
                stored.extend(part.rows);
                after = part.more;
                if after.is_none() {
                    break;
                }
            }
            assert_eq!(reports(&state), wanted);
        }
        apply(
            &state,
            CloseCommand::Complete {
                ledger: 1,
                before,
                open_from: end_of(0),
            },
        );
        apply(&state, spoiled(&stored, 1000));
        assert_eq!(reports(&state), wanted);
    }
    std::fs::remove_dir_all(dir.path().join("periods")).unwrap();
    assert_eq!(reports(&state), wanted);
}

#[test]
fn the_boundary_of_a_close_without_days_overrides_the_rules_of_its_zone() {
    let entries = Workload::for_reports(3).entries(70);
    let zone = Zone::default();
    for hours in [-20, 20] {
        let dir = unsynced_dir();
        let state = open(&dir.path().join("state"), small(false), None);
        state.apply(&entries).unwrap();
        let view = state.view();
        let begin = |before, hours: i64| {
            let midnight = zone
                .start_ns(before)
                .saturating_add_signed(hours * 3_600_000_000_000);
            let last_entry = view.entry_since(midnight).unwrap().value.unwrap() - 1;
            let (boundary, time_zone) = (Boundary { before, last_entry }, zone.name().to_owned());
            apply(
                &state,
                CloseCommand::Begin {
                    ledger: 1,
                    boundary,
                    time_zone,
                },
            );
            last_entry
        };
        let last_entry = begin(day(4), hours);
        let times = Vec::from_iter((0..60).map(|index| view.time_after(index).unwrap().unwrap()));
        let wanted = Vec::from_iter(
            times
                .iter()
                .map(|time_ns| Some(*time_ns) < view.time_after(last_entry).unwrap()),
        );
        let are_closed = |days: &Dating| {
            Vec::from_iter(
                times
                    .iter()
                    .map(|time_ns| days.date(None, *time_ns) < day(4)),
            )
        };
        assert_ne!(are_closed(&Dating::new(zone)), wanted);
        assert_eq!(
            are_closed(&view.closes(LEDGER).unwrap().unwrap().days),
            wanted
        );
        begin(day(6), 0);
        assert_eq!(
            are_closed(&view.closes(LEDGER).unwrap().unwrap().days),
            wanted
        );
    }
}
