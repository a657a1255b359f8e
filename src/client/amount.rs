//! The amounts of requests. Each constructor names its unit, so a number cannot be misread.

use std::fmt::Display;
use std::str::FromStr;

use quorate_machine::decimal;
use serde::Serialize;
use serde::ser::{SerializeMap as _, Serializer};

use super::answer::Error;

/// An exact amount of money, zero or greater. `"12.50".parse()` creates one.
///
/// A node refuses an amount that is finer than the minor unit of its ledger, and never rounds it.
#[derive(Clone, Debug, Serialize)]
pub struct Amount(String);

impl Amount {
    /// Creates an amount in the unit of the asset from a decimal type: 12 is twelve dollars.
    ///
    /// # Errors
    /// If `number` is displayed with anything but digits and one decimal point between them.
    pub fn decimal(number: &impl Display) -> Result<Amount, Error> {
        let mut text = number.to_string();
        if decimal::split(&text).is_err() {
            let why = format!("{text:?} is not an amount such as 12.50");
            return Err(Error::Invalid(why));
        }
        // A node reads a number without a point as minor units.
        if !text.contains('.') {
            text.push_str(".0");
        }
        Ok(Amount(text))
    }

    /// Creates an amount in minor units: 1250 is 12.50 in a ledger with scale 2.
    pub fn minor_units(count: u128) -> Amount {
        Amount(count.to_string())
    }
}

/// The text needs a decimal point, because a whole number could be in either unit.
impl FromStr for Amount {
    type Err = Error;

    fn from_str(text: &str) -> Result<Amount, Error> {
        let amount = Amount::decimal(&text)?;
        if !text.contains('.') {
            return Err(Error::Invalid(format!(
                "the amount {text} has no decimal point: write {text}.0, or use Amount::minor_units"
            )));
        }
        Ok(amount)
    }
}

/// The money that a transfer moves, or that a hold reserves.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Quantity {
    /// Exactly this amount.
    Exact(Amount),
    /// All money of the debit account that is not held. Its credit limit does not count.
    Available,
    /// The available money, but at most this amount.
    AvailableUpTo(Amount),
    /// All that the credit account owes: its debits, less its credits and the money that is held for it.
    Owed,
    /// The debt of the credit account, but at most this amount.
    OwedUpTo(Amount),
    /// The available money, but at most what is owed.
    AvailableUpToOwed,
}

impl From<Amount> for Quantity {
    fn from(amount: Amount) -> Quantity {
        Quantity::Exact(amount)
    }
}

/// Writes the fields `amount` and `max_amount` of a request.
impl Serialize for Quantity {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = to.serialize_map(None)?;
        match self {
            Quantity::Exact(amount) => fields.serialize_entry("amount", amount)?,
            Quantity::Available => fields.serialize_entry("amount", "available")?,
            Quantity::AvailableUpTo(max) => {
                fields.serialize_entry("amount", "available")?;
                fields.serialize_entry("max_amount", max)?;
            }
            Quantity::Owed => fields.serialize_entry("amount", "owed")?,
            Quantity::OwedUpTo(max) => {
                fields.serialize_entry("amount", "owed")?;
                fields.serialize_entry("max_amount", max)?;
            }
            Quantity::AvailableUpToOwed => {
                fields.serialize_entry("amount", "available")?;
                fields.serialize_entry("max_amount", "owed")?;
            }
        }
        fields.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_number_needs_the_name_of_its_unit() {
        assert_eq!(Amount::decimal(&12).unwrap().0, "12.0");
        assert_eq!(Amount::minor_units(12).0, "12");
        assert_eq!("12.50".parse::<Amount>().unwrap().0, "12.50");
        for bad in ["12", "", "-1.0", "1e3", "12,50", "available"] {
            assert!(bad.parse::<Amount>().is_err(), "{bad}");
        }
    }
}
