//! The laboratory: receives the connections and the orders of the nodes, keeps the faults that are in force, and delays, holds or breaks
//! the connections accordingly.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quorate_net::laboratory::{
    FaultPlan, Faults, LinkState, Message, NodeProcess, Order, Preset, ProcessState, Refusal, Reply,
};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, sleep_until};

use super::node::{Demand, DevNode, POLL};
use crate::node::raise_open_files;

/// Maximum length of the first line of a connection, in bytes. The order from the largest body that a node accepts is shorter.
const LINE_LEN_MAX: u64 = 8 << 20;
/// Time between the response to an order and a signal to the node that passed the order on. The node sends the response to its client
/// in this time.
const RESPONSE_TIME: Duration = Duration::from_millis(300);
/// Maximum time for healed nodes to get a new process.
const START_TIME_MAX: Duration = Duration::from_secs(1);

/// A pair of node ids, the smaller one first.
type Pair = [u64; 2];

/// The laboratory of a local cluster.
pub struct LaboratoryServer {
    listener: TcpListener,
    /// Node of each client address and peer address.
    addresses: BTreeMap<SocketAddr, u64>,
    links: BTreeMap<Pair, watch::Sender<LinkFault>>,
    nodes: Arc<parking_lot::Mutex<BTreeMap<u64, DevNode>>>,
    /// The preset that is in force. The lock is held while an order is executed, so that two orders do not mix.
    preset: Mutex<Option<Preset>>,
}

/// Opens a port that the system chooses, for [`LaboratoryServer::new`]. Each connection between two nodes needs two open files of this
/// process, so this function also raises its limit on open files.
pub async fn listen() -> io::Result<TcpListener> {
    raise_open_files(0).map_err(io::Error::other)?;
    TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await
}

impl LaboratoryServer {
    /// Creates a laboratory without faults for the nodes with these addresses.
    pub fn new(
        listener: TcpListener,
        addresses: BTreeMap<SocketAddr, u64>,
        nodes: Arc<parking_lot::Mutex<BTreeMap<u64, DevNode>>>,
    ) -> LaboratoryServer {
        let ids: Vec<u64> = nodes.lock().keys().copied().collect();
        let greater = |a: u64| ids.iter().copied().filter(move |b| a < *b);
        let pairs = ids.iter().flat_map(|a| greater(*a).map(|b| [*a, b]));
        let links = pairs.map(|pair| (pair, watch::Sender::default()));
        LaboratoryServer {
            listener,
            addresses,
            links: links.collect(),
            nodes,
            preset: Mutex::default(),
        }
    }

    /// Serves the nodes. Never returns.
    pub async fn run(self: Arc<Self>) {
        loop {
            // An error concerns one connection only, or the limit of open files.
            let Ok((stream, _)) = self.listener.accept().await else {
                sleep(RESPONSE_TIME).await;
                continue;
            };
            let server = self.clone();
            tokio::spawn(async move {
                // The node gets the error, too.
                let _ = server.serve(stream).await;
            });
        }
    }

