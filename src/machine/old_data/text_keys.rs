//! Keys were text in 0.1.1 to 0.1.4, whose logs and stored replies are in `tests/formats/0.1.3` and `tests/formats/0.1.4`.
//!
//! [`Op::Put`] and [`Reply::Keys`] are therefore stored only with keys in UTF-8. Other keys, which exist since 0.1.5, have the
//! variants [`Op::PutBytes`] and [`Reply::ByteKeys`]. The digest covers stored replies, so every node must choose the same variant.

use std::borrow::Cow;

use bytes::Bytes;

use crate::commands::{Attach, Op};
use crate::reply::{Done, Reply};

impl Op {
    /// Returns the operation that writes a key of any bytes. The arguments are the fields of [`Op::Put`].
    pub fn put(key: Vec<u8>, value: Option<Bytes>, lease: Attach, previous: bool) -> Op {
        match String::from_utf8(key) {
            Ok(key) => Op::Put {
                key,
                value,
                lease,
                previous,
            },
            Err(error) => Op::PutBytes {
                key: error.into_bytes(),
                value,
                lease,
                previous,
            },
        }
    }
}

impl Reply {
    /// Returns the reply in the variant that is stored.
    pub(crate) fn stored_form(&self) -> Cow<'_, Reply> {
        let is_text = |done: &Done| done.rows().all(|row| str::from_utf8(&row.key).is_ok());
        if let Reply::Keys { revision, results } = self
            && !results.iter().all(is_text)
        {
            let (revision, results) = (*revision, results.clone());
            return Cow::Owned(Reply::ByteKeys { revision, results });
        }
        Cow::Borrowed(self)
    }

    /// Reverses [`Reply::stored_form`].
    pub(crate) fn from_stored_form(stored: Reply) -> Reply {
        if let Reply::ByteKeys { revision, results } = stored {
            return Reply::Keys { revision, results };
        }
        stored
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyRow, KvMeta, ModIndex};

    #[test]
    fn a_reply_with_keys_is_stored_in_the_variant_for_their_bytes() {
        let meta = KvMeta {
            created: ModIndex::default(),
            modified: ModIndex::default(),
            version: 1,
            revisions: Default::default(),
        };
        for (key, variant) in [(b'k', 7), (0xff, 8)] {
            let row = KeyRow::new(vec![key], meta, Bytes::from_static(b"v"));
            let reply = Reply::Keys {
                revision: 9,
                results: vec![Done::Got(vec![row])],
            };
            let stored = [variant, 9, 1, 3, 1, 1, key, 1, b'v', 0, 0, 0, 0, 1, 1, 1, 0];
            assert_eq!(reply.to_bytes(), stored);
            assert_eq!(Reply::from_bytes(&stored), Ok(reply));
        }
    }
}
