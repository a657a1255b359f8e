use super::*;
use crate::notes::ByPosition;
use crate::row_write::RowBefore;
use crate::{Balance, Changed, KvMeta, Limits, ModIndex};

/// Length of the fixed part of a transfer record, in bytes.
const TRANSFER_LEN: usize = 112;

fn encoded(record: &Record<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    bytes
}

fn posted() -> TransferRecord<'static> {
    TransferRecord {
        id: "t1",
        debit: 0x0102,
        credit: 0x0304,
        debit_id: "",
        credit_id: "",
        amount: 0x0506,
        code: 0x0708,
        linked: true,
        metadata: "{}",
        refusal: 0,
        debit_after: Balance {
            debits: 0x11,
            credits: 0x12,
        },
        credit_after: Balance {
            debits: 0x13,
            credits: 0x14,
        },
    }
}

#[test]
fn the_layout_of_every_record_is_fixed() {
    let (created, modified) = (
        ModIndex {
            index: 3,
            command: 4,
        },
        ModIndex {
            index: 5,
            command: 6,
        },
    );
    let limits = Limits {
        debits_must_not_exceed_credits: true,
        credits_must_not_exceed_debits: false,
        ..Limits::default()
    };
    for (record, wanted) in [
        (
            Record::Key(KeyRecord::Put(KvPutRecord { key: b"k", value: b"v\xff", meta: KvMeta { created, modified, version: 7, revisions: Default::default() }, was: Default::default() })),
            &b"\x01\x01\0\x03\0\0\0\0\0\0\0\x04\0\0\0\x05\0\0\0\0\0\0\0\x06\0\0\0\x07\0\0\0\0\0\0\0kv\xff"[..],
        ),
        (Record::Key(KeyRecord::Deleted { key: b"key", revision: 0, was: Default::default() }), b"\x02key"),
        (Record::Key(KeyRecord::Deleted { key: b"k", revision: 2, was: ModIndex { index: 3, command: 4 } }), b"\x0d\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\0\0\0k"),
        (Record::Row(b"k", Some(b"v")), b"\x0f\x01\0kv"),
        (Record::Row(b"k", None), b"\x10k"),
        (
            Record::LedgerCreated(LedgerRecord { number: 9, id: "usd", asset: "USD", scale: 2 }),
            b"\x03\x02\x03\x03\x09\0\0\0usdUSD",
        ),
        (
            Record::AccountCreated(AccountRecord { number: 8, id: "alice", ledger: 9, code: 7, limits }),
            b"\x04\x01\x05\0\x09\0\0\0\x08\0\0\0\0\0\0\0\x07\0\0\0alice",
        ),
        (
            Record::ReplyStored(ReplyRecord { key: "a b", fingerprint: *b"0123456789abcdef0123456789ABCDEF", time_ns: 7, reply: b"r\xff" }),
            b"\x06\x03\x07\0\0\0\0\0\0\x000123456789abcdef0123456789ABCDEFa br\xff",
        ),
        (
            Record::ReplyForgotten(ForgottenRecord { key: "a b", at: Position { index: 5, record: 6 } }),
            b"\x07\x05\0\0\0\0\0\0\0\x06\0\0\0a b",
        ),
        (
            Record::Changed(ChangeRecord {
                of: Changed::Account { number: 8, id: "a", is_closed: true, is_new: false },
                old: "{}",
                new: "",
            }),
            b"\x0a\x02\x01\x08\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02\0a{}",
        ),
        (
            Record::Changed(ChangeRecord {
                of: Changed::Transfer { at: Position { index: 5, record: 6 }, debit: 8 },
                old: "",
                new: "{}",
            }),
            b"\x0a\x01\0\x08\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06\0\0\0\0\0{}",
        ),
    ] {
        assert_eq!(encoded(&record), wanted, "{record:?}");
        assert_eq!(Record::decode(wanted), Ok(record));
    }
}

#[test]
fn the_layout_of_a_transfer_is_fixed() {
    let bytes = encoded(&Record::Transfer(posted()));
    let mut wanted = vec![0; TRANSFER_LEN];
    for (at, bytes) in [
        (0, &[5, 1, 0, 0, 8, 7][..]),
        (8, &[2, 0, 0, 0, 2]),
        (16, &[2, 1]),
        (24, &[4, 3]),
        (32, &[6, 5]),
        (48, &[0x11]),
        (64, &[0x12]),
        (80, &[0x13]),
        (96, &[0x14]),
    ] {
        wanted[at..at + bytes.len()].copy_from_slice(bytes);
    }
    wanted.extend_from_slice(b"t1{}");
    assert_eq!(bytes, wanted);

    let refused = TransferRecord {
        refusal: 1,
        debit: 0,
        debit_id: "ghost",
        linked: false,
        ..posted()
    };
    let bytes = encoded(&Record::Transfer(refused));
    assert_eq!(
        (&bytes[1..4], bytes[9], &bytes[16..18]),
        (&[0, 1, 0][..], 5, &[0, 0][..])
    );
    assert_eq!(&bytes[TRANSFER_LEN..], b"t1ghost{}");
    assert_eq!(Record::decode(&bytes), Ok(Record::Transfer(refused)));
}

/// A store that takes an existing row for absent computes a wrong checksum, and cannot undo the write.
#[test]
fn of_the_rows_of_a_ledger_only_a_note_of_the_same_entry_counts_as_absent() {
    let at = |index, record| Position { index, record };
    for (kind, posting, wanted) in [
        (ByPosition::Notes, at(7, 0), RowBefore::Absent),
        (ByPosition::Notes, at(6, 0), RowBefore::Unknown),
        (ByPosition::Forced, at(7, 0), RowBefore::Unknown),
    ] {
        let key = kind.key(posting);
        let writes = Record::LedgerRow(&key, Some(b"value")).row_writes(at(7, 3));
        assert_eq!(writes[0].before, wanted, "{kind:?}, {posting:?}");
    }
}
