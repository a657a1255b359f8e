//! The operations of the clients. To add a workload, write it here or in a file of its own, and add it to [`ALL`].

pub(crate) mod bank;
pub(crate) mod ledger;
pub(crate) mod market;
pub(crate) mod shop;

use std::time::Duration;

use quorate_checkers::history::books::{Accounts, Look, Seen};
use quorate_checkers::history::{Answer, Call, Level};
use quorate_checkers::statistics::OWN;
use quorate_test_support::random::Random;
use serde_json::Value;

use crate::api::Told;
use crate::world::World;

/// An operation to be done.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Planned {
    pub(crate) call: Call,
    /// The register or set, or `None` for the bank.
    pub(crate) key: Option<String>,
    /// The level of a read.
    pub(crate) level: Option<Level>,
    /// Conditional writes: the tag of the value expected. Further pages: the cursor.
    pub(crate) tag: Option<String>,
    /// Reads: whether everything that this client wrote must be seen, on whichever node.
    pub(crate) own: bool,
    /// The id of a write. Without it, the client chooses one.
    pub(crate) name: Option<String>,
}

impl Planned {
    /// A read.
    pub(crate) fn read(key: Option<String>, level: Level) -> Planned {
        Planned {
            call: Call::Read,
            key,
            level: Some(level),
            tag: None,
            own: false,
            name: None,
        }
    }

    /// A read of the books.
    pub(crate) fn look(look: Look, level: Level) -> Planned {
        Planned {
            call: Call::Look(look),
            ..Planned::read(None, level)
        }
    }

    /// The page after the one that was answered, if there is one: a read of its own, of its own moment.
    pub(crate) fn next_page(&self, told: &Told) -> Option<Planned> {
        let (Call::Look(Look::ListAccounts(list)), Answer::Seen(seen)) = (&self.call, &told.answer)
        else {
            return None;
        };
        let Seen::Accounts { rows, more: true } = seen.as_ref() else {
            return None;
        };
        let next = Accounts {
            after: Some(rows.last()?.new.id.clone()),
            ..list.clone()
        };
        Some(Planned {
            call: Call::Look(Look::ListAccounts(next)),
            tag: told.tag.clone(),
            ..self.clone()
        })
    }

    /// A write without a condition.
    pub(crate) fn write(key: Option<String>, call: Call) -> Planned {
        Planned {
            call,
            key,
            level: None,
            tag: None,
            own: false,
            name: None,
        }
    }
}

/// A kind of load.
pub(crate) trait Workload: Sync {
    /// The name in commands and reports.
    fn name(&self) -> &'static str;
    /// A description in one sentence.
    fn says(&self) -> &'static str;
    /// Whether the bank must be opened before.
    fn needs_bank(&self) -> bool {
        false
    }
    /// The paths and bodies to post before the history begins.
    fn setup(&self) -> Vec<(&'static str, Value)> {
        Vec::new()
    }
    /// Share of answered writes that are sent again, in percent.
    fn resent(&self) -> u64 {
        3
    }
    /// The mean pause of a client between two operations.
    fn think(&self) -> Duration {
        Duration::from_millis(25)
    }
    /// Kinds of operation that must have been answered for a run to count.
    fn expects(&self) -> Vec<String>;
    /// Checkers that must have found something to check.
    fn checkers(&self) -> &'static [&'static str];
    /// The next operation of a client.
    fn next(&self, world: &World, random: &mut Random) -> Planned;
}

/// Every workload.
pub(crate) const ALL: &[&dyn Workload] = &[
    &Register,
    &bank::Bank,
    &ledger::Ledger,
    &shop::Shop,
    &market::Market,
    &Set,
    &Session,
    &Idle,
];

/// The workload of that name.
pub(crate) fn named(name: &str) -> Option<&'static dyn Workload> {
    ALL.iter().copied().find(|workload| workload.name() == name)
}

/// Any level.
pub(crate) fn any_level(random: &mut Random) -> Level {
    *random.pick(&Level::ALL)
}

/// Reads at every level, as kinds of operation.
pub(crate) fn reads_at_every_level() -> Vec<String> {
    let kinds = Level::ALL.iter().map(|level| format!("read/{level}"));
    kinds.collect()
}

/// Very few operations, to test the leases and confirmations of an idle leader.
pub(crate) struct Idle;

