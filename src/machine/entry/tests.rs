use super::*;
use crate::*;

/// Kind of a batch of transfers.
const TRANSFERS: u8 = 5;

fn read(bytes: &[u8]) -> Result<Vec<Command<'_>>, String> {
    Entry::parse(bytes)?.commands().collect()
}

fn transfer(id: &str) -> NewTransfer<'_> {
    NewTransfer {
        id,
        debit: AccountRef::Number(0x0102),
        credit: AccountRef::Id("bob"),
        amount: 0x0a0b,
        code: 7,
        linked: true,
        metadata: "{}",
        step: Step::Transfer,
    }
}

/// Builds an entry with one command of the bytes `command`.
fn raw(command: &[u8]) -> Vec<u8> {
    let mut bytes = vec![0; HEADER_LEN];
    write_header(&mut bytes, 1, 0);
    bytes.extend_from_slice(&u32::try_from(command.len()).unwrap().to_le_bytes());
    bytes.extend_from_slice(command);
    bytes
}

#[test]
fn the_layout_of_an_entry_is_fixed() {
    let at = ModIndex {
        index: 0x0304,
        command: 5,
    };
    let commands = [
        Command::KvPut(KvPut {
            key: "k",
            value: b"v",
            expect: Expect::At(at),
        }),
        Command::CreateLedger(NewLedger {
            id: "usd",
            asset: "USD",
            scale: 2,
        }),
        Command::CreateAccount(NewAccount {
            id: "a",
            ledger: "usd",
            code: 9,
            limits: Limits {
                debits_must_not_exceed_credits: false,
                credits_must_not_exceed_debits: true,
                ..Limits::default()
            },
            metadata: "",
        }),
    ];
    let mut wanted = vec![1, 2, 0, 0, 3, 0, 0, 0, 0xff, 0, 0, 0, 0, 0, 0, 0];
    wanted.extend_from_slice(b"\x12\0\0\0\x01\x03\x04\x03\0\0\0\0\0\0\x05\0\0\0\x01\0kv");
    wanted.extend_from_slice(b"\x0a\0\0\0\x03\x02\x03\x03usdUSD");
    wanted.extend_from_slice(b"\x0c\0\0\0\x04\x02\x09\0\0\0\x01\x03ausd");
    assert_eq!(assemble(&commands, 0xff), wanted);
    assert_eq!(read(&wanted), Ok(commands.to_vec()));
}

#[test]
fn the_layout_of_metadata_and_its_changes_is_fixed() {
    let mut account = testing::account("a", "usd", Limits::default());
    if let Command::CreateAccount(new) = &mut account {
        new.metadata = "{}";
    }
    let change = |of| {
        let metadata = "{}";
        Command::Change(Change { of, metadata })
    };
    let (id, closed) = ("a", Some(true));
    for (command, wanted) in [
        (account, &b"\x04\x04\0\0\0\0\x01\x03ausd{}"[..]),
        (change(ChangeOf::Account { id, closed }), b"\x07\x03\x01a{}"),
        (
            change(ChangeOf::Transfer { id, original: "{}" }),
            b"\x07\x01\x01a\x02\0{}{}",
        ),
    ] {
        let bytes = assemble(std::slice::from_ref(&command), 0);
        assert_eq!(&bytes[HEADER_LEN + 4..], wanted);
        assert_eq!(read(&bytes), Ok(vec![command]));
    }
}

#[test]
fn the_layout_of_a_batch_is_fixed() {
    let commands = [Command::Transfers(vec![transfer("t1")])];
    let mut wanted = b"\x05\x01\0\0\0\x0b\x0a".to_vec();
    wanted.resize(5 + 16, 0);
    wanted.extend_from_slice(b"\x02\x01\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x07\0\0\0\x05\0\x02\0\x02\0");
    wanted.resize(5 + 64, 0);
    wanted.extend_from_slice(b"t1bob{}");
    assert_eq!(assemble(&commands, 0), raw(&wanted));
    assert_eq!(read(&raw(&wanted)), Ok(commands.to_vec()));
}

