//! A random run: clients work under the faults of a seed, and the healed cluster must then make
//! progress.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use quorate_checkers::history::applied::NodeLog;
use quorate_checkers::history::{Happening, History};
use quorate_checkers::run::{Evidence, FinalState, Plan};
use quorate_raft::sim::{Ask, Setup, Speed};
use quorate_test_support::random::Random;

use super::Played;
use super::clients::Client;
use super::faults::{Fault, Link, target};
use super::laggard::Laggard;
use super::nemesis::Nemesis;
use super::stage::{Stage, options};

/// How long faults come and go, in simulated milliseconds.
const FAULTS_MS: u64 = 8_000;
/// How long clients work before.
const CALM_MS: u64 = 300;

/// Plays a seed.
pub(crate) fn play(seed: u64) -> Played {
    let mut random = Random::new(seed);
    let count = *random.pick(&[3_u64, 3, 3, 5]);
    let is_skewed = random.percent(50);
    let clocks = (0..count).map(|_| match is_skewed {
        // The clocks drift apart by no more than lease reads tolerate.
        true => (
            random.between(900, 1081),
            i64::try_from(random.below(8_000)).expect("small") - 4_000,
        ),
        false => (1_000, 0),
    });
    let mut setup = Setup::new(clocks.collect(), options());
    // Crashes then meet the sync mark in all its states.
    setup.log.mark_sync = Duration::from_millis(50);
    let laggard = Laggard::draw(seed, &mut setup);
    let mut stage = match Stage::new(seed, random, setup) {
        Ok(stage) => stage,
        Err(why) => return Played::nothing(why),
    };
    let outcome = perform(&mut stage, laggard);
    stage.played(outcome, true)
}

fn perform(stage: &mut Stage, laggard: Option<Laggard>) -> Result<(), String> {
    let ids = stage.world.ids();
    for id in &ids {
        let reader = Client::new(stage, Some(*id), true).reading();
        let writer = Client::new(stage, None, true);
        let settled = Client::new(stage, Some(*id), true);
        stage.clients.extend([reader, writer, settled]);
    }
    stage.pass(CALM_MS)?;
    stage.say(&Happening::Phase("faults".to_owned()));
    let mut nemesis = Nemesis::new(stage, 25)?;
    if let Some(laggard) = laggard {
        laggard.slow_down(stage, &mut nemesis)?;
    }
    let until = stage.now_ms() + FAULTS_MS;
    while stage.now_ms() < until {
        nemesis.look(stage, draw)?;
        stage.tick()?;
    }
    nemesis.end(stage)?;
    stage.heal()?;
    stage.finish()
}

/// Draws a fault and its duration. Instantaneous faults take effect here.
fn draw(stage: &mut Stage, _in_force: usize) -> Option<(Fault, u64)> {
    let ids = stage.world.ids();
    let (target, other) = target(stage, &ids);
    let lasts_ms = stage.random.between(50, 3_000);
    let fault = match stage.random.below(100) {
        0..22 => return Some((Fault::Kill(target), down_ms(stage))),
        22..34 => return Some((Fault::Power(vec![target]), down_ms(stage))),
        34..42 => return Some((Fault::Power(ids), down_ms(stage))),
        42..54 => Fault::around(target, &ids, Link::Cut),
        54..66 => Fault::around(target, &[other], Link::Cut),
        66..76 => Fault::Links(vec![(target, other)], Link::Cut),
        76..80 => Fault::around(target, &ids, Link::Late(400)),
        80..82 => Fault::Pauses(vec![target], 2_000),
        82..88 => Fault::Log(vec![target], Speed::Slow(20, 700)),
        88..94 => {
            stage.world.reset(target, other);
            return None;
        }
        _ => {
            let patience = options().election_max * 2;
            drop(
                stage
                    .world
                    .ask(stage.leader()?, Ask::HandOver(None), patience),
            );
            return None;
        }
    };
    Some((fault, lasts_ms))
}

/// How long a node is down: not at all, within the lease, or beyond it.
fn down_ms(stage: &mut Stage) -> u64 {
    let (low, high) = *stage
        .random
        .pick(&[(1, 5), (5, 60), (60, 900), (900, 2_500)]);
    stage.random.between(low, high)
}

/// The files of a run directory, before they are written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Files {
    /// `plan.json`
    pub(crate) plan: Plan,
    /// `history.jsonl`
    pub(crate) history: String,
    /// `logs/nN.applied.jsonl`
    pub(crate) logs: BTreeMap<u64, String>,
    /// `final.json`
    pub(crate) finals: Vec<FinalState>,
    /// `logs/nN.log`
    pub(crate) output: BTreeMap<String, String>,
    /// `sights.txt`: what the observers have seen
    pub(crate) sights: String,
}

impl Files {
    /// As the checkers see them.
    pub(crate) fn evidence(&self) -> Evidence {
        let log = |(node, text): (&u64, &String)| NodeLog::parse(*node, "applied", text);
        Evidence {
            plan: self.plan.clone(),
            history: History::parse("history", &self.history)
                .expect("the simulation keeps the format"),
            logs: self
                .logs
                .iter()
                .map(log)
                .collect::<Result<_, _>>()
                .expect("the format of applied logs too"),
            finals: self.finals.clone(),
            damage: Vec::new(),
            output: self.output.clone(),
        }
    }

    /// Leaves a run directory.
    pub(crate) fn write(&self, dir: &Path) -> anyhow::Result<()> {
        let logs = dir.join("logs");
        fs::create_dir_all(&logs).with_context(|| logs.display().to_string())?;
        let write = |path: &str, text: &str| {
            let path = dir.join(path);
            fs::write(&path, text).with_context(|| path.display().to_string())
        };
        write(
            "plan.json",
            &(serde_json::to_string_pretty(&self.plan)? + "\n"),
        )?;
        write(
            "final.json",
            &(serde_json::to_string_pretty(&self.finals)? + "\n"),
        )?;
        write("history.jsonl", &self.history)?;
        write("sights.txt", &self.sights)?;
        for (node, text) in &self.logs {
            write(&format!("logs/n{node}.applied.jsonl"), text)?;
        }
        for (name, text) in &self.output {
            write(&format!("logs/{name}"), text)?;
        }
        Ok(())
    }
}
