//! Converts the health of the cluster to the fields of `GET /v1/cluster`.

use quorate_client::api::status::{MemberState, NodeProblem, NodeState, Placement, Tolerance};
use quorate_raft::{Health, MemberState as Judged, Problem, Warning};

pub fn problems(health: &Health) -> Vec<NodeProblem> {
    let body = |problem: &Problem| NodeProblem {
        node: problem.node,
        cause: problem.cause.name().to_owned(),
        detail: problem.to_string(),
        stops_writes: problem.cause.stops_writes(),
    };
    let minor = |warning: &Warning| NodeProblem {
        node: warning.node(),
        cause: warning.name().to_owned(),
        detail: warning.to_string(),
        stops_writes: false,
    };
    let problems = health.problems.iter().map(body);
    problems.chain(health.warnings.iter().map(minor)).collect()
}

pub fn state(judged: Judged) -> MemberState {
    match judged {
        Judged::Leader => MemberState::Leader,
        Judged::Replicating => MemberState::Replicating,
        Judged::CatchingUp => MemberState::CatchingUp,
        Judged::Snapshot => MemberState::Snapshot,
        Judged::TooSlow => MemberState::TooSlow,
        Judged::Unreachable => MemberState::Unreachable,
        other => MemberState::Other(other.name().to_owned()),
    }
}

pub fn states(health: &Health) -> Vec<NodeState> {
    let states = health.states.iter().map(|(node, judged)| NodeState {
        node: *node,
        state: state(*judged),
    });
    states.collect()
}

pub fn tolerance(health: &Health) -> Tolerance {
    Tolerance {
        spare_voters: health.spare_voters,
        healthy: health.healthy.iter().copied().collect(),
        catching_up: health.catching_up.iter().copied().collect(),
    }
}

pub fn placements(health: &Health) -> Vec<Placement> {
    let profiles = health.profiles.iter();
    let placed = profiles.filter(|(_, profile)| profile.zone.is_some() || profile.priority > 0);
    let placements = placed.map(|(node, profile)| Placement {
        node: *node,
        zone: profile.zone.clone(),
        priority: profile.priority,
    });
    placements.collect()
}

/// Describes the critical zones, the unequal settings, and priorities that have no effect.
pub fn warnings(health: &Health) -> Vec<String> {
    let zones = health.critical_zones.iter();
    let zones = zones.map(|zone| format!("the loss of zone {zone} would stop writes"));
    let settings = health.unequal_settings.iter().map(|(name, values)| {
        let values = values.iter().map(|(value, nodes)| {
            let nodes: Vec<String> = nodes.iter().map(|id| format!("n{id}")).collect();
            format!("{value} on {}", nodes.join(" and "))
        });
        let values: Vec<String> = values.collect();
        format!(
            "{name} should be equal on all nodes, but is {}",
            values.join(", ")
        )
    });
    let priorities = health.are_priorities_suspended.then(|| {
        "priorities are suspended until the leader changes, because an operator has chosen it"
            .to_owned()
    });
    zones.chain(settings).chain(priorities).collect()
}
