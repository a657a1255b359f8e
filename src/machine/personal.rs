//! Personal metadata: pairs whose names begin with [`PREFIX`], and whose values can be erased.
//!
//! A record stays for ever, so it gets only a hash of such a value with a salt. Salt and value are in an auxiliary row, whose
//! records are no part of the books. Without that row, the hash confirms no guess. An erasure keeps the hash and only changes the word
//! before it, so that all that was calculated from the metadata can be calculated again.
//!
//! | pair | value in a record |
//! |---|---|
//! | with a value | `sha256:` and the SHA-256 of salt and value, in 64 hex digits |
//! | erased | `erased:` and the same digits |
//!
//! The text of a record spells this colon as `\u003a`. Canonical JSON never does, so no value of a client can pass for a hash, and
//! yet any reader of JSON gets a plain string. A hash is too long for [a search](crate::metadata), so no index has it.
//!
//! # Auxiliary rows
//! Numbers in keys are big-endian, and values are encoded with `postcard`.
//!
//! | key | value |
//! |---|---|
//! | `v`, `a`, account u64 | its [`Values`], unless it has none |
//! | `v`, `t`, position of a transfer | the same |
//! | `d` | the [`WipeDue`] |

use std::borrow::Cow;
use std::collections::BTreeMap;

use ring::digest::{Context, SHA256};
use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::position::Position;

/// The beginning of the name of each personal pair.
pub const PREFIX: &str = "personal.";
/// The beginning of the keys of all auxiliary rows with values.
pub const VALUE_ROWS: &[u8] = b"v";
/// Length of a hash in the text of a record, without its quotes.
pub const HASH_LEN: usize = HASHED.len() - 1 + 64;

/// The beginnings of the two kinds of hashes, as JSON.
const HASHED: &str = r#""sha256\u003a"#;
const ERASED: &str = r#""erased\u003a"#;
const COLON: &str = r"\u003a";

/// Random bytes from which the salts of one command follow.
pub type Seed = [u8; 16];

/// The newest log entry after which values that no row has any longer are still in files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WipeDue {
    /// Log index of the entry. It has erased or replaced a value, or has brought one that was not stored.
    pub index: u64,
    /// Its log time, in nanoseconds since 1970.
    pub time_ns: u64,
}

impl WipeDue {
    /// Key of the auxiliary row.
    pub const ROW: &[u8] = b"d";
}

/// Returns true if a pair with this `name` is personal.
pub fn is_name(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// Returns the bytes that a pair needs in a record beyond those of its `value`.
pub fn growth(name: &str, value: &str) -> usize {
    if is_name(name) {
        HASH_LEN.saturating_sub(value.len())
    } else {
        0
    }
}

/// Returns the key of the auxiliary row with the values of an account.
pub fn account_key(account: AccountNumber) -> Vec<u8> {
    [VALUE_ROWS, b"a", &account.to_be_bytes()].concat()
}

/// Returns the key of the auxiliary row with the values of the transfer at `at`.
pub fn transfer_key(at: Position) -> Vec<u8> {
    [VALUE_ROWS, b"t", &at.key_bytes()].concat()
}

/// The value of a pair in a record. The hashes are hex digits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Plain(String),
    Hashed(String),
    Erased(String),
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let json = match self {
            Value::Plain(text) => return text.serialize(serializer),
            Value::Hashed(hash) => format!("{HASHED}{hash}\""),
            Value::Erased(hash) => format!("{ERASED}{hash}\""),
        };
        let raw = RawValue::from_string(json).map_err(S::Error::custom)?;
        raw.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        let json = <&RawValue>::deserialize(deserializer)?.get();
        let hash = |start| Some(json.strip_prefix(start)?.strip_suffix('"')?.to_owned());
        let hashed = hash(HASHED).map(Value::Hashed);
        match hashed.or_else(|| hash(ERASED).map(Value::Erased)) {
            Some(value) => Ok(value),
            None => serde_json::from_str(json)
                .map(Value::Plain)
                .map_err(D::Error::custom),
        }
    }
}

/// Metadata with the value of each name. A change contains `None` for a pair to remove.
pub(crate) type Pairs = BTreeMap<String, Option<Value>>;

/// Decodes metadata. Only the HTTP API writes it, so it always has the right form.
pub(crate) fn parse(metadata: &str) -> Result<Pairs, Fault> {
    if metadata.is_empty() {
        return Ok(Pairs::new());
    }
    serde_json::from_str(metadata).map_err(|error| Fault::new(format!("metadata: {error}")))
}

/// Returns the text of metadata, which is empty if there are no `pairs`.
pub(crate) fn text(pairs: &Pairs) -> String {
    if pairs.is_empty() {
        return String::new();
    }
    serde_json::to_string(pairs).expect("a map of strings is JSON")
}

