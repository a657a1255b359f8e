//! Time zones, for reports. Their rules can differ between releases, so no command uses them.

use core::time::Duration;

use chrono::{DateTime, NaiveTime, TimeDelta, TimeZone as _};
use chrono_tz::Tz;

use crate::day::Day;

/// A time zone of the IANA database. The default is UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Zone(Tz);

impl Zone {
    /// Parses a name such as `Pacific/Auckland`.
    pub fn parse(name: &str) -> Option<Zone> {
        name.parse().ok().map(Zone)
    }

    /// Returns the name.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Returns the day of a time in nanoseconds since 1970.
    pub fn day(self, time_ns: u64) -> Day {
        let time = DateTime::UNIX_EPOCH + Duration::from_nanos(time_ns);
        Day::of(time.with_timezone(&self.0).date_naive())
    }

    /// Returns the date of a transfer with this canonical `metadata` and this log time.
    pub fn date_of(self, metadata: &str, time_ns: u64) -> Day {
        Day::in_metadata(metadata).unwrap_or_else(|| self.day(time_ns))
    }

    /// Returns the beginning of `day` in nanoseconds since 1970, or the nearest time that fits.
    pub fn start_ns(self, day: Day) -> u64 {
        let midnight = day.date().unwrap_or_default().and_time(NaiveTime::MIN);
        // A change of the clocks can skip midnight, or even the whole day.
        let mut times = (0..=24 * 60).map(|minutes| midnight + TimeDelta::minutes(minutes));
        let start = times.find_map(|time| self.0.from_local_datetime(&time).earliest());
        let seconds = start.and_then(|start| u64::try_from(start.timestamp()).ok());
        seconds.unwrap_or(0).saturating_mul(1_000_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calendar::parse_time;

    #[test]
    fn a_day_begins_with_its_first_moment() {
        for (zone, day, start) in [
            ("UTC", "2026-02-01", "2026-02-01T00:00:00Z"),
            ("Pacific/Auckland", "2025-12-30", "2025-12-29T11:00:00Z"),
            ("America/Sao_Paulo", "2018-11-04", "2018-11-04T03:00:00Z"),
            ("America/Havana", "2023-11-05", "2023-11-05T04:00:00Z"),
            ("Pacific/Apia", "2011-12-30", "2011-12-30T10:00:00Z"),
        ] {
            let (zone, day) = (Zone::parse(zone).unwrap(), Day::parse(day).unwrap());
            let start_ns = zone.start_ns(day);
            assert_eq!(Some(start_ns), parse_time(start), "{zone:?}");
            assert!(zone.day(start_ns - 1) < day && day <= zone.day(start_ns));
        }
    }

    fn date_of(metadata: &str, time_ns: u64) -> String {
        Zone::default().date_of(metadata, time_ns).to_string()
    }

    #[test]
    fn only_a_valid_day_replaces_the_day_of_posting() {
        assert_eq!(date_of(r#"{"a":"1","date":"1931-05-11"}"#, 0), "1931-05-11");
        for other in [
            "",
            r#"{"date":"2026-02-30"}"#,
            r#"{"date":"2026/02/03"}"#,
            r#"{"update":"2026-02-03"}"#,
            r#"{"a":"\"date\":\"2026-02-03"}"#,
        ] {
            assert_eq!(date_of(other, 0), "1970-01-01", "{other}");
        }
    }
}
