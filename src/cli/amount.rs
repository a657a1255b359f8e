//! The rule for amounts: a number with a decimal point is in the unit of the asset. A whole number
//! is in minor units, and causes a warning.

use std::str::FromStr;

use quorate_client::Amount;
use quorate_machine::decimal;

use super::output::{Failure, Result, note};
use super::unit::Unit;

/// An amount as the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Number {
    /// A number without a decimal point.
    Whole(u128),
    /// A number such as `12.50`.
    Decimal(String),
}

impl FromStr for Number {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Number, Self::Err> {
        let parsed = if text.contains('.') {
            let is_valid = decimal::split(text).is_ok();
            is_valid.then(|| Number::Decimal(text.to_owned()))
        } else {
            text.parse().ok().map(Number::Whole)
        };
        parsed.ok_or("the amount must be a number with a decimal point, such as 12.50")
    }
}

impl Number {
    /// Returns true if the point may separate thousands, as in `12.500`. The node drops trailing
    /// zeros, and so would accept such a number in a ledger with fewer places.
    pub fn is_ambiguous(&self) -> bool {
        matches!(self, Number::Decimal(text) if decimal::places(text) == 3 && text.ends_with('0') && !text.starts_with('0'))
    }

    /// Returns the amount for a request that the node converts. Only an ambiguous number awaits its `unit`.
    pub async fn to_amount(
        &self,
        unit: impl Future<Output = Result<Option<Unit>>>,
    ) -> Result<Amount> {
        let unit = if self.is_ambiguous() {
            unit.await?
        } else {
            None
        };
        self.to_amount_in(unit.as_ref())
    }

    /// Does the same with a `unit` that is at hand. An ambiguous number is refused unless that has all its places.
    pub fn to_amount_in(&self, unit: Option<&Unit>) -> Result<Amount> {
        match self {
            Number::Whole(minor) => Ok(Amount::minor_units(*minor)),
            Number::Decimal(text)
                if self.is_ambiguous() && unit.is_none_or(|unit| unit.scale < 3) =>
            {
                let (small, large) = (&text[..text.len() - 1], text.replace('.', ""));
                Err(Failure::usage(format!(
                    "{text} is ambiguous: write {small} or {large}.0"
                )))
            }
            Number::Decimal(text) => Ok(text.parse()?),
        }
    }

    /// Returns true if the user may have meant another amount in `unit`, which can be unknown.
    pub fn misleads(&self, unit: Option<&Unit>) -> bool {
        matches!(self, Number::Whole(1..)) && unit.is_none_or(|unit| unit.scale > 0)
    }

    /// Shows how a number was read, if it [misleads](Number::misleads). `place` is its option or field.
    pub fn warn(&self, place: &str, unit: Option<&Unit>) {
        if let Number::Whole(minor) = *self
            && self.misleads(unit)
        {
            let reading = match unit {
                Some(unit) => format!(
                    "minor units: {}. Write {} for this amount, or {minor}.0 for {minor} {}",
                    unit.text(minor),
                    unit.number(minor),
                    unit.asset
                ),
                None => "minor units, such as cents, because it has no decimal point".to_owned(),
            };
            note(&format!("warning: {place} {minor} was read as {reading}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_that_may_separate_thousands_does_not_reach_the_node() {
        let is_sent = |text: &str| Number::Decimal(text.to_owned()).to_amount_in(None).is_ok();
        assert!(!is_sent("5.000") && !is_sent("12.500"));
        assert!(is_sent("5.00") && is_sent("0.250") && is_sent("5.125"));
    }

    #[test]
    fn an_amount_is_a_decimal_number_or_a_whole_number_of_minor_units() {
        assert_eq!("1250".parse(), Ok(Number::Whole(1250)));
        assert_eq!("12.50".parse(), Ok(Number::Decimal("12.50".to_owned())));
        for bad in [
            "-5",
            "",
            "1e3",
            ".5",
            "5.",
            "1.000.000",
            "12,50",
            "340282366920938463463374607431768211456",
        ] {
            assert!(bad.parse::<Number>().is_err(), "{bad}");
        }
    }
}
