//! Encrypts and authenticates objects and saved backups.
//!
//! The format is Cobblestone-256 (`c2sp.org/chunked-encryption`), after a header that names the key.
//! Its context is that header and the name of the object, so a copy under another name is refused.

use std::io::{self, Cursor, Read, Write};

use cobblestone::{DecryptReader, EncryptReader, EncryptWriter, Key256};
use quorate_machine::BackupKeyId;

use crate::error::{Error, Result};
use crate::keys::Keys;

/// The last byte is the version of the format.
const TITLE: &[u8; 8] = b"QUORENC\x01";
/// The title and the id of the key.
pub const HEADER_LEN: usize = 16;
/// The name of every saved backup, because its file may be renamed. The name of an object has a slash.
const SAVED: &str = "backup";

/// The keys of a reader or a writer. The default has none, and uses plain text.
#[derive(Clone, Debug, Default)]
pub struct Encryption {
    keys: Keys,
    /// The key for new objects.
    pub(crate) key: Option<BackupKeyId>,
    refuses_plain: bool,
}

/// Returns the id in the header with which `bytes` begin, if they have one.
pub fn key_in(bytes: &[u8]) -> Option<BackupKeyId> {
    BackupKeyId::from_bits(u64::from_be_bytes(
        *bytes.strip_prefix(TITLE)?.first_chunk()?,
    ))
}

/// Returns the size that `size` bytes have in the target.
pub fn stored_size(key: Option<BackupKeyId>, size: u64) -> u64 {
    match key {
        Some(_) => {
            cobblestone::ciphertext_size(size).map_or(u64::MAX, |size| size + HEADER_LEN as u64)
        }
        None => size,
    }
}

fn header(id: BackupKeyId) -> Vec<u8> {
    [*TITLE, id.bits().to_be_bytes()].concat()
}

fn context(id: BackupKeyId, name: &str) -> Vec<u8> {
    [&header(id), name.as_bytes()].concat()
}

fn altered(name: &str) -> Error {
    Error::Damaged {
        object: name.to_owned(),
        why: "it fails authentication, so it is incomplete, changed or forged".to_owned(),
    }
}

impl Encryption {
    /// Writes with the newest of `keys`, and reads only what one of them has written.
    pub fn new(keys: Keys) -> Encryption {
        Encryption::with_key(keys.newest(), keys)
    }

    pub(crate) fn with_key(key: Option<BackupKeyId>, keys: Keys) -> Encryption {
        Encryption {
            keys,
            key,
            refuses_plain: key.is_some(),
        }
    }

    /// Also reads plain text, which anyone with access to the target can have written.
    #[must_use]
    pub fn allowing_plain(self) -> Encryption {
        Encryption {
            refuses_plain: false,
            ..self
        }
    }

    pub(crate) fn has(&self, id: BackupKeyId) -> bool {
        self.keys.get(id).is_some()
    }

    /// Returns the key `id` for the object `name`.
    fn secret(&self, id: BackupKeyId, name: &str) -> Result<&Key256> {
        self.keys.get(id).ok_or_else(|| Error::WrongKey {
            object: name.to_owned(),
            why: format!("it is encrypted, and needs a --backup-key-file with the key {id}"),
        })
    }

    /// Fails if the object `name` may not be plain text.
    pub(crate) fn check_plain(&self, name: &str) -> Result {
        if !self.refuses_plain {
            return Ok(());
        }
        Err(Error::WrongKey {
            object: name.to_owned(),
            why: "it is not encrypted, so it may be forged. If it is older than the first key, \
                  --allow-plain accepts it"
                .to_owned(),
        })
    }

    /// Returns the object `name` with the content `plain`, encrypted with the key `id`.
    pub(crate) fn encrypt<R: Read>(
        &self,
        id: BackupKeyId,
        name: &str,
        plain: R,
    ) -> Result<impl Read + use<R>> {
        let body = EncryptReader::new(self.secret(id, name)?, &context(id, name), plain);
        Ok(Cursor::new(header(id)).chain(body))
    }

    /// Returns the content of the encrypted object `name`. Each byte that it gives is authentic.
    pub(crate) fn decrypt<R: Read>(&self, name: &str, mut stored: R) -> Result<Decrypted<R>> {
        let id = key_in(&read_header(&mut stored)?).ok_or_else(|| altered(name))?;
        Ok(Decrypted {
            reader: DecryptReader::new(self.secret(id, name)?, &context(id, name), stored),
            name: name.to_owned(),
        })
    }

    /// Stores what `write` writes in `out` as the object `name`, encrypted if there is a key.
    pub(crate) fn write<T>(
        &self,
        name: &str,
        out: &mut dyn Write,
        write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
    ) -> io::Result<T> {
        let Some(id) = self.key else {
            return write(out);
        };
        out.write_all(&header(id))?;
        let mut encrypting = EncryptWriter::new(self.secret(id, name)?, &context(id, name), out);
        let result = write(&mut encrypting)?;
        encrypting.finish()?;
        Ok(result)
    }

    /// Returns whether new objects are encrypted.
    pub fn encrypts(&self) -> bool {
        self.key.is_some()
    }

    /// Returns the size that [`Encryption::save`] gives a backup of `size` bytes.
    pub fn saved_size(&self, size: u64) -> u64 {
        stored_size(self.key, size)
    }

    /// Stores the backup that `write` writes in `out`, encrypted if there is a key.
    ///
    /// # Errors
    /// Those of `write` and of `out`.
    pub fn save<T>(
        &self,
        out: &mut dyn Write,
        write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
    ) -> io::Result<T> {
        self.write(SAVED, out, write)
    }

    /// Returns the content of a backup that [`Encryption::save`] has stored.
    ///
    /// # Errors
    /// If it cannot be read, needs another key, or is plain text that is refused.
    pub fn open_saved(
        &self,
        mut stored: impl Read + Send + 'static,
    ) -> Result<Box<dyn Read + Send>> {
        let header = read_header(&mut stored)?;
        let is_encrypted = key_in(&header).is_some();
        let whole = Cursor::new(header).chain(stored);
        if is_encrypted {
            return Ok(Box::new(self.decrypt(SAVED, whole)?));
        }
        self.check_plain(SAVED)?;
        Ok(Box::new(whole))
    }
}

/// Returns fewer bytes than a header has if `stored` ends early.
fn read_header(stored: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut header = Vec::new();
    stored.take(HEADER_LEN as u64).read_to_end(&mut header)?;
    Ok(header)
}

/// The content of an encrypted object.
pub struct Decrypted<R> {
    reader: DecryptReader<R>,
    name: String,
}

impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.reader
            .read(buffer)
            .map_err(|error| match error.downcast::<cobblestone::Error>() {
                Ok(_) => altered(&self.name).into(),
                Err(of_source) => of_source,
            })
    }
}
