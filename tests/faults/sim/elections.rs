//! Scenarios that check the earliest and the latest time of an election.

use std::time::Duration;

use quorate_raft::Options;
use quorate_raft::sim::Setup;

use super::Played;
use super::faults::{Fault, Link};
use super::scenario::{read_and_write, write};
use super::stage::{Stage, default_options};
use super::steps::{ALL, expect, expect_leader, hold, played, played_on, set, setup};

/// The last message of a leader can be this old when a fault begins.
const QUIET_MS: u64 = 170;
const LEASE_MS: u64 = 700;
/// The earliest time after a fault at which an election timeout ends.
const TIMEOUT_MS: u64 = LEASE_MS + 500 - QUIET_MS;
const VOTE_GATE_MS: u64 = 910;

fn term(stage: &Stage) -> Option<u64> {
    let views = ALL.iter().filter_map(|id| stage.world.view(*id));
    views.map(|(status, _)| status.term).max()
}

fn hold_term(stage: &mut Stage, ms: u64) -> Result<(), String> {
    let before = term(stage);
    hold(stage, ms, "no voter stands", |stage| term(stage) == before)
}

fn expect_successor(stage: &mut Stage, ms: u64, old: u64) -> Result<(), String> {
    expect(stage, ms, "another node leads", |stage| {
        stage.leader().is_some_and(|new| new != old)
    })
}

pub(super) fn dead_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, current, behind]| {
        let cut = Fault::around(leader, &[behind], Link::Rejected);
        set(stage, &[cut])?;
        write(stage, leader)?;
        let next_term = term(stage).map(|term| term + 1);
        set(stage, &[Fault::Kill(leader)])?;
        expect_leader(stage, TIMEOUT_MS, current)?;
        expect(stage, 0, "one term suffices", |stage| {
            term(stage) == next_term
        })
    })
}

pub(super) fn rejecting_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, second, third]| {
        set(stage, &[Fault::around(leader, &ALL, Link::Rejected)])?;
        read_and_write(stage, leader, [second, third]);
        hold_term(stage, LEASE_MS - QUIET_MS)?;
        expect_successor(stage, TIMEOUT_MS + QUIET_MS - LEASE_MS, leader)?;
        stage.pass(LEASE_MS)
    })
}

pub(super) fn rejected_voter(seed: u64) -> Played {
    played(seed, |stage, [leader, second, _]| {
        set(stage, &[Fault::around(leader, &[second], Link::Rejected)])?;
        hold_term(stage, 5_000)
    })
}

pub(super) fn silent_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, ..]| {
        set(stage, &[Fault::around(leader, &ALL, Link::Cut)])?;
        hold_term(stage, TIMEOUT_MS)?;
        expect_successor(stage, 1_000, leader)
    })
}

pub(super) fn deaf_leader(seed: u64) -> Played {
    played(seed, |stage, [leader, second, third]| {
        let ways = vec![(second, leader), (third, leader)];
        set(stage, &[Fault::Links(ways, Link::Cut)])?;
        stage.pass(LEASE_MS + QUIET_MS)?;
        expect(
            stage,
            0,
            "the leases of the followers have ended",
            |stage| {
                let views = [second, third].map(|id| stage.world.view(id));
                let mut ages = views.into_iter().map(|view| view?.0.last_contact);
                ages.all(|age| age > Some(Duration::from_millis(LEASE_MS)))
            },
        )?;
        expect_successor(stage, 1_000, leader)
    })
}

pub(super) fn restarted_voter(seed: u64) -> Played {
    played(seed, |stage, [leader, restarted, _]| {
        set(stage, &[leader, restarted].map(Fault::Kill))?;
        stage.pass(2_000)?;
        set(stage, &[Fault::Kill(leader)])?;
        hold_term(stage, VOTE_GATE_MS - 50)?;
        expect_successor(stage, 2_000, leader)
    })
}

pub(super) fn shorter_lease(seed: u64) -> Played {
    const LONG_LEASE_MS: u64 = 8_000;
    let options = Options {
        election_max: Duration::from_millis(LONG_LEASE_MS),
        ..default_options()
    };
    let setup = Setup { options, ..setup() };
    played_on(seed, setup, |stage, [leader, second, third]| {
        write(stage, leader)?;
        set(stage, &[second, third].map(Fault::Kill))?;
        stage.world.set_options(default_options());
        set(stage, &[Fault::around(leader, &ALL, Link::Cut)])?;
        // The checkers find a stale read if the voters elect while the old leader relies on their promises.
        read_and_write(stage, leader, [second, third]);
        expect_successor(stage, 2 * LONG_LEASE_MS, leader)?;
        stage.pass(LEASE_MS)
    })
}
