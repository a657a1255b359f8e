//! A directory whose requests go wrong as a test demands.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_test_support::random::Random;

use crate::objects::HEAD;
use crate::store::directory::Directory;
use crate::store::requests::{Attempt, Store, StoreError, Upload};

#[derive(Default)]
pub struct Faults {
    /// All changes after this number fail, as if the process had been killed.
    pub changes_left: Option<usize>,
    /// Lists leave out the objects whose names contain one of these texts.
    pub unlisted: Vec<String>,
    /// With this, one in so many requests fails, loses its response, or loses a part of its data.
    pub chance: Option<(Random, u64)>,
    /// Is called with the name of each object that is read whole.
    pub on_get: Option<Arc<OnGet>>,
}

pub type OnGet = dyn Fn(&str) + Send + Sync;

pub struct Faulty {
    pub directory: Directory,
    pub faults: Arc<Mutex<Faults>>,
}

impl Faulty {
    fn strikes(&self) -> bool {
        let chance = &mut self.faults.lock().chance;
        chance
            .as_mut()
            .is_some_and(|(random, odds)| random.below(*odds) == 0)
    }

    fn pass(&self) -> Attempt {
        if self.strikes() {
            return Err(StoreError::Passing("disturbed".to_owned()));
        }
        Ok(())
    }

    fn change<T>(&self, request: impl FnOnce() -> Attempt<T>) -> Attempt<T> {
        if let Some(left) = &mut self.faults.lock().changes_left {
            *left = left
                .checked_sub(1)
                .ok_or(StoreError::Refused("killed".to_owned()))?;
        }
        self.pass()?;
        request()
    }

    /// The response to such a change can be lost after it has taken effect.
    fn lasting_change(&self, request: impl FnOnce() -> Attempt) -> Attempt {
        self.change(request).and_then(|()| self.pass())
    }
}

impl Store for Faulty {
    fn get(&self, name: &str, len_max: u64) -> Attempt<Bytes> {
        let on_get = self.faults.lock().on_get.clone();
        if let Some(on_get) = on_get {
            on_get(name);
        }
        self.pass().and_then(|()| self.directory.get(name, len_max))
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Attempt<Bytes> {
        self.pass()
            .and_then(|()| self.directory.get_range(name, range))
    }

    fn size(&self, name: &str) -> Attempt<u64> {
        self.pass().and_then(|()| self.directory.size(name))
    }

    fn put(&self, name: &str, bytes: &Bytes) -> Attempt {
        let mut stored = bytes.to_vec();
        // No order of requests protects an object that the store damages while it replaces it.
        let is_new = !name.ends_with(HEAD) && self.directory.size(name).is_err();
        if is_new && self.strikes() {
            stored.fill(0);
        }
        self.lasting_change(|| self.directory.put(name, &stored.into()))
    }

    fn begin(&self, name: &str) -> Attempt<Box<dyn Upload + '_>> {
        let upload = self.change(|| self.directory.begin(name))?;
        Ok(Box::new(FaultyUpload {
            store: self,
            upload,
        }))
    }

    fn list(&self, folder: &str, after: Option<&str>) -> Attempt<BTreeMap<String, u64>> {
        self.pass()?;
        let (mut sizes, unlisted) = (
            self.directory.list(folder, after)?,
            self.faults.lock().unlisted.clone(),
        );
        sizes.retain(|name, _| {
            !unlisted
                .iter()
                .any(|text| format!("{folder}/{name}").contains(text))
        });
        if self.strikes() {
            sizes.pop_last();
            sizes.retain(|_, _| !self.strikes());
        }
        Ok(sizes)
    }

    fn folders(&self, folder: &str) -> Attempt<Vec<String>> {
        self.pass().and_then(|()| self.directory.folders(folder))
    }

    fn delete(&self, names: &[String]) -> Attempt {
        self.lasting_change(|| self.directory.delete(names))
    }

    fn delete_folder(&self, folder: &str) -> Attempt {
        self.lasting_change(|| self.directory.delete_folder(folder))
    }

    fn delete_leftovers(&self, folder: &str, oldest_ns: u64) -> Attempt {
        self.lasting_change(|| self.directory.delete_leftovers(folder, oldest_ns))
    }
}

struct FaultyUpload<'a> {
    store: &'a Faulty,
    upload: Box<dyn Upload + 'a>,
}

impl Upload for FaultyUpload<'_> {
    fn append(&mut self, part: &Bytes) -> Attempt {
        self.store.change(|| self.upload.append(part))
    }

    fn finish(&mut self) -> Attempt {
        self.store.lasting_change(|| self.upload.finish())
    }
}
