//! The metadata of keys, and the records of their changes.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::bytes::{DecodeError, Reader};
use crate::position::{self, Position};

/// Maximum length of a key in the key-value store, in bytes.
pub const KEY_LEN_MAX: usize = 4096;
/// The modification index of a key: the log position of its last write. Every write has its own index, even if one
/// entry contains several writes. Equal indexes therefore mean the same write. The text form of an index is
/// `<entry>.<command>`.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ModIndex {
    /// Log index of the entry.
    pub index: u64,
    /// Position of the command in the entry, counted from 0. A restored or recovered cluster counts
    /// from a multiple of 65,536, so that no index of a lost write returns.
    pub command: u32,
}

impl std::fmt::Display for ModIndex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.index, self.command)
    }
}

impl ModIndex {
    /// No leader puts more commands into one entry.
    pub(crate) const RANGE_LEN: u32 = 1 << 16;

    /// Returns the position of the command in its entry.
    pub fn position(self) -> u32 {
        self.command % ModIndex::RANGE_LEN
    }

    /// Parses the text form. The text must equal the output of [`Display`](std::fmt::Display), so it has no leading zeros.
    pub fn parse(text: &str) -> Option<ModIndex> {
        let Position {
            index,
            record: command,
        } = position::parse(text).ok()?;
        let at = ModIndex { index, command };
        (at.to_string() == text).then_some(at)
    }

    #[inline]
    pub(crate) fn encode(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.index.to_le_bytes());
        out.extend_from_slice(&self.command.to_le_bytes());
    }

    #[inline]
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<ModIndex, DecodeError> {
        Ok(ModIndex {
            index: reader.u64("entry index")?,
            command: reader.u32("command position")?,
        })
    }
}

/// Metadata of a key, without its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvMeta {
    /// Modification index of the write that created the key.
    pub created: ModIndex,
    /// Modification index of the last write to the key.
    pub modified: ModIndex,
    /// Number of writes since the key was created. The creation counts as 1.
    pub version: u64,
    /// Revisions and lease of the key. The stored format of a reply has no room for them.
    #[serde(skip)]
    pub revisions: Revisions,
}

/// The revisions of a key, and its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revisions {
    /// Revision of the write that created the key.
    pub created: u64,
    /// Revision of the last write to the key.
    pub modified: u64,
    /// Id of the lease, or 0.
    pub lease: u64,
}

impl Default for Revisions {
    /// Returns those of a key that was written before revisions began.
    #[inline]
    fn default() -> Revisions {
        Revisions {
            created: 1,
            modified: 1,
            lease: 0,
        }
    }
}

impl KvMeta {
    /// Returns the metadata of a key after the write at `at`, which has this revision and no lease. `old` is the metadata before it.
    #[inline]
    pub(crate) fn after(old: Option<KvMeta>, at: ModIndex, revision: Option<u64>) -> KvMeta {
        let revisions = revision.map(|modified| Revisions {
            created: old.map_or(modified, |old| old.revisions.created),
            modified,
            lease: 0,
        });
        KvMeta {
            created: old.map_or(at, |old| old.created),
            modified: at,
            version: old.map_or(1, |old| old.version.saturating_add(1)),
            revisions: revisions.unwrap_or_default(),
        }
    }
}

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRow {
    /// The key.
    pub key: Vec<u8>,
    /// Value of the key.
    pub value: Bytes,
    /// Modification index of the write that created the key.
    pub created: ModIndex,
    /// Modification index of the last write to the key.
    pub modified: ModIndex,
    /// Number of writes to the key since it was created, including the write that created it.
    pub version: u64,
    /// Revisions and lease of the key.
    pub revisions: Revisions,
}

impl KeyRow {
    /// Joins the parts of a key.
    #[inline]
    pub fn new(key: Vec<u8>, meta: KvMeta, value: Bytes) -> KeyRow {
        KeyRow {
            key,
            value,
            created: meta.created,
            modified: meta.modified,
            version: meta.version,
            revisions: meta.revisions,
        }
    }
}

/// Record of a key that was written, or the copy of an old value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvPutRecord<'a> {
    /// The key.
    pub key: &'a [u8],
    /// New value of the key.
    pub value: &'a [u8],
    /// New metadata of the key.
    pub meta: KvMeta,
    /// Modification index of the write that this one replaces. It is zero for a new key, and before revisions begin.
    pub was: ModIndex,
}

/// A record about a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRecord<'a> {
    /// The key was written.
    Put(KvPutRecord<'a>),
    /// The key was removed.
    Deleted {
        /// The key.
        key: &'a [u8],
        /// Revision of the removal, or 0 if revisions have not begun.
        revision: u64,
        /// Modification index of the removed value. It is zero if revisions have not begun.
        was: ModIndex,
    },
    /// The next change of the key replaces this value.
    Was(KvPutRecord<'a>),
}

impl<'a> KeyRecord<'a> {
    /// Returns the key.
    #[inline]
    pub fn key(&self) -> &'a [u8] {
        match *self {
            KeyRecord::Put(put) | KeyRecord::Was(put) => put.key,
            KeyRecord::Deleted { key, .. } => key,
        }
    }
}

impl<'a> KvPutRecord<'a> {
    #[inline]
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&encoded_key_len(self.key));
        self.meta.created.encode(out);
        self.meta.modified.encode(out);
        out.extend_from_slice(&self.meta.version.to_le_bytes());
        out.extend_from_slice(self.key);
        out.extend_from_slice(self.value);
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let key_len = reader.u16("key length")?;
        let meta = KvMeta {
            created: ModIndex::decode(reader)?,
            modified: ModIndex::decode(reader)?,
            version: reader.u64("version")?,
            revisions: Revisions::default(),
        };
        Ok(KvPutRecord {
            key: reader.take(key_len.into(), "key")?,
            value: reader.remainder(),
            meta,
            was: ModIndex::default(),
        })
    }

    /// Encodes the record with its revisions.
    #[inline]
    pub(crate) fn encode_revised(&self, out: &mut Vec<u8>) {
        let Revisions {
            created,
            modified,
            lease,
        } = self.meta.revisions;
        for number in [created, modified, lease] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        self.was.encode(out);
        self.encode(out);
    }

    pub(crate) fn decode_revised(reader: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let revisions = Revisions {
            created: reader.u64("first revision")?,
            modified: reader.u64("revision")?,
            lease: reader.u64("lease")?,
        };
        let was = ModIndex::decode(reader)?;
        let mut record = KvPutRecord::decode(reader)?;
        (record.meta.revisions, record.was) = (revisions, was);
        Ok(record)
    }
}

#[inline]
pub(crate) fn encoded_key_len(key: &[u8]) -> [u8; 2] {
    let len = u16::try_from(key.len()).expect("a key is at most 4 KiB");
    len.to_le_bytes()
}
