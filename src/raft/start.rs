//! Assembles a node and starts its consensus core. The order of the steps matters.
//!
//! The caller has already opened the log and the state. First, the openraft core is built. It recovers from the log and the state
//! by applying committed entries again, but it does not run yet. After that, everything that a running core needs is created,
//! such as the context for requests of peers, the batcher, the read barriers and the watchdogs. Finally, the core starts to run.
//! The node does not stand for election before its vote gate is open.

use std::marker::PhantomData;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context;
use openraft::StorageHelper;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::WaitError;
use openraft::network::{NetSnapshot, RaftNetworkFactory};
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_net::names;
use quorate_net::tls::NodeTls;
use quorate_storage::identity::DataDir;
use quorate_storage::log::{Log, LogOptions};
use quorate_storage::state::{State, StateOptions};
use quorate_storage::{pulse, watch};
use tokio::time::Instant;

use crate::core::audit_queue::AuditQueue;
use crate::core::{
    FaultAction, Faults, Member, Options, RaftMetrics, RaftStoredMembership, Types, blocking,
    faults, times,
};
use crate::handle::{Node, RaftHandle};
use crate::health::disk_space::wait_for_start;
use crate::health::promise::Promises;
use crate::health::{
    BootHistory, Clocks, Gate, LastContact, LogClock, PeerContext, PeerHealth, Space, contact,
    vote_gate,
};
use crate::maintenance::backup_policy;
use crate::maintenance::consistency_check::{Compared, Comparer};
use crate::maintenance::early_flush::EarlyFlush;
use crate::maintenance::log_compactor::LogCompactor;
use crate::maintenance::progress::ProgressWatch;
use crate::maintenance::retention::ArchiveTask;
use crate::maintenance::scrub::{ScrubCounters, Scrubber};
use crate::maintenance::shifts::Shifts;
use crate::maintenance::watchdog;
use crate::maintenance::wipe::Wiper;
use crate::maintenance::wipe_watch::WipeWatch;
use crate::members::Members;
use crate::members::distance;
use crate::members::early_election::EarlyElection;
use crate::members::leadership_transfer::HandOver;
use crate::members::link_test;
use crate::members::reports::Reporter;
use crate::members::succession::Succession;
use crate::members::trial::Trial;
use crate::network::connect::Tcp;
use crate::network::factory::Network;
use crate::network::unary::UnaryCall;
use crate::peer::Peer;
use crate::read;
use crate::recovery::recover;
use crate::recovery::repair::{Opening, forget_what_the_state_is_past, open_log};
use crate::store::{
    FlushGate, LogStore, Marks, Raft, SnapshotData, Snapshots, StateMachine, StateStore,
};
use crate::write::batcher;
use crate::write::ticks::Ticker;

/// Starts consensus on an open data directory. Opens the log and the state, repairs the state if necessary, and starts the tasks
/// of the node. `me` holds the addresses of this node, which it gives to other nodes when a cluster is formed. The start may have
/// to wait for disk space or for peers, without a time limit. In that case, `stage` shows the reason.
///
/// # Errors
/// If the log or the state cannot be opened or repaired. The message says how to proceed.
pub async fn start(
    dir: Arc<DataDir>,
    log: LogOptions,
    state: StateOptions,
    options: Options,
    me: Member,
    tls: Option<NodeTls>,
    stage: &tokio::sync::watch::Sender<&'static str>,
) -> anyhow::Result<(RaftHandle, Peer)> {
    let started = Instant::now();
    let space = Space::of_dir(options.space, dir.path());
    let health = PeerHealth::new(Clocks::system(), space, BootHistory::kept(&dir));
    stage.send_replace("it opens its state");
    let state_dir = dir.state_dir();
    let unwritten = blocking::run(move || State::room_needed(&state_dir)).await?;
    stage.send_replace("it waits for free disk space");
    wait_for_start(&health.space, unwritten).await;
    stage.send_replace("it reads its log");
    let connect = Tcp::new(tls).through(options.laboratory.clone());
    let net = Network::with_connect(dir.clone(), &options, health.clone(), connect);
    let call = net.calls();
    let opening = Opening {
        log: open_log(&dir, log).await?,
        dir: dir.clone(),
        state,
        options: options.clone(),
        call: call.clone(),
        is_alone: false,
    };
    stage.send_replace("it opens its state, or waits for a snapshot from a peer");
    let state = opening.open().await?;
    state.keep_locked(&dir);
    let folders = options.history_dirs.iter().flat_map(|list| list.split(','));
    state.look_in(folders.map(|folder| folder.trim().into()).collect());
    stage.send_replace("it starts consensus");
    let parts = Parts {
        log: opening.log,
        state,
        dir,
        options: options.clone(),
        health,
        me,
        call,
        on_fault: faults::abort(),
        started,
    };
    let (handle, context) = assemble(parts, |context| net.knowing(&context)).await?;
    tend_database(&handle, options);
    let node = &handle.node;
    let resolving = resolve_members(node.raft.clone(), node.dir.clone());
    node.faults.supervise("names", resolving);
    Ok((handle, Peer::new(context)))
}

