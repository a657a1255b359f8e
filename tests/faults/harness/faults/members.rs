//! The fault that changes the members.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_test_support::random::Random;

use super::{Fault, Installed, NotInstalled, leader_first};
use crate::nodes::Nodes;
use crate::operator::{Change, Operator, Request, Step};

/// Changes the membership during other faults. Nodes join with new ids and others leave, and each
/// request is repeated until it succeeds. A removed node stops by itself.
pub(super) const MEMBERS: Fault = Fault {
    name: "members",
    says: "nodes come and go, lose and get votes, are wiped and replaced, get another address; two operators at once",
    install: members,
    is_beside: true,
    ..Fault::PLAIN
};

/// A change that is not completed in this time, or long after everything else is healed, never will be.
const LASTS: Duration = Duration::from_secs(600);

/// How long a healed cluster may take to complete it.
const PATIENCE: Duration = Duration::from_secs(30);

fn members(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let before = nodes.membership().clone();
    let mut order = leader_first(&nodes.ids(), leader, random);
    if leader.is_none()
        && let Some(at) = order.iter().position(|id| before.either.contains(id))
    {
        // A voter that may lose its vote at any time goes first.
        order.swap(0, at);
    }
    let (change, how, touched) = drawn(nodes, &order, random)?;
    let addrs = nodes.roster().present();
    let log = nodes.operator_log(&how)?;
    let moved = touched.clone();
    let operator = Operator::start(change, &before, addrs, random.next_u64(), log);
    let is_done = operator.is_done();
    Ok(Installed {
        aim: touched.clone(),
        nodes: touched,
        how: Some(how),
        lasts: LASTS,
        until: Some(Box::new(move |_| is_done())),
        heal: Box::new(move |nodes| {
            let now = operator.finish(PATIENCE)?;
            // From now on, the other nodes must use the new address.
            moved.iter().for_each(|id| nodes.net.close_former(*id));
            nodes.settle(now)
        }),
    })
}

/// A change with its description, and its nodes.
type Drawn = (Change, String, Vec<u64>);

/// Draws a change for the nodes in `order`, beginning with the first. Starts or wipes nodes as the
/// change requires.
fn drawn(nodes: &mut Nodes, order: &[u64], random: &mut Random) -> anyhow::Result<Drawn> {
    let one = order[0];
    let two = order[1 % order.len()];
    let votes = |voters: &[u64]| voters.iter().copied().collect::<BTreeSet<u64>>();
    let kind = random.below(11);
    if kind == 10 {
        nodes.net.relocate(one)?;
        let request = Request::relocate(one, &nodes.member(one));
        let change = Change {
            steps: vec![Step::Until(vec![request])],
            legal: vec![votes(order)],
        };
        return Ok((change, format!("n{one} gets another address"), vec![one]));
    }
    if kind < 2 {
        let (change, how) = match kind {
            0 => (vec![demoted(one), promoted(one)], "loses its vote and"),
            _ => (
                vec![
                    Step::Race([Request::demote(one), Request::demote(two)], false),
                    promoted(one),
                    promoted(two),
                ],
                "and another one lose their votes at once, and each",
            ),
        };
        let touched = if kind == 0 { vec![one] } else { vec![one, two] };
        let change = Change {
            steps: change,
            legal: vec![votes(order)],
        };
        return Ok((change, format!("n{one} {how} gets it back"), touched));
    }
    // Wiping one of only two voters would destroy the majority.
    let may_wipe = order.len() > 2 && nodes.membership().either.is_empty();
    let is_wiped = kind > 7 && may_wipe && nodes.awake().contains(&one);
    if is_wiped {
        nodes.wipe(one, kind == 9)?;
    }
    let new = nodes.join()?;
    nodes.may_leave(&[one, two]);
    let without = |gone: u64| {
        let mut voters = votes(order);
        voters.remove(&gone);
        voters.insert(new);
        voters
    };
    let mut steps = vec![Step::Until(vec![Request::add(new, &nodes.member(new))])];
    let mut legal = vec![without(one)];
    let how = match kind {
        2 | 3 => {
            steps.extend([promoted(new), removed(one)]);
            format!("n{new} joins, n{one} is removed")
        }
        4 => {
            steps.extend([promoted(new), demoted(one), removed(one)]);
            format!("n{new} joins, n{one} loses its vote and is removed")
        }
        5 => {
            let both = [Request::replace(one, new), Request::replace(two, new)];
            steps.extend([Step::Race(both.clone(), true), Step::Until(both.to_vec())]);
            legal.push(without(two));
            format!("n{new} takes the place of n{one} and of n{two} at once")
        }
        6 => {
            let both = [Request::remove(one), Request::replace(one, new)];
            steps.extend([Step::Race(both, true), promoted(new), removed(one)]);
            format!("n{one} is removed, and replaced by n{new}, at once")
        }
        _ => {
            steps.push(Step::Until(vec![Request::replace(one, new)]));
            let wiped = match kind {
                8 if is_wiped => ", which was wiped",
                9 if is_wiped => ", which was wiped and came back with nothing",
                _ => "",
            };
            format!("n{new} takes the place of n{one}{wiped}")
        }
    };
    let touched = if kind == 5 {
        vec![one, two, new]
    } else {
        vec![one, new]
    };
    Ok((Change { steps, legal }, how, touched))
}

fn promoted(id: u64) -> Step {
    Step::Until(vec![Request::promote(id)])
}

fn demoted(id: u64) -> Step {
    Step::Until(vec![Request::demote(id)])
}

fn removed(id: u64) -> Step {
    Step::Until(vec![Request::remove(id)])
}
