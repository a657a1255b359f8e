//! Reads of the key-value store, now and in the past.
//!
//! A read of the past begins with the present keys, and replaces each key that has changed since then. The journal has these changes,
//! and each of them leads to the value that it replaced. Such a read therefore takes longer the more was written since then.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, Deref};

use bytes::Bytes;
use quorate_machine::{
    ACCESS_KEY, COUNTER_KEY, Counter, Fault, KeyRange, KvPutRecord, KvRow, Lease, ModIndex,
    Position, Record, Rejection, lease_key, lease_keys, parse_revision, revision_key, timers,
};

use super::{At, View};
use crate::state::db::layout::{KvCell, auxiliary_row_key, parse_auxiliary_row_key};
use crate::state::db::{Range, Table};
use crate::state::memory::cache::Held;
use crate::state::memory::live::Live;

/// Number of entries at which the search for a revision ends.
const PROBED_ENTRIES: u64 = 16;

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

/// The result of a read that can concern the past. The error says that this node does not have that state.
pub type Recalled<T> = Result<Result<T, Rejection>, Fault>;

/// One page of a list of keys, in byte order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KvPage {
    /// The keys with their values.
    pub rows: Vec<KvRow>,
    /// Set if more keys follow after this page.
    pub more: bool,
}

/// A change of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyChange {
    /// The key.
    pub key: String,
    /// Revision of the change. It is at most 1 if revisions had not begun.
    pub revision: u64,
    /// The key after the change, unless it was removed.
    pub new: Option<KvRow>,
    /// The write that the change has replaced, if there is one.
    was: Option<ModIndex>,
    /// The key before the change, if the journal has a copy.
    copy: Option<KvRow>,
}

impl KeyChange {
    /// Returns the size of the values, in bytes.
    pub fn bytes(&self) -> usize {
        let rows = self.new.iter().chain(&self.copy);
        rows.map(|row| row.key.len() + row.value.len()).sum()
    }
}

/// Changes of a key, the newest first, and the log index after which they are complete.
pub type KeyLog = (Vec<(Position, KeyChange)>, u64);

/// A lease with its keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// Time to live, in seconds.
    pub ttl: u64,
    /// Whole seconds that were left of it at the last entry.
    pub left: u64,
    /// Its keys.
    pub keys: Vec<String>,
}

/// A key that differs from its row in the table.
enum Newer {
    Is(Option<KvCell>),
    /// The key as it was before this change.
    Before(KeyChange),
}

fn row_of(put: &KvPutRecord<'_>) -> KvRow {
    KvRow::new(put.key, put.meta, Bytes::copy_from_slice(put.value))
}

impl View {
    /// Returns the value and the metadata of a key.
    pub fn kv(&self, key: &str) -> Result<At<Option<KvRow>>, Fault> {
        let db = &self.core.db;
        let row = |cell: KvCell| KvRow::new(key, cell.meta, cell.value);
        let (index, written, snapshot) = {
            let live = self.core.read()?;
            let cached = || live.keys.peek(key).and_then(Held::cell).map(Some);
            if let Some(cell) = live.overlay.kv.get(key).cloned().or_else(cached) {
                return Ok(live.at(cell.map(row)));
            }
            // While the lock is held, the tables contain nothing newer than `live.index`. A RocksDB snapshot that is taken now
            // therefore contains nothing newer either.
            (live.index, *self.core.written.lock(), db.snapshot())
        };
        let Some(value) = db.get_at(&snapshot, Table::Kv, key.as_bytes())? else {
            return Ok(At { index, value: None });
        };
        let cell = KvCell::read(db, key, &value)?;
        self.core.cache(key, &cell, &value, written);
        let value = Some(row(cell));
        Ok(At { index, value })
    }

    /// Returns the modification index of the access list, if there is one. It changes with every change of the list, so a caller
    /// can keep a copy of the list until then.
    #[inline]
    pub fn access(&self) -> Result<Option<ModIndex>, Fault> {
        Ok(self.core.read()?.access)
    }

    /// Returns the counter of revisions, or `None` if they have not begun.
    pub fn counter(&self) -> Result<At<Option<Counter>>, Fault> {
        let live = self.core.read()?;
        Ok(live.at(self.counter_in(&live)?))
    }

    fn counter_in(&self, live: &Live) -> Result<Option<Counter>, Fault> {
        Counter::of(self.core.auxiliary_row(live, COUNTER_KEY)?)
    }

