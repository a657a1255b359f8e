//! A leader ends while it changes the members.

use std::thread;
use std::time::Duration;

use quorate_test_support::http;
use quorate_test_support::wait::try_wait_for;

use super::{Scenario, Stage, Tried};
use crate::finish::wait_ready;
use crate::operator::{Request, membership};

/// How long a node may take to report the members.
const GLANCE: Duration = Duration::from_millis(250);
/// How long the cluster may take to elect a leader that finishes the change.
const FINISHED: Duration = Duration::from_secs(30);

/// The replacement of a voter takes two log entries. The leader is killed after the first one, and the next leader must write the second one.
pub(super) const HALF_CHANGE: Scenario = Scenario {
    name: "half-change",
    says: "a leader is killed after the first half of a change of the voters, and the next one must finish the change",
    attempt: half_change,
    ..Scenario::PLAIN
};

fn half_change(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    let (old, new, asked) = (others[0], stage.nodes.join()?, stage.nodes.addr(leader));
    let until_done = |what, request: Request| {
        try_wait_for(what, FINISHED, || {
            let done = request
                .send(asked)
                .ok()
                .filter(|response| response.status < 300);
            Ok(done.and_then(|response| membership(&response.json())))
        })
    };
    until_done(
        "the new node is added",
        Request::add(new, &stage.nodes.member(new)),
    )?;
    wait_ready(&stage.nodes)?;
    stage.nodes.may_leave(&[old]);
    let ids = stage.nodes.ids();
    let ways = ids.iter().flat_map(|a| ids.iter().map(move |b| (*a, *b)));
    let ways: Vec<(u64, u64)> = ways.filter(|(a, b)| a != b).collect();
    // The first half then lasts long enough to be seen.
    let late = stage.nodes.pace().heartbeat * 9 / 20;
    let net = &stage.nodes.net;
    net.change(&ways, |quality| quality.delay = late)?;
    let asking = thread::spawn(move || Request::replace(old, new).send(asked));
    // A node reports no members while a change is half made.
    let addrs = stage.nodes.roster();
    let is_whole = |id: u64| {
        let response = http::ask(addrs.addr(id), "GET", "/v1/cluster", "", GLANCE);
        response
            .ok()
            .map(|response| membership(&response.json()).is_some())
    };
    let is_half = try_wait_for("the change begins or ends", FINISHED, || {
        let is_half = is_whole(others[1]) == Some(false);
        Ok((is_half || asking.is_finished()).then_some(is_half))
    })?;
    stage.nodes.kill(leader)?;
    stage.nodes.start(leader)?;
    // Its answer was lost with the leader.
    let _ = asking.join();
    stage.nodes.net.heal(&ways, false)?;
    let finished = try_wait_for("all nodes report the members", FINISHED, || {
        let are_whole = ids
            .iter()
            .all(|id| *id == old || is_whole(*id) == Some(true));
        Ok(are_whole.then_some(()))
    });
    if finished.is_ok() {
        // The next leader may also have discarded the first half.
        let members = until_done("the node is replaced", Request::replace(old, new))?;
        stage.nodes.settle(members)?;
        stage.heal()?;
    }
    Ok(Tried {
        skipped: None,
        is_set: is_half,
        is_reached: is_half,
        told: format!("killed after the first half: {is_half}"),
        stale: finished
            .err()
            .map(|_| format!("no leader finished the change that n{leader} began")),
    })
}
