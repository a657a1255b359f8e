//! Runs a node: opens the storage, starts consensus, and serves clients and peers. Before a node stops, it answers the
//! requests that it has accepted.
//!
//! A node stops after SIGTERM, after SIGINT, and after its removal from the cluster. It stops in these steps:
//!
//! 1. The node reports that it is not ready, so that load balancers choose other nodes.
//! 2. If the node leads, it transfers leadership to another node.
//! 3. It accepts no new connections, and each answer asks the client to close its connection.
//! 4. It closes idle connections and answers the requests that are still in progress.
//! 5. It backs up its last entries, stops consensus, and writes the state in memory to the database.
//! 6. It closes the peer listener.
//!
//! A second signal ends the process at once. No acknowledged write is lost, because every such write is on the disks of
//! a majority. SIGHUP makes the node read its certificates again.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use quorate_net::tls::node::{NodeTls, Side};
use quorate_raft::BackupSource;
use quorate_server::listener::{self, Encryption, Phase};
use quorate_server::{App, ClientService, Starting, answer_etcd, peer};
use quorate_storage::identity::DataDir;
use quorate_storage::pulse;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sd_notify::NotifyState;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{SetOnce, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use tower::Service;

use crate::config::join::HostList;
use crate::config::urls::warn_of_uncovered;
use crate::config::{Config, Stop};
use hosts::Hosts;
use join::Join;
use manager::Manager;
use process::Signals;

mod chronicle;
mod first_host;
mod hosts;
mod join;
mod manager;
mod offline;
mod process;

pub(crate) use first_host::{check_others_can_join, member_to_restore};
pub(crate) use offline::finish_restore;
pub use offline::{Remains, relocate, remains};
pub use process::{listen_for_signals, on_signals, tune_allocator};

/// Interval at which a running node checks whether consensus has failed, and whether the node was removed from the
/// cluster.
const FAULT_CHECK: Duration = Duration::from_millis(500);

/// Maximum time to wait for threads that are still running after the node has stopped, or after its start was
/// cancelled. All necessary work has finished or failed by then. The remaining threads wait for a disk, possibly
/// forever.
const REST: Duration = Duration::from_secs(2);

/// Maximum time for which [`Node::stop`] waits until the last tasks release the data directory.
const RELEASE_MAX: Duration = Duration::from_secs(10);

/// The stage of a start until the node has its addresses and its data directory.
const FIRST_STAGE: &str = "it opens its data directory";

/// Returns the commit from which this program was built, if the build knew it.
fn commit() -> Option<&'static str> {
    let commit = env!("BUILD_COMMIT");
    (!commit.is_empty()).then_some(commit)
}

/// Runs a node until a signal or a fault ends it.
///
/// # Errors
/// If the node cannot start, its consensus core fails, or it cannot stop cleanly.
pub fn serve(config: Config) -> anyhow::Result<()> {
    let signals = Signals::listen()?;
    config.check()?;
    let known_id = known_id(&config.data_dir);
    let config = config.complete(known_id)?;
    raise_open_files(files_needed(&config))?;
    let runtime = runtime(config.workers)?;
    let ended = runtime.block_on(run(config, signals));
    // Without a time limit, the process would wait for threads that are blocked by a disk, possibly forever.
    runtime.shutdown_timeout(REST);
    ended
}

/// Returns the node id in the data directory `dir`, if the directory belongs to a cluster.
fn known_id(dir: &Path) -> Option<u64> {
    let identity = DataDir::inspect(dir).ok()?.identity();
    identity.cluster_id.map(|_| identity.node_id)
}

/// Number of files that a node needs in addition to its connections, for example for the log and the state.
const FILES: u64 = 1024;

fn files_needed(config: &Config) -> u64 {
    // The factor 2 leaves room for connections above the limit, which are those of probes and of other nodes or
    // wait for their refusal, and for this node's own connections to the leader.
    let listeners = 1 + usize::from(config.etcd_listen.is_some());
    let connections = 2 * listeners * config.clients.connections_max + config.peers.connections_max;
    FILES.saturating_add(u64::try_from(connections).unwrap_or(u64::MAX))
}

