//! The simulation: a cluster on one thread in virtual time, so that a seed determines a run
//! ([`quorate_raft::sim`]).
//!
//! A [`stage`] is a cluster with the history of its clients. A [`run`] injects random faults and heals
//! all, a [`recovery`] heals only a majority, and a [`scenario`] takes fixed steps. All produce the same evidence as a run on real processes, for
//! the same checkers. The simulation also checks the invariants of consensus at every tick, and
//! that a healed cluster makes progress in bounded time.
//!
//! | to add | touch |
//! |---|---|
//! | a fault | its variant in `faults::Fault`, and a line in `run::draw` or `recovery::KINDS` |
//! | a scenario | its function in [`scenario`], [`elections`], [`succession`] or [`distance`], its line in `catalog::ALL` |
//! | a seed that was red | its line in `regressions.txt` |

mod catalog;
mod clients;
mod climate;
mod connections;
mod distance;
mod elections;
mod extremes;
mod faults;
mod laggard;
mod nemesis;
mod observers;
mod promises;
mod recovery;
mod run;
mod scenario;
mod snapshots;
mod stage;
mod steps;
mod succession;

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use anyhow::Context as _;
use clap::Parser;
use clap::builder::PossibleValue;
use serde_json::json;

use self::extremes::Extremes;
use self::run::Files;

/// Plays seeds in the simulation. The exit code is 1 for a red run, and 2 for an error of the program itself.
#[derive(Parser, Clone, Debug)]
#[command(name = "sim", bin_name = "scripts/faults.sh sim")]
struct Options {
    /// How many seeds. With 20 or more, a lease must have served a read, and a fault must have hit a leader.
    #[arg(long, default_value_t = 50)]
    seeds: u64,
    /// The first one; only this one if --seeds is not given.
    #[arg(long)]
    seed: Option<u64>,
    /// Steps taken on purpose instead of faults drawn by chance.
    #[arg(long, value_parser = scenarios())]
    scenario: Option<String>,
    /// The seeds of `regressions.txt` instead.
    #[arg(long, conflicts_with_all = ["seeds", "seed", "scenario", "dir"])]
    regressions: bool,
    /// The seeds of each scenario with fixed steps instead.
    #[arg(long, conflicts_with_all = ["regressions", "scenario", "dir"])]
    scenarios: bool,
    /// Play so many of them a second time: they must be the same.
    #[arg(long, default_value_t = 0)]
    twice: u64,
    /// Go on after a red seed, and count them.
    #[arg(long)]
    count: bool,
    /// Seeds played side by side; as many as there are cores if not given.
    #[arg(long)]
    threads: Option<usize>,
    /// Print the log lines of the nodes, such as `info,openraft=off`.
    #[arg(long, value_name = "FILTER", requires = "seed")]
    log: Option<String>,
    /// Where a red run is left.
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Directory for `sim.json` and a red run.
    #[arg(long, value_name = "DIR", conflicts_with = "root")]
    dir: Option<PathBuf>,
}

/// The result of a seed.
struct Played {
    /// The files for the checkers.
    files: Files,
    /// The violations, the shortest first. Empty if the run is green.
    red: Vec<String>,
    extremes: Extremes,
    /// Operations that were answered.
    answered: u64,
    /// Of these, reads that a lease served.
    by_lease: u64,
    /// Faults that met a leader.
    on_leader: u64,
    /// The simulated time in milliseconds.
    simulated_ms: u64,
    /// The scenario took its steps in time. Always true for a random run.
    is_set: bool,
    /// A fingerprint of all events.
    trace: (u64, String),
}

impl Played {
    /// Returns the result of a seed whose cluster did not form.
    fn nothing(why: String) -> Played {
        Played {
            files: Files::default(),
            red: vec![why],
            extremes: Extremes::default(),
            answered: 0,
            by_lease: 0,
            on_leader: 0,
            simulated_ms: 0,
            is_set: false,
            trace: Default::default(),
        }
    }
}

/// From this number of seeds on, a missing kind of event makes the result red.
const BATCH: u64 = 20;

/// The runs that check progress, each with its name and its description.
const RECOVERIES: &[(&str, &str, Play)] = &[
    (
        "recovery",
        "after faults drawn by chance, only a majority is healed: writes must resume, the leader must settle, and the probes must be true",
        recovery::play,
    ),
    (
        "disk-recovery",
        "the same with only slow and hanging logs",
        recovery::play_with_logs,
    ),
];

fn named_plays() -> impl Iterator<Item = (&'static str, &'static str, Play)> {
    catalog::ALL.iter().chain(RECOVERIES).copied()
}

