//! A list is read in parts. A [`Stretch`] asks for the next one, and a [`Part`] has the result.

use std::ops::RangeInclusive;

use quorate_machine::Position;

use crate::state::read::{Order, TransferRow};

/// The transfers that a list can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListScope {
    /// Those that moved money.
    Posted,
    /// Also holds, voids and remembered refusals.
    All,
}

/// A part of a list of transfers.
#[derive(Debug)]
pub struct Part<T = TransferRow> {
    /// The transfers in the order of the list.
    pub rows: Vec<T>,
    /// Position where the next part begins. `None` if this is the last part.
    pub more: Option<Position>,
    /// Log time from which on the list is complete, in nanoseconds since 1970. It is 0 if nothing is missing.
    pub complete_ns: u64,
}

/// Describes the next part of a list.
#[derive(Clone, Debug)]
pub struct Stretch<'a> {
    /// The caller needs only the transfers of this ledger.
    pub ledger: Option<&'a str>,
    /// The transfers that the caller needs.
    pub recorded: ListScope,
    /// Order of the list.
    pub order: Order,
    /// Log indexes of the entries that can contain the transfers.
    pub entries: RangeInclusive<u64>,
    /// The part begins after this position.
    pub after: Option<Position>,
    /// Maximum number of transfers.
    pub limit: usize,
}

pub type Positions = Part<Position>;

impl Stretch<'_> {
    /// Returns the first position that the part can have, and the one after the last.
    pub fn bounds(&self) -> [Position; 2] {
        let positions = self.order.beyond(self.after);
        [positions.start, positions.end]
    }

    /// Returns the part with the first of `sorted`, which must be within the bounds.
    pub fn take(&self, sorted: impl DoubleEndedIterator<Item = Position>) -> Positions {
        self.part(self.order.first(sorted, self.limit))
    }

    pub fn part(&self, rows: Vec<Position>) -> Positions {
        let more = rows.last().copied().filter(|_| rows.len() >= self.limit);
        Part {
            rows,
            more,
            complete_ns: 0,
        }
    }
}
