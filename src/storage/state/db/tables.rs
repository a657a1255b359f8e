//! The tables of the database, and all settings of RocksDB.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use rocksdb::{BlockBasedIndexType, BlockBasedOptions, Cache, DB, Options};

use super::old_data::table_files;

/// Mode for opening a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Create a new database. Opening fails if one exists.
    Create,
    /// Open an existing database.
    Existing,
    /// Open an existing database for reading only, and change none of its files. The database must not be open for writing.
    ReadOnly,
}

/// A table of the database, which is a column family of RocksDB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    /// The journal: the records of the applied entries that are not archived yet.
    Journal,
    /// Metadata of the database, such as its format version, the last applied entry and the checksums of the tables.
    /// The [`anchors`](super::anchors) follow after these rows.
    Meta,
    /// Immutable fields of each ledger, by ledger number.
    Ledgers,
    /// Immutable fields of each account, by account number.
    Accounts,
    /// Account number of each account. Each number is stored in two rows: one by account id, and one by ledger and account id.
    AccountIds,
    /// Balances and other fields of the accounts, in pages of 32 accounts, by page number.
    Balances,
    /// Journal position of each transfer, by transfer id. The rows of recent transfers are added later, in the background.
    Ids,
    /// Journal positions of the transfers of each account, by account number and first position.
    /// The [`hold_rows`](super::hold_rows) and the rows that archiving leaves behind come after these positions.
    History,
    /// Unused: see [`filters`](super::old_data::filters).
    Filter,
    /// Value and metadata of each key in the key-value store.
    Kv,
    /// Two rows for each stored reply to a command with an idempotency key: its journal position by
    /// idempotency key, and its idempotency key by journal position. The auxiliary rows of the
    /// state machine follow after the replies. They have no table of their own, because the set
    /// of tables is the same in all formats.
    KeyedCommand,
}

impl Table {
    /// All tables.
    pub const ALL: [Table; 11] = [
        Table::Journal,
        Table::Meta,
        Table::Ledgers,
        Table::Accounts,
        Table::AccountIds,
        Table::Balances,
        Table::Ids,
        Table::History,
        Table::Filter,
        Table::Kv,
        Table::KeyedCommand,
    ];

    /// Returns the name of the table in RocksDB.
    pub fn name(self) -> &'static str {
        match self {
            Table::Journal => "journal",
            Table::Meta => "meta",
            Table::Ledgers => "ledgers",
            Table::Accounts => "accounts",
            Table::AccountIds => "account_ids",
            Table::Balances => "balances",
            Table::Ids => "ids",
            Table::History => "history",
            Table::Filter => "filter",
            Table::Kv => "kv",
            Table::KeyedCommand => "idempotency",
        }
    }

    /// Returns the maximum size of this table's memtable, in bytes. When the memtable reaches this size, the memtables of all
    /// tables are flushed. The memtables are flushed earlier if their total size reaches [`WRITE_BUFFERS_BYTES`].
    pub(super) fn write_buffer_bytes(self) -> usize {
        match self {
            Table::Journal => 64 << 20,
            Table::Ids | Table::History | Table::Balances => 32 << 20,
            _ => 16 << 20,
        }
    }

    /// Returns whether the table has a Bloom filter. The filter saves reads in tables that are often searched for absent keys.
    fn has_bloom(self) -> bool {
        matches!(
            self,
            Table::AccountIds | Table::Ids | Table::Kv | Table::KeyedCommand
        )
    }
}

/// Returns whether the database in `path` has every table.
pub fn all_exist(path: &Path) -> Result<bool, rocksdb::Error> {
    let there = DB::list_cf(&Options::default(), path)?;
    let exists = |table: &Table| there.iter().any(|name| name == table.name());
    Ok(Table::ALL.iter().all(exists))
}

