//! Sweeps: transfers and holds of all that is available or owed, up to a maximum.
//!
//! A sweep takes the credits of the debit account, less its posted and pending debits. Only with the amount
//! `spendable`, it also takes the credit limit. If nothing is available, the refusal is `exceeds_credits`, also for an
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

use super::credit;
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::mutants::{self, Mutant};
use crate::position::Position;
use crate::record::accounts::{Account, Balance};
use crate::record::holds::{NO_MAXIMUM, maximum_key};
use crate::record::notes::Source;
use crate::reply::Refusal;
use crate::store::{Store, parse_amount};

/// Returns what a sweep without a maximum takes, or its refusal if that is nothing. Each pair has the debit account first.
pub(super) fn amount<S: Store>(
    store: &mut S,
    source: Source,
    (numbers, accounts): ([AccountNumber; 2], &[Account; 2]),
    pending: [Balance; 2],
) -> Result<Result<u128, Refusal>, Fault> {
    let posted = accounts.map(|account| account.balance);
    // If the normal side is debit, the credit limit lets the account receive more, and not spend more.
    let credit_limit = if source.uses_credit() && !accounts[0].limits.has_debit_as_normal_side() {
        credit::debt_max(store, numbers[0], &accounts[0])?
    } else {
        0
    };
    let available = match available(posted[0], pending[0], credit_limit) {
        0 => Err(Refusal::exceeds_credits(posted[0], pending[0].debits)),
        amount => Ok(amount),
    };
    let owed = match owed(posted[1], pending[1]) {
        0 => Err(Refusal::exceeds_debits(posted[1], pending[1].credits)),
        amount => Ok(amount),
    };
    Ok(match source {
        Source::Available | Source::Spendable => available,
        Source::Owed => owed,
        Source::AvailableAndOwed | Source::SpendableAndOwed => {
            owed.and_then(|owed| Ok(owed.min(available?)))
        }
    })
}

/// Returns what an account with these sums owes. Money that is held for it counts as paid, or its capture would overpay.
fn owed(posted: Balance, pending: Balance) -> u128 {
    let debt = posted.debits.saturating_sub(posted.credits);
    debt.saturating_sub(pending.credits)
}

/// Returns what a sweep can take from an account with these posted and pending sums.
fn available(posted: Balance, pending: Balance, credit_limit: u128) -> u128 {
    let balance = posted
        .credits
        .saturating_add(credit_limit)
        .saturating_sub(posted.debits);
    if mutants::on(Mutant::SweepTakesHeld) {
        return balance;
    }
    balance.saturating_sub(pending.debits)
}

/// Returns the maximum of the sweep at `at`.
pub(super) fn maximum<S: Store>(store: &mut S, at: Position) -> Result<u128, Fault> {
    Ok(parse_amount(store.row(&maximum_key(at))?)?.unwrap_or(NO_MAXIMUM))
}
