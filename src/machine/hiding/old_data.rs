//! The releases up to 0.1.7 stored pairs named `personal.*` like any others. A request that repeats such an object is compared with
//! its plain values, as it was then. Its id is in use, so nothing of it is stored.
//!
//! The folder `tests/formats/0.1.7` has objects with plain metadata.

use crate::commands::{NewAccount, is_original};
use crate::fault::Fault;
use crate::id;
use crate::new_transfer::NewTransfer;
use crate::personal;
use crate::store::Store;
use crate::stub::TransferStub;

/// Returns true if the account exists, and was created with the plain metadata of `new`.
pub(super) fn repeats_account<S: Store>(
    store: &mut S,
    new: &NewAccount<'_>,
) -> Result<bool, Fault> {
    match store.find_account(new.id)? {
        Some(number) => is_original(store, number, new.metadata),
        None => Ok(false),
    }
}

/// Returns the same for each transfer of a `batch`.
pub(super) fn repeated_transfers<S: Store>(
    store: &mut S,
    batch: &[NewTransfer<'_>],
) -> Result<Vec<bool>, Fault> {
    let mut repeats = Vec::with_capacity(batch.len());
    for chain in batch.split_inclusive(|transfer| !transfer.linked) {
        // A skipped posting has no record, so the first one speaks for its transaction.
        if chain.last().is_some_and(|last| id::is_posting(last.id)) {
            let is_repeated = repeats_transfer(store, &chain[0])?;
            repeats.extend(chain.iter().map(|_| is_repeated));
            continue;
        }
        for transfer in chain {
            repeats.push(repeats_transfer(store, transfer)?);
        }
    }
    Ok(repeats)
}

fn repeats_transfer<S: Store>(store: &mut S, new: &NewTransfer<'_>) -> Result<bool, Fault> {
    if !new.metadata.contains(personal::PREFIX) {
        return Ok(false);
    }
    match store.find_transfer(new.id)? {
        Some(at) => Ok(store.stub(at)?.metadata == TransferStub::hash(new.metadata)),
        None => Ok(false),
    }
}
