//! Unit tests.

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
    let _ = db.begin_flush(false);
    let (done, told) = std::sync::mpsc::channel();
    std::thread::spawn(move || done.send(db.await_flush(0)));
    let waited = told.recv_timeout(Duration::from_secs(60));
    assert!(waited.expect("it never ends").is_err());
}
#[test]
fn a_compaction_that_failed_for_want_of_room_ends_no_later_flush() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state-0");
    let db = Db::open(&path, Access::Create, 1 << 20).unwrap();
    let put = |value: &[u8]| {
        let mut batch = db.batch();
        batch.put(Table::Kv, b"a", value);
        batch.put(Table::Kv, b"z", value);
        db.write(batch).unwrap();
    };
    for value in [b"1", b"2"] {
        put(value);
        db.flush().unwrap();
    }
    // The compaction creates its files under these names. They are links to `/dev/full`, so writing to them fails.
    let files = fs::read_dir(&path).unwrap();
    let number = |name: &str| name.strip_suffix(".sst")?.parse::<u64>().ok();
    let last = files.filter_map(|file| number(file.unwrap().file_name().to_str()?));
    let last = last.max().unwrap();
    let full: Vec<_> = (last + 1..last + 100)
        .map(|number| path.join(format!("{number:06}.sst")))
        .collect();
    for name in &full {
        std::os::unix::fs::symlink("/dev/full", name).unwrap();
    }
    let mut options = rocksdb::CompactOptions::default();
    options.set_bottommost_level_compaction(rocksdb::BottommostLevelCompaction::Force);
    let everything: Option<&[u8]> = None;
    db.db
        .compact_range_cf_opt(db.handle(Table::Kv), everything, everything, &options);
    let errors = db.background_errors().unwrap();
    assert!(errors > 0, "the compaction succeeded");
    for name in &full {
        // RocksDB has already deleted some of the links.
        let _ = fs::remove_file(name);
    }
    // RocksDB clears the error in the background, once the disk has room. A flush that ends before this fails, too.
    let deadline = Instant::now() + Duration::from_secs(60);
    while db.db.wait_for_compact(&Default::default()).is_err() {
        assert!(Instant::now() < deadline, "the error stays");
        std::thread::sleep(FLUSH_POLL);
    }
    put(b"3");
    db.begin_flush(false).unwrap();
    db.await_flush(errors).unwrap();
    put(b"4");
    db.flush().unwrap();
}
