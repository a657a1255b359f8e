//! Data that the consensus core and the network code of one node share. It includes the health data (wall clock and disk level) that
//! nodes exchange: each response to a peer contains the health data of the answering node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::{Moment, now};

use crate::core::{Cause, Counters, Member, Options, ReadQueue, times};
use crate::health::forwarding::Forwarding;
use crate::health::old_data::Outdated;
use crate::health::{BootHistory, Clocks, Condition, Gate, LogNeeds, QuorumAcks, Silence, Space};
use crate::store::{Marks, Raft, Snapshots};
use crate::wire::{Readiness, ResponseMeta, SnapshotProgress, Support};

/// Function that makes a [trial](crate::members::trial) for the leader with the given id and sets of voters.
pub type TrialOnRequest =
    Box<dyn Fn(u64, Vec<BTreeSet<u64>>) -> BoxFuture<'static, Support> + Send + Sync>;

/// Data that the core, the handle, the outgoing network and the peer listener of one node share.
pub struct PeerContext {
    /// Data directory, which contains the identity of this node and of its cluster.
    pub dir: Arc<DataDir>,
    /// Addresses of this node, as it reports them when a cluster is formed.
    pub me: Member,
    /// Vote gate. This node checks it before it answers a request for a vote, a pre-vote or a leadership transfer.
    pub gate: Gate,
    /// Set as soon as this node begins to stop. From then on, it no longer takes over leadership, but it still votes for other
    /// nodes.
    pub stopping: AtomicBool,
    /// Health data of this node and of its peers, such as clocks and disk levels. This node's responses contain its own data.
    pub health: PeerHealth,
    /// Settings of the consensus layer.
    pub options: Options,
    /// The consensus core. It is set as soon as it is built, before it runs. Until then, requests of peers are refused.
    pub raft: OnceLock<Raft>,
    /// Queue of requests for the read index, set right after the core is built.
    pub read_queue: OnceLock<ReadQueue>,
    /// The log of this node.
    pub log: Log,
    /// Digests of this node's state at certain log indexes. Other nodes ask for them to compare the states.
    pub marks: Marks,
    /// Snapshots of this node. The files of incoming snapshots are staged beside them.
    pub snapshots: Snapshots,
    /// Size of the largest filter of ids that this node takes from a snapshot, in bytes.
    pub filter_bytes_max: usize,
}

impl PeerContext {
    /// Returns the consensus core. Fails if this node is still starting.
    pub fn raft(&self) -> Result<&Raft, String> {
        self.raft
            .get()
            .ok_or_else(|| "this node is still starting".to_owned())
    }

    /// Returns whether this node has an empty log and has never voted. Only then may its cluster id be replaced.
    pub fn is_pristine(&self) -> bool {
        let state = self.log.state();
        state.vote.is_none() && state.last.is_none()
    }

    /// Returns the snapshot that member `id` receives, from this node or from an earlier leader. `matched` is the last entry that
    /// the member is known to have.
    ///
    /// A sender counts the bytes in its buffers as sent, so its own count is used only if the member reports none.
    pub fn snapshot_of(&self, id: u64, matched: Option<u64>) -> Option<SnapshotProgress> {
        let sent = self.snapshots.transfers().sent_to(id);
        let facts = self.health.condition.lock();
        let reported = facts
            .report_of(id, &self.options)
            .and_then(|of| of.snapshot);
        let is_current = |of: &SnapshotProgress| {
            Some(of.index) > matched && sent.is_none_or(|sent| sent.index == of.index)
        };
        reported.filter(is_current).or(sent)
    }

    /// Returns whether this node can take over leadership now.
    pub fn readiness(&self) -> Readiness {
        if self.stopping.load(Ordering::SeqCst) {
            Readiness::Stopping
        } else if self.gate.check().is_err() {
            Readiness::Gated
        } else {
            Readiness::Ready
        }
    }

