//! Whole numbers with a unit: durations such as `500ms`, and sizes such as `64MiB`.

use core::time::Duration;

/// The names of units with their factors, the largest first. The list is not empty.
pub type Units = &'static [(&'static str, u64)];

/// Units of a duration, in milliseconds.
pub const DURATIONS: Units = &[
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1000),
    ("ms", 1),
];

/// Units of a size, in bytes.
pub const SIZES: Units = &[
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
];

/// The reason why a text is not a number with a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnitError {
    /// The text does not begin with a digit.
    #[error("does not begin with a number")]
    NoNumber,
    /// The text after the digits is none of the units.
    #[error("has no known unit")]
    UnknownUnit,
    /// The result has more than 64 bits.
    #[error("is too large")]
    TooLarge,
}

/// Returns the leading digits of `text`, and the rest.
#[inline]
pub fn split(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

/// Parses digits that are followed by one of `units`, and multiplies the number by its factor.
#[inline]
pub fn parse(text: &str, units: Units) -> Result<u64, UnitError> {
    let (digits, unit) = split(text);
    if digits.is_empty() {
        return Err(UnitError::NoNumber);
    }
    let found = units.iter().find(|(name, _)| *name == unit);
    let (_, factor) = found.ok_or(UnitError::UnknownUnit)?;
    let number: u64 = digits.parse().map_err(|_| UnitError::TooLarge)?;
    number.checked_mul(*factor).ok_or(UnitError::TooLarge)
}

/// Parses a duration such as `500ms`, `5s`, `2m`, `1h` or `7d`.
#[inline]
pub fn parse_duration(text: &str) -> Result<Duration, UnitError> {
    parse(text, DURATIONS).map(Duration::from_millis)
}

/// Formats `number` in the largest unit that needs no fraction. Zero gets the smallest unit, and
/// so does a number that no unit divides, which is rounded down.
pub fn format(number: u64, units: Units) -> String {
    let exact = units
        .iter()
        .find(|(_, factor)| number != 0 && number.is_multiple_of(*factor));
    let (name, factor) = exact.or(units.last()).expect("there is at least one unit");
    format!("{}{name}", number / factor)
}

/// Returns `duration` in nanoseconds. The largest number stands for longer durations.
#[inline]
pub fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns `duration` in milliseconds. The largest number stands for longer durations.
#[inline]
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::UnitError::{NoNumber, TooLarge, UnknownUnit};
    use super::*;

    #[test]
    fn a_duration_is_digits_and_a_unit() {
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        for (text, seconds) in [
            ("0s", 0),
            ("05s", 5),
            ("2m", 120),
            ("1h", 3600),
            ("7d", 604_800),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)));
        }
        for (error, texts) in [
            (NoNumber, &["", "s", "-1s", "+1s"][..]),
            (UnknownUnit, &["5", "1.5s", "1 s", "5S", "1h1m"]),
            (
                TooLarge,
                &["99999999999999999999ms", "9999999999999999999s"],
            ),
        ] {
            for text in texts {
                assert_eq!(parse_duration(text), Err(error), "{text:?}");
            }
        }
    }

    #[test]
    fn a_number_gets_the_largest_unit_that_divides_it() {
        for (bytes, text) in [
            (0, "0B"),
            (1025, "1025B"),
            (3 << 19, "1536KiB"),
            (1 << 40, "1TiB"),
        ] {
            assert_eq!(format(bytes, SIZES), text);
            assert_eq!(parse(text, SIZES), Ok(bytes));
        }
        assert_eq!(format(2500, &[("m", 60_000), ("s", 1000)]), "2s");
    }

    #[test]
    fn long_durations_become_the_largest_number() {
        let second = Duration::from_secs(1);
        assert_eq!([nanos(second), millis(second)], [1_000_000_000, 1000]);
        assert_eq!([nanos(Duration::MAX), millis(Duration::MAX)], [u64::MAX; 2]);
    }
}
