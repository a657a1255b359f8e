//! Days and times as databases and spreadsheets write them in the order of ISO 8601. Any other order is ambiguous.

use quorate_machine::calendar::parse_time;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;

/// When something has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A day, or a local time on this day.
    Day(Day),
    /// A time with an offset from UTC, in nanoseconds since 1970.
    Instant(u64),
}

impl Moment {
    /// Parses `2026-01-31`, optionally with a time such as `09:30` or `09:30:00.25`, and an offset such as `Z`, `+01` or `-05:30`.
    pub(super) fn parse(text: &str) -> Option<Moment> {
        let (day, rest) = text.split_at_checked("2026-01-31".len())?;
        let day = Day::parse(day)?;
        if rest.is_empty() {
            return Some(Moment::Day(day));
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
                    .and(Some(Moment::Day(day)));
            }
            "Z" | "UTC" => "Z".to_owned(),
            hours if hours.len() == "+01".len() => format!("{hours}:00"),
            digits if digits.len() == "+0100".len() => {
                let (hours, minutes) = digits.split_at_checked("+01".len())?;
                format!("{hours}:{minutes}")
            }
            offset => offset.to_owned(),
        };
        parse_time(&format!("{day}T{time}{seconds}{offset}")).map(Moment::Instant)
    }

    /// Returns the day in the time zone `zone`.
    pub fn day(self, zone: Zone) -> Day {
        match self {
            Moment::Day(day) => day,
            Moment::Instant(time_ns) => zone.day(time_ns),
        }
    }
}
