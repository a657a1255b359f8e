//! The value of an option that is an [amount in the unit of the asset](quorate_machine::amount).

use std::str::FromStr;

use quorate_client::Amount;
use quorate_machine::amount::{AmountText, Doubt};
use quorate_machine::decimal;

use super::output::{Failure, Result};
use super::unit::Unit;

/// An amount as the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Number {
    text: String,
    value: AmountText,
}

impl FromStr for Number {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Number, Self::Err> {
        let value = AmountText::parse(text)
            .map_err(|_| "the amount must be a number with a decimal point, such as 12.50")?;
        let text = text.to_owned();
        Ok(Number { text, value })
    }
}

impl Number {
    /// Returns the amount for a request that the node converts. Only a number with a second meaning awaits its `unit`.
    pub async fn to_amount(
        &self,
        unit: impl Future<Output = Result<Option<Unit>>>,
    ) -> Result<Amount> {
        let unit = match self.value.doubt() {
            Some(_) => unit.await?,
            None => None,
        };
        self.to_amount_in(unit.as_ref())
    }

    /// Does the same with a `unit` that is at hand. The command rules out a second meaning itself, because a node of 0.1.7 would
    /// choose one.
    pub fn to_amount_in(&self, unit: Option<&Unit>) -> Result<Amount> {
        let text = &self.text;
        match (self.value.doubt(), unit) {
            (Some(_), Some(unit)) => {
                let minor = self.value.minor(unit.scale).map_err(Failure::usage)?;
                Ok(Amount::decimal(&decimal::format(minor, unit.scale))?)
            }
            (Some(Doubt::NoPoint), None) => Err(Failure::usage(format!(
                "{text} has no decimal point, and its ledger is not known: write {text}.0"
            ))),
            (Some(Doubt::Thousands), None) if text.ends_with('0') => Err(Failure::usage(format!(
                "{text} is ambiguous: write {} or {}.0",
                &text[..text.len() - 1],
                text.replace('.', "")
            ))),
            (Some(Doubt::Thousands) | None, _) => {
                Ok(text.parse().or_else(|_| Amount::decimal(text))?)
            }
        }
    }
}

/// An amount with an optional sign.
#[derive(Clone, Debug)]
pub struct SignedNumber {
    pub is_negative: bool,
    pub size: Number,
}

impl FromStr for SignedNumber {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<SignedNumber, Self::Err> {
        let size = text.strip_prefix(['+', '-']).unwrap_or(text).parse();
        Ok(SignedNumber {
            is_negative: text.starts_with('-'),
            size: size.map_err(
                |_| "the change must be a number with a decimal point, such as 12.50 or -12.50",
            )?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_with_a_second_meaning_does_not_reach_the_node() {
        let is_sent = |text: &str, scale: Option<u8>| {
            let asset = "X".to_owned();
            let unit = scale.map(|scale| Unit { scale, asset });
            let number: Number = text.parse().unwrap();
            number.to_amount_in(unit.as_ref()).is_ok()
        };
        for scale in [None, Some(2)] {
            for text in ["5.000", "12.500", "12"] {
                assert!(!is_sent(text, scale), "{text}");
            }
            for text in ["5.00", "0.250", "0"] {
                assert!(is_sent(text, scale), "{text}");
            }
        }
        assert!(is_sent("12", Some(0)) && is_sent("12.500", Some(3)) && is_sent("5.125", None));
    }

    #[test]
    fn an_amount_has_only_digits_and_a_point() {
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