    /// Returns the first page of the keys in `range`. A page contains at most `limit` keys, and at most `bytes_max` bytes of keys and
    /// values. A single key that is larger than `bytes_max` gets a page of its own.
    pub fn kv_list(
        &self,
        range: &KeyRange,
        when: When,
        limit: usize,
        bytes_max: usize,
    ) -> Recalled<At<KvPage>> {
        let (mut page, mut bytes) = (KvPage::default(), 0);
        let scanned = self.kv_scan(range, when, &mut |row| {
            bytes += row.key.len() + row.value.len();
            page.more = page.rows.len() >= limit || (bytes > bytes_max && !page.rows.is_empty());
            if !page.more {
                page.rows.push(row);
            }
            !page.more
        })?;
        Ok(scanned.map(|At { index, .. }| At { index, value: page }))
    }

    /// Calls `each` with the keys in `range` in byte order, until it returns false. Returns the present log index and revision.
    pub fn kv_scan(
        &self,
        range: &KeyRange,
        when: When,
        each: &mut dyn FnMut(KvRow) -> bool,
    ) -> Recalled<At<Option<u64>>> {
        let db = &self.core.db;
        let live = self.core.read()?;
        let (index, counter, snapshot) = (live.index, self.counter_in(&live)?, db.snapshot());
        let newer = range.of(&live.overlay.kv);
        let newer = newer.map(|(key, cell)| (key.clone(), Newer::Is(cell.clone())));
        let mut newer: BTreeMap<String, Newer> = newer.collect();
        let after = match (when, counter) {
            (When::Now, _) => index,
            (When::Index(at), Some(counter)) if at >= counter.oldest_index => at,
            (When::Revision(at), Some(counter)) => match counter.check(at) {
                Ok(()) if at == counter.revision => index,
                Ok(()) => self.before(&live, at + 1)?.0,
                Err(rejection) => return Ok(Err(rejection)),
            },
            _ => return Ok(Err(Rejection::Compacted)),
        };
        drop(live);
        let after = match when {
            When::Revision(at) => self.approach([after, index], at + 1)?,
            When::Now | When::Index(_) => after,
        };
        let mut undone = BTreeMap::new();
        let is_retained = self.changes_in([after, index], range, &mut |_, change| {
            if !matches!(when, When::Revision(at) if change.revision <= at) {
                let before = || {
                    Newer::Before(KeyChange {
                        new: None,
                        ..change.clone()
                    })
                };
                undone.entry(change.key.clone()).or_insert_with(before);
            }
        })?;
        if !is_retained {
            return Ok(Err(Rejection::Compacted));
        }
        newer.append(&mut undone);

        let to = range.to.as_slice().max(&range.from);
        let mut cursor = db.rows(Table::Kv, Range::from(&range.from).to(to), Some(&snapshot));
        let mut stored = || {
            let row = cursor
                .next()?
                .map(|(key, value)| KvCell::read_row(db, key, value));
            row.transpose()
        };
        let mut next = stored()?;
        loop {
            let is_first = |key: &String| next.as_ref().is_none_or(|(other, _)| key <= other);
            let (key, state) = match newer.first_entry().filter(|first| is_first(first.key())) {
                Some(first) => first.remove_entry(),
                None => match next.clone() {
                    Some((key, cell)) => (key, Newer::Is(Some(cell))),
                    None => break,
                },
            };
            if next.as_ref().is_some_and(|(other, _)| *other == key) {
                next = stored()?;
            }
            let row = match state {
                Newer::Is(cell) => cell.map(|cell| KvRow::new(&key, cell.meta, cell.value)),
                // The limit gives the same result on all nodes, whether they have archived the old
                // write yet or not.
                Newer::Before(change) => {
                    match self.previous(&change, counter.map_or(0, |all| all.oldest_index))? {
                        Ok(row) => row,
                        Err(rejection) => return Ok(Err(rejection)),
                    }
                }
            };
            if row
                .filter(|row| row.key != ACCESS_KEY)
                .is_some_and(|row| !each(row))
            {
                break;
            }
        }
        let value = counter.map(|counter| counter.revision);
        Ok(Ok(At { index, value }))
    }

    /// Returns the key as it was before `change`. Writes before the log index `oldest` count as gone.
    pub fn previous(&self, change: &KeyChange, oldest: u64) -> Recalled<Option<KvRow>> {
        let (Some(was), None) = (change.was, &change.copy) else {
            return Ok(Ok(change.copy.clone()));
        };
        let mut found = None;
        if was.index >= oldest {
            let entry = [was.index.saturating_sub(1), was.index];
            self.changes_in(entry, &KeyRange::key(&change.key), &mut |_, change| {
                found = change
                    .new
                    .filter(|row| row.modified == was)
                    .or(found.take());
            })?;
        }
        Ok(found.map(Some).ok_or(Rejection::Compacted))
    }

