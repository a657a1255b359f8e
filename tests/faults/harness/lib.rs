//! Runs on real processes: nodes of the built binary, clients and faults, and the files for the checkers.
//!
//! ```text
//! options -> nodes (processes) + net (between them)   -> workloads: clients -> api, http -> history
//!                  |      ^ nemesis: faults                                     |
//!                  +-> collectors: applied logs, if they are kept short         |
//!            finish: heal, read everything once more, stop, export <------------+
//! ```
//!
//! One process, one clock, one writer of the history ([`world::World`]). The main thread owns the nodes and does the faults;
//! each client is a thread. Whatever goes wrong in the harness itself is written into the history and makes the run red.
//!
//! | to add | touch |
//! |---|---|
//! | a workload | its file in `workloads/`, its line in `workloads::ALL` |
//! | a fault | its row and its function in `faults/`, its line in `faults::ALL` |
//! | a half failure | its variant in `half/failures.rs` |
//! | a scenario | its row and its function in `scenarios/`, its line in `scenarios::ALL` |
//! | an injected bug | its line in `src/machine/mutants.rs`, where it is broken, its line in `mutants::CASES` |
//! | a kind of outage under load | [`outages`] |
//! | a kind of corruption | [`corruption`] |
//! | an operation | `history::operation` or `history::books`, and how the API spells it in [`api`] and `history::export` |

pub mod api;
mod broken_requests;
mod client;
mod clocks;
pub mod collectors;
pub mod corruption;
mod disks;
mod errors;
mod faults;
mod finish;
mod half;
mod joined;
mod known;
pub mod mutants;
mod nemesis;
mod net;
mod nodes;
pub mod operator;
pub mod options;
pub mod outages;
mod plan;
mod roster;
pub mod scenarios;
mod watch;
mod workloads;
mod world;

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use quorate_checkers::checkers::{self, Limits, coverage};
use quorate_checkers::history::Happening;
use quorate_checkers::history::export;
use quorate_checkers::report;
use quorate_checkers::run::Evidence;
use quorate_test_support::endpoint::Endpoint;
use quorate_test_support::http::{self, Response};
use quorate_test_support::random::Random;
use quorate_test_support::wait::try_wait_for;
use quorate_test_support::{process, secure};
use serde_json::json;

use self::client::Client;
use self::collectors::Collectors;
use self::faults::Need;
use self::nemesis::{Nemesis, Turns};
use self::nodes::{Nodes, Pace};
use self::options::Options;
use self::watch::Watch;
use self::workloads::{Workload, bank};
use self::world::World;

/// How long the cluster is left alone before the first fault, at least.
const CALM: Duration = Duration::from_secs(2);
/// Ends a wait for something that a correct cluster always does. It is no bound on speed.
const PATIENCE: Duration = Duration::from_secs(60);

/// Options of every run on real processes.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Common {
    /// The seed of all random choices. Without it, the clock gives one.
    #[arg(long)]
    seed: Option<u64>,
    /// The directory of the run. Without it, one is named after the seed.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The directory in which such directories are created.
    #[arg(long, value_name = "DIR", default_value = "target/faults")]
    root: PathBuf,
    /// The program of the nodes. Without it, the one that was built with the tests.
    #[arg(long, value_name = "FILE", env = "QUORATE_BIN")]
    pub(crate) binary: Option<PathBuf>,
}

impl Common {
    /// Returns the seed and the directory of the run, which exists then. Its name contains `kind`.
    pub(crate) fn begin(&self, kind: &str) -> anyhow::Result<(u64, PathBuf)> {
        let clock = SystemTime::now().duration_since(UNIX_EPOCH)?;
        let seed = self.seed.unwrap_or(u64::from(clock.subsec_nanos()));
        if let Some(dir) = &self.dir {
            fs::create_dir_all(dir).with_context(|| dir.display().to_string())?;
            return Ok((seed, dir.clone()));
        }
        let name = format!("{}-{kind}{seed}", clock.as_secs());
        fs::create_dir_all(&self.root).with_context(|| self.root.display().to_string())?;
        let mut dir = self.root.join(&name);
        // Several runs can begin in the same second with the same seed.
        for number in 2.. {
            match fs::create_dir(&dir) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                    dir = self.root.join(format!("{name}-{number}"));
                }
                made => {
                    made.with_context(|| dir.display().to_string())?;
                    break;
                }
            }
        }
        Ok((seed, dir))
    }

    /// Returns the program of the nodes.
    pub(crate) fn binary(&self) -> PathBuf {
        self.binary.clone().unwrap_or_else(process::program)
    }
}

