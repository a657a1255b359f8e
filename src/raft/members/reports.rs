//! The leader regularly exchanges health reports with each member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::{millis, now, pulse};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::core::{Cause, Member, RaftMetrics, times};
use crate::health::condition::FromMember;
use crate::health::{PeerContext, overview};
use crate::network::call_member;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Call, Candidacy, LeaderReport, Question};

/// Exchanges reports as the leader. Clones share their state.
#[derive(Clone)]
pub struct Reporter {
    pub context: Arc<PeerContext>,
    pub call: UnaryCall,
}

impl Reporter {
    /// Returns the present report of this leader for member `id`.
    pub fn report_for(&self, id: u64) -> LeaderReport {
        let of_member = overview::causes_of_member(&self.context, id);
        let mut wrong_clocks = overview::wrong_clocks(&self.context);
        wrong_clocks
            .retain(|clock| [id, self.context.dir.identity().node_id].contains(&clock.node));
        let purged = self.context.log.state().purged.map_or(0, |id| id.index);
        let log_needs = self.context.health.log_needs.get(purged, now());
        let snapshot_index = self.context.snapshots.last().map(|id| id.index);
        let facts = self.context.health.condition.lock();
        LeaderReport {
            wrong_clocks,
            causes: facts.causes.iter().copied().collect(),
            lacks_entries: of_member.contains(&Cause::ReplicationStalls),
            delay_ms: millis(facts.delay()),
            resignation: self.context.health.silence.resignation(),
            snapshot_index,
            log_needs: Vec::from_iter(log_needs),
            ..LeaderReport::default()
        }
    }

    /// Tells all members in the background that this leader makes way, as the last of `count` in a row.
    pub fn announce_failure(&self, seen: &RaftMetrics, count: u32) {
        let others = seen.membership_config.nodes();
        for (&id, member) in others.filter(|(id, _)| **id != seen.id) {
            let report = LeaderReport {
                failed_leaders: Some(count),
                ..self.report_for(id)
            };
            tokio::spawn(self.clone().tell(id, member.clone(), report));
        }
    }

    /// Sends `report` to member `id`, and records and returns its response, which must arrive within `limit`.
    pub async fn exchange(
        &self,
        (id, member): (u64, &Member),
        report: &LeaderReport,
        limit: Duration,
    ) -> Result<Candidacy, CallError> {
        let (dir, body) = (&self.context.dir, Question::Health(report.clone()).encode());
        let asking = call_member(dir, &self.call, Call::CanLead, id, member, &body);
        let (condition, sent) = (&self.context.health.condition, now());
        let response = timeout(limit, asking).await;
        let response = response.unwrap_or(Err(CallError::Timeout(limit)));
        if response.is_ok() && now() - sent < times::lease(&self.context.options) {
            condition.lock().answered_promptly.insert(id, now());
        }
        let candidacy = Candidacy::decode(&response?)?;
        // A late report may have waited for a test, so only `distance` decides that a round trip is long.
        let (received, options) = (now(), &self.context.options);
        if received - sent <= times::round_trip_max(options) {
            condition
                .lock()
                .round_trips
                .note(id, (sent, received), options);
        }
        let heard = FromMember {
            received: now(),
            candidacy: candidacy.clone(),
        };
        condition.lock().of_members.insert(id, heard);
        Ok(candidacy)
    }

    /// Exchanges reports for as long as the node runs. Each member has its own task, so that a silent one
    /// delays no other.
    pub async fn run(self, raft: Raft) {
        let options = &self.context.options;
        let mut running = BTreeMap::<u64, AbortOnDropHandle<()>>::new();
        loop {
            pulse(times::report_every(options)).await;
            let seen = raft.server_metrics().borrow_watched().clone();
            let leads = seen.state == ServerState::Leader;
            let is_asked = |id: &u64| leads && seen.membership_config.get_node(id).is_some();
            let condition = &self.context.health.condition;
            condition.lock().of_members.retain(|id, _| is_asked(id));
            condition
                .lock()
                .answered_promptly
                .retain(|id, _| is_asked(id));
            running.retain(|id, task| is_asked(id) && !task.is_finished());
            for (&id, member) in seen.membership_config.nodes() {
                if leads && id != seen.id && !running.contains_key(&id) {
                    let report = self.report_for(id);
                    let task = tokio::spawn(self.clone().tell(id, member.clone(), report));
                    running.insert(id, AbortOnDropHandle::new(task));
                }
            }
        }
    }

    async fn tell(self, id: u64, member: Member, report: LeaderReport) {
        let limit = times::silence_max(&self.context.options);
        // The links already log a member that does not answer.
        if let Err(error) = self.exchange((id, &member), &report, limit).await {
            tracing::trace!(peer = id, %error, "no health report");
        }
    }
}
