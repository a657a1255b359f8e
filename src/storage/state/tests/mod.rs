//! Comparison of the state with the state machine's in-memory store, through crashes, index flushes
//! of both kinds, checkpoints and damage.

use std::path::Path;

use quorate_machine::{Memory, testing};

use self::workload::Workload;
use super::core::Hook;
use super::db::layout::KvCell;
use super::db::table_checksum::Seed;
use super::db::{Table, dirs, meta};
use super::handle::State;
use super::memory::filter::Sizes;
use super::memory::overlay;
use super::options::{StateOptions, Tuning};
use crate::testing::commands;
use crate::{Kind, LogEntry, directory};

mod adjustments;
mod archiving;
mod balances;
mod checkpoints;
mod closes;
mod crashes;
mod damage;
mod dates;
mod history;
mod hold_costs;
mod holds;
mod ids;
mod journal_reader;
mod key_costs;
mod key_history;
mod keys;
mod list_costs;
mod pacing;
mod pages;
mod present;
mod readings;
mod reads;
mod smaller_memory;
mod sources;
mod steps;
mod table_checksum;
mod wipes;
mod workload;

/// Returns settings with an index flush every few entries, so that a short workload has several,
/// and with filters of a few dozen ids.
fn tuning(ingest: bool) -> Tuning {
    Tuning {
        index_flush_journal_bytes: 24 << 10,
        ingest_transfers_min: if ingest { 1 } else { usize::MAX },
        balances_every: if ingest { 1 } else { 2 },
        batch_bytes_max: 4 << 10,
        overlay_bytes_max: 1 << 10,
        list_row_max: 7,
        filter: Sizes {
            bytes_min: 64,
            bytes_max: 4 << 10,
        },
        filter_part_rows: 100,
        filter_file_ids_min: 0,
        names_max: 16,
        fixed_accounts_max: 4,
        report_accounts: 12,
        summed_accounts: 12,
        rewrite_pause: std::time::Duration::ZERO,
        key_cache_bytes: 2 << 10,
        amount_cache_bytes: 2 << 10,
        pending_max: 2,
        cache_bytes: 1 << 20,
        ingest_archived_min: if ingest { 0 } else { u64::MAX },
        ..Tuning::new(StateOptions::default())
    }
}

/// Creates a directory for a test that crashes many databases within this process. Such a test cannot tell whether a file was
/// synced, and would spend most of its time on syncs. The directory is therefore in memory, if this machine has enough.
fn unsynced_dir() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    if directory::free_space(memory).is_ok_and(|free| free.bytes >= 1 << 30)
        && let Ok(dir) = tempfile::tempdir_in(memory)
    {
        return dir;
    }
    tempfile::tempdir().unwrap()
}

fn open(dir: &Path, tuning: Tuning, hook: Option<Hook>) -> State {
    State::open_tuned(dir, tuning, hook).expect("opens")
}

/// Returns the state machine's in-memory store after the commands among `entries`.
fn memory(entries: &[LogEntry]) -> Memory {
    let mut memory = Memory::new();
    for entry in entries.iter().filter(|entry| entry.kind == Kind::Commands) {
        memory
            .apply_in_term(entry.id.term, entry.id.index, &entry.body)
            .expect("applies");
    }
    memory
}

/// Returns `entries` up to and including index `last`.
fn upto(entries: &[LogEntry], last: u64) -> &[LogEntry] {
    &entries[..entries.partition_point(|entry| entry.id.index <= last)]
}

