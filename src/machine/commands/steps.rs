//! The rules of each kind of step: holds, sweeps, adjustments, captures, voids and refunds. A hold and its capture are a *two-phase transfer*, as with the authorization of a card.
//!
//! [`plan`] changes nothing. It returns the effect of a step, which `commands/transfers.rs` then compares with the limits of
//! both accounts, and journals.
//!
//! # Example
//! Ann's account is the debit account of a hold:
//!
//! | step | `amount` | `moved` | `left` | Ann's pending debits |
//! |---|---|---|---|---|
//! | hold 100 | 100 | 0 | 100 of the hold | 100 |
//! | capture 30, and keep the rest | 30 | 30 | 70 of the hold | 70 |
//! | raise by 20 | 20 | 0 | 90 of the hold | 90 |
//! | void | 90 | 0 | nothing | 0 |
//! | refund 10 of the capture | 10 | 10, back to Ann | 20 of the capture | 0 |
//!
//! Each kind of step has an arm in [`plan`], and a method of [`Planner`] with its rules. The order of the checks in these methods is
//! the order of the refusals, which must never change. A new kind also needs its effect on a hold in
//! `record/hold_state.rs`, a cluster version, and what `docs/architecture.md` lists outside this crate.

use super::holds::release;
use super::lookup::{account, pending_of};
use super::stop::Stop;
use super::{cluster_version, credit, freezes, sweeps};
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::mutants::{self, Mutant};
use crate::new_transfer::NewTransfer;
use crate::position::Position;
use crate::record::accounts::{Account, Balance, CLOSED};
use crate::record::holds::FoundHold;
use crate::record::notes::Source;
use crate::record::step::{Adjustment, Step};
use crate::reply::Refusal;
use crate::since;
use crate::store::Store;
use crate::stub::{Referred, Sequel};

/// The rules of its accounts that a transfer may ignore. Each pair has the debit account first.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Waiver {
    /// How far the accounts may exceed their limits and credit limits.
    pub debt: [u128; 2],
    /// Whether the accounts may be frozen.
    pub freeze: [bool; 2],
    /// Whether the accounts may be closed.
    pub closing: [bool; 2],
}

impl Waiver {
    /// The waiver of a forced posting.
    pub(super) const FORCED: Waiver = Waiver {
        debt: [u128::MAX; 2],
        freeze: [true; 2],
        closing: [true; 2],
    };
}

/// The facts about its transaction on which the decision about a posting depends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Circumstances {
    pub waiver: Waiver,
    /// The amount that earlier reversals of the transaction have added to the remainder of the transfer that it refunds.
    pub restored: u128,
    /// The source of the amount of a sweep.
    pub source: Source,
}

/// The effect of a transfer whose accounts have or get pending sums, or have a credit limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepPlan {
    /// Amount of the step. If the client has left it out, this is all that was left or available.
    pub amount: u128,
    /// Amount that moves from one account to the other.
    pub moved: u128,
    /// Amount by which the posted and the pending sum of each account grow together. The limits count this.
    pub added: u128,
    /// The hold that the step refers to, as it was.
    pub found: FoundHold,
    /// Log time at which the hold ends by itself, or 0.
    pub ends_ns: u64,
    /// Amount that is left of the new hold, or of the earlier transfer.
    pub left: u128,
    /// Pending sums of the debit account and of the credit account afterwards.
    pub pending: [Balance; 2],
    /// How far the debit account and the credit account may exceed their limits.
    pub debt_max: [u128; 2],
}

/// Decides what `transfer` does to the accounts with these `numbers` besides moving money. Returns the refusal if its step is
/// not possible.
#[inline(never)]
pub(super) fn plan<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    numbers: [AccountNumber; 2],
    circumstances: &Circumstances,
    time_ns: u64,
) -> Result<Result<StepPlan, Refusal>, Fault> {
    let accounts = [account(store, numbers[0])?, account(store, numbers[1])?];
    // The freeze is read here, but each kind decides whether it applies, and at which place in the order of refusals.
    let frozen = freezes::refusal(store, numbers, &accounts, circumstances.waiver.freeze)?;
    let mut planner = Planner {
        store,
        numbers,
        accounts,
        circumstances,
        frozen,
        time_ns,
    };
    let amount = transfer.amount;
    let plan = match transfer.step {
        Step::Transfer => planner.transfer(amount),
        Step::Sweep => planner.sweep(amount),
        Step::Hold { lasts_ns } => planner
            .transfer(amount)
            .and_then(|plan| planner.hold(plan, lasts_ns)),
        Step::SweepHold { lasts_ns } => planner
            .sweep(amount)
            .and_then(|plan| planner.hold(plan, lasts_ns)),
        Step::Adjust { of, how, lasts_ns } => planner.adjust(of, how, amount, lasts_ns),
        Step::Capture {
            of,
            keep,
            excess: false,
        } => planner.capture(of, amount, keep),
        Step::Capture {
            of,
            keep,
            excess: true,
        } => planner.capture_with_excess(of, amount, keep),
        Step::Void { of } => planner.void(of, amount),
        Step::Refund { of } => planner.refund(of, amount),
    };
    match plan {
        Ok(plan) => {
            assert!(
                plan.moved <= plan.amount,
                "a step moves no more than its amount"
            );
            Ok(Ok(plan))
        }
        Err(Stop::Refused(refusal)) => lasting(store, transfer.step, refusal).map(Err),
        Err(Stop::Failed(fault)) => Err(fault),
    }
}

