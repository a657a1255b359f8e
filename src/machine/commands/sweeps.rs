//! Sweeps: transfers and holds of all that is available or owed, up to a maximum.
//!
//! A sweep takes the credits of the debit account, less its posted and pending debits. It never
//! draws on a credit limit. If nothing is available, the refusal is `exceeds_credits`, also for an
//! account without limits. This refusal comes directly after `account_closed`, and is remembered.
//!
//! The [`Source`] in the label of a posting can name what the credit account owes instead, or as a
//! further bound: its debits, less its posted and pending credits. If it owes nothing, the refusal is
//! `exceeds_debits`, in the same way.
//!
//! In a command, a sweep has [`Step::Sweep`] or [`Step::SweepHold`], and its amount is the maximum.
//! Its record is that of an ordinary transfer or hold with the amount that was taken, so later
//! steps and readers need no special case. [`StepRecord::all`] marks the record, and
//! [`StepRecord::left`] has the maximum.
//!
//! # Auxiliary rows
//! A repeated sweep is compared with the maximum, for which the stub of a transfer has no field.
//!
//! | key | value |
//! |---|---|
//! | `u`, position of a sweep (big-endian) | its maximum u128, unless this is [`NO_MAXIMUM`] |

use super::holds::position_bytes;
use super::notes::Source;
use super::{Balance, Step, StepRecord};
use crate::mutants::{self, Mutant};
use crate::row_write::RowWrite;
use crate::store::parse_amount;
use crate::{Fault, Position, Rejection, Store};

/// The amount of a sweep that takes everything.
pub const NO_MAXIMUM: u128 = u128::MAX;

impl Step {
    /// Returns true if the state machine takes the amount from the balance of the debit account.
    #[inline]
    pub fn is_sweep(&self) -> bool {
        matches!(self, Step::Sweep | Step::SweepHold { .. })
    }

    /// Turns a transfer or a hold into a sweep. Other steps stay as they are.
    pub fn sweeping(self) -> Step {
        match self {
            Step::Transfer | Step::Sweep => Step::Sweep,
            Step::Hold { lasts_ns } | Step::SweepHold { lasts_ns } => Step::SweepHold { lasts_ns },
            Step::Capture { .. } | Step::Void { .. } | Step::Refund { .. } => self,
        }
    }

    /// Returns the step that the record has. This reverses [`Step::sweeping`].
    #[inline]
    pub fn recorded(self) -> Step {
        match self {
            Step::Transfer | Step::Sweep => Step::Transfer,
            Step::Hold { lasts_ns } | Step::SweepHold { lasts_ns } => Step::Hold { lasts_ns },
            Step::Capture { .. } | Step::Void { .. } | Step::Refund { .. } => self,
        }
    }
}

/// Returns what a sweep without a maximum takes, or its refusal if that is nothing. Both pairs of sums have
/// the debit account first.
pub(super) fn amount(
    source: Source,
    posted: [Balance; 2],
    pending: [Balance; 2],
) -> Result<u128, Rejection> {
    let available = match available(posted[0], pending[0]) {
        0 => Err(Rejection::exceeds_credits(posted[0], pending[0].debits)),
        amount => Ok(amount),
    };
    let owed = match owed(posted[1], pending[1]) {
        0 => Err(Rejection::exceeds_debits(posted[1], pending[1].credits)),
        amount => Ok(amount),
    };
    match source {
        Source::Available => available,
        Source::Owed => owed,
        Source::AvailableAndOwed => Ok(owed?.min(available?)),
    }
}

/// Returns what an account with these sums owes. Money that is held for it counts as paid, or its capture would overpay.
fn owed(posted: Balance, pending: Balance) -> u128 {
    let debt = posted.debits.saturating_sub(posted.credits);
    debt.saturating_sub(pending.credits)
}

/// Returns what a sweep can take from an account with these posted and pending sums.
fn available(posted: Balance, pending: Balance) -> u128 {
    let balance = posted.credits.saturating_sub(posted.debits);
    if mutants::on(Mutant::SweepTakesHeld) {
        return balance;
    }
    balance.saturating_sub(pending.debits)
}

/// Returns the maximum of the sweep at `at`.
pub(super) fn maximum<S: Store>(store: &mut S, at: Position) -> Result<u128, Fault> {
    Ok(parse_amount(store.row(&maximum_key(at))?)?.unwrap_or(NO_MAXIMUM))
}

/// Returns the auxiliary row for the `record` at `at`, if it is that of a sweep with a maximum.
pub(super) fn maximum_row(record: &StepRecord<'_>, at: Position) -> Option<RowWrite> {
    let has_maximum = record.all && record.step.of().is_none() && record.left != NO_MAXIMUM;
    has_maximum.then(|| RowWrite::copied(&maximum_key(at), Some(&record.left.to_le_bytes())))
}

fn maximum_key(at: Position) -> Vec<u8> {
    [b"u", &position_bytes(at)[..]].concat()
}
