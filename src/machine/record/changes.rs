//! The record of a change of an account or a transfer. `commands/changes.rs` has the rules.
//!
//! # Auxiliary rows
//! Positions and account numbers in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `m`, [`CLOSED`], account u64 | empty; the account is closed |
//! | `m`, [`HAS_METADATA`], account u64 | metadata of the account |
//! | `m`, [`HAS_CHANGES`], account u64 | empty; the account was debited by a transfer whose metadata was changed |
//! | `o`, account u64 | BLAKE3 hash of the metadata with which the account was created |
//! | `p`, position of a transfer | its metadata, if it was changed |
//! | `A`, pair, zero, id of an account | empty; the account has this pair |
//! | `M`, pair, zero, position of a transfer | empty; the transfer has this pair, and its metadata was changed |
//!
//! A pair has the form of [`pairs`]. With the last two rows, a search finds the objects that have a pair now. It finds the other
//! transfers by their original metadata.
//!
//! # Encoding
//!
//! | record bytes | field |
//! |---|---|
//! | 0 | kind of the record |
//! | 1 | flags: 1 transfer, 2 closed account, 4 new account |
//! | 2 | length of the account's id, or 0 |
//! | 3..11 | number of the account, or of the transfer's debit account u64 |
//! | 11..23 | position of the transfer (u64, u32), or 0 |
//! | 23..25 | length of the old metadata u16 |
//! | 25.. | id, old metadata, new metadata |

use super::accounts::{CLOSED, HAS_CHANGES, HAS_METADATA, mark_key};
use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::id::{self, AccountNumber};
use crate::metadata::pairs;
use crate::mutants::{self, Mutant};
use crate::personal;
use crate::position::Position;
use crate::row_write::RowChange;

/// Record of a change. It contains the new state of the object, so reading it again is harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeRecord<'a> {
    /// The object that was changed.
    pub of: Changed<'a>,
    /// Metadata before the change.
    pub old: &'a str,
    /// Metadata after the change.
    pub new: &'a str,
}

/// The object of a [`ChangeRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changed<'a> {
    /// An account.
    Account {
        /// Number of the account.
        number: AccountNumber,
        /// Id of the account.
        id: &'a str,
        /// True if the account is closed after the change.
        is_closed: bool,
        /// True if the command has created the account.
        is_new: bool,
    },
    /// A transfer.
    Transfer {
        /// Position of the record of the transfer.
        at: Position,
        /// Number of its debit account.
        debit: AccountNumber,
    },
}

/// Decodes the auxiliary row with the metadata of an account or a transfer. Without this row, there
/// is none.
pub fn parse_metadata(row: Option<Vec<u8>>) -> Result<Option<String>, Fault> {
    let text = row.map(String::from_utf8).transpose();
    text.map_err(|_| Fault::damage("an auxiliary row with metadata is not UTF-8"))
}

/// Returns the key of the auxiliary row with the metadata of the transfer at `at`. It exists if the
/// metadata was changed.
pub fn metadata_key(at: Position) -> Vec<u8> {
    [b"p", &at.key_bytes()[..]].concat()
}

/// Returns the key of the auxiliary row for an account that has `pair`. With the beginning of an
/// id, this is the beginning of the keys of all accounts whose ids begin so.
pub fn account_pair_key(pair: &str, id: &str) -> Vec<u8> {
    [b"A", pair.as_bytes(), &[0], id.as_bytes()].concat()
}

/// Returns the key of the auxiliary row for the transfer at `at`, which has `pair` after a change.
pub fn changed_pair_key(pair: &str, at: Position) -> Vec<u8> {
    [b"M", pair.as_bytes(), &[0], &at.key_bytes()].concat()
}

/// Returns the position of the transfer in the result of [`changed_pair_key`].
pub fn parse_changed_pair_key(key: &[u8]) -> Option<Position> {
    Position::from_key_bytes(key.last_chunk::<12>()?)
}

/// Returns the key of the auxiliary row with the hash of the metadata that the account got when it
/// was created.
pub fn original_metadata_key(account: AccountNumber) -> Vec<u8> {
    [b"o", &account.to_be_bytes()[..]].concat()
}

