//! The postings that a step has left out, which a response names so that its success cannot mislead.

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::TransferResult;

use super::Draft;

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
