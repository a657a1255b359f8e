//! A close of cluster version 5, which 0.1.5 wrote, has stored only its boundary. `tests/formats/0.1.5` has one.

use quorate_machine::Fault;
use quorate_machine::closes::{Boundary, replaced_boundary_key};
use quorate_machine::dating::Dating;
use quorate_machine::day::{Day, DayStart};
use quorate_machine::old_data::zones::starts_of_2025b;
use quorate_machine::store::parse_row;

use crate::state::core::Core;
use crate::state::memory::closes::Closes;

impl Core {
    /// Returns the beginnings of the days of such a close, whose first open day is `before`. `days` has those of the closes before
    /// it, and `last` is the newest boundary of the ledger.
    pub(crate) fn unstored_days(
        &self,
        closes: &Closes,
        days: &Dating,
        before: Day,
        last: Boundary,
    ) -> Result<Vec<DayStart>, Fault> {
        let zone = days.zone();
        let mut starts = starts_of_2025b(zone, days.days_to_fix(closes.created_ns, before))
            .ok_or_else(|| {
                Fault::new(format!(
                    "the rules of 2025b lack the time zone {}",
                    zone.name()
                ))
            })?;
        // Where the boundary is still known, it overrides the rules.
        let key = replaced_boundary_key(closes.ledger, before);
        let replaced = self.auxiliary_row(&*self.read()?, &key)?;
        let boundary = replaced.as_deref().map_or(Ok(last), parse_row)?;
        if let Some(open) = starts.last_mut().filter(|open| open.day == boundary.before)
            && let Some((first_open, time_ns)) =
                self.next_entry(boundary.last_entry + 1, closes.index)?
            && self.entry_since(open.start_ns, closes.index)? != Some(first_open)
        {
            open.start_ns = time_ns;
        }
        Ok(starts)
    }
}
