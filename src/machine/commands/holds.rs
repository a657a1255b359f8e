//! Holds, and the steps that refer to an earlier transfer: captures, voids and refunds.
//!
//! A *hold* reserves an amount. The money stays on the debit account, but the limits of both accounts count it as if it had moved.
//! A *capture* moves held money, a *void* releases it, and a *refund* moves money back that an earlier transfer moved. The state
//! remembers how much of each earlier transfer is left, so that the steps together never exceed it. `commands/step_plan.rs` has
//! the rules of each kind of step, and this file has their records.
//!
//! Steps are transfers with a [`Step`] in their row of the log: in the same batches and chains, with ids of the same kind, and with
//! the same order of refusals. Between rows 7 and 8 of this order (see `commands/transfers.rs`) come three more refusals.
//! They are not remembered, so the id stays free.
//!
//! | refusal | reason |
//! |---|---|
//! | `wrong_kind` | the step does not fit the earlier transfer |
//! | `hold_ended` | the hold was captured or voided, or has expired |
//! | `exceeds_remaining` | less is left of the earlier transfer |
//!
//! # Auxiliary rows
//! Positions and account numbers in keys are big-endian. `commands/hold_state.rs` derives the rows of a hold from its records.
//!
//! | key | value |
//! |---|---|
//! | `l`, position of a transfer | what is left of it: the way in which the hold ended u8 (0: open), amount u128. Without this row, everything is left |
//! | `h`, account u64, position of a hold | empty; an open hold of the account, on either side |
//! | `m`, [`HELD`], account u64 | pending debits u128, pending credits u128 |
//!
//! # Encoding
//! A step takes 14 bytes, in the log and in the journal: its kind u8 (0 transfer, 1 hold, 2 capture, 3 void, 4 refund), 1 if a
//! capture keeps the hold u8, and the position of the earlier transfer (u64, u32) or the duration of the hold in nanoseconds (u64).
//! Only the log has the kinds 5 (sweep) and 6 (sweep that holds): see `commands/sweeps.rs`.
//!
//! The record of a step is the record of a transfer, followed by these bytes:
//!
//! | bytes | field |
//! |---|---|
//! | 0..14 | step |
//! | 14 | 1 if the client left the amount out, or for a sweep |
//! | 15 | reserved (0) |
//! | 16..24 | log time at which the hold ends u64, or 0 |
//! | 24..40 | what is left of the earlier transfer or of the new hold, or the maximum of a sweep u128 |
//! | 40..72, 72..104 | pending debits and credits of the debit account and of the credit account afterwards, u128 each |

use serde::{Deserialize, Serialize};

use super::hold_state::Sequel;
use super::kinds::{Kind, Status};
use super::notes::ByPosition;
use super::timers::Timer;
use super::{Balance, NewTransfer, TransferRecord, cluster_version, sweeps};
use crate::bytes::{DecodeError, Reader, fixed};
use crate::id::AccountNumber;
use crate::reply::fields;
use crate::row_write::{RowKey, RowValue, RowWrite};
use crate::store::{self, HELD, Side};
use crate::{Account, Fault, Position, Record, Store, since};

/// Effect of a transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Moves the amount.
    #[default]
    Transfer,
    /// Reserves the amount.
    Hold {
        /// Time after which the hold ends by itself, in nanoseconds. If it is 0, the hold does not end by itself.
        lasts_ns: u64,
    },
    /// Moves money that is held.
    Capture {
        /// Position of the hold.
        of: Position,
        /// Keep holding the rest. Otherwise, the rest is released.
        keep: bool,
    },
    /// Releases everything that is held.
    Void {
        /// Position of the hold.
        of: Position,
    },
    /// Moves money back.
    Refund {
        /// Position of the transfer, capture or refund that moved the money.
        of: Position,
    },
    /// Moves all that is available, but at most the amount. Its record has [`Step::Transfer`].
    Sweep,
    /// Reserves all that is available, but at most the amount. Its record has [`Step::Hold`].
    SweepHold {
        /// The same as in [`Step::Hold`].
        lasts_ns: u64,
    },
}

