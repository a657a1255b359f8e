//! All that the live state knows about holds and pending sums.

use std::sync::Arc;

use quorate_machine::Position;
use quorate_machine::hold_state::Hold;

use super::bit_sets::PositionSet;
use super::pending_sums::PendingSums;
use super::recent_holds::RecentHolds;
use crate::state::db::hold_rows::PagedHolds;

/// The holds in memory.
#[derive(Debug)]
pub struct Holds {
    /// The holds that are in pages. `None` until the cluster has the version for them.
    pub paged: Option<PagedHolds>,
    /// The open holds of all accounts, in pages or not.
    pub open: PositionSet,
    /// The changes since the last index flush began.
    pub recent: RecentHolds,
    /// The changes that a running index flush is writing to the pages.
    pub frozen: Option<Arc<RecentHolds>>,
    /// Log index up to which the pages have all changes. They may already have the frozen ones, too.
    pub stored_to: u64,
    /// Log time before which no frozen or stored hold ends. Their timers stay until an index flush
    /// although the holds are captured, and each search for the next end would pass them again.
    pub older_due_ns: u64,
    pub pending: PendingSums,
}

impl Holds {
    /// Creates the state without holds, with a cache for the pending sums of `accounts` accounts.
    pub fn new(accounts: usize) -> Holds {
        Holds {
            paged: None,
            open: PositionSet::default(),
            recent: RecentHolds::default(),
            frozen: None,
            stored_to: 0,
            older_due_ns: 0,
            pending: PendingSums::new(accounts),
        }
    }

    /// Returns whether a hold at `at` belongs in a page, and whether the pending sums of a record
    /// at `at` wait for an index flush.
    #[inline]
    pub fn is_paged(&self, at: Position) -> bool {
        self.paged.is_some_and(|paged| at.index > paged.after)
    }

    /// Returns the changes that are in memory, the newest first.
    pub fn generations(&self) -> impl DoubleEndedIterator<Item = &RecentHolds> {
        std::iter::once(&self.recent).chain(self.frozen.as_deref())
    }

    /// Returns the hold at `at` if its present state is in memory.
    #[inline]
    pub fn get(&self, at: Position) -> Option<Hold> {
        self.generations().find_map(|holds| holds.get(at)).copied()
    }

    /// Adds or changes a hold that belongs in a page. Returns what [`Holds::undo`] needs.
    #[inline]
    pub fn set(&mut self, hold: Hold) -> Option<Hold> {
        self.open.set(hold.at, hold.is_open());
        self.recent.set(hold)
    }

    /// Reverses the last call of [`Holds::set`], which got `hold` and returned `before`.
    pub fn undo(&mut self, hold: &Hold, before: Option<Hold>) {
        // Only an open hold can have a step.
        self.open.set(hold.at, !hold.is_whole());
        self.recent.undo(hold, before);
    }

    /// Hands the recent changes to an index flush that begins.
    pub fn freeze(&mut self) -> Arc<RecentHolds> {
        let first_due_ns = self.recent.first_due_ns().unwrap_or(u64::MAX);
        self.older_due_ns = self.older_due_ns.min(first_due_ns);
        let frozen = Arc::new(std::mem::take(&mut self.recent));
        Arc::clone(self.frozen.insert(frozen))
    }

    /// Drops what an index flush up to the log entry `to` has written.
    pub fn end_flush(&mut self, to: u64) {
        // During a replay, the pages can be ahead of the index flush.
        (self.frozen, self.stored_to) = (None, self.stored_to.max(to));
        self.pending.unpin();
    }

    /// Returns the memory that the next index flush frees, in bytes.
    pub fn recent_bytes(&self) -> usize {
        self.recent.bytes() + self.pending.changed_bytes()
    }
}
