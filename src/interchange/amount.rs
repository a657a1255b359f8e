//! Amounts as people and spreadsheets write them, with a decimal comma or marks for thousands.
//! This file finds their digits, and [`decimal`] converts those to minor units.

use std::borrow::Cow;
use std::fmt;

use quorate_machine::amount::{check_whole, may_group_thousands};
use quorate_machine::decimal::{self, DecimalError};
use quorate_machine::id::is_digits;
use serde::{Deserialize, Serialize};

use super::problem::Remedy;

/// The amount of a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Amount {
    /// An amount in minor units.
    Minor(u128),
    /// An amount in major units. Its conversion to minor units needs the scale of the ledger.
    Major(Decimal),
}

/// An exact decimal number, zero or greater.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Decimal {
    /// All digits, without the decimal mark.
    digits: u128,
    /// Number of digits after the decimal mark.
    places: u8,
    /// Set if the decimal mark could also be a thousands separator, as in `1.234`.
    is_ambiguous: bool,
    /// The number as it was written in the file.
    text: String,
    /// What shows that the number is in the unit of the asset.
    proof: Proof,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Proof {
    /// Its point, or an option of the reader.
    Given,
    /// The same amount in minor units, from another column.
    Twin(u128),
    /// Nothing, so it is valid only where both units agree.
    Missing,
}

/// The reason why a value is not a valid amount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wrong {
    pub(super) detail: String,
    pub(super) remedy: Option<Remedy>,
}

impl Amount {
    /// Parses an amount. If `major_units` is set, the amount is in major units, such as `12.50`. Otherwise it is in
    /// minor units.
    pub(super) fn parse(text: &str, major_units: bool) -> Result<Amount, Wrong> {
        let text = text.trim();
        let decimal = Decimal::parse(text).map_err(|why| Wrong {
            detail: format!("{text:?} {why}"),
            remedy: None,
        })?;
        if major_units {
            return match decimal.is_ambiguous && text.contains(',') {
                true => Err(decimal.ambiguous()),
                false => Ok(Amount::Major(decimal)),
            };
        }
        match (decimal.is_ambiguous, decimal.places) {
            (true, _) => Err(decimal.ambiguous()),
            (false, 0) => Ok(Amount::Minor(decimal.digits)),
            (false, _) => Err(Wrong {
                detail: format!(
                    "{text:?} is not a whole number of minor units: write 1250 for 12.50"
                ),
                remedy: Some(Remedy::MajorUnits),
            }),
        }
    }

    /// Parses an amount in major units that a program wrote without marks for thousands, so that `2,375` is a decimal number.
    pub(super) fn parse_exact(text: &str) -> Result<Amount, String> {
        let decimal = Decimal::parse(text.trim()).map_err(|why| format!("{text:?} {why}"))?;
        Ok(Amount::Major(Decimal {
            is_ambiguous: false,
            ..decimal
        }))
    }

    /// Makes a whole number an amount in major units, whose text has a point.
    pub(super) fn take_as_major(&mut self) {
        if let Amount::Minor(digits) = *self {
            let text = format!("{digits}.0");
            *self = Amount::Major(Decimal {
                digits,
                places: 0,
                is_ambiguous: false,
                text,
                proof: Proof::Given,
            });
        }
    }

    /// Says that no option has named the unit. [`Amount::minor`] then refuses a number without a point, unless the scale is 0.
    pub(super) fn demand_point(&mut self) {
        let has_point = self.has_point();
        if let Amount::Major(decimal) = self
            && !has_point
            && decimal.proof == Proof::Given
        {
            decimal.proof = Proof::Missing;
        }
    }

    /// Returns true if the amount needs an option or another column to name its unit, unless the scale is 0.
    pub fn lacks_point(&self) -> bool {
        matches!(self, Amount::Major(decimal) if decimal.proof == Proof::Missing)
    }

