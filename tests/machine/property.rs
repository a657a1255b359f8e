//! The machine against the model on random histories: every reply, every balance, every record.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use quorate_machine::idempotency::fingerprint;
use quorate_machine::metadata::pairs;
use quorate_machine::store::{
    CLOSED, HAS_CREDIT_LIMIT, HAS_METADATA, HELD, mark_key, parse_amount,
};
use quorate_machine::{
    AccountRef, Change, ChangeOf, Command, Ending, Expect, KeyRecord, KeyedCommand, KvDelete,
    KvMeta, KvPut, Memory, NewAccount, NewLedger, NewTransfer, Position, Record, Refusal, Reply,
    Step, Store, TransferResult, account_pair_key, changed_pair_key, entry, metadata_key,
    parse_metadata, parse_pending, refusal,
};

use crate::draw::{
    CASES, History, IDEMPOTENCY_KEYS, IS_SHORT_RUN, KEYS, credit_history, for_all, history,
    hold_history,
};
use crate::history::assert_rebuilds;
use crate::model::{Ask, Does, Model, Object, Pairs, Rest, Taken, Transfer};

/// The account as a leader would name it that knows `store`, the state before the entry.
fn name_account<'a>(store: &mut Memory, id: &'a str, by_number: bool) -> AccountRef<'a> {
    match store.find_account(id).expect("memory does not fail") {
        Some(number) if by_number => AccountRef::Number(number),
        _ => AccountRef::Id(id),
    }
}

fn command<'a>(store: &mut Memory, ask: &'a Ask, numbers: &[bool]) -> Command<'a> {
    match ask {
        Ask::Put { key, value, expect } => Command::KvPut(KvPut {
            key,
            value,
            expect: *expect,
        }),
        Ask::Delete { key, expect } => Command::KvDelete(KvDelete {
            key,
            expect: *expect,
        }),
        Ask::Ledger { id, asset, scale } => Command::CreateLedger(NewLedger {
            id,
            asset,
            scale: *scale,
        }),
        Ask::Account {
            id,
            ledger,
            code,
            limits,
            metadata,
        } => Command::CreateAccount(NewAccount {
            id,
            ledger,
            code: *code,
            limits: *limits,
            metadata,
        }),
        Ask::Change { of, set, closed } => Command::Change(Change {
            of: match of {
                Object::Account(id) => ChangeOf::Account {
                    id,
                    closed: *closed,
                },
                Object::Transfer(id) => ChangeOf::Transfer { id, original: "" },
            },
            metadata: set,
        }),
        &Ask::WithCredit {
            ref ask,
            credit_limit,
        } => match command(store, ask, numbers) {
            Command::CreateAccount(account) => Command::CreateAccountWithCredit {
                account,
                credit_limit,
            },
            Command::Change(Change {
                of: ChangeOf::Account { id, closed },
                metadata,
            }) => Command::Change(Change {
                of: ChangeOf::CreditLimit {
                    id,
                    closed,
                    credit_limit,
                },
                metadata,
            }),
            other => panic!("{other:?} has no credit limit"),
        },
        Ask::Limits {
            id,
            set,
            limits,
            credit_limit,
        } => Command::Change(Change {
            of: ChangeOf::Limits {
                id,
                closed: None,
                limits: *limits,
                credit_limit: *credit_limit,
            },
            metadata: set,
        }),
        Ask::Transfers(batch) => {
            let named = batch.iter().zip(numbers);
            let members = named.map(|(transfer, &by_number)| NewTransfer {
                id: &transfer.id,
                debit: name_account(store, &transfer.debit, by_number),
                credit: name_account(store, &transfer.credit, by_number),
                amount: transfer.amount,
                code: transfer.code,
                linked: transfer.linked,
                metadata: &transfer.metadata,
                step: if transfer.is_sweep {
                    step(store, &transfer.does).sweeping()
                } else {
                    step(store, &transfer.does)
                },
            });
            Command::Transfers(members.collect())
        }
        Ask::KeyedCommand { key, ask } => Command::Keyed(KeyedCommand {
            key,
            // As the node sees it that takes the request: it knows no numbers.
            fingerprint: fingerprint("test", &command(store, ask, &vec![false; numbers.len()])),
            command: Box::new(command(store, ask, numbers)),
        }),
    }
}

