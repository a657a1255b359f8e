//! The scheduler of faults. It draws their classes, nodes and times from the seed.
//!
//! Faults of different classes overlap. Classes come by turns, see [`Turns`]; within a class every second install is aimed at the
//! leader, the first one included, and the others may hit it by chance. If the time is up before all that the run demands has
//! happened, as on a busy machine, the run goes on. Each install and each heal is written down with its outcome.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_checkers::history::Happening;
use quorate_checkers::history::nemesis::{Done, Step};
use quorate_checkers::run::Installs;
use quorate_test_support::random::Random;

use crate::faults::{Fault, Heal, Installed, NotInstalled, Until};
use crate::nodes::Nodes;
use crate::world::World;

/// The poll interval.
const LOOK: Duration = Duration::from_millis(5);

/// The longest time that a fault waits for a leader. Faults in force remain meanwhile.
const LEADERLESS: Duration = Duration::from_secs(4);

/// The time between two looks at the history of a run that goes on after its planned time.
const LOOK_AT_HISTORY: Duration = Duration::from_secs(2);

/// Longer than any run.
const FOREVER: Duration = Duration::from_secs(3600);

/// Installs and heals faults.
pub(crate) struct Nemesis {
    world: Arc<World>,
    random: Random,
    turns: Turns,
    /// Faults that may be in force at once.
    overlap: usize,
    /// The mean pause between two installs.
    every: Duration,
    active: Vec<Active>,
    installs: u64,
    /// Since when a fault waits for a leader.
    leaderless: Option<Instant>,
}

struct Active {
    id: u64,
    fault: &'static str,
    is_beside: bool,
    nodes: Vec<u64>,
    on_leader: bool,
    ends: Instant,
    until: Option<Until>,
    heal: Heal,
}

impl Nemesis {
    /// Returns a scheduler for the faults of `turns`.
    pub(crate) fn new(
        world: Arc<World>,
        turns: Turns,
        seed: u64,
        overlap: usize,
        every: Duration,
    ) -> Nemesis {
        Nemesis {
            world,
            random: Random::new(seed),
            turns,
            overlap,
            every,
            active: Vec::new(),
            installs: 0,
            leaderless: None,
        }
    }

    /// Installs faults for `length`, and for up to `overtime` longer while required faults are
    /// missing or `needs_more_time` says so. Then heals all of them.
    pub(crate) fn run(
        &mut self,
        nodes: &mut Nodes,
        length: Duration,
        overtime: Duration,
        needs_more_time: impl Fn() -> bool,
    ) {
        let start = Instant::now();
        let mut next = start;
        let mut next_look = start + length;
        while !self.world.is_stopped() && start.elapsed() < length + overtime {
            let only_missing = start.elapsed() >= length && self.turns.is_short();
            if !only_missing && Instant::now() >= next_look {
                let looking = Instant::now();
                if !needs_more_time() {
                    break;
                }
                // No fault is healed during a look. On a slow machine, frequent looks would keep
                // the cluster from giving the responses that they miss.
                next_look = Instant::now() + LOOK_AT_HISTORY.max(looking.elapsed() * 10);
            }
            self.heal_due(nodes, Instant::now());
            self.look_for_dead(nodes);
            let in_force = self.active.iter().filter(|active| !active.is_beside);
            if Instant::now() >= next && in_force.count() < self.overlap {
                next = Instant::now() + self.install(nodes, only_missing);
            }
            std::thread::sleep(LOOK);
        }
        self.wind_up(nodes);
    }

    /// Heals all faults. A fault with a condition first gets its remaining time to meet it.
    fn wind_up(&mut self, nodes: &mut Nodes) {
        let now = Instant::now();
        for active in &mut self.active {
            if active.until.is_none() {
                active.ends = now;
            }
        }
        let waits = |active: &Active| active.until.is_some();
        while self.active.iter().any(waits) && !self.world.is_stopped() {
            self.heal_due(nodes, Instant::now());
            std::thread::sleep(LOOK);
        }
        self.heal_due(nodes, Instant::now() + FOREVER);
    }