    /// Returns a log index after which the journal has all changes from `revision` on. The flag is false if the changes of this very
    /// revision are gone. Also returns the counter of the same state.
    pub fn revision_start(&self, revision: u64) -> Result<((u64, bool), Option<Counter>), Fault> {
        let live = self.core.read()?;
        let (index, counter) = (live.index, self.counter_in(&live)?);
        let (after, is_complete) = match counter.is_some_and(|counter| revision <= counter.revision)
        {
            true => self.before(&live, revision)?,
            false => (index, true),
        };
        drop(live);
        Ok((
            (self.approach([after, index], revision)?, is_complete),
            counter,
        ))
    }

    /// Raises `after` towards `last`, as long as the changes from `revision` on stay after it. Marks are many thousands of changes apart,
    /// and each watch that resumes would have to read them.
    fn approach(&self, [mut after, mut last]: [u64; 2], revision: u64) -> Result<u64, Fault> {
        while last.saturating_sub(after) > PROBED_ENTRIES {
            let (middle, mut is_earlier) = (after.midpoint(last), false);
            let probed = [middle, middle + PROBED_ENTRIES / 2];
            self.next_changes(probed, &KeyRange::prefix(""), &mut |_, change| {
                is_earlier |= change.revision < revision;
            })?;
            // Entries without changes of keys prove nothing. The result can then be earlier than necessary.
            match is_earlier {
                true => after = middle,
                false => last = middle,
            }
        }
        Ok(after)
    }

    /// Returns the log index before the last mark up to `revision`. Without such a mark, uses the first one and returns false.
    fn before(&self, live: &Live, revision: u64) -> Result<(u64, bool), Fault> {
        let [first, next, end] = [0, revision + 1, u64::MAX].map(revision_key);
        let mut marks = self
            .core
            .auxiliary_rows_in(live, [&first, &next], true, 1)?;
        let is_complete = !marks.is_empty();
        if !is_complete {
            marks = self.core.auxiliary_rows(live, &next, &end, 1)?;
        }
        let mark = marks.first().and_then(parse_revision);
        Ok((mark.map_or(live.index, |(_, index)| index - 1), is_complete))
    }

    /// Returns the last changes of `key` that the journal has, the newest first. They are at most `limit`, and have at most `bytes_max`
    /// bytes.
    pub fn kv_log(&self, key: &str, limit: usize, bytes_max: usize) -> Result<At<KeyLog>, Fault> {
        loop {
            let (mut after, index) = (self.core.floor(), self.index());
            let (mut changes, mut bytes) = (VecDeque::new(), 0);
            let is_retained =
                self.changes_in([after, index], &KeyRange::key(key), &mut |at, change| {
                    bytes += change.bytes();
                    changes.push_front((at, change));
                    while (changes.len() > limit || (changes.len() > 1 && bytes > bytes_max))
                        && let Some((at, oldest)) = changes.pop_back()
                    {
                        bytes -= oldest.bytes();
                        after = at.index;
                    }
                })?;
            // Otherwise, the floor has risen meanwhile.
            if is_retained {
                let value = (changes.into(), after);
                return Ok(At { index, value });
            }
        }
    }