fn step(store: &mut Memory, does: &Does) -> Step {
    let mut at = |of: &str| find(store, of).expect("resolved() has found it");
    match does {
        Does::Move => Step::Transfer,
        Does::Hold { lasts_ns } => Step::Hold {
            lasts_ns: *lasts_ns,
        },
        Does::Capture { of, keep, excess } => Step::Capture {
            of: at(of),
            keep: *keep,
            excess: *excess,
        },
        &Does::Adjust {
            ref of,
            how,
            lasts_ns,
        } => Step::Adjust {
            of: at(of),
            how,
            lasts_ns,
        },
        Does::Void { of } => Step::Void { of: at(of) },
        Does::Refund { of } => Step::Refund { of: at(of) },
    }
}

fn find(store: &mut Memory, id: &str) -> Option<Position> {
    store.find_transfer(id).expect("memory does not fail")
}

/// The earlier transfer of a step. Mostly, it is an accepted one of the right kind: otherwise, few steps would succeed.
fn aimed<'a>(model: &'a Model, step: &Does) -> Option<&'a Taken> {
    let of = step.of()?;
    let number: usize = of[1..].parse().expect("ids of the pool are numbered");
    let is_refund = matches!(step, Does::Refund { .. });
    let fits = |taken: &&Taken| {
        let does = &taken.transfer.does;
        let is_right = match is_refund {
            true => does.moves(),
            false => matches!(does, Does::Hold { .. }),
        };
        taken.refused.is_none() && is_right
    };
    let right: Vec<&Taken> = model.taken.iter().filter(fits).collect();
    let known = || model.taken.iter().find(|taken| taken.transfer.id == of);
    match right.len() {
        1.. if number % 8 != 7 => Some(right[number % right.len()]),
        _ => known(),
    }
}

/// The command as a node proposes it that has looked up the earlier transfers: the steps have their accounts. `None` if one of the
/// earlier transfers does not exist, so that the node refuses the request.
fn resolved(model: &Model, ask: &Ask) -> Option<Ask> {
    let batch = match ask {
        Ask::Transfers(batch) => batch,
        Ask::KeyedCommand { key, ask } => {
            return Some(Ask::KeyedCommand {
                key: key.clone(),
                ask: Box::new(resolved(model, ask)?),
            });
        }
        other => return Some(other.clone()),
    };
    let members = batch.iter().map(|transfer| {
        let mut transfer = transfer.clone();
        if transfer.does.of().is_some() {
            let taken = aimed(model, &transfer.does)?;
            if let Some(of) = transfer.does.aim() {
                of.clone_from(&taken.transfer.id);
            }
            let (debit, credit) = (&taken.transfer.debit, &taken.transfer.credit);
            let (debit, credit) = match transfer.does {
                Does::Refund { .. } => (credit, debit),
                _ => (debit, credit),
            };
            (transfer.debit, transfer.credit) = (debit.clone(), credit.clone());
        }
        Some(transfer)
    });
    Some(Ask::Transfers(members.collect::<Option<_>>()?))
}

fn encode(store: &mut Memory, asks: &[(Ask, Vec<bool>)], stamp_ns: u64) -> Vec<u8> {
    let mut commands = Vec::new();
    for (ask, numbers) in asks {
        let mut next = command(store, ask, numbers);
        add_original(&mut next, store, &commands, stamp_ns);
        commands.push(next);
    }
    entry::assemble(&commands, stamp_ns)
}

