//! Statistics about applying entries, counted since the database was opened.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use crate::nanos;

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

/// Counters for the statistics.
#[derive(Debug, Default)]
pub struct Counters {
    pub entries: Counter,
    pub posted: Counter,
    pub refused: Counter,
    pub decide_ns: Counter,
    pub id_check_ns: Counter,
    /// Number of the ids of applied entries that were looked up in the table.
    pub passed_ids: Counter,
    pub digest_ns: Counter,
    pub encode_ns: Counter,
    pub write_ns: Counter,
    pub stall_ns: Counter,
    pub index_flushes: Counter,
    pub index_flush_ns: Counter,
    pub journal_bytes: Counter,
    pub rolled_bytes: Counter,
    /// Work of the reads of records, keys and changes, in journal bytes or their equivalent. Tests
    /// compare it, because times vary.
    pub read_cost: Counter,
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
            index_flushes: self.index_flushes.get(),
            index_flush: self.index_flush_ns.time(),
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
    /// Time for decoding entries and executing their commands. Includes `id_check`.
    pub decide: Duration,
    /// Part of `decide` that was spent looking up transfer ids, estimated from a sample.
    pub id_check: Duration,
    /// Time for computing digests.
    pub digest: Duration,
    /// Time for building batches: encoding rows and journal records, and computing their checksums.
    pub encode: Duration,
    /// Time for writing batches of rows to RocksDB's memtables, including write stalls.
    pub write: Duration,
    /// Time that `apply` has spent waiting for a running index flush. `apply` waits only if the
    /// data for the next index flush has grown to twice the amount that starts an index flush.
    pub stall: Duration,
    /// Number of finished index flushes.
    pub index_flushes: u64,
    /// Total duration of the index flushes.
    pub index_flush: Duration,
    /// Number of bytes written to the journal.
    pub journal_bytes: u64,
    /// Size of the part of the journal that was replayed when the database was opened, in bytes.
    pub rolled_bytes: u64,
}
