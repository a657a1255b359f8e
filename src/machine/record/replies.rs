//! The records that store the reply under an idempotency key, and that remove it.

use crate::bytes::{DecodeError, Reader};
use crate::id::{self, FINGERPRINT_LEN};
use crate::position::Position;

/// Record of a command with an idempotency key that was executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyRecord<'a> {
    /// The idempotency key: see [`crate::id::is_key`].
    pub key: &'a str,
    /// Fingerprint of the request.
    pub fingerprint: [u8; FINGERPRINT_LEN],
    /// Log time of the entry, in nanoseconds since 1970.
    pub time_ns: u64,
    /// The reply to the command, encoded by [`Reply::to_bytes`](crate::Reply::to_bytes).
    pub reply: &'a [u8],
}

impl<'a> ReplyRecord<'a> {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.push(key_len(self.key));
        out.extend_from_slice(&self.time_ns.to_le_bytes());
        out.extend_from_slice(&self.fingerprint);
        out.extend_from_slice(self.key.as_bytes());
        out.extend_from_slice(self.reply);
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<ReplyRecord<'a>, DecodeError> {
        let key_len = reader.u8("key length")?;
        Ok(ReplyRecord {
            time_ns: reader.u64("log time")?,
            fingerprint: *reader.array("fingerprint")?,
            key: reader.key(key_len.into())?,
            reply: reader.remainder(),
        })
    }
}

/// Record of an idempotency key that had expired and was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForgottenRecord<'a> {
    /// The key.
    pub key: &'a str,
    /// Position of the [`ReplyRecord`] with the reply for this key.
    pub at: Position,
}

impl<'a> ForgottenRecord<'a> {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        key_len(self.key);
        out.extend_from_slice(&self.at.index.to_le_bytes());
        out.extend_from_slice(&self.at.record.to_le_bytes());
        out.extend_from_slice(self.key.as_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<ForgottenRecord<'a>, DecodeError> {
        let at = Position {
            index: reader.u64("entry index")?,
            record: reader.u32("record number")?,
        };
        let key = reader.key(reader.len())?;
        Ok(ForgottenRecord { key, at })
    }
}

/// Returns the length of an idempotency key. Panics if the key is not valid.
pub(crate) fn key_len(key: &str) -> u8 {
    assert!(
        id::is_key(key.as_bytes()),
        "idempotency key {key:?} is not valid"
    );
    id::short_len(key)
}
