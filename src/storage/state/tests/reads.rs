//! Reads against the machine's memory, from recents, a frozen index and the tables; while apply and
//! index flushes go on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_machine::kinds::Status;
use quorate_machine::store::{CLOSED, HAS_METADATA, HELD, mark_key};
use quorate_machine::{
    AccountRef, Balance, Command, Expect, KeyRange, KeyedCommand, KvPut, Memory, NewTransfer,
    Position, Record, Store as _, entry, holds_key, metadata, metadata_key, parse_hold_key,
    parse_metadata, parse_pending, testing,
};

use super::present::{self, of_account, positions};
use super::workload::Workload;
use super::{memory, open, steps, tuning, upto};
use crate::LogEntry;
use crate::state::db::Table;
use crate::state::db::layout::position;
use crate::state::handle::State;
use crate::state::{AccountQuery, Order, TransferQuery, View, When};
use crate::testing::commands;

/// Everything the reads of `view` should give, from the records of `memory`.
struct Expected {
    /// By number - 1.
    accounts: Vec<String>,
    transfers: BTreeMap<String, Position>,
    /// By account number: positions.
    list: BTreeMap<u64, Vec<Position>>,
}

fn expected(memory: &Memory) -> Expected {
    let mut expected = Expected {
        accounts: Vec::new(),
        transfers: BTreeMap::new(),
        list: BTreeMap::new(),
    };
    for (at, bytes) in memory.journal() {
        let record = Record::decode(bytes).unwrap();
        if let Record::AccountCreated(new) = record {
            expected.accounts.push(new.id.to_owned());
        }
        if let Some(transfer) = record.transfer() {
            expected.transfers.insert(transfer.id.to_owned(), at);
        }
        for side in record.sides().into_iter().flatten() {
            expected.list.entry(side.account).or_default().push(at);
        }
    }
    expected
}

fn check_transfers(view: &View, memory: &Memory, expected: &Expected) {
    let records: BTreeMap<Position, &[u8]> = memory.journal().collect();
    let mut rows = memory.clone();
    for (id, at) in &expected.transfers {
        let row = present::transfer(view, id).expect("it exists");
        assert_eq!((&row.id, row.position), (id, *at));
        assert_eq!(
            present::read(view, |reading| reading.transfer_at(*at, id)),
            row
        );
        let record = Record::decode(records[at]).unwrap();
        let record = record.transfer().expect("it is one");
        let changed = rows.row(&metadata_key(*at)).unwrap();
        let changed = parse_metadata(changed).unwrap();
        assert_eq!(
            (row.amount, row.refusal, &row.metadata[..]),
            (
                record.amount,
                record.refusal,
                changed.as_deref().unwrap_or(record.metadata)
            )
        );
        assert_eq!(
            (row.debit_after, row.credit_after),
            (record.debit_after, record.credit_after)
        );
        let account = |number: u64, id: &str| match number {
            0 => id.to_owned(),
            number => expected.accounts[usize::try_from(number).unwrap() - 1].clone(),
        };
        assert_eq!(row.debit_account, account(record.debit, record.debit_id));
        assert_eq!(row.credit_account, account(record.credit, record.credit_id));
        assert_eq!(
            row.ledger.is_some(),
            record.debit != 0 && record.credit != 0
        );
    }
    assert_eq!(present::transfer(view, "never-posted"), None);
}

