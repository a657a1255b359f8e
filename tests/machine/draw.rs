//! Random histories from small pools, so that ids are used again with the same and with other fields, whole batches are sent
//! again, accounts appear after they were asked for, and amounts reach the end of 128 bits.

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};
use quorate_machine::metadata::SEARCHED_LEN_MAX;
use quorate_machine::{Adjustment, Expect, Limits, ModIndex, NO_MAXIMUM};

use crate::model::{Ask, Does, Object, Transfer};

const LEDGERS: [&str; 2] = ["usd", "eur"];
const ACCOUNTS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
pub(crate) const KEYS: [&str; 3] = ["k", "k/l", "\u{fc}"];
pub(crate) const IDEMPOTENCY_KEYS: [&str; 4] = ["once", "Once", "~ ", "1"];
/// An unoptimized build draws only the first cases, so that the verdict after an edit comes soon.
pub(crate) const IS_SHORT_RUN: bool = cfg!(debug_assertions);
pub(crate) const CASES: u32 = if IS_SHORT_RUN { 400 } else { 4000 };
const POOL: usize = 20;
const HOUR_NS: u64 = 3_600_000_000_000;

/// Draws `CASES` values (or as many as `QUORATE_CASES` says) and runs `test` on each. `QUORATE_SEED` selects other values.
pub(crate) fn for_all<S: Strategy>(
    strategy: &S,
    test: impl Fn(S::Value) -> Result<(), TestCaseError>,
) {
    for_some(CASES, strategy, test);
}

/// Does the same as [`for_all`] with another number of `cases`.
pub(crate) fn for_some<S: Strategy>(
    cases: u32,
    strategy: &S,
    test: impl Fn(S::Value) -> Result<(), TestCaseError>,
) {
    let seed = setting("QUORATE_SEED").unwrap_or(1);
    let cases = setting("QUORATE_CASES").map_or(cases, |cases| {
        u32::try_from(cases).expect("cases fit a u32")
    });
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let config = Config {
        cases,
        failure_persistence: None,
        ..Config::default()
    };
    let failure = match TestRunner::new_with_rng(config, rng).run(strategy, test) {
        Ok(()) => return,
        Err(TestError::Fail(reason, value)) => {
            format!("{reason}\nsmallest value found: {value:#?}")
        }
        Err(TestError::Abort(reason)) => reason.to_string(),
    };
    panic!("QUORATE_SEED={seed}: {failure}");
}

fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .expect("a seed or a number of cases is a number"),
    )
}

/// One command, in terms of the pools.
#[derive(Clone, Debug)]
enum Action {
    Plain(Ask),
    /// Transfers of the pool: which, what is changed in it, and whether accounts are named by number where they exist.
    Batch(Vec<(usize, Change, bool)>),
    /// The same as a transaction, which has the id of its first transfer.
    Transaction(Vec<(usize, Change, bool)>),
    /// An earlier batch again.
    Again(usize),
    /// An action under an idempotency key.
    KeyedCommand(&'static str, Box<Action>),
    /// An earlier one of those again.
    OnceAgain(usize),
}

#[derive(Clone, Copy, Debug)]
enum Change {
    None,
    Debit,
    Credit,
    Amount,
    Code,
    Metadata,
    Linked,
    Does,
    Sweep,
    /// The form of an adjustment, or whether a capture has excess.
    Form,
}

#[derive(Clone, Debug)]
pub(crate) struct History {
    /// The cluster version, if the history begins with an upgrade.
    pub(crate) version: Option<u8>,
    pool: Vec<Transfer>,
    /// Hours since the entry before, and what is asked.
    entries: Vec<(u64, Vec<Action>)>,
}

fn amount() -> impl Strategy<Value = u128> {
    prop_oneof![
        1 => Just(0),
        24 => 1u128..60,
        1 => Just(u128::MAX),
        1 => Just(u128::MAX - 40),
        1 => Just(u128::MAX / 2),
    ]
}

fn limits() -> impl Strategy<Value = Limits> {
    (prop::bool::weighted(0.2), prop::bool::weighted(0.2)).prop_map(|(debits, credits)| Limits {
        debits_must_not_exceed_credits: debits,
        credits_must_not_exceed_debits: credits,
        ..Limits::default()
    })
}

fn name(pool: &'static [&'static str]) -> impl Strategy<Value = String> {
    prop::sample::select(pool).prop_map(str::to_owned)
}

