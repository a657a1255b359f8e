//! The steps of scenarios that check when a cluster of three voters with the default times does something.

use quorate_raft::Health;
use quorate_raft::sim::Setup;

use super::Played;
use super::faults::{Fault, enforce};
use super::observers::sight;
use super::scenario::{played_with, roles};
use super::stage::{Stage, default_options};

pub(super) const ALL: [u64; 3] = [1, 2, 3];

/// Steps that get the leader and the two followers.
type Steps = fn(&mut Stage, [u64; 3]) -> Result<(), String>;

pub(super) fn setup() -> Setup {
    Setup::new(vec![(1_000, 0); 3], default_options())
}

pub(super) fn played(seed: u64, steps: Steps) -> Played {
    played_on(seed, setup(), steps)
}

pub(super) fn played_on(seed: u64, setup: Setup, steps: Steps) -> Played {
    played_with(seed, setup, |stage, is_set| {
        stage.world.set_tick_ms(5);
        stage.pass(1_000)?;
        let nodes = roles(stage)?;
        steps(stage, nodes.into())?;
        *is_set = true;
        stage.heal()?;
        expect(stage, 5_000, "no node knows a problem", |stage| {
            ALL.iter().all(|id| health(stage, *id).problems.is_empty())
        })?;
        stage.keys.insert("last".to_owned());
        stage.finish()
    })
}

pub(super) fn set(stage: &mut Stage, faults: &[Fault]) -> Result<(), String> {
    enforce(&mut stage.world, &Vec::from_iter(faults))
}

pub(super) fn health(stage: &Stage, id: u64) -> Health {
    let view = stage.world.view(id);
    view.map(|(_, health)| health).unwrap_or_default()
}

/// Describes each node, for the reader of a red run.
fn describe(stage: &Stage) -> String {
    let views = ALL.iter().filter_map(|id| stage.world.view(*id));
    let lines = views
        .map(|(status, health)| format!("\n  node {}: {}", status.node, sight(&status, &health)));
    lines.collect()
}

/// Waits until `what` holds, and fails after `ms`.
pub(super) fn expect(
    stage: &mut Stage,
    ms: u64,
    what: &str,
    holds: impl Fn(&Stage) -> bool,
) -> Result<(), String> {
    if stage.until(ms, holds)? {
        return Ok(());
    }
    Err(format!("not within {ms} ms: {what}{}", describe(stage)))
}

/// Fails unless `what` holds, and the leader stays, for all of `ms`.
pub(super) fn hold(
    stage: &mut Stage,
    ms: u64,
    what: &str,
    holds: impl Fn(&Stage) -> bool,
) -> Result<(), String> {
    let leaders = stage.leaders;
    if stage.until(ms, |stage| stage.leaders != leaders || !holds(stage))? {
        return Err(format!(
            "not for {ms} ms under one leader: {what}{}",
            describe(stage)
        ));
    }
    Ok(())
}

pub(super) fn expect_write(stage: &mut Stage, ms: u64) -> Result<(), String> {
    stage.observers.start(100);
    expect(stage, ms, "a write is acknowledged", |stage| {
        stage.observers.last_acknowledged_ms().is_some()
    })
}

pub(super) fn expect_leader(stage: &mut Stage, ms: u64, id: u64) -> Result<(), String> {
    let what = format!("node {id} leads");
    expect(stage, ms, &what, |stage| stage.leader() == Some(id))
}
