//! Days of the calendar. The *date* of a transfer is the day in its metadata `date`, or else the day
//! of its log time.

use std::fmt;

use chrono::{Datelike as _, NaiveDate};
use serde::{Deserialize, Serialize};

use crate::{id, metadata};

/// A day in the years 0 to 9999, without a time zone. Its number has the digits of `2026-01-31`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Day(u32);

impl Day {
    /// The earliest day.
    pub const FIRST: Day = Day(101);
    /// The latest day.
    pub const LAST: Day = Day(9999_1231);

    /// Parses a day in the form `2026-01-31`.
    pub fn parse(text: &str) -> Option<Day> {
        let [_, _, _, _, b'-', _, _, b'-', _, _] = text.as_bytes() else {
            return None;
        };
        let number = |digits: &str| id::is_digits(digits).then(|| digits.parse::<u32>().ok())?;
        let day =
            Day(number(&text[..4])? * 10_000 + number(&text[5..7])? * 100 + number(&text[8..])?);
        day.date().and(Some(day))
    }

    /// Returns the day that canonical metadata has under the name `date`.
    pub fn in_metadata(metadata: &str) -> Option<Day> {
        let value = metadata::pairs(metadata).find_map(|pair| pair.strip_prefix("\"date\":\""))?;
        Day::parse(value.strip_suffix('"')?)
    }

    /// Returns the day of `date`, whose year must have four digits.
    pub(crate) fn of(date: NaiveDate) -> Day {
        Day(date.year().unsigned_abs() * 10_000 + date.month() * 100 + date.day())
    }

    /// Returns the day for calculations, or `None` if the calendar lacks it.
    pub(crate) fn date(self) -> Option<NaiveDate> {
        NaiveDate::from_ymd_opt(
            (self.0 / 10_000).cast_signed(),
            self.0 / 100 % 100,
            self.0 % 100,
        )
    }

    /// Returns bytes that sort as the days do.
    pub(crate) fn key(self) -> [u8; 4] {
        self.0.to_be_bytes()
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:04}-{:02}-{:02}",
            self.0 / 10_000,
            self.0 / 100 % 100,
            self.0 % 100
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Day;

    #[test]
    fn only_days_of_the_calendar_are_read() {
        for text in ["0000-01-01", "1899-12-31", "2024-02-29", "9999-12-31"] {
            assert_eq!(Day::parse(text).unwrap().to_string(), text);
        }
        for text in [
            "2026-02-29",
            "2026-13-01",
            "2026-1-31",
            "2026/01/31",
            "+026-01-31",
            "2026-01-\u{e9}",
        ] {
            assert_eq!(Day::parse(text), None, "{text}");
        }
    }
}
