//! The state directory, which contains the database of the state in a subdirectory.
//!
//! Each database is a subdirectory `state-N`. The file `CURRENT` contains the name of the database that is in use. To replace the
//! whole database when a snapshot is installed, it is therefore enough to rename a single file. While a state directory is being
//! created, it also contains the file `CREATING`, which is written before any other file and removed after `CURRENT` exists. If a
//! directory has other files but neither `CURRENT` nor `CREATING`, the file `CURRENT` was lost. Such a directory is refused, and
//! never treated as an empty state. A directory that was marked as damaged (see [`Alarm`]) is refused,
//! too.

use std::fmt::Display;
use std::fs::File;
use std::io::{Read, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

use quorate_machine::Fault;
use rocksdb::ErrorKind;

use crate::directory::{found, sync as sync_dir};
use crate::{OpenError, crash, directory, watch};

#[cfg(test)]
mod tests;

/// Version of the directory layout. The version is stored in the file `CURRENT`.
const FORMAT: u32 = 1;
const CURRENT: &str = "CURRENT";
const CREATING: &str = "CREATING";

/// Maximum number of damaged states that are kept beside the state directory. Older ones are deleted.
const KEPT_MAX: usize = 2;

/// Reason why a state cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    /// The state is damaged. The text describes the damage. The node must replace the state.
    #[error("{0}; {REPLACED}")]
    Damaged(String),
    /// The state differs from the state of the majority. The text describes the difference. The node must replace the state. The
    /// node's own snapshots may be wrong, too.
    #[error("{0}; {REPLACED}")]
    Outvoted(String),
    /// The state may be intact, but cannot be opened now, or cannot be opened by this version of Quorate.
    #[error(transparent)]
    Refused(OpenError),
}

const REPLACED: &str = "a node started with this directory sets this state aside and restores it from its snapshot or its peers";

impl From<Unusable> for OpenError {
    fn from(unusable: Unusable) -> OpenError {
        OpenError(unusable.to_string())
    }
}

/// Finds the current database in the state directory `root`. If there is none, prepares an absent or empty directory for its first
/// database: the caller must create one at the path that [`first`] returns, and then call [`finish`].
pub fn find(root: &Path) -> Result<Option<PathBuf>, Unusable> {
    let failed = |error: io::Error| failed(root, &error);
    // The new directory must survive a power cut, because entries are removed from the Raft log once this state includes them.
    directory::make_in_ours(root).map_err(failed)?;
    match inspect(root)? {
        Some(current) => {
            // An earlier process may have replaced `CURRENT` and ended before the rename was durable. After a power cut, the old
            // file `CURRENT` could then reappear. The directory is therefore synced before the previous database is removed.
            sync_dir(root).map_err(failed)?;
            found(fs::remove_file(root.join(CREATING))).map_err(failed)?;
            remove_others(root, &current).map_err(failed)?;
            Ok(Some(current))
        }
        None => {
            write_file(&root.join(CREATING), b"quorate-state\n").map_err(failed)?;
            directory::remove(&first(root)).map_err(failed)?;
            Ok(None)
        }
    }
}

/// Finds the current database in `root` without changing any file. Returns `None` if the directory is empty or its creation was
/// never finished.
pub fn inspect(root: &Path) -> Result<Option<PathBuf>, Unusable> {
    let failed = |error: io::Error| failed(root, &error);
    if let Some(why) = marked(root).map_err(failed)? {
        let what = about(root, format_args!("is marked as damaged: {why}"));
        return Err(match is_outvoted(&why) {
            true => Unusable::Outvoted(what),
            false => Unusable::Damaged(what),
        });
    }
    match fs::read(root.join(CURRENT)) {
        Ok(text) => parse_current(root, &String::from_utf8_lossy(&text)).map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let empty = fs::read_dir(root).map_err(failed)?.next().is_none();
            if empty || root.join(CREATING).try_exists().map_err(failed)? {
                return Ok(None);
            }
            let what = "has lost its file CURRENT: its other files cannot be trusted";
            Err(Unusable::Damaged(about(root, what)))
        }
        Err(error) if is_unreadable(&error) => {
            let what = format_args!("has a file {CURRENT} that cannot be read: {error}");
            Err(Unusable::Damaged(about(root, what)))
        }
        Err(error) => Err(failed(error)),
    }
}

