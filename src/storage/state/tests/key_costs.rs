//! The work of reads of keys, counted at two sizes.

use quorate_machine::testing::{delete, put};
use quorate_machine::{Command, KeyCommand, KeyRange, Memory, entry};

use super::key_history::all_changes;
use super::keys::apply;
use super::present;
use super::{Tuning, commands, open, unsynced_dir};
use crate::state::db::Table;
use crate::state::{State, StateOptions, View, When};

/// A state with the settings of production.
struct Measured {
    state: State,
    dir: tempfile::TempDir,
}

impl Measured {
    fn new() -> Measured {
        let dir = unsynced_dir();
        let state = open(
            &dir.path().join("state"),
            Tuning::new(StateOptions::default()),
            None,
        );
        apply(
            &state,
            &mut Memory::new(),
            entry::switch(entry::CLUSTER_VERSION),
        );
        Measured { state, dir }
    }

    /// Empties the block cache, which RocksDB fills when it checks a new file.
    fn restart(self) -> Measured {
        let Measured { state, dir } = self;
        let tuning = state.core().tuning;
        state.close().unwrap();
        // The release of the first snapshot makes RocksDB rewrite the files of its last level.
        drop(state.core().db.snapshot());
        state.settle().unwrap();
        drop(state);
        let state = open(&dir.path().join("state"), tuning, None);
        state.settle().unwrap();
        Measured { state, dir }
    }