/// Gives a change of a transfer its original metadata, as a node does. One of the `earlier` commands of the entry may post the transfer.
fn add_original(command: &mut Command<'_>, store: &Memory, earlier: &[Command<'_>], stamp_ns: u64) {
    match command {
        Command::Keyed(once) => add_original(&mut once.command, store, earlier, stamp_ns),
        Command::Change(Change {
            of: ChangeOf::Transfer { id, original },
            ..
        }) => {
            let mut store = store.clone();
            let applied = store.apply(store.applied() + 1, &entry::assemble(earlier, stamp_ns));
            applied.expect("it applies");
            if let Some(at) = find(&mut store, id) {
                let bytes = store.record(at).expect("it was found").leak();
                let record = Record::decode(bytes).expect("it decodes");
                *original = record.transfer().expect("it is one").metadata;
            }
        }
        _ => {}
    }
}

fn check_state(store: &mut Memory, model: &Model) -> Result<(), TestCaseError> {
    prop_assert_eq!(store.ledger_count() as usize, model.ledgers.len());
    for ((id, asset, scale), number) in model.ledgers.iter().zip(1..) {
        prop_assert_eq!(store.find_ledger(id), Some(number));
        prop_assert_eq!(store.ledger_asset(number), Some(asset.as_str()));
        let ledger = store.ledger(number).expect("it is counted");
        let turnover = model.turnover(id);
        prop_assert_eq!(
            (ledger.scale, ledger.debits, ledger.credits),
            (*scale, turnover, turnover)
        );
    }
    prop_assert_eq!(store.account_count(), model.accounts.len() as u64);
    for ((id, ledger, code, limits, _), number) in model.accounts.iter().zip(1..) {
        let account = store.account(number).expect("it is counted");
        prop_assert_eq!(
            store.account_id(number).expect("it is counted"),
            id.as_str()
        );
        prop_assert_eq!(Some(account.ledger), store.find_ledger(ledger));
        prop_assert_eq!((account.code, account.limits), (*code, *limits));
        prop_assert_eq!(account.balance, model.balance(id), "balance of {}", id);
        let row = store.row(&mark_key(HELD, number));
        let row = row.expect("memory does not fail");
        prop_assert_eq!(account.marks & HELD != 0, row.is_some());
        let pending = parse_pending(row.as_deref());
        prop_assert_eq!(pending, model.pending(id), "pending of {}", id);
        let credit_limit = store
            .row(&mark_key(HAS_CREDIT_LIMIT, number))
            .and_then(parse_amount);
        prop_assert_eq!(credit_limit.expect("it is intact"), model.credit_limit(id));
        let is_closed = model.is_closed(&Object::Account(id.clone()));
        prop_assert_eq!(account.marks & CLOSED != 0, is_closed, "{} is closed", id);
    }
    check_metadata(store, model)?;
    for key in KEYS {
        prop_assert_eq!(
            store.value(key).map(|(meta, value)| (meta, value.to_vec())),
            model.key(key)
        );
    }
    prop_assert_eq!(store.reply_count(), model.used.len() as u64);
    for key in IDEMPOTENCY_KEYS {
        let found = store.find_reply(key).expect("memory does not fail");
        let used = model.used.iter().find(|used| used.key == key);
        prop_assert_eq!(
            found.map(|reply| (reply.at, reply.time_ns)),
            used.map(|used| (used.at, used.time_ns))
        );
    }
    check_records(store, model)
}

