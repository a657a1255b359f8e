//! Answers the question whether this node can lead, and exchanges health reports with the leader.

use quorate_storage::now;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::core::times;
use crate::health::PeerContext;
use crate::health::condition::FromLeader;
use crate::peer::fence::Refusal;
use crate::wire::{Candidacy, Cursor, LeaderReport, MemberReport, PeerResponse};

/// Answers the request of node `from`, whose body is in `cursor`.
pub async fn exchange(
    context: &PeerContext,
    from: u64,
    mut cursor: Cursor,
) -> Result<PeerResponse, Refusal> {
    let report = match LeaderReport::decode(&cursor.take_rest())? {
        Some(of_leader) => Some(respond(context, from, of_leader).await),
        None => None,
    };
    let readiness = context.readiness();
    let response = Candidacy { readiness, report }.encode();
    Ok(PeerResponse::Rare(response.into()))
}

async fn respond(context: &PeerContext, leader: u64, report: LeaderReport) -> MemberReport {
    let fails_test = report.wants_disk_test && !passes_disk_test(context).await;
    let condition = &context.health.condition;
    let mut facts = condition.lock();
    facts.chosen_for = facts.chosen_for.max(report.chosen_for);
    facts.of_leader = Some(FromLeader {
        leader,
        received: now(),
        report,
    });
    MemberReport {
        causes: facts.own_causes(Some(leader)).into_iter().collect(),
        is_slow: facts.is_slow() || fails_test,
        is_resting: facts.is_resting(),
        profile: condition.own_profile(),
    }
}

/// Returns whether the disk finishes a write in much less time than one that hangs. An idle node may not
/// have noticed yet that its disk is as slow as that of the leader.
async fn passes_disk_test(context: &PeerContext) -> bool {
    let (done, finished) = oneshot::channel();
    // An error means that the test has ended.
    context
        .log
        .probe(Box::new(move |result| drop(done.send(result))));
    let limit = times::flush_hang(&context.options) / 4;
    matches!(timeout(limit, finished).await, Ok(Ok(Ok(()))))
}
