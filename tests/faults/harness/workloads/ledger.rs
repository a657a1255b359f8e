//! Covers the ledger: accounts with limits, single transfers, batches and chains with and without
//! idempotency keys, and each kind of refusal. It uses every read at each level, except for
//! streamed lists (CSV, NDJSON) and the filters `from`, `to` and `prefix`. Many acknowledged writes
//! are repeated later at another node. It also includes the operations of the bank.

use std::collections::BTreeMap;

use quorate_checkers::history::books::{
    Accounts, CREDITS_LIMITED, DEBITS_LIMITED, Item, LOOKS, Look, NewAccount, NewLedger, Past,
    Transfers, WRITES, What, Write,
};
use quorate_checkers::history::export::BOOKS;
use quorate_checkers::history::{Call, Level};
use quorate_checkers::statistics::{again, refused};
use quorate_test_support::random::Random;

use crate::known::Known;
use crate::workloads::{Planned, Workload, any_level, bank, reads_at_every_level};
use crate::world::World;

/// Refusals that a run must have met.
const REFUSALS: [&str; 12] = [
    "exists_with_different_fields",
    "amount_must_not_be_zero",
    "accounts_must_differ",
    "debit_account_not_found",
    "credit_account_not_found",
    "ledger_mismatch",
    "amount_overflow",
    "exceeds_credits",
    "exceeds_debits",
    "chain_open",
    "chain_failed",
    "idempotency_key_reused",
];

/// The workload `ledger`.
pub(crate) struct Ledger;

impl Workload for Ledger {
    fn name(&self) -> &'static str {
        "ledger"
    }

    fn says(&self) -> &'static str {
        "every command and read of the ledger, three of ten sent again to another node after they were answered"
    }

    fn needs_bank(&self) -> bool {
        true
    }

    fn resent(&self) -> u64 {
        30
    }

    fn expects(&self) -> Vec<String> {
        let looks = LOOKS.iter();
        let looks = looks.flat_map(|look| Level::ALL.map(|level| format!("{look}/{level}")));
        let writes = WRITES.iter().map(|write| (*write).to_owned());
        let refusals = REFUSALS.iter().map(|code| refused(code));
        let of_bank = [reads_at_every_level(), vec!["transfer".to_owned()]].concat();
        let sent_again = WRITES.iter().map(|write| again(write));
        let all = writes.chain(sent_again).chain(looks).chain(refusals);
        all.chain(of_bank).collect()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["witness", "bank", "once", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        match random.below(100) {
            0..5 => Planned::read(None, any_level(random)),
            5..15 => Planned::write(None, bank::transfer(random)),
            15..45 => look(world, random),
            _ => write(world, random),
        }
    }
}

// Reads of the ledger, mostly of known rows, sometimes of missing ones.

/// An id that does not exist.
const NOWHERE: &str = "nowhere";

/// Any read.
pub(super) fn look(world: &World, random: &mut Random) -> Planned {
    let known = world.known();
    let absent = random.percent(5);
    let any = |random: &mut Random, ids: Vec<&String>| match ids.as_slice() {
        [] => NOWHERE.to_owned(),
        _ if absent => NOWHERE.to_owned(),
        some => (*random.pick(some)).clone(),
    };
    let ledgers = || known.ledgers.iter().map(|ledger| &ledger.id).collect();
    let accounts = || known.accounts.iter().map(|account| &account.id).collect();
    let look = match random.below(9) {
        0 => Look::ShowLedger(any(random, ledgers())),
        1 => Look::ShowAccount(any(random, accounts())),
        2 => {
            let posted = known.posted.iter().chain(known.steps.iter().flatten());
            let ids = match random.percent(70) {
                true => posted.map(|item| &item.id).collect(),
                false => known.refused.iter().map(|item| &item.id).collect(),
            };
            Look::ShowTransfer(any(random, ids))
        }
        3 => Look::Trial(any(random, ledgers())),
        4 => Look::ListLedgers,
        5 => {
            let list = match random.percent(50) {
                true => &known.keys,
                false => &known.in_doubt,
            };
            Look::ShowKey(any(random, list.iter().collect()))
        }
        6 => Look::ListAccounts(Accounts {
            ledger: any(random, ledgers()),
            after: None,
            code: code(random),
            limit: usize::try_from(random.between(2, 12)).expect("few"),
        }),
        7 if !known.moved.is_empty() => {
            let (account, index) = random.pick(&known.moved).clone();
            let index = index - random.below(2);
            Look::ShowPast(Past { account, index })
        }
        _ => Look::ListTransfers(Transfers {
            account: any(random, accounts()),
            side: (*random.pick(&["debit", "credit", "any", "any"])).to_owned(),
            code: code(random),
            newest_first: random.percent(60),
            limit: usize::try_from(random.between(1, 7)).expect("few"),
            pages: usize::try_from(random.between(1, 4)).expect("few"),
        }),
    };
    let level = any_level(random);
    // A past state shows no newer writes.
    let can_show_own = level == Level::Follower && !matches!(look, Look::ShowPast(_));
    Planned {
        call: Call::Look(look),
        own: can_show_own && random.percent(15),
        ..Planned::read(None, level)
    }
}