    /// Says that the row has this amount in `minor` units too. [`Amount::minor`] then checks that both agree.
    pub(super) fn set_twin(&mut self, minor: u128) {
        if let Amount::Major(decimal) = self {
            decimal.proof = Proof::Twin(minor);
        }
    }

    /// Returns true if only the form of the number can show its unit.
    pub(super) fn stands_alone(&self) -> bool {
        matches!(self, Amount::Major(decimal) if !matches!(decimal.proof, Proof::Twin(_)))
    }

    /// Returns true if the decimal mark of the amount is a point.
    pub(super) fn has_point(&self) -> bool {
        let Amount::Major(Decimal { text, places, .. }) = self else {
            return false;
        };
        *places > 0 && text.rfind('.') > text.rfind(',')
    }

    /// Returns true for an amount such as `1250.0`, which is how programs print a whole float.
    pub(super) fn is_whole_float(&self) -> bool {
        matches!(self, Amount::Major(decimal) if decimal.text.ends_with(".0"))
    }

    /// Returns true for 0, which is the same in both units.
    pub fn is_zero(&self) -> bool {
        matches!(
            self,
            Amount::Minor(0) | Amount::Major(Decimal { digits: 0, .. })
        )
    }

    /// Returns the number of decimal places without trailing zeros.
    pub fn needed_places(&self) -> u8 {
        let Amount::Major(decimal) = self else {
            return 0;
        };
        let (mut digits, mut places) = (decimal.digits, decimal.places);
        while places > 0 && digits.is_multiple_of(10) {
            (digits, places) = (digits / 10, places - 1);
        }
        places
    }

    /// Rounds the amount to at most `scale` decimal places. A half goes to the even neighbour, as in hledger and beancount.
    pub fn round(&mut self, scale: u8) {
        if let Amount::Major(decimal) = self
            && decimal.places > scale
        {
            let unit = 10u128.checked_pow((decimal.places - scale).into());
            decimal.digits = unit.map_or(0, |unit| {
                let (whole, rest) = (decimal.digits / unit, decimal.digits % unit);
                whole + u128::from(rest > unit / 2 || rest == unit / 2 && whole % 2 == 1)
            });
            decimal.places = scale;
        }
    }

    /// Returns the number of decimal places in the file.
    pub fn places(&self) -> u8 {
        match self {
            Amount::Minor(_) => 0,
            Amount::Major(decimal) => decimal.places,
        }
    }

    /// Converts the amount to minor units of a ledger with `scale` decimal places.
    ///
    /// # Errors
    /// If the amount has more decimal places than the ledger, or is too large.
    pub fn minor(&self, scale: u8) -> Result<u128, String> {
        match self {
            Amount::Minor(units) => Ok(*units),
            Amount::Major(decimal) => decimal.minor(scale),
        }
    }
}

impl Default for Amount {
    fn default() -> Amount {
        Amount::Minor(0)
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Amount::Minor(units) => units.fmt(f),
            Amount::Major(decimal) => f.write_str(&decimal.text),
        }
    }
}

