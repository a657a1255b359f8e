//! Scenarios with three voters that have the default times, and are as far apart as those allow.

use std::time::Duration;

use quorate_raft::sim::{Ask, Said};

use super::Played;
use super::climate::ROUND_TRIP_MAX_MS;
use super::faults::{Fault, Link};
use super::scenario::read_and_write;
use super::stage::Stage;
use super::steps::{ALL, expect, expect_write, health, hold, played, set};

fn far() -> Fault {
    let latency_ms = ROUND_TRIP_MAX_MS / 2;
    Fault::among(&ALL, Link::Distant(latency_ms, latency_ms))
}

pub(super) fn idle_and_distant(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
        set(stage, &[far()])?;
        hold(stage, 3_000, "the leader stays", |_| true)?;
        hold(stage, 15_000, "the lease never lapses", |stage| {
            health(stage, leader).spare_voters == Some(1)
                && health(stage, leader).problems.is_empty()
        })
    })
}

pub(super) fn distant_transfer(seed: u64) -> Played {
    played(seed, |stage, [leader, second, _]| {
        set(stage, &[far()])?;
        stage.observers.start(50);
        stage.pass(3_000)?;
        let patience = Duration::from_secs(5);
        let slot = stage
            .world
            .ask(leader, Ask::HandOver(Some(second)), patience);
        stage.pass(5_100)?;
        match slot.and_then(|slot| slot.take()) {
            Some(Said::Arranged) => expect_write(stage, 1_000),
            other => Err(format!("the transfer ends with {other:?}")),
        }
    })
}

pub(super) fn distant_closed_port(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
        set(stage, &[far(), Fault::ClosedPort(leader)])?;
        expect_write(stage, 8_000)
    })
}

pub(super) fn distant_old_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, second, third]| {
        // With the shorter round trip the leader serves lease reads all the time, and with the longer one only now and then.
        let latency_ms = *stage.random.pick(&[50, 150]);
        let distance = Fault::among(&ALL, Link::Distant(latency_ms, latency_ms));
        set(stage, std::slice::from_ref(&distance))?;
        read_and_write(stage, leader, [second, third]);
        stage.pass(2_000)?;
        set(stage, &[distance, Fault::around(leader, &ALL, Link::Cut)])?;
        expect(stage, 4_000, "another node leads", |stage: &Stage| {
            stage.leader().is_some_and(|new| new != leader)
        })?;
        stage.pass(1_500)
    })
}

pub(super) fn slow_handshakes(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
        stage.pass(20_000)?;
        // The voters have been idle for long, and a new connection would now take longer than the whole failover.
        let slow = Fault::among(&ALL, Link::SlowHandshake(60_000));
        set(stage, &[slow, Fault::Kill(leader)])?;
        expect_write(stage, 1_500)
    })
}