/// Returns the remembered form of `refusal`, if it is about a hold and the state could later accept the same request.
fn lasting<S: Store>(store: &mut S, step: Step, refusal: Refusal) -> Result<Refusal, Fault> {
    let is_about_hold = matches!(
        step.recorded(),
        Step::Hold { .. } | Step::Adjust { .. } | Step::Capture { .. }
    );
    if !is_about_hold
        || cluster_version::of(store)? < since::FINAL_HOLD_REFUSALS
        || !refusals_of_holds_last()
    {
        return Ok(refusal);
    }
    Ok(if let Refusal::ExceedsRemaining { remaining } = refusal {
        Refusal::ExceedsHold { remaining }
    } else if let Refusal::AccountFrozen { is_debit } = refusal {
        Refusal::FrozenForHold { is_debit }
    } else {
        refusal
    })
}

/// The inputs that the rules of every kind of step need. In each array of two, the debit account comes first.
struct Planner<'a, S> {
    store: &'a mut S,
    numbers: [AccountNumber; 2],
    accounts: [Account; 2],
    circumstances: &'a Circumstances,
    /// The refusal that a freeze causes, if a freeze applies to the step.
    frozen: Option<Refusal>,
    time_ns: u64,
}

impl<S: Store> Planner<'_, S> {
    fn transfer(&mut self, amount: u128) -> Result<StepPlan, Stop> {
        self.check_open()?;
        self.check_not_frozen()?;
        let (pending, debt_max) = (self.pending()?, self.debt_max()?);
        Ok(StepPlan {
            amount,
            moved: amount,
            added: amount,
            found: FoundHold::Plain,
            ends_ns: 0,
            left: 0,
            pending,
            debt_max,
        })
    }

    fn sweep(&mut self, amount_max: u128) -> Result<StepPlan, Stop> {
        let plan = self.transfer(amount_max)?;
        let (source, accounts) = (self.circumstances.source, (self.numbers, &self.accounts));
        let amount = sweeps::amount(self.store, source, accounts, plan.pending)??.min(amount_max);
        Ok(StepPlan {
            amount,
            moved: amount,
            added: amount,
            ..plan
        })
    }

    /// Reserves the amount that `transfer` would move.
    fn hold(&self, transfer: StepPlan, lasts_ns: u64) -> Result<StepPlan, Stop> {
        let with_hold = |sum: u128| {
            sum.checked_add(transfer.amount)
                .ok_or(Refusal::AmountOverflow)
        };
        let [mut debit, mut credit] = transfer.pending;
        (debit.debits, credit.credits) = (with_hold(debit.debits)?, with_hold(credit.credits)?);
        Ok(StepPlan {
            moved: 0,
            ends_ns: end_of_hold(self.time_ns, lasts_ns),
            left: transfer.amount,
            pending: [debit, credit],
            ..transfer
        })
    }

    /// A raise has the rules of a new hold for the difference. Nothing stops any other adjustment of an open hold.
    fn adjust(
        &mut self,
        of: Position,
        how: Adjustment,
        amount: u128,
        lasts_ns: u64,
    ) -> Result<StepPlan, Stop> {
        let hold = self.earlier(of, Sequel::OfHold, self.numbers)?;
        if let Some(ending) = hold.ending(self.time_ns) {
            // A reversal that comes after the end has what it asks for. A raise or an extension has not.
            if how == Adjustment::Lower || (how, amount) == (Adjustment::To, 0) {
                return Ok(StepPlan {
                    amount,
                    ..self.without_hold()?
                });
            }
            return Err(Refusal::HoldEnded { how: ending }.into());
        }
        let held = hold.left.amount;
        let Some(left) = how.applied(amount, held) else {
            // As for a new hold, a closed or frozen account comes before the overflow.
            self.transfer(amount)?;
            return Err(Refusal::AmountOverflow.into());
        };
        let plan = match left.checked_sub(held) {
            Some(raise @ 1..) => self.transfer(raise).and_then(|plan| self.hold(plan, 0))?,
            Some(0) | None => self.reduce(&hold, amount, left)?,
        };
        let moves_end = lasts_ns != 0 && left > 0;
        Ok(StepPlan {
            amount,
            found: FoundHold::Adjusted {
                amount: held,
                ends_ns: hold.ends_ns,
            },
            ends_ns: if moves_end {
                end_of_hold(self.time_ns, lasts_ns)
            } else {
                hold.ends_ns
            },
            left,
            ..plan
        })
    }

    /// Held money was promised before an account was closed, so only a freeze stops a capture.
    fn capture(&mut self, of: Position, amount: u128, keep: bool) -> Result<StepPlan, Stop> {
        let hold = self.open(of, Sequel::OfHold, self.numbers)?;
        let (amount, rest) = split(hold.left.amount, amount)?;
        if freezes_stop_captures() {
            self.check_not_frozen()?;
        }
        // Without `keep`, a capture of a part ends the hold, and the payer has the rest again.
        let left = if keep { kept_of_hold(rest, amount) } else { 0 };
        Ok(StepPlan {
            moved: amount,
            ..self.reduce(&hold, amount, left)?
        })
    }

    /// Takes what the hold has, and the rest by the rules of an ordinary transfer.
    fn capture_with_excess(
        &mut self,
        of: Position,
        amount: u128,
        keep: bool,
    ) -> Result<StepPlan, Stop> {
        let hold = self.earlier(of, Sequel::OfHold, self.numbers)?;
        let held = hold.left_at(self.time_ns);
        let Some(excess @ 1..) = amount.checked_sub(held) else {
            return self.capture(of, amount, keep);
        };
        let debt_max = limits_of_excess(self.transfer(excess)?.debt_max);
        let covered = if held == 0 {
            self.without_hold()?
        } else {
            self.reduce(&hold, held, 0)?
        };
        Ok(StepPlan {
            amount,
            moved: amount,
            added: excess,
            debt_max,
            ..covered
        })
    }

    /// Nothing stops a void, so that money can always be released.
    fn void(&mut self, of: Position, amount: u128) -> Result<StepPlan, Stop> {
        let hold = self.open(of, Sequel::OfHold, self.numbers)?;
        let (amount, _) = split(hold.left.amount, amount)?;
        let mut plan = self.reduce(&hold, amount, 0)?;
        if !voids_release() {
            plan.pending = self.pending()?;
        }
        Ok(plan)
    }

    fn refund(&mut self, of: Position, amount: u128) -> Result<StepPlan, Stop> {
        let [debit, credit] = self.numbers;
        // A refund goes the other way. What is left of the payment comes first, and then all rules of a new transfer apply.
        let payment = self.open(of, Sequel::Refund, [credit, debit])?;
        let (amount, left) = split(refundable(payment.left.amount, amount), amount)?;
        Ok(StepPlan {
            ends_ns: payment.ends_ns,
            left,
            ..self.transfer(amount)?
        })
    }

    /// Returns the transfer at `of`, if it has these `accounts` and permits this `sequel`.
    fn earlier(
        &mut self,
        of: Position,
        sequel: Sequel,
        accounts: [AccountNumber; 2],
    ) -> Result<Referred, Stop> {
        let mut earlier = self.store.referred(of)?;
        if earlier.sequel != sequel || earlier.accounts != accounts {
            return Err(Refusal::WrongKind.into());
        }
        // A reversal in the same transaction has not written its rows yet: see `commands/postings/unwritten.rs`.
        earlier.left.amount = earlier
            .left
            .amount
            .saturating_add(self.circumstances.restored);
        Ok(earlier)
    }

    /// Does the same as [`Planner::earlier`] for a transfer that has not ended.
    fn open(
        &mut self,
        of: Position,
        sequel: Sequel,
        accounts: [AccountNumber; 2],
    ) -> Result<Referred, Stop> {
        let earlier = self.earlier(of, sequel, accounts)?;
        match earlier.ending(self.time_ns) {
            Some(how) => Err(Refusal::HoldEnded { how }.into()),
            None => Ok(earlier),
        }
    }

    /// Returns the plan of a step that leaves its ended hold alone. If the timer of that hold is still to fire, it releases the money.
    fn without_hold(&mut self) -> Result<StepPlan, Fault> {
        Ok(StepPlan {
            amount: 0,
            moved: 0,
            added: 0,
            found: FoundHold::Ended,
            ends_ns: 0,
            left: 0,
            pending: self.pending()?,
            debt_max: [u128::MAX; 2],
        })
    }

    /// Returns the plan of a step of `amount` that releases all of `hold` but `left`.
    fn reduce(&mut self, hold: &Referred, amount: u128, left: u128) -> Result<StepPlan, Fault> {
        let released = hold.left.amount.checked_sub(left);
        let mut pending = self.pending()?;
        release(
            &mut pending,
            released.expect("only a raise lets a hold grow"),
        )?;
        Ok(StepPlan {
            amount,
            moved: 0,
            added: 0,
            found: hold
                .left
                .adjusted_end_ns
                .map_or(FoundHold::Plain, |ends_ns| FoundHold::Adjusted {
                    amount: hold.left.amount,
                    ends_ns,
                }),
            ends_ns: hold.ends_ns,
            left,
            pending,
            // Such a step adds no debt, and must succeed after a credit limit was lowered.
            debt_max: [u128::MAX; 2],
        })
    }

    fn check_open(&self) -> Result<(), Refusal> {
        let waived = self.circumstances.waiver.closing;
        let is_closed = |side: usize| self.accounts[side].marks & CLOSED != 0 && !waived[side];
        if is_closed(0) && closing_stops_debits() {
            return Err(Refusal::AccountClosed { is_debit: true });
        }
        if is_closed(1) {
            return Err(Refusal::AccountClosed { is_debit: false });
        }
        Ok(())
    }

    fn check_not_frozen(&self) -> Result<(), Refusal> {
        self.frozen.map_or(Ok(()), Err)
    }

    fn pending(&mut self) -> Result<[Balance; 2], Fault> {
        let mut of = |side: usize| pending_of(self.store, self.numbers[side], &self.accounts[side]);
        Ok([of(0)?, of(1)?])
    }

    fn debt_max(&mut self) -> Result<[u128; 2], Fault> {
        let mut of = |side: usize| {
            let own = credit::debt_max(self.store, self.numbers[side], &self.accounts[side])?;
            Ok::<_, Fault>(own.saturating_add(self.circumstances.waiver.debt[side]))
        };
        Ok([of(0)?, of(1)?])
    }
}

