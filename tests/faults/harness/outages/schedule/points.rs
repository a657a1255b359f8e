//! Crash points: nodes that are started so that they end between two steps that make something durable, or sleep there.
//!
//! Each point is tried with a crash and with a sleep before any is repeated. The seed determines
//! the order, and the pass at which a point triggers. A node that does not reach its point in time
//! is killed, and the point is tried again. A point that no node has reached yet gets ever more
//! time, so that the verdict does not depend on the speed of the machine. Where possible, half of
//! the crashes also cut the power. A point without both a crash and a sleep in the whole run is a
//! finding.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::Context as _;
use quorate_machine::mutants::CRASH_POINTS;
use quorate_test_support::http;
use quorate_test_support::random::Random;

use crate::nodes::Nodes;
use crate::outages::schedule::{HUNG, LOOK, Schedule};
use crate::outages::{Finding, Outage};
use crate::{PATIENCE, finish};

/// How long an armed node usually may take to come to its point.
const ARMED: Duration = Duration::from_secs(8);
/// How long the others usually may take to purge the missing entries of a node.
const AWAY: Duration = Duration::from_secs(15);
/// Times that a trap is tried in a turn.
const TRIES: u32 = 3;
/// Further tries for a trap that no node has reached yet. Each lasts twice as long as the last.
const EXTRA_TRIES: u32 = 4;

/// A crash point, and the action there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Trap {
    /// Where it strikes.
    pub(super) point: &'static str,
    /// Whether the node sleeps there, and does not end.
    is_sleep: bool,
}

/// The conditions of one try of a trap.
#[derive(Clone, Copy, Debug)]
struct Try {
    /// The pass of the point at which the trap triggers.
    pass: u64,
    /// How long a node may take to get there.
    limit: Duration,
}

impl Try {
    /// Returns the try that follows `misses` tries in vain.
    fn after(misses: u32, point: &str, random: &mut Random) -> Try {
        match misses.checked_sub(TRIES) {
            None => Try {
                pass: 1 + random.below(passes_max(point)),
                limit: ARMED,
            },
            // No time is enough for a later pass that never comes, such as a second vote.
            Some(extra) => Try {
                pass: 1,
                limit: ARMED * 2_u32.pow(extra + 1),
            },
        }
    }
}

/// The result of each point.
#[derive(Debug, Default)]
pub(super) struct Points {
    counts: BTreeMap<&'static str, Count>,
    /// Traps that have their turn before any is tried again, each with its tries in vain.
    turn: Vec<(Trap, u32)>,
    /// Turns begun.
    turns: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Count {
    /// Nodes that were armed with it.
    armed: u64,
    /// Nodes that ended there.
    ended: u64,
    /// Nodes that slept there.
    slept: u64,
    /// Of these, nodes that ended while they slept, since their disk seemed to hang.
    hung: u64,
    /// Of those that ended, nodes that lost their power too.
    cut: u64,
}

impl Points {
    /// The next trap, at one of the points that a running node passes.
    pub(super) fn next(&mut self, random: &mut Random) -> Trap {
        if self.turn.is_empty() {
            self.turns += 1;
            let later = traps().filter(|trap| !is_first_only(trap.point));
            self.turn = later.map(|trap| (trap, 0)).collect();
        }
        let at = usize::try_from(random.below(self.turn.len() as u64)).expect("below a length");
        self.turn[at].0
    }

    /// Restarts these nodes armed with `trap`. Returns how many reached it, and kills the others.
    pub(super) fn strike(
        &mut self,
        random: &mut Random,
        nodes: &mut Nodes,
        chosen: &[u64],
        trap: Trap,
    ) -> anyhow::Result<u64> {
        let point = trap.point;
        let place = self.turn.iter().position(|(waiting, _)| *waiting == trap);
        let place = place.context("a trap out of its turn")?;
        let (_, misses) = self.turn[place];
        let this_try = Try::after(misses, point, random);
        chosen.iter().try_for_each(|id| nodes.kill(*id))?;
        if let (true, [id]) = (is_of_return(point), chosen) {
            let lacks = nodes.last_index().unwrap_or(0) + 1;
            let gone = Instant::now();
            while !nodes.all_purged(*id, lacks) && gone.elapsed() < AWAY.max(this_try.limit) {
                thread::sleep(Duration::from_millis(50));
            }
        }
        let met = self.spring(random, nodes, chosen, trap, this_try)?;
        let extra_tries = if self.met(trap) == 0 { EXTRA_TRIES } else { 0 };
        if met == 0 && misses + 1 < TRIES + extra_tries {
            self.turn[place] = (trap, misses + 1);
        } else {
            self.turn.remove(place);
        }
        Ok(met)
    }