/// Raises this process's limit on open files to the hard limit of the system, which must be at least `needed`. A limit
/// above `needed` is useful, because the number of files grows with the state. A node that cannot open more files
/// cannot write its state to the disk, and stops.
///
/// # Errors
/// If the hard limit of the system is lower than `needed`.
pub fn raise_open_files(needed: u64) -> anyhow::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let (soft, hard) = (
        limit.current.unwrap_or(u64::MAX),
        limit.maximum.unwrap_or(u64::MAX),
    );
    if soft.max(hard) < needed {
        bail!(
            "this node needs up to {needed} open files (twice connections_max, plus peer_connections_max, plus {FILES}), but \
             the limit is {hard}: raise the limit (ulimit -Hn, LimitNOFILE=) or lower these settings"
        );
    }
    if soft >= hard {
        return Ok(());
    }
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    setrlimit(Resource::Nofile, raised).context("cannot raise the limit of open files")
}

fn runtime(workers: usize) -> anyhow::Result<Runtime> {
    /// An idle thread for blocking work ends after this time, which frees its cache in the
    /// allocator. The threads get their work in turns, so with a longer time, a few requests per
    /// second would keep all threads of the last burst, and each would collect megabytes.
    const IDLE_THREAD_MAX: Duration = Duration::from_millis(100);

    let mut builder = Builder::new_multi_thread();
    builder.thread_keep_alive(IDLE_THREAD_MAX);
    builder.enable_all().thread_name("quorate");
    if workers > 0 {
        builder.worker_threads(workers);
    }
    builder.build().context("cannot start threads")
}

async fn run(config: Config, mut signals: Signals) -> anyhow::Result<()> {
    let manager = Manager::connect()?;
    tokio::spawn(manager.clone().feed_watchdog());
    let (stage, stages) = watch::channel(FIRST_STAGE);
    let starting = tokio::spawn(manager.clone().follow_start(stages));
    // A start may take long if the state must be fetched from a peer.
    let node = tokio::select! {
        node = Box::pin(Node::start_in_stages(config, stage)) => node?,
        name = signals.first() => {
            tracing::info!("{name}: stopped during the start");
            return Ok(());
        }
    };
    // A late message about the start would replace the summary.
    starting.await?;
    tokio::spawn(manager.clone().follow_summary(node.summary.clone()));
    tokio::spawn(reload_on_request(signals.clone(), node.tls.clone()));
    // The node already answers health probes, but it may wait for a long time until it becomes part of a cluster. It
    // reports that it is ready, so that the service manager does not restart it in the meantime.
    manager.tell(&NotifyState::Ready);
    let name = tokio::select! {
        name = signals.first() => name,
        fault = node.failed() => bail!("the core of this node failed: {fault}"),
        // The cluster has removed this node. That is not a fault of the node, so it stops cleanly.
        () = node.removed() => "removed from the cluster",
        why = node.refused() => {
            let why = why.to_owned();
            node.shut_down().await?;
            bail!(why);
        }
    };
    manager.tell(&NotifyState::Stopping);
    tracing::info!("{name}: stopping; another signal ends this process at once");
    node.shut_down().await
}

/// Reads the certificates again after each SIGHUP, and logs the result.
async fn reload_on_request(mut signals: Signals, tls: Option<NodeTls>) {
    const OTHER_SETTINGS: &str = "Changed settings need a restart";
    loop {
        signals.hang_up().await;
        let Some(tls) = &tls else {
            tracing::info!("SIGHUP: this node has no certificates to read again. {OTHER_SETTINGS}");
            continue;
        };
        match tls.read_files().await {
            Ok(is_new) => {
                let state = if is_new { "new" } else { "unchanged" };
                let days = tls.valid_for().as_secs() / (24 * 3600);
                tracing::info!(
                    "SIGHUP: read the certificates again, which are {state} and valid for {days} more days. {OTHER_SETTINGS}"
                );
            }
            Err(why) => tracing::warn!("SIGHUP: this node keeps its certificates: {why}"),
        }
    }
}

/// A running node.
pub struct Node {
    /// Address of the client listener.
    pub client_addr: SocketAddr,
    /// Address of the listener for clients of etcd, if there is one.
    pub etcd_addr: Option<SocketAddr>,
    /// Address of the peer listener.
    pub peer_addr: SocketAddr,
    dir: Arc<DataDir>,
    raft: quorate_raft::RaftHandle,
    client_phase: watch::Sender<Phase>,
    peer_phase: watch::Sender<Phase>,
    client_task: JoinHandle<()>,
    peer_task: JoinHandle<()>,
    backups: Option<quorate_backup::Service>,
    tls: Option<NodeTls>,
    /// The role of this node and its leader, in one line.
    summary: watch::Receiver<String>,
    /// Logs the changes of both.
    _chronicle: AbortOnDropHandle<()>,
    /// Loads new certificates.
    _following: Option<AbortOnDropHandle<()>>,
    /// Forms or joins a cluster.
    _joining: Option<AbortOnDropHandle<()>>,
    /// The reason why no cluster will accept this node.
    refused: Arc<SetOnce<String>>,
    stop: Stop,
}