impl Workload for Idle {
    fn name(&self) -> &'static str {
        "idle"
    }

    fn says(&self) -> &'static str {
        "an operation now and then, mostly reads"
    }

    fn think(&self) -> Duration {
        Duration::from_millis(600)
    }

    fn expects(&self) -> Vec<String> {
        reads_at_every_level()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["linear", "witness", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        operation(world, random, 80, 15)
    }
}

// Registers: reads at each level, writes and compare-and-set.

/// Registers in use at once.
const ACTIVE: u64 = 4;
/// The number of operations before a register is replaced. The cost of the search grows with it.
const REGISTER_USES: u64 = 300;

/// The workload `register`.
pub(crate) struct Register;

/// Draws one of the active registers.
pub(super) fn register(world: &World, random: &mut Random) -> String {
    let slot = random.below(ACTIVE);
    (0..)
        .map(|round| format!("r{slot}-{round}"))
        .find(|key| world.is_used_less(key, REGISTER_USES))
        .expect("there is always another")
}

/// Reads, writes and conditional writes in these parts, in percent; the rest are conditional.
pub(super) fn operation(world: &World, random: &mut Random, reads: u64, writes: u64) -> Planned {
    let key = register(world, random);
    let drawn = random.below(100);
    if drawn < reads {
        return Planned::read(Some(key), any_level(random));
    }
    if drawn < reads + writes {
        return Planned::write(Some(key), Call::Write(world.value()));
    }
    let seen = world.seen(&key);
    // Mostly from the value that was seen last, now and then from one that was there once.
    let expected = match (seen.as_slice(), random.percent(70)) {
        ([], _) => (None, None),
        ([.., last], true) => last.clone(),
        (some, false) => random.pick(some).clone(),
    };
    let (value, tag) = expected;
    let call = Call::Cas(value.filter(|_| tag.is_some()), world.value());
    Planned {
        tag,
        ..Planned::write(Some(key), call)
    }
}

impl Workload for Register {
    fn name(&self) -> &'static str {
        "register"
    }

    fn says(&self) -> &'static str {
        "registers: reads at each level, writes, compare-and-set"
    }

    fn expects(&self) -> Vec<String> {
        let writes = ["write", "cas"].map(str::to_owned);
        [reads_at_every_level(), writes.to_vec()].concat()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["linear", "witness", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        operation(world, random, 45, 30)
    }
}

/// Mostly follower reads on all nodes, between writes. Reads at one node must be monotonic and show
/// a prefix of the log. A client that sends the index of its last write or its session token must
/// read its own writes on every node.
pub(crate) struct Session;

impl Workload for Session {
    fn name(&self) -> &'static str {
        "session"
    }

    fn says(&self) -> &'static str {
        "follower reads of every node between writes, half of them until they show the client's own"
    }

    fn expects(&self) -> Vec<String> {
        let more = ["write", OWN].map(str::to_owned);
        [reads_at_every_level(), more.to_vec()].concat()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["linear", "witness", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        let planned = operation(world, random, 60, 30);
        match planned.level {
            Some(_) if random.percent(80) => Planned {
                own: random.percent(50),
                ..Planned::read(planned.key, Level::Follower)
            },
            _ => planned,
        }
    }
}

// Sets: elements are added, each a key of its own, and all of them are read at once at each level.

/// Operations on a set before another takes its place: a read of it is one page.
const SET_USES: u64 = 800;

/// The workload `set`.
pub(crate) struct Set;

impl Workload for Set {
    fn name(&self) -> &'static str {
        "set"
    }

    fn says(&self) -> &'static str {
        "elements are added to a set, all of it is read at each level"
    }

    fn expects(&self) -> Vec<String> {
        [reads_at_every_level(), vec!["add".to_owned()]].concat()
    }

    fn checkers(&self) -> &'static [&'static str] {
        &["witness", "set", "durable", "digests"]
    }

    fn next(&self, world: &World, random: &mut Random) -> Planned {
        let key = (0..)
            .map(|round| format!("s{round}"))
            .find(|key| world.is_used_less(key, SET_USES))
            .expect("there is always another");
        if random.percent(40) {
            Planned::read(Some(key), any_level(random))
        } else {
            Planned::write(Some(key), Call::Add(world.value()))
        }
    }
}
