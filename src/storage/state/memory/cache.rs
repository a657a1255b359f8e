//! Caches of limited size: rows of the key-value store, numbers of accounts, and auxiliary rows.
//!
//! Every write to a key first needs the creation position and the version of the key, and most reads need a key that was written or
//! read a short time ago. Looking a row up in a memtable of RocksDB is slow, because every step of the search misses the processor's
//! cache. A cached row is always equal to the row in the tables. The cache changes only together with the overlay, which has the newer
//! rows: both are in the state in memory, behind one lock. The number of an account never changes, so a cached number never becomes
//! wrong.

use bytes::Bytes;
use quorate_machine::KvMeta;

use super::sharded::ShardedTable;
use crate::state::db::layout::{KvCell, as_index};
use crate::state::db::table_checksum::Seed;

#[cfg(test)]
mod tests;

/// Cache of limited size. Two generations limit its size. When the young generation is full, it becomes the old one, and the previous
/// old one is dropped. An entry that is used returns to the young generation. Unlike an LRU cache, this cache has no list that every
/// look-up must update. Readers that share a lock use [`BoundedCache::peek`], which leaves an entry where it is.
#[derive(Debug)]
pub struct BoundedCache<V, K: ?Sized = str> {
    seed: Seed,
    young: Generation<V>,
    /// Older entries. If a key is in both generations, the entry in `young` is valid.
    old: Generation<V>,
    /// Returns the size of an entry.
    size: fn(&K, &V) -> usize,
    /// Maximum size of one generation.
    generation_max: usize,
}

/// One generation of a cache. All its keys are stored in one buffer.
#[derive(Debug)]
struct Generation<V> {
    entries: ShardedTable<Entry<V>>,
    keys: Vec<u8>,
    size: usize,
}

#[derive(Debug)]
struct Entry<V> {
    hash: u64,
    /// Offset of the key in the buffer, and its length.
    start: u32,
    len: u32,
    value: V,
}

impl<V> Entry<V> {
    #[inline]
    fn is(&self, keys: &[u8], hash: u64, key: &[u8]) -> bool {
        let start = as_index(self.start);
        self.hash == hash && keys[start..start + as_index(self.len)] == *key
    }
}

impl<V> Default for Generation<V> {
    fn default() -> Generation<V> {
        Generation {
            entries: ShardedTable::default(),
            keys: Vec::new(),
            size: 0,
        }
    }
}

impl<V> Generation<V> {
    fn get(&self, hash: u64, key: &[u8]) -> Option<&V> {
        let found = self.entries.find(hash, |e| e.is(&self.keys, hash, key));
        found.map(|entry| &entry.value)
    }

    /// Removes an entry. Its key stays in the buffer until the generation ends.
    fn remove(&mut self, hash: u64, key: &[u8]) -> Option<V> {
        let is = |entry: &Entry<V>| entry.is(&self.keys, hash, key);
        Some(self.entries.remove(hash, is)?.value)
    }

    /// Stores an entry. Returns the value that it replaces.
    fn set(&mut self, hash: u64, key: &[u8], value: V) -> Option<V> {
        let is = |entry: &Entry<V>| entry.is(&self.keys, hash, key);
        if let Some(entry) = self.entries.find_mut(hash, is) {
            return Some(std::mem::replace(&mut entry.value, value));
        }
        let offset = |bytes| u32::try_from(bytes).expect("a generation is far below 4 GiB");
        let entry = Entry {
            hash,
            start: offset(self.keys.len()),
            len: offset(key.len()),
            value,
        };
        self.keys.extend_from_slice(key);
        self.entries.insert_unique(hash, entry, |entry| entry.hash);
        None
    }
}

impl<V: Clone, K: AsRef<[u8]> + ?Sized> BoundedCache<V, K> {
    /// Creates an empty cache. `size` returns the size of an entry, and `max` is the maximum size of all entries.
    pub fn new(seed: Seed, max: usize, size: fn(&K, &V) -> usize) -> BoundedCache<V, K> {
        BoundedCache {
            seed,
            young: Generation::default(),
            old: Generation::default(),
            size,
            generation_max: max / 2,
        }
    }

