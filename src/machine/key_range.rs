//! Ranges of keys.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::record::keys::KEY_LEN_MAX;

/// The keys from one bound (inclusive) to another (exclusive), in byte order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// The lower bound.
    pub from: Vec<u8>,
    /// The upper bound.
    pub to: Vec<u8>,
}

impl KeyRange {
    /// The upper bound of a range without an end. Each shorter sequence of bytes can be a key, and
    /// nodes of all cluster versions compare bounds byte by byte.
    pub const END: &[u8] = &[u8::MAX; KEY_LEN_MAX + 1];

    /// Returns the range with only this key.
    pub fn key(key: impl AsRef<[u8]>) -> KeyRange {
        KeyRange {
            from: key.as_ref().to_vec(),
            to: [key.as_ref(), &[0]].concat(),
        }
    }

    /// Returns the range of the keys that start with `prefix`.
    pub fn starting_with(prefix: &[u8]) -> KeyRange {
        let to = match prefix.iter().rposition(|byte| *byte < u8::MAX) {
            Some(last) => [&prefix[..last], &[prefix[last].saturating_add(1)]].concat(),
            None => KeyRange::END.to_vec(),
        };
        let from = prefix.to_vec();
        KeyRange { from, to }
    }

    /// Leaves out the keys up to `key`.
    #[must_use]
    pub fn beyond(self, key: &[u8]) -> KeyRange {
        let from = self.from.max(KeyRange::key(key).to);
        KeyRange { from, ..self }
    }

    /// Returns true if `key` is in the range.
    #[inline]
    pub fn includes(&self, key: &[u8]) -> bool {
        (&self.from[..]..&self.to[..]).contains(&key)
    }

    /// Returns the key, if the range has room for only one.
    pub fn single(&self) -> Option<&[u8]> {
        self.to.strip_suffix(&[0]).filter(|key| *key == self.from)
    }

    /// Returns a prefix that all keys in the range have.
    pub fn shared_prefix(&self) -> &[u8] {
        let pairs = self.from.iter().zip(&self.to);
        let common = pairs.take_while(|(from, to)| from == to).count();
        // A range such as `app/` to `app0` ends right after a longer prefix.
        let is_longer = match (&self.from[common..], &self.to[common..]) {
            ([from, ..], [to]) => from.checked_add(1) == Some(*to),
            _ => false,
        };
        &self.from[..common.saturating_add(is_longer.into())]
    }

    /// Returns the entries of `map` that are in the range.
    pub fn within<'m, K: Borrow<[u8]> + Ord, V>(
        &self,
        map: &'m BTreeMap<K, V>,
    ) -> impl Iterator<Item = (&'m K, &'m V)> {
        let (from, to) = (&self.from[..], &self.to[..]);
        map.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to.max(from))))
    }

    /// Returns the range of the keys that start with the text `prefix`.
    pub fn prefix(prefix: &str) -> KeyRange {
        KeyRange::starting_with(prefix.as_bytes())
    }

    /// Returns the longest text that all keys in the range start with.
    pub fn start(&self) -> &str {
        leading_text(self.shared_prefix())
    }
}

/// Returns the beginning of `key` that is UTF-8. The key starts with a text exactly if this part does.
#[inline]
pub fn leading_text(key: &[u8]) -> &str {
    key.utf8_chunks().next().map_or("", |chunk| chunk.valid())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_range_of_a_prefix_has_exactly_the_keys_that_start_with_it() {
        let bytes = [0, b'a', b'b', 0xfe, 0xff];
        let mut keys = vec![Vec::new(), vec![0xff; KEY_LEN_MAX]];
        for first in bytes {
            keys.push(vec![first]);
            keys.extend(bytes.map(|second| vec![first, second]));
            keys.extend(bytes.map(|second| vec![first, second, 0xff]));
        }
        for prefix in &keys {
            let range = KeyRange::starting_with(prefix);
            assert!(prefix.starts_with(range.shared_prefix()));
            for key in &keys {
                assert_eq!(range.includes(key), key.starts_with(prefix));
            }
        }
    }
}
