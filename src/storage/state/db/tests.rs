//! Unit tests.

use std::fs;

use super::*;

#[test]
fn memory_tables_are_flushed_by_what_they_take_together() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state-0");
    let db = Db::open(&path, Access::Create, 1 << 20).unwrap();
    // Each table stays below the size that would trigger a flush on its own.
    let tables = [
        Table::Journal,
        Table::Kv,
        Table::Ids,
        Table::History,
        Table::Balances,
        Table::Filter,
    ];
    let value = vec![7; 200 << 10];
    for row in 0_u32..100 {
        for table in tables {
            let mut batch = db.batch();
            batch.put(table, &row.to_be_bytes(), &value);
            db.write(batch).unwrap();
        }
    }
    db.await_flush(0).unwrap();
    let held = Table::ALL
        .into_iter()
        .map(|table| db.property(table, "rocksdb.cur-size-all-mem-tables"));
    let held: u64 = held.map(Result::unwrap).sum();
    let written = tables.len() * 100 * value.len();
    assert!(held < 96 << 20, "of {written} bytes {held} are in memory");
}

#[test]
fn a_short_scan_misses_no_row_that_is_only_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("state-0"), Access::Create, 1 << 20).unwrap();
    // Two files and the memtable take turns in the order of the keys. The files are much larger than the cache.
    for part in 0..3 {
        db.flush().unwrap();
        let mut batch = db.batch();
        for row in (part..3000_u32).step_by(3) {
            batch.put(Table::Kv, &row.to_be_bytes(), &[7; 2000]);
        }
        db.write(batch).unwrap();
    }
    for first in (0..2990_u32).step_by(7) {
        let number = |(key, _): Row<'_>| key.try_into().ok().map(u32::from_be_bytes);
        let rows = db.first_rows(Table::Kv, Range::from(&first.to_be_bytes()), 10, number);
        assert_eq!(rows.unwrap(), Vec::from_iter(first..first + 10));
    }
}

#[test]
fn a_flush_that_fails_in_the_background_ends_the_wait_for_it() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state-0");
    let db = Db::open(&path, Access::Create, 1 << 20).unwrap();
    let mut batch = db.batch();
    batch.put(Table::Kv, b"key", b"value");
    db.write(batch).unwrap();
    fs::remove_dir_all(&path).unwrap();
    // This call does not wait for the flush, as if RocksDB had skipped the table. It therefore does not return the error of
    // the flush.
    let _ = db.begin_flush();
    let (done, told) = std::sync::mpsc::channel();
    std::thread::spawn(move || done.send(db.await_flush(0)));
    let waited = told.recv_timeout(Duration::from_secs(60));
    assert!(waited.expect("it never ends").is_err());
}

/// Writes the keys `a` and `z`, so that all files overlap.
fn put(db: &Db, value: &[u8]) {
    let mut batch = db.batch();
    batch.put(Table::Kv, b"a", value);
    batch.put(Table::Kv, b"z", value);
    db.write(batch).unwrap();
}

/// Creates a database with two files that a compaction can merge.
fn with_two_files(path: &Path) -> Db {
    let db = Db::open(path, Access::Create, 1 << 20).unwrap();
    for value in [b"1", b"2"] {
        put(&db, value);
        db.flush().unwrap();
    }
    db
}

/// Runs `work` while the names of the next table files are links to `target`, which cannot be written.
fn writing_to(target: &Path, db: &Db, work: impl FnOnce()) {
    // A second after a failed compaction, RocksDB would delete the links of the next call as leftovers.
    db.db.disable_file_deletions().unwrap();
    let files = fs::read_dir(db.path()).unwrap();
    let number = |name: &str| name.strip_suffix(".sst")?.parse::<u64>().ok();
    let last = files.filter_map(|file| number(file.unwrap().file_name().to_str()?));
    let last = last.max().unwrap();
    let links: Vec<_> = (last + 1..last + 100)
        .map(|number| db.path().join(format!("{number:06}.sst")))
        .collect();
    for link in &links {
        std::os::unix::fs::symlink(target, link).unwrap();
    }
    work();
    for link in &links {
        // A failed flush deletes its own link.
        let _ = fs::remove_file(link);
    }
}

fn compact_in_vain(db: &Db) {
    let errors = db.background_errors().unwrap();
    db.compact(Table::Kv, b"zz");
    assert!(
        db.background_errors().unwrap() > errors,
        "the compaction succeeded"
    );
}

/// Opens a database whose compactions move its directory to `away` once they have created their file. RocksDB then cannot measure
/// the free space, and waits five seconds before it tries to recover again, as on a disk without room for the compaction.
fn reopen_with_slow_recovery(db: Db, away: &Path) -> Db {
    drop(db.db);
    let cache = Cache::new_lru_cache(1 << 20);
    let tables = Table::ALL.map(|table| {
        let mut options = table_options(table, &cache, Scale::FULL).unwrap();
        let (path, away) = (db.path.clone(), away.to_owned());
        options.set_disable_auto_compactions(true);
        options.set_compaction_filter("move", move |_: u32, key: &[u8], _: &[u8]| {
            if key == b"z" {
                fs::rename(&path, &away).unwrap();
            }
            rocksdb::CompactionDecision::Keep
        });
        ColumnFamilyDescriptor::new(table.name(), options)
    });
    let options = database_options(Access::Existing).unwrap();
    Db {
        db: DB::open_cf_descriptors(&options, &db.path, tables).unwrap(),
        ..db
    }
}

