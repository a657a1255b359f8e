//! The retention limits of the journal, and its truncations.
//!
//! After a truncation, each node archives the earlier records at its own pace. No command may
//! therefore depend on whether a record is archived: of an earlier transfer, commands read only
//! its stub, [`Past`].
//!
//! Both commands change only auxiliary rows. A node finds its work by reading them, so a restart or
//! a snapshot needs no special case.
//!
//! | key | value |
//! |---|---|
//! | `w` | the [`Window`], if it was ever set |
//! | `x`, last truncated log index u64 (big-endian) | empty; a truncation |
//!
//! In the log and in the journal, the retention has its three limits and a truncation has its log
//! index, each as u64.

use serde::{Deserialize, Serialize};

use super::{Balance, Reviser, Step, StepRecord, TransferRecord, refusal};
use crate::bytes::{DecodeError, Reader};
use crate::id::AccountNumber;
use crate::{Fault, Position, Record, Rejection, Reply, RowChange, Store};

/// Key of the auxiliary row with the retention limits.
pub const WINDOW_KEY: &[u8] = b"w";
/// First byte of the key of a truncation.
const TRUNCATION: u8 = b'x';

/// Retention limits of the journal. An entry stays in the journal while it is within all three.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Maximum age of an entry, in nanoseconds of log time. With [`Window::FOREVER`], nothing is
    /// truncated, whatever the other limits are.
    pub age_ns: u64,
    /// Maximum number of later log entries.
    pub entries: u64,
    /// Maximum size of the later part of the journal, in bytes.
    pub bytes: u64,
}

impl Default for Window {
    /// Returns a day, a million entries and 1 GiB.
    fn default() -> Window {
        Window {
            age_ns: 24 * 60 * 60 * 1_000_000_000,
            entries: 1_000_000,
            bytes: 1 << 30,
        }
    }
}

impl Window {
    /// The age that keeps the whole journal.
    pub const FOREVER: u64 = u64::MAX;

    /// Decodes the auxiliary row with the retention limits. Without this row, the default applies.
    pub fn of(row: Option<&[u8]>) -> Result<Window, Fault> {
        let retention = row.map(|row| Window::decode(&mut Reader::new(row)));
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

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Window, DecodeError> {
        let retention = Window {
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
        (WINDOW_KEY.to_vec(), Some(value))
    }
}

/// Returns the key of the auxiliary row for the truncation after the entry at `last`.
pub(crate) fn truncation_key(last: u64) -> Vec<u8> {
    [&[TRUNCATION], &last.to_be_bytes()[..]].concat()
}

/// Returns the range of the keys of all truncations that go beyond the entry at `index`.
pub fn cuts_after(index: u64) -> [Vec<u8>; 2] {
    [
        [&truncation_key(index)[..], &[0]].concat(),
        vec![TRUNCATION + 1],
    ]
}

/// Returns the last truncated log index in the key of a truncation.
pub fn parse_cut_key(key: &[u8]) -> Option<u64> {
    let last = key.strip_prefix(&[TRUNCATION])?.try_into().ok()?;
    Some(u64::from_be_bytes(last))
}

/// Executes a truncation after the entry at `last`. All nodes must archive the same periods, so a
/// truncation has no effect unless it goes beyond every earlier one. A former leader may have
/// proposed it long ago.
pub(super) fn truncate<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    last: u64,
) -> Result<Reply, Fault> {
    let is_forever = Window::of(store.row(WINDOW_KEY)?.as_deref())?.age_ns == Window::FOREVER;
    let is_next = (1..reviser.index).contains(&last)
        && !is_forever
        && store
            .rows(&truncation_key(last), &[TRUNCATION + 1], 1)?
            .is_empty();
    if is_next {
        store.append(&Record::Cut { last })?;
        reviser.truncate(store, last)?;
    }
    Ok(Reply::Changed)
}

/// The stub of a transfer: everything that later commands can ask about it. It stays on every node
/// for ever, so its encoding with `postcard` must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Past {
    /// The id, while the whole record is at hand. It serves only to detect damage.
    #[serde(skip)]
    pub id: Option<String>,
    /// Numbers of the debit account and of the credit account, or 0 for an account that did not exist.
    pub accounts: [AccountNumber; 2],
    /// Ids of the accounts that did not exist. The others are empty.
    pub missing: [String; 2],
    /// Amount in minor units.
    pub amount: u128,
    /// Kind of transfer, chosen by the client.
    pub code: u32,
    /// True if the transfer is linked to the next one of its batch.
    pub linked: bool,
    /// Result of [`Past::hash`] for the original metadata.
    pub metadata: Option<[u8; 16]>,
    /// The remembered refusal. `None` if the transfer was accepted.
    pub refusal: Option<Rejection>,
    /// Effect of the transfer.
    pub step: Step,
    /// True if the client left the amount out, or if the transfer is a sweep.
    pub all: bool,
    /// Log time at which the hold ends by itself, or 0.
    pub ends_ns: u64,
}

