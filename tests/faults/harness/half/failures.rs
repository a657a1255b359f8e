//! The ways in which a node fails by half.

use std::time::Duration;

use clap::ValueEnum;

use crate::errors::{Error, Place};
use crate::net::Quality;
use crate::nodes::Nodes;

/// A failure of one node that leaves it running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Failure {
    /// Syncs of its log hang.
    HungDisk,
    /// Syncs of its log hang, and so does its standard error.
    HungOutput,
    /// Each sync of its log takes a second and a half.
    SlowDisk,
    /// Its disk is nearly full.
    LowDisk,
    /// Its disk is full.
    FullDisk,
    /// Large packets from it and to it are lost.
    LargePackets,
    /// Its client port is closed, while its peer port works.
    ClosedPort,
    /// It sends, but receives nothing from other nodes.
    Deaf,
    /// Its packets are late by up to two seconds.
    SlowLink,
}

impl Failure {
    /// Returns the texts with which `quorate status` may name this failure of node `id`.
    pub(super) fn names(self, id: u64) -> Vec<String> {
        let problem = |what| format!("node {id} {what}");
        match self {
            Failure::HungDisk | Failure::HungOutput | Failure::SlowDisk => {
                vec![problem("has a disk that does not finish a write")]
            }
            Failure::LowDisk => vec![problem("has a nearly full disk")],
            Failure::FullDisk => vec![problem("has a full disk")],
            Failure::LargePackets => vec![
                problem("cannot commit its log entries"),
                problem("answers the leader, but acknowledges no log entries"),
            ],
            Failure::ClosedPort => vec![problem("has a client URL that other nodes cannot reach")],
            Failure::Deaf | Failure::SlowLink => vec![format!("n{id} is unreachable")],
        }
    }

    fn disk_error(self) -> Option<Error> {
        match self {
            Failure::HungDisk => Some(Error::Held),
            Failure::HungOutput => Some(Error::HeldWithOutput),
            Failure::SlowDisk => Some(Error::Slow),
            Failure::LowDisk => Some(Error::Low),
            Failure::FullDisk => Some(Error::Full),
            Failure::LargePackets | Failure::ClosedPort | Failure::Deaf | Failure::SlowLink => None,
        }
    }

    /// Lets node `id` fail.
    pub(super) fn install(self, nodes: &mut Nodes, id: u64) -> anyhow::Result<()> {
        if let Some(error) = self.disk_error() {
            return nodes.fail_disk(id, error, Place::Log, 0);
        }
        let others = nodes.ids().into_iter().filter(|other| *other != id);
        let inward: Vec<(u64, u64)> = others.map(|other| (other, id)).collect();
        let outward = inward.iter().map(|(other, id)| (*id, *other));
        let both: Vec<(u64, u64)> = outward.chain(inward.clone()).collect();
        let (directions, change): (_, fn(&mut Quality)) = match self {
            Failure::LargePackets => (both, |link| link.loses_large_packets = true),
            Failure::ClosedPort => (inward, |link| link.blocks_client_port = true),
            Failure::Deaf => (inward, |link| link.partitioned = true),
            _ => (both, |link| link.delay = Duration::from_secs(2)),
        };
        nodes.net.change(&directions, change)
    }

    /// Ends the failure of node `id`, and starts that node again if it has given up.
    pub(super) fn heal(self, nodes: &mut Nodes, id: u64) -> anyhow::Result<()> {
        if self.disk_error().is_some() {
            nodes.mend_disk(id)?;
        }
        nodes.net.heal_all()
    }
}
