//! The limits on the copies of replaced values that one log entry journals.
//!
//! A short command can replace any amount of data, and the copies stay in memory until the entry
//! ends. From cluster version 4 on, the limit depends on the [`Cause`] of a change, so that no
//! command loses its copies to another one. Before that, and while the disk of the leader is nearly
//! full, only small values are copied, and all changes share one budget.

use super::work::Effort;
use crate::since;

/// Maximum length of an old value that is copied, in bytes, before cluster version 4 and while a
/// disk is nearly full. Larger copies would let deletions fill that disk.
pub const COPIED_LEN_MAX: usize = 16 << 10;
/// Length of the copies of old values that use up one budget of an entry, in bytes.
pub const COPY_BUDGET: usize = 16 << 20;

/// The kind of command that changes a key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause {
    /// A put or a delete outside a transaction. It is deferred if their budget is used up.
    Plain,
    /// A transaction. A small one is deferred if their budget is used up. A large one cannot be
    /// split, so the values beyond its budget get no copy.
    Txn(Effort),
    /// The end of a lease. The budget of work leaves further keys to later entries.
    LeaseEnd,
}

/// The bytes that an entry has copied so far, for each budget.
#[derive(Debug, Default)]
pub(super) struct Copies {
    saves_space: bool,
    shared: usize,
    plain: usize,
    small_txns: usize,
    large_txns: usize,
}

impl Copies {
    /// Begins an entry. [`crate::entry::save_space`] explains `saves_space`.
    #[inline]
    pub(super) fn new(saves_space: bool) -> Copies {
        Copies {
            saves_space,
            ..Copies::default()
        }
    }

    /// Returns true if a command that replaces a value must wait for a later entry.
    #[inline]
    pub(super) fn defers(&self, cause: Cause) -> bool {
        match cause {
            Cause::Plain => self.plain >= COPY_BUDGET,
            Cause::Txn(Effort::Small) => self.small_txns >= COPY_BUDGET,
            Cause::Txn(Effort::Full) | Cause::LeaseEnd => false,
        }
    }

    /// Returns the maximum length of the next copy, or `None` if there can be none.
    #[inline]
    pub(super) fn len_max(&self, cluster_version: u8, cause: Cause) -> Option<usize> {
        match cause {
            _ if self.is_shared(cluster_version) => {
                (self.shared < COPY_BUDGET).then_some(COPIED_LEN_MAX)
            }
            Cause::Txn(Effort::Full) => (self.large_txns < COPY_BUDGET).then_some(usize::MAX),
            Cause::Plain | Cause::Txn(Effort::Small) | Cause::LeaseEnd => Some(usize::MAX),
        }
    }

    /// Counts a copy of `len` bytes.
    #[inline]
    pub(super) fn add(&mut self, cluster_version: u8, cause: Cause, len: usize) {
        let used = match cause {
            _ if self.is_shared(cluster_version) => &mut self.shared,
            Cause::Plain => &mut self.plain,
            Cause::Txn(Effort::Full) => &mut self.large_txns,
            Cause::Txn(Effort::Small) => &mut self.small_txns,
            Cause::LeaseEnd => return,
        };
        *used = used.saturating_add(len);
    }

    #[inline]
    fn is_shared(&self, cluster_version: u8) -> bool {
        self.saves_space || cluster_version < since::LARGE_COPIES
    }
}
