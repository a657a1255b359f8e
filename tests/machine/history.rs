//! A state built again from nothing but its journal.

use std::collections::BTreeMap;

use quorate_machine::{Memory, Record};

/// That the journal of `store` rolled forward, as a node does after a restart, gives all that `store` derived live.
pub(crate) fn assert_rebuilds(store: &Memory) {
    let mut entries: BTreeMap<u64, Vec<&[u8]>> = BTreeMap::new();
    for (at, bytes) in store.journal() {
        entries.entry(at.index).or_default().push(bytes);
    }
    let mut copy = Memory::new();
    for (index, records) in entries {
        let records = records.into_iter().map(Record::decode);
        let records: Vec<Record<'_>> = records.collect::<Result<_, _>>().expect("they are records");
        copy.follow_records(index, copy.time_ns() + 1, &records)
            .expect("the records fit their state");
    }
    assert_eq!(
        derived(&copy),
        derived(store),
        "the state is not what its journal says"
    );
}

/// A dump without its first and last line: how far it is and the digest, which also count entries without records.
fn derived(store: &Memory) -> String {
    let dump = store.dump();
    let lines: Vec<&str> = dump
        .lines()
        .filter(|line| !line.starts_with("applied "))
        .collect();
    lines
        .into_iter()
        .filter(|line| !line.starts_with("digest "))
        .collect::<Vec<_>>()
        .join("\n")
}