/// Checks that each object has the metadata of the model, and that a search for a pair finds exactly the objects that have it.
fn check_metadata(store: &mut Memory, model: &Model) -> Result<(), TestCaseError> {
    let mut found = BTreeSet::new();
    let mut check = |row, wanted: Pairs, key: &dyn Fn(&str) -> Vec<u8>| {
        let text = parse_metadata(row).expect("it is text").unwrap_or_default();
        let has: Pairs = serde_json::from_str(if text.is_empty() { "{}" } else { &text })
            .expect("metadata is JSON");
        found.extend(pairs(&text).map(key));
        prop_assert_eq!(has, wanted);
        Ok::<_, TestCaseError>(())
    };
    for ((id, ..), number) in model.accounts.iter().zip(1..) {
        let row = store.row(&mark_key(HAS_METADATA, number));
        let wanted = model.metadata(&Object::Account(id.clone()));
        check(row.expect("memory does not fail"), wanted, &|pair| {
            account_pair_key(pair, id)
        })?;
    }
    for taken in &model.taken {
        let row = store.row(&metadata_key(taken.at));
        if let Some(row) = row.expect("memory does not fail") {
            let wanted = model.metadata(&Object::Transfer(taken.transfer.id.clone()));
            check(Some(row), wanted, &|pair| changed_pair_key(pair, taken.at))?;
        }
    }
    let mut rows = store
        .rows(b"A", b"B", usize::MAX)
        .expect("memory does not fail");
    rows.extend(
        store
            .rows(b"M", b"N", usize::MAX)
            .expect("memory does not fail"),
    );
    let keys: BTreeSet<Vec<u8>> = rows.into_iter().map(|(key, _)| key).collect();
    prop_assert_eq!(keys, found);
    Ok(())
}

/// That the records of transfers are exactly those of the model, balances included.
fn check_records(store: &mut Memory, model: &Model) -> Result<(), TestCaseError> {
    let kept = store
        .journal()
        .filter(|(_, bytes)| Record::decode(bytes).is_ok_and(|record| record.transfer().is_some()))
        .count();
    prop_assert_eq!(kept, model.taken.len());
    for taken in &model.taken {
        prop_assert_eq!(
            store
                .find_transfer(&taken.transfer.id)
                .expect("memory does not fail"),
            Some(taken.at)
        );
        let bytes = store.record(taken.at).expect("it was found");
        let record = Record::decode(&bytes).expect("it is a record");
        let Some(record) = record.transfer() else {
            return Err(TestCaseError::fail("a transfer id leads to another record"));
        };
        let asked = &taken.transfer;
        prop_assert_eq!(
            (record.id, record.amount, record.code),
            (asked.id.as_str(), taken.amount, asked.code)
        );
        prop_assert_eq!(
            (record.linked, record.metadata),
            (asked.linked, asked.metadata.as_str())
        );
        prop_assert_eq!(record.refusal, taken.refused.unwrap_or(0));
        if let (Does::Hold { .. }, None) = (&asked.does, taken.refused) {
            let hold = store.referred(taken.at).expect("it was found");
            let rest = Rest {
                amount: hold.left.amount,
                ended: hold.left.ended,
                ends_ns: hold.ends_ns,
            };
            prop_assert_eq!(rest, model.rest(&asked.id), "hold {}", asked.id);
        }
        prop_assert_eq!([record.debit_after, record.credit_after], taken.balances);
        for (number, id, asked) in [
            (record.debit, record.debit_id, &asked.debit),
            (record.credit, record.credit_id, &asked.credit),
        ] {
            let named = if number == 0 {
                id.to_owned()
            } else {
                store.account_id(number).expect("it exists")
            };
            prop_assert_eq!(&named, asked);
        }
    }
    Ok(())
}

