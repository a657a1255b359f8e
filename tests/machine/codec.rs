//! Codecs: what is written is read back, there is one encoding of everything, and any bytes at all are read or refused.

use proptest::collection::vec;
use proptest::prelude::*;
use quorate_machine::close_file::FileDigest;
use quorate_machine::closes::{Boundary, CloseCommand, ClosedRow, DaySum, Opening};
use quorate_machine::day::{Day, DayStart};
use quorate_machine::disputes::{Claim, DisputeCommand};
use quorate_machine::entry::{self, Entry};
use quorate_machine::idempotency::fingerprint;
use quorate_machine::notes::{Intent, Label, Role, Source};
use quorate_machine::postings::{Posting, PostingTerms, Share, Tie};
use quorate_machine::{
    AccountRecord, AccountRef, Adjustment, Balance, Change, ChangeOf, ChangeRecord, Changed,
    Command, CreditLimitRecord, EndedRecord, Expect, ForgottenRecord, FoundHold, Freeze,
    FreezeCommand, KEY_LEN_MAX, KeyRecord, KeyedCommand, KvDelete, KvMeta, KvPut, KvPutRecord,
    LedgerRecord, Limits, Memory, ModIndex, NewAccount, NewLedger, NewTransfer, Position, Record,
    ReplyRecord, Step, StepRecord, TransferRecord,
};

use crate::draw::for_all;

/// Values that commands and records borrow from.
#[derive(Clone, Debug)]
struct Texts {
    ids: Vec<String>,
    key: String,
    value: Vec<u8>,
    metadata: String,
}

fn texts() -> impl Strategy<Value = Texts> {
    let id = || {
        let first = prop::sample::select(&b"azAZ09"[..]);
        (
            first,
            vec(prop::sample::select(&b"azAZ09:_.@-"[..]), 0..127),
        )
            .prop_map(|(first, rest)| {
                let bytes = std::iter::once(first).chain(rest).collect();
                String::from_utf8(bytes).expect("ASCII")
            })
    };
    let key = vec(any::<char>(), 1..KEY_LEN_MAX / 4).prop_map(|chars| chars.into_iter().collect());
    let metadata = vec(any::<char>(), 0..20).prop_map(|chars| chars.into_iter().collect());
    (vec(id(), 6), key, vec(any::<u8>(), 0..50), metadata).prop_map(
        |(ids, key, value, metadata)| Texts {
            ids,
            key,
            value,
            metadata,
        },
    )
}

#[derive(Clone, Debug)]
struct Numbers {
    small: Vec<u8>,
    code: u32,
    account: Vec<u64>,
    amount: Vec<u128>,
}

fn numbers() -> impl Strategy<Value = Numbers> {
    (
        vec(any::<u8>(), 8),
        any::<u32>(),
        vec(1u64.., 4),
        vec(any::<u128>(), 5),
    )
        .prop_map(|(small, code, account, amount)| Numbers {
            small,
            code,
            account,
            amount,
        })
}

fn mod_index(numbers: &Numbers, which: usize) -> ModIndex {
    ModIndex {
        index: numbers.account[which],
        command: numbers.code,
    }
}

fn limits(bits: u8) -> Limits {
    Limits::from_bits(bits & 0b1011).expect("two limits and a side")
}

