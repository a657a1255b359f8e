//! Answers the question whether this node can lead, and exchanges health reports with the leader.

use std::num::NonZeroU64;
use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use openraft::async_runtime::WatchReceiver;
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::{millis, now};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::core::times;
use crate::health::condition::{FromLeader, Resigned};
use crate::health::{PeerContext, forwarding};
use crate::peer::fence::Refusal;
use crate::wire::{Candidacy, Cursor, LeaderReport, MemberReport, PeerResponse, Question, padding};

/// Answers the request of node `from`, whose body is in `cursor`.
pub async fn exchange(
    context: &PeerContext,
    from: u64,
    mut cursor: Cursor,
) -> Result<PeerResponse, Refusal> {
    let report = match Question::decode(&cursor.take_rest())? {
        Some(Question::Trial { .. }) => Some(assist(context, from).await),
        Some(Question::Vacancy { .. }) => Some(vacancy(context)),
        Some(Question::Health(of_leader)) => Some(respond(context, from, of_leader).await),
        None => None,
    };
    let readiness = context.readiness();
    let response = Candidacy { readiness, report }.encode();
    Ok(PeerResponse::Rare(response.into()))
}

async fn respond(context: &PeerContext, leader: u64, report: LeaderReport) -> MemberReport {
    let PeerContext {
        health, options, ..
    } = context;
    let trial = health.trial.get().zip(report.trial_among.clone());
    let wants_disk_test = report.wants_disk_test;
    // A later report can arrive during the tests, and must not be replaced.
    record(context, leader, report);
    let (support, has_passed) = join(
        OptionFuture::from(trial.map(|(trial, voters)| trial(leader, voters))),
        async { !wants_disk_test || passes_disk_test(context).await },
    )
    .await;
    // The test is still running. All that is known is that the disk worked when it last finished a write.
    let unfinished = (!has_passed).then(|| context.log.since_last_write());
    let term = context.log.state().vote.map_or(0, |vote| vote.term);
    let snapshot = context.snapshots.transfers().received();
    let facts = health.condition.lock();
    MemberReport {
        causes: Vec::from_iter(facts.own_causes(Some(leader), options)),
        is_slow: facts.is_slow(options) || !has_passed,
        is_resting: facts.is_resting(),
        profile: health.condition.own_profile(),
        delay_ms: millis(facts.delay().max(unfinished.unwrap_or_default())),
        disk_delay_ms: millis(facts.disk_delay.get()),
        apply_lag_ms: millis(facts.apply_lag),
        term,
        support,
        snapshot,
        clean_index: NonZeroU64::new(facts.wipes.clean_index(&context.snapshots)),
        ..MemberReport::default()
    }
}

fn record(context: &PeerContext, leader: u64, report: LeaderReport) {
    let resigned = report.resignation.map(|of| Resigned {
        term: of.term,
        leader,
        until: now()
            + Duration::from_millis(of.remaining_ms).min(times::resignation(&context.options)),
    });
    let needs = &context.health.log_needs;
    needs.hear(&report.log_needs, &context.options, now());
    let mut facts = context.health.condition.lock();
    facts.resigned = facts.resigned.max(resigned);
    facts.chosen_for = facts.chosen_for.max(report.chosen_for);
    if let Some(count) = report.failed_leaders {
        facts.failed_leaders = Some((count, now()));
    }
    facts.of_leader = Some(FromLeader {
        leader,
        received: now(),
        report,
    });
}

/// Tells a voter without a leader whether this node has one.
fn vacancy(context: &PeerContext) -> MemberReport {
    let facts = context.health.condition.lock();
    let lease = times::lease(&context.options);
    MemberReport {
        has_leader: facts.led_at.is_some_and(|at| now() - at < lease),
        ..MemberReport::default()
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

/// Plays the part of a follower in the [trial](crate::members::trial) of voter `id`.
async fn assist(context: &PeerContext, id: u64) -> MemberReport {
    let PeerContext {
        health, options, ..
    } = context;
    let member = context.raft.get().and_then(|raft| {
        let server = raft.server_metrics();
        let members = &server.borrow_watched().membership_config;
        members.get_node(&id).cloned()
    });
    let (began, mut limit) = (now(), times::probe(options));
    if mutants::on(Mutant::HastyTrial) {
        limit = times::lease(options) / 4;
    }
    let probed = match member {
        Some(member) => health.forwarding.check(id, &member, limit).await,
        None => Ok(()),
    };
    let mut facts = health.condition.lock();
    let cannot_forward = probed.is_err();
    forwarding::record(&mut facts, (id, began), probed, options);
    MemberReport {
        causes: facts.causes.iter().copied().collect(),
        cannot_forward,
        probe_ms: millis(now() - began),
        trial_padding: Some(padding()),
        ..MemberReport::default()
    }
}