fn code(random: &mut Random) -> Option<u32> {
    let code = u32::try_from(random.below(3)).expect("few");
    random.percent(25).then_some(code)
}

// Writes to the books: mostly plausible, some forbidden, each of these for one reason.
//
// The name of a write is `q7` if it is the seventh. Under an idempotency key that is the key, and its transfers are called `q7.0`,
// `q7.1`; without one they are called `q7`, `q7.1`, which the applied log shows. The first one is never that of another write.

/// The ledger in which amounts are as large as can be.
const HUGE: &str = "l3";
/// Ledgers that there will be.
const LEDGERS: [&str; 4] = ["l0", "l1", "l2", HUGE];
/// Accounts that there should be before money is moved.
const ACCOUNTS_MIN: usize = 16;

/// Any write.
pub(super) fn write(world: &World, random: &mut Random) -> Planned {
    let known = world.known();
    let name = format!("{BOOKS}{}", world.value());
    let drawn = random.below(100);
    let is_bare = known.accounts.len() < ACCOUNTS_MIN;
    let write = match drawn {
        _ if known.ledgers.len() < LEDGERS.len() => ledger(&name, &known, random),
        0..4 => ledger(&name, &known, random),
        4..12 => account(&name, &known, world, random),
        _ if is_bare => account(&name, &known, world, random),
        12..58 => single(&name, &known, world, random),
        58..75 => batch(&name, &known, world, random),
        75..92 => chain(&name, &known, world, random),
        92..96 => other_body(&name, &known, world, random),
        _ => other_request(&name, &known, world, random),
    };
    named(name, write)
}

/// A single transfer, of a small amount.
pub(crate) fn plain(world: &World, random: &mut Random) -> Planned {
    let name = format!("{BOOKS}{}", world.value());
    let write = single(&name, &world.known(), world, random);
    named(name, write)
}

pub(super) fn named(name: String, write: Write) -> Planned {
    Planned {
        name: Some(name),
        ..Planned::write(None, Call::Book(write))
    }
}

/// Half of the writes are under a key.
pub(super) fn key(name: &str, random: &mut Random) -> Option<String> {
    random.percent(50).then(|| name.to_owned())
}

/// The id of a write's transfer.
pub(super) fn id(name: &str, has_key: bool, at: usize) -> String {
    match (has_key, at) {
        (false, 0) => name.to_owned(),
        (_, at) => format!("{name}.{at}"),
    }
}

/// Draws a new ledger or an existing one, sometimes with another scale or asset.
fn ledger(name: &str, known: &Known, random: &mut Random) -> Write {
    let is_open = |id: &&&str| known.ledgers.iter().any(|ledger| ledger.id == **id);
    let closed = LEDGERS.iter().find(|id| !is_open(id));
    let id = *closed.unwrap_or(random.pick(&LEDGERS));
    let odd = if closed.is_none() {
        random.below(10)
    } else {
        9
    };
    let asset = if id == HUGE { "XAU" } else { "EUR" };
    Write {
        under: Some(name.to_owned()),
        what: What::Ledger(NewLedger {
            id: id.to_owned(),
            asset: if odd == 0 { "USD" } else { asset }.to_owned(),
            scale: if odd == 1 { 3 } else { 2 },
        }),
    }
}

/// Draws a new account, one that a refused transfer has named, or an existing one with the same or
/// other fields.
fn account(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    let ledger = match random.percent(4) {
        true => "nowhere".to_owned(),
        false => random.pick(&known.ledgers).id.clone(),
    };
    let limits = match random.below(10) {
        // Accounts with limits would refuse most huge amounts.
        _ if ledger == HUGE && random.percent(60) => 0,
        0..4 => 0,
        4..7 => DEBITS_LIMITED,
        7..9 => CREDITS_LIMITED,
        // With both limits, the account refuses every transfer.
        _ => DEBITS_LIMITED | CREDITS_LIMITED,
    };
    let new = NewAccount {
        id: format!("w{}", world.value()),
        ledger,
        code: small(random),
        limits,
        credit_limit: None,
    };
    let drawn = random.below(100);
    let new = match drawn {
        0..12 if !known.accounts.is_empty() => random.pick(&known.accounts).clone(),
        12..20 if !known.accounts.is_empty() => NewAccount {
            id: random.pick(&known.accounts).id.clone(),
            ..new
        },
        20..40 if !known.missing.is_empty() => NewAccount {
            id: random.pick(&known.missing).clone(),
            ..new
        },
        // Without a key, the id names the write, and a refusal for a missing ledger is evaluated
        // again.
        40..70 if new.ledger != "nowhere" => {
            let new = NewAccount {
                id: name.to_owned(),
                ..new
            };
            return Write {
                under: None,
                what: What::Account(new),
            };
        }
        _ => new,
    };
    Write {
        under: Some(name.to_owned()),
        what: What::Account(new),
    }
}