/// The way in which a hold has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// A capture took the rest or released it.
    Captured = 1,
    /// A void released it.
    Voided = 2,
    /// It expired.
    Expired = 3,
}

impl Ending {
    /// Returns the name of the ending, as clients see it.
    pub fn name(self) -> &'static str {
        Status::from(self).name()
    }
}

/// Remainder of a transfer that later steps can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Left {
    /// The way in which the hold has ended. `None` for an open hold and for other transfers.
    pub ended: Option<Ending>,
    /// Amount that later steps can still use.
    pub amount: u128,
}

/// Record of a step, of a sweep, or of a transfer that was refused while money of its accounts was held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepRecord<'a> {
    /// The fields that every transfer has. Hold and void leave the balances as they are.
    pub transfer: TransferRecord<'a>,
    /// Effect of the transfer.
    pub step: Step,
    /// True if the client left the amount out, which means all that is left.
    /// Without an earlier transfer, it means all that is available: the record is that of a sweep.
    pub all: bool,
    /// Log time at which the hold ends by itself, or 0. This is the new hold, or the hold that the step refers to.
    pub ends_ns: u64,
    /// Amount that is left of the earlier transfer, or of the new hold. A hold of which nothing is left has ended.
    /// The record of a sweep has its maximum here, which is never zero.
    pub left: u128,
    /// Pending sums of the debit account and of the credit account after this record.
    pub pending: [Balance; 2],
}

/// Record of a hold that has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedRecord {
    /// Position of the hold.
    pub hold: Position,
    /// Debit account and credit account of the hold.
    pub accounts: [AccountNumber; 2],
    /// Log time at which the hold was due to end.
    pub ends_ns: u64,
    /// Pending sums of both accounts after this record.
    pub pending: [Balance; 2],
}

/// Kind of the timers at which holds end.
pub(super) const HOLD: u8 = 1;

/// Takes `amount` out of the pending sums of the debit account and of the credit account of a hold.
pub(super) fn release([debit, credit]: &mut [Balance; 2], amount: u128) -> Result<(), Fault> {
    let less = |sum: u128| {
        let less = sum.checked_sub(amount);
        less.ok_or_else(|| Fault::new("a pending sum is less than one of its holds"))
    };
    (debit.debits, credit.credits) = (less(debit.debits)?, less(credit.credits)?);
    Ok(())
}

/// Returns the pending sums of an account. The number 0 stands for an account that does not exist.
pub(super) fn pending<S: Store>(store: &mut S, number: AccountNumber) -> Result<Balance, Fault> {
    match store.load_account(number)? {
        Some(account) => pending_of(store, number, &account),
        None => Ok(Balance::default()),
    }
}

#[inline]
pub(super) fn pending_of<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<Balance, Fault> {
    if account.marks & HELD == 0 {
        return Ok(Balance::default());
    }
    store.pending(number)
}

/// Decodes the auxiliary row with the pending sums of an account. Without this row, they are zero.
pub fn parse_pending(row: Option<&[u8]>) -> Balance {
    let row = row.and_then(|row| row.first_chunk::<32>());
    row.map_or_else(Balance::default, |row| decode_sums(row, 0))
}

/// Ends the hold of a due `timer`.
pub(super) fn expire<S: Store>(store: &mut S, timer: &Timer<'_>) -> Result<(), Fault> {
    let wrong = |what: &str| Fault::new(format!("hold in the agenda: {what}"));
    let hold = parse_position(timer.object).ok_or_else(|| wrong("no position"))?;
    let earlier = store.referred(hold)?;
    if earlier.sequel != Sequel::CaptureOrVoid {
        return Err(wrong("another record"));
    }
    let accounts = earlier.accounts;
    let mut pending = [pending(store, accounts[0])?, pending(store, accounts[1])?];
    release(&mut pending, earlier.left.amount)?;
    store.append(&Record::Ended(EndedRecord {
        hold,
        accounts,
        ends_ns: timer.due_ns,
        pending,
    }))?;
    if cluster_version::of(store)? >= since::CLASS_LISTS {
        store.append(&Record::LedgerRow(
            &ByPosition::Expired.key(hold),
            Some(&[]),
        ))?;
    }
    Ok(())
}