fn commands<'a>(texts: &'a Texts, numbers: &Numbers) -> Vec<Command<'a>> {
    let expect = match numbers.small[0] % 4 {
        0 => Expect::Any,
        1 => Expect::Absent,
        2 => Expect::Present,
        _ => Expect::At(mod_index(numbers, 0)),
    };
    let ids = &texts.ids;
    let account = |which: usize| match numbers.small[which] % 2 {
        0 => AccountRef::Number(numbers.account[which]),
        _ => AccountRef::Id(&ids[which]),
    };
    let transfer = |id: usize| NewTransfer {
        id: &ids[id],
        debit: account(1),
        credit: account(2),
        amount: numbers.amount[id],
        code: numbers.code,
        linked: numbers.small[id].is_multiple_of(3),
        metadata: if id == 0 { &texts.metadata } else { "" },
        step: step(numbers, id),
    };
    let batch = Command::Transfers(
        (0..1 + usize::from(numbers.small[5] % 4))
            .map(transfer)
            .collect(),
    );
    let once = |command| {
        Command::Keyed(KeyedCommand {
            key: &ids[3],
            fingerprint: fingerprint(&ids[4], &command),
            command: Box::new(command),
        })
    };
    vec![
        Command::KvPut(KvPut {
            key: &texts.key,
            value: &texts.value,
            expect,
        }),
        Command::KvDelete(KvDelete {
            key: &texts.key,
            expect,
        }),
        Command::CreateLedger(NewLedger {
            id: &ids[0],
            asset: "A-b._9",
            scale: numbers.small[3] % 39,
        }),
        Command::CreateAccount(NewAccount {
            id: &ids[1],
            ledger: &ids[2],
            code: numbers.code,
            limits: limits(numbers.small[4]),
            metadata: if numbers.small[1].is_multiple_of(2) {
                ""
            } else {
                &texts.metadata
            },
        }),
        Command::Change(Change {
            of: ChangeOf::Account {
                id: &ids[1],
                closed: [None, Some(true), Some(false)][usize::from(numbers.small[6] % 3)],
            },
            metadata: &texts.metadata,
        }),
        Command::Change(Change {
            of: ChangeOf::Transfer {
                id: &ids[5],
                original: &ids[0],
            },
            metadata: &texts.metadata,
        }),
        Command::CreateAccountWithCredit {
            account: NewAccount {
                id: &ids[1],
                ledger: &ids[2],
                code: numbers.code,
                limits: limits(numbers.small[4]),
                metadata: &texts.metadata,
            },
            credit_limit: numbers.amount[0],
        },
        Command::Change(Change {
            of: ChangeOf::CreditLimit {
                id: &ids[1],
                closed: [None, Some(true), Some(false)][usize::from(numbers.small[6] % 3)],
                credit_limit: numbers.amount[1],
            },
            metadata: &texts.metadata,
        }),
        Command::Change(Change {
            of: ChangeOf::Limits {
                id: &ids[1],
                closed: [None, Some(true), Some(false)][usize::from(numbers.small[6] % 3)],
                limits: limits(numbers.small[4] & 3),
                credit_limit: (numbers.small[5] % 2 == 1).then_some(numbers.amount[1]),
            },
            metadata: &texts.metadata,
        }),
        Command::Postings(
            (0..3)
                .map(|id| Posting {
                    transfer: transfer(id),
                    terms: terms(&ids[id], numbers, id),
                })
                .collect(),
        ),
        Command::Freeze(FreezeCommand {
            account: ids[0].clone(),
            freeze: [Freeze::Debits, Freeze::Credits, Freeze::Both]
                .get(usize::from(numbers.small[6] % 4))
                .copied(),
        }),
        Command::Close(close(&ids[0], numbers)),
        Command::CreateLedgerInZone {
            ledger: NewLedger {
                id: &ids[0],
                asset: "USD",
                scale: 2,
            },
            time_zone: &ids[1],
        },
        Command::Dispute(dispute(numbers)),
        once(Command::Personal(quorate_machine::PersonalCommand {
            seed: numbers.amount[0].to_le_bytes(),
            plain_fingerprint: [numbers.small[0]; 32],
            command: Box::new(batch.clone()),
        })),
        batch.clone(),
        once(batch),
        once(Command::KvDelete(KvDelete {
            key: &texts.key,
            expect,
        })),
    ]
}

fn terms(name: &str, numbers: &Numbers, which: usize) -> PostingTerms {
    let drawn = usize::from(numbers.small[7 - which]);
    PostingTerms {
        label: Label {
            name: (drawn & 32 != 0).then(|| name.to_owned()),
            role: [None, Some(Role::Fee), Some(Role::Split)][drawn % 3],
            is_forced: drawn & 64 != 0,
            is_reversal: drawn & 8 != 0,
            is_optional: drawn & 16 != 0,
            intent: [Intent::Chargeback, Intent::NoChargeback, Intent::Win]
                .get(drawn % 5)
                .copied(),
            source: [
                Source::Available,
                Source::Owed,
                Source::AvailableAndOwed,
                Source::Spendable,
                Source::SpendableAndOwed,
            ][drawn % 7 % 5],
        },
        tie: [Tie::First, Tie::Sibling, Tie::Part][drawn / 3 % 3],
        share: Share {
            size: numbers.account[which] >> (drawn % 64),
            rounds_up: drawn & 128 != 0,
        },
    }
}

