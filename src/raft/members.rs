//! Makes membership changes. Only the leader can do this.
//!
//! The leader plans a change from its current knowledge (`plan`). It then proposes the change on the condition that the
//! membership is still the one on which the plan was based. A voter is replaced in two steps. After the first one,
//! decisions need a majority of the old voters and a majority of the new ones. After the second one, the new voters decide alone.
//! If the leader fails in between, the next leader finishes the change (`reconcile`). It can do so because the membership records
//! which voters must leave the cluster ([`leaving`](super::Member::leaving)).
//!
//! A node id is never reused. The membership records the largest id that was ever used ([`ids_upto`](super::Member::ids_upto)).
//! Even after a restart, every node can therefore distinguish a removed node from a new one that it does not know yet. A node
//! that learns of its own removal stops ([`Members::watch_removal`]).
//!
//! # Removal of this node
//!
//! The leader stops contacting a removed node, so such a node seldom learns of its removal from its own log. A node therefore
//! asks the others if it has had no contact with a leader for a while. A leader asks if no majority has acknowledged it for a
//! while. The node sends a `Hello` request to each member that it knows, and each response contains the status of the asking node.
//! A single answer is enough, because it is based only on committed entries.
//!
//! A node also asks when it starts, before it may take part in an election. The members thereby learn of its latest process
//! start. If they already know a later start, or another process with the same start number, their response says so. In that case,
//! the node's data directory is a copy or was restored from one.

pub mod bootstrap;
pub mod distance;
pub mod early_election;
pub mod formats;
mod handshake;
pub mod leadership_transfer;
pub mod link_test;
mod old_data;
pub mod plan;
pub mod reports;
pub mod succession;
mod successor;
pub mod trial;
mod vetting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::raft::{ClientWriteResponse, Precondition};
use openraft::{ChangeMembers, ServerState};
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::identity::{DataDir, Moved};
use quorate_storage::now;
use tokio::sync::Mutex;
use tokio::time::timeout_at;

use crate::core::{
    Changed, Faults, Member, MemberChange, MemberError, RaftLogId, RaftMetrics,
    RaftStoredMembership, Types, blocking, is_removed, times,
};
use crate::health::forwarding::ProbeError;
use crate::health::{LastContact, PeerContext, contact, quorum_ack_age};
use crate::members::handshake::{adopt, check_free, identify};
use crate::members::leadership_transfer::{HandOver, Reason};
use crate::members::plan::{NextStep, Proposal};
use crate::network::ask;
use crate::network::unary::UnaryCall;
use crate::store::{Raft, StateStore};
use crate::wire::{AboutYou, Call, HelloRequest, HelloResponse};

/// Changes the members of the cluster. Clones share their state.
#[derive(Clone)]
pub struct Members {
    context: Arc<PeerContext>,
    state: Arc<dyn StateStore>,
    raft: Raft,
    call: UnaryCall,
    hand_over: HandOver,
    lease: Duration,
    /// Set if this node belonged to no cluster when it started.
    was_new: bool,
    /// On the leader: reason why the cluster version is not raised yet.
    pub upgrade: Arc<parking_lot::Mutex<Option<String>>>,
    /// Held during a membership change, so that only one runs at a time. A second one would be planned for a membership that the
    /// first one is about to replace.
    running: Arc<Mutex<()>>,
}

type Written = Result<ClientWriteResponse<Types>, RaftError<Types, ClientWriteError<Types>>>;

impl Members {
    pub fn new(
        context: Arc<PeerContext>,
        state: Arc<dyn StateStore>,
        raft: Raft,
        call: UnaryCall,
        hand_over: HandOver,
    ) -> Members {
        let was_new = context.is_pristine();
        Members {
            lease: times::lease(&context.options),
            context,
            state,
            raft,
            call,
            hand_over,
            was_new,
            upgrade: Arc::default(),
            running: Arc::default(),
        }
    }

