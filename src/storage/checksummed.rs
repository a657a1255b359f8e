//! Small text files: the identity and other records of a data directory, and the manifests of snapshots and backups.
//!
//! A file begins with its title and the version of its format. Each further line begins with the name of its value, and `-` stands
//! for an absent value. Bytes are written in hexadecimal. The last line contains the BLAKE3 hash of all text before it. The two
//! kinds of files frame these lines differently:
//!
//! | | [`TextFormat::of_record`] | [`TextFormat::of_manifest`] |
//! |---|---|---|
//! | beginning | the title, and then the line `format 1` | the title and the version in one line, such as `quorate-backup 1` |
//! | last line | `checksum 00..ff` | `end 00..ff` |

use std::io::{self, IoSlice};
use std::str::FromStr;

use super::directory::found;
use super::log::disk::{Disk, read_all};
use super::{Applied, LogId};

/// Text that stands for an absent value.
pub const ABSENT: &str = "-";
/// Maximum length of a file name in bytes.
const NAME_LEN_MAX: usize = 255;

/// Format of one kind of file.
#[derive(Clone, Copy, Debug)]
pub struct TextFormat {
    title: &'static str,
    /// Newest version of the format that this program can read.
    newest: u32,
    /// Text between the title and the version.
    before_version: &'static str,
    /// First word of the last line.
    end: &'static str,
}

impl TextFormat {
    /// Returns the format of a record in a data directory.
    pub const fn of_record(title: &'static str, newest: u32) -> TextFormat {
        TextFormat {
            title,
            newest,
            before_version: "\nformat ",
            end: "checksum",
        }
    }

    /// Returns the format of a file in a snapshot or a backup.
    pub const fn of_manifest(title: &'static str, newest: u32) -> TextFormat {
        TextFormat {
            title,
            newest,
            before_version: " ",
            end: "end",
        }
    }

    /// Returns the whole text of a file that contains `lines`. `version` is the version of its format.
    pub fn checksummed(&self, version: u32, lines: &str) -> String {
        let text = format!("{}{}{version}\n{lines}", self.title, self.before_version);
        let hash = blake3::hash(text.as_bytes());
        format!("{text}{} {hash}\n", self.end)
    }

    /// Returns the version of the format that `bytes` name. Returns `None` if they do not begin with the title and a version.
    pub fn version(&self, bytes: &[u8]) -> Option<u32> {
        let text = bytes.strip_prefix(self.title.as_bytes())?;
        let text = text.strip_prefix(self.before_version.as_bytes())?;
        let digits = text.split(|byte| *byte == b'\n').next()?;
        std::str::from_utf8(digits).ok()?.parse().ok()
    }

    /// Checks that `bytes` are an intact file of this kind. Returns the version of its format, and its lines without the first and
    /// the last ones.
    ///
    /// # Errors
    /// If `bytes` are another file, if they are damaged, or if their format is newer than this program.
    pub fn open<'a>(&self, bytes: &'a [u8]) -> Result<(u32, Lines<'a>), String> {
        let (title, newest) = (self.title, self.newest);
        let version = self.version(bytes).filter(|version| *version > 0);
        let version =
            version.ok_or_else(|| format!("it is damaged: it does not begin with \"{title}\""))?;
        if version > newest {
            return Err(format!(
                "its format is {version}, but this version of Quorate supports formats up to {newest}; run a newer version"
            ));
        }
        let text = std::str::from_utf8(bytes).ok();
        let body = text.and_then(|text| self.checked(text));
        let body = body.ok_or("it is damaged: its hash does not match")?;
        // `str::lines` would drop a carriage return at the end of a line, and so change its last word.
        let mut lines = body.split_terminator('\n');
        let head = self.before_version.matches('\n').count();
        lines.nth(head);
        Ok((version, Lines(lines)))
    }

    /// Returns the text without its last line. Returns `None` if that line does not contain the correct hash.
    fn checked<'a>(&self, text: &'a str) -> Option<&'a str> {
        let inner = text.strip_suffix('\n')?;
        let body = &text[..=inner.rfind('\n')?];
        let hash = inner[body.len()..].strip_prefix(self.end)?;
        let hash = hash.strip_prefix(' ')?;
        (hash == blake3::hash(body.as_bytes()).to_hex().as_str()).then_some(body)
    }
}

/// Returns `value`, which was read from `bytes`, if `encode` gives exactly these bytes for it. A record with additional lines or
/// words is damaged, even if its hash is correct.
pub fn exact<T>(value: T, bytes: &[u8], encode: impl Fn(&T) -> String) -> Result<T, String> {
    match encode(&value).as_bytes() == bytes {
        true => Ok(value),
        false => Err("it is damaged: it contains unexpected text".to_owned()),
    }
}

/// Lines of a file that were not read yet.
#[derive(Clone, Debug)]
pub struct Lines<'a>(std::str::SplitTerminator<'a, char>);

