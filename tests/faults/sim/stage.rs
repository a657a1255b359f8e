//! A simulated cluster with its clients and their history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_checkers::checkers::{self, Judgement, Limits, Verdict};
use quorate_checkers::history::event::Recorder;
use quorate_checkers::history::export;
use quorate_checkers::history::nemesis::{Done, Step};
use quorate_checkers::history::{Call, Event, Happening, Level};
use quorate_checkers::run::{Expect, FinalState, Plan};
use quorate_raft::sim::{MS, Setup, Speed, Way, World};
use quorate_raft::{Options, ReadLevel, ScrubOptions};
use quorate_test_support::random::Random;

use super::Played;
use super::clients::{Client, Planned};
use super::extremes::Extremes;
use super::observers::Observers;
use super::run::Files;

/// Names a file to write every event of a simulation to, for one seed.
const TRACE: &str = "QUORATE_SIM_TRACE";
/// How long a healed cluster may take to make progress, in simulated milliseconds.
const HEALED_WITHIN_MS: u64 = 20_000;

/// The state of one simulated run.
pub(crate) struct Stage {
    pub(crate) world: World,
    pub(crate) random: Random,
    pub(crate) clients: Vec<Client>,
    pub(crate) observers: Observers,
    pub(crate) extremes: Extremes,
    /// The number of leaders so far.
    pub(crate) leaders: u64,
    /// Keys that were used.
    pub(crate) keys: BTreeSet<String>,
    /// The next value: none is written twice.
    pub(crate) next_value: i64,
    next_process: i64,
    next_step: u64,
    now_ns: Arc<AtomicU64>,
    recorder: Recorder<Vec<u8>>,
    led: Option<(u64, u64)>,
    seed: u64,
    answered: u64,
    by_lease: u64,
    on_leader: u64,
}

/// The settings of the runs that look for stale reads. Their lease is long.
pub(crate) fn options() -> Options {
    Options {
        heartbeat: Duration::from_millis(60),
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(1000),
        quorum_loss_probe: Duration::from_millis(2000),
        ..default_options()
    }
}

/// The default times, for which the manual makes its promises.
pub(crate) fn default_options() -> Options {
    Options {
        // A node that stays is harder to bear than one that ends.
        flush_abort: Duration::from_secs(3600),
        // With a limit, a round would wait on the only thread, where no time passes.
        scrub: ScrubOptions {
            rate: u64::MAX,
            ..ScrubOptions::default()
        },
        ..Options::default()
    }
}

impl Stage {
    /// A formed cluster without clients.
    pub(crate) fn new(seed: u64, mut random: Random, setup: Setup) -> Result<Stage, String> {
        let setup = Setup {
            seed: random.next_u64(),
            trace: std::env::var_os(TRACE).map(Into::into),
            ..setup
        };
        let mut world = World::new(&setup)?;
        world.form()?;
        let now_ns = Arc::new(AtomicU64::new(world.now_ms() * MS));
        let clock = now_ns.clone();
        let mut stage = Stage {
            world,
            random,
            clients: Vec::new(),
            observers: Observers::default(),
            extremes: Extremes::default(),
            leaders: 0,
            keys: BTreeSet::new(),
            next_value: 1,
            next_process: 0,
            next_step: 0,
            recorder: Recorder::with_clock(
                Vec::new(),
                Box::new(move || clock.load(Ordering::Relaxed)),
            ),
            now_ns,
            led: None,
            seed,
            answered: 0,
            by_lease: 0,
            on_leader: 0,
        };
        stage.say(&Happening::Phase("calm".to_owned()));
        Ok(stage)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.world.now_ms()
    }

    /// The newest leader, if it still claims to lead.
    pub(crate) fn leader(&self) -> Option<u64> {
        let (id, _) = self.world.leader()?;
        self.world.leads(id).then_some(id)
    }

    /// Writes an event down.
    pub(crate) fn record(&mut self, event: Event) {
        let is_answered = event.kind == quorate_checkers::history::Kind::Ok;
        self.answered += u64::from(is_answered);
        self.by_lease += u64::from(is_answered && event.level == Some(Level::Lease));
        self.recorder.record(event).expect("memory can be written");
    }

