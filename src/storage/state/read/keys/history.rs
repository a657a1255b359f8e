//! The changes of a key or a range, for `kv log` and for watches that catch up.

use std::collections::{BTreeMap, VecDeque};

use quorate_machine::{
    Counter, Fault, KeyRange, KeyRow, Position, Refusal, parse_revision, revision_key,
};

use super::links::{
    ChangeDecoder, KeyChange, LinkReader, PastError, PlacedChange, Recalled, recalled,
};
use super::snapshot::{KeySnapshot, STEP_COST, Visited, VisitedKey};
use crate::state::archive::rows;
use crate::state::core::Core;
use crate::state::db::Caching;
use crate::state::db::anchors::ChangeSummary;
use crate::state::db::layout::{LAST, next_position};
use crate::state::memory::live::Live;
use crate::state::read::journal::records::PART_BYTES;
use crate::state::read::{At, View};

/// Number of entries at which the search for a revision ends.
const PROBED_ENTRIES: u64 = 16;
/// Number of journal bytes for a probe of this search, and for the first turn of a catch-up.
const PROBED_BYTES: usize = 16 << 10;
/// Budget of the last turn in one call of a catch-up, in bytes. Other watches wait for the call.
const TURN_BYTES_MAX: usize = 8 << 20;

/// Changes of a key, the newest first, and the log index after which they are complete.
pub type KeyLog = (Vec<PlacedChange>, u64);

/// The changes of keys in consecutive entries. The log index is that of the last of these entries.
pub type KeyChanges = At<Vec<PlacedChange>>;

/// The earliest of the changes that were added in any order: whole entries of at most
/// [`PART_BYTES`] together, or a single larger one.
struct EarliestChanges {
    changes: BTreeMap<Position, KeyChange>,
    bytes: usize,
    /// Log index up to which no change was dropped.
    last: u64,
}

impl EarliestChanges {
    fn add(&mut self, at: Position, change: KeyChange) {
        if at.index > self.last {
            return;
        }
        self.bytes += change.memory_bytes();
        self.changes.insert(at, change);
        while self.bytes > PART_BYTES
            && let Some((first, _)) = self.changes.first_key_value()
            && let Some((last, _)) = self.changes.last_key_value()
            && first.index < last.index
        {
            self.last = last.index - 1;
            let dropped = self.changes.split_off(&rows::after(self.last));
            self.bytes -= dropped.values().map(KeyChange::memory_bytes).sum::<usize>();
        }
    }

    /// Adds the changes of `key` after the entry at `after`: those up to its next anchor, then those
    /// up to the following one, and so on. Ends early if the cost of `links` exceeds `budget`.
    fn add_key(
        &mut self,
        key: &mut VisitedKey<'_, '_>,
        after: u64,
        links: &mut LinkReader<'_>,
        budget: usize,
    ) -> Result<(), PastError> {
        let mut from = rows::after(after);
        while from.index <= self.last && links.cost <= budget {
            let anchor = key.anchor_from(from)?;
            let mut next = match (anchor, key.present) {
                (Some(anchor), _) => Some(links.change_at(key.key, anchor.at)?),
                (None, Some(row)) if row.meta.modified.index > after => {
                    Some(links.write(key.key, row.meta.modified)?)
                }
                (None, _) => None,
            };
            while let Some((at, change)) = next
                && at >= from
                && links.cost <= budget
            {
                next = links.replaced(&change, after)?;
                self.add(at, change);
            }
            let Some(anchor) = anchor else { break };
            from = next_position(anchor.at);
        }
        Ok(())
    }
}

/// The newest changes of a key that fit the limits of [`View::key_log`], the newest first.
struct NewestChanges {
    changes: VecDeque<PlacedChange>,
    bytes: usize,
    limit: usize,
    bytes_max: usize,
    /// Log index of the newest change that did not fit.
    dropped: Option<u64>,
}

impl NewestChanges {
    fn insert(&mut self, place: usize, at: Position, change: KeyChange) {
        self.bytes += change.bytes();
        self.changes.insert(place, (at, change));
        while (self.changes.len() > self.limit
            || (self.changes.len() > 1 && self.bytes > self.bytes_max))
            && let Some((at, oldest)) = self.changes.pop_back()
        {
            self.bytes -= oldest.bytes();
            self.dropped = Some(at.index);
        }
    }
}