fn scenarios() -> Vec<PossibleValue> {
    let describe = |(name, steps, _)| PossibleValue::new(name).help(steps);
    named_plays().map(describe).collect()
}

/// Plays the seed that it is given.
type Play = fn(u64) -> Played;

/// How seeds are played: with the steps of a scenario, or else with faults drawn by chance.
fn play_of(scenario: Option<&str>) -> anyhow::Result<Play> {
    let Some(wanted) = scenario else {
        return Ok(run::play);
    };
    let play = named_plays().find_map(|(name, _, play)| (name == wanted).then_some(play));
    play.with_context(|| format!("no scenario {wanted}"))
}

/// The sum of all seeds.
#[derive(Default)]
struct Total {
    played: AtomicU64,
    red: AtomicU64,
    set: AtomicU64,
    answered: AtomicU64,
    by_lease: AtomicU64,
    on_leader: AtomicU64,
    simulated_ms: AtomicU64,
    first_red: Mutex<Option<(u64, Vec<String>)>>,
    extremes: Mutex<Extremes>,
    stop: AtomicBool,
}

fn main() -> ExitCode {
    let options = Options::parse();
    if let Some(filter) = &options.log {
        // Each line has the simulated time instead.
        let output = tracing_subscriber::fmt().without_time().with_ansi(false);
        output.with_env_filter(filter).init();
    }
    match play(&options) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            say(&format!("sim: {error:#}"));
            ExitCode::from(2)
        }
    }
}

/// Prints a line. A closed pipe, as with `head`, is not an error.
fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// Runs the seeds. Returns true if all were green.
fn play(options: &Options) -> anyhow::Result<bool> {
    let named = std::env::var(quorate_machine::mutants::VARIABLE).ok();
    let notice = quorate_machine::mutants::choose(named.as_deref()).map_err(anyhow::Error::msg)?;
    if let Some(notice) = notice.filter(|_| mutant().is_some()) {
        say(&notice);
    }
    let mut is_green = true;
    for batch in batches(options)? {
        is_green &= play_seeds(&batch)?;
    }
    Ok(is_green)
}

/// Splits the work into batches of consecutive seeds of one scenario.
fn batches(options: &Options) -> anyhow::Result<Vec<Options>> {
    let of_regression = |(seed, scenario)| Options {
        seeds: 1,
        seed: Some(seed),
        scenario,
        ..options.clone()
    };
    let of_scenario = |(name, ..): &(&str, &str, Play)| Options {
        scenario: Some((*name).to_owned()),
        ..options.clone()
    };
    Ok(if options.regressions {
        regressions()?.into_iter().map(of_regression).collect()
    } else if options.scenarios {
        catalog::ALL.iter().map(of_scenario).collect()
    } else {
        vec![options.clone()]
    })
}

/// The injected bug that the environment names, if it names one.
fn mutant() -> Option<String> {
    let named = std::env::var(quorate_machine::mutants::VARIABLE).ok();
    named.filter(|name| name != quorate_machine::mutants::NONE)
}

/// Seeds that were red once, each with its scenario if it is one.
fn regressions() -> anyhow::Result<Vec<(u64, Option<String>)>> {
    let lines = include_str!("regressions.txt").lines();
    let told = lines.map(|line| line.split('#').next().unwrap_or_default().trim());
    let parsed = told.filter(|told| !told.is_empty()).map(|told| {
        let (seed, scenario) = told.split_once(' ').unwrap_or((told, ""));
        let seed = seed.parse().with_context(|| format!("no seed: {told}"))?;
        Ok((
            seed,
            (!scenario.is_empty()).then(|| scenario.trim().to_owned()),
        ))
    });
    parsed.collect()
}

/// Plays as many seeds as the options say. Returns whether all were green and enough of them met a fault.
fn play_seeds(options: &Options) -> anyhow::Result<bool> {
    let play = play_of(options.scenario.as_deref())?;
    let first = options.seed.unwrap_or(1);
    let total = Total::default();
    let next = AtomicU64::new(first);
    let began = Instant::now();
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let failed: Mutex<Option<anyhow::Error>> = Mutex::default();
    thread::scope(|scope| {
        for _ in 0..options.threads.unwrap_or(cores) {
            scope.spawn(|| {
                let done = farm(options, play, &next, &total);
                if let Err(error) = done {
                    total.stop.store(true, Ordering::Relaxed);
                    *failed.lock().expect("nobody panics holding it") = Some(error);
                }
            });
        }
    });
    if let Some(error) = failed.into_inner().expect("nobody panics holding it") {
        return Err(error);
    }
    let name = options.scenario.as_deref().unwrap_or("random faults");
    let summary = summary(&total, began.elapsed().as_secs_f64());
    say(&format!("{name}: {summary}"));
    if let Some(dir) = &options.dir {
        let first = total.first_red.lock().expect("nobody panics holding it");
        let (seed, red) = first.clone().unzip();
        let report = json!({
            "played": total.played.load(Ordering::Relaxed), "first_red": seed, "red": red.unwrap_or_default(),
        });
        fs::create_dir_all(dir)?;
        fs::write(
            dir.join("sim.json"),
            serde_json::to_string_pretty(&report)? + "\n",
        )?;
    }
    let missing = missing(&total, options.scenario.is_some());
    for what in &missing {
        say(&format!("RED: {what}"));
    }
    Ok(total.red.into_inner() == 0 && missing.is_empty())
}

