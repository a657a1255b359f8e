//! Scans of keys while one log entry is applied.
//!
//! A scan must step over removed keys until RocksDB has compacted them away. Their number differs between nodes, so the budget of the entry
//! cannot count them. The scanner instead remembers the ranges in which it was slow to find a key, and skips them. However many scans an
//! entry has, it then crosses each long run of removed keys only once. The results do not depend on the remembered ranges.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::{Duration, Instant};

use quorate_machine::store::KeyVisitor;
use quorate_machine::{Fault, KeyRange};

use crate::state::db::layout::KvCell;
use crate::state::db::{Db, Range, Table};

/// Time between two keys from which on it is faster to seek the second one. Tests remember every range, to show that no result changes.
const SLOW: Duration = Duration::from_micros(if cfg!(test) { 0 } else { 50 });

/// Keys that differ from their rows in the table. A removed key has no cell.
type Newer = BTreeMap<Vec<u8>, Option<KvCell>>;

/// Scans the keys for one entry.
#[derive(Debug, Default)]
pub struct KeyScanner {
    /// Ranges without a key, which do not overlap: the beginning (inclusive) of each one, by its end (exclusive).
    gaps: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl KeyScanner {
    /// Calls `each` with the keys in `range` in order, until it returns false.
    pub fn scan(
        &mut self,
        db: &Db,
        newer: &Newer,
        range: &KeyRange,
        each: &mut KeyVisitor<'_>,
    ) -> Result<(), Fault> {
        let mut from = range.from.clone();
        while from < range.to {
            let gap = self.next_gap(&from).filter(|gap| gap.from < range.to);
            let (to, next) = match gap {
                Some(gap) => (gap.from, gap.to),
                None => (range.to.clone(), range.to.clone()),
            };
            if from < to && !self.scan_part(db, newer, &KeyRange { from, to }, each)? {
                break;
            }
            from = next;
        }
        Ok(())
    }

    /// Takes into account that `key` exists from now on.
    #[inline]
    pub fn note_created(&mut self, key: &[u8]) {
        if let Some(gap) = self.next_gap(key).filter(|gap| gap.includes(key)) {
            self.gaps.remove(&gap.to);
            self.add_gap(&gap.from, key);
            self.add_gap(&KeyRange::key(key).to, &gap.to);
        }
    }

    /// Returns the first gap that ends after `key`.
    fn next_gap(&self, key: &[u8]) -> Option<KeyRange> {
        let later = (Bound::Excluded(key), Bound::Unbounded);
        let (to, from) = self.gaps.range::<[u8], _>(later).next()?;
        Some(KeyRange {
            from: from.clone(),
            to: to.clone(),
        })
    }

    fn add_gap(&mut self, from: &[u8], to: &[u8]) {
        if from < to {
            // Adjacent gaps are joined, so that a scan does not step through many of them.
            let from = self.gaps.remove(from).unwrap_or_else(|| from.to_vec());
            let next = self.next_gap(to).filter(|next| next.from == to);
            self.gaps
                .insert(next.map_or_else(|| to.to_vec(), |next| next.to), from);
        }
    }

    /// Scans a range that contains no known gap. Returns whether `each` wants more keys.
    fn scan_part(
        &mut self,
        db: &Db,
        newer: &Newer,
        range: &KeyRange,
        each: &mut KeyVisitor<'_>,
    ) -> Result<bool, Fault> {
        let (mut empty_from, mut since) = (range.from.clone(), Instant::now());
        let wants_more = merge(db, newer, range, &mut |key, meta, value_len| {
            let now = Instant::now();
            if now - since >= SLOW {
                self.add_gap(&empty_from, key);
            }
            (empty_from, since) = ([key, &[0]].concat(), now);
            each(key, meta, value_len)
        })?;
        if wants_more && since.elapsed() >= SLOW {
            self.add_gap(&empty_from, &range.to);
        }
        Ok(wants_more)
    }
}

/// Calls `each` with the keys in `range` from both the table and `newer`, in order. Returns whether `each` wants more keys.
fn merge(
    db: &Db,
    newer: &Newer,
    range: &KeyRange,
    each: &mut KeyVisitor<'_>,
) -> Result<bool, Fault> {
    let mut visit = |key: &[u8], cell: Option<&KvCell>| {
        cell.is_none_or(|cell| each(key, cell.meta, cell.value.len()))
    };
    let mut changed = range.within(newer).peekable();
    let mut rows = db.rows(Table::Kv, Range::from(&range.from).to(&range.to), None);
    while let Some((key, value)) = rows.next()? {
        let mut is_replaced = false;
        while let Some((other, cell)) = changed.next_if(|(other, _)| &other[..] <= key) {
            is_replaced = other == key;
            if !visit(other, cell.as_ref()) {
                return Ok(false);
            }
        }
        if !is_replaced {
            let cell = KvCell::read(db, key, value)?;
            if !visit(key, Some(&cell)) {
                return Ok(false);
            }
        }
    }
    Ok(changed.all(|(key, cell)| visit(key, cell.as_ref())))
}
