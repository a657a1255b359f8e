//! Scans and counts of a range of keys, now and in the past.
//!
//! A read of the past visits the present keys and those with [anchors](crate::state::db::anchors).
//! For a key that has changed since then, it follows the links back from the first later anchor, or
//! else from the present row. If that becomes expensive, [`FirstChanges`] finds closer anchors.

use quorate_machine::{Fault, KeyRange, KeyRow, Refusal};

use super::first_changes::FirstChanges;
use super::links::{LinkReader, PastError, Recalled, recalled};
use super::snapshot::{KeySnapshot, STEP_COST, Visited, VisitedKey};
use crate::state::archive::rows::after;
use crate::state::core::Core;
use crate::state::db::Caching;
use crate::state::db::anchors::{Anchor, ChangeSummary};
use crate::state::db::layout::next_position;
use crate::state::memory::key_counts::KeyCount;
use crate::state::read::{At, View};

/// Counting a key with a typical value costs about as much as scanning this many bytes of the
/// journal.
const COUNT_COST: u64 = 1 << 10;

/// A state of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// The present one.
    Now,
    /// The one after the log entry at this index.
    Index(u64),
    /// The one after this revision.
    Revision(u64),
}

/// The result of a scan that also counts the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountedKeys {
    /// The present revision, or 1 if revisions have not begun.
    pub revision: u64,
    /// Number of keys in the whole range, or `None` if there were too many to count.
    pub count: Option<u64>,
}

/// The state that a scan reads, as a point between two changes.
#[derive(Clone, Copy, Debug)]
struct ReadPoint {
    /// All later changes are in entries after this log index.
    after: u64,
    /// The revision of the state, if it is known. Otherwise, `after` is exact.
    revision: Option<u64>,
    /// Writes up to this log index count as gone. All nodes thus give the same result, whether they
    /// have archived these writes yet or not.
    truncated: u64,
}

impl ReadPoint {
    /// Returns whether the state includes the change with this log index and revision.
    fn includes(&self, index: u64, revision: u64) -> bool {
        index <= self.after || self.revision.is_some_and(|last| revision <= last)
    }

    fn includes_write(&self, row: &KeyRow) -> bool {
        self.includes(row.modified.index, row.revisions.modified)
    }

    fn includes_creation(&self, row: &KeyRow) -> bool {
        self.includes(row.created.index, row.revisions.created)
    }

    /// Returns whether the key has existed from this point until now.
    fn has_lasted(&self, key: &VisitedKey<'_, '_>) -> bool {
        key.present
            .is_some_and(|row| self.includes(row.meta.created.index, row.meta.revisions.created))
    }

    /// Returns the first anchor after this point. The key was not removed between the two.
    fn next_anchor(&self, key: &mut VisitedKey<'_, '_>) -> Result<Option<Anchor>, Fault> {
        let mut from = after(self.after);
        while let Some(anchor) = key.anchor_from(from)? {
            if !self.includes(anchor.at.index, anchor.revision) {
                return Ok(Some(anchor));
            }
            from = next_position(anchor.at);
        }
        Ok(None)
    }

    /// Returns the key as it was at this point.
    fn row(
        &self,
        key: &mut VisitedKey<'_, '_>,
        links: &mut LinkReader<'_>,
    ) -> Result<Option<KeyRow>, PastError> {
        if let Some(row) = key.present
            && self.includes(row.meta.modified.index, row.meta.revisions.modified)
        {
            return Ok(Some(row.to_row(key.key)));
        }
        let (_, mut change) = match (self.next_anchor(key)?, key.present) {
            (Some(anchor), _) => links.change_at(key.key, anchor.at)?,
            (None, Some(row)) if self.has_lasted(key) => links.write(key.key, row.meta.modified)?,
            (None, _) => return Ok(None),
        };
        loop {
            for row in [change.new.take(), change.copy.take()]
                .into_iter()
                .flatten()
            {
                if self.includes_write(&row) {
                    return Ok(Some(row));
                }
                if !self.includes_creation(&row) {
                    return Ok(None);
                }
            }
            (_, change) = links
                .replaced(&change, self.truncated)?
                .ok_or(PastError::Truncated)?;
        }
    }

