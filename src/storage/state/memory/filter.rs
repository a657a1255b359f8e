//! The filter over the ids of the transfers in the tables. For most new ids, it shows without a read that the id is free.
//!
//! It is a Bloom filter over the keys of the table. A key sets three bits of one word, so a test reads one cache line. The
//! [builder](crate::state::write::filter_builder) derives the filter from the table if a start finds no
//! [copy](crate::state::write::filter_file), and again at twice the size when it becomes crowded. At its limit, it stays in use and
//! lets more new ids pass.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use quorate_machine::mutants::{self, Mutant};

use crate::state::db::layout::as_index;
use crate::state::db::old_data::id_keys::{IdKey, is_digest};
use crate::state::db::table_checksum::Seed;

#[cfg(test)]
mod tests;

/// A filter with fewer bits for each id is crowded. With this many, about one in seventy new ids passes.
const ID_BITS_MIN: u64 = 12;
/// Number of keys that are added together, so that their cache misses overlap.
const KEYS_AT_ONCE: usize = 64;

/// The limits for the size of the filter.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    pub bytes_min: usize,
    pub bytes_max: usize,
}

impl Sizes {
    /// Returns the size of the filter for this number of `ids`. The sizes are halves of the limit, so that the last step reaches it.
    pub fn bytes_for(self, ids: u64) -> usize {
        let wanted = bytes_wanted(ids).max(self.bytes_min);
        let mut bytes = self.bytes_max;
        while bytes / 2 >= wanted {
            bytes /= 2;
        }
        bytes - bytes % size_of::<u64>()
    }

    /// Returns whether this number of `ids` crowds even the largest filter.
    pub fn is_exceeded_by(self, ids: u64) -> bool {
        bytes_wanted(ids) > self.bytes_max
    }
}

fn bytes_wanted(ids: u64) -> usize {
    as_index(ids.saturating_mul(ID_BITS_MIN) / 8)
}

/// A Bloom filter of a fixed size. Several threads can add keys while others test them, because bits are only ever set.
#[derive(Debug)]
pub struct Bloom {
    seed: Seed,
    words: Box<[AtomicU64]>,
    /// Set once a digest key was added. Until then, a test of a long id needs no digest.
    has_digests: AtomicBool,
}

impl Bloom {
    /// Creates an empty filter of at least one word.
    pub fn new(seed: Seed, bytes: usize) -> Bloom {
        let words = (bytes / size_of::<u64>()).max(1);
        Bloom::of_words(seed, (0..words).map(|_| AtomicU64::new(0)).collect())
    }

    /// Creates a filter from the [`Bloom::words`] of another.
    pub fn of_words(seed: Seed, words: Vec<AtomicU64>) -> Bloom {
        Bloom {
            seed,
            words: words.into(),
            has_digests: AtomicBool::new(false),
        }
    }

    pub fn seed(&self) -> Seed {
        self.seed
    }

    /// Returns the words. They have all keys that were added before this call.
    pub fn words(&self) -> impl ExactSizeIterator<Item = u64> {
        self.words.iter().map(|word| word.load(Relaxed))
    }

    #[inline]
    pub fn has_digests(&self) -> bool {
        self.has_digests.load(Relaxed)
    }

    /// Records that one of the keys is a digest key.
    #[inline]
    pub fn note_digest(&self) {
        self.has_digests.store(true, Relaxed);
    }

    /// Returns whether a look-up of the id with this `key` would reach the table.
    pub fn has_key(&self, key: &[u8]) -> bool {
        self.has(self.seed.hash(key)) && (self.has_digests() || !is_digest(key))
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&*self.words)
    }

    /// Returns a writer of keys. All of them are in the filter once it is dropped.
    pub fn adder(&self) -> Adder<'_> {
        Adder {
            bloom: self,
            hashes: Vec::with_capacity(KEYS_AT_ONCE),
        }
    }

    /// Clears one bit of `key`, for the injected bug [`Mutant::FilterBitLost`].
    pub fn lose_bit(&self, key: &[u8]) {
        let hash = self.seed.hash(key);
        self.word(hash).fetch_and(!(1 << (hash % 64)), Relaxed);
    }

    #[inline]
    fn has(&self, hash: u64) -> bool {
        mask(hash) & !self.word(hash).load(Relaxed) == 0
    }

    /// The high bits of the hash select the word, without a division.
    #[inline]
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the result is below the length"
    )]
    fn word(&self, hash: u64) -> &AtomicU64 {
        &self.words[((u128::from(hash) * self.words.len() as u128) >> 64) as usize]
    }
}

