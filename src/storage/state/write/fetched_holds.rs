//! The stored holds that the steps of a batch refer to, read ahead.

use hashbrown::HashMap;
use quorate_machine::hold_state::Hold;
use quorate_machine::{Fault, Position};

use crate::state::db::Db;
use crate::state::db::hold_rows::read_holds;
use crate::state::memory::holds::Holds;

/// Holds as they are in their pages. A change in memory takes precedence.
#[derive(Debug, Default)]
pub struct FetchedHolds(HashMap<Position, Hold>);

impl FetchedHolds {
    /// Reads those of the sorted positions `open` whose hold is not in memory.
    pub fn fetch(&mut self, db: &Db, holds: &Holds, mut open: Vec<Position>) -> Result<(), Fault> {
        open.retain(|at| holds.get(*at).is_none());
        let stored = read_holds(db, &open)?;
        self.0
            .extend(stored.into_iter().map(|hold| (hold.at, hold)));
        Ok(())
    }

    /// Returns the present state of the hold at `at`, if it was fetched or is in memory.
    #[inline]
    pub fn get(&self, holds: &Holds, at: Position) -> Option<Hold> {
        holds.get(at).or_else(|| self.0.get(&at).copied())
    }
}
