//! What a response points out so that its success cannot mislead: the postings that a step has left out, and dates that are no days.

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::TransferResult;

use super::Draft;
use crate::ledger::dates;

/// Returns what the steps of one transaction have left out, unless it was refused. `results` are those of `chain`.
pub fn skipped_in(chain: &[Draft<'_>], results: &[TransferResult]) -> Vec<SkippedPosting> {
    let mut skipped = Vec::new();
    for (draft, result) in chain.iter().zip(results) {
        if matches!(result, TransferResult::Refused(_)) {
            return Vec::new();
        }
        let Some(referred) = &draft.referred else {
            continue;
        };
        skipped.extend_from_slice(&referred.passed_over);
        if *result == TransferResult::Skipped {
            skipped.extend(referred.posting.clone());
        }
    }
    skipped
}

/// Returns the warning for the response to a request with these `drafts`.
pub fn warning(drafts: &[Draft<'_>]) -> Option<String> {
    dates::warning(drafts.iter().map(|draft| (&*draft.id, &*draft.metadata)))
}
