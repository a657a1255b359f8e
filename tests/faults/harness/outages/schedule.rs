//! Outages of nodes. The seed determines the nodes, the length of each outage, and the time until the next one.

mod points;

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_checkers::statistics::Quantiles;
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use super::load::Load;
use super::{Aim, Finding, Outage, audit};
use crate::PATIENCE;
use crate::nodes::Nodes;

/// How long a node that was started again is watched, whether it ends once more.
const LOOP: Duration = Duration::from_secs(2);
/// The transfers after which the crash points continue on a new cluster. The load goes on while a node approaches its point. In one
/// cluster, starts and snapshots would therefore take ever longer, until no node reaches its point in time.
const CLUSTER_TRANSFERS: u64 = 200_000;
/// The poll interval.
const LOOK: Duration = Duration::from_millis(2);
/// The message of a node that ends because its log seems to hang.
const HUNG: &str = "cannot go on: the disk of the log has not finished a write for ";

/// Causes the outages and counts them.
pub(super) struct Schedule {
    outage: Outage,
    random: Random,
    aim: Aim,
    /// Nodes hit.
    hits: u64,
    /// Times that one, some, and all nodes were hit at once.
    sizes: [u64; 3],
    /// Times that the leader was among them.
    on_leader: u64,
    /// From the last start to the next acknowledgement, in nanoseconds.
    gaps: Vec<u64>,
    findings: Vec<Finding>,
    /// Nodes that ended because their disk was full.
    ended: u64,
    points: points::Points,
}

impl Schedule {
    pub(super) fn new(outage: Outage, seed: u64, aim: Aim) -> Schedule {
        Schedule {
            outage,
            random: Random::new(seed),
            aim,
            hits: 0,
            sizes: [0; 3],
            on_leader: 0,
            gaps: Vec::new(),
            findings: Vec::new(),
            ended: 0,
            points: points::Points::default(),
        }
    }

    /// Returns a summary for the report.
    pub(super) fn told(&self) -> Value {
        let [one, some, all] = self.sizes;
        let done = match self.outage {
            Outage::Kill => "killed",
            Outage::PowerCut => "without power",
            Outage::Fill => "with a full disk",
            Outage::Point => "at crash points",
        };
        let gaps = Quantiles::of(self.gaps.iter().copied());
        json!({
            "hits": self.hits, "one": one, "majority": some, "all": all, "on_leader": self.on_leader, "ended": self.ended,
        "first_ack_after_return_ms": gaps,
            "told": format!(
                "{} nodes {done}{} ({one} times one, {some} a majority, {all} all; {} times the leader too), back to acknowledging \
                 after {:.0} ms (median; {:.0} at most)",
                self.hits, self.points.in_words(), self.on_leader, gaps.p50, gaps.max
            ),
        })
    }

    /// Goes on until enough nodes were hit and enough was acknowledged, or until a new cluster is due. Earlier clusters have
    /// acknowledged `acked_before` transfers.
    pub(super) fn play(
        &mut self,
        nodes: &mut Nodes,
        load: &Load,
        acked_before: u64,
        say: &impl Fn(&str),
    ) -> anyhow::Result<()> {
        let mut said = Instant::now();
        while !self.is_done() {
            if self.outage == Outage::Point && load.acked() >= CLUSTER_TRANSFERS {
                return Ok(());
            }
            // The load keeps pace with the outages, so that it meets all of them.
            let due = self.aim.transfers * self.hits.min(self.aim.hits) / self.aim.hits.max(1);
            wait(load, due.saturating_sub(acked_before))?;
            thread::sleep(Duration::from_millis(self.random.below(250)));
            if !load.findings().is_empty() || !self.findings.is_empty() {
                return Ok(());
            }
            self.hit(nodes, load)
                .with_context(|| format!("after {} nodes were hit", self.hits))?;
            if said.elapsed() > Duration::from_secs(30) {
                said = Instant::now();
                say(&format!(
                    "{} of {} hits, {} transfers",
                    self.hits,
                    self.aim.hits,
                    acked_before + load.acked()
                ));
            }
        }
        wait(load, self.aim.transfers.saturating_sub(acked_before))
    }

    /// Whether enough nodes were hit, and every crash point has had its turn if they are tested.
    pub(super) fn is_done(&self) -> bool {
        self.hits >= self.aim.hits
            && (self.outage != Outage::Point || self.points.is_once_through())
    }

    /// Causes one outage, and brings all nodes back.
    fn hit(&mut self, nodes: &mut Nodes, load: &Load) -> anyhow::Result<()> {
        let dead = nodes.look_for_dead()?;
        anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
        let trap = (self.outage == Outage::Point).then(|| self.points.next(&mut self.random));
        let chosen = self.choose(nodes, trap.map(|trap| trap.point));
        match self.outage {
            Outage::Kill => nodes.kill_together(&chosen)?,
            Outage::PowerCut => nodes.cut_power(&chosen)?,
            Outage::Fill => fill(nodes, &chosen, true)?,
            Outage::Point => {}
        }
        self.hits += match trap {
            Some(trap) => self.points.strike(&mut self.random, nodes, &chosen, trap)?,
            None => chosen.len() as u64,
        };
        let lease = nodes.pace().election_max;
        let away = match self.outage {
            Outage::Kill | Outage::PowerCut | Outage::Point => {
                *self.random.pick(&[0, 0, 10, 60, 130, 250])
            }
            // The nodes need a moment to notice it, and this moment is not under test.
            Outage::Fill => *self.random.pick(&[100, 150, 250, 400]),
        };
        thread::sleep(lease * away / 100);
        if self.outage == Outage::Fill {
            return self.drain(nodes, load, &chosen);
        }
        for id in &chosen {
            // Nodes that slept at a crash point still run.
            if nodes.is_running(*id) {
                continue;
            }
            if self.outage == Outage::PowerCut {
                nodes.restore_power(*id)?;
            }
            nodes.start(*id)?;
        }
        if self.outage == Outage::Point && self.random.percent(80) {
            points::wait_ready(nodes).with_context(|| format!("after {trap:?}"))?;
        }
        self.resume(load)
    }

