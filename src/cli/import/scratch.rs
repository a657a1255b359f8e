//! A list and a map for all that grows with a file. They stay in memory while they are small, so a small import needs no disk. The
//! rest goes to a temporary database of SQLite.

use std::cell::{OnceCell, RefCell};

use hashbrown::HashMap;
use quorate_machine::Fault;
use rusqlite::{Connection, OptionalExtension as _};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::cli::output::Failure;

/// Number of values that a map keeps in memory.
const CACHED_MAX: usize = 4096;
/// Number of values that are written or listed together.
const PAGE_LEN: usize = 256;

/// The result of an access that may need the disk. The state machine reads these maps too, so the error is its own.
pub type Stored<T = ()> = Result<T, Fault>;

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        Failure::refused(fault.to_string())
    }
}

fn failed(error: impl std::fmt::Display) -> Fault {
    Fault::new(format!(
        "a temporary file: {error}\nTMPDIR names another folder"
    ))
}

/// A value that can go to the disk.
pub trait Storable: Clone + Serialize + DeserializeOwned {}

impl<T: Clone + Serialize + DeserializeOwned> Storable for T {}

/// Keys and encoded values in a database that is created with the first one.
#[derive(Default)]
struct Disk(OnceCell<Connection>);

impl Disk {
    fn write<'a, T: Serialize + 'a>(
        &self,
        mut rows: impl Iterator<Item = (&'a [u8], &'a T)>,
    ) -> Stored {
        // Without a name, the database is an unlinked file, which is created when the cache is full. Nobody opens it again, so one
        // endless transaction needs no journal. The table keeps its row ids: the values then lie in the order of their arrival, in
        // which most are read again, and a search reads only keys.
        const CREATE: &str = "PRAGMA journal_mode = OFF; BEGIN;
            CREATE TABLE map (key BLOB PRIMARY KEY, value BLOB)";
        const PUT: &str =
            "INSERT INTO map VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value";
        if self.0.get().is_none() {
            let database = Connection::open("").map_err(failed)?;
            database.execute_batch(CREATE).map_err(failed)?;
            self.0.get_or_init(|| database);
        }
        let database = self.0.get().expect("it was just created");
        let mut put = database.prepare_cached(PUT).map_err(failed)?;
        rows.try_for_each(|(key, value)| {
            let value = postcard::to_stdvec(value).map_err(failed)?;
            put.execute((key, value)).map(drop).map_err(failed)
        })
    }

    fn read<T: DeserializeOwned>(&self, key: &[u8]) -> Stored<Option<T>> {
        let Some(database) = self.0.get() else {
            return Ok(None);
        };
        let mut get = database
            .prepare_cached("SELECT value FROM map WHERE key = ?")
            .map_err(failed)?;
        let bytes: Option<Vec<u8>> = get
            .query_row([key], |row| row.get(0))
            .optional()
            .map_err(failed)?;
        bytes
            .map(|bytes| postcard::from_bytes(&bytes).map_err(failed))
            .transpose()
    }
}

/// Returns the items of the pages that `next_page` gives, up to the first empty page or error.
fn paged<T>(mut next_page: impl FnMut() -> Stored<Vec<T>>) -> impl Iterator<Item = Stored<T>> {
    let mut page = Vec::new().into_iter();
    std::iter::from_fn(move || {
        if page.len() == 0 {
            match next_page() {
                Ok(next) => page = next.into_iter(),
                Err(fault) => return Some(Err(fault)),
            }
        }
        page.next().map(Ok)
    })
}

/// A list that is read from its beginning.
pub struct Tape<T> {
    disk: Disk,
    pages: usize,
    /// The values after the last whole page.
    tail: Vec<T>,
}

impl<T> Default for Tape<T> {
    fn default() -> Tape<T> {
        Tape {
            disk: Disk::default(),
            pages: 0,
            tail: Vec::new(),
        }
    }
}

impl<T: Storable> Tape<T> {
    pub fn of(values: impl Iterator<Item = Stored<T>>) -> Stored<Tape<T>> {
        let mut tape = Tape::default();
        for value in values {
            tape.push(value?)?;
        }
        Ok(tape)
    }

    pub fn len(&self) -> u64 {
        (self.pages * PAGE_LEN + self.tail.len()) as u64
    }

