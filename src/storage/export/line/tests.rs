use quorate_machine::testing::{delete, put};
use quorate_machine::{KvPut, entry};

use super::*;
use crate::testing;

#[test]
fn a_conditional_put_that_may_be_deferred_gets_no_reason_from_the_records() {
    let (mut memory, value) = (Memory::new(), vec![0; 1 << 20]);
    memory
        .apply(1, &entry::switch(entry::CLUSTER_VERSION))
        .unwrap();
    let keys = Vec::from_iter((0..17).map(|key| key.to_string()));
    for (key, index) in keys.iter().zip(2..) {
        apply(&mut memory, &testing::commands(index, &[put(key, &value)])).unwrap();
    }
    let mut changes = Vec::from_iter(keys[1..].iter().map(|key| delete(key)));
    changes.push(Command::KvPut(KvPut {
        key: &keys[0],
        value: b"",
        expect: Expect::Present,
    }));
    let last = LogEntry {
        body: entry::assemble(&changes, 60_000_000_000).into(),
        ..testing::commands(19, &[])
    };
    let earlier = memory.journal().count();
    let exact = apply(&mut memory, &last).unwrap();
    assert_eq!(exact[16].code, Some(Rejection::Deferred.code()));
    let records = memory.journal().skip(earlier);
    let records = Vec::from_iter(records.map(|(_, bytes)| Record::decode(bytes).unwrap()));
    let paired = pair(&last, 0, &records, &|number| Ok(number.to_string())).unwrap();
    assert_eq!((paired[16].result, paired[16].code), (Some(false), None));
}