/// Lets two compactions fail for lack of space. `work` must then bring the value `3` to the disk.
fn survives_failed_compactions(work: impl FnOnce(&Db)) {
    let dir = tempfile::tempdir().unwrap();
    let (path, away) = (dir.path().join("state-0"), dir.path().join("away"));
    let db = reopen_with_slow_recovery(with_two_files(&path), &away);
    let alarm = Alarm::new(dir.path());
    db.set_alarm(Some(alarm.clone()));
    for _ in 0..2 {
        writing_to(Path::new("/dev/full"), &db, || {
            compact_in_vain(&db);
            fs::rename(&away, &path).unwrap();
        });
    }
    work(&db);
    db.probe();
    assert!(alarm.watch().borrow().is_none());
    drop(db);
    let db = Db::read_only(&path).unwrap();
    assert_eq!(&*db.get(Table::Kv, b"a").unwrap().unwrap(), b"3");
}

/// Starts a flush, as full memtables would, and waits until RocksDB refuses writes because of it, or has already recovered.
fn flush_in_background(db: &Db) {
    put(db, b"earlier");
    db.begin_flush().unwrap();
    let _ = db.await_flush(db.background_errors().unwrap());
}

#[test]
fn compactions_without_room_end_no_later_flush() {
    survives_failed_compactions(|db| {
        put(db, b"3");
        db.flush().unwrap();
    });
}

#[test]
fn compactions_without_room_end_no_later_write() {
    survives_failed_compactions(|db| {
        flush_in_background(db);
        put(db, b"3");
        db.flush().unwrap();
    });
}

#[test]
fn compactions_without_room_end_no_later_ingestion() {
    survives_failed_compactions(|db| {
        flush_in_background(db);
        let mut file = db.sst(Table::Kv, "rows").unwrap();
        file.put(b"a", b"3").unwrap();
        db.ingest(Table::Kv, vec![file]).unwrap();
    });
}

#[test]
fn several_files_add_and_remove_rows_without_a_flush() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state-0");
    let db = with_two_files(&path);
    let [mut first, empty, mut last] =
        ["first", "empty", "last"].map(|name| db.sst(Table::Kv, name).unwrap());
    first.delete(b"a").unwrap();
    first.put(b"b", b"3").unwrap();
    last.put(b"z", b"4").unwrap();
    db.ingest(Table::Kv, vec![first, empty, last]).unwrap();
    db.ingest(Table::Kv, Vec::new()).unwrap();
    assert!(!path.join("empty.ingest").exists());
    drop(db);
    let db = Db::read_only(&path).unwrap();
    let joined = |(key, value): Row<'_>| Some([key, value].concat());
    let rows = db.first_rows(Table::Kv, Range::from(&[]), 9, joined);
    assert_eq!(rows.unwrap(), [b"b3", b"z4"]);
}

#[test]
fn a_lasting_background_error_raises_the_alarm_without_a_write() {
    let dir = tempfile::tempdir().unwrap();
    let db = with_two_files(&dir.path().join("state-0"));
    let alarm = Alarm::new(dir.path());
    db.set_alarm(Some(alarm.clone()));
    writing_to(dir.path(), &db, || compact_in_vain(&db));
    db.probe();
    let fault = alarm.watch().borrow().clone().expect("an alarm");
    assert!(fault.to_string().contains("Is a directory"), "{fault}");
    assert!(
        matches!(fault, Fault::Fatal(_)),
        "the next start can use the state"
    );
}

#[test]
fn a_full_disk_raises_no_alarm_without_a_write() {
    let dir = tempfile::tempdir().unwrap();
    let db = with_two_files(&dir.path().join("state-0"));
    let alarm = Alarm::new(dir.path());
    db.set_alarm(Some(alarm.clone()));
    put(&db, b"3");
    writing_to(Path::new("/dev/full"), &db, || {
        db.begin_flush().unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        while db.background_errors().unwrap() == 0 {
            assert!(Instant::now() < deadline, "the error is not counted");
            std::thread::sleep(FLUSH_POLL);
        }
        db.probe();
    });
    assert!(alarm.watch().borrow().is_none());
}

#[test]
fn an_ingested_file_has_a_bloom_filter_only_if_its_table_uses_one() {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("state-0"), Access::Create, 1 << 20).unwrap();
    let [with, without] = [Table::Ids, Table::History].map(|table| {
        let mut file = db.sst(table, "rows").unwrap();
        for row in 0..10_000_u32 {
            file.put(&row.to_be_bytes(), b"").unwrap();
        }
        db.ingest(table, vec![file]).unwrap();
        db.property(table, "rocksdb.total-sst-files-size").unwrap()
    });
    assert!(with > without + 10_000, "{with}, {without}");
}

#[test]
fn the_index_of_the_journal_can_leave_the_cache() {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("state-0"), Access::Create, 1 << 20).unwrap();
    let mut batch = db.batch();
    for row in 0..2000_u64 {
        batch.put(Table::Journal, &row.to_be_bytes(), &[0; 4096]);
    }
    db.write(batch).unwrap();
    db.flush().unwrap();
    let pinned = db
        .property(Table::Journal, "rocksdb.block-cache-pinned-usage")
        .unwrap();
    assert!(pinned < 4096, "{pinned}");
}
