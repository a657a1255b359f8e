//! The plan of a run for the checkers: its options, and the least that must have happened.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_checkers::checkers::crash;
use quorate_checkers::run::{Expect, Installs, Plan, Snapshots};

use super::faults::{Fault, Need};
use super::nodes::Nodes;
use super::options::Options;
use super::workloads::Workload;

/// Answered operations that a run must have for each planned second. A slow machine takes longer.
const ANSWERS_PER_SECOND: u64 = 10;
/// Of lease reads without faults, the share that a lease must have served at least, in percent.
const LEASE_MIN: f64 = 20.0;
/// Seconds in which each class of faults must have been installed once.
const SECONDS_AN_INSTALL: u64 = 12;
/// The minimum time in a turn for each class.
const SECONDS_IN_A_TURN: u64 = 2;
/// The time per install in runs with membership changes, where faults often wait for a leader.
const SECONDS_AN_INSTALL_BESIDE: u64 = 15;
/// Each node must have made one index flush in this time, which is generous for a slow machine.
const SECONDS_PER_INDEX_FLUSH: u64 = 20;

/// Writes `plan.json`.
pub(crate) fn write(
    options: &Options,
    seed: u64,
    nodes: &Nodes,
    workloads: &[&'static dyn Workload],
    faults: &[&'static Fault],
    binary: &Path,
    dir: &Path,
) -> anyhow::Result<()> {
    let mut about = about(binary);
    about.insert("again".to_owned(), format!("`{}`", options.again(seed)));
    let plan = Plan {
        format: 1,
        seed,
        workload: options.workload.join(","),
        nodes: nodes.first_ids(),
        members: nodes.ids(),
        about,
        expect: expect(options, nodes, workloads, faults),
        exits: nodes.exits().to_vec(),
    };
    let text = serde_json::to_string_pretty(&plan)? + "\n";
    fs::write(dir.join("plan.json"), text)?;
    Ok(())
}

/// Faults that can be installed here; the others are skipped, which the report says.
fn possible(nodes: &Nodes, faults: &[&'static Fault]) -> Vec<&'static Fault> {
    let possible = faults.iter().copied();
    possible.filter(|fault| fault.is_possible(nodes)).collect()
}

/// The least that must happen in a run.
pub(crate) fn expect(
    options: &Options,
    nodes: &Nodes,
    workloads: &[&'static dyn Workload],
    faults: &[&'static Fault],
) -> Expect {
    let faults = &possible(nodes, faults);
    let mut promises: Vec<String> = Vec::new();
    let mut operations = Vec::new();
    for workload in workloads {
        promises.extend(workload.checkers().iter().map(|name| (*name).to_owned()));
        operations.extend(workload.expects());
    }
    promises.extend(["crash", "coverage"].map(str::to_owned));
    if faults.iter().any(|fault| fault.name == "members") {
        promises.push("members".to_owned());
    }
    for list in [&mut promises, &mut operations] {
        list.sort();
        list.dedup();
    }
    let is_idle = workloads.iter().all(|workload| workload.name() == "idle");
    let per_second = if is_idle { 2 } else { ANSWERS_PER_SECOND };
    Expect {
        promises,
        operations,
        answers_min: usize::try_from(options.seconds * per_second).unwrap_or(usize::MAX),
        faults: installs(options, faults),
        lease_served_min_percent: if is_idle { 0.0 } else { LEASE_MIN },
        snapshots: snapshots(options, faults),
        seals: if options.snapshots && !is_idle {
            (options.seconds / SECONDS_PER_INDEX_FLUSH).max(1)
        } else {
            0
        },
        final_phase: true,
        crash_lines: crash::expected(nodes.has_errors(), nodes.rotted()),
    }
}

/// By class, how often each of these faults must be installed, and meet the leader. The scheduler sees to it.
fn installs(options: &Options, faults: &[&'static Fault]) -> BTreeMap<String, Installs> {
    // Classes come by turns, and a turn of many takes longer.
    let turn = SECONDS_IN_A_TURN * faults.len() as u64;
    let each = match faults.iter().any(|fault| fault.is_beside) {
        true => SECONDS_AN_INSTALL_BESIDE,
        false => SECONDS_AN_INSTALL,
    };
    let times = usize::try_from(options.seconds / each.max(turn)).unwrap_or(usize::MAX);
    let installs = Installs {
        times: times.max(1),
        on_leader: (times / 3).max(1),
    };
    let named = faults.iter().map(|fault| {
        // Faults beside the others take longer: they wait for a majority, which the others disturb.
        let share = |times: usize| match fault.is_beside {
            true => times.div_ceil(3),
            false => times,
        };
        let due = Installs {
            times: share(installs.times),
            on_leader: share(installs.on_leader),
        };
        (fault.name.to_owned(), due)
    });
    named.collect()
}

/// Every node makes more than one in the time. A node that was away for long enough receives one.
fn snapshots(options: &Options, faults: &[&'static Fault]) -> Snapshots {
    if !options.snapshots {
        return Snapshots::default();
    }
    let installed = faults.iter().any(|fault| fault.needs(Need::Snapshots));
    Snapshots {
        made: usize::try_from(2 * options.nodes).unwrap_or(usize::MAX),
        installed: usize::from(installed),
        purged: true,
    }
}

/// The versions of source, binary and system, for people. Unknown ones are left out.
pub(crate) fn about(binary: &Path) -> BTreeMap<String, String> {
    let said = |command: &str, args: &[&str]| {
        let mut asked = Command::new(command);
        let asked = asked.args(args).current_dir(env!("CARGO_MANIFEST_DIR"));
        let output = asked.output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| text.trim().to_owned())
    };
    let hash = fs::read(binary).map(|bytes| blake3::hash(&bytes).to_string());
    let found = [
        ("source", said("git", &["describe", "--always", "--dirty"])),
        // The version of the product without its tests.
        (
            "product",
            said("git", &["rev-parse", "--short", "HEAD:src"]),
        ),
        ("kernel", said("uname", &["-sr"])),
        ("binary", hash.ok()),
        // Of a binary that was built with mutants.
        (
            "mutant",
            std::env::var(quorate_machine::mutants::VARIABLE).ok(),
        ),
    ];
    let found = found.into_iter();
    found
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}