fn dispute(numbers: &Numbers) -> DisputeCommand {
    let [payment, at] = [0, 1].map(|which| Position {
        index: numbers.account[which],
        record: numbers.small[which].into(),
    });
    if numbers.small[7].is_multiple_of(2) {
        DisputeCommand::Lose(vec![payment, at])
    } else {
        DisputeCommand::Recall(vec![Claim { payment, at }])
    }
}

fn close(time_zone: &str, numbers: &Numbers) -> CloseCommand {
    let before = Day::parse(&format!("{:04}-02-28", numbers.code % 10_000)).expect("a day");
    let (code, index) = (numbers.code, numbers.account[0]);
    let at = Position {
        index,
        record: code,
    };
    let [own, running] = [0, 2].map(|first| Balance {
        debits: numbers.amount[first],
        credits: numbers.amount[first + 1],
    });
    let rows = [
        ClosedRow::Sum(DaySum {
            day: before,
            code,
            own,
            running,
        }),
        ClosedRow::Carried {
            before,
            page: code,
            positions: vec![at],
        },
        ClosedRow::Opening(Opening {
            before,
            balance: running,
            last: at,
            pages: code,
        }),
    ];
    let (boundary, time_zone) = (
        Boundary {
            before,
            last_entry: index,
        },
        time_zone.to_owned(),
    );
    match numbers.small[7] % 6 {
        5 => CloseCommand::Digest {
            ledger: code,
            before,
            from: (code % 2 == 0).then(|| before.previous()),
            previous: (code % 3 == 0).then_some([7; 32]),
            file: FileDigest {
                sha256: [code.to_le_bytes()[0]; 32],
                len: index,
            },
        },
        4 => CloseCommand::FixZone {
            ledger: code,
            time_zone,
        },
        0 => CloseCommand::Begin {
            ledger: code,
            boundary,
            time_zone,
        },
        1 => CloseCommand::BeginWithDays {
            ledger: code,
            boundary,
            time_zone,
            days: Vec::from_iter(numbers.account.iter().map(|&start_ns| DayStart {
                day: before,
                start_ns,
            })),
        },
        2 => CloseCommand::Store(numbers.account.iter().copied().zip(rows).collect()),
        _ => CloseCommand::Complete {
            ledger: code,
            before,
            open_from: at,
        },
    }
}

/// Draws the effect of a transfer. Half of the transfers are ordinary ones.
fn step(numbers: &Numbers, id: usize) -> Step {
    let of = Position {
        index: numbers.account[0],
        record: numbers.code,
    };
    match numbers.small[id] % 14 {
        0 => Step::Hold {
            lasts_ns: numbers.account[1],
        },
        1 => Step::Capture {
            of,
            keep: numbers.small[4].is_multiple_of(2),
            excess: numbers.small[5].is_multiple_of(2),
        },
        2 => Step::Void { of },
        3 => Step::Refund { of },
        4 => Step::Sweep,
        5 => Step::SweepHold {
            lasts_ns: numbers.account[1],
        },
        6 => Step::Adjust {
            of,
            how: [Adjustment::Raise, Adjustment::Lower, Adjustment::To]
                [usize::from(numbers.small[4] % 3)],
            lasts_ns: numbers.account[1],
        },
        _ => Step::Transfer,
    }
}