fn check_transfer_list(view: &View, expected: &Expected) {
    for (number, id) in (1..).zip(&expected.accounts) {
        let wanted = expected.list.get(&number).cloned().unwrap_or_default();
        for order in [Order::Ascending, Order::Descending] {
            let mut wanted = wanted.clone();
            if order == Order::Descending {
                wanted.reverse();
            }
            let query = of_account(id, order);
            for limit in [5, 1000] {
                let found = positions(&present::transfers(view, &query, None, limit));
                assert_eq!(found, wanted, "account {id}, {order:?}, pages of {limit}");
            }
            check_searches(view, id);
            // A cursor that is no posting of the account.
            let after = wanted.get(2).map(|at| Position {
                index: at.index,
                record: at.record.saturating_sub(1),
            });
            let found = positions(&present::transfers(view, &query, after, 1000));
            let beyond = |at: &&Position| match order {
                Order::Ascending => after.is_none_or(|after| after < **at),
                Order::Descending => after.is_none_or(|after| **at < after),
            };
            assert_eq!(
                found,
                wanted.iter().filter(beyond).copied().collect::<Vec<_>>()
            );
        }
    }
}

/// Checks the searches for a log time and for a balance against the complete list of an account.
fn check_searches(view: &View, id: &str) {
    let rows = present::transfers(view, &of_account(id, Order::Ascending), None, 1000);
    let first_with = |reached: &dyn Fn(Balance) -> bool| {
        present::read(view, |reading| {
            let (number, _) = reading.find_account(id)?.expect("it exists");
            reading.first_transfer(number, reached)
        })
    };
    for row in rows.iter().step_by(5) {
        let since = |time_ns| view.entry_since(time_ns).unwrap().value;
        let index = row.position.index;
        assert_eq!(since(row.time_ns), Some(index));
        assert!(since(row.time_ns + 1).is_none_or(|later| later > index));
        let debits = row.balance_of(id).debits;
        let reached = |balance: Balance| balance.debits >= debits;
        let first = rows.iter().find(|row| reached(*row.balance_of(id)));
        assert_eq!(first_with(&reached), first.map(|row| row.position));
        for index in [index - 1, index, index + 1] {
            let last = rows.iter().rfind(|row| row.position.index <= index);
            assert_eq!(
                present::read(view, |reading| reading.balance_at(id, index)),
                last.map(|row| *row.balance_of(id))
            );
        }
    }
    assert_eq!(view.entry_since(u64::MAX).unwrap().value, None);
    assert_eq!(first_with(&|_| false), None);
}