impl Decimal {
    fn parse(text: &str) -> Result<Decimal, Cow<'static, str>> {
        if text.is_empty() {
            return Err("is no amount".into());
        }
        let (before, number, after) = around_number(text);
        if before.contains(['-', '(', '\u{2212}']) || after.contains(['-', '\u{2212}']) {
            return Err("is negative. Exchange the accounts instead".into());
        }
        let unsigned = text.strip_prefix('+').unwrap_or(text);
        if is_exponential(unsigned) {
            return Err(
                "was shortened by a spreadsheet. Format the column as a number without an exponent"
                    .into(),
            );
        }
        let Some((whole, fraction, is_ambiguous)) = split(unsigned) else {
            // The ledger determines the asset, so a currency sign could contradict it.
            return Err(match split(number) {
                Some(_) if is_currency(before) && is_currency(after) => {
                    let extra = [before.trim(), after.trim()].concat();
                    format!("contains {extra:?}. Write only the number {number}").into()
                }
                None if number.contains(is_mark) && is_digits(&number.replace(is_mark, "")) => {
                    "has digits in unknown groups. Write it without marks for thousands".into()
                }
                _ => "is not a number".into(),
            });
        };
        Ok(Decimal {
            digits: decimal::join(&whole, fraction).map_err(|_| "is above 2^128 - 1")?,
            places: u8::try_from(fraction.len()).map_err(|_| "has too many decimal places")?,
            is_ambiguous,
            text: text.to_owned(),
            proof: Proof::Given,
        })
    }

    fn minor(&self, scale: u8) -> Result<u128, String> {
        let text = &self.text;
        match self.proof {
            Proof::Missing if self.places == 0 => check_whole(self.digits, scale)?,
            Proof::Missing if self.digits > 0 => {
                let pointed = decimal::format(self.digits, self.places);
                return Err(format!("{text:?} has no decimal point: write {pointed}"));
            }
            Proof::Missing | Proof::Given | Proof::Twin(_) => {}
        }
        let units = self.rescaled(scale)?;
        match self.proof {
            Proof::Twin(twin) if twin != units => Err(format!(
                "decimal_amount is {text}, but amount has {twin} minor units: keep only one of the two columns"
            )),
            _ => Ok(units),
        }
    }

    fn rescaled(&self, scale: u8) -> Result<u128, String> {
        let text = &self.text;
        let (mut digits, mut places) = (self.digits, self.places);
        // Trailing zeros are removed until the number has at most `scale` decimal places, so 12.5000 becomes 12.50 at
        // scale 2. An ambiguous number is left unchanged, because 12.500 may mean 12500.
        while places > scale && digits.is_multiple_of(10) && !self.is_ambiguous {
            (digits, places) = (digits / 10, places - 1);
        }
        decimal::rescale(digits, places, scale).map_err(|error| {
            if error == DecimalError::TooLarge {
                return format!("{text:?} is above 2^128 - 1 minor units");
            }
            let have = self.places;
            let wrong = format!("{text:?} has {have} decimal places, the ledger has {scale}");
            if self.is_ambiguous {
                format!(
                    "{wrong}. If the mark separates thousands, write {}.00",
                    self.digits
                )
            } else {
                wrong
            }
        })
    }

    fn ambiguous(&self) -> Wrong {
        let text = &self.text;
        let grouped: String = text.chars().filter(char::is_ascii_digit).collect();
        Wrong {
            detail: format!(
                "{text:?} may be {grouped} or a decimal number. Write it without a mark for thousands, such as {grouped}.00"
            ),
            remedy: None,
        }
    }
}

/// Divides `text` into the text before its first digit or mark, the number, and the text after its last digit or mark.
fn around_number(text: &str) -> (&str, &str, &str) {
    let is_outside = |c: char| !matches!(c, '0'..='9' | '.' | ',');
    let tail = text.trim_start_matches(is_outside);
    let number = tail.trim_end_matches(is_outside);
    let (before, rest) = text.split_at(text.len() - tail.len());
    (before, number, &rest[number.len()..])
}

/// Returns true for numbers with an exponent, such as `1.25E+03`. Spreadsheets shorten large numbers to this form,
/// which can lose digits.
fn is_exponential(text: &str) -> bool {
    let parts = text.split_once(['e', 'E']);
    parts.is_some_and(|(number, exponent)| {
        let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        split(number).is_some() && is_digits(exponent)
    })
}

