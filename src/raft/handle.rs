//! Interface of the consensus layer to the layers above it: writes, reads, status and administration.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Context;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use quorate_machine::{AccountRef, Command, Fault, NewTransfer, entry};
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::state::State;
use quorate_storage::{export, now, state, watch};
use tokio::time::timeout_at;

use crate::core::audit_queue::AuditQueue;
use crate::core::{
    BackupStatus, Changed, Consistency, Faults, Health, Initialized, Lineage, Member, MemberChange,
    MemberError, MemberStatus, Permit, Problem, Profile, RaftMetrics, ReadError, ReadLevel,
    ReadTerms, Role, SharedBackupStatus, Standing, Status, Transferred, Types, WriteError, Written,
    blocking, epoch, next_id, times,
};
use crate::health::forwarding::{ClientProbe, Delivery};
use crate::health::vacancy::Vacancy;
use crate::health::{
    LastContact, PeerContext, PeerHealth, contact, leader, overview, quorum_ack_age, role,
};
use crate::maintenance::consistency_check::Compared;
use crate::maintenance::scrub::ScrubCounters;
use crate::maintenance::shifts::Shifts;
use crate::members::Members;
use crate::members::leadership_transfer::{HandOver, Reason};
use crate::read::Barriers;
use crate::store::{Raft, Snapshots, StateStore};
use crate::wire;
use crate::write::batcher;
use crate::write::queue::Queue;
use crate::write::ticks::Ticker;

/// Interval at which a stopping node checks whether all callers have received their responses.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// Maximum time that a stopping node waits for its consensus core and its disk to finish.
const CLOSE_MAX: Duration = Duration::from_secs(10);
/// Maximum time that a read of the past waits for a tick.
const PASS_MAX: Duration = Duration::from_secs(1);

/// Handle to the consensus layer of this node. All clones refer to the same node.
pub struct RaftHandle<S = State, A = WithState> {
    pub(crate) node: Arc<Node<S>>,
    pub(crate) access: PhantomData<A>,
}

/// Marks a handle through which the state can be read.
#[derive(Debug)]
pub enum WithState {}

/// Marks a handle that lacks these reads. This is the *typestate* pattern: the compiler refuses them.
#[derive(Debug)]
pub enum WithoutState {}

/// A handle for code that must read the state in another way. It has all other methods.
pub type Consensus = RaftHandle<State, WithoutState>;

impl<S, A> Clone for RaftHandle<S, A> {
    fn clone(&self) -> RaftHandle<S, A> {
        RaftHandle {
            node: self.node.clone(),
            access: PhantomData,
        }
    }
}

/// The parts of a running node.
pub struct Node<S> {
    pub context: Arc<PeerContext>,
    pub dir: Arc<DataDir>,
    pub raft: Raft,
    pub server: WatchReceiverOf<Types, RaftServerMetrics<Types>>,
    pub log: Log,
    pub state: S,
    pub snapshots: Snapshots,
    pub health: PeerHealth,
    pub queue: Arc<Queue>,
    pub ticker: Arc<Ticker>,
    pub shifts: Shifts,
    pub barriers: Barriers,
    pub hand_over: HandOver,
    pub members: Members,
    pub faults: Faults,
    /// Becomes true once reads are permitted.
    pub recovered: watch::Receiver<bool>,
    pub contact: LastContact,
    /// Reason why this node is not a member of the cluster, once that is certain.
    pub removed: Arc<OnceLock<String>>,
    /// First four bytes of the cluster id ([`Lineage::cluster`]). They are stored here when they are first needed.
    pub cluster: OnceLock<u32>,
    /// Set once the log of this node has reached a membership that contains it.
    pub has_joined: OnceLock<()>,
    pub scrubbed: ScrubCounters,
    pub compared: Compared,
    /// Held during a backup, so that only one runs at a time.
    pub backups: Arc<tokio::sync::Mutex<()>>,
    pub backup_status: SharedBackupStatus,
    /// Whether the state has a backup policy.
    pub expects_backups: Arc<AtomicBool>,
    pub audit_queue: AuditQueue,
}