/// Database options that the `rocksdb` crate has no setters for. RocksDB must not retry silently after a background error. It
/// recovers from a full disk whatever these options say.
///
/// Closing the database does not flush it: a clean shutdown calls [`Db::flush`](super::Db::flush) first, and tests simulate a crash by
/// dropping the handle.
const DATABASE_OPTIONS: &str = "avoid_flush_during_shutdown=true;max_bgerror_resume_count=0;verify_manifest_content_on_close=true";
/// Table options that the `rocksdb` crate has no setters for. RocksDB reads every table file back after writing it. A flipped bit
/// in a memtable is detected when the memtable is flushed.
const TABLE_OPTIONS: &str = "paranoid_file_checks=true;memtable_protection_bytes_per_key=8";

/// Approximate total size of all memtables, in bytes, that triggers a flush. A flush begins when the memtables that receive
/// writes take seven eighths of this size. While other memtables are still being flushed, half of this size is enough. At most
/// three memtables per table wait for a flush. Even with a very slow disk, all memtables together therefore take at most two and
/// a half times this size. Writes do not stop when this size is reached, because a reader can keep old memtables in memory, and
/// applying entries must not wait for a reader.
const WRITE_BUFFERS_BYTES: usize = 96 << 20;

/// If a table has this many memtables, writes to the table wait for a flush.
const WRITE_BUFFERS_MAX: i32 = 4;

/// Maximum number of RocksDB's background threads: one flushes, and the others compact. RocksDB runs several compactions only while it is
/// behind.
///
/// A compaction of a large table can take a minute on a busy machine. With one thread, the other tables would collect a file from each
/// flush meanwhile. At 20 such files, RocksDB delays all writes and flushes, so the node would apply no entry until that compaction ends.
const BACKGROUND_JOBS: i32 = 4;

/// Number of files in level 0 of [`Table::History`] that starts a compaction.
/// A file of an index flush can span the whole table, so each compaction rewrites the whole next
/// level. More files make that rarer, but a read must search each of them.
const INGESTED_FILES_MERGED: i32 = 8;

/// Numbers of files in level 0 of that table and of [`Table::Ids`] at which RocksDB delays and stops all writes. Each
/// index flush adds files, also during a long compaction. More files waste little space here.
const INGESTED_FILES_MAX: (i32, i32) = (64, 96);

/// The compaction of [`Table::Ids`]. Each index flush of random ids overlaps the whole table, so compaction by levels would rewrite
/// an id many times. Universal compaction merges only sorted runs of a similar size. No row is ever replaced, so neither the
/// size nor the age of the runs is a reason to merge. The table keeps its seven levels, because stored files can be in each of them.
const IDS_COMPACTION: &str = "compaction_style=kCompactionStyleUniversal;level0_file_num_compaction_trigger=12;\
    ttl=0;periodic_compaction_seconds=0;compaction_options_universal={\
    size_ratio=20;min_merge_width=3;allow_trivial_move=true;max_size_amplification_percent=1000000}";

/// The compaction of [`Table::Journal`]. After the release of any snapshot, RocksDB would rewrite each file of the last level once, to
/// drop the rows that only snapshots have needed. The journal rarely has such rows, so the longest delay turns this off. The
/// [archiver](crate::state::archive::archiver) removes them instead.
const JOURNAL_COMPACTION: &str = "bottommost_file_compaction_delay=4294967295";

/// Size of the files that a compaction writes.
const FILE_BYTES: usize = 64 << 20;
/// Each file takes a fixed part of the cache, so a scaled cache has no room for thousands of tiny files.
const SCALED_FILE_BYTES_MIN: usize = 8 << 20;
/// Size of the first level below level 0.
const LEVEL_BYTES: usize = 256 << 20;

/// A divisor for sizes. With smaller sizes, a short benchmark behaves like a long one.
#[derive(Clone, Copy, Debug)]
pub struct Scale(pub usize);

impl Scale {
    /// The sizes of a node.
    pub const FULL: Scale = Scale(1);

    pub fn of(self, size: usize) -> usize {
        size / self.0
    }
}

/// Size of one partition of an index or of a filter, in bytes.
const METADATA_BLOCK_BYTES: usize = 4 << 10;

