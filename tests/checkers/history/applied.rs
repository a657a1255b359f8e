//! The logs of applied entries, as the nodes report them.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::books::Fate;
use super::operation::{Call, DEAL};
use super::read::{FormatError, parse_lines, read_text};

/// One command that a node applied. A log entry may carry several commands: then several lines share an index, in the
/// order of application. Entries of Raft itself are left out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// Log index.
    pub index: u64,
    /// Term of the leader that proposed it.
    pub term: u64,
    /// Its log time, in nanoseconds since 1970. Nothing ends by itself in a log without times.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub time_ns: u64,
    /// Idempotency key.
    pub op: String,
    /// As in the history.
    pub f: String,
    /// As in the history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The argument, as in an invoke. A deal has none, because the log has only what a node made of it.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub value: Value,
    /// For `cas` and `transfer`, whether the write was applied. For a write to the ledger, the
    /// result of each part (see [`fits`]). For a deal, its postings or [`REFUSED`]. Otherwise absent.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub result: Value,
    /// The state machine recognised a retry and answered from its table.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dup: bool,
}

fn is_zero(time_ns: &u64) -> bool {
    *time_ns == 0
}

/// A part of a write succeeded, in this entry or before. The log does not tell these apart for a
/// retry with an idempotency key.
pub const DONE: &str = "done";
/// The part was refused, and the log gives no reason.
pub const REFUSED: &str = "refused";
/// The log does not give the result of the part.
pub const UNSAID: &str = "unsaid";

/// Returns true if the result in an applied log is consistent with `fate`. The log gives `created`,
/// `exists`, the code of a refusal, or one of the less precise results above.
pub fn fits(said: &str, fate: &Fate) -> bool {
    match said {
        UNSAID => true,
        DONE => fate.is_done(),
        REFUSED => !fate.is_done(),
        exact => exact == fate.result,
    }
}

/// The applied log of one node.
#[derive(Clone, Debug)]
pub struct NodeLog {
    /// The id of the node.
    pub node: u64,
    /// In the order of application.
    pub entries: Vec<Entry>,
}

impl NodeLog {
    /// Reads and validates a file.
    pub fn load(node: u64, path: &Path) -> Result<NodeLog, FormatError> {
        NodeLog::parse(node, &path.display().to_string(), &read_text(path)?)
    }

    /// Reads and validates a text.
    pub fn parse(node: u64, name: &str, text: &str) -> Result<NodeLog, FormatError> {
        let entries: Vec<Entry> = parse_lines(name, text)?;
        let mut last: Option<&Entry> = None;
        for (number, entry) in entries.iter().enumerate() {
            check(last, entry).map_err(|reason| FormatError {
                name: name.to_owned(),
                line: number + 1,
                reason,
            })?;
            last = Some(entry);
        }
        Ok(NodeLog { node, entries })
    }

    /// The commands of each index.
    pub fn by_index(&self) -> BTreeMap<u64, &[Entry]> {
        self.entries
            .chunk_by(|a, b| a.index == b.index)
            .map(|chunk| (chunk[0].index, chunk))
            .collect()
    }
}

fn check(last: Option<&Entry>, entry: &Entry) -> Result<(), String> {
    if entry.f != DEAL && !Call::parse(&entry.f, &entry.value)?.is_write() {
        return Err("a read is in the log".to_owned());
    }
    let Some(last) = last else { return Ok(()) };
    if entry.index < last.index {
        return Err(format!(
            "index {} is below the line above, {}",
            entry.index, last.index
        ));
    }
    if entry.term < last.term || (entry.index == last.index && entry.term != last.term) {
        return Err(format!("term {} after term {}", entry.term, last.term));
    }
    Ok(())
}
