//! Unit tests.

use super::*;

const BYTES: usize = 64 << 10;

#[test]
fn every_added_key_passes_and_few_others_do() {
    let seed = Seed::random();
    for (bits_per_id, percent_max) in [(24, 0.6), (12, 2.0), (8, 4.5), (4, 17.5)] {
        let (bloom, count) = (Bloom::new(seed, BYTES), BYTES * 8 / bits_per_id);
        let id = |number: usize| format!("transfer-{number}").into_bytes();
        // The builder and an index flush add at the same time.
        std::thread::scope(|scope| {
            for first in 0..2 {
                let mut adder = bloom.adder();
                scope.spawn(move || (first..count).step_by(2).for_each(|n| adder.add(&id(n))));
            }
        });
        let passes = |number: &usize| bloom.has(seed.hash(&id(*number)));
        assert_eq!((0..count).filter(passes).count(), count);
        let percent = (count..count + 100_000).filter(passes).count() as f64 / 1000.0;
        assert!(percent < percent_max, "{percent} % at {bits_per_id} bits");
    }
}

#[test]
fn the_size_doubles_up_to_any_limit() {
    let sizes = Sizes {
        bytes_min: 100,
        bytes_max: 1000,
    };
    let bytes = [0, 83, 84, 200, 666, u64::MAX].map(|ids| sizes.bytes_for(ids));
    assert_eq!(bytes, [120, 120, 248, 496, 1000, 1000]);
    assert!(!sizes.is_exceeded_by(666) && sizes.is_exceeded_by(668));
}