/// Returns the fields in which two steps with the same id differ, as bits of [`fields`].
pub(super) fn differences(given: Step, recorded: Step) -> u16 {
    match (given, recorded) {
        _ if given == recorded => 0,
        (Step::Hold { .. }, Step::Hold { .. }) => fields::EXPIRES_IN,
        (
            Step::Capture { of, keep },
            Step::Capture {
                of: other,
                keep: kept,
            },
        ) => {
            let of = if of == other { 0 } else { fields::OF };
            of | if keep == kept { 0 } else { fields::KEEP }
        }
        (Step::Void { .. }, Step::Void { .. }) | (Step::Refund { .. }, Step::Refund { .. }) => {
            fields::OF
        }
        _ => fields::KIND,
    }
}

impl Left {
    /// Returns the remainder of a transfer with this `amount`. `row` is its auxiliary row.
    pub fn of(row: Option<&[u8]>, amount: u128) -> Left {
        let all = Left {
            ended: None,
            amount,
        };
        let row = row.and_then(|row| row.first_chunk::<17>());
        row.map_or(all, |row| Left {
            ended: [Ending::Captured, Ending::Voided, Ending::Expired]
                .into_iter()
                .find(|known| *known as u8 == row[0]),
            amount: u128::from_le_bytes(fixed(row, 1)),
        })
    }

    /// Returns the auxiliary row that gives the transfer at `at` this remainder.
    pub(super) fn row(self, at: Position) -> RowWrite {
        let ended = self.ended.map_or(0, |ended| ended as u8);
        let value = RowValue::concat([&[ended], &self.amount.to_le_bytes()]);
        RowWrite::new(left_row_key(at), Some(value))
    }
}

/// Returns the key of the auxiliary row with the remainder of the transfer at `at`.
pub fn left_key(at: Position) -> Vec<u8> {
    left_row_key(at).to_vec()
}

/// Returns whether `key` is a result of [`left_key`].
pub fn is_left_key(key: &[u8]) -> bool {
    key.starts_with(b"l")
}

pub(crate) fn left_row_key(at: Position) -> RowKey {
    RowKey::concat([b"l", &position_bytes(at)])
}

/// First byte of the keys of open holds.
const OPEN_HOLD: &[u8] = b"h";

/// Returns the beginning of the keys of all auxiliary rows with open holds of an account.
pub fn holds_key(account: AccountNumber) -> Vec<u8> {
    [OPEN_HOLD, &account.to_be_bytes()[..]].concat()
}

/// Returns the key of the auxiliary row for the open hold at `at`.
pub fn hold_key(account: AccountNumber, at: Position) -> Vec<u8> {
    hold_row_key(account, at).to_vec()
}

pub(super) fn hold_row_key(account: AccountNumber, at: Position) -> RowKey {
    RowKey::concat([OPEN_HOLD, &account.to_be_bytes(), &position_bytes(at)])
}

/// Returns the position of the hold in the key of its auxiliary row.
pub fn parse_hold_key(key: &[u8]) -> Option<Position> {
    parse_position(key.strip_prefix(OPEN_HOLD)?.get(8..)?)
}

pub(super) fn position_bytes(at: Position) -> [u8; 12] {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&at.index.to_be_bytes());
    bytes[8..].copy_from_slice(&at.record.to_be_bytes());
    bytes
}

