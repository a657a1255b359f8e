//! Checks of arguments, files that are named as arguments, and temporary directories. Several commands share them.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{File, Permissions};
use std::io::{self, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::builder::{PathBufValueParser, TypedValueParser};
use quorate_machine::id;
use quorate_machine::units::parse_duration;
use tempfile::TempDir;

use super::output::{Failure, Result};
use crate::config::settings::check_visible;

/// The file name that stands for standard input or standard output.
pub const PIPE: &str = "-";

/// Opens the file at `path`, or standard input if the path is [`PIPE`].
pub fn open(path: &Path) -> io::Result<File> {
    match path.as_os_str() == PIPE {
        true => Ok(io::stdin().as_fd().try_clone_to_owned()?.into()),
        false => File::open(path),
    }
}

/// Reads the whole file at `path`, or standard input if the path is [`PIPE`].
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the content of an argument: that of a file for `@FILE`, standard input for [`PIPE`], or the argument itself.
pub fn content(value: &str) -> Result<Bytes> {
    let file = match value.strip_prefix('@') {
        Some(file) => file,
        None if value == PIPE => PIPE,
        None => return Ok(Bytes::copy_from_slice(value.as_bytes())),
    };
    let bytes = read(Path::new(file)).map(Bytes::from);
    bytes.map_err(|error| Failure::usage(format!("{file}: {error}")))
}

/// Returns the parser for a path that the command may create. An invisible character would create a second file or directory
/// beside the existing one.
pub fn new_path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| {
        check_visible(&path.to_string_lossy())?;
        Ok::<_, String>(path)
    })
}

/// Returns `text` if it is a valid id.
pub fn checked_id(text: &str) -> Result<String, String> {
    match id::is_valid(text) {
        true => Ok(text.to_owned()),
        false => Err(
            "an id has 1 to 128 characters: letters, digits and :_.@- after a first letter or digit".to_owned(),
        ),
    }
}

/// Returns `text` if it is a valid id of a transfer, which can be a posting of a transaction.
pub fn checked_transfer(text: &str) -> Result<String, String> {
    if let Some((transaction, _)) = named_posting(text) {
        return Err(format!(
            "only a capture, void or refund takes the name of a posting: `quorate transaction show {transaction}` lists the ids"
        ));
    }
    match id::names_transfer(text) {
        true => Ok(text.to_owned()),
        false => checked_id(text),
    }
}

/// Returns `text` if a step can refer to it: a transfer, a transaction, or a posting by its name.
pub fn checked_reference(text: &str) -> Result<String, String> {
    if named_posting(text).is_some() {
        return Ok(text.to_owned());
    }
    checked_transfer(text)
}

/// Returns the transaction and the name in a reference such as `paid/books`.
fn named_posting(reference: &str) -> Option<(&str, &str)> {
    let (transaction, name) = id::split_name(reference);
    id::is_valid(transaction).then_some((transaction, name?))
}

/// Parses a duration above zero.
pub fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text)
        .ok()
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| format!("{text:?} is not a duration such as 500ms, 5s, 1m, 12h or 7d"))
}

/// Fails if one of `names` occurs twice, because only one of its values could take effect. `what` is the kind of the names.
pub fn check_once<T: Ord + Display>(what: &str, names: impl IntoIterator<Item = T>) -> Result {
    let mut seen = BTreeSet::new();
    for name in names {
        if seen.contains(&name) {
            let why = format!("{what} {name} is given twice, so nothing was done");
            return Err(Failure::usage(why));
        }
        seen.insert(name);
    }
    Ok(())
}

/// Creates a temporary directory in `parent`, which is deleted when the returned value is dropped. Only its owner can open it. Its
/// name begins with `name`. The rest is random, because a killed command leaves its directory behind.
pub fn temporary_dir(parent: &Path, name: &str) -> io::Result<TempDir> {
    tempfile::Builder::new()
        .prefix(name)
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_name_is_given_once() {
        assert_eq!(check_once("node", [1, 2, 3]), Ok(()));
        let twice = check_once("node", [1, 2, 1]).unwrap_err();
        let why = format!("{twice:?}");
        assert!(why.contains("node 1 is given twice"), "{why}");
    }

    #[test]
    fn two_of_one_process_have_their_own_directories() {
        let parent = tempfile::tempdir().unwrap();
        let new = || temporary_dir(parent.path(), "x").unwrap();
        let (first, second) = (new(), new());
        assert_ne!(first.path(), second.path());
        let mode = fs::metadata(first.path()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
        drop((first, second));
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
    }
}