/// What came out over all cases: a history that never sees a refusal proves nothing about it.
#[derive(Default)]
struct Seen(RefCell<BTreeMap<&'static str, u32>>);

impl Seen {
    fn add(&self, replies: &[Reply]) {
        for reply in replies {
            self.count("commands");
            match reply {
                Reply::Refused(rejection) => self.count(rejection.code()),
                Reply::Transfers(results) => results
                    .iter()
                    .for_each(|result| self.count(name_result(result))),
                Reply::KvPut(KvMeta { version, .. }) => {
                    self.count(if *version > 1 { "replaced" } else { "made" })
                }
                Reply::KvDeleted { .. } => self.count("deleted"),
                Reply::Ledger { .. } | Reply::Account { .. } => {}
                Reply::Changed | Reply::Keys { .. } | Reply::ByteKeys { .. } => {
                    self.count("changed")
                }
                Reply::Replayed(_) => self.count("replayed"),
            }
        }
    }

    /// Counts the uses of sweeps, credit limits, adjustments and excess in a finished history.
    fn add_history(&self, model: &Model) {
        for taken in &model.taken {
            self.count(match (&taken.transfer.does, taken.refused) {
                (_, Some(refusal::EXCEEDS_HOLD)) => "remembered a capture above its hold",
                (Does::Adjust { .. }, Some(_)) => "refused a raise",
                (Does::Adjust { lasts_ns: 0, .. }, None) => "adjusted",
                (Does::Adjust { .. }, None) => "adjusted with an end",
                (Does::Capture { excess: true, .. }, Some(_)) => "refused an excess",
                (
                    Does::Capture {
                        excess: true, of, ..
                    },
                    None,
                ) => match model.rest(of).ended {
                    Some(Ending::Expired | Ending::Voided) => "excess of a released hold",
                    Some(Ending::Captured) | None => "excess",
                },
                _ => continue,
            });
        }
        for taken in model.taken.iter().filter(|taken| taken.refused.is_none()) {
            let ([balance, _], asked) = (taken.balances, &taken.transfer);
            if asked.is_sweep && taken.amount == asked.amount {
                self.count("swept the maximum");
            } else if asked.is_sweep {
                self.count("swept everything");
            } else if balance.debits > balance.credits && model.credit_limit(&asked.debit).is_some()
            {
                self.count("in debt");
            }
        }
    }

    fn count(&self, name: &'static str) {
        *self.0.borrow_mut().entry(name).or_default() += 1;
    }
}

fn name_result(result: &TransferResult) -> &'static str {
    match result {
        TransferResult::Created(_) => "created",
        TransferResult::Exists(_) => "exists",
        TransferResult::Skipped => "skipped",
        TransferResult::Refused(rejection) => rejection.code(),
    }
}

/// Every batch once more, as clients that never heard of its outcome would send it: none has a second effect, and none that
/// was refused is posted after all.
fn check_retries(
    store: &mut Memory,
    model: &mut Model,
    batches: &[(Ask, Vec<bool>)],
) -> Result<(), TestCaseError> {
    let balances = |store: &Memory| {
        (1..=store.account_count())
            .map(|number| Some(store.account(number)?.balance))
            .collect::<Vec<_>>()
    };
    let before = balances(store);
    let index = store.applied() + 1;
    let bytes = encode(store, batches, 0);
    let outcome = store
        .apply(index, &bytes)
        .map_err(|fault| TestCaseError::fail(fault.to_string()))?;
    let plain: Vec<Ask> = batches.iter().map(|(ask, _)| ask.clone()).collect();
    prop_assert_eq!(&outcome.replies, &model.entry(index, 0, &plain));
    for reply in &outcome.replies {
        let Reply::Transfers(results) = reply else {
            continue;
        };
        prop_assert!(
            !results
                .iter()
                .any(|result| matches!(result, TransferResult::Created(_))),
            "{:?}",
            results
        );
    }
    prop_assert_eq!(before, balances(store));
    Ok(())
}

/// Returns whether `batch` can have a refusal that is not remembered, and that an adjustment takes away. One step of a chain may end
/// the hold of another one. A void may exceed its hold, although no node gives it an amount.
fn may_pass_after_adjustment(batch: &[Transfer]) -> bool {
    let shares_hold = |chain: &[Transfer]| {
        let earlier = Vec::from_iter(chain.iter().filter_map(|member| member.does.of()));
        BTreeSet::from_iter(&earlier).len() < earlier.len()
    };
    batch
        .split_inclusive(|member| !member.linked)
        .any(shares_hold)
        || batch
            .iter()
            .any(|void| matches!(void.does, Does::Void { .. }) && void.amount > 0)
}

