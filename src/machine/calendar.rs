//! Converts times to strings and back. Formatted times are in UTC (RFC 3339). A parsed time can have any UTC offset, or can be a
//! date.

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimePrinter;
use jiff::tz::Offset;

/// Formats a time as RFC 3339 in UTC, such as `2026-01-31T09:08:07.000000123Z`. `time_ns` is in nanoseconds since 1970.
pub fn rfc3339(time_ns: u64) -> String {
    DateTimePrinter::new()
        .precision(Some(9))
        .timestamp_to_string(&timestamp(time_ns))
}

/// Formats a time as in the HTTP header `Date`.
pub fn http_date(time_ns: u64) -> String {
    timestamp(time_ns)
        .strftime("%a, %d %b %Y %H:%M:%S GMT")
        .to_string()
}

pub(crate) fn timestamp(time_ns: u64) -> Timestamp {
    Timestamp::from_nanosecond(time_ns.into()).expect("log time ends in the year 2554")
}

/// Returns `time` in nanoseconds since 1970, or the nearest time that fits.
pub(crate) fn nanos_of(time: Timestamp) -> u64 {
    u64::try_from(time.as_nanosecond().max(0)).unwrap_or(u64::MAX)
}

/// Parses a time in the format of RFC 3339, or a date, which stands for midnight UTC. Returns the time in nanoseconds since 1970.
/// Times before 1970 or after 2554 are invalid.
pub fn parse_time(text: &str) -> Option<u64> {
    if text.len() == 10 {
        return parse_time(&format!("{text}T00:00:00Z"));
    }
    if !has_form_of_rfc3339(text) {
        return None;
    }
    u64::try_from(text.parse::<Timestamp>().ok()?.as_nanosecond()).ok()
}

/// Jiff also reads many other forms of ISO 8601, leap seconds, and offsets of a day or more.
fn has_form_of_rfc3339(text: &str) -> bool {
    let form = String::from_iter(text.bytes().map(|byte| match byte {
        b'0'..=b'9' => '0',
        other => char::from(other),
    }));
    let Some(rest) = form.strip_prefix("0000-00-00T00:00:00") else {
        return false;
    };
    let has_offset = match rest
        .strip_prefix(".0")
        .map_or(rest, |rest| rest.trim_start_matches('0'))
    {
        "Z" => true,
        "+00:00" | "-00:00" => &text[text.len() - 5..] < "24",
        _ => false,
    };
    has_offset && &text[17..19] != "60"
}

/// A month of the calendar, in UTC.
#[derive(Debug, PartialEq, Eq)]
pub struct Month {
    /// The year.
    pub year: i32,
    /// The month, from 1 to 12.
    pub month: u32,
    /// Beginning of the next month, in nanoseconds since 1970.
    pub end_ns: u64,
}

impl Month {
    /// Returns the month that contains `time_ns`.
    pub fn of(time_ns: u64) -> Month {
        let date = Offset::UTC.to_datetime(timestamp(time_ns)).date();
        let next = date.last_of_month().tomorrow();
        let end = next.and_then(|day| Offset::UTC.to_timestamp(day.into()));
        Month {
            year: date.year().into(),
            month: date.month().unsigned_abs().into(),
            end_ns: end.map_or(u64::MAX, nanos_of),
        }
    }
}

#[cfg(test)]
mod tests;