impl<S: StateStore + Clone, A> RaftHandle<S, A> {
    /// Writes `command`. Returns its reply once the command is committed and this node has applied it.
    ///
    /// This is not an `async fn`, so that the command is encoded and queued during the call itself. The caller can therefore drop
    /// `command` before it awaits the result.
    pub fn write(
        &self,
        command: &Command<'_>,
        deadline: Instant,
    ) -> impl Future<Output = Result<Written, WriteError>> + Send + use<S, A> {
        self.write_as(None, command, deadline)
    }

    /// Does the same as [`RaftHandle::write`], and records the `author` of the command.
    pub fn write_as(
        &self,
        author: Option<&str>,
        command: &Command<'_>,
        deadline: Instant,
    ) -> impl Future<Output = Result<Written, WriteError>> + Send + use<S, A> {
        let ticket = self
            .node
            .check_cluster_version(command)
            .and_then(|()| self.node.check_may_write())
            .and_then(|()| self.node.check_agrees())
            .and_then(|()| self.node.check_space(Some(command)))
            .and_then(|()| self.node.encode(author, command))
            .and_then(|bytes| self.node.queue.submit(bytes, deadline));
        let node = self.node.clone();
        async move {
            let result = match ticket {
                Ok(ticket) => batcher::answer(ticket, deadline).await,
                Err(WriteError::UpgradePending(_)) => Err(node.upgrade_pending(deadline).await),
                Err(error) => Err(error),
            };
            node.health.counters.wrote(&result);
            result
        }
    }

    /// Checks that this node is the leader.
    ///
    /// # Errors
    /// If it is not, or cannot serve writes yet.
    pub fn check_may_write(&self) -> Result<(), WriteError> {
        self.node.check_may_write()
    }

    /// Checks whether this node would accept a command of about `bytes` bytes now. With this check, a caller can refuse a large
    /// request before it reads and parses the body. The check always succeeds on a node that is not the leader, because such a
    /// node forwards the command.
    ///
    /// # Errors
    /// The same errors that [`RaftHandle::write`] returns for a command that is certainly not applied.
    pub fn check_room(&self, bytes: usize, deadline: Instant) -> Result<(), WriteError> {
        match self.node.check_may_write() {
            Ok(()) => {
                self.node.check_agrees()?;
                self.node.check_space(None)?;
                self.node.queue.check(bytes, deadline)
            }
            Err(_) => Ok(()),
        }
    }

    /// Waits until a large command of about `bytes` bytes has its turn. The caller parses its request only after that. A node
    /// that is not the leader has no commands, so it does not wait.
    ///
    /// # Errors
    /// Those of [`RaftHandle::check_room`]. The command is also refused if its turn does not come in time.
    pub async fn wait_for_turn(&self, bytes: usize, deadline: Instant) -> Result<(), WriteError> {
        self.check_room(bytes, deadline)?;
        match self.node.check_may_write() {
            Ok(()) => self.node.queue.wait_for_turn(bytes, deadline).await,
            Err(_) => Ok(()),
        }
    }

    /// Waits until a read at `level` may use [`RaftHandle::view`]. The permit names the consistency level of the read, which is the
    /// requested level or a stronger one.
    ///
    /// # Errors
    /// If this node cannot permit a read at that level before `deadline`.
    pub async fn read(&self, level: ReadLevel, deadline: Instant) -> Result<Permit, ReadError> {
        self.node.check_runs().map_err(ReadError::NotReady)?;
        let result = self.node.barriers.read(level, deadline).await;
        self.node.health.counters.read(level, &result);
        result
    }

    /// Waits until [`RaftHandle::view`] may serve a read that meets `terms`. The consistency level of the permit is never weaker than
    /// the requested one.
    ///
    /// # Errors
    /// If this node cannot meet the terms in time. The leader may still be able to meet them.
    pub async fn read_with(&self, terms: &ReadTerms) -> Result<Permit, ReadError> {
        self.node.check_runs().map_err(ReadError::NotReady)?;
        let result = self.node.barriers.read_with(terms).await;
        self.node.health.counters.read(terms.level, &result);
        result
    }

    /// Returns the cluster version as of the last entry that this node has applied: see [`entry::CLUSTER_VERSION`].
    pub fn cluster_version(&self) -> u8 {
        self.node.state.cluster_version()
    }

