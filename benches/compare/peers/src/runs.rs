//! The results of all measurements. Their file has one line of JSON for each round of each side.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use statrs::statistics::Statistics;

/// A kind of figure. An item is a request, or one transfer or payment of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Measure {
    /// Items per second.
    Rate,
    /// The median latency in milliseconds.
    P50,
    /// The 99th percentile of the latency in milliseconds.
    P99,
    /// Microseconds of CPU time of all nodes for an item.
    Cpu,
    /// Instructions of all nodes for an item.
    Instructions,
    /// System calls of all nodes for an item.
    SystemCalls,
    /// Cores that other programs used.
    OtherLoad,
}

impl Measure {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Measure::Rate => "rate",
            Measure::P50 => "p50",
            Measure::P99 => "p99",
            Measure::Cpu => "CPU",
            Measure::Instructions => "instructions",
            Measure::SystemCalls => "system calls",
            Measure::OtherLoad => "other load",
        }
    }
}

/// One round of one side.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Run {
    pub(crate) workload: String,
    pub(crate) system: String,
    pub(crate) round: u32,
    pub(crate) clients: usize,
    pub(crate) figures: BTreeMap<Measure, f64>,
    /// The number of failed requests for each reason.
    pub(crate) errors: BTreeMap<String, u64>,
}

impl Run {
    /// Prints the line of this run at once, so that a later failure does not lose it.
    pub(crate) fn print(&self) -> Result<()> {
        println!("{}", serde_json::to_string(self)?);
        Ok(())
    }
}

pub(crate) fn read(path: &Path) -> Result<Vec<Run>> {
    let context = || format!("reading {}", path.display());
    let text = fs::read_to_string(path).with_context(context)?;
    let runs: Result<_, _> = text.lines().map(serde_json::from_str).collect();
    runs.with_context(context)
}

/// Returns the runs of one row of the table.
pub(crate) fn select<'a>(runs: &'a [Run], workload: &str, system: &str) -> Vec<&'a Run> {
    let is_wanted = |run: &&Run| run.workload == workload && run.system == system;
    runs.iter().filter(is_wanted).collect()
}

/// Returns a ratio for each round in which both sides have this figure.
pub(crate) fn ratios(numerators: &[&Run], denominators: &[&Run], measure: Measure) -> Vec<f64> {
    // Several runs of a side in one round are not independent, so they count as one.
    let figure = |runs: &[&Run], round: u32| {
        let runs = runs.iter().filter(|run| run.round == round);
        let values: Vec<&f64> = runs.filter_map(|run| run.figures.get(&measure)).collect();
        (!values.is_empty()).then(|| values.mean())
    };
    let rounds: BTreeSet<u32> = numerators.iter().map(|run| run.round).collect();
    let ratio = |round| Some(figure(numerators, round)? / figure(denominators, round)?);
    rounds.into_iter().filter_map(ratio).collect()
}