impl Past {
    /// Returns the stub of `record`, or `None` if it is not the record of a transfer or a step.
    pub fn of_record(record: &Record<'_>) -> Option<Past> {
        let transfer = record.transfer()?;
        let mut past = Past {
            accounts: [transfer.debit, transfer.credit],
            missing: [transfer.debit_id, transfer.credit_id].map(str::to_owned),
            amount: transfer.amount,
            code: transfer.code,
            linked: transfer.linked,
            metadata: Past::hash(transfer.metadata),
            ..Past::default()
        };
        let mut pending = [Balance::default(); 2];
        if let Record::Step(record) = record {
            (past.step, past.all, past.ends_ns) = (record.step, record.all, record.ends_ns);
            pending = record.pending;
        }
        past.refusal = Rejection::remembered_in(transfer, pending);
        Some(past)
    }

    /// Decodes the record in `bytes`, which is at position `at`. The caller expects a transfer there.
    pub fn decode(bytes: &[u8], at: Position) -> Result<Past, Fault> {
        let wrong = |what| Fault::new(format!("record {at}: {what}"));
        let record = Record::decode(bytes).map_err(wrong)?;
        let past = Past::of_record(&record).ok_or_else(|| wrong("is not a transfer".to_owned()))?;
        let id = record.transfer().map(|transfer| transfer.id.to_owned());
        Ok(Past { id, ..past })
    }

    /// Returns the first 16 bytes of the BLAKE3 hash of `metadata`, or `None` if there is no metadata.
    pub fn hash(metadata: &str) -> Option<[u8; 16]> {
        let hash = (!metadata.is_empty()).then(|| blake3::hash(metadata.as_bytes()))?;
        hash.as_bytes().first_chunk().copied()
    }

    /// Returns the record as far as it is known. It has no id, no metadata and no balances.
    pub fn as_record(&self) -> Record<'_> {
        let transfer = TransferRecord {
            id: "",
            debit: self.accounts[0],
            credit: self.accounts[1],
            debit_id: &self.missing[0],
            credit_id: &self.missing[1],
            amount: self.amount,
            code: self.code,
            linked: self.linked,
            metadata: "",
            // Only the first posting of a refused transaction has a refusal that is not remembered by itself.
            refusal: self.refusal.map_or(0, |rejection| {
                rejection.remembered_as().unwrap_or(refusal::CHAIN_FAILED)
            }),
            debit_after: Balance::default(),
            credit_after: Balance::default(),
        };
        Record::Step(StepRecord {
            transfer,
            step: self.step,
            all: self.all,
            ends_ns: self.ends_ns,
            left: 0,
            pending: Default::default(),
        })
    }

    /// Returns true if the transfer has changed balances.
    #[inline]
    pub fn is_posted(&self) -> bool {
        self.refusal.is_none() && self.step.moves()
    }

    /// Returns true unless the transfer is known to have another id.
    #[inline]
    pub fn may_be(&self, id: &str) -> bool {
        self.id.as_ref().is_none_or(|own| own == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Memory, entry};

    #[test]
    fn a_truncation_counts_only_between_the_last_one_and_its_own_entry() {
        let forever = Command::Window(Window {
            age_ns: Window::FOREVER,
            ..Window::default()
        });
        let mut commands = [0, 10, 5, 5, 4, 7]
            .map(|last| Command::Cut { last })
            .to_vec();
        commands.extend([forever, Command::Cut { last: 9 }]);
        let mut memory = Memory::new();
        memory.apply(10, &entry::assemble(&commands, 0)).unwrap();
        let [from, to] = cuts_after(0);
        let rows = memory.rows(&from, &to, 10).unwrap();
        let truncations: Vec<_> = rows.iter().map(|(key, _)| parse_cut_key(key)).collect();
        assert_eq!(truncations, [Some(5), Some(7)]);
    }
}