/// Prints the workloads, faults, scenarios, checkers and injected bugs.
pub fn list(say: impl Fn(&str)) {
    for workload in workloads::ALL {
        say(&format!(
            "workload {:10} {}",
            workload.name(),
            workload.says()
        ));
    }
    for fault in &faults::ALL {
        say(&format!("fault    {:10} {}", fault.name, fault.says));
    }
    for (name, says) in half::list() {
        say(&format!("half     {name:16} {says}"));
    }
    for (name, says) in scenarios::list() {
        say(&format!("scenario {name:16} {says}"));
    }
    for checker in checkers::ALL {
        say(&format!("promise  {:10} {}", checker.name, checker.says));
    }
    for bug in mutants::list() {
        say(&format!("bug      {bug}"));
    }
}

/// Makes a run and checks it. Returns true if it is green.
pub fn run(options: &Options, say: impl Fn(&str)) -> anyhow::Result<bool> {
    let limits = Limits {
        time: Duration::from_secs(options.limit),
    };
    let dir = record(options, &say)?;
    let is_green = report::check(&dir, &dir, &limits, say)?;
    if is_green && !options.keep {
        tidy_up(&dir)?;
    }
    Ok(is_green)
}

/// Makes a run and returns the directory with its evidence.
fn record(options: &Options, say: impl Fn(&str)) -> anyhow::Result<PathBuf> {
    anyhow::ensure!((2..=7).contains(&options.nodes), "from 2 to 7 nodes");
    anyhow::ensure!(options.clients > 0, "there must be clients");
    let (workloads, faults) = (options.workloads()?, options.faults()?);
    let (seed, dir) = options.common.begin("")?;
    say(&format!(
        "SEED {seed}\nREPRODUCE {}\nRUN {}",
        options.again(seed),
        dir.display()
    ));
    let binary = options.common.binary();
    let mut flags = options.node_flag.clone();
    flags.extend(options.truncations.then(|| "--cut-every=1s".to_owned()));
    flags.extend(options.half.flag());
    let pace = match options.half.half {
        Some(_) => Pace::of_defaults(),
        None => Pace::of_lease(Duration::from_millis(options.lease_ms)),
    };
    let mut nodes = Nodes::new(&dir, &binary, options.nodes, pace, &flags)?;
    nodes
        .net
        .set_round_trip(Duration::from_millis(options.round_trip_ms));
    nodes.set_length(options.faulty());
    if options.secure {
        nodes.secure()?;
    }
    equip(&mut nodes, options, &faults, &say);
    if options.half.half.is_some() {
        nodes.make_errors()?;
    }
    let history = File::create(dir.join("history.jsonl"))?;
    let world = Arc::new(World::new(history, nodes.roster()));
    let has_bank = workloads.iter().any(|workload| workload.needs_bank());
    let collectors = (options.snapshots || options.truncations)
        .then(|| Collectors::start(&world, options.truncations));
    match begin(&mut nodes, options, has_bank) {
        Ok(()) => work(options, seed, &dir, &world, &mut nodes, &workloads, &faults),
        Err(error) => world.fail(format!("the cluster does not form: {error:#}")),
    }
    let collected = collectors
        .map(|collectors| collectors.end(&world))
        .unwrap_or_default();
    if let Err(error) = finish::collect(&mut nodes, &dir, &binary, collected, options.truncations) {
        world.fail(format!("{error:#}"));
    }
    if let Some(figures) = half::told(&dir) {
        say(&figures);
    }
    for failure in world.failures() {
        say(&format!("FAILURE {failure}"));
    }
    plan::write(options, seed, &nodes, &workloads, &faults, &binary, &dir)?;
    let world = Arc::into_inner(world).context("a thread still holds the history")?;
    world.finish()?;
    Ok(dir)
}