    /// Returns the cached value of `key`, if any.
    pub fn peek(&self, key: &K) -> Option<&V> {
        let hash = self.seed.hash(key.as_ref());
        self.young
            .get(hash, key.as_ref())
            .or_else(|| self.old.get(hash, key.as_ref()))
    }

    /// Returns the cached value of `key`, if any, and keeps it in the cache for longer.
    pub fn get(&mut self, key: &K) -> Option<V> {
        self.read(key, V::clone)
    }

    /// Does the same as [`BoundedCache::get`], but returns only the part of the value that `part` selects.
    pub fn read<T>(&mut self, key: &K, part: impl FnOnce(&V) -> T) -> Option<T> {
        let hash = self.seed.hash(key.as_ref());
        if let Some(value) = self.young.get(hash, key.as_ref()) {
            return Some(part(value));
        }
        let value = self.old.remove(hash, key.as_ref())?;
        let part = part(&value);
        self.put(hash, key, value);
        Some(part)
    }

    /// Stores the value of `key`.
    pub fn set(&mut self, key: &K, value: V) {
        self.put(self.seed.hash(key.as_ref()), key, value);
    }

    /// Removes `key`.
    pub fn remove(&mut self, key: &K) {
        let hash = self.seed.hash(key.as_ref());
        self.young.remove(hash, key.as_ref());
        self.old.remove(hash, key.as_ref());
    }

    fn put(&mut self, hash: u64, key: &K, value: V) {
        if self.young.size >= self.generation_max {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.size += (self.size)(key, &value);
        // Otherwise, writes to the same keys would end generations although all these keys fit.
        if let Some(replaced) = self.young.set(hash, key.as_ref(), value) {
            self.young.size -= (self.size)(key, &replaced);
        }
    }
}

/// Maximum size of a cached value, in bytes. Of larger values, only the metadata is cached.
pub const VALUE_BYTES_MAX: usize = 16 << 10;
/// Maximum size of a value that is cached before a client has read it. The memtables have it twice already.
const UNREAD_BYTES_MAX: usize = 512;
/// Approximate memory that a row takes in addition to its key and its value, in bytes.
const ROW_BYTES: usize = size_of::<Entry<CachedKey>>() + 32;

/// Row of a key in the tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CachedKey {
    /// Metadata of the key.
    pub meta: KvMeta,
    /// Hash of the key's row. It is needed to remove the row from the table checksum.
    pub hash: u64,
    /// Length of the value, in bytes.
    pub len: usize,
    /// Value of the key. `None` if it is too large for the cache.
    value: Option<Bytes>,
}

impl CachedKey {
    /// Describes the row `cell`, whose hash is `hash`.
    pub fn new(cell: KvCell, hash: u64) -> CachedKey {
        let KvCell { meta, value } = cell;
        let len = value.len();
        let value = (len <= VALUE_BYTES_MAX).then_some(value);
        CachedKey {
            meta,
            hash,
            len,
            value,
        }
    }

    /// Does the same as [`CachedKey::new`] for a row that only a write has needed.
    pub fn unread(cell: KvCell, hash: u64) -> CachedKey {
        let mut cached = CachedKey::new(cell, hash);
        cached.value.take_if(|value| value.len() > UNREAD_BYTES_MAX);
        cached
    }

    /// Returns the row, if its value is cached.
    pub fn cell(&self) -> Option<KvCell> {
        let value = self.value.clone()?;
        let meta = self.meta;
        Some(KvCell { meta, value })
    }

    /// Returns the approximate memory that this row of `key` takes, in bytes.
    pub fn size(key: &[u8], cached: &CachedKey) -> usize {
        key.len() + cached.value.as_ref().map_or(0, Bytes::len) + ROW_BYTES
    }
}
