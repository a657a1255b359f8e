//! Finds the parts of the log in which the transfers of some days can be.
//!
//! Most transfers count on their day of posting, so the days of a report are a stretch of the log, its *window*. A *stray* is a
//! transfer whose own day puts it on the other side of a bound. Before and after the window, only strays count, and
//! [`dated`](super::dated) finds them.

use std::ops::{Bound, RangeBounds, RangeInclusive};

use quorate_machine::Position;
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::position::end_of;

use crate::state::core::Core;
use crate::state::read_fault::ReadFault;

/// Some consecutive days. The start must not be after the end.
pub type DayBounds = (Bound<Day>, Bound<Day>);

/// A part of the log.
#[derive(Clone, Copy, Debug)]
pub struct Region {
    /// It begins after this position.
    pub after: Position,
    /// Log index of its last entry.
    pub last: u64,
    /// If set, the reader needs only the transfers that have one of these days in their metadata.
    pub own_days: Option<DayBounds>,
}

impl Region {
    /// Returns the entries after the first log index and up to the second.
    pub fn whole([after, last]: [u64; 2]) -> Region {
        Region {
            after: end_of(after),
            last,
            own_days: None,
        }
    }

    /// Returns the transfers of these entries with one of the own `days`.
    pub fn strays(entries: [u64; 2], days: &impl RangeBounds<Day>) -> Region {
        Region {
            own_days: Some((days.start_bound().cloned(), days.end_bound().cloned())),
            ..Region::whole(entries)
        }
    }

    pub fn is_empty(&self) -> bool {
        self.after >= end_of(self.last)
    }

    /// Returns the log indexes of the entries that lie in the region, wholly or in part.
    pub fn entries(&self) -> RangeInclusive<u64> {
        let is_past_entry = self.after == end_of(self.after.index);
        self.after.index + u64::from(is_past_entry)..=self.last
    }

    /// Leaves out the transfers up to the position `after`.
    #[must_use]
    pub fn beyond(self, after: Option<Position>) -> Region {
        Region {
            after: after.map_or(self.after, |after| after.max(self.after)),
            ..self
        }
    }
}

impl Core {
    /// Returns the regions with the transfers of `days` up to the entry at `index`: the early strays, the window and the late strays.
    /// The window is that of the days from the first of `posted` until before the second.
    pub(crate) fn regions_of(
        &self,
        days: &impl RangeBounds<Day>,
        (dating, posted): (&Dating, [Day; 2]),
        index: u64,
    ) -> Result<[Region; 3], ReadFault> {
        let start = self.last_entry_before(dating, posted[0], index)?;
        let end = self.last_entry_before(dating, posted[1], index)?;
        Ok([
            Region::strays([0, start], days),
            Region::whole([start, end]),
            Region::strays([end, index], days),
        ])
    }

    /// Returns the log index of the last entry up to `index` that was posted before `day`.
    pub(crate) fn last_entry_before(
        &self,
        dating: &Dating,
        day: Day,
        index: u64,
    ) -> Result<u64, ReadFault> {
        let first = self.entry_since(dating.start_ns(day), index)?;
        Ok(first.map_or(index, |first| first.saturating_sub(1)))
    }
}
