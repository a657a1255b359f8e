//! Writes and reads the objects of one cluster. Everything that it returns has passed its checks.

use std::collections::BTreeMap;
use std::io::{self, Read as _};

use bytes::{Buf as _, Bytes};
use postcard::ser_flavors::Size;
use quorate_machine::BackupKeyId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encryption::{Encryption, HEADER_LEN, key_in, stored_size};
use crate::error::{Error, Result};
use crate::objects::{HEAD, Head, Segment, SegmentName};
use crate::target::Target;

const TITLE: &[u8; 8] = b"QUORBAK\0";
const FORMAT: u32 = 1;
/// Maximum size of an object that is read into memory.
const OBJECT_BYTES_MAX: u64 = 256 << 20;
/// Number of times that an object is uploaded if it cannot be read back.
const UPLOADS_MAX: u32 = 3;

/// The folder of one cluster in a target. A restore or a recovery gives a cluster a new id, so two
/// lineages never share a folder.
#[derive(Clone)]
pub struct Repository<'a> {
    pub(crate) target: &'a Target,
    /// Id of the cluster, and name of the folder.
    pub cluster: String,
    pub(crate) encryption: Encryption,
}

/// Returns the ids of the clusters that have a folder in `target`, sorted.
pub fn clusters(target: &Target) -> Result<Vec<String>> {
    let mut ids = target.folders("")?;
    ids.retain(|id| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()));
    ids.sort();
    Ok(ids)
}

impl<'a> Repository<'a> {
    pub(crate) fn new(target: &'a Target, cluster: String) -> Repository<'a> {
        Repository {
            target,
            cluster,
            encryption: Encryption::default(),
        }
    }

    /// Returns the same folder for a holder of these keys.
    #[must_use]
    pub fn with_encryption(&self, encryption: Encryption) -> Repository<'a> {
        Repository {
            target: self.target,
            cluster: self.cluster.clone(),
            encryption,
        }
    }

