//! What is in memory, what is read from the disk, and how much of either.

use super::*;

fn with_cache(cache_bytes: u64) -> (Log, LogWriter<ModelDisk>) {
    let options = LogOptions {
        cache_bytes,
        ..small()
    };
    Log::with_writer(ModelDisk::new(), UUID, options).unwrap()
}

fn bytes(log: &Log) -> u64 {
    log.handle.shared.lock().cache.bytes()
}

#[test]
fn the_cache_keeps_to_its_bound_but_holds_everything_unflushed() {
    let (log, mut writer) = with_cache(5000);
    log.append((0..20).map(|index| entry(1, index, 1000)).collect(), done());
    assert_eq!(bytes(&log), 20 * 1064);
    assert!(log.is_cached(0..20));
    let batch = writer.take();
    log.append(
        (20..30).map(|index| entry(1, index, 1000)).collect(),
        done(),
    );
    assert_eq!(bytes(&log), 30 * 1064);
    let result = writer.write(&batch);
    writer.finish(batch, result).unwrap();
    assert_eq!(
        bytes(&log),
        10 * 1064,
        "only what is not written is beyond the bound"
    );
    assert!(log.is_cached(20..30) && !log.is_cached(19..30));
    writer.step().unwrap();
    assert_eq!(bytes(&log), 4 * 1064);
    log.append(vec![entry(1, 30, 2000)], done());
    assert!(bytes(&log) <= 5000);
    let all = log.read(0..31, u64::MAX).unwrap();
    assert_eq!(all.len(), 31);
    assert!(
        all.iter()
            .zip(0..)
            .all(|(found, index)| found.id.index == index)
    );
}

#[test]
fn empty_entries_count_too() {
    let (log, mut writer) = with_cache(640);
    log.append((0..1000).map(|index| entry(1, index, 0)).collect(), done());
    writer.step().unwrap();
    assert_eq!(bytes(&log), 640);
}

#[test]
fn a_read_is_bounded_but_gives_at_least_one() {
    for cache_bytes in [0, u64::MAX] {
        let (log, mut writer) = with_cache(cache_bytes);
        log.append((0..9).map(|index| entry(1, index, 1000)).collect(), done());
        writer.step().unwrap();
        assert_eq!(log.read(2..9, 0).unwrap(), [entry(1, 2, 1000)]);
        assert_eq!(log.read(2..9, 2500).unwrap().len(), 2);
        assert_eq!(log.read(2..5, u64::MAX).unwrap().len(), 3);
        assert!(log.read(9..20, u64::MAX).unwrap().is_empty());
        assert!(log.read(0..0, u64::MAX).unwrap().is_empty());
    }
}

#[test]
fn a_reopened_log_has_its_end_in_memory() {
    let disk = ModelDisk::new();
    let steps: Vec<_> = (0..9)
        .map(|index| Step::Group(vec![append(1, index, 1000)]))
        .collect();
    live(&disk, &steps);
    let options = LogOptions {
        cache_bytes: 3500,
        ..small()
    };
    let (log, _writer) = Log::with_writer(disk.after_kill(), UUID, options).unwrap();
    assert!(log.is_cached(6..9) && !log.is_cached(5..9));
    assert_eq!(log.read(0..9, u64::MAX).unwrap().len(), 9);
}

#[test]
fn entries_that_nobody_needs_leave_the_cache_once_they_are_on_the_disk() {
    let (log, mut writer) = with_cache(u64::MAX);
    let entries = Vec::from_iter((0..9).map(|index| entry(1, index, 1000)));
    log.append(entries[..6].to_vec(), done());
    writer.step().unwrap();
    log.append(entries[6..].to_vec(), done());
    for (end, first_cached) in [(4, 4), (9, 6)] {
        log.uncache(end);
        assert!(log.is_cached(first_cached..9) && !log.is_cached(first_cached - 1..9));
        assert_eq!(log.read(0..9, u64::MAX).unwrap(), entries);
    }
}
