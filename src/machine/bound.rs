//! The one rule for the bounds of a period, which nodes, clients and commands share.
//!
//! A day means the [date](crate::dating) of a transfer, and a moment its time of posting. A report takes either. A list also serves as
//! a daily export of what was posted, so there a day could mean both, and the request must say that it is a date. Whatever knows only
//! the time of posting takes no day.

use crate::calendar::{parse_time, rfc3339};
use crate::day::Day;
use crate::zone::Zone;

/// Returns whether a report with these `bounds` counts the transfers by their dates. All its bounds must be days then.
pub fn is_by_date<'a>(bounds: impl IntoIterator<Item = &'a str>) -> bool {
    bounds.into_iter().any(|text| Day::parse(text).is_some())
}

/// Checks a bound of a list that is not by date. `remedy` is the way in which the caller asks for dates, and `zone` is the time zone
/// of its request.
///
/// # Errors
/// If `text` is a day.
pub fn check_in_list(text: &str, zone: Option<Zone>, remedy: &str) -> Result<(), String> {
    let Some(day) = Day::parse(text) else {
        return Ok(());
    };
    let moment = beginning(day, zone);
    Err(format!(
        "{text:?} could be the date of a transfer or its day of posting: add {remedy}, or write a time such as {moment}"
    ))
}

/// Checks a bound that can only be a time of posting.
///
/// # Errors
/// If `text` is a day.
pub fn check_moment(text: &str) -> Result<(), String> {
    let Some(day) = Day::parse(text) else {
        return Ok(());
    };
    let moment = beginning(day, None);
    Err(format!(
        "{text:?} begins at another moment in each time zone: write a time such as {moment}"
    ))
}

/// Parses a bound that can only be a time of posting, and returns it in nanoseconds since 1970.
///
/// # Errors
/// If `text` is not a time in the format of RFC 3339.
pub fn parse_moment(text: &str) -> Result<u64, String> {
    check_moment(text)?;
    parse_time(text).ok_or_else(|| format!("{text:?} is not a time such as 2026-01-31T09:08:07Z"))
}

fn beginning(day: Day, zone: Option<Zone>) -> String {
    rfc3339(zone.unwrap_or_default().start_ns(day)).replace(".000000000Z", "Z")
}
