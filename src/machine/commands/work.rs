//! The budget of a log entry for work on stored keys. It applies from cluster version 4 on.
//!
//! The work of most commands grows only with their size, which is limited. A short transaction, or the end of a lease, can visit any amount
//! of stored data, and no other write is applied meanwhile. Both therefore pay for each key that they visit.
//!
//! All nodes must come to the same result, so work is counted and not timed. Its unit is the reading of one byte of a value.

use serde::{Deserialize, Serialize};

use crate::reply::Refusal;

/// Maximum work of a transaction. All transactions of an entry with [`Effort::Full`] share it.
pub const TXN_WORK_MAX: usize = 256 << 20;
/// Maximum work of a transaction with [`Effort::Small`].
const SMALL_MAX: usize = 4 << 20;
/// Work that all such transactions of an entry share.
const SMALL_SHARED: usize = 32 << 20;
/// Work that every transaction may do. An ordinary write thus succeeds even if other clients have used up the budget of its entry.
const GUARANTEED: usize = 32 << 10;
/// Work after which an entry leaves the remaining keys of ended leases to later entries.
pub(super) const ENDINGS_MAX: usize = 32 << 20;
/// Work of finding a key, or the beginning of a range.
pub(super) const LOOKUP: usize = 1 << 10;

/// Returns the work of visiting a stored key. The database reads the value together with the key, and a key is copied several times.
#[inline]
pub(super) fn of_key(key: &[u8], value_len: usize) -> usize {
    let of_name = key.len().saturating_mul(4);
    LOOKUP.saturating_add(of_name).saturating_add(value_len)
}

/// The work that the leader allows a transaction. The leader cannot know the work in advance. It first proposes a transaction as small, and
/// then proposes those that need more one at a time. Other writes thus wait for at most one large transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effort {
    /// Enough for a few thousand short keys.
    Small,
    /// Up to [`TXN_WORK_MAX`].
    Full,
}

/// The work that one transaction may do.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    max: usize,
    used: usize,
}

impl Allowance {
    /// The allowance before cluster version 4.
    pub(super) const UNLIMITED: Allowance = Allowance {
        max: usize::MAX,
        used: 0,
    };

    /// Counts `work`. The refusal tells whether a larger allowance could help.
    #[inline]
    pub(super) fn spend(&mut self, work: usize) -> Result<(), Refusal> {
        self.used = self.used.saturating_add(work);
        if self.used <= self.max {
            Ok(())
        } else if self.max < TXN_WORK_MAX {
            Err(Refusal::Deferred)
        } else {
            Err(Refusal::TxnTooLarge)
        }
    }
}

/// The work that an entry has done so far.
#[derive(Debug, Default)]
pub(super) struct Work {
    small: usize,
    full: usize,
    /// Work for the keys of ended leases.
    pub(super) endings: usize,
}

impl Work {
    /// Returns the allowance of the next transaction.
    #[inline]
    pub(super) fn allow(&self, effort: Effort) -> Allowance {
        let left = match effort {
            Effort::Small => SMALL_SHARED.saturating_sub(self.small).min(SMALL_MAX),
            Effort::Full => TXN_WORK_MAX.saturating_sub(self.full),
        };
        Allowance {
            max: left.max(GUARANTEED),
            used: 0,
        }
    }

    /// Counts the work of a transaction, also if it was refused.
    #[inline]
    pub(super) fn add(&mut self, effort: Effort, allowance: Allowance) {
        let total = match effort {
            Effort::Small => &mut self.small,
            Effort::Full => &mut self.full,
        };
        *total = total.saturating_add(allowance.used);
    }
}
