//! The reasons why a backup or a restore fails.

use std::io;

use quorate_machine::Fault;
use quorate_storage::OpenError;

/// The reason for a failure. No text contains a secret of the target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The target cannot be reached, or refuses a request.
    #[error("cannot use the backup target: {0}")]
    Target(String),
    /// The object with this name does not exist.
    #[error("the object {0} is missing")]
    Missing(String),
    /// An object is not as it was written.
    #[error("the object {object} is damaged: {why}")]
    Damaged {
        /// Name of the object.
        object: String,
        /// The check that has failed.
        why: String,
    },
    /// An object is intact, but belongs to other backups or has a newer format.
    #[error("the object {object} cannot be used: {why}")]
    Foreign {
        /// Name of the object.
        object: String,
        /// The check that has failed.
        why: String,
    },
    /// An object needs a key that the reader lacks, or is plain text although the reader has keys.
    #[error("the object {object} cannot be used: {why}")]
    WrongKey {
        /// Name of the object.
        object: String,
        /// What the object needs.
        why: String,
    },
    /// The backups do not cover the requested moment.
    #[error("{0}")]
    NotCovered(String),
    /// The disk or the state on this machine has failed.
    #[error("{0}")]
    Local(String),
}

impl Error {
    /// Returns whether an object is missing, or cannot be read. A changed id of its key looks like
    /// an unknown key.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(
            self,
            Error::Missing(_) | Error::Damaged { .. } | Error::WrongKey { .. }
        )
    }
}

pub type Result<T = ()> = std::result::Result<T, Error>;

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        error
            .downcast()
            .unwrap_or_else(|other: io::Error| Error::Local(other.to_string()))
    }
}

/// An error keeps its kind on the way through a reader or a writer.
impl From<Error> for io::Error {
    fn from(error: Error) -> io::Error {
        io::Error::other(error)
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Error {
        Error::Local(fault.to_string())
    }
}

impl From<OpenError> for Error {
    fn from(error: OpenError) -> Error {
        Error::Local(error.0)
    }
}