    /// Returns whether the key existed at this point. The journal need not have its value any more.
    fn has(
        &self,
        key: &mut VisitedKey<'_, '_>,
        links: &mut LinkReader<'_>,
    ) -> Result<bool, PastError> {
        if self.has_lasted(key) {
            return Ok(true);
        }
        let Some(anchor) = self.next_anchor(key)? else {
            return Ok(false);
        };
        let (_, change) = links.change_at(key.key, anchor.at)?;
        if let Some(row) = change.new.as_ref().or(change.copy.as_ref()) {
            return Ok(self.includes_creation(row));
        }
        let removed = links
            .replaced(&change, self.after)?
            .and_then(|(_, write)| write.new);
        Ok(removed.is_none_or(|row| self.includes_creation(&row)))
    }
}

/// A read of one range in one state.
struct RangeRead<'a> {
    core: &'a Core,
    keys: KeySnapshot<'a>,
    point: ReadPoint,
    caching: Caching,
    /// The present revision, if revisions have begun.
    newest: Option<u64>,
}

impl<'a> RangeRead<'a> {
    fn begin(core: &'a Core, range: &'a KeyRange, when: When) -> Recalled<RangeRead<'a>> {
        let live = core.read()?;
        let counter = live.counter()?;
        let newest = counter.map(|counter| counter.revision);
        let (after, revision) = match (when, counter) {
            (When::Now, _) => (live.index, newest),
            (When::Index(at), Some(counter)) if at >= counter.oldest_index => {
                (at.min(live.index), None)
            }
            (When::Revision(at), Some(counter)) => match counter.check(at) {
                Ok(()) if at == counter.revision => (live.index, newest),
                Ok(()) => (core.before_mark(&live, at + 1)?.0, Some(at)),
                Err(refusal) => return Ok(Err(refusal)),
            },
            _ => return Ok(Err(Refusal::Compacted)),
        };
        let truncated = counter.map_or(0, |counter| counter.oldest_index.saturating_sub(1));
        let mut read = RangeRead {
            core,
            keys: KeySnapshot::new(core, &live, range),
            point: ReadPoint {
                after,
                revision,
                truncated,
            },
            caching: if when == When::Now {
                Caching::Fill
            } else {
                Caching::for_past_of(range)
            },
            newest,
        };
        drop(live);
        recalled(read.add_missing_anchors().map(|()| read))
    }

    /// Scans the later entries that [have no anchors](crate::state::db::old_data::anchors).
    fn add_missing_anchors(&mut self) -> Result<(), PastError> {
        let entries = [self.point.after, self.keys.anchored_after];
        self.core
            .follow_keys(entries, usize::MAX, &mut |at, record| {
                if let Some(ChangeSummary { key, revision, .. }) = ChangeSummary::of(record)
                    && self.keys.range.includes(key)
                    && !self.point.includes(at.index, revision)
                {
                    self.keys.add_first_anchor(key, Anchor { at, revision });
                }
            })?;
        Ok(())
    }

    fn visit(
        &self,
        mut each: impl FnMut(&mut VisitedKey<'_, '_>, &mut LinkReader<'_>) -> Result<bool, PastError>,
    ) -> Result<(), PastError> {
        let (keys, range, caching) = (&self.keys, self.keys.range, self.caching);
        let mut links = LinkReader::new(self.core, range);
        if self.point.after >= keys.index {
            return keys.scan(range, Visited::Present, caching, |key| {
                each(key, &mut links)
            });
        }
        let mut first = FirstChanges::new(self.point.after, self.point.revision);
        let mut rest = None;
        keys.scan(range, Visited::WithPast, caching, |key| {
            if first.advance(self.core, keys, links.cost)? {
                rest = Some(KeyRange {
                    from: key.key.to_vec(),
                    to: range.to.clone(),
                });
                return Ok(false);
            }
            if key.present.is_none() {
                links.cost += STEP_COST;
            }
            match first.anchors.get(key.key) {
                Some(anchors) => each(&mut key.with_anchors(anchors), &mut links),
                None => each(key, &mut links),
            }
        })?;
        let Some(rest) = rest else { return Ok(()) };
        let visited = Visited::With(&first.anchors);
        keys.scan(&rest, visited, caching, |key| each(key, &mut links))
    }

    /// Does the work of [`View::kv_scan_counted`].
    fn count(
        &self,
        steps_max: u64,
        each: &mut dyn FnMut(KeyRow) -> bool,
    ) -> Result<Option<u64>, PastError> {
        // The rows for which `each` has returned true. The next page begins after the last one.
        let (mut accepted, mut last_accepted) = (0, Vec::new());
        let (mut count, mut steps, mut is_page_full) = (0, 0, false);
        self.visit(|key, links| {
            if is_page_full {
                steps += 1;
                count += u64::from(self.point.has(key, links)?);
                return Ok(steps <= steps_max);
            }
            let Some(row) = self.point.row(key, links)? else {
                return Ok(true);
            };
            count += 1;
            if each(row) {
                accepted += 1;
                key.key.clone_into(&mut last_accepted);
                return Ok(true);
            }
            is_page_full = true;
            let known = self.known_count(steps_max)?;
            count = known.unwrap_or(count);
            Ok(known.is_none())
        })?;
        if steps > steps_max {
            return Ok(None);
        }
        if is_page_full {
            let range = self.keys.range;
            self.remember(range, count);
            self.remember(&range.clone().beyond(&last_accepted), count - accepted);
        }
        Ok(Some(count))
    }

    fn remember(&self, range: &KeyRange, keys: u64) {
        if let ReadPoint {
            after,
            revision: Some(revision),
            ..
        } = self.point
        {
            self.core.key_counts.lock().set(
                range,
                KeyCount {
                    keys,
                    revision,
                    after,
                },
            );
        }
    }

    /// Derives the number of keys from a remembered count and the changes since then. Gives up when
    /// this has cost as much as counting again, or as counting `steps_max` keys.
    fn known_count(&self, steps_max: u64) -> Result<Option<u64>, Fault> {
        let range = self.keys.range;
        let Some(revision) = self.point.revision else {
            return Ok(None);
        };
        let Some(known) = self.core.key_counts.lock().get(range, revision) else {
            return Ok(None);
        };
        if known.revision == revision {
            return Ok(Some(known.keys));
        }
        let budget = usize::try_from(known.keys.min(steps_max) * COUNT_COST).unwrap_or(usize::MAX);
        let (mut created, mut removed) = (0, 0);
        let entries = [known.after, self.keys.index];
        let reached = self.core.follow_keys(entries, budget, &mut |_, record| {
            if let Some(change) = ChangeSummary::of(record)
                && (known.revision + 1..=revision).contains(&change.revision)
                && range.includes(change.key)
            {
                created += u64::from(change.version == Some(1));
                removed += u64::from(change.version.is_none());
            }
        });
        let is_complete = recalled(reached)? == Ok(self.keys.index);
        Ok(is_complete.then(|| known.keys + created - removed))
    }
}

