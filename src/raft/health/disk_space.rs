//! Prevents the disk from filling up: this node begins to refuse writes while some disk space is still free.
//!
//! If a write to the log fails, openraft stops for good, and so must this node. Two thresholds of free space therefore ensure
//! that the disk never fills up. Below [`SpaceOptions::low_bytes`], a leader refuses writes that add data. Reads and deletes
//! continue, and the log is purged as far as possible. Below [`SpaceOptions::full_bytes`], a node accepts no client writes at
//! all. A follower then refuses snapshots, and log entries with client writes. At both thresholds, a leader hands over to a voter
//! with more free space. The remaining space is reserved for background work, such as compactions of the database. The node accepts writes again
//! as soon as enough space is free.
//!
//! Every response to a leader contains the disk level of the answering node. If the disks of too many voters are full, the leader
//! can therefore refuse a write immediately.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::directory::FreeSpace;
use quorate_storage::{directory, now};

use crate::core::{Cause, DiskLevel, DiskSpace, SpaceOptions, blocking};

/// Time between two measurements of the free space.
pub const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A disk level that another node has reported is ignored after this time.
const HEARD_WITHIN: Duration = Duration::from_secs(10);
/// A starting node waits until at least `full_bytes / START_PART` bytes are free, because opening the log and the state needs
/// that much space.
const START_PART: u64 = 4;
/// Number of free inodes that a start needs for the new files of the log and the state.
const START_FILES: u64 = 32;
/// Time between two log messages of a node that waits for disk space during its start.
const SAY_EVERY: Duration = Duration::from_secs(60);
/// Upper limits of the two thresholds, in percent of the disk's size.
const LOW_PERCENT_MAX: u64 = 15;
const FULL_PERCENT_MAX: u64 = 5;

/// Function that measures the free disk space.
pub type Measure = Arc<dyn Fn() -> io::Result<FreeSpace> + Send + Sync>;

/// Disk level of this node, and the disk levels that other nodes have reported. Clones share them.
#[derive(Clone)]
pub struct Space {
    inner: Arc<Inner>,
}

struct Inner {
    options: SpaceOptions,
    measure: Measure,
    free: AtomicU64,
    size: AtomicU64,
    room: AtomicU8,
    heard: Mutex<BTreeMap<u64, (DiskLevel, Instant)>>,
}

impl Space {
    /// Creates a handle that measures the free space with `measure`. This call itself does not measure anything.
    pub fn new(options: SpaceOptions, measure: Measure) -> Space {
        Space {
            inner: Arc::new(Inner {
                options,
                measure,
                free: AtomicU64::new(0),
                size: AtomicU64::new(0),
                room: AtomicU8::new(0),
                heard: Mutex::default(),
            }),
        }
    }

    /// Creates a handle for the disk that contains `dir`.
    pub fn of_dir(options: SpaceOptions, dir: &std::path::Path) -> Space {
        let dir = dir.to_owned();
        Space::new(options, Arc::new(move || directory::free_space(&dir)))
    }

    /// Creates a handle for a disk that never fills up.
    #[cfg(any(test, feature = "testing"))]
    pub fn endless() -> Space {
        let free = FreeSpace {
            bytes: u64::MAX,
            size: u64::MAX,
            files: u64::MAX,
        };
        Space::new(SpaceOptions::default(), Arc::new(move || Ok(free)))
    }

    /// Sets the disk level of this node until the next measurement.
    #[cfg(test)]
    pub fn pretend(&self, room: DiskLevel) {
        self.inner.room.store(room as u8, Relaxed);
    }

    /// Returns the result of the last measurement.
    pub fn get(&self) -> DiskSpace {
        DiskSpace {
            free: self.inner.free.load(Relaxed),
            size: self.inner.size.load(Relaxed),
            room: self.room(),
        }
    }