    /// Installs the next fault, if one can be; says how long to wait for the one after.
    fn install(&mut self, nodes: &mut Nodes, only_missing: bool) -> Duration {
        let in_force: Vec<&str> = self.active.iter().map(|active| active.fault).collect();
        let next = self.turns.next(&in_force, only_missing, &mut self.random);
        let Some(fault) = next else {
            return Duration::ZERO;
        };
        let leader = nodes.leader().map(|(leader, _)| leader);
        let wants_leader = self.turns.wants_leader(fault);
        if wants_leader && leader.is_none() && self.leaderless() {
            // The fault is tried again as soon as there is a leader.
            self.turns.give_back(fault);
            return Duration::ZERO;
        }
        if self.attempt(nodes, fault, leader, wants_leader) == Done::Skipped {
            let may_be_possible = fault.is_possible(nodes);
            self.turns.put_off(fault, may_be_possible);
        }
        self.leaderless = None;
        let pause = self.random.latency(self.every.as_secs_f64() * 1e3);
        if fault.is_beside {
            return Duration::ZERO;
        }
        Duration::from_nanos(pause).min(self.every * 3)
    }

    /// Installs a fault, if possible, and writes its outcome.
    fn attempt(
        &mut self,
        nodes: &mut Nodes,
        fault: &'static Fault,
        leader: Option<u64>,
        wants_leader: bool,
    ) -> Done {
        let id = self.installs;
        self.installs += 1;
        let aim = leader.filter(|_| wants_leader);
        let step = match (fault.install)(nodes, aim, &mut self.random) {
            Ok(installed) => self.started(id, fault, leader, installed),
            Err(NotInstalled::Skipped(reason)) => step(id, Done::Skipped, Some(reason)),
            Err(NotInstalled::Indeterminate(reason)) => step(id, Done::Indeterminate, Some(reason)),
        };
        let outcome = step.outcome;
        // One that may be in force counts, as it does for the checkers.
        if outcome != Done::Skipped {
            self.turns.installed(fault, step.on_leader);
        }
        let name = fault.name.to_owned();
        self.world.say(&Happening::Install(name, step));
        outcome
    }

    /// Returns true while a fault should still wait for a leader.
    fn leaderless(&mut self) -> bool {
        let since = *self.leaderless.get_or_insert_with(Instant::now);
        let is_patient = since.elapsed() < LEADERLESS;
        if !is_patient {
            self.leaderless = None;
        }
        is_patient
    }

    fn started(
        &mut self,
        id: u64,
        fault: &'static Fault,
        leader: Option<u64>,
        installed: Installed,
    ) -> Step {
        let on_leader = installed.is_on(leader);
        let Installed {
            nodes,
            aim: _,
            how,
            lasts,
            until,
            heal,
        } = installed;
        self.active.push(Active {
            id,
            fault: fault.name,
            is_beside: fault.is_beside,
            nodes: nodes.clone(),
            on_leader,
            ends: Instant::now() + lasts,
            until,
            heal,
        });
        Step {
            nodes,
            on_leader,
            ..step(id, Done::Installed, how)
        }
    }

    fn heal_due(&mut self, nodes: &mut Nodes, now: Instant) {
        let is_over = |active: &Active| {
            let until = active.until.as_ref();
            active.ends <= now || until.is_some_and(|until| until(nodes))
        };
        let (due, later) = std::mem::take(&mut self.active)
            .into_iter()
            .partition(is_over);
        self.active = later;
        let mut due: Vec<Active> = due;
        due.sort_by_key(|active| active.is_beside);
        for active in due {
            let healed = (active.heal)(nodes);
            let (outcome, reason) = match healed {
                // The outcome of a fault that has to be met.
                Ok(()) => {
                    let met = self.world.roster.lines.take_met();
                    (Done::Installed, met.or(nodes.take_told()))
                }
                Err(error) => (Done::Indeterminate, Some(format!("{error:#}"))),
            };
            let step = Step {
                nodes: active.nodes,
                on_leader: active.on_leader,
                ..step(active.id, outcome, reason)
            };
            let name = active.fault.to_owned();
            self.world.say(&Happening::Heal(name, step));
            if let Some(changed) = nodes.take_changed() {
                self.world.say(&Happening::Changed(changed));
            }
        }
    }

    /// A node that ends by itself is a finding; the run goes on to its end without it.
    fn look_for_dead(&mut self, nodes: &mut Nodes) {
        match nodes.look_for_dead() {
            Ok(dead) if dead.is_empty() => {}
            Ok(dead) => self
                .world
                .fail(format!("nodes {dead:?} ended by themselves")),
            Err(error) => self.world.fail(format!("{error:#}")),
        }
    }
}

