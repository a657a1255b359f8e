//! Settings of the state: those of the operator, and the sizes that follow from them.

use std::time::Duration;

use super::db::Scale;
use super::db::layout::as_index;
use super::memory::filter::Sizes;
use super::memory::pending_sums::SUMS_BYTES;

/// Approximate size of the journal between two digests that the
/// [`Catalog`](super::archive::catalog::Catalog) keeps, in bytes.
pub const MARK_BYTES: u64 = 4 << 20;

/// The first filter of ids has room for a full index flush.
const FILTER_BYTES_MIN: usize = 8 << 20;

/// Settings of the state database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateOptions {
    /// Number of journal bytes after which an index flush begins.
    pub index_flush_journal_bytes: u64,
    /// Memory for the caches of keys, of auxiliary rows, of account ids and of RocksDB's blocks,
    /// in bytes.
    pub cache_bytes: u64,
    /// Size of the cache for accounts, in bytes. An account takes 64. The pending sums of accounts
    /// with open holds can take another quarter of this size.
    pub accounts_bytes: u64,
    /// Maximum memory for the filter of transfer ids, in bytes. The filter always gets 8 MiB.
    pub id_filter_bytes: u64,
}

impl Default for StateOptions {
    /// Returns 512 MiB for each setting. More journal between two index flushes would save
    /// compactions, but a start must replay it.
    fn default() -> StateOptions {
        StateOptions {
            index_flush_journal_bytes: 512 << 20,
            cache_bytes: 512 << 20,
            accounts_bytes: 512 << 20,
            id_filter_bytes: 512 << 20,
        }
    }
}

impl StateOptions {
    /// Returns the size of the recent transfers and holds in memory that starts an index flush, in bytes. The journal usually
    /// reaches its size first, but a transfer with many short pairs of metadata is larger in memory than in the journal.
    pub fn recents_bytes(&self) -> u64 {
        (self.index_flush_journal_bytes / 4 * 3).clamp(12 << 20, 384 << 20)
    }

    /// Returns the size of the largest filter of ids that the node loads or builds, in bytes.
    pub fn filter_bytes_max(&self) -> usize {
        as_index(self.id_filter_bytes).max(FILTER_BYTES_MIN)
    }
}

/// Settings of the state, including those that users cannot change. Tests use small values.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    /// Number of journal bytes after which an index flush begins.
    pub index_flush_journal_bytes: u64,
    /// Number of journal bytes after which an index flush may begin early. A start replays them in about half a second.
    pub early_flush_journal_bytes: u64,
    /// Size of the recent transfers and holds in memory, in bytes, that starts an index flush even
    /// if the journal is small.
    pub index_flush_recents_bytes: usize,
    /// If an index flush covers at least this many transfers, it writes its rows to files, which
    /// RocksDB then ingests. A smaller index flush writes its rows to the memtables.
    pub ingest_transfers_min: usize,
    /// The balances are written only by every n-th index flush, where n is this number. Production
    /// uses 1, because a page of 32 accounts costs little more than a row of one account. After a
    /// restart, the journal must then be replayed only from the last index flush onward.
    pub balances_every: u64,
    /// Approximate size of one batch of writes, in bytes.
    pub batch_bytes_max: usize,
    /// Results of this many bytes may stay in memory after a call of `apply`. Later calls write them to the tables, so that small
    /// entries share a batch, and a hot key is written once for all of them. More would save CPU
    /// time, but clients wait while the batch is written.
    pub overlay_bytes_max: usize,
    /// Maximum number of journal positions in one row of an account's transfer list.
    pub list_row_max: usize,
    /// Sizes of the filter over the transfer ids in `Table::Ids`.
    pub filter: Sizes,
    /// Number of rows that the builder of the filter reads with one cursor.
    pub filter_part_rows: usize,
    /// With fewer ids, the filter is not kept in a file, because the builder reads them at once.
    pub filter_file_ids_min: u64,
    /// If the first reads of a look-up of many ids take this long, several threads read the rest.
    pub slow_id_reads: Duration,
    /// Divides the sizes of RocksDB's files and levels.
    pub scale: Scale,
    /// Maximum number of cached account ids.
    pub names_max: usize,
    /// Number of accounts whose fixed fields readers keep in memory.
    pub fixed_accounts_max: usize,
    /// Number of accounts that get a sum of their own in one pass through the transfers.
    pub report_accounts: usize,
    /// Number of accounts that one pass adds up by groups.
    pub summed_accounts: usize,
    /// Size of the cache for rows of the key-value store, in bytes.
    pub key_cache_bytes: usize,
    /// Maximum size of the copy of the rows of leases, in bytes.
    pub lease_cache_bytes: usize,
    /// Size of the cache for credit limits, in bytes.
    pub amount_cache_bytes: usize,
    /// Memory for the values that recent entries have overwritten, in bytes.
    pub old_values_bytes: usize,
    /// Number of accounts whose pending sums stay in memory although they are in the tables.
    pub pending_max: usize,
    /// Size of RocksDB's block cache, in bytes.
    pub cache_bytes: u64,
    /// Size of the cache for accounts, in bytes.
    pub accounts_bytes: u64,
    /// If an archived period has at least this many bytes of journal, its rows go to files, which
    /// RocksDB then ingests.
    pub ingest_archived_min: u64,
    /// If the journal exceeds its size limit by this many bytes, archiving no longer leaves the
    /// processors to other work.
    pub urgent_bytes: u64,
    /// The newest entries stay in the journal whatever the retention limits are, but only up to
    /// this many bytes.
    pub stays_bytes: u64,
    /// Minimum time between two rewrites of a small journal. Each of them copies all retained
    /// entries.
    pub rewrite_pause: Duration,
}