    /// Checks that at least `full_bytes` of disk space would stay free after another `bytes` bytes are written. Always succeeds
    /// before the first measurement.
    ///
    /// # Errors
    /// If less space would stay free. The text gives the number of free bytes and the number that must stay free.
    pub fn fits(&self, bytes: u64) -> Result<(), String> {
        let DiskSpace { free, size, .. } = self.get();
        let reserve = marks(&self.inner.options, size).full_bytes;
        match size == 0 || free >= bytes.saturating_add(reserve) {
            true => Ok(()),
            false => Err(format!("{reserve} must stay free and {free} are")),
        }
    }

    /// Returns how many bytes can still be written before this node refuses any write. There is no limit before the first
    /// measurement.
    pub fn spare(&self) -> u64 {
        let DiskSpace { free, size, room } = self.get();
        let marks = marks(&self.inner.options, size);
        match room {
            DiskLevel::Enough if size == 0 => u64::MAX,
            DiskLevel::Enough => free.saturating_sub(marks.low_bytes.max(marks.full_bytes)),
            DiskLevel::Low | DiskLevel::Full => 0,
        }
    }

    /// Returns the disk level of this node.
    pub fn room(&self) -> DiskLevel {
        DiskLevel::ALL[usize::from(self.inner.room.load(Relaxed))]
    }

    /// Measures the free space. Blocking.
    pub fn look(&self) -> io::Result<DiskSpace> {
        self.measure()?;
        Ok(self.get())
    }

    fn measure(&self) -> io::Result<FreeSpace> {
        let free = (self.inner.measure)()?;
        let room = room(&self.inner.options, &free, self.room());
        self.inner.free.store(free.bytes, Relaxed);
        self.inner.size.store(free.size, Relaxed);
        self.inner.room.store(room as u8, Relaxed);
        Ok(free)
    }

    /// Records the disk level that `peer` reported.
    pub fn hear(&self, peer: u64, room: DiskLevel) {
        self.inner.heard.lock().insert(peer, (room, now()));
    }

    /// Returns the disk level that `peer` has recently reported. Without a report, it has enough.
    pub fn heard_of(&self, peer: u64) -> DiskLevel {
        let heard = self.inner.heard.lock().get(&peer).copied();
        let recent = heard.filter(|(_, at)| now().saturating_duration_since(*at) < HEARD_WITHIN);
        recent.map(|(room, _)| room).unwrap_or_default()
    }

    /// Returns whether `peer` recently reported a full disk.
    pub fn is_full(&self, peer: u64) -> bool {
        self.heard_of(peer) == DiskLevel::Full
    }

    /// Checks whether node `me`, as the leader, may write a log entry. There must be room for the entry on its own disk, and on the
    /// disks of a majority of each voter set in `configs`. While there is little room, entries that add data are refused.
    ///
    /// # Errors
    /// If there is too little disk space. The text explains this to the client.
    pub fn check(&self, adds_data: bool, me: u64, configs: &[BTreeSet<u64>]) -> Result<(), String> {
        let DiskSpace { free, room, .. } = self.get();
        let options = &self.inner.options;
        match room {
            DiskLevel::Full => {
                return Err(format!(
                    "the disk of node {me} has {free} bytes left, less than disk_full_bytes, {}, or 5 per cent: it takes nothing",
                    options.full_bytes
                ));
            }
            DiskLevel::Low if adds_data => {
                return Err(format!(
                    "the disk of node {me} has {free} bytes left, less than disk_low_bytes, {}, or 15 per cent: it takes deletes only",
                    options.low_bytes
                ));
            }
            DiskLevel::Low | DiskLevel::Enough => {}
        }
        for voters in configs {
            let full: Vec<u64> = voters
                .iter()
                .copied()
                .filter(|id| *id != me && self.is_full(*id))
                .collect();
            if voters.len() - full.len() <= voters.len() / 2 {
                return Err(format!(
                    "the disks of nodes {full:?} are full, so no majority of {} could keep it",
                    voters.len()
                ));
            }
        }
        Ok(())
    }
}

impl DiskLevel {
    /// Returns the problem of a node with this level.
    pub(crate) fn cause(self) -> Option<Cause> {
        match self {
            DiskLevel::Enough => None,
            DiskLevel::Low => Some(Cause::DiskLow),
            DiskLevel::Full => Some(Cause::DiskFull),
        }
    }
}