    /// See [`crate::handle::RaftHandle::change_members`].
    pub async fn change(
        &self,
        mut change: MemberChange,
        deadline: Instant,
    ) -> Result<Changed, MemberError> {
        let Ok(_running) = timeout_at(deadline.into(), self.running.lock()).await else {
            let why = "another membership change is in progress".to_owned();
            return Err(MemberError::InProgress(why));
        };
        // This first check refuses most invalid changes before the other node is contacted.
        let mut planned = self.decide(&change, deadline).await?;
        if let MemberChange::Add { id, member } | MemberChange::Move { id, member } = &mut change {
            let (id, addr) = (*id, member.peer_addr.clone());
            let hello = self.dial_back(id, &addr).await?;
            member.uuid.clone_from(&hello.node_uuid);
            let member = member.clone();
            // The first plan lacks the data directory of the node, which is known only now.
            planned = self.decide(&change, deadline).await?;
            if matches!(planned, NextStep::Propose(_)) {
                self.check_client_url(id, &member).await?;
                // This precedes the question for the cluster version, because a node without a cluster refuses all calls but
                // the handshake.
                self.adopt(id, &addr, hello).await?;
                self.check_formats(id, &member).await?;
            }
        }
        match planned {
            NextStep::Done => Ok(Changed::Before),
            NextStep::HandOver => Err(self.give_up_leadership(deadline).await),
            NextStep::Propose(proposal) => {
                tracing::info!("changing the membership: {change}");
                self.propose(proposal, deadline).await
            }
        }
    }

    /// Returns the plan for `change`. Some reasons to refuse a change are temporary: a new leader has not heard from the other
    /// nodes yet, or the previous change is almost complete. In these cases, waits for up to one lease until the change is
    /// possible.
    async fn decide(
        &self,
        change: &MemberChange,
        deadline: Instant,
    ) -> Result<NextStep, MemberError> {
        let patience = deadline.min(now() + self.lease);
        let mut metrics = self.raft.metrics();
        loop {
            let seen = metrics.borrow_and_update().clone();
            let planning = vetting::plan(&self.context, &self.call, &seen, change);
            let planned = timeout_at(deadline.into(), planning)
                .await
                .unwrap_or_else(|_| {
                    let why = "the members have not answered the test of their links in time";
                    Err(MemberError::NotReady(why.to_owned()))
                });
            match planned {
                Err(
                    MemberError::QuorumLost(_)
                    | MemberError::NotCaughtUp(_)
                    | MemberError::InProgress(_),
                ) => {}
                decided => return decided,
            }
            // The metrics of a busy leader have always changed during the tests.
            if now() >= patience
                || !matches!(
                    timeout_at(patience.into(), metrics.changed()).await,
                    Ok(Ok(()))
                )
            {
                return planned;
            }
        }
    }

    /// Asks the node at `addr` for its identity. Fails unless it is node `id` and is free to join this cluster.
    async fn dial_back(&self, id: u64, addr: &str) -> Result<HelloResponse, MemberError> {
        let hello = identify(&self.context.dir, &self.call, id, addr).await?;
        let cluster_id = self.context.dir.identity().cluster_id;
        check_free(&hello, addr, cluster_id.as_deref())?;
        Ok(hello)
    }

    /// Fails if the client URL of `member` leads to another node than `id`. A URL without a response is accepted, because
    /// it may work only later, or only for the other nodes.
    async fn check_client_url(&self, id: u64, member: &Member) -> Result<(), MemberError> {
        let forwarding = &self.context.health.forwarding;
        let limit = times::probe(&self.context.options);
        match forwarding.check(id, member, limit).await {
            Err(ProbeError::WrongNode(why)) => Err(MemberError::PeerUnreachable(why)),
            Ok(()) | Err(ProbeError::NoMember(_)) => Ok(()),
        }
    }

    /// Makes the node that sent `hello` store the id of this cluster, unless it has already done so.
    async fn adopt(&self, id: u64, addr: &str, hello: HelloResponse) -> Result<(), MemberError> {
        let Some(cluster_id) = self.context.dir.identity().cluster_id else {
            return Err(MemberError::NotReady(
                "this node does not belong to a cluster".to_owned(),
            ));
        };
        if hello.cluster_id.as_ref() == Some(&cluster_id) {
            return Ok(());
        }
        adopt(&self.call, id, addr, hello.node_uuid, cluster_id).await
    }

