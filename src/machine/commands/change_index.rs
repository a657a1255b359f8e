//! The index of the changes of each account and transfer, from [`since::CHANGE_INDEX`](crate::since::CHANGE_INDEX) on. A
//! report of the past finds the first later change with it, whose record has the earlier metadata.
//!
//! The rows have no metadata, so a removed pair still leaves the node with its period file. Numbers in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `G`, position of a transfer, position of a change | empty |
//! | `H`, account u64, position of a change | 1 if the account was closed before it, or else empty |
//! | `f`, the first 8 bytes of the BLAKE3 hash of a pair, id of an account | empty; the account once had this pair |

use super::holds::{parse_position, position_bytes};
use super::{ChangeRecord, Changed};
use crate::id::AccountNumber;
use crate::metadata::pairs;
use crate::{AuxiliaryRow, Fault, Position, Record, Store};

/// An object whose changes are in the index.
#[derive(Clone, Copy, Debug)]
pub enum Subject {
    /// The account with this number.
    Account(AccountNumber),
    /// The transfer at this position.
    Transfer(Position),
}

impl Subject {
    /// Returns the key of the row for the change at `at`.
    pub fn key(self, at: Position) -> Vec<u8> {
        let at = position_bytes(at);
        match self {
            Subject::Account(number) => [b"H", &number.to_be_bytes()[..], &at].concat(),
            Subject::Transfer(transfer) => [b"G", &position_bytes(transfer)[..], &at].concat(),
        }
    }
}

/// A row of the index.
#[derive(Clone, Copy, Debug)]
pub struct IndexedChange {
    /// Position of its record.
    pub at: Position,
    /// Set if the subject is an account that was closed before the change.
    pub was_closed: bool,
}

impl IndexedChange {
    /// Decodes a row whose key comes from [`Subject::key`].
    pub fn parse((key, value): &AuxiliaryRow) -> Option<IndexedChange> {
        Some(IndexedChange {
            at: parse_position(key.last_chunk::<12>()?)?,
            was_closed: !value.is_empty(),
        })
    }
}

/// Does the same as [`account_pair_key`](super::account_pair_key) for a pair that the account has lost.
pub fn former_pair_key(pair: &str, id: &str) -> Vec<u8> {
    [
        b"f",
        &blake3::hash(pair.as_bytes()).as_bytes()[..8],
        id.as_bytes(),
    ]
    .concat()
}

pub(super) fn add<S: Store>(
    store: &mut S,
    record: &ChangeRecord<'_>,
    change: IndexedChange,
) -> Result<(), Fault> {
    let subject = match record.of {
        Changed::Transfer { at, .. } => Subject::Transfer(at),
        Changed::Account { number, id, .. } => {
            for lost in pairs(record.old).filter(|old| pairs(record.new).all(|new| new != *old)) {
                store.append(&Record::LedgerRow(&former_pair_key(lost, id), Some(&[])))?;
            }
            Subject::Account(number)
        }
    };
    let value: &[u8] = if change.was_closed { &[1] } else { &[] };
    store.append(&Record::LedgerRow(&subject.key(change.at), Some(value)))?;
    Ok(())
}
