//! Converts amounts between minor units and decimal numbers: at scale 2, 1250 is `12.50`.
//!
//! The text form has digits and at most one point, with digits on both sides of it.

use crate::id::is_digits;

/// The reason why a text is not an amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecimalError {
    /// The text does not have the form `12` or `12.50`.
    #[error("is not a number")]
    Malformed,
    /// The number has more decimal places than the scale.
    #[error("has too many decimal places")]
    TooManyPlaces,
    /// The number of minor units does not fit into its type.
    #[error("is too large")]
    TooLarge,
}

/// Returns the digits before the point and those after it.
pub fn split(text: &str) -> Result<(&str, &str), DecimalError> {
    match text.split_once('.') {
        Some((whole, fraction)) if is_digits(whole) && is_digits(fraction) => Ok((whole, fraction)),
        None if is_digits(text) => Ok((text, "")),
        _ => Err(DecimalError::Malformed),
    }
}

/// Returns the number of decimal places. For the output of [`format()`], this is the scale.
pub fn places(text: &str) -> usize {
    text.split_once('.')
        .map_or(0, |(_, fraction)| fraction.len())
}

/// Converts a decimal number to minor units. Trailing zeros count as decimal places, because
/// `12.500` is twelve and a half thousand in many countries.
pub fn parse(text: &str, scale: u8) -> Result<u128, DecimalError> {
    let (whole, fraction) = split(text)?;
    match u8::try_from(fraction.len()) {
        Ok(places) if places <= scale => rescale(join(whole, fraction)?, places, scale),
        _ => Err(DecimalError::TooManyPlaces),
    }
}

/// Returns the number that consists of the digits before and after a decimal mark.
pub fn join(whole: &str, fraction: &str) -> Result<u128, DecimalError> {
    let mut digits = whole.bytes().chain(fraction.bytes());
    if whole.len() + fraction.len() == 0 || !digits.clone().all(|byte| byte.is_ascii_digit()) {
        return Err(DecimalError::Malformed);
    }
    let append = |number: u128, byte: u8| number.checked_mul(10)?.checked_add((byte - b'0').into());
    digits.try_fold(0, append).ok_or(DecimalError::TooLarge)
}

/// Converts `digits`, of which the last `places` are decimal places, to minor units.
pub fn rescale(digits: u128, places: u8, scale: u8) -> Result<u128, DecimalError> {
    let missing = scale
        .checked_sub(places)
        .ok_or(DecimalError::TooManyPlaces)?;
    10u128
        .checked_pow(missing.into())
        .and_then(|factor| digits.checked_mul(factor))
        .ok_or(DecimalError::TooLarge)
}

/// Formats minor units as a decimal number with `scale` decimal places.
pub fn format(minor: u128, scale: u8) -> String {
    let scale = usize::from(scale);
    let mut text = format!("{minor:0>width$}", width = scale + 1);
    if scale > 0 {
        text.insert(text.len() - scale, '.');
    }
    text
}

/// Does the same as [`format()`] for an amount that may be negative.
pub fn format_signed(minor: i128, scale: u8) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    format!("{sign}{}", format(minor.unsigned_abs(), scale))
}

#[cfg(test)]
mod tests {
    use super::DecimalError::{Malformed, TooLarge, TooManyPlaces};
    use super::*;

    #[test]
    fn an_amount_is_parsed_as_it_is_formatted() {
        for (minor, scale, text) in [
            (1250, 2, "12.50"),
            (5, 2, "0.05"),
            (0, 2, "0.00"),
            (7, 0, "7"),
            (u128::MAX, 38, "3.40282366920938463463374607431768211455"),
        ] {
            assert_eq!(format(minor, scale), text);
            assert_eq!(parse(text, scale), Ok(minor));
            assert_eq!(places(text), usize::from(scale));
        }
    }

    #[test]
    fn missing_places_are_zeros_and_further_places_are_refused() {
        assert_eq!(parse("12", 2), Ok(1200));
        assert_eq!(parse("012.5", 2), Ok(1250));
        assert_eq!(parse("12.500", 2), Err(TooManyPlaces));
        assert_eq!(
            parse(&format!("1.{}", "1".repeat(300)), 2),
            Err(TooManyPlaces)
        );
        assert_eq!(rescale(1, 3, 2), Err(TooManyPlaces));
    }

    #[test]
    fn other_forms_and_large_numbers_are_refused() {
        for text in ["", ".", "1.", ".5", "+1", "-1", "1,5", "1.2.3", " 1", "1e3"] {
            assert_eq!(parse(text, 2), Err(Malformed), "{text:?}");
        }
        assert_eq!(join("+1", "0"), Err(Malformed));
        assert_eq!(parse(&u128::MAX.to_string(), 1), Err(TooLarge));
        assert_eq!(parse(&"9".repeat(39), 0), Err(TooLarge));
    }

    #[test]
    fn a_signed_amount_has_the_range_of_its_type() {
        assert_eq!(format_signed(-5, 2), "-0.05");
        assert_eq!(format_signed(i128::MIN, 0), i128::MIN.to_string());
        assert_eq!(format_signed(i128::MAX, 0), i128::MAX.to_string());
    }
}
