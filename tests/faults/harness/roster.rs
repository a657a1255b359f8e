//! The present and former nodes of a run, with their addresses.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Mutex;

use quorate_test_support::random::Random;

use crate::world::lock;

/// Shared between the main thread, which adds and removes nodes, and the clients.
#[derive(Debug, Default)]
pub(crate) struct Roster {
    nodes: Mutex<BTreeMap<u64, Entry>>,
    /// The faults of the connections from clients.
    pub(crate) lines: Lines,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    addr: SocketAddr,
    is_present: bool,
}

impl Roster {
    /// Adds a node with its client address.
    pub(crate) fn join(&self, node: u64, addr: SocketAddr) {
        let is_present = true;
        lock(&self.nodes).insert(node, Entry { addr, is_present });
    }

    /// Marks a node as removed.
    pub(crate) fn leave(&self, node: u64) {
        if let Some(entry) = lock(&self.nodes).get_mut(&node) {
            entry.is_present = false;
        }
    }

    /// Returns true if the node is present.
    pub(crate) fn has(&self, node: u64) -> bool {
        lock(&self.nodes)
            .get(&node)
            .is_some_and(|entry| entry.is_present)
    }

    /// The present nodes with their addresses, by id.
    pub(crate) fn present(&self) -> Vec<(u64, SocketAddr)> {
        let all = lock(&self.nodes);
        let present = all.iter().filter(|(_, entry)| entry.is_present);
        present.map(|(id, entry)| (*id, entry.addr)).collect()
    }

    /// All nodes that were ever present with their addresses, by id.
    pub(crate) fn ever(&self) -> Vec<(u64, SocketAddr)> {
        let all = lock(&self.nodes);
        all.iter().map(|(id, entry)| (*id, entry.addr)).collect()
    }

    /// Where a node serves clients, or did.
    pub(crate) fn addr(&self, node: u64) -> SocketAddr {
        lock(&self.nodes)
            .get(&node)
            .expect("a node of this run")
            .addr
    }
}

// Damage to the connections between clients and nodes.
//
// A fault sets the damage for its nodes. The client draws for each request whether the damage occurs. Only damage that had an
// effect is counted: a request without a connection has none.

/// The damage to a request on a bad line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Harm {
    /// It is delivered and answered, and the answer is lost.
    Unheard,
    /// The connection closes after half of it.
    Torn,
    /// It is sent twice at the same moment, on two connections.
    Twice,
    /// The connection is reset while it is under way.
    Reset,
}

impl Harm {
    /// All of them.
    pub(crate) const ALL: [Harm; 4] = [Harm::Unheard, Harm::Torn, Harm::Twice, Harm::Reset];
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Harm::Unheard => "answers lost",
            Harm::Torn => "requests cut in half",
            Harm::Twice => "requests sent twice at once",
            Harm::Reset => "connections reset",
        })
    }
}

/// By node, the lines that clients have to it.
#[derive(Debug, Default)]
pub(crate) struct Lines(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The possible damage, and the percentage of requests that suffer it.
    bad: BTreeMap<u64, (Vec<Harm>, u64)>,
    /// The damage since the last report.
    met: BTreeMap<Harm, u64>,
}

impl Lines {
    /// Applies one of `harms` to this percentage of the requests to a node.
    pub(crate) fn spoil(&self, node: u64, harms: &[Harm], percent: u64) {
        lock(&self.0).bad.insert(node, (harms.to_vec(), percent));
    }

    /// Heals the connections to a node.
    pub(crate) fn mend(&self, node: u64) {
        lock(&self.0).bad.remove(&node);
    }

    /// Draws the damage to the next request to a node.
    pub(crate) fn draw(&self, node: u64, random: &mut Random) -> Option<Harm> {
        let state = lock(&self.0);
        let (harms, percent) = state.bad.get(&node)?;
        random.percent(*percent).then(|| *random.pick(harms))
    }

    /// Counts a damaged request, unless the fault has been healed.
    pub(crate) fn count(&self, node: u64, harm: Harm) {
        let mut state = lock(&self.0);
        if state.bad.contains_key(&node) {
            *state.met.entry(harm).or_default() += 1;
        }
    }

    /// Returns true if any request was damaged.
    pub(crate) fn has_met(&self) -> bool {
        !lock(&self.0).met.is_empty()
    }

    /// Takes the report about damaged requests, as soon as all lines are good again.
    pub(crate) fn take_met(&self) -> Option<String> {
        let mut state = lock(&self.0);
        if !state.bad.is_empty() || state.met.is_empty() {
            return None;
        }
        let met = std::mem::take(&mut state.met).into_iter();
        let told: Vec<String> = met.map(|(harm, times)| format!("{times} {harm}")).collect();
        Some(told.join(", "))
    }
}
