//! Converts times to strings and back. Formatted times are in UTC (RFC 3339). A parsed time can have any UTC offset, or can be a
//! date.

use std::time::{Duration, SystemTime};

use chrono::{DateTime, SecondsFormat, Utc};

/// Formats a time as RFC 3339 in UTC, such as `2026-01-31T09:08:07.000000123Z`. `time_ns` is in nanoseconds since 1970.
pub fn rfc3339(time_ns: u64) -> String {
    text(DateTime::UNIX_EPOCH + Duration::from_nanos(time_ns))
}

/// Returns the current time on this machine's clock. The text is only for display, and no decision may depend on it.
pub fn rfc3339_now() -> String {
    text(SystemTime::now().into())
}

/// Returns the current time on this machine's clock in the format of the header `Date`.
pub fn http_date() -> String {
    let now: DateTime<Utc> = SystemTime::now().into();
    now.format("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

fn text(time: DateTime<Utc>) -> String {
    time.to_rfc3339_opts(SecondsFormat::Nanos, true)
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

#[cfg(test)]
mod tests;
