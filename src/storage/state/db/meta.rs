//! Rows of the table `meta`. They contain metadata of the database, such as its format version and the last applied entry. All
//! later versions of Quorate must be able to read this format.

use quorate_machine::since;
use quorate_machine::{Fault, Position, StepRecord, entry, metadata};
use rocksdb::Snapshot;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::old_data::filters::StoredFilter;
use super::old_data::partial_indexes::Searchable;
use super::table_checksum::{Seed, TableChecksum};
use super::{Db, DbBatch, Table, obsolete_format};
use crate::LogId;

/// Newest version of the format of the tables that this program can read. The version is one more
/// than the cluster version ([`entry::CLUSTER_VERSION`]), so a program that does not know this
/// cluster version refuses the database.
pub const FORMAT: u32 = format(entry::CLUSTER_VERSION);

/// Returns the version of the format at this cluster version.
pub const fn format(cluster_version: u8) -> u32 {
    cluster_version as u32 + 1
}

/// Returns the cluster version of a state in this format, or `None` if this program cannot read it.
pub fn cluster_version(format: u32) -> Option<u8> {
    (since::FIRST..=entry::CLUSTER_VERSION)
        .find(|cluster_version| self::format(*cluster_version) == format)
}

/// Returns the reason why a database of version `format` is refused, and the remedy.
pub fn refusal(format: u32) -> String {
    if format > FORMAT {
        return format!(
            "it has format {format}, but this program supports formats up to {FORMAT}: run a newer version"
        );
    }
    obsolete_format(format)
}

/// A row of the table `meta`. Each type that implements this trait is stored in one row with a fixed key.
pub trait MetaRow: Serialize + DeserializeOwned {
    /// Key of the row.
    const KEY: &'static str;
}

/// Format version and hash key of the database. This row is written when the database is created,
/// and when the cluster version rises. In the second case, it is in the same batch as the results
/// of the entry that raises the cluster version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Version of the database format: see [`format()`].
    pub format: u32,
    /// Key of the hash function that is used for filters and table checksums.
    pub seed: Seed,
}

/// Log time, digest and counts at a point between two log entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Log time of the last entry with commands before this point, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Digest of the results of all entries before this point: see [`quorate_machine::digest`].
    pub digest: [u8; 32],
    /// Number of accounts.
    pub accounts: u64,
    /// Number of ledgers.
    pub ledgers: u32,
}

/// Last applied entry, with the progress as of that entry. This row is written in the same batch as the journal records of the
/// applied entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedRow {
    /// Id of the last applied entry.
    pub log_id: Option<LogId>,
    /// Progress after this entry.
    pub progress: Progress,
}

/// Summary of the stored replies to commands with idempotency keys. This row is written in the same
/// batch as the journal records that change the summary.
///
/// `quorate verify` prints the name of this type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepliesRow {
    /// Number of stored replies.
    pub count: u64,
    /// Journal position of the reply that was removed last. All earlier replies were removed before
    /// it.
    pub forgotten: Option<Position>,
}

/// Checksums of the tables that change when an entry is applied. This row is written in the same batch as the changed rows of
/// these tables.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tallies {
    /// Checksum of [`Table::Ledgers`].
    pub ledgers: TableChecksum,
    /// Checksum of [`Table::Accounts`].
    pub accounts: TableChecksum,
    /// Checksum of [`Table::AccountIds`].
    pub account_ids: TableChecksum,
    /// Checksum of [`Table::Kv`].
    pub keys: TableChecksum,
    /// Checksum of [`Table::KeyedCommand`].
    pub replies: TableChecksum,
}

impl Tallies {
    /// Returns the checksum of `table`, or `None` if it does not change when an entry is applied.
    pub fn of(&mut self, table: Table) -> Option<&mut TableChecksum> {
        Some(match table {
            Table::Ledgers => &mut self.ledgers,
            Table::Accounts => &mut self.accounts,
            Table::AccountIds => &mut self.account_ids,
            Table::Kv => &mut self.keys,
            Table::KeyedCommand => &mut self.replies,
            _ => return None,
        })
    }

    /// Applies `change` to the checksum of each table.
    pub fn merge(&mut self, change: &Tallies) {
        self.ledgers.merge(change.ledgers);
        self.accounts.merge(change.accounts);
        self.account_ids.merge(change.account_ids);
        self.keys.merge(change.keys);
        self.replies.merge(change.replies);
    }
}

/// Checksum of [`Table::Balances`]. This row is written in the same batch as the changed pages of balances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalancesTally(pub(crate) TableChecksum);

/// Checksum of the rows in [`Table::Ids`] for entries up to [`Indexed::transfers`]. This row is
/// written in the same batch as [`Indexed`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdsTally(pub(crate) TableChecksum);

/// The changes that index flushes have made to the checksum of [`Table::KeyedCommand`]. They write
/// the pending sums while other entries are applied, so they cannot change [`Tallies`]. This row is
/// written in the same batch as these sums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingTally(pub(crate) TableChecksum);

/// Describes the [rows of holds](super::hold_rows). It is the last of these rows, and not in the
/// table `meta`, because files are ingested into one table at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldsStamp {
    /// Log index of the entry as of which the rows are.
    pub to: u64,
    /// Checksum of the other rows of holds.
    pub tally: TableChecksum,
}