pub(super) fn parse_position(bytes: &[u8]) -> Option<Position> {
    let (index, record) = bytes.split_first_chunk()?;
    Some(Position {
        index: u64::from_be_bytes(*index),
        record: u32::from_be_bytes(record.try_into().ok()?),
    })
}

/// Length of an encoded step, in bytes.
pub(super) const STEP_LEN: usize = 14;

impl Step {
    /// Returns the name of the step, as clients see it. An ordinary transfer has none.
    pub fn name(&self) -> Option<&'static str> {
        let kind = Kind::of(self);
        (kind != Kind::Transfer).then(|| kind.name())
    }

    /// Returns the position of the earlier transfer that the step refers to.
    #[inline]
    pub fn of(&self) -> Option<Position> {
        match *self {
            Step::Transfer | Step::Hold { .. } | Step::Sweep | Step::SweepHold { .. } => None,
            Step::Capture { of, .. } | Step::Void { of } | Step::Refund { of } => Some(of),
        }
    }

    /// Returns true if the step moves money, so that it is in the lists of its accounts.
    #[inline]
    pub fn moves(&self) -> bool {
        match self {
            Step::Transfer | Step::Capture { .. } | Step::Refund { .. } | Step::Sweep => true,
            Step::Hold { .. } | Step::SweepHold { .. } | Step::Void { .. } => false,
        }
    }

    pub(super) fn encode(&self) -> [u8; STEP_LEN] {
        let (kind, keep) = match self {
            Step::Transfer => (0, false),
            Step::Hold { .. } => (1, false),
            Step::Capture { keep, .. } => (2, *keep),
            Step::Void { .. } => (3, false),
            Step::Refund { .. } => (4, false),
            Step::Sweep => (5, false),
            Step::SweepHold { .. } => (6, false),
        };
        let (mut number, record) = self.of().map_or((0, 0), |of| (of.index, of.record));
        if let Step::Hold { lasts_ns } = self.recorded() {
            number = lasts_ns;
        }
        let mut bytes = [0; STEP_LEN];
        (bytes[0], bytes[1]) = (kind, u8::from(keep));
        bytes[2..10].copy_from_slice(&number.to_le_bytes());
        bytes[10..].copy_from_slice(&record.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &[u8; STEP_LEN]) -> Result<Step, DecodeError> {
        let number = u64::from_le_bytes(fixed(bytes, 2));
        let of = Position {
            index: number,
            record: u32::from_le_bytes(fixed(bytes, 10)),
        };
        let step = match bytes[0] {
            0 => Step::Transfer,
            1 => Step::Hold { lasts_ns: number },
            2 => Step::Capture {
                of,
                keep: bytes[1] == 1,
            },
            3 => Step::Void { of },
            4 => Step::Refund { of },
            5 => Step::Sweep,
            6 => Step::SweepHold { lasts_ns: number },
            kind => return Err(DecodeError::new(format!("unknown step {kind}"))),
        };
        if step.encode() != *bytes {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a step",
            ));
        }
        Ok(step)
    }
}

impl<'a> NewTransfer<'a> {
    /// Extends `transfer`, the record of this transfer, to the record of its step.
    pub(super) fn step_record(
        &self,
        transfer: TransferRecord<'a>,
        ends_ns: u64,
        left: u128,
        pending: [Balance; 2],
    ) -> StepRecord<'a> {
        let is_sweep = self.step.is_sweep();
        StepRecord {
            transfer,
            step: self.step.recorded(),
            all: is_sweep || self.amount == 0,
            ends_ns,
            left: if is_sweep { self.amount } else { left },
            pending,
        }
    }
}

/// Length of the part of a record that follows the fields of a transfer, in bytes.
const TAIL_LEN: usize = 104;

