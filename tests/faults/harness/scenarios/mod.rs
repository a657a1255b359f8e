//! Scenarios: fixed sequences of faults that random runs would rarely produce.
//!
//! A scenario is repeated on a healthy, idle cluster with the default timeouts. No read may return
//! an older value than one that was acknowledged before the read began ([`probe`]). Each try also
//! reports whether it reached the critical state, because otherwise it proves nothing.
//!
//! To add one, write its row and its function, and add it to [`ALL`]. The simulation has further
//! scenarios.

mod acknowledged;
mod amnesia;
mod leases;
mod members;
mod probe;
mod stage;

use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::Args;
use quorate_test_support::random::Random;
use serde_json::json;

use self::stage::Stage;
use super::Common;
use super::nodes::{Nodes, Pace};

/// A fixed sequence of faults.
struct Scenario {
    /// The name in commands and reports.
    name: &'static str,
    /// A description in one sentence.
    says: &'static str,
    /// The speed of the nodes' clocks in percent, from node 1 on. Without numbers, the clocks are right.
    rates: &'static [u64],
    /// Prepares the settings and the disks of the nodes before the first node starts.
    equip: fn(&mut Nodes) -> anyhow::Result<()>,
    /// Plays it once, from a healthy cluster to a healthy cluster. An error is one of the harness, and makes the run red.
    attempt: fn(&mut Stage) -> anyhow::Result<Tried>,
}

impl Scenario {
    /// A scenario without special needs. The rows name only the differences.
    const PLAIN: Scenario = Scenario {
        name: "",
        says: "",
        rates: &[],
        equip: |_| Ok(()),
        attempt: |_| Ok(Tried::skipped("no steps")),
    };
}

/// Every scenario.
static ALL: [Scenario; 9] = [
    leases::PAUSED_LEADER,
    leases::FAST_FOLLOWERS,
    amnesia::AMNESIA,
    acknowledged::SNAPSHOT_CUT,
    acknowledged::HELD_SYNCS,
    acknowledged::HUNG_DISK,
    acknowledged::DEAD_DISK,
    acknowledged::FAILED_SYNC,
    members::HALF_CHANGE,
];

/// The result of a try.
#[derive(Clone, Debug)]
struct Tried {
    /// Why it was given up before it began.
    skipped: Option<String>,
    /// The steps were in time.
    is_set: bool,
    /// The try reached the critical state, usually a second leader while the first could still
    /// respond. Only such a try tests the guard.
    is_reached: bool,
    /// A description for reports.
    told: String,
    /// A stale read, if one occurred.
    stale: Option<String>,
}

impl Tried {
    fn skipped(why: &str) -> Tried {
        Tried {
            skipped: Some(why.to_owned()),
            is_set: false,
            is_reached: false,
            told: why.to_owned(),
            stale: None,
        }
    }
}

/// A scenario, played some times.
#[derive(Clone, Debug, Args)]
pub struct Options {
    /// Which: a name.
    name: String,
    /// How many tries must take their steps in time. One that is late or does not reach the danger
    /// proves nothing, and another one follows.
    #[arg(long, default_value_t = 20)]
    tries: usize,
    /// On how many clusters at once: a try is mostly waiting.
    #[arg(long, value_name = "CLUSTERS", default_value_t = 2)]
    side_by_side: usize,
    /// No more tries once a read was stale.
    #[arg(long)]
    until_red: bool,
    #[command(flatten)]
    common: Common,
    /// The nodes' lease in milliseconds; the default is that of the nodes.
    #[arg(long, default_value_t = 2000)]
    lease_ms: u64,
    /// The round trip between all nodes in milliseconds.
    #[arg(long, default_value_t = 0)]
    round_trip_ms: u64,
}

/// The results of all clusters together.
#[derive(Debug, Default)]
struct Found {
    /// The number of tries that have begun.
    begun: usize,
    tried: Vec<Tried>,
    failures: Vec<String>,
}

impl Found {
    /// Returns the number of the next try, unless those that count and those in progress suffice.
    fn begin(&mut self, options: &Options) -> Option<usize> {
        let number = self.begun;
        let is_in_vain = |one: &&Tried| !(one.is_set && one.is_reached);
        let in_vain = self.tried.iter().filter(is_in_vain).count();
        let is_enough = number - in_vain >= options.tries;
        let is_hopeless = number >= options.tries * TRIES_PER_GOOD_ONE_MAX;
        let is_red = self.tried.iter().any(|one| one.stale.is_some());
        if is_enough || is_hopeless || (is_red && options.until_red) {
            return None;
        }
        self.begun += 1;
        Some(number)
    }
}

/// Ends a scenario whose steps never succeed.
const TRIES_PER_GOOD_ONE_MAX: usize = 10;

/// Name and sentence of every scenario.
pub(crate) fn list() -> impl Iterator<Item = (&'static str, &'static str)> {
    ALL.iter().map(|known| (known.name, known.says))
}