/// Draws the effect of a transfer. Most steps refer to one of the first transfers of the pool, so that several steps use up the same
/// transfer.
fn does() -> impl Strategy<Value = Does> {
    let hours = prop_oneof![2 => Just(0), 3 => 1u64..60];
    let of = || prop_oneof![3 => 0..6usize, 1 => 0..POOL].prop_map(|of| format!("t{of}"));
    prop_oneof![
        12 => Just(Does::Move),
        6 => hours.prop_map(|hours| Does::Hold { lasts_ns: hours * HOUR_NS }),
        5 => (of(), any::<bool>()).prop_map(|(of, keep)| Does::Capture { of, keep, excess: false }),
        2 => of().prop_map(|of| Does::Void { of }),
        5 => of().prop_map(|of| Does::Refund { of }),
    ]
}

/// A transfer of the pool; without an id it gets one of its own from its place.
fn transfer() -> impl Strategy<Value = Transfer> {
    let metadata =
        prop::sample::select(&["", "", "{}", "{\"a\":\"1\"}"][..]).prop_map(str::to_owned);
    let linked = prop::bool::weighted(0.25);
    let id = prop_oneof![9 => Just(None), 1 => (0..POOL).prop_map(Some)];
    (
        id,
        // The second is mostly the one `apart` after the first, so seldom the same.
        (
            0..ACCOUNTS.len(),
            prop_oneof![1 => Just(0), 30 => 1..ACCOUNTS.len()],
        ),
        amount(),
        0u32..2,
        linked,
        (metadata, does()),
    )
        .prop_map(
            |(id, (debit, apart), amount, code, linked, (metadata, does))| Transfer {
                id: id.map(|id| format!("t{id}")).unwrap_or_default(),
                debit: ACCOUNTS[debit].to_owned(),
                credit: ACCOUNTS[(debit + apart) % ACCOUNTS.len()].to_owned(),
                amount,
                code,
                linked,
                metadata,
                does,
                is_sweep: false,
            },
        )
}

