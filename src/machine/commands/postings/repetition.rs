//! The results of a transaction that is refused, or whose id is in use.

use super::terms::{Posting, Tie, hash};
use crate::commands::repetition::{OTHER_CHAIN, compare};
use crate::fault::Fault;
use crate::new_transfer::NewTransfer;
use crate::position::Position;
use crate::record::notes::Note;
use crate::reply::{Refusal, TransferResult, fields};
use crate::store::Store;

const FAILED: TransferResult = TransferResult::Refused(Refusal::ChainFailed);

/// Turns `results` into those of a transaction that the posting at `place` has made fail. Earlier
/// postings stay skipped, because the id of that posting follows from them.
pub(super) fn fail(results: &mut [TransferResult], place: usize, refusal: Refusal) {
    for (other, result) in results.iter_mut().enumerate() {
        if other > place || *result != TransferResult::Skipped {
            *result = FAILED;
        }
    }
    results[place] = TransferResult::Refused(refusal);
}

/// Returns the results of a transaction whose id is recorded at `first`.
pub(super) fn repeat<S: Store>(
    store: &mut S,
    chain: &[Posting<'_>],
    first: Position,
) -> Result<Vec<TransferResult>, Fault> {
    let request = Note::read(store, first)?.request;
    // The first request may have had this step in a chain of transfers, which drops an inherited name.
    if let (None, [only]) = (&request, chain)
        && !only.terms.label.needs_terms(store, only.transfer.step)?
    {
        return Ok(vec![compare(store, &only.transfer, first)?]);
    }
    let request = request.unwrap_or_default();
    let is_same = request.hash == hash(chain);
    let mut results = vec![TransferResult::Skipped; chain.len()];
    let places = (0..chain.len()).filter(|place| request.skipped.binary_search(place).is_err());
    for (place, id) in places.zip(chain.iter().map(|posting| posting.transfer.id)) {
        results[place] = FAILED;
        let Some(at) = store.find_transfer(id)? else {
            continue;
        };
        let refusal = if is_same {
            store.stub(at)?.refusal
        } else {
            difference(store, &chain[place], id, at)?
        };
        match refusal {
            None => results[place] = TransferResult::Exists(at),
            Some(Refusal::ChainFailed) => {}
            Some(why) => {
                fail(&mut results, place, why);
                return Ok(results);
            }
        }
    }
    if !is_same {
        fail(&mut results, 0, OTHER_CHAIN);
    }
    Ok(results)
}

/// Returns the refusal that names the fields in which `posting` differs from the transfer `id` at
/// `at`, without those that the state machine has calculated.
fn difference<S: Store>(
    store: &mut S,
    posting: &Posting<'_>,
    id: &str,
    at: Position,
) -> Result<Option<Refusal>, Fault> {
    let compared = compare(
        store,
        &NewTransfer {
            id,
            ..posting.transfer
        },
        at,
    )?;
    let TransferResult::Refused(Refusal::ExistsWithDifferentFields { mut fields }) = compared
    else {
        return Ok(None);
    };
    fields &= !fields::LINKED;
    if posting.terms.tie == Tie::Part {
        fields &= !fields::AMOUNT;
    }
    Ok((fields != 0).then_some(Refusal::ExistsWithDifferentFields { fields }))
}