    /// Returns whether this node must not stand for election now.
    pub fn abstains(&self) -> bool {
        let facts = self.health.condition.lock();
        let abstention = if self.stopping.load(Ordering::SeqCst) {
            Some(times::abstention(&self.options))
        } else {
            facts.abstention(&self.options)
        };
        let others_go_first = facts
            .vacant_since
            .zip(abstention)
            .is_some_and(|(since, length)| now() - since < length);
        // On slow disks, each election would otherwise be interrupted by the next.
        let is_voting = facts
            .open_vote
            .is_some_and(|(_, at)| now() - at < times::election(facts.disk_delay.get()));
        // A poor leader is better than none. A node whose disk hangs could not even save its own vote.
        facts.causes.contains(&Cause::DiskHangs) || is_voting || others_go_first
    }

    /// Checks whether this node may help to transfer leadership to node `target`, which can be this node.
    ///
    /// # Errors
    /// If the vote gate of this node is closed, or if this node is the target and is stopping. The text gives the reason.
    pub fn check_transfer(&self, target: u64) -> Result<(), String> {
        self.gate.check()?;
        if self.stopping.load(Ordering::SeqCst) && self.dir.identity().node_id == target {
            return Err("this node is stopping and cannot become the leader".to_owned());
        }
        Ok(())
    }
}

/// Health data of this node and of its peers, such as clocks and disk levels. Clones share them.
#[derive(Clone)]
pub struct PeerHealth {
    pub clocks: Clocks,
    pub space: Space,
    /// Latest process starts of the peers, and the log entries that the peers have acknowledged.
    pub heard: BootHistory,
    /// The members that do not know the lowest cluster version of this node.
    pub outdated: Outdated,
    /// Latest confirmations by the other voters that this node is the leader.
    pub confirmed: QuorumAcks,
    /// The promise in the responses of this node: see [`crate::health::promise`]. It is set at the start.
    pub promise: Arc<OnceLock<Duration>>,
    /// Set while this node must not send log entries or heartbeats, so that the others elect another leader.
    pub silence: Silence,
    /// The progress of this node, and the health reports of the others.
    pub condition: Condition,
    /// The parts of the log that members need in order to catch up.
    pub log_needs: LogNeeds,
    /// Tests whether this node reaches the client listener of another one.
    pub forwarding: Forwarding,
    /// Makes a trial for the leader. The function is set at the start.
    pub trial: Arc<OnceLock<TrialOnRequest>>,
    /// Latest report of each other node about its progress.
    pub reports: Arc<Mutex<BTreeMap<u64, Report>>>,
    /// Counters of this node, for monitoring.
    pub counters: Arc<Counters>,
}

impl PeerHealth {
    /// Creates the health data of a node that has not heard from its peers yet, apart from `heard`.
    pub fn new(clocks: Clocks, space: Space, heard: BootHistory) -> PeerHealth {
        PeerHealth {
            clocks,
            space,
            heard,
            outdated: Outdated::default(),
            confirmed: QuorumAcks::default(),
            promise: Arc::default(),
            silence: Silence::default(),
            condition: Condition::default(),
            log_needs: LogNeeds::default(),
            forwarding: Forwarding::default(),
            trial: Arc::default(),
            reports: Arc::default(),
            counters: Arc::default(),
        }
    }

    /// Creates the health data of a node that uses the clock of this machine and has a disk that never fills up.
    #[cfg(any(test, feature = "testing"))]
    pub fn healthy() -> PeerHealth {
        PeerHealth::new(Clocks::system(), Space::endless(), BootHistory::default())
    }

    /// Returns the health data that this node reports now.
    pub fn signs(&self) -> ResponseMeta {
        ResponseMeta {
            wall_ns: self.clocks.wall_ns(),
            room: self.space.room(),
            promise: self.promise.get().copied().unwrap_or_default(),
        }
    }

    /// Records the health data in a response of `peer` that has just arrived. The request was sent at `sent`.
    pub fn hear(&self, peer: u64, sent: Instant, signs: ResponseMeta) {
        self.clocks.hear(peer, sent, signs.wall_ns);
        self.space.hear(peer, signs.room);
    }
}

/// Report of a node about its state.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    /// Time when the report arrived.
    pub received: Moment,
    /// Last log index that the node has applied.
    pub applied: u64,
    /// Proven upper bound on the age of the node's state when it sent the report.
    pub staleness: Option<Duration>,
}

impl Report {
    /// Returns an upper bound on the present age of the node's state. The bound grows until the next report arrives.
    pub fn age(&self) -> Option<Duration> {
        Some(self.staleness?.saturating_add(self.received.age()))
    }
}
