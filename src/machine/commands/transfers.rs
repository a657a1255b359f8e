//! Decides about one transfer by the rules of double entry, and journals it. `commands/chains.rs` and `commands/postings.rs` call this
//! file for each transfer of their commands.
//!
//! A transfer adds one amount to the debits of one account and to the credits of another account of the same ledger.
//! After every log entry, the total debits of each ledger therefore equal its total credits. A node that finds a
//! difference stops.
//!
//! Clients choose all ids, so a request that is repeated with the same id takes effect only once.
//! If any field differs, the request is refused, and the refusal names the fields that differ. The
//! id is looked up before the rest of the state is checked, so a retry gets the same reply even if
//! the state has changed since.
//!
//! # Order of refusals
//! A transfer gets the first refusal in this table that applies:
//!
//! | | refusal | remembered |
//! |---|---|---|
//! | 1 | `chain_open`: the chain has no end, and this is its last transfer (the others: `chain_failed`) | |
//! | 2 | `chain_failed`: an earlier member of its chain was refused | |
//! | 3 | `amount_must_not_be_zero` | |
//! | 4 | its id is known: the reply is *exists*, the remembered refusal, or `exists_with_different_fields` | |
//! | 5 | `accounts_must_differ` | |
//! | 6 | `debit_account_not_found`, then `credit_account_not_found` | yes |
//! | 7 | `ledger_mismatch`, then `date_closed` (`commands/closes.rs`) | |
//! | 8 | `account_closed`: of one of the accounts, unless the transfer only uses or releases held money | yes |
//! | 9 | `amount_overflow`: of a balance or of the ledger's totals | yes |
//! | 10 | `exceeds_credits`: of the debit account, if it has this limit | yes |
//! | 11 | `exceeds_debits`: of the credit account, if it has this limit | yes |
//!
//! Freezes (`commands/freezes.rs`) come after row 8.
//! Credit limits (`commands/credit.rs`) and sweeps (`commands/sweeps.rs`) extend the last two rows.
//!
//! A refusal for the state of an account is *remembered*: it is journaled under the id of the transfer. Every
//! retry then gets the same refusal, even if the missing account has been created or the balance has become sufficient
//! in the meantime. The reason is that the client may already have acted on the refusal, so a late retry must not post
//! the transfer. After the other refusals, the client can use the id for a corrected request.
//! [`Refusal::permanence`] says whether an unchanged one can still succeed.

use super::lookup::{account, missing_account, pending_pair, resolve};
use super::repetition::{OTHER_CHAIN, compare};
use super::steps::{self, Circumstances, StepPlan};
use super::{closes, limits};
use crate::fault::Fault;
use crate::id::{self, AccountNumber, LedgerNumber};
use crate::mutants::{self, Mutant};
use crate::new_transfer::{AccountRef, NewTransfer};
use crate::record::Record;
use crate::record::accounts::{
    Account, Balance, CLOSED, FROZEN, HAS_ADDED_LIMITS, HAS_CREDIT_LIMIT, HELD,
};
use crate::record::holds::{FoundHold, StepRecord};
use crate::record::step::Step;
use crate::record::transfers::TransferRecord;
use crate::reply::{Refusal, TransferResult};
use crate::store::Store;

/// The ledgers in which the current log entry has posted transfers. The totals of these ledgers are checked at the end
/// of the entry.
#[derive(Debug, Default)]
pub(crate) struct Touched {
    /// Numbers of the ledgers, in the order of the transfers. A number is added only if it differs from the last one,
    /// so the list usually has one element.
    ledgers: Vec<LedgerNumber>,
}

impl Touched {
    #[inline]
    fn add(&mut self, ledger: LedgerNumber) {
        if self.ledgers.last() != Some(&ledger) {
            self.ledgers.push(ledger);
        }
    }

    /// Checks that total debits equal total credits in every ledger in which the current log entry has posted
    /// transfers.
    ///
    /// # Panics
    /// If debits and credits differ. In that case, money was created or lost, and the node must not serve reads from
    /// this state.
    pub(crate) fn assert_balanced<S: Store>(mut self, store: &S) {
        self.ledgers.sort_unstable();
        self.ledgers.dedup();
        for number in self.ledgers {
            let ledger = store.ledger(number).expect("a transfer was posted in it");
            assert_eq!(
                ledger.debits, ledger.credits,
                "debits and credits of ledger number {number} differ"
            );
        }
    }
}

/// The log entry that is being applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogPoint {
    pub index: u64,
    pub time_ns: u64,
}