    /// Applies one entry. Returns its log index.
    fn write(&self, some: &[Command<'_>]) -> u64 {
        let index = self.state.view().index() + 1;
        self.state.apply(&[commands(index, some)]).unwrap();
        index
    }

    fn fill(&self, prefix: &str, count: u64) {
        let keys: Vec<_> = (0..count)
            .map(|number| format!("{prefix}{number:06}"))
            .collect();
        for some in keys.chunks(50) {
            self.write(&Vec::from_iter(some.iter().map(|key| put(key, &[0; 100]))));
        }
    }

    fn revision(&self) -> u64 {
        self.state.view().counter().unwrap().value.unwrap().revision
    }

    fn cost(&self, read: impl FnOnce(&View)) -> u64 {
        let core = self.state.core();
        core.write_overlay().unwrap();
        let before = core.counters.read_cost.get();
        read(&self.state.view());
        core.counters.read_cost.get() - before
    }

    /// Returns the cost of a page, which must have `rows` rows.
    fn page_cost(&self, range: &KeyRange, when: When, rows: usize) -> u64 {
        self.cost(|view| {
            assert_eq!(present::keys(view, range, when, rows).unwrap().len(), rows);
        })
    }

    /// Returns the cost of a catch-up, and checks its changes against a scan of the journal.
    fn watch_cost(&self, range: &KeyRange, after: u64) -> u64 {
        let view = self.state.view();
        let mut wanted = all_changes(&view, after, |after| view.all_key_changes(after).unwrap());
        wanted.retain(|(_, change)| range.includes(&change.key));
        self.cost(|view| {
            let found = all_changes(view, after, |after| {
                let part = view.key_changes_in(range, after).unwrap()?;
                assert!(part.value.len() < 4000);
                Some(part)
            });
            assert!(found == wanted);
        })
    }
}

#[test]
fn the_past_of_a_range_costs_the_same_after_more_writes_to_other_keys() {
    let [few, many] = [500, 5000].map(|others| {
        let store = Measured::new();
        let index = store.write(&["a/again", "a/changed", "a/gone"].map(|key| put(key, b"1")));
        let (range, revision) = (KeyRange::prefix("a/"), store.revision());
        store.fill("b/", others);
        store.write(&[delete("a/again"), put("a/changed", b"2"), delete("a/gone")]);
        store.fill("b/", others);
        store.write(&[put("a/again", b"2")]);
        [
            store.page_cost(&range, When::Index(index), 3),
            store.page_cost(&range, When::Revision(revision), 3),
            store.watch_cost(&range, index),
            store.cost(|view| {
                assert_eq!(view.key_log(b"a/again", 9, 999).unwrap().value.0.len(), 3)
            }),
        ]
    });
    assert_eq!(few, many);
}

#[test]
fn a_page_of_the_past_and_a_short_catch_up_cost_the_same_in_a_larger_range() {
    let [few, many] = [500, 5000].map(|keys| {
        let (store, range) = (Measured::new(), KeyRange::prefix("a/"));
        store.fill("a/", keys);
        let pinned = When::Index(store.write(&[]));
        store.fill("a/", keys);
        let index = store.write(&[Command::Keys(KeyCommand::Compact(store.revision()))]);
        store.fill("b/", 300);
        [
            store.page_cost(&range, pinned, 10),
            store.watch_cost(&range, index),
        ]
    });
    assert!(
        many[0] == few[0] && many[1] < 2 * few[1],
        "{few:?} {many:?}"
    );
}

#[test]
fn an_old_version_of_a_hot_key_has_a_fixed_cost_and_its_catch_up_is_linear() {
    let [few, many] = [300, 1500].map(|rounds| {
        let store = Measured::new();
        let index = store.write(&[put("a/hot", b"")]);
        for _ in 0..rounds {
            store.write(&[
                put("a/hot", &[0; 2000]),
                put("a/lock", b""),
                delete("a/lock"),
            ]);
            store.write(&[put("other", &[0; 16_000])]);
        }
        let range = KeyRange::prefix("a/");
        [
            store.page_cost(&range, When::Index(index), 1),
            store.watch_cost(&range, index),
        ]
    });
    assert!(
        many[0] < 2 * few[0] && many[1] < 7 * few[1],
        "{few:?} {many:?}"
    );
}

/// Reads a page of 50 keys, and removes them from `range`. Returns the count.
fn next_page(view: &View, range: &mut KeyRange, when: When, steps_max: u64) -> Option<u64> {
    let mut keys = Vec::new();
    let counted = view.kv_scan_counted(range, when, steps_max, &mut |row| {
        keys.push(row.key);
        keys.len() <= 50
    });
    *range = range.clone().beyond(&keys[49]);
    counted.unwrap().unwrap().value.count
}

#[test]
fn paging_with_counts_is_linear_for_several_readers_while_keys_are_created() {
    let [few, many] = [500, 5000].map(|keys| {
        let store = Measured::new();
        store.fill("a/", keys);
        let revision = store.revision();
        let mut ranges = [(); 3].map(|()| KeyRange::prefix("a/"));
        let round = |page| {
            store.write(&[put(&format!("a/new{page}"), b""), put("other", b"")]);
            let readers = [
                (When::Now, page + 1),
                (When::Revision(revision + 1), 1),
                (When::Revision(revision), 0),
            ];
            store.cost(|view| {
                for (range, (when, created)) in ranges.iter_mut().zip(readers) {
                    assert_eq!(
                        next_page(view, range, when, u64::MAX),
                        Some(keys - 50 * page + created)
                    );
                }
            })
        };
        (0..keys / 50).map(round).sum::<u64>()
    });
    assert!(many <= 11 * few, "{few} {many}");
}

#[test]
fn a_count_takes_limited_steps_and_none_when_it_is_repeated() {
    let store = Measured::new();
    store.fill("a/", 100);
    let count = |steps_max| {
        next_page(
            &store.state.view(),
            &mut KeyRange::prefix("a/"),
            When::Now,
            steps_max,
        )
    };
    assert_eq!([48, 49, 0].map(count), [None, Some(100), Some(100)]);
}

#[test]
fn a_scan_that_shares_the_overlay_sees_no_later_write() {
    let store = Measured::new();
    store.fill("a/", 100);
    let mut rows = 0;
    let scanned = store
        .state
        .view()
        .scan_keys(&KeyRange::prefix("a/"), When::Now, &mut |_| {
            rows += 1;
            store.write(&[delete(&format!("a/{rows:06}"))]);
            true
        });
    assert_eq!((scanned.unwrap().unwrap().value, rows), (Some(101), 100));
}

#[test]
fn long_scans_do_not_fill_the_block_cache() {
    let store = Measured::new();
    store.fill("a/", 5000);
    let pinned = When::Index(store.write(&[]));
    store.fill("a/", 5000);
    let store = store.restart();
    let core = store.state.core();
    let cached = || {
        core.db
            .property(Table::Kv, "rocksdb.block-cache-usage")
            .unwrap()
    };
    let before = cached();
    assert!(before < 128 << 10, "{before}");
    for when in [When::Now, pinned] {
        store.page_cost(&KeyRange::prefix("a/"), when, 5000);
    }
    assert!(cached() < before + (128 << 10), "{before} {}", cached());
}

#[test]
fn a_list_before_many_rewrites_costs_about_one_scan_of_the_journal() {
    let (store, range) = (Measured::new(), KeyRange::prefix("a/"));
    let keys = Vec::from_iter((0..64).map(|number| format!("a/{number}")));
    let rewrite = |round| {
        let value = [round; 4096];
        store.write(&Vec::from_iter(keys.iter().map(|key| put(key, &value))))
    };
    let list = |view: &View, when| present::keys(view, &range, when, 99).unwrap();
    let points = [When::Index(rewrite(0)), When::Revision(store.revision())];
    let wanted = list(&store.state.view(), When::Now);
    for round in 1..=32 {
        rewrite(round);
    }
    for when in points {
        let cost = store.cost(|view| assert!(list(view, when) == wanted));
        assert!(cost < 3 * 32 * 64 * 4096, "{cost}");
    }
}

#[test]
fn a_page_of_the_recent_past_skips_the_keys_that_were_removed_before() {
    let [few, many] = [2000, 10_000].map(|removed| {
        let store = Measured::new();
        store.fill("a/", removed);
        let keys = Vec::from_iter((0..removed).map(|number| format!("a/{number:06}")));
        for some in keys.chunks(50) {
            store.write(&Vec::from_iter(some.iter().map(|key| delete(key))));
        }
        store.write(&["a/changed", "a/gone", "a/same"].map(|key| put(key, b"1")));
        let list =
            |view: &View, when| present::keys(view, &KeyRange::prefix("a/"), when, 9).unwrap();
        let (wanted, revision) = (list(&store.state.view(), When::Now), store.revision());
        store.write(&[put("a/changed", b"2"), delete("a/gone"), put("a/new", b"")]);
        store.cost(|view| assert_eq!(list(view, When::Revision(revision)), wanted))
    });
    assert!(many < 2 * few, "{few} {many}");
}

#[test]
fn a_catch_up_of_a_large_range_through_a_long_journal_comes_in_parts() {
    let (store, range, value) = (Measured::new(), KeyRange::prefix("a/"), vec![0; 256 << 10]);
    for number in 0..40 {
        store.write(&[put(&format!("a/{number}"), &value)]);
    }
    let after = store.state.view().index();
    for _ in 0..80 {
        store.write(&[put("other", &value)]);
    }
    let last = store.write(&[put("a/new", b"")]);
    store.cost(|view| assert!(view.key_changes_in(&range, after).unwrap().unwrap().index < last));
    assert!(store.watch_cost(&range, after) < 3 * 80 * (256 << 10));
}
