//! Nodes of one cluster in one process, on real stores: the log on a model disk, the state in a directory.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::since;
use quorate_machine::testing;
use quorate_storage::directory::FreeSpace;
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::log::model::ModelDisk;
use quorate_storage::state::State;

use crate::core::{Initialized, Member, Options, SnapshotOptions, WriteError, Written};
use crate::fixtures::{log_options, state_options};
use crate::handle::RaftHandle;
use crate::health::{BootHistory, Clocks, PeerContext, PeerHealth, Space};
use crate::recovery::repair::Opening;
use crate::start;
use crate::start::Parts;
use crate::store::Raft;
use crate::tests::net;
use crate::tests::net::TestNet;

/// Bytes of the disk of each node.
const DISK_LEN: u64 = 100 << 30;

/// The deadline of everything that must happen by itself. It only ends a test that hangs.
pub(crate) const PATIENCE: Duration = Duration::from_secs(100);

/// Times for a test that waits for an election or for the end of a lease.
pub(crate) fn fast() -> Options {
    Options {
        heartbeat: Duration::from_millis(60),
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(1000),
        quorum_loss_probe: Duration::from_millis(2000),
        flush_abort: PATIENCE,
        // The log contains only the entries of the tests.
        cluster_version: since::FIRST,
        ..Options::default()
    }
}

/// Times for all other tests. They outlast [`PATIENCE`], so load cannot change the leader, and no
/// timer can make a test pass. The first election of a cluster does not wait for a timer.
pub(crate) fn patient() -> Options {
    Options {
        election_min: PATIENCE * 2,
        election_max: PATIENCE * 4,
        quorum_loss_probe: PATIENCE * 8,
        ..fast()
    }
}

/// A snapshot for every two segments of the log, of which nothing else is kept.
pub(crate) fn short_log() -> Options {
    Options {
        snapshots: SnapshotOptions {
            log_bytes: 2 << 20,
            log_keep_bytes: 0,
            rate: 0,
            stall: Duration::from_secs(5),
            ..SnapshotOptions::default()
        },
        ..patient()
    }
}

/// A node that runs.
pub(crate) struct TestNode {
    pub(crate) handle: RaftHandle,
    pub(crate) context: Arc<PeerContext>,
    pub(crate) disk: ModelDisk,
    pub(crate) faults: Arc<Mutex<Vec<String>>>,
}

impl TestNode {
    pub(crate) fn raft(&self) -> &Raft {
        &self.handle.node.raft
    }

    pub(crate) fn state(&self) -> &State {
        &self.handle.node.state
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.raft().metrics().borrow_watched().state == ServerState::Leader
    }

    /// The value of a key in this node's state.
    pub(crate) fn get(&self, key: &str) -> Option<String> {
        let row = self.handle.view().key(key.as_bytes()).unwrap().value?;
        Some(String::from_utf8(row.value.to_vec()).unwrap())
    }
}

/// Some nodes, running or not.
pub(crate) struct Cluster {
    pub(crate) net: TestNet,
    pub(crate) options: Options,
    pub(crate) nodes: BTreeMap<u64, TestNode>,
    disks: BTreeMap<u64, ModelDisk>,
    /// How far the wall clock of each node is ahead of the real one, in nanoseconds.
    ahead: BTreeMap<u64, Arc<AtomicU64>>,
    /// Free bytes of the disk of each node, as it is told.
    free: BTreeMap<u64, Arc<AtomicU64>>,
    /// How often each node was wiped.
    wipes: BTreeMap<u64, u32>,
    root: tempfile::TempDir,
}

impl Cluster {
    /// Nodes 1 to `count`, started and in no cluster.
    pub(crate) async fn started(count: u64, options: Options) -> Cluster {
        let root = tempfile::tempdir().unwrap();
        let mut cluster = Cluster {
            net: TestNet::default(),
            options,
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            ahead: BTreeMap::new(),
            free: BTreeMap::new(),
            wipes: BTreeMap::new(),
            root,
        };
        for id in 1..=count {
            cluster.start(id).await;
        }
        cluster
    }

    /// A cluster of nodes 1 to `count`, led by node 1.
    pub(crate) async fn formed_with(count: u64, options: Options) -> Cluster {
        let cluster = Cluster::started(count, options).await;
        let formed = cluster.handle(1).initialize(cluster.members()).await;
        assert_eq!(formed.unwrap(), Initialized::Formed);
        let leader = cluster.leader().await;
        if leader != 1 {
            let raft = cluster.nodes[&leader].raft();
            raft.trigger().transfer_leader(1).await.unwrap();
        }
        eventually("node 1 leads", || cluster.nodes[&1].is_leader()).await;
        cluster.put_until_done(1, "first", "1").await;
        cluster
    }

    /// Three nodes with the fast preset, led by node 1.
    pub(crate) async fn formed() -> Cluster {
        Cluster::formed_with(3, fast()).await
    }

