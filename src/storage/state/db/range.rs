//! The rows that a cursor reads, and its use of the block cache.

use quorate_machine::KeyRange;

/// Whether a read adds its blocks to the block cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Caching {
    #[default]
    Fill,
    /// The read uses cached blocks, but evicts none of those that point reads need.
    Bypass,
}

impl Caching {
    /// Returns the choice for a read of the past of `range`. Unless it reads a single key, it can
    /// be one of many pages of a long scan.
    pub fn for_past_of(range: &KeyRange) -> Caching {
        if range.single().is_some() {
            Caching::Fill
        } else {
            Caching::Bypass
        }
    }
}

/// Range of keys to read. The range also determines the order of the rows, and whether the read fills the block cache.
#[derive(Clone, Copy, Debug, Default)]
pub struct Range<'a> {
    pub(super) from: &'a [u8],
    pub(super) to: Option<&'a [u8]>,
    pub(super) reverse: bool,
    pub(super) reads_ahead: bool,
    pub(super) caching: Caching,
}

impl<'a> Range<'a> {
    /// Selects all keys from `from` (inclusive) to the end of the table.
    pub fn from(from: &'a [u8]) -> Range<'a> {
        Range {
            from,
            ..Range::default()
        }
    }

    /// Selects the same keys as [`Range::from()`], but for a long scan. The scan does not fill the block cache.
    pub fn whole(from: &'a [u8]) -> Range<'a> {
        Range {
            from,
            reads_ahead: true,
            caching: Caching::Bypass,
            ..Range::default()
        }
    }

    /// Limits the range to keys below `to`.
    pub fn to(self, to: &'a [u8]) -> Range<'a> {
        Range {
            to: Some(to),
            ..self
        }
    }

    /// Sets the use of the block cache.
    pub fn caching(self, caching: Caching) -> Range<'a> {
        Range { caching, ..self }
    }

    /// Reverses the order, so that the last key comes first.
    pub fn reversed(self) -> Range<'a> {
        Range {
            reverse: true,
            ..self
        }
    }
}
