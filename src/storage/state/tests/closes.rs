//! Sums by date with closes, against the same sums from the transfers.

use std::collections::BTreeMap;

use quorate_machine::closes::{Boundary, CloseCommand};
use quorate_machine::day::Day;
use quorate_machine::position::end_of;
use quorate_machine::{Balance, Command, Fault, entry};

use super::archiving::{archive_all, small};
use super::workload::Workload;
use super::{open, unsynced_dir};
use crate::state::{Span, State};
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
        let (mut reader, mut sums) = (state.view().balances(None).unwrap(), Vec::new());
        reader.select(span, None);
        reader
            .for_each::<Fault>(LEDGER, "", &|| Ok(()), |_, sum| {
                sums.push(sum);
                Ok(())
            })
            .unwrap();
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

#[test]
fn a_close_changes_no_sum_even_if_it_is_interrupted() {
    let dir = unsynced_dir();
    let state = open(&dir.path().join("state"), small(false), None);
    state.apply(&Workload::for_reports(3).entries(70)).unwrap();
    archive_all(&state).unwrap();
    let (view, wanted) = (state.view(), reports(&state));
    assert!(wanted.windows(2).skip(1).all(|two| two[0].0 != two[1].0));
    for before in [4, 6, 20].map(day) {
        let boundary = Boundary {
            before,
            last_entry: 0,
        };
        apply(
            &state,
            CloseCommand::Begin {
                ledger: 1,
                boundary,
                time_zone: "UTC".to_owned(),
            },
        );
        let closes = view.closes(LEDGER).unwrap().unwrap();
        // The first attempt stores only half of the rows of each part.
        for divisor in [2, 1] {
            let mut after = None::<String>;
            loop {
                let mut part = view
                    .add_up_close::<Fault>(
                        &closes,
                        closes.all.last().unwrap(),
                        after.as_deref(),
                        &|| Ok(()),
                    )
                    .unwrap();
                part.rows.truncate(part.rows.len() / divisor);
                apply(&state, CloseCommand::Store(part.rows));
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
        assert_eq!(reports(&state), wanted);
    }
    std::fs::remove_dir_all(dir.path().join("periods")).unwrap();
    assert_eq!(reports(&state), wanted);
}