/// The low bits of the hash select the bits of the word.
#[inline]
fn mask(hash: u64) -> u64 {
    1 << (hash % 64) | 1 << ((hash >> 6) % 64) | 1 << ((hash >> 12) % 64)
}

/// Adds keys to a [`Bloom`].
pub struct Adder<'a> {
    bloom: &'a Bloom,
    hashes: Vec<u64>,
}

impl Adder<'_> {
    #[inline]
    pub fn add(&mut self, key: &[u8]) {
        if is_digest(key) {
            self.bloom.note_digest();
        }
        self.add_hash(self.bloom.seed.hash(key));
    }

    /// Adds a key by its hash. For a digest key, the caller must also call [`Bloom::note_digest`].
    #[inline]
    pub fn add_hash(&mut self, hash: u64) {
        self.hashes.push(hash);
        if self.hashes.len() == KEYS_AT_ONCE {
            self.set_bits();
        }
    }

    fn set_bits(&mut self) {
        // An atomic change waits for its word, while plain reads overlap.
        let words = self.hashes.iter().map(|hash| self.bloom.word(*hash));
        std::hint::black_box(words.fold(0, |seen, word| seen ^ word.load(Relaxed)));
        for hash in self.hashes.drain(..) {
            self.bloom.word(hash).fetch_or(mask(hash), Relaxed);
        }
    }
}

impl Drop for Adder<'_> {
    fn drop(&mut self) {
        self.set_bits();
    }
}

/// The filter in use, and its successor. A test is valid only under the lock of the live state, together with a search of the recent
/// transfers.
#[derive(Debug, Default)]
pub struct Filter {
    /// Has the key of each transfer that is no longer recent. Without it, every id passes.
    complete: Option<Arc<Bloom>>,
    unfinished: Option<Arc<Bloom>>,
}

impl Filter {
    /// Returns the filter of a table whose keys are all in `bloom`.
    pub fn of(bloom: Bloom) -> Filter {
        Filter {
            complete: Some(Arc::new(bloom)),
            unfinished: None,
        }
    }

    /// Returns false if the table certainly lacks `id`, which has this `hash`.
    #[inline]
    pub fn may_contain(&self, hash: u64, id: &str) -> bool {
        let passes = self.complete.as_ref().is_none_or(|bloom| {
            let has_digest = |key: IdKey<'_>| bloom.has(bloom.seed.hash(key.as_bytes()));
            bloom.has(hash) || self.digest_key(id).is_some_and(has_digest)
        });
        passes && !mutants::on(Mutant::FlushedForgotten)
    }

    /// Returns the keys under which the table can have `id`.
    pub fn keys_of<'a>(&self, id: &'a str) -> impl Iterator<Item = IdKey<'a>> + use<'a> {
        std::iter::once(IdKey::Whole(id.as_bytes())).chain(self.digest_key(id))
    }

    #[inline]
    fn digest_key<'a>(&self, id: &str) -> Option<IdKey<'a>> {
        match &self.complete {
            Some(bloom) if !bloom.has_digests() => None,
            _ => IdKey::digest(id.as_bytes()),
        }
    }

    pub fn in_use(&self) -> Option<Arc<Bloom>> {
        self.complete.clone()
    }

    /// Returns the size of the filter in use.
    pub fn bytes(&self) -> Option<usize> {
        self.complete.as_deref().map(Bloom::bytes)
    }

    /// Returns the filters to which an index flush must add its keys, after it has written them to the table.
    pub fn receivers(&self) -> Vec<Arc<Bloom>> {
        self.complete
            .iter()
            .chain(&self.unfinished)
            .cloned()
            .collect()
    }

    /// Makes `next` a receiver of the keys of index flushes.
    pub fn begin(&mut self, next: Arc<Bloom>) {
        self.unfinished = Some(next);
    }

    /// Puts the filter of [`Filter::begin`] into use. Returns the earlier one, so that the caller can free it without the lock.
    pub fn finish(&mut self) -> Option<Arc<Bloom>> {
        std::mem::replace(&mut self.complete, self.unfinished.take())
    }
}