/// Returns `metadata` with the result of `replace` for each pair for which there is one. `Some(None)` leaves the pair out.
fn rewrite(
    metadata: &str,
    mut replace: impl FnMut(&str, &Value) -> Option<Option<Value>>,
) -> Cow<'_, str> {
    let (mut pairs, mut is_changed) = (parse(metadata).unwrap_or_default(), false);
    pairs.retain(|name, value| {
        let Some(new) = value.as_ref().and_then(|old| replace(name, old)) else {
            return true;
        };
        (*value, is_changed) = (new, true);
        value.is_some()
    });
    if is_changed {
        Cow::Owned(text(&pairs))
    } else {
        Cow::Borrowed(metadata)
    }
}

/// Returns false if the `stored` metadata certainly has no hash. This test is cheap.
#[inline]
pub fn may_have_hashes(stored: &str) -> bool {
    stored.len() > HASH_LEN && stored.contains(COLON)
}

/// Does the same as [`rewrite`] for a function that replaces only hashes.
#[inline]
fn rewrite_hashes(
    stored: &str,
    replace: impl FnMut(&str, &Value) -> Option<Option<Value>>,
) -> Cow<'_, str> {
    if may_have_hashes(stored) {
        rewrite(stored, replace)
    } else {
        Cow::Borrowed(stored)
    }
}

/// Returns the `stored` metadata as it would be if none of its values had been erased.
pub fn before_erasure(stored: &str) -> Cow<'_, str> {
    rewrite_hashes(stored, |_, value| match value {
        Value::Erased(hash) => Some(Some(Value::Hashed(hash.clone()))),
        Value::Plain(_) | Value::Hashed(_) => None,
    })
}

/// Returns true if a change of the stored metadata from `old` to `new` does nothing but erase values.
pub fn is_erasure(old: &str, new: &str) -> bool {
    old != new && before_erasure(old) == before_erasure(new)
}

/// Returns the part of the `stored` metadata with which a repetition is compared: all but the digits of its hashes.
#[inline]
pub(crate) fn compared(stored: &str) -> Cow<'_, str> {
    rewrite_hashes(stored, |_, value| match value {
        Value::Hashed(_) | Value::Erased(_) => Some(Some(Value::Hashed(String::new()))),
        Value::Plain(_) => None,
    })
}

/// Returns the metadata of a `request` with empty values for its personal pairs.
pub fn without_values(request: &str) -> Cow<'_, str> {
    rewrite(request, |name, _| {
        is_name(name).then(|| Some(Value::Plain(String::new())))
    })
}

/// Returns the metadata of a `request` with the personal pairs that its object has now, according to the `shown` metadata.
pub fn with_values_of<'a>(request: &'a str, shown: &str) -> Cow<'a, str> {
    if !has_values(request) {
        return Cow::Borrowed(request);
    }
    let mut shown = parse(shown).unwrap_or_default();
    rewrite(request, |name, _| {
        is_name(name).then(|| shown.remove(name).flatten())
    })
}

/// Returns true if the metadata of a `request` gives a value to a personal name.
#[inline]
pub fn has_values(request: &str) -> bool {
    let is_set = |(name, value): (&String, &Option<Value>)| is_name(name) && value.is_some();
    !request.is_empty()
        && request.contains(PREFIX)
        && parse(request).is_ok_and(|pairs| pairs.iter().any(is_set))
}

/// A personal value with its salt.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Salted {
    salt: [u8; 16],
    value: String,
}

impl Salted {
    fn hash(&self) -> String {
        let mut context = Context::new(&SHA256);
        context.update(&self.salt);
        context.update(self.value.as_bytes());
        hex::encode(context.finish())
    }
}

/// The personal values of one account or transfer, by name. It lacks `Debug`, so that no log can get them.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Values(BTreeMap<String, Salted>);

impl Values {
    /// Decodes an auxiliary row. Without it, there are no values.
    pub fn parse(row: Option<&[u8]>) -> Result<Values, Fault> {
        let values = row.map(postcard::from_bytes).transpose();
        let damage = |_| Fault::damage("an auxiliary row with personal values cannot be read");
        Ok(values.map_err(damage)?.unwrap_or_default())
    }

    /// Returns the auxiliary row, if one is needed.
    pub(crate) fn row(&self) -> Option<Vec<u8>> {
        (!self.0.is_empty()).then(|| crate::bytes::to_postcard(self))
    }