/// `QUORATE_CASES` sets the number of entries, for a long run. With 225,000, both passes together have a million commands.
#[test]
fn the_same_entries_give_the_same_replies_and_the_same_dump_as_in_memory() {
    let count = std::env::var("QUORATE_CASES").map_or(80, |count| count.parse().unwrap());
    for ingest in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let (mut workload, mut tuning) = (Workload::new(7), tuning(ingest));
        // A long run would spend its time on large batches and on index flushes.
        if count > 1000 {
            workload = Workload::new(7 + u64::from(ingest));
            (workload.batch_max, tuning.index_flush_journal_bytes) = (1, 4 << 20);
        }
        let entries = workload.entries(count);
        let state = open(&dir.path().join("state"), tuning, None);
        let mut memory = Memory::new();
        for some in entries.chunks(3) {
            let replies = state.apply(some).unwrap();
            for (entry, replies) in some.iter().zip(replies) {
                match entry.kind {
                    Kind::Commands => {
                        assert_eq!(
                            memory
                                .apply_in_term(entry.id.term, entry.id.index, &entry.body)
                                .unwrap()
                                .replies,
                            replies
                        );
                    }
                    Kind::Blank | Kind::Membership => assert_eq!(replies, []),
                }
            }
            assert_eq!(state.applied().log_id, some.last().map(|entry| entry.id));
        }
        assert_eq!(state.dump().unwrap(), memory.dump());
        state.flush_index().unwrap();
        assert_eq!(
            state.dump().unwrap(),
            memory.dump(),
            "sealing changes nothing"
        );
        let durable = state.close().unwrap();
        assert_eq!(durable, state.applied().log_id);
        let applied = state.applied();
        drop(state);
        let report = State::verify(&dir.path().join("state")).unwrap();
        assert_eq!(
            (&report.problems[..], report.applied),
            (&[][..], applied.log_id)
        );
        assert_eq!(report.digest, memory.digest());
        let state = open(&dir.path().join("state"), tuning, None);
        assert_eq!(state.applied(), applied);
        assert_eq!(state.dump().unwrap(), memory.dump());
    }
}

#[test]
fn small_entries_can_be_applied_without_a_write() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let mut memory = Memory::new();
    let (mut quick, mut slow) = (0, 0);
    for some in Workload::new(7).entries(80).chunks(1) {
        let before = state.stats().journal_bytes;
        let replies = match state.apply_in_memory(some) {
            Some(replies) => {
                assert_eq!(state.stats().journal_bytes, before, "the tables changed");
                quick += 1;
                replies.unwrap()
            }
            None => {
                slow += 1;
                state.apply(some).unwrap()
            }
        };
        if some[0].kind == Kind::Commands {
            let expected = memory
                .apply_in_term(some[0].id.term, some[0].id.index, &some[0].body)
                .unwrap();
            assert_eq!(replies[0], expected.replies);
        }
    }
    assert!(quick > 0 && slow > 0, "{quick}, {slow}");
    assert_eq!(state.dump().unwrap(), memory.dump());
}

#[test]
fn a_reader_that_was_overtaken_by_a_write_caches_no_old_row() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let put = |index, value| {
        state
            .apply(&[commands(index, &[testing::put("k", value)])])
            .unwrap();
        state.flush().unwrap();
    };
    let core = state.core();
    put(1, b"old");
    let row = core.db.get(Table::Kv, b"k").unwrap().unwrap().to_vec();
    let (cell, written) = (KvCell::decode(&row).unwrap(), *core.written.lock());
    put(2, b"new");
    core.cache(b"k", &cell, &row, written);
    let found = state.view().key(b"k").unwrap().value.unwrap();
    assert_eq!(&found.value[..], b"new");
}

#[test]
fn entries_without_records_take_bounded_memory() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    for index in 1..100 {
        let entry = commands(index, &[testing::delete("missing")]);
        state.apply(&[entry]).unwrap();
        let held = state.core().read().unwrap().overlay.entries.len();
        assert!(held < 20, "{held} entries are in memory");
    }
}

#[test]
fn results_stay_only_in_memory_until_they_fill_a_batch_or_are_needed() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    let core = state.core();
    for some in Workload::new(7).entries(80).chunks(3) {
        state.apply(some).unwrap();
        let bytes = core.read().unwrap().overlay.bytes;
        assert!(bytes < core.tuning.overlay_bytes_max, "{bytes}");
    }
    // Three random entries rarely fit, so a small one follows while no index flush is due.
    state.flush_index().unwrap();
    let small = commands(state.view().index() + 1, &[testing::put("k", b"v")]);
    state.apply(&[small]).unwrap();
    let held = core.read().unwrap().overlay.bytes;
    assert!(held > 0, "no result stayed in memory");
    state.flush().unwrap();
    let (live, nothing) = (core.read().unwrap(), overlay::Overlay::default());
    assert_eq!(format!("{:?}", live.overlay), format!("{nothing:?}"));
}

