//! Unit tests.

use super::*;

#[test]
fn the_copy_answers_only_for_leases_and_only_while_it_is_complete() {
    let mut copy = LeaseRows::new(2 * (ROW_BYTES + 3));
    for key in [b"e1", b"e1", b"h1", b"e2"] {
        copy.set(key, Some(b"v"));
    }
    copy.set(b"e1", None);
    copy.set(b"k1", Some(b"v"));
    let found = [b"e1", b"e2", b"h1"].map(|key| copy.get(key));
    assert_eq!(found, [Some(None), Some(Some(&b"v"[..])), None]);
    assert_eq!(copy.range([b"e", b"e9"]).map(Iterator::count), Some(1));
    assert!(copy.range([b"e", b"k9"]).is_none(), "holds are in between");
    copy.set(b"k2", Some(b""));
    copy.set(b"k2", None);
    assert_eq!(copy.get(b"e2"), None);
}
