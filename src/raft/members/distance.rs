//! Measures the round trips to the voters whenever the health reports do not show that they are short.
//!
//! Reports are exchanged only under a leader, and a round trip can be so long that no leader stays. The requests here renew no lease, need no
//! disk, and have a time limit far above the election times. A cluster that works needs them only after an election.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::{now, pulse};
use tokio_util::task::AbortOnDropHandle;

use crate::core::{Member, times};
use crate::health::PeerContext;
use crate::network::call_member;
use crate::network::unary::UnaryCall;
use crate::store::Raft;
use crate::wire::Call;

/// Runs as long as the node. Each voter has its own task, so that a silent one delays no other.
pub async fn watch(context: Arc<PeerContext>, call: UnaryCall, raft: Raft) {
    let options = &context.options;
    let mut running = BTreeMap::<u64, AbortOnDropHandle<()>>::new();
    loop {
        pulse(times::report_every(options)).await;
        let seen = raft.server_metrics().borrow_watched().clone();
        let members = &seen.membership_config;
        let is_voter = |id| members.voter_ids().any(|voter| voter == id);
        running.retain(|id, task| is_voter(*id) && !task.is_finished());
        let mut facts = context.health.condition.lock();
        // Only the distances between voters must fit the election times.
        facts
            .round_trips
            .retain(|id| is_voter(seen.id) && is_voter(id));
        let has_leader = facts
            .led_at
            .is_some_and(|at| now() - at < times::lease(options));
        let needs_voters = is_voter(seen.id) && (seen.state == ServerState::Leader || !has_leader);
        for (&id, member) in members.nodes() {
            let is_unknown = needs_voters && !facts.round_trips.is_short(id, now(), options);
            // A follower goes on as well, or its warning would outlast the cause.
            let is_due = is_unknown || facts.round_trips.is_long(id);
            if is_due && id != seen.id && is_voter(id) && !running.contains_key(&id) {
                let measuring = measure(context.clone(), call.clone(), id, member.clone());
                running.insert(id, AbortOnDropHandle::new(tokio::spawn(measuring)));
            }
        }
    }
}

async fn measure(context: Arc<PeerContext>, call: UnaryCall, id: u64, member: Member) {
    // The first request may have to connect, which takes further round trips.
    for _ in 0..2 {
        let sent = now();
        let response = call_member(&context.dir, &call, Call::CanLead, id, &member, &[]).await;
        let round_trips = &mut context.health.condition.lock().round_trips;
        if response.is_err() {
            // The voter is unreachable, which has its own message.
            return round_trips.retain(|peer| peer != id);
        }
        round_trips.note(id, (sent, now()), &context.options);
        if !round_trips.is_long(id) {
            return;
        }
    }
}
