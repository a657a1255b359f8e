//! Compares versions by what their nodes do for a fixed number of requests under callgrind.

use anyhow::{Result, ensure};
use clap::Args;
use futures_util::future::{join_all, try_join_all};

use crate::callgrind::{self, Counters};
use crate::drive::{Clients, Limit, Tally};
use crate::options::{Options, at_least};
use crate::runs::{Measure, Run};
use crate::side::{FORM, Side};

/// Whom to count, and for how many requests.
#[derive(Args, Debug)]
pub(crate) struct Waves {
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

impl Waves {
    pub(crate) async fn run(&self, options: &Options) -> Result<()> {
        for side in &self.sides {
            callgrind::start(&side.servers.pids)?;
        }
        let connected = self
            .sides
            .iter()
            .map(|side| Clients::connect(side, options));
        let mut all = try_join_all(connected).await?;
        // Valgrind translates each piece of code when it first runs. Nodes can miss deadlines meanwhile.
        if let Err(error) = self.round(&mut all, options).await {
            eprintln!("peers: warming up again: {error:#}");
            self.round(&mut all, options).await?;
        }
        let items = f64::from(self.waves) * (options.clients * options.items()) as f64;
        let mut before = self.read()?;
        for round in 1..=self.rounds {
            self.round(&mut all, options).await?;
            let after = self.read()?;
            for (place, side) in self.sides.iter().enumerate() {
                let each = |counter: fn(&Counters) -> u64| {
                    (counter(&after[place]) as f64 - counter(&before[place]) as f64) / items
                };
                let run = Run {
                    workload: self.label.clone(),
                    system: side.name.clone(),
                    round,
                    clients: options.clients,
                    figures: [
                        (Measure::Instructions, each(|all| all.instructions)),
                        (Measure::SystemCalls, each(|all| all.system_calls)),
                    ]
                    .into(),
                    ..Run::default()
                };
                run.print()?;
            }
            before = after;
        }
        Ok(())
    }

    /// Loads all sides at the same time, so that they meet the same machine and as many timers. The
    /// work of timers is not subtracted: they fire less often under load than in an idle node.
    async fn round(&self, all: &mut [Clients<'_>], options: &Options) -> Result<()> {
        // A side that fails must not leave the requests of another without their answers.
        let outcomes = join_all(all.iter_mut().map(|clients| self.waves(clients, options))).await;
        outcomes.into_iter().collect()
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

    fn read(&self) -> Result<Vec<Counters>> {
        let groups: Vec<&[i32]> = self.sides.iter().map(|side| &*side.servers.pids).collect();
        callgrind::read(&groups)
    }
}
