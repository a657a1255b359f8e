//! Unit tests.

use super::*;
use crate::testing::log_id;

#[test]
fn a_log_id_that_no_entry_could_follow_is_refused() {
    for (index, is_valid) in [(u64::MAX - 1, true), (u64::MAX, false)] {
        let id = log_id(1, index);
        let mut bytes = Vec::new();
        put_log_id(&mut bytes, Some(id));
        assert_eq!(Reader(&bytes).log_id(), is_valid.then_some(Some(id)));
    }
}

#[test]
fn zeros_at_the_end_are_left_out_and_no_others() {
    for length in [0, 1, 255, 256, 257, 512, 1000] {
        let mut bytes = vec![0; length];
        assert_eq!(trim_zeros(&bytes), [0; 0]);
        for last in 0..length {
            bytes[last] = 1;
            assert_eq!(trim_zeros(&bytes), &bytes[..=last], "{length} bytes");
            bytes[last] = 0;
        }
    }
}