    pub fn push(&mut self, value: T) -> Stored {
        self.tail.push(value);
        if self.tail.len() == PAGE_LEN {
            self.disk
                .write([(&self.pages.to_be_bytes()[..], &self.tail)].into_iter())?;
            self.pages += 1;
            self.tail.clear();
        }
        Ok(())
    }

    pub fn iter(&self) -> impl Iterator<Item = Stored<T>> {
        let mut pages = 0..self.pages;
        let whole = paged(move || match pages.next() {
            Some(page) => Ok(self
                .disk
                .read(&page.to_be_bytes())?
                .expect("each page was written")),
            None => Ok(Vec::new()),
        });
        whole.chain(self.tail.iter().cloned().map(Ok))
    }

    /// Returns the values that `keep` selects.
    pub fn only(&self, mut keep: impl FnMut(&T) -> Stored<bool>) -> Stored<Tape<T>> {
        let mut selected = |value: T| Ok(keep(&value)?.then_some(value));
        Tape::of(
            self.iter()
                .filter_map(|value| value.and_then(&mut selected).transpose()),
        )
    }

    /// Returns the values in the order of their keys. Those with equal keys keep their order.
    pub fn sorted_by(&self, key: impl Fn(&T) -> Vec<u8>) -> Stored<Tape<T>> {
        let mut sorted = DiskMap::default();
        for (place, value) in (0u64..).zip(self.iter()) {
            let value = value?;
            sorted.put([&key(&value)[..], &place.to_be_bytes()].concat(), value)?;
        }
        Tape::of(sorted.iter().map(|pair| Ok(pair?.1)))
    }
}

/// A map in the order of its keys, with a write-back cache.
pub struct DiskMap<T> {
    disk: Disk,
    cache: RefCell<HashMap<Vec<u8>, Cached<T>>>,
}

struct Cached<T> {
    /// `None` stands for a key that the map lacks. The state machine asks for the same missing rows at each command.
    value: Option<T>,
    is_changed: bool,
}

impl<T> Default for DiskMap<T> {
    fn default() -> DiskMap<T> {
        DiskMap {
            disk: Disk::default(),
            cache: RefCell::default(),
        }
    }
}

impl<T: Storable> DiskMap<T> {
    pub fn get(&self, key: impl AsRef<[u8]>) -> Stored<Option<T>> {
        self.inspect(key, T::clone)
    }

    /// Calls `look` with the value of `key`, if there is one.
    pub fn inspect<R>(
        &self,
        key: impl AsRef<[u8]>,
        look: impl FnOnce(&T) -> R,
    ) -> Stored<Option<R>> {
        self.visit(key.as_ref(), |cached| cached.value.as_ref().map(look))
    }

    /// Calls `change` with the value of `key`, if there is one.
    pub fn update<R>(
        &mut self,
        key: impl AsRef<[u8]>,
        change: impl FnOnce(&mut T) -> R,
    ) -> Stored<Option<R>> {
        self.visit(key.as_ref(), |cached| {
            cached.is_changed = true;
            cached.value.as_mut().map(change)
        })
    }

    pub fn put(&mut self, key: impl Into<Vec<u8>>, value: T) -> Stored {
        let (value, is_changed) = (Some(value), true);
        self.keep(key.into(), Cached { value, is_changed })
    }

    /// Returns all keys and values. No key may be empty.
    pub fn iter(&self) -> impl Iterator<Item = Stored<(Vec<u8>, T)>> {
        let mut last = Vec::new();
        paged(move || {
            let page = self.page_after(&last)?;
            if let Some((key, _)) = page.last() {
                last.clone_from(key);
            }
            Ok(page)
        })
    }

    fn page_after(&self, key: &[u8]) -> Stored<Vec<(Vec<u8>, T)>> {
        self.flush()?;
        let database = self.disk.0.get().expect("a flush creates it");
        let list = database.prepare_cached("SELECT key, value FROM map WHERE key > ? ORDER BY key");
        let mut list = list.map_err(failed)?;
        let rows = list.query_map([key], |row| Ok((row.get(0)?, row.get(1)?)));
        let decode = |row: rusqlite::Result<(Vec<u8>, Vec<u8>)>| {
            let (key, value) = row.map_err(failed)?;
            Ok((key, postcard::from_bytes(&value).map_err(failed)?))
        };
        rows.map_err(failed)?.take(PAGE_LEN).map(decode).collect()
    }

