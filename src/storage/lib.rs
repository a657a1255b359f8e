//! Reads and writes all files that a node keeps on its disk. No other crate uses RocksDB.
//!
//! The main parts are the write-ahead [`log`], the [`state`] that follows from its entries, and
//! copies of that state ([`snapshot`], [`backup`]). `docs/formats.md` lists the files of a data
//! directory, and describes their formats.

pub mod audit;
pub mod backup;
mod checksummed;
pub mod clock;
pub mod clock_offset;
pub mod crash;
mod dir_lock;
pub mod directory;
pub mod export;
mod file_check;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod histogram;
pub mod identity;
pub mod log;
pub mod metrics;
#[cfg(feature = "simulation")]
pub mod sim;
pub mod snapshot;
pub mod state;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod watch;

pub use clock::{Moment, millis, nanos, next_pulse, now, now_ns, pulse};

use std::io;
use std::path::Path;

use bytes::Bytes;
use quorate_machine::Fault;
use serde::{Deserialize, Serialize};

/// Position of an entry in the replicated log. Positions are ordered by term, then by node, and then by index.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct LogId {
    /// Term of the leader that proposed the entry.
    pub term: u64,
    /// Node id of the leader that proposed the entry. The term alone does not identify the leader, because this variant of Raft
    /// can elect several leaders in one term, one after another.
    pub node: u64,
    /// Log index. The first entry has index 0.
    pub index: u64,
}

impl LogId {
    /// Returns the id, or `None` if its index is the largest number. No entry could follow such an entry, so an id from a file or
    /// from a peer is valid only if this function returns it.
    #[inline]
    pub fn checked(self) -> Option<LogId> {
        (self.index < u64::MAX).then_some(self)
    }

    /// Returns the vote that made the node the leader which proposed the entry.
    #[inline]
    pub fn vote(self) -> Vote {
        Vote {
            term: self.term,
            node: self.node,
            committed: true,
        }
    }
}

/// Vote of a node in a leader election, as the consensus core stores it.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Vote {
    /// Term of the election.
    pub term: u64,
    /// Id of the candidate that gets the vote.
    pub node: u64,
    /// True once a quorum has voted for `node`, which makes it the leader.
    pub committed: bool,
}

/// Type of a log entry. The numbers are stored on disk, so existing ones must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(u8)]
pub enum Kind {
    /// Entry without content. A new leader appends such an entry first.
    Blank = 0,
    /// Client commands, encoded by [`quorate_machine::entry`].
    Commands = 1,
    /// Cluster membership. Only `quorate_raft` encodes and decodes it.
    Membership = 2,
}

/// An entry of the replicated log. Cloning is cheap, because clones share the body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// Position in the log.
    pub id: LogId,
    /// Type of the entry, which determines the encoding of `body`.
    pub kind: Kind,
    /// Encoded content.
    pub body: Bytes,
}

/// The last log entry that a state includes, with the membership, the log time and the digest as of that entry. The log time of
/// an entry is its timestamp, which comes from the leader's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// Id of the last applied entry.
    pub log_id: Option<LogId>,
    /// Last applied cluster membership, encoded by `quorate_raft` together with the log id of its entry.
    pub membership: Option<Bytes>,
    /// Log time of the last applied entry of the type [`Kind::Commands`], in nanoseconds since 1970.
    pub time_ns: u64,
    /// Chain digest of all applied entries: see [`quorate_machine::digest`].
    pub digest: [u8; 32],
}

/// Callback that limits the read rate. It receives the number of bytes read since the last call, waits as long as the rate
/// requires, and returns whether the read may continue.
pub type Pace<'a> = dyn FnMut(u64) -> bool + 'a;

/// Reason why a data directory cannot be used, as a message for the operator. If the operator can solve the problem, the message
/// says how.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct OpenError(pub String);

impl From<Fault> for OpenError {
    fn from(fault: Fault) -> OpenError {
        OpenError(fault.to_string())
    }
}

/// Returns a function that converts the error of a data directory at `path` that cannot be read or written.
pub(crate) fn io_error(path: &Path) -> impl Fn(io::Error) -> OpenError + Copy + '_ {
    move |error| {
        OpenError(format!(
            "cannot use data directory {}: {error}",
            path.display()
        ))
    }
}
