//! The load generator of `scripts/bench.sh`, and its statistics. `benches/README.md` has the method.
//!
//! The generator shares its machine with the servers, so it is lean: one thread, requests written
//! straight into bytes in each system's native protocol, connections kept.

mod bare;
mod callgrind;
mod check;
mod counted;
mod cpu;
mod disk;
mod drive;
mod etcd;
mod link;
mod options;
mod payments;
mod postgres;
mod protocol;
mod quorate;
mod runs;
mod side;
mod stats;
mod table;
mod timed;
mod turns;
mod zookeeper;

use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::Parser;

use drive::{Clients, Limit, Tally};
use options::{Options, at_least};
use side::{FORM, Side};

/// The load generator of scripts/bench.sh.
#[derive(Debug, Parser)]
enum Command {
    /// Answer every request over HTTP with the same bytes.
    Serve {
        port: u16,
    },
    /// Send requests without measuring them. Fails if one of them does.
    Send {
        /// The system to ask.
        #[arg(long, value_name = FORM)]
        side: Side,
        /// Number of requests.
        #[arg(long)]
        requests: u64,
        #[command(flatten)]
        options: Options,
    },
    /// Print the cores that processes use while they have no clients.
    IdleCores {
        pids: Vec<i32>,
    },
    /// Measure systems in short turns.
    Turns {
        #[command(flatten)]
        plan: timed::Plan,
        /// Try these numbers of clients instead of --clients, and give each side its best.
        #[arg(long, value_delimiter = ',', value_parser = at_least::<usize>(1))]
        best_of: Vec<usize>,
        #[command(flatten)]
        options: Options,
    },
    /// Measure one system under load without a pause.
    Sustain {
        #[command(flatten)]
        plan: timed::Plan,
        #[command(flatten)]
        options: Options,
    },
    /// Measure the CPU time of systems without clients.
    Idle(timed::Plan),
    /// Count instructions and system calls of clusters under callgrind.
    Count {
        #[command(flatten)]
        count: counted::Waves,
        #[command(flatten)]
        options: Options,
    },
    Record(timed::Record),
    Table(table::Table),
    Check(check::Check),
}

fn main() -> ExitCode {
    let command = Command::parse();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let outcome = runtime
        .map_err(Into::into)
        .and_then(|runtime| runtime.block_on(run(command)));
    outcome.unwrap_or_else(|error| {
        eprintln!("peers: {error:#}");
        ExitCode::FAILURE
    })
}

async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Serve { port } => bare::serve(port).await?,
        Command::Send {
            side,
            requests,
            options,
        } => send(&side, requests, &options).await?,
        Command::IdleCores { pids } => println!("{}", cpu::idle_cores(&pids)?),
        Command::Turns {
            plan,
            mut best_of,
            options,
        } => {
            if best_of.is_empty() {
                best_of.push(options.clients);
            }
            plan.turns(&options, &best_of).await?;
        }
        Command::Sustain { plan, options } => plan.sustain(&options).await?,
        Command::Idle(plan) => plan.idle()?,
        Command::Count { count, options } => count.run(&options).await?,
        Command::Record(record) => record.run()?,
        Command::Table(table) => table.run()?,
        Command::Check(check) => {
            if !check.run()? {
                return Ok(ExitCode::FAILURE);
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn send(side: &Side, requests: u64, options: &Options) -> Result<()> {
    let mut tally = Tally::default();
    let mut clients = Clients::connect(side, options).await?;
    clients.turn(Limit::Requests(requests), &mut tally).await?;
    ensure!(
        tally.errors.is_empty(),
        "requests to {} failed: {:?}",
        side.name,
        tally.errors
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        super::Command::command().debug_assert();
    }
}
