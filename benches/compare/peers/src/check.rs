//! Judges the finished runs by a bound.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;

use crate::runs::{self, Measure, Run};
use crate::stats::{Bound, Interval, Verdict};

/// Print the interval of a ratio for each workload. Fails if all of one is beyond the bound.
#[derive(Args, Debug)]
pub(crate) struct Check {
    runs: PathBuf,
    measure: Measure,
    /// The side whose figure is the numerator.
    of: String,
    /// The side whose figure is the denominator.
    to: String,
    /// The lowest ratio that holds.
    #[arg(long, value_parser = ratio, conflicts_with = "at_most")]
    at_least: Option<f64>,
    /// The highest ratio that holds.
    #[arg(long, value_parser = ratio)]
    at_most: Option<f64>,
    /// Judge only this workload.
    #[arg(long)]
    workload: Option<String>,
}

fn ratio(text: &str) -> Result<f64> {
    let ratio: f64 = text.parse()?;
    ensure!(
        ratio.is_finite() && ratio > 0.0,
        "a ratio is a positive number"
    );
    Ok(ratio)
}

impl Check {
    /// Returns whether no workload fails.
    pub(crate) fn run(&self) -> Result<bool> {
        let bound = match (self.at_least, self.at_most) {
            (Some(least), _) => Bound::AtLeast(least),
            (_, Some(most)) => Bound::AtMost(most),
            (None, None) => bail!("--at-least or --at-most is missing"),
        };
        let runs = runs::read(&self.runs)?;
        let mut passes = true;
        for (workload, interval) in self.intervals(&runs)? {
            let verdict = bound.judge(interval);
            passes &= verdict != Verdict::Fails;
            let word = match verdict {
                Verdict::Holds => "ok",
                Verdict::Undecided => "ok, but the bound is inside the interval",
                Verdict::Fails => "FAILED",
            };
            let name = format!(
                "{workload}: {}, {} / {} ({bound})",
                self.measure.name(),
                self.of,
                self.to
            );
            println!("  {name:<66} {interval}   {word}");
        }
        Ok(passes)
    }

    /// Returns the workloads for which both sides have the figure. There must be one.
    fn intervals<'a>(&self, runs: &'a [Run]) -> Result<Vec<(&'a str, Interval)>> {
        let mut found: Vec<(&str, Interval)> = Vec::new();
        for Run { workload, .. } in runs {
            let is_wanted = self.workload.as_ref().is_none_or(|only| only == workload);
            if !is_wanted || found.iter().any(|(seen, _)| seen == workload) {
                continue;
            }
            let [of, to] = [&self.of, &self.to].map(|side| runs::select(runs, workload, side));
            let ratios = runs::ratios(&of, &to, self.measure);
            if !ratios.is_empty() {
                found.push((workload, Interval::of(&ratios).context(workload.clone())?));
            }
        }
        ensure!(
            !found.is_empty(),
            "no round has the {} of both {} and {}",
            self.measure.name(),
            self.of,
            self.to
        );
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(workload: &str, system: &str, round: u32, rate: f64) -> Run {
        Run {
            workload: workload.to_owned(),
            system: system.to_owned(),
            round,
            figures: [(Measure::Rate, rate)].into(),
            ..Run::default()
        }
    }

    fn check(measure: Measure, workload: Option<&str>) -> Check {
        Check {
            runs: PathBuf::new(),
            measure,
            of: "new".to_owned(),
            to: "old".to_owned(),
            at_least: None,
            at_most: None,
            workload: workload.map(str::to_owned),
        }
    }

    fn runs() -> [Run; 6] {
        [
            run("put", "new", 1, 20.0),
            run("put", "new", 2, 200.0),
            run("put", "old", 2, 100.0),
            run("put", "old", 1, 10.0),
            run("get", "new", 1, 7.0),
            run("get", "new", 2, 9.0),
        ]
    }

    #[test]
    fn a_ratio_pairs_the_same_round_of_the_same_workload() {
        let runs = runs();
        let found = check(Measure::Rate, None)
            .intervals(&runs)
            .expect("both have put");
        let [(workload, interval)] = found[..] else {
            panic!("only one workload has both sides: {found:?}");
        };
        assert_eq!(format!("{workload} {interval}"), "put 2.000 (2.000-2.000)");
    }

    #[test]
    fn a_check_without_figures_does_not_pass() {
        assert!(check(Measure::Cpu, None).intervals(&runs()).is_err());
        assert!(
            check(Measure::Rate, Some("get"))
                .intervals(&runs())
                .is_err()
        );
    }
}