    /// Replaces the personal values in `pairs` by their hashes, and returns them. `object` keeps the salts of a command apart.
    pub(crate) fn take_from(pairs: &mut Pairs, seed: &Seed, object: &str) -> Values {
        let mut values = Values::default();
        for (name, slot) in pairs.iter_mut().filter(|(name, _)| is_name(name)) {
            let Some(Value::Plain(value)) = slot else {
                continue;
            };
            let source = [seed, object.as_bytes(), &[0], name.as_bytes()].concat();
            let salt = blake3::hash(&source);
            let salted = Salted {
                salt: *salt.as_bytes().first_chunk().expect("a hash has 32 bytes"),
                value: std::mem::take(value),
            };
            *slot = Some(Value::Hashed(salted.hash()));
            values.0.insert(name.clone(), salted);
        }
        values
    }

    /// Applies a `change`, whose personal values are `new`, to the `pairs` that have these values.
    pub(crate) fn change(&mut self, pairs: &mut Pairs, change: &Pairs, new: &Values) {
        for (name, wanted) in change {
            let (old, new) = (self.0.get(name), new.0.get(name));
            // A new salt would make a change of a request that changes nothing.
            if old
                .zip(new)
                .is_some_and(|(old, new)| old.value == new.value)
            {
                continue;
            }
            self.0.remove(name);
            self.0.extend(new.map(|new| (name.clone(), new.clone())));
            let erased = match pairs.remove(name).flatten() {
                Some(Value::Hashed(hash) | Value::Erased(hash)) => Some(Value::Erased(hash)),
                Some(Value::Plain(_)) | None => None,
            };
            if let Some(value) = wanted.clone().or(erased) {
                pairs.insert(name.clone(), Some(value));
            }
        }
    }

    /// Returns true if a value of `earlier` is not among these.
    pub(crate) fn has_lost(&self, earlier: &Values) -> bool {
        let mut earlier = earlier.0.iter();
        earlier.any(|(name, old)| self.0.get(name) != Some(old))
    }

    /// Returns the `stored` metadata as a read shows it.
    pub(crate) fn fill<'a>(&self, stored: &'a str) -> Cow<'a, str> {
        self.fill_and_list(stored, &mut Vec::new())
    }

    /// Returns the `stored` metadata with these values in place of their hashes, and adds their names to `filled`. A pair whose
    /// value is not among them is left out, so metadata of the past shows no value that was erased or replaced since.
    pub fn fill_and_list<'a>(&self, stored: &'a str, filled: &mut Vec<String>) -> Cow<'a, str> {
        rewrite_hashes(stored, |name, value| match value {
            Value::Plain(_) => None,
            Value::Erased(_) => Some(None),
            Value::Hashed(hash) => {
                let own = self.0.get(name).filter(|own| own.hash() == *hash);
                filled.extend(own.map(|_| name.to_owned()));
                Some(own.map(|own| Value::Plain(own.value.clone())))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hide(request: &str) -> (String, Values) {
        let mut pairs = parse(request).unwrap();
        let values = Values::take_from(&mut pairs, &[7; 16], "t");
        (text(&pairs), values)
    }

    #[test]
    fn the_hash_is_the_sha_256_of_salt_and_value() {
        let salted = Salted {
            salt: *b"abcdbcdecdefdefg",
            value: "efghfghighijhijkijkljklmklmnlmnomnopnopq".to_owned(),
        };
        // The second example of FIPS 180-2.
        assert_eq!(
            salted.hash(),
            "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"
        );
    }

    #[test]
    fn a_record_has_a_hash_that_no_search_finds_and_only_its_own_value_fills() {
        let request = r#"{"order":"7","personal.name":"A \"B\""}"#;
        let (stored, values) = hide(request);
        let read: BTreeMap<String, String> = serde_json::from_str(&stored).unwrap();
        assert!(read["personal.name"].starts_with("sha256:"), "{stored}");
        assert!(crate::metadata::pairs(&stored).eq([r#""order":"7""#]));
        assert_eq!(values.fill(&stored), request);
        let (_, other) = hide(r#"{"personal.name":"C"}"#);
        assert_eq!(other.fill(&stored), r#"{"order":"7"}"#);
        let empty = r#"{"personal.name":""}"#;
        let grown = empty.len() + growth("personal.name", "");
        assert_eq!(hide(empty).0.len(), grown);
    }

    #[test]
    fn no_plain_value_passes_for_a_hash() {
        for start in ["sha256:", "erased:", r"sha256\u003a", r#""erased\u003a"#] {
            let value = format!("{start}{}", "0".repeat(64));
            let plain = serde_json::json!({ "personal.name": value }).to_string();
            assert_eq!(Values::default().fill(&plain), plain);
            assert_eq!(compared(&plain), plain);
            assert_eq!(before_erasure(&plain), plain);
            assert!(!is_erasure(&plain, ""));
        }
    }
}