    /// Starts nodes whose trap triggers at the given pass. Returns how many reached it, and kills
    /// the others.
    fn spring(
        &mut self,
        random: &mut Random,
        nodes: &mut Nodes,
        chosen: &[u64],
        trap: Trap,
        Try { pass, limit }: Try,
    ) -> anyhow::Result<u64> {
        let named = format!("{}={pass}", trap.point);
        let slept = if trap.is_sleep {
            play(random, nodes, chosen, &named, limit)?
        } else {
            chosen
                .iter()
                .try_for_each(|id| nodes.start_armed(*id, &named, &[]))?;
            wait_ended(nodes, chosen, limit)?;
            Vec::new()
        };
        let is_down = |id: &u64| !nodes.is_running(*id);
        let ended: Vec<u64> = chosen.iter().copied().filter(is_down).collect();
        for id in chosen {
            if nodes.is_running(*id) && !slept.contains(id) {
                nodes.kill(*id)?;
            }
        }
        let is_cut = random.percent(50) && lose_power(nodes, &ended)?;
        let count = self.counts.entry(trap.point).or_default();
        let ended = ended.len() as u64;
        count.armed += chosen.len() as u64;
        count.cut += if is_cut { ended } else { 0 };
        count.slept += slept.len() as u64;
        match trap.is_sleep {
            true => count.hung += ended,
            false => count.ended += ended,
        }
        Ok(if trap.is_sleep {
            slept.len() as u64
        } else {
            ended
        })
    }

    /// Whether every point has had its turn once.
    pub(super) fn is_once_through(&self) -> bool {
        self.turns > 0 && self.turn.is_empty() || self.turns > 1
    }

    /// Traps that no node reached.
    pub(super) fn missing(&self) -> Vec<Finding> {
        let missing = traps().filter(|trap| self.met(*trap) == 0);
        missing
            .map(|Trap { point, is_sleep }| {
                let done = if is_sleep { "slept" } else { "ended" };
                let armed = self.counts.get(point).map_or(0, |count| count.armed);
                let what = format!("no node {done} at {point}; {armed} were armed with it");
                Finding::new("coverage", what)
            })
            .collect()
    }

    /// How many nodes came to it.
    fn met(&self, trap: Trap) -> u64 {
        let count = self.counts.get(trap.point).copied().unwrap_or_default();
        if trap.is_sleep {
            count.slept
        } else {
            count.ended
        }
    }

