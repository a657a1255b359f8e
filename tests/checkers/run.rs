//! A run directory: what the harness leaves for the checkers, and where the checkers put what they found.
//!
//! | file | written by | what |
//! |---|---|---|
//! | `plan.json` | harness | [`Plan`]: seed, command, what must have happened for the run to count |
//! | `history.jsonl` | harness | the history, see [`crate::history`] |
//! | `logs/nN.applied.jsonl` | harness | what node N applied, as far as its log holds it in the end |
//! | `logs/nN-K.applied.jsonl` | harness | what it applied before, as it was collected while the run went on |
//! | `logs/nN.log` | nodes | what node N printed |
//! | `operator.txt` | harness | what was asked of the nodes to change the members, and answered, for people |
//! | `final.json` | harness | [`FinalState`] of every node after the last heal |
//! | `damage.txt` | harness | what the nodes' own checks found wrong in their directories then, a line each, if anything |
//! | `run.json`, `report.md`, `timeline.html`, `nemesis.jsonl` | checkers | see [`crate::report`] |
//!
//! The checkers never write what they read, so a directory can be checked again and again.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use crate::history::History;
use crate::history::applied::NodeLog;

/// The plan of a run, written by the harness.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The version of the file format, which is 1.
    pub format: u32,
    /// Everything random in the run is drawn from it.
    pub seed: u64,
    /// The workloads.
    pub workload: String,
    /// The nodes that the cluster began with.
    pub nodes: Vec<u64>,
    /// The nodes that it ended with, if that is known: the others were removed.
    #[serde(default)]
    pub members: Vec<u64>,
    /// Facts for people: the command that repeats the run, and the versions of source, binary and kernel.
    #[serde(default)]
    pub about: BTreeMap<String, String>,
    /// The least that must have happened for the run to count.
    #[serde(default)]
    pub expect: Expect,
    /// Processes that ended.
    #[serde(default)]
    pub exits: Vec<Exit>,
}

/// The minimum coverage of a run. A run with less is red.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Expect {
    /// Checkers that must have found something to check.
    pub promises: Vec<String>,
    /// Kinds of operation, each with an answer: `write`, `read/lease`.
    pub operations: Vec<String>,
    /// Answered operations in all.
    pub answers_min: usize,
    /// By class, how often a fault was installed at least.
    pub faults: BTreeMap<String, Installs>,
    /// Share, in percent, of lease reads in the phase without faults that a lease served.
    pub lease_served_min_percent: f64,
    /// Snapshots that the nodes must have made and installed, and whether the logs must have been purged.
    pub snapshots: Snapshots,
    /// The minimum number of index flushes on each node. Without them, all reads would come from
    /// memory.
    pub seals: u64,
    /// A final phase in which every key was written, and read at every level in `operations`.
    pub final_phase: bool,
    /// Lines of the nodes' logs that contain one of these are no crash.
    pub crash_lines: Vec<String>,
}

/// How often a fault must have been installed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Installs {
    /// The total number.
    pub times: usize,
    /// How many of them hit the leader.
    #[serde(default)]
    pub on_leader: usize,
}

/// The least number of snapshots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Snapshots {
    /// Made, by all nodes together.
    pub made: usize,
    /// Received and installed.
    pub installed: usize,
    /// Every log must begin after its first entry.
    pub purged: bool,
}

/// A process that ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exit {
    /// The id of the node.
    pub node: u64,
    /// `signal 9`, `code 0`.
    pub status: String,
    /// Whether the nemesis or the end of the run did it, or a refused start was due.
    pub expected: bool,
}

/// A node after the last heal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinalState {
    /// The id of the node.
    pub node: u64,
    /// The applied index.
    pub applied: u64,
    /// The digest of the state there.
    pub digest: String,
    /// The first index in its log: everything before is purged.
    #[serde(default)]
    pub first: u64,
    /// The log index from which its applied log was collected without a gap. The node may have archived earlier entries before the
    /// harness read them.
    #[serde(default)]
    pub resumed_at: u64,
    /// The number of its index flushes.
    #[serde(default)]
    pub seals: u64,
    /// Its digests at earlier indexes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub marks: Vec<Mark>,
}