    /// Transfers leadership to another voter, which can then make the change. The returned error tells the caller about the new
    /// leader, or why the transfer failed.
    async fn give_up_leadership(&self, deadline: Instant) -> MemberError {
        match self
            .hand_over
            .transfer(Reason::Leaving, None, deadline)
            .await
        {
            Ok(_) => MemberError::NotLeader(contact::leader(
                &self.raft.metrics().borrow_watched().clone(),
            )),
            Err(error @ (MemberError::NotLeader(_) | MemberError::NotReady(_))) => error,
            Err(error) => MemberError::NoHeir(format!(
                "this node is the leader, and another node must lead before this one loses its vote: {error}"
            )),
        }
    }

    /// Proposes a change in a task of its own, so that the change is completed even if the caller stops waiting.
    async fn propose(&self, proposal: Proposal, deadline: Instant) -> Result<Changed, MemberError> {
        let decided_on = proposal.decided_on;
        let members = self.clone();
        let proposing = tokio::spawn(async move { members.write(proposal).await });
        let written = match timeout_at(deadline.into(), proposing).await {
            Ok(Ok(written)) => written,
            Ok(Err(_)) => return Err(MemberError::Unknown("this node stopped".to_owned())),
            Err(_) => {
                let why =
                    "the change is not committed yet, but it may still be committed".to_owned();
                return Err(MemberError::Unknown(why));
            }
        };
        match written {
            Ok(done) => {
                self.wait_published(&done.log_id, deadline).await;
                Ok(Changed::Now(done.log_id.index))
            }
            Err(error) => Err(self.told(error, &decided_on)),
        }
    }

    async fn write(&self, proposal: Proposal) -> Written {
        let Proposal {
            mut changes,
            retain,
            mut decided_on,
        } = proposal;
        let append = |changes, last_membership_log_id| {
            let unchanged = Precondition::LastMembershipLogId {
                last_membership_log_id,
            };
            self.raft.change_membership_if(changes, retain, [unchanged])
        };
        // In a joint membership, openraft keeps the earlier record of a voter that leaves. The next leader needs the changed record
        // to finish a replacement, so that record gets an entry of its own.
        if let ChangeMembers::Batch(steps) = &changes
            && let [records, voters @ ChangeMembers::ReplaceAllVoters(_)] = &steps[..]
        {
            decided_on = Some(append(records.clone(), decided_on).await?.log_id);
            changes = voters.clone();
        }
        append(changes, decided_on).await
    }

    /// Waits until this node's own metrics show the change, because the next change is planned from these metrics.
    async fn wait_published(&self, upto: &RaftLogId, deadline: Instant) {
        let mut metrics = self.raft.metrics();
        let shown = metrics
            .wait_until(|now| now.committed_membership_config.log_id().as_ref() >= Some(upto));
        // The change is committed, so a timeout is harmless. If the next change comes too early, it is refused because this one
        // seems to be in progress.
        let _ = timeout_at(deadline.into(), shown).await;
    }

    /// Converts the error of a failed proposal for the caller. `decided_on` is the log id of the membership on which the proposal
    /// was based.
    fn told(
        &self,
        error: RaftError<Types, ClientWriteError<Types>>,
        decided_on: &Option<RaftLogId>,
    ) -> MemberError {
        let now = self.raft.metrics().borrow_watched().clone();
        let untouched = now.membership_config.log_id() == decided_on;
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(_)) if untouched => {
                MemberError::NotLeader(contact::leader(&now))
            }
            RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => match error {
                ChangeMembershipError::InProgress(_)
                | ChangeMembershipError::UncommittedLeaderLog(_) => MemberError::InProgress(
                    "the previous membership change is not committed yet".to_owned(),
                ),
                other => MemberError::Unknown(other.to_string()),
            },
            RaftError::APIError(ClientWriteError::PreconditionFailed(_)) => {
                MemberError::InProgress("the membership changed in the meantime".to_owned())
            }
            other => MemberError::Unknown(format!(
                "the leader changed in the meantime; the new leader finishes the membership change: {other}"
            )),
        }
    }
}