/// Returns the digits before the decimal mark, the digits after it, and true if the mark could also be a thousands
/// separator.
///
/// If the text has both points and commas, the last of these marks is the decimal mark. A mark that occurs more than
/// once is a thousands separator.
fn split(text: &str) -> Option<(String, &str, bool)> {
    let points = text.matches('.').count();
    let commas = text.matches(',').count();
    let decimal = match (points, commas) {
        (0, 0) => None,
        (1, 0) => Some('.'),
        (0, 1) => Some(','),
        (1, _) if text.rfind('.') > text.rfind(',') => Some('.'),
        (_, 1) if text.rfind(',') > text.rfind('.') => Some(','),
        (0, _) | (_, 0) => None,
        _ => return None,
    };
    let (whole, fraction) = match decimal {
        None => (text, ""),
        Some(mark) => match text.split_once(mark)? {
            ("", "") => return None,
            // Some programs write .50 for 0.50, or 12. for 12.0.
            ("", fraction) => ("0", fraction),
            (whole, "") => (whole, "0"),
            parts => parts,
        },
    };
    if decimal.is_some() && !is_digits(fraction) {
        return None;
    }
    let is_single = points + commas == 1;
    let may_group = may_group_thousands(whole, fraction);
    Some((ungrouped(whole)?, fraction, is_single && may_group))
}

/// Returns true if `text` is empty or could be a currency, such as `$` or `EUR`.
fn is_currency(text: &str) -> bool {
    let text = text.trim();
    let is_part = |c: char| c == '$' || c.is_alphabetic() || !c.is_ascii();
    text.chars().count() <= 3 && text.chars().all(is_part)
}

/// Returns true for characters that separate thousands.
fn is_mark(c: char) -> bool {
    matches!(
        c,
        '.' | ',' | ' ' | '\'' | '\u{a0}' | '\u{2009}' | '\u{202f}' | '\u{2019}'
    )
}

/// Removes the thousands separators from `text`. Returns `None` if the text is not a whole number with valid groups. Each
/// group has three digits. In India, only the last one has three, and the others have two, as in `12,34,567`.
fn ungrouped(text: &str) -> Option<String> {
    let mut groups = text.split(is_mark);
    let first = groups.next()?;
    let groups: Vec<&str> = groups.collect();
    let is_grouped = match groups.split_last() {
        None => true,
        Some((last, others)) => {
            let have = |len| others.iter().all(|group| group.len() == len);
            let is_indian =
                first.len() <= 2 && have(2) && !text.contains(|c: char| is_mark(c) && c != ',');
            last.len() == 3 && (first.len() <= 3 && have(3) || is_indian)
        }
    };
    let is_good = is_digits(first) && groups.iter().all(|group| is_digits(group));
    (is_grouped && is_good).then(|| format!("{first}{}", groups.concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_amounts_become_minor_units_without_rounding() {
        let minor = |text: &str, scale| match Amount::parse(text, true) {
            Ok(amount) => amount.minor(scale),
            Err(wrong) => Err(wrong.detail),
        };
        for (text, scale, units) in [
            ("12.50", 2, 1250),
            ("12,50", 2, 1250),
            ("12.5", 2, 1250),
            (".5", 2, 50),
            ("12", 2, 1200),
            ("12.5000", 2, 1250),
            ("1,234.50", 2, 123_450),
            ("1.234,50", 2, 123_450),
            ("1 234\u{a0}567,5", 2, 123_456_750),
            ("1,234,567", 0, 1_234_567),
            ("0.500", 3, 500),
            ("1.234", 3, 1234),
            ("12.", 2, 1200),
            ("1,23,456.00", 2, 12_345_600),
            ("12,34,567", 0, 1_234_567),
            ("340282366920938463463374607431768211455", 0, u128::MAX),
        ] {
            assert_eq!(minor(text, scale), Ok(units), "{text} at {scale}");
        }
        for (text, scale) in [
            ("12.505", 2),
            ("1.234", 2),
            ("1,234", 3),
            ("12.5", 0),
            ("1,23,4", 2),
            ("1.2.3,4.5", 2),
            (".", 2),
            ("1.23.456", 0),
            ("123,45,678", 0),
            ("$12.50", 2),
            ("1.000,00 \u{20ac}", 2),
            ("340282366920938463463374607431768211455", 1),
            ("340282366920938463463374607431768211456", 0),
        ] {
            assert!(minor(text, scale).is_err(), "{text} at {scale}");
        }
        let refused = minor("1.234", 2).unwrap_err();
        assert!(refused.ends_with("thousands, write 1234.00"), "{refused}");
    }
}
