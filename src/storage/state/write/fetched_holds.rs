//! The stored holds that the steps of a batch refer to, read ahead.

use hashbrown::HashMap;
use quorate_machine::hold_state::Hold;
use quorate_machine::{Fault, Position};

use crate::state::db::hold_rows::{bit_of, page_key, page_of, read_page};
use crate::state::db::{Db, Table};
use crate::state::memory::holds::Holds;

/// Holds as they are in their pages. A change in memory takes precedence.
#[derive(Debug, Default)]
pub struct FetchedHolds(HashMap<Position, Hold>);

impl FetchedHolds {
    /// Reads those of the sorted positions `open` whose hold is not in memory. Each page is read once.
    pub fn fetch(&mut self, db: &Db, holds: &Holds, mut open: Vec<Position>) -> Result<(), Fault> {
        open.retain(|at| holds.get(*at).is_none());
        if open.is_empty() {
            return Ok(());
        }
        let pages = Vec::from_iter(open.chunk_by(|a, b| page_of(*a) == page_of(*b)));
        let keys = Vec::from_iter(pages.iter().map(|page| page_key(page_of(page[0]))));
        let read = |place: usize, row: Option<&[u8]>| {
            let wanted = pages[place].iter().fold(0, |bits, at| bits | bit_of(*at));
            let page = page_of(pages[place][0]);
            read_page(db, page, row.unwrap_or_default(), wanted)
        };
        self.0.reserve(open.len());
        let keys = keys.iter().map(|key| &key[..]);
        for found in db.map_sorted(Table::History, keys, None, read)? {
            self.0
                .extend(found?.into_iter().map(|hold| (hold.at, hold)));
        }
        Ok(())
    }

    /// Returns the present state of the hold at `at`, if it was fetched or is in memory.
    #[inline]
    pub fn get(&self, holds: &Holds, at: Position) -> Option<Hold> {
        holds.get(at).or_else(|| self.0.get(&at).copied())
    }
}
