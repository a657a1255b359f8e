//! The failures of a store.

/// A failure of the storage. Its variant says what the node must do. Its text names the affected object, begins in lower case, and
/// has no full stop at the end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The node must stop. Its data may be intact, so the next start can succeed.
    #[error("{0}")]
    Fatal(String),
    /// The node must stop, and its data must be repaired, because a retry would fail again.
    #[error("{0}")]
    Corrupt(String),
}

impl Fault {
    /// Creates a [`Fault::Fatal`].
    pub fn new(what: impl Into<String>) -> Fault {
        Fault::Fatal(what.into())
    }

    /// Creates a [`Fault::Corrupt`].
    pub fn damage(what: impl Into<String>) -> Fault {
        Fault::Corrupt(what.into())
    }
}
