//! Transfers: the double-entry rules.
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
//! | 8 | `account_closed`: of one of the accounts, unless the transfer captures or voids a hold | yes |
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
//! [`Rejection::permanence`] says whether an unchanged one can still succeed.
//!
//! # Linked chains
//! A chain consists of consecutive `linked` transfers of a batch and the one transfer after them. Either all transfers
//! of a chain are posted, or none. They are checked in order, and each check sees the effects of the transfers before
//! it. At the first refusal, all transfers that the chain has posted are undone. The refused transfer gets its own
//! refusal as the result. The others get `chain_failed`, which is not remembered.
//!
//! A refusal that must be remembered is journaled after the undo. Its record therefore contains the balances without
//! the transfers of the chain. The client gets the balance at the time of the check, which includes these transfers.
//!
//! A transfer that an earlier command has posted does not make the chain fail. If a whole chain is sent again, the
//! result of each transfer is therefore *exists*. If a chain fails after such a transfer, the result of this transfer
//! is still *exists*.
//!
//! # Transactions
//! A transaction is a linked chain whose transfers have the ids `o77`, `o77/2`, `o77/3` and so on. Clients cannot choose
//! such ids for other transfers. A transaction belongs together for ever: if its first id is known, nothing is posted. The result of
//! each transfer is then *exists*, or the transaction is refused. Another chain that contains the first posting is refused too, although
//! the posting alone looks like a linked transfer of an earlier chain.
//!
//! If the refusal of a later posting is remembered, the first posting is journaled too, with the refusal `chain_failed`. The id of the
//! transaction therefore stays refused, also for a request with fewer or other postings.
//!
//! # Encoding for the journal
//! The first 112 bytes of a record have a fixed layout, so that balances and accounts can be read without decoding the
//! strings. The id, the debit id, the credit id and the metadata follow.
//!
//! | record bytes | field |
//! |---|---|
//! | 0 | kind of the record |
//! | 1 | flags: 1 linked |
//! | 2..4 | refusal u16 |
//! | 4..8 | code u32 |
//! | 8, 9, 10 | lengths of the id, the debit id and the credit id |
//! | 11 | reserved (0) |
//! | 12..14 | length of the metadata u16 |
//! | 14..16 | reserved (0) |
//! | 16..24, 24..32 | debit account u64, credit account u64 |
//! | 32..48 | amount u128 |
//! | 48..80 | the debit account's debits and credits after the transfer, u128 each |
//! | 80..112 | the same for the credit account |

mod encoding;
pub mod refusal;

pub(super) use self::encoding::{assert_ids, decode_batch, encode_batch, encode_with_valid_ids};
use super::holds::{self, Step, StepRecord};
use super::ledgers::bit;
use super::notes::{Note, Source};
use super::step_plan::{self, Plan};
use super::{Balance, Past, closes, disputes, limits, sweeps};
use crate::bytes::{DecodeError, Reader, fixed};
use crate::id::{self, AccountNumber, LedgerNumber};
use crate::mutants::{self, Mutant};
use crate::reply::fields;
use crate::store::{CLOSED, FROZEN, HAS_ADDED_LIMITS, HAS_CREDIT_LIMIT, HELD};
use crate::{Account, Fault, Position, Record, Rejection, Store, TransferResult};

/// Maximum number of transfers in one command.
pub const BATCH_LEN_MAX: usize = 8190;
/// Maximum length of the metadata of one transfer, in bytes of canonical JSON.
pub const METADATA_LEN_MAX: usize = 16 << 10;
/// Maximum number of metadata entries of one transfer.
pub const METADATA_PAIRS_MAX: usize = 32;
/// Maximum length of the name of a metadata entry, in bytes.
pub const METADATA_KEY_LEN_MAX: usize = 64;
/// Maximum length of the value of a metadata entry, in bytes.
pub const METADATA_VALUE_LEN_MAX: usize = 512;

