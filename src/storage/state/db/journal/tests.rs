//! Unit tests.

use quorate_machine::KeyRecord;

use super::*;

fn rows(records: usize) -> EntryRows {
    let mut rows = EntryRows::default().restart(7);
    rows.time_ns = 9;
    for n in 0..records {
        let at = rows.push(&Record::Key(KeyRecord::Deleted {
            key: format!("key {n}").as_bytes(),
            revision: 0,
            was: Default::default(),
        }));
        assert_eq!(usize::try_from(at.record), Ok(n));
    }
    rows
}

fn chunks(rows: &EntryRows) -> Vec<([u8; 10], Vec<u8>)> {
    let (mut chunks, mut from) = (Vec::new(), Some(0));
    while let Some(start) = from {
        let mut value = Vec::new();
        let (key, next) = rows.chunk(start, &mut value);
        chunks.push((key, value));
        from = next;
    }
    chunks
}

#[test]
fn chunks_give_back_every_record_and_the_digest() {
    for count in [0, 1, 63, 64, 65, 128, 200] {
        let (rows, mut trail, mut seen) = (rows(count), Trail::after(8, [3; 32]), 0);
        for (key, value) in chunks(&rows) {
            let chunk = Chunk::parse(&key, &value).unwrap();
            trail.follow(&chunk).unwrap();
            for (at, bytes) in chunk.records() {
                assert_eq!(rows.record(at.record), Some(bytes));
                let mut copy = ChunkCopy::default();
                copy.set(&chunk);
                assert_eq!(copy.record(at), Some(bytes));
                assert_eq!(chunk_of(at.record), Some(chunk.number));
                seen += 1;
            }
        }
        trail.end().unwrap();
        assert_eq!((seen, trail.digest), (count, rows.digest(&[3; 32])));
    }
}

#[test]
fn every_flipped_bit_of_a_chunk_is_detected() {
    let (key, value) = chunks(&rows(3)).remove(0);
    assert!(Chunk::parse(&key, &value).is_ok());
    for bit in 0..value.len() * 8 {
        let mut bad = value.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        assert!(Chunk::parse(&key, &bad).is_err(), "bit {bit}");
    }
    let elsewhere = journal_key(8, 0);
    assert!(
        Chunk::parse(&elsewhere, &value).is_err(),
        "a chunk of another entry"
    );
}
