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
pub(crate) mod bounds;
pub(crate) mod dice;
pub(crate) mod disk;
pub(crate) mod invariants;
pub(crate) mod net;
pub(crate) mod node;
pub(crate) mod runtime;
pub(crate) mod space;
pub(crate) mod state;
pub(crate) mod trace;
pub(crate) mod watched;

pub use self::ask::{Ask, Said, Slot};
pub(crate) use self::dice::is_simulated;
pub use self::disk::Speed;
pub use self::net::Way;
pub use self::runtime::Runtime;
pub use self::state::{SNAPSHOT_BYTES, Value};

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_storage::log::LogOptions;
use quorate_storage::sim::STATE_FILE;
use quorate_storage::snapshot::state_dir;

use crate::core::{Health, Member, Options, Role, Status};
use crate::handle::RaftHandle;
use crate::sim::bounds::Bounds;
use crate::sim::dice::Dice;
use crate::sim::invariants::Invariants;
use crate::sim::net::clients::Fate;
use crate::sim::net::{Door, Net};
use crate::sim::node::{Node, Surroundings, member};
use crate::sim::state::{Checkpoints, MemoryState};
use crate::sim::trace::Trace;
use crate::store::StateStore;

/// Nanoseconds in a millisecond.
pub const MS: u64 = 1_000_000;
/// Time limit for forming a cluster.
const FORMED_WITHIN_MS: u64 = 60_000;

/// Initial settings of a simulation.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Seed of all random choices.
    pub seed: u64,
    /// Clocks of each node, from node 1: the rate of its monotonic clock, in thousandths of the true rate, and the number of
    /// milliseconds by which its wall clock is ahead.
    pub clocks: Vec<(u64, i64)>,
    /// The priority of each node, from node 1. The others have none.
    pub priorities: Vec<u64>,
    /// Number of nodes at the end that are left out when the cluster is formed.
    pub spares: usize,
    /// Settings of the logs.
    pub log: LogOptions,
    /// Size of the disk of each node.
    pub disk_bytes: u64,
    /// Settings of the nodes.
    pub options: Options,
    /// File to which every event is written.
    pub trace: Option<PathBuf>,
}

impl Setup {
    /// Returns the settings for a cluster of all nodes that `clocks` has, with small segments, so that a run goes through many.
    pub fn new(clocks: Vec<(u64, i64)>, options: Options) -> Setup {
        Setup {
            seed: 0,
            clocks,
            priorities: Vec::new(),
            spares: 0,
            log: LogOptions {
                segment_bytes: 128 << 10,
                cache_bytes: 64 << 10,
                ..LogOptions::default()
            },
            disk_bytes: 1 << 30,
            options,
            trace: None,
        }
    }
}

/// Simulated cluster.
pub struct World {
    around: Surroundings,
    nodes: BTreeMap<u64, Node>,
    spares: usize,
    tick_ms: u64,
    dice: Dice,
    invariants: Invariants,
    bounds: Bounds,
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

impl World {
    /// Creates a cluster of nodes that run and do not know each other. A thread runs one simulation at a time.
    ///
    /// # Errors
    /// If a node does not start, or the trace cannot be written.
    ///
    /// # Panics
    /// If this thread already runs a simulation.
    pub fn new(setup: &Setup) -> Result<World, String> {
        assert!(!is_simulated(), "one simulation at a time on a thread");
        let mut dice = Dice::new(setup.seed);
        dice::set(Some(dice.next()));
        let trace = Trace::new(setup.trace.as_deref()).map_err(|error| error.to_string())?;
        let dir = scratch();
        let (checkpoints, mut priorities) = (Checkpoints::default(), setup.priorities.iter());
        let nodes = (1..).zip(&setup.clocks).map(|(id, (rate, ahead_ms))| {
            let state = MemoryState::new(id, checkpoints.clone());
            let mut node = Node::new(
                id,
                dir.join(id.to_string()),
                *rate,
                ahead_ms * 1_000_000,
                state,
            );
            node.priority = priorities.next().copied().unwrap_or(0);
            (id, node)
        });
        let mut world = World {
            around: Surroundings {
                net: Net::new(Dice::new(dice.next()), trace.clone()),
                now_ns: Arc::default(),
                options: setup.options.clone(),
                log: setup.log,
                disk_bytes: setup.disk_bytes,
            },
            nodes: nodes.collect(),
            spares: setup.spares,
            tick_ms: 1,
            dice,
            invariants: Invariants::default(),
            bounds: Bounds::default(),
            trace,
            dir,
        };
        for id in world.ids() {
            world.start(id)?;
        }
        Ok(world)
    }