    /// Returns whether this node has applied the lowest cluster version at which it accepts writes.
    pub fn has_lowest_version(&self) -> bool {
        self.cluster_version() >= self.node.context.options.lowest_version()
    }

    /// Returns whether this node leads, but may not have applied all writes that earlier leaders have acknowledged. A read at
    /// level `leader` waits until it has.
    pub fn is_new_leader(&self) -> bool {
        let metrics = self.node.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = self.node.state.applied().log_id;
        let own = (metrics.current_term, metrics.id);
        metrics.state == ServerState::Leader
            && applied.is_none_or(|last| (last.term, last.node) != own)
    }

    /// Returns a permit to read the state of this node without any check. The state can be old, and the node may still be
    /// recovering.
    pub fn permit_any(&self) -> Permit {
        self.node.barriers.permit_any()
    }

    /// Waits until this node has applied the entry at `index`. Returns whether that happened by `deadline`.
    pub async fn wait_applied(&self, index: u64, deadline: Instant) -> bool {
        self.node.barriers.wait_applied(index, deadline).await
    }

    /// Advances log time beyond `time_ns`, if that time has come and this node leads an idle cluster. Waits at most until `deadline`.
    /// The past before `time_ns` can then no longer change.
    pub async fn pass(&self, time_ns: u64, deadline: Instant) {
        // After a timeout, the past may still change, and the caller finds that out. The wait must not use up the time of the read.
        let deadline = deadline.min(now() + PASS_MAX);
        let _ = timeout_at(deadline.into(), self.node.ticker.pass(time_ns)).await;
    }

    /// On the leader, waits until log time has reached `time_ns` and all that is due by then has ended. Returns the index of the
    /// entry that completed this, or `None` at `deadline`.
    pub async fn end_all_due(&self, time_ns: u64, deadline: Instant) -> Option<u64> {
        let ending = self.node.ticker.end_all_due(time_ns);
        timeout_at(deadline.into(), ending).await.ok()
    }

    /// Waits until all voters have the entry at `index` on disk. Returns whether that is known by `deadline`. Only the leader can
    /// know this.
    pub async fn is_on_all_voters(&self, index: u64, deadline: Instant) -> bool {
        let mut metrics = self.node.raft.metrics();
        let decided =
            metrics.wait_until(|now| now.state != ServerState::Leader || all_have(now, index));
        // After a timeout, the result is based on the last known state.
        let _ = timeout_at(deadline.into(), decided).await;
        all_have(&self.node.raft.metrics().borrow_watched(), index)
    }

    /// Returns the result of the last comparison between this node's state and the states of the other nodes.
    pub fn consistency(&self) -> Consistency {
        self.node.compared.lock().clone()
    }

    /// Returns the state of the continuous backups, if this node has a target or should have one.
    pub fn backup_status(&self) -> Option<BackupStatus> {
        let status = self.node.backup_status.lock().clone();
        if status.is_some() || !self.node.expects_backups.load(Ordering::Relaxed) {
            return status;
        }
        // Only a voter can become the leader.
        let server = self.node.server.borrow_watched();
        let is_voter = server
            .membership_config
            .voter_ids()
            .any(|id| id == server.id);
        is_voter.then(BackupStatus::without_target)
    }

    /// On the leader, returns for each member the log index up to which erased values have left its files, unless it is silent.
    pub fn clean_indexes(&self) -> BTreeMap<u64, Option<u64>> {
        overview::clean_indexes(&self.node.context, &self.core_metrics())
    }

    /// Returns this node's view of itself and of the cluster.
    pub fn status(&self) -> Status {
        self.status_by(&self.core_metrics())
    }

    /// Waits for the next change of the leader, the term, the role or the members.
    pub async fn leadership_changed(&self) {
        let mut server = self.node.server.clone();
        drop(server.borrow_and_update());
        if server.changed().await.is_err() {
            // The core has stopped.
            std::future::pending::<()>().await;
        }
    }

    /// Returns the status and the health for the same role, term and members.
    pub fn status_and_health(&self) -> (Status, Health) {
        let seen = self.core_metrics();
        (
            self.status_by(&seen),
            overview::health(&self.node.context, &seen),
        )
    }

