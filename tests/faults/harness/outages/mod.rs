//! Hundreds of outages under a load of millions of transfers. No acknowledged transfer may be lost
//! or posted twice.
//!
//! This load is too large for a history. Instead, the ids and amounts of a batch follow from the
//! seed, the client and a number ([`load`]), and a client repeats each batch until it gets a
//! response. At the end, every batch must exist completely, and the accounts on every node must
//! contain it exactly once ([`audit`]).
//!
//! The seed determines the outages ([`schedule`]): one node, a majority or all nodes are killed, lose their power, have a full disk, or end
//! at a crash point, between two steps that make something durable. A run of crash points uses several clusters, one after the other, and
//! audits each.

mod audit;
mod load;
mod schedule;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::Args;
use quorate_checkers::statistics::Snapshots;
use serde_json::{Value, json};

use self::load::{Load, Tally};
use self::schedule::Schedule;
use super::nodes::{Nodes, Pace};
use super::{Common, disks};

/// How a node is hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// SIGKILL.
    Kill,
    /// Its power is cut: its process ends, and what was not synced is gone.
    PowerCut,
    /// Its disk is filled to the last block, which the node must survive.
    Fill,
    /// The node sleeps or ends at a crash point ([`quorate_machine::mutants::CRASH_POINTS`]). Where
    /// possible, half of the nodes that end also lose power.
    Point,
}

/// Outages under a load of transfers.
#[derive(Clone, Debug, Args)]
pub struct Options {
    /// How many nodes are hit, each counted that is hit together with others.
    #[arg(long)]
    hits: Option<u64>,
    /// How many transfers are to be acknowledged meanwhile.
    #[arg(long)]
    transfers: Option<u64>,
    /// Transfers in a request.
    #[arg(long, default_value_t = 20)]
    batch: u64,
    /// Clients, each with one request at a time.
    #[arg(long, default_value_t = 8)]
    clients: u64,
    /// The pause of a client between two batches in milliseconds, in the mean.
    #[arg(long, default_value_t = 20)]
    think_ms: u64,
    /// How many nodes.
    #[arg(long, default_value_t = 3)]
    nodes: u64,
    /// The nodes' lease in milliseconds, which is the longest time to an election.
    #[arg(long, default_value_t = 700)]
    lease_ms: u64,
    #[command(flatten)]
    common: Common,
}

/// The default numbers of hits and transfers.
const KILLS: (u64, u64) = (1000, 1_000_000);
const POWER_CUTS: (u64, u64) = (300, 300_000);
const FILLS: (u64, u64) = (50, 50_000);
const POINTS: (u64, u64) = (400, 200_000);

/// Settings with which outages also hit log purges, index flushes and truncations.
const FLAGS: &[&str] = &[
    "--log-segment-bytes",
    "2MiB",
    "--log-keep-bytes",
    "4MiB",
    "--snapshot-log-bytes",
    "16MiB",
    "--seal-journal-bytes",
    "8MiB",
    "--cut-every",
    "1s",
    "--state-cache-bytes",
    "32MiB",
];

/// The same, so small that every crash point is passed within seconds.
const SMALL: &[&str] = &[
    "--log-segment-bytes",
    "256KiB",
    "--log-keep-bytes",
    "256KiB",
    "--snapshot-log-bytes",
    "1MiB",
    "--snapshot-every",
    "1s",
    "--seal-journal-bytes",
    "1MiB",
    "--cut-every",
    "1s",
    "--state-cache-bytes",
    "32MiB",
];

/// A violation, or a failure of the harness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    /// `lost`, `doubled`, `books`, `crash`, `reads`, `unnoticed`, `coverage`, or `failure`, which is one of the harness.
    pub(crate) kind: &'static str,
    /// A description for reports.
    pub(crate) what: String,
}

impl Finding {
    fn new(kind: &'static str, what: impl Into<String>) -> Finding {
        Finding {
            kind,
            what: what.into(),
        }
    }
}

impl Outage {
    fn command(self) -> &'static str {
        match self {
            Outage::Kill => "kills",
            Outage::PowerCut => "cuts",
            Outage::Fill => "full",
            Outage::Point => "points",
        }
    }
}

