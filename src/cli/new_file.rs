//! The files that commands fill with the data of a cluster. Only their owner can read them, they get their name once they are
//! complete, and they replace another file only with `--force`.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use quorate_storage::directory::{holder, sync};
use tempfile::TempPath;

use super::output::{Exit, Failure, Result, at};

/// A file that is being written beside its final place. It is deleted unless it is kept.
pub struct NewFile {
    path: PathBuf,
    partial: TempPath,
    force: bool,
}

impl NewFile {
    /// Begins the file `path`, and opens it for writing. Fails at once if it could not be kept.
    pub fn create(path: &Path, force: bool) -> Result<(NewFile, File)> {
        if !force && path.exists() {
            return Err(taken(path));
        }
        let mut name = path.file_name().unwrap_or_default().to_owned();
        name.push(".");
        let mut builder = tempfile::Builder::new();
        builder.prefix(&name).suffix(".partial");
        let created = builder.tempfile_in(holder(path)).map_err(at(path))?;
        let (out, partial) = created.into_parts();
        let new = NewFile {
            path: path.to_owned(),
            partial,
            force,
        };
        Ok((new, out))
    }

    /// Returns the final name.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Gives the file its name durably. The caller must have synced its content.
    pub fn keep(self) -> Result {
        let kept = rename(self.partial, &self.path, self.force);
        kept.map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => taken(&self.path),
            _ => at(&self.path)(error),
        })
    }
}

fn taken(path: &Path) -> Failure {
    let what = format!("{} exists already: --force replaces it", path.display());
    Failure::new(Exit::Conflict, what)
}

fn rename(partial: TempPath, path: &Path, force: bool) -> io::Result<()> {
    if force {
        partial.persist(path)?;
    } else if let Err(failed) = partial.persist_noclobber(path) {
        if failed.error.kind() == io::ErrorKind::AlreadyExists {
            return Err(failed.error);
        }
        reserve(failed.path, path)?;
    }
    sync(holder(path))
}

/// Renames a file on a file system that has neither hard links nor a rename that spares an existing file. The name is reserved with
/// an empty file, which the new one replaces.
fn reserve(partial: TempPath, path: &Path) -> io::Result<()> {
    File::create_new(path)?;
    let renamed = partial.persist(path);
    renamed.inspect_err(|_| drop(std::fs::remove_file(path)))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write as _;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn written(path: &Path, force: bool, text: &str) -> NewFile {
        let (new, mut out) = NewFile::create(path, force).unwrap();
        out.write_all(text.as_bytes()).unwrap();
        new
    }

    #[test]
    fn two_that_are_saved_under_one_name_do_not_write_into_each_other() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("monday.tar");
        let first = written(&file, false, "first");
        let second = written(&file, false, "second, and longer");
        assert!(!file.exists());
        first.keep().unwrap();
        assert_eq!(second.keep(), Err(taken(&file)));
        assert_eq!(fs::read(&file).unwrap(), b"first");
        written(&file, true, "third").keep().unwrap();
        drop(written(&file, true, "given up"));
        assert_eq!(fs::read(&file).unwrap(), b"third");
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "other users can read it");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_reserved_name_belongs_to_one_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("monday.tar");
        let partial = |text| written(&file, true, text).partial;
        let lost = partial("lost");
        fs::remove_file(&lost).unwrap();
        reserve(lost, &file).unwrap_err();
        assert!(!file.exists(), "the name stays reserved");
        reserve(partial("first"), &file).unwrap();
        let refused = reserve(partial("second"), &file).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&file).unwrap(), b"first");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