/// Runs a scenario. Returns true if no read was stale and nothing failed.
pub fn play(options: &Options, say: impl Fn(&str) + Sync) -> anyhow::Result<bool> {
    let found = ALL.iter().find(|known| known.name == options.name);
    let scenario = found.with_context(|| {
        let known: Vec<&str> = list().map(|(name, _)| name).collect();
        format!("no scenario {}; known are {known:?}", options.name)
    })?;
    if !scenario.rates.is_empty() && !super::clocks::are_possible() {
        let name = scenario.name;
        say(&format!(
            "skipped: {name}: libfaketime is not installed, so no clock runs wrong"
        ));
        return Ok(true);
    }
    let (seed, dir) = options.common.begin(&format!("{}-", scenario.name))?;
    say(&format!("SEED {seed}\nRUN {}", dir.display()));
    let start = Instant::now();
    let found = Mutex::new(Found::default());
    thread::scope(|scope| {
        for side in 0..options.side_by_side.clamp(1, options.tries.max(1)) {
            let (found, say, dir) = (&found, &say, dir.join(format!("side{side}")));
            scope.spawn(move || {
                let random = Random::new(seed.wrapping_add((side as u64) << 32));
                let played = side_of(options, scenario, &dir, random, found, say);
                if let Err(error) = played {
                    say(&format!("FAILURE side {side}: {error:#}"));
                    lock(found).failures.push(format!("{error:#}"));
                }
            });
        }
    });
    let found = found.into_inner().unwrap_or_else(PoisonError::into_inner);
    conclude(scenario, options.tries, &found, start.elapsed(), &dir, say)
}

/// Plays on one cluster until there were enough tries. The cluster belongs to this thread.
fn side_of(
    options: &Options,
    scenario: &Scenario,
    dir: &Path,
    random: Random,
    found: &Mutex<Found>,
    say: impl Fn(&str),
) -> anyhow::Result<()> {
    let pace = Pace::of_lease(Duration::from_millis(options.lease_ms));
    let mut nodes = Nodes::new(dir, &options.common.binary(), 3, pace, &[])?;
    let round_trip = Duration::from_millis(options.round_trip_ms);
    nodes.net.set_round_trip(round_trip);
    if !scenario.rates.is_empty() {
        nodes.make_clocks()?;
        let rates = nodes.ids().into_iter().zip(scenario.rates);
        for (id, rate) in rates {
            let clocks = nodes.clocks_mut().context("they were made")?;
            clocks.set_rate(id, *rate);
        }
    }
    (scenario.equip)(&mut nodes)?;
    super::form(&mut nodes)?;
    let mut stage = Stage::new(nodes, random, round_trip);
    loop {
        let Some(number) = lock(found).begin(options) else {
            return Ok(());
        };
        let tried = (scenario.attempt)(&mut stage)?;
        let stale = tried.stale.as_deref().map(|what| format!("; STALE {what}"));
        say(&format!(
            "try {number}: {}{}",
            tried.told,
            stale.unwrap_or_default()
        ));
        lock(found).tried.push(tried);
        let dead = stage.nodes.look_for_dead()?;
        anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
    }
}

/// Prints the results and writes them into `dir`. Removes the nodes' data after a green run. Returns whether it was green.
fn conclude(
    scenario: &Scenario,
    tries: usize,
    found: &Found,
    took: Duration,
    dir: &Path,
    say: impl Fn(&str),
) -> anyhow::Result<bool> {
    let count = |of: fn(&Tried) -> bool| found.tried.iter().filter(|one| of(one)).count();
    let played = count(|one| one.skipped.is_none());
    let (set, reached) = (count(|one| one.is_set), count(|one| one.is_reached));
    let stale = count(|one| one.stale.is_some());
    let is_green = stale == 0 && found.failures.is_empty() && set >= tries.max(1);
    if is_green && reached == 0 {
        let name = scenario.name;
        say(&format!("skipped: {name}: no try reached the danger"));
    }
    say(&format!(
        "{} {}: {played} tries, {set} in time, {reached} reached the danger, {stale} with a stale read, {} failures; {:.0} s",
        if is_green { "GREEN" } else { "RED" },
        scenario.name,
        found.failures.len(),
        took.as_secs_f64(),
    ));
    let stories = found.tried.iter().filter_map(|one| one.stale.as_deref());
    let text = json!({
        "scenario": scenario.name, "tries": played, "in_time": set, "reached": reached, "stale": stale,
        "failures": found.failures, "seconds": took.as_secs_f64(), "stories": stories.collect::<Vec<_>>(),
    });
    fs::write(
        dir.join("scenario.json"),
        serde_json::to_string_pretty(&text)? + "\n",
    )?;
    if is_green {
        for side in fs::read_dir(dir)? {
            let data = side?.path().join("data");
            if data.exists() {
                fs::remove_dir_all(data)?;
            }
        }
    }
    Ok(is_green)
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    super::world::lock(mutex)
}
