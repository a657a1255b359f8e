//! The keys of [`Table::Ids`]. 0.1.1 to 0.1.5 hashed long transfer ids. `tests/formats/0.1.4/hashes` has such keys.
//!
//! An id is its own key, so ids that were generated in order are also stored in that order. Only a long id from before
//! [`since::WHOLE_ID_KEYS`] has a *digest key*: its first 8 bytes, a zero byte, and its BLAKE3 hash. No id contains a zero byte,
//! so an id never equals a digest key.

use quorate_machine::cluster_version::start_key;
use quorate_machine::store::parse_row;
use quorate_machine::{Fault, Position, since};

use crate::state::db::layout::auxiliary_row_key;
use crate::state::db::{Db, Table};

/// Maximum length of an id that never has a digest key.
const SHORT_MAX: usize = 40;
/// Number of the bytes of an id with which its digest key begins.
pub const DIGEST_PREFIX_LEN: usize = 8;

/// The key of a transfer id.
#[derive(Clone, Copy, Debug)]
pub enum IdKey<'a> {
    Whole(&'a [u8]),
    Digest([u8; 41]),
}

impl IdKey<'_> {
    /// Returns the digest key of `id`, unless the id is short.
    #[inline]
    pub fn digest(id: &[u8]) -> Option<Self> {
        (id.len() > SHORT_MAX).then(|| {
            let mut bytes = [0; 41];
            bytes[..DIGEST_PREFIX_LEN].copy_from_slice(&id[..DIGEST_PREFIX_LEN]);
            bytes[DIGEST_PREFIX_LEN + 1..].copy_from_slice(blake3::hash(id).as_bytes());
            IdKey::Digest(bytes)
        })
    }

    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            IdKey::Whole(id) => id,
            IdKey::Digest(bytes) => bytes,
        }
    }
}

/// Returns whether `key` is a digest key.
#[inline]
pub fn is_digest(key: &[u8]) -> bool {
    key.get(DIGEST_PREFIX_LEN) == Some(&0)
}

/// Chooses the key of each transfer. The choice follows from the journal, so a repeated index flush writes the same rows.
#[derive(Clone, Copy, Debug)]
pub struct IdKeyRule {
    /// Log index of the first entry without digest keys.
    pub whole_from: Option<u64>,
}

impl IdKeyRule {
    /// Returns the rule for the entries whose results are in the tables.
    pub fn read(db: &Db) -> Result<IdKeyRule, Fault> {
        let key = auxiliary_row_key(&start_key(since::WHOLE_ID_KEYS));
        let row = db.get(Table::KeyedCommand, &key)?;
        let whole_from = row.as_deref().map(parse_row).transpose()?;
        Ok(IdKeyRule { whole_from })
    }

    /// Returns whether the transfer `id` has a digest key. Only a long id needs its position `at`.
    #[inline]
    pub fn has_digest(self, id: &[u8], at: impl FnOnce() -> Position) -> bool {
        id.len() > SHORT_MAX && self.whole_from.is_none_or(|first| at().index < first)
    }

    /// Returns the key of the transfer `id`.
    #[inline]
    pub fn key(self, id: &[u8], at: impl FnOnce() -> Position) -> IdKey<'_> {
        if self.has_digest(id, at) {
            IdKey::digest(id).expect("the id is long")
        } else {
            IdKey::Whole(id)
        }
    }
}