/// Durably makes `database` the current database of `root`. `database` must be a complete database in a subdirectory of `root`.
pub fn set_current(root: &Path, database: &Path) -> io::Result<()> {
    let name = database.file_name().and_then(|name| name.to_str());
    let name = name.ok_or_else(|| io::Error::other("a database's directory has a name"))?;
    let line = format!("quorate-state {FORMAT} {name}");
    let text = format!("{line} {:08x}\n", crc32c::crc32c(line.as_bytes()));
    // The name of the database must be durable first. A power cut could otherwise leave a `CURRENT` that names nothing.
    sync_dir(root)?;
    let fresh = root.join("CURRENT.new");
    write_file(&fresh, text.as_bytes())?;
    crash::at("current:written");
    fs::rename(&fresh, root.join(CURRENT))?;
    crash::at("current:renamed");
    sync_dir(root)
}

/// Returns the path of the first database of `root`.
pub fn first(root: &Path) -> PathBuf {
    root.join("state-0")
}

/// Completes the creation of the state directory `root`. `database` is its first database.
pub fn finish(root: &Path, database: &Path) -> io::Result<()> {
    set_current(root, database)?;
    found(fs::remove_file(root.join(CREATING))).map(drop)
}

/// Returns the path for the database that will replace `current`. Removes anything that already exists at this path.
pub fn next(root: &Path, current: &Path) -> io::Result<PathBuf> {
    let number = current
        .file_name()
        .and_then(|name| name.to_str()?.strip_prefix("state-")?.parse::<u64>().ok());
    let number = number.ok_or_else(|| io::Error::other("a database's directory is numbered"))?;
    let next = root.join(format!("state-{}", number + 1));
    // The directory may be left over from an interrupted installation.
    directory::remove(&next)?;
    Ok(next)
}

/// Durably copies the database in `from` to `to`. Table files and period files never change, so they are hard linked if the file system allows it.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let source = entry?.path();
        let Some(name) = source.file_name() else {
            continue;
        };
        let target = to.join(name);
        let immutable = source
            .extension()
            .is_some_and(|extension| extension == "sst" || extension == "ledger");
        if !immutable || fs::hard_link(&source, &target).is_err() {
            fs::copy(&source, &target)?;
        }
        File::open(&target)?.sync_all()?;
    }
    sync_dir(to)
}

/// Moves the damaged state in `root` out of the way: renames `root` within its parent directory, and marks the state as damaged
/// for the reason `why`, unless the state is already marked. Deletes all but the newest [`KEPT_MAX`] of the directories that were
/// renamed in this way. When the function returns, the rename is durable. Returns the new path.
pub fn set_aside(root: &Path, why: &str) -> io::Result<PathBuf> {
    if marked(root)?.is_none() {
        mark(root, why)?;
    }
    let parent = root.parent().ok_or(io::ErrorKind::NotFound)?;
    let mut kept = aside(root)?;
    let next = kept.last().map_or(1, |(number, _)| number + 1);
    let mut aside = root.as_os_str().to_owned();
    aside.push(format!(".damaged-{next}"));
    let aside = PathBuf::from(aside);
    fs::rename(root, &aside)?;
    sync_dir(parent)?;
    kept.push((next, aside.clone()));
    for (_, old) in kept.iter().rev().skip(KEPT_MAX) {
        fs::remove_dir_all(old)?;
    }
    Ok(aside)
}