/// The way in which a transfer refers to an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountRef<'a> {
    /// Number of the account, which the leader has looked up by id. Numbers never change, so a node need not look up
    /// the id again when it applies the transfer.
    Number(u64),
    /// Id of an account that did not exist on the leader when the leader encoded the command. Each node looks up the id
    /// when it applies the transfer.
    Id(&'a str),
}

/// A transfer to post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewTransfer<'a> {
    /// Id, chosen by the client. It is unique across all ledgers and can never be used for another transfer; see
    /// [`id::is_transfer`].
    pub id: &'a str,
    /// Account to debit.
    pub debit: AccountRef<'a>,
    /// Account to credit.
    pub credit: AccountRef<'a>,
    /// Amount in minor units of the asset. It must be more than zero. In a step that refers to an earlier transfer, zero means all
    /// that is left. In a sweep, this is the maximum.
    pub amount: u128,
    /// Kind of transfer, chosen by the client.
    pub code: u32,
    /// Links this transfer to the next one of the batch. Either all transfers of a linked chain are posted, or none.
    pub linked: bool,
    /// Metadata as a canonical JSON object of at most [`METADATA_LEN_MAX`] bytes. The text is empty if there is no
    /// metadata.
    pub metadata: &'a str,
    /// Effect of the transfer. If it refers to an earlier transfer, the accounts must be those of the earlier transfer, swapped
    /// for a refund.
    pub step: Step,
}

/// A transfer in the journal. If `refusal` is 0, the transfer was posted. Otherwise it was refused, and this record
/// ensures that every retry is refused as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferRecord<'a> {
    /// Id, chosen by the client.
    pub id: &'a str,
    /// Number of the debit account, or 0 if the account did not exist. Only the record of a refused transfer can
    /// contain 0.
    pub debit: AccountNumber,
    /// Number of the credit account, or 0 if the account did not exist. Only the record of a refused transfer can
    /// contain 0.
    pub credit: AccountNumber,
    /// Id that the client gave for the debit account, if no such account existed. Otherwise empty.
    pub debit_id: &'a str,
    /// Id that the client gave for the credit account, if no such account existed. Otherwise empty.
    pub credit_id: &'a str,
    /// Amount in minor units of the asset.
    pub amount: u128,
    /// Kind of transfer, chosen by the client.
    pub code: u32,
    /// True if the transfer is linked to the next one of its batch.
    pub linked: bool,
    /// Metadata as a canonical JSON object. The text is empty if there is no metadata.
    pub metadata: &'a str,
    /// 0 if the transfer was posted. Otherwise the reason for the refusal, as a constant of [`refusal`].
    pub refusal: u16,
    /// Balance of the debit account after this record. A refusal does not change it.
    pub debit_after: Balance,
    /// Balance of the credit account after this record. A refusal does not change it.
    pub credit_after: Balance,
}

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

/// What the transaction of a posting adds to the decision about it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Circumstances {
    pub waiver: Waiver,
    /// What earlier reversals of the transaction have added to the remainder of the transfer that it refunds.
    pub restored: u128,
    /// The source of the amount of a sweep.
    pub source: Source,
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
    Refuse(Rejection),
}

