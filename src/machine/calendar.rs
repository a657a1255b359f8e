//! Converts times to strings and back. Formatted times are in UTC (RFC 3339). A parsed time can have any UTC offset, or can be a
//! date.

use core::time::Duration;

use chrono::{DateTime, Datelike as _, Months, NaiveTime, SecondsFormat, Utc};

/// Formats a time as RFC 3339 in UTC, such as `2026-01-31T09:08:07.000000123Z`. `time_ns` is in nanoseconds since 1970.
pub fn rfc3339(time_ns: u64) -> String {
    utc(time_ns).to_rfc3339_opts(SecondsFormat::Nanos, true)
}

/// Formats a time as in the HTTP header `Date`.
pub fn http_date(time_ns: u64) -> String {
    utc(time_ns).format("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

fn utc(time_ns: u64) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + Duration::from_nanos(time_ns)
}

/// Parses a time in the format of RFC 3339, or a date, which stands for midnight UTC. Returns the time in nanoseconds since 1970.
/// Times before 1970 or after 2554 are invalid.
pub fn parse_time(text: &str) -> Option<u64> {
    let midnight = format!("{text}T00:00:00Z");
    let text = if text.len() == 10 { &midnight } else { text };
    // Chrono also accepts lower-case letters, a space instead of `T`, leap seconds, and more than nine decimals. This function
    // refuses all of these.
    let (_, fraction) = text.split_once('.').unwrap_or_default();
    let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
    let plain = |byte: u8| byte.is_ascii_digit() || b"-T:.+Z".contains(&byte);
    if digits > 9 || text.get(17..19) == Some("60") || !text.bytes().all(plain) {
        return None;
    }
    let time = DateTime::parse_from_rfc3339(text).ok()?;
    let since = time.signed_duration_since(DateTime::UNIX_EPOCH).to_std();
    u64::try_from(since.ok()?.as_nanos()).ok()
}

/// Returns true if `text` is a date such as `2026-02-01`.
pub fn is_date(text: &str) -> bool {
    text.len() == 10 && parse_time(text).is_some()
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
        let date = utc(time_ns).date_naive();
        let next = date.with_day(1).expect("each month has a first day") + Months::new(1);
        let end_seconds = next.and_time(NaiveTime::MIN).and_utc().timestamp();
        Month {
            year: date.year(),
            month: date.month(),
            // Log time ends in the middle of July 2554.
            end_ns: end_seconds.unsigned_abs().saturating_mul(1_000_000_000),
        }
    }
}

#[cfg(test)]
mod tests;