    fn visit<R>(&self, key: &[u8], visit: impl FnOnce(&mut Cached<T>) -> R) -> Stored<R> {
        if let Some(cached) = self.cache.borrow_mut().get_mut(key) {
            return Ok(visit(cached));
        }
        let mut cached = Cached {
            value: self.disk.read(key)?,
            is_changed: false,
        };
        let result = visit(&mut cached);
        self.keep(key.to_vec(), cached)?;
        Ok(result)
    }

    fn keep(&self, key: Vec<u8>, cached: Cached<T>) -> Stored {
        if self.cache.borrow().len() >= CACHED_MAX {
            self.flush()?;
        }
        self.cache.borrow_mut().insert(key, cached);
        Ok(())
    }

    /// Empties the cache. It writes in the order of the keys, so that it passes each page of their index once.
    fn flush(&self) -> Stored {
        let mut cache = self.cache.borrow_mut();
        let changed = cache.iter().filter(|(_, cached)| cached.is_changed);
        let mut rows = Vec::from_iter(
            changed.filter_map(|(key, cached)| Some((&key[..], cached.value.as_ref()?))),
        );
        rows.sort_unstable_by(|one, other| one.0.cmp(other.0));
        self.disk.write(rows.into_iter())?;
        cache.clear();
        Ok(())
    }
}

impl<T: Storable + Default> DiskMap<T> {
    /// Calls `change` with the value of `key`, which begins as the default.
    pub fn upsert<R>(
        &mut self,
        key: impl AsRef<[u8]>,
        change: impl FnOnce(&mut T) -> R,
    ) -> Stored<R> {
        self.visit(key.as_ref(), |cached| {
            cached.is_changed = true;
            change(cached.value.get_or_insert_default())
        })
    }
}

/// Divides `items` into groups. `joins` says whether the next item belongs to the group so far, which is not empty.
pub fn groups<T>(
    items: impl Iterator<Item = Stored<T>>,
    mut joins: impl FnMut(&[T], &T) -> bool,
) -> impl Iterator<Item = Stored<Vec<T>>> {
    let mut items = items.peekable();
    std::iter::from_fn(move || {
        let mut group = Vec::new();
        // An error replaces its group, because a part of a chain must not look like a whole one.
        let mut belongs = |group: &[T], next: &Stored<T>| {
            group.is_empty() || next.as_ref().map_or(true, |next| joins(group, next))
        };
        while let Some(next) = items.next_if(|next| belongs(&group, next)) {
            match next {
                Ok(next) => group.push(next),
                Err(fault) => return Some(Err(fault)),
            }
        }
        (!group.is_empty()).then_some(Ok(group))
    })
}

/// Divides `items` into groups of `len`.
pub fn chunks<T>(
    items: impl Iterator<Item = Stored<T>>,
    len: usize,
) -> impl Iterator<Item = Stored<Vec<T>>> {
    groups(items, move |group, _| group.len() < len)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_keeps_its_changes_and_its_order_beyond_its_cache() {
        let (mut map, count) = (DiskMap::<String>::default(), 3 * CACHED_MAX);
        for number in (0..count).rev() {
            map.put(number.to_be_bytes(), "first".to_owned()).unwrap();
        }
        let text = |number: usize| "x".repeat(number % 40);
        for number in 0..count {
            map.update(number.to_be_bytes(), |value| *value = text(number))
                .unwrap()
                .unwrap();
        }
        assert!(map.cache.borrow().len() <= CACHED_MAX);
        assert_eq!(map.get("other").unwrap(), None);
        assert!(
            map.iter()
                .map(|pair| pair.unwrap().1)
                .eq((0..count).map(text))
        );
    }

    #[test]
    fn a_sorted_tape_keeps_the_order_of_equal_keys() {
        for count in [0, PAGE_LEN, 2 * CACHED_MAX + 1] {
            let tape = Tape::of((0..count).map(Ok)).unwrap();
            let sorted = tape
                .sorted_by(|number| (number % 3).to_be_bytes().to_vec())
                .unwrap();
            let mut wanted = Vec::from_iter(0..count);
            wanted.sort_by_key(|number| number % 3);
            assert_eq!(sorted.iter().collect::<Stored<Vec<_>>>().unwrap(), wanted);
        }
    }
}