impl Tuning {
    /// Returns the settings for production.
    pub fn new(options: StateOptions) -> Tuning {
        /// Approximate memory that a cached account id takes, in bytes.
        const NAME_BYTES: u64 = 64;
        /// Approximate memory that an account takes in the cache of fixed fields, and in a report, in bytes.
        const ACCOUNT_BYTES: u64 = 160;
        /// The same for an account that only counts for its group.
        const SUMMED_BYTES: u64 = 32;
        /// With less, a single large batch would replace all old values, and no list could be read beside such batches.
        const OLD_VALUES_BYTES_MIN: usize = 32 << 20;
        let key_cache_bytes = (options.cache_bytes / 16).min(32 << 20);
        let lease_cache_bytes = options.cache_bytes / 16;
        let old_values_bytes = options.cache_bytes / 16;
        let amount_cache_bytes = (options.cache_bytes / 32).min(1 << 30);
        let name_cache_bytes = (options.cache_bytes / 8).min(1 << 30);
        let fixed_cache_bytes = (options.cache_bytes / 16).min(1 << 30);
        // Blocks are read by any thread, and each arena of the allocator keeps the memory of its peak. A block cache that changes all the
        // time therefore takes about twice its size.
        let others_bytes = key_cache_bytes
            + lease_cache_bytes
            + amount_cache_bytes
            + name_cache_bytes
            + fixed_cache_bytes
            + old_values_bytes;
        let block_cache_bytes = (options.cache_bytes - others_bytes) / 2;
        Tuning {
            index_flush_journal_bytes: options.index_flush_journal_bytes,
            early_flush_journal_bytes: 48 << 20,
            index_flush_recents_bytes: as_index(options.recents_bytes()),
            ingest_transfers_min: 100_000,
            balances_every: 1,
            batch_bytes_max: 8 << 20,
            overlay_bytes_max: 512 << 10,
            list_row_max: 1024,
            filter: Sizes {
                bytes_min: FILTER_BYTES_MIN,
                bytes_max: options.filter_bytes_max(),
            },
            filter_part_rows: 4 << 20,
            filter_file_ids_min: 100_000,
            slow_id_reads: Duration::from_millis(3),
            scale: Scale::FULL,
            names_max: as_index(name_cache_bytes / NAME_BYTES),
            fixed_accounts_max: as_index(fixed_cache_bytes / ACCOUNT_BYTES).max(1),
            report_accounts: as_index(fixed_cache_bytes / ACCOUNT_BYTES).max(1024),
            summed_accounts: as_index(fixed_cache_bytes / SUMMED_BYTES),
            key_cache_bytes: as_index(key_cache_bytes),
            lease_cache_bytes: as_index(lease_cache_bytes),
            amount_cache_bytes: as_index(amount_cache_bytes),
            old_values_bytes: as_index(old_values_bytes).max(OLD_VALUES_BYTES_MIN),
            pending_max: as_index(options.accounts_bytes / 4) / SUMS_BYTES,
            cache_bytes: block_cache_bytes,
            accounts_bytes: options.accounts_bytes,
            ingest_archived_min: 16 << 20,
            urgent_bytes: 1 << 30,
            stays_bytes: 1 << 30,
            rewrite_pause: Duration::from_secs(30),
        }
    }
}