/// Divides `remaining` into the amount of a step and the rest. An `asked` amount of 0 stands for everything.
fn split(remaining: u128, asked: u128) -> Result<(u128, u128), Refusal> {
    let amount = if asked == 0 { remaining } else { asked };
    match remaining.checked_sub(amount) {
        Some(rest) if amount > 0 => Ok((amount, rest)),
        _ => Err(Refusal::ExceedsRemaining { remaining }),
    }
}

// Each of the following functions is one rule, which an injected bug of the fault tests breaks.

fn closing_stops_debits() -> bool {
    !mutants::on(Mutant::ClosedAccountPays)
}

fn freezes_stop_captures() -> bool {
    !mutants::on(Mutant::FrozenHoldCaptured)
}

fn refusals_of_holds_last() -> bool {
    !mutants::on(Mutant::HoldRefusalForgotten)
}

/// The excess of a capture may cause only the debts that a transfer may.
fn limits_of_excess(debt_max: [u128; 2]) -> [u128; 2] {
    if mutants::on(Mutant::ExcessUnlimited) {
        return [u128::MAX; 2];
    }
    debt_max
}

fn voids_release() -> bool {
    !mutants::on(Mutant::VoidKeepsMoney)
}

/// Returns the log time at which a hold of `time_ns` ends by itself, or 0 if it does not.
fn end_of_hold(time_ns: u64, lasts_ns: u64) -> u64 {
    if lasts_ns == 0 {
        return 0;
    }
    let ends_ns = time_ns.saturating_add(lasts_ns);
    if mutants::on(Mutant::LateCapture) {
        return ends_ns.saturating_add(2_000_000_000);
    }
    ends_ns
}

/// A hold keeps only its `rest`, without the part that was `captured`.
fn kept_of_hold(rest: u128, captured: u128) -> u128 {
    if mutants::on(Mutant::PartCapturedTwice) {
        return rest.saturating_add(captured);
    }
    rest
}

/// A refund can take only what is `left` of the payment, whatever was `asked`.
fn refundable(left: u128, asked: u128) -> u128 {
    if mutants::on(Mutant::RefundBeyondPayment) {
        return left.max(asked);
    }
    left
}
