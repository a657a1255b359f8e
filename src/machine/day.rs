//! Days of the calendar. [`crate::dating`] gives each transfer its day.

use std::fmt;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use crate::{id, metadata};

/// A day in the years 0 to 9999, without a time zone. Its number has the digits of `2026-01-31`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Day(u32);

/// The beginning of a day in a time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DayStart {
    /// The day.
    pub day: Day,
    /// Nanoseconds since 1970.
    pub start_ns: u64,
}

/// Returns the text that canonical metadata has under the name `date`, with its escape sequences.
pub fn date_text(metadata: &str) -> Option<&str> {
    metadata::pairs(metadata).find_map(date_in_pair)
}

/// Checks a pair for the metadata of a transfer. A date that reports cannot read would silently count on the day of posting.
///
/// # Errors
/// If the pair is meant as a date, but is not `date` with a day.
pub fn check_date(name: &str, value: &str) -> Result<(), String> {
    if !name.trim().eq_ignore_ascii_case("date") {
        return Ok(());
    }
    if name != "date" {
        return Err(format!(
            "the metadata {name:?} does not set the date: write \"date\", or choose another name"
        ));
    }
    Day::parse(value).map(drop).ok_or_else(|| {
        format!(
            "the metadata \"date\" is {value:?}: write a day such as 2026-01-31, or choose another name"
        )
    })
}

#[inline]
fn date_in_pair(pair: &str) -> Option<&str> {
    pair.strip_prefix("\"date\":\"")?.strip_suffix('"')
}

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
        Day::parse(date_text(metadata)?)
    }

    /// Returns the day in a pair of canonical metadata, if its name is `date`.
    #[inline]
    pub fn in_pair(pair: &str) -> Option<Day> {
        Day::parse(date_in_pair(pair)?)
    }

    /// Returns the pair of canonical metadata that gives a transfer this day.
    pub fn pair(self) -> String {
        format!("\"date\":\"{self}\"")
    }

    /// Returns the day of `date`, whose year must have four digits.
    pub(crate) fn of(date: Date) -> Day {
        let digits =
            i32::from(date.year()) * 10_000 + i32::from(date.month()) * 100 + i32::from(date.day());
        Day(digits.unsigned_abs())
    }

    /// Returns the day for calculations, or `None` if the calendar lacks it.
    pub(crate) fn date(self) -> Option<Date> {
        let (year, month, day) = (self.0 / 10_000, self.0 / 100 % 100, self.0 % 100);
        Date::new(
            year.try_into().ok()?,
            month.try_into().ok()?,
            day.try_into().ok()?,
        )
        .ok()
    }

    /// Returns the day after this one, but at most [`Day::LAST`].
    #[must_use]
    pub fn next(self) -> Day {
        self.date()
            .and_then(|date| date.tomorrow().ok())
            .map_or(Day::LAST, Day::of)
    }

    /// Returns the day before this one, but at least [`Day::FIRST`].
    #[must_use]
    pub fn previous(self) -> Day {
        self.date()
            .and_then(|date| date.yesterday().ok())
            .filter(|date| date.year() >= 0)
            .map_or(Day::FIRST, Day::of)
    }

    /// Returns the days from this one to `last`, both included.
    pub fn through(self, last: Day) -> impl Iterator<Item = Day> {
        std::iter::successors((self <= last).then_some(self), move |day| {
            (*day < last).then(|| day.next())
        })
    }

    /// Returns bytes that sort as the days do.
    pub(crate) fn key(self) -> [u8; 4] {
        self.0.to_be_bytes()
    }

    /// Reverses [`Day::key`].
    pub(crate) fn from_key(key: [u8; 4]) -> Day {
        Day(u32::from_be_bytes(key))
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