fn once<'a>(key: &'a str, command: Command<'a>) -> Command<'a> {
    Command::Keyed(KeyedCommand {
        key,
        fingerprint: *b"0123456789abcdef0123456789ABCDEF",
        command: Box::new(command),
    })
}

#[test]
fn the_layout_of_a_command_under_a_key_is_fixed() {
    let delete = testing::delete("k");
    let commands = [once("a key", delete)];
    let mut wanted = b"\x06\x05a key0123456789abcdef0123456789ABCDEF\x02".to_vec();
    wanted.extend_from_slice(&[0; 13]);
    wanted.extend_from_slice(b"\x01\0k");
    assert_eq!(assemble(&commands, 0), raw(&wanted));
    assert_eq!(read(&raw(&wanted)), Ok(commands.to_vec()));
    let within = [&wanted[..39], &wanted[..]].concat();
    let what = read(&raw(&within)).unwrap_err();
    assert!(what.contains("unknown kind 6"), "{what}");
    for key in [&b"\x06\0"[..], b"\x06\x01\n", b"\x06\x02\xc3\xbc"] {
        let what = read(&raw(&[key, &wanted[7..]].concat())).unwrap_err();
        assert!(what.contains("key is not valid"), "{what}");
    }
}

#[test]
fn an_entry_of_another_version_is_refused() {
    let good = assemble(&[], 0);
    assert_eq!(read(&good), Ok(vec![]));
    for (at, byte, wanted) in [
        (0, 9, "format"),
        (1, 9, "run a newer version"),
        (1, 1, "no release wrote"),
        (2, 1, "reserved"),
        (2, 9, "reserved"),
        (3, 9, "reserved"),
    ] {
        let mut bad = good.clone();
        bad[at] = byte;
        let what = read(&bad).unwrap_err();
        assert!(what.contains(wanted), "{what}");
    }
}

#[test]
fn a_transaction_needs_the_version_that_knows_its_ids() {
    let version = |ids: &[&'static str]| {
        let chain = ids.iter().copied().map(transfer).collect();
        Command::Transfers(chain).cluster_version()
    };
    assert_eq!(version(&["o77", "o78"]), since::FIRST);
    assert_eq!(version(&["o77", "o77/2", "o77/3"]), 3);
    assert_eq!(version(&["o77", "o77/1000"]), 3);
}

/// Builds a batch that claims `count` transfers and has `rows` rows, each changed by `change`, and the texts `heap`.
fn batch(count: u32, rows: usize, heap: &[u8], change: impl Fn(&mut [u8])) -> Vec<u8> {
    let mut row =
        assemble(&[Command::Transfers(vec![transfer("t")])], 0).split_off(HEADER_LEN + 4 + 5);
    row.truncate(64);
    change(&mut row);
    let mut command = vec![TRANSFERS];
    command.extend_from_slice(&count.to_le_bytes());
    command.extend_from_slice(&row.repeat(rows));
    command.extend_from_slice(heap);
    raw(&command)
}

#[test]
fn a_batch_that_breaks_its_layout_is_refused() {
    let heap = b"tbob{}";
    assert!(read(&batch(1, 1, heap, |_| ())).is_ok());
    let assert_refused = |bytes: &[u8], wanted: &str| {
        let what = read(bytes).unwrap_err();
        assert!(what.contains(wanted), "{what:?}, not {wanted:?}");
    };
    for (wanted, count, rows, heap) in [
        ("a batch of 0", 0, 0, &b""[..]),
        ("a batch of 8191", 8191, 8191, &heap.repeat(8191)),
        ("a batch of 4294967295", u32::MAX, 1, heap),
        ("too few bytes for transfer rows", 8190, 1, heap),
        ("too few bytes for id", 2, 2, heap),
        ("after the end of the batch", 1, 1, b"tbob{}x"),
        ("too few bytes for metadata", 1, 1, b"tbob{"),
    ] {
        assert_refused(&batch(count, rows, heap, |_| ()), wanted);
    }
    for (wanted, bytes, value) in [
        ("unknown flags", 36..37, 8),
        ("unknown step", 42..43, 9),
        ("of a step", 43..44, 1),
        ("reserved", 63..64, 1),
        ("account number 0", 16..24, 0),
        ("too few bytes for account id", 24..32, 0xff),
        ("id of 0 bytes", 38..39, 0),
        ("metadata has 65282 bytes", 41..42, 0xff),
    ] {
        let change = |row: &mut [u8]| row[bytes.clone()].fill(value);
        assert_refused(&batch(1, 1, heap, change), wanted);
    }
}