    /// Clones the metrics, because the core has to wait while they are borrowed.
    fn core_metrics(&self) -> RaftMetrics {
        self.node.raft.metrics().borrow_watched().clone()
    }

    fn status_by(&self, metrics: &RaftMetrics) -> Status {
        let node = &self.node;
        let identity = node.dir.identity();
        let role = role(metrics);
        let leads = role == Role::Leader;
        let applied = node.state.applied().log_id.map(|applied| applied.index);
        Status {
            node: identity.node_id,
            cluster_id: identity.cluster_id,
            epoch: epoch(&metrics.membership_config),
            role,
            leader: leader(metrics),
            term: metrics.current_term,
            last_log_index: metrics.last_log_index,
            committed_index: metrics.local_committed.as_ref().map(|id| id.index),
            applied_index: applied,
            purged_index: metrics.purged.as_ref().map(|id| id.index),
            quorum_ack_age: quorum_ack_age(metrics).filter(|_| leads),
            leading: leads.then(|| {
                let seen = node.contact.leading(metrics.current_term);
                seen.unwrap_or_default()
            }),
            last_contact: if leads {
                Some(Duration::ZERO)
            } else {
                node.contact.get()
            },
            recovered: *node.recovered.borrow(),
            members: node.members_in(metrics),
            clock_disputes: node.health.clocks.disputes(),
            receiving: node.snapshots.transfers().receiving(),
            changing: metrics.membership_config.get_joint_config().len() > 1,
            next_id: next_id(&metrics.membership_config),
            writes_refused: node.refuses_writes(),
            upgrade: (node.health.outdated.check_all().err())
                .or_else(|| node.members.upgrade.lock().clone()),
            removed: node.removed.get().cloned(),
            fault: node.faults.get(),
        }
    }

