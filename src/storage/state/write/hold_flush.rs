//! The steps of an index flush that write the holds and the pending sums.
//!
//! The [rows of holds](crate::state::db::hold_rows) change in one atomic write, together with their
//! stamp. A start derives only the changes after that stamp, so an index flush that is repeated after
//! a crash finds either all of its holds in memory again, or none.
//!
//! The pending sums are written as the balances are: each row has the sums at the time when it is
//! copied, and follows the journal records that it includes. Each record has the new sums of its
//! accounts, so the replay of the journal corrects any row.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use quorate_machine::hold_state::{Hold, pending_row};
use quorate_machine::id::AccountNumber;
use quorate_machine::{Balance, Fault, Position};

use crate::state::core::Core;
use crate::state::db::hold_rows::{
    self, HoldList, PageTimer, bit_of, page_key, page_of, push_hold, read_page,
};
use crate::state::db::ingest::Sst;
use crate::state::db::layout::{as_index, auxiliary_row_key};
use crate::state::db::meta::{HoldsStamp, PendingTally};
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::db::{Cursor, Db, DbBatch, Range, Table, meta};
use crate::state::memory::recent_holds::RecentHolds;

/// Number of rows that are read from a table together.
const ROWS_AT_ONCE: usize = 1024;

/// Writes the pending sums of `accounts`.
pub fn write_pending(core: &Core, accounts: &[AccountNumber]) -> Result<(), Fault> {
    let mut accounts = accounts.to_vec();
    accounts.sort_unstable();
    let PendingTally(mut tally) = meta::get(&core.db)?.unwrap_or_default();
    for some in accounts.chunks(ROWS_AT_ONCE) {
        let key_of = |account| auxiliary_row_key(&pending_row(account, Balance::default()).key);
        let keys = Vec::from_iter(some.iter().copied().map(key_of));
        // Only this thread changes these rows now, so it can read them without the lock.
        let stored = core
            .db
            .get_sorted(Table::KeyedCommand, keys.iter().map(|key| &key[..]))?;
        let mut batch = core.db.batch();
        let newest = {
            let live = core.read()?;
            for ((&account, key), stored) in some.iter().zip(&keys).zip(stored) {
                let sums = live.holds.pending.get(account).expect("it is pinned");
                let value = pending_row(account, sums).value;
                if value.as_deref() == stored.as_deref() {
                    continue;
                }
                if let Some(stored) = &stored {
                    tally.remove(live.seed.row(key, stored));
                }
                if let Some(value) = &value {
                    tally.add(live.seed.row(key, value));
                }
                batch.set(Table::KeyedCommand, key, value.as_deref());
            }
            live.index
        };
        meta::put(&mut batch, &PendingTally(tally));
        core.point("pending:copied")?;
        core.wait_written(newest)?;
        core.db.write(batch)?;
    }
    Ok(())
}

/// Writes `holds`, the changes up to the log entry `to`. If the index flush is `large`, they go to
/// files that RocksDB ingests.
pub fn write_holds(core: &Core, holds: &RecentHolds, to: u64, large: bool) -> Result<(), Fault> {
    if holds.len() == 0 {
        return Ok(());
    }
    let db = &core.db;
    let mut flush = HoldFlush {
        db,
        cluster_version: core.cluster_version.load(Ordering::Acquire),
        rows: Rows {
            db,
            seed: core.read()?.seed,
            tally: hold_rows::stamp(db, None)?.tally,
            target: if large {
                Output::Files(Vec::new())
            } else {
                Output::Batch(db.batch())
            },
        },
        timers: BTreeMap::new(),
        ended: Vec::new(),
        value: Vec::new(),
    };
    flush.rows.begin_file("changed-holds")?;
    flush.change_pages(holds)?;
    // New pages come after all stored ones. In a file of their own, they need no compaction.
    flush.rows.begin_file("new-holds")?;
    flush.add_pages(holds.placed())?;
    flush.rows.begin_file("open-holds")?;
    flush.write_timers()?;
    flush.write_lists(holds.placed(), core.tuning.list_row_max)?;
    core.point("holds:built")?;
    flush.rows.commit(to)
}

enum Output<'a> {
    Batch(DbBatch<'a>),
    Files(Vec<Sst<'a>>),
}

/// The changes of the rows of holds, in the order of their keys, and the checksum after them.
struct Rows<'a> {
    db: &'a Db,
    seed: Seed,
    tally: TableChecksum,
    target: Output<'a>,
}

