//! The requests that every kind of store serves, and their errors.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

/// The reason why a request has failed. No text contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The store itself says that the object or the upload does not exist.
    #[error("{0}")]
    Absent(String),
    /// The object has more bytes than this limit of the caller.
    #[error("it has more than {0} bytes")]
    TooLarge(u64),
    /// The same request may succeed later. If it was a change, it may have taken effect.
    #[error("{0}")]
    Passing(String),
    /// The request fails until an operator acts.
    #[error("{0}")]
    Refused(String),
}

pub type Attempt<T = ()> = Result<T, StoreError>;

/// A place for objects. Each request blocks its thread, and can be repeated.
pub trait Store: Send + Sync {
    /// Reads a whole object, unless it has more than `len_max` bytes.
    fn get(&self, name: &str, len_max: u64) -> Attempt<Bytes>;

    fn get_range(&self, name: &str, range: Range<u64>) -> Attempt<Bytes>;

    fn size(&self, name: &str) -> Attempt<u64>;

    fn put(&self, name: &str, bytes: &Bytes) -> Attempt;

    /// Begins an object that is too large for one request.
    fn begin(&self, name: &str) -> Attempt<Box<dyn Upload + '_>>;

    /// Returns the sizes of the objects in `folder` by their names in it, without the names up to
    /// `after`.
    fn list(&self, folder: &str, after: Option<&str>) -> Attempt<BTreeMap<String, u64>>;

    /// Returns the names of the folders in `folder`.
    fn folders(&self, folder: &str) -> Attempt<Vec<String>>;

    /// Deletes objects in any order. They need not exist.
    fn delete(&self, names: &[String]) -> Attempt;

    /// Deletes a folder without subfolders.
    fn delete_folder(&self, folder: &str) -> Attempt;

    /// Deletes what killed uploads have left in `folder`. Nothing from before `oldest_ns`, where the backups begin, is spared as a running
    /// upload, because it can have erased values.
    fn delete_leftovers(&self, folder: &str, oldest_ns: u64) -> Attempt;
}

/// An object that has not appeared yet. Its parts are discarded if this value is dropped.
pub trait Upload {
    /// Adds the next part. After an error, the same part is the next one.
    fn append(&mut self, part: &Bytes) -> Attempt;

    /// Lets the object appear. A repetition can find the upload absent.
    fn finish(&mut self) -> Attempt;
}
