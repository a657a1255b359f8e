//! All that commands can know about an earlier transfer. It is the same whether or not a node has archived the record.

use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::personal;
use crate::position::Position;
use crate::record::Record;
use crate::record::accounts::Balance;
use crate::record::hold_state::Hold;
use crate::record::holds::{FoundHold, Left, StepRecord};
use crate::record::step::{Ending, Step};
use crate::record::transfers::TransferRecord;
use crate::reply::Refusal;

/// The stub of a transfer: everything that later commands can ask about it. It stays on every node
/// for ever, so its encoding with `postcard` must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferStub {
    /// The id, while the whole record is at hand. It serves only to detect damage.
    #[serde(skip)]
    pub id: Option<String>,
    /// Numbers of the debit account and of the credit account, or 0 for an account that did not exist.
    pub accounts: [AccountNumber; 2],
    /// Ids of the accounts that did not exist. The others are empty.
    pub missing: [String; 2],
    /// Amount in minor units.
    pub amount: u128,
    /// A number that the client chooses, such as the type of a payment.
    pub code: u32,
    /// True if the transfer is linked to the next one of its batch.
    pub linked: bool,
    /// Result of [`TransferStub::hash`] for the original metadata.
    pub metadata: Option<[u8; 16]>,
    /// The remembered refusal. `None` if the transfer was accepted.
    pub refusal: Option<Refusal>,
    /// Effect of the transfer.
    pub step: Step,
    /// True if the client left the amount out, or if the transfer is a sweep.
    pub all: bool,
    /// Log time at which the hold ends by itself, or 0.
    pub ends_ns: u64,
}

impl TransferStub {
    /// Returns the stub of `record`, or `None` if it is not the record of a transfer or a step.
    pub fn of_record(record: &Record<'_>) -> Option<TransferStub> {
        let transfer = record.transfer()?;
        let mut stub = TransferStub {
            accounts: [transfer.debit, transfer.credit],
            missing: [transfer.debit_id, transfer.credit_id].map(str::to_owned),
            amount: transfer.amount,
            code: transfer.code,
            linked: transfer.linked,
            metadata: TransferStub::hash(transfer.metadata),
            ..TransferStub::default()
        };
        let (mut pending, mut left) = ([Balance::default(); 2], 0);
        if let Record::Step(record) = record {
            (stub.step, stub.all, stub.ends_ns) = (record.step, record.all, record.ends_ns);
            (pending, left) = (record.pending, record.left);
        }
        stub.refusal = Refusal::remembered_in(transfer, pending, left);
        Some(stub)
    }

    /// Decodes the record in `bytes`, which is at position `at`. The caller expects a transfer there.
    pub fn decode(bytes: &[u8], at: Position) -> Result<TransferStub, Fault> {
        let wrong = |what| Fault::new(format!("record {at}: {what}"));
        let record = Record::decode(bytes).map_err(wrong)?;
        let stub = TransferStub::of_record(&record)
            .ok_or_else(|| wrong("is not a transfer".to_owned()))?;
        let id = record.transfer().map(|transfer| transfer.id.to_owned());
        Ok(TransferStub { id, ..stub })
    }

    /// Returns the first 16 bytes of the BLAKE3 hash of `metadata`, or `None` if there is no metadata. Personal values do not count.
    pub fn hash(metadata: &str) -> Option<[u8; 16]> {
        if metadata.is_empty() {
            return None;
        }
        let hash = blake3::hash(personal::compared(metadata).as_bytes());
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
            refusal: self.refusal.map_or(0, |why| why.number_in_record()),
            debit_after: Balance::default(),
            credit_after: Balance::default(),
        };
        Record::Step(StepRecord {
            transfer,
            step: self.step,
            all: self.all,
            found: FoundHold::Plain,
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

    fn is_hold(&self) -> bool {
        matches!(self.step.recorded(), Step::Hold { .. })
    }

    /// Returns the steps that can follow the transfer.
    pub fn sequel(&self) -> Sequel {
        match self.refusal {
            None if self.is_hold() => Sequel::OfHold,
            None if self.step.moves() => Sequel::Refund,
            None | Some(_) => Sequel::Nothing,
        }
    }

    /// Returns true unless the transfer is known to have another id.
    #[inline]
    pub fn may_be(&self, id: &str) -> bool {
        self.id.as_ref().is_none_or(|own| own == id)
    }
}

/// The steps that can follow a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sequel {
    /// The transfer is an accepted hold.
    OfHold,
    /// The transfer has moved money.
    Refund,
    /// The transfer is a void or an adjustment, or was refused.
    Nothing,
}

/// The transfer that a step refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Referred {
    /// The steps that can follow it.
    pub sequel: Sequel,
    /// Debit account and credit account.
    pub accounts: [AccountNumber; 2],
    /// Log time at which a hold ends by itself, or 0.
    pub ends_ns: u64,
    /// Its remainder.
    pub left: Left,
}

impl Referred {
    /// Combines the stub of a transfer with its remainder.
    pub fn new(stub: &TransferStub, left: Left) -> Referred {
        let is_hold = stub.is_hold();
        Referred {
            sequel: stub.sequel(),
            accounts: stub.accounts,
            // The record of a capture also has the end of its hold, which does not limit refunds.
            ends_ns: if is_hold {
                left.adjusted_end_ns.unwrap_or(stub.ends_ns)
            } else {
                0
            },
            left,
        }
    }

    /// Returns the way in which a hold has ended by the log time `time_ns`. An entry fires only a limited number of timers, and no result
    /// may depend on whether that of this hold was among them.
    pub(crate) fn ending(&self, time_ns: u64) -> Option<Ending> {
        let is_over = (1..=time_ns).contains(&self.ends_ns);
        self.left.ended.or(is_over.then_some(Ending::Expired))
    }

    /// Returns the amount that steps can use at the log time `time_ns`.
    pub(crate) fn left_at(&self, time_ns: u64) -> u128 {
        self.ending(time_ns).map_or(self.left.amount, |_| 0)
    }
}

impl From<Hold> for Referred {
    #[inline]
    fn from(hold: Hold) -> Referred {
        Referred {
            sequel: Sequel::OfHold,
            accounts: hold.accounts,
            ends_ns: hold.ends_ns,
            left: hold.left(),
        }
    }
}
