//! The key file: one line for each key, with its id and 256 random bits as hex digits.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use cobblestone::{KEY256_SIZE, Key256};
use quorate_machine::BackupKeyId;
use quorate_storage::directory;

use crate::error::{Error, Result};

/// This is enough for thousands of keys. A wrong path can name a file of any size.
const FILE_BYTES_MAX: u64 = 1 << 20;
const HEADING: &str =
    "# Backup keys of Quorate. Keep them secret, and keep a copy away from the nodes.\n";

/// The keys of one file.
#[derive(Clone, Debug, Default)]
pub struct Keys(BTreeMap<BackupKeyId, Key256>);

impl Keys {
    /// Reads the file at `path`.
    ///
    /// # Errors
    /// If it cannot be read, has no key, or has a line that is not a key. No error contains a secret.
    pub fn load(path: &Path) -> Result<Keys> {
        let keys = File::open(path).and_then(|file| Keys::parse(&text_of(&file)?));
        match keys.map_err(in_file(path))? {
            keys if keys.0.is_empty() => Err(in_file(path)(io::Error::other("it has no key"))),
            keys => Ok(keys),
        }
    }

    /// Adds a new key durably to the file at `path`, and returns its id. Only its owner can read a new file.
    ///
    /// # Errors
    /// If the file cannot be written, or has anything but keys.
    pub fn add_to(path: &Path) -> Result<BackupKeyId> {
        append_key(path).map_err(in_file(path))
    }

    /// Returns a warning if every user of this machine may read or change the file at `path`.
    pub fn exposure(path: &Path) -> Option<String> {
        const READ_OR_WRITE_BY_OTHERS: u32 = 0o006;
        let file = path.metadata().ok().filter(Metadata::is_file)?;
        (file.permissions().mode() & READ_OR_WRITE_BY_OTHERS != 0).then(|| {
            let path = without_secret(path);
            format!("all users have access to the key file {path}: remove it with `chmod o-rw`")
        })
    }

    fn parse(text: &str) -> io::Result<Keys> {
        let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let parsed = lines.map(|(number, line): (u32, &str)| {
            parse_line(line).ok_or_else(|| {
                io::Error::other(format!(
                    "line {number} is not a key of `quorate backup new-key`, or was changed"
                ))
            })
        });
        parsed.collect::<io::Result<_>>().map(Keys)
    }

    /// Returns the ids of all keys, the oldest first.
    pub fn ids(&self) -> impl Iterator<Item = BackupKeyId> {
        self.0.keys().copied()
    }

    pub(crate) fn newest(&self) -> Option<BackupKeyId> {
        self.ids().max()
    }

    pub(crate) fn get(&self, id: BackupKeyId) -> Option<&Key256> {
        self.0.get(&id)
    }
}

fn in_file(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| {
        let path = without_secret(path);
        Error::Local(format!("cannot use the key file {path}: {error}"))
    }
}

/// Returns `path` for a message. A user may have given the key itself in its place.
fn without_secret(path: &Path) -> String {
    let text = path.to_string_lossy();
    let mut digits = text.split(|letter: char| !letter.is_ascii_hexdigit());
    if digits.any(|digits| digits.len() >= 2 * KEY256_SIZE) {
        return "(its path looks like a key)".to_owned();
    }
    text.into_owned()
}

fn text_of(file: &File) -> io::Result<String> {
    let text = io::read_to_string(file.take(FILE_BYTES_MAX + 1))?;
    if text.len() as u64 > FILE_BYTES_MAX {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(text)
}

fn append_key(path: &Path) -> io::Result<BackupKeyId> {
    let mut file = File::options()
        .read(true)
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path)?;
    file.lock()?;
    let text = text_of(&file)?;
    let last = Keys::parse(&text)?.newest().map_or(0, BackupKeyId::number);
    // The operator has chosen the readers of a file that has keys.
    if last == 0 {
        directory::make_private(&file)?;
    }
    let key = Key256::generate();
    let id = last.checked_add(1).and_then(|number| id_of(number, &key));
    let id = id.ok_or_else(|| io::Error::other("it has the highest possible number"))?;
    let before = match text.chars().next_back() {
        None => HEADING,
        Some('\n') => "",
        Some(_) => "\n",
    };
    let line = format!("{before}{id} {}\n", hex::encode(key.as_bytes()));
    if let Err(error) = file
        .write_all(line.as_bytes())
        .and_then(|()| file.sync_all())
    {
        // Half a line would make the earlier keys unusable.
        file.set_len(text.len() as u64)?;
        return Err(error);
    }
    directory::sync(directory::holder(path))?;
    Ok(id)
}

fn parse_line(line: &str) -> Option<(BackupKeyId, Key256)> {
    let (id, digits) = line.split_once(char::is_whitespace)?;
    let mut secret = [0; KEY256_SIZE];
    hex::decode_to_slice(digits.trim_start(), &mut secret).ok()?;
    let (id, key) = (BackupKeyId::parse(id)?, Key256::from(secret));
    (id_of(id.number(), &key) == Some(id)).then_some((id, key))
}

/// The id has a fingerprint, which reveals a mistyped line, and tells the keys of two files apart.
fn id_of(number: u32, key: &Key256) -> Option<BackupKeyId> {
    let mut hasher = blake3::Hasher::new_derive_key("Quorate backup key fingerprint");
    let hash = hasher
        .update(&number.to_le_bytes())
        .update(key.as_bytes())
        .finalize();
    BackupKeyId::new(number, u32::from_be_bytes(*hash.as_bytes().first_chunk()?))
}