/// Checks searches by metadata and account, and the list of all transfers, against all records.
fn check_found_by_metadata(view: &View, memory: &Memory, expected: &Expected) {
    let searchable = view.core.read().unwrap().searchable;
    let mut rows = memory.clone();
    let posted = memory.journal().filter_map(|(at, bytes)| {
        let record = Record::decode(bytes).unwrap();
        let accounts = record.sides()?.map(|side| side.account);
        let changed = parse_metadata(rows.row(&metadata_key(at)).unwrap()).unwrap();
        // Changed metadata is always found.
        let is_found = changed.is_some() || searchable.is_none_or(|since| since.covers(at));
        let own = changed.unwrap_or_else(|| record.transfer().unwrap().metadata.to_owned());
        Some((at, accounts, own, is_found))
    });
    let posted: Vec<_> = posted.collect();
    let all = posted
        .iter()
        .flat_map(|(_, _, own, _)| metadata::pairs(own));
    let all: BTreeSet<String> = all.map(|pair| format!("{{{pair}}}")).collect();
    let some = all.iter().step_by(4).map(String::as_str);
    for wanted in some.chain(["", r#"{"n":"0","order":"45"}"#, r#"{"n":"0","order":"46"}"#]) {
        let has_all = |own: &str| {
            metadata::pairs(wanted).all(|pair| metadata::pairs(own).any(|own| own == pair))
        };
        for account in [None, Some(1), Some(3)] {
            let found = posted
                .iter()
                .filter(|(_, accounts, own, is_found)| match account {
                    // The list of an account is complete.
                    Some(account) => accounts.contains(&account) && has_all(own),
                    None => (wanted.is_empty() || *is_found) && has_all(own),
                });
            let mut found: Vec<Position> = found.map(|(at, ..)| *at).collect();
            let id =
                account.map(|number| &expected.accounts[usize::try_from(number).unwrap() - 1][..]);
            for order in [Order::Ascending, Order::Descending] {
                let query = TransferQuery {
                    account: id.map(str::to_owned),
                    metadata: wanted.to_owned(),
                    order,
                    ..TransferQuery::default()
                };
                for limit in [4, 1000] {
                    let pages = positions(&present::transfers(view, &query, None, limit));
                    assert_eq!(
                        pages, found,
                        "{wanted:?} of {id:?}, {order:?}, pages of {limit}"
                    );
                }
                found.reverse();
            }
        }
    }
}

/// Checks lists of all transfers in a part of the log.
fn check_ranges(view: &View, memory: &Memory) {
    let posts = |bytes| Record::decode(bytes).unwrap().sides().is_some();
    let posted = memory.journal().filter(|(_, bytes)| posts(bytes));
    let posted: Vec<Position> = posted.map(|(at, _)| at).collect();
    let since = |index: u64| {
        let first = posted.iter().find(|at| at.index >= index)?;
        Some(present::read(view, |reading| reading.transfers_at(&[*first]))[0].time_ns)
    };
    for entries in [0..6, 5..21, 12..13, 15..u64::MAX, u64::MAX..u64::MAX] {
        let within = posted.iter().filter(|at| entries.contains(&at.index));
        let mut wanted: Vec<Position> = within.copied().collect();
        for order in [Order::Ascending, Order::Descending] {
            let query = TransferQuery {
                from_ns: since(entries.start).or(Some(u64::MAX)),
                to_ns: since(entries.end),
                order,
                ..TransferQuery::default()
            };
            let found = positions(&present::transfers(view, &query, None, 7));
            assert_eq!(found, wanted, "{entries:?}, {order:?}");
            wanted.reverse();
        }
    }
}

/// Checks the pending sums and the open holds of each account.
fn check_holds(view: &View, memory: &Memory, expected: &Expected) {
    let mut memory = memory.clone();
    for (number, id) in (1..).zip(&expected.accounts) {
        let row = memory.row(&mark_key(HELD, number)).unwrap();
        let found = present::account(view, id).expect("it exists");
        assert_eq!(found.pending, parse_pending(row.as_deref()));
        let (from, to) = (holds_key(number), holds_key(number + 1));
        let holds = memory.rows(&from, &to, usize::MAX).unwrap();
        let holds: Vec<_> = holds.iter().map(|(key, _)| parse_hold_key(key)).collect();
        let (mut found, mut sums) = (Vec::new(), Balance::default());
        let query = TransferQuery {
            status: Some(Status::Held),
            ..of_account(id, Order::Ascending)
        };
        for hold in present::transfers(view, &query, None, 3) {
            let step = hold.step.as_ref().expect("it is a hold");
            let left = step.left.expect("it is a hold");
            assert_eq!(left.ended, None);
            if hold.debit_account == *id {
                sums.debits += left.amount;
            } else {
                sums.credits += left.amount;
            }
            found.push(Some(hold.position));
        }
        assert_eq!(found, holds, "holds of {id}");
        assert_eq!(
            sums,
            parse_pending(row.as_deref()),
            "the holds of {id} add up"
        );
    }
}

/// Checks the metadata of each account, whether it is closed, and the searches for a pair.
fn check_metadata(view: &View, memory: &Memory, expected: &Expected) {
    let mut memory = memory.clone();
    let pair = r#""n":"1""#;
    let mut wanted = BTreeSet::new();
    for (number, id) in (1..).zip(&expected.accounts) {
        let found = present::account(view, id).expect("it exists");
        let row = memory.row(&mark_key(HAS_METADATA, number)).unwrap();
        assert_eq!(
            found.metadata,
            parse_metadata(row).unwrap().unwrap_or_default()
        );
        let closed = memory.row(&mark_key(CLOSED, number)).unwrap();
        assert_eq!(found.is_closed, closed.is_some(), "{id}");
        if found.metadata.contains(pair) {
            wanted.insert(id.clone());
        }
    }
    let with = |prefix: &str, after: Option<&str>, limit| {
        present::read(view, |reading| {
            reading.accounts_with(pair, prefix, after, limit)
        })
    };
    assert_eq!(with("", None, 1000), wanted);
    assert_eq!(with("account:", None, 1000), wanted);
    assert_eq!(with("b", None, 1000), BTreeSet::new());
    if let Some(first) = wanted.pop_first() {
        assert_eq!(with("", None, 1), BTreeSet::from([first.clone()]));
        assert_eq!(with("", Some(&first), 1000), wanted);
    }
}

fn check_lists(view: &View, memory: &Memory, expected: &Expected) {
    let mut ids: Vec<&String> = expected.accounts.iter().collect();
    ids.sort();
    let found = present::accounts_of(view, None).value;
    assert_eq!(found.iter().map(|row| &row.id).collect::<Vec<_>>(), ids);
    let (mut paged, mut after) = (Vec::new(), None);
    loop {
        let query = AccountQuery {
            prefix: "account:".to_owned(),
            ..AccountQuery::default()
        };
        let page = present::accounts(view, &query, after.as_deref(), 3).value;
        let Some(last) = page.last() else { break };
        after = Some(last.id.clone());
        paged.extend(page);
    }
    assert_eq!(paged, found);
    let named = found.iter().step_by(2).map(|row| row.id.clone());
    let named = named.chain(["unknown".to_owned()]).collect();
    let query = AccountQuery {
        ids: Some(named),
        ..AccountQuery::default()
    };
    let some = present::accounts(view, &query, None, 1000);
    let every_second: Vec<_> = found.iter().step_by(2).cloned().collect();
    assert_eq!(some.value, every_second);
    for ledger in view.ledgers(None, 100).unwrap().value {
        let of_ledger = present::accounts_of(view, Some(&ledger.id)).value;
        assert!(of_ledger.iter().all(|row| row.ledger == ledger.id));
        assert_eq!(
            of_ledger.len(),
            found.iter().filter(|row| row.ledger == ledger.id).count()
        );
        let trial = view.trial_balance(&ledger.id).unwrap().value.unwrap();
        assert_eq!(
            (trial.summed, trial.accounts),
            (ledger.totals, of_ledger.len() as u64)
        );
        assert_eq!(trial.summed.debits, trial.summed.credits);
        assert_eq!(view.ledger(&ledger.id).unwrap().value, Some(ledger));
    }
    for row in &found {
        assert_eq!(present::account(view, &row.id).as_ref(), Some(row));
    }
    assert_eq!(present::account(view, "nobody"), None);
    let list = |range, limit| present::keys(view, &range, When::Now, limit).unwrap();
    let keys = list(KeyRange::prefix(""), 1000);
    let later = keys.iter().filter(|row| row.key[..] > b"key/1"[..]);
    let found = list(KeyRange::prefix("key/").beyond(b"key/1"), 3);
    assert!(later.take(3).eq(&found), "{found:?}");
    for row in keys {
        let key = str::from_utf8(&row.key).unwrap();
        let (meta, value) = memory.value(key).expect("it exists");
        assert_eq!(
            (row.created, row.modified, row.version),
            (meta.created, meta.modified, meta.version)
        );
        assert_eq!(&row.value[..], value);
        assert_eq!(view.key(&row.key).unwrap().value, Some(row));
    }
    assert_eq!(view.key(b"no such key").unwrap().value, None);
}

/// That every read of `state` gives what `memory` holds.
pub(crate) fn check(state: &State, memory: &Memory) {
    let (view, expected) = (state.view(), expected(memory));
    check_transfers(&view, memory, &expected);
    check_transfer_list(&view, &expected);
    check_lists(&view, memory, &expected);
    check_holds(&view, memory, &expected);
    check_metadata(&view, memory, &expected);
    check_found_by_metadata(&view, memory, &expected);
    check_ranges(&view, memory);
    steps::check(&view, memory);
    let ids = expected
        .accounts
        .iter()
        .map(String::as_str)
        .chain(["nobody"]);
    let mut numbers: Vec<Option<u64>> = (1..=expected.accounts.len() as u64).map(Some).collect();
    numbers.push(None);
    assert_eq!(state.resolve(ids).unwrap(), numbers);
}

#[test]
fn reads_give_what_was_applied_before_and_after_index_flushes_of_both_kinds() {
    for (seed, ingest) in [(31, false), (32, true)] {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("state");
        let entries = Workload::new(seed).entries(70);
        let state = open(&root, tuning(ingest), None);
        // The entry at index 9 lets searches use the transfer lists of metadata.
        for some in [&entries[..9], &entries[9..35], &entries[35..]] {
            state.apply(some).unwrap();
            let last = some.last().unwrap().id.index;
            check(&state, &memory(upto(&entries, last)));
            state.flush_index().unwrap();
            check(&state, &memory(upto(&entries, last)));
        }
        state.close().unwrap();
        drop(state);
        check(&open(&root, tuning(ingest), None), &memory(&entries));
    }
}

#[test]
fn an_id_that_was_indexed_after_the_index_that_is_read_at_is_not_found() {
    let dir = tempfile::tempdir().unwrap();
    let entries = Workload::new(33).entries(40);
    let state = open(&dir.path().join("state"), tuning(false), None);
    state.apply(&entries).unwrap();
    state.flush_index().unwrap();
    let expected = expected(&memory(&entries));
    let short = expected.transfers.keys().find(|id| id.len() < 20);
    let id = short.expect("one stands under itself");
    let view = state.view();
    assert!(present::transfer(&view, id).is_some());
    // As if an index flush wrote the row between the look at the index and the look at the table.
    let later = Position {
        index: view.index() + 1,
        record: 0,
    };
    let core = state.core();
    let mut batch = core.db.batch();
    batch.put(Table::Ids, id.as_bytes(), &position(later));
    core.db.write(batch).unwrap();
    assert_eq!(present::transfer(&view, id), None);
}

/// Returns an entry at `index` with `count` transfers that debit account 1.
pub(crate) fn transfers(index: u64, count: usize) -> LogEntry {
    let ids: Vec<String> = (0..count).map(|n| format!("hot-{index}-{n}")).collect();
    let transfer = |n: usize| {
        // All three accounts are in one ledger, as the setup has it.
        let credit = AccountRef::Number(if n.is_multiple_of(3) { 3 } else { 5 });
        NewTransfer {
            metadata: r#"{"hot":"yes"}"#,
            ..testing::transfer(&ids[n], AccountRef::Number(1), credit, 1)
        }
    };
    let transfers = (0..count).map(transfer).collect();
    commands(index, &[Command::Transfers(transfers)])
}

#[test]
fn a_hot_account_and_hot_metadata_are_listed_by_scanning() {
    let dir = tempfile::tempdir().unwrap();
    let mut unindexed = tuning(false);
    unindexed.index_flush_journal_bytes = u64::MAX;
    let mut entries = Workload::new(41).entries(3);
    entries.push(LogEntry {
        body: entry::switch(entry::CLUSTER_VERSION).into(),
        ..commands(3, &[])
    });
    entries.extend((4..34).map(|index| transfers(index, 200)));
    let state = open(&dir.path().join("state"), unindexed, None);
    state.apply(&entries).unwrap();
    let expected = expected(&memory(&entries));
    let wanted = &expected.list[&1];
    assert_eq!(wanted.len(), 6000, "more than a chain is followed for");
    let core = state.core();
    let pair = core.read().unwrap().seed.list(r#""hot":"yes""#);
    for list in [1, pair] {
        for after in [None, Some(wanted[100])] {
            let from = after.map_or(0, |_| 101);
            let found = core
                .positions_of(list, Order::Ascending, after, 300)
                .unwrap();
            assert_eq!(found, wanted[from..from + 300]);
        }
        let found = core
            .positions_of(list, Order::Descending, Some(wanted[500]), 300)
            .unwrap();
        assert!(found.iter().eq(wanted[200..500].iter().rev()));
    }
}

#[test]
fn readers_never_see_part_of_an_entry_while_entries_and_index_flushes_go_on() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(true), None);
    let entries = Workload::new(51).entries(300);
    state.apply(&entries[..3]).unwrap();
    let done = Arc::new(AtomicBool::new(false));
    let (begin, begun) = std::sync::mpsc::channel();
    let reader = {
        let (state, done) = (state.clone(), Arc::clone(&done));
        std::thread::spawn(move || {
            let (mut last, mut rounds) = (0, 0u64);
            while !done.load(Ordering::SeqCst) {
                let view = state.view();
                let trial = view.trial_balance("ledger-1").unwrap();
                let value = trial.value.unwrap();
                // Summed over the accounts at one moment: unequal if an entry were half applied.
                assert_eq!(
                    (value.summed.debits, value.summed),
                    (value.summed.credits, value.ledger.totals)
                );
                assert!(trial.index >= last, "the index of reads never falls");
                last = trial.index;
                let accounts = present::accounts_of(&view, Some("ledger-1"));
                let sum: u128 = accounts.value.iter().map(|row| row.balance.debits).sum();
                assert_eq!(
                    sum,
                    accounts.value.iter().map(|row| row.balance.credits).sum()
                );
                let listed = |order| {
                    let id = &accounts.value[0].id;
                    positions(&present::transfers(
                        &view,
                        &of_account(id, order),
                        None,
                        10_000,
                    ))
                };
                let all = listed(Order::Ascending);
                let mut reversed = listed(Order::Descending);
                reversed.reverse();
                let count = all.len();
                assert_eq!(all, reversed[..count], "none missing, none twice");
                rounds += 1;
                if rounds == 1 {
                    begin.send(()).unwrap();
                }
            }
            rounds
        })
    };
    // On a busy machine, all entries could be applied before the reader runs.
    begun.recv().unwrap();
    for some in entries[3..].chunks(2) {
        state.apply(some).unwrap();
    }
    done.store(true, Ordering::SeqCst);
    assert!(reader.join().unwrap() > 0);
    assert_eq!(state.dump().unwrap(), memory(&entries).dump());
}