impl Rows<'_> {
    fn begin_file(&mut self, name: &str) -> Result<(), Fault> {
        if let Output::Files(files) = &mut self.target {
            files.push(self.db.sst(Table::History, name)?);
        }
        Ok(())
    }

    /// Changes the row `key` from `old` to `new`. An empty value stands for no row.
    fn replace(&mut self, key: &[u8], old: &[u8], new: &[u8]) -> Result<(), Fault> {
        if old == new {
            return Ok(());
        }
        if !old.is_empty() {
            self.tally.remove(self.seed.row(key, old));
        }
        if new.is_empty() {
            return self.set(key, None);
        }
        self.tally.add(self.seed.row(key, new));
        self.set(key, Some(new))
    }

    fn set(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), Fault> {
        match &mut self.target {
            Output::Batch(batch) => {
                batch.set(Table::History, key, value);
                Ok(())
            }
            Output::Files(files) => {
                let file = files.last_mut().expect("a file has begun");
                match value {
                    Some(value) => file.put(key, value),
                    None => file.delete(key),
                }
            }
        }
    }

    /// Stores all changes at once, as those up to the log entry `to`.
    fn commit(mut self, to: u64) -> Result<(), Fault> {
        let tally = self.tally;
        let stamp = postcard::to_allocvec(&HoldsStamp { to, tally }).expect("it is plain data");
        self.set(&hold_rows::STAMP, Some(&stamp))?;
        match self.target {
            Output::Batch(batch) => self.db.write(batch),
            Output::Files(files) => self.db.ingest(Table::History, files),
        }
    }
}

/// The bits of a timer before and after the index flush.
#[derive(Clone, Copy, Default)]
struct TimerChange {
    old: u32,
    new: u32,
}

/// Writes the pages, and collects what follows from them for the timers and the lists.
struct HoldFlush<'a> {
    db: &'a Db,
    cluster_version: u8,
    rows: Rows<'a>,
    timers: BTreeMap<PageTimer, TimerChange>,
    /// The stored holds that have ended, once for each of their accounts.
    ended: Vec<(AccountNumber, Position)>,
    /// Buffer for the value of a row.
    value: Vec<u8>,
}

fn is_same_page(a: &Hold, b: &Hold) -> bool {
    page_of(a.at) == page_of(b.at)
}

/// Returns the timers of the open holds of a page, with their bits. A timer can occur repeatedly.
fn timers_of(page: &[Hold]) -> impl Iterator<Item = (PageTimer, u32)> {
    // Neighbors mostly end at the same time.
    let runs = page.chunk_by(|a, b| a.ends_ns == b.ends_ns);
    runs.filter_map(|run| {
        let open = run.iter().filter(|hold| hold.is_open());
        let bits = open.fold(0, |bits, hold| bits | bit_of(hold.at));
        Some((PageTimer::of(&run[0]).filter(|_| bits != 0)?, bits))
    })
}

