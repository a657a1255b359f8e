//! The holds that were placed or changed since the last index flush began. They take precedence
//! over the [pages](crate::state::db::hold_rows). As with the transfer index, a frozen set is being
//! written while a new one receives further changes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use quorate_machine::Position;
use quorate_machine::hold_state::Hold;

use super::sharded::ShardedMap;
use crate::state::db::hold_rows::{PageTimer, bit_of};

/// The holds of the entries between two flush points.
#[derive(Debug, Default)]
pub struct RecentHolds {
    /// The holds that these entries have placed, in the order of their positions.
    placed: Vec<Hold>,
    /// The earlier holds that these entries have changed.
    changed: ShardedMap<Position, Hold>,
    /// The bits of the open holds that end by themselves, if they are placed or adjusted. An older timer of an adjusted hold can be wrong.
    timers: BTreeMap<PageTimer, u32>,
}

impl RecentHolds {
    /// Returns the number of holds.
    pub fn len(&self) -> usize {
        self.placed.len() + self.changed.len()
    }

    /// Returns the approximate size of the memory in use, in bytes.
    pub fn bytes(&self) -> usize {
        // The nodes of the tree are about half full.
        self.placed.len() * size_of::<Hold>()
            + self.changed.allocation_size()
            + self.timers.len() * 2 * size_of::<(PageTimer, u32)>()
    }

    /// Returns the placed holds, in the order of their positions.
    pub fn placed(&self) -> &[Hold] {
        &self.placed
    }

    /// Returns the earlier holds that have changed, in any order.
    pub fn changed(&self) -> impl Iterator<Item = &Hold> {
        self.changed.iter().map(|(_, hold)| hold)
    }

    /// Returns the timers in a range, with the bits of their holds.
    pub fn timers(&self, [from, to]: [PageTimer; 2]) -> impl Iterator<Item = (PageTimer, u32)> {
        let timers = self.timers.range(from..to.max(from));
        timers.map(|(timer, bits)| (*timer, *bits))
    }

    /// Returns the time of the first timer.
    pub fn first_due_ns(&self) -> Option<u64> {
        self.timers.keys().next().map(|timer| timer.due_ns)
    }

    #[inline]
    fn is_earlier(&self, at: Position) -> bool {
        self.placed.first().is_none_or(|first| at < first.at)
    }

    #[inline]
    fn place_of(&self, at: Position) -> Option<usize> {
        self.placed.binary_search_by_key(&at, |hold| hold.at).ok()
    }

    /// Returns the hold at `at` if it is here.
    #[inline]
    pub fn get(&self, at: Position) -> Option<&Hold> {
        if self.is_earlier(at) {
            return self.changed.get(at);
        }
        Some(&self.placed[self.place_of(at)?])
    }

    /// Adds a new hold, or the new state of an earlier one. Returns the state that was here before.
    #[inline]
    pub fn set(&mut self, hold: Hold) -> Option<Hold> {
        let before = if hold.is_whole() {
            self.placed.push(hold);
            None
        } else if self.is_earlier(hold.at) {
            self.changed.insert(hold.at, hold)
        } else {
            let place = self.place_of(hold.at).expect("a step refers to a hold");
            Some(std::mem::replace(&mut self.placed[place], hold))
        };
        if let Some(before) = &before {
            self.set_timer(before, false);
        }
        self.set_timer(&hold, true);
        before
    }

    /// Reverses the last call of [`RecentHolds::set`], which got `hold` and returned `before`.
    pub fn undo(&mut self, hold: &Hold, before: Option<Hold>) {
        self.set_timer(hold, false);
        match before {
            Some(before) if self.is_earlier(hold.at) => drop(self.changed.insert(hold.at, before)),
            Some(before) => {
                let place = self.place_of(hold.at).expect("set() found it");
                self.placed[place] = before;
            }
            None if hold.is_whole() => drop(self.placed.pop()),
            None => self.changed.remove(hold.at),
        }
        if let Some(before) = &before {
            self.set_timer(before, true);
        }
    }

    /// Sets or removes the timer of `hold`, if it belongs here.
    fn set_timer(&mut self, hold: &Hold, is_set: bool) {
        if !hold.is_open() || (self.is_earlier(hold.at) && !hold.is_adjusted()) {
            return;
        }
        let Some(timer) = PageTimer::of(hold) else {
            return;
        };
        if is_set {
            *self.timers.entry(timer).or_default() |= bit_of(hold.at);
        } else if let Entry::Occupied(mut bits) = self.timers.entry(timer) {
            *bits.get_mut() &= !bit_of(hold.at);
            if *bits.get() == 0 {
                bits.remove();
            }
        }
    }
}