fn records<'a>(texts: &'a Texts, numbers: &Numbers) -> Vec<Record<'a>> {
    let ids = &texts.ids;
    let balance = |at: usize| Balance {
        debits: numbers.amount[at],
        credits: numbers.amount[at + 1],
    };
    let posted = TransferRecord {
        id: &ids[0],
        debit: numbers.account[0],
        credit: numbers.account[1],
        debit_id: "",
        credit_id: "",
        amount: numbers.amount[0],
        code: numbers.code,
        linked: numbers.small[0].is_multiple_of(2),
        metadata: &texts.metadata,
        refusal: 0,
        debit_after: balance(1),
        credit_after: balance(3),
    };
    let refusal = u16::from(1 + numbers.small[1] % 5);
    let (created, modified) = (mod_index(numbers, 0), mod_index(numbers, 1));
    vec![
        Record::Key(KeyRecord::Put(KvPutRecord {
            key: texts.key.as_bytes(),
            value: &texts.value,
            meta: KvMeta {
                created,
                modified,
                version: numbers.account[2],
                revisions: Default::default(),
            },
            was: Default::default(),
        })),
        Record::Key(KeyRecord::Deleted {
            key: texts.key.as_bytes(),
            revision: 0,
            was: Default::default(),
        }),
        Record::LedgerCreated(LedgerRecord {
            number: numbers.code,
            id: &ids[0],
            asset: "USD",
            scale: numbers.small[0],
        }),
        Record::AccountCreated(AccountRecord {
            number: numbers.account[0],
            id: &ids[1],
            ledger: numbers.code,
            code: numbers.code,
            limits: limits(numbers.small[2]),
        }),
        Record::ReplyStored(ReplyRecord {
            key: &ids[3],
            fingerprint: [numbers.small[3]; 32],
            time_ns: numbers.account[3],
            reply: &texts.value,
        }),
        Record::ReplyForgotten(ForgottenRecord {
            key: &ids[4],
            at: Position {
                index: numbers.account[3],
                record: numbers.code,
            },
        }),
        Record::Transfer(posted),
        Record::Transfer(TransferRecord { refusal, ..posted }),
        Record::Transfer(TransferRecord {
            refusal,
            debit: 0,
            debit_id: &ids[1],
            ..posted
        }),
        Record::Transfer(TransferRecord {
            refusal,
            credit: 0,
            credit_id: &ids[2],
            ..posted
        }),
        Record::Step(StepRecord {
            found: match numbers.small[5] % 3 {
                0 => FoundHold::Plain,
                1 => FoundHold::Adjusted {
                    amount: numbers.amount[4],
                    ends_ns: numbers.account[3],
                },
                _ => FoundHold::Ended,
            },
            transfer: posted,
            step: step(numbers, 2).recorded(),
            all: numbers.small[4].is_multiple_of(3),
            ends_ns: numbers.account[2],
            left: numbers.amount[2],
            pending: [balance(1), balance(2)],
        }),
        Record::Changed(ChangeRecord {
            of: Changed::Account {
                number: numbers.account[0],
                id: &ids[1],
                is_closed: numbers.small[5].is_multiple_of(2),
                is_new: numbers.small[6].is_multiple_of(2),
            },
            old: &ids[2],
            new: &texts.metadata,
        }),
        Record::Changed(ChangeRecord {
            of: Changed::Transfer {
                at: Position {
                    index: numbers.account[3],
                    record: numbers.code,
                },
                debit: numbers.account[0],
            },
            old: &texts.metadata,
            new: &ids[2],
        }),
        Record::CreditLimit(CreditLimitRecord {
            account: numbers.account[0],
            credit_limit: numbers.amount[0],
            is_new: numbers.small[6].is_multiple_of(2),
        }),
        Record::Ended(EndedRecord {
            adjusted_amount: numbers.small[5]
                .is_multiple_of(2)
                .then_some(numbers.amount[4]),
            hold: Position {
                index: numbers.account[3],
                record: numbers.code,
            },
            accounts: [numbers.account[0], numbers.account[1]],
            ends_ns: numbers.account[2],
            pending: [balance(1), balance(2)],
        }),
    ]
}

fn read(bytes: &[u8]) -> Result<(u64, Vec<Command<'_>>), String> {
    let entry = Entry::parse(bytes)?;
    Ok((entry.stamp_ns, entry.commands().collect::<Result<_, _>>()?))
}