    /// Counts a write of about `bytes` among the large ones that wait, until the result is dropped.
    ///
    /// # Errors
    /// If too many wait already.
    pub fn count_waiting(
        &self,
        bytes: usize,
    ) -> Result<tokio::sync::SemaphorePermit<'_>, WriteError> {
        self.node.queue.count_waiting(bytes)
    }

    /// Returns the problems that this node knows of, by recent progress.
    pub fn health(&self) -> Health {
        overview::health(&self.node.context, &self.core_metrics())
    }

    /// Sets what this node tells its leader about its settings. Only the first call has an effect.
    pub fn set_profile(&self, profile: Profile) {
        self.node.health.condition.profile.get_or_init(|| profile);
    }

    /// Sets the function with which this node tests the client URLs of others. Only the first call has an effect.
    pub fn set_client_probe(&self, probe: ClientProbe) {
        self.node.health.forwarding.set(probe);
    }

    /// Waits until a request that has found no leader, or has not reached the leader `unreached`, is worth another attempt. Returns
    /// false at `deadline`, or as soon as no leader is to be expected.
    pub async fn wait_for_leader(&self, unreached: Option<u64>, deadline: Instant) -> bool {
        let vacancy = Vacancy {
            context: &self.node.context,
            raft: &self.node.raft,
            contact: &self.node.contact,
            unreached,
        };
        vacancy.ends_by(deadline).await
    }

    /// Records what has become of a request that this node has forwarded to its leader.
    pub fn note_forwarded(&self, delivery: Delivery) {
        self.node.health.forwarding.note(delivery);
    }

    /// Records that this node has refused a request as overloaded.
    pub fn note_overload(&self) {
        self.node.health.forwarding.note_overload();
    }

    /// Returns the summary of the status that is included in every response to a client.
    pub fn standing(&self) -> Standing {
        let node = &self.node;
        let metrics = node.raft.metrics();
        let metrics = metrics.borrow_watched();
        let url = |id| {
            let member = metrics.membership_config.get_node(&id)?;
            Some((id, member.client_url.clone()))
        };
        Standing {
            node: metrics.id,
            role: role(&metrics),
            leader: metrics.current_leader.and_then(url),
            term: metrics.current_term,
            committed_index: metrics.local_committed.as_ref().map(|id| id.index),
            history: node.lineage(epoch(&metrics.membership_config)),
        }
    }

    /// Returns only [`Standing::history`].
    pub fn lineage(&self) -> Option<Lineage> {
        let metrics = self.node.raft.metrics();
        let epoch = epoch(&metrics.borrow_watched().membership_config);
        self.node.lineage(epoch)
    }

    /// Returns whether each later [`Standing::history`] is the present lineage of the cluster. A new node receives the log from its
    /// beginning, so it can be in an earlier epoch until it has the entry that adds it.
    pub fn knows_lineage(&self) -> bool {
        let node = &self.node;
        if node.has_joined.get().is_some() {
            return true;
        }
        let me = node.dir.identity();
        let metrics = node.raft.metrics();
        let members = &metrics.borrow_watched().membership_config;
        // Before a restore, another node can have had the same id.
        let is_me = |member: &Member| member.uuid.is_empty() || member.uuid == me.node_uuid;
        let has_joined = members.get_node(&me.node_id).is_some_and(is_me);
        if has_joined {
            node.has_joined.get_or_init(|| ());
        }
        has_joined
    }

    /// Forms a cluster of `members`, which must include this node. A node can be initialized only once. The call is idempotent,
    /// and may run on several nodes at the same time.
    ///
    /// # Errors
    /// If the list of members is invalid, or if a node cannot be reached or belongs to another cluster. Another call with the
    /// same list continues where this one stopped.
    pub async fn initialize(
        &self,
        members: BTreeMap<u64, Member>,
    ) -> Result<Initialized, MemberError> {
        self.node.check_runs().map_err(MemberError::Failed)?;
        self.node.members.initialize(members).await
    }

    /// Prepares this node to stop. From now on, no other node can transfer leadership to it. If this node is the leader, it
    /// transfers leadership to the most suitable voter. It then waits until another node leads, until it is clear that no other
    /// node can lead, or until `deadline`.
    ///
    /// # Errors
    /// If no other node has taken over leadership. The error gives the reason. This node may still be the leader.
    pub async fn hand_over(&self, deadline: Instant) -> Result<(), MemberError> {
        self.node.hand_over.stop(deadline).await
    }

    /// Transfers leadership to node `to`, and waits until another node leads. Without `to`, leadership goes to the most suitable
    /// other voter. The new leader ignores the priorities of the others while it leads. The call is idempotent if `to` is given.
    ///
    /// # Errors
    /// If this node is not the leader, no suitable node can take over, or there is no result before `deadline`.
    pub async fn transfer(
        &self,
        to: Option<u64>,
        deadline: Instant,
    ) -> Result<Transferred, MemberError> {
        let node = &self.node;
        node.check_runs().map_err(MemberError::NotReady)?;
        let transferred = node
            .hand_over
            .transfer(Reason::Request, to, deadline)
            .await?;
        if transferred.moved {
            return Ok(transferred);
        }
        // The requested leader is this node itself, and it seems to be the leader already. A quorum must confirm that, because
        // another node may have replaced it.
        node.barriers.read(ReadLevel::Leader, deadline).await?;
        node.hand_over.transfer(Reason::Request, to, deadline).await
    }

    /// Changes the membership, and waits until the change is committed. Only the leader can do this. The call is idempotent.
    ///
    /// # Errors
    /// If this node is not the leader, the change is not allowed, or there is no result before `deadline`.
    pub async fn change_members(
        &self,
        change: MemberChange,
        deadline: Instant,
    ) -> Result<Changed, MemberError> {
        let node = &self.node;
        node.check_runs().map_err(MemberError::NotReady)?;
        let changed = node.members.change(change.clone(), deadline).await?;
        if changed != Changed::Before {
            return Ok(changed);
        }
        // The change already seems to be in effect. A quorum must confirm that this node is still the leader. Another node may
        // have become the leader without this node's knowledge, and may have changed the membership since.
        node.barriers.read(ReadLevel::Leader, deadline).await?;
        node.members.change(change, deadline).await
    }

    /// Permits all commands that the members know, instead of a day after the last member was upgraded. No node can return to
    /// the previous release afterwards. Only the leader can do this. The call is idempotent. Returns the cluster version.
    ///
    /// # Errors
    /// If this node is not the leader, a member does not know the new commands or does not answer, or there is no result before
    /// `deadline`.
    pub async fn finish_upgrade(&self, deadline: Instant) -> Result<u8, MemberError> {
        let node = &self.node;
        node.check_runs().map_err(MemberError::NotReady)?;
        node.barriers.read(ReadLevel::Leader, deadline).await?;
        let finished = timeout_at(deadline.into(), node.members.raise_cluster_version()).await;
        finished.unwrap_or_else(|_| {
            let why = "the end of the upgrade is not confirmed yet";
            Err(MemberError::Unknown(why.to_owned()))
        })
    }

    /// Stops the node. Refuses new writes, and waits until all callers have received their responses, but at most until `deadline`.
    /// Then stops the core, and closes the state and the log. If the disk is slow, these last steps may take up to ten more
    /// seconds.
    ///
    /// # Errors
    /// If the state in memory could not be written to the disk. No acknowledged write is lost, but the next start takes longer.
    pub async fn shutdown(&self, deadline: Instant) -> anyhow::Result<()> {
        let node = &self.node;
        const STOPPING: &str = "this node is stopping";
        node.queue.close(STOPPING);
        while node.queue.is_awaited() && now() < deadline {
            tokio::time::sleep(DRAIN_POLL).await;
        }
        node.queue.refuse_waiting(STOPPING);
        node.faults.stop();
        let closed = tokio::time::timeout(CLOSE_MAX, node.close()).await;
        closed.context("the disk did not finish while this node stopped")?
    }
}

