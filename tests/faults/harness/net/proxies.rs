//! A proxy in front of each node, which knows the sender of each connection and needs no
//! privileges.
//!
//! A node advertises the addresses of its proxy: one for peers, and one for forwarded requests. The
//! sender is the process that owns the other end of the socket.
//!
//! ```text
//! client -> odd (single messages) -> pipe (bytes) -> node
//! client <- pipe (bytes) <- odd (lost answers) <---- node
//! ```
//!
//! During a partition, the proxy holds the bytes. The fault decides whether they are delivered
//! afterwards or dropped with their connection.

mod odd;

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use quorate_test_support::random::Random;
use rustix::net::{AddressFamily, SocketType, netlink, socket};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};

use crate::net::proxies::odd::{End, Line};
use crate::net::{Addresses, Place, Quality, Table, Tally};
use crate::world::lock;

/// How late a piece is whose packet was lost.
const SPIKE: Duration = Duration::from_millis(200);

/// Most bytes of a packet that passes a link which loses large ones.
const SMALL_PACKET_MAX: usize = 1400;

/// A listener of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Port {
    Peers,
    Clients,
}

/// State that all connections share.
struct Shared {
    table: watch::Sender<Table>,
    processes: Processes,
    finder: Finder,
    /// Selects the disturbed messages. It is shared, because a connection may carry only one
    /// message.
    random: Mutex<Random>,
    tally: Mutex<Tally>,
    /// The time that every piece takes, whatever the faults are.
    latency: Mutex<Duration>,
}

/// The proxies.
pub(super) struct Proxies {
    shared: Arc<Shared>,
    /// The listeners in front of each node, for peers and for clients, by the places that it had.
    listening: BTreeMap<u64, Vec<[AbortHandle; 2]>>,
    /// Its threads.
    runtime: Runtime,
}

impl Proxies {
    /// Starts the runtime, without any proxy.
    pub(super) fn start() -> io::Result<Proxies> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let processes = Processes::default();
        let shared = Arc::new(Shared {
            table: watch::Sender::new(Table::new()),
            finder: Finder::start(Arc::clone(&processes))?,
            processes,
            random: Mutex::new(Random::new(0)),
            tally: Mutex::default(),
            latency: Mutex::default(),
        });
        Ok(Proxies {
            shared,
            listening: BTreeMap::new(),
            runtime,
        })
    }

    /// Makes a place for a node that has these addresses.
    pub(super) fn add(&mut self, node: u64, own: Addresses) -> anyhow::Result<Place> {
        let before = |port, real| {
            self.runtime
                .block_on(listen(&self.shared, (node, port), real))
        };
        let (peer, for_peers) = before(Port::Peers, own.peer)?;
        let (client, for_clients) = before(Port::Clients, own.client)?;
        let listening = self.listening.entry(node).or_default();
        listening.push([for_peers, for_clients]);
        Ok(Place {
            listens: own,
            reached: Addresses { peer, client },
        })
    }

    /// Closes the places that a node had before its last one, with every connection through them.
    pub(super) fn close_former(&mut self, node: u64) {
        let listening = self.listening.entry(node).or_default();
        let last = listening.pop();
        listening.drain(..).flatten().for_each(|one| one.abort());
        listening.extend(last);
    }

    /// Sets the state of every direction.
    pub(super) fn apply(&self, table: &Table) {
        self.shared.table.send_replace(table.clone());
    }

    /// Sets the time that every piece takes on the connections that are made from now on.
    pub(super) fn set_latency(&self, latency: Duration) {
        *lock(&self.shared.latency) = latency;
    }

    /// Records the new process id of a node.
    pub(super) fn set_process(&self, node: u64, process: u32) {
        lock(&self.shared.processes).insert(node, process);
    }

    /// Returns the counters of disturbed messages.
    pub(super) fn tally(&self) -> Tally {
        *lock(&self.shared.tally)
    }
}

/// Listens in front of `to`, whose true address is `real`. Returns the address, and a handle that ends it with all its connections.
async fn listen(
    shared: &Arc<Shared>,
    to: (u64, Port),
    real: SocketAddr,
) -> io::Result<(SocketAddr, AbortHandle)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let shared = Arc::clone(shared);
    let listening = tokio::spawn(async move {
        let mut passing = JoinSet::new();
        while let Ok((stream, from)) = listener.accept().await {
            // However it ends, both connections end with it.
            passing.spawn(pass(stream, from, Arc::clone(&shared), to, real));
            while passing.try_join_next().is_some() {}
        }
    });
    Ok((address, listening.abort_handle()))
}

