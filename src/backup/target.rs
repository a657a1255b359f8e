//! Requests to a directory or a bucket. An object appears whole and durably, or not at all.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt as _};
use quorate_storage::directory;
use tokio::runtime::{Builder, Runtime};
use tracing::Dispatch;

use crate::error::{Error, Result};
use crate::location::Location;
use crate::s3::Environment;

/// A temporary file of this age belongs to no running upload.
const LEFTOVER_AGE: Duration = Duration::from_secs(3600);

/// The place that has the backups of any number of clusters. It must not be used or dropped on an
/// async thread.
pub struct Target {
    location: Location,
    store: Store,
    environment: Environment,
    /// Signatures and TLS cost much CPU time, which the threads of consensus must not spend.
    runtime: Runtime,
    /// All changes after this number fail, as if the process had been killed.
    #[cfg(test)]
    pub(crate) changes_left: std::cell::Cell<usize>,
    /// Lists leave out the objects whose names contain one of these texts, as if `stat` had failed.
    #[cfg(test)]
    pub(crate) unlisted: Vec<String>,
}

enum Store {
    Directory(std::path::PathBuf),
    Bucket(Arc<dyn ObjectStore>),
}

impl Target {
    /// Prepares requests to `location`, but sends none.
    ///
    /// # Errors
    /// If the environment has no valid settings for a bucket.
    pub fn open(location: &Location) -> Result<Target> {
        let environment = Environment::of_process();
        let store = match location {
            Location::Directory(path) => Store::Directory(path.clone()),
            Location::Bucket { name, prefix } => {
                let client = environment.client(name)?;
                Store::Bucket(Arc::new(PrefixStore::new(client, prefix.as_str())))
            }
        };
        Ok(Target {
            location: location.clone(),
            store,
            environment,
            runtime: Builder::new_current_thread().enable_all().build()?,
            #[cfg(test)]
            changes_left: usize::MAX.into(),
            #[cfg(test)]
            unlisted: Vec::new(),
        })
    }

    pub(crate) fn location(&self) -> &Location {
        &self.location
    }

    fn store(&self) -> Result<Arc<dyn ObjectStore>> {
        match &self.store {
            Store::Bucket(store) => Ok(store.clone()),
            // The library would create a missing directory. If its file system is not mounted, the
            // backups would then fill the disk of the node. Hence this check for each request.
            Store::Directory(path) => {
                let failed = |why: &dyn std::fmt::Display| {
                    Error::Target(format!("the directory {}: {why}", path.display()))
                };
                fs::read_dir(path).map_err(|error| failed(&error))?;
                let store =
                    LocalFileSystem::new_with_prefix(path).map_err(|error| failed(&error))?;
                Ok(Arc::new(store.with_fsync(true)))
            }
        }
    }

    fn failure(&self, error: &dyn std::error::Error) -> Error {
        Error::Target(self.environment.describe(error))
    }

    /// Waits for a request. The log lines of the libraries are dropped, because they can repeat
    /// responses with secrets.
    fn wait<T>(&self, request: impl Future<Output = T>) -> T {
        tracing::dispatcher::with_default(&Dispatch::none(), || self.runtime.block_on(request))
    }

