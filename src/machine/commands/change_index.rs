//! The index of the changes of each account and transfer, from [`since::CHANGE_INDEX`] on. A
//! report of the past finds the first later change with it, whose record has the earlier metadata. A history lists them.
//!
//! The record of a credit limit, a freeze or a dispute has only the new value. From [`since::FACTS`] on, the index has these
//! changes too, with the value that each has replaced.
//!
//! The rows have no metadata, so a removed pair still leaves the node with its period file. Numbers in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `G`, position of a transfer, position of a change | empty |
//! | `H`, account u64, position of a change | 1 if the account was closed before it, or else empty |
//! | `W`, account u64, position of a credit limit, added limits or a freeze | the row that it has replaced, or else empty |
//! | `X`, position of a refund, position of a change of its dispute | the same |
//! | `f`, the first 8 bytes of the BLAKE3 hash of a pair, id of an account | empty; the account once had this pair |

use super::cluster_version;
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::metadata::pairs;
use crate::position::Position;
use crate::record::Record;
use crate::record::changes::{ChangeRecord, Changed};
use crate::since;
use crate::store::{AuxiliaryRow, Store};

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
        self.key_among([b"H", b"G"], at)
    }

    /// Returns the key of the row with the value that the record at `at` has replaced.
    pub fn replaced_key(self, at: Position) -> Vec<u8> {
        self.key_among([b"W", b"X"], at)
    }

    fn key_among(self, [accounts, transfers]: [&[u8]; 2], at: Position) -> Vec<u8> {
        let at = at.key_bytes();
        match self {
            Subject::Account(number) => [accounts, &number.to_be_bytes(), &at].concat(),
            Subject::Transfer(transfer) => [transfers, &transfer.key_bytes(), &at].concat(),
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
    /// Decodes a row whose key comes from [`Subject::key`]. Of a row with a replaced value, only the position counts.
    pub fn parse((key, value): &AuxiliaryRow) -> Option<IndexedChange> {
        Some(IndexedChange {
            at: Position::from_key_bytes(key.last_chunk::<12>()?)?,
            was_closed: !value.is_empty(),
        })
    }
}

/// Does the same as [`account_pair_key`](crate::record::changes::account_pair_key) for a pair that the account has lost.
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
                store.set_ledger_row(&former_pair_key(lost, id), &[])?;
            }
            Subject::Account(number)
        }
    };
    let value: &[u8] = if change.was_closed { &[1] } else { &[] };
    store.set_ledger_row(&subject.key(change.at), value)
}

/// Journals `record`, which replaces the `old` value of a row of `subject`.
pub(super) fn replace<S: Store>(
    store: &mut S,
    subject: Subject,
    record: &Record<'_>,
    old: Option<Vec<u8>>,
) -> Result<(), Fault> {
    let at = store.append(record)?;
    if cluster_version::of(store)? >= since::FACTS {
        let (key, old) = (subject.replaced_key(at), old.unwrap_or_default());
        store.set_ledger_row(&key, &old)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{account, ledger, put};
    use crate::{Change, ChangeOf, Command, Freeze, FreezeCommand, Limits, Memory, entry};

    /// Returns whether the entry with `command` has lasting authors, and its number of records.
    fn journaled(version: u8, command: &Command<'_>) -> (bool, u32) {
        let limits = Limits::from_bits(1).unwrap();
        let opening = entry::assemble(&[ledger("l"), account("a", "l", limits)], 0);
        let mut bytes = vec![0; entry::HEADER_LEN];
        entry::encode_authored(Some("desk"), command, &mut bytes);
        entry::write_header(&mut bytes, 1, 1);
        let mut memory = Memory::new();
        for (index, bytes) in (1..).zip([opening, entry::switch(version), bytes]) {
            memory.apply(index, &bytes).unwrap();
        }
        let (last, bytes) = memory.journal().last().unwrap();
        let record = Record::decode(bytes).unwrap();
        (record.is_of_ledger(), last.record.saturating_add(1))
    }

    #[test]
    fn replaced_values_and_all_authors_of_the_ledger_last_from_version_7_on() {
        let of = ChangeOf::CreditLimit {
            id: "a",
            closed: None,
            credit_limit: 5,
        };
        let freeze = FreezeCommand {
            account: "a".into(),
            freeze: Some(Freeze::Both),
        };
        for command in [
            Command::Change(Change { of, metadata: "" }),
            Command::Freeze(freeze),
        ] {
            assert_eq!(journaled(6, &command), (false, 2), "{command:?}");
            assert_eq!(journaled(7, &command), (true, 3), "{command:?}");
        }
        assert!(!journaled(7, &put("k", b"v")).0);
    }
}
