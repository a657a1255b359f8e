//! Parses a JSON object without losing the order of its members, or a repeated name.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, MapAccess, Visitor};

/// The members of a JSON object in their original order. A name may occur more than once.
pub struct Object<V>(pub(super) Vec<(String, V)>);

impl<V: DeserializeOwned> Object<V> {
    /// Parses an object whose values have the type `V`.
    pub fn parse(text: &str) -> Result<Vec<(String, V)>, String> {
        let object: Result<Object<V>, _> = serde_json::from_str(text);
        object
            .map(|object| object.0)
            .map_err(|error| reason(&error))
    }
}

impl<'de, V: Deserialize<'de>> Deserialize<'de> for Object<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Object<V>, D::Error> {
        struct Members<V>(PhantomData<V>);

        impl<'de, V: Deserialize<'de>> Visitor<'de> for Members<V> {
            type Value = Object<V>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object<V>, A::Error> {
                let mut members = Vec::new();
                while let Some(member) = map.next_entry()? {
                    members.push(member);
                }
                Ok(Object(members))
            }
        }

        deserializer.deserialize_map(Members(PhantomData))
    }
}

/// Returns the parser's message without line and column. The parser counts them from the start of the JSON value, not
/// from the start of the file.
pub(super) fn reason(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let end = text.rfind(" at line ").unwrap_or(text.len());
    text[..end].to_owned()
}
