//! Batches of transfers without terms, and the linked chains in them.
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

use super::disputes;
use super::repetition::{OTHER_CHAIN, compare};
use super::transfers::{LogPoint, Touched, remember, try_post};
use crate::fault::Fault;
use crate::id;
use crate::mutants::{self, Mutant};
use crate::new_transfer::{AccountRef, NewTransfer};
use crate::reply::{Refusal, TransferResult};
use crate::store::Store;

/// Posts the transfers of `batch`, which is one command of a log entry.
pub(super) fn post_batch<S: Store>(
    store: &mut S,
    batch: &[NewTransfer<'_>],
    entry: LogPoint,
    touched: &mut Touched,
) -> Result<Vec<TransferResult>, Fault> {
    check_numbers(store, batch)?;
    store.expect(batch)?;
    let mut results = Vec::with_capacity(batch.len());
    let mut rest = batch;
    while let Some(first) = rest.first() {
        if !first.linked {
            results.push(post_one(store, first, entry.time_ns, touched)?);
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
                results.resize(batch.len(), TransferResult::Refused(Refusal::ChainFailed));
                if let Some(last) = results.last_mut() {
                    *last = TransferResult::Refused(Refusal::ChainOpen);
                }
                rest = &[];
            }
        }
    }
    assert_eq!(results.len(), batch.len(), "each transfer has one result");
    // These rows come last, so that the transfers of a batch have consecutive positions, and no undo concerns them.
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
    let (result, is_remembered) = try_post(store, transfer, None, time_ns, touched)?;
    if is_remembered && let TransferResult::Refused(why) = result {
        remember(store, transfer, why)?;
    }
    Ok(result)
}

/// Posts all transfers of a linked chain, or none.
fn post_chain<S: Store>(
    store: &mut S,
    chain: &[NewTransfer<'_>],
    LogPoint { index, time_ns }: LogPoint,
    touched: &mut Touched,
    results: &mut Vec<TransferResult>,
) -> Result<(), Fault> {
    let transaction = chain
        .first()
        .filter(|_| chain.last().is_some_and(|last| id::is_posting(last.id)));
    // A known transaction posts nothing. Otherwise, a longer request could add postings to it.
    if let Some(first) = transaction
        && store.find_transfer(first.id)?.is_some()
    {
        results.extend(repeat_transaction(store, chain)?);
        return Ok(());
    }
    let mark = store.mark();
    let start = results.len();
    for transfer in chain {
        let (result, is_remembered) = try_post(store, transfer, None, time_ns, touched)?;
        if result.position().is_some() {
            results.push(result);
            continue;
        }
        if !mutants::on(Mutant::ChainNotAtomic) {
            store.undo_to(mark)?;
        }
        // The refusal is journaled after the undo, which would otherwise remove it too.
        if is_remembered && let TransferResult::Refused(why) = result {
            remember(store, transfer, why)?;
            if let Some(first) = transaction.filter(|_| results.len() > start) {
                remember(store, first, Refusal::ChainFailed)?;
            }
        }
        let failed = TransferResult::Refused(Refusal::ChainFailed);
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

/// Returns the results of a transaction whose first id is already recorded. The transaction exists only if all of its postings do.
fn repeat_transaction<S: Store>(
    store: &mut S,
    chain: &[NewTransfer<'_>],
) -> Result<Vec<TransferResult>, Fault> {
    let failed = TransferResult::Refused(Refusal::ChainFailed);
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