/// Posts the transfers of `batch`, which is one command of a log entry. `entry` is its log index and its log time.
pub(super) fn post_batch<S: Store>(
    store: &mut S,
    batch: &[NewTransfer<'_>],
    entry: (u64, u64),
    touched: &mut Touched,
) -> Result<Vec<TransferResult>, Fault> {
    check_numbers(store, batch)?;
    store.expect(batch)?;
    let mut results = Vec::with_capacity(batch.len());
    let mut rest = batch;
    while let Some(first) = rest.first() {
        if !first.linked {
            results.push(post_one(store, first, entry.1, touched)?);
            rest = rest.get(1..).unwrap_or_default();
            continue;
        }
        match rest.iter().position(|transfer| !transfer.linked) {
            Some(last) => {
                let (chain, after) = rest.split_at(last.saturating_add(1));
                post_chain(store, chain, entry, touched, &mut results)?;
                rest = after;
            }
            None => {
                results.resize(batch.len(), TransferResult::Refused(Rejection::ChainFailed));
                if let Some(last) = results.last_mut() {
                    *last = TransferResult::Refused(Rejection::ChainOpen);
                }
                rest = &[];
            }
        }
    }
    assert_eq!(results.len(), batch.len(), "each transfer has one result");
    disputes::record_batch(store, batch, &results)?;
    Ok(results)
}

/// Checks that an account exists for every account number in the batch. The numbers come from the leader, so an unknown
/// number is a fault of the system and not a mistake of the client.
fn check_numbers<S: Store>(store: &S, batch: &[NewTransfer<'_>]) -> Result<(), Fault> {
    let last = store.account_count();
    for transfer in batch {
        for account in [transfer.debit, transfer.credit] {
            if let AccountRef::Number(number) = account
                && (number == 0 || number > last)
            {
                let what = format!(
                    "transfer {:?} uses account number {number}, but the last one is {last}",
                    transfer.id
                );
                return Err(Fault::new(what));
            }
        }
    }
    Ok(())
}

fn post_one<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    time_ns: u64,
    touched: &mut Touched,
) -> Result<TransferResult, Fault> {
    let (result, refusal) = try_post(store, transfer, None, time_ns, touched)?;
    if let Some(refusal) = refusal {
        remember(store, transfer, refusal)?;
    }
    Ok(result)
}

/// Posts a transfer, unless it must be refused. Also returns the refusal that the caller must [`remember`].
#[inline]
pub(super) fn try_post<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    circumstances: Option<&Circumstances>,
    time_ns: u64,
    touched: &mut Touched,
) -> Result<(TransferResult, Option<u16>), Fault> {
    let (ledger, at) = match decide(store, transfer, circumstances, time_ns)? {
        Verdict::Post(ledger, record) => (ledger, store.append(&Record::Transfer(record))?),
        Verdict::Step(ledger, record) => (ledger, store.append(&Record::Step(*record))?),
        Verdict::Known(result) => return Ok((result, None)),
        Verdict::Refuse(rejection) => {
            return Ok((
                TransferResult::Refused(rejection),
                rejection.remembered_as(),
            ));
        }
    };
    touched.add(ledger);
    Ok((TransferResult::Created(at), None))
}

