//! Before a voter becomes the leader, a trial shows whether it could serve.
//!
//! Votes are small, and use the peer port. A voter whose large packets are lost, or whose client port is
//! closed, can therefore win an election, and is found out only seconds later. In a trial, the voter
//! exchanges a large message with each other voter, which probes its client URL.
//!
//! A voter makes trials while it hears no leader, and when its leader asks for one. After a failed trial
//! it [abstains](PeerContext::abstains), so a trial can delay an election, but cannot prevent it.
//!
//! A trial is never stricter than the service that it tests: its probe has the limit of the regular one,
//! and its message has a lease, as a heartbeat has.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{now, pulse};
use tokio::time::{timeout, timeout_at};

use crate::core::{Cause, Options, RaftStoredMembership, ReportedProblems, is_quorum, times};
use crate::health::PeerContext;
use crate::health::context::TrialOnRequest;
use crate::network::call_member;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Call, Candidacy, MemberReport, Question, Readiness, Support};

/// The name of these requests in [`ReportedProblems`].
const LANE: &str = "trial";

/// The result of the last trial since this node has lost its leader.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Untried,
    Failed,
    Passed,
}

/// Makes the trials of this node.
pub struct Trial {
    context: Arc<PeerContext>,
    call: UnaryCall,
    refusals: ReportedProblems,
}

impl Trial {
    pub fn new(context: Arc<PeerContext>, call: UnaryCall) -> Trial {
        let refusals = ReportedProblems::default();
        Trial {
            context,
            call,
            refusals,
        }
    }

    /// Returns the function with which this node answers its leader. The context keeps that function,
    /// so a strong reference would never release it.
    pub fn on_request(&self) -> TrialOnRequest {
        let (context, call) = (Arc::downgrade(&self.context), self.call.clone());
        Box::new(move |leader, voter_sets| {
            let (context, call) = (context.upgrade(), call.clone());
            let making = async move {
                match context {
                    Some(context) => {
                        Trial::new(context, call)
                            .make(Some(leader), voter_sets)
                            .await
                    }
                    None => Support::default(),
                }
            };
            making.boxed()
        })
    }

    /// Runs as long as the node. Neither task may wait for the timeouts of the other.
    pub async fn run(self, raft: Raft) {
        join(self.repeat(&raft), self.watch_vacancy(&raft)).await;
    }

    /// Makes trials whenever this voter has no leader.
    async fn repeat(&self, raft: &Raft) {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        loop {
            pulse(options.heartbeat).await;
            if self.may_be_needed(raft) && !mutants::on(Mutant::NoTrial) {
                tokio::select! {
                    biased;
                    () = self.has_leader_again(raft) => {}
                    never = self.keep_trying() => match never {},
                }
                condition.lock().has_failed_trial = false;
            }
        }
    }

    async fn has_leader_again(&self, raft: &Raft) {
        while self.may_be_needed(raft) {
            pulse(self.context.options.heartbeat).await;
        }
    }

    /// Makes one trial after the other, and records whether this voter should let the others stand first.
    async fn keep_trying(&self) -> Infallible {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        let mut last = Verdict::Untried;
        loop {
            let mut making = pin!(self.make(None, Vec::new()));
            let support = match timeout(times::quick_trial(options), &mut making).await {
                Ok(support) => support,
                // A trial whose packets are lost would fail only after the election, so the doubt begins now.
                Err(_) => {
                    condition.lock().has_failed_trial |= last != Verdict::Passed;
                    making.await
                }
            };
            let has_passed = suffices(&support, self.members().get_joint_config(), None);
            // A link at its limit passes a trial now and then, so a single pass does not make up for a failure.
            let is_doubtful = !has_passed || last == Verdict::Failed;
            condition.lock().has_failed_trial = is_doubtful;
            last = if has_passed {
                Verdict::Passed
            } else {
                Verdict::Failed
            };
            // A voter can be cut off from its leader for long, and each trial costs the others a connection.
            if !is_doubtful {
                pulse(times::quick_trial(options)).await;
            }
            pulse(options.heartbeat).await;
        }
    }

