//! Before a voter becomes the leader, a trial shows whether it could serve.
//!
//! Votes are small, and use the peer port. A voter whose large packets are lost, or whose client port is
//! closed, can therefore win an election, and is found out only seconds later. In a trial, the voter
//! exchanges a large message with each other voter, which probes its client URL.
//!
//! A voter makes trials while it hears no leader, and when its leader asks for one. After a failed trial
//! it [abstains](PeerContext::abstains), so a trial can delay an election, but cannot prevent it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{now, pulse};
use tokio::time::timeout;

use crate::core::{Cause, RaftStoredMembership, is_quorum, times};
use crate::health::PeerContext;
use crate::health::context::TrialOnRequest;
use crate::network::call_member;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Call, Candidacy, LeaderReport, MemberReport, Readiness, Support, padding};

/// Makes the trials of this node.
pub struct Trial {
    pub context: Arc<PeerContext>,
    pub call: UnaryCall,
}

impl Trial {
    /// Returns the function with which this node answers its leader. The context keeps that function,
    /// so a strong reference would never release it.
    pub fn on_request(&self) -> TrialOnRequest {
        let (context, call) = (Arc::downgrade(&self.context), self.call.clone());
        Box::new(move |leader| {
            let (context, call) = (context.upgrade(), call.clone());
            let making = async move {
                match context {
                    Some(context) => Trial { context, call }.make(Some(leader)).await,
                    None => Support::default(),
                }
            };
            making.boxed()
        })
    }

    /// Makes trials whenever this voter has no leader, for as long as the node runs.
    pub async fn run(self, raft: Raft) {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        loop {
            pulse(options.heartbeat).await;
            if !self.may_be_needed(&raft) || mutants::on(Mutant::NoTrial) {
                condition.lock().has_failed_trial = false;
                continue;
            }
            let (support, members) = (self.make(None).await, self.members());
            let has_passed = suffices(&support, &members, None);
            condition.lock().has_failed_trial = !has_passed;
            // The time without a majority does not count, because no better voter could win then.
            if !has_passed && !self.has_majority(&members).await {
                let mut facts = condition.lock();
                facts.vacant_since = facts.vacant_since.max(Some(now()));
            }
        }
    }

    /// Returns whether this node is a voter that has missed two heartbeats.
    fn may_be_needed(&self, raft: &Raft) -> bool {
        let metrics = raft.metrics();
        let seen = metrics.borrow_watched();
        let patience = self.context.options.heartbeat * 5 / 2;
        let contact = seen.last_leader_contact.as_ref();
        !seen.state.is_leader()
            && contact.is_none_or(|at| at.elapsed() > patience)
            && seen.membership_config.voter_ids().any(|id| id == seen.id)
    }

    /// Makes one trial. It ends early once the support suffices without the `leader`, which may have to fall silent.
    async fn make(&self, leader: Option<u64>) -> Support {
        let (me, members) = (self.context.dir.identity().node_id, self.members());
        let request = LeaderReport {
            trial_padding: Some(padding()),
            ..LeaderReport::default()
        };
        let (body, limit) = (request.encode(), times::trial(&self.context.options));
        let mut responses = self.ask_voters(&members, &body, limit);
        let mut support = Support {
            voters: BTreeSet::from([me]),
            forwarders: BTreeSet::from([me]),
        };
        while !suffices(&support, &members, leader)
            && let Some((id, response)) = responses.next().await
        {
            let Some(report) = response else { continue };
            if !report.causes.contains(&Cause::DiskHangs) {
                support.voters.insert(id);
            }
            if !report.cannot_forward {
                support.forwarders.insert(id);
            }
        }
        support
    }

    /// Returns whether a majority could vote for this node. The request is small, and has more time than a pre-vote.
    async fn has_majority(&self, members: &RaftStoredMembership) -> bool {
        let mut responses = self.ask_voters(members, &[], times::lease(&self.context.options));
        let mut voters = BTreeSet::from([self.context.dir.identity().node_id]);
        while !is_quorum(members.get_joint_config(), |id| voters.contains(&id)) {
            match responses.next().await {
                Some((id, response)) => voters.extend(response.map(|_| id)),
                None => return false,
            }
        }
        true
    }

    /// Sends `body` to all other voters. Only one that answers within `limit`, and may vote, has a report.
    fn ask_voters(
        &self,
        members: &RaftStoredMembership,
        body: &[u8],
        limit: Duration,
    ) -> FuturesUnordered<impl Future<Output = (u64, Option<MemberReport>)>> {
        let dir = &self.context.dir;
        let (me, voters) = (
            dir.identity().node_id,
            BTreeSet::from_iter(members.voter_ids()),
        );
        let others = members
            .nodes()
            .filter(|(id, _)| **id != me && voters.contains(id));
        let asked = others.map(|(&id, member)| async move {
            let asking = call_member(dir, &self.call, Call::CanLead, id, member, body);
            let report = match timeout(limit, asking).await {
                Ok(Ok(response)) => Candidacy::decode(&response)
                    .ok()
                    .filter(|candidacy| candidacy.readiness != Readiness::Gated)
                    .map(|candidacy| candidacy.report.unwrap_or_default()),
                // The first release does not know the request, but has received it.
                Ok(Err(CallError::Unsupported)) => Some(MemberReport::default()),
                Ok(Err(_)) | Err(_) => None,
            };
            (id, report)
        });
        asked.collect()
    }

    fn members(&self) -> Arc<RaftStoredMembership> {
        let raft = self.context.raft.get();
        let server = raft.map(|raft| raft.server_metrics().borrow_watched().clone());
        server
            .map(|server| server.membership_config)
            .unwrap_or_default()
    }
}

/// Returns whether a majority gives both kinds of support, even `without` that voter.
fn suffices(support: &Support, members: &RaftStoredMembership, without: Option<u64>) -> bool {
    let is_majority = |ids: &BTreeSet<u64>| {
        let counts = |id| Some(id) != without && ids.contains(&id);
        is_quorum(members.get_joint_config(), counts)
    };
    is_majority(&support.voters) && is_majority(&support.forwarders)
}
