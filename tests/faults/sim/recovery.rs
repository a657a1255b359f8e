//! A run that checks progress. After random faults, only a majority of the voters is healed, and the
//! other faults stay. In half of the runs, even that majority lives on a [bad network](super::climate). [`Promises`] then watches the cluster until a minute after its first write.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_checkers::history::Happening;
use quorate_raft::sim::{Ask, SNAPSHOT_BYTES, Setup, Speed, World};
use quorate_raft::{MemberChange, Options, SnapshotOptions};
use quorate_test_support::random::Random;

use super::Played;
use super::clients::Client;
use super::extremes::FAILOVER_MS;
use super::faults::{Fault, Link, target};
use super::nemesis::Nemesis;
use super::promises::{Promises, SNAPSHOT_SECONDS};
use super::stage::{Stage, default_options};

/// How long faults come and go.
const FAULTS_MS: u64 = 8_000;
/// The members stay the same at the end of that time, so that the voters are known when a majority is chosen.
const CHANGES_MS: u64 = 6_000;
const FAULTS_AT_ONCE: usize = 3;
/// How long the cluster is watched after its first write.
const WATCHED_MS: u64 = 60_000;
/// After this part of that time, an operator tries to change the members.
const OPERATOR_MS: u64 = 10_000;
/// The time in which the observers write once through each member.
const ROUND_MS: u64 = 2_000;
/// The longest pause of a process that is not healthy.
const LONG_PAUSE_MS: u64 = 2_000;
/// The slowest disk that counts as working.
const TOLERABLE: Speed = Speed::Slow(260, 300);

/// Creates a fault of the first node. It gets a second node, and all nodes.
type Kind = fn(u64, u64, &[u64]) -> Fault;

const KINDS: [Kind; 21] = [
    |id, _, _| Fault::Kill(id),
    |id, _, _| Fault::Kill(id),
    |id, _, _| Fault::Power(vec![id]),
    |id, _, _| Fault::Pauses(vec![id], LONG_PAUSE_MS),
    |id, _, all| Fault::around(id, all, Link::Cut),
    |id, other, _| Fault::around(id, &[other], Link::Cut),
    |id, other, _| Fault::Links(vec![(id, other)], Link::Cut),
    |id, _, all| Fault::Links(all.iter().map(|from| (*from, id)).collect(), Link::Cut),
    |id, _, all| Fault::around(id, all, Link::Late(150)),
    |id, _, all| Fault::around(id, all, Link::Late(600)),
    |id, _, all| Fault::around(id, all, Link::Late(2_000)),
    |id, _, all| Fault::around(id, all, Link::Narrow(4_000)),
    |id, _, all| Fault::around(id, all, Link::LosesLargePackets),
    |id, other, _| Fault::around(id, &[other], Link::LosesLargePackets),
    |_, _, all| Fault::Log(all.to_vec(), TOLERABLE),
    |id, _, _| Fault::Log(vec![id], Speed::Slow(20, 700)),
    |id, _, _| Fault::Log(vec![id], Speed::Slow(1_200, 1_500)),
    |id, _, _| Fault::Log(vec![id], Speed::Hangs),
    |id, _, _| Fault::State(id, Speed::Slow(100, 800)),
    |id, _, _| Fault::State(id, Speed::Hangs),
    |id, _, _| Fault::ClosedPort(id),
];

/// Plays a seed.
pub(crate) fn play(seed: u64) -> Played {
    play_with(seed, &KINDS)
}

/// Plays a seed with only the faults of logs. Among all kinds, a leader's hanging disk rarely stays beside slow ones.
pub(crate) fn play_with_logs(seed: u64) -> Played {
    let is_of_log = |kind: &Kind| matches!(kind(1, 2, &[]), Fault::Log(..));
    play_with(seed, &Vec::from_iter(KINDS.into_iter().filter(is_of_log)))
}