/// Compares the machine with the model. The outcomes with these `names` must occur often enough.
fn compare(histories: &impl Strategy<Value = History>, names: &[&str]) {
    let seen = Seen::default();
    for_all(histories, |history| {
        let (mut store, mut twin, mut model) = (Memory::new(), Memory::new(), Model::default());
        let mut sent = Vec::new();
        if let Some(version) = history.version {
            for store in [&mut store, &mut twin] {
                store.apply(1, &entry::switch(version)).expect("it applies");
            }
            model.entry(1, 0, &[]);
            model.version = version;
        }
        for (asks, stamp_ns) in history.asks().iter().zip(history.stamps()) {
            let index = store.applied() + 1;
            let known = asks.iter().filter_map(|(ask, numbers)| {
                let ask = resolved(&model, ask)?;
                Some((ask, numbers.clone()))
            });
            let asks: &Vec<_> = &known.collect();
            sent.extend(asks.iter().cloned());
            let bytes = encode(&mut store, asks, stamp_ns);
            let held = store.reply_count();
            let outcome = store
                .apply(index, &bytes)
                .map_err(|fault| TestCaseError::fail(fault.to_string()))?;
            let plain: Vec<Ask> = asks.iter().map(|(ask, _)| ask.clone()).collect();
            prop_assert_eq!(&outcome.replies, &model.entry(index, stamp_ns, &plain));
            seen.add(&outcome.replies);
            if store.reply_count() < held {
                seen.count("forgotten");
            }
            check_state(&mut store, &model)?;
            prop_assert_eq!(
                &twin.apply(index, &bytes).expect("the first did not fail"),
                &outcome
            );
        }
        prop_assert_eq!(store.dump(), twin.dump());
        prop_assert_eq!(store.digest(), twin.digest());
        assert_rebuilds(&store);
        seen.add_history(&model);
        let batches: Vec<_> = sent
            .into_iter()
            .filter(|(ask, _)| matches!(ask, Ask::Transfers(batch) if model.version < 8 || !may_pass_after_adjustment(batch)))
            .collect();
        check_retries(&mut store, &mut model, &batches)
    });
    let seen = seen.0.into_inner();
    if std::env::var_os("QUORATE_CASES").is_some() {
        return;
    }
    // The share of a rare outcome varies too much in a short run, where it only has to occur.
    let too_few = if IS_SHORT_RUN { 0 } else { CASES / 40 };
    for &name in names {
        assert!(
            seen.get(name).is_some_and(|&times| times > too_few),
            "{name} was hardly seen: {seen:?}"
        );
    }
}

#[test]
fn any_history_gives_what_the_model_gives() {
    let names = [
        "created",
        "exists",
        "chain_open",
        "chain_failed",
        "amount_must_not_be_zero",
        "exists_with_different_fields",
        "accounts_must_differ",
        "debit_account_not_found",
        "credit_account_not_found",
        "ledger_mismatch",
        "amount_overflow",
        "exceeds_credits",
        "exceeds_debits",
        "wrong_kind",
        "exceeds_remaining",
        "hold_ended",
        "account_closed",
        "changed",
        "account_not_found",
        "transfer_not_found",
        "ledger_not_found",
        "key_not_found",
        "precondition_failed",
        "made",
        "replaced",
        "deleted",
        "replayed",
        "idempotency_key_reused",
        "forgotten",
    ];
    compare(&history(), &names);
}

#[test]
fn credit_limits_and_sweeps_give_what_the_model_gives() {
    let names = [
        "swept the maximum",
        "swept everything",
        "in debt",
        "exceeds_credits",
        "exceeds_debits",
        "chain_failed",
        "exists",
        "exists_with_different_fields",
        "wrong_kind",
    ];
    compare(&credit_history(), &names);
}

