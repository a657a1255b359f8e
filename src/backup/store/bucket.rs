//! A bucket of S3, or of a compatible service, as a store.

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::{AmazonS3, Checksum};
use object_store::client::HttpError;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error as Failure, MultipartId, ObjectStore as _, ObjectStoreExt as _};
use tokio::runtime::{Builder, Runtime};
use tracing::Dispatch;

use super::requests::{Attempt, Store, StoreError, Upload};
use super::s3::Environment;
use super::transport::NoList;
use crate::error::Result;

type Client = PrefixStore<AmazonS3>;

pub struct Bucket {
    plain: Client,
    /// A bucket with Object Lock demands checksums, whereas some services refuse them.
    with_checksums: Client,
    demands_checksums: AtomicBool,
    environment: Environment,
    /// The name of the bucket, and the folder in it.
    place: String,
    /// Signatures and TLS cost much CPU time, which the threads of consensus must not spend.
    runtime: Runtime,
}

impl Bucket {
    /// Prepares requests to the folder `prefix` of the bucket `name`, but sends none.
    pub fn new(environment: Environment, name: &str, prefix: &str) -> Result<Bucket> {
        let client =
            |checksum| Result::Ok(Client::new(environment.client(name, checksum)?, prefix));
        Ok(Bucket {
            plain: client(None)?,
            with_checksums: client(Some(Checksum::SHA256))?,
            demands_checksums: AtomicBool::new(false),
            environment,
            place: format!("{name}/{prefix}"),
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }

    fn client(&self) -> &Client {
        if self.demands_checksums.load(Relaxed) {
            &self.with_checksums
        } else {
            &self.plain
        }
    }

    /// Waits for a request. The log lines of the libraries are dropped, because they can repeat
    /// responses with secrets.
    fn wait<T>(&self, request: impl Future<Output = object_store::Result<T>>) -> Attempt<T> {
        tracing::dispatcher::with_default(&Dispatch::none(), || self.runtime.block_on(request))
            .map_err(|failure| self.classify(&failure))
    }

    fn classify(&self, failure: &Failure) -> StoreError {
        let why = self.environment.describe(failure, &self.place);
        let causes = || std::iter::successors(failure.source(), |&cause| cause.source());
        if matches!(failure, Failure::NotFound { .. }) {
            StoreError::Absent(why)
        } else if why.contains("invalid peer certificate") {
            StoreError::Refused(format!(
                "{why}. The system (package ca-certificates) or AWS_CA_BUNDLE must have the authority \
                 of the store. A self-signed certificate needs CA:FALSE"
            ))
        } else if causes().any(<dyn StdError>::is::<HttpError>)
            && !causes().any(<dyn StdError>::is::<NoList>)
        {
            StoreError::Passing(why)
        } else {
            StoreError::Refused(why)
        }
    }

    /// Turns checksums on if `sent` was refused for lack of one. Returns whether they were off.
    fn learn_from<T>(&self, sent: &Attempt<T>) -> bool {
        let Err(StoreError::Refused(why)) = sent else {
            return false;
        };
        let why = why.to_ascii_lowercase();
        (why.contains("checksum") || why.contains("md5"))
            && !self.demands_checksums.swap(true, Relaxed)
    }

    /// Returns whether the folder of the object `name` can be listed, and lacks it.
    async fn is_unlisted(&self, name: &str) -> bool {
        let folder = name.rsplit_once('/').map(|(folder, _)| folder.into());
        let listed = self.client().list_with_delimiter(folder.as_ref()).await;
        listed.is_ok_and(|all| all.objects.iter().all(|one| one.location.as_ref() != name))
    }
}

impl Store for Bucket {
    fn get(&self, name: &str, len_max: u64) -> Attempt<Bytes> {
        let found = self.wait(async {
            match self.client().get(&name.into()).await {
                // Some services hide absence from a user who may list only a part of the bucket.
                // `size` does not draw this conclusion, because its result permits deletions.
                Err(Failure::PermissionDenied { path, source }) if self.is_unlisted(name).await => {
                    Err(Failure::NotFound { path, source })
                }
                found => found,
            }
        })?;
        if found.meta.size > len_max {
            return Err(StoreError::TooLarge(len_max));
        }
        self.wait(found.bytes())
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Attempt<Bytes> {
        self.wait(self.client().get_range(&name.into(), range))
    }

    fn size(&self, name: &str) -> Attempt<u64> {
        Ok(self.wait(self.client().head(&name.into()))?.size)
    }

    fn put(&self, name: &str, bytes: &Bytes) -> Attempt {
        let sent = self.wait(self.client().put(&name.into(), bytes.clone().into()));
        if self.learn_from(&sent) {
            return self.put(name, bytes);
        }
        sent.map(drop)
    }

    fn begin(&self, name: &str) -> Attempt<Box<dyn Upload + '_>> {
        let (client, path) = (self.client(), Path::from(name));
        Ok(Box::new(Multipart {
            bucket: self,
            client,
            id: self.wait(client.create_multipart(&path))?,
            path,
            parts: Vec::new(),
            is_finished: false,
        }))
    }

    fn list(&self, folder: &str, after: Option<&str>) -> Attempt<BTreeMap<String, u64>> {
        let (client, path) = (self.client(), Path::from(folder));
        let objects = match after {
            Some(after) => {
                client.list_with_offset(Some(&path), &format!("{folder}/{after}").into())
            }
            None => client.list(Some(&path)),
        };
        let sizes = objects.map_ok(|object| (last_name(&object.location), object.size));
        self.wait(sizes.try_collect())
    }

    fn folders(&self, folder: &str) -> Attempt<Vec<String>> {
        let found = self.wait(self.client().list_with_delimiter(Some(&folder.into())))?;
        Ok(found.common_prefixes.iter().map(last_name).collect())
    }

    fn delete(&self, names: &[String]) -> Attempt {
        let paths = stream::iter(names.to_vec()).map(|name| Ok(Path::from(name)));
        let mut results = self.client().delete_stream(paths.boxed());
        self.wait(async {
            while let Some(result) = results.next().await {
                if !matches!(result, Err(Failure::NotFound { .. })) {
                    result?;
                }
            }
            Ok(())
        })
    }

    fn delete_folder(&self, folder: &str) -> Attempt {
        let names = self.list(folder, None)?.into_keys();
        self.delete(
            &names
                .map(|name| format!("{folder}/{name}"))
                .collect::<Vec<_>>(),
        )
    }

    /// A lifecycle rule of the bucket does this.
    fn delete_leftovers(&self, _: &str, _: u64) -> Attempt {
        Ok(())
    }
}

fn last_name(path: &Path) -> String {
    path.filename().unwrap_or_default().to_owned()
}

struct Multipart<'a> {
    bucket: &'a Bucket,
    /// All requests of an upload have checksums, or none.
    client: &'a Client,
    path: Path,
    id: MultipartId,
    parts: Vec<PartId>,
    is_finished: bool,
}

impl Upload for Multipart<'_> {
    fn append(&mut self, part: &Bytes) -> Attempt {
        let (number, part) = (self.parts.len(), part.clone().into());
        let sent = self
            .bucket
            .wait(self.client.put_part(&self.path, &self.id, number, part));
        if self.bucket.learn_from(&sent) {
            return Err(StoreError::Absent(
                "the upload must begin again, with checksums".to_owned(),
            ));
        }
        self.parts.push(sent?);
        Ok(())
    }

    fn finish(&mut self) -> Attempt {
        let parts = self.parts.clone();
        self.bucket
            .wait(self.client.complete_multipart(&self.path, &self.id, parts))?;
        self.is_finished = true;
        Ok(())
    }
}

impl Drop for Multipart<'_> {
    fn drop(&mut self) {
        if !self.is_finished {
            // The error that has ended the upload is the one that matters.
            let _ = self
                .bucket
                .wait(self.client.abort_multipart(&self.path, &self.id));
        }
    }
}
