//! Scenarios with nodes that answer but make no progress. Each scenario checks the choice of the leader and the
//! reports of the nodes. The cluster has three voters and the default times.

use std::time::Duration;

use quorate_raft::sim::{Ask, Said, Setup, Speed};
use quorate_raft::{Cause, Health};

use super::Played;
use super::faults::{Fault, Link, enforce};
use super::observers::Probes;
use super::scenario::{played_with, roles};
use super::stage::{Stage, default_options};

const ALL: [u64; 3] = [1, 2, 3];

/// Steps that get the leader and the two followers.
type Steps = fn(&mut Stage, [u64; 3]) -> Result<(), String>;

fn played(seed: u64, priorities: Vec<u64>, steps: Steps) -> Played {
    let setup = Setup {
        priorities,
        ..Setup::new(vec![(1_000, 0); 3], default_options())
    };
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

fn set(stage: &mut Stage, faults: &[Fault]) -> Result<(), String> {
    enforce(&mut stage.world, &Vec::from_iter(faults))
}

fn health(stage: &Stage, id: u64) -> Health {
    let view = stage.world.view(id);
    view.map(|(_, health)| health).unwrap_or_default()
}

/// Returns the node and the cause because of which node `id` serves no writes.
fn obstacle(stage: &Stage, id: u64) -> Option<(u64, Cause)> {
    health(stage, id).obstacle.map(|of| (of.node, of.cause))
}

/// Waits until `what` holds, and fails after `ms`.
fn expect(
    stage: &mut Stage,
    ms: u64,
    what: &str,
    holds: impl Fn(&Stage) -> bool,
) -> Result<(), String> {
    if stage.until(ms, holds)? {
        return Ok(());
    }
    Err(format!("not within {ms} ms: {what}"))
}

/// Fails unless `what` holds, and the leader stays, for all of `ms`.
fn hold(
    stage: &mut Stage,
    ms: u64,
    what: &str,
    holds: impl Fn(&Stage) -> bool,
) -> Result<(), String> {
    let leaders = stage.leaders;
    if stage.until(ms, |stage| stage.leaders != leaders || !holds(stage))? {
        return Err(format!("not for {ms} ms under one leader: {what}"));
    }
    Ok(())
}

fn expect_write(stage: &mut Stage, ms: u64) -> Result<(), String> {
    stage.observers.start(100);
    expect(stage, ms, "a write is acknowledged", |stage| {
        stage.observers.last_acknowledged_ms().is_some()
    })
}

fn expect_leader(stage: &mut Stage, ms: u64, id: u64) -> Result<(), String> {
    let what = format!("node {id} leads");
    expect(stage, ms, &what, |stage| stage.leader() == Some(id))
}

fn transfer(stage: &mut Stage, from: u64, to: u64) -> Result<Option<Said>, String> {
    let slot = stage
        .world
        .ask(from, Ask::HandOver(Some(to)), Duration::from_secs(2));
    stage.pass(2_100)?;
    Ok(slot.and_then(|slot| slot.take()))
}

pub(super) fn lossy_leader(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, ..]| {
        set(
            stage,
            &[Fault::around(leader, &ALL, Link::LosesLargePackets)],
        )?;
        expect_write(stage, 4_000)?;
        hold(stage, 10_000, "the old leader follows", |stage| {
            !stage.world.leads(leader)
        })
    })
}

pub(super) fn no_better_voter(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, second, third]| {
        let lossy = Fault::around(leader, &ALL, Link::LosesLargePackets);
        set(stage, &[Fault::Kill(third), lossy])?;
        stage.observers.start(100);
        let is_named = move |stage: &Stage| {
            [leader, second].map(|id| obstacle(stage, id))
                == [Some((leader, Cause::CommitStalls)); 2]
        };
        expect(stage, 3_500, "both nodes name the leader", is_named)?;
        hold(stage, 10_000, "both nodes name the leader", is_named)
    })
}

