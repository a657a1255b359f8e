//! The *undo log* of multi-version concurrency control (MVCC): the values that recent entries have overwritten. With them, a
//! reader shows the state at its own log index while later entries are applied. [`read`](crate::state::read) has an example.
//!
//! Applying an entry only appends to a vector. The first reader that needs these values sorts them, so a node
//! without such readers pays almost nothing. No reader keeps a value alive: the oldest ones leave at a fixed size.
//!
//! Readers use only the first old value of a key within an entry, which is the value before the entry. If linked transfers are
//! rolled back, their old values can therefore stay.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use parking_lot::Mutex;
use quorate_machine::id::AccountNumber;
use quorate_machine::row_write::{RowKey, RowValue};
use quorate_machine::{Balance, Left, Position};

/// The undo log is a queue of this many generations. If all are full, the oldest one is dropped as a whole.
const GENERATIONS: usize = 8;

/// The old values of all kinds. Each kind has its own limit, so a flood of holds does not displace old metadata.
#[derive(Debug)]
pub struct OldValues {
    /// The auxiliary rows that changes, freezes, credit limits and refunds write.
    pub rows: Versions<RowKey, Option<RowValue>>,
    /// The holds before a step or an expiry.
    pub holds: Versions<Position, OpenHold>,
    pub pending: Versions<AccountNumber, Balance>,
    pub below_zero: Versions<AccountNumber, bool>,
}

#[derive(Clone, Copy, Debug)]
pub struct OpenHold {
    pub accounts: [AccountNumber; 2],
    /// What was still held, and until when.
    pub left: Left,
}

impl OldValues {
    /// Begins to keep about `bytes` bytes of the values that the entries after `index` overwrite.
    pub fn new(index: u64, bytes: usize) -> OldValues {
        OldValues {
            rows: Versions::new(index, bytes / 8 * 3),
            holds: Versions::new(index, bytes / 4),
            pending: Versions::new(index, bytes / 4),
            below_zero: Versions::new(index, bytes / 8),
        }
    }
}

/// The old values do not reach back to the log index of a reader.
#[derive(Debug, PartialEq, Eq)]
pub struct Forgotten;

/// The old values of one kind.
#[derive(Debug)]
pub struct Versions<K, V> {
    /// All values are here that the entries after this log index have overwritten.
    since: u64,
    generation_bytes: usize,
    /// The oldest generation comes first. Only readers contend for this lock, because a writer has the whole state locked.
    generations: Mutex<VecDeque<Generation<K, V>>>,
}

/// Each old value has its key, and the log index of the entry that has overwritten it.
#[derive(Debug)]
struct Generation<K, V> {
    /// In the order of the changes.
    unsorted: Vec<((K, u64), V)>,
    sorted: BTreeMap<(K, u64), V>,
    /// Log index of the newest change.
    last: u64,
    bytes: usize,
}

impl<K: Ord + Clone, V: Clone> Versions<K, V> {
    /// Memory for one value. A vector or a tree can be half empty.
    const ITEM_BYTES: usize = 2 * size_of::<((K, u64), V)>();

    fn new(since: u64, bytes: usize) -> Versions<K, V> {
        Versions {
            since,
            generation_bytes: bytes / GENERATIONS,
            generations: Mutex::default(),
        }
    }

    /// Notes that the entry at `index` has overwritten the value `old` of `key`. Both own `heap_bytes` of further memory.
    #[inline]
    pub fn push(&mut self, index: u64, key: K, old: V, heap_bytes: usize) {
        let newest = match self.generations.get_mut().back_mut() {
            Some(newest) if newest.bytes < self.generation_bytes => newest,
            _ => self.add_generation(),
        };
        assert!(
            newest.last <= index,
            "old values arrive in the order of the log"
        );
        newest.unsorted.push(((key, index), old));
        newest.last = index;
        newest.bytes += Self::ITEM_BYTES + heap_bytes;
    }