    /// Has node 1 form a cluster of all nodes but the spare ones.
    ///
    /// # Errors
    /// If that fails, or an invariant is violated.
    pub fn form(&mut self) -> Result<(), String> {
        let founders = self.nodes.keys().take(self.nodes.len() - self.spares);
        let members = founders.map(|id| (*id, member(*id))).collect();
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

    /// Sets the length of a tick, at first a millisecond. Long ticks are cheaper, but no message is faster than a tick.
    pub fn set_tick_ms(&mut self, tick_ms: u64) {
        self.tick_ms = tick_ms;
    }

    /// Lets a tick pass.
    ///
    /// # Errors
    /// If a node cannot go on, or an invariant is violated.
    pub fn tick(&mut self) -> Result<(), String> {
        let tick_ns = self.tick_ms * MS;
        let now_ns = self.around.now_ns.fetch_add(tick_ns, Ordering::Relaxed) + tick_ns;
        self.trace.note("tick", &[now_ns / MS]);
        self.around.net.advance(now_ns);
        let mut order = self.ids();
        let first = usize::try_from(self.dice.below(order.len() as u64)).expect("few nodes");
        order.rotate_left(first);
        for id in order {
            let Some(node) = self.nodes.get_mut(&id) else {
                continue;
            };
            let span = tracing::error_span!("node", id, ms = now_ns / MS);
            span.in_scope(|| node.advance(tick_ns, &mut self.dice));
            match (node.fault(), &node.running) {
                (Some(fault), _) => return Err(format!("node {id} stopped: {fault}")),
                (None, Some(running)) => self.invariants.look(id, running, &self.trace)?,
                (None, None) => {}
            }
            match (&node.running, node.log_speed.max(node.state_speed)) {
                (Some(running), Speed::Normal) => {
                    self.bounds
                        .look(id, running, self.around.log, now_ns / MS)?;
                }
                _ => self.bounds.excuse(id),
            }
        }
        Ok(())
    }

    /// Returns the true time since the simulation began.
    pub fn now_ms(&self) -> u64 {
        self.around.now_ns.load(Ordering::Relaxed) / MS
    }

    /// Returns the ids of all nodes.
    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Returns the ids of the nodes in the newest committed membership.
    pub fn members(&self) -> Vec<u64> {
        let committed = self.invariants.memberships.values().take(1);
        committed
            .flat_map(|of| of.nodes().map(|(id, _)| *id))
            .collect()
    }

    /// Returns each set of voters of which a leader may need a majority, now or after the changes that have begun.
    pub fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        let memberships = self.invariants.memberships.values();
        memberships
            .flat_map(|of| of.get_joint_config().clone())
            .collect()
    }

    /// Returns the addresses of a node.
    pub fn addresses(id: u64) -> Member {
        member(id)
    }

    /// Returns the status of a running node, and its view of the health of the cluster.
    pub fn view(&self, id: u64) -> Option<(Status, Health)> {
        self.running(id).map(node::Running::view)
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

    /// Sets the settings of all nodes that start from now on.
    pub fn set_options(&mut self, options: Options) {
        self.around.options = options;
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

    /// Sets the speed of the disk with a node's log, and of the one with its state and its snapshots.
    pub fn set_speeds(&mut self, id: u64, log: Speed, state: Speed) {
        if let Some(node) = self.nodes.get_mut(&id) {
            (node.log_speed, node.state_speed) = (log, state);
        }
    }

    /// Pauses the process of a node again and again, each time for up to `pause_ms`. Zero ends that.
    pub fn set_pauses(&mut self, id: u64, pause_ms: u64) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.pause_ms = pause_ms;
        }
    }

    /// Closes or opens the client port of a node.
    pub fn set_port_closed(&self, id: u64, is_closed: bool) {
        self.around.net.set_port_closed(id, is_closed);
    }

    /// Returns whether a client can connect to a node.
    pub fn accepts_clients(&self, id: u64) -> bool {
        self.is_up(id) && !self.around.net.is_port_closed(id)
    }

    /// Returns whether a request that one node forwards to another arrives there.
    pub fn can_forward(&self, from: u64, to: u64) -> bool {
        matches!(self.around.net.request(from, to), Fate::AnsweredAfter(_))
    }

    /// Replaces all properties of the path from one node to another.
    pub fn set_way(&self, from: u64, to: u64, way: Way) {
        self.around.net.change(from, to, |old| *old = way);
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

    /// Lets each connection between the nodes die without a sign, with the probability `percent`. New connections work.
    pub fn drop_connections(&self, percent: u64) {
        self.around.net.drop_connections(percent);
    }

    /// Damages the snapshot of a running node, in a way that the seed chooses. Returns whether the node has a snapshot.
    pub fn damage_snapshot(&mut self, id: u64) -> bool {
        let current = self.handle(id).and_then(|of| of.node.snapshots.current());
        let Some(dir) = current.map(|current| current.snapshot.path.clone()) else {
            return false;
        };
        let (kind, file) = (self.dice.below(3), state_dir(&dir).join(STATE_FILE));
        self.trace.note("damage", &[id, kind]);
        let damaged = match kind {
            0 => std::fs::remove_file(file),
            1 => std::fs::write(file, vec![0; SNAPSHOT_BYTES / 64]),
            _ => std::fs::write(file, vec![0; SNAPSHOT_BYTES]),
        };
        damaged.is_ok()
    }

    /// Sends a request to a node, which answers within `patience` of its own time if it can. Returns `None` if the node is down.
    pub fn ask(&self, id: u64, ask: Ask, patience: Duration) -> Option<Slot> {
        let running = self.running(id)?;
        let slot = Slot::default();
        let (handle, told) = (running.handle.clone(), slot.clone());
        running.spawn(async move {
            let said = ask::answer(&handle, ask, patience).await;
            told.put(said);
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

/// Returns a path for the files that even a simulated node needs: its promise and its snapshots. Their syncs cost least in memory.
fn scratch() -> PathBuf {
    const IN_MEMORY: &str = "/dev/shm";
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let process = std::process::id();
    let name = format!("quorate-simulation-{process}-{number}");
    let dir = Path::new(IN_MEMORY).join(&name);
    match std::fs::create_dir(&dir) {
        Ok(()) => dir,
        Err(_) => std::env::temp_dir().join(name),
    }
}