    /// Calls `each` with the changes of the keys in `range`, from the entries after `after` and up
    /// to `last`. Returns false if some of these entries are archived.
    fn changes_in(
        &self,
        [mut after, last]: [u64; 2],
        range: &KeyRange,
        each: &mut dyn FnMut(Position, KeyChange),
    ) -> Result<bool, Fault> {
        while after < last {
            match self.next_changes([after, last], range, each)? {
                Some(reached) if reached > after => after = reached,
                _ => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Does the same as [`View::changes_in`] for the next entries. Returns the log index of the
    /// last one, or `None` if they are archived.
    pub(in crate::state) fn next_changes(
        &self,
        entries: [u64; 2],
        range: &KeyRange,
        each: &mut dyn FnMut(Position, KeyChange),
    ) -> Result<Option<u64>, Fault> {
        let is_wanted = |key: &str| range.contains(key) && key != ACCESS_KEY;
        let mut copy = None;
        self.core.follow_retained(entries, &mut |at, record| {
            let (key, revision, new, was) = match record {
                Record::KvWas(old) if is_wanted(old.key) => {
                    copy = Some(row_of(&old));
                    return Ok(());
                }
                Record::KvPut(put) if is_wanted(put.key) => (
                    put.key,
                    put.meta.revisions.modified,
                    Some(row_of(&put)),
                    put.was,
                ),
                Record::KvDeleted { key, revision, was } if is_wanted(key) => {
                    (key, revision, None, was)
                }
                _ => return Ok(()),
            };
            let change = KeyChange {
                key: key.to_owned(),
                revision,
                new,
                was: Some(was).filter(|was| *was != ModIndex::default()),
                copy: copy.take(),
            };
            each(at, change);
            Ok(())
        })
    }

    /// Returns the lease `id` without its keys. A lease that has ended is found until its last key is removed.
    #[doc(hidden)]
    pub fn stored_lease(&self, id: u64) -> Result<At<Option<Lease>>, Fault> {
        let live = self.core.read()?;
        Ok(live.at(Lease::of(self.core.auxiliary_row(&live, &lease_key(id))?)?))
    }

    /// Returns the lease `id` with its keys, unless it has ended.
    pub fn lease(&self, id: u64) -> Result<At<Option<LeaseRow>>, Fault> {
        let mut keys = Vec::new();
        let At { index, value } = self.scan_lease(id, &mut |key| {
            keys.push(key.to_owned());
            true
        })?;
        let value = value.map(|lease| LeaseRow { keys, ..lease });
        Ok(At { index, value })
    }

    /// Returns the lease `id`, unless it has ended. Instead of returning its keys, calls `each` with them until it returns false.
    #[doc(hidden)]
    pub fn scan_lease(
        &self,
        id: u64,
        each: &mut dyn FnMut(&str) -> bool,
    ) -> Result<At<Option<LeaseRow>>, Fault> {
        let core = &self.core;
        let time_ns = core.applied.lock().time_ns;
        let live = core.read()?;
        let Some(lease) =
            Lease::of(core.auxiliary_row(&live, &lease_key(id))?)?.filter(Lease::is_alive)
        else {
            return Ok(live.at(None));
        };
        let standstill = core.auxiliary_row(&live, timers::STANDSTILL)?;
        let now_ns = time_ns.saturating_sub(timers::parse_standstill(standstill));
        let found = live.at(Some(LeaseRow {
            ttl: lease.ttl,
            // The state can be one entry ahead of the time.
            left: lease.left(now_ns).min(lease.ttl),
            keys: Vec::new(),
        }));
        let [from, to] = lease_keys(id);
        self.scan_auxiliary_rows(live, [&from, &to], |row, _| {
            Ok(each(&String::from_utf8_lossy(&row[from.len()..])))
        })?;
        Ok(found)
    }

    /// Returns the ids of all leases that have not ended.
    pub fn leases(&self) -> Result<Vec<u64>, Fault> {
        let mut ids = Vec::new();
        self.scan_leases(&mut |id| {
            ids.push(id);
            true
        })?;
        Ok(ids)
    }

    /// Calls `each` with the ids of the leases that have not ended, until it returns false.
    #[doc(hidden)]
    pub fn scan_leases(&self, each: &mut dyn FnMut(u64) -> bool) -> Result<(), Fault> {
        let end = [lease_key(u64::MAX), vec![0]].concat();
        self.scan_auxiliary_rows(self.core.read()?, [&lease_key(0), &end], |key, row| {
            let is_alive = Lease::of(Some(row.to_vec()))?.is_some_and(|lease| lease.is_alive());
            let id = key.last_chunk().copied().map(u64::from_be_bytes);
            Ok(!is_alive || id.is_none_or(&mut *each))
        })
    }

    /// Calls `each` with the auxiliary rows that a range has in the state `live`, in order, until
    /// it returns false. The lock `live` is released first, because no entry is applied while a
    /// reader holds it.
    fn scan_auxiliary_rows(
        &self,
        live: impl Deref<Target = Live>,
        [from, to]: [&[u8]; 2],
        mut each: impl FnMut(&[u8], &[u8]) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        let db = &self.core.db;
        let newer = live
            .overlay
            .rows
            .range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        let newer = Vec::from_iter(newer.map(|(key, row)| (key.clone(), row.value.clone())));
        let snapshot = db.snapshot();
        drop(live);

        let mut newer = newer.into_iter().peekable();
        let (from, to) = (auxiliary_row_key(from), auxiliary_row_key(to));
        let mut rows = db.rows(
            Table::KeyedCommand,
            Range::from(&from).to(&to),
            Some(&snapshot),
        );
        loop {
            let stored = rows
                .next()?
                .and_then(|(key, value)| Some((parse_auxiliary_row_key(key)?, value)));
            let mut is_replaced = false;
            while let Some((key, value)) =
                newer.next_if(|(key, _)| stored.is_none_or(|(next, _)| &key[..] <= next))
            {
                is_replaced = stored.is_some_and(|(next, _)| key == next);
                if let Some(value) = value
                    && !each(&key, &value)?
                {
                    return Ok(());
                }
            }
            match stored {
                Some((key, value)) if is_replaced || each(key, value)? => {}
                _ => return Ok(()),
            }
        }
    }
}