impl<'a> Lines<'a> {
    /// Returns the words after `name` in the next line. Fails if the line is missing or begins with another word.
    pub fn field(&mut self, name: &str) -> Result<Words<'a>, String> {
        let line = self.0.next();
        let mut words = line
            .ok_or_else(|| format!("it has no line \"{name}\""))?
            .split(' ');
        match words.next() {
            Some(word) if word == name => Ok(Words(words)),
            other => Err(format!("it has {other:?} instead of \"{name}\"")),
        }
    }

    /// Reads all remaining lines with `read`, which gets the words after `name` in each of them.
    pub fn all<T>(
        mut self,
        name: &str,
        read: impl Fn(Words<'a>) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let mut found = Vec::new();
        while self.0.clone().next().is_some() {
            found.push(read(self.field(name)?)?);
        }
        Ok(found)
    }

    /// Reads the lines that [`applied_lines`] has written.
    pub fn applied(&mut self) -> Result<Applied, String> {
        Ok(Applied {
            log_id: self.field("last")?.log_id()?,
            time_ns: self.field("time")?.number()?,
            membership: match self.field("membership")?.present()? {
                Some(text) => Some(unhex(text)?.into()),
                None => None,
            },
            digest: self.field("digest")?.hash()?,
        })
    }

    /// Reads the lines that [`file_lines`] has written. Fails if the files are not sorted by name, or if their total size
    /// overflows.
    pub fn files(self) -> Result<Vec<FileEntry>, String> {
        let files = self.all("file", Words::file)?;
        if !files.is_sorted_by(|a, b| a.name < b.name) {
            return Err("its files are not sorted by name".to_owned());
        }
        let mut sizes = files.iter().map(|file| file.size);
        let total = sizes.try_fold(0_u64, u64::checked_add);
        total.ok_or("the total size of its files is impossible")?;
        Ok(files)
    }
}

/// Words of a line that were not read yet.
#[derive(Clone, Debug)]
pub struct Words<'a>(std::str::Split<'a, char>);

impl<'a> Words<'a> {
    /// Returns the next word.
    pub fn word(&mut self) -> Result<&'a str, String> {
        self.0
            .next()
            .ok_or_else(|| "a line is too short".to_owned())
    }

    /// Returns the next word, or `None` if this word is [`ABSENT`].
    pub fn present(&mut self) -> Result<Option<&'a str>, String> {
        Ok(Some(self.word()?).filter(|word| *word != ABSENT))
    }

    /// Reads a decimal number.
    pub fn number<N: FromStr>(&mut self) -> Result<N, String> {
        let word = self.word()?;
        word.parse()
            .map_err(|_| format!("{word:?} is not a number"))
    }

    /// Reads a hash of 32 bytes.
    pub fn hash(&mut self) -> Result<[u8; 32], String> {
        let bytes = unhex(self.word()?)?;
        bytes
            .try_into()
            .map_err(|_| "a hash does not have 32 bytes".to_owned())
    }

    /// Reads a log id that [`log_id_text`] has written.
    pub fn log_id(&mut self) -> Result<Option<LogId>, String> {
        if self.clone().present()?.is_none() {
            return Ok(None);
        }
        let id = LogId {
            term: self.number()?,
            node: self.number()?,
            index: self.number()?,
        };
        let checked = id.checked().ok_or("its log index is too large")?;
        Ok(Some(checked))
    }

    fn file(mut self) -> Result<FileEntry, String> {
        let (size, hash) = (self.number()?, self.hash()?);
        let name = self.word()?.to_owned();
        // The text may come from an untrusted sender. The name must therefore not refer to a path outside the directory.
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if name.len() > NAME_LEN_MAX || name.starts_with('.') || !name.bytes().all(plain) {
            return Err(format!("it has the invalid file name {name:?}"));
        }
        Ok(FileEntry { name, size, hash })
    }
}

fn unhex(text: &str) -> Result<Vec<u8>, String> {
    hex::decode(text).map_err(|_| format!("{text:?} is not hexadecimal"))
}

/// Returns the text for the id of a log entry.
pub fn log_id_text(id: Option<LogId>) -> String {
    let text = id.map(|LogId { term, node, index }| format!("{term} {node} {index}"));
    text.unwrap_or_else(|| ABSENT.to_owned())
}

/// Returns the lines for `applied`: the id of the last applied entry, and the log time, the membership and the digest as of that
/// entry.
pub fn applied_lines(applied: &Applied) -> String {
    let last = log_id_text(applied.log_id);
    let membership = applied.membership.as_deref().map(hex::encode);
    let membership = membership.as_deref().unwrap_or(ABSENT);
    let (time, digest) = (applied.time_ns, hex::encode(applied.digest));
    format!("last {last}\ntime {time}\nmembership {membership}\ndigest {digest}\n")
}

