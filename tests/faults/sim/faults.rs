//! The faults of a simulated cluster that last for a while.

use std::collections::{BTreeMap, BTreeSet};

use quorate_raft::sim::{Speed, Way, World};

use super::stage::Stage;

/// A fault that is in force.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// The process is killed; healed, it is started again.
    Kill(u64),
    /// The power of these machines fails at once.
    Power(Vec<u64>),
    /// These directions fail, each with the sender first.
    Links(Vec<(u64, u64)>, Link),
    /// The speed of the disks with the logs of these nodes.
    Log(Vec<u64>, Speed),
    /// The speed of the disk with its state.
    State(u64, Speed),
    /// Its client port refuses connections.
    ClosedPort(u64),
    /// These processes are paused again and again, each time for up to this many milliseconds.
    Pauses(Vec<u64>, u64),
}

/// A fault of the path from one node to another.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Link {
    Cut,
    /// A firewall ends the connections, and refuses new ones.
    Rejected,
    /// Messages take up to this many milliseconds.
    Late(u64),
    /// Messages take between these two numbers of milliseconds.
    Distant(u64, u64),
    /// A new connection takes this many milliseconds longer.
    SlowHandshake(u64),
    /// Each connection carries this many bytes per second.
    Narrow(u64),
    LosesLargePackets,
}

impl Fault {
    /// Returns a fault of both directions between node `id` and each of the `others`.
    pub(crate) fn around(id: u64, others: &[u64], link: Link) -> Fault {
        let others = others.iter().filter(|other| **other != id);
        let ways = others.flat_map(|other| [(id, *other), (*other, id)]);
        Fault::Links(ways.collect(), link)
    }

    /// Returns a fault of all directions among `nodes`.
    pub(crate) fn among(nodes: &[u64], link: Link) -> Fault {
        let pairs = nodes
            .iter()
            .flat_map(|from| nodes.iter().map(|to| (*from, *to)));
        Fault::Links(pairs.filter(|(from, to)| from != to).collect(), link)
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Fault::Kill(_) => "kill",
            Fault::Power(_) => "power",
            Fault::Links(_, Link::Cut | Link::Rejected) => "partition",
            Fault::Links(
                _,
                Link::Late(_) | Link::Distant(..) | Link::SlowHandshake(_) | Link::Narrow(_),
            ) => "slow",
            Fault::Links(_, Link::LosesLargePackets) => "large-packets",
            Fault::Log(..) | Fault::State(..) => "disk",
            Fault::ClosedPort(_) => "closed-port",
            Fault::Pauses(..) => "pause",
        }
    }

    pub(crate) fn nodes(&self) -> Vec<u64> {
        match self {
            Fault::Kill(id) | Fault::State(id, _) | Fault::ClosedPort(id) => vec![*id],
            Fault::Power(ids) | Fault::Log(ids, _) | Fault::Pauses(ids, _) => ids.clone(),
            Fault::Links(ways, _) => {
                let senders: BTreeSet<u64> = ways.iter().map(|(from, _)| *from).collect();
                senders.into_iter().collect()
            }
        }
    }

    /// Returns the part of this fault that remains if the nodes `healed` and the links among them work.
    pub(crate) fn outside(mut self, healed: &BTreeSet<u64>) -> Option<Fault> {
        match &mut self {
            Fault::Kill(id) | Fault::State(id, _) | Fault::ClosedPort(id) => {
                return (!healed.contains(id)).then_some(self);
            }
            Fault::Power(ids) | Fault::Log(ids, _) | Fault::Pauses(ids, _) => {
                ids.retain(|id| !healed.contains(id));
            }
            Fault::Links(ways, _) => {
                ways.retain(|(from, to)| !(healed.contains(from) && healed.contains(to)));
            }
        }
        (!self.nodes().is_empty()).then_some(self)
    }
}

/// Gives the `world` exactly these `faults`. Faults can overlap, so none can be ended by itself.
pub(crate) fn enforce(world: &mut World, faults: &[&Fault]) -> Result<(), String> {
    let ids = world.ids();
    let mut ways = BTreeMap::<(u64, u64), Way>::new();
    for fault in faults {
        let Fault::Links(directions, link) = fault else {
            continue;
        };
        for direction in directions {
            let way = ways.entry(*direction).or_default();
            match *link {
                Link::Cut => way.is_partitioned = true,
                Link::Rejected => way.is_rejected = true,
                Link::Late(ms) => way.latency_us = (1_000, ms * 1_000),
                Link::Distant(low, high) => way.latency_us = (low * 1_000, high * 1_000),
                Link::SlowHandshake(ms) => way.handshake_ms = ms,
                Link::Narrow(rate) => way.rate = Some(rate),
                Link::LosesLargePackets => way.loses_large_packets = true,
            }
        }
    }
    for &id in &ids {
        for &to in ids.iter().filter(|to| **to != id) {
            world.set_way(id, to, ways.get(&(id, to)).copied().unwrap_or_default());
        }
        enforce_on(world, id, faults)?;
    }
    Ok(())
}

fn enforce_on(world: &mut World, id: u64, faults: &[&Fault]) -> Result<(), String> {
    let (mut log, mut state) = (Speed::Normal, Speed::Normal);
    let (mut is_down, mut is_closed, mut pause_ms) = (false, false, 0);
    for fault in faults.iter().filter(|fault| fault.nodes().contains(&id)) {
        match fault {
            Fault::Kill(_) => {
                is_down = true;
                world.kill(id);
            }
            Fault::Power(_) => {
                is_down = true;
                world.cut_power(id);
            }
            Fault::Log(_, speed) => log = log.max(*speed),
            Fault::State(_, speed) => state = state.max(*speed),
            Fault::ClosedPort(_) => is_closed = true,
            Fault::Pauses(_, ms) => pause_ms = pause_ms.max(*ms),
            Fault::Links(..) => {}
        }
    }
    world.set_speeds(id, log, state);
    world.set_port_closed(id, is_closed);
    world.set_pauses(id, pause_ms);
    if !is_down && !world.is_up(id) {
        world.start(id)?;
    }
    Ok(())
}

/// Draws two of the nodes `ids`. The first one is often the leader.
pub(crate) fn target(stage: &mut Stage, ids: &[u64]) -> (u64, u64) {
    let anyone = *stage.random.pick(ids);
    let leader = stage.leader().filter(|_| stage.random.percent(50));
    let target = leader.unwrap_or(anyone);
    let others: Vec<u64> = ids.iter().copied().filter(|id| *id != target).collect();
    (target, *stage.random.pick(&others))
}
