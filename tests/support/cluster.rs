//! Nodes as real processes, on ports and directories of their own, killed when the test ends. They run the binary that was
//! built with the tests, or the one that `QUORATE_BIN` names.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output};

use tempfile::TempDir;

use super::endpoint::{self, Endpoint};
use super::http::{Connection, Response};
use super::ports::Ports;
use super::process::{Process, Serve, Signal, program};
pub use super::wait::PATIENCE;
use super::wait::wait_for;

/// Flags for a test that waits for an election or for the end of a lease.
pub const ELECTIONS: &[&str] = &[
    "--heartbeat=100ms",
    "--election-min=1s",
    "--election-max=1500ms",
];

/// Flags for all other tests. The lease outlasts [`PATIENCE`], so load cannot change the leader. The
/// first election of a cluster does not wait for a timer.
const NO_ELECTIONS: &[&str] = &[
    "--heartbeat=100ms",
    "--election-min=60s",
    "--election-max=2m",
    "--quorum-loss-probe=4m",
    "--timeout-default=60s",
    "--stop-hand-over=60s",
];

/// Flags of all nodes. A busy machine must not count as a broken disk or as overload, and a node
/// need not fill a large log file with zeros.
const COMMON: &[&str] = &[
    "--flush-abort=10m",
    "--lag-max=10m",
    "--log-segment-bytes=4MiB",
];

/// The size of a large value in bytes.
pub const VALUE: usize = 64 << 10;

/// Settings of a log that stays short.
pub const SMALL: &[&str] = &[
    "--log-segment-bytes",
    "1MiB",
    "--snapshot-log-bytes",
    "3MiB",
    "--log-keep-bytes",
    "1MiB",
];

/// A cluster of nodes numbered from 1.
pub struct Cluster {
    nodes: Vec<Node>,
    dir: TempDir,
    ports: Ports,
    style: Style,
    flags: Vec<&'static str>,
    /// Settings of single nodes, as environment variables.
    settings: BTreeMap<u64, Vec<(&'static str, String)>>,
    way: Option<Way>,
    /// Where the peers reach each node, if not at its listener.
    advertised: BTreeMap<u64, SocketAddr>,
}

/// Puts a proxy in front of the peer listener of a node, and returns its address.
pub type Way = Box<dyn Fn(SocketAddr) -> SocketAddr + Send + Sync>;

/// How the nodes are run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// With timeouts that a test can wait for.
    Elections,
    /// With timeouts so long that only the first leader is elected. Any other one took over from a leader.
    NoElections,
}

impl Style {
    /// A single node never waits for an election.
    fn of(size: u64) -> Style {
        if size == 1 {
            Style::NoElections
        } else {
            Style::Elections
        }
    }
}

struct Node {
    id: u64,
    process: Option<Process>,
}

impl Cluster {
    /// Starts `size` nodes and leaves them unformed.
    pub fn unformed(size: u64) -> Cluster {
        Cluster::spawn(size, Style::of(size), &[], None)
    }

