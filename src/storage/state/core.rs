//! The database, the live state in memory, and the fault that stops both. Readers need nothing
//! else. [`engine`](super::engine) gives the order of the locks.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, RwLock, RwLockReadGuard, RwLockWriteGuard};

use parking_lot::Mutex;
use quorate_machine::{Fault, Position};

use super::archive::catalog::Catalog;
use super::db::Db;
use super::db::journal::EntryRows;
use super::db::layout::KvCell;
use super::db::meta::Tallies;
use super::memory::cache::{BoundedCache, CachedKey, VALUE_BYTES_MAX};
use super::memory::closes::ClosesCache;
use super::memory::fixed_accounts::FixedAccounts;
use super::memory::gaps::{Gaps, OpenPause};
use super::memory::key_counts::KeyCounts;
use super::memory::live::Live;
use super::memory::read_ahead::ReadAhead;
use super::options::Tuning;
use super::stats::Counters;
use crate::dir_lock::DirLock;
use crate::{Applied, LogId, crash};

/// Effect of a simulated crash on writes that were not flushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(test), expect(dead_code, reason = "only tests crash on purpose"))]
pub enum Crash {
    /// The writes are lost.
    Lose,
    /// The writes are kept, as if a flush had ended right before the crash.
    Keep,
}

/// Callback that a test has set. The callback receives the name of each crash point that the code passes, and can simulate a
/// crash there.
pub type Hook = Arc<dyn Fn(&'static str) -> Option<Crash> + Send + Sync>;

/// State that is needed to apply entries. The lock [`Core::writer`] protects it.
#[derive(Debug, Default)]
pub struct ApplierState {
    /// Number of journal bytes written since the last index flush began.
    pub journal_bytes: u64,
    /// Buffers for the journal records of entries, kept for reuse.
    pub spare: Vec<EntryRows>,
    /// Current checksums of the tables that change when an entry is applied.
    pub tallies: Tallies,
    /// Set if the membership has changed since the results were last written to the tables.
    pub membership_changed: bool,
    /// Set if the cluster version has risen since the results were last written to the tables.
    pub version_raised: bool,
    pub pause: OpenPause,
}

/// An open database, together with the state that is kept in memory.
pub struct Core {
    pub db: Db,
    pub tuning: Tuning,
    pub path: PathBuf,
    pub counters: Counters,
    /// If a panic interrupts the application of an entry, it poisons this lock. After that, the state cannot be read any more.
    live: RwLock<Live>,
    /// Log index of the last applied entry. It can be read without the lock on `live`, which a reader may hold for long.
    pub index: AtomicU64,
    /// Cluster version as of the last applied entry.
    pub cluster_version: AtomicU8,
    /// Last applied entry, with the membership, log time and digest as of that entry.
    pub applied: Mutex<Applied>,
    /// Held while entries are applied, or their results are written to the tables.
    pub writer: Mutex<ApplierState>,
    /// Last entry whose rows, including its journal records, are in the memtables. Changes only while `live` is locked for writing.
    pub written: Mutex<Option<LogId>>,
    durable: Mutex<Option<LogId>>,
    /// Numbers of accounts, by account id.
    pub names: Mutex<BoundedCache<u64>>,
    /// Immutable fields of the accounts that readers have asked for lately.
    pub fixed_accounts: Mutex<FixedAccounts>,
    /// Past balances for the next pages of lists.
    pub read_ahead: Mutex<ReadAhead>,
    /// Numbers of keys in the ranges that readers have counted lately.
    pub key_counts: Mutex<KeyCounts>,
    /// Log indexes of entries without ledger records.
    pub ledger_pauses: Mutex<Gaps<u64>>,
    /// Parts of the transfer lists of pairs in which all transfers have changed their metadata, by the number of the list.
    pub pair_gaps: Mutex<Gaps<(u64, Position)>>,
    pub closes: Mutex<ClosesCache>,
    /// First fault that occurred, if any. After a fault, the node must stop.
    fault: OnceLock<Fault>,
    /// Set when nothing more may be written to the database, because the last handle was dropped or the database was replaced.
    halted: AtomicBool,
    /// Set when a snapshot has replaced this database. The directory of the database is then removed when this [`Core`] is
    /// dropped.
    retired: AtomicBool,
    pub catalog: Catalog,
    hook: Option<Hook>,
    /// The lock of the data directory. This field must come after `db`, because fields are dropped
    /// in order, and RocksDB writes files while it closes.
    pub dir_lock: Mutex<Option<Arc<DirLock>>>,
}

impl std::fmt::Debug for Core {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Core")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

/// The state in memory, as it was loaded from a database.
pub struct Loaded {
    pub live: Live,
    /// Cluster version.
    pub cluster_version: u8,
    pub applied: Applied,
    pub writer: ApplierState,
}

impl Core {
    /// Combines `db`, the database in `path`, with the state that was `loaded` from it.
    pub fn new(
        db: Db,
        path: &Path,
        tuning: Tuning,
        loaded: Loaded,
        catalog: Catalog,
        hook: Option<Hook>,
    ) -> Core {
        let seed = loaded.live.seed;
        let log_id = loaded.applied.log_id;
        Core {
            db,
            tuning,
            path: path.to_owned(),
            counters: Counters::default(),
            names: Mutex::new(BoundedCache::new(seed, tuning.names_max, |_, _| 1)),
            ledger_pauses: Mutex::new(Gaps::new()),
            pair_gaps: Mutex::new(Gaps::new()),
            closes: Mutex::default(),
            fixed_accounts: Mutex::new(FixedAccounts::new(tuning.fixed_accounts_max)),
            read_ahead: Mutex::default(),
            key_counts: Mutex::new(KeyCounts::new(seed)),
            written: Mutex::new(log_id),
            index: AtomicU64::new(log_id.map_or(0, |id| id.index)),
            cluster_version: AtomicU8::new(loaded.cluster_version),
            live: RwLock::new(loaded.live),
            applied: Mutex::new(loaded.applied),
            writer: Mutex::new(loaded.writer),
            // All loaded data is durable. The data comes from table files, because RocksDB's write-ahead log is off.
            durable: Mutex::new(log_id),
            fault: OnceLock::new(),
            halted: AtomicBool::new(false),
            retired: AtomicBool::new(false),
            catalog,
            hook,
            dir_lock: Mutex::default(),
        }
    }

    /// Locks the state in memory for reading.
    #[inline]
    pub fn read(&self) -> Result<RwLockReadGuard<'_, Live>, Fault> {
        let live = self.live.read().map_err(|_| broken())?;
        if live.broken { Err(broken()) } else { Ok(live) }
    }

    /// Locks the state in memory for writing, unless that needs a wait or the state cannot be used any more.
    pub fn try_write(&self) -> Option<RwLockWriteGuard<'_, Live>> {
        self.live.try_write().ok().filter(|live| !live.broken)
    }

    /// Locks the state in memory for writing.
    pub fn write(&self) -> Result<RwLockWriteGuard<'_, Live>, Fault> {
        let live = self.live.write().map_err(|_| broken())?;
        if live.broken { Err(broken()) } else { Ok(live) }
    }

    /// Puts `cell` into the cache. A reader has found it in the tables while `written` was the last entry in them. Does nothing if the
    /// tables have changed since then, if the lock is not free, or if the value is too large for the cache.
    pub fn cache(&self, key: &[u8], cell: &KvCell, row: &[u8], written: Option<LogId>) {
        if cell.value.len() <= VALUE_BYTES_MAX
            && let Some(mut live) = self.try_write()
            && *self.written.lock() == written
        {
            let hash = live.seed.row(key, row);
            let held = CachedKey::new(cell.clone(), hash);
            live.keys.set(key, held);
        }
    }

    /// Marks a crash point. A test may stop the database here, or end the process ([`crash`]). If
    /// nothing more may be written to the database, returns an error, which also ends a running
    /// index flush.
    pub fn point(&self, name: &'static str) -> Result<(), Fault> {
        crash::at(name);
        if let Some(crash) = self.hook.as_ref().and_then(|hook| hook(name)) {
            if crash == Crash::Keep && !self.is_halted() {
                self.db.flush()?;
            }
            self.halted.store(true, Ordering::SeqCst);
        }
        if self.is_halted() {
            return Err(Fault::new(format!("stopped at {name}")));
        }
        Ok(())
    }

    /// Returns the callback of the test, if there is one. The database that replaces this one uses the same callback.
    pub fn hook(&self) -> Option<Hook> {
        self.hook.clone()
    }

    /// Returns an error if a fault was recorded. The node must then stop.
    pub fn check(&self) -> Result<(), Fault> {
        match self.fault.get() {
            Some(fault) => Err(fault.clone()),
            None => Ok(()),
        }
    }

    /// Records that the node must stop because of `fault`, unless an earlier fault is recorded. Returns the recorded fault, which
    /// the caller must return as its error.
    pub fn fail(&self, fault: Fault) -> Fault {
        let first = self.fault.get_or_init(|| fault);
        // The alarm is raised here, because a background thread has no caller that could report the fault. The next call of
        // `apply` would report it, but may come much later.
        self.db.raise(first);
        first.clone()
    }

    /// Flushes all tables, but not the results that are only in memory: [`Core::write_overlay`] writes these. Returns the id of the last
    /// log entry whose results are durable in the database.
    pub fn flush(&self) -> Result<Option<LogId>, Fault> {
        self.point("flush")?;
        // This is read before the flush, which may miss rows that are written meanwhile. If their entries counted as durable,
        // the Raft log could be purged of entries that a start must apply again.
        let written = *self.written.lock();
        self.db.flush().map_err(|fault| self.fail(fault))?;
        let mut durable = self.durable.lock();
        // Several threads can flush at once, and may arrive here in any order.
        *durable = (*durable).max(written);
        Ok(*durable)
    }

    /// Returns the id of the last log entry whose results are known to be durable in the database.
    #[inline]
    pub fn durable(&self) -> Option<LogId> {
        *self.durable.lock()
    }

    /// Makes every later crash point ([`Core::point`]) fail, which ends all writes.
    pub fn halt(&self) {
        self.halted.store(true, Ordering::SeqCst);
    }

    pub fn is_halted(&self) -> bool {
        self.halted.load(Ordering::SeqCst)
    }

    /// Has the directory of the database removed when this [`Core`] is dropped.
    pub fn retire(&self) {
        self.retired.store(true, Ordering::SeqCst);
    }

    /// Returns the log index of the last archived entry, or 0.
    pub fn floor(&self) -> u64 {
        self.catalog.floor().index
    }
}

impl Drop for Core {
    fn drop(&mut self) {
        if *self.retired.get_mut() {
            // The files are no longer needed. Files that cannot be removed now are removed at the next start.
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

fn broken() -> Fault {
    Fault::new("an error interrupted the application of an entry; this node must stop")
}