    pub(crate) fn say(&mut self, happening: &Happening) {
        self.record(happening.event());
    }

    /// A number that no process had.
    pub(crate) fn process(&mut self) -> i64 {
        self.next_process += 1;
        self.next_process - 1
    }

    /// Records the beginning of a fault, and returns its id.
    pub(crate) fn install(&mut self, fault: &str, nodes: &[u64]) -> u64 {
        self.next_step += 1;
        let id = self.next_step;
        let step = self.step(id, nodes);
        self.on_leader += u64::from(step.on_leader);
        self.say(&Happening::Install(fault.to_owned(), step));
        id
    }

    /// Records the end of a fault.
    pub(crate) fn healed(&mut self, fault: &str, id: u64, nodes: &[u64]) {
        self.say(&Happening::Heal(fault.to_owned(), self.step(id, nodes)));
    }

    fn step(&self, id: u64, nodes: &[u64]) -> Step {
        Step {
            id,
            nodes: nodes.to_vec(),
            on_leader: nodes.iter().any(|node| self.world.leads(*node)),
            outcome: Done::Installed,
            reason: None,
        }
    }

    /// Lets a tick pass, and lets the clients work.
    pub(crate) fn tick(&mut self) -> Result<(), String> {
        self.world.tick()?;
        self.now_ns.store(self.now_ms() * MS, Ordering::Relaxed);
        if self.world.leader() != self.led {
            self.led = self.world.leader();
            self.leaders += 1;
            if let Some((node, term)) = self.led {
                self.say(&Happening::Leader { node, term });
            }
        }
        let mut clients = std::mem::take(&mut self.clients);
        clients.iter_mut().for_each(|client| client.look(self));
        self.clients = clients;
        self.observers.look(&self.world);
        Ok(())
    }

    /// Advances the simulation by `ms` milliseconds.
    pub(crate) fn pass(&mut self, ms: u64) -> Result<(), String> {
        self.until(ms, |_| false).map(drop)
    }

    /// Ticks until `holds` is true. Returns false after `ms`.
    pub(crate) fn until(
        &mut self,
        ms: u64,
        holds: impl Fn(&Stage) -> bool,
    ) -> Result<bool, String> {
        let end_ms = self.now_ms() + ms;
        while self.now_ms() < end_ms {
            if holds(self) {
                return Ok(true);
            }
            self.tick()?;
        }
        Ok(holds(self))
    }

    /// Blocks or heals both directions between two nodes.
    pub(crate) fn set_partitioned(&mut self, a: u64, b: u64, is_partitioned: bool) {
        self.world.set_cut(a, b, is_partitioned);
        self.world.set_cut(b, a, is_partitioned);
    }

    /// Heals all faults.
    pub(crate) fn heal(&mut self) -> Result<(), String> {
        self.say(&Happening::Phase("heal".to_owned()));
        let ids = self.world.ids();
        for a in &ids {
            for b in ids.iter().filter(|b| *b != a) {
                self.world.set_way(*a, *b, Way::default());
            }
        }
        for id in ids {
            if !self.world.is_up(id) {
                self.world.start(id)?;
            }
            self.world.set_speeds(id, Speed::Normal, Speed::Normal);
            self.world.set_port_closed(id, false);
            self.world.set_pauses(id, 0);
        }
        Ok(())
    }

    /// The final phase: clients stop, every key is written and read at every level, and all members
    /// must agree.
    pub(crate) fn finish(&mut self) -> Result<(), String> {
        self.clients.iter_mut().for_each(Client::stop);
        self.observers.stop();
        let late = || format!("no progress {HEALED_WITHIN_MS} ms after all was healed");
        if !self.until(HEALED_WITHIN_MS, |stage| {
            stage.clients.iter().all(Client::is_idle)
        })? {
            return Err(format!("{}: clients wait", late()));
        }
        self.clients.clear();
        self.say(&Happening::Phase("final".to_owned()));
        for key in self.keys.clone() {
            let value = self.next_value;
            self.next_value += 1;
            let calls = [(Call::Write(value), None)];
            let reads = Level::ALL.map(|level| (Call::Read, Some(level)));
            for (call, level) in calls.into_iter().chain(reads) {
                let planned = Planned::new(&key, call, level);
                self.at_last(&planned)
                    .map_err(|why| format!("{}: {why}", late()))?;
            }
        }
        let agree = |stage: &Stage| {
            let ids = stage.world.members();
            let all: BTreeSet<_> = ids.iter().map(|id| stage.world.applied(*id)).collect();
            all.len() == 1
        };
        match self.until(HEALED_WITHIN_MS, agree)? {
            true => Ok(()),
            false => Err(format!("{}: nodes differ", late())),
        }
    }

