//! The life of a hold, and the end of its reservation.
//!
//! A *hold* reserves an amount. The money stays on the debit account, but the limits of both accounts count it as if it had moved.
//! An *adjustment* changes the amount or the end of the hold. A *capture* moves held money, a *void* releases it, and a *refund* moves money back that an earlier transfer moved. The state
//! remembers how much of each earlier transfer is left, so that the steps together never exceed it, unless a capture says so. `commands/steps.rs` has
//! the rules of each kind of step, and `record/holds.rs` their records. This file releases held money.
//!
//! Steps are transfers with a [`Step`](crate::record::step::Step) in their row of the log: in the same batches and chains, with ids of the same kind, and with
//! the same order of refusals. Between rows 7 and 8 of this order (see `commands/transfers.rs`) come three more refusals.
//!
//! | refusal | reason | remembered |
//! |---|---|---|
//! | `wrong_kind` | the step does not fit the earlier transfer | |
//! | `hold_ended` | the hold was captured or voided, or has expired | |
//! | `exceeds_remaining` | less is left of the earlier transfer | for a capture |
//!
//! No hold opens again, so the first two need not be remembered. A hold, an adjustment or a capture thus gets its first result for ever.

use super::cluster_version;
use super::lookup::pending_pair;
use crate::fault::Fault;
use crate::position::Position;
use crate::record::Record;
use crate::record::accounts::Balance;
use crate::record::holds::EndedRecord;
use crate::record::notes::ByPosition;
use crate::record::timers::Timer;
use crate::since;
use crate::store::Store;
use crate::stub::Sequel;

/// Takes `amount` out of the pending sums of the debit account and of the credit account of a hold.
pub(super) fn release([debit, credit]: &mut [Balance; 2], amount: u128) -> Result<(), Fault> {
    let less = |sum: u128| {
        let less = sum.checked_sub(amount);
        less.ok_or_else(|| Fault::new("a pending sum is less than one of its holds"))
    };
    (debit.debits, credit.credits) = (less(debit.debits)?, less(credit.credits)?);
    Ok(())
}

/// Ends the hold of a due `timer`.
pub(crate) fn expire<S: Store>(store: &mut S, timer: &Timer<'_>) -> Result<(), Fault> {
    let wrong = |what: &str| Fault::new(format!("timer of a hold: {what}"));
    let hold = Position::from_key_bytes(timer.object).ok_or_else(|| wrong("no position"))?;
    // A step that ends a hold or moves its end removes the timer, so this hold is still open.
    let earlier = store.referred(hold)?;
    if earlier.sequel != Sequel::OfHold {
        return Err(wrong("another record"));
    }
    let accounts = earlier.accounts;
    let mut pending = pending_pair(store, accounts)?;
    // Only the rest is released: each partial capture has already taken its amount out of the pending sums.
    release(&mut pending, earlier.left.amount)?;
    store.append(&Record::Ended(EndedRecord {
        hold,
        accounts,
        ends_ns: timer.due_ns,
        pending,
        adjusted_amount: earlier.left.adjusted_end_ns.map(|_| earlier.left.amount),
    }))?;
    // No step has ended this hold, so only this row lets a list find it by its status.
    if cluster_version::of(store)? >= since::CLASS_LISTS {
        store.set_ledger_row(&ByPosition::Expired.key(hold), &[])?;
    }
    Ok(())
}