/// Steps that are in transfer lists of the kind that pairs have. A capture, a void or a refund is in
/// the list of its earlier transfer, and a hold or a void is in the lists of its pairs. The lists
/// begin with a cluster version, so that all nodes have the same. This row is
/// written in the same batch as the entry that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepLists(pub(crate) Searchable);

impl StepLists {
    /// Calls `each` with the number of each such list that contains the record `step` at `at`.
    /// If the step `is_in_page` of its hold, the list of that hold lacks it.
    pub fn each_of(
        self,
        seed: Seed,
        step: &StepRecord<'_>,
        at: Position,
        is_in_page: bool,
        mut each: impl FnMut(u64),
    ) {
        if step.transfer.refusal != 0 || !self.0.covers(at) {
            return;
        }
        if !is_in_page && let Some(of) = step.step.of() {
            each(seed.step_list(of));
        }
        if !step.step.moves() {
            metadata::pairs(step.transfer.metadata).for_each(|pair| each(seed.list(pair)));
        }
    }
}

/// Last applied membership of the cluster, encoded by `quorate_raft`. This row is written when the membership changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipRow(pub(crate) Vec<u8>);

/// Point between two log entries, with the progress at this point. A table may be complete only up to such a
/// point. When the database is opened, the later changes are then derived from the journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlushPoint {
    /// Log index of the last entry before this point.
    pub index: u64,
    /// Progress at this point.
    pub progress: Progress,
}

/// Row that exists while an index flush is in progress. If this row exists when the database is
/// opened, a crash interrupted the index flush, and the tables may hold only a part of its rows.
/// The index flush is then repeated. The repeated index flush covers the same log entries, so it
/// writes the same rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Indexing {
    /// Log index of the last entry that the index flush covers.
    pub to: u64,
}

/// Records up to which log entry the tables are complete. This row is written at the end of each
/// index flush.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Indexed {
    /// [`Table::Ids`] and [`Table::History`] contain every transfer up to this point. Readers ignore rows for later entries.
    pub transfers: FlushPoint,
    /// Every page in [`Table::Balances`] includes all changes up to this point. A page may also include later changes.
    pub balances: FlushPoint,
    /// Number of finished index flushes.
    pub index_flushes: u64,
    /// The content of [`Table::Filter`].
    pub filter: StoredFilter,
}

/// End of the archived part of the journal. Rows of the journal up to this point are ignored, and
/// are deleted once this row is durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Floor {
    /// Log index of the last archived entry, or 0.
    pub index: u64,
    /// Progress after this entry.
    pub progress: Progress,
    /// Summary of the stored replies after this entry.
    pub replies: RepliesRow,
}

impl MetaRow for Floor {
    const KEY: &'static str = "floor";
}

impl MetaRow for Origin {
    const KEY: &'static str = "origin";
}

impl MetaRow for AppliedRow {
    const KEY: &'static str = "applied";
}

impl MetaRow for RepliesRow {
    const KEY: &'static str = "answers";
}

impl MetaRow for Tallies {
    const KEY: &'static str = "tallies";
}

impl MetaRow for BalancesTally {
    const KEY: &'static str = "tally-balances";
}

impl MetaRow for IdsTally {
    const KEY: &'static str = "tally-ids";
}

impl MetaRow for PendingTally {
    const KEY: &'static str = "tally-pending";
}

impl MetaRow for Searchable {
    const KEY: &'static str = "searchable";
}

impl MetaRow for StepLists {
    const KEY: &'static str = "steps";
}

impl MetaRow for MembershipRow {
    const KEY: &'static str = "membership";
}

impl MetaRow for Indexing {
    const KEY: &'static str = "sealing";
}

impl MetaRow for Indexed {
    const KEY: &'static str = "sealed";
}

/// Adds a row of the table `meta` to `batch`.
pub fn put<M: MetaRow>(batch: &mut DbBatch<'_>, row: &M) {
    let value = postcard::to_allocvec(row).expect("meta rows are plain data");
    batch.put(Table::Meta, M::KEY.as_bytes(), &value);
}

/// Adds the removal of a row of the table `meta` to `batch`.
pub fn delete<M: MetaRow>(batch: &mut DbBatch<'_>) {
    batch.delete(Table::Meta, M::KEY.as_bytes());
}

/// Reads a row of the table `meta`. Returns `None` if the row does not exist.
pub fn get<M: MetaRow>(db: &Db) -> Result<Option<M>, Fault> {
    get_at(db, None)
}

/// Reads a row as of the snapshot `at`, or the current row if `at` is `None`.
pub fn get_at<M: MetaRow>(db: &Db, at: Option<&Snapshot<'_>>) -> Result<Option<M>, Fault> {
    let key = M::KEY.as_bytes();
    let value = match at {
        Some(at) => db.get_at(at, Table::Meta, key)?,
        None => db.get(Table::Meta, key)?,
    };
    let Some(value) = value else {
        return Ok(None);
    };
    decode(&value)
        .map(Some)
        .map_err(|what| db.damaged(Table::Meta, format_args!("row {} {what}", M::KEY)))
}

/// Decodes the value of a row. The error describes the damage.
pub fn decode<M: DeserializeOwned>(value: &[u8]) -> Result<M, String> {
    match postcard::take_from_bytes(value) {
        Ok((row, [])) => Ok(row),
        Ok(_) => Err("has bytes after its end".to_owned()),
        Err(error) => Err(format!("cannot be decoded: {error}")),
    }
}