fn step(id: u64, outcome: Done, reason: Option<String>) -> Step {
    Step {
        id,
        nodes: Vec::new(),
        on_leader: false,
        outcome,
        reason,
    }
}

// The order of the fault classes. It depends on the seed, the active faults and earlier outcomes,
// but not on a clock.
//
// Each turn has all classes in a new order. A fault that another one prevents is postponed. After
// the planned time, classes below their required counts come first.

/// How often a fault that is not possible is put off: another that is in force may be over then.
const PUT_OFF_MAX: u32 = 8;

/// Chooses the class of the next fault.
pub(crate) struct Turns {
    faults: Vec<&'static Fault>,
    /// The rest of this turn.
    left: Vec<&'static Fault>,
    /// The required number of faults of each class.
    due: BTreeMap<String, Installs>,
    /// The number of installed faults of each class.
    done: BTreeMap<&'static str, Installs>,
    /// How often a fault was put off, in a row.
    put_off: u32,
}

impl Turns {
    /// `due` gives the required counts. A fault without an entry is optional.
    pub(crate) fn new(faults: &[&'static Fault], due: BTreeMap<String, Installs>) -> Turns {
        Turns {
            faults: faults.to_vec(),
            left: Vec::new(),
            due,
            done: BTreeMap::new(),
            put_off: 0,
        }
    }

    /// Returns the next fault, or `None` if all candidates are still active.
    pub(crate) fn next(
        &mut self,
        in_force: &[&str],
        only_missing: bool,
        random: &mut Random,
    ) -> Option<&'static Fault> {
        let is_free = |fault: &Fault| !in_force.contains(&fault.name);
        if only_missing {
            let faults = self.faults.iter().copied();
            self.left = faults.filter(|fault| self.is_short_of(fault)).collect();
        } else if self
            .left
            .iter()
            .all(|left| left.is_beside && !is_free(left))
        {
            // A fault beside the others does not delay the next turn.
            let left: Vec<&str> = self.left.iter().map(|left| left.name).collect();
            let others = self.faults.iter();
            let others = others.filter(|fault| !left.contains(&fault.name));
            self.left.extend(others);
        }
        // Classes without a fault in force go first.
        let free: Vec<usize> = (0..self.left.len())
            .filter(|at| is_free(self.left[*at]))
            .collect();
        let at = *(!free.is_empty()).then(|| random.pick(&free))?;
        Some(self.left.remove(at))
    }

    /// Whether the next one of its class is to hit the leader: every second one, the first included, and any after fewer than half did.
    pub(crate) fn wants_leader(&self, fault: &Fault) -> bool {
        let Installs { times, on_leader } = self.done(fault);
        times.is_multiple_of(2) || 2 * on_leader < times
    }

    /// Returns an untried fault to the current turn.
    pub(crate) fn give_back(&mut self, fault: &'static Fault) {
        self.left.push(fault);
    }

    /// Postpones a fault that was not possible, or drops it if it never will be.
    pub(crate) fn put_off(&mut self, fault: &'static Fault, may_be_possible: bool) {
        if may_be_possible && self.put_off < PUT_OFF_MAX {
            self.put_off += 1;
            self.left.push(fault);
        } else {
            self.put_off = 0;
        }
    }

    /// Counts an install.
    pub(crate) fn installed(&mut self, fault: &'static Fault, on_leader: bool) {
        let done = self.done.entry(fault.name).or_default();
        done.times += 1;
        done.on_leader += usize::from(on_leader);
        self.put_off = 0;
    }

    /// Whether any class was installed, or met the leader, less often than it must.
    pub(crate) fn is_short(&self) -> bool {
        self.faults.iter().any(|fault| self.is_short_of(fault))
    }

    fn is_short_of(&self, fault: &Fault) -> bool {
        let due = self.due.get(fault.name).copied().unwrap_or_default();
        let done = self.done(fault);
        done.times < due.times || done.on_leader < due.on_leader
    }

    fn done(&self, fault: &Fault) -> Installs {
        self.done.get(fault.name).copied().unwrap_or_default()
    }
}
