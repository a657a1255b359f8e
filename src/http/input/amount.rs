//! Amounts in JSON bodies: [text in the unit of the asset](quorate_machine::amount), or minor units in a field that names them.

use quorate_client::api::schema;
use quorate_machine::amount::{AmountText, DIGITS_MAX, Doubt};
use quorate_machine::decimal::{self, DecimalError};
use quorate_machine::id;

use crate::input::fields::Fields;
use crate::input::value::Value;

/// Text of [`TransferAmount::Available`].
const AVAILABLE: &str = "available";
/// Text of [`TransferAmount::Spendable`].
const SPENDABLE: &str = "spendable";
/// Text of [`TransferAmount::Owed`].
const OWED: &str = "owed";

/// The fields for the amount of a transfer. A printed transfer can have one of them beside [`PRINTED_FIELD`].
const AMOUNT_FIELDS: [&str; 2] = ["amount", "amount_minor"];
const PRINTED_FIELD: &str = "decimal_amount";

const ABOUT_MINOR: &str =
    "The same in minor units, such as `1250` for 12.50. It replaces the field without `_minor`.";

/// An amount as the client has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SentAmount {
    Minor(u128),
    Text(AmountText),
    /// The fields `decimal_amount` and `amount` of a printed transfer, which must agree.
    Printed {
        text: AmountText,
        minor: u128,
    },
}

/// The field `amount` or `max_amount` of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferAmount {
    Fixed(SentAmount),
    /// All that the debit account has available.
    Available,
    /// The same, and its credit limit.
    Spendable,
    /// All that the credit account owes.
    Owed,
}

/// The field `change` of an adjustment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentDifference {
    /// Zero is never negative.
    pub is_negative: bool,
    pub size: SentAmount,
}

/// No amount takes `null` for absent. A program whose amount is null by mistake must not move all that is left, nor lift a limit.
impl<'a> Fields<'_, 'a> {
    /// Takes an optional amount. Zero is accepted here, but the ledger may refuse it later.
    pub fn amount(&mut self, name: &str) -> Option<SentAmount> {
        let text = self.take_any(name, false, || schema::amount(&[]).into());
        self.fixed_amount(name, text)
    }

    /// Takes an optional amount that can also be `available`, `spendable` or `owed`.
    #[inline]
    pub fn transfer_amount(&mut self, name: &str) -> Option<TransferAmount> {
        let schema = || schema::amount(&[AVAILABLE, SPENDABLE, OWED]).into();
        let is_alone = |fields: &Self| !fields.has(minor_field(name));
        match self.take_any(name, false, schema) {
            Some(Value::Text(text)) if text == AVAILABLE && is_alone(self) => {
                Some(TransferAmount::Available)
            }
            Some(Value::Text(text)) if text == SPENDABLE && is_alone(self) => {
                Some(TransferAmount::Spendable)
            }
            Some(Value::Text(text)) if text == OWED && is_alone(self) => Some(TransferAmount::Owed),
            text => self.fixed_amount(name, text).map(TransferAmount::Fixed),
        }
    }

    /// Takes an optional amount that can have a sign.
    pub fn difference(&mut self, name: &str) -> Option<SentDifference> {
        let text = self.take_any(name, false, || schema::difference().into());
        let minor = self
            .about(ABOUT_MINOR)
            .take_any(minor_field(name), false, || {
                schema::signed_minor_units().into()
            });
        let mut is_negative = false;
        let [text, minor] = [text, minor].map(|value| match value {
            // A second sign stays, and makes the amount invalid.
            Some(Value::Text(text)) if text.starts_with(['-', '+']) => {
                is_negative = text.starts_with('-');
                Some(Value::Text(text[1..].to_owned().into()))
            }
            other => other,
        });
        let size = self.one_form(name, text, minor)?;
        Some(SentDifference {
            is_negative: is_negative && !size.is_zero(),
            size,
        })
    }

    /// Takes the field `decimal_amount`, with the `amount` that a printed transfer has beside it.
    pub fn printed_amount(&mut self) -> Option<SentAmount> {
        let value = self.take_any(PRINTED_FIELD, false, || schema::amount(&[]).into())?;
        let text = self.checked(PRINTED_FIELD, parse_text(PRINTED_FIELD, &value));
        let twin = AMOUNT_FIELDS.into_iter().find_map(|name| {
            let value = self.take_any(name, false, || schema::minor_units().into())?;
            let minor = parse_minor(name, &value).map_err(|_| {
                format!("beside {PRINTED_FIELD}, {name:?} must be the same amount in minor units: send only one of them")
            });
            self.checked(name, minor)
        });
        let text = text?;
        Some(
            twin.map_or(SentAmount::Text(text), |minor| SentAmount::Printed {
                text,
                minor,
            }),
        )
    }

    /// Records that the field `name` is missing for want of an amount, unless an invalid amount was sent in any form.
    pub fn missing_amount(&mut self, name: &str) {
        let mut forms = AMOUNT_FIELDS.into_iter().chain([PRINTED_FIELD]);
        if !forms.any(|form| self.is_wrong(form)) {
            self.missing(name);
        }
    }

    /// Converts `text`, the value of the field `name`, or else takes the field with its minor units.
    #[inline]
    fn fixed_amount(&mut self, name: &str, text: Option<Value<'a>>) -> Option<SentAmount> {
        let minor = self
            .about(ABOUT_MINOR)
            .take_any(minor_field(name), false, || schema::minor_units().into());
        self.one_form(name, text, minor)
    }

    /// Converts the value of the field `name`, or that of the field with its `minor` units.
    #[inline]
    fn one_form(
        &mut self,
        name: &str,
        text: Option<Value<'a>>,
        minor: Option<Value<'a>>,
    ) -> Option<SentAmount> {
        let other = minor_field(name);
        match (text, minor) {
            (None, None) => None,
            (None, Some(minor)) => {
                self.checked(other, parse_minor(other, &minor).map(SentAmount::Minor))
            }
            (Some(text), None) => self.checked(name, parse_text(name, &text).map(SentAmount::Text)),
            (Some(_), Some(_)) => {
                self.checked(name, Err(format!("send either {name:?} or {other:?}")))
            }
        }
    }

    fn checked<T>(&mut self, name: &str, parsed: Result<T, String>) -> Option<T> {
        parsed.map_err(|detail| self.wrong(name, detail)).ok()
    }
}