impl<'a> StepRecord<'a> {
    /// Appends the record to `out`, which already contains its kind.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.transfer.encode(out);
        out.extend_from_slice(&self.step.encode());
        out.extend_from_slice(&[u8::from(self.all), 0]);
        out.extend_from_slice(&self.ends_ns.to_le_bytes());
        out.extend_from_slice(&self.left.to_le_bytes());
        for sums in self.pending {
            out.extend_from_slice(&encode_sums(sums));
        }
    }

    /// Decodes the record in `bytes`, which begin with its kind.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<StepRecord<'a>, DecodeError> {
        let parts = bytes.split_last_chunk::<TAIL_LEN>();
        let (transfer, tail) =
            parts.ok_or_else(|| DecodeError::new("too few bytes for a step record"))?;
        let step = Step::decode(&fixed(tail, 0))?;
        if tail[14] > 1 || tail[15] != 0 || step.is_sweep() {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a step record",
            ));
        }
        Ok(StepRecord {
            transfer: TransferRecord::decode(transfer)?,
            step,
            all: tail[14] == 1,
            ends_ns: u64::from_le_bytes(fixed(tail, 16)),
            left: u128::from_le_bytes(fixed(tail, 24)),
            pending: [decode_sums(tail, 40), decode_sums(tail, 72)],
        })
    }

    /// Returns the auxiliary rows that the record at `at` sets, except those of a hold.
    pub(crate) fn other_rows(&self, at: Position) -> Vec<RowWrite> {
        let mut rows = Vec::from_iter(sweeps::maximum_row(self, at));
        if let (Step::Refund { of }, 0) = (self.step, self.transfer.refusal) {
            let left = Left {
                ended: None,
                amount: self.left,
            };
            rows.push(left.row(of));
        }
        rows
    }

    /// Returns the effects of the step on the balances of its accounts: see [`store::sides`].
    #[inline]
    pub fn sides(&self) -> Option<[Side; 2]> {
        let moved = self.step.moves();
        moved.then(|| store::sides(&self.transfer)).flatten()
    }

    /// Checks that the record is consistent with the state before it: see [`TransferRecord::check`].
    pub fn check(&self, account: impl Fn(AccountNumber) -> Option<Account>) -> Result<(), String> {
        let TransferRecord {
            refusal,
            debit,
            credit,
            debit_after,
            credit_after,
            ..
        } = self.transfer;
        if self.step.moves() {
            return self.transfer.check(account);
        }
        let balance = |number| account(number).map(|account| account.balance);
        let balances = (balance(debit), balance(credit));
        match refusal != 0 || balances == (Some(debit_after), Some(credit_after)) {
            true => Ok(()),
            false => Err("changes a balance without moving money".to_owned()),
        }
    }
}

impl EndedRecord {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.hold.index.to_le_bytes());
        out.extend_from_slice(&self.hold.record.to_le_bytes());
        for account in self.accounts {
            out.extend_from_slice(&account.to_le_bytes());
        }
        out.extend_from_slice(&self.ends_ns.to_le_bytes());
        for sums in self.pending {
            out.extend_from_slice(&encode_sums(sums));
        }
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<EndedRecord, DecodeError> {
        let row: &[u8; 100] = reader.array("record of an expired hold")?;
        reader.end("the record of an expired hold")?;
        Ok(EndedRecord {
            hold: Position {
                index: u64::from_le_bytes(fixed(row, 0)),
                record: u32::from_le_bytes(fixed(row, 8)),
            },
            accounts: [12, 20].map(|at| u64::from_le_bytes(fixed(row, at))),
            ends_ns: u64::from_le_bytes(fixed(row, 28)),
            pending: [decode_sums(row, 36), decode_sums(row, 68)],
        })
    }
}

pub(super) fn encode_sums(sums: Balance) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&sums.debits.to_le_bytes());
    bytes[16..].copy_from_slice(&sums.credits.to_le_bytes());
    bytes
}

fn decode_sums(bytes: &[u8], at: usize) -> Balance {
    Balance {
        debits: u128::from_le_bytes(fixed(bytes, at)),
        credits: u128::from_le_bytes(fixed(&bytes[at..], 16)),
    }
}
