//! Simulates a cluster on one thread, with one seed and a time of its own. Only in builds with the feature `simulation`.
//!
//! The simulated nodes run the production code: the batcher, the read barriers, the gates, the log, the peer protocol and
//! openraft. The simulation replaces the disk ([`disk`], on the model disk), the state ([`state`], in memory), the network
//! ([`net`]) and time. Each node has a tokio runtime of its own, whose clock stands still unless [`World::tick`] moves it, at the
//! node's own rate. Nodes take turns within a tick. A node is killed by dropping its runtime.
//!
//! All random choices come from the seed ([`dice`]), so a seed determines a run: [`World::trace`] gives the same for the same
//! seed. Simulated code must therefore not ask the operating system for the time or for random numbers, use a thread, or iterate
//! a hash map. Tokio itself draws random numbers, and their seed cannot be set in stable builds. A `select!` that may find two
//! branches ready must therefore be `biased`, and a value that several tasks watch must be one of [`quorate_storage::watch`].
//!
//! The fault tests choose the events of a run and the requests to the cluster, and judge the results.

pub(crate) mod ask;
pub(crate) mod dice;
pub(crate) mod disk;
pub(crate) mod invariants;
pub(crate) mod net;
pub(crate) mod node;
pub(crate) mod runtime;
pub(crate) mod state;
pub(crate) mod trace;
pub(crate) mod watched;

pub use self::ask::{Ask, Said, Slot, Value};
pub(crate) use self::dice::is_simulated;
pub use self::net::{Io, Listener};
pub use self::runtime::Runtime;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;

use crate::core::{Options, Role};
use crate::handle::RaftHandle;
use crate::peer::Peer;
use crate::sim::dice::Dice;
use crate::sim::invariants::Invariants;
use crate::sim::net::{Door, Net};
use crate::sim::node::{Node, Surroundings, member};
use crate::sim::state::MemoryState;
use crate::sim::trace::Trace;
use crate::store::StateStore;

/// Length of a tick in nanoseconds.
pub const TICK_NS: u64 = 1_000_000;
/// Time limit for forming a cluster.
const FORMED_WITHIN_MS: u64 = 60_000;

/// Answers the peers of a node. It replaces the listener of the server, which this layer does not know.
pub type Serve = Arc<dyn Fn(Peer, Listener) -> BoxFuture<'static, ()> + Send + Sync>;

/// Initial settings of a simulation.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Seed of all random choices.
    pub seed: u64,
    /// Clocks of each node, from node 1: the rate of its monotonic clock, in thousandths of the true rate, and the number of
    /// milliseconds by which its wall clock is ahead.
    pub clocks: Vec<(u64, i64)>,
    /// Settings of the nodes.
    pub options: Options,
    /// File to which every event is written.
    pub trace: Option<PathBuf>,
}

/// Simulated cluster.
pub struct World {
    around: Surroundings,
    nodes: BTreeMap<u64, Node>,
    dice: Dice,
    invariants: Invariants,
    trace: Trace,
    dir: PathBuf,
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("World")
            .field("now_ms", &self.now_ms())
            .finish_non_exhaustive()
    }
}