/// Returns the thresholds for a disk of `size` bytes. On a small disk, they are lower than the settings.
pub fn marks(options: &SpaceOptions, size: u64) -> SpaceOptions {
    if mutants::on(Mutant::MarksIgnored) {
        return SpaceOptions {
            low_bytes: 0,
            full_bytes: 0,
        };
    }
    let percent = |percent: u64| u64::try_from(u128::from(size) * u128::from(percent) / 100);
    let at_most = |bytes: u64, of: u64| bytes.min(percent(of).expect("a part of it"));
    SpaceOptions {
        low_bytes: at_most(options.low_bytes, LOW_PERCENT_MAX),
        full_bytes: at_most(options.full_bytes, FULL_PERCENT_MAX),
    }
}

/// Returns the disk level for the free space `free`. `before` is the previous level. The level improves only once the free space
/// exceeds the threshold by an eighth. Otherwise, a node could alternate between two levels.
fn room(options: &SpaceOptions, free: &FreeSpace, before: DiskLevel) -> DiskLevel {
    let marks = marks(options, free.size);
    let below = |mark: u64, room: DiskLevel| {
        let leaving = if before >= room { mark / 8 } else { 0 };
        mark > 0 && free.bytes < mark + leaving
    };
    if below(marks.full_bytes, DiskLevel::Full) || free.files == 0 {
        DiskLevel::Full
    } else if below(marks.low_bytes, DiskLevel::Low) {
        DiskLevel::Low
    } else {
        DiskLevel::Enough
    }
}

