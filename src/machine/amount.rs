//! The one meaning of an amount that is written as text: it is in the unit of the asset.
//!
//! Responses print minor units as bare digits, and spreadsheets save 12.00 as `12`. A number without a point could be either,
//! so it is an amount only where both agree.

use crate::decimal::{self, DecimalError};

/// Number of digits of 2^128 - 1.
pub const DIGITS_MAX: usize = 39;

/// An amount such as `12.50`. Only the scale of a ledger shows whether it is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AmountText {
    digits: u128,
    /// Number of `digits` after the point.
    places: u8,
    doubt: Option<Doubt>,
}

/// A second meaning that a number could have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// `1250` could be in minor units.
    NoPoint,
    /// The point of `12.500` could separate thousands.
    Thousands,
}

impl AmountText {
    /// Parses digits with at most one point.
    ///
    /// # Errors
    /// If the text has another form, or is no amount at any scale.
    pub fn parse(text: &str) -> Result<AmountText, DecimalError> {
        let (whole, fraction) = decimal::split(text)?;
        if whole.len() > DIGITS_MAX {
            return Err(DecimalError::TooLarge);
        }
        let doubt = if fraction.is_empty() {
            Some(Doubt::NoPoint)
        } else {
            may_group_thousands(whole, fraction).then_some(Doubt::Thousands)
        };
        let fraction = match doubt {
            Some(Doubt::Thousands) => fraction,
            Some(Doubt::NoPoint) | None => fraction.trim_end_matches('0'),
        };
        let places = u8::try_from(fraction.len()).map_err(|_| DecimalError::TooManyPlaces)?;
        let digits = decimal::join(whole, fraction)?;
        Ok(AmountText {
            digits,
            places,
            doubt: doubt.filter(|_| digits != 0),
        })
    }

    /// Returns true for zero, which is the same in every unit.
    pub fn is_zero(self) -> bool {
        self.digits == 0
    }

    /// Returns the second meaning for which some scales refuse the number.
    pub fn doubt(self) -> Option<Doubt> {
        self.doubt
    }

    /// Returns the minor units in a ledger with this `scale`.
    ///
    /// # Errors
    /// If there are none. The text says what to write instead.
    pub fn minor(self, scale: u8) -> Result<u128, String> {
        let (digits, places) = (self.digits, self.places);
        if self.doubt == Some(Doubt::NoPoint) {
            check_whole(digits, scale)?;
        }
        decimal::rescale(digits, places, scale).map_err(|error| {
            let text = decimal::format(digits, places);
            if error == DecimalError::TooLarge {
                format!("{text} is above 2^128 - 1 minor units")
            } else if self.doubt == Some(Doubt::Thousands) && digits.is_multiple_of(10) {
                let small = decimal::format(digits / 10, places - 1);
                format!("{text} is ambiguous: write {small} or {digits}.0")
            } else {
                format!("{text} has more decimal places than the ledger, which has {scale}")
            }
        })
    }
}

/// Checks that `number`, which was written without a point, has one meaning in a ledger with this `scale`.
///
/// # Errors
/// If it has two. The text shows how to write each.
pub fn check_whole(number: u128, scale: u8) -> Result<(), String> {
    if scale == 0 || number == 0 {
        return Ok(());
    }
    let (zeros, small) = ("0".repeat(scale.into()), decimal::format(number, scale));
    Err(format!(
        "{number} has no decimal point: write {number}.{zeros}, or {small} if you mean minor units"
    ))
}

/// Returns true if a mark between the digits `whole` and `fraction` could separate thousands.
pub fn may_group_thousands(whole: &str, fraction: &str) -> bool {
    fraction.len() == 3 && (1..=3).contains(&whole.len()) && whole != "0"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minor(text: &str, scale: u8) -> Result<u128, String> {
        AmountText::parse(text).unwrap().minor(scale)
    }

    #[test]
    fn text_is_in_the_unit_of_the_asset() {
        for (text, scale, units) in [
            ("12.5", 2, 1250),
            ("12.0", 2, 1200),
            ("12.5000", 2, 1250),
            ("0.250", 2, 25),
            ("1.500", 3, 1500),
            ("12", 0, 12),
            ("12.0", 0, 12),
            ("0", 2, 0),
        ] {
            assert_eq!(minor(text, scale), Ok(units), "{text} at {scale}");
        }
    }

    #[test]
    fn a_number_with_two_meanings_is_refused_with_both() {
        let whole = "12 has no decimal point: write 12.00, or 0.12 if you mean minor units";
        assert_eq!(minor("12", 2).unwrap_err(), whole);
        let grouped = "1.500 is ambiguous: write 1.50 or 1500.0";
        assert_eq!(minor("1.500", 2).unwrap_err(), grouped);
        assert!(minor("5.000", 0).is_err() && minor("1.234", 2).is_err());
    }
}
