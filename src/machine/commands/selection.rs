//! The part of a range that a read returns: filters, an order and a limit, with the meanings that etcd gives them.

use std::cmp::Ordering;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::record::keys::{KeyRow, Revisions};

/// Selects keys of a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// The wanted revisions of the creation.
    pub created: RangeInclusive<i64>,
    /// The wanted revisions of the last write.
    pub modified: RangeInclusive<i64>,
    /// The direction of the order.
    pub order: SortOrder,
    /// The property that decides the order. Keys with equal properties stay in byte order.
    pub by: SortBy,
    /// Maximum number of keys. With 0, the keys are only counted.
    pub limit: u64,
}

/// The direction of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortOrder {
    /// The client has named none. The keys are returned in ascending order.
    Unspecified,
    /// The lowest first.
    Ascending,
    /// The highest first.
    Descending,
}

/// The property of keys that decides an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortBy {
    /// The key.
    Key,
    /// Number of writes since the creation.
    Version,
    /// Revision of the creation.
    Created,
    /// Revision of the last write.
    Modified,
    /// The value.
    Value,
}

impl Selection {
    /// The filter that accepts every revision.
    const ANY_REVISION: RangeInclusive<i64> = 0..=i64::MAX;

    fn is_filtered(&self) -> bool {
        self.created != Selection::ANY_REVISION || self.modified != Selection::ANY_REVISION
    }

    /// Returns whether the next key of the range, which has these revisions, is a candidate for the result. `found` is the number of
    /// candidates before it.
    pub fn admits(&self, found: usize, revisions: Revisions) -> bool {
        let ends_after_limit = match self.order {
            // Without an order or a filter, etcd sorts only the keys up to the first one beyond the limit.
            SortOrder::Unspecified => self.by == SortBy::Key || !self.is_filtered(),
            SortOrder::Ascending => self.by == SortBy::Key,
            SortOrder::Descending => false,
        };
        let has_enough = self.limit == 0 || (ends_after_limit && found as u64 > self.limit);
        !has_enough
            && self.created.contains(&revisions.created.cast_signed())
            && self.modified.contains(&revisions.modified.cast_signed())
    }

    /// Sorts the candidates, and removes those beyond the limit. Returns whether there were any.
    pub fn finish(&self, rows: &mut Vec<KeyRow>) -> bool {
        rows.sort_by(|a, b| match self.order {
            SortOrder::Unspecified | SortOrder::Ascending => self.compare(a, b),
            SortOrder::Descending => self.compare(b, a),
        });
        let limit = usize::try_from(self.limit).unwrap_or(usize::MAX);
        let more = rows.len() > limit;
        rows.truncate(limit);
        rows.shrink_to_fit();
        more
    }

    fn compare(&self, a: &KeyRow, b: &KeyRow) -> Ordering {
        match self.by {
            SortBy::Key => a.key.cmp(&b.key),
            SortBy::Version => a.version.cmp(&b.version),
            SortBy::Created => a.revisions.created.cmp(&b.revisions.created),
            SortBy::Modified => a.revisions.modified.cmp(&b.revisions.modified),
            SortBy::Value => a.value.cmp(&b.value),
        }
    }
}
