//! The measurements of time. Each prints its runs.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde::Deserialize;

use crate::cpu::{Clocks, Servers, Usage, wait_until_idle};
use crate::drive::{Clients, Limit, Tally};
use crate::options::{Options, at_least};
use crate::runs::{Measure, Run};
use crate::side::{FORM, Side};
use crate::turns::{Group, take_turns};

/// No server drops a connection that was silent for less than this.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Number of parts of a round of sustained load. They give the interval.
const PARTS: u32 = 10;

/// Whom to measure, and for how long.
#[derive(Args, Debug)]
pub(crate) struct Plan {
    /// The name of the workload in the table.
    #[arg(long)]
    label: String,
    /// A system to measure; can be repeated.
    #[arg(long = "side", value_name = FORM, required = true)]
    sides: Vec<Side>,
    /// Number of rounds.
    #[arg(long, value_parser = at_least::<u32>(2))]
    rounds: u32,
    /// Length of a round, for each side.
    #[arg(long, value_parser = at_least::<u64>(1))]
    seconds: u64,
}

impl Plan {
    fn servers(&self) -> Vec<&Servers> {
        self.sides.iter().map(|side| &side.servers).collect()
    }

    /// Loads the sides in short turns. Each has the best of these numbers of clients.
    pub(crate) async fn turns(&self, options: &Options, numbers: &[usize]) -> Result<()> {
        let servers = self.servers();
        let mut loaded_at = Instant::now();
        let mut groups = Vec::new();
        for side in &self.sides {
            groups.push(Group::best(side, options, numbers).await?);
            wait_until_idle(&servers)?;
        }
        let length = Duration::from_secs(self.seconds * groups.len() as u64);
        for round in 1..=self.rounds {
            if loaded_at.elapsed() > SILENCE_MAX {
                for group in &mut groups {
                    group.clients.reconnect().await?;
                }
            }
            let before = Clocks::read(&servers)?;
            let tallies = take_turns(&mut groups, length).await?;
            loaded_at = Instant::now();
            // Background work falls into the turns of others, and after the last one.
            wait_until_idle(&servers)?;
            let usage = Clocks::read(&servers)?.since(&before);
            for (place, tally) in tallies.into_iter().enumerate() {
                Run {
                    round,
                    ..self.run_of(place, &groups[place].clients.options, tally, &usage)?
                }
                .print()?;
            }
        }
        Ok(())
    }

    /// Loads one side without a pause. Each round becomes a row, whose runs are its parts.
    pub(crate) async fn sustain(&self, options: &Options) -> Result<()> {
        ensure!(self.sides.len() == 1, "sustained load takes one side");
        let servers = self.servers();
        let mut clients = Clients::connect(&self.sides[0], options).await?;
        let limit = Limit::Time(Duration::from_secs(self.seconds) / PARTS);
        for round in 1..=self.rounds {
            eprintln!("peers: round {round} of {}", self.rounds);
            for part in 1..=PARTS {
                let (before, mut tally) = (Clocks::read(&servers)?, Tally::default());
                clients.turn(limit, &mut tally).await?;
                let usage = Clocks::read(&servers)?.since(&before);
                let run = self.run_of(0, options, tally, &usage)?;
                Run {
                    system: format!("round {round}"),
                    round: part,
                    ..run
                }
                .print()?;
            }
        }
        Ok(())
    }

    /// Measures all sides at once, without clients. An item is a second.
    pub(crate) fn idle(&self) -> Result<()> {
        let servers = self.servers();
        wait_until_idle(&servers)?;
        for round in 1..=self.rounds {
            let before = Clocks::read(&servers)?;
            std::thread::sleep(Duration::from_secs(self.seconds));
            let usage = Clocks::read(&servers)?.since(&before);
            for (side, seconds) in self.sides.iter().zip(&usage.systems) {
                let micros = seconds / usage.elapsed.as_secs_f64() * 1e6;
                let run = Run {
                    workload: self.label.clone(),
                    system: side.name.clone(),
                    round,
                    figures: [
                        (Measure::Cpu, micros),
                        (Measure::OtherLoad, usage.other_cores),
                    ]
                    .into(),
                    ..Run::default()
                };
                run.print()?;
            }
        }
        Ok(())
    }

    fn run_of(
        &self,
        place: usize,
        options: &Options,
        mut tally: Tally,
        usage: &Usage,
    ) -> Result<Run> {
        let side = &self.sides[place];
        let count = tally.latencies.len();
        ensure!(
            count > 0,
            "no request to {} succeeded: {:?}",
            side.name,
            tally.errors
        );
        tally.latencies.sort_unstable();
        let millis =
            |percent: usize| tally.latencies[(count - 1) * percent / 100].as_secs_f64() * 1e3;
        let items = options.items() as f64;
        let mut figures = BTreeMap::from([
            (Measure::Rate, tally.rate() * items),
            (Measure::P50, millis(50)),
            (Measure::P99, millis(99)),
            (Measure::OtherLoad, usage.other_cores),
        ]);
        if !side.servers.pids.is_empty() {
            let seconds = usage.for_load(place, &side.servers, tally.elapsed);
            figures.insert(Measure::Cpu, seconds * 1e6 / (count as f64 * items));
        }
        Ok(Run {
            workload: self.label.clone(),
            system: side.name.clone(),
            clients: options.clients,
            figures,
            errors: tally.errors,
            ..Run::default()
        })
    }
}

/// Run `quorate bench --json`, and add the CPU time of the side until it is idle again.
#[derive(Args, Debug)]
pub(crate) struct Record {
    /// The system that the command loads.
    #[arg(long, value_name = FORM)]
    side: Side,
    /// Number of this round.
    #[arg(long)]
    round: u32,
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

/// The output of `quorate bench --json`.
#[derive(Deserialize)]
struct BenchReport {
    workload: String,
    clients: usize,
    seconds: f64,
    items_per_s: f64,
    latency_us: Latencies,
    errors: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
struct Latencies {
    p50: f64,
    p99: f64,
}

impl Record {
    pub(crate) fn run(&self) -> Result<()> {
        let servers = &self.side.servers;
        wait_until_idle(&[servers])?;
        let before = Clocks::read(&[servers])?;
        let program = &self.command[0];
        let output = Command::new(program)
            .args(&self.command[1..])
            .stderr(Stdio::inherit())
            .output();
        let output = output.with_context(|| format!("running {program}"))?;
        ensure!(output.status.success(), "{program} failed");
        let report: BenchReport =
            serde_json::from_slice(&output.stdout).context("reading its report")?;
        wait_until_idle(&[servers])?;
        let usage = Clocks::read(&[servers])?.since(&before);
        let seconds = usage.for_load(0, servers, Duration::try_from_secs_f64(report.seconds)?);
        let figures = [
            (Measure::Rate, report.items_per_s),
            (Measure::P50, report.latency_us.p50 / 1e3),
            (Measure::P99, report.latency_us.p99 / 1e3),
            (
                Measure::Cpu,
                seconds * 1e6 / (report.items_per_s * report.seconds),
            ),
            (Measure::OtherLoad, usage.other_cores),
        ];
        let run = Run {
            workload: report.workload,
            system: self.side.name.clone(),
            round: self.round,
            clients: report.clients,
            figures: figures.into(),
            errors: report.errors,
        };
        run.print()
    }
}