/// The decision about one transfer.
enum Verdict<'a> {
    /// Post the transfer, whose accounts belong to this ledger.
    Post(LedgerNumber, TransferRecord<'a>),
    /// Execute the step, whose accounts belong to this ledger.
    Step(LedgerNumber, Box<StepRecord<'a>>),
    /// The id of the transfer is already recorded. The transfer gets this result, and the state does not change.
    Known(TransferResult),
    /// Refuse the transfer.
    Refuse(Refusal),
}

/// Posts a transfer, unless it must be refused. Also returns whether the caller must [`remember`] the refusal.
#[inline]
pub(super) fn try_post<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    circumstances: Option<&Circumstances>,
    time_ns: u64,
    touched: &mut Touched,
) -> Result<(TransferResult, bool), Fault> {
    let (ledger, at) = match decide(store, transfer, circumstances, time_ns)? {
        Verdict::Post(ledger, record) => (ledger, store.append(&Record::Transfer(record))?),
        Verdict::Step(ledger, record) => (ledger, store.append(&Record::Step(*record))?),
        Verdict::Known(result) => return Ok((result, false)),
        Verdict::Refuse(refusal) => {
            return Ok((
                TransferResult::Refused(refusal),
                refusal.remembered_as().is_some(),
            ));
        }
    };
    touched.add(ledger);
    Ok((TransferResult::Created(at), false))
}

/// Checks one transfer for refusals, in the order of the table above. The first two rows of the table concern linked
/// chains, so the callers check them.
fn decide<'a, S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'a>,
    circumstances: Option<&Circumstances>,
    time_ns: u64,
) -> Result<Verdict<'a>, Fault> {
    let refuse = |refusal| Ok(Verdict::Refuse(refusal));
    // In a step, zero stands for all that is left.
    if transfer.amount == 0 && transfer.step.of().is_none() {
        return refuse(Refusal::AmountMustNotBeZero);
    }
    // The id comes before every rule that depends on the state, so that a retry gets the first result.
    let known = store.find_transfer(transfer.id)?;
    if let Some(position) = known.filter(|_| !mutants::on(Mutant::TransferPostedAgain)) {
        let result = compare(store, transfer, position)?;
        // The first posting of a transaction looks like a linked transfer. Alone or in another chain, it is no repetition.
        let is_transaction = match transfer.linked && matches!(result, TransferResult::Exists(_)) {
            true => store.find_transfer(&id::posting(transfer.id, 2))?.is_some(),
            // Only the first posting of a refused transaction has this refusal.
            false => result == TransferResult::Refused(Refusal::ChainFailed),
        };
        return Ok(Verdict::Known(match is_transaction {
            true => TransferResult::Refused(OTHER_CHAIN),
            false => result,
        }));
    }
    let debit_number = resolve(store, transfer.debit)?;
    let credit_number = resolve(store, transfer.credit)?;
    let same = match (debit_number, credit_number) {
        // Two missing accounts have no numbers, so their ids are compared.
        (None, None) => transfer.debit == transfer.credit,
        (debit, credit) => debit == credit,
    };
    if same {
        return refuse(Refusal::AccountsMustDiffer);
    }
    let Some(debit_number) = debit_number else {
        return refuse(Refusal::DebitAccountNotFound);
    };
    let Some(credit_number) = credit_number else {
        return refuse(Refusal::CreditAccountNotFound);
    };
    let debit = account(store, debit_number)?;
    let credit = account(store, credit_number)?;
    if debit.ledger != credit.ledger {
        return refuse(Refusal::LedgerMismatch);
    }
    let number = debit.ledger;
    let ledger = store
        .ledger(number)
        .ok_or_else(|| Fault::new(format!("ledger number {number} does not exist")))?;
    // Only metadata can name a closed date, and holds and voids are in no sum of a close.
    if !transfer.metadata.is_empty()
        && transfer.step.moves()
        && let Some(refusal) = closes::refusal(store, number, transfer.metadata)?
    {
        return refuse(refusal);
    }
    // This is the only test that an ordinary transfer needs because of holds, credit limits, added limits and
    // closed or frozen accounts.
    let marks = (debit.marks | credit.marks)
        & (HELD | CLOSED | FROZEN | HAS_CREDIT_LIMIT | HAS_ADDED_LIMITS);
    let (numbers, accounts) = ([debit_number, credit_number], [&debit, &credit]);
    let totals = [ledger.debits, ledger.credits];
    if transfer.step == Step::Transfer && marks == 0 && circumstances.is_none() {
        return Ok(settle(transfer, numbers, accounts, totals, None));
    }
    let mut with_present_limits = |number, account: Account| {
        limits::present(store, number, &account).map(|limits| Account { limits, ..account })
    };
    let debit = with_present_limits(debit_number, debit)?;
    let credit = with_present_limits(credit_number, credit)?;
    let accounts = [&debit, &credit];
    let circumstances = circumstances.copied().unwrap_or_default();
    Ok(
        match steps::plan(store, transfer, numbers, &circumstances, time_ns)? {
            Ok(plan) => settle(transfer, numbers, accounts, totals, Some(plan)),
            Err(refusal) => Verdict::Refuse(refusal),
        },
    )
}

