//! Transactions, leases and reads of the past, against the machine's memory, which forgets nothing.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_machine::testing::{delete, put};
use quorate_machine::{
    Attach, COPIED_LEN_MAX, Command, Compare, KeyCommand, KeyRange, KeyRecord, KeyRow, Memory, Op,
    Record, Refusal, Relation, Target, entry,
};

use super::archiving::{archive_all, open_part, small};
use super::present;
use super::workload::Workload;
use super::{Tuning, commands, open, unsynced_dir};
use crate::state::memory::overlay::OVERLAY_ROWS_MAX;
use crate::state::{State, StateOptions, When};
use crate::{Kind, LogEntry, LogId};

const KEYS: [&str; 6] = ["a", "a/1", "a/2", "a/\u{e9}", "b", "c"];

fn key(random: &mut Workload) -> &'static str {
    KEYS[usize::try_from(random.below(6)).unwrap()]
}

fn range(random: &mut Workload) -> KeyRange {
    match random.below(3) {
        0 => KeyRange::key(key(random)),
        1 => KeyRange::prefix(key(random)),
        _ => KeyRange {
            from: key(random).bytes().take(3).collect(),
            to: key(random).into(),
        },
    }
}

/// Returns a value that can be too large for the cache, but not for a copy.
fn value(random: &mut Workload) -> Vec<u8> {
    let text = random.below(1000).to_string();
    text.repeat(if random.below(5) == 0 { 3000 } else { 1 })
        .into()
}

fn op(random: &mut Workload) -> Op {
    let (range, previous, values) = (range(random), true, true);
    match random.below(6) {
        0 => Op::Delete { range, previous },
        1 => Op::Get { range, values },
        _ => Op::Put {
            key: key(random).to_owned(),
            value: (random.below(9) > 0).then(|| value(random).into()),
            lease: match random.below(6) {
                0 => Attach::Own(1 + random.below(5)),
                1 => Attach::To(1 + random.below(2)),
                2 => Attach::Keep,
                _ => Attach::To(0),
            },
            previous,
        },
    }
}

fn command(random: &mut Workload, index: u64) -> Command<'static> {
    let id = 1 + random.below(2);
    Command::Keys(match random.below(24) {
        0..6 => return put(key(random), value(random).leak()),
        6 | 7 => return delete(key(random)),
        8 if index > 30 => {
            return Command::Truncation {
                last: index - 1 - random.below(30),
            };
        }
        9 | 10 => KeyCommand::Grant { id, ttl: 4 },
        11 => KeyCommand::Renew(id),
        12 => KeyCommand::Revoke(id),
        _ => {
            let condition = Compare {
                range: range(random),
                relation: Relation::Less,
                target: Target::Value(value(random).into()),
            };
            let [success, failure] = [(); 2].map(|()| vec![op(random), op(random)]);
            KeyCommand::Txn(Op::branch(vec![condition], success, failure))
        }
    })
}

pub(super) fn apply(state: &State, memory: &mut Memory, body: Vec<u8>) {
    let index = memory.applied() + 1;
    let wanted = memory.apply(index, &body).unwrap().replies;
    let id = LogId {
        term: 1,
        node: 1,
        index,
    };
    let (kind, body) = (Kind::Commands, body.into());
    assert_eq!(
        state.apply(&[LogEntry { id, kind, body }]).unwrap(),
        [wanted]
    );
}

/// Returns the keys at `when`, from all records since the beginning.
pub(super) fn replayed(memory: &Memory, when: When) -> Vec<KeyRow> {
    let mut keys = BTreeMap::new();
    for (at, bytes) in memory.journal() {
        let (key, revision, row) = match Record::decode(bytes).unwrap() {
            Record::Key(KeyRecord::Put(put)) => {
                let row = KeyRow::new(
                    put.key.to_vec(),
                    put.meta,
                    Bytes::copy_from_slice(put.value),
                );
                (put.key, row.revisions.modified, Some(row))
            }
            Record::Key(KeyRecord::Deleted { key, revision, .. }) => (key, revision, None),
            _ => continue,
        };
        match when {
            When::Index(index) if at.index > index => break,
            When::Revision(last) if revision > last => break,
            _ => keys.insert(key, row),
        };
    }
    keys.into_values().flatten().collect()
}

fn read(state: &State, range: &KeyRange, when: When) -> Result<Vec<KeyRow>, Refusal> {
    present::keys(&state.view(), range, when, 99)
}

#[test]
fn a_watch_begins_shortly_before_its_revision_however_far_the_mark_is() {
    let dir = unsynced_dir();
    let (state, mut memory) = (
        open(&dir.path().join("state"), small(false), None),
        Memory::new(),
    );
    apply(&state, &mut memory, entry::switch(entry::CLUSTER_VERSION));
    // The entry at each index has that revision, up to a long stretch without keys.
    for index in 2..=400 {
        let commands = Vec::from_iter((!(300..390).contains(&index)).then(|| put("a", b"")));
        apply(&state, &mut memory, entry::assemble(&commands, index));
    }
    for revision in 2..=310 {
        let ((after, _), _) = state.view().revision_start(revision).unwrap();
        let index = if revision < 300 {
            revision
        } else {
            revision + 90
        };
        assert!(
            after < index && (index >= 300 || index <= after + 17),
            "{revision}: {after}"
        );
        let when = When::Revision(revision);
        assert_eq!(
            read(&state, &KeyRange::key("a"), when),
            Ok(replayed(&memory, when))
        );
    }
}