fn play_with(seed: u64, kinds: &[Kind]) -> Played {
    let mut random = Random::new(seed);
    let setup = setup(&mut random);
    let mut stage = match Stage::new(seed, random, setup) {
        Ok(stage) => stage,
        Err(why) => return Played::nothing(why),
    };
    let outcome = perform(&mut stage, kinds);
    stage.played(outcome, true)
}

/// Draws three to five voters and a spare node. In half of the runs, a node that was away for a second needs a snapshot.
fn setup(random: &mut Random) -> Setup {
    let nodes = *random.pick(&[3, 3, 4, 5]) + 1;
    let mut setup = Setup {
        spares: 1,
        ..Setup::new(vec![(1_000, 0); nodes], default_options())
    };
    if random.percent(40) {
        setup.priorities = (0..nodes).map(|_| random.below(3)).collect();
    }
    if random.percent(50) {
        setup.log.segment_bytes = 16 << 10;
        setup.options = Options {
            snapshots: SnapshotOptions {
                log_bytes: 32 << 10,
                log_keep_bytes: 0,
                rate: SNAPSHOT_BYTES as u64 / SNAPSHOT_SECONDS,
                ..SnapshotOptions::default()
            },
            ..setup.options
        };
    }
    setup
}

fn perform(stage: &mut Stage, kinds: &[Kind]) -> Result<(), String> {
    stage.world.set_tick_ms(5);
    let mut nemesis = cause_faults(stage, kinds)?;
    let majority = heal_a_majority(stage, &mut nemesis)?;
    leave_damage(stage);

    stage.clients.iter_mut().for_each(Client::stop);
    stage.observers.start(100);
    let mut promises = Promises::new(stage, majority, &nemesis);
    while stage.observers.last_acknowledged_ms().is_none() {
        promises.watch(stage, 0)?;
    }

    stage.world.set_tick_ms(10);
    promises.count_leaders(stage);
    stage
        .observers
        .set_pause(ROUND_MS / stage.world.members().len() as u64);
    promises.watch(stage, OPERATOR_MS - FAILOVER_MS)?;
    // A new leader needs time to learn which of its own links fail.
    let leaders = stage.leaders;
    promises.watch(stage, FAILOVER_MS)?;
    // A node with long pauses, or with links at the limit of the lease, comes and goes. A change that is right at one moment can
    // then be wrong at the next.
    let flaps = |fault: &&Fault| {
        matches!(
            fault,
            Fault::Links(_, Link::Late(_)) | Fault::Pauses(_, LONG_PAUSE_MS)
        )
    };
    if stage.leaders == leaders && !nemesis.faults().iter().any(flaps) {
        // The change can move the leader behind a bad link. A wrong probe counts from the last write through its node, which must
        // therefore be recent.
        for id in stage.world.members() {
            stage.observers.write_through(&stage.world, id);
        }
        change_members(stage);
    }
    promises.watch(stage, FAILOVER_MS)?;
    // An unused spare node would only cost time.
    let spare = stage.world.ids().pop();
    if let Some(id) = spare.filter(|id| !stage.world.members().contains(id)) {
        stage.world.kill(id);
    }
    promises.watch(stage, WATCHED_MS - OPERATOR_MS - FAILOVER_MS)?;

    nemesis.end(stage)?;
    stage.heal()?;
    stage.finish()
}

/// Lets clients work under faults, and returns those that are in force at the end.
fn cause_faults(stage: &mut Stage, kinds: &[Kind]) -> Result<Nemesis, String> {
    let (reader, writer) = (
        Client::new(stage, None, true),
        Client::new(stage, None, true),
    );
    stage.clients.extend([reader.reading(), writer]);
    stage.observers.start(100);
    stage.pass(300)?;
    stage.say(&Happening::Phase("faults".to_owned()));
    // With only a few kinds in each run, every combination of kinds occurs often.
    let count = stage.random.between(2, 4);
    let kinds: Vec<Kind> = (0..count).map(|_| *stage.random.pick(kinds)).collect();
    let (mut nemesis, began_ms) = (Nemesis::new(stage, 50)?, stage.now_ms());
    while stage.now_ms() < began_ms + FAULTS_MS {
        nemesis.look(stage, |stage, in_force| {
            if stage.now_ms() < began_ms + CHANGES_MS && stage.random.percent(20) {
                act_as_operator(stage);
                return None;
            }
            let (id, other) = target(stage, &stage.world.members());
            let fault = stage.random.pick(&kinds)(id, other, &stage.world.ids());
            (in_force < FAULTS_AT_ONCE).then(|| (fault, stage.random.between(500, 9_000)))
        })?;
        stage.tick()?;
    }
    Ok(nemesis)
}

