//! The two directions of a list.

use std::ops::{Range, RangeInclusive};

use quorate_machine::Position;
use quorate_machine::position::end_of;

use crate::state::archive::rows::after as after_entry;
use crate::state::db::layout::{FIRST, LAST, next_position};

/// Direction of a list of transfers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Oldest first.
    #[default]
    Ascending,
    /// Newest first.
    Descending,
}

impl Order {
    /// Returns the first `limit` items of a list in this order.
    pub(crate) fn first<T>(
        self,
        sorted: impl DoubleEndedIterator<Item = T>,
        limit: usize,
    ) -> Vec<T> {
        match self {
            Order::Ascending => sorted.take(limit).collect(),
            Order::Descending => sorted.rev().take(limit).collect(),
        }
    }

    /// Returns the one of `positions` that comes last in this order.
    pub fn last(self, positions: impl Iterator<Item = Position>) -> Option<Position> {
        match self {
            Order::Ascending => positions.max(),
            Order::Descending => positions.min(),
        }
    }

    /// Returns a number by which positions sort in this order.
    #[inline]
    pub(crate) fn rank(self, at: Position) -> u128 {
        let rank = u128::from(at.index) << 32 | u128::from(at.record);
        match self {
            Order::Ascending => rank,
            Order::Descending => !rank,
        }
    }

    /// Returns the positions that follow `after` in this order.
    pub(crate) fn beyond(self, after: Option<Position>) -> Range<Position> {
        match self {
            Order::Ascending => after.map_or(FIRST, next_position)..LAST,
            Order::Descending => FIRST..after.unwrap_or(LAST),
        }
    }

    /// Returns the position after which a list in this order reaches `entries`.
    pub(crate) fn before(self, entries: &RangeInclusive<u64>) -> Option<Position> {
        match self {
            Order::Ascending => entries.start().checked_sub(1).map(end_of),
            Order::Descending => Some(after_entry(*entries.end())),
        }
    }

    /// Returns the position after which a list in this order leaves `entries`.
    pub(crate) fn end_of(self, entries: &RangeInclusive<u64>) -> Position {
        match self {
            Order::Ascending => end_of(*entries.end()),
            Order::Descending => Position {
                index: *entries.start(),
                ..FIRST
            },
        }
    }

    /// Returns whether a list in this order has left `entries` behind at the position `at`.
    pub(crate) fn is_beyond(self, at: Position, entries: &RangeInclusive<u64>) -> bool {
        match self {
            Order::Ascending => at.index > *entries.end(),
            Order::Descending => at.index < *entries.start(),
        }
    }
}
