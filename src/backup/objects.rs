//! Names and contents of the objects of one cluster. `docs/formats.md` has the layout.
//!
//! The names say which moments an object covers, so a list is enough to plan a restore.

use std::fmt;

use quorate_machine::BackupKeyId;
use quorate_machine::calendar::rfc3339;
use quorate_storage::{Applied, LogEntry};
use serde::{Deserialize, Serialize};

pub const HEAD: &str = "head";
pub const LOG: &str = "log";
pub const FULL: &str = "full";
pub const DONE: &str = "done";
pub const STATE: &str = "state";
pub const PERIODS: &str = "periods";
pub const GAPS: &str = "gaps";
pub const FORKS: &str = "forks";

/// Returns the folder of the period files with this `key`. A rotation thus overwrites no file, which
/// may be the only copy.
pub fn periods_folder(key: Option<BackupKeyId>) -> String {
    match key {
        Some(id) => format!("{PERIODS}-{id}"),
        None => PERIODS.to_owned(),
    }
}

/// A state of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Point {
    /// Log index of its last entry.
    pub index: u64,
    /// The state has every write that was acknowledged before this time, and no entry with this or
    /// a later log time. In nanoseconds since 1970.
    pub time_ns: u64,
}

impl Point {
    /// Returns the point of the state `applied`. `confirmed_ns` is a time after which a majority
    /// has confirmed that this state is current.
    pub(crate) fn of(applied: &Applied, confirmed_ns: Option<u64>) -> Point {
        Point {
            index: applied.log_id.map_or(0, |id| id.index),
            time_ns: applied
                .time_ns
                .saturating_add(1)
                .max(confirmed_ns.unwrap_or(0)),
        }
    }

    pub(crate) fn name(self) -> String {
        format!("{}-{}", sortable(self.index), self.time_ns)
    }

    pub(crate) fn parse(name: &str) -> Option<Point> {
        let [index, time_ns] = numbers(name)?.try_into().ok()?;
        Some(Point { index, time_ns })
    }

    /// Returns the path of the manifest of the full backup at this point.
    pub(crate) fn manifest_path(self) -> String {
        format!("{FULL}/{}", self.name())
    }

    /// Returns the path of an empty object that is written after the manifest, and removed before
    /// it. It tells a lost manifest from an interrupted upload or clean-up.
    pub(crate) fn marker_path(self) -> String {
        format!("{DONE}/{}", self.name())
    }

    /// Returns the folder with the database of the full backup at this point.
    pub(crate) fn state_folder(self) -> String {
        format!("{STATE}/{}", self.name())
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "log index {} ({})", self.index, rfc3339(self.time_ns))
    }
}

/// Formats a log index so that names sort by it.
pub fn sortable(index: u64) -> String {
    format!("{index:020}")
}

fn numbers(name: &str) -> Option<Vec<u64>> {
    name.split('-').map(|part| part.parse().ok()).collect()
}

/// The only object that changes. Without it, the loss of the last segments would go unnoticed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub epoch: u64,
    /// The log was uploaded without a gap from here on.
    pub start: Point,
    /// End of the uploaded log.
    pub end: Point,
    /// Hash of the entry at `end`, unless it was purged before the upload.
    pub entry_hash: Option<[u8; 32]>,
    /// The newest state that can be restored. After a gap, it stays before `end` until the next
    /// full backup.
    pub restorable: Option<Point>,
    /// The newest full backup.
    pub full: Option<Point>,
}

impl Head {
    /// Returns whether this head says no more than `before`, except that time has passed.
    pub fn only_prolongs(&self, before: &Head) -> bool {
        let facts = |head: &Head| {
            let restorable = head.restorable.map(|point| point.index);
            (head.start, head.end.index, restorable, head.full)
        };
        facts(self) == facts(before)
    }
}

/// The name of a [`Segment`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// Log index of the last entry.
    pub last: u64,
    /// Log index before the first entry.
    pub after: u64,
    /// If the segment has a digest, the [`Point::time_ns`] of its end.
    pub time_ns: Option<u64>,
}

impl SegmentName {
    pub fn path(self) -> String {
        let time = self.time_ns.map(|time_ns| format!("-{time_ns}"));
        format!(
            "{LOG}/{}-{}{}",
            sortable(self.last),
            self.after,
            time.unwrap_or_default()
        )
    }

    pub fn parse(name: &str) -> Option<SegmentName> {
        let (last, after, time_ns) = match numbers(name)?[..] {
            [last, after] => (last, after, None),
            [last, after, time_ns] => (last, after, Some(time_ns)),
            _ => return None,
        };
        Some(SegmentName {
            last,
            after,
            time_ns,
        })
    }

    /// Returns the end of the segment, if a digest proves it.
    pub fn proven_end(self) -> Option<Point> {
        Some(Point {
            index: self.last,
            time_ns: self.time_ns?,
        })
    }
}

/// Consecutive committed entries.
#[derive(Debug, Serialize, Deserialize)]
pub struct Segment {
    pub entries: Vec<LogEntry>,
    /// Digest of the cluster after the last entry. A node knows only its present digest, so if an
    /// upload needs several segments, only the last one has it.
    pub digest: Option<[u8; 32]>,
}

/// Entries that the leader has purged before it could upload them. The name is its whole content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// Log index before the first lost entry.
    pub after: u64,
    /// The upload continues from here.
    pub end: Point,
}

impl Gap {
    pub fn path(self) -> String {
        format!("{GAPS}/{}-{}", self.end.name(), self.after)
    }

    pub fn parse(name: &str) -> Option<Gap> {
        let [index, time_ns, after] = numbers(name)?.try_into().ok()?;
        Some(Gap {
            after,
            end: Point { index, time_ns },
        })
    }
}