/// Posts all transfers of a linked chain, or none.
fn post_chain<S: Store>(
    store: &mut S,
    chain: &[NewTransfer<'_>],
    (index, time_ns): (u64, u64),
    touched: &mut Touched,
    results: &mut Vec<TransferResult>,
) -> Result<(), Fault> {
    let transaction = chain
        .first()
        .filter(|_| chain.last().is_some_and(|last| id::is_posting(last.id)));
    if let Some(first) = transaction
        && store.find_transfer(first.id)?.is_some()
    {
        results.extend(repeat_transaction(store, chain)?);
        return Ok(());
    }
    let mark = store.mark();
    let start = results.len();
    for transfer in chain {
        let (result, refusal) = try_post(store, transfer, None, time_ns, touched)?;
        if result.position().is_some() {
            results.push(result);
            continue;
        }
        if !mutants::on(Mutant::ChainNotAtomic) {
            store.undo_to(mark)?;
        }
        if let Some(refusal) = refusal {
            remember(store, transfer, refusal)?;
            if let Some(first) = transaction.filter(|_| results.len() > start) {
                remember(store, first, refusal::CHAIN_FAILED)?;
            }
        }
        let failed = TransferResult::Refused(Rejection::ChainFailed);
        for result in results.iter_mut().skip(start) {
            let stays = match result {
                // A chain may contain the same transfer twice. The second one then got the result `Exists`, although
                // this chain itself had posted the first one, which is now undone.
                TransferResult::Exists(at) => at.index != index || at.record < mark,
                TransferResult::Created(_)
                | TransferResult::Refused(_)
                | TransferResult::Skipped => false,
            };
            if !stays {
                *result = failed;
            }
        }
        results.push(result);
        results.resize(start.saturating_add(chain.len()), failed);
        return Ok(());
    }
    Ok(())
}

/// Refusal of a transfer whose id belongs to a chain with other transfers or other terms.
pub(super) const OTHER_CHAIN: Rejection = Rejection::ExistsWithDifferentFields {
    fields: fields::LINKED,
};

/// Returns the results of a transaction whose first id is already recorded. The transaction exists only if all of its postings do.
fn repeat_transaction<S: Store>(
    store: &mut S,
    chain: &[NewTransfer<'_>],
) -> Result<Vec<TransferResult>, Fault> {
    let failed = TransferResult::Refused(Rejection::ChainFailed);
    let mut results = Vec::with_capacity(chain.len());
    for transfer in chain {
        results.push(match store.find_transfer(transfer.id)? {
            Some(position) => compare(store, transfer, position)?,
            None => failed,
        });
    }
    let is_refused = |result: &TransferResult| matches!(result, TransferResult::Refused(_));
    if !results.iter().any(is_refused) {
        return Ok(results);
    }
    let cause = results
        .iter()
        .copied()
        .enumerate()
        .find(|(_, result)| is_refused(result) && *result != failed);
    // Without a posting that explains the refusal, the id belongs to a chain with other transfers.
    let (place, result) = cause.unwrap_or((0, TransferResult::Refused(OTHER_CHAIN)));
    results.fill(failed);
    if let Some(shown) = results.get_mut(place) {
        *shown = result;
    }
    Ok(results)
}

/// Checks one transfer for refusals, in the order of the table above. The first two rows of the table concern linked
/// chains, so the callers check them.
fn decide<'a, S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'a>,
    circumstances: Option<&Circumstances>,
    time_ns: u64,
) -> Result<Verdict<'a>, Fault> {
    let refuse = |rejection| Ok(Verdict::Refuse(rejection));
    if transfer.amount == 0 && transfer.step.of().is_none() {
        return refuse(Rejection::AmountMustNotBeZero);
    }
    let known = store.find_transfer(transfer.id)?;
    if let Some(position) = known.filter(|_| !mutants::on(Mutant::TransferPostedAgain)) {
        let result = compare(store, transfer, position)?;
        let is_transaction = match transfer.linked && matches!(result, TransferResult::Exists(_)) {
            true => store.find_transfer(&id::posting(transfer.id, 2))?.is_some(),
            // Only the first posting of a refused transaction has this refusal.
            false => result == TransferResult::Refused(Rejection::ChainFailed),
        };
        return Ok(Verdict::Known(match is_transaction {
            true => TransferResult::Refused(OTHER_CHAIN),
            false => result,
        }));
    }
    let debit_number = resolve(store, transfer.debit)?;
    let credit_number = resolve(store, transfer.credit)?;
    let same = match (debit_number, credit_number) {
        (None, None) => transfer.debit == transfer.credit,
        (debit, credit) => debit == credit,
    };
    if same {
        return refuse(Rejection::AccountsMustDiffer);
    }
    let Some(debit_number) = debit_number else {
        return refuse(Rejection::DebitAccountNotFound);
    };
    let Some(credit_number) = credit_number else {
        return refuse(Rejection::CreditAccountNotFound);
    };
    let debit = account(store, debit_number)?;
    let credit = account(store, credit_number)?;
    if debit.ledger != credit.ledger {
        return refuse(Rejection::LedgerMismatch);
    }
    let number = debit.ledger;
    let ledger = store
        .ledger(number)
        .ok_or_else(|| Fault::new(format!("ledger number {number} does not exist")))?;
    if !transfer.metadata.is_empty()
        && transfer.step.moves()
        && let Some(rejection) = closes::refusal(store, number, transfer.metadata)?
    {
        return refuse(rejection);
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
        match step_plan::plan(store, transfer, numbers, &circumstances, time_ns)? {
            Ok(plan) => settle(transfer, numbers, accounts, totals, Some(plan)),
            Err(rejection) => Verdict::Refuse(rejection),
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
    plan: Option<Plan>,
) -> Verdict<'a> {
    let (refuse, number) = (Verdict::Refuse, debit.ledger);
    let moved = plan.map_or(transfer.amount, |plan| plan.moved);
    let (Some(debits), Some(credits), Some(_), Some(_)) = (
        debit.balance.debits.checked_add(moved),
        credit.balance.credits.checked_add(moved),
        totals[0].checked_add(moved),
        totals[1].checked_add(moved),
    ) else {
        return refuse(Rejection::AmountOverflow);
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
        return refuse(Rejection::AmountOverflow);
    };
    let amount = plan.map_or(transfer.amount, |plan| plan.amount);
    let debt_max = plan.map_or([0; 2], |plan| plan.debt_max);
    let is_limited = !mutants::on(Mutant::LimitsIgnored);
    if is_limited
        && debit.limits.debits_must_not_exceed_credits
        && debits_counted > debit.balance.credits.saturating_add(debt_max[0])
    {
        let counted = debits_counted.saturating_sub(amount);
        let pending = counted.saturating_sub(debit.balance.debits);
        return refuse(Rejection::exceeds_credits(debit.balance, pending));
    }
    if credit.limits.credits_must_not_exceed_debits
        && credits_counted > credit.balance.debits.saturating_add(debt_max[1])
    {
        let counted = credits_counted.saturating_sub(amount);
        let pending = counted.saturating_sub(credit.balance.credits);
        return refuse(Rejection::exceeds_debits(credit.balance, pending));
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
        Some(Plan {
            ends_ns,
            left,
            pending,
            ..
        }) => Verdict::Step(
            number,
            Box::new(transfer.step_record(record, ends_ns, left, pending)),
        ),
    }
}

/// Journals the refusal of a transfer, as a constant of [`refusal`]. The id of the transfer must not be recorded yet. If the
/// transfer belongs to a linked chain, the caller must first undo the posted transfers of the chain.
pub(super) fn remember<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    refusal: u16,
) -> Result<(), Fault> {
    assert_ne!(refusal, 0, "a record without a refusal counts as posted");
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
        refusal,
        debit_after,
        credit_after,
        ..transfer.record()
    };
    let pending = [
        holds::pending(store, debit)?,
        holds::pending(store, credit)?,
    ];
    let is_plain = transfer.step == Step::Transfer && pending == [Balance::default(); 2];
    store.append(&match is_plain {
        true => Record::Transfer(record),
        false => Record::Step(transfer.step_record(record, 0, 0, pending)),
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
        (None, AccountRef::Number(number)) => return Err(missing(number)),
    })
}

