use super::*;
use crate::entry::assemble;
use crate::{
    AccountRef, Balance, Command, Limits, NewTransfer, Reply, Step, TransferRecord, TransferResult,
    testing,
};

fn two_accounts() -> Memory {
    let account = |id| testing::account(id, "usd", Limits::default());
    let commands = [testing::ledger("usd"), account("a"), account("b")];
    let mut store = Memory::new();
    store.apply(1, &assemble(&commands, 0)).unwrap();
    store
}

fn transfer(id: &str, amount: u128) -> NewTransfer<'_> {
    testing::transfer(id, AccountRef::Id("a"), AccountRef::Number(2), amount)
}

fn record(id: &str, debits: u128, credits: u128) -> Record<'_> {
    Record::Transfer(TransferRecord {
        id,
        debit: 1,
        credit: 2,
        debit_id: "",
        credit_id: "",
        amount: 5,
        code: 0,
        linked: false,
        metadata: "",
        refusal: 0,
        debit_after: Balance { debits, credits: 0 },
        credit_after: Balance { debits: 0, credits },
    })
}

#[test]
fn a_record_that_is_taken_back_leaves_no_trace() {
    let mut store = two_accounts();
    store.begin(2);
    store.append(&record("t1", 5, 5)).unwrap();
    let (mark, kept) = (store.mark(), store.clone());
    store.append(&record("t2", 10, 10)).unwrap();
    for value in [Some("one"), None, Some("two")] {
        let row = Record::Row(b"n", value.map(str::as_bytes));
        store.append(&row).unwrap();
    }
    store.append(&record("t3", 15, 15)).unwrap();
    assert_ne!(store, kept);
    store.undo_to(mark).unwrap();
    assert_eq!(store, kept);
    store.undo_to(mark).unwrap();
    assert_eq!(store, kept);
}

#[test]
fn an_entry_is_the_same_whether_or_not_something_was_taken_back_in_it() {
    let bad = NewTransfer {
        debit: AccountRef::Number(2),
        ..transfer("t3", 1)
    };
    let linked = NewTransfer {
        linked: true,
        ..transfer("t2", 7)
    };
    let (mut plain, mut failed) = (two_accounts(), two_accounts());
    for (store, batch) in [
        (&mut plain, vec![transfer("t1", 7)]),
        (&mut failed, vec![linked, bad, transfer("t1", 7)]),
    ] {
        let batch = assemble(&[Command::Transfers(batch)], 0);
        store.apply(2, &batch).unwrap();
    }
    assert_eq!(plain.dump(), failed.dump());
    assert_eq!(plain.digest(), failed.digest());
}

#[test]
fn a_full_batch_gets_a_result_for_each_transfer() {
    let ids: Vec<String> = (0..8190).map(|number| format!("t{number}")).collect();
    let batch = ids.iter().map(|id| transfer(id, 1)).collect();
    let batch = assemble(&[Command::Transfers(batch)], 0);
    let outcome = two_accounts().apply(2, &batch).unwrap();
    let created = |record| TransferResult::Created(Position { index: 2, record });
    let wanted = Reply::Transfers((0..8190).map(created).collect());
    assert_eq!(outcome.replies, [wanted]);
}

#[test]
fn captured_money_can_be_refunded_after_the_time_at_which_the_hold_would_have_ended() {
    let mut store = two_accounts();
    let at = |index| Position { index, record: 0 };
    let hold = Step::Hold { lasts_ns: 100 };
    let capture = Step::Capture {
        of: at(2),
        keep: false,
        excess: false,
    };
    // A refund goes the other way.
    let (there, back) = ([1, 2], [2, 1]);
    for (index, time_ns, step, accounts, amount) in [
        (2, 10, hold, there, 70),
        (3, 20, capture, there, 0),
        (4, 1000, Step::Refund { of: at(3) }, back, 50),
        (5, 2000, Step::Refund { of: at(4) }, there, 0),
    ] {
        let [debit, credit] = accounts.map(AccountRef::Number);
        let id = format!("t{index}");
        let step = NewTransfer {
            step,
            ..testing::transfer(&id, debit, credit, amount)
        };
        let entry = assemble(&[Command::Transfers(vec![step])], time_ns);
        let outcome = store.apply(index, &entry).unwrap();
        let created = TransferResult::Created(at(index));
        assert_eq!(outcome.replies, [Reply::Transfers(vec![created])]);
    }
}

#[test]
fn bytes_that_are_no_entry_are_a_fault_that_names_it() {
    let fault = Memory::new().apply(7, b"nonsense").unwrap_err();
    assert!(fault.to_string().starts_with("log entry 7: "), "{fault}");
}

#[test]
fn an_entry_at_an_old_index_is_a_fault() {
    let mut store = two_accounts();
    let batch = assemble(&[Command::Transfers(vec![transfer("t1", 5)])], 0);
    for index in [0, 1] {
        let fault = store.apply(index, &batch).unwrap_err();
        assert_eq!(
            fault.to_string(),
            format!("entry {index} does not come after entry 1")
        );
    }
    store.apply(2, &batch).unwrap();
}

#[test]
#[should_panic(expected = "debits and credits of ledger number 1 differ")]
fn an_entry_that_leaves_a_ledger_out_of_balance_stops_the_node() {
    let mut store = two_accounts();
    store.ledgers[0].ledger.credits = 1;
    let batch = [Command::Transfers(vec![transfer("t1", 5)])];
    let _ = store.apply(2, &assemble(&batch, 0));
}

#[test]
#[should_panic(expected = "differs from the old balance in its record")]
fn a_record_made_for_another_balance_stops_the_node() {
    let mut store = two_accounts();
    store.begin(2);
    store.append(&record("t1", 6, 5)).unwrap();
}
