//! The options of a run, and the command that repeats it.

use std::time::Duration;

use clap::Args;

use super::Common;
use super::faults::{self, Fault};
use super::half::HalfOptions;
use super::workloads::{self, Workload};

/// The message about an unknown name.
fn unknown(what: &str, name: &str, known: &[&str]) -> String {
    format!("no {what} {name}; there are {}", known.join(", "))
}

/// The help of an option, with a line for each name.
pub fn listed<'a>(what: &str, known: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let lines = known.map(|(name, says)| format!("  {name:10} {says}"));
    let lines: Vec<String> = lines.collect();
    format!("{what}:\n{}", lines.join("\n"))
}

/// A run on real processes.
#[derive(Clone, Debug, Args)]
pub struct Options {
    #[command(flatten)]
    pub(crate) common: Common,
    /// What the clients do: names, with commas between.
    #[arg(
        long,
        value_name = "NAMES",
        value_delimiter = ',',
        default_value = "register",
        long_help = listed(
            "What the clients do: names, with commas between",
            workloads::ALL.iter().map(|known| (known.name(), known.says())),
        )
    )]
    pub(crate) workload: Vec<String>,
    /// What is done to the cluster: names, with commas between; `none` for nothing.
    #[arg(
        long,
        value_name = "NAMES",
        value_delimiter = ',',
        default_value = "kill,pause,partition",
        long_help = listed(
            "What is done to the cluster: names, with commas between; `none` for nothing",
            faults::ALL.iter().map(|known| (known.name, known.says)),
        )
    )]
    pub(crate) faults: Vec<String>,
    #[command(flatten)]
    pub(crate) half: HalfOptions,
    /// How many nodes.
    #[arg(long, default_value_t = 3)]
    pub(crate) nodes: u64,
    /// How many clients.
    #[arg(long, default_value_t = 14)]
    pub(crate) clients: u64,
    /// How long faults are installed, in seconds; before it comes a calm phase of two.
    #[arg(long, default_value_t = 20)]
    pub(crate) seconds: u64,
    /// How much longer faults are installed at most, while too little has happened to prove something.
    #[arg(long, value_name = "SECONDS", default_value_t = 180)]
    pub(crate) overtime: u64,
    /// Faults that may be in force at once.
    #[arg(long, default_value_t = 2)]
    pub(crate) overlap: usize,
    /// The pause between two faults in milliseconds, in the mean.
    #[arg(long, default_value_t = 900)]
    pub(crate) every_ms: u64,
    /// The nodes' lease in milliseconds, which is the longest time to an election; heartbeats are as much shorter as they
    /// are by default.
    #[arg(long, default_value_t = 700)]
    pub(crate) lease_ms: u64,
    /// The round trip between all nodes in milliseconds, beside any fault.
    #[arg(long, default_value_t = 0)]
    pub(crate) round_trip_ms: u64,
    /// The nodes make a snapshot each second and keep little of their log; otherwise they keep all of it and make none. The run is
    /// red if no snapshot was made, none was installed, or no log was purged.
    #[arg(long)]
    pub(crate) snapshots: bool,
    /// The journal has a window of 64 KiB and one second, and is cut about once a second. The run is red if a node has closed nothing.
    #[arg(long = "cuts")]
    pub(crate) truncations: bool,
    /// All connections are encrypted, and the nodes require tokens. The fault `odd` then has no effect, because it must read the
    /// messages between nodes.
    #[arg(long)]
    pub(crate) secure: bool,
    /// A flag more for every node; repeat it for several.
    #[arg(long, value_name = "FLAG", allow_hyphen_values = true)]
    pub(crate) node_flag: Vec<String>,
    /// Keep the nodes' data even if the run is green.
    #[arg(long)]
    pub(crate) keep: bool,
    /// What each checker may take.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub(crate) limit: u64,
}

impl Options {
    /// The workloads named.
    pub(crate) fn workloads(&self) -> anyhow::Result<Vec<&'static dyn Workload>> {
        let find = |name: &String| {
            let known: Vec<&str> = workloads::ALL.iter().map(|known| known.name()).collect();
            let found = workloads::named(name);
            found.ok_or_else(|| anyhow::anyhow!(unknown("workload", name, &known)))
        };
        self.workload.iter().map(find).collect()
    }

    /// The faults named.
    pub(crate) fn faults(&self) -> anyhow::Result<Vec<&'static Fault>> {
        let find = |name: &String| {
            let known: Vec<&str> = faults::ALL.iter().map(|known| known.name).collect();
            let found = faults::named(name);
            found.ok_or_else(|| anyhow::anyhow!(unknown("fault", name, &known)))
        };
        let is_chosen = |name: &&String| *name != "none" && self.half.half.is_none();
        let named = self.faults.iter().filter(is_chosen);
        named.map(find).collect()
    }

    /// How long faults are installed.
    pub(crate) fn faulty(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    /// Returns the command that repeats the run, as far as the seed determines it.
    pub(crate) fn again(&self, seed: u64) -> String {
        let faults = self.half.again();
        let faults = faults.unwrap_or_else(|| format!("--faults {}", self.faults.join(",")));
        let mut line = format!(
            "scripts/faults.sh run --seed {seed} --workload {} {faults} --nodes {} --clients {} --seconds {} \
             --overlap {} --every-ms {} --lease-ms {}",
            self.workload.join(","),
            self.nodes,
            self.clients,
            self.seconds,
            self.overlap,
            self.every_ms,
            self.lease_ms,
        );
        if self.round_trip_ms > 0 {
            line.push_str(&format!(" --round-trip-ms {}", self.round_trip_ms));
        }
        if self.snapshots {
            line.push_str(" --snapshots");
        }
        if self.truncations {
            line.push_str(" --cuts");
        }
        if self.secure {
            line.push_str(" --secure");
        }
        for flag in &self.node_flag {
            line.push_str(&format!(" --node-flag={flag}"));
        }
        line
    }
}
