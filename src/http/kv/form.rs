//! The two forms that keys can have in a request and its response.

use std::borrow::Cow;

use quorate_client::api::kv::Record;
use quorate_client::api::schema;
use quorate_machine::escaped::{escape_key, unescape_key};
use quorate_machine::{ACCESS_KEY, KEY_LEN_MAX, KeyRow};

use crate::core::{ApiError, ClientRequest, Code, Params, Place, Result};
use crate::openapi::Operation;

/// The parameter that chooses the form.
pub const ESCAPED: &str = "escaped";
/// Describes a valid escaped form in errors.
pub const ESCAPES: &str = r"a backslash must begin \\ or a byte such as \xff";

/// The form of all keys and prefixes in the path, the query and the JSON of a request and its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// A key is its text. A response leaves out the keys that are not UTF-8.
    Text,
    /// See [`quorate_machine::escaped`].
    Escaped,
}

impl KeyForm {
    pub fn read(params: &mut Params<'_>) -> KeyForm {
        let forms = [KeyForm::Text, KeyForm::Escaped];
        let form = params.choice(ESCAPED, Code::InvalidValue, &["false", "true"], forms);
        form.unwrap_or(KeyForm::Text)
    }

    /// Returns the bytes that `text` stands for, or `None` if it has an invalid escape.
    pub fn bytes(self, text: Cow<'_, str>) -> Option<Cow<'_, [u8]>> {
        match (self, text) {
            (KeyForm::Text, Cow::Borrowed(text)) => Some(text.as_bytes().into()),
            (KeyForm::Text, Cow::Owned(text)) => Some(text.into_bytes().into()),
            (KeyForm::Escaped, text) => unescape_key(&text).map(Cow::Owned),
        }
    }

    /// Returns the key that follows `route` in the path.
    pub fn key_after<'c>(self, call: &'c ClientRequest, route: &str) -> Result<Cow<'c, [u8]>> {
        let detail = match self.bytes(call.path_tail(route)?) {
            None => ESCAPES.to_owned(),
            Some(key) if *key == *ACCESS_KEY.as_bytes() => {
                "the cluster uses this key itself".to_owned()
            }
            Some(key) if (1..=KEY_LEN_MAX).contains(&key.len()) => return Ok(key),
            Some(key) => format!(
                "a key must have 1 to {KEY_LEN_MAX} bytes, but this one has {}",
                key.len()
            ),
        };
        Err(ApiError::invalid(Place::parameter("key"), detail))
    }

    /// Reads the parameter `prefix`.
    pub fn prefix(self, params: &mut Params<'_>) -> Vec<u8> {
        let prefix = self.bytes(params.get("prefix").unwrap_or_default());
        if prefix.is_none() {
            params.wrong("prefix", ESCAPES);
        }
        prefix.unwrap_or_default().into_owned()
    }

    /// Returns whether a response in this form has `key`.
    pub fn shows(self, key: &[u8]) -> bool {
        self == KeyForm::Escaped || str::from_utf8(key).is_ok()
    }

    /// Returns `key` as a response has it, unless it is left out.
    pub fn text(self, key: Vec<u8>) -> Option<String> {
        match self {
            KeyForm::Text => String::from_utf8(key).ok(),
            KeyForm::Escaped => Some(escape_key(&key)),
        }
    }

    /// Does the same as [`KeyForm::text`] for a key with its value.
    pub fn record(self, mut row: KeyRow) -> Option<Record> {
        let key = self.text(std::mem::take(&mut row.key))?;
        Some(Record::new(key, &row))
    }
}

impl Operation {
    /// Adds the parameter that chooses the form of the keys.
    pub fn has_keys(self) -> Operation {
        let about = "With `true`, all keys and prefixes of the request and the response are escaped: `\\xHH` stands for any byte, and `\\\\` \
            for a backslash. Otherwise, the response leaves out the keys that are not UTF-8.";
        self.query(ESCAPED, about, schema::flag())
    }
}