/// Returns the number of an account, or `None` if no account has the given id. If a number is given, it is returned
/// without a check, because [`account`] checks it.
#[inline]
pub(super) fn resolve<S: Store>(
    store: &mut S,
    given: AccountRef<'_>,
) -> Result<Option<AccountNumber>, Fault> {
    match given {
        AccountRef::Number(number) => Ok(Some(number)),
        AccountRef::Id(id) => store.find_account(id),
    }
}

#[inline]
pub(super) fn account<S: Store>(store: &S, number: AccountNumber) -> Result<Account, Fault> {
    store.load_account(number)?.ok_or_else(|| missing(number))
}

#[cold]
fn missing(number: AccountNumber) -> Fault {
    Fault::new(format!("account number {number} does not exist"))
}

/// Returns the result of a transfer without terms whose id is already recorded, at `position`.
pub(super) fn compare<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    position: Position,
) -> Result<TransferResult, Fault> {
    let past = store.past(position)?;
    if !past.may_be(transfer.id) {
        let id = transfer.id;
        return Err(Fault::new(format!(
            "record {position}: is not transfer {id:?}"
        )));
    }
    // The accounts of a step follow from the earlier transfer.
    let follow = transfer.step.of().is_some();
    let debit = follow || is_account(store, transfer.debit, past.accounts[0], &past.missing[0])?;
    let credit = follow || is_account(store, transfer.credit, past.accounts[1], &past.missing[1])?;
    let was_sweep = past.all && past.step.of().is_none();
    let amount = if was_sweep {
        sweeps::maximum(store, position)?
    } else if past.all {
        0
    } else {
        past.amount
    };
    let fields = bit(!debit, fields::DEBIT_ACCOUNT)
        | bit(!credit, fields::CREDIT_ACCOUNT)
        | holds::differences(transfer.step.recorded(), past.step)
        | bit(amount != transfer.amount, fields::AMOUNT)
        | bit(was_sweep != transfer.step.is_sweep(), fields::AMOUNT)
        | bit(past.code != transfer.code, fields::CODE)
        | bit(
            past.metadata != Past::hash(transfer.metadata),
            fields::METADATA,
        )
        | bit(past.linked != transfer.linked, fields::LINKED);
    if fields != 0 {
        let different = Rejection::ExistsWithDifferentFields { fields };
        return Ok(TransferResult::Refused(different));
    }
    // Notes exist only from cluster version 5 on, so this changes no earlier rule.
    let label = Note::read(store, position)?.label;
    if label.needs_terms(store, past.step)? {
        return Ok(TransferResult::Refused(OTHER_CHAIN));
    }
    Ok(match past.refusal {
        Some(rejection) => TransferResult::Refused(rejection),
        None => TransferResult::Exists(position),
    })
}

