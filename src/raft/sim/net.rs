//! Network of a simulation. Connections deliver bytes late, and partitions can block the paths between nodes.
//!
//! The network behaves like TCP. The bytes of one connection arrive in order. Each connection has its own delay, so messages on
//! different connections overtake each other. Bytes sent on a blocked path are held, and arrive once the partition is healed, because TCP
//! sends them again. The other end does not learn in the meantime that a connection was closed. A killed process closes its
//! connections. A machine without power sends nothing until it is back. A new connection costs two round trips, as with TLS.
//! A connection that a firewall has forgotten carries nothing ever again, not even its end.

pub(crate) mod clients;
pub(crate) mod io;
pub(crate) mod server;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;

use crate::network::connect::{Connect, Lane};
use crate::sim::dice::Dice;
use crate::sim::trace::Trace;

/// Number of bytes that one direction of a connection takes before the sender has to wait.
const CAPACITY: usize = 256 << 10;
/// Arrival time of held bytes.
const HELD: u64 = u64::MAX;
const US: u64 = 1_000;
/// A longer piece needs a large packet.
const PACKET_BYTES: usize = 1_400;

/// Network of a simulation. Clones share it.
#[derive(Clone)]
pub(crate) struct Net {
    inner: Arc<Mutex<Inner>>,
}

/// Path from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Way {
    /// Nothing passes.
    pub is_partitioned: bool,
    /// Connections are ended and refused.
    pub is_rejected: bool,
    /// A large piece does not pass, and holds up the rest of its connection.
    pub loses_large_packets: bool,
    /// Shortest and longest latency, in microseconds.
    pub latency_us: (u64, u64),
    /// A new connection to a peer takes this much longer, in milliseconds.
    pub handshake_ms: u64,
    /// The limit of each connection, in bytes per second.
    pub rate: Option<u64>,
}

impl Default for Way {
    fn default() -> Way {
        Way {
            is_partitioned: false,
            is_rejected: false,
            loses_large_packets: false,
            latency_us: (50, 900),
            handshake_ms: 0,
            rate: None,
        }
    }
}

impl Way {
    fn holds(self, len: usize) -> bool {
        self.is_partitioned || (self.loses_large_packets && len > PACKET_BYTES)
    }
}

/// State of a node's address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Door {
    /// The machine has no power, so there is no response.
    Dark,
    /// No process runs, so connections are refused.
    #[default]
    Shut,
    /// A listener accepts connections.
    Open,
}

struct Inner {
    now_ns: u64,
    dice: Dice,
    trace: Trace,
    ways: BTreeMap<(u64, u64), Way>,
    doors: BTreeMap<u64, (Door, VecDeque<Io>, Option<Waker>)>,
    /// The nodes whose client ports refuse connections.
    closed_ports: BTreeSet<u64>,
    pipes: BTreeMap<u64, Pipe>,
    next_pipe: u64,
    /// Tasks that are connecting, woken to check again.
    dialing: Vec<Waker>,
}

/// One direction of a connection.
struct Pipe {
    from: u64,
    to: u64,
    /// Pieces under way with the arrival time of each, in order.
    pieces: VecDeque<(u64, Bytes)>,
    bytes: usize,
    /// Additional delay of everything on this connection.
    lag_us: u64,
    /// Arrival time of the last piece that is not held.
    last_ns: u64,
    /// Time when the reader learns that nothing more comes.
    closed: Option<u64>,
    /// Time when the writer learns that the reader is gone.
    reset: Option<u64>,
    /// True if the reader is gone, so that nothing needs to arrive.
    is_unread: bool,
    /// True if a firewall has forgotten the connection.
    is_dead: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// One end of a connection.
pub struct Io {
    net: Net,
    node: u64,
    out: u64,
    into: u64,
}

impl Io {
    fn new(net: Net, node: u64, out: u64, into: u64) -> Io {
        Io {
            net,
            node,
            out,
            into,
        }
    }
}

impl std::fmt::Debug for Io {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "connection {}/{} of node {}",
            self.out, self.into, self.node
        )
    }
}

impl Drop for Io {
    fn drop(&mut self) {
        self.net.lock().close(self.node, self.out, self.into);
    }
}

