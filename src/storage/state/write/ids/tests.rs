//! Unit tests.

use std::collections::BTreeSet;

use quorate_machine::Position;

use super::*;

/// Checks the sort of `ids` against a sort of their keys.
fn check(ids: &[String], space: &mut SortSpace) {
    let mut transfer_index = TransferIndex::new(1);
    let mut seen = BTreeSet::new();
    for (record, id) in (0..).zip(ids.iter().filter(|id| seen.insert(*id))) {
        let hash = u64::from(record) << 32;
        transfer_index.push(
            hash,
            id,
            Position {
                index: 1 + u64::from(record / 500),
                record: record % 500,
            },
            None,
        );
    }
    for whole_from in [None, Some(1), Some(2)] {
        let keys = RecentKeys {
            transfers: &transfer_index,
            rule: IdKeyRule { whole_from },
        };
        let key = |slot| keys.key(slot).as_bytes().to_vec();
        let mut wanted = Vec::from_iter((0..).take(seen.len()).map(key));
        wanted.sort_unstable();
        let found = sorted(keys, space).iter().map(slot_of).map(key);
        assert_eq!(Vec::from_iter(found), wanted);
    }
}

#[test]
fn ids_are_sorted_by_their_keys_wherever_they_differ() {
    let mut space = SortSpace::default();
    let mut random = 7_u64;
    let mut below = |end: usize| {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(random >> 33).unwrap() % end
    };
    // The ids have at most two other letters, so most pairs have a long common prefix.
    for (shared, len_max) in [
        (0, 133),
        (0, 60),
        (0, 14),
        (5, 40),
        (8, 44),
        (20, 42),
        (38, 40),
    ] {
        let ids = (0..3000).map(|_| {
            let mut id = vec![b'm'; shared + 1 + below(len_max - shared)];
            for letter in [b'a', b'z'] {
                let place = shared + below(id.len() - shared);
                id[place] = [letter, b'm'][below(2)];
            }
            String::from_utf8(id).unwrap()
        });
        check(&Vec::from_iter(ids), &mut space);
    }
}

#[test]
fn a_single_id_is_sorted() {
    for len in [1, 12, 40, 41] {
        check(&["a".repeat(len)], &mut SortSpace::default());
    }
}
