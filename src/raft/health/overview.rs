//! Derives the [`Health`] of the cluster from the facts of one node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::now;

use crate::core::{
    Cause, Health, LongRoundTrip, MemberState, Problem, Profile, RaftMetrics, Warning, WrongClock,
    is_quorum, times,
};
use crate::health::contact;
use crate::health::context::PeerContext;
use crate::health::fitness::{Delays, Fitness, Observation, is_clearly_faster};

/// Returns the health of the cluster as the node of `context` sees it. `seen` are the metrics of its core.
pub fn health(context: &PeerContext, seen: &RaftMetrics) -> Health {
    let mut health = Health::default();
    let own = context.health.condition.own_profile();
    health.profiles.insert(seen.id, own);
    if seen.state == ServerState::Leader {
        add_members(&mut health, context, seen);
    } else {
        add_leader(&mut health, context, seen);
    }
    let distance = long_round_trip(context, seen);
    health.warnings.extend(distance.map(Warning::LongRoundTrip));
    for (&node, profile) in &health.profiles {
        if let Some(limit) = profile.memory.filter(|limit| limit.is_too_small()) {
            health.warnings.push(Warning::LowMemory(node, limit));
        }
    }
    health
        .problems
        .sort_by_key(|problem| (problem.cause, problem.node));
    let is_obstacle = |problem: &Problem| {
        let is_on_the_way = problem.node == seen.id || Some(problem.node) == seen.current_leader;
        is_on_the_way && problem.cause.stops_writes()
    };
    health.obstacle = health.problems.iter().copied().find(is_obstacle);
    health
}

/// Returns the judgement of member `id` by this leader.
pub fn fitness(context: &PeerContext, seen: &RaftMetrics, id: u64) -> Fitness {
    observe(context, seen, id).judge(&context.options)
}

/// Returns what this leader knows about member `id`, which can be itself.
pub fn observe(context: &PeerContext, seen: &RaftMetrics, id: u64) -> Observation {
    if id == seen.id {
        return Observation {
            silence: Some(Duration::ZERO),
            causes: context.health.condition.lock().causes.clone(),
            log_lag: Some(Duration::ZERO),
            ..Observation::default()
        };
    }
    let causes = causes_of_member(context, id);
    let matched = contact::matched(seen, id);
    let receives_snapshot = context.snapshot_of(id, matched).is_some();
    let facts = context.health.condition.lock();
    let report = facts.report_of(id, &context.options);
    let member = seen.membership_config.get_node(&id);
    // The request to take over travels as long as the entries do, so the distance of a member is no lag.
    let round_trip = context.health.counters.peers.round_trip(id);
    let round_trip = round_trip
        .unwrap_or_default()
        .min(times::round_trip_max(&context.options));
    Observation {
        silence: contact::last_response(seen, id),
        causes,
        log_lag: matched.map(|_| {
            facts
                .appended
                .lag(matched, now())
                .saturating_sub(round_trip)
        }),
        commit_lag: matched.map_or(Duration::ZERO, |_| facts.committed.lag(matched, now())),
        apply_lag: Duration::from_millis(report.map_or(0, |report| report.apply_lag_ms)),
        receives_snapshot,
        is_replica: member.is_some_and(|member| member.replica),
        disk_delay: Delays {
            member: Duration::from_millis(report.map_or(0, |report| report.disk_delay_ms)),
            leader: facts.disk_delay.get(),
        },
        delay: Delays {
            member: Duration::from_millis(report.map_or(0, |report| report.delay_ms)),
            leader: facts.delay(),
        },
    }
}

/// Returns the problems of member `id`, as its leader knows them.
pub fn causes_of_member(context: &PeerContext, id: u64) -> BTreeSet<Cause> {
    // Each response has the disk level, so it is known sooner than from a report.
    let mut causes = BTreeSet::from_iter(context.health.space.heard_of(id).cause());
    let facts = context.health.condition.lock();
    if let Some(report) = facts.report_of(id, &context.options) {
        causes.extend(&report.causes);
    }
    let is_explained = causes.contains(&Cause::DiskHangs) || causes.contains(&Cause::DiskFull);
    if !is_explained && facts.lacking.contains(&id) {
        causes.insert(Cause::ReplicationStalls);
    }
    if facts.is_unreached(id, &context.options) {
        causes.insert(Cause::Unreachable);
    }
    causes
}

