//! The readers of log entries, journal records and stored replies, for the fuzzer.

use super::commands::{Command, NewAccount, NewLedger};
use super::entry::{Entry, HEADER_LEN, assemble, write_header};
use super::memory::Memory;
use super::record::Record;
use super::reply::Reply;
use crate::{Limits, since};

/// A function that reads untrusted bytes.
#[derive(Clone, Copy, Debug)]
pub struct FuzzTarget {
    /// Name of the reader, and of the file with its example inputs.
    pub name: &'static str,
    /// Reads any bytes.
    pub read: fn(&[u8]),
}

impl FuzzTarget {
    /// Creates a reader.
    pub const fn new(name: &'static str, read: fn(&[u8])) -> FuzzTarget {
        FuzzTarget { name, read }
    }
}

/// The fuzz targets of this crate.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("apply", apply),
    FuzzTarget::new("entry", entry),
    FuzzTarget::new("record", record),
    FuzzTarget::new("reply", reply),
];

/// Decodes a log entry. Each entry has exactly one encoding.
fn entry(bytes: &[u8]) {
    let Ok(entry) = Entry::parse(bytes) else {
        return;
    };
    let commands: Result<Vec<_>, _> = entry.authored().collect();
    if let (Ok(commands), since::FIRST) = (commands, entry.cluster_version) {
        let mut again = vec![0; HEADER_LEN];
        for (author, command) in &commands {
            crate::entry::encode_authored(*author, command, &mut again);
        }
        write_header(&mut again, entry.count, entry.stamp_ns);
        assert_eq!(again, bytes);
    }
}

/// Applies the commands in `bytes` to a ledger with two accounts, twice. Both nodes must have the same state.
fn apply(bytes: &[u8]) {
    let Some((&count, commands)) = bytes.split_first() else {
        return;
    };
    let mut entry = vec![0; HEADER_LEN];
    entry.extend_from_slice(commands);
    write_header(&mut entry, count.into(), 7);
    let mut nodes = [ledger(), ledger()];
    let outcomes = nodes.each_mut().map(|node| {
        // After an error, the state is undefined and the node stops.
        let first = node.apply(2, &entry).ok()?;
        let second = node.apply(3, &entry).ok()?;
        Some((first, second, node.digest()))
    });
    assert_eq!(outcomes[0], outcomes[1]);
}

fn ledger() -> Memory {
    let account = |id, debits_must_not_exceed_credits| {
        Command::CreateAccount(NewAccount {
            id,
            ledger: "l",
            code: 0,
            limits: Limits {
                debits_must_not_exceed_credits,
                ..Limits::default()
            },
            metadata: "",
        })
    };
    let ledger = Command::CreateLedger(NewLedger {
        id: "l",
        asset: "USD",
        scale: 2,
    });
    let mut memory = Memory::new();
    let entry = assemble(&[ledger, account("a", false), account("b", true)], 1);
    memory.apply(1, &entry).expect("the commands are valid");
    memory
}

/// Decodes a row of the journal. Each record has exactly one encoding.
fn record(bytes: &[u8]) {
    if let Ok(record) = Record::decode(bytes) {
        let mut encoded = Vec::new();
        record.encode(&mut encoded);
        assert_eq!(encoded, bytes);
    }
}

/// Decodes a reply that is stored under an idempotency key.
fn reply(bytes: &[u8]) {
    if let Ok(reply) = Reply::from_bytes(bytes) {
        assert_eq!(Reply::from_bytes(&reply.to_bytes()), Ok(reply));
    }
}