/// Checks the sums and the limits after a transfer between these accounts, and creates its record. `totals` are the debits and the credits
/// of the ledger.
// Each caller gets its own copy, so that ordinary transfers do not pay for `plan`.
#[inline(always)]
fn settle<'a>(
    transfer: &NewTransfer<'a>,
    [debit_number, credit_number]: [AccountNumber; 2],
    [debit, credit]: [&Account; 2],
    totals: [u128; 2],
    plan: Option<StepPlan>,
) -> Verdict<'a> {
    let (refuse, number) = (Verdict::Refuse, debit.ledger);
    let moved = plan.map_or(transfer.amount, |plan| plan.moved);
    let (Some(debits), Some(credits), Some(_), Some(_)) = (
        debit.balance.debits.checked_add(moved),
        credit.balance.credits.checked_add(moved),
        totals[0].checked_add(moved),
        totals[1].checked_add(moved),
    ) else {
        return refuse(Refusal::AmountOverflow);
    };
    // The limits count held money as if it had moved.
    let held = plan.filter(|_| !mutants::on(Mutant::HeldMoneySpent));
    let pending = held.map_or((0, 0), |plan| {
        (plan.pending[0].debits, plan.pending[1].credits)
    });
    let counted = debits
        .checked_add(pending.0)
        .zip(credits.checked_add(pending.1));
    let Some((debits_counted, credits_counted)) = counted else {
        return refuse(Refusal::AmountOverflow);
    };
    let amount = plan.map_or(transfer.amount, |plan| plan.amount);
    let added = plan.map_or(transfer.amount, |plan| plan.added);
    let debt_max = plan.map_or([0; 2], |plan| plan.debt_max);
    let is_limited = !mutants::on(Mutant::LimitsIgnored);
    if is_limited
        && debit.limits.debits_must_not_exceed_credits
        && debits_counted > debit.balance.credits.saturating_add(debt_max[0])
    {
        // The refusal shows the account without this transfer, and a new hold is already among the pending sums.
        let counted = debits_counted.saturating_sub(added);
        let pending = counted.saturating_sub(debit.balance.debits);
        return refuse(Refusal::exceeds_credits(debit.balance, pending));
    }
    if credit.limits.credits_must_not_exceed_debits
        && credits_counted > credit.balance.debits.saturating_add(debt_max[1])
    {
        let counted = credits_counted.saturating_sub(added);
        let pending = counted.saturating_sub(credit.balance.credits);
        return refuse(Refusal::exceeds_debits(credit.balance, pending));
    }
    let credits = match mutants::on(Mutant::LegLost) {
        true => credit.balance.credits,
        false => credits,
    };
    let record = TransferRecord {
        debit: debit_number,
        credit: credit_number,
        debit_after: Balance {
            debits,
            ..debit.balance
        },
        credit_after: Balance {
            credits,
            ..credit.balance
        },
        amount,
        ..transfer.record()
    };
    match plan.filter(|_| transfer.step != Step::Transfer) {
        None => Verdict::Post(number, record),
        Some(StepPlan {
            found,
            ends_ns,
            left,
            pending,
            ..
        }) => Verdict::Step(
            number,
            Box::new(transfer.step_record(record, (found, ends_ns), left, pending)),
        ),
    }
}

/// Journals the refusal of a transfer. The id of the transfer must not be recorded yet. If the
/// transfer belongs to a linked chain, the caller must first undo the posted transfers of the chain.
pub(super) fn remember<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    why: Refusal,
) -> Result<(), Fault> {
    let (debit, debit_id, debit_after) = as_it_is(store, transfer.debit)?;
    let (credit, credit_id, credit_after) = as_it_is(store, transfer.credit)?;
    let record = TransferRecord {
        debit,
        credit,
        debit_id,
        credit_id,
        amount: if transfer.step.is_sweep() {
            0
        } else {
            transfer.amount
        },
        refusal: why.number_in_record(),
        debit_after,
        credit_after,
        ..transfer.record()
    };
    let pending = pending_pair(store, [debit, credit])?;
    // A retry must get the same refusal with its pending sum, for which only the record of a step has room.
    let is_plain = transfer.step == Step::Transfer && pending == [Balance::default(); 2];
    let left = if let Refusal::ExceedsHold { remaining } = why {
        remaining
    } else {
        0
    };
    store.append(&if is_plain {
        Record::Transfer(record)
    } else {
        Record::Step(transfer.step_record(record, (FoundHold::Plain, 0), left, pending))
    })?;
    Ok(())
}

/// Returns the three values that the record of a refusal contains for an account: its number, its id and its balance.
/// If the account exists, the id is empty. Otherwise the number is 0, and the id is the one that the client sent.
fn as_it_is<'a, S: Store>(
    store: &mut S,
    given: AccountRef<'a>,
) -> Result<(AccountNumber, &'a str, Balance), Fault> {
    Ok(match (resolve(store, given)?, given) {
        (Some(number), _) => (number, "", account(store, number)?.balance),
        (None, AccountRef::Id(id)) => (0, id, Balance::default()),
        (None, AccountRef::Number(number)) => return Err(missing_account(number)),
    })
}