/// Returns the required kinds of events that no seed has produced.
fn missing(total: &Total, is_scenario: bool) -> Vec<String> {
    let played = total.played.load(Ordering::Relaxed);
    // The steps of a scenario decide which node is a leader when a fault begins.
    let aim = match is_scenario {
        true => ("no steps were taken in time", &total.set),
        false => ("no fault met the leader", &total.on_leader),
    };
    let due = [("no lease read was served", &total.by_lease), aim];
    let is_missing = |number: &AtomicU64| played >= BATCH && number.load(Ordering::Relaxed) == 0;
    let missing = due.iter().filter(|(_, number)| is_missing(number));
    missing
        .map(|(what, _)| format!("in {played} seeds {what}"))
        .collect()
}

/// Plays seeds until there are no more, or one is red.
fn farm(options: &Options, play: Play, next: &AtomicU64, total: &Total) -> anyhow::Result<()> {
    let first = options.seed.unwrap_or(1);
    loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed - first >= options.seeds || total.stop.load(Ordering::Relaxed) {
            return Ok(());
        }
        let mut played = play(seed);
        if seed - first < options.twice {
            let again = play(seed);
            if (&again.trace, &again.files.history) != (&played.trace, &played.files.history) {
                let what = format!(
                    "a second run is another one: {:?}, then {:?}",
                    played.trace, again.trace
                );
                played.red.insert(0, what);
            }
        }
        total
            .extremes
            .lock()
            .expect("nobody panics holding it")
            .add_run(seed, &played.extremes);
        total.played.fetch_add(1, Ordering::Relaxed);
        total
            .set
            .fetch_add(u64::from(played.is_set), Ordering::Relaxed);
        total.answered.fetch_add(played.answered, Ordering::Relaxed);
        total.by_lease.fetch_add(played.by_lease, Ordering::Relaxed);
        total
            .on_leader
            .fetch_add(played.on_leader, Ordering::Relaxed);
        total
            .simulated_ms
            .fetch_add(played.simulated_ms, Ordering::Relaxed);
        if !played.red.is_empty() {
            red(options, seed, &played, total)?;
        }
    }
}

fn red(options: &Options, seed: u64, played: &Played, total: &Total) -> anyhow::Result<()> {
    total.red.fetch_add(1, Ordering::Relaxed);
    let mut first = total.first_red.lock().expect("nobody panics holding it");
    first.get_or_insert_with(|| (seed, played.red.clone()));
    total.stop.store(!options.count, Ordering::Relaxed);
    say(&format!("RED: seed {seed}"));
    for what in played.red.iter().take(3) {
        say(&format!("  {what}"));
    }
    if let Some(root) = options.dir.as_ref().or(options.root.as_ref()) {
        let dir = root.join(format!("sim-{seed}"));
        played.files.write(&dir)?;
        say(&format!("  left in {}", dir.display()));
    }
    let scenario = options.scenario.as_ref();
    let scenario = scenario.map_or(String::new(), |name| format!(" --scenario {name}"));
    let mutant = mutant().map_or(String::new(), |name| {
        format!("{}={name} ", quorate_machine::mutants::VARIABLE)
    });
    say(&format!(
        "REPRODUCE: {mutant}scripts/faults.sh sim --seeds 1 --seed {seed}{scenario}"
    ));
    Ok(())
}

fn summary(total: &Total, seconds: f64) -> String {
    let get = |number: &AtomicU64| number.load(Ordering::Relaxed);
    let played = get(&total.played);
    format!(
        "{played} seeds in {seconds:.1} s ({:.1} a second), {} red; {} as they should be set, {:.1} hours simulated, {} operations answered, \
         {} reads served by a lease, {} faults on a leader{}",
        played as f64 / seconds,
        get(&total.red),
        get(&total.set),
        get(&total.simulated_ms) as f64 / 3_600_000.0,
        get(&total.answered),
        get(&total.by_lease),
        get(&total.on_leader),
        total.extremes.lock().expect("nobody panics holding it"),
    )
}