    /// A formed cluster whose nodes are started with more flags.
    pub fn formed_with(size: u64, flags: &[&'static str]) -> Cluster {
        Cluster::spawn(size, Style::of(size), flags, None).form()
    }

    /// The same, but the nodes reach each other by `way`.
    pub fn formed_by_way(size: u64, flags: &[&'static str], way: Way) -> Cluster {
        Cluster::spawn(size, Style::of(size), flags, Some(way)).form()
    }

    /// A cluster without nodes. [`Cluster::start_listed`] adds them.
    pub fn empty() -> Cluster {
        Cluster::empty_with(&[])
    }

    /// The same, but its nodes are started with more flags.
    pub fn empty_with(flags: &[&'static str]) -> Cluster {
        Cluster::spawn(0, Style::Elections, flags, None)
    }

    /// A cluster without nodes, in which no node is elected after the first leader.
    pub fn empty_without_elections() -> Cluster {
        Cluster::spawn(0, Style::NoElections, &[], None)
    }

    fn spawn(size: u64, style: Style, flags: &[&'static str], way: Option<Way>) -> Cluster {
        let nodes = (1..=size).map(|id| Node { id, process: None }).collect();
        let dir = tempfile::tempdir().expect("a temporary directory");
        let ports = Ports::reserve();
        let mut cluster = Cluster {
            nodes,
            dir,
            ports,
            style,
            flags: flags.to_vec(),
            settings: BTreeMap::new(),
            way,
            advertised: BTreeMap::new(),
        };
        for id in 1..=size {
            cluster.start(id);
        }
        cluster
    }

    /// Starts `size` nodes, forms the cluster and waits until all are ready.
    pub fn formed(size: u64) -> Cluster {
        Cluster::unformed(size).form()
    }

    /// The same, but no node is elected after the first leader.
    pub fn without_elections(size: u64) -> Cluster {
        Cluster::without_elections_with(size, &[])
    }

    /// The same with more flags.
    pub fn without_elections_with(size: u64, flags: &[&'static str]) -> Cluster {
        Cluster::spawn(size, Style::NoElections, flags, None).form()
    }

    fn form(self) -> Cluster {
        let answer = self.init(1, self.nodes.len() as u64);
        assert_eq!(answer.status, 201, "{}", answer.text());
        self.wait_all_ready();
        self
    }

    /// The ids of all nodes, running or not.
    pub fn ids(&self) -> Vec<u64> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// The ids of the nodes that run (paused ones too).
    pub fn running(&self) -> Vec<u64> {
        let running = self.nodes.iter().filter(|node| node.process.is_some());
        running.map(|node| node.id).collect()
    }

    /// Where node `id` serves clients.
    pub fn addr(&self, id: u64) -> SocketAddr {
        ([127, 0, 0, 1], self.ports.client(id)).into()
    }

    /// Where every node serves clients, in order of id.
    pub fn addrs(&self) -> Vec<SocketAddr> {
        self.ids().into_iter().map(|id| self.addr(id)).collect()
    }

    /// The data directory of node `id`.
    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node{id}"))
    }

    /// One request to node `id`.
    pub fn ask(&self, id: u64, method: &str, path: &str, body: &str) -> std::io::Result<Response> {
        self.endpoint(id).ask(method, path, body)
    }

    /// Asks node `via` to form a cluster of the first `size` nodes.
    pub fn init(&self, via: u64, size: u64) -> Response {
        wait_for("the listener", PATIENCE, || {
            Connection::open(self.addr(via)).ok()
        });
        let member = |id| endpoint::member(id, self.peer_addr(id), self.addr(id));
        let members: Vec<_> = (1..=size).map(member).collect();
        // On a busy machine, the nodes start for longer than a request waits.
        wait_for("the nodes to start", PATIENCE, || {
            let answer = self.endpoint(via).init(&members).expect("an answer");
            let is_early = ["not_ready", "peer_unreachable"].contains(&&*answer.field("code"));
            (!is_early).then_some(answer)
        })
    }

    /// Starts node `id` on its data directory.
    pub fn start(&mut self, id: u64) {
        let dir = self.data_dir(id);
        self.launch(id, Some(id), &dir);
    }

    /// Starts node `id`, which finds its id in the setting `join`.
    pub fn start_listed(&mut self, id: u64) {
        if !self.ids().contains(&id) {
            self.nodes.push(Node { id, process: None });
        }
        let dir = self.data_dir(id);
        self.launch(id, None, &dir);
    }

    /// Starts another process with the node id `id`, on the directory `dir` and the ports of node
    /// `place`.
    pub fn start_as(&mut self, id: u64, place: u64, dir: &Path) {
        if !self.ids().contains(&place) {
            self.nodes.push(Node {
                id: place,
                process: None,
            });
        }
        self.launch(place, Some(id), dir);
    }

    /// Sets settings of node `id`, as environment variables. They apply when it starts the next time.
    pub fn set(&mut self, id: u64, settings: Vec<(&'static str, String)>) {
        self.settings.insert(id, settings);
    }

    /// The log of node `id`.
    pub fn log(&self, id: u64) -> String {
        fs::read_to_string(self.log_path(id)).unwrap_or_default()
    }

    /// Where the peers reach node `id`.
    pub fn peer_addr(&self, id: u64) -> SocketAddr {
        let listener = ([127, 0, 0, 1], self.ports.peer(id)).into();
        self.advertised.get(&id).copied().unwrap_or(listener)
    }

    /// Starts a process in the place of node `place`. Without `id`, it finds its node id itself.
    fn launch(&mut self, place: u64, id: Option<u64>, dir: &Path) {
        if let Some(way) = &self.way
            && !self.advertised.contains_key(&place)
        {
            let address = way(self.peer_addr(place));
            self.advertised.insert(place, address);
        }
        let serve = Serve {
            id,
            data_dir: dir,
            listen: self.addr(place),
            peer_listen: ([127, 0, 0, 1], self.ports.peer(place)).into(),
            advertise_peer: self.peer_addr(place),
        };
        let mut command = serve.command(Command::new(program()));
        command
            .args(COMMON)
            .args(match self.style {
                Style::Elections => ELECTIONS,
                Style::NoElections => NO_ELECTIONS,
            })
            .args(&self.flags)
            .envs(self.settings.get(&place).cloned().unwrap_or_default());
        let process =
            Process::spawn(&mut command, &self.log_path(place)).expect("the binary starts");
        let node = self.node(place);
        assert!(node.process.is_none(), "node {place} runs already");
        node.process = Some(process);
    }

    /// Starts a new node that is not yet a member.
    pub fn join(&mut self, id: u64) {
        self.nodes.push(Node { id, process: None });
        self.start(id);
    }

    /// Node `id` as the command line names it: id, peer address, client URL.
    pub fn member(&self, id: u64) -> String {
        self.member_at(id, id)
    }

    /// Node `id` in the place of node `place`.
    pub fn member_at(&self, id: u64, place: u64) -> String {
        let (peer, client) = (self.peer_addr(place), self.addr(place));
        format!("{id}={peer},http://{client}")
    }

    /// Waits until node `id` has ended by itself.
    pub fn wait_end(&mut self, id: u64) -> ExitStatus {
        let mut process = self.node(id).process.take().expect("it runs");
        wait_for("the end of a node", PATIENCE, || {
            process.try_wait().expect("it can be waited for")
        })
    }

    /// Kills node `id` with SIGKILL.
    pub fn kill(&mut self, id: u64) {
        let mut process = self.node(id).process.take().expect("it runs");
        process.kill().expect("it can be killed");
    }

    /// Memory that node `id` holds, in bytes.
    pub fn memory(&mut self, id: u64) -> u64 {
        self.process(id).memory().expect("it runs")
    }

    /// Sends SIGTERM to node `id` and waits for its end.
    pub fn terminate(&mut self, id: u64) -> ExitStatus {
        self.signal(id, Signal::TERM);
        self.wait_end(id)
    }

    /// Freezes node `id` (SIGSTOP), and waits until all of its threads have stopped. On a busy machine, they can answer peers for a while
    /// after the signal was sent.
    pub fn pause(&mut self, id: u64) {
        self.signal(id, Signal::STOP);
        let process = self.process(id);
        wait_for("a frozen node", PATIENCE, || {
            process.is_frozen().expect("it runs").then_some(())
        });
    }

    /// Lets a frozen node go on (SIGCONT).
    pub fn resume(&mut self, id: u64) {
        self.signal(id, Signal::CONT);
    }

    /// The role of node `id`, if it answers at once.
    pub fn role(&self, id: u64) -> Option<String> {
        self.endpoint(id).role()
    }

    /// Waits until one of `among` leads, and gives its id. Never asks the others: they may be paused.
    pub fn wait_leader(&self, among: &[u64]) -> u64 {
        wait_for("a leader", PATIENCE, || {
            among
                .iter()
                .copied()
                .find(|id| self.role(*id).as_deref() == Some("leader"))
        })
    }

    /// Waits until node `id` is ready.
    pub fn wait_ready(&self, id: u64) {
        wait_for(&format!("node {id} to be ready"), PATIENCE, || {
            self.endpoint(id).is_ready().then_some(())
        });
    }

    /// Waits until every running node is ready.
    pub fn wait_all_ready(&self) {
        for id in self.running() {
            self.wait_ready(id);
        }
    }

    /// Waits until every running node has applied at least `index`.
    pub fn wait_applied(&self, index: u64) {
        for id in self.running() {
            wait_for(&format!("node {id} to apply {index}"), PATIENCE, || {
                (self.endpoint(id).applied_index()? >= index).then_some(())
            });
        }
    }

    /// Sends a signal to node `id`.
    pub fn signal(&mut self, id: u64, signal: Signal) {
        self.process(id).signal(signal).expect("it runs");
    }

    fn endpoint(&self, id: u64) -> Endpoint {
        Endpoint::new(self.addr(id))
    }

    fn process(&mut self, id: u64) -> &Process {
        self.node(id).process.as_ref().expect("it runs")
    }

    fn node(&mut self, id: u64) -> &mut Node {
        self.nodes
            .iter_mut()
            .find(|node| node.id == id)
            .expect("a node of this cluster")
    }

    fn log_path(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node{id}.log"))
    }
}

impl Drop for Cluster {
    #[expect(
        clippy::print_stderr,
        reason = "what the nodes logged explains the failure"
    )]
    fn drop(&mut self) {
        for id in self.running() {
            self.kill(id);
        }
        if std::thread::panicking() {
            for id in self.ids() {
                let log = fs::read_to_string(self.log_path(id)).unwrap_or_default();
                let tail: Vec<&str> = log.lines().rev().take(25).collect();
                let tail: Vec<&str> = tail.into_iter().rev().collect();
                eprintln!("--- the last lines of node {id} ---\n{}", tail.join("\n"));
            }
        }
    }
}

/// All that a program printed.
pub fn said(output: &Output) -> String {
    let (out, err) = (&output.stdout, &output.stderr);
    String::from_utf8_lossy(out).into_owned() + &String::from_utf8_lossy(err)
}

/// The metric `name` of node `id`.
pub fn metric(cluster: &Cluster, id: u64, name: &str) -> Option<f64> {
    cluster.endpoint(id).metric(name)
}
