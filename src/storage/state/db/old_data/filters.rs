//! The filters of transfer ids that 0.1.1 to 0.1.5 stored, as in `tests/formats/0.1.1` to `tests/formats/0.1.5`.
//!
//! These releases kept a filter in [`Table::Filter`], and 0.1.6 and 0.1.7 still wrote its first rows. Nothing reads that table, but
//! RocksDB opens a database only with all its tables.

use serde::{Deserialize, Serialize};

use crate::state::db::{DbBatch, Table};

/// A key after all rows of [`Table::Filter`].
const END: &[u8] = b"t";

/// The description of [`Table::Filter`] in the row [`Indexed`](crate::state::db::meta::Indexed).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFilter {
    /// Number of full segments.
    pub segments_full: u32,
    /// Number of ids in the segment that is not full.
    pub segment_ids: u64,
    /// Above zero if the filter lacks ids of [`Table::Ids`].
    pub unfiltered: u64,
}

impl StoredFilter {
    /// Frees the space of the filter in `batch`, which must also store the result.
    pub fn discard(self, batch: &mut DbBatch<'_>) -> StoredFilter {
        if self.segments_full > 0 || self.segment_ids > 0 {
            batch.delete_range(Table::Filter, &[], END);
        }
        StoredFilter {
            unfiltered: 1,
            ..StoredFilter::default()
        }
    }
}