/// Returns the options of the whole database.
pub fn database_options(access: Access) -> Result<Options, rocksdb::Error> {
    let mut options = Options::default().get_options_from_string(DATABASE_OPTIONS)?;
    options.create_if_missing(access == Access::Create);
    options.set_error_if_exists(access == Access::Create);
    options.create_missing_column_families(access == Access::Create);
    options.set_atomic_flush(true);
    // A flush that this limit triggers is atomic like any other: it covers all tables up to the same write.
    options.set_db_write_buffer_size(staggered(WRITE_BUFFERS_BYTES));
    options.set_allow_concurrent_memtable_write(false);
    options.set_paranoid_checks(true);
    options.set_max_background_jobs(BACKGROUND_JOBS);
    options.set_max_open_files(-1);
    options.set_bytes_per_sync(1 << 20);
    options.set_keep_log_file_num(8);
    options.set_max_log_file_size(16 << 20);
    options.set_stats_dump_period_sec(600);
    Ok(options)
}

/// Returns `bytes`, reduced by a random amount of up to a quarter. The nodes of a cluster write the same data. With equal sizes,
/// all nodes would therefore flush at the same time, and the whole cluster would be slow. With random sizes, the nodes flush at
/// different times, so a majority usually stays fast.
fn staggered(bytes: usize) -> usize {
    let drawn = RandomState::new().hash_one(bytes) % 256;
    bytes - bytes / 1024 * usize::try_from(drawn).expect("a number below 256")
}

/// Returns the options for the blocks in the files of `table`.
fn block_options(table: Table, cache: &Cache) -> BlockBasedOptions {
    let mut blocks = BlockBasedOptions::default();
    blocks.set_block_cache(cache);
    blocks.set_cache_index_and_filter_blocks(true);
    // A file stays pinned if it leaves level 0 without a rewrite, as all of the journal do. Their indexes would fill the whole cache.
    blocks.set_pin_l0_filter_and_index_blocks_in_cache(table != Table::Journal);
    // Only the top level of a partitioned index or filter has to stay in the cache.
    blocks.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    blocks.set_metadata_block_size(METADATA_BLOCK_BYTES);
    blocks.set_pin_top_level_index_and_filter(true);
    if table.has_bloom() {
        blocks.set_bloom_filter(10.0, false);
        blocks.set_partition_filters(true);
        table_files::pin_unpartitioned(&mut blocks);
    }
    blocks
}

/// Returns the options of one table.
pub fn table_options(table: Table, cache: &Cache, scale: Scale) -> Result<Options, rocksdb::Error> {
    let mut options = Options::default().get_options_from_string(TABLE_OPTIONS)?;
    match table {
        Table::Journal => options = options.get_options_from_string(JOURNAL_COMPACTION)?,
        Table::Ids => options = options.get_options_from_string(IDS_COMPACTION)?,
        Table::History => options.set_level_zero_file_num_compaction_trigger(INGESTED_FILES_MERGED),
        _ => {}
    }
    options.set_block_based_table_factory(&block_options(table, cache));
    options.set_write_buffer_size(staggered(table.write_buffer_bytes()));
    options.set_max_write_buffer_number(WRITE_BUFFERS_MAX);
    if matches!(table, Table::Ids | Table::History) {
        options.set_target_file_size_base(scale.of(FILE_BYTES).max(SCALED_FILE_BYTES_MIN) as u64);
        options.set_max_bytes_for_level_base(scale.of(LEVEL_BYTES) as u64);
        // RocksDB also derives from this size which files of level 0 keep their filters in the cache.
        options.set_write_buffer_size(staggered(scale.of(table.write_buffer_bytes())));
        options.set_level_zero_slowdown_writes_trigger(INGESTED_FILES_MAX.0);
        options.set_level_zero_stop_writes_trigger(INGESTED_FILES_MAX.1);
    }
    options.set_compression_type(rocksdb::DBCompressionType::None);
    options.set_level_compaction_dynamic_level_bytes(true);
    Ok(options)
}
