//! The records of steps, refunds included, and of expired holds, and the auxiliary rows that follow from them. `commands/steps.rs` has their rules.
//!
//! # Auxiliary rows
//! Positions and account numbers in keys are big-endian. `record/hold_state.rs` derives the rows of a hold from its records.
//!
//! | key | value |
//! |---|---|
//! | `l`, position of a transfer | what is left of it: the way in which the hold ended u8 (0: open), amount u128, and for an adjusted hold its end u64. Without this row, everything is left |
//! | `h`, account u64, position of a hold | empty; an open hold of the account, on either side |
//! | `m`, [`HELD`](crate::record::accounts::HELD), account u64 | pending debits u128, pending credits u128 |
//! | `u`, position of a sweep | its maximum u128, unless this is [`NO_MAXIMUM`]. A repeated sweep is compared with it |
//!
//! # Encoding
//! The record of a step is the record of a transfer, followed by these bytes:
//!
//! | bytes | field |
//! |---|---|
//! | 0..14 | the beginning of the step |
//! | 14 | 1 if the client left the amount out, or for a sweep |
//! | 15 | the [`FoundHold`]: 0 plain, 1 adjusted, 2 ended |
//! | 16..24 | log time at which the hold ends u64, or 0 |
//! | 24..40 | what is left of the earlier transfer or of the new hold, or the maximum of a sweep u128 |
//! | 40..72, 72..104 | pending debits and credits of the debit account and of the credit account afterwards, u128 each |
//!
//! From cluster version 8 on, two more parts can come before these bytes: the amount u128 and the end u64 of [`FoundHold::Adjusted`],
//! and then the rest of the step of an adjustment.

use super::accounts::{Account, Balance};
use super::step::{ADJUST, Ending, SHORT_STEP_LEN, STEP_LEN, Step};
use super::transfers::{Side, TransferRecord, sides};
use crate::bytes::{DecodeError, Reader, fixed};
use crate::id::AccountNumber;
use crate::position::Position;
use crate::row_write::{RowKey, RowValue, RowWrite};

/// The amount of a sweep that takes everything.
pub const NO_MAXIMUM: u128 = u128::MAX;

/// Remainder of a transfer that later steps can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Left {
    /// The way in which the hold has ended. `None` for an open hold and for other transfers.
    pub ended: Option<Ending>,
    /// Amount that later steps can still use.
    pub amount: u128,
    /// Set once a hold was adjusted. This log time, or 0 for none, then replaces the end in the record of the hold.
    pub adjusted_end_ns: Option<u64>,
}

impl Left {
    /// Returns the remainder of a transfer with this `amount`. `row` is its auxiliary row.
    pub fn of(row: Option<&[u8]>, amount: u128) -> Left {
        let all = Left {
            ended: None,
            amount,
            adjusted_end_ns: None,
        };
        let row = row.and_then(|row| row.split_first_chunk::<17>());
        row.map_or(all, |(row, end)| Left {
            ended: [Ending::Captured, Ending::Voided, Ending::Expired]
                .into_iter()
                .find(|known| *known as u8 == row[0]),
            amount: u128::from_le_bytes(fixed(row, 1)),
            adjusted_end_ns: end.first_chunk().copied().map(u64::from_le_bytes),
        })
    }

    /// Returns the auxiliary row that gives the transfer at `at` this remainder.
    pub(crate) fn row(self, at: Position) -> RowWrite {
        let ended = self.ended.map_or(0, |ended| ended as u8);
        let end = self.adjusted_end_ns.map(u64::to_le_bytes);
        let value = RowValue::concat([
            &[ended],
            &self.amount.to_le_bytes(),
            end.as_slice().as_flattened(),
        ]);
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
    RowKey::concat([b"l", &at.key_bytes()])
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

pub(crate) fn hold_row_key(account: AccountNumber, at: Position) -> RowKey {
    RowKey::concat([OPEN_HOLD, &account.to_be_bytes(), &at.key_bytes()])
}

/// Returns the position of the hold in the key of its auxiliary row.
pub fn parse_hold_key(key: &[u8]) -> Option<Position> {
    Position::from_key_bytes(key.strip_prefix(OPEN_HOLD)?.get(8..)?)
}

/// Decodes the auxiliary row with the pending sums of an account. Without this row, they are zero.
pub fn parse_pending(row: Option<&[u8]>) -> Balance {
    let row = row.and_then(|row| row.first_chunk::<32>());
    row.map_or_else(Balance::default, |row| decode_sums(row, 0))
}

/// The state in which a step has found its hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FoundHold {
    /// The hold was open, and its state follows from its own record and its captures. Steps without a hold have this too.
    #[default]
    Plain,
    /// The hold was open, and this step or an earlier one adjusts it. Readers need not go through all of its adjustments.
    Adjusted {
        /// Amount that was held.
        amount: u128,
        /// Log time at which the hold was to end, or 0.
        ends_ns: u64,
    },
    /// The hold had ended, and the step leaves it as it is.
    Ended,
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
    /// The hold that the step refers to, before the step.
    pub found: FoundHold,
    /// Log time at which the hold ends by itself, or 0. This is the new hold, or the open hold that the step refers to.
    pub ends_ns: u64,
    /// Amount that is left of the earlier transfer, or of the new hold. A hold of which nothing is left has ended.
    /// The record of a sweep has its maximum here, which is never zero.
    /// That of a capture which has exceeded its hold and was refused has the remainder of the hold.
    pub left: u128,
    /// Pending sums of the debit account and of the credit account after this record.
    pub pending: [Balance; 2],
}

/// Length of the part of a record that follows the fields of a transfer, in bytes.
const TAIL_LEN: usize = 104;

impl<'a> StepRecord<'a> {
    /// Appends the record to `out`, which already contains its kind.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.transfer.encode(out);
        let found = match self.found {
            FoundHold::Plain => 0,
            FoundHold::Adjusted { amount, ends_ns } => {
                out.extend_from_slice(&amount.to_le_bytes());
                out.extend_from_slice(&ends_ns.to_le_bytes());
                1
            }
            FoundHold::Ended => 2,
        };
        let step = self.step.encode();
        if step[0] == ADJUST {
            out.extend_from_slice(&step[SHORT_STEP_LEN..]);
        }
        out.extend_from_slice(&step[..SHORT_STEP_LEN]);
        out.extend_from_slice(&[u8::from(self.all), found]);
        out.extend_from_slice(&self.ends_ns.to_le_bytes());
        out.extend_from_slice(&self.left.to_le_bytes());
        for sums in self.pending {
            out.extend_from_slice(&encode_sums(sums));
        }
    }

