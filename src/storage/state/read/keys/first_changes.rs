//! The first change of each key after a past state, from a forward scan of the journal.
//!
//! With this change, a reader follows at most one link of a key. With all of them, it needs no
//! stored anchors, and so skips the keys that were removed earlier. But the scan pays for the writes
//! to other keys, so it gets only as much work as the links and the removed keys have already cost.

use std::collections::BTreeMap;

use quorate_machine::Fault;

use super::links::recalled;
use super::snapshot::KeySnapshot;
use crate::state::core::Core;
use crate::state::db::anchors::{Anchor, ChangeSummary};

/// Cost of a read at which the scan begins, in bytes of the journal.
const FIRST_TURN_COST: usize = 256 << 10;

/// A scan that advances in turns.
pub struct FirstChanges {
    /// One anchor for each key that has changed up to the entry at `reached`.
    pub anchors: BTreeMap<Vec<u8>, Vec<Anchor>>,
    reached: u64,
    /// Changes up to this revision are part of the past state.
    revision: Option<u64>,
    /// Cost of the read at the last turn.
    paid: usize,
}

impl FirstChanges {
    /// Prepares a scan for the changes after both the entry at `after` and `revision`.
    pub fn new(after: u64, revision: Option<u64>) -> FirstChanges {
        FirstChanges {
            anchors: BTreeMap::new(),
            reached: after,
            revision,
            paid: 0,
        }
    }

    /// Takes a turn if the `cost` of the read has doubled. Returns true if the scan is then complete.
    pub fn advance(
        &mut self,
        core: &Core,
        keys: &KeySnapshot<'_>,
        cost: usize,
    ) -> Result<bool, Fault> {
        if cost < FIRST_TURN_COST.max(self.paid.saturating_mul(2)) {
            return Ok(false);
        }
        if self.paid == 0
            && let Some(revision) = self.revision
        {
            self.reached = core.approach([self.reached, keys.index], revision + 1)?;
        }
        let (entries, budget) = ([self.reached, keys.index], cost - self.paid);
        let reached = core.follow_keys(entries, budget, &mut |at, record| {
            if let Some(ChangeSummary { key, revision, .. }) = ChangeSummary::of(record)
                && keys.range.includes(key)
                && self.revision.is_none_or(|last| revision > last)
                && !self.anchors.contains_key(key)
            {
                self.anchors
                    .insert(key.to_owned(), vec![Anchor { at, revision }]);
            }
        });
        // After a truncation, the links decide whether the state can still be read.
        self.reached = recalled(reached)?.unwrap_or(self.reached);
        self.paid = cost;
        Ok(self.reached == keys.index)
    }
}