#[test]
fn an_empty_state_is_made_once_and_never_out_of_a_damaged_one() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    let state = open(&root, tuning(false), None);
    assert_eq!(state.applied(), crate::Applied::default());
    drop(state);
    // A creation that was interrupted is started again.
    std::fs::remove_file(root.join("CURRENT")).unwrap();
    std::fs::write(root.join("CREATING"), "").unwrap();
    drop(open(&root, tuning(false), None));
    // Without `CREATING`, a lost `CURRENT` is damage. This is true of our own file and of RocksDB's.
    let pointer = std::fs::read(root.join("CURRENT")).unwrap();
    std::fs::remove_file(root.join("CURRENT")).unwrap();
    let refused = State::open(&root, StateOptions::default())
        .unwrap_err()
        .to_string();
    assert!(refused.contains("lost its file CURRENT"), "{refused}");
    std::fs::write(root.join("CURRENT"), &pointer).unwrap();
    std::fs::remove_file(root.join("state-0").join("CURRENT")).unwrap();
    assert!(State::open(&root, StateOptions::default()).is_err());
    std::fs::remove_dir_all(root.join("state-0")).unwrap();
    let refused = State::open(&root, StateOptions::default())
        .unwrap_err()
        .to_string();
    assert!(refused.contains("is missing"), "{refused}");
    assert!(State::verify(&root).is_err());
}

#[test]
fn every_flipped_bit_of_the_pointer_to_the_database_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    drop(open(&root, tuning(false), None));
    let pointer = std::fs::read(root.join("CURRENT")).unwrap();
    // The newline at the end carries no information.
    for bit in 0..(pointer.len() - 1) * 8 {
        let mut bad = pointer.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        std::fs::write(root.join("CURRENT"), &bad).unwrap();
        let found = dirs::inspect(&root);
        let same_number = bad.eq_ignore_ascii_case(&pointer);
        assert!(found.is_err() || same_number, "bit {bit}");
    }
    std::fs::write(root.join("CURRENT"), &pointer).unwrap();
    assert_eq!(dirs::inspect(&root).unwrap(), Some(root.join("state-0")));
}

#[test]
fn a_state_of_another_format_is_refused_by_name_and_not_changed() {
    let dir = tempfile::tempdir().unwrap();
    for (format, remedy) in [
        (1, "quorate node replace"),
        (2, "quorate node replace"),
        (meta::FORMAT + 1, "run a newer version"),
    ] {
        let root = dir.path().join(format.to_string());
        let state = open(&root, tuning(false), None);
        let core = state.core();
        let mut batch = core.db.batch();
        let seed = Seed::random();
        meta::put(&mut batch, &meta::Origin { format, seed });
        core.db.write(batch).unwrap();
        drop(core);
        state.close().unwrap();
        drop(state);
        if format == 1 {
            // The first format had no idempotency keys.
            let path = dirs::inspect(&root).unwrap().unwrap();
            let options = rocksdb::Options::default();
            let tables = rocksdb::DB::list_cf(&options, &path).unwrap();
            let mut db = rocksdb::DB::open_cf(&options, &path, tables).unwrap();
            db.drop_cf(Table::KeyedCommand.name()).unwrap();
        }
        let refused = State::open(&root, StateOptions::default()).unwrap_err();
        let dirs::Unusable::Refused(refused) = refused else {
            panic!("the state would be set aside: {refused:?}");
        };
        let names = refused.0.contains(&format!("has format {format}"));
        assert!(names && refused.0.contains(remedy), "{refused}");
        assert_eq!(State::verify(&root).unwrap_err(), refused);
    }
}

#[test]
fn a_newer_format_of_the_state_directory_is_refused_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("state");
    drop(open(&root, tuning(false), None));
    let line = "quorate-state 2 state-0";
    std::fs::write(
        root.join("CURRENT"),
        format!("{line} {:08x}\n", crc32c::crc32c(line.as_bytes())),
    )
    .unwrap();
    let refused = State::open(&root, StateOptions::default())
        .unwrap_err()
        .to_string();
    assert!(refused.contains("has format 2"), "{refused}");
}

#[test]
fn an_entry_out_of_order_is_a_fault_and_stops_the_state() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(3).entries(6);
    let state = open(&dir.path().join("state"), tuning(false), None);
    state.apply(&entries).unwrap();
    assert!(state.apply(&entries[2..3]).is_err());
    assert!(state.apply(&[]).is_err(), "a fault is for good");
}