#[test]
fn adjustments_and_captures_with_excess_give_what_the_model_gives() {
    let names = [
        "adjusted",
        "adjusted with an end",
        "refused a raise",
        "excess",
        "excess of a released hold",
        "refused an excess",
        "remembered a capture above its hold",
        "account_closed",
        "amount_overflow",
        "chain_failed",
        "exceeds_credits",
        "exceeds_debits",
        "exists",
        "exists_with_different_fields",
        "hold_ended",
        "wrong_kind",
    ];
    compare(&hold_history(8), &names);
}

#[test]
fn holds_at_cluster_version_7_keep_their_rules() {
    compare(&hold_history(7), &["exceeds_remaining", "hold_ended"]);
}

/// A reply without positions, which depend on how commands were gathered into entries.
fn without_positions(reply: &Reply) -> String {
    match reply {
        Reply::KvPut(KvMeta { version, .. }) => format!("put {version}"),
        Reply::KvDeleted { .. } => "deleted".to_owned(),
        Reply::Transfers(results) => {
            let result = |result: &TransferResult| match result {
                TransferResult::Created(_) => "created".to_owned(),
                TransferResult::Exists(_) => "exists".to_owned(),
                TransferResult::Skipped => "skipped".to_owned(),
                TransferResult::Refused(rejection) => format!("{rejection:?}"),
            };
            results.iter().map(result).collect::<Vec<_>>().join(" ")
        }
        Reply::Refused(Refusal::PreconditionFailed { .. }) => "precondition".to_owned(),
        Reply::Refused(Refusal::IdempotencyKeyReused { .. }) => "reused".to_owned(),
        Reply::Replayed(before) => format!("replayed {}", without_positions(&before.reply)),
        Reply::Changed => "changed".to_owned(),
        Reply::Refused(_)
        | Reply::Ledger { .. }
        | Reply::Account { .. }
        | Reply::Keys { .. }
        | Reply::ByteKeys { .. } => {
            format!("{reply:?}")
        }
    }
}

/// Whether the outcome of a command cannot depend on positions and times.
fn is_free_of_positions(ask: &Ask) -> bool {
    let ask = match ask {
        Ask::KeyedCommand { ask, .. } => ask,
        ask => ask,
    };
    if let Ask::Transfers(batch) = ask {
        return batch.iter().all(|transfer| transfer.does == Does::Move);
    }
    !matches!(
        ask,
        Ask::Put {
            expect: Expect::At(_),
            ..
        } | Ask::Delete {
            expect: Expect::At(_),
            ..
        } | Ask::Change {
            of: Object::Transfer(_),
            ..
        }
    )
}

#[test]
fn how_commands_are_gathered_into_entries_does_not_matter() {
    for_all(&history(), |history| {
        let asks: Vec<_> = history
            .asks()
            .into_iter()
            .flatten()
            .filter(|(ask, _)| is_free_of_positions(ask))
            .collect();
        let mut seen = Vec::new();
        for entry_len in [1, 3, usize::MAX] {
            let mut store = Memory::new();
            let mut replies = Vec::new();
            for (asks, index) in asks.chunks(entry_len.min(asks.len().max(1))).zip(1..) {
                let bytes = encode(&mut store, asks, 0);
                let outcome = store
                    .apply(index, &bytes)
                    .map_err(|fault| TestCaseError::fail(fault.to_string()))?;
                replies.extend(outcome.replies.iter().map(without_positions));
            }
            let records: Vec<Vec<u8>> = store
                .journal()
                .map(|(_, bytes)| bytes.to_vec())
                .filter(|bytes| {
                    !matches!(
                        Record::decode(bytes),
                        Ok(Record::Key(KeyRecord::Put(_)) | Record::ReplyStored(_))
                    )
                })
                .collect();
            let values = KEYS.map(|key| {
                store
                    .value(key)
                    .map(|(meta, value)| (meta.version, value.to_vec()))
            });
            seen.push((replies, records, values));
        }
        prop_assert_eq!(&seen[0], &seen[1]);
        prop_assert_eq!(&seen[0], &seen[2]);
        Ok(())
    });
}
