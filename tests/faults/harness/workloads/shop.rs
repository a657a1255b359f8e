//! A shop: customers pay with holds. The shop adjusts them, ships in parts and captures the money or more, cancels, gives money back,
//! or lets a hold end by itself.
//! Transactions of 2 to 20 postings do all of this together, in several ledgers, and are now and then refunded as a whole.
//! All clients also spend from two cards whose credit limits change, and sweep accounts.

use quorate_checkers::history::Level;
use quorate_checkers::history::books::{
    Change, CreditLimit, DEBITS_LIMITED, Item, Kind, NewAccount, NewLedger, SET_CREDIT, STEPS,
    What, Write,
};
use quorate_checkers::history::export::BOOKS;
use quorate_checkers::statistics::{EXCESS, SPENDABLE, SWEPT, again, refused};
use quorate_test_support::random::Random;

use crate::known::Known;
use crate::workloads::ledger::{self, named};
use crate::workloads::{Planned, Workload};
use crate::world::World;

/// The ledgers.
const LEDGERS: [&str; 3] = ["money", "points", "vouchers"];
/// Accounts of each ledger. The first one pays money out that the others have, and may owe it.
const ACCOUNTS: usize = 8;
/// Accounts with a credit limit, in the first ledger. They are few, so that clients race for them.
const CARDS: [&str; 2] = ["card-1", "card-2"];
/// The first and highest credit limit of a card.
const CREDIT_MAX: u64 = 300;
/// Refusals that a run must have met.
const REFUSALS: [&str; 4] = [
    "hold_ended",
    "exceeds_remaining",
    "exceeds_credits",
    "chain_failed",
];

/// The workload `shop`.
pub(crate) struct Shop;

impl Workload for Shop {
    fn name(&self) -> &'static str {
        "shop"
    }

    fn says(&self) -> &'static str {
        "holds that are adjusted, captured in parts or with excess, voided, refunded or end by themselves, credit limits, sweeps, and transactions in several ledgers"
    }

    fn resent(&self) -> u64 {
        15
    }

    fn expects(&self) -> Vec<String> {
        let steps = STEPS.iter().map(|step| (*step).to_owned());
        let refusals = REFUSALS.iter().map(|code| refused(code));
        let looks = ["show-account", "show-transfer", "trial", "list-accounts"];
        let looks = looks.iter();
        let looks = looks.flat_map(|look| Level::ALL.map(|level| format!("{look}/{level}")));
        let sent_again = ["hold", "capture", "transaction"].map(again);
        steps
            .chain(refusals)
            .chain(looks)
            .chain(sent_again)
            .chain([SET_CREDIT, SWEPT, SPENDABLE, EXCESS].map(str::to_owned))
            .collect()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["witness", "shop", "once", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        if random.percent(30) {
            return ledger::look(world, random);
        }
        let known = world.known();
        let name = format!("{BOOKS}{}", world.value());
        if let Some(what) =
            missing(&known).or_else(|| random.percent(4).then(|| new_credit_limit(random)))
        {
            let under = Some(name.clone());
            return named(name, Write { under, what });
        }
        let under = ledger::key(&name, random);
        let id = ledger::id(&name, under.is_some(), 0);
        let mut items = match random.below(160) {
            0..12 => vec![pay(random)],
            12..38 => vec![hold(random)],
            38..72 => vec![step(&known, random)],
            72..90 => {
                let count = random.between(2, 20);
                (0..count).map(|_| posting(&known, random)).collect()
            }
            90..100 => refund_all(&known, random),
            100..118 => vec![use_card(random)],
            118..125 => vec![sweep(random)],
            125..133 => vec![Item {
                spendable: true,
                ..sweep_of(use_card(random), random)
            }],
            _ => vec![change_hold(&known, random)],
        };
        let last = items.len() - 1;
        for (at, item) in items.iter_mut().enumerate() {
            item.id = match at {
                0 => id.clone(),
                at => format!("{id}/{}", at + 1),
            };
            item.linked = at < last;
        }
        let what = What::Transfers(items);
        named(name, Write { under, what })
    }
}