/// Returns the field that has the amount of the field `name` in minor units.
fn minor_field(name: &str) -> &'static str {
    match name {
        "max_amount" => "max_amount_minor",
        "credit_limit" => "credit_limit_minor",
        "change" => "change_minor",
        _ => "amount_minor",
    }
}

/// Converts the value of the field `name`, which is in the unit of the asset, or describes why it is invalid.
fn parse_text(name: &str, value: &Value<'_>) -> Result<AmountText, String> {
    let parsed = match value {
        Value::Text(text) => AmountText::parse(text),
        _ => Err(DecimalError::Malformed),
    };
    parsed.map_err(|error| {
        invalid(
            name,
            value,
            error,
            "a number in a string, such as \"12.50\"",
        )
    })
}

/// Converts the value of the field `name`, which is in minor units, or describes why it is invalid.
#[inline]
fn parse_minor(name: &str, value: &Value<'_>) -> Result<u128, String> {
    let parsed = match value {
        Value::Text(text) if id::is_digits(text) => match text.parse() {
            Ok(units) if text.len() <= DIGITS_MAX => Ok(units),
            _ => Err(DecimalError::TooLarge),
        },
        _ => Err(DecimalError::Malformed),
    };
    parsed.map_err(|error| {
        invalid(
            name,
            value,
            error,
            "minor units in a string, such as \"1250\"",
        )
    })
}

impl SentAmount {
    pub const ZERO: SentAmount = SentAmount::Minor(0);

    pub fn is_zero(self) -> bool {
        match self {
            SentAmount::Minor(units) => units == 0,
            SentAmount::Text(text) | SentAmount::Printed { text, .. } => text.is_zero(),
        }
    }

    /// Returns the minor units of the field `name` in a ledger with this `scale`, or describes why there are none.
    pub fn minor(self, name: &str, scale: u8) -> Result<u128, String> {
        match self {
            SentAmount::Minor(units) => Ok(units),
            SentAmount::Text(text) => text.minor(scale).map_err(|why| {
                if text.doubt() == Some(Doubt::NoPoint) {
                    format!("{why}. The field {} takes minor units", minor_field(name))
                } else {
                    why
                }
            }),
            SentAmount::Printed { text, minor } => match text.minor(scale)? {
                units if units == minor => Ok(units),
                units => Err(format!(
                    "decimal_amount is {}, but amount has {minor} minor units: send only one of them",
                    decimal::format(units, scale)
                )),
            },
        }
    }
}

/// Describes the invalid `value` of the field `name`, which must be `wanted`.
#[cold]
fn invalid(name: &str, value: &Value<'_>, error: DecimalError, wanted: &str) -> String {
    match (value, error) {
        (_, DecimalError::TooLarge) => format!("{name:?} is above 2^128 - 1"),
        (_, DecimalError::TooManyPlaces) => format!("{name:?} {error}"),
        (Value::Uint(number), _) if name.ends_with("_minor") => {
            format!("{name:?} must be a string: write \"{number}\"")
        }
        // JavaScript writes 12.00 as 12.
        (Value::Uint(number), _) => format!(
            "{name:?} must be a string: write \"{number}.0\", or {:?}: \"{number}\" if you mean minor units",
            minor_field(name)
        ),
        (Value::Text(text), _) if text.starts_with('-') && !name.starts_with("change") => {
            let advice = if name == "amount" {
                ": swap the accounts instead, or lower a hold with \"change\""
            } else {
                ""
            };
            format!("{name:?} must not be negative{advice}")
        }
        (Value::Text(_) | Value::Number, _) => format!("{name:?} must be {wanted}"),
        (Value::Null, _) => format!("{name:?} must not be null"),
        (other, _) => format!("{name:?} must be {wanted}, not {}", other.kind()),
    }
}
