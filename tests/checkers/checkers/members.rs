//! At the end, every member reports the members that the operator left in the cluster: each change that was reported as done, and
//! no other.

use std::collections::BTreeSet;

use crate::history::{Happening, Membership};
use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// All nodes report the requested membership.
pub(crate) const CHECKER: Checker = Checker {
    name: "members",
    says: "in the end every member says who belongs to the cluster as the last completed change of the members left it",
    check,
};

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let mut last = Membership::of_voters(evidence.plan.nodes.iter().copied());
    let mut changes = 0;
    let mut told: Vec<(u64, u64, &Membership)> = Vec::new();
    for moment in &evidence.history.moments {
        match &moment.what {
            Happening::Changed(now) => {
                last = now.clone();
                changes += 1;
                // Earlier reports do not count.
                told.clear();
            }
            Happening::Members { node, members } => told.push((moment.index, *node, members)),
            _ => {}
        }
    }
    // Aborted runs and older recordings have no reports.
    if told.is_empty() && changes == 0 {
        return Verdict::valid(0);
    }
    let odd = told.iter().filter(|(_, _, members)| !last.fits(members));
    let odd = odd.map(|(line, node, members)| Fact {
        what: format!(
            "node {node} says that {} belong to the cluster, the last change left {}",
            shown(members),
            shown(&last)
        ),
        lines: vec![*line],
    });
    let mut facts: Vec<Fact> = odd.collect();
    let said: BTreeSet<u64> = told.iter().map(|(_, node, _)| *node).collect();
    let silent = last.all().into_iter().filter(|node| !said.contains(node));
    facts.extend(silent.map(|node| {
        Fact::new(format!(
            "node {node} does not say who belongs to the cluster"
        ))
    }));
    Verdict::of(changes, facts)
}

/// `n1 n2 n5, without a vote n6`
fn shown(members: &Membership) -> String {
    let names = |ids: &BTreeSet<u64>| {
        let names: Vec<String> = ids.iter().map(|id| format!("n{id}")).collect();
        names.join(" ")
    };
    let mut shown = names(&members.voters);
    for (which, ids) in [
        ("without a vote", &members.learners),
        ("perhaps without", &members.either),
    ] {
        if !ids.is_empty() {
            shown.push_str(&format!(", {which} {}", names(ids)));
        }
    }
    shown
}