/// Returns a line for each of `files`.
pub fn file_lines(files: &[FileEntry]) -> String {
    let line = |FileEntry { name, size, hash }: &FileEntry| {
        format!("file {size} {} {name}\n", hex::encode(hash))
    };
    files.iter().map(line).collect()
}

/// A file of a snapshot or backup, as its manifest lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileEntry {
    /// Name of the file, without a path.
    pub name: String,
    /// Size in bytes.
    pub size: u64,
    /// BLAKE3 hash of the content.
    pub hash: [u8; 32],
}

/// Reads the file `name`. Returns `None` if it does not exist.
pub fn read<D: Disk>(disk: &D, name: &str) -> io::Result<Option<Vec<u8>>> {
    found(disk.open(name).and_then(|file| read_all(&*file)))
}

/// Replaces the content of the file `name` durably. After a crash, the file has either the old or the new content.
pub fn replace<D: Disk>(disk: &D, name: &str, content: &[u8]) -> io::Result<()> {
    let new = write_beside(disk, name, content)?;
    disk.rename(&new, name)?;
    disk.sync_dir()
}

/// Writes `content` to a file beside the file `name`, and syncs it. Returns the name of the new file, which must still be renamed.
/// An earlier file with that name is replaced, because a crash has left it.
pub fn write_beside<D: Disk>(disk: &D, name: &str, content: &[u8]) -> io::Result<String> {
    let new = format!("{name}.new");
    disk.remove(&new)?;
    let file = disk.create(&new)?;
    file.write(0, &[IoSlice::new(content)])?;
    file.sync()?;
    Ok(new)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::backup::{self, BackupManifest};
    use crate::identity::DataDir;
    use crate::snapshot::SnapshotManifest;

    #[test]
    fn stored_files_are_read_and_written_with_the_same_bytes() {
        let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/formats");
        let versions = fs::read_dir(kept).unwrap();
        let versions: Vec<_> = versions.map(|entry| entry.unwrap().path()).collect();
        assert!(!versions.is_empty());
        for version in versions {
            let copy = tempfile::tempdir().unwrap();
            fs::create_dir(copy.path().join("log")).unwrap();
            for name in ["identity", "boot", "log/witness"] {
                let from = version.join("node").join(name);
                fs::copy(from, copy.path().join(name)).unwrap();
            }
            let read = |name: &str| fs::read(copy.path().join(name)).unwrap();
            let (identity, boot) = (read("identity"), read("boot"));
            // To open the directory also writes the next number of the start, into one of the two slots.
            let dir = DataDir::open(copy.path(), 1).unwrap();
            let slot = usize::from(dir.boot().number.is_multiple_of(2)) * 512;
            assert_eq!(read("boot")[slot..][..512], boot[slot..][..512]);
            // The identity is written again when the cluster id changes.
            let cluster = dir.identity().cluster_id.unwrap();
            dir.set_cluster_id(&"0".repeat(32), true).unwrap();
            assert_ne!(read("identity"), identity);
            dir.set_cluster_id(&cluster, true).unwrap();
            assert_eq!(read("identity"), identity);
            for snapshot in fs::read_dir(version.join("node/snapshots")).unwrap() {
                let manifest = fs::read(snapshot.unwrap().path().join("manifest")).unwrap();
                let decoded = SnapshotManifest::decode(&manifest).unwrap();
                assert_eq!(decoded.encode().as_bytes(), manifest);
            }
            // This crate cannot decrypt a backup. `tests/cluster/formats.rs` restores those with a key.
            if version.join("backup.key").exists() {
                continue;
            }
            let archive = fs::read(version.join("backup.tar")).unwrap();
            let (manifest, _) = backup::head(&archive[..]).unwrap();
            let encoded = manifest.encode();
            assert_eq!(archive[512..][..encoded.len()], *encoded.as_bytes());
            assert_eq!(BackupManifest::decode(encoded.as_bytes()), Ok(manifest));
        }
    }

    #[test]
    fn only_a_line_feed_ends_a_line() {
        let format = TextFormat::of_manifest("quorate-test", 1);
        for word in ["a\r", "\r\r", "-\r", "a\rb"] {
            let text = format.checksummed(1, &format!("name {word}\n"));
            let (_, lines) = format.open(text.as_bytes()).unwrap();
            assert_eq!(lines.all("name", |mut words| words.word()), Ok(vec![word]));
        }
    }

    #[test]
    fn the_stored_framing_is_kept() {
        let hash = |text: &str| blake3::hash(text.as_bytes());
        let record = TextFormat::of_record("quorate starts heard", 1).checksummed(1, "node 2 x\n");
        let text = "quorate starts heard\nformat 1\nnode 2 x\n";
        assert_eq!(record, format!("{text}checksum {}\n", hash(text)));
        let manifest =
            TextFormat::of_manifest("quorate-installed-over", 1).checksummed(1, "last -\n");
        let text = "quorate-installed-over 1\nlast -\n";
        assert_eq!(manifest, format!("{text}end {}\n", hash(text)));
    }
}