impl<A> RaftHandle<State, A> {
    /// Returns whether this node has received an entry of a cluster. The first entry contains the members.
    pub fn has_entries(&self) -> bool {
        self.node.log.state().last.is_some()
    }

    /// Returns how many bytes of disk space the log uses for the entries after `index`. Without an index, returns the size of the
    /// whole log.
    pub fn log_bytes_after(&self, index: Option<u64>) -> u64 {
        let from = index.map_or(0, |index| index + 1);
        self.node.log.bytes_from(from)
    }

    /// Records an administrative request to this node and its outcome in the audit file. See [`quorate_storage::audit`]. `object`
    /// is the record, as the text of a JSON object. If the disk fails or hangs, the record is logged instead, because the request
    /// has already been executed.
    pub async fn audit(&self, object: String) {
        let (dir, line) = (self.node.dir.clone(), object.clone());
        let limit = times::flush_hang(&self.node.context.options);
        let adding = self.node.audit_queue.add(limit, move || dir.audit(&line));
        if let Err(error) = adding.await {
            tracing::error!(%error, line = object, "the audit file takes no line");
        }
    }
}

impl RaftHandle {
    /// Returns a view of the state that includes all log entries that this node has applied so far.
    #[inline]
    pub fn view(&self) -> state::View {
        self.node.state.view()
    }

    /// Returns a handle to the same node that cannot read the state.
    pub fn without_state(&self) -> Consensus {
        RaftHandle {
            node: self.node.clone(),
            access: PhantomData,
        }
    }

    /// Returns one page of the log entries that this node has applied, beginning at log index `from`. See [`export::page`]. This
    /// reads files, so it must not run on an async thread.
    ///
    /// # Errors
    /// If the log or the database cannot be read.
    pub fn applied_page(&self, from: u64, to: Option<u64>) -> Result<Vec<u8>, Fault> {
        export::page(&self.node.log, &self.node.state, from, to)
    }
}

impl<S: StateStore + Clone> Node<S> {
    async fn close(&self) -> anyhow::Result<()> {
        // When the core stops, each caller whose command was proposed but not answered is told that the outcome is unknown.
        self.raft.shutdown().await?;
        let (state, log) = (self.state.clone(), self.log.clone());
        let closing = move || {
            let closed = state.close();
            log.close();
            closed
        };
        match blocking::run(closing).await? {
            Ok(_) => Ok(()),
            Err(fault) => Err(fault.into()),
        }
    }