async fn pass(
    mut stream: TcpStream,
    from: SocketAddr,
    shared: Arc<Shared>,
    (to, port): (u64, Port),
    real: SocketAddr,
) -> io::Result<()> {
    let own = stream.local_addr()?;
    // The connection may be closed already.
    let Some(from) = shared.finder.find(from, own).await else {
        return Ok(());
    };
    stream.set_nodelay(true)?;
    let mut node = TcpStream::connect(real).await?;
    node.set_nodelay(true)?;
    let line = Arc::new(Line {
        shared,
        direction: (from, to),
        real,
        is_unanswered: AtomicBool::new(false),
    });
    let end = join(&line, port, &mut stream, &mut node).await;
    match end {
        End::Closed => {}
        End::Reset => {
            stream.set_zero_linger()?;
            node.set_zero_linger()?;
        }
        End::HalfOpen => {
            let is_node_told = lock(&line.shared.random).percent(50);
            let (told, not_told) = if is_node_told {
                (node, stream)
            } else {
                (stream, node)
            };
            drop(told);
            line.half_open().await;
            drop(not_told);
        }
    }
    Ok(())
}

/// Passes everything on between client and node, until the connection ends.
async fn join(line: &Arc<Line>, port: Port, client: &mut TcpStream, node: &mut TcpStream) -> End {
    let ((client_in, client_out), (node_in, node_out)) = (client.split(), node.split());
    let (requests, requested) = tokio::io::duplex(PIECE);
    let (answers, answered) = tokio::io::duplex(PIECE);
    let (from, to) = line.direction;
    let table = || line.shared.table.subscribe();
    let random = || Random::new(lock(&line.shared.random).next_u64());
    let latency = *lock(&line.shared.latency);
    tokio::select! {
        end = line.requests(client_in, requests) => end,
        end = line.answers(node_in, answers) => end,
        // However they end, both connections end with them.
        _ = run(requested, node_out, (from, to), Some(port), latency, table(), random()) => End::Closed,
        _ = run(answered, client_out, (to, from), None, latency, table(), random()) => End::Closed,
    }
}

// The owner of a socket, found in the files that the system shows of its processes.
//
// One thread serves all waiting connections, so only one scan runs at a time.

/// The processes of the nodes.
pub(super) type Processes = Arc<Mutex<BTreeMap<u64, u32>>>;

/// A question: the node whose socket is at the first address and connected to the second.
type Question = ((SocketAddr, SocketAddr), oneshot::Sender<Option<u64>>);

/// Finds the node that owns a socket.
#[derive(Clone)]
pub(super) struct Finder {
    questions: std::sync::mpsc::Sender<Question>,
}

impl Finder {
    /// Starts its thread, which ends with the last handle.
    pub(super) fn start(processes: Processes) -> io::Result<Finder> {
        let mut inodes = Inodes::open()?;
        let (questions, asked) = std::sync::mpsc::channel::<Question>();
        thread::spawn(move || {
            while let Ok(first) = asked.recv() {
                let waiting: Vec<Question> =
                    std::iter::once(first).chain(asked.try_iter()).collect();
                answer(waiting, &mut inodes, &lock(&processes).clone());
            }
        });
        Ok(Finder { questions })
    }

    /// The node whose process has the socket at `local` that is connected to `remote`.
    pub(super) async fn find(&self, local: SocketAddr, remote: SocketAddr) -> Option<u64> {
        let (sender, answer) = oneshot::channel();
        self.questions.send(((local, remote), sender)).ok()?;
        answer.await.ok()?
    }
}

fn answer(waiting: Vec<Question>, inodes: &mut Inodes, processes: &BTreeMap<u64, u32>) {
    let mut owners = None;
    for ((local, remote), sender) in waiting {
        // A failed query counts as a closed socket. The node then connects again.
        let inode = inodes.of(local, remote).ok().flatten();
        let owner = inode.and_then(|inode| {
            let owners = owners.get_or_insert_with(|| sockets(processes));
            owners.get(&inode.to_string()).copied()
        });
        // The asking task may have ended.
        let _ = sender.send(owner);
    }
}

/// Every socket of the nodes, by inode.
fn sockets(processes: &BTreeMap<u64, u32>) -> HashMap<String, u64> {
    let mut owners = HashMap::new();
    for (node, process) in processes {
        // A process that has ended has no files.
        let Ok(files) = fs::read_dir(format!("/proc/{process}/fd")) else {
            continue;
        };
        let links = files
            .flatten()
            .filter_map(|file| fs::read_link(file.path()).ok());
        for link in links {
            let name = link.to_string_lossy();
            if let Some(inode) = name
                .strip_prefix("socket:[")
                .and_then(|name| name.strip_suffix(']'))
            {
                owners.insert(inode.to_owned(), *node);
            }
        }
    }
    owners
}

// Looks up the inode of one connection with `sock_diag`. On a busy machine, reading the table of
// all connections takes longer than nodes wait for each other.

/// `SOCK_DIAG_BY_FAMILY`.
const BY_FAMILY: u16 = 20;
/// `NLM_F_REQUEST`.
const REQUEST: u16 = 1;
/// Bytes of a message's head.
const HEAD: usize = 16;
/// Where the inode stands in an answer: after its head, four bytes, the two addresses, and four numbers.
const INODE: usize = HEAD + 4 + 48 + 16;
const AF_INET: u8 = 2;
const IPPROTO_TCP: u8 = 6;