/// A ledger or an account that is not open yet.
fn missing(known: &Known) -> Option<What> {
    let is_open = |id: &str| known.ledgers.iter().any(|ledger| ledger.id == id);
    if let Some(id) = LEDGERS.into_iter().find(|id| !is_open(id)) {
        return Some(What::Ledger(NewLedger {
            id: id.to_owned(),
            asset: "EUR".to_owned(),
            scale: 2,
        }));
    }
    let all = LEDGERS.iter().flat_map(|ledger| {
        (0..ACCOUNTS).map(|number| NewAccount {
            id: account(ledger, number),
            ledger: (*ledger).to_owned(),
            code: 1,
            limits: if number == 0 { 0 } else { DEBITS_LIMITED },
            credit_limit: None,
        })
    });
    let cards = CARDS.map(|id| NewAccount {
        id: id.to_owned(),
        ledger: LEDGERS[0].to_owned(),
        code: 1,
        limits: DEBITS_LIMITED,
        credit_limit: Some(CreditLimit(CREDIT_MAX.into())),
    });
    all.chain(cards)
        .find(|new| !known.accounts.contains(new))
        .map(What::Account)
}

fn account(ledger: &str, number: usize) -> String {
    format!("{ledger}-{number}")
}

/// A transfer between two accounts of a ledger. The payer is the bank, or anybody else.
fn transfer(is_bank: bool, random: &mut Random, most: u64) -> Item {
    let ledger = *random.pick(&LEDGERS);
    let others: Vec<usize> = (1..ACCOUNTS).collect();
    let from = if is_bank { 0 } else { *random.pick(&others) };
    let others: Vec<usize> = others.into_iter().filter(|to| *to != from).collect();
    Item {
        from: account(ledger, from),
        to: account(ledger, *random.pick(&others)),
        amount: u128::from(random.between(1, most)),
        ..Item::default()
    }
}

/// Money for a customer.
fn pay(random: &mut Random) -> Item {
    transfer(true, random, 200)
}

/// Draws the time until a hold ends. Many holds end by themselves during the run.
fn expires_in(random: &mut Random) -> Option<String> {
    let millis = match random.below(10) {
        0..5 => Some(random.between(200, 4_000)),
        5 => Some(random.between(15_000, 25_000)),
        6 => Some(3_600_000),
        _ => None,
    };
    millis.map(|millis| format!("{millis}ms"))
}

/// Returns a hold, mostly of less money than the customer has.
fn hold(random: &mut Random) -> Item {
    Item {
        kind: Some(Kind::Hold),
        expires_in: expires_in(random),
        ..transfer(false, random, 40)
    }
}

/// A new credit limit for a card, which is often below its debt.
fn new_credit_limit(random: &mut Random) -> What {
    What::Credit {
        id: (*random.pick(&CARDS)).to_owned(),
        credit_limit: CreditLimit(random.between(0, CREDIT_MAX).into()),
    }
}

/// A payment, a hold or a repayment of a card. Cards spend more than they get, so they stay close
/// to their limits.
fn use_card(random: &mut Random) -> Item {
    let (card, bank) = ((*random.pick(&CARDS)).to_owned(), account(LEDGERS[0], 0));
    let (from, to, item) = match random.below(4) {
        0 => (bank, card, Item::default()),
        1 => (card, bank, hold(random)),
        _ => (card, bank, Item::default()),
    };
    Item {
        from,
        to,
        amount: random.between(1, CREDIT_MAX / 2).into(),
        ..item
    }
}

/// A transfer or a hold of all that is available.
fn sweep(random: &mut Random) -> Item {
    let item = match random.below(5) {
        0 => use_card(random),
        1 => hold(random),
        _ => transfer(false, random, 200),
    };
    sweep_of(item, random)
}

/// Turns `item` into a sweep. Half of them have a maximum.
fn sweep_of(item: Item, random: &mut Random) -> Item {
    Item {
        sweep: true,
        amount: if random.percent(50) { item.amount } else { 0 },
        ..item
    }
}