/// The digest of a node's state at some index before the last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mark {
    /// The index.
    pub index: u64,
    /// The digest there.
    pub digest: String,
    /// Which part of the node says so: `snapshot` or `journal`.
    pub by: String,
}

/// Everything that the checkers may look at.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The plan of the run.
    pub plan: Plan,
    /// The history of the clients.
    pub history: History,
    /// The applied log of each node, and earlier pieces of it.
    pub logs: Vec<NodeLog>,
    /// Where the nodes ended.
    pub finals: Vec<FinalState>,
    /// Damage in the directories, found by the nodes' own checks.
    pub damage: Vec<String>,
    /// The output of the nodes, by file name.
    pub output: BTreeMap<String, String>,
}

impl Evidence {
    /// Reads a run directory.
    pub fn load(dir: &Path) -> anyhow::Result<Evidence> {
        let plan: Plan = json_file(&dir.join("plan.json"))?;
        anyhow::ensure!(
            plan.format == 1,
            "plan.json has format {}, known is 1",
            plan.format
        );
        let mut evidence = Evidence {
            plan,
            history: History::load(&dir.join("history.jsonl"))?,
            output: output_of_nodes(dir)?,
            ..Evidence::default()
        };
        let finals = dir.join("final.json");
        if finals.exists() {
            evidence.finals = json_file(&finals)?;
        }
        let damage = dir.join("damage.txt");
        if damage.exists() {
            let lines = fs::read_to_string(damage)?;
            evidence.damage = lines.lines().map(str::to_owned).collect();
        }
        for path in files(&dir.join("logs"))? {
            if let Some(node) = applied_log_of(name_of(&path)) {
                evidence.logs.push(NodeLog::load(node, &path)?);
            }
        }
        Ok(evidence)
    }

    /// Reads the history and the output of a run in progress, which has no plan yet.
    pub fn so_far(dir: &Path, expect: Expect) -> anyhow::Result<Evidence> {
        let path = dir.join("history.jsonl");
        let text = text_file(&path)?;
        // The last line may be written only in part.
        let complete = text.rfind('\n').map_or("", |end| &text[..=end]);
        Ok(Evidence {
            plan: Plan {
                expect,
                ..Plan::default()
            },
            history: History::parse(&path.display().to_string(), complete)?,
            output: output_of_nodes(dir)?,
            ..Evidence::default()
        })
    }
}

/// Returns the output of the nodes, by file name.
fn output_of_nodes(dir: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let paths = files(&dir.join("logs"))?;
    let logs = paths.iter().filter(|path| name_of(path).ends_with(".log"));
    logs.map(|path| Ok((name_of(path).to_owned(), text_file(path)?)))
        .collect()
}

fn name_of(path: &Path) -> &str {
    let name = path.file_name().and_then(|name| name.to_str());
    name.unwrap_or_default()
}

/// The text of a file that may end within a character.
fn text_file(path: &Path) -> anyhow::Result<String> {
    let bytes = fs::read(path).with_context(|| path.display().to_string())?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The node whose applied log, or a piece of it, has this name: 3 of `n3.applied.jsonl` and of `n3-1.applied.jsonl`.
fn applied_log_of(name: &str) -> Option<u64> {
    let named = name.strip_prefix('n')?.strip_suffix(".applied.jsonl")?;
    let (node, _) = named.split_once('-').unwrap_or((named, ""));
    node.parse().ok()
}

fn json_file<T: for<'a> Deserialize<'a>>(path: &Path) -> anyhow::Result<T> {
    let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    serde_json::from_str(&text).with_context(|| path.display().to_string())
}

/// The files of a folder in the order of their names; none if there is no such folder.
fn files(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !dir.exists() {
        return Ok(Vec::new());
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).with_context(|| dir.display().to_string())? {
        files.push(entry?.path());
    }
    files.sort();
    Ok(files)
}