impl Members {
    /// Regularly looks for unfinished changes, for as long as the core runs. If a change is still unfinished in the next round,
    /// the leader that began it has given up, and this node finishes it.
    pub async fn reconcile(self) {
        let mut seen: Option<RaftLogId> = None;
        loop {
            tokio::time::sleep(self.lease).await;
            let now = self.raft.metrics().borrow_watched().clone();
            self.record_moved(&now).await;
            if leads_without_a_vote(&now) {
                self.resign().await;
            }
            let unfinished = unfinished(&now).filter(|_| !mutants::on(Mutant::HalfChangeLeft));
            let Some(proposal) = unfinished else {
                seen = None;
                continue;
            };
            let before = std::mem::replace(&mut seen, proposal.decided_on);
            let Ok(_running) = self.running.try_lock() else {
                continue;
            };
            if before.is_none() || before != proposal.decided_on {
                continue;
            }
            tracing::info!("finishing an interrupted membership change");
            if let Err(why) = self.write(proposal).await {
                tracing::warn!("an interrupted membership change is still not finished: {why}");
            }
        }
    }

    /// Transfers leadership to a voter. Otherwise, a leader that has lost its vote would lead for ever, because the core does not
    /// step down by itself.
    async fn resign(&self) {
        tracing::info!("this leader is no longer a voter: transferring leadership");
        if let Err(why) = self.hand_over.run(now() + self.lease * 3).await {
            tracing::warn!("cannot transfer leadership: {why}");
        }
    }
}

/// Returns whether this node is the leader although it is no longer a voter, according to its metrics `now`. This
/// happens if a node is elected during its own demotion and then completes that change as the leader.
fn leads_without_a_vote(now: &RaftMetrics) -> bool {
    let committed = &now.committed_membership_config;
    let leads = now.state == ServerState::Leader;
    // The committed membership also lacks a voter that was elected before its promotion was committed.
    leads
        && now
            .membership_config
            .voter_ids()
            .all(|voter| voter != now.id)
        && committed.get_joint_config().len() == 1
        && committed.voter_ids().all(|voter| voter != now.id)
}

/// Returns the proposal that completes a half-finished change. Returns `None` if there is no such change, if its first half is
/// not committed yet, or if this node is not the leader. `now` holds the metrics of this node.
fn unfinished(now: &RaftMetrics) -> Option<Proposal> {
    let stored = &*now.membership_config;
    let leads = now.state == ServerState::Leader;
    if !leads || now.committed_membership_config.log_id() != stored.log_id() {
        return None;
    }
    let retain = !goes(stored);
    match stored.get_joint_config().as_slice() {
        [_] => None,
        _ => Some(Proposal {
            // This adds no voter. Its only effect is that the old set of voters is dropped.
            changes: ChangeMembers::AddVoterIds(BTreeSet::new()),
            retain,
            decided_on: *stored.log_id(),
        }),
    }
}

/// Returns whether the voters that lose their vote in this change also leave the cluster.
fn goes(stored: &RaftStoredMembership) -> bool {
    let mut nodes = stored.nodes();
    let after = stored.get_joint_config().last();
    nodes.any(|(id, member)| member.leaving && after.is_some_and(|after| !after.contains(id)))
}

impl Members {
    /// Deletes the stored new addresses that are no longer needed, for example because the membership already contains them. If
    /// this node is the leader, it adds the other addresses to the membership as soon as the members answer at these addresses.
    pub async fn record_moved(&self, now: &RaftMetrics) {
        let dir = &self.context.dir;
        let (committed, moved) = (&now.committed_membership_config, dir.moved());
        if moved.is_empty() || committed.log_id().is_none() {
            return;
        }
        let left: Vec<Moved> = moved
            .iter()
            .filter(|moved| is_unrecorded(committed, moved))
            .cloned()
            .collect();
        if left != moved {
            let (dir, kept) = (dir.clone(), left.clone());
            let written = blocking::io(move || dir.set_moved(kept)).await;
            if let Err(error) = written {
                tracing::warn!("cannot delete the stored new addresses of members: {error}");
            }
        }
        let is_settled = committed.log_id() == now.membership_config.log_id()
            && committed.get_joint_config().len() == 1;
        if now.state == ServerState::Leader && is_settled && !left.is_empty() {
            self.record(committed, &left).await;
        }
    }