/// Returns true if a transfer and a record refer to the same account. `given` is the reference in the transfer.
/// `number` and `id` are the references in the record, which uses `id` if the account did not exist when the record was
/// written.
///
/// A transfer and its record may refer to the same account in different ways. The account may have been created after
/// the record was written, or the leader may not have known its number when it encoded the transfer. Each id belongs to
/// exactly one number, and neither ever changes, so a comparison of numbers gives the same result as a comparison of
/// ids.
fn is_account<S: Store>(
    store: &mut S,
    given: AccountRef<'_>,
    number: AccountNumber,
    id: &str,
) -> Result<bool, Fault> {
    Ok(match given {
        AccountRef::Number(given) if number != 0 => given == number,
        AccountRef::Number(given) => store.find_account(id)? == Some(given),
        AccountRef::Id(given) if number != 0 => store.find_account(given)? == Some(number),
        AccountRef::Id(given) => given == id,
    })
}

impl<'a> NewTransfer<'a> {
    /// Returns true if the transfer is a hold, a sweep, a step of an earlier transfer, or a later
    /// posting of a transaction.
    pub(super) fn is_step_or_posting(&self) -> bool {
        self.step != Step::Transfer || id::is_posting(self.id)
    }

    /// Returns the record of this transfer, without its accounts.
    #[inline]
    fn record(&self) -> TransferRecord<'a> {
        TransferRecord {
            id: self.id,
            debit: 0,
            credit: 0,
            debit_id: "",
            credit_id: "",
            amount: self.amount,
            code: self.code,
            linked: self.linked,
            metadata: self.metadata,
            refusal: 0,
            debit_after: Balance::default(),
            credit_after: Balance::default(),
        }
    }
}

/// Length of the fixed part of a record, in bytes. The first byte is the kind of the record.
const RECORD_LEN: usize = 112;

