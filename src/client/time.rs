//! Converts the times and durations of the standard library to those of the API, and back.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_machine::day::Day;
use quorate_machine::units::nanos;
use quorate_machine::zone::Zone;

use super::answer::Error;
use super::request::Ask;

/// A time in a request: a [`SystemTime`], a text in the format of RFC 3339, or a day such as
/// `"2026-02-01"`. A report compares a day with the date of each transfer, and any other time with
/// that of its posting. A list takes a day only together with `by_date`. The node checks a text.
#[derive(Clone, Debug)]
pub struct Time(pub(super) String);

impl Time {
    /// Returns the beginning of a day, such as `2026-02-01`, in a time zone, such as `Europe/Berlin`.
    /// The zone rules of this program can differ from those of the node. The result is a time of posting, unlike the day itself.
    ///
    /// # Errors
    /// [`Error::Invalid`] if the day or the time zone does not exist.
    pub fn start_of(day: &str, time_zone: &str) -> Result<Time, Error> {
        let wrong = |text: &str, what| Error::Invalid(format!("{text:?} is not a {what}"));
        let zone = Zone::parse(time_zone).ok_or_else(|| wrong(time_zone, "time zone"))?;
        let day = Day::parse(day).ok_or_else(|| wrong(day, "day"))?;
        Ok(Time(rfc3339(zone.start_ns(day))))
    }
}

/// Returns the parameters `from` and `to`.
pub(super) fn period<'a>(
    from: Option<&'a Time>,
    to: Option<&'a Time>,
) -> [(&'static str, Option<&'a str>); 2] {
    [("from", from), ("to", to)].map(|(name, time)| (name, time.map(|time| &*time.0)))
}

impl From<SystemTime> for Time {
    fn from(time: SystemTime) -> Time {
        // No log time is before 1970, so all earlier times select the same transfers.
        Time(rfc3339(time.duration_since(UNIX_EPOCH).map_or(0, nanos)))
    }
}

impl From<&str> for Time {
    fn from(text: &str) -> Time {
        Time(text.to_owned())
    }
}

/// Shows a [`SystemTime`] as the API does, in the format of RFC 3339.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The transfers that balances include.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub enum AsOf {
    /// All transfers.
    #[default]
    Now,
    /// Those that were posted before this time, or whose date is before this day.
    Before(Time),
    /// Those up to and including the log entry at this index.
    Index(u64),
    /// Those whose date is before this day (`YYYY-MM-DD`). The date of a transfer is its metadata
    /// `date`, or else the day of posting.
    DatedBefore(String),
    /// The same with the days of posting in another time zone than that of the ledger.
    DatedBeforeIn {
        /// The first day that does not count.
        day: String,
        /// A name such as `Pacific/Auckland`.
        time_zone: String,
    },
}

impl AsOf {
    /// Adds the parameters for this moment to the request `ask`.
    pub fn of(&self, ask: Ask) -> Ask {
        match self {
            AsOf::Now => ask,
            AsOf::Before(time) => ask.bounds(&[("at", Some(&time.0))], false),
            AsOf::Index(index) => ask.param("at_index", Some(&index.to_string())),
            AsOf::DatedBefore(day) => ask.bounds(&[("at", Some(day))], true),
            AsOf::DatedBeforeIn { day, time_zone } => AsOf::DatedBefore(day.clone())
                .of(ask)
                .param("time_zone", Some(time_zone)),
        }
    }
}

/// Parses a time of a response.
pub(super) fn system_time(text: &str) -> Result<SystemTime, String> {
    let since = parse_time(text).ok_or_else(|| format!("{text:?} is not a time"))?;
    Ok(UNIX_EPOCH + Duration::from_nanos(since))
}

/// Formats a duration for a request.
pub(super) fn duration_text(duration: Duration) -> String {
    format!("{}ms", duration.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_asks_for_dates_by_itself_and_a_time_does_not() {
        for (time, is_by_date) in [("2026-02-01", true), ("2026-02-01T00:00:00Z", false)] {
            let ask = AsOf::Before(time.into()).of(Ask::get("/v1/accounts"));
            assert_eq!(ask.curl("a:1").contains("by=date"), is_by_date, "{time}");
        }
    }
}
