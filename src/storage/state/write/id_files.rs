//! Divides the sorted ids of an index flush into files.
//!
//! RocksDB puts a file into its last level if the range of its keys overlaps no other file. Such a
//! file causes no compaction. Clients often count their ids up, each behind a prefix of its own. One
//! file for all of them would span the gaps into which their next ids fall, so each ascending
//! *series* gets its own file. Random ids overlap all files in any case, and stay in one.
//!
//! The division affects only the work of RocksDB, and never the rows.

use std::ops::Range;

use crate::state::db::old_data::id_keys::IdKey;

#[cfg(test)]
mod tests;

/// Maximum number of files of one index flush. They may all land in level 0, which must take those
/// of several index flushes before RocksDB delays writes.
const FILES_MAX: usize = 16;
/// The ids of a series may arrive out of order by this fraction of an index flush, as ids from a
/// clock do if several clients send them.
const DISORDER_PART: usize = 32;
/// A series has at least this fraction of all ids.
const SERIES_PART: usize = 128;
/// A series has at least this many ids, so that random ids do not form one by chance.
const SERIES_MIN: usize = 32;
/// A prefix has changed within a series if the ids on each side have this many more bytes in
/// common than the two sides. The carry of a counter gives one more.
const PREFIX_LEN_MIN: usize = 4;

/// Returns the maximum number of files for `count` ids. Files that are never compacted stay open
/// for ever, so they must have `file_ids_min` ids on average.
pub fn files_max(count: usize, file_ids_min: usize) -> usize {
    (count / file_ids_min.max(1)).clamp(1, FILES_MAX)
}

/// Returns the length of the common prefix of `a` and `b`.
pub fn common_len(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

/// The ids of an index flush, in the order of their keys.
pub struct SortedIds<'a, T, S, K> {
    pub items: &'a [T],
    /// Returns the slot number of an item, which gives the order of arrival.
    pub slot: S,
    /// Returns the key of an item.
    pub key: K,
}

impl<'k, T, S: Fn(&T) -> u32, K: Fn(&T) -> IdKey<'k>> SortedIds<'_, T, S, K> {
    /// Returns the places of the items that begin another file, in ascending order. `lasts` are
    /// the last keys of the files in the table. If more than `files_max` files would be needed,
    /// there is no cut, because files that overlap cost less if they are few.
    pub fn cuts(&self, lasts: &[Vec<u8>], files_max: usize) -> Vec<usize> {
        let mut cuts = Vec::new();
        for series in self.series() {
            let items = &self.items[series.clone()];
            // Late ids fall into the range of an older file. They must not take the others along.
            let late = lasts.iter().map(|last| self.count_up_to(items, last));
            let inner = late.chain(self.new_prefix(items));
            let inner = inner.filter(|place| (1..items.len()).contains(place));
            cuts.extend(inner.map(|place| series.start + place));
            cuts.extend([series.start, series.end]);
        }
        cuts.retain(|place| (1..self.items.len()).contains(place));
        cuts.sort_unstable();
        cuts.dedup();
        if cuts.len() >= files_max {
            cuts.clear();
        }
        cuts
    }

    /// Returns the places of the long runs of ids that have arrived in about their order.
    fn series(&self) -> Vec<Range<usize>> {
        let disorder = (self.items.len() / DISORDER_PART) as u64;
        let len_min = SERIES_MIN.max(self.items.len() / SERIES_PART);
        let slot = |item: &T| u64::from((self.slot)(item));
        let (mut series, mut start) = (Vec::new(), 0);
        for run in self.items.chunk_by(|a, b| slot(a) <= slot(b) + disorder) {
            if run.len() >= len_min {
                series.push(start..start + run.len());
            }
            start += run.len();
        }
        series
    }

    /// Returns the number of `items` whose key is at most `last`.
    fn count_up_to(&self, items: &[T], last: &[u8]) -> usize {
        items.partition_point(|item| (self.key)(item).as_bytes() <= last)
    }

    /// Returns the place at which the series `items` goes on with another prefix, as after the
    /// restart of a client. Later prefixes can fall into the gap between the two.
    fn new_prefix(&self, items: &[T]) -> Option<usize> {
        let common = |a: &T, b: &T| common_len((self.key)(a).as_bytes(), (self.key)(b).as_bytes());
        let (first, last) = (items.first()?, items.last()?);
        let shared = common(first, last);
        let place = items.partition_point(|item| common(first, item) > shared);
        let (before, after) = (items[..place].last()?, items.get(place)?);
        let own = common(first, before).min(common(after, last));
        (own >= shared + PREFIX_LEN_MIN).then_some(place)
    }
}
