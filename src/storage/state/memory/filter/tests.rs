//! Unit tests.

use super::*;
use crate::state::db::table_checksum::Seed;

#[test]
fn no_inserted_id_is_denied_and_few_others_are_not() {
    let (seed, segment) = (Seed::random(), FilterSegment::new(100_000));
    let hash = |n: u32| seed.hash(&n.to_le_bytes());
    (0..100_000).for_each(|n| segment.insert(hash(n)));
    assert!((0..100_000).all(|n| segment.may_contain(hash(n))));
    let wrong = (100_000..200_000)
        .filter(|&n| segment.may_contain(hash(n)))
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
    assert!(hashes.iter().all(|hash| copy.may_contain(*hash)));
    assert_eq!(
        (copy.capacity(), copy.to_bytes()),
        (112, segment.to_bytes())
    );
    assert!(FilterSegment::from_bytes(&[0; 33]).is_none());
}