/// Prepares the nodes for the faults, as far as the system permits: a fault that lacks something is skipped.
fn equip(
    nodes: &mut Nodes,
    options: &Options,
    faults: &[&'static faults::Fault],
    say: impl Fn(&str),
) {
    if faults.iter().any(|fault| fault.needs(Need::Disks))
        && let Err(error) = nodes.make_disks(disks::SIZE)
    {
        say(&format!(
            "skipped: faults that need disks of their own: {error:#}"
        ));
    }
    if faults.iter().any(|fault| fault.needs(Need::Clocks))
        && let Err(error) = nodes.make_clocks()
    {
        say(&format!("skipped: faults of clocks: {error:#}"));
    }
    if faults.iter().any(|fault| fault.needs(Need::Errors))
        && let Err(error) = nodes.make_errors()
    {
        say(&format!("skipped: errors of disks: {error:#}"));
    }
    if options.snapshots {
        nodes.make_snapshots();
    }
}

/// Starts and forms the cluster.
pub(crate) fn form(nodes: &mut Nodes) -> anyhow::Result<()> {
    for id in nodes.ids() {
        nodes.start(id)?;
    }
    let members: Vec<_> = nodes.ids().into_iter().map(|id| nodes.member(id)).collect();
    insist(nodes, "/v1/cluster/init", |node| node.init(&members))?;
    finish::wait_ready(nodes)
}

/// Posts `body` until that succeeds, and returns its log index.
fn post(nodes: &Nodes, path: &str, body: &str) -> anyhow::Result<u64> {
    insist(nodes, path, |node| node.ask("POST", path, body))
}

/// Repeats a request to the first node until it succeeds, and returns its log index.
fn insist(
    nodes: &Nodes,
    what: &str,
    request: impl Fn(Endpoint) -> io::Result<Response>,
) -> anyhow::Result<u64> {
    let start = Instant::now();
    loop {
        match request(Endpoint::with_timeout(nodes.addr(1), PATIENCE)) {
            Ok(response) if (200..300).contains(&response.status) => {
                return Ok(response.number("quorate-index").unwrap_or_default());
            }
            other if start.elapsed() > PATIENCE => anyhow::bail!("{what}: {other:?}"),
            _ => thread::sleep(Duration::from_millis(50)),
        }
    }
}

/// Starts and forms the cluster, and opens the bank if there is to be one.
fn begin(nodes: &mut Nodes, options: &Options, has_bank: bool) -> anyhow::Result<()> {
    form(nodes)?;
    if options.secure {
        first_token(nodes)?;
    }
    if options.truncations {
        finish::set_retention(nodes, "1s")?;
    }
    for (path, body) in options
        .workloads()?
        .iter()
        .flat_map(|workload| workload.setup())
    {
        finish::wait_applied(nodes, post(nodes, path, &body.to_string())?)?;
    }
    if !has_bank {
        return Ok(());
    }
    let ask = |path: &str, body: &str| post(nodes, path, body);
    ask(
        "/v1/ledgers",
        &json!({"id": api::BANK, "asset": "USD", "scale": 2}).to_string(),
    )?;
    let opening = bank::opening();
    for name in opening.balances.keys() {
        let limits = json!({"debits_must_not_exceed_credits": !opening.overdraft.contains(name)});
        let account = json!({"id": name, "ledger": api::BANK, "code": 1, "limits": limits});
        ask("/v1/accounts", &account.to_string())?;
    }
    let mut last = 0;
    for (name, balance) in opening.balances.iter().filter(|(_, balance)| **balance > 0) {
        let transfer = json!({
            "id": format!("{}{name}", export::SETUP), "debit_account": bank::MINT, "credit_account": name,
            "amount_minor": balance.to_string(), "code": 1,
        });
        last = last.max(ask("/v1/transfers", &transfer.to_string())?);
    }
    // The history begins with the bank open, on every node.
    finish::wait_applied(nodes, last)
}

/// Creates the first token, which needs none, and has all clients use it.
fn first_token(nodes: &Nodes) -> anyhow::Result<()> {
    let body = json!({ "name": "clients", "scopes": ["admin"] }).to_string();
    let path = "/v1/tokens?timeout=60s";
    let response = try_wait_for("the first token", PATIENCE, || {
        let response = http::ask(nodes.addr(1), "POST", path, &body, PATIENCE);
        let response = response.map_err(|lost| anyhow::anyhow!("no first token: {lost:?}"))?;
        // During an election, the request is refused and has no effect.
        Ok((response.status != 503).then_some(response))
    })?;
    anyhow::ensure!(response.status == 201, "no first token: {response:?}");
    secure::use_token(response.field("secret"));
    Ok(())
}

/// The calm phase, the faults, the healing and the final phase.
fn work(
    options: &Options,
    seed: u64,
    dir: &Path,
    world: &Arc<World>,
    nodes: &mut Nodes,
    workloads: &[&'static dyn Workload],
    faults: &[&'static faults::Fault],
) {
    let mut random = Random::new(seed);
    let has_bank = workloads.iter().any(|workload| workload.needs_bank());
    if has_bank {
        world.say(&Happening::Accounts(bank::opening()));
    }
    world.say(&Happening::Phase("calm".to_owned()));
    let watch = Watch::start(Arc::clone(world));
    let clients = start_clients(options, world, workloads, &mut random);
    let expect = plan::expect(options, nodes, workloads, faults);
    let overtime = Duration::from_secs(options.overtime);
    // The checkers report a history that cannot be read, so the run need not go on for it.
    let so_far = || Evidence::so_far(dir, expect.clone());
    let calm = Instant::now();
    thread::sleep(CALM);
    while calm.elapsed() < overtime && so_far().is_ok_and(|run| coverage::needs_more_calm(&run)) {
        thread::sleep(CALM);
    }
    world.say(&Happening::Phase("faults".to_owned()));
    let every = Duration::from_millis(options.every_ms);
    let overlap = options.overlap;
    let turns = Turns::new(faults, expect.faults.clone());
    let mut nemesis = Nemesis::new(Arc::clone(world), turns, random.next_u64(), overlap, every);
    let needs_more_time = || so_far().is_ok_and(|run| coverage::needs_more_time(&run));
    let mut length = options.faulty();
    if let Some(failure) = options.half.half {
        if let Err(error) = options.half.play(failure, length, (world, nodes), dir) {
            world.fail(format!("{error:#}"));
        }
        // The run goes on only if the checkers of safety have seen too little.
        length = Duration::ZERO;
    }
    nemesis.run(nodes, length, overtime, needs_more_time);
    world.say(&Happening::Phase("heal".to_owned()));
    let healed = finish::heal(nodes);
    if let Err(error) = &healed {
        world.fail(format!("healed: {error:#}"));
    }
    // The clients work on the healed cluster for a moment.
    thread::sleep(Duration::from_millis(500));
    world.stop();
    for client in clients {
        if client.join().is_err() {
            world.fail("a client panicked");
        }
    }
    // A cluster that does not come back would only let each question run into its time limit.
    if healed.is_ok() {
        finish::final_phase(world, has_bank, random.next_u64());
        let last_truncation = options.truncations.then(|| finish::end_truncations(nodes));
        if let Err(error) = last_truncation
            .transpose()
            .and_then(|_| finish::converge(nodes))
        {
            world.fail(format!("after the final phase: {error:#}"));
        }
        finish::members(world, nodes);
        if let Err(error) = finish::farewell(nodes) {
            world.fail(format!("in the end: {error:#}"));
        }
    }
    watch.end();
    if let Ok(dead) = nodes.look_for_dead()
        && !dead.is_empty()
    {
        world.fail(format!("nodes {dead:?} ended by themselves"));
    }
}

fn start_clients(
    options: &Options,
    world: &Arc<World>,
    workloads: &[&'static dyn Workload],
    random: &mut Random,
) -> Vec<JoinHandle<()>> {
    let mut clients = Vec::new();
    for number in 0..options.clients {
        let at = number % workloads.len() as u64;
        let workload = workloads[usize::try_from(at).expect("few workloads")];
        // Counted by workload, so that each has clients of every kind.
        let place = number / workloads.len() as u64;
        let client = Client::new(
            Arc::clone(world),
            place,
            random.next_u64(),
            workload.resent(),
        );
        let think = workload.think();
        clients.push(thread::spawn(move || client.run(workload, think)));
    }
    clients
}

/// Removes the nodes' data. The other files describe a green run completely.
pub(crate) fn tidy_up(dir: &Path) -> anyhow::Result<()> {
    fs::remove_dir_all(dir.join("data")).context("the nodes' data")
}
