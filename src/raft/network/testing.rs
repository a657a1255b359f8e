//! Test support: nodes that other nodes reach over real sockets. Tests can cut, stall and slow down the connections, separately for
//! each direction and purpose. The tests of the peer listener use this module and provide the listener.

pub(crate) mod faulty;

pub(crate) use faulty::{Fault, Faulty};

pub(crate) use crate::core::types::{Commands, Types};
pub(crate) use crate::health::vote_gate::Gate;
pub(crate) use crate::network::connect::{Connect, Lane, Tcp};
pub(crate) use crate::network::factory::Network;
pub(crate) use crate::network::link::Link;
pub use crate::network::unary::CallError;

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use openraft::{Config, SnapshotPolicy};
use quorate_storage::Vote;
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::state::State;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::time::Sleep;

use crate::core::{Member, Options, times};
use crate::fixtures::{log_options, state_options};
use crate::health::{PeerContext, PeerHealth};
use crate::network::call_limit;
use crate::network::pool::{CallLimits, Pool};
use crate::peer::Peer;
use crate::store::{FlushGate, LogStore, Marks, Raft, Snapshots, StateMachine};
use crate::wire::Call;

/// The cluster id of every test cluster.
pub(crate) const CLUSTER: &str = "00112233445566778899aabbccddeeff";

/// A node that serves its peers.
pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) addr: String,
    pub(crate) context: Arc<PeerContext>,
    pub(crate) raft: Raft,
    pub(crate) log: Log,
    /// Disk of the log.
    pub(crate) disk: ModelDisk,
    pub(crate) state: State,
    _dir: tempfile::TempDir,
}

/// Returns the options of test nodes. They are the default options.
pub(crate) fn options() -> Options {
    Options::default()
}

/// Returns the options of a sender that does not give up a stream because the machine is busy.
fn patient_options() -> Options {
    let mut options = options();
    options.election_max *= 100;
    options
}

/// Sends one call to the node at `addr`, within the time limit of the default options.
pub async fn unary_call(addr: &str, call: Call, body: Bytes) -> Result<Bytes, CallError> {
    let pool = Pool::new(
        Tcp::default(),
        addr,
        Lane::Unary,
        times::lease(&options()),
        Default::default(),
    );
    let limits = CallLimits::both(call_limit(&options(), call));
    Ok(pool.call(call, body, limits).await?.body)
}

impl Node {
    /// Starts a node of [`CLUSTER`] with an empty log and the vote gate `gate`. `serve` serves the node's peers at an address of
    /// its own.
    pub(crate) async fn start(
        id: u64,
        gate: Gate,
        serve: impl FnOnce(TcpListener, Peer),
    ) -> Arc<Node> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let tmp = tempfile::tempdir().unwrap();
        let dir = Arc::new(DataDir::open(&tmp.path().join("data"), id).unwrap());
        dir.set_cluster_id(CLUSTER, true).unwrap();
        let disk = ModelDisk::default();
        let log = Log::start(disk.clone(), &dir.identity().node_uuid, log_options()).unwrap();
        let state = State::open(&dir.state_dir(), state_options()).unwrap();
        let snapshots = Snapshots::open(tmp.path().join("snapshots"), None, None).unwrap();
        let marks = Marks::default();
        let machine = StateMachine::new(
            state.clone(),
            FlushGate::of(&log),
            snapshots.clone(),
            marks.clone(),
        );
        let health = PeerHealth::healthy();
        let network = Network::new(dir.clone(), &options(), health.clone());
        let store = LogStore::new(log.clone(), state.clone());
        let raft = openraft::Raft::new(id, config(), network, store, machine);
        let raft = raft.await.unwrap();
        let context = Arc::new(PeerContext {
            dir,
            me: member(&addr),
            gate,
            stopping: Default::default(),
            health,
            options: options(),
            raft: OnceLock::new(),
            read_queue: OnceLock::new(),
            log: log.clone(),
            marks,
            snapshots,
            filter_bytes_max: state.filter_bytes_max(),
        });
        assert!(context.raft.set(raft.clone()).is_ok());
        let peer = Peer::new(context.clone());
        serve(listener, peer);
        Arc::new(Node {
            id,
            addr,
            context,
            raft,
            log,
            disk,
            state,
            _dir: tmp,
        })
    }

    /// Returns the index of the last log entry.
    pub(crate) fn last_index(&self) -> Option<u64> {
        self.log.state().last.map(|last| last.index)
    }

    /// Returns the vote of this node, if it has one.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.log.state().vote
    }

    /// Returns a link to this node from `from`, over `connect`.
    pub(crate) fn link_from<C: Connect>(&self, from: &Stranger, lane: Lane, connect: C) -> Link<C> {
        let network =
            Network::with_connect(from.dir.clone(), &options(), PeerHealth::healthy(), connect);
        network.link(self.id, &member(&self.addr), lane)
    }

    /// Returns a link like [`Node::link_from`], but its sender waits longer before it gives up a stream.
    pub(crate) fn patient_link_from<C: Connect>(
        &self,
        from: &Stranger,
        lane: Lane,
        connect: C,
    ) -> Link<C> {
        let options = patient_options();
        let network =
            Network::with_connect(from.dir.clone(), &options, PeerHealth::healthy(), connect);
        network.link(self.id, &member(&self.addr), lane)
    }

    /// Returns a patient link from `from` to this node's address. Its requests are meant for node `target`.
    pub(crate) fn link_to(&self, target: u64, from: &Stranger, lane: Lane) -> Link<Tcp> {
        let network = Network::new(from.dir.clone(), &patient_options(), PeerHealth::healthy());
        network.link(target, &member(&self.addr), lane)
    }
}

/// A node that only sends requests. It has a data directory, but no consensus core.
pub(crate) struct Stranger {
    pub(crate) dir: Arc<DataDir>,
    _tmp: tempfile::TempDir,
}

impl Stranger {
    pub(crate) fn new(id: u64, cluster: &str) -> Stranger {
        let tmp = tempfile::tempdir().unwrap();
        let dir = DataDir::open(&tmp.path().join("data"), id).unwrap();
        dir.set_cluster_id(cluster, true).unwrap();
        Stranger {
            dir: Arc::new(dir),
            _tmp: tmp,
        }
    }
}

/// Returns the member record of a test node at `addr`.
pub(crate) fn member(addr: &str) -> Member {
    Member {
        peer_addr: addr.to_owned(),
        client_url: String::new(),
        ..Member::default()
    }
}

fn config() -> Arc<Config> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap();
    let options = options();
    let config = Config {
        heartbeat_interval: millis(options.heartbeat),
        election_timeout_min: millis(options.election_min),
        election_timeout_max: millis(options.election_max),
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        snapshot_policy: SnapshotPolicy::Never,
        ..Config::default()
    };
    Arc::new(config.validate().unwrap())
}