/// Returns the damaged states that [`set_aside`] has moved out of `root` and that still exist. The result contains the number and
/// the path of each one, the oldest first.
pub fn aside(root: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let number = |path: &Path| {
        let names = (path.file_name()?.to_str()?, root.file_name()?.to_str()?);
        let rest = names.0.strip_prefix(names.1)?;
        rest.strip_prefix(".damaged-")?.parse::<u64>().ok()
    };
    let parent = root.parent().ok_or(io::ErrorKind::NotFound)?;
    let mut kept = Vec::new();
    for entry in fs::read_dir(parent)? {
        let path = entry?.path();
        kept.extend(number(&path).map(|number| (number, path)));
    }
    kept.sort_unstable();
    Ok(kept)
}

/// Returns a message about the state directory `root`.
pub fn about(root: &Path, what: impl Display) -> String {
    format!("state directory {} {what}", root.display())
}

pub fn failed(root: &Path, error: &io::Error) -> Unusable {
    let what = format_args!("cannot be used: {error}");
    Unusable::Refused(OpenError(about(root, what)))
}

fn parse_current(root: &Path, text: &str) -> Result<PathBuf, Unusable> {
    let wrong = |what: &str| about(root, format_args!("has a file {CURRENT} that {what}"));
    let damaged = || Unusable::Damaged(wrong("is damaged"));
    let (line, crc) = text.trim_end().rsplit_once(' ').ok_or_else(damaged)?;
    if u32::from_str_radix(crc, 16) != Ok(crc32c::crc32c(line.as_bytes())) {
        return Err(damaged());
    }
    let mut words = line.split(' ');
    let (Some("quorate-state"), Some(format), Some(name)) =
        (words.next(), words.next(), words.next())
    else {
        return Err(damaged());
    };
    let format: u32 = format.parse().map_err(|_| damaged())?;
    if format > FORMAT {
        let newer = format!(
            "has format {format}, but this program supports formats up to {FORMAT}: run a newer version"
        );
        return Err(Unusable::Refused(OpenError(wrong(&newer))));
    }
    let database = root.join(name);
    // A passing error must not make the node set an intact state aside.
    let metadata = found(database.metadata()).map_err(|error| failed(root, &error))?;
    if !metadata.is_some_and(|metadata| metadata.is_dir()) {
        let gone = format!("names {name}, which is missing");
        return Err(Unusable::Damaged(wrong(&gone)));
    }
    Ok(database)
}

/// Removes all databases in `root` except the current one. The other databases were replaced, or are left over from interrupted
/// installations of snapshots.
fn remove_others(root: &Path, current: &Path) -> io::Result<()> {
    let mut others = databases(root)?.into_iter().filter(|path| path != current);
    others.try_for_each(fs::remove_dir_all)
}

/// Returns all databases in `root`.
pub fn databases(root: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = directory::paths(root)?;
    paths.retain(|path| {
        let name = path.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| name.starts_with("state-"))
    });
    Ok(paths)
}

/// Writes `bytes` to the file `path` and syncs the file and its directory to the disk. Replaces an existing file.
pub fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    path.parent().map_or(Ok(()), sync_dir)
}

// Handles failures of the database: notifies the node, and marks the directory of a damaged state.
//
// A node must not continue with a damaged state, and must not encounter the same damage after every restart. When a node first
// finds damage, it therefore writes the file [`MARK`] to the state directory. A state with this file is never opened again. At
// its next start, the node moves this state out of the way, and restores its state from a snapshot or from its peers.

/// Name of the file that marks a damaged state. The file contains the reason.
pub const MARK: &str = "DAMAGED";

/// Text at the beginning of the file [`MARK`] if the state differs from the state of the majority. This text must not change,
/// because a start recognizes such a state by it.
pub const OUTVOTED: &str = "this node's state is not that of a majority";

/// Maximum length of the file [`MARK`], in bytes. The text of a longer file is not read.
const REASON_LEN_MAX: u64 = 4096;

/// Text of the system error that reports a failed device.
const DEVICE: &str = "Input/output error";

