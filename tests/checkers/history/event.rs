//! One line of a history, as it is in the file.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, Write};
use std::sync::Mutex;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The process number of the nemesis.
pub const NEMESIS: i64 = -1;

/// The kind of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A client begins an operation.
    Invoke,
    /// It happened, and its answer is known.
    Ok,
    /// It did not happen and never will.
    Fail,
    /// Unknown. On lines of the nemesis: something was done.
    Info,
}

/// The consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// Confirmed by a quorum: linearizable.
    Leader,
    /// Within the leader's lease: linearizable while clocks keep their bound.
    Lease,
    /// The state that the asked node had applied: a committed prefix, possibly old.
    Follower,
}

impl Level {
    /// Every level, strongest first.
    pub const ALL: [Level; 3] = [Level::Leader, Level::Lease, Level::Follower];

    /// Returns the name in the history.
    pub fn name(self) -> &'static str {
        match self {
            Level::Leader => "leader",
            Level::Lease => "lease",
            Level::Follower => "follower",
        }
    }

    /// Whether reads at this level must be linearizable.
    pub fn is_linearizable(self) -> bool {
        self != Level::Follower
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One line. Fields that do not apply are absent; an absent `value` and `null` are the same.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    /// Line number from 0.
    pub index: u64,
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// Logical client, or [`NEMESIS`].
    pub process: i64,
    /// Begin or end, and how it ended.
    #[serde(rename = "type")]
    pub kind: Kind,
    /// The operation.
    pub f: String,
    /// The name of its register or set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The argument or the answer.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub value: Value,
    /// Whether a conditional write was applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<bool>,
    /// Asked for in an invoke, reached in an ok.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<Level>,
    /// Which node answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<u64>,
    /// Idempotency key of a write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub op: Option<String>,
    /// The write was answered before and is sent once more, under the same idempotency key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub again: bool,
    /// Where a write was applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_index: Option<u64>,
    /// The applied index that a read saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied: Option<u64>,
    /// The index that a read demanded to see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_index: Option<u64>,
    /// The age, in nanoseconds, that a read would accept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_staleness: Option<u64>,
    /// The bound, in nanoseconds, that the node proved for its answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub staleness: Option<u64>,
    /// Log times that the answer tells, by log index, as texts of one length in UTC.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub times: BTreeSet<(u64, String)>,
    /// Why it failed or is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Event {
    /// An event with its process, kind and operation; the recorder gives it its index and time.
    pub fn new(process: i64, kind: Kind, f: &str) -> Event {
        Event {
            index: 0,
            time: 0,
            process,
            kind,
            f: f.to_owned(),
            key: None,
            value: Value::Null,
            result: None,
            level: None,
            node: None,
            op: None,
            again: false,
            log_index: None,
            applied: None,
            min_index: None,
            max_staleness: None,
            staleness: None,
            times: BTreeSet::new(),
            error: None,
        }
    }
}

// The one writer of a history.

/// Nanoseconds since the start of the run; never runs backwards.
pub type Clock = Box<dyn FnMut() -> u64 + Send>;

/// Writes events in the order in which they happen.
///
/// Clock and file share one lock: an event that another thread could know of has a smaller index. A client records its
/// invoke *before* it sends the first byte and its end *after* it has the last one, so that the interval in the history
/// contains the true one.
pub struct Recorder<W: Write> {
    inner: Mutex<Inner<W>>,
}

struct Inner<W> {
    clock: Clock,
    out: W,
    next_index: u64,
    last_time: u64,
}

impl<W: Write> Recorder<W> {
    /// A recorder on the monotonic clock, which starts now.
    pub fn new(out: W) -> Recorder<W> {
        let start = Instant::now();
        let nanos = move || u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Recorder::with_clock(out, Box::new(nanos))
    }

    /// A recorder on another clock, such as a simulated one.
    pub fn with_clock(out: W, clock: Clock) -> Recorder<W> {
        let inner = Inner {
            clock,
            out,
            next_index: 0,
            last_time: 0,
        };
        Recorder {
            inner: Mutex::new(inner),
        }
    }

    /// Writes one event; returns its index. The index and time that `event` carries are replaced.
    pub fn record(&self, mut event: Event) -> io::Result<u64> {
        let mut inner = self.inner.lock().map_err(|_| poisoned())?;
        // A clock that fell back would make a history that no reader accepts.
        inner.last_time = (inner.clock)().max(inner.last_time);
        (event.index, event.time) = (inner.next_index, inner.last_time);
        let mut line = serde_json::to_vec(&event)?;
        line.push(b'\n');
        inner.out.write_all(&line)?;
        inner.next_index += 1;
        Ok(event.index)
    }

    /// Ends the history and gives the file back, flushed.
    pub fn finish(self) -> io::Result<W> {
        let mut inner = self.inner.into_inner().map_err(|_| poisoned())?;
        inner.out.flush()?;
        Ok(inner.out)
    }
}

fn poisoned() -> io::Error {
    io::Error::other("a thread died while it wrote the history")
}
