//! The date of a row that is posted, such as a row of an earlier list. The transfer must count on that day, and not today.

use std::collections::BTreeMap;

use quorate_machine::calendar::parse_time;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use serde::{Deserialize, Serialize};

/// The name of the date in metadata.
const DATE: &str = "date";

/// What a row says about the day on which it counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Dated {
    /// A day, or a local time on this day.
    Day(Day),
    /// A time with an offset from UTC, in nanoseconds since 1970.
    Moment(u64),
}

impl Dated {
    /// Reads the fields `date` and `created_at` of a row. Returns `None` if its `metadata` says all that they say.
    ///
    /// # Errors
    /// If one of them cannot be read, or if the row has two dates.
    pub fn read(
        date: Option<&str>,
        created_at: Option<&str>,
        metadata: &BTreeMap<String, String>,
    ) -> Result<Option<Dated>, String> {
        match (date, created_at, metadata.get(DATE)) {
            (Some(date), _, Some(own)) if date != own => Err(format!(
                "date is {date:?}, but metadata.date is {own:?}: remove one of them"
            )),
            (_, _, Some(_)) | (None, None, None) => Ok(None),
            (Some(date), _, None) => match Day::parse(date) {
                Some(day) => Ok(Some(Dated::Day(day))),
                None => Err(format!("date {date:?} is not a day such as 2026-01-31")),
            },
            (None, Some(time), None) => match (Day::parse(time), parse_time(time)) {
                (Some(day), _) => Ok(Some(Dated::Day(day))),
                (None, Some(time_ns)) => Ok(Some(Dated::Moment(time_ns))),
                (None, None) => Err(format!(
                    "created_at {time:?} is not a time such as 2026-01-31T10:00:00Z"
                )),
            },
        }
    }

    /// Parses `2026-01-31`, optionally with a time such as `09:30` or `09:30:00.25`, and an offset such as `Z`, `+01` or `-05:30`, as
    /// databases and spreadsheets write them. Any other order than that of ISO 8601 is ambiguous.
    pub(super) fn parse(text: &str) -> Option<Dated> {
        let (date, rest) = text.split_at_checked("2026-01-31".len())?;
        let day = Day::parse(date)?;
        if rest.is_empty() {
            return Some(Dated::Day(day));
        }
        let rest = rest.strip_prefix(['T', ' '])?;
        let time_len = rest.find(|c: char| !matches!(c, '0'..='9' | ':' | '.'));
        let (time, offset) = rest.split_at(time_len.unwrap_or(rest.len()));
        let seconds = if time.len() == "09:30".len() {
            ":00"
        } else {
            ""
        };
        let offset = match offset.trim_start() {
            "" => {
                return parse_time(&format!("2000-01-01T{time}{seconds}Z"))
                    .and(Some(Dated::Day(day)));
            }
            "Z" | "UTC" => "Z".to_owned(),
            hours if hours.len() == "+01".len() => format!("{hours}:00"),
            digits if digits.len() == "+0100".len() => {
                let (hours, minutes) = digits.split_at_checked("+01".len())?;
                format!("{hours}:{minutes}")
            }
            offset => offset.to_owned(),
        };
        parse_time(&[date, "T", time, seconds, &offset].concat()).map(Dated::Moment)
    }

    /// Returns the day in a ledger with this time zone.
    pub fn day(self, zone: Zone) -> Day {
        match self {
            Dated::Day(day) => day,
            Dated::Moment(time_ns) => zone.day(time_ns),
        }
    }
}

/// Makes the row with this `metadata` count on `day`. `existing` is the metadata of the transfer that has its id already.
///
/// The metadata stays as it is wherever that gives the same day, so that a row of a list remains a repetition of the request
/// that posted it.
pub fn keep_date(
    metadata: &mut BTreeMap<String, String>,
    day: Day,
    today: Day,
    existing: Option<&BTreeMap<String, String>>,
) {
    let text = day.to_string();
    if existing.map_or(day != today, |existing| existing.get(DATE) == Some(&text)) {
        metadata.insert(DATE.to_owned(), text);
    }
}