    /// Repeats an operation with new clients until it gets a response.
    fn at_last(&mut self, planned: &Planned) -> Result<(), String> {
        let until = self.now_ms() + HEALED_WITHIN_MS;
        while self.now_ms() < until {
            let mut planned = planned.clone();
            if let Call::Write(value) = &mut planned.call {
                *value = self.next_value;
                self.next_value += 1;
            }
            let node = self.world.leader().map_or(1, |(node, _)| node);
            let mut client = Client::new(self, Some(node), false);
            client.begin(self, planned);
            while !client.is_idle() {
                self.tick()?;
                client.look(self);
            }
            if client.was_answered() {
                return Ok(());
            }
        }
        Err(format!("{:?} was not answered", planned.call))
    }

    /// Judges the run. `outcome` is an error that ended it early.
    pub(crate) fn played(self, outcome: Result<(), String>, is_set: bool) -> Played {
        let mut red: Vec<String> = outcome.err().into_iter().collect();
        let simulated_ms = self.now_ms();
        let trace = self.world.trace();
        let (mut logs, mut finals) = (BTreeMap::new(), Vec::new());
        let ids = self.world.members();
        // An unfinished run has no further results.
        let ended = if red.is_empty() { &ids[..] } else { &[] };
        for id in ended {
            let (applied, digest) = self.world.applied(*id).unwrap_or_default();
            finals.push(FinalState {
                node: *id,
                applied,
                digest: hex::encode(digest),
                first: 0,
                resumed_at: 0,
                seals: 0,
                marks: Vec::new(),
            });
            let exported = self.world.export(*id);
            match exported.and_then(|text| export::translate(&text).map_err(|e| format!("{e:#}"))) {
                Ok(text) => drop(logs.insert(*id, text)),
                Err(why) => red.push(format!("applied log of node {id}: {why}")),
            }
        }
        let history = self.recorder.finish().expect("memory can be written");
        let plan = Plan {
            format: 1,
            seed: self.seed,
            workload: "register".to_owned(),
            nodes: ids,
            expect: Expect::default(),
            ..Plan::default()
        };
        let files = Files {
            plan,
            history: String::from_utf8(history).expect("JSON is text"),
            logs,
            finals,
            output: BTreeMap::new(),
            sights: self.observers.sights,
        };
        if red.is_empty() {
            red = judge(&files);
            red.extend(self.extremes.check().err());
        }
        Played {
            files,
            red,
            extremes: self.extremes,
            answered: self.answered,
            by_lease: self.by_lease,
            on_leader: self.on_leader,
            simulated_ms,
            is_set,
            trace,
        }
    }
}

/// The complaints of the checkers.
fn judge(files: &Files) -> Vec<String> {
    let judged = checkers::judge(&files.evidence(), &Limits::default()).into_iter();
    let complaint = |judgement: Judgement| {
        let what = match judgement.verdict {
            Verdict::Valid { .. } => return None,
            Verdict::Violated { facts, .. } => facts.into_iter().next()?.what,
            Verdict::Unknown { reason } => format!("not decided: {reason}"),
        };
        Some(format!("{}: {what}", judgement.promise))
    };
    judged.filter_map(complaint).collect()
}

/// A level as consensus knows it.
pub(crate) fn asked(level: Level) -> ReadLevel {
    match level {
        Level::Leader => ReadLevel::Leader,
        Level::Lease => ReadLevel::Lease,
        Level::Follower => ReadLevel::Follower,
    }
}

/// A level as the history knows it.
pub(crate) fn reached(level: ReadLevel) -> Level {
    match level {
        ReadLevel::Leader => Level::Leader,
        ReadLevel::Lease => Level::Lease,
        ReadLevel::Follower => Level::Follower,
    }
}