impl Net {
    pub(crate) fn new(dice: Dice, trace: Trace) -> Net {
        let inner = Inner {
            now_ns: 0,
            dice,
            trace,
            ways: BTreeMap::new(),
            doors: BTreeMap::new(),
            closed_ports: BTreeSet::new(),
            pipes: BTreeMap::new(),
            next_pipe: 0,
            dialing: Vec::new(),
        };
        Net {
            inner: Arc::new(Mutex::new(inner)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("nobody panics holding it")
    }

    /// Sets the time to `now_ns`. Wakes the tasks that can now read bytes or learn of a closed connection.
    pub(crate) fn advance(&self, now_ns: u64) {
        let mut inner = self.lock();
        inner.now_ns = now_ns;
        let mut wake = std::mem::take(&mut inner.dialing);
        for pipe in inner.pipes.values_mut().filter(|pipe| !pipe.is_dead) {
            let first = pipe.pieces.front().map(|(at, _)| *at).or(pipe.closed);
            if first.is_some_and(|at| at <= now_ns) {
                wake.extend(pipe.reader.take());
            }
            if pipe.reset.is_some_and(|at| at <= now_ns) {
                wake.extend(pipe.writer.take());
            }
        }
        drop(inner);
        wake.into_iter().for_each(Waker::wake);
    }

    /// Changes the path from `from` to `to`.
    pub(crate) fn change(&self, from: u64, to: u64, change: impl FnOnce(&mut Way)) {
        let mut inner = self.lock();
        let way = inner.ways.entry((from, to)).or_default();
        let before = *way;
        change(way);
        let way = *way;
        if way != before {
            let numbers = [from, to, u64::from(way.is_partitioned)];
            inner.trace.note("way", &numbers);
            inner.hold_or_release(from, to);
        }
        drop(inner);
        if way.is_rejected && !before.is_rejected {
            self.reset(from, to);
        }
    }

    /// Breaks every connection between two nodes. Both learn it at once.
    pub(crate) fn reset(&self, a: u64, b: u64) {
        let mut inner = self.lock();
        let now_ns = inner.now_ns;
        let between = |pipe: &&mut Pipe| [(a, b), (b, a)].contains(&(pipe.from, pipe.to));
        for pipe in inner.pipes.values_mut().filter(between) {
            pipe.pieces.clear();
            pipe.bytes = 0;
            (pipe.closed, pipe.reset) = (Some(now_ns), Some(now_ns));
        }
    }

    /// Lets each connection die without a sign, with the probability `percent`.
    pub(crate) fn drop_connections(&self, percent: u64) {
        let Inner {
            pipes, dice, trace, ..
        } = &mut *self.lock();
        let mut dies = false;
        for (id, pipe) in pipes {
            // The two directions of a connection have adjacent ids.
            if id.is_multiple_of(2) {
                dies = dice.percent(percent);
                trace.note("drop", &[*id, u64::from(dies)]);
            }
            pipe.is_dead |= dies;
        }
    }

    /// Sets the state of the address of `node`. Opening the address ends the remaining connections of the process that was there
    /// before.
    pub(crate) fn set_door(&self, node: u64, door: Door) {
        let mut inner = self.lock();
        inner.trace.note("door", &[node, door as u64]);
        // The waiting connections are dropped after the lock is released, because closing them takes the lock.
        let waited = inner.doors.insert(node, (door, VecDeque::new(), None));
        if door == Door::Dark {
            let of_node = |pipe: &&mut Pipe| pipe.from == node || pipe.to == node;
            for pipe in inner.pipes.values_mut().filter(of_node) {
                // Bytes that had left the machine still arrive. Held bytes are not sent again.
                let is_lost = pipe.to == node;
                pipe.pieces.retain(|(at, _)| !is_lost && *at != HELD);
                pipe.bytes = pipe.pieces.iter().map(|(_, bytes)| bytes.len()).sum();
            }
        }
        match door {
            Door::Dark => {}
            Door::Shut => inner.end_all(node),
            Door::Open => inner.end_orphans(node),
        }
        drop(inner);
        drop(waited);
    }

    /// Checks on a connection that is being made. `due` has the times at which its first and its second round trip end.
    fn dial(
        &self,
        from: u64,
        to: u64,
        due: &mut Option<(u64, u64)>,
        cx: &Context<'_>,
    ) -> Poll<std::io::Result<Io>> {
        let mut inner = self.lock();
        let there = inner.way(from, to);
        let back = inner.way(to, from);
        if there.is_partitioned || back.is_partitioned {
            *due = None;
            inner.dialing.push(cx.waker().clone());
            return Poll::Pending;
        }
        let (answered, shaken) = *due.get_or_insert_with(|| {
            let answered = inner.now_ns + inner.round_trip(from, to);
            (answered, answered + inner.round_trip(from, to))
        });
        let door = inner.doors.get(&to).map_or(Door::Shut, |(door, ..)| *door);
        let is_refused = door == Door::Shut || there.is_rejected;
        let at = if is_refused {
            answered
        } else {
            shaken + there.handshake_ms * 1_000 * US
        };
        if at > inner.now_ns || door == Door::Dark {
            inner.dialing.push(cx.waker().clone());
            return Poll::Pending;
        }
        if is_refused {
            return Poll::Ready(Err(ErrorKind::ConnectionRefused.into()));
        }
        let (out, into) = (inner.pipe(from, to), inner.pipe(to, from));
        let theirs = Io::new(self.clone(), to, into, out);
        let (_, backlog, acceptor) = inner.doors.get_mut(&to).expect("it is open");
        backlog.push_back(theirs);
        let wake = acceptor.take();
        drop(inner);
        wake.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(Io::new(self.clone(), from, out, into)))
    }
}

impl Inner {
    fn way(&self, from: u64, to: u64) -> Way {
        self.ways.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Draws the latency of one message on that path, in nanoseconds.
    fn latency(&mut self, from: u64, to: u64) -> u64 {
        let (low, high) = self.way(from, to).latency_us;
        self.dice.between(low, high) * US
    }

    fn round_trip(&mut self, from: u64, to: u64) -> u64 {
        self.latency(from, to) + self.latency(to, from)
    }

    /// Returns the arrival time of bytes sent now over a connection with the additional delay `lag_us`.
    fn arrival(&mut self, from: u64, to: u64, lag_us: u64) -> u64 {
        if self.way(from, to).is_partitioned {
            return HELD;
        }
        self.now_ns + self.latency(from, to) + lag_us * US
    }

    fn pipe(&mut self, from: u64, to: u64) -> u64 {
        let id = self.next_pipe;
        self.next_pipe += 1;
        // Some connections take a longer path than others.
        let lag_us = if self.dice.percent(10) {
            self.dice.below(8_000)
        } else {
            0
        };
        self.trace.note("connect", &[id, from, to, self.now_ns]);
        let pipe = Pipe {
            from,
            to,
            pieces: VecDeque::new(),
            bytes: 0,
            lag_us,
            last_ns: 0,
            closed: None,
            reset: None,
            is_unread: false,
            is_dead: false,
            reader: None,
            writer: None,
        };
        self.pipes.insert(id, pipe);
        id
    }

    /// Sends `bytes` on a connection.
    fn send(&mut self, id: u64, bytes: &[u8]) {
        let Some(pipe) = self.pipes.get(&id) else {
            return;
        };
        let (from, to, lag_us, last_ns) = (pipe.from, pipe.to, pipe.lag_us, pipe.last_ns);
        let (way, len) = (self.way(from, to), bytes.len() as u64);
        let at = if way.holds(bytes.len()) {
            HELD
        } else {
            let sending_ns = way.rate.map_or(0, |rate| len * 1_000_000 * US / rate);
            self.arrival(from, to, lag_us).max(last_ns) + sending_ns
        };
        let pipe = self.pipes.get_mut(&id).expect("it is there");
        if at != HELD {
            pipe.last_ns = at;
        }
        pipe.bytes += bytes.len();
        pipe.pieces.push_back((at, Bytes::copy_from_slice(bytes)));
        self.trace.note("send", &[id, at, len]);
    }

    /// Holds the bytes under way on a path that has become worse, or sends them on in order after it was healed.
    fn hold_or_release(&mut self, from: u64, to: u64) {
        let way = self.way(from, to);
        let ids: Vec<u64> = self.pipes.keys().copied().collect();
        for id in ids {
            let pipe = &self.pipes[&id];
            let (is_there, is_back) = (
                (pipe.from, pipe.to) == (from, to),
                (pipe.from, pipe.to) == (to, from),
            );
            if !is_there && !is_back {
                continue;
            }
            let (now_ns, lag_us) = (self.now_ns, pipe.lag_us);
            let next = self.arrival(from, to, lag_us);
            let pipe = self.pipes.get_mut(&id).expect("it is there");
            let moved = |at: u64, len: usize| match way.holds(len) {
                true if at > now_ns => HELD,
                false if at == HELD || way.rate.is_none() => at.min(next),
                _ => at,
            };
            if is_there {
                for (at, bytes) in &mut pipe.pieces {
                    *at = moved(*at, bytes.len());
                }
                pipe.closed = pipe.closed.map(|at| moved(at, 0));
                let arriving = pipe.pieces.iter().rev().find(|(at, _)| *at != HELD);
                pipe.last_ns = arriving.map_or(now_ns, |(at, _)| *at);
            } else {
                pipe.reset = pipe.reset.map(|at| moved(at, 0));
            }
        }
    }

    /// Closes one end of a connection: nothing more is sent on `out`, and nothing is read from `into`. The other end learns it,
    /// unless this machine has no power.
    fn close(&mut self, node: u64, out: u64, into: u64) {
        let is_dark = matches!(self.doors.get(&node), Some((Door::Dark, ..)));
        if let Some(pipe) = self.pipes.get_mut(&into) {
            pipe.is_unread = true;
            pipe.pieces.clear();
            pipe.bytes = 0;
        }
        if !is_dark {
            self.end(out, into);
        }
        self.forget();
    }

    /// Tells the other end that the connection is over.
    fn end(&mut self, out: u64, into: u64) {
        let Some(pipe) = self.pipes.get(&out).filter(|pipe| pipe.closed.is_none()) else {
            return;
        };
        let (from, to, lag_us, last_ns) = (pipe.from, pipe.to, pipe.lag_us, pipe.last_ns);
        let at = self.arrival(from, to, lag_us).max(last_ns);
        if let Some(pipe) = self.pipes.get_mut(&out) {
            pipe.closed.get_or_insert(at);
        }
        if let Some(pipe) = self.pipes.get_mut(&into) {
            pipe.reset.get_or_insert(at);
        }
    }

    /// Ends all connections of a process that is gone, in the order of their ids. The order in which a runtime drops its tasks
    /// would not do, because it depends on the number of tasks that ever existed.
    fn end_all(&mut self, node: u64) {
        let ids: Vec<u64> = self
            .pipes
            .iter()
            .filter(|(_, pipe)| pipe.from == node)
            .map(|(id, _)| *id)
            .collect();
        for out in ids {
            self.end(out, out ^ 1);
        }
    }

    /// Ends the connections that a restarted machine no longer knows.
    fn end_orphans(&mut self, node: u64) {
        let orphans: Vec<u64> = self
            .pipes
            .iter()
            .filter(|(_, pipe)| pipe.is_unread && pipe.to == node)
            .map(|(id, _)| *id)
            .collect();
        for into in orphans {
            // The two directions of a connection are created together and have adjacent ids.
            self.end(into ^ 1, into);
        }
    }

    /// Drops the connections that neither end uses any more.
    fn forget(&mut self) {
        let gone: Vec<u64> = self
            .pipes
            .iter()
            .filter(|(id, pipe)| {
                pipe.is_unread
                    && self
                        .pipes
                        .get(&(*id ^ 1))
                        .is_none_or(|other| other.is_unread)
            })
            .map(|(id, _)| *id)
            .collect();
        for id in gone {
            self.pipes.remove(&id);
        }
    }
}

/// Makes the connections of one node.
#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) net: Net,
    pub(crate) from: u64,
}

impl Connect for Dialer {
    type Io = Io;

    async fn connect(&self, addr: &str, _lane: Lane) -> std::io::Result<Io> {
        let to = node_at(addr).ok_or(ErrorKind::AddrNotAvailable)?;
        let mut due = None;
        std::future::poll_fn(|cx| self.net.dial(self.from, to, &mut due, cx)).await
    }
}

/// Returns the address of a node's peer listener.
pub(crate) fn addr_of(node: u64) -> String {
    format!("n{node}:1")
}

fn node_at(addr: &str) -> Option<u64> {
    addr.strip_prefix('n')?.strip_suffix(":1")?.parse().ok()
}
