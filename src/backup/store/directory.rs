//! A directory as a store.
//!
//! The local store of `object_store` does not suit a network file system: its lists leave out each
//! file whose `stat` fails, it creates a directory that is not mounted, and it cannot share files
//! with the users of other hosts.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read as _};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use quorate_storage::directory::{self, found, holder};
use tempfile::NamedTempFile;

use super::requests::{Attempt, Store, StoreError, Upload};

/// A temporary file of this age belongs to no running upload.
const LEFTOVER_AGE: Duration = Duration::from_secs(3600);
/// Only the names of temporary files have this character. Nodes of 0.1.7 expect a number after it.
const TEMPORARY: char = '#';
const SET_GROUP_ID: u32 = 0o2000;
const STICKY: u32 = 0o1000;
/// The rights that a file can have, before the umask.
const FILE_RIGHTS: u32 = 0o666;

pub struct Directory(pub PathBuf);

impl Directory {
    /// Runs `access` with the path of `name`.
    fn at<T>(&self, name: &str, access: impl FnOnce(&Path) -> io::Result<T>) -> Attempt<T> {
        let (root, path) = (&self.0, self.0.join(name));
        let check_root = || {
            fs::read_dir(root)
                .map(drop)
                .map_err(|error| match failure(root, &error) {
                    StoreError::Absent(why) => StoreError::Passing(why),
                    other => other,
                })
        };
        // Without its mount, every object would look absent, and every folder empty.
        check_root()?;
        let result = access(&path);
        check_root()?;
        result.map_err(|error| failure(&path, &error))
    }

    /// Returns the mode for new folders, if the operator shares the directory between users. The
    /// group and the others then get access if they may write to the directory.
    fn shared_mode(&self) -> io::Result<Option<u32>> {
        let mode = self.0.metadata()?.permissions().mode();
        let writers = [0o070, 0o007].into_iter().filter(|all| mode & all == *all);
        let rights: u32 = writers.sum();
        let is_shared = rights != 0 && mode & (SET_GROUP_ID | STICKY) == SET_GROUP_ID;
        Ok(is_shared.then_some(SET_GROUP_ID | 0o700 | rights))
    }

    /// Creates a temporary file for the object `name`, and its folders below the directory.
    fn create(&self, name: &str) -> io::Result<NamedTempFile> {
        let (shared, mut folder) = (self.shared_mode()?, self.0.clone());
        // This fails for the folders of other users, and on file systems without rights. A node
        // that then lacks a right reports it.
        let share = |path: &Path, rights: u32| {
            if let Some(mode) = shared {
                let _ = fs::set_permissions(path, Permissions::from_mode(mode & rights));
            }
        };
        for level in Path::new(name).parent().into_iter().flatten() {
            folder.push(level);
            match fs::create_dir(&folder) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created.and_then(|()| directory::sync(holder(&folder)))?,
            }
            share(&folder, u32::MAX);
        }
        let file = tempfile::Builder::new()
            .suffix(&format!("{TEMPORARY}1"))
            .permissions(Permissions::from_mode(FILE_RIGHTS))
            .tempfile_in(folder)?;
        share(file.path(), FILE_RIGHTS);
        Ok(file)
    }

    /// Returns the entries of `folder` with a wanted name. A folder that does not exist is empty.
    fn entries(
        &self,
        folder: &str,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Attempt<Vec<(String, Metadata)>> {
        self.at(folder, |path| {
            let all = match found(fs::read_dir(path)) {
                // As in a bucket, an object can have the name of a folder.
                Err(error) if error.kind() == ErrorKind::NotADirectory => None,
                all => all?,
            };
            let mut entries = Vec::new();
            for entry in all.into_iter().flatten() {
                if let Ok(name) = entry?.file_name().into_string()
                    && is_wanted(&name)
                    && let Some(metadata) = found(path.join(&name).metadata())?
                {
                    entries.push((name, metadata));
                }
            }
            Ok(entries)
        })
    }
}

