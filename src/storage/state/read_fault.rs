//! The reasons why a read of the ledger has no result.

use quorate_machine::Fault;

/// Function that a long read calls between its parts. An error ends the read.
pub type Proceed<'a, E> = &'a dyn Fn() -> Result<(), E>;

/// A period file that a node cannot reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archived {
    /// Path of the file below a folder for periods, such as `2026-03/000123.ledger`.
    pub file: String,
    /// BLAKE3 hash of the file.
    pub hash: [u8; 32],
    /// Log times of the first and of the last record in the file, in nanoseconds since 1970.
    pub times_ns: [u64; 2],
}

/// The failure of one read. Only [`ReadFault::Store`] says that something is wrong with the node.
#[derive(Debug, thiserror::Error)]
pub enum ReadFault {
    /// The tables cannot be read.
    #[error(transparent)]
    Store(#[from] Fault),
    /// The read needs a period file that is missing.
    #[error("period file {} is missing", .0.file)]
    Archived(Box<Archived>),
    /// The read needs a period file that may exist, but cannot be read at the moment. A retry may succeed.
    #[error("cannot read period file {}: {}", .0.file, .1)]
    Unavailable(Box<Archived>, std::io::Error),
    /// The node has forgotten old values of the state that was being read.
    #[error("writes have replaced the state faster than it was read")]
    Overtaken,
    /// The read has reached its deadline.
    #[error("the read did not end in time")]
    TimedOut,
}

impl ReadFault {
    /// Returns whether the read has failed for lack of a period file, for now or for good.
    pub fn lacks_file(&self) -> bool {
        matches!(self, ReadFault::Archived(_) | ReadFault::Unavailable(..))
    }

    /// Converts the fault for a caller that cannot do without the result. There is no `From`, so that no `?` drops a kind unnoticed.
    pub fn into_fault(self) -> Fault {
        match self {
            ReadFault::Store(own) => own,
            other => Fault::new(other.to_string()),
        }
    }
}

impl From<Archived> for ReadFault {
    fn from(file: Archived) -> ReadFault {
        ReadFault::Archived(Box::new(file))
    }
}
