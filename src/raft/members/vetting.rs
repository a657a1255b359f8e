//! Before a change of the members, the leader tests those on which the new majority would depend.
//!
//! A member with a narrow link is up to date whenever the writes pause. It still could not
//! keep the lease of its leader, and a change that depends on it cannot be taken back.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::core::{MemberChange, MemberError, RaftMetrics};
use crate::health::{Fitness, PeerContext, overview};
use crate::members::link_test::passes;
use crate::members::plan::{self, NextStep};
use crate::network::unary::UnaryCall;

/// Plans `change` with the healthy members that pass the test. The call ends as soon as enough of them have.
pub async fn plan(
    context: &PeerContext,
    call: &UnaryCall,
    seen: &RaftMetrics,
    change: &MemberChange,
) -> Result<NextStep, MemberError> {
    // The responses in `seen` grow old during the tests, so each member is judged once.
    let ids = seen.membership_config.nodes().map(|(id, _)| *id);
    let judgements = BTreeMap::from_iter(ids.map(|id| (id, overview::fitness(context, seen, id))));
    let fitness = |id| judgements.get(&id).copied().unwrap_or(Fitness::Silent);
    let untested = plan::plan(seen, change, fitness)?;
    if !matches!(untested, NextStep::Propose(_)) {
        return Ok(untested);
    }
    let members = seen.membership_config.nodes();
    let others = members.filter(|(id, member)| **id != seen.id && !member.replica);
    let mut tests = FuturesUnordered::new();
    for (&id, member) in others {
        tests.push(async move { passes(context, call, id, member).await.then_some(id) });
    }
    let mut passed = BTreeSet::from([seen.id]);
    loop {
        let planned = plan::plan(seen, change, |id| match fitness(id) {
            judged if judged.counts() && !passed.contains(&id) => Fitness::TooSlow,
            judged => judged,
        });
        if planned.is_ok() {
            return planned;
        }
        match tests.next().await {
            Some(id) => passed.extend(id),
            None => return planned,
        }
    }
}
