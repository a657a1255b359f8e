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
//! In a command, a sweep has [`Step::Sweep`](crate::record::step::Step::Sweep) or [`Step::SweepHold`](crate::record::step::Step::SweepHold), and its amount is the maximum.
//! Its record is that of an ordinary transfer or hold with the amount that was taken, so later
//! steps and readers need no special case. [`StepRecord::all`](crate::record::holds::StepRecord::all) marks the record, and
//! [`StepRecord::left`](crate::record::holds::StepRecord::left) has the maximum.

use crate::fault::Fault;
use crate::mutants::{self, Mutant};
use crate::position::Position;
use crate::record::accounts::Balance;
use crate::record::holds::{NO_MAXIMUM, maximum_key};
use crate::record::notes::Source;
use crate::reply::Refusal;
use crate::store::{Store, parse_amount};

/// Returns what a sweep without a maximum takes, or its refusal if that is nothing. Both pairs of sums have
/// the debit account first.
pub(super) fn amount(
    source: Source,
    posted: [Balance; 2],
    pending: [Balance; 2],
) -> Result<u128, Refusal> {
    let available = match available(posted[0], pending[0]) {
        0 => Err(Refusal::exceeds_credits(posted[0], pending[0].debits)),
        amount => Ok(amount),
    };
    let owed = match owed(posted[1], pending[1]) {
        0 => Err(Refusal::exceeds_debits(posted[1], pending[1].credits)),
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
