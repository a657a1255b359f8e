//! The reports of a run: `run.json`, `report.md`, `timeline.html` and `nemesis.jsonl`.

pub(crate) mod summary;
pub(crate) mod timeline;

use std::fs;
use std::path::Path;

use anyhow::Context as _;
use serde::Serialize;

use crate::checkers::{Judgement, Limits, is_green, judge};
use crate::history::History;
use crate::history::event::NEMESIS;
use crate::run::{Evidence, Plan};
use crate::statistics::{Statistics, measure};

/// The content of `run.json`.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Report {
    /// The version of the file format, which is 1.
    pub(crate) format: u32,
    /// `green` or `red`.
    pub(crate) verdict: &'static str,
    /// The plan.
    pub(crate) plan: Plan,
    /// The verdict of each checker.
    pub(crate) promises: Vec<Judgement>,
    /// The events in numbers.
    pub(crate) statistics: Statistics,
}

impl Report {
    /// From the evidence and the judgements on it.
    pub(crate) fn new(evidence: &Evidence, promises: Vec<Judgement>) -> Report {
        Report {
            format: 1,
            verdict: if is_green(&promises) { "green" } else { "red" },
            plan: evidence.plan.clone(),
            promises,
            statistics: measure(evidence),
        }
    }

    /// Writes every file into the run directory.
    pub(crate) fn write(&self, evidence: &Evidence, dir: &Path) -> anyhow::Result<()> {
        write(
            &dir.join("run.json"),
            &(serde_json::to_string_pretty(self)? + "\n"),
        )?;
        write(&dir.join("report.md"), &summary::markdown(self))?;
        write(&dir.join("timeline.html"), &timeline::html(self, evidence))?;
        write(&dir.join("nemesis.jsonl"), &nemesis(&evidence.history))?;
        Ok(())
    }
}

/// Checks a run directory, writes the reports to `out` and prints the summary. Returns true if the
/// run is green.
pub fn check(dir: &Path, out: &Path, limits: &Limits, say: impl Fn(&str)) -> anyhow::Result<bool> {
    let evidence = Evidence::load(dir)?;
    let report = Report::new(&evidence, judge(&evidence, limits));
    report.write(&evidence, out)?;
    say(&summary::markdown(&report));
    Ok(report.verdict == "green")
}

/// The lines of the nemesis, each with its index in the history.
pub(crate) fn nemesis(history: &History) -> String {
    let events = history.events.iter();
    let events = events.filter(|event| event.process == NEMESIS);
    let lines = events.map(|event| serde_json::to_string(event).expect("an event is JSON"));
    lines.map(|line| line + "\n").collect()
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(path, text).with_context(|| path.display().to_string())
}