    /// Checks that this node has no fault and is not stopping.
    pub fn check_runs(&self) -> Result<(), String> {
        if let Some(fault) = self.faults.get() {
            return Err(fault);
        }
        if self.faults.is_stopping() {
            return Err("this node is stopping".to_owned());
        }
        Ok(())
    }

    /// Checks that all nodes know `command`. Every node makes this check, because a leader that does not know the command would
    /// misunderstand a request that is forwarded to it. A command of the lowest cluster version waits in the queue if the cluster
    /// has not reached even that one, unless an outdated member is in the way.
    fn check_cluster_version(&self, command: &Command<'_>) -> Result<(), WriteError> {
        let (current, lowest) = (
            self.state.cluster_version(),
            self.context.options.lowest_version(),
        );
        let is_blocked = current < lowest && self.health.outdated.check_all().is_err();
        if is_blocked || command.cluster_version() > current.max(lowest) {
            return Err(WriteError::UpgradePending(String::new()));
        }
        Ok(())
    }

    /// Returns the reason why the cluster has not reached the cluster version of this node.
    async fn upgrade_pending(&self, deadline: Instant) -> WriteError {
        if let Err(remedy) = self.health.outdated.check_all() {
            return WriteError::UpgradePending(remedy);
        }
        let asked = timeout_at(deadline.into(), self.members.upgrade_pending()).await;
        let silent = "the members have not answered yet";
        asked.unwrap_or_else(|_| WriteError::UpgradePending(silent.to_owned()))
    }

    /// Checks that this node is the leader. A node that is not the leader can thereby refuse a command before encoding it.
    fn check_may_write(&self) -> Result<(), WriteError> {
        self.check_runs().map_err(WriteError::NotReady)?;
        let server = self.server.borrow_watched();
        if server.state == ServerState::Leader {
            // The entry would reach no follower, and its outcome would be unknown.
            if self.health.silence.has_resigned(server.vote.leader_id.term) {
                return Err(WriteError::NotLeader(None));
            }
            return Ok(());
        }
        if server.membership_config.log_id().is_none() {
            return Err(WriteError::NotReady(
                "this node is not a member of a cluster yet".to_owned(),
            ));
        }
        let leader = server.current_leader.and_then(|id| {
            let member = server.membership_config.get_node(&id)?;
            Some((id, member.clone()))
        });
        Err(WriteError::NotLeader(leader))
    }

    /// Returns the reason if this node, as the leader, refuses all writes or all writes that add data. Returns `None` if it is
    /// not the leader.
    fn refuses_writes(&self) -> Option<String> {
        self.check_may_write().ok()?;
        if let Err(remedy) = self.health.outdated.check_all() {
            return Some(remedy);
        }
        let checked = self.check_agrees().and_then(|()| self.check_space(None));
        if let Err(why) = checked {
            return Some(why.to_string());
        }
        let facts = self.health.condition.lock();
        let cause = *facts.causes.iter().find(|cause| cause.is_stall())?;
        let node = self.server.borrow_watched().id;
        Some(Problem { node, cause }.to_string())
    }

    /// Fails if the nodes have different states and no state is shared by a majority. The correct state is then unknown, so
    /// writes must be refused.
    fn check_agrees(&self) -> Result<(), WriteError> {
        self.compared.lock().check().map_err(WriteError::NotReady)
    }

    /// Checks that the disks of the cluster have room for `command`. If `command` is `None`, checks whether a write that adds
    /// data would be accepted.
    fn check_space(&self, command: Option<&Command<'_>>) -> Result<(), WriteError> {
        let server = self.server.borrow_watched();
        let configs = server.membership_config.membership().get_joint_config();
        let adds_data = !command.is_some_and(Command::only_deletes);
        let checked = self.health.space.check(adds_data, server.id, configs);
        checked.map_err(WriteError::NoRoom)
    }

    /// Returns the lineage of the cluster. `epoch` is the epoch of the cluster, or zero if there is no cluster.
    fn lineage(&self, epoch: u64) -> Option<Lineage> {
        if epoch == 0 {
            return None;
        }
        // The id of a cluster with members never changes. Reading it once is cheaper than reading it for every response.
        let cluster = *self.cluster.get_or_init(|| {
            let id = self.dir.identity().cluster_id.unwrap_or_default();
            let id = wire::known_id(&id).unwrap_or_default();
            u32::from_be_bytes([id[0], id[1], id[2], id[3]])
        });
        Some(Lineage { cluster, epoch })
    }