    async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut stream = BufReader::new(stream);
        let mut line = String::new();
        (&mut stream)
            .take(LINE_LEN_MAX)
            .read_line(&mut line)
            .await?;
        // A node sends nothing else before it has the response.
        let mut stream = stream.into_inner();
        match serde_json::from_str(&line)? {
            Message::Connect { from, to } => self.connect(stream, from, &to).await,
            Message::Order {
                from,
                leader,
                order,
            } => {
                let answer = self.obey(order, from, leader).await;
                stream.write_all(&serde_json::to_vec(&answer)?).await
            }
        }
    }

    /// Connects `stream`, which comes from node `from`, to the address `to`.
    async fn connect(&self, mut stream: TcpStream, from: u64, to: &str) -> io::Result<()> {
        let address = to.parse().ok();
        let known = address.and_then(|address| Some((address, *self.addresses.get(&address)?)));
        let link =
            known.and_then(|(address, node)| Some((address, self.links.get(&pair(from, node))?)));
        let Some((address, link)) = link else {
            return stream.write_u8(Reply::Unknown as u8).await;
        };
        let establish = async {
            establish(link).await;
            TcpStream::connect(address).await
        };
        let mut byte = [0];
        let far = tokio::select! {
            far = establish => far,
            // The node has given up, because it sends nothing before it has the reply.
            _ = stream.peek(&mut byte) => return Ok(()),
        };
        let Ok(far) = far else {
            return stream.write_u8(Reply::Refused as u8).await;
        };
        far.set_nodelay(true)?;
        stream.write_u8(Reply::Connected as u8).await?;
        join(stream, far, link).await;
        Ok(())
    }

    /// Executes an order that node `from` has passed on. Returns the faults that are in force afterwards.
    async fn obey(&self, order: Order, from: u64, leader: Option<u64>) -> Result<Faults, Refusal> {
        let mut in_force = self.preset.lock().await;
        match order {
            Order::Show => {}
            Order::Replace(plan) => {
                self.replace(&plan, from).await?;
                *in_force = None;
            }
            Order::Preset(preset) => {
                let ids: Vec<u64> = self.nodes.lock().keys().copied().collect();
                if ids.len() < 3 {
                    let detail = "the preset needs a cluster of three nodes";
                    return Err(invalid("/preset", detail));
                }
                let plan = FaultPlan {
                    links: links(preset, &ids, leader).ok_or(Refusal::NoLeader)?,
                    ..FaultPlan::default()
                };
                self.replace(&plan, from).await?;
                *in_force = Some(preset);
            }
            Order::Reset(nodes) => {
                let link = self.links.get(&self.link(nodes, "/nodes")?);
                link.expect("checked above")
                    .send_modify(|fault| fault.resets += 1);
            }
            Order::Kill(id) => self.kill(id, from)?,
        }
        Ok(self.faults(*in_force))
    }

    /// Returns the pair of `nodes`. `pointer` leads to it in the request.
    fn link(&self, nodes: [u64; 2], pointer: &str) -> Result<Pair, Refusal> {
        self.check_nodes(&nodes, pointer)?;
        let pair = pair(nodes[0], nodes[1]);
        match self.links.contains_key(&pair) {
            true => Ok(pair),
            false => Err(invalid(pointer, "a connection needs two different nodes")),
        }
    }

    fn check_nodes(&self, ids: &[u64], pointer: &str) -> Result<(), Refusal> {
        let nodes = self.nodes.lock();
        match ids.iter().position(|id| !nodes.contains_key(id)) {
            None => Ok(()),
            Some(place) => {
                let detail = format!("there is no node {}", ids[place]);
                Err(invalid(&format!("{pointer}/{place}"), &detail))
            }
        }
    }

    /// Replaces all faults by those of `plan`.
    async fn replace(&self, plan: &FaultPlan, from: u64) -> Result<(), Refusal> {
        let mut links = BTreeMap::new();
        for (place, link) in plan.links.iter().enumerate() {
            let pointer = format!("/links/{place}/nodes");
            if links
                .insert(self.link(link.nodes, &pointer)?, link)
                .is_some()
            {
                return Err(invalid(&pointer, "the connection is given twice"));
            }
        }
        self.check_nodes(&plan.paused, "/paused")?;
        self.check_nodes(&plan.stopped, "/stopped")?;
        if let Some(place) = plan.paused.iter().position(|id| plan.stopped.contains(id)) {
            let pointer = format!("/paused/{place}");
            return Err(invalid(&pointer, "a stopped node cannot be paused"));
        }
        let state = |id: &u64| match id {
            id if plan.stopped.contains(id) => ProcessState::Stopped,
            id if plan.paused.contains(id) => ProcessState::Paused,
            _ => ProcessState::Running,
        };
        let has_healer = self
            .nodes
            .lock()
            .iter()
            .any(|(id, node)| !node.has_failed && state(id) == ProcessState::Running);
        if !has_healer {
            let field = if plan.paused.is_empty() {
                "/stopped"
            } else {
                "/paused"
            };
            let detail =
                "one node must keep running, because only a running node can heal the others";
            return Err(invalid(field, detail));
        }
        for (pair, link) in &self.links {
            let fault = links.get(pair);
            link.send_modify(|now| {
                now.delay = Duration::from_millis(fault.map_or(0, |link| link.delay_ms.into()));
                now.is_partitioned = fault.is_some_and(|link| link.cut);
            });
        }
        let demand = |id: &u64, node: &mut DevNode| {
            node.demand(Demand {
                state: state(id),
                kill: false,
                due: due(*id, from),
            });
        };
        for (id, node) in self.nodes.lock().iter_mut().filter(|(id, _)| **id != from) {
            demand(id, node);
        }
        // The response then shows the new process of each node that was stopped before.
        let has_started = |(id, node): (&u64, &DevNode)| {
            *id == from
                || node.has_failed
                || state(id) == ProcessState::Stopped
                || node.process().1.is_some()
        };
        let until = Instant::now() + START_TIME_MAX;
        while !self.nodes.lock().iter().all(has_started) && Instant::now() < until {
            sleep(POLL).await;
        }
        // This node may be paused soon, so it must not wait for the others.
        if let Some(node) = self.nodes.lock().get_mut(&from) {
            demand(&from, node);
        }
        Ok(())
    }

    fn kill(&self, id: u64, from: u64) -> Result<(), Refusal> {
        let mut nodes = self.nodes.lock();
        let node = nodes.get_mut(&id);
        let node = node.ok_or_else(|| invalid("/node", &format!("there is no node {id}")))?;
        if node.process().1.is_none() {
            return Err(invalid("/node", "the node is already stopped"));
        }
        node.demand(Demand {
            // The next process of a paused node is not paused.
            state: ProcessState::Running,
            kill: true,
            due: due(id, from),
        });
        Ok(())
    }

    fn faults(&self, preset: Option<Preset>) -> Faults {
        let links = self.links.iter().map(|(nodes, fault)| {
            let fault = fault.borrow();
            LinkState {
                nodes: *nodes,
                delay_ms: u32::try_from(fault.delay.as_millis()).unwrap_or(u32::MAX),
                cut: fault.is_partitioned,
            }
        });
        let nodes = self.nodes.lock();
        let nodes = nodes.iter().map(|(id, node)| {
            let (state, process) = node.process();
            NodeProcess {
                id: *id,
                state,
                process,
            }
        });
        Faults {
            links: links.collect(),
            nodes: nodes.collect(),
            preset,
            presets: Preset::ALL.map(Preset::info).to_vec(),
        }
    }
}