impl View {
    /// Returns the key as it was before `change`. Writes before the log index `oldest` count as gone.
    pub fn previous_row(&self, change: &KeyChange, oldest: u64) -> Recalled<Option<KeyRow>> {
        let (Some(was), None) = (change.was, &change.copy) else {
            return Ok(Ok(change.copy.clone()));
        };
        // The change can come from a database that has replaced the one of this view.
        if !(oldest..=self.index()).contains(&was.index) {
            return Ok(Err(Refusal::Compacted));
        }
        let range = KeyRange::key(&change.key);
        let write = LinkReader::new(&self.core, &range).write(&change.key, was);
        recalled(write.map(|(_, write)| write.new))
    }

    /// Returns a log index after which the journal has all changes from `revision` on. The flag is false if the changes of this very
    /// revision are gone. Also returns the counter of the same state.
    pub fn revision_start(&self, revision: u64) -> Result<((u64, bool), Option<Counter>), Fault> {
        let live = self.core.read()?;
        let counter = live.counter()?;
        if counter.is_none_or(|counter| revision > counter.revision) {
            return Ok(((live.index, true), counter));
        }
        let (after, is_complete) = self.core.before_mark(&live, revision)?;
        let last = self.core.before_next_mark(&live, revision)?;
        drop(live);
        Ok((
            (self.core.approach([after, last], revision)?, is_complete),
            counter,
        ))
    }

    /// Returns the last changes of `key` that the journal has, the newest first. They are at most `limit`, and have at most `bytes_max`
    /// bytes.
    pub fn key_log(&self, key: &[u8], limit: usize, bytes_max: usize) -> Result<At<KeyLog>, Fault> {
        loop {
            // Otherwise, the floor has risen meanwhile.
            if let Ok(log) = recalled(self.read_log(key, limit, bytes_max))? {
                return Ok(log);
            }
        }
    }

    fn read_log(
        &self,
        key: &[u8],
        limit: usize,
        bytes_max: usize,
    ) -> Result<At<KeyLog>, PastError> {
        let (core, range) = (&*self.core, KeyRange::key(key));
        let keys = KeySnapshot::new(core, &*core.read()?, &range);
        // The floor is read last, because it rises before the anchors below it are deleted.
        let floor = core.floor();
        let after = floor.max(keys.anchored_after);
        let mut log = NewestChanges {
            changes: VecDeque::new(),
            bytes: 0,
            limit,
            bytes_max,
            dropped: None,
        };
        let mut links = LinkReader::new(core, &range);
        let (mut link, mut end) = (None, LAST);
        keys.scan(&range, Visited::Present, Caching::Fill, |key| {
            link = key.present.map(|row| row.meta.modified);
            Ok(false)
        })?;
        while log.dropped.is_none() {
            let (at, change) = match link {
                Some(write) if write.index > after => links.write(key, write)?,
                Some(_) => break,
                // The key did not exist, so the change before is a removal.
                None => match keys.anchor_before(key, end)? {
                    Some(anchor) if anchor.at.index > after => links.change_at(key, anchor.at)?,
                    _ => break,
                },
            };
            (link, end) = (change.was, at);
            log.insert(log.changes.len(), at, change);
        }
        if log.dropped.is_none() {
            let linked = log.changes.len();
            self.scan_changes(&range, [floor, after], usize::MAX, |at, change| {
                log.insert(linked, at, change)
            })?;
        }
        Ok(At {
            index: keys.index,
            value: (log.changes.into(), log.dropped.unwrap_or(floor)),
        })
    }

    /// Returns the next changes of keys after the entry at `index`, or `None` if this node has
    /// archived the next entry. This call may wait for the disk.
    pub fn all_key_changes(&self, index: u64) -> Result<Option<KeyChanges>, Fault> {
        let mut value = Vec::new();
        let each = |at, change| value.push((at, change));
        let last = self.scan_changes(&KeyRange::prefix(""), [index, u64::MAX], PART_BYTES, each);
        Ok(recalled(last)?.ok().map(|index| At { index, value }))
    }

    /// Does the same as [`View::all_key_changes`] for the keys in `range`.
    pub fn key_changes_in(
        &self,
        range: &KeyRange,
        after: u64,
    ) -> Result<Option<KeyChanges>, Fault> {
        Ok(recalled(self.catch_up(range, after))?.ok())
    }

