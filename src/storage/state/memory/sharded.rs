//! Hash tables that grow in small steps.
//!
//! A plain hash table moves all its entries when it doubles. With millions of entries, that takes a fifth of a second, and no request is
//! served meanwhile, because the state is locked. These tables consist of shards that double one by one. Shards of equal size would
//! all do so at about the same time, so the largest shard gets twice the share of the smallest.

use std::hash::{BuildHasher as _, Hash};

use hashbrown::{DefaultHashBuilder, HashTable};

use crate::state::db::layout::as_index;

#[cfg(test)]
mod tests;

const SHARD_BITS: u32 = 8;
const SHARDS: usize = 1 << SHARD_BITS;

/// Returns the shard of a hash. It follows from the bits 32 to 47, because a shard itself uses the lowest and the highest ones.
#[inline]
fn shard_of(hash: u64) -> usize {
    const ONE: u64 = 1 << 16;
    let x = (hash >> 32) % ONE;
    // The parabola x (4 - x) / 3 rises from 0 to 1, at first twice as fast as at the end.
    as_index((x * (4 * ONE - x) / 3) >> (32 - SHARD_BITS))
}

/// A [`HashTable`] in shards. The methods with the same names do the same.
#[derive(Debug)]
pub struct ShardedTable<T> {
    shards: Box<[HashTable<T>; SHARDS]>,
    len: usize,
    allocation_size: usize,
}

impl<T> Default for ShardedTable<T> {
    fn default() -> ShardedTable<T> {
        ShardedTable {
            shards: Box::new([const { HashTable::new() }; SHARDS]),
            len: 0,
            allocation_size: 0,
        }
    }
}

impl<T> ShardedTable<T> {
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub fn allocation_size(&self) -> usize {
        self.allocation_size
    }

    #[inline]
    pub fn find(&self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<&T> {
        self.shards[shard_of(hash)].find(hash, is_it)
    }

    #[inline]
    pub fn find_mut(&mut self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<&mut T> {
        self.shards[shard_of(hash)].find_mut(hash, is_it)
    }

    #[inline]
    pub fn insert_unique(&mut self, hash: u64, entry: T, hasher: impl Fn(&T) -> u64) {
        let shard = &mut self.shards[shard_of(hash)];
        if shard.len() == shard.capacity() {
            self.allocation_size -= shard.allocation_size();
            shard.reserve(1, &hasher);
            self.allocation_size += shard.allocation_size();
        }
        shard.insert_unique(hash, entry, hasher);
        self.len += 1;
    }

    /// Removes the entry that [`ShardedTable::find`] would return.
    pub fn remove(&mut self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<T> {
        let found = self.shards[shard_of(hash)].find_entry(hash, is_it).ok()?;
        self.len -= 1;
        Some(found.remove().0)
    }

    pub fn clear(&mut self) {
        self.shards.iter_mut().for_each(HashTable::clear);
        self.len = 0;
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.shards.iter().flatten()
    }
}

/// A map in shards.
#[derive(Debug)]
pub struct ShardedMap<K, V> {
    table: ShardedTable<(K, V)>,
    hasher: DefaultHashBuilder,
    /// The shard that [`ShardedMap::sweep`] examines next.
    next_swept: usize,
    /// Number of entries that earlier calls of that function could have examined in addition.
    sweep_credit: usize,
}

impl<K, V> Default for ShardedMap<K, V> {
    fn default() -> ShardedMap<K, V> {
        ShardedMap {
            table: ShardedTable::default(),
            hasher: DefaultHashBuilder::default(),
            next_swept: 0,
            sweep_credit: 0,
        }
    }
}

impl<K: Copy + Eq + Hash, V> ShardedMap<K, V> {
    #[inline]
    pub fn len(&self) -> usize {
        self.table.len()
    }

    #[inline]
    pub fn allocation_size(&self) -> usize {
        self.table.allocation_size()
    }

    #[inline]
    pub fn get(&self, key: K) -> Option<&V> {
        let hash = self.hasher.hash_one(key);
        let (_, value) = self.table.find(hash, |(other, _)| *other == key)?;
        Some(value)
    }

    /// Stores the value of `key`. Returns the one that it replaces.
    #[inline]
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let hash = self.hasher.hash_one(key);
        if let Some((_, old)) = self.table.find_mut(hash, |(other, _)| *other == key) {
            return Some(std::mem::replace(old, value));
        }
        let hasher = |(key, _): &(K, V)| self.hasher.hash_one(key);
        self.table.insert_unique(hash, (key, value), hasher);
        None
    }

    pub fn remove(&mut self, key: K) {
        let hash = self.hasher.hash_one(key);
        self.table.remove(hash, |(other, _)| *other == key);
    }

    /// Returns the entries in any order.
    pub fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.table.iter()
    }

    /// Removes the values for which `stays` returns false, incrementally: the calls go round the shards, and examine `count` entries
    /// on average.
    pub fn sweep(&mut self, count: usize, stays: impl Fn(&V) -> bool) {
        let table = &mut self.table;
        self.sweep_credit += count;
        for _ in 0..SHARDS {
            let shard = &mut table.shards[self.next_swept];
            let Some(credit) = self.sweep_credit.checked_sub(shard.len()) else {
                return;
            };
            table.len -= shard.len();
            table.allocation_size -= shard.allocation_size();
            shard.retain(|(_, value)| stays(value));
            shard.shrink_to_fit(|(key, _)| self.hasher.hash_one(key));
            table.len += shard.len();
            table.allocation_size += shard.allocation_size();
            (self.next_swept, self.sweep_credit) = ((self.next_swept + 1) % SHARDS, credit);
        }
        self.sweep_credit = 0;
    }
}
