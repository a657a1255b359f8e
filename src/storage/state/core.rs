//! An open database, together with the state that is kept in memory. Installing a snapshot replaces both.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Fault, Position};

use super::archive::periods::{Folders, Period};
use super::db::journal::{Chunk, EntryRows, chunk_of};
use super::db::layout::{
    AccountFixed, IdKey, KvCell, account_id_key, as_index, journal_key, parse_position,
};
use super::db::meta::{Floor, Tallies};
use super::db::{Db, Table, meta};
use super::memory::cache::{BoundedCache, Held, VALUE_BYTES_MAX};
use super::memory::filter::{Filter, Sizes};
use super::memory::lease_rows::LeaseRows;
use super::memory::live::Live;
use super::memory::load::load;
use super::write::index_flush::SealKeeper;
use crate::{Applied, LogId, crash, nanos};

/// Approximate size of the journal between two of [`Core::marks`], in bytes.
pub const MARK_BYTES: u64 = 4 << 20;

/// Settings of the state database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateOptions {
    /// Number of journal bytes after which a seal begins. A seal writes recent transfers to the tables in the background.
    pub seal_journal_bytes: u64,
    /// Memory for the caches of keys, of leases, of account ids and of RocksDB's blocks, in bytes.
    pub cache_bytes: u64,
    /// Size of the cache for accounts, in bytes. An account takes 64.
    pub accounts_bytes: u64,
}

impl Default for StateOptions {
    /// Returns 512 MiB for each setting. With this much journal between two seals, replaying it after a crash takes about a
    /// second.
    fn default() -> StateOptions {
        StateOptions {
            seal_journal_bytes: 512 << 20,
            cache_bytes: 512 << 20,
            accounts_bytes: 512 << 20,
        }
    }
}

/// Settings of the state, including those that users cannot change. Tests use small values.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    /// Number of journal bytes after which a seal begins. A seal writes recent transfers to the tables in the background.
    pub seal_journal_bytes: u64,
    /// Size of the index of recent transfers, in bytes, that starts a seal even if the journal is small.
    pub seal_recents_bytes: usize,
    /// If a seal covers at least this many transfers, it writes its rows to files, which RocksDB then ingests. A smaller seal
    /// writes its rows to the memtables.
    pub ingest_transfers_min: usize,
    /// The balances are written only by every n-th seal, where n is this number. Production uses 1, because a page of 32 accounts
    /// costs little more than a row of one account. After a restart, the journal must then be replayed only from the last seal
    /// onward.
    pub balances_every: u64,
    /// Approximate size of one batch of writes, in bytes.
    pub batch_bytes_max: usize,
    /// Results of this many bytes may stay in memory after a call of `apply`. Later calls write them to the tables, so that small
    /// entries share a batch.
    pub held_bytes_max: usize,
    /// Maximum number of journal positions in one row of an account's history.
    pub history_row_max: usize,
    /// Sizes of the filters over the transfer ids in [`Table::Ids`].
    pub filter: Sizes,
    /// Maximum number of cached account ids.
    pub names_max: usize,
    /// Size of the cache for rows of the key-value store, in bytes.
    pub key_cache_bytes: usize,
    /// Maximum size of the copy of the rows of leases, in bytes.
    pub lease_cache_bytes: usize,
    /// Size of RocksDB's block cache, in bytes.
    pub cache_bytes: u64,
    /// Size of the cache for accounts, in bytes.
    pub accounts_bytes: u64,
    /// If a closed period has at least this many bytes of journal, its rows go to files, which RocksDB then ingests.
    pub ingest_closed_min: u64,
    /// If the journal exceeds its window by this many bytes, closing no longer leaves the processors to other work.
    pub urgent_bytes: u64,
    /// The newest entries stay in the journal whatever its window is, but only up to this many bytes.
    pub stays_bytes: u64,
    /// Minimum time between two rewrites of a small journal. Each of them copies the whole window.
    pub rewrite_pause: Duration,
}