fn failure(path: &Path, error: &io::Error) -> StoreError {
    let why = format!("{}: {error}", path.display());
    match error.kind() {
        ErrorKind::NotFound => StoreError::Absent(why),
        ErrorKind::PermissionDenied => StoreError::Refused(format!(
            "{why}. Nodes with different user ids need a common group, and mode 2770 for the target"
        )),
        ErrorKind::ReadOnlyFilesystem => StoreError::Refused(format!(
            "{why}. Under systemd, add ReadWritePaths= with the local directory above the mount point (`systemctl edit \
             quorate`), and restart the node"
        )),
        ErrorKind::StorageFull
        | ErrorKind::QuotaExceeded
        | ErrorKind::FileTooLarge
        | ErrorKind::NotADirectory
        | ErrorKind::IsADirectory
        | ErrorKind::UnexpectedEof => StoreError::Refused(why),
        _ => StoreError::Passing(why),
    }
}

impl Store for Directory {
    fn get(&self, name: &str, len_max: u64) -> Attempt<Bytes> {
        self.at(name, |path| {
            let (mut file, mut bytes) = (File::open(path)?, Vec::new());
            if file.metadata()?.len() > len_max {
                return Ok(Err(StoreError::TooLarge(len_max)));
            }
            file.read_to_end(&mut bytes)?;
            Ok(Ok(bytes.into()))
        })?
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Attempt<Bytes> {
        let len = usize::try_from(range.end - range.start).expect("a part fits into memory");
        let mut bytes = vec![0; len];
        self.at(name, |path| {
            File::open(path)?.read_exact_at(&mut bytes, range.start)
        })?;
        Ok(bytes.into())
    }

    fn size(&self, name: &str) -> Attempt<u64> {
        // A network file system may answer `stat` from its cache, but asks the server to open a file.
        self.at(name, |path| Ok(File::open(path)?.metadata()?.len()))
    }

    fn put(&self, name: &str, bytes: &Bytes) -> Attempt {
        let mut upload = self.begin(name)?;
        upload.append(bytes)?;
        upload.finish()
    }

    fn begin(&self, name: &str) -> Attempt<Box<dyn Upload + '_>> {
        Ok(Box::new(NewFile {
            directory: self,
            name: name.to_owned(),
            file: Some(self.at(name, |_| self.create(name))?),
            len: 0,
        }))
    }

    fn list(&self, folder: &str, after: Option<&str>) -> Attempt<BTreeMap<String, u64>> {
        let entries = self.entries(folder, |name| {
            Some(name) > after && !name.contains(TEMPORARY)
        })?;
        let files = entries.into_iter().filter(|(_, entry)| entry.is_file());
        Ok(files.map(|(name, file)| (name, file.len())).collect())
    }

    fn folders(&self, folder: &str) -> Attempt<Vec<String>> {
        let entries = self.entries(folder, |_| true)?.into_iter();
        Ok(entries
            .filter_map(|(name, entry)| entry.is_dir().then_some(name))
            .collect())
    }

    fn delete(&self, names: &[String]) -> Attempt {
        for name in names {
            self.at(name, |path| found(fs::remove_file(path)))?;
        }
        Ok(())
    }

    fn delete_folder(&self, folder: &str) -> Attempt {
        self.at(folder, directory::remove)
    }

    fn delete_leftovers(&self, folder: &str, oldest_ns: u64) -> Attempt {
        let oldest = UNIX_EPOCH + Duration::from_nanos(oldest_ns);
        let limit = oldest.max(SystemTime::now() - LEFTOVER_AGE);
        for (name, file) in self.entries(folder, |name| name.contains(TEMPORARY))? {
            if file.modified().is_ok_and(|time| time < limit) {
                self.delete(&[format!("{folder}/{name}")])?;
            }
        }
        Ok(())
    }
}

struct NewFile<'a> {
    directory: &'a Directory,
    name: String,
    /// It is gone after the first sync, because a second one would not report lost pages again.
    file: Option<NamedTempFile>,
    len: u64,
}

impl Upload for NewFile<'_> {
    fn append(&mut self, part: &Bytes) -> Attempt {
        self.directory.at(&self.name, |_| {
            let file = self.file.as_ref().ok_or(ErrorKind::NotFound)?;
            file.as_file().write_all_at(part, self.len)
        })?;
        self.len += part.len() as u64;
        Ok(())
    }

    fn finish(&mut self) -> Attempt {
        self.directory.at(&self.name, |path| {
            if let Some(file) = self.file.take() {
                file.as_file().sync_all()?;
                file.persist(path)?;
            }
            path.metadata()?;
            directory::sync(holder(path))
        })
    }
}