/// Starts the tasks that enforce the retention of the journal, flush the index early, look for background errors, read the
/// backup policy and wipe erased values. Only a state on the disk needs them.
fn tend_database(handle: &RaftHandle, options: Options) {
    let node = &handle.node;
    let archiving = ArchiveTask {
        state: node.state.clone(),
        ticker: node.ticker.clone(),
        shifts: node.shifts.clone(),
        space: node.health.space.clone(),
        faults: node.faults.clone(),
        options,
    };
    node.faults.supervise("closing", archiving.run());
    let flushing = EarlyFlush {
        state: node.state.clone(),
        shifts: node.shifts.clone(),
        space: node.health.space.clone(),
        faults: node.faults.clone(),
    };
    node.faults.supervise("early flush", flushing.run());
    let probing = watchdog::probe_state(node.state.clone());
    node.faults.supervise("probing", probing);
    let following = backup_policy::follow(node.state.clone(), node.expects_backups.clone());
    node.faults.supervise("backup policy", following);
    let wiper = Wiper {
        context: node.context.clone(),
        state: node.state.clone(),
        shifts: node.shifts.clone(),
        faults: node.faults.clone(),
    };
    node.faults.supervise("wiping", wiper.run());
    let watch = WipeWatch {
        context: node.context.clone(),
        raft: node.raft.clone(),
        state: node.state.clone(),
        backup_status: node.backup_status.clone(),
    };
    node.faults.supervise("wipe watching", watch.run());
}

/// Keeps the addresses behind the host names of the other members known. An election needs new connections between the followers,
/// and the name server may have failed by then.
async fn resolve_members(raft: Raft, dir: Arc<DataDir>) {
    /// Time between two look-ups of all names while the members stay the same.
    const EVERY: Duration = Duration::from_secs(30);

    let mut resolved: Option<(Instant, Arc<RaftStoredMembership>)> = None;
    loop {
        let seen = raft.server_metrics().borrow_watched().clone();
        let members = seen.membership_config;
        let is_known = |(at, known): &(Instant, _)| at.elapsed() < EVERY && *known == members;
        if !resolved.as_ref().is_some_and(is_known) {
            for (&id, member) in members.nodes().filter(|(id, _)| **id != seen.id) {
                names::renew(&dir.peer_addr(id, &member.peer_addr));
                names::renew(member.client_url.rsplit("://").next().unwrap_or_default());
            }
            resolved = Some((Instant::now(), members));
        }
        pulse(Duration::from_secs(1)).await;
    }
}

/// Everything that is needed to assemble a node.
pub struct Parts<S = State> {
    pub dir: Arc<DataDir>,
    pub log: Log,
    pub state: S,
    pub options: Options,
    /// Health data of this node and its peers, such as clocks and free disk space.
    pub health: PeerHealth,
    pub me: Member,
    /// Function that sends a request to another node. It works even before a cluster is formed.
    pub call: UnaryCall,
    /// Action to take when a fault forces the node to stop.
    pub on_fault: FaultAction,
    /// Time when the process started, or a later time. The waiting time of the vote gate begins then.
    pub started: Instant,
}

