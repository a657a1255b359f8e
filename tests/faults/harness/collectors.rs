//! Collects the applied logs while the nodes run, since a log that is kept short is not there in the end.
//!
//! One thread per node asks that node repeatedly for the entries applied since the last answer. The node's journal is also checked
//! against its stored digest, from the first entry on ([`quorate_storage::export::ExportPages`]). A node can purge entries before
//! the thread sees them. Another node has those entries, so the pieces are joined by log index and must leave no gap ([`holes`]).
//! Where pieces overlap, the checkers compare them.
//!
//! An export that begins in a truncated journal lacks some outcomes. If a node has archived entries
//! before its thread saw them, the thread therefore continues with a copy of the export of another
//! node.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_storage::export::ExportPages;
use quorate_test_support::http::{LazyConnection, Request};

use super::world::World;

/// The poll interval. A node may purge applied entries after its next snapshot, within a second.
/// The log that it keeps must be longer than the writes of one interval.
const PACE: Duration = Duration::from_millis(50);
/// How long a node may take to answer.
const GLANCE: Duration = Duration::from_secs(2);
/// The maximum number of attempts for the last poll of a node.
const LAST_LOOKS: u32 = 10;

/// Errors after which an export only has to begin again: the node has purged its log or restarted.
const BEGIN_AGAIN: &[&str] = &["purged meanwhile", "has applied less than"];

/// The entries that a node applied from one log index to another, without a gap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Piece {
    /// The id of the node.
    pub node: u64,
    /// The first index that it covers.
    pub from: u64,
    /// The last one.
    pub upto: u64,
    /// The commands, as `quorate log export` writes them.
    pub lines: String,
}

/// The applied logs that were collected during a run.
#[derive(Debug, Default)]
pub(crate) struct Collected {
    /// The pieces of all nodes.
    pub(crate) pieces: Vec<Piece>,
    /// For each node, the log index at which its thread last went on with the export of another node.
    pub(crate) resumed_at: BTreeMap<u64, u64>,
}

/// The export of each node. It is absent while the node has left it behind.
type Exports = Arc<Mutex<BTreeMap<u64, ExportPages>>>;

/// The threads that collect the logs.
pub(crate) struct Collectors {
    stop: Arc<AtomicBool>,
    starting: JoinHandle<Vec<JoinHandle<Collected>>>,
}

impl Collectors {
    /// Starts one thread per node, also for later nodes, because a request to a frozen node blocks
    /// its thread.
    pub(crate) fn start(world: &Arc<World>, has_truncations: bool) -> Collectors {
        let exports = Exports::default();
        let stop = Arc::new(AtomicBool::new(false));
        let (world, ends) = (Arc::clone(world), Arc::clone(&stop));
        let starting = thread::spawn(move || {
            let mut threads = Vec::new();
            loop {
                let is_last = ends.load(Ordering::Relaxed);
                for (node, addr) in world.roster.ever().split_off(threads.len()) {
                    let collector =
                        Collector::new(node, addr, Arc::clone(&exports), has_truncations);
                    let (world, ends) = (Arc::clone(&world), Arc::clone(&ends));
                    threads.push(thread::spawn(move || collector.run(&world, &ends)));
                }
                if is_last {
                    return threads;
                }
                thread::sleep(PACE);
            }
        });
        Collectors { stop, starting }
    }

    /// Asks every node a last time. Returns everything that was collected.
    pub(crate) fn end(self, world: &World) -> Collected {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = Collected::default();
        let threads = self.starting.join().unwrap_or_else(|_| {
            world.fail("the thread that has applied logs collected panicked");
            Vec::new()
        });
        for thread in threads {
            match thread.join() {
                Ok(found) => {
                    all.pieces.extend(found.pieces);
                    all.resumed_at.extend(found.resumed_at);
                }
                Err(_) => world.fail("a thread that collects an applied log panicked"),
            }
        }
        all
    }
}

/// Collects the log of one node.
struct Collector {
    addr: SocketAddr,
    connection: LazyConnection,
    exports: Exports,
    has_truncations: bool,
    /// The piece under way, as far as an export was complete.
    piece: Piece,
    /// Lines of the export under way.
    fresh: String,
    collected: Collected,
}

impl Collector {
    fn new(node: u64, addr: SocketAddr, exports: Exports, has_truncations: bool) -> Collector {
        Collector {
            addr,
            connection: LazyConnection::default(),
            exports,
            has_truncations,
            piece: Piece {
                node,
                ..Piece::default()
            },
            fresh: String::new(),
            collected: Collected::default(),
        }
    }