/// The metadata of a new account.
fn metadata() -> impl Strategy<Value = String> {
    prop::sample::select(&["", "", "", r#"{"a":"1"}"#][..]).prop_map(str::to_owned)
}

/// A change of an account or a transfer of the pool. Its pairs are mostly those that other objects have, too.
fn changes() -> impl Strategy<Value = Ask> {
    let of = prop_oneof![
        3 => name(&ACCOUNTS).prop_map(Object::Account),
        2 => (0..POOL).prop_map(|which| Object::Transfer(format!("t{which}"))),
    ];
    let long = format!("\"{}\"", "x".repeat(SEARCHED_LEN_MAX + 1));
    let value = prop::sample::select(vec![
        "null".to_owned(),
        "\"1\"".to_owned(),
        "\"2\"".to_owned(),
        long,
    ]);
    let pairs = btree_map(prop::sample::select(&["a", "b", "\\n"][..]), value, 0..3);
    let closed = prop_oneof![5 => Just(None), 1 => Just(Some(true)), 2 => Just(Some(false))];
    (of, pairs, closed).prop_map(|(of, pairs, closed)| {
        let pairs: Vec<_> = pairs
            .iter()
            .map(|(name, value)| format!("\"{name}\":{value}"))
            .collect();
        let set = match pairs.is_empty() {
            true => String::new(),
            false => format!("{{{}}}", pairs.join(",")),
        };
        let closed = closed.filter(|_| matches!(of, Object::Account(_)));
        Ask::Change { of, set, closed }
    })
}

fn action(pool: usize) -> impl Strategy<Value = Action> {
    let expect = prop_oneof![
        3 => Just(Expect::Any),
        1 => Just(Expect::Absent),
        1 => Just(Expect::Present),
        2 => (1u64..8, 0u32..4).prop_map(|(index, command)| Expect::At(ModIndex { index, command })),
    ];
    let change = prop_oneof![
        40 => Just(Change::None),
        1 => Just(Change::Debit),
        1 => Just(Change::Credit),
        1 => Just(Change::Amount),
        1 => Just(Change::Code),
        1 => Just(Change::Metadata),
        1 => Just(Change::Linked),
        2 => Just(Change::Does),
    ];
    let ledger = (name(&LEDGERS), prop::bool::weighted(0.1)).prop_map(|(id, other)| {
        let asset = if other { "XXX" } else { "ABC" }.to_owned();
        Ask::Ledger {
            id,
            asset,
            scale: 2,
        }
    });
    let account = (
        name(&ACCOUNTS),
        name(&LEDGERS),
        0u32..2,
        limits(),
        metadata(),
    )
        .prop_map(|(id, ledger, code, limits, metadata)| Ask::Account {
            id,
            ledger,
            code,
            limits,
            metadata,
        });
    let plain = prop_oneof![
        2 => ledger.prop_map(Action::Plain),
        6 => account.prop_map(Action::Plain),
        2 => (name(&KEYS), vec(any::<u8>(), 0..4), expect.clone())
            .prop_map(|(key, value, expect)| Action::Plain(Ask::Put { key, value, expect })),
        2 => (name(&KEYS), expect).prop_map(|(key, expect)| Action::Plain(Ask::Delete { key, expect })),
        10 => vec((0..pool, change.clone(), any::<bool>()), 1..7).prop_map(Action::Batch),
        3 => vec((0..pool, change, any::<bool>()), 2..5).prop_map(Action::Transaction),
        3 => (0usize..20).prop_map(Action::Again),
        4 => changes().prop_map(Action::Plain),
    ];
    let key = prop::sample::select(&IDEMPOTENCY_KEYS[..]);
    prop_oneof![
        20 => plain.clone(),
        5 => (key, plain).prop_map(|(key, action)| Action::KeyedCommand(key, Box::new(action))),
        4 => (0usize..20).prop_map(Action::OnceAgain),
    ]
}

/// The first entry: both ledgers and most accounts, mostly in one of them, so that most transfers have a chance.
fn opening() -> impl Strategy<Value = Vec<Action>> {
    let ledgers = LEDGERS.map(|id| Ask::Ledger {
        id: id.to_owned(),
        asset: "ABC".to_owned(),
        scale: 2,
    });
    let account = |id: &'static str| {
        let ledger = prop_oneof![12 => Just("usd"), 1 => Just("eur")];
        prop::option::weighted(0.9, (ledger, limits())).prop_map(move |drawn| {
            let (ledger, limits) = drawn?;
            Some(Ask::Account {
                id: id.to_owned(),
                ledger: ledger.to_owned(),
                code: 0,
                limits,
                metadata: String::new(),
            })
        })
    };
    let accounts = Vec::from(ACCOUNTS.map(account));
    (Just(ledgers), accounts).prop_map(|(ledgers, accounts)| {
        ledgers
            .into_iter()
            .chain(accounts.into_iter().flatten())
            .map(Action::Plain)
            .collect()
    })
}

pub(crate) fn history() -> impl Strategy<Value = History> {
    let pool = vec(transfer(), POOL).prop_map(|mut pool: Vec<Transfer>| {
        for (place, transfer) in pool.iter_mut().enumerate() {
            if transfer.id.is_empty() {
                transfer.id = format!("t{place}");
            }
        }
        pool
    });
    (
        pool,
        opening(),
        vec(
            (prop_oneof![Just(0), 1u64..30], vec(action(POOL), 0..6)),
            1..12,
        ),
        prop::bool::weighted(0.9),
    )
        .prop_map(|(pool, opening, mut entries, opened)| {
            if opened {
                entries.insert(0, (0, opening));
            }
            History {
                version: None,
                pool,
                entries,
            }
        })
}

/// The accounts of a [`credit_history`]. They are few, so that most transfers meet money, holds or
/// debts of earlier ones.
const FEW_ACCOUNTS: [&str; 3] = ["a", "b", "c"];

/// The creation of an account, often with a credit limit. Now and then, its limits allow none.
fn credit_account(id: impl Strategy<Value = String>) -> impl Strategy<Value = Action> {
    // The bits of the limits, and whether the account has a credit limit.
    let kind = prop_oneof![
        4 => Just((0, false)),
        8 => Just((1, true)),
        2 => Just((2, true)),
        2 => (0u8..4, any::<bool>()),
        2 => (8u8..12, prop::bool::weighted(0.2)),
    ];
    (id, kind, amount(), metadata()).prop_map(|(id, (bits, has_credit), amount, metadata)| {
        let limits = Limits::from_bits(bits).expect("there are two limits and a side");
        let new = Ask::Account {
            id,
            ledger: LEDGERS[0].to_owned(),
            code: 0,
            limits,
            metadata,
        };
        Action::Plain(if has_credit {
            Ask::WithCredit {
                ask: Box::new(new),
                credit_limit: amount.saturating_mul(3),
            }
        } else {
            new
        })
    })
}

/// A transfer between [`FEW_ACCOUNTS`], which is often a sweep.
fn credit_transfer() -> impl Strategy<Value = Transfer> {
    let accounts = Just(FEW_ACCOUNTS).prop_shuffle();
    let sweep = prop::option::weighted(0.4, prop_oneof![Just(NO_MAXIMUM), 0u128..30]);
    (transfer(), accounts, sweep).prop_map(|(transfer, [debit, credit, _], sweep)| {
        let maximum = sweep.filter(|_| transfer.does.of().is_none());
        Transfer {
            debit: debit.to_owned(),
            credit: credit.to_owned(),
            amount: maximum.unwrap_or(transfer.amount),
            is_sweep: maximum.is_some(),
            linked: false,
            ..transfer
        }
    })
}

fn credit_action() -> impl Strategy<Value = Action> {
    let change = prop_oneof![
        20 => Just(Change::None),
        1 => Just(Change::Amount),
        1 => Just(Change::Does),
        1 => Just(Change::Sweep),
    ];
    let member = (0..POOL, change, any::<bool>());
    let closed = prop::option::weighted(0.1, any::<bool>());
    let limit = (name(&FEW_ACCOUNTS), metadata(), closed, 0u128..60);
    let limit = limit.prop_map(|(id, set, closed, credit_limit)| {
        let of = Object::Account(id);
        let ask = Box::new(Ask::Change { of, set, closed });
        Action::Plain(Ask::WithCredit { ask, credit_limit })
    });
    let added = (
        name(&FEW_ACCOUNTS),
        metadata(),
        0u8..4,
        prop::option::weighted(0.3, 0u128..60),
    );
    let added = added.prop_map(|(id, set, bits, credit_limit)| {
        let limits = Limits::from_bits(bits).expect("there are two limits");
        Action::Plain(Ask::Limits {
            id,
            set,
            limits,
            credit_limit,
        })
    });
    prop_oneof![
        12 => vec(member.clone(), 1..3).prop_map(Action::Batch),
        2 => vec(member, 2..4).prop_map(Action::Transaction),
        3 => limit,
        2 => added,
        1 => credit_account(name(&FEW_ACCOUNTS)),
    ]
}

/// Creates a ledger with the [`FEW_ACCOUNTS`].
fn credit_opening() -> impl Strategy<Value = Vec<Action>> {
    let accounts = FEW_ACCOUNTS.map(|id| credit_account(Just(id.to_owned())));
    accounts.prop_map(|accounts| {
        let mut opening = vec![Action::Plain(Ask::Ledger {
            id: LEDGERS[0].to_owned(),
            asset: "ABC".to_owned(),
            scale: 2,
        })];
        opening.extend(accounts);
        opening
    })
}

/// Gives each transfer the id of its place.
fn numbered(mut pool: Vec<Transfer>) -> Vec<Transfer> {
    for (place, transfer) in pool.iter_mut().enumerate() {
        transfer.id = format!("t{place}");
    }
    pool
}

/// A history of sweeps and of credit limits that change. The last entry repeats the first one.
pub(crate) fn credit_history() -> impl Strategy<Value = History> {
    let entries = vec((0u64..8, vec(credit_action(), 1..5)), 4..12);
    let pool = vec(credit_transfer(), POOL).prop_map(numbered);
    (pool, credit_opening(), entries).prop_map(|(pool, opening, mut entries)| {
        entries.insert(0, (0, opening.clone()));
        entries.push((0, opening));
        History {
            version: None,
            pool,
            entries,
        }
    })
}

/// A hold or one of its steps, or now and then another transfer. Only `is_newest` allows adjustments and excess.
fn hold_transfer(is_newest: bool) -> impl Strategy<Value = Transfer> {
    let lasts = || prop_oneof![2 => Just(0), 3 => 1u64..30].prop_map(|hours| hours * HOUR_NS);
    let of = || (0..POOL).prop_map(|of| format!("t{of}"));
    let how = prop::sample::select(&[Adjustment::Raise, Adjustment::Lower, Adjustment::To][..]);
    let capture = (of(), any::<bool>(), any::<bool>());
    let does = prop_oneof![
        2 => does(),
        2 => lasts().prop_map(|lasts_ns| Does::Hold { lasts_ns }),
        2 => capture.prop_map(move |(of, keep, excess)| Does::Capture { of, keep, excess: excess && is_newest }),
        4 * u32::from(is_newest) => (of(), how, lasts()).prop_map(|(of, how, lasts_ns)| Does::Adjust { of, how, lasts_ns }),
    ];
    let amount = prop_oneof![1 => Just(0), 8 => amount()];
    let linked = prop::bool::weighted(0.1);
    (credit_transfer(), does, amount, linked).prop_map(|(transfer, does, amount, linked)| {
        with_required_amount(Transfer {
            does,
            amount,
            linked,
            is_sweep: false,
            ..transfer
        })
    })
}

/// A node proposes neither excess without an amount, nor a lowering by nothing.
fn with_required_amount(mut transfer: Transfer) -> Transfer {
    if let Does::Capture { excess: true, .. }
    | Does::Adjust {
        how: Adjustment::Lower,
        ..
    } = transfer.does
    {
        transfer.amount = transfer.amount.max(1);
    }
    transfer
}

fn hold_action(is_newest: bool) -> impl Strategy<Value = Action> {
    let change = prop_oneof![
        20 => Just(Change::None),
        1 => Just(Change::Amount),
        1 => Just(Change::Does),
        u32::from(is_newest) => Just(Change::Form),
    ];
    let member = (0..POOL, change, any::<bool>());
    let change = |id, closed| Ask::Change {
        of: Object::Account(id),
        set: String::new(),
        closed,
    };
    let closing = (name(&FEW_ACCOUNTS), prop::bool::weighted(0.3));
    let limit = (name(&FEW_ACCOUNTS), 0u128..200).prop_map(move |(id, credit_limit)| {
        let ask = Box::new(change(id, None));
        Action::Plain(Ask::WithCredit { ask, credit_limit })
    });
    prop_oneof![
        14 => vec(member.clone(), 1..4).prop_map(Action::Batch),
        2 => vec(member, 2..4).prop_map(Action::Transaction),
        1 => closing.prop_map(move |(id, closed)| Action::Plain(change(id, Some(closed)))),
        1 => limit,
    ]
}

/// A history of holds at the cluster `version` 7 or 8, in which accounts are closed and their credit limits change.
pub(crate) fn hold_history(version: u8) -> impl Strategy<Value = History> {
    let is_newest = version >= 8;
    let entries = vec((0u64..6, vec(hold_action(is_newest), 1..4)), 6..14);
    let pool = vec(hold_transfer(is_newest), POOL);
    (pool, credit_opening(), entries).prop_map(move |(pool, opening, mut entries)| {
        entries.insert(0, (0, opening));
        History {
            version: Some(version),
            pool: numbered(pool),
            entries,
        }
    })
}

impl History {
    /// The commands, with which transfers prefer numbers.
    pub(crate) fn asks(&self) -> Vec<Vec<(Ask, Vec<bool>)>> {
        let (mut batches, mut keyed) = (Vec::new(), Vec::new());
        let mut resolve = |action: &Action| match action {
            Action::KeyedCommand(key, action) => {
                let (ask, numbers) = self.resolve(action, &mut batches)?;
                let ask = Ask::KeyedCommand {
                    key: (*key).to_owned(),
                    ask: Box::new(ask),
                };
                keyed.push((ask, numbers));
                keyed.last().cloned()
            }
            Action::OnceAgain(which) => keyed.get(*which % keyed.len().max(1)).cloned(),
            action => self.resolve(action, &mut batches),
        };
        self.entries
            .iter()
            .map(|(_, actions)| actions.iter().filter_map(&mut resolve).collect())
            .collect()
    }

    /// The leader's stamp of each entry.
    pub(crate) fn stamps(&self) -> impl Iterator<Item = u64> {
        self.entries.iter().scan(10, |stamp_ns, (hours, _)| {
            *stamp_ns += hours * HOUR_NS;
            Some(*stamp_ns)
        })
    }

    fn resolve(
        &self,
        action: &Action,
        batches: &mut Vec<(Ask, Vec<bool>)>,
    ) -> Option<(Ask, Vec<bool>)> {
        match action {
            Action::Plain(ask) => Some((ask.clone(), Vec::new())),
            Action::Again(which) => batches.get(*which % batches.len().max(1)).cloned(),
            Action::Batch(members) | Action::Transaction(members) => {
                let mut batch: Vec<Transfer> = members
                    .iter()
                    .map(|(which, change, _)| changed(&self.pool[*which], *change))
                    .collect();
                if let Action::Transaction(_) = action {
                    let (id, count) = (batch[0].id.clone(), batch.len());
                    for (posting, number) in batch.iter_mut().zip(1..) {
                        posting.linked = number < count;
                        if number > 1 {
                            posting.id = format!("{id}/{number}");
                        }
                    }
                }
                let numbers = members.iter().map(|member| member.2).collect();
                batches.push((Ask::Transfers(batch), numbers));
                batches.last().cloned()
            }
            Action::KeyedCommand(..) | Action::OnceAgain(_) => panic!("a key within a key"),
        }
    }
}

fn changed(transfer: &Transfer, change: Change) -> Transfer {
    let mut transfer = transfer.clone();
    match change {
        Change::None => {}
        Change::Debit => transfer.debit = "a".to_owned(),
        Change::Credit => transfer.credit = "b".to_owned(),
        Change::Amount => transfer.amount = 7,
        Change::Code => transfer.code ^= 1,
        Change::Metadata => r#"{"b":"2"}"#.clone_into(&mut transfer.metadata),
        Change::Linked => transfer.linked = !transfer.linked,
        Change::Sweep => transfer.is_sweep = !transfer.is_sweep && transfer.does.of().is_none(),
        Change::Does => match &mut transfer.does {
            Does::Move => transfer.does = Does::Hold { lasts_ns: 0 },
            Does::Hold { lasts_ns } | Does::Adjust { lasts_ns, .. } => *lasts_ns += 1,
            Does::Capture { keep, .. } => *keep = !*keep,
            Does::Void { of } | Does::Refund { of } => "t0".clone_into(of),
        },
        Change::Form => match &mut transfer.does {
            Does::Adjust { how, .. } => *how = Adjustment::To,
            Does::Capture { excess, .. } => *excess = !*excess,
            _ => {}
        },
    }
    with_required_amount(transfer)
}
