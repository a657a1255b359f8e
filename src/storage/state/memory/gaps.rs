//! Ranges that a search can skip, because they are known to have nothing for it: a *negative cache*.
//!
//! Two searches have no index that leaves out what they do not want. The last change of the ledger before a moment can lie
//! behind gigabytes of key writes, which are a *pause* of the ledger. And the transfer list of a pair keeps the transfers whose
//! metadata has changed. A node notes such gaps when it meets them. They are only in memory, so the first search after a start
//! reads them once more. `Core` owns both kinds, as `ledger_pauses` and `pair_gaps`.

use std::collections::BTreeMap;
use std::ops::Range;

/// Maximum number of gaps of one kind. They take about 3 MiB.
const GAPS_MAX: usize = 32 << 10;
/// Size of the journal from which on a pause of the ledger is noted, in bytes.
pub const PAUSE_BYTES: usize = if cfg!(test) { 256 } else { 64 << 10 };

/// Gaps that neither overlap nor touch.
#[derive(Debug)]
pub struct Gaps<K> {
    by_start: BTreeMap<K, Gap<K>>,
}

#[derive(Clone, Copy, Debug)]
struct Gap<K> {
    end: K,
    /// Log index of the first state for which the gap is known to be empty.
    since: u64,
}

impl<K: Ord + Copy> Gaps<K> {
    pub fn new() -> Gaps<K> {
        Gaps {
            by_start: BTreeMap::new(),
        }
    }

    /// Returns the gap that contains `key` in the state after the entry at `index`.
    pub fn around(&self, key: K, index: u64) -> Option<Range<K>> {
        let (start, gap) = self.by_start.range(..=key).next_back()?;
        (key < gap.end && gap.since <= index).then_some(*start..gap.end)
    }

    /// Notes that `range` is empty in all states from the log index `since` on.
    pub fn add(&mut self, mut range: Range<K>, mut since: u64) {
        while let Some((&start, &gap)) = self.by_start.range(..=range.end).next_back()
            && gap.end >= range.start
        {
            self.by_start.remove(&start);
            range = start.min(range.start)..gap.end.max(range.end);
            since = since.max(gap.since);
        }
        if self.by_start.len() == GAPS_MAX {
            self.by_start.pop_first();
        }
        let end = range.end;
        self.by_start.insert(range.start, Gap { end, since });
    }
}

/// The entries since the last one with ledger records, as far as this process has applied them.
#[derive(Debug, Default)]
pub struct OpenPause {
    first: Option<u64>,
    /// Size of their records that no noted gap covers yet, in bytes.
    bytes: usize,
}

impl OpenPause {
    /// Adds the entry at `index`, which has `bytes` of other records. Returns the pause whenever it has grown by enough.
    #[inline]
    pub fn extend(&mut self, index: u64, bytes: usize) -> Option<Range<u64>> {
        let first = *self.first.get_or_insert(index);
        self.bytes += bytes;
        if self.bytes < PAUSE_BYTES {
            return None;
        }
        self.bytes = 0;
        Some(first..index + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_that_touch_are_joined_and_hold_from_the_later_state_on() {
        let mut gaps = Gaps::new();
        for (range, since) in [(10..20, 1), (30..40, 5), (50..60, 2), (20..30, 3)] {
            gaps.add(range, since);
        }
        let found = [9, 10, 39, 40, 55].map(|key| gaps.around(key, 5));
        assert_eq!(
            found,
            [None, Some(10..40), Some(10..40), None, Some(50..60)]
        );
        assert_eq!(gaps.around(15, 4), None);
    }

    #[test]
    fn the_number_of_gaps_is_limited() {
        let mut gaps = Gaps::new();
        (0..=GAPS_MAX).for_each(|place| gaps.add(2 * place..2 * place + 1, 0));
        assert_eq!([0, 2].map(|key| gaps.around(key, 0)), [None, Some(2..3)]);
    }
}
