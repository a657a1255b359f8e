//! The cluster of a scenario. It is healthy and idle when a try begins.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_test_support::http::{self, LazyConnection};
use quorate_test_support::random::Random;

use super::probe::{Probe, Target};
use crate::PATIENCE;
use crate::nodes::Nodes;
use crate::{finish, net};

/// A cluster with the steps that scenarios share.
pub(crate) struct Stage {
    /// The cluster.
    pub(crate) nodes: Nodes,
    /// The source of all random choices.
    pub(crate) random: Random,
    /// The delay of the network between two nodes and back.
    pub(crate) round_trip: Duration,
    keys: u64,
}

impl Stage {
    /// On a cluster that was formed.
    pub(crate) fn new(nodes: Nodes, random: Random, round_trip: Duration) -> Stage {
        Stage {
            nodes,
            random,
            round_trip,
            keys: 0,
        }
    }

    /// The lease of the nodes, which is also the longest time to an election.
    pub(crate) fn lease(&self) -> Duration {
        self.nodes.pace().election_max
    }

    /// That part of the lease, in percent.
    pub(crate) fn part(&self, percent: u32) -> Duration {
        self.lease() * percent / 100
    }

    /// Returns a random duration below this one.
    pub(crate) fn chance(&mut self, below: Duration) -> Duration {
        let most = u64::try_from(below.as_micros()).unwrap_or(u64::MAX);
        Duration::from_micros(self.random.below(most.max(1)))
    }

    /// The leader, and the others in a random order.
    pub(crate) fn cast(&mut self) -> anyhow::Result<(u64, Vec<u64>)> {
        let start = Instant::now();
        let leader = loop {
            if let Some((leader, _)) = self.nodes.leader() {
                break leader;
            }
            anyhow::ensure!(start.elapsed() < PATIENCE, "nobody leads");
            thread::sleep(Duration::from_millis(20));
        };
        let mut others: Vec<u64> = self.nodes.ids();
        others.retain(|id| *id != leader);
        if self.random.percent(50) {
            others.reverse();
        }
        Ok((leader, others))
    }

    /// Returns a node with its client address.
    pub(crate) fn target(&self, id: u64) -> Target {
        (id, self.nodes.addr(id))
    }

    /// A probe whose first value every node has applied.
    pub(crate) fn probe(&mut self, leader: u64) -> anyhow::Result<Probe> {
        self.keys += 1;
        let probe = Probe::new(format!("p{}", self.keys), self.round_trip);
        let mut connection = LazyConnection::default();
        let start = Instant::now();
        let index = loop {
            match probe.write(self.target(leader), &mut connection) {
                Some(index) => break index,
                None => anyhow::ensure!(start.elapsed() < PATIENCE, "the first write fails"),
            }
        };
        finish::wait_applied(&self.nodes, index)?;
        Ok(probe)
    }

    /// Blocks both directions between each pair.
    pub(crate) fn partition(&self, pairs: &[(u64, u64)]) {
        let ways: Vec<_> = pairs
            .iter()
            .flat_map(|(a, b)| [(*a, *b), (*b, *a)])
            .collect();
        self.partition_one_way(&ways);
    }

    /// Blocks single directions, each with the sender first.
    pub(crate) fn partition_one_way(&self, ways: &[(u64, u64)]) {
        let partition = |quality: &mut net::Quality| quality.partitioned = true;
        let changed = self.nodes.net.change(ways, partition);
        changed.expect("proxies take every change");
    }

    /// Waits until these nodes serve again. Returns the time since `since`.
    pub(crate) fn back(&self, ids: &[u64], since: Instant) -> anyhow::Result<Duration> {
        let glance = Duration::from_millis(100);
        let serves =
            |id: &u64| http::ask(self.nodes.addr(*id), "GET", "/livez", "", glance).is_ok();
        while !ids.iter().all(serves) {
            let waited = since.elapsed();
            anyhow::ensure!(waited < PATIENCE, "nodes {ids:?} are not back");
            thread::sleep(Duration::from_millis(2));
        }
        Ok(since.elapsed())
    }

    /// Heals everything. Held bytes are lost, and stopped nodes go on.
    pub(crate) fn heal(&mut self) -> anyhow::Result<()> {
        let ids = self.nodes.ids();
        let ways: Vec<_> = ids
            .iter()
            .flat_map(|a| ids.iter().map(move |b| (*a, *b)))
            .collect();
        self.nodes.net.heal(&ways, true)?;
        finish::heal(&mut self.nodes).context("after a try")?;
        Ok(())
    }
}