    /// A scan of the journal pays for the writes to other keys, and the links pay for all keys in
    /// the range. Neither cost is known in advance. Both ways therefore take turns with a budget
    /// that doubles, which costs a small multiple of the cheaper one.
    ///
    /// After [`TURN_BYTES_MAX`], the call returns what the scan has found. The scan has done about
    /// half of the work, so repeated calls stay linear in the length of the journal.
    fn catch_up(&self, range: &KeyRange, after: u64) -> Result<KeyChanges, PastError> {
        let At {
            index: last,
            value: anchored_after,
        } = {
            let live = self.core.read()?;
            live.at(live.anchored_after)
        };
        let (mut index, mut value, mut bytes) = (after, Vec::new(), 0);
        let mut budget = if after < anchored_after {
            PART_BYTES
        } else {
            PROBED_BYTES
        };
        loop {
            for _ in 0..budget.div_ceil(PART_BYTES) {
                index = self.scan_changes(
                    range,
                    [index, last],
                    budget.min(PART_BYTES),
                    |at, change| {
                        bytes += change.memory_bytes();
                        value.push((at, change));
                    },
                )?;
                if index >= last || index < anchored_after || bytes >= PART_BYTES {
                    return Ok(At { index, value });
                }
            }
            if let Some(found) = self.linked_changes(range, index, budget)? {
                value.extend(found.changes);
                return Ok(At {
                    index: found.last,
                    value,
                });
            }
            if budget >= TURN_BYTES_MAX {
                return Ok(At { index, value });
            }
            budget *= 2;
        }
    }

    /// Returns the next changes after the entry at `after` from anchors and links. Returns `None` if
    /// these are not complete, or cost more than `budget`.
    fn linked_changes(
        &self,
        range: &KeyRange,
        after: u64,
        budget: usize,
    ) -> Result<Option<EarliestChanges>, PastError> {
        let core = &*self.core;
        let keys = KeySnapshot::new(core, &*core.read()?, range);
        // The floor is read last, because it rises before the anchors below it are deleted.
        if after < core.floor().max(keys.anchored_after) {
            return Ok(None);
        }
        let mut found = EarliestChanges {
            changes: BTreeMap::new(),
            bytes: 0,
            last: keys.index,
        };
        let mut links = LinkReader::new(core, range);
        keys.scan(
            range,
            Visited::WithPast,
            Caching::for_past_of(range),
            |key| {
                links.cost += STEP_COST + key.present.map_or(0, |row| row.value.len());
                found.add_key(key, after, &mut links, budget)?;
                Ok(links.cost <= budget)
            },
        )?;
        Ok((links.cost <= budget).then_some(found))
    }

    /// Does the same as [`Core::follow_keys`], with the changes of the keys in `range`.
    fn scan_changes(
        &self,
        range: &KeyRange,
        entries: [u64; 2],
        bytes_max: usize,
        mut each: impl FnMut(Position, KeyChange),
    ) -> Result<u64, PastError> {
        let mut decoder = ChangeDecoder::default();
        self.core
            .follow_keys(entries, bytes_max, &mut |at, record| {
                if let Some(change) = decoder.decode(range, record) {
                    each(at, change);
                }
            })
    }
}

impl Core {
    /// Raises `after` towards `last`, as long as the changes from `revision` on stay after it. Marks are many thousands of changes apart,
    /// and each watch that resumes would have to read them.
    pub(crate) fn approach(
        &self,
        [mut after, mut last]: [u64; 2],
        revision: u64,
    ) -> Result<u64, Fault> {
        while last.saturating_sub(after) > PROBED_ENTRIES {
            let (middle, mut is_earlier) = (after.midpoint(last), false);
            let probed = [middle, middle + PROBED_ENTRIES / 2];
            let read = self.follow_keys(probed, PROBED_BYTES, &mut |_, record| {
                is_earlier |=
                    ChangeSummary::of(record).is_some_and(|change| change.revision < revision);
            });
            // Entries without changes of keys prove nothing. The result can then be earlier than necessary.
            if recalled(read)?.is_ok() && is_earlier {
                after = middle;
            } else {
                last = middle;
            }
        }
        Ok(after)
    }

    /// Returns the log index before the last mark up to `revision`. Without such a mark, uses the first one and returns false.
    pub(crate) fn before_mark(&self, live: &Live, revision: u64) -> Result<(u64, bool), Fault> {
        let [first, next] = [0, revision + 1].map(revision_key);
        let marks = self.auxiliary_rows_in(live, [&first, &next], true, 1)?;
        Ok(match marks.first().and_then(parse_revision) {
            Some((_, index)) => (index - 1, true),
            None => (self.before_next_mark(live, revision)?, false),
        })
    }

    /// Returns the log index before the first mark after `revision`, or else the last log index.
    fn before_next_mark(&self, live: &Live, revision: u64) -> Result<u64, Fault> {
        let [next, end] = [revision + 1, u64::MAX].map(revision_key);
        let marks = self.auxiliary_rows(live, &next, &end, 1)?;
        let mark = marks.first().and_then(parse_revision);
        Ok(mark.map_or(live.index, |(_, index)| index - 1))
    }
}