/// Parts of RocksDB's error messages that show that the error occurred during a read. A device error during a read means damage,
/// because a retry does not repair an unreadable sector. A device error during a write says nothing about the stored data.
const READING: [&str; 5] = [
    "While pread ",
    "While reading file sequentially",
    "for random read",
    "for sequentially read",
    "While prefetching",
];

/// Text of the system error for a full disk.
pub(super) const NO_SPACE: &str = "No space left on device";

/// Texts of system errors that do not mean that stored data is damaged. These errors are recognized by their text, because
/// RocksDB reports them under various error kinds.
const PASSING: [&str; 6] = [
    DEVICE,
    NO_SPACE,
    "Too many open files",
    "Permission denied",
    "Cannot allocate memory",
    "Resource temporarily unavailable",
];

/// Cause of a failed database operation, which shows whether stored data is damaged.
pub trait Cause: Display {
    /// Returns whether stored data is damaged, so that a retry would fail in the same way.
    fn is_damage(&self) -> bool {
        false
    }
}

impl Cause for &str {}

impl Cause for String {}

impl Cause for rocksdb::Error {
    /// A missing file counts as damage, because RocksDB opens only files that should exist according to its manifest.
    fn is_damage(&self) -> bool {
        blames_what_is_stored(&self.kind(), self.as_ref())
    }
}

fn blames_what_is_stored(kind: &ErrorKind, text: &str) -> bool {
    let says = |words: &[&str]| words.iter().any(|word| text.contains(word));
    if says(&[DEVICE]) && says(&READING) {
        return true;
    }
    if says(&PASSING) {
        return false;
    }
    match kind {
        ErrorKind::Corruption | ErrorKind::NotFound => true,
        ErrorKind::IOError => text.contains("No such file"),
        // RocksDB returns this error for a database whose file `CURRENT` is missing.
        ErrorKind::InvalidArgument => text.contains("does not exist"),
        _ => false,
    }
}

/// Returns whether a system error means that stored data is missing, unreadable or changed.
pub fn is_unreadable(error: &io::Error) -> bool {
    let of_device = error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error());
    of_device
        || matches!(
            error.kind(),
            io::ErrorKind::InvalidData | io::ErrorKind::NotFound
        )
}

/// Alarm that reports the first failure of the state in a directory.
#[derive(Debug)]
pub struct Alarm {
    root: PathBuf,
    marked: OnceLock<()>,
    told: watch::Sender<Option<Fault>>,
}

impl Alarm {
    /// Creates the alarm for the state in `root`.
    pub fn new(root: &Path) -> Arc<Alarm> {
        Arc::new(Alarm {
            root: root.to_owned(),
            marked: OnceLock::new(),
            told: watch::Sender::new(None),
        })
    }

    /// Returns a receiver whose value changes from `None` to the fault when the alarm is raised.
    pub fn watch(&self) -> watch::Receiver<Option<Fault>> {
        self.told.subscribe()
    }

    /// Sends `fault` to all receivers, unless an earlier fault was sent. If `fault` is the first one that reports damage, also
    /// writes the file [`MARK`].
    pub fn raise(&self, fault: &Fault) {
        // The file comes first, because a receiver may end the process at once.
        if let Fault::Corrupt(what) = fault
            && self.marked.set(()).is_ok()
            && let Err(error) = mark(&self.root, what)
        {
            // Without this file, the node has to detect the damage again after its next start.
            tracing::error!("cannot mark the state as damaged: {error}");
        }
        self.told.send_if_modified(|told| {
            let is_first = told.is_none();
            told.get_or_insert_with(|| fault.clone());
            is_first
        });
    }
}

/// Durably marks the state in `root` as damaged. `what` is the reason.
pub fn mark(root: &Path, what: &str) -> io::Result<()> {
    write_file(&root.join(MARK), format!("{what}\n").as_bytes())
}