/// Assembles a node and starts its core. `network` creates the network that connects the node to its peers.
pub async fn assemble<S, N>(
    parts: Parts<S>,
    network: impl FnOnce(Arc<PeerContext>) -> N,
) -> anyhow::Result<(RaftHandle<S>, Arc<PeerContext>)>
where
    S: StateStore + Clone,
    N: RaftNetworkFactory<Types>,
    N::Network: NetSnapshot<Types, SnapshotData = SnapshotData>,
{
    // This precedes `open_snapshots`, which can delete the only proof that the state may be ahead of the log.
    forget_what_the_state_is_past(&parts.log, &parts.state).await?;
    // A crash may have interrupted the recovery of a lost cluster. If so, the recovery is finished here, before the core reads
    // the log.
    recover::finish(&parts.dir.identity(), &parts.log, &parts.state).await?;
    recover::skip_revisions(
        &parts.dir.identity(),
        &parts.log,
        parts.options.cluster_version,
    )
    .await?;
    let me = parts.dir.identity().node_id;
    let log_store = LogStore::new(parts.log.clone(), parts.state.clone())
        .counting(me, parts.health.counters.clone());
    let snapshots = open_snapshots(&parts)?;
    let marks = Marks::default();
    let machine = machine(&parts, snapshots.clone(), marks.clone());
    let promises = Promises::begin(&parts.dir, times::lease(&parts.options));
    let gate = gate(&parts, promises.earlier, log_store.clone(), machine.clone()).await?;
    parts.health.promise.get_or_init(|| promises.own);
    if promises.earlier > promises.own {
        tokio::spawn(promises.forget_earlier(Arc::downgrade(&parts.dir), gate));
    }
    let context = Arc::new(PeerContext {
        dir: parts.dir.clone(),
        me: parts.me.clone(),
        gate,
        stopping: AtomicBool::new(false),
        health: parts.health.clone(),
        options: parts.options.clone(),
        raft: OnceLock::new(),
        read_queue: OnceLock::new(),
        log: parts.log.clone(),
        marks,
        snapshots: snapshots.clone(),
        filter_bytes_max: parts.state.filter_bytes_max(),
    });
    let applied = machine.watch_applied();
    let raft = Raft::build(
        me,
        Arc::new(parts.options.raft_config()?),
        network(context.clone()),
        log_store,
        machine,
    )
    .await
    .context("consensus cannot recover from the log and the state")?;
    let set = context.raft.set(raft.clone());
    assert!(set.is_ok(), "the context is new");
    tokio::spawn(open_gate(raft.clone(), context.gate));
    let log_end = parts.log.state().last.map(|last| last.index);
    let (recovered_now, recovered) = watch::channel(false);
    tokio::spawn(recover(raft.clone(), log_end, recovered_now));
    let PeerContext {
        health, options, ..
    } = &*context;
    let (log, call) = (parts.log, parts.call);
    let state: Arc<dyn StateStore> = Arc::new(parts.state.clone());
    let hand_over = HandOver::new(context.clone(), raft.clone(), call.clone());
    // If one of the following tasks ends, this counts as a fault of the node, so no task stops unnoticed.
    let faults = Faults::new(parts.on_fault);

    // These tasks propose commands, and ticks when something ends by itself.
    let clock = Arc::new(LogClock::new(health.clocks.clone(), &raft, options));
    let counters = health.counters.clone();
    let (queue, batching) = batcher::new(
        raft.clone(),
        counters,
        log.clone(),
        clock.clone(),
        state.clone(),
        health.space.clone(),
        options,
    );
    faults.supervise("batching", batching.run());
    let ticker = Arc::new(Ticker {
        raft: raft.clone(),
        state: state.clone(),
        clock,
        space: health.space.clone(),
        faults: faults.clone(),
        options: options.clone(),
        passing: tokio::sync::Mutex::default(),
    });
    faults.supervise("ticking", ticker.clone().run());

    // These tasks record contacts between this node and the leader, silence a leader without a majority, let a voter with a
    // problem abstain, and replace a dead leader.
    let contact = LastContact::default();
    let watching = contact::watch_contact(raft.clone(), contact.clone(), options.clone());
    faults.supervise("contact", watching);
    let silence = health.silence.clone();
    let silencing = silence.keep(
        raft.clone(),
        contact.clone(),
        health.condition.clone(),
        options.clone(),
    );
    faults.supervise("majority watching", silencing);
    let voter = context.clone();
    let holding = vote_gate::hold_back(raft.clone(), context.gate, options.clone(), move || {
        voter.abstains()
    });
    faults.supervise("abstention", holding);
    let early = EarlyElection {
        context: context.clone(),
        raft: raft.clone(),
        call: call.clone(),
    };
    faults.supervise("early election", early.run());
    let (barriers, reading) = read::new(
        context.clone(),
        raft.clone(),
        call.clone(),
        applied.clone(),
        recovered.clone(),
    );
    faults.supervise("reading", reading);

    // The watchdogs of the core, the log, the state and the disk.
    let core = watchdog::watch_core(raft.clone(), state.fault(), faults.clone());
    faults.supervise("core watching", core);
    faults.supervise(
        "log watching",
        watchdog::watch_log(log.clone(), faults.clone()),
    );
    let fault = state.fault();
    faults.supervise(
        "state watching",
        watchdog::watch_state(fault, faults.clone()),
    );
    faults.supervise("disk space", watchdog::watch_space(health.space.clone()));

    // These tasks measure progress, tell it to the other nodes, and choose the leader by it.
    let compared = Compared::default();
    let progress = ProgressWatch {
        context: context.clone(),
        raft: raft.clone(),
        queue: queue.clone(),
        applied,
        contact: contact.clone(),
        compared: compared.clone(),
        faults: faults.clone(),
    };
    faults.supervise("progress", progress.run());
    let (forwarding, condition) = (health.forwarding.clone(), health.condition.clone());
    let probing = forwarding.watch(raft.clone(), contact.clone(), condition, options.clone());
    faults.supervise("forwarding", probing);
    let reporter = Reporter {
        context: context.clone(),
        call: call.clone(),
    };
    faults.supervise("reporting", reporter.run(raft.clone()));
    let measuring = distance::watch(context.clone(), call.clone(), raft.clone());
    faults.supervise("round trips", measuring);
    let trial = Trial::new(context.clone(), call.clone());
    health.trial.get_or_init(|| trial.on_request());
    faults.supervise("trials", trial.run(raft.clone()));
    let testing = link_test::watch(context.clone(), raft.clone(), call.clone());
    faults.supervise("link tests", testing);
    let succession = Succession::new(context.clone(), raft.clone(), hand_over.clone());
    faults.supervise("succession", succession.run());

    // These tasks shorten the log, check the files, and compare the state with the states of the other nodes.
    let backup_status = Arc::default();
    let shifts = Shifts::new(raft.clone(), health.clocks.clone());
    let compactor = LogCompactor {
        shifts: shifts.clone(),
        backup_status: Arc::clone(&backup_status),
        context: context.clone(),
        raft: raft.clone(),
        state: state.clone(),
    };
    faults.supervise("snapshots", compactor.run());
    let scrubbed = ScrubCounters::default();
    let scrubber = Scrubber {
        log: log.clone(),
        state: state.clone(),
        snapshots: snapshots.clone(),
        options: options.scrub,
        faults: faults.clone(),
        counters: scrubbed.clone(),
    };
    faults.supervise("scrubbing", scrubber.run());
    let comparer = Comparer {
        context: context.clone(),
        raft: raft.clone(),
        call: call.clone(),
        state: state.clone(),
        compared: compared.clone(),
    };
    faults.supervise("comparing", comparer.run());

    // These tasks finish interrupted membership changes and upgrades, and detect the removal of this node.
    let members = Members::new(
        context.clone(),
        state,
        raft.clone(),
        call,
        hand_over.clone(),
    );
    faults.supervise("membership", members.clone().reconcile());
    faults.supervise("upgrading", members.clone().finish_upgrades());
    let removed = Arc::default();
    let watching =
        members
            .clone()
            .watch_removal(contact.clone(), Arc::clone(&removed), faults.clone());
    faults.supervise("removal watching", watching);

    let node = Node {
        context: context.clone(),
        dir: parts.dir,
        server: raft.server_metrics(),
        log,
        state: parts.state,
        snapshots,
        health: parts.health,
        queue,
        ticker,
        shifts,
        barriers,
        hand_over,
        members,
        faults,
        recovered,
        contact,
        removed,
        cluster: OnceLock::new(),
        has_joined: OnceLock::new(),
        scrubbed,
        compared,
        backups: Arc::default(),
        backup_status,
        expects_backups: Arc::default(),
        audit_queue: AuditQueue::default(),
        raft,
    };
    node.raft.run();
    let node = Arc::new(node);
    let access = PhantomData;
    Ok((RaftHandle { node, access }, context))
}