impl View {
    /// Calls `each` with the keys in `range` in byte order, until it returns false. Returns the present log index and revision.
    pub fn scan_keys(
        &self,
        range: &KeyRange,
        when: When,
        each: &mut dyn FnMut(KeyRow) -> bool,
    ) -> Recalled<At<Option<u64>>> {
        self.read_range(range, when, |read| {
            read.visit(|key, links| Ok(read.point.row(key, links)?.is_none_or(&mut *each)))?;
            Ok(read.newest)
        })
    }

    /// Does the same as [`View::scan_keys`], and counts all keys of the range. After `each` has
    /// returned false, it steps over at most `steps_max` keys.
    ///
    /// Except for [`When::Index`], the node remembers the count of the range, and that of its part
    /// after the last row for which `each` has returned true. A repeated read and the next page
    /// then need no such steps.
    pub fn kv_scan_counted(
        &self,
        range: &KeyRange,
        when: When,
        steps_max: u64,
        each: &mut dyn FnMut(KeyRow) -> bool,
    ) -> Recalled<At<CountedKeys>> {
        self.read_range(range, when, |read| {
            Ok(CountedKeys {
                revision: read.newest.unwrap_or(1),
                count: read.count(steps_max, each)?,
            })
        })
    }

    fn read_range<T>(
        &self,
        range: &KeyRange,
        when: When,
        run: impl FnOnce(&RangeRead<'_>) -> Result<T, PastError>,
    ) -> Recalled<At<T>> {
        let read = match RangeRead::begin(&self.core, range, when)? {
            Ok(read) => read,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let index = read.keys.index;
        recalled(run(&read).map(|value| At { index, value }))
    }
}