impl Node {
    /// Starts a node on the current runtime.
    ///
    /// # Errors
    /// If an address is in use, or storage cannot be opened or recovered.
    pub async fn start(config: Config) -> anyhow::Result<Node> {
        Box::pin(Node::start_in_stages(
            config,
            watch::Sender::new(FIRST_STAGE),
        ))
        .await
    }

    /// Does the same as [`Node::start`]. `stage` gets the condition that the start waits for.
    async fn start_in_stages(
        config: Config,
        stage: watch::Sender<&'static str>,
    ) -> anyhow::Result<Node> {
        config.check()?;
        let tls = config.load_tls()?;
        let (access, profile) = (config.access_rules(), config.profile());
        let memory_budget_bytes = config.memory_budget_bytes();
        if let Some(limit) = profile.memory.filter(|limit| limit.is_too_small()) {
            tracing::warn!("this node {limit}");
        }
        // The addresses are bound before storage is opened, because an address in use is the most frequent mistake and
        // recovery may take long.
        let client_listener = bind(config.listen, "--listen").await?;
        let peer_listener = bind(config.peer_listen, "--peer-listen").await?;
        let (client_addr, peer_addr) = (client_listener.local_addr()?, peer_listener.local_addr()?);
        let member = config.member(client_addr, peer_addr)?;
        let etcd_listener = match config.etcd_listen {
            Some(address) => Some(bind(address, "--etcd-listen").await?),
            None => None,
        };
        let etcd_addr = etcd_listener
            .as_ref()
            .map(TcpListener::local_addr)
            .transpose()?;
        let etcd_url =
            etcd_addr.map(|address| config.etcd_url(&member.client_url, address, tls.as_ref()));
        warn_of_uncovered(&member.client_url, etcd_url.as_deref(), tls.as_ref());
        let hosts = config.host_list()?;
        let listed = hosts.iter().flat_map(HostList::hosts);
        let urls = listed
            .map(|host| format!("http://{}:{}", host.host, host.port))
            .chain([member.client_url.clone()])
            .collect();
        let following = tls.clone().map(|tls| {
            let following = tokio::spawn(tls.follow_files());
            AbortOnDropHandle::new(following)
        });
        let encryption = |side| tls.clone().map(|tls| Encryption { tls, side });
        let requests = Arc::new(config.requests);
        let front = Arc::new(Starting::new(
            config.node_id,
            stage.subscribe(),
            requests.clone(),
        ));
        let (client_phase, client_follow) = watch::channel(Phase::Serving);
        // From here on, the node answers clients, so that they do not mistake a starting node for a failed one. If the
        // start fails, `client_phase` is dropped, which ends this task.
        let client_task = tokio::spawn(serve_clients(
            client_listener,
            front.clone(),
            (config.clients, encryption(Side::Clients)),
            client_follow.clone(),
        ));
        let hosts = hosts.map(|list| Hosts::new(list, config.node_id, &member, tls.as_ref()));
        if let Some(hosts) = &hosts {
            first_host::await_restore(hosts, &config.data_dir, &config.backup, &stage).await;
        }
        await_unlocked(&config.data_dir).await;
        let dir = Arc::new(DataDir::open(&config.data_dir, config.node_id)?);
        let silence_max = quorate_raft::silence_max(&config.raft);
        let options = config.raft.clone();
        let laboratory = options.laboratory.clone();
        let (raft, peer) = quorate_raft::start(
            dir.clone(),
            config.log,
            config.state,
            options,
            member.clone(),
            tls.clone(),
            &stage,
        )
        .await?;
        raft.set_profile(profile);
        let backup_key_file = config.backup.key_file.clone();
        let backups =
            quorate_backup::Service::start(BackupSource::new(raft.clone()), config.backup)?;

        let refused = Arc::new(SetOnce::new());
        let begun = hosts.as_ref();
        let (shown, joining) =
            watch::channel(begun.and_then(|hosts| Join::begin(&raft, &hosts.list, &member)));
        let join = hosts.map(|hosts| Join {
            raft: raft.clone(),
            dir: dir.clone(),
            id: config.node_id,
            hosts,
            me: member.clone(),
            shown,
        });

        let (peer_phase, peer_follow) = watch::channel(Phase::Serving);
        let limits = (config.peers, encryption(Side::Peers));
        let peer_task = tokio::spawn(serve_peers(peer_listener, peer, limits, peer_follow));
        let of_clients = (config.clients, encryption(Side::Etcd));
        let app = App {
            commit: commit(),
            connections: config.clients,
            phase: client_follow.clone(),
            silence_max,
            limits: requests,
            memory_budget_bytes,
            request_log: config.request_log,
            access,
            urls,
            etcd_url,
            tls: tls.clone(),
            backup_key_file,
            joining,
            laboratory,
        };
        let service = ClientService::new(app, &raft);
        front.open(service.clone());
        let (summarised, summary) = watch::channel(String::new());
        let times = (config.raft.heartbeat, silence_max);
        let chronicle = chronicle::keep(raft.clone(), service.clone(), times, summarised);
        // Clients of etcd would not understand the answers of a starting node, so their connections wait until now.
        let client_task = AbortOnDropHandle::new(client_task);
        let client_task = tokio::spawn(async move {
            let serving = etcd_listener
                .map(|listener| serve_etcd(listener, service, of_clients, client_follow));
            drop(tokio::join!(client_task, OptionFuture::from(serving)));
        });
        tracing::info!(
            node = config.node_id,
            version = env!("CARGO_PKG_VERSION"),
            commit = commit(),
            data_dir = %config.data_dir.display(),
            "serving clients at {} and peers at {}",
            member.client_url,
            member.peer_addr,
        );
        if !access.requires_tokens() && !access.is_local {
            tracing::warn!(
                "insecure_no_auth is set: any client that reaches {} can read and change all data",
                member.client_url
            );
        }
        let joining = join.map(|join| {
            let refused = refused.clone();
            AbortOnDropHandle::new(tokio::spawn(async move {
                if let Err(why) = join.run().await {
                    // Only this task sets the reason.
                    let _ = refused.set(why);
                }
            }))
        });
        let stop = config.stop;
        Ok(Node {
            client_addr,
            etcd_addr,
            peer_addr,
            dir,
            raft,
            client_phase,
            peer_phase,
            client_task,
            peer_task,
            backups,
            tls,
            summary,
            _chronicle: AbortOnDropHandle::new(tokio::spawn(chronicle)),
            _following: following,
            _joining: joining,
            refused,
            stop,
        })
    }