    /// Prolongs the abstention of this voter while no majority is free to vote, because no better voter could win then.
    async fn watch_vacancy(&self, raft: &Raft) {
        let (condition, options) = (&self.context.health.condition, &self.context.options);
        let mut was_blocked = false;
        loop {
            pulse(options.heartbeat).await;
            let is_poor_choice = condition.lock().abstention(options).is_some();
            let is_blocked =
                is_poor_choice && self.may_be_needed(raft) && !self.is_majority_free().await;
            if is_blocked || was_blocked {
                // An abstention begins with the lease of the last leader, which a free majority has behind it.
                let since = now().checked_sub(times::lease(options));
                let mut facts = condition.lock();
                facts.vacant_since = facts.vacant_since.max(since);
            }
            was_blocked = is_blocked;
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

    /// Makes one trial. It ends early once the support suffices without the `leader`, which may have to fall silent. It must
    /// suffice for the voters that this node knows, and for the leader's `voter_sets`.
    async fn make(&self, leader: Option<u64>, mut voter_sets: Vec<BTreeSet<u64>>) -> Support {
        let (me, members) = (self.context.dir.identity().node_id, self.members());
        voter_sets.extend_from_slice(members.get_joint_config());
        let body = Question::trial().encode();
        let options = &self.context.options;
        let mut responses = self.ask_voters(&members, &voter_sets, &body, times::trial(options));
        let mut support = Support {
            voters: BTreeSet::from([me]),
            forwarders: BTreeSet::from([me]),
            is_distant: false,
        };
        let mut near = BTreeSet::from([me]);
        let began = now();
        let mut until = began + times::trial(options);
        while !suffices(&support, &voter_sets, leader)
            && let Ok(Some((id, response))) = timeout_at(until.into(), responses.next()).await
        {
            let Some(report) = response.filter(|report| is_in_time(began, report, options)) else {
                continue;
            };
            if round_trip(began, &report) <= times::round_trip_max(options) {
                near.insert(id);
            }
            if !report.causes.contains(&Cause::DiskHangs) {
                support.voters.insert(id);
            }
            if !report.cannot_forward {
                support.forwarders.insert(id);
            }
            if suffices(&support, &voter_sets, None) {
                until = until.min(last_call(began, times::quick_trial(options)));
            }
        }
        support.is_distant = !is_quorum(&voter_sets, |id| near.contains(&id));
        support
    }

    /// Returns whether a majority could vote for this node. The request is small, as a pre-vote is.
    async fn is_majority_free(&self) -> bool {
        let (members, body) = (self.members(), Question::VACANCY.encode());
        let (voter_sets, limit) = (
            members.get_joint_config(),
            times::lease(&self.context.options),
        );
        let mut responses = self.ask_voters(&members, voter_sets, &body, limit);
        let mut voters = BTreeSet::from([self.context.dir.identity().node_id]);
        while !is_quorum(voter_sets, |id| voters.contains(&id)) {
            match responses.next().await {
                Some((id, Some(report))) if !report.has_leader => drop(voters.insert(id)),
                Some(_) => {}
                None => return false,
            }
        }
        true
    }

    /// Sends `body` to all other voters. Only one that answers within `limit`, and may vote, has a report.
    fn ask_voters(
        &self,
        members: &RaftStoredMembership,
        voter_sets: &[BTreeSet<u64>],
        body: &[u8],
        limit: Duration,
    ) -> FuturesUnordered<impl Future<Output = (u64, Option<MemberReport>)>> {
        let dir = &self.context.dir;
        let me = dir.identity().node_id;
        let others = members
            .nodes()
            .filter(|(id, _)| **id != me && voter_sets.iter().any(|voters| voters.contains(id)));
        let asked = others.map(|(&id, member)| async move {
            let asking = call_member(dir, &self.call, Call::CanLead, id, member, body);
            let response = timeout(limit, asking).await;
            if let Ok(response) = &response {
                self.log_refusal(id, response.as_ref().err());
            }
            let report = match response {
                Ok(Ok(response)) => Candidacy::decode(&response)
                    .ok()
                    .filter(|candidacy| candidacy.readiness != Readiness::Gated)
                    .map(|candidacy| candidacy.report.unwrap_or_default()),
                Ok(Err(_)) | Err(_) => None,
            };
            (id, report)
        });
        asked.collect()
    }

    /// A voter that fails its trials asks for no votes, so no link would log why the others refuse it, or that they are gone.
    fn log_refusal(&self, peer: u64, error: Option<&CallError>) {
        match error {
            None => drop(self.refusals.recovered(peer, LANE)),
            Some(error @ CallError::Refused(_)) if self.refusals.is_new(peer, LANE, "refused") => {
                tracing::warn!(peer, "node {peer} cannot elect this node: {error}");
            }
            Some(CallError::Refused(_) | CallError::Unsupported) => {}
            Some(error) if self.refusals.is_new(peer, LANE, "silent") => {
                tracing::warn!(
                    peer,
                    "node {peer} does not answer, so this node lacks its vote: {error}"
                );
            }
            Some(_) => {}
        }
    }

    fn members(&self) -> Arc<RaftStoredMembership> {
        let raft = self.context.raft.get();
        let server = raft.map(|raft| raft.server_metrics().borrow_watched().clone());
        server
            .map(|server| server.membership_config)
            .unwrap_or_default()
    }
}

/// Returns whether a voter that was asked at `began` has answered a trial within a lease.
pub fn is_in_time(began: Instant, report: &MemberReport, options: &Options) -> bool {
    round_trip(began, report) <= times::lease(options)
}

/// Returns how long that voter has needed, apart from the time of its probe.
fn round_trip(began: Instant, report: &MemberReport) -> Duration {
    (now() - began).saturating_sub(Duration::from_millis(report.probe_ms))
}

/// Returns until when a poll that `began` at that time waits for the remaining responses, now that it has enough for a decision. They
/// could only improve it. They get as much time again as the others have needed, and the whole poll at least `shortest`.
pub fn last_call(began: Instant, shortest: Duration) -> Instant {
    began + shortest.max((now() - began) * 2)
}

/// Returns whether a majority gives both kinds of support, even `without` that voter.
fn suffices(support: &Support, voter_sets: &[BTreeSet<u64>], without: Option<u64>) -> bool {
    let is_majority = |ids: &BTreeSet<u64>| {
        let counts = |id| Some(id) != without && ids.contains(&id);
        is_quorum(voter_sets, counts)
    };
    is_majority(&support.voters) && is_majority(&support.forwarders)
}
