//! The readers of the tables, for the fuzzer.

use quorate_machine::{Position, TransferStub, digest};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::archive::periods::{Block, Stored};
use super::archive::rows::{PackedStub, StubRow, checksummed};
use super::db::dirs::strange;
use super::db::journal::{Chunk, ChunkCopy};
use super::db::layout::{
    AccountFixed, KvCell, LedgerFixed, journal_key, old_reply_row, parse_journal_key, parse_list,
    parse_list_key, parse_old_reply, parse_page, parse_position, parse_reply, position, push_list,
    push_page_row, reply_order_key, reply_row,
};
use super::db::meta::{
    AppliedRow, Indexed, MembershipRow, MetaRow, Origin, RepliesRow, Tallies, decode,
};
use super::verify::journal_reader::JournalReader;

/// Reads the `MANIFEST` of RocksDB.
pub(crate) fn database_manifest(bytes: &[u8]) {
    for block in bytes.chunks(32 << 10) {
        strange(block);
    }
}

/// Reads a block of a period file, and a stub row with the right checksum.
pub(crate) fn period(bytes: &[u8]) {
    for (_, _, stored) in Block::read::<Stored<'_>>(bytes).unwrap_or_default() {
        stored.record().as_ref().map(PackedStub::of);
    }
    let row = StubRow::decode(b"key", &checksummed(b"key", &[bytes]));
    for (_, _, stub) in row.into_iter().flat_map(|row| row.items) {
        stub.unpack().as_ref().map(TransferStub::as_record);
    }
}

/// Reads the rows of a journal. Each row begins with the increase of the log index, the number of the chunk, and the length of the
/// value without its checksum.
pub(crate) fn journal(bytes: &[u8]) {
    let (mut reader, mut index, mut rest) = (JournalReader::after(0, digest::GENESIS), 0, bytes);
    while let Some(([rise, number, length], after)) = rest.split_first_chunk() {
        let (value, after) = after.split_at(after.len().min((*length).into()));
        rest = after;
        index += u64::from(*rise);
        let key = journal_key(index, (*number).into());
        let crc = crc32c::crc32c_append(crc32c::crc32c(&key), value);
        let value = [value, &crc.to_le_bytes()].concat();
        if let Ok(chunk) = Chunk::parse(&key, &value) {
            ChunkCopy::default().set(&chunk);
        }
        let mut each = |entry: &_| records(entry);
        if reader.row(&key, &value, &mut each).is_err() {
            return;
        }
    }
    let _ = reader.check(&digest::GENESIS, 0);
}

fn records(entry: &super::Journaled) -> Result<(), String> {
    entry.records().map(drop)
}

/// Reads the keys and values of all other tables. A value that is encoded again must be the same value.
pub(crate) fn rows(bytes: &[u8]) {
    if let Some((index, chunk)) = parse_journal_key(bytes) {
        assert_eq!(journal_key(index, chunk), bytes);
    }
    if let Some(at) = parse_position(bytes) {
        assert_eq!(position(at), bytes);
    }
    if let Some(reply) = parse_reply(bytes) {
        assert_eq!(reply_row(&reply), bytes);
    }
    if let Some(account) = AccountFixed::decode(bytes) {
        assert_eq!(account.encode(), bytes);
    }
    if let Some(ledger) = LedgerFixed::decode(bytes) {
        assert_eq!(ledger.encode(), bytes);
    }
    if let Some(cell) = KvCell::decode(bytes) {
        assert_eq!(cell.encode(&mut Vec::new()), bytes);
    }
    if let Some(page) = parse_page(bytes) {
        let mut again = Vec::new();
        page.iter().for_each(|row| push_page_row(row, &mut again));
        assert_eq!(again, bytes);
    }
    pair(bytes);
    meta::<Origin>(bytes);
    meta::<AppliedRow>(bytes);
    meta::<RepliesRow>(bytes);
    meta::<MembershipRow>(bytes);
    meta::<Indexed>(bytes);
    meta::<Tallies>(bytes);
}

/// Reads rows whose value depends on their key.
fn pair(bytes: &[u8]) {
    if let Some((key, row)) = bytes.split_at_checked(13)
        && let Some(reply) = parse_old_reply(key, row)
    {
        assert_eq!(reply_order_key(reply.at), key);
        assert_eq!(old_reply_row(&reply), row);
    }
    let Some((key, row)) = bytes.split_at_checked(20) else {
        return;
    };
    let Some((_, first)) = parse_list_key(key) else {
        return;
    };
    let Some(positions) = parse_list(first, row) else {
        return;
    };
    let rising = |pair: &[Position]| pair[0] < pair[1];
    if positions.windows(2).all(rising) {
        let mut again = Vec::new();
        for pair in positions.windows(2) {
            push_list(pair[0], pair[1], &mut again);
        }
        assert_eq!(parse_list(first, &again), Some(positions));
    }
}

fn meta<M: MetaRow + Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(bytes: &[u8]) {
    if let Ok(row) = decode::<M>(bytes) {
        let again = postcard::to_allocvec(&row).expect("plain data into memory");
        assert_eq!(decode(&again), Ok(row));
    }
}