    /// A description for the last line of the run. It is empty without such outages.
    pub(super) fn in_words(&self) -> String {
        let sum = |of: fn(&Count) -> u64| self.counts.values().map(of).sum::<u64>();
        match traps().map(|trap| self.met(trap)).min() {
            Some(least) if self.turns > 0 => format!(
                ", {} of them asleep there, of which {} ended for a disk that hangs, {} without power; {} points, at each of which at \
                 least {least} ended and {least} slept",
                sum(|count| count.slept),
                sum(|count| count.hung),
                sum(|count| count.cut),
                CRASH_POINTS.len()
            ),
            _ => String::new(),
        }
    }
}

impl Schedule {
    /// Tests the points before the first cluster is formed: a node ends or sleeps while it makes its directory, and then serves from it.
    pub(in super::super) fn begin(&mut self, nodes: &mut Nodes) -> anyhow::Result<()> {
        if self.outage != Outage::Point || self.hits > 0 {
            return Ok(());
        }
        let node = *nodes.ids().last().context("a cluster without nodes")?;
        let rounds = (self.aim.hits / CRASH_POINTS.len() as u64 / 2).max(1);
        // Every first start passes these points, so only a hang reaches the limit.
        let first_pass = Try {
            pass: 1,
            limit: PATIENCE,
        };
        for _ in 0..rounds {
            for trap in traps().filter(|trap| is_first(trap.point)) {
                let random = &mut self.random;
                let met = self
                    .points
                    .spring(random, nodes, &[node], trap, first_pass)?;
                anyhow::ensure!(met == 1, "node {node} does not come to {trap:?}");
                self.hits += 1;
                if !nodes.is_running(node) {
                    nodes.start(node)?;
                }
                wait_serving(nodes, node).with_context(|| format!("after {trap:?}"))?;
                nodes.kill(node)?;
                fs::remove_dir_all(nodes.data_dir(node))?;
            }
        }
        Ok(())
    }
}

/// Everything that a node can be armed with.
fn traps() -> impl Iterator<Item = Trap> {
    let points = CRASH_POINTS.iter().map(|(point, _)| *point);
    points.flat_map(|point| [false, true].map(|is_sleep| Trap { point, is_sleep }))
}

/// Returns the latest pass at which a point may trigger.
fn passes_max(point: &str) -> u64 {
    if point.starts_with("log:") {
        // Every write passes these points.
        200
    } else if point.starts_with("filter:") || (is_of_return(point) && point != "staging:file") {
        // A returning node rarely builds a second filter or installs a second snapshot, so the harness would wait in vain.
        1
    } else {
        2
    }
}

/// Points that a node passes when it makes its directory.
fn is_first(point: &str) -> bool {
    is_first_only(point) || point.starts_with("current:")
}

/// Points that it passes only then.
fn is_first_only(point: &str) -> bool {
    point.starts_with("identity:")
}

/// Returns true for points that a node passes only when it receives a snapshot.
pub(super) fn is_of_return(point: &str) -> bool {
    ["staging:", "install:", "current:"]
        .iter()
        .any(|of| point.starts_with(of))
}

/// Waits until armed nodes have ended, or should have.
fn wait_ended(nodes: &mut Nodes, armed: &[u64], limit: Duration) -> anyhow::Result<()> {
    let start = Instant::now();
    while armed.iter().any(|id| nodes.is_running(*id)) && start.elapsed() < limit {
        thread::sleep(LOOK);
        let dead = nodes.look_for_dead()?;
        anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
    }
    Ok(())
}

/// Cuts and restores the power of nodes that have ended. Nothing was synced since, so this equals a
/// power cut at the crash point. Returns false if the disks do not support it.
fn lose_power(nodes: &mut Nodes, ended: &[u64]) -> anyhow::Result<bool> {
    if ended.is_empty() || !nodes.has_disks() {
        return Ok(false);
    }
    nodes.cut_power(ended)?;
    ended.iter().try_for_each(|id| nodes.restore_power(*id))?;
    Ok(true)
}

/// Waits until all nodes are running and ready.
pub(super) fn wait_ready(nodes: &mut Nodes) -> anyhow::Result<()> {
    let ready = finish::wait_ready(nodes);
    let dead = nodes.look_for_dead()?;
    anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
    ready
}

/// Waits until a node that belongs to no cluster serves.
fn wait_serving(nodes: &mut Nodes, node: u64) -> anyhow::Result<()> {
    let start = Instant::now();
    let ask = |nodes: &Nodes| http::ask(nodes.addr(node), "GET", "/livez", "", LOOK * 100);
    while ask(nodes).is_err() {
        let dead = nodes.look_for_dead()?;
        let waited = start.elapsed();
        anyhow::ensure!(
            dead.is_empty() && waited < PATIENCE,
            "node {node} does not serve after {waited:?}"
        );
        thread::sleep(LOOK);
    }
    Ok(())
}

// A sleep at a crash point imitates a slow disk. It is shorter than a lease, longer than one, or
// longer than a node waits for its disk. The node must continue, unless it reports that its log
// hangs and ends.

/// How long they sleep, in percent of the lease.
const LENGTHS: [u32; 4] = [50, 90, 110, 150];
/// How long a node waits for its disk if it is to sleep for longer than that. Other nodes keep the
/// default, because the disk of a busy machine can be this slow.
const FLUSH_ABORT: Duration = Duration::from_secs(2);
/// The message of a node before it sleeps.
const ASLEEP: &str = ": asleep for ";
/// The message after that.
const AWAKE: &str = ": awake again";

/// A node that was told to sleep.
struct Sleeper {
    id: u64,
    /// Where in its output it was started.
    from: u64,
}

/// Starts these nodes so that they sleep at a point, and waits until they are awake. Returns those
/// that fell asleep within `limit`.
fn play(
    random: &mut Random,
    nodes: &mut Nodes,
    chosen: &[u64],
    point: &str,
    limit: Duration,
) -> anyhow::Result<Vec<u64>> {
    let (length, flag) = if random.percent(20) {
        let flag = format!("--flush-abort={}ms", FLUSH_ABORT.as_millis());
        (FLUSH_ABORT * 3 / 2, Some(flag))
    } else {
        let percent = *random.pick(&LENGTHS);
        (nodes.pace().election_max * percent / 100, None)
    };
    let trap = format!("{point},sleep={}ms", length.as_millis());
    let mut sleepers = Vec::new();
    for id in chosen {
        let from = fs::metadata(nodes.log(*id)).map_or(0, |output| output.len());
        nodes.start_armed(*id, &trap, flag.as_slice())?;
        sleepers.push(Sleeper { id: *id, from });
    }
    let mut slept = Vec::new();
    let start = Instant::now();
    while !sleepers.is_empty() {
        thread::sleep(LOOK * 10);
        let dead = nodes.look_for_dead()?;
        anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
        let mut left = Vec::new();
        for sleeper in sleepers {
            let id = sleeper.id;
            match sleeper.look(nodes)? {
                Some(true) => slept.push(id),
                Some(false) if start.elapsed() > limit => {}
                None if start.elapsed() > limit + length + PATIENCE => {
                    anyhow::bail!("node {id} was to sleep at {point} for {length:?}, and sleeps on")
                }
                _ => left.push(sleeper),
            }
        }
        sleepers = left;
    }
    Ok(slept)
}

impl Sleeper {
    /// Returns `None` while the node sleeps at its crash point. Returns true after the sleep, and false if it has not begun.
    fn look(&self, nodes: &mut Nodes) -> anyhow::Result<Option<bool>> {
        // First, because a node that has ended prints nothing more.
        let is_running = nodes.is_running(self.id);
        let output = nodes.printed_since(self.id, self.from)?;
        let has_slept = output.contains(ASLEEP);
        if !is_running {
            anyhow::ensure!(
                has_slept && output.contains(HUNG),
                "node {} ended, though it was only to sleep",
                self.id
            );
            return Ok(Some(true));
        }
        if output.contains(AWAKE) {
            nodes.disarm(self.id);
            return Ok(Some(true));
        }
        Ok((!has_slept).then_some(false))
    }
}
