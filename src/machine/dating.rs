//! The one rule for the date of a transfer.
//!
//! The date is the day in the metadata, or else the day of the log time. The rules of a time zone can change between
//! programs, so a close fixes the beginning of each of its days. Only the open days follow the present rules.

use crate::day::{Day, DayStart};
use crate::zone::Zone;

/// The days of a ledger.
#[derive(Clone, Debug, Default)]
pub struct Dating {
    zone: Zone,
    /// The closed days in which a transfer can have been posted, and then the first open day.
    fixed: Vec<DayStart>,
}

impl Dating {
    /// Returns the days of `zone`, of which none is closed.
    pub fn new(zone: Zone) -> Dating {
        Dating {
            zone,
            fixed: Vec::new(),
        }
    }

    /// Returns the time zone.
    pub fn zone(&self) -> Zone {
        self.zone
    }

    /// Adds the days of the next close. Two closes can be prepared at once, so the earlier one decides about a shared day.
    pub fn fix(&mut self, days: impl IntoIterator<Item = DayStart>) {
        for next in days {
            match self.fixed.last() {
                None => self.fixed.push(next),
                Some(last) if last.day < next.day => self.fixed.push(DayStart {
                    start_ns: next.start_ns.max(last.start_ns),
                    ..next
                }),
                Some(_) => {}
            }
        }
    }

    /// Returns the days whose beginnings the next close must fix. The ledger was created at the log time `created_ns`.
    pub fn days_to_fix(&self, created_ns: u64, before: Day) -> impl Iterator<Item = Day> + use<> {
        // No offset from UTC reaches a whole day.
        let created = Zone::default().day(created_ns).previous();
        let first = self
            .fixed
            .last()
            .map_or(created, |open| open.day.next().max(created));
        first.min(before).through(before)
    }

    /// Returns the date of a transfer with the day `own` in its metadata, and this log time.
    pub fn date(&self, own: Option<Day>, time_ns: u64) -> Day {
        own.unwrap_or_else(|| match self.fixed.last() {
            None => self.zone.day(time_ns),
            Some(open) if time_ns >= open.start_ns => self.zone.day(time_ns).max(open.day),
            Some(_) => {
                let begun = self.fixed.partition_point(|day| day.start_ns <= time_ns);
                self.fixed[begun.saturating_sub(1)].day
            }
        })
    }

    /// Returns the log time at which `day` begins.
    pub fn start_ns(&self, day: Day) -> u64 {
        match self
            .fixed
            .get(self.fixed.partition_point(|fixed| fixed.day < day))
        {
            Some(fixed) => fixed.start_ns,
            None => self
                .zone
                .start_ns(day)
                .max(self.fixed.last().map_or(0, |open| open.start_ns)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calendar::parse_time;
    use crate::old_data::zones::starts_of_2025b;

    #[test]
    fn closed_days_keep_their_transfers_if_midnight_moves_in_either_direction() {
        let time = |text| parse_time(text).unwrap();
        for (zone, midnight) in [
            ("Africa/Casablanca", "2026-11-30T23:00:00Z"),
            ("America/Vancouver", "2026-12-01T08:00:00Z"),
        ] {
            let (zone, before) = (
                Zone::parse(zone).unwrap(),
                Day::parse("2026-12-01").unwrap(),
            );
            assert_ne!(zone.start_ns(before), time(midnight));
            let mut dating = Dating::new(zone);
            let days = dating.days_to_fix(time("2026-11-20"), before);
            dating.fix(starts_of_2025b(zone, days).unwrap());
            dating.fix(zone.starts(before.previous().through(before)));
            for (day, start_ns) in [
                (before, time(midnight)),
                (before.previous(), time(midnight) - 86_400_000_000_000),
            ] {
                assert_eq!(dating.start_ns(day), start_ns);
                assert_eq!(
                    [start_ns - 1, start_ns].map(|time_ns| dating.date(None, time_ns)),
                    [day.previous(), day]
                );
            }
            assert_eq!(
                dating.date(None, zone.start_ns(before.next())),
                before.next()
            );
        }
    }
}