/// Changes `bytes` a little at `at`.
fn damage(bytes: &mut Vec<u8>, how: u8, at: usize, byte: u8) {
    let at = at % bytes.len();
    match how % 4 {
        0 => bytes[at] ^= byte,
        1 => bytes.truncate(at),
        2 => bytes.insert(at, byte),
        _ => drop(bytes.remove(at)),
    }
}

#[test]
fn an_entry_is_read_as_it_was_written() {
    for_all(
        &(texts(), numbers(), any::<u64>()),
        |(texts, numbers, stamp_ns)| {
            let commands = commands(&texts, &numbers);
            let bytes = entry::assemble(&commands, stamp_ns);
            prop_assert_eq!(read(&bytes), Ok((stamp_ns, commands)));
            Ok(())
        },
    );
}

#[test]
fn a_record_is_read_as_it_was_written() {
    for_all(&(texts(), numbers()), |(texts, numbers)| {
        for record in records(&texts, &numbers) {
            let mut bytes = Vec::new();
            record.encode(&mut bytes);
            prop_assert_eq!(Record::decode(&bytes), Ok(record));
        }
        Ok(())
    });
}

/// Nothing that is read can be written in another way, and applying it does not panic.
fn check_entry(bytes: &[u8]) -> Result<(), TestCaseError> {
    if let Ok((stamp_ns, commands)) = read(bytes) {
        let mut again = entry::assemble(&commands, stamp_ns);
        // The damage can also have turned the entry into one that raises the cluster version.
        again[1] = Entry::parse(bytes).map_or(0, |entry| entry.cluster_version);
        if bytes[2] != 0 {
            entry::save_space(&mut again, bytes[1]);
        }
        prop_assert_eq!(again, bytes);
        let _ = Memory::new().apply(1, bytes);
    } else {
        prop_assert!(Memory::new().apply(1, bytes).is_err());
    }
    Ok(())
}

fn check_record(bytes: &[u8]) -> Result<(), TestCaseError> {
    if let Ok(record) = Record::decode(bytes) {
        let mut again = Vec::new();
        record.encode(&mut again);
        prop_assert_eq!(again, bytes);
    }
    Ok(())
}

#[test]
fn a_damaged_entry_is_refused_or_another_entry() {
    let damages = vec((any::<u8>(), any::<usize>(), any::<u8>()), 1..3);
    for_all(
        &(texts(), numbers(), damages),
        |(texts, numbers, damages)| {
            for command in commands(&texts, &numbers) {
                let mut bytes = entry::assemble(&[command], 1);
                for &(how, at, byte) in &damages {
                    if !bytes.is_empty() {
                        damage(&mut bytes, how, at, byte);
                    }
                }
                check_entry(&bytes)?;
            }
            Ok(())
        },
    );
}

#[test]
fn a_damaged_record_is_refused_or_another_record() {
    let damages = vec((any::<u8>(), any::<usize>(), any::<u8>()), 1..3);
    for_all(
        &(texts(), numbers(), damages),
        |(texts, numbers, damages)| {
            for record in records(&texts, &numbers) {
                let mut bytes = Vec::new();
                record.encode(&mut bytes);
                for &(how, at, byte) in &damages {
                    if !bytes.is_empty() {
                        damage(&mut bytes, how, at, byte);
                    }
                }
                check_record(&bytes)?;
            }
            Ok(())
        },
    );
}

#[test]
fn any_bytes_are_an_entry_or_refused() {
    for_all(&(0u8..9, vec(any::<u8>(), 0..300)), |(kind, mut bytes)| {
        check_record(&bytes)?;
        check_entry(&bytes)?;
        // Past the header, or a property of random bytes would only ever see a wrong version.
        if let Some(len) = bytes.len().checked_sub(21) {
            entry::write_header(&mut bytes, 1, 0);
            let command_len = u32::try_from(len + 1).expect("300 bytes");
            bytes[16..20].copy_from_slice(&command_len.to_le_bytes());
            bytes[20] = kind;
            check_entry(&bytes)?;
            check_record(&bytes[20..])?;
        }
        Ok(())
    });
}