/// The next step of something that was done before: of a hold a capture or a void, of a payment a refund.
fn step(known: &Known, random: &mut Random) -> Item {
    let done = known.steps.iter().flatten().chain(&known.posted);
    let is_of_hold = random.percent(60);
    let fits = |item: &&Item| match is_of_hold {
        true => item.kind == Some(Kind::Hold),
        false => item.moves(),
    };
    let done: Vec<&Item> = done.filter(fits).collect();
    if done.is_empty() {
        return hold(random);
    }
    let earlier = *random.pick(&done);
    // Mostly a part, now and then all that is left, and sometimes more than that.
    let amount = match random.below(10) {
        0..3 => 0,
        3 => earlier.amount + 1,
        _ => (earlier.amount / u128::from(random.between(2, 6))).max(1),
    };
    let step = Item {
        of: Some(earlier.id.clone()),
        amount,
        ..Item::default()
    };
    match earlier.kind {
        Some(Kind::Hold) if random.percent(20) => Item {
            kind: Some(Kind::Void),
            from: earlier.from.clone(),
            to: earlier.to.clone(),
            amount: 0,
            ..step
        },
        Some(Kind::Hold) => Item {
            kind: Some(Kind::Capture),
            from: earlier.from.clone(),
            to: earlier.to.clone(),
            keep: random.percent(70),
            ..step
        },
        _ => Item {
            kind: Some(Kind::Refund),
            from: earlier.to.clone(),
            to: earlier.from.clone(),
            ..step
        },
    }
}

/// An adjustment or a capture with excess. Half of them are for the newest hold, because many others have ended.
fn change_hold(known: &Known, random: &mut Random) -> Item {
    let done = known.steps.iter().flatten();
    let holds = Vec::from_iter(done.filter(|item| item.kind == Some(Kind::Hold)));
    let earlier = match holds.last() {
        None => return hold(random),
        Some(newest) if random.percent(50) => *newest,
        Some(_) => *random.pick(&holds),
    };
    let size = random.between(1, 40);
    let step = Item {
        kind: Some(Kind::Adjust),
        of: Some(earlier.id.clone()),
        from: earlier.from.clone(),
        to: earlier.to.clone(),
        amount: size.into(),
        ..Item::default()
    };
    let (change, amount) = match random.below(16) {
        0..4 => {
            return Item {
                kind: Some(Kind::Capture),
                excess: true,
                keep: random.percent(50),
                ..step
            };
        }
        4..8 => (Some(i128::from(size)), size),
        8..11 => (Some(-i128::from(size)), size),
        11..13 => (Some(0), 0),
        13 => (None, 0),
        _ => (None, size),
    };
    Item {
        amount: amount.into(),
        change: change.map(Change),
        expires_in: expires_in(random),
        ..step
    }
}

/// Draws a posting. Most are valid, because one refusal fails the whole transaction.
fn posting(known: &Known, random: &mut Random) -> Item {
    if random.percent(1) {
        return sweep(random);
    }
    match random.below(20) {
        0..12 => transfer(true, random, 20),
        12..17 => transfer(false, random, 5),
        17..19 => hold(random),
        _ if random.percent(50) => change_hold(known, random),
        _ => step(known, random),
    }
}

/// Gives everything back that a transaction moved, the last posting first.
fn refund_all(known: &Known, random: &mut Random) -> Vec<Item> {
    let is_payment = |items: &&Vec<Item>| {
        let is_refund = |item: &Item| item.kind == Some(Kind::Refund);
        items.len() > 1 && items.iter().any(Item::moves) && !items.iter().all(is_refund)
    };
    let done: Vec<&Vec<Item>> = known.steps.iter().filter(is_payment).collect();
    if done.is_empty() {
        return vec![pay(random)];
    }
    let moved = random.pick(&done).iter().rev().filter(|item| item.moves());
    let refunds = moved.map(|item| Item {
        kind: Some(Kind::Refund),
        of: Some(item.id.clone()),
        from: item.to.clone(),
        to: item.from.clone(),
        ..Item::default()
    });
    refunds.collect()
}