impl Tuning {
    /// Returns the settings for production.
    pub fn new(options: StateOptions) -> Tuning {
        /// Approximate memory that a cached account id takes, in bytes.
        const NAME_BYTES: u64 = 64;
        let key_cache_bytes = (options.cache_bytes / 16).min(32 << 20);
        let lease_cache_bytes = options.cache_bytes / 16;
        let name_cache_bytes = (options.cache_bytes / 8).min(1 << 30);
        // Blocks are read by any thread, and each arena of the allocator keeps the memory of its peak. A block cache that changes all the
        // time therefore takes about twice its size.
        let others_bytes = key_cache_bytes + lease_cache_bytes + name_cache_bytes;
        let block_cache_bytes = (options.cache_bytes - others_bytes) / 2;
        Tuning {
            seal_journal_bytes: options.seal_journal_bytes,
            seal_recents_bytes: 384 << 20,
            ingest_transfers_min: 100_000,
            balances_every: 1,
            batch_bytes_max: 8 << 20,
            held_bytes_max: 128 << 10,
            history_row_max: 1024,
            filter: Sizes {
                first: 4 << 20,
                largest: 32 << 20,
                bytes_max: 512 << 20,
            },
            names_max: as_index(name_cache_bytes / NAME_BYTES),
            key_cache_bytes: as_index(key_cache_bytes),
            lease_cache_bytes: as_index(lease_cache_bytes),
            cache_bytes: block_cache_bytes,
            accounts_bytes: options.accounts_bytes,
            ingest_closed_min: 16 << 20,
            urgent_bytes: 1 << 30,
            stays_bytes: 1 << 30,
            rewrite_pause: Duration::from_secs(30),
        }
    }
}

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
    /// Number of journal bytes written since the last background write of recent transfers (a seal) began.
    pub journal_bytes: u64,
    /// Buffers for the journal records of entries, kept for reuse.
    pub spare: Vec<EntryRows>,
    /// Current checksums of the tables that change when an entry is applied.
    pub tallies: Tallies,
    /// Set if the membership has changed since the results were last written to the tables.
    pub membership_changed: bool,
    /// Set if the level has risen since the results were last written to the tables.
    pub level_raised: bool,
}

/// Progress of the removal of closed entries from the journal, since the database was opened.
#[derive(Debug, Default)]
pub struct Swept {
    /// Floor below which whole files were last dropped.
    pub dropped: u64,
    /// Floor up to which the remaining files need no rewrite.
    pub rewritten: u64,
    /// Time of the last rewrite.
    pub rewritten_at: Option<Instant>,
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
    /// Level of the cluster as of the last applied entry.
    pub level: AtomicU8,
    /// Last applied entry, with the membership, log time and digest as of that entry.
    pub applied: Mutex<Applied>,
    pub writer: Mutex<ApplierState>,
    /// Last entry whose rows, including its journal records, are in the memtables. Changes only while `live` is locked for writing.
    pub written: Mutex<Option<LogId>>,
    durable: Mutex<Option<LogId>>,
    /// Numbers of accounts, by account id.
    pub names: Mutex<BoundedCache<u64>>,
    /// Immutable fields of the accounts that readers have asked for lately, by account number.
    pub shown: Mutex<HashMap<u64, AccountFixed>>,
    /// Data that is kept from one seal to the next. A seal writes recent transfers to the tables in the background.
    pub keeper: Mutex<SealKeeper>,
    /// Thread of the running seal, or of the last one.
    pub seal_thread: Mutex<Option<std::thread::JoinHandle<()>>>,
    /// First fault that occurred, if any. After a fault, the node must stop.
    fault: OnceLock<Fault>,
    /// Set when nothing more may be written to the database, because the last handle was dropped or the database was replaced.
    halted: AtomicBool,
    /// Set when a snapshot has replaced this database. The directory of the database is then removed when this [`Core`] is
    /// dropped.
    pub retired: AtomicBool,
    /// Names of the table files that a scrub has already read row by row.
    pub scanned: Mutex<BTreeSet<String>>,
    /// End of the closed part of the journal. It rises only after the rows and the file that replace this part can be read.
    pub floor: Mutex<Floor>,
    /// The periods with a file, the oldest first.
    pub periods: Mutex<Vec<Period>>,
    /// Held while a period is being closed.
    pub closing: Mutex<Swept>,
    /// Digests after some entries in the tables, by log index. Closing checks the journal against the nearest one.
    pub marks: Mutex<BTreeMap<u64, [u8; 32]>>,
    /// Places of the period files.
    pub folders: Arc<Folders>,
    hook: Option<Hook>,
}