#[test]
fn every_state_since_the_oldest_mark_can_be_read_through_truncations_and_restarts() {
    let mut reads = 0;
    // The copy of the leases is always complete, is given up at times, or is never used.
    for (seed, lease_cache_bytes) in [(0, 1 << 20), (1, 400), (2, 0)] {
        let tuning = Tuning {
            lease_cache_bytes,
            ..small(false)
        };
        let (dir, mut random) = (unsynced_dir(), Workload::new(seed));
        let root = dir.path().join("state");
        let (mut state, mut memory) = (open(&root, tuning, None), Memory::new());
        apply(
            &state,
            &mut memory,
            entry::assemble(&[put("a", b"old"), put("c", b"old")], 0),
        );
        apply(&state, &mut memory, entry::switch(entry::CLUSTER_VERSION));
        for index in 3..=300 {
            let commands: Vec<_> = (0..=random.below(3))
                .map(|_| command(&mut random, index))
                .collect();
            apply(
                &state,
                &mut memory,
                entry::assemble(&commands, index * 900_000_000),
            );
            if index % 15 > 0 {
                continue;
            }
            let counter = state.view().counter().unwrap().value.unwrap();
            let oldest = When::Index(counter.oldest_index);
            // A node answers in the same way before and after it has archived up to a truncation.
            let before = read(&state, &KeyRange::prefix(""), oldest);
            archive_all(&state).unwrap();
            if index % 60 == 0 {
                state.close().unwrap();
                drop(state);
                assert_eq!(State::verify(&root).unwrap().problems, [""; 0]);
                state = open(&root, tuning, None);
                assert_eq!(state.dump().unwrap(), open_part(&memory.dump(), &state));
            }
            assert_eq!(read(&state, &KeyRange::prefix(""), oldest), before);
            assert!(before.is_err() || before == Ok(replayed(&memory, oldest)));
            for revision in counter.compacted.max(1)..=counter.revision {
                let (range, when) = (range(&mut random), When::Revision(revision));
                let mut wanted = replayed(&memory, when);
                wanted.retain(|row| range.includes(&row.key));
                assert_eq!(read(&state, &range, when), Ok(wanted), "{when:?}");
                reads += 1;
            }
            let when = When::Index(index - 1);
            if let Ok(rows) = read(&state, &KeyRange::prefix(""), when) {
                assert_eq!(rows, replayed(&memory, when));
            }
            for (when, refusal) in [
                (When::Index(counter.oldest_index - 1), Refusal::Compacted),
                (
                    When::Revision(counter.revision + 1),
                    Refusal::FutureRevision,
                ),
            ] {
                assert_eq!(read(&state, &KeyRange::key("a"), when), Err(refusal));
            }
        }
        assert!(state.view().counter().unwrap().value.unwrap().compacted > 100);
    }
    assert!(reads > 400, "{reads}");
}

#[test]
fn few_rows_of_leases_are_written_at_a_time() {
    let (dir, mut memory) = (unsynced_dir(), Memory::new());
    let tuning = Tuning::new(StateOptions::default());
    let state = open(&dir.path().join("state"), tuning, None);
    apply(&state, &mut memory, entry::switch(entry::CLUSTER_VERSION));
    let mut most = 0;
    for index in 2..200 {
        let grant = Command::Keys(KeyCommand::Grant { id: index, ttl: 9 });
        let entries = [commands(index, &[grant])];
        let quick = state.apply_in_memory(&entries);
        quick.unwrap_or_else(|| state.apply(&entries)).unwrap();
        most = most.max(state.core().read().unwrap().overlay.rows.len());
    }
    assert!(most.abs_diff(OVERLAY_ROWS_MAX) < 4, "{most}");
}

#[test]
fn a_large_value_that_has_left_the_journal_gives_an_error_and_no_other_value() {
    read_replaced_values(3, &Err(Refusal::Compacted));
}

#[test]
fn a_large_value_survives_a_truncation_from_cluster_version_4_on() {
    read_replaced_values(4, &Ok(vec![7; COPIED_LEN_MAX + 1]));
}

/// Reads two replaced values whose writes were truncated. `large` is the result for the larger one.
fn read_replaced_values(cluster_version: u8, large: &Result<Vec<u8>, Refusal>) {
    let dir = unsynced_dir();
    let (state, mut memory) = (
        open(&dir.path().join("state"), small(false), None),
        Memory::new(),
    );
    let values = [COPIED_LEN_MAX, COPIED_LEN_MAX + 1].map(|len| vec![7; len]);
    apply(&state, &mut memory, entry::switch(cluster_version));
    let steps: [&[Command<'_>]; 4] = [
        &[put("copied", &values[0]), put("large", &values[1])],
        &[],
        &[put("copied", b""), delete("large")],
        &[Command::Truncation { last: 2 }],
    ];
    for (commands, minute) in steps.into_iter().zip(1..) {
        if minute == 4 {
            assert_eq!(
                read(&state, &KeyRange::prefix(""), When::Index(3))
                    .unwrap()
                    .len(),
                2
            );
        }
        apply(
            &state,
            &mut memory,
            entry::assemble(commands, minute * 60_000_000_000),
        );
    }
    for _ in 0..2 {
        let old = |key| read(&state, &KeyRange::key(key), When::Index(3));
        assert_eq!(old("copied").unwrap()[0].value, values[0]);
        assert_eq!(&old("large").map(|rows| rows[0].value.to_vec()), large);
        archive_all(&state).unwrap();
    }
}
