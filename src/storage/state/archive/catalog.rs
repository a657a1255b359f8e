//! The catalog of the archive of a node. Readers look here, and the archiver publishes its results
//! here. No method holds two locks at once, or returns a guard.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_machine::Fault;

use super::periods::{Folders, Period};
use crate::state::db::Db;
use crate::state::db::meta::{self, Floor};

/// The floor of the journal, the periods below it, and the known digests above it.
pub struct Catalog {
    /// It rises only after the rows and the file that replace the archived entries can be read.
    floor: Mutex<Floor>,
    periods: Mutex<Vec<Period>>,
    /// Digests after some entries in the tables, by log index. The archiver checks the journal
    /// against the nearest one.
    marks: Mutex<BTreeMap<u64, [u8; 32]>>,
    /// Places of the period files.
    pub folders: Arc<Folders>,
}

impl Catalog {
    /// Reads the catalog of `db`, the database in `path`. Period files that have come with the
    /// database move to `folders`.
    pub fn load(db: &Db, path: &Path, folders: Arc<Folders>) -> Result<Catalog, Fault> {
        let (floor, periods) = (meta::get(db)?.unwrap_or_default(), Period::all(db)?);
        let adopted = folders.adopt(path, &periods);
        adopted.map_err(|error| db.fault("move of period files", error.to_string()))?;
        Ok(Catalog {
            floor: Mutex::new(floor),
            periods: Mutex::new(periods),
            marks: Mutex::default(),
            folders,
        })
    }

    /// Returns the end of the archived part of the journal.
    #[inline]
    pub fn floor(&self) -> Floor {
        *self.floor.lock()
    }

    /// Returns the periods with a file, the oldest first.
    pub fn periods(&self) -> Vec<Period> {
        self.periods.lock().clone()
    }

    /// Returns the newest period with a file.
    pub fn last_period(&self) -> Option<Period> {
        self.periods.lock().last().copied()
    }

    /// Returns the first period that does not end before the entry at `index`.
    pub fn period_from(&self, index: u64) -> Option<Period> {
        let periods = self.periods.lock();
        let place = periods.partition_point(|period| period.last < index);
        periods.get(place).copied()
    }

    /// Raises the floor. The period comes first, because a reader that sees the new floor looks
    /// for it.
    pub(super) fn publish(&self, floor: Floor, period: Option<Period>) {
        assert!(floor.index > self.floor().index, "the floor only rises");
        self.periods.lock().extend(period);
        *self.floor.lock() = floor;
    }

    /// Records the digest after the entry at `index`, which is in the tables.
    pub fn add_mark(&self, index: u64, digest: [u8; 32]) {
        self.marks.lock().insert(index, digest);
    }

    /// Returns the log index and the digest of the first mark at or after `index`.
    pub fn mark_from(&self, index: u64) -> Option<(u64, [u8; 32])> {
        let marks = self.marks.lock();
        marks
            .range(index..)
            .next()
            .map(|(at, digest)| (*at, *digest))
    }

    /// Adds the marks that a scan has `found`, and drops those before `index`.
    pub(super) fn renew_marks(&self, found: Vec<(u64, [u8; 32])>, index: u64) {
        let mut marks = self.marks.lock();
        marks.extend(found);
        *marks = marks.split_off(&index);
    }
}
