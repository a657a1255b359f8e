//! The present keys of a range and their anchors, as of one log entry. They come from both the
//! overlay and the tables, and are read without a lock.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::{ACCESS_KEY, Fault, KeyRange, KeyRow, KvMeta, Position};
use rocksdb::Snapshot;

use super::links::PastError;
use crate::state::core::Core;
use crate::state::db::anchors::{self, Anchor};
use crate::state::db::layout::{KvCell, LAST};
use crate::state::db::{Caching, Cursor, Db, Range, Table};
use crate::state::memory::live::Live;

/// Stepping over a row costs about as much as scanning this many further bytes of the journal.
pub const STEP_COST: usize = 256;
/// Number of bytes after which a scan no longer fills the block cache.
const CACHED_BYTES_MAX: usize = 64 << 10;
/// Maximum number of keys that a reader copies from the overlay.
const COPIED_KEYS_MAX: usize = 32;

/// The present row of a key. Its value is not copied yet.
#[derive(Clone, Copy, Debug)]
pub struct PresentRow<'a> {
    pub meta: KvMeta,
    pub value: &'a [u8],
}

impl PresentRow<'_> {
    pub fn to_row(self, key: &[u8]) -> KeyRow {
        KeyRow::new(key.to_vec(), self.meta, Bytes::copy_from_slice(self.value))
    }
}

/// The keys that a scan visits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visited<'a> {
    /// Those that exist. The scan reads no anchors.
    Present,
    /// Also those that were removed.
    WithPast,
    /// Those that exist or have one of these anchors. The scan reads no other anchors.
    With(&'a BTreeMap<Vec<u8>, Vec<Anchor>>),
}

/// A key that a scan has reached.
pub struct VisitedKey<'a, 'db> {
    pub key: &'a [u8],
    pub present: Option<PresentRow<'a>>,
    recent: &'a [Anchor],
    stored: Option<&'a mut AnchorCursor<'db>>,
}

impl<'db> VisitedKey<'_, 'db> {
    /// Returns the same key with only these `anchors`.
    pub fn with_anchors<'b>(&'b self, anchors: &'b [Anchor]) -> VisitedKey<'b, 'db> {
        VisitedKey {
            key: self.key,
            present: self.present,
            recent: anchors,
            stored: None,
        }
    }

    /// Returns the first anchor of the key at or after `from`, which must not fall between calls.
    pub fn anchor_from(&mut self, from: Position) -> Result<Option<Anchor>, Fault> {
        let stored = match &mut self.stored {
            Some(cursor) => cursor.advance(self.key, from)?,
            None => None,
        };
        let recent = self
            .recent
            .get(self.recent.partition_point(|anchor| anchor.at < from));
        Ok(stored.into_iter().chain(recent.copied()).min())
    }
}

/// A cursor over the anchors in the table.
struct AnchorCursor<'db> {
    db: &'db Db,
    rows: Cursor<'db>,
    current: Option<(Vec<u8>, Anchor)>,
    steps: usize,
}

impl AnchorCursor<'_> {
    fn step(&mut self) -> Result<(), Fault> {
        self.steps += 1;
        self.current = self
            .rows
            .next()?
            .map(|row| Anchor::read(self.db, row))
            .transpose()?;
        Ok(())
    }

    fn current_of(&self, key: &[u8]) -> Option<Anchor> {
        let (other, anchor) = self.current.as_ref()?;
        (other == key).then_some(*anchor)
    }

    /// Skips the anchors of `key` before `from`, and returns its next one.
    fn advance(&mut self, key: &[u8], from: Position) -> Result<Option<Anchor>, Fault> {
        let is_early = |anchor: Anchor| anchor.at < from;
        // One step is usually enough, and is much cheaper than a seek.
        if self.current_of(key).is_some_and(is_early) {
            self.step()?;
        }
        if self.current_of(key).is_some_and(is_early) {
            self.rows.seek(&anchors::row_key(key, from));
            self.step()?;
        }
        Ok(self.current_of(key))
    }
}

/// The keys of one range after the entry at `index`.
pub struct KeySnapshot<'a> {
    core: &'a Core,
    pub range: &'a KeyRange,
    pub index: u64,
    /// See [`Live::anchored_after`].
    pub anchored_after: u64,
    tables: Snapshot<'a>,
    cells: Arc<BTreeMap<Vec<u8>, Option<KvCell>>>,
    anchors: Arc<BTreeMap<Vec<u8>, Vec<Anchor>>>,
}

/// Returns a map with at least the keys that `map` has in `range`. A few keys are copied, because
/// the next write must copy the whole map if a reader still shares it.
fn share<V: Clone>(map: &Arc<BTreeMap<Vec<u8>, V>>, range: &KeyRange) -> Arc<BTreeMap<Vec<u8>, V>> {
    if range.within(map).nth(COPIED_KEYS_MAX).is_some() {
        return Arc::clone(map);
    }
    let copies = range
        .within(map)
        .map(|(key, value)| (key.clone(), value.clone()));
    Arc::new(copies.collect())
}