/// Waits for a short time now and then, like a request to a disk.
pub(crate) async fn hesitate() {
    let pause = dice::roll(|dice| {
        if dice.percent(85) {
            0
        } else {
            dice.between(1, 5)
        }
    });
    if let Some(pause @ 1..) = pause {
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

impl World {
    /// Creates a cluster of nodes that run and do not know each other. A thread runs one simulation at a time.
    ///
    /// # Errors
    /// If a node does not start, or the trace cannot be written.
    ///
    /// # Panics
    /// If this thread already runs a simulation.
    pub fn new(setup: &Setup, serve: Serve) -> Result<World, String> {
        assert!(!is_simulated(), "one simulation at a time on a thread");
        let mut dice = Dice::new(setup.seed);
        dice::set(Some(dice.next()));
        let trace = Trace::new(setup.trace.as_deref()).map_err(|error| error.to_string())?;
        let dir = scratch();
        let nodes = (1..).zip(&setup.clocks).map(|(id, (rate, ahead_ms))| {
            let node = Node::new(id, dir.join(id.to_string()), *rate, ahead_ms * 1_000_000);
            (id, node)
        });
        let mut world = World {
            around: Surroundings {
                net: Net::new(Dice::new(dice.next()), trace.clone()),
                now_ns: Arc::default(),
                options: setup.options.clone(),
                serve,
            },
            nodes: nodes.collect(),
            dice,
            invariants: Invariants::default(),
            trace,
            dir,
        };
        for id in world.ids() {
            world.start(id)?;
        }
        Ok(world)
    }

    /// Has node 1 form a cluster of all nodes.
    ///
    /// # Errors
    /// If that fails, or an invariant is violated.
    pub fn form(&mut self) -> Result<(), String> {
        let members = self.nodes.keys().map(|id| (*id, member(*id))).collect();
        let done: Arc<Mutex<Option<Result<(), String>>>> = Arc::default();
        let (handle, tell) = (self.handle(1).ok_or("node 1 is down")?, done.clone());
        let forming = async move {
            let formed = handle.initialize(members).await;
            let formed = formed.map(drop).map_err(|error| error.to_string());
            *tell.lock().expect("nobody panics holding it") = Some(formed);
        };
        self.running(1).ok_or("node 1 is down")?.spawn(forming);
        let until = self.now_ms() + FORMED_WITHIN_MS;
        while self.now_ms() < until {
            self.tick()?;
            if let Some(formed) = done.lock().expect("nobody panics holding it").take() {
                return formed;
            }
        }
        Err("the cluster was not formed in time".to_owned())
    }

    /// Lets a millisecond pass.
    ///
    /// # Errors
    /// If a node cannot go on, or an invariant is violated.
    pub fn tick(&mut self) -> Result<(), String> {
        let now_ns = self.around.now_ns.fetch_add(TICK_NS, Ordering::Relaxed) + TICK_NS;
        self.trace.note("tick", &[now_ns / TICK_NS]);
        self.around.net.advance(now_ns);
        let mut order = self.ids();
        let first = usize::try_from(self.dice.below(order.len() as u64)).expect("few nodes");
        order.rotate_left(first);
        for id in order {
            let Some(node) = self.nodes.get_mut(&id) else {
                continue;
            };
            node.advance(TICK_NS);
            match (node.fault(), &node.running) {
                (Some(fault), _) => return Err(format!("node {id} stopped: {fault}")),
                (None, Some(running)) => self.invariants.look(id, running, &self.trace)?,
                (None, None) => {}
            }
        }
        Ok(())
    }

    /// Returns the true time since the simulation began.
    pub fn now_ms(&self) -> u64 {
        self.around.now_ns.load(Ordering::Relaxed) / TICK_NS
    }

    /// Returns the ids of all nodes.
    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Returns whether a node runs.
    pub fn is_up(&self, id: u64) -> bool {
        self.running(id).is_some()
    }

    /// Returns the newest leader that was seen, down or not: its node and its term.
    pub fn leader(&self) -> Option<(u64, u64)> {
        self.invariants.leader.map(|(term, node)| (node, term))
    }

    /// Returns whether a node claims to lead.
    pub fn leads(&self, id: u64) -> bool {
        self.handle(id)
            .is_some_and(|handle| handle.standing().role == Role::Leader)
    }

    fn running(&self, id: u64) -> Option<&node::Running> {
        self.nodes.get(&id)?.running.as_ref()
    }

    fn handle(&self, id: u64) -> Option<RaftHandle<MemoryState>> {
        Some(self.running(id)?.handle.clone())
    }

    /// Starts a node that does not run.
    ///
    /// # Errors
    /// If it refuses to start.
    pub fn start(&mut self, id: u64) -> Result<(), String> {
        self.trace.note("start", &[id]);
        self.invariants.restarted(id);
        let node = self.nodes.get_mut(&id).ok_or("no such node")?;
        let started = node.start(&self.around);
        started.map_err(|why| format!("node {id} does not start: {why}"))
    }

    /// Kills a node. Returns whether it ran.
    pub fn kill(&mut self, id: u64) -> bool {
        self.trace.note("kill", &[id]);
        let (net, dice) = (&self.around.net, &mut self.dice);
        self.nodes
            .get_mut(&id)
            .is_some_and(|node| node.kill(net, dice))
    }

    /// Cuts the power of a node's machine. Returns whether the node ran.
    pub fn cut_power(&mut self, id: u64) -> bool {
        self.trace.note("power", &[id]);
        let (net, dice) = (&self.around.net, &mut self.dice);
        self.nodes
            .get_mut(&id)
            .is_some_and(|node| node.cut_power(net, dice))
    }

    /// Makes a node's disk slow, or normal again.
    pub fn set_slow_disk(&self, id: u64, is_slow: bool) {
        if let Some(running) = self.running(id) {
            running.drive.set_slow(is_slow);
        }
    }

    /// Moves a node's wall clock to that many milliseconds ahead of the true time.
    pub fn set_ahead(&self, id: u64, ahead_ms: i64) {
        if let Some(node) = self.nodes.get(&id) {
            let ahead_ns = ahead_ms * 1_000_000;
            node.ahead_ns.store(ahead_ns, Ordering::Relaxed);
        }
    }

    /// Partitions the path from one node to another, or heals it.
    pub fn set_cut(&self, from: u64, to: u64, is_partitioned: bool) {
        let net = &self.around.net;
        net.change(from, to, |way| way.is_partitioned = is_partitioned);
    }

    /// Sets the shortest and the longest latency from one node to another, in microseconds.
    pub fn set_latency(&self, from: u64, to: u64, latency_us: (u64, u64)) {
        let net = &self.around.net;
        net.change(from, to, |way| way.latency_us = latency_us);
    }

    /// Breaks the connections between two nodes.
    pub fn reset(&self, a: u64, b: u64) {
        self.around.net.reset(a, b);
    }

    /// Sends a request to a node, which answers within `patience` of its own time if it can. Returns `None` if the node is down.
    pub fn ask(&self, id: u64, ask: Ask, patience: Duration) -> Option<Slot> {
        let running = self.running(id)?;
        let slot = Slot::default();
        let (handle, told) = (running.handle.clone(), slot.clone());
        running.spawn(async move {
            let said = ask::answer(&handle, ask, patience).await;
            *told.lock().expect("nobody panics holding it") = Some(said);
        });
        Some(slot)
    }

    /// Returns the applied index and the digest of a running node.
    pub fn applied(&self, id: u64) -> Option<(u64, [u8; 32])> {
        let applied = self.running(id)?.state.applied();
        Some((applied.log_id?.index, applied.digest))
    }

    /// Returns every command that a running node applied, in the format of `quorate log export`.
    ///
    /// # Errors
    /// If its log and its journal do not fit together, or it does not run.
    pub fn export(&self, id: u64) -> Result<String, String> {
        self.running(id).ok_or("it is down")?.state.export()
    }

    /// Returns the number of events and the hash of all of them. Both are the same for the same seed.
    pub fn trace(&self) -> (u64, String) {
        self.trace.told()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        for id in self.ids() {
            self.around.net.set_door(id, Door::Shut);
        }
        self.nodes.clear();
        dice::set(None);
        // A file that cannot be removed stays in the directory for temporary files.
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Returns a path for the files that even a simulated node needs: an empty directory for snapshots.
fn scratch() -> PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let process = std::process::id();
    std::env::temp_dir().join(format!("quorate-simulation-{process}-{number}"))
}
