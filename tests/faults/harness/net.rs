//! The network between the nodes. Each node has a proxy ([`proxies`]), which can cut, delay or reset connections and repeat or hold
//! single messages, in each direction of each pair of nodes.

mod proxies;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use self::proxies::Proxies;
use super::world::lock;

/// The possible damage to a request from one node to another, or to a frame of an append stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Odd {
    /// It arrives twice, the second time on a connection of its own.
    Repeated,
    /// Its connection is closed. It arrives on a new one after at most this delay, or when the
    /// fault ends. Later messages may overtake it.
    Held(Duration),
    /// It arrives, and its answer is lost with the connection.
    Unanswered,
    /// It is lost, and the connection reset.
    Reset,
    /// It is lost, and the connection closed on one side only.
    HalfOpen,
}

/// Counters of disturbed messages.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// All disturbed messages.
    pub(crate) met: u64,
    /// Delayed or duplicated messages that are still in flight.
    pub(crate) under_way: u64,
    /// Delayed or duplicated messages that got a response.
    pub(crate) arrived: u64,
}

/// The state of one direction of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Quality {
    /// Nothing comes through.
    pub(crate) partitioned: bool,
    /// The direction alternates between blocked and open at this interval.
    pub(crate) flaps: Option<Duration>,
    /// A connection carries nothing more once it has lost a piece that needs more than one packet.
    pub(crate) loses_large_packets: bool,
    /// Nothing reaches the client listener of the receiver.
    pub(crate) blocks_client_port: bool,
    /// The maximum delay of each piece.
    pub(crate) delay: Duration,
    /// The percentage of packets that are lost and sent again.
    pub(crate) spikes: u64,
    /// The damage to single messages, and its percentage.
    pub(crate) odd: Option<(Odd, u64)>,
    /// Connections with another number are closed, with the bytes that they held.
    generation: u64,
}

impl Quality {
    /// Whether nothing comes through at this moment.
    fn is_partitioned(self) -> bool {
        static START: OnceLock<Instant> = OnceLock::new();
        let Some(turn) = self.flaps else {
            return self.partitioned;
        };
        let turns = START.get_or_init(Instant::now).elapsed().as_millis() / turn.as_millis().max(1);
        turns.is_multiple_of(2)
    }

    /// The direction is healed. Its connections may be lost. The damage to single messages goes on.
    fn healed(self, is_lost: bool) -> Quality {
        Quality {
            generation: self.generation + u64::from(is_lost),
            odd: self.odd,
            ..Quality::default()
        }
    }
}

/// By sender and receiver.
pub(crate) type Table = BTreeMap<(u64, u64), Quality>;

/// Two addresses of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Addresses {
    /// For peers.
    pub(crate) peer: SocketAddr,
    /// For clients.
    pub(crate) client: SocketAddr,
}

/// A node in the network.
#[derive(Clone, Copy, Debug)]
struct Place {
    /// Where it listens.
    listens: Addresses,
    /// Where other nodes reach it.
    reached: Addresses,
}

/// The network.
pub(crate) struct Net {
    proxies: Proxies,
    table: Mutex<Table>,
    places: BTreeMap<u64, Place>,
}

impl Net {
    /// A network without nodes.
    pub(crate) fn start() -> anyhow::Result<Net> {
        Ok(Net {
            proxies: Proxies::start()?,
            table: Mutex::default(),
            places: BTreeMap::new(),
        })
    }

    /// Makes a place for a node that has these addresses of its own on this machine.
    pub(crate) fn add(&mut self, node: u64, own: Addresses) -> anyhow::Result<()> {
        let place = self.proxies.add(node, own)?;
        self.places.insert(node, place);
        Ok(())
    }

    /// Puts all nodes this far apart. It must be called before they start.
    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        self.proxies.set_latency(round_trip / 2);
    }

    /// Gives a node a new address. The former one stays open.
    pub(crate) fn relocate(&mut self, node: u64) -> anyhow::Result<()> {
        let own = self.listens(node);
        self.add(node, own)
    }

    /// Closes the former addresses of a node.
    pub(crate) fn close_former(&mut self, node: u64) {
        self.proxies.close_former(node);
    }

    /// Where a node listens.
    pub(crate) fn listens(&self, node: u64) -> Addresses {
        self.places[&node].listens
    }

    /// Where other nodes reach it.
    pub(crate) fn address(&self, node: u64) -> Addresses {
        self.places[&node].reached
    }

    /// Records the new process id of a node.
    pub(crate) fn set_process(&self, node: u64, process: u32) {
        self.proxies.set_process(node, process);
    }

    /// Returns the counters of disturbed messages.
    pub(crate) fn tally(&self) -> Tally {
        self.proxies.tally()
    }

    /// Changes directions.
    pub(crate) fn change(
        &self,
        directions: &[(u64, u64)],
        to: impl Fn(&mut Quality),
    ) -> anyhow::Result<()> {
        let mut table = lock(&self.table);
        for direction in directions {
            to(table.entry(*direction).or_default());
        }
        self.proxies.apply(&table);
        Ok(())
    }

    /// Heals directions. Held bytes arrive late, or are lost with their connections.
    pub(crate) fn heal(&self, directions: &[(u64, u64)], is_lost: bool) -> anyhow::Result<()> {
        self.change(directions, |quality| *quality = quality.healed(is_lost))
    }

    /// Heals all faults.
    pub(crate) fn heal_all(&self) -> anyhow::Result<()> {
        let mut table = lock(&self.table);
        for quality in table.values_mut() {
            *quality = quality.healed(false);
            quality.odd = None;
        }
        self.proxies.apply(&table);
        Ok(())
    }
}