impl std::fmt::Debug for Core {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Core")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

/// Result of loading a database.
pub struct Loaded {
    pub live: Live,
    /// Level of the cluster.
    pub level: u8,
    pub applied: Applied,
    pub keeper: SealKeeper,
    pub writer: ApplierState,
    /// Size of the part of the journal that was replayed when the database was opened, in bytes.
    pub rolled_bytes: u64,
}

impl Core {
    /// Loads the state from `db`, the database in `path`.
    pub fn load(
        db: Db,
        path: &Path,
        tuning: Tuning,
        hook: Option<Hook>,
        folders: Arc<Folders>,
    ) -> Result<Core, Fault> {
        let (floor, periods) = (meta::get(&db)?.unwrap_or_default(), Period::all(&db)?);
        let adopted = folders.adopt(path, &periods);
        adopted.map_err(|error| db.fault("move of period files", error.to_string()))?;
        let mut loaded = load(&db, &tuning)?;
        let seed = loaded.live.seed;
        loaded.live.keys = BoundedCache::new(seed, tuning.key_cache_bytes, Held::size);
        loaded.live.leases = LeaseRows::load(&db, tuning.lease_cache_bytes)?;
        let log_id = loaded.applied.log_id;
        let counters = Counters::default();
        counters.rolled_bytes.add(loaded.rolled_bytes);
        Ok(Core {
            db,
            tuning,
            path: path.to_owned(),
            counters,
            names: Mutex::new(BoundedCache::new(seed, tuning.names_max, |_, _| 1)),
            shown: Mutex::default(),
            written: Mutex::new(log_id),
            index: AtomicU64::new(loaded.live.index),
            level: AtomicU8::new(loaded.level),
            live: RwLock::new(loaded.live),
            applied: Mutex::new(loaded.applied),
            writer: Mutex::new(loaded.writer),
            // All loaded data is durable. The data comes from table files, because RocksDB's write-ahead log is off.
            durable: Mutex::new(log_id),
            keeper: Mutex::new(loaded.keeper),
            seal_thread: Mutex::new(None),
            fault: OnceLock::new(),
            halted: AtomicBool::new(false),
            retired: AtomicBool::new(false),
            scanned: Mutex::default(),
            floor: Mutex::new(floor),
            periods: Mutex::new(periods),
            closing: Mutex::default(),
            marks: Mutex::default(),
            folders,
            hook,
        })
    }

    /// Locks the state in memory for reading.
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
    pub fn cache(&self, key: &str, cell: &KvCell, row: &[u8], written: Option<LogId>) {
        if cell.value.len() <= VALUE_BYTES_MAX
            && let Some(mut live) = self.try_write()
            && *self.written.lock() == written
        {
            let hash = live.seed.row(key.as_bytes(), row);
            let held = Held::new(cell.clone(), hash);
            live.keys.set(key, held);
        }
    }