    /// Usually waits for an acknowledgement. Sometimes it does not, so that the next outage hits a
    /// recovering cluster.
    fn resume(&mut self, load: &Load) -> anyhow::Result<()> {
        if self.random.percent(80) {
            self.wait_for_acknowledgement(load)?;
        }
        Ok(())
    }

    /// Waits until the cluster acknowledges another write, and records the time for the report.
    fn wait_for_acknowledgement(&mut self, load: &Load) -> anyhow::Result<()> {
        let back = Instant::now();
        wait(load, load.acked() + 1)?;
        self.gaps
            .push(u64::try_from(back.elapsed().as_nanos()).unwrap_or(u64::MAX));
        Ok(())
    }

    /// Returns the findings about full disks. A run in which no node noticed them proves nothing.
    pub(super) fn findings(&self, load: &Load) -> Vec<Finding> {
        let mut findings = self.findings.clone();
        let [_, some, all] = self.sizes;
        // A later cluster can still reach a missing point.
        if self.outage == Outage::Point && self.is_done() {
            findings.extend(self.points.missing());
        }
        if self.outage == Outage::Fill && some + all > 0 && load.no_room() == 0 {
            let what = "disks of a majority were full, and no write was refused for it";
            findings.push(Finding::new("unnoticed", what));
        }
        findings
    }

    /// Frees the full disks. Before that, a node may have ended once and must then wait for space,
    /// and all other nodes must serve reads. Afterwards the cluster must resume by itself.
    fn drain(&mut self, nodes: &mut Nodes, load: &Load, chosen: &[u64]) -> anyhow::Result<()> {
        let ended = nodes.revive()?;
        self.ended += ended.len() as u64;
        for id in &ended {
            let output = super::output(nodes, *id);
            if !chosen.contains(id) || !output.contains("No space left on device") {
                let what = format!(
                    "node {id} ended while the disks of {chosen:?} were full, for another reason"
                );
                self.findings.push(Finding::new("crash", what));
            }
        }
        for id in nodes.ids() {
            if ended.contains(&id) {
                continue;
            }
            if let Err(error) = audit::shown(nodes, id) {
                let what = format!(
                    "node {id} served no read while the disks of {chosen:?} were full: {error:#}"
                );
                self.findings.push(Finding::new("reads", what));
            }
        }
        let seen = Instant::now();
        while !ended.is_empty() && seen.elapsed() < LOOP {
            let dead = nodes.look_for_dead()?;
            if !dead.is_empty() {
                let what = format!("nodes {dead:?} end again and again while their disks are full");
                self.findings.push(Finding::new("crash", what));
                return fill(nodes, chosen, false);
            }
            thread::sleep(LOOK);
        }
        fill(nodes, chosen, false)?;
        self.wait_for_acknowledgement(load)
    }

    /// Draws the nodes: one, a majority or all, every second time with the leader.
    fn choose(&mut self, nodes: &Nodes, point: Option<&str>) -> Vec<u64> {
        let mut order = nodes.ids();
        let majority = order.len() / 2 + 1;
        let (size, count) = match self.random.below(10) {
            0..5 => (0, 1),
            5..8 => (1, majority),
            _ => (2, order.len()),
        };
        // An armed node needs running peers, unless every node passes its point.
        let (size, count) = match point {
            Some(point) if size == 2 || points::is_of_return(point) => (0, 1),
            _ => (size, count),
        };
        self.sizes[size] += 1;
        let turn = usize::try_from(self.random.below(order.len() as u64)).unwrap_or(0);
        order.rotate_left(turn);
        let leader = nodes.leader().map(|(leader, _)| leader);
        // A leader that loses its leadership has a vote to write.
        let is_vote = point.is_some_and(|point| point.starts_with("vote:"));
        if (self.random.percent(50) || is_vote)
            && let Some(at) = order.iter().position(|id| Some(*id) == leader)
        {
            order.rotate_left(at);
        }
        order.truncate(count);
        self.on_leader += u64::from(leader.is_some_and(|leader| order.contains(&leader)));
        order
    }
}

/// Fills the disks of these nodes at once, or removes the filling.
fn fill(nodes: &Nodes, chosen: &[u64], full: bool) -> anyhow::Result<()> {
    thread::scope(|scope| {
        let filling = chosen
            .iter()
            .map(|id| scope.spawn(move || nodes.set_full(*id, full)));
        let filling: Vec<_> = filling.collect();
        filling.into_iter().try_for_each(|filling| {
            let filled = filling.join();
            filled.unwrap_or_else(|_| Err(anyhow::anyhow!("a disk was not filled")))
        })
    })
}

/// Waits until so many transfers are acknowledged, or something is found wrong.
fn wait(load: &Load, acked: u64) -> anyhow::Result<()> {
    let (mut last, mut since) = (load.acked(), Instant::now());
    while load.acked() < acked && load.findings().is_empty() {
        if load.acked() > last {
            (last, since) = (load.acked(), Instant::now());
        }
        anyhow::ensure!(
            since.elapsed() < PATIENCE,
            "nothing was acknowledged for {PATIENCE:?}"
        );
        thread::sleep(LOOK);
    }
    Ok(())
}