/// Runs the outages. Returns true if there was no finding.
pub fn play(outage: Outage, options: &Options, say: impl Fn(&str)) -> anyhow::Result<bool> {
    anyhow::ensure!((2..=7).contains(&options.nodes), "from 2 to 7 nodes");
    anyhow::ensure!(
        (1..=8190).contains(&options.batch) && options.clients > 0,
        "a batch has from 1 to 8,190 transfers, and somebody must send it"
    );
    let (hits, transfers) = match outage {
        Outage::Kill => KILLS,
        Outage::PowerCut => POWER_CUTS,
        Outage::Fill => FILLS,
        Outage::Point => POINTS,
    };
    let aim = Aim {
        hits: options.hits.unwrap_or(hits),
        transfers: options.transfers.unwrap_or(transfers),
    };
    check_points(outage, options)?;
    let command = outage.command();
    let (seed, dir) = options.common.begin(&format!("{command}-"))?;
    say(&format!(
        "SEED {seed}\nREPRODUCE scripts/faults.sh {command} --seed {seed} --hits {} --transfers {} --batch {} --clients {} \
         --think-ms {} --nodes {} --lease-ms {}\nRUN {}",
        aim.hits,
        aim.transfers,
        options.batch,
        options.clients,
        options.think_ms,
        options.nodes,
        options.lease_ms,
        dir.display()
    ));
    let binary = options.common.binary();
    let start = Instant::now();
    let mut schedule = Schedule::new(outage, seed, aim);
    let (mut tally, mut all_outputs, mut clusters) = (Tally::default(), BTreeMap::new(), 0);
    let findings = loop {
        let Some(mut nodes) = prepare_nodes(outage, options, &dir, &binary, &say)? else {
            return Ok(true);
        };
        clusters += 1;
        let findings = under_load(
            &mut schedule,
            &mut tally,
            options,
            seed,
            &mut nodes,
            &binary,
            &say,
        );
        for (name, output) in outputs(&nodes) {
            all_outputs.insert(format!("{clusters}/{name}"), output);
        }
        drop(nodes);
        if !findings.is_empty() || schedule.is_done() {
            break findings;
        }
        // The audit of the next cluster must read only the output of its own nodes.
        fs::rename(dir.join("logs"), dir.join(format!("logs-{clusters}")))?;
        super::tidy_up(&dir)?;
    };
    let told = json!({
        "outages": schedule.told(), "load": tally.told(options.batch), "snapshots": Snapshots::of(&all_outputs), "clusters": clusters,
    });
    let about = json!({"seed": seed, "nodes": options.nodes, "about": super::plan::about(&binary)});
    conclude(command, about, &told, &findings, start.elapsed(), &dir, say)
}

/// Returns the nodes of a new cluster with their disks, or `None` if this machine cannot cause the outage.
fn prepare_nodes(
    outage: Outage,
    options: &Options,
    dir: &Path,
    binary: &Path,
    say: &impl Fn(&str),
) -> anyhow::Result<Option<Nodes>> {
    let pace = Pace::of_lease(Duration::from_millis(options.lease_ms));
    let mut nodes = Nodes::new(dir, binary, options.nodes, pace, &[])?;
    let (flags, size) = match outage {
        // The load continues while the harness waits for crash points, so it needs more space.
        Outage::Point => (SMALL, "3G"),
        _ => (FLAGS, disks::SIZE),
    };
    nodes.set_snapshots(flags);
    if outage != Outage::Kill
        && let Err(error) = nodes.make_disks(size)
    {
        let without =
            format!("no disks of the nodes' own ({error:#}); that takes root and loop devices");
        if outage != Outage::Point {
            say(&format!("skipped: {}: {without}", outage.command()));
            return Ok(None);
        }
        say(&format!("skipped: power cuts at crash points: {without}"));
    }
    Ok(Some(nodes))
}

/// The numbers of hits and transfers to reach.
#[derive(Clone, Copy, Debug)]
struct Aim {
    hits: u64,
    transfers: u64,
}

/// Refuses a cluster that is too small, and a binary without crash points.
fn check_points(outage: Outage, options: &Options) -> anyhow::Result<()> {
    if outage != Outage::Point {
        return Ok(());
    }
    anyhow::ensure!(
        options.nodes > 2,
        "points needs a cluster that goes on without one node"
    );
    let binary = options
        .common
        .binary
        .as_ref()
        .context("no binary with crash points is named")?;
    let version = Command::new(binary).arg("--version").output()?;
    anyhow::ensure!(
        String::from_utf8_lossy(&version.stdout).contains("built with mutants"),
        "{} has no crash points: scripts/faults.sh points builds one that has",
        binary.display()
    );
    Ok(())
}

