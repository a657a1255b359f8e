//! The values of a parsed JSON body.

use std::borrow::Cow;

/// Names and values of the fields of an object, in the order of the body.
pub type Pairs<'a> = Vec<(Cow<'a, str>, Value<'a>)>;

/// A JSON value that borrows from the body.
#[derive(Debug, PartialEq)]
pub enum Value<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer from 0 to 2^64 - 1, written without sign, fraction or exponent.
    Uint(u64),
    /// Any other number, such as -1 or 1.5. Its value is not kept.
    Number,
    /// A string.
    Text(Cow<'a, str>),
    /// An array.
    List(Vec<Value<'a>>),
    /// An object.
    Object(Pairs<'a>),
}

impl Value<'_> {
    /// Returns the type of the value, for error messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Bool(_) => "a boolean",
            Value::Uint(_) => "an integer",
            Value::Number => "a number that is not a plain integer",
            Value::Text(_) => "a string",
            Value::List(_) => "an array",
            Value::Object(_) => "an object",
        }
    }
}
