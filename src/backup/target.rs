//! Requests to a directory or a bucket, repeated for as long as their caller can wait.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::error::{Error, Result};
use crate::location::Location;
use crate::store::bucket::Bucket;
use crate::store::directory::Directory;
use crate::store::requests::{Attempt, Store, StoreError};
use crate::store::s3::Environment;

/// The pause after a failed request. It doubles with each further failure.
const PAUSE_FIRST: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Minimum time between two warnings that requests wait.
const WARN_EVERY: Duration = Duration::from_secs(30);
/// Number of deletions that are repeated together.
const DELETIONS: usize = 200;

/// The place that has the backups of any number of clusters. It must not be used or dropped on an
/// async thread.
pub struct Target {
    location: Location,
    store: Box<dyn Store>,
    patience: Duration,
    is_wanted: Box<dyn Fn() -> bool + Send + Sync>,
    warned: Mutex<Option<Instant>>,
    /// The names of the objects whose last read has shown damage.
    damaged: Mutex<BTreeSet<String>>,
}

impl Target {
    /// Prepares requests to `location`, but sends none.
    ///
    /// # Errors
    /// If the environment has no valid settings for a bucket.
    pub fn open(location: &Location) -> Result<Target> {
        let store: Box<dyn Store> = match location {
            Location::Directory(path) => Box::new(Directory(path.clone())),
            Location::Bucket { name, prefix } => {
                Box::new(Bucket::new(Environment::of_process(), name, prefix)?)
            }
        };
        Ok(Target::over(store, location.clone()))
    }

    pub(crate) fn over(store: Box<dyn Store>, location: Location) -> Target {
        Target {
            location,
            store,
            patience: Duration::ZERO,
            is_wanted: Box::new(|| true),
            warned: Mutex::default(),
            damaged: Mutex::default(),
        }
    }

    /// Lets each request wait out passing trouble for up to `patience`, while `is_wanted` holds.
    #[must_use]
    pub fn with_patience(
        self,
        patience: Duration,
        is_wanted: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Target {
        let is_wanted = Box::new(is_wanted);
        Target {
            patience,
            is_wanted,
            ..self
        }
    }

    pub(crate) fn location(&self) -> &Location {
        &self.location
    }

    /// Remembers what `read` has shown about the object `name`, and returns it.
    pub(crate) fn note<T>(&self, name: String, read: Result<T>) -> Result<T> {
        match &read {
            Ok(_) => {
                self.damaged.lock().remove(&name);
            }
            Err(Error::Damaged { .. } | Error::WrongKey { .. }) => {
                self.damaged.lock().insert(name);
            }
            Err(_) => {}
        }
        read
    }

    pub(crate) fn is_damaged(&self, name: &str) -> bool {
        self.damaged.lock().contains(name)
    }

    /// Repeats `request` while its trouble may pass.
    fn repeat<T>(&self, mut request: impl FnMut() -> Attempt<T>) -> Attempt<T> {
        let (mut failing_since, mut pause) = (None, PAUSE_FIRST);
        loop {
            let why = match request() {
                Err(StoreError::Passing(why)) => why,
                result => return result,
            };
            let waited = failing_since.get_or_insert_with(Instant::now).elapsed();
            if waited >= self.patience || !(self.is_wanted)() {
                return Err(StoreError::Passing(why));
            }
            let mut warned = self.warned.lock();
            if warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                *warned = Some(Instant::now());
                let left = self.patience.saturating_sub(waited).as_secs_f64();
                tracing::warn!("waiting up to {left:.0} s for the backup target: {why}");
            }
            drop(warned);
            thread::sleep(pause);
            pause = PAUSE_MAX.min(2 * pause);
        }
    }

    /// Sends a request about the object `name`, which may be absent.
    fn ask_for<T>(&self, name: &str, request: impl FnMut() -> Attempt<T>) -> Result<T> {
        self.repeat(request).map_err(|error| match error {
            StoreError::Absent(_) => Error::Missing(name.to_owned()),
            StoreError::TooLarge(_) => Error::Damaged {
                object: name.to_owned(),
                why: error.to_string(),
            },
            StoreError::Passing(why) | StoreError::Refused(why) => Error::Target(why),
        })
    }

    /// Sends a request for which any error is a fault of the target.
    fn ask<T>(&self, request: impl FnMut() -> Attempt<T>) -> Result<T> {
        self.repeat(request)
            .map_err(|error| Error::Target(error.to_string()))
    }

    /// Reads a whole object, unless it has more than `len_max` bytes.
    pub(crate) fn get(&self, name: &str, len_max: u64) -> Result<Bytes> {
        self.ask_for(name, || self.store.get(name, len_max))
    }

    pub(crate) fn size(&self, name: &str) -> Result<u64> {
        self.ask_for(name, || self.store.size(name))
    }

    pub(crate) fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes> {
        self.ask_for(name, || self.store.get_range(name, range.clone()))
    }

    pub(crate) fn put(&self, name: &str, bytes: &Bytes) -> Result {
        self.ask(|| self.store.put(name, bytes))
    }

    /// Writes an object with one request for each of its `parts`. It does not appear if a part is
    /// an error. The caller must read it back.
    pub(crate) fn put_parts(
        &self,
        name: &str,
        parts: &mut dyn Iterator<Item = Result<Bytes>>,
    ) -> Result {
        let mut upload = self.ask(|| self.store.begin(name))?;
        for part in parts {
            let part = part?;
            self.ask_for(name, || upload.append(&part))?;
        }
        match self.ask_for(name, || upload.finish()) {
            // An attempt whose response was lost may have finished the upload.
            Err(Error::Missing(_)) => Ok(()),
            finished => finished,
        }
    }

    /// See [`Store::list`].
    pub(crate) fn list(&self, folder: &str, after: Option<&str>) -> Result<BTreeMap<String, u64>> {
        self.ask(|| self.store.list(folder, after))
    }

    pub(crate) fn folders(&self, folder: &str) -> Result<Vec<String>> {
        self.ask(|| self.store.folders(folder))
    }

    /// See [`Store::delete`].
    pub(crate) fn delete(&self, names: &[String]) -> Result {
        let mut groups = names.chunks(DELETIONS);
        groups.try_for_each(|names| self.ask(|| self.store.delete(names)))
    }

    pub(crate) fn delete_folder(&self, folder: &str) -> Result {
        self.ask(|| self.store.delete_folder(folder))
    }

    /// See [`Store::delete_leftovers`].
    pub(crate) fn delete_leftovers(&self, folder: &str, oldest_ns: u64) -> Result {
        self.ask(|| self.store.delete_leftovers(folder, oldest_ns))
    }
}