    fn members_in(&self, metrics: &RaftMetrics) -> Vec<MemberStatus> {
        let leads = metrics.state == ServerState::Leader;
        let stored = &metrics.membership_config;
        let is_voter = |id: u64| stored.voter_ids().any(|voter| voter == id);
        // A leader does not answer its own requests.
        let is_this_leader = |id: u64| leads && id == metrics.id;
        let matched = |id: u64| match is_this_leader(id) {
            true => metrics.last_log_index,
            false => contact::matched(metrics, id),
        };
        let last_ack = |id: u64| match is_this_leader(id) {
            true => Some(Duration::ZERO),
            false => contact::last_response(metrics, id),
        };
        let snapshot = |peer: u64| {
            let snapshot = self.context.snapshot_of(peer, matched(peer))?;
            Some(snapshot.with(peer))
        };
        let reports = self.health.reports.lock();
        let report = |id| reports.get(&id).filter(|_| leads);
        let status = |(id, member): (&u64, &Member)| MemberStatus {
            id: *id,
            member: member.clone(),
            voter: is_voter(*id),
            matched: matched(*id),
            last_ack: last_ack(*id),
            snapshot: snapshot(*id),
            applied: report(*id).map(|report| report.applied),
            staleness: report(*id).and_then(|report| report.age()),
            round_trip: self.health.counters.peers.round_trip(*id).filter(|_| leads),
        };
        stored.nodes().map(status).collect()
    }

    /// Encodes a command, and leaves space before it for the header of the log entry. Replaces account ids with account numbers
    /// if this node knows them.
    fn encode(&self, author: Option<&str>, command: &Command<'_>) -> Result<Vec<u8>, WriteError> {
        let numbered = command.with_account_numbers(|transfers| {
            number_accounts(&self.state, transfers).map_err(|fault| {
                self.faults.report(&fault.to_string());
                WriteError::NotReady(fault.to_string())
            })
        })?;
        // Most commands fit, so that the buffer need not grow in steps.
        let mut bytes = Vec::with_capacity(512);
        bytes.resize(entry::HEADER_LEN, 0);
        entry::encode_authored(author, numbered.as_ref().unwrap_or(command), &mut bytes);
        Ok(bytes)
    }
}

/// Replaces the account ids in `transfers` with account numbers. The number of an account never changes, so a number that this
/// node knows is correct on every node. If the number of an id is unknown, the id is kept, and is looked up when the log entry is
/// applied.
fn number_accounts<'a>(
    state: &impl StateStore,
    transfers: &[NewTransfer<'a>],
) -> Result<Vec<NewTransfer<'a>>, Fault> {
    let id = |account: &AccountRef<'a>| match account {
        AccountRef::Id(id) => Some(*id),
        AccountRef::Number(_) => None,
    };
    let mut ids = transfers
        .iter()
        .flat_map(|transfer| [id(&transfer.debit), id(&transfer.credit)])
        .flatten();
    let mut numbers = state.resolve(&mut ids)?.into_iter();
    let mut known = |account: AccountRef<'a>| match account {
        AccountRef::Id(_) => match numbers.next().flatten() {
            Some(number) => AccountRef::Number(number),
            None => account,
        },
        AccountRef::Number(_) => account,
    };
    let numbered = transfers.iter().map(|transfer| NewTransfer {
        debit: known(transfer.debit),
        credit: known(transfer.credit),
        ..*transfer
    });
    Ok(numbered.collect())
}

/// Returns whether all voters have the log entry `index`, according to the leader's metrics `now`. The entry is already applied
/// on the leader, and therefore on its disk.
fn all_have(now: &RaftMetrics, index: u64) -> bool {
    let Some(replication) = &now.replication else {
        return false;
    };
    let has = |id| {
        let matched = replication.get(&id).copied().flatten();
        matched.is_some_and(|matched| matched.index >= index)
    };
    let mut voters = now.membership_config.voter_ids();
    voters.all(|id| id == now.id || has(id))
}