#[test]
fn texts_that_break_their_grammar_are_refused() {
    for (wanted, heap) in [
        ("id of 1 bytes", b" bob{}"),
        ("account id of 3 bytes", b"tb/b{}"),
        ("metadata is not UTF-8", b"tbob\xff}"),
    ] {
        let what = read(&batch(1, 1, heap, |_| ())).unwrap_err();
        assert!(what.contains(wanted), "{what:?}, not {wanted:?}");
    }
    for (wanted, command) in [
        ("unknown kind 0", &b"\0"[..]),
        ("unknown kind 22", b"\x16"),
        ("unknown change 4", b"\x0f\x04"),
        ("unknown kind 14", b"\x0e\x01a\x0e"),
        (
            "unknown expectation 4",
            b"\x02\x04\0\0\0\0\0\0\0\0\0\0\0\0\x01\0k",
        ),
        ("not compared", b"\x02\x00\x01\0\0\0\0\0\0\0\0\0\0\0\x01\0k"),
        ("key has 0 bytes", b"\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"),
        (
            "key is not UTF-8",
            b"\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\0\xff",
        ),
        (
            "key has 4097 bytes",
            b"\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\x10k",
        ),
        ("after the end", b"\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\0kk"),
        ("scale 39", b"\x03\x27\x01\x01aA"),
        ("ledger id of 0", b"\x03\x02\0\x01A"),
        ("asset is not valid", b"\x03\x02\x01\0a"),
        ("asset is not valid", b"\x03\x02\x01\x01a:"),
        ("asset is not valid", b"\x03\x02\x01\x11aABCDEFGHIJKLMNOPQ"),
        ("unknown limits", b"\x04\x10\0\0\0\0\x01\x01ab"),
        (
            "metadata of the account is missing",
            b"\x04\x04\0\0\0\0\x01\x01ab",
        ),
        ("unknown object 5", b"\x07\x05\x01a"),
        ("account id", b"\x04\0\0\0\0\0\x01\x01:b"),
        ("ledger id", b"\x04\0\0\0\0\0\x01\x01a:"),
    ] {
        let what = read(&raw(command)).unwrap_err();
        assert!(what.contains(wanted), "{what:?}, not {wanted:?}");
    }
}

#[test]
fn the_longest_of_everything_is_read_back() {
    let (key, value) = ("k".repeat(KEY_LEN_MAX), vec![7; LARGE_VALUE_LEN_MAX]);
    let (id, metadata) = ("i".repeat(id::ID_LEN_MAX), "m".repeat(METADATA_LEN_MAX));
    let account = AccountRef::Id(&id);
    let longest = NewTransfer {
        id: &id,
        debit: account,
        credit: account,
        amount: u128::MAX,
        code: u32::MAX,
        linked: true,
        metadata: &metadata,
        step: Step::Transfer,
    };
    let commands = [
        Command::KvPut(KvPut {
            key: &key,
            value: &value,
            expect: Expect::Present,
        }),
        Command::CreateLedger(NewLedger {
            id: &id,
            asset: "ABCDEFGHIJKLMNOP",
            scale: SCALE_MAX,
        }),
        Command::Transfers(vec![longest; BATCH_LEN_MAX]),
    ];
    assert_eq!(read(&assemble(&commands, u64::MAX)), Ok(commands.to_vec()));
}

#[test]
fn a_value_beyond_its_limit_is_refused() {
    let value = vec![7; LARGE_VALUE_LEN_MAX];
    let command = testing::put("k", &value);
    let mut bytes = assemble(&[command], 0).split_off(HEADER_LEN + 4);
    bytes.push(7);
    assert!(read(&raw(&bytes)).unwrap_err().contains("value has"));
}