    /// Marks a crash point. A test may stop the database here, or end the process ([`crash`]). If nothing more may be written to
    /// the database, returns an error, which also ends a running background write (a seal).
    pub fn point(&self, name: &'static str) -> Result<(), Fault> {
        crash::at(name);
        if let Some(crash) = self.hook.as_ref().and_then(|hook| hook(name)) {
            if crash == Crash::Keep && !self.halted.load(Ordering::SeqCst) {
                self.db.flush()?;
            }
            self.halted.store(true, Ordering::SeqCst);
        }
        if self.halted.load(Ordering::SeqCst) {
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

    /// Flushes all tables, but not the results that are only in memory: [`Core::write_held`] writes these. Returns the id of the last
    /// log entry whose results are durable in the database.
    pub fn flush(&self) -> Result<Option<LogId>, Fault> {
        self.point("flush")?;
        let written = *self.written.lock();
        self.db.flush().map_err(|fault| self.fail(fault))?;
        let mut durable = self.durable.lock();
        *durable = (*durable).max(written);
        Ok(*durable)
    }

    /// Returns the id of the last log entry whose results are known to be durable in the database.
    pub fn durable(&self) -> Option<LogId> {
        *self.durable.lock()
    }

    /// Stops a running background write (a seal) at its next crash point ([`Core::point`]) and waits for its thread. After this
    /// call, nothing is written to the database.
    pub fn halt(&self) {
        self.halted.store(true, Ordering::SeqCst);
        let thread = self.seal_thread.lock().take();
        // A panic of the seal thread no longer matters, because nothing is written afterwards.
        let _ = thread.map(std::thread::JoinHandle::join);
    }

    /// Returns the log index of the last closed entry, or 0.
    pub fn floor(&self) -> u64 {
        self.floor.lock().index
    }

    /// Reads the record at journal position `at` from [`Table::Journal`]. Returns `None` if its entry is closed.
    pub fn journal_record(&self, at: Position) -> Result<Option<Vec<u8>>, Fault> {
        let mut record = Vec::new();
        let is_open = self.journal_records(&[at], &mut |_, _, bytes| {
            record.extend_from_slice(bytes);
            Ok(())
        })?;
        Ok(is_open.then_some(record))
    }

    /// Reads the records at `positions`, which are all in the same chunk, from [`Table::Journal`]. Calls `each` with the position, the
    /// log time and the bytes of every record. Returns false instead if their entry is closed.
    pub fn journal_records(
        &self,
        positions: &[Position],
        each: &mut impl FnMut(Position, u64, &[u8]) -> Result<(), Fault>,
    ) -> Result<bool, Fault> {
        let first = &positions[0];
        let missing = |at: &Position| {
            self.db
                .damaged(Table::Journal, format_args!("no record {at}"))
        };
        let key = journal_key(
            first.index,
            chunk_of(first.record).ok_or_else(|| missing(first))?,
        );
        let value = self.db.get(Table::Journal, &key)?;
        // The floor is read last, because it rises before the rows below it are deleted.
        if first.index <= self.floor() {
            return Ok(false);
        }
        let value = value.ok_or_else(|| missing(first))?;
        let chunk = Chunk::read(&self.db, &key, &value)?;
        for at in positions {
            let record = chunk.record(at.record).ok_or_else(|| missing(at))?;
            each(*at, chunk.time_ns, record)?;
        }
        Ok(true)
    }

    /// Looks up the transfer `id` in [`Table::Ids`] and returns its journal position. If `filter` shows that the table does not
    /// contain the id, does not read the table.
    pub fn find_sealed(
        &self,
        filter: &Filter,
        hash: u64,
        id: &str,
    ) -> Result<Option<Position>, Fault> {
        if !filter.may_contain(hash) || mutants::on(Mutant::SealedForgotten) {
            return Ok(None);
        }
        let key = IdKey::new(id.as_bytes());
        let Some(value) = self.db.get(Table::Ids, key.as_bytes())? else {
            return Ok(None);
        };
        self.sealed_position(id, &key, &value).map(Some)
    }

    /// Parses the journal position in `value`, the value of the row for transfer `id` in [`Table::Ids`]. If the row's key is a
    /// hash of the id, also checks that the journal record at this position has the same id, unless it is closed.
    pub fn sealed_position(&self, id: &str, key: &IdKey, value: &[u8]) -> Result<Position, Fault> {
        let damaged = |what: String| {
            self.db
                .damaged(Table::Ids, format_args!("row of {id:?} {what}"))
        };
        let at = parse_position(value).ok_or_else(|| damaged("is not a position".to_owned()))?;
        // Two long ids have the same key only if their BLAKE3 hashes are equal. In this practically impossible case, the node stops
        // instead of confusing the two transfers.
        if key.is_digest() && !self.past(at)?.may_be(id) {
            return Err(damaged(format!(
                "leads to record {at}, which has another id"
            )));
        }
        Ok(at)
    }

    /// Returns the number of the account with this id, from the cache or the tables.
    pub fn find_account(&self, id: &str) -> Result<Option<u64>, Fault> {
        if let Some(number) = self.names.lock().get(id) {
            return Ok(Some(number));
        }
        let Some(value) = self.db.get(Table::AccountIds, &account_id_key(id))? else {
            return Ok(None);
        };
        let number = self.parse_number(&value)?;
        self.names.lock().set(id, number);
        Ok(Some(number))
    }

    /// Parses the account number in a value from [`Table::AccountIds`].
    pub fn parse_number(&self, value: &[u8]) -> Result<u64, Fault> {
        let number = value.try_into().ok().map(u64::from_le_bytes);
        self.db.intact(Table::AccountIds, "of an account", number)
    }

    /// Reads the immutable fields of account `number` from [`Table::Accounts`].
    pub fn account_fixed(&self, number: u64) -> Result<AccountFixed, Fault> {
        AccountFixed::read(&self.db, number)
    }
}

impl AccountFixed {
    /// Reads the immutable fields of account `number` from `db`.
    pub fn read(db: &Db, number: u64) -> Result<AccountFixed, Fault> {
        let value = db.get(Table::Accounts, &number.to_be_bytes())?;
        let fixed = value.and_then(|value| AccountFixed::decode(&value));
        db.intact(Table::Accounts, format_args!("of account {number}"), fixed)
    }
}

impl KvCell {
    /// Decodes `value`, the row of `key` in `db`.
    pub fn read(db: &Db, key: &str, value: &[u8]) -> Result<KvCell, Fault> {
        db.intact(Table::Kv, format_args!("of {key:?}"), KvCell::decode(value))
    }

    /// Decodes the key and the value of a row in `db`.
    pub fn read_row(db: &Db, key: &[u8], value: &[u8]) -> Result<(String, KvCell), Fault> {
        let key = std::str::from_utf8(key).map_err(|error| db.damaged(Table::Kv, error))?;
        Ok((key.to_owned(), KvCell::read(db, key, value)?))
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

// Statistics about applying entries, counted since the database was opened.

/// One in this many id checks is timed. Timing all of them would be too slow, because reading the clock takes as long as a check.
const SAMPLED: u64 = 64;

/// A counter for the statistics.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.0.fetch_add(count, Relaxed);
    }

    /// Adds the time since `start`, in nanoseconds. Returns the current time.
    pub fn since(&self, start: Instant) -> Instant {
        let now = Instant::now();
        self.add(nanos(now - start));
        now
    }

    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }

    fn time(&self) -> Duration {
        Duration::from_nanos(self.get())
    }
}

/// Counters for the statistics. Each counter is written by one thread at a time.
#[derive(Debug, Default)]
pub struct Counters {
    pub entries: Counter,
    pub posted: Counter,
    pub refused: Counter,
    pub decide_ns: Counter,
    pub id_check_ns: Counter,
    pub digest_ns: Counter,
    pub encode_ns: Counter,
    pub write_ns: Counter,
    pub stall_ns: Counter,
    pub seals: Counter,
    pub seal_ns: Counter,
    pub journal_bytes: Counter,
    pub rolled_bytes: Counter,
    checks: AtomicU64,
}

impl Counters {
    /// Runs `check`, which looks up a transfer id. Measures the time of one in [`SAMPLED`] calls.
    #[inline]
    pub fn id_check<T>(&self, check: impl FnOnce() -> T) -> T {
        let number = self.checks.load(Relaxed);
        self.checks.store(number.wrapping_add(1), Relaxed);
        if !number.is_multiple_of(SAMPLED) {
            return check();
        }
        let start = Instant::now();
        let result = check();
        let took = nanos(start.elapsed());
        self.id_check_ns.add(took.saturating_mul(SAMPLED));
        result
    }