/// Waits until enough disk space is free to open the log and the state, and to write the `unwritten` bytes for which the last
/// process had no room. Without this wait, the start would fail, and a supervisor would restart the node again and again.
pub async fn wait_for_start(space: &Space, unwritten: u64) {
    let mut said: Option<Instant> = None;
    loop {
        let looking = space.clone();
        let seen = blocking::io(move || looking.measure()).await;
        let Ok(FreeSpace { bytes, size, files }) = seen else {
            return; // Opening the log reports the problem.
        };
        let need = marks(&space.inner.options, size).full_bytes / START_PART + unwritten;
        if bytes >= need && files >= START_FILES {
            return;
        }
        if said.is_none_or(|at| now().duration_since(at) >= SAY_EVERY) {
            said = Some(now());
            tracing::error!(
                free = bytes,
                need,
                free_inodes = files,
                "the disk is too full to start: waiting for room"
            );
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::{Command, Expect, KvDelete, KvPut};

    use super::*;

    const MIB: u64 = 1 << 20;
    const OPTIONS: SpaceOptions = SpaceOptions {
        low_bytes: 80 * MIB,
        full_bytes: 16 * MIB,
    };

    fn free(bytes: u64) -> FreeSpace {
        FreeSpace {
            bytes,
            size: 10_000 * MIB,
            files: 1,
        }
    }

    fn space(bytes: u64) -> Space {
        let space = Space::new(OPTIONS, Arc::new(move || Ok(free(bytes))));
        space.look().unwrap();
        space
    }

    #[test]
    fn a_mark_is_reached_at_its_bytes_and_left_with_an_eighth_more() {
        let enter = |bytes| room(&OPTIONS, &free(bytes), DiskLevel::Enough);
        assert_eq!(enter(80 * MIB), DiskLevel::Enough);
        assert_eq!(enter(80 * MIB - 1), DiskLevel::Low);
        assert_eq!(enter(16 * MIB), DiskLevel::Low);
        assert_eq!(enter(16 * MIB - 1), DiskLevel::Full);
        let leave = |bytes| room(&OPTIONS, &free(bytes), DiskLevel::Full);
        assert_eq!(leave(18 * MIB - 1), DiskLevel::Full);
        assert_eq!(leave(18 * MIB), DiskLevel::Low);
        assert_eq!(leave(90 * MIB - 1), DiskLevel::Low);
        assert_eq!(leave(90 * MIB), DiskLevel::Enough);
    }

    #[test]
    fn on_a_small_disk_the_marks_are_parts_of_it_and_no_names_left_is_full() {
        let small = |bytes, files| {
            let size = 100 * MIB;
            room(
                &OPTIONS,
                &FreeSpace { bytes, size, files },
                DiskLevel::Enough,
            )
        };
        assert_eq!(small(15 * MIB, 1), DiskLevel::Enough);
        assert_eq!(small(15 * MIB - 1, 1), DiskLevel::Low);
        assert_eq!(small(5 * MIB - 1, 1), DiskLevel::Full);
        assert_eq!(small(50 * MIB, 0), DiskLevel::Full);
        let none = SpaceOptions {
            low_bytes: 0,
            full_bytes: 0,
        };
        assert_eq!(room(&none, &free(0), DiskLevel::Enough), DiskLevel::Enough);
    }

    #[test]
    fn with_little_room_only_deletes_are_taken_and_with_none_nothing() {
        let put = Command::KvPut(KvPut {
            key: "k",
            value: b"v",
            expect: Expect::Any,
        });
        let delete = Command::KvDelete(KvDelete {
            key: "k",
            expect: Expect::Any,
        });
        let configs = [BTreeSet::from([1, 2, 3])];
        let check = |space: &Space, command: &Command<'_>| {
            space.check(!command.only_deletes(), 1, &configs)
        };
        assert_eq!(check(&space(80 * MIB), &put), Ok(()));
        let low = space(20 * MIB);
        assert!(check(&low, &put).unwrap_err().contains("disk_low_bytes"));
        assert!(low.check(true, 1, &configs).is_err());
        assert_eq!(check(&low, &delete), Ok(()));
        let full = check(&space(MIB), &delete).unwrap_err();
        assert!(full.contains("disk_full_bytes"), "{full}");
    }

    #[test]
    fn what_no_majority_of_any_set_of_voters_has_room_for_is_refused() {
        let space = space(u64::MAX);
        let three = [BTreeSet::from([1, 2, 3])];
        space.hear(2, DiskLevel::Full);
        assert_eq!(space.check(true, 1, &three), Ok(()));
        space.hear(3, DiskLevel::Low);
        assert_eq!(space.check(true, 1, &three), Ok(()));
        space.hear(3, DiskLevel::Full);
        let refused = space.check(true, 1, &three).unwrap_err();
        assert!(refused.contains("[2, 3]"), "{refused}");
        let joint = [BTreeSet::from([1, 4, 5]), BTreeSet::from([1, 2, 3])];
        assert!(space.check(true, 1, &joint).is_err());
        space.hear(2, DiskLevel::Enough);
        assert_eq!(space.check(true, 1, &joint), Ok(()));
        let four = [BTreeSet::from([1, 2, 3, 4])];
        assert_eq!(space.check(true, 1, &four), Ok(()));
        space.hear(2, DiskLevel::Full);
        assert!(space.check(true, 1, &four).is_err(), "two of four are none");
    }

    #[tokio::test]
    async fn a_start_waits_for_room_for_what_the_last_process_could_not_write() {
        let growing = AtomicU64::new(20 * MIB);
        let measure = move || {
            Ok(FreeSpace {
                files: START_FILES,
                ..free(growing.fetch_add(20 * MIB, Relaxed))
            })
        };
        let space = Space::new(OPTIONS, Arc::new(measure));
        wait_for_start(&space, 30 * MIB).await;
        assert_eq!(space.get().free, 40 * MIB);
    }

    #[tokio::test]
    async fn a_start_waits_for_free_inodes() {
        let files = Arc::new(AtomicU64::new(0));
        let free = files.clone();
        let measure = move || {
            Ok(FreeSpace {
                bytes: 1 << 40,
                size: 1 << 40,
                files: free.fetch_add(START_FILES, Relaxed),
            })
        };
        wait_for_start(&Space::new(SpaceOptions::default(), Arc::new(measure)), 0).await;
        assert_eq!(files.load(Relaxed), 2 * START_FILES, "it measured twice");
    }
}
