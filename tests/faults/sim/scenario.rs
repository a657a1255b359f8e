//! Fixed sequences of faults, whose timing is drawn from the seed.

use quorate_checkers::history::{Call, Level};
use quorate_raft::Options;
use quorate_raft::sim::{Ask, Setup};
use quorate_test_support::random::Random;

use crate::Played;
use crate::clients::{Client, Planned};
use crate::stage::{Stage, options};

/// One voter loses contact with the leader and asks for votes. Then the leader is isolated, and the
/// voter that refused its vote restarts within the lease. The old leader must not serve a stale
/// read.
pub(super) fn bridge_restart(seed: u64) -> Played {
    played(seed, |stage, is_set| {
        let (leader, wants, restarts) = bridge(stage)?;
        let still_leads = stage.world.leads(leader);
        let lease_ms = lease_ms();
        read_and_write(stage, leader, [wants, restarts]);
        stage.install("partition", &[leader]);
        stage.set_partitioned(leader, restarts, true);
        stage.install("kill", &[restarts]);
        stage.world.kill(restarts);
        let back_ms = stage.random.between(1, 100);
        stage.pass(back_ms)?;
        stage.world.start(restarts)?;
        *is_set = still_leads;
        let is_long = stage.random.percent(25);
        stage.pass(lease_ms * if is_long { 225 } else { 90 } / 100)?;
        stage.heal()?;
        stage.finish()
    })
}

/// Like [`bridge_restart`], but the responses of the second voter are delayed, and only its
/// incoming direction is blocked. The leader must not extend its lease from their arrival. Its
/// clock is as slow as allowed, and the others are fast. Heartbeats are as rare as possible,
/// because a leader waits for a response only until the next one.
pub(super) fn late_answers(seed: u64) -> Played {
    const SLOW: u64 = 1;
    let clocks = vec![(900, 0), (1_080, 0), (1_080, 0)];
    let options = Options {
        heartbeat: options().election_max.mul_f64(0.58),
        election_min: options().election_max.mul_f64(0.99),
        ..options()
    };
    played_with(seed, Setup::new(clocks, options), |stage, is_set| {
        let (leader, wants, late) = bridge(stage)?;
        let lease_ms = lease_ms();
        stage.install("slow", &[leader]);
        let late_us = stage.random.between(lease_ms * 440, lease_ms * 475);
        stage
            .world
            .set_latency(late, leader, (late_us, late_us + 1_000));
        // The time of the partition decides which messages are in flight.
        let settled_ms = lease_ms + stage.random.below(lease_ms);
        stage.pass(settled_ms)?;
        *is_set = leader == SLOW && stage.world.leads(leader);
        stage.install("partition", &[leader]);
        stage.world.set_cut(leader, late, true);
        // Earlier clients may be waiting for a majority, so new ones keep arriving.
        for comes_ms in (0..lease_ms * 3 / 2).step_by(50) {
            stage.clients.iter_mut().for_each(Client::stop);
            let reader = lease_reader(stage, leader);
            stage.clients.push(reader);
            // No other node can lead earlier.
            if comes_ms >= lease_ms / 2 {
                let writer = Client::new(stage, Some(wants), true).only(KEY, Level::Leader);
                stage.clients.push(writer);
            }
            stage.pass(50)?;
        }
        stage.heal()?;
        stage.finish()
    })
}

/// Separates one voter from the leader until it asks for votes. Returns the leader, that voter and
/// the third node.
fn bridge(stage: &mut Stage) -> Result<(u64, u64, u64), String> {
    let lease_ms = lease_ms();
    let leader = leader(stage)?;
    let mut others: Vec<u64> = stage.world.ids();
    others.retain(|id| *id != leader);
    if stage.random.percent(50) {
        others.reverse();
    }
    let (wants, keeps) = (others[0], others[1]);
    write(stage, leader)?;
    stage.pass(200)?;
    stage.install("bridge", &[leader, wants]);
    stage.set_partitioned(leader, wants, true);
    // After a lease without messages, the voter asks for votes at intervals. The wait ends at a
    // random moment of one.
    let wait_ms = 2 * lease_ms + stage.random.below(lease_ms * 3 / 4);
    stage.pass(wait_ms)?;
    Ok((leader, wants, keeps))
}

// Steps that scenarios share.

/// The key of all clients in a scenario.
pub(super) const KEY: &str = "p";

/// Steps on a cluster, which note whether they came in time.
type Perform = fn(&mut Stage, &mut bool) -> Result<(), String>;

/// Plays the steps on three nodes with correct clocks.
pub(super) fn played(seed: u64, perform: Perform) -> Played {
    played_with(seed, Setup::new(vec![(1_000, 0); 3], options()), perform)
}

/// Plays the steps on other nodes.
pub(super) fn played_with(
    seed: u64,
    setup: Setup,
    perform: impl FnOnce(&mut Stage, &mut bool) -> Result<(), String>,
) -> Played {
    let mut stage = match Stage::new(seed, Random::new(seed), setup) {
        Ok(stage) => stage,
        Err(why) => return Played::nothing(why),
    };
    let mut is_set = false;
    let outcome = perform(&mut stage, &mut is_set);
    stage.played(outcome, is_set)
}

/// The length of a lease.
pub(super) fn lease_ms() -> u64 {
    u64::try_from(options().election_max.as_millis()).expect("small")
}

/// The node that leads, once there is one.
pub(super) fn leader(stage: &mut Stage) -> Result<u64, String> {
    let leads = |stage: &Stage| {
        let mut ids = stage.world.ids().into_iter();
        ids.find(|id| stage.world.leads(*id))
    };
    stage.until(5_000, |stage| leads(stage).is_some())?;
    leads(stage).ok_or_else(|| "nobody leads".to_owned())
}