impl<'a> KeySnapshot<'a> {
    /// Takes the snapshot. While `live` is locked, the tables contain nothing newer.
    pub fn new(core: &'a Core, live: &Live, range: &'a KeyRange) -> KeySnapshot<'a> {
        KeySnapshot {
            core,
            range,
            index: live.index,
            anchored_after: live.anchored_after,
            tables: core.db.snapshot(),
            cells: share(&live.overlay.kv, range),
            anchors: share(&live.overlay.anchors, range),
        }
    }

    /// Makes a change an anchor of this snapshot, unless it has an earlier one of `key` in memory.
    pub fn add_first_anchor(&mut self, key: &[u8], anchor: Anchor) {
        let anchors = Arc::make_mut(&mut self.anchors)
            .entry(key.to_owned())
            .or_default();
        if anchors.first().is_none_or(|first| anchor < *first) {
            anchors.insert(0, anchor);
        }
    }

    /// Returns the last anchor of `key` before the position `end`.
    pub fn anchor_before(&self, key: &[u8], end: Position) -> Result<Option<Anchor>, Fault> {
        let mut recent = self.anchors.get(key).into_iter().flatten();
        if let Some(anchor) = recent.rfind(|anchor| anchor.at < end) {
            return Ok(Some(*anchor));
        }
        let db = &self.core.db;
        let (from, to) = (anchors::bound(key), anchors::row_key(key, end));
        let mut rows = db.rows(
            Table::Meta,
            Range::from(&from).to(&to).reversed(),
            Some(&self.tables),
        );
        let last = rows.next()?.map(|row| Anchor::read(db, row)).transpose()?;
        Ok(last.map(|(_, anchor)| anchor))
    }

    fn rows(&self, table: Table, [from, to]: [&[u8]; 2], caching: Caching) -> Cursor<'a> {
        // A client can ask for a range that begins after its end.
        let range = Range::from(from).to(to.max(from)).caching(caching);
        self.core.db.rows(table, range, Some(&self.tables))
    }

    fn stored_anchors(
        &self,
        range: &KeyRange,
        caching: Caching,
    ) -> Result<AnchorCursor<'a>, Fault> {
        let (from, to) = (anchors::bound(&range.from), anchors::bound(&range.to));
        let mut cursor = AnchorCursor {
            db: &self.core.db,
            rows: self.rows(Table::Meta, [&from, &to], caching),
            current: None,
            steps: 0,
        };
        cursor.step()?;
        Ok(cursor)
    }

    /// Calls `each` with the keys of `range` in byte order, until it returns false. The snapshot
    /// must cover `range`. `caching` applies to the first rows only.
    pub fn scan(
        &self,
        range: &KeyRange,
        visited: Visited<'_>,
        mut caching: Caching,
        mut each: impl FnMut(&mut VisitedKey<'_, 'a>) -> Result<bool, PastError>,
    ) -> Result<(), PastError> {
        let db = &self.core.db;
        let no_anchors = BTreeMap::new();
        let (recent, mut stored) = match visited {
            Visited::Present => (&no_anchors, None),
            Visited::WithPast => (&*self.anchors, Some(self.stored_anchors(range, caching)?)),
            Visited::With(anchors) => (anchors, None),
        };
        let mut recent = range.within(recent).peekable();
        let mut cells = range.within(&self.cells).peekable();
        let mut rows = self.rows(Table::Kv, [&range.from, &range.to], caching);
        let mut row = rows.next()?;
        let (mut key, mut steps, mut bytes) = (Vec::new(), 0, 0);
        loop {
            let heads = [
                row.map(|(key, _)| key),
                cells.peek().map(|(key, _)| &key[..]),
                recent.peek().map(|(key, _)| &key[..]),
                stored
                    .as_ref()
                    .and_then(|cursor| cursor.current.as_ref())
                    .map(|(key, _)| &key[..]),
            ];
            let Some(first) = heads.into_iter().flatten().min() else {
                break;
            };
            first.clone_into(&mut key);
            steps += 1;

            let in_table = row.filter(|(other, _)| *other == key);
            let present = match (cells.next_if(|(other, _)| **other == key), in_table) {
                (Some((_, cell)), _) => cell.as_ref().map(|cell| (cell.meta, &cell.value[..])),
                (None, Some((_, value))) => {
                    let what = format_args!("of \"{}\"", key.escape_ascii());
                    Some(db.intact(Table::Kv, what, KvCell::split(value))?)
                }
                (None, None) => None,
            };
            let anchors = recent.next_if(|(other, _)| **other == key);
            let mut reached = VisitedKey {
                key: &key,
                present: present.map(|(meta, value)| PresentRow { meta, value }),
                recent: anchors.map_or(&[], |(_, anchors)| anchors),
                stored: stored.as_mut(),
            };
            if key != ACCESS_KEY.as_bytes() && !each(&mut reached)? {
                break;
            }

            if let Some(cursor) = &mut stored {
                cursor.advance(&key, LAST)?;
            }
            if let Some((_, value)) = in_table {
                bytes += key.len() + value.len();
                if caching == Caching::Fill && bytes >= CACHED_BYTES_MAX {
                    caching = Caching::Bypass;
                    rows = self.rows(Table::Kv, [&KeyRange::key(&key).to, &range.to], caching);
                }
                row = rows.next()?;
            }
        }
        steps += stored.map_or(0, |cursor| cursor.steps);
        self.core
            .counters
            .read_cost
            .add((steps * STEP_COST + bytes) as u64);
        Ok(())
    }
}
