//! The index of *own days*: the days that transfers have in their metadata `date`.
//!
//! The transfer list of the pair `"date":"2026-01-31"` has the transfers of that day, but its number is a hash. Only this index tells
//! a report which of these lists exist, and where in the log their transfers are. It may name too much, but never too little.
//!
//! The rows are in [`Table::Meta`]. They are no part of the digest. [`DayCoverage`] says for which entries they are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use quorate_machine::Fault;
use quorate_machine::day::Day;
use serde::{Deserialize, Serialize};

use super::meta::{self, MetaRow};
use super::{Db, DbBatch, Range, Table};

/// Beginning of the key of each row. The day follows.
const PREFIX: &str = "day:";
/// The key after these rows.
const END: &str = "day;";
/// Maximum number of days, which bounds the memory. With more, the index is of no use, and reports read all open transfers.
const DAYS_MAX: usize = 40_000;

/// The entries whose days are in the index. This row is written in the same batch as the journal records.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct DayCoverage {
    /// Log index of the last entry.
    pub last: u64,
    /// The entries after the first of these log indexes and up to the second are left out.
    pub gap: Option<[u64; 2]>,
}

impl MetaRow for DayCoverage {
    const KEY: &'static str = "days";
}

/// The log indexes of the first and the last transfer with a day.
pub type Extent = [u64; 2];

/// The index in memory.
#[derive(Debug, Default)]
pub struct OwnDays {
    days: BTreeMap<Day, Extent>,
    /// The days whose rows are outdated.
    unwritten: BTreeSet<Day>,
    /// See [`DayCoverage::gap`].
    pub gap: Option<[u64; 2]>,
    /// No entry after this log index has changed the day of a transfer.
    pub changed_until: u64,
}

impl OwnDays {
    /// Reads the rows of `db`, which have this `coverage`.
    pub fn load(db: &Db, coverage: DayCoverage) -> Result<OwnDays, Fault> {
        let mut days = BTreeMap::new();
        let range = Range::from(PREFIX.as_bytes()).to(END.as_bytes());
        let mut rows = db.rows(Table::Meta, range, None);
        while let Some((key, value)) = rows.next()? {
            let day = str::from_utf8(&key[PREFIX.len()..]).ok();
            let row = day.and_then(Day::parse).zip(meta::decode(value).ok());
            let (day, extent) = db.intact(Table::Meta, "of a day", row)?;
            days.insert(day, extent);
        }
        Ok(OwnDays {
            days,
            unwritten: BTreeSet::new(),
            gap: coverage.gap,
            changed_until: coverage.last,
        })
    }

    /// Notes that the entry at `index` has changed the metadata of a transfer of the entry at `posted` from `old` to `new`.
    pub fn change(&mut self, index: u64, posted: u64, [old, new]: [&str; 2]) {
        let day = Day::in_metadata(new);
        if day != Day::in_metadata(old) {
            self.changed_until = self.changed_until.max(index);
            self.extend(day, posted);
        }
    }

    /// Notes that a transfer of the entry at `index` has this `day`, if there is one.
    #[inline]
    pub fn extend(&mut self, day: Option<Day>, index: u64) {
        let Some(day) = day.filter(|_| self.days.len() <= DAYS_MAX) else {
            return;
        };
        let [first, last] = self.days.entry(day).or_insert([u64::MAX, 0]);
        if !(*first..=*last).contains(&index) {
            (*first, *last) = (index.min(*first), index.max(*last));
            self.unwritten.insert(day);
        }
    }

    /// Returns those of `days` that a transfer may have, or `None` if the index is not complete.
    pub fn among(&self, days: impl RangeBounds<Day>) -> Option<Vec<(Day, Extent)>> {
        let is_complete = self.gap.is_none() && self.days.len() <= DAYS_MAX;
        is_complete.then(|| Vec::from_iter(self.days.range(days).map(|(day, of)| (*day, *of))))
    }

    /// Adds the outdated rows to `batch`, which has the entries up to `last`.
    pub fn put(&mut self, batch: &mut DbBatch<'_>, last: u64) {
        for day in std::mem::take(&mut self.unwritten) {
            let value = postcard::to_allocvec(&self.days[&day]).expect("two numbers");
            batch.put(Table::Meta, format!("{PREFIX}{day}").as_bytes(), &value);
        }
        let gap = self.gap;
        meta::put(batch, &DayCoverage { last, gap });
    }
}
