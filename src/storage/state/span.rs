//! The transfers that a report adds up.

use quorate_machine::day::Day;
use quorate_machine::zone::Zone;

/// The transfers that count for a sum. A `zone` of `None` stands for that of each ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// Those whose date is before a day. There are no sums by code, so closed days cost nothing.
    Before {
        /// The day after the last one.
        to: Day,
        /// The time zone of the days.
        zone: Option<Zone>,
    },
    /// Those whose date is in a period.
    Dates {
        /// The first day.
        from: Day,
        /// The day after the last one.
        to: Day,
        /// The time zone of the days.
        zone: Option<Zone>,
    },
    /// Those from this log time on, in nanoseconds since 1970.
    Since(u64),
}