    /// Waits for a request that reads the object `name`.
    fn read<T>(
        &self,
        name: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T> {
        self.wait(request).map_err(|error| match error {
            object_store::Error::NotFound { .. } => Error::Missing(name.to_owned()),
            other => self.failure(&other),
        })
    }

    /// Waits for a request that changes the target.
    fn change<T, E: std::error::Error>(
        &self,
        request: impl Future<Output = std::result::Result<T, E>>,
    ) -> Result<T> {
        #[cfg(test)]
        match self.changes_left.get().checked_sub(1) {
            Some(left) => self.changes_left.set(left),
            None => return Err(Error::Target("killed".to_owned())),
        }
        self.wait(request).map_err(|error| self.failure(&error))
    }

    /// Reads a whole object, unless it has more than `len_max` bytes.
    pub(crate) fn get(&self, name: &str, len_max: u64) -> Result<Bytes> {
        let found = self.read(name, self.store()?.get(&name.into()))?;
        if found.meta.size > len_max {
            return Err(Error::Damaged {
                object: name.to_owned(),
                why: format!("it has more than {len_max} bytes"),
            });
        }
        self.read(name, found.bytes())
    }

    pub(crate) fn size(&self, name: &str) -> Result<u64> {
        Ok(self.read(name, self.store()?.head(&name.into()))?.size)
    }

    pub(crate) fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes> {
        self.read(name, self.store()?.get_range(&name.into(), range))
    }

    pub(crate) fn put(&self, name: &str, bytes: Vec<u8>) -> Result {
        self.change(self.store()?.put(&name.into(), bytes.into()))
            .map(drop)
    }

    /// Writes an object with one request for each of its `parts`. It does not appear if a part is
    /// an error.
    pub(crate) fn put_parts(
        &self,
        name: &str,
        parts: &mut dyn Iterator<Item = Result<Vec<u8>>>,
    ) -> Result {
        let mut upload = self.change(self.store()?.put_multipart(&name.into()))?;
        let mut send = || {
            for part in &mut *parts {
                self.change(upload.put_part(part?.into()))?;
            }
            self.change(upload.complete()).map(drop)
        };
        let sent = send();
        if sent.is_err() {
            // A bucket keeps the parts otherwise. The first error is the one that matters.
            let _ = self.change(upload.abort());
        }
        sent
    }

    /// Returns the sizes of the objects in `folder` by their names in it. It leaves out the names up
    /// to `after`, which a bucket then does not send.
    pub(crate) fn list(&self, folder: &str, after: Option<&str>) -> Result<BTreeMap<String, u64>> {
        let (store, path) = (self.store()?, Path::from(folder));
        let objects = match after {
            Some(after) => store.list_with_offset(Some(&path), &format!("{folder}/{after}").into()),
            None => store.list(Some(&path)),
        };
        #[cfg(test)]
        let objects = objects.try_filter(|object| {
            let name = object.location.as_ref();
            std::future::ready(!self.unlisted.iter().any(|text| name.contains(text)))
        });
        let sizes = objects.map_ok(|object| (last_name(&object.location), object.size));
        self.wait(sizes.try_collect())
            .map_err(|error| self.failure(&error))
    }

    /// Returns the names of the folders in `folder`.
    pub(crate) fn folders(&self, folder: &str) -> Result<Vec<String>> {
        let found = self.wait(self.store()?.list_with_delimiter(Some(&folder.into())));
        let found = found.map_err(|error| self.failure(&error))?;
        Ok(found.common_prefixes.iter().map(last_name).collect())
    }

    /// Deletes objects in any order. They need not exist.
    pub(crate) fn delete(&self, names: Vec<String>) -> Result {
        let paths = stream::iter(names).map(|name| Ok(Path::from(name)));
        let mut results = self.store()?.delete_stream(paths.boxed());
        self.change(async {
            while let Some(result) = results.next().await {
                if !matches!(result, Err(object_store::Error::NotFound { .. })) {
                    result?;
                }
            }
            object_store::Result::<()>::Ok(())
        })
    }

    /// Deletes a folder without subfolders.
    pub(crate) fn delete_folder(&self, folder: &str) -> Result {
        if let Store::Directory(root) = &self.store {
            return self.change(async { directory::remove(&root.join(folder)) });
        }
        let names = self.list(folder, None)?.into_keys();
        self.delete(names.map(|name| format!("{folder}/{name}")).collect())
    }

    /// Deletes the temporary files that killed uploads have left in a directory. The library names
    /// them `NAME#NUMBER`, and does not list them.
    pub(crate) fn delete_leftovers(&self, folder: &str) -> Result {
        let Store::Directory(root) = &self.store else {
            return Ok(());
        };
        self.change(async {
            for file in directory::found(fs::read_dir(root.join(folder)))?
                .into_iter()
                .flatten()
            {
                let file = file?;
                let age = || file.metadata().ok()?.modified().ok()?.elapsed().ok();
                if file.file_name().to_string_lossy().contains('#') && age() > Some(LEFTOVER_AGE) {
                    directory::found(fs::remove_file(file.path()))?;
                }
            }
            std::io::Result::Ok(())
        })
    }
}

fn last_name(path: &Path) -> String {
    path.filename().unwrap_or_default().to_owned()
}