/// Returns whether `why`, the text of the file [`MARK`], says that the state differs from the state of the majority.
pub fn is_outvoted(why: &str) -> bool {
    why.starts_with(OUTVOTED)
}

/// Returns the reason why the state in `root` is marked as damaged, or `None` if it is not marked. If the mark exists but its
/// text cannot be read, returns an empty reason.
pub fn marked(root: &Path) -> io::Result<Option<String>> {
    let path = root.join(MARK);
    let Some(metadata) = found(path.symlink_metadata())? else {
        return Ok(None);
    };
    let text = match metadata.len() {
        0..=REASON_LEN_MAX => fs::read(&path).unwrap_or_default(),
        _ => Vec::new(),
    };
    Ok(Some(String::from_utf8_lossy(&text).trim().to_owned()))
}

// Checks RocksDB's file `MANIFEST` for a kind of damage that RocksDB itself does not handle.
//
// The file is a log of records in blocks of 32 KiB. Record types above 4 never occur in a `MANIFEST`, but a single flipped bit
// can produce such a type. RocksDB 11.8.1 then treats the record as a leftover from an older log and retries forever, so opening
// the database never ends. This module therefore checks the record types first. RocksDB checks everything else, including the
// checksum of each record. The format is described in RocksDB's `db/log_format.h` and on its wiki page "Write Ahead Log File
// Format".

const BLOCK_LEN: usize = 32 << 10;
/// Length of a record's header, in bytes: checksum (4), length (2, little-endian) and type (1).
const HEADER_LEN: usize = 7;
/// Highest record type that is valid in a `MANIFEST`. Type 0 is padding. Type 1 is a complete record. Types 2 to 4 are the first,
/// a middle and the last part of a longer record.
const TYPE_MAX: u8 = 4;

/// Checks the type of every record in the current `MANIFEST` of the database in `dir`. The error describes the damage. A missing
/// or unreadable file is not an error here, because RocksDB itself reports this.
pub fn check_manifest(dir: &Path) -> Result<(), String> {
    let Some(name) = current(dir) else {
        return Ok(());
    };
    let Ok(mut file) = File::open(dir.join(&name)) else {
        return Ok(());
    };
    let mut block = Vec::with_capacity(BLOCK_LEN);
    for number in 0.. {
        block.clear();
        let read = Read::by_ref(&mut file)
            .take(BLOCK_LEN as u64)
            .read_to_end(&mut block);
        if !matches!(read, Ok(1..)) {
            break;
        }
        if let Some((at, kind)) = strange(&block) {
            let at = number * BLOCK_LEN + at;
            return Err(format!(
                "{name} is damaged: the record at byte {at} has the invalid type {kind}"
            ));
        }
        // This is the last block. If RocksDB appends to the file now, the new bytes are not checked, because the next read would
        // begin in the middle of this block.
        if block.len() < BLOCK_LEN {
            break;
        }
    }
    Ok(())
}

/// Returns the name of the current `MANIFEST`.
fn current(dir: &Path) -> Option<String> {
    let name: io::Result<String> = fs::read_to_string(dir.join("CURRENT"));
    let name = name.ok()?;
    let name = name.strip_suffix('\n')?;
    name.starts_with("MANIFEST-").then(|| name.to_owned())
}

/// Returns the offset and the type of the first record in `block` that has an invalid type. The last block of the file may end in
/// the middle of a record, and any block may end with a few bytes that are too short for a header.
pub fn strange(block: &[u8]) -> Option<(usize, u8)> {
    let mut at = 0;
    while let Some(&[_, _, _, _, low, high, kind]) = block.get(at..at + HEADER_LEN) {
        if kind > TYPE_MAX {
            return Some((at, kind));
        }
        let length = usize::from(u16::from_le_bytes([low, high]));
        if kind == 0 && length == 0 {
            // A type and a length of zero mean that the rest of the block is padding.
            return None;
        }
        at += HEADER_LEN + length;
    }
    None
}
