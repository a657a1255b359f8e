//! Unit tests.

use super::*;
use crate::state::db::Access;
use crate::state::db::table_checksum::Seed;

fn has(segment: &FilterSegment, hash: u64) -> bool {
    segment.has_bits(hash, mask(hash))
}

#[test]
fn no_inserted_id_is_denied_and_few_others_are_not() {
    let (seed, segment) = (Seed::random(), FilterSegment::new(100_000));
    let hash = |n: u32| seed.hash(&n.to_le_bytes());
    (0..100_000).for_each(|n| segment.insert(hash(n)));
    assert!((0..100_000).all(|n| has(&segment, hash(n))));
    let wrong = (100_000..200_000)
        .filter(|&n| has(&segment, hash(n)))
        .count();
    assert!(wrong < 300, "{wrong} of 100,000 absent ids answered maybe");
}

#[test]
fn a_segment_survives_its_bytes() {
    let hashes: Vec<u64> = (0..100u64)
        .map(|n| n.wrapping_mul(0x9e37_79b9_7f4a_7c15))
        .collect();
    let segment = FilterSegment::new(100);
    hashes.iter().for_each(|hash| segment.insert(*hash));
    let copy = FilterSegment::from_bytes(&segment.to_bytes()).expect("own bytes");
    assert!(hashes.iter().all(|hash| has(&copy, *hash)));
    assert_eq!(
        (copy.capacity(), copy.to_bytes()),
        (112, segment.to_bytes())
    );
    assert!(FilterSegment::from_bytes(&[0; 33]).is_none());
}

#[test]
fn a_filter_of_many_rows_is_loaded_as_it_was_until_it_is_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("state-0"), Access::Create, 1 << 20).unwrap();
    // Each of the two segments takes two rows, and their hashes take more.
    let sizes = Sizes {
        first: 300_000,
        largest: 300_000,
        bytes_max: 1_200_000,
    };
    let hash = |n: u32| (u64::from(n) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let bytes = |filter: &Filter| Vec::from_iter(filter.segments.iter().map(|one| one.to_bytes()));
    let (mut filter, mut indexed) = (Filter::default(), Indexed::default());
    let mut add = |filter: &mut Filter, numbers: std::ops::Range<u32>| {
        let put = |key: &[u8], value: &[u8]| {
            let mut batch = db.batch();
            batch.put(Table::Filter, key, value);
            db.write(batch)
        };
        let mut stamp = db.batch();
        indexed.transfers.index += 1;
        let added = filter.add(numbers.map(hash), sizes, &mut indexed, &mut stamp, put);
        added.and_then(|()| db.write(stamp)).unwrap();
        indexed
    };
    for (from, to) in [(0, 140_000), (140_000, 400_000), (400_000, 600_000)] {
        let indexed = add(&mut filter, from..to);
        let loaded = load_filter(&db, &indexed, sizes).unwrap();
        assert!(loaded.complete && bytes(&loaded) == bytes(&filter));
        assert!((0..to).all(|n| loaded.may_contain(hash(n))));
    }
    let full = bytes(&filter);
    let indexed = add(&mut filter, 600_000..600_003);
    assert_eq!((indexed.segments_full, indexed.unfiltered), (2, 3));
    for filter in [filter, load_filter(&db, &indexed, sizes).unwrap()] {
        assert_eq!((filter.bytes(), filter.may_contain(0)), (0, true));
    }
    // Older releases load the segments.
    assert!(bytes(&stored_filter(&db, &indexed, sizes).unwrap()) == full);
}
