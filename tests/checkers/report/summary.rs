//! `report.md`: the verdict, each violation with its facts, and the next steps.

use std::fmt::Write as _;

use crate::checkers::{Judgement, Verdict};
use crate::statistics::Statistics;

use super::Report;

/// The text. Writing to a text does not fail, so the results of `writeln!` are not used.
pub(crate) fn markdown(report: &Report) -> String {
    let plan = &report.plan;
    let mut out = String::new();
    let verdict = report.verdict.to_uppercase();
    let _ = writeln!(
        out,
        "# {verdict}: {} on {} nodes, seed {}\n",
        plan.workload,
        plan.nodes.len(),
        plan.seed
    );
    for (name, value) in &plan.about {
        let _ = writeln!(out, "- {name}: {value}");
    }
    happened(&mut out, &report.statistics);
    table(&mut out, &report.promises);
    for judgement in &report.promises {
        facts(&mut out, judgement);
    }
    next_steps(&mut out, report);
    out
}

/// The events of the run.
fn happened(out: &mut String, statistics: &Statistics) {
    let count = |wanted: fn(bool, &str) -> bool| {
        // Only reads have a level.
        let kinds = statistics.operations.iter();
        let outcomes = kinds.flat_map(|(kind, outcomes)| {
            let is_read = kind.contains('/');
            outcomes
                .iter()
                .filter(move |(ended, _)| wanted(is_read, ended))
        });
        outcomes.map(|(_, count)| count).sum::<usize>()
    };
    let _ = writeln!(
        out,
        "- {} operations in {:.1} s: {} answered; of writes {} not applied, {} unknown; {} reads without answer",
        count(|_, _| true),
        statistics.seconds,
        count(|_, ended| ended == "ok"),
        count(|is_read, ended| !is_read && ended == "fail"),
        count(|is_read, ended| !is_read && ended == "info"),
        // A read changes nothing, so nothing of it is unknown.
        count(|is_read, ended| is_read && ended != "ok"),
    );
    let slowest = statistics.latency.iter();
    if let Some((kind, times)) = slowest.max_by(|(_, a), (_, b)| a.p99.total_cmp(&b.p99)) {
        let _ = writeln!(
            out,
            "- slowest kind of operation: {kind}, p50 {:.1} ms, p99 {:.1} ms, max {:.1} ms",
            times.p50, times.p99, times.max
        );
    }
    let snapshots = statistics.snapshots;
    let _ = writeln!(
        out,
        "- another leader {} times; {} retries were recognised; {} snapshots made, {} installed",
        statistics.leader_changes, statistics.retries, snapshots.made, snapshots.installed
    );
    for (name, fault) in &statistics.faults {
        let (installed, on_leader) = (fault.installed, fault.on_leader);
        let _ = write!(
            out,
            "- fault {name}: {installed} times, {on_leader} on the leader"
        );
        if fault.skipped > 0 {
            let reasons: Vec<&str> = fault.reasons.iter().map(String::as_str).collect();
            let _ = write!(
                out,
                "; {} times not possible ({})",
                fault.skipped,
                reasons.join("; ")
            );
        }
        out.push('\n');
    }
}

/// Writes a row for each checker. Those with nothing to check share one line.
fn table(out: &mut String, promises: &[Judgement]) {
    out.push_str("\n| promise | verdict | checked | what is promised |\n|---|---|---|---|\n");
    let mut idle = Vec::new();
    for judgement in promises {
        let (verdict, checked) = match &judgement.verdict {
            Verdict::Valid { checked: 0, .. } => {
                idle.push(judgement.promise);
                continue;
            }
            Verdict::Valid { checked, .. } => ("kept".to_owned(), checked.to_string()),
            Verdict::Violated { found, .. } => (format!("**VIOLATED** ({found})"), "-".to_owned()),
            Verdict::Unknown { .. } => ("**UNKNOWN**".to_owned(), "-".to_owned()),
        };
        let _ = writeln!(
            out,
            "| {} | {verdict} | {checked} | {} |",
            judgement.promise, judgement.says
        );
    }
    if !idle.is_empty() {
        let _ = writeln!(out, "\nNothing to check in this run: {}.", idle.join(", "));
    }
}

fn facts(out: &mut String, judgement: &Judgement) {
    let Judgement { promise, says, .. } = judgement;
    match &judgement.verdict {
        Verdict::Valid { notes, .. } => {
            for note in notes {
                let _ = writeln!(out, "\n{promise}: {note}.");
            }
        }
        Verdict::Unknown { reason } => {
            let _ = writeln!(out, "\n## {promise}: {says}\n\n- not decided: {reason}");
        }
        Verdict::Violated { facts, found } => {
            let _ = writeln!(out, "\n## {promise}: {says}\n");
            for fact in facts {
                let _ = writeln!(out, "- {}", fact.what);
            }
            if *found > facts.len() {
                let _ = writeln!(out, "- and {} more", found - facts.len());
            }
        }
    }
}

fn next_steps(out: &mut String, report: &Report) {
    let click = match report.verdict {
        "red" => ": click a violation, and its operations are numbered and listed",
        _ => ", with the faults behind",
    };
    let _ = writeln!(
        out,
        "\n## What to look at\n\n- `timeline.html`: every operation{click}\n- `logs/`: what each node printed and applied; \
         `history.jsonl`: everything, by its index"
    );
    if let Some(mutant) = report.plan.about.get("mutant") {
        let _ = writeln!(
            out,
            "- the program had an injected bug: `scripts/faults.sh mutants {mutant}`"
        );
    }
}
