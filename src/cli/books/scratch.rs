//! A list and a map in temporary files, so that the memory of an import does not grow with the books.

use std::collections::HashMap;
use std::fs::File;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::marker::PhantomData;
use std::os::unix::fs::FileExt as _;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::cli::output::{Failure, Result};

/// Number of values that a map keeps in memory.
const CACHED_MAX: usize = 4096;
/// Number of slots of a new map.
const FIRST_SLOTS: u64 = 1024;
const SLOT_BYTES: usize = 32;

fn failed(error: impl std::fmt::Display) -> Failure {
    let folder = std::env::temp_dir();
    Failure::refused(format!(
        "a temporary file in {}: {error}\nTMPDIR names another folder",
        folder.display()
    ))
}

/// A list that is written first, and then read from its beginning.
pub struct Tape<T> {
    out: BufWriter<File>,
    len: u64,
    values: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Tape<T> {
    pub fn new() -> Result<Tape<T>> {
        Ok(Tape {
            out: BufWriter::new(tempfile::tempfile().map_err(failed)?),
            len: 0,
            values: PhantomData,
        })
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    pub fn push(&mut self, value: &T) -> Result {
        let bytes = postcard::to_stdvec(value).map_err(failed)?;
        self.len += 1;
        self.out
            .write_all(&bytes.len().to_le_bytes())
            .map_err(failed)?;
        self.out.write_all(&bytes).map_err(failed)
    }

    /// Returns the values. All readers share one position, so only the last one is valid.
    pub fn read(&mut self) -> Result<impl Iterator<Item = Result<T>> + use<T>> {
        self.out.rewind().map_err(failed)?;
        let mut input = BufReader::new(self.out.get_ref().try_clone().map_err(failed)?);
        Ok((0..self.len).map(move |_| {
            let mut len = [0; size_of::<usize>()];
            input.read_exact(&mut len).map_err(failed)?;
            let mut bytes = vec![0; usize::from_le_bytes(len)];
            input.read_exact(&mut bytes).map_err(failed)?;
            postcard::from_bytes(&bytes).map_err(failed)
        }))
    }
}

/// The place of a value in the file of values. A slot without room is free.
#[derive(Clone, Copy, Default)]
struct Slot {
    hash: u128,
    offset: u64,
    room: u64,
}

impl Slot {
    fn encode(self) -> Vec<u8> {
        [
            &self.hash.to_le_bytes()[..],
            &self.offset.to_le_bytes(),
            &self.room.to_le_bytes(),
        ]
        .concat()
    }

    fn decode(bytes: &[u8; SLOT_BYTES]) -> Slot {
        const FITS: &str = "a slot has these bytes";
        Slot {
            hash: u128::from_le_bytes(bytes[..16].try_into().expect(FITS)),
            offset: u64::from_le_bytes(bytes[16..24].try_into().expect(FITS)),
            room: u64::from_le_bytes(bytes[24..].try_into().expect(FITS)),
        }
    }
}

/// A hash table with linear probing, in a file. It is at most half full.
struct Slots {
    file: File,
    count: u64,
    used: u64,
}

impl Slots {
    fn new(count: u64) -> io::Result<Slots> {
        let file = tempfile::tempfile()?;
        file.set_len(count * SLOT_BYTES as u64)?;
        Ok(Slots {
            file,
            count,
            used: 0,
        })
    }

    /// Returns the slot with this `hash`, or else a free one for it, and its offset.
    fn find(&self, hash: u128) -> io::Result<(Slot, u64)> {
        let mut number =
            u64::try_from(hash % u128::from(self.count)).expect("it is below the count");
        loop {
            let (mut bytes, at) = ([0; SLOT_BYTES], number * SLOT_BYTES as u64);
            self.file.read_exact_at(&mut bytes, at)?;
            let slot = Slot::decode(&bytes);
            if slot.room == 0 || slot.hash == hash {
                return Ok((slot, at));
            }
            number = (number + 1) % self.count;
        }
    }

    fn set(&mut self, slot: Slot) -> io::Result<()> {
        if self.used * 2 >= self.count {
            self.grow()?;
        }
        let (old, at) = self.find(slot.hash)?;
        self.used += u64::from(old.room == 0);
        self.file.write_all_at(&slot.encode(), at)
    }

    fn grow(&mut self) -> io::Result<()> {
        let old = std::mem::replace(self, Slots::new(self.count * 4)?);
        let (mut input, mut bytes) = (BufReader::new(old.file), [0; SLOT_BYTES]);
        for _ in 0..old.count {
            input.read_exact(&mut bytes)?;
            let slot = Slot::decode(&bytes);
            if slot.room > 0 {
                self.set(slot)?;
            }
        }
        Ok(())
    }
}

struct Cached<T> {
    value: T,
    is_changed: bool,
    /// Where an earlier version is stored.
    slot: Slot,
}

/// A map from ids to values, with a write-back cache. A keyed hash of 128 bits stands for each id.
pub struct DiskMap<T> {
    cache: HashMap<String, Cached<T>>,
    hashers: [RandomState; 2],
    slots: Slots,
    values: File,
    end: u64,
}

impl<T: Serialize + DeserializeOwned> DiskMap<T> {
    pub fn new() -> Result<DiskMap<T>> {
        Ok(DiskMap {
            cache: HashMap::new(),
            hashers: [RandomState::new(), RandomState::new()],
            slots: Slots::new(FIRST_SLOTS).map_err(failed)?,
            values: tempfile::tempfile().map_err(failed)?,
            end: 0,
        })
    }

    pub fn get(&mut self, id: &str) -> Result<Option<&T>> {
        Ok(self.load(id)?.map(|cached| &cached.value))
    }

    pub fn get_mut(&mut self, id: &str) -> Result<Option<&mut T>> {
        Ok(self.load(id)?.map(|cached| {
            cached.is_changed = true;
            &mut cached.value
        }))
    }

    /// Adds the value of an `id` that the map lacks.
    pub fn insert(&mut self, id: String, value: T) -> Result {
        self.make_room()?;
        self.cache.insert(
            id,
            Cached {
                value,
                is_changed: true,
                slot: Slot::default(),
            },
        );
        Ok(())
    }

    fn hash(&self, id: &str) -> u128 {
        let [high, low] = self
            .hashers
            .each_ref()
            .map(|hasher| u128::from(hasher.hash_one(id)));
        (high << 64) | low
    }

    fn load(&mut self, id: &str) -> Result<Option<&mut Cached<T>>> {
        if !self.cache.contains_key(id) {
            let (slot, _) = self.slots.find(self.hash(id)).map_err(failed)?;
            if slot.room == 0 {
                return Ok(None);
            }
            let mut bytes = vec![0; usize::try_from(slot.room).map_err(failed)?];
            self.values
                .read_exact_at(&mut bytes, slot.offset)
                .map_err(failed)?;
            let value = postcard::from_bytes(&bytes).map_err(failed)?;
            self.make_room()?;
            self.cache.insert(
                id.to_owned(),
                Cached {
                    value,
                    is_changed: false,
                    slot,
                },
            );
        }
        Ok(self.cache.get_mut(id))
    }

    /// Empties a full cache.
    fn make_room(&mut self) -> Result {
        if self.cache.len() < CACHED_MAX {
            return Ok(());
        }
        for (
            id,
            Cached {
                value,
                is_changed,
                mut slot,
            },
        ) in std::mem::take(&mut self.cache)
        {
            if !is_changed {
                continue;
            }
            let mut bytes = postcard::to_stdvec(&value).map_err(failed)?;
            if bytes.len() as u64 > slot.room {
                // Sums get longer, and should then still fit.
                bytes.resize(bytes.len() + 8, 0);
                slot = Slot {
                    hash: self.hash(&id),
                    offset: self.end,
                    room: bytes.len() as u64,
                };
                self.end += slot.room;
                self.slots.set(slot).map_err(failed)?;
            }
            self.values
                .write_all_at(&bytes, slot.offset)
                .map_err(failed)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_keeps_values_that_grow_and_shrink_beyond_its_cache() {
        let (mut map, count) = (DiskMap::<String>::new().unwrap(), 3 * CACHED_MAX);
        for number in 0..count {
            map.insert(number.to_string(), "first".to_owned()).unwrap();
        }
        for number in 0..count {
            *map.get_mut(&number.to_string()).unwrap().unwrap() = "x".repeat(number % 40);
        }
        for number in 0..count {
            assert_eq!(
                map.get(&number.to_string()).unwrap(),
                Some(&"x".repeat(number % 40))
            );
        }
        assert_eq!(map.get("other").unwrap(), None);
        assert!(map.cache.len() <= CACHED_MAX);
    }
}