fn single(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    let under = key(name, random);
    let id = id(name, under.is_some(), 0);
    // A single one that is linked has a chain without an end.
    let linked = random.percent(3);
    let item = Item {
        linked,
        ..any(id, known, world, random)
    };
    Write {
        under,
        what: What::Transfers(vec![item]),
    }
}

/// Draws a batch. It can contain earlier transfers with the same or other fields, and duplicates.
fn batch(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    let under = key(name, random);
    let count = usize::try_from(random.between(2, 6)).expect("few");
    let ids = (0..count).map(|at| id(name, under.is_some(), at));
    let mut items: Vec<Item> = ids.map(|id| any(id, known, world, random)).collect();
    match random.below(10) {
        0..2 if !known.posted.is_empty() => items.push(random.pick(&known.posted).clone()),
        2 if !known.refused.is_empty() => items.push(random.pick(&known.refused).clone()),
        3 if !known.posted.is_empty() => {
            let old = random.pick(&known.posted).clone();
            items.push(otherwise(old, random));
        }
        4 => items.push(items[0].clone()),
        _ => {}
    }
    for item in &mut items {
        item.linked = false;
    }
    Write {
        under,
        what: What::Transfers(items),
    }
}

/// Draws a chain, which is usually complete, and further transfers after it.
fn chain(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    let Write { under, what } = batch(name, known, world, random);
    let What::Transfers(mut items) = what else {
        unreachable!("a batch is of transfers");
    };
    let open = random.percent(6);
    let end = match random.percent(30) {
        true => items.len().div_ceil(2),
        false => items.len() - 1,
    };
    let end = if open { items.len() } else { end.max(1) };
    for item in &mut items[..end] {
        item.linked = true;
    }
    Write {
        under,
        what: What::Transfers(items),
    }
}

/// The id of another transfer with other fields.
fn other_body(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    let list = match random.percent(70) {
        true => &known.posted,
        false => &known.refused,
    };
    if list.is_empty() {
        return single(name, known, world, random);
    }
    let old = random.pick(list).clone();
    Write {
        under: Some(name.to_owned()),
        what: What::Transfers(vec![otherwise(old, random)]),
    }
}

/// The key of another request.
fn other_request(name: &str, known: &Known, world: &World, random: &mut Random) -> Write {
    if known.keys.is_empty() {
        return single(name, known, world, random);
    }
    Write {
        under: Some(random.pick(&known.keys).clone()),
        what: What::Transfers(vec![any(name.to_owned(), known, world, random)]),
    }
}

/// With one field changed.
fn otherwise(item: Item, random: &mut Random) -> Item {
    match random.below(4) {
        0 => Item {
            code: item.code + 7,
            ..item
        },
        1 => Item {
            from: item.to,
            to: item.from,
            ..item
        },
        2 => Item {
            metadata: BTreeMap::from([("other".to_owned(), "body".to_owned())]),
            ..item
        },
        _ => Item {
            amount: item.amount / 2 + 1_000,
            ..item
        },
    }
}

/// A transfer of that id: mostly plausible, else wrong in one way.
fn any(id: String, known: &Known, world: &World, random: &mut Random) -> Item {
    let from = random.pick(&known.accounts).clone();
    let others = known.accounts.iter().filter(|to| to.id != from.id);
    let (same, foreign): (Vec<&NewAccount>, Vec<&NewAccount>) =
        others.partition(|to| to.ledger == from.ledger);
    let to = match same.as_slice() {
        [] => "nobody".to_owned(),
        some => random.pick(some).id.clone(),
    };
    let order = random.below(1000).to_string();
    let names: &[&str] = match random.below(10) {
        0 => &["order"],
        1 => &["order", "till"],
        _ => &[],
    };
    let metadata = names.iter().map(|name| ((*name).to_owned(), order.clone()));
    let item = Item {
        id,
        amount: u128::from(random.between(1, 20)),
        code: small(random),
        metadata: metadata.collect(),
        to,
        from: from.id,
        ..Item::default()
    };
    let missing = || format!("w{}", world.value());
    match random.below(100) {
        0..3 => Item { amount: 0, ..item },
        3..6 => Item {
            to: item.from.clone(),
            ..item
        },
        6..9 => Item {
            from: missing(),
            ..item
        },
        9..12 => Item {
            to: missing(),
            ..item
        },
        12..16 if !foreign.is_empty() => Item {
            to: random.pick(&foreign).id.clone(),
            ..item
        },
        // Two of these reach the limit of the sums.
        16..90 if from.ledger == HUGE => Item {
            amount: u128::MAX / 3 + u128::from(random.below(1000)),
            ..item
        },
        _ => item,
    }
}

fn small(random: &mut Random) -> u32 {
    u32::try_from(random.below(3)).expect("few")
}
