//! Unit tests.

use quorate_machine::ModIndex;

use super::*;

fn held(version: u64, value: &'static [u8]) -> CachedKey {
    let at = ModIndex {
        index: version,
        command: 0,
    };
    let meta = KvMeta {
        created: at,
        modified: at,
        version,
        revisions: Default::default(),
    };
    let value = Bytes::from_static(value);
    CachedKey::new(KvCell { meta, value }, version)
}

fn cache(entries: usize) -> BoundedCache<u64> {
    BoundedCache::new(Seed::random(), entries, |_, _| 1)
}

#[test]
fn a_key_has_the_value_that_was_set_last_in_either_generation() {
    let mut keys = cache(4);
    keys.set("a", 1);
    for filler in ["b", "c", "d"] {
        keys.set(filler, 1);
        keys.set("a", 2);
        assert_eq!(keys.get("a"), Some(2));
        assert_eq!(keys.peek("a"), Some(&2));
    }
    keys.remove("a");
    assert_eq!(keys.get("a"), None);
    // The key is set, moved to the old generation by other keys, and set again. The entry in the old generation must not win
    // over the newer one.
    keys.set("a", 3);
    keys.set("e", 1);
    keys.set("a", 4);
    keys.set("f", 1);
    assert_eq!(keys.peek("a"), Some(&4));
    assert_eq!(keys.get("a"), Some(4));
}

#[test]
fn used_keys_stay_and_the_size_of_the_others_is_bounded() {
    let mut keys = cache(200);
    for number in 0..1000 {
        keys.set(&format!("key-{number}"), number);
        assert_eq!(keys.get("key-0"), Some(0), "used all the time");
    }
    assert_eq!(keys.get("key-1"), None, "not used again");
    assert_eq!(keys.get("key-999"), Some(999));
    assert!(keys.young.entries.len() <= 100 && keys.old.entries.len() <= 100);
}

#[test]
fn writes_to_one_key_do_not_evict_others() {
    let mut keys = cache(6);
    keys.set("rare", 1);
    (0..100).for_each(|number| keys.set("busy", number));
    assert_eq!(keys.peek("rare"), Some(&1));
}

#[test]
fn rows_are_bounded_by_their_bytes() {
    let mut keys = BoundedCache::new(Seed::random(), 200 * ROW_BYTES, CachedKey::size);
    for number in 0..1000 {
        keys.set(format!("key-{number}").as_bytes(), held(number, b""));
    }
    assert_eq!(keys.peek(b"key-999"), Some(&held(999, b"")));
    assert!(keys.young.entries.len() <= 100 && keys.old.entries.len() <= 100);
}

#[test]
fn a_large_value_is_not_cached() {
    let large: &[u8] = &[7; VALUE_BYTES_MAX + 1];
    assert_eq!(held(1, large).cell(), None);
    let cell = held(1, &large[1..]).cell();
    assert_eq!(cell.map(|cell| cell.value.len()), Some(VALUE_BYTES_MAX));
}