    async fn record(&self, committed: &RaftStoredMembership, moved: &[Moved]) {
        let mut nodes = BTreeMap::new();
        for moved in moved {
            let Some(known) = committed.get_node(&moved.id) else {
                continue;
            };
            match self.dial_back(moved.id, &moved.peer_addr).await {
                Ok(hello) if known.uuid.is_empty() || known.uuid == hello.node_uuid => {
                    let member = Member {
                        peer_addr: moved.peer_addr.clone(),
                        client_url: moved.client_url.clone(),
                        ..known.clone()
                    };
                    nodes.insert(moved.id, member);
                }
                Ok(_) => tracing::debug!("node {} has another data directory", moved.id),
                Err(why) => tracing::debug!("a new address is not recorded yet: {why}"),
            }
        }
        let Ok(_running) = self.running.try_lock() else {
            return;
        };
        if nodes.is_empty() {
            return;
        }
        tracing::info!("recording the new addresses of nodes {:?}", nodes.keys());
        let proposal = Proposal {
            changes: ChangeMembers::SetNodes(nodes),
            retain: true,
            // The membership may have changed while the nodes were asked. The proposal then fails, and overwrites no newer
            // record.
            decided_on: *committed.log_id(),
        };
        if let Err(why) = self.write(proposal).await {
            tracing::warn!("the new addresses of members are not recorded yet: {why}");
        }
    }
}

/// Returns whether the membership still contains the old address that `moved` replaces.
fn is_unrecorded(committed: &RaftStoredMembership, moved: &Moved) -> bool {
    let known = committed.get_node(&moved.id);
    known.is_some_and(|known| {
        let is_recorded =
            known.peer_addr == moved.peer_addr && known.client_url == moved.client_url;
        known.peer_addr == moved.from && !is_recorded
    })
}

impl Members {
    /// Checks regularly whether this node is still a member of the cluster. Once it is certain that this node is not a member,
    /// stores the reason in `removed` and stops checking.
    pub async fn watch_removal(
        self,
        contact: LastContact,
        removed: Arc<OnceLock<String>>,
        faults: Faults,
    ) {
        let silence_max = times::silence_max(&self.context.options);
        // The core publishes the members before it answers a request. Without them, the first look would ask no node, and
        // a process on a copy of this directory could be heard first. The watchdog reports a core that has stopped.
        let _ = self.raft.is_initialized().await;
        let began = now();
        loop {
            let is_new = now().duration_since(began) < silence_max;
            if let Some(why) = self.look(silence_max, is_new, &contact, &faults).await {
                tracing::warn!("{why}");
                let _ = removed.set(why);
                return std::future::pending().await;
            }
            tokio::time::sleep(silence_max / 4).await;
        }
    }

    /// Returns the reason if this node is certainly not a member. A node that has just started asks the others even if it has
    /// contact with a leader.
    async fn look(
        &self,
        silence_max: Duration,
        is_new: bool,
        contact: &LastContact,
        faults: &Faults,
    ) -> Option<String> {
        let seen = self.raft.metrics().borrow_watched().clone();
        let leads = seen.state == ServerState::Leader;
        if is_removed(&seen.committed_membership_config, seen.id) {
            if leads {
                // As the leader, this node has completed its own removal. A transfer of leadership spares the others an election.
                let _ = self.hand_over.run(now() + self.lease).await;
            }
            return Some(was_removed(seen.id));
        }
        // A leader that is removed during a partition never learns of the new leader, because the others refuse its requests.
        // For a leader, the last acknowledgement by a quorum therefore counts instead of the last contact with a leader.
        let heard = match leads {
            true => quorum_ack_age(&seen),
            false => contact.get(),
        };
        if !is_new && heard.is_some_and(|age| age <= silence_max) {
            return None;
        }
        let (dir, others) = (&self.context.dir, self.others());
        let asked = others
            .iter()
            .map(|(id, member)| ask_about_me(dir, &self.call, *id, &member.peer_addr));
        let stop = |why: String| async move {
            if let Err(error) = refuse(dir, &why).await {
                tracing::error!("{error}");
            }
            faults.report(&why);
        };
        judge(asked, stop).await
    }
}