/// Returns the value of the row at [`original_metadata_key`].
pub(crate) fn original_metadata_row(metadata: &str) -> Vec<u8> {
    let compared = personal::compared(metadata);
    blake3::hash(compared.as_bytes()).as_bytes().to_vec()
}

const TRANSFER: u8 = 1;
const IS_CLOSED: u8 = 2;
const IS_NEW: u8 = 4;
/// Position in the record of a change of an account.
const NOWHERE: Position = Position {
    index: 0,
    record: 0,
};

impl<'a> ChangeRecord<'a> {
    /// Returns the record for the metadata of an account that the command creates.
    pub(crate) fn of_new_account(
        number: AccountNumber,
        id: &'a str,
        metadata: &'a str,
    ) -> ChangeRecord<'a> {
        ChangeRecord {
            of: Changed::Account {
                number,
                id,
                is_closed: false,
                is_new: true,
            },
            old: "",
            new: metadata,
        }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let old_len = u16::try_from(self.old.len()).expect("metadata is at most 16 KiB");
        let (flags, id, account, at) = match self.of {
            Changed::Account {
                number,
                id,
                is_closed,
                is_new,
            } => {
                let closed = if is_closed { IS_CLOSED } else { 0 };
                let new = if is_new { IS_NEW } else { 0 };
                (closed | new, id, number, NOWHERE)
            }
            Changed::Transfer { at, debit } => (TRANSFER, "", debit, at),
        };
        out.extend_from_slice(&[flags, id::short_len(id)]);
        out.extend_from_slice(&account.to_le_bytes());
        out.extend_from_slice(&at.index.to_le_bytes());
        out.extend_from_slice(&at.record.to_le_bytes());
        out.extend_from_slice(&old_len.to_le_bytes());
        for text in [id, self.old, self.new] {
            out.extend_from_slice(text.as_bytes());
        }
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<ChangeRecord<'a>, DecodeError> {
        let [flags, id_len] = *reader.array("record of a change")?;
        let account = reader.u64("account number")?;
        let at = Position {
            index: reader.u64("entry index")?,
            record: reader.u32("record number")?,
        };
        let old_len = reader.u16("length of the old metadata")?;
        let id = reader.text(id_len.into(), "account id")?;
        let of = match flags {
            TRANSFER if id.is_empty() => Changed::Transfer { at, debit: account },
            _ if flags & !(IS_CLOSED | IS_NEW) == 0 && at == NOWHERE => Changed::Account {
                number: account,
                id,
                is_closed: flags & IS_CLOSED != 0,
                is_new: flags & IS_NEW != 0,
            },
            _ => {
                return Err(DecodeError::new(
                    "unknown flags of a change, or fields of another object",
                ));
            }
        };
        Ok(ChangeRecord {
            of,
            old: reader.text(old_len.into(), "old metadata")?,
            new: reader.text(reader.len(), "new metadata")?,
        })
    }

    /// Returns the auxiliary rows that the record sets or removes.
    pub(crate) fn rows(&self) -> Vec<RowChange> {
        let key = |pair| match self.of {
            Changed::Account { id, .. } => account_pair_key(pair, id),
            Changed::Transfer { at, .. } => changed_pair_key(pair, at),
        };
        let removed = pairs(self.old).filter(|_| !mutants::on(Mutant::OldPairFound));
        let removed = removed.map(|pair| (key(pair), None));
        let set = pairs(self.new).map(|pair| (key(pair), Some(Vec::new())));
        let mut rows: Vec<RowChange> = removed.chain(set).collect();
        let new = self.new.as_bytes().to_vec();
        match self.of {
            Changed::Account {
                number,
                is_closed,
                is_new,
                ..
            } => {
                let metadata = (!new.is_empty()).then_some(new);
                rows.push((mark_key(HAS_METADATA, number), metadata));
                rows.push((mark_key(CLOSED, number), is_closed.then(Vec::new)));
                if is_new {
                    rows.push((
                        original_metadata_key(number),
                        Some(original_metadata_row(self.new)),
                    ));
                }
            }
            Changed::Transfer { at, debit } => {
                rows.push((metadata_key(at), Some(new)));
                rows.push((mark_key(HAS_CHANGES, debit), Some(Vec::new())));
            }
        }
        rows
    }
}
