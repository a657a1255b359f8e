//! The failures of a store.

/// A failure of the storage: I/O has failed, stored bytes are invalid, or a period file is missing.
/// `Fault::kind` says what the caller must do.
///
/// The type is released with all its fields. Reads have further ways to fail, so the storage has an enum for them.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{what}")]
pub struct Fault {
    /// Description of the fault. It names the affected object.
    pub what: String,
    /// True if stored data is damaged. A retry would then fail again.
    pub is_damage: bool,
    /// Set if a read needs a period file that this node cannot reach. This is no reason to stop, because applying entries needs no such
    /// file.
    pub archived: Option<Box<Archived>>,
}

/// The kind of a [`Fault`], which tells the caller how to react.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind<'a> {
    /// The node must stop. Its data may be intact, so the next start can succeed.
    Fatal,
    /// The node must stop, and its data must be repaired, because a retry would fail again.
    Corrupt,
    /// Only this read fails, because it needs a period file that the node cannot reach. The node continues.
    Archived(&'a Archived),
}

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

impl From<Archived> for Fault {
    fn from(archived: Archived) -> Fault {
        let fault = Fault::new(format!("period file {} is missing", archived.file));
        Fault {
            archived: Some(Box::new(archived)),
            ..fault
        }
    }
}

impl Fault {
    /// Creates a fault with the description `what`, which begins in lower case and has no full stop at the end.
    pub fn new(what: impl Into<String>) -> Fault {
        Fault {
            what: what.into(),
            is_damage: false,
            archived: None,
        }
    }

    /// Creates a fault that was caused by damaged data on the disk. `what` has the same form as in [`Fault::new`].
    pub fn damage(what: impl Into<String>) -> Fault {
        Fault {
            is_damage: true,
            ..Fault::new(what)
        }
    }

    /// Returns what the caller must do.
    #[doc(hidden)]
    pub fn kind(&self) -> FaultKind<'_> {
        match (self.is_damage, &self.archived) {
            (true, _) => FaultKind::Corrupt,
            (false, Some(file)) => FaultKind::Archived(file),
            (false, None) => FaultKind::Fatal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_constructor_of_a_fault_gives_its_own_kind() {
        assert_eq!(Fault::new("a write").kind(), FaultKind::Fatal);
        assert_eq!(Fault::damage("a row").kind(), FaultKind::Corrupt);
        let period = Archived {
            file: "2026-03/000123.ledger".to_owned(),
            hash: [0; 32],
            times_ns: [1, 2],
        };
        assert_eq!(
            Fault::from(period.clone()).kind(),
            FaultKind::Archived(&period)
        );
    }
}