/// Opens the snapshots beside the state. They must be on the same file system as the state, because checkpoints consist of hard
/// links.
fn open_snapshots<S: StateStore>(parts: &Parts<S>) -> anyhow::Result<Snapshots> {
    let dir = parts.dir.snapshots_dir();
    let applied = parts.state.applied().log_id;
    Snapshots::open(dir.clone(), Some(parts.dir.clone()), applied)
        .with_context(|| format!("the snapshots in {} cannot be used", dir.display()))
}

fn machine<S: StateStore + Clone>(
    parts: &Parts<S>,
    snapshots: Snapshots,
    marks: Marks,
) -> StateMachine {
    let flushed = FlushGate::of(&parts.log);
    StateMachine::new(parts.state.clone(), flushed, snapshots, marks).reading(parts.log.clone())
}

/// Returns the vote gate. It is closed after a restart, unless this node has never saved a vote or is the only voter.
/// `promised` is the longest promise of an earlier process.
async fn gate<S>(
    parts: &Parts<S>,
    promised: Duration,
    mut log_store: LogStore,
    mut machine: StateMachine,
) -> anyhow::Result<Gate> {
    if parts.log.state().vote.is_none() || mutants::on(Mutant::NoVoteGate) {
        return Ok(Gate::open());
    }
    let membership = StorageHelper::new(&mut log_store, &mut machine)
        .get_membership()
        .await
        .context("the last membership cannot be read")?;
    let me = parts.dir.identity().node_id;
    if membership.effective().voter_ids().eq([me]) {
        return Ok(Gate::open());
    }
    let wait = times::vote_gate(&parts.options).max(promised.mul_f64(times::VOTE_GATE_FACTOR));
    Ok(Gate::closed_for(parts.started, wait))
}

