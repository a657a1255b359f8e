//! The leader tests whether its links carry large messages in time.
//!
//! A narrow link passes every heartbeat. If it carries less than the clients write, entries are still committed one after the
//! other, but each later than the one before. Neither the lease nor the progress of the commits shows that. A late commit alone
//! proves nothing either, because a burst of large writes causes it on any link. The test tells the two apart.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::{now, pulse};
use tokio::time::timeout;

use crate::core::{Member, RaftMetrics, is_quorum, times};
use crate::health::PeerContext;
use crate::members::trial::is_in_time;
use crate::network::call_member;
use crate::network::unary::UnaryCall;
use crate::store::Raft;
use crate::wire::{Call, Candidacy, Question};

/// Returns whether member `id` exchanges a large message with this node within a lease.
pub async fn passes(context: &PeerContext, call: &UnaryCall, id: u64, member: &Member) -> bool {
    let body = Question::trial().encode();
    let asking = call_member(&context.dir, call, Call::CanLead, id, member, &body);
    let (began, options) = (now(), &context.options);
    let report = match timeout(times::trial(options), asking).await {
        Ok(Ok(response)) => Candidacy::decode(&response).ok().and_then(|of| of.report),
        Ok(Err(_)) | Err(_) => return false,
    };
    is_in_time(began, &report.unwrap_or_default(), options)
}

/// Tests the links to the voters whenever this node leads and its commits are late. Runs as long as the node.
pub async fn watch(context: Arc<PeerContext>, raft: Raft, call: UnaryCall) {
    let (condition, options) = (&context.health.condition, &context.options);
    loop {
        pulse(options.heartbeat).await;
        // The test begins early, so that its result is known when the wait becomes a stall.
        if condition.lock().commit_wait < times::stall(options) / 2 {
            condition.lock().has_narrow_links = false;
            continue;
        }
        let seen = raft.metrics().borrow_watched().clone();
        let has_passed = majority_passes(&context, &call, &seen).await;
        condition.lock().has_narrow_links = !has_passed;
        // Each test costs the voters a connection, and the cluster may be overloaded.
        if has_passed {
            pulse(times::lease(options)).await;
        }
    }
}

async fn majority_passes(context: &PeerContext, call: &UnaryCall, seen: &RaftMetrics) -> bool {
    let members = &seen.membership_config;
    let mut tests = FuturesUnordered::new();
    for id in members.voter_ids().filter(|id| *id != seen.id) {
        tests.push(async move {
            let member = members.get_node(&id)?;
            passes(context, call, id, member).await.then_some(id)
        });
    }
    let mut passed = BTreeSet::from([seen.id]);
    while !is_quorum(members.get_joint_config(), |id| passed.contains(&id)) {
        match tests.next().await {
            Some(id) => passed.extend(id),
            None => return false,
        }
    }
    true
}