    #[cold]
    fn add_generation(&mut self) -> &mut Generation<K, V> {
        let generations = self.generations.get_mut();
        if generations.len() == GENERATIONS
            && let Some(oldest) = generations.pop_front()
        {
            // Readers of earlier entries must fail from now on. They would find no old value, and take the present one for
            // theirs.
            self.since = oldest.last;
        }
        generations.push_back(Generation {
            unsorted: Vec::new(),
            sorted: BTreeMap::new(),
            last: 0,
            bytes: 0,
        });
        generations.back_mut().expect("it was just added")
    }

    /// Returns whether a value may be missing that an entry after `index` has overwritten.
    pub fn has_forgotten(&self, index: u64) -> bool {
        index < self.since
    }

    /// Returns the value of `key` after the entry at `index`, if a later entry has overwritten it.
    pub fn get(&self, index: u64, key: &K) -> Result<Option<V>, Forgotten> {
        let (later, mut found) = ((key.clone(), index + 1)..(key.clone(), u64::MAX), None);
        self.visit(index, |sorted| {
            // Only the first change after `index` has overwritten the reader's value. Later ones have values that it must not
            // see.
            if found.is_none() {
                let first = sorted.range(&later.start..&later.end).next();
                found = first.map(|(_, old)| old.clone());
            }
        })?;
        Ok(found)
    }

    /// Returns the `keys` of which an entry after `index` has overwritten a value that `counts`. The result has at
    /// least the first `limit` of them, or the last ones if it `is_reversed`.
    pub fn changed(
        &self,
        index: u64,
        keys: Range<K>,
        is_reversed: bool,
        limit: usize,
        counts: impl Fn(&V) -> bool,
    ) -> Result<BTreeSet<K>, Forgotten> {
        let (from, to, mut found) = ((keys.start, 0), (keys.end, 0), BTreeSet::new());
        self.visit(index, |sorted| {
            let (mut range, mut own) = (sorted.range(&from..(&to).max(&from)), BTreeSet::new());
            let mut next = || {
                if is_reversed {
                    range.next_back()
                } else {
                    range.next()
                }
            };
            while own.len() < limit
                && let Some(((key, changed), old)) = next()
            {
                if *changed > index && counts(old) {
                    own.insert(key.clone());
                }
            }
            found.append(&mut own);
        })?;
        Ok(found)
    }

    /// Calls `each` with maps that have all changes after `index`, the oldest first.
    fn visit(
        &self,
        index: u64,
        mut each: impl FnMut(&BTreeMap<(K, u64), V>),
    ) -> Result<(), Forgotten> {
        if self.has_forgotten(index) {
            return Err(Forgotten);
        }
        let mut generations = self.generations.lock();
        for Generation {
            unsorted, sorted, ..
        } in generations.iter_mut().filter(|of| of.last > index)
        {
            // The first old value of a key in an entry comes last, and replaces the others.
            while let Some((key, old)) = unsorted.pop_if(|((_, changed), _)| *changed > index) {
                sorted.insert(key, old);
            }
            unsorted.shrink_to(2 * unsorted.len());
            each(sorted);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns room for three values in each generation.
    fn small() -> Versions<u8, u64> {
        Versions::new(0, 3 * GENERATIONS * Versions::<u8, u64>::ITEM_BYTES)
    }

    #[test]
    fn the_first_later_change_has_the_value_in_any_order_of_readers() {
        let mut versions = small();
        for (index, old) in [(1, 10), (3, 11), (3, 12), (3, 13), (4, 14)] {
            versions.push(index, 7, old, 0);
        }
        let found = [3, 1, 4, 0, 2].map(|index| versions.get(index, &7).unwrap());
        assert_eq!(found, [Some(14), Some(11), None, Some(10), Some(11)]);
        assert_eq!(versions.get(0, &6), Ok(None));
    }

    #[test]
    fn at_the_limit_the_oldest_values_are_forgotten_even_within_an_entry() {
        let mut versions = small();
        (1..=300).for_each(|index| versions.push(index, 7, index - 1, 0));
        assert_eq!(versions.get(276, &7), Ok(Some(276)));
        assert_eq!(versions.get(275, &7), Err(Forgotten));
        (0..9).for_each(|key| versions.push(301, key, 0, 1000));
        assert_eq!(versions.get(300, &8), Err(Forgotten));
        assert_eq!(versions.get(301, &8), Ok(None));
    }
}