    /// Returns the folders of all clusters in `target`.
    ///
    /// # Errors
    /// If the target fails or has no backups.
    pub fn all(target: &'a Target) -> Result<Vec<Repository<'a>>> {
        let ids = clusters(target)?;
        if ids.is_empty() {
            return Err(Error::NotCovered(format!(
                "{} has no backups: name the same place as the setting backup_target",
                target.location()
            )));
        }
        Ok(ids
            .into_iter()
            .map(|cluster| Repository::new(target, cluster))
            .collect())
    }

    /// Returns the folder of the cluster whose id begins with `prefix`.
    ///
    /// # Errors
    /// If the target fails, or has not exactly one such cluster.
    pub fn choose(target: &'a Target, prefix: &str) -> Result<Repository<'a>> {
        let all = Repository::all(target)?;
        let mut matching = all.iter().filter(|one| one.cluster.starts_with(prefix));
        if let (Some(only), None) = (matching.next(), matching.next()) {
            return Ok(only.clone());
        }
        let ids: Vec<&str> = all.iter().map(|one| one.cluster.as_str()).collect();
        Err(Error::NotCovered(format!(
            "{} has backups of these clusters: {}. Each restore begins a new one. Choose one with \
             --cluster; `quorate backup list` shows their times",
            target.location(),
            ids.join(", ")
        )))
    }

    /// Returns the name that the object or the folder at `path` has in the target.
    pub(crate) fn name(&self, path: &str) -> String {
        format!("{}/{path}", self.cluster)
    }

    pub(crate) fn damaged(&self, path: &str, why: impl Into<String>) -> Error {
        Error::Damaged {
            object: self.name(path),
            why: why.into(),
        }
    }

    pub(crate) fn foreign(&self, path: &str, why: impl Into<String>) -> Error {
        Error::Foreign {
            object: self.name(path),
            why: why.into(),
        }
    }

    /// Returns the sizes of the objects in `folder`, by their names in it.
    pub(crate) fn list(&self, folder: &str) -> Result<BTreeMap<String, u64>> {
        self.target.list(&self.name(folder), None)
    }

    /// Does the same as [`Repository::list`], but leaves out the objects that are known to be damaged.
    pub(crate) fn list_usable(&self, folder: &str) -> Result<BTreeMap<String, u64>> {
        let mut sizes = self.list(folder)?;
        sizes.retain(|name, _| !self.is_damaged(&format!("{folder}/{name}")));
        Ok(sizes)
    }

    pub(crate) fn is_damaged(&self, path: &str) -> bool {
        self.target.is_damaged(&self.name(path))
    }

    /// Writes an object, and reads it back. It contains its own name, so that a copy in another place
    /// is recognized.
    pub(crate) fn write(&self, path: &str, content: &impl Serialize) -> Result {
        let whole = (FORMAT, &self.cluster, path, content);
        let name = self.name(path);
        // A growing buffer would copy a segment several times.
        let len = postcard::serialize_with_flavor(&whole, Size::default()).expect("plain data");
        let size = stored_size(
            self.encryption.key,
            (TITLE.len() + len + blake3::OUT_LEN) as u64,
        );
        let mut bytes = Vec::with_capacity(usize::try_from(size).expect("it fits into memory"));
        self.encryption.write(&name, &mut bytes, |out| {
            out.write_all(TITLE)?;
            postcard::to_io(&whole, out)
                .map(drop)
                .map_err(io::Error::other)
        })?;
        // Encryption authenticates the object, so only plain text needs a hash.
        if self.encryption.key.is_none() {
            let hash = blake3::hash(&bytes);
            bytes.extend_from_slice(hash.as_bytes());
        }
        let bytes = Bytes::from(bytes);
        let written = until_intact(&name, || {
            self.target.put(&name, &bytes)?;
            if self.target.get(&name, OBJECT_BYTES_MAX)? != bytes {
                return Err(self.damaged(path, "it differs from what was just uploaded"));
            }
            Ok(())
        });
        self.target.note(name, written)
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        self.read_with_key(path).map(|(content, _)| content)
    }

    /// Reads an object, and also returns its key.
    pub(crate) fn read_with_key<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<(T, Option<BackupKeyId>)> {
        let name = self.name(path);
        let stored = self.target.get(&name, OBJECT_BYTES_MAX)?;
        if let Some(id) = key_in(&stored) {
            let mut plain = Vec::with_capacity(stored.len());
            self.encryption
                .decrypt(&name, stored.reader())?
                .read_to_end(&mut plain)?;
            return Ok((self.decode(path, &plain)?, Some(id)));
        }
        let (plain, _) = stored
            .split_last_chunk()
            .filter(|(plain, hash)| blake3::hash(plain).as_bytes() == *hash)
            .ok_or_else(|| {
                self.damaged(path, "its hash is wrong, so it is incomplete or changed")
            })?;
        self.encryption.check_plain(&name)?;
        Ok((self.decode(path, plain)?, None))
    }

    /// Returns the key that the header of an object names. It does not check the object.
    pub(crate) fn key_of(&self, path: &str) -> Result<Option<BackupKeyId>> {
        let (name, len) = (self.name(path), HEADER_LEN as u64);
        match self.target.get_range(&name, 0..len) {
            Err(Error::Target(_)) if self.target.size(&name)? < len => {
                Err(self.damaged(path, "it is cut off"))
            }
            header => Ok(key_in(&header?)),
        }
    }

    pub(crate) fn has_unknown_key(&self, path: &str) -> Result<bool> {
        Ok(self
            .key_of(path)?
            .is_some_and(|id| !self.encryption.has(id)))
    }

    fn decode<T: DeserializeOwned>(&self, path: &str, plain: &[u8]) -> Result<T> {
        let body = plain
            .strip_prefix(TITLE)
            .ok_or_else(|| self.damaged(path, "its title is wrong"))?;
        let invalid = |error: postcard::Error| self.damaged(path, error.to_string());
        let (format, body) = postcard::take_from_bytes::<u32>(body).map_err(invalid)?;
        if format != FORMAT {
            let why = format!("it has format {format}, which needs a newer version of Quorate");
            return Err(self.foreign(path, why));
        }
        let ((cluster, own_path), body) =
            postcard::take_from_bytes::<(&str, &str)>(body).map_err(invalid)?;
        if cluster != self.cluster {
            let why = format!(
                "it belongs to cluster {cluster}. Backups of two clusters cannot be mixed, even if \
                 one was restored from the other"
            );
            return Err(self.foreign(path, why));
        }
        if own_path != path {
            return Err(self.damaged(path, format!("it is a copy of {own_path}")));
        }
        postcard::from_bytes(body).map_err(invalid)
    }

    pub(crate) fn head(&self) -> Result<Head> {
        self.read(HEAD)
    }

    pub(crate) fn segment(&self, name: SegmentName) -> Result<Segment> {
        self.target
            .note(self.name(&name.path()), self.read_segment(name))
    }

    fn read_segment(&self, name: SegmentName) -> Result<Segment> {
        let segment: Segment = self.read(&name.path())?;
        let indexes = segment.entries.iter().map(|entry| entry.id.index);
        if !indexes.eq(name.after.saturating_add(1)..=name.last)
            || segment.digest.is_some() != name.time_ns.is_some()
        {
            return Err(self.damaged(&name.path(), "its content does not match its name"));
        }
        Ok(segment)
    }
}

/// Repeats `upload`, which reads the object `name` back, if that object has not arrived intact.
pub fn until_intact(name: &str, upload: impl Fn() -> Result) -> Result {
    for _ in 1..UPLOADS_MAX {
        match upload() {
            // This need not be damage: when the leader changes, two nodes can write the head at once.
            Err(error) if error.is_loss() => {
                tracing::warn!("the upload of {name} is repeated: it was not read back as sent");
            }
            result => return result,
        }
    }
    upload()
}