fn pair(a: u64, b: u64) -> Pair {
    [a.min(b), a.max(b)]
}

/// Returns the time of the next signal to node `id`, if node `from` passes the order on.
fn due(id: u64, from: u64) -> std::time::Instant {
    let now = std::time::Instant::now();
    if id == from { now + RESPONSE_TIME } else { now }
}

fn invalid(pointer: &str, detail: &str) -> Refusal {
    Refusal::Invalid {
        pointer: pointer.to_owned(),
        detail: detail.to_owned(),
    }
}

/// Delay of the slow replica, in milliseconds. A leader waits at most 75 ms for a new connection, which needs a message in each direction.
/// With a longer delay, the replica would be cut off and not slow.
const SLOW_MS: u32 = 30;
/// Delays between three regions, in milliseconds. They are a fifth of those between Europe, North America and East Asia, because
/// the nodes of `quorate dev` have short election timeouts.
const REGIONS_MS: [([u64; 2], u32); 3] = [([1, 2], 9), ([2, 3], 16), ([1, 3], 22)];

/// Returns the faulty connections of `preset` in a cluster of the nodes `ids`, which are three. Returns `None` if the preset depends on
/// the leader, but there is none.
fn links(preset: Preset, ids: &[u64], leader: Option<u64>) -> Option<Vec<LinkState>> {
    let link = |nodes, delay_ms, cut| LinkState {
        nodes,
        delay_ms,
        cut,
    };
    let of = |node: u64| {
        let others = ids.iter().filter(move |other| **other != node);
        others.map(move |other| [node, *other])
    };
    let links = match preset {
        Preset::IsolatedLeader => {
            let links = of(leader?);
            links.map(|nodes| link(nodes, 0, true)).collect()
        }
        Preset::SlowReplica => {
            let leader = leader?;
            let follower = ids.iter().rfind(|id| **id != leader)?;
            let links = of(*follower);
            links.map(|nodes| link(nodes, SLOW_MS, false)).collect()
        }
        Preset::ThreeRegions => {
            let links = REGIONS_MS.iter();
            links
                .map(|(nodes, delay)| link(*nodes, *delay, false))
                .collect()
        }
    };
    Some(links)
}