    /// Decodes the record in `bytes`, which begin with its kind.
    pub(crate) fn decode(mut bytes: &'a [u8]) -> Result<StepRecord<'a>, DecodeError> {
        // The transfer has no length of its own, so the parts are taken from the end.
        let tail = take_last::<TAIL_LEN>(&mut bytes)?;
        let mut step = [0; STEP_LEN];
        let (short, rest) = step.split_at_mut(SHORT_STEP_LEN);
        short.copy_from_slice(&tail[..SHORT_STEP_LEN]);
        if tail[0] == ADJUST {
            rest.copy_from_slice(take_last::<{ STEP_LEN - SHORT_STEP_LEN }>(&mut bytes)?);
        }
        let step = Step::decode(&step)?;
        if tail[14] > 1 || tail[15] > 2 || step.is_sweep() {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a step record",
            ));
        }
        let found = match tail[15] {
            0 => FoundHold::Plain,
            1 => {
                let before = take_last::<24>(&mut bytes)?;
                FoundHold::Adjusted {
                    amount: u128::from_le_bytes(fixed(before, 0)),
                    ends_ns: u64::from_le_bytes(fixed(before, 16)),
                }
            }
            _ => FoundHold::Ended,
        };
        Ok(StepRecord {
            transfer: TransferRecord::decode(bytes)?,
            step,
            all: tail[14] == 1,
            found,
            ends_ns: u64::from_le_bytes(fixed(tail, 16)),
            left: u128::from_le_bytes(fixed(tail, 24)),
            pending: [decode_sums(tail, 40), decode_sums(tail, 72)],
        })
    }

    /// Returns the auxiliary rows that the record at `at` sets, except those of a hold.
    pub(crate) fn other_rows(&self, at: Position) -> Vec<RowWrite> {
        let mut rows = Vec::from_iter(maximum_row(self, at));
        if let (Step::Refund { of }, 0) = (self.step, self.transfer.refusal) {
            rows.push(Left::of(None, self.left).row(of));
        }
        rows
    }

    /// Returns what the hold of an accepted adjustment reserved before and after it.
    pub fn adjusted_amounts(&self) -> Option<[u128; 2]> {
        let before = match self.found {
            FoundHold::Plain => return None,
            FoundHold::Adjusted { amount, .. } => amount,
            FoundHold::Ended => 0,
        };
        matches!(self.step, Step::Adjust { .. }).then_some([before, self.left])
    }

    /// Returns the effects of the step on the balances of its accounts: see [`sides`].
    #[inline]
    pub fn sides(&self) -> Option<[Side; 2]> {
        let moved = self.step.moves();
        moved.then(|| sides(&self.transfer)).flatten()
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

/// Removes the last `N` of `bytes`, and returns them.
fn take_last<'a, const N: usize>(bytes: &mut &'a [u8]) -> Result<&'a [u8; N], DecodeError> {
    let parts = bytes.split_last_chunk();
    let (rest, last) = parts.ok_or_else(|| DecodeError::new("too few bytes for a step record"))?;
    *bytes = rest;
    Ok(last)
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
    /// Only if the hold was adjusted: the amount that it held until then.
    pub adjusted_amount: Option<u128>,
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
        out.extend(self.adjusted_amount.into_iter().flat_map(u128::to_le_bytes));
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<EndedRecord, DecodeError> {
        let row: &[u8; 100] = reader.array("record of an expired hold")?;
        let adjusted_amount = match reader.remainder() {
            [] => None,
            rest => Some(u128::from_le_bytes(rest.try_into().map_err(|_| {
                DecodeError::new("the record of an expired hold has a wrong length")
            })?)),
        };
        Ok(EndedRecord {
            hold: Position {
                index: u64::from_le_bytes(fixed(row, 0)),
                record: u32::from_le_bytes(fixed(row, 8)),
            },
            accounts: [12, 20].map(|at| u64::from_le_bytes(fixed(row, at))),
            ends_ns: u64::from_le_bytes(fixed(row, 28)),
            pending: [decode_sums(row, 36), decode_sums(row, 68)],
            adjusted_amount,
        })
    }
}

pub(crate) fn encode_sums(sums: Balance) -> [u8; 32] {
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

/// Returns the auxiliary row for the `record` at `at`, if it is that of a sweep with a maximum.
fn maximum_row(record: &StepRecord<'_>, at: Position) -> Option<RowWrite> {
    let has_maximum = record.all && record.step.of().is_none() && record.left != NO_MAXIMUM;
    has_maximum.then(|| RowWrite::copied(&maximum_key(at), Some(&record.left.to_le_bytes())))
}

/// Returns the key of the auxiliary row with the maximum of the sweep at `at`.
pub(crate) fn maximum_key(at: Position) -> Vec<u8> {
    [b"u", &at.key_bytes()[..]].concat()
}