    fn run(mut self, world: &World, stop: &AtomicBool) -> Collected {
        let mut last_looks = 0;
        loop {
            // A removed node ends soon and does not come back.
            let is_gone = !world.roster.has(self.piece.node);
            let is_last = is_gone || stop.load(Ordering::Relaxed);
            let seen = match self.look() {
                Ok(is_seen) => is_seen,
                Err(wrong) => {
                    let node = self.piece.node;
                    world.fail(format!("the applied log of node {node}: {wrong}"));
                    break;
                }
            };
            last_looks += u32::from(is_last);
            if is_last && (seen || last_looks >= LAST_LOOKS) {
                break;
            }
            thread::sleep(PACE);
        }
        self.begin_piece();
        self.collected
    }

    /// Fetches the entries since the last poll. Returns whether the node sent all of them, or an
    /// error for an invalid export.
    fn look(&mut self) -> Result<bool, String> {
        loop {
            let (from, to) = self.wanted();
            let to_here = to.map_or(String::new(), |to| format!("&to={to}"));
            let request = Request {
                method: "GET",
                path: format!(
                    "/v1/log/applied?consistency=follower&timeout=1s&from={from}{to_here}"
                ),
                ..Request::default()
            };
            let Ok(response) = self.connection.ask(self.addr, &request, GLANCE) else {
                return Ok(false);
            };
            if response.status != 200 {
                return Ok(false);
            }
            if to.is_none() && response.number("quorate-index") < Some(from) {
                return Ok(true);
            }
            let (node, exports) = (self.piece.node, Arc::clone(&self.exports));
            let mut exports = exports.lock();
            let pages = exports.get_mut(&node).expect("only this thread removes it");
            let fresh = &mut self.fresh;
            let taken = pages.take(&response.body, |line| {
                fresh.push_str(&serde_json::to_string(line)?);
                fresh.push('\n');
                Ok(())
            });
            match taken {
                Ok(None) => {}
                Ok(Some(exported)) => {
                    self.add(pages.first().unwrap_or(0), exported.index);
                    pages.go_on();
                    return Ok(true);
                }
                Err(error) if BEGIN_AGAIN.iter().any(|why| error.0.contains(why)) => {
                    self.begin_piece();
                    self.fresh.clear();
                    exports.remove(&node);
                    return Ok(false);
                }
                Err(error) => return Err(error.0),
            }
        }
    }

    /// Returns the log indexes of the next page. If the node has no export, begins one. With
    /// truncations, that is a copy of the most advanced export.
    fn wanted(&mut self) -> (u64, Option<u64>) {
        let mut exports = self.exports.lock();
        if !exports.contains_key(&self.piece.node) {
            let others = exports.values().filter(|_| self.has_truncations);
            // The lines of an unfinished export may still be discarded.
            let finished = others.filter(|pages| pages.wanted().1.is_none());
            let furthest = finished.max_by_key(|pages| pages.wanted().0).cloned();
            let pages = furthest.unwrap_or_else(|| ExportPages::new(None));
            self.piece.from = pages.wanted().0;
            let resumed_at = &mut self.collected.resumed_at;
            resumed_at.insert(self.piece.node, self.piece.from);
            exports.insert(self.piece.node, pages);
        }
        exports[&self.piece.node].wanted()
    }

    /// An export is complete from `first` up to `upto`: its lines count.
    fn add(&mut self, first: u64, upto: u64) {
        if first > self.piece.from {
            self.begin_piece();
            self.piece.from = first;
        }
        self.piece.upto = upto;
        self.piece.lines.push_str(&self.fresh);
        self.fresh.clear();
    }

    /// Stores the current piece unless it is empty, and begins a new one.
    fn begin_piece(&mut self) {
        let node = self.piece.node;
        let next = Piece {
            node,
            ..Piece::default()
        };
        let piece = std::mem::replace(&mut self.piece, next);
        if piece.upto > 0 {
            self.collected.pieces.push(piece);
        }
    }
}

/// Log indexes up to `upto` that no piece covers, as ranges.
pub fn holes(pieces: &[Piece], upto: u64) -> Vec<(u64, u64)> {
    let mut covered: Vec<(u64, u64)> = pieces
        .iter()
        .map(|piece| (piece.from, piece.upto))
        .collect();
    covered.sort_unstable();
    let (mut holes, mut next) = (Vec::new(), 0);
    for (from, to) in covered {
        if from > next {
            holes.push((next, from - 1));
        }
        next = next.max(to + 1);
    }
    if next <= upto {
        holes.push((next, upto));
    }
    holes.retain(|(from, _)| *from <= upto);
    holes
}