    /// Returns the handle with which a test writes a command that no request gives.
    pub fn raft(&self) -> &quorate_raft::RaftHandle {
        &self.raft
    }

    /// Waits until consensus fails on this node, and returns the reason.
    pub async fn failed(&self) -> String {
        loop {
            if let Some(fault) = self.raft.status().fault {
                return fault;
            }
            pulse(FAULT_CHECK).await;
        }
    }

    /// Waits until it is certain that this node was removed from its cluster.
    pub async fn removed(&self) {
        while self.raft.status().removed.is_none() {
            pulse(FAULT_CHECK).await;
        }
    }

    /// Waits until the cluster that this node should join refuses it for good, and returns the reason.
    pub async fn refused(&self) -> &str {
        self.refused.wait().await
    }

    /// Stops the node as described at the top of this file, and waits until it has closed its
    /// database and released its data directory. The caller can then copy, remove or reopen the
    /// directory. If a stalled disk, client or peer delays the release by ten seconds, this function
    /// logs a warning and returns, and the directory stays locked while it is in use.
    ///
    /// # Errors
    /// If the state in memory could not be written to the database. No acknowledged write is lost, because the log
    /// contains it.
    pub async fn stop(self) -> anyhow::Result<()> {
        let released = self.dir.released();
        let stopped = self.shut_down().await;
        if timeout(RELEASE_MAX, released).await.is_err() {
            tracing::warn!("a task of the stopped node still uses the data directory");
        }
        stopped
    }

