//! The files that `quorate books export` of 0.1.7 wrote, as in `tests/api/moving/export-0.1.7`. They have neither `transaction` nor the
//! pending sums, and leave out `reversal` and `chargeback` where these are false.

use super::PostingRow;

impl PostingRow {
    /// Returns true if the row has all fields that each row of an export has.
    pub fn is_exported(&self) -> bool {
        self.kind.is_some()
            && self.ledger.is_some()
            && self.code.is_some()
            && self.status.is_some()
            && self.has_metadata_object
            && (self.created_at.is_some() || self.metadata.contains_key("created_at"))
    }

    /// Returns true if an export can have this row as a later posting after `first`. A row lacks its time of posting if its metadata has
    /// the time from an earlier move.
    pub(super) fn is_exported_with(&self, first: &PostingRow) -> bool {
        let times = self.created_at.as_ref().zip(first.created_at.as_ref());
        self.is_exported() && first.is_exported() && times.is_none_or(|(own, other)| own == other)
    }
}