/// Waits until the vote gate is open, and then lets this node stand for election.
async fn open_gate(raft: Raft, gate: Gate) {
    gate.opened().await;
    raft.runtime_config().elect(true);
}

/// Permits reads once this node has applied all entries that were committed before it started. If the core stops before that,
/// reads are never permitted.
async fn recover(raft: Raft, log_end: Option<u64>, recovered: watch::Sender<bool>) {
    if wait_recovered(&raft, log_end).await.is_ok() {
        recovered.send_replace(true);
    }
    // The sender stays alive, because readers check the value for as long as the node runs.
    recovered.closed().await;
}

/// Waits until this node has applied all entries that it may have shown to readers before it started. `log_end` is the last index
/// of its log at the start.
///
/// Openraft's own `wait_for_recovery` cannot be used. It waits for a moment when the whole log is committed, and such a
/// moment may never come while clients constantly write.
async fn wait_recovered(raft: &Raft, log_end: Option<u64>) -> Result<(), WaitError> {
    let covers = |seen: &RaftMetrics| {
        let committed = seen.cluster_committed.as_ref().map(|id| id.index());
        is_covered(log_end, seen.last_log_index, committed)
    };
    let wait = raft.wait(None);
    let seen = wait.metrics(covers, "the log is committed").await?;
    let committed = seen.cluster_committed.map(|id| id.index());
    let applied = wait.applied_index_at_least(committed, "and applied");
    applied.await.map(drop)
}

/// Returns whether the cluster has committed all entries that the log contained at the start and still contains. `before` is the
/// last index of the log at the start, `now` is its last index now, and `committed` is the last index that the cluster has
/// committed. The smaller of `before` and `now` counts, because uncommitted entries may have been truncated since the start
/// without being replaced.
fn is_covered(before: Option<u64>, now: Option<u64>, committed: Option<u64>) -> bool {
    committed.is_some() && committed >= before.min(now)
}

#[cfg(test)]
mod tests {
    use crate::start::is_covered;

    #[test]
    fn what_is_written_after_the_start_holds_back_no_read() {
        let covered = |before, now, committed| is_covered(before, Some(now), committed);
        assert!(!covered(Some(10), 10, None), "nothing is known yet");
        assert!(!covered(Some(10), 20, Some(9)));
        assert!(covered(Some(10), 20, Some(10)));
        assert!(covered(Some(10), 4, Some(4)), "its end was cut off");
        assert!(covered(None, 20, Some(1)), "it was new");
    }
}
