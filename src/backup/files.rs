//! Uploads and downloads the files of a full backup, in parts. The hashes in its manifest prove them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use quorate_machine::BackupKeyId;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest};

use crate::encryption::stored_size;
use crate::error::{Error, Result};
use crate::objects::{Point, periods_folder};
use crate::repository::{Repository, until_intact};
use crate::target::Target;

/// Files travel in parts of this size. S3 needs at least 5 MiB, and some stores need equal parts.
const PART_BYTES: u64 = 8 << 20;
/// S3 accepts no more parts for one object.
const PARTS_MAX: u64 = 10_000;
/// Maximum size of the pieces that a download passes on.
const PIECE_LEN: usize = 256 << 10;

/// Is asked before each part, and fails if the work must end.
pub type MayGoOn<'a> = dyn Fn() -> Result + 'a;

/// The files of one full backup. All have the key of its manifest.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    repository: &'a Repository<'a>,
    pub full: Point,
    pub key: Option<BackupKeyId>,
}

impl<'a> Files<'a> {
    /// Returns the place for a new full backup at the point `full`.
    pub fn new(repository: &'a Repository<'a>, full: Point) -> Files<'a> {
        let key = repository.encryption.key;
        Files {
            repository,
            full,
            key,
        }
    }

    /// Reads the manifest of the full backup at the point `full`.
    pub fn open(
        repository: &'a Repository<'a>,
        full: Point,
    ) -> Result<(Files<'a>, SnapshotManifest)> {
        let path = full.manifest_path();
        let (text, key) = repository.read_with_key::<String>(&path)?;
        let manifest = SnapshotManifest::decode(text.as_bytes())
            .map_err(|why| repository.damaged(&path, why))?;
        Ok((
            Files {
                repository,
                full,
                key,
            },
            manifest,
        ))
    }

    pub fn path(&self, file: &FileEntry) -> String {
        // All full backups with one key share the period files.
        if file.is_period() {
            format!("{}/{}", periods_folder(self.key), file.name)
        } else {
            format!("{}/{}", self.full.state_folder(), file.name)
        }
    }

    fn name(&self, file: &FileEntry) -> String {
        self.repository.name(&self.path(file))
    }

    /// Returns whether the list `sizes` has `file` with the right size.
    pub fn is_listed(&self, file: &FileEntry, sizes: &BTreeMap<String, u64>) -> bool {
        sizes.get(&file.name) == Some(&stored_size(self.key, file.size))
    }

    /// Uploads `file` from the checkpoint in `dir`, and reads it back.
    pub fn upload(&self, file: &FileEntry, dir: &Path, may_go_on: &MayGoOn<'_>) -> Result {
        let source = dir.join(&file.name);
        until_intact(&self.name(file), || {
            let damage = Error::Local(format!("the file {} is damaged", source.display()));
            let input = File::open(&source)?.take(file.size);
            self.send(file, Hashed::new(input, file, damage), may_go_on)?;
            self.check(file, may_go_on)
        })
    }

    /// Returns the place of the period files with another `key`.
    pub fn with_key(self, key: Option<BackupKeyId>) -> Files<'a> {
        Files { key, ..self }
    }

    /// Uploads the period `file` from `source`, and reads it back.
    pub fn copy(&self, file: &FileEntry, source: Files<'_>, may_go_on: &MayGoOn<'_>) -> Result {
        until_intact(&self.name(file), || {
            self.send(file, source.content(file, may_go_on)?, may_go_on)?;
            self.check(file, may_go_on)
        })
    }

    fn send(&self, file: &FileEntry, content: impl Read, may_go_on: &MayGoOn<'_>) -> Result {
        let (target, name) = (self.repository.target, self.name(file));
        let mut input: Box<dyn Read> = match self.key {
            Some(id) => Box::new(self.repository.encryption.encrypt(id, &name, content)?),
            None => Box::new(content),
        };
        let size = stored_size(self.key, file.size);
        let part_bytes = PART_BYTES.max(size.div_ceil(PARTS_MAX));
        let mut part = |number: u64| {
            may_go_on()?;
            let len = part_bytes.min(size - number * part_bytes);
            let mut part = vec![0; usize::try_from(len).expect("a part fits into memory")];
            input.read_exact(&mut part)?;
            Ok(Bytes::from(part))
        };
        match size.div_ceil(part_bytes) {
            0 | 1 => target.put(&name, &part(0)?),
            count => target.put_parts(&name, &mut (0..count).map(part)),
        }
    }

    /// Reads `file`, only to learn whether it is intact.
    pub fn check(&self, file: &FileEntry, may_go_on: &MayGoOn<'_>) -> Result {
        let read = self
            .content(file, may_go_on)
            .and_then(|content| drain(content, &mut |_| Ok(())));
        self.repository.target.note(self.name(file), read)
    }

    /// Passes the pieces of `file` to `each`. They are right only if the call succeeds.
    pub fn download(&self, file: &FileEntry, each: &mut dyn FnMut(&[u8]) -> Result) -> Result {
        drain(self.content(file, &|| Ok(()))?, each)
    }

    fn content<'r>(&'r self, file: &'r FileEntry, may_go_on: &'r MayGoOn<'r>) -> Result<impl Read> {
        let (repository, name) = (self.repository, self.name(file));
        let (size, wanted) = (
            repository.target.size(&name)?,
            stored_size(self.key, file.size),
        );
        if size != wanted {
            return Err(repository.damaged(
                &self.path(file),
                format!("it has {size} bytes instead of {wanted}"),
            ));
        }
        let parts = Parts {
            target: repository.target,
            name: name.clone(),
            left: 0..size,
            part: Bytes::new(),
            may_go_on,
        };
        let content: Box<dyn Read> = match self.key {
            Some(_) => Box::new(repository.encryption.decrypt(&name, parts)?),
            None => Box::new(parts),
        };
        let damage = repository.damaged(&self.path(file), "its hash differs from the manifest");
        Ok(Hashed::new(content, file, damage))
    }
}

