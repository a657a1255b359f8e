//! Writes and reads the objects of one cluster. Everything that it returns has passed its checks.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use bytes::Bytes;
use postcard::ser_flavors::Size;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, Result};
use crate::objects::{HEAD, Head, Point, Segment, SegmentName};
use crate::target::Target;

const TITLE: &[u8; 8] = b"QUORBAK\0";
const FORMAT: u32 = 1;
/// Maximum size of an object that is read into memory.
const OBJECT_BYTES_MAX: u64 = 256 << 20;
/// Files travel in parts of this size. S3 needs at least 5 MiB, and some stores need equal parts.
const PART_BYTES: u64 = 8 << 20;
/// S3 accepts no more parts for one object.
const PARTS_MAX: u64 = 10_000;
/// Number of times that an object is uploaded if it cannot be read back.
const UPLOADS_MAX: u32 = 3;

/// The folder of one cluster in a target. A restore or a recovery gives a cluster a new id, so two
/// lineages never share a folder.
#[derive(Clone)]
pub struct Repository<'a> {
    pub(crate) target: &'a Target,
    /// Id of the cluster, and name of the folder.
    pub cluster: String,
}

impl<'a> Repository<'a> {
    /// Returns the folders of all clusters in `target`.
    ///
    /// # Errors
    /// If the target fails or has no backups.
    pub fn all(target: &'a Target) -> Result<Vec<Repository<'a>>> {
        let mut ids = target.folders("")?;
        ids.retain(|id| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()));
        if ids.is_empty() {
            return Err(Error::NotCovered(format!(
                "{} has no backups: name the same place as the setting backup_target",
                target.location()
            )));
        }
        ids.sort();
        Ok(ids
            .into_iter()
            .map(|cluster| Repository { target, cluster })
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
        // A growing buffer would copy a segment several times.
        let len = postcard::serialize_with_flavor(&whole, Size::default()).expect("plain data");
        let mut bytes = Vec::with_capacity(TITLE.len() + len + blake3::OUT_LEN);
        bytes.extend_from_slice(TITLE);
        postcard::to_io(&whole, &mut bytes).expect("plain data into memory");
        let hash = blake3::hash(&bytes);
        bytes.extend_from_slice(hash.as_bytes());
        let (name, bytes) = (self.name(path), Bytes::from(bytes));
        let written = until_intact(|| {
            self.target.put(&name, &bytes)?;
            if self.target.get(&name, OBJECT_BYTES_MAX)? != bytes {
                return Err(self.damaged(path, "it differs from what was just uploaded"));
            }
            Ok(())
        });
        self.target.note(name, written)
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let bytes = self.target.get(&self.name(path), OBJECT_BYTES_MAX)?;
        let body = bytes
            .split_last_chunk()
            .filter(|(body, hash)| blake3::hash(body).as_bytes() == *hash)
            .and_then(|(body, _)| body.strip_prefix(TITLE))
            .ok_or_else(|| {
                self.damaged(path, "its hash is wrong, so it is incomplete or changed")
            })?;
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

    pub(crate) fn manifest(&self, full: Point) -> Result<SnapshotManifest> {
        let path = full.manifest_path();
        let text: String = self.read(&path)?;
        SnapshotManifest::decode(text.as_bytes()).map_err(|why| self.damaged(&path, why))
    }

    /// Uploads `file` of the full backup `full` from the checkpoint in `dir`, and reads it back. It
    /// asks `may_go_on` for each part.
    pub(crate) fn upload(
        &self,
        full: Point,
        file: &FileEntry,
        dir: &Path,
        may_go_on: &dyn Fn() -> Result,
    ) -> Result {
        until_intact(|| {
            self.send(full, file, dir, may_go_on)?;
            self.download(full, file, &mut |_| may_go_on())
        })
    }

    fn send(
        &self,
        full: Point,
        file: &FileEntry,
        dir: &Path,
        may_go_on: &dyn Fn() -> Result,
    ) -> Result {
        let (source, name) = (dir.join(&file.name), self.name(&full.file_path(file)));
        let (mut input, mut hasher) = (File::open(&source)?, blake3::Hasher::new());
        let part_bytes = PART_BYTES.max(file.size.div_ceil(PARTS_MAX));
        let mut next_part = || {
            may_go_on()?;
            let len = part_bytes.min(file.size - hasher.count());
            let mut part = vec![0; usize::try_from(len).expect("a part fits into memory")];
            input.read_exact(&mut part)?;
            hasher.update(&part);
            // Without its last part, a damaged file never becomes an object.
            if hasher.count() == file.size && hasher.finalize() != file.hash {
                return Err(Error::Local(format!(
                    "the file {} is damaged",
                    source.display()
                )));
            }
            Ok(Bytes::from(part))
        };
        match file.size.div_ceil(part_bytes) {
            0 | 1 => self.target.put(&name, &next_part()?),
            count => self
                .target
                .put_parts(&name, &mut (0..count).map(|_| next_part())),
        }
    }

    /// Passes the parts of `file` of the full backup `full` to `each`. They are right only if the
    /// call succeeds.
    pub(crate) fn download(
        &self,
        full: Point,
        file: &FileEntry,
        each: &mut dyn FnMut(&[u8]) -> Result,
    ) -> Result {
        self.target.note(
            self.name(&full.file_path(file)),
            self.receive(full, file, each),
        )
    }

    fn receive(
        &self,
        full: Point,
        file: &FileEntry,
        each: &mut dyn FnMut(&[u8]) -> Result,
    ) -> Result {
        let path = full.file_path(file);
        let name = self.name(&path);
        self.check_size(full, file, self.target.size(&name)?)?;
        let mut hasher = blake3::Hasher::new();
        for number in 0..file.size.div_ceil(PART_BYTES) {
            let from = number * PART_BYTES;
            let part = self
                .target
                .get_range(&name, from..file.size.min(from + PART_BYTES))?;
            hasher.update(&part);
            each(&part)?;
        }
        if hasher.finalize() != file.hash {
            return Err(self.damaged(&path, "its hash differs from the manifest"));
        }
        Ok(())
    }

    fn check_size(&self, full: Point, file: &FileEntry, size: u64) -> Result {
        if size != file.size {
            let why = format!("it has {size} bytes instead of {}", file.size);
            return Err(self.damaged(&full.file_path(file), why));
        }
        Ok(())
    }
}

/// Repeats `upload`, which reads its object back, if that object has not arrived intact.
fn until_intact(upload: impl Fn() -> Result) -> Result {
    for _ in 1..UPLOADS_MAX {
        match upload() {
            Err(error) if error.is_loss() => tracing::warn!("an upload is repeated: {error}"),
            result => return result,
        }
    }
    upload()
}
