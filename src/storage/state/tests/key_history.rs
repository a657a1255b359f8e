//! Reads through anchors, links and remembered counts, against a replay of all records.

use quorate_machine::testing::{delete, put};
use quorate_machine::{ACCESS_KEY, Command, KeyCommand, KeyRange, Memory, Op, Position, entry};

use super::archiving::{archive_all, small};
use super::keys::{apply, replayed};
use super::workload::Workload;
use super::{Tuning, commands, open, unsynced_dir};
use crate::state::db::anchors::{self, Anchored};
use crate::state::db::layout::as_index;
use crate::state::db::meta;
use crate::state::{KeyChange, KeyChanges, State, View, When};

/// The first key is written most often. Some keys begin with others.
const KEYS: [&str; 8] = [
    "h",
    "a",
    "a\0",
    "a\0\0",
    "a\u{1}",
    "a/\u{e9}",
    "b",
    "\u{10ffff}",
];

fn key(random: &mut Workload) -> &'static str {
    KEYS[as_index(random.below(8))]
}

fn range(random: &mut Workload) -> KeyRange {
    match random.below(4) {
        0 => KeyRange::key(key(random)),
        1 => KeyRange::prefix(key(random)),
        2 => KeyRange::prefix(""),
        _ => KeyRange {
            from: key(random).bytes().take(3).collect(),
            to: key(random).into(),
        },
    }
}

fn command(random: &mut Workload) -> Command<'static> {
    let value = &[7; 99][..as_index(random.below(99))];
    match random.below(20) {
        0..6 => put(KEYS[0], value),
        6..12 => put(key(random), value),
        12..16 => delete(KEYS[as_index(1 + random.below(7))]),
        16 => Command::Keys(KeyCommand::Txn(vec![Op::Delete {
            range: KeyRange::prefix("a"),
            previous: false,
        }])),
        17 => put(ACCESS_KEY, value),
        _ => put("other", &[0; 9000]),
    }
}

/// Returns all changes after the entry at `after`, which `next` reads in parts.
pub(super) fn all_changes(
    view: &View,
    mut after: u64,
    next: impl Fn(u64) -> Option<KeyChanges>,
) -> Vec<(Position, KeyChange)> {
    let mut all = Vec::new();
    while after < view.index() {
        let part = next(after).unwrap();
        assert!(part.index > after);
        for (at, change) in part.value {
            assert!(after < at.index && at.index <= part.index);
            all.push((at, change));
        }
        after = part.index;
    }
    all
}

fn check_pages(view: &View, memory: &Memory, mut range: KeyRange, when: When) {
    let mut wanted = replayed(memory, when);
    loop {
        wanted.retain(|row| range.includes(&row.key) && row.key != ACCESS_KEY.as_bytes());
        let mut rows = Vec::new();
        let counted = view.kv_scan_counted(&range, when, u64::MAX, &mut |row| {
            rows.push(row);
            rows.len() <= 2
        });
        let count = counted.unwrap().unwrap().value.count;
        assert_eq!(count, Some(wanted.len() as u64), "{range:?} {when:?}");
        assert_eq!(rows, wanted[..wanted.len().min(3)], "{range:?} {when:?}");
        if rows.len() <= 2 {
            return;
        }
        range = range.beyond(&rows[1].key);
    }
}

fn check_past(view: &View, memory: &Memory, random: &mut Workload) {
    let counter = view.counter().unwrap().value.unwrap();
    for _ in 0..8 {
        let revision =
            counter.revision - random.below(counter.revision - counter.compacted.max(1) + 1);
        check_pages(view, memory, range(random), When::Revision(revision));
    }
    // Values can lack their copies before the oldest mark.
    let ((first, _), _) = view.revision_start(counter.compacted + 1).unwrap();
    for index in (first + 1..=view.index()).step_by(13) {
        check_pages(view, memory, range(random), When::Index(index));
    }
    for key in KEYS {
        let wanted = (view.key(key.as_bytes()).unwrap().value, counter.revision);
        assert_eq!(view.kv_with_revision(key.as_bytes()).unwrap(), wanted);
    }
    assert_eq!(
        view.kv_with_revision(ACCESS_KEY.as_bytes()).unwrap().0,
        None
    );
}

fn check_changes(view: &View, random: &mut Workload) {
    let floor = view.retention().unwrap().floor;
    let all = all_changes(view, floor, |after| view.all_key_changes(after).unwrap());
    for _ in 0..8 {
        let (range, after) = (range(random), floor + random.below(view.index() - floor));
        let mut wanted = all.clone();
        wanted.retain(|(at, change)| at.index > after && range.includes(&change.key));
        let found = all_changes(view, after, |after| {
            view.key_changes_in(&range, after).unwrap()
        });
        assert_eq!(found, wanted, "{range:?} after {after}");
        assert!(floor == 0 || view.key_changes_in(&range, floor - 1).unwrap().is_none());
    }
    for key in KEYS.map(str::as_bytes) {
        let changes = all.iter().rev().filter(|(_, change)| change.key == key);
        let mut wanted: Vec<_> = changes.cloned().collect();
        for pair in wanted
            .windows(2)
            .filter(|pair| pair[0].1.revision > 1)
            .take(5)
        {
            assert_eq!(
                view.previous_row(&pair[0].1, 0).unwrap(),
                Ok(pair[1].1.new.clone())
            );
        }
        let limit = 1 << random.below(10);
        let since = wanted.get(limit).map_or(floor, |(at, _)| at.index);
        wanted.truncate(limit);
        assert_eq!(
            view.key_log(key, limit, usize::MAX).unwrap().value,
            (wanted, since)
        );
    }
}