/// Forms the cluster, plays the outages under the load, and audits. Returns the findings.
fn under_load(
    schedule: &mut Schedule,
    tally: &mut Tally,
    options: &Options,
    seed: u64,
    nodes: &mut Nodes,
    binary: &Path,
    say: &impl Fn(&str),
) -> Vec<Finding> {
    let failed = |error: anyhow::Error| Finding::new("failure", format!("{error:#}"));
    let begun = schedule
        .begin(nodes)
        .and_then(|()| super::form(nodes))
        .and_then(|()| load::open(nodes))
        .and_then(|()| super::finish::set_retention(nodes, "1s"));
    if let Err(error) = begun {
        return vec![failed(error)];
    }
    let load = Arc::new(Load::new(nodes, seed, options.batch, options.think_ms));
    let clients = load::start(&load, options.clients);
    let mut findings: Vec<Finding> = schedule
        .play(nodes, &load, tally.acked, say)
        .map_err(failed)
        .err()
        .into_iter()
        .collect();
    let healed = super::finish::heal(nodes);
    if let Err(error) = healed {
        findings.push(failed(error.context("healed")));
    }
    let sent = load::end(&load, clients);
    findings.extend(load.findings());
    findings.extend(schedule.findings(&load));
    if findings.is_empty() {
        // A node must recognize repeated transfers without their files.
        let _ = fs::remove_dir_all(nodes.data_dir(nodes.ids()[0]).join("periods"));
        findings.extend(audit::of_books(nodes, &load, &sent).unwrap_or_else(|e| vec![failed(e)]));
    }
    findings.extend(audit::of_nodes(nodes, binary).unwrap_or_else(|e| vec![failed(e)]));
    load.add_to(tally);
    findings
}

/// The output of all nodes, by file name. Removed nodes are included.
fn outputs(nodes: &Nodes) -> BTreeMap<String, String> {
    let log = |(id, _)| (format!("n{id}.log"), output(nodes, id));
    nodes.roster().ever().into_iter().map(log).collect()
}

/// The output of a node. An unreadable file counts as empty.
fn output(nodes: &Nodes, id: u64) -> String {
    let bytes = fs::read(nodes.log(id)).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Prints the findings and writes them into `dir`. Removes the nodes' data after a green run. Returns whether it was green.
fn conclude(
    command: &str,
    mut about: Value,
    told: &Value,
    findings: &[Finding],
    took: Duration,
    dir: &Path,
    say: impl Fn(&str),
) -> anyhow::Result<bool> {
    let is_green = findings.is_empty();
    for finding in findings.iter().take(quorate_checkers::checkers::FACTS_MAX) {
        say(&format!(
            "{}: {}",
            finding.kind.to_uppercase(),
            finding.what
        ));
    }
    let count = |kind: &str| {
        findings
            .iter()
            .filter(|finding| finding.kind == kind)
            .count()
    };
    say(&format!(
        "{} {command}, seed {}: {}; {}; {} lost, {} doubled, {} other findings; {:.0} s",
        if is_green { "GREEN" } else { "RED" },
        about["seed"],
        told["outages"]["told"].as_str().unwrap_or_default(),
        told["load"]["told"].as_str().unwrap_or_default(),
        count("lost"),
        count("doubled"),
        findings.len() - count("lost") - count("doubled"),
        took.as_secs_f64(),
    ));
    let found = findings
        .iter()
        .map(|finding| json!({"kind": finding.kind, "what": finding.what}));
    about["command"] = json!(command);
    about["verdict"] = json!(if is_green { "green" } else { "red" });
    about["seconds"] = json!(took.as_secs_f64());
    about["happened"] = told.clone();
    about["findings"] = json!(found.collect::<Vec<_>>());
    fs::write(
        dir.join("volume.json"),
        serde_json::to_string_pretty(&about)? + "\n",
    )?;
    if is_green {
        super::tidy_up(dir)?;
    }
    Ok(is_green)
}
