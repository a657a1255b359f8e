//! Amounts in JSON bodies. With a decimal point, an amount is in the unit of the asset. Without
//! one, it is in minor units.

use quorate_machine::decimal::{self, DecimalError};
use quorate_machine::id;

use crate::input::value::Value;

/// Largest integer that every JSON parser represents exactly.
const EXACT_MAX: u64 = (1 << 53) - 1;
/// Number of digits of 2^128 - 1.
const DIGITS_MAX: usize = 39;
/// Text of [`TransferAmount::Available`].
pub const AVAILABLE: &str = "available";
/// Text of [`TransferAmount::Owed`].
pub const OWED: &str = "owed";

/// An amount as the client has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SentAmount {
    Minor(u128),
    /// The last `places` of the `digits` follow the point. Trailing zeros are removed.
    Decimal {
        digits: u128,
        places: u8,
    },
}

/// The field `amount` or `max_amount` of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferAmount {
    Fixed(SentAmount),
    /// All that the debit account has available.
    Available,
    /// All that the credit account owes.
    Owed,
}

impl SentAmount {
    pub const ZERO: SentAmount = SentAmount::Minor(0);

    /// Converts the value of the field `name`, or describes why it is invalid.
    #[inline]
    pub fn parse(name: &str, value: &Value<'_>) -> Result<SentAmount, String> {
        let parsed = match value {
            Value::Uint(value) if *value <= EXACT_MAX => Ok(SentAmount::Minor((*value).into())),
            Value::Text(text) if id::is_digits(text) => match text.parse() {
                Ok(amount) if text.len() <= DIGITS_MAX => Ok(SentAmount::Minor(amount)),
                _ => Err(DecimalError::TooLarge),
            },
            Value::Text(text) => SentAmount::parse_decimal(text),
            _ => Err(DecimalError::Malformed),
        };
        parsed.map_err(|error| invalid(name, value, error))
    }

    fn parse_decimal(text: &str) -> Result<SentAmount, DecimalError> {
        let (whole, fraction) = decimal::split(text)?;
        if whole.len() > DIGITS_MAX {
            return Err(DecimalError::TooLarge);
        }
        let fraction = fraction.trim_end_matches('0');
        let places = u8::try_from(fraction.len()).map_err(|_| DecimalError::TooManyPlaces)?;
        let digits = decimal::join(whole, fraction)?;
        Ok(SentAmount::Decimal { digits, places })
    }

    pub fn is_zero(self) -> bool {
        matches!(
            self,
            SentAmount::Minor(0) | SentAmount::Decimal { digits: 0, .. }
        )
    }

    /// Returns the minor units in a ledger with this `scale`, or describes why there are none.
    pub fn minor(self, scale: u8) -> Result<u128, String> {
        let (digits, places) = match self {
            SentAmount::Minor(units) => return Ok(units),
            SentAmount::Decimal { digits, places } => (digits, places),
        };
        decimal::rescale(digits, places, scale).map_err(|error| {
            let text = decimal::format(digits, places);
            if error == DecimalError::TooLarge {
                format!("{text} is above 2^128 - 1 minor units")
            } else {
                format!("{text} has more decimal places than the ledger, which has {scale}")
            }
        })
    }
}

/// Describes the invalid `value` of the field `name`.
#[cold]
fn invalid(name: &str, value: &Value<'_>, error: DecimalError) -> String {
    const WANTED: &str = "must be a number in a string, such as \"12.50\"";
    match (value, error) {
        (_, DecimalError::TooLarge) => format!("{name:?} is above 2^128 - 1"),
        (_, DecimalError::TooManyPlaces) => format!("{name:?} {error}"),
        (Value::Uint(value), _) => {
            format!("{name:?} is above 2^53 - 1: send it as a string, \"{value}\"")
        }
        (Value::Text(text), _) if text.starts_with('-') => {
            let advice = if name == "amount" {
                ": swap the accounts instead"
            } else {
                ""
            };
            format!("{name:?} must not be negative{advice}")
        }
        (Value::Text(_) | Value::Number, _) => format!("{name:?} {WANTED}"),
        (Value::Null, _) => format!("{name:?} must not be null"),
        (other, _) => format!("{name:?} {WANTED}, not {}", other.kind()),
    }
}