    /// Three nodes that node 1 leads until it hands over.
    pub(crate) async fn without_elections() -> Cluster {
        Cluster::formed_with(3, patient()).await
    }

    pub(crate) fn members(&self) -> BTreeMap<u64, Member> {
        self.nodes
            .keys()
            .map(|id| (*id, net::member(*id)))
            .collect()
    }

    pub(crate) fn handle(&self, id: u64) -> &RaftHandle {
        &self.nodes[&id].handle
    }

    pub(crate) fn dir(&self, id: u64) -> PathBuf {
        let wipes = self.wipes.get(&id).unwrap_or(&0);
        self.root.path().join(format!("{id}-{wipes}"))
    }

    /// What node `id`, which is down, left of its log.
    pub(crate) fn disk(&self, id: u64) -> &ModelDisk {
        &self.disks[&id]
    }

    /// Starts node `id` on what it left behind.
    pub(crate) async fn start(&mut self, id: u64) {
        let started = tokio::time::Instant::now();
        let disk = self.disks.remove(&id).unwrap_or_default();
        let path = self.dir(id);
        // Tasks of the process before may still be ending.
        let dir = until("the directory is free", || DataDir::open(&path, id).ok()).await;
        let uuid = dir.identity().node_uuid;
        let log = Log::start(disk.clone(), &uuid, log_options()).unwrap();
        let dir = Arc::new(dir);
        let opening = Opening {
            dir: dir.clone(),
            log: log.clone(),
            state: state_options(),
            options: self.options.clone(),
            call: self.net.unary(id),
            is_alone: false,
        };
        let deadline = soon();
        let state = loop {
            match opening.open().await {
                Ok(state) => break state,
                // Tasks of the process before may still have it.
                Err(why) => assert!(Instant::now() < deadline, "{why:#}"),
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        };
        let faults = Arc::new(Mutex::new(Vec::new()));
        let seen = faults.clone();
        let parts = Parts {
            dir,
            log,
            state,
            options: self.options.clone(),
            health: PeerHealth::new(self.clocks(id), self.space(id), BootHistory::default()),
            me: net::member(id),
            call: self.net.unary(id),
            on_fault: Arc::new(move |what| seen.lock().unwrap().push(what.to_owned())),
            started,
        };
        let factory = self.net.of(id);
        let (handle, context) = start::assemble(parts, |_| factory).await.unwrap();
        self.net.join(id, context.clone());
        let node = TestNode {
            handle,
            context,
            disk,
            faults,
        };
        self.nodes.insert(id, node);
    }

    /// The clocks of node `id`, which go wrong as [`Cluster::set_ahead`] says.
    fn clocks(&mut self, id: u64) -> Clocks {
        let ahead = self.ahead.entry(id).or_default().clone();
        let system = Clocks::system();
        Clocks::around(Arc::new(move || {
            system.wall_ns() + ahead.load(Ordering::SeqCst)
        }))
    }

    /// The room that node `id` is told it has, as [`Cluster::set_free`] says.
    fn space(&mut self, id: u64) -> Space {
        let free = || Arc::new(AtomicU64::new(DISK_LEN));
        let free = self.free.entry(id).or_insert_with(free).clone();
        let measure = move || {
            Ok(FreeSpace {
                bytes: free.load(Ordering::SeqCst),
                size: DISK_LEN,
                files: u64::MAX,
            })
        };
        Space::new(self.options.space, Arc::new(measure))
    }

    /// The disk of node `id` has so many bytes left from now on.
    pub(crate) fn set_free(&self, id: u64, bytes: u64) {
        self.free[&id].store(bytes, Ordering::SeqCst);
    }

    /// The wall clock of node `id` is ahead of the real one from now on.
    pub(crate) fn set_ahead(&self, id: u64, ahead: Duration) {
        let ahead = u64::try_from(ahead.as_nanos()).unwrap();
        self.ahead[&id].store(ahead, Ordering::SeqCst);
    }

    /// The power of node `id` fails: what its log had not synced and its state had not flushed is gone.
    pub(crate) async fn crash(&mut self, id: u64) {
        self.net.leave(id);
        let node = self.nodes.remove(&id).unwrap();
        self.disks.insert(id, node.disk.cut_power());
        node.handle.node.faults.stop();
        node.raft().shutdown().await.unwrap();
    }

    /// The power of all nodes fails, and they start again.
    pub(crate) async fn restart_all(&mut self) {
        let ids: Vec<u64> = self.nodes.keys().copied().collect();
        for id in &ids {
            self.crash(*id).await;
        }
        for id in ids {
            self.start(id).await;
        }
    }

    /// All that node `id` had, which is down, is gone.
    pub(crate) fn wipe(&mut self, id: u64) {
        self.disks.remove(&id);
        // Tasks of a crashed node may still write to its directory, so the node gets another one.
        *self.wipes.entry(id).or_default() += 1;
    }

    /// Node `id` stops in good order. Its directory is free afterwards, so no handle of the node may be left.
    pub(crate) async fn stop(&mut self, id: u64) {
        self.shut_down(id).await;
        // Tasks that still write files hold the directory.
        let path = self.dir(id);
        eventually("the directory is free", || DataDir::open(&path, id).is_ok()).await;
    }

    /// Node `id` stops in good order, and its last tasks may still be ending.
    pub(crate) async fn shut_down(&mut self, id: u64) {
        let node = self.nodes.remove(&id).unwrap();
        node.handle.shutdown(soon()).await.unwrap();
        self.net.leave(id);
        self.disks.insert(id, node.disk.after_kill());
    }

    /// Waits until a node leads with a quorum behind it.
    pub(crate) async fn leader(&self) -> u64 {
        until("a leader", || {
            let leads = |(id, node): (&u64, &TestNode)| {
                let status = node.handle.status();
                let acked = status.quorum_ack_age;
                let fresh = acked.is_some_and(|age| age < self.options.election_max);
                (node.is_leader() && fresh).then_some(*id)
            };
            self.nodes.iter().find_map(leads)
        })
        .await
    }

    /// Waits until another node than node 1 leads.
    pub(crate) async fn new_leader(&self) -> u64 {
        until("another leader", || {
            let mut others = self.nodes.range(2..);
            others.find_map(|(id, node)| node.is_leader().then_some(*id))
        })
        .await
    }

    /// Writes a key through node `id`.
    pub(crate) async fn put(&self, id: u64, key: &str, value: &str) -> Written {
        put(self.handle(id), key, value, soon()).await.unwrap()
    }

    /// Writes a key through node `id`, and repeats that while the node refuses it.
    pub(crate) async fn put_until_done(&self, id: u64, key: &str, value: &str) {
        put_by_any(&[self.handle(id).clone()], key, value).await;
    }

    /// A handle of each running node.
    pub(crate) fn handles(&self) -> Vec<RaftHandle> {
        self.nodes
            .values()
            .map(|node| node.handle.clone())
            .collect()
    }

    /// Waits until all nodes applied the same, and checks that it is the same.
    pub(crate) async fn converge(&self) {
        // The digests come from the same reading as the log ids, because a tick can be applied at any time.
        let all = until("all nodes applied the same index", || {
            let all = Vec::from_iter(self.nodes.values().map(|node| node.state().applied()));
            let first = all[0].log_id?;
            let is_same = all.iter().all(|one| one.log_id == Some(first));
            is_same.then_some(all)
        })
        .await;
        let is_same = all.iter().all(|one| one.digest == all[0].digest);
        assert!(is_same, "replicas diverged");
    }

    /// Every fault any running node reported.
    pub(crate) fn faults(&self) -> Vec<String> {
        let faults = self
            .nodes
            .values()
            .map(|node| node.faults.lock().unwrap().clone());
        faults.flatten().collect()
    }
}

/// Writes a key through `handle`.
pub(crate) fn put(
    handle: &RaftHandle,
    key: &str,
    value: &str,
    deadline: Instant,
) -> impl Future<Output = Result<Written, WriteError>> + Send + use<> {
    handle.write(&testing::put(key, value.as_bytes()), deadline)
}

/// Writes a key through whichever of `handles` leads, and again until it is written: where a test fills
/// the disk, a slow one makes leaders change. A value put twice is the value put once.
pub(crate) async fn put_by_any(handles: &[RaftHandle], key: &str, value: &str) -> Written {
    let deadline = soon();
    let mut last = None;
    loop {
        for handle in handles {
            match put(handle, key, value, deadline).await {
                Ok(written) => return written,
                Err(why) => last = Some(why),
            }
        }
        assert!(Instant::now() < deadline, "{key} was not written: {last:?}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Writes a key with a short deadline through a leader that cannot commit. Returns the error for the
/// write that was proposed. One that expires in the queue leaves no trace, and is sent again.
pub(crate) async fn put_unanswered(handle: &RaftHandle, key: &str) -> WriteError {
    let deadline = soon();
    loop {
        let brief = Instant::now() + Duration::from_millis(200);
        match put(handle, key, "1", brief).await.unwrap_err() {
            WriteError::Expired => assert!(Instant::now() < deadline, "{key} is not proposed"),
            error => return error,
        }
    }
}

/// A deadline that only a broken test reaches.
pub(crate) fn soon() -> Instant {
    Instant::now() + PATIENCE
}

/// Waits until `probe` gives something.
pub(crate) async fn until<T>(what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let deadline = soon();
    loop {
        if let Some(found) = probe() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain: {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Waits until `condition` holds.
pub(crate) async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    until(what, || condition().then_some(())).await;
}