/// Returns an entry at `index` with a write whose idempotency key is that index.
fn keyed_write(index: u64) -> LogEntry {
    let put = Command::KvPut(KvPut {
        key: "a",
        value: b"1",
        expect: Expect::Any,
    });
    let key = index.to_string();
    let keyed = KeyedCommand {
        key: &key,
        fingerprint: Default::default(),
        command: Box::new(put),
    };
    commands(index, &[Command::Keyed(keyed)])
}

#[test]
fn the_absence_of_several_idempotency_keys_holds_at_the_index_of_the_read() {
    let dir = tempfile::tempdir().unwrap();
    let state = open(&dir.path().join("state"), tuning(false), None);
    state.apply(&Workload::new(51).entries(3)).unwrap();
    let first = state.view().index() + 1;
    let last = first + 1000;
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for index in first..=last {
                state.apply(&[keyed_write(index)]).unwrap();
            }
        });
        while !writer.is_finished() {
            let view = state.view();
            let next = view.index() + 1;
            let found = view.first_reply(&[&next.to_string(), "unused"]).unwrap();
            assert_eq!(found.value.is_some(), found.index >= next, "key {next}");
        }
    });
    // The first key is in the tables by now, and the last one may be in memory.
    for (one, other) in [(first, last), (last, first)] {
        let keys = ["unused", &one.to_string(), &other.to_string()];
        let found = state.view().first_reply(&keys).unwrap();
        assert_eq!(found.value.unwrap().index, one);
    }
}
