//! Scenarios with nodes that answer but make no progress. Each scenario checks the choice of the leader and the
//! reports of the nodes. The cluster has three voters and the default times.

use std::time::Duration;

use quorate_raft::Cause;
use quorate_raft::sim::{Ask, Said, Setup, Speed};

use super::Played;
use super::faults::{Fault, Link};
use super::observers::{Probes, large_put};
use super::stage::Stage;
use super::steps::{
    ALL, expect, expect_leader, expect_write, health, hold, played, played_on, set, setup,
};

/// Returns the node and the cause because of which node `id` serves no writes.
fn obstacle(stage: &Stage, id: u64) -> Option<(u64, Cause)> {
    health(stage, id).obstacle.map(|of| (of.node, of.cause))
}

fn transfer(stage: &mut Stage, from: u64, to: u64) -> Result<Option<Said>, String> {
    let slot = stage
        .world
        .ask(from, Ask::HandOver(Some(to)), Duration::from_secs(2));
    stage.pass(2_100)?;
    Ok(slot.and_then(|slot| slot.take()))
}

pub(super) fn lossy_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
        set(
            stage,
            &[Fault::around(leader, &ALL, Link::LosesLargePackets)],
        )?;
        stage.observers.start(100);
        let is_named =
            |stage: &Stage| obstacle(stage, leader) == Some((leader, Cause::CommitStalls));
        expect(stage, 2_500, "the leader finds its stall", is_named)?;
        hold(
            stage,
            300,
            "it names the stall after it has resigned",
            is_named,
        )?;
        let slot = stage
            .world
            .ask(leader, large_put("late"), Duration::from_secs(1));
        stage.pass(20)?;
        if !matches!(
            slot.and_then(|slot| slot.take()),
            Some(Said::NotDone { .. })
        ) {
            return Err("a leader that has resigned accepts a write".to_owned());
        }
        // The others wait for the lease, but for no election timeout.
        expect_write(stage, 850)?;
        hold(stage, 10_000, "the old leader follows", |stage| {
            !stage.world.leads(leader)
        })
    })
}

pub(super) fn no_better_voter(seed: u64) -> Played {
    played(seed, |stage, [leader, second, third]| {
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
    played(seed, |stage, [leader, _, third]| {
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
    played(seed, |stage, [leader, ..]| {
        set(stage, &[Fault::Log(vec![leader], Speed::Hangs)])?;
        expect(stage, 3_500, "another node leads", |stage| {
            stage.leader().is_some_and(|new| new != leader)
                && obstacle(stage, leader) == Some((leader, Cause::DiskHangs))
        })?;
        expect_write(stage, 500)
    })
}

pub(super) fn hung_successor(seed: u64) -> Played {
    played(seed, |stage, [leader, second, _]| {
        set(stage, &[Fault::State(second, Speed::Hangs)])?;
        match transfer(stage, leader, second)? {
            Some(Said::Arranged) => expect_write(stage, 500),
            other => Err(format!("the transfer ends with {other:?}")),
        }
    })
}

pub(super) fn slow_disks(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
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
    played(seed, |stage, [leader, second, third]| {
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

pub(super) fn failed_trial(seed: u64) -> Played {
    played(seed, |stage, [leader, second, third]| {
        // Both faults begin together, so only a trial can find the closed port before the election.
        set(stage, &[Fault::Kill(leader), Fault::ClosedPort(third)])?;
        expect(stage, 2_000, "the cluster has a leader again", |stage| {
            stage.leader().is_some()
        })?;
        expect_leader(stage, 0, second)
    })
}

pub(super) fn preferred_voter(seed: u64) -> Played {
    let setup = Setup {
        priorities: vec![0, 1],
        ..setup()
    };
    played_on(seed, setup, |stage, _| {
        expect_leader(stage, 11_000, 2)?;
        stage.pass(500)?;
        transfer(stage, 2, 1)?;
        hold(stage, 30_000, "priorities are suspended", |stage| {
            health(stage, 1).are_priorities_suspended
        })
    })
}

pub(super) fn resting_voter(seed: u64) -> Played {
    played(seed, |stage, [first, ..]| {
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
        hold(stage, 1_500, "the resting voter abstains", |_| true)?;
        expect_leader(stage, 2_000, first)
    })
}

pub(super) fn every_leader_fails(seed: u64) -> Played {
    played(seed, |stage, _| {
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
