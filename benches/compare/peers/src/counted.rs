//! Compares versions by what their nodes do for a fixed number of requests under callgrind.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;

use crate::callgrind::{self, Counters};
use crate::drive::{Clients, Limit, Tally};
use crate::options::{Options, at_least};
use crate::runs::{Measure, Run};
use crate::side::{FORM, Side};

/// Time for which the work of timers is counted.
const IDLE: Duration = Duration::from_secs(2);

/// Whom to count, and for how many requests.
#[derive(Args, Debug)]
pub(crate) struct Count {
    /// The name of the workload in the table.
    #[arg(long)]
    label: String,
    /// A cluster under callgrind; can be repeated.
    #[arg(long = "side", value_name = FORM, required = true)]
    sides: Vec<Side>,
    /// Number of rounds, after one that warms up.
    #[arg(long, value_parser = at_least::<u32>(2))]
    rounds: u32,
    /// Requests of each client in a round.
    #[arg(long, value_parser = at_least::<u32>(1))]
    waves: u32,
}

/// The counters of all sides at one moment.
struct Reading {
    at: Instant,
    sides: Vec<Counters>,
}

/// The counters of one side over some time.
struct Span {
    seconds: f64,
    before: Counters,
    after: Counters,
}

impl Reading {
    fn since(&self, before: &Reading, place: usize) -> Span {
        Span {
            seconds: (self.at - before.at).as_secs_f64(),
            before: before.sides[place],
            after: self.sides[place],
        }
    }
}

impl Span {
    /// Returns the growth of a counter, without what the timers add in the same time.
    fn without(&self, idle: &Span, counter: fn(&Counters) -> u64) -> f64 {
        let growth = |span: &Span| counter(&span.after) as f64 - counter(&span.before) as f64;
        growth(self) - growth(idle) * self.seconds / idle.seconds
    }
}

impl Count {
    pub(crate) async fn run(&self, options: &Options) -> Result<()> {
        for side in &self.sides {
            callgrind::start(&side.servers.pids)?;
        }
        let connected = self
            .sides
            .iter()
            .map(|side| Clients::connect(side, options));
        let mut all = try_join_all(connected).await?;
        self.round(&mut all, options).await?;
        let mut readings = vec![self.read()?];
        for _ in 0..self.rounds {
            self.round(&mut all, options).await?;
            readings.push(self.read()?);
        }
        let quiet = self.read()?;
        tokio::time::sleep(IDLE).await;
        let end = self.read()?;

        let items = f64::from(self.waves) * (options.clients * options.items()) as f64;
        for (round, pair) in (1..).zip(readings.windows(2)) {
            for (place, side) in self.sides.iter().enumerate() {
                let (span, idle) = (pair[1].since(&pair[0], place), end.since(&quiet, place));
                let each = |counter| span.without(&idle, counter) / items;
                let mut run = Run {
                    workload: self.label.clone(),
                    system: side.name.clone(),
                    round,
                    clients: options.clients,
                    ..Run::default()
                };
                run.figures
                    .insert(Measure::Instructions, each(|all| all.instructions));
                run.figures
                    .insert(Measure::SystemCalls, each(|all| all.system_calls));
                let bytes = each(|all| all.bytes_written);
                if !options.workload.is_read() && bytes > 0.0 {
                    run.figures.insert(Measure::BytesWritten, bytes);
                }
                run.print()?;
            }
        }
        Ok(())
    }

    /// Loads all sides at the same time, so that they meet the same machine and as many timers.
    async fn round(&self, all: &mut [Clients<'_>], options: &Options) -> Result<()> {
        try_join_all(all.iter_mut().map(|clients| self.waves(clients, options))).await?;
        Ok(())
    }

    /// In a wave, all clients send at once, and then wait for each other. In a free loop, the speed
    /// of the machine would decide how many writes share a log entry.
    async fn waves(&self, clients: &mut Clients<'_>, options: &Options) -> Result<()> {
        let mut tally = Tally::default();
        for _ in 0..self.waves {
            clients
                .turn(Limit::Requests(options.clients as u64), &mut tally)
                .await?;
        }
        ensure!(
            tally.errors.is_empty(),
            "requests to {} failed: {:?}",
            clients.side.name,
            tally.errors
        );
        Ok(())
    }

    fn read(&self) -> Result<Reading> {
        let groups: Vec<&[i32]> = self.sides.iter().map(|side| &*side.servers.pids).collect();
        let sides = callgrind::read(&groups)?;
        Ok(Reading {
            at: Instant::now(),
            sides,
        })
    }
}