/// Maximum number of bytes that are read at once.
const PIECE: usize = 64 << 10;
/// Maximum number of bytes that one direction of a connection holds. The sender then has to wait, as with a full TCP window.
const HELD_MAX: usize = 16 << 20;

/// The faults of the connections between two nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LinkFault {
    /// Time that each byte needs in either direction.
    delay: Duration,
    /// Set if no byte arrives.
    is_partitioned: bool,
    /// Number of times that the connections were broken.
    resets: u32,
}

impl LinkFault {
    fn is_none(&self) -> bool {
        self.delay.is_zero() && !self.is_partitioned
    }
}

/// Waits until a message that was sent at the time `sent` arrives, if it has to pass the link `ways` times.
async fn arrive(fault: &mut watch::Receiver<LinkFault>, sent: Instant, ways: u32) {
    loop {
        let now = *fault.borrow_and_update();
        let due = sent + now.delay * ways;
        // A timer would round the time up to the next millisecond.
        if !now.is_partitioned && due <= Instant::now() {
            return;
        }
        tokio::select! {
            biased;
            () = sleep_until(due), if !now.is_partitioned => return,
            // The sender exists as long as the laboratory.
            _ = fault.changed() => {}
        }
    }
}

/// Waits until a new connection over the link would be established.
async fn establish(fault: &watch::Sender<LinkFault>) {
    arrive(&mut fault.subscribe(), Instant::now(), 2).await;
}

/// Carries bytes between the ends of a connection until both ends have closed it, or it breaks.
async fn join(mut near: TcpStream, mut far: TcpStream, fault: &watch::Sender<LinkFault>) {
    let mut resets = fault.subscribe();
    let before = resets.borrow().resets;
    let is_broken = {
        let (mut near, mut far) = (near.split(), far.split());
        let there = carry(&mut near.0, &mut far.1, fault.subscribe());
        let back = carry(&mut far.0, &mut near.1, fault.subscribe());
        tokio::select! {
            ended = async { tokio::try_join!(there, back) } => ended.is_err(),
            _ = resets.wait_for(|fault| fault.resets != before) => true,
        }
    };
    if is_broken {
        // Both ends then get an error instead of the end of the data. An end that is already gone needs none.
        let _ = near.set_zero_linger();
        let _ = far.set_zero_linger();
    }
}

/// Carries bytes in one direction. The end of the data, or an error of the connection, takes as long as the data.
async fn carry(
    from: &mut ReadHalf<'_>,
    to: &mut WriteHalf<'_>,
    mut fault: watch::Receiver<LinkFault>,
) -> io::Result<()> {
    let mut held: VecDeque<(Instant, io::Result<Bytes>)> = VecDeque::new();
    let (mut held_len, mut has_ended) = (0, false);
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(PIECE);
        let oldest = held.front().map_or_else(Instant::now, |(sent, _)| *sent);
        tokio::select! {
            biased;
            () = arrive(&mut fault, oldest, 1), if !held.is_empty() => {
                let piece = held.pop_front().map(|(_, piece)| piece);
                let piece = piece.expect("it is not empty")?;
                if piece.is_empty() {
                    return to.shutdown().await;
                }
                held_len -= piece.len();
                to.write_all(&piece).await?;
            }
            read = from.read_buf(&mut buffer), if !has_ended && held_len < HELD_MAX => {
                has_ended = !matches!(read, Ok(1..));
                // Without a fault, the bytes are written at once, which takes less time than a queue.
                if !has_ended && held.is_empty() && fault.borrow().is_none() {
                    to.write_all(&buffer).await?;
                    buffer.clear();
                    continue;
                }
                held_len += buffer.len();
                // A copy has the size of the piece. The buffer can be much larger.
                held.push_back((Instant::now(), read.map(|_| Bytes::copy_from_slice(&buffer))));
                buffer.clear();
            }
        }
    }
}

#[cfg(test)]
mod tests;