pub(super) fn lossy_follower(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, _, third]| {
        set(
            stage,
            &[Fault::around(third, &ALL, Link::LosesLargePackets)],
        )?;
        stage.observers.start(100);
        expect(
            stage,
            3_500,
            "the follower is named, and no spare",
            |stage| {
                let unshared = health(stage, third).unshared_obstacle;
                unshared.is_some_and(|of| of.cause == Cause::ReplicationStalls)
                    && health(stage, leader).spare_voters == Some(0)
            },
        )?;
        match transfer(stage, leader, third)? {
            Some(Said::NotDone { why, .. }) if why.contains("acknowledges no log entries") => {
                Ok(())
            }
            other => Err(format!("a transfer to that follower ends with {other:?}")),
        }
    })
}

pub(super) fn idle_hung_disk(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, ..]| {
        set(stage, &[Fault::Log(vec![leader], Speed::Hangs)])?;
        expect(stage, 3_500, "another node leads", |stage| {
            stage.leader().is_some_and(|new| new != leader)
                && obstacle(stage, leader) == Some((leader, Cause::DiskHangs))
        })?;
        expect_write(stage, 500)
    })
}

pub(super) fn slow_disks(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, ..]| {
        set(stage, &[Fault::Log(ALL.into(), Speed::Slow(1_150, 1_250))])?;
        stage.observers.start(400);
        // A follower can notice its own disk before it has the report about that of the leader.
        hold(stage, 3_000, "the leader stays", |_| true)?;
        hold(stage, 15_000, "a balancer has all nodes", |stage| {
            let views = ALL.iter().filter_map(|id| stage.world.view(*id));
            let used = views.filter(|(status, health)| Probes::of(status, health).is_in_balancer);
            used.count() == ALL.len()
        })?;
        expect_write(stage, 8_000)?;
        set(stage, &[Fault::Log(ALL.into(), Speed::Hangs)])?;
        hold(stage, 8_000, "a balancer has the leader", |stage| {
            health(stage, leader).unshared_obstacle.is_none()
        })
    })
}

pub(super) fn closed_ports(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [leader, second, third]| {
        set(stage, &ALL.map(Fault::ClosedPort))?;
        expect(stage, 4_000, "the leader knows", |stage| {
            let mut problems = health(stage, leader).problems.into_iter();
            obstacle(stage, second) == Some((second, Cause::ForwardingFails))
                && problems.any(|of| (of.node, of.cause) == (leader, Cause::Unreachable))
        })?;
        hold(stage, 5_000, "the leader serves its own clients", |stage| {
            obstacle(stage, leader).is_none()
        })?;
        set(stage, &[leader, third].map(Fault::ClosedPort))?;
        expect_leader(stage, 1_000, second)
    })
}

pub(super) fn preferred_voter(seed: u64) -> Played {
    played(seed, vec![0, 1], |stage, _| {
        expect_leader(stage, 11_000, 2)?;
        stage.pass(500)?;
        transfer(stage, 2, 1)?;
        hold(stage, 30_000, "priorities are suspended", |stage| {
            health(stage, 1).are_priorities_suspended
        })
    })
}

pub(super) fn resting_voter(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, [first, ..]| {
        set(stage, &[Fault::Log(vec![first], Speed::Hangs)])?;
        expect(stage, 3_500, "another node leads", |stage| {
            stage.leader().is_some_and(|new| new != first)
        })?;
        let second = stage.leader().ok_or("the cluster has no leader")?;
        let third = ALL.iter().sum::<u64>() - first - second;
        // Only the resting voter gets the last write, so no other can win.
        set(stage, &[Fault::around(second, &[third], Link::Cut)])?;
        expect_write(stage, 1_000)?;
        set(stage, &[Fault::Kill(second)])?;
        hold(stage, 1_800, "the resting voter abstains", |_| true)?;
        expect_leader(stage, 2_000, first)
    })
}

pub(super) fn every_leader_fails(seed: u64) -> Played {
    played(seed, Vec::new(), |stage, _| {
        let (leaders, end_ms) = (stage.leaders, stage.now_ms() + 60_000);
        stage.observers.start(400);
        while stage.now_ms() < end_ms {
            let burdened = Vec::from_iter(stage.leader());
            set(stage, &[Fault::Log(burdened, Speed::Slow(3_000, 3_000))])?;
            stage.pass(200)?;
        }
        match stage.leaders - leaders {
            2..=9 => Ok(()),
            changes => Err(format!("stable: the leader has changed {changes} times")),
        }
    })
}