impl HoldFlush<'_> {
    /// Rewrites the stored pages whose holds have changed.
    fn change_pages(&mut self, holds: &RecentHolds) -> Result<(), Fault> {
        // The position is repeated, so that sorting does not follow the references.
        let mut changed = Vec::from_iter(holds.changed().map(|hold| (hold.at, hold)));
        changed.sort_unstable_by_key(|(at, _)| *at);
        let pages = Vec::from_iter(changed.chunk_by(|a, b| page_of(a.0) == page_of(b.0)));
        for some in pages.chunks(ROWS_AT_ONCE) {
            let keys = Vec::from_iter(some.iter().map(|page| page_key(page_of(page[0].0))));
            let stored = self
                .db
                .get_sorted(Table::History, keys.iter().map(|key| &key[..]))?;
            for (changed, stored) in some.iter().zip(stored) {
                self.change_page(changed, &stored.unwrap_or_default())?;
            }
        }
        Ok(())
    }

    fn change_page(&mut self, changed: &[(Position, &Hold)], stored: &[u8]) -> Result<(), Fault> {
        let page = page_of(changed[0].0);
        let mut holds = read_page(self.db, page, stored, u32::MAX)?;
        for (timer, bits) in timers_of(&holds) {
            self.timers.entry(timer).or_default().old |= bits;
        }
        for &(at, new) in changed {
            let old = holds.iter_mut().find(|old| old.at == at && old.is_open());
            let what = format_args!("of the open hold {at}");
            *self.db.intact(Table::History, what, old)? = *new;
            if !new.is_open() {
                self.ended.extend(new.accounts.map(|account| (account, at)));
            }
        }
        self.write_page(&holds, stored)
    }

    fn add_pages(&mut self, placed: &[Hold]) -> Result<(), Fault> {
        let mut pages = placed.chunk_by(is_same_page);
        pages.try_for_each(|page| self.write_page(page, &[]))
    }

    /// Writes the page with these `holds`, which replaces the row `stored`.
    fn write_page(&mut self, holds: &[Hold], stored: &[u8]) -> Result<(), Fault> {
        for (timer, bits) in timers_of(holds) {
            self.timers.entry(timer).or_default().new |= bits;
        }
        self.value.clear();
        for hold in holds {
            push_hold(hold, self.cluster_version, &mut self.value);
        }
        let key = page_key(page_of(holds[0].at));
        self.rows.replace(&key, stored, &self.value)
    }

    fn write_timers(&mut self) -> Result<(), Fault> {
        for (timer, TimerChange { old, new }) in std::mem::take(&mut self.timers) {
            let [old, new] = [old, new].map(|bits| (bits != 0).then_some(bits.to_le_bytes()));
            let [old, new] = [&old, &new].map(|row| row.as_ref().map_or(&[][..], |row| row));
            self.rows.replace(&timer.key(), old, new)?;
        }
        Ok(())
    }

    /// Takes the ended holds out of the lists of their accounts, and adds those of `placed` that are
    /// still open, in rows of at most `row_max` holds.
    fn write_lists(&mut self, placed: &[Hold], row_max: usize) -> Result<(), Fault> {
        let mut ended = std::mem::take(&mut self.ended);
        ended.sort_unstable();
        // Each integer consists of an account and a place in `placed`, so sorting groups the holds
        // by account and keeps their order.
        let open = (0u64..).zip(placed).filter(|(_, hold)| hold.is_open());
        let mut added = Vec::from_iter(
            open.flat_map(|(place, hold)| hold.accounts.map(|account| account << 32 | place)),
        );
        added.sort_unstable();
        let range = Range::from(&hold_rows::LISTS).to(&hold_rows::STAMP);
        let mut stored = self.db.rows(Table::History, range, None);
        let (mut ended, mut holds) = (&ended[..], Vec::new());
        let accounts = added.chunk_by(|a, b| a >> 32 == b >> 32);
        for row in accounts.flat_map(|account| account.chunks(row_max)) {
            let account = row[0] >> 32;
            // The stored rows of an account come before its new ones.
            while ended.first().is_some_and(|(of, _)| *of <= account) {
                ended = self.shorten_row(&mut stored, ended)?;
            }
            let places = row.iter().map(|both| as_index(both & u64::from(u32::MAX)));
            holds.clear();
            holds.extend(places.map(|place| placed[place].at));
            HoldList::encode(&holds, &mut self.value);
            let key = HoldList::key(account, holds[holds.len() - 1]);
            self.rows.replace(&key, &[], &self.value)?;
        }
        while !ended.is_empty() {
            ended = self.shorten_row(&mut stored, ended)?;
        }
        Ok(())
    }

    /// Takes the first holds of `ended`, which lie in one row, out of that row. Returns the others.
    fn shorten_row<'e>(
        &mut self,
        stored: &mut Cursor<'_>,
        ended: &'e [(AccountNumber, Position)],
    ) -> Result<&'e [(AccountNumber, Position)], Fault> {
        let (account, first) = ended[0];
        let missing = || {
            let what = format_args!("the open holds of account {account} lack {first}");
            self.db.damaged(Table::History, what)
        };
        stored.seek(&HoldList::key(account, first));
        let (key, old) = stored.next()?.ok_or_else(missing)?;
        let mut list = HoldList::read(self.db, key, old)?;
        let mut rest = ended;
        list.holds.retain(|at| {
            let has_ended = rest.first() == Some(&(list.account, *at));
            rest = &rest[usize::from(has_ended)..];
            !has_ended
        });
        // A hold that belongs in this row and is not there would make the caller loop.
        if rest.len() == ended.len() {
            return Err(missing());
        }
        HoldList::encode(&list.holds, &mut self.value);
        self.rows.replace(key, old, &self.value)?;
        Ok(rest)
    }
}