/// A netlink socket.
pub(super) struct Inodes(File);

impl Inodes {
    /// Opens the socket, which needs no privileges.
    pub(super) fn open() -> io::Result<Inodes> {
        let protocol = Some(netlink::SOCK_DIAG);
        let line = socket(AddressFamily::NETLINK, SocketType::DGRAM, protocol)?;
        Ok(Inodes(File::from(line)))
    }

    /// The inode of the socket at `local` that is connected to `remote`; none if there is no such socket.
    pub(super) fn of(&mut self, local: SocketAddr, remote: SocketAddr) -> io::Result<Option<u64>> {
        let mut question = Vec::with_capacity(72);
        question.extend_from_slice(&72_u32.to_ne_bytes());
        question.extend_from_slice(&BY_FAMILY.to_ne_bytes());
        question.extend_from_slice(&REQUEST.to_ne_bytes());
        question.extend_from_slice(&[0; 8]);
        question.extend_from_slice(&[AF_INET, IPPROTO_TCP, 0, 0]);
        // In whichever state.
        question.extend_from_slice(&u32::MAX.to_ne_bytes());
        question.extend_from_slice(&local.port().to_be_bytes());
        question.extend_from_slice(&remote.port().to_be_bytes());
        for address in [local, remote] {
            let IpAddr::V4(ip) = address.ip() else {
                return Ok(None);
            };
            question.extend_from_slice(&ip.octets());
            question.extend_from_slice(&[0; 12]);
        }
        // On whichever interface, and no cookie.
        question.extend_from_slice(&[0; 4]);
        question.extend_from_slice(&[0xff; 8]);
        self.0.write_all(&question)?;
        let mut answer = [0; 512];
        let length = self.0.read(&mut answer)?;
        let kind = u16::from_ne_bytes([answer[4], answer[5]]);
        if length < INODE + 4 || kind != BY_FAMILY {
            return Ok(None);
        }
        let inode: [u8; 4] = answer[INODE..INODE + 4].try_into().expect("four bytes");
        Ok(Some(u64::from(u32::from_ne_bytes(inode))).filter(|inode| *inode != 0))
    }
}

// One direction of one connection.

/// Bytes that travel as one piece.
pub(super) const PIECE: usize = 16 << 10;
/// Pieces under way at most; the sender waits beyond that, as with a full window.
const WINDOW: usize = 256;
/// How often a flapping direction is looked at.
const LOOK: Duration = Duration::from_millis(10);

/// Forwards bytes until one end closes or the direction loses its connections. Each connection
/// needs its own `random`, or a delay that broke one connection would also break all its
/// successors. `port` is the listener to which the bytes go, unless they are responses.
pub(super) async fn run(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    direction: (u64, u64),
    port: Option<Port>,
    latency: Duration,
    mut table: watch::Receiver<Table>,
    mut random: Random,
) -> io::Result<()> {
    let quality = |table: &watch::Receiver<Table>| {
        let found = table.borrow().get(&direction).copied();
        found.unwrap_or_default()
    };
    let born = quality(&table).generation;
    let (sender, mut pieces) = mpsc::channel::<(Instant, Vec<u8>)>(WINDOW);
    let watching = table.clone();
    let reading = async move {
        let mut buffer = vec![0; PIECE];
        loop {
            let count = from.read(&mut buffer).await?;
            if count == 0 {
                return Ok::<(), io::Error>(());
            }
            let due = Instant::now() + latency + late(quality(&watching), &mut random);
            if sender.send((due, buffer[..count].to_vec())).await.is_err() {
                return Ok(());
            }
        }
    };
    let writing = async move {
        while let Some((due, piece)) = pieces.recv().await {
            tokio::time::sleep_until(due.into()).await;
            let is_held = |quality: Quality| {
                quality.is_partitioned()
                    || (quality.loses_large_packets && piece.len() > SMALL_PACKET_MAX)
                    || (quality.blocks_client_port && port == Some(Port::Clients))
            };
            while is_held(quality(&table)) && quality(&table).generation == born {
                // A partition holds hundreds of connections after a minute. If all of them polled,
                // the proxy would also delay the healthy directions.
                if quality(&table).flaps.is_some() {
                    let _ = tokio::time::timeout(LOOK, table.changed()).await;
                } else if table.changed().await.is_err() {
                    return Ok(());
                }
            }
            if quality(&table).generation != born {
                return Ok(());
            }
            to.write_all(&piece).await?;
        }
        Ok::<(), io::Error>(())
    };
    tokio::pin!(reading, writing);
    tokio::select! {
        // Bytes that were read before the end still go out.
        read = &mut reading => read.and(writing.await),
        written = &mut writing => written,
    }
}

fn late(quality: Quality, random: &mut Random) -> Duration {
    let delay = random.time(quality.delay);
    if random.percent(quality.spikes) {
        delay + SPIKE
    } else {
        delay
    }
}
