//! Unit tests.

use super::*;

#[test]
fn a_sync_mark_that_could_not_be_written_again_is_refused() {
    let mark = SyncMark {
        uuid: "a".to_owned(),
        sequence: 1,
        epoch: 1,
        clean: true,
        position: Position {
            segment: 1,
            offset: BLOCK,
        },
        chain: Chain::seed("a"),
        state: LogState::default(),
    };
    assert_eq!(SyncMark::decode(&mark.encode()), Ok(mark.clone()));
    let last = SyncMark {
        sequence: u64::MAX,
        ..mark.clone()
    };
    assert!(SyncMark::decode(&last.encode()).is_err());
    let last = SyncMark {
        epoch: u64::MAX,
        ..mark
    };
    assert!(SyncMark::decode(&last.encode()).is_err());
}
