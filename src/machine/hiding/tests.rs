use super::*;
use crate::commands::{ChangeOf, KeyedCommand};
use crate::erasure::{Erasure, ErasureOf, erased_by};
use crate::idempotency::fingerprint;
use crate::personal::{VALUE_ROWS, WipeDue};
use crate::store::parse_row;
use crate::testing::{account, ledger, transfer};
use crate::{AccountRef, Limits, Memory, entry};

const EVE: &str = r#"{"personal.name":"Eve"}"#;
const ERASURE: &str = r#"{"personal.name":null}"#;

fn wrapped(command: Command<'_>) -> Command<'_> {
    Command::Personal(PersonalCommand {
        seed: [1; 16],
        plain_fingerprint: [0; 32],
        command: Box::new(command),
    })
}

fn keyed(command: Command<'_>) -> Command<'_> {
    Command::Keyed(KeyedCommand {
        key: "k",
        fingerprint: fingerprint("test", &command),
        command: Box::new(command),
    })
}

fn pay<'a>(id: &'a str, credit: &'a str, metadata: &'a str) -> Command<'a> {
    let plain = transfer(id, AccountRef::Id("a"), AccountRef::Id(credit), 1);
    wrapped(Command::Transfers(vec![NewTransfer { metadata, ..plain }]))
}

fn set<'a>(id: &'a str, metadata: &'a str) -> Command<'a> {
    let of = ChangeOf::Account { id, closed: None };
    Command::Change(Change { of, metadata })
}

fn opened() -> Memory {
    let mut memory = Memory::new();
    let [a, b] = ["a", "b"].map(|id| account(id, "l", Limits::default()));
    let opening = entry::assemble(&[ledger("l"), a, b], 0);
    memory.apply(1, &entry::switch(8)).unwrap();
    memory.apply(2, &opening).unwrap();
    memory
}

#[test]
fn a_wipe_is_due_whenever_a_value_is_left_behind() {
    let mut memory = opened();
    let steps = [
        (pay("t", "b", EVE), false, 1),
        (pay("t", "b", EVE), true, 1),
        (pay("refused", "nobody", EVE), true, 1),
        (keyed(pay("u", "b", EVE)), false, 2),
        (keyed(pay("u", "b", EVE)), true, 2),
        (wrapped(set("nobody", EVE)), true, 2),
        (wrapped(set("a", EVE)), false, 3),
        (wrapped(set("a", EVE)), false, 3),
        (wrapped(set("a", r#"{"personal.name":"Eva"}"#)), true, 3),
        (set("a", ERASURE), true, 2),
        (set("a", ERASURE), false, 2),
    ];
    for ((command, is_due, rows), index) in steps.into_iter().zip(3..) {
        let bytes = entry::assemble(&[command], 0);
        memory.apply(index, &bytes).unwrap();
        let due = memory.row(WipeDue::ROW).unwrap();
        let due = due.map(|row| parse_row::<WipeDue>(&row).unwrap().index);
        assert_eq!(due == Some(index), is_due, "{index}");
        assert_eq!(memory.rows(VALUE_ROWS, b"w", 9).unwrap().len(), rows);
    }
    for (at, bytes) in memory.journal() {
        assert!(!String::from_utf8_lossy(bytes).contains("Eve"), "{at}");
    }
}

#[test]
fn metadata_that_outgrows_a_record_is_refused() {
    let filler = "x".repeat(METADATA_LEN_MAX - 30);
    let long = format!(r#"{{"a":"{filler}","personal.a":""}}"#);
    let bytes = entry::assemble(&[pay("t", "b", &long)], 0);
    let replies = opened().apply(3, &bytes).unwrap().replies;
    assert_eq!(replies, [Reply::Refused(Refusal::MetadataTooLarge)]);
}

#[test]
fn the_erasure_in_a_command_can_be_repeated() {
    let erasure = Erasure {
        of: ErasureOf::Account,
        id: "a".to_owned(),
        names: vec!["personal.name".to_owned()],
    };
    assert_eq!(erasure.metadata(), ERASURE);
    for command in [set("a", ERASURE), keyed(wrapped(set("a", ERASURE)))] {
        assert_eq!(erased_by(&command).as_ref(), Some(&erasure));
    }
    assert_eq!(erased_by(&set("a", r#"{"name":null}"#)), None);
    assert_eq!(erased_by(&wrapped(set("a", EVE))), None);
    assert_eq!(erased_by(&pay("t", "b", EVE)), None);
}