/// Returns the members whose clocks this leader finds wrong.
pub fn wrong_clocks(context: &PeerContext) -> Vec<WrongClock> {
    let Some(raft) = context.raft.get() else {
        return Vec::new();
    };
    let seen = raft.server_metrics().borrow_watched().clone();
    let (members, tolerance) = (&seen.membership_config, context.options.clock_tolerance);
    let clocks = &context.health.clocks;
    let mut wrong = clocks.wrong(seen.id, members.get_joint_config(), tolerance);
    wrong.retain(|clock| members.get_node(&clock.node).is_some());
    wrong
}

/// Returns for each member the log index up to which erased values have left its files. It is `None` unless the member has just told
/// this leader.
pub fn clean_indexes(context: &PeerContext, seen: &RaftMetrics) -> BTreeMap<u64, Option<u64>> {
    let facts = context.health.condition.lock();
    let clean_index = |id| {
        if id == seen.id {
            return Some(facts.wipes.clean_index(&context.snapshots));
        }
        let report = facts.report_of(id, &context.options)?;
        Some(report.clean_index.map_or(0, u64::from))
    };
    let members = seen.membership_config.nodes();
    members.map(|(&id, _)| (id, clean_index(id))).collect()
}

/// Returns the longest round trip from this node to a voter, if it is lastingly too long.
fn long_round_trip(context: &PeerContext, seen: &RaftMetrics) -> Option<LongRoundTrip> {
    let facts = context.health.condition.lock();
    let long = seen.membership_config.voter_ids().filter_map(|voter| {
        Some(LongRoundTrip {
            node: seen.id,
            voter,
            measured: facts.round_trips.lasting(voter, &context.options)?,
            allowed: times::round_trip_max(&context.options),
        })
    });
    long.max_by_key(|trip| trip.measured)
}

fn add_problems(health: &mut Health, node: u64, causes: impl IntoIterator<Item = Cause>) {
    let problems = causes.into_iter().map(|cause| Problem { node, cause });
    health.problems.extend(problems);
}

/// Adds what a node knows that does not lead.
fn add_leader(health: &mut Health, context: &PeerContext, seen: &RaftMetrics) {
    let facts = context.health.condition.lock();
    let mut own = facts.own_causes(seen.current_leader, &context.options);
    let report_of = |leader| Some((leader, facts.report_of_leader(leader, &context.options)?));
    let heard = seen.current_leader.and_then(report_of);
    if let Some((leader, report)) = heard {
        add_problems(health, leader, report.causes.iter().copied());
        let clocks = report.wrong_clocks.iter().copied();
        health.warnings.extend(clocks.map(Warning::WrongClock));
        own.extend(report.lacks_entries.then_some(Cause::ReplicationStalls));
    }
    // Every write passes the leader, so a node is compared with that one.
    let is_shared = |cause: Cause| {
        heard.is_some_and(|(_, report)| {
            let of_leader = Duration::from_millis(report.delay_ms);
            report.causes.iter().any(|cause| cause.stops_writes())
                || (cause.is_stall() && !is_clearly_faster(of_leader, facts.delay()))
        })
    };
    let node = seen.id;
    health.unshared_obstacle = own
        .iter()
        .find(|cause| cause.stops_writes() && !is_shared(**cause))
        .map(|&cause| Problem { node, cause });
    add_problems(health, node, own);
}

/// Adds what the leader knows. Its own problems are shared by all nodes for as long as it leads.
fn add_members(health: &mut Health, context: &PeerContext, seen: &RaftMetrics) {
    let (condition, options) = (&context.health.condition, &context.options);
    for (&id, _) in seen.membership_config.nodes() {
        let member = observe(context, seen, id);
        let state = if id == seen.id {
            MemberState::Leader
        } else {
            member.state(options)
        };
        health.states.insert(id, state);
        let fitness = member.judge(options);
        if fitness.counts() {
            health.healthy.insert(id);
        } else if fitness.advances() {
            health.catching_up.insert(id);
        }
        let facts = condition.lock();
        if id == seen.id || facts.of_member(id, options).is_some() {
            add_problems(health, id, member.causes);
        }
        let report = facts.report_of(id, options);
        let profile = report.map(|report| (id, report.profile.clone()));
        health.profiles.extend(profile);
    }
    let clocks = wrong_clocks(context).into_iter();
    health.warnings.extend(clocks.map(Warning::WrongClock));
    health.warnings.extend(&condition.lock().wipes.late);
    let configs = seen.membership_config.get_joint_config();
    health.spare_voters = spare_voters(configs, &health.healthy);
    health.critical_zones = critical_zones(&health.profiles, configs, &health.healthy);
    health.unequal_settings = unequal_settings(&health.profiles);
    let priority_of = |id| health.profiles.get(&id).map(|profile| profile.priority);
    let mut voters = seen.membership_config.voter_ids();
    health.are_priorities_suspended = condition.lock().chosen_for == Some(seen.current_term)
        && voters.any(|id| priority_of(id) > priority_of(seen.id));
}

