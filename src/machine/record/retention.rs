//! The retention limits of the journal, and the auxiliary rows of its truncations.
//!
//! | key | value |
//! |---|---|
//! | `w` | the [`Retention`], if it was ever set |
//! | `x`, last truncated log index u64 (big-endian) | empty; a truncation |
//!
//! In the log and in the journal, the retention has its three limits and a truncation has its log
//! index, each as u64.

use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::row_write::RowChange;

/// Key of the auxiliary row with the retention limits.
pub const RETENTION_KEY: &[u8] = b"w";
/// First byte of the key of a truncation.
const TRUNCATION: u8 = b'x';

/// Retention limits of the journal. An entry stays in the journal while it is within all three.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// Maximum age of an entry, in nanoseconds of log time. With [`Retention::FOREVER`], nothing is
    /// truncated, whatever the other limits are.
    pub age_ns: u64,
    /// Maximum number of later log entries.
    pub entries: u64,
    /// Maximum size of the later part of the journal, in bytes.
    pub bytes: u64,
}

impl Default for Retention {
    /// Returns a day, a million entries and 1 GiB.
    fn default() -> Retention {
        Retention {
            age_ns: 24 * 60 * 60 * 1_000_000_000,
            entries: 1_000_000,
            bytes: 1 << 30,
        }
    }
}

impl Retention {
    /// The age that keeps the whole journal.
    pub const FOREVER: u64 = u64::MAX;

    /// Decodes the auxiliary row with the retention limits. Without this row, the default applies.
    pub fn of(row: Option<&[u8]>) -> Result<Retention, Fault> {
        let retention = row.map(|row| Retention::decode(&mut Reader::new(row)));
        Ok(retention
            .transpose()
            .map_err(Fault::damage)?
            .unwrap_or_default())
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        for limit in [self.age_ns, self.entries, self.bytes] {
            out.extend_from_slice(&limit.to_le_bytes());
        }
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Retention, DecodeError> {
        let retention = Retention {
            age_ns: reader.u64("age")?,
            entries: reader.u64("number of entries")?,
            bytes: reader.u64("size")?,
        };
        reader.end("the window")?;
        Ok(retention)
    }

    pub(crate) fn row(&self) -> RowChange {
        let mut value = Vec::new();
        self.encode(&mut value);
        (RETENTION_KEY.to_vec(), Some(value))
    }
}

/// Returns the key of the auxiliary row for the truncation after the entry at `last`.
pub(crate) fn truncation_key(last: u64) -> Vec<u8> {
    [&[TRUNCATION], &last.to_be_bytes()[..]].concat()
}

/// Returns the range of the keys of all truncations that go beyond the entry at `index`.
pub fn truncations_after(index: u64) -> [Vec<u8>; 2] {
    [
        [&truncation_key(index)[..], &[0]].concat(),
        vec![TRUNCATION + 1],
    ]
}

/// Returns the last truncated log index in the key of a truncation.
pub fn parse_truncation_key(key: &[u8]) -> Option<u64> {
    let last = key.strip_prefix(&[TRUNCATION])?.try_into().ok()?;
    Some(u64::from_be_bytes(last))
}