    /// Stops the node without waiting for its last tasks. This is enough before the end of the
    /// runtime, which cancels them.
    async fn shut_down(mut self) -> anyhow::Result<()> {
        self.client_phase.send_replace(Phase::Draining);
        let until = Instant::now() + self.stop.hand_over;
        if let Err(why) = self.raft.hand_over(until).await {
            tracing::info!("cannot transfer leadership before this node stops: {why}");
        }
        self.client_phase.send_replace(Phase::Closing);
        if timeout(self.stop.polite, &mut self.client_task)
            .await
            .is_err()
        {
            self.client_phase.send_replace(Phase::Closed);
            if timeout(self.stop.drain, &mut self.client_task)
                .await
                .is_err()
            {
                tracing::warn!(
                    "some clients still wait for answers, which this node will not send"
                );
                self.client_task.abort();
            }
        }
        if let Some(backups) = self.backups.take() {
            backups.stop().await;
        }
        let stopped = self
            .raft
            .shutdown(Instant::now() + self.stop.shutdown)
            .await;
        self.peer_phase.send_replace(Phase::Closing);
        self.peer_phase.send_replace(Phase::Closed);
        if timeout(self.stop.polite, &mut self.peer_task)
            .await
            .is_err()
        {
            self.peer_task.abort();
        }
        stopped.context("cannot stop consensus")?;
        tracing::info!("stopped");
        Ok(())
    }
}

/// Maximum time for which a starting node tries to bind an address that is in use. A node must be able to start
/// immediately after another process that used the same address was killed. The system releases the ports of a killed
/// process only after it has freed the memory of that process.
const BUSY_ADDRESS_MAX: Duration = Duration::from_secs(5);

/// Pause between two attempts to bind an address that is in use.
const BUSY_ADDRESS_RETRY: Duration = Duration::from_millis(50);

/// Binds `address`. `flag` is the name of the flag that sets this address, for error messages.
async fn bind(address: SocketAddr, flag: &str) -> anyhow::Result<TcpListener> {
    let began = Instant::now();
    let mut is_waiting = false;
    loop {
        match listener::bind(address) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            bound => return bound.with_context(|| format!("{flag} {address}")),
        }
        if began.elapsed() >= BUSY_ADDRESS_MAX {
            bail!(
                "{flag} {address}: another process uses this address. Stop that process, or choose another address with {flag}"
            );
        }
        if !is_waiting {
            tracing::warn!(
                "{flag} {address}: another process uses this address; waiting until that process ends"
            );
            is_waiting = true;
        }
        tokio::time::sleep(BUSY_ADDRESS_RETRY).await;
    }
}

/// Waits as long as [`bind`] does, because a node that stops releases its data directory after its addresses.
async fn await_unlocked(dir: &Path) {
    let began = Instant::now();
    if DataDir::is_locked(dir) {
        tracing::warn!(
            "another process uses {}; waiting until that process ends",
            dir.display()
        );
    }
    while DataDir::is_locked(dir) && began.elapsed() < BUSY_ADDRESS_MAX {
        tokio::time::sleep(BUSY_ADDRESS_RETRY).await;
    }
}

async fn serve_clients(
    listener: TcpListener,
    front: Arc<Starting>,
    (limits, encryption): (listener::ConnectionLimits, Option<Encryption>),
    phase: watch::Receiver<Phase>,
) {
    let (refusing, measuring) = (front.clone(), front.clone());
    let refuse: listener::Refuse = Arc::new(move |refused| refusing.refuse(refused));
    let answer = move |remote, request| {
        let front = front.clone();
        async move { front.answer(request, Some(remote)).await }
    };
    // The lag is the time that a request waits for a thread, so its timer waits in the same queue.
    let queue = listener::RunQueue::default();
    let lag = queue.run(measuring.measure_lag());
    tokio::select! {
        () = listener::serve(listener, answer, limits, encryption, Some(refuse), phase, queue) => {}
        never = lag => match never {},
    }
}

async fn serve_etcd(
    listener: TcpListener,
    service: ClientService,
    (limits, encryption): (listener::ConnectionLimits, Option<Encryption>),
    phase: watch::Receiver<Phase>,
) {
    let answer = move |remote, request| answer_etcd(service.clone(), request, remote).boxed();
    let limits = listener::ConnectionLimits {
        has_http2: true,
        ..limits
    };
    listener::serve_boxed(listener, Arc::new(answer), (limits, encryption), phase).await;
}

async fn serve_peers(
    listener: TcpListener,
    peer: quorate_raft::Peer,
    (limits, encryption): (listener::ConnectionLimits, Option<Encryption>),
    phase: watch::Receiver<Phase>,
) {
    let router = peer::router(peer);
    let answer = move |_, request: http::Request<_>| {
        router
            .clone()
            .call(request)
            .map(|Ok(response)| response)
            .boxed()
    };
    listener::serve_boxed(listener, Arc::new(answer), (limits, encryption), phase).await;
}