impl<'a> TransferRecord<'a> {
    /// Appends the record to `out`, which already contains its kind.
    #[inline]
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.check_accounts()
            .expect("the machine names each account of a record once");
        let metadata_len = u16::try_from(self.metadata.len()).expect("metadata is at most 16 KiB");
        let texts = [self.id, self.debit_id, self.credit_id, self.metadata];
        let mut fixed = [0; RECORD_LEN];
        fixed[1] = u8::from(self.linked);
        fixed[2..4].copy_from_slice(&self.refusal.to_le_bytes());
        fixed[4..8].copy_from_slice(&self.code.to_le_bytes());
        for (len, text) in fixed[8..11].iter_mut().zip(texts) {
            *len = id::short_len(text);
        }
        fixed[12..14].copy_from_slice(&metadata_len.to_le_bytes());
        fixed[16..24].copy_from_slice(&self.debit.to_le_bytes());
        fixed[24..32].copy_from_slice(&self.credit.to_le_bytes());
        fixed[32..48].copy_from_slice(&self.amount.to_le_bytes());
        fixed[48..64].copy_from_slice(&self.debit_after.debits.to_le_bytes());
        fixed[64..80].copy_from_slice(&self.debit_after.credits.to_le_bytes());
        fixed[80..96].copy_from_slice(&self.credit_after.debits.to_le_bytes());
        fixed[96..112].copy_from_slice(&self.credit_after.credits.to_le_bytes());
        out.extend_from_slice(&fixed[1..]);
        for text in texts {
            out.extend_from_slice(text.as_bytes());
        }
    }

    /// Decodes the record in `bytes`, which begin with its kind.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<TransferRecord<'a>, DecodeError> {
        let mut reader = Reader::new(bytes);
        let row: &[u8; RECORD_LEN] = reader.array("transfer record")?;
        if row[1] > 1 || row[11] != 0 || row[14..16] != [0; 2] {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a transfer record",
            ));
        }
        let balance = |[debits, credits]: [usize; 2]| Balance {
            debits: u128::from_le_bytes(fixed(row, debits)),
            credits: u128::from_le_bytes(fixed(row, credits)),
        };
        let transfer = TransferRecord {
            id: reader.text(row[8].into(), "transfer id")?,
            debit: u64::from_le_bytes(fixed(row, 16)),
            credit: u64::from_le_bytes(fixed(row, 24)),
            debit_id: reader.text(row[9].into(), "debit account id")?,
            credit_id: reader.text(row[10].into(), "credit account id")?,
            amount: u128::from_le_bytes(fixed(row, 32)),
            code: u32::from_le_bytes(fixed(row, 4)),
            linked: row[1] == 1,
            metadata: reader.text(u16::from_le_bytes(fixed(row, 12)).into(), "metadata")?,
            refusal: u16::from_le_bytes(fixed(row, 2)),
            debit_after: balance([48, 64]),
            credit_after: balance([80, 96]),
        };
        reader.end("the transfer record")?;
        if transfer.refusal > refusal::LAST {
            return Err(DecodeError::new(format!(
                "unknown refusal {}",
                transfer.refusal
            )));
        }
        transfer.check_accounts()?;
        Ok(transfer)
    }

    /// Checks that a posted transfer is consistent with the state before it. `account` looks up an account in this state.
    ///
    /// # Errors
    /// The returned text describes the contradiction.
    pub fn check(&self, account: impl Fn(AccountNumber) -> Option<Account>) -> Result<(), String> {
        if self.refusal != 0 {
            return Ok(());
        }
        let accounts = account(self.debit).zip(account(self.credit));
        let (debit, credit) = accounts.ok_or("names an account that does not exist")?;
        if self.debit == self.credit || debit.ledger != credit.ledger {
            return Err(
                "debits and credits the same account, or accounts of two ledgers".to_owned(),
            );
        }
        let (mut debit, mut credit) = (debit.balance, credit.balance);
        let sum = |before: u128| before.checked_add(self.amount).ok_or("overflows a balance");
        debit.debits = sum(debit.debits)?;
        credit.credits = sum(credit.credits)?;
        if (debit, credit) != (self.debit_after, self.credit_after) {
            return Err("its new balances do not match the old balances and its amount".to_owned());
        }
        Ok(())
    }

    /// Checks that the record has either a number or an id for each account. Only the record of a refusal may have an
    /// id, which means that the account did not exist.
    #[inline]
    fn check_accounts(&self) -> Result<(), DecodeError> {
        let by_number = self.debit != 0 && self.credit != 0;
        let named_once = (self.debit == 0) != self.debit_id.is_empty()
            && (self.credit == 0) != self.credit_id.is_empty();
        if !named_once || (self.refusal == 0 && !by_number) {
            return Err(DecodeError::new(format!(
                "transfer {:?} does not name its accounts",
                self.id
            )));
        }
        Ok(())
    }
}
