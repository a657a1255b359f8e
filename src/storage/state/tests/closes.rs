//! Sums by date with closes, and the files of closes, against the same sums from the transfers.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::closes::{Boundary, CloseCommand, ClosedRow};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Command, entry};
use serde_json::Value;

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

/// Closes the days before each of `days`, and returns their files.
fn close_files(state: &State, days: [Day; 4]) -> [String; 4] {
    let view = state.view();
    days.map(|before| {
        let boundary = Boundary {
            before,
            last_entry: 0,
        };
        let begin = CloseCommand::BeginWithDays {
            days: Zone::default().starts(day(1).through(before)),
            ledger: 1,
            boundary,
            time_zone: "UTC".to_owned(),
        };
        apply(state, begin);
        let closes = view.closes(LEDGER).unwrap().unwrap();
        let close = closes.all.last().unwrap();
        let (mut after, mut open_from) = (None, end_of(close.index));
        loop {
            let part = view.add_up_close::<ReadFault>(&closes, close, after.as_ref(), &|| Ok(()));
            let part = part.unwrap();
            apply(state, CloseCommand::Store(part.rows));
            open_from = open_from.min(part.first_open.unwrap_or(open_from));
            after = part.more;
            if after.is_none() {
                break;
            }
        }
        let complete = CloseCommand::Complete {
            ledger: 1,
            before,
            open_from,
        };
        apply(state, complete);
        let read = view.read(None, |reading| {
            let (mut file, mut text) = (reading.close_file(&closes, close)?, Vec::new());
            while file.digest().is_none() {
                text.extend(file.next(reading)?);
            }
            Ok::<_, ReadFault>(text)
        });
        String::from_utf8(read.unwrap().value).unwrap()
    })
}

#[test]
fn the_transfers_in_the_file_of_a_close_add_up_to_its_sums_before_and_after_archiving() {
    for seed in 1..=4 {
        let entries = Workload::for_reports(seed).entries(70);
        let [recent, archived] = [false, true].map(|is_archived| {
            let dir = unsynced_dir();
            let state = open(&dir.path().join("state"), small(false), None);
            state.apply(&entries).unwrap();
            if is_archived {
                archive_all(&state).unwrap();
                assert!(!state.view().periods().is_empty());
            }
            close_files(&state, [2, 4, 7, 20].map(day))
        });
        assert_eq!(recent, archived);
        let (mut sums, mut transfers) = (BTreeMap::new(), 0);
        for file in recent {
            let mut unlisted = BTreeSet::new();
            let mut earlier = sums.clone();
            for line in file.lines().skip(1) {
                let row: Value = serde_json::from_str(line).unwrap();
                let text = |value: &Value| value.as_str().unwrap().to_owned();
                let number = |value: &Value| text(value).parse::<u128>().unwrap();
                for (side, name) in [("debit", "debits"), ("credit", "credits")] {
                    if row["transfer"].is_string() {
                        *sums.entry((text(&row[side]), name)).or_default() +=
                            number(&row["amount"]);
                        unlisted.insert(text(&row[side]));
                        continue;
                    }
                    let key = (text(&row["account"]), name);
                    unlisted.remove(&key.0);
                    let wanted = [earlier.remove(&key), sums.get(&key).copied()];
                    let stated = ["opening", "closing"].map(|when| number(&row[when][name]));
                    assert_eq!(
                        stated,
                        wanted.map(Option::unwrap_or_default),
                        "{seed}: {line}"
                    );
                }
                transfers += usize::from(row["transfer"].is_string());
            }
            assert_eq!(unlisted, BTreeSet::new());
        }
        assert!(transfers > 20, "{seed}: {transfers}");
    }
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
