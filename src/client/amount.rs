//! The amounts of requests. Each constructor names its unit, so a number cannot be misread.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use quorate_machine::decimal;
use serde::{Serialize, Serializer};

use super::answer::Error;

/// An exact amount of money, zero or greater. `"12.50".parse()` creates one.
///
/// A node refuses an amount that is finer than the minor unit of its ledger, and never rounds it.
#[derive(Clone, Debug)]
pub struct Amount(Spelling);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Spelling {
    /// A number with a point.
    Text(String),
    MinorUnits(u128),
}

impl Amount {
    /// Creates an amount in the unit of the asset from a decimal type: 12 is twelve dollars.
    ///
    /// # Errors
    /// If `number` is displayed with anything but digits and one decimal point between them.
    pub fn decimal(number: &impl Display) -> Result<Amount, Error> {
        let text = number.to_string();
        let (whole, fraction) = digits(&text)?;
        // A node refuses `12` and `12.500` as text, but a number has only one meaning.
        let fraction = match fraction.trim_end_matches('0') {
            "" => "0",
            needed => needed,
        };
        Ok(Amount(Spelling::Text(format!("{whole}.{fraction}"))))
    }

    /// Creates an amount in minor units: 1250 is 12.50 in a ledger with scale 2.
    pub fn minor_units(count: u128) -> Amount {
        Amount(Spelling::MinorUnits(count))
    }

    /// Returns an object that has the amount as the field `name` of a request, or under that name with `_minor`.
    #[doc(hidden)]
    pub fn field(&self, name: &str) -> impl Serialize + use<> {
        BTreeMap::from([self.name_and_value(name)])
    }

    fn name_and_value(&self, name: &str) -> (String, String) {
        match &self.0 {
            Spelling::Text(text) => (name.to_owned(), text.clone()),
            Spelling::MinorUnits(count) => (format!("{name}{MINOR}"), count.to_string()),
        }
    }
}

/// The end of the name of a field in minor units.
pub(super) const MINOR: &str = "_minor";

fn digits(text: &str) -> Result<(&str, &str), Error> {
    decimal::split(text)
        .map_err(|_| Error::Invalid(format!("{text:?} is not an amount such as 12.50")))
}

/// The text needs a decimal point, because a whole number could be in either unit.
impl FromStr for Amount {
    type Err = Error;

    fn from_str(text: &str) -> Result<Amount, Error> {
        if digits(text)?.1.is_empty() {
            return Err(Error::Invalid(format!(
                "the amount {text} has no decimal point: write {text}.0, or use Amount::minor_units"
            )));
        }
        Ok(Amount(Spelling::Text(text.to_owned())))
    }
}

/// Writes the flattened field `amount`.
pub(super) fn as_amount<S: Serializer>(amount: &Option<Amount>, to: S) -> Result<S::Ok, S::Error> {
    amount
        .as_ref()
        .map(|amount| amount.field("amount"))
        .serialize(to)
}

/// Writes the flattened field `credit_limit`.
pub(super) fn as_credit_limit<S: Serializer>(
    limit: &Option<Amount>,
    to: S,
) -> Result<S::Ok, S::Error> {
    limit
        .as_ref()
        .map(|limit| limit.field("credit_limit"))
        .serialize(to)
}

/// An amount with a sign, by which an adjustment changes a hold.
#[derive(Clone, Debug)]
pub(super) enum SignedAmount {
    Plus(Amount),
    Minus(Amount),
}

/// Writes the flattened field `change`.
impl Serialize for SignedAmount {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (SignedAmount::Plus(size) | SignedAmount::Minus(size)) = self;
        let (name, mut value) = size.name_and_value("change");
        if matches!(self, SignedAmount::Minus(_)) {
            value.insert(0, '-');
        }
        to.collect_map([(name, value)])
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
    /// The available money of the debit account plus its credit limit.
    Spendable,
    /// The spendable money, but at most this amount.
    SpendableUpTo(Amount),
    /// The spendable money, but at most what is owed.
    SpendableUpToOwed,
}

impl From<Amount> for Quantity {
    fn from(amount: Amount) -> Quantity {
        Quantity::Exact(amount)
    }
}

/// Writes the fields `amount` and `max_amount` of a request.
impl Serialize for Quantity {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let word = |word: &str| Amount(Spelling::Text(word.to_owned()));
        let (amount, max) = match self {
            Quantity::Exact(amount) => return amount.field("amount").serialize(to),
            Quantity::Available => ("available", None),
            Quantity::AvailableUpTo(max) => ("available", Some(max.clone())),
            Quantity::Owed => ("owed", None),
            Quantity::OwedUpTo(max) => ("owed", Some(max.clone())),
            Quantity::AvailableUpToOwed => ("available", Some(word("owed"))),
            Quantity::Spendable => ("spendable", None),
            Quantity::SpendableUpTo(max) => ("spendable", Some(max.clone())),
            Quantity::SpendableUpToOwed => ("spendable", Some(word("owed"))),
        };
        #[derive(Serialize)]
        struct Sweep<M> {
            amount: &'static str,
            #[serde(flatten)]
            max: Option<M>,
        }
        let max = max.map(|max| max.field("max_amount"));
        Sweep { amount, max }.serialize(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_number_needs_the_name_of_its_unit() {
        let sent = |amount: Amount| serde_json::to_string(&Quantity::from(amount)).unwrap();
        assert_eq!(sent(Amount::decimal(&12).unwrap()), r#"{"amount":"12.0"}"#);
        assert_eq!(
            sent(Amount::decimal(&"1.500").unwrap()),
            r#"{"amount":"1.5"}"#
        );
        assert_eq!(sent(Amount::minor_units(12)), r#"{"amount_minor":"12"}"#);
        assert_eq!(sent("12.50".parse().unwrap()), r#"{"amount":"12.50"}"#);
        for bad in ["12", "", "-1.0", "1e3", "12,50", "available"] {
            assert!(bad.parse::<Amount>().is_err(), "{bad}");
        }
    }
}
