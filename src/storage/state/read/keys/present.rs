//! Reads of single keys, of leases and of the backup policy, as they are now.

use std::ops::{Bound, Deref};
use std::time::Duration;

use quorate_machine::{
    ACCESS_KEY, BackupPolicy, Counter, Fault, KeyRow, LEASE_COUNT_ROWS, Lease, ModIndex, lease_key,
    lease_keys, timers,
};

use crate::state::db::layout::{KvCell, auxiliary_row_key, parse_auxiliary_row_key};
use crate::state::db::{Range, Table};
use crate::state::memory::cache::CachedKey;
use crate::state::memory::live::Live;
use crate::state::read::{At, View};

/// A lease with its keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// Time to live, in seconds.
    pub ttl: u64,
    /// Whole seconds that were left of it at the last entry.
    pub left: u64,
    /// Its keys.
    pub keys: Vec<Vec<u8>>,
}

/// A value with the revision of its state. That is 1 if revisions have not begun.
#[derive(Clone, Debug)]
pub struct Revised<T> {
    /// The revision.
    pub revision: u64,
    /// The value at that revision.
    pub value: T,
}

/// A lease, unless it has ended.
pub type FoundLease = Revised<Option<LeaseRow>>;

fn revision(live: &Live) -> Result<u64, Fault> {
    Ok(live.counter()?.map_or(1, |counter| counter.revision))
}

impl View {
    /// Returns the value and the metadata of a key.
    pub fn key(&self, key: &[u8]) -> Result<At<Option<KeyRow>>, Fault> {
        self.kv_in(self.core.read()?, key)
    }

    /// Returns a key that clients can see, and the revision of the same state. The revision is 1 if
    /// revisions have not begun.
    pub fn kv_with_revision(&self, key: &[u8]) -> Result<(Option<KeyRow>, u64), Fault> {
        let live = self.core.read()?;
        let revision = revision(&live)?;
        if key == ACCESS_KEY.as_bytes() {
            return Ok((None, revision));
        }
        Ok((self.kv_in(live, key)?.value, revision))
    }

    /// Returns a key in the state `live`. Releases this lock before it reads the tables.
    #[inline]
    fn kv_in(
        &self,
        live: impl Deref<Target = Live>,
        key: &[u8],
    ) -> Result<At<Option<KeyRow>>, Fault> {
        let db = &self.core.db;
        let row = |cell: KvCell| KeyRow::new(key.to_vec(), cell.meta, cell.value);
        let cached = || live.keys.peek(key).and_then(CachedKey::cell).map(Some);
        if let Some(cell) = live.overlay.kv.get(key).cloned().or_else(cached) {
            return Ok(live.at(cell.map(row)));
        }
        // While the lock is held, the tables contain nothing newer than `live.index`. A RocksDB snapshot that is taken now
        // therefore contains nothing newer either.
        let (index, written, snapshot) = (live.index, *self.core.written.lock(), db.snapshot());
        drop(live);
        let Some(value) = db.get_at(&snapshot, Table::Kv, key)? else {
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

    /// Returns the number of keys without reading them, or `None` while a long entry is applied.
    pub fn key_count(&self) -> Result<Option<u64>, Fault> {
        let Some(writer) = self.core.writer.try_lock_for(Duration::from_millis(200)) else {
            return Ok(None);
        };
        let live = self.core.read()?;
        // The checksum of the overlay subtracts the replaced rows, but lacks the new ones.
        let mut unchanged = writer.tallies.keys;
        unchanged.merge(live.overlay.tallies.keys);
        let written = live.overlay.kv.values().flatten().count() as u64;
        Ok(Some(
            (unchanged.rows() + written).saturating_sub(live.access.is_some().into()),
        ))
    }

    /// Returns the number of leases that have an owner.
    pub fn lease_count(&self) -> Result<u64, Fault> {
        let mut count = 0;
        self.scan_auxiliary_rows(self.core.read()?, LEASE_COUNT_ROWS, |_, row| {
            count += row.first_chunk().copied().map_or(0, u64::from_le_bytes);
            Ok(true)
        })?;
        Ok(count)
    }

    /// Returns the counter of revisions, or `None` if they have not begun. It is in memory.
    pub fn counter(&self) -> Result<At<Option<Counter>>, Fault> {
        let live = self.core.read()?;
        Ok(live.at(live.counter()?))
    }

    /// Returns the backup policy, if the cluster has had continuous backups.
    pub fn backup_policy(&self) -> Result<Option<BackupPolicy>, Fault> {
        let live = self.core.read()?;
        BackupPolicy::of(self.core.auxiliary_row(&live, BackupPolicy::ROW)?)
    }

    /// Returns the lease `id` without its keys. A lease that has ended is found until its last key is removed.
    pub fn stored_lease(&self, id: u64) -> Result<At<Option<Lease>>, Fault> {
        let live = self.core.read()?;
        Ok(live.at(Lease::of(self.core.auxiliary_row(&live, &lease_key(id))?)?))
    }

    /// Returns the lease `id`, unless it has ended. Instead of returning its keys, calls `each` with them until it returns false.
    pub fn scan_lease(
        &self,
        id: u64,
        each: &mut dyn FnMut(&[u8]) -> bool,
    ) -> Result<At<FoundLease>, Fault> {
        let core = &self.core;
        let time_ns = core.applied.lock().time_ns;
        let live = core.read()?;
        let revision = revision(&live)?;
        let found = |value| live.at(Revised { revision, value });
        let Some(lease) =
            Lease::of(core.auxiliary_row(&live, &lease_key(id))?)?.filter(Lease::is_alive)
        else {
            return Ok(found(None));
        };
        let standstill = core.auxiliary_row(&live, timers::STANDSTILL)?;
        let now_ns = time_ns.saturating_sub(timers::parse_standstill(standstill));
        let found = found(Some(LeaseRow {
            ttl: lease.ttl,
            // The state can be one entry ahead of the time.
            left: lease.left(now_ns).min(lease.ttl),
            keys: Vec::new(),
        }));
        let [from, to] = lease_keys(id);
        self.scan_auxiliary_rows(live, [&from, &to], |row, _| Ok(each(&row[from.len()..])))?;
        Ok(found)
    }

    /// Returns the ids of the first `limit` leases that have not ended.
    pub fn first_leases(&self, limit: u64) -> Result<At<Revised<Vec<u64>>>, Fault> {
        let (live, mut value) = (self.core.read()?, Vec::new());
        let revision = live.at(revision(&live)?);
        let end = [lease_key(u64::MAX), vec![0]].concat();
        self.scan_auxiliary_rows(live, [&lease_key(0), &end], |key, row| {
            if Lease::of(Some(row.to_vec()))?.is_some_and(|lease| lease.is_alive()) {
                value.extend(key.last_chunk().copied().map(u64::from_be_bytes));
            }
            Ok((value.len() as u64) < limit)
        })?;
        Ok(revision.map(|revision| Revised { revision, value }))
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
                is_replaced = stored.is_some_and(|(next, _)| &key[..] == next);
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