/// In some runs, the faults leave damage behind that no node has seen yet.
fn leave_damage(stage: &mut Stage) {
    let now_ms = stage.now_ms();
    if stage.random.percent(25) {
        for id in stage.world.ids() {
            if stage.world.damage_snapshot(id) {
                let sight = format_args!("the snapshot of node {id} is damaged");
                stage.observers.note(now_ms, sight);
            }
        }
    }
    if stage.random.percent(25) {
        let share = *stage.random.pick(&[50, 100]);
        stage.world.drop_connections(share);
        let sight = format_args!("{share} % of the connections are dead");
        stage.observers.note(now_ms, sight);
    }
}

fn act_as_operator(stage: &mut Stage) {
    if stage.random.percent(70) {
        change_members(stage);
    } else {
        ask_leader(stage, Ask::HandOver(None));
    }
}

/// Asks for a change without `force` that leaves three to five voters, or two at the end of a run.
fn change_members(stage: &mut Stage) {
    let voters = stage.world.voter_sets().pop().unwrap_or_default();
    let fewest = if stage.now_ms() < FAULTS_MS { 3 } else { 2 };
    // A leader that loses its vote hands over, which would count against the cluster.
    let mut ids = stage.world.ids();
    ids.retain(|id| Some(*id) != stage.leader());
    let (id, force) = (*stage.random.pick(&ids), false);
    let change = if !stage.world.members().contains(&id) {
        let member = World::addresses(id);
        MemberChange::Add { id, member }
    } else if !voters.contains(&id) && voters.len() < 5 {
        let lag_max = None;
        MemberChange::Promote { id, lag_max, force }
    } else if voters.len() <= fewest {
        return;
    } else if stage.random.percent(50) {
        MemberChange::Demote { id, force }
    } else {
        MemberChange::Remove { id, force }
    };
    ask_leader(stage, Ask::Change(change));
}

fn ask_leader(stage: &mut Stage, ask: Ask) {
    let now_ms = stage.now_ms();
    stage.observers.note(now_ms, format_args!("{ask:?}"));
    if let Some(leader) = stage.leader() {
        drop(stage.world.ask(leader, ask, Duration::from_millis(1_500)));
    }
}

/// Draws a majority, and lets its nodes and the links among them work. Its disks may stay tolerably slow, and
/// all its client ports but one closed.
fn heal_a_majority(stage: &mut Stage, nemesis: &mut Nemesis) -> Result<BTreeSet<u64>, String> {
    let mut majority = BTreeSet::new();
    for voters in stage.world.voter_sets() {
        let ids: Vec<u64> = voters.iter().copied().collect();
        while voters.intersection(&majority).count() * 2 <= voters.len() {
            majority.insert(*stage.random.pick(&ids));
        }
    }
    let voters = stage.world.voter_sets();
    let mut staying = majority.clone();
    staying.retain(|id| voters.iter().all(|voters| voters.contains(id)));
    let open = *stage.random.pick(&Vec::from_iter(staying));
    nemesis.heal(stage, |fault| match fault {
        Fault::Log(_, TOLERABLE) => Some(fault.clone()),
        Fault::ClosedPort(id) if *id != open => Some(fault.clone()),
        _ => fault.clone().outside(&majority),
    })?;
    let (now_ms, faults) = (stage.now_ms(), nemesis.faults());
    let sight = format_args!("HEALED {majority:?} of {voters:?}, and left {faults:?}");
    stage.observers.note(now_ms, sight);
    Ok(majority)
}
