//! Unit tests.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::{BuildHasherDefault, DefaultHasher};

use super::*;

#[test]
fn no_short_run_of_insertions_moves_a_large_part_of_the_entries() {
    const RUN: u64 = 2000;
    const RUNS: u64 = 120;
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let hash_of = |number: &u64| hasher.hash_one(number);
    let (mut table, moved) = (ShardedTable::default(), Cell::new(0));
    let counting = |number: &u64| {
        moved.set(moved.get() + 1);
        hash_of(number)
    };
    for run in 0..RUNS {
        for number in run * RUN..(run + 1) * RUN {
            table.insert_unique(hash_of(&number), number, counting);
        }
        // On average, an insertion moves 1.44 entries. A single table would move up to 115 here, and equal shards about 12.
        let moved = moved.take();
        assert!(moved < 6 * RUN, "run {run} has moved {moved}");
    }
    assert!((0..RUNS * RUN).all(|number| table.find(hash_of(&number), |n| *n == number).is_some()));
}

#[test]
fn the_first_and_the_last_hash_have_a_shard() {
    assert_eq!([0, u64::MAX].map(shard_of), [0, SHARDS - 1]);
}

#[test]
fn a_map_keeps_its_entries_and_its_sums_through_all_changes() {
    let (mut map, mut model) = (ShardedMap::default(), BTreeMap::new());
    for step in 0..20_000_u64 {
        let key = step * step % 4999;
        if step % 3 == 0 {
            map.remove(key);
            model.remove(&key);
        } else {
            assert_eq!(map.insert(key, step), model.insert(key, step));
        }
        assert_eq!(map.get(key), model.get(&key));
    }
    map.sweep(map.len(), |step| step % 2 == 0);
    model.retain(|_, step| *step % 2 == 0);
    assert_eq!(BTreeMap::from_iter(map.iter().copied()), model);
    let sizes = map.table.shards.iter().map(HashTable::allocation_size);
    assert_eq!(map.allocation_size(), sizes.sum::<usize>());
    assert_eq!(map.len(), model.len());
}

#[test]
fn a_sweep_examines_few_entries_at_once_and_all_in_the_end() {
    let mut map = ShardedMap::default();
    for key in 0..50_000_u64 {
        map.insert(key, ());
    }
    for _ in 0..5000 {
        let before = map.len();
        map.sweep(10, |()| false);
        assert!(before - map.len() < 1000);
    }
    assert_eq!((map.len(), map.allocation_size()), (0, 0));
}
