//! Many runs, one table.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use serde::Serialize;
use statrs::statistics::{Data, Max, Median, Min};

use crate::runs::{self, Measure, Run};
use crate::stats::Interval;

/// The side that the others are compared with.
const OURS: &str = "quorate";

/// Print a row for each workload and side.
#[derive(Args, Debug)]
pub(crate) struct Table {
    runs: PathBuf,
    /// Print JSON instead, with all runs and with this description of the machine.
    #[arg(long, value_name = "CONDITIONS")]
    json: Option<String>,
}

#[derive(Serialize)]
struct Report<'a> {
    conditions: &'a str,
    rows: &'a [Row<'a>],
    runs: &'a [Run],
}

/// A figure over all rounds.
#[derive(Serialize)]
struct Spread {
    median: f64,
    min: f64,
    max: f64,
}

#[derive(Serialize)]
struct Row<'a> {
    workload: &'a str,
    system: &'a str,
    clients: usize,
    errors: u64,
    figures: BTreeMap<Measure, Spread>,
    /// The figures of Quorate, divided by those of this row.
    quorate_times: BTreeMap<Measure, Interval>,
}

impl Table {
    pub(crate) fn run(&self) -> Result<()> {
        let runs = runs::read(&self.runs)?;
        let mut rows: Vec<Row<'_>> = Vec::new();
        for run in &runs {
            if !rows
                .iter()
                .any(|row| row.workload == run.workload && row.system == run.system)
            {
                rows.push(Row::new(&runs, run));
            }
        }
        match &self.json {
            Some(conditions) => {
                let report = Report {
                    conditions,
                    rows: &rows,
                    runs: &runs,
                };
                println!("{}", serde_json::to_string_pretty(&report)?);
            }
            None => print(&rows),
        }
        Ok(())
    }
}

impl<'a> Row<'a> {
    /// Returns the row to which `first` belongs.
    fn new(runs: &[Run], first: &'a Run) -> Row<'a> {
        let own = runs::select(runs, &first.workload, &first.system);
        let ours = runs::select(runs, &first.workload, OURS);
        let mut row = Row {
            workload: &first.workload,
            system: &first.system,
            clients: first.clients,
            errors: own.iter().flat_map(|run| run.errors.values()).sum(),
            figures: BTreeMap::new(),
            quorate_times: BTreeMap::new(),
        };
        for &measure in first.figures.keys() {
            let values = own.iter().filter_map(|run| run.figures.get(&measure));
            let values = Data::new(values.copied().collect::<Vec<_>>());
            let spread = Spread {
                median: values.median(),
                min: values.min(),
                max: values.max(),
            };
            row.figures.insert(measure, spread);
            if row.system != OURS
                && measure != Measure::OtherLoad
                && let Ok(interval) = Interval::of(&runs::ratios(&ours, &own, measure))
            {
                row.quorate_times.insert(measure, interval);
            }
        }
        row
    }
}

fn cell(measure: Measure, &Spread { median, min, max }: &Spread) -> String {
    match measure {
        Measure::Rate => format!("{median:.0}/s ({min:.0}-{max:.0})"),
        Measure::P50 | Measure::P99 => format!("{median:.2} ms"),
        Measure::Cpu => format!("{median:.1} us"),
        Measure::Instructions => format!("{median:.0}"),
        Measure::SystemCalls => format!("{median:.3}"),
        Measure::OtherLoad => format!("{median:.2} cores"),
    }
}

fn print(rows: &[Row<'_>]) {
    let figures: BTreeSet<_> = rows.iter().flat_map(|row| row.figures.keys()).collect();
    let ratios: BTreeSet<_> = rows
        .iter()
        .flat_map(|row| row.quorate_times.keys())
        .collect();
    let mut head = ["workload", "system", "clients", "errors"]
        .map(str::to_owned)
        .to_vec();
    head.extend(figures.iter().map(|measure| measure.name().to_owned()));
    head.extend(
        ratios
            .iter()
            .map(|measure| format!("Quorate's {}, times", measure.name())),
    );
    println!("| {} |\n|{}", head.join(" | "), "---|".repeat(head.len()));
    for row in rows {
        let figures = figures
            .iter()
            .map(|&measure| Some(cell(*measure, row.figures.get(measure)?)));
        let ratios = ratios
            .iter()
            .map(|&measure| row.quorate_times.get(measure).map(Interval::to_string));
        let cells: Vec<String> = figures
            .chain(ratios)
            .map(Option::unwrap_or_default)
            .collect();
        println!(
            "| {} | {} | {} | {} | {} |",
            row.workload,
            row.system,
            row.clients,
            row.errors,
            cells.join(" | ")
        );
    }
}