fn drain(mut content: impl Read, each: &mut dyn FnMut(&[u8]) -> Result) -> Result {
    let mut piece = vec![0; PIECE_LEN];
    loop {
        match content.read(&mut piece)? {
            0 => return Ok(()),
            len => each(&piece[..len])?,
        }
    }
}

/// Reads an object with one request for each part.
struct Parts<'a> {
    target: &'a Target,
    name: String,
    /// The bytes after `part`.
    left: Range<u64>,
    part: Bytes,
    may_go_on: &'a MayGoOn<'a>,
}

impl Read for Parts<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.part.is_empty() && !self.left.is_empty() {
            (self.may_go_on)()?;
            let end = self.left.end.min(self.left.start + PART_BYTES);
            self.part = self.target.get_range(&self.name, self.left.start..end)?;
            self.left.start = end;
        }
        let len = buffer.len().min(self.part.len());
        buffer[..len].copy_from_slice(&self.part.split_to(len));
        Ok(len)
    }
}

/// Withholds the last bytes of a file whose hash is wrong, so that it never becomes an object.
struct Hashed<'a, R> {
    content: R,
    file: &'a FileEntry,
    hasher: blake3::Hasher,
    damage: Error,
}

impl<'a, R> Hashed<'a, R> {
    fn new(content: R, file: &'a FileEntry, damage: Error) -> Hashed<'a, R> {
        let hasher = blake3::Hasher::new();
        Hashed {
            content,
            file,
            hasher,
            damage,
        }
    }
}

impl<R: Read> Read for Hashed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.content.read(buffer)?;
        self.hasher.update(&buffer[..len]);
        let has_ended = (len == 0 && !buffer.is_empty()) || self.hasher.count() >= self.file.size;
        if has_ended && self.hasher.finalize() != self.file.hash {
            return Err(self.damage.clone().into());
        }
        Ok(len)
    }
}