/// Returns how many of the `healthy` voters can fail while the rest is a majority of each of `configs`.
fn spare_voters(configs: &[BTreeSet<u64>], healthy: &BTreeSet<u64>) -> Option<u64> {
    let spare = |voters: &BTreeSet<u64>| {
        let healthy = voters.intersection(healthy).count();
        healthy.checked_sub(voters.len() / 2 + 1)
    };
    Some(configs.iter().map(spare).min()?? as u64)
}

/// Returns the zones without which the `healthy` nodes would be no majority of the voters.
fn critical_zones(
    profiles: &BTreeMap<u64, Profile>,
    configs: &[BTreeSet<u64>],
    healthy: &BTreeSet<u64>,
) -> Vec<String> {
    if !is_quorum(configs, |id| healthy.contains(&id)) {
        return Vec::new();
    }
    let zone_of = |id: u64| profiles.get(&id)?.zone.as_ref();
    let zones: BTreeSet<&String> = healthy.iter().filter_map(|id| zone_of(*id)).collect();
    let is_critical = |zone: &&String| {
        !is_quorum(configs, |id| {
            healthy.contains(&id) && zone_of(id) != Some(zone)
        })
    };
    zones.into_iter().filter(is_critical).cloned().collect()
}

/// Returns the settings with more than one value. A node that does not know a setting has no value for it.
fn unequal_settings(
    profiles: &BTreeMap<u64, Profile>,
) -> BTreeMap<String, BTreeMap<String, Vec<u64>>> {
    let mut all = BTreeMap::<String, BTreeMap<String, Vec<u64>>>::new();
    for (id, profile) in profiles {
        for (name, value) in &profile.settings {
            let values = all.entry(name.clone()).or_default();
            values.entry(value.clone()).or_default().push(*id);
        }
    }
    all.retain(|_, values| values.len() > 1);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn critical(zones: &[&str], healthy: &[u64]) -> Vec<String> {
        let profile = |zone: &&str| Profile {
            zone: (!zone.is_empty()).then(|| (*zone).to_owned()),
            ..Profile::default()
        };
        let profiles: BTreeMap<u64, Profile> = (1..).zip(zones.iter().map(profile)).collect();
        let voters = profiles.keys().copied().collect();
        critical_zones(&profiles, &[voters], &healthy.iter().copied().collect())
    }

    #[test]
    fn a_zone_is_critical_if_the_healthy_voters_elsewhere_are_no_majority() {
        let five = ["a", "a", "b", "b", "c"];
        assert!(critical(&five, &[1, 2, 3, 4, 5]).is_empty());
        assert_eq!(critical(&five, &[2, 3, 4, 5]), ["b"]);
        assert_eq!(critical(&["a", "a", "b"], &[1, 2, 3]), ["a"]);
        assert!(critical(&["", "", "b"], &[1, 2, 3]).is_empty());
        assert!(critical(&five, &[1, 2]).is_empty(), "writes have stopped");
    }

    #[test]
    fn during_a_change_the_weaker_set_of_voters_decides_how_many_can_fail() {
        let configs = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 2, 4])];
        let spare = |healthy: &[u64]| spare_voters(&configs, &healthy.iter().copied().collect());
        assert_eq!(spare(&[1, 2, 3, 4]), Some(1));
        assert_eq!(spare(&[1, 2, 3]), Some(0));
        assert_eq!(spare(&[1, 3]), None);
    }

    #[test]
    fn a_setting_is_unequal_only_among_the_nodes_that_know_it() {
        let profile = |settings: &[(&str, &str)]| Profile {
            settings: settings
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            ..Profile::default()
        };
        let unequal = unequal_settings(&BTreeMap::from([
            (1, profile(&[("lease", "1s"), ("new", "on")])),
            (2, profile(&[("lease", "2s")])),
            (3, profile(&[("lease", "1s"), ("new", "on")])),
        ]));
        assert_eq!(
            format!("{unequal:?}"),
            r#"{"lease": {"1s": [1, 3], "2s": [2]}}"#
        );
    }
}
