//! The reasons why a read of the ledger has no result.

use quorate_machine::{Archived, Fault};

/// The failure of one read. Only [`ReadFault::Store`] says that something is wrong with the node.
#[derive(Debug, thiserror::Error)]
#[doc(hidden)]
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

    /// Converts the fault for a released function. [`Fault`] is released with its three fields, so it has no room for these
    /// kinds. There is no `From`, so that no `?` drops a kind unnoticed.
    pub fn released(self) -> Fault {
        let fault = Fault::new(self.to_string());
        match self {
            ReadFault::Store(own) => own,
            ReadFault::Archived(file) | ReadFault::Unavailable(file, _) => Fault {
                archived: Some(file),
                ..fault
            },
            ReadFault::Overtaken | ReadFault::TimedOut => fault,
        }
    }
}

impl From<Archived> for ReadFault {
    fn from(file: Archived) -> ReadFault {
        ReadFault::Archived(Box::new(file))
    }
}