/// Returns the first reason why this node is not a member, after all `answers` have arrived. If a response reports a copy, calls `stop`
/// immediately. A peer that does not answer must not delay this call, because this node could vote in the meantime.
async fn judge<S: Future<Output = ()>>(
    answers: impl Iterator<Item = impl Future<Output = Option<Verdict>>>,
    stop: impl Fn(String) -> S,
) -> Option<String> {
    let stop = &stop;
    let judged = answers.map(|response| async move {
        match response.await? {
            Verdict::NoMember(why) => Some(why),
            Verdict::Copy(why) => {
                stop(why).await;
                None
            }
        }
    });
    join_all(judged).await.into_iter().flatten().next()
}

/// Reason why this node must not take part in the cluster, as reported by another node.
pub enum Verdict {
    /// This node was removed, or its id belongs to a member with another data directory.
    NoMember(String),
    /// This node runs on a copied or restored data directory. The reason must be recorded there ([`refuse`]).
    Copy(String),
}

/// Asks node `id` for the status of this node, whose data directory is `dir`. `addr` is the address of node `id` in the
/// membership. Returns `None` if there is no response or no problem.
pub async fn ask_about_me(dir: &DataDir, call: &UnaryCall, id: u64, addr: &str) -> Option<Verdict> {
    let me = dir.identity();
    me.cluster_id.as_ref()?;
    let request = HelloRequest::of(dir, id);
    let addr = dir.peer_addr(id, addr);
    let hello: HelloResponse = ask(call, (id, &addr), Call::Hello, &request).await.ok()?;
    if hello.node_id != id || hello.cluster_id != me.cluster_id {
        return None;
    }
    match hello.about_you {
        AboutYou::Removed => Some(Verdict::NoMember(was_removed(me.node_id))),
        AboutYou::OtherDirectory(uuid) => Some(Verdict::NoMember(format!(
            "node {} has data directory {uuid} in this cluster, not {}: this directory is from before the node was wiped, or \
             belongs to another node. Set it aside and rejoin with a new node id (quorate node replace)",
            me.node_id, me.node_uuid
        ))),
        AboutYou::Copy(why) => Some(Verdict::Copy(why)),
        AboutYou::Unknown | AboutYou::Member => None,
    }
}

/// Records in the data directory that no node may start on it again, together with the reason. Without this record, a
/// node could start on this directory again, and the other nodes could accept the directory as the valid one.
pub async fn refuse(dir: &Arc<DataDir>, why: &str) -> anyhow::Result<()> {
    let (dir, why) = (dir.clone(), why.to_owned());
    Ok(blocking::run(move || dir.refuse(&why)).await??)
}

fn was_removed(id: u64) -> String {
    format!(
        "node {id} was removed from the cluster permanently, and its data directory cannot be used again. To rejoin, the node \
         needs an empty data directory and a new id (quorate node add)"
    )
}

#[cfg(test)]
mod tests {
    use futures_util::future::{Either, pending, ready};

    use super::*;

    #[tokio::test]
    async fn a_copy_stops_although_another_peer_does_not_answer() {
        let stopped = OnceLock::new();
        let copy = Verdict::Copy("a copy".to_owned());
        let answers = [Either::Left(pending()), Either::Right(ready(Some(copy)))];
        let stop = |why| {
            stopped.set(why).expect("it stops once");
            ready(())
        };
        let judged = judge(answers.into_iter(), stop);
        assert!(futures_util::poll!(std::pin::pin!(judged)).is_pending());
        assert_eq!(stopped.get().map(String::as_str), Some("a copy"));
    }
}
