//! The errors of a call, grouped by what the caller can do about them.

use std::error::Error;

use tonic::{Code, Status};

/// The reason why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct CallError {
    /// The group of the error.
    pub kind: CallErrorKind,
    /// The description, for people.
    pub message: String,
}

/// The group of a [`CallError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallErrorKind {
    /// The same call can succeed on a new connection. A write may have been applied.
    Transient,
    /// The user is unknown or lacks a permission.
    Forbidden,
    /// The revision has been compacted.
    Compacted,
    /// The lease does not exist.
    LeaseNotFound,
    /// A lease with this id exists.
    LeaseExists,
    /// A message exceeds a limit of gRPC, in the server or in this client.
    MessageTooLarge,
    /// Any other refusal.
    Refused,
}

/// The codes of gRPC are too coarse, so clients of etcd recognize these errors by their texts.
const KNOWN_TEXTS: [(&str, CallErrorKind); 10] = [
    ("invalid auth token", CallErrorKind::Transient),
    ("revision of auth store is old", CallErrorKind::Transient),
    ("too many requests", CallErrorKind::Transient),
    ("authentication failed", CallErrorKind::Forbidden),
    ("user name is empty", CallErrorKind::Forbidden),
    ("permission denied", CallErrorKind::Forbidden),
    ("requested lease not found", CallErrorKind::LeaseNotFound),
    ("lease already exists", CallErrorKind::LeaseExists),
    ("message length too large", CallErrorKind::MessageTooLarge),
    ("message larger than max", CallErrorKind::MessageTooLarge),
];

impl CallError {
    pub(super) fn new(kind: CallErrorKind, message: impl Into<String>) -> CallError {
        let message = message.into();
        CallError { kind, message }
    }

    pub(super) fn transient(message: impl Into<String>) -> CallError {
        CallError::new(CallErrorKind::Transient, message)
    }

    pub(super) fn at(self, endpoint: &str) -> CallError {
        CallError::new(self.kind, format!("{endpoint}: {self}"))
    }
}

impl From<Status> for CallError {
    fn from(status: Status) -> CallError {
        let message = status.message();
        // Only a failure of the connection has a source.
        let sources = std::iter::successors(status.source(), |&error| error.source());
        if let Some(cause) = sources.last() {
            return CallError::transient(format!("{message}: {cause}"));
        }
        if let Some((_, kind)) = KNOWN_TEXTS.iter().find(|(text, _)| message.contains(text)) {
            return CallError::new(*kind, message);
        }
        let kind = match status.code() {
            Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Internal
            | Code::Unknown => CallErrorKind::Transient,
            Code::Unauthenticated | Code::PermissionDenied => CallErrorKind::Forbidden,
            _ => CallErrorKind::Refused,
        };
        CallError::new(kind, message)
    }
}
