//! Brings the postings of a command and their results together, for the response.

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::{Left, TransferResult, personal};
use quorate_storage::state::TransferRow;

use super::prepared::{Prepared, renumber};

/// Returns what the steps of one transaction have left out, unless it was refused. `results` are those of `chain`.
pub fn skipped_in(chain: &[Prepared<'_>], results: &[TransferResult]) -> Vec<SkippedPosting> {
    let mut skipped = Vec::new();
    for (posting, result) in chain.iter().zip(results) {
        if matches!(result, TransferResult::Refused(_)) {
            return Vec::new();
        }
        let Some(earlier) = &posting.resolved.earlier else {
            continue;
        };
        skipped.extend_from_slice(&earlier.passed_over);
        if *result == TransferResult::Skipped {
            skipped.extend(earlier.posting.clone());
        }
    }
    skipped
}

/// Removes the `postings` that the state machine has skipped, and gives the others their final ids. Returns the `results` of those.
pub fn drop_skipped(
    postings: &mut Vec<Prepared<'_>>,
    results: &[TransferResult],
) -> Vec<TransferResult> {
    let is_kept = |result: &&TransferResult| **result != TransferResult::Skipped;
    if results.contains(&TransferResult::Skipped) {
        let (all, mut results) = (std::mem::take(postings), results.iter());
        for chain in all.split_inclusive(|posting| !posting.linked) {
            let kept = chain
                .iter()
                .zip(&mut results)
                .filter(|(_, result)| is_kept(result));
            let start = postings.len();
            postings.extend(kept.map(|(posting, _)| posting.clone()));
            renumber(&mut postings[start..], chain[0].id.clone(), false);
        }
    }
    results.iter().filter(is_kept).copied().collect()
}

/// Prepares `rows` for the response to the request that created them from `postings`. Holds and metadata may have changed since, but a request
/// that is repeated with its idempotency key must get the first response. Only its personal values are those of `rows`, because they may
/// have been erased.
pub fn show_as_made(rows: &mut [TransferRow], postings: &[Prepared<'_>]) {
    for (row, posting) in rows.iter_mut().zip(postings) {
        let made = personal::with_values_of(posting.resolved.requested.metadata, &row.metadata);
        (row.metadata, row.lacks_metadata) = (made.into_owned(), false);
        if let Some(left) = row.step.as_mut().and_then(|step| step.left.as_mut()) {
            *left = Left::of(None, row.amount);
        }
    }
}
