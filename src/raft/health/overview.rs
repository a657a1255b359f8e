//! Derives the [`Health`] of the cluster from the facts of one node.

use std::collections::{BTreeMap, BTreeSet};

use openraft::ServerState;
use quorate_storage::now;

use crate::core::{Cause, Health, Problem, Profile, RaftMetrics, is_quorum, times};
use crate::health::context::PeerContext;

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

/// Returns the problems of member `id`, as its leader knows them. `reported` are those that it sees by itself.
pub fn causes_of_member(context: &PeerContext, id: u64, reported: &[Cause]) -> BTreeSet<Cause> {
    let mut causes: BTreeSet<Cause> = reported.iter().copied().collect();
    // Nodes of older releases report nothing but their disk level.
    causes.extend(context.health.space.heard_of(id).cause());
    let is_explained = causes.contains(&Cause::DiskHangs) || causes.contains(&Cause::DiskFull);
    let facts = context.health.condition.lock();
    if !is_explained && facts.lacking.contains(&id) {
        causes.insert(Cause::ReplicationStalls);
    }
    if facts.unreached.contains(&id) {
        causes.insert(Cause::Unreachable);
    }
    causes
}

fn add_problems(health: &mut Health, node: u64, causes: impl IntoIterator<Item = Cause>) {
    let problems = causes.into_iter().map(|cause| Problem { node, cause });
    health.problems.extend(problems);
}

/// Adds what a node knows that does not lead.
fn add_leader(health: &mut Health, context: &PeerContext, seen: &RaftMetrics) {
    let facts = context.health.condition.lock();
    add_problems(health, seen.id, facts.own_causes(seen.current_leader));
    if let Some(heard) = &facts.of_leader
        && Some(heard.leader) == seen.current_leader
        && now() - heard.received < times::report_age_max(&context.options)
    {
        add_problems(health, heard.leader, heard.report.causes.iter().copied());
        let lacking = heard.report.lacks_entries;
        add_problems(health, seen.id, lacking.then_some(Cause::ReplicationStalls));
    }
}

/// Adds what the leader knows.
fn add_members(health: &mut Health, context: &PeerContext, seen: &RaftMetrics) {
    let condition = &context.health.condition;
    add_problems(health, seen.id, condition.lock().causes.clone());
    let age_max = times::report_age_max(&context.options);
    let mut healthy = BTreeSet::from([seen.id]);
    for (&id, _) in seen.membership_config.nodes() {
        let Some(heard) = condition.lock().of_member(id, age_max).cloned() else {
            continue;
        };
        let reported = heard.report.as_ref().map(|report| &report.causes[..]);
        let causes = causes_of_member(context, id, reported.unwrap_or_default());
        if !causes.iter().any(|cause| cause.stops_writes()) {
            healthy.insert(id);
        }
        add_problems(health, id, causes);
        let profile = heard.report.map(|report| (id, report.profile));
        health.profiles.extend(profile);
    }
    let configs = seen.membership_config.get_joint_config();
    health.critical_zones = critical_zones(&health.profiles, configs, &healthy);
    health.unequal_settings = unequal_settings(&health.profiles);
    let priority_of = |id| health.profiles.get(&id).map(|profile| profile.priority);
    let mut voters = seen.membership_config.voter_ids();
    health.are_priorities_suspended = condition.lock().chosen_for == Some(seen.current_term)
        && voters.any(|id| priority_of(id) > priority_of(seen.id));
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