/// Leaves the tables without anchors for all entries after the first one.
fn remove_anchors(state: &State) {
    let db = &state.core().db;
    anchors::trim(db, u64::MAX).unwrap();
    let mut batch = db.batch();
    meta::put(&mut batch, &Anchored { after: 0, last: 1 });
    db.write(batch).unwrap();
    db.flush().unwrap();
}

#[test]
fn the_past_equals_a_replay_through_truncations_snapshots_and_entries_without_anchors() {
    for (seed, overlay_bytes_max) in [(1, 1 << 10), (2, 128 << 10)] {
        let tuning = Tuning {
            overlay_bytes_max,
            batch_bytes_max: 1 << 20,
            index_flush_journal_bytes: 1 << 20,
            ..small(false)
        };
        let (dir, mut random) = (unsynced_dir(), Workload::new(seed));
        let root = dir.path().join("state");
        let (mut state, mut memory) = (open(&root, tuning, None), Memory::new());
        let unlinked = [put("a", b"1"), put("a", b"2"), put("b", b""), delete("b")];
        apply(&state, &mut memory, entry::assemble(&unlinked, 0));
        apply(&state, &mut memory, entry::switch(entry::CLUSTER_VERSION));
        for index in 3..=240 {
            let count = if index % 37 == 0 {
                150
            } else {
                1 + random.below(4)
            };
            let mut commands: Vec<_> = (0..count).map(|_| command(&mut random)).collect();
            if index > 100 && index % 45 == 0 {
                commands.push(Command::Truncation { last: index - 80 });
            }
            apply(
                &state,
                &mut memory,
                entry::assemble(&commands, index * 900_000_000),
            );
            check_pages(&state.view(), &memory, KeyRange::prefix(""), When::Now);
            if index % 25 == 0 {
                archive_all(&state).unwrap();
            }
            if index % 80 == 0 {
                state.close().unwrap();
                if index == 80 {
                    remove_anchors(&state);
                }
                drop(state);
                assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
                state = open(&root, tuning, None);
            }
            if index == 190 {
                state.checkpoint(&dir.path().join("copy")).unwrap();
                state.install(&dir.path().join("copy")).unwrap();
            }
            if index % 10 == 0 {
                check_past(&state.view(), &memory, &mut random);
                check_changes(&state.view(), &mut random);
            }
        }
        let core = state.core();
        let live = core.read().unwrap();
        assert_eq!(live.anchored_after, 80);
        let [all, retained] =
            [0, core.floor()].map(|after| anchors::checksum(&core.db, live.seed, after).unwrap());
        assert_eq!(all, retained, "archived entries keep no anchors");
    }
}

#[test]
fn a_copy_in_the_chunk_before_its_change_is_found() {
    let (dir, mut memory) = (unsynced_dir(), Memory::new());
    let state = open(&dir.path().join("state"), small(false), None);
    apply(&state, &mut memory, entry::switch(entry::CLUSTER_VERSION));
    let keys: Vec<_> = (0..100).map(|number| number.to_string()).collect();
    let puts: Vec<_> = keys.iter().map(|key| put(key, b"old")).collect();
    // The further put shifts the pairs of copy and removal by one record.
    let mut removals: Vec<_> = keys.iter().map(|key| delete(key)).collect();
    removals.insert(50, put("new", b""));
    let steps = [
        puts,
        vec![],
        removals,
        vec![Command::Truncation { last: 2 }],
    ];
    for (commands, minute) in steps.iter().zip(1..) {
        apply(
            &state,
            &mut memory,
            entry::assemble(commands, minute * 60_000_000_000),
        );
    }
    check_pages(&state.view(), &memory, KeyRange::prefix(""), When::Index(3));
}

#[test]
fn verify_finds_a_missing_anchor() {
    let dir = unsynced_dir();
    let root = dir.path().join("state");
    let state = open(&root, small(false), None);
    apply(
        &state,
        &mut Memory::new(),
        entry::switch(entry::CLUSTER_VERSION),
    );
    state
        .apply(&[commands(2, &[put("a", b""), delete("a")])])
        .unwrap();
    state.flush().unwrap();
    anchors::trim(&state.core().db, 2).unwrap();
    state.close().unwrap();
    drop(state);
    let problems = State::verify(&root).unwrap().problems;
    assert!(
        problems.concat().starts_with("anchors of keys"),
        "{problems:?}"
    );
}