    /// Returns the statistics counted so far.
    pub fn read(&self) -> Stats {
        let refused = self.refused.get();
        Stats {
            entries: self.entries.get(),
            transfers: self.posted.get() + refused,
            refused,
            decide: self.decide_ns.time(),
            id_check: self.id_check_ns.time(),
            digest: self.digest_ns.time(),
            encode: self.encode_ns.time(),
            write: self.write_ns.time(),
            stall: self.stall_ns.time(),
            seals: self.seals.get(),
            seal: self.seal_ns.time(),
            journal_bytes: self.journal_bytes.get(),
            rolled_bytes: self.rolled_bytes.get(),
        }
    }
}

/// Statistics about applying entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Number of applied entries with commands.
    pub entries: u64,
    /// Number of transfers that were recorded in the journal, either as posted or as refused.
    pub transfers: u64,
    /// Number of transfers that were recorded as permanently refused.
    pub refused: u64,
    /// Time for decoding entries and executing their commands, while the state is locked. Includes `id_check`.
    pub decide: Duration,
    /// Part of `decide` that was spent looking up transfer ids, estimated from a sample.
    pub id_check: Duration,
    /// Time for computing digests.
    pub digest: Duration,
    /// Time for building batches: encoding rows and journal records, and computing their checksums.
    pub encode: Duration,
    /// Time for writing batches of rows to RocksDB's memtables, including write stalls.
    pub write: Duration,
    /// Time that `apply` has spent waiting for a running seal. `apply` waits only if the data for the next seal has grown to
    /// twice the amount that starts a seal.
    pub stall: Duration,
    /// Number of finished seals. A seal writes recent transfers to the tables in the background.
    pub seals: u64,
    /// Total duration of the seals.
    pub seal: Duration,
    /// Number of bytes written to the journal.
    pub journal_bytes: u64,
    /// Size of the part of the journal that was replayed when the database was opened, in bytes.
    pub rolled_bytes: u64,
}
