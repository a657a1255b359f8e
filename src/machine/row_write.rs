//! The change that a record makes to one auxiliary row.

use crate::inline_bytes::InlineBytes;

/// Key and new value of an auxiliary row that changes. The value is `None` if the row is removed.
pub type RowChange = (Vec<u8>, Option<Vec<u8>>);
/// Key of an auxiliary row. The keys of holds and leases need no allocation.
pub type RowKey = InlineBytes<24>;
/// Value of an auxiliary row. The values of holds need no allocation.
pub type RowValue = InlineBytes<32>;

/// State of an auxiliary row before a write. A store needs the old value for its checksums and to
/// undo the write. A known state saves a look-up, which costs more than the write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowBefore {
    /// The store must look the row up.
    Unknown,
    /// The row does not exist.
    Absent,
    /// The row exists, and its value is empty.
    Empty,
}

/// Sets or removes an auxiliary row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowWrite {
    /// Key of the row.
    pub key: RowKey,
    /// New value, or `None` if the row is removed.
    pub value: Option<RowValue>,
    /// State of the row before this write.
    pub before: RowBefore,
}

impl RowWrite {
    /// Creates the change of a row whose old value is unknown.
    #[inline]
    pub fn new(key: RowKey, value: Option<RowValue>) -> RowWrite {
        let before = RowBefore::Unknown;
        RowWrite { key, value, before }
    }

    /// Does the same as [`RowWrite::new`] with copies of `key` and `value`.
    pub fn copied(key: &[u8], value: Option<&[u8]>) -> RowWrite {
        RowWrite::new(RowKey::new(key), value.map(RowValue::new))
    }
}
