//! Unit tests.

use super::*;

fn at(record: u32) -> Position {
    Position { index: 5, record }
}

#[test]
fn ids_are_found_and_forgotten_when_taken_back() {
    let mut transfer_index = TransferIndex::new(1);
    // All ids have the same hash, so that only a comparison of the ids themselves can distinguish them.
    for (id, record) in [("a", 0), ("ab", 1), ("", 2), ("b", 3)] {
        transfer_index.push(1 << 32, id, at(record), None);
    }
    assert_eq!(transfer_index.find(1 << 32, "ab"), Some(at(1)));
    assert_eq!(transfer_index.find(1 << 32, ""), Some(at(2)));
    transfer_index.pop(1 << 32);
    assert_eq!(transfer_index.find(1 << 32, "b"), None);
    assert_eq!(
        transfer_index.ids().map(|(id, _)| id).collect::<Vec<_>>(),
        [&b"a"[..], b"ab", b""]
    );
}