/// The leader, and the other two nodes in a random order.
pub(super) fn roles(stage: &mut Stage) -> Result<(u64, u64, u64), String> {
    let leader = leader(stage)?;
    let mut others = stage.world.ids();
    others.retain(|id| *id != leader);
    if stage.random.percent(50) {
        others.reverse();
    }
    Ok((leader, others[0], others[1]))
}

/// Clients that read from the old leader by its lease, and others that write to possible next leaders.
pub(super) fn read_and_write(stage: &mut Stage, leader: u64, others: [u64; 2]) {
    for _ in 0..2 {
        let reader = lease_reader(stage, leader);
        stage.clients.push(reader);
    }
    for id in others {
        let writer = Client::new(stage, Some(id), true).only(KEY, Level::Leader);
        stage.clients.push(writer);
    }
}

pub(super) fn lease_reader(stage: &mut Stage, leader: u64) -> Client {
    let reader = Client::new(stage, Some(leader), true).reading();
    reader.only(KEY, Level::Lease)
}

/// Writes once. It retries a few times, because a response may be lost.
pub(super) fn write(stage: &mut Stage, node: u64) -> Result<(), String> {
    for _ in 0..5 {
        if attempt(stage, node)? {
            return Ok(());
        }
    }
    Err("no first write was answered".to_owned())
}

/// Whether a write was answered.
pub(super) fn attempt(stage: &mut Stage, node: u64) -> Result<bool, String> {
    let value = stage.next_value;
    stage.next_value += 1;
    let mut client = Client::new(stage, Some(node), false);
    client.begin(stage, Planned::new(KEY, Call::Write(value), None));
    ended(stage, &mut client)
}

/// Whether the operation of a client that does not work by itself was answered.
pub(super) fn ended(stage: &mut Stage, client: &mut Client) -> Result<bool, String> {
    while !client.is_idle() {
        stage.tick()?;
        client.look(stage);
    }
    Ok(client.was_answered())
}

/// The leader hands its leadership over and at that moment stops hearing the others, so it does not learn of the new leader.
pub(super) fn deaf_transfer(seed: u64) -> Played {
    played(seed, |stage, is_set| {
        let (leader, other, third) = roles(stage)?;
        write(stage, leader)?;
        stage.pass(100)?;
        let patience = options().election_max * 2;
        drop(stage.world.ask(leader, Ask::HandOver(None), patience));
        let hears_ms = stage.random.between(1, 12);
        stage.pass(hears_ms)?;
        *is_set = stage.world.leads(leader);
        stage.install("one-way", &[other, third]);
        stage.world.set_cut(other, leader, true);
        stage.world.set_cut(third, leader, true);
        read_and_write(stage, leader, [other, third]);
        stage.pass(lease_ms())?;
        stage.heal()?;
        stage.finish()
    })
}

// A scenario in which wall clocks are wrong.

/// Longer than an idempotency key is kept.
const AHEAD_MS: i64 = 25 * 3_600_000;

/// Clocks of a minority are wrong, and their nodes stop or are cut off. Seconds later other clocks are wrong by the same amount.
/// Fewer clocks than a majority are wrong at any time, so a write that is sent again must not be executed again.
pub(super) fn clocks_in_turn(seed: u64) -> Played {
    let nodes = if seed.is_multiple_of(2) { 5 } else { 3 };
    let setup = Setup::new(vec![(1_000, 0); nodes], options());
    played_with(seed, setup, |stage, is_set| {
        let leader = leader(stage)?;
        let ids = stage.world.ids();
        let minority = ids.len() / 2;
        let mut others: Vec<u64> = ids.iter().copied().filter(|id| *id != leader).collect();
        if stage.random.percent(50) {
            others.reverse();
        }
        let first = others.split_off(minority);
        others.truncate(minority - 1);
        let second: Vec<u64> = others.into_iter().chain([leader]).collect();

        let (value, mut client) = (stage.next_value, Client::new(stage, Some(leader), false));
        stage.next_value += 1;
        let planned = Planned::new(KEY, Call::Write(value), None);
        client.begin(stage, planned.clone());
        let is_answered = ended(stage, &mut client)?;

        stage.install("jumps", &first);
        set_ahead(stage, &first, AHEAD_MS);
        let wrong_ms = stage.random.between(100, 2_000);
        stage.pass(wrong_ms)?;
        let is_killed = stage.random.percent(50);
        stage.install(if is_killed { "kill" } else { "partition" }, &first);
        for id in &first {
            if is_killed {
                stage.world.kill(*id);
                continue;
            }
            for other in ids.iter().filter(|other| *other != id) {
                stage.set_partitioned(*id, *other, true);
            }
        }
        set_ahead(stage, &first, 0);
        let right_ms = stage.random.below(5_000);
        stage.pass(right_ms)?;

        stage.install("jumps", &second);
        set_ahead(stage, &second, AHEAD_MS);
        for _ in 0..3 {
            write(stage, leader)?;
        }
        *is_set = is_answered && stage.world.leads(leader);
        if is_answered {
            client.repeat(stage, planned);
            ended(stage, &mut client)?;
        }
        set_ahead(stage, &second, 0);
        stage.heal()?;
        stage.finish()
    })
}

fn set_ahead(stage: &Stage, nodes: &[u64], ahead_ms: i64) {
    for id in nodes {
        stage.world.set_ahead(*id, ahead_ms);
    }
}
