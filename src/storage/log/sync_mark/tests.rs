//! Unit tests.

use super::*;

#[test]
fn a_witness_that_could_not_be_written_again_is_refused() {
    let witness = Witness {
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
    assert_eq!(Witness::decode(&witness.encode()), Ok(witness.clone()));
    let last = Witness {
        sequence: u64::MAX,
        ..witness.clone()
    };
    assert!(Witness::decode(&last.encode()).is_err());
    let last = Witness {
        epoch: u64::MAX,
        ..witness
    };
    assert!(Witness::decode(&last.encode()).is_err());
}
