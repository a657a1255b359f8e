//! The program behind `scripts/faults.sh`, which describes its commands.
//!
//! [`quorate_fault_harness`] makes runs on real processes, and [`quorate_checkers`] checks them.
//! The exit code is 1 for a red run, and 2 for an error of the program itself.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand};
use quorate_checkers::checkers::Limits;
use quorate_checkers::report;
use quorate_fault_harness::options::Options;
use quorate_fault_harness::outages::{self, Outage};
use quorate_fault_harness::{self as harness, corruption, mutants, scenarios};

/// Fault tests in the style of Jepsen.
#[derive(Parser)]
#[command(name = "faults", bin_name = "scripts/faults.sh")]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Make a run on real processes and judge it.
    Run(Box<Options>),
    /// Play a directed scenario on real processes.
    Scenario(Box<scenarios::Options>),
    /// Harm files, and see that whatever is harmed is found.
    Flips(Box<corruption::Options>),
    /// Run builds that are broken on purpose until each is found out.
    Mutants(Box<mutants::Options>),
    /// Count the injected bugs that the core of the tests finds.
    CoreMutants(Box<mutants::core::Options>),
    /// Kill nodes by the hundreds under a load of transfers by the million, and hold the books against what was acknowledged.
    Kills(Box<outages::Options>),
    /// The same with power cuts, which take root and loop devices.
    Cuts(Box<outages::Options>),
    /// The same with disks that are filled to the last block, which take the same.
    Full(Box<outages::Options>),
    /// The same with nodes that end at crash points, in a build that has them.
    Points(Box<outages::Options>),
    /// List the workloads, faults, scenarios, promises and injected bugs.
    List,
    /// Judge a run directory again, and write its report anew.
    Check {
        /// The directory.
        dir: PathBuf,
        /// Where to write the report, if not there.
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// The longest time of a checker.
        #[arg(long, value_name = "SECONDS", default_value_t = 60)]
        limit: u64,
    },
}

fn main() -> ExitCode {
    match run_command(Args::parse().command) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(e) => {
            say(&format!("faults: {e:#}"));
            ExitCode::from(2)
        }
    }
}

fn run_command(command: Command) -> anyhow::Result<bool> {
    match command {
        Command::Run(options) => harness::run(&options, say),
        Command::Scenario(options) => scenarios::play(&options, say),
        Command::Flips(options) => corruption::play(&options, say),
        Command::Mutants(options) => mutants::hunt(&options, say),
        Command::CoreMutants(options) => mutants::core::count(&options, say),
        Command::Kills(options) => outages::play(Outage::Kill, &options, say),
        Command::Cuts(options) => outages::play(Outage::PowerCut, &options, say),
        Command::Full(options) => outages::play(Outage::Fill, &options, say),
        Command::Points(options) => outages::play(Outage::Point, &options, say),
        Command::List => {
            harness::list(say);
            Ok(true)
        }
        Command::Check { dir, out, limit } => {
            let limits = Limits {
                time: Duration::from_secs(limit),
            };
            report::check(&dir, out.as_deref().unwrap_or(&dir), &limits, say)
        }
    }
}

/// Prints a line. A closed pipe, as with `head`, is not an error.
fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
